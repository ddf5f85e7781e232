//! `backup delete`: has an agent delete the archive, by the annotation that the operator acts on, and waits for it.

use std::time::{Duration, Instant};

use kube::ResourceExt;
use lifeboat_cli::confirm::{Confirmation, Consent};
use lifeboat_cli::progress::{ProgressMoment, ProgressPrinter};
use lifeboat_cli::rows::describe;
use lifeboat_cli::selector::{BackupSelector, LATEST};
use lifeboat_crds::location::AccessMode;
use lifeboat_crds::{ConditionType, EtcdBackup, EtcdBackupLocation, EtcdRestore, Reason, Task, TaskError, label};
use lifeboat_decisions::restore::has_ended;
use serde_json::json;

use super::list::backup_row;
use super::pin::pin_reason;
use super::run::PAUSE;
use super::selection::{BackupPurpose, connect_to_backup};
use crate::cli::ConnectionArguments;
use crate::cluster::ClusterConnection;
use crate::description::ready_message;
use crate::failure::CommandFailure;
use crate::output::{CommandAnswer, print_now, unconfirmed};

/// Long enough for another agent to take over from one that is down.
const TIMEOUT: Duration = Duration::from_secs(180);

pub async fn run_delete(
    connection: &ConnectionArguments,
    selector: &BackupSelector,
    confirmation: Confirmation,
    width: usize,
) -> Result<CommandAnswer, CommandFailure> {
    let (cluster, backup) = &connect_to_backup(connection, selector, BackupPurpose::Remove).await?;
    let name = backup.name_any();
    let word = if name == LATEST { backup_row(backup).backup_id.unwrap_or_default() } else { name.clone() };
    let by_name =
        format!("kubectl lifeboat{} -n {} backup delete {word} --yes", connection.cluster_flags(), cluster.namespace);
    // A backup that is being deleted is no longer `latest`, so a retry would delete the next one.
    if confirmation.yes && selector.name().is_none_or(|typed| typed == LATEST) {
        return Err(CommandFailure::Usage(format!(
            "--yes needs the name or ID of a backup, because repeating the command with `latest` or --at would delete \
             another backup. Nothing was deleted. To delete {name}: {by_name}"
        )));
    }
    check_deletable(cluster, backup).await?;
    let others = cluster.read::<EtcdBackup>("").await?.items;
    let mut fields = backup_row(backup).fields(cluster.time().await?);
    fields.push(("Location", Some(backup.spec.location_ref.name.clone())));
    print_now(&format!("{}\n{}", describe(&fields, width), consequences(backup, &others)))?;
    let consent = confirmation.ask(&format!("Delete backup {name}?")).await;
    if consent == Consent::NoTerminal {
        return Err(CommandFailure::NotDone(format!(
            "nothing was changed, because there is no terminal to ask on. To continue: {by_name}"
        )));
    }
    if consent != Consent::Given {
        return unconfirmed(consent);
    }
    // The question may have been open for a long time.
    let replaced = || CommandFailure::NotFound(format!("backup {name} no longer exists; nothing was changed"));
    let backup = reread(cluster, backup).await?.ok_or_else(replaced)?;
    check_deletable(cluster, &backup).await?;
    if backup.is(ConditionType::Complete) {
        let mut progress = ProgressPrinter::new();
        progress.show(&ProgressMoment::of(format!("waiting for an agent to delete {name}")));
        let deleted = delete_archive(cluster, &backup).await;
        progress.clear();
        deleted?;
    } else {
        // If a failed run did store an archive, that archive has its own EtcdBackup with the same ID, and must stay.
        cluster.delete(&backup).await?;
    }
    Ok(CommandAnswer::well(format!("Backup {name} was deleted.\n")))
}

async fn check_deletable(cluster: &ClusterConnection, backup: &EtcdBackup) -> Result<(), CommandFailure> {
    let (locations, restores) = tokio::join!(cluster.read::<EtcdBackupLocation>(""), cluster.read::<EtcdRestore>(""));
    match blocker(backup, &locations?.items, &restores?.items) {
        Some(why) => Err(CommandFailure::NotDone(format!("backup {} cannot be deleted: {why}", backup.name_any()))),
        None => Ok(()),
    }
}

