//! Why something was not done to etcd's data volume. Pure.

use std::path::{Path, PathBuf};

use crate::host::crashsafe::FileWriteError;

/// Why it was not done. Unless it says otherwise, etcd's data is untouched.
#[derive(Debug, thiserror::Error)]
pub enum DataVolumeError {
    #[error("{path} cannot be {step}: {source}", path = .path.display())]
    Disk { step: &'static str, path: PathBuf, source: std::io::Error },
    #[error(transparent)]
    Write(#[from] FileWriteError),
    #[error("{path} is not a journal that this version of lifeboat can read: {words}", path = .path.display())]
    BadJournal { path: PathBuf, words: String },
    #[error("{path}: {words}", path = .path.display())]
    UnusableJournal { path: PathBuf, words: String },
    #[error("not enough disk space: {path} has {available} bytes free and needs {needed}. Nothing was changed. Free up \
             disk space and try again. `lifeboat restore cleanup` lists the old data of earlier restores, and can \
             delete it",
             path = .path.display())]
    NoSpace { path: PathBuf, available: u64, needed: u64 },
    #[error("{0}")]
    InUse(String),
    #[error("{0}")]
    Layout(String),
}

impl DataVolumeError {
    pub fn disk<'a>(step: &'static str, path: &'a Path) -> impl FnOnce(std::io::Error) -> Self + 'a {
        move |source| Self::Disk { step, path: path.to_owned(), source }
    }

    /// Whether the same try can never work: the node would have to change.
    pub const fn is_refusal(&self) -> bool {
        match self {
            Self::BadJournal { .. } | Self::NoSpace { .. } | Self::InUse(_) | Self::Layout(_) => true,
            Self::Disk { .. } | Self::Write(_) | Self::UnusableJournal { .. } => false,
        }
    }
}
