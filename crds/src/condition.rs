//! Condition types and reasons: closed lists, and the one way to set a condition.

use std::fmt;

use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

// The names of release 0.1.0.
#[doc(hidden)]
pub use self::ConditionDraft as Shown;

/// `metav1.Condition`, as every Kubernetes tool reads it.
pub use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;

/// Declares an enum whose variants are written to the API by their own name.
macro_rules! names {
    ($(#[doc = $doc:literal])* $name:ident { $($(#[doc = $vdoc:literal])* $variant:ident),* $(,)? }) => {
        $(#[doc = $doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum $name { $($(#[doc = $vdoc])* $variant),* }

        impl $name {
            /// All of them, in the order of the reference page.
            pub const ALL: &'static [Self] = &[$(Self::$variant),*];

            /// The name as it stands in objects.
            pub const fn as_str(self) -> &'static str {
                match self { $(Self::$variant => stringify!($variant)),* }
            }

            /// What it means, in a sentence; the reference page is made from it.
            pub const fn meaning(self) -> &'static str {
                match self { $(Self::$variant => concat!($($vdoc),*).trim_ascii()),* }
            }

            /// Reads a name; `None` for one that is not in the list.
            pub fn parse(text: &str) -> Option<Self> {
                Self::ALL.iter().copied().find(|name| name.as_str() == text)
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(self.as_str())
            }
        }
    };
}
pub(crate) use names;

names! {
    /// Types of conditions. `Reconciling` and `Stalled` (kstatus) are present only when True, never both.
    ConditionType {
        /// The object is in the state that its spec describes.
        Ready,
        /// Work is in progress. Tools should wait.
        Reconciling,
        /// The object cannot become Ready until you fix a problem.
        Stalled,
        /// The backup, restore or recovery succeeded.
        Complete,
        /// The backup, restore or recovery failed permanently.
        Failed,
        /// The backup was verified at the requested level.
        Verified,
        /// The backup is protected from deletion until you unpin it.
        Pinned,
        /// The last probe of the location succeeded.
        Available,
        /// This installation can write backups to the location.
        Writable,
        /// A restore reverted retention or encryption settings. Lifeboat does not apply the restored settings until you
        /// accept or change them.
        HeldAfterRestore,
        /// The last finished backup of the schedule succeeded.
        LastBackupSucceeded,
        /// The schedule's newest backup contains everything that `lifeboat rebuild` needs.
        Rebuildable,
        /// The last successful backup is not older than the schedule's status.objectiveSeconds.
        WithinObjective,
        /// The schedule is suspended.
        Suspended,
        /// The schedule's last rehearsal succeeded: an API server served the backup.
        Rehearsed,
        /// The plan is ready for review.
        PlanReady,
        /// The restore's plan was approved.
        Approved,
        /// The restore was rolled back to the old data.
        RolledBack,
        /// The cluster passed every check after the restore. The results are in status.checks.
        ClusterHealthy,
        /// The restore succeeded, and was later undone by restoring its safety backup.
        Undone,
    }
}

names! {
    /// Reasons of conditions; also the reasons of failures in `status.failure` and execution results.
    Reason {
        /// The spec is valid and in effect.
        Accepted,
        /// The work has not started yet.
        Pending,
        /// Work is in progress.
        Running,
        /// The last attempt failed, and will be retried.
        Retrying,
        /// The backup is being verified.
        Verifying,
        /// The operation succeeded.
        Succeeded,
        /// The backup was found in the location.
        ImportedFromCatalog,
        /// The cron expression or the time zone is invalid.
        InvalidSchedule,
        /// The cron expression specifies a date that does not exist.
        NeverFires,
        /// This version does not support a field that is set.
        NotSupported,
        /// The API server, an admission webhook or a quota rejected a write by Lifeboat.
        WriteRefused,
        /// A disk or service manager operation failed on the control-plane node.
        HostFailed,
        /// The location does not exist.
        LocationMissing,
        /// The store is unreachable, or returns errors.
        LocationUnavailable,
        /// The store is full. Old backups are still deleted.
        LocationFull,
        /// The Secret, or a key in it, is missing.
        CredentialsMissing,
        /// The store denied access, or its certificate is not trusted.
        AccessDenied,
        /// The location is owned by the control-plane nodes of another installation, so this installation cannot write
        /// to it.
        OwnedByAnother,
        /// There is no valid encryption key.
        EncryptionKeyMissing,
        /// A control-plane file is missing from the backup.
        FilesMissing,
        /// No etcd member is healthy enough to take a snapshot from.
        NoHealthyMember,
        /// The agent stopped reporting.
        AgentUnavailable,
        /// The snapshot could not be read from etcd.
        SnapshotFailed,
        /// The backup could not be written to its location.
        UploadFailed,
        /// The snapshot or the stored archive is damaged, or the etcd members have different data.
        VerificationFailed,
        /// etcd compacted its history while the members were being compared.
        CompactionMoved,
        /// The control-plane node does not have enough free disk space to buffer the backup.
        InsufficientSpool,
        /// The limits conflict with each other or are too low for the size of the database, so no attempt can succeed.
        LimitsTooLow,
        /// The operation timed out.
        DeadlineExceeded,
        /// The backup's files are no longer in its location.
        ArchiveMissing,
        /// The backup's files were modified after they were written.
        ArchiveCorrupt,
        /// The location contains objects that do not belong to any backup. Lifeboat never deletes them.
        ArchiveOrphaned,
        /// The store has locked the backup against deletion.
        RetentionHeld,
        /// The annotation etcd.lifeboat.dev/pin protects the backup from deletion.
        Pinned,
        /// The operation was interrupted, for example by a restore.
        Interrupted,
        /// A restore reverted a setting or an annotation. Lifeboat does not apply it without your confirmation.
        RevertedByRestore,
        /// The plan is being created.
        Planning,
        /// The plan has blockers.
        PlanRefused,
        /// The plan is waiting for your approval.
        AwaitingApproval,
        /// The approval code does not match the current plan.
        ApprovalMismatch,
        /// The plan was approved.
        Approved,
        /// Another restore is running.
        AnotherRestoreActive,
        /// A restore with this name and attempt number has already finished.
        AlreadyRestored,
        /// The restore succeeded.
        Restored,
        /// The restore was rolled back to the old data.
        RolledBack,
        /// The operation was cancelled.
        Cancelled,
        /// A check of the cluster failed after the restore.
        ChecksFailed,
        /// No check of the cluster failed after the restore, but some checks could not be run.
        ChecksIncomplete,
        /// A newer object replaced this one.
        Superseded,
        /// It is unknown whether the nodes' decision to commit or roll back was stored.
        InDoubt,
        /// The backup could not be opened, or the API server could not serve all of its objects.
        RehearsalFailed,
        /// Some or all objects could not be recovered.
        RecoveryFailed,
    }
}

