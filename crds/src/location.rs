//! EtcdBackupLocation: where archives go.

use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::identifier::NodeName;
use crate::reference::{KeySelector, ObjectName};
use crate::settings_record::SettingsReport;
use crate::work::{Assignment, Execution, TaskError};
use crate::{Condition, Time};

// The names of release 0.1.0.
#[doc(hidden)]
pub use self::{DirectoryView as Sight, EncryptionSpec as Encryption, LocationOwner as Owner};

/// What the API server asks of a prefix.
const IS_PLAIN_PREFIX: &str = "!self.startsWith('/') && !self.endsWith('/') && !self.contains('//') && \
                               !self.split('/').exists(s, s == '..' || s == '.')";
const IS_PLAIN_PREFIX_MESSAGE: &str =
    "the prefix must not start or end with a slash, or contain empty, '.' or '..' segments; example: clusters/prod";
/// What it asks of prefixes and paths: nobody sees a blank there.
const HAS_NO_OUTER_BLANK: &str = "!self.matches('^\\\\s|\\\\s$')";
const HAS_NO_OUTER_BLANK_MESSAGE: &str = "the prefix must not start or end with whitespace";
/// What it asks of endpoints.
const IS_HTTP_URL: &str = "isURL(self) && (self.startsWith('https://') || self.startsWith('http://'))";

/// Where backups are stored: an S3, Azure or Google Cloud bucket, or a directory that is mounted on every control-plane
/// node.
#[derive(CustomResource, KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[kube(
    group = "etcd.lifeboat.dev",
    version = "v1alpha1",
    kind = "EtcdBackupLocation",
    doc = "Where backups are stored: an S3, Azure or Google Cloud bucket, or a directory that is mounted on every \
           control-plane node. An agent regularly checks that the location is available.",
    plural = "etcdbackuplocations",
    namespaced,
    status = "EtcdBackupLocationStatus",
    derive = "PartialEq",
    shortname = "etcdbl",
    category = "lifeboat",
    selectable = ".status.assignment.nodeName",
    printcolumn(name = "Provider", type_ = "string", json_path = ".status.provider"),
    printcolumn(name = "Access", type_ = "string", json_path = ".spec.accessMode"),
    printcolumn(
        name = "Available",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Available")].status"#
    ),
    printcolumn(name = "Ready", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].status"#),
    printcolumn(name = "Backups", type_ = "integer", json_path = ".status.backups.count"),
    printcolumn(name = "Last Checked", type_ = "date", json_path = ".status.lastProbeTime"),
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
#[x_kube(validation = Rule::new("[has(self.s3), has(self.azure), has(self.gcs), has(self.directory)].exists_one(x, x)")
    .message("set exactly one of s3, azure, gcs, directory"))]
pub struct EtcdBackupLocationSpec {
    /// A bucket in AWS S3 or an S3-compatible store.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub s3: Option<S3Location>,
    /// A container in Azure Blob Storage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub azure: Option<AzureLocation>,
    /// A bucket in Google Cloud Storage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gcs: Option<GcsLocation>,
    /// A directory that the chart mounts on every control-plane node (hostPath or NFS). It must have the same content
    /// on all nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub directory: Option<DirectoryLocation>,
    /// If ReadOnly, Lifeboat lists and restores the backups in this location, but never writes or deletes anything.
    #[serde(default)]
    pub access_mode: AccessMode,
    /// Encrypts backups before they leave the control-plane node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub encryption: Option<EncryptionSpec>,
}

