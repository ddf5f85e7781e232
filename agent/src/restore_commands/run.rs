//! `restore run`: the executor of one restore on this master. Started by a unit, or by `start` and `join`.

use std::sync::Arc;

use async_trait::async_trait;
use lifeboat_archives::archive::progress::TaskProgress;
use lifeboat_archives::archives::file::{LocationFile, StoreKeyArguments};
use lifeboat_archives::archives::read_identities;
use lifeboat_archives::keyring::Keyring;
use lifeboat_crds::backup::safety_name;
use lifeboat_crds::manifest::ManifestObject;
use lifeboat_crds::mark::Outcome;
use lifeboat_crds::order::RestoreId;
use lifeboat_crds::{BackupId, Reason};
use lifeboat_executor::{ExecutorExit, RestoreDirectory, RestoreExecutor, SealedOrder};
use lifeboat_master::control_plane::processes;
use lifeboat_master::data_volume::new_data::name_old_data;
use lifeboat_master::node::{LocalMaster, NodeArguments};
use lifeboat_master::runtime::error::HostControlError;
use lifeboat_master::waits::LOOK_AGAIN;
use lifeboat_process::logging::{LogArguments, start_logging};
use lifeboat_protocol::ProtocolPhase;
use lifeboat_restore::host_control::master::{MasterHostControl, SafetyBackupTaker};
use lifeboat_restore::host_control::staging::BackupSource;
use lifeboat_restore::host_restores::HostRestoreError;
use lifeboat_restore::host_restores::administrator::{DISMISS, HostAdministratorChannel};
use lifeboat_restore::host_restores::executor_files::ExecutorFiles;
use lifeboat_restore::host_restores::launch::{ExecutorKind, launch_executor, notify_ready, remove_unit};
use lifeboat_restore::host_restores::local_status::read_local_status;
use lifeboat_restore::host_restores::restore_host::{RestoreHost, discover_restore_host};
use lifeboat_restore::host_restores::safety_record::SafetyRecord;
use lifeboat_storage::ObjectStore;
use tokio_util::sync::CancellationToken;

use crate::etcd_commands::{BackupLocationArguments, CommandError, upload_backup};

/// Flags of `restore run` and `restore run-member`.
#[derive(Debug, clap::Args)]
pub struct RestoreRunArguments {
    /// ID of a restore that this node has joined, or of a member repair that was started on it.
    #[arg(long, value_name = "ID")]
    pub(super) restore: RestoreId,
    #[command(flatten)]
    pub(super) site: NodeArguments,
}

/// After an error the journal cannot be used any more in this process: start it again.
pub async fn run(arguments: RestoreRunArguments, cancel: &CancellationToken) -> Result<(), HostRestoreError> {
    let RestoreRunArguments { restore: id, site } = arguments;
    lifeboat_process::signals::require_orderly_stop();
    let _ = start_logging(&LogArguments::standard());
    let site = discover_restore_host(site).await?;
    let directory = site.restore(&id);
    let reach = ExecutorFiles::of(&site.node.state_dir, &id);
    if !reach.is_kept() && read_local_status(&directory, &id)?.outcome.is_some() {
        // It was over, and something kept its unit from being removed.
        return Ok(remove_unit(ExecutorKind::Restore.unit()).await?);
    }
    let location = LocationFile::read(&reach.location()).map_err(|error| {
        HostRestoreError::Refused(format!(
            "this node cannot read its saved copy of the location file ({error}): run `lifeboat restore join \
             --location FILE`"
        ))
    })?;
    // A mount that is missing is a store that does not answer: the restore has its time-outs for that, once it runs.
    let store = location.open_unchecked(&StoreKeyArguments::none()).await?;
    let source = match reach.source() {
        Some(path) => LocationFile::read(&path)?.open_unchecked(&StoreKeyArguments::none()).await?,
        None => Arc::clone(&store),
    };
    let sealed = directory.read(&site.name)?;
    let master = host_control(&site, &sealed, source, &reach).await?;
    let administrator = HostAdministratorChannel::of(&directory, sealed.clone(), site.name.clone());
    let executor = RestoreExecutor::open(&site.lifeboat(), &id, &site.name, store, (master, administrator))?;
    hold_after_a_boot(&site, &directory, executor.phase())?;
    notify_ready();
    let ended = tokio::select! {
        ended = executor.run(cancel) => Some(ended?),
        () = until_dismissed(&directory, &id) => None,
    };
    match ended {
        Some(ExecutorExit::Stopped) => return Ok(()),
        Some(ExecutorExit::Over(outcome)) => tracing::info!(?outcome, "the restore has finished"),
        None => tracing::warn!("the restore was cleaned up before this node could write its result to the location"),
    }
    if read_local_status(&directory, &id)?.outcome == Some(Outcome::Committed) {
        name_old_data(&site.place.directory(id.as_str()))?;
    }
    reach.forget()?;
    remove_unit(ExecutorKind::Restore.unit()).await?;
    Ok(())
}

