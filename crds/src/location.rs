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
    "write the prefix without a slash at either end and without empty, '.' or '..' parts, such as clusters/prod";
/// What it asks of prefixes and paths: nobody sees a blank there.
const HAS_NO_OUTER_BLANK: &str = "!self.matches('^\\\\s|\\\\s$')";
const HAS_NO_OUTER_BLANK_MESSAGE: &str = "write the prefix without a blank at either end";
/// What it asks of endpoints.
const IS_HTTP_URL: &str = "isURL(self) && (self.startsWith('https://') || self.startsWith('http://'))";

/// Where archives go: a bucket of an S3 store, of Azure or of Google, or a directory mounted on every master. Probed by
/// an agent.
#[derive(CustomResource, KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[kube(
    group = "etcd.lifeboat.dev",
    version = "v1alpha1",
    kind = "EtcdBackupLocation",
    doc = "Where backups are stored: an S3, Azure or Google bucket, or a directory mounted on every master. An agent \
         probes it regularly.",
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
    /// A bucket of an S3 store.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub s3: Option<S3Location>,
    /// A container of Azure Blob Storage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub azure: Option<AzureLocation>,
    /// A bucket of Google Cloud Storage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gcs: Option<GcsLocation>,
    /// A directory that the chart mounts on every master (hostPath or NFS, with the same content everywhere).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub directory: Option<DirectoryLocation>,
    /// ReadOnly locations are listed and restored from, never written or pruned.
    #[serde(default)]
    pub access_mode: AccessMode,
    /// Encrypts archives before they leave the master.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub encryption: Option<EncryptionSpec>,
}

/// A bucket of an S3 store.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct S3Location {
    /// Bucket name; it must exist.
    #[schemars(length(min = 3, max = 255))]
    pub bucket: String,
    /// Lifeboat stores everything below this prefix. Several clusters may share one.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(length(max = 512))]
    #[x_kube(validation = Rule::new(IS_PLAIN_PREFIX).message(IS_PLAIN_PREFIX_MESSAGE))]
    #[x_kube(validation = Rule::new(HAS_NO_OUTER_BLANK).message(HAS_NO_OUTER_BLANK_MESSAGE))]
    pub prefix: String,
    /// Region; needed by AWS, ignored by most others.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 64))]
    pub region: Option<String>,
    /// URL of the store. Leave it out for AWS.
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
    /// Secret with AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and, where used, AWS_SESSION_TOKEN. Without it the
    /// instance role or web identity of the agent applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credentials_secret_ref: Option<ObjectName>,
    /// Accepts any certificate of the store. For experiments only.
    #[serde(default, skip_serializing_if = "std::ops::Not::not", rename = "insecureSkipTLSVerify")]
    pub insecure_skip_tls_verify: bool,
    /// Have the store encrypt the archives at rest, with its own keys or a KMS key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub server_side_encryption: Option<ServerSideEncryption>,
    /// Storage class of the archives, such as STANDARD_IA.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 64))]
    pub storage_class: Option<String>,
    /// Lock every archive against deletion for a number of days.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub object_lock: Option<ObjectLock>,
}

