//! The work of EtcdBackups.

use std::sync::Arc;
use std::time::Instant;

use kube::ResourceExt;
use lifeboat_archives::archive::progress::TaskProgress;
use lifeboat_archives::backup::{BackupAttempt, BackupError, BackupRunner};
use lifeboat_archives::location::LocationOpener;
use lifeboat_archives::report::StatusReporter;
use lifeboat_crds::backup::{ArchiveFacts, BackupResult};
use lifeboat_crds::manifest::ManifestObject;
use lifeboat_crds::rehearsal::{RehearsalPreparation, SNAPSHOT_KEPT_FOR};
use lifeboat_crds::{BackupId, EtcdBackup, Reason, Task, TaskError, label};
use lifeboat_master::host::highest_revision::HighestRevision;
use tokio_util::sync::CancellationToken;

use super::archive_tasks::{ArchiveTask, ArchiveTaskRunner};
use super::rehearsals::KeptSnapshot;
use crate::daemon::assigned::AssignedObject;
use crate::daemon::metrics::AgentMetrics;
use crate::daemon::readiness::ReadinessNeed;
use crate::daemon::restore_detector::RestoreDetector;
use crate::daemon::watch::{AssignableResource, AssignmentWorker};
use crate::daemon::worker::{AssignedWork, carry_out};

impl AssignableResource for EtcdBackup {
    const NEED: ReadinessNeed = ReadinessNeed::Backups;

    fn seen<'o>(&'o self, uid: &'o str) -> AssignedObject<'o> {
        let Some(status) = &self.status else { return AssignedObject::of::<()>(uid, None, None, false) };
        // A run is over with the backup; an errand begins only then.
        let is_over = status.assignment.as_ref().is_some_and(|assignment| match errand_of(assignment.task) {
            Some(_) => false,
            None => self.has_ended(),
        });
        AssignedObject::of(uid, status.assignment.as_ref(), status.execution.as_ref(), is_over)
    }
}

/// Carries out the work of EtcdBackups.
pub struct BackupWorker {
    reporter: StatusReporter,
    runner: BackupRunner,
    errands: ArchiveTaskRunner,
    highest: Arc<HighestRevision>,
    metrics: Arc<AgentMetrics>,
}

impl BackupWorker {
    /// Nothing is carried yet.
    pub fn new(
        reporter: StatusReporter,
        runner: BackupRunner,
        opener: LocationOpener,
        highest: Arc<HighestRevision>,
        restores: Arc<RestoreDetector>,
        metrics: Arc<AgentMetrics>,
    ) -> Self {
        Self { reporter, errands: ArchiveTaskRunner::beside(&runner, opener, restores), runner, highest, metrics }
    }

    /// One attempt. A snapshot that it leaves for a rehearsal goes when it fails, or when no rehearsal comes.
    async fn back_up(
        &self,
        order: &BackupAttempt,
        progress: &Arc<TaskProgress>,
        cancel: &CancellationToken,
    ) -> Result<ArchiveFacts, BackupError> {
        let order = &BackupAttempt { last_restore: Box::pin(self.errands.last_restore()).await?, ..order.clone() };
        let kept = order.keeps_snapshot().then(|| KeptSnapshot(self.runner.kept_snapshot(&order.backup_id)));
        let facts = self.runner.run(order, progress, cancel).await?;
        if let Some(kept) = kept {
            tokio::spawn(async move {
                tokio::time::sleep(SNAPSHOT_KEPT_FOR).await;
                drop(kept);
            });
        }
        Ok(facts)
    }

    async fn work(
        &self,
        backup: &EtcdBackup,
        order: &AssignedWork,
        progress: &Arc<TaskProgress>,
        cancel: &CancellationToken,
    ) -> Option<BackupResult> {
        if let Some(errand) = errand_of(order.assignment.task) {
            return self.errands.run(backup, errand, order, progress, cancel).await;
        }
        let result = match backup_order(backup, order, self.highest.get()) {
            Err(error) => BackupResult::of_error(error),
            Ok(order) => match self.back_up(&order, progress, cancel).await {
                Ok(facts) => {
                    tracing::info!(backup = %order.backup_id, attempt = order.attempt, archive = facts.archive,
                        "the backup succeeded");
                    BackupResult::of_archive(facts)
                }
                Err(error) if error.is_interruption() => {
                    tracing::info!(backup = %order.backup_id, attempt = order.attempt,
                        "the backup attempt was interrupted");
                    return None;
                }
                Err(error) => {
                    tracing::warn!(backup = %order.backup_id, attempt = order.attempt, %error,
                        "the backup attempt failed");
                    BackupResult::of_error(error.to_task_error())
                }
            },
        };
        self.metrics.count_attempt(&result);
        self.metrics.observe_stages(&progress.durations(Instant::now()));
        Some(result)
    }
}

