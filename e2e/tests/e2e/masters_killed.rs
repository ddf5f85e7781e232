//! `kill -9` at every step of a restore and of a re-initialisation, then started again as a kubelet does, or typed
//! again as a person does: the old data or the new, never a mixture, never an empty cluster. Runs a build that can be
//! told where to kill itself.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::masters::{BuildKind, MANIFESTS_OFF, TestMasters, etcd_only};
use lifeboat_e2e::wait::eventually;
use lifeboat_testbed::EtcdLine;

/// What etcd says once in each of its lives.
const SERVES: &str = "published local member to cluster through raft";
const FILE: &str = "/var/lib/lifeboat/etcd.db";
const ORDER: &str = "/var/lib/lifeboat/etcd.db.order";

/// Before and after each effect of a restore, and within them, in order; there is no WAL of its own here.
const RESTORE: [&str; 9] = [
    "FileIsProven",
    "FileIsUnpacked",
    "After(Stage)",
    "After(TakeLocks)",
    IS_WRITTEN,
    IS_EXCHANGED,
    "Before(TidyUp)",
    "ResultIsWritten",
    "FileIsGone",
];
/// The exchange is written down.
const IS_WRITTEN: &str = "Before(Exchange { tree: Member, to: New })";
const IS_EXCHANGED: &str = "After(Exchange { tree: Member, to: New })";
/// Before and after each effect of a re-initialisation, in order; one run of it each. After a kill etcd is held, and
/// the lock is left to its lease, so that the run is without those effects then.
const REJOINS: [&[&str]; 4] = [
    &[
        "Before(TakeLock)",
        "After(TakeLock)",
        "Before(TakeSnapshot)",
        "After(TakeSnapshot)",
        "Before(Remove)",
        "After(Remove)",
        "Before(AddLearner)",
        "After(AddLearner)",
        "Before(MoveAside)",
        "After(MoveAside)",
        "Before(WriteManifest)",
        "After(WriteManifest)",
        "Before(Start)",
        "After(Start)",
        "Before(Promote)",
        "After(Promote)",
    ],
    &["Before(Stop)"],
    &["After(Stop)"],
    &["Before(DropLock)"],
];

/// Three supervised nodes, and the ID of their cluster. Each has a backup in [`FILE`] that holds `before`, but not `after`.
async fn start(name: &str) -> Result<(TestMasters, u64)> {
    let masters =
        TestMasters::start_supervised(etcd_only(name, 3, EtcdLine::V3_5)?, BuildKind::WithCrashPoints).await?;
    masters.create("before").await?;
    masters.back_up_to_all(FILE).await?;
    masters.create("after").await?;
    let cluster = masters.see_equal().await?;
    Ok((masters, cluster))
}

#[tokio::test]
async fn a_restore_killed_at_every_step_is_done_once() -> Result<()> {
    let (masters, before) = start("killed-restore").await?;
    let [first, second, third] = masters.nodes() else { unreachable!("three masters") };
    masters.stop_all().await?;
    masters.restore_on_all(FILE, &[]).await?;
    // The first is killed at each step in one restore; the others once each, where it hurts most.
    let plans = [(first, &RESTORE[..]), (second, &[IS_WRITTEN]), (third, &[IS_EXCHANGED])];
    let from: Vec<u64> = masters.nodes().iter().map(|node| masters.log_end(node)).collect();
    for (node, points) in plans {
        masters.crash_at(node, points)?;
        node.start_pod("etcd").await?;
    }
    masters.bed.etcd_healthy(Duration::from_secs(120)).await?;
    for ((node, points), from) in plans.into_iter().zip(from) {
        ensure!(masters.crashes_left(node).is_empty(), "{} never met {:?}", node.name, masters.crashes_left(node));
        let log = masters.log_from(node, from)?;
        ensure!(log.matches("--- testbed starts").count() == points.len() + 1, "{}", node.pod_log("etcd").display());
        ensure!(log.matches(SERVES).count() == 1, "etcd ran in between: {}", node.pod_log("etcd").display());
        ensure!(masters.read_json(node, "restore-result")?["state"] == "Restored");
        let names = masters.files(node)?;
        ensure!(!names.iter().any(|name| name.starts_with("restore.db")), "{names:?}");
    }
    ensure!(masters.see_equal().await? != before);
    ensure!(masters.created().await? == ["before"]);
    masters.bed.shutdown().await
}

