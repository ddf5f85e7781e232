use lifeboat_crds::journal::{JOURNAL_FORMAT, JournalEntry, JournalRecord};
use lifeboat_crds::mark::Reason;

use super::*;

const OLD: EtcdClusterId = EtcdClusterId(1);
const NEW: EtcdClusterId = EtcdClusterId(2);

fn order(names_me_lost: bool, decision: Option<RestoreVerdict>) -> OrderSummary {
    OrderSummary { old_cluster: OLD, names_me_lost, decision, journal: LocalJournalState::None }
}

const FIRST: ObservedGuardState<'static> = ObservedGuardState {
    own_cluster: Some(OLD),
    begins_cluster: true,
    orders: ObservedOrders::Silent(STORE_PATIENCE),
    peers: &[],
    ended_by_hand: false,
};

fn guard(own_cluster: Option<EtcdClusterId>, orders: &[OrderSummary]) -> GuardVerdict {
    decide_guard(&ObservedGuardState { own_cluster, orders: ObservedOrders::Answers(orders), ..FIRST })
}

#[test]
fn a_node_is_a_sleeper_by_its_cluster_id_and_a_commit_never_by_a_missing_journal() {
    let sleeper = GuardVerdict::Hold(HoldReason::Sleeper);
    let commit = Some(RestoreVerdict::Commit);
    assert_eq!(guard(Some(OLD), &[order(false, commit)]), sleeper);
    assert_eq!(guard(Some(NEW), &[order(false, commit)]), GuardVerdict::Start, "it has the new data");
    assert_eq!(guard(Some(OLD), &[order(false, None)]), GuardVerdict::Start, "it will take part");
    assert_eq!(guard(Some(OLD), &[order(false, Some(RestoreVerdict::Rollback))]), GuardVerdict::Start);
    assert_eq!(guard(Some(OLD), &[]), GuardVerdict::Start);
}

fn journal(records: &[JournalRecord]) -> Journal {
    let entry = |(record, sequence): (&JournalRecord, u64)| JournalEntry {
        format: JOURNAL_FORMAT,
        sequence,
        elapsed_millis: 0,
        record: record.clone(),
    };
    Journal::Entries { entries: records.iter().zip(0..).map(entry).collect(), good: 0 }
}

#[test]
fn only_a_node_that_may_hold_the_committed_data_is_left_to_its_executor() {
    let sleeper = GuardVerdict::Hold(HoldReason::Sleeper);
    let at = |journal| guard(Some(OLD), &[OrderSummary { journal, ..order(false, Some(RestoreVerdict::Commit)) }]);
    for phase in [
        ProtocolPhase::InDoubt,
        ProtocolPhase::Obeying(RestoreVerdict::Commit),
        ProtocolPhase::Over(Outcome::Committed),
    ] {
        assert_eq!(at(LocalJournalState::At(phase)), GuardVerdict::Start, "{phase:?}: the executor knows better");
    }
    for phase in [
        ProtocolPhase::Staging,
        ProtocolPhase::Gathering,
        ProtocolPhase::Serving,
        ProtocolPhase::Leaving,
        ProtocolPhase::Over(Outcome::RolledBack),
    ] {
        assert_eq!(at(LocalJournalState::At(phase)), sleeper, "{phase:?}");
    }
    let damaged = LocalJournalState::of(&Err(JournalError::Damaged { line: 3 }));
    assert_eq!(at(damaged), sleeper, "what it promised is not known");
    let elsewhere = Ok(Journal::EndedElsewhere { restore_id: None, outcome: Outcome::Committed });
    assert_eq!(at(LocalJournalState::of(&elsewhere)), GuardVerdict::Start);
    assert_eq!(at(LocalJournalState::of(&Ok(journal(&[JournalRecord::Staged])))), sleeper);
}

#[test]
fn any_order_counts_not_only_the_newest() {
    let orders = [order(false, Some(RestoreVerdict::Commit)), OrderSummary { old_cluster: NEW, ..order(false, None) }];
    assert_eq!(guard(Some(OLD), &orders), GuardVerdict::Hold(HoldReason::Sleeper));
}

