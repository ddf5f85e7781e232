//! Which node is asked to act: the scheduler's part.
//!
//! A backup needs an agent that was heard of lately and a healthy member next to it; a probe needs only the agent. Then
//! the least disturbance: not the node that just failed, voters before learners, idle before busy, followers before the
//! leader.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use lifeboat_crds::backup::MemberPolicy;
use lifeboat_crds::{Assignment, Execution, NodeName};

use crate::{SILENCE, TrackedAgent};

/// What is asked of a node for a backup.
#[derive(Clone, Debug, PartialEq)]
pub struct NodeCriteria<'a> {
    /// Reads this node's member and no other.
    pub pinned: Option<&'a NodeName>,
    /// Hosts that may write in the location, where that is known.
    pub owners: Option<&'a [String]>,
    /// Which member is preferred.
    pub policy: MemberPolicy,
    /// The node of the last failed try.
    pub failed_last: Option<&'a NodeName>,
    /// Most room the spool may take, bytes.
    pub spool: Option<u64>,
    /// Running backups by node.
    pub busy: &'a BTreeMap<NodeName, u32>,
    /// Newest assignment by node.
    pub last_used: &'a BTreeMap<NodeName, Timestamp>,
}

/// Chooses the node for a backup.
pub fn choose_node(members: &[TrackedAgent], wanted: &NodeCriteria<'_>) -> Result<NodeName, String> {
    let candidates = members.iter().filter(|seen| wanted.pinned.is_none_or(|node| node_of(seen) == *node));
    let able = candidates.clone().filter(|seen| member_obstacle(seen).is_none() && may_write(seen, wanted.owners));
    let best = able.min_by_key(|seen| preference(seen, wanted));
    best.map(node_of).ok_or_else(|| no_node(candidates, wanted))
}

/// Whether a node's host is among those that own the location; where it is not known who does, any is.
fn may_write(seen: &TrackedAgent, owners: Option<&[String]>) -> bool {
    owners.is_none_or(|owners| host_of(seen).is_some_and(|host| owners.contains(host)))
}

/// The identity of a node's host, as its agent told it.
pub fn host_of(seen: &TrackedAgent) -> Option<&String> {
    seen.member.status.as_ref()?.facts.host_id.as_ref()
}

/// Why no backup can be taken from a member; `None` where it can. Does not change while nothing changes.
pub fn member_obstacle(seen: &TrackedAgent) -> Option<String> {
    let TrackedAgent { member, unchanged_for } = seen;
    let facts = member.status.as_ref().map(|status| &status.facts);
    let Some(facts) = facts.filter(|facts| facts.heartbeat_time.is_some()) else {
        return Some("its agent has not reported yet".to_owned());
    };
    if *unchanged_for >= SILENCE {
        return Some(format!("its agent has not reported for more than {} s", SILENCE.as_secs()));
    }
    if let Some(problem) = &facts.problem {
        return Some(problem.clone());
    }
    match facts.has_leader {
        Some(true) => None,
        Some(false) => Some("its etcd member has no leader".to_owned()),
        None => Some("its etcd member has not been checked yet".to_owned()),
    }
}

/// Chooses an agent for a task that needs no etcd: the one after `previous` in the order of names, so that they take
/// turns.
///
/// An owner of the location where one is there: it adds the hosts of new masters, which would be refused themselves.
pub fn choose_agent(
    members: &[TrackedAgent],
    previous: Option<&NodeName>,
    owners: Option<&[String]>,
) -> Option<NodeName> {
    let nodes = able_agents(members, owners);
    let next = previous.and_then(|previous| nodes.iter().find(|node| *node > previous));
    next.or_else(|| nodes.first()).cloned()
}

/// Chooses the agent for the first task about an object: always the same one for a `uid`, and each as often as any
/// other.
pub fn share_agent(members: &[TrackedAgent], uid: &str, owners: Option<&[String]>) -> Option<NodeName> {
    let nodes = able_agents(members, owners);
    let number = uid.bytes().fold(0_usize, |number, byte| number.wrapping_mul(31).wrapping_add(usize::from(byte)));
    nodes.iter().nth(number.checked_rem(nodes.len())?).cloned()
}

/// The agents that were heard of lately: the owners of the location, where one of them is there.
fn able_agents(members: &[TrackedAgent], owners: Option<&[String]>) -> BTreeSet<NodeName> {
    let fresh = || members.iter().filter(|seen| has_fresh_agent(seen));
    let nodes: BTreeSet<NodeName> = fresh().filter(|seen| may_write(seen, owners)).map(node_of).collect();
    if nodes.is_empty() { fresh().map(node_of).collect() } else { nodes }
}

/// What to say where [`choose_opening_agent`] finds none.
pub(crate) const NO_OPENING_AGENT: &str = "no agent can open backups: set agent.restore.enabled in the chart's values, \
    and check that the agent pods are running";

