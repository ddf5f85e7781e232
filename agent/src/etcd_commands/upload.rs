//! `etcd backup --location`: a backup of this master's etcd in a location, as the agent makes it, without an API
//! server.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use lifeboat_archives::archive::progress::TaskProgress;
use lifeboat_archives::archives::file::{LocationFile, StoreKeyArguments};
use lifeboat_archives::archives::{ArchiveError, ClusterArchives, LocationSelector, print_remark};
use lifeboat_archives::backup::{BackupAttempt, BackupError, BackupLocationOpener, BackupRunner, OpenedLocation};
use lifeboat_archives::keyring::Keyring;
use lifeboat_archives::location::ownership::{OwnershipChecker, OwnershipError};
use lifeboat_cli::selector::WantedBackup;
use lifeboat_crds::backup::{ArchiveFacts, EtcdBackupSpec};
use lifeboat_crds::manifest::ManifestObject;
use lifeboat_crds::reference::ObjectName;
use lifeboat_crds::signing::KnownKeys;
use lifeboat_crds::{BackupId, NodeName};
use lifeboat_etcd::client::MemberClient;
use lifeboat_master::data_volume::identity::uid_of_namespace;
use lifeboat_master::host::crashsafe;
use lifeboat_master::host::highest_revision::HighestRevision;
use lifeboat_master::host::identity::read_or_mint_host_id;
use lifeboat_master::host::last_comparison::LastComparison;
use lifeboat_master::node::LocalMaster;
use lifeboat_process::version::VERSION;
use lifeboat_storage::{ListRequest, ObjectStore};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use super::CommandError;
use super::backup_report::BackupReport;

const REGISTRY: &str = "/registry";
const PATIENCE: Duration = Duration::from_secs(60);
/// Namespace in the manifest of a backup that no object asked for.
const NAMESPACE: &str = "lifeboat";

/// Where to, and for whom.
#[derive(Debug, clap::Args)]
pub struct BackupLocationArguments {
    /// Set by `backup create NAME`.
    #[arg(skip)]
    pub backup_name: Option<String>,
    #[command(flatten)]
    selector: LocationSelector,
    /// UID of the cluster's kube-system namespace, if it cannot be read from etcd.
    #[arg(long, value_name = "UID", env = "LIFEBOAT_CLUSTER")]
    cluster: Option<String>,
    /// Add this node to the location's owners (owner.json). The first node that writes to a location becomes its owner.
    /// If no agents are installed, use this flag once on each other control-plane node, for its first backup. Never use
    /// it in a second cluster that was restored from a backup of this cluster.
    #[arg(long, conflicts_with_all = ["file", "keep_last", "without_leader"])]
    join_owners: bool,
    /// Include this node's control-plane keys and configuration in the backup, for `lifeboat rebuild`. Requires a
    /// location with encryption.
    #[arg(long, conflicts_with_all = ["file", "keep_last", "without_leader"])]
    control_plane_files: bool,
    #[command(flatten)]
    keys: StoreKeyArguments,
}

impl BackupLocationArguments {
    /// Whether a location was asked for in this very command, and not in the environment for others too.
    pub fn is_typed(&self) -> bool {
        self.selector.is_typed()
    }

    pub fn read_location_file(&self, state_dir: &Path) -> Result<LocationFile, ArchiveError> {
        self.selector.read(state_dir)
    }

    pub const fn of(file: PathBuf, cluster: String) -> Self {
        Self {
            backup_name: None,
            selector: LocationSelector { location: Some(file), location_name: None },
            cluster: Some(cluster),
            join_owners: false,
            control_plane_files: false,
            keys: StoreKeyArguments::none(),
        }
    }
}

