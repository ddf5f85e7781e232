//! Learning the decision: from the store, which counts, or from a human where the store does not say; and making sure
//! that the store goes on saying it. Pure.

use lifeboat_crds::journal::{DecisionSource, JournalRecord};
use lifeboat_crds::mark::{Reason, RestoreVerdict};

use crate::barrier::{self, MarkedDecision};
use crate::journal_summary::JournalSummary;
use crate::manual_decision::ManualVerdictContent;
use crate::next_step::{NextStep, WaitReason};
use crate::observed::{DecisionInStore, Observed, OrderInStore, StoreReading, StoreView};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum KnownDecision {
    Nothing,
    Decided(RestoreVerdict, DecisionSource),
    Contradicts,
}

/// The decision this node can learn now. The store goes first: what lies there is what the others read. Where it lost
/// `decision.json`, members that learnt it or ended by it still say so.
pub(crate) fn known_decision(seen: &Observed<'_>) -> KnownDecision {
    let told = match seen.store {
        StoreView::Answers(StoreReading { order: _, decision: DecisionInStore::Made(verdict), marks }) => {
            if barrier::has_ended_by(marks, verdict.other()) {
                MarkedDecision::Both
            } else {
                MarkedDecision::One(verdict)
            }
        }
        StoreView::Answers(StoreReading {
            order: _,
            decision: DecisionInStore::Absent | DecisionInStore::Forged,
            marks,
        }) => barrier::decision_in_marks(marks),
        StoreView::Silent => MarkedDecision::Nothing,
    };
    match told {
        MarkedDecision::One(verdict) => KnownDecision::Decided(verdict, DecisionSource::Store),
        MarkedDecision::Both => KnownDecision::Contradicts,
        MarkedDecision::Nothing => by_hand(seen),
    }
}

/// An authentic decision is one wherever it is read. A judgement counts only where this journal was among those judged,
/// that is, was surrendered and stands still since; and where it does not deny what this journal says.
fn by_hand(seen: &Observed<'_>) -> KnownDecision {
    let (surrendered, attempted_commit) = (seen.journal.surrendered, seen.journal.attempted.commit);
    match seen.wishes.hand.map(|word| word.0) {
        Some(ManualVerdictContent::Proven(verdict)) => KnownDecision::Decided(verdict, DecisionSource::Hand),
        Some(ManualVerdictContent::Judged(RestoreVerdict::Rollback)) if surrendered && attempted_commit => {
            KnownDecision::Contradicts
        }
        Some(ManualVerdictContent::Judged(verdict)) if surrendered => {
            KnownDecision::Decided(verdict, DecisionSource::Hand)
        }
        Some(ManualVerdictContent::Judged(_) | ManualVerdictContent::Resume) | None => KnownDecision::Nothing,
    }
}

pub(crate) fn learn(verdict: RestoreVerdict, from: DecisionSource) -> NextStep {
    NextStep::Record(JournalRecord::Learned { verdict, from })
}

/// Between learning a decision and carrying it out: until the store holds both the decision and this node's word that
/// it learnt it. From then on the loss of either leaves the other, and nobody can have the opposite decided. Where the
/// store is silent or takes no write, what was learnt is carried out as it is.
pub(crate) fn confirm(seen: &Observed<'_>, verdict: RestoreVerdict) -> NextStep {
    let StoreView::Answers(reading) = seen.store else { return NextStep::Record(JournalRecord::IntendObeyed) };
    let is_shown = barrier::own_marks(reading.marks, seen.terms.seat).learned == Some(verdict);
    match (reading.order, reading.decision) {
        // A human's word, or a decision that was lost before anybody carried it out: what lies in the store counts.
        (_, DecisionInStore::Made(other)) if other != verdict => learn(other, DecisionSource::Store),
        _ if seen.refused => NextStep::Record(JournalRecord::IntendObeyed),
        (OrderInStore::Sealed, DecisionInStore::Absent) => repeat(seen.journal, verdict),
        // Nobody can decide while the order is away or something else lies in the decision's place.
        (_, DecisionInStore::Made(_) | DecisionInStore::Forged) | (OrderInStore::Missing | OrderInStore::Other, _)
            if is_shown =>
        {
            NextStep::Record(JournalRecord::IntendObeyed)
        }
        (_, DecisionInStore::Made(_) | DecisionInStore::Forged) | (OrderInStore::Missing | OrderInStore::Other, _) => {
            NextStep::Wait(WaitReason::Shown)
        }
    }
}

pub(crate) fn repeat(journal: &JournalSummary, verdict: RestoreVerdict) -> NextStep {
    let reason = match (journal.learned, journal.left) {
        (Some((_, DecisionSource::Hand)), _) => Reason::ByHand,
        (Some((_, DecisionSource::Store)), _) => Reason::DecidedBefore,
        (None, Some(reason)) => reason,
        (None, None) => Reason::DecidedBefore,
    };
    NextStep::Propose { verdict, reason }
}

/// The store, where it was read just now to hold the sealed order and no decision: only then may a node go forward, or
/// write a decision.
pub(crate) fn undecided<'a>(seen: &Observed<'a>) -> Option<StoreReading<'a>> {
    match seen.store {
        StoreView::Answers(reading) => match (reading.order, reading.decision) {
            (OrderInStore::Sealed, DecisionInStore::Absent) => Some(reading),
            (OrderInStore::Sealed, DecisionInStore::Made(_) | DecisionInStore::Forged)
            | (OrderInStore::Missing | OrderInStore::Other, _) => None,
        },
        StoreView::Silent => None,
    }
}

/// What a human asks of this journal: to hand it over, or to take it back.
pub(crate) fn hand_over(seen: &Observed<'_>) -> Option<NextStep> {
    let resume = match seen.wishes.hand.map(|word| word.0) {
        Some(ManualVerdictContent::Resume) => true,
        Some(ManualVerdictContent::Proven(_) | ManualVerdictContent::Judged(_)) | None => false,
    };
    match (seen.journal.surrendered, resume, seen.wishes.surrender) {
        (true, true, _) => Some(NextStep::Record(JournalRecord::Resumed)),
        (false, false, true) => Some(NextStep::Record(JournalRecord::Surrendered)),
        (true, false, _) | (false, true, _) | (false, false, false) => None,
    }
}
