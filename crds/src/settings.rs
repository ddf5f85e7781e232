//! Lifeboat's own settings, which are stored in etcd and so are reverted by a restore: how a plan lists them, and how
//! the plugin gets the earlier ones from an agent.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use sha2::{Digest, Sha256};

/// A setting that differs between the cluster and the backup. It never contains the value of a Secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RevertedSetting {
    /// Kind and name, such as EtcdBackupSchedule/daily.
    #[schemars(length(max = 300))]
    pub object: String,
    /// Path of the field, such as spec.retention.keepLast. Absent if the restore removes or re-creates the whole
    /// object.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 300))]
    pub field: Option<String>,
    /// The current value, in human-readable form.
    #[schemars(length(max = 300))]
    pub current: String,
    /// The value after the restore, in human-readable form.
    #[schemars(length(max = 300))]
    pub restored: String,
}

/// The kinds of objects that hold settings, in the order in which they depend on each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum SettingsKind {
    /// The credentials of a location.
    Secret,
    /// The CA bundle of a location.
    ConfigMap,
    /// A location.
    EtcdBackupLocation,
    /// A schedule.
    EtcdBackupSchedule,
}

impl SettingsKind {
    /// The `kind` of its objects.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Secret => "Secret",
            Self::ConfigMap => "ConfigMap",
            Self::EtcdBackupLocation => "EtcdBackupLocation",
            Self::EtcdBackupSchedule => "EtcdBackupSchedule",
        }
    }

    /// The top-level field that holds the settings.
    pub const fn content_field(self) -> &'static str {
        match self {
            Self::Secret | Self::ConfigMap => "data",
            Self::EtcdBackupLocation | Self::EtcdBackupSchedule => "spec",
        }
    }
}

/// An object that holds settings. It may be a Secret, so it has no `Debug`.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct SettingsObject {
    /// Its kind.
    pub kind: SettingsKind,
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
    /// Its annotations.
    pub annotations: BTreeMap<String, String>,
    /// The value of [`SettingsKind::content_field`].
    pub content: Value,
}

impl SettingsObject {
    /// Such as `EtcdBackupSchedule/daily`.
    pub fn title(&self) -> String {
        format!("{}/{}", self.kind.as_str(), self.name)
    }
}

/// The settings in the data that a restore replaced on one node.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ReplacedSettings {
    /// Newest revision of that data.
    pub revision: i64,
    /// When that data was last written. Objects that are newer were created after the restore.
    pub time: jiff::Timestamp,
    /// Locations, schedules, and the Secrets and ConfigMaps that the locations name.
    pub objects: Vec<SettingsObject>,
}

/// A first line from the plugin on an agent's opening port: asks for [`ReplacedSettings`].
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SettingsRequest {
    /// The restore.
    pub restore_id: String,
    /// See [`settings_permit`].
    pub permit: String,
}

/// A line from the agent. The states are those of [`crate::opening::OpeningAnswer`] where they mean the same.
#[derive(Clone, Serialize, Deserialize)]
#[serde(tag = "state")]
pub enum SettingsAnswer {
    /// The agent is still reading.
    Waiting,
    /// The settings.
    Found(ReplacedSettings),
    /// The agent does not have them, or does not hand them out.
    Refused {
        /// Why, and what to do.
        message: String,
    },
}

/// Shows that the caller can read the installation's Secret, without revealing its key. The answer holds the
/// credentials of stores, so it is only for users who can read Secrets in Lifeboat's namespace anyway.
pub fn settings_permit(signing_key: &[u8], restore_id: &str) -> String {
    hex::encode(Sha256::digest([b"lifeboat settings\0", restore_id.as_bytes(), b"\0", signing_key].concat()))
}
