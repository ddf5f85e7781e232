//! Events: the closed list of their reasons.

use std::fmt;

use crate::condition::names;

names! {
    /// Reasons of events. Those from [`EventReason::BackupFailed`] on are warnings.
    EventReason {
        /// A schedule created a backup.
        BackupScheduled,
        /// An agent started a backup.
        BackupStarted,
        /// A backup completed successfully.
        BackupSucceeded,
        /// A backup was verified again.
        BackupVerified,
        /// A retention policy deleted a backup.
        BackupExpired,
        /// A backup was found in the location.
        BackupImported,
        /// A user opened a backup, and can read all of its objects, including Secrets.
        BackupOpened,
        /// A plan is ready for review.
        PlanReady,
        /// A restore was approved.
        RestoreApproved,
        /// A restore reached its next step.
        RestoreStep,
        /// A restore succeeded.
        RestoreSucceeded,
        /// A rehearsal succeeded.
        RehearsalSucceeded,
        /// A recovery succeeded.
        RecoverySucceeded,
        /// A backup failed permanently.
        BackupFailed,
        /// A backup attempt failed, and will be retried.
        BackupRetrying,
        /// A scheduled time passed without a backup.
        ScheduleMissed,
        /// A scheduled backup was skipped intentionally.
        RunSkipped,
        /// The cron expression or the time zone is invalid.
        InvalidSchedule,
        /// A location is unavailable.
        LocationUnavailable,
        /// A verification failed.
        VerificationFailed,
        /// A backup's files are no longer in its location.
        ArchiveMissing,
        /// A location contains more objects than before that do not belong to any backup. Lifeboat never deletes them.
        ArchiveOrphaned,
        /// A backup was not deleted because the store has locked it, it is pinned, or the delete-archive annotation has
        /// the wrong value.
        RetentionHeld,
        /// A restore reverted retention or encryption settings. Lifeboat does not apply the restored settings until you
        /// accept or change them.
        HeldAfterRestore,
        /// A restore's plan has blockers.
        PlanRefused,
        /// A restore failed.
        RestoreFailed,
        /// A restore was rolled back to the old data.
        RestoreRolledBack,
        /// After a restore, the kubelets of some worker nodes were not restarted.
        KubeletsNotRestarted,
        /// A rehearsal failed.
        RehearsalFailed,
        /// A recovery failed.
        RecoveryFailed,
    }
}

impl EventReason {
    /// Whether events with this reason are of type Warning.
    pub fn is_warning(self) -> bool {
        self >= Self::BackupFailed
    }
}
