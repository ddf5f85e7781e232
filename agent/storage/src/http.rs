//! HTTP to a store, whichever it is: over TCP or by the proxy that the environment names, with TLS that also takes a
//! certificate which is trusted itself, and a clock that runs only while nothing moves. Network I/O; of the environment
//! it reads the proxies alone.

use std::error::Error;
use std::fmt;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::{Arc, LazyLock, Mutex, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use aws_smithy_types::body::SdkBody;
use bytes::Bytes;
use http::header::PROXY_AUTHORIZATION;
use http::uri::Scheme;
use http::{Request, Response, Uri};
use http_body::{Body, Frame, SizeHint};
use hyper::body::Incoming;
use hyper::rt::{Read, ReadBufCursor, Write};
use hyper_rustls::{HttpsConnector, MaybeHttpsStream};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::legacy::connect::{Connected, Connection, HttpConnector as TcpConnector};
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme};
use tokio::net::TcpStream;
use tokio::time::Instant;
use tower::Service;

type BoxError = Box<dyn Error + Send + Sync>;

/// A body is handed over in pieces of this size, so that it is seen how far it got.
const PIECE_BYTES: usize = 64 << 10;

/// What the kernel may hold of a body that was handed over whole (`net.ipv4.tcp_wmem`), and the slowest line that it is
/// sent by.
const MOST_UNSENT_BYTES: u64 = 4 << 20;
const SLOWEST_BYTES_PER_SECOND: u64 = 64 << 10;

/// Certificates that this machine trusts.
static SYSTEM: LazyLock<Vec<CertificateDer<'static>>> =
    LazyLock::new(|| rustls_native_certs::load_native_certs().certs);

/// Limits of single calls.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StoreTimeouts {
    /// TCP and TLS.
    pub connect: Duration,
    /// One attempt of a call without a large body, to its answer's head.
    pub small: Duration,
    /// A call with a large body is given up when nothing of it moves for this long, however long it takes.
    pub data: Duration,
    /// A body that does not move for this long is given up.
    pub stall: Duration,
}

impl Default for StoreTimeouts {
    fn default() -> Self {
        Self {
            connect: Duration::from_secs(5),
            small: Duration::from_secs(15),
            data: Duration::from_secs(60),
            stall: Duration::from_secs(20),
        }
    }
}

impl StoreTimeouts {
    /// For how long nothing may be seen to move of a call that sends `bytes`.
    pub(crate) fn silence(&self, bytes: u64) -> Duration {
        self.data + Duration::from_secs(bytes.min(MOST_UNSENT_BYTES) / SLOWEST_BYTES_PER_SECOND)
    }
}

/// A client: of the store, and of the services that give credentials for it. Cheap to clone; clones share connections.
#[derive(Clone)]
pub(crate) struct HttpClient {
    client: Client<BoundedConnector, ProgressBody>,
    proxies: Arc<Matcher>,
}

impl fmt::Debug for HttpClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("HttpClient")
    }
}

