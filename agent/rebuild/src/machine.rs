//! This machine: whether it is bare, what it is called, and the files that are put on it. Blocking.

use std::fs::File;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};
use std::path::Path;

use lifeboat_master::control_plane::processes::is_running;
use lifeboat_master::data_volume::layout::{EtcdDirectories, MemberAddress, PRIVATE};
use lifeboat_master::host::crashsafe;
use lifeboat_master::host::files::{HostRoot, read_facts};
use lifeboat_master::host::kubelet::DEFAULT_MANIFEST_DIR;
use lifeboat_master::host::pod_document::PodDocument;
use lifeboat_master::host::servers::{ManifestServers, PROGRAMS};
use lifeboat_master::kubeadm::files::HostFile;
use lifeboat_master::kubeadm::master::{KubeadmMaster, WIPE_MASTER, kubeconfig_path};

use crate::arguments::{RebuildArguments, parse_dns_name};
use crate::error::RebuildError;
use crate::plan::MachineIdentity;

pub fn refuse_used_machine() -> Result<(), RebuildError> {
    let servers = ManifestServers::read(&read_facts(&HostRoot::default(), None).manifests);
    for program in PROGRAMS {
        if servers.first(program).is_some() || is_running(program).map_err(RebuildError::failed)? {
            return Err(not_bare(&format!("has a control plane ({program})")));
        }
    }
    match kubeconfig_path("kubelet") {
        path if path.exists() => Err(not_bare(&format!("is a node of a cluster ({})", path.display()))),
        _ => Ok(()),
    }
}

pub fn runs_control_plane() -> bool {
    ["etcd", "kube-apiserver"].into_iter().all(|program| is_running(program).unwrap_or(false))
}

pub fn refuse_old_data(etcd: &EtcdDirectories) -> Result<(), RebuildError> {
    let has_files = |path: &Path| path.read_dir().is_ok_and(|mut entries| entries.next().is_some());
    match [etcd.member(), etcd.wal()].into_iter().find(|path| has_files(path)) {
        Some(path) => Err(RebuildError::Refused(format!(
            "this machine has etcd data in {}, which may be newer than any backup. Move that directory elsewhere, or \
             delete it if you are sure that you do not need it",
            path.display()
        ))),
        None => Ok(()),
    }
}

fn not_bare(what: &str) -> RebuildError {
    RebuildError::Refused(format!(
        "this machine {what}, but a rebuild needs a bare machine. To restore control-plane nodes that still exist, use \
         `lifeboat restore plan`. If this machine is not part of a working cluster and you need nothing on it, wipe it \
         with {WIPE_MASTER}"
    ))
}

/// `masters` are addresses in the masters' network, which need not be that of the default route.
pub fn find_identity(arguments: &RebuildArguments, masters: &[IpAddr]) -> Result<MachineIdentity, RebuildError> {
    let host_name = || parse_dns_name(&rustix::system::uname().nodename().to_string_lossy());
    let name = arguments.node_name.clone().map_or_else(host_name, Ok);
    let name = name.map_err(|words| {
        RebuildError::Refused(format!("the host name {words}: specify a node name with --node-name"))
    })?;
    let address = match arguments.address {
        Some(given) => Some(given)
            .filter(is_own)
            .ok_or(format!("--address {given} is not one of this machine's network addresses")),
        None => {
            let found =
                masters.iter().copied().find(is_own).or_else(|| masters.iter().copied().find_map(source_towards));
            found.ok_or(
                "this machine has no route to the addresses of the control-plane nodes: specify its own address with \
                 --address"
                    .to_owned(),
            )
        }
    };
    Ok(MachineIdentity { name, address: address.map_err(RebuildError::Refused)? })
}

pub fn is_own(address: &IpAddr) -> bool {
    source_towards(*address) == Some(*address)
}

pub fn has_interface(name: &str) -> bool {
    // Unlike /sys/class/net, this file always describes the network namespace of this process.
    let devices = std::fs::read_to_string("/proc/net/dev").unwrap_or_default();
    devices.lines().any(|line| line.trim_start().split_once(':').is_some_and(|(device, _)| device == name))
}

/// Asks the routing table; connecting a UDP socket sends nothing.
fn source_towards(other: IpAddr) -> Option<IpAddr> {
    let any: IpAddr = if other.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0)).ok()?;
    socket.connect((other, 2380)).ok()?;
    Some(socket.local_addr().ok()?.ip()).filter(|own| !own.is_loopback())
}

pub fn etcd_directories(master: &KubeadmMaster) -> Result<EtcdDirectories, RebuildError> {
    let found = master.discovery.clone();
    let (Some(volume), Some(data_dir), Some(name)) = (found.volume, found.data_dir, found.name) else {
        return Err(RebuildError::refused(
            "the etcd manifest does not specify where the data directory is. Unpack the keys and the snapshot (see \
             docs/reference/control-plane-files.md), then run the rebuild with --file and --pki, so that kubeadm \
             generates new manifests",
        ));
    };
    Ok(EtcdDirectories {
        volume,
        data_dir,
        wal_dir: found.wal_dir,
        own: MemberAddress { name, peer_urls: found.peer_urls },
    })
}

/// One that is there stays.
pub fn add_file(path: &Path, file: &HostFile) -> Result<(), RebuildError> {
    crashsafe::make_directory(path.parent().unwrap_or(path), 0o755)?;
    crashsafe::create_new(path, &file.content, file.mode)?;
    Ok(())
}

/// Gives the kubelet a static pod, and the directories and logs without which it would not start it.
pub fn add_static_pod(file: &str, manifest: &str) -> Result<(), RebuildError> {
    let pod = PodDocument::parse(manifest).map_err(RebuildError::failed)?;
    for volume in pod.value()["spec"]["volumes"].as_sequence().into_iter().flatten() {
        match (volume["hostPath"]["path"].as_str().map(Path::new), volume["hostPath"]["type"].as_str()) {
            (Some(path), _) if path.exists() => {}
            (Some(path), Some("Directory")) => crashsafe::make_directory(path, 0o755)?,
            (Some(path), Some("File" | "FileOrCreate")) if path.starts_with("/var/log") => {
                add_file(path, &HostFile::private(""))?
            }
            _ => {}
        }
    }
    let path = Path::new(DEFAULT_MANIFEST_DIR).join(file);
    if !path.exists() {
        crashsafe::make_directory(Path::new(DEFAULT_MANIFEST_DIR), 0o700)?;
        crashsafe::replace_file(&path, manifest.as_bytes(), PRIVATE)?;
    }
    Ok(())
}

/// kubeadm syncs nothing that it writes, and the journal must not get ahead of the disk.
pub fn sync_file_system(path: &Path) -> Result<(), RebuildError> {
    let synced = File::open(path).and_then(|file| Ok(rustix::fs::syncfs(file)?));
    synced.map_err(|error| RebuildError::Failed(format!("{} cannot be synced: {error}", path.display())))
}
