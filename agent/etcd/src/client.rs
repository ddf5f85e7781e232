//! The connection to this node's own member. Network and certificate files; decides nothing.
//!
//! Certificates are read at every connect, so that renewed ones are taken up without a restart. One may have run out
//! while others were renewed, and an etcd that has users knows them by their certificates: which one of this master's
//! is let in is found out at a connect as well.

use std::path::{Path, PathBuf};
use std::time::Duration;

use etcd_client::{Certificate, Client, ConnectOptions, Identity, TlsOptions};
use tonic::codec::Streaming;
use x509_parser::pem::Pem;

use super::error::{EtcdError, EtcdUser};
use super::raw::{ConnectionOptions, SnapshotConnection, SnapshotMessage, call_snapshot};

/// Bound of each short call.
pub const CALL_DEADLINE: Duration = Duration::from_secs(5);
const CONNECT_DEADLINE: Duration = Duration::from_secs(5);
/// Whoever does not say within this whom it lets in is asked by the calls that follow.
const ACCESS_DEADLINE: Duration = Duration::from_secs(1);
/// etcd closes connections that ping more often than every 5 s, or at all without a call in flight.
const KEEP_ALIVE_EVERY: Duration = Duration::from_secs(10);
const KEEP_ALIVE_ANSWER: Duration = Duration::from_secs(10);

/// How one member is reached. Paths are those of this process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EtcdEndpoint {
    /// Client URL.
    pub url: String,
    /// Certificates; none for plain http.
    pub tls: Option<TlsFiles>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsFiles {
    /// CA that signed etcd's server certificate.
    pub ca: PathBuf,
    /// Client certificate.
    pub cert: PathBuf,
    pub key: PathBuf,
    /// Other certificates of this master with their keys, for an etcd that does not let the first one in.
    pub others: Vec<(PathBuf, PathBuf)>,
}

/// A client of one member. Connects at the first call and again after a break.
#[derive(Clone)]
pub struct MemberClient {
    endpoint: EtcdEndpoint,
    connecting: ConnectionOptions,
    client: Client,
    /// Whom etcd takes this master for: by the certificate in use, or by all of them where it lets none in.
    users: Vec<EtcdUser>,
    /// What etcd said to each of them, where it lets none in.
    denied: Option<EtcdError>,
}

impl std::fmt::Debug for MemberClient {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("MemberClient").field("url", &self.endpoint.url).finish_non_exhaustive()
    }
}

impl MemberClient {
    /// Reads the certificates and makes a client, with the first of them that etcd lets do everything. Where that
    /// cannot be told, the member is first heard at a call.
    pub async fn connect(endpoint: &EtcdEndpoint) -> Result<Self, EtcdError> {
        let mut first = Self::with_certificate(endpoint, endpoint.tls.as_ref()).await;
        let Some(tls) = &endpoint.tls else { return first };
        let access = match &first {
            Ok(client) => client.ask_access().await,
            Err(_) => EtcdAccess::Untrusted,
        };
        if matches!(access, EtcdAccess::Full | EtcdAccess::Unknown) {
            return first;
        }
        for (cert, key) in &tls.others {
            let files = TlsFiles { cert: cert.clone(), key: key.clone(), ..tls.clone() };
            // One that cannot be read, or that etcd does not trust, opens nothing.
            let Ok(other) = Self::with_certificate(endpoint, Some(&files)).await else { continue };
            if matches!(other.ask_access().await, EtcdAccess::Full) {
                tracing::debug!(
                    certificate = %cert.display(),
                    "etcd refused the first client certificate and accepts this one"
                );
                return Ok(other);
            }
            if let Ok(client) = &mut first {
                client.users.extend(other.users);
            }
        }
        if let (Ok(client), EtcdAccess::Denied(error)) = (&mut first, access) {
            client.denied = Some(client.with_user_names(error));
        }
        first
    }

    /// The same member, asked anew whom it lets in: one that was restored has the users of then.
    pub async fn connect_again(&self) -> Result<Self, EtcdError> {
        Self::connect(&self.endpoint).await
    }

    async fn with_certificate(endpoint: &EtcdEndpoint, tls: Option<&TlsFiles>) -> Result<Self, EtcdError> {
        let url = &endpoint.url;
        let mut options = ConnectOptions::new()
            .with_connect_timeout(CONNECT_DEADLINE)
            .with_keep_alive(KEEP_ALIVE_EVERY, KEEP_ALIVE_ANSWER)
            .with_keep_alive_while_idle(false);
        let (tls, users) = match tls {
            Some(files) => {
                let (tls, user) = read_tls(files).await?;
                (Some(tls), vec![user])
            }
            None => (None, Vec::new()),
        };
        if let Some(tls) = &tls {
            options = options.with_tls(tls.clone());
        }
        let client =
            Client::connect([url], Some(options)).await.map_err(|error| EtcdError::from_client(url, &error))?;
        let connecting =
            ConnectionOptions { within: CONNECT_DEADLINE, keep_alive: (KEEP_ALIVE_EVERY, KEEP_ALIVE_ANSWER), tls };
        Ok(Self { endpoint: endpoint.clone(), connecting, client, users, denied: None })
    }

