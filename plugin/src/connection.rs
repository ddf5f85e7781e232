//! The way to the API server, as kubectl would go it: by the kubeconfig, and by the proxy that this or the environment
//! names. Speaks to nobody yet.

mod kubeconfig;
mod watchdog;

use std::env;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use http::Uri;
use hyper::rt::{Read, Write};
use hyper_timeout::TimeoutConnector;
use hyper_util::client::legacy::connect::proxy::{SocksV5, Tunnel};
use hyper_util::client::legacy::connect::{Connection, HttpConnector as TcpConnector};
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use hyper_util::rt::TokioExecutor;
use kube::client::{Body, ConfigExt};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};
use tokio::sync::OnceCell;
use tower::{Service, ServiceBuilder, service_fn};

use crate::cli::ConnectionArguments;
use crate::failure::{CommandFailure, with_causes};
use kubeconfig::load_kubeconfig;
pub use kubeconfig::read_kubeconfig;
use watchdog::{FIRST_RESPONSE, Watchdog};

/// Longest wait for a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Longest silence of a server that was asked something.
const READ_TIMEOUT: Duration = Duration::from_secs(60);

/// What a kubeconfig says of the way to a cluster.
#[derive(Clone)]
struct ClusterRoute {
    config: Config,
    /// The `proxy-url` of the cluster.
    proxy: Option<String>,
}

/// Lets the steps of one command share a connection: a kubeconfig in a pipe can be read only once, and a credential
/// plugin may be slow or interactive.
#[derive(Clone, Default)]
pub struct ConnectionCache {
    route: Arc<OnceCell<ClusterRoute>>,
    client: Arc<OnceCell<(Client, String)>>,
}

impl std::fmt::Debug for ConnectionCache {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("ConnectionCache")
    }
}

/// A client, and the namespace of the context.
pub async fn connect(arguments: &ConnectionArguments) -> Result<(Client, String), CommandFailure> {
    let first_response = arguments.request_timeout.unwrap_or(FIRST_RESPONSE);
    let connect = async || route(arguments).await?.connect(Some(READ_TIMEOUT), Some(first_response));
    arguments.cache.client.get_or_try_init(connect).await.cloned()
}

/// A client whose connections may be silent for as long as they like.
pub async fn connect_for_long(arguments: &ConnectionArguments) -> Result<Client, CommandFailure> {
    route(arguments).await?.connect(None, None).map(|(client, _)| client)
}

/// A client by the current context of a kubeconfig that was read.
pub async fn connect_by(kubeconfig: Kubeconfig) -> Result<Client, CommandFailure> {
    route_of(kubeconfig, None).await?.connect(Some(READ_TIMEOUT), None).map(|(client, _)| client)
}

async fn route(arguments: &ConnectionArguments) -> Result<ClusterRoute, CommandFailure> {
    arguments.cache.route.get_or_try_init(|| read_route(arguments)).await.cloned()
}

async fn read_route(arguments: &ConnectionArguments) -> Result<ClusterRoute, CommandFailure> {
    let ConnectionArguments { context, kubeconfig, .. } = arguments;
    match load_kubeconfig(kubeconfig.as_deref()) {
        Ok(kubeconfig) => route_of(kubeconfig, context.clone()).await,
        // In a pod there is a service account instead.
        Err(error) if kubeconfig.is_none() && context.is_none() => {
            let config = Config::incluster().map_err(|_no_pod| unusable(&error))?;
            Ok(ClusterRoute { config, proxy: None })
        }
        Err(error) => Err(unusable(&error)),
    }
}

async fn route_of(kubeconfig: Kubeconfig, context: Option<String>) -> Result<ClusterRoute, CommandFailure> {
    let proxy = proxy_of_cluster(&kubeconfig, context.as_deref());
    let options = KubeConfigOptions { context, ..KubeConfigOptions::default() };
    let config =
        Config::from_custom_kubeconfig(kubeconfig, &options).await.map_err(|error| unusable(&with_causes(&error)))?;
    Ok(ClusterRoute { config, proxy })
}

fn unusable(error: &str) -> CommandFailure {
    CommandFailure::NotDone(format!("cannot load the kubeconfig: {error}"))
}

