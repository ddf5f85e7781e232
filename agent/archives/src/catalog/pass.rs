//! One pass over a location: which archives and records are looked at, and what each look brings.
//!
//! Reads the store and the API server, makes records through [`RecordImporter`]; decides by `compare` alone.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt, TryStreamExt, stream};
use jiff::Timestamp;
use kube::core::DeserializeGuard;
use kube::{Api, ResourceExt};
use lifeboat_crds::identifier::pass_id;
use lifeboat_crds::location::LocationResult;
use lifeboat_crds::manifest::Manifest;
use lifeboat_crds::marker::{DeletionRecord, ExpiredDocument};
use lifeboat_crds::signing::KnownKeys;
use lifeboat_crds::{BackupId, EtcdBackup, EtcdBackupLocation, Time, layout};
use lifeboat_storage::{ErrorClass, ListRequest, ObjectKey, ObjectStore, RetryPolicy, StoreError, retry as ask_store};
use tokio_util::sync::CancellationToken;

use super::compare::{
    ArchiveCheck, ArchiveCondition, check_unlisted, decide_archive_check, is_being_deleted, judge_archive,
};
use super::import::{ImportOutcome, RecordImporter, pin_facts};
use super::listing::{ArchiveTally, CatalogListing, ListedBackup, OrphanedObjects};
use super::plan::{ListingScope, plan_pass};
use super::records::{BackupRecord, RecordState, RecordedDefect, call_api, fetch_records};
use super::report::{CatalogReportBuilder, MOST_NAMED};
use super::sweep::{BackupRemnant, remnant_of};
use super::{CatalogError, LocationLister};
use crate::backup::archive_facts;
use crate::manifest::{ClusterManifests, ManifestError};

/// Longest for a question to the store, its retries included.
const STORE_PATIENCE: Duration = Duration::from_secs(60);
/// Archives looked at closely at once.
const LOOKS: usize = 8;
/// Records made in one pass; the next follows at once.
const MOST_IMPORTS: i64 = 1_000;
/// Words about one deletion, characters.
const MOST_WORDS: usize = 256;
/// Remnants cleared away after one pass; the next finds the rest. That may be a day later, in which thousands of
/// archives go where many schedules run every minute.
const MOST_REMNANTS: usize = 10_000;
/// A pin, or the word that an archive is deleted, is a few hundred bytes.
pub const LARGEST_MARK: usize = 64 << 10;
/// Data without a manifest that is older belongs to no attempt that may still write one.
const OLD: Duration = Duration::from_secs(86_400);

/// What is to be looked at: an archive, and what for.
type PendingCheck = (ListedBackup, ArchiveCheck);

/// What may be cleared away.
pub enum FoundRemnants {
    /// Only what is new was listed.
    NotLookedFor,
    /// What a listing of everything found.
    OfEverything {
        /// Within bounds.
        remnants: Vec<(ListedBackup, BackupRemnant)>,
        /// Backups of which a run goes on.
        running: BTreeSet<BackupId>,
    },
}

/// What came of a look.
enum CheckOutcome {
    /// Nothing to tell.
    Nothing,
    Imported,
    Unreadable(BackupId, String),
    Missing(BackupId),
    Corrupt(BackupId, String),
    Recovered(BackupId),
}

/// Why an archive is not there.
enum ArchiveAbsence {
    /// It is there, or nobody misses it.
    None,
    /// Nobody knows.
    Lost,
    /// Somebody deleted it and left these words.
    Deleted(String),
}

/// One pass.
pub struct CatalogRun<'p> {
    store: Arc<dyn ObjectStore>,
    importer: RecordImporter,
    api: Api<DeserializeGuard<EtcdBackup>>,
    cluster: &'p str,
    /// When it was asked for, by the operator's clock.
    asked: Timestamp,
    /// When it began, by this host's.
    now: Time,
    known: KnownKeys,
    cancel: &'p CancellationToken,
}

impl<'p> CatalogRun<'p> {
    /// Nothing is listed yet.
    pub fn new(
        cataloger: &'p LocationLister,
        location: &EtcdBackupLocation,
        store: Arc<dyn ObjectStore>,
        (asked, now): (Timestamp, Time),
        known: KnownKeys,
        cancel: &'p CancellationToken,
    ) -> Self {
        let LocationLister { opener: _, client, reporter, namespace, node, cluster_uid, host_id: _, keyring: _ } =
            cataloger;
        let api: Api<DeserializeGuard<EtcdBackup>> = Api::namespaced(client.clone(), namespace);
        let importer = RecordImporter {
            create_api: Api::namespaced(client.clone(), namespace),
            api: api.clone(),
            reporter: reporter.clone(),
            node: node.clone(),
            namespace: namespace.clone(),
            location: location.name_any(),
        };
        Self { store, importer, api, cluster: cluster_uid, asked, now, known, cancel }
    }

