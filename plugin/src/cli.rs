//! The command line. No I/O; what a command does is its own room's business.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Parser, Subcommand, ValueEnum};
use clap_complete::Shell;
use jiff::{SignedDuration, Timestamp};

use crate::failure::CommandFailure;

/// Exit codes, as `--help` and the reference page tell them.
pub const EXIT_CODES: &str = "Exit codes: 0 done, or healthy; 1 failed, refused, or not healthy (if a permission is \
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
}

/// What to do.
#[derive(Debug, Subcommand)]
pub enum PluginCommand {
    /// Show a summary of Lifeboat's health, and how to fix any problems.
    Status(OutputArguments),
    /// Run a schedule now, even if it is suspended.
    Backup(BackupNowArguments),
    /// List backups, newest first.
    List(ListArguments),
    /// Protect a backup from deletion, by retention or by any command, until you unpin it.
    Pin(PinBackupArguments),
    /// Remove the pin from a backup, so that its schedule's retention applies again.
    Unpin {
        /// Name of the EtcdBackup.
        backup: String,
    },
    /// Restore etcd on all control-plane nodes, or repair one member. Nothing changes until you approve a plan.
    #[command(subcommand)]
    Restore(PluginRestoreCommand),
    /// Browse a backup with kubectl: an agent runs a read-only API server on a copy of it.
    ///
    /// The backup is closed when you press Ctrl-C, or after the time set with --for.
    Open(OpenBackupArguments),
    /// Show which objects were added, changed or deleted since a backup.
    ///
    /// Compares the backup with the running cluster, or with a second backup. An object that is shown as deleted exists
    /// in the backup but not in the later state. To bring deleted objects back, use `kubectl lifeboat recover`.
    Diff(DiffArguments),
    /// Recover objects from a backup into the running cluster. Shows the plan; add --yes to apply it.
    ///
    /// Objects that were deleted since the backup come back. Existing objects are not overwritten unless you add
    /// --replace. Select a whole namespace with -n, individual objects with KIND/NAME, or objects by label with -l.
    ///
    /// The backup is pinned first. If some objects were rejected or had to wait, run the command again. The output of
    /// -o includes the values of Secrets.
    Recover(RecoverArguments),
    /// Check the operator, agents, certificates, clocks, disk space, locations and your permissions, and suggest fixes.
    Doctor(OutputArguments),
    /// Collect Lifeboat's objects, events and logs in a .tar.gz file for a bug report. Secrets are never read.
    Report {
        /// File to write. An existing file is not overwritten. [default: lifeboat-report-TIME.tar.gz]
        #[arg(short, long)]
        file: Option<PathBuf>,
    },
    /// Print a shell completion script. Example: `source <(kubectl-lifeboat completion bash)`.
    ///
    /// The script completes `kubectl-lifeboat`. To complete `kubectl lifeboat`, kubectl runs a binary with a different
    /// name. Create it as a link: `ln -s "$(command -v kubectl-lifeboat)" /usr/local/bin/kubectl_complete-lifeboat`
    Completion {
        /// Shell to print the script for.
        shell: Shell,
    },
}

/// How to show it.
#[derive(Clone, Copy, Debug, Default, Args)]
pub struct OutputArguments {
    /// Print machine-readable output in this format.
    #[arg(short, long, value_name = "FORMAT")]
    pub output: Option<PluginOutputFormat>,
}

/// A format for programs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum PluginOutputFormat {
    /// JSON.
    Json,
    /// YAML.
    Yaml,
}

/// Which schedule is to run.
#[derive(Debug, Args)]
pub struct BackupNowArguments {
    /// Name of the EtcdBackupSchedule. Optional if there is only one.
    pub schedule: Option<String>,
    /// Show progress, and wait until the backup is complete (exit code 0) or has failed (exit code 1).
    #[arg(short, long)]
    pub wait: bool,
}

/// Which backups are listed.
#[derive(Debug, Args)]
pub struct ListArguments {
    /// List only the backups of this schedule.
    pub schedule: Option<String>,
    /// How to show them.
    #[command(flatten)]
    pub output: OutputArguments,
}

/// Which backup is kept, and why.
#[derive(Debug, Args)]
pub struct PinBackupArguments {
    /// Name of the EtcdBackup.
    pub backup: String,
    /// Why the backup is pinned. The reason is shown in the list of backups.
    #[arg(short, long, value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub reason: String,
}

