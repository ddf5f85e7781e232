//! EtcdRestore: one request, the whole cluster from a backup or one member from the quorum.

use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::cluster_check::ClusterCheck;
use crate::identifier::NodeName;
use crate::quantity::Quantity;
use crate::reference::{KeySelector, ObjectName};
use crate::settings::RevertedSetting;
use crate::work::{Assignment, Execution, TaskError};
use crate::{Condition, Time};

// The names of release 0.1.0.
#[doc(hidden)]
pub use self::WorkersStatus as Workers;

/// A request to restore the whole etcd cluster from a backup, or to repair one member from the other members. Nothing
/// changes until the plan is approved. Write access to this kind is equivalent to cluster-admin.
#[derive(CustomResource, KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[kube(
    group = "etcd.lifeboat.dev",
    version = "v1alpha1",
    kind = "EtcdRestore",
    doc = "A request to restore the whole etcd cluster from a backup, or to repair one member from the other \
           members. Nothing changes until the plan is approved. Write access to this kind is equivalent to \
           cluster-admin.",
    plural = "etcdrestores",
    namespaced,
    status = "EtcdRestoreStatus",
    derive = "PartialEq",
    shortname = "etcdr",
    category = "lifeboat",
    selectable = ".status.phase",
    selectable = ".status.assignment.nodeName",
    printcolumn(name = "Kind", type_ = "string", json_path = ".status.kind"),
    printcolumn(name = "Status", type_ = "string", json_path = ".status.phase"),
    printcolumn(name = "Step", type_ = "string", json_path = ".status.step"),
    printcolumn(name = "Nodes", type_ = "string", json_path = ".status.nodesReady"),
    printcolumn(name = "Backup", type_ = "string", json_path = ".status.backupId"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(name = "Outage", type_ = "integer", priority = 1, json_path = ".status.outageSeconds"),
    printcolumn(
        name = "Message",
        type_ = "string",
        priority = 1,
        json_path = r#".status.conditions[?(@.type=="Ready")].message"#
    )
)]
#[cfg_attr(test, kube(cel))]
#[serde(rename_all = "camelCase")]
#[x_kube(
    validation = Rule::new("has(self.cluster) != has(self.member)").message("set exactly one of cluster, member"),
    validation = Rule::new("has(self.cluster) == has(oldSelf.cluster) && \
                            (!has(self.cluster) || self.cluster == oldSelf.cluster)")
        .message("cluster is immutable: create a new EtcdRestore, or increase attempt to run this request again")
        .field_path(".cluster")
        .reason(Reason::FieldValueForbidden),
    validation = Rule::new("has(self.member) == has(oldSelf.member) && \
                            (!has(self.member) || self.member == oldSelf.member)")
        .message("member is immutable: create a new EtcdRestore")
        .field_path(".member")
        .reason(Reason::FieldValueForbidden),
    validation = Rule::new("!oldSelf.cancel || self.cancel || self.attempt > oldSelf.attempt")
        .message("cancel cannot be unset; to run the request again, increase attempt and set cancel: false")
        .field_path(".cancel")
        .reason(Reason::FieldValueForbidden)
)]
pub struct EtcdRestoreSpec {
    /// Restores every member from a backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster: Option<ClusterRestore>,
    /// Repairs one member: it leaves the etcd cluster, and rejoins with the data of the other members.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member: Option<MemberRestore>,
    /// To start the restore, set this to the value of status.plan.approvalCode. Any other value does not start it.
    #[serde(default)]
    #[schemars(length(max = 64))]
    pub approval: String,
    /// Increase this number to run the same request again.
    #[serde(default = "default_attempt")]
    #[schemars(range(min = 1))]
    #[x_kube(validation = Rule::new("self >= oldSelf")
        .message("attempt must not decrease; increase it to run the same request again")
        .reason(Reason::FieldValueForbidden))]
    pub attempt: i32,
    /// Cancels the restore. This has no effect once the nodes have decided to commit or roll back.
    #[serde(default)]
    pub cancel: bool,
    /// Restore even if a node's encryption configuration cannot read the backup's Secrets or other objects. Turns the
    /// blocker UnreadableData into a warning.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub allow_unreadable_data: bool,
}

fn default_attempt() -> i32 {
    1
}

