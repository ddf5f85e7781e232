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

/// A request to restore etcd: the whole cluster from a backup, or one member from the quorum. Nothing happens before
/// its plan is approved. Write access to this kind equals cluster-admin.
#[derive(CustomResource, KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[kube(
    group = "etcd.lifeboat.dev",
    version = "v1alpha1",
    kind = "EtcdRestore",
    doc = "A request to restore etcd: the whole cluster from a backup, or one member from the quorum. Nothing \
           happens before its plan is approved. Write access to this kind equals cluster-admin.",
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
        .message("cluster is immutable: an EtcdRestore is one request; create a new one, or raise attempt to run \
                  this one again")
        .field_path(".cluster")
        .reason(Reason::FieldValueForbidden),
    validation = Rule::new("has(self.member) == has(oldSelf.member) && \
                            (!has(self.member) || self.member == oldSelf.member)")
        .message("member is immutable: create a new EtcdRestore")
        .field_path(".member")
        .reason(Reason::FieldValueForbidden),
    validation = Rule::new("!oldSelf.cancel || self.cancel || self.attempt > oldSelf.attempt")
        .message("cancel cannot be taken back; raise attempt (with cancel: false) to run the request again")
        .field_path(".cancel")
        .reason(Reason::FieldValueForbidden)
)]
pub struct EtcdRestoreSpec {
    /// Restores every member from a backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster: Option<ClusterRestore>,
    /// Re-initialises one member from the quorum.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member: Option<MemberRestore>,
    /// Copy status.plan.approvalCode here to start the restore. Any other value starts nothing.
    #[serde(default)]
    #[schemars(length(max = 64))]
    pub approval: String,
    /// Raise it to run the same request again.
    #[serde(default = "default_attempt")]
    #[schemars(range(min = 1))]
    #[x_kube(validation = Rule::new("self >= oldSelf")
        .message("attempt never decreases; raise it to run the same request again")
        .reason(Reason::FieldValueForbidden))]
    pub attempt: i32,
    /// Cancels the restore; honoured until the masters have decided to commit or roll back.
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
    /// Masters that are destroyed, or will be wiped before they are powered on. Every other known master takes part.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 9), extend("x-kubernetes-list-type" = "set"))]
    pub lost: Vec<NodeName>,
    /// Location through which the masters coordinate the restore; needed if the backup's location is ReadOnly.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub coordination_ref: Option<ObjectName>,
    /// After the masters' decision, and before any API server starts, wait for `lifeboat restore release`.
    #[serde(default)]
    pub hold_before_release: bool,
    /// Whether the state about to be replaced is backed up first. Required: no restore without that, unless etcd no
    /// longer serves. BestEffort: tried once. Skip: not taken.
    #[serde(default)]
    pub safety_backup: SafetyBackup,
    /// Where the identity for an encrypted backup comes from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub decryption: Option<Decryption>,
    /// Which kubelets are restarted afterwards: ControlPlane (the masters'), All (also the workers', one after another)
    /// or None.
    #[serde(default)]
    pub restart_kubelets: RestartKubelets,
    /// Time limits for staging the data and for the outage of the API.
    #[serde(default)]
    pub timeouts: RestoreTimeouts,
}

/// Which backup is restored.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = Rule::new("[has(self.backupRef), has(self.latest), has(self.archive)].exists_one(x, x)")
    .message("set exactly one of backupRef, latest, archive"))]
pub struct RestoreSource {
    /// An EtcdBackup of this namespace, by name or by its backupId.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup_ref: Option<ObjectName>,
    /// The newest good backup of a schedule or in a location.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latest: Option<LatestBackup>,
    /// An archive that need not have an EtcdBackup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub archive: Option<ArchiveReference>,
}

/// The newest good backup of a schedule or in a location.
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

/// An archive by its place in a location.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ArchiveReference {
    /// The EtcdBackupLocation that holds the archive.
    pub location_ref: ObjectName,
    /// The archive's backupId, as `lifeboat backup list` shows it.
    #[schemars(length(min = 1, max = 64))]
    pub backup_id: String,
}

