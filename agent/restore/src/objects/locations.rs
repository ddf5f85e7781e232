//! Has this host keep how every location is reached, for when there is no API server to be asked. Reads that one,
//! writes this host.

use lifeboat_crds::EtcdBackupLocation;

use super::{RestoreAgent, RestoreTaskError};
use crate::cluster::locations::cache_locations;
use crate::host_restores::HostRestoreError;

impl RestoreAgent {
    pub async fn keep_locations(&self) -> Result<Vec<EtcdBackupLocation>, RestoreTaskError> {
        let all = self.opener.fetch_locations().await?;
        let mut locations = Vec::new();
        for location in &all {
            let name = location.metadata.name.clone().unwrap_or_default();
            let files = self.portable_files(location).await;
            if let Err(error) = &files {
                tracing::debug!(location = name, %error, "how it is reached is not kept");
            }
            locations.push((name, files.ok()));
        }
        let names: Vec<String> = locations.iter().map(|(name, _)| name.clone()).collect();
        self.out_of_reach.retain(&names);
        let state_dir = self.host.state_dir.clone();
        let kept = tokio::task::spawn_blocking(move || cache_locations(&state_dir, &locations)).await;
        let kept = kept.map_err(|error| HostRestoreError::Failed(error.to_string()))?;
        kept.map_err(HostRestoreError::from)?;
        Ok(all)
    }
}
