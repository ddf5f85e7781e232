//! The controller of EtcdBackups: assigns runs to masters, and says what became of them and of their archives.
//!
//! One at a time: each assignment must see those before it.

use std::time::Instant;

use kube::ResourceExt;
use kube::runtime::reflector::Store;
use lifeboat_crds::{EtcdBackup, EtcdBackupStatus, label};
use lifeboat_decisions::backup::{BackupDecision, RecordDisposition, decide_backup, mentions_backups, missing_mark};
use lifeboat_decisions::event::EventDraft;
use serde_json::json;

use crate::apply::{ReconcileError, WriteOutcome, WritePrecondition};
use crate::controller::{Controller, ControllerContext, Requeue, now};
use crate::kind::{ChangedObject, ResourceKind};
use crate::observe::observe_backup;
use crate::stores::{ObjectCaches, WatchedObject};

/// The controller of EtcdBackups.
pub struct BackupController;

impl Controller for BackupController {
    type Kind = EtcdBackup;
    const NAME: &'static str = "backups";
    const CONCURRENCY: u16 = 1;

    fn store(stores: &ObjectCaches) -> &Store<WatchedObject<Self::Kind>> {
        &stores.backups
    }

    fn wakes(touched: &ChangedObject, stores: &ObjectCaches) -> Vec<String> {
        let ChangedObject { kind, name, schedule, location: _, is_heartbeat } = touched;
        match kind {
            ResourceKind::Backup if *is_heartbeat => vec![name.clone()],
            ResourceKind::Backup => {
                let siblings = schedule.as_ref().map(|schedule| unfinished(stores, |backup| is_of(backup, schedule)));
                let mut woken = siblings.unwrap_or_default();
                woken.push(name.clone());
                woken
            }
            // What a policy decided is void once its schedule is gone.
            ResourceKind::Schedule if stores.schedule(name).is_none() => named(stores, |backup| is_of(backup, name)),
            ResourceKind::Schedule => unfinished(stores, |backup| is_of(backup, name)),
            ResourceKind::Location => {
                let is_on_it = |backup: &EtcdBackup| backup.spec.location_ref.name == *name;
                let mut woken = unfinished(stores, is_on_it);
                woken.extend(listed(stores, name, is_on_it));
                woken
            }
            ResourceKind::Member => unfinished(stores, |_| true),
            ResourceKind::Restore | ResourceKind::Recovery => Vec::new(),
        }
    }

    async fn reconcile(context: &ControllerContext, backup: &EtcdBackup) -> Result<Requeue, ReconcileError> {
        let ControllerContext { stores, liveness, writer, events: sink, metrics: _, assignments, worker_pod: _ } =
            context;
        let observed = observe_backup(backup, stores, liveness, assignments, Instant::now());
        let BackupDecision { status, events, requeue_after, record } = decide_backup(&observed, now());
        match record {
            RecordDisposition::Stays => {}
            RecordDisposition::Imports(id) => {
                // What somebody asked of the copied record was not asked of this one.
                let annotations = json!({label::IMPORTED: id, label::DELETE_ARCHIVE: null});
                let written = writer.annotate_backup(backup, &annotations).await?;
                return Ok(Requeue::after_write(written, Requeue::OnChange));
            }
            RecordDisposition::Goes => return remove(context, backup, &events).await,
        }
        let current = EtcdBackupStatus { execution: None, ..backup.status.clone().unwrap_or_default() };
        let written = writer.apply_status(backup, &current, &status, WritePrecondition::Version).await?;
        if written == WriteOutcome::Applied {
            if let (Some(uid), Some(assignment)) = (backup.uid(), &status.assignment) {
                assignments.record_write(&uid, assignment);
            }
            sink.publish(backup, "Backup", &events);
        }
        if let Some(mark) = missing_mark(backup, &status, now()).filter(|_| written != WriteOutcome::Outdated)
            && let Err(error) = writer.annotate_backup(backup, &json!({label::RECORD: mark})).await
        {
            // The backup is no worse for it; the next look tries again.
            tracing::debug!(
                backup = backup.name_any(),
                %error,
                "cannot annotate the EtcdBackup with its backup ID"
            );
        }
        Ok(Requeue::after_write(written, requeue_after.map_or(Requeue::OnChange, Requeue::After)))
    }
}

/// Deletes the record of an archive that is gone. Told about the schedule: of what is gone nobody asks any more.
async fn remove(
    context: &ControllerContext,
    backup: &EtcdBackup,
    events: &[EventDraft],
) -> Result<Requeue, ReconcileError> {
    let written = context.writer.delete_backup(backup).await?;
    if written == WriteOutcome::Applied {
        let schedule = backup.labels().get(label::SCHEDULE).and_then(|name| context.stores.schedule(name));
        match schedule {
            Some(schedule) => context.events.publish(&schedule, "Retention", events),
            None => context.events.publish(backup, "Retention", events),
        }
    }
    Ok(Requeue::after_write(written, Requeue::OnChange))
}

fn is_of(backup: &EtcdBackup, schedule: &str) -> bool {
    backup.labels().get(label::SCHEDULE).is_some_and(|name| name == schedule)
}

/// Names of the backups that the last listing of a location has something to say of.
fn listed(stores: &ObjectCaches, location: &str, is_on_it: impl Fn(&EtcdBackup) -> bool) -> Vec<String> {
    let Some(location) = stores.location(location) else { return Vec::new() };
    let Some(is_meant) = mentions_backups(&location) else { return Vec::new() };
    named(stores, |backup| is_on_it(backup) && is_meant(backup))
}

/// Names of the backups that have not ended.
fn unfinished(stores: &ObjectCaches, is_meant: impl Fn(&EtcdBackup) -> bool) -> Vec<String> {
    let unfinished = stores.unfinished_backups();
    let meant = unfinished.iter().filter_map(|guarded| guarded.0.as_ref().ok()).filter(|backup| is_meant(backup));
    meant.map(ResourceExt::name_any).collect()
}

/// Names of backups, of all there are: for what happens seldom.
fn named(stores: &ObjectCaches, is_meant: impl Fn(&EtcdBackup) -> bool) -> Vec<String> {
    let meant = stores.backups.state_filter(|guarded| guarded.0.as_ref().is_ok_and(&is_meant));
    meant.iter().map(|backup| backup.name_any()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mock::woken_by;

    fn woken(kind: ResourceKind, name: &str, schedule: Option<&str>, location: Option<&str>) -> Vec<String> {
        woken_by::<BackupController>(kind, name, schedule, location)
    }

    #[test]
    fn an_unfinished_backup_is_woken_by_all_it_depends_on() {
        assert_eq!(woken(ResourceKind::Backup, "n1", Some("nightly"), Some("bucket")), ["n1", "n1", "n2"]);
        assert_eq!(woken(ResourceKind::Backup, "ended", Some("nightly"), Some("bucket")), ["ended", "n1", "n2"]);
        assert_eq!(woken(ResourceKind::Backup, "by-hand", None, Some("bucket")), ["by-hand"]);
        assert_eq!(woken(ResourceKind::Schedule, "nightly", None, Some("bucket")), ["n1", "n2"]);
        assert_eq!(woken(ResourceKind::Location, "bucket", None, None), ["by-hand", "n1", "n2"]);
        assert_eq!(woken(ResourceKind::Location, "other", None, None), Vec::<String>::new());
        assert_eq!(woken(ResourceKind::Member, "m1", None, None), ["by-hand", "n1", "n2"]);
    }
}
