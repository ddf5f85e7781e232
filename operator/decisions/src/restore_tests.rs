use super::kubelets::{KubeletPod, KubeletPodState, ObservedKubeletPod, worker_to_observe};
use super::*;
use crate::situation::{
    ExpectedReady, assert_shown, assert_sound, at, backup, condition, healthy, is_true as shows, location, merge,
    restore,
};
use lifeboat_crds::finding::code_of_plan;
use lifeboat_crds::restore::RestorePlan;
use lifeboat_crds::{NodeName, Task, label};
use proptest::prelude::*;
use serde_json::{Value, json};

const ID: &str = "20261124-113000-0123abcd";
const OTHER_ID: &str = "20261124-114500-0123abcd";
const SHA: &str = "ab";

/// What the caches hold around a restore, and what happens to them.
#[derive(Clone)]
struct RestoreScenario {
    restore: EtcdRestore,
    backups: Vec<EtcdBackup>,
    locations: Vec<EtcdBackupLocation>,
    members: Vec<TrackedAgent>,
    others: Vec<EtcdRestore>,
    unchanged_for: Duration,
    /// Second at which agents wrote last; now where that is not said.
    heard: Option<i64>,
    /// Nodes and the seconds at which their kubelets wrote.
    leases: Option<Vec<(&'static str, i64)>>,
    may_restart_workers: bool,
    turn: Option<ObservedWorker>,
}

fn master(node: &str, more: Value) -> TrackedAgent {
    let mut facts = json!({"name": node, "version": "3.6.5", "platform": "StaticPods", "toolVersions": {"3.6": "3.6.5"},
        "freeBytes": {"dataDir": 50_000_000_000_i64}});
    merge(&mut facts, more);
    healthy(node, facts)
}

fn bucket(more: Value) -> EtcdBackupLocation {
    let one = |type_: &str| {
        json!({"type": type_, "status": "True", "reason": "Accepted", "message": "",
        "lastTransitionTime": at(0).to_string()})
    };
    let mut base = json!({"status": {"observedGeneration": 1, "conditionalWrites": true,
        "catalog": {"passId": "p", "time": at(0).to_string()},
        "conditions": [one("Ready"), one("Available"), one("Writable")]}});
    merge(&mut base, more);
    location(base)
}

/// A good backup of so many seconds before the start.
fn good(name: &str, id: &str, before: i64, more: Value) -> EtcdBackup {
    let one = |type_: &str| {
        json!({"type": type_, "status": "True", "reason": "Succeeded", "message": "",
        "lastTransitionTime": at(-before).to_string()})
    };
    let mut base = json!({"metadata": {"name": name}, "status": {"observedGeneration": 1, "backupId": id,
        "revision": 1000,
        "sha256": SHA, "contentHash": "cc", "startTime": at(-before).to_string(), "conditions": [one("Ready"),
            one("Complete")]}});
    merge(&mut base, more);
    backup(base)
}

fn world(more: Value) -> RestoreScenario {
    RestoreScenario {
        restore: restore(more),
        backups: vec![good("b", ID, 1_800, json!({}))],
        locations: vec![bucket(json!({}))],
        members: vec![master("m1", json!({"isLeader": true})), master("m2", json!({})), master("m3", json!({}))],
        others: Vec::new(),
        unchanged_for: Duration::ZERO,
        heard: None,
        leases: None,
        may_restart_workers: false,
        turn: None,
    }
}

fn lease((node, second): &(&str, i64)) -> NodeLease {
    NodeLease { node: (*node).into(), renewed: Some(at(*second)) }
}

fn report(more: Value) -> Value {
    let listed = |node: &str, last: u8| json!({"name": node, "peerURLs": [format!("https://10.0.0.{last}:2380")]});
    let mut base = json!({"backup": {"backupId": ID, "revision": 1000, "time": at(-1_800).to_string(), "sha256": SHA,
            "cluster": "uid", "contentHash": "cc", "location": "bucket"},
        "sizeBytes": 1_000_000_000_i64, "etcdVersion": "3.6.1", "clusterId": "00000000000000aa", "revision": 4456,
        "time": at(5).to_string(), "members": [listed("m1", 1), listed("m2", 2), listed("m3", 3)],
        "changes": [{"resource": "pods", "created": 1, "deleted": 2, "modified": 3}]});
    merge(&mut base, more);
    base
}

impl RestoreScenario {
    fn status(&self) -> EtcdRestoreStatus {
        self.restore.status.clone().unwrap_or_default()
    }

    fn object(&self) -> Value {
        serde_json::to_value(&self.restore).unwrap()
    }

    fn observed(&self, second: i64) -> ObservedRestore<'_> {
        let beat = lifeboat_crds::Time(at(self.heard.unwrap_or(second)));
        let mut members = self.members.clone();
        for seen in &mut members {
            seen.member.status.as_mut().unwrap().facts.heartbeat_time = Some(beat.clone());
        }
        ObservedRestore {
            restore: self.restore.clone(),
            backups: self.backups.iter().collect(),
            locations: self.locations.iter().map(|it| (it.metadata.name.clone().unwrap(), it.clone())).collect(),
            members,
            others: self.others.clone(),
            execution_unchanged_for: self.unchanged_for,
            leases: self.leases.as_ref().map(|leases| leases.iter().map(lease).collect()),
            may_restart_workers: self.may_restart_workers,
            turn: self.turn.clone(),
        }
    }

    fn decide(&self, second: i64) -> RestoreDecision {
        decide_restore(&self.observed(second), at(second))
    }

    /// Applies the decision as the operator does; gives what was told.
    fn step(&mut self, second: i64) -> Vec<&'static str> {
        let before = self.status();
        let RestoreDecision { status, events, pods: _, requeue_after: _ } = self.decide(second);
        assert!(status.execution.is_none() && status.nodes.is_empty(), "the agents' part");
        if status.assignment != before.assignment {
            self.unchanged_for = Duration::ZERO;
        }
        self.restore.status =
            Some(EtcdRestoreStatus { execution: before.execution, nodes: before.nodes, ..status.clone() });
        assert_sound(&self.object());
        self.assert_code();
        let again = self.decide(second);
        assert_eq!(again.status, status, "second {second}");
        assert_eq!(again.events, [], "second {second}");
        events.iter().map(|event| event.reason.as_str()).collect()
    }

    /// The code shown is that of the plan shown.
    fn assert_code(&self) {
        let plan = self.status().plan.unwrap_or_default();
        let Some(code) = plan.approval_code.clone() else { return };
        // What goes on is of the attempt that it was approved in.
        let spec = EtcdRestoreSpec { attempt: self.status().attempt.unwrap(), ..self.restore.spec.clone() };
        assert_eq!(code_of_plan("lifeboat", "r", &spec, &plan), Some(code));
    }

    fn code(&self) -> String {
        self.status().plan.unwrap().approval_code.unwrap()
    }

    fn assigned(&self) -> (String, i32, Task) {
        let assignment = self.status().assignment.unwrap();
        (assignment.node_name.to_string(), assignment.attempt, assignment.task)
    }

    /// The assigned agent says this; `None` while it is at work.
    fn agent_says(&mut self, result: Option<Value>) {
        let Some(assignment) = self.status().assignment else { return };
        let mut execution = json!({"nodeName": assignment.node_name, "attempt": assignment.attempt,
            "task": assignment.task, "startTime": at(0).to_string(), "heartbeatTime": at(0).to_string()});
        if let Some(result) = result {
            execution["result"] = result;
        }
        let status = self.restore.status.as_mut().unwrap();
        status.execution = Some(serde_json::from_value(execution).unwrap());
        self.unchanged_for = Duration::ZERO;
    }

    fn reports(&mut self, more: Value) {
        self.agent_says(Some(json!({"plan": report(more)})));
    }

    fn steps(&mut self, steps: &[(&str, &str)], second: i64) {
        let nodes =
            steps.iter().map(|(node, step)| json!({"nodeName": node, "step": step, "time": at(second).to_string()}));
        self.restore.status.as_mut().unwrap().nodes = serde_json::from_value(nodes.collect()).unwrap();
    }

    fn tell(&mut self, master: usize, outcome: &str, more: Value) {
        let mut last = json!({"restoreId": "0123456789abcdef0123", "ref": "r", "attempt": 1, "outcome": outcome,
            "time": at(1_000).to_string(), "revision": 5000, "outageSeconds": 7});
        merge(&mut last, more);
        let facts = &mut self.members[master].member.status.as_mut().unwrap().facts;
        facts.last_restore = Some(serde_json::from_value(last).unwrap());
    }

    fn set(&mut self, more: Value) {
        let mut object = self.object();
        merge(&mut object, more);
        self.restore = serde_json::from_value(object).unwrap();
    }

    /// Planned, and awaiting approval.
    fn planned() -> Self {
        let mut world = world(json!({}));
        world.step(0);
        world.reports(json!({}));
        assert_eq!(world.step(10), ["PlanReady"]);
        world
    }

    fn ordered() -> Self {
        let mut world = Self::planned();
        world.set(json!({"spec": {"approval": world.code()}}));
        assert_eq!(world.step(20), ["RestoreApproved"]);
        world
    }
}

/// A request for one member, and what its agent reports.
fn one_member() -> RestoreScenario {
    world(json!({"spec": {"cluster": null, "member": {"nodeName": "m1"}}}))
}

fn member_report(findings: Value) -> Value {
    json!({"member": {
        "master": {"nodeName": "m1", "name": "m1", "peerURL": "https://10.0.0.1:2380", "platform": "StaticPods",
            "version": "3.6.5"},
        "member": {"nodeName": "m1", "memberId": "00000000000000aa", "state": "does not answer",
            "quorum": "2 of the 2 others are healthy, and 2 are needed", "databaseSize": "24Mi", "free": "40Gi"},
        "findings": findings}})
}

impl RestoreScenario {
    fn member_planned() -> Self {
        let mut world = one_member();
        world.step(0);
        world.agent_says(Some(member_report(json!([]))));
        assert_eq!(world.step(10), ["PlanReady"]);
        world
    }

