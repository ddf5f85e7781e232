//! The restart of workers' kubelets after a restore, where it was asked for and the operator may do it: one after
//! another in the order of their names, each by a pod of its own, and none after the first that does not come back.
//!
//! Whose turn it is stands in the status before a pod is made. A pod that is made twice does no harm: it looks on its
//! worker whether the kubelet was started since the restore. So an object that is made again, by the operator or by
//! others, restarts nothing twice.

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use lifeboat_crds::event::EventReason;
use lifeboat_crds::member::LastRestore;
use lifeboat_crds::restore::{KubeletRestarts, RestartKubelets};
use lifeboat_crds::{ConditionStatus, ConditionType, EtcdRestoreStatus, NodeName, Time};

use super::composing::short_digest;
use super::leases::{MOST_NAMED, NodeLease, leases_of_workers};
use super::{ObservedRestore, RestoreEvaluation, RestoreTarget};
use crate::after;
use crate::conditions::condition_since;
use crate::event::EventDraft;

/// Between looks at the one whose turn it is.
pub(super) const LOOK: Duration = Duration::from_secs(5);
/// Longest turn: an image is pulled, the kubelet restarted, and the node Ready again. The chart gives the pod as long.
const TURN: SignedDuration = SignedDuration::from_mins(10);
/// Kubelets ask for the API server again within half a minute: nobody is passed over before.
const FIRST_WORD: SignedDuration = SignedDuration::from_secs(60);
/// A kubelet writes its lease when it starts and then every ten seconds: by the second time it has told whether its
/// node is Ready.
const STEADY: SignedDuration = SignedDuration::from_secs(5);
/// The end of a restore that is older is no reason to restart anything: its object was made anew, long afterwards.
const RECENT: SignedDuration = SignedDuration::from_hours(1);
/// Longest words of a problem; the schema takes 1,024 characters.
const LONGEST: usize = 900;

/// What is seen of the worker whose turn it is, or comes next, and of the pods of its restore.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObservedWorker {
    pub node: NodeName,
    /// Whether its node is Ready.
    pub is_ready: bool,
    /// All pods that restart kubelets for this restore, this worker's or others'.
    pub pods: Vec<ObservedKubeletPod>,
}

/// A pod that restarts a kubelet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObservedKubeletPod {
    pub name: String,
    /// The worker it is on.
    pub node: NodeName,
    pub standing: KubeletPodState,
}

/// How such a pod is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KubeletPodState {
    /// It has not ended; what it waits for, in words.
    Waiting(String),
    /// It ended then: the kubelet was restarted, or had been started since the restore.
    Succeeded(Timestamp),
    /// It ended without that; why, in words.
    Failed(String),
}

/// What is to be done with these pods.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KubeletPodChanges {
    /// To be made, where there is none of its name.
    pub create: Option<KubeletPod>,
    /// Names of those that nobody needs any more.
    pub remove: Vec<String>,
}

/// A pod that is to restart a kubelet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KubeletPod {
    /// Its name, the same for the same worker and restore.
    pub name: String,
    pub node: NodeName,
    pub restore_id: String,
    /// A kubelet that was started since is left alone.
    pub unless_since: Timestamp,
}

/// The restarts of a restore, while they are under way.
pub(super) fn under_way(status: &EtcdRestoreStatus) -> Option<&KubeletRestarts> {
    status.workers.as_ref()?.restarts.as_ref().filter(|restarts| restarts.completion_time.is_none())
}

/// The worker that is to be looked at for a restore: the one whose turn it is, or the next one.
pub fn worker_to_observe(observed: &ObservedRestore<'_>) -> Option<NodeName> {
    let restarts = under_way(observed.restore.status.as_ref()?).filter(|_| observed.may_restart_workers)?;
    if let Some((node, _)) = turn_of(restarts) {
        return Some(node.clone());
    }
    next_of(&leases_of_workers(observed)?, restarts).map(|lease| lease.node.clone())
}

/// Whose turn it is, and since when.
fn turn_of(restarts: &KubeletRestarts) -> Option<(&NodeName, Timestamp)> {
    Some((restarts.node_name.as_ref()?, restarts.start_time.as_ref()?.0))
}

/// The worker after the last one that had its turn.
fn next_of<'o>(workers: &[&'o NodeLease], restarts: &KubeletRestarts) -> Option<&'o NodeLease> {
    let last = restarts.node_name.as_ref();
    workers.iter().copied().find(|lease| last.is_none_or(|last| lease.node > *last))
}

/// What is known when it is decided how the restarts go on.
struct KubeletRestartInput<'o> {
    /// In the order of their names.
    workers: Vec<&'o NodeLease>,
    /// When the restore ended.
    ended: Timestamp,
    seen: Option<&'o ObservedWorker>,
    now: Timestamp,
}

