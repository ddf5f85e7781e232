//! The process tier: Lifeboat against real etcd, Kubernetes and S3 servers. Each module is a suite, and each test is one
//! scenario. `.config/nextest.toml` says which of them `make test` runs.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, clippy::print_stdout)]

mod after_a_restore;
mod api_server;
mod cases_byhand;
mod cases_clouds;
mod cases_handbook;
mod cases_last_master;
mod cases_masters;
mod cases_members;
mod cases_open;
mod cases_operator;
mod cases_orders;
mod cases_plugin;
mod cases_recoveries;
mod cases_rehearsals;
mod cases_restores;
mod cases_stores;
mod cases_upgrades;
mod catalog;
mod compared_backup;
mod dependencies;
mod encrypted_backup;
mod faults;
mod handbook;
mod masters_apart;
mod masters_by_hand;
mod masters_coordinated;
mod masters_killed;
mod masters_kublr;
mod masters_reinitialize;
mod masters_restore;
mod ownership;
mod recover_namespace;
mod restore_by_object;
mod restore_keeps_safety;
mod restore_matrix;
mod restore_member;
mod restore_of_another;
mod restore_plan;
mod retention;
mod scheduled_backup;
mod sick_etcd;
mod sick_store;
mod situations;
mod slow_store;
