//! Whether archives can go where they should.

use jiff::SignedDuration;
use lifeboat_crds::{EtcdBackupLocation, EtcdBackupLocationStatus, EtcdMember, Reason};
use lifeboat_decisions::LARGEST_SKEW;
use lifeboat_decisions::conditions::human_duration;
use lifeboat_decisions::restore_hold::hold_advice;

use super::{CheckArea, HealthCheck, ObjectHealth, page, seen, standing};
use crate::observed::ObservedInstallation;
use lifeboat_decisions::screen::age;

pub(super) fn examine(observed: &ObservedInstallation) -> Vec<HealthCheck> {
    let mut checks = Vec::new();
    let Some(locations) = seen(&observed.locations, CheckArea::Stores, &mut checks) else { return checks };
    if locations.is_empty() {
        let cure = concat!("make an EtcdBackupLocation: ", page!("docs/how-to/schedule.md"));
        checks.push(HealthCheck::not_well(CheckArea::Stores, "there is no location that backups could go to", cure));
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
            let probed =
                status.last_probe_time.as_ref().map(|time| format!(", tried {} ago", age(time.0, observed.now)));
            HealthCheck::well(CheckArea::Stores, format!("location {name} can be used{}", probed.unwrap_or_default()))
        }
        ObjectHealth::Unseen => HealthCheck::notice(CheckArea::Stores, format!("location {name} was not tried yet")),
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
            "mend the way from the masters to the store (name, firewall, proxy); it is tried again by itself"
        }
        Some(Reason::AccessDenied) => {
            "correct the keys in its Secret, the bucket's policy, or bucket, endpoint and CA in its spec; it is \
             tried again by itself"
        }
        Some(Reason::CredentialsMissing) => "make the Secret that it names; nothing has to be restarted",
        Some(Reason::LocationFull) => "make room in the store, or keep fewer backups (spec.retention of the schedules)",
        Some(Reason::OwnedByAnother) => {
            concat!(
                "a copy of another cluster needs a prefix of its own; after masters were rebuilt, take it over: ",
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
        "the clocks of the masters and of the store {} differ by {}",
        name_of(location),
        human_duration(skew.abs())
    );
    let cure = "let chrony or systemd-timesyncd run on masters and store; until then no backup is deleted";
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
    let finding = format!("a restore of all masters could not reach location {name} from {node}: {}", found.message);
    Some(
        HealthCheck::notice(CheckArea::Stores, finding)
            .cured_by(concat!("what restores need of a location: ", page!("docs/how-to/restore-by-object.md"))),
    )
}
