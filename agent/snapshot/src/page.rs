//! bbolt pages (little endian): headers, metas, elements. Every reader is bounded by the slice it is given.

use crate::error::SnapshotError;

/// Bytes of a page header.
pub(crate) const HEADER: usize = 16;
/// Bytes of a leaf or branch element.
const ELEMENT: usize = 16;
/// Element flag of a leaf: the value is a bucket.
pub(crate) const BUCKET_FLAG: u32 = 1;

const MAGIC: u32 = 0xED0C_DAED;
const FORMAT: u32 = 2;
/// `freelist` of a meta whose free list is not kept on disk.
pub(crate) const NO_FREELIST: u64 = u64::MAX;

pub(crate) fn u16_at(bytes: &[u8], at: usize) -> Option<u16> {
    bytes.get(at..at.checked_add(2)?)?.try_into().ok().map(u16::from_le_bytes)
}

pub(crate) fn u32_at(bytes: &[u8], at: usize) -> Option<u32> {
    bytes.get(at..at.checked_add(4)?)?.try_into().ok().map(u32::from_le_bytes)
}

pub(crate) fn u64_at(bytes: &[u8], at: usize) -> Option<u64> {
    bytes.get(at..at.checked_add(8)?)?.try_into().ok().map(u64::from_le_bytes)
}

/// What a page is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PageKind {
    Branch,
    Leaf,
    Meta,
    Freelist,
}

/// The first 16 bytes of a page.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PageHeader {
    pub id: u64,
    pub kind: PageKind,
    pub count: u16,
    /// Further pages of the same node.
    pub overflow: u32,
}

impl PageHeader {
    /// Reads a header; `None` where it carries none or several of the known flags.
    pub fn parse(bytes: &[u8]) -> Option<Self> {
        let kind = match u16_at(bytes, 8)? {
            0x01 => PageKind::Branch,
            0x02 => PageKind::Leaf,
            0x04 => PageKind::Meta,
            0x10 => PageKind::Freelist,
            _ => return None,
        };
        Some(Self { id: u64_at(bytes, 0)?, kind, count: u16_at(bytes, 10)?, overflow: u32_at(bytes, 12)? })
    }
}

/// A valid meta page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct MetaPage {
    pub page_size: u32,
    pub flags: u32,
    pub root: u64,
    pub sequence: u64,
    pub freelist: u64,
    pub high_water: u64,
    pub txid: u64,
}

impl MetaPage {
    /// Reads the meta in a page; `None` where its magic, version, page size or checksum is wrong.
    pub fn parse(page: &[u8]) -> Option<Self> {
        let body = page.get(HEADER..HEADER + 64)?;
        let checksum = fnv1a(body.get(..56)?);
        let page_size = u32_at(body, 8)?;
        let sound = u32_at(body, 0)? == MAGIC
            && u32_at(body, 4)? == FORMAT
            && u64_at(body, 56)? == checksum
            && page_size.is_power_of_two()
            && (1024..=65_536).contains(&page_size);
        sound.then_some(Self {
            page_size,
            flags: u32_at(body, 12)?,
            root: u64_at(body, 16)?,
            sequence: u64_at(body, 24)?,
            freelist: u64_at(body, 32)?,
            high_water: u64_at(body, 40)?,
            txid: u64_at(body, 48)?,
        })
    }

    /// The page of a meta, as far as it means something.
    fn write(self, page: u64) -> [u8; HEADER + 64] {
        let Self { page_size, flags, root, sequence, freelist, high_water, txid } = self;
        let mut bytes = [0; HEADER + 64];
        bytes[..8].copy_from_slice(&page.to_le_bytes());
        bytes[8] = 0x04;
        for (index, number) in [MAGIC, FORMAT, page_size, flags].into_iter().enumerate() {
            bytes[HEADER + index * 4..][..4].copy_from_slice(&number.to_le_bytes());
        }
        for (index, number) in [root, sequence, freelist, high_water, txid].into_iter().enumerate() {
            bytes[HEADER + 16 + index * 8..][..8].copy_from_slice(&number.to_le_bytes());
        }
        let checksum = fnv1a(&bytes[HEADER..HEADER + 56]);
        bytes[HEADER + 56..].copy_from_slice(&checksum.to_le_bytes());
        bytes
    }

    /// The meta that counts at the beginning of a database, 128 KiB for the largest pages: the newer one. While a
    /// database is in use either of the two can be half written; the other one is whole then.
    pub fn newest(head: &[u8]) -> Option<Self> {
        let second = (10..=16).filter_map(|bits| {
            let meta = Self::parse(head.get(1 << bits..)?)?;
            (meta.page_size == 1 << bits).then_some(meta)
        });
        Self::parse(head).into_iter().chain(second).max_by_key(|meta| meta.txid)
    }

