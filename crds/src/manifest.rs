//! `manifest.json`: what is known of one archive, beside the archive.

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::backup::{EtcdBackupSpec, VerificationLevel, is_safety};
use crate::document::Envelope;
use crate::identifier::{BackupId, NodeName};

/// The manifest as stored.
pub type SealedManifest = Envelope<Manifest>;

/// The metadata of a backup. It is stored next to the data, so it is available even if the cluster is lost.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Manifest {
    /// ID of the backup.
    #[schemars(with = "String")]
    pub backup_id: BackupId,
    /// Name of the data file, which is in the same directory as `manifest.json`.
    pub data: String,
    /// Number of the attempt that wrote the backup.
    pub attempt: i32,
    /// The EtcdBackup that the backup was created for. It is used to re-create that object.
    pub object: ManifestObject,
    /// The cluster that was backed up.
    pub cluster: ManifestCluster,
    /// Keys and configuration files of the control-plane node on which the backup was taken.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub control_plane: Option<crate::control_plane::ManifestControlPlane>,
    /// The snapshot.
    pub snapshot: ManifestSnapshot,
    /// The archive in the store.
    pub archive: ManifestArchive,
    /// The level at which the backup was verified, and when.
    pub verification: ManifestVerification,
    /// When the agent started the backup.
    #[schemars(with = "String")]
    pub start_time: Timestamp,
    /// When `manifest.json` was written.
    #[schemars(with = "String")]
    pub completion_time: Timestamp,
    /// Versions of the tools that created the backup, such as `lifeboat`: `0.1.0 (abc)`.
    pub tools: std::collections::BTreeMap<String, String>,
}

impl Manifest {
    /// Whether a restore took it of the state that it was about to replace.
    pub fn is_safety(&self) -> bool {
        is_safety(&self.object.name, self.backup_id.as_str(), &self.object.spec)
    }
}

/// The EtcdBackup that a backup was created for.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ManifestObject {
    /// Namespace of the EtcdBackup.
    pub namespace: String,
    /// Name of the EtcdBackup.
    pub name: String,
    /// The schedule that created the backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schedule: Option<String>,
    /// UID of that schedule. Absent in backups that version 0.1 created.
    #[serde(default, skip_serializing_if = "Option::is_none", rename = "scheduleUid")]
    pub schedule_uid: Option<String>,
    /// Spec of the EtcdBackup.
    #[schemars(with = "serde_json::Value")]
    pub spec: EtcdBackupSpec,
}

/// The cluster that a backup was taken from.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ManifestCluster {
    /// UID of the kube-system namespace.
    pub uid: String,
    /// etcd's cluster ID, as 16 hex digits.
    pub etcd_cluster_id: String,
    /// The cluster's members, as listed by etcd.
    pub members: Vec<ManifestMember>,
    /// SHA-256 of the API server's encryption-at-rest configuration. The keys themselves are not included here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub encryption_config_sha256: Option<String>,
    /// SHA-256 of the service-account public key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service_account_key_sha256: Option<String>,
}

/// A member of an etcd cluster.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ManifestMember {
    /// etcd's member ID, as 16 hex digits.
    pub id: String,
    /// Name of the member.
    pub name: String,
    /// Peer URLs of the member.
    #[serde(rename = "peerURLs")]
    pub peer_urls: Vec<String>,
    /// Whether the member is a learner.
    #[serde(default)]
    pub is_learner: bool,
}

/// The snapshot: the file that etcd's own tools read.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ManifestSnapshot {
    /// The node on which the snapshot was taken.
    #[schemars(with = "String")]
    pub node_name: NodeName,
    /// The member that the snapshot was taken from.
    pub member: String,
    /// Version of that member's server.
    pub etcd_version: String,
    /// Version of etcd's storage format. Reported by etcd 3.6 and later.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub storage_version: Option<String>,
    /// Newest revision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revision: Option<i64>,
    /// Revision up to which the snapshot is compacted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compact_revision: Option<i64>,
    /// The highest revision that the agent has ever seen in this cluster. A restore continues from a higher revision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub highest_revision_seen: Option<i64>,
    /// Hash of all revisions in the snapshot, as 32 hex digits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub content_hash: Option<String>,
    /// Number of entries in the database.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keys: Option<i64>,
    /// Size in bytes, including the checksum at the end.
    pub size_bytes: i64,
    /// SHA-256 of the file, including the checksum at the end, as 64 hex digits.
    pub sha256: String,
    /// etcd alarms that were active when the snapshot was taken, and are part of it. Absent if the version that wrote
    /// the backup did not record them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alarms: Option<Vec<ManifestAlarm>>,
    /// Number of objects at `revision` as counted by the member, by their directory in etcd, such as `secrets` or
    /// `example.org/toys`. Set only for backups of schedules with rehearsals.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub object_counts: Option<std::collections::BTreeMap<String, i64>>,
}

/// An alarm in a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ManifestAlarm {
    /// `NOSPACE`, `CORRUPT`.
    pub kind: String,
    /// ID of the member that the alarm applies to, as 16 hex digits. Absent if it applies to all members.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member_id: Option<String>,
}

/// The archive in the store.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ManifestArchive {
    /// Size in bytes.
    pub size_bytes: i64,
    /// SHA-256 of the stored bytes, 64 hex digits.
    pub sha256: String,
    /// `zstd`.
    pub compression: String,
    /// The age recipients. Empty if the backup is not encrypted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub recipients: Vec<String>,
}

/// The level at which a backup was verified, and when.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ManifestVerification {
    /// The level reached.
    pub level: VerificationLevel,
    /// When the backup was verified.
    #[schemars(with = "String")]
    pub time: Timestamp,
    /// Why the requested level was not reached, as `reason` and `message`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<std::collections::BTreeMap<String, String>>")]
    pub shortfall: Option<crate::TaskError>,
}
