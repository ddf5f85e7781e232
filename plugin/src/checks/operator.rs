//! Whether somebody decides: by the lease where it may be read, else by what should have happened.

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::coordination::v1::Lease;
use lifeboat_crds::EtcdBackupSchedule;
use lifeboat_decisions::conditions::human_duration;

use super::{CheckArea, HealthCheck};
use crate::failure::CommandFailure;
use crate::observed::ObservedInstallation;

/// A lease that was not renewed for so long is nobody's. It is renewed every five seconds; the rest is for clocks that
/// differ.
const LEADERLESS: SignedDuration = SignedDuration::from_mins(2);
/// What is due begins within so long.
const LATE: SignedDuration = SignedDuration::from_mins(5);

pub(super) fn examine(observed: &ObservedInstallation) -> Vec<HealthCheck> {
    let namespace = &observed.namespace;
    let cure = format!(
        "check that the operator pod is running, and read its log; its /readyz endpoint shows which requests are \
         refused. To find the pod: kubectl -n {namespace} get pods -l app.kubernetes.io/component=operator"
    );
    let renewed = match &observed.lease {
        Ok(lease) => renewal(lease),
        Err(CommandFailure::NotFound(_)) => None,
        // Only administrators may look; what should have happened tells, too.
        Err(_) => {
            return overdue(observed)
                .map(|finding| HealthCheck::not_well(CheckArea::Operator, finding, cure))
                .into_iter()
                .collect();
        }
    };
    let Some(renewed) = renewed else {
        return vec![HealthCheck::not_well(
            CheckArea::Operator,
            "no operator has ever acquired the leader lease",
            cure,
        )];
    };
    let silence = observed.now.duration_since(renewed);
    if silence < LEADERLESS {
        return vec![HealthCheck::well(CheckArea::Operator, "an operator is running and holds the leader lease")];
    }
    let finding = format!(
        "no operator has renewed the leader lease for {}: no backups are started, and all statuses may be out of date",
        human_duration(silence)
    );
    vec![HealthCheck::not_well(CheckArea::Operator, finding, cure)]
}

fn renewal(lease: &Lease) -> Option<Timestamp> {
    Some(lease.spec.as_ref()?.renew_time.as_ref()?.0)
}

/// A run that should have begun, in words.
fn overdue(observed: &ObservedInstallation) -> Option<String> {
    let schedules = &observed.schedules.as_ref().ok()?.items;
    let late = |schedule: &EtcdBackupSchedule| {
        let next = schedule.status.as_ref()?.next_run_time.as_ref()?.parse::<Timestamp>().ok()?;
        let late = observed.now.duration_since(next);
        let name = schedule.metadata.name.as_deref().unwrap_or_default();
        let words =
            || format!("schedule {name} should have run {} ago: the operator may not be running", human_duration(late));
        (late > LATE && !schedule.spec.suspend).then(words)
    };
    schedules.iter().find_map(late)
}
