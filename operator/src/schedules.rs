//! The controller of EtcdBackupSchedules: makes the backups that are due, tidies records of failed ones, marks the
//! archives that the policy lets go.

use std::collections::{BTreeSet, HashMap};
use std::time::{Duration, Instant};

use kube::runtime::reflector::Store;
use kube::{Client, ResourceExt};
use lifeboat_crds::{EtcdBackup, EtcdBackupSchedule, EtcdBackupScheduleStatus, EtcdBackupStatus, label};
use lifeboat_decisions::retention::{ExpiryUpdate, decide_retention};
use lifeboat_decisions::schedule::{ScheduleDecision, decide_schedule, show_leaderless};

use crate::apply::{ObjectWriter, ReconcileError, WriteOutcome, WritePrecondition};
use crate::controller::{Controller, ControllerContext, Requeue, now};
use crate::kind::{ChangedObject, ResourceKind};
use crate::leadership::LeadershipGate;
use crate::observe::{backups_for_schedule, observe_retention, observe_schedule};
use crate::stores::{ObjectCaches, WatchedObject, readable_objects};

/// Until archives are judged again after some were: those that there was no room for follow.
const SOON: Duration = Duration::from_secs(10);

/// The controller of EtcdBackupSchedules.
pub struct ScheduleController;

impl Controller for ScheduleController {
    type Kind = EtcdBackupSchedule;
    const NAME: &'static str = "schedules";
    const CONCURRENCY: u16 = 4;

    fn store(stores: &ObjectCaches) -> &Store<WatchedObject<Self::Kind>> {
        &stores.schedules
    }

    fn wakes(touched: &ChangedObject, stores: &ObjectCaches) -> Vec<String> {
        let ChangedObject { kind, name, schedule, location: _, is_heartbeat } = touched;
        match kind {
            ResourceKind::Schedule => vec![name.clone()],
            ResourceKind::Backup if *is_heartbeat => Vec::new(),
            ResourceKind::Backup => schedule.iter().cloned().collect(),
            ResourceKind::Location => schedules_on(name, stores),
            ResourceKind::Restore if *is_heartbeat => Vec::new(),
            // What one plans with stays.
            ResourceKind::Restore => stores.schedules.state().iter().map(|schedule| schedule.name_any()).collect(),
            ResourceKind::Member | ResourceKind::Recovery => Vec::new(),
        }
    }

    async fn reconcile(context: &ControllerContext, schedule: &EtcdBackupSchedule) -> Result<Requeue, ReconcileError> {
        let around = backups_for_schedule(schedule, &context.stores);
        let mut observed = observe_schedule(schedule, &around, &context.stores, &context.liveness, Instant::now());
        let mut decision = decide_schedule(&observed, now());
        // Runs first: a slot whose run could not be made must not be noted as served.
        if let Err(error) = create_runs(context, schedule, &decision.create).await {
            context.metrics.count_error(Self::NAME, error.reason());
            // A status may be taken where a new object is not: people look there.
            observed.refusal = Some(error.refusal().ok_or(error)?);
            decision = decide_schedule(&observed, now());
        }
        let ScheduleDecision { create: _, delete, status, events, run_now, requeue_after } = decision;
        let current = own_status(schedule);
        let written = context.writer.apply_status(schedule, &current, &status, WritePrecondition::Version).await?;
        if written == WriteOutcome::Applied {
            context.events.publish(schedule, "Schedule", &events);
        }
        // Of a status that was just written another look follows; the mark rests on what that one reads.
        if let (WriteOutcome::Unchanged, Some(mark)) = (written, &run_now) {
            context.writer.set_run_now(schedule, mark).await?;
        }
        for backup in observed.backups.iter().filter(|backup| delete.contains(&backup.name_any())) {
            context.writer.delete_backup(backup).await?;
        }
        let has_marked = mark_archives(context, schedule, &observed.backups).await?;
        let requeue_after = if has_marked { requeue_after.min(SOON) } else { requeue_after };
        Ok(Requeue::after_write(written, Requeue::After(requeue_after)))
    }
}

