//! The rule of each check. Pure.
//!
//! A restore brings back leases and statuses that were healthy when the backup was taken, so only what was written
//! after the restore counts. A result is Pending only if there is a reason to expect a change.

use jiff::{SignedDuration, Timestamp};
use lifeboat_crds::cluster_check::ClusterCheckResult::{Failed, NotChecked, Passed, Pending};
use lifeboat_crds::cluster_check::{ClusterCheck, ClusterCheckName, ClusterCheckResult};

use super::observed::{
    KubeletAnswer, LeaseState, Observation, ObservedApiServer, ObservedCluster, ObservedLocation, ObservedNode,
    SecretsState, Unobserved,
};

/// Leases are renewed at least every ten seconds. The rest allows for clocks that differ.
const LEASE_EXPIRES: SignedDuration = SignedDuration::from_mins(2);
/// Locations are probed every five minutes.
const PROBE_EXPIRES: SignedDuration = SignedDuration::from_mins(15);
/// Longer lists are cut.
const MOST_NAMED: usize = 5;

const API_SERVER_FIX: &str = "Read the log of kube-apiserver on that node (`crictl ps -a`, then `crictl logs ID`). If \
    the node no longer exists, run `kubectl delete node NAME`.";
const SECRETS_FIX: &str = "Add the key that was in use when the backup was taken to the file of \
    --encryption-provider-config on every control-plane node, and restart the API servers. If that key is lost, undo \
    the restore on a node with `lifeboat restore undo`: the agents cannot read their credentials now.";
const CONTROLLERS_FIX: &str = "Read the component's log on the control-plane nodes (`crictl ps -a`, then `crictl logs \
    ID`).";
const SILENT_NODES_FIX: &str = "Run `systemctl restart kubelet` on each of these nodes. If a node no longer exists, \
    run `kubectl delete node NAME`.";
const UNREADY_NODES_FIX: &str = "Run `kubectl describe node NAME`. If the network plugin is missing, `kubectl get \
    events -A` shows why its pod does not start: it needs a reachable API endpoint, and an admission webhook can \
    block it.";
const KUBELET_FIX: &str = "Check that the control-plane nodes reach the kubelet's port (10250), and that the kubelet \
    trusts the API server's --kubelet-client-certificate. With serverTLSBootstrap, approve the kubelet's serving \
    certificate: `kubectl get csr`, then `kubectl certificate approve NAME`.";
const LOCATION_FIX: &str = "A restore reverts a location's settings and credentials: compare them with the current \
    ones. `kubectl lifeboat doctor` shows the fix for each location.";

#[derive(Clone, Copy, Debug)]
pub struct CheckTimes {
    /// When the restore or rebuild ended, if there was one.
    pub restored: Option<Timestamp>,
    /// Whether components may still be starting. If not, no result is Pending.
    pub is_starting: bool,
    pub now: Timestamp,
}

impl CheckTimes {
    fn is_current(&self, time: Timestamp, expires: SignedDuration) -> bool {
        self.restored.is_none_or(|restored| time >= restored) && self.now.duration_since(time) < expires
    }

    fn is_held(&self, lease: LeaseState) -> bool {
        matches!(lease, LeaseState::Renewed(time) if self.is_current(time, LEASE_EXPIRES))
    }

    const fn pending_or(&self, result: ClusterCheckResult) -> ClusterCheckResult {
        if self.is_starting { Pending } else { result }
    }

    const fn since(&self) -> &'static str {
        if self.restored.is_some() { "since the restore" } else { "recently" }
    }
}

struct Evaluation {
    result: ClusterCheckResult,
    message: String,
    fix: Option<String>,
}

impl Evaluation {
    fn new(result: ClusterCheckResult, message: impl Into<String>) -> Self {
        Self { result, message: message.into(), fix: None }
    }

    fn with_fix(self, fix: impl Into<String>) -> Self {
        Self { fix: Some(fix.into()), ..self }
    }
}

