//! Every master's part of a restore that was ordered: joins it, keeps its executor running, says how far it is, and
//! passes on that it was called off. Works on without an API server: what is sealed here needs none.

mod member;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::StreamExt;
use jiff::Timestamp;
use kube::core::DeserializeGuard;
use kube::runtime::WatchStreamExt;
use kube::runtime::watcher::{Config, Event, watcher};
use kube::{Api, Client, ResourceExt};
use lifeboat_archives::report::{ReportOutcome, StatusReporter};
use lifeboat_crds::condition::is_true;
use lifeboat_crds::order::RestoreId;
use lifeboat_crds::restore::NodeProgress;
use lifeboat_crds::{API_VERSION, ConditionType, EtcdBackupLocation, EtcdRestore, Task};
use lifeboat_executor::SealOutcome;
use lifeboat_master::host::guard_directory::GuardDirectory;
use lifeboat_process::api_error::describe_watch_error;
use lifeboat_process::logging::LastLogged;
use lifeboat_process::watch_backoff::watch_backoff;
use lifeboat_protocol::start::SealRefusal;
use serde_json::json;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use super::reports::progress_of;
use super::{PlannedRequest, RestoreAgent, RestoreTaskError};
use crate::cluster::keys::HostRestoreKeys;
use crate::cluster::locations::cached_locations;
use crate::cluster::request::keep_request;
use crate::cluster::sealing::look_for_order;
use crate::host_restores::HostRestoreError;
use crate::host_restores::administrator::{CANCEL, write_administrator_request};
use crate::host_restores::executor_files::ExecutorFiles;
use crate::host_restores::launch::{ExecutorKind, launch_executor};
use crate::host_restores::local_status::{LocalRestoreStatus, local_restores};
use crate::host_restores::restore_host::RestoreHost;

const OFTEN: Duration = Duration::from_secs(2);
const SELDOM: Duration = Duration::from_secs(10);
/// Between looks for orders that no object tells of: each is a request to the store.
const LOOK: Duration = Duration::from_secs(60);
/// The same, while the API server does not answer: somebody may be about to restore.
const LOOK_WHILE_AWAY: Duration = Duration::from_secs(10);
const KEEP_EVERY: Duration = Duration::from_secs(60);
/// Between tries whether they are reached from the host, while all are and none has changed.
const TRY_EVERY: Duration = Duration::from_secs(600);
/// A watch is begun anew this often: a connection that died unseen must not hide an order.
const WATCH_SECONDS: u32 = 60;

