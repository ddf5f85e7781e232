//! Before IntendVerified: a node that is not Verified knows that no Commit can exist, so it may give up by itself, with
//! or without the store. Pure.

use lifeboat_crds::journal::JournalRecord;
use lifeboat_crds::mark::{Reason, RestoreVerdict};
use lifeboat_crds::order::OrderedSafety;

use crate::barrier;
use crate::journal_summary::ProtocolPhase;
use crate::learn_decision::{self, KnownDecision};
use crate::next_step::{Effect, NextStep, WaitReason};
use crate::observed::{FailedEffect, Observed, StoreView};

/// The step, unless there is a decision to learn or a reason to leave.
pub(crate) fn leave_or(seen: &Observed<'_>, step: fn(&Observed<'_>) -> NextStep) -> NextStep {
    match learn_decision::known_decision(seen) {
        KnownDecision::Decided(RestoreVerdict::Rollback, from) => {
            return learn_decision::learn(RestoreVerdict::Rollback, from);
        }
        // A Commit needs this node's own mark Verified, which it never wrote.
        KnownDecision::Decided(RestoreVerdict::Commit, _) | KnownDecision::Contradicts => {
            return NextStep::Wait(WaitReason::Contradiction);
        }
        KnownDecision::Nothing => {}
    }
    if let Some(next) = learn_decision::hand_over(seen) {
        return next;
    }
    match reason_to_leave(seen) {
        Some(reason) => NextStep::Record(JournalRecord::Left { reason }),
        None => step(seen),
    }
}

fn reason_to_leave(seen: &Observed<'_>) -> Option<Reason> {
    let peer_left = match seen.store {
        StoreView::Answers(reading) => barrier::has_left(reading.marks),
        StoreView::Silent => false,
    };
    let reasons = [
        (seen.wishes.cancel, Reason::Cancelled),
        (peer_left, Reason::PeerLeft),
        (seen.lost_answers, Reason::LostMemberAnswers),
        (has_failed(seen), Reason::StepFailed),
        (is_late(seen), Reason::DeadlineExceeded),
    ];
    reasons.into_iter().find_map(|(holds, reason)| holds.then_some(reason))
}

fn has_failed(seen: &Observed<'_>) -> bool {
    let Some(FailedEffect { effect, permanent }) = seen.failure else { return false };
    // A safety backup of best effort may fail; `stage::gather` says so and goes on.
    let may_fail = effect == Effect::TakeSafetyBackup && seen.terms.safety == Some(OrderedSafety::BestEffort);
    permanent && !may_fail
}

/// Whether the deadline of the present step is over, in elapsed time.
pub(crate) fn is_late(seen: &Observed<'_>) -> bool {
    let since_stop = seen.journal.quiesced_at.map_or(seen.elapsed, |at| seen.elapsed.saturating_sub(at));
    match seen.journal.phase() {
        ProtocolPhase::Staging | ProtocolPhase::Gathering => seen.elapsed > seen.terms.stage,
        ProtocolPhase::Stopping | ProtocolPhase::Exchanging => since_stop > seen.terms.prepare.min(seen.terms.outage),
        ProtocolPhase::Serving | ProtocolPhase::InDoubt => since_stop > seen.terms.outage,
        ProtocolPhase::Leaving | ProtocolPhase::Obeying(_) | ProtocolPhase::Over(_) => false,
    }
}
