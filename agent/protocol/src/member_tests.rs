use super::*;

const HEALTHY: PeerHealth = PeerHealth { healthy: true, learner: false, started: true };
const SICK: PeerHealth = PeerHealth { healthy: false, ..HEALTHY };
const OLD: EtcdMemberId = EtcdMemberId(1);
const NEW: EtcdMemberId = EtcdMemberId(2);
const HOST: MemberHostState = MemberHostState {
    etcd: EtcdProcessState::Runs,
    placed: MemberDirectoryState::Of(OLD),
    manifest_joins: false,
    snapshot: true,
    hash_equal: None,
};

fn listed(id: EtcdMemberId, learner: bool) -> OwnMembership {
    OwnMembership::Listed { id, learner, leads: false }
}

fn seen(
    journal: MemberJournalSummary,
    own: OwnMembership,
    others: &[PeerHealth],
    host: MemberHostState,
) -> ObservedMemberRun<'_> {
    ObservedMemberRun {
        journal,
        cluster: ObservedPeers::Answers { agree: true, own, others },
        lock: MemberLock::Mine,
        host,
        stopped_for: AFTER_STOP,
        joining_for: Duration::ZERO,
        failed: None,
        cancel: false,
    }
}

fn journal(records: &[MemberRecord]) -> MemberJournalSummary {
    records.iter().fold(MemberJournalSummary::default(), |ledger, record| ledger.with(*record))
}

fn removing() -> MemberJournalSummary {
    let begun = MemberRecord::Begun { old_member: Some(OLD) };
    journal(&[begun, MemberRecord::IntendStopped, MemberRecord::IntendRemoved])
}

#[test]
fn refusals_name_the_arithmetic() {
    let refused = |own, others: &[PeerHealth]| {
        let seen =
            ObservedMemberRun { lock: MemberLock::Free, ..seen(MemberJournalSummary::default(), own, others, HOST) };
        match decide_member(&seen) {
            MemberStep::Refuse(refusal) => refusal.to_string(),
            other => panic!("{other:?}"),
        }
    };
    let own = listed(OLD, false);
    let words = refused(own, &[HEALTHY, SICK]);
    assert_eq!(words, "1 of the 2 other voting members are healthy, but 2 are needed for quorum in a cluster of 3");
    assert!(refused(own, &[HEALTHY]).contains("a cluster of one or two members always loses quorum"));
    assert!(refused(own, &[]).contains("a cluster of one or two members always loses quorum"));
    assert!(refused(own, &[HEALTHY, HEALTHY, SICK, SICK]).contains("3 are needed for quorum in a cluster of 5"));
    assert!(
        refused(own, &[HEALTHY, HEALTHY, PeerHealth { learner: true, ..HEALTHY }])
            .contains("one membership change at a time")
    );
    assert!(refused(own, &[HEALTHY, PeerHealth { started: false, ..HEALTHY }]).contains("never started"));
    let silent = ObservedMemberRun {
        cluster: ObservedPeers::Silent,
        lock: MemberLock::Free,
        ..seen(MemberJournalSummary::default(), own, &[], HOST)
    };
    assert_eq!(decide_member(&silent), MemberStep::Refuse(QuorumRefusal::Silent));
}

#[test]
fn a_member_leaves_only_while_all_others_are_there_to_take_it_back() {
    let others = [HEALTHY, HEALTHY, HEALTHY, SICK];
    let seen = |journal, own, host| ObservedMemberRun { lock: MemberLock::Free, ..seen(journal, own, &others, host) };
    let refused = decide_member(&seen(MemberJournalSummary::default(), listed(OLD, false), HOST));
    assert_eq!(refused, MemberStep::Refuse(QuorumRefusal::NotAll { others: 4, healthy: 3 }));
    let stopped = MemberHostState { etcd: EtcdProcessState::Stopped, ..HOST };
    let with_lock =
        |own| decide_member(&ObservedMemberRun { lock: MemberLock::Mine, ..seen(removing(), own, stopped) });
    assert_eq!(with_lock(listed(OLD, false)), MemberStep::Wait(MemberWait::Quorum));
    // Removed already, it comes back as soon as etcd takes it.
    assert_eq!(with_lock(OwnMembership::Absent), MemberStep::Carry(MemberEffect::AddLearner));
}

#[test]
fn health_that_changed_while_the_lock_was_taken_gives_the_lock_back() {
    let others = [HEALTHY, SICK];
    let with_lock = seen(MemberJournalSummary::default(), listed(OLD, false), &others, HOST);
    assert_eq!(decide_member(&with_lock), MemberStep::Carry(MemberEffect::DropLock));
}

