//! The two data trees of a change, old and new: which lies in place; exchanged, locked, thrown away. Nothing else takes
//! etcd's data from its place. Blocking I/O.

use std::path::{Path, PathBuf};

use lifeboat_archives::partial_file::partial_path;
use lifeboat_crds::journal::{ExchangedInodes, WalInodes};
use lifeboat_crds::order::EtcdClusterId;
use lifeboat_master::data_volume::directories::{inode_number, rename_durably};
use lifeboat_master::data_volume::error::DataVolumeError;
use lifeboat_master::data_volume::exclusive_access::{FileLock, lock_database, lock_node};
use lifeboat_master::data_volume::identity::{read_placed_cluster, read_wal_ids};
use lifeboat_master::data_volume::layout::{EtcdDirectories, StagingArea};
use lifeboat_master::data_volume::new_data::{DataOwner, clear_staging};
use lifeboat_master::host::crashsafe::{self, sync_directory};
use lifeboat_protocol::member::MemberDirectoryState;
use lifeboat_protocol::next_step::{DataSide, ExchangedTree};
use lifeboat_protocol::observed::{DatabaseLocks, PlacedTree, PlacedTrees, StagingState};
use rustix::fs::RenameFlags;

#[derive(Debug)]
pub struct DataTrees {
    place: EtcdDirectories,
    directory: StagingArea,
    old: Option<FileLock>,
    /// There is no old database to lock, as where somebody deleted it; nobody can run it either.
    old_is_gone: bool,
    new: Option<FileLock>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DataLayout {
    pub placed: PlacedTrees,
    pub cluster: Option<EtcdClusterId>,
    pub staging: StagingState,
    /// Directories to exchange, once both are there.
    pub inodes: Option<ExchangedInodes>,
}

impl DataTrees {
    pub const fn new(place: EtcdDirectories, directory: StagingArea) -> Self {
        Self { place, directory, old: None, old_is_gone: false, new: None }
    }

    pub fn place(&self) -> &EtcdDirectories {
        &self.place
    }

    pub fn directory(&self) -> &StagingArea {
        &self.directory
    }

    /// The lock of the old data, which nothing must start on; that of the new is given up.
    pub fn into_old_lock(self) -> Option<FileLock> {
        self.old
    }

    pub fn locks(&self) -> DatabaseLocks {
        DatabaseLocks { old: self.old.is_some() || self.old_is_gone, new: self.new.is_some() }
    }

    /// Where there is no old data, an empty directory stands for it, so that there is something to change places with.
    pub fn stand_in(&self) -> Result<(), DataVolumeError> {
        let [placed, _] = self.directories();
        placed.iter().try_for_each(|path| Ok(crashsafe::make_directory(path, 0o700)?))
    }

    /// Sees what lies where. `known` are the directories that the journal names.
    pub fn look(&self, known: Option<ExchangedInodes>) -> Result<DataLayout, DataVolumeError> {
        if known.is_some_and(|known| known.wal.is_some() != self.place.wal_dir.is_some()) {
            return Err(DataVolumeError::Layout(
                "the WAL directory in etcd's manifest has changed since the restore began to swap the data: revert \
                 that change"
                    .to_owned(),
            ));
        }
        let member = inode_number(&self.place.member())?;
        let wal = match &self.place.wal_dir {
            Some(wal) => Some(inode_number(wal)?),
            None => None,
        };
        let placed = match known {
            None => PlacedTrees {
                member: if member.is_some() { PlacedTree::Old } else { PlacedTree::Unknown },
                wal: wal.map(|wal| if wal.is_some() { PlacedTree::Old } else { PlacedTree::Unknown }),
            },
            Some(ExchangedInodes { old_member, new_member, wal: wals }) => PlacedTrees {
                member: which(member, old_member, new_member),
                wal: wal.map(|wal| wals.map_or(PlacedTree::Unknown, |WalInodes { old, new }| which(wal, old, new))),
            },
        };
        // While WAL and member are of two clusters there is no saying which it is.
        let is_one = placed.is(DataSide::Old) || placed.is(DataSide::New);
        let staging = self.staging(member)?;
        let inodes = match (staging, known) {
            (_, Some(known)) => Some(known),
            (StagingState::Proven, None) => self.to_exchange()?,
            (StagingState::Absent | StagingState::Partial, None) => None,
        };
        Ok(DataLayout { placed, cluster: read_placed_cluster(&self.place)?.filter(|_| is_one), staging, inodes })
    }

