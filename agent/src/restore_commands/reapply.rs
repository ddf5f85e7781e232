//! `restore reapply`: re-applies Lifeboat's settings from the old data that a restore left on this node.

use std::io::Write;
use std::path::PathBuf;

use lifeboat_crds::member::LastRestore;
use lifeboat_master::node::{LocalMaster, NodeArguments};
use lifeboat_process::connection::connect;
use lifeboat_recovery::settings::reapply_settings;
use lifeboat_restore::contents::replaced_settings::read_replaced_settings;
use lifeboat_restore::host_restores::HostRestoreError;

use super::restore_selector::RestoreSelector;
use crate::daemon::member::restore_history_of;

/// Flags of `restore reapply`.
#[derive(Debug, clap::Args)]
pub struct ReapplyArguments {
    #[command(flatten)]
    which: RestoreSelector,
    /// Show what would be changed, and change nothing.
    #[arg(long)]
    dry_run: bool,
    /// Kubeconfig of an administrator of the cluster.
    #[arg(long, value_name = "FILE", default_value = "/etc/kubernetes/admin.conf")]
    kubeconfig: PathBuf,
    #[command(flatten)]
    node: NodeArguments,
}

pub async fn run(arguments: ReapplyArguments, out: &mut (dyn Write + Send)) -> Result<(), HostRestoreError> {
    let ReapplyArguments { which, dry_run, kubeconfig, node } = arguments;
    let node = LocalMaster::discover(node).await?;
    let restore = which.name().map(str::to_owned).or_else(|| last_restore(&node));
    let restore = restore.ok_or_else(|| HostRestoreError::Refused("this node has never been restored".to_owned()))?;
    let read = tokio::task::spawn_blocking(move || read_replaced_settings(&node, &restore)).await;
    let settings = read.map_err(|error| HostRestoreError::Failed(error.to_string()))??;
    let connected = connect(Some(&kubeconfig), "lifeboat").await;
    let (client, _) = connected.map_err(|error| HostRestoreError::Refused(error.to_string()))?;
    let report = reapply_settings(&client, &settings, dry_run).await;
    out.write_all(report.text.as_bytes())?;
    if report.is_complete {
        Ok(())
    } else {
        Err(HostRestoreError::Failed("not all settings were re-applied".to_owned()))
    }
}

/// Not the newest old data that is left, which may be months older.
fn last_restore(node: &LocalMaster) -> Option<String> {
    let history = restore_history_of(&node.options, &node.view);
    let mut restores = history.last_ended.into_iter().chain(history.earlier);
    restores.find(|restore| restore.outcome == LastRestore::RESTORED).map(|restore| restore.restore_id)
}