/// A bucket in AWS S3 or an S3-compatible store.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct S3Location {
    /// Name of the bucket. The bucket must already exist.
    #[schemars(length(min = 3, max = 255))]
    pub bucket: String,
    /// Lifeboat stores everything under this prefix. Several clusters can share the same prefix.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(length(max = 512))]
    #[x_kube(validation = Rule::new(IS_PLAIN_PREFIX).message(IS_PLAIN_PREFIX_MESSAGE))]
    #[x_kube(validation = Rule::new(HAS_NO_OUTER_BLANK).message(HAS_NO_OUTER_BLANK_MESSAGE))]
    pub prefix: String,
    /// Region of the bucket. AWS requires it; most other stores ignore it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 64))]
    pub region: Option<String>,
    /// URL of the store. Omit it for AWS.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    #[x_kube(validation = Rule::new(IS_HTTP_URL)
        .message("endpoint must be a URL such as https://minio.example.org:9000"))]
    pub endpoint: Option<String>,
    /// Put the bucket in the URL's path instead of the host name. Most stores other than AWS need this.
    #[serde(default)]
    pub force_path_style: bool,
    /// ConfigMap with the PEM certificates of the store's CA.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_bundle_ref: Option<KeySelector>,
    /// Secret with the keys AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and, optionally, AWS_SESSION_TOKEN. If unset, the
    /// agent uses its instance role or web identity.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credentials_secret_ref: Option<ObjectName>,
    /// Do not verify the store's TLS certificate. Use this only for testing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not", rename = "insecureSkipTLSVerify")]
    pub insecure_skip_tls_verify: bool,
    /// Have the store encrypt the backups at rest, with its own keys or a KMS key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub server_side_encryption: Option<ServerSideEncryption>,
    /// Storage class of the backups, such as STANDARD_IA.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 64))]
    pub storage_class: Option<String>,
    /// Lock every backup against deletion for a number of days.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub object_lock: Option<ObjectLock>,
}

/// A container in Azure Blob Storage.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AzureLocation {
    /// Name of the storage account. Not required if the Secret specifies it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 3, max = 24), pattern("^[a-z0-9]+$"))]
    pub account: Option<String>,
    /// Name of the container. The container must already exist.
    #[schemars(length(min = 3, max = 63), pattern("^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub container: String,
    /// Lifeboat stores everything under this prefix. Several clusters can share the same prefix.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(length(max = 512))]
    #[x_kube(validation = Rule::new(IS_PLAIN_PREFIX).message(IS_PLAIN_PREFIX_MESSAGE))]
    #[x_kube(validation = Rule::new(HAS_NO_OUTER_BLANK).message(HAS_NO_OUTER_BLANK_MESSAGE))]
    pub prefix: String,
    /// The Azure cloud environment. Defaults to AzurePublicCloud.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cloud: Option<AzureCloud>,
    /// URL of the account's blob service. Set it for a custom domain, or for an emulator such as
    /// http://azurite:10000/devstoreaccount1. Defaults to the standard URL of the cloud, such as
    /// https://ACCOUNT.blob.core.windows.net.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    #[x_kube(validation = Rule::new(IS_HTTP_URL).message("endpoint must be a URL such as https://backups.example.org"))]
    pub endpoint: Option<String>,
    /// ConfigMap with the PEM certificates of the store's CA.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_bundle_ref: Option<KeySelector>,
    /// Secret with one of the keys AZURE_STORAGE_KEY, AZURE_STORAGE_SAS_TOKEN and AZURE_STORAGE_CONNECTION_STRING, or
    /// with the AZURE_TENANT_ID, AZURE_CLIENT_ID and AZURE_CLIENT_SECRET of a service principal. AZURE_CLIENT_ID alone
    /// selects a managed identity. Secrets in the formats of Velero, CloudNativePG and other tools also work. If unset,
    /// the agent uses its workload identity, or otherwise the managed identity of the control-plane node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credentials_secret_ref: Option<ObjectName>,
    /// Access tier of the blobs that Lifeboat writes. Defaults to the account's access tier.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub access_tier: Option<AzureAccessTier>,
    /// Lock every backup against deletion for a number of days, with a version-level immutability policy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub object_lock: Option<ObjectLock>,
}

/// The Azure cloud environment. Defaults to the public cloud.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum AzureCloud {
    /// The public cloud.
    AzurePublicCloud,
    /// The cloud for the US government.
    AzureUSGovernmentCloud,
    /// The cloud in China, operated by 21Vianet.
    AzureChinaCloud,
}

/// Access tier of the blobs that Lifeboat writes. Defaults to the account's access tier.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum AzureAccessTier {
    /// For data that is read often.
    Hot,
    /// For data that is kept for at least 30 days.
    Cool,
    /// For data that is kept for at least 90 days.
    Cold,
}