/// Restores every member from a backup.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterRestore {
    /// The backup to restore: set exactly one of backupRef, latest, archive.
    pub from: RestoreSource,
    /// Control-plane nodes that are destroyed, or that will be wiped before they are powered on again. All other known
    /// control-plane nodes take part in the restore.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 9), extend("x-kubernetes-list-type" = "set"))]
    pub lost: Vec<NodeName>,
    /// The location that the nodes use to coordinate the restore. Required if the backup's location is ReadOnly.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub coordination_ref: Option<ObjectName>,
    /// Pause after the nodes have decided to commit, and before any API server starts, until you run `lifeboat restore
    /// release`.
    #[serde(default)]
    pub hold_before_release: bool,
    /// Whether the current state is backed up before it is replaced. Required: the restore does not continue without
    /// this backup, unless etcd is no longer serving requests. BestEffort: the backup is attempted once. Skip: no
    /// backup is taken.
    #[serde(default)]
    pub safety_backup: SafetyBackup,
    /// Where to find the private key (age identity) for an encrypted backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub decryption: Option<Decryption>,
    /// Which kubelets are restarted after the restore. ControlPlane: those of the control-plane nodes. All: also those
    /// of the worker nodes, one at a time. None: no kubelet is restarted.
    #[serde(default)]
    pub restart_kubelets: RestartKubelets,
    /// Timeouts for staging the data and for the outage of the Kubernetes API.
    #[serde(default)]
    pub timeouts: RestoreTimeouts,
}

/// Which backup is restored.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = Rule::new("[has(self.backupRef), has(self.latest), has(self.archive)].exists_one(x, x)")
    .message("set exactly one of backupRef, latest, archive"))]
pub struct RestoreSource {
    /// An EtcdBackup in this namespace, by name or by backup ID.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup_ref: Option<ObjectName>,
    /// The newest successful backup of a schedule or in a location.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latest: Option<LatestBackup>,
    /// A backup in a location, by its ID. It does not need to have an EtcdBackup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub archive: Option<ArchiveReference>,
}

/// The newest successful backup of a schedule or in a location.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = Rule::new("[has(self.scheduleRef), has(self.locationRef)].exists_one(x, x)")
    .message("set exactly one of scheduleRef, locationRef"))]
pub struct LatestBackup {
    /// Choose among the backups of this EtcdBackupSchedule.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schedule_ref: Option<ObjectName>,
    /// Choose among the backups in this EtcdBackupLocation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub location_ref: Option<ObjectName>,
    /// Ignore backups newer than this time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_after: Option<Time>,
}

/// A backup, identified by its location and its ID.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ArchiveReference {
    /// The EtcdBackupLocation in which the backup is stored.
    pub location_ref: ObjectName,
    /// ID of the backup, as shown by `lifeboat backup list`.
    #[schemars(length(min = 1, max = 64))]
    pub backup_id: String,
}

/// Whether the current state is backed up before it is replaced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum SafetyBackup {
    /// The restore does not continue without this backup, unless etcd is no longer serving requests.
    #[default]
    Required,
    /// The backup is attempted once.
    BestEffort,
    /// No backup is taken.
    Skip,
}

/// Where to find the private key (age identity) for an encrypted backup.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = Rule::new("[has(self.identitySecretRef), has(self.hostFile)].exists_one(x, x)")
    .message("set exactly one of identitySecretRef, hostFile"))]
pub struct Decryption {
    /// The key of a Secret that contains the private key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub identity_secret_ref: Option<KeySelector>,
    /// Path of a file on the control-plane nodes that contains the private key. Use this to keep the key out of the
    /// Kubernetes API.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 1024))]
    pub host_file: Option<String>,
}

/// Which kubelets are restarted after a restore.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum RestartKubelets {
    /// The kubelets of the control-plane nodes.
    #[default]
    ControlPlane,
    /// None.
    None,
    /// All kubelets. Those of the worker nodes are restarted one at a time.
    All,
}

/// The timeouts of a restore.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RestoreTimeouts {
    /// Timeout for downloading the backup and writing its data to each node's disk, in seconds.
    #[serde(default = "default_stage_seconds")]
    #[schemars(range(min = 60, max = 86400))]
    pub stage_seconds: i64,
    /// Maximum time that the Kubernetes API may be down before the restore is rolled back, in seconds.
    #[serde(default = "default_outage_seconds")]
    #[schemars(range(min = 60, max = 86400))]
    pub outage_seconds: i64,
}

fn default_stage_seconds() -> i64 {
    3600
}

fn default_outage_seconds() -> i64 {
    900
}

impl Default for RestoreTimeouts {
    fn default() -> Self {
        Self { stage_seconds: default_stage_seconds(), outage_seconds: default_outage_seconds() }
    }
}

