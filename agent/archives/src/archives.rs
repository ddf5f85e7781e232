//! What lies in a location, for people at a terminal: listed, described, verified, fetched, pinned, deleted. Needs no
//! API server.
//!
//! Works on a location described in a file and the store behind it; only pins, deletions and an applied policy change
//! anything there, and only by those whose archives they are. A location holds what its
//! manifests say, whether or not any EtcdBackup knows of it.

mod backup_name;
mod change;
mod cluster_archives;
mod clusters;
mod documents;
mod fetch;
pub mod file;
mod location_arguments;
mod manifest_file;
mod output;
mod ownership_check;
mod read_commands;
mod retention;
pub mod saved_locations;
mod trust;
pub mod typed_flags;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use jiff::Timestamp;
use lifeboat_cli::selector::{BackupSelector, WantedBackup};
use lifeboat_crds::BackupId;
use lifeboat_crds::manifest::Manifest;
use lifeboat_crds::signing::SignatureState;
use lifeboat_master::host::keys::HostKeysError;
use lifeboat_snapshot::CheckedSnapshot;
use lifeboat_storage::StoreError;
use tokio_util::sync::CancellationToken;

pub use self::backup_name::parse_backup_name;
pub use self::change::{DeleteArguments, PinArguments, UnpinArguments, run_delete, run_pin, run_unpin};
pub use self::cluster_archives::{ClusterArchives, print_remark};
#[cfg(any(test, feature = "fixtures"))]
pub use self::fetch::fetched_manifest;
pub use self::fetch::{FetchError, FetchOptions, FetchTarget, prove_archive, read_identities};
use self::file::LocationFileError;
pub use self::location_arguments::{ArchiveLocationArguments, LocationSelector, StateArguments, is_typed};
pub use self::manifest_file::{read_manifest_beside, write_manifest_beside};
pub use self::output::{ListedArchive, ShownArchive, verification_report};
pub use self::read_commands::{
    DescribeArguments, DownloadArguments, ListArguments, VerifyArguments, run_describe, run_download, run_list,
    run_verify,
};
pub use self::retention::{JudgedArchive, RetentionArguments, run_retention};
pub use self::trust::describe_signature;
use crate::archive::encryption::AgeIdentities;
use crate::archive::read::ArchiveReadError;
use crate::archive_tasks::ArchiveTaskError;
use crate::location::LocationError;
use crate::manifest::{FoundManifest, ManifestError};
use crate::partial_file::PartialFileError;

/// Selects one backup in a location.
#[derive(Debug, clap::Args)]
pub struct ArchiveSelector {
    #[command(flatten)]
    pub backup: BackupSelector,
    #[command(flatten)]
    pub place: ArchiveLocationArguments,
}

impl ArchiveSelector {
    pub fn wanted(&self) -> Result<WantedBackup, ArchiveError> {
        self.backup.wanted(Timestamp::now()).map_err(ArchiveError::Usage)
    }
}

/// The key that decrypts an encrypted backup.
#[derive(Debug, clap::Args)]
pub struct IdentityArguments {
    /// Private key file that decrypts the backup, as written by the tool age-keygen. Required only for an encrypted
    /// backup.
    #[arg(long, value_name = "FILE", env = "LIFEBOAT_IDENTITY")]
    identity: Option<PathBuf>,
}

impl IdentityArguments {
    /// A key that no flag named.
    pub const fn of(identity: PathBuf) -> Self {
        Self { identity: Some(identity) }
    }

    /// The file with the key.
    pub fn path(&self) -> Option<&Path> {
        self.identity.as_deref()
    }
}

