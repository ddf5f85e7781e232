//! Proves a snapshot file, or a database at rest, page by page. Reads only.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use lifeboat_snapshot::{
    CheckedSnapshot, ContentCheck, DatabaseVerifier, SnapshotDatabase, SnapshotError, Verifier, VerifyOptions,
    become_snapshot,
};
use sha2::{Digest, Sha256};

use super::error::FileRestoreError;

const CHUNK: usize = 1 << 20;

#[derive(Clone, Debug)]
pub struct ProvenSnapshot {
    pub sha256: [u8; 32],
    pub size: u64,
    pub database: SnapshotDatabase,
}

/// Proves a snapshot: its own checksum, every page in use. `also` sees every byte.
pub fn prove_snapshot(
    path: &Path,
    stop: &AtomicBool,
    mut also: impl FnMut(&[u8]) -> Result<(), FileRestoreError>,
) -> Result<ProvenSnapshot, FileRestoreError> {
    let mut verifier = Verifier::new(VerifyOptions::default());
    let unsound = |source| FileRestoreError::Unsound { path: path.to_owned(), source };
    let mut file = File::open(path).map_err(FileRestoreError::disk("opened", path))?;
    read_rest(&mut file, path, stop, &mut |bytes| {
        verifier.update(bytes).map_err(unsound)?;
        also(bytes)
    })?;
    proven_snapshot(path, verifier.finish().map_err(unsound)?)
}

/// Proves a database at rest, as etcd leaves it: read the way bbolt writes a snapshot of it.
pub fn prove_database(path: &Path, stop: &AtomicBool) -> Result<SnapshotDatabase, FileRestoreError> {
    let mut file = File::open(path).map_err(FileRestoreError::disk("opened", path))?;
    let mut head = Vec::new();
    file.by_ref().take(HEAD).read_to_end(&mut head).map_err(FileRestoreError::disk("read", path))?;
    let unsound = |source: SnapshotError| FileRestoreError::Unsound { path: path.to_owned(), source };
    let length = become_snapshot(&mut head).ok_or(SnapshotError::NoMeta).map_err(unsound)?.bytes();
    let mut verifier = DatabaseVerifier::new(VerifyOptions::default());
    let mut left = length;
    let mut take = |bytes: &[u8]| {
        let part = bytes.get(..usize::try_from(left).unwrap_or(usize::MAX)).unwrap_or(bytes);
        left -= part.len() as u64;
        verifier.update(part).map_err(unsound)
    };
    take(&head)?;
    read_rest(&mut file, path, stop, &mut take)?;
    database_of(path, verifier.finish().map_err(unsound)?)
}

/// Bytes that surely hold both metas of the largest page size.
const HEAD: u64 = 2 * 65_536;
/// Bytes of the SHA-256 that ends a snapshot.
const TRAILER: usize = 32;

#[derive(Clone, Debug)]
pub struct ProvenFile {
    /// The snapshot that it is, or that was made of it.
    pub proven: ProvenSnapshot,
    /// Whether its bytes are proven by a SHA-256 at its end. Of others every page in use is sound, and a value may
    /// still have changed.
    pub has_checksum: bool,
    /// Whether it lies as etcd keeps it on disk.
    pub is_copy: bool,
}

impl ProvenFile {
    /// SHA-256 of the file as it lies there, which is known where it is just what etcd sends.
    pub fn hash_file(&self, file: &mut (impl Read + Seek)) -> io::Result<[u8; 32]> {
        let Self { proven, has_checksum, is_copy } = self;
        if *has_checksum && !is_copy && file.seek(SeekFrom::End(0))? == proven.size {
            return Ok(proven.sha256);
        }
        let (mut hash, mut bytes) = (Sha256::new(), vec![0; CHUNK]);
        file.rewind()?;
        loop {
            match file.read(&mut bytes)? {
                0 => return Ok(hash.finalize().into()),
                count => hash.update(&bytes[..count]),
            }
        }
    }
}

