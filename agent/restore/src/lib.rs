//! Restores. `file`: one master's data, from a file. `member`: one member leaves its cluster and comes back without
//! data. `cluster`: what a master needs to take part in a restore of all masters; `host_control`: what that does to its
//! host; `guard`: keeps a master that was away meanwhile from its old data. `host_restores`: either of them as this
//! host carries it out, whoever began it. `objects`: the agent's part of EtcdRestore objects. `data_trees`: old and new
//! data, and how they change places. What stops and starts etcd is `lifeboat_master::runtime`.
#![cfg_attr(any(test, feature = "fixtures"), allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

pub mod cluster;
pub mod contents;
pub mod data_trees;
pub mod file;
pub mod guard;
pub mod host_control;
pub mod host_restores;
pub mod kubelet_access;
pub mod member;
pub mod objects;
pub mod peer_url;
