//! The workers after a restore: whose kubelets write their leases again, by what the operator reads of those.
//!
//! Their kubelets hold revisions of before. Watched for some minutes after the end, and as long as the operator
//! restarts them ([`super::kubelets`]); then left as it was seen last.

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use lifeboat_crds::restore::WorkersStatus;
use lifeboat_crds::{ConditionStatus, ConditionType, EtcdRestoreStatus, NodeName};

use super::leases::{MOST_NAMED, leases_of_workers};
use super::{RestoreEvaluation, kubelets};
use crate::after;
use crate::conditions::condition_since;

/// A kubelet writes its lease every ten seconds, and asks for the API server again within half a minute.
const WATCHED: SignedDuration = SignedDuration::from_mins(10);
/// Between looks at the leases.
const LOOK: Duration = Duration::from_secs(15);
/// Until leases are to be read again for a restore; nothing where they are not, or no more.
pub fn next_lease_check(status: &EtcdRestoreStatus, now: Timestamp) -> Option<Duration> {
    // One member came back, and nobody's revisions went.
    status.plan.as_ref().is_none_or(|plan| plan.member.is_none()).then_some(())?;
    let ended = condition_since(&status.conditions, ConditionType::Complete, ConditionStatus::True)?;
    if kubelets::under_way(status).is_some() {
        return Some(kubelets::LOOK);
    }
    let are_all_back = status.workers.as_ref().is_some_and(|workers| workers.back >= workers.total);
    (!are_all_back && now < after(ended, WATCHED)).then_some(LOOK)
}

impl RestoreEvaluation<'_> {
    /// Takes down which workers were heard of since the restore ended.
    pub(super) fn update_workers(&mut self, ended: Timestamp) {
        let Some(workers) = leases_of_workers(self.observed) else { return };
        let silent = workers.iter().filter(|lease| !lease.is_renewed_since(ended));
        let mut silent: Vec<NodeName> = silent.map(|lease| lease.node.clone()).collect();
        let count = |number: usize| i32::try_from(number).unwrap_or(i32::MAX);
        let (total, back) = (count(workers.len()), count(workers.len() - silent.len()));
        silent.truncate(MOST_NAMED);
        let restarts = self.status.workers.take().and_then(|workers| workers.restarts);
        self.status.workers = Some(WorkersStatus { total, back, silent, restarts });
    }
}

pub(super) fn describe_workers(workers: Option<&WorkersStatus>) -> String {
    let Some(WorkersStatus { total, back, silent, restarts }) = workers else {
        return ". Restart the kubelet on each worker node, one at a time".to_owned();
    };
    let silent: Vec<&str> = silent.iter().map(NodeName::as_str).collect();
    let silent =
        if silent.is_empty() { String::new() } else { format!("; no lease renewed by: {}", silent.join(", ")) };
    let heard = format!(". {back} of {total} worker nodes are renewing their leases again{silent}");
    match (restarts, total) {
        (None, 0) => String::new(),
        (None, _) => format!(
            "{heard}. Their kubelets were not restarted: run `systemctl restart kubelet` on each worker node, one at a \
             time"
        ),
        (Some(restarts), 0) => format!(". {}", kubelets::describe_restarts(restarts)),
        (Some(restarts), _) => format!("{heard}. {}", kubelets::describe_restarts(restarts)),
    }
}