/// Proves a file that people kept: a snapshot, or a copy of `member/snap/db`, of which it makes the snapshot that etcd
/// would have sent. `also` sees every byte of the snapshot, in order. A wrong SHA-256 is an error unless
/// `without_checksum`.
pub fn prove_kept_file(
    path: &Path,
    without_checksum: bool,
    stop: &AtomicBool,
    mut also: impl FnMut(&[u8]) -> Result<(), FileRestoreError>,
) -> Result<ProvenFile, FileRestoreError> {
    let mut file = File::open(path).map_err(FileRestoreError::disk("opened", path))?;
    let size = file.metadata().map_err(FileRestoreError::disk("inspected", path))?.len();
    let mut head = Vec::new();
    file.by_ref().take(HEAD).read_to_end(&mut head).map_err(FileRestoreError::disk("read", path))?;
    let found = head.clone();
    let refused = |source| FileRestoreError::Unsound { path: path.to_owned(), source };
    let extent = become_snapshot(&mut head).ok_or(SnapshotError::NoMeta).map_err(refused)?;
    extent.check_size(size).map_err(refused)?;
    let is_copy = head != found;
    if !is_copy && size == extent.bytes() + TRAILER as u64 && !without_checksum {
        let proven = prove_snapshot(path, stop, also)?;
        return Ok(ProvenFile { proven, has_checksum: true, is_copy });
    }
    // Where etcd's buckets are missing, no other copy would have them.
    let unsound = |source| match is_copy && !matches!(source, SnapshotError::BucketMissing { .. }) {
        true => FileRestoreError::TornCopy { path: path.to_owned(), source },
        false => refused(source),
    };
    let mut verifier = Verifier::new(VerifyOptions::default());
    let mut left = extent.bytes();
    // What follows the database: its SHA-256 in a snapshot, and then what an editor or a disk may have added.
    let mut behind: Vec<u8> = Vec::new();
    let mut take = |bytes: &[u8]| {
        let (part, more) = bytes.split_at(usize::try_from(left).map_or(bytes.len(), |left| left.min(bytes.len())));
        left -= part.len() as u64;
        behind.extend(more.iter().take(TRAILER - behind.len()));
        verifier.update(part).map_err(unsound)?;
        also(part)
    };
    take(&head)?;
    read_rest(&mut file, path, stop, &mut take)?;
    let trailer = verifier.seal().map_err(unsound)?;
    let proven = proven_snapshot(path, verifier.finish().map_err(unsound)?)?;
    also(&trailer)?;
    Ok(ProvenFile { proven, has_checksum: behind == trailer, is_copy })
}

pub fn proven_snapshot(path: &Path, facts: CheckedSnapshot) -> Result<ProvenSnapshot, FileRestoreError> {
    let CheckedSnapshot { size, file_sha256, content } = facts;
    Ok(ProvenSnapshot { sha256: file_sha256, size, database: database_of(path, content)? })
}

fn database_of(path: &Path, content: ContentCheck) -> Result<SnapshotDatabase, FileRestoreError> {
    match content {
        ContentCheck::Verified(database) => Ok(*database),
        ContentCheck::Unverified { reason } => Err(FileRestoreError::Unproven { path: path.to_owned(), reason }),
    }
}