/// Why there was no answer.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SendError {
    #[error(transparent)]
    Failed(#[from] hyper_util::client::legacy::Error),
    #[error(transparent)]
    Silent(#[from] SilenceError),
}

impl HttpClient {
    /// Trusts `bundle` besides what this machine trusts; connections are made within `connect`.
    ///
    /// # Errors
    /// What rustls has against the certificates.
    pub(crate) fn new(bundle: Vec<CertificateDer<'static>>, connect: Duration) -> Result<Self, rustls::Error> {
        let tls = Arc::new(make_tls(bundle)?);
        let mut tcp = TcpConnector::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        tcp.set_connect_timeout(Some(connect));
        let proxies = Arc::new(Matcher::from_env());
        let to_proxy = HttpsConnector::from((tcp.clone(), Arc::clone(&tls)));
        let road = ProxyConnector { tcp, to_proxy, proxies: Arc::clone(&proxies) };
        let mut builder = Client::builder(TokioExecutor::new());
        let connector = BoundedConnector { connector: HttpsConnector::from((road, tls)), limit: connect };
        Ok(Self { client: builder.pool_timer(TokioTimer::new()).build(connector), proxies })
    }

    /// The proxy before an endpoint that is spoken to without TLS: it reads what is asked, and may answer itself.
    pub(crate) fn reading_proxy(&self, endpoint: &str) -> Option<String> {
        let to: Uri = endpoint.parse().ok()?;
        if to.scheme() != Some(&Scheme::HTTP) {
            return None;
        }
        let proxy = proxy_to(&self.proxies, &to)?;
        Some(format!("the proxy {} set in {}", proxy.uri(), proxy_variable(&to)))
    }

    /// Sends a request, and waits for the head of the answer as long as something moves: no longer than `patience`
    /// while nothing does.
    pub(crate) fn send(
        &self,
        mut request: Request<SdkBody>,
        patience: Option<Duration>,
    ) -> impl Future<Output = Result<Response<Incoming>, SendError>> + Send + use<> {
        // In a tunnel the proxy is told when it is made.
        if request.uri().scheme() == Some(&Scheme::HTTP)
            && let Some(proxy) = proxy_to(&self.proxies, request.uri())
            && let Some(password) = proxy.basic_auth()
        {
            request.headers_mut().insert(PROXY_AUTHORIZATION, password.clone());
        }
        let movement = RequestProgress::begin();
        let paced = request.map(|body| ProgressBody { body, rest: Bytes::new(), movement: movement.clone() });
        let answer = self.client.request(paced);
        async move { Ok(movement.watch(answer, patience).await??) }
    }
}

/// Nothing moved for too long.
#[derive(Debug, thiserror::Error)]
#[error("no response, and no data was transferred for {} s", .0.as_secs())]
pub(crate) struct SilenceError(Duration);

/// When a request last got further.
#[derive(Clone, Debug)]
struct RequestProgress {
    begun: Instant,
    last: Arc<Mutex<Instant>>,
}

impl RequestProgress {
    fn begin() -> Self {
        let begun = Instant::now();
        Self { begun, last: Arc::new(Mutex::new(begun)) }
    }

    fn note(&self) {
        *self.last.lock().unwrap_or_else(PoisonError::into_inner) = Instant::now();
    }

    fn last(&self) -> Instant {
        *self.last.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits for an answer as long as something moves.
    async fn watch<T>(&self, answer: impl Future<Output = T>, patience: Option<Duration>) -> Result<T, SilenceError> {
        let Some(patience) = patience else { return Ok(answer.await) };
        let mut answer = std::pin::pin!(answer);
        loop {
            let last = self.last();
            // The kernel took the last bytes before the line did: at the pace of the others they need no longer than
            // those.
            let silence = patience.max(last - self.begun);
            tokio::select! {
                biased;
                answer = &mut answer => return Ok(answer),
                () = tokio::time::sleep_until(last + silence) => {}
            }
            if self.last() == last {
                return Err(SilenceError(silence));
            }
        }
    }
}

/// A request's body that is noted as it goes.
struct ProgressBody {
    body: SdkBody,
    /// Of what the body gave, what was not handed on yet.
    rest: Bytes,
    movement: RequestProgress,
}

impl Body for ProgressBody {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        let this = self.get_mut();
        this.movement.note();
        if this.rest.is_empty() {
            match ready!(Body::poll_frame(Pin::new(&mut this.body), cx)).map(|frame| frame.map(Frame::into_data)) {
                Some(Ok(Ok(data))) => this.rest = data,
                Some(Ok(Err(trailers))) => return Poll::Ready(Some(Ok(trailers))),
                Some(Err(error)) => return Poll::Ready(Some(Err(error))),
                None => return Poll::Ready(None),
            }
        }
        let piece = this.rest.split_to(this.rest.len().min(PIECE_BYTES));
        Poll::Ready(Some(Ok(Frame::data(piece))))
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty() && Body::is_end_stream(&self.body)
    }

    fn size_hint(&self) -> SizeHint {
        let (rest, left) = (self.rest.len() as u64, Body::size_hint(&self.body));
        left.exact().map_or_else(SizeHint::default, |left| SizeHint::with_exact(rest + left))
    }
}

/// The proxy on the way to a server. None stands before addresses of this machine's own link, where clouds give
/// credentials.
fn proxy_to(proxies: &Matcher, to: &Uri) -> Option<Intercept> {
    let host = to.host()?.trim_matches(['[', ']']);
    let is_on_link = match host.parse::<IpAddr>() {
        Ok(IpAddr::V4(address)) => address.is_link_local(),
        // The same services of AWS by IPv6.
        Ok(IpAddr::V6(address)) => address.segments()[..2] == [0xfd00, 0xec2],
        Err(_) => host.eq_ignore_ascii_case("metadata.google.internal"),
    };
    if is_on_link { None } else { proxies.intercept(to) }
}

/// The variable that names the proxy on the way to a server, as [`Matcher::from_env`] reads them.
fn proxy_variable(to: &Uri) -> &'static str {
    let names = match to.scheme() {
        Some(scheme) if *scheme == Scheme::HTTP => ["HTTP_PROXY", "http_proxy", "ALL_PROXY", "all_proxy"],
        Some(_) | None => ["HTTPS_PROXY", "https_proxy", "ALL_PROXY", "all_proxy"],
    };
    names.into_iter().find(|name| std::env::var_os(name).is_some()).unwrap_or(names[0])
}

