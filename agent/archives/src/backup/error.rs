//! Why a backup did not come about, with the reason that people and the operator read. Pure.

use lifeboat_crds::document::DocumentError;
use lifeboat_crds::{Reason, TaskError};
use lifeboat_etcd::error::{EtcdError, EtcdErrorClass};
use lifeboat_snapshot::SnapshotError;
use lifeboat_storage::{ErrorClass, StoreError};

use super::comparison::DivergedMembers;
use crate::archive::encryption::RecipientError;
use crate::archive::read::ArchiveReadError;
use crate::archive::spool::SpoolError;
use crate::archive::transfer::TransferError;
use crate::location::ownership::OwnershipError;
use crate::location::settings::SettingsError;
use crate::location::{LocationError, store_reason};
use crate::manifest::ManifestError;

/// The outcome of an attempt that made no archive.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// The location cannot be used.
    #[error("{0}")]
    Location(#[source] LocationError),
    /// The location may only be read.
    #[error("location {0:?} is ReadOnly: back up to another location, or set its spec.accessMode to ReadWrite")]
    ReadOnly(String),
    /// Others own the place, or whose it is cannot be found out.
    #[error(transparent)]
    Ownership(#[from] OwnershipError),
    /// The archive is to be encrypted, and the location does not say to whom.
    #[error(transparent)]
    Encryption(#[from] RecipientError),
    /// A restore reverted the encryption, and there are no earlier recipients that can be used.
    #[error("{0} Re-apply the earlier settings, or accept the restored ones: `kubectl lifeboat status` shows how")]
    EncryptionReverted(String),
    /// It is unknown whether a restore reverted the encryption.
    #[error("{0}")]
    Settings(#[source] SettingsError),
    /// This host's files lead to no etcd.
    #[error("etcd on this node cannot be reached: {0}")]
    NoMember(String),
    /// The etcd here is not the cluster's.
    #[error("{0}")]
    Disused(String),
    /// etcd did not answer.
    #[error(transparent)]
    Etcd(#[from] EtcdError),
    /// The transfer failed.
    #[error(transparent)]
    Transfer(#[from] TransferError),
    /// What was read from etcd's own file is no whole snapshot; what etcd sends may be one.
    #[error("the data read from etcd's database file failed verification: {0}")]
    UnsoundFile(#[source] SnapshotError),
    /// The store failed at a small question.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The manifest cannot be written.
    #[error("manifest.json cannot be written: {0}")]
    Document(#[from] DocumentError),
    /// The manifest that is there cannot be used.
    #[error(transparent)]
    Manifest(#[from] ManifestError),
    /// The archive was deleted while this attempt was cut off.
    #[error(
        "this backup was deleted while the attempt was running (see {uri}), so the data that the attempt uploaded is \
         also deleted"
    )]
    GivenUp {
        /// The mark.
        uri: String,
    },
    /// There is a manifest and no archive.
    #[error(
        "{uri} is missing, although the manifest.json of this backup refers to it: check who deletes objects in the \
         location, and create a new backup"
    )]
    DataMissing {
        /// The archive.
        uri: String,
    },
    /// There is a manifest and another archive.
    #[error(
        "{uri} has {found} bytes, but the manifest.json of this backup specifies {expected}: check who has write \
         access to the location, and create a new backup"
    )]
    DataDiffers {
        /// The archive.
        uri: String,
        /// Its size.
        found: u64,
        /// The size it should have.
        expected: i64,
    },
    /// The archive is not what was written.
    #[error(
        "the archive that was read back from the store differs from what was uploaded, so the backup was not \
         completed: {0}"
    )]
    ReadBack(#[source] ArchiveReadError),
    /// The members hold different data.
    #[error(
        "the etcd members have different data at revision {revision}: {words}. No backup is created until it is clear \
         which data is correct. Use `etcdctl endpoint hashkv --cluster` to find out which members are correct. Then \
         repair the other members one at a time: run `lifeboat member repair` on their nodes, or use `etcdctl member \
         remove` and `etcdctl member add`",
        revision = .diverged.revision
    )]
    Diverged {
        diverged: DivergedMembers,
        /// The same for people.
        words: String,
    },
    /// The snapshot is not what its member holds.
    #[error(
        "the snapshot from etcd member {member} did not match that member's own hash of its keys in two comparisons: \
         check the disk and memory of its node"
    )]
    StreamDiffers { member: String },
    /// The time was up before etcd was read.
    #[error("this attempt timed out before etcd could be read: the API server, the store or etcd did not respond")]
    Late,
    /// A thread ended in a panic.
    #[error(
        "a thread of the agent crashed while {0}: see the agent's log. This is a bug in Lifeboat; please report it"
    )]
    Died(&'static str),
    /// The agent was stopped or the object went away under it.
    #[error("the attempt was interrupted")]
    Interrupted,
}

