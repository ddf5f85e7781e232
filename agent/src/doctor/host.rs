//! Reads the node's configuration: manifests, certificates, disks, and the addresses of other members. Blocking.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use lifeboat_etcd::client::EtcdEndpoint;
use lifeboat_master::data_volume::layout::{EtcdDirectories, database_in};
use lifeboat_master::host::api_server::LocalApiServer;
use lifeboat_master::host::certificate::read_not_after;
use lifeboat_master::host::discovery::Platform;
use lifeboat_master::host::files::{HostRoot, configured_manifest_dir, is_one_directory, read_facts};
use lifeboat_master::host::guard_directory::GuardDirectory;
use lifeboat_master::host::servers::{ManifestServer, ManifestServers};
use lifeboat_master::host::shell_words::shell_word;
use lifeboat_master::node::{LocalMaster, NodeArguments};
use lifeboat_restore::cluster::locations::cached_locations;
use lifeboat_restore::host_restores::restore_host::{ManifestCopies, discover_restore_host};
use lifeboat_restore::peer_url::is_among;
use rustix::fs::StatVfsMountFlags;

use super::observation::{Disk, FileRestoreFacts, MovedManifests, NodeFacts, Observation, Setup};
use super::operations::{describe_last_restore, find_operation};
use super::probes::Target;
use crate::file_restore::RestoreActivity;

const OTHER_PROGRAMS: [&str; 3] = ["kube-apiserver", "kube-controller-manager", "kube-scheduler"];

pub struct Host {
    /// Everything that the files alone tell.
    pub seen: Observation,
    pub node: LocalMaster,
    pub place: Option<EtcdDirectories>,
    pub targets: Vec<Target>,
    pub has_api_server: bool,
    /// It matters only if there are peers.
    pub peer_certificate: Option<(Timestamp, PathBuf)>,
}

pub async fn read_host(given: NodeArguments) -> Result<Host, Setup> {
    let activity = RestoreActivity::read(&given).await.map_err(|error| Setup::NotFound(error.to_string()))?;
    let options = given.options();
    let root = &options.root;
    if let Some(activity) = activity.as_ref().filter(|activity| !activity.has_only_staged()) {
        let disk = activity.place.as_ref().and_then(|place| fullest_disk(place, root));
        return Err(Setup::RestoringFile(Box::new(file_restore_facts(activity)), disk));
    }
    let facts = read_facts(root, options.manifest_dir.as_deref());
    let kubelet_dir = configured_manifest_dir(root).unwrap_or_else(|| facts.manifest_dir.clone());
    let (node, copies, arguments) = locate(given, &kubelet_dir).await?;
    let found = node.discovery();
    let Some(endpoint) = &node.view.endpoint else {
        let data_dir = found.data_dir.as_deref().unwrap_or(Path::new("/var/lib/etcd"));
        let has_data = database_in(&root.resolve(data_dir)).exists();
        let is_empty = found.platform == Platform::Unknown && facts.manifests.is_empty();
        return Err(match (is_empty, has_data) {
            (true, false) => Setup::Bare(facts.manifest_dir),
            (true, true) => Setup::NotFound(format!(
                "No etcd manifest found in {}. If you moved it, add --manifest-dir DIR.",
                facts.manifest_dir.display()
            )),
            (false, _) => Setup::NotFound(format!("Reason: {}", found.problems.join("; "))),
        });
    };
    let place = node.place();
    let manifest_dir = found.manifest.as_deref().and_then(Path::parent);
    let servers = ManifestServers::read(&read_facts(root, manifest_dir).manifests);
    let followed = ManifestServers::read(&read_facts(root, Some(&kubelet_dir)).manifests);
    // Kublr writes its manifests itself, and a restore puts back the ones that it holds.
    let may_be_moved = found.platform == Platform::StaticPods && !matches!(copies, Some(ManifestCopies::Held(_)));
    let is_etcd_moved = manifest_dir.is_some_and(|directory| !is_one_directory(root, directory, &kubelet_dir))
        && followed.first("etcd").is_none();
    let moved = |files: Vec<PathBuf>, are_copies| {
        (may_be_moved && !files.is_empty()).then(|| MovedManifests {
            files,
            directory: kubelet_dir.clone(),
            are_copies,
        })
    };
    let absent = OTHER_PROGRAMS.into_iter().filter(|program| followed.first(program).is_none());
    let seen = Observation {
        time: Timestamp::now(),
        node: NodeFacts {
            name: found.name.clone().unwrap_or_else(|| rustix::system::uname().nodename().to_string_lossy().into()),
            peer_urls: found.peer_urls.clone(),
            data_dir: place.as_ref().map(|place| place.data_dir.clone()).unwrap_or_default(),
            is_kublr: found.platform == Platform::Kublr,
            is_supervised: found.is_supervised,
            has_crictl: is_installed("crictl"),
            quota: found.quota,
            flags: node_flags(&arguments),
            endpoint_flags: String::new(),
            etcdctl: etcdctl_line(&node, endpoint),
            saved_locations: saved_locations(&node.state_dir),
            rescue_file: unused_file(),
            unsupported: place.as_ref().err().map(ToString::to_string),
        },
        disk: place.as_ref().ok().and_then(|place| fullest_disk(place, root)),
        certificates: certificates(&node),
        unreadable_certificate: server_certificates(&node).into_iter().find(|path| is_unreadable(path)),
        moved_etcd: moved(found.manifest.iter().filter(|_| is_etcd_moved).cloned().collect(), copies.is_some()),
        moved_others: moved(absent.filter_map(|program| find_moved(root, &kubelet_dir, program)).collect(), false),
        guard_hold: GuardDirectory::below(&node.state_dir).held().ok().flatten().map(|hold| hold.words),
        operation: place.as_ref().ok().and_then(find_operation),
        staging: activity.as_ref().map(file_restore_facts),
        last_restore: place.as_ref().ok().and_then(describe_last_restore),
        ..Observation::default()
    };
    let (place, etcd) = (place.ok(), servers.first("etcd"));
    let peer_certificate = etcd.and_then(|etcd| expiry(&root.resolve(&etcd.host_path_of("peer-cert-file")?)));
    Ok(Host {
        seen,
        targets: saved_targets(&node, endpoint, place.as_ref(), etcd),
        has_api_server: followed.first("kube-apiserver").is_some(),
        peer_certificate: peer_certificate.filter(|_| found.peer_urls.iter().any(|url| url.starts_with("https:"))),
        node,
        place,
    })
}