pub struct RestoreFollower {
    restorer: RestoreAgent,
    client: Client,
    /// Writes `status.nodes`, as another manager than the one that writes `status.execution`: an apply of one would
    /// take away the other.
    reporter: StatusReporter,
    /// What is there, by name; nothing before the first list.
    seen: Option<BTreeMap<String, EtcdRestore>>,
    listed: BTreeMap<String, EtcdRestore>,
    said: BTreeMap<String, NodeProgress>,
    /// Restores whose objects were seen while they were sealed here.
    followed: BTreeSet<RestoreId>,
    /// When orders were last looked for that no object tells of.
    looked: Option<Instant>,
    /// Why an order that no object tells of was not joined.
    refused: LastLogged,
    kept: Option<Instant>,
    is_guarded: bool,
    /// When they were last tried from the host, and which generations of them.
    tried: Option<(Instant, Vec<Option<i64>>)>,
    /// A try that goes on: a dead store takes its time, and nothing here waits for it.
    trying: Option<JoinHandle<()>>,
    is_away: bool,
    trouble: LastLogged,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RequestedRestore {
    Nothing,
    Joined,
    Cancelled,
    Over,
}

fn wanted(restore: &EtcdRestore) -> RequestedRestore {
    let Some(status) = &restore.status else { return RequestedRestore::Nothing };
    let is_of_this_attempt = status.attempt == Some(restore.spec.attempt);
    let is = |type_| is_true(&status.conditions, type_);
    let is_ordered = status.assignment.as_ref().is_some_and(|assignment| assignment.task == Task::Order);
    match (is_of_this_attempt && is_ordered, is(ConditionType::Complete) || is(ConditionType::Failed)) {
        (false, _) => RequestedRestore::Nothing,
        (true, true) => RequestedRestore::Over,
        (true, false) if restore.spec.cancel => RequestedRestore::Cancelled,
        (true, false) => RequestedRestore::Joined,
    }
}

/// Whether a restore of this attempt was called off, by its field or by being deleted. Pure. An object that was never
/// seen is none that was deleted: this watch may lag behind the one by which the order came, or have begun after the
/// rewind.
fn is_called_off(found: Option<&EtcdRestore>, attempt: i32, was_seen: bool) -> bool {
    match found {
        Some(restore) => restore.spec.cancel && restore.spec.attempt == attempt,
        None => was_seen,
    }
}

/// Whether there is something to do for what an object wants, by how its restore stands here. One that is over for the
/// others and open here was sealed and never set off: it would keep this master from every later one. Pure.
fn concerns_this_master(wanted: RequestedRestore, own: Option<&LocalRestoreStatus>) -> bool {
    match wanted {
        RequestedRestore::Joined | RequestedRestore::Cancelled => true,
        RequestedRestore::Over => own.is_some_and(|standing| standing.outcome.is_none()),
        RequestedRestore::Nothing => false,
    }
}

/// Whose executors are to run: those of restores that are not over. One that only owes the others a word waits until
/// none is under way, for a host has one unit for both, and each start would end the other. Pure.
fn to_be_run(here: &[LocalRestoreStatus]) -> Vec<&LocalRestoreStatus> {
    let open: Vec<&LocalRestoreStatus> = here.iter().filter(|standing| standing.outcome.is_none()).collect();
    if open.is_empty() { here.iter().filter(|standing| standing.owes).take(1).collect() } else { open }
}

impl RestoreFollower {
    pub fn new(restorer: RestoreAgent, client: Client, reporter: &StatusReporter) -> Self {
        let reporter = reporter.with_manager("progress");
        let (said, listed) = (BTreeMap::new(), BTreeMap::new());
        Self {
            restorer,
            client,
            reporter,
            seen: None,
            listed,
            said,
            followed: BTreeSet::new(),
            looked: None,
            refused: LastLogged::default(),
            kept: None,
            is_guarded: false,
            tried: None,
            trying: None,
            is_away: false,
            trouble: LastLogged::default(),
        }
    }

    pub async fn run(mut self) {
        let api: Api<DeserializeGuard<EtcdRestore>> = Api::namespaced(self.client.clone(), &self.restorer.namespace);
        let events = watcher(api, Config::default().timeout(WATCH_SECONDS)).backoff(watch_backoff());
        let mut events = std::pin::pin!(events);
        let mut next = Instant::now();
        loop {
            tokio::select! {
                event = events.next() => match event {
                    Some(Ok(event)) => {
                        self.is_away = false;
                        self.see(event);
                        // Something may be to be done at once.
                        next = next.min(Instant::now() + Duration::from_millis(200));
                    }
                    Some(Err(error)) => {
                        self.is_away = true;
                        tracing::debug!(error = describe_watch_error(&error), "restarting the watch of EtcdRestores");
                    }
                    None => return,
                },
                () = tokio::time::sleep_until(next) => {
                    let goes_on = self.step().await;
                    next = Instant::now() + if goes_on { OFTEN } else { SELDOM };
                }
            }
        }
    }

    fn see(&mut self, event: Event<DeserializeGuard<EtcdRestore>>) {
        match event {
            Event::Init => self.listed.clear(),
            Event::InitApply(DeserializeGuard(Ok(restore))) => {
                self.listed.insert(restore.name_any(), restore);
            }
            Event::InitDone => self.seen = Some(std::mem::take(&mut self.listed)),
            Event::Apply(DeserializeGuard(Ok(restore))) => {
                self.seen.get_or_insert_default().insert(restore.name_any(), restore);
            }
            Event::Delete(object) => {
                let name = object.0.map_or_else(|malformed| malformed.metadata.name, |restore| restore.metadata.name);
                self.seen.get_or_insert_default().remove(&name.unwrap_or_default());
            }
            // One that cannot be read asks for nothing new, and takes nothing away: left out of a list it would count
            // as deleted.
            Event::InitApply(DeserializeGuard(Err(malformed))) => {
                let name = malformed.metadata.name.unwrap_or_default();
                if let Some(before) = self.seen.as_ref().and_then(|seen| seen.get(&name)) {
                    self.listed.insert(name, before.clone());
                }
            }
            Event::Apply(DeserializeGuard(Err(_))) => {}
        }
    }