fn blocker(backup: &EtcdBackup, locations: &[EtcdBackupLocation], restores: &[EtcdRestore]) -> Option<String> {
    let (name, location) = (backup.name_any(), &backup.spec.location_ref.name);
    let only_record =
        format!("kubectl -n {} delete etcdbackup {name}", backup.metadata.namespace.as_deref().unwrap_or_default());
    if let Some(reason) = pin_reason(backup) {
        return Some(format!("it is pinned ({reason}). To remove the pin: kubectl lifeboat backup unpin {name}"));
    }
    if !backup.has_ended() {
        return Some(format!("it has not finished. Wait for it, or cancel it with: {only_record}"));
    }
    if !backup.is(ConditionType::Complete) {
        return None;
    }
    if let Some(restore) = restores.iter().find(|restore| !has_ended(restore) && is_source(restore, backup)) {
        let restore = restore.name_any();
        return Some(format!("restore {restore} uses it. To cancel that: kubectl lifeboat restore cancel {restore}"));
    }
    match locations.iter().find(|found| found.name_any() == *location).map(|found| found.spec.access_mode) {
        Some(AccessMode::ReadWrite) => None,
        Some(AccessMode::ReadOnly) => Some(format!("its location {location} is read-only")),
        None => Some(format!("its location {location} does not exist. To remove only the record: {only_record}")),
    }
}

fn is_source(restore: &EtcdRestore, backup: &EtcdBackup) -> bool {
    let id = backup.status.as_ref().and_then(|status| status.backup_id.as_ref());
    let planned = restore.status.as_ref().and_then(|status| status.plan.as_ref()?.backup.as_ref());
    let named = restore.spec.cluster.as_ref().and_then(|request| request.from.backup_ref.as_ref());
    planned.is_some_and(|planned| Some(&planned.backup_id) == id && planned.location == backup.spec.location_ref.name)
        || named.is_some_and(|named| named.name == backup.name_any() || Some(&named.name) == id)
}

fn consequences(backup: &EtcdBackup, all: &[EtcdBackup]) -> String {
    if !backup.is(ConditionType::Complete) {
        return "This backup failed, so only its record will be deleted.\n".to_owned();
    }
    let mut text =
        format!("This backup will be permanently deleted from location {}.\n", backup.spec.location_ref.name);
    if backup.is_safety() {
        text += "WARNING: This is the safety backup of a restore. Without it, that restore cannot be undone.\n";
    }
    if !all.iter().any(|other| other.name_any() != backup.name_any() && backup_row(other).is_restorable()) {
        text += "WARNING: There is no other usable backup.\n";
    }
    text
}

/// `None` if it is gone, even if another object has taken its name.
async fn reread(cluster: &ClusterConnection, backup: &EtcdBackup) -> Result<Option<EtcdBackup>, CommandFailure> {
    match cluster.get_as::<EtcdBackup>(&backup.name_any()).await {
        Ok(found) => Ok(Some(found).filter(|found| found.uid() == backup.uid())),
        Err(CommandFailure::NotFound(_)) => Ok(None),
        Err(failure) => Err(failure),
    }
}

async fn delete_archive(cluster: &ClusterConnection, backup: &EtcdBackup) -> Result<(), CommandFailure> {
    let (name, status) = (backup.name_any(), backup.status.clone().unwrap_or_default());
    let annotate = async |value: Option<&str>| {
        cluster.patch::<EtcdBackup>(&name, json!({"metadata": {"annotations": {label::DELETE_ARCHIVE: value}}})).await
    };
    let started = Instant::now();
    // An earlier request that was refused, or that a restore brought back, is ignored until it has been removed.
    if backup.annotations().contains_key(label::DELETE_ARCHIVE) {
        annotate(None).await?;
    }
    while reread(cluster, backup).await?.is_some_and(|current| is_refused(&current)) {
        if started.elapsed() > TIMEOUT {
            let message = "the operator does not respond; nothing was deleted. Run `kubectl lifeboat doctor`";
            return Err(CommandFailure::NotDone(message.to_owned()));
        }
        tokio::time::sleep(PAUSE).await;
    }
    match annotate(status.backup_id.as_deref()).await {
        Ok(()) | Err(CommandFailure::NotFound(_)) => {}
        Err(failure) => return Err(failure),
    }
    let earlier_attempt = status.execution.map(|execution| execution.attempt);
    while let Some(current) = reread(cluster, backup).await? {
        if is_refused(&current) {
            annotate(None).await?;
            return Err(CommandFailure::NotDone(format!(
                "backup {name} was not deleted, because it is pinned. To remove the pin: kubectl lifeboat backup unpin \
                 {name}"
            )));
        }
        let why = match deletion_error(&current, earlier_attempt) {
            Some(error) => Some(error.message.clone()),
            None if started.elapsed() > TIMEOUT => current.status.and_then(|status| ready_message(&status.conditions)),
            None => {
                tokio::time::sleep(PAUSE).await;
                continue;
            }
        };
        return Err(CommandFailure::NotDone(format!(
            "backup {name} has not been deleted yet ({}). Lifeboat keeps trying. To withdraw the request: kubectl -n \
             {} annotate etcdbackup {name} {}-",
            why.unwrap_or_default(),
            cluster.namespace,
            label::DELETE_ARCHIVE
        )));
    }
    Ok(())
}