/// Every check, in the order of [`ClusterCheckName::ALL`].
pub fn evaluate_cluster(observed: &ObservedCluster, times: &CheckTimes) -> Vec<ClusterCheck> {
    // An API server that cannot read Secrets never becomes ready, and much else depends on it.
    let is_stuck = matches!(observed.secrets, Ok(SecretsState::Unreadable(_)));
    let stuck = &CheckTimes { is_starting: times.is_starting && !is_stuck, ..*times };
    let nodes = observed.nodes.as_deref().unwrap_or_default();
    let evaluate = |name: &ClusterCheckName| {
        let Evaluation { result, message, fix } = match name {
            ClusterCheckName::ApiServers => {
                if_observed(&observed.api_server, times, |own| api_servers(own, &observed.api_servers, stuck))
            }
            ClusterCheckName::Secrets => if_observed(&observed.secrets, times, secrets),
            ClusterCheckName::Controllers => if_observed(&observed.controllers, times, |all| controllers(all, times)),
            ClusterCheckName::Nodes => if_observed(&observed.nodes, times, |all| self::nodes(all, stuck)),
            ClusterCheckName::KubeletAccess => {
                if_observed(&observed.kubelets, times, |answers| kubelet_access(answers, nodes, stuck))
            }
            ClusterCheckName::NextBackup => if_observed(&observed.locations, times, |all| next_backup(all, stuck)),
        };
        ClusterCheck::new(*name, result, &message, fix.as_deref())
    };
    ClusterCheckName::ALL.iter().map(evaluate).collect()
}

fn if_observed<T>(observed: &Observation<T>, times: &CheckTimes, rule: impl FnOnce(&T) -> Evaluation) -> Evaluation {
    match observed {
        Ok(value) => rule(value),
        Err(Unobserved::Denied(why)) => Evaluation::new(NotChecked, why),
        Err(Unobserved::Unavailable(why)) => Evaluation::new(times.pending_or(NotChecked), why),
    }
}

fn listed(mut items: Vec<String>) -> String {
    let more = items.len().saturating_sub(MOST_NAMED);
    items.truncate(MOST_NAMED);
    items.extend((more > 0).then(|| format!("and {more} more")));
    items.join(", ")
}

fn api_servers(own: &ObservedApiServer, all: &Observation<Vec<ObservedApiServer>>, times: &CheckTimes) -> Evaluation {
    let servers = std::iter::once(own).chain(all.iter().flatten());
    let unready: Vec<String> =
        servers.filter_map(|server| Some(format!("{} ({})", server.name, server.problem.as_ref()?))).collect();
    if !unready.is_empty() {
        let message = format!("not ready: {}", listed(unready));
        return Evaluation::new(times.pending_or(Failed), message).with_fix(API_SERVER_FIX);
    }
    let evaluation = if_observed(all, times, |_| Evaluation::new(Passed, "every API server is ready"));
    match evaluation.result {
        Passed => evaluation,
        result => Evaluation::new(result, format!("one API server is ready; for the others, {}", evaluation.message)),
    }
}

fn secrets(state: &SecretsState) -> Evaluation {
    match state {
        SecretsState::Readable => Evaluation::new(Passed, "all Secrets can be read"),
        SecretsState::Unreadable(error) => {
            Evaluation::new(Failed, format!("the API server cannot read Secrets ({error})")).with_fix(SECRETS_FIX)
        }
    }
}

fn controllers(leases: &[(String, LeaseState)], times: &CheckTimes) -> Evaluation {
    let named = |wanted: &dyn Fn(LeaseState) -> bool| -> Vec<String> {
        leases.iter().filter(|(_, lease)| wanted(*lease)).map(|(name, _)| name.clone()).collect()
    };
    let stale = named(&|lease| lease != LeaseState::Missing && !times.is_held(lease));
    if !stale.is_empty() {
        let message = format!("no lease was renewed {} by {}", times.since(), listed(stale));
        return Evaluation::new(times.pending_or(Failed), message).with_fix(CONTROLLERS_FIX);
    }
    let missing = named(&|lease| lease == LeaseState::Missing);
    if !missing.is_empty() {
        let message = format!("{} has no lease: it has never run, or leader election is off", listed(missing));
        return Evaluation::new(NotChecked, message);
    }
    Evaluation::new(Passed, format!("leases are renewed by {}", listed(named(&|_| true))))
}

