//! What the files of a master say about its etcd: where it answers, where its data lies, which certificates open it.
//!
//! Pure: `files` gathers the [`HostFacts`], this decides. What is not understood is said in words and never guessed;
//! what keeps backups from being taken is a problem, what only a restore will need is a remark.

mod credentials;
mod data;
mod etcd;
pub mod kublr;
mod platform;
mod server;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use serde::Serialize;

use self::credentials::{credential_candidates, read_api_server, shown_certificates};
pub use self::data::is_usual_wal;
use self::etcd::read_etcd;
pub use self::etcd::{configured_data_dir, volumes_to_compare, wanted_config_file};
use self::kublr::KublrFiles;
use self::platform::{SERVICE_RESTORE, no_etcd_message, platform_of};
use super::endpoint::loopback_urls;
use super::servers::ManifestServers;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HostFacts {
    pub manifest_dir: PathBuf,
    /// Its files by name, as the kubelet reads them: those that do not begin with a dot.
    pub manifests: BTreeMap<String, String>,
    pub markers: BTreeSet<DistributionMarker>,
    /// etcd's configuration file, where its manifest names one: its text, or why it cannot be read.
    pub etcd_config: Option<Result<String, String>>,
    pub kublr: KublrFiles,
    /// Whether the two paths of [`volumes_to_compare`] lead to the same directory.
    pub is_one_volume: bool,
    /// etcd's data directory as its manifest tells it, where the administrator named another one.
    pub contradicted_data_dir: Option<PathBuf>,
    pub unreadable: Vec<String>,
}

/// A path whose existence tells which distribution a host runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DistributionMarker {
    KublrConfig,
    KublrProgram,
    K3s,
    Rke2,
    Talos,
    OpenShift,
    K0s,
    MicroK8s,
}

impl DistributionMarker {
    pub const ALL: [Self; 8] = [
        Self::KublrConfig,
        Self::KublrProgram,
        Self::K3s,
        Self::Rke2,
        Self::Talos,
        Self::OpenShift,
        Self::K0s,
        Self::MicroK8s,
    ];

    pub const fn path(self) -> &'static str {
        match self {
            Self::KublrConfig => "/etc/kublr/daemon.yaml",
            Self::KublrProgram => "/opt/kublr/bin/kublr",
            Self::K3s => "/var/lib/rancher/k3s/server",
            Self::Rke2 => "/var/lib/rancher/rke2/server",
            Self::Talos => "/system/state",
            Self::OpenShift => "/etc/kubernetes/static-pod-resources",
            Self::K0s => "/var/lib/k0s/etcd",
            Self::MicroK8s => "/var/snap/microk8s/current",
        }
    }

    const fn platform(self) -> Platform {
        match self {
            Self::KublrConfig | Self::KublrProgram => Platform::Kublr,
            Self::K3s => Platform::K3s,
            Self::Rke2 => Platform::Rke2,
            Self::Talos => Platform::Talos,
            Self::OpenShift => Platform::OpenShift,
            Self::K0s => Platform::K0s,
            Self::MicroK8s => Platform::MicroK8s,
        }
    }
}

/// The type of control plane that a node belongs to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, schemars::JsonSchema)]
pub enum Platform {
    /// kubeadm and similar: the kubelet starts etcd from a static pod manifest.
    StaticPods,
    /// Kublr.
    Kublr,
    /// k3s. Detected, but its layout is not supported.
    K3s,
    /// RKE2. Detected, but its layout is not supported.
    Rke2,
    /// Talos. Detected, but its layout is not supported.
    Talos,
    /// OpenShift. Detected, but its layout is not supported.
    OpenShift,
    /// k0s. Detected, but its layout is not supported.
    K0s,
    /// MicroK8s. Detected, but its layout is not supported.
    MicroK8s,
    /// kOps, where etcd-manager runs etcd. Detected, but its layout is not supported.
    Kops,
    /// No known platform was detected.
    #[default]
    Unknown,
}

