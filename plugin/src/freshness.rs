//! Whether a status still describes the present. Pure.
//!
//! Objects keep their last status when its writer stops. After an outage of the API server, the operator also needs up
//! to 90 s to notice a silent agent, because it counts only the time in which it was watching.

use jiff::{SignedDuration, Timestamp};
use kube::ResourceExt;
use kube::api::ObjectMeta;
use lifeboat_crds::{EtcdBackupLocation, EtcdBackupSchedule, EtcdMember};
use lifeboat_decisions::conditions::human_duration;
use lifeboat_decisions::{LARGEST_SKEW, SILENCE};

use crate::failure::CommandFailure;
use crate::observed::ObservedInstallation;

/// The lease is renewed every five seconds, and another replica takes it over after fifteen.
const LEASE_STALE: SignedDuration = SignedDuration::from_secs(30);
const LEASE_ABANDONED: SignedDuration = SignedDuration::from_mins(2);
/// The operator moves the next run forward as soon as it is due.
const RUN_LATE: SignedDuration = SignedDuration::from_secs(30);
const RUN_MISSED: SignedDuration = SignedDuration::from_mins(5);
/// Locations are checked every five minutes, but a long listing delays the check.
const PROBE_STALE: SignedDuration = SignedDuration::from_mins(30);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Staleness {
    pub message: String,
    /// False as long as a short interruption or a clock that is a little off could explain it.
    pub is_certain: bool,
}

/// Why the conditions of all objects cannot be trusted: the operator writes them.
pub fn operator_staleness(observed: &ObservedInstallation) -> Option<Staleness> {
    let renewed = match &observed.lease {
        Ok(lease) => {
            let renewed = lease.spec.as_ref().and_then(|spec| spec.renew_time.as_ref());
            renewed.map(|time| written_at(&lease.metadata, "/f:spec/f:renewTime").unwrap_or(time.0))
        }
        Err(CommandFailure::NotFound(_)) => None,
        // Only administrators can read the lease.
        Err(_) => return overdue_run(observed),
    };
    let Some(renewed) = renewed else {
        return Some(Staleness { message: "no operator has ever acquired the leader lease".into(), is_certain: true });
    };
    let silence = observed.now.duration_since(renewed);
    if silence <= LEASE_STALE {
        return overdue_run(observed);
    }
    let message = format!("no operator has renewed the leader lease for {}", human_duration(silence));
    Some(Staleness { message, is_certain: silence >= LEASE_ABANDONED })
}

/// Why the operator is certainly down. An overdue schedule counts only if the lease cannot be read.
pub fn operator_outage(observed: &ObservedInstallation) -> Option<String> {
    let staleness = operator_staleness(observed).filter(|staleness| staleness.is_certain)?;
    let holds_lease = observed.lease.is_ok() && overdue_run(observed).as_ref() == Some(&staleness);
    (!holds_lease).then_some(staleness.message)
}

fn overdue_run(observed: &ObservedInstallation) -> Option<Staleness> {
    let schedules = observed.schedules.as_ref().ok()?.items.iter();
    let (due, schedule) = schedules.filter_map(|one| Some((next_run(one)?, one))).min_by_key(|(due, _)| *due)?;
    let late = observed.now.duration_since(due);
    let message = format!("schedule {} should have run {} ago", schedule.name_any(), human_duration(late));
    (late > RUN_LATE).then_some(Staleness { message, is_certain: late > RUN_MISSED })
}

pub fn next_run(schedule: &EtcdBackupSchedule) -> Option<Timestamp> {
    schedule.status.as_ref()?.next_run_time.as_ref().filter(|_| !schedule.spec.suspend)?.parse().ok()
}

/// The next run for a table, in the schedule's time zone.
pub fn next_run_text(schedule: &EtcdBackupSchedule, now: Timestamp) -> Option<String> {
    if schedule.spec.suspend {
        return Some("paused".to_owned());
    }
    let text = schedule.status.as_ref()?.next_run_time.clone()?;
    let is_overdue = next_run(schedule).is_some_and(|due| now.duration_since(due) > RUN_LATE);
    Some(if is_overdue { text + " (overdue)" } else { text })
}

/// Why what an agent reported about its node cannot be trusted.
pub fn agent_staleness(member: &EtcdMember, observed: &ObservedInstallation) -> Option<Staleness> {
    let node = member.name_any();
    if observed.deleted_nodes.contains(&node) {
        return Some(Staleness { message: format!("node {node} was deleted"), is_certain: true });
    }
    let Some(heartbeat) = member.status.as_ref().and_then(|status| status.facts.heartbeat_time.as_ref()) else {
        return Some(Staleness { message: format!("the agent on {node} has not reported yet"), is_certain: false });
    };
    let reported = written_at(&member.metadata, "/f:status/f:heartbeatTime").unwrap_or(heartbeat.0);
    let silence = observed.now.duration_since(reported);
    let limit = SignedDuration::try_from(SILENCE).unwrap_or_default();
    let message = format!("the agent on {node} has not reported for {}", human_duration(silence));
    (silence > limit).then_some(Staleness { message, is_certain: silence > limit + LARGEST_SKEW })
}

pub fn location_staleness(location: &EtcdBackupLocation, now: Timestamp) -> Option<String> {
    let age = now.duration_since(location.status.as_ref()?.last_probe_time.as_ref()?.0);
    (age > PROBE_STALE)
        .then(|| format!("location {} was last checked {} ago", location.name_any(), human_duration(age)))
}

/// When the owner of a field last wrote, by the API server's clock. The writer's own clock may be wrong.
fn written_at(metadata: &ObjectMeta, field: &str) -> Option<Timestamp> {
    let entries = metadata.managed_fields.iter().flatten();
    let owners = entries.filter(|entry| entry.fields_v1.as_ref().is_some_and(|owned| owned.0.pointer(field).is_some()));
    owners.filter_map(|entry| Some(entry.time.as_ref()?.0)).max()
}