    fn staging(&self, live: Option<u64>) -> Result<StagingState, DataVolumeError> {
        let staged = inode_number(&self.directory.staged_member())?;
        let text = std::fs::read_to_string(self.directory.proven()).ok();
        let proven = text.and_then(|text| text.trim().parse::<u64>().ok());
        if proven.is_some() && (proven == staged || proven == live) {
            return Ok(StagingState::Proven);
        }
        let is_there = |path: &Path| path.symlink_metadata().is_ok();
        let made =
            [self.directory.staging(), self.directory.proven()].into_iter().chain(self.directory.staged_wal.clone());
        let mut leftovers = made.chain(self.downloads());
        Ok(if leftovers.any(|path| is_there(&path)) { StagingState::Partial } else { StagingState::Absent })
    }

    fn downloads(&self) -> [PathBuf; 2] {
        let whole = self.directory.snapshot();
        [partial_path(&whole), whole]
    }

    fn to_exchange(&self) -> Result<Option<ExchangedInodes>, DataVolumeError> {
        let pair = (inode_number(&self.place.member())?, inode_number(&self.directory.staged_member())?);
        let (Some(old_member), Some(new_member)) = pair else { return Ok(None) };
        let wal = match (&self.place.wal_dir, &self.directory.staged_wal) {
            (Some(live), Some(staged)) => {
                let (Some(old), Some(new)) = (inode_number(live)?, inode_number(staged)?) else { return Ok(None) };
                Some(WalInodes { old, new })
            }
            (Some(_) | None, _) => None,
        };
        Ok(Some(ExchangedInodes { old_member, new_member, wal }))
    }

    pub fn mark_proven(&self) -> Result<(), DataVolumeError> {
        let staged = self.directory.staged_member();
        let number = inode_number(&staged)?
            .ok_or_else(|| DataVolumeError::Layout(format!("{} no longer exists", staged.display())))?;
        Ok(crashsafe::replace_file(&self.directory.proven(), format!("{number}\n").as_bytes(), 0o600)?)
    }

    /// Throws the restored data away. Only ever asked for while the old data is in place.
    pub fn discard(&mut self, known: Option<ExchangedInodes>) -> Result<(), DataVolumeError> {
        if !self.look(known)?.placed.is(DataSide::Old) {
            return Err(DataVolumeError::Layout("the old data is not in place, so nothing is deleted".to_owned()));
        }
        self.new = None;
        for download in self.downloads() {
            crashsafe::remove_file(&download)?;
        }
        clear_staging(&self.directory)?;
        Ok(sync_directory(&self.directory.root)?)
    }

    /// Takes the locks of both data, or of the one that is left. One that is held is kept.
    pub fn lock_both(&mut self, known: Option<ExchangedInodes>) -> Result<(), DataVolumeError> {
        self.lock_old(known)?;
        if self.new.is_none() {
            self.new = lock_database(&self.database(DataSide::New, known)?)?;
        }
        Ok(())
    }

    pub fn lock_old(&mut self, known: Option<ExchangedInodes>) -> Result<(), DataVolumeError> {
        if self.old.is_none() {
            self.old = lock_database(&self.database(DataSide::Old, known)?)?;
            self.old_is_gone = self.old.is_none();
        }
        Ok(())
    }

    pub fn release_placed(&mut self, known: Option<ExchangedInodes>) -> Result<(), DataVolumeError> {
        match self.look(known)?.placed.member {
            PlacedTree::Old => (self.old, self.old_is_gone) = (None, false),
            PlacedTree::New => self.new = None,
            PlacedTree::Unknown => {}
        }
        Ok(())
    }

    fn database(&self, side: DataSide, known: Option<ExchangedInodes>) -> Result<PathBuf, DataVolumeError> {
        let is_placed = self.look(known)?.placed.member == side.into();
        let member = if is_placed { self.place.member() } else { self.directory.staged_member() };
        Ok(member.join("snap/db"))
    }

    /// `member` and WAL directories in place, and those aside.
    pub fn directories(&self) -> [Vec<PathBuf>; 2] {
        let placed = [Some(self.place.member()), self.place.wal_dir.clone()];
        let aside = [Some(self.directory.staged_member()), self.directory.staged_wal.clone()];
        [placed, aside].map(|paths| paths.into_iter().flatten().collect())
    }

