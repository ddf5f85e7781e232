//! Journals of restores from a file on this master (`lifeboat/restore-<id>`), and what those have left over.
//! The format is that of a restore of all masters, the records those from the exchange on. Blocking I/O.

use std::time::Duration;

use lifeboat_crds::journal::{JournalRecord, decode};
use lifeboat_crds::mark::Outcome;
use lifeboat_crds::order::RestoreId;
use lifeboat_master::data_volume::directories::{read_names, rename_durably};
use lifeboat_master::data_volume::error::DataVolumeError;
use lifeboat_master::data_volume::layout::{EtcdDirectories, FileRestoreId, executor_lock_in};
use lifeboat_master::data_volume::member_run::HOST;
use lifeboat_master::data_volume::new_data::clear_staging;
use lifeboat_master::host::crashsafe;
use lifeboat_master::host::optional_file::none_if_missing;
use lifeboat_protocol::JournalSummary;
use rustix::fs::RenameFlags;

use super::released_journal::{is_released, read_released};

pub fn find_file_restores(place: &EtcdDirectories) -> Result<Vec<FileRestoreId>, DataVolumeError> {
    Ok(read_names(&place.own_directory())?.iter().filter_map(|name| FileRestoreId::parse(name)).collect())
}

/// Empty where no exchange was begun.
fn read_summary(place: &EtcdDirectories, id: &FileRestoreId) -> Result<JournalSummary, DataVolumeError> {
    let directory = place.restore(id);
    let path = if directory.journal().exists() { directory.journal() } else { directory.ended_journal() };
    let bytes =
        none_if_missing(std::fs::read(&path)).map_err(DataVolumeError::disk("read", &path))?.unwrap_or_default();
    if is_released(&bytes) {
        let records = read_released(&bytes, &path)?.records(id);
        return Ok(records
            .iter()
            .fold(JournalSummary::default(), |summary, record| summary.with(record, Duration::ZERO)));
    }
    let journal = decode(&bytes).map_err(|error| DataVolumeError::BadJournal { path, words: error.to_string() })?;
    Ok(JournalSummary::from(&journal))
}

pub(super) fn ended(id: &FileRestoreId, outcome: Outcome) -> JournalRecord {
    JournalRecord::Ended { restore_id: RestoreId::new(HOST, id.as_str(), 1, ""), outcome }
}

/// The restore of this node that has begun an exchange and is not over: its old data has no name yet.
/// When a journal cannot be read, nothing may be started.
pub fn find_unfinished_exchange(
    place: &EtcdDirectories,
) -> Result<Option<(FileRestoreId, JournalSummary)>, DataVolumeError> {
    for id in find_file_restores(place)? {
        let summary = read_summary(place, &id)?;
        let is_begun = match summary.ended {
            None => summary.inodes.is_some(),
            Some(Outcome::Committed) => place.restore(&id).staging().exists(),
            Some(Outcome::RolledBack) => false,
        };
        if is_begun {
            return Ok(Some((id, summary)));
        }
    }
    Ok(None)
}

pub fn was_restored(place: &EtcdDirectories, id: &FileRestoreId) -> Result<bool, DataVolumeError> {
    Ok(read_summary(place, id)?.ended == Some(Outcome::Committed))
}

/// Throws away what restores have staged that never came to an exchange, or took it back: nothing in there was ever in
/// use. Journals of those that are over get their last name.
pub fn remove_unused_staging(place: &EtcdDirectories) -> Result<(), DataVolumeError> {
    for id in find_file_restores(place)? {
        let JournalSummary { inodes, ended, .. } = read_summary(place, &id)?;
        let directory = place.restore(&id);
        if ended == Some(Outcome::Committed) {
            if directory.journal().exists() && !directory.staging().exists() {
                rename_durably(&directory.journal(), &directory.ended_journal(), RenameFlags::empty())?;
            }
            continue;
        }
        if inodes.is_some() && ended.is_none() {
            continue;
        }
        clear_staging(&directory)?;
        for path in [directory.order(), directory.journal(), executor_lock_in(&directory.root)] {
            crashsafe::remove_file(&path)?;
        }
        // Whatever else is in there is not ours, and stays.
        let _ = std::fs::remove_dir(&directory.root);
    }
    Ok(())
}