impl KubeletRestartInput<'_> {
    fn go_on(&self, restarts: &KubeletRestarts) -> KubeletRestarts {
        match turn_of(restarts) {
            Some((node, since)) => self.judge(restarts, node, since),
            None => self.begin_next(restarts),
        }
    }

    /// What has become of the one whose turn it is.
    fn judge(&self, restarts: &KubeletRestarts, node: &NodeName, since: Timestamp) -> KubeletRestarts {
        let seen = self.seen.filter(|seen| seen.node == *node);
        let pod = seen.and_then(|seen| seen.pods.iter().find(|pod| pod.node == *node));
        let why = match pod.map(|pod| &pod.standing) {
            Some(KubeletPodState::Succeeded(at)) if self.is_back(node, *at) => {
                let restarted = restarts.restarted.saturating_add(1);
                return self.pass_on(KubeletRestarts { restarted, start_time: None, ..restarts.clone() });
            }
            Some(KubeletPodState::Failed(words)) => return stopped(restarts, words, self.now),
            Some(KubeletPodState::Succeeded(_)) => {
                "its kubelet was restarted, but has not renewed its lease since, or the node is not Ready".to_owned()
            }
            Some(KubeletPodState::Waiting(words)) => {
                format!("the pod that restarts its kubelet has not finished: {words}")
            }
            None => "the pod that should restart its kubelet was not found; check the operator's log".to_owned(),
        };
        if self.now < after(since, TURN) { restarts.clone() } else { stopped(restarts, &why, self.now) }
    }

    /// Whether a worker lives on after a pod that ended at a time; both are by the worker's own clock.
    fn is_back(&self, node: &NodeName, at: Timestamp) -> bool {
        let writes = |lease: &&NodeLease| lease.node == *node && lease.is_renewed_since(after(at, STEADY));
        self.workers.iter().any(writes) && self.is_ready(node)
    }

    fn is_ready(&self, node: &NodeName) -> bool {
        self.seen.is_some_and(|seen| seen.node == *node && seen.is_ready)
    }

    /// Gives the next one its turn, or passes it over: where no kubelet answers no pod could run, and one that was sick
    /// before would stop the others for nothing.
    fn begin_next(&self, restarts: &KubeletRestarts) -> KubeletRestarts {
        let Some(next) = next_of(&self.workers, restarts) else { return self.pass_on(restarts.clone()) };
        let node_name = Some(next.node.clone());
        if next.is_renewed_since(self.ended) && self.is_ready(&next.node) {
            return KubeletRestarts { node_name, start_time: Some(Time(self.now)), ..restarts.clone() };
        }
        let is_looked_at = self.seen.is_some_and(|seen| seen.node == next.node);
        if !is_looked_at && self.now >= after(self.ended, RECENT) {
            let why = format!("cannot read the state of node {}; check the operator's log", next.node);
            return stopped(restarts, &why, self.now);
        }
        if !is_looked_at || self.now < after(self.ended, FIRST_WORD) {
            return restarts.clone();
        }
        let mut skipped = restarts.skipped.clone();
        skipped.push(next.node.clone());
        skipped.truncate(MOST_NAMED);
        self.pass_on(KubeletRestarts { node_name, skipped, ..restarts.clone() })
    }

    /// Ends where nobody is left.
    fn pass_on(&self, restarts: KubeletRestarts) -> KubeletRestarts {
        let is_last = next_of(&self.workers, &restarts).is_none();
        KubeletRestarts { completion_time: is_last.then_some(Time(self.now)), ..restarts }
    }
}

/// Over before everybody had a turn.
fn stopped(restarts: &KubeletRestarts, why: &str, now: Timestamp) -> KubeletRestarts {
    let problem = Some(why.chars().take(LONGEST).collect());
    KubeletRestarts { start_time: None, completion_time: Some(Time(now)), problem, ..restarts.clone() }
}

