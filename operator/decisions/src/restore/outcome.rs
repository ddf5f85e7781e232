//! How a restore ended, by what the masters tell of themselves: that alone outlives the rewind.

use jiff::Timestamp;
use lifeboat_crds::event::EventReason;
use lifeboat_crds::member::LastRestore;
use lifeboat_crds::{ConditionType, EtcdRestoreSpec, Reason};

use super::{ConditionsUpdate, RestoreEvaluation, RestoreTarget, undo, workers};
use crate::TrackedAgent;
use crate::assignment::node_of;
use crate::conditions::{ConditionDraft, ReadyReason, ReadyState, is_true};
use crate::event::EventDraft;

/// How it ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ReportedOutcome {
    Restored,
    RolledBack,
}

/// What masters tell of one restore.
pub(super) struct RestoreReports<'o> {
    ended: ReportedOutcome,
    newest: &'o LastRestore,
    /// All that tell the same of the same restore.
    tales: Vec<&'o LastRestore>,
}

impl RestoreReports<'_> {
    pub(super) fn is_restored(&self) -> bool {
        self.ended == ReportedOutcome::Restored
    }

    /// When the first of them had ended: what anybody heard since was restored data.
    pub(super) fn ended_at(&self) -> Option<Timestamp> {
        self.tales.iter().filter_map(|tale| Some(tale.time.as_ref()?.0)).min()
    }
}

fn told_by(seen: &TrackedAgent) -> Option<&LastRestore> {
    seen.member.status.as_ref()?.facts.last_restore.as_ref()
}

/// What masters tell of an attempt of a request. Where one went on with the new data all do, whatever another that left
/// before tells.
fn told<'o>(members: &'o [TrackedAgent], name: &str, attempt: i32) -> Option<RestoreReports<'o>> {
    let own: Vec<&LastRestore> = members
        .iter()
        .filter_map(told_by)
        .filter(|restore| restore.ref_ == name && restore.attempt == attempt)
        .collect();
    let ends =
        [(ReportedOutcome::Restored, LastRestore::RESTORED), (ReportedOutcome::RolledBack, LastRestore::ROLLED_BACK)];
    ends.into_iter().find_map(|(ended, outcome)| {
        let tales = own.iter().copied().filter(|restore| restore.outcome == outcome);
        let newest = tales.clone().max_by_key(|restore| restore.time.as_ref().map(|time| time.0))?;
        let tales = tales.filter(|restore| restore.restore_id == newest.restore_id).collect();
        Some(RestoreReports { ended, newest, tales })
    })
}

/// How many masters are counted in what is shown, such as `2/3`.
fn counted(nodes_ready: Option<&String>) -> usize {
    nodes_ready.and_then(|text| text.split('/').next()?.parse().ok()).unwrap_or(0)
}

