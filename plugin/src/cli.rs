//! The command line. No I/O; what a command does is its own room's business.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Parser, Subcommand, ValueEnum};
use clap_complete::Shell;
use jiff::{SignedDuration, Timestamp};

use crate::failure::CommandFailure;

/// Exit codes, as `--help` and the reference page tell them.
pub const EXIT_CODES: &str = "Exit codes: 0 all is well, or what was asked for is done; 1 something is not well, \
failed or was refused (a missing right is named); 2 the command line cannot be used.";

/// Back up and restore the etcd of this cluster, and see whether all is well.
///
/// Does what you may do yourself: it has no rights of its own, and names the one that is missing.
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
    /// Namespace that Lifeboat is installed in; found out where it is not said.
    #[arg(short, long, global = true, help_heading = "Cluster")]
    pub namespace: Option<String>,
    /// Context of the kubeconfig.
    #[arg(long, global = true, help_heading = "Cluster")]
    pub context: Option<String>,
    /// The kubeconfig, instead of `$KUBECONFIG` or `~/.kube/config`.
    #[arg(long, global = true, value_name = "FILE", help_heading = "Cluster")]
    pub kubeconfig: Option<PathBuf>,
}

/// What to do.
#[derive(Debug, Subcommand)]
pub enum PluginCommand {
    /// Is all well, and if not, what is to be done? One screen.
    Status(OutputArguments),
    /// Back up now, by a schedule: also while it is suspended.
    Backup(BackupNowArguments),
    /// List backups, the newest first.
    List(ListArguments),
    /// Keep a backup for ever: no policy and no command deletes it.
    Pin(PinBackupArguments),
    /// Let the policy of its schedule decide upon a backup again.
    Unpin {
        /// Name of the EtcdBackup.
        backup: String,
    },
    /// Restore all masters from a backup, or make one member anew. Nothing happens before a plan is approved.
    #[command(subcommand)]
    Restore(PluginRestoreCommand),
    /// Serve a backup for reading: an agent runs an API server on a copy of it. Ends after an hour, or with Ctrl-C.
    Open(OpenBackupArguments),
    /// Show what was added, changed and deleted since a backup, until now or until another backup.
    Diff(DiffArguments),
    /// Take objects back out of a backup. Shows what it would do; --approve does it. What exists is left alone.
    ///
    /// Give -n for a whole namespace, KIND/NAME for single objects, or -l for those with labels. It pins the backup
    /// first. Repeat the command to finish what was refused or had to wait. -o prints the values of Secrets, too.
    Recover(RecoverArguments),
    /// Look at operator, agents, certificates, clocks, room, stores and your own rights; each finding with its cure.
    Doctor(OutputArguments),
    /// Write a .tar.gz to attach to an issue: objects, events and logs of Lifeboat. Secrets are never read.
    Report {
        /// Where to; a file that exists is left alone. [default: lifeboat-report-TIME.tar.gz]
        #[arg(short, long)]
        file: Option<PathBuf>,
    },
    /// Print completion for a shell, such as `source <(kubectl-lifeboat completion bash)`.
    ///
    /// That completes `kubectl-lifeboat`. For `kubectl lifeboat`, kubectl asks a program of another name; let it be
    /// this one: `ln -s "$(command -v kubectl-lifeboat)" /usr/local/bin/kubectl_complete-lifeboat`
    Completion {
        /// Which shell.
        shell: Shell,
    },
}

/// How to show it.
#[derive(Clone, Copy, Debug, Default, Args)]
pub struct OutputArguments {
    /// For programs, instead of the screen for people.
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
    /// Name of the EtcdBackupSchedule; may be left out where there is one only.
    pub schedule: Option<String>,
    /// Show how far it is, and end when the backup is complete (0) or has failed (1).
    #[arg(short, long)]
    pub wait: bool,
}

/// Which backups are listed.
#[derive(Debug, Args)]
pub struct ListArguments {
    /// Those of this schedule alone.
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
    /// Why, for whoever asks later.
    #[arg(short, long, value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub reason: String,
}

/// A restore, step by step.
#[derive(Debug, Subcommand)]
pub enum PluginRestoreCommand {
    /// Ask for a restore and read its plan; or read the plan of one that was asked for. Nothing is touched.
    Plan(Box<PlanRestoreArguments>),
    /// Approve a plan: the restore begins.
    Approve {
        /// Name of the EtcdRestore.
        restore: String,
        /// Code of the plan that you have read; a plan that changed since has another. Without it the plan is shown,
        /// and you are asked.
        #[arg(long)]
        code: Option<String>,
    },
    /// Follow a restore to its end, also while the API server is away.
    Watch {
        /// Name of the EtcdRestore; the newest where it is left out.
        restore: Option<String>,
    },
    /// Call a restore off. Honoured until the masters have decided to go on with the restored data.
    Cancel {
        /// Name of the EtcdRestore.
        restore: String,
    },
    /// Re-apply Lifeboat's schedules, locations and store credentials as they were before a restore.
    ///
    /// Also deletes the schedules and locations that the restore brought back; their archives are kept. Reads the old
    /// data on the control-plane nodes, so run it before `lifeboat restore cleanup`.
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
    /// A control-plane node that is destroyed, or will be wiped before it is powered on. May be given several times.
    #[arg(long, value_name = "NODE")]
    pub lost: Vec<String>,
    /// File on every control-plane node with the age identity for the safety backup. [default: that of the restore]
    #[arg(long, value_name = "PATH", conflicts_with = "identity_secret")]
    pub identity_file: Option<String>,
    /// Secret in Lifeboat's namespace with that identity, and the key in it.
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
    /// Close it after this time, such as 90m.
    #[arg(long = "for", value_name = "TIME", default_value = "1h", value_parser = parse_lifetime)]
    pub lifetime: Duration,
    /// File with the age identity that opens an encrypted backup; no disk of the cluster gets it.
    #[arg(long, value_name = "FILE")]
    pub identity: Option<PathBuf>,
    /// The master that runs it; without it, one that does not lead etcd.
    #[arg(long, value_name = "NODE")]
    pub master: Option<String>,
}