impl Platform {
    /// The word in EtcdMember.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::StaticPods => "StaticPods",
            Self::Kublr => "Kublr",
            Self::K3s => "K3s",
            Self::Rke2 => "RKE2",
            Self::Talos => "Talos",
            Self::OpenShift => "OpenShift",
            Self::K0s => "k0s",
            Self::MicroK8s => "MicroK8s",
            Self::Kops => "kOps",
            Self::Unknown => "Unknown",
        }
    }
}

/// What the administrator said about this master; each wins over what is discovered.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EtcdOverrides {
    pub endpoint: Option<String>,
    pub ca: Option<PathBuf>,
    pub cert: Option<PathBuf>,
    pub key: Option<PathBuf>,
    pub data_dir: Option<PathBuf>,
}

/// TLS files for connecting to etcd as a client. Paths are on the host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, schemars::JsonSchema)]
pub struct CredentialFiles {
    /// CA that signed etcd's server certificate.
    pub ca: PathBuf,
    /// Client certificate.
    pub cert: PathBuf,
    /// Private key of the client certificate.
    pub key: PathBuf,
}

/// Files in the API server's configuration that must match the backup in a restore. Paths are on the host.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ApiServerFiles {
    /// `--encryption-provider-config`.
    pub encryption_config: Option<PathBuf>,
    /// Every `--service-account-key-file`, in order.
    pub service_account_keys: Vec<PathBuf>,
}

/// The detected configuration of this node's etcd. Paths are on the host.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "Discovery")]
pub struct EtcdDiscovery {
    /// Type of control plane.
    pub platform: Platform,
    /// The manifest that starts etcd.
    pub manifest: Option<PathBuf>,
    /// The manifest directory, if it has no manifest for etcd and nothing else explains that.
    #[serde(skip)]
    pub searched_directory: Option<PathBuf>,
    /// Whether that manifest starts etcd under lifeboat's supervisor.
    pub is_supervised: bool,
    /// etcd's `--name`.
    pub name: Option<String>,
    /// Data directory.
    pub data_dir: Option<PathBuf>,
    /// Root of the volume that contains the data directory. The etcd pod's control files are stored there.
    pub volume: Option<PathBuf>,
    /// Mount path of that volume in etcd's container.
    pub volume_mount: Option<PathBuf>,
    /// WAL directory, if etcd uses a separate one.
    pub wal_dir: Option<PathBuf>,
    /// Whether the WAL directory is the root of a volume in etcd's container. If so, it cannot be swapped with another
    /// directory there.
    pub is_wal_volume: bool,
    /// Why etcd cannot be run alone and for this host only, as a restore of all needs it, in words.
    #[serde(skip)]
    pub alone_problem: Option<String>,
    /// That etcd would leave the other members at its next start, in words.
    #[serde(skip)]
    pub forces_new_cluster: Option<String>,
    /// The etcds that the API server here is told of, where this one answers at none of them. Whether it is the
    /// cluster's all the same only etcd itself tells.
    #[serde(skip)]
    pub used_instead: Option<String>,
    /// The certificate by which clients know etcd.
    #[serde(skip)]
    pub server_certificate: Option<PathBuf>,
    /// Certificates without which nobody speaks to this etcd, as far as its arguments tell.
    #[serde(skip)]
    pub shown_certificates: Vec<PathBuf>,
    /// Certificates of this etcd that have ended, in words: nobody speaks to it until they are renewed.
    #[serde(skip)]
    pub ended_certificates: Option<String>,
    /// Other etcds on this master, in words: nothing of them is backed up or restored.
    #[serde(skip)]
    pub not_covered: Vec<String>,
    /// Manifests that start one program of the control plane twice, in words: a restore would not know which to put
    /// back.
    #[serde(skip)]
    pub twice: Vec<String>,
    /// Two places that are told for the data, in words; settled by saying which.
    #[serde(skip)]
    pub volume_conflict: Option<String>,
    /// URLs on which etcd listens for clients.
    pub listen_client_urls: Vec<String>,
    /// URLs that etcd advertises to clients.
    pub advertise_client_urls: Vec<String>,
    /// URLs that etcd advertises to its peers.
    pub peer_urls: Vec<String>,
    /// URLs on which etcd listens for its peers.
    pub listen_peer_urls: Vec<String>,
    /// The entries of `--initial-cluster`, each as `name=url`. This is not the current member list: on the node that
    /// `kubeadm init` created, it lists only that node.
    pub initial_cluster: Vec<String>,
    /// The URL that the agent uses to connect to this node's member. A loopback address is preferred.
    pub endpoint: Option<String>,
    /// Client certificates in order of preference. The first one whose files exist is used.
    pub credentials: Vec<CredentialFiles>,
    /// Database quota in bytes, if set. A negative value means that there is no quota.
    pub quota: Option<i64>,
    /// Image of the etcd container.
    pub image: Option<String>,
    /// etcd version according to the image tag.
    pub version_hint: Option<String>,
    /// etcd's feature gates, `Name=value`.
    pub feature_gates: Vec<String>,
    /// API server files that must match the backup in a restore.
    pub api_server: ApiServerFiles,
    /// Port of this node's API server, if its manifest was found.
    pub api_server_port: Option<u16>,
    /// The one address at which it listens, where it does not at all.
    #[serde(skip)]
    pub api_server_address: Option<IpAddr>,
    /// Where that API server keeps everything in etcd, its `--etcd-prefix`.
    #[serde(skip)]
    pub etcd_prefix: Option<String>,
    /// Whether that API server connects to etcd only through loopback addresses.
    pub is_api_server_loopback: Option<bool>,
    /// The source of each value that has more than one possible source, by field name.
    pub sources: BTreeMap<&'static str, String>,
    /// Problems that prevent Lifeboat from restoring on this node.
    pub restore_problems: Vec<String>,
    /// Problems that prevent backups on this node.
    pub problems: Vec<String>,
    /// Unusual or missing settings that do not prevent backups.
    pub remarks: Vec<String>,
}

