//! The command line (docs/reference/command-line.md). No I/O.

mod backup;
mod elsewhere;
mod objects;
mod partial_restore;
mod restore;
mod spellings;
#[cfg(test)]
mod tests;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Parser, Subcommand};
use clap_complete::Shell;
use lifeboat_cli::confirm::Confirmation;
use lifeboat_cli::grammar::aliases;
pub use lifeboat_cli::output::OutputArguments;
use lifeboat_cli::selector::BackupSelector;
use lifeboat_cli::time::parse_seconds;

use crate::connection::ConnectionCache;
pub use backup::{
    BackupCommand, CreateBackupArguments, ListBackupsArguments, OpenBackupArguments, PinBackupArguments,
    ReleasedListArguments,
};
pub use objects::{DiffArguments, ObjectSelection, RecoverArguments};
pub use partial_restore::{backup_words, recover_instead};
pub use restore::{
    ApproveRestoreArguments, FollowArguments, PlanRestoreArguments, PluginRestoreCommand, RestoreArguments, SecretKey,
    UndoRestoreArguments,
};
pub use spellings::{Invocation, ReleasedReading, Spelling};

const EXIT_CODES: &str = "Exit codes: 0 done, or healthy; 1 failed, refused, or not healthy (if a permission is \
    missing, the error names it); 2 invalid command line.";

/// Back up and restore this cluster's etcd, and check the health of its backups.
///
/// The plugin uses your own permissions. If a permission is missing, the error names it.
#[derive(Debug, Parser)]
#[command(
    name = "kubectl-lifeboat",
    bin_name = "kubectl lifeboat",
    version,
    arg_required_else_help = true,
    after_help = EXIT_CODES
)]
pub struct PluginCli {
    /// How to reach the cluster.
    #[command(flatten)]
    pub connection: ConnectionArguments,
    /// What to do.
    #[command(subcommand)]
    pub command: PluginCommand,
}

/// How to reach the cluster, as kubectl has it.
#[derive(Clone, Debug, Default, Args)]
pub struct ConnectionArguments {
    /// Namespace of the Lifeboat installation. [default: detected]
    #[arg(short, long, global = true, help_heading = "Cluster")]
    pub namespace: Option<String>,
    /// Name of the kubeconfig context to use.
    #[arg(long, global = true, help_heading = "Cluster")]
    pub context: Option<String>,
    /// Path to the kubeconfig file, instead of `$KUBECONFIG` or `~/.kube/config`.
    #[arg(long, global = true, value_name = "FILE", help_heading = "Cluster")]
    pub kubeconfig: Option<PathBuf>,
    /// How long to wait for the first response of a slow API server, up to 1m. [default: 4s]
    #[arg(long, global = true, value_name = "DURATION", help_heading = "Cluster", value_parser = parse_timeout)]
    pub request_timeout: Option<Duration>,
    #[arg(skip)]
    pub cache: ConnectionCache,
}

impl ConnectionArguments {
    /// The flags that a suggested command needs to reach the same cluster, each after a space.
    pub fn cluster_flags(&self) -> String {
        let kubeconfig = self.kubeconfig.as_ref().map(|path| path.display().to_string());
        let flags = [("--kubeconfig", kubeconfig), ("--context", self.context.clone())].into_iter();
        flags.filter_map(|(flag, value)| Some(format!(" {flag} {}", elsewhere::shell_word(&value?)))).collect()
    }
}

/// The longest time that any request may take.
pub const LONGEST_REQUEST: Duration = Duration::from_secs(60);

/// As in kubectl, 0 means as long as possible.
fn parse_timeout(text: &str) -> Result<Duration, String> {
    let timeout = Duration::from_secs(parse_seconds(text)?);
    Ok(if timeout.is_zero() { LONGEST_REQUEST } else { timeout.min(LONGEST_REQUEST) })
}

