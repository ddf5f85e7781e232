//! The journal of a change of etcd's data, whichever it is: locked, read whole, appended to with fsync. What is in a
//! line is `lifeboat-crds`' matter. Blocking I/O.
//!
//! What is acted upon must be on the disk. After an fsync that failed nobody knows what is, and the next one may answer
//! well all the same (the page was marked clean by the first); so a journal that could not be written is closed for
//! good, and whoever opens it writes what was read into a new file before it counts.

use std::fmt::{Debug, Display};
use std::fs::{File, OpenOptions};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

use lifeboat_crds::journal::{
    JOURNAL_FORMAT, Journal, JournalEntry, JournalError, JournalRecord, MemberRecord, decode, encode,
};
use lifeboat_protocol::JournalSummary;
use lifeboat_protocol::member::MemberJournalSummary;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::time::Instant;

use super::error::DataVolumeError;
use super::exclusive_access::{FileLock, lock_file};
use super::layout::{PRIVATE, executor_lock_in, journal_in};
use crate::host::crashsafe;
use crate::host::optional_file::none_if_missing;

/// A record of a journal, and what the records add up to for their decider.
pub trait Summable: Clone + Serialize + DeserializeOwned {
    type Summary: Copy + Debug + Default;

    fn add_to(&self, summary: Self::Summary, elapsed: Duration) -> Self::Summary;
}

impl Summable for JournalRecord {
    type Summary = JournalSummary;

    fn add_to(&self, summary: JournalSummary, elapsed: Duration) -> JournalSummary {
        summary.with(self, elapsed)
    }
}

impl Summable for MemberRecord {
    type Summary = MemberJournalSummary;

    fn add_to(&self, summary: MemberJournalSummary, _elapsed: Duration) -> MemberJournalSummary {
        summary.with(*self)
    }
}

pub fn summarize<R: Summable>(entries: &[JournalEntry<R>]) -> R::Summary {
    let add =
        |summary, entry: &JournalEntry<R>| entry.record.add_to(summary, Duration::from_millis(entry.elapsed_millis));
    entries.iter().fold(R::Summary::default(), add)
}

/// A journal that is open for appending. Nobody else has it.
#[derive(Debug)]
pub struct JournalFile<R: Summable = JournalRecord> {
    path: PathBuf,
    /// `None` once an entry could not be written.
    file: Option<File>,
    entries: Vec<JournalEntry<R>>,
    summary: R::Summary,
    /// The time of its last entry when it was opened, and when that was.
    opened: (Duration, Instant),
    /// Of a file of its own: one on the journal would go with the file that is replaced.
    _lock: FileLock,
}

impl<R: Summable> JournalFile<R> {
    /// Opens the journal in the directory of a change; what is read is on the disk when this returns.
    pub fn open(directory: &Path) -> Result<Self, DataVolumeError> {
        let lock = lock_file(&executor_lock_in(directory), "another executor of this restore is running on this node")?;
        let path = journal_in(directory);
        let bytes = std::fs::read(&path).map_err(DataVolumeError::disk("read", &path))?;
        let (entries, good) = match decode(&bytes).map_err(|error| unusable(&path, error))? {
            Journal::Entries { entries, good } => (entries, good),
            Journal::EndedElsewhere { restore_id: _, outcome } => {
                return Err(unusable(&path, format!("a newer version of lifeboat finished this restore: {outcome:?}")));
            }
        };
        crashsafe::replace_file(&path, bytes.get(..good).unwrap_or(&bytes), PRIVATE)?;
        let file = OpenOptions::new().append(true).open(&path).map_err(DataVolumeError::disk("opened", &path))?;
        let opened = (Duration::from_millis(entries.last().map_or(0, |entry| entry.elapsed_millis)), Instant::now());
        Ok(Self { path, file: Some(file), summary: summarize(&entries), entries, opened, _lock: lock })
    }

    /// Every entry, oldest first.
    pub fn entries(&self) -> &[JournalEntry<R>] {
        &self.entries
    }

    pub const fn summary(&self) -> &R::Summary {
        &self.summary
    }

    /// Time that the change has taken on this master while somebody had its journal open.
    pub fn elapsed(&self) -> Duration {
        self.opened.0 + self.opened.1.elapsed()
    }

    /// Appends an entry; it is on the disk when this returns. After an error it may be there or not: nothing may be
    /// done upon it, and the journal must be opened anew.
    pub fn append(&mut self, record: R) -> Result<(), DataVolumeError> {
        let (path, elapsed) = (&self.path, self.elapsed());
        let closed = || unusable(path, "an earlier write failed; the journal must be read again before the next write");
        let mut file = self.file.take().ok_or_else(closed)?;
        let entry = entry_at(self.entries.len(), elapsed, record);
        let line = encode(&entry).map_err(|error| unusable(path, error))?;
        file.write_all(&line).map_err(DataVolumeError::disk("written", path))?;
        file.sync_all().map_err(DataVolumeError::disk("synced", path))?;
        self.file = Some(file);
        self.summary = entry.record.add_to(self.summary, elapsed);
        self.entries.push(entry);
        Ok(())
    }
}

