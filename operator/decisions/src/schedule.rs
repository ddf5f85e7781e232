//! One schedule: which runs are due, what its records say, whether it can be followed.
//!
//! Names of runs follow from the schedule and the slot, so that a decision repeated after a crash makes nothing twice.
//! At most one missed run is caught up, and a slot that was left out on purpose never comes back.

mod catch_up;
mod due;
mod ready_state;
mod rebuildable;
mod records;
mod rehearsal;
mod run_now;

use std::collections::BTreeSet;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use lifeboat_crds::event::EventReason;
use lifeboat_crds::schedule::MissedRuns;
use lifeboat_crds::{
    ConditionStatus, ConditionType, EtcdBackup, EtcdBackupSchedule, EtcdBackupScheduleStatus, Reason, Time,
};

use crate::conditions::{
    ConditionDraft, ReadyState, condition_since, end_of_grace, human_duration, is_true, merge_conditions, unready_since,
};
use crate::cron::{self, CronSchedule, CronScheduleError, upcoming_runs};
use crate::event::EventDraft;
use crate::retention::NewestRun;
use crate::{LocationView, TrackedAgent, after, horizon, until};
use due::{DueRuns, runs_due};
use records::{ScheduleHistory, failed_beyond, newest_finished, summarize};
use rehearsal::{decide_rehearsal, prepare_runs};

/// Longest pause between looks at a schedule.
const LONGEST_PAUSE: Duration = Duration::from_secs(3_600);

/// Until a slot that is held back is looked at again.
const HELD_PAUSE: SignedDuration = SignedDuration::from_secs(15);

/// What is known around a schedule.
#[derive(Clone, Debug, PartialEq)]
pub struct ObservedSchedule<'o> {
    pub schedule: EtcdBackupSchedule,
    /// The location of its template.
    pub location: LocationView,
    /// Its backups; borrowed, for there may be thousands.
    pub backups: Vec<&'o EtcdBackup>,
    /// Names of all other backups that its runs could want: those that begin with its own name.
    pub taken_names: BTreeSet<String>,
    /// When older data last took the place of the cluster's own.
    pub last_rewind: Option<Timestamp>,
    /// When an agent of a master last wrote, by its own clock.
    pub last_heard: Option<Timestamp>,
    /// Why the API server took no run that was to be made just now.
    pub refusal: Option<String>,
    /// Who could rehearse.
    pub members: Vec<TrackedAgent>,
    /// How long assignment and execution of a rehearsal were seen unchanged.
    pub execution_unchanged_for: Duration,
}

/// What is to become of a schedule.
#[derive(Clone, Debug, PartialEq)]
pub struct ScheduleDecision {
    /// Runs to start.
    pub create: Vec<EtcdBackup>,
    /// Names of records to delete.
    pub delete: Vec<String>,
    pub status: EtcdBackupScheduleStatus,
    /// What to tell.
    pub events: Vec<EventDraft>,
    /// What the annotation run-now is to say, once the status is as it should be.
    pub run_now: Option<String>,
    /// When to look again if nothing happens.
    pub requeue_after: Duration,
}

