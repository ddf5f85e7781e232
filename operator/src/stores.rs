//! The shared caches: one watch for each kind, one store, and a broadcast of what was touched.
//!
//! Reads the API server and writes nothing to it. A malformed object is kept as such: it stops no watch and no
//! controller. Runs on leader and followers alike.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::pin::pin;
use std::sync::Arc;
use std::time::Instant;

use futures::StreamExt;
use jiff::Timestamp;
use kube::api::Api;
use kube::core::{DeserializeGuard, NamespaceResourceScope};
use kube::runtime::WatchStreamExt;
use kube::runtime::reflector::store::Writer;
use kube::runtime::reflector::{ObjectRef, Store, store};
use kube::runtime::watcher::{self, Event, watcher};
use kube::{Client, Resource, ResourceExt};
use lifeboat_crds::{
    EtcdBackup, EtcdBackupLocation, EtcdBackupSchedule, EtcdMember, EtcdRecovery, EtcdRestore, NodeName,
};
use serde::de::DeserializeOwned;
use tokio::sync::broadcast;
use tokio::task::JoinSet;

use crate::backup_index::BackupIndex;
use crate::kind::{ChangeNotice, ChangedObject, ResourceKind, WatchedResource, touched_object};
use crate::liveness::LivenessTracker;
use crate::readiness::{CacheState, OperatorReadiness};
use lifeboat_process::api_error::{describe_watch_error, watch_code};
use lifeboat_process::watch_backoff::watch_backoff;

/// Objects listed at once; bounds the memory of a first list.
const PAGE_SIZE: u32 = 200;
/// A watch is begun anew this often: a connection that died unseen would make every agent look silent.
const WATCH_SECONDS: u32 = 60;
/// Touched objects that a slow controller may lag behind before it looks at everything instead.
const TOUCHED_CAPACITY: usize = 1_024;
/// kubectl's copy of what was applied: as large as the object, and of no use here.
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// An object as watched: readable, or not.
pub type WatchedObject<K> = DeserializeGuard<K>;

/// The caches of all kinds.
#[derive(Clone)]
pub struct ObjectCaches {
    pub namespace: String,
    pub locations: Store<WatchedObject<EtcdBackupLocation>>,
    pub schedules: Store<WatchedObject<EtcdBackupSchedule>>,
    pub backups: Store<WatchedObject<EtcdBackup>>,
    pub restores: Store<WatchedObject<EtcdRestore>>,
    pub members: Store<WatchedObject<EtcdMember>>,
    pub recoveries: Store<WatchedObject<EtcdRecovery>>,
    touched: broadcast::Sender<ChangeNotice>,
    index: BackupIndex,
}

/// The writing ends of the caches, for [`CacheWriters::watch`].
pub struct CacheWriters {
    locations: Writer<WatchedObject<EtcdBackupLocation>>,
    schedules: Writer<WatchedObject<EtcdBackupSchedule>>,
    backups: Writer<WatchedObject<EtcdBackup>>,
    restores: Writer<WatchedObject<EtcdRestore>>,
    members: Writer<WatchedObject<EtcdMember>>,
    recoveries: Writer<WatchedObject<EtcdRecovery>>,
}

impl ObjectCaches {
    /// Empty caches.
    pub fn new(namespace: &str) -> (Self, CacheWriters) {
        let (locations, location_writer) = store();
        let (schedules, schedule_writer) = store();
        let (backups, backup_writer) = store();
        let (restores, restore_writer) = store();
        let (members, member_writer) = store();
        let (recoveries, recovery_writer) = store();
        let (touched, _) = broadcast::channel(TOUCHED_CAPACITY);
        let (namespace, index) = (namespace.to_owned(), BackupIndex::default());
        let stores = Self { namespace, locations, schedules, backups, restores, members, recoveries, touched, index };
        let writers = CacheWriters {
            locations: location_writer,
            schedules: schedule_writer,
            backups: backup_writer,
            restores: restore_writer,
            members: member_writer,
            recoveries: recovery_writer,
        };
        (stores, writers)
    }

    /// What is touched from now on.
    pub fn subscribe(&self) -> broadcast::Receiver<ChangeNotice> {
        self.touched.subscribe()
    }

    /// Waits until the cache of every required kind was filled once.
    pub async fn wait_until_synced(&self) {
        // The error means that the watch was given up, which happens only when the process ends.
        let _ = tokio::join!(
            self.locations.wait_until_ready(),
            self.schedules.wait_until_ready(),
            self.backups.wait_until_ready(),
            self.restores.wait_until_ready(),
            self.members.wait_until_ready(),
        );
    }

    /// The location of that name, if there is one that can be read.
    pub fn location(&self, name: &str) -> Option<EtcdBackupLocation> {
        find_object(&self.locations, &self.namespace, name)
    }