fn file_restore_facts(activity: &RestoreActivity) -> FileRestoreFacts {
    let resume_command = (!activity.is_running()).then(|| activity.resume_command().to_owned());
    FileRestoreFacts { log: activity.log(), resume_command }
}

/// Finds etcd's manifest, also if a restore holds it or somebody has moved it. Returns the arguments that find it.
async fn locate(
    given: NodeArguments,
    kubelet_dir: &Path,
) -> Result<(LocalMaster, Option<ManifestCopies>, NodeArguments), Setup> {
    let discover = async |arguments: &NodeArguments| {
        LocalMaster::discover(arguments.clone()).await.map_err(|error| Setup::NotFound(error.to_string()))
    };
    let (node, copies) = match discover_restore_host(given.clone()).await {
        Ok(host) => (host.node, host.copies),
        Err(_) => (discover(&given).await?, None),
    };
    let is_lost = match &copies {
        Some(copies) => matches!(copies, ManifestCopies::Outdated(_)),
        None => node.discovery().platform == Platform::Unknown && node.view.endpoint.is_none(),
    };
    let moved = is_lost.then(|| find_moved(&node.options.root, kubelet_dir, "etcd")).flatten();
    if let Some(directory) = moved.as_deref().and_then(Path::parent) {
        let arguments = given.with_manifests(directory);
        let node = discover(&arguments).await?;
        if node.discovery().manifest.is_some() {
            return Ok((node, None, arguments));
        }
    }
    Ok((node, copies, given))
}

/// Looks where administrators put manifests. Not in /tmp: any user could plant a static pod there.
fn find_moved(root: &HostRoot, kubelet_dir: &Path, program: &str) -> Option<PathBuf> {
    let name = format!("{program}.yaml");
    // A manifest that is present but invalid was not moved.
    if root.resolve(&kubelet_dir.join(&name)).exists() {
        return None;
    }
    let directories = [kubelet_dir.parent()?, Path::new("/root")].into_iter().flat_map(|parent| {
        let children = std::fs::read_dir(root.resolve(parent)).into_iter().flatten().flatten();
        children.map(|entry| parent.join(entry.file_name())).chain([parent.to_owned()])
    });
    let files = directories.map(|directory| directory.join(&name)).filter_map(|path| {
        let file = root.resolve(&path).metadata().ok().filter(|file| file.is_file() && file.uid() == 0)?;
        // Moving a file updates its ctime.
        Some((file.ctime(), file.ctime_nsec(), path))
    });
    files.max().map(|(_, _, path)| path)
}

/// The flags that the user passed to find etcd, except those that come from the environment anyway.
pub fn node_flags(arguments: &NodeArguments) -> String {
    const DEFAULTS: [(&str, &str); 10] = [
        ("HOST_ROOT", "/"),
        ("MANIFEST_DIR", ""),
        ("DATA_DIR", ""),
        ("ETCD_ENDPOINT", ""),
        ("ETCD_CA", ""),
        ("ETCD_CERT", ""),
        ("ETCD_KEY", ""),
        ("KUBLR_SERVICES", ""),
        ("STATE_DIR", "/var/lib/lifeboat"),
        ("TOOLS_DIR", "/opt/lifeboat/tools"),
    ];
    let flags = arguments.environment().into_iter().filter_map(|(variable, value)| {
        let (name, default) =
            DEFAULTS.into_iter().find(|(name, _)| variable.strip_prefix("LIFEBOAT_") == Some(name))?;
        let is_implied = value == std::env::var(variable).as_deref().unwrap_or(default);
        (!is_implied).then(|| format!(" --{} {}", name.to_lowercase().replace('_', "-"), shell_word(&value)))
    });
    flags.collect()
}

