//! Which kind of control plane a host is part of, and what is said where it is none of ours. Pure.

use std::path::Path;

use super::{DistributionMarker, HostFacts, Platform};
use crate::host::endpoint::{address_of, host_and_port};
use crate::host::servers::{ManifestServer, ManifestServers};
use crate::host::static_pod::StaticPod;

/// Where distributions keep what is theirs, for those whose manifests are looked for there by hand.
const HOMES: [(&str, Platform); 4] = [
    ("/var/lib/rancher/k3s", Platform::K3s),
    ("/var/lib/rancher/rke2", Platform::Rke2),
    ("/var/lib/k0s", Platform::K0s),
    ("/var/snap/microk8s", Platform::MicroK8s),
];

pub const SERVICE_RESTORE: &str = "etcd runs as a service on this node. Lifeboat can back it up, but cannot restore \
    it. To restore manually: (1) Download a backup with `lifeboat backup download` and copy it to every control-plane \
    node. (2) On all nodes, stop every API server, then etcd. (3) On each node, run `etcdutl snapshot restore FILE \
    --data-dir NEW --name OWN-NAME --initial-advertise-peer-urls OWN-URL --initial-cluster NAME=URL,… \
    --initial-cluster-token NEW-TOKEN --bump-revision 1000000000 --mark-compacted`. Use the same member list and \
    token on all nodes, or each node starts a separate cluster. (4) Replace the old data with the new data. (5) Start \
    etcd on all nodes, then the API servers";

pub fn platform_of(facts: &HostFacts, servers: &ManifestServers, remarks: &mut Vec<String>) -> Platform {
    let marker = facts.markers.iter().next().copied();
    if let Some(marker @ (DistributionMarker::KublrConfig | DistributionMarker::KublrProgram)) = marker {
        return marker.platform();
    }
    if let Some(platform) = platform_of_manifests(facts, servers) {
        return platform;
    }
    // A shell is OpenShift's way.
    let plain = servers.first("etcd").filter(|server| !server.container.is_shell());
    match (marker, plain) {
        (Some(marker), Some(server)) => {
            remarks.push(format!(
                "{} exists, but the kubelet runs etcd from {}: assuming that this path is left over from {}",
                marker.path(),
                server.file,
                marker.platform().as_str(),
            ));
            Platform::StaticPods
        }
        (Some(marker), None) => marker.platform(),
        (None, _) if servers.first("etcd").is_some() => Platform::StaticPods,
        (None, _) => Platform::Unknown,
    }
}

/// The distribution that wrote the manifests, where they or their place bear its mark.
fn platform_of_manifests(facts: &HostFacts, servers: &ManifestServers) -> Option<Platform> {
    let home = HOMES.into_iter().find(|(home, _)| facts.manifest_dir.starts_with(home));
    if let Some((_, platform)) = home {
        return Some(platform);
    }
    let config = servers.first("etcd").and_then(|server| server.arguments.get("config-file"));
    // Also below another `--data-dir` of RKE2's.
    let is_rke2 = facts.manifest_dir.ends_with("agent/pod-manifests")
        || config.is_some_and(|path| Path::new(path).ends_with("server/db/etcd/config"));
    let has = |mark: fn(&StaticPod) -> bool| servers.pods.iter().any(mark);
    let is_managed = |pod: &StaticPod| pod.name.starts_with("etcd-manager");
    let signs = [
        (is_rke2, Platform::Rke2),
        (has(is_managed), Platform::Kops),
        (has(|pod| pod.namespace == "openshift-etcd"), Platform::OpenShift),
        (has(|pod| pod.annotations.iter().any(|name| name.starts_with("talos.dev/"))), Platform::Talos),
    ];
    signs.into_iter().find_map(|(is_seen, platform)| is_seen.then_some(platform))
}