    /// Exchanges one pair of directories, in one step of the file system, and makes it last.
    pub fn exchange(
        &self,
        tree: ExchangedTree,
        to: DataSide,
        known: Option<ExchangedInodes>,
    ) -> Result<(), DataVolumeError> {
        let placed = self.look(known)?.placed;
        let (live, staged, lies) = match (tree, &self.place.wal_dir, &self.directory.staged_wal) {
            (ExchangedTree::Member, _, _) => (self.place.member(), self.directory.staged_member(), placed.member),
            (ExchangedTree::Wal, Some(live), Some(staged)) => {
                (live.clone(), staged.clone(), placed.wal.unwrap_or(PlacedTree::Unknown))
            }
            (ExchangedTree::Wal, _, _) => {
                return Err(DataVolumeError::Layout("this etcd has no separate WAL directory".to_owned()));
            }
        };
        let lost = || {
            DataVolumeError::Layout(format!(
                "{} is not the directory that the restore's journal recorded",
                live.display()
            ))
        };
        if lies == to.into() {
            return Ok(());
        }
        if lies == PlacedTree::Unknown || inode_number(&staged)? != known.and_then(|known| inode_of(known, tree, to)) {
            return Err(lost());
        }
        rename_durably(&staged, &live, RenameFlags::EXCHANGE)
    }

    /// Which member the data in place is of.
    pub fn placed_member(&self) -> Result<MemberDirectoryState, DataVolumeError> {
        if inode_number(&self.place.member())?.is_none() {
            return Ok(MemberDirectoryState::Nothing);
        }
        let ids = read_wal_ids(&self.place.wal())?;
        Ok(ids.map_or(MemberDirectoryState::Unreadable, |(_, member)| MemberDirectoryState::Of(member)))
    }

