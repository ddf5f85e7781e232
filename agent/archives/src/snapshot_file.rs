//! A member's snapshot in a file, as `etcdctl snapshot save` makes it: there only once it is whole and every page of it
//! is proven. Reads etcd, writes one file, overwrites none.

use std::path::Path;
use std::time::Duration;

use lifeboat_etcd::client::MemberClient;
use lifeboat_etcd::error::EtcdError;
use lifeboat_etcd::snapshot::{SnapshotLimits, SnapshotRequest, open_snapshot};
use lifeboat_snapshot::{CheckedSnapshot, SnapshotError, Verifier, VerifyOptions};
use tokio_util::sync::CancellationToken;

use crate::archive::progress::{TaskProgress, TaskStage};
use crate::partial_file::{BackgroundWriter, PartialFile, PartialFileError};

/// Silence of etcd after which a stream is given up.
const NO_PROGRESS: Duration = Duration::from_secs(20);
/// Written at once.
const BUFFER: usize = 1 << 20;

/// Why there is no file.
#[derive(Debug, thiserror::Error)]
pub enum SaveError {
    #[error(transparent)]
    File(#[from] PartialFileError),
    #[error(transparent)]
    Etcd(#[from] EtcdError),
    /// What came is no sound snapshot.
    #[error("the snapshot that etcd sent failed verification, so it was not saved: {0}")]
    Unsound(#[from] SnapshotError),
    /// It was asked to stop.
    #[error("interrupted; no file was created")]
    Stopped,
}

/// How a snapshot is taken.
#[derive(Clone, Copy, Debug)]
pub struct SaveOptions {
    /// The whole transfer.
    pub transfer: Duration,
    /// Refuse a member that sees no leader.
    pub require_leader: bool,
}

/// Reads a member's snapshot, proves it, and leaves it in a file that was not there before. Given up, it ends at
/// once, however slow the disk is.
///
/// # Errors
/// Why there is none; then there is no file, but for one that only misses its name.
pub async fn save_snapshot(
    client: &MemberClient,
    save: SaveOptions,
    target: &Path,
    progress: &TaskProgress,
    cancel: &CancellationToken,
) -> Result<CheckedSnapshot, SaveError> {
    let partial = PartialFile::make(target)?;
    let write = async {
        let mut writing = partial.begin()?;
        let facts = read(client, save, Some((&partial, &mut writing)), progress).await?;
        writing.finish().await?;
        Ok::<_, SaveError>(facts)
    };
    let facts = tokio::select! {
        biased;
        () = cancel.cancelled() => return Err(SaveError::Stopped),
        written = write => written?,
    };
    partial.place_or_keep()?;
    Ok(facts)
}

/// Reads a member's snapshot and proves it, and keeps nothing.
pub async fn prove_member(client: &MemberClient, save: SaveOptions) -> Result<CheckedSnapshot, SaveError> {
    read(client, save, None, &TaskProgress::default()).await
}

async fn read(
    client: &MemberClient,
    save: SaveOptions,
    mut into: Option<(&PartialFile, &mut BackgroundWriter)>,
    progress: &TaskProgress,
) -> Result<CheckedSnapshot, SaveError> {
    let SaveOptions { transfer, require_leader } = save;
    let limits = SnapshotLimits { transfer, no_progress: NO_PROGRESS };
    let mut stream = open_snapshot(client, SnapshotRequest { limits, bytes_per_second: None, require_leader }).await?;
    progress.enter(TaskStage::Reading);
    progress.expect(stream.size);
    if let Some((partial, _)) = &into {
        partial.check_space(stream.size)?;
    }
    let mut verifier = Verifier::new(VerifyOptions::default());
    let mut buffer = Vec::with_capacity(BUFFER);
    while let Some(chunk) = stream.next_chunk().await? {
        verifier.update(&chunk)?;
        progress.add(chunk.len() as u64);
        if let Some((_, writing)) = &mut into {
            buffer.extend_from_slice(&chunk);
            if buffer.len() >= BUFFER {
                writing.write(std::mem::replace(&mut buffer, Vec::with_capacity(BUFFER))).await?;
            }
        }
    }
    let facts = verifier.finish()?;
    if let Some((_, writing)) = into {
        writing.write(buffer).await?;
    }
    Ok(facts)
}
