//! The administrator's way to the API server without kubectl, whose start alone takes a tenth of a second of a
//! processor: tests that wait for an object ask four times a second, and would starve what they wait for.

use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use k8s_openapi::api::core::v1::{ConfigMap, Event, ResourceQuota, Secret};
use kube::api::{DeleteParams, GetParams, ListParams, Patch, PatchParams};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::core::Request;
use kube::{Client, Config, Resource};
use lifeboat_crds::{EtcdBackup, EtcdBackupLocation, EtcdBackupSchedule, EtcdMember, EtcdRecovery, EtcdRestore};
use lifeboat_testbed::Testbed;
use serde_json::Value;
use tokio::time::timeout;

/// After this an API server counts as away.
const ANSWERS_WITHIN: Duration = Duration::from_secs(120);
const CONNECTION_IS_STALE_AFTER: Duration = Duration::from_secs(5);

/// The administrator at the first API server.
pub async fn admin_config(bed: &Testbed) -> Result<Config> {
    read_config(bed.kubeconfig()).await
}

async fn read_config(file: &Path) -> Result<Config> {
    let kubeconfig = Kubeconfig::read_from(file)?;
    Ok(Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await?)
}

/// A new client.
pub async fn admin_client(bed: &Testbed) -> Result<Client> {
    Ok(Client::try_from(admin_config(bed).await?)?)
}

/// Requests for the objects in Lifeboat's namespace.
pub(crate) struct AdminApi {
    kubeconfig: PathBuf,
    namespace: String,
    /// The client of the last read: a TLS handshake for every poll would cost more than the poll.
    reader: Mutex<Option<Client>>,
}

impl AdminApi {
    pub(crate) fn new(bed: &Testbed, namespace: &str) -> Self {
        Self { kubeconfig: bed.kubeconfig().to_owned(), namespace: namespace.to_owned(), reader: Mutex::default() }
    }

    /// One object as `kubectl get -o json` prints it; `None` if it does not exist.
    pub(crate) async fn get(&self, resource: &str, name: &str) -> Result<Option<Value>> {
        let request = collection(&self.namespace, resource)?.get(name, &GetParams::default())?;
        match self.read(request).await? {
            Ok(object) => Ok(Some(without_managed_fields(object))),
            Err(error) if is_not_found(&error) => Ok(None),
            Err(error) => Err(error).with_context(|| format!("get {resource}/{name}")),
        }
    }

    /// The objects of a resource that match a field selector, which may be empty.
    pub(crate) async fn list(&self, resource: &str, fields: &str) -> Result<Vec<Value>> {
        let request = collection(&self.namespace, resource)?.list(&ListParams::default().fields(fields))?;
        let mut list = self.read(request).await?.with_context(|| format!("list {resource}"))?;
        let Value::Array(items) = list["items"].take() else { bail!("no list of {resource}: {list}") };
        Ok(items.into_iter().map(without_managed_fields).collect())
    }

    /// Like `kubectl apply --server-side --force-conflicts` of an object or a List. If a kind is unknown here, nothing
    /// is applied and the result is `None`. The root cause of a refusal is the API server's message.
    pub(crate) async fn apply(&self, object: &Value) -> Result<Option<String>> {
        let items = object["items"].as_array().map_or(std::slice::from_ref(object), Vec::as_slice);
        let parameters = PatchParams::apply("kubectl").force().validation_strict();
        let mut requests = vec![];
        for item in items {
            let namespace = item["metadata"]["namespace"].as_str().unwrap_or(&self.namespace);
            let (kind, name) = (item["kind"].as_str().unwrap_or_default(), item["metadata"]["name"].as_str());
            let (Ok(collection), Some(name)) = (collection(namespace, kind), name) else { return Ok(None) };
            requests.push((format!("{kind}/{name}"), collection.patch(name, &parameters, &Patch::Apply(item))?));
        }
        let mut applied = String::new();
        for (what, request) in requests {
            self.write(request).await.with_context(|| format!("apply {what}"))?;
            applied += &format!("{what} applied\n");
        }
        Ok(Some(applied))
    }

