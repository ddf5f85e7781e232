//! A master as it is found: its files and who it is (`host`), etcd's data on its disk (`data_volume`), what runs etcd
//! and how it is stopped and started (`control_plane`), and all of it together with the etcd that answers (`node`).
//! `kubeadm` is what it takes to build such a master again.
#![cfg_attr(any(test, feature = "fixtures"), allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

pub mod control_plane;
pub mod data_volume;
pub mod host;
pub mod kubeadm;
pub mod node;
