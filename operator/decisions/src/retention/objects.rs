//! Retention over objects: which backups a policy is about, what they are worth, and whose `status.expiry` is to
//! change.

use std::collections::{BTreeMap, BTreeSet};

use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use lifeboat_crds::backup::{ArchiveExpiry, ExpiryDecision, VerificationLevel};
use lifeboat_crds::condition::find;
use lifeboat_crds::identifier::pass_time;
use lifeboat_crds::location::AccessMode;
use lifeboat_crds::manifest::ManifestObject;
use lifeboat_crds::member::LastRestore;
use lifeboat_crds::{
    ConditionStatus, ConditionType, EtcdBackup, EtcdBackupLocation, EtcdBackupSchedule, EtcdBackupStatus, EtcdMember,
    Reason, Task, label, whole_seconds,
};

use super::{
    ArchiveHealth, NewestRun, RetentionCandidate, RetentionDecision, RetentionInput, judge_archives, remaining_archives,
};
use crate::conditions::is_true;
use crate::pin::pin_of;
use crate::{LARGEST_SKEW, LocationView, after, horizon};

/// A location that works is probed every five minutes. One whose last probe is further from now than this has not been
/// looked at, or the operator's clock is wrong; by a clock that is months ahead everything is too old. So that a wrong
/// clock is not compared with itself, the agent's own sign of life is, too.
const LATEST_PROBE: SignedDuration = SignedDuration::from_hours(1);
/// For so long after a restore its source stays: whether it was the right one shows in use.
const SOURCE_KEPT: SignedDuration = SignedDuration::from_hours(7 * 24);
/// Reason beside the others where the store refuses to delete. It is read back from statuses: the words must stay.
const HELD: &str = "held by the store against deletion; tried again once a day";
/// Archives that are let go at once; the next follow as these are gone.
const MOST_GOING: usize = 16;
/// Backups written at once; the next look follows soon.
const MOST_MARKS: usize = 100;
/// Most reasons in an object.
const MOST_REASONS: usize = 16;

/// What is known around a schedule whose archives are judged.
#[derive(Clone, Debug)]
pub struct ObservedRetention<'a> {
    pub schedule: &'a EtcdBackupSchedule,
    pub backups: &'a [&'a EtcdBackup],
    /// Every location they lie in, by name.
    pub locations: BTreeMap<String, LocationView>,
    /// When this cluster was last restored.
    pub last_restore: Option<Timestamp>,
    /// How the newest run that is over ended.
    pub newest_run: NewestRun,
    /// Archives that a restore plans with, by location and backupId, and the name of that restore.
    pub planned: BTreeMap<(String, String), String>,
    /// Restores that are over.
    pub restores: BTreeMap<String, PastRestore>,
}

/// A restore that is over, as its masters tell of it: what an EtcdRestore knew of it was rewound with everything else.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PastRestore {
    /// Name of its EtcdRestore.
    pub name: String,
    /// When it ended.
    pub time: Timestamp,
}

/// The last restores of the masters, by the backupId that each was of.
pub fn past_restores<'m>(restores: impl IntoIterator<Item = &'m LastRestore>) -> BTreeMap<String, PastRestore> {
    let of = |restore: &LastRestore| {
        let time = restore.time.as_ref().map_or(Timestamp::MAX, |time| time.0);
        Some((restore.backup_id.clone()?, PastRestore { name: restore.ref_.clone(), time }))
    };
    let mut restores: Vec<(String, PastRestore)> = restores.into_iter().filter_map(of).collect();
    // The newest of each counts.
    restores.sort_by_key(|(_, restore)| restore.time);
    restores.into_iter().collect()
}

/// When the cluster was last restored, by what its masters tell. A restore of unknown time is after everything.
pub fn last_restore<'m>(restores: impl IntoIterator<Item = &'m LastRestore>) -> Option<Timestamp> {
    restores.into_iter().map(|restore| restore.time.as_ref().map_or(Timestamp::MAX, |time| time.0)).max()
}