fn read_rest(
    file: &mut File,
    path: &Path,
    stop: &AtomicBool,
    take: &mut dyn FnMut(&[u8]) -> Result<(), FileRestoreError>,
) -> Result<(), FileRestoreError> {
    let mut buffer = vec![0; CHUNK];
    loop {
        if stop.load(Ordering::Relaxed) {
            return Err(FileRestoreError::Interrupted);
        }
        match file.read(&mut buffer) {
            Ok(0) => return Ok(()),
            Ok(count) => take(&buffer[..count])?,
            Err(error) if error.kind() == std::io::ErrorKind::Interrupted => {}
            Err(error) => return Err(FileRestoreError::disk("read", path)(error)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A snapshot that real clusters left, and its size without the trailer.
    fn snapshot() -> (Vec<u8>, usize) {
        let packed = format!("{}/../tests/data/snapshots/taken-after-a-restore.db.zst", env!("CARGO_MANIFEST_DIR"));
        let bytes = zstd::decode_all(File::open(packed).unwrap()).unwrap();
        let length = bytes.len() - TRAILER;
        (bytes, length)
    }

    /// As etcd leaves it on disk: two metas of which the second is newer, and room behind the last page.
    fn at_rest(snapshot: &[u8]) -> Vec<u8> {
        let mut bytes = snapshot[..snapshot.len() - TRAILER].to_vec();
        let (first, second) = (bytes[..80].to_vec(), bytes[4096..4176].to_vec());
        bytes[16..80].copy_from_slice(&second[16..]);
        bytes[4112..4176].copy_from_slice(&first[16..]);
        bytes.resize(bytes.len() + 40_960, 0);
        bytes
    }

    fn prove(bytes: &[u8], without_checksum: bool) -> (Result<ProvenFile, FileRestoreError>, Vec<u8>) {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("file");
        std::fs::write(&path, bytes).unwrap();
        let mut passed = Vec::new();
        let kept = prove_kept_file(&path, without_checksum, &AtomicBool::new(false), |bytes| {
            passed.extend_from_slice(bytes);
            Ok(())
        });
        (kept, passed)
    }

    #[test]
    fn whatever_holds_every_page_becomes_the_snapshot_that_etcd_would_have_sent() {
        let (snapshot, length) = snapshot();
        for (name, bytes, has_checksum, is_copy) in [
            ("a snapshot", snapshot.clone(), true, false),
            ("without its trailer", snapshot[..length].to_vec(), false, false),
            ("with half of it", snapshot[..length + 16].to_vec(), false, false),
            ("with its trailer twice", [&snapshot[..], &snapshot[length..]].concat(), true, false),
            ("with a line end behind it", [&snapshot[..], b"\n"].concat(), true, false),
            ("a copy of member/snap/db", at_rest(&snapshot), false, true),
        ] {
            let (kept, passed) = prove(&bytes, false);
            let kept = kept.unwrap_or_else(|error| panic!("{name}: {error}"));
            assert_eq!((kept.has_checksum, kept.is_copy), (has_checksum, is_copy), "{name}");
            let hash = kept.hash_file(&mut io::Cursor::new(&bytes)).unwrap();
            assert_eq!(hash, <[u8; 32]>::from(Sha256::digest(&bytes)), "{name}");
            assert!(passed == snapshot && kept.proven.sha256 == <[u8; 32]>::from(Sha256::digest(&snapshot)), "{name}");
        }
    }

    #[test]
    fn a_wrong_checksum_counts_unless_it_is_not_asked_for_and_unsound_pages_always() {
        let (mut snapshot, length) = snapshot();
        snapshot[length] ^= 1;
        let (refused, _) = prove(&snapshot, false);
        assert!(refused.unwrap_err().to_string().contains("does not match"));
        let (kept, passed) = prove(&snapshot, true);
        assert!(!kept.unwrap().has_checksum && passed[..length] == snapshot[..length]);
        let mut torn = at_rest(&snapshot);
        // The page that a running etcd wrote anew while it was copied.
        let root = usize::try_from(u64::from_le_bytes(torn[4096 + 32..][..8].try_into().unwrap())).unwrap();
        torn[root * 4096..][..4096].fill(0);
        for without_checksum in [false, true] {
            let error = prove(&torn, without_checksum).0.unwrap_err();
            assert!(error.is_refusal() && error.to_string().contains("torn"), "{error}");
        }
    }

    #[test]
    fn a_database_of_another_program_is_called_that() {
        let mut bytes = at_rest(&snapshot().0);
        // The last one in the list of buckets, which is in order.
        for before in memchr::memmem::find_iter(&bytes.clone(), b"members_removed") {
            if let Some(at) = memchr::memmem::find(&bytes[before..][..64], b"meta") {
                bytes[before + at..][..4].copy_from_slice(b"mine");
            }
        }
        let error = prove(&bytes, true).0.unwrap_err().to_string();
        assert!(error.contains("not an etcd database") && !error.contains("torn"), "{error}");
    }

    #[test]
    fn what_is_cut_off_is_called_that_at_whatever_byte() {
        let (snapshot, length) = snapshot();
        for bytes in [snapshot[..length].to_vec(), at_rest(&snapshot)] {
            for cut in (112..length).step_by(4099).chain([4096, 8192, length / 1024 * 512, length - 1]) {
                for without_checksum in [false, true] {
                    let error = prove(&bytes[..cut], without_checksum).0.unwrap_err();
                    assert!(error.to_string().contains("truncated"), "{cut}: {error}");
                }
            }
        }
    }
}
