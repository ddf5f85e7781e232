//! Restores that an EtcdRestore asks for, as far as an agent is concerned: what it finds out for a plan, the order that
//! it writes once that is approved, and how every master joins, goes on and is heard of.
//!
//! The object counts until the order is written; from then on only its `cancel` does. What is done to the master, the
//! executor does, which outlives this process and the API server.

pub mod changes;
pub mod comparing;
pub mod follow;
pub mod guard;
pub mod inspect;
pub mod locations;
pub mod member;
pub mod order;
pub mod reports;
pub mod unreachable;

use std::path::Path;
use std::sync::Arc;

use futures::future::BoxFuture;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use lifeboat_archives::archives::ArchiveError;
use lifeboat_archives::archives::file::{LocationFile, PortableFile, StoreKeyArguments, portable_files};
use lifeboat_archives::keyring::Keyring;
use lifeboat_archives::location::bucket::BucketKeys;
use lifeboat_archives::location::{LocationError, LocationOpener};
use lifeboat_archives::manifest::ClusterManifests;
use lifeboat_cli::input::read_regular_file;
use lifeboat_crds::location::AccessMode;
use lifeboat_crds::order::RestoreId;
use lifeboat_crds::restore::Decryption;
use lifeboat_crds::{EtcdBackupLocation, NodeName, Reason, TaskError};
use lifeboat_executor::{OrderLookup, RestoreStartError, SealOutcome, find_newest};
use lifeboat_master::host::shell_words::shell_path;
use lifeboat_master::node::NodeArguments;
use lifeboat_master::waits::STORE_ANSWERS_WITHIN;
use lifeboat_protocol::start::{SealRefusal, StartRefusal};
use lifeboat_storage::ObjectStore;
use tokio::sync::Mutex;
use tokio_util::sync::CancellationToken;
use zeroize::Zeroizing;

use self::unreachable::UnreachableLocations;
use crate::cluster::begin::{ExecutorInputs, start_executor};
use crate::cluster::keys::HostRestoreKeys;
use crate::cluster::order::{OrderRefusal, PlannedRequest};
use crate::cluster::request::request_of_host;
use crate::cluster::sealing::seal_order;
use crate::host_restores::HostRestoreError;
use crate::host_restores::executor_files::{ExecutorFiles, LARGEST_IDENTITY};
use crate::host_restores::local_status::read_local_status;
use crate::host_restores::restore_host::{RestoreHost, discover_restore_host};

#[derive(Clone)]
pub struct RestoreAgent {
    pub opener: LocationOpener,
    pub keyring: Arc<Keyring>,
    pub node: NodeName,
    pub namespace: String,
    pub cluster_uid: String,
    /// The host, as flags tell it: the executor is started with the same.
    pub host: NodeArguments,
    /// Whose turn it is to start an executor: the order's author and the follower beside it mean the same one.
    pub turn: Arc<Mutex<()>>,
    pub out_of_reach: UnreachableLocations,
    pub last_restore: LastRestoreLookup,
}

/// Finds out when the cluster was last restored, by Lifeboat or by any other tool.
pub type LastRestoreLookup =
    Arc<dyn Fn() -> BoxFuture<'static, Result<Option<Timestamp>, LocationError>> + Send + Sync>;