/// The same, including restores that agents detected but Lifeboat did not make.
pub fn last_reported_restore<'m>(members: impl IntoIterator<Item = &'m EtcdMember>) -> Option<Timestamp> {
    let facts = members.into_iter().filter_map(|member| Some(&member.status.as_ref()?.facts));
    facts
        .filter_map(|facts| {
            last_restore(&facts.last_restore).max(facts.detected_restore_time.as_ref().map(|time| time.0))
        })
        .max()
}

/// Whether a decision rests on a listing of before the cluster was last restored, or of unknown time: what it let go
/// may be what is needed now. With an equal time, in doubt, it is void.
pub fn is_void(expiry: &ArchiveExpiry, last_restore: Option<Timestamp>) -> bool {
    last_restore.is_some_and(|restored| pass_time(&expiry.pass_id).is_none_or(|listed| listed <= restored))
}

/// A backup whose expiry is to be written.
#[derive(Clone, Debug, PartialEq)]
pub struct ExpiryUpdate {
    pub name: String,
    /// The operator's part of its status.
    pub status: EtcdBackupStatus,
}

/// Judges the archives of a schedule: those whose expiry differs from what they show.
///
/// Generation and listing are not compared: they say upon what a decision rested when it was first made, and comparing
/// them would write every backup anew with each listing. Only what was let go before a restore is decided anew.
pub fn decide_retention(observed: &ObservedRetention<'_>, now: Timestamp) -> Vec<ExpiryUpdate> {
    let ObservedRetention { schedule, backups, locations, last_restore, newest_run, planned: _, restores: _ } =
        observed;
    let Ok(zone) = TimeZone::get(&schedule.spec.time_zone) else { return Vec::new() };
    let is_judged = |backup: &&EtcdBackup| is_subject(schedule, backup) && is_covered(schedule, backup);
    let judged: Vec<&EtcdBackup> = backups.iter().copied().filter(is_judged).collect();
    let standings: BTreeMap<&str, LocationRetentionState> = locations
        .iter()
        .map(|(name, location)| {
            let state = LocationRetentionState::of(name, location, *last_restore, now);
            let hold = hold_after_restore(schedule, name, location).or(state.hold);
            (name.as_str(), LocationRetentionState { hold, ..state })
        })
        .collect();
    let unseen = LocationRetentionState::of("of its name", &LocationView::Missing, None, now);
    let retention_state_of =
        |backup: &EtcdBackup| standings.get(backup.spec.location_ref.name.as_str()).unwrap_or(&unseen);
    let holdings: Vec<RetentionCandidate> =
        judged.iter().map(|backup| holding_of(backup, retention_state_of(backup), observed, now)).collect();
    let view =
        RetentionInput { holdings: &holdings, policy: &schedule.spec.retention, zone: &zone, newest_run: *newest_run };
    let verdicts = judge_archives(&view, now);
    let staying =
        holdings.iter().zip(&verdicts).filter(|(one, verdict)| one.worth == ArchiveHealth::Good && verdict.is_keep());
    let ground = ExpiryContext {
        policy_generation: schedule.metadata.generation.unwrap_or(0),
        last_restore: *last_restore,
        remaining: remaining_archives(&view).into_iter().map(|place| holdings[place].name.as_str()).collect(),
        staying: staying.map(|(holding, _)| holding.name.as_str()).collect(),
    };
    let going = judged.iter().filter(|backup| shows_expire(backup) && !is_held_by_store(backup)).count();
    let mut room = MOST_GOING.saturating_sub(going);
    let mut pairs: Vec<(&EtcdBackup, RetentionDecision)> = judged.into_iter().zip(verdicts).collect();
    // The oldest go first.
    pairs.sort_by_cached_key(|(backup, _)| (slot_of(backup), name_of(backup)));
    let marks = pairs.into_iter().filter_map(|(backup, verdict)| {
        // Where nothing can be reached nothing goes, and to say so of each archive would be as many writes with each
        // outage.
        let LocationRetentionState { away, hold: _, pass_id } = retention_state_of(backup);
        if away.is_some() && !shows_expire(backup) {
            return None;
        }
        if !verdict.is_keep() && !shows_expire(backup) {
            room = room.checked_sub(1)?;
        }
        let expiry = expiry_of(backup, &verdict, pass_id, &ground)?;
        let before = backup.status.clone().unwrap_or_default();
        let status = EtcdBackupStatus { execution: None, expiry: Some(expiry), ..before };
        Some(ExpiryUpdate { name: name_of(backup), status })
    });
    // What an earlier schedule let go and was not gone when this one came, stays.
    let earlier = backups.iter().filter(|backup| is_from_earlier_schedule(schedule, backup) && shows_expire(backup));
    let spared = earlier.map(|backup| {
        let before = backup.status.clone().unwrap_or_default();
        ExpiryUpdate { name: name_of(backup), status: EtcdBackupStatus { execution: None, expiry: None, ..before } }
    });
    spared.chain(marks).take(MOST_MARKS).collect()
}

