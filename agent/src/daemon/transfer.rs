//! Serves `kubectl lifeboat backup verify` and `backup download`: checks the permit, starts `transfer-backup` on the
//! host, and relays its answers one at a time. It holds no lock that backups, rehearsals or opened backups need.

use std::io;
use std::time::Duration;

use lifeboat_cli::transfer::{TransferAnswer, TransferFrame, TransferKind, TransferRequest};
use tokio::io::{AsyncBufRead, AsyncRead, AsyncWrite};
use tokio::time::timeout;

use super::opening::BackupOpener;
use super::visitor::OpeningVisitor;

/// Verifications and downloads that one agent runs at the same time.
pub const MAX_TRANSFERS: usize = 2;
/// Enough for 8 GiB, the largest database that etcd recommends, at 400 KiB/s.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(6 * 3600);
/// A port-forward may drop what it has buffered when the agent closes first, so the plugin gets time to close.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(30);

impl BackupOpener {
    pub(super) async fn serve_transfer(&self, request: &TransferRequest, visitor: &mut OpeningVisitor) {
        let (backup, kind) = (&request.backup, request.kind);
        let last = match timeout(TRANSFER_TIMEOUT, self.transfer(request, visitor)).await {
            Ok(Ok(last)) => last,
            Ok(Err(error)) => return tracing::warn!(backup, ?kind, %error, "the plugin stopped receiving a backup"),
            Err(_elapsed) => return tracing::warn!(backup, ?kind, "the transfer of a backup exceeded its time limit"),
        };
        match &last {
            TransferAnswer::Refused { message } => {
                tracing::warn!(backup, ?kind, message, "a backup could not be verified or sent");
            }
            _ => tracing::info!(backup, ?kind, "finished the transfer of a backup"),
        }
        if visitor.tell(&last).await.is_ok() {
            let _ = timeout(CLOSE_TIMEOUT, visitor.left()).await;
        }
    }

    /// Returns the last answer, which is not sent yet. An error means that the connection is unusable. The process on
    /// the host is killed when this ends, however it ends.
    async fn transfer(&self, request: &TransferRequest, visitor: &mut OpeningVisitor) -> io::Result<TransferAnswer> {
        let refused = |message| Ok(TransferAnswer::Refused { message });
        let (backup, user) = match visitor.wait_for(self.check_permit(&request.backup, &request.key)).await? {
            Ok(permitted) => permitted,
            Err(message) => return refused(message),
        };
        let node = &self.node;
        let Ok(_turn) = self.transfers.try_acquire() else {
            return refused(format!(
                "the agent on {node} is already verifying or sending {MAX_TRANSFERS} backups: try again later, or \
                 choose another node with --node"
            ));
        };
        tracing::info!(backup = request.backup, user, kind = ?request.kind, "starting the transfer of a backup");
        let mut program = match visitor.wait_for(self.program.start_transfer(&backup, request)).await? {
            Ok(program) => program,
            Err(message) => return refused(message),
        };
        let (action, note) = match request.kind {
            TransferKind::Verify => ("Verify", format!("{user} verified this backup on {node}")),
            TransferKind::Download => ("Download", format!("{user} started to download this backup through {node}")),
        };
        if let Some(last) = relay(program.output(), visitor, self.record_access(&backup, action, note)).await? {
            return Ok(last);
        }
        let cause = visitor.wait_for(program.end()).await?.err();
        refused(format!(
            "reading the backup on {node} stopped early ({}): try again, or choose another node with --node",
            cause.as_deref().unwrap_or("the process exited without a result")
        ))
    }
}

/// Relays all answers but the last, which it returns; `None` if the process ends without one. `audit` runs before the
/// plugin receives anything of the backup's content.
async fn relay<S: AsyncRead + AsyncWrite + Unpin>(
    program: &mut (impl AsyncBufRead + Unpin),
    visitor: &mut OpeningVisitor<S>,
    audit: impl Future<Output = ()>,
) -> io::Result<Option<TransferAnswer>> {
    let mut audit = Some(audit);
    while let Ok(Some(frame)) = visitor.wait_for(TransferFrame::read(program)).await? {
        let reveals_content = matches!(frame.answer, TransferAnswer::Data { .. } | TransferAnswer::Verified { .. });
        if let Some(audit) = audit.take_if(|_| reveals_content) {
            audit.await;
        }
        if matches!(frame.answer, TransferAnswer::Verified { .. } | TransferAnswer::Refused { .. }) {
            return Ok(Some(frame.answer));
        }
        visitor.send(&frame.encode()?).await?;
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use tokio::io::{AsyncReadExt, BufReader, duplex};

    use super::*;

    /// Returns the result, what the plugin received, and whether the access was recorded.
    async fn relay_all(mut output: &[u8]) -> (Option<TransferAnswer>, Vec<u8>, bool) {
        let (agent, mut plugin) = duplex(4096);
        let is_recorded = Cell::new(false);
        let last = relay(&mut output, &mut OpeningVisitor::new(agent), async { is_recorded.set(true) }).await.unwrap();
        let mut received = Vec::new();
        plugin.read_to_end(&mut received).await.unwrap();
        (last, received, is_recorded.get())
    }

    #[tokio::test]
    async fn data_is_recorded_and_half_a_message_is_never_relayed() {
        let data = TransferFrame::with_data(b"snapshot").encode().unwrap();
        let output = [&data[..], &data[..data.len() - 1]].concat();
        assert_eq!(relay_all(&output).await, (None, data, true));
    }

    #[tokio::test]
    async fn a_refusal_before_any_data_is_not_recorded_as_an_access() {
        let refusal = TransferAnswer::Refused { message: "no key".to_owned() };
        let output = TransferFrame::from(refusal.clone()).encode().unwrap();
        assert_eq!(relay_all(&output).await, (Some(refusal), Vec::new(), false));
    }

    #[tokio::test]
    async fn a_plugin_that_leaves_is_noticed_while_the_process_is_silent() {
        let ((agent, plugin), (output, _process)) = (duplex(64), duplex(64));
        drop(plugin);
        let error = relay(&mut BufReader::new(output), &mut OpeningVisitor::new(agent), async {}).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::ConnectionAborted);
    }

    #[tokio::test(start_paused = true)]
    async fn a_plugin_that_stops_reading_is_disconnected() {
        let (agent, _plugin) = duplex(64);
        let output = TransferFrame::with_data(&[0; 1024]).encode().unwrap();
        let error = relay(&mut output.as_slice(), &mut OpeningVisitor::new(agent), async {}).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
    }
}