/// Repairs one member: it leaves the etcd cluster, and rejoins with the data of the other members.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MemberRestore {
    /// Name of the control-plane node whose member is repaired.
    pub node_name: NodeName,
}

/// The observed state of a restore.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("default" = crate::schema::status_default()))]
#[x_kube(validation = Rule::new(crate::work::EXECUTION_IS_ASSIGNED)
    .message(crate::work::EXECUTION_IS_ASSIGNED_MESSAGE))]
pub struct EtcdRestoreStatus {
    /// The generation that the operator last processed; -1 if it has not processed the object yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Human-readable summary of the state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub phase: Option<String>,
    /// Conditions of the types Ready, PlanReady, Approved, Complete, Failed, RolledBack, ClusterHealthy and Undone.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,
    /// The node whose agent the operator has assigned to plan or start the restore.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub assignment: Option<Assignment>,
    /// Progress and result of the assigned task, written by the agent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub execution: Option<Execution<RestoreResult>>,
    /// Cluster for a restore of all members, or Member for the repair of one member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub kind: Option<String>,
    /// How many of the participating nodes have reported, such as "2/3".
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub nodes_ready: Option<String>,
    /// The spec.attempt that this status describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub attempt: Option<i32>,
    /// ID of the restore. It stays the same if the object is re-created.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub restore_id: Option<String>,
    /// ID of the backup in the plan. After the restore, the ID that the nodes report.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub backup_id: Option<String>,
    /// The current step of the restore, such as "4/10 Quiesce".
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub step: Option<String>,
    /// What the restore would do. Review the plan before you approve it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan: Option<RestorePlan>,
    /// Progress of each control-plane node, written by its agent.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 9))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["nodeName".into()]))]
    pub nodes: Vec<NodeProgress>,
    /// The nodes' decision, once it is recorded: Commit or Rollback.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub decision: Option<String>,
    /// Revision of the restored cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restored_revision: Option<i64>,
    /// How long the Kubernetes API was down, in seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outage_seconds: Option<i64>,
    /// Whether the worker nodes reconnected after the restore.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workers: Option<WorkersStatus>,
    /// The checks that determine the ClusterHealthy condition. Each shows the worst result that any node reported.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub checks: Vec<ClusterCheck>,
    /// The backup of the state that this restore replaced. `kubectl lifeboat restore undo` restores it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub safety_backup: Option<SafetyBackupReference>,
}

/// The safety backup that a restore took.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SafetyBackupReference {
    /// ID of the safety backup.
    #[schemars(length(max = 64))]
    pub backup_id: String,
    /// Name of the location in which the safety backup is stored. Absent if it was taken by version 0.2 or older.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub location: Option<String>,
    /// Whether the safety backup is encrypted, so that an undo needs the private key (age identity).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub encrypted: bool,
    /// UID of the cluster that the safety backup belongs to, if the restore replaced that cluster with another one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub replaced_cluster: Option<String>,
    /// The node that took the safety backup. Run `lifeboat restore undo` on this node.
    pub node_name: NodeName,
}

/// Result of a Plan or Order task.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct RestoreResult {
    /// Why the task failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<TaskError>,
    /// Result of a Plan task: the information that the agent collected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan: Option<PlanReport>,
    /// Result of an Order task: the restore request that the nodes perform.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub order: Option<OrderReport>,
    /// Result of a Plan task for a member repair: the information that the member's agent collected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member: Option<MemberReport>,
    /// Result of an Order task for a member repair: how the repair ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended: Option<MemberEnd>,
}

/// The information that an agent collected about the member on its node. The operator creates the plan from it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MemberReport {
    /// The control-plane node whose member would be repaired.
    pub master: PlannedMember,
    /// The member's state, and whether the other members have quorum without it.
    pub member: MemberPlan,
    /// Blockers and warnings for the plan.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    pub findings: Vec<Finding>,
}

/// The state of one member, and whether the other members have quorum without it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MemberPlan {
    /// The control-plane node on which the member runs.
    pub node_name: NodeName,
    /// The member's current ID, as 16 hex digits. Absent if etcd does not list the member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub member_id: Option<String>,
    /// Human-readable description of the member's current state.
    #[serde(default)]
    #[schemars(length(max = 1024))]
    pub state: String,
    /// Human-readable description of how many members vote, and how many are needed for quorum.
    #[serde(default)]
    #[schemars(length(max = 1024))]
    pub quorum: String,
    /// Size of the database that the member will receive from the other members.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub database_size: Option<Quantity>,
    /// Free space on the file system of the member's data directory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub free: Option<Quantity>,
}