/// A restore, step by step.
#[derive(Debug, Subcommand)]
pub enum PluginRestoreCommand {
    /// Request a restore and show its plan, or show the plan of an existing restore. Does not start the restore.
    Plan(Box<PlanRestoreArguments>),
    /// Approve a plan, which starts the restore.
    Approve {
        /// Name of the EtcdRestore.
        restore: String,
        /// Approval code of the plan that you reviewed. If the plan changes, its code changes too. Without this flag,
        /// the command shows the plan and asks for confirmation.
        #[arg(long)]
        code: Option<String>,
    },
    /// Follow a restore until it finishes, even while the API server is down.
    Watch {
        /// Name of the EtcdRestore. [default: the newest]
        restore: Option<String>,
    },
    /// Cancel a restore. This has no effect if the nodes have already committed to the restored data.
    Cancel {
        /// Name of the EtcdRestore.
        restore: String,
    },
    /// Re-apply Lifeboat's schedules, locations and store credentials as they were before a restore.
    ///
    /// Also deletes the schedules and locations that the restore brought back; their backups are kept. The command
    /// reads the old data on the control-plane nodes, so run it before `lifeboat restore cleanup`.
    Reapply {
        /// Name of the EtcdRestore.
        restore: String,
        /// Show what would be changed, and change nothing.
        #[arg(long)]
        dry_run: bool,
    },
    /// Undo a restore by restoring its safety backup. Shows the plan and asks before anything is changed.
    Undo(UndoRestoreArguments),
}

/// Which restore is undone, and how.
#[derive(Clone, Debug, Args)]
pub struct UndoRestoreArguments {
    /// Name of the EtcdRestore to undo.
    pub restore: String,
    /// A control-plane node that is destroyed, or that you will wipe before you power it on. Can be repeated.
    #[arg(long, value_name = "NODE")]
    pub lost: Vec<String>,
    /// File on every control-plane node with the age identity for the safety backup. [default: same as the restore]
    #[arg(long, value_name = "PATH", conflicts_with = "identity_secret")]
    pub identity_file: Option<String>,
    /// Secret in Lifeboat's namespace that contains the age identity, and the key in that Secret.
    #[arg(long, value_name = "SECRET/KEY", value_parser = parse_secret_key)]
    pub identity_secret: Option<SecretKey>,
    /// Undo even if the encryption configuration cannot read the safety backup's Secrets or other objects.
    #[arg(long)]
    pub allow_unreadable_data: bool,
}

/// Which backup is opened, and how.
#[derive(Clone, Debug, Args)]
pub struct OpenBackupArguments {
    /// Name of the EtcdBackup.
    pub backup: String,
    /// Close the backup after this duration, such as 90m.
    #[arg(long = "for", value_name = "TIME", default_value = "1h", value_parser = parse_lifetime)]
    pub lifetime: Duration,
    /// File with the age identity that decrypts the backup. The identity is never written to a disk in the cluster.
    #[arg(long, value_name = "FILE")]
    pub identity: Option<PathBuf>,
    /// Control-plane node that opens the backup. [default: a node that is not the etcd leader]
    #[arg(long, value_name = "NODE")]
    pub master: Option<String>,
}

fn parse_lifetime(text: &str) -> Result<Duration, String> {
    let parsed: SignedDuration =
        text.parse().map_err(|_invalid: jiff::Error| "expected a duration such as 90m or 1h30m".to_owned())?;
    let lifetime = Duration::try_from(parsed).map_err(|error| error.to_string())?;
    let allowed = Duration::from_secs(60)..=Duration::from_secs(86_400);
    allowed.contains(&lifetime).then_some(lifetime).ok_or_else(|| "the duration must be between 1m and 24h".to_owned())
}

/// Which objects are meant, and in which backup.
#[derive(Clone, Debug, Args)]
pub struct ObjectSelection {
    /// Name of the EtcdBackup to open for this command. Required unless you use --opened.
    pub backup: Option<String>,
    /// Individual objects, such as secret/payment deploy/web.
    #[arg(value_name = "KIND/NAME")]
    pub objects: Vec<String>,
    /// Kubeconfig of a backup that is already open.
    #[arg(long, value_name = "KUBECONFIG", env = "LIFEBOAT_OPENED")]
    pub opened: Option<PathBuf>,
    /// File with the age identity that decrypts BACKUP. The identity is never written to a disk in the cluster.
    #[arg(long, value_name = "FILE")]
    pub identity: Option<PathBuf>,
    /// Control-plane node that opens BACKUP. [default: a node that is not the etcd leader]
    #[arg(long, value_name = "NODE")]
    pub master: Option<String>,
    /// Select only objects with these labels, such as app=web.
    #[arg(short = 'l', long)]
    pub selector: Option<String>,
    /// Namespace of the objects.
    #[arg(short, long, help_heading = "Cluster")]
    pub namespace: Option<String>,
}