    /// Lists as much as is due; the result has what was found.
    ///
    /// # Errors
    /// The location could not be listed. Records that were made by then stay.
    pub async fn run(
        &self,
        location: &EtcdBackupLocation,
        result: &mut LocationResult,
    ) -> Result<FoundRemnants, CatalogError> {
        let status = location.status.clone().unwrap_or_default();
        let pass_id = pass_id(self.asked, rand::random());
        match plan_pass(&status, self.asked) {
            ListingScope::Full => self.list_all(pass_id, result).await,
            ListingScope::After(mark) => {
                let mut findings = CatalogReportBuilder::new(pass_id, false);
                let mut tally = ArchiveTally::resume(status.backups.as_ref());
                let mut listing = CatalogListing::new(Arc::clone(&self.store), self.cluster, Some(&mark), self.cancel);
                loop {
                    let page = listing.next().await?;
                    if page.is_empty() {
                        break;
                    }
                    page.iter().for_each(|listed| tally.see(listed));
                    let is_due =
                        |listed: &ListedBackup| listed.manifest.is_some() && !is_being_deleted(listed, self.asked);
                    let due = page.into_iter().filter(is_due);
                    self.look(due.map(|listed| (listed, ArchiveCheck::Find)).collect(), &mut findings).await?;
                }
                result.backups = Some(tally.finish());
                result.catalog = Some(findings.finish(OrphanedObjects::default()));
                Ok(FoundRemnants::NotLookedFor)
            }
        }
    }

    /// Lists everything and compares it with every record.
    async fn list_all(&self, pass_id: String, result: &mut LocationResult) -> Result<FoundRemnants, CatalogError> {
        // Read before the store is listed: what they call complete must then be there.
        let records = fetch_records(&self.api, &self.importer.location).await?;
        let mut rest = records.as_slice();
        let mut findings = CatalogReportBuilder::new(pass_id, true);
        let root = ObjectKey::parse(layout::backups_prefix(self.cluster).trim_end_matches('/'));
        findings.set_root(self.store.uri(&root.map_err(StoreError::from)?));
        let mut tally = ArchiveTally::default();
        let mut orphans = OrphanedObjects::default();
        let mut remnants = Vec::new();
        let mut gone = Vec::new();
        let mut listing = CatalogListing::new(Arc::clone(&self.store), self.cluster, None, self.cancel);
        loop {
            let page = listing.next().await?;
            if page.is_empty() {
                break;
            }
            let mut due = Vec::new();
            for listed in page {
                tally.see(&listed);
                self.count_orphans(&listed, &mut orphans);
                let own = pass_by(&mut rest, &listed.id, &mut gone);
                let remnant = remnant_of(&listed, own, self.asked).filter(|_| remnants.len() < MOST_REMNANTS);
                remnants.extend(remnant.map(|remnant| (listed.clone(), remnant)));
                let look = decide_archive_check(&listed, own, self.asked);
                match look {
                    ArchiveCheck::None => {}
                    ArchiveCheck::Gone(record) => note_gone(&mut gone, record),
                    ArchiveCheck::Check(..) | ArchiveCheck::Import | ArchiveCheck::Find | ArchiveCheck::FillIn(_) => {
                        due.push((listed, look))
                    }
                }
            }
            self.look(due, &mut findings).await?;
        }
        pass_all(rest, &mut gone);
        self.confirm_gone(gone, &mut findings).await?;
        for key in &listing.foreign.examples {
            orphans.add(key.clone());
        }
        orphans.count += listing.foreign.count - i64::try_from(listing.foreign.examples.len()).unwrap_or(0);
        result.backups = Some(tally.finish());
        result.catalog = Some(findings.finish(orphans));
        let running = records.iter().filter(|record| record.state == RecordState::Running);
        Ok(FoundRemnants::OfEverything { remnants, running: running.map(|record| record.id.clone()).collect() })
    }

    /// Reports archives as missing, of as many records as a report names; the next pass looks at the rest.
    async fn confirm_gone(
        &self,
        mut gone: Vec<BackupRecord>,
        findings: &mut CatalogReportBuilder,
    ) -> Result<(), CatalogError> {
        if gone.len() > MOST_NAMED {
            findings.left_over();
            gone.truncate(MOST_NAMED);
        }
        let confirmed = stream::iter(gone).map(async |record| {
            let absence = self.absence(&record).await?;
            Ok::<_, CatalogError>((record.id, absence))
        });
        let mut confirmed = std::pin::pin!(confirmed.buffer_unordered(LOOKS));
        while let Some(confirmed) = confirmed.try_next().await? {
            match confirmed {
                (_, ArchiveAbsence::None) => {}
                (id, ArchiveAbsence::Lost) => findings.missing(&id),
                (id, ArchiveAbsence::Deleted(words)) => findings.deleted(&id, &words),
            }
        }
        Ok(())
    }