#[derive(Debug, Subcommand)]
pub enum PluginCommand {
    /// Show a summary of Lifeboat's health, and how to fix any problems.
    Status(OutputArguments),
    /// Check the operator, agents, certificates, clocks, disk space, locations and your permissions, and suggest fixes.
    Doctor(OutputArguments),
    /// Create, list, verify, download and delete backups.
    #[command(subcommand, aliases = aliases::BACKUP)]
    Backup(BackupCommand),
    /// List, pause and run backup schedules.
    #[command(subcommand, aliases = aliases::SCHEDULE)]
    Schedule(ScheduleCommand),
    /// Show the locations in which backups are stored.
    #[command(subcommand, aliases = aliases::LOCATION)]
    Location(LocationCommand),
    /// Restore etcd on all control-plane nodes from a backup. Nothing changes until you approve a plan.
    #[command(subcommand, aliases = aliases::RESTORE)]
    Restore(PluginRestoreCommand),
    /// Recover objects from a backup into the running cluster. Shows the plan and asks for confirmation.
    ///
    /// Objects that were deleted since the backup come back. Existing objects are not overwritten unless you add
    /// --replace. Select a whole namespace with -n, individual objects with KIND/NAME, or objects by label with -l.
    ///
    /// The backup is pinned first. If an object was not created, for example because its namespace is still being
    /// deleted, fix the cause and run the command again. The output of -o includes the values of Secrets.
    Recover(RecoverArguments),
    /// List the etcd members, or repair one.
    #[command(subcommand, aliases = aliases::MEMBER)]
    Member(MemberCommand),
    /// Collect Lifeboat's objects, events and logs in a .tar.gz file for a bug report. Secrets are never read.
    Report {
        /// File to write. An existing file is not overwritten. [default: lifeboat-report-TIME.tar.gz]
        #[arg(short, long)]
        file: Option<PathBuf>,
    },
    /// Show the versions of this plugin, the operator and the agents.
    Version {
        /// Show only the version of this plugin, without contacting the cluster.
        #[arg(long)]
        client: bool,
        #[command(flatten)]
        output: OutputArguments,
    },
    /// Print a shell completion script. Example: `source <(kubectl-lifeboat completion bash)`.
    ///
    /// The script completes `kubectl-lifeboat`. To complete `kubectl lifeboat`, kubectl runs a binary with a different
    /// name. Create it as a link: `ln -s "$(command -v kubectl-lifeboat)" /usr/local/bin/kubectl_complete-lifeboat`
    Completion {
        /// Shell to print the script for.
        shell: Shell,
    },
    // The spellings of release 0.2. `backup [SCHEDULE]` is in `spellings`.
    #[command(hide = true)]
    List(ReleasedListArguments),
    #[command(hide = true)]
    Pin(PinBackupArguments),
    #[command(hide = true)]
    Unpin(BackupSelector),
    #[command(hide = true)]
    Open(OpenBackupArguments),
    #[command(hide = true)]
    Diff(DiffArguments),
}

#[derive(Debug, Subcommand)]
pub enum ScheduleCommand {
    /// List the schedules, with their last and next backup.
    #[command(aliases = aliases::LIST)]
    List {
        /// Show only the schedule with this name.
        schedule: Option<String>,
        #[command(flatten)]
        output: OutputArguments,
    },
    /// Show a schedule's settings, retention, conditions and events.
    #[command(aliases = aliases::DESCRIBE)]
    Describe {
        /// Name of the schedule. Optional if there is only one.
        schedule: Option<String>,
        #[command(flatten)]
        output: OutputArguments,
    },
    /// Stop a schedule from starting backups. A backup that is running continues.
    #[command(aliases = aliases::PAUSE)]
    Pause {
        /// Name of the schedule. Optional if there is only one.
        schedule: Option<String>,
    },
    /// Let a paused schedule start backups again.
    #[command(aliases = aliases::RESUME)]
    Resume {
        /// Name of the schedule. Optional if there is only one.
        schedule: Option<String>,
    },
    /// Run a schedule now, even if it is paused.
    #[command(aliases = aliases::RUN)]
    Run(RunScheduleArguments),
}

#[derive(Clone, Debug, Default, Args)]
pub struct RunScheduleArguments {
    /// Name of the schedule. Optional if there is only one.
    pub schedule: Option<String>,
    /// Show progress, and wait until the backup is complete (exit code 0) or has failed (exit code 1).
    #[arg(short, long)]
    pub wait: bool,
    /// Typed as `backup NAME`, so that the name may be a mistyped verb.
    #[arg(skip)]
    pub is_backup_spelling: bool,
}

#[derive(Debug, Subcommand)]
pub enum LocationCommand {
    /// List the locations, and whether they are available.
    #[command(aliases = aliases::LIST)]
    List {
        /// Show only the location with this name.
        location: Option<String>,
        #[command(flatten)]
        output: OutputArguments,
    },
    /// Show a location's settings, conditions and events.
    #[command(aliases = aliases::DESCRIBE)]
    Describe {
        /// Name of the location. Optional if there is only one.
        location: Option<String>,
        #[command(flatten)]
        output: OutputArguments,
    },
}

#[derive(Debug, Subcommand)]
pub enum MemberCommand {
    /// List the etcd members, as their agents report them.
    #[command(aliases = aliases::LIST)]
    List(OutputArguments),
    /// Replace the data of one etcd member with a copy from the other members. No backup is needed.
    ///
    /// All other members must be healthy. Shows the plan, asks for confirmation, and follows the repair.
    Repair {
        /// The control-plane node whose etcd data is replaced.
        node: String,
        #[command(flatten)]
        confirmation: Confirmation,
        #[command(flatten)]
        follow: FollowArguments,
    },
}
