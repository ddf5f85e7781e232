//! The order of an approved request, whether an EtcdRestore makes it or a human on a master. Pure.

use jiff::Timestamp;
use lifeboat_crds::finding::PlannedTerms;
use lifeboat_crds::identifier::InvalidBackupId;
use lifeboat_crds::order::{BUMP, EtcdClusterId, Order, OrderedBackup, OrderedRequest, RestoreId};
use lifeboat_crds::restore::{ClusterRestore, PlannedBackup, RestorePlan};
use lifeboat_crds::{BackupId, EtcdRestore, Reason};

#[derive(Debug, thiserror::Error)]
#[error("{1}")]
pub struct OrderRefusal(pub Reason, pub String);

#[derive(Clone, Copy, Debug)]
pub struct PlannedRequest<'r> {
    pub restore: &'r EtcdRestore,
    pub cluster: &'r ClusterRestore,
    pub plan: &'r RestorePlan,
    pub backup: &'r PlannedBackup,
}

impl<'r> PlannedRequest<'r> {
    /// Of an object; nothing where it asks for something else, or no plan names a backup yet.
    pub fn of(restore: &'r EtcdRestore) -> Option<Self> {
        let plan = restore.status.as_ref()?.plan.as_ref()?;
        Some(Self { restore, cluster: restore.spec.cluster.as_ref()?, plan, backup: plan.backup.as_ref()? })
    }

    pub fn name(&self) -> &'r str {
        self.restore.metadata.name.as_deref().unwrap_or_default()
    }

    pub fn id(&self, namespace: &str) -> RestoreId {
        RestoreId::new(namespace, self.name(), self.restore.spec.attempt, &self.backup.sha256)
    }

    pub fn coordination_location(&self) -> &'r str {
        self.cluster.coordination_ref.as_ref().map_or(self.backup.location.as_str(), |named| named.name.as_str())
    }
}

#[derive(Clone, Debug)]
pub struct OrderInput<'a> {
    pub namespace: &'a str,
    /// UID of the kube-system namespace.
    pub cluster: &'a str,
    pub old_cluster_id: EtcdClusterId,
    /// Highest revision that any member ever had, as far as it is known.
    pub highest: i64,
    /// Every API server of the cluster uses the etcd of its own master alone.
    pub loopback_api_servers: bool,
    pub lost_quorum_acknowledged: bool,
    pub author: &'a str,
    pub token: &'a str,
    pub now: Timestamp,
}

pub fn compose_order(request: &PlannedRequest<'_>, facts: &OrderInput<'_>) -> Result<Order, OrderRefusal> {
    let PlannedRequest { restore, cluster, plan, backup } = *request;
    let OrderInput { namespace, cluster: uid, old_cluster_id, author, token, now, .. } = facts;
    let because = |reason, words: &str| OrderRefusal(reason, words.to_owned());
    if !plan.blockers.is_empty() {
        return Err(because(Reason::PlanRefused, "the plan has blockers: the restore was not started"));
    }
    let terms = PlannedTerms::of(cluster, plan);
    let code = terms.code(namespace, request.name(), &restore.spec, plan);
    if code.is_none() || code.as_deref() != Some(restore.spec.approval.trim()) {
        return Err(because(
            Reason::ApprovalMismatch,
            "spec.approval does not match this plan's approval code: the restore was not started",
        ));
    }
    let backup_id: BackupId = backup.backup_id.parse().map_err(|error: InvalidBackupId| {
        OrderRefusal(Reason::PlanRefused, format!("status.plan.backup.backupId: {error}"))
    })?;
    let PlannedTerms { members, lost, safety, timeouts, notices } = terms;
    Ok(Order {
        restore_id: request.id(namespace),
        request: OrderedRequest {
            namespace: (*namespace).to_owned(),
            name: request.name().to_owned(),
            attempt: restore.spec.attempt,
            nonce: plan.nonce.clone().unwrap_or_default(),
            approval_code: code.unwrap_or_default(),
        },
        cluster: (*uid).to_owned(),
        old_cluster_id: *old_cluster_id,
        members,
        lost,
        lost_quorum_acknowledged: facts.lost_quorum_acknowledged,
        backup: OrderedBackup {
            backup_id,
            cluster: backup.cluster.clone(),
            sha256: backup.sha256.clone(),
            content_hash: backup.content_hash.clone(),
            revision: backup.revision,
        },
        token: format!("lifeboat-{token}"),
        bump_to: first_revision(facts.highest, backup),
        author: (*author).into(),
        safety,
        hold_before_release: cluster.hold_before_release,
        restart_kubelets: cluster.restart_kubelets,
        timeouts,
        notices,
        loopback_api_servers: facts.loopback_api_servers,
        coordination: (*uid).to_owned(),
        sealed_keys: std::collections::BTreeMap::new(),
        time: *now,
    })
}

