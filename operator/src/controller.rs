//! The driver that all controllers share: what wakes them, how often they are tried, how they end.
//!
//! Never two reconciles of one object at once (kube's applier sees to that), a bounded number in all, each with a
//! deadline. A controller only says what wakes it and how to reconcile one object.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::fmt::Debug;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::{Stream, StreamExt, stream};
use jiff::Timestamp;
use k8s_openapi::api::core::v1::PodSpec;
use kube::runtime::controller::{self, Action, applier};
use kube::runtime::reflector::{ObjectRef, Store};
use kube::{Resource, ResourceExt};
use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::{RecvError, TryRecvError};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use crate::apply::{ObjectWriter, ReconcileError, ReconcileErrorClass, WriteOutcome};
use crate::assignments::RecentAssignments;
use crate::events::EventSink;
use crate::kind::{ChangeNotice, ChangedObject, WatchedResource};
use crate::liveness::LivenessTracker;
use crate::metrics::OperatorMetrics;
use crate::stores::{ObjectCaches, WatchedObject};

/// Longest time for one reconcile, well within the lease.
const RECONCILE_TIMEOUT: Duration = Duration::from_secs(10);
/// Several changes within this time are one reconcile.
const DEBOUNCE: Duration = Duration::from_millis(50);
/// Until a stale cache is looked at again; its next event usually comes first.
const STALE_PAUSE: Duration = Duration::from_secs(1);
/// Until a failed reconcile is tried again.
const TRANSIENT_PAUSE: Duration = Duration::from_secs(5);
/// The same where somebody must change something first.
const PERMANENT_PAUSE: Duration = Duration::from_secs(60);
/// No decision makes its object spin.
const MINIMUM_PAUSE: Duration = Duration::from_secs(1);

/// What controllers work with.
pub struct ControllerContext {
    pub stores: ObjectCaches,
    /// How long signs of life stand still.
    pub liveness: Arc<LivenessTracker>,
    /// Writes to the API.
    pub writer: ObjectWriter,
    pub events: EventSink,
    pub metrics: Arc<OperatorMetrics>,
    /// Assignments the caches may not show yet.
    pub assignments: RecentAssignments,
    /// The pod that restarts the kubelet of a worker, if the operator may make any.
    pub worker_pod: Option<PodSpec>,
}

/// When an object is looked at again if nothing happens to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Requeue {
    /// After this time.
    After(Duration),
    /// Only if something happens.
    OnChange,
}

impl Requeue {
    /// What follows a status write: the time that was decided, or soon if the decision did not land.
    pub fn after_write(written: WriteOutcome, decided: Requeue) -> Self {
        match written {
            WriteOutcome::Applied | WriteOutcome::Unchanged => decided,
            WriteOutcome::Outdated => Self::After(STALE_PAUSE),
            WriteOutcome::Gone => Self::OnChange,
        }
    }
}

impl From<Requeue> for Action {
    fn from(next: Requeue) -> Self {
        match next {
            Requeue::After(pause) => Self::requeue(pause.max(MINIMUM_PAUSE)),
            Requeue::OnChange => Self::await_change(),
        }
    }
}

/// The clock as deciders see it: whole seconds, as objects keep them.
pub fn now() -> Timestamp {
    lifeboat_crds::whole_seconds(Timestamp::now())
}

pub trait Controller: Send + Sync + 'static {
    /// The kind it reconciles.
    type Kind: WatchedResource + Clone + Debug + Send + Sync + 'static;
    /// Its name in logs and metrics.
    const NAME: &'static str;
    /// Reconciles that may run at once.
    const CONCURRENCY: u16;

    fn store(stores: &ObjectCaches) -> &Store<WatchedObject<Self::Kind>>;

    /// Names of the objects to look at because of `touched`.
    fn wakes(touched: &ChangedObject, stores: &ObjectCaches) -> Vec<String>;

    /// Observes, decides, applies and reports one object.
    fn reconcile(
        context: &ControllerContext,
        object: &Self::Kind,
    ) -> impl Future<Output = Result<Requeue, ReconcileError>> + Send;
}