    /// The schedule of that name, if there is one that can be read.
    pub fn schedule(&self, name: &str) -> Option<EtcdBackupSchedule> {
        find_object(&self.schedules, &self.namespace, name)
    }

    /// When a try at a run on a location was last seen to fail for a reason that may be the location's.
    pub fn newest_failure(&self, location: &str) -> Option<Timestamp> {
        self.index.newest_failure(location)
    }

    /// When an agent last missed archives that no listing had missed.
    pub fn newest_loss(&self) -> Option<Timestamp> {
        self.index.newest_loss()
    }

    /// When the newest run on a location was seen to end well.
    pub fn newest_completion(&self, location: &str) -> Option<Timestamp> {
        self.index.newest_completion(location)
    }

    /// Every run that has not ended and can be read.
    pub fn unfinished_backups(&self) -> Vec<Arc<WatchedObject<EtcdBackup>>> {
        let names = self.index.unfinished();
        names.iter().filter_map(|name| self.backups.get(&ObjectRef::new(name).within(&self.namespace))).collect()
    }

    /// When each node was last given a backup, as far as this process has seen.
    pub fn last_used(&self) -> BTreeMap<NodeName, Timestamp> {
        self.index.last_used()
    }

    /// Brings the index up to what a watch has just put into the cache, then tells the controllers.
    pub fn report(&self, touch: ChangeNotice) {
        match &touch {
            ChangeNotice::One(ChangedObject { kind: ResourceKind::Backup, name, .. }) => self.note_backup(name),
            ChangeNotice::One(_) => {}
            // By the watch of backups alone, which is one task: nothing older can come after.
            ChangeNotice::Everything(ResourceKind::Backup) => {
                let backups = readable_objects(&self.backups);
                self.index.rebuild(backups.iter().filter_map(|guarded| guarded.0.as_ref().ok()));
            }
            ChangeNotice::Everything(_) => {}
        }
        // Without a receiver there is no controller yet: it looks at everything when it starts.
        let _ = self.touched.send(touch);
    }

    fn note_backup(&self, name: &str) {
        let backup = self.backups.get(&ObjectRef::new(name).within(&self.namespace));
        self.index.note(name, backup.as_ref().and_then(|guarded| guarded.0.as_ref().ok()));
    }

    /// Whether there is a backup of that name, readable or not.
    pub fn has_backup(&self, name: &str) -> bool {
        self.backups.get(&ObjectRef::new(name).within(&self.namespace)).is_some()
    }
}

/// The object of that name, if it can be read.
pub fn find_object<K>(store: &Store<WatchedObject<K>>, namespace: &str, name: &str) -> Option<K>
where
    K: Resource<DynamicType = ()> + Clone + 'static,
{
    let found = store.get(&ObjectRef::new(name).within(namespace))?;
    found.0.as_ref().ok().cloned()
}

/// Every object that can be read, without copying any.
pub fn readable_objects<K>(store: &Store<WatchedObject<K>>) -> Vec<Arc<WatchedObject<K>>>
where
    K: Resource<DynamicType = ()> + Clone + 'static,
{
    store.state_filter(|guarded| guarded.0.is_ok())
}

/// What a watch reports to besides its store.
#[derive(Clone)]
pub struct WatchObservers {
    /// How long signs of life stand still.
    pub liveness: Arc<LivenessTracker>,
    /// What `/readyz` says.
    pub readiness: Arc<OperatorReadiness>,
}

impl CacheWriters {
    /// Watches all kinds until the tasks are aborted.
    pub fn watch(self, client: &Client, stores: &ObjectCaches, observers: &WatchObservers) -> JoinSet<()> {
        let Self { locations, schedules, backups, restores, members, recoveries } = self;
        let mut tasks = JoinSet::new();
        tasks.spawn(run_watch(client.clone(), stores.clone(), locations, observers.clone()));
        tasks.spawn(run_watch(client.clone(), stores.clone(), schedules, observers.clone()));
        tasks.spawn(run_watch(client.clone(), stores.clone(), backups, observers.clone()));
        tasks.spawn(run_watch(client.clone(), stores.clone(), restores, observers.clone()));
        tasks.spawn(run_watch(client.clone(), stores.clone(), members, observers.clone()));
        tasks.spawn(run_watch(client.clone(), stores.clone(), recoveries, observers.clone()));
        tasks
    }

