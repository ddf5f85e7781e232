//! The masters as their agents tell of them: the agents themselves, etcd, certificates, clocks, room.

use jiff::SignedDuration;
use k8s_openapi::api::apps::v1::DaemonSet;
use k8s_openapi::api::core::v1::{ContainerStatus, Node, Pod};
use lifeboat_crds::member::MemberFacts;
use lifeboat_crds::order::room_needed;
use lifeboat_crds::{EtcdMember, Quantity, Reason};
use lifeboat_decisions::LARGEST_SKEW;
use lifeboat_decisions::conditions::human_duration;

use super::{CheckArea, CheckResult, HealthCheck, ObjectHealth, listed, seen, stale_check, standing};
use crate::freshness::agent_staleness;
use crate::observed::{InstallationDetails, ObservedInstallation};

/// Certificates that end sooner are to be renewed now.
const ENDS_NOW: SignedDuration = SignedDuration::from_hours(7 * 24);
/// Certificates that end sooner are told of.
const ENDS_SOON: SignedDuration = SignedDuration::from_hours(30 * 24);

pub(super) fn examine(observed: &ObservedInstallation) -> Vec<HealthCheck> {
    let mut checks = Vec::new();
    let details = observed.details.as_ref();
    checks.extend(details.iter().flat_map(|details| pods(details, &observed.namespace)));
    let Some(members) = seen(&observed.members, CheckArea::Agents, &mut checks) else { return checks };
    checks.extend(details.and_then(|details| without_agent(details, members)));
    if members.is_empty() {
        let cure = format!(
            "if Lifeboat is not installed in namespace {0}, omit -n. Otherwise, find out why the agents are not \
             running with `kubectl lifeboat doctor` or `kubectl -n {0} describe daemonset`",
            observed.namespace
        );
        checks.push(HealthCheck::not_well(
            CheckArea::Agents,
            "no agent has ever reported from a control-plane node",
            cure,
        ));
    }
    let mut good = Vec::new();
    for member in members {
        let found = of_member(member, observed);
        if !found.iter().any(|check| matches!(check.area, CheckArea::Agents | CheckArea::Etcd)) {
            good.push(name_of(member));
        }
        checks.extend(found);
    }
    if !good.is_empty() {
        checks.push(HealthCheck::well(CheckArea::Agents, format!("agents are reporting from {}", listed(&good))));
        checks.push(HealthCheck::well(CheckArea::Etcd, format!("etcd can be backed up on {}", listed(&good))));
    }
    checks.extend(versions(members));
    let current = members.iter().filter(|member| agent_staleness(member, observed).is_none());
    let current: Vec<&EtcdMember> = current.collect();
    for measurement in &MEASUREMENTS {
        if !checks.iter().any(|check| check.area == measurement.area) {
            checks.push(measurement.without_problems(&current, members.len(), !good.is_empty()));
        }
    }
    checks.extend(own_clock(observed));
    checks
}

/// Something that is known only from the agents' reports.
struct Measurement {
    area: CheckArea,
    subject: &'static str,
    well: &'static str,
    is_reported: fn(&MemberFacts) -> bool,
}

const MEASUREMENTS: [Measurement; 3] = [
    Measurement {
        area: CheckArea::Certificates,
        subject: "the expiry of etcd's client certificates",
        well: "no etcd client certificate expires within 30 days",
        is_reported: |facts| facts.certificates.as_ref().is_some_and(|certificates| certificates.not_after.is_some()),
    },
    Measurement {
        area: CheckArea::Clocks,
        subject: "the time on the control-plane nodes",
        well: "the clocks of the control-plane nodes match the API server's clock",
        is_reported: |facts| facts.heartbeat_time.is_some(),
    },
    Measurement {
        area: CheckArea::Room,
        subject: "the disk space for a restore",
        well: "there is enough disk space for a restore, and etcd is not close to its quota",
        is_reported: |facts| {
            facts.db_size_bytes.is_some() && facts.free_bytes.as_ref().is_some_and(|free| free.data_dir.is_some())
        },
    },
];