    /// Does what is to be done now; tells whether something goes on.
    async fn step(&mut self) -> bool {
        let stepped = self.try_step().await;
        match &stepped {
            Ok(_) => self.trouble = LastLogged::default(),
            Err(error) if self.trouble.is_news(error) => {
                tracing::warn!(%error, "the agent could not check on restores; it will try again");
            }
            Err(_) => {}
        }
        stepped.unwrap_or(true)
    }

    async fn try_step(&mut self) -> Result<bool, RestoreTaskError> {
        let all: Vec<EtcdRestore> = self.seen.iter().flat_map(BTreeMap::values).cloned().collect();
        let is_wished = all
            .iter()
            .filter(|restore| restore.spec.cluster.is_some())
            .any(|restore| matches!(wanted(restore), RequestedRestore::Joined | RequestedRestore::Cancelled));
        let site = match self.restorer.site().await {
            Ok(site) => site,
            // A master that is not understood takes part in nothing; who wants it to is told.
            Err(error) if !is_wished => {
                tracing::debug!(%error, "this node cannot take part in restores");
                return Ok(false);
            }
            Err(error) => return Err(error.into()),
        };
        let here = local_restores(&site)?;
        // Whoever calls one off is heard, whatever else is out of order.
        self.call_off(&here)?;
        let to_run = to_be_run(&here);
        let mut goes_on = is_wished || !to_run.is_empty();
        let mut done = Vec::new();
        for standing in to_run {
            done.push(self.keep_going(&site, standing).await);
        }
        for request in all.iter().filter_map(PlannedRequest::of) {
            let id = request.id(&self.restorer.namespace);
            let own = here.iter().find(|standing| standing.restore_id == id);
            if concerns_this_master(wanted(request.restore), own) {
                done.push(self.take_part(&site, own, &request).await);
            }
        }
        goes_on |= self.follow_members(&site).await?;
        self.keep_locations().await;
        self.keep_guard(&site).await;
        goes_on |= self.join_unasked(&site).await;
        done.into_iter().collect::<Result<(), _>>().map(|()| goes_on)
    }

    /// For the day on which there is no API server to be asked.
    async fn keep_locations(&mut self) {
        let is_due = self.kept.is_none_or(|at| at.elapsed() >= KEEP_EVERY);
        if self.is_away || self.seen.is_none() || !is_due {
            return;
        }
        match self.restorer.keep_locations().await {
            Ok(locations) => {
                self.kept = Some(Instant::now());
                self.try_from_host(locations);
            }
            Err(error) => {
                tracing::debug!(%error, "the locations could not be saved on this node; the agent will try again")
            }
        }
    }

    /// A guard that hears of no agent for long takes Lifeboat for uninstalled.
    async fn keep_guard(&mut self, site: &RestoreHost) {
        if !site.has_static_pods() {
            return;
        }
        let state_dir = &site.node.state_dir;
        let guard = GuardDirectory::below(state_dir);
        let kept = if self.is_guarded && matches!(guard.wanted(), Ok(Some(_))) {
            guard.beat(Timestamp::now()).map_err(HostRestoreError::from)
        } else {
            self.restorer.install_guard(state_dir).await
        };
        self.is_guarded = kept.is_ok();
        if let Err(error) = kept {
            tracing::debug!(%error, "the guard could not be installed on this node; the agent will try again");
        }
    }

    /// Finds out beside all else whether an executor would reach them.
    fn try_from_host(&mut self, locations: Vec<EtcdBackupLocation>) {
        let generations: Vec<Option<i64>> = locations.iter().map(|location| location.metadata.generation).collect();
        let is_known = self.restorer.out_of_reach.is_empty()
            && self.tried.as_ref().is_some_and(|(at, tried)| at.elapsed() < TRY_EVERY && *tried == generations);
        if is_known || self.trying.as_ref().is_some_and(|trying| !trying.is_finished()) {
            return;
        }
        self.tried = Some((Instant::now(), generations));
        let restorer = self.restorer.clone();
        self.trying = Some(tokio::spawn(async move {
            restorer.try_from_host(&locations.iter().collect::<Vec<_>>()).await;
        }));
    }