    fn member_begun() -> Self {
        let mut world = Self::member_planned();
        world.set(json!({"spec": {"approval": world.code()}}));
        assert_eq!(world.step(20), ["RestoreApproved"]);
        world
    }
}

#[test]
fn one_member_is_planned_and_carried_out_by_the_agent_beside_it_however_sick_it_is() {
    let mut world = one_member();
    let facts = &mut world.members[0].member.status.as_mut().unwrap().facts;
    (facts.has_leader, facts.problem) = (None, Some("etcd does not answer".into()));
    assert!(world.step(0).is_empty());
    assert_eq!(world.assigned(), ("m1".into(), 1, Task::Plan));
    world.agent_says(Some(member_report(json!([]))));
    assert_eq!(world.step(10), ["PlanReady"]);
    assert_shown(&world.object(), ExpectedReady::Unknown("AwaitingApproval"), "2 of the 2 others are healthy");
    assert_eq!(world.status().kind.as_deref(), Some("Member"));
    world.set(json!({"spec": {"approval": world.code()}}));
    assert_eq!(world.step(20), ["RestoreApproved"]);
    assert_eq!(world.assigned(), ("m1".into(), 2, Task::Order));
    world.agent_says(None);
    world.steps(&[("m1", "4/6 Replace")], 30);
    assert_eq!(world.step(30), ["RestoreStep"]);
    assert_eq!(
        (world.status().step.as_deref(), world.status().nodes_ready.as_deref()),
        (Some("4/6 Replace"), Some("0/1"))
    );
    // It may wait for the others for a day.
    world.step(90_000);
    assert_shown(&world.object(), ExpectedReady::Unknown("Running"), "4/6 Replace");
    world.agent_says(Some(json!({"ended": {"restoreId": "01", "rejoined": true, "message": "it votes again"}})));
    assert_eq!(world.step(90_010), ["RestoreSucceeded"]);
    assert_shown(&world.object(), ExpectedReady::Current("Restored"), "it votes again");
    assert!(shows(&world.object(), "Complete"));
    assert_eq!((world.status().step, world.status().nodes_ready.as_deref()), (None, Some("1/1")));
    assert!(has_ended(&world.restore));
    let shown = world.object();
    assert!(world.step(100_000).is_empty());
    assert_eq!(world.object(), shown);
}

#[test]
fn one_member_and_a_restore_of_all_keep_out_of_each_others_way() {
    let all = |name: &str, mut world: RestoreScenario| {
        world.set(json!({"metadata": {"name": name}}));
        world.restore
    };
    let mut member = RestoreScenario::member_planned();
    let code = member.code();
    member.others = vec![all("all", RestoreScenario::ordered())];
    assert_eq!(member.step(30), ["PlanRefused"]);
    assert_shown(&member.object(), ExpectedReady::Failed("PlanRefused"), "AnotherRestore: restore all is in progress");
    member.set(json!({"spec": {"approval": code}}));
    member.step(40);
    assert_eq!(member.assigned().2, Task::Plan, "not begun");
    let mut cluster = RestoreScenario::planned();
    cluster.others = vec![all("one", RestoreScenario::member_begun())];
    assert_eq!(cluster.step(30), ["PlanRefused"]);
}

#[test]
fn what_the_agent_of_one_member_finds_or_fails_at_is_shown() {
    let mut blocked = one_member();
    blocked.step(0);
    blocked.agent_says(Some(member_report(json!([{"kind": "NoQuorum", "message": "3 voting members need 2"}]))));
    assert_eq!(blocked.step(10), ["PlanRefused"]);
    assert_shown(&blocked.object(), ExpectedReady::Failed("PlanRefused"), "NoQuorum: 3 voting members need 2");
    let mut refused = RestoreScenario::member_begun();
    refused
        .agent_says(Some(json!({"ended": {"restoreId": "01", "rejoined": false, "message": "the others fell ill"}})));
    assert_eq!(refused.step(30), ["RestoreRolledBack"]);
    assert_shown(&refused.object(), ExpectedReady::Failed("RolledBack"), "the others fell ill");
    let mut failed = RestoreScenario::member_begun();
    failed.agent_says(Some(json!({"error": {"reason": "PlanRefused", "message": "busy"}})));
    assert_eq!(failed.step(30), ["RestoreRolledBack"]);
    assert!(has_ended(&failed.restore));
    let mut silent = RestoreScenario::member_begun();
    silent.unchanged_for = crate::SILENCE;
    silent.step(200);
    assert_shown(&silent.object(), ExpectedReady::Unknown("Running"), "the agent on m1 is not reporting");
    let mut alone = one_member();
    alone.members.remove(0);
    alone.step(0);
    assert_shown(&alone.object(), ExpectedReady::Unknown("NoHealthyMember"), "lifeboat member repair` on m1");
}

#[test]
fn what_a_later_version_asks_for_is_left_for_it() {
    let mut world = world(json!({"spec": {"cluster": null}}));
    assert!(world.step(0).is_empty());
    assert_shown(&world.object(), ExpectedReady::Failed("NotSupported"), "upgrade the operator");
}

/// The whole life of one that goes well, with the rows of the table that it passes.
#[test]
fn a_restore_is_planned_approved_ordered_and_told_of() {
    let mut world = world(json!({}));
    assert!(world.step(0).is_empty());
    assert_shown(&world.object(), ExpectedReady::Unknown("Planning"), "nothing has been changed");
    assert_eq!(world.assigned(), ("m2".into(), 1, Task::Plan), "a follower");
    let plan = world.status().plan.unwrap();
    let named = plan.backup.clone().unwrap();
    assert_eq!((named.backup_id.as_str(), named.location.as_str(), named.revision), (ID, "bucket", 1000));
    assert_eq!(plan, RestorePlan { backup: Some(named), ..RestorePlan::default() }, "and nothing else yet");
    world.agent_says(None);
    assert!(world.step(5).is_empty());
    world.reports(json!({}));
    assert_eq!(world.step(10), ["PlanReady"]);
    assert_shown(
        &world.object(),
        ExpectedReady::Unknown("AwaitingApproval"),
        "3456 revisions of changes would be lost",
    );
    assert_shown(
        &world.object(),
        ExpectedReady::Unknown("AwaitingApproval"),
        &format!("({}) into spec.approval", world.code()),
    );
    assert!(shows(&world.object(), "PlanReady"));
    let plan = world.status().plan.unwrap();
    assert_eq!(plan.members.len(), 3);
    assert_eq!(plan.members[0].version, "3.6.5");
    assert_eq!(plan.data_loss.unwrap().revisions, 3_456);
    assert_eq!(plan.warnings.len(), 1, "{:?}", plan.warnings);
    assert_eq!(plan.backup.unwrap().content_hash, "cc");
    assert_eq!(plan.disk_needed.unwrap().to_string(), "2036Mi");
    // Time alone changes nothing.
    assert!(world.step(3_000).is_empty());
    let shown = world.object();
    world.set(json!({"metadata": {"generation": 2}, "spec": {"approval": "0000-0000"}}));
    assert!(world.step(3_010).is_empty());
    assert_shown(&world.object(), ExpectedReady::Unknown("AwaitingApproval"), "the restore does not start");
    assert_eq!(condition(&world.object(), "Approved").unwrap()["reason"], "ApprovalMismatch");
    assert_eq!(world.object()["status"]["plan"], shown["status"]["plan"]);
    world.set(json!({"spec": {"approval": world.code()}}));
    assert_eq!(world.step(3_020), ["RestoreApproved"]);
    assert_eq!(world.assigned(), ("m2".into(), 2, Task::Order));
    assert_shown(&world.object(), ExpectedReady::Unknown("Running"), "is writing the restore request");
    assert!(shows(&world.object(), "Approved") && shows(&world.object(), "PlanReady"));
    world.agent_says(Some(json!({"order": {"restoreId": "0123456789abcdef0123", "bumpTo": 1_000_004_456}})));
    world.steps(&[("m1", "2/10 Safety")], 3_025);
    assert_eq!(world.step(3_025), ["RestoreStep"]);
    assert_shown(&world.object(), ExpectedReady::Unknown("Running"), "step 1/10 Stage; waiting for: m2, m3");
    world.steps(&[("m1", "2/10 Safety"), ("m2", "1/10 Stage"), ("elsewhere", "0/10")], 3_030);
    assert!(world.step(3_030).is_empty(), "the step does not go back");
    let status = world.status();
    assert_eq!((status.step.as_deref(), status.nodes_ready.as_deref()), (Some("1/10 Stage"), Some("2/3")));
    let plan = status.plan.unwrap();
    assert_eq!((plan.bump_to, status.backup_id), (Some(1_000_004_456), Some(plan.backup.unwrap().backup_id)));
    assert_shown(&world.object(), ExpectedReady::Unknown("Running"), "waiting for: m2, m3");
    let outside = json!({"nodeName": "m3", "message": "a restore from a file waits on this master"});
    world.restore.status.as_mut().unwrap().nodes.push(serde_json::from_value(outside).unwrap());
    assert!(world.step(3_031).is_empty());
    assert_shown(&world.object(), ExpectedReady::Unknown("Running"), "m3 has not joined: a restore from a file waits");
    world.steps(&[("m1", "2/10 Safety"), ("m2", "10/10 Complete"), ("m3", "4/10 Prepare")], 3_040);
    assert_eq!(world.step(3_040), ["RestoreStep"]);
    assert_eq!(world.status().step.as_deref(), Some("2/10 Safety"));
    world.tell(0, "Restored", json!({"outageSeconds": 9}));
    assert_eq!(world.step(3_050), ["RestoreSucceeded"]);
    assert_shown(
        &world.object(),
        ExpectedReady::Current("Restored"),
        "at revision 5000 on 1 of 3 control-plane nodes; the Kubernetes API was down for 9 s",
    );
    assert!(shows(&world.object(), "Complete"));
    world.tell(1, "Restored", json!({}));
    world.tell(2, "Restored", json!({}));
    assert!(world.step(3_060).is_empty());
    let status = world.status();
    assert_eq!((status.nodes_ready.as_deref(), status.step), (Some("3/3"), None));
    assert_eq!((status.restored_revision, status.outage_seconds), (Some(5000), Some(9)));
    assert_eq!((status.decision.as_deref(), status.phase.as_deref()), (Some("Commit"), Some("Restored")));
    assert_eq!(status.restore_id.as_deref(), Some("0123456789abcdef0123"));
    assert_eq!(status.assignment.unwrap().attempt, 2);
    // Afterwards the masters tell of another one, and at last of nothing.
    let shown = world.object();
    world.tell(0, "Restored", json!({"ref": "later"}));
    assert!(world.step(9_000).is_empty());
    world.members.clear();
    world.backups.clear();
    assert!(world.step(100_000).is_empty());
    assert_eq!(world.object(), shown);
}