#[test]
fn an_undecided_order_holds_whom_it_calls_lost_wiped_or_not() {
    let held = GuardVerdict::Hold(HoldReason::LostUndecided);
    assert_eq!(guard(Some(OLD), &[order(true, None)]), held);
    assert_eq!(guard(None, &[order(true, None)]), held);
    assert_eq!(guard(None, &[order(true, Some(RestoreVerdict::Commit))]), GuardVerdict::Hold(HoldReason::Sleeper));
    assert_eq!(guard(Some(OLD), &[order(true, Some(RestoreVerdict::Rollback))]), GuardVerdict::Start);
    assert_eq!(guard(None, &[order(false, None)]), GuardVerdict::Start, "a node that is being built is none of ours");
}

#[test]
fn a_silent_store_makes_the_guard_ask_the_peers() {
    let seen = |since, peers| {
        let orders = ObservedOrders::Silent(since);
        decide_guard(&ObservedGuardState { orders, peers, ..FIRST })
    };
    assert_eq!(seen(Duration::from_secs(9), &[]), GuardVerdict::Hold(HoldReason::Asking));
    assert_eq!(
        seen(STORE_PATIENCE, &[]),
        GuardVerdict::Start,
        "a store that is away must not keep a healthy cluster down"
    );
    assert_eq!(seen(STORE_PATIENCE, &[OLD]), GuardVerdict::Start);
    assert_eq!(seen(STORE_PATIENCE, &[OLD, NEW]), GuardVerdict::Hold(HoldReason::PeersElsewhere));
    let by_hand = ObservedGuardState { peers: &[NEW], ended_by_hand: true, ..FIRST };
    assert_eq!(decide_guard(&by_hand), GuardVerdict::Start, "peers in doubt still run the new data");
}

#[test]
fn a_master_without_data_joins_its_peers_and_begins_no_cluster_beside_them() {
    let (first, joins) = (
        ObservedGuardState { own_cluster: None, peers: &[NEW, NEW], ..FIRST },
        ObservedGuardState { own_cluster: None, peers: &[NEW, NEW], begins_cluster: false, ..FIRST },
    );
    assert_eq!(decide_guard(&joins), GuardVerdict::Start, "kubeadm join waits for this etcd");
    assert_eq!(decide_guard(&first), GuardVerdict::Hold(HoldReason::PeersElsewhere));
    assert_eq!(
        decide_guard(&ObservedGuardState { peers: &[], ..first }),
        GuardVerdict::Start,
        "kubeadm init makes the first master"
    );
    let orders = [order(true, Some(RestoreVerdict::Commit))];
    let answers = ObservedOrders::Answers(&orders);
    assert_eq!(
        decide_guard(&ObservedGuardState { orders: answers, ..joins }),
        GuardVerdict::Start,
        "it was wiped, as it should be"
    );
    assert_eq!(decide_guard(&ObservedGuardState { orders: answers, ..first }), GuardVerdict::Hold(HoldReason::Sleeper));
}

#[test]
fn a_node_that_stopped_starts_nothing_at_boot_until_it_is_done() {
    let at = |records: &[JournalRecord]| {
        let Journal::Entries { entries, good: _ } = journal(records) else { unreachable!("it has entries") };
        may_boot(&JournalSummary::sum(&entries))
    };
    assert_eq!(at(&[]), BootVerdict::Clear);
    assert_eq!(at(&[JournalRecord::Staged]), BootVerdict::Clear);
    assert_eq!(at(&[JournalRecord::Staged, JournalRecord::IntendQuiesced]), BootVerdict::HoldAll);
    assert_eq!(at(&[JournalRecord::IntendQuiesced, JournalRecord::IntendVerified]), BootVerdict::HoldAll);
    let left = JournalRecord::Left { reason: Reason::Cancelled };
    assert_eq!(at(&[JournalRecord::IntendQuiesced, left.clone()]), BootVerdict::HoldAll, "not put back yet");
    assert_eq!(at(&[JournalRecord::Staged, left]), BootVerdict::Clear);
    assert_eq!(
        at(&[JournalRecord::IntendQuiesced, JournalRecord::IntendVerified, JournalRecord::Released]),
        BootVerdict::Clear
    );
}
