//! Finds the EtcdBackup that a command line means.

use jiff::Timestamp;
use kube::ResourceExt;
use lifeboat_cli::progress::notice;
use lifeboat_cli::rows::BackupRow;
use lifeboat_cli::selector::{BackupSelector, LATEST, WantedBackup};
use lifeboat_cli::time::format_time;
use lifeboat_crds::EtcdBackup;

use super::list::backup_row;
use crate::cli::{ConnectionArguments, Spelling};
use crate::cluster::ClusterConnection;
use crate::failure::CommandFailure;

/// What a command does with the backup, which decides how much doubt about the choice is acceptable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BackupPurpose {
    /// Any good copy will do.
    Use,
    /// A daily check relies on `latest` being the newest backup.
    Verify,
    /// Deletes it, or removes its pin.
    Remove,
}

/// Reports a mistake in the command line, which needs no cluster.
pub fn check_selector(selector: &BackupSelector) -> Result<(), CommandFailure> {
    selector.wanted(Timestamp::now()).map(drop).map_err(CommandFailure::Usage)
}

pub async fn connect_to_backup(
    connection: &ConnectionArguments,
    selector: &BackupSelector,
    purpose: BackupPurpose,
) -> Result<(ClusterConnection, EtcdBackup), CommandFailure> {
    check_selector(selector)?;
    let cluster = ClusterConnection::connect(connection).await?;
    let wanted = wanted_backup(&cluster, selector, Spelling::Current).await?;
    let backup = find_backup(&cluster, &wanted, purpose).await?;
    announce(&wanted, &backup);
    Ok((cluster, backup))
}

/// For commands that need only the name, and so work without permission to read the backup.
pub async fn connect_to_backup_name(
    connection: &ConnectionArguments,
    selector: &BackupSelector,
    spelling: Spelling,
    purpose: BackupPurpose,
) -> Result<(ClusterConnection, String), CommandFailure> {
    check_selector(selector)?;
    let cluster = ClusterConnection::connect(connection).await?;
    let wanted = wanted_backup(&cluster, selector, spelling).await?;
    let name = match (find_backup(&cluster, &wanted, purpose).await, wanted) {
        (Ok(backup), wanted) => {
            announce(&wanted, &backup);
            backup.name_any()
        }
        (Err(CommandFailure::MissingRight(_)), WantedBackup::Named(name)) => name,
        (Err(failure), _) => return Err(failure),
    };
    Ok((cluster, name))
}

/// Resolves an age by the API server's clock, and decides whether `latest` is a name.
pub async fn wanted_backup(
    cluster: &ClusterConnection,
    selector: &BackupSelector,
    spelling: Spelling,
) -> Result<WantedBackup, CommandFailure> {
    if spelling == Spelling::Released && selector.name() == Some(LATEST) && !selector.filter.is_set() {
        let literal = WantedBackup::Named(LATEST.to_owned());
        match cluster.get::<EtcdBackup>(LATEST).await {
            Ok(_) => {
                notice("Using the backup that is named latest. For the newest backup, use --at now instead.");
                return Ok(literal);
            }
            Err(CommandFailure::MissingRight(_)) => return Ok(literal),
            Err(CommandFailure::NotFound(_)) => {}
            Err(failure) => return Err(failure),
        }
    }
    let now = if selector.filter.at.is_some() { cluster.time().await? } else { Timestamp::now() };
    selector.wanted(now).map_err(CommandFailure::Usage)
}

pub async fn find_backup(
    cluster: &ClusterConnection,
    wanted: &WantedBackup,
    purpose: BackupPurpose,
) -> Result<EtcdBackup, CommandFailure> {
    let WantedBackup::Named(name) = wanted else {
        let backups = cluster.read::<EtcdBackup>("").await?;
        check_unreadable(&backups.unreadable, purpose)?;
        return newest(backups.items, wanted);
    };
    match cluster.get_as(name).await {
        Err(CommandFailure::NotFound(missing)) => with_id(cluster.read::<EtcdBackup>("").await?.items, name, purpose)?
            .ok_or_else(|| {
                CommandFailure::NotFound(format!(
                    "{missing}, and no backup has this ID. To see the backups: kubectl lifeboat backup list"
                ))
            }),
        found => found,
    }
}

