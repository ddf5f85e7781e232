//! Whether a restored schedule may delete backups that the schedule before the restore would have kept. Pure.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use jiff::Timestamp;
use lifeboat_crds::EtcdBackupSchedule;
use lifeboat_crds::schedule::Retention;
use lifeboat_crds::settings_record::{RecordedSchedule, RestoreHold, SchedulePolicy, SettingsRecord};

use super::{Comparison, ObservedSettings, version_of};
use crate::retention::has_rules;

/// Deleted schedules that the record remembers. An older one is still held after a restore that is detected.
const MOST_REMOVED: usize = 256;

/// Updates the schedules in the record, and returns those that are held.
pub(super) fn compare(
    record: &mut SettingsRecord,
    observed: &ObservedSettings<'_>,
    comparison: &Comparison<'_>,
) -> Vec<RestoreHold> {
    let location = observed.location.metadata.name.as_deref().unwrap_or_default();
    let mut holds = Vec::new();
    let mut present = BTreeSet::new();
    for schedule in observed.schedules {
        let name = schedule.metadata.name.clone().unwrap_or_default();
        let current = recorded_now(schedule);
        // A schedule that is older than the restore and was never recorded had been deleted.
        let unrecorded = comparison
            .existed_before_restore(&current.version)
            .then(|| RecordedSchedule { removed: Some(comparison.now), ..current.clone() });
        let earlier = record.schedules.remove(&name).or(unrecorded);
        let held = earlier.and_then(|earlier| {
            let uses_location = [&earlier, &current].iter().any(|one| one.policy.location == location)
                || observed.with_older_backups.contains(&name);
            let is_reverted = earlier.hold.is_some()
                || (uses_location && comparison.is_reverted(&earlier.version, &schedule.metadata));
            let reverted = weakened(&earlier, &current.policy).filter(|_| is_reverted)?;
            let id = comparison.hold(earlier.hold.as_ref(), &format!("schedule {name}"))?;
            let message = format!(
                "A restore reverted schedule {name}: {reverted}. Its retention deletes nothing in this location; \
                 backups continue."
            );
            holds.push(RestoreHold { id: id.clone(), schedule: Some(name.clone()), message });
            Some(RecordedSchedule { hold: Some(id), ..earlier })
        });
        record.schedules.insert(name.clone(), held.unwrap_or(current));
        present.insert(name);
    }
    note_removed(record, &present, comparison);
    holds
}

fn recorded_now(schedule: &EtcdBackupSchedule) -> RecordedSchedule {
    let (spec, version) = (&schedule.spec, version_of(&schedule.metadata));
    let policy = SchedulePolicy {
        retention: spec.retention.clone(),
        schedule: spec.schedule.clone(),
        time_zone: spec.time_zone.clone(),
        suspend: spec.suspend,
        applies_since: (!spec.adopt_archives).then_some(version.created),
        location: spec.template.spec.location_ref.name.clone(),
    };
    RecordedSchedule { version, policy, removed: None, removed_by_restore: false, hold: None }
}

fn note_removed(record: &mut SettingsRecord, present: &BTreeSet<String>, comparison: &Comparison<'_>) {
    let mut removed: Vec<(Reverse<Timestamp>, String)> = Vec::new();
    for (name, recorded) in record.schedules.iter_mut().filter(|(name, _)| !present.contains(*name)) {
        if recorded.removed.is_none() {
            // Undoing that restore brings the schedule back, which needs no confirmation.
            recorded.removed_by_restore = comparison.new_restore.is_some();
        }
        recorded.hold = None;
        removed.push((Reverse(*recorded.removed.get_or_insert(comparison.now)), name.clone()));
    }
    removed.sort();
    for (_, name) in removed.iter().skip(MOST_REMOVED) {
        record.schedules.remove(name);
    }
}

/// The differences by which `current` may delete a backup that `earlier` keeps, as a message.
fn weakened(earlier: &RecordedSchedule, current: &SchedulePolicy) -> Option<String> {
    if earlier.removed.is_some() && !earlier.removed_by_restore {
        return Some("it had been deleted".to_owned());
    }
    let SchedulePolicy { retention, schedule, time_zone, suspend, applies_since, location: _ } = &earlier.policy;
    let mut found = weakened_rules(retention, &current.retention);
    if *time_zone != current.time_zone {
        found.push(format!("timeZone is {}, was {time_zone}", current.time_zone));
    }
    // Each new run pushes an older backup out.
    if !current.suspend && *suspend {
        found.push("suspend is false, was true".to_owned());
    } else if !current.suspend && *schedule != current.schedule {
        found.push(format!("schedule is {:?}, was {schedule:?}", current.schedule));
    }
    if current.applies_since < *applies_since {
        found.push(match current.applies_since {
            None => "adoptArchives is true, was false".to_owned(),
            Some(_) => "it had been deleted and created again".to_owned(),
        });
    }
    (!found.is_empty()).then(|| found.join("; "))
}

fn weakened_rules(earlier: &Retention, current: &Retention) -> Vec<String> {
    let counts = |retention: &Retention| {
        let Retention {
            keep_last,
            keep_hourly,
            keep_daily,
            keep_weekly,
            keep_monthly,
            keep_yearly,
            max_age_days: _,
            minimum_healthy,
        } = *retention;
        [
            ("keepLast", keep_last),
            ("keepHourly", keep_hourly),
            ("keepDaily", keep_daily),
            ("keepWeekly", keep_weekly),
            ("keepMonthly", keep_monthly),
            ("keepYearly", keep_yearly),
            ("minimumHealthy", minimum_healthy),
        ]
    };
    let lowered = counts(earlier).into_iter().zip(counts(current)).filter(|((_, was), (_, is))| is < was);
    let mut found: Vec<String> = lowered.map(|((field, was), (_, is))| format!("{field} is {is}, was {was}")).collect();
    match (earlier.max_age_days, current.max_age_days) {
        (None, Some(is)) => found.push(format!("maxAgeDays is {is}, was not set")),
        (Some(was), Some(is)) if is < was => found.push(format!("maxAgeDays is {is}, was {was}")),
        (Some(_), Some(_)) | (_, None) => {}
    }
    let keeps_all_by_age = |retention: &Retention| retention.max_age_days.filter(|_| !has_rules(retention));
    if let (Some(days), None) = (keeps_all_by_age(earlier), keeps_all_by_age(current)) {
        found.push(format!("it kept every backup for {days} days"));
    }
    found
}
