//! After the end: what the others may still need from this node. Pure.

use crate::barrier;
use crate::learn_decision;
use crate::next::{NextStep, WaitReason};
use crate::observed::{DecisionSeen, Observed, OrderSeen, StoreView};
use lifeboat_crds::mark::Outcome;

/// Sees to it that the store says how it ended: the decision, and this node's marks. Only when both were read back is
/// nothing owed any more.
///
/// `Learned` and `Left` stand in the journal already, so no `Attempted` is needed before the write: a human who reads
/// this journal finds the same verdict in it.
pub(crate) fn finish(seen: &Observed<'_>, outcome: Outcome) -> NextStep {
    let StoreView::Answers(reading) = seen.store else { return NextStep::Wait(WaitReason::Owes) };
    let own = barrier::own(reading.marks, seen.terms.seat);
    let shown = own.ended == Some(outcome) && (seen.journal.left.is_none() || own.left);
    match (reading.order, reading.decision) {
        (_, DecisionSeen::Made(verdict)) if verdict != outcome.verdict() => NextStep::Wait(WaitReason::Contradiction),
        (_, DecisionSeen::Made(_)) if shown => NextStep::Rest(outcome),
        (_, DecisionSeen::Made(_)) => NextStep::Wait(WaitReason::Owes),
        (_, DecisionSeen::Forged) => NextStep::Wait(WaitReason::ForgedDecision),
        (OrderSeen::Sealed, DecisionSeen::Absent) if seen.refused => NextStep::Wait(WaitReason::Owes),
        (OrderSeen::Sealed, DecisionSeen::Absent) => learn_decision::repeat(seen.journal, outcome.verdict()),
        (OrderSeen::Missing | OrderSeen::Other, DecisionSeen::Absent) => NextStep::Wait(WaitReason::Order),
    }
}
