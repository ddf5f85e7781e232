//! `lifeboat etcd …` and `lifeboat etcd-pod install|uninstall`: the administrator's tools on a master. No API server,
//! no operator.
//!
//! Reads the host and its etcd and leaves files in etcd's data volume, which etcd's supervisor or Kublr's own pod
//! obeys. Two change more: `restore --perform` puts restored data in the place of the old, with etcd stopped by whoever
//! calls; `etcd-pod` changes etcd's manifest. Nothing is started or stopped here but by the kubelet that follows it.
//! Exit codes: 0 done, 1 failed, 2 usage, 3 timed out but work goes on, 4 refused and nothing changed.

mod backup;
mod backup_report;
pub mod file_check;
mod file_kind;
mod followed_manifests;
mod inspect;
mod kublr_result;
mod order_file;
mod output;
mod pod;
pub mod reinitialize;
mod restore;
pub mod staging;
mod status;
mod upload;

use std::io::Write;

use lifeboat_archives::archives::ArchiveError;
use lifeboat_archives::backup::BackupError;
use lifeboat_archives::partial_file::PartialFileError;
use lifeboat_archives::snapshot_file::SaveError;
use lifeboat_etcd::error::EtcdError;
use lifeboat_master::data_volume::error::DataVolumeError;
use lifeboat_master::host::crashsafe::FileWriteError;
use lifeboat_master::node::NodeError;
use lifeboat_restore::file::error::FileRestoreError;
use lifeboat_restore::host_restores::HostRestoreError;
use tokio_util::sync::CancellationToken;

pub use self::backup::EtcdBackupArguments;
pub use self::file_check::check_kind;
pub use self::inspect::InspectArguments;
pub use self::output::{OutputFormat, print_report, printable};
pub use self::pod::{EtcdPodAction, run_pod_action};
pub use self::restore::parse_member;
pub use self::upload::{BackupLocationArguments, fetch_cluster_uid, upload_backup};
use crate::etcd_pod::after_start::AfterStartError;

/// Back up and restore this node's etcd, without an API server.
#[derive(Debug, clap::Subcommand)]
pub enum EtcdCommand {
    /// Save a snapshot of this node's etcd to a file or a location, and verify it.
    Backup(Box<backup::EtcdBackupArguments>),
    /// Restore this node's etcd from a file. Stop etcd first, and use the same snapshot and restore request
    /// (FILE.order) on every control-plane node.
    Restore(restore::EtcdRestoreArguments),
    /// Show what a backup file contains, and whether it can be restored. Works on any machine.
    Inspect(inspect::InspectArguments),
    /// Repair this node's etcd member without asking for confirmation. The same as `lifeboat member repair`.
    #[command(hide = true)]
    Reinitialize(reinitialize::ReinitializeArguments),
    /// Show whether etcd is running on this node, how it is configured, and the last restore.
    Status(status::EtcdStatusArguments),
    /// Show the etcd settings that were detected on this node, and where each was found. Does not contact etcd.
    Validate(status::EtcdStatusArguments),
}

