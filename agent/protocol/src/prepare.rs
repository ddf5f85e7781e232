//! Step 4, Prepare: the new data takes the old one's place; and the barrier before any of it is started. Pure.

use lifeboat_crds::journal::JournalRecord;

use crate::barrier;
use crate::fully_stopped;
use crate::learn_decision;
use crate::next_step::{DataSide, Effect, ExchangedTree, NextStep, WaitReason};
use crate::observed::{Observed, PlacedTree, PlacedTrees};
use crate::stage::wait_for_store;

pub(crate) fn exchange(seen: &Observed<'_>) -> NextStep {
    if let Some(next) = fully_stopped::next_stop_step(&seen.host).or_else(|| place(seen.host.placed, DataSide::New)) {
        return next;
    }
    let Some(reading) = learn_decision::undecided(seen) else { return wait_for_store(seen) };
    let missing = barrier::not_prepared(reading.marks, seen.terms.members);
    if missing.is_empty() {
        NextStep::Record(JournalRecord::IntendServed)
    } else {
        NextStep::Wait(WaitReason::Prepared(missing))
    }
}

pub(crate) fn place(placed: PlacedTrees, side: DataSide) -> Option<NextStep> {
    misplaced(placed, side).map(|tree| NextStep::Carry(Effect::Exchange { tree, to: side }))
}

/// What is to be exchanged next for everything in place to be of `side`. Two directories are two exchanges; a crash
/// between them leaves a mixture, which nothing starts.
pub(crate) fn misplaced(placed: PlacedTrees, side: DataSide) -> Option<ExchangedTree> {
    let PlacedTrees { member, wal } = placed;
    let wanted = PlacedTree::from(side);
    if member != wanted {
        Some(ExchangedTree::Member)
    } else {
        wal.is_some_and(|wal| wal != wanted).then_some(ExchangedTree::Wal)
    }
}
