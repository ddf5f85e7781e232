//! The controller of EtcdRestores: has them planned and ordered, and says how far they are and how they ended.
//!
//! One at a time: of two that are approved at once the second must see the first.

use std::time::Instant;

use kube::ResourceExt;
use kube::runtime::reflector::Store;
use lifeboat_crds::{EtcdRestore, EtcdRestoreStatus};
use lifeboat_decisions::restore::kubelets::worker_to_observe;
use lifeboat_decisions::restore::workers::next_lease_check;
use lifeboat_decisions::restore::{RestoreDecision, decide_restore, has_ended};

use crate::apply::{ReconcileError, WriteOutcome, WritePrecondition};
use crate::controller::{Controller, ControllerContext, Requeue, now};
use crate::kind::{ChangedObject, ResourceKind};
use crate::kubelet_pods::{apply_pods, fetch_worker};
use crate::node_leases::fetch_node_leases;
use crate::observe::{backups_for_restore, observe_restore};
use crate::stores::{ObjectCaches, WatchedObject, readable_objects};

/// The controller of EtcdRestores.
pub struct RestoreController;

impl Controller for RestoreController {
    type Kind = EtcdRestore;
    const NAME: &'static str = "restores";
    const CONCURRENCY: u16 = 1;

    fn store(stores: &ObjectCaches) -> &Store<WatchedObject<Self::Kind>> {
        &stores.restores
    }

    fn wakes(touched: &ChangedObject, stores: &ObjectCaches) -> Vec<String> {
        let ChangedObject { kind, name, schedule: _, location: _, is_heartbeat } = touched;
        match kind {
            ResourceKind::Restore if *is_heartbeat => vec![name.clone()],
            ResourceKind::Restore => {
                let mut woken = named(stores, |other| !has_ended(other) && other.name_any() != *name);
                woken.push(name.clone());
                woken
            }
            ResourceKind::Backup if *is_heartbeat => Vec::new(),
            ResourceKind::Backup | ResourceKind::Location => named(stores, |restore| !has_ended(restore)),
            // How one ended is told by one master after the other.
            ResourceKind::Member => named(stores, |_| true),
            ResourceKind::Schedule | ResourceKind::Recovery => Vec::new(),
        }
    }

    async fn reconcile(context: &ControllerContext, restore: &EtcdRestore) -> Result<Requeue, ReconcileError> {
        let around = backups_for_restore(restore, &context.stores);
        let mut observed = observe_restore(restore, &around, &context.stores, &context.liveness, Instant::now());
        observed.may_restart_workers = context.worker_pod.is_some();
        if restore.status.as_ref().is_some_and(|status| next_lease_check(status, now()).is_some()) {
            observed.leases = fetch_node_leases(context.writer.client()).await;
        }
        if let Some(node) = worker_to_observe(&observed) {
            observed.turn = fetch_worker(context.writer.client(), restore, node).await;
        }
        let RestoreDecision { status, events, pods, requeue_after } = decide_restore(&observed, now());
        // The agents write `execution` and `nodes`.
        let before = restore.status.clone().unwrap_or_default();
        let current = EtcdRestoreStatus { execution: None, nodes: Vec::new(), ..before };
        let written = context.writer.apply_status(restore, &current, &status, WritePrecondition::Version).await?;
        if written == WriteOutcome::Applied {
            context.events.publish(restore, "Restore", &events);
        }
        match written {
            WriteOutcome::Applied | WriteOutcome::Unchanged => {
                apply_pods(&context.writer, restore, context.worker_pod.as_ref(), &pods).await?;
            }
            WriteOutcome::Outdated | WriteOutcome::Gone => {}
        }
        Ok(Requeue::after_write(written, requeue_after.map_or(Requeue::OnChange, Requeue::After)))
    }
}