#[test]
fn workers_are_counted_until_all_write_their_leases_again() {
    let mut world = RestoreScenario::ordered();
    world.tell(0, "Restored", json!({}));
    assert_eq!(world.step(1_010), ["RestoreSucceeded"]);
    assert_eq!(world.decide(1_010).requeue_after, Some(Duration::from_secs(15)));
    assert_eq!(world.status().workers, None, "nobody read the leases yet");
    // As the backup knew them, but for one; masters are none of them.
    world.leases = Some(vec![("m1", 1_015), ("w1", 1_015), ("w2", -1_800), ("w3", 1_000)]);
    assert!(world.step(1_025).is_empty());
    let workers = world.status().workers.unwrap();
    assert_eq!((workers.total, workers.back, workers.silent), (3, 1, vec!["w2".into(), "w3".into()]));
    assert_shown(
        &world.object(),
        ExpectedReady::Current("Restored"),
        "1 of 3 worker nodes are renewing their leases again; no lease renewed by: w2, w3",
    );
    assert_shown(&world.object(), ExpectedReady::Current("Restored"), "systemctl restart kubelet");
    world.leases = None;
    assert!(world.step(1_030).is_empty());
    assert_eq!(world.status().workers.unwrap().back, 1, "what could not be read changes nothing");
    world.leases = Some(vec![("w1", 1_035), ("w2", 1_035), ("w3", 1_035)]);
    assert!(world.step(1_040).is_empty());
    assert_eq!(world.status().workers.unwrap().back, 3);
    assert_eq!(world.decide(1_040).requeue_after, Some(Duration::from_secs(260)), "only the checks are awaited");
}

#[test]
fn leases_are_read_for_some_minutes_only() {
    let mut world = RestoreScenario::ordered();
    world.tell(0, "Restored", json!({}));
    world.step(1_010);
    assert_eq!(world.decide(1_609).requeue_after, Some(Duration::from_secs(15)));
    assert_eq!(world.decide(1_610).requeue_after, None);
}

/// Workers whose kubelets write all the time, and the pods that are made there.
struct SimulatedWorkers {
    /// The second at which each kubelet was started.
    started: BTreeMap<NodeName, i64>,
    /// Whose were restarted, one after the other.
    restarted: Vec<NodeName>,
    pods: Vec<ObservedKubeletPod>,
    /// Where pods fail.
    broken: Option<NodeName>,
}

impl SimulatedWorkers {
    const NODES: [&'static str; 3] = ["w1", "w2", "w3"];

    fn new() -> Self {
        let started = Self::NODES.iter().map(|node| (NodeName::from(*node), 0)).collect();
        Self { started, restarted: Vec::new(), pods: Vec::new(), broken: None }
    }

    /// Shows the world what an operator sees now.
    fn show(&self, world: &mut RestoreScenario, second: i64) {
        world.leases = Some(Self::NODES.iter().map(|node| (*node, second)).collect());
        let node = worker_to_observe(&world.observed(second));
        world.turn = node.map(|node| ObservedWorker { node, is_ready: true, pods: self.pods.clone() });
    }

    /// Does with pods as was decided; each runs at once, as `lifeboat restart-kubelet` does.
    fn apply(&mut self, changes: KubeletPodChanges, second: i64) {
        let KubeletPodChanges { create, remove } = changes;
        self.pods.retain(|pod| !remove.contains(&pod.name));
        let Some(KubeletPod { name, node, restore_id, unless_since }) = create else { return };
        assert_eq!(restore_id, "0123456789abcdef0123");
        let standing = if self.broken.as_ref() == Some(&node) {
            KubeletPodState::Failed("kubelet.service is inactive".into())
        } else {
            KubeletPodState::Succeeded(at(second))
        };
        let is_restarted = matches!(standing, KubeletPodState::Succeeded(_)) && at(self.started[&node]) <= unless_since;
        if is_restarted {
            self.started.insert(node.clone(), second);
            self.restarted.push(node.clone());
        }
        self.pods.push(ObservedKubeletPod { name, node, standing });
    }

    /// Looks every five seconds; gives what was told.
    fn play(&mut self, world: &mut RestoreScenario, seconds: std::ops::Range<i64>) -> Vec<&'static str> {
        let mut told = Vec::new();
        for second in seconds.step_by(5) {
            self.show(world, second);
            let pods = world.decide(second).pods;
            told.extend(world.step(second));
            self.apply(pods, second);
        }
        told
    }
}

/// A restore that was made again after its rewind at second 1,000, and is to restart every kubelet.
fn restarting(may_restart_workers: bool) -> RestoreScenario {
    let mut world = world(json!({"spec": {"cluster": {"restartKubelets": "All"}}}));
    world.may_restart_workers = may_restart_workers;
    world.tell(0, "Restored", json!({}));
    world
}

#[test]
fn kubelets_of_workers_are_restarted_one_after_another() {
    let (mut world, mut yard) = (restarting(true), SimulatedWorkers::new());
    assert_eq!(yard.play(&mut world, 1_010..1_015), ["RestoreSucceeded"]);
    assert_shown(&world.object(), ExpectedReady::Current("Restored"), "status.workers.restarts shows the progress");
    assert_eq!(world.decide(1_015).requeue_after, Some(Duration::from_secs(5)));
    assert_eq!(yard.play(&mut world, 1_015..1_100), ["RestoreStep"]);
    assert_eq!(yard.restarted, SimulatedWorkers::NODES.map(NodeName::from));
    assert!(yard.pods.is_empty(), "{:?}", yard.pods);
    assert_shown(&world.object(), ExpectedReady::Current("Restored"), "Kubelets restarted on worker nodes: 3");
    assert_eq!(world.decide(1_100).requeue_after, Some(Duration::from_secs(200)), "only the checks are awaited");
    // Whatever else happens to the object.
    world.tell(1, "Restored", json!({"time": at(1_200).to_string()}));
    assert!(yard.play(&mut world, 1_200..1_300).is_empty());
    assert_eq!(yard.restarted.len(), 3);
}

#[test]
fn after_a_worker_that_does_not_come_back_no_other_is_touched() {
    let (mut world, mut yard) = (restarting(true), SimulatedWorkers::new());
    yard.broken = Some("w2".into());
    assert_eq!(yard.play(&mut world, 1_010..1_200), ["RestoreSucceeded", "KubeletsNotRestarted"]);
    assert_eq!(yard.restarted, [NodeName::from("w1")]);
    assert!(yard.pods.is_empty(), "{:?}", yard.pods);
    assert_shown(&world.object(), ExpectedReady::Current("Restored"), "stopped at w2: kubelet.service is inactive");
}

#[test]
fn kubelets_of_workers_are_left_to_people_where_nobody_asked_or_may_or_it_is_long_ago() {
    let mut unasked = restarting(true);
    unasked.set(json!({"spec": {"cluster": {"restartKubelets": "ControlPlane"}}}));
    for (mut world, begin) in [(restarting(false), 1_010), (unasked, 1_010), (restarting(true), 4_600)] {
        let mut yard = SimulatedWorkers::new();
        assert_eq!(yard.play(&mut world, begin..begin + 100), ["RestoreSucceeded"]);
        assert!(yard.restarted.is_empty());
        assert_shown(&world.object(), ExpectedReady::Current("Restored"), "Their kubelets were not restarted");
    }
    // The right was taken away, or another restore came, while it was under way.
    let begun = || {
        let (mut world, mut yard) = (restarting(true), SimulatedWorkers::new());
        yard.play(&mut world, 1_010..1_030);
        (world, yard)
    };
    let (mut world, mut yard) = begun();
    world.may_restart_workers = false;
    assert_eq!(yard.play(&mut world, 1_030..1_200), ["KubeletsNotRestarted"]);
    let (mut world, mut yard) = begun();
    world.tell(0, "Restored", json!({"ref": "later", "restoreId": "ffff", "time": at(1_030).to_string()}));
    assert_eq!(yard.play(&mut world, 1_030..1_200), ["KubeletsNotRestarted"]);
    assert_eq!(yard.restarted.len(), 1);
    assert!(yard.pods.is_empty(), "{:?}", yard.pods);
    // A master that tells of nothing for a moment is waited for.
    let (mut world, mut yard) = begun();
    let members = world.members.clone();
    world.members.clear();
    assert!(yard.play(&mut world, 1_030..1_060).is_empty());
    world.members = members;
    assert_eq!(yard.play(&mut world, 1_060..1_200), ["RestoreStep"]);
    // In data that was put back no master has written yet: whether another restore came is not known.
    let (mut world, mut yard) = begun();
    world.heard = Some(1_020);
    assert!(yard.play(&mut world, 9_000..9_100).is_empty());
    assert_eq!(yard.restarted.len(), 1);
}

/// What may happen to the operator, to a pod, or to the object between two looks.
#[derive(Clone, Copy, Debug)]
enum OperatorFault {
    Nothing,
    DiedBeforeTheStatus,
    DiedBeforeThePods,
    PodDeleted,
    MadeAnew,
}

fn mishaps() -> impl Strategy<Value = Vec<OperatorFault>> {
    let one = prop_oneof![
        5 => Just(OperatorFault::Nothing),
        1 => Just(OperatorFault::DiedBeforeTheStatus),
        1 => Just(OperatorFault::DiedBeforeThePods),
        1 => Just(OperatorFault::PodDeleted),
        1 => Just(OperatorFault::MadeAnew),
    ];
    prop::collection::vec(one, 0..40)
}

