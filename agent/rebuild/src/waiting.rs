//! Waits for what the kubelet starts.

use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

use crate::error::RebuildError;

/// kubeadm gives a control plane four minutes; etcd reads a large database before it serves.
const PATIENCE: Duration = Duration::from_secs(300);
/// Long enough to defragment a database.
const ONE_TRY: Duration = Duration::from_secs(120);
const PAUSE: Duration = Duration::from_millis(500);

/// Tries until it succeeds; the error is that of the last try.
pub async fn wait_for<T>(what: &str, attempt: impl AsyncFn() -> Result<T, RebuildError>) -> Result<T, RebuildError> {
    let deadline = Instant::now() + PATIENCE;
    loop {
        match timeout(ONE_TRY, attempt()).await.unwrap_or_else(|_| Err(RebuildError::failed("no response"))) {
            Ok(found) => return Ok(found),
            Err(_) if Instant::now() < deadline => sleep(PAUSE).await,
            Err(error) => {
                return Err(RebuildError::Failed(format!(
                    "timed out after {} minutes waiting for {what}: {error}. Check `journalctl -u kubelet` and the \
                     logs in /var/log/pods",
                    PATIENCE.as_secs() / 60
                )));
            }
        }
    }
}