fn named(stores: &ObjectCaches, is_meant: impl Fn(&EtcdRestore) -> bool) -> Vec<String> {
    let restores = readable_objects(&stores.restores);
    let restores = restores.iter().filter_map(|guarded| guarded.0.as_ref().ok());
    restores.filter(|restore| is_meant(restore)).map(ResourceExt::name_any).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::apply::ObjectWriter;
    use crate::assignments::RecentAssignments;
    use crate::events::event_queue;
    use crate::kind::ValueFingerprint;
    use crate::leadership::LeadershipGate;
    use crate::liveness::LivenessTracker;
    use crate::metrics::OperatorMetrics;
    use crate::mock::MockApiServer;
    use jiff::{SignedDuration, Timestamp};
    use lifeboat_crds::label;
    use serde_json::{Value, json};
    use std::sync::Arc;
    use std::time::Duration;

    fn object(kind: &str, name: &str, more: &Value) -> Value {
        let mut object = json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": kind,
            "metadata": {"name": name, "namespace": "lifeboat", "uid": name}});
        object.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        object
    }

    /// Caches with a restore that has ended and one that has not, and what they could mean.
    fn stores() -> ObjectCaches {
        let request = json!({"cluster": {"from": {"latest": {"scheduleRef": {"name": "nightly"}}}}});
        let complete = json!([{"type": "Complete", "status": "True", "reason": "Restored", "message": "",
            "lastTransitionTime": "2026-11-24T00:00:00Z"}]);
        let backup = json!({"spec": {"locationRef": {"name": "bucket"}}});
        let mut nightly = object("EtcdBackup", "nightly-1", &backup);
        nightly["metadata"]["labels"] = json!({label::SCHEDULE: "nightly"});
        let (stores, mut writers) = ObjectCaches::new("lifeboat");
        writers.fill(
            &stores,
            &[
                object(
                    "EtcdRestore",
                    "ended",
                    &json!({"spec": request, "status": {"attempt": 1, "conditions": complete}}),
                ),
                object("EtcdRestore", "planned", &json!({"spec": request, "status": {"attempt": 1}})),
                object("EtcdBackupLocation", "bucket", &json!({"spec": {"s3": {"bucket": "abc"}}})),
                object("EtcdMember", "m1", &json!({"status": {}})),
                object("EtcdBackup", "by-hand", &backup),
                nightly,
            ],
        );
        stores
    }

    fn woken(kind: ResourceKind, name: &str, is_heartbeat: bool) -> Vec<String> {
        let touched = ChangedObject { kind, name: name.into(), schedule: None, location: None, is_heartbeat };
        let mut names = RestoreController::wakes(&touched, &stores());
        names.sort();
        names
    }

    #[test]
    fn a_restore_that_is_not_over_is_woken_by_all_it_depends_on() {
        assert_eq!(woken(ResourceKind::Restore, "planned", true), ["planned"]);
        assert_eq!(woken(ResourceKind::Restore, "planned", false), ["planned"]);
        assert_eq!(woken(ResourceKind::Restore, "gone", false), ["gone", "planned"]);
        assert_eq!(woken(ResourceKind::Backup, "nightly-1", false), ["planned"]);
        assert_eq!(woken(ResourceKind::Backup, "nightly-1", true), Vec::<String>::new());
        assert_eq!(woken(ResourceKind::Location, "bucket", false), ["planned"]);
        assert_eq!(woken(ResourceKind::Member, "m1", false), ["ended", "planned"], "each master tells how it ended");
    }

    #[test]
    fn a_restore_sees_what_it_could_mean_and_the_others() {
        let (stores, liveness, start) = (stores(), LivenessTracker::default(), Instant::now());
        let cached = |name: &str| crate::stores::find_object(&stores.restores, "lifeboat", name).unwrap();
        assert!(backups_for_restore(&cached("ended"), &stores).is_empty(), "it means none any more");
        liveness.saw(ResourceKind::Restore, "planned", ValueFingerprint::of(&1), start);
        let around = backups_for_restore(&cached("planned"), &stores);
        let observed = observe_restore(&cached("planned"), &around, &stores, &liveness, start + Duration::from_secs(7));
        assert_eq!(observed.backups.iter().map(|backup| backup.name_any()).collect::<Vec<_>>(), ["nightly-1"]);
        assert_eq!(observed.others.iter().map(ResourceExt::name_any).collect::<Vec<_>>(), ["ended"]);
        assert_eq!(observed.locations.keys().collect::<Vec<_>>(), ["bucket"]);
        assert_eq!((observed.members.len(), observed.execution_unchanged_for), (1, Duration::from_secs(7)));
    }

    const ID: &str = "0123456789abcdef0123";

    /// So many seconds ago.
    fn ago(seconds: i64) -> String {
        (now() - SignedDuration::from_secs(seconds)).to_string()
    }

    /// A restore that has ended, and caches with the master that tells of it. It is the turn of worker w2.
    fn restarting() -> (ObjectCaches, EtcdRestore) {
        let (stores, mut writers) = ObjectCaches::new("lifeboat");
        let last = json!({"restoreId": ID, "ref": "r", "attempt": 1, "outcome": "Restored", "time": ago(60)});
        let told = json!({"heartbeatTime": ago(0), "lastRestore": last});
        writers.fill(&stores, &[object("EtcdMember", "m1", &json!({"status": told}))]);
        let complete = json!({"type": "Complete", "status": "True", "reason": "Restored", "message": "",
            "lastTransitionTime": ago(50)});
        let restarts = json!({"restarted": 1, "nodeName": "w2", "startTime": ago(10)});
        let status = json!({"attempt": 1, "restoreId": ID, "nodesReady": "1/1", "conditions": [complete],
            "workers": {"total": 2, "back": 2, "restarts": restarts}});
        let from = json!({"backupRef": {"name": "b"}});
        let spec = json!({"cluster": {"from": from, "restartKubelets": "All"}});
        let restore = object("EtcdRestore", "r", &json!({"spec": spec, "status": status}));
        (stores, serde_json::from_value(restore).unwrap())
    }

    /// What the API server is asked, one after the other, when a worker is to have its kubelet restarted.
    #[tokio::test]
    async fn a_worker_whose_turn_stands_in_the_status_gets_the_pod_that_restarts_its_kubelet() {
        let (client, mut server) = MockApiServer::start();
        let (stores, restore) = restarting();
        let template = json!({"hostPID": true, "containers": [{"name": "restart-kubelet", "image": "agent"}]});
        let context = ControllerContext {
            metrics: Arc::new(OperatorMetrics::new(stores.clone(), LeadershipGate::fixed(true))),
            stores,
            liveness: Arc::default(),
            writer: ObjectWriter::new(client.clone(), "lifeboat", LeadershipGate::fixed(true)),
            events: event_queue(client, "pod").0,
            assignments: RecentAssignments::default(),
            worker_pod: Some(serde_json::from_value(template).unwrap()),
        };
        let script = async {
            let lease = |node: &str| {
                json!({"metadata": {"name": node}, "spec": {"renewTime": format!("{:.6}",
                Timestamp::now())}})
            };
            let leases = json!({"apiVersion": "coordination.k8s.io/v1", "kind": "LeaseList", "metadata": {},
                "items": [lease("w1"), lease("w2")]});
            server
                .expect("GET", "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases")
                .await
                .answer(200, &leases);
            let pods = "/api/v1/namespaces/lifeboat/pods";
            let asked = server.expect("GET", &format!("{pods}?")).await;
            assert!(asked.uri.contains(ID), "{}", asked.uri);
            let left = json!({"metadata": {"name": "left"}, "spec": {"nodeName": "w1", "containers": []}});
            asked.answer(200, &json!({"apiVersion": "v1", "kind": "PodList", "metadata": {}, "items": [left]}));
            let ready = json!({"conditions": [{"type": "Ready", "status": "True"}]});
            let node = json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "w2"}, "status": ready});
            server.expect("GET", "/api/v1/nodes/w2").await.answer(200, &node);
            let asked = server
                .expect("PATCH", "/apis/etcd.lifeboat.dev/v1alpha1/namespaces/lifeboat/etcdrestores/r/status")
                .await;
            assert_eq!(asked.json()["status"]["workers"]["restarts"]["nodeName"], "w2");
            asked.answer(200, &object("EtcdRestore", "r", &json!({"spec": {}})));
            server.expect("DELETE", &format!("{pods}/left")).await.answer_not_found();
            let asked = server.expect("POST", &format!("{pods}?")).await;
            let pod = asked.json().clone();
            assert_eq!((&pod["spec"]["nodeName"], &pod["spec"]["hostPID"]), (&json!("w2"), &json!(true)));
            let args = &pod["spec"]["containers"][0]["args"];
            assert_eq!((&args[0], &args[1]), (&json!("restart-kubelet"), &json!("--unless-since")));
            assert_eq!(pod["metadata"]["labels"], json!({label::KUBELET_RESTART: ID}));
            assert_eq!(pod["metadata"]["ownerReferences"][0]["uid"], "r");
            asked.answer(201, &pod);
        };
        let (next, ()) = tokio::join!(RestoreController::reconcile(&context, &restore), script);
        assert_eq!(next.unwrap(), Requeue::After(Duration::from_secs(5)));
    }
}
