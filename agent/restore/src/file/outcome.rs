//! `restore-result`: what became of the last restore of this node, for people and programs. Writes one small file.

use std::io;
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use lifeboat_crds::member::LastRestore;
use lifeboat_crds::{Time, status_message, whole_seconds};
use lifeboat_master::data_volume::layout::{EtcdDirectories, FileRestoreId, result_in};
use lifeboat_master::host::crashsafe::{self, FileWriteError};
use lifeboat_master::host::optional_file::read_json;
use serde::{Deserialize, Serialize};

/// Mode of the file: no secret is in it.
const MODE: u32 = 0o644;

/// The state of a restore from a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "State")]
pub enum FileRestorePhase {
    /// The snapshot file is being verified and unpacked. The old data is unchanged.
    Staging,
    /// The restored data is complete and is replacing the old data. If interrupted, this continues at the next start.
    Swapping,
    /// The restored data is in place.
    Restored,
    /// The restore failed. The old data is unchanged.
    Failed,
    /// The restore was cancelled before it completed.
    Aborted,
}

/// The result of a restore from a file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "RestoreResult")]
pub struct FileRestoreResult {
    /// Format version of this document.
    pub format_version: String,
    /// The state of the restore.
    pub state: FileRestorePhase,
    /// Digest of the order file. It is the same on every control-plane node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub order_digest: Option<String>,
    /// The first digits of the digest, for comparing nodes manually.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<String>,
    /// ID of the new etcd cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster_id: Option<String>,
    /// First revision of the new cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revision: Option<i64>,
    /// Human-readable description of what happened.
    pub message: String,
    /// Path of the old data, relative to the data directory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub old_data: Option<PathBuf>,
    /// If etcd has a separate WAL directory, the name of the directory next to it that contains the old WAL.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub old_wal: Option<PathBuf>,
    /// When the restore started.
    #[schemars(with = "String")]
    pub start_time: Timestamp,
    /// When the restore finished.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub completion_time: Option<Timestamp>,
    /// What was done after etcd started serving again, such as clearing alarms from the snapshot. Absent until then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after_start: Option<String>,
}

impl FileRestoreResult {
    pub fn begun(state: FileRestorePhase, message: String, now: Timestamp) -> Self {
        Self {
            format_version: "1.0".to_owned(),
            state,
            order_digest: None,
            code: None,
            cluster_id: None,
            revision: None,
            message,
            old_data: None,
            old_wal: None,
            start_time: now,
            completion_time: None,
            after_start: None,
        }
    }

    pub fn write(&self, path: &Path) -> Result<(), FileWriteError> {
        crashsafe::replace_json(path, self, MODE)
    }

    pub fn read(path: &Path) -> io::Result<Option<Self>> {
        read_json(path)
    }

    /// The one of this volume; nothing where it cannot be read.
    pub fn last(place: &EtcdDirectories) -> Option<Self> {
        Self::read(&place.result()).ok().flatten()
    }

    /// The same, where that restore was done.
    pub fn last_done(place: &EtcdDirectories) -> Option<Self> {
        Self::last(place).filter(|result| result.state == FileRestorePhase::Restored)
    }
}

/// What became of the last restore of this host, as its EtcdMember tells it; nothing where there was none. Blocking,
/// one small file.
///
/// A restore that failed or was taken back counts too: it takes the place of what was said of one before it, which may
/// have been done. One whose words cannot be read is of unknown time.
pub fn read_last_restore(volume: &Path) -> Option<LastRestore> {
    let path = result_in(volume);
    match FileRestoreResult::read(&path) {
        Ok(result) => result.map(told),
        Err(error) => Some(LastRestore {
            restore_id: "unknown".to_owned(),
            ref_: "unknown".to_owned(),
            outcome: "Unknown".to_owned(),
            message: format!(
                "{} cannot be read: {error}; retention does not delete any backups until this file is readable or \
                 removed",
                path.display()
            ),
            ..LastRestore::default()
        }),
    }
}

fn told(result: FileRestoreResult) -> LastRestore {
    let FileRestoreResult { state, order_digest, revision, message, after_start, .. } = result;
    let message = std::iter::once(message).chain(after_start).collect::<Vec<_>>().join("; ");
    let restore_id = order_digest
        .map_or_else(|| "unknown".to_owned(), |digest| FileRestoreId::of_digest(&digest).as_str().to_owned());
    let outcome = match state {
        FileRestorePhase::Staging => "Staging",
        FileRestorePhase::Swapping => "Swapping",
        FileRestorePhase::Restored => LastRestore::RESTORED,
        FileRestorePhase::Failed => "Failed",
        FileRestorePhase::Aborted => "Aborted",
    };
    // While it is under way there is no API server that could be told.
    let time = result.completion_time.unwrap_or(result.start_time);
    LastRestore {
        ref_: format!("api-less-{restore_id}"),
        restore_id,
        attempt: 1,
        outcome: outcome.to_owned(),
        message: status_message(&message),
        // It was a file, whatever that came from.
        backup_id: None,
        revision,
        outage_seconds: None,
        time: Some(Time(whole_seconds(time))),
        spec: None,
        safety_backup: None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_restore_is_told_as_it_ended_and_one_that_cannot_be_read_is_of_unknown_time() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(read_last_restore(dir.path()), None);
        let at = |text: &str| text.parse::<Timestamp>().unwrap();
        let begun = FileRestoreResult {
            order_digest: Some("0123456789abcdef0123".into()),
            ..FileRestoreResult::begun(FileRestorePhase::Staging, "w".into(), at("2026-11-24T12:00:00.5Z"))
        };
        let path = result_in(dir.path());
        begun.write(&path).unwrap();
        let told = read_last_restore(dir.path()).unwrap();
        assert_eq!((told.outcome.as_str(), told.time.unwrap().0), ("Staging", at("2026-11-24T12:00:00Z")));
        let done = FileRestoreResult {
            state: FileRestorePhase::Restored,
            completion_time: Some(at("2026-11-24T12:07:00Z")),
            revision: Some(9),
            after_start: Some("raise --quota-backend-bytes".into()),
            ..begun
        };
        done.write(&path).unwrap();
        let told = read_last_restore(dir.path()).unwrap();
        assert_eq!((told.outcome.as_str(), told.revision), (LastRestore::RESTORED, Some(9)));
        assert_eq!(told.message, "w; raise --quota-backend-bytes");
        assert_eq!(told.time.unwrap().0, at("2026-11-24T12:07:00Z"));
        assert_eq!(
            (told.restore_id.as_str(), told.ref_.as_str()),
            ("restore-0123456789abcdef", "api-less-restore-0123456789abcdef")
        );
        std::fs::write(&path, "{").unwrap();
        let told = read_last_restore(dir.path()).unwrap();
        assert!(told.time.is_none() && told.message.contains("cannot be read"), "{told:?}");
    }
}
