//! What follows a restore: the condition ClusterHealthy, the undo, and the history.

use super::*;

const RESTORE_ID: &str = "0123456789abcdef0123";

fn safety() -> Value {
    json!({"backupId": OTHER_ID, "location": "bucket", "nodeName": "m1"})
}

/// It ended at second 1000 on all nodes.
fn restored() -> RestoreScenario {
    let mut world = RestoreScenario::ordered();
    (0..3).for_each(|node| world.tell(node, "Restored", json!({})));
    world.step(1_001);
    world
}

fn report_checks(world: &mut RestoreScenario, node: usize, restore_id: &str, result: &str) {
    let report = json!({"restoreId": restore_id, "checks": [{"name": "Secrets", "result": result, "message": "m"}]});
    let facts = &mut world.members[node].member.status.as_mut().unwrap().facts;
    facts.cluster_checks = Some(serde_json::from_value(report).unwrap());
}

fn health(world: &RestoreScenario) -> String {
    let object = world.object();
    let health = condition(&object, "ClusterHealthy").unwrap();
    format!("{} {}", health["status"].as_str().unwrap(), health["reason"].as_str().unwrap())
}

#[test]
fn the_cluster_is_healthy_once_every_node_reports_that_it_passed() {
    let mut world = restored();
    assert!(shows(&world.object(), "Complete"), "the checks delay nothing");
    (0..2).for_each(|node| report_checks(&mut world, node, RESTORE_ID, "Passed"));
    report_checks(&mut world, 2, "of-an-earlier-restore", "Passed");
    world.step(1_010);
    assert_eq!(health(&world), "Unknown Pending");
    report_checks(&mut world, 2, RESTORE_ID, "Failed");
    world.step(1_020);
    assert_eq!(health(&world), "False ChecksFailed");
    assert_shown(&world.object(), ExpectedReady::Current("Restored"), "");
    report_checks(&mut world, 2, RESTORE_ID, "Passed");
    world.step(1_030);
    assert_eq!(health(&world), "True Succeeded");
}

#[test]
fn agents_that_report_no_checks_leave_the_condition_unknown() {
    let mut world = restored();
    world.step(1_400);
    assert_eq!(health(&world), "Unknown ChecksIncomplete");
    assert!(world.status().checks.is_empty(), "an older CRD would refuse the field");
}

#[test]
fn a_restore_from_before_the_upgrade_gets_no_condition() {
    let mut world = RestoreScenario::ordered();
    world.tell(0, "Restored", json!({}));
    world.step(200_000);
    assert!(condition(&world.object(), "ClusterHealthy").is_none());
}

/// The nodes report the undo, and this restore before it. Only the first node knows the safety backup.
fn report_undo(world: &mut RestoreScenario, node: usize) {
    world.tell(node, "Restored", if node == 0 { json!({"safetyBackup": safety()}) } else { json!({}) });
    let facts = &mut world.members[node].member.status.as_mut().unwrap().facts;
    facts.earlier_restores = facts.last_restore.take().into_iter().collect();
    let undo =
        json!({"restoreId": "f".repeat(20), "ref": "undo-r", "backupId": OTHER_ID, "time": at(9_000).to_string()});
    world.tell(node, "Restored", undo);
}

#[test]
fn an_undone_restore_shows_that_it_succeeded_and_was_undone() {
    let mut world = RestoreScenario::ordered();
    world.steps(&[("m1", "2/10 Safety"), ("m2", "2/10 Safety"), ("m3", "2/10 Safety")], 30);
    world.step(30);
    // Before the nodes report, the operator sees a restore that is long overdue.
    world.step(9_001);
    report_undo(&mut world, 1);
    world.step(9_002);
    assert_shown(&world.object(), ExpectedReady::Current("Restored"), "");
    report_undo(&mut world, 0);
    assert!(world.step(9_003).is_empty());
    assert!(shows(&world.object(), "Complete") && shows(&world.object(), "Undone"));
    assert_eq!((world.status().phase.as_deref(), world.status().step), (Some("Undone"), None));
}

#[test]
fn a_safety_backup_is_planned_before_its_location_is_listed() {
    for name in [OTHER_ID.to_owned(), format!("safety-{OTHER_ID}")] {
        let mut world = world(json!({"spec": {"cluster": {"from": {"backupRef": {"name": name}}}}}));
        world.backups.clear();
        world.tell(0, "Restored", json!({"ref": "other", "time": at(-60).to_string(), "safetyBackup": safety()}));
        world.step(0);
        let planned = world.status().plan.unwrap().backup.unwrap();
        assert_eq!((planned.backup_id.as_str(), world.assigned().2), (OTHER_ID, Task::Plan));
    }
}

#[test]
fn a_listed_backup_is_found_by_its_id() {
    let mut world = world(json!({"spec": {"cluster": {"from": {"backupRef": {"name": ID}}}}}));
    world.step(0);
    assert_eq!(world.status().plan.unwrap().backup.unwrap().backup_id, ID);
}
