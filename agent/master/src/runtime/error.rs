//! What could not be seen or done on this master, told apart by whether trying again may help.

use crate::control_plane::pods::StaticPodFilesError;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{words}")]
pub struct HostControlError {
    /// What, and what to do about it.
    pub words: String,
    /// Trying again cannot help.
    pub is_permanent: bool,
}

pub type EffectResult = Result<(), HostControlError>;

pub fn permanent_error(words: impl Into<String>) -> HostControlError {
    HostControlError { words: words.into(), is_permanent: true }
}

/// Manifests that cannot be copied. Where only people can mend that, it is said at once: the others would stop and wait
/// for this master.
pub fn copy_error(error: StaticPodFilesError) -> HostControlError {
    HostControlError { is_permanent: error.is_permanent(), words: error.to_string() }
}

pub fn transient_error(error: impl std::fmt::Display) -> HostControlError {
    HostControlError { words: error.to_string(), is_permanent: false }
}
