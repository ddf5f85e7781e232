//! What Kublr's own files say of a master: where etcd's data volume is. Pure.

use std::path::PathBuf;

use serde::Deserialize;
use serde_norway::Value;

use crate::host::yaml::parse_yaml;

pub const DEFAULT_VOLUME: &str = "/mnt/master-pd/etcd";

/// What Kublr's services are called: its own, its kubelet's, that of containers.
pub const SERVICES: &str = "kublr,kublr-kubelet,docker";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KublrFiles {
    /// `/etc/kublr/daemon.yaml`.
    pub daemon: Option<String>,
    /// What `kublr validate` prints: a stream of YAML documents, possibly between lines of its log.
    pub validate: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StoragePath {
    Known { path: PathBuf, source: &'static str },
    Unknown,
    NotUnderstood(String),
}

impl KublrFiles {
    /// `etcd_storage.path`: of daemon.yaml, else of what `kublr validate` prints.
    pub fn storage_path(&self) -> StoragePath {
        let Self { daemon, validate } = self;
        for (text, source) in [(daemon, "/etc/kublr/daemon.yaml"), (validate, "kublr validate")] {
            let Some(text) = text else { continue };
            match find_path(text) {
                Ok(Some(path)) if path.is_absolute() => return StoragePath::Known { path, source },
                Ok(Some(path)) => {
                    return StoragePath::NotUnderstood(format!(
                        "etcd_storage.path from {source} is {path:?}, which is not an absolute path: specify --data-dir"
                    ));
                }
                Ok(None) => {}
                Err(words) => {
                    return StoragePath::NotUnderstood(format!(
                        "{source} cannot be parsed ({words}): specify --data-dir"
                    ));
                }
            }
        }
        StoragePath::Unknown
    }
}

fn find_path(text: &str) -> Result<Option<PathBuf>, String> {
    let mut failed = None;
    // By hand: a parser of streams ends at the first document that is none, and the program's log lines are such.
    for document in text.split("\n---") {
        match parse_yaml::<Value>(document.trim_start_matches("---")) {
            Ok(value) => {
                if let Some(path) = value.get("etcd_storage").and_then(|storage| storage.get("path")) {
                    return PathBuf::deserialize(path).map(Some).map_err(|error| error.to_string());
                }
            }
            Err(error) => failed = Some(error.to_string()),
        }
    }
    // Only a document that could have held it is worth complaining about.
    match failed {
        Some(words) if text.contains("etcd_storage") => Err(words),
        Some(_) | None => Ok(None),
    }
}
