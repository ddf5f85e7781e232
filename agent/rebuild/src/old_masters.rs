//! Whether anything of the old control plane still answers. Network; sends the first message of TLS and no more.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use lifeboat_master::host::endpoint::{address_of, host_and_port};
use rustls::crypto::ring::default_provider;
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, RootCertStore};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::error::RebuildError;

const ANSWERS_WITHIN: Duration = Duration::from_secs(5);
const KUBELET_PORT: u16 = 10250;

/// Where etcd, API server and kubelet of these masters would answer, less this machine, whose API server is `own`.
pub fn sockets_of_masters(
    peer_urls: &[String],
    api_servers: impl Iterator<Item = String>,
    own: SocketAddr,
) -> Vec<String> {
    let peers = peer_urls.iter().filter_map(|url| host_and_port(url));
    let sockets = peers.flat_map(|(host, peer)| [own.port(), peer, KUBELET_PORT].map(|port| format!("{host}:{port}")));
    let others = sockets.chain(api_servers).filter(|socket| address_in(socket) != Some(own.ip()));
    others.collect::<BTreeSet<_>>().into_iter().collect()
}

pub fn address_in(url: &str) -> Option<IpAddr> {
    address_of(host_and_port(url)?.0)
}

pub async fn refuse_living_masters(sockets: &[String]) -> Result<(), RebuildError> {
    let asking = sockets.iter().map(async |socket| {
        tokio::time::timeout(ANSWERS_WITHIN, speaks_tls(socket)).await.ok().flatten().map(|()| socket.as_str())
    });
    let living: Vec<&str> = join_all(asking).await.into_iter().flatten().collect();
    if living.is_empty() {
        return Ok(());
    }
    Err(RebuildError::Refused(format!(
        "a control-plane node of this cluster still responds at {}, so a rebuild would create a second cluster with \
         the same name. If that node is already rebuilt, join it with --join ADDRESS. If it is an old node, restore \
         the cluster there (`lifeboat restore plan`) or power it off. If an unrelated machine now has that address, \
         add --old-nodes-gone",
        living.join(", ")
    )))
}

/// A connection proves nothing: load balancers accept it with no master behind them. No certificate is trusted here,
/// so whoever speaks TLS ends in an error of TLS.
async fn speaks_tls(socket: &str) -> Option<()> {
    let name = ServerName::try_from(host_and_port(socket)?.0.trim_matches(['[', ']']).to_owned()).ok()?;
    let config =
        ClientConfig::builder_with_provider(Arc::new(default_provider())).with_safe_default_protocol_versions().ok()?;
    let connector =
        TlsConnector::from(Arc::new(config.with_root_certificates(RootCertStore::empty()).with_no_client_auth()));
    let error = connector.connect(name, TcpStream::connect(socket).await.ok()?).await.err()?;
    error.get_ref()?.is::<rustls::Error>().then_some(())
}

#[cfg(test)]
mod tests {
    use lifeboat_etcd::server::{RealEtcd, TestPki};

    use super::*;

    #[tokio::test]
    async fn a_member_counts_and_a_load_balancer_without_masters_does_not() {
        let balancer = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let empty = balancer.local_addr().unwrap().to_string();
        tokio::spawn(async move { while balancer.accept().await.is_ok() {} });
        let pki = TestPki::by_kubeadm();
        let etcd = RealEtcd::start_with_tls("3.6", &pki).await;
        let sockets = [empty, etcd.url.replace("https://", "")];
        refuse_living_masters(&sockets[..1]).await.unwrap();
        let refusal = refuse_living_masters(&sockets).await.unwrap_err().to_string();
        assert!(refusal.contains(&format!("responds at {},", sockets[1])), "{refusal}");
    }
}
