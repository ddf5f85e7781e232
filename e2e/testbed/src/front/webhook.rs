//! A server of webhooks for the API server to call: a test says what it answers to each review.

use std::net::IpAddr;
use std::path::Path;

use anyhow::Result;
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::task::{JoinHandle, JoinSet};

use super::tls::{self, CertificateFiles};

/// Makes the `response` of an admission or conversion review from its `request`.
type ReviewAnswer = fn(&Value) -> Value;

/// Gone when dropped, with its connections.
#[derive(Debug)]
pub struct WebhookServer {
    /// The `clientConfig` that leads to it, as JSON.
    pub client_config: Value,
    serving: JoinHandle<()>,
}

impl Drop for WebhookServer {
    fn drop(&mut self) {
        self.serving.abort();
    }
}

impl WebhookServer {
    /// Listens on a free port of `host`, with a certificate of the CA in `dir`.
    pub(crate) async fn start(host: IpAddr, dir: &Path, answer: ReviewAnswer) -> Result<Self> {
        let listener = TcpListener::bind((host, 0)).await?;
        let address = listener.local_addr()?;
        let [cert, key] = ["crt", "key"].map(|suffix| dir.join(format!("webhook-{}.{suffix}", address.port())));
        let (ca, ca_key) = (dir.join("ca.crt"), dir.join("ca.key"));
        let own = CertificateFiles { cert: &cert, key: &key };
        tls::sign_server(CertificateFiles { cert: &ca, key: &ca_key }, host, own).await?;
        let acceptor = tls::acceptor(own, &["http/1.1"])?;
        let serving = tokio::spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((client, _)) = listener.accept().await {
                let accepting = acceptor.accept(client);
                connections.spawn(async move {
                    let (client, service) = (TokioIo::new(accepting.await?), service_fn(move |r| review(r, answer)));
                    anyhow::Ok(hyper::server::conn::http1::Builder::new().serve_connection(client, service).await?)
                });
            }
        });
        let bundle = tokio::process::Command::new("base64").arg("--wrap=0").arg(&ca).output().await?.stdout;
        let client_config = json!({"url": format!("https://{address}/"), "caBundle": String::from_utf8(bundle)?});
        Ok(Self { client_config, serving })
    }
}

async fn review(request: http::Request<Incoming>, answer: ReviewAnswer) -> Result<http::Response<Full<Bytes>>> {
    let asked: Value = serde_json::from_slice(&request.into_body().collect().await?.to_bytes())?;
    let mut response = answer(&asked["request"]);
    response["uid"] = asked["request"]["uid"].clone();
    let review = json!({"apiVersion": asked["apiVersion"], "kind": asked["kind"], "response": response});
    Ok(http::Response::builder().header("content-type", "application/json").body(Full::from(review.to_string()))?)
}
