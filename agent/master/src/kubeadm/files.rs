//! The files without which a master cannot be built again: the cluster's keys, the static pods, and what those name.
//!
//! Reads the host; blocking. docs/reference/control-plane-files.md is the promise of what is read.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use serde_norway::Value;

use super::master::KubeadmMaster;
use super::mounts::{HostMount, MountContent, host_mounts, is_of_kubernetes, is_of_the_machine};
use crate::host::arguments::{ServerArguments, parse_arguments};
use crate::host::certificate::read_names;
use crate::host::files::HostRoot;
use crate::host::kubelet;
use crate::host::static_pod::{PodContainer, StaticPod, normalized_path, parse_static_pod};
use crate::host::yaml::parse_yaml;

/// Settings have some KiB; a larger file is data or a program.
const LARGEST_FILE: u64 = 256 << 10;
pub const LARGEST_TOTAL: u64 = 4 << 20;
/// Header and padding of a file in a tar. Uncounted, many tiny files would make one that is too large to be unpacked.
const FILE_OVERHEAD: u64 = 1 << 10;

/// No file of the master: what the API server's certificate is good for. kubeadm does not know names added by hand.
pub const API_NAMES: &str = "/etc/kubernetes/apiserver-names.txt";

/// No file of the node either: the kubelet's command line, one flag per line. Absent if it could not be seen.
pub const KUBELET_FLAGS: &str = "/etc/kubernetes/kubelet-flags.txt";

/// kubeadm does not record its `--patches` directory, so directories with "patch" in their name are taken from these.
const PARENTS_OF_PATCHES: [&str; 3] = ["/etc/kubernetes", "/etc/kubernetes/kubeadm", "/etc/kubeadm"];
/// Entries that are read below one directory. More would not fit, and symbolic links can form a loop.
const MOST_ENTRIES: usize = 2000;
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
        std::str::from_utf8(&self.content).ok().and_then(|text| parse_yaml(text).ok()).unwrap_or_default()
    }
}

#[derive(Default)]
pub struct CollectedFiles {
    pub files: HostFiles,
    /// Paths, with the cause where the file is there.
    pub missing: Vec<String>,
}

