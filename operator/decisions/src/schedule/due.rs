//! Which runs are to be started now. Every slot is served once: by a run, or by being left out for a reason that is
//! told.
//!
//! `status.lastRunTime` is the newest slot served. A run's name follows from its slot, so that one started twice is
//! one.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use lifeboat_crds::event::EventReason;
use lifeboat_crds::schedule::ConcurrencyPolicy;
use lifeboat_crds::{EtcdBackup, EtcdBackupSchedule, EtcdBackupScheduleStatus, label, whole_seconds};

use super::records::{asked_value, is_active, is_asked};
use super::run_now::{noted, question, served_at};
use super::{ObservedSchedule, catch_up, name_of, resumed_at, was_refused, words_of};
use crate::cron::{CronSchedule, count_between, jitter, starting_deadline};
use crate::event::EventDraft;
use crate::{GRACE, LocationView, after};

/// What is to be started.
pub(super) struct DueRuns {
    pub(super) create: Vec<EtcdBackup>,
    /// The newest slot served.
    pub(super) served: Option<Timestamp>,
    /// The value of the annotation run-now that was obeyed.
    pub(super) run_now: Option<String>,
    /// Slots that passed without a run, and what is said of them.
    pub(super) missed: Option<(usize, String)>,
    pub(super) events: Vec<EventDraft>,
    /// A slot of before is neither served nor left out yet.
    pub(super) is_held: bool,
}

impl DueRuns {
    /// Nothing is due, and no further slot is served.
    pub(super) fn none_due(observed: &ObservedSchedule<'_>, now: Timestamp) -> Self {
        let before = observed.schedule.status.clone().unwrap_or_default();
        Self {
            create: Vec::new(),
            served: newest_served(observed, &before, now),
            run_now: before.last_run_now,
            missed: None,
            events: Vec::new(),
            is_held: false,
        }
    }

    fn tell(&mut self, reason: EventReason, note: String) {
        self.events.push(EventDraft::new(reason, note));
    }

    /// Leaves a slot out, and says why. `name` is that of its run.
    fn leave_out(&mut self, name: &str, note: String) {
        let (count, _) = self.missed.take().unwrap_or_default();
        self.missed = Some((count + 1, note.clone()));
        self.events.push(EventDraft::new(EventReason::RunSkipped, note).about(name));
    }
}

/// Why a run is started.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RunTrigger<'a> {
    /// Its time has come.
    Slot,
    /// The schedule was just created.
    Creation,
    /// The last run failed for want of a location, and that works now.
    Mended,
    /// Somebody asked, by this value of the annotation.
    Asked(&'a str),
}

/// The fixed part of `jitterSeconds` by which this schedule's runs are late.
pub(super) fn jitter_of(schedule: &EtcdBackupSchedule) -> SignedDuration {
    let namespace = schedule.metadata.namespace.as_deref().unwrap_or_default();
    let name = schedule.metadata.name.as_deref().unwrap_or_default();
    jitter(&format!("{namespace}/{name}"), SignedDuration::from_secs(schedule.spec.jitter_seconds))
}

/// What is to be started now. `ready_since` is when the schedule became Ready, if it is.
pub(super) fn runs_due(
    observed: &ObservedSchedule<'_>,
    cron: &CronSchedule,
    ready_since: Option<Timestamp>,
    now: Timestamp,
) -> DueRuns {
    let schedule = &observed.schedule;
    let mut due = DueRuns::none_due(observed, now);
    let served = due.served;
    let created = created_at(schedule, now);
    let is_first = schedule.spec.run_on_create && served.is_none();
    let unknown = unknown_until(observed, now);
    match (schedule.spec.suspend, is_first) {
        // It may have run already, and only its record may have been put back.
        (false, true) if unknown.is_some_and(|until| created <= until) || is_unheard(observed, created, now) => {
            due.is_held = true;
        }
        (false, true) => {
            serve(&mut due, observed, created, RunTrigger::Creation);
            // If it comes late, it serves the slots that have passed meanwhile as well.
            due.served = cron.last_between(created, after(now, -jitter_of(schedule))).or(due.served);
        }
        // What the new expression names of the time before it does not run.
        (false, false) if is_changed(schedule, cron) => {
            due.served = cron.last_between(served.unwrap_or(created), after(now, -jitter_of(schedule))).or(served);
        }
        (false, false) => {
            let bounds = [served, resumed_at(schedule, now), unknown];
            let base = bounds.into_iter().flatten().fold(created, Timestamp::max);
            serve_slot(&mut due, observed, cron, base, now);
        }
        // Once it is resumed, it waits for its next slot as any other.
        (true, true) => due.served = Some(created),
        (true, false) => {}
    }
    let is_free = !schedule.spec.suspend && !is_first && due.create.is_empty() && !due.is_held && unknown.is_none();
    if is_free && let Some(slot) = ready_since.and_then(|since| catch_up::slot_to_make_up(observed, since, due.served))
    {
        make_up(&mut due, observed, slot, now);
    }
    if let Some(value) = asked_for(observed, due.run_now.as_deref()) {
        obey(&mut due, observed, value, now);
    }
    due
}