proptest! {
    #[test]
    fn whatever_happens_each_kubelet_is_restarted_once(mishaps in mishaps()) {
        let (mut world, mut yard) = (restarting(true), SimulatedWorkers::new());
        let anew = world.restore.clone();
        let mut second = 1_010;
        for mishap in mishaps {
            second += 5;
            if matches!(mishap, OperatorFault::MadeAnew) {
                world.restore = anew.clone();
            }
            if matches!(mishap, OperatorFault::MadeAnew | OperatorFault::PodDeleted) {
                yard.pods.clear();
            }
            yard.show(&mut world, second);
            let pods = world.decide(second).pods;
            if !matches!(mishap, OperatorFault::DiedBeforeTheStatus) {
                world.step(second);
                if !matches!(mishap, OperatorFault::DiedBeforeThePods) {
                    yard.apply(pods, second);
                }
            }
        }
        yard.play(&mut world, second + 5..second + 200);
        prop_assert_eq!(yard.restarted, SimulatedWorkers::NODES.map(NodeName::from).to_vec());
        prop_assert!(world.status().workers.unwrap().restarts.unwrap().completion_time.is_some());
    }
}

#[test]
fn what_the_masters_tell_is_the_outcome_of_an_object_that_was_made_again() {
    for (outcome, show, end) in [
        ("Restored", ExpectedReady::Current("Restored"), "Complete"),
        ("RolledBack", ExpectedReady::Failed("RolledBack"), "RolledBack"),
    ] {
        let mut world = world(json!({"metadata": {"annotations": {label::RECREATED: "0123456789abcdef0123"}}}));
        for master in 0..3 {
            world.tell(
                master,
                outcome,
                json!({"message": "as the journal says", "backupId": "20261124-020304-0000000f"}),
            );
        }
        world.backups.clear();
        let told = world.step(2_000);
        assert_eq!(told, [if end == "Complete" { "RestoreSucceeded" } else { "RestoreRolledBack" }]);
        assert_shown(&world.object(), show, "as the journal says");
        assert!(shows(&world.object(), end) && shows(&world.object(), "Complete") != shows(&world.object(), "Failed"));
        assert_eq!(world.status().nodes_ready.as_deref(), Some("3/3"));
        assert_eq!(world.status().assignment, None);
        assert_eq!(
            world.status().backup_id.as_deref(),
            Some("20261124-020304-0000000f"),
            "the plan went with the rewind"
        );
        // As if GitOps applied it for ever.
        world.set(json!({"metadata": {"generation": 7}, "spec": {"approval": "3f9a-0c71"}}));
        assert!(world.step(3_000).is_empty());
        assert_shown(&world.object(), show, "");
    }
}

#[test]
fn one_that_restored_counts_more_than_those_that_left_before() {
    let mut world = RestoreScenario::ordered();
    world.tell(0, "RolledBack", json!({"message": "the store was away"}));
    assert_eq!(world.step(30), ["RestoreRolledBack"]);
    assert_shown(&world.object(), ExpectedReady::Failed("RolledBack"), "the store was away");
    assert!(shows(&world.object(), "Failed") && shows(&world.object(), "RolledBack"));
    assert_eq!(world.status().decision.as_deref(), Some("Rollback"));
    world.tell(1, "Restored", json!({}));
    assert_eq!(world.step(40), ["RestoreSucceeded"]);
    assert!(!shows(&world.object(), "RolledBack"));
}

#[test]
fn the_same_name_for_something_else_is_not_taken_for_restored() {
    let mut world = world(json!({}));
    let other = json!({"cluster": {"from": {"backupRef": {"name": "another"}}}});
    world.tell(0, "Restored", json!({"spec": other.to_string()}));
    assert_eq!(world.step(2_000), ["RestoreFailed"]);
    assert_shown(&world.object(), ExpectedReady::Failed("AlreadyRestored"), "increase spec.attempt to 2");
    assert!(shows(&world.object(), "Failed"));
    world.members[0] = master("m1", json!({}));
    assert!(world.step(2_100).is_empty(), "it stays");
    world.set(json!({"spec": {"attempt": 2}}));
    world.step(2_200);
    assert_shown(&world.object(), ExpectedReady::Unknown("Planning"), "");
    // What is asked for alike is the same request.
    let mut same = self::world(json!({}));
    let spec =
        serde_json::to_string(&EtcdRestoreSpec { approval: String::new(), ..same.restore.spec.clone() }).unwrap();
    same.tell(0, "Restored", json!({"spec": spec}));
    assert_eq!(same.step(2_000), ["RestoreSucceeded"]);
}

#[test]
fn a_raised_attempt_begins_anew_with_its_own_assignments() {
    let mut world = RestoreScenario::planned();
    let first = world.code();
    world.set(json!({"spec": {"cancel": true}}));
    assert_eq!(world.step(20), ["RestoreFailed"]);
    assert_shown(&world.object(), ExpectedReady::Failed("Cancelled"), "nothing was changed");
    assert!(world.step(30).is_empty());
    world.set(json!({"spec": {"cancel": false, "attempt": 2, "approval": first}}));
    assert!(world.step(40).is_empty());
    let status = world.status();
    assert_eq!((status.attempt, status.plan.unwrap().nonce), (Some(2), None));
    assert_eq!(world.assigned(), ("m2".into(), 2, Task::Plan));
    assert!(!shows(&world.object(), "Failed"));
    world.reports(json!({}));
    assert_eq!(world.step(50), ["PlanReady"]);
    assert_ne!(world.code(), first);
    assert_eq!(condition(&world.object(), "Approved").unwrap()["reason"], "ApprovalMismatch");
}

#[test]
fn an_attempt_that_is_raised_while_one_is_carried_out_waits_for_its_end() {
    let mut world = RestoreScenario::ordered();
    world.set(json!({"spec": {"attempt": 2}}));
    assert!(world.step(30).is_empty());
    assert_shown(&world.object(), ExpectedReady::Unknown("Running"), "starts when the current attempt has finished");
    assert_eq!(world.status().attempt, Some(1));
    world.tell(0, "RolledBack", json!({"time": at(35).to_string()}));
    // Shown, then begun anew: the step asserts that a second look changes nothing, so it is decided by hand.
    let ended = world.decide(40).status;
    assert_eq!(ended.phase.as_deref(), Some("RolledBack"));
    world.restore.status = Some(ended);
    assert!(world.step(41).is_empty());
    assert_shown(&world.object(), ExpectedReady::Unknown("Planning"), "");
    assert_eq!((world.status().attempt, world.assigned().1), (Some(2), 3));
}

#[test]
fn a_request_of_before_a_rewind_is_superseded_unless_it_was_asked_for_since() {
    let rewound = |world: &mut RestoreScenario, second: i64| {
        world.tell(0, "Restored", json!({"ref": "another", "time": at(second).to_string()}));
    };
    // Under way in the data that was put back: planned, ordered, or not seen at all.
    for mut world in [RestoreScenario::planned(), RestoreScenario::ordered(), world(json!({}))] {
        rewound(&mut world, 5_000);
        world.step(30);
        assert!(!shows(&world.object(), "Failed"), "a time that lies ahead is of a wrong clock");
        rewound(&mut world, 100);
        // The one of which nothing was assigned before.
        world.restore.status =
            Some(EtcdRestoreStatus::default()).filter(|_| world.status().plan.is_none()).or(world.restore.status);
        assert_eq!(world.step(5_100), ["RestoreFailed"]);
        assert_shown(&world.object(), ExpectedReady::Failed("Superseded"), "increase spec.attempt");
        assert!(shows(&world.object(), "Failed"));
        let attempt = world.status().assignment.map_or(0, |assignment| assignment.attempt);
        world.set(json!({"spec": {"attempt": 2}}));
        let members = std::mem::take(&mut world.members);
        world.members.push(members[0].clone());
        world.members[0].member.status.as_mut().unwrap().facts.problem = Some("etcd is down".into());
        world.step(5_200);
        assert_shown(&world.object(), ExpectedReady::Unknown("NoHealthyMember"), "etcd is down");
        world.members = members;
        world.step(5_300);
        assert_shown(&world.object(), ExpectedReady::Unknown("Planning"), "");
        assert!(world.assigned().1 > attempt);
    }
    // One that was made since, or was approved and ordered since, lives.
    let mut since = world(json!({"metadata": {"creationTimestamp": at(200).to_string()}}));
    rewound(&mut since, 100);
    since.step(300);
    assert_shown(&since.object(), ExpectedReady::Unknown("Planning"), "");
}

#[test]
fn one_that_is_called_off_while_it_is_carried_out_waits_for_its_outcome() {
    let mut world = RestoreScenario::ordered();
    world.set(json!({"spec": {"cancel": true}}));
    assert!(world.step(30).is_empty());
    assert_shown(&world.object(), ExpectedReady::Unknown("Running"), "cancellation requested");
    let mut rolled_back = world.clone();
    rolled_back.tell(0, "RolledBack", json!({"message": "cancelled"}));
    assert_eq!(rolled_back.step(40), ["RestoreRolledBack"]);
    let error = json!({"error": {"reason": "LocationUnavailable", "message": "503"}});
    world.agent_says(Some(error.clone()));
    assert_eq!(world.step(40), ["RestoreFailed"]);
    assert_shown(&world.object(), ExpectedReady::Failed("Cancelled"), "503");
    let mut failing = RestoreScenario::ordered();
    failing.agent_says(Some(error));
    assert_eq!(failing.step(40), ["RestoreFailed"]);
    assert_shown(
        &failing.object(),
        ExpectedReady::Failed("LocationUnavailable"),
        "the restore request could not be written: 503",
    );
    let assigned = failing.assigned();
    assert!(failing.step(9_000).is_empty());
    assert_eq!(failing.assigned(), assigned, "never a second order");
    // It was written all the same.
    failing.tell(0, "Restored", json!({}));
    assert_eq!(failing.step(9_100), ["RestoreSucceeded"]);
}

