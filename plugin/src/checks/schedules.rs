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
        let cure = concat!("make an EtcdBackupSchedule: ", page!("docs/how-to/schedule.md"));
        checks.push(HealthCheck::not_well(
            CheckArea::Schedules,
            "nothing is backed up by itself: there is no schedule",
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
            let finding = format!("schedule {name} was not looked at yet");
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
    let again = format!("once that is mended: kubectl lifeboat backup {name} --wait");
    if let Some(failed) = failed(&status.conditions, ConditionType::LastBackupSucceeded).filter(|_| !is_stuck) {
        let finding = format!("the last run of schedule {name} failed. {}", failed.message);
        checks.push(HealthCheck::not_well(CheckArea::Schedules, finding, &again));
    }
    if let Some(late) = failed(&status.conditions, ConditionType::WithinObjective) {
        let since = success.as_ref().map_or_else(|| "ever".to_owned(), |age| format!("for {age}"));
        let finding = format!("schedule {name} has had no good backup {since}: {}", late.message);
        let cure = if schedule.spec.suspend {
            format!(
                "it is suspended: kubectl lifeboat backup {name} --wait runs it all the same, spec.suspend: false \
                 lets it run by itself"
            )
        } else {
            again
        };
        checks.push(HealthCheck::not_well(CheckArea::Schedules, finding, cure));
    } else if schedule.spec.suspend {
        checks.push(HealthCheck::notice(
            CheckArea::Schedules,
            format!("schedule {name} is suspended and starts no backups by itself"),
        ));
    }
    if let Some(failed) = failed(&status.conditions, ConditionType::Rehearsed).filter(|_| !schedule.spec.suspend) {
        let finding = format!("the rehearsal of schedule {name} failed, or cannot run: {}", failed.message);
        let cure = page!("docs/runbook.md#lifeboatrehearsalfails");
        checks.push(HealthCheck::not_well(CheckArea::Schedules, finding, cure));
    }
    if checks.is_empty() {
        let last = success.map_or_else(|| "no backup yet".to_owned(), |age| format!("last good backup {age} ago"));
        checks.push(HealthCheck::well(CheckArea::Schedules, format!("schedule {name}: {last}")));
    }
    // A notice only: whoever keeps the masters' keys elsewhere has done nothing wrong.
    if let Some(lacking) = failed(&status.conditions, ConditionType::Rebuildable) {
        let finding = format!("backups of schedule {name} are not enough to rebuild the masters: {}", lacking.message);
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
            format!("kubectl -n {namespace} edit etcdbs {name}: spec.schedule, spec.timeZone")
        }
        Some(Reason::LocationMissing) => {
            format!("make that EtcdBackupLocation, or correct spec.template.spec.locationRef of {name}")
        }
        Some(Reason::WriteRefused) => {
            "kubectl get validatingwebhookconfigurations,mutatingwebhookconfigurations; kubectl get resourcequota: \
             bring the webhook's service back, remove its configuration, or raise the quota"
                .to_owned()
        }
        _ => format!(
            "mend its location, see Stores; the schedule follows by itself (kubectl -n {namespace} describe \
                      etcdbs {name})"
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
