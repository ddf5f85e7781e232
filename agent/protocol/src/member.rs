//! The second machine: one member re-initialised from the quorum (docs/restore-protocol.md). Pure.
//!
//! The others keep serving throughout. Until the member is removed its old data can be started again; from the moment
//! it may have been removed, only forward: that data belongs to a member that is no more. And data that a new member
//! has started with is never taken from it: started again without it, it would have forgotten what it voted for.

mod journal_summary;
mod next_step;
mod observed;
mod preflight;

use std::time::Duration;

use lifeboat_crds::journal::MemberRecord;
use lifeboat_crds::mark::Outcome;
use lifeboat_crds::order::EtcdMemberId;

pub use journal_summary::MemberJournalSummary;
pub use next_step::{MemberEffect, MemberStep, MemberWait, QuorumRefusal};
pub use observed::{
    EtcdProcessState, MemberDirectoryState, MemberHostState, MemberLock, ObservedMemberRun, ObservedPeers,
    OwnMembership, PeerHealth,
};
use preflight::may_spare;
pub use preflight::{has_quorum, may_leave};

// The names of release 0.1.0.
#[doc(hidden)]
pub use self::{
    EtcdProcessState as MemberEtcd, MemberDirectoryState as PlacedMember, MemberHostState as MemberHost,
    MemberJournalSummary as MemberLedger, MemberLock as Lock, MemberStep as MemberNext,
    ObservedMemberRun as MemberSeen, ObservedPeers as ClusterSeen, OwnMembership as OwnEntry,
    PeerHealth as OtherMember,
};

/// etcd members that were just stopped may still have messages on their way.
pub const AFTER_STOP: Duration = Duration::from_secs(5);

/// How long a new member may take to follow the leader, or to hold what the others hold, before the lock is given back
/// and somebody is called. A gigabyte takes seconds.
pub const CATCH_UP: Duration = Duration::from_secs(30 * 60);

pub fn decide_member(seen: &ObservedMemberRun<'_>) -> MemberStep {
    let MemberJournalSummary { begun, stopping, removing, started, rejoined, ended } = seen.journal;
    match (ended, begun) {
        (Some(_), _) if seen.lock == MemberLock::Mine => MemberStep::Carry(MemberEffect::DropLock),
        (Some(outcome), _) => MemberStep::Rest(outcome),
        (None, None) => begin(seen),
        (None, Some(_)) if rejoined => end(Outcome::Committed),
        (None, Some(old)) if removing => rejoin(seen, old, started),
        (None, Some(old)) => prepare(seen, old, stopping),
    }
}

const fn end(outcome: Outcome) -> MemberStep {
    MemberStep::Record(MemberRecord::Ended { outcome })
}

/// The preflight without the lock, then again with it: what held before it was taken may not hold after.
fn begin(seen: &ObservedMemberRun<'_>) -> MemberStep {
    match (may_spare(seen), seen.lock) {
        (Err(_), MemberLock::Mine) => MemberStep::Carry(MemberEffect::DropLock),
        (Err(refusal), MemberLock::Free | MemberLock::Other) => MemberStep::Refuse(refusal),
        (Ok(_), MemberLock::Other) => MemberStep::Wait(MemberWait::Lock),
        (Ok(_), MemberLock::Free) => MemberStep::Carry(MemberEffect::TakeLock),
        (Ok(own), MemberLock::Mine) => {
            let old_member = match own {
                OwnMembership::Absent => None,
                OwnMembership::Listed { id, learner: _, leads: _ } => Some(id),
            };
            MemberStep::Record(MemberRecord::Begun { old_member })
        }
    }
}

/// Snapshot, leadership away, stop. Whatever goes wrong here is undone by starting the old data.
fn prepare(seen: &ObservedMemberRun<'_>, old: Option<EtcdMemberId>, stopping: bool) -> MemberStep {
    let own = match may_spare(seen) {
        Ok(own) => own,
        Err(_) => return give_up(seen, stopping),
    };
    match seen.lock {
        MemberLock::Free => return MemberStep::Carry(MemberEffect::TakeLock),
        MemberLock::Other => return give_up(seen, stopping),
        MemberLock::Mine => {}
    }
    if !seen.host.snapshot {
        return MemberStep::Carry(MemberEffect::TakeSnapshot);
    }
    let leads = match own {
        OwnMembership::Listed { id: _, learner: _, leads } => leads,
        OwnMembership::Absent => false,
    };
    match (seen.host.etcd, stopping) {
        _ if leads => MemberStep::Carry(MemberEffect::MoveLeader),
        (_, false) => MemberStep::Record(MemberRecord::IntendStopped),
        (EtcdProcessState::Runs, true) => MemberStep::Carry(MemberEffect::Stop),
        (EtcdProcessState::Stopped, true) if old.is_some() && seen.stopped_for < AFTER_STOP => {
            MemberStep::Wait(MemberWait::AfterStop)
        }
        (EtcdProcessState::Stopped, true) => MemberStep::Record(MemberRecord::IntendRemoved),
    }
}

fn give_up(seen: &ObservedMemberRun<'_>, stopping: bool) -> MemberStep {
    let is_unusable = seen.failed == Some(MemberEffect::StartOld);
    match (seen.host.etcd, seen.host.placed) {
        // The data that cannot be started is why this was begun; it is neither better nor worse than before.
        (EtcdProcessState::Stopped, _) if stopping && is_unusable && seen.cancel => end(Outcome::RolledBack),
        (EtcdProcessState::Stopped, _) if stopping && is_unusable => MemberStep::Wait(MemberWait::OldUnusable),
        // The member was not removed: its data is still its own.
        (EtcdProcessState::Stopped, MemberDirectoryState::Of(_) | MemberDirectoryState::Unreadable) if stopping => {
            MemberStep::Carry(MemberEffect::StartOld)
        }
        (EtcdProcessState::Stopped | EtcdProcessState::Runs, _) => end(Outcome::RolledBack),
    }
}

