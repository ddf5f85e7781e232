//! `journal` as the release before (0.1) kept the exchange of a restore from a file. One that was begun is made a
//! journal of today, once, and ends as that would have. Blocking I/O.

use std::path::Path;

use lifeboat_crds::journal::{ExchangedInodes, JournalRecord, WalInodes};
use lifeboat_crds::mark::Outcome;
use lifeboat_master::data_volume::directories::{inode_number, rename_durably};
use lifeboat_master::data_volume::error::DataVolumeError;
use lifeboat_master::data_volume::journal::begin_journal;
use lifeboat_master::data_volume::layout::{EtcdDirectories, FileRestoreId, StagingArea};
use lifeboat_master::host::crashsafe;
use rustix::fs::RenameFlags;
use serde::Deserialize;

use super::journal::{ended, find_file_restores};

const FORMAT: u32 = 1;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
enum ReleasedProgress {
    Swapping,
    Done,
}

/// Beside these it says which order and when, which the order beside it says too.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ReleasedFileJournal {
    format_version: u32,
    progress: ReleasedProgress,
    member: ReleasedInodes,
    wal: Option<ReleasedInodes>,
}

#[derive(Clone, Copy, Debug, Deserialize)]
struct ReleasedInodes {
    old: Option<u64>,
    new: u64,
}

/// Whether these bytes are of such a journal: one of today begins with the length of a line.
pub(super) fn is_released(journal: &[u8]) -> bool {
    journal.first() == Some(&b'{')
}

pub(super) fn read_released(bytes: &[u8], path: &Path) -> Result<ReleasedFileJournal, DataVolumeError> {
    let bad = |words: String| DataVolumeError::BadJournal { path: path.to_owned(), words };
    let journal: ReleasedFileJournal = serde_json::from_slice(bytes).map_err(|error| bad(error.to_string()))?;
    if journal.format_version != FORMAT {
        return Err(bad(format!("its format version, {}, is not supported", journal.format_version)));
    }
    Ok(journal)
}

impl ReleasedFileJournal {
    pub(super) fn records(&self, id: &FileRestoreId) -> Vec<JournalRecord> {
        let old = |inodes: ReleasedInodes| inodes.old.unwrap_or_default();
        let wal = self.wal.map(|wal| WalInodes { old: old(wal), new: wal.new });
        let inodes = ExchangedInodes { old_member: old(self.member), new_member: self.member.new, wal };
        let ended = (self.progress == ReleasedProgress::Done).then(|| ended(id, Outcome::Committed));
        std::iter::once(JournalRecord::IntendPrepared { inodes }).chain(ended).collect()
    }
}

/// Makes the journals of the release before journals of today. A kill at any point does no harm: the journal goes last.
/// When one cannot be read, nothing may be started.
pub(super) fn adopt_released_journals(place: &EtcdDirectories) -> Result<(), DataVolumeError> {
    for id in find_file_restores(place)? {
        let directory = place.restore(&id);
        let path = directory.journal();
        let bytes = std::fs::read(&path).unwrap_or_default();
        if !is_released(&bytes) {
            continue;
        }
        let mut journal = read_released(&bytes, &path)?;
        if journal.progress == ReleasedProgress::Swapping {
            take_names_back(&directory)?;
            stand_in(&mut journal.member, &place.member(), &directory.staged_member())?;
            if let (Some(wal), Some(live), Some(staged)) = (&mut journal.wal, &place.wal_dir, &directory.staged_wal) {
                stand_in(wal, live, staged)?;
            }
        }
        begin_journal(&directory.root, &journal.records(&id))?;
    }
    Ok(())
}

/// It gave the old data its name before it wrote down that all is done.
fn take_names_back(directory: &StagingArea) -> Result<(), DataVolumeError> {
    let wal = directory.old_wal.clone().zip(directory.staged_wal.clone());
    for (old, exchanged) in std::iter::once((directory.old(), directory.staging())).chain(wal) {
        if old.exists() && !exchanged.exists() {
            rename_durably(&old, &exchanged, RenameFlags::NOREPLACE)?;
        }
    }
    Ok(())
}

/// Where there was no data, an empty directory stands for it, on the side where the new is not.
fn stand_in(inodes: &mut ReleasedInodes, live: &Path, staged: &Path) -> Result<(), DataVolumeError> {
    if inodes.old.is_none() {
        let is_new = |path: &Path| Ok::<_, DataVolumeError>(inode_number(path)? == Some(inodes.new));
        let empty = if is_new(live)? { staged } else { live };
        crashsafe::make_directory(empty, 0o700)?;
        inodes.old = inode_number(empty)?;
    }
    Ok(())
}
