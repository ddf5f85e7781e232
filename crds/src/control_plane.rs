//! What an archive holds of the control plane besides etcd's data: the keys and settings of the master it was taken on.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::TaskError;

/// Whether an archive is enough to build the masters again.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ControlPlaneFacts {
    /// How many files of the master it holds.
    pub files: i32,
    /// What was proven of its keys.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8), inner(length(max = 256)))]
    pub proven: Vec<String>,
    /// What is missing or wrong. Absent where the archive is enough.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shortfall: Option<TaskError>,
}

/// The master's files, as `manifest.json` holds them.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ManifestControlPlane {
    /// What can be read without a key.
    #[serde(flatten)]
    pub facts: ControlPlaneFacts,
    /// The files: tar, then zstd, age and base64.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data: Option<String>,
}
