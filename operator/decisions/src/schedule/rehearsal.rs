//! The rehearsals of a schedule: when one is due, of which backup, on which master, and what the last one found.
//!
//! They are assigned on the schedule itself, so that none holds up a backup, a pin or a deletion, and none has a say
//! in whether the schedule is Ready.

use jiff::{SignedDuration, Timestamp};
use lifeboat_crds::event::EventReason;
use lifeboat_crds::rehearsal::{RehearsalPreparation, RehearsalResult, RehearsalStatus, SNAPSHOT_KEPT_FOR};
use lifeboat_crds::{
    Assignment, ConditionStatus, ConditionType, EtcdBackup, NodeName, ObjectName, Reason, Task, TaskError, Time, label,
};

use super::records::time_of;
use super::{ObservedSchedule, name_of};
use crate::assignment::{NO_OPENING_AGENT, choose_opening_agent, next_attempt, result_of};
use crate::conditions::{ConditionDraft, condition_since};
use crate::cron::CronSchedule;
use crate::event::EventDraft;
use crate::{LocationView, SILENCE, after, horizon};

/// Until a failed rehearsal is repeated, unless its cron line comes first.
const RETRY_AFTER: SignedDuration = SignedDuration::from_hours(1);
/// Nothing wakes a schedule when an agent comes or falls silent.
const LOOK_AT_AGENTS: SignedDuration = SignedDuration::from_secs(30);
/// The most that the CRD allows.
const LARGEST_BACKOFF_LIMIT: i32 = 10;

/// What rehearsals add to the decision upon a schedule.
#[derive(Debug, Default)]
pub(super) struct RehearsalDecision {
    pub(super) status: Option<RehearsalStatus>,
    pub(super) assignment: Option<Assignment>,
    pub(super) condition: Option<ConditionDraft>,
    pub(super) event: Option<EventDraft>,
    /// What a run that starts now does for a rehearsal.
    pub(super) preparation: Option<RehearsalPreparation>,
    pub(super) look_again: Option<Timestamp>,
}

pub(super) fn decide_rehearsal(observed: &ObservedSchedule<'_>, now: Timestamp) -> RehearsalDecision {
    let spec = &observed.schedule.spec;
    let Some(rehearsal) = &spec.rehearsal else { return RehearsalDecision::default() };
    let before = observed.schedule.status.clone().unwrap_or_default();
    let mut status = before.rehearsal.unwrap_or_default();
    let mut decision = RehearsalDecision {
        // One that a restore brought back ended long ago.
        assignment: before.assignment.clone().filter(|assigned| Some(assigned.time.0) >= observed.last_rewind),
        preparation: Some(RehearsalPreparation::CountObjects),
        look_again: Some(after(now, LOOK_AT_AGENTS)),
        ..RehearsalDecision::default()
    };
    if let Some(assigned) = &decision.assignment {
        let is_silent = observed.execution_unchanged_for >= SILENCE;
        let result = result_of(assigned, before.execution.as_ref()).cloned();
        if let Some(result) = result.or_else(|| is_silent.then(|| silence_of(&assigned.node_name))) {
            decision.event = Some(note_result(&mut status, result, now));
            decision.assignment = None;
        }
    }
    let mut obstacle = None;
    match CronSchedule::parse(&rehearsal.schedule, &spec.time_zone).map(|cron| due_time(&cron, &status, now)) {
        Err(error) => obstacle = Some((error.reason(), format!("spec.rehearsal: {error}"))),
        Ok(_) if decision.assignment.is_some() => {}
        Ok(_) if spec.suspend => decision.look_again = None,
        Ok(due) if due > now => decision.look_again = Some(due),
        Ok(_) => {
            let previous = before.execution.as_ref().map(|execution| &execution.node_name);
            match (choose_opening_agent(&observed.members, previous), choose_backup(observed, &status, now)) {
                (None, _) => obstacle = Some((Reason::AgentUnavailable, NO_OPENING_AGENT.to_owned())),
                (Some(any), Some((backup, keeper))) => {
                    let attempt = next_attempt(before.assignment.as_ref(), before.execution.as_ref());
                    let node_name = keeper.unwrap_or(any);
                    decision.assignment =
                        Some(Assignment { node_name, attempt, task: Task::Rehearse, time: Time(now) });
                    status.backup_ref = Some(ObjectName::new(name_of(backup)));
                }
                (Some(_), None) if encrypts(&observed.location) => {
                    decision.preparation = Some(RehearsalPreparation::KeepSnapshot);
                }
                (Some(_), None) => {}
            }
        }
    }
    decision.condition = Some(match obstacle {
        Some((reason, words)) => ConditionDraft::new(ConditionType::Rehearsed, false, reason, words),
        None => show_last_result(&status, &decision),
    });
    // Applied empty, the field would become null once its last part goes.
    decision.status = Some(status).filter(|status| *status != RehearsalStatus::default());
    decision
}