fn is_refused(backup: &EtcdBackup) -> bool {
    backup.status.as_ref().is_some_and(|status| status.deletion_refused.is_some())
}

/// The error of a deletion that ran after `earlier_attempt`, unless it is retried within seconds.
fn deletion_error(backup: &EtcdBackup, earlier_attempt: Option<i32>) -> Option<&TaskError> {
    let execution = backup.status.as_ref()?.execution.as_ref()?;
    let error = execution.result.as_ref()?.error.as_ref()?;
    let is_retried = matches!(error.reason(), Reason::Cancelled | Reason::Interrupted);
    (execution.task == Task::Delete && Some(execution.attempt) > earlier_attempt && !is_retried).then_some(error)
}

#[cfg(test)]
mod tests {
    use serde::de::DeserializeOwned;
    use serde_json::Value;

    use super::*;
    use crate::backup::tests::{ID, backup};

    fn object<K: DeserializeOwned>(kind: &str, name: &str, spec: Value) -> [K; 1] {
        let object =
            json!({"apiVersion": lifeboat_crds::API_VERSION, "kind": kind, "metadata": {"name": name}, "spec": spec});
        [serde_json::from_value(object).unwrap()]
    }

    #[test]
    fn a_backup_that_is_pinned_running_in_use_or_out_of_reach_is_not_deleted() {
        let location = |mode| object("EtcdBackupLocation", "l", json!({"s3": {"bucket": "abc"}, "accessMode": mode}));
        let restore = |from| object("EtcdRestore", "r", json!({"cluster": {"from": {"backupRef": {"name": from}}}}));
        let complete = |metadata| backup(metadata, &[("Complete", true), ("Ready", true)], json!({}));
        let (writable, plain) = (location("ReadWrite"), complete(json!({})));
        assert_eq!(blocker(&plain, &writable, &restore("other")), None);
        assert_eq!(blocker(&backup(json!({}), &[("Failed", true)], json!({})), &[], &[]), None);
        for (why, expected) in [
            (blocker(&complete(json!({"annotations": {label::PIN: "audit"}})), &writable, &[]), "backup unpin b"),
            (blocker(&backup(json!({}), &[], json!({})), &writable, &[]), "not finished"),
            (blocker(&plain, &writable, &restore("b")), "restore cancel r"),
            (blocker(&plain, &writable, &restore(ID)), "restore cancel r"),
            (blocker(&plain, &location("ReadOnly"), &[]), "read-only"),
            (blocker(&plain, &[], &[]), "delete etcdbackup b"),
        ] {
            assert!(why.as_ref().is_some_and(|why| why.contains(expected)), "{expected}: {why:?}");
        }
        assert!(consequences(&plain, std::slice::from_ref(&plain)).contains("no other usable backup"));
    }

    #[test]
    fn the_error_of_an_earlier_deletion_does_not_end_the_wait() {
        let time = "2026-11-24T11:00:00Z";
        let execution = json!({"nodeName": "m1", "attempt": 2, "task": "Delete", "startTime": time,
            "heartbeatTime": time, "result": {"error": {"reason": "RetentionHeld", "message": "locked"}}});
        let held = backup(json!({}), &[("Complete", true)], json!({"execution": execution}));
        assert!(deletion_error(&held, Some(1)).is_some() && deletion_error(&held, Some(2)).is_none());
    }
}
