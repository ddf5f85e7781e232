//! What is in a database that was proven: a walk from the root through its buckets, one node in memory at a time.
//!
//! For whoever wants to know *what* is in a snapshot, not whether it is sound: that the verifier has said before.
//! Damage that it would have found ends the walk with an error all the same; no byte is trusted.

use std::cell::RefCell;
use std::io::{self, Read, Seek, SeekFrom};

use crc_fast::{CrcAlgorithm, Digest};

use crate::page::{BUCKET_FLAG, HEADER, MetaPage, PageHeader, PageKind, branch_entries, leaf_entries, u64_at};
use crate::protobuf::{FieldValue, MessageFields};
use crate::revision::Revision;

/// The two meta pages of the largest page size.
const HEAD: u64 = 2 << 16;
/// Deeper than any tree bbolt makes of 2⁶⁴ keys.
const MAX_DEPTH: usize = 24;
/// etcd takes no request above 1.5 MiB by default, and none above 512 MiB at all.
const LARGEST_NODE: u64 = 1 << 30;

/// One version of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyVersion<'k> {
    /// The key.
    pub key: &'k [u8],
    /// Revision of this version.
    pub mod_revision: i64,
    /// Whether the key was deleted at that revision.
    pub is_tombstone: bool,
}

/// One version of a key with what it holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredVersion<'k> {
    /// Key and revision.
    pub version: KeyVersion<'k>,
    /// Revision at which the key was created; 0 for a tombstone.
    pub create_revision: i64,
    /// The value; empty for a tombstone.
    pub value: &'k [u8],
}

/// An entry of a bucket, as it lies in the database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredEntry<'e> {
    /// Name of the bucket.
    pub bucket: &'e [u8],
    /// Its key; in bucket `key` a revision.
    pub key: &'e [u8],
    /// Its value; in bucket `key` a `mvccpb.KeyValue`.
    pub value: &'e [u8],
}

impl<'e> StoredEntry<'e> {
    /// The version of a key that an entry of bucket `key` is; nothing of any other bucket, and of the record without a
    /// key that `etcdutl snapshot restore --bump-revision` leaves: etcd counts its revision and shows it to nobody.
    pub fn version(&self) -> Option<StoredVersion<'e>> {
        if self.bucket == KEYS { parse_version(self.key, self.value).flatten() } else { None }
    }
}

