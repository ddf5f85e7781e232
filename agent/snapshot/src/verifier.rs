//! The verifier: bytes in order, once, in chunks of any size; facts at the end.

use std::io::Read;

use crate::bucket::{BucketList, BucketReader};
use crate::candidate::{CandidatePages, MemoryBudget};
use crate::error::SnapshotError;
use crate::facts::{CheckedSnapshot, ContentCheck, SnapshotDatabase};
use crate::hash_kv::{EntryIndex, EntryRuns, HashKv, HashKvError, HashKvScratch};
use crate::page::{DatabaseExtent, MetaPage, NO_FREELIST};
use crate::record::{ChunkedList, PageRecord};
use crate::trailer::Trailer;
use crate::walk::{TreeWalk, WalkError, inline};

/// How much is checked.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CheckDepth {
    /// The SHA-256 at the end.
    Checksum,
    /// Also every page in use.
    #[default]
    Content,
}

/// How to verify.
#[derive(Clone, Copy, Debug)]
pub struct VerifyOptions {
    /// How much is checked.
    pub level: CheckDepth,
    /// The longest node of several pages, bytes: one in use that is longer makes the content Unverified. Memory for
    /// nodes that are not complete yet is at most twice of it, and on a sound snapshot little more than its longest
    /// node.
    pub window_bytes: usize,
    /// Memory for nodes other than leaves of revisions, bytes.
    pub raw_bytes: usize,
}

impl Default for VerifyOptions {
    fn default() -> Self {
        Self { level: CheckDepth::Content, window_bytes: 16 << 20, raw_bytes: 64 << 20 }
    }
}

/// Bytes that surely hold both metas of the largest page size.
const HEAD: usize = 2 * 65_536;
/// Why a sound snapshot may stay unverified.
const TOO_LARGE: &str = "a B-tree node exceeds the memory limit";

/// Checks a snapshot as it passes.
pub struct Verifier {
    options: VerifyOptions,
    trailer: Trailer,
    pages: PageSplitter,
}

impl Verifier {
    /// A verifier that has seen nothing.
    pub fn new(options: VerifyOptions) -> Self {
        Self::of(options, None)
    }

    /// A verifier that also keeps what [`HashKv`] is computed from, 24 bytes an entry, in `scratch`.
    pub fn with_hash_kv(options: VerifyOptions, scratch: Box<dyn HashKvScratch>) -> Self {
        Self::of(options, Some(EntryIndex::new(scratch)))
    }

    fn of(options: VerifyOptions, index: Option<EntryIndex>) -> Self {
        Self { options, trailer: Trailer::default(), pages: PageSplitter::new(options, index) }
    }

    /// Takes the next bytes.
    ///
    /// # Errors
    /// As soon as the beginning shows that this is no database of etcd.
    pub fn update(&mut self, bytes: &[u8]) -> Result<(), SnapshotError> {
        self.pass(|trailer, pages| trailer.update(bytes, pages))
    }

    /// Makes the trailer of a database that came without one, once its last byte was taken: what etcd sends behind it.
    ///
    /// # Errors
    /// As [`Verifier::update`].
    pub fn seal(&mut self) -> Result<[u8; 32], SnapshotError> {
        let mut made = [0; 32];
        self.pass(|trailer, pages| made = trailer.seal(pages))?;
        Ok(made)
    }

    /// What a step gives on goes to the pages.
    fn pass(&mut self, step: impl FnOnce(&mut Trailer, &mut dyn FnMut(&[u8]))) -> Result<(), SnapshotError> {
        let Self { options, trailer, pages } = self;
        let mut outcome = Ok(());
        step(trailer, &mut |part| {
            if options.level == CheckDepth::Content && outcome.is_ok() {
                outcome = pages.update(part);
            }
        });
        outcome
    }

    /// Checks the trailer, then walks the tree.
    ///
    /// # Errors
    /// With what is wrong; the trailer comes first, as everything else follows from damage to the bytes.
    pub fn finish(self) -> Result<CheckedSnapshot, SnapshotError> {
        self.finish_with_hash_kv().map(|(facts, _)| facts)
    }

