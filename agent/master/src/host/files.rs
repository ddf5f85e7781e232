//! Reads the host for discovery: manifests, kubelet's configuration, markers, certificates. I/O, read-only, blocking.
//!
//! Everything lies below an optional root, for pods that mount the host elsewhere and for tests. Links are followed
//! inside that root. A file that cannot be read becomes words, never an error: the EtcdMember must say what is wrong.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::{Component, Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use jiff::Timestamp;
use lifeboat_cli::input::{MAX_INPUT_BYTES, read_regular_file};
use lifeboat_etcd::client::{EtcdEndpoint, TlsFiles};

use super::certificate::{read_names, read_not_after};
use super::discovery::kublr::KublrFiles;
use super::discovery::{
    CredentialFiles, DistributionMarker, EtcdDiscovery, EtcdOverrides, HostFacts, configured_data_dir, discover,
    volumes_to_compare, wanted_config_file,
};
use super::encoding::read_text_file;
use super::endpoint::{host_and_port, reachable_urls};
use super::expired_certificates::find_expired_certificates;
pub use super::kubelet::configured_manifest_dir;
use super::kubelet::find_manifest_dir;

/// `kublr validate` only reads its own configuration.
const KUBLR_ANSWERS_WITHIN: Duration = Duration::from_secs(10);
/// As many links as Linux follows.
const MOST_LINKS: usize = 40;

/// Where the files of the host are seen: paths of the host below a root, which is empty where they are the same.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HostRoot(PathBuf);

impl HostRoot {
    /// The host below `root`; an empty path or `/` for the host itself.
    pub fn new(root: impl Into<PathBuf>) -> Self {
        let root = root.into();
        Self(if root == Path::new("/") { PathBuf::new() } else { root })
    }

    pub fn is_host(&self) -> bool {
        self.0.as_os_str().is_empty()
    }

    /// The path by which this process reaches a path of the host.
    ///
    /// Below a root, links are followed one by one: an absolute one means the host's root, not the container's.
    pub fn resolve(&self, host_path: &Path) -> PathBuf {
        if self.0.as_os_str().is_empty() {
            return host_path.to_owned();
        }
        let mut reached = self.0.clone();
        let mut todo = parts_reversed(host_path);
        let mut links = 0;
        while let Some(part) = todo.pop() {
            if part == ".." {
                if reached != self.0 {
                    reached.pop();
                }
                continue;
            }
            let next = reached.join(&part);
            match next.read_link() {
                Ok(target) if links < MOST_LINKS => {
                    links += 1;
                    if target.is_absolute() {
                        reached.clone_from(&self.0);
                    }
                    todo.extend(parts_reversed(&target));
                }
                Ok(_) | Err(_) => reached = next,
            }
        }
        reached
    }
}

