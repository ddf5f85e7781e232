//! What speaks against a restore, or is to be known before it is approved: a closed list, and what of it is approved.
//!
//! The words of a finding move (minutes, counts); its kind does not, and the kinds are part of what an approval is for.

use std::fmt;

use serde::Serialize;

use crate::condition::names;
use crate::identifier::{BackupId, NodeName};
use crate::order::{ApprovalTerms, OrderedMember, OrderedSafety, OrderedTimeouts, approval_code};
use crate::restore::{ClusterRestore, EtcdRestoreSpec, Finding, PlannedMember, RestorePlan, SafetyBackup};

names! {
    /// Kinds of findings.
    FindingKind {
        /// The agent on a control-plane node has not reported recently.
        AgentSilent,
        /// A control-plane node cannot take part in the restore.
        MasterUnable,
        /// A control-plane node that was declared lost is responding.
        LostMasterAnswers,
        /// A node that was declared lost is not an etcd member, or a member does not belong to any known control-plane
        /// node.
        UnknownMember,
        /// A member is a learner, was never started, or has several peer URLs.
        MemberNotSettled,
        /// The nodes that were declared lost form a quorum. Start the restore with `lifeboat restore` on a
        /// control-plane node instead.
        LostQuorum,
        /// The etcd version on the control-plane nodes cannot read the backup, or the nodes run different minor
        /// versions of etcd.
        VersionMismatch,
        /// A control-plane node does not have enough free disk space.
        NoRoom,
        /// The backup is from another cluster, and the request does not allow that.
        OtherCluster,
        /// The backup has no trusted signature, and the request does not explicitly trust the snapshot's SHA-256.
        Untrusted,
        /// The backup was never verified, so the restored data could not be checked.
        NeverVerified,
        /// The private key that decrypts the backup is missing or wrong.
        NoIdentity,
        /// The location cannot be used to coordinate a restore.
        CannotCoordinate,
        /// The control-plane nodes cannot reach a location while the Kubernetes API is down.
        NeedsApi,
        /// Another restore is running.
        AnotherRestore,
        /// A restore from a file or a member repair is in progress on a control-plane node.
        MasterBusy,
        /// The other members would not have quorum without the member that is being repaired.
        NoQuorum,
        /// etcd has an active alarm, and does not accept writes.
        AlarmRaised,
        /// A node's encryption configuration cannot read the backup's Secrets or other objects.
        UnreadableData,
        /// The backup is from another cluster, and the request allows that.
        AllowedOtherCluster,
        /// The backup is not signed, but the request explicitly trusts the snapshot's SHA-256.
        TrustedByHand,
        /// The backup is at least one day old.
        OldBackup,
        /// The current etcd members differ from those in the backup.
        MembersDiffer,
        /// The keys for encryption at rest or for service accounts have changed since the backup.
        KeysDiffer,
        /// The changes since the backup could not be counted.
        NotCompared,
        /// Persistent volumes are not restored.
        Volumes,
        /// The current state will not be backed up first.
        NoSafetyBackup,
        /// The member that you want to repair is still serving requests.
        MemberServes,
        /// You must restart the kubelets of the worker nodes manually.
        WorkersByHand,
        /// The safety backup of the current state would fail.
        SafetyRefused,
        /// The backup, or a newer one that is skipped, is a safety backup: the state that an earlier restore replaced.
        SafetyBackup,
        /// The backup's database is near or above etcd's quota.
        NearQuota,
        /// A node's encryption configuration cannot read objects of the backup, and the request allows that.
        AllowedUnreadableData,
        /// Lifeboat could not check whether the backup's objects can be decrypted, for example because they are
        /// encrypted with a KMS.
        EncryptionNotChecked,
        /// The backup is from a different Kubernetes version than the control plane runs.
        KubernetesVersionDiffers,
        /// A certificate authority of the cluster was replaced after the backup.
        CertificatesDiffer,
        /// The backup lacks a ClusterRoleBinding that the current control plane needs.
        MissingPermissions,
        /// Lifeboat's own schedules, locations or store credentials are reverted too.
        SettingsReverted,
        /// Some information is not available without the Kubernetes API. Appears only in plans of `lifeboat restore
        /// plan` on a node.
        Unknown,
    }
}

