//! What executors on this master have around them: where they find it, how they are started, what people tell them and
//! hear of them, what is under way. Does nothing to etcd, and decides nothing of the protocol.

pub mod administrator;
pub mod executor_files;
pub mod highest_served;
pub mod kept_data;
pub mod launch;
pub mod local_status;
pub mod manual_decision;
pub mod preflight;
pub mod progress;
pub mod restore_host;
pub mod runtimes;
pub mod safety_record;
pub mod under_way;

use lifeboat_archives::archives::ArchiveError;
use lifeboat_archives::archives::file::LocationFileError;
use lifeboat_executor::{ExecutorError, RestoreDirectoryError, RestoreStartError, SealError};
use lifeboat_master::control_plane::pods::StaticPodFilesError;
use lifeboat_master::data_volume::error::DataVolumeError;
use lifeboat_master::host::crashsafe::FileWriteError;
use lifeboat_master::node::NodeError;
use lifeboat_master::runtime::error::HostControlError;

#[derive(Debug, thiserror::Error)]
pub enum HostRestoreError {
    /// It is refused; nothing was changed.
    #[error("{0}")]
    Refused(String),
    #[error("{0}")]
    Failed(String),
    /// It goes on, and is not waited for any longer.
    #[error("{0}")]
    GoesOn(String),
    #[error(transparent)]
    Node(#[from] NodeError),
    #[error(transparent)]
    Volume(#[from] DataVolumeError),
    #[error(transparent)]
    Archive(#[from] ArchiveError),
    #[error(transparent)]
    Start(#[from] RestoreStartError),
    #[error(transparent)]
    Seal(#[from] SealError),
    #[error(transparent)]
    Directory(#[from] RestoreDirectoryError),
    #[error(transparent)]
    Run(#[from] ExecutorError),
    #[error(transparent)]
    Write(#[from] FileWriteError),
    #[error(transparent)]
    Io(#[from] std::io::Error),
}

impl From<StaticPodFilesError> for HostRestoreError {
    fn from(error: StaticPodFilesError) -> Self {
        Self::Failed(error.to_string())
    }
}

impl From<HostControlError> for HostRestoreError {
    fn from(error: HostControlError) -> Self {
        Self::Failed(error.words)
    }
}

impl From<LocationFileError> for HostRestoreError {
    fn from(error: LocationFileError) -> Self {
        Self::Archive(error.into())
    }
}

impl HostRestoreError {
    /// Whether it is this master that failed, not the location.
    pub const fn is_host_failure(&self) -> bool {
        match self {
            Self::Node(_)
            | Self::Volume(_)
            | Self::Failed(_)
            | Self::Directory(_)
            | Self::Run(_)
            | Self::Write(_)
            | Self::Io(_)
            | Self::Start(RestoreStartError::Directory(_))
            | Self::Seal(SealError::Directory(_) | SealError::Volume(_)) => true,
            Self::Refused(_)
            | Self::GoesOn(_)
            | Self::Archive(_)
            | Self::Start(_)
            | Self::Seal(SealError::Slots(_)) => false,
        }
    }

    pub fn exit_code(&self) -> u8 {
        match self {
            Self::Refused(_) | Self::Start(RestoreStartError::Refused(_)) => 4,
            Self::GoesOn(_) => 3,
            Self::Node(error) => error.exit_code(),
            Self::Volume(error) if error.is_refusal() => 4,
            Self::Archive(error) => error.exit_code(),
            Self::Volume(_)
            | Self::Failed(_)
            | Self::Start(_)
            | Self::Seal(_)
            | Self::Directory(_)
            | Self::Run(_)
            | Self::Write(_)
            | Self::Io(_) => 1,
        }
    }
}
