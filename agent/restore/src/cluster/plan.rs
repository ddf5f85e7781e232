//! The plan of a restore that is started on a master: the request that an EtcdRestore would make, judged by the same
//! findings, and by what only such a master can meet: no etcd that serves, no data, members that people name. Pure.

use std::time::Duration;

use jiff::Timestamp;
use lifeboat_archives::manifest::FoundManifest;
use lifeboat_crds::finding::{FindingKind, code_of_plan};
use lifeboat_crds::manifest::{Manifest, ManifestCluster};
use lifeboat_crds::member::{EtcdMember, EtcdMemberSpec, EtcdMemberStatus, MemberFacts};
use lifeboat_crds::order::EtcdClusterId;
use lifeboat_crds::restore::{
    ClusterRestore, EtcdRestoreStatus, Finding, ListedMember, PlannedMember, RestorePlan, SafetyBackup,
};
use lifeboat_crds::{EtcdRestore, EtcdRestoreSpec, NodeName};
use lifeboat_decisions::TrackedAgent;
use lifeboat_decisions::restore::{PlanAuthor, PlanInput, compose_plan};
use lifeboat_etcd::status::{Member, MemberStatus};
use lifeboat_master::data_volume::layout::MemberAddress;
use lifeboat_master::host::fingerprint::ConfigFingerprints;

use super::findings::{InspectionFacts, RequestForm, plan_findings, plan_report, with_inspection};
use super::request::spec_of;
use crate::contents::BackupInspection;

/// Namespace of a restore that no object asked for.
pub const NAMESPACE: &str = "host";

/// What people say of what cannot be found out, or accept.
#[derive(Clone, Debug, Default)]
pub struct HostAcknowledgements {
    /// Members of the cluster, where neither etcd nor the backup lists them right.
    pub members: Vec<MemberAddress>,
    pub lost_quorum: bool,
    pub trusted: Option<String>,
    /// UID of the cluster whose backup this may be, where the data here does not tell its own.
    pub cluster: Option<String>,
    pub has_identity: bool,
    pub unreadable_data: bool,
}

/// What a master finds out about itself.
#[derive(Clone, Debug)]
pub struct HostPlanFacts {
    /// Its name is that of its member.
    pub own: MemberFacts,
    pub live: Option<MemberStatus>,
    pub placed_cluster: Option<EtcdClusterId>,
    /// UIDs of kube-system that etcd, or its data, holds; empty where none can be read.
    pub cluster_uids: Vec<String>,
    /// The same of data in place that is to count as none.
    pub given_up_uids: Vec<String>,
    pub fingerprints: ConfigFingerprints,
    pub guarded_uid: Option<String>,
    /// Absent if the snapshot could not be read.
    pub inspection: Option<BackupInspection>,
    pub now: Timestamp,
}

/// Plans a restore; `findings` are what was met on the way. The same request and facts give the same plan.
pub fn plan_restore(
    request: &ClusterRestore,
    said: &HostAcknowledgements,
    facts: &HostPlanFacts,
    (found, location): (&FoundManifest, &str),
    mut findings: Vec<Finding>,
) -> RestorePlan {
    let (own, live, now, manifest) = (&facts.own, facts.live.as_ref(), facts.now, &found.manifest);
    let members = members_of(said, live, manifest);
    findings.extend(plan_findings(&InspectionFacts {
        form: RequestForm::Command,
        cluster: &manifest.cluster.uid,
        own_cluster: &manifest.cluster.uid,
        found,
        known_sha256: "",
        trusted: said.trusted.as_deref(),
        members: &members,
        version: own.version.as_deref(),
        fingerprints: &facts.fingerprints,
        identity: None,
        has_identity: said.has_identity,
        is_inspected: facts.inspection.is_some(),
    }));
    findings.extend(data_findings(facts, &manifest.cluster, said));
    findings.extend(left_out(request, facts, &members));
    let seen: Vec<TrackedAgent> = members.iter().map(|member| tracked(&member.name, own)).collect();
    let mut inspection = facts.inspection.clone().unwrap_or_default();
    if said.unreadable_data {
        inspection.findings = inspection.findings.into_iter().map(Finding::allowing_unreadable_data).collect();
    }
    let plan = compose_plan(&PlanInput {
        request,
        report: &with_inspection(plan_report(manifest, location, (live, members), findings, now), inspection),
        members: &seen,
        planner: PlanAuthor::Master { lost_quorum_acknowledged: said.lost_quorum, is_undo: manifest.is_safety() },
        now,
    });
    // Nobody tells those of the others; masters of one cluster run the same.
    let version = own.version.as_ref().unwrap_or(&manifest.snapshot.etcd_version);
    let complete = |members: Vec<PlannedMember>| {
        members.into_iter().map(|member| PlannedMember { version: version.clone(), ..member }).collect()
    };
    RestorePlan {
        members: complete(plan.members),
        lost: complete(plan.lost),
        data_loss: plan.data_loss.filter(|_| live.is_some()),
        ..plan
    }
}