/// Where the revisions of the restored cluster go on: above the highest that any member is known to have had.
pub fn first_revision(highest: i64, backup: &PlannedBackup) -> i64 {
    highest.max(backup.revision).saturating_add(BUMP)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn restore(approval: &str) -> EtcdRestore {
        serde_json::from_value(json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdRestore",
            "metadata": {"name": "back"},
            "spec": {"cluster": {"from": {"backupRef": {"name": "b"}}, "holdBeforeRelease": true},
                "approval": approval}, "status": {"plan": {"nonce": "n",
                "backup": {"backupId": "20261124-020304-00000001", "revision": 7, "sha256": "ab", "cluster": "uid",
                    "contentHash": "cd", "location": "offsite"},
                "members": [{"nodeName": "node-a", "name": "a", "peerURL": "https://10.0.0.1:2380",
                    "platform": "StaticPods", "version": "3.6.1"}], "warnings": ["Volumes: are not restored"]}}}))
        .unwrap()
    }

    fn compose_of(restore: &EtcdRestore, highest: i64) -> Result<Order, OrderRefusal> {
        let facts = OrderInput {
            namespace: "ns",
            cluster: "uid",
            old_cluster_id: EtcdClusterId(9),
            highest,
            loopback_api_servers: true,
            lost_quorum_acknowledged: false,
            author: "a",
            token: "t",
            now: Timestamp::UNIX_EPOCH,
        };
        compose_order(&PlannedRequest::of(restore).unwrap(), &facts)
    }

    fn code() -> String {
        let restore = restore("");
        let request = PlannedRequest::of(&restore).unwrap();
        PlannedTerms::of(request.cluster, request.plan).code("ns", "back", &restore.spec, request.plan).unwrap()
    }

    #[test]
    fn only_what_was_approved_is_ordered_and_every_master_can_tell() {
        let order = compose_of(&restore(&code()), 1_000).unwrap();
        assert!(order.is_as_approved() && order.hold_before_release);
        assert_eq!(order.restore_id, id_of("back"));
        assert_eq!(order.bump_to, 1_000 + BUMP);
        assert_eq!(compose_of(&restore(&code()), 3).unwrap().bump_to, 7 + BUMP, "never below the backup");
        let reason = |restore: &EtcdRestore| compose_of(restore, 0).unwrap_err().0;
        assert_eq!(reason(&restore("")), Reason::ApprovalMismatch);
        assert_eq!(reason(&restore("0000-0000")), Reason::ApprovalMismatch);
        let mut altered = restore(&code());
        altered.status.as_mut().unwrap().plan.as_mut().unwrap().members[0].version = "3.6.2".into();
        assert_eq!(reason(&altered), Reason::ApprovalMismatch);
        let mut blocked = restore(&code());
        blocked.status.as_mut().unwrap().plan.as_mut().unwrap().blockers.push("NoRoom: w".into());
        assert_eq!(reason(&blocked), Reason::PlanRefused);
    }

    fn id_of(name: &str) -> RestoreId {
        RestoreId::new("ns", name, 1, "ab")
    }
}
