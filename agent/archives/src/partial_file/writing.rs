//! Writes a file from a thread of its own, so that a disk that is slow, or answers no more, keeps nobody from ending.
//!
//! What is written waits in memory at first: a slow disk is not to hold up etcd, whose snapshot this is. Then it goes
//! to the disk a slice at a time. The kernel lets no process end that waits for the disk, and an fsync of everything
//! would wait for minutes.

use std::fs::File;
use std::io::{self, IoSlice, Write};
use std::num::NonZeroU64;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use rustix::fs::{Advice, fadvise};
use rustix::io::{Errno, ReadWriteFlags, pwritev2};
use tokio::sync::{mpsc, oneshot};

use super::PartialFileError;

/// Buffers that wait for the thread.
const QUEUE: usize = 4;
/// Written by one call: a file cannot be removed while one goes on.
const PIECE: usize = 128 << 10;
/// What goes to the disk at once: as much as that takes about [`SLICE_TAKES`].
const SLICES: std::ops::RangeInclusive<u64> = 1 << 20..=64 << 20;
const SLICE_TAKES: Duration = Duration::from_millis(250);

/// A file that is being written. Nothing more is written once this is dropped.
#[derive(Debug)]
pub struct BackgroundWriter {
    // Dropped first, by which the thread knows that nobody waits for it.
    outcome: oneshot::Receiver<io::Result<()>>,
    buffers: mpsc::Sender<Vec<u8>>,
    path: PathBuf,
}

impl BackgroundWriter {
    /// Goes on at the end of a file that can be read too.
    pub(super) fn start(file: File, path: PathBuf) -> Self {
        let (buffers, received) = mpsc::channel(QUEUE);
        let (sender, outcome) = oneshot::channel();
        // None of the runtime's threads: it waits for those before it ends.
        std::thread::spawn(move || {
            let written = write_all(&file, received, &|| sender.is_closed());
            let _ = sender.send(written);
        });
        Self { outcome, buffers, path }
    }

    /// Appends.
    ///
    /// # Errors
    /// What the disk says, perhaps of bytes that were given earlier.
    pub async fn write(&mut self, buffer: Vec<u8>) -> Result<(), PartialFileError> {
        if self.buffers.send(buffer).await.is_ok() {
            return Ok(());
        }
        let source = outcome_of(&mut self.outcome).await.err().unwrap_or_else(ended);
        Err(PartialFileError::Write { path: self.path.clone(), source })
    }

    /// Returns once everything is on the disk.
    pub async fn finish(self) -> Result<(), PartialFileError> {
        let Self { mut outcome, buffers, path } = self;
        drop(buffers);
        outcome_of(&mut outcome).await.map_err(|source| PartialFileError::Write { path, source })
    }
}

async fn outcome_of(outcome: &mut oneshot::Receiver<io::Result<()>>) -> io::Result<()> {
    outcome.await.unwrap_or_else(|_| Err(ended()))
}

fn ended() -> io::Error {
    io::Error::other("writing stopped unexpectedly")
}

/// Blocking, for as long as the disk takes for a slice.
fn write_all(mut file: &File, mut buffers: mpsc::Receiver<Vec<u8>>, is_given_up: &dyn Fn() -> bool) -> io::Result<()> {
    while let Some(buffer) = buffers.blocking_recv() {
        for piece in buffer.chunks(PIECE) {
            if is_given_up() {
                return Ok(());
            }
            file.write_all(piece)?;
        }
    }
    let (size, mut settled, mut slice) = (file.metadata()?.len(), 0, *SLICES.start());
    while settled < size && !is_given_up() {
        let (begun, end) = (Instant::now(), size.min(settled + slice));
        settle(file, settled, end)?;
        settled = end;
        slice = if begun.elapsed() < SLICE_TAKES { slice * 2 } else { slice / 2 };
        slice = slice.clamp(*SLICES.start(), *SLICES.end());
    }
    if is_given_up() { Ok(()) } else { file.sync_all() }
}

/// Puts a part of a file on the disk and, unlike an fsync, no other one.
fn settle(file: &File, from: u64, end: u64) -> io::Result<()> {
    // Has it written, and waits for nothing.
    let _ = fadvise(file, from, NonZeroU64::new(end - from), Advice::DontNeed);
    // Its last byte once more: that call returns when the byte is on the disk, which is after those before it.
    let mut last = [0];
    file.read_exact_at(&mut last, end - 1)?;
    match pwritev2(file, &[IoSlice::new(&last)], end - 1, ReadWriteFlags::DSYNC) {
        Ok(_) => Ok(()),
        // A file system that cannot do that. Anything else is what the disk says, and it says it once.
        Err(Errno::OPNOTSUPP | Errno::INVAL | Errno::NOSYS) => file.sync_data(),
        Err(error) => Err(error.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::partial_file::PartialFile;

    #[tokio::test]
    async fn what_is_written_is_what_was_given() {
        let dir = tempfile::tempdir().unwrap();
        let target = dir.path().join("snapshot.db");
        let partial = PartialFile::make(&target).unwrap();
        let bytes: Vec<u8> = (0..5_000_001_u32).map(|at| (at % 251) as u8).collect();
        let mut writing = partial.begin().unwrap();
        for buffer in bytes.chunks(1_000_000) {
            writing.write(buffer.to_vec()).await.unwrap();
        }
        writing.finish().await.unwrap();
        partial.place().unwrap();
        assert!(std::fs::read(&target).unwrap() == bytes);
        let empty = PartialFile::make(&dir.path().join("empty")).unwrap();
        empty.begin().unwrap().finish().await.unwrap();
    }

    #[tokio::test]
    async fn a_disk_that_fails_is_told_of() {
        let full = std::fs::OpenOptions::new().read(true).write(true).open("/dev/full").unwrap();
        let mut writing = BackgroundWriter::start(full, "/dev/full".into());
        let error = loop {
            if let Err(error) = writing.write(vec![0; 1 << 20]).await {
                break error.to_string();
            }
        };
        assert!(error.contains("/dev/full cannot be written: No space left"), "{error}");
    }
}
