//! Locations that the executor of a restore could not reach from this master, found out before anything is approved.
//! Reads the API server, the stores, and what the host sees of them.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use lifeboat_archives::location::LocationError;
use lifeboat_archives::location::mark::peek_mark;
use lifeboat_crds::EtcdBackupLocation;
use lifeboat_crds::finding::FindingKind;
use lifeboat_crds::member::UnreachableLocation;
use lifeboat_crds::restore::Finding;

use super::RestoreAgent;
use crate::cluster::locations::cached_location_path;
use crate::host_restores::preflight::preflight_on_host;

const LONGEST: usize = 800;

/// What was found last, by the name of the location. Shared with whoever keeps the EtcdMember.
#[derive(Clone, Debug, Default)]
pub struct UnreachableLocations(Arc<Mutex<BTreeMap<String, String>>>);

impl UnreachableLocations {
    pub fn list(&self) -> Vec<UnreachableLocation> {
        let found = self.lock();
        found
            .iter()
            .map(|(name, message)| UnreachableLocation { name: name.clone(), message: message.clone() })
            .collect()
    }

    pub fn is_empty(&self) -> bool {
        self.lock().is_empty()
    }

    pub fn retain(&self, names: &[String]) {
        self.lock().retain(|name, _| names.contains(name));
    }

    fn note(&self, name: &str, message: Option<&String>) {
        let mut found = self.lock();
        let before = match message {
            Some(words) => found.insert(name.to_owned(), words.clone()),
            None => found.remove(name),
        };
        if let Some(words) = message.filter(|words| before.as_ref() != Some(words)) {
            tracing::warn!("{words}");
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, String>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn words(name: &str, obstacle: &str) -> String {
    let words = format!(
        "location {name} is reachable from the agent's pod, but not from the node itself, where a restore runs: \
         {obstacle}. A directory must be mounted on every control-plane node and listed with hostPath in \
         agent.directories. A bucket needs an address and credentials that work while this cluster is down"
    );
    words.chars().take(LONGEST).collect()
}

impl RestoreAgent {
    /// Tries locations out from the host; gives what is wrong with them, by name. One whose files are not kept is left
    /// out: what is missing for that, others say.
    pub async fn try_from_host(&self, locations: &[&EtcdBackupLocation]) -> Vec<UnreachableLocation> {
        let named = locations.iter().filter_map(|location| Some((location.metadata.name.as_deref()?, *location)));
        let tried: Vec<(&str, &EtcdBackupLocation, _)> = named
            .map(|(name, location)| (name, location, cached_location_path(&self.host.state_dir, name)))
            .filter(|(_, _, file)| file.exists())
            .collect();
        if tried.is_empty() {
            return Vec::new();
        }
        let files: Vec<_> = tried.iter().map(|(_, _, file)| file.clone()).collect();
        let seen = preflight_on_host(&self.host, &self.cluster_uid, &files).await;
        let mut found = Vec::new();
        for (index, (name, location, _)) in tried.into_iter().enumerate() {
            // A store that does not answer this pod either is no matter of the host.
            let Ok(own) = self.own_mark(location).await else { continue };
            let obstacle = match &seen {
                Ok(seen) => seen.get(index).and_then(|seen| seen.obstacle(own.as_deref())),
                Err(words) => Some(format!("lifeboat could not run the check on the node ({words})")),
            };
            let message = obstacle.map(|obstacle| words(name, &obstacle));
            self.out_of_reach.note(name, message.as_ref());
            found.extend(message.map(|message| UnreachableLocation { name: name.to_owned(), message }));
        }
        found
    }

    async fn own_mark(&self, location: &EtcdBackupLocation) -> Result<Option<String>, LocationError> {
        let store = self.opener.open(&location.spec).await?;
        Ok(peek_mark(store.as_ref(), location, &self.cluster_uid).await?)
    }

    pub async fn unreachable_findings(&self, locations: &[&EtcdBackupLocation]) -> Vec<Finding> {
        let found = self.try_from_host(locations).await;
        let finding = |location: UnreachableLocation| {
            Finding::new(FindingKind::NeedsApi, format!("{}: {}", self.node, location.message))
        };
        found.into_iter().map(finding).collect()
    }
}
