//! EtcdRecovery: objects come back out of a backup, with the rights of a ServiceAccount.

use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::document::digest;
use crate::reference::KeySelector;
use crate::{Assignment, Condition, Execution, ObjectName, TaskError};

/// Most lines of a report.
pub const MOST_REPORT_LINES: usize = 300;
/// Longest line of a report, characters.
pub const LONGEST_REPORT_LINE: usize = 400;

/// Which objects to recover, and from which backup. Changing any field except `approval` creates a new plan.
#[derive(CustomResource, KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[kube(
    group = "etcd.lifeboat.dev",
    version = "v1alpha1",
    kind = "EtcdRecovery",
    doc = "A request to copy individual objects from a backup into the running cluster. It runs once, with the \
           permissions of a ServiceAccount, and does not restore etcd.",
    plural = "etcdrecoveries",
    namespaced,
    status = "EtcdRecoveryStatus",
    derive = "PartialEq",
    shortname = "etcdrec",
    category = "lifeboat",
    selectable = ".status.assignment.nodeName",
    printcolumn(name = "Status", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].reason"#),
    printcolumn(name = "Backup", type_ = "string", json_path = ".spec.backupRef.name"),
    printcolumn(name = "Code", type_ = "string", json_path = ".status.approvalCode"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(
        name = "Message",
        type_ = "string",
        priority = 1,
        json_path = r#".status.conditions[?(@.type=="Ready")].message"#
    )
)]
#[cfg_attr(test, kube(cel))]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = Rule::new("has(self.targetNamespace) || has(self.objects) || has(self.selector)")
    .message("specify what to recover: set targetNamespace, objects or selector"))]
#[x_kube(validation = Rule::new("!(has(self.objects) && has(self.selector))")
    .message("set objects or selector, not both"))]
pub struct EtcdRecoverySpec {
    /// The EtcdBackup to recover the objects from. The backup is pinned first, and stays pinned afterwards.
    pub backup_ref: ObjectName,
    /// The ServiceAccount in this namespace whose permissions are used to read and write objects in the cluster.
    #[schemars(length(min = 1, max = 253), pattern(r"^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$"))]
    pub service_account_name: String,
    /// The namespace that the objects were in. If neither objects nor selector is set, everything in the namespace is
    /// recovered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63), pattern(r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub target_namespace: Option<String>,
    /// Recover only these objects, as KIND/NAME.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(min = 1, max = 256), inner(length(max = 600)))]
    pub objects: Vec<String>,
    /// Recover only the objects that match this label selector, as in `kubectl -l`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 1024))]
    pub selector: Option<String>,
    /// Overwrite objects that exist and differ from the backup.
    #[serde(default)]
    pub replace: bool,
    /// Bind recovered PersistentVolumeClaims to their old volumes again, if those still exist.
    #[serde(default)]
    pub bind_volumes: bool,
    /// The Secret key that contains the private key (age identity) for an encrypted backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub identity_secret_ref: Option<KeySelector>,
    /// To start the recovery, set this to the value of status.approvalCode. Any other value does not start it.
    #[serde(default)]
    #[schemars(length(max = 64))]
    pub approval: String,
    /// Increase this number to create a new plan for the same request.
    #[serde(default = "default_attempt")]
    #[schemars(range(min = 1))]
    pub attempt: i32,
}

fn default_attempt() -> i32 {
    1
}

impl EtcdRecoverySpec {
    /// Stands for everything but the approval. A later field must be left out at its default, or an upgrade would plan
    /// finished recoveries anew.
    pub fn request_digest(&self) -> String {
        digest(&Self { approval: String::new(), ..self.clone() }).unwrap_or_default()
    }
}

/// The observed state of a recovery.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("default" = crate::schema::status_default()))]
#[x_kube(validation = Rule::new(crate::work::EXECUTION_IS_ASSIGNED)
    .message(crate::work::EXECUTION_IS_ASSIGNED_MESSAGE))]
pub struct EtcdRecoveryStatus {
    /// The generation that the operator last processed; -1 if it has not processed the object yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Conditions of the types Ready, PlanReady, Complete and Failed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,
    /// Digest of the request that this status describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub request_digest: Option<String>,
    /// What the recovery would do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan: Option<RecoveryReport>,
    /// To start the recovery, copy this value to spec.approval. It is valid only for this plan of this object.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub approval_code: Option<String>,
    /// What the recovery did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outcome: Option<RecoveryReport>,
    /// Why the planning or the recovery failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<TaskError>,
    /// The node whose agent the operator has assigned to plan or perform the recovery.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub assignment: Option<Assignment>,
    /// Progress and result of the assigned task, written by the agent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub execution: Option<Execution<RecoveryResult>>,
}

/// The plan or the outcome of a recovery.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RecoveryReport {
    /// Number of objects that are written.
    pub objects: i64,
    /// Number of objects that are rejected, or are still being deleted.
    pub blocked: i64,
    /// Human-readable details of the plan or the outcome.
    #[schemars(length(max = MOST_REPORT_LINES), inner(length(max = LONGEST_REPORT_LINE)))]
    pub lines: Vec<String>,
    /// Digest of the plan's steps.
    #[schemars(length(max = 64))]
    pub digest: String,
}

/// Result of a task on a recovery. Only one of the fields is set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RecoveryResult {
    /// The plan. No objects were written.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan: Option<RecoveryReport>,
    /// The outcome of applying the approved plan.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outcome: Option<RecoveryReport>,
    /// Why the task failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<TaskError>,
}
