//! What an archive holds of the control plane besides etcd's data: the keys and settings of the master it was taken on.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::TaskError;

/// Whether a backup contains everything that is needed to rebuild the control-plane nodes.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ControlPlaneFacts {
    /// Number of control-plane files in the backup.
    pub files: i32,
    /// The checks that the keys in the backup passed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8), inner(length(max = 256)))]
    pub proven: Vec<String>,
    /// What is missing or wrong. Absent if the backup contains everything that a rebuild needs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shortfall: Option<TaskError>,
}

/// The control-plane files, as stored in `manifest.json`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ManifestControlPlane {
    /// The information that is not encrypted.
    #[serde(flatten)]
    pub facts: ControlPlaneFacts,
    /// The files, packed with tar, compressed with zstd, encrypted with age and encoded as base64.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data: Option<String>,
}
