//! Who may begin: two authors, the same request again, an author that dies, a node without the key.

use std::sync::Arc;

use lifeboat_crds::order::RestoreId;
use lifeboat_executor::{
    OrderDraft, OrderProof, PublishedOrders, RestoreStartError, SealOutcome, find_restores, has_unproven, seal_newest,
    start_restore,
};
use lifeboat_protocol::start::{SealRefusal, StartRefusal};
use lifeboat_storage::{Fault, Operation, StoreError};

use super::world::{EarlierKeys, JoinCodeKeys, NoKeys, PLACE, SimulatedMasters, approved, key, volume};

#[tokio::test(start_paused = true)]
async fn the_same_request_is_not_ordered_twice_and_a_higher_attempt_is() {
    let world = SimulatedMasters::new(3);
    let id = world.order_and_seal().await;
    world.check(&world.run_all(&id).await);
    let (store, known) = (world.shared_store(), world.known());
    let joined = JoinCodeKeys { key: key(), digest: digest_of(&world) };
    // On another master, which has a journal of it, and on a new one, which has none.
    let elsewhere = tempfile::tempdir().unwrap();
    for lifeboat in [world.lifeboat(1), elsewhere.path().join("lifeboat")] {
        let again = start_restore(&lifeboat, &store, &world.draft(), Some(&world.author), (&known, &joined)).await;
        assert!(matches!(again, Err(RestoreStartError::Refused(StartRefusal::AlreadyRan))), "{again:?}");
    }
    let started = start_restore(&world.lifeboat(0), &store, &world.attempt(2), Some(&world.author), (&known, &joined))
        .await
        .unwrap();
    assert_eq!(started.slot, 1);
}

#[tokio::test(start_paused = true)]
async fn a_slot_that_nobody_can_prove_stands_in_nobodys_way() {
    let world = SimulatedMasters::new(3);
    let (store, known) = (world.shared_store(), world.known());
    // By an author without a signing key, whom this master never heard of; and something that is no slot at all.
    let mut unsigned = world.draft();
    unsigned.order.restore_id = RestoreId::new("lifeboat", "unsigned", 1, "ab");
    unsigned.order.request.name = "unsigned".to_owned();
    unsigned.order = approved(unsigned.order);
    assert_eq!(start_restore(&world.lifeboat(1), &store, &unsigned, None, (&known, &NoKeys)).await.unwrap().slot, 0);
    let junk = lifeboat_storage::ObjectKey::parse(lifeboat_crds::mark::slot_key(PLACE, 1)).unwrap();
    store.put(&junk, "junk".into(), lifeboat_storage::PutMode::CreateNew).await.unwrap();
    let started =
        start_restore(&world.lifeboat(0), &store, &world.draft(), Some(&world.author), (&known, &NoKeys)).await;
    assert_eq!(started.unwrap().slot, 2);
}

fn digest_of(world: &SimulatedMasters) -> lifeboat_crds::order::OrderDigest {
    let bytes = world.order().publish(Some(&world.author), &key()).unwrap().to_bytes().unwrap();
    lifeboat_crds::order::ReceivedOrder::read(&bytes, &world.known()).unwrap().digest
}

#[tokio::test(start_paused = true)]
async fn of_two_authors_one_wins_and_the_other_hears_of_it() {
    let world = SimulatedMasters::new(3);
    let (store, known) = (world.shared_store(), world.known());
    let other = {
        let mut draft = world.draft();
        draft.order.restore_id = RestoreId::new("lifeboat", "saturday", 1, "ab");
        draft.order.request.name = "saturday".to_owned();
        draft.order.author = "m1".into();
        draft.order = approved(draft.order);
        draft
    };
    let one = world.draft();
    let (one_home, other_home) = (world.lifeboat(0), world.lifeboat(1));
    let (one, other) = tokio::join!(
        start_restore(&one_home, &store, &one, Some(&world.author), (&known, &NoKeys)),
        start_restore(&other_home, &store, &other, Some(&world.author), (&known, &NoKeys)),
    );
    let won = [&one, &other].into_iter().filter(|started| started.is_ok()).count();
    assert_eq!(won, 1, "{one:?} {other:?}");
    let refused = if one.is_ok() { other } else { one };
    assert!(matches!(refused, Err(RestoreStartError::Refused(StartRefusal::AnotherActive))), "{refused:?}");
}

