//! Tells an API server that is down from one that is slow, so that a command gives up within seconds on the first and
//! waits for the second.
//!
//! If the first request is not answered at once, `/readyz` is requested as well. The server is down if neither gets a
//! response in time, or if it reports that it cannot reach etcd: without quorum it accepts requests and lets them hang.
//! Once it has served an object, the watchdog does nothing.

use std::future::poll_fn;
use std::pin::Pin;
use std::time::Duration;

use http::header::AUTHORIZATION;
use http::{HeaderValue, Method, Request, Response, Uri};
use hyper::body::{Body as _, Incoming};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::Connect;
use kube::client::Body;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until};
use tower::BoxError;

/// Leaves time to start and to report within five seconds.
pub const FIRST_RESPONSE: Duration = Duration::from_secs(4);
/// Most first requests are answered sooner, and need no probe.
const PROBE_DELAY: Duration = Duration::from_millis(250);
const MAX_PROBE_BYTES: usize = 64 << 10;

/// What is known about the server. It only moves down this list.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Liveness {
    NotAsked,
    Silent,
    /// It has responded, but perhaps without etcd.
    Responding,
    Down(String),
    Working,
}

#[derive(Clone)]
pub struct Watchdog {
    liveness: watch::Sender<Liveness>,
    probe_url: String,
    timeout: Duration,
}

impl Watchdog {
    /// Without a `timeout`, requests pass unwatched.
    pub fn new(server: &Uri, timeout: Option<Duration>) -> Self {
        // Each of the two checks of etcd takes two seconds to fail, and one is enough.
        let probe_url = format!("{}/readyz?exclude=etcd-readiness", server.to_string().trim_end_matches('/'));
        let liveness = watch::Sender::new(if timeout.is_some() { Liveness::NotAsked } else { Liveness::Working });
        Self { liveness, probe_url, timeout: timeout.unwrap_or_default() }
    }

    /// `request` already has its credentials, so the time that a credential plugin takes is not counted.
    pub async fn send<C>(self, http: Client<C, Body>, request: Request<Body>) -> Result<Response<Incoming>, BoxError>
    where
        C: Connect + Clone + Send + Sync + 'static,
    {
        if self.advance(Liveness::Silent) {
            tokio::spawn(self.clone().decide(http.clone(), request.headers().get(AUTHORIZATION).cloned()));
        }
        let needs_etcd = request.method() == Method::GET && is_resource_path(request.uri().path());
        let response = tokio::select! {
            biased;
            Some(reason) = self.down() => return Err(reason.into()),
            response = http.request(request) => response?,
        };
        let is_working = needs_etcd && response.status().is_success();
        self.advance(if is_working { Liveness::Working } else { Liveness::Responding });
        Ok(response)
    }

    fn advance(&self, next: Liveness) -> bool {
        self.liveness.send_if_modified(|liveness| {
            let is_news = next > *liveness;
            if is_news {
                *liveness = next;
            }
            is_news
        })
    }

    fn is(&self, liveness: &Liveness) -> bool {
        *self.liveness.borrow() == *liveness
    }

    /// Waits for the decision, and returns the reason if the server is down.
    async fn down(&self) -> Option<String> {
        let mut liveness = self.liveness.subscribe();
        let decided = liveness.wait_for(|liveness| *liveness > Liveness::Responding).await.ok()?;
        if let Liveness::Down(reason) = &*decided { Some(reason.clone()) } else { None }
    }

    async fn decide<C>(self, http: Client<C, Body>, credentials: Option<HeaderValue>)
    where
        C: Connect + Clone + Send + Sync + 'static,
    {
        let deadline = Instant::now() + self.timeout;
        sleep(PROBE_DELAY).await;
        if self.is(&Liveness::Working) {
            return;
        }
        let silence = async {
            sleep_until(deadline).await;
            if self.is(&Liveness::Silent) {
                let seconds = self.timeout.as_secs();
                self.advance(Liveness::Down(format!("no response within {seconds} s{SLOW_HINT}")));
            }
        };
        let probe = async {
            let Some(report) = self.probe(&http, credentials).await else { return };
            if report.lines().any(|line| line.starts_with("[-]etcd ")) {
                self.advance(Liveness::Responding);
                // The request may still be served, for example after an election.
                sleep_until(deadline).await;
                self.advance(Liveness::Down(format!("it is running, but etcd does not respond to it{SLOW_HINT}")));
            } else {
                self.advance(Liveness::Working);
            }
        };
        tokio::join!(silence, probe);
    }

