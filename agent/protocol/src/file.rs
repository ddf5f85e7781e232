//! The third machine: one master restored from a file, while its etcd is stopped (`restore.db`). Pure.
//!
//! Every master follows the same order, and people start them together: so it waits for nobody, writes no documents and
//! runs no etcd. What is left is what every restore does to a disk, with the same journal and the same exchange. Until
//! the exchange is written down, whatever goes wrong leaves the old data alone. Then it ends, or is taken back whole.
//! Once its end is written down nothing takes it back: etcd may have voted with the new data.

use lifeboat_crds::journal::{ExchangedInodes, JournalRecord};
use lifeboat_crds::mark::{Outcome, Reason};

use crate::journal_summary::JournalSummary;
use crate::next_step::{DataSide, ExchangedTree};
use crate::observed::{PlacedTrees, StagingState};
use crate::prepare::misplaced;

#[derive(Clone, Copy, Debug)]
pub struct DataVolumeState {
    pub has_file: bool,
    pub has_failed: bool,
    /// The journal of the restore whose exchange was begun and whose old data has no name yet; else an empty one.
    pub journal: JournalSummary,
    /// The data in place is of the cluster that the order makes.
    pub is_ordered: bool,
}

#[derive(Clone, Copy, Debug)]
pub struct ObservedFileRestore {
    pub volume: DataVolumeState,
    pub placed: PlacedTrees,
    pub staging: StagingState,
    /// Inodes of the directories to exchange; `None` until both are there.
    pub inodes: Option<ExchangedInodes>,
    /// Nothing uses the data in place or the restored, and nothing can begin to.
    pub is_locked: bool,
    /// The file system refused to put the restored data in place.
    pub is_refused: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PendingRestore {
    Nothing,
    /// A file is to be restored, and can be taken back.
    Staged,
    /// A restore failed: nothing starts until a human decides, because the other masters may be restored already.
    Held,
    /// An exchange was begun, or is done and not tidied up: it goes on, whatever becomes of the file.
    Exchanging,
}

/// The one next thing; after it everything is read again.
#[derive(Clone, Debug, PartialEq)]
pub enum FileRestoreStep {
    Start,
    Hold,
    /// Append to the journal, with fsync.
    Record(JournalRecord),
    End(Outcome),
    /// Do this. Doing it twice does no harm. Where it fails, and no exchange was begun, the file is put aside as
    /// `restore.db.failed`.
    Carry(FileEffect),
    /// Journal and disk contradict each other: somebody moved directories. Nothing is touched.
    Contradiction,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum FileEffect {
    /// Prove the file, make new data of it beside the old, read that back.
    Stage,
    /// Lock both databases, and see that nobody has the data open.
    TakeLocks,
    Exchange {
        tree: ExchangedTree,
        to: DataSide,
    },
    /// Say what was done, take the control files away, and give the old data its name.
    TidyUp,
}

pub fn pending_restore(volume: &DataVolumeState) -> PendingRestore {
    let DataVolumeState { has_file, has_failed, journal, is_ordered } = *volume;
    let is_begun = journal.inodes.is_some() && journal.ended != Some(Outcome::RolledBack);
    match (has_file, has_failed) {
        (true | false, true | false) if is_begun => PendingRestore::Exchanging,
        // The same order once more: nothing is restored over a member that may have voted.
        (true, true | false) if is_ordered => PendingRestore::Exchanging,
        (true, true | false) => PendingRestore::Staged,
        (false, true) => PendingRestore::Held,
        (false, false) => PendingRestore::Nothing,
    }
}

pub fn decide_file(seen: &ObservedFileRestore) -> FileRestoreStep {
    let JournalSummary { inodes, ended, left, .. } = seen.volume.journal;
    match (pending_restore(&seen.volume), inodes, ended) {
        (PendingRestore::Nothing, _, _) => FileRestoreStep::Start,
        (PendingRestore::Held, _, _) => FileRestoreStep::Hold,
        (PendingRestore::Staged, _, _) => stage(seen),
        (PendingRestore::Exchanging, None, _) | (PendingRestore::Exchanging, Some(_), Some(_)) => {
            FileRestoreStep::Carry(FileEffect::TidyUp)
        }
        (PendingRestore::Exchanging, Some(_), None) if !seen.placed.is_known() => FileRestoreStep::Contradiction,
        (PendingRestore::Exchanging, Some(_), None) if !seen.is_locked => FileRestoreStep::Carry(FileEffect::TakeLocks),
        (PendingRestore::Exchanging, Some(_), None) if left.is_some() => put_back(seen),
        (PendingRestore::Exchanging, Some(_), None) => exchange(seen),
    }
}

fn stage(seen: &ObservedFileRestore) -> FileRestoreStep {
    match (seen.staging, seen.inodes) {
        (StagingState::Proven, Some(_)) if !seen.is_locked => FileRestoreStep::Carry(FileEffect::TakeLocks),
        (StagingState::Proven, Some(inodes)) => FileRestoreStep::Record(JournalRecord::IntendPrepared { inodes }),
        (StagingState::Proven | StagingState::Partial | StagingState::Absent, _) => {
            FileRestoreStep::Carry(FileEffect::Stage)
        }
    }
}

fn exchange(seen: &ObservedFileRestore) -> FileRestoreStep {
    match misplaced(seen.placed, DataSide::New) {
        Some(tree) if !seen.is_refused => FileRestoreStep::Carry(FileEffect::Exchange { tree, to: DataSide::New }),
        None if seen.volume.is_ordered && !seen.is_refused => FileRestoreStep::End(Outcome::Committed),
        // The file system refuses, be it only to make the exchange last; or the power went since the data was proven.
        Some(_) | None => FileRestoreStep::Record(JournalRecord::Left { reason: Reason::StepFailed }),
    }
}

fn put_back(seen: &ObservedFileRestore) -> FileRestoreStep {
    match misplaced(seen.placed, DataSide::Old) {
        Some(tree) => FileRestoreStep::Carry(FileEffect::Exchange { tree, to: DataSide::Old }),
        None => FileRestoreStep::End(Outcome::RolledBack),
    }
}

#[cfg(test)]
mod tests {
    use lifeboat_crds::journal::WalInodes;

    use super::*;
    use crate::observed::{PlacedTree, PlacedTrees};

    #[test]
    fn an_exchange_that_may_not_last_is_taken_back() {
        let inodes = ExchangedInodes { old_member: 1, new_member: 2, wal: Some(WalInodes { old: 3, new: 4 }) };
        let journal =
            JournalSummary::default().with(&JournalRecord::IntendPrepared { inodes }, std::time::Duration::ZERO);
        let seen = |is_refused| ObservedFileRestore {
            volume: DataVolumeState { has_file: true, has_failed: false, journal, is_ordered: true },
            placed: PlacedTrees { member: PlacedTree::New, wal: Some(PlacedTree::New) },
            staging: StagingState::Proven,
            inodes: Some(inodes),
            is_locked: true,
            is_refused,
        };
        assert_eq!(decide_file(&seen(false)), FileRestoreStep::End(Outcome::Committed));
        assert_eq!(
            decide_file(&seen(true)),
            FileRestoreStep::Record(JournalRecord::Left { reason: Reason::StepFailed })
        );
    }
}