/// Backup of the state about to be replaced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum SafetyBackup {
    /// No restore without it, unless etcd no longer serves.
    #[default]
    Required,
    /// Tried once.
    BestEffort,
    /// Not taken.
    Skip,
}

/// Where the identity for an encrypted backup comes from.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = Rule::new("[has(self.identitySecretRef), has(self.hostFile)].exists_one(x, x)")
    .message("set exactly one of identitySecretRef, hostFile"))]
pub struct Decryption {
    /// A key of a Secret.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub identity_secret_ref: Option<KeySelector>,
    /// A file on the masters, so that the key never enters the cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 1024))]
    pub host_file: Option<String>,
}

/// Which kubelets are restarted after a restore.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum RestartKubelets {
    /// Those of the masters.
    #[default]
    ControlPlane,
    /// None.
    None,
    /// All, workers one after another.
    All,
}

/// Bounds on time of a restore.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RestoreTimeouts {
    /// Longest time to download the backup and put its data on each master's disk, seconds.
    #[serde(default = "default_stage_seconds")]
    #[schemars(range(min = 60, max = 86400))]
    pub stage_seconds: i64,
    /// Longest time that the API may be down before the restore is rolled back, seconds.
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

/// Re-initialises one member from the quorum.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MemberRestore {
    /// The master whose member is re-initialised (the name of its Node).
    pub node_name: NodeName,
}

/// What is known of a restore.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("default" = crate::schema::status_default()))]
#[x_kube(validation = Rule::new(crate::work::EXECUTION_IS_ASSIGNED)
    .message(crate::work::EXECUTION_IS_ASSIGNED_MESSAGE))]
pub struct EtcdRestoreStatus {
    /// Generation the operator last saw; -1 before the first time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Summary for people.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub phase: Option<String>,
    /// Ready, PlanReady, Approved, Complete, Failed, RolledBack, ClusterHealthy, Undone.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,
    /// Which master's agent the operator has asked to plan the restore or write its order.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub assignment: Option<Assignment>,
    /// Progress and result of that task, written by the agent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub execution: Option<Execution<RestoreResult>>,
    /// Cluster (all masters) or Member (one member).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub kind: Option<String>,
    /// How many of the masters that take part have reported, such as "2/3".
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub nodes_ready: Option<String>,
    /// The spec.attempt that this status describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub attempt: Option<i32>,
    /// Identity of the restore, the same for a re-created object.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub restore_id: Option<String>,
    /// The backup: that of the plan, and in the end the one that the masters name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub backup_id: Option<String>,
    /// The step that the restore is at, such as "4/10 Quiesce".
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub step: Option<String>,
    /// What the restore would do. Read it before you approve.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan: Option<RestorePlan>,
    /// Progress of each master, written by its agent.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 9))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["nodeName".into()]))]
    pub nodes: Vec<NodeProgress>,
    /// Commit or Rollback, once recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub decision: Option<String>,
    /// Revision of the restored cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restored_revision: Option<i64>,
    /// How long the API was down, seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outage_seconds: Option<i64>,
    /// Whether the worker nodes came back after the restore.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workers: Option<WorkersStatus>,
    /// The checks behind the condition ClusterHealthy: for each, the worst result that any node reported.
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
    /// Its backupId.
    #[schemars(length(max = 64))]
    pub backup_id: String,
    /// Name of the location that stores it; absent if version 0.2 or older took it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub location: Option<String>,
    /// Whether an undo needs an age identity.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub encrypted: bool,
    /// UID of the cluster that it belongs to, if the restore replaced that cluster with another one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub replaced_cluster: Option<String>,
    /// The node that took it. `lifeboat restore undo` runs there.
    pub node_name: NodeName,
}

/// Result of the tasks Plan and Order.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct RestoreResult {
    /// Why the task failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<TaskError>,
    /// Plan: what the agent found out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan: Option<PlanReport>,
    /// Order: the order that the masters carry out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub order: Option<OrderReport>,
    /// Plan for one member: what its agent found out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member: Option<MemberReport>,
    /// Order for one member: how the re-initialisation ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended: Option<MemberEnd>,
}

