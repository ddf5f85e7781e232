//! The highest revision this host ever saw its etcd serve, kept on its disk: a restore must bump beyond it, and etcd
//! itself no longer knows it then.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use super::crashsafe::{self, FileWriteError};
use super::optional_file::none_if_missing;

const FILE: &str = "highest-revision";
/// Written at most this often; what is lost with a crash is far below the bump of a restore.
const WRITE_EVERY: Duration = Duration::from_secs(60);

#[derive(Debug, thiserror::Error)]
pub enum RevisionError {
    #[error("{path} cannot be read: {source}")]
    Unreadable { path: PathBuf, source: io::Error },
    #[error(
        "{path} does not contain a revision number: delete the file, and the agent re-creates it at its next heartbeat"
    )]
    NotANumber { path: PathBuf },
    #[error(transparent)]
    Write(#[from] FileWriteError),
}

#[derive(Debug)]
pub struct HighestRevision {
    path: PathBuf,
    /// Never held while a disk is written.
    seen: Mutex<KnownRevision>,
    writing: Mutex<()>,
}

#[derive(Debug, Default)]
struct KnownRevision {
    highest: Option<i64>,
    written: Option<(i64, Instant)>,
}

impl HighestRevision {
    pub fn load(state_dir: &Path) -> Result<Self, RevisionError> {
        let path = state_dir.join(FILE);
        let unreadable = |source| RevisionError::Unreadable { path: path.clone(), source };
        let text = none_if_missing(std::fs::read_to_string(&path)).map_err(unreadable)?;
        let highest = text.map(|text| text.trim().parse::<i64>()).transpose();
        let highest = highest.map_err(|_| RevisionError::NotANumber { path })?;
        Ok(Self { seen: Mutex::new(KnownRevision { highest, written: None }), ..Self::unknown(state_dir) })
    }

    /// Starts from nothing, where the file cannot be read and a heartbeat must go on.
    pub fn unknown(state_dir: &Path) -> Self {
        Self { path: state_dir.join(FILE), seen: Mutex::default(), writing: Mutex::default() }
    }

    pub fn get(&self) -> Option<i64> {
        self.seen().highest
    }

    /// Takes note of a revision. Says whether to [`HighestRevision::keep`] it: it is the highest, and the last write is
    /// a minute past.
    pub fn observe(&self, revision: i64, now: Instant) -> bool {
        let mut seen = self.seen();
        let highest = seen.highest.map_or(revision, |known| known.max(revision));
        let is_on_disk = match seen.written {
            Some((written, at)) => written == highest || now.duration_since(at) < WRITE_EVERY,
            None => seen.highest == Some(highest),
        };
        seen.highest = Some(highest);
        !is_on_disk
    }

    /// Writes the number down, unless another thread is still at it. Blocking.
    pub fn keep(&self, now: Instant) -> Result<(), RevisionError> {
        let Ok(_writing) = self.writing.try_lock() else { return Ok(()) };
        let Some(highest) = self.get() else { return Ok(()) };
        crashsafe::replace_file(&self.path, format!("{highest}\n").as_bytes(), 0o600)?;
        self.seen().written = Some((highest, now));
        Ok(())
    }

    fn seen(&self) -> MutexGuard<'_, KnownRevision> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_highest_revision_survives_and_never_falls() {
        let dir = tempfile::tempdir().unwrap();
        let now = Instant::now();
        let seen = HighestRevision::load(dir.path()).unwrap();
        assert_eq!(seen.get(), None);
        seen.keep(now).unwrap();
        assert!(seen.observe(100, now));
        seen.keep(now).unwrap();
        assert!(!seen.observe(40, now));
        assert_eq!(seen.get(), Some(100));
        let again = HighestRevision::load(dir.path()).unwrap();
        assert_eq!(again.get(), Some(100));
        assert!(!again.observe(41, now));
        assert_eq!(HighestRevision::load(dir.path()).unwrap().get(), Some(100));
    }

    #[test]
    fn it_is_written_at_most_once_a_minute() {
        let dir = tempfile::tempdir().unwrap();
        let now = Instant::now();
        let seen = HighestRevision::load(dir.path()).unwrap();
        let on_disk = || HighestRevision::load(dir.path()).unwrap().get();
        for (seconds, revision, expected) in [(0, 1, 1), (30, 2, 1), (59, 3, 1), (60, 3, 3), (61, 9, 3), (120, 9, 9)] {
            let now = now + Duration::from_secs(seconds);
            if seen.observe(revision, now) {
                seen.keep(now).unwrap();
            }
            assert_eq!(on_disk(), Some(expected), "after {seconds} s");
        }
    }

    #[test]
    fn a_damaged_file_is_reported() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join(FILE), "12x").unwrap();
        assert!(HighestRevision::load(dir.path()).is_err());
    }
}