    /// A JSON merge patch; returns the patched object.
    pub(crate) async fn patch(&self, resource: &str, name: &str, patch: &Value) -> Result<Value> {
        let parameters = PatchParams { field_manager: Some("kubectl-patch".into()), ..PatchParams::default() };
        let request = collection(&self.namespace, resource)?.patch(name, &parameters, &Patch::Merge(patch))?;
        self.write(request).await.with_context(|| format!("patch {resource}/{name}"))
    }

    /// Deletes an object if it exists, without waiting for finalizers.
    pub(crate) async fn delete(&self, resource: &str, name: &str) -> Result<()> {
        let request = collection(&self.namespace, resource)?.delete(name, &DeleteParams::default())?;
        match send(&self.connect().await?, request, ANSWERS_WITHIN).await? {
            Err(error) if !is_not_found(&error) => Err(error).with_context(|| format!("delete {resource}/{name}")),
            Ok(_) | Err(_) => Ok(()),
        }
    }

    /// The last connection may lead to a node that was switched off, so any failure on it is retried on a new one.
    async fn read(&self, request: http::Request<Vec<u8>>) -> Result<kube::Result<Value>> {
        let last = self.reader.lock().unwrap().clone();
        if let Some(client) = last
            && let Ok(answer) = send(&client, request.clone(), CONNECTION_IS_STALE_AFTER).await
            && answer.as_ref().err().is_none_or(is_not_found)
        {
            return Ok(answer);
        }
        let client = self.connect().await?;
        *self.reader.lock().unwrap() = Some(client.clone());
        send(&client, request, ANSWERS_WITHIN).await
    }

    /// On a new connection, because a write must not be sent twice.
    async fn write(&self, request: http::Request<Vec<u8>>) -> Result<Value> {
        match send(&self.connect().await?, request, ANSWERS_WITHIN).await? {
            Err(kube::Error::Api(status)) => bail!("{}", status.message),
            answer => Ok(answer?),
        }
    }

    async fn connect(&self) -> Result<Client> {
        Ok(Client::try_from(read_config(&self.kubeconfig).await?)?)
    }
}

/// The API server's answer, which may be a refusal; an error if there is none.
async fn send(client: &Client, request: http::Request<Vec<u8>>, limit: Duration) -> Result<kube::Result<Value>> {
    timeout(limit, client.request(request)).await.context("the API server does not answer")
}

fn is_not_found(error: &kube::Error) -> bool {
    matches!(error, kube::Error::Api(status) if status.is_not_found())
}

/// Where the objects of a resource are, by its kind or by the name that people give kubectl.
fn collection(namespace: &str, resource: &str) -> Result<Request> {
    let url_path = match resource {
        "etcdb" | "EtcdBackup" => EtcdBackup::url_path,
        "etcdbl" | "EtcdBackupLocation" => EtcdBackupLocation::url_path,
        "etcdbs" | "EtcdBackupSchedule" => EtcdBackupSchedule::url_path,
        "etcdm" | "EtcdMember" => EtcdMember::url_path,
        "etcdr" | "EtcdRestore" => EtcdRestore::url_path,
        "etcdrec" | "EtcdRecovery" => EtcdRecovery::url_path,
        "configmap" | "ConfigMap" => ConfigMap::url_path,
        "event" => Event::url_path,
        "resourcequota" => ResourceQuota::url_path,
        "secret" | "Secret" => Secret::url_path,
        _ => bail!("{resource} is not among the resources that e2e/src/api.rs knows"),
    };
    Ok(Request::new(url_path(&(), Some(namespace))))
}

fn without_managed_fields(mut object: Value) -> Value {
    if let Some(metadata) = object["metadata"].as_object_mut() {
        metadata.remove("managedFields");
    }
    object
}