/// Decides upon a schedule.
pub fn decide_schedule(observed: &ObservedSchedule<'_>, now: Timestamp) -> ScheduleDecision {
    let ObservedSchedule { schedule, location, backups, refusal, .. } = observed;
    let before = schedule.status.clone().unwrap_or_default();
    let parsed = CronSchedule::parse(&schedule.spec.schedule, &schedule.spec.time_zone);
    let unready_since = unready_since(&before.conditions, now);
    let outcome = ready_state::judge_schedule(schedule, parsed.as_ref().err(), location, unready_since, now);
    let mut events = tell_refusal(&before, parsed.as_ref().err());
    let history = summarize(backups, now);
    let ready_since = outcome
        .is_current()
        .then(|| condition_since(&before.conditions, ConditionType::Ready, ConditionStatus::True).unwrap_or(now));
    let due = match &parsed {
        Ok(cron) if ready_state::may_run(schedule, location) => runs_due(observed, cron, ready_since, now),
        Ok(_) | Err(_) => DueRuns::none_due(observed, now),
    };
    let (outcome, due) = match refusal.as_ref().filter(|_| !due.create.is_empty()) {
        // What was due still is.
        Some(words) => {
            let words = format!("no backup can be created: {words}");
            let due = DueRuns { is_held: true, ..DueRuns::none_due(observed, now) };
            (ReadyState::failing_for_now(Reason::WriteRefused, words), due)
        }
        None => {
            let notes = [ready_state::spool_words(schedule), ready_state::earlier_words(schedule, backups)];
            (notes.into_iter().fold(outcome, ReadyState::with_note), due)
        }
    };
    let DueRuns { mut create, served, run_now, missed, events: told, is_held } = due;
    events.extend(told);
    let mut status = status_of(&before, &history, now);
    status.last_run_time = served.map(Time).or(status.last_run_time);
    let mark = run_now::mark(schedule, now);
    status.last_run_now = run_now::note(schedule, run_now, now);
    status.missed_runs = note_missed(missed, status.missed_runs, now);
    // The grace of something missing ends without anything happening.
    let mut look_again = vec![if outcome.is_troubled() { end_of_grace(unready_since, now) } else { None }];
    look_again.push(is_held.then(|| after(now, HELD_PAUSE)));
    match &parsed {
        Ok(cron) => look_again.push(describe(schedule, &mut status, cron, now)),
        Err(_) => {
            status.description = None;
            status.next_run_time = None;
            status.upcoming_runs = Vec::new();
            status.interval_seconds = None;
            // The objective of before stays: backups stop, and somebody must be told once the last is too old.
        }
    }
    let within = status.objective_seconds.map(|seconds| ObjectiveStatus::of(schedule, &status, seconds, now));
    look_again.extend(within.as_ref().map(|within| within.ends));
    let mut shown = outcome.shown();
    shown.push(last_backup_succeeded(&history));
    shown.extend(rebuildable::judge_rebuildable(backups, now));
    shown.extend(within.map(|within| within.shown));
    shown.push(suspended(schedule.spec.suspend));
    let rehearsal = decide_rehearsal(observed, now);
    prepare_runs(&mut create, rehearsal.preparation);
    (status.rehearsal, status.assignment) = (rehearsal.status, rehearsal.assignment);
    shown.extend(rehearsal.condition);
    events.extend(rehearsal.event);
    look_again.push(rehearsal.look_again);
    let generation = schedule.metadata.generation.unwrap_or(0);
    status.observed_generation = Some(generation);
    status.conditions = merge_conditions(&before.conditions, &shown, generation, now);
    let requeue_after =
        look_again.into_iter().flatten().map(|time| until(time, now)).fold(LONGEST_PAUSE, Duration::min);
    let delete = failed_beyond(backups, schedule.spec.history.failed);
    ScheduleDecision { create, delete, status, events, run_now: mark, requeue_after }
}

/// What a schedule shows while nobody can decide upon it, because the API server refuses the lease of a leader in these
/// words.
pub fn show_leaderless(schedule: &EtcdBackupSchedule, words: &str, now: Timestamp) -> EtcdBackupScheduleStatus {
    use ConditionType::{Ready, Reconciling, Stalled};
    let before = schedule.status.clone().unwrap_or_default();
    let kept = before.conditions.iter().filter_map(ConditionDraft::of_condition);
    let mut shown: Vec<ConditionDraft> =
        kept.filter(|shown| ![Ready, Reconciling, Stalled].contains(&shown.type_)).collect();
    let words = format!("no operator replica can acquire the leader lease, so no backups are created: {words}");
    shown.extend(ReadyState::failing_for_now(Reason::WriteRefused, words).shown());
    let generation = schedule.metadata.generation.unwrap_or(0);
    let conditions = merge_conditions(&before.conditions, &shown, generation, now);
    EtcdBackupScheduleStatus { conditions, execution: None, ..before }
}

