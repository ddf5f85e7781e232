//! The plan of `member repair`, from the doctor's observation. Pure.

use lifeboat_cli::rows::describe;
use lifeboat_master::host::shell_words::shell_word;
use serde::Serialize;

use crate::doctor::observation::{Observation, Operation, describe_state, list};
use crate::doctor::report::describe_data;

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct RepairPlan {
    pub member: String,
    state: String,
    /// The members whose data replaces this member's.
    sources: Vec<String>,
    /// Their client URLs.
    pub endpoints: Vec<String>,
    pub is_in_progress: bool,
    warnings: Vec<String>,
}

/// Accepts the member's name, and the host name with or without its domain.
pub fn check_node_name(typed: &str, member: &str, host_name: &str) -> Result<(), String> {
    let short_name = host_name.split('.').next().unwrap_or(host_name);
    if [member, host_name, short_name].iter().any(|name| name.eq_ignore_ascii_case(typed)) {
        return Ok(());
    }
    Err(format!(
        "this node is {member}, not {typed}. Run `lifeboat member repair` on {typed}, or run `kubectl lifeboat member \
         repair {}` on your own machine",
        shell_word(typed)
    ))
}

pub fn plan_repair(seen: &Observation, no_quorum_check: bool) -> Result<RepairPlan, String> {
    let mut plan = RepairPlan {
        member: seen.node.name.clone(),
        state: format!("{}; {}", describe_state(&seen.local), describe_data(seen)),
        sources: Vec::new(),
        endpoints: Vec::new(),
        is_in_progress: matches!(seen.operation, Some(Operation::Repair { .. })),
        warnings: Vec::new(),
    };
    if plan.is_in_progress {
        return Ok(plan);
    }
    let Some((peer, cluster)) = seen.repair_source() else {
        if no_quorum_check {
            plan.warnings.push("The other members were not checked. If they have no quorum, data is lost.".to_owned());
            return Ok(plan);
        }
        let kublr = ". If this node cannot resolve the other members' names, add them to /etc/hosts. If you know that \
                     all of them are serving, add --no-quorum-check";
        let hint = if seen.node.is_kublr { kublr } else { "" };
        return Err(format!(
            "cannot repair this member: no other member has quorum, so none can provide the data{hint}"
        ));
    };
    let unhealthy = seen.unhealthy_members(cluster);
    if !unhealthy.is_empty() {
        return Err(format!("cannot repair this member until all others are serving. Fix {} first", list(unhealthy)));
    }
    if seen.is_foreign(peer) {
        let is_newer = seen.own_revision().is_some_and(|own| own > cluster.revision);
        if is_newer && cluster.members.len() == 1 {
            return Err(format!(
                "cannot repair this member from {}, which runs a separate cluster with less data than this node",
                peer.name
            ));
        }
        plan.warnings.push(format!(
            "These members run a different cluster (revision {}). Data that exists only on this node is lost.",
            cluster.revision
        ));
    } else if seen.local.serving().is_some() && !seen.data.is_broken() {
        plan.warnings.push("This member appears healthy. Check that you are on the right node.".to_owned());
    }
    for peer in &seen.peers {
        if peer.state.serving().is_some_and(|status| status.cluster_id == cluster.cluster_id) {
            plan.sources.push(peer.name.clone());
            plan.endpoints.push(peer.client_url.clone());
        }
    }
    Ok(plan)
}

impl RepairPlan {
    pub fn text(&self) -> String {
        let fields = [
            ("Member", Some(self.member.clone())),
            ("State", Some(self.state.clone())),
            ("Copy from", (!self.sources.is_empty()).then(|| list(&self.sources))),
        ];
        let steps = if self.is_in_progress {
            "A repair of this member is already in progress. This command continues it.\n"
        } else {
            "The repair stops etcd on this node, removes the member from the cluster, and adds it again without data.\n\
             The API server on this node is unavailable meanwhile. The other members keep serving.\n"
        };
        let warnings: String = self.warnings.iter().map(|warning| format!("Warning: {warning}\n")).collect();
        format!("{}\n{steps}{warnings}", describe(&fields, usize::MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::doctor::observation::MemberState::Down;
    use crate::doctor::tests::{alone, leaderless, node, serving};

    #[test]
    fn only_this_node_can_be_named() {
        let accepts = |typed| check_node_name(typed, "etcd0", "cp-1.example.org").is_ok();
        assert_eq!(["etcd0", "cp-1", "CP-1.example.org", "cp-2", ""].map(accepts), [true, true, true, false, false]);
    }

    #[test]
    fn a_repair_needs_all_other_members_and_never_copies_from_a_wiped_one() {
        let plan = |states| plan_repair(&node(states), false);
        assert_eq!(plan(vec![Down, serving(1, 3), serving(2, 3)]).unwrap().sources, ["m1", "m2"]);
        assert_eq!(plan(vec![serving(0, 3), serving(1, 3), serving(2, 3)]).unwrap().warnings.len(), 1);
        assert!(plan(vec![serving(0, 3), serving(1, 3), Down]).unwrap_err().contains("m2"));
        assert!(plan(vec![leaderless(0, 3, 100), Down, Down]).is_err());
        assert!(plan(vec![leaderless(0, 3, 100), alone(1, 5), Down]).is_err());
    }
}
