//! Has this host keep how every location is reached, for when there is no API server to be asked. Reads that one,
//! probes keys that have changed, writes this host.

use std::time::{Duration, SystemTime};

use futures::future::join_all;
use lifeboat_archives::archives::file::PortableFile;
use lifeboat_archives::location::LocationError;
use lifeboat_archives::location::probe::probe_access;
use lifeboat_crds::EtcdBackupLocation;

use super::{RestoreAgent, RestoreTaskError};
use crate::cluster::locations::{cache_locations, cached_before, differs_from_cached};
use crate::host_restores::HostRestoreError;

/// Following restores waits for this probe.
const PROBE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a location that disappeared with a restore stays on the node: it may hold the safety backup.
const KEPT_FOR_UNDO: Duration = Duration::from_secs(7 * 86_400);

impl RestoreAgent {
    pub async fn keep_locations(&self) -> Result<Vec<EtcdBackupLocation>, RestoreTaskError> {
        let all = self.opener.fetch_locations().await?;
        let mut locations = join_all(all.iter().map(|location| self.files_to_keep(location))).await;
        let names: Vec<String> = locations.iter().map(|(name, _)| name.clone()).collect();
        self.out_of_reach.retain(&names);
        let state_dir = self.host.state_dir.clone();
        let is_gone = |name: &String| !names.contains(name);
        if cached_before(&state_dir, SystemTime::now()).iter().any(is_gone)
            && let Some(restored) = (self.last_restore)().await?.map(SystemTime::from)
            && restored.elapsed().unwrap_or_default() < KEPT_FOR_UNDO
        {
            // The time of a restore is in whole seconds.
            let removed_by_it = cached_before(&state_dir, restored + Duration::from_secs(1));
            locations.extend(removed_by_it.into_iter().map(|name| (name, None)));
        }
        let kept = tokio::task::spawn_blocking(move || cache_locations(&state_dir, &locations));
        let kept = kept.await.map_err(|error| HostRestoreError::Failed(error.to_string()))?;
        kept.map_err(HostRestoreError::from)?;
        Ok(all)
    }

    /// The name of a location and its files; no files if those on the node are to stay.
    async fn files_to_keep(&self, location: &EtcdBackupLocation) -> (String, Option<Vec<PortableFile>>) {
        let name = location.metadata.name.clone().unwrap_or_default();
        let files = match self.portable_files(location).await {
            Ok(files) => files,
            Err(error) => {
                tracing::debug!(location = name, %error, "the location could not be saved on this node");
                return (name, None);
            }
        };
        // A restore brings back revoked keys. The node needs the working ones to undo it without the API.
        if location.spec.directory.is_none()
            && differs_from_cached(&self.host.state_dir, &name, &files)
            && let Some(failure) = self.probe_failure(location, &files).await
        {
            tracing::warn!(location = name, failure, "this node keeps its previous keys and settings for the location");
            return (name, None);
        }
        (name, Some(files))
    }

    /// Why `files` may not replace those on the node.
    async fn probe_failure(&self, location: &EtcdBackupLocation, files: &[PortableFile]) -> Option<String> {
        let probe = async {
            let store = self.opener.open(&location.spec).await?;
            probe_access(store.as_ref(), location.spec.access_mode, &self.cluster_uid)
                .await
                .map_err(LocationError::from)
        };
        match tokio::time::timeout(PROBE_TIMEOUT, probe).await {
            // Opening the store has read the Secret again.
            Ok(Ok(())) if self.portable_files(location).await.is_ok_and(|probed| probed == files) => None,
            Ok(Ok(())) => Some("the keys changed during the probe".to_owned()),
            Ok(Err(error)) => Some(error.to_string()),
            Err(_elapsed) => Some("the probe timed out".to_owned()),
        }
    }
}
