//! The master that this program runs on, as found from its files and from flags: discovered, with etcd's directories,
//! its own name, and how it is reached.
//!
//! Reads files, also those that the guard took out of the kubelet's sight. Changes nothing, and never guesses: what is
//! not known is said.

pub mod disused;
pub mod flags;

use std::fs::File;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};

use lifeboat_etcd::client::{MemberClient, TlsFiles};
use lifeboat_etcd::error::EtcdError;
use lifeboat_etcd::status::fetch_member;
use lifeboat_snapshot::read_versions;
use lifeboat_storage::ENVIRONMENT;

use self::flags::{HELP_HEADING, HostArguments};
use crate::control_plane::pods::StaticPodFiles;
use crate::data_volume::layout::{EtcdDirectories, MemberAddress, database_in};
use crate::host::discovery::{EtcdDiscovery, Platform};
use crate::host::endpoint::{address_of, host_and_port};
use crate::host::files::{HostOptions, HostRoot, HostView, read_host};
use crate::host::guard_directory::GuardDirectory;
use crate::host::shell_words::shell_path;
use crate::host::tools::EtcdMinorVersion;

#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    /// Not all is known of it, or nothing may be done here; nothing was changed.
    #[error("{0}")]
    Refused(String),
    #[error("{0}")]
    Failed(String),
    #[error(transparent)]
    Etcd(#[from] EtcdError),
}

impl NodeError {
    pub const fn exit_code(&self) -> u8 {
        match self {
            Self::Refused(_) => 4,
            Self::Failed(_) | Self::Etcd(_) => 1,
        }
    }
}

/// Paths on this node, for layouts that are not detected automatically.
#[derive(Clone, Debug, clap::Args)]
pub struct NodeArguments {
    #[command(flatten)]
    host: HostArguments,
    /// Directory in which Lifeboat stores its state.
    #[arg(long, env = "LIFEBOAT_STATE_DIR", default_value = "/var/lib/lifeboat")]
    #[arg(help_heading = HELP_HEADING, hide_short_help = true)]
    pub state_dir: PathBuf,
    /// Directory of the etcd tools, with one subdirectory per minor version.
    #[arg(long, env = "LIFEBOAT_TOOLS_DIR", default_value = "/opt/lifeboat/tools")]
    #[arg(help_heading = HELP_HEADING, hide_short_help = true)]
    pub tools_dir: PathBuf,
}

impl NodeArguments {
    pub const fn of(host: HostArguments, state_dir: PathBuf, tools_dir: PathBuf) -> Self {
        Self { host, state_dir, tools_dir }
    }

    pub fn host_program(&self) -> Option<&Path> {
        self.host.host_program()
    }

    pub fn kublr_services(&self) -> &str {
        self.host.kublr_services()
    }

    /// The same, for a process of the host itself: state and tools have one path in the container and there.
    #[must_use]
    pub fn on_host(&self) -> Self {
        let mut same = self.clone();
        same.host.host_root = "/".into();
        same
    }

    pub fn options(&self) -> HostOptions {
        self.host.clone().into()
    }

    #[must_use]
    pub fn with_manifests(&self, directory: &Path) -> Self {
        let mut same = self.clone();
        same.host.manifest_dir = Some(directory.to_owned());
        same
    }

    /// The same as variables of the environment, for a process that is started to go on, with those that say how stores
    /// are reached.
    pub fn environment(&self) -> Vec<(&'static str, String)> {
        let Self { host, state_dir, tools_dir } = self;
        let own = [("LIFEBOAT_STATE_DIR", state_dir), ("LIFEBOAT_TOOLS_DIR", tools_dir)];
        let own = own.map(|(name, path)| (name, path.to_string_lossy().into_owned()));
        let stores = ENVIRONMENT.into_iter().filter_map(|name| Some((name, std::env::var(name).ok()?)));
        own.into_iter().chain(host.environment()).chain(stores).collect()
    }
}

#[derive(Clone, Debug)]
pub struct LocalMaster {
    pub options: HostOptions,
    pub view: HostView,
    pub state_dir: PathBuf,
    pub tools_dir: PathBuf,
}

impl LocalMaster {
    pub async fn discover(arguments: NodeArguments) -> Result<Self, NodeError> {
        let NodeArguments { host, state_dir, tools_dir } = arguments;
        let mut options: HostOptions = host.into();
        if options.manifest_dir.is_none() {
            // What the guard took out of the kubelet's sight still tells how this master is made.
            options.manifest_dir = held_manifests(&options.root, &state_dir);
        }
        let read = options.clone();
        let view = tokio::task::spawn_blocking(move || read_stopped_host(&read)).await;
        let view = view.map_err(|error| NodeError::Failed(error.to_string()))?;
        Ok(Self { options, view, state_dir, tools_dir })
    }

    pub fn discovery(&self) -> &EtcdDiscovery {
        &self.view.discovery
    }

    pub fn tls(&self) -> Option<&TlsFiles> {
        self.view.endpoint.as_ref()?.tls.as_ref()
    }

