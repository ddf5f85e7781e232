//! Carries decisions out: status by server-side apply, children by create, records by delete.
//!
//! Every write passes the leader's [`LeadershipGate`]. A status is sent whole (what is left out would be removed), only
//! if it differs from what the cache shows, and with the resourceVersion it rests on, so that no decision from a stale
//! cache ever lands. No `if` on business state here.

use std::fmt::Debug;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use k8s_openapi::api::core::v1::Pod;
use kube::api::{Api, DeleteParams, Patch, PatchParams, PostParams, Preconditions};
use kube::core::NamespaceResourceScope;
use kube::{Client, Resource, ResourceExt};
use lifeboat_crds::{
    API_VERSION, EtcdBackup, EtcdBackupSchedule, EtcdMember, EtcdRestore, OPERATOR_FIELD_MANAGER, label,
};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::freshness::CacheFreshness;
use crate::kind::WatchedResource;
use crate::leadership::LeadershipGate;
use crate::readiness::{OperatorReadiness, WriteKind};
use crate::stores::WatchedObject;
use lifeboat_process::api_error::{describe_api_error, is_admission};

/// The one kind that is written here and is not Lifeboat's own.
const POD: &str = "Pod";

/// Why a reconcile failed. Losing a race is no failure, see [`WriteOutcome`].
#[derive(Debug, thiserror::Error)]
pub enum ReconcileError {
    /// This process no longer leads.
    #[error("this replica is no longer the leader; nothing was written")]
    NotLeading,
    /// The API server refuses what was sent.
    #[error("the API server rejected the {kind}: {message}; check that the CRDs have the same version as the operator")]
    Refused {
        /// What was sent.
        kind: &'static str,
        /// The server's words.
        message: String,
    },
    /// The service account lacks a right.
    #[error("the operator lacks a permission: {0}; check its Role")]
    Forbidden(String),
    /// A webhook, a policy or a quota keeps it out, or a webhook cannot be asked.
    #[error("a webhook, admission policy or quota blocked the {kind}: {message}")]
    NotAdmitted {
        /// What was sent.
        kind: &'static str,
        /// The server's words.
        message: String,
    },
    /// The API server cannot be reached or has errors of its own.
    #[error("the request to the API server failed: {0}")]
    Unavailable(String),
    /// The reconcile took too long.
    #[error("the API server did not respond in time")]
    TimedOut,
    /// An object could not be turned into JSON.
    #[error("cannot serialize the status as JSON: {0}")]
    Unwritable(#[from] serde_json::Error),
}

/// Whether trying again can help.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReconcileErrorClass {
    /// It passes by itself.
    Transient,
    /// Somebody must change something; tried again rarely.
    Permanent,
}

impl ReconcileError {
    /// Whether trying again can help.
    pub const fn class(&self) -> ReconcileErrorClass {
        match self {
            Self::NotLeading | Self::Unavailable(_) | Self::TimedOut => ReconcileErrorClass::Transient,
            Self::Refused { .. } | Self::Forbidden(_) | Self::NotAdmitted { .. } | Self::Unwritable(_) => {
                ReconcileErrorClass::Permanent
            }
        }
    }

    /// The variant's name, for the metric.
    pub const fn reason(&self) -> &'static str {
        match self {
            Self::NotLeading => "NotLeading",
            Self::Refused { .. } => "Refused",
            Self::Forbidden(_) => "Forbidden",
            Self::NotAdmitted { .. } => "NotAdmitted",
            Self::Unavailable(_) => "Unavailable",
            Self::TimedOut => "TimedOut",
            Self::Unwritable(_) => "Unwritable",
        }
    }

    /// What to tell people of a write that the API server answered and did not take.
    pub fn refusal(&self) -> Option<String> {
        match self {
            Self::Refused { .. } | Self::Forbidden(_) | Self::NotAdmitted { .. } => Some(self.to_string()),
            Self::NotLeading | Self::Unavailable(_) | Self::TimedOut | Self::Unwritable(_) => None,
        }
    }

    fn of(kind: &'static str, error: kube::Error) -> Self {
        match error {
            kube::Error::Api(status) if is_admission(&status.message) => {
                Self::NotAdmitted { kind, message: status.message.clone() }
            }
            kube::Error::Api(status) if status.is_forbidden() => Self::Forbidden(status.message.clone()),
            kube::Error::Api(status) if matches!(status.code, 400 | 422) => {
                Self::Refused { kind, message: status.message.clone() }
            }
            other => Self::Unavailable(describe_api_error(&other)),
        }
    }
}