impl ObjectSelection {
    /// Names of backups, taken from among those of objects: these have a slash.
    pub fn take_backups(&mut self) -> Result<Vec<String>, CommandFailure> {
        let words = self.backup.take().into_iter().chain(std::mem::take(&mut self.objects));
        let (objects, backups): (Vec<String>, Vec<String>) = words.partition(|word| word.contains('/'));
        self.objects = objects;
        if self.selector.is_some() && !self.objects.is_empty() {
            return Err(CommandFailure::Usage("specify either KIND/NAME or --selector, not both".to_owned()));
        }
        Ok(backups)
    }
}

/// What is compared.
#[derive(Clone, Debug, Args)]
pub struct DiffArguments {
    /// Which objects.
    #[command(flatten)]
    pub selection: ObjectSelection,
    /// Kubeconfig of a second open backup to compare with, instead of the running cluster. You can also specify a
    /// second BACKUP by name.
    #[arg(long, value_name = "KUBECONFIG")]
    pub with: Option<PathBuf>,
    /// Also compare the status of the objects.
    #[arg(long)]
    pub status: bool,
    /// Also show objects that controllers create, such as ReplicaSets and pods.
    #[arg(long)]
    pub all: bool,
    /// How to show it.
    #[command(flatten)]
    pub output: OutputArguments,
}