/// The part of the status that tells of records.
fn status_of(before: &EtcdBackupScheduleStatus, history: &ScheduleHistory, now: Timestamp) -> EtcdBackupScheduleStatus {
    let ScheduleHistory { active, last_backup, last_success, failures, finished: _, retained } = history;
    // Records of the failed are deleted beyond history.failed, those of the good with their archives; neither must make
    // a schedule forget. A success that lies ahead is of a clock that was wrong.
    let known = before.last_success_time.as_ref().map(|time| time.0).filter(|time| *time <= horizon(now));
    let newest_success = known.max(*last_success);
    let is_same_streak = known == newest_success;
    let counted = if is_same_streak { before.consecutive_failures.unwrap_or(0).max(*failures) } else { *failures };
    let failures = if *failures == 0 { 0 } else { counted };
    EtcdBackupScheduleStatus {
        last_success_time: newest_success.map(Time),
        last_backup_ref: last_backup.clone(),
        consecutive_failures: Some(failures),
        retained: Some(retained.clone()),
        active: active.clone(),
        execution: None,
        ..before.clone()
    }
}

/// The expression in words, as far as the status has room.
fn words_of(cron: &CronSchedule) -> String {
    cron.description().chars().take(512).collect()
}

/// Fills in what people read of the expression; gives when that changes next.
fn describe(
    schedule: &EtcdBackupSchedule,
    status: &mut EtcdBackupScheduleStatus,
    cron: &CronSchedule,
    now: Timestamp,
) -> Option<Timestamp> {
    let interval = cron.interval();
    let jitter = due::jitter_of(schedule);
    // What passed before the schedule was there, or while it was suspended, does not run: nor may it be promised.
    let created = schedule.metadata.creation_timestamp.as_ref().map(|time| time.0);
    let begins = [created, resumed_at(schedule, now)].into_iter().flatten().fold(after(now, -jitter), Timestamp::max);
    let slots = upcoming_runs(cron, begins, 3);
    let runs: Vec<Timestamp> = slots.into_iter().map(|slot| after(slot, jitter)).collect();
    status.description = Some(words_of(cron));
    status.interval_seconds = Some(interval.as_secs());
    status.objective_seconds = Some(cron::objective(interval).as_secs());
    // While suspended there is no next run to promise.
    let shown: Vec<String> =
        if schedule.spec.suspend { Vec::new() } else { runs.iter().map(|run| cron.local(*run)).collect() };
    status.next_run_time = shown.first().cloned();
    status.upcoming_runs = shown;
    runs.first().copied()
}

/// Adds what was missed to what was missed before.
fn note_missed(missed: Option<(usize, String)>, before: Option<MissedRuns>, now: Timestamp) -> Option<MissedRuns> {
    let Some((number, words)) = missed else { return before };
    let known = before.map_or(0, |before| before.count);
    let count = known.saturating_add(i64::try_from(number).unwrap_or(i64::MAX));
    Some(MissedRuns { count, time: Time(now), message: words.chars().take(1_024).collect() })
}

/// Whether the API server took no run when one was last to be made.
fn was_refused(schedule: &EtcdBackupSchedule) -> bool {
    let conditions = schedule.status.as_ref().map_or(&[][..], |status| &status.conditions);
    let ready = lifeboat_crds::condition::find(conditions, ConditionType::Ready);
    ready.is_some_and(|ready| ready.reason == Reason::WriteRefused.as_str())
}

fn tell_refusal(before: &EtcdBackupScheduleStatus, refusal: Option<&CronScheduleError>) -> Vec<EventDraft> {
    let shown = lifeboat_crds::condition::find(&before.conditions, ConditionType::Ready);
    let is_news = |words: &str| shown.is_none_or(|ready| ready.message != words);
    let words = refusal.map(ToString::to_string).filter(|words| is_news(words));
    words.map(|words| EventDraft::new(EventReason::InvalidSchedule, words)).into_iter().collect()
}

