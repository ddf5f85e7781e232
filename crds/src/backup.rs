//! EtcdBackup: one backup, a run or an archive found in the bucket.

use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::condition::is_true;
use crate::identifier::{BackupId, NodeName};
use crate::quantity::Quantity;
use crate::reference::ObjectName;
use crate::work::{Assignment, Execution, TaskError};
use crate::{Condition, ConditionType, Time, label};

// The names of release 0.1.0.
#[doc(hidden)]
pub use self::{
    ArchiveExpiry as Expiry, ArchiveVerification as Verification, BackupLimitsSpec as Limits,
    SnapshotSourceSpec as Source,
};

/// One backup of etcd: the record of a backup run, or of a backup that was found in a location.
#[derive(CustomResource, KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[kube(
    group = "etcd.lifeboat.dev",
    version = "v1alpha1",
    kind = "EtcdBackup",
    doc = "One backup of etcd: the record of a backup run, or of a backup that was found in a location. Deleting \
           this object removes only the record, and never the backup's files.",
    plural = "etcdbackups",
    namespaced,
    status = "EtcdBackupStatus",
    derive = "PartialEq",
    shortname = "etcdb",
    category = "lifeboat",
    selectable = ".spec.locationRef.name",
    selectable = ".status.phase",
    selectable = ".status.assignment.nodeName",
    validation = Rule::new("self.spec == oldSelf.spec")
        .message("the spec of an EtcdBackup is immutable; create a new EtcdBackup instead")
        .field_path(".spec")
        .reason(Reason::FieldValueForbidden),
    printcolumn(name = "Status", type_ = "string", json_path = ".status.phase"),
    printcolumn(name = "Revision", type_ = "integer", json_path = ".status.revision"),
    printcolumn(name = "Size", type_ = "string", json_path = ".status.size"),
    printcolumn(name = "Verified", type_ = "string", json_path = ".status.verification.level"),
    printcolumn(name = "Duration", type_ = "string", json_path = ".status.duration"),
    printcolumn(name = "Purpose", type_ = "string", json_path = ".status.purpose"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(name = "Schedule", type_ = "string", priority = 1,
        json_path = r".metadata.labels.etcd\.lifeboat\.dev/schedule"),
    printcolumn(name = "Node", type_ = "string", priority = 1, json_path = ".status.nodeName"),
    printcolumn(name = "Etcd", type_ = "string", priority = 1, json_path = ".status.etcdVersion"),
    printcolumn(name = "Location", type_ = "string", priority = 1, json_path = ".spec.locationRef.name"),
    printcolumn(name = "Message", type_ = "string", priority = 1,
        json_path = r#".status.conditions[?(@.type=="Ready")].message"#)
)]
#[cfg_attr(test, kube(cel))]
#[serde(rename_all = "camelCase")]
pub struct EtcdBackupSpec {
    /// The EtcdBackupLocation in which the backup is stored.
    pub location_ref: ObjectName,
    /// Which etcd member the snapshot is taken from.
    #[serde(default)]
    pub source: SnapshotSourceSpec,
    /// How the backup is compressed.
    #[serde(default)]
    pub compression: Compression,
    /// How thoroughly the backup is verified. Checksum: verify the snapshot's SHA-256. Content: also verify the
    /// database's structure and content hash. Members: also compare the data with the hash that another member reports.
    #[serde(default)]
    pub verification: VerificationLevel,
    /// Limits on the backup's speed, duration and disk space.
    #[serde(default)]
    pub limits: BackupLimitsSpec,
    /// Number of retries after a failed attempt. Each retry uses another member, if there is one.
    #[serde(default = "default_backoff_limit")]
    #[schemars(range(min = 0, max = 10))]
    pub backoff_limit: i32,
}

/// The name of the backup that a restore takes of the state it is about to replace.
pub fn safety_name(id: &BackupId) -> String {
    format!("{SAFETY}{id}")
}

