//! Whether this master's API server answers. Network; shows no credentials, and trusts nothing that it hears.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use crate::data_volume::exclusive_access::find_listening_address;
use crate::waits::{ANSWERS_WITHIN, LOOK_OFTEN};
use http::{Request, StatusCode};
use kube::{Client, Config};
use tracing::instrument::WithSubscriber;
use tracing::subscriber::NoSubscriber;

pub async fn wait_ready(address: SocketAddr, patience: Duration) -> bool {
    let begun = Instant::now();
    let Some(client) = client_of(address) else { return false };
    // Not before it listens: every call that finds nobody would be logged as an error.
    while find_listening_address(&[address]).is_none() || !is_ready(&client).await {
        if begun.elapsed() > patience {
            return false;
        }
        tokio::time::sleep(LOOK_OFTEN).await;
    }
    true
}

fn client_of(address: SocketAddr) -> Option<Client> {
    let mut config = Config::new(format!("https://{address}").parse().ok()?);
    // The certificate need not name this address, and nothing is told to whoever answers.
    config.accept_invalid_certs = true;
    Client::try_from(config).ok()
}

async fn is_ready(client: &Client) -> bool {
    let Ok(request) = Request::get("/readyz").body(Vec::new()) else { return false };
    // The client warns of every certificate that it does not check, which here is nothing that people can mend.
    let answer = client.request_text(request).with_subscriber(NoSubscriber::default());
    match tokio::time::timeout(ANSWERS_WITHIN, answer).await {
        Ok(Ok(_)) => true,
        // Where strangers may not ask, the refusal is the answer: it takes an API server that has read from etcd who
        // may.
        Ok(Err(kube::Error::Api(status))) => {
            [StatusCode::UNAUTHORIZED, StatusCode::FORBIDDEN].iter().any(|code| code.as_u16() == status.code)
        }
        Ok(Err(_)) | Err(_) => false,
    }
}
