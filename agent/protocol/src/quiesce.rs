//! Step 3, Quiesce: from here on the API is away. Pure.

use lifeboat_crds::journal::JournalRecord;

use crate::fully_stopped;
use crate::next_step::{NextStep, WaitReason};
use crate::observed::Observed;

/// Stops everything, then says durably which directories are about to be exchanged.
pub(crate) fn stop(seen: &Observed<'_>) -> NextStep {
    if let Some(next) = fully_stopped::next_stop_step(&seen.host) {
        return next;
    }
    match seen.host.inodes {
        Some(inodes) => NextStep::Record(JournalRecord::IntendPrepared { inodes }),
        // Old or new data vanished under the locks.
        None => NextStep::Wait(WaitReason::Contradiction),
    }
}
