//! The result of a restore that Kublr's own etcd pod did: that pod leaves no word of it, so it is told by what it left.
//! Writes one small file.

use std::io;
use std::path::Path;
use std::time::SystemTime;

use jiff::Timestamp;
use lifeboat_master::data_volume::layout::EtcdDirectories;
use lifeboat_restore::file::order::short_code;
use lifeboat_restore::file::outcome::{FileRestorePhase, FileRestoreResult};
use lifeboat_restore::file::perform::{digest_of, read_order};

use super::CommandError;

/// Writes down that the order which lies here was followed, where its file was taken and new data made since; else
/// nothing.
pub(super) fn record_kublr_restore(place: &EtcdDirectories) -> Result<(), CommandError> {
    let Some(restored) = restored_since_order(place).ok().flatten() else { return Ok(()) };
    let order = read_order(&place.order())?;
    let digest = digest_of(&order, &place.order())?;
    let last = FileRestoreResult::last(place);
    if last.is_some_and(|last| last.order_digest.as_ref() == Some(&digest)) {
        return Ok(());
    }
    let time = Timestamp::try_from(restored).unwrap_or_else(|_| Timestamp::now());
    let result = FileRestoreResult {
        code: Some(short_code(&digest)),
        order_digest: Some(digest),
        completion_time: Some(time),
        ..FileRestoreResult::begun(
            FileRestorePhase::Restored,
            "Kublr's own etcd pod restored the file".to_owned(),
            time,
        )
    };
    Ok(result.write(&place.result())?)
}

/// When new data was made after the order was left here; nothing where its file still waits, failed, or was taken away
/// unused.
fn restored_since_order(place: &EtcdDirectories) -> io::Result<Option<SystemTime>> {
    let changed = |path: &Path| path.metadata().and_then(|found| found.modified());
    let is_open = place.restore_db().exists() || place.failed().exists();
    let (ordered, made) = (changed(&place.order())?, changed(&place.member())?);
    Ok((!is_open && made >= ordered).then_some(made))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use lifeboat_restore::file::order::{FileOrder, FileOrderDocument};

    use super::*;

    #[test]
    fn only_data_that_is_newer_than_the_order_was_restored_by_it() {
        let dir = tempfile::tempdir().unwrap();
        let place = EtcdDirectories::in_directory(dir.path());
        let order: FileOrder = serde_json::from_value(serde_json::json!({
            "snapshot": {"sha256": "", "sizeBytes": 1, "revision": 1, "contentHash": "", "alarms": 0},
            "token": "t", "bumpTo": 2, "members": [], "minted": "2026-11-24T02:03:04Z",
        }))
        .unwrap();
        let result = || FileRestoreResult::read(&place.result()).unwrap();
        record_kublr_restore(&place).unwrap();
        std::fs::create_dir(place.member()).unwrap();
        std::fs::write(place.order(), FileOrderDocument::unsigned(order).to_bytes().unwrap()).unwrap();
        let ordered = |ago: Duration| {
            let file = std::fs::File::options().write(true).open(place.order()).unwrap();
            file.set_modified(place.member().metadata().unwrap().modified().unwrap() - ago).unwrap();
        };
        std::fs::write(place.restore_db(), "").unwrap();
        ordered(Duration::from_secs(9));
        record_kublr_restore(&place).unwrap();
        assert_eq!(result(), None, "it still waits");
        std::fs::remove_file(place.restore_db()).unwrap();
        record_kublr_restore(&place).unwrap();
        let found = result().unwrap();
        assert!(found.state == FileRestorePhase::Restored && found.code.is_some() && found.after_start.is_none());
        let settled = FileRestoreResult { after_start: Some("etcd serves".to_owned()), ..found };
        settled.write(&place.result()).unwrap();
        record_kublr_restore(&place).unwrap();
        assert_eq!(result(), Some(settled));
        std::fs::remove_file(place.result()).unwrap();
        std::fs::File::options()
            .write(true)
            .open(place.order())
            .unwrap()
            .set_modified(SystemTime::now() + Duration::from_secs(60))
            .unwrap();
        record_kublr_restore(&place).unwrap();
        assert_eq!(result(), None, "the file was taken away unused");
    }
}
