//! How nodes reach the API: at an endpoint, or through a proxy on each node. Pure.

use std::net::{IpAddr, SocketAddr};

use lifeboat_master::host::yaml::parse_yaml;
use lifeboat_master::kubeadm::stored::CLUSTER_INFO;

use crate::arguments::endpoint_with_port;
use crate::old_masters::address_in;
use crate::stored_cluster::{KUBE_PROXY_CONFIG, LOCAL_PROXY_PODS, StoredCluster};

/// Where nodes were told to find the API when they joined.
pub fn published_endpoint(cluster: &StoredCluster) -> Option<String> {
    server_of(&cluster.config_map_entry(CLUSTER_INFO, "kubeconfig")?)
}

pub fn server_of(kubeconfig: &str) -> Option<String> {
    let kubeconfig: serde_json::Value = parse_yaml(kubeconfig).ok()?;
    endpoint_with_port(kubeconfig["clusters"][0]["cluster"]["server"].as_str()?, 443).ok()
}

pub fn is_local(endpoint: &str) -> bool {
    address_in(endpoint).is_some_and(|address| address.is_loopback())
}

/// Kubespray, for one, publishes a node's address as the endpoint, and points workers and kube-proxy at localhost.
pub fn uses_local_proxy(cluster: &StoredCluster, old_endpoint: &str) -> bool {
    let of_kube_proxy =
        cluster.config_map_entry(KUBE_PROXY_CONFIG, "kubeconfig.conf").and_then(|text| server_of(&text));
    is_local(old_endpoint) || of_kube_proxy.is_some_and(|server| is_local(&server)) || cluster.has(LOCAL_PROXY_PODS)
}

/// The command that points a worker's kubelet at the endpoint. It leaves alone a kubelet that uses a local proxy.
pub fn repointing_command(endpoint: &str) -> String {
    format!(
        "sed -i -E '/server: .*\\/\\/(localhost:|127\\.|\\[::1\\])/!s#server: .*#server: https://{endpoint}#' \
         /etc/kubernetes/kubelet.conf"
    )
}

pub fn doubt_endpoint(endpoint: &str, own: SocketAddr, old_masters: &[IpAddr]) -> Option<String> {
    let endpoint: SocketAddr = endpoint.parse().ok()?;
    if endpoint == own {
        Some(
            "the endpoint is this machine's own address. Workers lose access to the API whenever this machine is down, \
             even if more control-plane nodes join"
                .into(),
        )
    } else if endpoint.ip() == own.ip() {
        Some(format!("the endpoint uses port {}, but this API server listens at {own}", endpoint.port()))
    } else {
        let words = format!(
            "the endpoint is the address of an old control-plane node. If no new node will have that address, add \
             --endpoint {own}"
        );
        old_masters.contains(&endpoint.ip()).then_some(words)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_local_proxy_is_recognized_by_the_endpoint_by_kube_proxy_or_by_its_pods() {
        let kube_proxy = |server: &str| {
            let kubeconfig = format!("clusters: [{{cluster: {{server: 'https://{server}'}}}}]");
            StoredCluster::of_objects([(KUBE_PROXY_CONFIG, json!({"data": {"kubeconfig.conf": kubeconfig}}))])
        };
        assert!(!uses_local_proxy(&kube_proxy("api:6443"), "api:6443"));
        assert!(uses_local_proxy(&kube_proxy("api:6443"), "localhost:8443"));
        assert!(uses_local_proxy(&kube_proxy("127.0.0.1:6443"), "api:6443"));
        assert!(uses_local_proxy(&StoredCluster::of_objects([(LOCAL_PROXY_PODS, json!({}))]), "api:6443"));
    }

    #[test]
    fn the_printed_sed_leaves_kubelets_with_a_local_proxy_alone() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let command =
            repointing_command("new:6443").replace("/etc/kubernetes/kubelet.conf", file.path().to_str().unwrap());
        for (before, after) in [
            ("old", "new"),
            ("10.127.0.1", "new"),
            ("localhost", "localhost"),
            ("127.0.0.1", "127.0.0.1"),
            ("[::1]", "[::1]"),
        ] {
            std::fs::write(&file, format!("    server: https://{before}:6443\n")).unwrap();
            assert!(std::process::Command::new("sh").args(["-c", &command]).status().unwrap().success());
            assert_eq!(std::fs::read_to_string(&file).unwrap(), format!("    server: https://{after}:6443\n"));
        }
    }
}