/// Whether the state about to be replaced is to be backed up, and why that would be refused. One that refuses to say
/// anything serves all the same: whoever goes without a backup of it must have said so.
pub fn decide_safety(
    chosen: Option<SafetyBackup>,
    serves: bool,
    refusal: Option<String>,
) -> (SafetyBackup, Option<String>) {
    let is_there = serves || refusal.is_some();
    let wanted = chosen.unwrap_or(if is_there { SafetyBackup::Required } else { SafetyBackup::Skip });
    (wanted, refusal.or_else(|| (!serves).then(|| "etcd is not serving on this node".to_owned())))
}

pub fn approved_request(own: &NodeName, attempt: i32, request: &ClusterRestore, plan: &RestorePlan) -> EtcdRestore {
    let spec = spec_of(request.clone(), attempt);
    let approval = code_of_plan(NAMESPACE, own.as_str(), &spec, plan).unwrap_or_default();
    let mut restore = EtcdRestore::new(own.as_str(), EtcdRestoreSpec { approval, ..spec });
    restore.status = Some(EtcdRestoreStatus { plan: Some(plan.clone()), ..EtcdRestoreStatus::default() });
    restore
}

/// The members that are restored, by name: as people say, as etcd lists them, or as the backup does.
fn members_of(said: &HostAcknowledgements, live: Option<&MemberStatus>, manifest: &Manifest) -> Vec<ListedMember> {
    let listed = |name: &str, peer_urls: &[String], is_learner| ListedMember {
        name: name.to_owned(),
        peer_urls: peer_urls.to_vec(),
        is_learner,
    };
    let mut members: Vec<ListedMember> = match live {
        _ if !said.members.is_empty() => {
            said.members.iter().map(|member| listed(&member.name, &member.peer_urls, false)).collect()
        }
        Some(status) => status.members.iter().map(Member::listed).collect(),
        None => {
            let members = manifest.cluster.members.iter();
            members.map(|member| listed(&member.name, &member.peer_urls, member.is_learner)).collect()
        }
    };
    members.sort_by(|one, other| one.name.cmp(&other.name));
    members
}

/// A master as an agent would report it: this one; of the others the name is known.
fn tracked(name: &str, own: &MemberFacts) -> TrackedAgent {
    let is_own = own.name.as_deref() == Some(name);
    let named = || MemberFacts { name: Some(name.to_owned()), ..MemberFacts::default() };
    let facts = if is_own { own.clone() } else { named() };
    let mut member = EtcdMember::new(name, EtcdMemberSpec {});
    member.status = Some(EtcdMemberStatus { facts, ..EtcdMemberStatus::default() });
    TrackedAgent { member, unchanged_for: Duration::ZERO }
}

