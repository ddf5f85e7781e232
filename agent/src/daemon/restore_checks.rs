//! Checks the cluster after a restore, for this node's EtcdMember. It has a task of its own, because requests to a
//! broken cluster are slow and heartbeats must not wait for them.

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use kube::Client;
use lifeboat_crds::cluster_check::{ClusterCheckReport, ClusterCheckResult};
use lifeboat_crds::member::LastRestore;
use lifeboat_decisions::cluster_checks::{CHECKED_FOR, CheckTimes, STARTUP_TIME, evaluate_cluster, worst_result};
use lifeboat_master::kubeadm::kubelet_binding::BINDING;
use lifeboat_recovery::cluster_probe::ClusterProbe;
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::cluster_checks::{KubeletAccessRepair, NodeAccess};

pub struct RestoreChecker {
    /// The agent's own client. It can read /readyz and the locations if the node has no admin kubeconfig.
    client: Client,
    namespace: String,
    /// The restore whose checks are running or finished.
    restore_id: Option<String>,
    task: JoinSet<()>,
    reports: watch::Receiver<Option<ClusterCheckReport>>,
}

impl RestoreChecker {
    pub fn new(client: Client, namespace: String) -> Self {
        Self { client, namespace, restore_id: None, task: JoinSet::new(), reports: watch::channel(None).1 }
    }

    /// Starts the checks if `last` is a new and recent restore, and returns the latest results for it.
    pub fn report(
        &mut self,
        last: Option<&LastRestore>,
        access: impl FnOnce() -> NodeAccess,
    ) -> Option<ClusterCheckReport> {
        let last = last.filter(|last| last.outcome == LastRestore::RESTORED)?;
        let ended = last.time.as_ref()?.0;
        if Timestamp::now().duration_since(ended) >= CHECKED_FOR {
            return None;
        }
        if self.restore_id.as_ref() != Some(&last.restore_id) {
            self.restore_id = Some(last.restore_id.clone());
            let (sender, reports) = watch::channel(None);
            // Dropping the old set aborts the checks of the restore before.
            (self.task, self.reports) = (JoinSet::new(), reports);
            let (client, namespace) = (self.client.clone(), self.namespace.clone());
            let checks =
                RepeatedChecks { access: access(), client, namespace, restore_id: last.restore_id.clone(), ended };
            self.task.spawn(checks.run(sender));
        }
        self.reports.borrow().clone()
    }

    /// Returns when the results have changed.
    pub async fn changed(&mut self) {
        if self.reports.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

struct RepeatedChecks {
    access: NodeAccess,
    client: Client,
    namespace: String,
    restore_id: String,
    ended: Timestamp,
}

impl RepeatedChecks {
    /// Until all checks pass, so that the condition follows what the administrator fixes.
    async fn run(self, reports: watch::Sender<Option<ClusterCheckReport>>) {
        let mut repair = KubeletAccessRepair::after_restore(&self.access);
        loop {
            let probe = self.access.probe(Some(&self.namespace)).await;
            if repair.attempt(&probe).await {
                tracing::info!(
                    binding = BINDING,
                    "created a ClusterRoleBinding that was missing from the restored backup"
                );
            }
            let probe = probe.unwrap_or_else(|_| self.own_probe());
            let observed = probe.observe().await;
            let now = Timestamp::now();
            let age = now.duration_since(self.ended);
            let times = CheckTimes { restored: Some(self.ended), is_starting: age < STARTUP_TIME, now };
            let checks = evaluate_cluster(&observed, &times);
            let is_finished = worst_result(&checks) == ClusterCheckResult::Passed || age >= CHECKED_FOR;
            let report = Some(ClusterCheckReport { restore_id: self.restore_id.clone(), checks });
            reports.send_if_modified(|known| std::mem::replace(known, report.clone()) != report);
            if is_finished {
                return;
            }
            tokio::time::sleep(pause(age)).await;
        }
    }

    fn own_probe(&self) -> ClusterProbe {
        ClusterProbe {
            client: self.client.clone(),
            server_name: format!("the API server that the agent on {} uses", self.access.node),
            direct: None,
            node: None,
            namespace: Some(self.namespace.clone()),
        }
    }
}

/// Each round lists all Secrets and nodes, so rounds become rarer.
fn pause(age: SignedDuration) -> Duration {
    Duration::from_secs((age.as_secs() / 10).clamp(5, 900).unsigned_abs())
}
