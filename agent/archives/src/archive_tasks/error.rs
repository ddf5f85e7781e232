//! Why an archive was not pinned, deleted or proven, with the reason that people and the operator read. Pure.

use lifeboat_crds::document::DocumentError;
use lifeboat_crds::{Reason, TaskError};
use lifeboat_storage::StoreError;

use crate::archive::read::ArchiveReadError;
use crate::location::ownership::OwnershipError;
use crate::location::settings::SettingsError;
use crate::location::{LocationError, store_reason};
use crate::manifest::ManifestError;

/// The outcome of an errand that was not done.
#[derive(Debug, thiserror::Error)]
pub enum ArchiveTaskError {
    /// The location cannot be used.
    #[error(transparent)]
    Location(#[from] LocationError),
    /// The location may only be read.
    #[error(
        "location {0:?} is ReadOnly: nothing in it was changed. To allow changes, set its spec.accessMode to ReadWrite"
    )]
    ReadOnly(String),
    /// The store failed or refused.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The manifest cannot be used.
    #[error(transparent)]
    Manifest(#[from] ManifestError),
    /// Others own the place, or whose it is cannot be found out.
    #[error(transparent)]
    Ownership(#[from] OwnershipError),
    /// A mark cannot be read or written.
    #[error("{uri}: {source}; check who has write access to the location")]
    Document {
        /// The mark.
        uri: String,
        /// What is wrong.
        source: DocumentError,
    },
    /// There is no such archive.
    #[error("{uri} does not exist: the archive is missing")]
    Gone {
        /// Its manifest.
        uri: String,
    },
    /// An archive is not as it was written.
    #[error("{uri} has {found} bytes, but its manifest.json specifies {expected}")]
    Differs {
        /// Its data.
        uri: String,
        /// Size of that.
        found: u64,
        /// The size it should have.
        expected: i64,
    },
    /// Archives that are to stay may be lost, and this one may be the last.
    #[error(
        "this backup was not deleted, because backup {name}, which retention keeps instead, is missing or damaged: \
         {why}"
    )]
    Alone {
        /// What is to stay.
        name: String,
        /// What is wrong with it.
        why: String,
    },
    /// The archive is kept for ever.
    #[error(
        "the backup is pinned ({0}): remove the pin first, with `lifeboat backup unpin` or through the annotation \
         etcd.lifeboat.dev/pin of its EtcdBackup"
    )]
    Pinned(String),
    /// The archive could not be read, or is not what it should be.
    #[error(transparent)]
    Read(#[from] ArchiveReadError),
    /// Nothing in the object asks for it any more.
    #[error("the backup was not deleted, because its deletion is no longer requested")]
    NotAsked,
    /// The decision is of an API server that was rewound since.
    #[error("the backup was not deleted, because its deletion was decided before this cluster was restored")]
    BeforeRestore,
    /// A restore reverted the schedule whose retention decided this.
    #[error(
        "a restore reverted schedule {0}, so its retention is paused: `kubectl lifeboat status` shows how to resume it"
    )]
    RetentionReverted(String),
    /// The annotation that asks for this came back with a restore.
    #[error(
        "the annotation {0} was set before the cluster was restored, so it is ignored. Remove the annotation, and set \
         it again if you still want it to take effect"
    )]
    AnnotationReverted(&'static str),
    /// It is unknown whether a restore reverted the schedule.
    #[error(transparent)]
    Settings(#[from] SettingsError),
    /// The object names no archive.
    #[error("status.backupId: {0}")]
    NoBackupId(String),
    /// There was no end of it.
    #[error("the store was too slow: the task did not finish within {0} s; the next attempt will continue it")]
    Late(u64),
    /// The agent was stopped or the work was taken away.
    #[error("the task was interrupted")]
    Interrupted,
}

impl ArchiveTaskError {
    /// The reason from the closed list.
    pub fn reason(&self) -> Reason {
        match self {
            Self::Location(error) => error.reason(),
            Self::ReadOnly(_) => Reason::AccessDenied,
            Self::Store(error) | Self::Manifest(ManifestError::Store(error)) => store_reason(error),
            Self::Ownership(error) => error.reason(),
            Self::Manifest(
                ManifestError::Document { .. }
                | ManifestError::Foreign { .. }
                | ManifestError::OtherCluster { .. }
                | ManifestError::Altered { .. },
            )
            | Self::Differs { .. } => Reason::ArchiveCorrupt,
            Self::Document { .. } => Reason::VerificationFailed,
            // Upon this answer to a deletion the operator has all locations listed anew.
            Self::Gone { .. } | Self::Alone { .. } => Reason::ArchiveMissing,
            Self::Pinned(_) => Reason::Pinned,
            Self::Read(error) => read_reason(error),
            Self::NotAsked => Reason::Cancelled,
            Self::BeforeRestore | Self::Interrupted => Reason::Interrupted,
            Self::RetentionReverted(_) | Self::AnnotationReverted(_) => Reason::RevertedByRestore,
            Self::Settings(error) => error.reason(),
            Self::NoBackupId(_) => Reason::NotSupported,
            Self::Late(_) => Reason::DeadlineExceeded,
        }
    }

    /// As it is written into the execution's result.
    pub fn to_task_error(&self) -> TaskError {
        TaskError::new(self.reason(), self.to_string())
    }

    /// Whether nobody wants to hear of it.
    pub fn is_interruption(&self) -> bool {
        match self {
            Self::Interrupted
            | Self::Store(StoreError::Cancelled { .. })
            | Self::Ownership(OwnershipError::Store(StoreError::Cancelled { .. }))
            | Self::Manifest(ManifestError::Store(StoreError::Cancelled { .. }))
            | Self::Read(ArchiveReadError::Store(StoreError::Cancelled { .. })) => true,
            Self::Settings(error) => error.is_interruption(),
            Self::Location(_)
            | Self::ReadOnly(_)
            | Self::Store(_)
            | Self::Manifest(_)
            | Self::Ownership(_)
            | Self::Document { .. }
            | Self::Gone { .. }
            | Self::Differs { .. }
            | Self::Alone { .. }
            | Self::Pinned(_)
            | Self::Read(_)
            | Self::NotAsked
            | Self::BeforeRestore
            | Self::RetentionReverted(_)
            | Self::AnnotationReverted(_)
            | Self::NoBackupId(_)
            | Self::Late(_) => false,
        }
    }
}

fn read_reason(error: &ArchiveReadError) -> Reason {
    match error {
        ArchiveReadError::Store(StoreError::NotFound { .. }) => Reason::ArchiveMissing,
        ArchiveReadError::Store(error) => store_reason(error),
        ArchiveReadError::Corrupt(_) | ArchiveReadError::Snapshot(_) | ArchiveReadError::Mismatch(_) => {
            Reason::ArchiveCorrupt
        }
        ArchiveReadError::NotSupported(_) => Reason::NotSupported,
        ArchiveReadError::Encrypted { .. } => Reason::EncryptionKeyMissing,
        ArchiveReadError::Write(_) | ArchiveReadError::Stopped => Reason::VerificationFailed,
    }
}