/// A container of Azure Blob Storage.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AzureLocation {
    /// The storage account. Not needed where the Secret names it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 3, max = 24), pattern("^[a-z0-9]+$"))]
    pub account: Option<String>,
    /// Name of the container; it must exist.
    #[schemars(length(min = 3, max = 63), pattern("^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub container: String,
    /// Lifeboat stores everything below this prefix. Several clusters may share one.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(length(max = 512))]
    #[x_kube(validation = Rule::new(IS_PLAIN_PREFIX).message(IS_PLAIN_PREFIX_MESSAGE))]
    #[x_kube(validation = Rule::new(HAS_NO_OUTER_BLANK).message(HAS_NO_OUTER_BLANK_MESSAGE))]
    pub prefix: String,
    /// Which of Microsoft's clouds; by default AzurePublicCloud.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cloud: Option<AzureCloud>,
    /// URL of the account's blob service, if it is not the default of its cloud (such as
    /// https://ACCOUNT.blob.core.windows.net): a custom domain, or an emulator such as
    /// http://azurite:10000/devstoreaccount1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    #[x_kube(validation = Rule::new(IS_HTTP_URL).message("endpoint must be a URL such as https://backups.example.org"))]
    pub endpoint: Option<String>,
    /// ConfigMap with the PEM certificates of the store's CA.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_bundle_ref: Option<KeySelector>,
    /// Secret with one of AZURE_STORAGE_KEY, AZURE_STORAGE_SAS_TOKEN and AZURE_STORAGE_CONNECTION_STRING, or with
    /// AZURE_TENANT_ID, AZURE_CLIENT_ID and AZURE_CLIENT_SECRET of a service principal; Secrets made for Velero,
    /// CloudNativePG and others are read too. AZURE_CLIENT_ID alone names a managed identity. Without a Secret the
    /// workload identity of the agent applies, else the managed identity of the master.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credentials_secret_ref: Option<ObjectName>,
    /// Access tier of what is written; by default that of the account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub access_tier: Option<AzureAccessTier>,
    /// Lock every archive against deletion for a number of days (a version-level immutability policy).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub object_lock: Option<ObjectLock>,
}

/// Which cloud of Microsoft; without it the public one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum AzureCloud {
    /// The public one.
    AzurePublicCloud,
    /// Of the government of the United States.
    AzureUSGovernmentCloud,
    /// In China, operated by 21Vianet.
    AzureChinaCloud,
}

/// Access tier of what is written; without it that of the account.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum AzureAccessTier {
    /// For what is read often.
    Hot,
    /// For what stays at least 30 days.
    Cool,
    /// For what stays at least 90 days.
    Cold,
}

/// A bucket of Google Cloud Storage.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct GcsLocation {
    /// Bucket name; it must exist.
    #[schemars(length(min = 3, max = 222), pattern("^[a-z0-9][-_.a-z0-9]*[a-z0-9]$"))]
    pub bucket: String,
    /// Lifeboat stores everything below this prefix. Several clusters may share one.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(length(max = 512))]
    #[x_kube(validation = Rule::new(IS_PLAIN_PREFIX).message(IS_PLAIN_PREFIX_MESSAGE))]
    #[x_kube(validation = Rule::new(HAS_NO_OUTER_BLANK).message(HAS_NO_OUTER_BLANK_MESSAGE))]
    pub prefix: String,
    /// URL of the service, if it is not https://storage.googleapis.com or that of the key's own cloud. With http:// no
    /// credentials are sent: that is for emulators.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    #[x_kube(validation = Rule::new(IS_HTTP_URL).message("endpoint must be a URL such as https://storage.example.org"))]
    pub endpoint: Option<String>,
    /// ConfigMap with the PEM certificates of the store's CA.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_bundle_ref: Option<KeySelector>,
    /// Secret with the JSON of a service account, or of a workload identity federation, under any key. Without it the
    /// agent uses the file named by its GOOGLE_APPLICATION_CREDENTIALS, or else the service account of the master's
    /// machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credentials_secret_ref: Option<ObjectName>,
    /// Lock every archive against deletion for a number of days (object retention).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub object_lock: Option<ObjectLock>,
}

/// A directory mounted on every master.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct DirectoryLocation {
    /// Name of a mount from the chart's value `agent.directories`.
    #[schemars(length(min = 1, max = 63), pattern("^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub mount: String,
    /// Directory below the mount; created if absent.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(length(max = 512))]
    #[x_kube(validation = Rule::new("!self.startsWith('/') && \
                                     !self.split('/').exists(s, s == '..' || s == '.')")
        .message("write the path relative to the mount, without '.' or '..' parts"))]
    #[x_kube(validation = Rule::new(HAS_NO_OUTER_BLANK).message("write the path without a blank at either end"))]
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

