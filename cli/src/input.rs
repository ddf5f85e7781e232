//! Reads the files that users name, who may name anything: a snapshot by mistake, a device, a pipe.
//!
//! docs/reference/input-files.md lists the limits. Errors complete a sentence such as "FILE cannot be read: …", and
//! never quote the content, which may be a key.

mod pasted;
mod structure;

use std::fs::{File, Metadata, OpenOptions};
use std::io::{self, ErrorKind, Read};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use zeroize::Zeroizing;

pub use self::pasted::{find_paste_error, is_invisible, is_pasted_decoration, is_smart_quote};
pub use self::structure::{MAX_DEPTH, StructureError, check_structure};

/// The limit for keys, credentials, certificates and configuration files.
pub const MAX_INPUT_BYTES: u64 = 1 << 20;
/// The limit for a kubeconfig, which may contain the certificates of hundreds of clusters.
pub const MAX_KUBECONFIG_BYTES: u64 = 16 << 20;

/// How long a pipe may have no writer. A writer that has opened the pipe may take as long as it needs.
const WRITER_TIMEOUT: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(10);
const FIRST_BUFFER_BYTES: usize = 4096;
/// bbolt's magic number, which follows the 16 bytes of the first page's header.
const DATABASE_MAGIC: [u8; 4] = 0xED0C_DAED_u32.to_le_bytes();

static INTERRUPTED: AtomicBool = AtomicBool::new(false);

/// Ends all waiting for pipes, now and later. For a process that handles Ctrl-C itself.
pub fn interrupt_input() {
    INTERRUPTED.store(true, Ordering::Relaxed);
}

/// Reads a file or a pipe of at most `limit` bytes. The content is wiped from memory after use, because it may be a key.
pub fn read_input(path: &Path, limit: u64) -> io::Result<Zeroizing<Vec<u8>>> {
    let (file, metadata) = open(path)?;
    read_limited(file, &metadata, limit)
}

/// Like [`read_input`], but refuses pipes and devices, so it never waits. For files that are read more than once, and
/// for files that Lifeboat finds by itself.
pub fn read_regular_file(path: &Path, limit: u64) -> io::Result<Zeroizing<Vec<u8>>> {
    let (file, metadata) = open(path)?;
    if !metadata.is_file() {
        return Err(io::Error::new(ErrorKind::InvalidInput, "it is a pipe or a device, not a regular file"));
    }
    read_limited(file, &metadata, limit)
}

/// Applies the limit to a file that a library opens by itself. A missing file is left to the library, and so is a pipe,
/// which can be read only once.
pub fn check_input(path: &Path, limit: u64) -> io::Result<()> {
    match std::fs::metadata(path) {
        Ok(metadata) if !is_pipe(&metadata) => read_input(path, limit).map(drop),
        Ok(_) | Err(_) => Ok(()),
    }
}

fn open(path: &Path) -> io::Result<(File, Metadata)> {
    if path.is_dir() {
        return Err(io::Error::new(ErrorKind::IsADirectory, "it is a directory, not a file"));
    }
    let mut options = OpenOptions::new();
    options.read(true);
    // A blocking open of a FIFO waits for a writer, and a blocking read cannot be interrupted.
    #[cfg(unix)]
    {
        use rustix::fs::OFlags;
        let flags = (OFlags::NONBLOCK | OFlags::NOCTTY).bits().cast_signed();
        std::os::unix::fs::OpenOptionsExt::custom_flags(&mut options, flags);
    }
    let file = options.open(path)?;
    let metadata = file.metadata()?;
    Ok((file, metadata))
}

#[cfg(unix)]
fn is_pipe(metadata: &Metadata) -> bool {
    std::os::unix::fs::FileTypeExt::is_fifo(&metadata.file_type())
}

#[cfg(not(unix))]
fn is_pipe(metadata: &Metadata) -> bool {
    !metadata.is_file() && !metadata.is_dir()
}

