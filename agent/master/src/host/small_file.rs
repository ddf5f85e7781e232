//! Reads a small file that somebody named, who may have named anything: a device, a pipe, the database. Reads one file.

use std::fs::OpenOptions;
use std::io::{self, Read};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use rustix::fs::OFlags;
use zeroize::Zeroizing;

/// Reads a regular file of at most `largest` bytes; what was read is wiped from memory after use, for it may be a key.
pub fn read_small(path: &Path, largest: u64) -> io::Result<Zeroizing<Vec<u8>>> {
    // Opening a pipe that nobody writes to must not hang.
    let flags = i32::try_from(OFlags::NONBLOCK.bits()).map_err(io::Error::other)?;
    let file = OpenOptions::new().read(true).custom_flags(flags).open(path)?;
    let metadata = file.metadata()?;
    if !metadata.is_file() {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, "it is not a regular file"));
    }
    let too_large = || io::Error::new(io::ErrorKind::FileTooLarge, format!("it is larger than {largest} bytes"));
    // One that cannot grow: what a growing buffer leaves behind would not be wiped.
    let size = usize::try_from(metadata.len().min(largest)).map_err(|_| too_large())?;
    let mut content = Zeroizing::new(Vec::with_capacity(size.saturating_add(1)));
    file.take(largest.saturating_add(1)).read_to_end(&mut content)?;
    if u64::try_from(content.len()).map_or(true, |read| read > largest) { Err(too_large()) } else { Ok(content) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_small_regular_file_is_read() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("key");
        std::fs::write(&path, b"12345678").unwrap();
        assert_eq!(**read_small(&path, 8).unwrap(), *b"12345678");
        assert_eq!(read_small(&path, 7).unwrap_err().kind(), io::ErrorKind::FileTooLarge);
        assert_eq!(read_small(home.path(), 8).unwrap_err().kind(), io::ErrorKind::InvalidInput);
        let zero = read_small(Path::new("/dev/zero"), 8).unwrap_err();
        assert_eq!(zero.kind(), io::ErrorKind::InvalidInput, "{zero}");
        let pipe = home.path().join("pipe");
        rustix::fs::mkfifoat(rustix::fs::CWD, &pipe, rustix::fs::Mode::RUSR).unwrap();
        assert_eq!(read_small(&pipe, 8).unwrap_err().kind(), io::ErrorKind::InvalidInput);
        assert_eq!(read_small(&home.path().join("none"), 8).unwrap_err().kind(), io::ErrorKind::NotFound);
    }
}
