//! etcd's data volume on this master: where everything lies in it, whose data it is, who uses it, and what is written
//! down there of its changes. Nothing is decided and nothing restored here.

pub mod at_rest;
pub mod at_rest_rules;
pub mod at_rest_samples;
pub mod command_result;
pub mod directories;
pub mod error;
pub mod exclusive_access;
pub mod identity;
pub mod journal;
pub mod layout;
pub mod member_run;
pub mod new_data;
pub mod outage;
pub mod released_run;
pub mod shared_history;
pub mod stored_database;
pub mod stored_kinds;
pub mod stored_object;
