use lifeboat_crds::label;
use serde_json::{Value, json};

use super::*;
use crate::situation::{assert_sound, at, backup, execution_of, healthy};

fn observe() -> ObservedRecovery {
    let recovery = json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdRecovery",
        "metadata": {"name": "shop", "uid": "first", "generation": 1},
        "spec": {"backupRef": {"name": "b"}, "serviceAccountName": "recoverer", "targetNamespace": "shop"}});
    let complete = json!({"type": "Complete", "status": "True", "reason": "Succeeded", "message": "",
        "lastTransitionTime": at(0).to_string()});
    let pinned = json!({"metadata": {"annotations": {label::PIN: "audit"}}, "status": {"conditions": [complete]}});
    ObservedRecovery {
        recovery: serde_json::from_value(recovery).unwrap(),
        backup: Some(backup(pinned)),
        members: vec![healthy("m1", json!({"openingPort": 600}))],
        execution_unchanged_for: Duration::ZERO,
    }
}

/// Applies the decision, and expects the reason of Ready and the assigned task.
#[track_caller]
fn expect(observed: &mut ObservedRecovery, reason: Reason, task: Option<Task>) -> RecoveryDecision {
    let decision = decide_recovery(observed, at(0));
    let execution = observed.recovery.status.take().and_then(|status| status.execution);
    observed.recovery.status = Some(EtcdRecoveryStatus { execution, ..decision.status.clone() });
    assert_sound(&serde_json::to_value(&observed.recovery).unwrap());
    assert_eq!(decide_recovery(observed, at(1)), RecoveryDecision { events: Vec::new(), ..decision.clone() });
    assert_eq!(find(&decision.status.conditions, ConditionType::Ready).unwrap().reason, reason.as_str());
    assert_eq!(decision.status.assignment.as_ref().map(|assigned| assigned.task), task);
    decision
}

fn answer(observed: &mut ObservedRecovery, result: Value) {
    let status = observed.recovery.status.as_mut().unwrap();
    status.execution = Some(execution_of(status.assignment.as_ref().unwrap(), result));
}

fn report(objects: i64, blocked: i64) -> Value {
    json!({"objects": objects, "blocked": blocked, "lines": [], "digest": format!("of {objects}")})
}

/// Has it planned, and gives the code that it waits for.
fn plan(observed: &mut ObservedRecovery) -> String {
    expect(observed, Reason::Planning, Some(Task::Plan));
    answer(observed, json!({"plan": report(2, 0)}));
    expect(observed, Reason::AwaitingApproval, None).status.approval_code.unwrap()
}

fn approved() -> ObservedRecovery {
    let mut observed = observe();
    observed.recovery.spec.approval = plan(&mut observed);
    expect(&mut observed, Reason::Running, Some(Task::Recover));
    observed
}

#[test]
fn nothing_is_assigned_without_a_pinned_backup_and_an_agent_that_opens_it() {
    expect(&mut ObservedRecovery { backup: None, ..observe() }, Reason::ArchiveMissing, None);
    let members = vec![healthy("m1", json!({}))];
    expect(&mut ObservedRecovery { members, ..observe() }, Reason::AgentUnavailable, None);
    let mut observed = observe();
    assert_eq!(decide_recovery(&observed, at(0)).pin, None, "another's pin keeps its words");
    observed.backup.as_mut().unwrap().metadata.annotations = None;
    assert!(expect(&mut observed, Reason::Pending, None).pin.is_some());
}

#[test]
fn each_answer_to_an_approved_plan_has_its_ending() {
    for (result, reason) in [
        (json!({"outcome": report(2, 0)}), Reason::Succeeded),
        (json!({"outcome": report(1, 1)}), Reason::RecoveryFailed),
        (json!({"error": {"reason": "AccessDenied", "message": "no token"}}), Reason::AccessDenied),
        (json!({"plan": report(3, 0)}), Reason::AwaitingApproval),
        (json!({"plan": report(0, 0)}), Reason::Succeeded),
        (json!({"plan": report(0, 2)}), Reason::RecoveryFailed),
    ] {
        let mut observed = approved();
        answer(&mut observed, result);
        assert_eq!(expect(&mut observed, reason, None).events.len(), 1);
    }
    expect(&mut ObservedRecovery { execution_unchanged_for: SILENCE, ..approved() }, Reason::AgentUnavailable, None);
}

#[test]
fn a_code_serves_neither_a_copy_of_the_object_nor_a_reverted_spec() {
    let mut observed = approved();
    answer(&mut observed, json!({"outcome": report(2, 0)}));
    expect(&mut observed, Reason::Succeeded, None);
    for attempt in [2, 1] {
        observed.recovery.spec.attempt = attempt;
        plan(&mut observed);
    }
    (observed.recovery.metadata.uid, observed.recovery.status) = (Some("second".to_owned()), None);
    plan(&mut observed);
}

#[test]
fn a_withdrawn_approval_stops_the_agent() {
    let mut observed = approved();
    observed.recovery.spec.approval.clear();
    expect(&mut observed, Reason::AwaitingApproval, None);
}