impl Measurement {
    /// The finding if no report shows a problem. `current` are the members whose reports are not stale, out of `total`.
    fn without_problems(&self, current: &[&EtcdMember], total: usize, has_healthy_agent: bool) -> HealthCheck {
        let has_data = |member: &&&EtcdMember| member.status.as_ref().is_some_and(|s| (self.is_reported)(&s.facts));
        let nodes: Vec<&str> = current.iter().filter(has_data).map(|member| name_of(member)).collect();
        if nodes.is_empty() {
            // A healthy agent has nothing to report if etcd needs no certificate, or its data is not mounted. That must
            // not fail `status` permanently.
            let verdict = if has_healthy_agent { CheckResult::Notice } else { CheckResult::Unknown };
            return HealthCheck::new(self.area, verdict, format!("{} is unknown: no agent reports it", self.subject));
        }
        if nodes.len() < total {
            let finding = format!("on {}, {}; this is unknown for the other nodes", listed(&nodes), self.well);
            return HealthCheck::notice(self.area, finding);
        }
        HealthCheck::well(self.area, self.well)
    }
}

fn name_of(member: &EtcdMember) -> &str {
    member.metadata.name.as_deref().unwrap_or_default()
}

fn of_member(member: &EtcdMember, observed: &ObservedInstallation) -> Vec<HealthCheck> {
    let mut checks: Vec<HealthCheck> = health(member, observed).into_iter().collect();
    checks.extend(alarms(member));
    checks.extend(certificate(member, observed));
    checks.extend(clock(member, observed));
    checks.extend(quota(member));
    checks.extend(room_for_restore(member));
    checks
}

fn health(member: &EtcdMember, observed: &ObservedInstallation) -> Option<HealthCheck> {
    let (node, namespace) = (name_of(member), &observed.namespace);
    let conditions = member.status.as_ref().map_or(&[][..], |status| &status.conditions);
    let pods = format!(
        "check that {node} is up, then read the log of its agent pod. To find the pod: kubectl -n {namespace} get pods \
         -o wide -l app.kubernetes.io/component=agent"
    );
    if let Some(staleness) = agent_staleness(member, observed) {
        let mut check = stale_check(CheckArea::Agents, staleness, "the state of its etcd member is unknown");
        if matches!(standing(conditions), ObjectHealth::Troubled(..)) {
            check.verdict = CheckResult::NotWell;
        }
        let is_deleted = observed.deleted_nodes.iter().any(|deleted| deleted == node);
        let deleted = format!(
            "run `lifeboat doctor` on a remaining control-plane node to check etcd's membership. To remove the stale \
             record: kubectl -n {namespace} delete etcdmember {node}"
        );
        return Some(check.cured_by(if is_deleted { deleted } else { pods }));
    }
    match standing(conditions) {
        ObjectHealth::Ready => None,
        ObjectHealth::Unseen => Some(HealthCheck::notice(
            CheckArea::Agents,
            format!("the operator has not evaluated the agent on {node} yet"),
        )),
        ObjectHealth::Starting(words) => Some(HealthCheck::notice(CheckArea::Agents, words)),
        ObjectHealth::Troubled(Some(Reason::AgentUnavailable), words) => {
            Some(HealthCheck::not_well(CheckArea::Agents, words, pods))
        }
        ObjectHealth::Troubled(_, words) => {
            let cure = format!("run `lifeboat doctor` on {node} for details");
            Some(HealthCheck::not_well(CheckArea::Etcd, words, cure))
        }
    }
}

fn alarms(member: &EtcdMember) -> Option<HealthCheck> {
    let alarms = &member.status.as_ref()?.facts.alarms;
    let finding = format!("etcd on {} has active alarms: {}", name_of(member), alarms.join(", "));
    let cure = "for NOSPACE: compact and defragment etcd, then run `etcdctl alarm disarm`; until then, the cluster \
                accepts no writes. For CORRUPT: repair the member with `kubectl lifeboat member repair NODE`";
    (!alarms.is_empty()).then(|| HealthCheck::not_well(CheckArea::Etcd, finding, cure))
}

