//! Which certificates open etcd, and what the API server was told of. Pure.

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use super::{API_SERVER_PORT, CredentialFiles, EtcdDiscovery};
use crate::host::endpoint::{address_of, host_and_port};
use crate::host::servers::ManifestServer;

#[derive(Clone, Debug, Default)]
pub struct ApiServerAccess {
    ca: Option<PathBuf>,
    /// Certificate and key; none where etcd asks its clients for none.
    pair: Option<(PathBuf, PathBuf)>,
}

/// Reads what a restore must match, and returns the API server's own way into etcd.
pub fn read_api_server(server: &ManifestServer, found: &mut EtcdDiscovery) -> ApiServerAccess {
    found.api_server_port =
        Some(server.arguments.get("secure-port").and_then(|port| port.parse().ok()).unwrap_or(API_SERVER_PORT));
    let address = server.arguments.get("bind-address").and_then(|address| address.parse::<IpAddr>().ok());
    found.api_server_address = address.filter(|address| !address.is_unspecified());
    found.etcd_prefix = server.arguments.get("etcd-prefix").map(str::to_owned);
    found.is_api_server_loopback = Some(is_loopback(server));
    if let Some(path) = server.arguments.get("encryption-provider-config") {
        match server.host_path(path) {
            Ok(host) => found.api_server.encryption_config = Some(host),
            Err(words) => found
                .remarks
                .push(format!("cannot determine the path of the encryption configuration on this node: {words}")),
        }
    }
    for path in server.arguments.all("service-account-key-file") {
        match server.host_path(path) {
            Ok(host) => found.api_server.service_account_keys.push(host),
            Err(words) => {
                found.remarks.push(format!("cannot determine the path of a service account key on this node: {words}"))
            }
        }
    }
    ApiServerAccess {
        ca: server.host_path_of("etcd-cafile"),
        pair: server.host_path_of("etcd-certfile").zip(server.host_path_of("etcd-keyfile")),
    }
}

/// Whether every etcd that the API server was told of is on its own host, also those for some resources alone.
fn is_loopback(server: &ManifestServer) -> bool {
    let servers = server.etcds("etcd-servers");
    let is_own = |url: &String| {
        let address = host_and_port(url).and_then(|(host, _)| address_of(host));
        address.is_some_and(|address| address.is_loopback())
    };
    !servers.is_empty() && servers.iter().chain(&server.etcds("etcd-servers-overrides")).all(is_own)
}

/// kubeadm's health-check certificate beside etcd's CA, else what the API server uses, else where kubeadm puts that;
/// at last etcd's own, which are good for clients too where members know each other by them.
///
/// The CA of the API server is the one that is known to verify this etcd; etcd's own `--trusted-ca-file` verifies
/// clients and need not be the same.
pub fn credential_candidates(etcd: Option<&ManifestServer>, api_server: ApiServerAccess) -> Vec<CredentialFiles> {
    let ApiServerAccess { ca, pair } = api_server;
    let trusted = etcd.and_then(|server| server.host_path_of("trusted-ca-file"));
    let Some(ca) = ca.or_else(|| trusted.clone()) else { return Vec::new() };
    let beside_ca = trusted.as_deref().and_then(Path::parent);
    let health_check = beside_ca.map(|pki| in_directory(pki, "healthcheck-client"));
    let usual = || Some(in_directory(beside_ca?.parent()?, "apiserver-etcd-client"));
    let own = ["", "peer-"].into_iter().filter_map(|kind| {
        let file = |end: &str| etcd?.host_path_of(&format!("{kind}{end}-file"));
        file("cert").zip(file("key"))
    });
    let pairs = health_check.into_iter().chain(pair.or_else(usual)).chain(own);
    pairs.map(|(cert, key)| CredentialFiles { ca: ca.clone(), cert, key }).collect()
}

fn in_directory(pki: &Path, name: &str) -> (PathBuf, PathBuf) {
    (pki.join(format!("{name}.crt")), pki.join(format!("{name}.key")))
}

/// Those without which nobody speaks to this etcd, as paths of the host. One without TLS uses none, and one that knows
/// no other member shows none to peers.
pub fn shown_certificates(server: &ManifestServer) -> Vec<PathBuf> {
    let arguments = &server.arguments;
    // etcd ignores every flag beside a configuration file.
    if arguments.get("config-file").is_some() {
        return Vec::new();
    }
    let speaks_tls = |urls: Vec<String>| urls.iter().any(|url| url.starts_with("https:"));
    let has_peers = arguments.list("initial-cluster").len() > 1;
    let wanted = [
        ("cert-file", speaks_tls(arguments.listen_client_urls())),
        ("peer-cert-file", has_peers && speaks_tls(arguments.urls("listen-peer-urls"))),
    ];
    wanted.into_iter().filter_map(|(flag, is_shown)| if is_shown { server.host_path_of(flag) } else { None }).collect()
}
