//! The directory of one run in the data volume: who asked, the journal, copies of the manifests, the old data, how it
//! ended. Blocking I/O.

use std::path::{Path, PathBuf};
use std::time::SystemTime;

use jiff::Timestamp;
use lifeboat_crds::journal::{Journal, MemberRecord};
use lifeboat_crds::mark::Outcome;
use lifeboat_crds::order::RestoreId;
use lifeboat_crds::restore::MemberEnd;
use lifeboat_crds::status_message;
use lifeboat_protocol::member::MemberJournalSummary;
use rustix::fs::RenameFlags;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::directories::{read_names, rename_durably};
use super::error::DataVolumeError;
use super::journal::{begin_journal, read_journal, summarize};
use super::layout::{EtcdDirectories, PRIVATE, StagingArea, journal_in};
use crate::host::crashsafe;
use crate::host::optional_file::read_json;

const PREFIX: &str = "member-";
const RELEASED_RUNS: &str = "member";
const ASKED: &str = "asked.json";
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
    id: RestoreId,
    root: PathBuf,
}

impl MemberRunDirectory {
    /// `lifeboat/member-<id>`. A run that release 0.1 began stays where that said, and its executor may still work.
    pub fn of(lifeboat: &Path, id: &RestoreId) -> Self {
        let released = lifeboat.join(RELEASED_RUNS).join(id.as_str());
        Self { id: id.clone(), root: if released.exists() { released } else { lifeboat.join(run_name(id)) } }
    }

    pub const fn id(&self) -> &RestoreId {
        &self.id
    }

    pub fn root(&self) -> &Path {
        &self.root
    }