/// A bucket in Google Cloud Storage.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct GcsLocation {
    /// Name of the bucket. The bucket must already exist.
    #[schemars(length(min = 3, max = 222), pattern("^[a-z0-9][-_.a-z0-9]*[a-z0-9]$"))]
    pub bucket: String,
    /// Lifeboat stores everything under this prefix. Several clusters can share the same prefix.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(length(max = 512))]
    #[x_kube(validation = Rule::new(IS_PLAIN_PREFIX).message(IS_PLAIN_PREFIX_MESSAGE))]
    #[x_kube(validation = Rule::new(HAS_NO_OUTER_BLANK).message(HAS_NO_OUTER_BLANK_MESSAGE))]
    pub prefix: String,
    /// URL of the service. Defaults to https://storage.googleapis.com, or to the URL of the cloud that the key belongs
    /// to. With an http:// URL, which is intended for emulators, no credentials are sent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    #[x_kube(validation = Rule::new(IS_HTTP_URL).message("endpoint must be a URL such as https://storage.example.org"))]
    pub endpoint: Option<String>,
    /// ConfigMap with the PEM certificates of the store's CA.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_bundle_ref: Option<KeySelector>,
    /// Secret with the JSON credentials of a service account or of a workload identity federation, under any key. If
    /// unset, the agent uses the file in its GOOGLE_APPLICATION_CREDENTIALS variable, or otherwise the service account
    /// of the control-plane node's VM.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credentials_secret_ref: Option<ObjectName>,
    /// Lock every backup against deletion for a number of days, with object retention.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub object_lock: Option<ObjectLock>,
}

/// A directory that is mounted on every control-plane node.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct DirectoryLocation {
    /// Name of an entry in the chart value `agent.directories`.
    #[schemars(length(min = 1, max = 63), pattern("^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub mount: String,
    /// Subdirectory of the mount. It is created if it does not exist.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(length(max = 512))]
    #[x_kube(validation = Rule::new("!self.startsWith('/') && \
                                     !self.split('/').exists(s, s == '..' || s == '.')")
        .message("the path must be relative to the mount, and must not contain '.' or '..' segments"))]
    #[x_kube(validation = Rule::new(HAS_NO_OUTER_BLANK).message("the path must not start or end with whitespace"))]
    pub sub_path: String,
}

impl EtcdBackupLocationSpec {
    /// Kind of store, as `status.provider` has it.
    pub const fn provider(&self) -> &'static str {
        let Self { s3, azure, gcs, directory: _, access_mode: _, encryption: _ } = self;
        match (s3, azure, gcs) {
            (Some(_), _, _) => "S3",
            (None, Some(_), _) => "Azure",
            (None, None, Some(_)) => "GCS",
            (None, None, None) => "Directory",
        }
    }
}

/// Whether Lifeboat may change a location.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum AccessMode {
    /// Backups are written, and deleted according to the retention rules.
    #[default]
    ReadWrite,
    /// Backups are only listed and restored.
    ReadOnly,
}

/// Encryption of backups before they are uploaded.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct EncryptionSpec {
    /// The age recipients (public keys) for which backups are encrypted. All must be of the same type: `age1…`, or the
    /// post-quantum `age1pq1…`. The private keys stay outside the cluster.
    #[schemars(length(min = 1, max = 16), inner(length(min = 1, max = 2048)))]
    pub recipients: Vec<String>,
}

/// Encryption by the store.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = Rule::new("self.type == 'KMS' || !has(self.kmsKeyId)").message("kmsKeyId requires type: KMS"))]
pub struct ServerSideEncryption {
    /// AES256 to use the store's own keys, or KMS.
    #[serde(rename = "type")]
    pub type_: ServerSideEncryptionType,
    /// ID of the KMS key. If unset, the store uses its default key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 2048))]
    pub kms_key_id: Option<String>,
}

/// Kinds of encryption by the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ServerSideEncryptionType {
    /// SSE-S3.
    AES256,
    /// SSE-KMS.
    KMS,
}