/// Killed before anything was exchanged, and taken back then: the old data, whole.
#[tokio::test]
async fn a_restore_killed_early_can_be_aborted() -> Result<()> {
    let (masters, before) = start("killed-early").await?;
    masters.stop_all().await?;
    masters.restore_on_all(FILE, &[]).await?;
    let first = &masters.nodes()[0];
    masters.crash_at(first, &["After(TakeLocks)"])?;
    first.start_pod("etcd").await?;
    eventually("the kill", Duration::from_secs(60), async || {
        anyhow::Ok(masters.crashes_left(first).is_empty().then_some(()))
    })
    .await?;
    // The manifest goes before the kubelet starts the container again; where it was quicker, it is restored by now.
    first.stop_pod("etcd").await?;
    let status = masters.restore(first, &["--status", "-o", "json"]).await?.done()?.json()?;
    if status["state"] == "Staged" {
        for node in masters.nodes() {
            masters.restore(node, &["--abort"]).await?.done()?;
        }
    }
    masters.start_etcd().await?;
    let cluster = masters.see_equal().await?;
    ensure!((cluster == before) == (status["state"] == "Staged"), "{status:#}");
    masters.bed.shutdown().await
}

/// Killed while a person restores by `--perform`: the next `--perform` goes on, and nothing of it can be taken back
/// once the exchange is written down.
#[tokio::test]
async fn a_perform_killed_at_every_step_is_finished_by_the_next() -> Result<()> {
    let (masters, before) = start("killed-perform").await?;
    let [first, second, third] = masters.nodes() else { unreachable!("three masters") };
    masters.stop_all().await?;
    masters.crash_at(first, &RESTORE)?;
    let killed = masters.restore_until_crash(first, &["--file", FILE, "--perform"]).await?;
    killed.ended(-1, &[&masters.restore_code(first, &["--manifest-dir", MANIFESTS_OFF]).await?])?;
    for point in RESTORE {
        let left = masters.crashes_left(first);
        ensure!(!left.iter().any(|one| one == point), "{point} was not met: {left:?}");
        if [IS_WRITTEN, IS_EXCHANGED, "Before(TidyUp)"].contains(&point) {
            masters
                .restore(first, &["--abort"])
                .await?
                .refused_as("file-restore-too-late-to-abort-supervised")
                .context(point)?;
        }
        let status = masters.restore(first, &["--status", "-o", "json"]).await?.done()?.json()?;
        let said = masters.restore_until_crash(first, &["--perform"]).await?;
        let (state, code) = match point {
            "FileIsProven" | "FileIsUnpacked" | "After(Stage)" | "After(TakeLocks)" => ("Staged", -1),
            // The last: with the file gone the old data still gets its name.
            "FileIsGone" => ("Swapping", 0),
            _ => ("Swapping", -1),
        };
        ensure!(status["state"] == state, "after {point}: {status:#}");
        said.ended(code, &[]).context(point)?;
    }
    // On the others the same command once more goes on.
    masters.crash_at(second, &[IS_WRITTEN])?;
    for node in [second, third] {
        std::fs::copy(first.path(ORDER), node.path(ORDER))?;
        let args = ["--file", FILE, "--order", ORDER, "--perform"];
        if node.name == second.name {
            masters.restore_until_crash(node, &args).await?.ended(-1, &[])?;
        }
        masters.restore(node, &args).await?.done()?;
    }
    for node in masters.nodes() {
        ensure!(masters.read_json(node, "restore-result")?["state"] == "Restored");
        let names = masters.files(node)?;
        ensure!(!names.iter().any(|name| name == "restore.db"), "{names:?}");
        masters.restore(node, &["--perform"]).await?.refused_as("file-restore-already-done")?;
    }
    masters.start_etcd().await?;
    ensure!(masters.see_equal().await? != before);
    ensure!(masters.created().await? == ["before"]);
    masters.bed.shutdown().await
}

#[tokio::test]
async fn a_member_killed_at_every_step_of_its_repair_comes_back() -> Result<()> {
    let (masters, cluster) = start("killed-member").await?;
    // With an empty directory, the manifest of the first node would start a cluster of its own.
    let node = &masters.nodes()[0];
    for points in REJOINS {
        let old = masters.told(node).await?.member;
        masters.crash_at(node, points)?;
        let said = masters.run(node, &["etcd", "reinitialize", "--wait", "--again", "-o", "json"]).await?.done()?;
        ensure!(said.json()?["outcome"] == "Done", "{said:?}");
        ensure!(masters.crashes_left(node).is_empty(), "never met {:?}", masters.crashes_left(node));
        ensure!(masters.see_equal().await? == cluster, "another cluster was born");
        ensure!(masters.members().await?[&node.name] != old);
    }
    ensure!(masters.created().await? == ["after", "before"]);
    masters.bed.shutdown().await
}
