//! Free space of the file system below a path. One system call; changes nothing.

use std::io;
use std::path::Path;

/// Of a file system that is left free, in percent.
const RESERVE_PERCENT: u64 = 5;
/// No reserve is larger: on a large disk a percentage is far more than etcd needs to keep running.
const LARGEST_RESERVE: u64 = 4 << 30;

/// Space of a file system, bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileSystemSpace {
    /// What a process without privileges may still write.
    pub available: u64,
    pub total: u64,
}

impl FileSystemSpace {
    /// What must be available for so many bytes, so that some is left.
    pub const fn needed_for(self, bytes: u64) -> u64 {
        bytes.saturating_add(self.reserve())
    }

    pub const fn usable(self) -> u64 {
        self.available.saturating_sub(self.reserve())
    }

    pub const fn reserve(self) -> u64 {
        self.reserve_of(RESERVE_PERCENT)
    }

    /// So many percent of the file system, up to the largest reserve.
    pub const fn reserve_of(self, percent: u64) -> u64 {
        let share = self.total / 100 * percent;
        if share < LARGEST_RESERVE { share } else { LARGEST_RESERVE }
    }
}

/// Space of the file system that holds `path`, or would once it is made.
pub fn read_space(path: &Path) -> io::Result<FileSystemSpace> {
    let existing = path.ancestors().find(|ancestor| ancestor.exists()).unwrap_or(path);
    let stat = rustix::fs::statvfs(existing)?;
    Ok(FileSystemSpace {
        available: stat.f_bavail.saturating_mul(stat.f_frsize),
        total: stat.f_blocks.saturating_mul(stat.f_frsize),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn space_is_that_of_the_nearest_directory_that_exists() {
        let dir = tempfile::tempdir().unwrap();
        let there = read_space(dir.path()).unwrap();
        let later = read_space(&dir.path().join("not/yet/made")).unwrap();
        assert!(there.total > 0 && there.available <= there.total, "{there:?}");
        assert_eq!(later.total, there.total);
        let space = FileSystemSpace { available: 7_000, total: 100_000 };
        assert_eq!((space.usable(), space.needed_for(space.usable())), (2_000, space.available));
        assert_eq!(FileSystemSpace { available: 1, ..space }.usable(), 0);
    }

    #[test]
    fn a_large_disk_keeps_only_some_gibibytes_free() {
        let space = FileSystemSpace { available: 10 << 30, total: 500 << 30 };
        assert_eq!((space.usable(), space.reserve_of(20)), (6 << 30, 4 << 30));
    }
}