/// What became of a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteOutcome {
    /// It was sent and taken.
    Applied,
    /// There was nothing to send.
    Unchanged,
    /// The object changed since it was read: decide again from the newer one.
    Outdated,
    /// The object is gone.
    Gone,
}

/// What a status write rests on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WritePrecondition {
    /// The very version that was decided upon.
    Version,
    /// Nothing: the fields sent depend on no others of the object.
    None,
}

/// Writes on behalf of the leader.
pub struct ObjectWriter {
    client: Client,
    namespace: String,
    gate: LeadershipGate,
    /// What the caches must show before the next decision.
    pub freshness: CacheFreshness,
    readiness: Arc<OperatorReadiness>,
    /// Whether the API server did not answer last.
    is_away: AtomicBool,
}

impl ObjectWriter {
    /// A writer into one namespace, closed by `gate`.
    pub fn new(client: Client, namespace: &str, gate: LeadershipGate) -> Self {
        let (namespace, freshness) = (namespace.to_owned(), CacheFreshness::default());
        Self { client, namespace, gate, freshness, readiness: Arc::default(), is_away: AtomicBool::new(false) }
    }

    /// The same, saying in `readiness` which writes the API server does not admit.
    #[must_use]
    pub fn with_readiness(self, readiness: Arc<OperatorReadiness>) -> Self {
        Self { readiness, ..self }
    }

    /// Whether an error is worth a line. Of an API server that is away every object tells, again and again.
    pub fn is_worth_logging(&self, error: &ReconcileError) -> bool {
        match error {
            ReconcileError::Unavailable(_) | ReconcileError::TimedOut | ReconcileError::NotLeading => {
                !self.is_away.swap(true, Ordering::Relaxed)
            }
            ReconcileError::Refused { .. }
            | ReconcileError::Forbidden(_)
            | ReconcileError::NotAdmitted { .. }
            | ReconcileError::Unwritable(_) => true,
        }
    }

    /// Notes what came of a write, and gives it back.
    fn noted<T>(&self, write: WriteKind, outcome: Result<T, ReconcileError>) -> Result<T, ReconcileError> {
        match &outcome {
            Ok(_) => {
                self.is_away.store(false, Ordering::Relaxed);
                self.readiness.admitted(write);
            }
            Err(error @ ReconcileError::NotAdmitted { .. }) => self.readiness.refused(write, &error.to_string()),
            Err(_) => {}
        }
        outcome
    }

    /// The client, for what is read where it is needed and not watched.
    pub fn client(&self) -> Client {
        self.client.clone()
    }

    fn api<K>(&self) -> Api<K>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>,
    {
        Api::namespaced(self.client.clone(), &self.namespace)
    }

    fn pass_gate(&self) -> Result<(), ReconcileError> {
        if self.gate.may_write() { Ok(()) } else { Err(ReconcileError::NotLeading) }
    }

