//! The arguments of `backup diff` and `recover`, which work on the objects in a backup.

use std::mem::take;
use std::path::PathBuf;

use clap::Args;
use lifeboat_cli::confirm::Confirmation;
use lifeboat_cli::output::{OutputArguments, OutputFormat};
use lifeboat_cli::selector::{BackupFilter, BackupSelector, LATEST};

use crate::backup::selection::check_selector;
use crate::failure::CommandFailure;

/// Which objects are meant, and in which backup.
#[derive(Clone, Debug, Args)]
pub struct ObjectSelection {
    /// Name or ID of the backup to open for this command, or `latest`. Not needed with --at or --opened.
    pub backup: Option<String>,
    /// Individual objects, such as secret/payment deploy/web.
    #[arg(value_name = "KIND/NAME")]
    pub objects: Vec<String>,
    #[arg(long, hide = true, alias = "backup", value_name = "BACKUP")]
    pub from_backup: Option<String>,
    #[command(flatten)]
    pub filter: BackupFilter,
    /// Use a backup that is already open: the kubeconfig file that `backup open` printed.
    #[arg(long, value_name = "KUBECONFIG", env = "LIFEBOAT_OPENED")]
    pub opened: Option<PathBuf>,
    /// Private key file (from `age-keygen`) that decrypts BACKUP. The key is never written to a disk in the cluster.
    #[arg(long, value_name = "FILE", env = "LIFEBOAT_IDENTITY")]
    pub identity: Option<PathBuf>,
    /// Control-plane node that opens BACKUP. [default: a node that is not the etcd leader]
    #[arg(long = "node", alias = "master", value_name = "NODE")]
    pub master: Option<String>,
    /// Select only objects with these labels, such as app=web.
    #[arg(short = 'l', long)]
    pub selector: Option<String>,
    /// Namespace of the objects.
    #[arg(short, long, help_heading = "Cluster")]
    pub namespace: Option<String>,
}

impl ObjectSelection {
    /// Removes the backups from the arguments, so that only objects remain. Objects have a slash in their name.
    pub fn take_backups(&mut self) -> Result<Vec<BackupSelector>, CommandFailure> {
        let words = self.from_backup.take().into_iter().chain(self.backup.take()).chain(take(&mut self.objects));
        let (objects, mut names): (Vec<String>, Vec<String>) = words.partition(|word| word.contains('/'));
        self.objects = objects;
        if self.selector.is_some() && !self.objects.is_empty() {
            return Err(CommandFailure::Usage("specify either KIND/NAME or --selector, not both".to_owned()));
        }
        let filter = take(&mut self.filter);
        if names.is_empty() && filter.is_set() {
            names.push(LATEST.to_owned());
        }
        // Of two backups, --at and --schedule narrow the one that is `latest`.
        let has_latest = names.iter().any(|name| name == LATEST);
        let selector = |name: &String| {
            let filter = if has_latest && name != LATEST { BackupFilter::default() } else { filter.clone() };
            let selector = BackupSelector { filter, ..BackupSelector::named(name) };
            check_selector(&selector).map(|()| selector)
        };
        names.iter().map(selector).collect()
    }
}

/// What is compared.
#[derive(Clone, Debug, Args)]
pub struct DiffArguments {
    /// Which objects.
    #[command(flatten)]
    pub selection: ObjectSelection,
    /// Kubeconfig of a second open backup to compare with, instead of the running cluster. To compare two backups by
    /// name, run `backup diff BACKUP1 BACKUP2`.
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
    #[command(flatten)]
    pub confirmation: Confirmation,
    /// The same as --yes.
    #[arg(long, hide = true, conflicts_with_all = ["output", "dry_run"])]
    pub approve: bool,
    /// Overwrite objects that exist and differ from the backup.
    #[arg(long)]
    pub replace: bool,
    /// Bind PersistentVolumeClaims to their old volumes again, if those volumes still exist.
    #[arg(long)]
    pub bind_volumes: bool,
    /// Print the objects as they would be created, for Git or kubectl, instead of the plan.
    #[arg(short, long, value_name = "FORMAT", conflicts_with = "yes")]
    pub output: Option<OutputFormat>,
}