impl ClusterRoute {
    /// With `first_response`, the client gives up after that time on a server that is down.
    fn connect(
        self,
        read_timeout: Option<Duration>,
        first_response: Option<Duration>,
    ) -> Result<(Client, String), CommandFailure> {
        let Self { mut config, proxy } = self;
        config.connect_timeout = Some(CONNECT_TIMEOUT.max(first_response.unwrap_or_default()));
        config.read_timeout = read_timeout;
        config.reset_reader_on_write = true;
        let proxy = choose_proxy(proxy.as_deref(), &proxies_of_environment(), &config.cluster_url)?;
        let namespace = config.default_namespace.clone();
        let client = client(config, proxy.as_ref(), first_response)
            .map_err(|error| CommandFailure::NotDone(with_causes(&error)))?;
        Ok((client, namespace))
    }
}

/// The `proxy-url` of a context's cluster.
fn proxy_of_cluster(kubeconfig: &Kubeconfig, context: Option<&str>) -> Option<String> {
    let name = context.or(kubeconfig.current_context.as_deref());
    let context = kubeconfig.contexts.iter().find(|context| Some(context.name.as_str()) == name)?;
    let cluster = &context.context.as_ref()?.cluster;
    let cluster = kubeconfig.clusters.iter().find(|known| known.name == *cluster)?;
    cluster.cluster.as_ref()?.proxy_url.clone().filter(|url| !url.is_empty())
}

/// Those that kubectl reads, which does not know `ALL_PROXY`.
fn proxies_of_environment() -> Matcher {
    let read = |name: &str| env::var(name).or_else(|_| env::var(name.to_lowercase())).unwrap_or_default();
    Matcher::builder().https(read("HTTPS_PROXY")).http(read("HTTP_PROXY")).no(read("NO_PROXY")).build()
}

/// The proxy before a server. As with kubectl, that of the kubeconfig stands before every server, and that of the
/// environment not before this machine itself, where a cluster of kind has its API server.
fn choose_proxy(named: Option<&str>, environment: &Matcher, server: &Uri) -> Result<Option<Intercept>, CommandFailure> {
    if let Some(url) = named {
        let proxy = Matcher::builder().all(url).build().intercept(server);
        let is_known =
            proxy.as_ref().is_some_and(|proxy| !proxy.uri().scheme_str().unwrap_or("").starts_with("socks4"));
        return if is_known {
            Ok(proxy)
        } else {
            // Not repeated: it may hold a password.
            let words = "the proxy-url in the kubeconfig must start with http://, https:// or socks5://";
            Err(CommandFailure::NotDone(words.to_owned()))
        };
    }
    let host = server.host().unwrap_or_default().trim_matches(['[', ']']);
    let is_here = host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback());
    Ok(if is_here { None } else { environment.intercept(server) })
}

/// A client that goes through a proxy, or straight.
fn client(config: Config, proxy: Option<&Intercept>, first_response: Option<Duration>) -> kube::Result<Client> {
    let mut tcp = TcpConnector::new();
    tcp.enforce_http(false);
    let Some(proxy) = proxy else { return client_over(tcp, config, first_response) };
    let address = proxy.uri().clone();
    if address.scheme_str().is_some_and(|scheme| scheme.starts_with("socks5")) {
        let mut socks = SocksV5::new(address, tcp);
        if let Some((user, password)) = proxy.raw_auth() {
            socks = socks.with_auth(user.to_owned(), password.to_owned());
        }
        return client_over(socks, config, first_response);
    }
    let mut tunnel = Tunnel::new(address, config.rustls_https_connector_with_connector(tcp)?);
    if let Some(password) = proxy.basic_auth() {
        tunnel = tunnel.with_auth(password.clone());
    }
    client_over(tunnel, config, first_response)
}