#[test]
fn before_the_removal_trouble_starts_the_old_data_again_and_after_it_never() {
    let stopped = MemberHostState { etcd: EtcdProcessState::Stopped, ..HOST };
    let others = [HEALTHY, SICK];
    let stopping = journal(&[MemberRecord::Begun { old_member: Some(OLD) }, MemberRecord::IntendStopped]);
    let before = seen(stopping, listed(OLD, false), &others, stopped);
    assert_eq!(decide_member(&before), MemberStep::Carry(MemberEffect::StartOld));
    let ended = MemberRecord::Ended { outcome: Outcome::RolledBack };
    assert_eq!(decide_member(&seen(stopping, listed(OLD, false), &others, HOST)), MemberStep::Record(ended));
    let after = seen(removing(), listed(OLD, false), &others, stopped);
    assert_eq!(decide_member(&after), MemberStep::Wait(MemberWait::Quorum));
}

#[test]
fn a_crash_between_any_two_steps_finds_its_place_again() {
    let stopped = MemberHostState { etcd: EtcdProcessState::Stopped, ..HOST };
    let aside = MemberHostState { placed: MemberDirectoryState::Nothing, ..stopped };
    let ready = MemberHostState { manifest_joins: true, ..aside };
    let runs = MemberHostState { etcd: EtcdProcessState::Runs, placed: MemberDirectoryState::Of(NEW), ..ready };
    let others = [HEALTHY, HEALTHY];
    let next = |own, host| decide_member(&seen(removing(), own, &others, host));
    assert_eq!(next(listed(OLD, false), stopped), MemberStep::Carry(MemberEffect::Remove(OLD)));
    assert_eq!(next(OwnMembership::Absent, stopped), MemberStep::Carry(MemberEffect::AddLearner));
    // Added, not started: the list has an unstarted member, its own, and it goes on.
    assert_eq!(next(listed(NEW, true), stopped), MemberStep::Carry(MemberEffect::MoveAside));
    assert_eq!(next(listed(NEW, true), aside), MemberStep::Carry(MemberEffect::WriteManifest));
    assert_eq!(next(listed(NEW, true), ready), MemberStep::Carry(MemberEffect::Start));
    let starts = MemberHostState { placed: MemberDirectoryState::Nothing, ..runs };
    assert_eq!(next(listed(NEW, true), starts), MemberStep::Wait(MemberWait::CatchUp), "no WAL yet");
    let started = MemberRecord::Started { member: NEW };
    assert_eq!(next(listed(NEW, true), runs), MemberStep::Record(started));
    let next = |own, host| decide_member(&seen(removing().with(started), own, &others, host));
    let new = MemberHostState { placed: MemberDirectoryState::Of(NEW), ..ready };
    assert_eq!(next(listed(NEW, true), new), MemberStep::Carry(MemberEffect::Start));
    assert_eq!(next(listed(NEW, true), runs), MemberStep::Carry(MemberEffect::Promote(NEW)));
    assert_eq!(next(listed(NEW, false), runs), MemberStep::Wait(MemberWait::CatchUp));
    let differs = MemberHostState { hash_equal: Some(false), ..runs };
    assert_eq!(next(listed(NEW, false), differs), MemberStep::Wait(MemberWait::HashDiffers));
    let equal = MemberHostState { hash_equal: Some(true), ..runs };
    assert_eq!(next(listed(NEW, false), equal), MemberStep::Record(MemberRecord::Rejoined));
}

#[test]
fn data_that_a_new_member_started_with_is_never_taken_from_it() {
    let others = [HEALTHY, HEALTHY];
    let ledger = removing().with(MemberRecord::Started { member: NEW });
    let host = MemberHostState {
        etcd: EtcdProcessState::Stopped,
        placed: MemberDirectoryState::Of(NEW),
        manifest_joins: true,
        ..HOST
    };
    let next = |learner, host| decide_member(&seen(ledger, listed(NEW, learner), &others, host));
    for learner in [true, false] {
        assert_eq!(next(learner, host), MemberStep::Carry(MemberEffect::Start), "its data is its memory");
        // Gone, the member has forgotten what it voted for: it is removed and another one added.
        let gone = MemberHostState { placed: MemberDirectoryState::Nothing, ..host };
        assert_eq!(next(learner, gone), MemberStep::Carry(MemberEffect::Remove(NEW)));
        let unreadable = MemberHostState { placed: MemberDirectoryState::Unreadable, ..host };
        assert_eq!(next(learner, unreadable), MemberStep::Wait(MemberWait::Unreadable));
    }
    // Never started: what lies there, readable or not, is another's.
    for placed in [MemberDirectoryState::Of(OLD), MemberDirectoryState::Unreadable] {
        let host = MemberHostState { placed, ..host };
        let next = decide_member(&seen(removing(), listed(NEW, true), &others, host));
        assert_eq!(next, MemberStep::Carry(MemberEffect::MoveAside));
    }
}

