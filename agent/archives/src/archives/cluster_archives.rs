//! The archives of one cluster in a location, as commands see them: one listing, then as many manifests as are needed.
//!
//! Reads the store. One manifest that cannot be read hides itself alone, with a remark: on the worst day the others
//! must be found all the same. One that is deleted in this moment is not there.

use std::cmp::Reverse;
use std::io::Write;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures::{StreamExt, stream};
use jiff::{SignedDuration, Timestamp};
use lifeboat_crds::manifest::Manifest;
use lifeboat_crds::signing::{KnownKeys, SignatureState};
use lifeboat_crds::{BackupId, layout};
use lifeboat_storage::{ErrorClass, ObjectKey, ObjectStore, StoreError};
use tokio_util::sync::CancellationToken;

use super::clusters::{known_cluster, only_cluster};
use super::trust::TrustedKeys;
use super::{ArchiveError, ArchiveLocationArguments, ArchiveSelector};
use crate::archive_tasks;
use crate::catalog::listing::{CatalogListing, ListedBackup};
use crate::manifest::alarms::{alarm_warning, holds_no_alarm};
use crate::manifest::{ClusterManifests, FoundManifest, ManifestError};

/// Manifests read at once.
const READS: usize = 16;
/// For how long a store that does not answer is asked again.
pub(super) const PATIENCE: Duration = Duration::from_secs(30);
/// By so much the clocks of store and masters may differ before `latest` could miss the newest.
const SKEW: SignedDuration = SignedDuration::from_hours(1);

pub struct ClusterArchives {
    /// Where they lie.
    pub store: Arc<dyn ObjectStore>,
    /// UID of the cluster's kube-system namespace.
    pub cluster: String,
    /// Ends whatever goes on.
    pub cancel: CancellationToken,
    trusted: TrustedKeys,
    /// Manifests that could not be used, and why.
    left_out: Mutex<Vec<String>>,
}

/// An archive that is there, and its manifest.
pub struct FoundArchive {
    pub listed: ListedBackup,
    pub manifest: FoundManifest,
}

impl FoundArchive {
    /// Why nobody can restore from it, as far as a listing tells. Scripts compare these words: `trouble` in JSON.
    pub fn defect(&self) -> Option<&'static str> {
        let Manifest { data, archive, .. } = &self.manifest.manifest;
        match self.listed.size_of(data) {
            None => Some("its data is gone"),
            Some(size) if i64::try_from(size) != Ok(archive.size_bytes) => {
                Some("its data has another size than was written")
            }
            Some(_) if self.listed.is_expired => Some("it was given up, and its deletion is not finished"),
            Some(_) => None,
        }
    }
}

impl ClusterArchives {
    /// Opens a location.
    pub async fn open(place: &ArchiveLocationArguments, cancel: &CancellationToken) -> Result<Self, ArchiveError> {
        let trusted = place.trust.read()?;
        let store = place.read_location_file()?.open(&place.keys).await?;
        let cluster = match &place.cluster {
            Some(cluster) => known_cluster(store.as_ref(), cluster, cancel).await?,
            None => only_cluster(store.as_ref(), cancel).await?,
        };
        Ok(Self { store, cluster, cancel: cancel.clone(), trusted, left_out: Mutex::default() })
    }

    /// The archives of a cluster in a store that is open.
    pub fn within(store: Arc<dyn ObjectStore>, cluster: &str, known: KnownKeys, cancel: &CancellationToken) -> Self {
        let trusted = TrustedKeys { known, ..TrustedKeys::default() };
        Self { store, cluster: cluster.to_owned(), cancel: cancel.clone(), trusted, left_out: Mutex::default() }
    }

    /// The archives of cluster `me` in a store, for tests.
    #[cfg(test)]
    pub fn of(store: Arc<dyn ObjectStore>, known: KnownKeys) -> Self {
        Self::within(store, "me", known, &CancellationToken::new())
    }

    /// Opens a location and finds one archive in it.
    pub async fn open_one(
        which: &ArchiveSelector,
        cancel: &CancellationToken,
    ) -> Result<(Self, FoundManifest), ArchiveError> {
        Self::open_wanted(&which.place, &which.backup, cancel).await
    }