/// Until a human wants nothing more to be said of a restore that has ended here. One that has not is never left so.
async fn until_dismissed(directory: &RestoreDirectory, id: &RestoreId) {
    let is_over = || read_local_status(directory, id).is_ok_and(|standing| standing.outcome.is_some());
    while !(directory.root().join(DISMISS).exists() && is_over()) {
        tokio::time::sleep(LOOK_AGAIN).await;
    }
}

pub async fn launch_here(arguments: RestoreRunArguments, kind: ExecutorKind) -> Result<(), HostRestoreError> {
    let RestoreRunArguments { restore, site } = arguments;
    launch_executor(&discover_restore_host(site).await?, kind, &restore).await
}

/// An etcd that was started alone must not come back by itself after a boot: meanwhile the others may have put the old
/// data back. It is started again once it was read that nothing is decided. One that an executor runs itself ended with
/// it.
fn hold_after_a_boot(
    site: &RestoreHost,
    directory: &RestoreDirectory,
    phase: ProtocolPhase,
) -> Result<(), HostRestoreError> {
    let is_alone = match phase {
        ProtocolPhase::Serving | ProtocolPhase::InDoubt => true,
        ProtocolPhase::Staging
        | ProtocolPhase::Gathering
        | ProtocolPhase::Stopping
        | ProtocolPhase::Exchanging
        | ProtocolPhase::Leaving
        | ProtocolPhase::Obeying(_)
        | ProtocolPhase::Over(_) => false,
    };
    if !is_alone || !site.has_static_pods() {
        return Ok(());
    }
    let placed = [vec![site.place.member()], Vec::new()];
    let runs = !processes::find_programs(placed)?.etcd.is_empty();
    if runs { Ok(()) } else { Ok(site.pods(directory).hold()?) }
}

async fn host_control(
    site: &RestoreHost,
    sealed: &SealedOrder,
    store: Arc<dyn ObjectStore>,
    reach: &ExecutorFiles,
) -> Result<MasterHostControl, HostRestoreError> {
    // Without them nothing is staged, and all give up: better than an executor that never begins.
    let identities = read_identities(reach.identity().as_deref()).unwrap_or_else(|error| {
        tracing::warn!(%error,
            "the private key (age identity) of the backup cannot be used, so this node cannot stage it");
        None
    });
    let supply = BackupSource {
        store,
        known: Keyring::of_host(&site.node.state_dir).current().await.known,
        identities,
        tools_dir: site.node.tools_dir.clone(),
        server: site.node.etcd_version().await,
    };
    let safety = (sealed.order.author == site.name).then(|| -> Box<dyn SafetyBackupTaker> {
        Box::new(SafetyUpload {
            node: site.node.clone(),
            location: BackupLocationArguments::of(reach.location(), sealed.order.cluster.clone()),
        })
    });
    MasterHostControl::new(site, sealed.order.clone(), supply, safety).await
}

/// Whether the same would be said to every further try: all masters wait for this one. Other refusals of etcd count
/// once they are repeated, for it refuses in the same way while it looks for a leader.
fn is_refusal(error: &CommandError) -> bool {
    match error {
        CommandError::Refused(_) => true,
        CommandError::Etcd(error) => error.is_denied(),
        CommandError::Backup(error) => {
            error.is_refusal()
                || matches!(
                    error.reason(),
                    Reason::OwnedByAnother
                        | Reason::AccessDenied
                        | Reason::CredentialsMissing
                        | Reason::EncryptionKeyMissing
                        | Reason::NotSupported
                )
        }
        CommandError::Archive(error) => error.exit_code() == 4,
        CommandError::Failed(_)
        | CommandError::TimedOut(_)
        | CommandError::Restore(_)
        | CommandError::Save(_)
        | CommandError::Write(_)
        | CommandError::Output(_) => false,
    }
}

struct SafetyUpload {
    node: LocalMaster,
    location: BackupLocationArguments,
}

#[async_trait]
impl SafetyBackupTaker for SafetyUpload {
    async fn take(&self, stop: &CancellationToken) -> Result<SafetyRecord, HostControlError> {
        let progress = Arc::new(TaskProgress::default());
        let name = |id: &BackupId, object: &mut ManifestObject| object.name = safety_name(id);
        let taken = upload_backup(&self.node, &self.location, name, &progress, stop).await;
        let taken =
            taken.map_err(|error| HostControlError { words: error.to_string(), is_permanent: is_refusal(&error) })?;
        let location = self.location.read_location_file(&self.node.state_dir).ok().map(|file| file.name());
        let backup_id = taken.backup_id.unwrap_or_default();
        Ok(SafetyRecord { backup_id, location, sha256: Some(taken.sha256), encrypted: taken.is_encrypted })
    }
}
