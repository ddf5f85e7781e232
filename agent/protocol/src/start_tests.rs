use super::*;
use draft::{approved, master};

#[path = "../tests/world/draft.rs"]
mod draft;

fn id(name: &str) -> RestoreId {
    RestoreId::new("ns", name, 1, "ab")
}

fn digest(digit: &str) -> OrderDigest {
    digit.repeat(64).parse().unwrap()
}

fn order() -> Order {
    draft::order(&["m0", "m1"], &["m2"])
}

struct SealFixture {
    order: Order,
    digest: OrderDigest,
    node: NodeName,
    peers: [String; 2],
    slot: ActiveSlot,
}

impl SealFixture {
    fn of(order: Order) -> Self {
        let slot = ActiveSlot { number: 0, restore_id: id("a"), order_digest: digest("1") };
        let peers = ["https://m1:2380".to_owned(), "https://m2:2380".to_owned()];
        Self { order, digest: digest("1"), node: "m0".into(), peers, slot }
    }

    fn seen(&self) -> ObservedSeal<'_> {
        let Self { order, digest, node, peers, slot } = self;
        ObservedSeal {
            slot,
            order: Some((order, digest)),
            node,
            known: &[],
            is_busy: false,
            rejoins: false,
            placed_cluster: Some(EtcdClusterId(1)),
            peers,
            decision: DecisionInStore::Absent,
            has_marks: false,
        }
    }
}

fn seal(bend: impl FnOnce(&mut ObservedSeal<'_>), order: &Order) -> SealStep {
    let sight = SealFixture::of(order.clone());
    let mut seen = sight.seen();
    bend(&mut seen);
    decide_seal(&seen)
}

#[test]
fn a_node_seals_what_was_approved_for_it_and_is_new_to_it() {
    assert_eq!(seal(|_| {}, &order()), SealStep::Seal);
}

#[test]
fn a_node_that_took_part_before_never_takes_part_again_though_its_disk_is_new() {
    let ignored = |reason| SealStep::Ignore(reason);
    assert_eq!(seal(|seen| seen.has_marks = true, &order()), ignored(SealRefusal::HasMarks));
    assert_eq!(
        seal(|seen| seen.placed_cluster = None, &order()),
        SealStep::Seal,
        "it has no data and no marks: it is new"
    );
    let other = Some(EtcdClusterId(9));
    assert_eq!(seal(|seen| seen.placed_cluster = other, &order()), ignored(SealRefusal::OtherCluster));
    for decision in [
        DecisionInStore::Made(RestoreVerdict::Commit),
        DecisionInStore::Made(RestoreVerdict::Rollback),
        DecisionInStore::Forged,
    ] {
        assert_eq!(seal(|seen| seen.decision = decision, &order()), ignored(SealRefusal::Decided));
    }
    let (known, sight) = ([id("a")], SealFixture::of(order()));
    let seen = ObservedSeal { known: &known, ..sight.seen() };
    assert_eq!(decide_seal(&seen), ignored(SealRefusal::Known));
}

#[test]
fn a_node_that_is_busy_otherwise_seals_nothing() {
    assert_eq!(seal(|seen| seen.is_busy = true, &order()), SealStep::Ignore(SealRefusal::Busy));
    assert_eq!(seal(|seen| seen.rejoins = true, &order()), SealStep::Ignore(SealRefusal::Rejoins));
}

#[test]
fn an_order_must_be_the_slots_and_as_approved_and_name_every_master() {
    assert_eq!(seal(|seen| seen.order = None, &order()), SealStep::Ignore(SealRefusal::NotTheOrder));
    let (other, sight) = (digest("2"), SealFixture::of(order()));
    let slot = ActiveSlot { order_digest: other, ..sight.slot.clone() };
    assert_eq!(decide_seal(&ObservedSeal { slot: &slot, ..sight.seen() }), SealStep::Ignore(SealRefusal::NotTheOrder));
    assert_eq!(decide_seal(&sight.seen()), SealStep::Seal);
    let unapproved = Order { hold_before_release: true, ..order() };
    assert_eq!(seal(|_| {}, &unapproved), SealStep::Ignore(SealRefusal::NotApproved));
    let forgets = approved(Order { lost: vec![], ..order() });
    assert_eq!(seal(|_| {}, &forgets), SealStep::Ignore(SealRefusal::LeavesOut));
    let others = approved(Order { members: vec![master("m1"), master("m3")], ..order() });
    assert_eq!(seal(|_| {}, &others), SealStep::Ignore(SealRefusal::NoPart));
    let many = approved(Order { members: (0..10).map(|number| master(&format!("m{number}"))).collect(), ..order() });
    assert_eq!(seal(|_| {}, &many), SealStep::Ignore(SealRefusal::TooMany));
}

#[test]
fn a_lost_quorum_needs_its_own_acknowledgement() {
    let alone = approved(Order { members: vec![master("m0")], lost: vec![master("m1"), master("m2")], ..order() });
    assert_eq!(seal(|_| {}, &alone), SealStep::Ignore(SealRefusal::LostQuorum));
    assert_eq!(seal(|_| {}, &Order { lost_quorum_acknowledged: true, ..alone }), SealStep::Seal);
}

fn approval(nonce: &str) -> PlanApproval {
    PlanApproval { nonce: nonce.to_owned(), code: "c".to_owned() }
}

fn start(order: StoredOrderState<'_>, slots: &[ObservedSlot<'_>]) -> StartStep {
    let (id, approved) = (id("a"), approval("n"));
    decide_start(&ObservedStart { id: &id, approved: &approved, order, slots, already_ran: false })
}