    pub async fn client(&self) -> Result<MemberClient, NodeError> {
        match &self.view.endpoint {
            Some(endpoint) => Ok(MemberClient::connect(endpoint).await?),
            None => Err(NodeError::Refused(self.discovery().problems.join("; "))),
        }
    }

    pub fn place(&self) -> Result<EtcdDirectories, NodeError> {
        directories_of(&self.options.root, self.discovery())
    }

    /// The version of this node's etcd: as it says itself where it runs, else as [`Self::version_of_stopped_etcd`].
    pub async fn etcd_version(&self) -> Option<EtcdMinorVersion> {
        if let Ok(client) = self.client().await
            && let Ok(status) = fetch_member(&client).await
        {
            return EtcdMinorVersion::of_version(&status.version);
        }
        let node = self.clone();
        tokio::task::spawn_blocking(move || node.version_of_stopped_etcd()).await.ok().flatten()
    }

    /// The version that its data and its image's tag tell. Blocking, a few pages of its database.
    pub fn version_of_stopped_etcd(&self) -> Option<EtcdMinorVersion> {
        version_of_stopped(&self.options.root, self.discovery())
    }

    pub fn restore_command(&self, flags: &str) -> String {
        let mut line = format!("lifeboat etcd restore {flags}");
        let places = [("--manifest-dir", &self.options.manifest_dir), ("--data-dir", &self.options.overrides.data_dir)];
        for (flag, path) in places {
            if let Some(path) = path {
                line += &format!(" {flag} {}", shell_path(path));
            }
        }
        line
    }

    pub fn api_server(&self) -> SocketAddr {
        self.discovery().api_server_socket()
    }

    /// Whether etcd's pod here looks for control files.
    pub fn reads_control_files(&self) -> bool {
        self.discovery().platform == Platform::Kublr || self.discovery().is_supervised
    }

    pub fn addresses(&self) -> Vec<SocketAddr> {
        let found = self.discovery();
        let urls = found.listen_client_urls.iter().chain(&found.listen_peer_urls);
        let mut addresses: Vec<SocketAddr> = urls.filter_map(|url| address(url)).collect();
        addresses.push(self.api_server());
        addresses
    }
}

/// The version of an etcd that does not answer: what its data and its image's tag tell. Blocking, a few pages of its
/// database.
pub fn version_of_stopped(root: &HostRoot, found: &EtcdDiscovery) -> Option<EtcdMinorVersion> {
    let database = found.data_dir.as_ref().map(|path| database_in(&root.resolve(path)));
    let written = database.and_then(|path| read_versions(&mut File::open(path).ok()?).ok());
    let written = written.into_iter().flatten().filter_map(|version| EtcdMinorVersion::of_version(&version)).max();
    let promised = found.version_hint.as_deref().and_then(EtcdMinorVersion::of_version);
    match (written, promised) {
        // etcd runs data of its own minor version and of the one before: any other tag counts something else.
        (Some(written), Some(promised)) if promised == written.next() => Some(promised),
        (Some(written), _) => Some(written),
        (None, promised) => promised,
    }
}

pub fn directories_of(root: &HostRoot, found: &EtcdDiscovery) -> Result<EtcdDirectories, NodeError> {
    if !matches!(found.platform, Platform::StaticPods | Platform::Kublr | Platform::Unknown) {
        return Err(NodeError::Refused(found.restore_problems.join("; ")));
    }
    let seen = |path: &PathBuf| root.resolve(path);
    let (Some(volume), Some(data_dir), Some(name), false) =
        (&found.volume, &found.data_dir, &found.name, found.peer_urls.is_empty())
    else {
        return Err(NodeError::Refused(explain_undetected(found)));
    };
    if !found.restore_problems.is_empty() {
        return Err(NodeError::Refused(found.restore_problems.join("; ")));
    }
    Ok(EtcdDirectories {
        volume: seen(volume),
        data_dir: seen(data_dir),
        wal_dir: found.wal_dir.as_ref().map(seen),
        own: MemberAddress { name: name.clone(), peer_urls: found.peer_urls.clone() },
    })
}

fn explain_undetected(found: &EtcdDiscovery) -> String {
    if let Some(directory) = &found.searched_directory {
        return format!("no etcd manifest found in {}. If you moved it, add --manifest-dir DIR", directory.display());
    }
    let mut findings: Vec<&str> = Vec::new();
    for finding in found.problems.iter().chain(&found.restore_problems).chain(&found.remarks) {
        // A problem may quote a remark.
        if !findings.iter().any(|earlier| earlier.contains(finding.as_str())) {
            findings.push(finding);
        }
    }
    format!(
        "cannot detect etcd's data volume, name or peer URLs on this node: {}. To see what was detected, run `lifeboat \
         etcd validate`",
        findings.join("; ")
    )
}

