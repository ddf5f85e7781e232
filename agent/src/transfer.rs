//! `transfer-backup`: reads and verifies an archive for the agent, and writes the answers for the plugin to standard
//! output. It writes no file. It is a separate process, so that it does not use the memory that backups need.

use std::fs::File;
use std::io::{self, Write};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use lifeboat_archives::archive::encryption::{AgeIdentities, AgeIdentityError, parse_identities};
use lifeboat_archives::archive::progress::TaskProgress;
use lifeboat_archives::archive::read::{ArchiveReadError, ArchiveReadOptions, read_archive};
use lifeboat_archives::archives::file::{LocationFile, StoreKeyArguments};
use lifeboat_archives::archives::{ArchiveError, ClusterArchives, verification_report};
use lifeboat_archives::manifest::ManifestError;
use lifeboat_cli::transfer::{
    MAX_DATA_BYTES, MAX_MANIFEST_BYTES, TransferAnswer, TransferFrame, TransferKind, VerificationReport,
};
use lifeboat_crds::BackupId;
use lifeboat_crds::manifest::{Manifest, SealedManifest};
use lifeboat_crds::signing::SignatureState;
use lifeboat_master::host::keys::KeyDirectory;
use lifeboat_snapshot::CheckedSnapshot;
use lifeboat_storage::StoreError;
use serde::{Deserialize, Serialize};
use tokio::io::AsyncReadExt;
use tokio::net::unix::pipe;
use tokio::time::MissedTickBehavior;
use tokio_util::sync::CancellationToken;
use zeroize::Zeroizing;

use crate::open_attached::read_agent_request;

/// Name of the hidden command.
pub const TRANSFER_BACKUP: &str = "transfer-backup";
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug, clap::Args)]
pub struct TransferArguments {
    #[command(flatten)]
    keys: StoreKeyArguments,
}

/// What the agent sends on standard input. Contains a key, so it has no `Debug`.
#[derive(Serialize, Deserialize)]
pub struct TransferJob {
    pub location: PathBuf,
    pub cluster_uid: String,
    pub backup_id: BackupId,
    pub state_dir: PathBuf,
    pub kind: TransferKind,
    pub identity: Option<String>,
}