    /// As [`Self::open_one`], for who asks by other flags.
    pub async fn open_wanted(
        place: &ArchiveLocationArguments,
        wanted: &str,
        cancel: &CancellationToken,
    ) -> Result<(Self, FoundManifest), ArchiveError> {
        let shelf = Self::open(place, cancel).await?;
        if let Some(found) = shelf.find(wanted).await? {
            return Ok((shelf, found));
        }
        let place = shelf.store.describe();
        match shelf.newest_of_all().await? {
            Some(only) if wanted == "latest" => Err(ArchiveError::Refused(format!(
                "{place} contains only safety backups, which a restore takes before it replaces the data. `latest` \
                 never selects a safety backup. To use the newest one, specify its ID: {}",
                only.manifest.backup_id
            ))),
            Some(_) | None => Err(ArchiveError::NoSuchArchive { place, wanted: wanted.to_owned() }),
        }
    }

    /// The newest archive, if there is any.
    pub async fn newest_of_all(&self) -> Result<Option<FoundManifest>, ArchiveError> {
        self.newest(|_| true).await
    }

    /// What is to be known of the alarms in a backup before it is restored, and which newest one holds none; nothing
    /// where it is not known to hold any.
    pub async fn alarms_in(&self, manifest: &Manifest) -> Result<Option<String>, ArchiveError> {
        let Some(words) = alarm_warning(manifest) else { return Ok(None) };
        let other = self.newest(|found| !found.manifest.is_safety() && holds_no_alarm(&found.manifest)).await?;
        let other = other.map_or_else(
            || "no backup in this location is known to be free of alarms".to_owned(),
            |found| format!("the newest backup without an alarm is {}", found.manifest.backup_id),
        );
        Ok(Some(format!("{words}; {other}")))
    }