/// Whether the schedule was another one when it was last decided upon. Its words alone do not tell: another version of
/// the operator may have others for the same times.
fn is_changed(schedule: &EtcdBackupSchedule, cron: &CronSchedule) -> bool {
    let status = schedule.status.as_ref();
    let is_edited = status.and_then(|status| status.observed_generation) != schedule.metadata.generation;
    let shown = status.and_then(|status| status.description.as_ref());
    is_edited && shown.is_some_and(|shown| *shown != words_of(cron))
}

/// Until when it is not known which slots were served: the data of an older time was put back, records and status with
/// it, and the location has not been listed as a whole since. What is found missing then is caught up as ever. A time
/// that lies ahead is of a clock that is wrong.
fn unknown_until(observed: &ObservedSchedule<'_>, now: Timestamp) -> Option<Timestamp> {
    let rewound = observed.last_rewind.filter(|rewound| *rewound <= now)?;
    let status = match &observed.location {
        LocationView::Missing => None,
        LocationView::Seen(location) => location.status.as_ref(),
    };
    let listed = status.and_then(|status| status.catalog.as_ref()?.full_pass_time.as_ref()).map(|time| time.0);
    listed.is_none_or(|listed| listed <= rewound).then_some(rewound)
}

/// Whether no agent has written since a slot, although one does so every minute. In data of an older time that was put
/// back none has, also where the slot is of this very minute; what the first one writes tells of the restore.
fn is_unheard(observed: &ObservedSchedule<'_>, slot: Timestamp, now: Timestamp) -> bool {
    match observed.last_heard {
        Some(heard) => heard <= slot && after(heard, GRACE) < now,
        None => after(slot, jitter_of(&observed.schedule) + GRACE) < now,
    }
}

/// The newest slot that was served. The records know it too, should the status have been lost; but while it is there it
/// alone counts, so that a run of which some copies could not be made is completed.
///
/// Records older than the schedule are of another one of the same name.
fn newest_served(
    observed: &ObservedSchedule<'_>,
    before: &EtcdBackupScheduleStatus,
    now: Timestamp,
) -> Option<Timestamp> {
    // A slot that lies ahead was served under a clock that was wrong; believed, it would silence the schedule until
    // then.
    let noted = before.last_run_time.as_ref().map(|time| time.0).filter(|time| *time <= now);
    let was_seen = before.observed_generation.is_some_and(|generation| generation >= 0);
    let created = created_at(&observed.schedule, now);
    // An archive found in the bucket is of a run that this API server has forgotten, or never knew.
    let counts = |backup: &EtcdBackup| backup.is_imported() || (!was_seen && !is_asked(backup));
    let slots = observed.backups.iter().filter(|backup| counts(backup)).filter_map(|backup| backup.slot());
    noted.max(slots.filter(|slot| (created..=now).contains(slot)).max())
}

/// Makes up for the last run. What the caches hold may be of before a restore until an agent has written again.
fn make_up(due: &mut DueRuns, observed: &ObservedSchedule<'_>, slot: Timestamp, now: Timestamp) {
    let is_told = observed.last_heard.is_some_and(|heard| heard > slot);
    if is_told && after(slot, jitter_of(&observed.schedule)) <= now {
        serve(due, observed, slot, RunTrigger::Mended);
    } else {
        due.is_held = true;
    }
}

pub(super) fn created_at(schedule: &EtcdBackupSchedule, now: Timestamp) -> Timestamp {
    whole_seconds(schedule.metadata.creation_timestamp.as_ref().map_or(now, |time| time.0))
}

