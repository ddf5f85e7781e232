//! What the last comparison of members by this host found, kept on its disk: neither that members differ nor that they
//! no longer do may be forgotten with a restart of the agent.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use lifeboat_crds::member::{MemberAgreement, MemberDivergence};
use serde::{Deserialize, Serialize};

use super::crashsafe::{self, FileWriteError};

const FILE: &str = "comparison.json";

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum ComparisonFinding {
    Agreement(MemberAgreement),
    Divergence(MemberDivergence),
}

#[derive(Debug)]
pub struct LastComparison {
    path: PathBuf,
    /// Never held while a disk is written.
    found: Mutex<Option<ComparisonFinding>>,
    writing: Mutex<()>,
}

impl LastComparison {
    /// What this host knows; a file that cannot be read is nothing, and the next comparison tells. Blocking.
    pub fn load(state_dir: &Path) -> Self {
        let path = state_dir.join(FILE);
        let found = match std::fs::read(&path) {
            Ok(bytes) => serde_json::from_slice(&bytes)
                .inspect_err(|error| {
                    tracing::warn!(
                        path = %path.display(),
                        %error,
                        "the saved comparison of etcd's members cannot be parsed, and is ignored"
                    );
                })
                .ok(),
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => {
                tracing::warn!(
                    path = %path.display(),
                    %error,
                    "the saved comparison of etcd's members cannot be read, and is ignored"
                );
                None
            }
        };
        Self { path, found: Mutex::new(found), writing: Mutex::default() }
    }

    pub fn get(&self) -> Option<ComparisonFinding> {
        self.found().clone()
    }

    /// Takes note for as long as this process lives; [`LastComparison::keep`] for longer.
    pub fn note(&self, found: ComparisonFinding) {
        *self.found() = Some(found);
    }

    pub fn keep(&self) -> Result<(), FileWriteError> {
        let _writing = self.writing.lock().unwrap_or_else(PoisonError::into_inner);
        // What is found by now, also when another comparison ended meanwhile.
        let Some(found) = self.get() else { return Ok(()) };
        crashsafe::replace_file(&self.path, &serde_json::to_vec(&found).unwrap_or_default(), 0o600)
    }

    fn found(&self) -> MutexGuard<'_, Option<ComparisonFinding>> {
        self.found.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_finding_survives_a_restart() {
        let dir = tempfile::tempdir().unwrap();
        let last = LastComparison::load(dir.path());
        assert_eq!(last.get(), None);
        last.keep().unwrap();
        let differ = serde_json::json!({"revision": 7, "members": ["a", "b"], "time": "2026-11-24T00:00:00Z"});
        let agree = serde_json::json!({"revision": 9, "members": ["a", "b"], "time": "2026-11-24T01:00:00Z"});
        for found in [
            ComparisonFinding::Divergence(serde_json::from_value(differ).unwrap()),
            ComparisonFinding::Agreement(serde_json::from_value(agree).unwrap()),
        ] {
            last.note(found.clone());
            last.keep().unwrap();
            assert_eq!(LastComparison::load(dir.path()).get(), Some(found));
        }
        std::fs::write(dir.path().join(FILE), "{").unwrap();
        assert_eq!(LastComparison::load(dir.path()).get(), None);
    }
}
