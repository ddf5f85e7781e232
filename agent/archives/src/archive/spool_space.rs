//! The room that a spool may take: its bounds, its directory, and what stays free beside it. Parts and the index of
//! HashKV share it.

use std::path::{Path, PathBuf};

use lifeboat_master::host::space::read_space;
use tokio::time::Instant;

/// Percent of the file system that stay free: etcd may live on it.
const RESERVE_PERCENT: u64 = 20;

/// Bytes that a spool in this directory leaves free.
pub fn spool_reserve(directory: &Path) -> u64 {
    read_space(directory).map_or(u64::MAX, |space| space.reserve_of(RESERVE_PERCENT))
}

/// Bounds of a spool.
#[derive(Clone, Debug)]
pub struct SpoolLimits {
    /// Directory of its own; made, and removed with everything in it.
    pub directory: PathBuf,
    /// Bytes on disk at most; 0 for none.
    pub disk_bytes: u64,
    /// Bytes of its file system that stay free, whoever fills it.
    pub reserve_bytes: u64,
    /// When waiting for room ends, because etcd's transaction must.
    pub deadline: Instant,
}

/// The spool's directory; removed with its last user.
#[derive(Debug)]
pub(super) struct SpoolDirectory(pub(super) PathBuf);

impl Drop for SpoolDirectory {
    fn drop(&mut self) {
        // Mostly it was never made.
        let _ = std::fs::remove_dir(&self.0);
    }
}

/// Whether the file system keeps its reserve after so many more bytes.
pub(super) fn has_room(limits: &SpoolLimits, bytes: u64) -> bool {
    read_space(&limits.directory).is_ok_and(|space| space.available >= bytes.saturating_add(limits.reserve_bytes))
}
