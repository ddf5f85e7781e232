//! What the listings of a location mean for a backup: its archive was found, is gone, is another than it was, is back.
//!
//! A run that succeeded stays Complete, as a Job does; whether its archive can be used is what `Ready` says. The
//! listing tells changes only, so what is said here stays until another listing says otherwise.

use jiff::{SignedDuration, Timestamp};
use lifeboat_crds::event::EventReason;
use lifeboat_crds::location::CatalogReport;
use lifeboat_crds::{BackupId, ConditionType, EtcdBackup, EtcdBackupLocation, EtcdBackupStatus, Reason, label};

use super::archive;
use crate::conditions::{ConditionDraft, ReadyState, is_true};
use crate::event::EventDraft;

/// For so long after a location came to lead to another store, what is missing there lies in the one of before.
const SETTLED: SignedDuration = SignedDuration::from_hours(7 * 24);

/// What the last listing of its location said of a backup.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum ArchiveObservation {
    /// Nothing new.
    #[default]
    Unsaid,
    /// Its archive is not there.
    Missing,
    /// The location leads to this place now, and its archive lies in another.
    Elsewhere(String),
    /// It was deleted on purpose, by whom and when in these words.
    Deleted(String),
    /// Its archive is another than the one that was written, in these words.
    Corrupt(String),
    /// It was missing or corrupt, and is as it should be.
    Recovered,
}

impl ArchiveObservation {
    /// What the listing that its location shows says of a backup.
    pub fn of(backup: &EtcdBackup, location: &EtcdBackupLocation) -> Self {
        let Some(report) = report_of(location) else { return Self::Unsaid };
        let noted = backup.status.as_ref().and_then(|status| status.backup_id.as_deref());
        let Some(id) = noted.or_else(|| imported_id(backup)) else { return Self::Unsaid };
        let CatalogReport { missing, deleted, corrupt, recovered, root, .. } = report;
        if let Some(deleted) = deleted.iter().find(|deleted| deleted.backup_id == id) {
            return Self::Deleted(deleted.message.clone());
        }
        if missing.iter().any(|other| other == id) {
            let archive = backup.status.as_ref().and_then(|status| status.archive.as_deref());
            let is_there = |root: &str| archive.is_none_or(|archive| archive.starts_with(&format!("{root}/")));
            let elsewhere = root.clone().filter(|root| !is_there(root)).or_else(|| other_store(backup, location));
            return elsewhere.map_or(Self::Missing, Self::Elsewhere);
        }
        if let Some(altered) = corrupt.iter().find(|altered| altered.backup_id == id) {
            return Self::Corrupt(altered.message.clone());
        }
        if recovered.iter().any(|other| other == id) { Self::Recovered } else { Self::Unsaid }
    }
}

/// The store that a location leads to, where a backup may have been made for another one of before. Later on what was
/// found in the new one may go missing there.
fn other_store(backup: &EtcdBackup, location: &EtcdBackupLocation) -> Option<String> {
    let status = location.status.as_ref()?;
    let changed = status.endpoint_change_time.as_ref()?.0;
    let created = backup.metadata.creation_timestamp.as_ref()?.0;
    // Of the first listing since it is not noted yet when its findings are read.
    let listed = status.catalog.as_ref().and_then(|pass| pass.time.as_ref()).map(|time| time.0);
    let endpoint = status.endpoint.as_deref().map(|endpoint| if endpoint.is_empty() { "AWS" } else { endpoint })?;
    let is_first_look = listed.is_none_or(|listed| listed.duration_since(changed) < SETTLED);
    (created < changed && is_first_look).then(|| format!("the store {endpoint}"))
}

/// Whether the listing that a location shows has anything to say of single backups.
pub fn mentions_backups(location: &EtcdBackupLocation) -> Option<impl Fn(&EtcdBackup) -> bool> {
    let CatalogReport { missing, deleted, corrupt, recovered, .. } = report_of(location)?;
    let altered = corrupt.iter().chain(deleted).map(|altered| altered.backup_id.as_str());
    let meant: std::collections::HashSet<&str> =
        missing.iter().chain(recovered).map(String::as_str).chain(altered).collect();
    (!meant.is_empty()).then_some(move |backup: &EtcdBackup| {
        let noted = backup.status.as_ref().and_then(|status| status.backup_id.as_deref());
        noted.or_else(|| imported_id(backup)).is_some_and(|id| meant.contains(id))
    })
}

fn report_of(location: &EtcdBackupLocation) -> Option<&CatalogReport> {
    location.status.as_ref()?.execution.as_ref()?.result.as_ref()?.catalog.as_ref()
}

/// What the annotation of an imported record says.
pub(super) fn imported_id(backup: &EtcdBackup) -> Option<&str> {
    backup.metadata.annotations.as_ref()?.get(label::IMPORTED).map(String::as_str)
}

/// By this label Velero knows what it has restored. It restores no status.
const RESTORED_BY_VELERO: &str = "velero.io/restore-name";
/// A run that completed longer ago and was not marked then is one of an earlier version: thousands of those would be
/// written at once.
const MARKED_WITHIN: SignedDuration = SignedDuration::from_hours(24);

/// What a record is that nothing is known of but what people and tools copy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum CopiedRecord {
    /// A copy of the record of this archive.
    Of(String),
    /// A copy of a run's record of which only the location knows the archive.
    OfSome,
}

