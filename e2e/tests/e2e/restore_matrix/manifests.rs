//! Manifests of the control plane as people change them over the years.

use std::time::Duration;

use anyhow::{Result, ensure};
use lifeboat_e2e::wait::eventually;
use lifeboat_testbed::TestbedNode;

pub const MANIFESTS: &str = "/etc/kubernetes/manifests";
/// Data of the etcd that keeps events.
pub const EVENTS: &str = "/var/lib/etcd-events";
/// Within which a pod serves after its manifest was changed.
pub const SERVES: Duration = Duration::from_secs(90);

/// Changes a manifest, and waits until the kubelet has started it anew.
pub async fn change(node: &TestbedNode, pod: &str, change: impl FnOnce(String) -> String) -> Result<()> {
    let path = node.path(MANIFESTS).join(format!("{pod}.yaml"));
    let before = std::fs::read_to_string(&path)?;
    let after = change(before.clone());
    ensure!(before != after, "nothing changed in {}", path.display());
    let old = node.pod_pid(pod);
    std::fs::write(path, after)?;
    let is_new = async || anyhow::Ok(node.pod_pid(pod).filter(|id| Some(*id) != old).map(drop));
    eventually(&format!("{pod} of {} anew", node.name), SERVES, is_new).await
}

/// Has the API server keep events in an etcd of their own, whose manifest the kubelet follows too.
pub async fn keep_events_apart(node: &TestbedNode) -> Result<()> {
    let own = std::fs::read_to_string(node.path(MANIFESTS).join("etcd.yaml"))?;
    let (name, ip) = (&node.name, node.ip);
    let is_kept = |line: &&str| !line.contains("--initial-cluster");
    let text: String = own.lines().filter(is_kept).map(|line| format!("{line}\n")).collect();
    let text = text
        .replace("  name: etcd\n  namespace", "  name: etcd-events\n  namespace")
        .replace("/var/lib/etcd", EVENTS)
        .replace("    - etcd\n", &format!("    - etcd\n    - --initial-cluster={name}=https://{ip}:2380\n"))
        .replace(":2379", ":2382")
        .replace(":2380", ":2383")
        .replace(":2381", ":2384");
    ensure!(text.contains("name: etcd-events"), "{text}");
    std::fs::write(node.path(MANIFESTS).join("etcd-events.yaml"), text)?;
    node.pod_running("etcd-events", SERVES).await?;
    change(node, "kube-apiserver", |text| {
        let flag = "    - --etcd-servers-overrides=/events#https://127.0.0.1:2382\n";
        text.replace("    - kube-apiserver\n", &format!("    - kube-apiserver\n{flag}"))
    })
    .await
}

/// As kubeadm writes it where the addresses are IPv6.
pub async fn by_ipv6_loopback(node: &TestbedNode) -> Result<()> {
    for pod in ["etcd", "kube-apiserver"] {
        change(node, pod, |text| text.replace("https://127.0.0.1:2379", "https://[::1]:2379")).await?;
    }
    Ok(())
}