/// Runs a controller until `shutdown`; reconciles that have begun end by themselves.
pub async fn run_controller<C: Controller>(context: Arc<ControllerContext>, shutdown: CancellationToken) {
    let store = C::store(&context.stores).clone();
    // Without its CRD a store never becomes ready, and the applier would not end with its queue.
    if shutdown.run_until_cancelled(store.wait_until_ready()).await.is_none() {
        return;
    }
    let queue = queue::<C>(context.stores.clone()).take_until(shutdown.cancelled_owned());
    let config = controller::Config::default().concurrency(C::CONCURRENCY);
    applier(reconcile_one::<C>, retry_later::<C>, context.clone(), store, queue, config)
        .for_each(|result| {
            match result {
                // An object deleted since it was queued.
                Ok(_) | Err(controller::Error::ObjectNotFound(_)) => {}
                Err(controller::Error::ReconcilerFailed(error, object)) => {
                    context.metrics.count_error(C::NAME, error.reason());
                    if context.writer.is_worth_logging(&error) {
                        tracing::warn!(controller = C::NAME, object = %object.name, %error, "reconcile failed");
                    }
                }
                Err(controller::Error::QueueError(never)) => match never {},
                Err(controller::Error::RunnerError(error)) => {
                    tracing::error!(controller = C::NAME, %error, "controller cannot run");
                }
            }
            std::future::ready(())
        })
        .await;
}

/// Objects to reconcile: everything once, then whatever is touched; everything again after falling behind.
fn queue<C: Controller>(
    stores: ObjectCaches,
) -> impl Stream<Item = Result<ObjectRef<WatchedObject<C::Kind>>, Infallible>> {
    // Subscribed before everything is listed: nothing falls between.
    let touched = stores.subscribe();
    let first = everything::<C>(&stores);
    let rest = stream::unfold((touched, stores), |(mut touched, stores)| async move {
        let woken = next_woken::<C>(&mut touched, &stores).await?;
        Some((woken, (touched, stores)))
    });
    stream::iter([first]).chain(rest).flat_map(stream::iter).map(Ok)
}

/// What is woken by the next change and those right after it. Gathered here: kube's own debounce begins anew with each
/// change, and a run whose siblings change all the time would not have its turn for minutes.
async fn next_woken<C: Controller>(
    touched: &mut Receiver<ChangeNotice>,
    stores: &ObjectCaches,
) -> Option<Vec<ObjectRef<WatchedObject<C::Kind>>>> {
    let mut next = match touched.recv().await {
        Ok(first) => Ok(first),
        Err(RecvError::Lagged(behind)) => Err(TryRecvError::Lagged(behind)),
        Err(RecvError::Closed) => return None,
    };
    tokio::time::sleep(DEBOUNCE).await;
    let mut names = BTreeSet::new();
    loop {
        match next {
            Ok(ChangeNotice::One(touched)) => names.extend(C::wakes(&touched, stores)),
            Ok(ChangeNotice::Everything(_)) | Err(TryRecvError::Lagged(_)) => {
                names.extend(C::store(stores).state().iter().map(|object| object.name_any()));
            }
            Err(TryRecvError::Empty | TryRecvError::Closed) => break,
        }
        next = touched.try_recv();
    }
    Some(names.iter().map(|name| ObjectRef::new(name).within(&stores.namespace)).collect())
}

fn everything<C: Controller>(stores: &ObjectCaches) -> Vec<ObjectRef<WatchedObject<C::Kind>>> {
    C::store(stores).state().iter().map(|object| ObjectRef::from_obj(&**object)).collect()
}

