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

/// Which objects come back, out of which backup. Any change but of `approval` asks for a new plan.
#[derive(CustomResource, KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[kube(
    group = "etcd.lifeboat.dev",
    version = "v1alpha1",
    kind = "EtcdRecovery",
    doc = "Takes objects back out of a backup, once, with the rights of a ServiceAccount. etcd is not restored.",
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
    .message("say what to recover: set targetNamespace, objects or selector"))]
#[x_kube(validation = Rule::new("!(has(self.objects) && has(self.selector))")
    .message("set objects or selector, not both"))]
pub struct EtcdRecoverySpec {
    /// The EtcdBackup to take the objects from. It is pinned first, and stays pinned.
    pub backup_ref: ObjectName,
    /// The ServiceAccount of this namespace whose permissions are used to read and write the cluster.
    #[schemars(length(min = 1, max = 253), pattern(r"^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$"))]
    pub service_account_name: String,
    /// The namespace that the objects were in. Without objects or selector, everything in it is recovered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63), pattern(r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub target_namespace: Option<String>,
    /// Recover only these objects, as KIND/NAME.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(min = 1, max = 256), inner(length(max = 600)))]
    pub objects: Vec<String>,
    /// Recover only objects with these labels, as for `kubectl -l`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 1024))]
    pub selector: Option<String>,
    /// Overwrite objects that exist and differ from the backup.
    #[serde(default)]
    pub replace: bool,
    /// Bind recovered PersistentVolumeClaims to their old volumes again, if those still exist.
    #[serde(default)]
    pub bind_volumes: bool,
    /// The age identity for an encrypted backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub identity_secret_ref: Option<KeySelector>,
    /// Copy status.approvalCode here to start the recovery. Any other value starts nothing.
    #[serde(default)]
    #[schemars(length(max = 64))]
    pub approval: String,
    /// Raise it for a new plan of the same request.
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

/// What is known of a recovery.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("default" = crate::schema::status_default()))]
#[x_kube(validation = Rule::new(crate::work::EXECUTION_IS_ASSIGNED)
    .message(crate::work::EXECUTION_IS_ASSIGNED_MESSAGE))]
pub struct EtcdRecoveryStatus {
    /// Generation the operator last saw; -1 before the first time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Ready, PlanReady, Complete, Failed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,
    /// Digest of the request that this status describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub request_digest: Option<String>,
    /// What would be done.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan: Option<RecoveryReport>,
    /// Copy it into spec.approval to start. It fits this plan of this object alone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub approval_code: Option<String>,
    /// What was done.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outcome: Option<RecoveryReport>,
    /// Why there is no plan, or no outcome.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<TaskError>,
    /// Which master's agent the operator has asked to plan or carry out the recovery.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub assignment: Option<Assignment>,
    /// Progress and result of that task, written by the agent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub execution: Option<Execution<RecoveryResult>>,
}

/// A plan, or what came of it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RecoveryReport {
    /// Number of objects that are written.
    pub objects: i64,
    /// Number of objects that are refused, or still being deleted.
    pub blocked: i64,
    /// The plan or outcome in detail, as lines for people.
    #[schemars(length(max = MOST_REPORT_LINES), inner(length(max = LONGEST_REPORT_LINE)))]
    pub lines: Vec<String>,
    /// Digest of the plan's steps.
    #[schemars(length(max = 64))]
    pub digest: String,
}

/// Result of a task on a recovery: one of its fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RecoveryResult {
    /// A plan; nothing was written.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan: Option<RecoveryReport>,
    /// The approved plan was carried out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outcome: Option<RecoveryReport>,
    /// Why the task failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<TaskError>,
}