/// Why a walk ended early.
#[derive(Debug, thiserror::Error)]
pub enum KeysError {
    /// The file cannot be read.
    #[error("the snapshot cannot be read: {0}")]
    Read(#[from] io::Error),
    /// It is not what was proven.
    #[error("the snapshot is damaged at page {0}: verify it first")]
    Damaged(u64),
}

/// Name of the bucket that holds what people put into etcd.
const KEYS: &[u8] = b"key";

/// Visits every version of every key in the order of revisions; the newest version of a key comes last.
///
/// # Errors
/// The file cannot be read, or is not sound.
pub fn visit_keys(file: &mut (impl Read + Seek), visit: &mut dyn FnMut(KeyVersion<'_>)) -> Result<(), KeysError> {
    visit_versions(file, &mut |stored| visit(stored.version))
}

/// The same with what the keys hold; what was visited before an error is right.
///
/// # Errors
/// As [`visit_keys`].
pub fn visit_versions(
    file: &mut (impl Read + Seek),
    visit: &mut dyn FnMut(StoredVersion<'_>),
) -> Result<(), KeysError> {
    walk(file, &mut |bucket| bucket == KEYS, &mut |_, key, value| {
        if let Some(stored) = parse_version(key, value)? {
            visit(stored);
        }
        Some(())
    })
}

/// Visits every entry of every bucket, in their order. Gives what `etcdutl snapshot status` calls HASH.
///
/// # Errors
/// As [`visit_keys`].
pub fn visit_entries(file: &mut (impl Read + Seek), visit: &mut dyn FnMut(StoredEntry<'_>)) -> Result<u32, KeysError> {
    let hash = RefCell::new(Digest::new(CrcAlgorithm::Crc32Iscsi));
    let mut begin = |bucket: &[u8]| {
        hash.borrow_mut().update(bucket);
        true
    };
    walk(file, &mut begin, &mut |bucket, key, value| {
        let mut hash = hash.borrow_mut();
        hash.update(key);
        hash.update(value);
        visit(StoredEntry { bucket, key, value });
        Some(())
    })?;
    // It has 32 bits, whatever the type says.
    Ok(u32::try_from(hash.borrow().finalize()).unwrap_or_default())
}

/// The versions of etcd that a database names, as `3.6.0`: that of its cluster, and from 3.6 on that of its format. A
/// few pages are read, also of a database that is in use: then it may be found unsound, and read again.
///
/// # Errors
/// As [`visit_keys`].
pub fn read_versions(file: &mut (impl Read + Seek)) -> Result<Vec<String>, KeysError> {
    let mut versions = Vec::new();
    walk(file, &mut |bucket| [&b"cluster"[..], b"meta"].contains(&bucket), &mut |_, key, value| {
        let is_version = [&b"clusterVersion"[..], b"storageVersion"].contains(&key);
        versions.extend(is_version.then(|| String::from_utf8_lossy(value).into_owned()));
        Some(())
    })?;
    Ok(versions)
}

/// Takes bucket, key and value; nothing where they make no sense.
type EachEntry<'e> = &'e mut dyn FnMut(&[u8], &[u8], &[u8]) -> Option<()>;

/// Walks the buckets that `begin` wants.
fn walk(
    file: &mut (impl Read + Seek),
    begin: &mut dyn FnMut(&[u8]) -> bool,
    each: EachEntry<'_>,
) -> Result<(), KeysError> {
    let mut head = Vec::new();
    file.seek(SeekFrom::Start(0))?;
    file.by_ref().take(HEAD).read_to_end(&mut head)?;
    let meta = MetaPage::newest(&head).ok_or(KeysError::Damaged(0))?;
    let (page_size, high_water) = (u64::from(meta.page_size), meta.high_water);
    // A damaged file may claim any number of pages, and refer to each of them many times.
    let left = high_water.min(file.seek(SeekFrom::End(0))?.div_ceil(page_size));
    let mut walk = TreeReader { file, page_size, high_water, left };
    let mut buckets = Vec::new();
    walk.node(meta.root, 0, &mut |name, flags, value| {
        if flags & BUCKET_FLAG != 0 {
            buckets.push((name.to_vec(), value.to_vec()));
        }
        Some(())
    })?;
    for (name, bucket) in buckets {
        if !begin(&name) {
            continue;
        }
        let mut each = |key: &[u8], _: u32, value: &[u8]| each(&name, key, value);
        match u64_at(&bucket, 0).ok_or(KeysError::Damaged(meta.root))? {
            // A bucket so small that it lies in its parent, behind its own header.
            0 => {
                let node = bucket.get(16..).unwrap_or_default();
                let header = PageHeader::parse(node).filter(|header| header.kind == PageKind::Leaf);
                let count = header.ok_or(KeysError::Damaged(meta.root))?.count;
                leaf(node, count, &mut each).ok_or(KeysError::Damaged(meta.root))?;
            }
            root => walk.node(root, 0, &mut each)?,
        }
    }
    Ok(())
}

/// Reads an entry of bucket `key`: nothing where it makes no sense, and nothing in it where it holds no key.
fn parse_version<'k>(key: &[u8], value: &'k [u8]) -> Option<Option<StoredVersion<'k>>> {
    let revision = Revision::parse(key)?;
    let (mod_revision, is_tombstone) = (revision.served()?, revision.is_tombstone);
    if value.is_empty() {
        return Some(None);
    }
    let (mut name, mut create_revision, mut content) = (None, 0, &[][..]);
    for field in MessageFields(value) {
        match field {
            (1, FieldValue::Bytes(bytes)) => name = Some(bytes),
            (2, FieldValue::Number(number)) => create_revision = i64::try_from(number).ok()?,
            (5, FieldValue::Bytes(bytes)) => content = bytes,
            (_, FieldValue::Number(_) | FieldValue::Bytes(_)) => {}
        }
    }
    let version = KeyVersion { key: name?, mod_revision, is_tombstone };
    Some(Some(StoredVersion { version, create_revision, value: content }))
}

type EntryVisitor<'e> = &'e mut dyn FnMut(&[u8], u32, &[u8]) -> Option<()>;

struct TreeReader<'f, F> {
    file: &'f mut F,
    page_size: u64,
    high_water: u64,
    /// Pages that may still be read: a tree uses each page once.
    left: u64,
}

impl<F: Read + Seek> TreeReader<'_, F> {
    fn node(&mut self, page: u64, depth: usize, each: EntryVisitor<'_>) -> Result<(), KeysError> {
        let damaged = || KeysError::Damaged(page);
        if depth > MAX_DEPTH || page >= self.high_water {
            return Err(damaged());
        }
        let mut header = [0; HEADER];
        self.file.seek(SeekFrom::Start(page.checked_mul(self.page_size).ok_or_else(damaged)?))?;
        self.file.read_exact(&mut header)?;
        let header = PageHeader::parse(&header).filter(|header| header.id == page).ok_or_else(damaged)?;
        let pages = u64::from(header.overflow) + 1;
        self.left = self.left.checked_sub(pages).ok_or_else(damaged)?;
        let length = pages.checked_mul(self.page_size).filter(|length| *length <= LARGEST_NODE).ok_or_else(damaged)?;
        let mut node = Vec::new();
        self.file.seek(SeekFrom::Start(page * self.page_size))?;
        self.file.by_ref().take(length).read_to_end(&mut node)?;
        match header.kind {
            PageKind::Leaf => leaf(&node, header.count, each).ok_or_else(damaged),
            PageKind::Branch => {
                let children: Option<Vec<u64>> =
                    branch_entries(&node, header.count).map(|entry| entry.map(|(_, child)| child)).collect();
                drop(node);
                children.ok_or_else(damaged)?.into_iter().try_for_each(|child| self.node(child, depth + 1, &mut *each))
            }
            PageKind::Meta | PageKind::Freelist => Err(damaged()),
        }
    }
}