    /// The exchange for a member that gets its new data from the others: nothing takes the place of the old. What was
    /// moved first is the old data, and stays; what a later start left goes beside it.
    pub fn move_aside(&self) -> Result<(), DataVolumeError> {
        let _locks = (lock_node(&self.place)?, lock_database(&self.place.database())?);
        let put = |live: &Path, old: &Path, beside: &Path| {
            let Some(found) = inode_number(live)? else { return Ok(()) };
            let to = if old.exists() { beside.join(format!("left-{found}")) } else { old.to_owned() };
            // Without flags: NFS knows none, and no preflight of a member tries them.
            rename_durably(live, &to, RenameFlags::empty())
        };
        // The WAL first: once `member` is gone all counts as done, and etcd would come up on the old WAL.
        if let (Some(wal), Some(old)) = (&self.place.wal_dir, &self.directory.old_wal) {
            put(wal, old, old)?;
            // etcd makes its own directories, but may not where its WAL lies apart.
            crashsafe::make_directory(wal, 0o700)?;
            DataOwner::of(&self.place)?.apply_to(wal)?;
        }
        crashsafe::make_directory(&self.directory.old(), 0o700)?;
        put(&self.place.member(), &self.directory.old().join("member"), &self.directory.old())
    }
}

fn which(found: Option<u64>, old: u64, new: u64) -> PlacedTree {
    match found {
        Some(number) if number == old => PlacedTree::Old,
        Some(number) if number == new => PlacedTree::New,
        Some(_) | None => PlacedTree::Unknown,
    }
}

fn inode_of(known: ExchangedInodes, tree: ExchangedTree, side: DataSide) -> Option<u64> {
    match (tree, side) {
        (ExchangedTree::Member, DataSide::Old) => Some(known.old_member),
        (ExchangedTree::Member, DataSide::New) => Some(known.new_member),
        (ExchangedTree::Wal, DataSide::Old) => known.wal.map(|wal| wal.old),
        (ExchangedTree::Wal, DataSide::New) => known.wal.map(|wal| wal.new),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn trees(dir: &Path) -> DataTrees {
        let place = EtcdDirectories::in_directory(dir);
        for member in [place.member(), dir.join("lifeboat/0123/new/member")] {
            std::fs::create_dir_all(member.join("snap")).unwrap();
            std::fs::create_dir_all(member.join("wal")).unwrap();
            std::fs::write(member.join("snap/db"), member.display().to_string()).unwrap();
        }
        DataTrees::new(place.clone(), place.directory("0123"))
    }

    #[test]
    fn an_exchange_is_told_by_inodes_done_once_and_taken_back() {
        let dir = tempfile::tempdir().unwrap();
        let mut trees = trees(dir.path());
        assert_eq!(trees.look(None).unwrap().staging, StagingState::Partial);
        trees.mark_proven().unwrap();
        let before = trees.look(None).unwrap();
        assert_eq!((before.staging, before.placed.member), (StagingState::Proven, PlacedTree::Old));
        let known = before.inodes;
        assert!(known.is_some());
        trees.lock_both(known).unwrap();
        assert_eq!(trees.locks(), DatabaseLocks { old: true, new: true });
        for _ in 0..2 {
            trees.exchange(ExchangedTree::Member, DataSide::New, known).unwrap();
            let after = trees.look(known).unwrap();
            assert_eq!(
                (after.staging, after.placed.member, after.inodes),
                (StagingState::Proven, PlacedTree::New, known)
            );
        }
        assert!(trees.discard(known).is_err(), "the new data is in place");
        // The lock goes with the data, not with the path.
        trees.release_placed(known).unwrap();
        assert_eq!(trees.locks(), DatabaseLocks { old: true, new: false });
        assert!(lock_database(&trees.place.database()).is_ok());
        assert!(lock_database(&trees.directory.staged_member().join("snap/db")).is_err());
        trees.exchange(ExchangedTree::Member, DataSide::Old, known).unwrap();
        assert_eq!(trees.look(known).unwrap().placed.member, PlacedTree::Old);
        trees.discard(known).unwrap();
        assert_eq!(trees.look(known).unwrap().staging, StagingState::Absent);
    }

    #[test]
    fn a_snapshot_that_a_killed_executor_left_is_thrown_away_with_the_rest() {
        let dir = tempfile::tempdir().unwrap();
        let mut trees = trees(dir.path());
        trees.discard(None).unwrap();
        assert_eq!(trees.look(None).unwrap().staging, StagingState::Absent);
        for left in ["snapshot.db", "snapshot.db.part"] {
            let left = dir.path().join("lifeboat/0123").join(left);
            std::fs::write(&left, "every secret").unwrap();
            assert_eq!(trees.look(None).unwrap().staging, StagingState::Partial, "{}", left.display());
            trees.discard(None).unwrap();
            assert!(!left.exists());
        }
    }

    #[test]
    fn where_there_was_nothing_the_new_data_comes_and_goes_all_the_same() {
        let dir = tempfile::tempdir().unwrap();
        let mut trees = trees(dir.path());
        std::fs::remove_dir_all(trees.place.member()).unwrap();
        trees.stand_in().unwrap();
        trees.mark_proven().unwrap();
        let known = trees.look(None).unwrap().inodes;
        trees.lock_both(known).unwrap();
        assert_eq!(trees.locks(), DatabaseLocks { old: true, new: true }, "nothing is there that anybody could run");
        trees.exchange(ExchangedTree::Member, DataSide::New, known).unwrap();
        assert!(trees.place.database().exists());
        trees.exchange(ExchangedTree::Member, DataSide::Old, known).unwrap();
        trees.discard(known).unwrap();
        assert_eq!(std::fs::read_dir(trees.place.member()).unwrap().count(), 0);
    }

    #[test]
    fn a_member_keeps_what_was_moved_first_and_never_its_old_wal_alone_in_place() {
        let root = tempfile::tempdir().unwrap();
        // The WAL on another file system, where there is one.
        let wal_disk = tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).unwrap();
        let wal_dir = Some(wal_disk.path().join("wal"));
        let place = EtcdDirectories { wal_dir, ..EtcdDirectories::in_directory(root.path()) };
        let area = place.directory("member-0123");
        let trees = DataTrees::new(place.clone(), area.clone());
        let fill = |text: &str| {
            std::fs::create_dir_all(place.member().join("snap")).unwrap();
            std::fs::create_dir_all(place.wal()).unwrap();
            std::fs::write(place.database(), text).unwrap();
            std::fs::write(place.wal().join("0.wal"), text).unwrap();
        };
        fill("old");
        // Cut off between the two moves.
        std::fs::create_dir_all(&area.root).unwrap();
        std::fs::write(area.old(), "in the way").unwrap();
        trees.move_aside().unwrap_err();
        assert!(!place.wal().join("0.wal").exists());
        assert_eq!(trees.placed_member().unwrap(), MemberDirectoryState::Unreadable, "so it is moved again");
        std::fs::remove_file(area.old()).unwrap();
        trees.move_aside().unwrap();
        assert_eq!(trees.placed_member().unwrap(), MemberDirectoryState::Nothing);
        fill("left");
        trees.move_aside().unwrap();
        assert_eq!(std::fs::read(area.old().join("member/snap/db")).unwrap(), b"old");
        assert_eq!(std::fs::read(area.old_wal.unwrap().join("0.wal")).unwrap(), b"old");
        assert_eq!(std::fs::read_dir(place.wal()).unwrap().count(), 0);
    }

    #[test]
    fn what_somebody_moved_is_not_exchanged() {
        let dir = tempfile::tempdir().unwrap();
        let trees = trees(dir.path());
        trees.mark_proven().unwrap();
        let known = trees.look(None).unwrap().inodes;
        std::fs::rename(trees.place.member(), dir.path().join("elsewhere")).unwrap();
        std::fs::create_dir_all(trees.place.member()).unwrap();
        assert_eq!(trees.look(known).unwrap().placed.member, PlacedTree::Unknown);
        assert!(trees.exchange(ExchangedTree::Member, DataSide::New, known).is_err());
    }
}
