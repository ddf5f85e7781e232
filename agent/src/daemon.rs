//! The DaemonSet's process: watches what is assigned to its node, has it carried out, and says how it goes.
//!
//! Decides nothing about backups; the operator does. Writes `status.execution` of work assigned to this node and the
//! facts of its own EtcdMember.

mod assigned;
pub mod config;
mod facts;
mod heartbeat;
mod host_opening;
pub mod member;
mod metrics;
mod opening;
pub mod own_opening;
mod readiness;
mod rehearsal;
mod replaced_settings;
mod restore_checks;
mod restore_detector;
pub mod run;
mod transfer;
mod visitor;
mod watch;
pub mod worker;
