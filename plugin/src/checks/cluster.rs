//! Whether the cluster itself works, by the same checks as after a restore. `doctor` makes them now; `status` shows
//! what the agents report after the last restore.

use lifeboat_crds::cluster_check::{ClusterCheck, ClusterCheckName, ClusterCheckResult};
use lifeboat_decisions::cluster_checks::{CheckTimes, evaluate_cluster, worst_of_each};

use super::{CheckArea, CheckResult, HealthCheck};
use crate::observed::ObservedInstallation;

pub(super) fn examine(observed: &ObservedInstallation) -> Vec<HealthCheck> {
    let failed = failed_after_restore(observed);
    // In a large or autoscaled cluster some node is always starting or down. That matters only after a restore.
    let do_nodes_matter = failed.iter().any(|check| check.is(ClusterCheckName::Nodes));
    let checks = match observed.details.as_ref().and_then(|details| details.cluster.as_ref()) {
        Some(cluster) => {
            evaluate_cluster(cluster, &CheckTimes { restored: None, is_starting: false, now: observed.now })
        }
        None => failed,
    };
    // The area Stores covers each location in more detail.
    let checks = checks.into_iter().filter(|check| !check.is(ClusterCheckName::NextBackup));
    checks.map(|check| health_check(check, do_nodes_matter)).collect()
}

fn failed_after_restore(observed: &ObservedInstallation) -> Vec<ClusterCheck> {
    let members = observed.members.iter().flat_map(|members| &members.items);
    let reports = members.filter_map(|member| member.status.as_ref()?.facts.cluster_checks.as_ref());
    let checks = reports.flat_map(|report| &report.checks);
    let mut failed = worst_of_each(checks.filter(|check| check.outcome() == ClusterCheckResult::Failed));
    failed.iter_mut().for_each(|check| check.message.insert_str(0, "after the last restore: "));
    failed
}

fn health_check(check: ClusterCheck, do_nodes_matter: bool) -> HealthCheck {
    let (verdict, prefix) = match check.outcome() {
        ClusterCheckResult::Passed => (CheckResult::Well, ""),
        ClusterCheckResult::Failed if check.is(ClusterCheckName::Nodes) && !do_nodes_matter => {
            (CheckResult::Notice, "")
        }
        ClusterCheckResult::Failed => (CheckResult::NotWell, ""),
        // Not Unknown: Lifeboat's roles do not allow these checks, and `doctor` must still succeed with them.
        ClusterCheckResult::NotChecked | ClusterCheckResult::Pending => (CheckResult::Notice, " not checked"),
    };
    let finding = format!("{}{prefix}: {}", check.name, check.message);
    HealthCheck { area: CheckArea::Cluster, verdict, finding, cure: check.fix }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_is_down_is_a_problem_only_after_a_restore() {
        let verdict = |name, after_restore| {
            health_check(ClusterCheck::new(name, ClusterCheckResult::Failed, "", None), after_restore).verdict
        };
        assert_eq!(verdict(ClusterCheckName::Nodes, false), CheckResult::Notice);
        assert_eq!(verdict(ClusterCheckName::Nodes, true), CheckResult::NotWell);
        assert_eq!(verdict(ClusterCheckName::Secrets, false), CheckResult::NotWell);
    }
}