/// What may be done to a location.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum AccessMode {
    /// Archives are written, kept by policy and deleted.
    #[default]
    ReadWrite,
    /// Archives are listed and restored from.
    ReadOnly,
}

/// Encryption of archives before upload.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct EncryptionSpec {
    /// age recipients, all of one kind (`age1…` or the post-quantum `age1pq1…`); the private keys never enter the
    /// cluster.
    #[schemars(length(min = 1, max = 16), inner(length(min = 1, max = 2048)))]
    pub recipients: Vec<String>,
}

/// Encryption by the store.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = Rule::new("self.type == 'KMS' || !has(self.kmsKeyId)").message("kmsKeyId needs type: KMS"))]
pub struct ServerSideEncryption {
    /// AES256 with the store's keys, or KMS.
    #[serde(rename = "type")]
    pub type_: ServerSideEncryptionType,
    /// Key of the KMS; without it the store's default key.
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

/// Object lock set on every archive. At Azure it is a version-level immutability policy, at Google object retention.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ObjectLock {
    /// Governance: users with the permission can lift the lock. Compliance: nobody can.
    pub mode: ObjectLockMode,
    /// For how many days after it is written an archive is locked.
    #[schemars(range(min = 1, max = 36500))]
    pub days: i32,
}

/// Modes of object lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ObjectLockMode {
    /// Can be lifted by those with the right.
    Governance,
    /// Can be lifted by nobody.
    Compliance,
}

/// What is known of a location.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("default" = crate::schema::status_default()))]
#[x_kube(validation = Rule::new(crate::work::EXECUTION_IS_ASSIGNED)
    .message(crate::work::EXECUTION_IS_ASSIGNED_MESSAGE))]
#[derive(Default)]
pub struct EtcdBackupLocationStatus {
    /// Generation the operator last saw; -1 before the first time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Ready, Available, Writable, HeldAfterRestore.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,
    /// Which master's agent the operator has asked to probe or list the location.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub assignment: Option<Assignment>,
    /// Progress and result of that task, written by the agent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub execution: Option<Execution<LocationResult>>,
    /// Kind of store: `S3`, `Azure`, `GCS` or `Directory`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub provider: Option<String>,
    /// When the location was last probed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_probe_time: Option<Time>,
    /// When the archives in the location were last listed, and what that found.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub catalog: Option<CatalogPass>,
    /// The S3 endpoint that the location last pointed to; empty for AWS.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    pub endpoint: Option<String>,
    /// When the endpoint last changed: older archives may still be in the previous store.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub endpoint_change_time: Option<Time>,
    /// Whether the store was proven to refuse creating an object that exists already.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub conditional_writes: Option<bool>,
    /// Whether the bucket keeps deleted objects as old versions, which take space until a lifecycle rule removes them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keeps_versions: Option<bool>,
    /// The store's clock minus the agent's, seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_skew_seconds: Option<i64>,
    /// The cluster and masters that may write and delete here, from `owner.json`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<LocationOwner>,
    /// Number, size and age of this cluster's archives in the location.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backups: Option<ArchiveSummary>,
    /// For directory locations: which directory each master sees, as reported by its agent. All must see the same one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    pub sights: Vec<DirectoryView>,
    /// Whether a restore reverted retention or encryption, according to `settings.json` in the location.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub settings: Option<SettingsReport>,
}

/// Which directory a master sees under the location's mount.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DirectoryView {
    /// Name of the master's Node.
    pub node_name: NodeName,
    /// The id that it read in the marker file, which the first probe writes into the directory.
    #[schemars(length(max = 64))]
    pub directory_id: String,
}

/// The last listings of a location.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CatalogPass {
    /// Identity of the last listing.
    #[schemars(length(max = 64))]
    pub pass_id: String,
    /// When the last listing was asked for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time: Option<Time>,
    /// When the last full listing that left nothing to do was requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub full_pass_time: Option<Time>,
    /// Problems that the last full listing found: objects that belong to no backup, manifests that cannot be read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 2048))]
    pub note: Option<String>,
    /// Objects that belong to no backup, as of the last full listing. They are never deleted.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub orphans: i64,
    /// Why the last listing failed, if it did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<TaskError>,
}