impl FindingKind {
    /// Whether no approval helps.
    pub const fn blocks(self) -> bool {
        match self {
            Self::AgentSilent
            | Self::MasterUnable
            | Self::LostMasterAnswers
            | Self::UnknownMember
            | Self::MemberNotSettled
            | Self::LostQuorum
            | Self::VersionMismatch
            | Self::NoRoom
            | Self::OtherCluster
            | Self::Untrusted
            | Self::NeverVerified
            | Self::NoIdentity
            | Self::CannotCoordinate
            | Self::NeedsApi
            | Self::AnotherRestore
            | Self::MasterBusy
            | Self::NoQuorum
            | Self::SafetyRefused
            | Self::UnreadableData
            | Self::AlarmRaised => true,
            Self::AllowedOtherCluster
            | Self::TrustedByHand
            | Self::OldBackup
            | Self::MembersDiffer
            | Self::KeysDiffer
            | Self::NotCompared
            | Self::Volumes
            | Self::NoSafetyBackup
            | Self::MemberServes
            | Self::WorkersByHand
            | Self::SafetyBackup
            | Self::NearQuota
            | Self::AllowedUnreadableData
            | Self::EncryptionNotChecked
            | Self::KubernetesVersionDiffers
            | Self::CertificatesDiffer
            | Self::MissingPermissions
            | Self::SettingsReverted
            | Self::Unknown => false,
        }
    }
}

impl Finding {
    /// A finding with its words, cut at the schema's length.
    pub fn new(kind: FindingKind, message: impl AsRef<str>) -> Self {
        Self { kind: kind.as_str().to_owned(), message: message.as_ref().chars().take(900).collect() }
    }

    /// Whether no approval helps. What is not known does.
    pub fn blocks(&self) -> bool {
        FindingKind::parse(&self.kind).is_none_or(FindingKind::blocks)
    }

    /// The same finding for a request that accepts unreadable data: that blocker becomes a warning.
    #[must_use]
    pub fn allowing_unreadable_data(self) -> Self {
        if self.kind != FindingKind::UnreadableData.as_str() {
            return self;
        }
        Self { kind: FindingKind::AllowedUnreadableData.as_str().to_owned(), ..self }
    }

    /// As it stands in a plan.
    pub fn line(&self) -> String {
        format!("{}: {}", self.kind, self.message)
    }
}

/// The kind of a line of a plan, as [`Finding::line`] writes it.
pub fn kind_of(line: &str) -> &str {
    line.split_once(": ").map_or(line, |(kind, _)| kind)
}

/// What a plan asks to be approved, owned: the operator makes the code of it, and the agent the order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlannedTerms {
    /// The members that take part, in the order of their names.
    pub members: Vec<OrderedMember>,
    /// Those that are lost.
    pub lost: Vec<OrderedMember>,
    /// The safety backup.
    pub safety: OrderedSafety,
    /// Bounds on time.
    pub timeouts: OrderedTimeouts,
    /// Kinds of warnings and blockers, sorted, each once.
    pub notices: Vec<String>,
}

impl PlannedTerms {
    /// Of a request and its plan.
    pub fn of(request: &ClusterRestore, plan: &RestorePlan) -> Self {
        let ordered = |members: &[PlannedMember]| {
            let mut members: Vec<OrderedMember> = members.iter().map(ordered_member).collect();
            members.sort_by(|one, other| one.name.cmp(&other.name));
            members
        };
        Self {
            members: ordered(&plan.members),
            lost: ordered(&plan.lost),
            safety: match request.safety_backup {
                SafetyBackup::Required => OrderedSafety::Required,
                SafetyBackup::BestEffort => OrderedSafety::BestEffort,
                SafetyBackup::Skip => OrderedSafety::Skipped,
            },
            timeouts: OrderedTimeouts {
                stage_seconds: request.timeouts.stage_seconds,
                outage_seconds: request.timeouts.outage_seconds,
            },
            notices: notices_of(plan),
        }
    }

