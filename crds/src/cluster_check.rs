//! Results of the checks that show whether a cluster works after a restore.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::condition::names;

/// The schema's limit for a message or a fix.
const LONGEST_TEXT: usize = 1_024;

names! {
    /// What is checked.
    ClusterCheckName {
        /// Every API server is ready.
        ApiServers,
        /// The API server can decrypt and read all Secrets.
        Secrets,
        /// kube-controller-manager and kube-scheduler renew their leases.
        Controllers,
        /// Every node is Ready, and its kubelet renews its lease.
        Nodes,
        /// The API server can connect to a kubelet, which `kubectl logs` and `kubectl exec` require.
        KubeletAccess,
        /// The backup locations accept writes.
        NextBackup,
    }
}

names! {
    /// Result of a check, from best to worst.
    ClusterCheckResult {
        /// The check passed.
        Passed,
        /// The check could not be run.
        NotChecked,
        /// The check has not passed yet, and the cluster may still be starting.
        Pending,
        /// The check failed.
        Failed,
    }
}

/// One check of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ClusterCheck {
    /// ApiServers, Secrets, Controllers, Nodes, KubeletAccess or NextBackup.
    #[schemars(length(max = 64))]
    pub name: String,
    /// Passed, Failed, Pending or NotChecked.
    #[schemars(length(max = 64))]
    pub result: String,
    /// What was found.
    #[schemars(length(max = 1024))]
    pub message: String,
    /// How to fix the problem.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1024))]
    pub fix: Option<String>,
}

impl ClusterCheck {
    /// Texts are cut to the length that the schema allows.
    pub fn new(name: ClusterCheckName, result: ClusterCheckResult, message: &str, fix: Option<&str>) -> Self {
        let cut = |text: &str| text.chars().take(LONGEST_TEXT).collect();
        Self { name: name.to_string(), result: result.to_string(), message: cut(message), fix: fix.map(cut) }
    }

    /// Whether this is the check of that name.
    pub fn is(&self, name: ClusterCheckName) -> bool {
        self.name == name.as_str()
    }

    /// The result. One that only a newer version knows does not count as passed.
    pub fn outcome(&self) -> ClusterCheckResult {
        ClusterCheckResult::parse(&self.result).unwrap_or(ClusterCheckResult::NotChecked)
    }
}

/// The checks that one node's agent ran after a restore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterCheckReport {
    /// ID of the restore after which the checks were run.
    #[schemars(length(max = 64))]
    pub restore_id: String,
    /// The latest results.
    #[schemars(length(max = 16))]
    pub checks: Vec<ClusterCheck>,
}
