//! Whether a schedule can be followed: its own words first, then what its location says. Looks at no runs.
//!
//! A failed run is no reason here: it must not block the tools that applied the schedule.

use jiff::Timestamp;
use lifeboat_crds::backup::EtcdBackupSpec;
use lifeboat_crds::condition::find;
use lifeboat_crds::schedule::Retention;
use lifeboat_crds::{ConditionType, EtcdBackup, EtcdBackupLocation, EtcdBackupSchedule, Reason};

use crate::LocationView;
use crate::conditions::{ReadyReason, ReadyState, is_true};
use crate::cron::CronScheduleError;
use crate::location::{refuses_archives, why_unsupported};
use crate::retention::{describe_policy, is_from_earlier_schedule};

/// How the schedule stands.
pub(super) fn judge_schedule(
    schedule: &EtcdBackupSchedule,
    refusal: Option<&CronScheduleError>,
    location: &LocationView,
    unready_since: Timestamp,
    now: Timestamp,
) -> ReadyState {
    let template = &schedule.spec.template.spec;
    if let Some(refusal) = refusal {
        return ReadyState::failed(refusal.reason(), refusal.to_string());
    }
    if let Some(words) = wrong_rate(template) {
        return ReadyState::failed(Reason::NotSupported, words);
    }
    let name = &template.location_ref.name;
    match location {
        LocationView::Missing => {
            let words = format!("location {name} does not exist: create the EtcdBackupLocation");
            ReadyState::missing(Reason::LocationMissing, words, unready_since, now)
        }
        LocationView::Seen(location) => judge_location(location, name, &schedule.spec.retention),
    }
}

/// A rate that can only be a slip of the pen. An API server refuses runs with it, and let the schedule pass before it
/// did.
fn wrong_rate(template: &EtcdBackupSpec) -> Option<String> {
    let rate = template.limits.bytes_per_second.as_ref()?;
    let meant = rate.meant()?;
    Some(format!("spec.template.spec.limits.bytesPerSecond: {rate} means thousandths of a byte; use {meant}"))
}

/// What is said of a spool that can only be a slip of the pen. Runs go on: a store that is quick enough needs none.
pub(super) fn spool_words(schedule: &EtcdBackupSchedule) -> Option<String> {
    let spool = &schedule.spec.template.spec.limits.spool;
    let meant = spool.meant()?;
    Some(format!(
        "spec.template.spec.limits.spool: {spool} means thousandths of a byte, so spooling is disabled; use {meant}"
    ))
}

fn judge_location(location: &EtcdBackupLocation, name: &str, policy: &Retention) -> ReadyState {
    if let Some(words) = why_unsupported(&location.spec) {
        return ReadyState::failed(Reason::NotSupported, format!("location {name}: {words}"));
    }
    if let Some(words) = refuses_archives(&location.spec, name) {
        return ReadyState::failed(Reason::AccessDenied, words);
    }
    let conditions = location.status.as_ref().map_or(&[][..], |status| &status.conditions);
    let Some(ready) = find(conditions, ConditionType::Ready) else {
        return ReadyState::waiting(Reason::Pending, format!("location {name} has not been probed yet"));
    };
    let reason = Reason::parse(&ready.reason).unwrap_or(Reason::LocationUnavailable);
    let words = format!("location {name}: {}", ready.message);
    match ready.status.as_str() {
        "True" => ReadyState::current(
            ReadyReason::Accepted,
            format!("backups are stored in location {name}; retention keeps: {}", describe_policy(policy)),
        ),
        "False" if is_true(conditions, ConditionType::Stalled) => ReadyState::failed(reason, words),
        "False" => ReadyState::failing_for_now(reason, words),
        _unknown => ReadyState::waiting(reason, words),
    }
}

/// What is said of archives of the schedule's name that its policy leaves alone.
pub(super) fn earlier_words(schedule: &EtcdBackupSchedule, backups: &[&EtcdBackup]) -> Option<String> {
    let number = backups.iter().filter(|backup| is_from_earlier_schedule(schedule, backup)).count();
    (number > 0).then(|| {
        format!(
            "{number} backups of an earlier schedule with this name are kept until you delete them; to apply this \
             schedule's retention to them, set spec.adoptArchives: true"
        )
    })
}

/// Whether runs may be started: not where none could ever do what is asked for, nor where the location is another's
/// until somebody says otherwise. One that fails for now, or for good, does not keep them: each run says so, and one
/// may get through.
pub(super) fn may_run(schedule: &EtcdBackupSchedule, location: &LocationView) -> bool {
    let template = &schedule.spec.template.spec;
    let name = &template.location_ref.name;
    match location {
        LocationView::Missing => false,
        LocationView::Seen(location) => {
            wrong_rate(template).is_none()
                && why_unsupported(&location.spec).is_none()
                && refuses_archives(&location.spec, name).is_none()
                && !is_of_others(location)
        }
    }
}

fn is_of_others(location: &EtcdBackupLocation) -> bool {
    let conditions = location.status.as_ref().map_or(&[][..], |status| &status.conditions);
    find(conditions, ConditionType::Ready).is_some_and(|ready| ready.reason == Reason::OwnedByAnother.as_str())
}
