//! The ClusterRoleBinding by which the API server reaches kubelets.
//!
//! Newer patch releases of kubeadm issue the API server's kubelet client certificate without a group,
//! and create this binding instead. Backups from before such an upgrade lack it.

use crate::host::api_server::LocalApiServer;
use crate::host::certificate::{CertificateSubject, parse_subject};

pub const BINDING: &str = "kubeadm:apiserver-kubelet-client";
pub const USER: &str = "kube-apiserver-kubelet-client";
pub const ROLE: &str = "system:kubelet-api-admin";

/// Who the API server is for kubelets, if RBAC decides what it may do. Blocking.
pub fn read_kubelet_client(api_server: &LocalApiServer) -> Option<CertificateSubject> {
    let modes = api_server.manifest.arguments.get("authorization-mode");
    let certificate = api_server.read_file("kubelet-client-certificate").ok()??;
    parse_subject(&certificate).ok().filter(|_| modes.is_none_or(|modes| modes.contains("RBAC")))
}

/// Whether this is the certificate that newer kubeadm issues. For any other, the administrator chooses the permissions.
pub fn depends_on_binding(client: &CertificateSubject) -> bool {
    client.user == USER && client.groups.is_empty()
}