fn reconcile_one<C: Controller>(
    object: Arc<WatchedObject<C::Kind>>,
    context: Arc<ControllerContext>,
) -> futures::future::BoxFuture<'static, Result<Action, ReconcileError>> {
    Box::pin(async move {
        let object = match &object.0 {
            Ok(object) => object,
            Err(malformed) => {
                let name = malformed.metadata.name.as_deref().unwrap_or_default();
                tracing::warn!(controller = C::NAME, object = name, error = %malformed,
                    "an object cannot be parsed, and is ignored");
                return Ok(Action::await_change());
            }
        };
        if object.meta().deletion_timestamp.is_some() {
            return Ok(Action::await_change());
        }
        if is_stale(&context, object) {
            return Ok(Requeue::After(STALE_PAUSE).into());
        }
        let next = timeout(RECONCILE_TIMEOUT, C::reconcile(&context, object)).await;
        next.map_err(|_elapsed| ReconcileError::TimedOut)?.map(Action::from)
    })
}

fn is_stale<K: WatchedResource>(context: &ControllerContext, object: &K) -> bool {
    let (Some(uid), Some(version)) = (object.uid(), object.resource_version()) else { return false };
    let has_child = |name: &str| context.stores.has_backup(name);
    context.writer.freshness.is_stale(&uid, &version, has_child, Instant::now())
}