/// Why a command did not do what was asked.
#[derive(Debug, thiserror::Error)]
pub enum ArchiveError {
    /// The command line is invalid in a way that its parser cannot see.
    #[error("{0}")]
    Usage(String),
    /// The location's file cannot be used.
    #[error(transparent)]
    File(#[from] LocationFileError),
    /// The location cannot be used.
    #[error(transparent)]
    Location(#[from] LocationError),
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// Several clusters share the prefix.
    #[error(
        "{place} contains backups of several clusters: pass --cluster with one of {clusters}. If these are not cluster \
         UIDs, the prefix or subPath of the location is wrong"
    )]
    SeveralClusters {
        /// The store.
        place: String,
        /// Their UIDs.
        clusters: String,
    },
    /// Nothing of that cluster.
    #[error("{place} contains no backups of cluster {wanted}; clusters in this location: {known}")]
    NoSuchCluster {
        /// The store.
        place: String,
        wanted: String,
        known: String,
    },
    /// They lie deeper.
    #[error(
        "{place} contains no backups, but its subdirectory {folder}/ does: append that path to the location's prefix \
         (bucket or container) or subPath (directory)"
    )]
    Below {
        /// The store.
        place: String,
        folder: String,
    },
    /// It is a part of a cluster's own folder.
    #[error(
        "{place} points inside the backup directory of one cluster: shorten the location's prefix (bucket or \
         container) or subPath (directory) so that it ends before the cluster's UID"
    )]
    Within {
        /// The store.
        place: String,
    },
    /// There is nothing.
    #[error("{0} contains no backups of any cluster: check the location's bucket and prefix, or its path and subPath")]
    Empty(String),
    #[error("{place} contains no backup {wanted}: run `lifeboat backup list` to see the available backups")]
    NoSuchArchive {
        /// The store.
        place: String,
        wanted: String,
    },
    /// A key named by a human is none.
    #[error(transparent)]
    Keys(#[from] HostKeysError),
    /// A manifest was altered: neither it nor its archive is to be believed.
    #[error(
        "the signature of backup {0} is INVALID: its manifest.json was altered after it was written. Check who has \
         write access to the location, and use another backup"
    )]
    Altered(BackupId),
    /// A manifest cannot be read.
    #[error(transparent)]
    Manifest(#[from] ManifestError),
    /// What was asked for was found beside others that cannot be read.
    #[error("the backup is intact, but it may not be the newest, because other backups could not be read: {0}")]
    LeftOut(String),
    /// The archive could not be read, or is corrupt.
    #[error(transparent)]
    Fetch(#[from] FetchError),
    /// The archive could not be changed.
    #[error(transparent)]
    Keep(#[from] ArchiveTaskError),
    /// What was asked for is not done.
    #[error("{0}")]
    Refused(String),
    /// Not everything that was to go went.
    #[error("some backups were not deleted:\n{0}")]
    NotDeleted(String),
    /// Standard output is gone.
    #[error("cannot write the output: {0}")]
    Output(#[from] std::io::Error),
}

impl ArchiveError {
    /// The exit code (docs/reference/host-files.md): 1 failed, 2 invalid, 4 refused before anything was done.
    pub fn exit_code(&self) -> u8 {
        match self {
            Self::Usage(_) => 2,
            Self::File(_)
            | Self::Keys(_)
            | Self::SeveralClusters { .. }
            | Self::NoSuchCluster { .. }
            | Self::Below { .. }
            | Self::Within { .. }
            | Self::Empty(_)
            | Self::NoSuchArchive { .. }
            | Self::Refused(_)
            | Self::Keep(ArchiveTaskError::Pinned(_))
            | Self::Fetch(FetchError::File(
                PartialFileError::Exists(_) | PartialFileError::Busy(_) | PartialFileError::NoSpace { .. },
            ))
            | Self::Fetch(FetchError::IdentityFile { .. } | FetchError::Identity { .. })
            | Self::Fetch(FetchError::Read(ArchiveReadError::Encrypted { .. })) => 4,
            Self::Location(_)
            | Self::Store(_)
            | Self::Altered(_)
            | Self::Manifest(_)
            | Self::LeftOut(_)
            | Self::Fetch(_)
            | Self::Keep(_)
            | Self::NotDeleted(_)
            | Self::Output(_) => 1,
        }
    }
}

/// An archive whose snapshot lies in a file.
pub struct FetchedArchive {
    pub found: FoundManifest,
    pub facts: CheckedSnapshot,
    pub file: PathBuf,
    /// The contents of `--identity`, which may be a pipe that can be read only once.
    pub identities: Option<Arc<AgeIdentities>>,
    archives: ClusterArchives,
}

impl FetchedArchive {
    /// The control plane's files, still encrypted, if the archive has them. `found` is read without them.
    pub async fn fetch_control_plane_files(&self) -> Result<Option<String>, ArchiveError> {
        if self.found.manifest.control_plane.as_ref().is_none_or(|files| files.facts.files < 1) {
            return Ok(None);
        }
        let whole = self.archives.manifests().fetch_with_files(&self.found.manifest.backup_id).await?;
        refuse_altered(&whole)?;
        Ok(whole.manifest.control_plane.and_then(|files| files.data))
    }
}

/// Proves an archive and leaves its snapshot where `target` says, which may also refuse it for what its manifest says.
pub async fn fetch_archive(
    which: &ArchiveSelector,
    unlock: &IdentityArguments,
    target: impl FnOnce(&Manifest) -> Result<FetchTarget, ArchiveError>,
    cancel: &CancellationToken,
) -> Result<FetchedArchive, ArchiveError> {
    let identities = read_identities(unlock.path())?;
    let (shelf, found) = ClusterArchives::open_one(which, cancel).await?;
    refuse_altered(&found)?;
    let manifest = &found.manifest;
    let target = target(manifest)?;
    let file = target.path().to_owned();
    let wanted = FetchOptions { target: Some(target), identities: identities.clone() };
    let facts = prove_archive(shelf.store.as_ref(), &shelf.data_key(manifest)?, manifest, wanted, cancel).await?;
    shelf.warn_of_unread_keys(&found);
    Ok(FetchedArchive { found, facts, file, identities, archives: shelf })
}

/// Whoever closes the pipe (`| head`) has seen enough. Only where nothing is left to be done.
fn until_closed(written: std::io::Result<()>) -> Result<(), ArchiveError> {
    match written {
        Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => Ok(()),
        written => Ok(written?),
    }
}

/// An altered manifest is worse than none: what it says of the archive proves nothing.
fn refuse_altered(found: &FoundManifest) -> Result<(), ArchiveError> {
    match &found.signature {
        SignatureState::Valid(_) | SignatureState::Unknown(_) | SignatureState::Unsigned => Ok(()),
        SignatureState::Invalid => Err(ArchiveError::Altered(found.manifest.backup_id.clone())),
    }
}
