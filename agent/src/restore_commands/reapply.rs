//! `restore reapply`: re-applies Lifeboat's settings from the old data that a restore left on this node.

use std::io::Write;
use std::path::PathBuf;

use lifeboat_master::node::{LocalMaster, NodeArguments};
use lifeboat_process::connection::connect;
use lifeboat_recovery::settings::reapply_settings;
use lifeboat_restore::contents::replaced_settings::read_replaced_settings;
use lifeboat_restore::host_restores::HostRestoreError;

/// Flags of `restore reapply`.
#[derive(Debug, clap::Args)]
pub struct ReapplyArguments {
    /// ID of the restore, as `lifeboat restore cleanup` lists it. [default: the last restore]
    #[arg(long, value_name = "ID")]
    restore: Option<String>,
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
    let ReapplyArguments { restore, dry_run, kubeconfig, node } = arguments;
    let node = LocalMaster::discover(node).await?;
    let read = tokio::task::spawn_blocking(move || read_replaced_settings(&node, restore.as_deref())).await;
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