/// Whether a backup is one that a restore took of the state it was about to replace, told by what a manifest and a
/// record have alike.
///
/// Version 0.1 named it as one that people make by hand. Those say how long the transfer may take, 90 s unless told
/// otherwise, while a restore left everything as the API server fills it in; newer ones that are made by hand have no
/// further tries.
pub fn is_safety(name: &str, id: &str, spec: &EtcdBackupSpec) -> bool {
    let is_as_filled_in = || *spec == EtcdBackupSpec::to(spec.location_ref.clone());
    name.strip_prefix(SAFETY) == Some(id) || (name.strip_prefix(BY_HAND) == Some(id) && is_as_filled_in())
}

/// What the name of a safety backup begins with.
const SAFETY: &str = "safety-";
/// What the name of a backup begins with that no object asked for.
const BY_HAND: &str = "by-hand-";

impl EtcdBackup {
    /// Whether a restore took it of the state that it was about to replace.
    pub fn is_safety(&self) -> bool {
        let noted = self.status.as_ref().and_then(|status| status.backup_id.as_deref());
        let id = noted.or_else(|| self.annotation(label::IMPORTED));
        id.zip(self.metadata.name.as_deref()).is_some_and(|(id, name)| is_safety(name, id, &self.spec))
    }

    /// Whether it is the record of an archive that was found in a bucket, and not of a run.
    pub fn is_imported(&self) -> bool {
        self.annotation(label::IMPORTED).is_some()
    }

    /// Whether the condition of a type is True.
    pub fn is(&self, type_: ConditionType) -> bool {
        self.status.as_ref().is_some_and(|status| is_true(&status.conditions, type_))
    }

    /// Whether it is over, well or not.
    pub fn has_ended(&self) -> bool {
        self.is(ConditionType::Complete) || self.is(ConditionType::Failed)
    }

    /// The slot of its schedule that it serves.
    pub fn slot(&self) -> Option<jiff::Timestamp> {
        self.annotation(label::SLOT)?.parse().ok()
    }

    fn annotation(&self, key: &str) -> Option<&str> {
        self.metadata.annotations.as_ref()?.get(key).map(String::as_str)
    }
}

fn default_backoff_limit() -> i32 {
    3
}

impl EtcdBackupSpec {
    /// The same with its sizes in whole bytes: an API server takes no backup with thousandths of one, and schedules and
    /// manifests of before may hold them.
    #[must_use]
    pub fn in_whole_bytes(mut self) -> Self {
        self.limits.spool = self.limits.spool.in_whole_bytes();
        self.limits.bytes_per_second = self.limits.bytes_per_second.map(Quantity::in_whole_bytes);
        self
    }

    /// A backup into a location, all else as the API server would fill it in.
    pub fn to(location_ref: ObjectName) -> Self {
        Self {
            location_ref,
            source: SnapshotSourceSpec::default(),
            compression: Compression::default(),
            verification: VerificationLevel::default(),
            limits: BackupLimitsSpec::default(),
            backoff_limit: default_backoff_limit(),
        }
    }
}

/// The etcd member that the snapshot is taken from.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SnapshotSourceSpec {
    /// Which member to prefer: PreferFollower, Leader, or Any (the least recently used).
    #[serde(default)]
    pub member_policy: MemberPolicy,
    /// Take the snapshot only from the member on the control-plane node with this name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_name: Option<NodeName>,
}

/// Which member is preferred.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum MemberPolicy {
    /// A follower, to avoid load on the leader. The leader is used if no other member is healthy.
    #[default]
    PreferFollower,
    /// The leader.
    Leader,
    /// The member that was used least recently.
    Any,
}

/// How the backup is compressed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Compression {
    /// zstd compression level. Level 1 reduces a snapshot to about a quarter of its size. Higher levels save little
    /// more space, and use much more CPU.
    #[serde(default = "default_zstd_level")]
    #[schemars(range(min = 1, max = 19))]
    pub zstd_level: i32,
}