/// Static pods are put where kubeadm has them, wherever this kubelet looks.
pub fn collect_files(master: &KubeadmMaster, root: &HostRoot, kubelet_flags: &ServerArguments) -> CollectedFiles {
    let mut collector = FileCollector::new(master, root, HostFiles::new());
    collector.take_pods(|collector, _, mount| collector.take_mounted(mount));
    collector.take_kubelet(kubelet_flags);
    collector.take_patches();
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

/// `given`, and from this host whatever else a rebuild cannot start without. Other mounts do not count as missing:
/// backups of release 0.2 lack everything outside of `/etc`, and no backup holds an empty directory.
pub fn complete_files(master: &KubeadmMaster, root: &HostRoot, given: HostFiles) -> CollectedFiles {
    let mut collector = FileCollector::new(master, root, given);
    collector.take_pods(|collector, pod, HostMount { path, content }| {
        let is_in_every_backup =
            path.starts_with("/etc") && !path.starts_with("/etc/ssl") && !path.starts_with("/etc/pki");
        let is_needed = *content == MountContent::RequiredFile && (is_of_kubernetes(pod) || is_in_every_backup);
        // The machine's own copy of a mounted file may be too large to be read, and serves the pod all the same.
        if is_needed && !root.resolve(path).exists() {
            collector.take(path, true);
        }
    });
    collector.collected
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
    fn new(master: &'c KubeadmMaster, root: &'c HostRoot, files: HostFiles) -> Self {
        let visited = master.issued_files().into_iter().collect();
        let collected = CollectedFiles { files, missing: Vec::new() };
        let mut collector = Self { master, root, visited, bytes: 0, collected };
        for path in master.shared_keys() {
            collector.take(&path, true);
        }
        collector
    }

    fn take_pods(&mut self, take_mount: impl Fn(&mut Self, &StaticPod, &HostMount)) {
        let master = self.master;
        let pods = master.manifests.values().filter_map(|text| Some((parse_static_pod(text).ok()?, text)));
        let mut pods: Vec<_> = pods.collect();
        // The control plane first, so that other pods cannot use up the room for its files.
        pods.sort_by_key(|(pod, _)| !is_of_kubernetes(pod));
        for (pod, text) in pods {
            self.take_flags(&pod);
            for mount in host_mounts(master, text) {
                take_mount(self, &pod, &mount);
            }
        }
    }

    fn take_flags(&mut self, pod: &StaticPod) {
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

    fn take_mounted(&mut self, HostMount { path, content }: &HostMount) {
        match content {
            MountContent::RequiredFile => drop(self.take(path, true)),
            MountContent::Settings => {
                self.take(path, true);
                self.take_below(path);
            }
            MountContent::NamedByFlags => drop(self.take(path, false)),
            MountContent::Data => {}
        }
    }

    /// The files in a directory and in its subdirectories.
    fn take_below(&mut self, top: &Path) {
        let (mut paths, mut count) = (VecDeque::from(self.entries_of(top)), 0);
        while let Some(path) = paths.pop_front() {
            count += 1;
            if count > MOST_ENTRIES {
                return self.collected.missing.push(format!("{} (more than {MOST_ENTRIES} files)", top.display()));
            }
            self.take(&path, false);
            paths.extend(self.entries_of(&path));
        }
    }

    fn entries_of(&self, directory: &Path) -> Vec<PathBuf> {
        let entries = std::fs::read_dir(self.root.resolve(directory)).into_iter().flatten().flatten();
        let mut paths: Vec<_> = entries.take(MOST_ENTRIES + 1).map(|entry| directory.join(entry.file_name())).collect();
        paths.sort();
        paths
    }

    /// The configuration is stored at kubeadm's path, wherever this kubelet reads it: every release looks for it there.
    fn take_kubelet(&mut self, flags: &ServerArguments) {
        let path = normalized_path(Path::new(flags.get("config").unwrap_or(kubelet::CONFIG)));
        self.take(&path, path != Path::new(kubelet::CONFIG));
        if let Some(config) = self.collected.files.remove(&path) {
            let settings = config.as_yaml();
            self.collected.files.insert(kubelet::CONFIG.into(), config);
            let authority = settings["authentication"]["x509"]["clientCAFile"].as_str();
            if let Some(authority) = authority.filter(|path| path.starts_with('/')) {
                self.take(&normalized_path(Path::new(authority)), true);
            }
        }
        if let Some(directory) = flags.get("config-dir").map(Path::new).filter(|path| path.is_absolute()) {
            self.take_mounted(&HostMount { path: normalized_path(directory), content: MountContent::Settings });
        }
        let lines: String = flags.pairs().map(|(flag, value)| format!("--{flag}={value}\n")).collect();
        if !lines.is_empty() {
            self.collected.files.insert(KUBELET_FLAGS.into(), HostFile::private(lines));
        }
    }

    fn take_patches(&mut self) {
        let is_named = |path: &PathBuf| path.file_name().is_some_and(|name| name.to_string_lossy().contains("patch"));
        for parent in PARENTS_OF_PATCHES {
            for directory in self.entries_of(Path::new(parent)).into_iter().filter(is_named) {
                self.take_below(&directory);
            }
        }
    }

    /// Gives the file at the first visit.
    fn take(&mut self, path: &Path, is_needed: bool) -> Option<&HostFile> {
        if is_of_the_machine(path) || self.visited.contains(path) {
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
                Ok(Some(_)) => {
                    missing.push(format!("{} (exceeds the total limit of {} MiB)", path.display(), LARGEST_TOTAL >> 20))
                }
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
