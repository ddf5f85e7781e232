//! Directories on file systems that differ.

use std::sync::Arc;

use futures::FutureExt as _;
use lifeboat_storage::DirectoryStore;

use super::candidate::{CandidateStore, RunningStore};

/// One that every Linux has, and what the environment names: `NFS 4.2=/mnt/nfs,rclone=/mnt/rclone`.
pub fn find() -> Vec<CandidateStore> {
    let named = std::env::var("LIFEBOAT_STORES_DIRECTORIES").unwrap_or_default();
    let named = named.split(',').filter_map(|place| place.split_once('='));
    [("tmpfs", "/dev/shm")].into_iter().chain(named).map(|(name, place)| candidate(name, place)).collect()
}

fn candidate(name: &str, place: &str) -> CandidateStore {
    let place = place.to_owned();
    let start = async move {
        let directory = tempfile::tempdir_in(place).unwrap();
        let root = directory.path().to_owned();
        let store = DirectoryStore::new("tried", root.join("suite"), None).unwrap().with_reserve_percent(0);
        std::fs::create_dir_all(root.join("suite")).unwrap();
        std::fs::create_dir_all(root.join("cli")).unwrap();
        RunningStore {
            store: Arc::new(store),
            spec: format!("directory: {{mount: tried, path: {}}}", root.join("cli").display()),
            keys: Vec::new(),
            excused: &[],
            locks: None,
            _keeper: Box::new(directory),
        }
    };
    CandidateStore { name: format!("directory, {name}"), start: start.boxed() }
}
