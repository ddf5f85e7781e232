//! One master is restored from a file by its supervisor and by a person at once, while both are killed, steps fail, and
//! a power cut spoils what was written: the shipped `decide_file`, explored to the end.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, clippy::print_stdout)]

use std::time::Duration;

use lifeboat_crds::journal::{ExchangedInodes, JournalRecord, WalInodes};
use lifeboat_crds::mark::Outcome;
use lifeboat_crds::order::RestoreId;
use lifeboat_protocol::JournalSummary;
use lifeboat_protocol::file::{
    DataVolumeState, FileEffect, FileRestoreStep, ObservedFileRestore, PendingRestore, decide_file, pending_restore,
};
use lifeboat_protocol::next_step::{DataSide, ExchangedTree};
use lifeboat_protocol::observed::{PlacedTree, PlacedTrees, StagingState};
use stateright::{Checker, HasDiscoveries, Model, Property};

const INODES: ExchangedInodes =
    ExchangedInodes { old_member: 1, new_member: 2, wal: Some(WalInodes { old: 3, new: 4 }) };

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct FileWorld {
    has_file: bool,
    has_failed: bool,
    journal: JournalSummary,
    placed: PlacedTrees,
    staging: StagingState,
    /// A power cut took something of the restored data.
    is_spoiled: bool,
    is_served: bool,
    was_served: bool,
    /// Who holds the lock of this node, and what each knows.
    holder: Option<usize>,
    runners: [ModelRunner; 2],
    crashes: u8,
    failures: u8,
    aborts: u8,
    stops: u8,
    breach: Option<FileBreach>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum FileBreach {
    StartsMixture,
    StartsSpoiled,
    LosesOld,
    TakesServedBack,
    RestoresTwice,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct ModelRunner {
    is_locked: bool,
    is_refused: bool,
    decided: Option<FileAct>,
}

/// What was decided, as something that can be hashed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum FileAct {
    Begin,
    Leave,
    End(Outcome),
    Carry(FileEffect),
    /// Put the file aside as one that failed.
    GiveUp,
    Start,
    Hold,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum BrokenFileVariant {
    /// Two work at once.
    TakesNoLock,
    /// Directories are exchanged and nothing says so.
    WritesNothingDown,
    /// What lies in place after the exchange is believed.
    BelievesTheDisk,
}

struct FileModel(Option<BrokenFileVariant>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum FileAction {
    Look(usize),
    Act(usize),
    Fail(usize),
    /// Everything dies; what was being done is done, by half or not at all.
    Crash {
        half: bool,
        spoils: bool,
    },
    Abort,
    /// People stop etcd and put the same file and order there once more.
    PutAgain,
}

impl FileWorld {
    fn is_all(&self, tree: PlacedTree) -> bool {
        self.placed == PlacedTrees { member: tree, wal: Some(tree) }
    }

    fn volume(&self) -> DataVolumeState {
        DataVolumeState {
            has_file: self.has_file,
            has_failed: self.has_failed,
            journal: self.journal,
            is_ordered: self.is_all(PlacedTree::New) && !self.is_spoiled,
        }
    }

    fn seen(&self, runner: &ModelRunner) -> ObservedFileRestore {
        let ModelRunner { is_locked, is_refused, decided: _ } = *runner;
        ObservedFileRestore {
            volume: self.volume(),
            placed: self.placed,
            staging: self.staging,
            inodes: Some(INODES),
            is_locked,
            is_refused,
        }
    }

    fn carry(&mut self, effect: FileEffect) {
        match effect {
            FileEffect::Stage => {
                // What is staged takes the place of what lies there.
                let loses_old = !self.is_all(PlacedTree::Old) && !self.was_served;
                self.breach = self.breach.or(loses_old.then_some(FileBreach::LosesOld));
                self.breach = self.breach.or(self.was_served.then_some(FileBreach::RestoresTwice));
                (self.staging, self.is_spoiled) = (StagingState::Proven, false);
            }
            FileEffect::TakeLocks => {}
            FileEffect::Exchange { tree, to } => {
                let is_taken = self.was_served && to == DataSide::Old;
                self.breach = self.breach.or(is_taken.then_some(FileBreach::TakesServedBack));
                match tree {
                    ExchangedTree::Member => self.placed.member = to.into(),
                    ExchangedTree::Wal => self.placed.wal = Some(to.into()),
                }
            }
            FileEffect::TidyUp => {
                (self.has_file, self.has_failed) = (false, false);
                // The old data has its name: this restore is over.
                (self.journal, self.staging) = (JournalSummary::default(), StagingState::Absent);
            }
        }
    }

    fn start(&mut self) {
        let is_new = self.is_all(PlacedTree::New);
        let breach = match is_new || self.is_all(PlacedTree::Old) {
            false => Some(FileBreach::StartsMixture),
            true => (is_new && self.is_spoiled).then_some(FileBreach::StartsSpoiled),
        };
        self.breach = self.breach.or(breach);
        (self.is_served, self.was_served) = (true, self.was_served || is_new);
    }

    fn act(&mut self, runner: usize, act: FileAct) {
        let mut record = |record: &JournalRecord| self.journal = self.journal.with(record, Duration::ZERO);
        match act {
            FileAct::Begin => record(&JournalRecord::IntendPrepared { inodes: INODES }),
            FileAct::Leave => record(&JournalRecord::Left { reason: lifeboat_crds::mark::Reason::StepFailed }),
            FileAct::End(outcome) => {
                record(&JournalRecord::Ended { restore_id: RestoreId::new("host", "m0", 1, ""), outcome });
                if outcome == Outcome::RolledBack {
                    (self.journal, self.staging) = (JournalSummary::default(), StagingState::Absent);
                    self.runners[runner].decided = Some(FileAct::GiveUp);
                }
            }
            FileAct::Carry(effect) => {
                self.carry(effect);
                self.runners[runner].is_locked |= effect == FileEffect::TakeLocks;
            }
            FileAct::GiveUp => {
                self.has_failed |= self.has_file;
                self.has_file = false;
                self.end(runner);
            }
            FileAct::Start | FileAct::Hold => {
                // The first is etcd's supervisor; the other leaves etcd as it is.
                if act == FileAct::Start && runner == 0 {
                    self.start();
                }
                self.end(runner);
            }
        }
    }

    fn end(&mut self, runner: usize) {
        self.runners[runner] = ModelRunner::default();
        self.holder = self.holder.filter(|holder| *holder != runner);
    }
}

impl FileModel {
    fn decide(&self, world: &FileWorld, runner: usize) -> Option<FileAct> {
        let mut seen = world.seen(&world.runners[runner]);
        if self.0 == Some(BrokenFileVariant::BelievesTheDisk) && seen.volume.journal.inodes.is_some() {
            seen.volume.is_ordered = true;
        }
        Some(match decide_file(&seen) {
            FileRestoreStep::Start => FileAct::Start,
            FileRestoreStep::Hold => FileAct::Hold,
            FileRestoreStep::Record(JournalRecord::Left { reason: _ }) => FileAct::Leave,
            FileRestoreStep::Record(_) if self.0 == Some(BrokenFileVariant::WritesNothingDown) => {
                FileAct::Carry(FileEffect::Exchange { tree: ExchangedTree::Member, to: DataSide::New })
            }
            FileRestoreStep::Record(_) => FileAct::Begin,
            FileRestoreStep::End(outcome) => FileAct::End(outcome),
            FileRestoreStep::Carry(effect) => FileAct::Carry(effect),
            FileRestoreStep::Contradiction => return None,
        })
    }
}

impl Model for FileModel {
    type State = FileWorld;
    type Action = FileAction;

    fn init_states(&self) -> Vec<FileWorld> {
        vec![FileWorld {
            has_file: true,
            has_failed: false,
            journal: JournalSummary::default(),
            placed: PlacedTrees { member: PlacedTree::Old, wal: Some(PlacedTree::Old) },
            staging: StagingState::Absent,
            is_spoiled: false,
            is_served: false,
            was_served: false,
            holder: None,
            runners: Default::default(),
            crashes: 3,
            failures: 2,
            aborts: 1,
            stops: 1,
            breach: None,
        }]
    }

    fn actions(&self, world: &FileWorld, actions: &mut Vec<FileAction>) {
        for (index, runner) in world.runners.iter().enumerate() {
            let has_turn = world.holder.is_none_or(|holder| holder == index);
            match runner.decided {
                None if !world.is_served && (has_turn || self.0 == Some(BrokenFileVariant::TakesNoLock)) => {
                    actions.push(FileAction::Look(index));
                }
                None => {}
                Some(act) => {
                    actions.push(FileAction::Act(index));
                    if world.failures > 0 && matches!(act, FileAct::Carry(_)) {
                        actions.push(FileAction::Fail(index));
                    }
                }
            }
        }
        if world.crashes > 0 && !world.is_served {
            let ends = [(false, false), (true, false), (false, true)];
            actions.extend(ends.map(|(half, spoils)| FileAction::Crash { half, spoils }));
        }
        if world.aborts > 0 && world.holder.is_none() && !world.is_served {
            actions.push(FileAction::Abort);
        }
        if world.stops > 0 && world.holder.is_none() && world.is_served {
            actions.push(FileAction::PutAgain);
        }
    }

    fn next_state(&self, last: &FileWorld, action: FileAction) -> Option<FileWorld> {
        let mut world = last.clone();
        match action {
            FileAction::Look(runner) => {
                world.holder = Some(runner);
                world.runners[runner].decided = Some(self.decide(last, runner)?);
            }
            FileAction::Act(runner) => {
                let act = world.runners[runner].decided.take()?;
                world.act(runner, act);
            }
            FileAction::Fail(runner) => {
                world.failures -= 1;
                let FileAct::Carry(effect) = world.runners[runner].decided.take()? else { return None };
                match effect {
                    FileEffect::Exchange { tree: _, to: DataSide::New } => world.runners[runner].is_refused = true,
                    // The next start tries again.
                    _ if pending_restore(&world.volume()) == PendingRestore::Exchanging => world.end(runner),
                    _ => world.runners[runner].decided = Some(FileAct::GiveUp),
                }
            }
            FileAction::Crash { half, spoils } => {
                world.crashes -= 1;
                match world.holder.and_then(|holder| world.runners[holder].decided) {
                    Some(FileAct::Carry(FileEffect::Stage)) if half => world.staging = StagingState::Partial,
                    Some(FileAct::Carry(FileEffect::TidyUp)) if half => world.has_file = false,
                    _ if half => return None,
                    _ => {}
                }
                // What fsync confirmed lasts, but for disks that lie; by the end of a restore that was long ago.
                let can_spoil = world.staging == StagingState::Proven && world.journal.ended.is_none();
                if spoils && (!can_spoil || world.was_served) {
                    return None;
                }
                world.is_spoiled |= spoils;
                (world.holder, world.runners) = (None, Default::default());
            }
            FileAction::Abort => {
                match pending_restore(&last.volume()) {
                    PendingRestore::Staged | PendingRestore::Held => {}
                    PendingRestore::Nothing | PendingRestore::Exchanging => return None,
                }
                world.aborts -= 1;
                (world.has_file, world.has_failed, world.staging) = (false, false, StagingState::Absent);
            }
            FileAction::PutAgain => {
                world.stops -= 1;
                (world.has_file, world.is_served) = (true, false);
            }
        }
        Some(world)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("etcd keeps its data, old or new and whole", |_, world: &FileWorld| {
                world.breach.is_none()
            }),
            Property::always("it ends: etcd runs, or is held for a human", |model: &Self, world: &FileWorld| {
                let mut alone = world.clone();
                (alone.holder, alone.runners) = (None, Default::default());
                for _ in 0..30 {
                    match alone.runners[0].decided.take().or_else(|| model.decide(&alone, 0)) {
                        Some(FileAct::Start) => return !alone.has_file && !alone.has_failed,
                        Some(FileAct::Hold) => return alone.has_failed && alone.is_all(PlacedTree::Old),
                        Some(act) => alone.act(0, act),
                        None => return false,
                    }
                }
                false
            }),
            Property::sometimes("restored", |_, world: &FileWorld| world.was_served),
            Property::sometimes("taken back and held", |_, world: &FileWorld| world.has_failed && world.is_spoiled),
            Property::sometimes("put there again, and only tidied up", |_, world: &FileWorld| {
                world.was_served && world.is_served && world.stops == 0
            }),
        ]
    }
}

#[test]
fn a_restore_from_a_file_ends_with_the_old_data_or_the_new() {
    let checker = FileModel(None).checker().threads(2).spawn_bfs().join();
    println!("one master from a file: {} distinct states", checker.unique_state_count());
    checker.assert_properties();
}

#[test]
fn each_broken_variant_is_caught() {
    let kept = "etcd keeps its data, old or new and whole";
    for broken in
        [BrokenFileVariant::TakesNoLock, BrokenFileVariant::WritesNothingDown, BrokenFileVariant::BelievesTheDisk]
    {
        let checker =
            FileModel(Some(broken)).checker().finish_when(HasDiscoveries::AllOf([kept].into())).spawn_bfs().join();
        let path = checker.discovery(kept).unwrap_or_else(|| panic!("{broken:?} was not caught"));
        println!("{broken:?} is caught by {:?}", path.into_actions());
    }
}