#[tokio::test(start_paused = true)]
async fn an_author_whose_writes_fail_at_any_point_goes_on_with_the_same_order() {
    let away = StoreError::Unavailable { store: "memory".into(), words: "reset".into() };
    for call in 1..=2 {
        for fault in [Fault::Fail(away.clone()), Fault::LandThenFail(away.clone())] {
            let world = SimulatedMasters::new(3);
            let (store, known) = (world.shared_store(), world.known());
            world.store.plan(Operation::Put, call, fault);
            let draft = world.draft();
            let first = start_restore(&world.lifeboat(0), &store, &draft, Some(&world.author), (&known, &NoKeys)).await;
            assert!(matches!(first, Err(RestoreStartError::Store(_))), "{first:?}");
            // A second try draws another token and another key: what was kept is what counts.
            let mut redrawn = OrderDraft { key: lifeboat_crds::mac::RestoreKey::new([9; 32]), ..draft };
            redrawn.order.token = "another".to_owned();
            let second = start_restore(&world.lifeboat(0), &store, &redrawn, Some(&world.author), (&known, &NoKeys))
                .await
                .unwrap();
            assert_eq!(second.digest, digest_of(&world));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_without_the_key_wants_the_join_code_and_one_with_another_cluster_takes_no_part() {
    let world = SimulatedMasters::new(3);
    let (store, known, draft) = (world.shared_store(), world.known(), world.draft());
    let home = world.lifeboat(2);
    let looked = seal_newest(&home, (&store, PLACE), (&known, &NoKeys), &volume(2)).await.unwrap();
    assert_eq!(looked, SealOutcome::Nothing);
    assert!(!has_unproven((&store, PLACE), (&known, &NoKeys), &volume(2).node).await.unwrap());
    start_restore(&world.lifeboat(0), &store, &draft, Some(&world.author), (&known, &NoKeys)).await.unwrap();
    let looked = seal_newest(&home, (&store, PLACE), (&known, &NoKeys), &volume(2)).await.unwrap();
    let id = draft.order.restore_id.clone();
    assert_eq!(looked, SealOutcome::WantsJoinCode(id.clone()));
    let joined = JoinCodeKeys { key: key(), digest: digest_of(&world) };
    let mut elsewhere = volume(2);
    elsewhere.placed_cluster = Some(super::world::NEW);
    let looked = seal_newest(&home, (&store, PLACE), (&known, &joined), &elsewhere).await.unwrap();
    assert_eq!(looked, SealOutcome::Ignored(id.clone(), SealRefusal::OtherCluster));
    assert!(find_restores(&home).unwrap().is_empty());
    let looked = seal_newest(&home, (&store, PLACE), (&known, &joined), &volume(2)).await.unwrap();
    assert!(matches!(looked, SealOutcome::Sealed(..)));
    let looked = seal_newest(&home, (&store, PLACE), (&known, &joined), &volume(2)).await.unwrap();
    assert_eq!(looked, SealOutcome::Ignored(id, SealRefusal::Known));
}

/// The agent that ordered it, and the same agent as one that follows the object.
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn an_order_found_by_several_at_once_is_sealed_once_and_known_to_the_others() {
    for _ in 0..20 {
        let world = SimulatedMasters::new(3);
        let (store, known, draft) = (world.shared_store(), world.known(), world.draft());
        start_restore(&world.lifeboat(0), &store, &draft, Some(&world.author), (&known, &NoKeys)).await.unwrap();
        let digest = digest_of(&world);
        let looking = (0..4).map(|_| {
            let (home, store, known) = (world.lifeboat(2), Arc::clone(&store), world.known());
            let joined = JoinCodeKeys { key: key(), digest: digest.clone() };
            tokio::spawn(
                async move { seal_newest(&home, (&store, PLACE), (&known, &joined), &volume(2)).await.unwrap() },
            )
        });
        let mut sealed = 0;
        for looked in looking.collect::<Vec<_>>() {
            match looked.await.unwrap() {
                SealOutcome::Sealed(..) => sealed += 1,
                other => assert_eq!(other, SealOutcome::Ignored(draft.order.restore_id.clone(), SealRefusal::Known)),
            }
        }
        assert_eq!(sealed, 1);
    }
}

#[tokio::test(start_paused = true)]
async fn an_unsigned_order_counts_only_for_who_entered_its_code() {
    let world = SimulatedMasters::new(3);
    let (store, known, draft) = (world.shared_store(), lifeboat_crds::signing::KnownKeys::default(), world.draft());
    let started = start_restore(&world.lifeboat(0), &store, &draft, None, (&known, &NoKeys)).await.unwrap();
    let home = world.lifeboat(1);
    let looked = seal_newest(&home, (&store, PLACE), (&known, &NoKeys), &volume(1)).await.unwrap();
    assert_eq!(looked, SealOutcome::Nothing);
    assert!(has_unproven((&store, PLACE), (&known, &NoKeys), &volume(1).node).await.unwrap(), "a code may tell");
    let joined = JoinCodeKeys { key: key(), digest: started.digest };
    let looked = seal_newest(&home, (&store, PLACE), (&known, &joined), &volume(1)).await.unwrap();
    assert!(matches!(looked, SealOutcome::Sealed(..)), "{looked:?}");
}

#[tokio::test(start_paused = true)]
async fn a_replaced_installation_key_shows_that_a_restore_has_ended_but_joins_none() {
    let world = SimulatedMasters::new(3);
    let id = world.order_and_seal().await;
    let (store, known, wiped) = (world.shared_store(), world.known(), tempfile::tempdir().unwrap());
    let (home, next, author) = (wiped.path(), world.attempt(2), Some(&world.author));
    let joined = seal_newest(home, (&store, PLACE), (&known, &EarlierKeys), &volume(2)).await.unwrap();
    assert_eq!(joined, seal_newest(home, (&store, PLACE), (&known, &NoKeys), &volume(2)).await.unwrap());
    let early = start_restore(home, &store, &next, author, (&known, &EarlierKeys)).await;
    assert!(matches!(early, Err(RestoreStartError::Refused(StartRefusal::AnotherActive))), "{early:?}");

    world.run_all(&id).await;
    let blind = start_restore(home, &store, &next, author, (&known, &NoKeys)).await;
    assert!(matches!(blind, Err(RestoreStartError::Refused(StartRefusal::AnotherActive))), "{blind:?}");
    assert_eq!(start_restore(home, &store, &next, author, (&known, &EarlierKeys)).await.unwrap().slot, 1);
}

/// The order of a later attempt that calls m2 lost, and what the author knows of the one before.
fn without_m2(world: &SimulatedMasters) -> (OrderDraft, JoinCodeKeys) {
    let mut draft = world.attempt(2);
    draft.order.lost = draft.order.members.split_off(2);
    draft.order = approved(draft.order);
    (draft, JoinCodeKeys { key: key(), digest: digest_of(world) })
}

#[tokio::test(start_paused = true)]
async fn a_member_that_dies_for_good_keeps_no_later_restore_away_that_calls_it_lost() {
    let world = SimulatedMasters::new(3);
    let id = world.order_and_seal().await;
    let dying = tokio::spawn(Arc::clone(&world).run_one(2, id.clone()));
    let others = [0, 1].map(|index| tokio::spawn(Arc::clone(&world).run_one(index, id.clone())));
    // It has staged, and shown that.
    tokio::time::sleep(std::time::Duration::from_secs(47)).await;
    dying.abort();
    for other in others {
        other.await.unwrap();
    }
    let (store, known) = (world.shared_store(), world.known());
    let (without, joined) = without_m2(&world);
    let again =
        start_restore(&world.lifeboat(0), &store, &world.attempt(2), Some(&world.author), (&known, &joined)).await;
    assert!(matches!(again, Err(RestoreStartError::Refused(StartRefusal::AnotherActive))), "{again:?}");
    let started =
        start_restore(&world.lifeboat(0), &store, &without, Some(&world.author), (&known, &joined)).await.unwrap();
    assert_eq!(started.slot, 1);
}

#[tokio::test(start_paused = true)]
async fn an_order_that_nobody_is_left_to_decide_is_rolled_back_before_the_next() {
    let world = SimulatedMasters::new(1);
    let id = world.order_and_seal().await;
    let running = tokio::spawn(Arc::clone(&world).run_one(0, id.clone()));
    tokio::time::sleep(std::time::Duration::from_secs(47)).await;
    running.abort();
    let _ = running.await;
    let (store, known) = (world.shared_store(), world.known());
    let joined = JoinCodeKeys { key: key(), digest: digest_of(&world) };
    // Its disk is new.
    std::fs::remove_dir_all(world.lifeboat(0)).unwrap();
    let next = world.attempt(2);
    let started =
        start_restore(&world.lifeboat(0), &store, &next, Some(&world.author), (&known, &joined)).await.unwrap();
    assert_eq!(started.slot, 1);
    let decision = super::decision(&world, &id).await;
    assert_eq!(decision["payload"]["verdict"], "Rollback");
    // And it takes part without old data.
    let joined = JoinCodeKeys { key: key(), digest: started.digest };
    let empty = lifeboat_executor::NodeData { placed_cluster: None, ..volume(0) };
    let sealed = seal_newest(&world.lifeboat(0), (&store, PLACE), (&known, &joined), &empty).await.unwrap();
    assert!(matches!(sealed, SealOutcome::Sealed(..)), "{sealed:?}");
}

#[tokio::test(start_paused = true)]
async fn one_who_lost_its_journal_does_not_take_part_twice() {
    let world = SimulatedMasters::new(3);
    let id = world.order_and_seal().await;
    let running = tokio::spawn(Arc::clone(&world).run_one(2, id.clone()));
    tokio::time::sleep(std::time::Duration::from_secs(60)).await;
    running.abort();
    let _ = running.await;
    std::fs::remove_dir_all(world.lifeboat(2)).unwrap();
    let (store, known) = (world.shared_store(), world.known());
    let joined = JoinCodeKeys { key: key(), digest: digest_of(&world) };
    let looked = seal_newest(&world.lifeboat(2), (&store, PLACE), (&known, &joined), &volume(2)).await.unwrap();
    assert_eq!(looked, SealOutcome::Ignored(id, SealRefusal::HasMarks));
}

/// What a master goes by that takes no part.
#[tokio::test(start_paused = true)]
async fn orders_are_read_with_their_decisions_and_what_proves_nothing_is_told_apart() {
    let world = SimulatedMasters::new(3);
    let (store, known) = (world.shared_store(), world.known());
    let joined = JoinCodeKeys { key: key(), digest: digest_of(&world) };
    let mut orders = PublishedOrders::default();
    let proofs = async |orders: &mut PublishedOrders, place, keys: &dyn lifeboat_executor::KnownRestoreKeys| {
        let found = orders.read((&store, place), (&known, keys), &"m9".into()).await.unwrap();
        found.into_iter().map(|found| found.proof).collect::<Vec<_>>()
    };
    assert_eq!(proofs(&mut orders, PLACE, &joined).await, []);
    let id = world.order_and_seal().await;
    assert_eq!(proofs(&mut orders, PLACE, &joined).await, [OrderProof::Authentic(None)]);
    assert_eq!(proofs(&mut orders, PLACE, &NoKeys).await, [OrderProof::Unknown], "its decision could be anybody's");
    world.check(&world.run_all(&id).await);
    let committed = [OrderProof::Authentic(Some(lifeboat_crds::mark::RestoreVerdict::Commit))];
    assert_eq!(proofs(&mut orders, PLACE, &joined).await, committed);
    assert_eq!(proofs(&mut orders, PLACE, &NoKeys).await, committed, "what was decided stays so");
    // Copied below the name of another cluster, it is none of that one's.
    for object in store.list_all(&format!("{PLACE}/"), 1000).await.unwrap() {
        let copy = object.key.as_str().replacen(PLACE, "other", 1);
        let bytes = store.get_small(&object.key, 1 << 20).await.unwrap();
        let copy = lifeboat_storage::ObjectKey::parse(copy).unwrap();
        store.put(&copy, bytes, lifeboat_storage::PutMode::CreateNew).await.unwrap();
    }
    assert_eq!(proofs(&mut PublishedOrders::default(), "other", &joined).await, []);
}