fn read_limited(mut file: File, metadata: &Metadata, limit: u64) -> io::Result<Zeroizing<Vec<u8>>> {
    let capacity = usize::try_from(limit).unwrap_or(usize::MAX).saturating_add(1);
    let mut buffer = Zeroizing::new(vec![0; FIRST_BUFFER_BYTES.min(capacity)]);
    let mut length = 0;
    let mut writer_deadline = Instant::now() + WRITER_TIMEOUT;
    loop {
        if length == buffer.len() {
            // A Vec that grows by itself leaves its old content in freed memory.
            let mut larger = Zeroizing::new(vec![0; length.saturating_mul(2).min(capacity)]);
            larger[..length].copy_from_slice(&buffer);
            buffer = larger;
        }
        match file.read(&mut buffer[length..]) {
            Ok(0) if length > 0 || !is_pipe(metadata) => break,
            Ok(0) if Instant::now() < writer_deadline => wait()?,
            Ok(0) => {
                let message = "it is a pipe, and nothing was written to it: check the command that should write to it";
                return Err(io::Error::new(ErrorKind::UnexpectedEof, message));
            }
            Ok(count) => {
                length += count;
                if buffer[..length].get(16..20) == Some(&DATABASE_MAGIC[..]) {
                    let message = "it is an etcd snapshot: check that you specified the right file";
                    return Err(io::Error::new(ErrorKind::InvalidData, message));
                }
                if length == capacity || (metadata.is_file() && metadata.len() > limit) {
                    return Err(too_large(limit));
                }
            }
            Err(error) if error.kind() == ErrorKind::WouldBlock => {
                // There is a writer, so do not wait for another one after it exits.
                writer_deadline = Instant::now();
                wait()?;
            }
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    buffer.truncate(length);
    Ok(buffer)
}

/// Sleeps instead of calling poll(2), which does not work on terminals on macOS.
fn wait() -> io::Result<()> {
    std::thread::sleep(POLL_INTERVAL);
    if INTERRUPTED.load(Ordering::Relaxed) {
        return Err(io::Error::other("interrupted while waiting for its content"));
    }
    Ok(())
}

fn too_large(limit: u64) -> io::Error {
    let size = match limit.trailing_zeros() {
        20.. => format!("{} MiB", limit >> 20),
        10.. => format!("{} KiB", limit >> 10),
        _ => format!("{limit} bytes"),
    };
    let message =
        format!("it is larger than {size}, the limit for this kind of file: check that you specified the right file");
    io::Error::new(ErrorKind::FileTooLarge, message)
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::io::Write;
    use std::os::fd::AsRawFd;

    use super::*;

    #[test]
    fn a_file_is_read_up_to_the_limit() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("key");
        for size in [0, 8, FIRST_BUFFER_BYTES, 100_000] {
            let content: Vec<u8> = (0..=250).cycle().take(size).collect();
            std::fs::write(&path, &content).unwrap();
            for read in [read_input, read_regular_file] {
                assert_eq!(*read(&path, size as u64).unwrap(), content);
                assert_eq!(*read(&path, u64::MAX).unwrap(), content);
                if size > 0 {
                    assert_eq!(read(&path, size as u64 - 1).unwrap_err().kind(), ErrorKind::FileTooLarge);
                }
            }
        }
    }

    #[test]
    fn devices_directories_and_snapshots_are_refused() {
        let home = tempfile::tempdir().unwrap();
        let (zero, snapshot) = (Path::new("/dev/zero"), home.path().join("etcd.db"));
        std::fs::write(&snapshot, [&[0; 16][..], &DATABASE_MAGIC[..], &[0; 9000][..]].concat()).unwrap();
        let kind = |path: &Path, limit| read_input(path, limit).unwrap_err().kind();
        assert_eq!(kind(zero, MAX_INPUT_BYTES), ErrorKind::FileTooLarge);
        assert_eq!(kind(home.path(), 8), ErrorKind::IsADirectory);
        assert_eq!(kind(&home.path().join("none"), 8), ErrorKind::NotFound);
        assert_eq!([kind(&snapshot, 100), kind(&snapshot, MAX_INPUT_BYTES)], [ErrorKind::InvalidData; 2]);
        assert_eq!(read_regular_file(zero, 8).unwrap_err().kind(), ErrorKind::InvalidInput);
        assert!(check_input(zero, 8).is_err() && check_input(&home.path().join("none"), 8).is_ok());
    }

    #[test]
    fn a_fifo_without_a_writer_is_refused() {
        let home = tempfile::tempdir().unwrap();
        let fifo = home.path().join("fifo");
        rustix::fs::mkfifoat(rustix::fs::CWD, &fifo, rustix::fs::Mode::RUSR).unwrap();
        assert_eq!(read_regular_file(&fifo, 8).unwrap_err().kind(), ErrorKind::InvalidInput);
        assert_eq!(read_input(&fifo, 8).unwrap_err().kind(), ErrorKind::UnexpectedEof);
    }

    #[test]
    fn a_writer_may_be_slower_than_the_timeout() {
        let (reader, mut writer) = io::pipe().unwrap();
        let writing = std::thread::spawn(move || {
            std::thread::sleep(WRITER_TIMEOUT + Duration::from_millis(500));
            writer.write_all(b"key").unwrap();
        });
        let path = format!("/dev/fd/{}", reader.as_raw_fd());
        assert_eq!(*read_input(Path::new(&path), 8).unwrap(), b"key");
        writing.join().unwrap();
    }
}