/// A client by these connections. That of kube itself reads the proxy of the environment, and fails at entries of
/// `NO_PROXY` that others pass over.
fn client_over<C>(connector: C, config: Config, first_response: Option<Duration>) -> kube::Result<Client>
where
    C: Service<Uri> + Clone + Send + Sync + 'static,
    C::Response: Connection + Read + Write + Send + Unpin + 'static,
    C::Future: Send + 'static,
    C::Error: std::error::Error + Send + Sync + 'static,
{
    let mut timed = TimeoutConnector::new(config.rustls_https_connector_with_connector(connector)?);
    timed.set_connect_timeout(config.connect_timeout);
    timed.set_read_timeout(config.read_timeout);
    timed.set_reset_reader_on_write(config.reset_reader_on_write);
    let http: hyper_util::client::legacy::Client<_, Body> =
        hyper_util::client::legacy::Client::builder(TokioExecutor::new()).build(timed);
    let watchdog = Watchdog::new(&config.cluster_url, first_response);
    let service = ServiceBuilder::new()
        .layer(config.base_uri_layer())
        .option_layer(config.auth_layer()?)
        .layer(config.extra_headers_layer()?)
        .service(service_fn(move |request| watchdog.clone().send(http.clone(), request)));
    Ok(Client::new(service, config.default_namespace))
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
    use tokio::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn the_proxy_is_that_of_the_context_s_cluster() {
        let kubeconfig = Kubeconfig::from_yaml(
            "{current-context: far, contexts: [{name: far, context: {cluster: a}}, {name: near, context: {cluster: \
             b}}], clusters: [{name: a, cluster: {server: 'https://a', proxy-url: 'http://proxy:3128'}}, {name: b, \
             cluster: {server: 'https://b'}}]}",
        )
        .unwrap();
        assert_eq!(proxy_of_cluster(&kubeconfig, None).as_deref(), Some("http://proxy:3128"));
        assert_eq!(proxy_of_cluster(&kubeconfig, Some("near")), None);
    }

    #[test]
    fn proxies_are_chosen_as_kubectl_does() {
        let environment = Matcher::builder().https("http://company:3128").no("10.0.0.0/8,.example.net,").build();
        let chosen = |named, server: &str| {
            let proxy = choose_proxy(named, &environment, &server.parse().unwrap()).ok()?;
            Some(proxy.map_or_else(|| "none".to_owned(), |proxy| proxy.uri().to_string()))
        };
        for (named, server, expected) in [
            (None, "https://api.example.org:6443", Some("http://company:3128/")),
            (None, "https://10.1.2.3:6443", Some("none")),
            (None, "https://api.example.net", Some("none")),
            (None, "https://127.0.0.1:34567", Some("none")),
            (None, "https://[::1]:34567", Some("none")),
            (None, "https://localhost:34567", Some("none")),
            (Some("socks5://jump:1080"), "https://10.1.2.3:6443", Some("socks5://jump:1080/")),
            (Some("jump:3128"), "https://127.0.0.1:6443", Some("http://jump:3128/")),
            (Some("socks4://jump:1080"), "https://10.1.2.3", None),
            (Some("ftp://jump"), "https://10.1.2.3", None),
        ] {
            assert_eq!(chosen(named, server).as_deref(), expected, "{named:?} {server}");
        }
    }

    async fn head_of_request(stream: &mut BufReader<TcpStream>) -> String {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            assert_ne!(stream.read_line(&mut head).await.unwrap(), 0, "{head}");
        }
        head
    }

    #[tokio::test]
    async fn requests_go_through_a_proxy_that_wants_a_password() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://jo:pa%40ss@{}", listener.local_addr().unwrap());
        let proxy = tokio::spawn(async move {
            let mut stream = BufReader::new(listener.accept().await.unwrap().0);
            let asked = head_of_request(&mut stream).await;
            stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await.unwrap();
            head_of_request(&mut stream).await;
            let version = r#"{"major":"1","minor":"35","gitVersion":"v1.35.4","gitCommit":"","gitTreeState":"",
                "buildDate":"","goVersion":"","compiler":"","platform":""}"#;
            let answer = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{version}", version.len());
            stream.write_all(answer.as_bytes()).await.unwrap();
            asked
        });
        // No TLS, so that the proxy can answer for the server.
        let server = Uri::from_static("http://api.example.org:8080");
        let chosen = choose_proxy(Some(&url), &Matcher::builder().build(), &server).unwrap();
        let version = client(Config::new(server), chosen.as_ref(), None).unwrap().apiserver_version().await.unwrap();
        assert_eq!(version.git_version, "v1.35.4");
        let asked = proxy.await.unwrap();
        assert!(asked.starts_with("CONNECT api.example.org:8080 "), "{asked}");
        // jo:pa@ss
        assert!(
            asked.to_lowercase().contains("proxy-authorization: basic ") && asked.contains("am86cGFAc3M="),
            "{asked}"
        );
    }
}