fn default_zstd_level() -> i32 {
    1
}

impl Default for Compression {
    fn default() -> Self {
        Self { zstd_level: default_zstd_level() }
    }
}

/// How thoroughly a backup is verified.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub enum VerificationLevel {
    /// Verify the SHA-256 checksum that etcd appends to the snapshot.
    Checksum,
    /// Also verify the structure of the database and its content hash.
    #[default]
    Content,
    /// Also compare the data with the hash that another member reports.
    Members,
}

impl VerificationLevel {
    /// The word in objects.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Checksum => "Checksum",
            Self::Content => "Content",
            Self::Members => "Members",
        }
    }
}

/// Limits on a backup's speed, duration and disk space.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct BackupLimitsSpec {
    /// Maximum rate at which the snapshot is read from etcd, in bytes per second. If unset or 0, there is no limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bytes_per_second: Option<Quantity>,
    /// Maximum time that etcd's read transaction stays open, in seconds.
    #[serde(default = "default_transfer_seconds")]
    #[schemars(range(min = 10, max = 86400))]
    pub transfer_seconds: i64,
    /// Timeout for the whole backup, including retries, in seconds. The backup fails when it is exceeded.
    #[serde(default = "default_timeout_seconds")]
    #[schemars(range(min = 10, max = 604_800))]
    pub timeout_seconds: i64,
    /// Maximum disk space on the control-plane node for buffering data that has not been uploaded yet.
    #[serde(default = "default_spool")]
    pub spool: Quantity,
}

fn default_transfer_seconds() -> i64 {
    300
}

fn default_timeout_seconds() -> i64 {
    1800
}

fn default_spool() -> Quantity {
    Quantity::new("8Gi")
}

impl Default for BackupLimitsSpec {
    fn default() -> Self {
        Self {
            bytes_per_second: None,
            transfer_seconds: default_transfer_seconds(),
            timeout_seconds: default_timeout_seconds(),
            spool: default_spool(),
        }
    }
}

/// The observed state of a backup.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("default" = crate::schema::status_default()))]
#[x_kube(validation = Rule::new(crate::work::EXECUTION_IS_ASSIGNED)
    .message(crate::work::EXECUTION_IS_ASSIGNED_MESSAGE))]