fn shows_expire(backup: &EtcdBackup) -> bool {
    let expiry = backup.status.as_ref().and_then(|status| status.expiry.as_ref());
    expiry.is_some_and(|expiry| match expiry.decision {
        ExpiryDecision::Keep => false,
        ExpiryDecision::Expire => true,
    })
}

/// Whether a backup is one that a policy may be about: made by a schedule of that name, with an archive, and not about
/// to go on somebody's word. A label alone does not make it so: a backup made by hand stays.
fn is_subject(schedule: &EtcdBackupSchedule, backup: &EtcdBackup) -> bool {
    let annotations = backup.metadata.annotations.as_ref();
    let has = |key| annotations.is_some_and(|annotations| annotations.contains_key(key));
    let made_by = backup.metadata.labels.as_ref().and_then(|labels| labels.get(label::SCHEDULE));
    let is_run = has(label::SLOT) || backup.is_imported();
    made_by == schedule.metadata.name.as_ref()
        && is_run
        && backup.is(ConditionType::Complete)
        && !is_deletion_requested(backup)
}

/// Whether a run is the schedule's own, or adopted by it. One that was deleted and applied again is another: what it
/// made before bears its name, and stays. No run is older than its schedule, so that times tell them apart, of archives
/// in the bucket too.
pub fn is_covered(schedule: &EtcdBackupSchedule, backup: &EtcdBackup) -> bool {
    let created = schedule.metadata.creation_timestamp.as_ref().map(|time| whole_seconds(time.0));
    schedule.spec.adopt_archives || created.is_none_or(|created| slot_of(backup) >= created)
}

/// Whether an archive is of an earlier schedule of the same name, and stays.
pub fn is_from_earlier_schedule(schedule: &EtcdBackupSchedule, backup: &EtcdBackup) -> bool {
    is_subject(schedule, backup) && !is_covered(schedule, backup)
}

/// Whether somebody asked, rightly, for the deletion of the archive, and nothing pins it. What was refused because of a
/// pin does not come true when the pin goes.
pub fn is_deletion_requested(backup: &EtcdBackup) -> bool {
    let asked = backup.metadata.annotations.as_ref().and_then(|annotations| annotations.get(label::DELETE_ARCHIVE));
    let status = backup.status.as_ref();
    let id = status.and_then(|status| status.backup_id.as_ref());
    let refused = status.and_then(|status| status.deletion_refused.as_ref());
    asked.is_some() && asked == id && asked != refused && pin_of(backup).is_none()
}

/// What a location means for all archives in it.
struct LocationRetentionState {
    /// Why nobody may count on what lies there: its records say what was true when it was last seen.
    away: Option<String>,
    /// Why nothing may be deleted there.
    hold: Option<String>,
    /// Its last listing; empty where there was none.
    pass_id: String,
}