/// Whether a backup is a copy of a record that has lost its status, as Velero and `kubectl get -o yaml` make them.
/// Under another name it is a backup that somebody asks for with the words of an older one.
pub(super) fn copied_record(backup: &EtcdBackup) -> Option<CopiedRecord> {
    let is_new = backup.status.as_ref().is_none_or(|status| status.assignment.is_none()) && !backup.has_ended();
    if !is_new || backup.is_imported() {
        return None;
    }
    let (name, id) = marked(backup).unwrap_or_default();
    if Some(name) == backup.metadata.name.as_deref() && id.parse::<BackupId>().is_ok() {
        return Some(CopiedRecord::Of(id.to_owned()));
    }
    let labels = backup.metadata.labels.as_ref();
    labels.is_some_and(|labels| labels.contains_key(RESTORED_BY_VELERO)).then_some(CopiedRecord::OfSome)
}

fn marked(backup: &EtcdBackup) -> Option<(&str, &str)> {
    backup.metadata.annotations.as_ref()?.get(label::RECORD)?.split_once('/')
}

/// The annotation [`label::RECORD`] that a run lacks which is complete by this status.
pub fn missing_mark(backup: &EtcdBackup, status: &EtcdBackupStatus, now: Timestamp) -> Option<String> {
    let (name, id) = (backup.metadata.name.as_deref()?, status.backup_id.as_deref()?);
    let completed = status.completion_time.as_ref()?.0;
    let is_wanted = is_true(&status.conditions, ConditionType::Complete)
        && !backup.is_imported()
        && marked(backup) != Some((name, id))
        && now.duration_since(completed).abs() < MARKED_WITHIN;
    is_wanted.then(|| format!("{name}/{id}"))
}

/// Why a record that calls itself imported can be of no archive.
pub(super) fn not_an_import(backup: &EtcdBackup) -> Option<String> {
    let id = imported_id(backup)?;
    let invalid = id.parse::<BackupId>().err()?;
    Some(format!(
        "the annotation {} is only for backups that Lifeboat imports from a location, and its value is invalid: \
         {invalid}; create the EtcdBackup without this annotation",
        label::IMPORTED
    ))
}

/// What is new of an archive.
pub(super) struct ArchiveStateChange {
    /// How the backup stands now.
    pub(super) outcome: ReadyState,
    /// The word in the column.
    pub(super) phase: &'static str,
    /// What to tell.
    pub(super) event: Option<EventDraft>,
}

/// What a listing says that is new of a backup whose archive was there. `shown` is what its conditions say so far.
pub(super) fn archive_state_change(
    backup: &EtcdBackup,
    status: &EtcdBackupStatus,
    shown: &[ConditionDraft],
    sighting: &ArchiveObservation,
) -> Option<ArchiveStateChange> {
    let told = told(shown);
    let place = status.archive.as_deref().unwrap_or("the archive");
    match sighting {
        ArchiveObservation::Missing if told != Some(Reason::ArchiveMissing) => {
            let words = format!(
                "{place}, or a data file that it refers to, is missing from location {}. If you put the file back, \
                 the next listing of the location finds it. Otherwise, delete this EtcdBackup",
                backup.spec.location_ref.name
            );
            let event = EventDraft::new(EventReason::ArchiveMissing, words.clone());
            let outcome = ReadyState::failed(Reason::ArchiveMissing, words);
            Some(ArchiveStateChange { outcome, phase: "ArchiveMissing", event: Some(event) })
        }
        ArchiveObservation::Elsewhere(root) if told != Some(Reason::ArchiveMissing) => {
            let words = format!(
                "location {} now points to {root}. This backup is stored at {place} and was not modified. If you \
                 change the location back, the next listing finds the backup. Alternatively, create another location \
                 that points to where the backup is stored, and delete this EtcdBackup",
                backup.spec.location_ref.name
            );
            let event = EventDraft::new(EventReason::ArchiveMissing, words.clone());
            let outcome = ReadyState::failed(Reason::ArchiveMissing, words);
            Some(ArchiveStateChange { outcome, phase: "ArchiveMissing", event: Some(event) })
        }
        ArchiveObservation::Corrupt(what) if told != Some(Reason::ArchiveCorrupt) => {
            let words = format!("{place} has changed since it was written: {what}");
            let event = EventDraft::new(EventReason::VerificationFailed, words.clone());
            let outcome = ReadyState::failed(Reason::ArchiveCorrupt, words);
            Some(ArchiveStateChange { outcome, phase: "ArchiveCorrupt", event: Some(event) })
        }
        ArchiveObservation::Recovered if told.is_some() => {
            Some(ArchiveStateChange { outcome: archive::outcome(backup, status), phase: "Complete", event: None })
        }
        // The record goes.
        ArchiveObservation::Deleted(_) => None,
        ArchiveObservation::Missing
        | ArchiveObservation::Elsewhere(_)
        | ArchiveObservation::Corrupt(_)
        | ArchiveObservation::Recovered
        | ArchiveObservation::Unsaid => None,
    }
}

/// What is said to be the matter with the archive.
fn told(shown: &[ConditionDraft]) -> Option<Reason> {
    let ready = shown.iter().find(|shown| shown.type_ == ConditionType::Ready)?;
    let is_lost = matches!(ready.reason, Reason::ArchiveMissing | Reason::ArchiveCorrupt);
    is_lost.then_some(ready.reason)
}
