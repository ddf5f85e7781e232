//! Whether backups are taken when they should be.

use lifeboat_crds::condition::find;
use lifeboat_crds::{Condition, ConditionType, EtcdBackupSchedule, Reason};
use lifeboat_decisions::conditions::human_duration;

use super::{CheckArea, HealthCheck, ObjectHealth, page, seen, standing};
use crate::observed::ObservedInstallation;
use lifeboat_decisions::screen::age;

pub(super) fn examine(observed: &ObservedInstallation) -> Vec<HealthCheck> {
    let mut checks = Vec::new();
    let Some(schedules) = seen(&observed.schedules, CheckArea::Schedules, &mut checks) else { return checks };
    if schedules.is_empty() {
        let cure = concat!("create an EtcdBackupSchedule: ", page!("docs/how-to/schedule.md"));
        checks.push(HealthCheck::not_well(
            CheckArea::Schedules,
            "no backups are created automatically: there is no schedule",
            cure,
        ));
    }
    checks.extend(schedules.iter().flat_map(|schedule| of_schedule(schedule, observed)));
    checks
}

fn of_schedule(schedule: &EtcdBackupSchedule, observed: &ObservedInstallation) -> Vec<HealthCheck> {
    let name = schedule.metadata.name.as_deref().unwrap_or_default();
    let status = schedule.status.clone().unwrap_or_default();
    let success = status.last_success_time.as_ref().map(|time| age(time.0, observed.now));
    let mut checks = Vec::new();
    match standing(&status.conditions) {
        ObjectHealth::Ready => {}
        ObjectHealth::Unseen => {
            let finding = format!("the operator has not processed schedule {name} yet");
            checks.push(HealthCheck::notice(CheckArea::Schedules, finding));
        }
        ObjectHealth::Starting(words) => {
            checks.push(HealthCheck::notice(CheckArea::Schedules, format!("schedule {name}: {words}")));
        }
        ObjectHealth::Troubled(reason, words) => {
            checks.push(HealthCheck::not_well(
                CheckArea::Schedules,
                format!("schedule {name}: {words}"),
                cure(reason, name, observed),
            ));
        }
    }
    let is_stuck = !checks.is_empty();
    let again = format!("fix the cause, then run: kubectl lifeboat schedule run {name} --wait");
    if let Some(failed) = failed(&status.conditions, ConditionType::LastBackupSucceeded).filter(|_| !is_stuck) {
        let finding = format!("the last run of schedule {name} failed. {}", failed.message);
        checks.push(HealthCheck::not_well(CheckArea::Schedules, finding, &again));
    }
    if let Some(late) = failed(&status.conditions, ConditionType::WithinObjective) {
        let since = success.as_ref().map_or_else(|| "so far".to_owned(), |age| format!("for {age}"));
        let finding = format!("schedule {name} has had no successful backup {since}: {}", late.message);
        let cure = if schedule.spec.suspend {
            format!(
                "the schedule is paused. To run it once: `kubectl lifeboat schedule run {name} --wait`. To resume it: \
                 `kubectl lifeboat schedule resume {name}`"
            )
        } else {
            again
        };
        checks.push(HealthCheck::not_well(CheckArea::Schedules, finding, cure));
    } else if schedule.spec.suspend {
        checks.push(HealthCheck::notice(
            CheckArea::Schedules,
            format!("schedule {name} is paused (suspended), and starts no backups automatically"),
        ));
    }
    if let Some(failed) = failed(&status.conditions, ConditionType::Rehearsed).filter(|_| !schedule.spec.suspend) {
        let finding = format!("the rehearsal of schedule {name} failed, or cannot run: {}", failed.message);
        let cure = page!("docs/runbook.md#lifeboatrehearsalfails");
        checks.push(HealthCheck::not_well(CheckArea::Schedules, finding, cure));
    }
    if checks.is_empty() {
        let last =
            success.map_or_else(|| "no backup yet".to_owned(), |age| format!("last successful backup {age} ago"));
        checks.push(HealthCheck::well(CheckArea::Schedules, format!("schedule {name}: {last}")));
    }
    // A notice only: whoever keeps the masters' keys elsewhere has done nothing wrong.
    if let Some(lacking) = failed(&status.conditions, ConditionType::Rebuildable) {
        let finding = format!(
            "backups of schedule {name} are not sufficient to rebuild the control-plane nodes: {}",
            lacking.message
        );
        let cure = page!("docs/runbook.md#lifeboatnotrebuildable");
        checks.push(HealthCheck::notice(CheckArea::Schedules, finding).cured_by(cure));
    }
    checks.extend(missed(schedule, observed));
    checks
}

fn failed(conditions: &[Condition], type_: ConditionType) -> Option<&Condition> {
    find(conditions, type_).filter(|condition| condition.status == "False")
}

fn cure(reason: Option<Reason>, name: &str, observed: &ObservedInstallation) -> String {
    let namespace = &observed.namespace;
    match reason {
        Some(Reason::InvalidSchedule | Reason::NeverFires) => {
            format!("correct spec.schedule or spec.timeZone: kubectl -n {namespace} edit etcdbs {name}")
        }
        Some(Reason::LocationMissing) => {
            format!("create that EtcdBackupLocation, or correct spec.template.spec.locationRef of schedule {name}")
        }
        Some(Reason::WriteRefused) => {
            "look for the cause with `kubectl get validatingwebhookconfigurations,mutatingwebhookconfigurations` and \
             `kubectl get resourcequota`. Then fix the webhook's service, remove the webhook's configuration, or \
             increase the quota"
                .to_owned()
        }
        _ => format!(
            "fix the schedule's location (see Locations in `kubectl lifeboat doctor`); the schedule then continues \
             automatically. For details: kubectl -n {namespace} describe etcdbs {name}"
        ),
    }
}

/// Runs that were missed lately.
fn missed(schedule: &EtcdBackupSchedule, observed: &ObservedInstallation) -> Option<HealthCheck> {
    let name = schedule.metadata.name.as_deref().unwrap_or_default();
    let missed = schedule.status.as_ref()?.missed_runs.as_ref()?;
    let ago = observed.now.duration_since(missed.time.0);
    let finding = format!("schedule {name}, {} ago: {}", human_duration(ago), missed.message);
    (ago.as_hours() < 24).then(|| HealthCheck::notice(CheckArea::Schedules, finding))
}