/// What went wrong on the way to or at a proxy.
#[derive(Debug, thiserror::Error)]
#[error("cannot connect through the proxy {proxy} set in {variable} (to bypass the proxy, add the store to NO_PROXY)")]
pub(crate) struct ProxyError {
    pub(crate) proxy: Uri,
    /// Where the environment names it.
    pub(crate) variable: &'static str,
    source: BoxError,
}

/// Connections that are made in time or not at all, TLS included: a server that takes them and then says nothing is
/// noticed as soon as one that is away.
#[derive(Clone)]
struct BoundedConnector {
    connector: HttpsConnector<ProxyConnector>,
    limit: Duration,
}

impl Service<Uri> for BoundedConnector {
    type Response = MaybeHttpsStream<ProxyStream>;
    type Error = BoxError;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, BoxError>> + Send>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        self.connector.poll_ready(cx)
    }

    fn call(&mut self, to: Uri) -> Self::Future {
        let (connecting, limit) = (self.connector.call(to), self.limit);
        Box::pin(async move {
            tokio::time::timeout(limit, connecting).await.unwrap_or_else(|_elapsed| {
                let words = format!("connecting timed out after {} s", limit.as_secs());
                Err(std::io::Error::new(std::io::ErrorKind::TimedOut, words).into())
            })
        })
    }
}

/// Connections to servers, straight or by a proxy.
#[derive(Clone)]
struct ProxyConnector {
    tcp: TcpConnector,
    to_proxy: HttpsConnector<TcpConnector>,
    proxies: Arc<Matcher>,
}

impl Service<Uri> for ProxyConnector {
    type Response = ProxyStream;
    type Error = BoxError;
    type Future = Pin<Box<dyn Future<Output = Result<ProxyStream, BoxError>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, to: Uri) -> Self::Future {
        let Self { mut tcp, mut to_proxy, proxies } = self.clone();
        Box::pin(async move {
            let Some(proxy) = proxy_to(&proxies, &to) else {
                return Ok(ProxyStream { stream: MaybeHttpsStream::Http(tcp.call(to).await?), is_proxied: false });
            };
            let variable = proxy_variable(&to);
            let failed = |source| ProxyError { proxy: proxy.uri().clone(), variable, source };
            if to.scheme() == Some(&Scheme::HTTP) {
                let stream = to_proxy.call(proxy.uri().clone()).await.map_err(failed)?;
                return Ok(ProxyStream { stream, is_proxied: true });
            }
            let mut tunnel = Tunnel::new(proxy.uri().clone(), to_proxy);
            if let Some(password) = proxy.basic_auth() {
                tunnel = tunnel.with_auth(password.clone());
            }
            let stream = tunnel.call(to).await.map_err(|error| failed(error.into()))?;
            Ok(ProxyStream { stream, is_proxied: false })
        })
    }
}

/// A connection; one to a proxy wants whole addresses in its requests.
struct ProxyStream {
    stream: MaybeHttpsStream<TokioIo<TcpStream>>,
    is_proxied: bool,
}

impl Connection for ProxyStream {
    fn connected(&self) -> Connected {
        self.stream.connected().proxy(self.is_proxied)
    }
}

impl Read for ProxyStream {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: ReadBufCursor<'_>,
    ) -> Poll<Result<(), std::io::Error>> {
        Pin::new(&mut self.get_mut().stream).poll_read(cx, buffer)
    }
}