    /// Fills the caches without a server.
    #[cfg(test)]
    pub fn fill(&mut self, stores: &ObjectCaches, objects: &[serde_json::Value]) {
        fn put<K>(writer: &mut Writer<WatchedObject<K>>, object: &serde_json::Value)
        where
            K: WatchedResource<Scope = NamespaceResourceScope> + Clone + Debug + DeserializeOwned + 'static,
        {
            writer.apply_watcher_event(&Event::Apply(serde_json::from_value(object.clone()).unwrap()));
        }
        for object in objects {
            match object["kind"].as_str().unwrap() {
                "EtcdBackupLocation" => put(&mut self.locations, object),
                "EtcdBackupSchedule" => put(&mut self.schedules, object),
                "EtcdBackup" => {
                    put(&mut self.backups, object);
                    stores.note_backup(object["metadata"]["name"].as_str().unwrap());
                }
                "EtcdRestore" => put(&mut self.restores, object),
                "EtcdMember" => put(&mut self.members, object),
                other => panic!("{other}"),
            }
        }
        let _ = stores.touched.send(ChangeNotice::Everything(ResourceKind::Backup));
    }

    /// Ends the first list of restores, as a server would.
    #[cfg(test)]
    pub fn mark_synced(&mut self) {
        let objects: Vec<_> = self.restores.as_reader().state();
        self.restores.apply_watcher_event(&Event::Init);
        for object in objects {
            self.restores.apply_watcher_event(&Event::InitApply((*object).clone()));
        }
        self.restores.apply_watcher_event(&Event::InitDone);
    }
}

async fn run_watch<K>(
    client: Client,
    stores: ObjectCaches,
    mut writer: Writer<WatchedObject<K>>,
    observers: WatchObservers,
) where
    K: WatchedResource<Scope = NamespaceResourceScope> + Clone + Debug + DeserializeOwned + Send + Sync + 'static,
{
    let api = Api::<WatchedObject<K>>::namespaced(client, &stores.namespace);
    let events = watcher(api, watcher::Config::default().page_size(PAGE_SIZE).timeout(WATCH_SECONDS))
        .backoff(watch_backoff())
        .modify(slim);
    let mut events = pin!(events);
    while let Some(event) = events.next().await {
        match event {
            Ok(event) => {
                let is_heartbeat = is_heartbeat(&event, &writer.as_reader());
                writer.apply_watcher_event(&event);
                report_event(event, is_heartbeat, &writer.as_reader(), &stores, &observers);
            }
            Err(error) => {
                // Nothing was visible meanwhile, so nobody was silent.
                observers.liveness.start_anew(K::KIND, Instant::now());
                if observers.readiness.note(K::KIND, cache_state(&error)) {
                    tracing::warn!(kind = %K::KIND, error = describe_watch_error(&error), "watch failed, trying again");
                }
            }
        }
    }
}

/// Whether an event moves nothing but the progress of an agent's work, by what the store holds before it.
fn is_heartbeat<K>(event: &Event<WatchedObject<K>>, store: &Store<WatchedObject<K>>) -> bool
where
    K: WatchedResource + Clone + 'static,
{
    match event {
        Event::Apply(object) => {
            let before = store.get(&ObjectRef::from_obj(object));
            let before = before.as_ref().and_then(|before| before.0.as_ref().ok());
            object.0.as_ref().ok().zip(before).is_some_and(|(object, before)| object.is_heartbeat_after(before))
        }
        Event::Init | Event::InitApply(_) | Event::InitDone | Event::Delete(_) => false,
    }
}

/// Tells the others what a watch saw, after the store has it.
fn report_event<K>(
    event: Event<WatchedObject<K>>,
    is_heartbeat: bool,
    store: &Store<WatchedObject<K>>,
    stores: &ObjectCaches,
    observers: &WatchObservers,
) where
    K: WatchedResource + Clone + 'static,
{
    let now = Instant::now();
    let touch = match event {
        Event::Init | Event::InitApply(_) => return,
        Event::Apply(object) => {
            saw(&object, observers, now);
            match one(&object) {
                ChangeNotice::One(touched) => ChangeNotice::One(ChangedObject { is_heartbeat, ..touched }),
                ChangeNotice::Everything(kind) => ChangeNotice::Everything(kind),
            }
        }
        Event::Delete(object) => {
            object.uid().iter().for_each(|uid| observers.liveness.forget(K::KIND, uid));
            one(&object)
        }
        Event::InitDone => {
            let objects = store.state();
            observers.liveness.retain(K::KIND, &objects.iter().filter_map(|object| object.uid()).collect());
            objects.iter().for_each(|object| saw(object, observers, now));
            if observers.readiness.note(K::KIND, CacheState::Synced) {
                tracing::info!(kind = %K::KIND, objects = objects.len(), "cache synced");
            }
            ChangeNotice::Everything(K::KIND)
        }
    };
    stores.report(touch);
}

