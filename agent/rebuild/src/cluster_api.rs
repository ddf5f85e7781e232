//! What a rebuild asks of the new API server, and changes there. It speaks to this machine's own: the endpoint may
//! lead nowhere yet.

use std::net::SocketAddr;
use std::time::Duration;

use k8s_openapi::api::core::v1::{ConfigMap, Node, Pod};
use kube::api::{DeleteParams, ListParams, Patch, PatchParams, PostParams};
use kube::{Api, Client};
use lifeboat_archives::archives::print_remark;
use lifeboat_decisions::screen::printable;
use lifeboat_master::data_volume::layout::PRIVATE;
use lifeboat_master::host::crashsafe;
use lifeboat_master::host::encoding::read_text_file;
use lifeboat_master::kubeadm::kubelet_binding::{BINDING, ROLE, USER};
use lifeboat_master::kubeadm::master::most_privileged_kubeconfig;
use lifeboat_process::api_error::describe_api_error;
use lifeboat_restore::kubelet_access::create_kubelet_binding;
use serde_json::json;

use crate::endpoint::{is_local, server_of};
use crate::error::RebuildError;
use crate::journal::RebuildDirectory;
use crate::kubeconfig::with_server;
use crate::plan::RebuildPlan;
use crate::waiting::wait_for;

/// A webhook may take 30 s to time out.
const BINDING_TIMEOUT: Duration = Duration::from_secs(40);

impl From<kube::Error> for RebuildError {
    fn from(error: kube::Error) -> Self {
        Self::Failed(describe_api_error(&error))
    }
}

/// An administrator's client, once the API server is ready.
pub async fn connect(api_server: SocketAddr, directory: &RebuildDirectory) -> Result<Client, RebuildError> {
    let admin = most_privileged_kubeconfig();
    let local = directory.kubeconfig();
    let kubeconfig = read_text_file(&admin).map_err(RebuildError::unreadable(&admin))?;
    crashsafe::replace_file(&local, with_server(&kubeconfig, &api_server.to_string())?.as_bytes(), PRIVATE)?;
    let (client, _) =
        lifeboat_process::connection::connect(Some(&local), "lifeboat").await.map_err(RebuildError::failed)?;
    wait_for("the API server", async || {
        let request = http::Request::get("/readyz").body(Vec::new()).map_err(RebuildError::failed)?;
        Ok(client.request_text(request).await?)
    })
    .await?;
    Ok(client)
}

/// Rewrites the kubeconfigs by which new nodes and kube-proxy find the API. The controller-manager signs
/// `cluster-info` again by itself.
pub async fn publish_endpoint(client: &Client, endpoint: &str) -> Result<(), RebuildError> {
    for (namespace, name, entry) in
        [("kube-public", "cluster-info", "kubeconfig"), ("kube-system", "kube-proxy", "kubeconfig.conf")]
    {
        let config_maps: Api<ConfigMap> = Api::namespaced(client.clone(), namespace);
        let Some(mut config_map) = config_maps.get_opt(name).await? else { continue };
        if let Some(kubeconfig) = config_map.data.as_mut().and_then(|data| data.get_mut(entry)) {
            // kube-proxy goes on using the proxy on its node.
            if name == "kube-proxy" && server_of(kubeconfig).is_some_and(|server| is_local(&server)) {
                return Ok(());
            }
            *kubeconfig = with_server(kubeconfig, endpoint)?;
        }
        config_maps.replace(name, &PostParams::default(), &config_map).await?;
    }
    // kube-proxy reads its kubeconfig once.
    let pods: Api<Pod> = Api::namespaced(client.clone(), "kube-system");
    pods.delete_collection(&DeleteParams::default(), &ListParams::default().labels("k8s-app=kube-proxy")).await?;
    Ok(())
}

/// A failure does not stop the rebuild: a webhook may reject the request until the workers are back.
pub async fn allow_kubelet_access(client: &Client) {
    let created = tokio::time::timeout(BINDING_TIMEOUT, create_kubelet_binding(client)).await;
    if let Err(error) = created.map_or_else(|_| Err(RebuildError::failed("timed out")), |done| Ok(done?)) {
        print_remark(&printable(&format!(
            "the ClusterRoleBinding {BINDING} could not be created: {error}. Without it, `kubectl logs` may fail with \
             Forbidden. To create it, run: kubectl create clusterrolebinding {BINDING} --clusterrole {ROLE} --user \
             {USER}"
        )));
    }
}

/// Fails until the kubelet has registered.
pub async fn mark_node(client: &Client, plan: &RebuildPlan) -> Result<(), RebuildError> {
    let patch = Patch::Merge(json!({"metadata": plan.node}));
    Api::<Node>::all(client.clone()).patch(&plan.machine.name, &PatchParams::default(), &patch).await?;
    Ok(())
}
