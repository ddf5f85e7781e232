//! The directory of one run in the data volume: who asked, the journal, copies of the manifests, the old data, how it
//! ended. Blocking I/O.

use std::io;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use jiff::Timestamp;
use lifeboat_crds::journal::{JOURNAL_FORMAT, Journal, JournalEntry, JournalError, MemberRecord, encode};
use lifeboat_crds::mark::Outcome;
use lifeboat_crds::order::RestoreId;
use lifeboat_crds::restore::MemberEnd;
use lifeboat_executor::read_journal;
use lifeboat_protocol::member::MemberJournalSummary;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::error::DataVolumeError;
use super::layout::{EtcdDirectories, PRIVATE};
use crate::host::crashsafe::{self, sync_directory};
use crate::host::optional_file::{none_if_missing, read_json};

const RUNS: &str = "member";
/// The namespace of runs that were begun on the master.
pub const HOST: &str = "host";
const MAKING: &str = ".making-";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct MemberRunRequest {
    /// Namespace of the EtcdRestore; `host` for one that was begun on the master.
    pub namespace: String,
    pub name: String,
    pub attempt: i32,
    /// The cluster that the others are in, 16 hex digits.
    pub cluster_id: String,
    pub endpoints: Vec<String>,
    /// Whether etcd's own pod does it, and no executor.
    pub by_command: bool,
    pub time: Timestamp,
}

