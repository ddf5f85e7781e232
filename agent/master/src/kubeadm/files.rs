//! The files without which a master cannot be built again: the cluster's keys, the static pods, and what those name.
//!
//! Reads the host; blocking. docs/reference/control-plane-files.md is the promise of what is read.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use serde_norway::Value;

use super::master::KubeadmMaster;
use crate::host::arguments::parse_arguments;
use crate::host::certificate::read_names;
use crate::host::files::HostRoot;
use crate::host::kubelet;
use crate::host::servers::PROGRAMS;
use crate::host::static_pod::{PodContainer, PodVolumeSource, StaticPod, normalized_path, parse_static_pod};

/// Settings have some KiB; a larger file is data or a program.
const LARGEST_FILE: u64 = 256 << 10;
pub const LARGEST_TOTAL: u64 = 4 << 20;
/// Header and padding of a file in a tar. Uncounted, many tiny files would make one that is too large to be unpacked.
const FILE_OVERHEAD: u64 = 1 << 10;

/// No file of the master: what the API server's certificate is good for. kubeadm does not know names added by hand.
pub const API_NAMES: &str = "/etc/kubernetes/apiserver-names.txt";

/// What belongs to the machine and its system, not to the cluster.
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
/// Mounted directories of which only what is named is read.
const NOT_WHOLE: [&str; 3] = ["/etc/ssl", "/etc/pki", "/etc/ca-certificates"];
/// How flags end that name what a server writes.
const OUTPUT_FLAGS: [&str; 5] = ["dir", "log-path", "log-file", "log-outputs", "socket"];

/// No `Debug`: most of these are keys.
#[derive(Clone, PartialEq, Eq)]
pub struct HostFile {
    pub mode: u32,
    pub content: Vec<u8>,
}

/// By absolute path on the host.
pub type HostFiles = BTreeMap<PathBuf, HostFile>;

impl HostFile {
    pub fn private(content: impl Into<Vec<u8>>) -> Self {
        Self { mode: 0o600, content: content.into() }
    }

    /// Nothing for a directory, a socket and the like.
    pub fn read(path: &Path) -> io::Result<Option<Self>> {
        let metadata = std::fs::metadata(path)?;
        if !metadata.is_file() {
            return Ok(None);
        }
        if metadata.len() > LARGEST_FILE {
            return Err(io::Error::other(format!("larger than {} KiB", LARGEST_FILE >> 10)));
        }
        // Directories are not kept, so what one of them hid from other users must hide itself.
        let is_hidden =
            path.ancestors().skip(1).any(|above| above.metadata().is_ok_and(|above| above.mode() & 0o001 == 0));
        Ok(Some(Self { mode: metadata.mode() & if is_hidden { 0o700 } else { 0o755 }, content: std::fs::read(path)? }))
    }

    /// Null where it is none.
    fn as_yaml(&self) -> Value {
        serde_norway::from_slice(self.content.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&self.content))
            .unwrap_or_default()
    }
}

#[derive(Default)]
pub struct CollectedFiles {
    pub files: HostFiles,
    /// Paths, with the cause where the file is there.
    pub missing: Vec<String>,
}

/// Static pods are put where kubeadm has them, wherever this kubelet looks.
pub fn collect_files(master: &KubeadmMaster, root: &HostRoot) -> CollectedFiles {
    let mut collector = FileCollector::run(master, root, HostFiles::new());
    let settings = collector.take(Path::new(kubelet::CONFIG), false).map(HostFile::as_yaml).unwrap_or_default();
    if let Some(authority) =
        settings["authentication"]["x509"]["clientCAFile"].as_str().filter(|path| path.starts_with('/'))
    {
        collector.take(&normalized_path(Path::new(authority)), true);
    }
    if let Ok(names) = read_names(&root.resolve(&master.pki.join("apiserver.crt"))) {
        let lines: String = names.all().map(|name| name + "\n").collect();
        collector.collected.files.insert(API_NAMES.into(), HostFile::private(lines));
    }
    for (name, text) in master.manifests.iter().filter(|(_, text)| parse_static_pod(text).is_ok()) {
        let path = Path::new(kubelet::DEFAULT_MANIFEST_DIR).join(name);
        collector.collected.files.insert(path, HostFile::private(text.as_str()));
    }
    collector.collected
}

/// What a backup keeps, whatever else has no room in it: the keys, and the static pods, which say where they belong.
pub fn essential_files(master: &KubeadmMaster) -> Vec<PathBuf> {
    let pods = master.manifests.keys().map(|name| Path::new(kubelet::DEFAULT_MANIFEST_DIR).join(name));
    let signing_key = master.api_server.host_path_of("service-account-signing-key-file");
    let encryption = master.encryption_config().map(Path::to_owned);
    master.shared_keys().into_iter().chain(signing_key).chain(encryption).chain(pods).collect()
}

/// `given`, and from this host whatever else the static pods need.
pub fn complete_files(master: &KubeadmMaster, root: &HostRoot, given: HostFiles) -> CollectedFiles {
    FileCollector::run(master, root, given).collected
}

struct FileCollector<'c> {
    master: &'c KubeadmMaster,
    root: &'c HostRoot,
    /// Paths that need no further look.
    visited: BTreeSet<PathBuf>,
    bytes: u64,
    collected: CollectedFiles,
}

