//! What static pods mount from the host, and which of it belongs into a backup. Pure.

use std::path::{Path, PathBuf};

use serde_norway::Value;

use super::master::KubeadmMaster;
use crate::host::pod_document::PodDocument;
use crate::host::servers::PROGRAMS;
use crate::host::static_pod::{StaticPod, normalized_path};

/// These paths, and everything below them, belong to the machine and not to the cluster.
const OF_THE_MACHINE: [&str; 15] = [
    "/dev",
    "/proc",
    "/sys",
    "/run",
    "/var/run",
    "/var/log",
    "/tmp",
    "/lib",
    "/etc/hosts",
    "/etc/hostname",
    "/etc/machine-id",
    "/etc/resolv.conf",
    "/etc/localtime",
    "/etc/timezone",
    "/etc/nsswitch.conf",
];
/// A new machine gets these from its packages. They are saved only if a flag names a file in them.
const INSTALLED: [&str; 22] = [
    "/bin",
    "/sbin",
    "/lib64",
    "/boot",
    "/usr/bin",
    "/usr/sbin",
    "/usr/lib",
    "/usr/lib64",
    "/usr/libexec",
    "/usr/share",
    "/usr/local/share/ca-certificates",
    "/opt/cni",
    "/opt/lifeboat",
    "/var/lib/kubelet",
    "/etc/os-release",
    "/etc/passwd",
    "/etc/group",
    "/etc/ca-certificates",
    "/etc/pki/ca-trust",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/ssl/cert.pem",
];
/// Directories that many programs share, as are those above them. They are never saved as a whole.
const SHARED: [&str; 9] =
    ["/etc/ssl/certs", "/etc/pki/tls/certs", "/usr/local/bin", "/var/lib", "/opt", "/srv", "/mnt", "/home", "/root"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MountContent {
    /// A volume of type `File`: the kubelet does not start the pod without it.
    RequiredFile,
    /// A file or a directory with settings.
    Settings,
    /// A volume of a Kubernetes component, whose flags name all files that it needs.
    NamedByFlags,
    /// A directory that the pod writes to. It is not backed up.
    Data,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostMount {
    pub path: PathBuf,
    pub content: MountContent,
}

pub fn is_of_the_machine(path: &Path) -> bool {
    OF_THE_MACHINE.iter().any(|own| path.starts_with(own))
}

pub fn is_of_kubernetes(pod: &StaticPod) -> bool {
    PROGRAMS.iter().any(|program| pod.container_running(program).is_some())
}

/// The mounts of one static pod that neither the system nor kubeadm provides on a new machine.
pub fn host_mounts(master: &KubeadmMaster, manifest: &str) -> Vec<HostMount> {
    let Ok(document) = PodDocument::parse(manifest) else { return Vec::new() };
    let names_all = StaticPod::of(&document).is_ok_and(|pod| is_of_kubernetes(&pod));
    let spec = &document.value()["spec"];
    let containers = || items(&spec["containers"]).chain(items(&spec["initContainers"]));
    let mut found: Vec<HostMount> = Vec::new();
    for volume in items(&spec["volumes"]) {
        let Some(root) = volume["hostPath"]["path"].as_str().map(Path::new) else { continue };
        let kind = volume["hostPath"]["type"].as_str().unwrap_or_default();
        let mounts = containers().flat_map(|container| items(&container["volumeMounts"]));
        let mut uses: Vec<(&str, bool)> = mounts
            .filter(|mount| mount["name"] == volume["name"])
            .map(|mount| (mount["subPath"].as_str().unwrap_or_default(), mount["readOnly"].as_bool() != Some(true)))
            .collect();
        if uses.is_empty() {
            uses.push(("", false));
        }
        for (sub_path, is_writable) in uses {
            let path = normalized_path(&root.join(sub_path));
            let holds_data = is_writable
                && !path.components().any(|part| part.as_os_str() == "etc")
                && (kind == "DirectoryOrCreate" && sub_path.is_empty() || path.starts_with("/var"));
            let content = match kind {
                "Socket" | "CharDevice" | "BlockDevice" => continue,
                "File" => MountContent::RequiredFile,
                _ if names_all => MountContent::NamedByFlags,
                "FileOrCreate" => MountContent::Settings,
                _ if holds_data => MountContent::Data,
                _ => MountContent::Settings,
            };
            if !is_provided(master, &path) && found.iter().all(|mount| mount.path != path) {
                found.push(HostMount { path, content });
            }
        }
    }
    found
}

fn is_provided(master: &KubeadmMaster, path: &Path) -> bool {
    is_of_the_machine(path)
        || INSTALLED.iter().any(|installed| path.starts_with(installed))
        || SHARED.iter().map(Path::new).chain([master.pki.as_path()]).any(|shared| shared.starts_with(path))
        || path.starts_with(crate::host::kubelet::DEFAULT_MANIFEST_DIR)
        || path == master.pki.join("etcd")
        || master.discovery.volume.as_deref() == Some(path)
        || master.issued_files().iter().any(|issued| issued == path)
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_sequence().into_iter().flatten()
}