fn check_unreadable(names: &[String], purpose: BackupPurpose) -> Result<(), CommandFailure> {
    if names.is_empty() {
        return Ok(());
    }
    let doubt = format!(
        "there may be a newer backup among those that another version of Lifeboat wrote, which this plugin cannot \
         read: {}. Use the plugin of that version, or specify a backup by name",
        names.join(", ")
    );
    if purpose != BackupPurpose::Use {
        return Err(CommandFailure::NotDone(doubt));
    }
    notice(&format!("Warning: {doubt}."));
    Ok(())
}

fn newest(backups: Vec<EtcdBackup>, wanted: &WantedBackup) -> Result<EtcdBackup, CommandFailure> {
    let rows: Vec<BackupRow> = backups.iter().map(backup_row).collect();
    let name = &wanted.choose(&rows).map_err(CommandFailure::NotFound)?.object.name;
    let backup = backups.into_iter().find(|backup| backup.name_any() == *name);
    backup.ok_or_else(|| CommandFailure::NotFound(format!("there is no EtcdBackup {name}")))
}

/// An ID is in several objects if its archive was copied to another location, or was found after its run had failed.
fn with_id(
    mut backups: Vec<EtcdBackup>,
    id: &str,
    purpose: BackupPurpose,
) -> Result<Option<EtcdBackup>, CommandFailure> {
    backups.retain(|backup| backup.status.as_ref().and_then(|status| status.backup_id.as_deref()) == Some(id));
    if purpose != BackupPurpose::Remove && backups.iter().any(|backup| backup_row(backup).is_restorable()) {
        backups.retain(|backup| backup_row(backup).is_restorable());
    }
    if backups.len() > 1 {
        let shown = |backup: &EtcdBackup| format!("{} in {}", backup.name_any(), backup.spec.location_ref.name);
        let names = backups.iter().map(shown).collect::<Vec<_>>().join(", ");
        return Err(CommandFailure::Usage(format!("several backups have the ID {id}; specify one by name: {names}")));
    }
    Ok(backups.pop())
}

fn announce(wanted: &WantedBackup, backup: &EtcdBackup) {
    if let (WantedBackup::Newest { .. }, Some(time)) = (wanted, backup_row(backup).start_time) {
        notice(&format!("Using backup {}, taken at {}.", backup.name_any(), format_time(time)));
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::backup::tests::{ID, backup};

    #[test]
    fn an_id_means_the_one_usable_backup_that_has_it() {
        let complete = backup(json!({}), &[("Complete", true), ("Ready", true)], json!({}));
        let failed = backup(json!({}), &[("Failed", true)], json!({}));
        assert!(with_id(vec![complete.clone(), failed.clone()], ID, BackupPurpose::Remove).is_err());
        let with_id = |backups, id| with_id(backups, id, BackupPurpose::Use);
        assert_eq!(with_id(vec![complete.clone(), failed.clone()], ID), Ok(Some(complete.clone())));
        assert_eq!(with_id(vec![failed.clone()], ID), Ok(Some(failed)));
        assert_eq!(with_id(vec![complete.clone()], "other"), Ok(None));
        assert!(matches!(with_id(vec![complete.clone(), complete], ID), Err(CommandFailure::Usage(_))));
    }

    #[test]
    fn latest_is_not_verified_or_removed_if_a_newer_backup_may_be_unreadable() {
        let purposes = [BackupPurpose::Use, BackupPurpose::Verify, BackupPurpose::Remove];
        assert_eq!(purposes.map(|purpose| check_unreadable(&["b".to_owned()], purpose).is_ok()), [true, false, false]);
        assert_eq!(check_unreadable(&[], BackupPurpose::Remove), Ok(()));
    }
}