/// Takes a backup into a location. `describe` says what is special about it.
pub async fn upload_backup(
    node: &LocalMaster,
    arguments: &BackupLocationArguments,
    describe: impl FnOnce(&BackupId, &mut ManifestObject),
    progress: &Arc<TaskProgress>,
    cancel: &CancellationToken,
) -> Result<BackupReport, CommandError> {
    let described = arguments.read_location_file(&node.state_dir)?;
    let store = described.open(&arguments.keys).await?;
    if let Some(words) = described.whitespace_warning() {
        refuse_new(store.as_ref(), words).await?;
    }
    let location = described.location();
    let client = node.client().await?;
    let cluster_uid = match &arguments.cluster {
        Some(uid) => uid.clone(),
        None => fetch_cluster_uid(&client, node).await?,
    };
    if let Some(name) = &arguments.backup_name {
        refuse_used_name(
            &ClusterArchives::within(Arc::clone(&store), &cluster_uid, KnownKeys::default(), cancel),
            name,
        )
        .await?;
    }
    let failed = |error: String| CommandError::Failed(error);
    let host_id = read_or_mint_host_id(&node.state_dir).map_err(|error| failed(error.to_string()))?;
    let name =
        node.discovery().name.clone().unwrap_or_else(|| rustix::system::uname().nodename().to_string_lossy().into());
    if arguments.join_owners {
        let ownership =
            OwnershipChecker { store: store.as_ref(), cluster: &cluster_uid, me: &host_id, patience: PATIENCE, cancel };
        // One that nobody owns is claimed by the backup itself.
        ownership
            .join(|record| !record.has_replaced(host_id.as_str()))
            .await
            .map_err(|error| Box::new(BackupError::from(error)))?;
    }
    // Not the agent's, which it empties at its start.
    let spool_dir = node.state_dir.join("spool-by-hand");
    let _shared = share_spool(&spool_dir)?;
    let runner = BackupRunner {
        opener: BackupLocationOpener::Given(Box::new(OpenedLocation { location: location.clone(), store })),
        keyring: Arc::new(Keyring::by_hand(&node.state_dir)),
        host: node.options.clone(),
        node: NodeName(name),
        cluster_uid,
        host_id,
        spool_dir,
        version: VERSION,
        control_plane_files: Some(arguments.control_plane_files),
        comparison: Arc::new(LastComparison::load(&node.state_dir)),
        turn: Arc::new(Semaphore::new(1)),
        reading: Arc::new(Semaphore::new(1)),
    };
    let backup_id = BackupId::new(Timestamp::now(), &hex::encode(rand::random::<[u8; 16]>()));
    let location_ref = ObjectName { name: location.metadata.name.clone().unwrap_or_default() };
    let mut object = ManifestObject {
        namespace: NAMESPACE.to_owned(),
        name: arguments.backup_name.clone().unwrap_or_else(|| format!("by-hand-{backup_id}")),
        schedule: None,
        schedule_uid: None,
        // Nobody tries again but whoever asked.
        spec: EtcdBackupSpec { backoff_limit: 0, ..EtcdBackupSpec::to(location_ref) },
    };
    describe(&backup_id, &mut object);
    let highest_revision_seen = HighestRevision::load(&node.state_dir).ok().and_then(|highest| highest.get());
    let order = BackupAttempt {
        backup_id: backup_id.clone(),
        attempt: 1,
        object,
        highest_revision_seen,
        rehearsal: None,
        last_restore: None,
    };
    let facts = runner.run(&order, progress, cancel).await.map_err(|error| match error {
        BackupError::Ownership(OwnershipError::OwnedByAnother(others))
            if others.owner.uid == runner.cluster_uid && !others.is_replaced =>
        {
            CommandError::Refused(format!(
                "the location is owned by other nodes of this cluster, according to {}: if this node belongs to the \
                 same cluster, pass --join-owners to add it as an owner",
                others.uri
            ))
        }
        error => Box::new(error).into(),
    })?;
    if let Some(shortfall) = facts.control_plane.as_ref().and_then(|files| files.shortfall.as_ref()) {
        print_remark(&super::output::printable(&shortfall.message));
    }
    let ArchiveFacts { archive, size_bytes, stored_size_bytes, sha256, revision, content_hash, keys, .. } = &facts;
    Ok(BackupReport {
        file: None,
        removed: Vec::new(),
        archive: Some(archive.clone()),
        backup_id: Some(backup_id.to_string()),
        stored_size_bytes: u64::try_from(*stored_size_bytes).ok(),
        size_bytes: u64::try_from(*size_bytes).unwrap_or(0),
        sha256: sha256.clone(),
        is_encrypted: facts.encryption.is_some(),
        verified: facts.verification.level,
        revision: *revision,
        content_hash: content_hash.clone(),
        keys: keys.and_then(|keys| u64::try_from(keys).ok()),
        members: None,
        alarms: facts.alarms.clone(),
    })
}

