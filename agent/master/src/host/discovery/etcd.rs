//! What etcd was told: name, URLs, directories, quota. Pure.

use std::path::PathBuf;

use super::data::read_directories;
use super::kublr::{KublrFiles, StoragePath};
use super::server::version_in_image;
use super::{EtcdDiscovery, HostFacts, Platform};
use crate::host::arguments::{ServerArguments, parse_config_file, parse_integer};
use crate::host::endpoint::choose_endpoint;
use crate::host::host_launch::host_launch_of;
use crate::host::loopback::kept_to_loopback;
use crate::host::servers::{ManifestServer, ManifestServers};

/// What etcd calls itself, and where its peers reach it, unless it is told (server/embed/config.go).
const DEFAULT_NAME: &str = "default";
const DEFAULT_PEER_URL: &str = "http://localhost:2380";

pub fn read_etcd(server: &ManifestServer, facts: &HostFacts, found: &mut EtcdDiscovery) {
    let ManifestServer { file, container, arguments, .. } = server;
    found.alone_problem = alone_problem(server, facts, found.platform);
    found.image = container.image.clone();
    found.version_hint = container.image.as_deref().and_then(version_in_image);
    if container.is_shell() {
        found.problems.push(format!(
            "{file} starts etcd through a shell, so etcd's arguments cannot be read from the manifest: specify \
             --etcd-endpoint, --etcd-ca, --etcd-cert, --etcd-key and --data-dir"
        ));
        found.remarks.push(format!(
            "a restore needs etcd's name and peers, which cannot be set with lifeboat flags: write etcd's arguments in \
             {file} as a list, such as `command: [etcd, --name=…]`, instead of a shell command"
        ));
        return;
    }
    let from_file = match arguments.get("config-file").map(|config| read_config(config, facts)) {
        None => None,
        Some(Ok(arguments)) => Some(arguments),
        Some(Err(words)) => {
            found.problems.push(words);
            return;
        }
    };
    // etcd ignores every other flag and variable beside a configuration file.
    let arguments = from_file.as_ref().unwrap_or(arguments);
    found.remarks.extend(arguments.unknown.iter().map(|unknown| format!("{file}: {unknown}")));
    // What a variable of elsewhere is part of is not known.
    let is_known = |text: &String| !text.contains("$(");
    let name = arguments.get("name").or((!arguments.is_hidden("name")).then_some(DEFAULT_NAME));
    found.name = name.map(str::to_owned).filter(is_known);
    found.listen_client_urls = arguments.listen_client_urls();
    found.advertise_client_urls = arguments.urls("advertise-client-urls");
    found.listen_peer_urls = arguments.urls("listen-peer-urls");
    found.peer_urls = peer_urls(arguments, &found.listen_peer_urls);
    found.peer_urls.retain(is_known);
    found.initial_cluster = arguments.list("initial-cluster");
    found.feature_gates = arguments.list("feature-gates");
    found.quota = arguments.quota();
    if arguments.get("force-new-cluster").is_some_and(is_true) {
        found.forces_new_cluster = Some(format!(
            "{file} starts etcd with force-new-cluster, probably left over from a manual recovery: at its next start \
             etcd removes all other members and continues as a single-member cluster. Remove that setting first"
        ));
    }
    if let Some(text) = arguments.get("quota-backend-bytes").filter(|text| parse_integer(text).is_none()) {
        found.remarks.push(format!(
            "--quota-backend-bytes={text} is not a number of bytes, and etcd cannot start with this value"
        ));
    }
    read_directories(server, arguments, facts, found);
    found.server_certificate = arguments.get("cert-file").and_then(|path| server.host_path(path).ok());
    found.endpoint = choose_endpoint(&found.listen_client_urls);
    if found.endpoint.is_none() {
        let urls = found.listen_client_urls.join(",");
        found.problems.push(if urls.is_empty() {
            format!("{file} does not specify where etcd listens for clients: use --etcd-endpoint")
        } else {
            format!("--listen-client-urls={urls} in {file} contains no usable URL: specify --etcd-endpoint")
        });
    }
}

/// Whether Go reads this as true (strconv.ParseBool); etcd does not start with what is neither.
fn is_true(text: &str) -> bool {
    matches!(text, "1" | "t" | "T" | "true" | "True" | "TRUE")
}

/// What etcd tells its peers: its default where it is told nothing. One that listens everywhere takes an address of the
/// host, which is not known.
fn peer_urls(arguments: &ServerArguments, listen: &[String]) -> Vec<String> {
    let told = arguments.urls("initial-advertise-peer-urls");
    let is_hidden = ["initial-advertise-peer-urls", "listen-peer-urls"].iter().any(|flag| arguments.is_hidden(flag));
    let is_everywhere = listen.iter().any(|url| url.contains("://0.0.0.0:"));
    if told.is_empty() && !is_hidden && !is_everywhere { vec![DEFAULT_PEER_URL.to_owned()] } else { told }
}

/// Why this etcd cannot be run alone and for this host only.
fn alone_problem(server: &ManifestServer, facts: &HostFacts, platform: Platform) -> Option<String> {
    match platform {
        // There its manifest cannot be started without all others, so it is started without its container.
        Platform::Kublr => host_launch_of(&server.pod, &server.container).err(),
        Platform::StaticPods
        | Platform::K3s
        | Platform::Rke2
        | Platform::Talos
        | Platform::OpenShift
        | Platform::K0s
        | Platform::MicroK8s
        | Platform::Kops
        | Platform::Unknown => kept_to_loopback(facts.manifests.get(&server.file)?).err(),
    }
}

pub fn wanted_config_file(facts: &HostFacts) -> Option<Result<PathBuf, String>> {
    let servers = ManifestServers::read(&facts.manifests);
    let server = servers.first("etcd")?;
    let path = server.arguments.get("config-file")?;
    Some(server.host_path(path))
}

/// etcd's data directory as its manifest tells it, as a path of the host. Kublr's own files have a say there too.
pub fn configured_data_dir(facts: &HostFacts) -> Option<PathBuf> {
    told_by_manifest(facts)?.data_dir.filter(|_| facts.kublr == KublrFiles::default())
}

/// What etcd's manifest says by itself: of no platform yet.
fn told_by_manifest(facts: &HostFacts) -> Option<EtcdDiscovery> {
    let mut found = EtcdDiscovery::default();
    read_etcd(ManifestServers::read(&facts.manifests).first("etcd")?, facts, &mut found);
    Some(found)
}

/// Two paths of the host that are told for etcd's data volume, by Kublr's own files and by etcd's manifest; nothing
/// where they are the same as text, or not both told. They may be one directory all the same, through a link or a
/// mount, which only the host can tell.
pub fn volumes_to_compare(facts: &HostFacts) -> Option<[PathBuf; 2]> {
    let StoragePath::Known { path, source: _ } = facts.kublr.storage_path() else { return None };
    told_by_manifest(facts)?.volume.filter(|mounted| *mounted != path).map(|mounted| [path, mounted])
}

fn read_config(path: &str, facts: &HostFacts) -> Result<ServerArguments, String> {
    let hidden = |words: &str| {
        format!(
            "etcd reads its configuration from {path}, but {words}: specify --etcd-endpoint, --etcd-ca, --etcd-cert, \
             --etcd-key and --data-dir"
        )
    };
    match &facts.etcd_config {
        None => Err(hidden("that file was not read")),
        Some(Err(words)) => Err(hidden(words)),
        Some(Ok(text)) => parse_config_file(text).map_err(|error| hidden(&format!("it cannot be parsed: {error}"))),
    }
}
