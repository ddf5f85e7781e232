//! One pass from etcd to the store: read → verify, and read → compress → parts → upload, all at once.
//!
//! The object appears only after the verifier agreed to every byte, and is read back by size and checksum. An upload is
//! begun before etcd is read: where the store cannot be used, etcd is left in peace and nobody waits for it. What is
//! listed as a backup is decided elsewhere, by a manifest; whoever began an upload clears it away if none is written.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use lifeboat_etcd::client::MemberClient;
use lifeboat_etcd::error::EtcdError;
use lifeboat_etcd::snapshot::{SnapshotRequest, SnapshotStream, open_snapshot};
use lifeboat_master::host::crash_point::{CrashPoint, crash_point};
use lifeboat_snapshot::{CheckDepth, CheckedSnapshot, HashKv, HashKvError, SnapshotError, Verifier, VerifyOptions};
use lifeboat_storage::{
    ObjectKey, ObjectStore, ObjectUpload, Part, PartReceipt, RetryPolicy, StoreError, retry, retry_through_outage,
};
use tokio::sync::{Mutex, OwnedSemaphorePermit, mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::encode::{EncodeError, EncodedArchive, PackingOptions, encode};
use super::progress::{TaskProgress, TaskStage};
use super::spool::{Spool, SpoolError, SpoolReader, open_spool};
use super::spool_space::SpoolLimits;

/// Parts that go up at once.
const UPLOADS: usize = 2;
/// Bytes that are handed on at once: waking two threads for each chunk of etcd would cost more than it gains.
const BATCH: usize = 512 << 10;
/// Batches between reader and each of its two readers.
const BATCHES: usize = 2;
/// Longest that a store may be away before the try is given up; the next may be luckier elsewhere.
const STORE_PATIENCE: Duration = Duration::from_secs(180);
/// Longest for clearing up after a failure.
const CLEAN_UP: Duration = Duration::from_secs(15);
/// A full spool is told this much before etcd's own limit, or the limit would be blamed.
const SPOOL_MARGIN: u32 = 20;

/// What is to be transferred, and within which bounds.
#[derive(Debug)]
pub struct SnapshotTransfer {
    pub client: MemberClient,
    /// How it is read.
    pub snapshot: SnapshotRequest,
    /// Its database file, where this process can see it.
    pub database: Option<PathBuf>,
    /// How much is proven.
    pub level: CheckDepth,
    /// Whether what members hash is to be computed, too.
    pub wants_hash_kv: bool,
    pub packing: PackingOptions,
    /// Given back when etcd was read and every part is with the store: what is left then needs no memory.
    pub turn: OwnedSemaphorePermit,
    /// Directory for parts that wait; this transfer's own.
    pub spool_directory: PathBuf,
    /// Bytes in it at most.
    pub spool_bytes: u64,
    /// Bytes of its file system that stay free.
    pub spool_reserve_bytes: u64,
    /// When everything must be over.
    pub deadline: Instant,
}

#[derive(Debug)]
pub struct TransferredSnapshot {
    pub facts: CheckedSnapshot,
    pub encoded: EncodedArchive,
    /// What members' hashes are computed from, where that was wanted.
    pub hash_kv: Option<Result<HashKv, HashKvError>>,
}

/// Why nothing was transferred.
#[derive(Debug, thiserror::Error)]
pub enum TransferError {
    /// etcd did not deliver.
    #[error(transparent)]
    Etcd(#[from] EtcdError),
    /// What etcd delivered is no sound snapshot.
    #[error("the snapshot that etcd sent failed verification: {0}")]
    Snapshot(#[from] SnapshotError),
    /// etcd ended the stream in order, and too early.
    #[error(
        "etcd stopped sending the snapshot after {received} of {announced} bytes: check the log of the etcd pod and \
         the disk of this node"
    )]
    EndedEarly {
        /// Bytes that came.
        received: u64,
        /// Bytes that were announced.
        announced: u64,
    },
    /// The store did not take it.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// No place for parts that wait.
    #[error(transparent)]
    Spool(SpoolError),
    /// The compressor failed.
    #[error("the snapshot could not be compressed: {0}")]
    Compress(#[source] std::io::Error),
    /// Time is up.
    #[error("this attempt timed out while {0}")]
    Deadline(&'static str),
    /// Time is up, and it is known how much would have been enough.
    #[error(
        "this attempt timed out: the store accepted {sent} of {archive} MiB of the archive in {seconds} s. To allow \
         for this speed, set spec.limits.timeoutSeconds: {enough}"
    )]
    TooSlow {
        /// MiB of the archive that the store has.
        sent: u64,
        archive: u64,
        /// How long that took.
        seconds: u64,
        /// The limit that would do.
        enough: u64,
    },
    /// The caller gave it up.
    #[error("cancelled")]
    Cancelled,
    /// A stage ended because another did, or a thread died.
    #[error("a stage of the transfer stopped unexpectedly")]
    Stopped,
}

/// An upload that was begun. Somebody must complete it, or clear it away.
#[derive(Clone, Debug)]
pub struct StartedUpload {
    store: Arc<dyn ObjectStore>,
    key: ObjectKey,
    upload: Arc<dyn ObjectUpload>,
}

/// Begins an upload, and waits for the store as long as for any part.
pub async fn begin_upload(
    store: &Arc<dyn ObjectStore>,
    key: &ObjectKey,
    deadline: Instant,
    cancel: &CancellationToken,
) -> Result<StartedUpload, TransferError> {
    let begin = || store.begin_upload(key);
    match retry("starting an upload", patience(deadline), cancel, begin).await {
        Ok(upload) => Ok(StartedUpload { store: Arc::clone(store), key: key.clone(), upload: Arc::from(upload) }),
        Err(error) => Err(ended(error.into(), deadline, cancel, "waiting for the store")),
    }
}

impl StartedUpload {
    /// What comes of `work`. On an error nothing stays in the store, as far as the store can be reached.
    pub async fn abort_on_error<T, E>(&self, work: impl Future<Output = Result<T, E>>) -> Result<T, E> {
        let outcome = work.await;
        if outcome.is_err() {
            self.throw_away().await;
        }
        outcome
    }

    /// Parts, and an object that a completion has made, whether its answer came or not.
    async fn throw_away(&self) {
        let Self { store, key, upload } = self;
        // One that fails keeps the other from nothing.
        let clearing = async { tokio::join!(upload.abort(), store.delete(key)) };
        let words = match tokio::time::timeout(CLEAN_UP, clearing).await {
            Ok((Ok(()), Ok(()))) => return,
            Ok((Err(error), _) | (_, Err(error))) => error.to_string(),
            Err(_elapsed) => format!("no response within {} s", CLEAN_UP.as_secs()),
        };
        tracing::warn!(key = %key, error = words, "an unfinished upload could not be aborted; it remains in the store");
    }
}

/// Carries a transfer out.
///
/// # Errors
/// The first cause. What was sent by then is still with the store: [`StartedUpload::abort_on_error`].
pub async fn run_transfer(
    transfer: SnapshotTransfer,
    StartedUpload { upload, .. }: &StartedUpload,
    progress: &Arc<TaskProgress>,
    cancel: &CancellationToken,
) -> Result<TransferredSnapshot, TransferError> {
    let SnapshotTransfer {
        client,
        snapshot,
        database,
        level,
        wants_hash_kv,
        packing,
        turn,
        spool_directory,
        spool_bytes,
        spool_reserve_bytes,
        deadline,
    } = transfer;
    let stop = cancel.child_token();
    let _alarm = DeadlineTimer::set(deadline, stop.clone());
    let begun = Instant::now();
    let outcome = async {
        progress.enter(TaskStage::Reading);
        let mut stream = tokio::select! {
            biased;
            () = stop.cancelled() => return Err(TransferError::Stopped),
            stream = open_snapshot(&client, snapshot) => stream?,
        };
        // Of a file nothing is proven but its pages: where those are not wanted, etcd's own hash must come along.
        if let Some(database) = database.filter(|_| level == CheckDepth::Content)
            && let Err(words) = stream.read_from(&database).await
        {
            tracing::info!(
                words,
                "etcd's database file cannot be read directly; streaming the snapshot from etcd instead"
            );
        }
        let limits = SpoolLimits {
            directory: spool_directory,
            disk_bytes: spool_bytes,
            reserve_bytes: spool_reserve_bytes,
            deadline: Instant::now() + snapshot.limits.transfer - snapshot.limits.transfer / SPOOL_MARGIN,
        };
        let spool = open_spool(limits, stop.clone());
        let stages = TransferPipeline { stream, level, wants_hash_kv, packing, spool, upload: Arc::clone(upload) };
        let (transferred, receipts) = stages.run(progress, &stop).await?;
        drop(turn);
        crash_point(CrashPoint::PartsAreSent);
        let complete = || upload.complete(receipts.clone());
        retry_through_outage("completing the upload", STORE_PATIENCE, &stop, complete).await?;
        Ok(transferred)
    }
    .await;
    outcome.map_err(|error| {
        stop.cancel();
        let doing = match progress.stage() {
            TaskStage::Waiting | TaskStage::Preparing => "preparing",
            TaskStage::Reading => "reading etcd",
            TaskStage::Uploading | TaskStage::Verifying | TaskStage::Publishing => "uploading the rest of the archive",
        };
        match ended(error, deadline, cancel, doing) {
            TransferError::Deadline(doing) => {
                too_slow(progress, begun.elapsed()).unwrap_or(TransferError::Deadline(doing))
            }
            error => error,
        }
    })
}

/// How much time would have been enough, by what the store took in this one; nothing where that is not known.
fn too_slow(progress: &TaskProgress, elapsed: Duration) -> Option<TransferError> {
    let (sent, archive) = progress.sent()?;
    let seconds = elapsed.as_secs().max(1);
    // A quarter more, in whole minutes: lines are not equally slow at all times.
    let enough = (seconds.saturating_mul(archive) / sent).saturating_mul(5).div_ceil(4).div_ceil(60) * 60;
    Some(TransferError::TooSlow { sent: sent >> 20, archive: archive >> 20, seconds, enough })
}

/// The cause behind an error that follows from time or cancellation.
fn ended(error: TransferError, deadline: Instant, cancel: &CancellationToken, doing: &'static str) -> TransferError {
    match error {
        TransferError::Stopped | TransferError::Cancelled | TransferError::Store(StoreError::Cancelled { .. }) => {
            if cancel.is_cancelled() {
                TransferError::Cancelled
            } else if Instant::now() >= deadline {
                TransferError::Deadline(doing)
            } else {
                error
            }
        }
        TransferError::Etcd(_)
        | TransferError::TooSlow { .. }
        | TransferError::Snapshot(_)
        | TransferError::EndedEarly { .. }
        | TransferError::Store(_)
        | TransferError::Spool(_)
        | TransferError::Compress(_)
        | TransferError::Deadline(_) => error,
    }
}

fn patience(deadline: Instant) -> RetryPolicy {
    RetryPolicy::until(STORE_PATIENCE.min(deadline.saturating_duration_since(Instant::now())))
}

/// Cancels a token at a time, unless it is dropped before.
struct DeadlineTimer(tokio::task::JoinHandle<()>);

impl DeadlineTimer {
    fn set(at: Instant, token: CancellationToken) -> Self {
        Self(tokio::spawn(async move {
            tokio::time::sleep_until(at).await;
            token.cancel();
        }))
    }
}

impl Drop for DeadlineTimer {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Everything that runs at once.
struct TransferPipeline {
    stream: SnapshotStream,
    level: CheckDepth,
    wants_hash_kv: bool,
    packing: PackingOptions,
    spool: (Spool, SpoolReader),
    upload: Arc<dyn ObjectUpload>,
}

impl TransferPipeline {
    async fn run(
        self,
        progress: &Arc<TaskProgress>,
        stop: &CancellationToken,
    ) -> Result<(TransferredSnapshot, Vec<PartReceipt>), TransferError> {
        let Self { stream, level, wants_hash_kv, packing, spool: (spool, parts), upload } = self;
        let size = stream.size;
        progress.expect(size);
        let is_whole = Arc::new(AtomicBool::new(false));
        let (to_verifier, for_verifier) = mpsc::channel(BATCHES);
        let (to_encoder, for_encoder) = mpsc::channel(BATCHES);
        let (seal, trailer) = stream.is_unsealed().then(oneshot::channel).unzip();
        let whole = Arc::clone(&is_whole);
        let options = VerifyOptions { level, ..VerifyOptions::default() };
        let verifier = match wants_hash_kv {
            true => Verifier::with_hash_kv(options, Box::new(spool.scratch())),
            false => Verifier::new(options),
        };
        let verifying = tokio::task::spawn_blocking(move || verify(for_verifier, verifier, seal, &whole));
        let whole = Arc::clone(&is_whole);
        let packed = Arc::clone(progress);
        let encoding = tokio::task::spawn_blocking(move || {
            let encoded = compress(for_encoder, &packing, size, spool, &whole);
            encoded.inspect(|encoded| packed.expect_archive(encoded.size))
        });
        let reading = async {
            read_all(stream, [to_verifier, to_encoder], trailer, progress, &is_whole, stop).await?;
            progress.enter(TaskStage::Uploading);
            Ok(())
        };
        // Whichever fails first ends the others.
        let (read, uploaded, verified, encoded) = tokio::join!(
            or_stop(reading, stop),
            or_stop(upload_all(parts, upload, progress, stop), stop),
            or_stop(async { verifying.await.unwrap_or(Err(TransferError::Stopped)) }, stop),
            or_stop(async { encoding.await.unwrap_or(Err(TransferError::Stopped)) }, stop),
        );
        match (read, uploaded, verified, encoded) {
            (Ok(()), Ok(receipts), Ok((facts, hash_kv)), Ok(encoded)) => {
                let hash_kv = wants_hash_kv.then_some(hash_kv);
                Ok((TransferredSnapshot { facts, encoded, hash_kv }, receipts))
            }
            (read, uploaded, verified, encoded) => {
                Err(first_cause([read.err(), uploaded.err(), verified.err(), encoded.err()]))
            }
        }
    }
}

async fn or_stop<T>(
    stage: impl Future<Output = Result<T, TransferError>>,
    stop: &CancellationToken,
) -> Result<T, TransferError> {
    let outcome = stage.await;
    if outcome.is_err() {
        stop.cancel();
    }
    outcome
}

/// The cause among what the stages said: one that stopped because another did is none. A stream that was cut off is
/// told by the verifier, in better words than the compressor's.
fn first_cause(errors: [Option<TransferError>; 4]) -> TransferError {
    let told = errors.into_iter().flatten();
    told.fold(TransferError::Stopped, |cause, error| match cause {
        TransferError::Stopped => error,
        cause => cause,
    })
}

/// Reads the stream to its end, for both readers of it; then notes that it was whole as far as the server is concerned.
/// Where it ends without a trailer, the verifier makes one.
async fn read_all(
    mut stream: SnapshotStream,
    readers: [mpsc::Sender<Vec<Bytes>>; 2],
    trailer: Option<oneshot::Receiver<Bytes>>,
    progress: &TaskProgress,
    is_whole: &AtomicBool,
    stop: &CancellationToken,
) -> Result<(), TransferError> {
    let [verifier, encoder] = readers;
    let (mut received, announced) = (0, stream.size);
    // A reader that is gone has said why itself.
    let pass_on = async |batch: Vec<Bytes>| {
        verifier.send(batch.clone()).await.map_err(|_| TransferError::Stopped)?;
        encoder.send(batch).await.map_err(|_| TransferError::Stopped)
    };
    let (mut batch, mut size) = (Vec::new(), 0);
    loop {
        let next = tokio::select! {
            biased;
            () = stop.cancelled() => return Err(TransferError::Stopped),
            next = stream.next_chunk() => next?,
        };
        let Some(chunk) = next else {
            // However long the last bytes wait for the store: etcd's transaction ends now.
            drop(stream);
            pass_on(batch).await?;
            if trailer.is_none() && received != announced {
                return Err(TransferError::EndedEarly { received, announced });
            }
            is_whole.store(true, Ordering::Release);
            let Some(trailer) = trailer else { return Ok(()) };
            // The verifier has the hash of all bytes once no more can come.
            drop(verifier);
            let trailer = trailer.await.map_err(|_| TransferError::Stopped)?;
            progress.add(trailer.len() as u64);
            return encoder.send(vec![trailer]).await.map_err(|_| TransferError::Stopped);
        };
        received += chunk.len() as u64;
        progress.add(chunk.len() as u64);
        size += chunk.len();
        batch.push(chunk);
        if size >= BATCH {
            let file_released = stream.file_released();
            tokio::select! {
                biased;
                passed = pass_on(std::mem::take(&mut batch)) => passed?,
                // The store is slow and etcd was stopped: its own words are what is read next.
                () = file_released => {
                    return stream.next_chunk().await.map(drop).map_err(Into::into).and(Err(TransferError::Stopped));
                }
            }
            size = 0;
        }
    }
}

/// Checks the bytes as they come. Blocking.
fn verify(
    mut batches: mpsc::Receiver<Vec<Bytes>>,
    mut verifier: Verifier,
    seal: Option<oneshot::Sender<Bytes>>,
    is_whole: &AtomicBool,
) -> Result<(CheckedSnapshot, Result<HashKv, HashKvError>), TransferError> {
    while let Some(batch) = batches.blocking_recv() {
        for chunk in batch {
            verifier.update(&chunk)?;
        }
    }
    if !is_whole.load(Ordering::Acquire) {
        return Err(TransferError::Stopped);
    }
    if let Some(seal) = seal {
        // Nobody waits for it where another stage failed.
        let _ = seal.send(Bytes::copy_from_slice(&verifier.seal()?));
    }
    Ok(verifier.finish_with_hash_kv()?)
}

/// Compresses the bytes as they come. Blocking.
fn compress(
    batches: mpsc::Receiver<Vec<Bytes>>,
    packing: &PackingOptions,
    size: u64,
    spool: Spool,
    is_whole: &AtomicBool,
) -> Result<EncodedArchive, TransferError> {
    encode(batches, packing, size, spool).map_err(|error| match error {
        EncodeError::Spool(SpoolError::Closed) => TransferError::Stopped,
        EncodeError::Spool(error) => TransferError::Spool(error),
        // Shorter than announced, because nobody read on.
        EncodeError::Compress(_) if !is_whole.load(Ordering::Acquire) => TransferError::Stopped,
        EncodeError::Compress(source) => TransferError::Compress(source),
    })
}

/// Sends parts, a few at once, until the spool is closed and empty.
async fn upload_all(
    parts: SpoolReader,
    upload: Arc<dyn ObjectUpload>,
    progress: &Arc<TaskProgress>,
    stop: &CancellationToken,
) -> Result<Vec<PartReceipt>, TransferError> {
    let parts = Arc::new(Mutex::new(parts));
    let mut workers = JoinSet::new();
    for _ in 0..UPLOADS {
        workers.spawn(upload_some(Arc::clone(&parts), Arc::clone(&upload), Arc::clone(progress), stop.clone()));
    }
    drop(parts);
    let mut receipts = Vec::new();
    while let Some(worker) = workers.join_next().await {
        match worker.unwrap_or(Err(TransferError::Stopped)) {
            Ok(mut some) => receipts.append(&mut some),
            Err(error) => {
                // What the others hold in the spool goes with them, before anybody looks.
                workers.shutdown().await;
                return Err(error);
            }
        }
    }
    Ok(receipts)
}

async fn upload_some(
    parts: Arc<Mutex<SpoolReader>>,
    upload: Arc<dyn ObjectUpload>,
    progress: Arc<TaskProgress>,
    stop: CancellationToken,
) -> Result<Vec<PartReceipt>, TransferError> {
    let mut receipts = Vec::new();
    loop {
        let next = parts.lock().await.next().await.map_err(TransferError::Spool)?;
        let Some(part) = next else { return Ok(receipts) };
        let doing = format!("uploading part {}", part.number);
        let send = || upload.put_part(Part { number: part.number, offset: part.offset, body: part.body.clone() });
        // However slow the line is: the alarm of the whole try ends it.
        match retry_through_outage(&doing, STORE_PATIENCE, &stop, send).await {
            Ok(receipt) => {
                progress.add_sent(receipt.size);
                receipts.push(receipt);
            }
            Err(StoreError::Cancelled { .. }) => return Err(TransferError::Stopped),
            Err(error) => return Err(error.into()),
        }
    }
}

#[cfg(test)]
mod tests;
