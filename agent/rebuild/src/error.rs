//! Why a rebuild did not begin, or did not end.

use std::fmt::Display;
use std::path::Path;

use lifeboat_archives::archives::ArchiveError;
use lifeboat_etcd::error::EtcdError;
use lifeboat_master::data_volume::error::DataVolumeError;
use lifeboat_master::host::crashsafe::FileWriteError;
use lifeboat_restore::file::error::FileRestoreError;

#[derive(Debug, thiserror::Error)]
pub enum RebuildError {
    /// This call changed nothing.
    #[error("{0}")]
    Refused(String),
    #[error("{0}")]
    Failed(String),
    #[error(transparent)]
    Archive(Box<ArchiveError>),
    #[error(transparent)]
    Snapshot(#[from] FileRestoreError),
    #[error(transparent)]
    Volume(#[from] DataVolumeError),
    #[error(transparent)]
    Etcd(#[from] EtcdError),
    #[error(transparent)]
    Write(#[from] FileWriteError),
}

impl RebuildError {
    /// 4 where it was refused, else 1.
    pub fn exit_code(&self) -> u8 {
        match self {
            Self::Refused(_) => 4,
            Self::Archive(error) => error.exit_code(),
            Self::Snapshot(error) if error.is_refusal() => 4,
            Self::Failed(_) | Self::Snapshot(_) | Self::Volume(_) | Self::Etcd(_) | Self::Write(_) => 1,
        }
    }

    pub(crate) fn refused(why: impl Display) -> Self {
        Self::Refused(why.to_string())
    }

    pub(crate) fn failed(why: impl Display) -> Self {
        Self::Failed(why.to_string())
    }

    pub(crate) fn archive(error: impl Into<ArchiveError>) -> Self {
        Self::Archive(Box::new(error.into()))
    }

    pub(crate) fn unreadable<E: Display>(path: &Path) -> impl FnOnce(E) -> Self {
        move |error| Self::Refused(format!("{} cannot be read: {error}", path.display()))
    }
}