fn leaf(node: &[u8], count: u16, each: EntryVisitor<'_>) -> Option<()> {
    for entry in leaf_entries(node, count) {
        let entry = entry?;
        each(entry.key, entry.flags, entry.value)?;
    }
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_is_read_as_etcd_reads_it() {
        let mut buffer = [0; 18];
        let mut read = |is_tombstone, value: &'static [u8]| {
            let key = Revision { main: 9, sub: 1, is_tombstone }.write(&mut buffer);
            parse_version(key, value)
        };
        let version = KeyVersion { key: b"a", mod_revision: 9, is_tombstone: false };
        let stored = StoredVersion { version, create_revision: 7, value: b"xy" };
        let put = b"\x0a\x01a\x10\x07\x18\x09\x20\x02\x2a\x02xy";
        assert_eq!(read(false, put), Some(Some(stored)));
        let deleted = KeyVersion { is_tombstone: true, ..version };
        let stored = StoredVersion { version: deleted, create_revision: 0, value: b"" };
        assert_eq!(read(true, b"\x0a\x01a"), Some(Some(stored)));
        // What a restore that bumps revisions leaves, also where a deletion was the last thing before.
        assert_eq!([read(false, b""), read(true, b"")], [Some(None); 2]);
        assert_eq!([read(false, b"\x10\x07"), read(false, b"\x0a\x05a")], [None; 2]);
        assert_eq!(parse_version(b"no revision", put), None);
    }
}
