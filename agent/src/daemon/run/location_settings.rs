//! Adds the comparison with `settings.json` to the result of a probe or a listing, so that the operator can show holds.

use std::sync::Arc;
use std::time::Duration;

use kube::ResourceExt;
use lifeboat_archives::catalog::LocationLister;
use lifeboat_archives::location::ownership::OwnershipChecker;
use lifeboat_archives::location::settings::{SettingsError, SettingsFile};
use lifeboat_crds::location::{AccessMode, LocationResult};
use lifeboat_crds::{EtcdBackupLocation, TaskError};
use tokio_util::sync::CancellationToken;

use crate::daemon::restore_detector::RestoreDetector;

/// The store has just answered, and the operator waits only 45 s for a whole probe.
const TIMEOUT: Duration = Duration::from_secs(20);

/// If the comparison fails, the operator keeps showing the previous one. Backups and deletions make their own.
pub async fn report_settings(
    lister: &LocationLister,
    restores: &Arc<RestoreDetector>,
    location: &EtcdBackupLocation,
    mut result: LocationResult,
    cancel: &CancellationToken,
) -> LocationResult {
    if result.error.is_some() || location.spec.access_mode == AccessMode::ReadOnly {
        return result;
    }
    let LocationLister { opener, cluster_uid: cluster, host_id: me, keyring, .. } = lister;
    let name = location.name_any();
    let compare = async {
        let (store, keys) = (opener.open(&location.spec).await?, keyring.current().await);
        let ownership = OwnershipChecker { store: store.as_ref(), cluster, me, patience: TIMEOUT, cancel };
        SettingsFile { ownership, keys: &keys }.compare(opener, &name, restores.last_restore(opener)).await
    };
    match tokio::time::timeout(TIMEOUT, compare).await {
        Ok(Ok(decision)) => result.settings = Some(decision.report),
        Ok(Err(error @ SettingsError::Damaged { .. })) => {
            result.write_error.get_or_insert_with(|| TaskError::new(error.reason(), error.to_string()));
        }
        // The probe reports this.
        Ok(Err(SettingsError::Ownership(_))) => {}
        Ok(Err(error)) => tracing::warn!(location = name, %error, "the settings could not be compared"),
        Err(_elapsed) => tracing::warn!(location = name, "comparing the settings timed out"),
    }
    result
}