impl<'o> RestoreEvaluation<'o> {
    /// What the masters tell of this attempt. One member comes back while the API goes on, so the object itself is
    /// told.
    pub(super) fn told(&self) -> Option<RestoreReports<'o>> {
        let RestoreTarget::Cluster(_) = self.asked else { return None };
        told(&self.observed.members, self.name(), self.status.attempt.unwrap_or(self.spec().attempt))
    }

    /// The end, as the masters tell it.
    pub(super) fn end_as_reported(&mut self, told: &RestoreReports<'_>) -> ConditionsUpdate {
        if let Some(words) = self.is_of_another(told) {
            return self.fail(Reason::AlreadyRestored, words);
        }
        let count = told.tales.len();
        let type_ = match told.ended {
            ReportedOutcome::Restored => ConditionType::Complete,
            ReportedOutcome::RolledBack => ConditionType::RolledBack,
        };
        // The old data is told of by each master as it comes to it; where that shrinks again, they tell of a later
        // restore.
        let is_shown =
            is_true(&self.status.conditions, type_) || is_true(&self.status.conditions, ConditionType::Complete);
        let known = if is_shown { counted(self.status.nodes_ready.as_ref()) } else { 0 };
        let is_news = told.ended == ReportedOutcome::Restored && self.see_to_workers(told);
        if is_shown && (count < known || count == known && !is_news) {
            return ConditionsUpdate::Kept;
        }
        let total = self.total().max(count);
        // The last steps were told while there was no API to tell them to.
        self.status.step = None;
        self.status.nodes_ready = Some(format!("{count}/{total}"));
        self.status.restore_id = Some(told.newest.restore_id.clone());
        self.status.backup_id.clone_from(&told.newest.backup_id);
        self.status.outage_seconds = told.tales.iter().filter_map(|tale| tale.outage_seconds).max();
        match told.ended {
            ReportedOutcome::Restored => self.restored(told, is_shown, total),
            ReportedOutcome::RolledBack => self.rolled_back(told, is_shown, total),
        }
    }

    /// Who of the workers is back, and whose kubelet is to be restarted; whether that is news.
    fn see_to_workers(&mut self, told: &RestoreReports<'_>) -> bool {
        let Some(ended) = told.ended_at() else { return false };
        let before = self.status.workers.clone();
        self.update_workers(ended);
        self.continue_restarts(ended);
        self.status.workers != before
    }

    /// That the outcome is of another request under this name: what was asked for here was never done.
    fn is_of_another(&self, told: &RestoreReports<'_>) -> Option<String> {
        let specs =
            told.tales.iter().filter_map(|tale| serde_json::from_str::<EtcdRestoreSpec>(tale.spec.as_ref()?).ok());
        let mut others = specs.filter(|spec| spec.cluster != self.spec().cluster);
        others.next().map(|_| {
            let attempt = self.spec().attempt;
            format!(
                "an earlier EtcdRestore with the same name but a different spec already ran as attempt {attempt} ({}); \
                 increase spec.attempt to {} to run this one",
                told.newest.outcome,
                attempt.saturating_add(1)
            )
        })
    }

    /// How many masters take part: by the plan, or, where that went with the rewind, all that are not lost.
    fn total(&self) -> usize {
        let planned = self.status.plan.as_ref().map_or(0, |plan| plan.members.len());
        let known = self.observed.members.iter().filter(|seen| self.asked.wants(&node_of(seen))).count();
        if planned > 0 { planned } else { known }
    }

    fn restored(&mut self, told: &RestoreReports<'_>, is_shown: bool, total: usize) -> ConditionsUpdate {
        let RestoreReports { ended: _, newest, tales } = told;
        if !is_shown {
            self.begin_restarts(told.ended_at());
        }
        self.status.decision = Some("Commit".to_owned());
        self.status.restored_revision = tales.iter().filter_map(|tale| tale.revision).max();
        let backup = self.status.plan.as_ref().and_then(|plan| plan.backup.as_ref());
        let from = backup.map(|backup| format!(" from backup {}", backup.backup_id)).unwrap_or_default();
        let revision =
            self.status.restored_revision.map(|revision| format!(" at revision {revision}")).unwrap_or_default();
        let outage = self
            .status
            .outage_seconds
            .map(|seconds| format!("; the Kubernetes API was down for {seconds} s"))
            .unwrap_or_default();
        let words =
            format!("etcd was restored{from}{revision} on {} of {total} control-plane nodes{outage}", tales.len());
        let words = with_more(words, &newest.message) + &workers::describe_workers(self.status.workers.as_ref());
        // An object that was created again after the restore has no plan.
        let is_undo = newest.backup_id.as_ref().is_some_and(|id| undo::is_safety_backup(&self.observed.members, id));
        let words = if is_undo {
            words
        } else {
            let reapply = format!("kubectl lifeboat restore reapply {}", self.name());
            format!("{words}. To re-apply Lifeboat's settings from before the restore, run `{reapply}`")
        };
        let safety = tales.iter().find_map(|tale| tale.safety_backup.as_ref());
        let words = words + &safety.map(|safety| undo::undo_sentence(self.name(), safety)).unwrap_or_default();
        if !is_shown {
            self.events.push(EventDraft::new(EventReason::RestoreSucceeded, words.clone()));
        }
        let mut shown = ReadyState::current(ReadyReason::Restored, &words).shown();
        shown.push(ConditionDraft::new(ConditionType::Complete, true, Reason::Restored, words));
        shown.extend(self.shown_before());
        ConditionsUpdate::Shown { shown, look_again: None }
    }

    fn rolled_back(&mut self, told: &RestoreReports<'_>, is_shown: bool, total: usize) -> ConditionsUpdate {
        let RestoreReports { ended: _, newest, tales } = told;
        self.status.decision = Some("Rollback".to_owned());
        let words = format!(
            "nothing was restored: the old data is back in place on {} of {total} control-plane nodes; increase \
             spec.attempt to try again",
            tales.len()
        );
        self.put_back(with_more(words, &newest.message), is_shown)
    }

    /// All is as it was before, which is told once.
    pub(super) fn put_back(&mut self, words: String, is_shown: bool) -> ConditionsUpdate {
        if !is_shown {
            self.events.push(EventDraft::new(EventReason::RestoreRolledBack, words.clone()));
        }
        let mut shown = ReadyState::failed(Reason::RolledBack, &words).shown();
        shown.push(ConditionDraft::new(ConditionType::Failed, true, Reason::RolledBack, &words));
        shown.push(ConditionDraft::new(ConditionType::RolledBack, true, Reason::RolledBack, words));
        shown.extend(self.shown_before());
        ConditionsUpdate::Shown { shown, look_again: None }
    }
}

/// The words, and those of the masters.
fn with_more(words: String, more: &str) -> String {
    if more.is_empty() { words } else { format!("{words}. {more}") }
}