/// Status of a condition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConditionStatus {
    /// It holds.
    True,
    /// It does not hold.
    False,
    /// Not known (yet).
    Unknown,
}

impl ConditionStatus {
    /// The word in the object.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::True => "True",
            Self::False => "False",
            Self::Unknown => "Unknown",
        }
    }
}

impl From<bool> for ConditionStatus {
    fn from(holds: bool) -> Self {
        if holds { Self::True } else { Self::False }
    }
}

/// A condition to be shown, before times are filled in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConditionDraft {
    /// Which one.
    pub type_: ConditionType,
    /// Whether it holds.
    pub status: ConditionStatus,
    /// Why.
    pub reason: Reason,
    /// The words for people.
    pub message: String,
}

impl ConditionDraft {
    /// A condition with its words.
    pub fn new(
        type_: ConditionType,
        status: impl Into<ConditionStatus>,
        reason: Reason,
        message: impl Into<String>,
    ) -> Self {
        Self { type_, status: status.into(), reason, message: message.into() }
    }

    /// A condition as it stands in an object; `None` where its words are of another version.
    pub fn of_condition(condition: &Condition) -> Option<Self> {
        let status = match condition.status.as_str() {
            "True" => ConditionStatus::True,
            "False" => ConditionStatus::False,
            "Unknown" => ConditionStatus::Unknown,
            _other => return None,
        };
        Some(Self::new(
            ConditionType::parse(&condition.type_)?,
            status,
            Reason::parse(&condition.reason)?,
            condition.message.clone(),
        ))
    }
}

/// Makes the conditions of an object from those it should show and those it has.
///
/// `lastTransitionTime` moves only where the status changed; a condition not shown is gone. The order is that of
/// [`ConditionType::ALL`], so that an unchanged status stays equal. Messages are cut at the schema's 4,096 characters.
pub fn merge_conditions(
    previous: &[Condition],
    shown: &[ConditionDraft],
    generation: i64,
    now: Timestamp,
) -> Vec<Condition> {
    let mut ordered: Vec<&ConditionDraft> = shown.iter().collect();
    ordered.sort_by_key(|condition| condition.type_);
    ordered
        .into_iter()
        .map(|ConditionDraft { type_, status, reason, message }| {
            let before = find(previous, *type_).filter(|old| old.status == status.as_str());
            Condition {
                last_transition_time: before.map_or(Time(now), |old| old.last_transition_time.clone()),
                message: crate::status_message(message),
                observed_generation: Some(generation),
                reason: reason.as_str().to_owned(),
                status: status.as_str().to_owned(),
                type_: type_.as_str().to_owned(),
            }
        })
        .collect()
}

/// The condition of a type, if it is shown.
pub fn find(conditions: &[Condition], type_: ConditionType) -> Option<&Condition> {
    conditions.iter().find(|condition| condition.type_ == type_.as_str())
}

/// Whether the condition of a type is True.
pub fn is_true(conditions: &[Condition], type_: ConditionType) -> bool {
    find(conditions, type_).is_some_and(|condition| condition.status == "True")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    #[test]
    fn transition_time_moves_only_with_the_status() {
        let running = ConditionDraft::new(ConditionType::Ready, ConditionStatus::Unknown, Reason::Running, "1 of 2");
        let first = merge_conditions(&[], std::slice::from_ref(&running), 1, at(10));
        let second =
            merge_conditions(&first, &[ConditionDraft { message: "2 of 2".into(), ..running.clone() }], 1, at(20));
        assert_eq!(second[0].last_transition_time, Time(at(10)));
        assert_eq!(second[0].message, "2 of 2");
        let done = ConditionDraft::new(ConditionType::Ready, true, Reason::Succeeded, "");
        let third = merge_conditions(&second, &[done], 1, at(30));
        assert_eq!(third[0].last_transition_time, Time(at(30)));
    }

    #[test]
    fn a_condition_not_shown_is_gone() {
        let shown = [ConditionDraft::new(ConditionType::Reconciling, true, Reason::Running, "")];
        let before = merge_conditions(&[], &shown, 1, at(1));
        assert!(merge_conditions(&before, &[], 1, at(2)).is_empty());
    }

    #[test]
    fn every_name_reads_back() {
        for reason in Reason::ALL {
            assert_eq!(Reason::parse(reason.as_str()), Some(*reason));
        }
        assert_eq!(Reason::parse("Whatever"), None);
    }
}
