//! This node's own etcd member: how it is reached, what it says of itself, its snapshot as a stream.
//!
//! Reads only, but for `quota`, which has an etcd that was restored take writes again: nothing else here writes a
//! key, disarms, compacts or defragments. Every call has a deadline, because etcd itself has none.
#![cfg_attr(any(test, feature = "fixtures"), allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

pub mod api_servers;
pub mod client;
pub mod error;
pub mod hash_kv;
pub mod object_counts;
pub mod peer;
pub mod quota;
pub mod raft_index;
mod raw;
pub mod snapshot;
pub mod status;

#[cfg(any(test, feature = "fixtures"))]
pub mod server;