    /// Like [`Verifier::finish`], with what [`Verifier::with_hash_kv`] kept. That something is wrong with it never
    /// makes a snapshot bad.
    ///
    /// # Errors
    /// As [`Verifier::finish`].
    pub fn finish_with_hash_kv(self) -> Result<(CheckedSnapshot, Result<HashKv, HashKvError>), SnapshotError> {
        let Self { options, trailer, pages } = self;
        // What misses its end has no trailer that could be wrong.
        let missing = pages.find_missing(trailer.size());
        let (size, file_sha256) = trailer.finish().map_err(|error| missing.unwrap_or(error))?;
        let unverified = |reason| (ContentCheck::Unverified { reason }, Err(HashKvError::Unverified { reason }));
        let (content, hash_kv) = match options.level {
            CheckDepth::Checksum => unverified("only a checksum verification was requested"),
            CheckDepth::Content => match pages.finish() {
                Ok((database, hash_kv)) => (ContentCheck::Verified(Box::new(database)), hash_kv),
                Err(WalkError::TooLarge) => unverified(TOO_LARGE),
                Err(WalkError::Damaged(error)) => return Err(error),
            },
        };
        Ok((CheckedSnapshot { size, file_sha256, content }, hash_kv))
    }
}

/// Checks a database as etcd keeps it, which has no trailer, as it passes. Without SHA-256 that takes a third of the
/// time.
pub struct DatabaseVerifier(PageSplitter);

impl DatabaseVerifier {
    /// A verifier that has seen nothing. The level of `options` does not count.
    pub fn new(options: VerifyOptions) -> Self {
        Self(PageSplitter::new(options, None))
    }

    /// Takes the next bytes; the metas are those of a snapshot.
    ///
    /// # Errors
    /// As [`Verifier::update`].
    pub fn update(&mut self, bytes: &[u8]) -> Result<(), SnapshotError> {
        self.0.update(bytes)
    }

    /// Walks the tree.
    ///
    /// # Errors
    /// With what is wrong.
    pub fn finish(self) -> Result<ContentCheck, SnapshotError> {
        match self.0.finish() {
            Ok((database, _)) => Ok(ContentCheck::Verified(Box::new(database))),
            Err(WalkError::TooLarge) => Ok(ContentCheck::Unverified { reason: TOO_LARGE }),
            Err(WalkError::Damaged(error)) => Err(error),
        }
    }
}

/// Cuts the stream into pages.
struct PageSplitter {
    budget: MemoryBudget,
    index: Option<EntryIndex>,
    /// The beginning, until it tells the page size.
    head: Vec<u8>,
    body: Option<DatabaseBody>,
}

struct DatabaseBody {
    meta: MetaPage,
    next: u64,
    partial: Vec<u8>,
    candidates: CandidatePages,
}

impl PageSplitter {
    fn new(options: VerifyOptions, index: Option<EntryIndex>) -> Self {
        let budget = MemoryBudget { window: options.window_bytes, raw: options.raw_bytes };
        Self { budget, index, head: Vec::new(), body: None }
    }

    fn update(&mut self, bytes: &[u8]) -> Result<(), SnapshotError> {
        let (head, rest) = match &self.body {
            Some(_) => (&[][..], bytes),
            None => bytes.split_at(bytes.len().min(HEAD - self.head.len())),
        };
        self.head.extend_from_slice(head);
        if self.body.is_none() && self.head.len() == HEAD {
            self.begin()?;
        }
        if let Some(body) = &mut self.body {
            body.update(rest);
        }
        Ok(())
    }

    /// Finds the metas in the head and goes on from there.
    fn begin(&mut self) -> Result<(), SnapshotError> {
        let head = std::mem::take(&mut self.head);
        let meta = MetaPage::of_snapshot(&head)?;
        let candidates = CandidatePages::new(&meta, self.budget, self.index.take());
        let body = self.body.insert(DatabaseBody { meta, next: 0, partial: Vec::new(), candidates });
        body.update(&head);
        Ok(())
    }

    /// Whether so many bytes are fewer than the database says that it has.
    fn find_missing(&self, size: u64) -> Option<SnapshotError> {
        let meta = self.body.as_ref().map(|body| body.meta).or_else(|| MetaPage::newest(&self.head))?;
        DatabaseExtent { page_size: u64::from(meta.page_size), pages: meta.high_water }.check_size(size).err()
    }

    fn finish(mut self) -> Result<(SnapshotDatabase, Result<HashKv, HashKvError>), WalkError> {
        if self.body.is_none() {
            self.begin()?;
        }
        self.body.map_or(Err(SnapshotError::NoMeta.into()), DatabaseBody::finish)
    }
}