    /// Where it keeps the member's old data.
    pub fn staging_area(&self, place: &EtcdDirectories) -> StagingArea {
        StagingArea { root: self.root.clone(), ..place.directory(self.id.as_str()) }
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

    fn end_file(&self) -> PathBuf {
        self.root.join("end.json")
    }

    /// Makes the directory whole, or not at all: from then on the run is under way, as far as `records` say.
    pub fn make(&self, asked: &MemberRunRequest, records: &[MemberRecord]) -> Result<(), DataVolumeError> {
        let making = self.root.with_file_name(format!("{MAKING}{}", self.id));
        crashsafe::remove_tree(&making)?;
        crashsafe::make_directory(&making, 0o700)?;
        crashsafe::replace_json(&making.join(ASKED), asked, PRIVATE)?;
        begin_journal(&making, records)?;
        rename_durably(&making, &self.root, RenameFlags::empty())
    }

    pub fn asked(&self) -> Result<Option<MemberRunRequest>, DataVolumeError> {
        read_document(&self.root.join(ASKED))
    }

    /// Whether etcd's own pod does it. Then the command tells whether that goes on: who waits for its answer to write
    /// the end down may have been called away.
    pub fn is_by_command(&self) -> bool {
        matches!(self.asked(), Ok(Some(asked)) if asked.by_command)
    }

    /// Whether anything stands in the journal, readable or not.
    pub fn has_begun(&self) -> bool {
        journal_in(&self.root).metadata().is_ok_and(|journal| journal.len() > 0)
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

    /// An end of this run, not written down yet.
    pub fn ending(&self, rejoined: bool, message: &str) -> MemberEnd {
        MemberEnd { restore_id: self.id.to_string(), rejoined, message: status_message(message) }
    }

    /// Writes down how it ended: the last thing that is done.
    pub fn write_end(&self, end: &MemberEnd) -> Result<(), DataVolumeError> {
        Ok(crashsafe::replace_json(&self.end_file(), end, PRIVATE)?)
    }

    /// How far it is, by its journal; as at the beginning where that cannot be read.
    pub fn summary(&self) -> MemberJournalSummary {
        match read_journal::<MemberRecord>(&journal_in(&self.root)) {
            Ok(Some(Ok(Journal::Entries { entries, good: _ }))) => summarize(&entries),
            Ok(Some(Ok(Journal::EndedElsewhere { restore_id: _, outcome }))) => {
                MemberJournalSummary::default().with(MemberRecord::Ended { outcome })
            }
            Ok(Some(Err(_)) | None) | Err(_) => MemberJournalSummary::default(),
        }
    }
}

fn read_document<T: DeserializeOwned>(path: &Path) -> Result<Option<T>, DataVolumeError> {
    read_json(path).map_err(DataVolumeError::disk("read", path))
}

pub const fn step_of(summary: &MemberJournalSummary) -> &'static str {
    match (summary.ended, summary.begun) {
        (Some(Outcome::RolledBack), _) => "RolledBack",
        (Some(Outcome::Committed), _) => "6/6 Complete",
        (None, None) => "1/6 Check",
        (None, Some(_)) if summary.rejoined => "6/6 Complete",
        (None, Some(_)) if summary.started.is_some() => "5/6 CatchUp",
        (None, Some(_)) if summary.removing => "4/6 Replace",
        (None, Some(_)) if summary.stopping => "3/6 Stop",
        (None, Some(_)) => "2/6 Snapshot",
    }
}

pub fn open_runs(lifeboat: &Path) -> Result<Vec<MemberRunDirectory>, DataVolumeError> {
    let mut open = Vec::new();
    for directory in all_runs(lifeboat)? {
        if directory.end()?.is_none() {
            open.push(directory);
        }
    }
    Ok(open)
}

/// How the run that ended last did, and when by the time of its file.
pub fn last_end(lifeboat: &Path) -> Result<Option<(SystemTime, MemberEnd)>, DataVolumeError> {
    let mut last = None;
    for directory in all_runs(lifeboat)? {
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

pub fn all_runs(lifeboat: &Path) -> Result<Vec<MemberRunDirectory>, DataVolumeError> {
    let (names, released) = (read_names(lifeboat)?, read_names(&lifeboat.join(RELEASED_RUNS))?);
    let ids = names.iter().filter_map(|name| parse_run_name(name));
    let ids = ids.chain(released.iter().filter_map(|id| id.parse().ok()));
    Ok(ids.map(|id| MemberRunDirectory::of(lifeboat, &id)).collect())
}

/// What the directory of a run is called, and its old data for `restore cleanup`. The id alone is the name of a restore
/// of all masters.
pub fn run_name(id: &RestoreId) -> String {
    format!("{PREFIX}{id}")
}

pub fn parse_run_name(name: &str) -> Option<RestoreId> {
    name.strip_prefix(PREFIX)?.parse().ok()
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
        assert_eq!(open_runs(home.path()).unwrap(), std::slice::from_ref(&directory));
        let end = MemberEnd { restore_id: id.to_string(), rejoined: true, message: "w".into() };
        directory.write_end(&end).unwrap();
        assert_eq!(directory.end().unwrap().as_ref(), Some(&end));
        assert_eq!(last_end(home.path()).unwrap().map(|(_, last)| last), Some(end));
        assert!(open_runs(home.path()).unwrap().is_empty());
    }

    #[test]
    fn old_data_lies_where_that_of_every_change_does_and_a_run_of_the_release_stays_where_it_is() {
        let home = tempfile::tempdir().unwrap();
        let place = EtcdDirectories::in_directory(home.path());
        let (id, asked) = MemberRunRequest::of_command(&place, "01".into(), vec![], Timestamp::UNIX_EPOCH);
        let lifeboat = place.own_directory();
        MemberRunDirectory::of(&lifeboat, &id).make(&asked, &[]).unwrap();
        let old = || open_runs(&lifeboat).unwrap().iter().map(|run| run.staging_area(&place).old()).collect::<Vec<_>>();
        assert_eq!(old(), [lifeboat.join(format!("member-{id}/old"))]);
        std::fs::create_dir(lifeboat.join("member")).unwrap();
        std::fs::rename(lifeboat.join(run_name(&id)), lifeboat.join(format!("member/{id}"))).unwrap();
        assert_eq!(old(), [lifeboat.join(format!("member/{id}/old"))]);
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
        let mut summary = MemberJournalSummary::default();
        let mut steps = vec![step_of(&summary)];
        for record in records {
            summary = summary.with(record);
            steps.push(step_of(&summary));
        }
        let expected =
            ["1/6 Check", "2/6 Snapshot", "3/6 Stop", "4/6 Replace", "5/6 CatchUp", "6/6 Complete", "6/6 Complete"];
        assert_eq!(steps, expected);
    }
}
