//! From IntendVerified until the decision is learnt: a Commit may exist, so this node neither goes back nor forward by
//! itself. It keeps its new etcd running, for those who may have read Commit. Pure.

use lifeboat_crds::journal::JournalRecord;
use lifeboat_crds::mark::{Reason, RestoreVerdict};

use crate::barrier;
use crate::fully_stopped;
use crate::give_up;
use crate::learn_decision::{self, KnownDecision};
use crate::next_step::{Effect, NextStep, WaitReason};
use crate::observed::{DecisionInStore, EtcdState, Observed, StoreReading, StoreView};
use crate::serve;

/// Learns the decision, or has one made. This node's own safety goes before both: whatever the store does, no API
/// server runs beside undecided data and nobody gets at the old.
pub(crate) fn await_decision(seen: &Observed<'_>) -> NextStep {
    if let Some(next) = next_safety_step(seen) {
        return next;
    }
    match learn_decision::known_decision(seen) {
        KnownDecision::Decided(verdict, from) => return learn_decision::learn(verdict, from),
        KnownDecision::Contradicts => return NextStep::Wait(WaitReason::Contradiction),
        KnownDecision::Nothing => {}
    }
    if let Some(next) = learn_decision::hand_over(seen) {
        return next;
    }
    let start = serve::run_alone(seen).filter(may_be_done);
    // An etcd that cannot be started is a reason to decide, not to try for ever.
    let just_failed = seen.failure.is_some_and(|failure| matches!(failure.effect, Effect::StartAlone { clients: _ }));
    if let Some(next) = start.clone().filter(|_| !just_failed) {
        return next;
    }
    match wanted(seen).filter(|_| !seen.refused) {
        Some((verdict, reason)) => attempt(seen, verdict, reason),
        None => start.unwrap_or_else(|| NextStep::Wait(reason_to_wait(seen))),
    }
}

/// What is missing on this node for undecided data to be left to itself.
pub(crate) fn next_safety_step(seen: &Observed<'_>) -> Option<NextStep> {
    match seen.host.etcd {
        EtcdState::Alone => fully_stopped::missing_beside_new(&seen.host),
        EtcdState::Stopped | EtcdState::Full => fully_stopped::next_stop_step(&seen.host),
    }
}

/// Where etcd cannot be started for want of the store, doubt is what the human must hear of.
fn may_be_done(next: &NextStep) -> bool {
    match next {
        NextStep::Record(_) | NextStep::Carry(_) | NextStep::Propose { verdict: _, reason: _ } | NextStep::Rest(_) => {
            true
        }
        NextStep::Wait(_) => false,
    }
}

/// The decision that this node would write now. A journal that a human holds must not change under their hands, so a
/// surrendered node writes none.
fn wanted(seen: &Observed<'_>) -> Option<(RestoreVerdict, Reason)> {
    let reading = learn_decision::undecided(seen)?;
    if seen.journal.surrendered {
        return None;
    }
    // One mind per node: flipping would leave both attempts in the journal, which no human could judge. Who attempted
    // Commit saw all Verified, and that stays true whatever is wished later; only a lost master that is back with the
    // old data is worse than a judgement that cannot be made.
    if let Some(reason) = seen.journal.attempted.rollback {
        return Some((RestoreVerdict::Rollback, reason));
    }
    if seen.journal.attempted.commit && !seen.lost_answers {
        return Some((RestoreVerdict::Commit, Reason::AllVerified));
    }
    let all_verified = barrier::not_verified(reading.marks, seen.terms.members).is_empty();
    let reasons = [
        (seen.wishes.cancel, Reason::Cancelled),
        (barrier::has_left(reading.marks), Reason::PeerLeft),
        (seen.lost_answers, Reason::LostMemberAnswers),
        (seen.failure.is_some_and(|failure| failure.permanent), Reason::StepFailed),
        (give_up::is_late(seen) && !all_verified, Reason::DeadlineExceeded),
    ];
    match reasons.into_iter().find_map(|(holds, reason)| holds.then_some(reason)) {
        Some(reason) => Some((RestoreVerdict::Rollback, reason)),
        None => all_verified.then_some((RestoreVerdict::Commit, Reason::AllVerified)),
    }
}

/// The attempt goes into the journal before the store hears of it: a write that errs may have landed.
fn attempt(seen: &Observed<'_>, verdict: RestoreVerdict, reason: Reason) -> NextStep {
    if seen.journal.attempted.of(verdict) {
        NextStep::Propose { verdict, reason }
    } else {
        NextStep::Record(JournalRecord::Attempted { verdict, reason })
    }
}

fn reason_to_wait(seen: &Observed<'_>) -> WaitReason {
    match seen.store {
        StoreView::Silent if seen.journal.surrendered => WaitReason::Hand,
        StoreView::Silent => WaitReason::Doubt,
        StoreView::Answers(StoreReading { order: _, decision: DecisionInStore::Forged, marks: _ }) => {
            WaitReason::ForgedDecision
        }
        StoreView::Answers(reading) => match learn_decision::undecided(seen) {
            None => WaitReason::Order,
            Some(_) if seen.journal.surrendered => WaitReason::Hand,
            Some(_) if seen.refused => WaitReason::Refused,
            Some(_) => WaitReason::Verified(barrier::not_verified(reading.marks, seen.terms.members)),
        },
    }
}