pub fn discover(facts: &HostFacts, overrides: &EtcdOverrides) -> EtcdDiscovery {
    let mut found = EtcdDiscovery { remarks: facts.unreadable.clone(), ..EtcdDiscovery::default() };
    let servers = ManifestServers::read(&facts.manifests);
    server::add_server_remarks(&servers, facts, &mut found);
    let (etcd, api_server) = (servers.first("etcd"), servers.first("kube-apiserver"));
    found.platform = platform_of(facts, &servers, &mut found.remarks);
    if let Some(server) = etcd {
        found.manifest = Some(facts.manifest_dir.join(&server.file));
        found.is_supervised = server.container.is_supervised();
        read_etcd(server, facts, &mut found);
    } else if let Some(url) = platform::etcd_of_service(facts, &servers, found.platform) {
        found.remarks.push(format!(
            "no manifest in {} runs etcd, but the API server uses an etcd on this node: assuming that etcd runs as a \
             service, and connecting to {url} with the API server's certificate",
            facts.manifest_dir.display()
        ));
        found.endpoint = Some(url);
        found.restore_problems.push(SERVICE_RESTORE.to_owned());
    } else {
        found.problems.push(no_etcd_message(facts, &servers, found.platform));
        found.searched_directory = platform::is_manifest_missing(facts, &servers).then(|| facts.manifest_dir.clone());
        data::volume_without_manifest(facts, &mut found);
    }
    if found.endpoint.is_none() || found.manifest.is_some() {
        found.restore_problems.extend(platform::unsupported_restore_message(found.platform));
    }
    found.twice = server::find_duplicate_programs(&servers, facts);
    found.used_instead = servers.used_instead();
    found.shown_certificates = etcd.map(shown_certificates).unwrap_or_default();
    let access = api_server.map(|server| read_api_server(server, &mut found)).unwrap_or_default();
    found.credentials = credential_candidates(etcd, access);
    apply_overrides(overrides, facts, &mut found);
    found.restore_problems.extend(found.volume_conflict.take());
    if found.endpoint.as_deref().is_some_and(|url| url.starts_with("https://")) && found.credentials.is_empty() {
        found.problems.push(
            "no client certificate for etcd was found on this node: specify --etcd-ca, --etcd-cert and --etcd-key"
                .into(),
        );
    }
    found
}

