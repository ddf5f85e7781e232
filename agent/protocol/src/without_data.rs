//! A master without old data: an empty directory stands for it and changes places as any other. Pure.

use crate::next_step::DataSide;
use crate::observed::{DatabaseLocks, HostState, Observed};

/// The same master, with nothing missed that it never had: no database to lock, no cluster to tell by. What an emptied
/// master began by itself before the restore is nobody's data.
pub(crate) fn without_old(seen: Observed<'_>) -> Observed<'_> {
    if !seen.journal.no_old_data {
        return seen;
    }
    let host = seen.host;
    let placed_cluster = host.placed_cluster.filter(|_| !host.placed.is(DataSide::Old));
    Observed { host: HostState { locks: DatabaseLocks { old: true, ..host.locks }, placed_cluster, ..host }, ..seen }
}
