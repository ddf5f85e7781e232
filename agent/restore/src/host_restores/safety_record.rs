//! Which safety backup a restore took, in the restore's directory on the node that took it. An undo needs it when
//! there is no API server to ask.

use std::path::Path;

use lifeboat_master::host::crashsafe::{self, FileWriteError};
use serde::{Deserialize, Serialize};

/// Holds the backup's ID. The protocol takes its existence to mean that the backup is complete.
pub const SAFETY_ID: &str = "safety";
const DETAILS: &str = "safety.json";

/// Version 0.2 and older recorded only the ID.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SafetyRecord {
    pub backup_id: String,
    /// Name of the location.
    pub location: Option<String>,
    /// Of the snapshot. With it this node trusts the backup even if it had no key to sign it with.
    pub sha256: Option<String>,
    #[serde(default)]
    pub encrypted: bool,
}

impl SafetyRecord {
    pub fn write(&self, restore_dir: &Path) -> Result<(), FileWriteError> {
        crashsafe::replace_file(&restore_dir.join(DETAILS), &serde_json::to_vec(self).unwrap_or_default(), 0o600)
    }

    /// `None` if this node took no safety backup for that restore.
    pub fn read(restore_dir: &Path) -> Option<Self> {
        let backup_id = std::fs::read_to_string(restore_dir.join(SAFETY_ID)).ok().filter(|id| !id.is_empty())?;
        let details = std::fs::read(restore_dir.join(DETAILS)).ok();
        let details = details.and_then(|bytes| serde_json::from_slice::<Self>(&bytes).ok());
        Some(details.filter(|details| details.backup_id == backup_id).unwrap_or(Self { backup_id, ..Self::default() }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn details_count_only_for_the_backup_that_was_completed() {
        let dir = tempfile::tempdir().unwrap();
        let record =
            SafetyRecord { backup_id: "a".into(), location: Some("offsite".into()), sha256: None, encrypted: true };
        record.write(dir.path()).unwrap();
        assert_eq!(SafetyRecord::read(dir.path()), None);
        std::fs::write(dir.path().join(SAFETY_ID), "a").unwrap();
        assert_eq!(SafetyRecord::read(dir.path()), Some(record));
        std::fs::write(dir.path().join(SAFETY_ID), "b").unwrap();
        assert_eq!(SafetyRecord::read(dir.path()), Some(SafetyRecord { backup_id: "b".into(), ..Default::default() }));
    }
}
