//! `lifeboat backup …`: its verbs, and which code runs each of them.

use std::io::Write;
use std::path::PathBuf;

use lifeboat_archives::archives::{
    ArchiveSelector, DeleteArguments, DescribeArguments, DownloadArguments, ListArguments, PinArguments,
    RetentionArguments, UnpinArguments, VerifyArguments, parse_backup_name, run_delete, run_describe, run_download,
    run_list, run_pin, run_retention, run_unpin, run_verify,
};
use lifeboat_cli::grammar::aliases;
use lifeboat_cli::output::OutputFormat;
use tokio_util::sync::CancellationToken;

use crate::etcd_commands::{CommandError, EtcdBackupArguments, EtcdCommand, InspectArguments, run_node_command};
use crate::open_command::{OpenArguments, run_open};

#[derive(Debug, clap::Subcommand)]
pub enum BackupCommand {
    /// Back up this node's etcd to a location or to a file.
    Create(Box<CreateArguments>),
    /// List the backups in a location, newest first.
    #[command(aliases = aliases::LIST)]
    List(Box<ListArguments>),
    /// Show the details of a backup or of a snapshot file.
    #[command(aliases = aliases::DESCRIBE)]
    Describe(Box<DescribeArguments>),
    /// Read a backup or a snapshot file, and verify its checksums, database structure and content.
    Verify(Box<VerifyArguments>),
    /// Download and verify a backup, and write its etcd snapshot to a file.
    #[command(aliases = aliases::DOWNLOAD)]
    Download(Box<DownloadArguments>),
    /// Permanently delete a backup. A pinned backup cannot be deleted.
    #[command(aliases = aliases::DELETE)]
    Delete(Box<DeleteArguments>),
    /// Protect a backup from deletion until you unpin it.
    #[command(aliases = aliases::PIN)]
    Pin(Box<PinArguments>),
    /// Remove the pin from a backup, so that retention can delete it.
    #[command(aliases = aliases::UNPIN)]
    Unpin(Box<UnpinArguments>),
    /// Open a backup for reading, with a temporary API server that is isolated from the cluster.
    ///
    /// Press Ctrl-C to close the backup. Run the command as root on a control-plane node, or on another machine that
    /// has the etcd and kube-apiserver binaries.
    Open(Box<OpenArguments>),
    /// Show which backups a retention policy keeps. With --apply, delete the others.
    Retention(Box<RetentionArguments>),
}

/// The flags of `etcd backup`, except that the location is optional.
#[derive(Debug, clap::Args)]
#[command(mut_group("to", |target| target.required(false)))]
pub struct CreateArguments {
    /// Name of the new backup, such as before-upgrade [default: generated]
    #[arg(value_name = "NAME", value_parser = parse_backup_name, conflicts_with_all = ["file", "keep_last", "without_leader"])]
    backup_name: Option<String>,
    /// Accepted as in Velero. The command always waits.
    #[arg(short = 'w', long = "wait", hide = true)]
    _wait: bool,
    #[command(flatten)]
    backup: EtcdBackupArguments,
}

pub async fn run_backup_command(
    command: BackupCommand,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), CommandError> {
    match command {
        BackupCommand::Create(arguments) => {
            let CreateArguments { backup_name, mut backup, .. } = *arguments;
            backup.location.backup_name = backup_name;
            run_node_command(EtcdCommand::Backup(Box::new(backup)), out, cancel).await
        }
        BackupCommand::List(arguments) => Ok(run_list(*arguments, out, cancel).await?),
        BackupCommand::Describe(arguments) => match arguments.file.clone() {
            Some(file) => inspect(file, &arguments.which, arguments.output.unwrap_or_default(), out, cancel).await,
            None => Ok(run_describe(*arguments, out, cancel).await?),
        },
        BackupCommand::Verify(arguments) => match arguments.file.clone() {
            Some(file) => inspect(file, &arguments.which, arguments.output.output, out, cancel).await,
            None => Ok(run_verify(*arguments, out, cancel).await?),
        },
        BackupCommand::Download(arguments) => Ok(run_download(*arguments, out, cancel).await?),
        BackupCommand::Delete(arguments) => Ok(run_delete(*arguments, out, cancel).await?),
        BackupCommand::Pin(arguments) => Ok(run_pin(*arguments, out, cancel).await?),
        BackupCommand::Unpin(arguments) => Ok(run_unpin(*arguments, out, cancel).await?),
        BackupCommand::Open(arguments) => run_open(*arguments, out, cancel).await,
        BackupCommand::Retention(arguments) => Ok(run_retention(*arguments, out, cancel).await?),
    }
}

async fn inspect(
    file: PathBuf,
    which: &ArchiveSelector,
    output: OutputFormat,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), CommandError> {
    which.place.refuse_with_file()?;
    run_node_command(EtcdCommand::Inspect(InspectArguments { file, output }), out, cancel).await
}