/// What an agent found out about the member of its own master; the operator makes the plan of it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MemberReport {
    /// The master whose member would be re-initialised.
    pub master: PlannedMember,
    /// The member's state, and whether the others keep quorum without it.
    pub member: MemberPlan,
    /// Blockers and warnings for the plan.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    pub findings: Vec<Finding>,
}

/// One member as it is, and whether the others can spare it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MemberPlan {
    /// The master whose member it is.
    pub node_name: NodeName,
    /// Its id now, 16 hex digits; absent where etcd does not list it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub member_id: Option<String>,
    /// The member's current state, for people.
    #[serde(default)]
    #[schemars(length(max = 1024))]
    pub state: String,
    /// How many members vote and how many are needed for quorum, for people.
    #[serde(default)]
    #[schemars(length(max = 1024))]
    pub quorum: String,
    /// Size of the database that it gets from the others.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub database_size: Option<Quantity>,
    /// Free space on the file system of its data directory.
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

/// How the re-initialisation of one member ended, as its master tells.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MemberEnd {
    /// Identity of the run.
    #[schemars(length(max = 64))]
    pub restore_id: String,
    /// True if the member rejoined as a new member; false if its old data is in place.
    pub rejoined: bool,
    /// The outcome, explained for people.
    #[schemars(length(max = 4096))]
    pub message: String,
}

/// What an agent found out for a plan; the operator makes the plan of it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PlanReport {
    /// The backup, as its manifest says.
    pub backup: PlannedBackup,
    /// Size of the snapshot, bytes.
    pub size_bytes: i64,
    /// Version of the etcd that was backed up.
    #[schemars(length(max = 64))]
    pub etcd_version: String,
    /// Members of the running cluster, as etcd lists them; without versions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 9))]
    pub members: Vec<ListedMember>,
    /// etcd's cluster id now, 16 hex digits.
    #[schemars(length(max = 64))]
    pub cluster_id: String,
    /// Revision of the running cluster.
    pub revision: i64,
    /// When the agent looked.
    pub time: Time,
    /// What changed since the backup, by resource; empty if it could not be compared, which a finding then says.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 500))]
    pub changes: Vec<ResourceChanges>,
    /// Volumes that need a restore of their own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub persistent_volumes: Option<AffectedVolumes>,
    /// Blockers and warnings for the plan.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    pub findings: Vec<Finding>,
    /// More warnings for the plan. An older operator ignores these, whereas an unknown kind in findings blocks.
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
    /// Its name; empty for one that was added and never started.
    #[schemars(length(max = 253))]
    pub name: String,
    /// Its peer URLs.
    #[serde(rename = "peerURLs")]
    #[schemars(length(max = 16), inner(length(max = 512)))]
    pub peer_urls: Vec<String>,
    /// Whether it is a learner.
    #[serde(default)]
    pub is_learner: bool,
}

/// Something that speaks against a restore, or is to be known before it is approved.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Finding {
    /// Kind of the blocker or warning. A kind that the operator does not know, from a newer agent, is a blocker.
    #[schemars(length(max = 64))]
    pub kind: String,
    /// What was found, and what to do about it.
    #[schemars(length(max = 900))]
    pub message: String,
}

/// The order that counts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct OrderReport {
    /// Identity of the restore.
    #[schemars(length(max = 64))]
    pub restore_id: String,
    /// The revision from which the restored cluster continues.
    pub bump_to: i64,
}

