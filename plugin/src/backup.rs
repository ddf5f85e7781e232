//! `backup`: one module for each verb, and what they share.

mod create;
mod delete;
mod describe;
pub mod list;
pub mod pin;
pub mod run;
pub mod selection;

use crate::cli::{BackupCommand, ConnectionArguments, Spelling};
use crate::cluster::ClusterConnection;
use crate::difference::run_diff;
use crate::download;
use crate::failure::CommandFailure;
use crate::open::run_open;
use crate::output::CommandAnswer;
use selection::{BackupPurpose, connect_to_backup};

pub async fn run_backup_command(
    connection: &ConnectionArguments,
    command: BackupCommand,
    width: usize,
) -> Result<CommandAnswer, CommandFailure> {
    let installed = async || ClusterConnection::connect(connection).await;
    match command {
        BackupCommand::Create(arguments) => create::run_create(&installed().await?, &arguments).await,
        BackupCommand::List(arguments) => list::run_list(&installed().await?, &arguments).await,
        BackupCommand::Describe { selector, output } => {
            let (cluster, backup) = connect_to_backup(connection, &selector, BackupPurpose::Use).await?;
            describe::run_describe(&cluster, &backup, output, width).await
        }
        BackupCommand::Verify(arguments) => {
            let (cluster, backup) = connect_to_backup(connection, &arguments.selector, BackupPurpose::Verify).await?;
            download::run_verify(&cluster, &backup, &arguments).await
        }
        BackupCommand::Download(arguments) => {
            let (cluster, backup) = connect_to_backup(connection, &arguments.selector, BackupPurpose::Use).await?;
            download::run_download(&cluster, &backup, &arguments).await
        }
        BackupCommand::Delete { selector, confirmation } => {
            delete::run_delete(connection, &selector, confirmation, width).await
        }
        BackupCommand::Pin(arguments) => pin::run_pin(connection, &arguments, Spelling::Current).await,
        BackupCommand::Unpin(selector) => pin::run_unpin(connection, &selector, Spelling::Current).await,
        BackupCommand::Open(arguments) => run_open(connection, &arguments, Spelling::Current).await,
        BackupCommand::Diff(arguments) => run_diff(connection, arguments, Spelling::Current, width).await,
    }
}

#[cfg(test)]
mod tests {
    use lifeboat_crds::EtcdBackup;
    use serde_json::{Value, json};

    pub const ID: &str = "20261124-110000-0a1b2c3d";

    /// A backup in location `l`. Each condition is a type and whether it is true.
    pub fn backup(mut metadata: Value, conditions: &[(&str, bool)], mut status: Value) -> EtcdBackup {
        let condition = |(type_, is_true): &(&str, bool)| {
            json!({"type": type_, "status": if *is_true { "True" } else { "False" }, "reason": "ArchiveMissing",
                "message": "audit", "lastTransitionTime": "2026-11-24T11:00:00Z"})
        };
        status["conditions"] = conditions.iter().map(condition).collect();
        status["backupId"] = ID.into();
        metadata["name"] = "b".into();
        serde_json::from_value(json!({"apiVersion": lifeboat_crds::API_VERSION, "kind": "EtcdBackup",
            "metadata": metadata, "spec": {"locationRef": {"name": "l"}}, "status": status}))
        .unwrap()
    }
}
