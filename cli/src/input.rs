//! Reads the files that users name, who may name anything: a snapshot by mistake, a device, a pipe.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use lifeboat_crds::Quantity;
use zeroize::Zeroizing;

/// The limit for keys, credentials, certificates and configuration files.
pub const MAX_INPUT_BYTES: u64 = 1 << 20;

/// Reads a file or a pipe of at most `limit` bytes. The content is wiped from memory after use, because it may be a key.
pub fn read_input(path: &Path, limit: u64) -> io::Result<Zeroizing<Vec<u8>>> {
    let too_large = || {
        let message = format!("it is larger than {}, the limit for this kind of file", Quantity::human(limit));
        io::Error::new(io::ErrorKind::FileTooLarge, message)
    };
    let file = File::open(path)?;
    if file.metadata()?.len() > limit {
        return Err(too_large());
    }
    let mut content = Zeroizing::new(Vec::new());
    let read = file.take(limit.saturating_add(1)).read_to_end(&mut content)?;
    if u64::try_from(read).is_ok_and(|read| read <= limit) { Ok(content) } else { Err(too_large()) }
}