fn nodes(nodes: &[ObservedNode], times: &CheckTimes) -> Evaluation {
    let has_leases = nodes.iter().any(|node| node.lease != LeaseState::Missing);
    let (reporting, silent): (Vec<&ObservedNode>, Vec<&ObservedNode>) =
        nodes.iter().partition(|node| !has_leases || times.is_held(node.lease));
    let unready: Vec<String> =
        reporting.iter().filter_map(|node| Some(format!("{} ({})", node.name, node.not_ready.as_ref()?))).collect();
    if silent.is_empty() && unready.is_empty() {
        return match has_leases {
            true => Evaluation::new(Passed, format!("{0} of {0} nodes are Ready and renew their leases", nodes.len())),
            false => Evaluation::new(NotChecked, "no node has a lease, so it is unknown whether kubelets report"),
        };
    }
    // A running kubelet may become Ready.
    let may_change = has_leases && !unready.is_empty() || silent.iter().any(|node| may_reconnect(node));
    let (mut messages, mut fixes) = (Vec::new(), Vec::new());
    if !unready.is_empty() {
        messages.push(format!("not Ready: {}", listed(unready)));
        fixes.push(UNREADY_NODES_FIX);
    }
    if !silent.is_empty() {
        let names = silent.iter().map(|node| node.name.clone()).collect();
        messages.push(format!("no lease was renewed {} by {}", times.since(), listed(names)));
        fixes.push(SILENT_NODES_FIX);
    }
    let result = if may_change { times.pending_or(Failed) } else { Failed };
    Evaluation::new(result, messages.join("; ")).with_fix(fixes.join(" "))
}

/// A node that was already down when the backup was taken is not waited for.
fn may_reconnect(node: &ObservedNode) -> bool {
    node.not_ready.is_none() && node.lease != LeaseState::Missing
}

fn kubelet_access(answers: &[(String, KubeletAnswer)], nodes: &[ObservedNode], times: &CheckTimes) -> Evaluation {
    // Kubelets cache authorizations for minutes, so one refusal outweighs the answers of the others.
    for (node, answer) in answers {
        if let KubeletAnswer::Forbidden(user) = answer {
            let message = format!("the kubelet on {node} forbids user {user}, so kubectl logs and exec fail");
            return Evaluation::new(Failed, message).with_fix(format!(
                "Run `kubectl create clusterrolebinding kubeadm:apiserver-kubelet-client \
                 --clusterrole=system:kubelet-api-admin --user={user}`."
            ));
        }
    }
    if let Some((node, _)) = answers.iter().find(|(_, answer)| *answer == KubeletAnswer::Healthy) {
        return Evaluation::new(Passed, format!("the API server reaches the kubelet on {node}"));
    }
    let is_running = |name: &str| nodes.iter().any(|node| node.name == name && times.is_held(node.lease));
    let unreachable = answers.iter().find_map(|(node, answer)| match answer {
        KubeletAnswer::Unreachable(error) if is_running(node) => Some((node, error)),
        KubeletAnswer::Unreachable(_) | KubeletAnswer::Healthy | KubeletAnswer::Forbidden(_) => None,
    });
    match unreachable {
        Some((node, error)) => {
            let message = format!("the API server cannot reach the kubelet on {node} ({error})");
            Evaluation::new(times.pending_or(Failed), message).with_fix(KUBELET_FIX)
        }
        None => {
            let is_awaited =
                answers.iter().any(|(name, _)| nodes.iter().any(|it| it.name == *name && may_reconnect(it)));
            let result = if is_awaited { times.pending_or(NotChecked) } else { NotChecked };
            Evaluation::new(result, "no kubelet is known to be running")
        }
    }
}

fn next_backup(locations: &[ObservedLocation], times: &CheckTimes) -> Evaluation {
    if locations.is_empty() {
        return Evaluation::new(NotChecked, "no writable backup location is configured");
    }
    let (probed, unprobed): (Vec<&ObservedLocation>, Vec<&ObservedLocation>) =
        locations.iter().partition(|location| location.probed.is_some_and(|at| times.is_current(at, PROBE_EXPIRES)));
    let refusing: Vec<String> = probed
        .iter()
        .filter_map(|location| Some(format!("{} ({})", location.name, location.problem.as_ref()?)))
        .collect();
    if !refusing.is_empty() {
        return Evaluation::new(Failed, format!("cannot write to location {}", listed(refusing)))
            .with_fix(LOCATION_FIX);
    }
    let names = |locations: &[&ObservedLocation]| {
        let mut names: Vec<String> = locations.iter().map(|location| location.name.clone()).collect();
        names.sort();
        names.dedup();
        listed(names)
    };
    if !unprobed.is_empty() {
        let message = format!("no agent has probed location {} {}", names(&unprobed), times.since());
        return Evaluation::new(times.pending_or(NotChecked), message)
            .with_fix("Run `kubectl lifeboat doctor` once the operator and the agents are running.");
    }
    Evaluation::new(Passed, format!("backups can be written to location {}", names(&probed)))
}
