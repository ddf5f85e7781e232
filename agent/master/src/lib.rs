//! A master as it is found: its files and who it is (`host`), etcd's data on its disk (`data_volume`), the manifests,
//! processes and services that run etcd (`control_plane`), and all of it together with the etcd that answers (`node`).
//! `runtime` stops, holds and starts that etcd, with the patience of `waits`. `kubeadm` is what it takes to build such
//! a master again.
#![cfg_attr(any(test, feature = "fixtures"), allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

pub mod control_plane;
pub mod data_volume;
pub mod host;
pub mod kubeadm;
pub mod node;
pub mod runtime;
pub mod waits;