    async fn probe<C>(&self, http: &Client<C, Body>, credentials: Option<HeaderValue>) -> Option<String>
    where
        C: Connect + Clone + Send + Sync + 'static,
    {
        let mut request = Request::get(self.probe_url.as_str()).body(Body::empty()).ok()?;
        if let Some(credentials) = credentials {
            request.headers_mut().insert(AUTHORIZATION, credentials);
        }
        let (mut body, mut report) = (http.request(request).await.ok()?.into_body(), Vec::new());
        while report.len() < MAX_PROBE_BYTES
            && let Some(Ok(frame)) = poll_fn(|context| Pin::new(&mut body).poll_frame(context)).await
        {
            report.extend(frame.into_data().unwrap_or_default());
        }
        Some(String::from_utf8_lossy(&report).into_owned())
    }
}

const SLOW_HINT: &str = " (if it is only slow, add --request-timeout 1m)";

/// Whether a path names objects. `/version` and discovery are served without etcd.
fn is_resource_path(path: &str) -> bool {
    let mut segments = path.split('/').skip_while(|segment| !["api", "apis"].contains(segment));
    let group_and_version = if segments.next() == Some("api") { 1 } else { 2 };
    segments.nth(group_and_version).is_some_and(|resource| !resource.is_empty())
}

#[cfg(test)]
mod tests {
    use hyper_util::rt::TokioExecutor;
    use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
    use tokio::net::TcpListener;

    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(2);

    /// Lists pods from a server that answers `/readyz` with `report`, and the list after `delay`. `None` is never.
    async fn list_from(report: Option<&'static str>, delay: Option<Duration>) -> Result<u16, String> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let server = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(async move {
            loop {
                let mut stream = BufReader::new(listener.accept().await.unwrap().0);
                tokio::spawn(async move {
                    let mut head = String::new();
                    while stream.read_line(&mut head).await.unwrap() > 2 {}
                    let is_probe = head.starts_with("GET /readyz");
                    let answer = if is_probe { report.zip(Some(Duration::ZERO)) } else { Some("{}").zip(delay) };
                    if let Some((body, delay)) = answer {
                        sleep(delay).await;
                        let response = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{body}", body.len());
                        stream.write_all(response.as_bytes()).await.unwrap();
                    }
                    std::future::pending::<()>().await;
                });
            }
        });
        let request = Request::get(format!("{server}/api/v1/pods")).body(Body::empty()).unwrap();
        let watchdog = Watchdog::new(&server.parse().unwrap(), Some(TIMEOUT));
        let response = watchdog.send(Client::builder(TokioExecutor::new()).build_http(), request).await;
        response.map(|response| response.status().as_u16()).map_err(|error| error.to_string())
    }

    #[tokio::test]
    async fn a_slow_server_is_waited_for_and_one_that_is_silent_or_has_no_etcd_is_not() {
        let no_etcd = Some("[+]ping ok\n[-]etcd failed: reason withheld\nreadyz check failed\n");
        let (slow, silent, without_etcd, recovered) = tokio::join!(
            list_from(Some("ok"), Some(TIMEOUT + Duration::from_millis(500))),
            list_from(None, None),
            list_from(no_etcd, None),
            list_from(no_etcd, Some(PROBE_DELAY * 2)),
        );
        assert_eq!((slow, recovered), (Ok(200), Ok(200)));
        assert!(silent.unwrap_err().contains("no response"));
        assert!(without_etcd.unwrap_err().contains("etcd"));
    }

    #[test]
    fn discovery_does_not_show_that_etcd_works() {
        for path in ["/api/v1/pods", "/apis/apps/v1/deployments", "/k8s/clusters/c1/api/v1/nodes/a"] {
            assert!(is_resource_path(path), "{path}");
        }
        for path in ["/version", "/api", "/api/v1", "/apis/apps/v1", "/apis/apps/v1/"] {
            assert!(!is_resource_path(path), "{path}");
        }
    }
}