    /// Looks for orders that no object tells of, in every location that this host knows, and joins. Tells whether one
    /// was.
    async fn join_unasked(&mut self, site: &RestoreHost) -> bool {
        let pause = if self.is_away { LOOK_WHILE_AWAY } else { LOOK };
        if self.looked.is_some_and(|at| at.elapsed() < pause) {
            return false;
        }
        self.looked = Some(Instant::now());
        let mut joined = false;
        for path in cached_locations(&site.node.state_dir) {
            match self.restorer.join_from(site, &path).await {
                Ok(found) => joined |= found,
                Err(RestoreTaskError::Restoring(HostRestoreError::Refused(words))) => {
                    if self.refused.is_news(&words) {
                        let location = path.display();
                        tracing::warn!(%location, "a restore was started, but this node cannot join it: {words}");
                    }
                }
                Err(error) => tracing::debug!(location = %path.display(), %error, "the location could not be checked \
                    for restore requests; the agent will try again"),
            }
        }
        joined
    }

    /// An executor that died is started again, where no unit does.
    async fn keep_going(&self, site: &RestoreHost, standing: &LocalRestoreStatus) -> Result<(), RestoreTaskError> {
        let is_reachable = ExecutorFiles::of(&site.node.state_dir, &standing.restore_id).location().exists();
        if !standing.is_running && is_reachable {
            launch_executor(site, ExecutorKind::Restore, &standing.restore_id).await?;
        }
        Ok(())
    }

    async fn take_part(
        &mut self,
        site: &RestoreHost,
        own: Option<&LocalRestoreStatus>,
        request: &PlannedRequest<'_>,
    ) -> Result<(), RestoreTaskError> {
        let id = request.id(&self.restorer.namespace);
        match own {
            Some(standing) => {
                self.followed.insert(id.clone());
                // One that was joined without the object is told of as the object has it.
                keep_request(&standing.directory, &request.restore.spec).map_err(HostRestoreError::from)?;
                let is_reachable = ExecutorFiles::of(&site.node.state_dir, &id).location().exists();
                if standing.outcome.is_none() && !is_reachable {
                    // Killed between sealing and setting off.
                    let locations = self.restorer.locations(request).await?;
                    self.restorer.start_executor(site, request, &locations).await?;
                }
                self.tell(request.restore, progress_of(&self.restorer.node, standing)).await;
            }
            None if wanted(request.restore) == RequestedRestore::Joined => {
                let joined = self.join(site, &id, request).await;
                if let Err(error) = &joined {
                    // Without a step it counts as none of those that have joined.
                    let (node_name, message) = (self.restorer.node.clone(), Some(error.to_string()));
                    self.tell(request.restore, NodeProgress { node_name, step: None, message, time: None }).await;
                }
                joined?;
            }
            None => {}
        }
        Ok(())
    }

    async fn join(
        &self,
        site: &RestoreHost,
        id: &RestoreId,
        request: &PlannedRequest<'_>,
    ) -> Result<(), RestoreTaskError> {
        let locations = self.restorer.locations(request).await?;
        let store = self.restorer.meet(&locations).await?;
        let keys = HostRestoreKeys::of(site, None).await;
        match look_for_order(site, (&store, &self.restorer.cluster_uid), &keys).await? {
            SealOutcome::Sealed(found, _) | SealOutcome::Ignored(found, SealRefusal::Known) if found == *id => {
                tracing::info!(restore = request.name(), restore_id = %id, "joined the restore");
                self.restorer.start_executor(site, request, &locations).await
            }
            SealOutcome::Ignored(found, reason) => {
                tracing::info!(restore_id = %found, %reason, "this node does not take part in the restore");
                Ok(())
            }
            // The author writes it in this moment, or another one took its place.
            SealOutcome::Nothing | SealOutcome::Sealed(..) | SealOutcome::WantsJoinCode(_) => Ok(()),
        }
    }

    /// Only what is new; what the API server does not take now is said again.
    async fn tell(&mut self, restore: &EtcdRestore, progress: NodeProgress) {
        let uid = restore.uid().unwrap_or_default();
        if self.said.get(&uid) == Some(&progress) {
            return;
        }
        let name = restore.name_any();
        let patch = json!({"apiVersion": API_VERSION, "kind": "EtcdRestore", "metadata": {"name": name, "uid": uid},
            "status": {"nodes": [progress]}});
        match self.reporter.apply_status::<EtcdRestore>(&name, &patch).await {
            Ok(ReportOutcome::Landed | ReportOutcome::Gone | ReportOutcome::NotOurs(_)) => {
                self.said.insert(uid, progress);
            }
            Err(error) => {
                tracing::debug!(%error, "the restore's progress could not be reported; the agent will try again")
            }
        }
    }

