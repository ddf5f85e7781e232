//! The static pods of a master that kubeadm set up, and where they have their keys.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::files::HostFiles;
use crate::data_volume::at_rest::AtRestKeys;
use crate::host::discovery::{EtcdDiscovery, EtcdOverrides, HostFacts, Platform, discover};
use crate::host::files::{HostOptions, read_facts};
use crate::host::kubelet::DEFAULT_MANIFEST_DIR;
use crate::host::servers::{ManifestServer, ManifestServers};

/// The CAs below the directory of certificates; each is a `.crt` and a `.key`.
pub const AUTHORITIES: [&str; 3] = ["ca", "front-proxy-ca", "etcd/ca"];
/// What kubeadm issues for one machine; each is a `.crt` and a `.key`.
const LEAVES: [&str; 7] = [
    "apiserver",
    "apiserver-etcd-client",
    "apiserver-kubelet-client",
    "front-proxy-client",
    "etcd/healthcheck-client",
    "etcd/peer",
    "etcd/server",
];
const KUBECONFIGS: [&str; 5] = ["admin", "super-admin", "kubelet", "controller-manager", "scheduler"];

/// How people make a former master bare. A plain `kubeadm reset` asks whatever cluster answers at the endpoint for the
/// master of this name, and removes that one from etcd: after a rebuild it may be a new master.
pub const WIPE_MASTER: &str = "`kubeadm reset --skip-phases remove-etcd-member && rm -rf /var/lib/etcd/member` \
    (without that flag, kubeadm may remove a working node with the same name from etcd)";

#[derive(Clone, Debug)]
pub struct KubeadmMaster {
    /// All static pods, by file name.
    pub manifests: BTreeMap<String, String>,
    pub etcd: ManifestServer,
    pub api_server: ManifestServer,
    pub discovery: EtcdDiscovery,
    /// kubeadm's `certificatesDir`.
    pub pki: PathBuf,
}

impl KubeadmMaster {
    /// Blocking. The error says why this is no such master.
    pub fn read(host: &HostOptions) -> Result<Self, String> {
        Self::of_facts(read_facts(&host.root, host.manifest_dir.as_deref()))
    }

    pub fn of_manifests(manifests: BTreeMap<String, String>) -> Result<Self, String> {
        Self::of_facts(HostFacts { manifest_dir: DEFAULT_MANIFEST_DIR.into(), manifests, ..HostFacts::default() })
    }

    fn of_facts(facts: HostFacts) -> Result<Self, String> {
        let discovery = discover(&facts, &EtcdOverrides::default());
        if !matches!(discovery.platform, Platform::StaticPods | Platform::Unknown) {
            return Err(format!(
                "{} does not store the control-plane files where kubeadm does",
                discovery.platform.as_str()
            ));
        }
        let servers = ManifestServers::read(&facts.manifests);
        let server = |program| servers.first(program).cloned().ok_or(format!("no static pod runs {program}"));
        let (etcd, api_server) = (server("etcd")?, server("kube-apiserver")?);
        // People point other flags at files of their own, such as a bundle of CAs.
        let issued = ["kubelet-client-key", "etcd-keyfile"].into_iter().find_map(|flag| api_server.host_path_of(flag));
        let pki =
            issued.as_deref().and_then(Path::parent).ok_or("the API server does not use kubeadm's certificates")?;
        Ok(Self { pki: pki.to_owned(), manifests: facts.manifests, etcd, api_server, discovery })
    }

    /// What the API server's keys in etcd begin with.
    pub fn registry(&self) -> String {
        self.discovery.registry()
    }

    /// What all masters of a cluster share, and nobody can make again.
    pub fn shared_keys(&self) -> Vec<PathBuf> {
        self.pairs(&AUTHORITIES).chain(["sa.key", "sa.pub"].map(|name| self.pki.join(name))).collect()
    }

    /// Certificates and kubeconfigs that kubeadm makes for each machine.
    pub fn issued_files(&self) -> Vec<PathBuf> {
        self.pairs(&LEAVES).chain(KUBECONFIGS.map(kubeconfig_path)).collect()
    }

    pub fn encryption_config(&self) -> Option<&Path> {
        self.discovery.api_server.encryption_config.as_deref()
    }

    pub fn at_rest_keys(&self, files: &HostFiles) -> Result<AtRestKeys, String> {
        let file = self.encryption_config().and_then(|path| files.get(path));
        file.map_or_else(|| Ok(AtRestKeys::default()), |file| AtRestKeys::parse(&file.content))
    }

    /// Why `lifeboat rebuild` could not bring these static pods up, whatever files it has.
    pub fn rebuild_obstacle(&self) -> Option<String> {
        // A rebuild reads and rewrites the manifest alone, not a file that etcd is configured by.
        let alone = Self::of_manifests(self.manifests.clone()).ok().map(|master| master.discovery);
        if alone.is_none_or(|etcd| etcd.volume.is_none() || etcd.data_dir.is_none() || etcd.name.is_none()) {
            return Some(format!(
                "{} does not set etcd's --name and --data-dir, so `lifeboat rebuild` cannot adapt it to a new node. \
                 Set them as flags, as kubeadm does",
                self.etcd.file
            ));
        }
        let has_peers = |etcd: &ManifestServer| {
            etcd.arguments.list("initial-cluster").len() > 1
                || etcd.arguments.get("initial-cluster-state") == Some("existing")
        };
        ManifestServers::read(&self.manifests).other_etcds.into_iter().find(has_peers).map(|etcd| {
            format!(
                "{} runs a member of a second etcd cluster, which `lifeboat rebuild` does not set up. Plan to \
                 re-create that cluster manually",
                etcd.file
            )
        })
    }

    fn pairs(&self, names: &[&str]) -> impl Iterator<Item = PathBuf> {
        names.iter().flat_map(|name| ["crt", "key"].map(|ending| self.pki.join(format!("{name}.{ending}"))))
    }
}

pub fn kubeconfig_path(name: &str) -> PathBuf {
    format!("/etc/kubernetes/{name}.conf").into()
}

/// Prefers `super-admin.conf`, because `admin.conf` depends on a binding that the cluster may lack. kubeadm before 1.29
/// writes only the latter.
pub fn most_privileged_kubeconfig() -> PathBuf {
    Some(kubeconfig_path("super-admin")).filter(|path| path.exists()).unwrap_or_else(|| kubeconfig_path("admin"))
}
