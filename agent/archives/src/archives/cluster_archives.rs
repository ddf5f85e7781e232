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
use lifeboat_cli::progress::TerminalProgress;
use lifeboat_cli::rows::BackupRow;
use lifeboat_cli::selector::WantedBackup;
use lifeboat_crds::manifest::Manifest;
use lifeboat_crds::signing::{KnownKeys, SignatureState};
use lifeboat_crds::{BackupId, layout};
use lifeboat_storage::{ErrorClass, ObjectKey, ObjectStore, StoreError};
use tokio_util::sync::CancellationToken;

use super::clusters::{default_cluster, known_cluster};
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
    /// Whether `cluster` was chosen among several because it is this node's.
    pub is_one_of_several: bool,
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

/// Why a backup cannot be restored, as far as a listing shows.
#[derive(Clone, Copy, Debug)]
pub enum ArchiveDefect {
    Missing,
    WrongSize,
    PartlyDeleted,
}

impl ArchiveDefect {
    pub const fn description(self) -> &'static str {
        match self {
            Self::Missing => "its data is missing",
            Self::WrongSize => "its data has the wrong size",
            Self::PartlyDeleted => "it is being deleted",
        }
    }
}

impl FoundArchive {
    pub fn find_defect(&self) -> Option<ArchiveDefect> {
        let Manifest { data, archive, .. } = &self.manifest.manifest;
        match self.listed.size_of(data) {
            None => Some(ArchiveDefect::Missing),
            Some(size) if i64::try_from(size) != Ok(archive.size_bytes) => Some(ArchiveDefect::WrongSize),
            Some(_) => self.listed.is_expired.then_some(ArchiveDefect::PartlyDeleted),
        }
    }

    /// The defect as `trouble` in JSON. Scripts compare these phrases.
    pub fn defect(&self) -> Option<&'static str> {
        self.find_defect().map(|defect| match defect {
            ArchiveDefect::Missing => "its data is gone",
            ArchiveDefect::WrongSize => "its data has another size than was written",
            ArchiveDefect::PartlyDeleted => "it was given up, and its deletion is not finished",
        })
    }
}

impl ClusterArchives {
    /// Opens a location.
    pub async fn open(place: &ArchiveLocationArguments, cancel: &CancellationToken) -> Result<Self, ArchiveError> {
        let trusted = place.trust.read()?;
        let store = place.read_location_file()?.open(place.keys()).await?;
        let (cluster, is_one_of_several) = match &place.cluster {
            Some(cluster) => (known_cluster(store.as_ref(), cluster, cancel).await?, false),
            None => default_cluster(store.as_ref(), &place.state_dir, cancel).await?,
        };
        Ok(Self { store, cluster, is_one_of_several, cancel: cancel.clone(), trusted, left_out: Mutex::default() })
    }

    /// The archives of a cluster in a store that is open.
    pub fn within(store: Arc<dyn ObjectStore>, cluster: &str, known: KnownKeys, cancel: &CancellationToken) -> Self {
        let trusted = TrustedKeys { known, ..TrustedKeys::default() };
        Self {
            store,
            cluster: cluster.to_owned(),
            is_one_of_several: false,
            cancel: cancel.clone(),
            trusted,
            left_out: Mutex::default(),
        }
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
        Self::open_wanted(&which.place, &which.wanted()?, cancel).await
    }

    /// As [`Self::open_one`], for who asks by other flags.
    pub async fn open_wanted(
        place: &ArchiveLocationArguments,
        wanted: &WantedBackup,
        cancel: &CancellationToken,
    ) -> Result<(Self, FoundManifest), ArchiveError> {
        let archives = Self::open(place, cancel).await?;
        let found = archives.select(wanted).await?;
        Ok((archives, found))
    }

    /// The backup that is wanted, or an error that explains why there is none.
    pub async fn select(&self, wanted: &WantedBackup) -> Result<FoundManifest, ArchiveError> {
        if let Some(found) = self.find(wanted).await? {
            return Ok(found);
        }
        let place = self.store.describe();
        if let WantedBackup::Named(name) = wanted {
            return Err(ArchiveError::NoSuchArchive { place, wanted: name.clone() });
        }
        let all = self.archives().await?;
        let rows: Vec<BackupRow> = all.iter().map(|found| BackupRow::from(&found.manifest.manifest)).collect();
        // If there is one now, it was completed in this moment.
        let why = wanted.choose(&rows).err().unwrap_or_else(|| "the backups have changed: try again".to_owned());
        Err(ArchiveError::Refused(format!("in {place}, {why}")))
    }

    /// Adds what only a listing shows: whether the backup is pinned, and whether its data is there.
    pub async fn with_listing(&self, manifest: FoundManifest) -> Result<FoundArchive, ArchiveError> {
        let id = &manifest.manifest.backup_id;
        match self.listed().await?.into_iter().find(|listed| listed.id == *id) {
            Some(listed) => Ok(FoundArchive { listed, manifest }),
            None => Err(ArchiveError::NoSuchArchive { place: self.store.describe(), wanted: id.to_string() }),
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

    /// The newest backup that matches. One whose data is missing is not skipped: `verify latest` must report it.
    pub async fn find(&self, wanted: &WantedBackup) -> Result<Option<FoundManifest>, ArchiveError> {
        let (id, at) = match wanted {
            WantedBackup::Named(name) => (name.parse::<BackupId>().ok(), None),
            WantedBackup::Newest { at, .. } => (None, *at),
        };
        let Some(id) = id else {
            let mut candidates = self.listed().await?;
            // An ID contains the time of the request, and no snapshot starts before it is requested.
            if let Some(limit) = at.and_then(|at| at.checked_add(SKEW).ok()) {
                candidates.retain(|listed| listed.id.time().is_none_or(|requested| requested <= limit));
            }
            return self.newest_among(candidates, |found| wanted.matches(&BackupRow::from(&found.manifest))).await;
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
        let (from, total, mut progress) = (self.manifests(), archives.len(), TerminalProgress::default());
        let read = stream::iter(archives).map(async |listed| (from.fetch(&listed.id).await, listed)).buffered(READS);
        let mut read = std::pin::pin!(read);
        let mut found = Vec::new();
        while let Some((manifest, listed)) = read.next().await {
            if total > READS && found.len() % READS == 0 {
                progress.status(&format!("Reading the list of backups: {} of {total}", found.len()));
            }
            match manifest {
                Ok(manifest) => found.push(FoundArchive { listed, manifest }),
                Err(ManifestError::Store(StoreError::NotFound { .. })) => {}
                Err(ManifestError::Store(error)) if is_of_the_store(&error) => return Err(error.into()),
                Err(error) => {
                    progress = TerminalProgress::default();
                    self.leave_out(format!("{} was skipped: {error}", listed.id));
                }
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
        self.newest_among(self.listed().await?, is_meant).await
    }

    async fn newest_among(
        &self,
        mut archives: Vec<ListedBackup>,
        is_meant: impl Fn(&FoundManifest) -> bool,
    ) -> Result<Option<FoundManifest>, ArchiveError> {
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
        let Self { store, cluster, cancel, trusted, .. } = self;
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