    /// Whether an archive is still missing, and still wanted: it may be deleted in this moment.
    async fn absence(&self, record: &BackupRecord) -> Result<ArchiveAbsence, CatalogError> {
        let Some(now) = self.fetch_record(&record.name, &record.id).await? else { return Ok(ArchiveAbsence::None) };
        if now.uid != record.uid || check_unlisted(std::slice::from_ref(&now)) == ArchiveCheck::None {
            return Ok(ArchiveAbsence::None);
        }
        let key = ObjectKey::parse(layout::manifest(self.cluster, &record.id)).map_err(StoreError::from)?;
        let head = ask_store("checking for manifest.json", RetryPolicy::until(STORE_PATIENCE), self.cancel, || {
            self.store.head(&key)
        });
        match head.await {
            Ok(_) => Ok(ArchiveAbsence::None),
            Err(StoreError::NotFound { .. }) => self.why_absent(&record.id).await,
            Err(error) => Err(error.into()),
        }
    }

    /// Whether an archive without a manifest was deleted on purpose: nothing of it is left but the word of whoever did
    /// it. While data is left the deletion may have come to nothing, and the manifest been lost by other hands.
    async fn why_absent(&self, id: &BackupId) -> Result<ArchiveAbsence, CatalogError> {
        let policy = || RetryPolicy::until(STORE_PATIENCE);
        let prefix = format!("{}{id}/", layout::backups_prefix(self.cluster));
        let request = ListRequest::under(prefix);
        let left =
            ask_store("listing the remaining files of a backup", policy(), self.cancel, || self.store.list(&request));
        let key = ObjectKey::parse(layout::expired(self.cluster, id)).map_err(StoreError::from)?;
        if left.await?.objects.iter().map(|object| &object.key).ne([&key]) {
            return Ok(ArchiveAbsence::Lost);
        }
        let read =
            ask_store("reading a marker file", policy(), self.cancel, || self.store.get_small(&key, LARGEST_MARK))
                .await;
        let mark = match read {
            Ok(bytes) => ExpiredDocument::from_bytes(&bytes).ok(),
            Err(StoreError::NotFound { .. }) => None,
            // That it is there says enough.
            Err(error @ StoreError::NotSupported { .. }) => {
                return Ok(ArchiveAbsence::Deleted(
                    format!("by an unknown user or schedule ({error})").chars().take(MOST_WORDS).collect(),
                ));
            }
            Err(error) => return Err(error.into()),
        };
        Ok(mark.map_or(ArchiveAbsence::Lost, |mark| ArchiveAbsence::Deleted(deletion_words(&mark.payload))))
    }

    /// Data without manifest, when no attempt can still be about to write one.
    fn count_orphans(&self, listed: &ListedBackup, orphans: &mut OrphanedObjects) {
        if listed.manifest.is_some() || listed.is_expired {
            return;
        }
        let is_old =
            |modified: Timestamp| Duration::try_from(self.asked.duration_since(modified)).is_ok_and(|age| age >= OLD);
        for data in listed.data.iter().filter(|data| data.modified.is_some_and(is_old)) {
            orphans.add(layout::data(self.cluster, &listed.id, &data.name));
        }
    }

    /// Looks at archives, some at once, and notes what is found.
    async fn look(&self, due: Vec<PendingCheck>, findings: &mut CatalogReportBuilder) -> Result<(), CatalogError> {
        let room = usize::try_from(MOST_IMPORTS - findings.imports()).unwrap_or(0);
        let is_import = |(_, look): &PendingCheck| matches!(look, ArchiveCheck::Import | ArchiveCheck::FillIn(_));
        let (imports, mut looks): (Vec<PendingCheck>, Vec<PendingCheck>) = due.into_iter().partition(is_import);
        if imports.len() > room {
            findings.left_over();
        }
        looks.extend(imports.into_iter().take(room));
        let seen = stream::iter(looks).map(|(listed, look)| self.look_closely(listed, look)).buffer_unordered(LOOKS);
        let mut seen = std::pin::pin!(seen);
        while let Some(seen) = seen.try_next().await? {
            match seen {
                CheckOutcome::Nothing => {}
                CheckOutcome::Imported => findings.imported(),
                CheckOutcome::Unreadable(id, words) => findings.unreadable(&id, &words),
                CheckOutcome::Missing(id) => findings.missing(&id),
                CheckOutcome::Corrupt(id, words) => findings.corrupt(&id, &words),
                CheckOutcome::Recovered(id) => findings.recovered(&id),
            }
        }
        Ok(())
    }