    /// Passes on that a restore was called off, by its field or by being deleted. Whoever has obeyed a decision by
    /// then, or learnt one, does not mind; an API server that was put back by this very restore knows nothing of it
    /// either.
    fn call_off(&self, here: &[LocalRestoreStatus]) -> Result<(), RestoreTaskError> {
        let Some(seen) = &self.seen else { return Ok(()) };
        for standing in here.iter().filter(|standing| standing.outcome.is_none()) {
            let Ok(order) = standing.directory.read_order_alone() else { continue };
            if order.request.namespace != self.restorer.namespace {
                continue;
            }
            let found = seen.get(&order.request.name);
            let was_seen = self.followed.contains(&standing.restore_id);
            if is_called_off(found, order.request.attempt, was_seen) && !standing.directory.root().join(CANCEL).exists()
            {
                tracing::info!(restore = order.request.name, "cancellation of the restore was requested");
                write_administrator_request(standing.directory.root(), CANCEL).map_err(HostRestoreError::from)?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Value;

    fn restore(spec: &Value, status: &Value) -> EtcdRestore {
        let mut spec = spec.clone();
        spec["cluster"] = json!({"from": {"backupRef": {"name": "b"}}});
        serde_json::from_value(json!({"apiVersion": API_VERSION, "kind": "EtcdRestore", "metadata": {"name": "r"},
            "spec": spec, "status": status}))
        .unwrap()
    }

    #[test]
    fn only_what_is_ordered_and_not_over_is_joined() {
        let assigned =
            |task: &str| json!({"nodeName": "m1", "attempt": 2, "task": task, "time": "2026-11-24T02:03:04Z"});
        let ended = |type_: &str| {
            json!([{"type": type_, "status": "True", "reason": "R", "message": "",
            "lastTransitionTime": "2026-11-24T02:03:04Z"}])
        };
        let (first, second) = (json!({}), json!({"attempt": 2}));
        for (spec, status, expected) in [
            (&first, json!({}), RequestedRestore::Nothing),
            (&first, json!({"attempt": 1, "assignment": assigned("Plan")}), RequestedRestore::Nothing),
            (&first, json!({"attempt": 1, "assignment": assigned("Order")}), RequestedRestore::Joined),
            (&second, json!({"attempt": 1, "assignment": assigned("Order")}), RequestedRestore::Nothing),
            (
                &json!({"cancel": true}),
                json!({"attempt": 1, "assignment": assigned("Order")}),
                RequestedRestore::Cancelled,
            ),
            (
                &first,
                json!({"attempt": 1, "assignment": assigned("Order"), "conditions": ended("Failed")}),
                RequestedRestore::Over,
            ),
            (
                &first,
                json!({"attempt": 1, "assignment": assigned("Order"), "conditions": ended("Complete")}),
                RequestedRestore::Over,
            ),
        ] {
            assert_eq!(wanted(&restore(spec, &status)), expected, "{spec} {status}");
        }
    }

    #[tokio::test]
    async fn an_owed_word_waits_for_what_is_under_way_and_what_never_set_off_is_ended() {
        let open = crate::host_restores::local_status::tests::open().await;
        let outcome = Some(lifeboat_crds::mark::Outcome::RolledBack);
        let owing = LocalRestoreStatus { outcome, owes: true, ..open.clone() };
        let over = LocalRestoreStatus { owes: false, ..owing.clone() };
        let owes =
            |here: &[LocalRestoreStatus]| to_be_run(here).iter().map(|standing| standing.owes).collect::<Vec<_>>();
        assert_eq!(owes(&[owing.clone(), open.clone(), over.clone()]), [false]);
        assert_eq!(owes(&[over.clone(), owing]), [true]);
        assert_eq!(owes(std::slice::from_ref(&over)), Vec::<bool>::new());
        assert!(concerns_this_master(RequestedRestore::Over, Some(&open)));
        assert!(
            !concerns_this_master(RequestedRestore::Over, Some(&over))
                && !concerns_this_master(RequestedRestore::Over, None)
        );
    }

    #[test]
    fn an_object_that_was_never_seen_was_not_deleted() {
        let there = restore(&json!({"attempt": 2}), &json!({}));
        let cancelled = restore(&json!({"attempt": 2, "cancel": true}), &json!({}));
        for was_seen in [false, true] {
            assert!(!is_called_off(Some(&there), 2, was_seen));
            assert!(is_called_off(Some(&cancelled), 2, was_seen));
            assert!(!is_called_off(Some(&cancelled), 1, was_seen), "another attempt");
            assert_eq!(is_called_off(None, 2, was_seen), was_seen);
        }
    }
}
