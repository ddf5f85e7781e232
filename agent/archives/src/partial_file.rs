//! A snapshot's file in the making: beside its final name as `.part`, readable by nobody else, and gone unless it came
//! to its end. Writes one file, overwrites none.

mod writing;

use std::ffi::OsStr;
use std::fs::{File, OpenOptions, TryLockError};
use std::io::{self, Write};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use lifeboat_master::host::crashsafe::{self, FileWriteError};
use lifeboat_master::host::space::read_space;

pub use self::writing::BackgroundWriter;

/// Why there is no file.
#[derive(Debug, thiserror::Error)]
pub enum PartialFileError {
    /// The file is there already.
    #[error("{}", exists_words(.0))]
    Exists(PathBuf),
    /// Somebody else is writing it.
    #[error("{path} is being written by another lifeboat process: wait for it to finish", path = .0.display())]
    Busy(PathBuf),
    /// It cannot be written.
    #[error("{path} cannot be written: {source}", path = .path.display())]
    Write {
        path: PathBuf,
        /// Why not.
        source: std::io::Error,
    },
    /// It cannot be put in its place.
    #[error(transparent)]
    Place(#[from] FileWriteError),
    /// It is whole, and only its name could not be given to it.
    #[error(
        "the snapshot is complete, but could not be renamed to {target} ({why}): it is in {path}. Rename it manually, \
         or the next run will remove it",
        target = .target.display(),
        path = .path.display()
    )]
    Unnamed {
        /// The name that it was to have.
        target: PathBuf,
        /// Where it lies.
        path: PathBuf,
        /// Why it has another one.
        why: String,
    },
    /// There is not enough room.
    #[error("the file system of {path} has {available} bytes free, but the snapshot needs {needed} bytes",
        path = .path.display())]
    NoSpace {
        path: PathBuf,
        /// Free.
        available: u64,
        /// Needed, with what is to stay free.
        needed: u64,
    },
}

fn exists_words(path: &Path) -> String {
    let shown = path.display();
    match path.is_dir() {
        true => format!("{shown} is a directory: specify the path of a file"),
        false => format!("{shown} already exists and will not be overwritten"),
    }
}

/// The file, removed when it goes out of scope.
#[derive(Debug)]
pub struct PartialFile {
    target: PathBuf,
    path: PathBuf,
    file: File,
    /// Whether it stays where it is.
    is_kept: bool,
}

