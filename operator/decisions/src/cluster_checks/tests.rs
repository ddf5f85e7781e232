use jiff::Timestamp;
use lifeboat_crds::cluster_check::ClusterCheckName::{
    self, ApiServers, Controllers, KubeletAccess, NextBackup, Nodes, Secrets,
};
use lifeboat_crds::cluster_check::ClusterCheckResult::{Failed, NotChecked, Passed, Pending};

use super::observed::*;
use super::*;

/// Seconds after the end of the restore.
fn at(second: i64) -> Timestamp {
    Timestamp::from_second(1_800_000_000 + second).unwrap()
}

fn node(name: &str, renewed: i64) -> ObservedNode {
    ObservedNode { name: name.into(), not_ready: None, lease: LeaseState::Renewed(at(renewed)) }
}

fn healthy() -> ObservedCluster {
    let server = ObservedApiServer { name: "cp1".into(), problem: None };
    ObservedCluster {
        api_server: Ok(server.clone()),
        api_servers: Ok(vec![server]),
        secrets: Ok(SecretsState::Readable),
        controllers: Ok(vec![("kube-scheduler".into(), LeaseState::Renewed(at(20)))]),
        nodes: Ok(vec![node("cp1", 20), node("w1", 25)]),
        kubelets: Ok(vec![("cp1".into(), KubeletAnswer::Healthy)]),
        locations: Ok(vec![ObservedLocation { name: "offsite".into(), probed: Some(at(10)), problem: None }]),
    }
}

fn evaluate(observed: &ObservedCluster, is_starting: bool) -> Vec<ClusterCheck> {
    evaluate_cluster(observed, &CheckTimes { restored: Some(at(0)), is_starting, now: at(30) })
}

/// The result while the cluster is starting, and afterwards.
fn results(observed: &ObservedCluster, name: ClusterCheckName) -> [ClusterCheckResult; 2] {
    [true, false].map(|starting| evaluate(observed, starting).iter().find(|check| check.is(name)).unwrap().outcome())
}

#[test]
fn a_healthy_cluster_passes_every_check() {
    let checks = evaluate(&healthy(), true);
    assert_eq!((checks.len(), worst_result(&checks)), (ClusterCheckName::ALL.len(), Passed));
}

#[test]
fn leases_and_probes_that_were_only_restored_do_not_pass() {
    let restored = ObservedCluster {
        controllers: Ok(vec![("kube-scheduler".into(), LeaseState::Renewed(at(-5)))]),
        nodes: Ok(vec![node("cp1", 20), node("w1", -5)]),
        locations: Ok(vec![ObservedLocation { name: "offsite".into(), probed: Some(at(-5)), problem: None }]),
        ..healthy()
    };
    assert_eq!(results(&restored, Controllers), [Pending, Failed]);
    assert_eq!(results(&restored, Nodes), [Pending, Failed]);
    assert_eq!(results(&restored, NextBackup), [Pending, NotChecked]);
}

#[test]
fn a_lease_that_was_renewed_after_the_restore_and_then_expired_fails() {
    let checks = evaluate_cluster(&healthy(), &CheckTimes { restored: Some(at(0)), is_starting: false, now: at(600) });
    let failed: Vec<&str> = checks.iter().filter(|it| it.outcome() == Failed).map(|it| it.name.as_str()).collect();
    assert_eq!(failed, ["Controllers", "Nodes"]);
}

#[test]
fn nothing_is_awaited_of_components_that_never_ran() {
    let bare = ObservedCluster {
        controllers: Ok(vec![("kube-scheduler".into(), LeaseState::Missing)]),
        nodes: Ok(vec![ObservedNode { lease: LeaseState::Missing, ..node("cp1", 0) }]),
        kubelets: Ok(vec![("cp1".into(), KubeletAnswer::Unreachable("connection refused".into()))]),
        ..healthy()
    };
    for name in [Controllers, Nodes, KubeletAccess] {
        assert_eq!(results(&bare, name), [NotChecked; 2], "{name}");
    }
}

#[test]
fn a_not_ready_node_is_awaited_only_while_its_kubelet_reports() {
    let with = |renewed| ObservedCluster {
        nodes: Ok(vec![node("cp1", 20), ObservedNode { not_ready: Some("no network".into()), ..node("w1", renewed) }]),
        ..healthy()
    };
    assert_eq!(results(&with(20), Nodes), [Pending, Failed]);
    assert_eq!(results(&with(-900), Nodes), [Failed; 2]);
}

#[test]
fn an_unready_api_server_is_not_awaited_if_secrets_cannot_be_read() {
    let unready = ObservedApiServer { name: "cp2".into(), problem: Some("informer-sync".into()) };
    let mut observed = ObservedCluster { api_servers: Ok(vec![unready]), ..healthy() };
    assert_eq!(results(&observed, ApiServers), [Pending, Failed]);
    observed.secrets = Ok(SecretsState::Unreadable("no matching key".into()));
    assert_eq!([results(&observed, ApiServers), results(&observed, Secrets)], [[Failed; 2]; 2]);
}

#[test]
fn one_forbidding_kubelet_outweighs_cached_authorizations() {
    let answers = vec![("w1".into(), KubeletAnswer::Healthy), ("cp1".into(), KubeletAnswer::Forbidden("api".into()))];
    let observed = ObservedCluster { kubelets: Ok(answers), ..healthy() };
    assert_eq!(results(&observed, KubeletAccess), [Failed; 2]);
    assert!(checks_text(&evaluate(&observed, false)).contains("--user=api`"));
}

#[test]
fn a_running_kubelet_that_cannot_be_reached_fails() {
    let answers = vec![("cp1".into(), KubeletAnswer::Unreachable("timeout".into()))];
    assert_eq!(results(&ObservedCluster { kubelets: Ok(answers), ..healthy() }, KubeletAccess), [Pending, Failed]);
}

#[test]
fn an_unreachable_kubelet_is_awaited_until_its_lease_shows_whether_it_runs() {
    let kubelets = Ok(vec![("cp1".into(), KubeletAnswer::Unreachable("timeout".into()))]);
    let observed = ObservedCluster { kubelets, nodes: Ok(vec![node("cp1", -5)]), ..healthy() };
    assert_eq!(results(&observed, KubeletAccess), [Pending, NotChecked]);
}

#[test]
fn a_check_that_could_not_be_made_never_passes() {
    let denied = ObservedCluster::unobserved(&Unobserved::Denied("no kubeconfig".into()));
    let down = ObservedCluster::unobserved(&Unobserved::Unavailable("no answer".into()));
    for name in ClusterCheckName::ALL {
        assert_eq!([results(&denied, *name), results(&down, *name)], [[NotChecked; 2], [Pending, NotChecked]]);
    }
    let unlisted = ObservedCluster { api_servers: denied.api_servers, ..healthy() };
    assert_eq!(results(&unlisted, ApiServers), [NotChecked; 2]);
    assert_eq!(worst_result(&[]), NotChecked);
}

#[test]
fn the_worst_result_of_any_node_counts() {
    let broken = ObservedCluster { secrets: Ok(SecretsState::Unreadable("no matching key".into())), ..healthy() };
    let (good, bad) = (evaluate(&healthy(), false), evaluate(&broken, false));
    assert_eq!(worst_of_each(good.iter().chain(&bad).chain(&good)), bad);
}
