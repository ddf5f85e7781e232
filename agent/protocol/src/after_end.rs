//! After the end: what the others may still need from this node. Pure.

use crate::barrier;
use crate::learn_decision;
use crate::next_step::{NextStep, WaitReason};
use crate::observed::{DecisionInStore, Observed, OrderInStore, StoreView};
use lifeboat_crds::mark::Outcome;

/// Sees to it that the store says how it ended: the decision, and this node's marks. Only when both were read back is
/// nothing owed any more.
///
/// `Learned` and `Left` stand in the journal already, so no `Attempted` is needed before the write: a human who reads
/// this journal finds the same verdict in it.
pub(crate) fn finish(seen: &Observed<'_>, outcome: Outcome) -> NextStep {
    let StoreView::Answers(reading) = seen.store else { return NextStep::Wait(WaitReason::Owes) };
    let own = barrier::own_marks(reading.marks, seen.terms.seat);
    let shown = own.ended == Some(outcome) && (seen.journal.left.is_none() || own.left);
    match (reading.order, reading.decision) {
        (_, DecisionInStore::Made(verdict)) if verdict != outcome.verdict() => {
            NextStep::Wait(WaitReason::Contradiction)
        }
        (_, DecisionInStore::Made(_)) if shown => NextStep::Rest(outcome),
        (_, DecisionInStore::Made(_)) => NextStep::Wait(WaitReason::Owes),
        (_, DecisionInStore::Forged) => NextStep::Wait(WaitReason::ForgedDecision),
        (OrderInStore::Sealed, DecisionInStore::Absent) if seen.refused => NextStep::Wait(WaitReason::Owes),
        (OrderInStore::Sealed, DecisionInStore::Absent) => learn_decision::repeat(seen.journal, outcome.verdict()),
        (OrderInStore::Missing | OrderInStore::Other, DecisionInStore::Absent) => NextStep::Wait(WaitReason::Order),
    }
}