pub struct EtcdBackupStatus {
    /// The generation that the operator last processed; -1 if it has not processed the object yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Human-readable summary of the state. Later versions may add values, so scripts should read the conditions
    /// instead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub phase: Option<String>,
    /// Conditions of the types Ready, Complete, Failed, Verified and Pinned.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,
    /// ID of the backup, which is its name in the location: `yyyymmdd-hhmmss-<8 hex>`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub backup_id: Option<String>,
    /// The current task, and the node whose agent the operator has assigned it to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub assignment: Option<Assignment>,
    /// Progress and result of the assigned task, written by the agent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub execution: Option<Execution<BackupResult>>,
    /// `Safety` if a restore took this backup of the state that it was about to replace. `latest` never selects such a
    /// backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub purpose: Option<String>,
    /// URL of the backup's `manifest.json`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 2048))]
    pub archive: Option<String>,
    /// The control-plane node on which the snapshot is taken. Later tasks, such as verification or deletion, do not
    /// change this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_name: Option<NodeName>,
    /// Name of the etcd member that was read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub member: Option<String>,
    /// Version of that member's etcd server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub etcd_version: Option<String>,
    /// Version of etcd's storage format. Reported by etcd 3.6 and later.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub storage_version: Option<String>,
    /// etcd's cluster ID, as 16 hex digits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub cluster_id: Option<String>,
    /// Newest revision in the snapshot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revision: Option<i64>,
    /// Hash of all revisions in the snapshot, as 32 hex digits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub content_hash: Option<String>,
    /// Revision up to which the snapshot is compacted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compact_revision: Option<i64>,
    /// Number of entries in the database. Every revision of a key is counted, as in `etcdutl snapshot status` of etcd
    /// 3.5 (later versions count only live keys).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keys: Option<i64>,
    /// Human-readable size of the snapshot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size: Option<Quantity>,
    /// Human-readable size of the stored archive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stored_size: Option<Quantity>,
    /// Size of the snapshot, in bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size_bytes: Option<i64>,
    /// Size of the stored archive, in bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stored_size_bytes: Option<i64>,
    /// SHA-256 of the snapshot file, as 64 hex digits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub sha256: Option<String>,
    /// How the backup is encrypted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub encryption: Option<crate::location::EncryptionSpec>,
    /// etcd alarms that were active when the backup was taken, such as CORRUPT. They are part of the snapshot, so they
    /// are active again after a restore.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8), inner(length(max = 64)))]
    pub alarms: Vec<String>,
    /// Whether the backup includes the control plane's keys and configuration files, which `lifeboat rebuild` needs.
    /// Absent if backing up these files is disabled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub control_plane: Option<crate::control_plane::ControlPlaneFacts>,
    /// When the first attempt started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start_time: Option<Time>,
    /// When the backup completed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub completion_time: Option<Time>,
    /// Time from start to completion, in seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub duration_seconds: Option<i64>,
    /// Human-readable form of durationSeconds, such as `42s` or `3m5s`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32))]
    pub duration: Option<String>,
    /// The level at which the backup was verified, and when.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verification: Option<ArchiveVerification>,
    /// Why the backup failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<TaskError>,
    /// Whether the schedule's retention keeps or deletes this backup, and why.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expiry: Option<ArchiveExpiry>,
    /// The value of the delete-archive annotation, if the deletion was refused because the backup was pinned. The
    /// annotation is ignored until you remove it and set it again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub deletion_refused: Option<String>,
    /// The attempts that failed, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 12))]
    pub attempts: Vec<FailedAttempt>,
}

/// The level at which a backup was verified, and when.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ArchiveVerification {
    /// The level that was reached: Checksum, Content or Members.
    pub level: VerificationLevel,
    /// When the backup was verified.
    pub time: Time,
    /// Why the requested level was not reached. Absent if it was reached.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shortfall: Option<TaskError>,
}

/// The retention decision for a backup.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ArchiveExpiry {
    /// Keep or Expire.
    pub decision: ExpiryDecision,
    /// The reasons for the decision, such as "daily 2026-11-24".
    #[schemars(length(max = 16), inner(length(max = 256)))]
    pub reasons: Vec<String>,
    /// Generation of the schedule when the decision was first made.
    pub policy_generation: i64,
    /// ID of the listing of the location on which the decision was based.
    #[schemars(length(max = 64))]
    pub pass_id: String,
    /// Set if the decision is Expire: the newest successful backups that are kept, one per run. This backup is deleted
    /// only after those backups have been found in the location.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), inner(length(max = 253)))]
    pub remaining: Vec<String>,
}

/// Whether retention keeps or deletes a backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ExpiryDecision {
    /// The backup is kept.
    Keep,
    /// The backup is deleted.
    Expire,
}

/// A failed attempt.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FailedAttempt {
    /// Number of the attempt, starting at 1.
    pub attempt: i32,
    /// The control-plane node on which the attempt ran.
    pub node_name: NodeName,
    /// Why the attempt failed.
    pub error: TaskError,
    /// When the operator noticed the failure.
    pub time: Time,
}

/// Result of a task on a backup: either the task's output or an error.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[x_kube(validation = Rule::new("[has(self.archive), has(self.verification), has(self.pin), \
                                 has(self.deletion), has(self.error)].exists_one(x, x)")
    .message("a result must have exactly one of archive, verification, pin, deletion, error"))]