/// With two backups of one name, a node would select the newer one, and the plugin the one that it imported first.
async fn refuse_used_name(archives: &ClusterArchives, name: &str) -> Result<(), CommandError> {
    match archives.find(&WantedBackup::Named(name.to_owned())).await? {
        None => Ok(()),
        Some(found) => Err(CommandError::Refused(format!(
            "a backup named {name} already exists, with the ID {}. Choose another name, or omit the name",
            found.manifest.backup_id
        ))),
    }
}

/// Refuses a place where nothing lies yet and whose name is odd; what lies there goes on.
async fn refuse_new(store: &dyn ObjectStore, words: String) -> Result<(), CommandError> {
    let page =
        store.list(&ListRequest { delimiter: true, ..ListRequest::default() }).await.map_err(ArchiveError::from)?;
    let is_new = page.objects.is_empty() && page.prefixes.is_empty();
    if is_new { Err(CommandError::Refused(words)) } else { Ok(()) }
}

/// Opens the spool that such backups share. What killed ones have left there goes, unless another one is at work.
fn share_spool(path: &Path) -> Result<File, CommandError> {
    crashsafe::make_private_directory(path)?;
    let failed = |error: std::io::Error| CommandError::Failed(format!("{} cannot be used: {error}", path.display()));
    let directory = File::open(path).map_err(failed)?;
    if directory.try_lock().is_ok() {
        for entry in std::fs::read_dir(path).map_err(failed)?.flatten() {
            crashsafe::remove_tree(&entry.path())?;
        }
    }
    // The kernel drops it with the process.
    directory.lock_shared().map_err(failed)?;
    Ok(directory)
}

/// The identity of the cluster: the UID of its namespace kube-system, as etcd holds it.
pub async fn fetch_cluster_uid(client: &MemberClient, node: &LocalMaster) -> Result<String, CommandError> {
    let prefix = node.discovery().etcd_prefix.as_deref().unwrap_or(REGISTRY);
    let key = format!("/{}/namespaces/kube-system", prefix.trim_matches('/'));
    let answer = client.bounded(client.inner().get(key.as_str(), None)).await?;
    let found = answer.kvs().first();
    found.and_then(|kv| uid_of_namespace(kv.value())).ok_or_else(|| {
        let why = if found.is_some() {
            "is encrypted at rest"
        } else {
            "does not exist (the API server may use another --etcd-prefix)"
        };
        CommandError::Refused(format!(
            "the cluster's UID cannot be read from etcd, because {key} {why}. Pass the UID with --cluster, or set \
             LIFEBOAT_CLUSTER for all commands. To get the UID, run: kubectl get namespace kube-system -o \
             jsonpath='{{.metadata.uid}}'"
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_killed_backup_has_spooled_goes_with_the_next_one() {
        let dir = tempfile::tempdir().unwrap();
        let spool = dir.path().join("spool-by-hand");
        let first = share_spool(&spool).unwrap();
        std::fs::create_dir_all(spool.join("one-1")).unwrap();
        let second = share_spool(&spool).unwrap();
        assert!(spool.join("one-1").exists(), "another one is at work");
        drop((first, second));
        let _third = share_spool(&spool).unwrap();
        assert!(!spool.join("one-1").exists());
    }
}
