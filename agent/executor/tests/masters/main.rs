//! Three masters, the shipped protocol, real journals and a bucket that misbehaves: all end alike, whatever is killed
//! when.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod starting;
mod world;

use std::sync::Arc;
use std::time::Duration;

use lifeboat_crds::journal::{JournalRecord, StoppedProgram};
use lifeboat_crds::mark::{Outcome, Reason, RestoreVerdict, decision_key, outcome_key};
use lifeboat_crds::order::OrderedMember;
use lifeboat_protocol::ProtocolPhase;
use lifeboat_protocol::next_step::{Effect, EtcdClients};
use lifeboat_protocol::observed::{AdministratorRequests, ControlPlane, EtcdState};
use lifeboat_storage::{DirectoryStore, Fault, ObjectKey, ObjectStore, Operation, StoreError};

use world::{PLACE, SimulatedMasters, approved, has_recorded, name, phase_on};

async fn decision(world: &SimulatedMasters, id: &lifeboat_crds::order::RestoreId) -> serde_json::Value {
    let key = ObjectKey::parse(decision_key(PLACE, id)).unwrap();
    serde_json::from_slice(&world.store.get_small(&key, 1 << 16).await.unwrap()).unwrap()
}

#[tokio::test(start_paused = true)]
async fn a_restore_without_faults_is_committed_and_says_so_in_the_bucket() {
    let world = SimulatedMasters::new(3);
    let id = world.order_and_seal().await;
    assert_eq!(world.check(&world.run_all(&id).await), Outcome::Committed);
    assert_eq!(decision(&world, &id).await["payload"]["verdict"], "Commit");
    for index in 0..3 {
        let key = ObjectKey::parse(outcome_key(PLACE, &id, &name(index))).unwrap();
        let bytes = world.store.get_small(&key, 1 << 16).await.unwrap();
        let outcome: serde_json::Value = serde_json::from_slice(&bytes).unwrap();
        assert_eq!(outcome["payload"]["outcome"], "Committed");
        assert_eq!(outcome["payload"]["revision"], world::BUMP_TO);
        assert_eq!(phase_on(&world.lifeboat(index), &id), ProtocolPhase::Over(Outcome::Committed));
    }
}

#[tokio::test(start_paused = true)]
async fn the_same_holds_over_a_directory_on_a_real_file_system() {
    let dir = tempfile::tempdir().unwrap();
    let store = DirectoryStore::new("backups", dir.path().to_owned(), None).unwrap().with_reserve_percent(0);
    let world = SimulatedMasters::over(3, store);
    let id = world.order_and_seal().await;
    assert_eq!(world.check(&world.run_all(&id).await), Outcome::Committed);
}

#[tokio::test(start_paused = true)]
async fn a_cluster_of_one_is_restored_too() {
    let world = SimulatedMasters::new(1);
    let id = world.order_and_seal().await;
    assert_eq!(world.check(&world.run_all(&id).await), Outcome::Committed);
}

#[tokio::test(start_paused = true)]
async fn what_one_master_cannot_do_puts_all_back_and_the_decision_says_what_it_was() {
    for effect in [Effect::Stage, Effect::TakeSafetyBackup, Effect::StartAlone { clients: EtcdClients::Configured }] {
        let world = SimulatedMasters::new(3);
        let id = world.order_and_seal().await;
        let index = if effect == Effect::TakeSafetyBackup { 0 } else { 1 };
        world.masters()[index].never = Some(effect);
        assert_eq!(world.check(&world.run_all(&id).await), Outcome::RolledBack, "{effect}");
        let decision = decision(&world, &id).await;
        assert_eq!(decision["payload"]["verdict"], "Rollback");
        let message = decision["payload"]["message"].as_str().unwrap();
        assert!(message.contains("it cannot be done here"), "{effect}: {message}");
        assert!(world.masters()[index].told.contains(&format!("gives up: {effect}: it cannot be done here")));
    }
}

