//! New data beside the old: whether there is room for it, whose it is, and what is thrown away of it. Blocking I/O.

use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use lifeboat_crds::order::{WAL_ROOM, room_needed};
use rustix::fs::RenameFlags;

use super::directories::rename_durably;
use super::error::DataVolumeError;
use super::layout::{EtcdDirectories, StagingArea};
use crate::host::crashsafe;
use crate::host::space::read_space;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DataOwner {
    uid: u32,
    gid: u32,
}

impl DataOwner {
    /// The owner of the data, or of the directory that is to hold it.
    pub fn of(place: &EtcdDirectories) -> Result<Self, DataVolumeError> {
        let candidates = [place.member(), place.data_dir.clone()];
        let path = candidates.iter().find(|path| path.exists()).unwrap_or(&place.data_dir);
        let metadata = std::fs::metadata(path).map_err(DataVolumeError::disk("inspected", path))?;
        Ok(Self { uid: metadata.uid(), gid: metadata.gid() })
    }

    pub fn apply_to(self, path: &Path) -> Result<(), DataVolumeError> {
        std::os::unix::fs::lchown(path, Some(self.uid), Some(self.gid))
            .map_err(DataVolumeError::disk("assigned to its owner", path))
    }

    pub fn run(self, command: &mut Command) {
        if rustix::process::geteuid().as_raw() != self.uid {
            command.uid(self.uid).gid(self.gid);
        }
    }
}

/// Whether new data with a database of this size has room.
pub fn check_space(place: &EtcdDirectories, size: u64) -> Result<(), DataVolumeError> {
    check_free(place, size.saturating_add(WAL_ROOM))
}

/// Whether it has room beside a snapshot of the same size.
pub fn check_space_with_snapshot(place: &EtcdDirectories, size: u64) -> Result<(), DataVolumeError> {
    check_free(place, room_needed(size))
}

fn check_free(place: &EtcdDirectories, bytes: u64) -> Result<(), DataVolumeError> {
    let wal = place.wal_dir.iter().map(|wal| (wal, WAL_ROOM));
    for (path, bytes) in std::iter::once((&place.data_dir, bytes)).chain(wal) {
        let space = read_space(path).map_err(DataVolumeError::disk("checked for free space", path))?;
        let needed = space.needed_for(bytes);
        if space.available < needed {
            return Err(DataVolumeError::NoSpace { path: path.clone(), available: space.available, needed });
        }
    }
    Ok(())
}

/// Takes the empty directories away that changed places with new data where there was no old.
pub fn remove_stand_ins(directory: &StagingArea) {
    for path in directory.staged_wal.iter().chain([&directory.staged_member(), &directory.staging()]) {
        // Fails where something is in it.
        let _ = std::fs::remove_dir(path);
    }
}

/// Gives the data that a restore has replaced its name, once nothing can exchange it back. May run any number of times.
pub fn name_old_data(directory: &StagingArea) -> Result<(), DataVolumeError> {
    remove_stand_ins(directory);
    let wal = directory.staged_wal.clone().zip(directory.old_wal.clone());
    // The data last: by it a restore from a file tells whether it is over.
    for (exchanged, old) in wal.into_iter().chain([(directory.staging(), directory.old())]) {
        if exchanged.exists() {
            rename_durably(&exchanged, &old, RenameFlags::NOREPLACE)?;
        }
    }
    Ok(())
}

/// The data that a change keeps once it is over, by its own name or by that which it had when it was replaced.
pub fn find_old_data(directory: &StagingArea) -> Vec<PathBuf> {
    let own = [directory.old(), directory.staging(), directory.old_rejoin()];
    let wal = [&directory.old_wal, &directory.staged_wal, &directory.old_rejoin_wal].into_iter().flatten().cloned();
    own.into_iter().chain(wal).filter(|path| path.exists()).collect()
}

/// Throws that data away.
pub fn remove_old_data(directory: &StagingArea) -> Result<(), DataVolumeError> {
    find_old_data(directory).iter().try_for_each(|path| crashsafe::remove_tree(path))?;
    Ok(crashsafe::remove_file(&directory.snapshot_before())?)
}

/// Throws away what was staged, and first that it was proven: what comes next may get the same inode.
pub fn clear_staging(directory: &StagingArea) -> Result<(), DataVolumeError> {
    crashsafe::remove_file(&directory.proven())?;
    for path in std::iter::once(directory.staging()).chain(directory.staged_wal.clone()) {
        crashsafe::remove_tree(&path)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_data_is_found_where_release_0_1_left_it_and_after_it_was_renamed() {
        let volume = tempfile::tempdir().unwrap();
        let restore = EtcdDirectories::in_directory(volume.path()).directory("0123456789abcdef0123");
        let root = volume.path().join("lifeboat/0123456789abcdef0123");
        std::fs::create_dir_all(root.join("new/member/snap")).unwrap();
        assert_eq!(find_old_data(&restore), [root.join("new")]);
        name_old_data(&restore).unwrap();
        assert_eq!(find_old_data(&restore), [root.join("old")]);
    }
}
