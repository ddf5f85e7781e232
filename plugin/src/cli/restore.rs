//! The arguments of `restore`.

use std::time::Duration;

use clap::{Args, Subcommand};
use lifeboat_cli::confirm::Confirmation;
use lifeboat_cli::grammar::aliases;
use lifeboat_cli::selector::BackupFilter;
use lifeboat_cli::time::parse_duration;

use super::OutputArguments;

#[derive(Debug, Subcommand)]
pub enum PluginRestoreCommand {
    /// Request a restore and show its plan. Does not start the restore.
    ///
    /// To see the plan of an existing restore again, specify the name of that restore instead of a backup.
    Plan(Box<PlanRestoreArguments>),
    /// Approve a plan, which starts the restore.
    Approve(ApproveRestoreArguments),
    /// Restore from a backup in one command: show the plan, ask for confirmation, and follow the restore.
    #[command(alias = "start")]
    Create(Box<CreateRestoreArguments>),
    /// Follow a restore until it finishes, even while the API server is down.
    Watch {
        /// Name of the EtcdRestore. [default: the newest]
        restore: Option<String>,
    },
    /// List restores and member repairs, newest first.
    #[command(aliases = aliases::LIST)]
    List {
        /// Show only the restore with this name or ID.
        restore: Option<String>,
        #[command(flatten)]
        output: OutputArguments,
    },
    /// Show a restore's plan, progress, outcome and events.
    #[command(aliases = aliases::DESCRIBE)]
    Describe {
        /// Name or ID of the restore. [default: the newest]
        restore: Option<String>,
        #[command(flatten)]
        output: OutputArguments,
    },
    /// Cancel a restore. You can cancel until the nodes have decided to keep the restored data.
    Cancel {
        /// Name of the EtcdRestore.
        restore: String,
    },
    /// Undo a restore: return to the safety backup that Lifeboat took just before the restore.
    ///
    /// Shows the plan, asks for confirmation, and follows the restore.
    Undo(UndoRestoreArguments),
    /// Return Lifeboat's schedules, locations and storage credentials to their state before the restore.
    ///
    /// If you had deleted a schedule or location and the restore re-created it, it is deleted again. Its backups are
    /// kept. The command reads the old data on the control-plane nodes, so run it before `lifeboat restore cleanup`.
    Reapply {
        /// Name of the EtcdRestore.
        restore: String,
        /// Show what would be changed, and change nothing.
        #[arg(long)]
        dry_run: bool,
    },
}

/// What `restore plan` and `restore create` request.
#[derive(Clone, Debug, Default, Args)]
// Release 0.2 gave the positional argument another meaning after --from-schedule, so that flag cannot be an alias.
#[command(mut_arg("schedule", |schedule| schedule.alias(None::<&'static str>)))]
pub struct RestoreArguments {
    /// Name or ID of the backup, or `latest`.
    #[arg(value_name = "BACKUP")]
    pub backup: Option<String>,
    #[command(flatten)]
    pub filter: BackupFilter,
    /// Name for the new EtcdRestore. [default: restore-TIME]
    #[arg(long)]
    pub name: Option<String>,
    /// The backup. The positional argument is then the name for the new EtcdRestore.
    #[arg(long, hide = true, alias = "backup", value_name = "BACKUP")]
    pub from_backup: Option<String>,
    /// The schedule. The positional argument is then the name for the new EtcdRestore.
    #[arg(long, hide = true, value_name = "SCHEDULE", conflicts_with_all = ["from_backup", "schedule"])]
    pub from_schedule: Option<String>,
    /// Restore without this control-plane node. It must be destroyed, or stay powered off until you have erased its
    /// disks. Can be repeated.
    #[arg(long, value_name = "NODE")]
    pub lost: Vec<String>,
    /// Restore etcd but keep the API servers stopped, for example to restore volumes first. To continue, run
    /// `lifeboat restore release` on each control-plane node.
    #[arg(long, alias = "hold-before-release")]
    pub hold: bool,
    /// File on every control-plane node with the private key that decrypts the backup. The key is never sent through
    /// the Kubernetes API.
    #[arg(long, value_name = "PATH", conflicts_with = "identity_secret")]
    pub identity_file: Option<String>,
    /// Secret and data field that contain the private key, such as backup-key/key.txt. The Secret must be in Lifeboat's
    /// namespace.
    #[arg(long, value_name = "SECRET/KEY", value_parser = parse_secret_key)]
    pub identity_secret: Option<SecretKey>,
    /// Restore even if the encryption configuration cannot read the backup's Secrets or other objects.
    #[arg(long)]
    pub allow_unreadable_data: bool,
}

#[derive(Clone, Debug, Args)]
pub struct PlanRestoreArguments {
    #[command(flatten)]
    pub request: RestoreArguments,
    /// Plan the repair of the etcd member on this node.
    #[arg(long, hide = true, value_name = "NODE", conflicts_with_all = ["from_backup", "from_schedule", "at",
        "schedule", "lost", "hold", "identity_file", "identity_secret", "allow_unreadable_data"])]
    pub member: Option<String>,
    #[command(flatten)]
    pub output: OutputArguments,
}

#[derive(Clone, Debug, Args)]
pub struct CreateRestoreArguments {
    #[command(flatten)]
    pub request: RestoreArguments,
    #[command(flatten)]
    pub confirmation: Confirmation,
    #[command(flatten)]
    pub follow: FollowArguments,
}

#[derive(Clone, Copy, Debug, Default, Args)]
pub struct FollowArguments {
    /// Accepted as in Velero. Waiting is the default.
    #[arg(short, long, hide = true, conflicts_with = "detach")]
    pub wait: bool,
    /// Exit after the approval, without waiting for the outcome.
    #[arg(long)]
    pub detach: bool,
    /// How long to wait, such as 30m. The limit applies separately to the plan and to the outcome. An approved restore
    /// or repair continues after the timeout. [default: no limit]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    pub timeout: Option<Duration>,
}

#[derive(Clone, Debug, Args)]
pub struct ApproveRestoreArguments {
    /// Name of the EtcdRestore.
    pub restore: String,
    /// Approval code of the plan that you reviewed. If the plan changes, its code changes too. Without this flag, the
    /// command shows the plan and asks for confirmation.
    #[arg(long)]
    pub code: Option<String>,
    #[command(flatten)]
    pub confirmation: Confirmation,
}

/// Which restore is undone, and how.
#[derive(Clone, Debug, Args)]
pub struct UndoRestoreArguments {
    /// Name of the EtcdRestore to undo.
    pub restore: String,
    /// Restore without this control-plane node. It must be destroyed, or stay powered off until you have erased its
    /// disks. Can be repeated.
    #[arg(long, value_name = "NODE")]
    pub lost: Vec<String>,
    /// File on every control-plane node with the private key for the safety backup. [default: same as the restore]
    #[arg(long, value_name = "PATH", conflicts_with = "identity_secret")]
    pub identity_file: Option<String>,
    /// Secret and data field that contain the private key, such as backup-key/key.txt. The Secret must be in Lifeboat's
    /// namespace.
    #[arg(long, value_name = "SECRET/KEY", value_parser = parse_secret_key)]
    pub identity_secret: Option<SecretKey>,
    /// Undo even if the encryption configuration cannot read the safety backup's Secrets or other objects.
    #[arg(long)]
    pub allow_unreadable_data: bool,
    #[command(flatten)]
    pub confirmation: Confirmation,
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
        .ok_or_else(|| "specify it as SECRET/KEY: the name of the Secret, and the name of its data field".to_owned())?;
    Ok(SecretKey { name: name.to_owned(), key: key.to_owned() })
}
