//! How long the API is away for those who use it: each API server is asked for an object ten times a second, on a
//! connection that is kept as long as it lives.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use http::Request;
use kube::Client;
use lifeboat_e2e::api::admin_config;
use lifeboat_testbed::Testbed;
use tokio::sync::Barrier;
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, timeout};
use tokio_util::sync::CancellationToken;

/// How often each is asked.
const EVERY: Duration = Duration::from_millis(100);
/// What comes later is no answer.
const ANSWERS_WITHIN: Duration = Duration::from_secs(1);
/// Within which an API server that is ready answers.
const READY_ANSWERS_WITHIN: Duration = Duration::from_secs(30);

/// Clients of all API servers, at work until they are dropped.
pub struct ApiClients {
    asking: JoinSet<Vec<Duration>>,
    stop: CancellationToken,
}

impl ApiClients {
    /// Begins to ask, and returns once all have answered: a silence that begins before the first answer would not be
    /// seen.
    pub async fn start(bed: &Testbed) -> Result<Self> {
        let (mut asking, stop, begun) = (JoinSet::new(), CancellationToken::new(), Instant::now());
        let all_answered = Arc::new(Barrier::new(bed.nodes().len() + 1));
        for node in bed.nodes() {
            let mut config = admin_config(bed).await?;
            config.cluster_url = format!("https://{}:6443", node.ip).parse()?;
            config.default_retry = false;
            asking.spawn(ask(Client::try_from(config)?, begun, all_answered.clone(), stop.clone()));
        }
        let answered = timeout(READY_ANSWERS_WITHIN, all_answered.wait()).await;
        answered.context("an API server that is ready does not answer")?;
        Ok(Self { asking, stop })
    }

    /// Seconds from the first API server that fell silent until the last answered again. All are ready by now.
    pub async fn silence(mut self) -> Result<f64> {
        self.stop.cancel();
        let mut answers = Vec::new();
        loop {
            let ended = timeout(READY_ANSWERS_WITHIN, self.asking.join_next()).await;
            let Some(ended) = ended.context("an API server that is ready does not answer")? else { break };
            answers.push(ended?);
        }
        let silence = silence_of(&answers).context("an API server answered only once")?;
        Ok(silence.as_secs_f64())
    }
}

/// When one API server answered; ends with its first answer after `stop`.
async fn ask(client: Client, begun: Instant, all_answered: Arc<Barrier>, stop: CancellationToken) -> Vec<Duration> {
    let mut answers = Vec::new();
    let mut ticks = tokio::time::interval(EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let is_last = stop.is_cancelled();
        if !serves(&client).await {
            continue;
        }
        answers.push(begun.elapsed());
        if answers.len() == 1 {
            all_answered.wait().await;
        }
        if is_last {
            return answers;
        }
    }
}

/// Reads an object that etcd alone knows.
async fn serves(client: &Client) -> bool {
    let Ok(request) = Request::get("/api/v1/namespaces/default").body(Vec::new()) else { return false };
    matches!(timeout(ANSWERS_WITHIN, client.request_text(request)).await, Ok(Ok(_)))
}

/// From the beginning of the first silence to the end of the last; each server's silence is its longest.
fn silence_of(servers: &[Vec<Duration>]) -> Option<Duration> {
    let longest = |answers: &Vec<Duration>| {
        let pauses = answers.iter().zip(answers.iter().skip(1));
        pauses.max_by_key(|(from, to)| **to - **from).map(|(from, to)| (*from, *to))
    };
    let silences = servers.iter().map(longest).collect::<Option<Vec<_>>>()?;
    let first = silences.iter().map(|(from, _)| *from).min()?;
    let last = silences.iter().map(|(_, to)| *to).max()?;
    Some(last - first)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_api_is_away_from_the_first_that_falls_silent_to_the_last_that_answers_again() {
        let at = |seconds: &[u64]| seconds.iter().copied().map(Duration::from_secs).collect::<Vec<_>>();
        let servers = [at(&[1, 2, 5, 6, 15, 16]), at(&[1, 2, 3, 4, 12, 13]), at(&[3, 7, 17, 18])];
        assert_eq!(silence_of(&servers), Some(Duration::from_secs(13)));
        assert_eq!(silence_of(&[at(&[1, 2]), at(&[1])]), None);
        assert_eq!(silence_of(&[]), None);
    }
}
