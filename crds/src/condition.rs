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
        /// The object is as its spec asks.
        Ready,
        /// Work is in progress: tools should wait.
        Reconciling,
        /// It needs your help to become Ready.
        Stalled,
        /// The backup, restore or recovery succeeded.
        Complete,
        /// The backup, restore or recovery failed for good.
        Failed,
        /// The archive was verified at the level asked for.
        Verified,
        /// The archive is never deleted.
        Pinned,
        /// The location answered its last probe.
        Available,
        /// The location accepts backups of this installation.
        Writable,
        /// A restore reverted retention or encryption, and the location does not follow the restored settings.
        HeldAfterRestore,
        /// The last finished backup of the schedule succeeded.
        LastBackupSucceeded,
        /// The schedule's newest backup holds all that `lifeboat rebuild` needs.
        Rebuildable,
        /// The last good backup is younger than the schedule's objective.
        WithinObjective,
        /// The schedule is suspended.
        Suspended,
        /// An API server served the backup that the schedule rehearsed last.
        Rehearsed,
        /// The plan can be read.
        PlanReady,
        /// The restore's plan was approved.
        Approved,
        /// The restore put the old data back.
        RolledBack,
        /// The cluster passed every check after the restore; status.checks has the results.
        ClusterHealthy,
        /// The restore succeeded, and its safety backup was restored afterwards.
        Undone,
    }
}

names! {
    /// Reasons of conditions; also the reasons of failures in `status.failure` and execution results.
    Reason {
        /// The spec is valid and followed.
        Accepted,
        /// Waiting for its turn.
        Pending,
        /// Work is in progress.
        Running,
        /// The last attempt failed; another follows.
        Retrying,
        /// The archive is being verified.
        Verifying,
        /// It succeeded.
        Succeeded,
        /// The backup was found in the location.
        ImportedFromCatalog,
        /// The cron expression or the time zone is wrong.
        InvalidSchedule,
        /// The cron expression names a date that does not exist.
        NeverFires,
        /// This version does not support a field that is set.
        NotSupported,
        /// The API server, a webhook or a quota refuses a write of Lifeboat.
        WriteRefused,
        /// The master's disk or service manager failed.
        HostFailed,
        /// The location does not exist.
        LocationMissing,
        /// The store cannot be reached, or fails.
        LocationUnavailable,
        /// The store is full. Old backups are still deleted.
        LocationFull,
        /// The Secret, or a key in it, is missing.
        CredentialsMissing,
        /// The store refuses access, or its certificate is not trusted.
        AccessDenied,
        /// The location belongs to the masters of another installation, so this one cannot write to it.
        OwnedByAnother,
        /// There is no valid key to encrypt with.
        EncryptionKeyMissing,
        /// A file of the control plane is not in the archive.
        FilesMissing,
        /// No etcd member is healthy enough to read.
        NoHealthyMember,
        /// The agent stopped reporting.
        AgentUnavailable,
        /// etcd did not deliver the snapshot.
        SnapshotFailed,
        /// The archive could not be stored.
        UploadFailed,
        /// The snapshot or the stored archive is damaged, or members hold different data.
        VerificationFailed,
        /// etcd compacted its history while members were compared.
        CompactionMoved,
        /// The master's disk has too little space to buffer the archive.
        InsufficientSpool,
        /// The limits contradict each other or the database's size, so no attempt can succeed.
        LimitsTooLow,
        /// The time limit has passed.
        DeadlineExceeded,
        /// The archive is no longer in its location.
        ArchiveMissing,
        /// The archive has changed after it was written.
        ArchiveCorrupt,
        /// The location holds objects that belong to no backup. They are never deleted.
        ArchiveOrphaned,
        /// The store has locked the archive against deletion.
        RetentionHeld,
        /// The annotation etcd.lifeboat.dev/pin keeps the backup for ever.
        Pinned,
        /// A restore interrupted it.
        Interrupted,
        /// A restore brought back an older setting or annotation, which Lifeboat does not follow without confirmation.
        RevertedByRestore,
        /// The plan is being made.
        Planning,
        /// The plan has blockers.
        PlanRefused,
        /// The plan waits for your approval.
        AwaitingApproval,
        /// The approval is for another plan.
        ApprovalMismatch,
        /// The plan was approved.
        Approved,
        /// Another restore is running.
        AnotherRestoreActive,
        /// This name and attempt already have an outcome.
        AlreadyRestored,
        /// The restore succeeded.
        Restored,
        /// The old data was put back.
        RolledBack,
        /// Somebody cancelled it.
        Cancelled,
        /// A check of the cluster failed after the restore.
        ChecksFailed,
        /// No check of the cluster failed after the restore, but some could not be made.
        ChecksIncomplete,
        /// A newer object replaced it.
        Superseded,
        /// It is not known whether the masters' decision to commit or roll back was stored.
        InDoubt,
        /// The backup could not be opened, or not all of it was served.
        RehearsalFailed,
        /// Some or all objects did not come back.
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