fn retry_later<C: Controller>(
    _: Arc<WatchedObject<C::Kind>>,
    error: &ReconcileError,
    _: Arc<ControllerContext>,
) -> Action {
    Action::requeue(match error.class() {
        ReconcileErrorClass::Transient => TRANSIENT_PAUSE,
        ReconcileErrorClass::Permanent => PERMANENT_PAUSE,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::events::event_queue;
    use crate::kind::ResourceKind;
    use crate::leadership::LeadershipGate;
    use crate::mock::MockApiServer;
    use crate::stores::CacheWriters;
    use lifeboat_crds::EtcdRestore;
    use serde_json::{Value, json};
    use std::sync::Mutex;

    /// What was reconciled, by namespace: each test has its own.
    static RECONCILED: Mutex<Vec<(String, String)>> = Mutex::new(Vec::new());

    struct RecordingController;

    impl Controller for RecordingController {
        type Kind = EtcdRestore;
        const NAME: &'static str = "noting";
        const CONCURRENCY: u16 = 2;

        fn store(stores: &ObjectCaches) -> &Store<WatchedObject<Self::Kind>> {
            &stores.restores
        }

        fn wakes(touched: &ChangedObject, _: &ObjectCaches) -> Vec<String> {
            touched.location.iter().cloned().collect()
        }

        async fn reconcile(context: &ControllerContext, object: &EtcdRestore) -> Result<Requeue, ReconcileError> {
            let name = object.name_any();
            RECONCILED.lock().unwrap().push((context.stores.namespace.clone(), name.clone()));
            if name == "failing" { Err(ReconcileError::Forbidden("no".into())) } else { Ok(Requeue::OnChange) }
        }
    }

    fn restore(namespace: &str, name: &str, spec: &Value) -> Value {
        json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdRestore",
            "metadata": {"name": name, "namespace": namespace, "uid": name, "resourceVersion": "1"}, "spec": spec})
    }

    /// A controller that runs over these restores, all synced.
    fn start(
        namespace: &str,
        names: &[&str],
    ) -> (Arc<ControllerContext>, CacheWriters, CancellationToken, tokio::task::JoinHandle<()>) {
        let (client, _server) = MockApiServer::start();
        let (stores, mut writers) = ObjectCaches::new(namespace);
        let spec = |name: &str| if name == "malformed" { json!(7) } else { json!({"member": {"nodeName": "m1"}}) };
        let objects: Vec<_> = names.iter().map(|name| restore(namespace, name, &spec(name))).collect();
        writers.fill(&stores, &objects);
        writers.mark_synced();
        let context = Arc::new(ControllerContext {
            metrics: Arc::new(OperatorMetrics::new(stores.clone(), LeadershipGate::fixed(true))),
            stores,
            liveness: Arc::default(),
            writer: ObjectWriter::new(client.clone(), namespace, LeadershipGate::fixed(true)),
            events: event_queue(client, "pod").0,
            assignments: RecentAssignments::default(),
            worker_pod: None,
        });
        let stop = CancellationToken::new();
        let controller = tokio::spawn(run_controller::<RecordingController>(context.clone(), stop.clone()));
        (context, writers, stop, controller)
    }

    fn reconciled(namespace: &str) -> Vec<String> {
        let mut names: Vec<_> =
            RECONCILED.lock().unwrap().iter().filter(|(of, _)| of == namespace).map(|(_, name)| name.clone()).collect();
        names.sort();
        names
    }

    async fn until(what: impl Fn() -> bool) {
        for _ in 0..500 {
            if what() {
                return;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        panic!("did not come about within 5 s");
    }

    #[tokio::test]
    async fn everything_is_looked_at_once_and_then_what_is_woken() {
        let (context, _writers, stop, controller) = start("once", &["a", "b"]);
        until(|| reconciled("once") == ["a", "b"]).await;
        let touched = ChangedObject {
            kind: ResourceKind::Member,
            name: "m1".into(),
            schedule: None,
            location: Some("b".into()),
            is_heartbeat: false,
        };
        context.stores.report(ChangeNotice::One(touched));
        until(|| reconciled("once") == ["a", "b", "b"]).await;
        context.stores.report(ChangeNotice::Everything(ResourceKind::Restore));
        until(|| reconciled("once") == ["a", "a", "b", "b", "b"]).await;
        stop.cancel();
        tokio::time::timeout(Duration::from_secs(5), controller).await.expect("it ends when told to").unwrap();
    }

    #[tokio::test]
    async fn neither_a_malformed_nor_a_failing_object_stops_the_others() {
        let (context, _writers, stop, controller) = start("others", &["malformed", "failing", "z"]);
        until(|| reconciled("others") == ["failing", "z"]).await;
        let counted = r#"lifeboat_reconcile_errors_total{controller="noting",reason="Forbidden"} 1"#;
        until(|| context.metrics.encode().unwrap().contains(counted)).await;
        stop.cancel();
        controller.await.unwrap();
    }

    #[tokio::test]
    async fn an_object_whose_newest_status_is_not_yet_cached_waits() {
        let (context, mut writers, stop, controller) = start("stale", &["a"]);
        until(|| reconciled("stale") == ["a"]).await;
        context.writer.freshness.record_write("a", "1", Some("2"));
        context.stores.report(ChangeNotice::Everything(ResourceKind::Restore));
        tokio::time::sleep(Duration::from_millis(300)).await;
        assert_eq!(reconciled("stale"), ["a"]);
        let mut newer = restore("stale", "a", &json!({"member": {"nodeName": "m1"}}));
        newer["metadata"]["resourceVersion"] = json!("2");
        writers.fill(&context.stores, &[newer]);
        until(|| reconciled("stale") == ["a", "a"]).await;
        stop.cancel();
        controller.await.unwrap();
    }

    /// What a policy lets go changes many times a second, and each change wakes the runs of the same schedule.
    #[tokio::test]
    async fn an_object_that_is_woken_all_the_time_has_its_turn() {
        let (context, _writers, stop, controller) = start("busy", &["a"]);
        let touched = ChangedObject {
            kind: ResourceKind::Member,
            name: "m1".into(),
            schedule: None,
            location: Some("a".into()),
            is_heartbeat: false,
        };
        for _ in 0..100 {
            context.stores.report(ChangeNotice::One(touched.clone()));
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        assert!(reconciled("busy").len() > 3, "{:?}", reconciled("busy"));
        stop.cancel();
        controller.await.unwrap();
    }

    #[test]
    fn no_decision_makes_its_object_spin() {
        assert_eq!(Action::from(Requeue::After(Duration::ZERO)), Action::requeue(MINIMUM_PAUSE));
        assert_eq!(Requeue::after_write(WriteOutcome::Outdated, Requeue::OnChange), Requeue::After(STALE_PAUSE));
        assert_eq!(Requeue::after_write(WriteOutcome::Unchanged, Requeue::OnChange), Requeue::OnChange);
    }
}