#[derive(Debug, thiserror::Error)]
pub enum CommandError {
    /// It is refused; nothing was changed.
    #[error("{0}")]
    Refused(String),
    #[error("{0}")]
    Failed(String),
    /// It goes on, and is not waited for any longer.
    #[error("{0}")]
    TimedOut(String),
    #[error(transparent)]
    Restore(#[from] FileRestoreError),
    #[error(transparent)]
    Save(#[from] SaveError),
    #[error(transparent)]
    Archive(Box<ArchiveError>),
    #[error(transparent)]
    Backup(#[from] Box<BackupError>),
    #[error(transparent)]
    Etcd(#[from] EtcdError),
    #[error(transparent)]
    Write(#[from] FileWriteError),
    #[error("cannot write the output: {0}")]
    Output(#[from] std::io::Error),
}

impl From<DataVolumeError> for CommandError {
    fn from(error: DataVolumeError) -> Self {
        Self::Restore(error.into())
    }
}

impl From<AfterStartError> for CommandError {
    fn from(error: AfterStartError) -> Self {
        match error {
            AfterStartError::NotRestored | AfterStartError::OtherCluster { .. } | AfterStartError::RaisedSince => {
                Self::Refused(error.to_string())
            }
            AfterStartError::Etcd(error) => Self::Etcd(error),
            AfterStartError::Write(error) => Self::Write(error),
        }
    }
}

impl From<ArchiveError> for CommandError {
    fn from(error: ArchiveError) -> Self {
        Self::Archive(Box::new(error))
    }
}

impl From<NodeError> for CommandError {
    fn from(error: NodeError) -> Self {
        match error {
            NodeError::Refused(words) => Self::Refused(words),
            NodeError::Failed(words) => Self::Failed(words),
            NodeError::Etcd(error) => Self::Etcd(error),
        }
    }
}

impl From<HostRestoreError> for CommandError {
    fn from(error: HostRestoreError) -> Self {
        match error {
            HostRestoreError::Node(error) => error.into(),
            HostRestoreError::Volume(error) => error.into(),
            HostRestoreError::Refused(words) => Self::Refused(words),
            HostRestoreError::GoesOn(words) => Self::TimedOut(words),
            other => Self::Failed(other.to_string()),
        }
    }
}

impl CommandError {
    /// Appends the doctor's advice, and keeps the exit code.
    pub fn with_advice(self, advice: Option<String>) -> Self {
        let Some(advice) = advice else { return self };
        let message = format!("{self}\n\n{advice}");
        match self.exit_code() {
            3 => Self::TimedOut(message),
            4 => Self::Refused(message),
            _ => Self::Failed(message),
        }
    }

    pub fn exit_code(&self) -> u8 {
        match self {
            Self::Archive(error) => error.exit_code(),
            Self::Backup(error) if error.is_refusal() => 4,
            Self::Backup(_) => 1,
            Self::Refused(_) => 4,
            Self::Restore(error) if error.is_refusal() => 4,
            Self::Save(SaveError::File(
                PartialFileError::Exists(_) | PartialFileError::Busy(_) | PartialFileError::NoSpace { .. },
            )) => 4,
            Self::Etcd(error) | Self::Save(SaveError::Etcd(error)) if error.is_denied() => 4,
            Self::TimedOut(_) => 3,
            Self::Failed(_) | Self::Restore(_) | Self::Save(_) | Self::Etcd(_) | Self::Write(_) | Self::Output(_) => 1,
        }
    }
}

pub async fn run_node_command(
    command: EtcdCommand,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), CommandError> {
    match command {
        EtcdCommand::Backup(arguments) => backup::run(*arguments, out, cancel).await,
        EtcdCommand::Restore(arguments) => restore::run(arguments, out, cancel).await,
        EtcdCommand::Inspect(arguments) => inspect::run(arguments, out, cancel).await,
        EtcdCommand::Reinitialize(arguments) => reinitialize::run(arguments, out, cancel).await,
        EtcdCommand::Status(arguments) => status::run(arguments, status::StatusDepth::Whole, out).await,
        EtcdCommand::Validate(arguments) => status::run(arguments, status::StatusDepth::Files, out).await,
    }
}

#[cfg(test)]
mod kept_files_tests;
#[cfg(test)]
mod schema_tests;
#[cfg(test)]
mod typed_tests;

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::cli::{LifeboatCli, LifeboatCommand};

    #[tokio::test]
    async fn where_no_etcd_is_found_every_command_is_refused_and_changes_nothing() {
        let root = tempfile::tempdir().unwrap();
        let place = format!("--host-root={}", root.path().display());
        for words in [&["reinitialize", "--wait"][..], &["restore", "--status"], &["backup", "--file", "/x.db"]] {
            let line = ["lifeboat", "etcd"].iter().chain(words).copied().chain([place.as_str()]);
            let LifeboatCommand::Etcd(command) = LifeboatCli::try_parse_from(line).unwrap().command else {
                panic!("{words:?}")
            };
            let error = run_node_command(*command, &mut Vec::new(), &CancellationToken::new()).await.unwrap_err();
            assert_eq!(error.exit_code(), 4, "{error}");
            assert_eq!(std::fs::read_dir(root.path()).unwrap().count(), 0, "{words:?}");
        }
    }
}