    async fn look_closely(&self, listed: ListedBackup, look: ArchiveCheck) -> Result<CheckOutcome, CatalogError> {
        let read = self.read(&listed.id).await?;
        match look {
            ArchiveCheck::None | ArchiveCheck::Gone(_) => Ok(CheckOutcome::Nothing),
            ArchiveCheck::Check(record, archive) => {
                let found = match &read {
                    // It went meanwhile, or is as it was for all that is known.
                    ManifestLookup::Gone | ManifestLookup::OutOfReach(_) => return Ok(CheckOutcome::Nothing),
                    ManifestLookup::Unusable(words) => ArchiveCondition::Corrupt(words.clone()),
                    ManifestLookup::Manifest(manifest) => judge_archive(&listed, manifest, Some(archive)),
                };
                Ok(news(&record, found))
            }
            ArchiveCheck::Import => self.import(&listed, read, None).await,
            ArchiveCheck::Find => self.find(&listed, read).await,
            ArchiveCheck::FillIn(record) => self.import(&listed, read, Some(record)).await,
        }
    }

    /// Looks for the record of an archive by the name it was made for, without which it has none.
    async fn find(&self, listed: &ListedBackup, read: ManifestLookup) -> Result<CheckOutcome, CatalogError> {
        let record = match &read {
            ManifestLookup::Manifest(manifest) => self.fetch_record(&manifest.object.name, &listed.id).await?,
            ManifestLookup::Gone | ManifestLookup::Unusable(_) | ManifestLookup::OutOfReach(_) => None,
        };
        match (record.as_ref().map(|record| record.state), record, read) {
            (Some(RecordState::Complete(archive)), Some(record), ManifestLookup::Manifest(manifest)) => {
                Ok(news(&record, judge_archive(listed, &manifest, Some(archive))))
            }
            (Some(RecordState::Running | RecordState::Leaving), _, _) => Ok(CheckOutcome::Nothing),
            (Some(RecordState::Importing), record, read) => self.import(listed, read, record).await,
            (Some(RecordState::Failed | RecordState::Complete(_)) | None, _, read) => {
                self.import(listed, read, None).await
            }
        }
    }

    async fn import(
        &self,
        listed: &ListedBackup,
        read: ManifestLookup,
        into: Option<BackupRecord>,
    ) -> Result<CheckOutcome, CatalogError> {
        let manifest = match read {
            ManifestLookup::Gone => return Ok(CheckOutcome::Nothing),
            ManifestLookup::Unusable(words) | ManifestLookup::OutOfReach(words) => {
                return Ok(CheckOutcome::Unreadable(listed.id.clone(), words));
            }
            ManifestLookup::Manifest(manifest) => manifest,
        };
        let words = match judge_archive(listed, &manifest, None) {
            ArchiveCondition::Sound => None,
            ArchiveCondition::Missing => {
                Some(format!("{} is missing, although manifest.json refers to it", manifest.data))
            }
            ArchiveCondition::Corrupt(words) => Some(words),
        };
        if let Some(words) = words {
            return Ok(CheckOutcome::Unreadable(listed.id.clone(), words));
        }
        let key = ObjectKey::parse(layout::manifest(self.cluster, &listed.id)).map_err(StoreError::from)?;
        let now = self.now.clone();
        let mut facts = archive_facts(&manifest, &self.store.uri(&key));
        if listed.is_pinned {
            facts.pin = self.read_pin(&listed.id).await?.map(|bytes| pin_facts(&bytes, now.clone()));
        }
        let imported = match into {
            Some(record) => self.importer.fill_in(&record.name, &record.uid, facts, now).await?,
            None => self.importer.import(&manifest, facts, now).await?,
        };
        Ok(match imported {
            ImportOutcome::Made => CheckOutcome::Imported,
            ImportOutcome::Known => CheckOutcome::Nothing,
            ImportOutcome::Refused(words) => CheckOutcome::Unreadable(listed.id.clone(), words),
        })
    }