impl Write for ProxyStream {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<Result<usize, std::io::Error>> {
        Pin::new(&mut self.get_mut().stream).poll_write(cx, bytes)
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<(), std::io::Error>> {
        Pin::new(&mut self.get_mut().stream).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<(), std::io::Error>> {
        Pin::new(&mut self.get_mut().stream).poll_shutdown(cx)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        pieces: &[std::io::IoSlice<'_>],
    ) -> Poll<Result<usize, std::io::Error>> {
        Pin::new(&mut self.get_mut().stream).poll_write_vectored(cx, pieces)
    }
}

fn make_tls(bundle: Vec<CertificateDer<'static>>) -> Result<ClientConfig, rustls::Error> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(SYSTEM.iter().cloned());
    for certificate in &bundle {
        roots.add(certificate.clone())?;
    }
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let builder = ClientConfig::builder_with_provider(Arc::clone(&provider)).with_safe_default_protocol_versions()?;
    if roots.is_empty() {
        // Enough for a store without TLS; one with it is refused when it is met.
        return Ok(builder.with_root_certificates(roots).with_no_client_auth());
    }
    let webpki = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider)
        .build()
        .map_err(|error| rustls::Error::General(error.to_string()))?;
    let verifier = Arc::new(BundleVerifier { webpki, bundle });
    Ok(builder.dangerous().with_custom_certificate_verifier(verifier).with_no_client_auth())
}

/// Verifies as rustls does, and also takes a certificate that is itself in the bundle, whoever signed it, and though it
/// calls itself an authority, as those of `openssl req -x509` do: whoever has its key could sign any other with it.
#[derive(Debug)]
struct BundleVerifier {
    webpki: Arc<WebPkiServerVerifier>,
    bundle: Vec<CertificateDer<'static>>,
}

impl ServerCertVerifier for BundleVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        match self.webpki.verify_server_cert(end_entity, intermediates, server_name, ocsp_response, now) {
            // Its dates were looked at before that, its names were not.
            Err(error) if is_about_issuer(&error) && self.bundle.iter().any(|own| own == end_entity) => {
                rustls::client::verify_server_name(&ParsedCertificate::try_from(end_entity)?, server_name)?;
                Ok(ServerCertVerified::assertion())
            }
            outcome => outcome,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.webpki.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.webpki.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.webpki.supported_verify_schemes()
    }
}

/// Whether a certificate was refused because nobody who is known signed it, because it may sign others, or for the way
/// it was signed, such as with SHA-1: where it is trusted itself, nothing rests on its signature.
#[allow(deprecated, reason = "rustls still gives the variant without context")]
fn is_about_issuer(error: &rustls::Error) -> bool {
    match error {
        rustls::Error::InvalidCertificate(
            CertificateError::UnknownIssuer
            | CertificateError::UnsupportedSignatureAlgorithm
            | CertificateError::UnsupportedSignatureAlgorithmContext { .. }
            | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. },
        ) => true,
        // webpki's own error lies within, and webpki is no dependency of ours.
        rustls::Error::InvalidCertificate(CertificateError::Other(cause)) => cause.to_string() == "CaUsedAsEndEntity",
        _ => false,
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn a_proxy_stands_before_what_the_environment_says_and_never_before_the_own_link() {
        let proxies = Matcher::builder().all("http://proxy.example:3128").no("10.0.0.0/8,.corp.example").build();
        let has_proxy = |to: &str| proxy_to(&proxies, &to.parse().unwrap()).is_some();
        for to in ["https://s3.example/b", "http://s3.example:9000/b", "https://192.0.2.1"] {
            assert!(has_proxy(to), "{to}");
        }
        for to in [
            "https://10.1.2.3",
            "https://s3.corp.example",
            "http://169.254.169.254/latest",
            "http://[fd00:ec2::254]/",
            "http://metadata.google.internal/computeMetadata",
        ] {
            assert!(!has_proxy(to), "{to}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn what_moves_goes_on_and_what_does_not_is_given_up() {
        let (patience, movement) = (Some(Duration::from_secs(60)), RequestProgress::begin());
        let moving = async {
            for _ in 0..20 {
                tokio::time::sleep(Duration::from_secs(30)).await;
                movement.note();
            }
        };
        movement.watch(moving, patience).await.unwrap();
        assert_eq!(movement.begun.elapsed().as_secs(), 600);
        let silent = RequestProgress::begin();
        let given_up = silent.watch(std::future::pending::<()>(), patience).await.unwrap_err();
        assert_eq!((silent.begun.elapsed().as_secs(), given_up.0.as_secs()), (60, 60));
    }
}