/// Begins the journal in a directory with these records: all of them, or there is none.
pub fn begin_journal<R: Summable>(directory: &Path, records: &[R]) -> Result<(), DataVolumeError> {
    let path = journal_in(directory);
    let lines = records.iter().enumerate().map(|(at, record)| encode(&entry_at(at, Duration::ZERO, record)));
    let lines: Vec<Vec<u8>> = lines.collect::<Result<_, _>>().map_err(|error| unusable(&path, error))?;
    Ok(crashsafe::replace_file(&path, &lines.concat(), PRIVATE)?)
}

/// Reads a journal that somebody else may be writing; `None` where there is none.
pub fn read_journal<R: Summable>(path: &Path) -> Result<Option<Result<Journal<R>, JournalError>>, DataVolumeError> {
    let bytes = none_if_missing(std::fs::read(path)).map_err(DataVolumeError::disk("read", path))?;
    Ok(bytes.map(|bytes| decode(&bytes)))
}

pub(super) fn entry_at<R>(sequence: usize, elapsed: Duration, record: R) -> JournalEntry<R> {
    let elapsed_millis = u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX);
    JournalEntry { format: JOURNAL_FORMAT, sequence: sequence as u64, elapsed_millis, record }
}

fn unusable(path: &Path, words: impl Display) -> DataVolumeError {
    DataVolumeError::UnusableJournal { path: path.to_owned(), words: words.to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn open(dir: &Path) -> Result<JournalFile, DataVolumeError> {
        JournalFile::open(dir)
    }

    /// A directory whose journal has two entries, and the journal's bytes.
    fn two_entries() -> (tempfile::TempDir, Vec<u8>) {
        let dir = tempfile::tempdir().unwrap();
        begin_journal(dir.path(), &[JournalRecord::NoOldData, JournalRecord::Staged]).unwrap();
        let bytes = std::fs::read(journal_in(dir.path())).unwrap();
        (dir, bytes)
    }

    #[tokio::test(start_paused = true)]
    async fn what_was_appended_is_read_again_and_time_counts_only_while_the_journal_is_open() {
        let (dir, _) = two_entries();
        let mut journal = open(dir.path()).unwrap();
        tokio::time::advance(Duration::from_millis(1500)).await;
        journal.append(JournalRecord::IntendQuiesced).unwrap();
        let before = (journal.entries().to_vec(), *journal.summary());
        assert!(before.1.staged && before.1.quiesced_at == Some(Duration::from_millis(1500)), "{before:?}");
        drop(journal);
        tokio::time::advance(Duration::from_secs(60)).await;
        let again = open(dir.path()).unwrap();
        assert_eq!((again.entries().to_vec(), *again.summary()), before);
        assert_eq!(again.elapsed(), Duration::from_millis(1500));
    }

    #[test]
    fn a_line_torn_at_any_byte_is_cut_off_and_the_journal_goes_on() {
        let (dir, both) = two_entries();
        for cut in both.iter().position(|byte| *byte == b'\n').unwrap() + 1..both.len() {
            std::fs::write(journal_in(dir.path()), &both[..cut]).unwrap();
            let mut journal = open(dir.path()).unwrap();
            assert_eq!(journal.entries().len(), 1, "cut at {cut}");
            journal.append(JournalRecord::Waited).unwrap();
            drop(journal);
            assert_eq!(open(dir.path()).unwrap().entries()[1].record, JournalRecord::Waited);
        }
    }

    #[test]
    fn a_second_executor_is_refused_and_one_after_the_first_is_not() {
        let (dir, _) = two_entries();
        let first = open(dir.path()).unwrap();
        assert!(matches!(open(dir.path()), Err(DataVolumeError::InUse(_))));
        drop(first);
        assert!(open(dir.path()).is_ok());
    }

    #[test]
    fn a_damaged_journal_is_not_opened_and_stays_as_it_is() {
        let (dir, mut bytes) = two_entries();
        bytes[30] ^= 1;
        std::fs::write(journal_in(dir.path()), &bytes).unwrap();
        assert!(matches!(open(dir.path()), Err(DataVolumeError::UnusableJournal { .. })));
        assert_eq!(std::fs::read(journal_in(dir.path())).unwrap(), bytes);
    }

    #[test]
    fn after_a_write_that_failed_nothing_is_written_until_it_was_read_anew() {
        let (dir, _) = two_entries();
        let mut journal = open(dir.path()).unwrap();
        // A file that is open for reading takes no write.
        journal.file = Some(File::open(&journal.path).unwrap());
        assert!(matches!(journal.append(JournalRecord::Settled), Err(DataVolumeError::Disk { .. })));
        assert!(matches!(journal.append(JournalRecord::Settled), Err(DataVolumeError::UnusableJournal { .. })));
        assert!(journal.entries().len() == 2 && !journal.summary().settled);
        drop(journal);
        open(dir.path()).unwrap().append(JournalRecord::Settled).unwrap();
    }
}
