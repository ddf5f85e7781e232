//! The arguments of `backup`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use lifeboat_cli::confirm::Confirmation;
use lifeboat_cli::grammar::aliases;
use lifeboat_cli::selector::BackupSelector;
use lifeboat_cli::time::parse_duration;

use super::{DiffArguments, OutputArguments};
use crate::download;

#[derive(Debug, Subcommand)]
pub enum BackupCommand {
    /// Back up etcd now.
    ///
    /// By default, this runs a schedule, and that schedule's retention deletes the backup later. If you specify NAME or
    /// --location, the backup is kept until you delete it. It is also kept if no schedule can be run.
    Create(CreateBackupArguments),
    /// List backups, newest first.
    #[command(aliases = aliases::LIST)]
    List(ListBackupsArguments),
    /// Show a backup's details, failed attempts and events.
    #[command(aliases = aliases::DESCRIBE)]
    Describe {
        #[command(flatten)]
        selector: BackupSelector,
        #[command(flatten)]
        output: OutputArguments,
    },
    /// Check that a stored backup is intact. An agent reads the whole backup from its location.
    Verify(download::VerifyArguments),
    /// Download a backup as an etcd snapshot file. The file contains every Secret of the cluster.
    #[command(aliases = aliases::DOWNLOAD)]
    Download(download::DownloadArguments),
    /// Permanently delete a backup from its location. Shows the plan and asks for confirmation.
    ///
    /// With --yes, specify the backup by its name or ID.
    #[command(aliases = aliases::DELETE)]
    Delete {
        #[command(flatten)]
        selector: BackupSelector,
        #[command(flatten)]
        confirmation: Confirmation,
    },
    /// Protect a backup from deletion, by retention or by any command, until you unpin it.
    #[command(aliases = aliases::PIN)]
    Pin(PinBackupArguments),
    /// Remove the pin from a backup, so that its schedule's retention applies again.
    #[command(aliases = aliases::UNPIN)]
    Unpin(BackupSelector),
    /// Browse a backup with kubectl: an agent runs a read-only API server on a copy of it.
    ///
    /// The backup is closed when you press Ctrl-C, or after the time set with --for.
    Open(OpenBackupArguments),
    /// Show which objects were added, changed or deleted since a backup.
    ///
    /// Compares the backup with the running cluster, or with a second backup. An object that is shown as deleted exists
    /// in the backup but not in the later state. To bring deleted objects back, use `kubectl lifeboat recover`.
    Diff(DiffArguments),
}

#[derive(Debug, Default, Args)]
pub struct CreateBackupArguments {
    /// Name for the backup. [default: generated]
    pub name: Option<String>,
    /// Use the location and the settings of this schedule. If there is exactly one schedule, it is the default.
    #[arg(long, value_name = "NAME", alias = "from-schedule")]
    pub schedule: Option<String>,
    /// Store the backup in this location. [default: the schedule's location, or the only location]
    #[arg(long, value_name = "NAME", alias = "storage-location")]
    pub location: Option<String>,
    /// Show progress, and wait until the backup is complete (exit code 0) or has failed (exit code 1).
    #[arg(short, long)]
    pub wait: bool,
}

#[derive(Debug, Args)]
pub struct ListBackupsArguments {
    /// Show only the backup with this name or ID, or `latest`.
    #[arg(value_name = "NAME")]
    pub backup: Option<String>,
    /// List only the backups of this schedule.
    #[arg(long, value_name = "NAME", alias = "from-schedule")]
    pub schedule: Option<String>,
    #[command(flatten)]
    pub output: OutputArguments,
}

#[derive(Debug, Args)]
pub struct ReleasedListArguments {
    /// List only the backups of this schedule.
    pub schedule: Option<String>,
    #[command(flatten)]
    pub output: OutputArguments,
}

#[derive(Debug, Args)]
pub struct PinBackupArguments {
    #[command(flatten)]
    pub selector: BackupSelector,
    /// Why the backup is pinned. The reason is shown in the list of backups. [default: your user name and the date]
    #[arg(short, long, value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub reason: Option<String>,
}

#[derive(Clone, Debug, Args)]
pub struct OpenBackupArguments {
    #[command(flatten)]
    pub selector: BackupSelector,
    /// Close the backup after this duration, such as 90m.
    #[arg(long = "for", value_name = "DURATION", default_value = "1h", value_parser = parse_lifetime)]
    pub lifetime: Duration,
    /// Private key file (from `age-keygen`) that decrypts the backup. The key is never written to a disk in the
    /// cluster.
    #[arg(long, value_name = "FILE", env = "LIFEBOAT_IDENTITY")]
    pub identity: Option<PathBuf>,
    /// Control-plane node that opens the backup. [default: a node that is not the etcd leader]
    #[arg(long = "node", alias = "master", value_name = "NODE")]
    pub master: Option<String>,
}

fn parse_lifetime(text: &str) -> Result<Duration, String> {
    let lifetime = parse_duration(text)?;
    let allowed = Duration::from_secs(60)..=Duration::from_secs(86_400);
    allowed.contains(&lifetime).then_some(lifetime).ok_or_else(|| "the duration must be between 1m and 24h".to_owned())
}
