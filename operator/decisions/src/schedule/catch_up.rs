//! Whether the last run is made up for: it failed for want of a location, and the schedule has become Ready since.
//!
//! Once for each time that it becomes Ready, so that a location that comes and goes starts no run after the other.

use jiff::Timestamp;
use lifeboat_crds::{ConditionStatus, ConditionType, EtcdBackup, Reason, whole_seconds};

use super::ObservedSchedule;
use super::due::created_at;
use super::records::{is_active, time_of};
use crate::conditions::condition_since;
use crate::location::is_location_failure;

/// The slot of the run that makes up for the last one: when the schedule became Ready, at `ready_since`.
pub(super) fn slot_to_make_up(
    observed: &ObservedSchedule<'_>,
    ready_since: Timestamp,
    served: Option<Timestamp>,
) -> Option<Timestamp> {
    let ObservedSchedule { schedule, backups, .. } = observed;
    let slot = whole_seconds(ready_since);
    let created = created_at(schedule, slot);
    if served.is_some_and(|served| slot <= served) || backups.iter().any(|backup| is_active(backup)) {
        return None;
    }
    let runs = || backups.iter().filter(|backup| time_of(backup) >= created);
    let last = runs().map(|backup| time_of(backup)).max()?;
    let mut copies = runs().filter(|backup| time_of(backup) == last);
    // Whoever says how late a run may be means it; the first one has no time to be late for.
    let limit = schedule.spec.starting_deadline_seconds.filter(|_| last > created);
    let is_late = limit.is_some_and(|limit| slot.duration_since(last).as_secs() > limit);
    let is_owed = copies.all(|backup| has_failed_before(backup, slot));
    (is_owed && !is_late).then_some(slot)
}

/// Whether a run had ended by then, and might have ended well with the location that there is now.
fn has_failed_before(backup: &EtcdBackup, time: Timestamp) -> bool {
    let Some(status) = &backup.status else { return false };
    let reasons = status.failure.iter().chain(status.attempts.last().map(|failed| &failed.error));
    let ended = condition_since(&status.conditions, ConditionType::Failed, ConditionStatus::True);
    ended.is_some_and(|ended| ended <= time) && reasons.map(|error| error.reason()).any(is_of_location)
}

fn is_of_location(reason: Reason) -> bool {
    reason == Reason::LocationMissing || is_location_failure(reason)
}