#[test]
fn a_promotion_asks_for_lock_and_health_as_every_change_of_membership() {
    let ledger = removing().with(MemberRecord::Started { member: NEW });
    let host = MemberHostState { placed: MemberDirectoryState::Of(NEW), manifest_joins: true, ..HOST };
    let sick = [HEALTHY, SICK];
    let next =
        |lock, others| decide_member(&ObservedMemberRun { lock, ..seen(ledger, listed(NEW, true), others, host) });
    assert_eq!(next(MemberLock::Mine, &sick), MemberStep::Wait(MemberWait::Quorum));
    assert_eq!(next(MemberLock::Free, &[HEALTHY, HEALTHY]), MemberStep::Carry(MemberEffect::TakeLock));
    assert_eq!(next(MemberLock::Other, &[HEALTHY, HEALTHY]), MemberStep::Wait(MemberWait::Lock));
    assert_eq!(next(MemberLock::Mine, &[HEALTHY, HEALTHY]), MemberStep::Carry(MemberEffect::Promote(NEW)));
}

#[test]
fn a_member_that_does_not_catch_up_gives_the_lock_back_and_calls_for_help() {
    let ledger = removing().with(MemberRecord::Started { member: NEW });
    let host = MemberHostState { placed: MemberDirectoryState::Of(NEW), manifest_joins: true, ..HOST };
    let others = [HEALTHY, HEALTHY];
    let differs = MemberHostState { hash_equal: Some(false), ..host };
    for (learner, host, wait) in
        [(true, host, MemberWait::Behind), (false, host, MemberWait::Behind), (false, differs, MemberWait::HashDiffers)]
    {
        let late = ObservedMemberRun { joining_for: CATCH_UP, ..seen(ledger, listed(NEW, learner), &others, host) };
        assert_eq!(decide_member(&late), MemberStep::Carry(MemberEffect::DropLock));
        assert_eq!(decide_member(&ObservedMemberRun { lock: MemberLock::Free, ..late }), MemberStep::Wait(wait));
    }
}

#[test]
fn old_data_that_cannot_be_started_is_not_tried_for_ever() {
    let stopped = MemberHostState { etcd: EtcdProcessState::Stopped, ..HOST };
    let stopping = journal(&[MemberRecord::Begun { old_member: Some(OLD) }, MemberRecord::IntendStopped]);
    let failed = Some(MemberEffect::StartOld);
    let (sick, well) = ([HEALTHY, SICK], [HEALTHY, HEALTHY]);
    let failed_among = |others| ObservedMemberRun { failed, ..seen(stopping, listed(OLD, false), others, stopped) };
    assert_eq!(decide_member(&failed_among(&sick)), MemberStep::Wait(MemberWait::OldUnusable));
    let on = decide_member(&failed_among(&well));
    assert_eq!(on, MemberStep::Record(MemberRecord::IntendRemoved), "it goes on when the others are healthy");
    let ended = MemberStep::Record(MemberRecord::Ended { outcome: Outcome::RolledBack });
    assert_eq!(decide_member(&ObservedMemberRun { cancel: true, ..failed_among(&sick) }), ended);
}

#[test]
fn removal_and_addition_need_the_lock_and_a_stopped_etcd() {
    let others = [HEALTHY, HEALTHY];
    let stopped = MemberHostState { etcd: EtcdProcessState::Stopped, ..HOST };
    let lock = |lock, own, host| decide_member(&ObservedMemberRun { lock, ..seen(removing(), own, &others, host) });
    for own in [listed(OLD, false), OwnMembership::Absent] {
        assert_eq!(lock(MemberLock::Free, own, stopped), MemberStep::Carry(MemberEffect::TakeLock));
        assert_eq!(lock(MemberLock::Other, own, stopped), MemberStep::Wait(MemberWait::Lock));
        assert_eq!(lock(MemberLock::Mine, own, HOST), MemberStep::Carry(MemberEffect::Stop));
    }
}

#[test]
fn a_lost_master_that_comes_back_wiped_only_needs_the_add() {
    let others = [HEALTHY, HEALTHY];
    let host = MemberHostState { etcd: EtcdProcessState::Stopped, placed: MemberDirectoryState::Nothing, ..HOST };
    let begun = decide_member(&seen(MemberJournalSummary::default(), OwnMembership::Absent, &others, host));
    assert_eq!(begun, MemberStep::Record(MemberRecord::Begun { old_member: None }));
    let ready =
        journal(&[MemberRecord::Begun { old_member: None }, MemberRecord::IntendStopped, MemberRecord::IntendRemoved]);
    let next = decide_member(&seen(ready, OwnMembership::Absent, &others, host));
    assert_eq!(next, MemberStep::Carry(MemberEffect::AddLearner));
}

#[test]
fn the_lock_is_given_back_at_the_end_of_either_kind() {
    for outcome in [Outcome::Committed, Outcome::RolledBack] {
        let ended = journal(&[MemberRecord::Ended { outcome }]);
        let with = seen(ended, OwnMembership::Absent, &[], HOST);
        assert_eq!(decide_member(&with), MemberStep::Carry(MemberEffect::DropLock));
        assert_eq!(decide_member(&ObservedMemberRun { lock: MemberLock::Free, ..with }), MemberStep::Rest(outcome));
    }
}