fn data_findings(facts: &HostPlanFacts, cluster: &ManifestCluster, said: &HostAcknowledgements) -> Vec<Finding> {
    let HostPlanFacts { live, placed_cluster, cluster_uids, given_up_uids, .. } = facts;
    let mut findings = Vec::new();
    let mut find = |kind, words: &str| findings.push(Finding::new(kind, words));
    if given_up_uids.contains(&cluster.uid) {
        find(
            FindingKind::MasterUnable,
            "this node has data from the same cluster as the backup: omit --without-data, so that the data is kept for \
             a rollback. That flag is only for nodes whose disk was wiped",
        );
    }
    if !cluster_uids.is_empty() && !cluster_uids.contains(&cluster.uid) {
        // `restore undo` asks for the cluster that was here before another cluster's backup was restored.
        let advice = if said.cluster.as_ref() == Some(&cluster.uid) {
            "To replace that data, pass --without-data. The restore then takes no safety backup and cannot be rolled \
             back"
        } else {
            "If this node's disk was wiped and its etcd has since started a new cluster, pass --without-data"
        };
        let words = format!(
            "the backup is from cluster {}, but this node's data belongs to cluster {}. {advice}",
            cluster.uid,
            cluster_uids.join(", ")
        );
        find(FindingKind::OtherCluster, &words);
    } else if cluster_uids.is_empty()
        && placed_cluster.is_some_and(|placed| !is_proven_same(placed, facts, cluster))
        && said.cluster.as_ref() != Some(&cluster.uid)
    {
        let words = format!(
            "cannot determine which cluster this node's data belongs to: its objects are encrypted at rest, or it \
             contains no Kubernetes objects. The backup is from the cluster whose kube-system namespace has UID {uid}. \
             If that is the cluster that you want to restore here, pass --allow-other-cluster {uid}",
            uid = cluster.uid
        );
        find(FindingKind::OtherCluster, &words);
    }
    if placed_cluster.is_none() {
        find(
            FindingKind::NoSafetyBackup,
            "this node has no etcd data to roll back to. If the restore is rolled back after it has begun to stop the \
             control plane, this node's control plane stays down until another restore succeeds",
        );
    }
    if live.is_none() && said.members.is_empty() {
        find(
            FindingKind::Unknown,
            "etcd is not serving on this node, so the restore uses the list of members from the backup",
        );
    }
    findings
}

/// Whether backup and master are of one cluster although its UID cannot be read. Equal ids of etcd prove nothing:
/// clusters made from one template share them.
fn is_proven_same(placed: EtcdClusterId, facts: &HostPlanFacts, backup: &ManifestCluster) -> bool {
    let is_same_key = backup.service_account_key_sha256.is_some()
        && backup.service_account_key_sha256 == facts.fingerprints.service_account_key;
    placed == cluster_of(backup) && is_same_key && facts.guarded_uid.as_ref().is_none_or(|uid| *uid == backup.uid)
}

/// The cluster that masters without data were of. One that cannot be read is nobody's.
pub fn cluster_of(cluster: &ManifestCluster) -> EtcdClusterId {
    EtcdClusterId::try_from(cluster.etcd_cluster_id.clone()).unwrap_or(EtcdClusterId(0))
}

/// Members that the request forgets. No master takes part in an order that leaves one of them out: its data would go on
/// as a cluster of its own.
fn left_out(request: &ClusterRestore, facts: &HostPlanFacts, members: &[ListedMember]) -> Vec<Finding> {
    // Letter by letter, as each master will when it seals the order.
    let is_same = |one: &str, other: &str| one.trim_end_matches('/') == other.trim_end_matches('/');
    let is_named = |url: &String| members.iter().flat_map(|member| &member.peer_urls).any(|named| is_same(named, url));
    let living = facts.live.iter().flat_map(|status| &status.members);
    let forgotten = living.filter(|member| !member.peer_urls.iter().all(is_named));
    let mut words: Vec<String> = forgotten
        .map(|member| {
            format!(
                "{} ({}) is a member of this cluster, but is missing from the restore: add it with --cluster-member, \
                 using this name and peer URL. If it is permanently lost, also specify it with --lost",
                member.name,
                member.peer_urls.join(", ")
            )
        })
        .collect();
    let own = facts.own.name.as_deref().unwrap_or_default();
    let takes_part = |name: &str| request.lost.iter().all(|lost| lost.as_str() != name);
    if !takes_part(own) || members.iter().all(|member| member.name != own) {
        words.push(format!(
            "this node, {own}, is not one of the members to restore: pass --cluster-member NAME=PEERURL for every \
             control-plane node"
        ));
    }
    words.into_iter().map(|words| Finding::new(FindingKind::UnknownMember, words)).collect()
}

#[cfg(test)]
#[path = "plan_tests.rs"]
pub mod tests;
