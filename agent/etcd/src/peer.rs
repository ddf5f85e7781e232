//! Which cluster another member runs, asked at its peer URL: that one answers whoever has a certificate of etcd's CA,
//! also while its cluster has no leader. Network; one question.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::{Request, Uri, header};
use http_body_util::Empty;
use hyper::client::conn::http1::handshake;
use hyper_util::rt::TokioIo;
use lifeboat_crds::order::EtcdClusterId;
use rustls::crypto::ring::default_provider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::client::TlsFiles;

/// A member that runs answers within milliseconds.
const ANSWERS_WITHIN: Duration = Duration::from_secs(3);
/// What etcd's peer handler says with its list of members (server/etcdserver/api/etcdhttp/peer.go).
const CLUSTER_ID: &str = "X-Etcd-Cluster-ID";
const PEER_PORT: u16 = 2380;

/// A peer did not say which cluster it runs.
#[derive(Debug, thiserror::Error)]
#[error("{url}: {words}")]
pub struct PeerError {
    pub url: String,
    /// Why not.
    pub words: String,
}

/// The cluster that a peer runs.
pub async fn fetch_peer_cluster(url: &str, tls: Option<&TlsFiles>) -> Result<EtcdClusterId, PeerError> {
    let failed = |words: String| PeerError { url: url.to_owned(), words };
    match tokio::time::timeout(ANSWERS_WITHIN, ask(url, tls)).await {
        Ok(answer) => answer.map_err(|error| failed(error.to_string())),
        Err(_elapsed) => Err(failed(format!("no response within {} s", ANSWERS_WITHIN.as_secs()))),
    }
}

type AnyError = Box<dyn std::error::Error + Send + Sync>;

async fn ask(url: &str, tls: Option<&TlsFiles>) -> Result<EtcdClusterId, AnyError> {
    let uri: Uri = url.parse()?;
    let host = uri.host().ok_or("the URL has no host")?.trim_matches(['[', ']']).to_owned();
    let stream = TcpStream::connect((host.as_str(), uri.port_u16().unwrap_or(PEER_PORT))).await?;
    match (uri.scheme_str(), tls) {
        (Some("https"), Some(files)) => {
            let connector = TlsConnector::from(Arc::new(client_config(files)?));
            read_cluster(connector.connect(ServerName::try_from(host)?, stream).await?, &uri).await
        }
        (Some("https"), None) => Err("no client certificate is available for the connection".into()),
        _ => read_cluster(stream, &uri).await,
    }
}

async fn read_cluster<S>(stream: S, uri: &Uri) -> Result<EtcdClusterId, AnyError>
where
    S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    let (mut sender, connection) = handshake(TokioIo::new(stream)).await?;
    let authority = uri.authority().map_or("", |authority| authority.as_str());
    let request = Request::get("/members").header(header::HOST, authority).body(Empty::<Bytes>::new())?;
    let mut answer = std::pin::pin!(sender.send_request(request));
    let answer = tokio::select! {
        answer = &mut answer => answer?,
        // Perhaps because the answer was its last.
        _ended = connection => answer.await?,
    };
    let id = answer.headers().get(CLUSTER_ID).ok_or("it is not an etcd server")?.to_str()?.to_owned();
    Ok(EtcdClusterId::try_from(id)?)
}

fn client_config(files: &TlsFiles) -> Result<ClientConfig, AnyError> {
    let TlsFiles { ca, cert, key, others: _ } = files;
    let mut roots = RootCertStore::empty();
    for certificate in read_certificates(ca)? {
        roots.add(certificate)?;
    }
    let config = ClientConfig::builder_with_provider(Arc::new(default_provider()))
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_client_auth_cert(read_certificates(cert)?, PrivateKeyDer::from_pem_file(key)?)?;
    Ok(config)
}

fn read_certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, AnyError> {
    Ok(CertificateDer::pem_file_iter(path)?.collect::<Result<_, _>>()?)
}
