//! One member leaves the cluster and comes back without data, which it gets from the others. Refused unless they can do
//! without it.
//!
//! One thing is done after the other, as `decide_member` asks for it: by a unit of the host, which stops and starts
//! static pods, or by the supervisor in etcd's pod, which stops and starts its child. The run outlives whoever began
//! it, any kill and a reboot. Each step is written down in etcd's data volume before it is taken, and may be repeated.
//! The old data is moved aside, never wiped, until the member votes with the content of the others.

pub mod beginning;
pub mod command;
pub mod decision;
mod lock;
mod membership;
pub mod quorum;
mod run;
mod safety_snapshot;
pub mod survey;

pub use run::MemberRun;