fn last_backup_succeeded(history: &ScheduleHistory) -> ConditionDraft {
    let type_ = ConditionType::LastBackupSucceeded;
    match &history.finished {
        None => ConditionDraft::new(type_, ConditionStatus::Unknown, Reason::Pending, "no run has finished yet"),
        Some(run) => match &run.failure {
            None => ConditionDraft::new(type_, true, Reason::Succeeded, format!("{} succeeded", run.name)),
            Some((reason, message)) => ConditionDraft::new(type_, false, *reason, format!("{}: {message}", run.name)),
        },
    }
}

/// Whether the last success is young enough, and when that ends.
struct ObjectiveStatus {
    shown: ConditionDraft,
    ends: Option<Timestamp>,
}

impl ObjectiveStatus {
    fn of(
        schedule: &EtcdBackupSchedule,
        status: &EtcdBackupScheduleStatus,
        objective_seconds: i64,
        now: Timestamp,
    ) -> Self {
        let objective = SignedDuration::from_secs(objective_seconds);
        let type_ = ConditionType::WithinObjective;
        let success = status.last_success_time.as_ref().map(|time| time.0);
        let created = schedule.metadata.creation_timestamp.as_ref().map_or(now, |time| time.0);
        let ends = after(success.unwrap_or(created), objective);
        let limit = human_duration(objective);
        let shown = match (success, now <= ends) {
            (Some(_), true) => ConditionDraft::new(
                type_,
                true,
                Reason::Succeeded,
                format!("the last successful backup is less than {limit} old"),
            ),
            (None, true) => {
                ConditionDraft::new(type_, ConditionStatus::Unknown, Reason::Pending, "no backup has succeeded yet")
            }
            (Some(_), false) => ConditionDraft::new(
                type_,
                false,
                Reason::DeadlineExceeded,
                format!("the last successful backup is more than {limit} old"),
            ),
            (None, false) => {
                let words = format!("no backup has succeeded since the schedule was created, more than {limit} ago");
                ConditionDraft::new(type_, false, Reason::DeadlineExceeded, words)
            }
        };
        // One second later it no longer holds.
        let ends = after(ends, SignedDuration::from_secs(1));
        Self { shown, ends: Some(ends).filter(|ends| *ends > now) }
    }
}

fn suspended(is_suspended: bool) -> ConditionDraft {
    // Whether runs are started is for Ready to say.
    let words = if is_suspended {
        "no scheduled runs are started; you can still start a run with the run-now annotation"
    } else {
        "not suspended"
    };
    ConditionDraft::new(ConditionType::Suspended, is_suspended, Reason::Accepted, words)
}

/// How the newest run that is over ended.
pub fn newest_run<'b>(backups: impl Iterator<Item = &'b EtcdBackup>, now: Timestamp) -> NewestRun {
    match newest_finished(backups, now) {
        Some(run) if run.failure.is_some() => NewestRun::Failed,
        Some(_) | None => NewestRun::NotFailed,
    }
}

fn name_of(backup: &EtcdBackup) -> &str {
    backup.metadata.name.as_deref().unwrap_or_default()
}

/// Since when the schedule runs again, if it was suspended before.
fn resumed_at(schedule: &EtcdBackupSchedule, now: Timestamp) -> Option<Timestamp> {
    let conditions = schedule.status.as_ref().map_or(&[][..], |status| &status.conditions);
    if is_true(conditions, ConditionType::Suspended) {
        return Some(now);
    }
    // Of a schedule that never was, this is when the operator first saw it; what came before was decided then.
    condition_since(conditions, ConditionType::Suspended, ConditionStatus::False).filter(|time| *time <= now)
}

#[cfg(test)]
#[path = "schedule_tests.rs"]
mod tests;
