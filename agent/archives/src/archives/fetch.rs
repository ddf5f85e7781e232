//! Reads an archive whole and proves it; where a file is wanted, it appears only once it is proven, with the manifest
//! beside it.

use std::io::IsTerminal;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use lifeboat_cli::input::{MAX_INPUT_BYTES, read_input};
use lifeboat_cli::progress::{ProgressMoment, ProgressPrinter, bar};
use lifeboat_crds::manifest::Manifest;
use lifeboat_master::host::dated_name::insert_time;
use lifeboat_snapshot::CheckedSnapshot;
use lifeboat_storage::{ObjectKey, ObjectStore, StoreError};
use tokio_util::sync::CancellationToken;

use super::manifest_file::write_manifest_beside;
use crate::archive::encryption::{AgeIdentities, AgeIdentityError, parse_identity_file};
use crate::archive::progress::TaskProgress;
use crate::archive::read::{ArchiveReadError, ArchiveReadOptions, read_archive};
use crate::partial_file::{PartialFile, PartialFileError};

/// How often progress is shown on a terminal.
const SHOW_EVERY: Duration = Duration::from_millis(500);

/// Why there is no proof, or no file.
#[derive(Debug, thiserror::Error)]
pub enum FetchError {
    #[error(transparent)]
    File(#[from] PartialFileError),
    /// The file of private keys cannot be read.
    #[error("{path} cannot be read: {source}", path = .path.display())]
    IdentityFile {
        path: PathBuf,
        /// Why not.
        source: std::io::Error,
    },
    /// The file of private keys is none.
    #[error("{path} cannot be used: {source}", path = .path.display())]
    Identity {
        path: PathBuf,
        /// Why not.
        source: AgeIdentityError,
    },
    /// The archive could not be read, or is corrupt.
    #[error(transparent)]
    Read(#[from] ArchiveReadError),
}

/// Reads a file of private keys; nothing where none is named.
pub fn read_identities(path: Option<&Path>) -> Result<Option<Arc<AgeIdentities>>, FetchError> {
    let Some(path) = path else { return Ok(None) };
    let bytes = read_input(path, MAX_INPUT_BYTES)
        .map_err(|source| FetchError::IdentityFile { path: path.to_owned(), source })?;
    match parse_identity_file(&bytes) {
        Ok(identities) => Ok(Some(Arc::new(identities))),
        Err(source) => Err(FetchError::Identity { path: path.to_owned(), source }),
    }
}

/// A file to be.
#[derive(Debug)]
pub struct FetchTarget {
    path: PathBuf,
    is_lasting: bool,
}

impl FetchTarget {
    /// A file that does not exist yet; `{time}` in its name becomes the backup's time, `20261124-020304`.
    pub fn new(file: &Path, manifest: &Manifest) -> Result<Self, FetchError> {
        let time: String = manifest.backup_id.as_str().chars().take(15).collect();
        let path = PathBuf::from(insert_time(file.as_os_str(), &time));
        if path.symlink_metadata().is_ok() {
            return Err(PartialFileError::Exists(path).into());
        }
        Ok(Self { path, is_lasting: true })
    }

    /// The same for a file that is read in a moment and removed.
    pub const fn temporary(mut self) -> Self {
        self.is_lasting = false;
        self
    }

    pub fn path(&self) -> &Path {
        &self.path
    }
}

/// What is wanted of an archive besides its proof.
#[derive(Debug)]
pub struct FetchOptions {
    /// Where its snapshot goes.
    pub target: Option<FetchTarget>,
    /// What opens it.
    pub identities: Option<Arc<AgeIdentities>>,
}

/// Reads an archive and proves it; the snapshot ends up in the target, if there is one.
pub async fn prove_archive(
    store: &dyn ObjectStore,
    key: &ObjectKey,
    manifest: &Manifest,
    wanted: FetchOptions,
    cancel: &CancellationToken,
) -> Result<CheckedSnapshot, FetchError> {
    let progress = Arc::new(TaskProgress::default());
    let _shown = ProgressDisplay::start(Arc::clone(&progress));
    let FetchOptions { target, identities } = wanted;
    let Some(target) = target else {
        let reading = ArchiveReadOptions { identities, ..ArchiveReadOptions::default() };
        return Ok(read_archive(store, key, manifest, reading, &progress, cancel).await?);
    };
    let partial = PartialFile::make(&target.path)?;
    partial.check_space(u64::try_from(manifest.snapshot.size_bytes).unwrap_or(0))?;
    let reading = ArchiveReadOptions { sink: Some(partial.share()?), identities };
    let facts = read_archive(store, key, manifest, reading, &progress, cancel).await?;
    if target.is_lasting {
        tokio::select! {
            biased;
            () = cancel.cancelled() => {
                let stopped = StoreError::Cancelled { what: "writing the snapshot".to_owned() };
                return Err(ArchiveReadError::Store(stopped).into());
            }
            written = partial.begin()?.finish() => written?,
        }
        write_manifest_beside(&target.path, manifest).map_err(PartialFileError::from)?;
        partial.place_or_keep()?;
    } else {
        partial.place_unsynced()?;
    }
    Ok(facts)
}

/// Shows progress on a terminal until it is dropped.
struct ProgressDisplay(Arc<Mutex<Option<ProgressPrinter>>>);

impl ProgressDisplay {
    fn start(progress: Arc<TaskProgress>) -> Self {
        let printer = Arc::new(Mutex::new(std::io::stderr().is_terminal().then(ProgressPrinter::new)));
        let shared = Arc::clone(&printer);
        tokio::spawn(async move {
            loop {
                tokio::time::sleep(SHOW_EVERY).await;
                let Ok(mut printer) = shared.lock() else { return };
                let Some(printer) = printer.as_mut() else { return };
                if let Some((done, total)) = progress.bytes() {
                    let figures = bar(i64::try_from(done).ok(), i64::try_from(total).ok());
                    printer.show(&ProgressMoment { stage: format!("of {} MiB", total >> 20), figures });
                }
            }
        });
        Self(printer)
    }
}

impl Drop for ProgressDisplay {
    fn drop(&mut self) {
        if let Some(mut printer) = self.0.lock().ok().and_then(|mut printer| printer.take()) {
            printer.clear();
        }
    }
}

/// The manifest of a snapshot that no disk has room for.
#[cfg(any(test, feature = "fixtures"))]
pub fn fetched_manifest() -> Manifest {
    serde_json::from_value(serde_json::json!({
        "backupId": "20261124-020304-00000001", "data": "data", "attempt": 1,
        "object": {"namespace": "n", "name": "b", "spec": {"locationRef": {"name": "l"}}},
        "cluster": {"uid": "uid", "etcdClusterId": "1", "members": []},
        "snapshot": {"nodeName": "m1", "member": "m1", "etcdVersion": "3.6.0", "sizeBytes": 1_u64 << 62, "sha256": ""},
        "archive": {"sizeBytes": 1, "sha256": "", "compression": "zstd"},
        "verification": {"level": "Content", "time": "2026-11-24T02:03:04Z"},
        "startTime": "2026-11-24T02:03:04Z", "completionTime": "2026-11-24T02:03:05Z", "tools": {},
    }))
    .unwrap()
}

#[cfg(test)]
mod tests {
    use std::ffi::OsStr;
    use std::os::unix::ffi::OsStrExt;

    use lifeboat_storage::MemoryStore;

    use super::*;

    #[test]
    fn a_file_has_the_name_that_was_given_whatever_bytes_are_in_it() {
        let target =
            FetchTarget::new(Path::new(OsStr::from_bytes(b"/gr\xf6\xdfe-{time}.db")), &fetched_manifest()).unwrap();
        assert_eq!(target.path().as_os_str().as_bytes(), b"/gr\xf6\xdfe-20261124-020304.db");
    }

    #[test]
    fn an_identity_may_be_pasted_but_not_endless() {
        use age::secrecy::ExposeSecret;
        #[allow(deprecated, reason = "users have X25519 keys")]
        let key = age::x25519::Identity::generate().to_string();
        let file = tempfile::NamedTempFile::new().unwrap();
        let text = format!("```console\r\n$ cat key.txt\r\n“{}”\u{200b}\u{a0}\r\n```\r\n", key.expose_secret());
        std::fs::write(&file, text).unwrap();
        assert!(read_identities(Some(file.path())).is_ok());
        assert!(matches!(read_identities(Some(Path::new("/dev/zero"))), Err(FetchError::IdentityFile { .. })));
    }

    #[tokio::test]
    async fn a_snapshot_without_room_is_not_begun() {
        let (dir, manifest) = (tempfile::tempdir().unwrap(), fetched_manifest());
        let target = FetchTarget::new(&dir.path().join("{time}.db"), &manifest).unwrap();
        let wanted = FetchOptions { target: Some(target), identities: None };
        let (store, key) = (MemoryStore::new(), ObjectKey::parse("data").unwrap());
        let error = prove_archive(&store, &key, &manifest, wanted, &CancellationToken::new()).await.unwrap_err();
        // The store would have said that there is no such archive.
        assert!(matches!(error, FetchError::File(PartialFileError::NoSpace { .. })), "{error}");
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
    }
}
