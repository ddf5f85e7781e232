//! Watches the executor of this master until its restore is over, and says what it does.

use std::io::Write;
use std::time::Duration;

use lifeboat_crds::mark::Outcome;
use lifeboat_crds::order::RestoreId;
use lifeboat_master::node::NodeArguments;
use lifeboat_master::waits::LOOK_OFTEN;
use lifeboat_restore::file::outcome::FileRestorePhase;
use lifeboat_restore::host_restores::HostRestoreError;
use lifeboat_restore::host_restores::launch::{is_running, log_of};
use lifeboat_restore::host_restores::local_status::read_local_status;
use lifeboat_restore::host_restores::progress::ExecutorProgress;
use lifeboat_restore::host_restores::restore_host::{RestoreHost, discover_restore_host};
use tokio_util::sync::CancellationToken;

use super::list::{NodeRestore, choose_restore};
use super::restore_selector::{RestoreSelector, no_such_restore};
use crate::file_restore::RestoreActivity;

/// An executor that was just asked for may need so long to take its lock.
const STARTS: Duration = Duration::from_secs(10);

#[derive(Debug, clap::Args)]
pub struct WatchArguments {
    #[command(flatten)]
    which: RestoreSelector,
    #[command(flatten)]
    node: NodeArguments,
}

pub async fn run_watch(
    arguments: WatchArguments,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), HostRestoreError> {
    let WatchArguments { which, node } = arguments;
    if let Some(activity) = RestoreActivity::read(&node).await?
        && which.name().is_none_or(|name| activity.has_name(name))
    {
        return activity.watch(out, cancel).await;
    }
    let host = discover_restore_host(node).await?;
    let Some(restore) = choose_restore(&host, which.name())? else { return Err(no_such_restore(which.name())) };
    match restore {
        NodeRestore::FromLocation(restore) => follow_restore(&host, &restore.restore_id, out, cancel).await,
        NodeRestore::FromFile(result) => match result.state {
            FileRestorePhase::Restored => Ok(writeln!(out, "{}: restored from a file", host.name)?),
            FileRestorePhase::Failed | FileRestorePhase::Aborted => Err(HostRestoreError::Failed(result.message)),
            FileRestorePhase::Staging | FileRestorePhase::Swapping => Err(HostRestoreError::GoesOn(result.message)),
        },
    }
}

/// Fails where the old data was put back, nobody waits any more, or the executor is gone before the end.
pub async fn follow_restore(
    site: &RestoreHost,
    id: &RestoreId,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), HostRestoreError> {
    let directory = site.restore(id);
    let mut shown = None;
    let mut away = Duration::ZERO;
    loop {
        let progress = ExecutorProgress::read(directory.root());
        if progress != shown {
            if let Some(progress) = &progress {
                writeln!(out, "{}: {}", site.name, progress.words())?;
            }
            shown = progress;
        }
        let standing = read_local_status(&directory, id)?;
        match standing.outcome {
            Some(Outcome::Committed) => {
                writeln!(out, "{}: restored", site.name)?;
                writeln!(
                    out,
                    "The old data is kept on this node. To remove it, run `lifeboat restore cleanup {id}`. \
                     Do this before the next `kubeadm upgrade`, which copies etcd's whole data directory to the root \
                     disk"
                )?;
                return Ok(());
            }
            Some(Outcome::RolledBack) => {
                let why = standing.why.map(|why| format!(": {why}")).unwrap_or_default();
                return Err(HostRestoreError::Failed(format!(
                    "the restore was rolled back, and the old data is in place{why}"
                )));
            }
            None => {}
        }
        away = if is_running(directory.root())? { Duration::ZERO } else { away + LOOK_OFTEN };
        if away > STARTS {
            return Err(HostRestoreError::Failed(format!(
                "the restore's executor on this node has stopped. For its log, see {}. To continue the restore, run \
                 `lifeboat restore join`",
                log_of(&directory)
            )));
        }
        tokio::select! {
            () = cancel.cancelled() => {
                return Err(HostRestoreError::GoesOn(
                    "the restore continues in the background; follow it with `lifeboat restore watch`, or cancel it \
                     with `lifeboat restore cancel`".to_owned(),
                ));
            }
            () = tokio::time::sleep(LOOK_OFTEN) => {}
        }
    }
}