impl MemberRunRequest {
    /// Of a command that etcd's own pod was given, and nobody else waits for; with the name of its run.
    pub fn of_command(
        place: &EtcdDirectories,
        cluster_id: String,
        endpoints: Vec<String>,
        time: Timestamp,
    ) -> (RestoreId, Self) {
        let (namespace, name, attempt) = (HOST.to_owned(), place.own.name.clone(), 1);
        let id = RestoreId::new(&namespace, &name, attempt, &time.to_string());
        (id, Self { namespace, name, attempt, cluster_id, endpoints, by_command: true, time })
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberRunDirectory {
    root: PathBuf,
}

impl MemberRunDirectory {
    pub fn of(lifeboat: &Path, id: &RestoreId) -> Self {
        Self { root: lifeboat.join(RUNS).join(id.as_str()) }
    }

    pub fn root(&self) -> &Path {
        &self.root
    }

    pub fn journal(&self) -> PathBuf {
        self.root.join("journal")
    }

    pub fn lock(&self) -> PathBuf {
        self.root.join("executor.lock")
    }

    pub fn old(&self) -> PathBuf {
        self.root.join("old")
    }

    pub fn snapshot(&self) -> PathBuf {
        self.root.join("before.db")
    }

    /// Exists where the others' data was proven and there was no room to keep a snapshot of it.
    pub fn proven(&self) -> PathBuf {
        self.root.join("proven")
    }

    pub fn why(&self) -> PathBuf {
        self.root.join("why")
    }

    fn given(&self) -> PathBuf {
        self.root.join("given")
    }

    fn void(&self) -> PathBuf {
        self.root.join("void")
    }

    /// Whether the cluster that the member was to rejoin is no more.
    pub fn is_void(&self) -> bool {
        self.void().exists()
    }

    /// Notes that it is: whoever carries the run out gives everything back and writes the end.
    pub fn make_void(&self) -> Result<(), DataVolumeError> {
        Ok(crashsafe::replace_file(&self.void(), b"", PRIVATE)?)
    }

    fn asked_file(&self) -> PathBuf {
        self.root.join("asked.json")
    }

    fn end_file(&self) -> PathBuf {
        self.root.join("end.json")
    }

    /// Makes the directory whole, or not at all: from then on the run is under way, as far as `records` say.
    pub fn make(&self, asked: &MemberRunRequest, records: &[MemberRecord]) -> Result<(), DataVolumeError> {
        let (Some(above), Some(name)) = (self.root.parent(), self.root.file_name()) else { return Ok(()) };
        let failed = |error| DataVolumeError::disk("written", &self.root)(io::Error::other(error));
        let making = Self { root: above.join(format!("{MAKING}{}", name.to_string_lossy())) };
        crashsafe::remove_tree(&making.root)?;
        crashsafe::make_directory(above, 0o700)?;
        crashsafe::make_directory(&making.root, 0o700)?;
        crashsafe::replace_file(&making.asked_file(), &serde_json::to_vec_pretty(asked).unwrap_or_default(), PRIVATE)?;
        crashsafe::replace_file(&making.journal(), &journal_of(records).map_err(failed)?, PRIVATE)?;
        std::fs::rename(&making.root, &self.root).map_err(DataVolumeError::disk("renamed into place", &making.root))?;
        Ok(sync_directory(above)?)
    }

    pub fn asked(&self) -> Result<Option<MemberRunRequest>, DataVolumeError> {
        read_document(&self.asked_file())
    }

    /// Whether etcd's own pod does it. Then the command tells whether that goes on: who waits for its answer to write
    /// the end down may have been called away.
    pub fn is_by_command(&self) -> bool {
        matches!(self.asked(), Ok(Some(asked)) if asked.by_command)
    }

    /// Whether anything stands in the journal, readable or not.
    pub fn has_begun(&self) -> bool {
        self.journal().metadata().is_ok_and(|journal| journal.len() > 0)
    }

    /// Whether etcd's pod was given the command of this run, as far as who gave it lived to note it.
    pub fn was_command_written(&self) -> bool {
        self.given().exists()
    }

    pub fn note_command_written(&self) -> Result<(), DataVolumeError> {
        Ok(crashsafe::replace_file(&self.given(), b"", PRIVATE)?)
    }

    pub fn end(&self) -> Result<Option<MemberEnd>, DataVolumeError> {
        read_document(&self.end_file())
    }

    /// Writes down how it ended: the last thing that is done.
    pub fn write_end(&self, end: &MemberEnd) -> Result<(), DataVolumeError> {
        Ok(crashsafe::replace_file(&self.end_file(), &serde_json::to_vec_pretty(end).unwrap_or_default(), PRIVATE)?)
    }

    /// How far it is, by its journal; as at the beginning where that cannot be read.
    pub fn ledger(&self) -> MemberJournalSummary {
        match read_journal::<MemberRecord>(&self.journal()) {
            Ok(Some(Ok(Journal::Entries { entries, good: _ }))) => summarize_journal(&entries),
            Ok(Some(Ok(Journal::EndedElsewhere { restore_id: _, outcome }))) => {
                MemberJournalSummary::default().with(MemberRecord::Ended { outcome })
            }
            Ok(Some(Err(_)) | None) | Err(_) => MemberJournalSummary::default(),
        }
    }
}

pub fn journal_of<R: Clone + Serialize>(records: &[R]) -> Result<Vec<u8>, JournalError> {
    let entry = |(sequence, record): (usize, &R)| {
        encode(&JournalEntry {
            format: JOURNAL_FORMAT,
            sequence: sequence as u64,
            elapsed_millis: 0,
            record: record.clone(),
        })
    };
    let lines: Vec<Vec<u8>> = records.iter().enumerate().map(entry).collect::<Result<_, _>>()?;
    Ok(lines.concat())
}

fn read_document<T: DeserializeOwned>(path: &Path) -> Result<Option<T>, DataVolumeError> {
    read_json(path).map_err(DataVolumeError::disk("read", path))
}

pub fn summarize_journal(entries: &[JournalEntry<MemberRecord>]) -> MemberJournalSummary {
    entries.iter().fold(MemberJournalSummary::default(), |ledger, entry| ledger.with(entry.record))
}

pub const fn step_of(ledger: &MemberJournalSummary) -> &'static str {
    match (ledger.ended, ledger.begun) {
        (Some(Outcome::RolledBack), _) => "RolledBack",
        (Some(Outcome::Committed), _) => "6/6 Complete",
        (None, None) => "1/6 Check",
        (None, Some(_)) if ledger.rejoined => "6/6 Complete",
        (None, Some(_)) if ledger.started.is_some() => "5/6 CatchUp",
        (None, Some(_)) if ledger.removing => "4/6 Replace",
        (None, Some(_)) if ledger.stopping => "3/6 Stop",
        (None, Some(_)) => "2/6 Snapshot",
    }
}

pub fn open_runs(lifeboat: &Path) -> Result<Vec<(RestoreId, MemberRunDirectory)>, DataVolumeError> {
    let mut open = Vec::new();
    for (id, directory) in all_runs(lifeboat)? {
        if directory.end()?.is_none() {
            open.push((id, directory));
        }
    }
    Ok(open)
}

/// Data that runs have put aside and that nobody takes away any more: a restore from a file took their place.
pub fn kept_data(place: &EtcdDirectories) -> Result<Vec<PathBuf>, DataVolumeError> {
    let void = all_runs(&place.own_directory())?.into_iter().filter(|(_, run)| run.is_void());
    let kept = void.flat_map(|(id, run)| std::iter::once(run.old()).chain(place.directory(id.as_str()).old_wal));
    Ok(kept.filter(|path| path.exists()).collect())
}

/// How the run that ended last did, and when by the time of its file.
pub fn last_end(lifeboat: &Path) -> Result<Option<(SystemTime, MemberEnd)>, DataVolumeError> {
    let mut last = None;
    for (_, directory) in all_runs(lifeboat)? {
        let Some(end) = directory.end()? else { continue };
        let path = directory.end_file();
        let written = path.metadata().and_then(|metadata| metadata.modified());
        let written = written.map_err(DataVolumeError::disk("read", &path))?;
        if last.as_ref().is_none_or(|(latest, _)| *latest < written) {
            last = Some((written, end));
        }
    }
    Ok(last)
}

fn all_runs(lifeboat: &Path) -> Result<Vec<(RestoreId, MemberRunDirectory)>, DataVolumeError> {
    let runs = lifeboat.join(RUNS);
    let entries = none_if_missing(std::fs::read_dir(&runs)).map_err(DataVolumeError::disk("read", &runs))?;
    let mut found = Vec::new();
    for entry in entries.into_iter().flatten() {
        let name = entry.map_err(DataVolumeError::disk("read", &runs))?.file_name();
        let Some(id) = name.to_str().and_then(|name| name.parse::<RestoreId>().ok()) else { continue };
        let directory = MemberRunDirectory::of(lifeboat, &id);
        found.push((id, directory));
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;
    use lifeboat_crds::order::EtcdMemberId;

    #[test]
    fn a_run_is_under_way_until_its_end_is_written() {
        let home = tempfile::tempdir().unwrap();
        let id = RestoreId::new("ns", "r", 1, "n");
        let directory = MemberRunDirectory::of(home.path(), &id);
        assert!(last_end(home.path()).unwrap().is_none());
        assert!(open_runs(home.path()).unwrap().is_empty() && directory.asked().unwrap().is_none());
        let asked = MemberRunRequest {
            namespace: "ns".into(),
            name: "r".into(),
            attempt: 1,
            cluster_id: "01".into(),
            endpoints: vec!["https://10.0.0.2:2379".into()],
            by_command: false,
            time: Timestamp::UNIX_EPOCH,
        };
        directory.make(&asked, &[]).unwrap();
        assert_eq!(directory.asked().unwrap(), Some(asked));
        assert_eq!(open_runs(home.path()).unwrap(), [(id.clone(), directory.clone())]);
        let end = MemberEnd { restore_id: id.to_string(), rejoined: true, message: "w".into() };
        directory.write_end(&end).unwrap();
        assert_eq!(directory.end().unwrap().as_ref(), Some(&end));
        assert_eq!(last_end(home.path()).unwrap().map(|(_, last)| last), Some(end));
        assert!(open_runs(home.path()).unwrap().is_empty());
    }

    #[test]
    fn steps_are_counted_as_the_journal_grows() {
        let member = EtcdMemberId(1);
        let records = [
            MemberRecord::Begun { old_member: Some(member) },
            MemberRecord::IntendStopped,
            MemberRecord::IntendRemoved,
            MemberRecord::Started { member },
            MemberRecord::Rejoined,
            MemberRecord::Ended { outcome: Outcome::Committed },
        ];
        let mut ledger = MemberJournalSummary::default();
        let mut steps = vec![step_of(&ledger)];
        for record in records {
            ledger = ledger.with(record);
            steps.push(step_of(&ledger));
        }
        let expected =
            ["1/6 Check", "2/6 Snapshot", "3/6 Stop", "4/6 Replace", "5/6 CatchUp", "6/6 Complete", "6/6 Complete"];
        assert_eq!(steps, expected);
    }
}
