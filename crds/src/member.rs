//! EtcdMember: one master as its agent sees it. Status only.

use std::collections::BTreeMap;

use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::cluster_check::ClusterCheckReport;
use crate::quantity::Quantity;
use crate::restore::SafetyBackupReference;
use crate::{Condition, Time};

// The names of release 0.1.0.
#[doc(hidden)]
pub use self::{ClientCertificateStatus as Certificates, MemberAgreement as Agreement, MemberDivergence as Divergence};

/// The state of one control-plane node, as reported by its agent. The object has the same name as the Node.
#[derive(CustomResource, KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[kube(
    group = "etcd.lifeboat.dev",
    version = "v1alpha1",
    kind = "EtcdMember",
    doc = "The state of one control-plane node and its etcd member. The node's agent creates this object, with the \
           same name as the Node.",
    plural = "etcdmembers",
    namespaced,
    no_spec,
    status = "EtcdMemberStatus",
    derive = "PartialEq",
    shortname = "etcdm",
    category = "lifeboat",
    printcolumn(name = "Member", type_ = "string", json_path = ".status.name"),
    printcolumn(name = "Leader", type_ = "boolean", json_path = ".status.isLeader"),
    printcolumn(name = "Version", type_ = "string", json_path = ".status.version"),
    printcolumn(name = "DB Size", type_ = "string", json_path = ".status.dbSize"),
    printcolumn(name = "Revision", type_ = "integer", json_path = ".status.revision"),
    printcolumn(name = "Ready", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].status"#),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(
        name = "Message",
        type_ = "string",
        priority = 1,
        json_path = r#".status.conditions[?(@.type=="Ready")].message"#
    )
)]
#[cfg_attr(test, kube(cel))]
pub struct EtcdMemberSpec {}

/// The observed state of a control-plane node and its etcd member.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("default" = crate::schema::status_default()))]
pub struct EtcdMemberStatus {
    /// The generation that the operator last processed; -1 if it has not processed the object yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// The Ready condition, which the operator derives from the agent's heartbeats.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,
    /// The fields that the agent reports.
    #[serde(flatten)]
    pub facts: MemberFacts,
}

/// The status fields that the agent writes: all except those of the operator.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MemberFacts {
    /// Version of the etcd server on this node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub version: Option<String>,
    /// etcd's member ID, as 16 hex digits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub member_id: Option<String>,
    /// etcd's cluster ID, as 16 hex digits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub cluster_id: Option<String>,
    /// Name of the member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub name: Option<String>,
    /// Whether the member is etcd's leader.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub is_leader: Option<bool>,
    /// Whether the member is a learner, which is catching up and does not vote.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub is_learner: Option<bool>,
    /// Whether the member has a leader. Without a leader, it does not accept writes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub has_leader: Option<bool>,
    /// The member's revision at the last heartbeat.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revision: Option<i64>,
    /// Human-readable size of the database.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub db_size: Option<Quantity>,
    /// Human-readable form of dbSizeInUseBytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub db_size_in_use: Option<Quantity>,
    /// Size of the database, in bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub db_size_bytes: Option<i64>,
    /// Size of the part of the database that is in use, in bytes. Defragmentation frees the rest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub db_size_in_use_bytes: Option<i64>,
    /// Database size at which etcd raises the NOSPACE alarm (--quota-backend-bytes).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quota: Option<Quantity>,
    /// Alarms raised by this member, such as NOSPACE.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), inner(length(max = 64)))]
    pub alarms: Vec<String>,
    /// Error messages that this member reports, other than alarms and a missing leader.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), inner(length(max = 1024)))]
    pub errors: Vec<String>,
    /// Client URLs that the agent uses to connect to the member.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), inner(length(max = 512)))]
    pub endpoints: Vec<String>,
    /// Client URLs that the member advertises. The other control-plane nodes use them to reach it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), inner(length(max = 512)))]
    pub advertised_endpoints: Vec<String>,
    /// etcd's data directory on the node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1024))]
    pub data_dir: Option<String>,
    /// Whether this node's API server connects to etcd only over loopback, and therefore only to this member. If all
    /// API servers do, a restore starts etcd once instead of twice.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub loopback_api_server: Option<bool>,
    /// Type of control plane: StaticPods, Kublr, or the name of a type that Lifeboat recognises but does not support.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub platform: Option<String>,
    /// Why the member cannot be backed up. Absent if there is no problem.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 4096))]
    pub problem: Option<String>,
    /// Versions of etcd's tools on this node, by minor version.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub tool_versions: BTreeMap<String, String>,
    /// Free disk space on this node for restores and for buffering uploads, in bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub free_bytes: Option<FreeBytes>,
    /// Expiry of the client certificate that the agent uses for etcd.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificates: Option<ClientCertificateStatus>,
    /// Version of the agent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub agent_version: Option<String>,
    /// When the agent last reported. The operator checks how long this value stays unchanged, and does not compare it
    /// with its own clock.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub heartbeat_time: Option<Time>,
    /// The highest revision that this agent has ever seen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub highest_revision_seen: Option<i64>,
    /// Random ID of this node, which is stored on its disk and not in etcd. A location's `owner.json` lists these IDs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub host_id: Option<String>,
    /// Set if this agent's last comparison found that the members have different data. It applies until a later
    /// comparison, by any agent, finds that their data is identical.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub divergence: Option<MemberDivergence>,
    /// Set if this agent's last comparison found that the members have identical data.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agreement: Option<MemberAgreement>,
    /// Outcome of the last restore on this node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_restore: Option<LastRestore>,
    /// The restores before the last one, newest first, without their specs. They are recorded here because a restore
    /// can revert the EtcdRestore of an earlier restore, which then loses its outcome.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub earlier_restores: Vec<LastRestore>,
    /// Whether the cluster works after the last restore, as seen from this node. Reported for one day.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster_checks: Option<ClusterCheckReport>,
    /// When the agent last detected a restore that Lifeboat did not perform, such as one with etcdutl.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detected_restore_time: Option<Time>,
    /// Why this node could not take part in a restore of the whole cluster. Absent if there is no problem.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1024))]
    pub restore_obstacle: Option<String>,
    /// Port on this node's loopback interface on which the agent accepts requests to open backups. Absent if the agent
    /// is not allowed to open backups.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 65535))]
    pub opening_port: Option<i32>,
    /// Locations that this agent can reach, but that a restore could not, because the restore's executor runs outside
    /// the pod and without the Kubernetes API.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    pub unreachable_locations: Vec<UnreachableLocation>,
    /// The encryption configuration of this node's API server, without its keys. Empty if the API server has none.
    /// Absent if unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub encryption_at_rest: Option<Vec<EncryptionRule>>,
}