    /// Makes `wanted` the operator's part of the status, if `current`, the operator's part as cached, differs.
    ///
    /// # Errors
    /// What the API server answers, except that the object changed or is gone.
    pub async fn apply_status<K, S>(
        &self,
        object: &K,
        current: &S,
        wanted: &S,
        lock: WritePrecondition,
    ) -> Result<WriteOutcome, ReconcileError>
    where
        K: WatchedResource + Resource<Scope = NamespaceResourceScope> + Clone + Debug + DeserializeOwned,
        S: Serialize,
    {
        // Compared as JSON, which is what the server keeps: times there have whole seconds.
        let wanted = serde_json::to_value(wanted)?;
        if serde_json::to_value(current)? == wanted {
            return Ok(WriteOutcome::Unchanged);
        }
        self.pass_gate()?;
        let name = object.name_any();
        let patch = Patch::Apply(status_patch(object, wanted, lock));
        let params = PatchParams::apply(OPERATOR_FIELD_MANAGER).force();
        // The answer may be an object that this version cannot read; only its metadata matters.
        match self.api::<WatchedObject<K>>().patch_status(&name, &params, &patch).await {
            Ok(written) => {
                if let (Some(uid), Some(upon)) = (object.uid(), object.resource_version()) {
                    self.freshness.record_write(&uid, &upon, written.resource_version().as_deref());
                }
                self.noted(WriteKind::Status, Ok(WriteOutcome::Applied))
            }
            Err(kube::Error::Api(status)) if status.is_conflict() => Ok(WriteOutcome::Outdated),
            Err(kube::Error::Api(status)) if status.code == 404 => Ok(WriteOutcome::Gone),
            Err(error) => self.noted(WriteKind::Status, Err(ReconcileError::of(K::KIND.as_str(), error))),
        }
    }

