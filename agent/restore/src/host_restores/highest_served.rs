//! The highest revision that the cluster's etcd may ever have served. Every restore goes beyond it: numbers that
//! clients have seen must not come again. Blocking.

use std::path::Path;

use lifeboat_crds::manifest::Manifest;
use lifeboat_executor::find_restores;
use lifeboat_master::data_volume::error::DataVolumeError;
use lifeboat_master::data_volume::layout::EtcdDirectories;
use lifeboat_master::host::highest_revision::HighestRevision;

use crate::file::journal::{find_file_restores, was_restored};
use crate::file::outcome::FileRestoreResult;
use crate::file::perform::read_order;

/// By what the agent wrote down here, where earlier restores had etcd go on from, what `backups` note, and what was
/// `heard` of members or in the location. What was written since the last of these is far below the next bump.
pub fn highest_served<'m>(
    (state_dir, place): (&Path, &EtcdDirectories),
    backups: impl IntoIterator<Item = &'m Manifest>,
    heard: impl IntoIterator<Item = i64>,
) -> Result<i64, DataVolumeError> {
    // A failed one served nothing here; counted, it would have the next try replace the order that others have by now.
    let mut known = vec![
        HighestRevision::load(state_dir).ok().and_then(|highest| highest.get()),
        FileRestoreResult::last_done(place).and_then(|result| result.revision),
    ];
    for (_, directory) in find_restores(&place.own_directory())? {
        known.push(directory.read_order_alone().ok().map(|order| order.bump_to));
    }
    // `restore-result` tells of the last one only, which may have been taken back.
    for id in find_file_restores(place)?.iter().filter(|id| was_restored(place, id).unwrap_or(true)) {
        known.push(read_order(&place.restore(id).order()).ok().map(|order| order.bump_to));
    }
    known.extend(backups.into_iter().map(|backup| backup.snapshot.highest_revision_seen));
    Ok(known.into_iter().flatten().chain(heard).fold(0, i64::max))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::file::outcome::FileRestorePhase;

    #[test]
    fn a_restore_from_a_file_counts_where_no_agent_ever_ran() {
        let dir = tempfile::tempdir().unwrap();
        let place = EtcdDirectories::in_directory(dir.path());
        let highest = || highest_served((&dir.path().join("state"), &place), [], [5]).unwrap();
        assert_eq!(highest(), 5);
        let begun = FileRestoreResult::begun(FileRestorePhase::Restored, String::new(), jiff::Timestamp::now());
        let restored = FileRestoreResult { revision: Some(1_000_000_007), ..begun };
        FileRestoreResult { state: FileRestorePhase::Failed, ..restored.clone() }.write(&place.result()).unwrap();
        assert_eq!(highest(), 5, "the next try keeps the order");
        restored.write(&place.result()).unwrap();
        assert_eq!(highest(), 1_000_000_007);
        std::fs::create_dir(dir.path().join("state")).unwrap();
        std::fs::write(dir.path().join("state/highest-revision"), "1000000900").unwrap();
        assert_eq!(highest(), 1_000_000_900);
    }
}