pub struct BackupResult {
    /// Result of a Backup or Import task: the backup that was written or found.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub archive: Option<ArchiveFacts>,
    /// Result of a Verify task, which reads the backup again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verification: Option<ArchiveVerification>,
    /// Result of a Pin task: the current content of `pin.json`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pin: Option<PinFacts>,
    /// Result of a Delete task: the backup was deleted from its location.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deletion: Option<DeletionFacts>,
    /// Why the task failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<TaskError>,
}

impl BackupResult {
    /// An archive that was written or found.
    pub fn of_archive(facts: ArchiveFacts) -> Self {
        Self { archive: Some(facts), ..Self::default() }
    }

    /// What an archive was proven to be.
    pub fn of_verification(verification: ArchiveVerification) -> Self {
        Self { verification: Some(verification), ..Self::default() }
    }

    /// What `pin.json` says now.
    pub fn of_pin(pin: PinFacts) -> Self {
        Self { pin: Some(pin), ..Self::default() }
    }

    /// An archive that is gone.
    pub fn of_deletion(deletion: DeletionFacts) -> Self {
        Self { deletion: Some(deletion), ..Self::default() }
    }

    /// Why nothing came of it.
    pub fn of_error(error: TaskError) -> Self {
        Self { error: Some(error), ..Self::default() }
    }
}

/// The content of a backup's `pin.json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PinFacts {
    /// Why the backup is pinned. Absent if it is not pinned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1024))]
    pub reason: Option<String>,
    /// When the pin was written or read.
    pub time: Time,
}

/// A backup that was deleted from its location.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DeletionFacts {
    /// When the last of the backup's files was deleted.
    pub time: Time,
}

/// An agent's report on a backup that it wrote. The operator copies it to the top level of the status.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ArchiveFacts {
    /// URL of the backup's `manifest.json`.
    #[schemars(length(max = 2048))]
    pub archive: String,
    /// The control-plane node on which the snapshot was taken.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_name: Option<NodeName>,
    /// Name of the member that was read.
    #[schemars(length(max = 253))]
    pub member: String,
    /// Version of that member's etcd server.
    #[schemars(length(max = 64))]
    pub etcd_version: String,
    /// Version of etcd's storage format. Reported by etcd 3.6 and later.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub storage_version: Option<String>,
    /// etcd's cluster ID, as 16 hex digits.
    #[schemars(length(max = 64))]
    pub cluster_id: String,
    /// Newest revision in the snapshot. Absent at verification level Checksum, which does not read the database.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revision: Option<i64>,
    /// Hash of all revisions in the snapshot, as 32 hex digits. Absent at verification level Checksum.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub content_hash: Option<String>,
    /// Revision up to which the snapshot is compacted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compact_revision: Option<i64>,
    /// Number of entries in the database. Every revision of a key is counted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keys: Option<i64>,
    /// Size of the snapshot, in bytes.
    pub size_bytes: i64,
    /// Size of the stored archive, in bytes.
    pub stored_size_bytes: i64,
    /// SHA-256 of the snapshot file, as 64 hex digits.
    #[schemars(length(max = 64))]
    pub sha256: String,
    /// When the agent started the backup.
    pub start_time: Time,
    /// When `manifest.json` was written.
    pub completion_time: Time,
    /// The level at which the backup was verified, and when.
    pub verification: ArchiveVerification,
    /// The age recipients for which the backup is encrypted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub encryption: Option<crate::location::EncryptionSpec>,
    /// The content of `pin.json` when an Import task found the backup in the location.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pin: Option<PinFacts>,
    /// etcd alarms that were active when the backup was taken, such as CORRUPT. They are part of the snapshot, so they
    /// are active again after a restore.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8), inner(length(max = 64)))]
    pub alarms: Vec<String>,
    /// Whether the backup includes the control plane's keys and configuration files, which `lifeboat rebuild` needs.
    /// Absent if backing up these files is disabled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub control_plane: Option<crate::control_plane::ControlPlaneFacts>,
}