impl BackupError {
    /// The reason from the closed list.
    pub fn reason(&self) -> Reason {
        match self {
            Self::Location(error) => match error.reason() {
                // Here a store that is away is a try that failed; whether the location is away is for its probe to say.
                Reason::LocationUnavailable => Reason::UploadFailed,
                reason => reason,
            },
            Self::ReadOnly(_) => Reason::AccessDenied,
            Self::Ownership(OwnershipError::Unclaimed { .. }) => Reason::UploadFailed,
            Self::Ownership(
                error @ (OwnershipError::Document { .. }
                | OwnershipError::Damaged(_)
                | OwnershipError::OwnedByAnother(_)),
            ) => error.reason(),
            Self::Encryption(_) => Reason::EncryptionKeyMissing,
            Self::EncryptionReverted(_) => Reason::RevertedByRestore,
            Self::Settings(error) => error.reason(),
            Self::NoMember(_) | Self::Disused(_) => Reason::NoHealthyMember,
            Self::Etcd(error) => etcd_reason(error),
            Self::Transfer(error) => transfer_reason(error),
            Self::Store(error) => upload_reason(error),
            Self::Ownership(OwnershipError::Store(error)) | Self::Manifest(ManifestError::Store(error)) => {
                upload_reason(error)
            }
            Self::Document(_)
            | Self::Manifest(
                ManifestError::Document { .. } | ManifestError::Foreign { .. } | ManifestError::OtherCluster { .. },
            ) => Reason::VerificationFailed,
            Self::UnsoundFile(_) | Self::ReadBack(_) | Self::Diverged { .. } | Self::StreamDiffers { .. } => {
                Reason::VerificationFailed
            }
            Self::GivenUp { .. } => Reason::Cancelled,
            Self::DataMissing { .. } => Reason::ArchiveMissing,
            Self::DataDiffers { .. } | Self::Manifest(ManifestError::Altered { .. }) => Reason::ArchiveCorrupt,
            Self::Late => Reason::DeadlineExceeded,
            Self::Died(_) => Reason::SnapshotFailed,
            Self::Interrupted => Reason::Interrupted,
        }
    }

    /// As it is written into the execution's result.
    pub fn to_task_error(&self) -> TaskError {
        TaskError::new(self.reason(), self.to_string())
    }

    /// Whether it was refused before anything was written, and would be again.
    pub const fn is_refusal(&self) -> bool {
        match self {
            Self::ReadOnly(_)
            | Self::Disused(_)
            | Self::Encryption(_)
            | Self::EncryptionReverted(_)
            | Self::Ownership(OwnershipError::OwnedByAnother(_)) => true,
            Self::Etcd(error) | Self::Transfer(TransferError::Etcd(error)) => error.is_denied(),
            _ => false,
        }
    }

    /// Whether nobody wants to hear of it: the work was taken away, or the agent ends and another repeats the attempt.
    pub fn is_interruption(&self) -> bool {
        match self {
            Self::Interrupted
            | Self::Transfer(TransferError::Cancelled)
            | Self::Store(StoreError::Cancelled { .. })
            | Self::Ownership(OwnershipError::Store(StoreError::Cancelled { .. }))
            | Self::Manifest(ManifestError::Store(StoreError::Cancelled { .. })) => true,
            Self::Location(_)
            | Self::ReadOnly(_)
            | Self::Ownership(_)
            | Self::Encryption(_)
            | Self::EncryptionReverted(_)
            | Self::Settings(_)
            | Self::NoMember(_)
            | Self::Disused(_)
            | Self::Etcd(_)
            | Self::Transfer(_)
            | Self::UnsoundFile(_)
            | Self::Store(_)
            | Self::Document(_)
            | Self::Manifest(_)
            | Self::GivenUp { .. }
            | Self::DataMissing { .. }
            | Self::DataDiffers { .. }
            | Self::ReadBack(_)
            | Self::Diverged { .. }
            | Self::StreamDiffers { .. }
            | Self::Late
            | Self::Died(_) => false,
        }
    }
}