/// Serves the newest slot that has passed since `base`, if there is one.
fn serve_slot(
    due: &mut DueRuns,
    observed: &ObservedSchedule<'_>,
    cron: &CronSchedule,
    base: Timestamp,
    now: Timestamp,
) {
    let schedule = &observed.schedule;
    let jitter = jitter_of(schedule);
    let Some(slot) = cron.last_between(base, after(now, -jitter)) else { return };
    if is_unheard(observed, slot, now) {
        due.is_held = true;
        return;
    }
    let late = now.duration_since(after(slot, jitter));
    let asked = schedule.spec.starting_deadline_seconds;
    // Whoever mends what the API server refused should not wait for the next slot as well.
    let is_missed = late > starting_deadline(asked, cron.interval()) && (asked.is_some() || !was_refused(schedule));
    let earlier = count_between(cron, base, slot);
    let missed = earlier + usize::from(is_missed);
    if missed > 0 {
        let count = if missed > 99 { "99 or more".to_owned() } else { missed.to_string() };
        let newest = if is_missed {
            format!("; the most recent one was due at {}", cron.local(slot))
        } else {
            "; the most recent scheduled run is started now to catch up".to_owned()
        };
        let words = format!("{count} runs were missed{newest}");
        due.missed = Some((missed, words.clone()));
        due.tell(EventReason::ScheduleMissed, words);
    }
    if is_missed {
        due.served = Some(slot);
    } else {
        serve(due, observed, slot, RunTrigger::Slot);
    }
}

/// Serves a slot: starts what is missing of its run, or leaves it out and says why.
fn serve(due: &mut DueRuns, observed: &ObservedSchedule<'_>, slot: Timestamp, cause: RunTrigger<'_>) {
    due.served = Some(slot);
    if let Some(running) = running_instead(observed, slot) {
        let has_begun = running.status.as_ref().is_some_and(|status| status.execution.is_some());
        let doing = if has_begun { "is still running" } else { "has not started yet" };
        let note = format!("the run scheduled for {slot} was skipped: {} {doing}", name_of(running));
        due.leave_out(&run_names(&observed.schedule, slot).swap_remove(0), note);
        return;
    }
    start(due, observed, slot, cause);
}

/// The run of another slot that goes on and, by the schedule's policy, keeps a further one from starting.
fn running_instead<'o>(observed: &ObservedSchedule<'o>, slot: Timestamp) -> Option<&'o EtcdBackup> {
    match observed.schedule.spec.concurrency_policy {
        ConcurrencyPolicy::Replace => None,
        ConcurrencyPolicy::Forbid => {
            let others = observed.backups.iter().filter(|backup| is_active(backup) && backup.slot() != Some(slot));
            others.copied().min_by_key(|backup| name_of(backup))
        }
    }
}

/// Starts the copies of a run that do not exist yet.
fn start(due: &mut DueRuns, observed: &ObservedSchedule<'_>, slot: Timestamp, cause: RunTrigger<'_>) {
    let names = run_names(&observed.schedule, slot);
    if let Some(foreign) = names.iter().find(|name| observed.taken_names.contains(*name)) {
        let words = format!(
            "the run scheduled for {slot} was skipped: EtcdBackup {foreign} already exists and does not belong to this \
             schedule"
        );
        due.leave_out(foreign, words);
        return;
    }
    let missing: Vec<&String> =
        names.iter().filter(|name| !observed.backups.iter().any(|backup| name_of(backup) == *name)).collect();
    if missing.is_empty() {
        return;
    }
    for name in &missing {
        due.create.push(run(&observed.schedule, name, slot, cause));
    }
    let why = match cause {
        RunTrigger::Slot => "the scheduled time was reached",
        RunTrigger::Creation => "requested by spec.runOnCreate",
        RunTrigger::Mended => {
            "the last run failed because of a problem with the location, and the location works again"
        }
        RunTrigger::Asked(_) => "requested by the run-now annotation",
    };
    let list = missing.iter().map(|name| name.as_str()).collect::<Vec<_>>().join(", ");
    let event = EventDraft::new(EventReason::BackupScheduled, format!("started {list}: {why}"));
    due.events.push(event.about(missing[0].clone()));
}

