//! The backup that `restore start` was asked for: whether it can be restored, and whether it is the one that was meant.

use lifeboat_archives::archive::encryption::{parse_identity_file, shorten_recipients};
use lifeboat_archives::archives::{ArchiveError, ClusterArchives};
use lifeboat_crds::manifest::Manifest;
use lifeboat_restore::host_restores::HostRestoreError;
use lifeboat_storage::StoreError;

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
                "the archive of {id} does not have the size that was recorded: choose an older backup from `lifeboat \
                 backup list`"
            )));
        }
        Err(StoreError::NotFound { .. }) => {
            return Err(HostRestoreError::Refused(format!(
                "the data of {id} is gone from the location: choose an older backup from `lifeboat backup list`"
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
    Err(HostRestoreError::Refused(format!("--identity cannot decrypt {id}, which is encrypted to {recipients}")))
}

/// That the newest backup of all is not the one that is meant, because no human asked for it.
pub fn skipped_newer_backup<'m>(meant: &Manifest, newest: Option<&'m Manifest>) -> Option<&'m str> {
    let newest = newest.filter(|newest| newest.is_safety() && newest.backup_id != meant.backup_id)?;
    (newest.start_time > meant.start_time).then(|| newest.backup_id.as_str())
}