impl<'c> FileCollector<'c> {
    fn run(master: &'c KubeadmMaster, root: &'c HostRoot, files: HostFiles) -> Self {
        let visited = master.issued_files().into_iter().collect();
        let collected = CollectedFiles { files, missing: Vec::new() };
        let mut collector = Self { master, root, visited, bytes: 0, collected };
        for path in master.shared_keys() {
            collector.take(&path, true);
        }
        let mut pods: Vec<_> = master.manifests.values().filter_map(|text| parse_static_pod(text).ok()).collect();
        // The control plane first, so that other pods cannot use up the room for its files.
        pods.sort_by_key(|pod| !is_of_kubernetes(pod));
        for pod in pods {
            collector.take_pod(&pod);
        }
        collector
    }

    fn take_pod(&mut self, pod: &StaticPod) {
        // Kubernetes' own programs name all that they read. Others, such as haproxy, just find it mounted.
        let names_all = is_of_kubernetes(pod);
        for container in &pod.containers {
            let arguments = parse_arguments(container, Some("ETCD_"));
            for (flag, value) in arguments.pairs() {
                // `--tls-sni-cert-key=CERT,KEY:NAME` holds two paths; `unix:///a.sock` none.
                let paths = value.split([',', ':']).filter(|part| part.starts_with('/') && !part.starts_with("//"));
                for path in paths.map(Path::new) {
                    if OUTPUT_FLAGS.iter().any(|ending| flag.ends_with(ending)) {
                        self.visited.extend(pod.host_path(container, path));
                    } else {
                        self.take_named(pod, container, path, names_all);
                    }
                }
            }
        }
        for volume in pod.volumes.values() {
            match volume {
                PodVolumeSource::Host(path) if names_all && !self.root.resolve(path).is_file() => {}
                PodVolumeSource::Host(path) => self.take_mounted(&normalized_path(path)),
                PodVolumeSource::Other => {}
            }
        }
    }

    /// A file that the container knows as `path`, and those that it names in turn, as an AdmissionConfiguration does.
    fn take_named(&mut self, pod: &StaticPod, container: &PodContainer, path: &Path, is_needed: bool) {
        let Ok(on_host) = pod.host_path(container, path) else { return };
        let Some(file) = self.take(&on_host, is_needed) else { return };
        let document = file.as_yaml();
        for named in paths_in(&document) {
            // What is relative may as well be a name that only looks like a path.
            let is_needed = named.starts_with('/');
            self.take_named(pod, container, &path.parent().unwrap_or(path).join(named), is_needed);
        }
    }

    /// A volume with settings: the file, or the files directly in the directory.
    fn take_mounted(&mut self, path: &Path) {
        let is_shared = self.master.pki.starts_with(path) || NOT_WHOLE.iter().any(|shared| path.starts_with(shared));
        let is_given = self.collected.files.keys().any(|given| given.starts_with(path));
        if !path.starts_with("/etc") || is_shared {
            return;
        }
        self.take(path, !is_given);
        for entry in std::fs::read_dir(self.root.resolve(path)).into_iter().flatten().flatten() {
            self.take(&path.join(entry.file_name()), false);
        }
    }

    /// Gives the file at the first visit.
    fn take(&mut self, path: &Path, is_needed: bool) -> Option<&HostFile> {
        if OF_THE_MACHINE.iter().any(|own| path.starts_with(own)) || self.visited.contains(path) {
            return None;
        }
        let CollectedFiles { files, missing } = &mut self.collected;
        if !files.contains_key(path) {
            match HostFile::read(&self.root.resolve(path)) {
                Ok(None) => {}
                Ok(Some(file)) if self.bytes + file.content.len() as u64 + FILE_OVERHEAD <= LARGEST_TOTAL => {
                    self.bytes += file.content.len() as u64 + FILE_OVERHEAD;
                    files.insert(path.to_owned(), file);
                }
                Ok(Some(_)) => missing.push(format!("{} (beyond {} MiB in all)", path.display(), LARGEST_TOTAL >> 20)),
                Err(error) if error.kind() != io::ErrorKind::NotFound => {
                    missing.push(format!("{} ({error})", path.display()));
                }
                Err(_) if is_needed => missing.push(path.display().to_string()),
                Err(_) => return None,
            }
        }
        self.visited.insert(path.to_owned());
        files.get(path)
    }
}

fn is_of_kubernetes(pod: &StaticPod) -> bool {
    PROGRAMS.iter().any(|program| pod.container_running(program).is_some())
}

/// Values of the fields by which kubeconfigs and the configurations of Kubernetes and etcd name files.
fn paths_in(value: &Value) -> Vec<&str> {
    const ENDINGS: [&str; 8] =
        ["path", "file", "kubeconfig", "certificate", "certificate-authority", "cabundle", "clientcert", "clientkey"];
    let names_file = |field: &Value| {
        let field = field.as_str().unwrap_or_default().to_ascii_lowercase();
        field == "client-key" || ENDINGS.iter().any(|ending| field.ends_with(ending))
    };
    match value {
        Value::Sequence(items) => items.iter().flat_map(paths_in).collect(),
        Value::Mapping(fields) => {
            let named = fields.iter().filter(|(field, _)| names_file(field)).filter_map(|(_, value)| value.as_str());
            // Some of these fields take the content as well, which must not end up in a message.
            let named = named.filter(|text| text.len() < 256 && !text.contains('\n'));
            named.chain(fields.values().flat_map(paths_in)).collect()
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) | Value::Tagged(_) => Vec::new(),
    }
}

#[cfg(test)]
#[path = "files_tests.rs"]
mod tests;
