//! Steps 7 to 10 after Commit: Hold, Release, Settle, Complete. Forward only; whatever fails is tried again. Pure.

use std::time::Duration;

use lifeboat_crds::journal::JournalRecord;
use lifeboat_crds::mark::Outcome;

use crate::fully_running;
use crate::fully_stopped;
use crate::next_step::{DataSide, Effect, NextStep, WaitReason};
use crate::observed::{EtcdState, Observed};
use crate::serve;

/// How long is waited for a control plane whose etcd serves the restored data. The kubelet waits up to five minutes
/// between two starts of a container that ends by itself.
pub(crate) const RESTORED_RUNS_WITHIN: Duration = Duration::from_secs(900);

pub(crate) fn release(seen: &Observed<'_>) -> NextStep {
    let (journal, host) = (seen.journal, &seen.host);
    // Kept until the end, also by an executor that was started again.
    if let Some(next) = fully_stopped::old_is_free(host).filter(|_| host.etcd == EtcdState::Full) {
        return next;
    }
    if journal.released {
        return complete(seen);
    }
    if !host.placed.is(DataSide::New) {
        return NextStep::Wait(WaitReason::Contradiction);
    }
    if seen.terms.hold_before_release && !journal.release_granted {
        return hold(seen);
    }
    if fully_running::is_whole(host) || journal.left_down.is_some() {
        return NextStep::Record(JournalRecord::Released);
    }
    match host.etcd {
        // A kubelet that is slow has all it needs: taken away again, it would begin anew.
        EtcdState::Stopped if host.given_back => NextStep::Wait(WaitReason::Whole),
        EtcdState::Full if host.given_back => fully_running::await_programs(seen, RESTORED_RUNS_WITHIN),
        EtcdState::Stopped | EtcdState::Alone | EtcdState::Full => fully_running::start_everything(host),
    }
}

/// The user restores volumes now: etcd answers here, no API server runs.
fn hold(seen: &Observed<'_>) -> NextStep {
    if seen.wishes.release {
        return NextStep::Record(JournalRecord::ReleaseGranted);
    }
    match seen.host.etcd {
        EtcdState::Alone => {
            fully_stopped::missing_beside_new(&seen.host).unwrap_or(NextStep::Wait(WaitReason::Release))
        }
        EtcdState::Stopped | EtcdState::Full => fully_stopped::next_stop_step(&seen.host)
            .unwrap_or(NextStep::Carry(Effect::StartAlone { clients: serve::clients(seen.terms) })),
    }
}

/// Everything ran once. What stops now is started by the kubelet, unless something holds it.
fn complete(seen: &Observed<'_>) -> NextStep {
    if !seen.journal.settled {
        let restarts = seen.terms.restart_kubelet && !seen.host.kubelet_restarted;
        return if restarts {
            NextStep::Carry(Effect::RestartKubelet)
        } else {
            NextStep::Record(JournalRecord::Settled)
        };
    }
    if fully_running::is_whole(&seen.host) || seen.journal.left_down.is_some() {
        NextStep::Record(JournalRecord::Ended {
            restore_id: seen.terms.restore_id.clone(),
            outcome: Outcome::Committed,
        })
    } else if seen.host.held {
        fully_running::start_everything(&seen.host)
    } else {
        NextStep::Wait(WaitReason::Whole)
    }
}
