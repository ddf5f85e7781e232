//! A stand-in for the two things that the checks need of a kubelet: it renews its lease, and it answers /healthz.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;
use jiff::Timestamp;
use k8s_openapi::api::coordination::v1::Lease;
use kube::Api;
use kube::api::{Patch, PatchParams};
use lifeboat_e2e::api::admin_client;
use lifeboat_testbed::{ManagedProcess, Testbed};
use serde_json::json;
use tokio::task::JoinSet;

/// With -HTTP, the file that a request names is the whole response.
const SERVER: &str = r#"cd "$1" && exec openssl s_server -quiet -HTTP -accept 10250 \
    -cert /etc/kubernetes/pki/apiserver.crt -key /etc/kubernetes/pki/apiserver.key"#;
/// The user that kubeadm's API servers are to a kubelet.
pub const API_SERVER_USER: &str = "kube-apiserver-kubelet-client";

/// Of the first node. It stops when dropped.
pub struct StandInKubelet {
    response: PathBuf,
    _server: ManagedProcess,
    _renewal: JoinSet<()>,
}

impl StandInKubelet {
    pub async fn start(testbed: &Testbed) -> Result<Self> {
        let (node, directory) = (&testbed.nodes()[0], testbed.dir().join("stand-in-kubelet"));
        std::fs::create_dir(&directory)?;
        let arguments = ["-c", SERVER, "sh", &directory.to_string_lossy()];
        let server = testbed.spawn_in(Some(node), "sh", &arguments, &[], "stand-in-kubelet")?;
        let status = json!({"status": {"daemonEndpoints": {"kubeletEndpoint": {"Port": 10250}}}}).to_string();
        testbed.kubectl(&["patch", "node", &node.name, "--subresource=status", "--type=merge", "-p", &status]).await?;

        let mut renewal = JoinSet::new();
        renewal.spawn(renew(Api::namespaced(admin_client(testbed).await?, "kube-node-lease"), node.name.clone()));
        let kubelet = Self { response: directory.join("healthz"), _server: server, _renewal: renewal };
        kubelet.allow()?;
        Ok(kubelet)
    }

    pub fn allow(&self) -> Result<()> {
        self.respond("200 OK", "ok")
    }

    /// Answers as a kubelet does if the API server's user lacks the permission.
    pub fn forbid(&self) -> Result<()> {
        let body = format!("Forbidden (user={API_SERVER_USER}, verb=get, resource=nodes, subresource(s)=[proxy])");
        self.respond("403 Forbidden", &body)
    }

    fn respond(&self, status: &str, body: &str) -> Result<()> {
        let response = format!("HTTP/1.0 {status}\r\nContent-Length: {}\r\n\r\n{body}", body.len());
        Ok(std::fs::write(&self.response, response)?)
    }
}

async fn renew(leases: Api<Lease>, node: String) {
    loop {
        let lease = json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": node},
            "spec": {"holderIdentity": node, "renewTime": format!("{:.6}", Timestamp::now())}});
        let (parameters, patch) = (PatchParams::apply("kubelet").force(), Patch::Apply(lease));
        // It fails while the API server is down.
        let _ = tokio::time::timeout(Duration::from_secs(5), leases.patch(&node, &parameters, &patch)).await;
        tokio::time::sleep(Duration::from_secs(2)).await;
    }
}
