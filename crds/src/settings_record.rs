//! `settings.json`: the retention and encryption settings that were last in force in a location. A restore reverts the
//! objects in etcd, but not this record, so agents can tell when it has weakened a setting (docs/adr/066).

use std::collections::BTreeMap;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::schedule::Retention;

/// The payload of `settings.json`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SettingsRecord {
    /// When the record was written. It differs with every write, and the IDs of new holds are derived from it.
    pub time: Timestamp,
    /// The newest restore after which the settings were compared with this record.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_restore: Option<Timestamp>,
    /// By the name of the EtcdBackupSchedule.
    #[serde(default)]
    pub schedules: BTreeMap<String, RecordedSchedule>,
    /// By the name of the EtcdBackupLocation: several may use one prefix.
    #[serde(default)]
    pub encryption: BTreeMap<String, RecordedEncryption>,
}

/// The version of an object that a setting was read from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectVersion {
    /// `metadata.uid`.
    pub uid: String,
    /// `metadata.creationTimestamp`.
    pub created: Timestamp,
    /// `metadata.generation`.
    pub generation: i64,
}

/// The policy of one schedule.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RecordedSchedule {
    /// Where the policy was read.
    pub version: ObjectVersion,
    /// The policy that was last in force.
    pub policy: SchedulePolicy,
    /// When the schedule was found to be gone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub removed: Option<Timestamp>,
    /// Whether a restore removed it, and not a person.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub removed_by_restore: bool,
    /// ID of the hold, while the schedule may delete more than `policy` would.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hold: Option<String>,
}

/// The fields of a schedule that determine which backups it deletes, and when.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SchedulePolicy {
    /// `spec.retention`.
    pub retention: Retention,
    /// `spec.schedule`: more frequent runs push older backups out sooner.
    pub schedule: String,
    /// `spec.timeZone`.
    pub time_zone: String,
    /// `spec.suspend`.
    pub suspend: bool,
    /// Retention applies to the backups from this time on; absent with `spec.adoptArchives`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub applies_since: Option<Timestamp>,
    /// The location that the schedule writes to.
    pub location: String,
}

/// The encryption of one location.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RecordedEncryption {
    /// Where the recipients were read.
    pub version: ObjectVersion,
    /// The recipients that were last in force; empty without encryption.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub recipients: Vec<String>,
    /// Digests of the recipients that a person removed, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removed: Vec<String>,
    /// Whether `recipients` comes from a record without a valid signature. Nothing is encrypted to those.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unverified: bool,
    /// ID of the hold, while the location names a removed recipient or has lost its encryption.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hold: Option<String>,
}

/// The result of comparing the schedules and the location with `settings.json`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SettingsReport {
    /// Identifies the versions of the objects that were compared.
    #[schemars(length(max = 64))]
    pub digest: String,
    /// Settings that a restore reverted, and that Lifeboat does not apply until you accept or change them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    pub holds: Vec<RestoreHold>,
    /// Why the current settings could not be written to settings.json. Until they are written, a restore can revert
    /// them without creating a hold.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 4096))]
    pub error: Option<String>,
}

/// A setting that a restore reverted, and that Lifeboat does not apply.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RestoreHold {
    /// To accept the restored setting, set the annotation etcd.lifeboat.dev/accept-restored to this value.
    #[schemars(length(max = 64))]
    pub id: String,
    /// The schedule whose retention is paused. Absent if the hold applies to the location's encryption.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub schedule: Option<String>,
    /// What was reverted, and what Lifeboat does instead.
    #[schemars(length(max = 4096))]
    pub message: String,
}
