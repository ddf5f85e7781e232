//! A whole node: everything runs as it was configured, and nothing holds it. A restore ends only there. Pure.

use std::time::Duration;

use lifeboat_crds::journal::{JournalRecord, StoppedProgram};

use crate::fully_stopped;
use crate::next_step::{DataSide, Effect, NextStep, WaitReason};
use crate::observed::{ControlPlane, EtcdState, HostState, Observed};

/// Whether everything runs and nothing is held. A process that still drains is not one that was started.
pub(crate) const fn is_whole(host: &HostState) -> bool {
    matches!((host.control_plane, host.etcd, host.held), (ControlPlane::All, EtcdState::Full, false))
}

pub(crate) fn is_waited_for(seen: &Observed<'_>, within: Duration) -> bool {
    seen.journal.given_back_at.is_some_and(|at| seen.elapsed.saturating_sub(at) <= within)
}

/// Once the kubelet has every manifest again: waits `within` for everything to run, then records what does not. That
/// may be for a reason that no restore mends, such as an image that cannot be pulled.
pub(crate) fn await_programs(seen: &Observed<'_>, within: Duration) -> NextStep {
    if seen.journal.given_back_at.is_none() {
        return NextStep::Record(JournalRecord::GivenBack);
    }
    if is_waited_for(seen, within) {
        return NextStep::Wait(WaitReason::Whole);
    }
    let program = if seen.host.etcd == EtcdState::Full { StoppedProgram::ControlPlane } else { StoppedProgram::Etcd };
    NextStep::Record(JournalRecord::LeftDown { program })
}

/// The next thing to do for everything to run on what lies in place. Nothing is started before it is quiet.
pub(crate) fn start_everything(host: &HostState) -> NextStep {
    let is_new = host.placed.is(DataSide::New);
    let before = match host.etcd {
        EtcdState::Alone if is_new => fully_stopped::missing_beside_new(host),
        EtcdState::Stopped | EtcdState::Alone => fully_stopped::next_stop_step(host),
        EtcdState::Full if is_new => fully_stopped::old_is_free(host),
        EtcdState::Full => None,
    };
    before.unwrap_or(NextStep::Carry(Effect::StartAll))
}
