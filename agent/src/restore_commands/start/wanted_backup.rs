//! The backup that `restore start` was asked for: whether it can be restored, and whether it is the one that was meant.

use std::sync::Arc;

use lifeboat_archives::archive::encryption::{parse_identity_file, shorten_recipients};
use lifeboat_archives::archives::{ArchiveError, ClusterArchives};
use lifeboat_crds::NodeName;
use lifeboat_crds::manifest::Manifest;
use lifeboat_crds::restore::Finding;
use lifeboat_restore::cluster::findings::RequestForm;
use lifeboat_restore::contents::fetched_snapshot::FetchedSnapshot;
use lifeboat_restore::contents::{BackupInspection, InspectionRequest, inspect_backup, not_inspected};
use lifeboat_restore::host_restores::HostRestoreError;
use lifeboat_restore::host_restores::restore_host::RestoreHost;
use lifeboat_storage::StoreError;
use tokio_util::sync::CancellationToken;

/// What can be known without reading the archive: that its data is there, and that the private key is one of those it
/// was encrypted to.
pub async fn check_restorable(
    shelf: &ClusterArchives,
    manifest: &Manifest,
    identity: Option<&[u8]>,
) -> Result<(), HostRestoreError> {
    let (id, archive) = (&manifest.backup_id, &manifest.archive);
    let key = shelf.data_key(manifest).map_err(ArchiveError::from)?;
    match shelf.store.head(&key).await {
        Ok(there) if i64::try_from(there.size) == Ok(archive.size_bytes) => {}
        Ok(_) => {
            return Err(HostRestoreError::Refused(format!(
                "the archive of backup {id} does not have the recorded size: choose an older backup from `lifeboat \
                 backup list`"
            )));
        }
        Err(StoreError::NotFound { .. }) => {
            return Err(HostRestoreError::Refused(format!(
                "the archive of backup {id} is missing from the location: choose an older backup from `lifeboat backup \
                 list`"
            )));
        }
        Err(error) => return Err(ArchiveError::from(error).into()),
    }
    let Some(text) = identity.filter(|_| !archive.recipients.is_empty()) else { return Ok(()) };
    let identities = parse_identity_file(text);
    let identities = identities.map_err(|error| HostRestoreError::Refused(format!("--identity: {error}")))?;
    if identities.open(&archive.recipients) {
        return Ok(());
    }
    let recipients = shorten_recipients(&archive.recipients).join(", ");
    Err(HostRestoreError::Refused(format!("--identity cannot decrypt backup {id}, which is encrypted to {recipients}")))
}

/// Downloads the snapshot and inspects it, or returns the warning that this was not possible.
pub async fn inspect_wanted(
    host: &RestoreHost,
    (archives, manifest, identity): (&ClusterArchives, &Manifest, Option<&[u8]>),
    (lost, serves): (&[NodeName], bool),
    cancel: &CancellationToken,
) -> Result<Result<BackupInspection, Finding>, HostRestoreError> {
    let inspecting = async {
        let identities = identity.and_then(|text| parse_identity_file(text).ok()).map(Arc::new);
        let place = (host.node.state_dir.as_path(), RequestForm::Command);
        let snapshot = FetchedSnapshot::fetch((archives.store.as_ref(), manifest), identities, place, cancel).await?;
        let request = InspectionRequest::of(RequestForm::Command, lost, manifest);
        inspect_backup(snapshot.path(), &host.node, serves, request).await
    };
    let inspected = inspecting.await;
    if cancel.is_cancelled() {
        return Err(HostRestoreError::Refused("interrupted; nothing was changed".to_owned()));
    }
    Ok(inspected.map_err(|why| not_inspected(&why)))
}

/// That the newest backup of all is not the one that is meant, because no human asked for it.
pub fn skipped_newer_backup<'m>(meant: &Manifest, newest: Option<&'m Manifest>) -> Option<&'m str> {
    let newest = newest.filter(|newest| newest.is_safety() && newest.backup_id != meant.backup_id)?;
    (newest.start_time > meant.start_time).then(|| newest.backup_id.as_str())
}