/// Says on every schedule that no operator can lead: nobody else would, and people look there.
pub async fn tell_leaderless(client: &Client, stores: &ObjectCaches, words: &str) {
    let writer = ObjectWriter::new(client.clone(), &stores.namespace, LeadershipGate::for_leaderless_reports());
    for schedule in readable_objects(&stores.schedules).iter().filter_map(|guarded| guarded.0.as_ref().ok()) {
        let current = own_status(schedule);
        let status = show_leaderless(schedule, words, now());
        if let Err(error) = writer.apply_status(schedule, &current, &status, WritePrecondition::Version).await {
            tracing::debug!(%error, "cannot report in the schedule's status that the operator has no leader");
            return;
        }
    }
}

/// The operator's part of the status, as cached.
fn own_status(schedule: &EtcdBackupSchedule) -> EtcdBackupScheduleStatus {
    EtcdBackupScheduleStatus { execution: None, ..schedule.status.clone().unwrap_or_default() }
}

async fn create_runs(
    context: &ControllerContext,
    schedule: &EtcdBackupSchedule,
    runs: &[EtcdBackup],
) -> Result<(), ReconcileError> {
    for backup in runs {
        context.writer.create_backup(schedule, backup).await?;
    }
    Ok(())
}

/// Writes what the policy says of each archive, where that is new; whether anything was written. A record that cannot
/// be written keeps none of the others waiting.
async fn mark_archives(
    context: &ControllerContext,
    schedule: &EtcdBackupSchedule,
    backups: &[&EtcdBackup],
) -> Result<bool, ReconcileError> {
    let marks = decide_retention(&observe_retention(schedule, backups, &context.stores, now()), now());
    let by_name: HashMap<String, &EtcdBackup> = backups.iter().map(|backup| (backup.name_any(), *backup)).collect();
    let mut refused = None;
    for ExpiryUpdate { name, status } in &marks {
        let Some(backup) = by_name.get(name).copied() else { continue };
        let current = EtcdBackupStatus { execution: None, ..backup.status.clone().unwrap_or_default() };
        if let Err(error) = context.writer.apply_status(backup, &current, status, WritePrecondition::Version).await {
            refused = refused.or(Some(error));
        }
    }
    refused.map_or(Ok(!marks.is_empty()), Err)
}

/// Schedules that write to a location, and those with archives there from before.
fn schedules_on(location: &str, stores: &ObjectCaches) -> Vec<String> {
    let schedules = readable_objects(&stores.schedules);
    let writing = schedules
        .iter()
        .filter_map(|guarded| guarded.0.as_ref().ok())
        .filter(|schedule| schedule.spec.template.spec.location_ref.name == location)
        .map(ResourceExt::name_any);
    let backups = readable_objects(&stores.backups);
    let there = backups
        .iter()
        .filter_map(|guarded| guarded.0.as_ref().ok())
        .filter(|backup| backup.spec.location_ref.name == location)
        .filter_map(|backup| backup.labels().get(label::SCHEDULE).cloned());
    writing.chain(there).collect::<BTreeSet<_>>().into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mock::woken_by;

    fn woken(kind: ResourceKind, name: &str, schedule: Option<&str>, location: Option<&str>) -> Vec<String> {
        woken_by::<ScheduleController>(kind, name, schedule, location)
    }

    #[test]
    fn the_heartbeat_of_a_run_wakes_no_schedule() {
        let beat = ChangedObject {
            kind: ResourceKind::Backup,
            name: "n1".into(),
            schedule: Some("nightly".into()),
            location: Some("bucket".into()),
            is_heartbeat: true,
        };
        assert_eq!(ScheduleController::wakes(&beat, &crate::mock::example_stores()), Vec::<String>::new());
    }

    #[test]
    fn a_schedule_is_woken_by_itself_its_backups_and_its_location() {
        assert_eq!(woken(ResourceKind::Schedule, "nightly", None, Some("bucket")), ["nightly"]);
        assert_eq!(woken(ResourceKind::Backup, "n1", Some("nightly"), Some("bucket")), ["nightly"]);
        assert_eq!(woken(ResourceKind::Backup, "by-hand", None, Some("bucket")), Vec::<String>::new());
        assert_eq!(woken(ResourceKind::Location, "bucket", None, None), ["nightly"]);
        assert_eq!(woken(ResourceKind::Location, "other", None, None), Vec::<String>::new());
        assert_eq!(woken(ResourceKind::Member, "m1", None, None), Vec::<String>::new());
    }
}
