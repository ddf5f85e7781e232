//! `lifeboat/reinitialize`: how the supervisor of the release before (0.1) kept a re-initialisation. One that is under
//! way is made a run like any other, once, and ends as that would have. Blocking I/O.

use std::path::PathBuf;

use jiff::Timestamp;
use lifeboat_crds::journal::MemberRecord;
use lifeboat_crds::order::EtcdMemberId;
use rustix::fs::RenameFlags;
use serde::Deserialize;

use super::directories::{inode_number, rename_durably};
use super::error::DataVolumeError;
use super::identity::read_wal_ids;
use super::layout::{EtcdDirectories, PRIVATE};
use super::member_run::{MemberRunDirectory, MemberRunRequest};
use crate::host::crashsafe;
use crate::host::optional_file::none_if_missing;

const FORMAT: u32 = 1;

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct ReleasedMemberJournal {
    format_version: u32,
    cluster_id: String,
    old_member: Option<String>,
    old_inode: Option<u64>,
    /// The member may have been removed.
    is_leaving: bool,
    /// Its new id, once it votes again with the content of the others.
    done: Option<String>,
    endpoints: Vec<String>,
    begun: Timestamp,
}

fn journal_path(place: &EtcdDirectories) -> PathBuf {
    place.rejoin_directory().join("journal")
}

/// Whether one is under way: its supervisor still runs, or was not started again since.
pub fn is_released_run_open(place: &EtcdDirectories) -> bool {
    journal_path(place).exists()
}

/// Makes the run that is under way, if one is, a run of today. A kill at any point does no harm: its journal goes last.
/// When the journal cannot be read, nothing may be started.
pub fn adopt_released_run(place: &EtcdDirectories) -> Result<(), DataVolumeError> {
    let path = journal_path(place);
    let bytes = none_if_missing(std::fs::read(&path)).map_err(DataVolumeError::disk("read", &path))?;
    let Some(bytes) = bytes else { return Ok(()) };
    let bad = |words: String| DataVolumeError::BadJournal { path: path.clone(), words };
    let journal: ReleasedMemberJournal = serde_json::from_slice(&bytes).map_err(|error| bad(error.to_string()))?;
    if journal.format_version != FORMAT {
        return Err(bad(format!("its format version is {}", journal.format_version)));
    }
    let records = records_of(place, &journal)?;
    let ReleasedMemberJournal { cluster_id, endpoints, begun, .. } = journal;
    let (id, asked) = MemberRunRequest::of_command(place, cluster_id, endpoints, begun);
    let run = MemberRunDirectory::of(&place.own_directory(), &id);
    if run.asked()?.is_none() {
        run.make(&asked, &records)?;
    }
    // It was written once the others' data was proven.
    let area = run.staging_area(place);
    crashsafe::replace_file(&area.proven(), b"", PRIVATE)?;
    let left = place.rejoin_directory();
    let moves = [(left.join("old"), area.old()), (left.join("before.db"), area.snapshot_before())];
    let wal = released_wal(place).zip(area.old_wal);
    for (from, to) in moves.into_iter().chain(wal).filter(|(from, _)| from.exists()) {
        rename_durably(&from, &to, RenameFlags::empty())?;
    }
    Ok(crashsafe::remove_file(&path)?)
}

fn records_of(place: &EtcdDirectories, journal: &ReleasedMemberJournal) -> Result<Vec<MemberRecord>, DataVolumeError> {
    let member = |text: &String| u64::from_str_radix(text, 16).ok().map(EtcdMemberId);
    let old_member = journal.old_member.as_ref().and_then(member);
    let mut records = vec![MemberRecord::Begun { old_member }, MemberRecord::IntendStopped];
    if journal.is_leaving {
        records.push(MemberRecord::IntendRemoved);
        let placed = inode_number(&place.member())?;
        // Once etcd has written data as the new member, that must not be taken from it.
        if placed.is_some() && placed != journal.old_inode {
            records.extend(read_wal_ids(&place.wal())?.map(|(_, member)| MemberRecord::Started { member }));
        }
    }
    if let Some(member) = journal.done.as_ref().and_then(member) {
        records.extend([MemberRecord::Started { member }, MemberRecord::Rejoined]);
    }
    Ok(records)
}

pub fn released_wal(place: &EtcdDirectories) -> Option<PathBuf> {
    place.directory("reinitialize").staged_wal
}

#[cfg(any(test, feature = "fixtures"))]
pub mod fixtures {
    use super::*;

    pub fn write_released(place: &EtcdDirectories, is_leaving: bool, done: Option<&str>) {
        let text = serde_json::json!({"formatVersion": 1, "nonce": "m0 0123456789abcdef", "clusterId": "09",
            "oldMember": "1f", "oldInode": inode_number(&place.member()).unwrap(), "oldWalInode": null,
            "isLeaving": is_leaving, "done": done, "endpoints": ["https://a:2379"], "begun": "2026-01-01T00:00:00Z"});
        std::fs::create_dir_all(place.rejoin_directory().join("old/member")).unwrap();
        std::fs::write(journal_path(place), text.to_string()).unwrap();
    }
}

#[cfg(test)]
mod tests {
    use super::fixtures::write_released;
    use super::*;
    use crate::data_volume::member_run::open_runs;

    #[test]
    fn a_run_of_the_release_goes_on_after_each_of_its_records() {
        for (is_leaving, done, step) in
            [(false, None, "3/6 Stop"), (true, None, "4/6 Replace"), (true, Some("2a"), "6/6 Complete")]
        {
            let dir = tempfile::tempdir().unwrap();
            let wal_dir = Some(dir.path().join("wal"));
            let place = EtcdDirectories { wal_dir, ..EtcdDirectories::in_directory(dir.path()) };
            std::fs::create_dir_all(place.member()).unwrap();
            std::fs::create_dir_all(dir.path().join(".wal.lifeboat-reinitialize/wal")).unwrap();
            write_released(&place, is_leaving, done);
            let before = std::fs::read(journal_path(&place)).unwrap();
            assert!(is_released_run_open(&place));
            adopt_released_run(&place).unwrap();
            // Killed before its journal was gone.
            std::fs::write(journal_path(&place), before).unwrap();
            adopt_released_run(&place).unwrap();
            assert!(!is_released_run_open(&place));
            let [run] = &open_runs(&place.own_directory()).unwrap()[..] else { panic!("not one run") };
            let summary = run.summary();
            assert_eq!(crate::data_volume::member_run::step_of(&summary), step);
            assert_eq!(summary.begun, Some(Some(EtcdMemberId(0x1f))));
            assert_eq!(summary.started, done.map(|_| EtcdMemberId(0x2a)));
            let area = run.staging_area(&place);
            assert!(run.is_by_command() && area.old().join("member").exists() && area.proven().exists());
            assert!(area.old_wal.unwrap().join("wal").exists());
        }
    }

    #[test]
    fn a_journal_that_cannot_be_read_is_an_error_and_stays() {
        let dir = tempfile::tempdir().unwrap();
        let place = EtcdDirectories::in_directory(dir.path());
        adopt_released_run(&place).unwrap();
        std::fs::create_dir_all(place.rejoin_directory()).unwrap();
        for text in ["{", r#"{"formatVersion": 2}"#] {
            std::fs::write(journal_path(&place), text).unwrap();
            assert!(adopt_released_run(&place).unwrap_err().is_refusal());
            assert!(is_released_run_open(&place));
        }
    }
}
