//! The administrator's way to the API server without kubectl, whose start alone takes a tenth of a second of a
//! processor: tests that wait for an object ask four times a second, and would starve what they wait for.

use std::time::Duration;

use anyhow::{Context, Result, bail};
use k8s_openapi::api::core::v1::{ResourceQuota, Secret};
use kube::api::{GetParams, ListParams};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::core::Request;
use kube::{Client, Config, Resource};
use lifeboat_crds::{EtcdBackup, EtcdBackupLocation, EtcdBackupSchedule, EtcdMember, EtcdRecovery, EtcdRestore};
use lifeboat_testbed::Testbed;
use serde_json::Value;
use tokio::time::timeout;

/// After this an API server counts as away.
const ANSWERS_WITHIN: Duration = Duration::from_secs(120);

/// The administrator at the first API server.
pub async fn admin_config(bed: &Testbed) -> Result<Config> {
    let kubeconfig = Kubeconfig::read_from(bed.kubeconfig())?;
    Ok(Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await?)
}

/// A new client. Reads take one each, so that none waits on a connection to a master that was switched off.
pub async fn admin_client(bed: &Testbed) -> Result<Client> {
    Ok(Client::try_from(admin_config(bed).await?)?)
}

/// One object as `kubectl get -o json` prints it; `None` where it does not exist.
pub(crate) async fn get(bed: &Testbed, namespace: &str, resource: &str, name: &str) -> Result<Option<Value>> {
    let request = collection(namespace, resource)?.get(name, &GetParams::default())?;
    match ask(bed, request).await? {
        Ok(object) => Ok(Some(without_managed_fields(object))),
        Err(kube::Error::Api(status)) if status.is_not_found() => Ok(None),
        Err(error) => Err(error).with_context(|| format!("get {resource}/{name}")),
    }
}

/// Every object of a resource.
pub(crate) async fn list(bed: &Testbed, namespace: &str, resource: &str) -> Result<Vec<Value>> {
    let request = collection(namespace, resource)?.list(&ListParams::default())?;
    let mut list = ask(bed, request).await?.with_context(|| format!("list {resource}"))?;
    let Value::Array(items) = list["items"].take() else { bail!("no list of {resource}: {list}") };
    Ok(items.into_iter().map(without_managed_fields).collect())
}

/// The API server's answer, be it a refusal; an error where there is none.
async fn ask(bed: &Testbed, request: http::Request<Vec<u8>>) -> Result<kube::Result<Value>> {
    let client = admin_client(bed).await?;
    timeout(ANSWERS_WITHIN, client.request(request)).await.context("the API server does not answer")
}

/// Where the objects of a resource are, by the name that people give kubectl.
fn collection(namespace: &str, resource: &str) -> Result<Request> {
    let url_path = match resource {
        "etcdb" => EtcdBackup::url_path,
        "etcdbl" => EtcdBackupLocation::url_path,
        "etcdbs" => EtcdBackupSchedule::url_path,
        "etcdm" => EtcdMember::url_path,
        "etcdr" => EtcdRestore::url_path,
        "etcdrec" => EtcdRecovery::url_path,
        "resourcequota" => ResourceQuota::url_path,
        "secret" => Secret::url_path,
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