/// The object lock that is set on every backup. Azure calls it a version-level immutability policy, and Google calls it
/// object retention.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ObjectLock {
    /// Governance: users with the required permission can remove the lock. Compliance: nobody can remove it.
    pub mode: ObjectLockMode,
    /// Number of days for which a backup is locked after it is written.
    #[schemars(range(min = 1, max = 36500))]
    pub days: i32,
}

/// Modes of object lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ObjectLockMode {
    /// Users with the required permission can remove the lock.
    Governance,
    /// Nobody can remove the lock.
    Compliance,
}

/// The observed state of a location.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("default" = crate::schema::status_default()))]
#[x_kube(validation = Rule::new(crate::work::EXECUTION_IS_ASSIGNED)
    .message(crate::work::EXECUTION_IS_ASSIGNED_MESSAGE))]
#[derive(Default)]
pub struct EtcdBackupLocationStatus {
    /// The generation that the operator last processed; -1 if it has not processed the object yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Conditions of the types Ready, Available, Writable and HeldAfterRestore.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,
    /// The node whose agent the operator has assigned to probe or list the location.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub assignment: Option<Assignment>,
    /// Progress and result of the assigned task, written by the agent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub execution: Option<Execution<LocationResult>>,
    /// Kind of store: `S3`, `Azure`, `GCS` or `Directory`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub provider: Option<String>,
    /// When the location was last probed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_probe_time: Option<Time>,
    /// When the backups in the location were last listed, and the result.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub catalog: Option<CatalogPass>,
    /// The S3 endpoint that the location last used. Empty for AWS.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    pub endpoint: Option<String>,
    /// When the endpoint last changed. Older backups may still be in the previous store.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub endpoint_change_time: Option<Time>,
    /// Whether the store was verified to support conditional writes: it refuses to create an object that already
    /// exists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub conditional_writes: Option<bool>,
    /// Whether the bucket keeps deleted objects as old versions, which use space until a lifecycle rule removes them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keeps_versions: Option<bool>,
    /// The store's time minus the agent's time, in seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_skew_seconds: Option<i64>,
    /// The cluster and the control-plane nodes that are allowed to write and delete in this location, from
    /// `owner.json`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<LocationOwner>,
    /// Number, size and age of this cluster's backups in the location.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backups: Option<ArchiveSummary>,
    /// For directory locations: the directory that each control-plane node sees, as reported by its agent. All nodes
    /// must see the same directory.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    pub sights: Vec<DirectoryView>,
    /// Whether a restore reverted retention or encryption, according to `settings.json` in the location.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub settings: Option<SettingsReport>,
}

/// The directory that a control-plane node sees at the location's mount.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DirectoryView {
    /// Name of the control-plane node.
    pub node_name: NodeName,
    /// The ID that the node read from the marker file, which the first probe writes to the directory.
    #[schemars(length(max = 64))]
    pub directory_id: String,
}

/// The last listings of a location.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CatalogPass {
    /// ID of the last listing.
    #[schemars(length(max = 64))]
    pub pass_id: String,
    /// When the last listing was requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time: Option<Time>,
    /// Request time of the last full listing that left no work for a later listing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub full_pass_time: Option<Time>,
    /// Problems that the last full listing found: objects that do not belong to any backup, and unreadable
    /// `manifest.json` files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 2048))]
    pub note: Option<String>,
    /// Number of objects that did not belong to any backup in the last full listing. Lifeboat never deletes them.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub orphans: i64,
    /// Why the last listing failed. Absent if it succeeded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<TaskError>,
}

const fn is_zero(count: &i64) -> bool {
    *count == 0
}

/// The content of `owner.json`: the cluster and nodes that own the prefix.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct LocationOwner {
    /// UID of the cluster's kube-system namespace.
    #[schemars(length(max = 64))]
    pub uid: String,
    /// Host IDs of the cluster's control-plane nodes.
    #[schemars(length(max = 64), inner(length(max = 64)))]
    pub hosts: Vec<String>,
}

/// Most hosts that `owner.json` lists.
pub const MOST_OWNERS: usize = 64;

