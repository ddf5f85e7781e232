//! The snapshot format of etcd, checked while it streams: SHA-256 trailer, bbolt pages, contentHash, facts.
//!
//! Pure: bytes in, [`CheckedSnapshot`] or a [`SnapshotError`] out. No path, no runtime, no trust in any byte:
//! offsets and counts are bounded before they are used, and memory does not grow with what a file claims.
#![warn(missing_docs)]
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod bucket;
mod candidate;
mod content_hash;
mod error;
mod facts;
mod hash_kv;
mod keys;
mod page;
mod protobuf;
mod record;
mod revision;
mod trailer;
mod verifier;
mod wal_head;
mod walk;

pub use content_hash::ContentHash;
pub use error::SnapshotError;
pub use facts::{AlarmKind, CheckedSnapshot, ConfState, ContentCheck, RaisedAlarm, SnapshotDatabase, SnapshotMember};
pub use hash_kv::{HashKv, HashKvError, HashKvScratch, MemoryScratch, SEEN_BYTES};
pub use keys::{
    KeyVersion, KeysError, StoredEntry, StoredVersion, read_versions, visit_entries, visit_keys, visit_versions,
};
pub use page::{DatabaseExtent, become_snapshot, newest_transaction};
pub use verifier::{CheckDepth, DatabaseVerifier, Verifier, VerifyOptions, verify_reader};
pub use wal_head::{WAL_HEAD_BYTES, WalHead, parse_wal_head};

// The names of release 0.1.0.
#[doc(hidden)]
pub use self::{
    CheckDepth as Level, CheckedSnapshot as Facts, ContentCheck as Content, HashKvScratch as Scratch,
    SnapshotDatabase as Database, VerifyOptions as Options,
};