#[test]
fn an_order_that_nobody_tells_of_is_given_up_at_its_deadline() {
    let mut world = RestoreScenario::ordered();
    let deadline = 20 + 3_600 + 900 + 300;
    assert_eq!(world.decide(30).requeue_after, Some(Duration::from_secs(4_790)));
    world.unchanged_for = Duration::from_secs(4_000);
    assert!(world.step(deadline - 1).is_empty(), "a silent agent is no reason for a second order");
    assert_eq!(world.step(deadline), ["RestoreFailed"]);
    assert_shown(&world.object(), ExpectedReady::Failed("DeadlineExceeded"), "lifeboat restore describe");
    world.tell(0, "RolledBack", json!({}));
    assert_eq!(world.step(deadline + 10), ["RestoreRolledBack"], "the truth counts");
}

#[test]
fn the_backup_is_found_as_it_is_named() {
    let from = |from: Value| json!({"spec": {"cluster": {"from": merged(json!({"backupRef": null}), from)}}});
    let nightly = json!({"metadata": {"labels": {label::SCHEDULE: "nightly"}}});
    let all = [
        good("b", ID, 1_800, json!({})),
        good("newer", OTHER_ID, 900, nightly),
        good("unproven", "20261124-115500-0123abcd", 300, json!({"status": {"contentHash": null}})),
        good("bad", "20261124-115600-0123abcd", 240, json!({"status": {"conditions": null}})),
        good("elsewhere", "20261124-115700-0123abcd", 180, json!({"spec": {"locationRef": {"name": "other"}}})),
    ];
    let table = [
        (from(json!({"backupRef": {"name": "b"}})), Ok(ID)),
        (from(json!({"latest": {"locationRef": {"name": "bucket"}}})), Ok(OTHER_ID)),
        (from(json!({"latest": {"scheduleRef": {"name": "nightly"}}})), Ok(OTHER_ID)),
        (from(json!({"latest": {"locationRef": {"name": "bucket"}, "notAfter": at(-1_000).to_string()}})), Ok(ID)),
        (from(json!({"archive": {"locationRef": {"name": "bucket"}, "backupId": ID}})), Ok(ID)),
        (from(json!({"backupRef": {"name": "none"}})), Err(("ArchiveMissing", "there is no EtcdBackup none"))),
        (from(json!({"backupRef": {"name": "elsewhere"}})), Err(("LocationMissing", "location other does not exist"))),
        (from(json!({"latest": {"locationRef": {"name": "other"}}})), Err(("LocationMissing", "location other"))),
        (from(json!({"latest": {"scheduleRef": {"name": "hourly"}}})), Err(("ArchiveMissing", "of schedule hourly"))),
        (
            from(json!({"latest": {"locationRef": {"name": "bucket"}, "notAfter": at(-9_000).to_string()}})),
            Err(("ArchiveMissing", "or before")),
        ),
        (
            from(json!({"archive": {"locationRef": {"name": "bucket"}, "backupId": "20260101-000000-00000000"}})),
            Err(("ArchiveMissing", "no usable backup 20260101-000000-00000000")),
        ),
    ];
    for (more, expected) in table {
        let mut world = world(more);
        world.backups = all.to_vec();
        world.step(0);
        match expected {
            Ok(id) => assert_eq!(world.status().plan.unwrap().backup.unwrap().backup_id, id),
            Err((reason, words)) => {
                assert_shown(
                    &world.object(),
                    ExpectedReady::Troubled(Box::leak(reason.to_owned().into_boxed_str())),
                    words,
                );
                world.step(60);
                assert_shown(
                    &world.object(),
                    ExpectedReady::Failed(Box::leak(reason.to_owned().into_boxed_str())),
                    words,
                );
                assert!(!shows(&world.object(), "Failed"), "it is mended when it appears");
            }
        }
    }
    let mut unfinished = world(json!({}));
    unfinished.backups = vec![backup(json!({}))];
    unfinished.step(0);
    assert_shown(&unfinished.object(), ExpectedReady::Unknown("Pending"), "waiting for backup b");
    unfinished.backups = all.to_vec();
    unfinished.step(100);
    assert_shown(&unfinished.object(), ExpectedReady::Unknown("Planning"), "");
}

/// A restore that went wrong is asked for again by the same words; what it saved of the state that one wants to leave
/// is newer by then.
#[test]
fn what_a_restore_saved_is_meant_only_where_it_is_named() {
    let id = |minute: u32| format!("20261124-11{minute}00-0123abcd");
    let by_hand = |id: &str, more: Value| good(&format!("by-hand-{id}"), id, 900, more);
    let all = [
        good("b", ID, 1_800, json!({})),
        good(&format!("safety-{}", id(45)), &id(45), 900, json!({})),
        // As version 0.1 named them; people say how long the transfer may take.
        by_hand(&id(46), json!({})),
        by_hand(
            &id(31),
            json!({"spec": {"limits": {"transferSeconds": 90}}, "status": {"startTime": at(-1_700).to_string()}}),
        ),
    ];
    let table = [
        (json!({"latest": {"locationRef": {"name": "bucket"}}}), id(31), "is newer: it is the safety backup"),
        (json!({"backupRef": {"name": format!("safety-{}", id(45))}}), id(45), "this is the safety backup"),
        (
            json!({"archive": {"locationRef": {"name": "bucket"}, "backupId": id(46)}}),
            id(46),
            "this is the safety backup",
        ),
    ];
    for (from, expected, words) in table {
        let mut world = world(json!({"spec": {"cluster": {"from": merged(json!({"backupRef": null}), from)}}}));
        world.backups = all.to_vec();
        world.step(0);
        assert_eq!(world.status().plan.unwrap().backup.unwrap().backup_id, expected);
        world.reports(json!({"backup": {"backupId": expected, "time": at(-1_700).to_string()}}));
        world.step(10);
        let warnings = world.status().plan.unwrap().warnings;
        assert!(warnings.iter().any(|line| line.starts_with("SafetyBackup: ") && line.contains(words)), "{warnings:?}");
    }
    let mut alone = world(
        json!({"spec": {"cluster": {"from": {"backupRef": null, "latest": {"locationRef": {"name": "bucket"}}}}}}),
    );
    alone.backups = vec![all[1].clone()];
    alone.step(0);
    assert_shown(&alone.object(), ExpectedReady::Troubled("ArchiveMissing"), "specify it in backupRef");
}

#[test]
fn a_backup_near_the_quota_of_a_master_is_warned_of() {
    let mut world = world(json!({}));
    world.members[1] = master("m2", json!({"quota": "1Gi"}));
    world.step(0);
    world.reports(json!({}));
    world.step(10);
    let warnings = world.status().plan.unwrap().warnings;
    let near: Vec<&String> = warnings.iter().filter(|line| line.starts_with("NearQuota: ")).collect();
    assert!(near.len() == 1 && near[0].contains("m2: ") && near[0].contains("--quota-backend-bytes"), "{warnings:?}");
}

/// No record tells of it: an agent finds out what it is.
#[test]
fn an_archive_of_another_cluster_is_planned_where_somebody_allows_that_cluster() {
    let allowed = |cluster: &str| json!({"metadata": {"annotations": {label::ALLOW_OTHER_CLUSTER: cluster}}});
    let from = json!({"backupRef": null, "archive": {"locationRef": {"name": "bucket"}, "backupId": OTHER_ID}});
    let mut world = world(merged(json!({"spec": {"cluster": {"from": from}}}), allowed("theirs")));
    world.step(0);
    let named = |world: &RestoreScenario| world.status().plan.unwrap().backup.unwrap();
    assert_eq!((named(&world).backup_id.as_str(), named(&world).cluster.as_str()), (OTHER_ID, "theirs"));
    let found = json!({"backup": {"backupId": OTHER_ID, "cluster": "theirs"},
        "findings": [{"kind": "AllowedOtherCluster", "message": "words"}]});
    world.reports(found);
    assert_eq!(world.step(10), ["PlanReady"]);
    assert_eq!(named(&world).sha256, SHA);
    let code = world.code();
    assert!(world.step(30).is_empty());
    assert_eq!(world.code(), code, "the plan stays as it is");
    world.set(allowed("others"));
    world.step(40);
    assert_eq!(
        (named(&world).cluster.as_str(), named(&world).sha256.as_str()),
        ("others", ""),
        "another one is asked for"
    );
}

fn merged(mut base: Value, more: Value) -> Value {
    merge(&mut base, more);
    base
}

fn latest_of_bucket() -> RestoreScenario {
    world(json!({"spec": {"cluster": {"from": {"backupRef": null, "latest": {"locationRef": {"name": "bucket"}}}}}}))
}

fn listed_at(second: i64) -> Vec<EtcdBackupLocation> {
    vec![bucket(json!({"status": {"catalog": {"time": at(second).to_string()}}}))]
}

#[test]
fn latest_waits_for_a_listing_that_is_newer_than_the_request() {
    let mut world = RestoreScenario { locations: listed_at(-1), ..latest_of_bucket() };
    world.step(0);
    assert_shown(&world.object(), ExpectedReady::Unknown("Pending"), "new listing of location bucket");
    world.backups.push(good("newer", OTHER_ID, 20, json!({})));
    world.locations = listed_at(1);
    world.step(2);
    assert_eq!(world.status().plan.unwrap().backup.unwrap().backup_id, OTHER_ID);
}

#[test]
fn latest_is_chosen_again_after_a_restore() {
    let mut world = latest_of_bucket();
    world.step(0);
    world.members[0] = master("m1", json!({"detectedRestoreTime": at(50).to_string()}));
    world.step(60);
    assert_eq!(world.status().plan, None);
    world.backups.push(good("newer", OTHER_ID, -20, json!({})));
    world.locations = listed_at(61);
    world.step(62);
    assert_eq!(world.status().plan.unwrap().backup.unwrap().backup_id, OTHER_ID);
}

#[test]
fn latest_is_resolved_once_and_again_only_when_that_backup_is_no_more() {
    let mut world = world(
        json!({"spec": {"cluster": {"from": {"backupRef": null, "latest": {"locationRef": {"name": "bucket"}}}}}}),
    );
    world.step(0);
    world.reports(json!({}));
    world.step(10);
    let code = world.code();
    world.backups.push(good("newer", OTHER_ID, -20, json!({})));
    assert!(world.step(30).is_empty());
    assert_eq!(world.code(), code);
    assert_eq!(pinned_backup(&world.restore).unwrap().backup_id, ID);
    world.backups.remove(0);
    world.step(40);
    assert_eq!(world.status().plan.unwrap().backup.unwrap().backup_id, OTHER_ID);
    assert_shown(&world.object(), ExpectedReady::Unknown("Planning"), "");
    assert_eq!(world.assigned().1, 2);
}