    /// The approval code of a plan, which needs neither code nor figures in it; nothing where it names no backup.
    pub fn code(&self, namespace: &str, name: &str, spec: &EtcdRestoreSpec, plan: &RestorePlan) -> Option<String> {
        let (request, backup) = (spec.cluster.as_ref()?, plan.backup.as_ref()?);
        let backup_id: BackupId = backup.backup_id.parse().ok()?;
        let terms = ApprovalTerms {
            namespace,
            name,
            attempt: spec.attempt,
            nonce: plan.nonce.as_deref().unwrap_or_default(),
            backup_id: &backup_id,
            sha256: &backup.sha256,
            members: &self.members,
            lost: &self.lost,
            safety: self.safety,
            hold_before_release: request.hold_before_release,
            restart_kubelets: request.restart_kubelets,
            timeouts: self.timeouts,
            notices: &self.notices,
        };
        terms.code().ok()
    }
}

/// Kinds of a plan's warnings and blockers, sorted, each once.
fn notices_of(plan: &RestorePlan) -> Vec<String> {
    let lines = plan.warnings.iter().chain(&plan.blockers);
    let mut notices: Vec<String> = lines.map(|line| kind_of(line).to_owned()).collect();
    notices.sort();
    notices.dedup();
    notices
}

/// What is approved of a plan for one member.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct MemberTerms<'a> {
    namespace: &'a str,
    name: &'a str,
    attempt: i32,
    nonce: &'a str,
    node_name: &'a NodeName,
    member_id: Option<&'a str>,
    peer_urls: Vec<&'a str>,
    notices: &'a [String],
}

/// The approval code of a plan, whatever it is for; nothing where it does not say what that is.
pub fn code_of_plan(namespace: &str, name: &str, spec: &EtcdRestoreSpec, plan: &RestorePlan) -> Option<String> {
    if let Some(request) = &spec.cluster {
        return PlannedTerms::of(request, plan).code(namespace, name, spec, plan);
    }
    let member = plan.member.as_ref()?;
    let terms = MemberTerms {
        namespace,
        name,
        attempt: spec.attempt,
        nonce: plan.nonce.as_deref().unwrap_or_default(),
        node_name: &spec.member.as_ref()?.node_name,
        member_id: member.member_id.as_deref(),
        peer_urls: plan.members.iter().map(|member| member.peer_url.as_str()).collect(),
        notices: &notices_of(plan),
    };
    approval_code(&terms).ok()
}

/// A member as an order names it. Executors know themselves by the name of their member.
fn ordered_member(member: &PlannedMember) -> OrderedMember {
    OrderedMember {
        node_name: NodeName(member.name.clone()),
        name: member.name.clone(),
        peer_url: member.peer_url.trim_end_matches('/').to_owned(),
        version: member.version.clone(),
    }
}

