//! The work of EtcdBackupSchedules: rehearsals. Reads an archive, or the snapshot that its backup left here, and
//! changes nothing in a location.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use lifeboat_archives::archive::plain_copy::check_room_beside_spool;
use lifeboat_archives::archive::progress::{TaskProgress, TaskStage};
use lifeboat_archives::backup::BackupRunner;
use lifeboat_archives::report::StatusReporter;
use lifeboat_crds::rehearsal::RehearsalResult;
use lifeboat_crds::{EtcdBackupSchedule, Reason, TaskError};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::archive_tasks::ArchiveTaskRunner;
use crate::daemon::assigned::AssignedObject;
use crate::daemon::opening::BackupOpener;
use crate::daemon::own_opening::connect_opened;
use crate::daemon::readiness::ReadinessNeed;
use crate::daemon::rehearsal::prove_opened;
use crate::daemon::restore_detector::RestoreDetector;
use crate::daemon::watch::{AssignableResource, AssignmentWorker};
use crate::daemon::worker::{AssignedWork, carry_out};

/// What the status has room for, characters.
const LONGEST_SUMMARY: usize = 4_096;

impl AssignableResource for EtcdBackupSchedule {
    const NEED: ReadinessNeed = ReadinessNeed::Rehearsals;

    fn seen<'o>(&'o self, uid: &'o str) -> AssignedObject<'o> {
        let Some(status) = &self.status else { return AssignedObject::of::<()>(uid, None, None, false) };
        AssignedObject::of(uid, status.assignment.as_ref(), status.execution.as_ref(), false)
    }
}

/// The unencrypted snapshot of a backup, removed when dropped.
pub struct KeptSnapshot(pub PathBuf);

impl Drop for KeptSnapshot {
    fn drop(&mut self) {
        // It may never have been made, or have been rehearsed.
        let _ = std::fs::remove_file(&self.0);
    }
}

/// Carries rehearsals out.
pub struct RehearsalWorker {
    pub reporter: StatusReporter,
    pub backups: Arc<BackupOpener>,
    pub runner: BackupRunner,
    pub restores: Arc<RestoreDetector>,
}

impl RehearsalWorker {
    async fn work(&self, schedule: &EtcdBackupSchedule, cancel: &CancellationToken) -> Option<RehearsalResult> {
        let seconds = schedule.spec.rehearsal.as_ref()?.timeout_seconds.unsigned_abs();
        let name = &schedule.status.as_ref()?.rehearsal.as_ref()?.backup_ref.as_ref()?.name;
        let rehearsing = timeout(Duration::from_secs(seconds), Box::pin(self.rehearse(name, seconds, cancel)));
        let ended = cancel.run_until_cancelled(rehearsing).await.filter(|_| !cancel.is_cancelled())?;
        let named = |words: String| format!("{name} on {}: {words}", self.backups.node);
        let (reason, words) = match ended {
            Ok(Ok(summary)) => {
                tracing::info!(backup = name, summary, "the rehearsal succeeded");
                let summary = named(summary).chars().take(LONGEST_SUMMARY).collect();
                return Some(RehearsalResult { summary, error: None });
            }
            Ok(Err(words)) => (Reason::RehearsalFailed, words),
            Err(_elapsed) => (
                Reason::DeadlineExceeded,
                format!("timed out after {seconds} s: increase spec.rehearsal.timeoutSeconds"),
            ),
        };
        tracing::warn!(backup = name, error = words, "the rehearsal failed");
        Some(RehearsalResult { summary: String::new(), error: Some(TaskError::new(reason, named(words))) })
    }

    async fn rehearse(&self, name: &str, seconds: u64, cancel: &CancellationToken) -> Result<String, String> {
        let Self { reporter: _, backups, runner, restores } = self;
        let backup = backups.fetch_backup(name).await?;
        let archives = ArchiveTaskRunner::beside(runner, backups.opener.clone(), Arc::clone(restores));
        let manifest = archives.fetch_manifest(&backup, cancel).await.map_err(|error| error.to_string())?;
        let (snapshot, is_encrypted) = (&manifest.snapshot, !manifest.archive.recipients.is_empty());
        let kept = KeptSnapshot(runner.kept_snapshot(&manifest.backup_id));
        let start = async {
            // Twice for the opened copy, once for the spool of a backup that starts meanwhile.
            check_room_beside_spool(&runner.spool_dir, snapshot.size_bytes.unsigned_abs().saturating_mul(3))?;
            if is_encrypted {
                check_kept(&kept.0)?;
                backups.program.start_on_file(&backup, &kept.0, seconds).await
            } else {
                backups.program.start(&backup, seconds, None).await
            }
        };
        let prove = |kubeconfig| async move {
            prove_opened(connect_opened(kubeconfig).await?, snapshot.revision, snapshot.object_counts.as_ref()).await
        };
        let summary = backups.read_opened(start, prove).await?;
        let caveat = ". The rehearsal used the snapshot from before encryption, so it tested neither the stored \
                      archive nor your private key";
        Ok(if is_encrypted { summary + caveat } else { summary })
    }
}

fn check_kept(snapshot: &Path) -> Result<(), String> {
    let words = "the backup is encrypted, and its unencrypted snapshot was not kept for the rehearsal. Either the disk \
                 was full or slow, the backup needed a second attempt, or the agent restarted. See the agent's log for \
                 the cause";
    if snapshot.exists() { Ok(()) } else { Err(words.to_owned()) }
}

impl AssignmentWorker<EtcdBackupSchedule> for RehearsalWorker {
    async fn carry(self: Arc<Self>, schedule: EtcdBackupSchedule, order: AssignedWork, cancel: CancellationToken) {
        let progress = Arc::new(TaskProgress::default());
        progress.enter(TaskStage::Verifying);
        let work = self.work(&schedule, &cancel);
        carry_out::<EtcdBackupSchedule, _>(&self.reporter, &order, &progress, &cancel, work).await;
    }
}
