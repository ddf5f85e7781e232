//! A copy of a snapshot as it goes into the encryption, left on the master for a rehearsal. Writes one file, and gives
//! that up when the disk fails, or has held the backup up for too long.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use lifeboat_master::host::crashsafe::make_private_directory;
use lifeboat_master::host::space::read_space;

use crate::partial_file::PartialFile;

/// Where the copy goes.
#[derive(Clone, Debug)]
pub struct PlainCopyTarget {
    pub file: PathBuf,
    /// How long the backup may wait for the disk, in all.
    pub patience: Duration,
}

/// A copy in the making; nothing stays of one that is dropped.
pub struct PlainCopy {
    file: PartialFile,
    patience: Duration,
}

impl PlainCopy {
    /// Begins the copy of so many bytes, if it can.
    pub fn begin(PlainCopyTarget { file, patience }: &PlainCopyTarget, size: u64) -> Option<Self> {
        // Once for the copy, once for the spool of this very backup.
        or_give_up(check_room_beside_spool(file, size.saturating_mul(2)))?;
        or_give_up(make_private_directory(file.parent()?))?;
        // That of a snapshot which proved unsound, and is read again.
        let _ = std::fs::remove_file(file);
        Some(Self { file: or_give_up(PartialFile::make(file))?, patience: *patience })
    }

    /// Appends, and gives the copy back unless it is given up.
    pub fn write(self, bytes: &[u8]) -> Option<Self> {
        let begun = Instant::now();
        or_give_up(self.file.write(bytes))?;
        let patience = or_give_up(self.patience.checked_sub(begun.elapsed()).ok_or("the disk is too slow"))?;
        Some(Self { patience, ..self })
    }

    /// Gives the whole copy its name.
    pub fn finish(self) {
        or_give_up(self.file.place_unsynced());
    }
}

/// Refuses bytes that would take the file system below its reserve.
pub fn check_room_beside_spool(path: &Path, bytes: u64) -> Result<(), String> {
    let space = read_space(path).map_err(|error| format!("{}: {error}", path.display()))?;
    let needed = space.needed_for(bytes);
    if space.available >= needed {
        return Ok(());
    }
    Err(format!(
        "the file system of {} has {} MiB free, but {} MiB are needed, including {} MiB that are reserved for etcd and \
         backups: free up disk space",
        path.display(),
        space.available >> 20,
        needed >> 20,
        space.reserve() >> 20,
    ))
}

fn or_give_up<T>(step: Result<T, impl std::fmt::Display>) -> Option<T> {
    step.inspect_err(|error| tracing::warn!(%error, "could not keep a local copy of the snapshot for the rehearsal"))
        .ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_without_room_or_time_is_given_up_and_leaves_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let target = PlainCopyTarget { file: dir.path().join("copy.db"), patience: Duration::ZERO };
        assert!(PlainCopy::begin(&target, u64::MAX).is_none());
        let late = PlainCopy { file: PartialFile::make(&target.file).unwrap(), patience: Duration::ZERO };
        assert!(late.write(b"page").is_none());
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
    }
}