/// The spec of a request as it is kept beside a restore and shown afterwards: without its approval, so that nothing
/// that is made again of it is approved.
pub fn without_approval(spec: &EtcdRestoreSpec) -> EtcdRestoreSpec {
    EtcdRestoreSpec { approval: String::new(), cancel: false, ..spec.clone() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::order::{Order, OrderedBackup, OrderedRequest, RestoreId};
    use serde_json::json;

    fn spec() -> EtcdRestoreSpec {
        serde_json::from_value(json!({"cluster": {"from": {"backupRef": {"name": "b"}}}, "approval": "x"})).unwrap()
    }

    fn plan() -> RestorePlan {
        serde_json::from_value(json!({
            "nonce": "n",
            "backup": {"backupId": "20261124-020304-00000001", "revision": 7, "sha256": "ab"},
            "members": [
                {"nodeName": "node-b", "name": "b", "peerURL": "https://10.0.0.2:2380/", "platform": "StaticPods",
                    "version": "3.6.1"},
                {"nodeName": "node-a", "name": "a", "peerURL": "https://10.0.0.1:2380", "platform": "StaticPods",
                    "version": "3.6.1"}], "warnings": ["Volumes: 3 of them", "OldBackup: 2 days"]}))
        .unwrap()
    }

    fn code(spec: &EtcdRestoreSpec, plan: &RestorePlan) -> String {
        PlannedTerms::of(spec.cluster.as_ref().unwrap(), plan).code("ns", "r", spec, plan).unwrap()
    }

    #[test]
    fn figures_do_not_change_the_code_and_what_would_be_done_does() {
        let (spec, plan) = (spec(), plan());
        let first = code(&spec, &plan);
        let mut moved = plan.clone();
        moved.warnings = vec!["OldBackup: 3 days".into(), "Volumes: 4 of them".into()];
        moved.members.reverse();
        assert_eq!(code(&spec, &moved), first);
        let mut other = spec.clone();
        other.approval.clear();
        assert_eq!(code(&other, &plan), first, "the approval is not approved");
        other.attempt = 2;
        assert_ne!(code(&other, &plan), first);
        let mut other = spec.clone();
        other.cluster.as_mut().unwrap().hold_before_release = true;
        assert_ne!(code(&other, &plan), first);
        for change in [
            |plan: &mut RestorePlan| plan.nonce = Some("m".into()),
            |plan: &mut RestorePlan| plan.warnings.truncate(1),
            |plan: &mut RestorePlan| drop(plan.members.pop()),
            |plan: &mut RestorePlan| plan.members[0].version = "3.6.2".into(),
            |plan: &mut RestorePlan| plan.backup.as_mut().unwrap().sha256 = "cd".into(),
        ] {
            let mut changed = plan.clone();
            change(&mut changed);
            assert_ne!(code(&spec, &changed), first, "{changed:?}");
        }
    }

    /// The code that the operator shows is the one that every master computes from the order.
    #[test]
    fn an_order_made_of_a_plan_is_as_approved() {
        let (spec, plan) = (spec(), plan());
        let request = spec.cluster.as_ref().unwrap();
        let terms = PlannedTerms::of(request, &plan);
        let order = Order {
            members: terms.members.clone(),
            lost: terms.lost.clone(),
            safety: terms.safety,
            timeouts: terms.timeouts,
            notices: terms.notices.clone(),
            hold_before_release: request.hold_before_release,
            restart_kubelets: request.restart_kubelets,
            restore_id: RestoreId::new("ns", "r", 1, "ab"),
            request: OrderedRequest {
                namespace: "ns".into(),
                name: "r".into(),
                attempt: 1,
                nonce: "n".into(),
                approval_code: code(&spec, &plan),
            },
            backup: OrderedBackup {
                backup_id: "20261124-020304-00000001".parse().unwrap(),
                sha256: "ab".into(),
                ..crate::order::tests::order().backup
            },
            ..crate::order::tests::order()
        };
        assert!(order.is_as_approved());
    }

    #[test]
    fn the_code_of_a_plan_for_one_member_is_for_that_member_as_it_is() {
        let spec: EtcdRestoreSpec = serde_json::from_value(json!({"member": {"nodeName": "m1"}})).unwrap();
        let plan = |member_id: &str, state: &str, warning: &str| -> RestorePlan {
            serde_json::from_value(json!({"nonce": "n", "warnings": [warning],
                "member": {"nodeName": "m1", "memberId": member_id, "state": state}}))
            .unwrap()
        };
        let code = |plan: &RestorePlan| code_of_plan("ns", "r", &spec, plan);
        let first = code(&plan("01", "follows", "MemberServes: a"));
        assert!(first.is_some());
        assert_eq!(code(&plan("01", "is behind", "MemberServes: b")), first, "words");
        assert_ne!(code(&plan("02", "follows", "MemberServes: a")), first, "another member");
        assert_ne!(code(&plan("01", "follows", "Other: a")), first, "other warnings");
        assert_eq!(code(&RestorePlan::default()), None);
    }

    #[test]
    fn what_a_newer_agent_found_blocks() {
        assert!(Finding { kind: "Unheard".into(), message: String::new() }.blocks());
        assert!(!Finding::new(FindingKind::Volumes, "w").blocks());
        assert_eq!(Finding::new(FindingKind::NoRoom, "w").line(), "NoRoom: w");
    }

    #[test]
    fn nothing_that_is_made_again_is_approved() {
        let mut spec = spec();
        spec.cancel = true;
        let kept = without_approval(&spec);
        assert!(kept.approval.is_empty() && !kept.cancel && kept.cluster == spec.cluster);
    }
}
