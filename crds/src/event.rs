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
        /// A backup is complete.
        BackupSucceeded,
        /// A backup was verified again.
        BackupVerified,
        /// A retention policy deleted a backup.
        BackupExpired,
        /// A backup was found in the location.
        BackupImported,
        /// Somebody opened a backup for reading, including every Secret in it.
        BackupOpened,
        /// A plan can be read.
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
        /// A backup failed for good.
        BackupFailed,
        /// An attempt failed; another follows.
        BackupRetrying,
        /// A scheduled time passed without a backup.
        ScheduleMissed,
        /// A scheduled backup was skipped on purpose.
        RunSkipped,
        /// The cron expression or the time zone is wrong.
        InvalidSchedule,
        /// A location does not answer.
        LocationUnavailable,
        /// A verification failed.
        VerificationFailed,
        /// An archive is gone.
        ArchiveMissing,
        /// More objects than before belong to no backup. They are never deleted.
        ArchiveOrphaned,
        /// An archive was not deleted: the store has locked it, it is pinned, or the annotation has a wrong value.
        RetentionHeld,
        /// A restore reverted retention or encryption, and the location does not follow the restored settings.
        HeldAfterRestore,
        /// A restore's plan has blockers.
        PlanRefused,
        /// A restore failed.
        RestoreFailed,
        /// A restore put the old data back.
        RestoreRolledBack,
        /// After a restore, some kubelets of workers were not restarted.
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