    /// Reads the metas at the beginning of a snapshot.
    ///
    /// In a database file only the newer of the two counts, and bbolt never looks at the header of their pages. A
    /// snapshot is stricter, in every bbolt from 1.3 to 1.5: `Tx.WriteTo` writes both from one and the same meta, with
    /// a header, and the second one transaction older. Whatever is not so was damaged later.
    pub fn of_snapshot(head: &[u8]) -> Result<Self, SnapshotError> {
        let damaged = |page, what| Err(SnapshotError::Page { page, what });
        let Some(first) = Self::parse(head) else {
            let second = |bits: u32| head.get(1 << bits..).and_then(Self::parse);
            return match (10..=16).find_map(second) {
                Some(_) => damaged(0, "it is not a valid meta page, though the other one is"),
                None => Err(SnapshotError::NoMeta),
            };
        };
        let behind = head.get(first.page_size as usize..).unwrap_or_default();
        let Some(second) = Self::parse(behind) else {
            return damaged(1, "it is not a valid meta page, though the other one is");
        };
        if second != (Self { txid: first.txid.wrapping_sub(1), ..first }) {
            return damaged(
                1,
                "it is not a copy of meta page 0 that is one transaction older, as it is in every snapshot",
            );
        }
        for (page, bytes) in [(0, head), (1, behind)] {
            let header = PageHeader::parse(bytes);
            let is_plain = |header: PageHeader| {
                header.id == page && header.kind == PageKind::Meta && header.count == 0 && header.overflow == 0
            };
            if !header.is_some_and(is_plain) {
                return damaged(page, "its header is not that of a meta page");
            }
        }
        Ok(first)
    }
}

/// The newest transaction of which the beginning of a database or a snapshot tells, 128 KiB for the largest pages.
pub fn newest_transaction(head: &[u8]) -> Option<u64> {
    MetaPage::newest(head).map(|meta| meta.txid)
}

/// Changes the beginning of a database at rest, 128 KiB for the largest pages, into that of a snapshot, as bbolt does:
/// the newer meta in page 0, and in page 1 the same, one transaction older. Gives the pages that are in use, which are
/// all that a snapshot has before its trailer; nothing where no meta is whole.
pub fn become_snapshot(head: &mut [u8]) -> Option<DatabaseExtent> {
    let meta = MetaPage::newest(head)?;
    let pages = [(0_u64, meta.txid), (1, meta.txid.wrapping_sub(1))];
    for (page, txid) in pages {
        let at = usize::try_from(page).ok()? * meta.page_size as usize;
        // Of a file that was cut off there may be no second page.
        if let Some(found) = head.get_mut(at..at + HEADER + 64) {
            found.copy_from_slice(&MetaPage { txid, ..meta }.write(page));
        }
    }
    Some(DatabaseExtent { page_size: u64::from(meta.page_size), pages: meta.high_water })
}

/// How much of a file is database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DatabaseExtent {
    /// Bytes of a page.
    pub page_size: u64,
    /// Pages below the high-water mark.
    pub pages: u64,
}

impl DatabaseExtent {
    /// The same in bytes.
    pub fn bytes(self) -> u64 {
        self.pages.saturating_mul(self.page_size)
    }

    /// Whether a file of that size was cut off.
    ///
    /// # Errors
    /// It was.
    pub fn check_size(self, size: u64) -> Result<(), SnapshotError> {
        let found = size / self.page_size;
        if found < self.pages { Err(SnapshotError::PagesMissing { wanted: self.pages, found }) } else { Ok(()) }
    }
}

/// FNV-1a of 64 bits, bbolt's checksum of a meta.
fn fnv1a(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(0x0000_0100_0000_01b3))
}

/// An entry of a leaf.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LeafEntry<'p> {
    pub flags: u32,
    pub key: &'p [u8],
    pub value: &'p [u8],
    /// Key and value, which lie next to each other.
    pub both: &'p [u8],
}

/// The entries of a node in order; an item is `None` where an element is not as bbolt lays it out.
///
/// bbolt writes keys and values one after the other, without a gap, behind the table of elements, and asserts that
/// keys are not empty. Holding it to that catches every flipped bit of a position, and bounds the work on hostile
/// bytes: elements that overlap could make one page of 250 of them cost as much as 250 of the largest values.
struct NodeCursor<'p> {
    node: &'p [u8],
    /// Where the next element's key must begin.
    end: usize,
}

impl<'p> NodeCursor<'p> {
    fn new(node: &'p [u8], count: u16) -> Self {
        Self { node, end: table_end(count) }
    }

