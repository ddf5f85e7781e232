//! Writes and removes `pin.json`. While it is there, nothing deletes the archive: not a policy, not a command.

use jiff::Timestamp;
use lifeboat_crds::marker::Pin;

use super::{ArchiveHandle, ArchiveTaskError};

/// Pins an archive, and gives the pin that is there now. With the same words again nothing is written.
///
/// A deletion that another agent began, and that has looked for pins already, can no longer be stopped; then there is
/// no archive and no pin.
pub async fn write_pin(place: &ArchiveHandle, reason: &str, now: Timestamp) -> Result<Pin, ArchiveTaskError> {
    if !place.has_manifest().await? {
        return Err(place.missing_archive_error());
    }
    let pin = match place.pin().await? {
        Some(pin) if pin.reason == reason => pin,
        Some(_) | None => {
            let pin = Pin { backup_id: place.backup.clone(), reason: reason.to_owned(), time: now };
            place.write(&place.pin_key()?, pin.clone()).await?;
            pin
        }
    };
    // What was given up and not deleted is kept after all.
    if place.read_deletion_record().await?.is_some() {
        if !place.has_manifest().await? {
            place.remove(&place.pin_key()?).await?;
            return Err(place.missing_archive_error());
        }
        place.remove(&place.expired_key()?).await?;
    }
    if place.has_manifest().await? { Ok(pin) } else { Err(place.missing_archive_error()) }
}

/// Removes the pin; succeeds if there is none.
pub async fn remove_pin(place: &ArchiveHandle) -> Result<(), ArchiveTaskError> {
    place.remove(&place.pin_key()?).await
}