impl DatabaseBody {
    fn update(&mut self, bytes: &[u8]) {
        let size = self.meta.page_size as usize;
        let mut rest = bytes;
        if !self.partial.is_empty() {
            let missing = (size - self.partial.len()).min(rest.len());
            let (now, later) = rest.split_at(missing);
            self.partial.extend_from_slice(now);
            rest = later;
            if self.partial.len() < size {
                return;
            }
            let page = std::mem::take(&mut self.partial);
            self.page(&page);
            self.partial = page;
            self.partial.clear();
        }
        let whole = rest.chunks_exact(size);
        self.partial.extend_from_slice(whole.remainder());
        whole.for_each(|page| self.page(page));
    }

    fn page(&mut self, bytes: &[u8]) {
        self.candidates.page(self.next, bytes);
        self.next += 1;
    }

    fn finish(self) -> Result<(SnapshotDatabase, Result<HashKv, HashKvError>), WalkError> {
        let Self { meta, next, partial: _, candidates } = self;
        if meta.high_water > next {
            return Err(SnapshotError::PagesMissing { wanted: meta.high_water, found: next }.into());
        }
        let CandidatePages { records, mut index, .. } = candidates;
        let mut runs = EntryRuns::default();
        let database = walk(&meta, &records, index.as_mut().map(|index| (index, &mut runs)))?;
        // What can be gone is what the compaction began to take.
        let floor = database.compact_revision.max(database.scheduled_compact_revision);
        let newest = database.revision;
        let hash_kv = match index.map(EntryIndex::finish) {
            Some(Ok(scratch)) => Ok(HashKv::new(scratch, runs, floor, newest)),
            Some(Err(error)) => Err(HashKvError::Scratch(error)),
            None => Err(HashKvError::Unverified { reason: "HashKV was not requested" }),
        };
        Ok((database, hash_kv))
    }
}

fn walk(
    meta: &MetaPage,
    records: &ChunkedList<PageRecord>,
    mut index: Option<(&mut EntryIndex, &mut EntryRuns)>,
) -> Result<SnapshotDatabase, WalkError> {
    let mut walk = TreeWalk::new(records, meta.high_water);
    walk.claim(0, 2)?;
    let mut root = BucketList::default();
    walk.tree(meta.root, &mut root)?;
    // Before they are read: what other programs keep breaks etcd's rules.
    for required in ["key", "meta", "members"] {
        if !root.buckets.iter().any(|bucket| bucket.name == required.as_bytes()) {
            return Err(SnapshotError::BucketMissing { name: required }.into());
        }
    }
    let mut facts =
        SnapshotDatabase { page_size: meta.page_size, total_pages: meta.high_water, ..SnapshotDatabase::default() };
    for bucket in &root.buckets {
        let name = String::from_utf8_lossy(&bucket.name);
        let index = index.as_mut().map(|(index, runs)| (&mut **index, &mut **runs));
        let mut reader = BucketReader::new(&name, &mut facts, index);
        match bucket.root {
            0 => inline(meta.root, bucket, &mut reader)?,
            page => walk.tree(page, &mut reader)?,
        }
        reader.finish(bucket);
    }
    if meta.freelist != NO_FREELIST {
        walk.freelist(meta.freelist)?;
    }
    facts.newest_entry = facts.revision;
    // As a server counts that starts from it (mvcc/kvstore.go, restore): compaction may have dropped the newest
    // revisions, and may have been interrupted after that (etcd-io/etcd#17780).
    facts.revision = facts.revision.max(facts.compact_revision).max(facts.scheduled_compact_revision).max(1);
    facts.settle_conf_state();
    facts.in_use_pages = walk.in_use;
    Ok(facts)
}

/// Verifies a whole file or stream.
///
/// # Errors
/// With what is wrong, or what reading said.
pub fn verify_reader(mut reader: impl Read, options: VerifyOptions) -> Result<CheckedSnapshot, SnapshotError> {
    let mut verifier = Verifier::new(options);
    let mut buffer = vec![0; 256 * 1024];
    loop {
        match reader.read(&mut buffer) {
            Ok(0) => return verifier.finish(),
            Ok(count) => verifier.update(&buffer[..count])?,
            Err(error) if error.kind() == std::io::ErrorKind::Interrupted => {}
            Err(error) => return Err(SnapshotError::Read(error.to_string())),
        }
    }
}
