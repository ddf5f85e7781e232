//! What can be wrong with a snapshot, in words for whoever has to decide at night.

/// A snapshot that is not whole, not a snapshot, or not sound.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SnapshotError {
    /// Shorter than the smallest database etcd writes.
    #[error("the stream ended after {size} bytes: too short for an etcd snapshot")]
    TooShort {
        /// Bytes seen.
        size: u64,
    },
    /// The length is that of a copied database file.
    #[error(
        "the file has {size} bytes and no SHA-256 checksum at its end, so it may be a copy of member/snap/db rather \
         than a snapshot: to verify and restore such a copy, run `lifeboat etcd restore --file FILE --skip-hash-check`"
    )]
    NoTrailer {
        /// Bytes seen.
        size: u64,
    },
    /// The length is neither that of a snapshot nor of a database.
    #[error(
        "{size} bytes is not a valid size for an etcd snapshot (a multiple of 512, plus 32): the file is truncated"
    )]
    CutOff {
        /// Bytes seen.
        size: u64,
    },
    /// The SHA-256 at the end is not that of the bytes before.
    #[error("the SHA-256 checksum at the end does not match the content ({size} bytes): the snapshot is damaged")]
    ChecksumMismatch {
        /// Bytes seen.
        size: u64,
    },
    /// Neither meta page is valid.
    #[error("not an etcd snapshot: no valid bbolt meta page")]
    NoMeta,
    /// The database has pages that the file has not.
    #[error("the database should have {wanted} pages, but the file has only {found}: the file is truncated")]
    PagesMissing {
        /// High-water mark of the meta page.
        wanted: u64,
        /// Whole pages in the file.
        found: u64,
    },
    /// A page that is in use is not what it must be.
    #[error("page {page} is damaged: {what}")]
    Page {
        /// Its number.
        page: u64,
        /// What is wrong.
        what: &'static str,
    },
    /// A page is reached twice.
    #[error("page {page} is used twice")]
    UsedTwice {
        /// Its number.
        page: u64,
    },
    /// The tree is deeper than any that bbolt makes.
    #[error("page {page} is more than {limit} levels deep: the B-tree is damaged")]
    TooDeep {
        /// Its number.
        page: u64,
        /// The bound.
        limit: usize,
    },
    /// A bucket that every etcd has is not there.
    #[error("the file is a bbolt database, but not an etcd database: it has no bucket {name:?}")]
    BucketMissing {
        /// Its name.
        name: &'static str,
    },
    /// An entry of a bucket is not what etcd writes there.
    #[error("bucket {bucket:?}: {what}")]
    Entry {
        /// The bucket.
        bucket: String,
        /// What is wrong.
        what: String,
    },
    /// The bytes could not be read.
    #[error("the snapshot cannot be read: {0}")]
    Read(String),
}