fn parse_lifetime(text: &str) -> Result<Duration, String> {
    let parsed: SignedDuration = text.parse().map_err(|error: jiff::Error| error.to_string())?;
    let lifetime = Duration::try_from(parsed).map_err(|error| error.to_string())?;
    let allowed = Duration::from_secs(60)..=Duration::from_secs(86_400);
    allowed.contains(&lifetime).then_some(lifetime).ok_or_else(|| "say a minute at least, and a day at most".to_owned())
}

/// Which objects are meant, and in which backup.
#[derive(Clone, Debug, Args)]
pub struct ObjectSelection {
    /// Name of the EtcdBackup, which is opened for this command. Without it, --opened.
    pub backup: Option<String>,
    /// Single objects, such as secret/payment deploy/web.
    #[arg(value_name = "KIND/NAME")]
    pub objects: Vec<String>,
    /// Kubeconfig of a backup that is open already.
    #[arg(long, value_name = "KUBECONFIG", env = "LIFEBOAT_OPENED")]
    pub opened: Option<PathBuf>,
    /// File with the age identity that opens an encrypted BACKUP; no disk of the cluster gets it.
    #[arg(long, value_name = "FILE")]
    pub identity: Option<PathBuf>,
    /// Master that opens BACKUP. [default: one that does not lead]
    #[arg(long, value_name = "NODE")]
    pub master: Option<String>,
    /// Only objects with these labels, such as app=web.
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
            return Err(CommandFailure::Usage("say either KIND/NAME or --selector".to_owned()));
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
    /// Kubeconfig of another backup that is open: what changed until then, instead of until now. Or name a second
    /// BACKUP.
    #[arg(long, value_name = "KUBECONFIG")]
    pub with: Option<PathBuf>,
    /// Compare their status, too.
    #[arg(long)]
    pub status: bool,
    /// Show also what a controller makes of other objects, such as ReplicaSets and pods.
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
    /// Carry the plan out.
    #[arg(long, conflicts_with = "output")]
    pub approve: bool,
    /// Overwrite objects that exist and differ from the backup.
    #[arg(long)]
    pub replace: bool,
    /// Bind claims to their old volumes again, where those still exist.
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
    let (name, key) = parts.ok_or_else(|| "write the name of the Secret, a slash, and the key in it".to_owned())?;
    Ok(SecretKey { name: name.to_owned(), key: key.to_owned() })
}

/// What is to be restored.
#[derive(Clone, Debug, Default, Args)]
#[command(group = clap::ArgGroup::new("source").args(["from_backup", "from_schedule", "member"]))]
pub struct PlanRestoreArguments {
    /// Name of the EtcdRestore: one that exists, or how a new one is to be called.
    #[arg(required_unless_present = "source")]
    pub restore: Option<String>,
    /// All control-plane nodes from this backup: the name of its EtcdBackup, or its ID.
    #[arg(long, value_name = "BACKUP")]
    pub from_backup: Option<String>,
    /// All masters from the newest good backup of this schedule.
    #[arg(long, value_name = "SCHEDULE")]
    pub from_schedule: Option<String>,
    /// The newest that is no newer than this, such as 2026-11-23T08:00:00Z.
    #[arg(long, value_name = "TIME", requires = "from_schedule", conflicts_with_all = ["from_backup", "member"])]
    pub not_after: Option<Timestamp>,
    /// One master's member, made anew from the others; no backup is needed.
    #[arg(long, value_name = "NODE")]
    pub member: Option<String>,
    /// A master that is destroyed, or will be wiped before it is powered on. May be given several times.
    #[arg(long, value_name = "NODE", requires = "source", conflicts_with = "member")]
    pub lost: Vec<String>,
    /// Wait after the masters have decided, before any API server starts, for `lifeboat restore release` on each of
    /// them.
    #[arg(long, requires = "source", conflicts_with = "member")]
    pub hold: bool,
    /// File on every master with the age identity that opens an encrypted backup; the key never enters the cluster.
    #[arg(long, value_name = "PATH", requires = "source", conflicts_with_all = ["member", "identity_secret"])]
    pub identity_file: Option<String>,
    /// Secret in Lifeboat's namespace with that identity, and the key in it.
    #[arg(long, value_name = "SECRET/KEY", requires = "source", conflicts_with = "member",
        value_parser = parse_secret_key)]
    pub identity_secret: Option<SecretKey>,
    /// Restore even if the encryption configuration cannot read the backup's Secrets or other objects. Also works for
    /// an EtcdRestore that exists.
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
