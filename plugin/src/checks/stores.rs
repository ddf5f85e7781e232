//! Whether archives can go where they should.

use jiff::SignedDuration;
use lifeboat_crds::{EtcdBackupLocation, EtcdBackupLocationStatus, EtcdMember, Reason};
use lifeboat_decisions::LARGEST_SKEW;
use lifeboat_decisions::conditions::human_duration;
use lifeboat_decisions::restore_hold::hold_advice;

use super::{CheckArea, CheckResult, HealthCheck, ObjectHealth, page, seen, standing};
use crate::freshness::location_staleness;
use crate::observed::ObservedInstallation;
use lifeboat_decisions::screen::age;

pub(super) fn examine(observed: &ObservedInstallation) -> Vec<HealthCheck> {
    let mut checks = Vec::new();
    let Some(locations) = seen(&observed.locations, CheckArea::Stores, &mut checks) else { return checks };
    if locations.is_empty() {
        let cure = concat!("create an EtcdBackupLocation: ", page!("docs/how-to/schedule.md"));
        checks.push(HealthCheck::not_well(CheckArea::Stores, "there is no location to store backups in", cure));
    }
    let members = observed.members.as_ref().map_or(&[][..], |members| &members.items);
    for location in locations {
        checks.push(health(location, observed));
        checks.extend(holds(location, &observed.namespace));
        checks.extend(clock(location));
        checks.extend(strangers(location));
        checks.extend(members.iter().filter_map(|member| out_of_reach(location, member)));
    }
    checks
}

fn name_of(location: &EtcdBackupLocation) -> &str {
    location.metadata.name.as_deref().unwrap_or_default()
}

fn health(location: &EtcdBackupLocation, observed: &ObservedInstallation) -> HealthCheck {
    let name = name_of(location);
    let status = location.status.clone().unwrap_or_default();
    match standing(&status.conditions) {
        ObjectHealth::Ready => {
            if let Some(stale) = location_staleness(location, observed.now) {
                return HealthCheck::new(
                    CheckArea::Stores,
                    CheckResult::Unknown,
                    format!("{stale}: its status is stale"),
                );
            }
            let probed =
                status.last_probe_time.as_ref().map(|time| format!(", last checked {} ago", age(time.0, observed.now)));
            HealthCheck::well(CheckArea::Stores, format!("location {name} is available{}", probed.unwrap_or_default()))
        }
        ObjectHealth::Unseen => {
            HealthCheck::notice(CheckArea::Stores, format!("location {name} has not been checked yet"))
        }
        ObjectHealth::Starting(words) => HealthCheck::notice(CheckArea::Stores, format!("location {name}: {words}")),
        ObjectHealth::Troubled(reason, words) => HealthCheck::not_well(
            CheckArea::Stores,
            format!("location {name}: {words}"),
            cure(reason, name, &observed.namespace),
        ),
    }
}

fn cure(reason: Option<Reason>, name: &str, namespace: &str) -> String {
    let words = match reason {
        Some(Reason::LocationUnavailable) => {
            "fix the connection from the control-plane nodes to the store (DNS, firewall, proxy). Lifeboat retries \
             automatically"
        }
        Some(Reason::AccessDenied) => {
            "check the credentials in the location's Secret, the bucket policy, and the bucket, endpoint and CA in the \
             location's spec. Lifeboat retries automatically"
        }
        Some(Reason::CredentialsMissing) => "create the Secret that the location refers to; no restart is needed",
        Some(Reason::LocationFull) => {
            "free up space in the store, or keep fewer backups (spec.retention of the schedules)"
        }
        Some(Reason::OwnedByAnother) => {
            concat!(
                "if this cluster is a copy of another one, give it its own prefix. If you rebuilt the control-plane \
                 nodes, take over the location: ",
                page!("docs/how-to/take-over.md")
            )
        }
        Some(Reason::EncryptionKeyMissing) => {
            "put the public key that age-keygen prints into spec.encryption.recipients"
        }
        _ => return format!("kubectl -n {namespace} describe etcdbl {name}"),
    };
    words.to_owned()
}

/// Settings that a restore reverted, and that wait for a decision.
fn holds(location: &EtcdBackupLocation, namespace: &str) -> Vec<HealthCheck> {
    let name = name_of(location);
    let report = location.status.as_ref().and_then(|status| status.settings.as_ref());
    let holds = report.into_iter().flat_map(|report| &report.holds);
    holds
        .map(|hold| {
            let finding = format!("location {name}: {}", hold.message);
            HealthCheck::not_well(CheckArea::Stores, finding, hold_advice(hold, namespace, name))
        })
        .collect()
}

fn clock(location: &EtcdBackupLocation) -> Option<HealthCheck> {
    let skew = SignedDuration::from_secs(location.status.as_ref()?.clock_skew_seconds?);
    let finding = format!(
        "the clocks of the control-plane nodes and of the store of location {} differ by {}",
        name_of(location),
        human_duration(skew.abs())
    );
    let cure = "run chrony or systemd-timesyncd on the control-plane nodes and the store. No backups are deleted while \
                the clocks differ";
    (skew.abs() > LARGEST_SKEW).then(|| HealthCheck::not_well(CheckArea::Clocks, finding, cure))
}

/// What a listing found that is no backup.
fn strangers(location: &EtcdBackupLocation) -> Option<HealthCheck> {
    let EtcdBackupLocationStatus { catalog, .. } = location.status.as_ref()?;
    let note = catalog.as_ref()?.note.as_ref()?;
    Some(HealthCheck::notice(CheckArea::Stores, format!("location {}: {note}", name_of(location))))
}

/// Agents reach it and masters would not: backups go on, and a restore of all would be refused.
fn out_of_reach(location: &EtcdBackupLocation, member: &EtcdMember) -> Option<HealthCheck> {
    let name = name_of(location);
    let node = member.metadata.name.as_deref().unwrap_or_default();
    let unreachable = &member.status.as_ref()?.facts.unreachable_locations;
    let found = unreachable.iter().find(|unreachable| unreachable.name == name)?;
    let finding =
        format!("a cluster restore would not be able to reach location {name} from {node}: {}", found.message);
    Some(
        HealthCheck::notice(CheckArea::Stores, finding).cured_by(concat!(
            "see what a restore requires of a location: ",
            page!("docs/how-to/restore-by-object.md")
        )),
    )
}
