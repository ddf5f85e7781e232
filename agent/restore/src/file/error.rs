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
    #[error("{path} is not a sound snapshot of etcd: {source}", path = .path.display())]
    Unsound { path: PathBuf, source: SnapshotError },
    #[error(
        "{path} is a copy of etcd's member/snap/db and is torn, as every copy that is made while etcd runs: \
         {source}. Copy it again with etcd stopped, or take a snapshot",
        path = .path.display()
    )]
    TornCopy { path: PathBuf, source: SnapshotError },
    #[error(
        "{path} has every page of etcd's database, all sound, but not the SHA-256 that ends a snapshot, as a copy \
         of member/snap/db: pass --skip-hash-check to restore it",
        path = .0.display()
    )]
    NoChecksum(PathBuf),
    #[error("{path} cannot be proven: {reason}", path = .path.display())]
    Unproven { path: PathBuf, reason: &'static str },
    #[error("{path} is not an order of this version of lifeboat: {source}", path = .path.display())]
    BadOrder { path: PathBuf, source: DocumentError },
    #[error(
        "{path} has no order beside it: put it there with `lifeboat etcd restore`, so that every master restores alike",
        path = .0.display()
    )]
    NoOrder(PathBuf),
    #[error(transparent)]
    Order(#[from] OrderError),
    #[error(
        "this order was carried out here already: its token must not be used again. To go back to the same file once \
         more, begin again on the first master with --replace-order: that makes a new order, which every master \
         needs before etcd starts anywhere"
    )]
    DoneBefore,
    #[error("{0}")]
    Version(String),
    #[error("{0}")]
    NoTool(String),
    #[error("etcd's own tool failed: {0}")]
    Tool(String),
    #[error("the data that etcdutl restored differs from the file: {0}")]
    ReadBack(String),
    #[error(
        "the restore was interrupted and the new data was damaged. The old data is back in place and etcd is held: \
         restore again with the same file and order"
    )]
    DidNotLast,
    #[error("stopped before the exchange; it begins anew at the next start")]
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
