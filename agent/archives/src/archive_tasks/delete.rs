//! Deletes an archive: says so first, then the manifest, then the data.
//!
//! Power may go at any point: `expired.json` is there before anything is deleted, so whoever comes next finishes. Data
//! never goes before its manifest: what is listed can be restored. `expired.json` stays behind, as the word that
//! whatever is left or lands late may go too; beside a manifest it decides nothing, because whoever wrote it may have
//! changed his mind.
//!
//! A store without room for that word is emptied all the same, or it would stay full for ever: then the word follows as
//! soon as there is room. Some do not say that they are full: they fail what is written, and answer the rest.

use bytes::Bytes;
use jiff::Timestamp;
use lifeboat_crds::marker::DeletionRecord;
use lifeboat_storage::{ListedObject, PutMode, StoreError};

use super::data::{abort_uploads, remove_data};
use super::{ArchiveHandle, ArchiveTaskError};
use crate::manifest::LARGEST_MANIFEST;

/// Who lets an archive go, and why.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ArchiveDeletion {
    /// A schedule's policy, or a human by annotation or command.
    pub by: String,
    pub reasons: Vec<String>,
    pub now: Timestamp,
}

/// Deletes an archive. One that is gone already, or partly, is no error; the marks of the first deletion stay.
///
/// # Errors
/// It is pinned, the store refuses or fails. What was begun is finished by the next call.
pub async fn delete_archive(place: &ArchiveHandle, deletion: &ArchiveDeletion) -> Result<(), ArchiveTaskError> {
    refuse_pinned(place).await?;
    let mut mark = write_mark(place, deletion).await?;
    // Looked at again now that the mark is there: whoever pins looks for the mark once the pin is there, so that one of
    // both sees the other.
    if let Err(pinned) = refuse_pinned(place).await {
        if matches!(pinned, ArchiveTaskError::Pinned(_)) && place.has_manifest().await? {
            place.remove(&place.expired_key()?).await?;
        }
        return Err(pinned);
    }
    match mark {
        DeletionMark::Written => remove_manifest(place).await?,
        DeletionMark::NoRoom => {
            remove_manifest_unmarked(place).await?;
            // Its own room may be enough.
            mark = write_mark(place, deletion).await?;
        }
        DeletionMark::Refused => remove_manifest_unmarked(place).await?,
    }
    let rest = delete_rest(place, |_| true).await;
    // Without it nobody would come back for what could not be deleted.
    if mark == DeletionMark::NoRoom || (mark == DeletionMark::Refused && rest.is_err()) {
        mark = write_mark(place, deletion).await?;
    }
    rest?;
    if mark != DeletionMark::Written {
        tracing::warn!(backup = %place.backup, "the record of who deleted this backup, and why, could not be written");
    }
    Ok(())
}

/// Whether it is said that an archive is given up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum DeletionMark {
    Written,
    /// The store says that it is full.
    NoRoom,
    /// The store answers, but takes nothing. Asked no more: it may take seconds to say so.
    Refused,
}

/// Says that an archive is given up, unless that was said before.
async fn write_mark(place: &ArchiveHandle, deletion: &ArchiveDeletion) -> Result<DeletionMark, ArchiveTaskError> {
    // The second time a read was answered in between, which is waited for: a store that was merely away takes the mark
    // then.
    for _ in 0..2 {
        if place.read_deletion_record().await?.is_some() {
            return Ok(DeletionMark::Written);
        }
        let ArchiveDeletion { by, reasons, now } = deletion.clone();
        let mark = DeletionRecord { backup_id: place.backup.clone(), by, reasons, time: now };
        match place.write_once(&place.expired_key()?, mark).await {
            Ok(()) => return Ok(DeletionMark::Written),
            Err(ArchiveTaskError::Store(StoreError::Full { .. })) => return Ok(DeletionMark::NoRoom),
            Err(ArchiveTaskError::Store(error @ StoreError::Unavailable { .. })) => {
                tracing::debug!(backup = %place.backup, %error, "the store did not accept the deletion record");
            }
            Err(error) => return Err(error),
        }
    }
    Ok(DeletionMark::Refused)
}