fn apply_overrides(overrides: &EtcdOverrides, facts: &HostFacts, found: &mut EtcdDiscovery) {
    let EtcdOverrides { endpoint, ca, cert, key, data_dir } = overrides;
    if let Some(data_dir) = data_dir {
        found.volume_conflict = None;
        data::take_given_directory(data_dir, facts, found);
    }
    if let Some(url) = endpoint {
        found.endpoint = Some(url.clone());
        found.used_instead = None;
        let served = loopback_urls(&found.listen_client_urls);
        if found.alone_problem.is_none() && !served.iter().any(|served| served == url.trim_end_matches('/')) {
            found.alone_problem = Some(format!(
                "during a restore etcd listens only at {}, but --etcd-endpoint is {url}: omit that flag, or set it to \
                 one of those URLs",
                served.join(" and ")
            ));
        }
        // Whatever was not understood above, the administrator told what a backup needs.
        found.remarks.append(&mut found.problems);
    }
    match (ca, cert, key) {
        (None, None, None) => {}
        (Some(ca), Some(cert), Some(key)) => {
            found.credentials = vec![CredentialFiles { ca: ca.clone(), cert: cert.clone(), key: key.clone() }];
        }
        (ca, cert, key) => {
            let missing: Vec<&str> = [("--etcd-ca", ca), ("--etcd-cert", cert), ("--etcd-key", key)]
                .into_iter()
                .filter_map(|(flag, path)| path.is_none().then_some(flag))
                .collect();
            found.problems.push(format!(
                "--etcd-ca, --etcd-cert and --etcd-key must be specified together: {} missing",
                if missing.len() == 1 {
                    format!("{} is", missing[0])
                } else {
                    format!("{} are", missing.join(" and "))
                }
            ));
        }
    }
}

const API_SERVER_PORT: u16 = 6443;

impl EtcdDiscovery {
    pub fn api_server_socket(&self) -> SocketAddr {
        let address = self.api_server_address.unwrap_or(IpAddr::from([127, 0, 0, 1]));
        SocketAddr::from((address, self.api_server_port.unwrap_or(API_SERVER_PORT)))
    }

    /// What the keys of the API server begin with, without a slash at the end (`--etcd-prefix`).
    pub fn registry(&self) -> String {
        format!("/{}", self.etcd_prefix.as_deref().unwrap_or("registry").trim_matches('/'))
    }
}

pub fn restore_obstacle(discovery: &EtcdDiscovery) -> Option<String> {
    let mut words: Vec<&str> =
        discovery.problems.iter().chain(&discovery.restore_problems).map(String::as_str).collect();
    // Found out later, the API would be away already.
    words.extend(discovery.alone_problem.as_deref());
    words.extend(discovery.forces_new_cluster.as_deref());
    words.extend(discovery.ended_certificates.as_deref());
    words.extend(discovery.twice.iter().map(String::as_str));
    words.extend(discovery.is_wal_volume.then_some(
        "the WAL directory is the root of its own volume, so a restore cannot swap it with another directory",
    ));
    (!words.is_empty()).then(|| words.join("; ").chars().take(1_024).collect())
}

#[cfg(any(test, feature = "fixtures"))]
pub mod fixtures {
    use std::path::Path;

    pub fn of_kubeadm() -> Vec<String> {
        let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/data/kubeadm");
        let entries = std::fs::read_dir(directory).unwrap().map(Result::unwrap).filter(|entry| entry.path().is_dir());
        entries.map(|entry| format!("kubeadm/{}", entry.file_name().to_str().unwrap())).collect()
    }
}

#[cfg(test)]
mod tests;