impl RestoreEvaluation<'_> {
    /// Has the kubelets restarted because of an end that is shown for the first time.
    pub(super) fn begin_restarts(&mut self, ended: Option<Timestamp>) {
        let RestoreTarget::Cluster(request) = self.asked else { return };
        let is_asked = request.restart_kubelets == RestartKubelets::All;
        let is_recent = ended.is_some_and(|ended| self.now < after(ended, RECENT));
        if is_asked && is_recent && self.observed.may_restart_workers {
            self.status.workers.get_or_insert_default().restarts = Some(KubeletRestarts::default());
        }
    }

    /// Goes on with that, where it is under way.
    pub(super) fn continue_restarts(&mut self, ended: Timestamp) {
        if !self.observed.may_restart_workers {
            self.leave_restarts(
                "the operator is no longer allowed to restart kubelets (workers.restart.enabled in the chart's values)",
            );
        }
        self.yield_restarts();
        let Some(before) = under_way(&self.status).cloned() else { return };
        // Data of an older time may just have been put back, in which this was under way.
        let Some(workers) = leases_of_workers(self.observed).filter(|_| self.is_heard()) else { return };
        let scene = KubeletRestartInput { workers, ended, seen: self.observed.turn.as_ref(), now: self.now };
        let restarts = scene.go_on(&before);
        self.pods.create = self.missing_pod(&before, &restarts, ended);
        self.note_restarts(restarts);
    }

    /// Leaves the rest where masters tell of a later restore: the workers are that one's business.
    pub(super) fn yield_restarts(&mut self) {
        let shown = condition_since(&self.status.conditions, ConditionType::Complete, ConditionStatus::True);
        let own = self.status.restore_id.as_ref();
        let is_later = |tale: &LastRestore| {
            let is_after = tale.time.as_ref().map(|time| time.0) > shown;
            // Also one that was rolled back: masters tell of the last one alone.
            Some(&tale.restore_id) != own && is_after
        };
        let mut tales =
            self.observed.members.iter().filter_map(|seen| seen.member.status.as_ref()?.facts.last_restore.as_ref());
        if tales.any(is_later) {
            self.leave_restarts("the restarts were stopped because another restore ran in the meantime");
        }
    }

    /// Leaves the rest to people.
    fn leave_restarts(&mut self, why: &str) {
        if let Some(restarts) = under_way(&self.status) {
            let restarts = stopped(restarts, why, self.now);
            self.note_restarts(restarts);
        }
    }

    /// The pod of the one whose turn it is, where there is none. Not before that turn stands in the status.
    fn missing_pod(&self, before: &KubeletRestarts, now: &KubeletRestarts, ended: Timestamp) -> Option<KubeletPod> {
        let (node, _) = turn_of(now).filter(|turn| turn_of(before) == Some(*turn))?;
        let seen = self.observed.turn.as_ref().filter(|seen| seen.node == *node)?;
        let restore_id = self.status.restore_id.clone()?;
        let is_there = seen.pods.iter().any(|pod| pod.node == *node);
        (!is_there).then(|| KubeletPod {
            name: format!("restart-kubelet-{}", short_digest(&format!("{restore_id}/{node}"))),
            node: node.clone(),
            restore_id,
            unless_since: ended,
        })
    }

    fn note_restarts(&mut self, restarts: KubeletRestarts) {
        let node = turn_of(&restarts).map(|(node, _)| node);
        let pods = self.observed.turn.iter().flat_map(|seen| &seen.pods);
        self.pods.remove = pods.filter(|pod| Some(&pod.node) != node).map(|pod| pod.name.clone()).collect();
        let is_whole = restarts.problem.is_none() && restarts.skipped.is_empty();
        if restarts.completion_time.is_some() && (!is_whole || restarts.restarted > 0) {
            let reason = if is_whole { EventReason::RestoreStep } else { EventReason::KubeletsNotRestarted };
            self.events.push(EventDraft::new(reason, describe_restarts(&restarts)));
        }
        self.status.workers.get_or_insert_default().restarts = Some(restarts);
    }
}

pub(super) fn describe_restarts(restarts: &KubeletRestarts) -> String {
    let KubeletRestarts { restarted, node_name, start_time: _, skipped, completion_time, problem } = restarts;
    if completion_time.is_none() {
        return "The kubelets on worker nodes are being restarted one at a time: status.workers.restarts shows the \
            progress"
            .to_owned();
    }
    let mut words = format!("Kubelets restarted on worker nodes: {restarted}");
    if !skipped.is_empty() {
        let skipped: Vec<&str> = skipped.iter().map(NodeName::as_str).collect();
        words += &format!("; skipped because their lease is not renewed or they are not Ready: {}", skipped.join(", "));
    }
    match (problem, node_name) {
        (None, _) if skipped.is_empty() => words,
        (None, _) => words + ". Run `systemctl restart kubelet` on the skipped nodes when they are available again",
        (Some(problem), Some(node)) => format!(
            "{words}. The restarts run in order of node names, and stopped at {node}: {problem}. Fix the cause, then \
             run `systemctl restart kubelet` on that node and on every worker whose name sorts after it, one at a \
             time"
        ),
        (Some(problem), None) => {
            format!("{words}; {problem}. Run `systemctl restart kubelet` on each worker node, one at a time")
        }
    }
}

#[cfg(test)]
#[path = "kubelets_tests.rs"]
mod tests;