impl MemberPlan {
    /// Of a member that nothing is known of yet.
    pub fn named(node_name: NodeName) -> Self {
        let (state, quorum) = (String::new(), String::new());
        Self { node_name, member_id: None, state, quorum, database_size: None, free: None }
    }
}

/// How the repair of one member ended, as reported by its node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MemberEnd {
    /// ID of the repair.
    #[schemars(length(max = 64))]
    pub restore_id: String,
    /// True if the member rejoined as a new member. False if it still has its old data.
    pub rejoined: bool,
    /// Human-readable description of the outcome.
    #[schemars(length(max = 4096))]
    pub message: String,
}

/// The information that an agent collected for a plan. The operator creates the plan from it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PlanReport {
    /// The backup, as described by its `manifest.json`.
    pub backup: PlannedBackup,
    /// Size of the snapshot, in bytes.
    pub size_bytes: i64,
    /// Version of etcd when the backup was taken.
    #[schemars(length(max = 64))]
    pub etcd_version: String,
    /// Members of the running cluster, as listed by etcd, without their versions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 9))]
    pub members: Vec<ListedMember>,
    /// etcd's current cluster ID, as 16 hex digits.
    #[schemars(length(max = 64))]
    pub cluster_id: String,
    /// Revision of the running cluster.
    pub revision: i64,
    /// When the agent collected this information.
    pub time: Time,
    /// What changed since the backup, by resource. Empty if the comparison was not possible, in which case there is a
    /// warning.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 500))]
    pub changes: Vec<ResourceChanges>,
    /// Persistent volumes that were created or deleted since the backup. Their contents must be restored separately.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub persistent_volumes: Option<AffectedVolumes>,
    /// Blockers and warnings for the plan.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    pub findings: Vec<Finding>,
    /// Additional warnings for the plan. An older operator ignores these, whereas it treats an unknown kind in findings
    /// as a blocker.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    pub warnings: Vec<Finding>,
    /// Lifeboat's own settings that the restore reverts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 200))]
    pub reverted_settings: Vec<RevertedSetting>,
}

/// A member, as etcd lists it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ListedMember {
    /// Name of the member. Empty if it was added but never started.
    #[schemars(length(max = 253))]
    pub name: String,
    /// Peer URLs of the member.
    #[serde(rename = "peerURLs")]
    #[schemars(length(max = 16), inner(length(max = 512)))]
    pub peer_urls: Vec<String>,
    /// Whether the member is a learner.
    #[serde(default)]
    pub is_learner: bool,
}

/// A blocker or a warning in a plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Finding {
    /// Kind of the blocker or warning. If a newer agent reports a kind that the operator does not know, the operator
    /// treats it as a blocker.
    #[schemars(length(max = 64))]
    pub kind: String,
    /// What was found, and what to do about it.
    #[schemars(length(max = 900))]
    pub message: String,
}

/// The active restore request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct OrderReport {
    /// ID of the restore.
    #[schemars(length(max = 64))]
    pub restore_id: String,
    /// The revision from which the restored cluster continues.
    pub bump_to: i64,
}

/// What a restore would do. A plan does not change after it is created.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RestorePlan {
    /// To start the restore, copy this value to spec.approval.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub approval_code: Option<String>,
    /// Random value that makes the approval code unique to this plan.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub nonce: Option<String>,
    /// The backup that would be restored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup: Option<PlannedBackup>,
    /// The control-plane nodes that take part in the restore.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 9))]
    pub members: Vec<PlannedMember>,
    /// The control-plane nodes that were declared lost, and do not take part in the restore.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 9))]
    pub lost: Vec<PlannedMember>,
    /// The member that would be repaired. Set only for a member repair, which does not use a backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member: Option<MemberPlan>,
    /// The time range and the number of revisions whose changes the restore reverts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data_loss: Option<DataLoss>,
    /// What changed since the backup, by resource.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 500))]
    pub changes: Vec<ResourceChanges>,
    /// Persistent volumes that were created or deleted since the backup. Their contents must be restored separately.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub persistent_volumes: Option<AffectedVolumes>,
    /// Lifeboat's own settings that the restore reverts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 200))]
    pub reverted_settings: Vec<RevertedSetting>,
    /// Free space that each node needs on the file system of etcd's data directory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk_needed: Option<Quantity>,
    /// Estimate of how long the Kubernetes API will be down, in seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub estimated_outage_seconds: Option<i64>,
    /// The revision from which the restored cluster continues.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bump_to: Option<i64>,
    /// Warnings to review before you approve the plan, each as `Kind: message`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(length(max = 1024)))]
    pub warnings: Vec<String>,
    /// Problems that you must fix before the plan can be approved, each as `Kind: message`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(length(max = 1024)))]
    pub blockers: Vec<String>,
}