fn certificate(member: &EtcdMember, observed: &ObservedInstallation) -> Option<HealthCheck> {
    let end = member.status.as_ref()?.facts.certificates.as_ref()?.not_after.as_ref()?.0;
    let left = end.duration_since(observed.now);
    let node = name_of(member);
    let finding = if left.is_negative() {
        format!("the etcd client certificate on {node} expired at {end}")
    } else {
        format!("the etcd client certificate on {node} expires in {}", human_duration(left))
    };
    let cure = format!("renew the certificate. With kubeadm, run `kubeadm certs renew all` on {node}");
    match left {
        left if left < ENDS_NOW => Some(HealthCheck::not_well(CheckArea::Certificates, finding, cure)),
        left if left < ENDS_SOON => Some(HealthCheck::notice(CheckArea::Certificates, finding).cured_by(cure)),
        _ => None,
    }
}

/// An agent writes every 45 seconds: what it wrote last is of then, unless its clock is wrong.
fn clock(member: &EtcdMember, observed: &ObservedInstallation) -> Option<HealthCheck> {
    let written = member.status.as_ref()?.facts.heartbeat_time.as_ref()?.0;
    let ahead = written.duration_since(observed.now);
    let node = name_of(member);
    let finding = format!("the clock of {node} is {} ahead of the API server's", human_duration(ahead));
    let cure =
        "run chrony or systemd-timesyncd on every control-plane node. No backups are deleted while the clocks differ";
    (ahead > LARGEST_SKEW).then(|| HealthCheck::not_well(CheckArea::Clocks, finding, cure))
}

fn own_clock(observed: &ObservedInstallation) -> Option<HealthCheck> {
    let off = observed.local_time.duration_since(observed.now).abs();
    let finding = format!(
        "the clock of this machine is off by {}; the ages shown here are based on the API server's clock",
        human_duration(off)
    );
    (off > LARGEST_SKEW).then(|| HealthCheck::notice(CheckArea::Clocks, finding))
}

fn quota(member: &EtcdMember) -> Option<HealthCheck> {
    let facts = &member.status.as_ref()?.facts;
    let (size, quota) = (facts.db_size_bytes?, i64::try_from(facts.quota.as_ref()?.bytes()?).ok()?);
    let percent = size.saturating_mul(100).checked_div(quota)?;
    let finding = format!(
        "etcd's database on {} uses {percent} % of its quota; at 100 % the cluster accepts no writes",
        name_of(member)
    );
    let cure = "defragment the members one at a time (`etcdctl defrag`), find out what is filling the database, or \
                increase --quota-backend-bytes";
    (percent >= 85).then(|| HealthCheck::not_well(CheckArea::Room, finding, cure))
}

/// As plans of restores count it.
fn room_for_restore(member: &EtcdMember) -> Option<HealthCheck> {
    let facts = &member.status.as_ref()?.facts;
    let sizes = [facts.db_size_bytes?, facts.free_bytes.as_ref()?.data_dir?];
    let [size, free] = sizes.map(|bytes| u64::try_from(bytes).unwrap_or(0));
    let needed = room_needed(size);
    let directory = facts.data_dir.as_deref().unwrap_or("etcd's data directory");
    let finding = format!(
        "{}: only {} is free on the file system of {directory}, but restoring a database of this size needs {}",
        name_of(member),
        Quantity::human(free),
        Quantity::human(needed)
    );
    (free < needed).then(|| {
        HealthCheck::notice(CheckArea::Room, finding)
            .cured_by("free up disk space on that node before you need a restore")
    })
}

fn versions(members: &[EtcdMember]) -> Option<HealthCheck> {
    let version = |member: &EtcdMember| Some(member.status.as_ref()?.facts.agent_version.as_ref()?.clone());
    let mut versions: Vec<String> = members.iter().filter_map(version).collect();
    versions.sort();
    versions.dedup();
    let finding = format!("the agents run different versions: {}", versions.join(", "));
    let cure = "an upgrade is in progress or stuck: check the agents' DaemonSet with `kubectl rollout status`";
    (versions.len() > 1).then(|| HealthCheck::notice(CheckArea::Agents, finding).cured_by(cure))
}

