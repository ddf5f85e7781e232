//! `backup list`, and the row that every command shows of an EtcdBackup.

use std::cmp::Reverse;

use clap::CommandFactory;
use kube::ResourceExt;
use lifeboat_cli::output::OutputFormat;
use lifeboat_cli::progress::notice;
use lifeboat_cli::rows::{
    BackupArchive, BackupObject, BackupRow, BackupSnapshot, BackupVerification, COMPLETE, backup_table,
};
use lifeboat_cli::selector::{LATEST, WantedBackup};
use lifeboat_crds::backup::ExpiryDecision;
use lifeboat_crds::condition::find;
use lifeboat_crds::{ConditionType, EtcdBackup, EtcdBackupSchedule, label};
use lifeboat_decisions::retention::is_deletion_requested;

use super::pin::pin_reason;
use crate::cli::{ListBackupsArguments, PluginCli, ReleasedListArguments};
use crate::cluster::ClusterConnection;
use crate::description::readable;
use crate::failure::CommandFailure;
use crate::output::{CommandAnswer, object_list, render};

pub async fn run_list(
    cluster: &ClusterConnection,
    arguments: &ListBackupsArguments,
) -> Result<CommandAnswer, CommandFailure> {
    let backups = readable(cluster.read::<EtcdBackup>(&of_schedule(arguments.schedule.as_deref())).await?);
    let mut rows: Vec<BackupRow> = backups.iter().map(backup_row).collect();
    if let Some(name) = &arguments.backup {
        rows = named(rows, name).map_err(CommandFailure::NotFound)?;
    }
    rows.sort_by_key(|row| Reverse((row.start_time.is_none(), row.order())));
    Ok(CommandAnswer::well(render(arguments.output.output, &backup_table(&rows), &rows)?))
}

/// `list` of release 0.2, whose JSON is the objects themselves.
pub async fn run_released_list(
    cluster: &ClusterConnection,
    ReleasedListArguments { schedule, output }: ReleasedListArguments,
) -> Result<CommandAnswer, CommandFailure> {
    if output.output == OutputFormat::Text {
        return run_list(cluster, &ListBackupsArguments { backup: None, schedule, output }).await;
    }
    let objects = cluster.list::<EtcdBackup>(&of_schedule(schedule.as_deref())).await?;
    let is_noun = |word: &&str| PluginCli::command().find_subcommand(word).is_some_and(clap::Command::has_subcommands);
    if let Some(noun) = schedule.as_deref().filter(is_noun)
        && objects.is_empty()
        && cluster.get::<EtcdBackupSchedule>(noun).await.is_err()
    {
        notice(&format!(
            "This list is empty, because `list NAME` with -o shows the backups of a schedule named {noun}. You \
             probably want: kubectl lifeboat {noun} list -o json"
        ));
    }
    Ok(CommandAnswer::well(render(output.output, "", &object_list(objects))?))
}

fn of_schedule(schedule: Option<&str>) -> String {
    schedule.map(|name| format!("{}={name}", label::SCHEDULE)).unwrap_or_default()
}

/// The backups with this name or ID. If there are none, those of a schedule with this name, as `list SCHEDULE` had it.
fn named(rows: Vec<BackupRow>, name: &str) -> Result<Vec<BackupRow>, String> {
    if name == LATEST {
        return WantedBackup::Newest { at: None, schedule: None }.choose(&rows).map(|row| vec![row.clone()]);
    }
    let wanted = WantedBackup::Named(name.to_owned());
    let absence = wanted.choose(&rows).err();
    let is_meant = |row: &BackupRow| match absence {
        None => wanted.matches(row),
        Some(_) => row.object.schedule.as_deref() == Some(name),
    };
    let rows: Vec<BackupRow> = rows.into_iter().filter(is_meant).collect();
    absence.filter(|_| rows.is_empty()).map_or(Ok(rows), Err)
}

pub fn backup_row(backup: &EtcdBackup) -> BackupRow {
    let status = backup.status.clone().unwrap_or_default();
    let is_complete = backup.is(ConditionType::Complete);
    let reason = find(&status.conditions, ConditionType::Ready).map(|ready| ready.reason.clone());
    let trouble = if is_deletion_requested(backup) {
        Some("being deleted".to_owned())
    } else {
        reason.filter(|_| is_complete && !backup.is(ConditionType::Ready))
    };
    let pin = pin_reason(backup);
    let retention = status.expiry.filter(|_| pin.is_none()).map(|expiry| match expiry.decision {
        ExpiryDecision::Keep => format!("kept: {}", expiry.reasons.join(", ")),
        ExpiryDecision::Expire => format!("to be deleted: {}", expiry.reasons.join(", ")),
    });
    let failure = status.failure.map(|failure| failure.reason);
    let alarms = status.alarms.iter().map(|alarm| format!("etcd alarm {alarm}"));
    BackupRow {
        backup_id: status.backup_id,
        object: BackupObject { name: backup.name_any(), schedule: backup.labels().get(label::SCHEDULE).cloned() },
        status: if is_complete { COMPLETE.to_owned() } else { status.phase.unwrap_or_else(|| "Pending".to_owned()) },
        snapshot: BackupSnapshot {
            node_name: status.node_name.map(|node| node.0),
            etcd_version: status.etcd_version,
            revision: status.revision,
            size_bytes: status.size_bytes,
            sha256: status.sha256,
        },
        archive: BackupArchive {
            size_bytes: status.stored_size_bytes,
            recipients: status.encryption.map(|encryption| encryption.recipients).unwrap_or_default(),
        },
        verification: status.verification.map(|done| BackupVerification { level: done.level, time: done.time.0 }),
        // A backup that failed before it started would otherwise stay at the top of the list.
        start_time: status.start_time.or(backup.creation_timestamp().filter(|_| backup.has_ended())).map(|time| time.0),
        completion_time: status.completion_time.map(|time| time.0),
        is_safety: backup.is_safety(),
        is_pinned: pin.is_some(),
        trouble,
        notes: pin.map(str::to_owned).into_iter().chain(failure).chain(retention).chain(alarms).collect(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::backup::tests::{ID, backup};

    #[test]
    fn only_a_complete_backup_that_is_still_there_is_restorable() {
        let row = |metadata, conditions: &[(&str, bool)]| backup_row(&backup(metadata, conditions, json!({})));
        let good = [("Complete", true), ("Ready", true)];
        assert!(row(json!({}), &good).is_restorable());
        assert!(!row(json!({}), &[]).is_restorable());
        assert!(!row(json!({"annotations": {label::DELETE_ARCHIVE: ID}}), &good).is_restorable());
        assert_eq!(row(json!({}), &[("Complete", true), ("Ready", false)]).trouble.as_deref(), Some("ArchiveMissing"));
        assert_eq!(row(json!({}), &[("Complete", true), ("Ready", true), ("Pinned", true)]).notes, ["audit"]);
    }

    #[test]
    fn a_name_is_that_of_a_backup_or_else_of_a_schedule() {
        let row = backup_row(&backup(json!({"labels": {label::SCHEDULE: "daily"}}), &[("Complete", true)], json!({})));
        for name in ["b", ID, "daily", "latest"] {
            assert_eq!(named(vec![row.clone()], name), Ok(vec![row.clone()]), "{name}");
        }
        assert!(named(vec![row], "other").is_err());
    }
}
