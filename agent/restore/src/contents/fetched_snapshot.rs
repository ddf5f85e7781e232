//! A backup's snapshot in this host's state directory, verified, for as long as a plan is being made.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use lifeboat_archives::archive::encryption::AgeIdentities;
use lifeboat_archives::archives::{FetchOptions, FetchTarget, prove_archive};
use lifeboat_crds::layout;
use lifeboat_crds::manifest::Manifest;
use lifeboat_master::host::crashsafe;
use lifeboat_storage::{ObjectKey, ObjectStore};
use tokio_util::sync::CancellationToken;

use crate::cluster::findings::RequestForm;

/// The file is removed when this is dropped.
pub struct FetchedSnapshot(PathBuf);

impl FetchedSnapshot {
    pub async fn fetch(
        (store, manifest): (&dyn ObjectStore, &Manifest),
        identities: Option<Arc<AgeIdentities>>,
        (state_dir, form): (&Path, RequestForm),
        cancel: &CancellationToken,
    ) -> Result<Self, String> {
        // The agent and a command may plan at the same time.
        let path = state_dir.join(match form {
            RequestForm::Object => "compared.db",
            RequestForm::Command => "planned.db",
        });
        if !state_dir.exists() {
            crashsafe::make_private_directory(state_dir).map_err(|error| error.to_string())?;
        }
        // Left by a process that was killed.
        crashsafe::remove_file(&path).map_err(|error| error.to_string())?;
        let key = layout::data(&manifest.cluster.uid, &manifest.backup_id, &manifest.data);
        let key = ObjectKey::parse(key).map_err(|error| error.to_string())?;
        let target = FetchTarget::new(&path, manifest).map_err(|error| error.to_string())?.temporary();
        let options = FetchOptions { target: Some(target), identities };
        prove_archive(store, &key, manifest, options, cancel).await.map_err(|error| error.to_string())?;
        Ok(Self(path))
    }

    pub fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for FetchedSnapshot {
    fn drop(&mut self) {
        if let Err(error) = crashsafe::remove_file(&self.0) {
            tracing::warn!(%error, "the temporary copy of the snapshot could not be removed");
        }
    }
}