async fn remove_manifest(place: &ArchiveHandle) -> Result<(), ArchiveTaskError> {
    place.remove(&place.manifest_key()?).await?;
    if place.has_manifest().await? {
        // A store that only says so: the data must stay with its manifest.
        return Err(ArchiveTaskError::Store(StoreError::Unavailable {
            store: place.store.describe(),
            words: format!("{} still exists, although the store reported that it was deleted", place.manifest_uri()?),
        }));
    }
    Ok(())
}

/// The same without a mark that whoever pins could see. He looks for the manifest last, so a pin that is there once the
/// manifest is gone may count on it: then it comes back.
async fn remove_manifest_unmarked(place: &ArchiveHandle) -> Result<(), ArchiveTaskError> {
    let key = place.manifest_key()?;
    let manifest = match place.ask("reading manifest.json", || place.store.get_small(&key, LARGEST_MANIFEST)).await {
        Ok(bytes) => Some(bytes),
        Err(StoreError::NotFound { .. }) => None,
        Err(error) => return Err(error.into()),
    };
    remove_manifest(place).await?;
    let pinned = refuse_pinned(place).await;
    if let (Err(_), Some(manifest)) = (&pinned, manifest) {
        put_back(place, manifest).await?;
    }
    pinned
}

async fn put_back(place: &ArchiveHandle, manifest: Bytes) -> Result<(), ArchiveTaskError> {
    let key = place.manifest_key()?;
    let put = || place.store.put(&key, manifest.clone(), PutMode::Overwrite);
    if let Err(error) = place.ask("writing manifest.json back", put).await {
        // This is all that is left of it, and without it the data is no archive.
        let (uri, text) = (place.manifest_uri()?, String::from_utf8_lossy(&manifest));
        tracing::error!(
            %error,
            manifest = %text,
            "the backup was pinned while it was being deleted, and its manifest.json could not be written back: to \
             keep the backup, write the value of the manifest field of this log line to {uri}"
        );
        return Err(error.into());
    }
    Ok(())
}

/// Finishes a deletion that was cut off after the manifest: of what is left goes what `is_old`. An archive with a
/// manifest is one, whatever lies beside it, and is left alone. How many objects went.
///
/// # Errors
/// It is pinned, the store refuses or fails. What was begun is finished by the next call.
pub async fn finish_deletion(
    place: &ArchiveHandle,
    is_old: impl Fn(&ListedObject) -> bool,
) -> Result<usize, ArchiveTaskError> {
    refuse_pinned(place).await?;
    if place.has_manifest().await? || place.read_deletion_record().await?.is_none() {
        return Ok(0);
    }
    delete_rest(place, is_old).await
}

/// Takes the word back that an archive was given up, which is there and is kept; whether it is.
pub async fn undo_expiry(place: &ArchiveHandle) -> Result<bool, ArchiveTaskError> {
    let is_there = place.has_manifest().await?;
    if is_there {
        place.remove(&place.expired_key()?).await?;
    }
    Ok(is_there)
}

async fn refuse_pinned(place: &ArchiveHandle) -> Result<(), ArchiveTaskError> {
    match place.pin().await? {
        Some(pin) => Err(ArchiveTaskError::Pinned(pin.reason)),
        None => Ok(()),
    }
}

/// Data of every attempt, and uploads that were never completed.
async fn delete_rest(place: &ArchiveHandle, goes: impl Fn(&ListedObject) -> bool) -> Result<usize, ArchiveTaskError> {
    let removed = remove_data(place, goes).await?;
    // They cost room and are no archive; a key that may not list them is no reason to stop.
    if let Err(error) = abort_uploads(place).await {
        tracing::warn!(backup = %place.backup, %error, "unfinished uploads could not be removed");
    }
    Ok(removed)
}

#[cfg(test)]
#[path = "delete_tests.rs"]
mod tests;
