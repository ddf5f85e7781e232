//! The checks at the end of `lifeboat rebuild`, and which of them decide its exit code.

use std::io::Write;
use std::time::Duration;

use jiff::Timestamp;
use lifeboat_crds::NodeName;
use lifeboat_crds::cluster_check::{ClusterCheck, ClusterCheckName, ClusterCheckResult};
use lifeboat_decisions::cluster_checks::observed::ObservedCluster;
use lifeboat_master::host::files::{HostOptions, read_host};
use lifeboat_master::kubeadm::master::most_privileged_kubeconfig;
use lifeboat_rebuild::{RebuildArguments, RebuildError, run_rebuild};
use tokio_util::sync::CancellationToken;

use crate::cluster_checks::{CommandChecks, KubeletAccessRepair, NodeAccess, probe_location};

/// The node becomes Ready when the image of the network plugin has been pulled and its pod runs.
const TIMEOUT: Duration = Duration::from_secs(180);
/// The other checks cover the workers, the old nodes and the agents, which depend on the administrator's next steps.
const DECISIVE: [ClusterCheckName; 3] =
    [ClusterCheckName::Secrets, ClusterCheckName::Controllers, ClusterCheckName::KubeletAccess];

/// The checks follow the printed next steps, because the workers must not wait for them.
pub async fn rebuild_and_check(
    arguments: &RebuildArguments,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), RebuildError> {
    let started = Timestamp::now();
    let Some(node) = run_rebuild(arguments, out, cancel).await? else { return Ok(()) };
    let host = HostOptions::default();
    let mut access = NodeAccess::new(&node, &host.root, &read_host(&host).discovery);
    access.kubeconfig = most_privileged_kubeconfig();
    let location = match arguments.backup_target() {
        Some((location, state_dir)) => probe_location(&NodeName(node.clone()), Some(state_dir), location, cancel).await,
        None => None,
    };
    // The rebuild has created the binding itself.
    let repair = KubeletAccessRepair::default();
    let checks = CommandChecks { access, restored: Some(started), timeout: TIMEOUT, location, repair };
    let should_wait = |observed: &ObservedCluster, checks: &[ClusterCheck]| {
        !works(observed, &node) || decisive(checks, ClusterCheckResult::Pending).is_some()
    };
    let checked = checks.run(should_wait, out, cancel).await;
    let (observed, checks) = checked.map_err(|error| RebuildError::Failed(error.to_string()))?;
    match find_failure(&observed, &checks, &node) {
        None => Ok(()),
        Some(failure) => Err(RebuildError::Failed(format!(
            "{node} was rebuilt, but {failure}. Follow the steps and fixes above, then run the same command again: it \
             only repeats the checks"
        ))),
    }
}

/// Whether the node and its API server are known to be ready.
fn works(observed: &ObservedCluster, node: &str) -> bool {
    let is_ready = observed.nodes.iter().flatten().any(|found| found.name == node && found.not_ready.is_none());
    is_ready && observed.api_server.as_ref().is_ok_and(|server| server.problem.is_none())
}

fn decisive(checks: &[ClusterCheck], result: ClusterCheckResult) -> Option<&ClusterCheck> {
    checks.iter().find(|check| check.outcome() == result && DECISIVE.iter().any(|name| check.is(*name)))
}

fn find_failure(observed: &ObservedCluster, checks: &[ClusterCheck], node: &str) -> Option<String> {
    let failed = decisive(checks, ClusterCheckResult::Failed).map(|check| format!("the check {} failed", check.name));
    failed.or_else(|| (!works(observed, node)).then(|| "the node or its API server is not ready".to_owned()))
}

#[cfg(test)]
mod tests {
    use lifeboat_decisions::cluster_checks::observed::{LeaseState, ObservedApiServer, ObservedNode, Unobserved};

    use super::*;

    fn cluster(not_ready: &str) -> ObservedCluster {
        let node = |name: &str| ObservedNode {
            name: name.to_owned(),
            not_ready: (name == not_ready).then(|| "no network plugin".to_owned()),
            lease: LeaseState::Missing,
        };
        ObservedCluster {
            api_server: Ok(ObservedApiServer { name: "new".to_owned(), problem: None }),
            nodes: Ok(vec![node("new"), node("worker")]),
            ..ObservedCluster::unobserved(&Unobserved::Denied(String::new()))
        }
    }

    fn failed(name: ClusterCheckName) -> [ClusterCheck; 1] {
        [ClusterCheck::new(name, ClusterCheckResult::Failed, "", None)]
    }

    #[test]
    fn the_rebuilt_node_must_be_ready_but_workers_need_not() {
        assert!(find_failure(&cluster("new"), &failed(ClusterCheckName::Nodes), "new").is_some());
        assert_eq!(find_failure(&cluster("worker"), &failed(ClusterCheckName::Nodes), "new"), None);
    }

    #[test]
    fn a_forbidding_kubelet_fails_the_rebuild() {
        assert!(find_failure(&cluster(""), &failed(ClusterCheckName::KubeletAccess), "new").is_some());
    }
}
