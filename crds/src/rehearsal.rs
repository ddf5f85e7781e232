//! Rehearsals: a schedule's proof that an API server can serve its backups.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{EtcdBackup, ObjectName, TaskError, Time, label};

/// How long a master keeps the unencrypted snapshot of a backup for a rehearsal, at most.
pub const SNAPSHOT_KEPT_FOR: std::time::Duration = std::time::Duration::from_secs(30 * 60);

/// When backups are rehearsed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RehearsalSpec {
    /// A cron expression like spec.schedule, in the same time zone. The first rehearsal does not wait for the scheduled
    /// time.
    #[schemars(length(min = 1, max = 128))]
    pub schedule: String,
    /// Timeout for one rehearsal, in seconds.
    #[serde(default = "default_timeout_seconds")]
    #[schemars(range(min = 60, max = 86400))]
    pub timeout_seconds: i64,
}

fn default_timeout_seconds() -> i64 {
    1800
}

/// The observed state of a schedule's rehearsals.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RehearsalStatus {
    /// The backup that is being rehearsed, or was rehearsed last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup_ref: Option<ObjectName>,
    /// When the last rehearsal ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_completion_time: Option<Time>,
    /// When the last successful rehearsal ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_success_time: Option<Time>,
    /// What the last rehearsal verified, or why it failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_result: Option<RehearsalResult>,
}

/// The result of a rehearsal.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RehearsalResult {
    /// What the rehearsal verified.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub summary: String,
    /// Why the rehearsal failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<TaskError>,
}

/// What a backup does for a later rehearsal: the values of [`label::REHEARSAL`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RehearsalPreparation {
    /// Counts the objects for its manifest.
    CountObjects,
    /// Also leaves the snapshot on its master, which has no key to open the archive with.
    KeepSnapshot,
}

impl RehearsalPreparation {
    /// The word in the annotation.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::CountObjects => "CountObjects",
            Self::KeepSnapshot => "KeepSnapshot",
        }
    }

    /// What a backup's annotation asks for.
    pub fn of(backup: &EtcdBackup) -> Option<Self> {
        let word = backup.metadata.annotations.as_ref()?.get(label::REHEARSAL)?;
        [Self::CountObjects, Self::KeepSnapshot].into_iter().find(|known| known.as_str() == word)
    }
}