    async fn read(&self, id: &BackupId) -> Result<ManifestLookup, CatalogError> {
        let (store, cluster, known) = (self.store.as_ref(), self.cluster, &self.known);
        let manifests = ClusterManifests { store, cluster, known, patience: STORE_PATIENCE, cancel: self.cancel };
        match manifests.fetch_unaltered(id).await {
            Ok(found) => Ok(ManifestLookup::Manifest(Box::new(found.manifest))),
            Err(ManifestError::Store(StoreError::NotFound { .. })) => Ok(ManifestLookup::Gone),
            Err(ManifestError::Store(error)) if matches!(error.class(), ErrorClass::TooLarge | ErrorClass::Corrupt) => {
                Ok(ManifestLookup::Unusable(error.to_string()))
            }
            Err(ManifestError::Store(error @ StoreError::NotSupported { .. })) => {
                Ok(ManifestLookup::OutOfReach(error.to_string()))
            }
            Err(ManifestError::Store(error)) => Err(error.into()),
            Err(
                error @ (ManifestError::Document { .. }
                | ManifestError::Foreign { .. }
                | ManifestError::OtherCluster { .. }
                | ManifestError::Altered { .. }),
            ) => Ok(ManifestLookup::Unusable(error.to_string())),
        }
    }

    async fn read_pin(&self, id: &BackupId) -> Result<Option<bytes::Bytes>, CatalogError> {
        let key = ObjectKey::parse(layout::pin(self.cluster, id)).map_err(StoreError::from)?;
        let policy = RetryPolicy::until(STORE_PATIENCE);
        match ask_store("reading a pin", policy, self.cancel, || self.store.get_small(&key, LARGEST_MARK)).await {
            Ok(bytes) => Ok(Some(bytes)),
            Err(StoreError::NotFound { .. }) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    async fn fetch_record(&self, name: &str, id: &BackupId) -> Result<Option<BackupRecord>, CatalogError> {
        let found = call_api("reading an EtcdBackup", self.api.get_opt(name)).await?;
        let backup = found.and_then(|guarded| guarded.0.ok());
        Ok(backup.as_ref().and_then(BackupRecord::of).filter(|record| record.id == *id))
    }
}

/// Passes by the records whose backups sort before `id`: nothing is listed of them. Gives those of `id` itself.
fn pass_by<'r>(rest: &mut &'r [BackupRecord], id: &BackupId, gone: &mut Vec<BackupRecord>) -> &'r [BackupRecord] {
    let (before, after) = rest.split_at(rest.partition_point(|record| record.id < *id));
    pass_all(before, gone);
    let (own, after) = after.split_at(after.partition_point(|record| record.id == *id));
    *rest = after;
    own
}

/// Passes by records of whose backups nothing is listed.
fn pass_all(records: &[BackupRecord], gone: &mut Vec<BackupRecord>) {
    for same in records.chunk_by(|one, other| one.id == other.id) {
        if let ArchiveCheck::Gone(record) = check_unlisted(same) {
            note_gone(gone, record);
        }
    }
}

/// Keeps one more than is looked at, so that it is known that there are more.
fn note_gone(gone: &mut Vec<BackupRecord>, record: BackupRecord) {
    if gone.len() <= MOST_NAMED {
        gone.push(record);
    }
}

/// Who deleted an archive, when and why.
fn deletion_words(mark: &DeletionRecord) -> String {
    let DeletionRecord { backup_id: _, by, reasons, time } = mark;
    let reasons = if reasons.is_empty() { String::new() } else { format!(": {}", reasons.join(", ")) };
    let day = time.strftime("%Y-%m-%dT%H:%M:%SZ");
    format!("by `{by}` on {day}{reasons}").chars().take(MOST_WORDS).collect()
}

enum ManifestLookup {
    Manifest(Box<Manifest>),
    /// There is none any more.
    Gone,
    Unusable(String),
    /// A rule of the bucket moved it to a class from which it is not read at once.
    OutOfReach(String),
}

/// What is new in how an archive is.
fn news(record: &BackupRecord, found: ArchiveCondition) -> CheckOutcome {
    let id = record.id.clone();
    match (found, record.told) {
        (ArchiveCondition::Sound, Some(_)) => CheckOutcome::Recovered(id),
        (ArchiveCondition::Missing, Some(RecordedDefect::Corrupt) | None) => CheckOutcome::Missing(id),
        (ArchiveCondition::Corrupt(words), Some(RecordedDefect::Missing) | None) => CheckOutcome::Corrupt(id, words),
        (ArchiveCondition::Sound, None)
        | (ArchiveCondition::Missing, Some(RecordedDefect::Missing))
        | (ArchiveCondition::Corrupt(_), Some(RecordedDefect::Corrupt)) => CheckOutcome::Nothing,
    }
}

#[cfg(test)]
#[path = "pass_tests.rs"]
mod tests;