/// Tells new runs what to do for a rehearsal. Of several copies one keeps its snapshot.
pub(super) fn prepare_runs(runs: &mut [EtcdBackup], preparation: Option<RehearsalPreparation>) {
    let Some(mut preparation) = preparation else { return };
    for run in runs {
        let annotations = run.metadata.annotations.get_or_insert_default();
        annotations.insert(label::REHEARSAL.to_owned(), preparation.as_str().to_owned());
        if preparation == RehearsalPreparation::KeepSnapshot {
            // Only the first try keeps it, and may be slower for that: it comes on top of those that were asked for.
            run.spec.backoff_limit = run.spec.backoff_limit.saturating_add(1).min(LARGEST_BACKOFF_LIMIT);
        }
        preparation = RehearsalPreparation::CountObjects;
    }
}

fn silence_of(node: &NodeName) -> RehearsalResult {
    let words = format!("the agent on {node} stopped reporting during a rehearsal: check its pod");
    RehearsalResult { summary: String::new(), error: Some(TaskError::new(Reason::AgentUnavailable, words)) }
}

fn note_result(status: &mut RehearsalStatus, result: RehearsalResult, now: Timestamp) -> EventDraft {
    let event = match &result.error {
        Some(error) => EventDraft::new(EventReason::RehearsalFailed, &error.message),
        None => {
            status.last_success_time = Some(Time(now));
            EventDraft::new(EventReason::RehearsalSucceeded, &result.summary)
        }
    };
    status.last_completion_time = Some(Time(now));
    status.last_result = Some(result);
    EventDraft { about: status.backup_ref.as_ref().map(|backup| backup.name.clone()), ..event }
}

/// When the next one is due. However many times were missed, one rehearsal makes up for them.
fn due_time(cron: &CronSchedule, status: &RehearsalStatus, now: Timestamp) -> Timestamp {
    let last = status.last_completion_time.as_ref().map(|time| time.0).filter(|time| *time <= horizon(now));
    let Some(last) = last else { return now };
    let next = cron.next_after(last).unwrap_or(Timestamp::MAX);
    let has_failed = status.last_result.as_ref().is_some_and(|result| result.error.is_some());
    if has_failed { next.min(after(last, RETRY_AFTER)) } else { next }
}

/// The newest backup; where that is encrypted, the newest whose snapshot a master still keeps, with that master.
fn choose_backup<'o>(
    observed: &ObservedSchedule<'o>,
    status: &RehearsalStatus,
    now: Timestamp,
) -> Option<(&'o EtcdBackup, Option<NodeName>)> {
    let complete = || observed.backups.iter().copied().filter(|backup| backup.is(ConditionType::Complete));
    let age = |backup: &&'o EtcdBackup| (time_of(backup) <= horizon(now), time_of(backup), name_of(backup));
    let newest = complete().max_by_key(age)?;
    if newest.status.as_ref()?.encryption.is_none() {
        return Some((newest, None));
    }
    let is_kept = |backup: &&EtcdBackup| RehearsalPreparation::of(backup) == Some(RehearsalPreparation::KeepSnapshot);
    let kept = complete().filter(is_kept).max_by_key(age)?;
    let facts = kept.status.as_ref()?;
    let completed = condition_since(&facts.conditions, ConditionType::Complete, ConditionStatus::True)?;
    let is_fresh = now.duration_since(completed).unsigned_abs() < SNAPSHOT_KEPT_FOR / 2;
    // A rehearsal removes the snapshot.
    let is_used = status.backup_ref.as_ref().is_some_and(|used| used.name == name_of(kept));
    (is_fresh && !is_used).then(|| (kept, facts.node_name.clone()))
}

fn encrypts(location: &LocationView) -> bool {
    matches!(location, LocationView::Seen(location) if location.spec.encryption.is_some())
}

/// The last result stands until there is another.
fn show_last_result(status: &RehearsalStatus, decision: &RehearsalDecision) -> ConditionDraft {
    let type_ = ConditionType::Rehearsed;
    let unknown = |reason, words: &str| ConditionDraft::new(type_, ConditionStatus::Unknown, reason, words);
    match (&status.last_result, &decision.assignment) {
        (Some(RehearsalResult { summary, error: None }), _) => {
            ConditionDraft::new(type_, true, Reason::Succeeded, summary)
        }
        (Some(RehearsalResult { summary: _, error: Some(error) }), _) => {
            ConditionDraft::new(type_, false, error.reason(), &error.message)
        }
        (None, Some(assigned)) => {
            unknown(Reason::Running, &format!("the first rehearsal is running on {}", assigned.node_name))
        }
        (None, None) if decision.preparation == Some(RehearsalPreparation::KeepSnapshot) => unknown(
            Reason::Pending,
            "the control-plane nodes have no key to decrypt backups, so the snapshot of the next backup is rehearsed \
             in its unencrypted form",
        ),
        (None, None) => unknown(Reason::Pending, "no backup has been rehearsed yet"),
    }
}

#[cfg(test)]
#[path = "rehearsal_tests.rs"]
mod tests;