/// Where the manifests are that are held, as the host names it; nothing where none are.
fn held_manifests(root: &HostRoot, state_dir: &Path) -> Option<PathBuf> {
    let guard = GuardDirectory::below(state_dir);
    let pods = StaticPodFiles::new(PathBuf::new(), guard.root());
    let is_held = matches!(guard.held(), Ok(Some(_))) && pods.is_saved();
    // In a pod the state has the same path as on the host, and not the one below which the host is seen.
    let below = pods.saved().strip_prefix(root.resolve(Path::new("/"))).unwrap_or(pods.saved());
    is_held.then(|| Path::new("/").join(below))
}

/// Reads the host. Where manifests were moved out of the kubelet's sight, not all may have been: what the kubelet still
/// follows tells of an API server that runs.
fn read_stopped_host(options: &HostOptions) -> HostView {
    let mut view = read_host(options);
    if options.manifest_dir.is_some() && view.discovery.api_server_port.is_none() {
        let followed = HostOptions { manifest_dir: None, ..options.clone() };
        view.discovery.api_server_port = read_host(&followed).discovery.api_server_port;
    }
    view
}

/// Where something that listens at a URL answers on this host; names are not looked up.
fn address(url: &str) -> Option<SocketAddr> {
    let (host, port) = host_and_port(url)?;
    let address = match address_of(host)? {
        IpAddr::V4(address) if address.is_unspecified() => Ipv4Addr::LOCALHOST.into(),
        IpAddr::V6(address) if address.is_unspecified() => Ipv6Addr::LOCALHOST.into(),
        address => address,
    };
    Some(SocketAddr::new(address, port))
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use lifeboat_etcd::server::{LINES, RealEtcd};

    use super::*;
    use crate::host::discovery::{EtcdOverrides, HostFacts, discover};

    #[derive(Parser)]
    struct NodeCli {
        #[command(flatten)]
        node: NodeArguments,
    }

    /// A master whose manifest starts an etcd of this image with these data at this URL.
    async fn master(home: &Path, image: &str, data_dir: &Path, url: &str) -> LocalMaster {
        let manifest = format!(
            "apiVersion: v1\nkind: Pod\nmetadata: {{name: etcd}}\nspec:\n  containers:\n  - name: etcd\n    image: \
             {image}\n    command: [etcd, --data-dir=/data, --listen-client-urls={url}]\n    volumeMounts: [{{name: \
             data, mountPath: /data}}]\n  volumes: [{{name: data, hostPath: {{path: {}}}}}]\n",
            data_dir.display()
        );
        std::fs::write(home.join("etcd.yaml"), manifest).unwrap();
        let flags = ["manifest-dir", "state-dir"].map(|flag| format!("--{flag}={}", home.display()));
        LocalMaster::discover(NodeCli::try_parse_from(["x".to_owned()].into_iter().chain(flags)).unwrap().node)
            .await
            .unwrap()
    }

    #[test]
    fn a_missing_manifest_is_the_only_finding_and_other_findings_appear_once() {
        let explain = |unreadable: &[&str]| {
            let unreadable = unreadable.iter().map(ToString::to_string).collect();
            let facts = HostFacts { manifest_dir: "/pods".into(), unreadable, ..HostFacts::default() };
            directories_of(&HostRoot::default(), &discover(&facts, &EtcdOverrides::default())).unwrap_err().to_string()
        };
        assert!(explain(&[]).starts_with("no etcd manifest found in /pods."));
        assert_eq!(explain(&["/pods/etcd.yaml cannot be read"]).matches("etcd.yaml cannot be read").count(), 1);
    }

    #[tokio::test]
    async fn the_version_of_an_etcd_is_found_out_whatever_its_image_is_called() {
        let home = tempfile::tempdir().unwrap();
        for line in LINES {
            let server = RealEtcd::start(line, &[]).await;
            let data = server.data_dir.path().join("data");
            let minor = EtcdMinorVersion::parse(line);
            let begun = std::time::Instant::now();
            // The members agree upon it a moment after they have a leader.
            while master(home.path(), "etcd", &data, "http://127.0.0.1:1").await.etcd_version().await != minor {
                assert!(begun.elapsed() < std::time::Duration::from_secs(20), "{line}: it is not written down");
            }
            for image in ["etcd:latest", "registry.corp/etcd@sha256:0a1b", "registry.corp/k8s/etcd:2024.11.3"] {
                let node = master(home.path(), image, &data, &server.url).await;
                assert_eq!(node.etcd_version().await, minor, "{line}, {image}");
                // Nobody answers there.
                let stopped = master(home.path(), image, &data, "http://127.0.0.1:1").await;
                assert_eq!(stopped.etcd_version().await, minor, "{line}, {image}, stopped");
            }
        }
        let nothing = master(home.path(), "etcd:latest", &home.path().join("none"), "http://127.0.0.1:1").await;
        assert_eq!(nothing.etcd_version().await, None);
        let tagged = master(home.path(), "etcd:3.6.6-0", &home.path().join("none"), "http://127.0.0.1:1").await;
        assert_eq!(tagged.etcd_version().await, EtcdMinorVersion::parse("3.6"));
    }
}
