//! Stores that people have, each put to the conformance suite, to many who create one name at once, and to a backup of
//! a real etcd. Run by `make stores`, which brings the servers and takes the table.
//!
//! Another kind of store is another module with a `find`.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, clippy::print_stdout)]

#[path = "stores/buckets.rs"]
mod buckets;
#[path = "stores/busy.rs"]
mod busy;
#[path = "stores/candidate.rs"]
mod candidate;
#[path = "stores/clouds.rs"]
mod clouds;
#[path = "stores/directories.rs"]
mod directories;
#[path = "support/emulators.rs"]
mod emulators;
#[path = "support/front.rs"]
mod front;
#[path = "stores/full.rs"]
mod full;

use std::time::{Duration, Instant};

use candidate::{CandidateStore, FilledEtcd, RunningStore, directory_of};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use lifeboat_storage::{ObjectKey, ObjectStore, PutMode, conformance};

/// Who creates one name at once, how often, and for how long at most.
const CREATORS: u64 = 16;
const ROUNDS: usize = 1_000;
const RACING: Duration = Duration::from_secs(900);
/// After this long the next round begins beside those that are under way: SeaweedFS 4.18 has creators who meet ask for
/// a lock again and again, ever more seldom, for up to two minutes.
const PACE: Duration = Duration::from_millis(200);
/// Their connections stay below the 1024 files that a process may usually open.
const ROUNDS_UNDER_WAY: usize = 48;

const HEAD: &str =
    "| store | backups | restores by objects | rounds of sixteen creators | object lock |\n|---|---|---|---|---|\n";

/// Has many create one name at once, again and again; how often one of them was told that it did, and whether one alone
/// was each time.
async fn race(store: &dyn ObjectStore) -> (usize, bool) {
    let rounds = std::env::var("LIFEBOAT_STORES_ROUNDS").map_or(ROUNDS, |rounds| rounds.parse().unwrap());
    let begun = Instant::now();
    let (mut under_way, mut winners) = (FuturesUnordered::new(), Vec::new());
    for round in 0..rounds {
        if begun.elapsed() > RACING || winners.iter().any(|winners| *winners > 1) {
            break;
        }
        under_way.push(count_winners(store, round));
        let next = Instant::now() + PACE;
        while !under_way.is_empty() {
            match tokio::time::timeout_at(next.into(), under_way.next()).await {
                Ok(ended) => winners.extend(ended),
                Err(_) if under_way.len() < ROUNDS_UNDER_WAY => break,
                Err(_) => winners.extend(under_way.next().await),
            }
        }
    }
    winners.extend(under_way.collect::<Vec<usize>>().await);
    (winners.iter().filter(|winners| **winners > 0).count(), winners.iter().all(|winners| *winners <= 1))
}

/// How many of those who create one name at once are told that they did.
async fn count_winners(store: &dyn ObjectStore, round: usize) -> usize {
    let key = ObjectKey::parse(format!("contended/{round}")).unwrap();
    let creators = (0..CREATORS).map(|number| store.put(&key, number.to_string().into(), PutMode::CreateNew));
    futures::future::join_all(creators).await.iter().filter(|outcome| outcome.is_ok()).count()
}

/// What came of one store: its row, and what it should have kept.
async fn attempt(candidate: CandidateStore, etcd: &FilledEtcd) -> (String, Vec<String>) {
    let CandidateStore { name, start } = candidate;
    let begun = Instant::now();
    let mut tried: RunningStore = start.await;
    let (conditions, others): (Vec<_>, Vec<_>) = conformance::survey(tried.store.as_ref())
        .await
        .into_iter()
        .filter(|broken| !tried.excused.contains(&broken.promise))
        .partition(|broken| conformance::CONDITIONS.contains(&broken.promise));
    let (rounds, agrees) = if conditions.is_empty() { race(tried.store.as_ref()).await } else { (0, false) };
    let backup = tried.back_up(etcd);
    let lock = match tried.locks.take() {
        Some(locks) => Some(locks.await),
        None => None,
    };
    println!("{name}, {} s: {conditions:?} {others:?} {backup:?} {lock:?}", begun.elapsed().as_secs());
    let word = |holds: bool| if holds { "yes" } else { "no" };
    let backs_up = word(others.is_empty() && backup.is_ok());
    let locks = lock.map_or("–", |lock| word(lock.is_ok()));
    let row = format!("| {name} | {backs_up} | {} | {rounds} | {locks} |\n", word(agrees));
    let race = (conditions.is_empty() && !agrees).then(|| "two were told that they had created one name".to_owned());
    let broken = others.iter().map(ToString::to_string).chain(backup.err()).chain(race);
    let broken = broken.map(|words| format!("{name}: {words}"));
    (row, broken.collect())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the servers that `make stores` brings"]
async fn stores_are_tried() {
    let stores = directory_of("LIFEBOAT_STORES", "../../target/stores");
    let etcd = FilledEtcd::start();
    let (mut table, mut broken) = (String::new(), Vec::new());
    for candidate in buckets::find(&stores).into_iter().chain(clouds::find()).chain(directories::find()) {
        let (row, words) = attempt(candidate, &etcd).await;
        table += &row;
        broken.extend(words);
    }
    println!("{table}");
    if let Some(page) = std::env::var_os("LIFEBOAT_STORES_TABLE") {
        let text = std::fs::read_to_string(&page).unwrap();
        let (before, rest) = text.split_once("<!-- make stores -->\n").unwrap();
        let (_, after) = rest.split_once("<!-- end -->\n").unwrap();
        std::fs::write(&page, format!("{before}<!-- make stores -->\n{HEAD}{table}<!-- end -->\n{after}")).unwrap();
    }
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}