/// Remove, add, start, promote, compare: forward only, each step told from the member list and the disk, so that a
/// crash between any two finds its place again.
fn rejoin(seen: &ObservedMemberRun<'_>, old: Option<EtcdMemberId>, started: Option<EtcdMemberId>) -> MemberStep {
    let (own, others) = match seen.cluster {
        ObservedPeers::Answers { agree: true, own, others } => (own, others),
        ObservedPeers::Answers { agree: false, own: _, others: _ } | ObservedPeers::Silent => {
            return MemberStep::Wait(MemberWait::Quorum);
        }
    };
    match own {
        OwnMembership::Absent => {
            change_stopped(seen, has_quorum(others, false)).unwrap_or(MemberStep::Carry(MemberEffect::AddLearner))
        }
        OwnMembership::Listed { id, learner, leads: _ } if Some(id) == old || has_forgotten(seen.host, id, started) => {
            change_stopped(seen, may_leave(others, !learner)).unwrap_or(MemberStep::Carry(MemberEffect::Remove(id)))
        }
        OwnMembership::Listed { id, learner, leads: _ } => match start(seen.host, id, started) {
            Some(next) => next,
            None if started != Some(id) => keep(seen.host, id),
            None => join(seen, others, id, learner),
        },
    }
}

/// Whether this member has run, and its data is gone: it must become another member, not the same one without memory.
fn has_forgotten(host: MemberHostState, id: EtcdMemberId, started: Option<EtcdMemberId>) -> bool {
    started == Some(id) && host.placed == MemberDirectoryState::Nothing && host.etcd == EtcdProcessState::Stopped
}

/// What stands against a change of membership now: the lock and the health of the others are asked again before each.
fn change(seen: &ObservedMemberRun<'_>, health: Result<(), QuorumRefusal>) -> Option<MemberStep> {
    match seen.lock {
        MemberLock::Free => Some(MemberStep::Carry(MemberEffect::TakeLock)),
        MemberLock::Other => Some(MemberStep::Wait(MemberWait::Lock)),
        MemberLock::Mine => health.is_err().then_some(MemberStep::Wait(MemberWait::Quorum)),
    }
}

/// The same where etcd of this node must not run.
fn change_stopped(seen: &ObservedMemberRun<'_>, health: Result<(), QuorumRefusal>) -> Option<MemberStep> {
    match seen.host.etcd {
        EtcdProcessState::Runs => Some(MemberStep::Carry(MemberEffect::Stop)),
        EtcdProcessState::Stopped => change(seen, health),
    }
}

/// What is still to be done for etcd to run as the new member; `None` when it does.
fn start(host: MemberHostState, id: EtcdMemberId, started: Option<EtcdMemberId>) -> Option<MemberStep> {
    let MemberHostState { etcd, placed, manifest_joins, snapshot: _, hash_equal: _ } = host;
    let is_its_own = placed == MemberDirectoryState::Of(id);
    match (placed, etcd) {
        (MemberDirectoryState::Unreadable, EtcdProcessState::Stopped) if started == Some(id) => {
            Some(MemberStep::Wait(MemberWait::Unreadable))
        }
        (MemberDirectoryState::Of(_) | MemberDirectoryState::Unreadable, EtcdProcessState::Stopped) if !is_its_own => {
            Some(MemberStep::Carry(MemberEffect::MoveAside))
        }
        // Of a member that is no more.
        (MemberDirectoryState::Of(_), EtcdProcessState::Runs) if !is_its_own => {
            Some(MemberStep::Carry(MemberEffect::Stop))
        }
        (_, EtcdProcessState::Stopped) if !manifest_joins => Some(MemberStep::Carry(MemberEffect::WriteManifest)),
        (_, EtcdProcessState::Stopped) => Some(MemberStep::Carry(MemberEffect::Start)),
        (_, EtcdProcessState::Runs) => None,
    }
}

/// The new member has data of its own as soon as etcd has written its WAL. A learner does not vote, so until it is
/// known to have some nothing is lost with it.
fn keep(host: MemberHostState, id: EtcdMemberId) -> MemberStep {
    if host.placed == MemberDirectoryState::Of(id) {
        MemberStep::Record(MemberRecord::Started { member: id })
    } else {
        MemberStep::Wait(MemberWait::CatchUp)
    }
}

/// The new member runs: a voter when it has caught up, done when it holds what the others hold.
fn join(seen: &ObservedMemberRun<'_>, others: &[PeerHealth], id: EtcdMemberId, learner: bool) -> MemberStep {
    let is_late = seen.joining_for >= CATCH_UP;
    match (learner, seen.host.hash_equal) {
        (false, Some(true)) => MemberStep::Record(MemberRecord::Rejoined),
        // Somebody is called; until they come nobody else waits for this lock.
        (_, _) if is_late && seen.lock == MemberLock::Mine => MemberStep::Carry(MemberEffect::DropLock),
        (true, _) if is_late => MemberStep::Wait(MemberWait::Behind),
        (true, _) => change(seen, has_quorum(others, true)).unwrap_or(MemberStep::Carry(MemberEffect::Promote(id))),
        (false, None) if is_late => MemberStep::Wait(MemberWait::Behind),
        (false, None) => MemberStep::Wait(MemberWait::CatchUp),
        (false, Some(false)) => MemberStep::Wait(MemberWait::HashDiffers),
    }
}

#[cfg(test)]
#[path = "member_tests.rs"]
mod tests;