/// Most nodes have etcdctl only in etcd's container, where kubeadm mounts the certificates at the same paths.
fn etcdctl_line(node: &LocalMaster, endpoint: &EtcdEndpoint) -> String {
    let prefix = if is_installed("etcdctl") || node.discovery().platform != Platform::StaticPods {
        "command"
    } else if is_installed("crictl") {
        "crictl exec $(crictl ps -q --name '^etcd$')"
    } else {
        "nsenter --target $(pgrep -ox etcd) --mount"
    };
    let files = endpoint.tls.iter().flat_map(|tls| [("cacert", &tls.ca), ("cert", &tls.cert), ("key", &tls.key)]);
    let files: String = files.map(|(flag, path)| format!(" --{flag} {}", shell_word(path))).collect();
    format!("{prefix} etcdctl --endpoints {} --command-timeout 5m{files}", shell_word(&endpoint.url))
}

fn is_installed(program: &str) -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&path).any(|directory| directory.join(program).is_file())
}

fn saved_locations(state_dir: &Path) -> Vec<String> {
    let name = |file: &PathBuf| Some(file.parent()?.file_name()?.to_string_lossy().into_owned());
    cached_locations(state_dir).iter().filter_map(name).collect()
}

fn unused_file() -> PathBuf {
    let mut paths = (1..1000).map(|number| PathBuf::from(format!("/root/etcd-rescue-{number}.db")));
    paths.find(|path| path.symlink_metadata().is_err()).unwrap_or_else(|| "/root/etcd-rescue.db".into())
}

fn fullest_disk(place: &EtcdDirectories, root: &HostRoot) -> Option<Disk> {
    let disks = std::iter::once(&place.data_dir).chain(&place.wal_dir).filter_map(|path| {
        let existing = path.ancestors().find(|ancestor| ancestor.exists())?;
        let stat = rustix::fs::statvfs(existing).ok()?;
        Some(Disk {
            path: existing.to_owned(),
            free_bytes: stat.f_bavail.saturating_mul(stat.f_frsize),
            // Some file systems have no limit, and report 0 for both.
            is_out_of_inodes: stat.f_files > 0 && stat.f_favail == 0,
            // A container may see the node through a read-only mount.
            is_read_only: root.is_host() && stat.f_flag.contains(StatVfsMountFlags::RDONLY),
        })
    });
    disks.min_by_key(|disk| (!disk.is_read_only, !disk.is_out_of_inodes, disk.free_bytes))
}

fn expiry(path: &Path) -> Option<(Timestamp, PathBuf)> {
    Some((read_not_after(path).ok()?, path.to_owned()))
}

/// A file in a directory that does not exist is more likely a path that Lifeboat has resolved wrongly.
fn is_unreadable(path: &Path) -> bool {
    path.parent().is_some_and(Path::is_dir) && read_not_after(path).is_err()
}

/// The certificates that etcd and the API server present.
fn server_certificates(node: &LocalMaster) -> Vec<PathBuf> {
    let (root, found) = (&node.options.root, node.discovery());
    let api_server = LocalApiServer::find(root, found);
    let flags = ["tls-cert-file", "etcd-certfile", "kubelet-client-certificate"];
    let of_api_server = flags.into_iter().filter_map(|flag| api_server.as_ref()?.manifest.host_path_of(flag));
    found.shown_certificates.iter().cloned().chain(of_api_server).map(|path| root.resolve(&path)).collect()
}

fn certificates(node: &LocalMaster) -> Vec<(Timestamp, PathBuf)> {
    // One valid client certificate is enough.
    let clients = node.tls().into_iter().flat_map(|tls| tls.others.iter().map(|(cert, _)| cert).chain([&tls.cert]));
    let client = clients.filter_map(|path| expiry(path)).max();
    server_certificates(node).iter().filter_map(|path| expiry(path)).chain(client).collect()
}

/// The addresses of other members that survive the loss of etcd's database.
fn saved_targets(
    node: &LocalMaster,
    own: &EtcdEndpoint,
    place: Option<&EtcdDirectories>,
    etcd: Option<&ManifestServer>,
) -> Vec<Target> {
    let found = node.discovery();
    let guard_peers = GuardDirectory::below(&node.state_dir).peers();
    let named = found.initial_cluster.iter().filter_map(|entry| entry.split_once('='));
    let peers = named.chain(guard_peers.iter().map(|url| ("", url.as_str())));
    let peers = peers.filter(|(_, url)| !is_among(url, &found.peer_urls));
    let of_supervisor = etcd.into_iter().flat_map(|etcd| etcd.container.words());
    let of_supervisor = of_supervisor.filter_map(|word| word.strip_prefix("--endpoint="));
    let of_repair = place.and_then(|place| std::fs::read_to_string(place.given_endpoints()).ok()).unwrap_or_default();
    let clients = of_supervisor.chain(of_repair.split_whitespace()).map(Target::of_client_url);
    peers.filter_map(|(name, url)| Target::of_peer_url(name, url, own)).chain(clients).collect()
}