/// Masters that no agent speaks for. Whoever may not list nodes is told nothing.
fn without_agent(details: &InstallationDetails, members: &[EtcdMember]) -> Option<HealthCheck> {
    let masters = &details.masters.as_ref().ok()?.items;
    let has_agent = |node: &&Node| members.iter().any(|member| member.metadata.name == node.metadata.name);
    let silent: Vec<&str> =
        masters.iter().filter(|node| !has_agent(node)).filter_map(|node| node.metadata.name.as_deref()).collect();
    let finding = format!("no agent has ever reported from {}", listed(&silent));
    let cure = "check that the agents' DaemonSet tolerates the node's taints (agent.tolerations in the chart's \
                values), and that the agent pod is running";
    (!silent.is_empty()).then(|| HealthCheck::not_well(CheckArea::Agents, finding, cure))
}

/// Pods that do not run, and pods that are not even there.
fn pods(details: &InstallationDetails, namespace: &str) -> Vec<HealthCheck> {
    let pods = details.pods.as_ref().map_or(&[][..], |pods| &pods.items);
    let mut checks: Vec<HealthCheck> = pods.iter().filter_map(|pod| troubled_pod(pod, namespace)).collect();
    let sets = details.daemon_sets.as_ref().map_or(&[][..], |sets| &sets.items);
    checks.extend(sets.iter().filter_map(|set| unscheduled(set, namespace)));
    checks
}

fn troubled_pod(pod: &Pod, namespace: &str) -> Option<HealthCheck> {
    let name = pod.metadata.name.as_deref().unwrap_or_default();
    let status = pod.status.as_ref()?;
    let reason = |container: &ContainerStatus| {
        let waiting = container.state.as_ref()?.waiting.as_ref()?;
        let words = waiting.message.as_deref().unwrap_or_default();
        // A container that is only being made is none that is in trouble.
        let reason =
            waiting.reason.as_deref().filter(|reason| !["ContainerCreating", "PodInitializing"].contains(reason))?;
        Some(format!("{reason} {words}"))
    };
    let containers = status.init_container_statuses.iter().flatten().chain(status.container_statuses.iter().flatten());
    let unscheduled = || {
        let scheduled = status.conditions.iter().flatten().find(|condition| condition.type_ == "PodScheduled")?;
        (scheduled.status == "False").then(|| scheduled.message.clone().unwrap_or_default())
    };
    let words = containers.filter_map(reason).next().or_else(unscheduled)?;
    let cure = format!("kubectl -n {namespace} describe pod {name}; kubectl -n {namespace} logs {name} --previous");
    Some(HealthCheck::not_well(CheckArea::Agents, format!("pod {name} is not running: {}", words.trim()), cure))
}

fn unscheduled(set: &DaemonSet, namespace: &str) -> Option<HealthCheck> {
    let name = set.metadata.name.as_deref().unwrap_or_default();
    let status = set.status.as_ref()?;
    if status.desired_number_scheduled == 0 {
        let finding =
            format!("DaemonSet {name} matches no control-plane node: no node has the labels that it requires");
        let cure = "compare the output of `kubectl get nodes --show-labels` with agent.nodeSelectorTerms in the \
                    chart's values";
        return Some(HealthCheck::not_well(CheckArea::Agents, finding, cure));
    }
    let missing = status.desired_number_scheduled - status.current_number_scheduled;
    let finding = format!("{missing} pods of DaemonSet {name} cannot be created");
    let cure = format!(
        "`kubectl -n {namespace} describe daemonset {name}` shows why. If Pod Security admission rejects the pods, \
         run: kubectl label namespace {namespace} pod-security.kubernetes.io/enforce=privileged"
    );
    (missing > 0).then(|| HealthCheck::not_well(CheckArea::Agents, finding, cure))
}
