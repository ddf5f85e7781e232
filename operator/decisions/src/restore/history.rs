//! The outcome of a restore whose EtcdRestore a later restore reverted. Pure.
//!
//! A safety backup is taken while its restore runs, so it always contains that EtcdRestore in the middle of a step.
//! The journals on the nodes know how it ended.

use lifeboat_crds::member::LastRestore;
use lifeboat_crds::{ConditionType, Reason};

use super::lifetime::failed_for;
use super::{ConditionsUpdate, RestoreEvaluation, RestoreTarget};
use crate::TrackedAgent;
use crate::conditions::{ConditionDraft, ReadyReason, ReadyState, is_true};

/// Every restore that any node reports, the last one and those before it.
pub(super) fn reported_restores(members: &[TrackedAgent]) -> impl Iterator<Item = &LastRestore> {
    let facts = members.iter().filter_map(|seen| Some(&seen.member.status.as_ref()?.facts));
    facts.flat_map(|facts| facts.last_restore.iter().chain(&facts.earlier_restores))
}

impl<'o> RestoreEvaluation<'o> {
    /// How this restore ended, if the object does not show it because a later restore reverted the object.
    pub(super) fn reverted_outcome(&self) -> Option<&'o LastRestore> {
        let RestoreTarget::Cluster(_) = self.asked else { return None };
        let has_outcome = is_true(&self.status.conditions, ConditionType::Complete)
            || matches!(
                failed_for(&self.status.conditions),
                Some(Reason::RolledBack | Reason::Cancelled | Reason::AlreadyRestored)
            );
        if has_outcome || self.told().is_some() || self.rewound().is_none() {
            return None;
        }
        let is_own = |report: &&LastRestore| match &self.status.restore_id {
            Some(id) => report.restore_id == *id,
            // An object that was deleted earlier may have had the same name.
            None => {
                report.ref_ == self.name()
                    && Some(report.attempt) == self.status.attempt
                    && report.time.as_ref().is_some_and(|ended| ended.0 >= self.begun())
            }
        };
        // If one node committed, all did.
        let with = |outcome: &str| {
            reported_restores(&self.observed.members).filter(is_own).find(|report| report.outcome == outcome)
        };
        with(LastRestore::RESTORED).or_else(|| with(LastRestore::ROLLED_BACK))
    }

    /// No event is published, and no kubelet is restarted: both happened at the time.
    pub(super) fn end_from_history(&mut self, report: &LastRestore) -> ConditionsUpdate {
        self.status.step = None;
        self.status.nodes_ready = None;
        self.status.restore_id = Some(report.restore_id.clone());
        self.status.backup_id.clone_from(&report.backup_id);
        self.status.outage_seconds = report.outage_seconds;
        let time = report.time.as_ref().map(|time| format!(" at {}", time.0)).unwrap_or_default();
        if report.outcome != LastRestore::RESTORED {
            self.status.decision = Some("Rollback".to_owned());
            return self.put_back(format!("nothing was restored: the restore was rolled back{time}"), true);
        }
        self.status.decision = Some("Commit".to_owned());
        self.status.restored_revision = report.revision;
        let from = report.backup_id.as_ref().map(|id| format!(" from backup {id}")).unwrap_or_default();
        let message = format!("etcd was restored{from}{time}. A later restore has replaced that data");
        let mut shown = ReadyState::current(ReadyReason::Restored, &message).shown();
        shown.push(ConditionDraft::new(ConditionType::Complete, true, Reason::Restored, message));
        shown.extend(self.shown_before());
        ConditionsUpdate::Shown { shown, look_again: None }
    }
}
