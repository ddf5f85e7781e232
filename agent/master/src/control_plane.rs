//! What runs the control plane on a master: the manifests of its static pods, its processes, the host's services.
//!
//! Looks, and does what it is told to manifests, processes and services: takes away, ends, restarts, gives back. It
//! never decides when, and knows nothing of backups and restores; `runtime` puts these steps in their order.

pub mod kubelet;
mod links;
pub mod pods;
pub mod processes;
pub mod services;
pub mod units;