impl PartialFile {
    /// An empty one, for a file that is not there yet.
    pub fn make(target: &Path) -> Result<Self, PartialFileError> {
        if target.symlink_metadata().is_ok() {
            return Err(PartialFileError::Exists(target.to_owned()));
        }
        let path = partial_path(target);
        let failed = |source| PartialFileError::Write { path: path.clone(), source };
        for _ in 0..TRIES {
            // A snapshot holds every secret of the cluster.
            let file = match OpenOptions::new().read(true).write(true).create_new(true).mode(0o600).open(&path) {
                Ok(file) => file,
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                    remove_remnant(&path)?;
                    continue;
                }
                Err(error) => return Err(failed(error)),
            };
            // The lock tells a file that is being written from what a kill left behind; the kernel drops it with the
            // process.
            let is_locked = matches!(file.try_lock(), Err(TryLockError::WouldBlock));
            if is_locked || !is_at(&file, &path).map_err(failed)? {
                continue;
            }
            return Ok(Self { target: target.to_owned(), path, file, is_kept: false });
        }
        Err(PartialFileError::Busy(path))
    }

    /// Where it is in the making.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Whether so many bytes have room, and some is left.
    pub fn check_space(&self, bytes: u64) -> Result<(), PartialFileError> {
        let space = read_space(&self.path).map_err(|source| self.failed(source))?;
        let needed = space.needed_for(bytes);
        if space.available < needed {
            return Err(PartialFileError::NoSpace { path: self.path.clone(), available: space.available, needed });
        }
        Ok(())
    }

    /// Appends.
    pub fn write(&self, bytes: &[u8]) -> Result<(), PartialFileError> {
        (&self.file).write_all(bytes).map_err(|source| self.failed(source))
    }

    /// The same file for somebody else to write.
    pub fn share(&self) -> Result<File, PartialFileError> {
        self.file.try_clone().map_err(|source| self.failed(source))
    }

    /// Writes on in the background, until that is dropped; whoever finishes it finds [`Self::place`] quick on a slow
    /// disk too.
    pub fn begin(&self) -> Result<BackgroundWriter, PartialFileError> {
        Ok(BackgroundWriter::start(self.share()?, self.path.clone()))
    }

    /// Gives a copy its name, whole and on the disk.
    ///
    /// # Errors
    /// The name is taken, or the disk fails: then it is gone.
    pub fn place(self) -> Result<(), PartialFileError> {
        self.settle()?;
        self.give_name()
    }

    /// The same for what is read in a moment and removed: it need not outlast a power cut, and is seldom written to the
    /// disk at all.
    ///
    /// # Errors
    /// The name is taken, or the disk fails: then it is gone.
    pub fn place_unsynced(self) -> Result<(), PartialFileError> {
        self.check_own()?;
        self.give_name()
    }

    /// The same for what took long to come by, or exists nowhere else.
    ///
    /// # Errors
    /// The disk fails. Where nothing but the name is missing it stays, and the error says where.
    pub fn place_or_keep(mut self) -> Result<(), PartialFileError> {
        self.settle()?;
        let why = match crashsafe::place_new(&self.path, &self.target) {
            Ok(true) => return Ok(()),
            Ok(false) => "a file of that name was created in the meantime".to_owned(),
            // It has its name, which may not last through a power cut.
            Err(error) if is_at(&self.file, &self.target).unwrap_or(false) => return Err(error.into()),
            Err(error) => error.to_string(),
        };
        self.is_kept = true;
        Err(PartialFileError::Unnamed { target: self.target.clone(), path: self.path.clone(), why })
    }

    /// Everything on the disk, in the file that is one's own.
    fn settle(&self) -> Result<(), PartialFileError> {
        self.file.sync_all().map_err(|source| self.failed(source))?;
        self.check_own()
    }

    fn give_name(&self) -> Result<(), PartialFileError> {
        match crashsafe::place_new(&self.path, &self.target)? {
            true => Ok(()),
            false => Err(PartialFileError::Exists(self.target.clone())),
        }
    }

    fn check_own(&self) -> Result<(), PartialFileError> {
        if is_at(&self.file, &self.path).map_err(|source| self.failed(source))? {
            return Ok(());
        }
        Err(self.failed(io::Error::other("another process replaced the file")))
    }

    fn failed(&self, source: std::io::Error) -> PartialFileError {
        PartialFileError::Write { path: self.path.clone(), source }
    }
}

impl Drop for PartialFile {
    fn drop(&mut self) {
        // Where the file has its name, this is its second one.
        if !self.is_kept && is_at(&self.file, &self.path).unwrap_or(false) {
            let _ = std::fs::remove_file(&self.path);
        }
    }
}

/// End of the name of a file in the making.
const PART: &str = ".part";

/// Where a file is in the making.
pub fn partial_path(target: &Path) -> PathBuf {
    let mut name = target.file_name().unwrap_or_default().to_owned();
    name.push(PART);
    target.with_file_name(name)
}

/// Takes away what was left in a directory by tries that were killed, of files whose names are meant; what is being
/// written stays.
pub fn remove_remnants(directory: &Path, is_meant: impl Fn(&OsStr) -> bool) -> Result<(), PartialFileError> {
    // Whoever writes there next says what is wrong with the directory.
    for entry in std::fs::read_dir(directory).into_iter().flatten().flatten() {
        let is_file = entry.file_type().is_ok_and(|kind| kind.is_file());
        let name = entry.file_name();
        let meant = name.as_bytes().strip_suffix(PART.as_bytes()).map(OsStr::from_bytes);
        if is_file && meant.is_some_and(&is_meant) {
            match remove_remnant(&entry.path()) {
                Ok(()) | Err(PartialFileError::Busy(_)) => {}
                Err(error) => return Err(error),
            }
        }
    }
    Ok(())
}

/// How often another writer may come and go meanwhile.
const TRIES: usize = 8;
/// Longer than who writes a snapshot waits for etcd, a store or a disk.
const LONGEST_PAUSE: Duration = Duration::from_mins(5);

/// Takes away what a try that was killed left behind: it is worth nothing.
fn remove_remnant(path: &Path) -> Result<(), PartialFileError> {
    let failed = |source| PartialFileError::Write { path: path.to_owned(), source };
    // For writing: a lock on a file of a network file system wants that. Nothing must be done to its content: it may
    // have its final name already.
    let file = match OpenOptions::new().read(true).write(true).open(path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(failed(error)),
    };
    let written = file.metadata().and_then(|metadata| metadata.modified()).map_err(failed)?;
    if is_being_written(&file.try_lock(), written.elapsed().unwrap_or_default()) {
        return Err(PartialFileError::Busy(path.to_owned()));
    }
    if is_at(&file, path).map_err(failed)? {
        std::fs::remove_file(path).map_err(failed)?;
    }
    Ok(())
}

