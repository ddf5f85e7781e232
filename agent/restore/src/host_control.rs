//! A restore of all masters, as far as this one is concerned: what `lifeboat-executor` asks for, done to this host.

pub mod master;
pub mod served_etcd;
pub mod staging;