impl LocationRetentionState {
    fn of(name: &str, location: &LocationView, last_restore: Option<Timestamp>, now: Timestamp) -> Self {
        let status = match location {
            LocationView::Missing => None,
            LocationView::Seen(location) => location.status.as_ref(),
        };
        let pass = status.and_then(|status| status.catalog.as_ref());
        Self {
            away: unreachable(name, location),
            hold: hold_of(name, location, last_restore, now),
            pass_id: pass.map(|pass| pass.pass_id.clone()).unwrap_or_default(),
        }
    }
}

fn unreachable(name: &str, location: &LocationView) -> Option<String> {
    let location = match location {
        LocationView::Seen(location) => location,
        LocationView::Missing => return Some(format!("location {name} does not exist")),
    };
    let conditions = location.status.as_ref().map_or(&[][..], |status| &status.conditions);
    (!is_true(conditions, ConditionType::Available)).then(|| format!("location {name} cannot be reached"))
}

fn holding_of(
    backup: &EtcdBackup,
    location: &LocationRetentionState,
    observed: &ObservedRetention<'_>,
    now: Timestamp,
) -> RetentionCandidate {
    let LocationRetentionState { away, hold, pass_id: _ } = location;
    let slot = slot_of(backup);
    let worth = match away {
        Some(words) => ArchiveHealth::NotCounted(words.clone()),
        // Ranked first until then, it would push real ones out.
        None if slot > horizon(now) => ArchiveHealth::NotCounted(
            "its scheduled time is in the future according to the operator's clock".to_owned(),
        ),
        None => worth_of(backup),
    };
    let id = backup.status.as_ref().and_then(|status| status.backup_id.clone()).unwrap_or_default();
    let past = observed.restores.get(&id).filter(|past| now < after(past.time, SOURCE_KEPT));
    let planned = observed.planned.get(&(backup.spec.location_ref.name.clone(), id));
    let pin = pin_of(backup)
        .or_else(|| planned.map(|restore| format!("the plan of restore {restore} uses it")))
        .or_else(|| past.map(|PastRestore { name, time: _ }| format!("restore {name} used it less than 7 days ago")));
    RetentionCandidate { name: name_of(backup), slot, worth, pin, hold: hold.clone() }
}

/// The run that a backup is of: by its annotation, else by its name, as with one found in the bucket; else it is a run
/// of its own.
fn slot_of(backup: &EtcdBackup) -> Timestamp {
    let schedule = backup.metadata.labels.as_ref().and_then(|labels| labels.get(label::SCHEDULE));
    let named = schedule.and_then(|schedule| slot_of_name(schedule, &name_of(backup)));
    let status = backup.status.as_ref();
    let begun = status.and_then(|status| status.start_time.as_ref().or(status.completion_time.as_ref()));
    let created = backup.metadata.creation_timestamp.as_ref();
    backup.slot().or(named).or(begun.or(created).map(|time| time.0)).unwrap_or(Timestamp::MAX)
}

/// The run of a schedule that an archive is of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ScheduledRun<'o> {
    pub schedule: &'o str,
    /// The slot it served.
    pub slot: Timestamp,
}

/// The run that an archive is of, by what its manifest says of its object; nothing for one that was made by hand. The
/// name must say so too: a schedule names its runs by their slots, and a label may have been copied along with the
/// rest.
pub fn scheduled_run(object: &ManifestObject) -> Option<ScheduledRun<'_>> {
    let schedule = object.schedule.as_deref()?;
    Some(ScheduledRun { schedule, slot: slot_of_name(schedule, &object.name)? })
}

/// The slot in the name of a schedule's backup: `<schedule>-<UTC yyyymmddhhmmss>[-n]`.
fn slot_of_name(schedule: &str, name: &str) -> Option<Timestamp> {
    let rest = name.strip_prefix(schedule)?.strip_prefix('-')?;
    let (stamp, copy) = rest.split_once('-').unwrap_or((rest, "0"));
    let is_ours = stamp.len() == 14
        && stamp.bytes().all(|byte| byte.is_ascii_digit())
        && !copy.is_empty()
        && copy.bytes().all(|byte| byte.is_ascii_digit());
    let civil = jiff::civil::DateTime::strptime("%Y%m%d%H%M%S", stamp).ok().filter(|_| is_ours)?;
    Some(civil.to_zoned(TimeZone::UTC).ok()?.timestamp())
}

