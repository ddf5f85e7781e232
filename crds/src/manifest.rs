//! `manifest.json`: what is known of one archive, beside the archive.

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::backup::{EtcdBackupSpec, VerificationLevel, is_safety};
use crate::document::Envelope;
use crate::identifier::{BackupId, NodeName};

/// The manifest as stored.
pub type SealedManifest = Envelope<Manifest>;

/// Everything that describes an archive, so that nothing is lost with the cluster it came from.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Manifest {
    /// Identity of the backup.
    #[schemars(with = "String")]
    pub backup_id: BackupId,
    /// File name of the data, beside the manifest.
    pub data: String,
    /// Attempt that wrote it.
    pub attempt: i32,
    /// The object it was made for, so that a catalog can show it again.
    pub object: ManifestObject,
    /// The cluster it came from.
    pub cluster: ManifestCluster,
    /// Keys and settings of the master that it was taken on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub control_plane: Option<crate::control_plane::ManifestControlPlane>,
    /// The snapshot.
    pub snapshot: ManifestSnapshot,
    /// The archive in the store.
    pub archive: ManifestArchive,
    /// What was proven, and when.
    pub verification: ManifestVerification,
    /// When the agent began.
    #[schemars(with = "String")]
    pub start_time: Timestamp,
    /// When the manifest was written.
    #[schemars(with = "String")]
    pub completion_time: Timestamp,
    /// Programs that had a part, such as `lifeboat`: `0.1.0 (abc)`.
    pub tools: std::collections::BTreeMap<String, String>,
}

impl Manifest {
    /// Whether a restore took it of the state that it was about to replace.
    pub fn is_safety(&self) -> bool {
        is_safety(&self.object.name, self.backup_id.as_str(), &self.object.spec)
    }
}

/// The EtcdBackup an archive was made for.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ManifestObject {
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// The schedule that made it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schedule: Option<String>,
    /// The UID of that schedule; of version 0.1 there is none.
    #[serde(default, skip_serializing_if = "Option::is_none", rename = "scheduleUid")]
    pub schedule_uid: Option<String>,
    /// Its spec.
    #[schemars(with = "serde_json::Value")]
    pub spec: EtcdBackupSpec,
}

/// The cluster an archive came from.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ManifestCluster {
    /// UID of the kube-system namespace.
    pub uid: String,
    /// etcd's cluster id, 16 hex digits.
    pub etcd_cluster_id: String,
    /// Its members as the server listed them.
    pub members: Vec<ManifestMember>,
    /// SHA-256 of the API server's encryption-at-rest configuration; never the keys.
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
    /// etcd's member id, 16 hex digits.
    pub id: String,
    /// Its name.
    pub name: String,
    /// Its peer URLs.
    #[serde(rename = "peerURLs")]
    pub peer_urls: Vec<String>,
    /// Whether it is a learner.
    #[serde(default)]
    pub is_learner: bool,
}

/// The snapshot: the file that etcd's own tools read.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ManifestSnapshot {
    /// Node it was read on.
    #[schemars(with = "String")]
    pub node_name: NodeName,
    /// Member it was read from.
    pub member: String,
    /// Version of that member's server.
    pub etcd_version: String,
    /// Version of its storage format, from etcd 3.6 on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub storage_version: Option<String>,
    /// Newest revision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revision: Option<i64>,
    /// Revision up to which it is compacted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compact_revision: Option<i64>,
    /// Highest revision the agent ever saw in this cluster, for a bump that never goes back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub highest_revision_seen: Option<i64>,
    /// contentHash, 32 hex digits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub content_hash: Option<String>,
    /// Entries of the database.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keys: Option<i64>,
    /// Bytes, trailer included.
    pub size_bytes: i64,
    /// SHA-256 of the file, trailer included, 64 hex digits.
    pub sha256: String,
    /// Alarms that etcd had raised when it was read, and that are in it; absent where the version that wrote this did
    /// not tell.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alarms: Option<Vec<ManifestAlarm>>,
    /// Objects at `revision` by their directory in etcd, such as `secrets` or `example.org/toys`, as the member counted
    /// them. Only backups of schedules with rehearsals have it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub object_counts: Option<std::collections::BTreeMap<String, i64>>,
}

/// An alarm in a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ManifestAlarm {
    /// `NOSPACE`, `CORRUPT`.
    pub kind: String,
    /// The member that it is about, 16 hex digits; absent where it is about all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member_id: Option<String>,
}

/// The archive in the store.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ManifestArchive {
    /// Bytes.
    pub size_bytes: i64,
    /// SHA-256 of the stored bytes, 64 hex digits.
    pub sha256: String,
    /// `zstd`.
    pub compression: String,
    /// age recipients; empty where it is not encrypted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub recipients: Vec<String>,
}

/// What was proven of an archive, and when.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ManifestVerification {
    /// The level reached.
    pub level: VerificationLevel,
    /// When.
    #[schemars(with = "String")]
    pub time: Timestamp,
    /// Why no higher level was reached, where one was asked for: `reason` and `message`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<std::collections::BTreeMap<String, String>>")]
    pub shortfall: Option<crate::TaskError>,
}