#[test]
fn an_object_that_nobody_of_this_installation_wrote_blocks_no_restore() {
    let (ours, theirs, found, approved) = (id("a"), id("b"), digest("1"), approval("n"));
    let there = StoredOrderState::Authentic { digest: &found, approved: &approved };
    let slot = |number, state| ObservedSlot { number, restore_id: &theirs, state };
    let number = |slots: &[ObservedSlot<'_>]| match start(there, slots) {
        StartStep::CreateSlot(slot) => slot.number,
        other => panic!("{other:?}"),
    };
    assert_eq!(number(&[]), 0);
    assert_eq!(number(&[slot(0, SlotState::Over)]), 1);
    assert_eq!(number(&[slot(0, SlotState::Over), slot(u64::MAX, SlotState::Void)]), 1);
    assert_eq!(number(&[slot(0, SlotState::Over), slot(1, SlotState::Void), slot(2, SlotState::Void)]), 3);
    assert_eq!(start(there, &[slot(u64::MAX, SlotState::Over)]), StartStep::Refuse(StartRefusal::NoSlot));
    let own = ObservedSlot { restore_id: &ours, ..slot(1, SlotState::Active) };
    assert_eq!(start(there, &[own, slot(2, SlotState::Void)]), StartStep::Follow);
}

#[test]
fn one_restore_at_a_time_and_none_twice() {
    let (ours, theirs) = (id("a"), id("b"));
    let slot = |restore_id, state| [ObservedSlot { number: 3, restore_id, state }];
    let refused = StartStep::Refuse;
    assert_eq!(start(StoredOrderState::None, &slot(&theirs, SlotState::Active)), refused(StartRefusal::AnotherActive));
    assert_eq!(
        start(StoredOrderState::None, &slot(&theirs, SlotState::Unverifiable)),
        refused(StartRefusal::UnknownAuthor)
    );
    assert_eq!(start(StoredOrderState::None, &slot(&ours, SlotState::Over)), refused(StartRefusal::AlreadyRan));
    assert_eq!(start(StoredOrderState::None, &slot(&theirs, SlotState::Over)), StartStep::CreateOrder);
    let (id, approved) = (id("a"), approval("n"));
    let again =
        ObservedStart { id: &id, approved: &approved, order: StoredOrderState::None, slots: &[], already_ran: true };
    assert_eq!(decide_start(&again), refused(StartRefusal::AlreadyRan));
}

