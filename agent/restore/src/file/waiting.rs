//! What waits on a data volume, or is done to it, so that no other restore may begin there. Reads the volume.

use std::fs::{File, TryLockError};
use std::path::Path;

use lifeboat_master::data_volume::layout::EtcdDirectories;
use lifeboat_master::data_volume::member_run::open_runs;
use lifeboat_master::data_volume::released_run::is_released_run_open;
use lifeboat_master::host::optional_file::read_json;
use lifeboat_protocol::file::PendingRestore;
use serde::Deserialize;

use super::error::FileRestoreError;
use super::perform::read_pending;
use super::prepared::record_link;

pub const FILE_RESTORE_IN_PROGRESS: &str = "a restore from a file is in progress on this node. To follow it, run \
    `lifeboat restore watch`. If it was interrupted, repeat the command that started it. To cancel it, run `lifeboat \
    restore cancel`";
pub const REPAIR_IN_PROGRESS: &str = "this node's etcd member is being repaired: wait until that has finished (check \
    with `lifeboat status`). If it is waiting for another member that is permanently lost, restore all control-plane \
    nodes from a file with `lifeboat etcd restore`, which replaces the repair";

/// A restore by file, or a re-initialisation, that is not over on this volume, in words.
pub fn find_pending_operation(place: &EtcdDirectories) -> Result<Option<String>, FileRestoreError> {
    if record_link(place).exists() {
        return Ok(Some(FILE_RESTORE_IN_PROGRESS.to_owned()));
    }
    if is_rejoining(place) {
        return Ok(Some(REPAIR_IN_PROGRESS.to_owned()));
    }
    Ok(match read_pending(place)? {
        PendingRestore::Nothing => None,
        PendingRestore::Staged | PendingRestore::Held | PendingRestore::Exchanging => Some(
            "a restore from a file is pending on this node: see `lifeboat etcd restore --status`, or cancel it with \
             `lifeboat etcd restore --abort`"
                .to_owned(),
        ),
    })
}

pub fn is_rejoining(place: &EtcdDirectories) -> bool {
    place.command().exists()
        || is_released_run_open(place)
        || open_runs(&place.own_directory())
            .map_or(true, |open| open.iter().any(|run| !run.is_by_command() || run.has_begun()))
}

/// Whether all that waits here is a restore from a file that was interrupted before it stopped anything. The kubelet
/// still has the manifests, and starts etcd with its old data.
pub fn is_staging_abandoned(place: &EtcdDirectories) -> bool {
    let is_staging = std::fs::read_link(record_link(place)).is_ok_and(|record| has_only_staged(&record));
    is_staging && !is_locked(&place.lock()) && matches!(read_pending(place), Ok(PendingRestore::Nothing))
}

/// Whether the restore with this record has not stopped any pod yet.
pub fn has_only_staged(record: &Path) -> bool {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct RecordSummary {
        phase: String,
        holds_pods: bool,
    }
    let summary: Option<RecordSummary> = read_json(record).ok().flatten();
    summary.is_some_and(|summary| summary.phase == "Staging" && !summary.holds_pods)
}

/// Whether a process holds this lock. Does not wait, and does not create the file.
pub fn is_locked(path: &Path) -> bool {
    File::open(path).is_ok_and(|file| matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_first_staging_has_left_the_pods_alone() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for (record, expected) in [
            (r#"{"phase": "Staging", "holdsPods": false, "lost": []}"#, true),
            (r#"{"phase": "Staging", "holdsPods": true}"#, false),
            (r#"{"phase": "Stopping", "holdsPods": false}"#, false),
            ("{", false),
        ] {
            std::fs::write(file.path(), record).unwrap();
            assert_eq!(has_only_staged(file.path()), expected, "{record}");
        }
    }

    #[test]
    fn a_lock_is_seen_while_it_is_held() {
        let file = tempfile::NamedTempFile::new().unwrap();
        assert!(!is_locked(&file.path().with_extension("missing")));
        file.as_file().lock().unwrap();
        assert!(is_locked(file.path()));
        file.as_file().unlock().unwrap();
        assert!(!is_locked(file.path()));
    }
}