/// Good is what is Ready and proven: by content, or by what was asked for where that was less. A level above Content
/// that could not be reached (compaction moved while members were compared) takes nothing from the archive.
fn worth_of(backup: &EtcdBackup) -> ArchiveHealth {
    let Some(status) = &backup.status else { return ArchiveHealth::NotCounted("it has no status yet".to_owned()) };
    if !is_true(&status.conditions, ConditionType::Ready) {
        let reason = find(&status.conditions, ConditionType::Ready).map_or("Unknown", |ready| ready.reason.as_str());
        return ArchiveHealth::NotCounted(reason.to_owned());
    }
    let needed = backup.spec.verification.min(VerificationLevel::Content);
    match status.verification.as_ref().map(|proven| proven.level) {
        Some(level) if level >= needed => ArchiveHealth::Good,
        Some(level) => ArchiveHealth::NotCounted(format!("verified at level {} only", level.as_str())),
        None => ArchiveHealth::NotCounted("not verified".to_owned()),
    }
}

/// Why a schedule may delete nothing in a location, if a restore has reverted it.
fn hold_after_restore(schedule: &EtcdBackupSchedule, name: &str, location: &LocationView) -> Option<String> {
    let LocationView::Seen(location) = location else { return None };
    let holds = &location.status.as_ref()?.settings.as_ref()?.holds;
    let is_held = holds.iter().any(|hold| hold.schedule == schedule.metadata.name);
    is_held.then(|| format!("location {name} has the condition HeldAfterRestore: a restore reverted this schedule"))
}

/// Why nothing may be deleted in a location. The words do not change while the reason does not.
fn hold_of(name: &str, location: &LocationView, last_restore: Option<Timestamp>, now: Timestamp) -> Option<String> {
    let location = match location {
        LocationView::Missing => return Some(format!("location {name} does not exist")),
        LocationView::Seen(location) => location,
    };
    let EtcdBackupLocation { metadata: _, spec, status } = location.as_ref();
    match spec.access_mode {
        AccessMode::ReadOnly => return Some(format!("location {name} is ReadOnly")),
        AccessMode::ReadWrite => {}
    }
    let status = status.as_ref();
    let conditions = status.map_or(&[][..], |status| &status.conditions);
    // A location that is full takes no archive until one goes. Some stores do not say so: they answer, and fail what is
    // written.
    let is_read = is_true(conditions, ConditionType::Available);
    let may_delete = find(conditions, ConditionType::Writable).is_some_and(|writable| {
        writable.status == ConditionStatus::True.as_str()
            || writable.reason == Reason::LocationFull.as_str()
            || (is_read && writable.reason == Reason::LocationUnavailable.as_str())
    });
    if !may_delete {
        return Some(format!("location {name} is not writable"));
    }
    let probed = status.and_then(|status| status.last_probe_time.as_ref()).map(|time| time.0);
    let beat = status.and_then(|status| status.execution.as_ref()).map(|execution| execution.heartbeat_time.0);
    let is_of_this_hour = |time: Timestamp| now.duration_since(time).abs() <= LATEST_PROBE;
    if ![probed, beat].into_iter().all(|time| time.is_some_and(is_of_this_hour)) {
        return Some(format!(
            "the time of the last probe of location {name} differs from the operator's clock by more than an hour"
        ));
    }
    let listed = status.and_then(|status| status.catalog.as_ref()?.full_pass_time.as_ref()).map(|time| time.0);
    match (listed, last_restore) {
        (None, _) => return Some(format!("location {name} has not been fully listed")),
        (Some(listed), Some(restored)) if listed <= restored => {
            return Some(format!("location {name} has not been fully listed since the cluster was restored"));
        }
        (Some(_), Some(_) | None) => {}
    }
    let skew = SignedDuration::from_secs(status.and_then(|status| status.clock_skew_seconds).unwrap_or(0));
    (skew.abs() > LARGEST_SKEW)
        .then(|| format!("the clocks of location {name} and of the control-plane nodes differ by more than 5 minutes"))
}

