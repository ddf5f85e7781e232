//! Waiting for a condition under a deadline; the only sleep of the crate beside the supervisor's tick.

use std::future::Future;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};

const SHORTEST_PAUSE: Duration = Duration::from_millis(100);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);
/// A process that logs the same error again and again also looks like progress.
const MOST_WAITS: u64 = 10;

/// Asks until the answer is yes.
///
/// # Errors
/// After `limit`: what was waited for, and the last error the question gave. An error of a single question is not one
/// of the wait.
pub async fn wait_for<F, Fut>(what: &str, limit: Duration, mut question: F) -> Result<()>
where
    F: FnMut() -> Fut,
    Fut: Future<Output = Result<bool>>,
{
    let begun = Instant::now();
    let mut last = None;
    loop {
        let asked = Instant::now();
        match tokio::time::timeout(limit.saturating_sub(begun.elapsed()), question()).await {
            Ok(Ok(true)) => return Ok(()),
            Ok(Ok(false)) => {}
            Ok(Err(error)) => last = Some(error),
            Err(_elapsed) => {}
        }
        if begun.elapsed() >= limit {
            let message = format!("not within {limit:?}: {what}");
            return match last {
                Some(error) => Err(error).context(message),
                None => bail!(message),
            };
        }
        // A question that starts kubectl must leave most of the processor to what it waits for.
        tokio::time::sleep((3 * asked.elapsed()).clamp(SHORTEST_PAUSE, LONGEST_PAUSE)).await;
    }
}

/// Repeats a wait that has failed as long as `progress` has changed during it; `None` means that there is no hope.
pub(crate) async fn while_progressing<T, Waiting>(
    progress: impl Fn() -> Option<u64>,
    wait: impl Fn() -> Waiting,
) -> Result<T>
where
    Waiting: Future<Output = Result<T>>,
{
    for _ in 1..MOST_WAITS {
        let before = progress();
        match wait().await {
            Err(error) if progress().is_some_and(|now| Some(now) != before) => {
                tracing::info!(%error, "still starting");
            }
            result => return result,
        }
    }
    wait().await
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    /// How often a wait that never succeeds is made, given the progress after so many waits.
    async fn waits_made(progress: impl Fn(u64) -> Option<u64>) -> u64 {
        let waits = Cell::new(0);
        let in_vain = || async {
            waits.set(waits.get() + 1);
            Err::<(), _>(anyhow::anyhow!("not ready"))
        };
        while_progressing(|| progress(waits.get()), in_vain).await.expect_err("it never succeeds");
        waits.get()
    }

    #[tokio::test]
    async fn a_wait_is_repeated_only_while_there_is_progress() {
        assert_eq!(waits_made(|waits| Some(waits.min(3))).await, 4);
        assert_eq!(waits_made(|waits| (waits == 0).then_some(0)).await, 1);
        assert_eq!(waits_made(Some).await, MOST_WAITS);
    }

    #[tokio::test]
    async fn a_wait_ends_with_the_first_yes_and_outlives_errors() {
        let mut asked = 0;
        wait_for("third time", Duration::from_secs(5), || {
            asked += 1;
            let answer = if asked == 1 { Err(anyhow::anyhow!("not yet there")) } else { Ok(asked == 3) };
            async move { answer }
        })
        .await
        .expect("the third answer is yes");
        assert_eq!(asked, 3);
    }

    #[tokio::test]
    async fn a_wait_in_vain_names_what_it_waited_for_and_why() {
        let error = wait_for("godot", Duration::from_millis(1), || async { Err(anyhow::anyhow!("still on the road")) })
            .await
            .expect_err("never comes");
        assert!(format!("{error:#}").contains("godot") && format!("{error:#}").contains("still on the road"));
    }

    #[tokio::test]
    async fn a_question_that_hangs_does_not_outlast_the_deadline() {
        let begun = Instant::now();
        assert!(wait_for("x", Duration::from_millis(50), std::future::pending).await.is_err());
        assert!(begun.elapsed() < Duration::from_secs(5));
    }
}
