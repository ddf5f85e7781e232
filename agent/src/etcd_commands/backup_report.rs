//! What `etcd backup` tells of the snapshot that it took, into a file or into a location.

use std::path::PathBuf;

use lifeboat_crds::Quantity;
use lifeboat_crds::backup::VerificationLevel;
use serde::Serialize;

/// The backup that was taken.
#[derive(Clone, Debug, PartialEq, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "Taken")]
pub struct BackupReport {
    /// Path of the snapshot file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub file: Option<PathBuf>,
    /// Older files that were removed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removed: Vec<PathBuf>,
    /// URL of the backup's `manifest.json` in the location.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub archive: Option<String>,
    /// ID of the backup in the location.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup_id: Option<String>,
    /// Compressed size in the location, in bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stored_size_bytes: Option<u64>,
    /// Size of the snapshot, in bytes.
    pub size_bytes: u64,
    /// SHA-256 of the snapshot, in hexadecimal.
    pub sha256: String,
    #[serde(skip)]
    pub is_encrypted: bool,
    /// How thoroughly the snapshot was verified.
    pub verified: VerificationLevel,
    /// Newest revision. Null if the database pages could not be read.
    pub revision: Option<i64>,
    /// Hash of the database's content.
    pub content_hash: Option<String>,
    /// Number of entries in the database.
    pub keys: Option<u64>,
    /// Names of the etcd members in the snapshot. Only for a backup to a file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub members: Option<Vec<String>>,
    /// etcd alarms that were active. The snapshot contains them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub alarms: Vec<String>,
}

impl BackupReport {
    /// What a restore from it brings along, and what to do about it now; nothing where etcd had no complaint.
    pub fn alarm_warning(&self) -> Option<String> {
        (!self.alarms.is_empty()).then(|| {
            format!(
                "etcd has raised the alarm {}, and the backup contains it: fix its cause, clear it with `etcdctl \
                 alarm disarm`, and take another backup",
                self.alarms.join(" and ")
            )
        })
    }

    pub fn words(&self) -> String {
        let revision = self.revision.map_or_else(|| "unknown".to_owned(), |revision| revision.to_string());
        let proven = match self.verified {
            VerificationLevel::Checksum => "verified by its checksum only",
            VerificationLevel::Content | VerificationLevel::Members => "every page in use verified",
        };
        let (place, more) = match (&self.file, &self.archive) {
            (Some(file), _) => (file.display().to_string(), "Keep a copy on another machine.".to_owned()),
            (None, archive) => {
                let id = self.backup_id.clone().unwrap_or_default();
                (archive.clone().unwrap_or_default(), format!("See `lifeboat backup describe {id}`."))
            }
        };
        let (size, sha256) = (Quantity::human(self.size_bytes), &self.sha256);
        let removed: String = self.removed.iter().map(|file| format!("removed {}\n", file.display())).collect();
        let alarms = self.alarm_warning().map(|words| words + "\n").unwrap_or_default();
        format!("{place}: {size}, revision {revision}, {proven}\nsha256 {sha256}\n{alarms}{removed}{more}\n")
    }
}
