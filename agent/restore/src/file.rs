//! Restores one node's etcd data from a file: proves the file, stages the new data beside the old, exchanges the two.
//!
//! Every byte needed afterwards is on this disk and proven before anything is touched; the intention is written down
//! before the exchange; a kill at any instruction leaves the old data or the new, and the next run goes on. Speaks to
//! no network: what must be stopped is proven by locks and `/proc`.

pub mod error;
pub mod journal;
pub mod members;
pub mod order;
pub mod outcome;
pub mod perform;
pub mod prepared;
pub mod proof;
mod released_journal;
pub mod stage;
pub mod tool_version;
mod void_rejoin;
pub mod waiting;