    /// Creates an object, unless there is one of its name.
    async fn create<K>(&self, kind: &'static str, object: &K) -> Result<(), ReconcileError>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope> + Clone + Debug + Serialize + DeserializeOwned,
    {
        self.pass_gate()?;
        let mut object = object.clone();
        object.meta_mut().namespace = Some(self.namespace.clone());
        let params = PostParams { field_manager: Some(OPERATOR_FIELD_MANAGER.to_owned()), ..PostParams::default() };
        match self.api::<K>().create(&params, &object).await {
            Ok(_) => tracing::info!(kind, name = object.name_any(), "created"),
            Err(kube::Error::Api(status)) if status.is_already_exists() => {}
            Err(error) => return Err(ReconcileError::of(kind, error)),
        }
        Ok(())
    }

    /// Creates a backup on behalf of `parent`. One that exists is left alone: names are deterministic, so it is the
    /// same run, or a foreign object that the decision will see next time.
    ///
    /// # Errors
    /// What the API server answers, except that the name is taken.
    pub async fn create_backup<K: Resource>(&self, parent: &K, backup: &EtcdBackup) -> Result<(), ReconcileError> {
        self.noted(WriteKind::Backup, self.create(EtcdBackup::KIND.as_str(), backup).await)?;
        if let Some(uid) = parent.meta().uid.as_deref() {
            self.freshness.created(uid, &backup.name_any(), Instant::now());
        }
        Ok(())
    }

    /// Creates a restore again that its own rewind wiped out. One that exists is left alone: GitOps was faster.
    ///
    /// # Errors
    /// What the API server answers, except that the name is taken.
    pub async fn create_restore(&self, restore: &EtcdRestore) -> Result<(), ReconcileError> {
        self.create(EtcdRestore::KIND.as_str(), restore).await
    }

    /// Creates a pod. One that exists is left alone: names are deterministic.
    ///
    /// # Errors
    /// What the API server answers, except that the name is taken.
    pub async fn create_pod(&self, pod: &Pod) -> Result<(), ReconcileError> {
        self.create(POD, pod).await
    }

    /// Deletes a pod, if it is there.
    ///
    /// # Errors
    /// What the API server answers, except that the pod is gone.
    pub async fn delete_pod(&self, name: &str) -> Result<(), ReconcileError> {
        self.pass_gate()?;
        match self.api::<Pod>().delete(name, &DeleteParams::background()).await {
            Ok(_) => Ok(()),
            Err(kube::Error::Api(status)) if status.code == 404 => Ok(()),
            Err(error) => Err(ReconcileError::of(POD, error)),
        }
    }

    /// Notes on a member for which restore an EtcdRestore was made again.
    ///
    /// # Errors
    /// What the API server answers, except that the member is gone.
    pub async fn note_recreated_restore(
        &self,
        member: &EtcdMember,
        restore_id: &str,
    ) -> Result<WriteOutcome, ReconcileError> {
        self.pass_gate()?;
        let patch = json!({"metadata": {"annotations": {label::TOLD: restore_id}}});
        let params = PatchParams { field_manager: Some(OPERATOR_FIELD_MANAGER.to_owned()), ..PatchParams::default() };
        match self
            .api::<WatchedObject<EtcdMember>>()
            .patch_metadata(&member.name_any(), &params, &Patch::Merge(&patch))
            .await
        {
            Ok(_) => Ok(WriteOutcome::Applied),
            Err(kube::Error::Api(status)) if status.code == 404 => Ok(WriteOutcome::Gone),
            Err(error) => Err(ReconcileError::of(EtcdMember::KIND.as_str(), error)),
        }
    }

    /// Lets the annotation run-now say something else, unless the schedule changed since it was read.
    ///
    /// # Errors
    /// What the API server answers, except that the schedule changed or is gone.
    pub async fn set_run_now(
        &self,
        schedule: &EtcdBackupSchedule,
        value: &str,
    ) -> Result<WriteOutcome, ReconcileError> {
        let version = schedule.resource_version();
        self.merge_metadata(schedule, &json!({"resourceVersion": version, "annotations": {label::RUN_NOW: value}}))
            .await
    }

    /// Sets annotations of a backup; `null` removes one.
    ///
    /// # Errors
    /// What the API server answers, except that the backup is gone.
    pub async fn annotate_backup(
        &self,
        backup: &EtcdBackup,
        annotations: &Value,
    ) -> Result<WriteOutcome, ReconcileError> {
        // With the UID, so that one made anew under its name is left alone.
        self.merge_metadata(backup, &json!({"uid": backup.uid(), "annotations": annotations})).await
    }

    /// Merges metadata into an object, which must still have what identifies it there.
    async fn merge_metadata<K>(&self, object: &K, metadata: &Value) -> Result<WriteOutcome, ReconcileError>
    where
        K: WatchedResource + Resource<Scope = NamespaceResourceScope> + Clone + Debug + DeserializeOwned,
    {
        self.pass_gate()?;
        let patch = json!({"metadata": metadata});
        let params = PatchParams { field_manager: Some(OPERATOR_FIELD_MANAGER.to_owned()), ..PatchParams::default() };
        let api = self.api::<WatchedObject<K>>();
        match api.patch_metadata(&object.name_any(), &params, &Patch::Merge(&patch)).await {
            Ok(_) => Ok(WriteOutcome::Applied),
            Err(kube::Error::Api(status)) if status.is_conflict() => Ok(WriteOutcome::Outdated),
            Err(kube::Error::Api(status)) if status.code == 404 => Ok(WriteOutcome::Gone),
            Err(error) => Err(ReconcileError::of(K::KIND.as_str(), error)),
        }
    }

    /// Deletes the record of a backup, if it is still the one that was decided upon.
    ///
    /// # Errors
    /// What the API server answers, except that the object changed or is gone.
    pub async fn delete_backup(&self, backup: &EtcdBackup) -> Result<WriteOutcome, ReconcileError> {
        self.pass_gate()?;
        let preconditions = Preconditions { uid: backup.uid(), resource_version: backup.resource_version() };
        let params = DeleteParams { preconditions: Some(preconditions), ..DeleteParams::background() };
        match self.api::<EtcdBackup>().delete(&backup.name_any(), &params).await {
            Ok(_) => Ok(WriteOutcome::Applied),
            Err(kube::Error::Api(status)) if status.is_conflict() => Ok(WriteOutcome::Outdated),
            Err(kube::Error::Api(status)) if status.code == 404 => Ok(WriteOutcome::Gone),
            Err(error) => Err(ReconcileError::of(EtcdBackup::KIND.as_str(), error)),
        }
    }
}

/// The apply patch of a status. Sends nothing but the status, and the version it rests on.
fn status_patch<K: WatchedResource>(object: &K, status: Value, lock: WritePrecondition) -> Value {
    let version = match lock {
        WritePrecondition::Version => object.meta().resource_version.clone(),
        WritePrecondition::None => None,
    };
    let mut metadata = json!({"name": object.name_any()});
    if let Some(version) = version {
        metadata["resourceVersion"] = Value::String(version);
    }
    json!({"apiVersion": API_VERSION, "kind": K::KIND.as_str(), "metadata": metadata, "status": status})
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mock::MockApiServer;
    use lifeboat_crds::{EtcdBackupStatus, EtcdMember};

    const BACKUPS: &str = "/apis/etcd.lifeboat.dev/v1alpha1/namespaces/lifeboat/etcdbackups";

    fn backup() -> EtcdBackup {
        serde_json::from_value(json!({"apiVersion": API_VERSION, "kind": "EtcdBackup",
            "metadata": {"name": "b", "namespace": "lifeboat", "uid": "u", "resourceVersion": "41"},
            "spec": {"locationRef": {"name": "bucket"}}, "status": {"observedGeneration": -1}}))
        .unwrap()
    }

    fn status(generation: i64) -> EtcdBackupStatus {
        EtcdBackupStatus { observed_generation: Some(generation), ..EtcdBackupStatus::default() }
    }

    fn stored(version: &str) -> Value {
        let mut stored = serde_json::to_value(backup()).unwrap();
        stored["metadata"]["resourceVersion"] = json!(version);
        stored
    }

    fn writer(is_leader: bool) -> (ObjectWriter, MockApiServer) {
        let (client, server) = MockApiServer::start();
        (ObjectWriter::new(client, "lifeboat", LeadershipGate::fixed(is_leader)), server)
    }

    #[tokio::test]
    async fn a_status_is_applied_by_force_whole_and_upon_the_version_read() {
        let (writer, mut server) = writer(true);
        let script = async {
            let asked = server.expect("PATCH", &format!("{BACKUPS}/b/status")).await;
            let query = asked.uri.split_once('?').unwrap().1;
            let mut pairs: Vec<&str> = query.split('&').filter(|pair| !pair.is_empty()).collect();
            pairs.sort_unstable();
            assert_eq!(pairs, ["fieldManager=lifeboat-operator", "force=true"]);
            assert_eq!(asked.content_type, "application/apply-patch+yaml");
            assert_eq!(
                *asked.json(),
                json!({"apiVersion": API_VERSION, "kind": "EtcdBackup",
                    "metadata": {"name": "b", "resourceVersion": "41"}, "status": {"observedGeneration": 1}})
            );
            asked.answer(200, &stored("42"));
        };
        let (object, current, wanted) = (backup(), status(-1), status(1));
        let (written, ()) =
            tokio::join!(writer.apply_status(&object, &current, &wanted, WritePrecondition::Version), script);
        assert_eq!(written.unwrap(), WriteOutcome::Applied);
        assert!(writer.freshness.is_stale("u", "41", |_| true, Instant::now()), "the cache still shows version 41");
    }

    #[tokio::test]
    async fn an_unchanged_status_is_not_sent() {
        let (writer, _server) = writer(true);
        let written = writer.apply_status(&backup(), &status(1), &status(1), WritePrecondition::Version).await;
        assert_eq!(written.unwrap(), WriteOutcome::Unchanged);
    }

    #[tokio::test]
    async fn parts_of_seconds_are_no_change() {
        let (writer, _server) = writer(true);
        let at = |text: &str| EtcdBackupStatus {
            start_time: Some(lifeboat_crds::Time(text.parse().unwrap())),
            ..EtcdBackupStatus::default()
        };
        let (current, wanted) = (at("2026-11-24T00:00:00Z"), at("2026-11-24T00:00:00.7Z"));
        let written = writer.apply_status(&backup(), &current, &wanted, WritePrecondition::Version).await;
        assert_eq!(written.unwrap(), WriteOutcome::Unchanged);
    }

    #[tokio::test]
    async fn whoever_does_not_lead_sends_nothing() {
        let (writer, server) = writer(false);
        drop(server); // Any request would now fail as Unavailable.
        let results = [
            writer.apply_status(&backup(), &status(-1), &status(1), WritePrecondition::Version).await.map(drop),
            writer.create_backup(&backup(), &backup()).await,
            writer.delete_backup(&backup()).await.map(drop),
            writer.create_restore(&EtcdRestore::new("r", spec())).await,
            writer
                .note_recreated_restore(&EtcdMember::new("m1", lifeboat_crds::member::EtcdMemberSpec {}), "id")
                .await
                .map(drop),
            writer.create_pod(&Pod::default()).await,
            writer.delete_pod("p").await,
        ];
        for result in results {
            assert!(matches!(result, Err(ReconcileError::NotLeading)), "{result:?}");
        }
    }

    #[tokio::test]
    async fn a_decision_from_a_stale_cache_is_outdated_and_no_error() {
        let (writer, mut server) = writer(true);
        let script = async { server.expect("PATCH", BACKUPS).await.answer_conflict() };
        let (object, current, wanted) = (backup(), status(-1), status(1));
        let (written, ()) =
            tokio::join!(writer.apply_status(&object, &current, &wanted, WritePrecondition::Version), script);
        assert_eq!(written.unwrap(), WriteOutcome::Outdated);
    }

    #[tokio::test]
    async fn the_servers_refusal_and_a_missing_right_are_told_apart() {
        let (writer, mut server) = writer(true);
        let (object, current, wanted) = (backup(), status(-1), status(1));
        let script = async {
            server.expect("PATCH", BACKUPS).await.refuse(422, "Invalid", "status.phase: Too long");
            server.expect("PATCH", BACKUPS).await.refuse(403, "Forbidden", "cannot patch etcdbackups/status");
            server.expect("PATCH", BACKUPS).await.refuse(500, "InternalError", "etcdserver: request timed out");
        };
        let calls = async {
            let mut errors = Vec::new();
            for _ in 0..3 {
                errors.push(
                    writer.apply_status(&object, &current, &wanted, WritePrecondition::Version).await.unwrap_err(),
                );
            }
            errors
        };
        let (errors, ()) = tokio::join!(calls, script);
        let seen: Vec<_> = errors.iter().map(|error| (error.reason(), error.class())).collect();
        assert_eq!(
            seen,
            [
                ("Refused", ReconcileErrorClass::Permanent),
                ("Forbidden", ReconcileErrorClass::Permanent),
                ("Unavailable", ReconcileErrorClass::Transient)
            ]
        );
        assert!(errors[0].to_string().contains("Too long"));
    }

    #[tokio::test]
    async fn a_webhook_that_keeps_writes_out_is_told_by_readyz_until_it_lets_one_in() {
        let (writer, mut server) = writer(true);
        let object = backup();
        let words = "Internal error occurred: failed calling webhook \"x.example.org\": service \"x\" not found";
        let script = async {
            server.expect("POST", BACKUPS).await.refuse(500, "InternalError", words);
            server.expect("POST", BACKUPS).await.refuse(403, "Forbidden", "exceeded quota: records");
            server.expect("POST", BACKUPS).await.answer(201, &stored("1"));
        };
        let calls = async {
            let mut said = Vec::new();
            for _ in 0..3 {
                let made = writer.create_backup(&object, &object).await;
                said.push((made.err().map(|error| error.reason()), writer.readiness.waits_for().last().cloned()));
            }
            said
        };
        let (said, ()) = tokio::join!(calls, script);
        let says = |index: usize, words: &str| said[index].1.as_ref().is_some_and(|line| line.contains(words));
        assert!(said[0].0 == Some("NotAdmitted") && says(0, "failed calling webhook"), "{said:?}");
        assert!(said[1].0 == Some("NotAdmitted") && says(1, "exceeded quota"), "{said:?}");
        assert!(said[2].0.is_none() && !says(2, "rejected"), "{said:?}");
    }

    #[tokio::test]
    async fn a_backup_that_exists_already_is_left_alone() {
        let (writer, mut server) = writer(true);
        let script = async {
            let asked = server.expect("POST", &format!("{BACKUPS}?")).await;
            assert!(asked.uri.contains("fieldManager=lifeboat-operator"), "{}", asked.uri);
            assert_eq!(asked.json()["metadata"]["namespace"], "lifeboat");
            asked.refuse(409, "AlreadyExists", "etcdbackups \"b\" already exists");
        };
        let object = backup();
        let (created, ()) = tokio::join!(writer.create_backup(&object, &object), script);
        created.unwrap();
    }

    fn spec() -> lifeboat_crds::EtcdRestoreSpec {
        serde_json::from_value(json!({"cluster": {"from": {"backupRef": {"name": "b"}}}})).unwrap()
    }

    #[tokio::test]
    async fn a_restore_is_made_again_unless_gitops_was_faster_and_that_is_noted() {
        let (writer, mut server) = writer(true);
        let script = async {
            let asked =
                server.expect("POST", "/apis/etcd.lifeboat.dev/v1alpha1/namespaces/lifeboat/etcdrestores?").await;
            assert_eq!(asked.json()["metadata"], json!({"name": "r", "namespace": "lifeboat"}));
            asked.refuse(409, "AlreadyExists", "etcdrestores \"r\" already exists");
            let members = "/apis/etcd.lifeboat.dev/v1alpha1/namespaces/lifeboat/etcdmembers";
            let asked = server.expect("PATCH", &format!("{members}/m1?")).await;
            assert!(asked.uri.contains("fieldManager=lifeboat-operator"), "{}", asked.uri);
            assert_eq!(asked.content_type, "application/merge-patch+json");
            assert_eq!(*asked.json(), json!({"metadata": {"annotations": {label::TOLD: "id"}}}));
            asked.answer(200, &json!({"apiVersion": API_VERSION, "kind": "EtcdMember", "metadata": {"name": "m1"}}));
        };
        let member = EtcdMember::new("m1", lifeboat_crds::member::EtcdMemberSpec {});
        let calls = async {
            writer.create_restore(&EtcdRestore::new("r", spec())).await.unwrap();
            writer.note_recreated_restore(&member, "id").await.unwrap()
        };
        let (written, ()) = tokio::join!(calls, script);
        assert_eq!(written, WriteOutcome::Applied);
    }

    #[tokio::test]
    async fn a_record_is_deleted_only_as_it_was_seen() {
        let (writer, mut server) = writer(true);
        let script = async {
            let asked = server.expect("DELETE", &format!("{BACKUPS}/b")).await;
            assert_eq!(asked.json()["preconditions"], json!({"uid": "u", "resourceVersion": "41"}));
            asked.answer_conflict();
        };
        let object = backup();
        let (deleted, ()) = tokio::join!(writer.delete_backup(&object), script);
        assert_eq!(deleted.unwrap(), WriteOutcome::Outdated);
    }

    #[test]
    fn conditions_of_a_member_rest_on_no_version() {
        let member: EtcdMember = serde_json::from_value(json!({"apiVersion": API_VERSION, "kind": "EtcdMember",
            "metadata": {"name": "m1", "resourceVersion": "9"}}))
        .unwrap();
        assert_eq!(status_patch(&member, json!({}), WritePrecondition::None)["metadata"], json!({"name": "m1"}));
    }
}
