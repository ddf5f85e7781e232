//! `restore guard`: the guard of this master, installed, overruled, taken away, and what its unit runs.

use std::io::Write;

use lifeboat_archives::archives::{ArchiveLocationArguments, ClusterArchives};
use lifeboat_master::host::guard_directory::{GuardDirectory, GuardRequest, GuardRequester};
use lifeboat_master::node::NodeArguments;
use lifeboat_process::logging::{LogArguments, start_logging};
use lifeboat_restore::cluster::locations::cache_location;
use lifeboat_restore::guard::hold::{ManifestReturn, return_manifests};
use lifeboat_restore::guard::unit::{UNIT, install_guard};
use lifeboat_restore::guard::watch::{GuardState, GuardWatch};
use lifeboat_restore::host_restores::HostRestoreError;
use lifeboat_restore::host_restores::launch::remove_unit;
use lifeboat_restore::host_restores::restore_host::discover_restore_host;
use tokio_util::sync::CancellationToken;

/// The guard of this node.
#[derive(Debug, clap::Subcommand)]
pub enum GuardCommand {
    /// Install the guard on this node, if no agent has installed it. The guard protects a node only if it was installed
    /// before the node went down.
    Install {
        #[command(flatten)]
        place: Box<ArchiveLocationArguments>,
        #[command(flatten)]
        node: Box<NodeArguments>,
    },
    /// Remove the guard. Refused while the guard is keeping etcd stopped on this node.
    Uninstall {
        #[command(flatten)]
        node: Box<NodeArguments>,
    },
    /// Override the guard, and start etcd and the API server with this node's existing data. Use this only if you
    /// reverted all other control-plane nodes to their data from before the restore, for example from VM snapshots.
    Overrule {
        #[command(flatten)]
        node: Box<NodeArguments>,
    },
    /// Write and start the guard's systemd unit. Used internally by the agent.
    #[command(hide = true)]
    Launch {
        #[command(flatten)]
        node: Box<NodeArguments>,
    },
    /// Run the guard; its systemd unit does this. Without systemd, start it before the kubelet.
    #[command(hide = true)]
    Run {
        /// Check once, and exit with 0 if the control plane may run, or with 4 if the guard keeps it stopped.
        #[arg(long)]
        once: bool,
        #[command(flatten)]
        node: Box<NodeArguments>,
    },
}

/// With `run --once` the error says why this master is held.
pub async fn run(
    command: GuardCommand,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), HostRestoreError> {
    match command {
        GuardCommand::Install { mut place, node } => {
            place.use_state_dir(&node.state_dir);
            install(&place, &node, out, cancel).await
        }
        GuardCommand::Uninstall { node } => uninstall(&node, out).await,
        GuardCommand::Overrule { node } => overrule(*node, out).await,
        GuardCommand::Launch { node } => install_guard(&node).await.map(drop),
        GuardCommand::Run { once, node } => guard(once, *node, cancel).await,
    }
}

async fn install(
    place: &ArchiveLocationArguments,
    node: &NodeArguments,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), HostRestoreError> {
    discover_restore_host(node.clone()).await?.need_static_pods()?;
    let cluster = ClusterArchives::open(place, cancel).await?.cluster;
    let location = place.read_location_file()?;
    cache_location(&node.state_dir, &location.name(), &location.portable_files(place.keys())?)?;
    GuardDirectory::below(&node.state_dir).write_request(&GuardRequest { cluster, by: GuardRequester::Hand })?;
    if install_guard(node).await? {
        writeln!(out, "{UNIT} now protects this node")?;
    } else {
        writeln!(
            out,
            "this node has no systemd: make sure that `lifeboat restore guard run` starts before the service that \
             starts etcd"
        )?;
    }
    Ok(())
}

async fn uninstall(node: &NodeArguments, out: &mut (dyn Write + Send)) -> Result<(), HostRestoreError> {
    let directory = GuardDirectory::below(&node.state_dir);
    if let Some(held) = directory.held()? {
        return Err(HostRestoreError::Refused(held.words));
    }
    remove_unit(UNIT).await?;
    directory.remove()?;
    writeln!(out, "the guard was removed from this node; an agent with restores enabled will install it again")?;
    Ok(())
}

async fn overrule(node: NodeArguments, out: &mut (dyn Write + Send)) -> Result<(), HostRestoreError> {
    let directory = GuardDirectory::below(&node.state_dir);
    let Some(held) = directory.held()? else {
        return Err(HostRestoreError::Refused(
            "the guard is not keeping etcd stopped on this node, so there is nothing to overrule".to_owned(),
        ));
    };
    let site = discover_restore_host(node).await?;
    directory.overrule(&held)?;
    let words = match return_manifests(&site, &directory)? {
        ManifestReturn::All => "etcd and the API server start with this node's existing data",
        ManifestReturn::SetUpAnew => {
            "this node was set up again from scratch, so the manifests that the guard had moved were not put back"
        }
    };
    writeln!(out, "{words}")?;
    Ok(())
}

async fn guard(once: bool, node: NodeArguments, cancel: &CancellationToken) -> Result<(), HostRestoreError> {
    lifeboat_process::signals::require_orderly_stop();
    let _ = start_logging(&LogArguments::standard());
    let directory = GuardDirectory::below(&node.state_dir);
    let mut watch = GuardWatch::new(node);
    let standing = if once { watch.look().await? } else { watch.run(cancel).await };
    match standing {
        GuardState::Unwanted => {
            remove_unit(UNIT).await?;
            Ok(directory.remove()?)
        }
        GuardState::Held if once => {
            Err(HostRestoreError::Refused(directory.held()?.map(|held| held.words).unwrap_or_default()))
        }
        GuardState::Held | GuardState::Free | GuardState::Theirs | GuardState::Nothing => Ok(()),
    }
}