#[test]
fn a_plan_waits_for_an_agent_and_goes_to_another_when_one_is_silent_or_fails() {
    let mut world = world(json!({}));
    let all = std::mem::take(&mut world.members);
    world.step(0);
    assert_shown(&world.object(), ExpectedReady::Unknown("NoHealthyMember"), "no agent has reported");
    world.members = all;
    world.step(1);
    assert_eq!(world.assigned(), ("m2".into(), 1, Task::Plan));
    world.unchanged_for = crate::SILENCE;
    world.step(100);
    assert_eq!(world.assigned(), ("m3".into(), 2, Task::Plan));
    world.agent_says(Some(json!({"error": {"reason": "LocationUnavailable", "message": "503"}})));
    world.step(110);
    assert_shown(&world.object(), ExpectedReady::Troubled("LocationUnavailable"), "503");
    assert_eq!(world.assigned().1, 2);
    world.unchanged_for = Duration::from_secs(30);
    let told = world.step(140);
    assert!(told.is_empty());
    assert_eq!(world.assigned(), ("m2".into(), 3, Task::Plan));
    // What no other node does better is shown as such, and tried all the same: it may be mended elsewhere.
    world.agent_says(Some(json!({"error": {"reason": "AccessDenied", "message": "no key"}})));
    world.step(150);
    assert_shown(&world.object(), ExpectedReady::Failed("AccessDenied"), "no key");
    assert!(!shows(&world.object(), "Failed"));
    world.unchanged_for = Duration::from_secs(60);
    world.step(210);
    assert_eq!(world.assigned().1, 4);
    // An answer that is none, and one on another backup.
    for answer in [json!({}), json!({"plan": report(json!({"backup": {"backupId": OTHER_ID}}))})] {
        world.agent_says(Some(answer));
        world.step(220);
        assert_shown(&world.object(), ExpectedReady::Troubled("SnapshotFailed"), "returned no plan");
    }
}

/// What stands in the way, and the words that say what to do.
#[test]
fn each_finding_of_the_operator_is_told_by_its_kind() {
    type RestoreScenarioChange = fn(&mut RestoreScenario);
    let blockers: Vec<(&str, &str, RestoreScenarioChange)> = vec![
        ("AgentSilent", "m3 is not reporting", |world| world.members[2].unchanged_for = crate::SILENCE),
        ("MasterUnable", "m3: it is a mount point", |world| {
            world.members[2] = master("m3", json!({"restoreObstacle": "it is a mount point"}));
        }),
        ("UnknownMember", "member m3 (https://10.0.0.3:2380)", |world| drop(world.members.pop())),
        ("LostMasterAnswers", "m3 is listed in spec.cluster.lost", |world| {
            world.set(json!({"spec": {"cluster": {"lost": ["m3"]}}}))
        }),
        ("UnknownMember", "m9 is listed as lost, but has no member", |world| {
            world.set(json!({"spec": {"cluster": {"lost": ["m9"]}}}));
        }),
        ("LostQuorum", "2 of 3 members", |world| {
            world.set(json!({"spec": {"cluster": {"lost": ["m1", "m3"]}}}));
            world.members.truncate(2);
            world.members.remove(0);
        }),
        ("VersionMismatch", "different minor versions of etcd (3.5, 3.6)", |world| {
            world.members[2] = master("m3", json!({"version": "3.5.16", "toolVersions": {"3.5": "3.5.16"}}));
        }),
        ("VersionMismatch", "no etcdutl of that minor version", |world| {
            world.members[2] = master("m3", json!({"toolVersions": {"3.6": null, "3.5": "3.5.16"}}));
        }),
        ("VersionMismatch", "etcd version on m3 is unknown", |world| {
            world.members[2] = master("m3", json!({"version": null}));
        }),
        ("NoRoom", "m3: etcd's data volume needs 2036Mi", |world| {
            world.members[2] = master("m3", json!({"freeBytes": {"dataDir": 2_000_000_000}}));
        }),
        ("CannotCoordinate", "is ReadOnly", |world| {
            world.locations = vec![bucket(json!({"spec": {"accessMode": "ReadOnly"}}))];
        }),
        ("CannotCoordinate", "is not verified to support conditional writes", |world| {
            world.locations = vec![bucket(json!({"status": {"conditionalWrites": null}}))];
        }),
        ("CannotCoordinate", "is not writable", |world| {
            world.locations = vec![bucket(json!({"status": {"conditions": []}}))];
        }),
        (
            "CannotCoordinate",
            "location marks, through which the nodes coordinate the restore, does not exist",
            |world| {
                world.set(json!({"spec": {"cluster": {"coordinationRef": {"name": "marks"}}}}));
            },
        ),
        ("NeedsApi", "m3: no mount on the host", |world| {
            let unreachable =
                json!([{"name": "bucket", "message": "no mount on the host"}, {"name": "other", "message": "-"}]);
            world.members[2] = master("m3", json!({"unreachableLocations": unreachable}));
        }),
        ("AnotherRestore", "restore other is in progress", |world| {
            let mut other = RestoreScenario::ordered().restore;
            other.metadata.name = Some("other".into());
            world.others = vec![other];
        }),
    ];
    for (kind, words, change) in blockers {
        let mut world = world(json!({}));
        change(&mut world);
        world.step(0);
        world.reports(json!({}));
        assert_eq!(world.step(10), ["PlanRefused"], "{kind}: {words}");
        assert_shown(&world.object(), ExpectedReady::Failed("PlanRefused"), words);
        assert!(shows(&world.object(), "Failed") && !shows(&world.object(), "PlanReady"));
        let plan = world.status().plan.unwrap();
        assert!(
            plan.blockers.iter().any(|line| line.starts_with(&format!("{kind}: ")) && line.contains(words)),
            "{plan:?}"
        );
        // Nothing helps but mending it.
        let assigned = world.assigned();
        world.set(json!({"spec": {"approval": world.code()}}));
        assert!(world.step(20).is_empty());
        assert_eq!(world.assigned(), assigned);
        assert!(!shows(&world.object(), "Approved"));
    }
}

#[test]
fn what_the_agent_found_blocks_or_warns_as_its_kind_does() {
    let found = |kind: &str| json!({"findings": [{"kind": kind, "message": "words of the agent"}]});
    for (more, blocks) in [
        (found("OtherCluster"), true),
        (found("HeardOfInTenYears"), true),
        (found("KeysDiffer"), false),
        (json!({"members": [{"name": "m1", "peerURLs": ["https://10.0.0.1:2380"], "isLearner": true}]}), true),
        (json!({"members": [{"name": "m1", "peerURLs": ["a", "b"]}]}), true),
        (json!({"members": [{"name": "", "peerURLs": ["https://10.0.0.1:2380"]}]}), true),
        (json!({"etcdVersion": "3.5.16"}), false),
        (json!({"etcdVersion": "3.7.0"}), true),
        (json!({"etcdVersion": "3.4.30"}), true),
        (json!({"etcdVersion": ""}), true),
        (json!({"persistentVolumes": {"missingAfter": ["pv-a"], "reappear": []}}), false),
    ] {
        let mut world = world(json!({}));
        world.step(0);
        world.reports(more.clone());
        assert_eq!(world.step(10), [if blocks { "PlanRefused" } else { "PlanReady" }], "{more}");
        let plan = world.status().plan.unwrap();
        assert!(plan.warnings.iter().any(|line| line.starts_with("Volumes: persistent volumes are not restored")));
    }
    let mut workers = world(json!({"spec": {"cluster": {"restartKubelets": "All"}}}));
    workers.step(0);
    workers.reports(json!({}));
    assert_eq!(workers.step(10), ["PlanReady"]);
    assert!(workers.status().plan.unwrap().warnings.iter().any(|line| line.starts_with("WorkersByHand: ")));
    workers = world(json!({"spec": {"cluster": {"restartKubelets": "All"}}}));
    workers.may_restart_workers = true;
    workers.step(0);
    workers.reports(json!({}));
    assert_eq!(workers.step(10), ["PlanReady"]);
    assert!(!workers.status().plan.unwrap().warnings.iter().any(|line| line.starts_with("WorkersByHand: ")));
    let mut warned = world(json!({"spec": {"cluster": {"safetyBackup": "Skip"}}}));
    warned.backups = vec![good("b", ID, 86_400, json!({}))];
    warned.step(0);
    warned.reports(json!({"backup": {"time": at(-86_400).to_string()}}));
    assert_eq!(warned.step(10), ["PlanReady"]);
    assert_shown(
        &warned.object(),
        ExpectedReady::Unknown("AwaitingApproval"),
        "Note the warnings: NoSafetyBackup, OldBackup, Volumes",
    );
}

#[test]
fn a_lost_master_takes_no_part_and_is_known_by_its_member() {
    let mut world = world(json!({"spec": {"cluster": {"lost": ["m3"]}}}));
    // An EtcdMember of a node that is gone for good, and one of another name.
    world.members[2] = master("m3", json!({"name": "etcd2"}));
    world.members[2].unchanged_for = Duration::from_secs(9_000);
    world.step(0);
    let member = |name: &str, last: u8| json!({"name": name, "peerURLs": [format!("https://10.0.0.{last}:2380")]});
    world.reports(json!({"members": [member("m1", 1), member("m2", 2), member("etcd2", 3)]}));
    assert_eq!(world.step(10), ["PlanReady"]);
    let plan = world.status().plan.unwrap();
    assert_eq!(plan.members.len(), 2);
    assert_eq!((plan.lost[0].node_name.as_str(), plan.lost[0].name.as_str()), ("m3", "etcd2"));
    assert_shown(&world.object(), ExpectedReady::Unknown("AwaitingApproval"), "(lost nodes left out: 1)");
    // Kublr's way: another machine serves under its name.
    world.members.push(master("m4", json!({"name": "etcd2"})));
    assert_eq!(world.step(20), ["PlanRefused"]);
    assert_shown(&world.object(), ExpectedReady::Failed("PlanRefused"), "LostMasterAnswers");
}