fn saw<K: WatchedResource>(object: &WatchedObject<K>, observers: &WatchObservers, now: Instant) {
    let sign = object.0.as_ref().ok().and_then(K::sign_of_life);
    if let (Some(uid), Some(sign)) = (object.uid(), sign) {
        observers.liveness.saw(K::KIND, &uid, sign, now);
    }
}

fn one<K: WatchedResource>(object: &WatchedObject<K>) -> ChangeNotice {
    let location = object.0.as_ref().ok().and_then(K::location);
    ChangeNotice::One(touched_object(K::KIND, object, location))
}

/// Drops what takes room and is never read. Schedules are few, and who set the annotation run-now is asked.
fn slim<K: WatchedResource>(object: &mut WatchedObject<K>) {
    if K::KIND != ResourceKind::Schedule {
        object.managed_fields_mut().clear();
    }
    object.annotations_mut().remove(LAST_APPLIED);
}

fn cache_state(error: &watcher::Error) -> CacheState {
    match watch_code(error) {
        Some(404) => CacheState::NotServed,
        Some(_) | None => CacheState::Failing(describe_watch_error(error)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kind::ResourceKind;
    use crate::mock::MockApiServer;
    use serde_json::json;

    fn list(version: &str, items: serde_json::Value) -> serde_json::Value {
        json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdBackupList",
            "metadata": {"resourceVersion": version}, "items": items})
    }

    #[tokio::test]
    async fn a_malformed_object_stops_neither_watch_nor_cache() {
        let (client, mut server) = MockApiServer::start();
        let (stores, writers) = ObjectCaches::new("lifeboat");
        let observers = WatchObservers { liveness: Arc::default(), readiness: Arc::default() };
        let CacheWriters { backups, .. } = writers;
        let watch = tokio::spawn(run_watch(client, stores.clone(), backups, observers.clone()));
        let good = json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdBackup",
            "metadata": {"name": "good", "namespace": "lifeboat", "uid": "1",
                "managedFields": [{"manager": "kubectl"}], "annotations": {LAST_APPLIED: "{}", "kept": "yes"}},
            "spec": {"locationRef": {"name": "bucket"}}});
        let bad = json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdBackup",
            "metadata": {"name": "bad", "namespace": "lifeboat", "uid": "2"}, "spec": {"locationRef": 7}});
        let asked = server.expect("GET", "/apis/etcd.lifeboat.dev/v1alpha1/namespaces/lifeboat/etcdbackups").await;
        asked.answer(200, &list("1", json!([good, bad])));
        stores.backups.wait_until_ready().await.unwrap();
        let kept = find_object(&stores.backups, "lifeboat", "good").unwrap();
        assert!(stores.has_backup("bad"), "its name is taken");
        assert!(find_object(&stores.backups, "lifeboat", "bad").is_none());
        assert_eq!(readable_objects(&stores.backups).len(), 1);
        assert_eq!(kept.metadata.managed_fields.unwrap_or_default(), vec![]);
        assert_eq!(kept.metadata.annotations.unwrap().into_keys().collect::<Vec<_>>(), ["kept"]);
        watch.abort();
    }

    #[tokio::test]
    async fn a_kind_that_is_not_served_yet_is_waited_for() {
        let (client, mut server) = MockApiServer::start();
        let (stores, writers) = ObjectCaches::new("lifeboat");
        let observers = WatchObservers { liveness: Arc::default(), readiness: Arc::default() };
        let CacheWriters { backups, .. } = writers;
        let watch = tokio::spawn(run_watch(client, stores.clone(), backups, observers.clone()));
        let path = "/apis/etcd.lifeboat.dev/v1alpha1/namespaces/lifeboat/etcdbackups";
        server.expect("GET", path).await.answer_not_found();
        let second = server.expect("GET", path).await;
        let lines = observers.readiness.waits_for();
        assert!(lines.iter().any(|line| line.contains("install CRD etcdbackups.etcd.lifeboat.dev")), "{lines:?}");
        second.answer(200, &list("1", json!([])));
        stores.backups.wait_until_ready().await.unwrap();
        while observers.readiness.waits_for().iter().any(|line| line.starts_with("EtcdBackup:")) {
            tokio::task::yield_now().await;
        }
        watch.abort();
    }

    #[test]
    fn an_unreadable_object_still_tells_its_schedule() {
        let bad: WatchedObject<EtcdBackup> = serde_json::from_value(json!({"metadata": {"name": "bad",
            "labels": {"etcd.lifeboat.dev/schedule": "nightly"}}, "spec": 7}))
        .unwrap();
        let ChangeNotice::One(touched) = one(&bad) else { panic!("one object") };
        assert_eq!((touched.kind, touched.schedule.as_deref()), (ResourceKind::Backup, Some("nightly")));
    }
}