/// Whether somebody is writing a file, by its lock; on file systems without locks by how long ago something was written
/// to it. Pure.
fn is_being_written(lock: &Result<(), TryLockError>, unchanged_for: Duration) -> bool {
    match lock {
        Ok(()) => false,
        Err(TryLockError::WouldBlock) => true,
        Err(TryLockError::Error(_)) => unchanged_for < LONGEST_PAUSE,
    }
}

/// Whether a file that is open is the one of this name.
fn is_at(file: &File, path: &Path) -> io::Result<bool> {
    let own = file.metadata()?;
    match path.symlink_metadata() {
        Ok(there) => Ok((there.dev(), there.ino()) == (own.dev(), own.ino())),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_there_whole_or_not_at_all_and_nothing_is_overwritten() {
        let dir = tempfile::tempdir().unwrap();
        let target = dir.path().join("snapshot.db");
        let names = || std::fs::read_dir(dir.path()).unwrap().count();
        let given_up = PartialFile::make(&target).unwrap();
        given_up.write(b"half").unwrap();
        drop(given_up);
        assert_eq!(names(), 0);
        std::fs::write(dir.path().join("snapshot.db.part"), b"left by a try that was killed").unwrap();
        let partial = PartialFile::make(&target).unwrap();
        partial.write(b"whole").unwrap();
        partial.place().unwrap();
        assert_eq!((std::fs::read(&target).unwrap().as_slice(), names()), (&b"whole"[..], 1));
        assert!(matches!(PartialFile::make(&target), Err(PartialFileError::Exists(_))));
    }

    #[test]
    fn a_whole_file_that_misses_its_name_alone_stays_unless_it_is_a_copy() {
        let dir = tempfile::tempdir().unwrap();
        let target = dir.path().join("snapshot.db");
        let whole = || {
            let partial = PartialFile::make(&target).unwrap();
            partial.write(b"whole").unwrap();
            // Somebody is quicker.
            std::fs::write(&target, b"another").unwrap();
            partial
        };
        assert!(matches!(whole().place(), Err(PartialFileError::Exists(_))));
        assert!(!partial_path(&target).exists());
        std::fs::remove_file(&target).unwrap();
        let words = whole().place_or_keep().unwrap_err().to_string();
        assert!(words.contains(&format!("it is in {}", partial_path(&target).display())), "{words}");
        assert_eq!(std::fs::read(partial_path(&target)).unwrap(), b"whole");
        assert_eq!(std::fs::read(&target).unwrap(), b"another");
    }

    #[test]
    fn two_who_write_the_same_file_do_not_mix() {
        let dir = tempfile::tempdir().unwrap();
        let target = dir.path().join("snapshot.db");
        let first = PartialFile::make(&target).unwrap();
        first.write(b"whole").unwrap();
        assert!(matches!(PartialFile::make(&target), Err(PartialFileError::Busy(_))));
        // Somebody removed it by hand, and another one began: what is not one's own gets no name.
        std::fs::remove_file(first.path()).unwrap();
        let second = PartialFile::make(&target).unwrap();
        second.write(b"ha").unwrap();
        assert!(first.place().is_err() && !target.exists());
        second.write(b"lf").unwrap();
        second.place().unwrap();
        assert_eq!(std::fs::read(&target).unwrap(), b"half");
    }

    #[test]
    fn where_there_are_no_locks_a_file_counts_as_left_once_nobody_has_written_to_it_for_long() {
        let no_locks = || Err(TryLockError::Error(io::ErrorKind::Unsupported.into()));
        let (now, last_night) = (Duration::from_secs(20), Duration::from_hours(24));
        for (lock, unchanged_for, expected) in [
            (Ok(()), now, false),
            (Err(TryLockError::WouldBlock), last_night, true),
            (no_locks(), now, true),
            (no_locks(), last_night, false),
        ] {
            assert_eq!(is_being_written(&lock, unchanged_for), expected, "{lock:?}, {unchanged_for:?}");
        }
    }

    #[test]
    fn what_has_no_room_is_refused_before_it_is_written() {
        let dir = tempfile::tempdir().unwrap();
        let partial = PartialFile::make(&dir.path().join("snapshot.db")).unwrap();
        assert!(matches!(partial.check_space(u64::MAX / 2), Err(PartialFileError::NoSpace { .. })));
    }
}
