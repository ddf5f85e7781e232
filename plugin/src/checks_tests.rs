//! Tables of situations, and what is said of each.

use k8s_openapi::api::coordination::v1::Lease;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::*;
use crate::cluster::ReadableObjects;
use crate::failure::{AccessRight, CommandFailure};
use crate::observed::{AskedRight, InstallationDetails};

const NOW: &str = "2026-11-24T12:00:00Z";

fn merge(target: &mut Value, more: &Value) {
    match more {
        Value::Object(more) if target.is_object() => {
            for (key, value) in more {
                merge(&mut target[key], value);
            }
        }
        more => *target = more.clone(),
    }
}

fn object<K: DeserializeOwned>(kind: &str, name: &str, mut base: Value, more: &Value) -> K {
    merge(&mut base, &json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": kind, "metadata": {"name": name}}));
    merge(&mut base, more);
    serde_json::from_value(base).unwrap()
}

fn conditions(of: &[(&str, &str, &str, &str)]) -> Value {
    let one = |(type_, status, reason, message): &(&str, &str, &str, &str)| {
        json!({"type": type_, "status": status,
        "reason": reason, "message": message, "lastTransitionTime": NOW})
    };
    of.iter().map(one).collect()
}

const READY: (&str, &str, &str, &str) = ("Ready", "True", "Accepted", "");

fn only<K>(item: K) -> ObservedResult<ReadableObjects<K>> {
    Ok(ReadableObjects { items: vec![item], unreadable: vec![] })
}

fn member(more: &Value) -> ObservedResult<ReadableObjects<lifeboat_crds::EtcdMember>> {
    let base = json!({"status": {"conditions": conditions(&[READY]), "heartbeatTime": NOW, "hasLeader": true,
        "agentVersion": "0.1.0", "dbSizeBytes": 1 << 30, "quota": "8Gi", "freeBytes": {"dataDir": 10_i64 << 30},
        "certificates": {"notAfter": "2027-11-24T12:00:00Z"}}});
    only(object("EtcdMember", "m1", base, more))
}

fn schedule(more: &Value) -> ObservedResult<ReadableObjects<lifeboat_crds::EtcdBackupSchedule>> {
    let good = conditions(&[
        READY,
        ("LastBackupSucceeded", "True", "Succeeded", ""),
        ("WithinObjective", "True", "Succeeded", ""),
    ]);
    let base = json!({"spec": {"schedule": "0 */6 * * *", "template": {"spec": {"locationRef": {"name": "offsite"}}}},
        "status": {"conditions": good, "lastSuccessTime": "2026-11-24T06:00:03Z",
            "nextRunTime": "2026-11-24T18:00:00Z"}});
    only(object("EtcdBackupSchedule", "nightly", base, more))
}

fn location(more: &Value) -> ObservedResult<ReadableObjects<lifeboat_crds::EtcdBackupLocation>> {
    let base = json!({"spec": {"s3": {"bucket": "abc"}}, "status": {"conditions": conditions(&[READY]),
        "clockSkewSeconds": 1}});
    only(object("EtcdBackupLocation", "offsite", base, more))
}

fn backup(more: &Value) -> ObservedResult<ReadableObjects<lifeboat_crds::EtcdBackup>> {
    let good = conditions(&[("Ready", "True", "Succeeded", ""), ("Complete", "True", "Succeeded", "")]);
    let base = json!({"spec": {"locationRef": {"name": "offsite"}}, "status": {"conditions": good}});
    only(object("EtcdBackup", "nightly-1", base, more))
}

fn lease(renewed: &str) -> ObservedResult<Lease> {
    Ok(serde_json::from_value(json!({"spec": {"renewTime": renewed}})).unwrap())
}

fn forbidden(resource: &str) -> CommandFailure {
    let group = lifeboat_crds::GROUP.to_owned();
    CommandFailure::MissingRight(AccessRight {
        verb: "list",
        resource: resource.into(),
        group,
        namespace: Some("lifeboat".into()),
    })
}

/// An installation in which all is well.
pub fn healthy() -> ObservedInstallation {
    ObservedInstallation {
        namespace: "lifeboat".into(),
        now: NOW.parse().unwrap(),
        local_time: NOW.parse().unwrap(),
        schedules: schedule(&json!({})),
        locations: location(&json!({})),
        members: member(&json!({})),
        backups: backup(&json!({})),
        restores: Ok(ReadableObjects::default()),
        lease: lease("2026-11-24T11:59:57.000000Z"),
        deleted_nodes: vec![],
        details: None,
    }
}

/// The one finding that is not as it should be.
fn finding(observed: &ObservedInstallation) -> HealthCheck {
    let mut checks = examine(observed);
    checks.retain(|check| check.verdict != CheckResult::Well);
    if checks.iter().any(|check| check.verdict == CheckResult::NotWell) {
        // Stale reports make other areas unknown.
        checks.retain(|check| check.verdict != CheckResult::Unknown);
    }
    assert_eq!(checks.len(), 1, "{checks:#?}");
    checks.remove(0)
}

#[test]
fn a_healthy_installation_is_well_in_every_area() {
    let checks = examine(&healthy());
    assert!(checks.iter().all(|check| check.verdict == CheckResult::Well), "{checks:#?}");
    assert!(is_well(&checks));
    let areas: std::collections::BTreeSet<CheckArea> = checks.iter().map(|check| check.area).collect();
    assert_eq!(areas.len(), 9, "{areas:?}");
}

#[test]
fn each_trouble_is_told_once_with_its_cure() {
    use CheckResult::{NotWell, Notice};
    let status = |status: Value| json!({"status": status});
    let told = |of: &[(&str, &str, &str, &str)]| status(json!({"conditions": conditions(of)}));
    let with = |change: &dyn Fn(&mut ObservedInstallation)| {
        let mut observed = healthy();
        change(&mut observed);
        observed
    };
    let silent = told(&[("Ready", "Unknown", "AgentUnavailable", "the agent on m1 is silent")]);
    let no_leader = told(&[("Ready", "False", "NoHealthyMember", "etcd on m1 sees no leader")]);
    let failed = told(&[READY, ("LastBackupSucceeded", "False", "UploadFailed", "nightly-7: broken pipe")]);
    let late = told(&[READY, ("WithinObjective", "False", "DeadlineExceeded", "older than 8h")]);
    let invalid =
        told(&[("Ready", "False", "InvalidSchedule", "six fields"), ("Stalled", "True", "InvalidSchedule", "")]);
    let denied = told(&[("Ready", "False", "AccessDenied", "SignatureDoesNotMatch")]);
    let gone = told(&[("Ready", "False", "ArchiveMissing", ""), ("Complete", "True", "Succeeded", "")]);
    let starting = told(&[("Ready", "Unknown", "Pending", "an agent tries it")]);
    let ended = json!({"spec": {"suspend": true}});
    let unrehearsed = told(&[READY, ("Rehearsed", "False", "AgentUnavailable", "no agent opens backups")]);
    let keyless = told(&[READY, ("Rebuildable", "False", "FilesMissing", "ca.key")]);
    let table: Vec<(ObservedInstallation, CheckArea, CheckResult, &str, &str)> = vec![
        (with(&|o| o.members = member(&silent)), CheckArea::Agents, NotWell, "silent", "check that m1 is up"),
        (with(&|o| o.members = member(&no_leader)), CheckArea::Etcd, NotWell, "no leader", "`lifeboat doctor` on m1"),
        (
            with(&|o| o.members = member(&status(json!({"alarms": ["NOSPACE"]})))),
            CheckArea::Etcd,
            NotWell,
            "NOSPACE",
            "alarm disarm",
        ),
        (
            with(&|o| o.members = member(&status(json!({"certificates": {"notAfter": "2026-11-25T12:00:00Z"}})))),
            CheckArea::Certificates,
            NotWell,
            "expires in 24h",
            "certs renew",
        ),
        (
            with(&|o| o.members = member(&status(json!({"certificates": {"notAfter": "2026-12-14T12:00:00Z"}})))),
            CheckArea::Certificates,
            Notice,
            "expires in 20d",
            "certs renew",
        ),
        (
            with(&|o| o.members = member(&status(json!({"heartbeatTime": "2026-11-24T12:10:00Z"})))),
            CheckArea::Clocks,
            NotWell,
            "m1 is 10m ahead",
            "chrony",
        ),
        (
            with(&|o| o.members = member(&status(json!({"heartbeatTime": "2026-11-24T11:10:00Z"})))),
            CheckArea::Agents,
            NotWell,
            "has not reported for 50m",
            "pods",
        ),
        (
            with(&|o| o.members = member(&status(json!({"quota": "1100Mi"})))),
            CheckArea::Room,
            NotWell,
            "93 %",
            "defrag",
        ),
        (
            with(&|o| o.members = member(&status(json!({"freeBytes": {"dataDir": 1 << 30}})))),
            CheckArea::Room,
            Notice,
            "1024Mi is free",
            "free up disk space",
        ),
        (
            with(&|o| o.schedules = schedule(&failed)),
            CheckArea::Schedules,
            NotWell,
            "nightly-7: broken pipe",
            "schedule run nightly --wait",
        ),
        (
            with(&|o| o.schedules = schedule(&late)),
            CheckArea::Schedules,
            NotWell,
            "no successful backup for 5h59m",
            "schedule run nightly --wait",
        ),
        (with(&|o| o.schedules = schedule(&invalid)), CheckArea::Schedules, NotWell, "six fields", "spec.schedule"),
        (with(&|o| o.schedules = schedule(&unrehearsed)), CheckArea::Schedules, NotWell, "no agent", "rehearsalfails"),
        (with(&|o| o.schedules = schedule(&keyless)), CheckArea::Schedules, Notice, "ca.key", "notrebuildable"),
        (with(&|o| o.schedules = schedule(&ended)), CheckArea::Schedules, Notice, "suspended", ""),
        (
            with(&|o| o.schedules = Ok(ReadableObjects::default())),
            CheckArea::Schedules,
            NotWell,
            "no schedule",
            "EtcdBackupSchedule",
        ),
        (with(&|o| o.locations = location(&denied)), CheckArea::Stores, NotWell, "SignatureDoesNotMatch", "Secret"),
        (with(&|o| o.locations = location(&starting)), CheckArea::Stores, Notice, "an agent tries it", ""),
        (
            with(&|o| o.locations = location(&status(json!({"clockSkewSeconds": -900})))),
            CheckArea::Clocks,
            NotWell,
            "15m",
            "chrony",
        ),
        (
            with(&|o| o.backups = backup(&gone)),
            CheckArea::Backups,
            NotWell,
            "missing from the store: nightly-1",
            "delete etcdb",
        ),
        (
            with(&|o| o.backups = Ok(ReadableObjects::default())),
            CheckArea::Backups,
            Notice,
            "no usable backup yet",
            "backup create --wait",
        ),
        (
            with(&|o| o.lease = lease("2026-11-24T11:00:00.000000Z")),
            CheckArea::Operator,
            NotWell,
            "for 1h",
            "component=operator",
        ),
        (
            with(&|o| o.local_time = "2026-11-24T13:00:00Z".parse().unwrap()),
            CheckArea::Clocks,
            Notice,
            "this machine",
            "",
        ),
    ];
    for (observed, area, verdict, words, cure) in table {
        let check = finding(&observed);
        assert_eq!((check.area, check.verdict), (area, verdict), "{check:#?}");
        assert!(check.finding.contains(words), "{words:?}: {check:#?}");
        assert!(check.cure.as_deref().unwrap_or_default().contains(cure), "{cure:?}: {check:#?}");
        assert_eq!(is_well(&[check]), verdict == Notice);
    }
}

#[test]
fn who_may_not_read_the_lease_learns_of_a_dead_operator_by_what_did_not_happen() {
    let mut observed = healthy();
    observed.lease = Err(forbidden("leases"));
    assert!(is_well(&examine(&observed)));
    observed.schedules = schedule(&json!({"status": {"nextRunTime": "2026-11-24T12:30:00+01:00"}}));
    assert!(finding(&observed).finding.contains("nightly should have run 30m ago"));
}

fn areas(observed: &ObservedInstallation, verdict: CheckResult) -> Vec<CheckArea> {
    examine(observed).iter().filter(|check| check.verdict == verdict).map(|check| check.area).collect()
}

#[test]
fn what_a_stale_agent_reported_is_not_called_well() {
    let written = |time: &str| {
        json!({"managedFields": [{"manager": "agent", "time": time,
            "fieldsV1": {"f:status": {"f:heartbeatTime": {}}}}]})
    };
    let before = "2026-11-24T11:58:00Z";
    for observed in [
        ObservedInstallation { members: member(&json!({"status": {"heartbeatTime": before}})), ..healthy() },
        // Its clock was ahead when it last reported.
        ObservedInstallation { members: member(&json!({"metadata": written(before)})), ..healthy() },
        ObservedInstallation { deleted_nodes: vec!["m1".into()], ..healthy() },
        ObservedInstallation { members: Ok(ReadableObjects::default()), ..healthy() },
    ] {
        use CheckArea::{Backups, Operator, Schedules, Stores};
        assert_eq!(areas(&observed, CheckResult::Well), [Operator, Schedules, Stores, Backups]);
        assert!(areas(&observed, CheckResult::Unknown).contains(&CheckArea::Certificates));
    }
    let behind = member(&json!({"metadata": written(NOW), "status": {"heartbeatTime": before}}));
    assert!(is_well(&examine(&ObservedInstallation { members: behind, ..healthy() })));
}

#[test]
fn conditions_are_stale_if_the_lease_is_old_or_a_run_is_overdue() {
    let overdue = schedule(&json!({"status": {"nextRunTime": "2026-11-24T11:59:00Z"}}));
    for observed in [
        ObservedInstallation { lease: lease("2026-11-24T11:59:00.000000Z"), ..healthy() },
        ObservedInstallation { schedules: overdue, ..healthy() },
    ] {
        use CheckArea::{Backups, Etcd, Operator, Schedules, Stores};
        assert_eq!(areas(&observed, CheckResult::Unknown), [Operator, Etcd, Schedules, Stores, Backups]);
        let screen = crate::status::status_screen(&observed, &examine(&observed), 200);
        assert!(!screen.contains("True"), "{screen}");
    }
    let unchecked = location(&json!({"status": {"lastProbeTime": "2026-11-24T11:00:00Z"}}));
    assert_eq!(finding(&ObservedInstallation { locations: unchecked, ..healthy() }).verdict, CheckResult::Unknown);
}

#[test]
fn what_a_healthy_agent_cannot_measure_is_neither_well_nor_a_failure() {
    let members = member(&json!({"status": {"certificates": null, "freeBytes": null}}));
    let observed = ObservedInstallation { members, ..healthy() };
    assert_eq!(areas(&observed, CheckResult::Notice), [CheckArea::Certificates, CheckArea::Room]);
    assert!(is_well(&examine(&observed)));
}

#[test]
fn what_may_not_be_seen_is_never_called_well() {
    let mut observed = healthy();
    observed.locations = Err(forbidden("etcdbackuplocations"));
    let check = finding(&observed);
    assert_eq!(check.verdict, CheckResult::Unknown);
    assert!(check.finding.contains("list etcdbackuplocations.etcd.lifeboat.dev in namespace lifeboat"), "{check:?}");
    assert!(!is_well(&[check]));
}

#[test]
fn a_restore_is_told_of_until_it_is_over() {
    let of = |reason: &str, more: &[(&str, &str, &str, &str)]| {
        let mut shown = vec![("Ready", "Unknown", reason, "words")];
        shown.extend(more);
        let base = json!({"spec": {"cluster": {"from": {"backupRef": {"name": "b"}}}},
            "status": {"attempt": 1, "conditions": conditions(&shown)}});
        ObservedInstallation { restores: only(object("EtcdRestore", "back", base, &json!({}))), ..healthy() }
    };
    let cure = |observed: &ObservedInstallation| finding(observed).cure.unwrap();
    assert_eq!(cure(&of("AwaitingApproval", &[])), "kubectl lifeboat restore approve back");
    assert_eq!(cure(&of("Running", &[])), "kubectl lifeboat restore watch back");
    let over = examine(&of("RolledBack", &[("Failed", "True", "RolledBack", "")]));
    assert!(over.iter().all(|check| check.verdict == CheckResult::Well), "{over:#?}");
}

#[test]
fn a_closer_look_names_pods_that_do_not_run_masters_without_agents_and_missing_rights() {
    let pod: k8s_openapi::api::core::v1::Pod = serde_json::from_value(json!({"metadata": {"name": "lifeboat-agent-x"},
        "status": {"containerStatuses": [{"name": "agent", "image": "", "imageID": "", "ready": false,
            "restartCount": 0, "state": {"waiting": {"reason": "ImagePullBackOff", "message": "no such image"}}}]}}))
    .unwrap();
    let node = |name: &str| serde_json::from_value(json!({"metadata": {"name": name}})).unwrap();
    let set =
        serde_json::from_value(json!({"metadata": {"name": "lifeboat-agent"}, "status": {"currentNumberScheduled": 1,
        "desiredNumberScheduled": 3, "numberMisscheduled": 0, "numberReady": 1}}))
        .unwrap();
    let approve = AccessRight {
        verb: "approve",
        resource: "etcdrestores".into(),
        group: lifeboat_crds::GROUP.into(),
        namespace: None,
    };
    let details = InstallationDetails {
        pods: only(pod),
        daemon_sets: only(set),
        masters: Ok(ReadableObjects { items: vec![node("m1"), node("m2")], unreadable: vec![] }),
        rights: vec![AskedRight { purpose: "approve restores", right: approve, is_given: Ok(false) }],
        cluster: None,
    };
    let checks = examine(&ObservedInstallation { details: Some(details), ..healthy() });
    let said = format!("{checks:#?}");
    for words in [
        "ImagePullBackOff no such image",
        "ever reported from m2",
        "2 pods of DaemonSet",
        "--clusterrole=lifeboat-restore-approver",
    ] {
        assert!(said.contains(words), "{words}: {said}");
    }
}
