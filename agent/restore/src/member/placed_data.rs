//! The data that etcd of this node runs on, and what of it is put aside while its member leaves and comes back.
//! Blocking I/O.

use std::path::{Path, PathBuf};

use lifeboat_crds::order::{EtcdMemberId, RestoreId};
use lifeboat_master::data_volume::directories::inode_number;
use lifeboat_master::data_volume::error::DataVolumeError;
use lifeboat_master::data_volume::exclusive_access::{lock_database, lock_node};
use lifeboat_master::data_volume::identity::read_wal_head;
use lifeboat_master::data_volume::layout::EtcdDirectories;
use lifeboat_master::data_volume::member_run::MemberRunDirectory;
use lifeboat_master::data_volume::new_data::DataOwner;
use lifeboat_master::host::crashsafe::{self, sync_directory};
use lifeboat_protocol::member::MemberDirectoryState;

#[derive(Clone, Debug)]
pub struct PlacedData {
    pub place: EtcdDirectories,
    pub directory: MemberRunDirectory,
    /// Where the WAL is put aside that has a directory of its own: on the same file system.
    pub wal_aside: Option<PathBuf>,
}

impl PlacedData {
    pub fn of(place: &EtcdDirectories, id: &RestoreId) -> Self {
        Self {
            directory: MemberRunDirectory::of(&place.own_directory(), id),
            wal_aside: place.directory(id.as_str()).old_wal,
            place: place.clone(),
        }
    }

    /// Those in place, and those aside.
    pub fn directories(&self) -> [Vec<PathBuf>; 2] {
        let placed = [Some(self.place.member()), self.place.wal_dir.clone()];
        let aside = [Some(self.directory.old()), self.wal_aside.clone()];
        [placed, aside].map(|paths| paths.into_iter().flatten().collect())
    }

    pub fn member(&self) -> Result<MemberDirectoryState, DataVolumeError> {
        if inode_number(&self.place.member())?.is_none() {
            return Ok(MemberDirectoryState::Nothing);
        }
        let wal = self.place.wal();
        let head = read_wal_head(&wal).map_err(DataVolumeError::disk("read", &wal))?;
        Ok(head.map_or(MemberDirectoryState::Unreadable, |head| MemberDirectoryState::Of(EtcdMemberId(head.node_id))))
    }

    /// Moves the data out of the way, whole. What was moved there before is the old data, and stays.
    pub fn move_aside(&self) -> Result<(), DataVolumeError> {
        let _node = lock_node(&self.place)?;
        let _database = lock_database(&self.place.database())?;
        let mut moves = vec![(self.place.member(), self.directory.old(), "member")];
        let wal = self.place.wal_dir.clone().zip(self.wal_aside.clone());
        moves.extend(wal.map(|(wal, aside)| (wal, aside, "wal")));
        for (from, aside, name) in moves {
            let Some(found) = inode_number(&from)? else { continue };
            crashsafe::make_directory(&aside, 0o700)?;
            let old = aside.join(name);
            let to = if old.exists() { aside.join(format!("left-{found}")) } else { old };
            std::fs::rename(&from, &to).map_err(DataVolumeError::disk("moved aside", &from))?;
            sync_directory(&aside)?;
            sync_directory(from.parent().unwrap_or(Path::new("/")))?;
        }
        if let Some(wal) = &self.place.wal_dir {
            // etcd makes its own directories, but not the one above a separate WAL where it may not.
            crashsafe::make_directory(wal, 0o700)?;
            DataOwner::of(&self.place)?.apply_to(wal)?;
        }
        Ok(())
    }

    pub fn tidy_up(&self) -> Result<(), DataVolumeError> {
        for tree in [Some(self.directory.old()), self.wal_aside.clone()].into_iter().flatten() {
            crashsafe::remove_tree(&tree)?;
        }
        for file in [self.directory.snapshot(), self.directory.proven()] {
            crashsafe::remove_file(&file)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_old_data_is_what_was_moved_first_and_what_a_start_left_goes_beside_it() {
        let root = tempfile::tempdir().unwrap();
        // The WAL on another file system, where there is one.
        let shared_memory = Path::new("/dev/shm");
        let wal_disk = if shared_memory.is_dir() { tempfile::tempdir_in(shared_memory) } else { tempfile::tempdir() };
        let wal_disk = wal_disk.unwrap();
        let wal_dir = Some(wal_disk.path().join("wal"));
        let place = EtcdDirectories { wal_dir, ..EtcdDirectories::in_directory(root.path()) };
        let data = PlacedData::of(&place, &RestoreId::new("a", "b", 1, "c"));
        let fill = |text: &str| {
            std::fs::create_dir_all(place.member().join("snap")).unwrap();
            std::fs::create_dir_all(place.wal()).unwrap();
            std::fs::write(place.database(), text).unwrap();
            std::fs::write(place.wal().join("0.wal"), text).unwrap();
        };
        fill("old");
        std::fs::create_dir_all(data.directory.root()).unwrap();
        assert_eq!(data.member().unwrap(), MemberDirectoryState::Unreadable);
        data.move_aside().unwrap();
        assert_eq!(data.member().unwrap(), MemberDirectoryState::Nothing);
        fill("left");
        data.move_aside().unwrap();
        let wal_aside = data.wal_aside.clone().unwrap();
        assert_eq!(wal_aside.parent(), Some(wal_disk.path()));
        assert_eq!(std::fs::read(data.directory.old().join("member/snap/db")).unwrap(), b"old");
        assert_eq!(std::fs::read(wal_aside.join("wal/0.wal")).unwrap(), b"old");
        data.tidy_up().unwrap();
        assert!(!data.directory.old().exists() && !wal_aside.exists());
        assert!(data.directory.root().exists() && place.wal().exists());
    }
}