#[test]
fn a_plan_with_blockers_is_made_again_ever_more_seldom_and_shown_meanwhile() {
    let mut world = world(json!({}));
    world.step(0);
    let found = json!({"findings": [{"kind": "OtherCluster", "message": "words"}]});
    world.reports(found.clone());
    assert_eq!(world.step(10), ["PlanRefused"]);
    let shown = world.object();
    world.unchanged_for = Duration::from_secs(59);
    assert!(world.step(69).is_empty());
    assert_eq!(world.assigned().1, 1);
    world.unchanged_for = Duration::from_secs(60);
    assert!(world.step(70).is_empty());
    assert_eq!(world.assigned().1, 2);
    let conditions = |object: &Value| object["status"]["conditions"].clone();
    assert_eq!(conditions(&world.object()), conditions(&shown), "as before, while it is made again");
    world.agent_says(None);
    assert!(world.step(75).is_empty());
    world.reports(found);
    assert!(world.step(80).is_empty(), "the same is not told again");
    assert_eq!(conditions(&world.object()), conditions(&shown));
    world.unchanged_for = Duration::from_secs(599);
    assert!(world.step(90_000).is_empty());
    assert_eq!(world.assigned().1, 2);
    world.unchanged_for = Duration::from_secs(600);
    world.step(90_001);
    assert_eq!(world.assigned().1, 3);
    world.reports(json!({}));
    assert!(world.step(90_010).contains(&"PlanReady"));
    assert!(!shows(&world.object(), "Failed"));
}

/// What was approved while something else was shown starts nothing later.
#[test]
fn a_code_never_comes_back() {
    let mut world = RestoreScenario::planned();
    let first = world.code();
    world.members[2].unchanged_for = crate::SILENCE;
    assert_eq!(world.step(100), ["PlanRefused"]);
    assert_shown(&world.object(), ExpectedReady::Failed("PlanRefused"), "AgentSilent");
    world.set(json!({"spec": {"approval": first}}));
    assert!(world.step(110).is_empty());
    world.members[2].unchanged_for = Duration::ZERO;
    assert!(world.step(120).is_empty());
    assert_eq!(world.assigned(), ("m2".into(), 2, Task::Plan), "made anew, and not ordered");
    world.reports(json!({}));
    assert_eq!(world.step(130), ["PlanReady"]);
    assert_ne!(world.code(), first);
    assert_shown(&world.object(), ExpectedReady::Unknown("AwaitingApproval"), "the restore does not start");
}

#[test]
fn a_plan_whose_versions_or_warnings_change_is_another_one() {
    // A master was upgraded; the backup is a day old by now.
    for (version, second) in [("3.6.6", 20), ("3.6.5", 86_400)] {
        let mut world = RestoreScenario::planned();
        let (first, shown) = (world.code(), world.object());
        world.members[0] = master("m1", json!({"version": version, "isLeader": true}));
        assert!(world.step(second).is_empty());
        assert_eq!(world.assigned().1, 2);
        assert_shown(&world.object(), ExpectedReady::Unknown("Planning"), "is out of date");
        assert_eq!(world.object()["status"]["plan"], shown["status"]["plan"]);
        world.set(json!({"spec": {"approval": first}}));
        world.step(second + 10);
        assert_eq!(world.assigned().2, Task::Plan, "what it was approved for is no more");
        world.reports(json!({}));
        assert_eq!(world.step(second + 20), ["PlanReady"]);
        assert_ne!(world.code(), first);
    }
}

#[test]
fn the_figures_of_a_plan_are_frozen() {
    let mut world = RestoreScenario::planned();
    let plan = world.status().plan;
    let mut again = world.clone();
    again.reports(json!({"revision": 9_999, "sizeBytes": 7}));
    again.step(50);
    assert_eq!(again.status().plan, plan);
    world.members[0] = master("m1", json!({"revision": 77, "isLeader": true}));
    world.step(60);
    assert_eq!(world.status().plan, plan);
}

#[test]
fn the_order_goes_to_the_planner_or_to_another_when_that_is_silent() {
    let mut world = RestoreScenario::planned();
    world.set(json!({"spec": {"approval": world.code()}}));
    // It does not take part, so that its silence blocks nothing: only so can it be silent here.
    world.restore.status.as_mut().unwrap().assignment.as_mut().unwrap().node_name = NodeName("m9".into());
    world.reports(json!({}));
    world.step(20);
    assert_eq!(world.assigned(), ("m2".into(), 2, Task::Order));
}

/// As in data that was put back: the plan of then, and the approval that GitOps applies again.
#[test]
fn nothing_is_ordered_before_an_agent_has_written_again() {
    let mut world = RestoreScenario::planned();
    world.heard = Some(15);
    world.set(json!({"spec": {"approval": world.code()}}));
    assert!(world.step(9_000).is_empty());
    assert_shown(&world.object(), ExpectedReady::Unknown("AgentUnavailable"), "waiting for a new heartbeat");
    assert_eq!(world.assigned().2, Task::Plan);
    let mut again = world.clone();
    again.heard = Some(8_990);
    assert_eq!(again.step(9_010), ["RestoreApproved"]);
    world.heard = Some(8_990);
    world.tell(0, "Restored", json!({"ref": "another", "time": at(8_900).to_string()}));
    assert_eq!(world.step(9_010), ["RestoreFailed"]);
    assert_shown(&world.object(), ExpectedReady::Failed("Superseded"), "");
}

#[test]
fn a_plan_of_nobody_cannot_be_approved() {
    let mut world = world(json!({}));
    world.step(0);
    world.reports(json!({"members": []}));
    assert_eq!(world.step(10), ["PlanRefused"]);
    assert_shown(&world.object(), ExpectedReady::Failed("PlanRefused"), "none of etcd's members can take part");
}

#[test]
fn the_nonce_is_of_this_object_and_of_this_report() {
    let assignment = |attempt: i32, second: i64| -> Assignment {
        serde_json::from_value(
            json!({"nodeName": "m1", "attempt": attempt, "task": "Plan", "time": at(second).to_string()}),
        )
        .unwrap()
    };
    let nonce = composing::nonce;
    let first = nonce("uid", &assignment(1, 0));
    // sha256("uid/1/2026-11-24T12:00:00Z")
    assert_eq!(first.len(), 16);
    for other in [nonce("uie", &assignment(1, 0)), nonce("uid", &assignment(2, 0)), nonce("uid", &assignment(1, 1))] {
        assert_ne!(other, first);
    }
}

/// What happens around a restore, one after the other.
#[derive(Clone, Debug)]
enum SimulatedRestoreEvent {
    Pass(i64),
    Work,
    Report(u8),
    Order,
    Error(Reason),
    Approve(bool),
    Cancel,
    Raise,
    Silent(usize, bool),
    Place(u8),
    Backups(u8),
    Steps(u8),
    Tell(usize, u8),
}

fn happenings() -> impl Strategy<Value = Vec<SimulatedRestoreEvent>> {
    let one = prop_oneof![
        3 => (1..400_i64).prop_map(SimulatedRestoreEvent::Pass),
        1 => Just(SimulatedRestoreEvent::Work),
        6 => (0..4_u8).prop_map(SimulatedRestoreEvent::Report),
        2 => Just(SimulatedRestoreEvent::Order),
        1 => prop::sample::select(Reason::ALL.to_vec()).prop_map(SimulatedRestoreEvent::Error),
        5 => any::<bool>().prop_map(SimulatedRestoreEvent::Approve),
        1 => Just(SimulatedRestoreEvent::Cancel),
        1 => Just(SimulatedRestoreEvent::Raise),
        2 => (0..3_usize, any::<bool>()).prop_map(|(which, is)| SimulatedRestoreEvent::Silent(which, is)),
        1 => (0..3_u8).prop_map(SimulatedRestoreEvent::Place),
        1 => (0..3_u8).prop_map(SimulatedRestoreEvent::Backups),
        1 => (0..10_u8).prop_map(SimulatedRestoreEvent::Steps),
        1 => (0..3_usize, 0..4_u8).prop_map(|(which, what)| SimulatedRestoreEvent::Tell(which, what)),
    ];
    prop::collection::vec(one, 1..50)
}

fn happen(world: &mut RestoreScenario, happening: &SimulatedRestoreEvent, second: &mut i64) {
    let task = world.status().assignment.map(|assignment| assignment.task);
    match happening {
        SimulatedRestoreEvent::Pass(seconds) => {
            *second += seconds;
            world.unchanged_for += Duration::from_secs(seconds.unsigned_abs());
        }
        SimulatedRestoreEvent::Work => world.agent_says(None),
        SimulatedRestoreEvent::Report(which) if task == Some(Task::Plan) => world.reports(match which {
            0 => json!({"findings": [{"kind": "OtherCluster", "message": "words"}]}),
            1 => json!({"findings": [{"kind": "KeysDiffer", "message": "words"}]}),
            _ => json!({}),
        }),
        SimulatedRestoreEvent::Order if task == Some(Task::Order) => {
            world.agent_says(Some(json!({"order": {"restoreId": "0123456789abcdef0123", "bumpTo": 7}})));
        }
        SimulatedRestoreEvent::Report(_) | SimulatedRestoreEvent::Order => {}
        SimulatedRestoreEvent::Error(reason) => {
            world.agent_says(Some(json!({"error": {"reason": reason.as_str(), "message": "words"}})));
        }
        SimulatedRestoreEvent::Approve(rightly) => {
            let code = world.status().plan.and_then(|plan| plan.approval_code).filter(|_| *rightly);
            world.set(json!({"spec": {"approval": code.unwrap_or_else(|| "0000-0000".into())}}));
        }
        SimulatedRestoreEvent::Cancel => world.set(json!({"spec": {"cancel": true}})),
        SimulatedRestoreEvent::Raise => {
            let attempt = world.restore.spec.attempt + 1;
            world.set(json!({"spec": {"attempt": attempt, "cancel": false}}));
        }
        SimulatedRestoreEvent::Silent(which, is) => {
            world.members[*which].unchanged_for = if *is { crate::SILENCE } else { Duration::ZERO };
        }
        SimulatedRestoreEvent::Place(which) => {
            world.locations = match which {
                0 => vec![],
                1 => vec![bucket(json!({"spec": {"accessMode": "ReadOnly"}}))],
                _ => vec![bucket(json!({}))],
            }
        }
        SimulatedRestoreEvent::Backups(which) => {
            world.backups = match which {
                0 => vec![],
                1 => vec![good("b", ID, 90_000, json!({}))],
                _ => vec![good("b", ID, 1_800, json!({}))],
            }
        }
        SimulatedRestoreEvent::Steps(step) => world.steps(&[("m1", &format!("{step}/10 Step"))], *second),
        SimulatedRestoreEvent::Tell(which, what) => {
            let attempt = world.restore.spec.attempt;
            let time = json!({"time": at(*second).to_string(), "attempt": attempt});
            match what {
                0 => world.tell(*which, "Restored", time),
                1 => world.tell(*which, "RolledBack", time),
                2 => world.tell(*which, "Restored", merged(time, json!({"ref": "another"}))),
                _ => world.members[*which] = master(&format!("m{}", which + 1), json!({})),
            }
        }
    }
}