#[test]
fn an_order_of_an_earlier_approval_is_not_revived() {
    let (found, earlier) = (digest("1"), approval("before"));
    let stale = StoredOrderState::Authentic { digest: &found, approved: &earlier };
    assert_eq!(start(stale, &[]), StartStep::Refuse(StartRefusal::StaleOrder));
    assert_eq!(start(StoredOrderState::Forged, &[]), StartStep::Refuse(StartRefusal::ForgedOrder));
    assert!(StartRefusal::StaleOrder.to_string().contains("increase spec.attempt"));
}

fn progress<'a>(begun: &'a [NodeName], ended: &'a [NodeName], decision: Option<RestoreVerdict>) -> StoredProgress<'a> {
    StoredProgress { begun, ended, decision }
}

#[test]
fn a_slot_counts_if_it_and_its_order_are_authentic_and_one() {
    let (order, digest) = (order(), digest("1"));
    let slot = ActiveSlot { number: 4, restore_id: id("a"), order_digest: digest.clone() };
    let both = SlotProof::Authentic { slot: &slot, order: (&order, &digest) };
    let all: [NodeName; 2] = ["m0".into(), "m1".into()];
    let none = progress(&[], &[], None);
    assert_eq!(slot_state(4, both, none), SlotState::Active);
    assert_eq!(slot_state(4, both, progress(&all, &all[..1], None)), SlotState::Active);
    assert_eq!(slot_state(4, both, progress(&all, &all, None)), SlotState::Over, "the lost one never ends");
    assert_eq!(slot_state(5, both, none), SlotState::Void, "copied to another number");
    let other = Order { restore_id: id("b"), ..order.clone() };
    let mixed = SlotProof::Authentic { slot: &slot, order: (&other, &digest) };
    assert_eq!(slot_state(4, mixed, none), SlotState::Void);
    assert_eq!(slot_state(4, SlotProof::None, none), SlotState::Void);
    assert_eq!(slot_state(4, SlotProof::UnknownKey, none), SlotState::Unverifiable);
}

#[test]
fn a_member_that_had_not_begun_when_the_others_rolled_back_keeps_no_slot_open() {
    let all: [NodeName; 2] = ["m0".into(), "m1".into()];
    let (order, rollback) = (order(), Some(RestoreVerdict::Rollback));
    assert!(slot_is_over(&order, progress(&all[..1], &all[..1], rollback)));
    assert!(!slot_is_over(&order, progress(&all, &all[..1], rollback)), "m1 has begun");
    assert!(!slot_is_over(&order, progress(&all[..1], &all[..1], None)));
    assert!(!slot_is_over(&order, progress(&all[..1], &all[..1], Some(RestoreVerdict::Commit))));
}

#[test]
fn a_member_that_is_gone_for_good_keeps_no_later_restore_away() {
    let all: [NodeName; 2] = ["m0".into(), "m1".into()];
    let (order, commit) = (order(), Some(RestoreVerdict::Commit));
    let without = |progress, gone: &[NodeName]| slot_without(&order, progress, gone);
    assert_eq!(without(progress(&all, &all[..1], commit), &[]), SlotState::Active);
    assert_eq!(without(progress(&all, &all[..1], commit), &all[1..]), SlotState::Over);
    assert_eq!(without(progress(&all, &all[..1], commit), &all[..1]), SlotState::Active, "another one is gone");
    assert_eq!(without(progress(&all, &all[..1], None), &all[1..]), SlotState::Over, "who ended knew the decision");
    assert_eq!(without(progress(&all, &[], None), &all), SlotState::Deserted);
    assert_eq!(without(progress(&all, &[], None), &all[1..]), SlotState::Active, "m0 may still decide it");
    let theirs = id("b");
    let slot = [ObservedSlot { number: 3, restore_id: &theirs, state: SlotState::Deserted }];
    assert_eq!(start(StoredOrderState::None, &slot), StartStep::RollBack(3));
}