/// Chooses an agent that opens backups: rather not the leader's, which has more to do, and rather not `previous`.
pub(crate) fn choose_opening_agent(members: &[TrackedAgent], previous: Option<&NodeName>) -> Option<NodeName> {
    let able = members.iter().filter(|seen| has_fresh_agent(seen)).filter_map(|seen| {
        let (facts, node) = (&seen.member.status.as_ref()?.facts, node_of(seen));
        facts.opening_port.map(|_| (facts.is_leader == Some(true), previous == Some(&node), node))
    });
    able.min().map(|(_, _, node)| node)
}

/// The result of an assignment, once its agent has reported one.
pub(crate) fn result_of<'e, R>(assignment: &Assignment, execution: Option<&'e Execution<R>>) -> Option<&'e R> {
    execution.filter(|execution| execution.is_of(assignment))?.result.as_ref()
}

/// Whether the agent of a node was heard of lately.
pub fn has_fresh_agent(seen: &TrackedAgent) -> bool {
    let TrackedAgent { member, unchanged_for } = seen;
    let heartbeat = member.status.as_ref().and_then(|status| status.facts.heartbeat_time.as_ref());
    heartbeat.is_some() && *unchanged_for < SILENCE
}

/// Attempt of the next assignment: later than all that were assigned or carried out.
///
/// The execution counts too: the API server refuses one whose attempt goes back.
pub fn next_attempt<R>(assignment: Option<&Assignment>, execution: Option<&Execution<R>>) -> i32 {
    let assigned = assignment.map_or(0, |assignment| assignment.attempt);
    let executed = execution.map_or(0, |execution| execution.attempt);
    assigned.max(executed).saturating_add(1)
}

pub fn node_of(seen: &TrackedAgent) -> NodeName {
    NodeName(seen.member.metadata.name.clone().unwrap_or_default())
}

/// Sorts healthy candidates, best first.
type NodePreference = (bool, bool, bool, bool, u32, bool, Option<Timestamp>, NodeName);

fn preference(seen: &TrackedAgent, wanted: &NodeCriteria<'_>) -> NodePreference {
    let NodeCriteria { pinned: _, owners: _, policy, failed_last, spool, busy, last_used } = wanted;
    let node = node_of(seen);
    let facts = seen.member.status.as_ref().map(|status| &status.facts);
    let is_leader = facts.and_then(|facts| facts.is_leader).unwrap_or(false);
    let is_learner = facts.and_then(|facts| facts.is_learner).unwrap_or(false);
    let free = facts.and_then(|facts| facts.free_bytes.as_ref()).and_then(|free| free.spool);
    let size = facts.and_then(|facts| facts.db_size_bytes).and_then(|size| u64::try_from(size).ok());
    // The archive is never much larger than the database, and the spool never than its limit.
    let need = [*spool, size].into_iter().flatten().min().unwrap_or(0);
    let is_tight = free.is_some_and(|free| u64::try_from(free).unwrap_or(0) < need);
    let (against_policy, leader_last) = match policy {
        MemberPolicy::PreferFollower => (false, is_leader),
        MemberPolicy::Leader => (!is_leader, false),
        MemberPolicy::Any => (false, false),
    };
    let busy = busy.get(&node).copied().unwrap_or(0);
    let used = last_used.get(&node).copied();
    (
        failed_last.is_some_and(|failed| *failed == node),
        is_learner,
        against_policy,
        is_tight,
        busy,
        leader_last,
        used,
        node,
    )
}

fn no_node<'a>(candidates: impl Iterator<Item = &'a TrackedAgent>, wanted: &NodeCriteria<'_>) -> String {
    let NodeCriteria { pinned, owners, policy: _, failed_last: _, spool: _, busy: _, last_used: _ } = wanted;
    let no_owner = || {
        "this node is not yet an owner of the location, so it is not allowed to write there; the next probe of the \
         location adds it as an owner"
            .to_owned()
    };
    let hindrance = |seen| member_obstacle(seen).or_else(|| (!may_write(seen, *owners)).then(no_owner));
    let mut words: Vec<String> =
        candidates.filter_map(|seen| Some(format!("{}: {}", node_of(seen), hindrance(seen)?))).collect();
    words.sort();
    match (words.is_empty(), pinned) {
        (false, Some(node)) => {
            format!(
                "the etcd member on node {node} (selected by spec.source.nodeName) cannot be backed up; {}",
                words.join("; ")
            )
        }
        (false, None) => format!("no etcd member can be backed up; {}", words.join("; ")),
        (true, Some(node)) => format!(
            "node {node} (selected by spec.source.nodeName) has no EtcdMember: check that it is a control-plane node \
             and that its agent pod is running"
        ),
        (true, None) => {
            "no agent has reported an etcd member yet: check that the agent pods are running on the control-plane \
             nodes"
                .to_owned()
        }
    }
}

#[cfg(test)]
#[path = "assignment_tests.rs"]
mod tests;