proptest! {
    #[test]
    fn whatever_happens_nothing_is_ordered_that_was_not_approved_and_nothing_twice(happenings in happenings()) {
        let mut world = world(json!({}));
        let mut second = 0;
        let mut orders = std::collections::BTreeSet::new();
        for happening in &happenings {
            happen(&mut world, happening, &mut second);
            let before = world.status();
            let shown = before.plan.clone().unwrap_or_default();
            let told = world.members.iter().any(|seen| {
                let last = seen.member.status.as_ref().and_then(|status| status.facts.last_restore.as_ref());
                last.is_some_and(|last| last.ref_ == "r" && Some(last.attempt) == before.attempt)
            });
            let had_ended = has_ended(&world.restore) || (told && before.attempt == Some(world.restore.spec.attempt));
            let decision = world.decide(second);
            let after = decision.status.clone();
            if after.assignment != before.assignment {
                prop_assert!(!had_ended, "an object with an outcome is never assigned anything");
                let assignment = after.assignment.clone().unwrap();
                let last = before.assignment.as_ref().map_or(0, |before| before.attempt);
                prop_assert!(assignment.attempt > last);
                if assignment.task == Task::Order {
                    let plan = after.plan.clone().unwrap();
                    prop_assert!(plan.blockers.is_empty() && plan.approval_code.is_some());
                    prop_assert_eq!(&plan.approval_code, &shown.approval_code, "as it was shown");
                    prop_assert_eq!(Some(&world.restore.spec.approval), plan.approval_code.as_ref());
                    prop_assert!(!world.restore.spec.cancel);
                    prop_assert!(orders.insert(after.attempt), "one order for each attempt");
                }
            }
            prop_assert!(after.attempt.is_none_or(|attempt| attempt <= world.restore.spec.attempt));
            world.restore.status = Some(EtcdRestoreStatus { execution: before.execution.clone(),
                nodes: before.nodes.clone(), ..after.clone() });
            if after.assignment != before.assignment {
                world.unchanged_for = Duration::ZERO;
            }
            assert_sound(&world.object());
            world.assert_code();
        }
    }
}

/// What people are told; each row is as shown here, and there is no other.
const DOCUMENTED: &str = include_str!("../../../docs/restore-situations.md");

#[test]
fn every_row_of_the_page_is_as_shown() {
    let mut rows: Vec<(&str, RestoreScenario, Option<&str>, ExpectedReady)> = Vec::new();
    let mut at_second = |situation, mut world: RestoreScenario, second: i64, marker, show| {
        world.step(second);
        rows.push((situation, world, marker, show));
    };
    let (reconciling, stalled, failed) = (Some("Reconciling"), Some("Stalled"), Some("Failed"));
    let mut missing = world(json!({}));
    missing.backups.clear();
    at_second(
        "backup not found, in the first minute",
        missing.clone(),
        0,
        reconciling,
        ExpectedReady::Troubled("ArchiveMissing"),
    );
    missing.step(0);
    at_second("backup not found after a minute", missing, 60, stalled, ExpectedReady::Failed("ArchiveMissing"));
    let mut nowhere = world(json!({}));
    nowhere.locations.clear();
    nowhere.step(0);
    at_second("location not found after a minute", nowhere, 60, stalled, ExpectedReady::Failed("LocationMissing"));
    let mut unfinished = world(json!({}));
    unfinished.backups = vec![backup(json!({}))];
    at_second("backup is still running", unfinished, 0, reconciling, ExpectedReady::Unknown("Pending"));
    let mut alone = world(json!({}));
    alone.members.clear();
    at_second("no agent responds", alone, 0, reconciling, ExpectedReady::Unknown("NoHealthyMember"));
    let mut planning = world(json!({}));
    planning.step(0);
    at_second("planning is in progress", planning.clone(), 1, reconciling, ExpectedReady::Unknown("Planning"));
    for (situation, reason, marker, show) in [
        (
            "planning failed with a temporary error",
            "LocationUnavailable",
            reconciling,
            ExpectedReady::Troubled("LocationUnavailable"),
        ),
        (
            "planning failed with an error that you must fix",
            "AccessDenied",
            stalled,
            ExpectedReady::Failed("AccessDenied"),
        ),
    ] {
        let mut trying = planning.clone();
        trying.agent_says(Some(json!({"error": {"reason": reason, "message": "no"}})));
        at_second(situation, trying, 1, marker, show);
    }
    planning.reports(json!({"findings": [{"kind": "OtherCluster", "message": "words"}]}));
    at_second("plan has blockers", planning, 1, failed, ExpectedReady::Failed("PlanRefused"));
    let awaiting = ExpectedReady::Unknown("AwaitingApproval");
    at_second("plan is waiting for approval", RestoreScenario::planned(), 20, Some("PlanReady"), awaiting);
    let mut wrong = RestoreScenario::planned();
    wrong.set(json!({"spec": {"approval": "0000-0000"}}));
    at_second("approval code does not match the current plan", wrong, 20, Some("PlanReady"), awaiting);
    at_second(
        "restore is running",
        RestoreScenario::ordered(),
        30,
        Some("Approved"),
        ExpectedReady::Unknown("Running"),
    );
    let mut cancelled = RestoreScenario::planned();
    cancelled.set(json!({"spec": {"cancel": true}}));
    at_second("restore was cancelled before it started", cancelled, 20, failed, ExpectedReady::Failed("Cancelled"));
    let mut unwritten = RestoreScenario::ordered();
    unwritten.agent_says(Some(json!({"error": {"reason": "LocationUnavailable", "message": "no"}})));
    at_second(
        "restore request could not be written",
        unwritten,
        30,
        failed,
        ExpectedReady::Failed("LocationUnavailable"),
    );
    at_second(
        "no node reported the outcome in time",
        RestoreScenario::ordered(),
        90_000,
        failed,
        ExpectedReady::Failed("DeadlineExceeded"),
    );
    for (situation, outcome, spec, marker, show) in [
        ("restore succeeded", "Restored", Value::Null, Some("Complete"), ExpectedReady::Current("Restored")),
        ("restore was rolled back", "RolledBack", Value::Null, Some("RolledBack"), ExpectedReady::Failed("RolledBack")),
        (
            "restore with this name has already run",
            "Restored",
            json!(r#"{"cluster":{"from":{}}}"#),
            failed,
            ExpectedReady::Failed("AlreadyRestored"),
        ),
    ] {
        let mut ended = world(json!({}));
        ended.tell(0, outcome, json!({"spec": spec}));
        at_second(situation, ended, 30, marker, show);
    }
    let mut before = RestoreScenario::planned();
    before.tell(0, "Restored", json!({"ref": "another"}));
    at_second("request is older than the last restore", before, 2_000, failed, ExpectedReady::Failed("Superseded"));
    let mut blocked = one_member();
    blocked.step(0);
    blocked.agent_says(Some(member_report(json!([{"kind": "NoQuorum", "message": "words"}]))));
    at_second(
        "member repair: the other members have no quorum",
        blocked,
        10,
        failed,
        ExpectedReady::Failed("PlanRefused"),
    );
    at_second(
        "member repair is waiting for approval",
        RestoreScenario::member_planned(),
        20,
        Some("PlanReady"),
        awaiting,
    );
    at_second(
        "member repair is running",
        RestoreScenario::member_begun(),
        30,
        Some("Approved"),
        ExpectedReady::Unknown("Running"),
    );
    for (situation, rejoined, marker, show) in [
        ("member repair succeeded", true, Some("Complete"), ExpectedReady::Current("Restored")),
        ("member repair was rolled back", false, Some("RolledBack"), ExpectedReady::Failed("RolledBack")),
    ] {
        let mut ended = RestoreScenario::member_begun();
        ended.agent_says(Some(json!({"ended": {"restoreId": "01", "rejoined": rejoined, "message": "words"}})));
        at_second(situation, ended, 30, marker, show);
    }

    let documented: Vec<&str> =
        DOCUMENTED.lines().filter(|line| line.starts_with("| ") && !line.starts_with("| situation")).collect();
    assert_eq!(documented.len(), rows.len());
    for ((situation, world, marker, show), row) in rows.into_iter().zip(documented) {
        assert_shown(&world.object(), show, "");
        let marker = marker.unwrap();
        assert!(shows(&world.object(), marker), "{situation}: {marker}");
        let (ready, kstatus) = match show {
            ExpectedReady::Current(reason) => (format!("True/{reason}"), "Current"),
            ExpectedReady::Unknown(reason) => (format!("Unknown/{reason}"), "InProgress"),
            ExpectedReady::Troubled(reason) => (format!("False/{reason}"), "InProgress"),
            ExpectedReady::Failed(reason) => (format!("False/{reason}"), "Failed"),
        };
        let expected = format!("| {situation} | {ready} | {marker} | {kstatus} | ");
        assert!(row.starts_with(&expected), "{expected:?} is not how this begins: {row}");
    }
}

#[path = "restore/after_tests.rs"]
mod after;