    /// Asks for the hash of a revision that is not there yet: that is answered at once, and to root alone.
    async fn ask_access(&self) -> EtcdAccess {
        let mut inner = self.inner();
        match tokio::time::timeout(ACCESS_DEADLINE, inner.hash_kv(i64::MAX)).await {
            Ok(Err(error)) => match self.explain(&error) {
                error @ EtcdError::Denied { .. } => EtcdAccess::Denied(error),
                EtcdError::Refused { words, .. } if words.contains("future revision") => EtcdAccess::Full,
                EtcdError::Untrusted { .. } | EtcdError::Closed { .. } => EtcdAccess::Untrusted,
                _ => EtcdAccess::Unknown,
            },
            Ok(Ok(_)) | Err(_) => EtcdAccess::Unknown,
        }
    }

    /// The URL it speaks to.
    pub fn url(&self) -> &str {
        &self.endpoint.url
    }

    /// Why nothing but its status can be had of this member, where that is known.
    pub const fn denied(&self) -> Option<&EtcdError> {
        self.denied.as_ref()
    }

    /// The library's client, for short calls.
    pub fn inner(&self) -> Client {
        self.client.clone()
    }

    /// A snapshot on a connection of its own, so that its flow control never delays short calls.
    pub(super) async fn call_snapshot(
        &self,
        require_leader: bool,
    ) -> Result<(Streaming<SnapshotMessage>, SnapshotConnection), EtcdError> {
        let call = call_snapshot(self.url(), &self.connecting, require_leader);
        call.await.map_err(|error| self.explain(&error))
    }

    /// Bounds a short call and puts its errors into words.
    pub async fn bounded<T>(&self, call: impl Future<Output = Result<T, etcd_client::Error>>) -> Result<T, EtcdError> {
        match tokio::time::timeout(CALL_DEADLINE, call).await {
            Ok(answer) => answer.map_err(|error| self.explain(&error)),
            Err(_) => Err(EtcdError::NoAnswer { url: self.url().to_owned(), within: CALL_DEADLINE }),
        }
    }

    /// The outcome behind an error of the client library.
    pub(super) fn explain(&self, error: &etcd_client::Error) -> EtcdError {
        self.with_user_names(EtcdError::from_client(self.url(), error))
    }

    /// Names in a refusal whom etcd took this master for.
    pub(super) fn with_user_names(&self, error: EtcdError) -> EtcdError {
        match error {
            EtcdError::Denied { url, words, users: _ } => EtcdError::Denied { url, words, users: self.users.clone() },
            error => error,
        }
    }
}

/// What etcd lets the owner of a certificate do.
enum EtcdAccess {
    /// Everything.
    Full,
    /// Not what a backup needs.
    Denied(EtcdError),
    /// Nothing: it does not take the certificate, which may be too old.
    Untrusted,
    /// It did not say.
    Unknown,
}

async fn read_tls(files: &TlsFiles) -> Result<(TlsOptions, EtcdUser), EtcdError> {
    let TlsFiles { ca, cert, key, others: _ } = files;
    let ca = Certificate::from_pem(read_pem(ca, "CERTIFICATE").await?);
    let certificate = read_pem(cert, "CERTIFICATE").await?;
    let user = EtcdUser { certificate: cert.clone(), name: common_name(&certificate).unwrap_or_default() };
    let identity = Identity::from_pem(certificate, read_pem(key, "PRIVATE KEY").await?);
    Ok((TlsOptions::new().ca_certificate(ca).identity(identity), user))
}

/// A PEM file that holds a block of the kind. TLS would otherwise only say that something is invalid.
async fn read_pem(path: &Path, kind: &str) -> Result<Vec<u8>, EtcdError> {
    let unusable = |words: String| EtcdError::Credentials { path: path.to_owned(), words };
    let content = tokio::fs::read(path).await.map_err(|error| unusable(error.to_string()))?;
    if !String::from_utf8_lossy(&content).contains(&format!("{kind}-----")) {
        return Err(unusable(format!("it does not contain a PEM-encoded {}", kind.to_lowercase())));
    }
    Ok(content)
}

/// By which etcd knows the owner of a certificate.
fn common_name(pem: &[u8]) -> Option<String> {
    let block = Pem::iter_from_buffer(pem).flatten().find(|block| block.label == "CERTIFICATE")?;
    let certificate = block.parse_x509().ok()?;
    let name = certificate.subject().iter_common_name().next()?.as_str().ok()?;
    Some(name.to_owned())
}
