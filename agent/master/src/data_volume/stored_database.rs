//! The Kubernetes objects in a snapshot, or in the database of an etcd that is stopped. Reads one file; blocking.

use std::collections::HashMap;
use std::fs::File;
use std::hash::{BuildHasher, RandomState};
use std::path::Path;

use lifeboat_snapshot::{KeysError, StoredVersion, visit_keys, visit_versions};

use super::at_rest_samples::EncryptionSamples;
use super::identity::prefix_of_key;

pub struct StoredDatabase {
    file: File,
    /// The API server's prefix, such as `/registry`.
    pub registry: String,
    pub revision: i64,
    /// The revision of each live key, by the key's hash: an agent has little memory.
    live: HashMap<u64, i64>,
    hasher: RandomState,
}

impl StoredDatabase {
    /// Reads the file once, to learn which version of each key is the last. Nothing if it holds no Kubernetes cluster.
    /// If it holds several, the one below `preferred` is taken, or else the newest.
    pub fn open(path: &Path, preferred: Option<&str>) -> Result<Option<Self>, KeysError> {
        let (mut file, hasher) = (File::open(path)?, RandomState::new());
        let (mut registry, mut revision, mut live) = (None::<String>, 0, HashMap::new());
        visit_keys(&mut file, &mut |version| {
            revision = version.mod_revision;
            let hash = hasher.hash_one(version.key);
            if version.is_tombstone {
                live.remove(&hash);
                return;
            }
            live.insert(hash, version.mod_revision);
            if registry.is_none() || registry.as_deref() != preferred {
                registry = prefix_of_key(version.key).or(registry.take());
            }
        })?;
        Ok(registry.map(|registry| Self { file, registry, revision, live, hasher }))
    }

    /// Visits each live object, oldest first, with its key below the prefix and its value as stored.
    pub fn visit(&self, mut visit: impl FnMut(&str, &[u8])) -> Result<(), KeysError> {
        visit_versions(&mut &self.file, &mut |StoredVersion { version, value, create_revision: _ }| {
            let is_live = self.live.get(&self.hasher.hash_one(version.key)) == Some(&version.mod_revision);
            let name = std::str::from_utf8(version.key).ok().and_then(|key| key.strip_prefix(&self.registry));
            if let Some(name) = name.filter(|_| is_live) {
                visit(name, value);
            }
        })
    }

    pub fn samples(&self) -> Result<EncryptionSamples, KeysError> {
        let mut samples = EncryptionSamples::default();
        self.visit(|name, value| samples.take(&self.registry, format!("{}{name}", self.registry).as_bytes(), value))?;
        Ok(samples)
    }
}
