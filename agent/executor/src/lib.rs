//! Carries a restore of all masters out on one of them: the order on its disk, the documents in the bucket, and the
//! loop between them.
//!
//! All deciding is `lifeboat-protocol`'s; this crate reads what a decision is made from, does the one thing that it
//! asks for, and reads again. What is done to the host itself lies behind [`HostControl`]. Nothing here knows
//! Kubernetes.
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod coordination;
mod directory;
mod heartbeats;
mod host_control;
mod orders;
mod run;
mod sealing;
mod slots;
mod starting;

pub use coordination::{CoordinationError, CoordinationState, CoordinationStore};
pub use directory::{OrderDraft, RestoreDirectory, RestoreDirectoryError, SealedOrder, find_restores};
pub use host_control::{AdministratorChannel, ExecutorNotice, HostControl};
pub use orders::{OrderProof, PublishedOrder, PublishedOrders};
pub use run::{ExecutorError, ExecutorExit, RestoreExecutor};
pub use sealing::{
    JoinableOrder, NodeData, OrderLookup, SealError, SealOutcome, find_newest, has_unproven, seal_newest, seal_offered,
};
pub use slots::{KnownRestoreKeys, SlotError};
pub use starting::{RestoreStartError, StartedRestore, start_restore};
