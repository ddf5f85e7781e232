//! What follows a restore on a node: how to undo it, and whether the cluster works. `restore check` repeats the checks.

use std::io::Write;
use std::path::PathBuf;
use std::time::Duration;

use jiff::Timestamp;
use lifeboat_archives::archives::ArchiveLocationArguments;
use lifeboat_crds::cluster_check::{ClusterCheck, ClusterCheckResult};
use lifeboat_crds::member::LastRestore;
use lifeboat_crds::order::RestoreId;
use lifeboat_decisions::cluster_checks::{STARTUP_TIME, is_pending, worst_result};
use lifeboat_master::node::NodeArguments;
use lifeboat_restore::host_restores::HostRestoreError;
use lifeboat_restore::host_restores::restore_host::{RestoreHost, discover_restore_host};
use tokio_util::sync::CancellationToken;

use super::undo::undo_text;
use crate::cluster_checks::{CommandChecks, KubeletAccessRepair, NodeAccess, probe_location};
use crate::daemon::member::restore_history_of;

/// Flags of `restore check`.
#[derive(Debug, clap::Args)]
pub struct RestoreCheckArguments {
    /// Kubeconfig of a cluster administrator. [default: /etc/kubernetes/admin.conf]
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
    #[command(flatten)]
    node: NodeArguments,
}

/// The last lines of `start`, `join` and `undo`. The checks do not change the exit code, which describes the restore.
pub async fn print_outcome(
    host: &RestoreHost,
    id: &RestoreId,
    location: &ArchiveLocationArguments,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), HostRestoreError> {
    write!(out, "\n{}", undo_text(host, id, location))?;
    out.flush()?;
    // A command that joined late discovered the node while its manifests were moved away.
    let rediscovered = discover_restore_host(host.given.clone()).await;
    let host = rediscovered.as_ref().unwrap_or(host);
    let mut checks = checks_after_last_restore(host);
    checks.repair = KubeletAccessRepair::after_restore(&checks.access);
    let has_started_it = host.restore(id).read_order_alone().is_ok_and(|order| order.author == host.name);
    let state_dir = has_started_it.then_some(host.node.state_dir.as_path());
    checks.location = probe_location(&host.name, state_dir, location, cancel).await;
    run_checks(&checks, out, cancel).await.map(drop)
}

pub async fn run_check(
    arguments: RestoreCheckArguments,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), HostRestoreError> {
    let RestoreCheckArguments { kubeconfig, node } = arguments;
    let mut checks = checks_after_last_restore(&discover_restore_host(node).await?);
    if let Some(kubeconfig) = kubeconfig {
        checks.access.kubeconfig = kubeconfig;
    }
    match worst_result(&run_checks(&checks, out, cancel).await?) {
        ClusterCheckResult::Passed => Ok(()),
        ClusterCheckResult::Failed => Err(HostRestoreError::Failed("some checks failed".to_owned())),
        ClusterCheckResult::NotChecked | ClusterCheckResult::Pending => {
            Err(HostRestoreError::Failed("some checks could not be completed".to_owned()))
        }
    }
}

fn checks_after_last_restore(host: &RestoreHost) -> CommandChecks {
    let last = restore_history_of(&host.node.options, &host.node.view).last_ended;
    let restored = last.filter(|last| last.outcome == LastRestore::RESTORED).and_then(|last| Some(last.time?.0));
    let remaining = restored.map(|ended| STARTUP_TIME - Timestamp::now().duration_since(ended));
    let timeout = remaining.and_then(|remaining| Duration::try_from(remaining.min(STARTUP_TIME)).ok());
    let (access, timeout) = (NodeAccess::of(host), timeout.unwrap_or_default());
    CommandChecks { access, restored, timeout, location: None, repair: KubeletAccessRepair::default() }
}

async fn run_checks(
    checks: &CommandChecks,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<Vec<ClusterCheck>, HostRestoreError> {
    Ok(checks.run(|_, checks| is_pending(checks), out, cancel).await?.1)
}