#[derive(Debug, thiserror::Error)]
enum TransferError {
    #[error("the --identity file cannot be used: {0}")]
    Identity(#[from] AgeIdentityError),
    #[error(
        "the location has no backup {0}: the backup is not complete, or its archive was deleted. Run `kubectl lifeboat \
         backup list` to choose another backup"
    )]
    Missing(BackupId),
    #[error("{0}. This backup cannot be trusted: run `kubectl lifeboat backup list` to choose another backup")]
    Damaged(ArchiveReadError),
    #[error(transparent)]
    Read(ArchiveReadError),
    #[error(transparent)]
    Archive(#[from] ArchiveError),
    #[error("cannot pass the snapshot to the agent: {0}")]
    Output(#[from] io::Error),
}

impl From<ArchiveReadError> for TransferError {
    fn from(error: ArchiveReadError) -> Self {
        use ArchiveReadError::{Corrupt, Mismatch, Snapshot};
        if matches!(error, Corrupt(_) | Mismatch(_) | Snapshot(_)) { Self::Damaged(error) } else { Self::Read(error) }
    }
}

/// Runs one job. If the backup is refused, that is the last answer and not an error.
pub async fn run_transfer(
    arguments: &TransferArguments,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> io::Result<()> {
    let (job, cancel) = read_agent_request(cancel)?;
    let last = match run_job(job, &arguments.keys, out, &cancel).await {
        Ok(report) => TransferAnswer::Verified { report },
        Err(error) => TransferAnswer::Refused { message: error.to_string() },
    };
    send(out, &last.into())
}

async fn run_job(
    job: TransferJob,
    keys: &StoreKeyArguments,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<VerificationReport, TransferError> {
    let TransferJob { location, cluster_uid, backup_id, state_dir, kind, identity } = job;
    let identities = identity.map(|text| parse_identities(&Zeroizing::new(text))).transpose()?.map(Arc::new);
    // Without the node's keys, an altered manifest would pass as one that was signed by an unknown key.
    let known = KeyDirectory::below(&state_dir).read().map_err(ArchiveError::from)?.keys.known;
    let store = LocationFile::read(&location).map_err(ArchiveError::from)?.open(keys).await?;
    let archives = ClusterArchives::within(store, &cluster_uid, known, cancel);
    verify_and_send(&archives, &backup_id, kind, identities, out).await
}

async fn verify_and_send(
    archives: &ClusterArchives,
    id: &BackupId,
    kind: TransferKind,
    identities: Option<Arc<AgeIdentities>>,
    out: &mut (dyn Write + Send),
) -> Result<VerificationReport, TransferError> {
    let found = archives.manifests().fetch(id).await.map_err(|error| match error {
        ManifestError::Store(StoreError::NotFound { .. }) => TransferError::Missing(id.clone()),
        error => ArchiveError::from(error).into(),
    })?;
    if found.signature == SignatureState::Invalid {
        return Err(ArchiveError::Altered(id.clone()).into());
    }
    let size_bytes = u64::try_from(found.manifest.snapshot.size_bytes).unwrap_or(0);
    send(out, &TransferAnswer::Started { size_bytes }.into())?;
    let checked = read_and_send(archives, &found.manifest, kind, identities, out).await?;
    if kind == TransferKind::Download {
        let bytes = SealedManifest::unsigned(found.manifest.clone()).to_bytes().map_err(io::Error::other)?;
        // The snapshot can be restored without it.
        if bytes.len() <= MAX_MANIFEST_BYTES {
            send(out, &TransferAnswer::Manifest { text: String::from_utf8_lossy(&bytes).into_owned() }.into())?;
        }
    }
    Ok(verification_report(&found, &checked, None))
}

/// The snapshot passes through a pipe, so the store is read only as fast as the plugin receives.
async fn read_and_send(
    archives: &ClusterArchives,
    manifest: &Manifest,
    kind: TransferKind,
    identities: Option<Arc<AgeIdentities>>,
    out: &mut (dyn Write + Send),
) -> Result<CheckedSnapshot, TransferError> {
    let key = archives.data_key(manifest).map_err(ArchiveError::from)?;
    let (writer, mut snapshot) = pipe::pipe()?;
    let sink = Some(File::from(writer.into_blocking_fd()?)).filter(|_| kind == TransferKind::Download);
    let (options, progress) = (ArchiveReadOptions { sink, identities }, Arc::new(TaskProgress::default()));
    let reading = read_archive(archives.store.as_ref(), &key, manifest, options, &progress, &archives.cancel);
    let mut reading = std::pin::pin!(reading);
    let mut ticks = tokio::time::interval(PROGRESS_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (mut buffer, mut checked, mut is_drained) = (vec![0; MAX_DATA_BYTES], None, false);
    loop {
        tokio::select! {
            read = &mut reading, if checked.is_none() => checked = Some(read?),
            count = snapshot.read(&mut buffer), if !is_drained => match count? {
                0 => is_drained = true,
                count => send(out, &TransferFrame::with_data(&buffer[..count]))?,
            },
            _ = ticks.tick() => {
                let (done_bytes, total_bytes) = progress.bytes().unwrap_or_default();
                send(out, &TransferAnswer::Progress { done_bytes, total_bytes }.into())?;
            }
        }
        if let Some(checked) = checked.take_if(|_| is_drained) {
            return Ok(checked);
        }
    }
}

fn send(out: &mut (dyn Write + Send), frame: &TransferFrame) -> io::Result<()> {
    out.write_all(&frame.encode()?)?;
    out.flush()
}

#[cfg(test)]
mod tests {
    use lifeboat_archives::archives::fetched_manifest;
    use lifeboat_crds::backup::VerificationLevel;
    use lifeboat_crds::layout;
    use lifeboat_crds::signing::{KnownKeys, SignatureDomain, SigningKey};
    use lifeboat_storage::{MemoryStore, ObjectKey, ObjectStore, PutMode};
    use sha2::{Digest, Sha256};

    use super::*;

    const ARCHIVE: &[u8] = include_bytes!("../snapshot/tests/data/etcd-3.6-used.db.zst");

    fn snapshot() -> Vec<u8> {
        zstd::decode_all(ARCHIVE).unwrap()
    }

    /// Transfers a backup whose stored archive is `stored`, and whose signed manifest went through `alter`. Returns the
    /// result and the snapshot bytes that were sent.
    async fn transfer(
        kind: TransferKind,
        stored: &[u8],
        alter: impl FnOnce(String) -> String,
    ) -> (Result<VerificationReport, TransferError>, Vec<u8>) {
        let describe = |bytes: &[u8]| (i64::try_from(bytes.len()).unwrap(), hex::encode(Sha256::digest(bytes)));
        let (mut manifest, key) = (fetched_manifest(), SigningKey::from_seed([1; 32]));
        (manifest.snapshot.size_bytes, manifest.snapshot.sha256) = describe(&snapshot());
        (manifest.archive.size_bytes, manifest.archive.sha256) = describe(ARCHIVE);
        let id = manifest.backup_id.clone();
        let data_key = layout::data("uid", &id, &manifest.data);
        let signed = SealedManifest::sign(manifest, SignatureDomain::MANIFEST, &key).unwrap().to_bytes().unwrap();
        let signed = alter(String::from_utf8(signed).unwrap()).into_bytes();
        let store = Arc::new(MemoryStore::new());
        for (name, bytes) in [(layout::manifest("uid", &id), signed), (data_key, stored.to_vec())] {
            store.put(&ObjectKey::parse(name).unwrap(), bytes.into(), PutMode::Overwrite).await.unwrap();
        }
        let mut known = KnownKeys::default();
        known.insert(key.public());
        let archives = ClusterArchives::within(store, "uid", known, &CancellationToken::new());
        let mut out = Vec::new();
        let result = verify_and_send(&archives, &id, kind, None, &mut out).await;
        let (mut stream, mut sent) = (out.as_slice(), Vec::new());
        while let Some(frame) = TransferFrame::read(&mut stream).await.unwrap() {
            sent.extend(frame.data);
        }
        (result, sent)
    }

    #[tokio::test]
    async fn a_download_sends_the_snapshot_and_a_verification_sends_only_the_same_report() {
        let (downloaded, sent) = transfer(TransferKind::Download, ARCHIVE, |text| text).await;
        assert!(sent == snapshot());
        let (verified, sent) = transfer(TransferKind::Verify, ARCHIVE, |text| text).await;
        assert!(sent.is_empty());
        let report = verified.unwrap();
        assert_eq!((report.verified, report.revision), (VerificationLevel::Content, Some(203)));
        assert_eq!(downloaded.unwrap(), report);
    }

    #[tokio::test]
    async fn nothing_is_sent_if_the_manifest_was_altered() {
        let (result, sent) = transfer(TransferKind::Download, ARCHIVE, |text| text.replace("3.6.0", "3.6.1")).await;
        assert!(matches!(result, Err(TransferError::Archive(ArchiveError::Altered(_)))), "{result:?}");
        assert!(sent.is_empty());
    }

    #[tokio::test]
    async fn a_truncated_archive_is_reported_as_damaged() {
        let (result, _) = transfer(TransferKind::Download, &ARCHIVE[..ARCHIVE.len() - 9], |text| text).await;
        assert!(matches!(result, Err(TransferError::Damaged(_))), "{result:?}");
    }
}