const fn is_zero(count: &i64) -> bool {
    *count == 0
}

/// `owner.json`: whose prefix it is.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct LocationOwner {
    /// UID of the cluster's kube-system namespace.
    #[schemars(length(max = 64))]
    pub uid: String,
    /// Host ids of its masters.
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

/// A count of archives.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ArchiveSummary {
    /// Archives with a manifest.
    pub count: i64,
    /// Bytes they take in the store.
    pub bytes: i64,
    /// Time of the oldest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub oldest: Option<Time>,
    /// Time of the newest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub newest: Option<Time>,
}

/// Result of the tasks Probe and Catalog. Without `error` the location was reached.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LocationResult {
    /// Generation of the spec that was probed.
    pub observed_generation: i64,
    /// Why the location cannot be used.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<TaskError>,
    /// Why the location can be read but not written; absent if it can be written, or if that was not tried (ReadOnly).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub write_error: Option<TaskError>,
    /// Kind of store: `S3`, `Azure`, `GCS` or `Directory`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub provider: Option<String>,
    /// Whether the store was proven to refuse creating an object that exists already.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub conditional_writes: Option<bool>,
    /// Whether the bucket keeps deleted objects as old versions, which take space until a lifecycle rule removes them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keeps_versions: Option<bool>,
    /// The store's clock minus the agent's, seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_skew_seconds: Option<i64>,
    /// Number, size and age of this cluster's archives in the location.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backups: Option<ArchiveSummary>,
    /// When the answer came.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time: Option<Time>,
    /// What `owner.json` says.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<LocationOwner>,
    /// The annotation `etcd.lifeboat.dev/take-over` as the agent saw it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub take_over: Option<String>,
    /// What a listing found (Catalog).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub catalog: Option<CatalogReport>,
    /// Id of the directory that this master sees; absent for buckets, and if no marker file may be written (ReadOnly).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub directory_id: Option<String>,
    /// Whether a restore reverted retention or encryption; absent if the agent could not check that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub settings: Option<SettingsReport>,
}

/// What a listing of the manifests found. Bounded: what does not fit is told by the next pass.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CatalogReport {
    /// Identity of this listing.
    #[schemars(length(max = 64))]
    pub pass_id: String,
    /// True if everything was listed and compared; false if only what is newer than the previous listing.
    pub is_full: bool,
    /// URL of the folder that holds the archives. An EtcdBackup whose archive is outside it belongs to another place.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 2048))]
    pub root: Option<String>,
    /// Whether work was left over, so that the next listing should follow at once.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_more: bool,
    /// EtcdBackups that were created for archives that had none.
    pub imported: i64,
    /// Backups whose archive is gone (backupIds).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(length(max = 64)))]
    pub missing: Vec<String>,
    /// Backups whose archive was deleted from the command line, with who deleted it and when, from `expired.json`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    pub deleted: Vec<AlteredArchive>,
    /// Backups whose archive differs from what was written.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    pub corrupt: Vec<AlteredArchive>,
    /// Backups that were reported as missing or corrupt, and whose archive is intact again (backupIds).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(length(max = 64)))]
    pub recovered: Vec<String>,
    /// Objects below `backups/` that belong to no backup and may not be deleted.
    pub orphans: i64,
    /// The keys of some of those objects.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8), inner(length(max = 1024)))]
    pub orphan_examples: Vec<String>,
    /// Manifests that could not be used.
    pub unreadable: i64,
    /// Some of those manifests, each with the reason.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8))]
    pub unreadable_examples: Vec<AlteredArchive>,
}

/// An archive that is not as it should be.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AlteredArchive {
    /// The backupId of the backup concerned.
    #[schemars(length(max = 64))]
    pub backup_id: String,
    /// What is wrong with its archive, or who deleted it.
    #[schemars(length(max = 1024))]
    pub message: String,
}
