use std::collections::BTreeSet;
use std::time::Duration;

use lifeboat_crds::condition::{find, is_true};
use serde_json::{Value, json};

use super::*;
use crate::schedule::{ScheduleDecision, decide_schedule};
use crate::situation::{at, execution_of, good_location, healthy, merge, run_of, schedule};

const HOUR: i64 = 3_600;

/// Backups every six hours, rehearsals at midnight; second 0 is at noon.
fn observe<'o>(backups: &[&'o EtcdBackup]) -> ObservedSchedule<'o> {
    ObservedSchedule {
        schedule: schedule(json!({"spec": {"rehearsal": {"schedule": "@daily"}}})),
        location: LocationView::Seen(Box::new(good_location())),
        backups: backups.to_vec(),
        taken_names: BTreeSet::new(),
        last_rewind: None,
        last_heard: Some(Timestamp::MAX),
        refusal: None,
        members: ["m1", "m2"].map(|node| healthy(node, json!({"openingPort": 600}))).to_vec(),
        execution_unchanged_for: Duration::ZERO,
    }
}

fn complete(name: &str, second: i64, more: Value) -> EtcdBackup {
    let mut status = json!({"nodeName": "m2", "conditions": [{"type": "Complete", "status": "True",
        "reason": "Succeeded", "message": "", "lastTransitionTime": at(second).to_string()}]});
    merge(&mut status, more);
    run_of("nightly", name, at(second), status)
}

fn step(observed: &mut ObservedSchedule<'_>, second: i64) -> ScheduleDecision {
    let decision = decide_schedule(observed, at(second));
    assert!(decision.status.execution.is_none(), "that is the agent's");
    assert!(is_true(&decision.status.conditions, ConditionType::Ready));
    let execution = observed.schedule.status.take().and_then(|status| status.execution);
    observed.schedule.status.insert(decision.status.clone()).execution = execution;
    decision
}

fn answer(observed: &mut ObservedSchedule<'_>, result: Value) {
    let status = observed.schedule.status.as_mut().unwrap();
    status.execution = Some(execution_of(status.assignment.as_ref().unwrap(), result));
}

/// The condition, and what runs where.
fn state(decision: &ScheduleDecision) -> String {
    let status = &decision.status;
    let condition = find(&status.conditions, ConditionType::Rehearsed).unwrap();
    let running = status.assignment.as_ref().map(|assigned| {
        format!(", {} on {}", status.rehearsal.clone().unwrap().backup_ref.unwrap().name, assigned.node_name)
    });
    format!("{}/{}{}", condition.status, condition.reason, running.unwrap_or_default())
}

#[test]
fn the_newest_backup_is_rehearsed_at_once_then_by_the_cron_line_and_an_hour_after_a_failure() {
    let (old, new) = (complete("old", -HOUR, json!({})), complete("new", 0, json!({})));
    let mut observed = observe(&[&new, &old]);
    assert_eq!(state(&step(&mut observed, 10)), "Unknown/Running, new on m1");
    answer(&mut observed, json!({"summary": "well"}));
    assert_eq!(state(&step(&mut observed, 20)), "True/Succeeded");
    assert_eq!(state(&step(&mut observed, 12 * HOUR - 1)), "True/Succeeded");
    assert_eq!(state(&step(&mut observed, 12 * HOUR)), "True/Succeeded, new on m2");
    answer(&mut observed, json!({"error": {"reason": "RehearsalFailed", "message": "no room"}}));
    let failed = step(&mut observed, 13 * HOUR);
    assert_eq!(state(&failed), "False/RehearsalFailed");
    assert_eq!(failed.status.rehearsal.unwrap().last_success_time, Some(Time(at(20))));
    assert_eq!(state(&step(&mut observed, 14 * HOUR - 1)), "False/RehearsalFailed");
    assert_eq!(state(&step(&mut observed, 14 * HOUR)), "False/RehearsalFailed, new on m1");
    observed.execution_unchanged_for = SILENCE;
    assert_eq!(state(&step(&mut observed, 15 * HOUR)), "False/AgentUnavailable");
    observed.schedule.spec.suspend = true;
    assert_eq!(state(&step(&mut observed, 40 * HOUR)), "False/AgentUnavailable");
}

#[test]
fn what_keeps_rehearsals_from_running_costs_no_backup() {
    let (mut misspelt, mut unable) = (observe(&[]), observe(&[]));
    misspelt.schedule.spec.rehearsal.as_mut().unwrap().schedule = "sundays".to_owned();
    unable.members = vec![healthy("m1", json!({}))];
    for (mut observed, expected) in [(misspelt, "False/InvalidSchedule"), (unable, "False/AgentUnavailable")] {
        let decision = step(&mut observed, 6 * HOUR);
        assert_eq!((state(&decision).as_str(), decision.create.len()), (expected, 1));
    }
}

#[test]
fn with_recipients_the_next_snapshot_is_rehearsed_where_it_was_taken() {
    let encryption = json!({"recipients": ["age1"]});
    let [old, mut next] = [("old", 0), ("next", 6 * HOUR)]
        .map(|(name, second)| complete(name, second, json!({"encryption": encryption})));
    let mut location = good_location();
    location.spec.encryption = serde_json::from_value(encryption).unwrap();
    let mut observed = ObservedSchedule { location: LocationView::Seen(Box::new(location)), ..observe(&[&old]) };
    observed.schedule.spec.copies = 2;
    let decision = step(&mut observed, 6 * HOUR);
    assert_eq!(state(&decision), "Unknown/Pending");
    let asked: Vec<_> =
        decision.create.iter().map(|run| (RehearsalPreparation::of(run).unwrap(), run.spec.backoff_limit)).collect();
    assert_eq!(asked, [(RehearsalPreparation::KeepSnapshot, 4), (RehearsalPreparation::CountObjects, 3)]);
    next.metadata.annotations.clone_from(&decision.create[0].metadata.annotations);
    observed.backups.push(&next);
    assert_eq!(state(&step(&mut observed.clone(), 7 * HOUR)), "Unknown/Pending", "its snapshot is gone by then");
    assert_eq!(state(&step(&mut observed, 6 * HOUR + 5)), "Unknown/Running, next on m2");
    answer(&mut observed, json!({"summary": "well"}));
    observed.schedule.spec.rehearsal.as_mut().unwrap().schedule = "* * * * *".to_owned();
    for second in [10, 120] {
        assert_eq!(state(&step(&mut observed, 6 * HOUR + second)), "True/Succeeded");
    }
}