/// What the decisions upon the archives of a schedule rest on.
struct ExpiryContext<'a> {
    policy_generation: i64,
    last_restore: Option<Timestamp>,
    /// What must be in the bucket before anything goes.
    remaining: Vec<&'a str>,
    /// Everything good that stays.
    staying: BTreeSet<&'a str>,
}

impl ExpiryContext<'_> {
    /// Whether a decision to let an archive go, made earlier, holds no more, though the reasons are the same.
    fn is_outdated(&self, shown: &ArchiveExpiry, pass_id: &str) -> bool {
        let Self { policy_generation: _, last_restore, remaining, staying } = self;
        // An agent refuses what was let go before a restore; only another listing can make it good.
        (shown.pass_id != pass_id && is_void(shown, *last_restore))
            || shown.remaining.len() < remaining.len()
            || shown.remaining.iter().any(|name| !staying.contains(name.as_str()))
    }
}

/// The expiry to write, where it differs from what the backup shows.
fn expiry_of(
    backup: &EtcdBackup,
    verdict: &RetentionDecision,
    pass_id: &str,
    ground: &ExpiryContext<'_>,
) -> Option<ArchiveExpiry> {
    let RetentionDecision { decision, reasons } = verdict;
    let mut reasons: Vec<String> =
        reasons.iter().take(MOST_REASONS - 1).map(super::RetentionReason::status_text).collect();
    let is_held = match decision {
        ExpiryDecision::Expire => is_held_by_store(backup),
        ExpiryDecision::Keep => false,
    };
    if is_held {
        reasons.push(HELD.to_owned());
    }
    let shown = backup.status.as_ref().and_then(|status| status.expiry.as_ref());
    let (remaining, is_outdated) = match decision {
        ExpiryDecision::Expire => {
            let remaining = ground.remaining.iter().map(|name| (*name).to_owned()).collect();
            (remaining, shown.is_some_and(|shown| ground.is_outdated(shown, pass_id)))
        }
        ExpiryDecision::Keep => (Vec::new(), false),
    };
    let is_same = shown.is_some_and(|shown| shown.decision == *decision && shown.reasons == reasons) && !is_outdated;
    let policy_generation = ground.policy_generation;
    let pass_id = pass_id.to_owned();
    (!is_same).then_some(ArchiveExpiry { decision: *decision, reasons, policy_generation, pass_id, remaining })
}

/// Whether an archive that others are let go upon is good and stays, by the object alone.
pub fn is_remaining(backup: &EtcdBackup) -> bool {
    worth_of(backup) == ArchiveHealth::Good && !shows_expire(backup) && !is_deletion_requested(backup)
}

/// Whether the store refused the last deletion; while the next one is under way, what is shown stays.
fn is_held_by_store(backup: &EtcdBackup) -> bool {
    let Some(status) = &backup.status else { return false };
    let Some(assignment) = status.assignment.as_ref().filter(|assignment| assignment.task == Task::Delete) else {
        return false;
    };
    let own = status.execution.as_ref().filter(|execution| execution.is_of(assignment));
    match own.and_then(|execution| execution.result.as_ref()) {
        Some(result) => result.error.as_ref().is_some_and(|error| error.reason() == Reason::RetentionHeld),
        None => status.expiry.as_ref().is_some_and(|expiry| expiry.reasons.iter().any(|reason| reason == HELD)),
    }
}

fn name_of(backup: &EtcdBackup) -> String {
    backup.metadata.name.clone().unwrap_or_default()
}

#[cfg(test)]
#[path = "objects_tests.rs"]
mod tests;
