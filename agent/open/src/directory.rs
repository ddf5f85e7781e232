//! The directory of an opened backup. It holds every Secret of the cluster, so nobody else may look into it, and it
//! goes with this process however that ends.

use std::fs::{self, DirBuilder, File, TryLockError};
use std::io::{self, Read};
use std::os::unix::fs::DirBuilderExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::time::Duration;

use lifeboat_master::host::child::own_command;
use lifeboat_master::host::crashsafe::make_private_directory;

/// Name of the hidden command that removes a directory once whoever made it is gone.
pub const REMOVE_AFTERWARDS: &str = "remove-afterwards";
/// How often and how long it is tried to remove what programs that are being killed still write to.
const TRIES: u32 = 100;
const TRY_AGAIN: Duration = Duration::from_millis(100);

/// The directory, until dropped.
#[derive(Debug)]
pub struct OpenedDirectory {
    path: PathBuf,
    /// By this a directory in use is told from what a power cut left.
    _lock: File,
    remover: Child,
}

impl OpenedDirectory {
    /// Makes one below `parent`, and takes away what earlier ones left there.
    pub fn make(parent: &Path) -> io::Result<Self> {
        make_private_directory(parent).map_err(io::Error::other)?;
        // Until the new directory is locked, another opening would take it for a remnant.
        let _making = remove_remnants(parent)?;
        let path = parent.join(format!("{:08x}", rand::random::<u32>()));
        let remover = own_command(REMOVE_AFTERWARDS)?
            .arg(&path)
            .env_clear()
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            // Ctrl-C is for whoever reads the backup.
            .process_group(0)
            .spawn()?;
        DirBuilder::new().mode(0o700).create(&path)?;
        let lock = File::open(&path)?;
        lock.lock()?;
        Ok(Self { path, _lock: lock, remover })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for OpenedDirectory {
    fn drop(&mut self) {
        // Whoever waits behind the pipe removes the directory. No other way is needed where this process is killed.
        drop(self.remover.stdin.take());
        let _ = self.remover.wait();
        // Where memory runs out, systemd ends it with everything else of its group.
        let _ = fs::remove_dir_all(&self.path);
    }
}

/// Removes a directory once standard input ends, which it does with the process at its other end.
pub fn remove_afterwards(directory: &Path) -> io::Result<()> {
    io::stdin().read_to_end(&mut Vec::new())?;
    let mut removed = fs::remove_dir_all(directory);
    for _try in 0..TRIES {
        match &removed {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {}
            Ok(()) | Err(_) => return Ok(()),
        }
        std::thread::sleep(TRY_AGAIN);
        removed = fs::remove_dir_all(directory);
    }
    removed
}

/// Removes directories that nobody holds, as a power cut leaves them. Gives the lock of `parent`.
pub fn remove_remnants(parent: &Path) -> io::Result<File> {
    let lock = File::open(parent)?;
    lock.lock()?;
    for entry in fs::read_dir(parent)?.flatten() {
        // People name any directory as --state-dir, and may have an `opened` of their own in it.
        let name = entry.file_name();
        let is_ours = name.len() == 8 && name.as_encoded_bytes().iter().all(u8::is_ascii_hexdigit);
        if !is_ours || !entry.path().is_dir() {
            continue;
        }
        let Ok(directory) = File::open(entry.path()) else { continue };
        match directory.try_lock() {
            Ok(()) => match fs::remove_dir_all(entry.path()) {
                // The remover of a process that was just killed may be quicker.
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                Ok(()) | Err(_) => {}
            },
            Err(TryLockError::WouldBlock) => {}
            Err(TryLockError::Error(error)) => return Err(error),
        }
    }
    Ok(lock)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_nobody_holds_is_removed_and_nothing_else() {
        let dir = tempfile::tempdir().unwrap();
        let [held, left, foreign] = ["0000aaaa", "0000bbbb", "letters"].map(|name| dir.path().join(name));
        for directory in [&held, &left, &foreign] {
            fs::create_dir(directory).unwrap();
            fs::write(directory.join("snapshot.db"), "x").unwrap();
        }
        let lock = File::open(&held).unwrap();
        lock.lock().unwrap();
        remove_remnants(dir.path()).unwrap();
        assert!(held.join("snapshot.db").exists() && foreign.exists() && !left.exists());
    }
}
