//! The master this agent runs on: what its files say, who it is, and the few files of our own on its disk.
//! Only `crashsafe` writes, so that every file we leave on a host is whole or absent.

pub mod arguments;
pub mod certificate;
pub mod child;
pub mod crash_point;
pub mod crashsafe;
pub mod dated_name;
pub mod discovery;
pub mod encoding;
pub mod endpoint;
pub mod enter;
pub mod expired_certificates;
pub mod files;
pub mod fingerprint;
pub mod guard_directory;
pub mod highest_revision;
pub mod host_launch;
pub mod identity;
pub mod keys;
pub mod kubelet;
pub mod kubelet_certificate;
pub mod last_comparison;
pub mod lock;
pub mod loopback;
pub mod open_files;
pub mod optional_file;
pub mod pod_document;
pub mod probes;
pub mod servers;
pub mod shell_words;
pub mod small_file;
pub mod space;
pub mod static_pod;
pub mod stop_flag;
pub mod tools;
pub mod variables;
