//! Rollback, decided or by itself: the old data back in place byte for byte, everything started, nothing left over.
//! Pure; needs no store.

use std::time::Duration;

use lifeboat_crds::journal::JournalRecord;
use lifeboat_crds::mark::Outcome;

use crate::fully_running;
use crate::fully_stopped;
use crate::next_step::{DataSide, Effect, NextStep, WaitReason};
use crate::observed::{Observed, StagingState};
use crate::prepare;

/// How long is waited for everything to run on the old data. That may be what is broken: who restores because of it
/// must be able to try again.
pub(crate) const OLD_RUNS_WITHIN: Duration = Duration::from_secs(120);

pub(crate) fn put_back(seen: &Observed<'_>) -> NextStep {
    let host = &seen.host;
    if !host.placed.is(DataSide::Old) {
        let back = fully_stopped::next_stop_step(host).or_else(|| prepare::place(host.placed, DataSide::Old));
        return back.unwrap_or(NextStep::Wait(WaitReason::Contradiction));
    }
    // A node that never stopped anything has nothing to start.
    let was_stopped = seen.journal.quiesced_at.is_some();
    if let Some(next) = start_again(seen).filter(|_| was_stopped) {
        return next;
    }
    match host.staging {
        StagingState::Partial | StagingState::Proven => NextStep::Carry(Effect::DiscardStaging),
        StagingState::Absent => NextStep::Record(JournalRecord::Ended {
            restore_id: seen.terms.restore_id.clone(),
            outcome: Outcome::RolledBack,
        }),
    }
}

/// What is to be done for everything to run again, or to be seen not to; `None` when that is so.
fn start_again(seen: &Observed<'_>) -> Option<NextStep> {
    let (host, journal) = (&seen.host, seen.journal);
    if journal.no_old_data {
        // On the master that `kubeadm init` made, an empty directory becomes an empty cluster, and the API server shows
        // it.
        return fully_stopped::next_stop_step(host);
    }
    if fully_running::is_whole(host) || journal.left_down.is_some() {
        return None;
    }
    if !host.given_back {
        return Some(fully_running::start_everything(host));
    }
    Some(fully_running::await_programs(seen, OLD_RUNS_WITHIN))
}
