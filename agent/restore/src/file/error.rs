//! Why a restore of this node was not done. Pure.

use std::path::{Path, PathBuf};

use lifeboat_archives::partial_file::PartialFileError;
use lifeboat_crds::document::DocumentError;
use lifeboat_master::data_volume::error::DataVolumeError;
use lifeboat_master::host::crashsafe::FileWriteError;
use lifeboat_snapshot::SnapshotError;

use super::order::OrderError;

/// Why it was not done. Unless it says otherwise, the old data is untouched.
#[derive(Debug, thiserror::Error)]
pub enum FileRestoreError {
    #[error(transparent)]
    Volume(#[from] DataVolumeError),
    #[error(transparent)]
    Copy(#[from] PartialFileError),
    #[error("{path} is not a valid etcd snapshot: {source}", path = .path.display())]
    Unsound { path: PathBuf, source: SnapshotError },
    #[error(
        "{path} is an inconsistent (torn) copy of etcd's member/snap/db, which happens if the file is copied while \
         etcd is running: {source}. Copy it again with etcd stopped, or take a snapshot",
        path = .path.display()
    )]
    TornCopy { path: PathBuf, source: SnapshotError },
    #[error(
        "{path} is a complete and intact etcd database, but does not end with a SHA-256 checksum as a snapshot does. \
         This is normal for a copy of member/snap/db. To restore it, pass --skip-hash-check",
        path = .0.display()
    )]
    NoChecksum(PathBuf),
    #[error("{path} cannot be verified: {reason}", path = .path.display())]
    Unproven { path: PathBuf, reason: &'static str },
    #[error("{path} is not an order file that this version of lifeboat can read: {source}", path = .path.display())]
    BadOrder { path: PathBuf, source: DocumentError },
    #[error(
        "{path} has no order file next to it: stage the snapshot with `lifeboat etcd restore`, so that all \
         control-plane nodes restore it with the same parameters",
        path = .0.display()
    )]
    NoOrder(PathBuf),
    #[error(transparent)]
    Order(#[from] OrderError),
    #[error(
        "this node was already restored with this order file. If you only missed the result, this node is done: \
         continue with the other nodes. To restore the same snapshot a second time, start again on the first node with \
         --replace-order, because a cluster token must not be reused. Every control-plane node needs the new order \
         file before etcd starts on any of them"
    )]
    DoneBefore,
    #[error("{0}")]
    Version(String),
    #[error("{0}")]
    NoTool(String),
    #[error("etcd's restore tool failed: {0}")]
    Tool(String),
    #[error("the data that etcdutl restored differs from the file: {0}")]
    ReadBack(String),
    #[error(
        "the restore was interrupted and the restored data was damaged. The old data is back in place, and etcd is \
         prevented from starting. Run the restore again with the same snapshot and order file"
    )]
    DidNotLast,
    #[error("stopped before the data was swapped; the restore is retried at the next start")]
    Interrupted,
}

impl From<FileWriteError> for FileRestoreError {
    fn from(error: FileWriteError) -> Self {
        Self::Volume(error.into())
    }
}

impl FileRestoreError {
    pub fn disk<'a>(step: &'static str, path: &'a Path) -> impl FnOnce(std::io::Error) -> Self + 'a {
        move |source| DataVolumeError::disk(step, path)(source).into()
    }

    /// Whether it lies with etcd's tool, which may have been killed: the same try may work, but not for ever.
    pub const fn is_tool_failure(&self) -> bool {
        matches!(self, Self::Tool(_) | Self::ReadBack(_))
    }

    /// Whether the same try can never work: the file, the order or the node would have to change.
    pub const fn is_refusal(&self) -> bool {
        match self {
            Self::Volume(error) => error.is_refusal(),
            Self::Unsound { .. }
            | Self::TornCopy { .. }
            | Self::NoChecksum(_)
            | Self::Unproven { .. }
            | Self::BadOrder { .. }
            | Self::NoOrder(_)
            | Self::Order(_)
            | Self::DoneBefore
            | Self::Version(_)
            | Self::NoTool(_) => true,
            Self::Copy(_) | Self::Tool(_) | Self::ReadBack(_) | Self::DidNotLast | Self::Interrupted => false,
        }
    }
}