/// The value of the annotation run-now, if it was not obeyed yet.
fn asked_for<'o>(observed: &'o ObservedSchedule, obeyed: Option<&str>) -> Option<&'o str> {
    let value = question(&observed.schedule)?;
    (obeyed != Some(noted(value).as_str())).then_some(value)
}

/// Starts the run that was asked for. While another goes on and the schedule forbids two, it waits: whoever asks wants
/// a backup of what is there now, not of what was there when the other began.
fn obey(due: &mut DueRuns, observed: &ObservedSchedule<'_>, value: &str, now: Timestamp) {
    let served_by_slot = !due.create.is_empty();
    let newest_asked = observed.backups.iter().filter(|backup| is_asked(backup)).max_by_key(|backup| backup.slot());
    // After a word that the last one was served, the same value is another question.
    let served = due.run_now.as_deref().and_then(served_at);
    let was_started = newest_asked.is_some_and(|backup| asked_value(backup) == Some(value) && backup.slot() > served);
    if served_by_slot || was_started {
        due.run_now = Some(noted(value));
        return;
    }
    // Never before the schedule was made, whatever the clocks say: it would be a run of an earlier one.
    let slot = free_second(observed, whole_seconds(now).max(created_at(&observed.schedule, now)));
    if running_instead(observed, slot).is_some() {
        return;
    }
    due.run_now = Some(noted(value));
    start(due, observed, slot, RunTrigger::Asked(value));
}

/// The first second from `time` on whose names are free.
fn free_second(observed: &ObservedSchedule<'_>, time: Timestamp) -> Timestamp {
    let is_taken = |slot: &Timestamp| {
        run_names(&observed.schedule, *slot).iter().any(|name| {
            observed.taken_names.contains(name) || observed.backups.iter().any(|backup| name_of(backup) == name)
        })
    };
    let seconds = (0..60).map(|second| after(time, SignedDuration::from_secs(second)));
    seconds.into_iter().find(|slot| !is_taken(slot)).unwrap_or(time)
}

/// Names of a run's backups: `<schedule>-<UTC yyyymmddhhmmss>`, further copies with `-1`, `-2` and so on.
fn run_names(schedule: &EtcdBackupSchedule, slot: Timestamp) -> Vec<String> {
    let name = schedule.metadata.name.as_deref().unwrap_or_default();
    let base = format!("{name}-{}", slot.strftime("%Y%m%d%H%M%S"));
    let further = (1..schedule.spec.copies).map(|copy| format!("{base}-{copy}"));
    std::iter::once(base.clone()).chain(further).collect()
}

/// By these Argo CD knows what it has applied. A run that bore one, because a chart labels its templates too, would be
/// pruned while it goes on: it stands in no repository.
const TRACKING: [&str; 3] =
    ["app.kubernetes.io/instance", "argocd.argoproj.io/instance", "argocd.argoproj.io/tracking-id"];

/// A backup of a run. Of the schedule's own labels and annotations none is copied.
fn run(schedule: &EtcdBackupSchedule, name: &str, slot: Timestamp, cause: RunTrigger<'_>) -> EtcdBackup {
    let template = &schedule.spec.template;
    let mut labels: BTreeMap<String, String> = template.metadata.labels.clone();
    labels.insert(label::SCHEDULE.to_owned(), schedule.metadata.name.clone().unwrap_or_default());
    let mut annotations: BTreeMap<String, String> = template.metadata.annotations.clone();
    annotations.insert(label::SLOT.to_owned(), slot.to_string());
    annotations.remove(label::SCHEDULE_UID);
    annotations.extend(schedule.metadata.uid.clone().map(|uid| (label::SCHEDULE_UID.to_owned(), uid)));
    match cause {
        // By this a run is recognised that was started before the status could say so.
        RunTrigger::Asked(value) => {
            annotations.insert(label::RUN_NOW.to_owned(), value.to_owned());
        }
        RunTrigger::Slot | RunTrigger::Creation | RunTrigger::Mended => {
            annotations.remove(label::RUN_NOW);
        }
    }
    for name in TRACKING {
        labels.remove(name);
        annotations.remove(name);
    }
    // An imported record starts no run; a template must not make one.
    annotations.remove(label::IMPORTED);
    let mut backup = EtcdBackup::new(name, template.spec.clone().in_whole_bytes());
    backup.metadata.labels = Some(labels);
    backup.metadata.annotations = Some(annotations);
    backup
}
