//! Clears away what nobody can need any more: what a deletion that was cut off left, data of attempts that lost,
//! uploads that nobody completes. What is merely not understood is counted as an orphan and stays.
//!
//! Deletes, and so only for hosts that own the place (`owner.json`), in a location that may be written. Nothing goes
//! that is younger than a day; no manifest, whatever lies beside it, and no data that one names: archives are deleted
//! by those who are asked to. A failure is logged: the next listing finds the rest.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt, TryStreamExt, stream};
use jiff::{SignedDuration, Timestamp};
use lifeboat_crds::location::AccessMode;
use lifeboat_crds::signing::KnownKeys;
use lifeboat_crds::{BackupId, EtcdBackupLocation, layout};
use lifeboat_decisions::LARGEST_SKEW;
use lifeboat_storage::{ErrorClass, ObjectKey, ObjectStore, PendingUpload, StoreError};
use tokio_util::sync::CancellationToken;

use super::listing::ListedBackup;
use super::records::{BackupRecord, RecordState};
use crate::archive_tasks::{ArchiveHandle, ArchiveTaskError, finish_deletion, is_named, remove_data, undo_expiry};
use crate::manifest::{ClusterManifests, ManifestError};

/// Longest for all of it; what is left is found by the next listing.
pub const SWEEP_LIMIT: Duration = Duration::from_secs(120);
/// For how long everything is left alone: whoever is at work on it is done by then, except with uploads, of which a run
/// that goes on may take up to a week (spec.limits.timeoutSeconds).
const OLD: SignedDuration = SignedDuration::from_hours(24);
/// For how long the word stays that an archive was given up.
const MARK_KEPT: SignedDuration = SignedDuration::from_hours(30 * 24);
/// Words removed at once.
const DELETIONS: usize = 16;
/// For how long a store that does not give a manifest is asked again.
const PATIENCE: Duration = Duration::from_secs(30);

/// What is left of a backup and may go.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BackupRemnant {
    /// Data of an archive that was given up a day ago and whose manifest is gone.
    Rest,
    /// Data of attempts whose manifest can never be written: another one's is there.
    Losers,
    /// The word that the archive was given up, a month after the last of it went.
    Mark,
    /// The word of a day ago that an archive was given up, which is there, and which its record keeps. If its manifest
    /// were lost one day, the data must not go by it.
    TakenBack,
}

/// What of a backup may go, by what is listed of it and by its records.
pub fn remnant_of(listed: &ListedBackup, records: &[BackupRecord], asked: Timestamp) -> Option<BackupRemnant> {
    let ListedBackup { id: _, manifest, is_expired, expired, is_pinned, data } = listed;
    let is_older =
        |time: &Option<Timestamp>, age: SignedDuration| time.is_some_and(|time| asked.duration_since(time) >= age);
    match (is_expired, manifest) {
        (true, None) if *is_pinned => None,
        (true, None) if data.is_empty() => is_older(expired, MARK_KEPT).then_some(BackupRemnant::Mark),
        (true, None) => is_older(expired, OLD).then_some(BackupRemnant::Rest),
        (true, Some(_)) => (is_older(expired, OLD) && is_kept(records)).then_some(BackupRemnant::TakenBack),
        (false, Some(_)) => {
            (data.len() > 1 && data.iter().any(|data| is_older(&data.modified, OLD))).then_some(BackupRemnant::Losers)
        }
        // Without a manifest and without that word nobody knows whose it is.
        (false, None) => None,
    }
}

/// Whether a record is of the archive, and none lets it go.
fn is_kept(records: &[BackupRecord]) -> bool {
    let has = |wanted: fn(&RecordState) -> bool| records.iter().any(|record| wanted(&record.state));
    has(|state| matches!(state, RecordState::Complete(_))) && !has(|state| matches!(state, RecordState::Leaving))
}

/// Whether this location is swept at all, by its own word and the store's clock.
pub fn may_sweep(location: &EtcdBackupLocation) -> bool {
    let skew = location.status.as_ref().and_then(|status| status.clock_skew_seconds);
    match location.spec.access_mode {
        AccessMode::ReadOnly => false,
        AccessMode::ReadWrite => skew.is_none_or(|seconds| SignedDuration::from_secs(seconds).abs() <= LARGEST_SKEW),
    }
}

/// How much was cleared away.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SweepResult {
    /// Objects and archives.
    pub removed: usize,
    /// Uploads.
    pub aborted: usize,
}

/// Clears away.
pub struct RemnantSweeper<'s> {
    pub store: Arc<dyn ObjectStore>,
    /// UID of the kube-system namespace.
    pub cluster: &'s str,
    /// Whose signatures are believed.
    pub known: &'s KnownKeys,
    /// When the listing was asked for, by the operator's clock.
    pub asked: Timestamp,
    /// Whether the store proved that a second manifest of one backup is refused; without that nobody has lost for good.
    pub is_conditional: bool,
    /// Backups of which a run goes on.
    pub running: &'s BTreeSet<BackupId>,
    /// Ends whatever goes on.
    pub cancel: &'s CancellationToken,
}