impl RestorePlan {
    /// Whether it says what it is about; everything else may follow.
    pub fn is_named(&self) -> bool {
        self.backup.is_some() || self.member.is_some()
    }
}

/// The backup of a plan.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PlannedBackup {
    /// ID of the backup, which is its name in the location.
    #[schemars(length(max = 64))]
    pub backup_id: String,
    /// Newest revision in the backup.
    pub revision: i64,
    /// When the backup was taken.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time: Option<Time>,
    /// SHA-256 of the snapshot file.
    #[schemars(length(max = 64))]
    pub sha256: String,
    /// UID of the kube-system namespace of the cluster that was backed up.
    #[serde(default)]
    #[schemars(length(max = 64))]
    pub cluster: String,
    /// The snapshot's contentHash. Empty if the backup was never verified.
    #[serde(default)]
    #[schemars(length(max = 128))]
    pub content_hash: String,
    /// Name of the EtcdBackupLocation in which the backup is stored.
    #[serde(default)]
    #[schemars(length(max = 253))]
    pub location: String,
}

/// A control-plane node in a plan.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PlannedMember {
    /// Name of the control-plane node.
    pub node_name: NodeName,
    /// Name of the node's etcd member.
    #[schemars(length(max = 253))]
    pub name: String,
    /// The URL at which the other members reach this member.
    #[serde(rename = "peerURL")]
    #[schemars(length(max = 512))]
    pub peer_url: String,
    /// Type of control plane.
    #[schemars(length(max = 64))]
    pub platform: String,
    /// Version of etcd.
    #[schemars(length(max = 64))]
    pub version: String,
}

/// The changes that a restore reverts.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct DataLoss {
    /// Time of the backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<Time>,
    /// Time of the plan.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<Time>,
    /// Number of revisions between the backup and the plan, excluding those that earlier restores skipped.
    pub revisions: i64,
}

/// Changes of one resource since the backup.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ResourceChanges {
    /// Name of the resource, such as `deployments`.
    #[schemars(length(max = 253))]
    pub resource: String,
    /// Number of objects that were created since the backup. The restore removes them.
    pub created: i64,
    /// Number of objects that were deleted since the backup. The restore re-creates them.
    pub deleted: i64,
    /// Number of objects that were modified since the backup. The restore reverts them.
    pub modified: i64,
}

/// Persistent volumes that must be restored separately, because their contents are not stored in etcd.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AffectedVolumes {
    /// PersistentVolumes that were created since the backup. Their objects will be missing after the restore.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 500), inner(length(max = 253)))]
    pub missing_after: Vec<String>,
    /// PersistentVolumes that were deleted since the backup. Their objects will exist again after the restore.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 500), inner(length(max = 253)))]
    pub reappear: Vec<String>,
}

/// Progress of one control-plane node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct NodeProgress {
    /// Name of the control-plane node.
    pub node_name: NodeName,
    /// The current step of the restore on this node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub step: Option<String>,
    /// Human-readable details of the current step.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 4096))]
    pub message: Option<String>,
    /// When the agent reported this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time: Option<Time>,
}

/// The state of the worker nodes after a restore.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct WorkersStatus {
    /// Number of worker nodes.
    pub total: i32,
    /// Number of workers whose Node leases are being renewed again.
    pub back: i32,
    /// The first 50 workers whose Node leases are not being renewed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 50))]
    pub silent: Vec<NodeName>,
    /// Progress of restarting the workers' kubelets. Set only if the restart was requested and the operator is allowed
    /// to perform it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restarts: Option<KubeletRestarts>,
}

/// Progress of restarting the workers' kubelets. They are restarted one at a time, sorted by node name.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct KubeletRestarts {
    /// Number of workers that reconnected after their kubelet was restarted.
    pub restarted: i32,
    /// The worker whose kubelet is being restarted, or was restarted last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_name: Option<NodeName>,
    /// When that worker's restart began. Absent once it has finished.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start_time: Option<Time>,
    /// The first 50 workers that were skipped because they were not reporting or not Ready.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 50))]
    pub skipped: Vec<NodeName>,
    /// When the restarts ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub completion_time: Option<Time>,
    /// Why the restarts stopped before all workers were handled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1024))]
    pub problem: Option<String>,
}
