use std::time::Duration;

use lifeboat_crds::journal::{DecisionSource, JournalRecord, StoppedProgram};
use lifeboat_crds::mark::{CompletedStep, Outcome, Reason, RestoreVerdict, ServedFacts};
use lifeboat_crds::order::{EtcdClusterId, OrderedSafety, RestoreId};

use super::*;
use crate::manual_decision::{JournalJudgement, ManualVerdict, ManualVerdictContent, judge_journals};
use crate::observed::{
    AdministratorRequests, ControlPlane, DatabaseLocks, DecisionInStore, EtcdState, FailedEffect, HostState,
    MarkFreshness, MemberMarks, OrderInStore, PlacedTree, PlacedTrees, StagingState, StoreReading, StoreView,
};

fn terms() -> OrderTerms {
    OrderTerms {
        restore_id: RestoreId::new("ns", "a", 1, "ab"),
        order_digest: "0".repeat(64).parse().unwrap(),
        seat: MemberIndex(0),
        members: 2,
        old_cluster_id: EtcdClusterId(1),
        bump_to: 100,
        safety: Some(OrderedSafety::Required),
        hold_before_release: false,
        loopback_api_servers: false,
        restart_kubelet: true,
        stage: Duration::from_secs(3600),
        prepare: Duration::from_secs(120),
        outage: Duration::from_secs(900),
    }
}

const FACTS: ServedFacts = ServedFacts { cluster_id: EtcdClusterId(2), revision: 100, compact_revision: 100, hash: 7 };

const RUNNING: HostState = HostState {
    control_plane: ControlPlane::All,
    etcd: EtcdState::Full,
    held: false,
    given_back: true,
    manifests_saved: true,
    locks: DatabaseLocks { old: false, new: false },
    strangers: false,
    placed: PlacedTrees { member: PlacedTree::Old, wal: None },
    placed_cluster: Some(EtcdClusterId(1)),
    staging: StagingState::Proven,
    inodes: Some(lifeboat_crds::journal::ExchangedInodes { old_member: 1, new_member: 2, wal: None }),
    safety_taken: true,
    served: None,
    tidy: false,
    kubelet_restarted: false,
};

const ALONE: HostState = HostState {
    control_plane: ControlPlane::None,
    etcd: EtcdState::Alone,
    held: true,
    given_back: false,
    locks: DatabaseLocks { old: true, new: false },
    placed: PlacedTrees { member: PlacedTree::New, wal: None },
    placed_cluster: Some(EtcdClusterId(2)),
    served: Some(FACTS),
    tidy: true,
    ..RUNNING
};

const VERIFIED: MemberMarks = MemberMarks {
    staged: Some(MarkFreshness::Stale),
    safety: true,
    prepared: true,
    served: Some(FACTS),
    verified: true,
    learned: None,
    left: false,
    ended: None,
};

const COMMIT: NextStep = NextStep::Propose { verdict: RestoreVerdict::Commit, reason: Reason::AllVerified };

fn obeying() -> JournalSummary {
    in_doubt()
        .with(&JournalRecord::Learned { verdict: RestoreVerdict::Commit, from: DecisionSource::Store }, Duration::ZERO)
        .with(&JournalRecord::IntendObeyed, Duration::ZERO)
}

fn journal(records: &[JournalRecord]) -> JournalSummary {
    records.iter().fold(JournalSummary::default(), |ledger, record| ledger.with(record, Duration::ZERO))
}

fn in_doubt() -> JournalSummary {
    journal(&[
        JournalRecord::Staged,
        JournalRecord::IntendQuiesced,
        JournalRecord::IntendServed,
        JournalRecord::Served { facts: FACTS },
        JournalRecord::IntendVerified,
    ])
}

fn reading(marks: &[MemberMarks]) -> StoreView<'_> {
    StoreView::Answers(StoreReading { order: OrderInStore::Sealed, decision: DecisionInStore::Absent, marks })
}

struct ObservedFixture<'a> {
    terms: OrderTerms,
    journal: JournalSummary,
    host: HostState,
    store: StoreView<'a>,
    elapsed: Duration,
    wishes: AdministratorRequests,
    failure: Option<FailedEffect>,
    lost_answers: bool,
    refused: bool,
}

impl<'a> ObservedFixture<'a> {
    fn new(journal: JournalSummary, host: HostState, store: StoreView<'a>) -> Self {
        Self {
            terms: terms(),
            journal,
            host,
            store,
            elapsed: Duration::ZERO,
            wishes: AdministratorRequests::default(),
            failure: None,
            lost_answers: false,
            refused: false,
        }
    }

    fn next(&self) -> NextStep {
        self.decide().next
    }

    fn decide(&self) -> StepDecision {
        self.with(decide)
    }

    fn is_time_due(&self) -> bool {
        self.with(is_time_due)
    }

