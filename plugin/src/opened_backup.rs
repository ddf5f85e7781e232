//! The backups that a command names: opened, and connected to beside the cluster that lives.

use std::path::Path;
use std::time::Duration;

use kube::config::Kubeconfig;
use lifeboat_cli::selector::BackupSelector;
use lifeboat_recovery::cluster_objects::ClusterObjects;
use lifeboat_recovery::two_clusters::{TwoClusters, discover_backup};

use crate::backup::selection::{BackupPurpose, connect_to_backup_name};
use crate::cli::{ConnectionArguments, ObjectSelection, Spelling};
use crate::connection::{connect, connect_by, read_kubeconfig};
use crate::failure::CommandFailure;
use crate::opening::{BackupAccess, OpeningOptions};

/// Whoever compares or recovers is done sooner.
const LONGEST_COMMAND: Duration = Duration::from_secs(6 * 3600);

/// Ways into backups that are open.
pub struct OpenedBackups {
    pub first: Kubeconfig,
    /// What the first is compared with, instead of the cluster that lives.
    pub second: Option<Kubeconfig>,
    /// Those that were opened for this command alone, open for as long as they are held.
    _accesses: Vec<BackupAccess>,
}

/// The names of the EtcdBackups that a command means.
pub async fn resolve_backups(
    connection: &ConnectionArguments,
    backups: &[BackupSelector],
    spelling: Spelling,
) -> Result<Vec<String>, CommandFailure> {
    // The namespace of the command line is that of the objects.
    let connection = ConnectionArguments { namespace: None, ..connection.clone() };
    let mut names = Vec::new();
    for backup in backups {
        names.push(connect_to_backup_name(&connection, backup, spelling, BackupPurpose::Use).await?.1);
    }
    Ok(names)
}

impl OpenedBackups {
    /// Opens what a command names, one backup or two; files lead to those that are open already.
    pub async fn reach(
        connection: &ConnectionArguments,
        selection: &ObjectSelection,
        names: &[String],
        with: Option<&Path>,
    ) -> Result<Self, CommandFailure> {
        // The namespace of the command line is that of the objects.
        let connection = ConnectionArguments { namespace: None, ..connection.clone() };
        let options = OpeningOptions {
            identity: selection.identity.clone(),
            close_after: LONGEST_COMMAND,
            master: selection.master.clone(),
        };
        let (mut ways, mut accesses) = (Vec::new(), Vec::new());
        // Read first, because opening a backup takes minutes.
        let with = with.map(read_opened).transpose()?;
        for name in names {
            let access = BackupAccess::open(&connection, name, &options).await?;
            ways.push(access.kubeconfig.clone());
            accesses.push(access);
        }
        if ways.is_empty() {
            let opened = selection.opened.as_deref().ok_or_else(|| {
                let words = "specify a backup: its name, its ID, `latest`, --at TIME, or --opened KUBECONFIG";
                CommandFailure::Usage(words.to_owned())
            })?;
            ways.push(read_opened(opened)?);
        }
        ways.extend(with);
        let mut ways = ways.into_iter();
        let first = ways.next().ok_or_else(|| CommandFailure::Usage("no backup was specified".to_owned()))?;
        Ok(Self { first, second: ways.next(), _accesses: accesses })
    }

    /// Connects to the first, and to what it is compared with.
    pub async fn connect(
        &self,
        arguments: &ConnectionArguments,
        selection: &ObjectSelection,
    ) -> Result<TwoClusters, CommandFailure> {
        let living = connect(arguments).await;
        let backup = discover_backup(connect_by(self.first.clone()).await?).await?;
        let (living, context) = match &self.second {
            None => {
                let (client, context) = living?;
                (ClusterObjects::discover(client).await?, context)
            }
            // Two backups can be compared where no cluster lives.
            Some(second) => {
                let second = discover_backup(connect_by(second.clone()).await?).await?;
                (second, living.map_or("default".to_owned(), |(_, context)| context))
            }
        };
        TwoClusters::new(backup, living, arguments.namespace.clone(), &context, &selection.objects)
    }
}

/// Reads how an opened backup is reached.
fn read_opened(path: &Path) -> Result<Kubeconfig, CommandFailure> {
    read_kubeconfig(path).map_err(|error| {
        CommandFailure::NotDone(format!(
            "{} is not the kubeconfig of an open backup: open the backup again, or specify it by name ({error})",
            path.display()
        ))
    })
}
