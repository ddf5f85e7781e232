//! Reads an agent's answers to a verification or a download, and shows the progress.

use std::io;

use lifeboat_cli::progress::{ProgressMoment, ProgressPrinter, bar};
use lifeboat_cli::transfer::{TransferAnswer, TransferFrame, TransferKind, VerificationReport};
use lifeboat_crds::Quantity;
use tokio::io::AsyncBufRead;
use tokio::time::timeout;

use super::target::PartialDownload;
use crate::failure::CommandFailure;
use crate::opening::{SILENCE, lost};

pub struct TransferReceiver<R> {
    agent: R,
    /// Size of the snapshot according to its manifest.
    size_bytes: u64,
    moment: ProgressMoment,
    progress: ProgressPrinter,
}

impl<R: AsyncBufRead + Unpin> TransferReceiver<R> {
    /// Waits until the agent has accepted the permit and the backup's manifest.
    pub async fn start(agent: R, node: &str, backup: &str, kind: TransferKind) -> Result<Self, CommandFailure> {
        let moment = ProgressMoment::of(format!("the agent on {node} is looking up {backup}"));
        let mut receiver = Self { agent, size_bytes: 0, moment, progress: ProgressPrinter::new() };
        receiver.progress.show(&receiver.moment);
        receiver.size_bytes = match receiver.next_frame().await?.map(|frame| frame.answer) {
            Some(TransferAnswer::Started { size_bytes }) => size_bytes,
            Some(_) => return Err(unexpected()),
            // This is how release 0.2 answers a request that it does not know.
            None => {
                return Err(CommandFailure::NotDone(format!(
                    "the agent on {node} closed the connection without a response. If it is older than 0.3.0, \
                     upgrade it. Otherwise try again, or choose another node with --node"
                )));
            }
        };
        let size = Quantity::human(receiver.size_bytes);
        receiver.moment = ProgressMoment::of(match kind {
            TransferKind::Verify => format!("verifying {backup} ({size}) on {node}"),
            TransferKind::Download => format!("downloading {backup} ({size}) through {node}"),
        });
        receiver.progress.show(&receiver.moment);
        Ok(receiver)
    }

    /// Receives everything up to the agent's report. The snapshot goes to `file`.
    pub async fn receive(
        mut self,
        mut file: Option<&mut PartialDownload>,
    ) -> Result<VerificationReport, CommandFailure> {
        loop {
            let frame = self.next_frame().await?.ok_or_else(|| lost("closed before the backup was verified"))?;
            match (frame.answer, &mut file) {
                (TransferAnswer::Verified { report }, _) => return Ok(report),
                (TransferAnswer::Data { .. }, Some(file)) => {
                    // A damaged archive must not fill the disk.
                    if file.size() + frame.data.len() as u64 > self.size_bytes {
                        return Err(CommandFailure::NotDone(format!(
                            "the snapshot is larger than the {} bytes that its manifest.json specifies. This backup \
                             cannot be trusted: run `kubectl lifeboat backup list` to choose another backup",
                            self.size_bytes
                        )));
                    }
                    file.write(&frame.data).await?;
                    self.show(file.size(), self.size_bytes);
                }
                (TransferAnswer::Manifest { text }, Some(file)) => file.manifest = Some(text),
                (TransferAnswer::Progress { done_bytes, total_bytes }, None) => self.show(done_bytes, total_bytes),
                (TransferAnswer::Progress { .. }, Some(_)) => {}
                _ => return Err(unexpected()),
            }
        }
    }

    /// Skips keep-alive messages, and turns a refusal into an error. `None` if the agent closed the connection.
    async fn next_frame(&mut self) -> Result<Option<TransferFrame>, CommandFailure> {
        loop {
            let read = timeout(SILENCE, TransferFrame::read(&mut self.agent)).await;
            match read.map_err(|_elapsed| lost("no response for one minute"))? {
                Ok(Some(TransferFrame { answer: TransferAnswer::Waiting, .. })) => {}
                Ok(Some(TransferFrame { answer: TransferAnswer::Refused { message }, .. })) => {
                    return Err(CommandFailure::NotDone(message));
                }
                Ok(frame) => return Ok(frame),
                Err(error) if error.kind() == io::ErrorKind::InvalidData => return Err(unexpected()),
                Err(error) => return Err(lost(&error.to_string())),
            }
        }
    }

