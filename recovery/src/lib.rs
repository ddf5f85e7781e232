//! Taking objects back out of a backup: what differs, what comes back in which form and order, and what does not.
//!
//! Shared by the plugin and the agent, which bring the clients. `cluster_objects` and `two_clusters` read, `execution`
//! writes, and the rest are pure functions of what was read. `cluster_probe` is here because both also check
//! whether a cluster works.
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

pub mod cluster_objects;
pub mod cluster_probe;
pub mod comparison;
pub mod difference;
pub mod exclusion;
pub mod execution;
pub mod failure;
pub mod fields;
pub mod identity;
pub mod manifest;
mod needs;
mod order;
pub mod owners;
pub mod plan;
mod replacement;
pub mod screen;
pub mod selection;
pub mod settings;
pub mod two_clusters;
mod volumes;
