//! Puts together what the agent reports of its master. Pure: everything was read before.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use lifeboat_crds::member::{
    ClientCertificateStatus, EncryptionRule, FreeBytes, LastRestore, MemberFacts, UnreachableLocation,
};
use lifeboat_crds::{Quantity, Time};
use lifeboat_etcd::error::EtcdError;
use lifeboat_etcd::status::MemberStatus;
use lifeboat_master::host::discovery::{EtcdDiscovery, restore_obstacle};
use lifeboat_master::host::identity::HostId;
use lifeboat_master::host::last_comparison::ComparisonFinding;

/// A client certificate that ends this soon is spoken of; kubeadm renews a month before at upgrades.
const ENDS_SOON: SignedDuration = SignedDuration::from_hours(7 * 24);

/// Everything the facts are made of.
#[derive(Clone, Debug)]
pub struct MemberFactsInput<'a> {
    /// What the host's files say.
    pub discovery: &'a EtcdDiscovery,
    /// What the member says; nothing where there is no way to ask.
    pub status: Option<&'a Result<MemberStatus, EtcdError>>,
    /// The version of an etcd that says nothing.
    pub silent_version: Option<String>,
    /// End of the client certificate.
    pub not_after: Option<Timestamp>,
    /// Free space.
    pub free: FreeBytes,
    /// etcd's tools on the host.
    pub tool_versions: &'a BTreeMap<String, String>,
    /// Highest revision ever seen, this one included.
    pub highest_revision_seen: Option<i64>,
    /// What the last comparison of members found.
    pub comparison: Option<&'a ComparisonFinding>,
    /// What became of the last restore of this host.
    pub last_restore: Option<&'a LastRestore>,
    /// When a restore was detected that Lifeboat did not make.
    pub detected_restore: Option<Timestamp>,
    /// Why the guard keeps etcd from running here.
    pub held: Option<&'a str>,
    /// Why no restore of all can be carried out by this agent, whatever the host is like.
    pub restore_disabled: Option<&'a str>,
    /// Where this agent opens backups, if it may.
    pub opening_port: Option<u16>,
    /// Locations that the executor of a restore cannot reach from the host.
    pub unreachable: Vec<UnreachableLocation>,
    /// The API server's encryption configuration, if it is known.
    pub encryption_at_rest: Option<Vec<EncryptionRule>>,
    /// Identity of the host.
    pub host_id: Option<&'a HostId>,
    pub agent_version: &'a str,
    pub now: Timestamp,
}

/// The facts of an EtcdMember. `problem` is there if and only if no backup can be taken from this member.
pub fn collect_facts(input: &MemberFactsInput<'_>) -> MemberFacts {
    let MemberFactsInput {
        discovery,
        status,
        silent_version,
        not_after,
        free,
        tool_versions,
        highest_revision_seen,
        comparison,
        last_restore,
        detected_restore,
        held,
        restore_disabled,
        opening_port,
        unreachable,
        encryption_at_rest,
        host_id,
        agent_version,
        now,
    } = input;
    let (status, not_after, now) = (*status, *not_after, *now);
    let member = status.and_then(|status| status.as_ref().ok());
    let bytes = |size: Option<u64>| size.and_then(|size| i64::try_from(size).ok());
    let human = |size: Option<u64>| size.map(Quantity::human);
    let quota = member.and_then(|member| member.quota).or(discovery.quota);
    let db_size = member.map(|member| member.db_size);
    let db_size_in_use = member.map(|member| member.db_size_in_use);
    let (agreement, divergence) = match comparison {
        Some(ComparisonFinding::Agreement(found)) => (Some(found.clone()), None),
        Some(ComparisonFinding::Divergence(found)) => (None, Some(found.clone())),
        None => (None, None),
    };
    MemberFacts {
        version: member.map(|member| member.version.clone()).or_else(|| silent_version.clone()),
        member_id: member.map(|member| member.member_id.to_string()),
        cluster_id: member.map(|member| member.cluster_id.to_string()),
        name: own_name(member).or_else(|| discovery.name.clone()),
        is_leader: member.map(MemberStatus::is_leader),
        is_learner: member.map(|member| member.is_learner),
        has_leader: member.map(MemberStatus::has_leader),
        revision: member.map(|member| member.revision),
        db_size: human(db_size),
        db_size_in_use: human(db_size_in_use),
        db_size_bytes: bytes(db_size),
        db_size_in_use_bytes: bytes(db_size_in_use),
        quota: human(quota.and_then(|bytes| u64::try_from(bytes).ok())),
        alarms: member.map(|member| member.own_alarms().map(str::to_owned).collect()).unwrap_or_default(),
        errors: member.map(errors_of).unwrap_or_default(),
        endpoints: discovery.endpoint.iter().cloned().collect(),
        advertised_endpoints: discovery.advertise_client_urls.iter().take(16).cloned().collect(),
        data_dir: discovery.data_dir.as_ref().map(|path| path.display().to_string()),
        loopback_api_server: discovery.is_api_server_loopback,
        platform: Some(discovery.platform.as_str().to_owned()),
        // The guard took the manifests away: whatever else is missing is missing because of that.
        problem: held.map(str::to_owned).or_else(|| problem(discovery, status, not_after, now)),
        tool_versions: (*tool_versions).clone(),
        free_bytes: (*free != FreeBytes::default()).then(|| free.clone()),
        certificates: not_after.map(|end| ClientCertificateStatus { not_after: Some(Time(end)) }),
        agent_version: Some((*agent_version).to_owned()),
        heartbeat_time: Some(Time(now)),
        highest_revision_seen: *highest_revision_seen,
        host_id: host_id.map(ToString::to_string),
        agreement,
        divergence,
        last_restore: last_restore.cloned(),
        earlier_restores: Vec::new(),
        cluster_checks: None,
        detected_restore_time: detected_restore.map(Time),
        restore_obstacle: restore_disabled.map(str::to_owned).or_else(|| restore_obstacle(discovery)),
        opening_port: opening_port.map(i32::from),
        unreachable_locations: unreachable.clone(),
        encryption_at_rest: encryption_at_rest.clone(),
    }
}