/// One entry of an API server's EncryptionConfiguration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct EncryptionRule {
    /// The resources that the entry applies to, such as secrets.
    pub resources: Vec<String>,
    /// The entry's providers: identity, kms:VERSION:NAME, or TYPE:v1:NAME#FINGERPRINT. The fingerprint is 8 hex digits
    /// of a hash of the key.
    pub providers: Vec<String>,
}

/// A location that cannot be reached from a host.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UnreachableLocation {
    /// Name of the EtcdBackupLocation.
    #[schemars(length(max = 253))]
    pub name: String,
    /// Why the executor cannot reach the location.
    #[schemars(length(max = 800))]
    pub message: String,
}

/// Members that twice reported different hashes of their keys for the same revision and compaction.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MemberDivergence {
    /// The revision up to which the members' keys were hashed.
    pub revision: i64,
    /// Each member that was compared, with its hash.
    #[schemars(length(max = 16), inner(length(max = 300)))]
    pub members: Vec<String>,
    /// When the members were compared.
    pub time: Time,
}

/// Members that reported the same hash of their keys, which also matches the hash of a snapshot.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MemberAgreement {
    /// The revision up to which the members' keys were hashed.
    pub revision: i64,
    /// Names of the members that were compared.
    #[schemars(length(max = 16), inner(length(max = 300)))]
    pub members: Vec<String>,
    /// When the members were compared.
    pub time: Time,
}

impl MemberAgreement {
    /// Whether the members that differed were found equal since. By the clocks of two masters alone it could seem so;
    /// by revisions alone it could after a restore, which may bring lower ones.
    pub fn is_after(&self, MemberDivergence { revision, members, time }: &MemberDivergence) -> bool {
        // Each with its hash, `m0 (0a1b2c3d)`.
        let is_named = |member: &String| {
            let name = member.rsplit_once(" (").map_or(member.as_str(), |(name, _hash)| name);
            self.members.iter().any(|known| known == name)
        };
        self.time.0 > time.0 && self.revision >= *revision && members.iter().all(is_named)
    }
}

/// Free disk space on a control-plane node, in bytes.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FreeBytes {
    /// Free space on the file system of etcd's data directory, minus the reserve that a restore leaves free (5%, at
    /// most 4 GiB).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data_dir: Option<i64>,
    /// Free space on the file system where the agent buffers uploads (the spool).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub spool: Option<i64>,
}

/// The client certificate the agent uses.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClientCertificateStatus {
    /// When the certificate expires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_after: Option<Time>,
}

/// Outcome of a restore, from the host's journal. The operator re-creates the EtcdRestore from it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LastRestore {
    /// ID of the restore.
    #[schemars(length(max = 64))]
    pub restore_id: String,
    /// Name of the EtcdRestore.
    #[serde(rename = "ref")]
    #[schemars(length(max = 253))]
    pub ref_: String,
    /// The spec.attempt of the EtcdRestore.
    pub attempt: i32,
    /// How the restore ended.
    #[schemars(length(max = 64))]
    pub outcome: String,
    /// Human-readable description of the outcome.
    #[serde(default)]
    #[schemars(length(max = 4096))]
    pub message: String,
    /// ID of the backup that the restore used, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub backup_id: Option<String>,
    /// etcd's revision after the restore.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revision: Option<i64>,
    /// How long the Kubernetes API was down, in seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outage_seconds: Option<i64>,
    /// When the restore ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time: Option<Time>,
    /// Spec of the EtcdRestore as JSON, with an empty approval.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 16384))]
    pub spec: Option<String>,
    /// The backup of the state that the restore replaced. Only the node that took it reports it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub safety_backup: Option<SafetyBackupReference>,
}

impl LastRestore {
    /// [`Self::outcome`] of one that put older data in the place of what there was.
    pub const RESTORED: &'static str = "Restored";
    /// [`Self::outcome`] of one that ended with the old data in place.
    pub const ROLLED_BACK: &'static str = "RolledBack";
}