impl From<SettingsError> for BackupError {
    fn from(error: SettingsError) -> Self {
        match error {
            SettingsError::Location(error) => Self::Location(error),
            SettingsError::Ownership(error) => Self::Ownership(error),
            SettingsError::Store(error) => Self::Store(error),
            SettingsError::Damaged { .. } => Self::Settings(error),
        }
    }
}

fn etcd_reason(error: &EtcdError) -> Reason {
    match error.class() {
        EtcdErrorClass::Unavailable => Reason::NoHealthyMember,
        EtcdErrorClass::Access | EtcdErrorClass::Denied | EtcdErrorClass::Transfer => Reason::SnapshotFailed,
        EtcdErrorClass::Request => Reason::LimitsTooLow,
    }
}

fn transfer_reason(error: &TransferError) -> Reason {
    match error {
        TransferError::Etcd(error) => etcd_reason(error),
        TransferError::Snapshot(_) | TransferError::EndedEarly { .. } => Reason::VerificationFailed,
        TransferError::Store(error) => upload_reason(error),
        TransferError::Spool(SpoolError::Full { .. } | SpoolError::File { .. }) => Reason::InsufficientSpool,
        TransferError::Spool(SpoolError::Damaged { .. }) => Reason::VerificationFailed,
        TransferError::Spool(SpoolError::Closed) | TransferError::Stopped | TransferError::Compress(_) => {
            Reason::SnapshotFailed
        }
        TransferError::Deadline(_) | TransferError::TooSlow { .. } => Reason::DeadlineExceeded,
        TransferError::Cancelled => Reason::Interrupted,
    }
}

/// A store that is away or full makes an upload fail; everything else it says is about the location.
fn upload_reason(error: &StoreError) -> Reason {
    match error.class() {
        ErrorClass::Unavailable
        | ErrorClass::Full
        | ErrorClass::Missing
        | ErrorClass::Conflict
        | ErrorClass::TooLarge => Reason::UploadFailed,
        ErrorClass::Cancelled => Reason::Interrupted,
        ErrorClass::Refused
        | ErrorClass::CredentialsMissing
        | ErrorClass::Misconfigured
        | ErrorClass::NotSupported
        | ErrorClass::Corrupt
        | ErrorClass::Held => store_reason(error),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn each_kind_of_trouble_has_its_reason() {
        let away = || StoreError::Unavailable { store: "s3://b".into(), words: "refused".into() };
        let denied = StoreError::AccessDenied { store: "s3://b".into(), words: "no".into(), check: "keys" };
        let silent = EtcdError::NoAnswer { url: "https://127.0.0.1:2379".into(), within: Duration::from_secs(5) };
        let cases = [
            (BackupError::Store(away()), Reason::UploadFailed),
            (BackupError::Location(LocationError::Store(away())), Reason::UploadFailed),
            (BackupError::Store(denied), Reason::AccessDenied),
            (BackupError::Etcd(silent), Reason::NoHealthyMember),
            (TransferError::Snapshot(SnapshotError::NoMeta).into(), Reason::VerificationFailed),
            (TransferError::Deadline("reading").into(), Reason::DeadlineExceeded),
            (BackupError::Died("reading"), Reason::SnapshotFailed),
        ];
        for (error, reason) in cases {
            assert_eq!(error.reason(), reason, "{error}");
            assert!(!error.is_interruption());
        }
        assert!(BackupError::Transfer(TransferError::Cancelled).is_interruption());
        let denied = EtcdError::Denied { url: "u".into(), words: "permission denied".into(), users: vec![] };
        assert!(BackupError::from(TransferError::Etcd(denied)).is_refusal(), "waiting does not help");
    }
}