/// What a restore would do; frozen once made.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RestorePlan {
    /// Copy it into spec.approval to start.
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
    /// The masters that take part.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 9))]
    pub members: Vec<PlannedMember>,
    /// The masters that were declared lost, and do not take part.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 9))]
    pub lost: Vec<PlannedMember>,
    /// The one member that is to be re-initialised, where no backup is restored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member: Option<MemberPlan>,
    /// The span of time and revisions whose changes the restore undoes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data_loss: Option<DataLoss>,
    /// What changed since the backup, by resource.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 500))]
    pub changes: Vec<ResourceChanges>,
    /// Volumes that need a restore of their own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub persistent_volumes: Option<AffectedVolumes>,
    /// Lifeboat's own settings that the restore reverts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 200))]
    pub reverted_settings: Vec<RevertedSetting>,
    /// Free space needed on each master's file system for etcd's data.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk_needed: Option<Quantity>,
    /// Estimate of how long the API will be down, seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub estimated_outage_seconds: Option<i64>,
    /// The revision from which the restored cluster continues.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bump_to: Option<i64>,
    /// What to know before approving, each as `Kind: message`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(length(max = 1024)))]
    pub warnings: Vec<String>,
    /// What must be fixed before the plan can be approved, each as `Kind: message`.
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
    /// The backupId: the name of the archive in its location.
    #[schemars(length(max = 64))]
    pub backup_id: String,
    /// Newest revision in it.
    pub revision: i64,
    /// When it was taken.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time: Option<Time>,
    /// SHA-256 of the snapshot file.
    #[schemars(length(max = 64))]
    pub sha256: String,
    /// UID of the kube-system namespace of the cluster that was backed up.
    #[serde(default)]
    #[schemars(length(max = 64))]
    pub cluster: String,
    /// contentHash of the snapshot; empty where it was never verified.
    #[serde(default)]
    #[schemars(length(max = 128))]
    pub content_hash: String,
    /// Name of the EtcdBackupLocation that holds it.
    #[serde(default)]
    #[schemars(length(max = 253))]
    pub location: String,
}

/// A master of a plan.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PlannedMember {
    /// Name of the master's Node.
    pub node_name: NodeName,
    /// Name of its member.
    #[schemars(length(max = 253))]
    pub name: String,
    /// The URL at which the other members reach its member.
    #[serde(rename = "peerURL")]
    #[schemars(length(max = 512))]
    pub peer_url: String,
    /// Kind of control plane.
    #[schemars(length(max = 64))]
    pub platform: String,
    /// Version of etcd.
    #[schemars(length(max = 64))]
    pub version: String,
}

/// What goes back.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct DataLoss {
    /// Time of the backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<Time>,
    /// Time of the plan.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<Time>,
    /// Number of revisions between the backup and the plan, without those that restores skipped.
    pub revisions: i64,
}

/// Changes of one resource since the backup.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ResourceChanges {
    /// Such as `deployments`.
    #[schemars(length(max = 253))]
    pub resource: String,
    /// Objects that would vanish.
    pub created: i64,
    /// Objects that would come back.
    pub deleted: i64,
    /// Objects that would go back to an older state.
    pub modified: i64,
}

/// Volumes that need a restore of their own; their contents are not in etcd.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AffectedVolumes {
    /// PersistentVolumes created since the backup: their objects will be missing after the restore.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 500), inner(length(max = 253)))]
    pub missing_after: Vec<String>,
    /// PersistentVolumes deleted since the backup: their objects will reappear.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 500), inner(length(max = 253)))]
    pub reappear: Vec<String>,
}

/// How far one master is.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct NodeProgress {
    /// Name of the master's Node.
    pub node_name: NodeName,
    /// The step of the restore that this master is at.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub step: Option<String>,
    /// Details of that step, for people.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 4096))]
    pub message: Option<String>,
    /// When the agent reported this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time: Option<Time>,
}

/// How the other nodes fared.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct WorkersStatus {
    /// Number of worker nodes.
    pub total: i32,
    /// Number of workers whose Node leases are being renewed again.
    pub back: i32,
    /// Workers whose Node leases are not being renewed; the first fifty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 50))]
    pub silent: Vec<NodeName>,
    /// Progress of restarting the workers' kubelets, if that was requested and the operator may do it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restarts: Option<KubeletRestarts>,
}

/// How far the kubelets of workers are restarted: one after another, in the order of the nodes' names.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct KubeletRestarts {
    /// Number of workers that came back after their kubelet was restarted.
    pub restarted: i32,
    /// The worker whose kubelet is being restarted, or was last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_name: Option<NodeName>,
    /// When that worker's restart began; absent once it is over.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start_time: Option<Time>,
    /// Workers that were skipped because they were silent or not Ready; the first fifty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 50))]
    pub skipped: Vec<NodeName>,
    /// When the restarts ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub completion_time: Option<Time>,
    /// Why the restarts ended before every worker was handled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1024))]
    pub problem: Option<String>,
}