/// The annotation by which a location's prefix is claimed, as far as a result may repeat it. A UID is shorter.
pub fn take_over(location: &EtcdBackupLocation) -> Option<String> {
    let annotations = location.metadata.annotations.as_ref()?;
    Some(annotations.get(crate::label::TAKE_OVER)?.chars().take(64).collect())
}

/// A summary of the backups in a location.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ArchiveSummary {
    /// Number of backups that have a `manifest.json`.
    pub count: i64,
    /// Total size of the backups in the store, in bytes.
    pub bytes: i64,
    /// Time of the oldest backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub oldest: Option<Time>,
    /// Time of the newest backup.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub newest: Option<Time>,
}

/// Result of a Probe or Catalog task. If `error` is absent, the location was reachable.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LocationResult {
    /// Generation of the spec that was probed.
    pub observed_generation: i64,
    /// Why the location cannot be used.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<TaskError>,
    /// Why the location is readable but not writable. Absent if it is writable, or if it is ReadOnly and no write was
    /// tried.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub write_error: Option<TaskError>,
    /// Kind of store: `S3`, `Azure`, `GCS` or `Directory`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub provider: Option<String>,
    /// Whether the store was verified to support conditional writes: it refuses to create an object that already
    /// exists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub conditional_writes: Option<bool>,
    /// Whether the bucket keeps deleted objects as old versions, which use space until a lifecycle rule removes them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keeps_versions: Option<bool>,
    /// The store's time minus the agent's time, in seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_skew_seconds: Option<i64>,
    /// Number, size and age of this cluster's backups in the location.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backups: Option<ArchiveSummary>,
    /// When the result was received.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time: Option<Time>,
    /// The content of `owner.json`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<LocationOwner>,
    /// The value of the annotation `etcd.lifeboat.dev/take-over` that the agent saw.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub take_over: Option<String>,
    /// Result of a Catalog task, which lists the location.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub catalog: Option<CatalogReport>,
    /// ID of the directory that this node sees. Absent for buckets, and if the marker file cannot be written because
    /// the location is ReadOnly.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub directory_id: Option<String>,
    /// Whether a restore reverted retention or encryption. Absent if the agent could not check this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub settings: Option<SettingsReport>,
}

/// The result of listing a location. Its size is limited: the next listing reports the entries that did not fit.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CatalogReport {
    /// ID of this listing.
    #[schemars(length(max = 64))]
    pub pass_id: String,
    /// True if all backups were listed and compared. False if only those newer than the previous listing were.
    pub is_full: bool,
    /// URL of the directory that contains the backups. An EtcdBackup whose archive is outside this directory is stored
    /// somewhere else.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 2048))]
    pub root: Option<String>,
    /// Whether work remains, so that the next listing should start immediately.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_more: bool,
    /// Number of EtcdBackups that were created for backups that did not have one.
    pub imported: i64,
    /// IDs of the backups whose files are missing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(length(max = 64)))]
    pub missing: Vec<String>,
    /// Backups that were deleted from the command line, with who deleted them and when, from `expired.json`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    pub deleted: Vec<AlteredArchive>,
    /// Backups whose files were modified after they were written.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    pub corrupt: Vec<AlteredArchive>,
    /// IDs of the backups that were reported as missing or corrupt, and are now intact again.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(length(max = 64)))]
    pub recovered: Vec<String>,
    /// Number of objects under `backups/` that do not belong to any backup. Lifeboat never deletes them.
    pub orphans: i64,
    /// The keys of some of the objects that do not belong to any backup.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8), inner(length(max = 1024)))]
    pub orphan_examples: Vec<String>,
    /// Number of `manifest.json` files that could not be used.
    pub unreadable: i64,
    /// Some of the `manifest.json` files that could not be used, each with the reason.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8))]
    pub unreadable_examples: Vec<AlteredArchive>,
}

/// A backup whose files are damaged, unreadable or deleted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AlteredArchive {
    /// ID of the affected backup.
    #[schemars(length(max = 64))]
    pub backup_id: String,
    /// What is wrong with the backup's files, or who deleted them.
    #[schemars(length(max = 1024))]
    pub message: String,
}
