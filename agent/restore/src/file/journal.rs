//! Journals of restores from a file on this master (`lifeboat/restore-<id>`), and what those have put aside or left
//! over. The format is that of a restore of all masters, the records those from the exchange on. Blocking I/O.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use lifeboat_crds::journal::{Journal, JournalRecord, decode};
use lifeboat_crds::mark::Outcome;
use lifeboat_crds::order::RestoreId;
use lifeboat_master::data_volume::directories::rename_durably;
use lifeboat_master::data_volume::error::DataVolumeError;
use lifeboat_master::data_volume::layout::{EtcdDirectories, FileRestoreId, PRIVATE};
use lifeboat_master::data_volume::member_run::{HOST, journal_of, kept_data};
use lifeboat_master::data_volume::new_data::clear_staging;
use lifeboat_master::host::crashsafe;
use lifeboat_master::host::optional_file::none_if_missing;
use lifeboat_protocol::JournalSummary;
use rustix::fs::RenameFlags;

use super::released_journal::{is_released, read_released};

pub(super) fn find_file_restores(place: &EtcdDirectories) -> Result<Vec<FileRestoreId>, DataVolumeError> {
    let directory = place.own_directory();
    let entries = none_if_missing(std::fs::read_dir(&directory)).map_err(DataVolumeError::disk("read", &directory))?;
    let names = entries.into_iter().flatten().flatten().filter_map(|entry| entry.file_name().into_string().ok());
    let mut ids: Vec<FileRestoreId> = names.filter_map(|name| FileRestoreId::parse(&name)).collect();
    ids.sort();
    Ok(ids)
}

pub(super) fn read_records(place: &EtcdDirectories, id: &FileRestoreId) -> Result<Vec<JournalRecord>, DataVolumeError> {
    let directory = place.restore(id);
    let path = if directory.journal().exists() { directory.journal() } else { directory.ended_journal() };
    let bytes = none_if_missing(std::fs::read(&path)).map_err(DataVolumeError::disk("read", &path))?;
    let Some(bytes) = bytes else { return Ok(Vec::new()) };
    if is_released(&bytes) {
        return read_released(&bytes, &path).map(|released| released.records(id));
    }
    match decode(&bytes).map_err(|error| DataVolumeError::BadJournal { path, words: error.to_string() })? {
        Journal::Entries { entries, good: _ } => Ok(entries.into_iter().map(|entry| entry.record).collect()),
        Journal::EndedElsewhere { restore_id: _, outcome } => Ok(vec![ended(id, outcome)]),
    }
}

/// Writes a journal whole, for whom etcd's data belongs to: its supervisor may be no root, and reads it.
pub(super) fn write_records(
    place: &EtcdDirectories,
    id: &FileRestoreId,
    records: &[JournalRecord],
) -> Result<(), DataVolumeError> {
    let path = place.restore(id).journal();
    let failed = |error| DataVolumeError::disk("written", &path)(io::Error::other(error));
    Ok(crashsafe::replace_file(&path, &journal_of(records).map_err(failed)?, PRIVATE)?)
}

pub(super) fn ledger_of(records: &[JournalRecord]) -> JournalSummary {
    records.iter().fold(JournalSummary::default(), |ledger, record| ledger.with(record, Duration::ZERO))
}

pub(super) fn ended(id: &FileRestoreId, outcome: Outcome) -> JournalRecord {
    JournalRecord::Ended { restore_id: RestoreId::new(HOST, id.as_str(), 1, ""), outcome }
}

/// The restore of this node that has begun an exchange and is not over: its old data has no name yet.
/// When a journal cannot be read, nothing may be started.
pub fn find_unfinished_exchange(
    place: &EtcdDirectories,
) -> Result<Option<(FileRestoreId, Vec<JournalRecord>)>, DataVolumeError> {
    for id in find_file_restores(place)? {
        let records = read_records(place, &id)?;
        let ledger = ledger_of(&records);
        let is_begun = match ledger.ended {
            None => ledger.inodes.is_some(),
            Some(Outcome::Committed) => place.restore(&id).staging().exists(),
            Some(Outcome::RolledBack) => false,
        };
        if is_begun {
            return Ok(Some((id, records)));
        }
    }
    Ok(None)
}

pub fn was_restored(place: &EtcdDirectories, id: &FileRestoreId) -> Result<bool, DataVolumeError> {
    Ok(ledger_of(&read_records(place, id)?).ended == Some(Outcome::Committed))
}

/// Throws away what restores have staged that never came to an exchange, or took it back: nothing in there was ever in
/// use. Journals of those that are over get their last name.
pub fn remove_unused_staging(place: &EtcdDirectories) -> Result<(), DataVolumeError> {
    for id in find_file_restores(place)? {
        let JournalSummary { inodes, ended, .. } = ledger_of(&read_records(place, &id)?);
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
        for path in [directory.order(), directory.journal()] {
            crashsafe::remove_file(&path)?;
        }
        // Whatever else is in there is not ours, and stays.
        let _ = std::fs::remove_dir(&directory.root);
    }
    Ok(())
}

/// What restores have put aside on this node and is still there. Only people remove it.
pub fn find_kept_data(place: &EtcdDirectories) -> Result<Vec<PathBuf>, DataVolumeError> {
    let directories = find_file_restores(place)?.into_iter().map(|id| place.restore(&id));
    let kept = directories.flat_map(|directory| {
        let own = [directory.old(), directory.old_rejoin()];
        own.into_iter().chain(directory.old_wal).chain(directory.old_rejoin_wal)
    });
    Ok(kept.filter(|path| path.exists()).chain(kept_data(place)?).collect())
}