    /// Key and value of an element at `at`, from fields read of it.
    fn take(&mut self, at: usize, pos: u32, key: u32, value: u32) -> Option<(&'p [u8], &'p [u8], &'p [u8])> {
        let start = at.checked_add(pos as usize)?;
        let middle = start.checked_add(key as usize)?;
        let end = middle.checked_add(value as usize)?;
        (start == self.end && middle > start).then_some(())?;
        let both = self.node.get(start..end)?;
        self.end = end;
        let (key, value) = both.split_at_checked(middle - start)?;
        Some((key, value, both))
    }
}

/// Offset of the first byte behind the table of elements.
pub(crate) fn table_end(count: u16) -> usize {
    HEADER + usize::from(count) * ELEMENT
}

/// The entries of a leaf node in order; an item is `None` where an element is damaged.
pub(crate) fn leaf_entries(node: &[u8], count: u16) -> impl Iterator<Item = Option<LeafEntry<'_>>> {
    let mut cursor = NodeCursor::new(node, count);
    (0..usize::from(count)).map(move |index| {
        let at = HEADER + index * ELEMENT;
        let (pos, key, value) = (u32_at(node, at + 4)?, u32_at(node, at + 8)?, u32_at(node, at + 12)?);
        let (key, value, both) = cursor.take(at, pos, key, value)?;
        Some(LeafEntry { flags: u32_at(node, at)?, key, value, both })
    })
}

/// The children of a branch node in order: smallest key and page. An item is `None` where an element is damaged.
pub(crate) fn branch_entries(node: &[u8], count: u16) -> impl Iterator<Item = Option<(&[u8], u64)>> {
    let mut cursor = NodeCursor::new(node, count);
    (0..usize::from(count)).map(move |index| {
        let at = HEADER + index * ELEMENT;
        let (key, _, _) = cursor.take(at, u32_at(node, at)?, u32_at(node, at + 4)?, 0)?;
        Some((key, u64_at(node, at + 8)?))
    })
}

/// The page ids in a free list; `None` where its count exceeds its pages.
pub(crate) fn freelist_ids(node: &[u8], count: u16) -> Option<impl Iterator<Item = u64>> {
    // A count of 0xffff means that the count is the first number.
    let (from, count) = match count {
        u16::MAX => (HEADER + 8, usize::try_from(u64_at(node, HEADER)?).ok()?),
        count => (HEADER, usize::from(count)),
    };
    let bytes = node.get(from..from.checked_add(count.checked_mul(8)?)?)?;
    Some(bytes.chunks_exact(8).filter_map(|id| u64_at(id, 0)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_transaction_is_told_by_whichever_meta_is_whole() {
        let meta = |txid: u64, page_size: u32| {
            let (root, sequence, freelist, high_water) = (3, 0, NO_FREELIST, 9);
            let written = MetaPage { page_size, flags: 0, root, sequence, freelist, high_water, txid }.write(0);
            let mut page = vec![0; page_size as usize];
            page[..written.len()].copy_from_slice(&written);
            page
        };
        for size in [4096, 65_536] {
            let head = |first, second| [meta(first, size), meta(second, size)].concat();
            assert_eq!(newest_transaction(&head(8, 7)), Some(8));
            assert_eq!(newest_transaction(&head(8, 9)), Some(9));
            assert_eq!(newest_transaction(&head(8, 9)[..size as usize]), Some(8), "one page");
            for half in [HEADER + 50, size as usize + HEADER + 50] {
                let mut torn = head(8, 9);
                torn[half] ^= 1;
                assert_eq!(newest_transaction(&torn), Some(if half < size as usize { 9 } else { 8 }));
            }
        }
        assert_eq!(newest_transaction(&[0; 8192]), None);
    }

    #[test]
    fn a_database_at_rest_becomes_the_snapshot_that_bbolt_would_write_and_a_snapshot_stays_one() {
        for page_size in [1024, 4096, 65_536] {
            let (root, sequence, freelist, high_water) = (3, 5, NO_FREELIST, 40);
            let meta = MetaPage { page_size, flags: 0, root, sequence, freelist, high_water, txid: 8 };
            let mut head = vec![0; 2 << 16];
            head[..80].copy_from_slice(&MetaPage { root: 2, txid: 7, ..meta }.write(0));
            head[page_size as usize..][..80].copy_from_slice(&meta.write(1));
            assert!(MetaPage::of_snapshot(&head).is_err());
            let extent = DatabaseExtent { page_size: u64::from(page_size), pages: 40 };
            assert_eq!(become_snapshot(&mut head), Some(extent));
            assert_eq!(MetaPage::of_snapshot(&head), Ok(meta));
            let before = head.clone();
            become_snapshot(&mut head);
            assert!(head == before);
        }
        assert_eq!(become_snapshot(&mut [0; 8192]), None);
    }
}