pub fn no_etcd_message(facts: &HostFacts, servers: &ManifestServers, platform: Platform) -> String {
    let directory = facts.manifest_dir.display();
    let way_out = "specify --etcd-endpoint, --etcd-ca, --etcd-cert and --etcd-key to create backups";
    if let Some(words) = refused_etcd(facts, servers) {
        return format!("no manifest in {directory} runs etcd, and {words}");
    }
    if let Some(servers) = external_etcd(servers) {
        return format!(
            "the API server on this node uses an external etcd ({servers}), and no manifest in {directory} runs etcd. \
             Lifeboat manages only the etcd of the machine that it runs on. Run Lifeboat on the etcd machines, or \
             {way_out}"
        );
    }
    match platform {
        Platform::StaticPods | Platform::Unknown if facts.manifests.is_empty() => format!(
            "no static pod manifest was found in {directory}. Check that this is a control-plane node that runs etcd. \
             If the manifests are elsewhere, add --manifest-dir DIR. Otherwise, {way_out}"
        ),
        Platform::StaticPods | Platform::Unknown => format!(
            "no manifest in {directory} runs etcd, and Lifeboat manages only the etcd of the machine that it runs on. \
             If etcd is external or runs as a service, {way_out}"
        ),
        Platform::Kublr => {
            format!(
                "this is a Kublr control-plane node, but no manifest in {directory} runs etcd; set --manifest-dir, or \
                 {way_out}"
            )
        }
        Platform::K3s => {
            format!("this is a k3s server, whose etcd is not a static pod (see `k3s etcd-snapshot`); {way_out}")
        }
        Platform::Rke2 => {
            format!(
                "this is an RKE2 server, whose layout Lifeboat does not support (see `rke2 etcd-snapshot`); {way_out}"
            )
        }
        Platform::Talos => {
            format!("this is a Talos machine, whose etcd is not a static pod (see `talosctl etcd snapshot`); {way_out}")
        }
        Platform::OpenShift => format!(
            "this is an OpenShift control-plane node, whose layout Lifeboat does not support (see `cluster-backup.sh` \
             on this node); {way_out}"
        ),
        Platform::K0s => {
            format!("this is a k0s controller, whose etcd is not a static pod (see `k0s backup`); {way_out}")
        }
        Platform::MicroK8s => {
            format!("this is MicroK8s, whose datastore is not a static pod (see `microk8s dbctl backup`); {way_out}")
        }
        Platform::Kops => {
            format!(
                "this is a kOps control-plane node, where etcd-manager runs etcd (see `etcd-manager-ctl \
                 list-backups`); {way_out}"
            )
        }
    }
}

/// Whether etcd's manifest is absent, as opposed to invalid, unreadable or not needed on this node.
pub fn is_manifest_missing(facts: &HostFacts, servers: &ManifestServers) -> bool {
    let is_denied = facts.unreadable.iter().any(|message| message.contains("ermission denied"));
    !is_denied && refused_etcd(facts, servers).is_none() && external_etcd(servers).is_none()
}

/// The servers that this node's API server uses, where none of them is the node itself.
fn external_etcd(servers: &ManifestServers) -> Option<String> {
    let api_server = servers.first("kube-apiserver")?;
    let told = api_server.etcds("etcd-servers");
    (!told.is_empty() && own_etcd(api_server).is_none()).then(|| told.join(","))
}

fn own_etcd(api_server: &ManifestServer) -> Option<String> {
    let own = api_server.arguments.get("advertise-address").and_then(address_of);
    let is_own = |url: &String| {
        let address = host_and_port(url).and_then(|(host, _)| address_of(host));
        address.is_some_and(|address| address.is_loopback() || Some(address) == own)
    };
    api_server.etcds("etcd-servers").into_iter().find(is_own)
}

/// Where an etcd answers that runs on this host outside of the kubelet, as kubespray installs it. By loopback alone the
/// API server may as well reach a pod whose manifest was moved away.
pub fn etcd_of_service(facts: &HostFacts, servers: &ManifestServers, platform: Platform) -> Option<String> {
    let url = own_etcd(servers.first("kube-apiserver")?)?;
    let is_loopback = host_and_port(&url).and_then(|(host, _)| address_of(host)).is_some_and(|own| own.is_loopback());
    let is_refused = refused_etcd(facts, servers).is_some();
    (platform == Platform::Unknown && !is_loopback && !is_refused && url.contains("://")).then_some(url)
}

/// The file that was to run etcd and cannot, and why: what is broken is broken by hand, and was etcd's until then.
fn refused_etcd(facts: &HostFacts, servers: &ManifestServers) -> Option<String> {
    let refused = servers.refused.iter().find(|(file, _)| file.starts_with("etcd"));
    let begin = facts.manifest_dir.join("etcd").display().to_string();
    refused.map(|(file, words)| format!("{file} is not a manifest that the kubelet accepts: {words}")).or_else(|| {
        let unreadable = facts.unreadable.iter().find(|words| words.starts_with(&begin));
        unreadable.cloned()
    })
}

pub fn unsupported_restore_message(platform: Platform) -> Option<String> {
    let (name, way) = match platform {
        Platform::StaticPods | Platform::Kublr => return None,
        Platform::K3s => ("a k3s server", "`k3s server --cluster-reset --cluster-reset-restore-path=…`"),
        Platform::Rke2 => ("an RKE2 server", "`rke2 server --cluster-reset --cluster-reset-restore-path=…`"),
        Platform::Talos => ("a Talos machine", "`talosctl bootstrap --recover-from=…`"),
        Platform::OpenShift => ("an OpenShift control-plane node", "`cluster-restore.sh` on the recovery host"),
        Platform::K0s => ("a k0s controller", "`k0s restore FILE`"),
        Platform::MicroK8s => ("MicroK8s", "`microk8s dbctl restore FILE`"),
        Platform::Kops => ("a kOps control-plane node", "`etcd-manager-ctl --backup-store=… restore-backup NAME`"),
        Platform::Unknown => {
            return Some(
                "Lifeboat cannot detect how etcd runs on this node: check --manifest-dir and --data-dir".to_owned(),
            );
        }
    };
    Some(format!("this is {name}, which Lifeboat cannot restore: use its own tool, {way}"))
}