impl RemnantSweeper<'_> {
    /// Clears away what is left of these backups, and uploads that are a day old.
    pub async fn sweep(&self, remnants: &[(ListedBackup, BackupRemnant)]) -> SweepResult {
        let mut swept = SweepResult::default();
        let (marks, rest): (Vec<_>, Vec<_>) = remnants.iter().partition(|(_, remnant)| *remnant == BackupRemnant::Mark);
        let marks = marks.into_iter().map(|(listed, _)| listed.id.clone()).collect();
        match remove_marks(self.store.as_ref(), self.cluster, marks).await {
            Ok(count) => swept.removed += count,
            Err(error) => tracing::warn!(%error, "old deletion records could not be removed"),
        }
        for (listed, remnant) in rest {
            let place = self.place(&listed.id);
            let done = match remnant {
                BackupRemnant::Rest => finish_deletion(&place, |object| self.is_old(object.last_modified)).await,
                BackupRemnant::Losers if self.is_conditional => self.remove_losers(&place, listed).await,
                BackupRemnant::Losers => Ok(0),
                // They went at once.
                BackupRemnant::Mark => Ok(0),
                BackupRemnant::TakenBack => undo_expiry(&place).await.map(usize::from),
            };
            match done {
                Ok(count) => swept.removed += count,
                Err(error) => self.remark(&listed.id, &error),
            }
        }
        match self.abort_uploads().await {
            Ok(count) => swept.aborted = count,
            Err(error) => tracing::warn!(%error, "unfinished uploads could not be removed"),
        }
        if swept != SweepResult::default() {
            let SweepResult { removed, aborted } = swept;
            tracing::info!(removed, aborted, "leftovers that no backup needs were removed");
        }
        swept
    }

    fn place(&self, id: &BackupId) -> ArchiveHandle {
        ArchiveHandle {
            store: Arc::clone(&self.store),
            cluster: self.cluster.to_owned(),
            backup: id.clone(),
            known: self.known.clone(),
            cancel: self.cancel.clone(),
        }
    }

    fn is_old(&self, time: Option<Timestamp>) -> bool {
        time.is_some_and(|time| self.asked.duration_since(time) >= OLD)
    }

    /// Removes data beside that which the manifest names; nothing where that is not there, or where the manifest is not
    /// to be believed: whoever altered it may have changed the name.
    async fn remove_losers(&self, place: &ArchiveHandle, listed: &ListedBackup) -> Result<usize, ArchiveTaskError> {
        let Self { store, cluster, known, cancel, .. } = self;
        let manifests = ClusterManifests { store: store.as_ref(), cluster, known, patience: PATIENCE, cancel };
        let winner = match manifests.fetch_unaltered(&listed.id).await {
            Ok(found) => found.manifest.data,
            // It went, or is not understood: then nothing is known of the data either.
            Err(
                ManifestError::Store(StoreError::NotFound { .. })
                | ManifestError::Document { .. }
                | ManifestError::Foreign { .. }
                | ManifestError::OtherCluster { .. }
                | ManifestError::Altered { .. },
            ) => return Ok(0),
            Err(ManifestError::Store(error)) => return Err(error.into()),
        };
        if listed.size_of(&winner).is_none() {
            return Ok(0);
        }
        remove_data(place, |object| !is_named(object, &winner) && self.is_old(object.last_modified)).await
    }

    async fn abort_uploads(&self) -> Result<usize, StoreError> {
        let mut aborted = 0;
        let prefix = layout::backups_prefix(self.cluster);
        for upload in self.store.list_uploads(&prefix).await? {
            let PendingUpload { key, upload_id: _, initiated } = &upload;
            let backup = layout::part_of_backup(self.cluster, key.as_str());
            let is_running = backup.is_some_and(|(id, _)| self.running.contains(&id));
            if self.is_old(*initiated) && !is_running {
                self.store.abort_upload(&upload).await?;
                aborted += 1;
            }
        }
        Ok(aborted)
    }

    fn remark(&self, backup: &BackupId, error: &ArchiveTaskError) {
        match error {
            // It stays until its time is over; nobody need hear of that every ten minutes.
            ArchiveTaskError::Store(store) if store.class() == ErrorClass::Held => {
                tracing::debug!(%backup, %error, "the leftovers of a backup could not be removed");
            }
            error => tracing::warn!(%backup, %error, "the leftovers of a backup could not be removed"),
        }
    }
}

/// Removes the words that archives were given up, many at once; how many.
pub async fn remove_marks(store: &dyn ObjectStore, cluster: &str, backups: Vec<BackupId>) -> Result<usize, StoreError> {
    let keys: Result<Vec<ObjectKey>, _> =
        backups.iter().map(|id| ObjectKey::parse(layout::expired(cluster, id))).collect();
    let removed = stream::iter(keys?).map(async |key| store.delete(&key).await).buffer_unordered(DELETIONS);
    removed.try_fold(0, async |count, ()| Ok(count + 1)).await
}

#[cfg(test)]
#[path = "sweep_tests.rs"]
mod tests;