#[derive(Debug, thiserror::Error)]
pub enum RestoreTaskError {
    #[error(transparent)]
    Location(#[from] LocationError),
    #[error(transparent)]
    Restoring(#[from] HostRestoreError),
    #[error(transparent)]
    Order(#[from] OrderRefusal),
    #[error("{1}")]
    Because(Reason, String),
}

impl RestoreTaskError {
    pub fn to_task_error(&self) -> TaskError {
        TaskError::new(self.reason(), self.to_string())
    }

    fn reason(&self) -> Reason {
        match self {
            Self::Location(error) => error.reason(),
            Self::Because(reason, _) | Self::Order(OrderRefusal(reason, _)) => *reason,
            Self::Restoring(HostRestoreError::Start(RestoreStartError::Refused(refusal))) => match refusal {
                StartRefusal::AlreadyRan => Reason::AlreadyRestored,
                StartRefusal::AnotherActive | StartRefusal::UnknownAuthor => Reason::AnotherRestoreActive,
                StartRefusal::StaleOrder | StartRefusal::ForgedOrder | StartRefusal::NoSlot => Reason::PlanRefused,
            },
            Self::Restoring(HostRestoreError::Refused(_)) => Reason::PlanRefused,
            Self::Restoring(error) if error.is_host_failure() => Reason::HostFailed,
            Self::Restoring(_) => Reason::LocationUnavailable,
        }
    }
}

pub struct RestoreLocations {
    pub meeting: EtcdBackupLocation,
    pub source: Option<EtcdBackupLocation>,
}

impl RestoreAgent {
    pub async fn site(&self) -> Result<RestoreHost, HostRestoreError> {
        discover_restore_host(self.host.clone()).await
    }

    pub async fn locations(&self, request: &PlannedRequest<'_>) -> Result<RestoreLocations, LocationError> {
        let meeting = self.opener.fetch(request.coordination_location()).await?;
        let is_one = request.coordination_location() == request.backup.location;
        let source = if is_one { None } else { Some(self.opener.fetch(&request.backup.location).await?) };
        Ok(RestoreLocations { meeting, source })
    }

    pub async fn meet(&self, locations: &RestoreLocations) -> Result<Arc<dyn ObjectStore>, LocationError> {
        self.opener.open(&locations.meeting.spec).await
    }

    pub async fn portable_files(&self, location: &EtcdBackupLocation) -> Result<Vec<PortableFile>, RestoreTaskError> {
        let reach = self.opener.reach(&location.spec).await?;
        if let Some(BucketKeys::Gcs(key)) = &reach.keys
            && key.is_federated()
        {
            let words = "the store's credentials come from workload identity federation, whose token is not available \
                         outside the pod, where a restore runs: specify a Secret with a service account key in \
                         spec.gcs.credentialsSecretRef";
            return Err(HostRestoreError::Refused(words.to_owned()).into());
        }
        portable_files(location, &reach).map_err(|error| HostRestoreError::Failed(error.to_string()).into())
    }

    pub async fn identity(
        &self,
        decryption: Option<&Decryption>,
    ) -> Result<Option<Zeroizing<Vec<u8>>>, RestoreTaskError> {
        let missing = |words: String| RestoreTaskError::Because(Reason::EncryptionKeyMissing, words);
        let Some(Decryption { identity_secret_ref, host_file }) = decryption else { return Ok(None) };
        match (identity_secret_ref, host_file) {
            (Some(named), _) => {
                let secret: Option<Secret> = self.opener.fetch_secret(&named.name).await?;
                let found = secret.and_then(|mut secret| secret.data.as_mut()?.remove(&named.key));
                let bytes = found.ok_or_else(|| {
                    missing(format!(
                        "Secret {:?} has no key {:?} (spec.cluster.decryption.identitySecretRef): store the private \
                         key (age identity) under that key",
                        named.name, named.key
                    ))
                })?;
                Ok(Some(Zeroizing::new(bytes.0)))
            }
            (None, Some(path)) => {
                let resolved = self.host.options().root.resolve(Path::new(path));
                let read = tokio::task::spawn_blocking(move || read_regular_file(&resolved, LARGEST_IDENTITY)).await;
                match read {
                    Ok(Ok(bytes)) => Ok(Some(bytes)),
                    Ok(Err(error)) => Err(missing(format!(
                        "{path} (spec.cluster.decryption.hostFile) cannot be read on {}: {error}",
                        self.node
                    ))),
                    Err(error) => Err(missing(error.to_string())),
                }
            }
            (None, None) => Ok(None),
        }
    }

    /// Joins what was ordered on another host, in a location that is kept on this one. What needs a private key waits
    /// for a human with that, `lifeboat restore join`, or for the object that names it. It is not sealed before: called
    /// off while it waits, it would stay open here and keep this master from every later one. Tells whether something
    /// was joined.
    pub async fn join_from(&self, site: &RestoreHost, location: &Path) -> Result<bool, RestoreTaskError> {
        let failed = |error: ArchiveError| HostRestoreError::from(error);
        let file = LocationFile::read(location).map_err(HostRestoreError::from)?;
        if file.location().spec.access_mode == AccessMode::ReadOnly {
            return Ok(false);
        }
        let store = file.open(&StoreKeyArguments::none()).await.map_err(failed)?;
        let keys = HostRestoreKeys::of(site, None).await;
        let newest = find_newest((&store, &self.cluster_uid), keys.trust(), &site.name).await;
        let OrderLookup::Order(offer) = newest.map_err(HostRestoreError::from)? else { return Ok(false) };
        let order = offer.order();
        let id = order.restore_id.clone();
        if site.restore(&id).root().exists() && !was_left(site, &id)? {
            return Ok(false);
        }
        let known = self.keyring.current().await.known;
        let cancel = CancellationToken::new();
        let (store, cluster) = (store.as_ref(), order.backup.cluster.as_str());
        let manifests =
            ClusterManifests { store, cluster, known: &known, patience: STORE_ANSWERS_WITHIN, cancel: &cancel };
        let found = manifests.fetch(&order.backup.backup_id).await.map_err(|error| {
            let words = format!("restore {id} was started, but its backup is not in the same location: {error}");
            HostRestoreError::Refused(words)
        })?;
        let is_of_object = order.request.namespace == self.namespace;
        if !found.manifest.archive.recipients.is_empty() {
            if !is_of_object {
                tracing::warn!(
                    restore_id = %id,
                    "a restore of an encrypted backup was started, and this node needs the private key to join it: run \
                     `lifeboat restore join --location {} --identity KEYFILE` on this node",
                    shell_path(location)
                );
            }
            return Ok(false);
        }
        match seal_order(site, &offer).await? {
            SealOutcome::Sealed(..) | SealOutcome::Ignored(_, SealRefusal::Known) => {}
            SealOutcome::Ignored(_, reason) => {
                tracing::info!(restore_id = %id, %reason, "this node does not take part in the restore");
                return Ok(false);
            }
            SealOutcome::Nothing | SealOutcome::WantsJoinCode(_) => return Ok(false),
        }
        let request = (!is_of_object).then(|| request_of_host(order, &file.name()));
        let files = file.portable_files(&StoreKeyArguments::none()).map_err(HostRestoreError::from)?;
        let provisions = ExecutorInputs { request: request.as_ref(), meeting: &files, source: None, identity: None };
        start_executor(site, &id, provisions).await?;
        tracing::info!(restore_id = %id, author = %order.author, "joined a restore that was started on another node");
        Ok(true)
    }
}

/// Whether a restore was sealed here and never set off: whoever did was killed in between.
fn was_left(site: &RestoreHost, id: &RestoreId) -> Result<bool, HostRestoreError> {
    let is_open = read_local_status(&site.restore(id), id)?.outcome.is_none();
    Ok(is_open && !ExecutorFiles::of(&site.node.state_dir, id).location().exists())
}
