//! Steps 1 and 2, while the old etcd still serves: the new data onto this disk, the safety backup, and the barrier
//! before anything is stopped. Pure.

use lifeboat_crds::journal::JournalRecord;
use lifeboat_crds::order::OrderedSafety;

use crate::barrier;
use crate::learn_decision;
use crate::next_step::{Effect, NextStep, WaitReason};
use crate::observed::{DecisionInStore, Observed, StagingState, StoreView};

pub(crate) fn stage(seen: &Observed<'_>) -> NextStep {
    match seen.host.staging {
        StagingState::Absent | StagingState::Partial => NextStep::Carry(Effect::Stage),
        StagingState::Proven => NextStep::Record(JournalRecord::Staged),
    }
}

/// Safety, and the barrier: nobody stops before all have everything they need on their own disk.
pub(crate) fn gather(seen: &Observed<'_>) -> NextStep {
    match seen.host.staging {
        StagingState::Absent | StagingState::Partial => return NextStep::Carry(Effect::Stage),
        StagingState::Proven => {}
    }
    let Some(reading) = learn_decision::undecided(seen) else { return wait_for_store(seen) };
    let missing = barrier::not_staged(reading.marks, seen.terms.members);
    if !missing.is_empty() {
        return NextStep::Wait(WaitReason::Staged(missing));
    }
    match (seen.terms.safety, seen.journal.safety) {
        (Some(wanted), None) => take_safety(seen, wanted),
        (Some(_), Some(_)) | (None, _) if !barrier::is_safe(reading.marks) => NextStep::Wait(WaitReason::Safety),
        (Some(_), Some(_)) | (None, _) if !seen.host.manifests_saved => NextStep::Carry(Effect::SaveManifests),
        (Some(_), Some(_)) | (None, _) => NextStep::Record(JournalRecord::IntendQuiesced),
    }
}

fn take_safety(seen: &Observed<'_>, wanted: OrderedSafety) -> NextStep {
    let failed = seen.failure.is_some_and(|failure| failure.effect == Effect::TakeSafetyBackup);
    match (wanted, seen.host.safety_taken) {
        (OrderedSafety::Required | OrderedSafety::BestEffort, true) => {
            NextStep::Record(JournalRecord::Safety { taken: true })
        }
        (OrderedSafety::Skipped, _) => NextStep::Record(JournalRecord::Safety { taken: false }),
        (OrderedSafety::BestEffort, false) if failed => NextStep::Record(JournalRecord::Safety { taken: false }),
        (OrderedSafety::Required | OrderedSafety::BestEffort, false) => NextStep::Carry(Effect::TakeSafetyBackup),
    }
}

pub(crate) fn wait_for_store(seen: &Observed<'_>) -> NextStep {
    match seen.store {
        StoreView::Silent => NextStep::Wait(WaitReason::Store),
        StoreView::Answers(reading) => match reading.decision {
            DecisionInStore::Forged => NextStep::Wait(WaitReason::ForgedDecision),
            DecisionInStore::Absent | DecisionInStore::Made(_) => NextStep::Wait(WaitReason::Order),
        },
    }
}
