//! Waiting for conditions with deadlines; never a sleep in place of a condition.

use std::fmt::Debug;
use std::future::Future;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};

const SHORTEST_PAUSE: Duration = Duration::from_millis(250);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// Looks until `probe` gives `Ok(Some(value))`; after `limit` fails with the last thing it said.
pub async fn eventually<T, E, F, Fut>(what: &str, limit: Duration, mut probe: F) -> Result<T>
where
    E: Debug,
    F: FnMut() -> Fut,
    Fut: Future<Output = Result<Option<T>, E>>,
{
    let start = Instant::now();
    loop {
        let asked = Instant::now();
        let last = match probe().await {
            Ok(Some(value)) => return Ok(value),
            Ok(None) => "the condition does not hold".to_owned(),
            Err(error) => format!("{error:?}"),
        };
        if start.elapsed() > limit {
            bail!("waited {limit:?} for {what}: {last}");
        }
        // A probe that starts a command must leave most of the processor to what it waits for.
        tokio::time::sleep((5 * asked.elapsed()).clamp(SHORTEST_PAUSE, LONGEST_PAUSE)).await;
    }
}
