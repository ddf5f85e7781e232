//! The database read from its own file, while etcd holds it still.
//!
//! What etcd sends is a copy of its database file as of one read transaction: as long as that is open, no page of it is
//! written over (bbolt, `Tx.WriteTo`). So a stream that was begun and is not read on keeps the file as good as itself,
//! and reading the file costs neither side TLS and etcd nothing at all (docs/adr/035). Whether it was open throughout
//! is asked at the end: then the stream must go on. Blocking reads, on threads for them.

use std::collections::VecDeque;
use std::fs::{File, TryLockError};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use lifeboat_snapshot::newest_transaction;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::{SnapshotChunk, SnapshotInterruption, SnapshotStream, TRAILER};
use crate::raw::{SnapshotConnection, WINDOW};

/// Taken from the stream in any case: both meta pages, of the largest size. Those in the file are of later
/// transactions.
const HEAD: usize = 2 * 65_536;
/// How often it is looked whether etcd still has the file, while nobody reads on.
const LOOK_AGAIN: Duration = Duration::from_millis(100);
/// Bytes read at once.
const PIECE: usize = 512 << 10;
/// Pieces that are kept to be filled again once nobody reads them.
const PIECES: usize = 8;
/// More than etcd can send before anybody reads on: the window of the stream and what lies in its own buffers.
const AHEAD: u64 = WINDOW as u64 + (1 << 20);
/// A database from this size on is still being sent when its file was read, whatever etcd sent ahead; and a smaller one
/// is there in no time.
const SMALLEST: u64 = 16 << 20;

/// An open database file.
#[derive(Debug)]
pub(super) struct HeldDatabase {
    database: Arc<HeldDatabaseFile>,
    pieces: VecDeque<Bytes>,
}

/// The file, and the connection by which etcd told of its transaction.
#[derive(Debug)]
struct HeldDatabaseFile {
    file: File,
    connection: SnapshotConnection,
}

impl SnapshotStream {
    /// Has the database read from its file from now on, where that is sure to be the one that etcd reads for this
    /// stream. Before the first chunk is taken.
    ///
    /// # Errors
    /// Why everything is taken from the stream instead, in words.
    pub async fn read_from(&mut self, path: &Path) -> Result<(), String> {
        if self.size < SMALLEST {
            return Ok(());
        }
        let told =
            self.first.as_deref().and_then(newest_transaction).ok_or("its first page is not a bbolt meta page")?;
        let path = path.to_owned();
        let opening = tokio::task::spawn_blocking(move || {
            open(&path, told).map_err(|error| format!("{}: {error}", path.display()))
        });
        let opened =
            timeout(self.limits.no_progress, opening).await.map_err(|_| "its disk is not responding".to_owned())?;
        let file = opened.map_err(|error| error.to_string())??;
        let database = HeldDatabaseFile { file, connection: self.connection.clone() };
        self.held = Some(HeldDatabase { database: Arc::new(database), pieces: VecDeque::new() });
        Ok(())
    }

    /// Whether the bytes end where the database does, without the SHA-256 that etcd sends behind it.
    pub fn is_unsealed(&self) -> bool {
        self.held.is_some()
    }

    /// Whether the next bytes come from the file.
    pub(crate) fn is_in_file(&self) -> bool {
        self.held.is_some() && self.received >= HEAD as u64
    }

    /// Ends when etcd has let go of the file that is read here; never, where none is. Whoever keeps it open keeps a
    /// restore waiting.
    pub fn file_released(&self) -> impl Future<Output = ()> + Send + use<> {
        let database = self.held.as_ref().map(|held| Arc::clone(&held.database));
        async move {
            let Some(database) = database else { return std::future::pending().await };
            while database.check_held().is_ok() {
                sleep(LOOK_AGAIN).await;
            }
        }
    }

    /// The next piece of the file; nothing at its end, when etcd has shown that it held the database still.
    pub(super) async fn next_piece(&mut self) -> Result<Option<Bytes>, SnapshotInterruption> {
        let Some(HeldDatabase { database, pieces }) = &mut self.held else { return Ok(None) };
        if Instant::now() >= self.deadline {
            return Err(SnapshotInterruption::OutOfTime);
        }
        let (offset, end) = (self.received, self.size - TRAILER);
        if offset >= end {
            return self.prove_held().await.map(|()| None);
        }
        let length = usize::try_from(end - offset).map_or(PIECE, |left| left.min(PIECE));
        let used = if pieces.len() == PIECES { pieces.pop_front() } else { None };
        let database = Arc::clone(database);
        let read = tokio::task::spawn_blocking(move || {
            // Filled again where nobody reads it any more: memory fresh from the system costs more than the bytes.
            let mut piece = used.and_then(|piece| piece.try_into_mut().ok()).unwrap_or_default();
            piece.resize(length, 0);
            database.read(offset, &mut piece).map(|()| piece.freeze())
        });
        // A disk that hangs is silence as that of a server.
        let silence_ends = Instant::now() + self.limits.no_progress;
        let read = match timeout_at(silence_ends.min(self.deadline), read).await {
            Ok(read) => read.map_err(io::Error::other).flatten(),
            Err(_) if silence_ends < self.deadline => return Err(SnapshotInterruption::Silent),
            Err(_) => return Err(SnapshotInterruption::OutOfTime),
        };
        let piece = read.map_err(SnapshotInterruption::Unreadable)?;
        pieces.push_back(piece.clone());
        Ok(Some(piece))
    }

    /// More comes than can have been sent before: so the transaction is open, and was from the beginning.
    async fn prove_held(&mut self) -> Result<(), SnapshotInterruption> {
        let mut ahead = 0;
        while ahead < AHEAD {
            let Some(SnapshotChunk { blob, remaining: _ }) = self.receive().await? else {
                return Err(SnapshotInterruption::LetGo);
            };
            ahead += blob.len() as u64;
        }
        Ok(())
    }
}

/// Opens the file, if etcd has it open and it holds what the stream begins with.
fn open(path: &Path, told: u64) -> io::Result<File> {
    let file = File::open(path)?;
    check_lock(&file)?;
    let mut head = vec![0; HEAD];
    file.read_exact_at(&mut head, 0)?;
    // One that was put in its place is behind: etcd ends a transaction before it begins a snapshot.
    match newest_transaction(&head) {
        Some(newest) if newest >= told => Ok(file),
        Some(_) | None => Err(io::Error::other("it is not the database that etcd is sending")),
    }
}

impl HeldDatabaseFile {
    fn read(&self, offset: u64, piece: &mut BytesMut) -> io::Result<()> {
        // A restore waits for whoever has the file open: let go of it as soon as etcd has.
        self.check_held()?;
        self.file.read_exact_at(piece, offset)
    }

    /// Whether the etcd that began the snapshot may still hold the database. One that was started in the place of it
    /// has the file open as well.
    fn check_held(&self) -> io::Result<()> {
        let Self { file, connection } = self;
        if !connection.is_open() {
            return Err(io::Error::other("the etcd process that had it open has exited"));
        }
        check_lock(file)
    }
}

/// etcd holds an exclusive lock on its database for as long as it runs.
fn check_lock(file: &File) -> io::Result<()> {
    match file.try_lock_shared() {
        Err(TryLockError::WouldBlock) => Ok(()),
        Err(TryLockError::Error(error)) => Err(error),
        Ok(()) => {
            file.unlock()?;
            Err(io::Error::other("no etcd process has it open"))
        }
    }
}