    /// The archive of a backupId, `latest`, that is the newest that somebody asked for, or the newest that was made
    /// for an EtcdBackup of this name.
    async fn find(&self, wanted: &str) -> Result<Option<FoundManifest>, ArchiveError> {
        let Ok(id) = wanted.parse::<BackupId>() else {
            // A restore that failed, or was not what one wanted, is tried again by the same words: its own safety
            // backup is not meant.
            let is_meant = |FoundManifest { manifest, signature: _ }: &FoundManifest| match wanted {
                "latest" => !manifest.is_safety(),
                name => manifest.object.name == name,
            };
            return self.newest(is_meant).await;
        };
        match self.manifests().fetch(&id).await {
            Ok(found) => Ok(Some(found)),
            Err(ManifestError::Store(StoreError::NotFound { .. })) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Every archive, in the order of their ids.
    pub async fn listed(&self) -> Result<Vec<ListedBackup>, ArchiveError> {
        let mut listing = CatalogListing::new(Arc::clone(&self.store), &self.cluster, None, &self.cancel);
        let mut archives = Vec::new();
        loop {
            let page = listing.next().await?;
            if page.is_empty() {
                return Ok(archives);
            }
            archives.extend(page.into_iter().filter(|listed| listed.manifest.is_some()));
        }
    }

    /// Reads manifests. One that cannot be used is left out and remarked; so is one that went meanwhile, without a
    /// word.
    pub async fn read(&self, archives: Vec<ListedBackup>) -> Result<Vec<FoundArchive>, ArchiveError> {
        let from = self.manifests();
        let read = stream::iter(archives).map(async |listed| (from.fetch(&listed.id).await, listed)).buffered(READS);
        let mut read = std::pin::pin!(read);
        let mut found = Vec::new();
        while let Some((manifest, listed)) = read.next().await {
            match manifest {
                Ok(manifest) => found.push(FoundArchive { listed, manifest }),
                Err(ManifestError::Store(StoreError::NotFound { .. })) => {}
                Err(ManifestError::Store(error)) if is_of_the_store(&error) => return Err(error.into()),
                Err(error) => self.leave_out(format!("{} was skipped: {error}", listed.id)),
            }
        }
        Ok(found)
    }

    fn leave_out(&self, words: String) {
        let mut left_out = self.left_out.lock().unwrap_or_else(PoisonError::into_inner);
        if !left_out.contains(&words) {
            print_remark(&words);
            left_out.push(words);
        }
    }

    /// Manifests that could not be used so far, and why: one of them may be that of the newest archive.
    pub fn left_out(&self) -> Vec<String> {
        self.left_out.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Every archive, the newest snapshot first: by when it was begun to be read, not by when the backup was asked for
    /// or ended.
    pub async fn archives(&self) -> Result<Vec<FoundArchive>, ArchiveError> {
        let mut found = self.read(self.listed().await?).await?;
        found.sort_by_key(|found| Reverse(begun(&found.manifest)));
        Ok(found)
    }

    /// The newest snapshot `is_meant`; reads no more manifests than that needs.
    async fn newest(&self, is_meant: impl Fn(&FoundManifest) -> bool) -> Result<Option<FoundManifest>, ArchiveError> {
        let mut archives = self.listed().await?;
        archives.sort_by_key(|listed| Reverse(written(listed)));
        let mut newest: Option<FoundManifest> = None;
        while let Some(next) = archives.first() {
            // No snapshot was begun after its manifest was written: neither this one's nor that of any that follows.
            let latest = written(next).checked_add(SKEW).unwrap_or(Timestamp::MAX);
            let is_older = |best: &FoundManifest| latest < best.manifest.start_time;
            if newest.as_ref().is_some_and(is_older) {
                break;
            }
            let rest = archives.split_off(READS.min(archives.len()));
            let read = self.read(std::mem::replace(&mut archives, rest)).await?;
            let meant = read.into_iter().map(|found| found.manifest).filter(&is_meant);
            newest = meant.chain(newest).max_by_key(begun);
        }
        Ok(newest)
    }

    pub fn manifests(&self) -> ClusterManifests<'_> {
        let Self { store, cluster, cancel, trusted, left_out: _ } = self;
        ClusterManifests { store: store.as_ref(), cluster, known: &trusted.known, patience: PATIENCE, cancel }
    }

    pub fn archive_handle(&self, backup: &BackupId) -> archive_tasks::ArchiveHandle {
        archive_tasks::ArchiveHandle {
            store: Arc::clone(&self.store),
            cluster: self.cluster.clone(),
            backup: backup.clone(),
            known: self.known().clone(),
            cancel: self.cancel.clone(),
        }
    }

    fn known(&self) -> &KnownKeys {
        &self.trusted.known
    }

    /// Keys of this host that could not be read matter only where a signature could not be judged.
    pub fn warn_of_unread_keys(&self, found: &FoundManifest) {
        if matches!(found.signature, SignatureState::Unknown(_)) {
            for words in &self.trusted.remarks {
                print_remark(words);
            }
        }
    }

    pub fn data_key(&self, manifest: &Manifest) -> Result<ObjectKey, StoreError> {
        Ok(ObjectKey::parse(layout::data(&self.cluster, &manifest.backup_id, &manifest.data))?)
    }
}

/// What people should know beside what they asked for.
pub fn print_remark(words: &str) {
    let _ = writeln!(std::io::stderr(), "lifeboat: {words}");
}

fn begun(FoundManifest { manifest, signature: _ }: &FoundManifest) -> (Timestamp, Option<i64>) {
    (manifest.start_time, manifest.snapshot.revision)
}

/// When a manifest was written, by the store's clock; one of unknown time may be the newest.
fn written(listed: &ListedBackup) -> Timestamp {
    listed.manifest.flatten().unwrap_or(Timestamp::MAX)
}

/// Whether an error is no single object's: what else is read fails the same, or is not known to be there.
fn is_of_the_store(error: &StoreError) -> bool {
    match error.class() {
        ErrorClass::Unavailable
        | ErrorClass::Cancelled
        | ErrorClass::CredentialsMissing
        | ErrorClass::Misconfigured => true,
        // As stores answer for what a rule moved to a class from which it is not read at once.
        ErrorClass::NotSupported
        | ErrorClass::Refused
        | ErrorClass::Held
        | ErrorClass::Corrupt
        | ErrorClass::Missing
        | ErrorClass::Conflict
        | ErrorClass::Full
        | ErrorClass::TooLarge => false,
    }
}

#[cfg(test)]
#[path = "cluster_archives_tests.rs"]
mod tests;