    fn with<T>(&self, ask: fn(&Observed<'_>) -> T) -> T {
        let Self { terms, journal, host, store, elapsed, wishes, failure, lost_answers, refused } = self;
        ask(&Observed {
            terms,
            journal,
            host: *host,
            store: *store,
            lost_answers: *lost_answers,
            elapsed: *elapsed,
            wishes: *wishes,
            failure: *failure,
            refused: *refused,
        })
    }
}

fn next_step(journal: JournalSummary, host: HostState, store: StoreView<'_>) -> NextStep {
    ObservedFixture::new(journal, host, store).next()
}

fn silent(journal: JournalSummary, host: HostState) -> NextStep {
    next_step(journal, host, StoreView::Silent)
}

#[test]
fn a_stale_member_keeps_everybody_from_stopping() {
    let fresh = MemberMarks { staged: Some(MarkFreshness::Fresh), safety: true, ..MemberMarks::default() };
    let stale = MemberMarks { staged: Some(MarkFreshness::Stale), ..MemberMarks::default() };
    let staged = journal(&[JournalRecord::Staged, JournalRecord::Safety { taken: true }]);
    let missing = [MemberIndex(1)].into_iter().collect();
    assert_eq!(next_step(staged, RUNNING, reading(&[fresh, stale])), NextStep::Wait(WaitReason::Staged(missing)));
    assert_eq!(next_step(staged, RUNNING, reading(&[fresh, fresh])), NextStep::Record(JournalRecord::IntendQuiesced));
    assert_eq!(silent(staged, RUNNING), NextStep::Wait(WaitReason::Store));
}

#[test]
fn a_safety_backup_that_is_required_must_succeed_and_one_of_best_effort_may_fail() {
    let fresh = MemberMarks { staged: Some(MarkFreshness::Fresh), ..MemberMarks::default() };
    let host = HostState { safety_taken: false, ..RUNNING };
    let marks = [fresh, fresh];
    let failure = Some(FailedEffect { effect: Effect::TakeSafetyBackup, permanent: true });
    let seen =
        ObservedFixture { failure, ..ObservedFixture::new(journal(&[JournalRecord::Staged]), host, reading(&marks)) };
    assert_eq!(seen.next(), NextStep::Record(JournalRecord::Left { reason: Reason::StepFailed }));
    let terms = OrderTerms { safety: Some(OrderedSafety::BestEffort), ..terms() };
    assert_eq!(ObservedFixture { terms, ..seen }.next(), NextStep::Record(JournalRecord::Safety { taken: false }));
}

#[test]
fn the_api_server_stops_before_etcd_and_the_hold_comes_first() {
    let stopping = journal(&[JournalRecord::Staged, JournalRecord::IntendQuiesced]);
    let mut host = RUNNING;
    let mut order = Vec::new();
    while let NextStep::Carry(effect) = silent(stopping, host) {
        order.push(effect);
        match effect {
            Effect::Hold => host.held = true,
            Effect::StopControlPlane => host.control_plane = ControlPlane::None,
            Effect::StopEtcd => host.etcd = EtcdState::Stopped,
            Effect::TakeLocks => host.locks = DatabaseLocks { old: true, new: true },
            other => panic!("{other:?}"),
        }
    }
    assert_eq!(order, [Effect::Hold, Effect::StopControlPlane, Effect::StopEtcd, Effect::TakeLocks]);
}

#[test]
fn before_intend_verified_a_deadline_without_the_store_means_leaving_and_after_it_means_waiting() {
    let serving = journal(&[
        JournalRecord::Staged,
        JournalRecord::IntendQuiesced,
        JournalRecord::IntendServed,
        JournalRecord::Served { facts: FACTS },
    ]);
    let late = Duration::from_secs(901);
    let seen = ObservedFixture { elapsed: late, ..ObservedFixture::new(serving, ALONE, StoreView::Silent) };
    assert_eq!(seen.next(), NextStep::Record(JournalRecord::Left { reason: Reason::DeadlineExceeded }));
    let seen = ObservedFixture { elapsed: late, ..ObservedFixture::new(in_doubt(), ALONE, StoreView::Silent) };
    assert_eq!(seen.next(), NextStep::Wait(WaitReason::Doubt));
}

#[test]
fn a_commit_is_attempted_in_the_journal_before_it_is_written_and_only_with_all_verified() {
    let served = MemberMarks { verified: false, ..VERIFIED };
    let one = [VERIFIED, served];
    let waits = ObservedFixture::new(in_doubt(), ALONE, reading(&one));
    assert_eq!(waits.next(), NextStep::Wait(WaitReason::Verified([MemberIndex(1)].into_iter().collect())));
    let all = [VERIFIED, VERIFIED];
    let attempt = JournalRecord::Attempted { verdict: RestoreVerdict::Commit, reason: Reason::AllVerified };
    assert_eq!(next_step(in_doubt(), ALONE, reading(&all)), NextStep::Record(attempt.clone()));
    let attempted = in_doubt().with(&attempt, Duration::ZERO);
    assert_eq!(next_step(attempted, ALONE, reading(&all)), COMMIT);
    // Once all are Verified, a deadline is no reason to go back.
    let late =
        ObservedFixture { elapsed: Duration::from_secs(5000), ..ObservedFixture::new(attempted, ALONE, reading(&all)) };
    assert_eq!(late.next(), COMMIT);
    let answers = ObservedFixture { lost_answers: true, ..ObservedFixture::new(in_doubt(), ALONE, reading(&all)) };
    assert_eq!(
        answers.next(),
        NextStep::Record(JournalRecord::Attempted {
            verdict: RestoreVerdict::Rollback,
            reason: Reason::LostMemberAnswers
        })
    );
}

#[test]
fn nothing_is_decided_while_the_order_is_missing_or_the_decision_forged() {
    let all = [VERIFIED, VERIFIED];
    let with = |order, decision| StoreView::Answers(StoreReading { order, decision, marks: &all });
    for (order, decision, wait) in [
        (OrderInStore::Missing, DecisionInStore::Absent, WaitReason::Order),
        (OrderInStore::Other, DecisionInStore::Absent, WaitReason::Order),
        (OrderInStore::Sealed, DecisionInStore::Forged, WaitReason::ForgedDecision),
    ] {
        assert_eq!(next_step(in_doubt(), ALONE, with(order, decision)), NextStep::Wait(wait));
    }
}

#[test]
fn what_the_store_says_counts_before_what_a_human_says() {
    let all = [VERIFIED, VERIFIED];
    let made = StoreReading {
        order: OrderInStore::Sealed,
        decision: DecisionInStore::Made(RestoreVerdict::Commit),
        marks: &all,
    };
    let wishes = AdministratorRequests {
        hand: Some(ManualVerdict::decision(RestoreVerdict::Rollback)),
        ..AdministratorRequests::default()
    };
    let seen = ObservedFixture { wishes, ..ObservedFixture::new(in_doubt(), ALONE, StoreView::Answers(made)) };
    assert_eq!(
        seen.next(),
        NextStep::Record(JournalRecord::Learned { verdict: RestoreVerdict::Commit, from: DecisionSource::Store })
    );
    let seen = ObservedFixture { wishes, ..ObservedFixture::new(in_doubt(), ALONE, StoreView::Silent) };
    assert_eq!(
        seen.next(),
        NextStep::Record(JournalRecord::Learned { verdict: RestoreVerdict::Rollback, from: DecisionSource::Hand })
    );
}

#[test]
fn a_surrendered_node_attempts_nothing() {
    let all = [VERIFIED, VERIFIED];
    let surrendered = in_doubt().with(&JournalRecord::Surrendered, Duration::ZERO);
    assert_eq!(next_step(surrendered, ALONE, reading(&all)), NextStep::Wait(WaitReason::Hand));
    let wishes = AdministratorRequests {
        hand: Some(ManualVerdict(ManualVerdictContent::Resume)),
        ..AdministratorRequests::default()
    };
    let seen = ObservedFixture { wishes, ..ObservedFixture::new(surrendered, ALONE, reading(&all)) };
    assert_eq!(seen.next(), NextStep::Record(JournalRecord::Resumed));
}

#[test]
fn a_node_that_left_never_marks_verified_and_owes_the_rollback() {
    let left = journal(&[JournalRecord::Staged, JournalRecord::Left { reason: Reason::Cancelled }]);
    let decision = ObservedFixture::new(left, RUNNING, reading(&[MemberMarks::default(); 2])).decide();
    assert_eq!(decision.mark, Some(CompletedStep::Left { reason: Reason::Cancelled }));
    assert_eq!(decision.next, NextStep::Carry(Effect::DiscardStaging));
    let host = HostState { staging: StagingState::Absent, ..RUNNING };
    let outcome = Outcome::RolledBack;
    let ended = left.with(&JournalRecord::Ended { restore_id: terms().restore_id, outcome }, Duration::ZERO);
    let rollback = NextStep::Propose { verdict: RestoreVerdict::Rollback, reason: Reason::Cancelled };
    assert_eq!(next_step(ended, host, reading(&[MemberMarks::default(); 2])), rollback);
}

#[test]
fn a_node_that_ended_rests_only_when_the_store_says_so() {
    let left = journal(&[JournalRecord::Staged, JournalRecord::Left { reason: Reason::Cancelled }]);
    let outcome = Outcome::RolledBack;
    let ended = left.with(&JournalRecord::Ended { restore_id: terms().restore_id, outcome }, Duration::ZERO);
    let host = HostState { staging: StagingState::Absent, ..RUNNING };
    let next = |decision, own: MemberMarks| {
        let marks = [own, MemberMarks::default()];
        next_step(
            ended,
            host,
            StoreView::Answers(StoreReading { order: OrderInStore::Sealed, decision, marks: &marks }),
        )
    };
    assert_eq!(silent(ended, host), NextStep::Wait(WaitReason::Owes));
    let made = DecisionInStore::Made(RestoreVerdict::Rollback);
    let shown = MemberMarks { ended: Some(outcome), left: true, ..MemberMarks::default() };
    assert_eq!(next(made, MemberMarks::default()), NextStep::Wait(WaitReason::Owes));
    assert_eq!(next(made, MemberMarks { left: false, ..shown }), NextStep::Wait(WaitReason::Owes));
    assert_eq!(next(made, shown), NextStep::Rest(outcome));
    assert!(matches!(
        next(DecisionInStore::Absent, shown),
        NextStep::Propose { verdict: RestoreVerdict::Rollback, reason: _ }
    ));
    assert_eq!(next(DecisionInStore::Forged, shown), NextStep::Wait(WaitReason::ForgedDecision));
    assert_eq!(next(DecisionInStore::Made(RestoreVerdict::Commit), shown), NextStep::Wait(WaitReason::Contradiction));
    let refused = ObservedFixture { refused: true, ..ObservedFixture::new(ended, host, reading(&[])) };
    assert_eq!(refused.next(), NextStep::Wait(WaitReason::Owes));
}

#[test]
fn a_decision_is_carried_out_when_the_store_holds_it_and_this_nodes_word() {
    let learned = JournalRecord::Learned { verdict: RestoreVerdict::Commit, from: DecisionSource::Store };
    let knows = in_doubt().with(&learned, Duration::ZERO);
    let next = |order, decision, own: Option<RestoreVerdict>| {
        let marks = [MemberMarks { learned: own, ..VERIFIED }, VERIFIED];
        next_step(knows, ALONE, StoreView::Answers(StoreReading { order, decision, marks: &marks }))
    };
    let (made, own) = (DecisionInStore::Made(RestoreVerdict::Commit), Some(RestoreVerdict::Commit));
    let obeys = NextStep::Record(JournalRecord::IntendObeyed);
    assert_eq!(next(OrderInStore::Sealed, made, None), NextStep::Wait(WaitReason::Shown));
    assert_eq!(next(OrderInStore::Sealed, made, own), obeys);
    let again = NextStep::Propose { verdict: RestoreVerdict::Commit, reason: Reason::DecidedBefore };
    assert_eq!(next(OrderInStore::Sealed, DecisionInStore::Absent, own), again, "somebody deleted it");
    assert_eq!(next(OrderInStore::Sealed, DecisionInStore::Forged, None), NextStep::Wait(WaitReason::Shown));
    assert_eq!(next(OrderInStore::Sealed, DecisionInStore::Forged, own), obeys, "the others learn it from the mark");
    assert_eq!(next(OrderInStore::Missing, DecisionInStore::Absent, own), obeys);
    let other =
        NextStep::Record(JournalRecord::Learned { verdict: RestoreVerdict::Rollback, from: DecisionSource::Store });
    assert_eq!(next(OrderInStore::Sealed, DecisionInStore::Made(RestoreVerdict::Rollback), own), other);
    // Without the store, what was learnt is what counts.
    assert_eq!(silent(knows, ALONE), obeys);
    let refused =
        ObservedFixture { refused: true, ..ObservedFixture::new(knows, ALONE, reading(&[VERIFIED, VERIFIED])) };
    assert_eq!(refused.next(), obeys);
    let obeying = knows.with(&JournalRecord::IntendObeyed, Duration::ZERO);
    assert_eq!(silent(obeying, ALONE), NextStep::Carry(Effect::StartAll));
    let mark = ObservedFixture::new(knows, ALONE, reading(&[VERIFIED, VERIFIED])).decide().mark;
    assert_eq!(mark, Some(CompletedStep::Learned { verdict: RestoreVerdict::Commit }));
}

#[test]
fn a_decision_that_the_store_lost_is_learnt_from_whoever_shows_it() {
    let learned = MemberMarks { learned: Some(RestoreVerdict::Commit), ..VERIFIED };
    let ended = MemberMarks { ended: Some(Outcome::Committed), ..VERIFIED };
    for decision in [DecisionInStore::Absent, DecisionInStore::Forged] {
        for other in [learned, ended] {
            let marks = [VERIFIED, other];
            let store = StoreView::Answers(StoreReading { order: OrderInStore::Sealed, decision, marks: &marks });
            let cancelled = AdministratorRequests { cancel: true, ..AdministratorRequests::default() };
            let seen = ObservedFixture { wishes: cancelled, ..ObservedFixture::new(in_doubt(), ALONE, store) };
            let next = NextStep::Record(JournalRecord::Learned {
                verdict: RestoreVerdict::Commit,
                from: DecisionSource::Store,
            });
            assert_eq!(seen.next(), next, "{decision:?}");
        }
    }
    // One that ended was certain; one that had only learnt it may have learnt another since.
    let marks = [learned, MemberMarks { ended: Some(Outcome::RolledBack), ..VERIFIED }];
    let next =
        NextStep::Record(JournalRecord::Learned { verdict: RestoreVerdict::Rollback, from: DecisionSource::Store });
    assert_eq!(next_step(in_doubt(), ALONE, reading(&marks)), next);
    let marks = [ended, MemberMarks { ended: Some(Outcome::RolledBack), ..VERIFIED }];
    assert_eq!(next_step(in_doubt(), ALONE, reading(&marks)), NextStep::Wait(WaitReason::Contradiction));
    // A decision that landed after another one was carried out and lost.
    let marks = [VERIFIED, MemberMarks { ended: Some(Outcome::RolledBack), ..VERIFIED }];
    let made = DecisionInStore::Made(RestoreVerdict::Commit);
    let store = StoreView::Answers(StoreReading { order: OrderInStore::Sealed, decision: made, marks: &marks });
    assert_eq!(next_step(in_doubt(), ALONE, store), NextStep::Wait(WaitReason::Contradiction));
}

#[test]
fn a_restore_ends_only_where_everything_runs_and_nothing_is_held() {
    let left = journal(&[
        JournalRecord::Staged,
        JournalRecord::IntendQuiesced,
        JournalRecord::Left { reason: Reason::Cancelled },
    ]);
    let whole = HostState { staging: StagingState::Absent, ..RUNNING };
    let next = |host| silent(left, host);
    assert!(matches!(next(whole), NextStep::Record(JournalRecord::Ended { .. })));
    let start = NextStep::Carry(Effect::StartAll);
    let away = HostState { given_back: false, ..whole };
    assert_eq!(next(HostState { held: true, ..away }), start, "the manifests are away, the pods still drain");
    assert_eq!(next(HostState { control_plane: ControlPlane::Some, ..away }), start, "not all of them are back");
    let new = HostState { control_plane: ControlPlane::All, etcd: EtcdState::Full, held: false, ..ALONE };
    let next = |host| silent(obeying(), host);
    assert_eq!(next(new), NextStep::Record(JournalRecord::Released));
    assert_eq!(next(HostState { held: true, ..new }), start);
    assert_eq!(next(HostState { control_plane: ControlPlane::Some, ..new }), start);
}

#[test]
fn a_rollback_ends_though_the_old_data_cannot_run_and_says_so() {
    let left = journal(&[
        JournalRecord::Staged,
        JournalRecord::IntendQuiesced,
        JournalRecord::Left { reason: Reason::Cancelled },
    ]);
    let crashes = HostState {
        staging: StagingState::Absent,
        etcd: EtcdState::Stopped,
        control_plane: ControlPlane::None,
        ..RUNNING
    };
    let at = |ledger, host, seconds| {
        let elapsed = Duration::from_secs(seconds);
        ObservedFixture { elapsed, ..ObservedFixture::new(ledger, host, StoreView::Silent) }
    };
    assert_eq!(at(left, crashes, 5).next(), NextStep::Record(JournalRecord::GivenBack));
    let back = left.with(&JournalRecord::GivenBack, Duration::from_secs(5));
    assert_eq!(at(back, crashes, 125).next(), NextStep::Wait(WaitReason::Whole));
    assert!(at(back, crashes, 125).is_time_due(), "an executor that dies again and again comes to the end too");
    assert!(matches!(at(back, RUNNING, 9).next(), NextStep::Carry(Effect::DiscardStaging)), "it runs");
    assert_eq!(
        at(back, crashes, 126).next(),
        NextStep::Record(JournalRecord::LeftDown { program: StoppedProgram::Etcd })
    );
    let serves = HostState { etcd: EtcdState::Full, ..crashes };
    assert_eq!(
        at(back, serves, 126).next(),
        NextStep::Record(JournalRecord::LeftDown { program: StoppedProgram::ControlPlane })
    );
    let down = back.with(&JournalRecord::LeftDown { program: StoppedProgram::Etcd }, Duration::from_secs(126));
    assert!(matches!(at(down, crashes, 127).next(), NextStep::Record(JournalRecord::Ended { .. })));
}

#[test]
fn a_committed_restore_ends_though_a_program_cannot_run() {
    let crashes = HostState { control_plane: ControlPlane::Some, placed: ALONE.placed, locks: ALONE.locks, ..RUNNING };
    let at = |ledger, host, seconds| {
        let elapsed = Duration::from_secs(seconds);
        ObservedFixture { elapsed, ..ObservedFixture::new(ledger, host, StoreView::Silent) }.next()
    };
    assert_eq!(at(obeying(), crashes, 5), NextStep::Record(JournalRecord::GivenBack));
    let back = obeying().with(&JournalRecord::GivenBack, Duration::from_secs(5));
    assert_eq!(at(back, crashes, 905), NextStep::Wait(WaitReason::Whole));
    let stopped = HostState { etcd: EtcdState::Stopped, ..crashes };
    assert_eq!(at(back, stopped, 9_000), NextStep::Wait(WaitReason::Whole), "no restored etcd is given up");
    assert_eq!(
        at(back, crashes, 906),
        NextStep::Record(JournalRecord::LeftDown { program: StoppedProgram::ControlPlane })
    );
    let down = [
        JournalRecord::LeftDown { program: StoppedProgram::ControlPlane },
        JournalRecord::Released,
        JournalRecord::Settled,
    ];
    let down = down.iter().fold(back, |ledger, record| ledger.with(record, Duration::from_secs(906)));
    assert!(matches!(
        at(down, crashes, 907),
        NextStep::Record(JournalRecord::Ended { outcome: Outcome::Committed, .. })
    ));
}

#[test]
fn a_master_without_old_data_puts_nothing_back_and_starts_nothing() {
    let inodes = RUNNING.inodes.unwrap();
    let left = journal(&[
        JournalRecord::NoOldData,
        JournalRecord::Staged,
        JournalRecord::IntendQuiesced,
        JournalRecord::IntendPrepared { inodes },
        JournalRecord::Left { reason: Reason::Cancelled },
    ]);
    // An emptied master began a cluster of its own, so there is even data of some cluster.
    let quiet = HostState {
        control_plane: ControlPlane::None,
        etcd: EtcdState::Stopped,
        held: true,
        given_back: false,
        locks: DatabaseLocks { old: false, new: true },
        placed_cluster: Some(EtcdClusterId(77)),
        ..RUNNING
    };
    let next = |host| silent(left, host);
    assert_eq!(next(RUNNING), NextStep::Carry(Effect::Hold));
    assert_eq!(next(quiet), NextStep::Carry(Effect::DiscardStaging));
    assert!(matches!(
        next(HostState { staging: StagingState::Absent, ..quiet }),
        NextStep::Record(JournalRecord::Ended { .. })
    ));
}

#[test]
fn who_attempted_a_commit_is_not_talked_out_of_it() {
    let attempted = JournalRecord::Attempted { verdict: RestoreVerdict::Commit, reason: Reason::AllVerified };
    let all = [VERIFIED, VERIFIED];
    let wishes = AdministratorRequests { cancel: true, ..AdministratorRequests::default() };
    let cancelled = ObservedFixture {
        wishes,
        ..ObservedFixture::new(in_doubt().with(&attempted, Duration::ZERO), ALONE, reading(&all))
    };
    assert_eq!(cancelled.next(), COMMIT, "both attempts in one journal could never be judged");
    let rollback = JournalRecord::Attempted { verdict: RestoreVerdict::Rollback, reason: Reason::LostMemberAnswers };
    let woken = ObservedFixture { lost_answers: true, wishes: AdministratorRequests::default(), ..cancelled };
    assert_eq!(woken.next(), NextStep::Record(rollback));
}

#[test]
fn nothing_is_started_beside_a_stray() {
    let left = journal(&[
        JournalRecord::Staged,
        JournalRecord::IntendQuiesced,
        JournalRecord::Left { reason: Reason::Cancelled },
    ]);
    let stray = HostState { strangers: true, locks: DatabaseLocks::default(), ..ALONE };
    let stopped = HostState { etcd: EtcdState::Stopped, served: None, ..stray };
    let full = HostState { etcd: EtcdState::Full, control_plane: ControlPlane::All, held: false, ..stray };
    let old = HostState { placed: RUNNING.placed, placed_cluster: RUNNING.placed_cluster, ..stopped };
    for (ledger, host) in
        [(obeying(), stray), (obeying(), stopped), (obeying(), full), (left, old), (in_doubt(), stray)]
    {
        assert_eq!(silent(ledger, host), NextStep::Carry(Effect::EndStrangers), "{host:?}");
    }
    let free = HostState { strangers: false, ..full };
    assert_eq!(silent(obeying(), free), NextStep::Carry(Effect::LockOld));
}

#[test]
fn in_doubt_local_safety_goes_before_any_decision() {
    let all = [VERIFIED, VERIFIED];
    let next = |host| next_step(in_doubt(), host, reading(&all));
    assert_eq!(next(HostState { held: false, ..ALONE }), NextStep::Carry(Effect::Hold));
    assert_eq!(
        next(HostState { control_plane: ControlPlane::Some, ..ALONE }),
        NextStep::Carry(Effect::StopControlPlane)
    );
    assert_eq!(next(HostState { strangers: true, ..ALONE }), NextStep::Carry(Effect::EndStrangers));
    let stopped =
        HostState { etcd: EtcdState::Stopped, locks: DatabaseLocks { old: true, new: true }, served: None, ..ALONE };
    let start = Effect::StartAlone { clients: next_step::EtcdClients::Loopback };
    assert_eq!(next(stopped), NextStep::Carry(start));
    // An etcd that cannot be started does not keep the decision away, and is tried again.
    let failure = Some(FailedEffect { effect: start, permanent: false });
    let seen = ObservedFixture { failure, ..ObservedFixture::new(in_doubt(), stopped, reading(&all)) };
    assert!(matches!(seen.next(), NextStep::Record(JournalRecord::Attempted { verdict: RestoreVerdict::Commit, .. })));
    assert_eq!(ObservedFixture { refused: true, ..seen }.next(), NextStep::Carry(start));
}

#[test]
fn a_store_that_takes_no_decision_is_doubt_and_is_said() {
    let attempted = JournalRecord::Attempted { verdict: RestoreVerdict::Commit, reason: Reason::AllVerified };
    let all = [VERIFIED, VERIFIED];
    let seen = ObservedFixture {
        refused: true,
        ..ObservedFixture::new(in_doubt().with(&attempted, Duration::ZERO), ALONE, reading(&all))
    };
    assert_eq!(seen.next(), NextStep::Wait(WaitReason::Refused));
    assert!(WaitReason::Refused.to_string().contains("IN DOUBT"));
    assert!(WaitReason::Refused.to_string().contains("lifeboat restore decide"));
    // After waiting it is tried again.
    assert_eq!(ObservedFixture { refused: false, ..seen }.next(), COMMIT);
}

#[test]
fn time_that_passed_is_journaled_before_it_can_be_lost() {
    let staged = journal(&[JournalRecord::Staged]);
    let at = |seconds| {
        let seen = ObservedFixture {
            elapsed: Duration::from_secs(seconds),
            ..ObservedFixture::new(staged, RUNNING, StoreView::Silent)
        };
        (seen.is_time_due(), seen.next())
    };
    assert_eq!(at(9), (false, NextStep::Wait(WaitReason::Store)));
    assert_eq!(at(10), (true, NextStep::Wait(WaitReason::Store)), "and what is due is done all the same");
    assert_eq!(at(3601), (false, NextStep::Record(JournalRecord::Left { reason: Reason::DeadlineExceeded })));
    // An executor that dies every 11 s comes to its deadline all the same.
    let mut ledger = staged;
    for _ in 0..400 {
        let elapsed = ledger.elapsed + Duration::from_secs(11);
        let seen = ObservedFixture { elapsed, ..ObservedFixture::new(ledger, RUNNING, StoreView::Silent) };
        match seen.next() {
            NextStep::Record(record) if ledger.left.is_none() => ledger = ledger.with(&record, elapsed),
            NextStep::Wait(_) if seen.is_time_due() => ledger = ledger.with(&JournalRecord::Waited, elapsed),
            _ => break,
        }
    }
    assert_eq!(ledger.left, Some(Reason::DeadlineExceeded));
    // What is decided has no deadline, and its journal need not grow.
    let rolled = journal(&[JournalRecord::Staged, JournalRecord::Left { reason: Reason::Cancelled }]);
    let seen = ObservedFixture {
        elapsed: Duration::from_secs(99),
        ..ObservedFixture::new(rolled, RUNNING, StoreView::Silent)
    };
    assert_eq!((seen.is_time_due(), seen.next()), (false, NextStep::Carry(Effect::DiscardStaging)));
}

#[test]
fn a_disk_that_is_not_what_the_journal_says_is_not_touched() {
    let inodes = RUNNING.inodes.unwrap();
    let exchanging =
        journal(&[JournalRecord::Staged, JournalRecord::IntendQuiesced, JournalRecord::IntendPrepared { inodes }]);
    let doubt = in_doubt().with(&JournalRecord::IntendPrepared { inodes }, Duration::ZERO);
    let moved = PlacedTrees { member: PlacedTree::Unknown, wal: None };
    let quiet = HostState {
        etcd: EtcdState::Stopped,
        control_plane: ControlPlane::None,
        held: true,
        locks: DatabaseLocks { old: true, new: true },
        ..RUNNING
    };
    let next = |ledger, host| silent(ledger, host);
    let stops = NextStep::Wait(WaitReason::Contradiction);
    assert!(matches!(next(exchanging, quiet), NextStep::Carry(Effect::Exchange { .. })));
    assert_eq!(next(exchanging, HostState { placed: moved, ..quiet }), stops);
    let other_cluster = Some(EtcdClusterId(9));
    assert_eq!(next(exchanging, HostState { placed_cluster: other_cluster, ..quiet }), stops);
    assert_eq!(next(doubt, HostState { placed_cluster: Some(EtcdClusterId(1)), ..ALONE }), stops);
    assert_eq!(next(doubt, HostState { placed: RUNNING.placed, placed_cluster: None, ..ALONE }), stops);
    assert_eq!(next(doubt, ALONE), NextStep::Wait(WaitReason::Doubt));
}

#[test]
fn a_journal_of_another_order_is_none_of_this_restore() {
    use lifeboat_crds::journal::{JOURNAL_FORMAT, JournalEntry};
    let entry = |record| JournalEntry { format: JOURNAL_FORMAT, sequence: 0, elapsed_millis: 5, record };
    let (restore_id, order_digest) = (terms().restore_id, terms().order_digest);
    let sealed = JournalRecord::Sealed { restore_id: restore_id.clone(), order_digest: order_digest.clone() };
    let ended = |restore_id| entry(JournalRecord::Ended { restore_id, outcome: Outcome::Committed });
    let own = [entry(sealed.clone()), entry(JournalRecord::Staged), ended(restore_id.clone())];
    assert!(JournalSummary::replay(&own, &terms()).unwrap().staged);
    let replay = |entries: &[JournalEntry]| JournalSummary::replay(entries, &terms()).unwrap_err();
    assert_eq!(replay(&[]), journal_summary::JournalSummaryError::NotSealed, "an empty journal is not one that stages");
    assert_eq!(replay(&own[1..]), journal_summary::JournalSummaryError::NotSealed);
    let other = JournalRecord::Sealed { restore_id, order_digest: "1".repeat(64).parse().unwrap() };
    assert_eq!(replay(&[entry(other)]), journal_summary::JournalSummaryError::OtherOrder);
    let elsewhere = JournalRecord::Sealed { restore_id: RestoreId::new("ns", "b", 1, "ab"), order_digest };
    assert_eq!(replay(&[entry(elsewhere)]), journal_summary::JournalSummaryError::OtherOrder);
    let other_end = ended(RestoreId::new("ns", "b", 1, "ab"));
    assert_eq!(replay(&[entry(sealed), other_end]), journal_summary::JournalSummaryError::OtherOrder);
}

#[test]
fn no_seat_is_beyond_a_set() {
    let all: MemberSet = (0..20).map(MemberIndex).collect();
    assert_eq!(all.iter().count(), 16);
    assert!(!all.contains(MemberIndex(16)) && !all.contains(MemberIndex(255)));
}

#[test]
fn api_servers_that_list_all_etcds_get_no_undecided_data_from_elsewhere() {
    let stopped =
        HostState { etcd: EtcdState::Stopped, locks: DatabaseLocks { old: true, new: true }, served: None, ..ALONE };
    let serving = journal(&[JournalRecord::Staged, JournalRecord::IntendQuiesced, JournalRecord::IntendServed]);
    let next = next_step(serving, stopped, reading(&[MemberMarks::default(); 2]));
    assert_eq!(next, NextStep::Carry(Effect::StartAlone { clients: next_step::EtcdClients::Loopback }));
    // After a reboot nothing is started before the store says that nothing is decided.
    assert_eq!(silent(serving, stopped), NextStep::Wait(WaitReason::Store));
}

#[test]
fn a_human_may_conclude_only_from_journals_that_stand_still() {
    let surrendered = |records: &[JournalRecord]| {
        let ledger = records.iter().fold(in_doubt(), |ledger, record| ledger.with(record, Duration::ZERO));
        Some(ledger.with(&JournalRecord::Surrendered, Duration::ZERO))
    };
    let (commit, rollback) = (RestoreVerdict::Commit, RestoreVerdict::Rollback);
    let (none, committed) =
        (surrendered(&[]), surrendered(&[JournalRecord::Attempted { verdict: commit, reason: Reason::AllVerified }]));
    let rolled = surrendered(&[JournalRecord::Attempted { verdict: rollback, reason: Reason::Cancelled }]);
    let tell = |said| JournalJudgement::Tell(ManualVerdict(said));
    assert_eq!(judge_journals(&[none, none]), tell(ManualVerdictContent::Judged(rollback)));
    assert_eq!(judge_journals(&[none, committed]), tell(ManualVerdictContent::Judged(commit)));
    assert_eq!(judge_journals(&[rolled, none]), tell(ManualVerdictContent::Judged(rollback)));
    assert_eq!(
        judge_journals(&[rolled, committed]),
        tell(ManualVerdictContent::Resume),
        "nobody can know, and nothing else gives a journal back"
    );
    assert_eq!(judge_journals(&[none, None]), JournalJudgement::Missing([MemberIndex(1)].into_iter().collect()));
    assert_eq!(
        judge_journals(&[Some(in_doubt()), none]),
        JournalJudgement::NotSurrendered([MemberIndex(0)].into_iter().collect())
    );
    let left = Some(journal(&[JournalRecord::Staged, JournalRecord::Left { reason: Reason::Cancelled }]));
    assert_eq!(judge_journals(&[left, None]), tell(ManualVerdictContent::Proven(rollback)), "it was never Verified");
    let knows =
        Some(in_doubt().with(&JournalRecord::Learned { verdict: commit, from: DecisionSource::Store }, Duration::ZERO));
    assert_eq!(judge_journals(&[None, knows]), tell(ManualVerdictContent::Proven(commit)));
    assert_eq!(judge_journals(&[left, knows]), JournalJudgement::Contradiction, "not whichever comes first");
    assert_eq!(judge_journals(&[knows, left]), JournalJudgement::Contradiction);
}

#[test]
fn a_judgement_counts_only_for_a_journal_that_was_judged() {
    let attempted = JournalRecord::Attempted { verdict: RestoreVerdict::Commit, reason: Reason::AllVerified };
    let (moving, still) = (in_doubt(), in_doubt().with(&JournalRecord::Surrendered, Duration::ZERO));
    let next = |ledger, said| {
        let wishes = AdministratorRequests { hand: Some(ManualVerdict(said)), ..AdministratorRequests::default() };
        ObservedFixture { wishes, ..ObservedFixture::new(ledger, ALONE, StoreView::Silent) }.next()
    };
    let learned = |verdict| NextStep::Record(JournalRecord::Learned { verdict, from: DecisionSource::Hand });
    let (commit, rollback) = (RestoreVerdict::Commit, RestoreVerdict::Rollback);
    assert_eq!(
        next(moving, ManualVerdictContent::Judged(rollback)),
        NextStep::Wait(WaitReason::Doubt),
        "it was not among those judged"
    );
    assert_eq!(next(moving, ManualVerdictContent::Proven(rollback)), learned(rollback));
    assert_eq!(next(still, ManualVerdictContent::Judged(rollback)), learned(rollback));
    assert_eq!(next(still, ManualVerdictContent::Judged(commit)), learned(commit));
    let tried = still.with(&attempted, Duration::ZERO);
    assert_eq!(
        next(tried, ManualVerdictContent::Judged(rollback)),
        NextStep::Wait(WaitReason::Contradiction),
        "this journal says otherwise"
    );
    assert_eq!(next(tried, ManualVerdictContent::Judged(commit)), learned(commit));
    assert_eq!(next(tried, ManualVerdictContent::Proven(rollback)), learned(rollback), "another was first");
}

#[test]
fn an_executor_that_was_started_again_locks_the_old_data_again() {
    let unlocked = HostState { locks: DatabaseLocks::default(), ..ALONE };
    assert_eq!(silent(in_doubt(), unlocked), NextStep::Carry(Effect::LockOld));
    let stray = HostState { strangers: true, ..unlocked };
    assert_eq!(silent(in_doubt(), stray), NextStep::Carry(Effect::EndStrangers));
}

#[test]
fn the_words_for_doubt_say_what_to_do() {
    assert!(WaitReason::Doubt.to_string().contains("lifeboat restore decide"));
    let seats: MemberSet = [MemberIndex(1), MemberIndex(2)].into_iter().collect();
    assert_eq!(
        WaitReason::Verified(seats).to_string(),
        "restored data verified on this node; waiting for #1, #2 to verify theirs"
    );
}