impl AssignmentWorker<EtcdBackup> for BackupWorker {
    async fn carry(self: Arc<Self>, backup: EtcdBackup, order: AssignedWork, cancel: CancellationToken) {
        let progress = Arc::new(TaskProgress::default());
        // Boxed, because every function that passes a future on keeps copies of it on the stack.
        let work = Box::pin(self.work(&backup, &order, &progress, &cancel));
        carry_out::<EtcdBackup, _>(&self.reporter, &order, &progress, &cancel, work).await;
    }
}

/// The errand that a task is, if it is one.
fn errand_of(task: Task) -> Option<ArchiveTask> {
    match task {
        Task::Verify => Some(ArchiveTask::Verify),
        Task::Pin => Some(ArchiveTask::Pin),
        Task::Delete => Some(ArchiveTask::Delete),
        Task::Backup
        | Task::Import
        | Task::Probe
        | Task::Catalog
        | Task::Plan
        | Task::Order
        | Task::Rehearse
        | Task::Recover => None,
    }
}

/// What is to be run, from the object. An operator that is newer may ask for what this agent cannot do.
fn backup_order(backup: &EtcdBackup, order: &AssignedWork, highest: Option<i64>) -> Result<BackupAttempt, TaskError> {
    match order.assignment.task {
        Task::Backup => {}
        task @ (Task::Import
        | Task::Verify
        | Task::Pin
        | Task::Delete
        | Task::Probe
        | Task::Catalog
        | Task::Plan
        | Task::Order
        | Task::Rehearse
        | Task::Recover) => {
            let words = format!("this agent does not support the task {task:?}: upgrade the agent");
            return Err(TaskError::new(Reason::NotSupported, words));
        }
    }
    let id = backup.status.as_ref().and_then(|status| status.backup_id.as_deref()).unwrap_or_default();
    let backup_id: BackupId =
        id.parse().map_err(|error| TaskError::new(Reason::SnapshotFailed, format!("status.backupId: {error}")))?;
    Ok(BackupAttempt {
        backup_id,
        attempt: order.assignment.attempt,
        object: ManifestObject {
            namespace: backup.namespace().unwrap_or_default(),
            name: backup.name_any(),
            schedule: schedule_of(backup),
            schedule_uid: schedule_of(backup).and_then(|_| backup.annotations().get(label::SCHEDULE_UID).cloned()),
            spec: backup.spec.clone(),
        },
        highest_revision_seen: highest,
        rehearsal: RehearsalPreparation::of(backup),
        last_restore: None,
    })
}

/// The schedule that made a backup. Only those have a slot: a label alone was copied along with the rest of an object,
/// and must not hand a backup made by hand over to the policy of a schedule.
fn schedule_of(backup: &EtcdBackup) -> Option<String> {
    backup.annotations().get(label::SLOT)?;
    backup.labels().get(label::SCHEDULE).cloned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_label_alone_makes_no_run_of_a_schedule() {
        let made_by = |annotations: serde_json::Value| {
            let backup = json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdBackup",
                "metadata": {"name": "b", "labels": {label::SCHEDULE: "nightly"}, "annotations": annotations},
                "spec": {"locationRef": {"name": "bucket"}}, "status": {"backupId": "20261124-020304-00000001"}});
            let assignment = json!({"nodeName": "m1", "attempt": 1, "task": "Backup", "time": "2026-11-24T02:03:04Z"});
            let assignment = serde_json::from_value(assignment).unwrap();
            let order = AssignedWork { name: "b".into(), uid: "u".into(), assignment };
            backup_order(&serde_json::from_value(backup).unwrap(), &order, None).unwrap().object.schedule
        };
        assert_eq!(made_by(json!({label::SLOT: "2026-11-24T02:00:00Z"})).as_deref(), Some("nightly"));
        assert_eq!(made_by(json!({})), None);
    }
}