#[tokio::test(start_paused = true)]
async fn what_fails_for_the_same_reason_again_and_again_ends_it_soon_and_every_master_says_why() {
    let effects = [Effect::Stage, Effect::TakeSafetyBackup, Effect::SaveManifests, Effect::Hold];
    for effect in effects {
        let world = SimulatedMasters::new(3);
        let id = world.order_and_seal().await;
        let index = if effect == Effect::TakeSafetyBackup { 0 } else { 1 };
        world.masters()[index].fails = Some(effect);
        let begun = tokio::time::Instant::now();
        assert_eq!(world.check(&world.run_all(&id).await), Outcome::RolledBack, "{effect}");
        assert!(begun.elapsed() < Duration::from_secs(120), "{effect}: {:?}", begun.elapsed());
        for master in world.masters().iter() {
            let says_why = |line: &String| line.starts_with("gives up: ") && line.contains("read-only file system");
            assert!(master.told.iter().any(says_why), "{effect}: {}", world.story());
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_deadline_says_what_was_waited_for() {
    let world = SimulatedMasters::new(3);
    let id = world.order_and_seal().await;
    // The third never begins.
    let ends = (0..2).map(|index| tokio::spawn(Arc::clone(&world).run_one(index, id.clone())));
    for ended in futures::future::join_all(ends).await {
        assert_eq!(ended.unwrap(), Outcome::RolledBack);
    }
    let why = "gives up: waiting for m2 to stage the backup".to_owned();
    assert!(world.masters()[0].told.contains(&why), "{}", world.story());
}

#[tokio::test(start_paused = true)]
async fn a_cancel_on_one_master_at_any_moment_ends_all_alike() {
    let (mut back, mut forward) = (0, 0);
    for seconds in [0, 1, 20, 46, 50, 56, 57, 58, 59, 60, 61, 62, 65, 70, 80] {
        let world = SimulatedMasters::new(3);
        let id = world.order_and_seal().await;
        let later = Arc::clone(&world);
        tokio::spawn(async move {
            tokio::time::sleep(Duration::from_secs(seconds)).await;
            later.masters()[2].wishes = AdministratorRequests { cancel: true, ..AdministratorRequests::default() };
        });
        match world.check(&world.run_all(&id).await) {
            Outcome::Committed => forward += 1,
            Outcome::RolledBack => back += 1,
        }
    }
    assert!(back > 3 && forward > 1, "{back} back, {forward} forward");
}

#[tokio::test(start_paused = true)]
async fn staging_is_given_up_as_soon_as_it_is_cancelled() {
    let world = SimulatedMasters::new(3);
    let id = world.order_and_seal().await;
    world.masters()[1].wishes = AdministratorRequests { cancel: true, ..AdministratorRequests::default() };
    let begun = tokio::time::Instant::now();
    assert_eq!(world.check(&world.run_all(&id).await), Outcome::RolledBack);
    assert!(begun.elapsed() < Duration::from_secs(20), "{:?}", begun.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_master_that_is_called_lost_and_is_there_calls_it_off_before_anything_is_stopped() {
    let world = SimulatedMasters::new(3);
    let mut draft = world.draft();
    draft.order.lost =
        vec![OrderedMember { node_name: name(3), name: "m3".to_owned(), ..draft.order.members[2].clone() }];
    draft.order = approved(draft.order);
    let id = world.seal_all(draft).await;
    let later = Arc::clone(&world);
    tokio::spawn(async move {
        tokio::time::sleep(Duration::from_secs(20)).await;
        later.masters()[1].hears_the_lost = true;
    });
    assert_eq!(world.check(&world.run_all(&id).await), Outcome::RolledBack);
    assert_eq!(decision(&world, &id).await["payload"]["reason"], "LostMemberAnswers");
    let stopped = world.masters().iter().any(|master| master.told.iter().any(|words| words.contains("stopping etcd")));
    assert!(!stopped, "{}", world.story());
}

/// Kills one executor at each of its moments in turn: before a look, before and after an effect.
async fn kill_everywhere(master: usize) -> u64 {
    let mut moment = 0;
    loop {
        moment += 1;
        let world = SimulatedMasters::new(3);
        let id = world.order_and_seal().await;
        world.kill_at(master, moment);
        let outcome = world.check(&world.run_all(&id).await);
        if !world.has_struck() {
            return moment - 1;
        }
        assert_eq!(outcome, Outcome::Committed, "a killed executor goes on, at {moment}: {}", world.story());
    }
}

#[tokio::test(start_paused = true)]
async fn an_executor_killed_at_any_moment_goes_on_where_it_was() {
    let author = kill_everywhere(0).await;
    let other = kill_everywhere(2).await;
    assert!(author > 40 && other > 40, "{author} and {other} moments were struck");
}

fn unavailable() -> StoreError {
    StoreError::Unavailable { store: "memory".into(), words: "reset by peer".into() }
}

#[tokio::test(start_paused = true)]
async fn a_write_whose_answer_is_lost_and_a_write_that_is_lost_end_alike_on_all() {
    // Every write of a restore without faults, from the first mark on.
    let world = SimulatedMasters::new(3);
    let id = world.order_and_seal().await;
    let before = world.store.calls(Operation::Put);
    world.check(&world.run_all(&id).await);
    let writes = world.store.calls(Operation::Put);
    assert!(writes - before > 20, "{}", writes - before);
    for call in before + 1..=writes {
        for fault in [Fault::LandThenFail(unavailable()), Fault::Fail(unavailable()), Fault::Hang] {
            let world = SimulatedMasters::new(3);
            let id = world.order_and_seal().await;
            world.store.plan(Operation::Put, call, fault.clone());
            let outcome = world.check(&world.run_all(&id).await);
            assert_eq!(outcome, Outcome::Committed, "write {call}, {fault:?}: {}", world.story());
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_store_that_is_away_for_good_before_anything_stopped_puts_all_back_by_themselves() {
    let world = SimulatedMasters::new(3);
    let id = world.order_and_seal().await;
    world.store.set_down(true);
    let later = Arc::clone(&world);
    tokio::spawn(async move {
        tokio::time::sleep(Duration::from_secs(5000)).await;
        later.store.set_down(false);
    });
    assert_eq!(world.check(&world.run_all(&id).await), Outcome::RolledBack);
    assert!(world.masters().iter().all(|master| !has_recorded(master, &JournalRecord::IntendQuiesced)));
}

#[tokio::test(start_paused = true)]
async fn a_store_that_goes_away_at_any_second_and_comes_back_ends_all_alike() {
    let (mut back, mut forward) = (0, 0);
    for seconds in 40..75 {
        let world = SimulatedMasters::new(3);
        let id = world.order_and_seal().await;
        let later = Arc::clone(&world);
        tokio::spawn(async move {
            tokio::time::sleep(Duration::from_secs(seconds)).await;
            later.store.set_down(true);
            tokio::time::sleep(Duration::from_secs(4000)).await;
            later.store.set_down(false);
        });
        match world.check(&world.run_all(&id).await) {
            Outcome::Committed => forward += 1,
            Outcome::RolledBack => back += 1,
        }
    }
    assert!(back > 0 && forward > 0, "{back} back, {forward} forward");
}

#[tokio::test(start_paused = true)]
async fn a_store_that_is_read_and_takes_no_writes_keeps_nobody_from_giving_up_in_time() {
    let world = SimulatedMasters::new(3);
    let id = world.order_and_seal().await;
    let (running, ran) = (Arc::clone(&world), id.clone());
    let ended = tokio::spawn(async move { running.run_all(&ran).await });
    until(&world, "staged data", |master| has_recorded(master, &JournalRecord::Staged)).await;
    // What they have staged is shown, and not yet renewed as a sign of life.
    tokio::time::sleep(Duration::from_millis(500)).await;
    world.store.set_read_only(true);
    // The order gives an hour to stage.
    tokio::time::sleep(Duration::from_secs(3700)).await;
    let late = JournalRecord::Left { reason: Reason::DeadlineExceeded };
    assert!(world.masters().iter().all(|master| has_recorded(master, &late)), "{}", world.story());
    world.store.set_read_only(false);
    assert_eq!(world.check(&ended.await.unwrap()), Outcome::RolledBack);
}

/// Waits, a little at a time, until a master is as wanted.
async fn until(world: &SimulatedMasters, what: &str, is_so: impl Fn(&world::SimulatedMaster) -> bool) -> usize {
    for _ in 0..1_000_000 {
        if let Some(index) = world.masters().iter().position(&is_so) {
            return index;
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    panic!("{what} is never seen: {}", world.story())
}

#[tokio::test(start_paused = true)]
async fn in_doubt_a_store_that_hangs_keeps_nobody_from_its_own_safety_and_from_saying_so() {
    let world = SimulatedMasters::new(2);
    let id = world.order_and_seal().await;
    let (running, ran) = (Arc::clone(&world), id.clone());
    let ended = tokio::spawn(async move { running.run_all(&ran).await });
    let doubts = |master: &world::SimulatedMaster| has_recorded(master, &JournalRecord::IntendVerified);
    let index = until(&world, "doubt", doubts).await;
    world.store.set_hanging(true);
    // An API server comes up by itself beside undecided data.
    world.masters()[index].host.control_plane = ControlPlane::Some;
    tokio::time::sleep(Duration::from_secs(60)).await;
    assert_eq!(world.masters()[index].host.control_plane, ControlPlane::None, "{}", world.story());
    assert!(world.masters()[index].told.iter().any(|line| line.starts_with("IN DOUBT")), "{}", world.story());
    world.store.set_hanging(false);
    world.check(&ended.await.unwrap());
}

/// Its silence counts once on the way back, not before every step.
#[tokio::test(start_paused = true)]
async fn a_store_that_hangs_hardly_lengthens_the_way_back() {
    let world = SimulatedMasters::new(2);
    let id = world.order_and_seal().await;
    world.masters()[0].never = Some(Effect::StartAlone { clients: EtcdClients::Configured });
    let (running, ran) = (Arc::clone(&world), id.clone());
    let ended = tokio::spawn(async move { running.run_all(&ran).await });
    let left =
        |master: &world::SimulatedMaster| has_recorded(master, &JournalRecord::Left { reason: Reason::StepFailed });
    let index = until(&world, "a master on its way back", left).await;
    world.store.set_hanging(true);
    let begun = tokio::time::Instant::now();
    until(&world, "the old data", |master| left(master) && master.host.control_plane == ControlPlane::All).await;
    assert!(begun.elapsed() < Duration::from_secs(60), "master {index}, {:?}: {}", begun.elapsed(), world.story());
    world.store.set_hanging(false);
    assert_eq!(world.check(&ended.await.unwrap()), Outcome::RolledBack);
}

#[tokio::test(start_paused = true)]
async fn old_data_that_cannot_run_keeps_neither_this_restore_from_its_end_nor_the_next_from_its_beginning() {
    let world = SimulatedMasters::new(2);
    let id = world.order_and_seal().await;
    {
        let mut masters = world.masters();
        (masters[0].rotten, masters[0].never) = (true, Some(Effect::StartAlone { clients: EtcdClients::Configured }));
    }
    let begun = tokio::time::Instant::now();
    assert_eq!(world.run_all(&id).await, [Outcome::RolledBack; 2]);
    assert!(begun.elapsed() < Duration::from_secs(300), "{:?}", begun.elapsed());
    assert!(
        has_recorded(&world.masters()[0], &JournalRecord::LeftDown { program: StoppedProgram::Etcd }),
        "{}",
        world.story()
    );
    let key = ObjectKey::parse(outcome_key(PLACE, &id, &name(0))).unwrap();
    let outcome = String::from_utf8(world.store.get_small(&key, 1 << 16).await.unwrap().to_vec()).unwrap();
    assert!(outcome.contains("etcd does not run on it"), "{outcome}");
    world.masters()[0].never = None;
    let next = world.order_next(2).await;
    assert_eq!(world.check(&world.run_all(&next).await), Outcome::Committed);
}

#[tokio::test(start_paused = true)]
async fn a_master_without_data_starts_nothing_when_all_go_back_and_takes_part_in_the_next() {
    let world = SimulatedMasters::new(3);
    world.masters()[1].bare = true;
    let id = world.order_and_seal().await;
    world.masters()[2].never = Some(Effect::StartAlone { clients: EtcdClients::Configured });
    assert_eq!(world.run_all(&id).await, [Outcome::RolledBack; 3]);
    let runs = |index: usize| {
        let host = world.masters()[index].host;
        (host.control_plane, host.etcd, host.held)
    };
    assert_eq!(runs(0), (ControlPlane::All, EtcdState::Full, false));
    assert_eq!(runs(1), (ControlPlane::None, EtcdState::Stopped, true), "an empty directory becomes an empty cluster");
    world.masters()[2].never = None;
    let next = world.order_next(2).await;
    assert_eq!(world.check(&world.run_all(&next).await), Outcome::Committed);
}

#[tokio::test(start_paused = true)]
async fn time_that_passed_before_a_kill_counts_for_the_deadline() {
    let world = SimulatedMasters::new(2);
    let id = world.order_and_seal().await;
    // The other one never stages, and this one is killed again and again while it waits.
    let waiting = tokio::spawn(Arc::clone(&world).run_one(0, id.clone()));
    let begun = tokio::time::Instant::now();
    for _ in 0..100 {
        world.kill_at(0, 40);
        tokio::time::sleep(Duration::from_secs(30)).await;
    }
    tokio::time::sleep(Duration::from_secs(1500)).await;
    assert!(has_recorded(&world.masters()[0], &JournalRecord::Left { reason: Reason::DeadlineExceeded }));
    assert!(begun.elapsed() < Duration::from_secs(4600));
    waiting.abort();
}

#[tokio::test(start_paused = true)]
async fn a_forged_decision_is_ignored_and_told() {
    let world = SimulatedMasters::new(3);
    let id = world.order_and_seal().await;
    let key = ObjectKey::parse(decision_key(PLACE, &id)).unwrap();
    let forged = br#"{"formatVersion":"1.0","payload":{"nodeName":"m0","verdict":"Commit"},"mac":"AAAA"}"#;
    world.store.put(&key, forged.as_slice().into(), lifeboat_storage::PutMode::Overwrite).await.unwrap();
    let later = Arc::clone(&world);
    tokio::spawn(async move {
        tokio::time::sleep(Duration::from_secs(600)).await;
        later.store.delete(&key).await.unwrap();
    });
    assert_eq!(world.check(&world.run_all(&id).await), Outcome::Committed);
    let told = world.masters()[0].told.clone();
    assert!(told.iter().any(|line| line.starts_with("ignored: decision.json")));
    assert_eq!(decision(&world, &id).await["payload"]["verdict"], RestoreVerdict::Commit.to_string());
}