/// As many and as long as there is room for.
fn errors_of(member: &MemberStatus) -> Vec<String> {
    member.errors.iter().take(16).map(|words| words.chars().take(1_024).collect()).collect()
}

fn own_name(member: Option<&MemberStatus>) -> Option<String> {
    member.and_then(MemberStatus::own).map(|own| own.name.clone()).filter(|name| !name.is_empty())
}

/// Why no backup can be taken here, all reasons in one text.
fn problem(
    discovery: &EtcdDiscovery,
    status: Option<&Result<MemberStatus, EtcdError>>,
    not_after: Option<Timestamp>,
    now: Timestamp,
) -> Option<String> {
    let mut problems = discovery.problems.clone();
    match status {
        None => {}
        Some(Err(error)) => {
            // An expired certificate is the reason of what TLS says less clearly.
            problems.extend(not_after.filter(|&end| end <= now).map(expired_words));
            problems.push(error.to_string());
        }
        Some(Ok(member)) => problems.extend(member_problems(discovery, member)),
    }
    (!problems.is_empty()).then(|| lifeboat_crds::status_message(&problems.join("; ")))
}

fn expired_words(end: Timestamp) -> String {
    format!(
        "the client certificate for etcd expired at {end}: renew it. On kubeadm clusters, run `kubeadm certs renew all`"
    )
}

/// Words about a client certificate that ends within a week, for the log; it is no problem until it has ended.
pub fn certificate_warning(not_after: Option<Timestamp>, now: Timestamp) -> Option<String> {
    let end = not_after?;
    if end <= now {
        return Some(expired_words(end));
    }
    (end.duration_since(now) < ENDS_SOON).then(|| {
        format!(
            "the client certificate for etcd expires at {end}: renew it. On kubeadm clusters, run `kubeadm certs renew \
             all`"
        )
    })
}

fn member_problems(discovery: &EtcdDiscovery, member: &MemberStatus) -> Vec<String> {
    let mut problems = Vec::new();
    if !member.has_leader() {
        problems.push("the etcd member has no leader: run `lifeboat doctor` on this node".to_owned());
    }
    if member.own_alarms().any(|alarm| alarm == "CORRUPT") {
        problems.push(
            "etcd raised the alarm CORRUPT for this member: its data differs from that of the other members, so it is \
             not used for backups"
                .to_owned(),
        );
    }
    // The agent of a node reads that node's member; a load balancer or another node behind the URL would not be
    // noticed.
    if let (Some(expected), Some(name)) = (&discovery.name, own_name(Some(member)))
        && *expected != name
    {
        problems.push(format!(
            "{} answers as member {name:?}, but this node's etcd member is {expected:?}: the endpoint must point to \
             the member on this node",
            discovery.endpoint.as_deref().unwrap_or("the endpoint"),
        ));
    }
    problems
}

#[cfg(test)]
mod tests;