    fn show(&mut self, done: u64, total: u64) {
        let figures = bar(i64::try_from(done).ok(), i64::try_from(total).ok());
        if figures != self.moment.figures {
            self.moment.figures = figures;
            self.progress.show(&self.moment);
        }
    }
}

impl<R> Drop for TransferReceiver<R> {
    /// Also after an error or a signal, so that the message starts on an empty line.
    fn drop(&mut self) {
        self.progress.clear();
    }
}

fn unexpected() -> CommandFailure {
    CommandFailure::NotDone(
        "the agent sent a message that this plugin does not understand: use the plugin of the same version as the \
         agents"
            .to_owned(),
    )
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use tokio::io::{BufReader, duplex};

    use super::super::report::tests::report_of;
    use super::*;

    fn started(size_bytes: u64) -> TransferFrame {
        TransferAnswer::Started { size_bytes }.into()
    }

    fn verified(snapshot: &[u8]) -> TransferFrame {
        TransferAnswer::Verified { report: report_of(snapshot) }.into()
    }

    async fn download(frames: &[TransferFrame], path: &Path) -> Result<(), CommandFailure> {
        let stream: Vec<u8> = frames.iter().flat_map(|frame| frame.encode().unwrap()).collect();
        let mut file = PartialDownload::create(path)?;
        let receiver = TransferReceiver::start(stream.as_slice(), "m1", "b", TransferKind::Download).await?;
        let report = receiver.receive(Some(&mut file)).await?;
        file.finish(&report).await
    }

    #[tokio::test]
    async fn the_pieces_of_a_verified_snapshot_become_the_file() {
        let (dir, data) = (tempfile::tempdir().unwrap(), TransferFrame::with_data);
        let waiting = || TransferAnswer::Waiting.into();
        let frames = [waiting(), started(4), data(b"a\n"), waiting(), data(b"cd"), verified(b"a\ncd")];
        download(&frames, &dir.path().join("b.db")).await.unwrap();
        assert_eq!(std::fs::read(dir.path().join("b.db")).unwrap(), b"a\ncd");
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    #[tokio::test]
    async fn the_manifest_is_written_beside_the_snapshot() {
        let dir = tempfile::tempdir().unwrap();
        let manifest = TransferAnswer::Manifest { text: "{}".to_owned() }.into();
        let frames = [started(1), TransferFrame::with_data(b"a"), manifest, verified(b"a")];
        download(&frames, &dir.path().join("b.db")).await.unwrap();
        assert_eq!(std::fs::read(dir.path().join("b.db.manifest")).unwrap(), b"{}");
    }

    #[tokio::test]
    async fn no_file_is_left_unless_the_whole_snapshot_arrived_and_was_verified() {
        let (dir, data) = (tempfile::tempdir().unwrap(), TransferFrame::with_data);
        let refusal = TransferAnswer::Refused { message: "corrupt".to_owned() }.into();
        for (frames, cause) in [
            (vec![], "0.3.0"),
            (vec![data(b"abcd")], "same version"),
            (vec![started(4), data(b"abcd")], "connection"),
            (vec![started(4), data(b"abcd"), refusal], "corrupt"),
            (vec![started(4), data(b"abcde")], "manifest.json"),
            (vec![started(4), data(b"abc"), verified(b"abcd")], "SHA-256"),
            (vec![started(4), data(b"abcx"), verified(b"abcd")], "SHA-256"),
        ] {
            let error = download(&frames, &dir.path().join("b.db")).await.unwrap_err().to_string();
            assert!(error.contains(cause), "{error}");
            assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0, "{error}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_agent_is_not_waited_for_indefinitely() {
        let (_agent, plugin) = duplex(64);
        assert!(TransferReceiver::start(BufReader::new(plugin), "m1", "b", TransferKind::Verify).await.is_err());
    }
}