/// What comes back.
#[derive(Clone, Debug, Args)]
pub struct RecoverArguments {
    /// Which objects.
    #[command(flatten)]
    pub selection: ObjectSelection,
    /// Apply the plan.
    #[arg(long, conflicts_with = "output")]
    pub approve: bool,
    /// Overwrite objects that exist and differ from the backup.
    #[arg(long)]
    pub replace: bool,
    /// Bind PersistentVolumeClaims to their old volumes again, if those volumes still exist.
    #[arg(long)]
    pub bind_volumes: bool,
    /// Print the objects as they would be created, for Git or kubectl, instead of the plan.
    #[command(flatten)]
    pub output: OutputArguments,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SecretKey {
    pub name: String,
    /// Key within it.
    pub key: String,
}

fn parse_secret_key(text: &str) -> Result<SecretKey, String> {
    let parts = text.split_once('/').filter(|(name, key)| !name.is_empty() && !key.is_empty());
    let (name, key) = parts
        .ok_or_else(|| "specify it as SECRET/KEY: the name of the Secret, and the key in that Secret".to_owned())?;
    Ok(SecretKey { name: name.to_owned(), key: key.to_owned() })
}

/// What is to be restored.
#[derive(Clone, Debug, Default, Args)]
#[command(group = clap::ArgGroup::new("source").args(["from_backup", "from_schedule", "member"]))]
pub struct PlanRestoreArguments {
    /// Name of an existing EtcdRestore, or the name for the new one.
    #[arg(required_unless_present = "source")]
    pub restore: Option<String>,
    /// Restore all control-plane nodes from this backup: the name of its EtcdBackup, or its ID.
    #[arg(long, value_name = "BACKUP")]
    pub from_backup: Option<String>,
    /// Restore all control-plane nodes from the newest usable backup of this schedule.
    #[arg(long, value_name = "SCHEDULE")]
    pub from_schedule: Option<String>,
    /// Use the newest backup that was taken at or before this time, such as 2026-11-23T08:00:00Z.
    #[arg(long, value_name = "TIME", requires = "from_schedule", conflicts_with_all = ["from_backup", "member"])]
    pub not_after: Option<Timestamp>,
    /// Repair the etcd member on this node with the data of the other members. No backup is needed.
    #[arg(long, value_name = "NODE")]
    pub member: Option<String>,
    /// A control-plane node that is destroyed, or that you will wipe before you power it on. Can be repeated.
    #[arg(long, value_name = "NODE", requires = "source", conflicts_with = "member")]
    pub lost: Vec<String>,
    /// Pause after the nodes have committed and before any API server starts. To continue, run
    /// `lifeboat restore release` on each control-plane node.
    #[arg(long, requires = "source", conflicts_with = "member")]
    pub hold: bool,
    /// File on every control-plane node with the age identity that decrypts the backup. The key never enters the
    /// cluster.
    #[arg(long, value_name = "PATH", requires = "source", conflicts_with_all = ["member", "identity_secret"])]
    pub identity_file: Option<String>,
    /// Secret in Lifeboat's namespace that contains the age identity, and the key in that Secret.
    #[arg(long, value_name = "SECRET/KEY", requires = "source", conflicts_with = "member",
        value_parser = parse_secret_key)]
    pub identity_secret: Option<SecretKey>,
    /// Restore even if the encryption configuration cannot read the backup's Secrets or other objects. Also works for
    /// an existing EtcdRestore.
    #[arg(long, conflicts_with = "member")]
    pub allow_unreadable_data: bool,
    /// How to show the plan.
    #[command(flatten)]
    pub output: OutputArguments,
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    fn parse(line: &str) -> Result<PluginCli, clap::Error> {
        PluginCli::try_parse_from(["kubectl-lifeboat"].into_iter().chain(line.split_whitespace()))
    }

    #[test]
    fn the_command_line_is_consistent() {
        PluginCli::command().debug_assert();
    }

    #[test]
    fn flags_of_kubectl_may_stand_anywhere_behind_the_plugins_name() {
        for line in ["-n backups --context prod status", "status --context prod -n backups"] {
            let ConnectionArguments { namespace, context, .. } = parse(line).unwrap().connection;
            assert_eq!((namespace.as_deref(), context.as_deref()), (Some("backups"), Some("prod")), "{line}");
        }
    }

    #[test]
    fn a_namespace_is_that_of_the_objects_wherever_it_stands() {
        for line in
            ["-n shop recover --opened k", "recover --opened k -n shop", "diff --opened k cm/a --namespace=shop"]
        {
            let cli = parse(line).unwrap();
            let (PluginCommand::Recover(RecoverArguments { selection, .. })
            | PluginCommand::Diff(DiffArguments { selection, .. })) = cli.command
            else {
                panic!("{line}")
            };
            assert_eq!(selection.namespace.or(cli.connection.namespace).as_deref(), Some("shop"), "{line}");
        }
        assert!(parse("recover --opened k --approve -o yaml").is_err());
    }

    #[test]
    fn backups_are_told_from_objects_by_the_slash() {
        let taken = |line: &str| match parse(line).unwrap().command {
            PluginCommand::Diff(DiffArguments { mut selection, .. }) => {
                selection.take_backups().map(|backups| (backups.join(" "), selection.objects.join(" ")))
            }
            _ => panic!("{line}"),
        };
        let found = |backups: &str, objects: &str| Ok((backups.to_owned(), objects.to_owned()));
        assert_eq!(taken("diff a b -n shop"), found("a b", ""));
        assert_eq!(taken("diff cm/x --opened k cm/y"), found("", "cm/x cm/y"));
        assert_eq!(taken("diff a cm/x"), found("a", "cm/x"));
        assert_eq!(taken("diff a -l b=c"), found("a", ""));
        assert!(matches!(taken("diff a cm/x -l b=c"), Err(CommandFailure::Usage(_))));
    }

    #[test]
    fn a_backup_is_open_for_a_minute_to_a_day() {
        for (text, is_good) in [
            ("90m", true),
            ("1h 30m", true),
            ("24h", true),
            ("25h", false),
            ("5s", false),
            ("-1h", false),
            ("1", false),
        ] {
            assert_eq!(parse_lifetime(text).is_ok(), is_good, "{text}");
        }
    }

    #[test]
    fn a_plan_needs_a_name_or_a_source_and_one_source_only() {
        for (line, is_good) in [
            ("restore plan monday", true),
            ("restore plan --from-backup b", true),
            ("restore plan monday --from-schedule daily --not-after 2026-11-23T08:00:00Z --lost m2 --lost m1", true),
            ("restore plan --member m1", true),
            ("restore plan --from-backup b --identity-secret age/key", true),
            ("restore plan --from-backup b --identity-secret age", false),
            ("restore plan --from-backup b --identity-secret age/key --identity-file /root/age.txt", false),
            ("restore plan", false),
            ("restore plan --from-backup b --member m1", false),
            ("restore plan monday --lost m1", false),
            ("restore plan --member m1 --lost m2", false),
            ("restore plan --from-backup b --not-after 2026-11-23T08:00:00Z", false),
            ("restore plan --from-schedule daily --not-after yesterday", false),
            ("pin b", false),
            ("pin b --reason=", false),
        ] {
            assert_eq!(parse(line).is_ok(), is_good, "{line}");
        }
    }
}