fn parts_reversed(path: &Path) -> Vec<OsString> {
    let parts = path.components().filter_map(|part| match part {
        Component::Normal(name) => Some(name.to_owned()),
        Component::ParentDir => Some("..".into()),
        Component::RootDir | Component::CurDir | Component::Prefix(_) => None,
    });
    let mut parts: Vec<OsString> = parts.collect();
    parts.reverse();
    parts
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HostOptions {
    pub root: HostRoot,
    /// Directory of the static pods on the host; the kubelet's own setting where absent.
    pub manifest_dir: Option<PathBuf>,
    pub overrides: EtcdOverrides,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostView {
    /// What was found out; its problems hold those of the certificates too.
    pub discovery: EtcdDiscovery,
    /// How to reach this node's own member; absent where a problem says why.
    pub endpoint: Option<EtcdEndpoint>,
    pub not_after: Option<Timestamp>,
}

/// Reads the host and decides what it is. Blocking, a few small files.
pub fn read_host(options: &HostOptions) -> HostView {
    let HostOptions { root, manifest_dir, overrides } = options;
    let mut facts = read_facts(root, manifest_dir.as_deref());
    if let Some(given) = &overrides.data_dir {
        let is_other = |told: &PathBuf| told != given && !is_one_directory(root, told, given);
        facts.contradicted_data_dir = configured_data_dir(&facts).filter(is_other);
    }
    let mut discovery = discover(&facts, overrides);
    if overrides.endpoint.is_none() {
        prefer_named_endpoint(root, &mut discovery);
    }
    let mut view_not_after = None;
    let endpoint = match discovery.endpoint.clone() {
        None => None,
        Some(url) if url.starts_with("http://") => Some(EtcdEndpoint { url, tls: None }),
        Some(url) => match choose_credentials(root, &discovery.credentials) {
            Ok(None) => None,
            Ok(Some(files)) => {
                match read_not_after(&files.cert) {
                    Ok(not_after) => view_not_after = Some(not_after),
                    Err(error) => discovery.problems.push(error.to_string()),
                }
                Some(EtcdEndpoint { url, tls: Some(files) })
            }
            Err(words) => {
                discovery.problems.push(words);
                None
            }
        },
    };
    let tls = endpoint.as_ref().and_then(|endpoint| endpoint.tls.as_ref());
    let clients: Vec<&Path> = tls
        .iter()
        .flat_map(|tls| std::iter::once(&tls.cert).chain(tls.others.iter().map(|(cert, _)| cert)))
        .map(PathBuf::as_path)
        .collect();
    if discovery.manifest.is_some() {
        discovery.ended_certificates =
            find_expired_certificates(root, &discovery.shown_certificates, &clients, Timestamp::now());
    }
    HostView { discovery, endpoint, not_after: view_not_after }
}

/// Where etcd's certificate does not name the address that would be asked, another one of its URLs is taken that it
/// does name. A certificate that cannot be read or names none of them changes nothing: TLS says what is wrong.
fn prefer_named_endpoint(root: &HostRoot, discovery: &mut EtcdDiscovery) {
    let Some(certificate) = discovery.server_certificate.as_ref().map(|path| root.resolve(path)) else { return };
    let Ok(names) = read_names(&certificate) else { return };
    let is_named = |url: &String| host_and_port(url).is_some_and(|(host, _)| names.contains(host));
    if discovery.endpoint.as_ref().is_none_or(is_named) {
        return;
    }
    let urls = reachable_urls(&[&discovery.listen_client_urls[..], &discovery.advertise_client_urls].concat());
    let Some(url) = urls.into_iter().find(is_named) else { return };
    let unnamed = discovery.endpoint.replace(url).unwrap_or_default();
    discovery.alone_problem.get_or_insert(format!(
        "during a restore etcd listens only at {unnamed}, but etcd's certificate is not valid for that address: issue \
         a certificate that includes it (kubeadm: remove the certificate and its key, then run `kubeadm init phase \
         certs etcd-server`)"
    ));
}

pub fn read_facts(root: &HostRoot, manifest_dir: Option<&Path>) -> HostFacts {
    let mut unreadable = Vec::new();
    let manifest_dir = match manifest_dir {
        Some(given) => given.to_owned(),
        None => find_manifest_dir(root, &mut unreadable),
    };
    let manifests = read_manifests(root, &manifest_dir, &mut unreadable);
    let markers: BTreeSet<DistributionMarker> =
        DistributionMarker::ALL.into_iter().filter(|marker| root.resolve(Path::new(marker.path())).exists()).collect();
    let kublr = read_kublr(root, &markers, &mut unreadable);
    let facts = HostFacts { manifest_dir, manifests, markers, kublr, unreadable, ..HostFacts::default() };
    let etcd_config = wanted_config_file(&facts).map(|path| read_etcd_config(root, &path?));
    let facts = HostFacts { etcd_config, ..facts };
    let is_one_volume = volumes_to_compare(&facts).is_some_and(|[one, other]| is_one_directory(root, &one, &other));
    HostFacts { is_one_volume, ..facts }
}

/// Whether two paths of the host lead to the same directory, through links or mounts.
pub fn is_one_directory(root: &HostRoot, one: &Path, other: &Path) -> bool {
    let identity = |path: &Path| std::fs::metadata(root.resolve(path)).map(|found| (found.dev(), found.ino()));
    matches!((identity(one), identity(other)), (Ok(one), Ok(other)) if one == other)
}

fn read_etcd_config(root: &HostRoot, path: &Path) -> Result<String, String> {
    match read_small(&root.resolve(path)) {
        Ok(Some(text)) => Ok(text),
        Ok(None) => Err(format!("{} is not a file", path.display())),
        Err(error) => Err(format!("{} cannot be read: {error}", path.display())),
    }
}

/// Kublr's configuration; its program is asked only on the host itself, and only for what the file does not say.
fn read_kublr(root: &HostRoot, markers: &BTreeSet<DistributionMarker>, unreadable: &mut Vec<String>) -> KublrFiles {
    let mut kublr = KublrFiles::default();
    let path = Path::new(DistributionMarker::KublrConfig.path());
    if markers.contains(&DistributionMarker::KublrConfig) {
        match read_small(&root.resolve(path)) {
            Ok(text) => kublr.daemon = text,
            Err(error) => unreadable.push(format!("{} cannot be read: {error}", path.display())),
        }
    }
    let is_said = kublr.daemon.as_deref().is_some_and(|text| text.contains("etcd_storage"));
    if !is_said && markers.contains(&DistributionMarker::KublrProgram) && root.is_host() {
        kublr.validate = ask_kublr(Path::new(DistributionMarker::KublrProgram.path()));
    }
    kublr
}

/// What `kublr validate` prints; nothing where it takes longer than it should.
fn ask_kublr(program: &Path) -> Option<String> {
    let mut child = Command::new(program)
        .arg("validate")
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .ok()?;
    let mut output = child.stdout.take()?;
    let (sender, receiver) = std::sync::mpsc::channel();
    // A thread of its own, left behind where a child of the program keeps the pipe open.
    std::thread::spawn(move || {
        let mut text = Vec::new();
        if output.by_ref().take(MAX_INPUT_BYTES).read_to_end(&mut text).is_ok() {
            let _ = sender.send(text);
        }
    });
    let begun = Instant::now();
    while begun.elapsed() < KUBLR_ANSWERS_WITHIN && matches!(child.try_wait(), Ok(None)) {
        std::thread::sleep(Duration::from_millis(20));
    }
    let _ = child.kill();
    let _ = child.wait();
    let text = receiver.recv_timeout(Duration::from_secs(1)).ok()?;
    Some(String::from_utf8_lossy(&text).into_owned())
}

pub(super) fn read_manifests(
    root: &HostRoot,
    directory: &Path,
    unreadable: &mut Vec<String>,
) -> BTreeMap<String, String> {
    let mut manifests = BTreeMap::new();
    let entries = match std::fs::read_dir(root.resolve(directory)) {
        Ok(entries) => entries,
        Err(error) => {
            unreadable.push(format!("directory {} cannot be read: {error}", directory.display()));
            return manifests;
        }
    };
    for entry in entries.flatten() {
        let Ok(name) = entry.file_name().into_string() else { continue };
        if name.starts_with('.') {
            continue;
        }
        let host_path = directory.join(&name);
        match read_small(&root.resolve(&host_path)) {
            Ok(Some(text)) => {
                manifests.insert(name, text);
            }
            Ok(None) => {}
            Err(error) => unreadable.push(format!("{} cannot be read: {error}", host_path.display())),
        }
    }
    manifests
}

/// A regular file of a manifest's size; nothing for directories and the like.
fn read_small(path: &Path) -> io::Result<Option<String>> {
    std::fs::metadata(path)?.is_file().then(|| read_text_file(path)).transpose()
}

/// The first candidate whose three files exist, with the paths of this process; further ones come along, for an etcd
/// that has users.
fn choose_credentials(root: &HostRoot, candidates: &[CredentialFiles]) -> Result<Option<TlsFiles>, String> {
    let mut missing = Vec::new();
    let mut chosen: Option<TlsFiles> = None;
    for CredentialFiles { ca, cert, key } in candidates {
        let absent = [ca, cert, key].into_iter().find(|path| !root.resolve(path).is_file());
        match (absent, &mut chosen) {
            (None, Some(chosen)) => chosen.others.push((root.resolve(cert), root.resolve(key))),
            (None, None) => {
                let [ca, cert, key] = [ca, cert, key].map(|path| root.resolve(path));
                chosen = Some(TlsFiles { ca, cert, key, others: Vec::new() });
            }
            (Some(path), _) if missing.contains(&path.display().to_string()) => {}
            (Some(path), _) => missing.push(path.display().to_string()),
        }
    }
    if let Some(TlsFiles { ca, cert, key, others: _ }) = &chosen {
        for path in [ca, cert, key] {
            // Other errors are reported when the file is used.
            if let Err(error) = read_regular_file(path, MAX_INPUT_BYTES)
                && matches!(error.kind(), io::ErrorKind::FileTooLarge | io::ErrorKind::InvalidData)
            {
                return Err(format!("{} cannot be read: {error}", path.display()));
            }
        }
        return Ok(chosen);
    }
    if missing.is_empty() {
        return Ok(None);
    }
    Err(format!(
        "no client certificate for etcd: {} {} not exist on this node. On kubeadm, create one with `kubeadm init phase \
         certs etcd-healthcheck-client`. Otherwise, specify --etcd-ca, --etcd-cert and --etcd-key",
        missing.join(" and "),
        if missing.len() == 1 { "does" } else { "do" },
    ))
}

#[cfg(test)]
mod tests;
