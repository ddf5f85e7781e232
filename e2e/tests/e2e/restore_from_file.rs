//! `lifeboat restore … --file`: one command per node, typed one after the other, with no store and no manual steps.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::etcd::{connect, raise_nospace};
use lifeboat_e2e::masters::{
    BUMP, BuildKind, CRASH_FILE, LIFEBOAT, MasterCommandOutput, TestMasters, etcd_only, with_api,
};
use lifeboat_e2e::wait::eventually;
use lifeboat_testbed::{EtcdLine, TestbedNode};
use serde_json::{Value, json};

const LINE: EtcdLine = EtcdLine::V3_6;
const FILE: &str = "/root/etcd.db";
const RECORD: &str = "/var/lib/lifeboat/file-restore/record.json";
const MANIFESTS: &str = "/etc/kubernetes/manifests";
const SOON: Duration = Duration::from_secs(120);

/// Runs a command line as it was printed. A build with crash points obeys `TestMasters::crash_at`.
async fn enter(masters: &TestMasters, node: &TestbedNode, line: &str) -> Result<MasterCommandOutput> {
    let crash = format!("LIFEBOAT_CRASH_FILE={CRASH_FILE}");
    let words = line.strip_prefix("lifeboat ").context("not a lifeboat command")?.split(' ');
    let args: Vec<&str> = [crash.as_str(), LIFEBOAT].into_iter().chain(words).collect();
    masters.run_program(node, "env", &args).await
}

async fn report(masters: &TestMasters, node: &TestbedNode, line: &str) -> Result<Value> {
    enter(masters, node, &format!("{line} -o json")).await?.done()?.json()
}

fn printed(output: &MasterCommandOutput, start: &str) -> Result<String> {
    let line = output.out.lines().map(str::trim).find(|line| line.starts_with(start));
    line.map(str::to_owned).with_context(|| format!("no `{start}` in {output:?}"))
}

fn manifests(node: &TestbedNode) -> Result<Vec<(String, Vec<u8>)>> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(node.path(MANIFESTS))? {
        let entry = entry?;
        files.push((entry.file_name().to_string_lossy().into_owned(), std::fs::read(entry.path())?));
    }
    files.sort();
    Ok(files)
}

async fn wait_finished(masters: &TestMasters) -> Result<()> {
    for node in masters.nodes() {
        let is_finished = async || anyhow::Ok((!node.path(RECORD).exists()).then_some(()));
        let log = || std::fs::read_to_string(node.path(RECORD).with_file_name("log")).unwrap_or_default();
        eventually(&format!("the restore on {}", node.name), SOON, is_finished).await.with_context(log)?;
    }
    Ok(())
}

#[tokio::test]
async fn three_nodes_are_restored_from_a_file_by_one_printed_command_each() -> Result<()> {
    let masters = TestMasters::start_on(with_api("file-three", 3, LINE)?, BuildKind::Release).await?;
    let [first, second, third] = masters.nodes() else { unreachable!("three nodes") };
    masters.create("before").await?;
    raise_nospace(first).await?;
    masters.back_up_to_all(FILE).await?;
    masters.bed.etcdctl(first, &["alarm", "disarm"]).await?;
    masters.create("after").await?;
    let (old_cluster, original) = (masters.see_equal().await?, manifests(first)?);
    let (old_revision, etcd) = (masters.told(first).await?.revision, first.pod_pid("etcd"));

    let create = format!("lifeboat restore create --file {FILE}");
    enter(&masters, first, &create).await?.refused(&["--yes"])?;
    enter(&masters, second, &format!("{create} --yes")).await?.refused(&[&first.name])?;
    enter(&masters, first, &format!("{create} --yes --lost {}", third.name)).await?.refused(&[&third.name])?;
    enter(&masters, first, &format!("lifeboat restore approve --file {FILE} --code 0000-0000")).await?.refused(&[])?;
    let plan = enter(&masters, first, &format!("lifeboat restore plan --file {FILE}")).await?.done()?;
    ensure!(first.pod_pid("etcd") == etcd && manifests(first)? == original && !first.path(RECORD).exists());

    let approve = printed(&plan, "lifeboat restore approve")?;
    let approved = enter(&masters, first, &approve).await?.done()?;
    ensure!(!approved.err.contains("snapshot/v3_snapshot.go"), "etcdutl's output is shown: {}", approved.err);
    let join = printed(&approved, "lifeboat restore join")?;
    // The old cluster still has quorum, and accepts writes that the restore discards.
    masters.wait_leader(second).await?;
    connect(second).await?.put("/between", "x", None).await?;
    let waiting = report(&masters, second, &join).await?;
    ensure!(waiting["state"] == "Waiting" && waiting["waitingFor"] == json!([third.name]), "{waiting:#}");
    ensure!(manifests(first)?.iter().all(|(name, _)| name != "etcd.yaml" && name != "kube-apiserver.yaml"));

    // Another valid snapshot of the same cluster.
    masters.run(third, &["etcd", "backup", "--without-leader", "--file", "/root/other.db"]).await?.done()?;
    let etcd = third.pod_pid("etcd");
    enter(&masters, third, &join.replace(FILE, "/root/other.db")).await?.refused(&["/root/other.db"])?;
    ensure!(third.pod_pid("etcd") == etcd && !third.path(RECORD).exists());

    enter(&masters, third, &join).await?.ended(0, &["lifeboat restore check"])?;
    wait_finished(&masters).await?;
    let cluster = masters.see_equal().await?;
    ensure!(cluster != old_cluster && masters.told(first).await?.revision >= old_revision + BUMP);
    masters.bed.api_ready(SOON).await?;
    ensure!(masters.created().await? == ["before"] && manifests(first)? == original);
    ensure!(connect(second).await?.get("/between", None).await?.kvs().is_empty());
    masters.create("later").await.context("the alarm of the snapshot is still raised")?;

    ensure!(report(&masters, third, &join).await?["state"] == "Restored");
    enter(&masters, first, &format!("{create} --yes")).await?.refused(&["--replace-order"])?;
    enter(&masters, first, &approve).await?.refused(&[])?;
    ensure!(masters.see_equal().await? == cluster && masters.created().await? == ["before", "later"]);
    masters.bed.shutdown().await
}

#[tokio::test]
async fn a_restore_from_a_file_is_cancelled_and_a_survivor_is_restored_without_its_lost_peers() -> Result<()> {
    let masters = TestMasters::start_on(etcd_only("file-cancel", 3, LINE)?, BuildKind::Release).await?;
    let [first, second, third] = masters.nodes() else { unreachable!("three nodes") };
    masters.create("before").await?;
    masters.back_up_to_all(FILE).await?;
    masters.create("after").await?;
    let old_cluster = masters.see_equal().await?;

    let create = format!("lifeboat restore create --file {FILE} --yes");
    let started = report(&masters, first, &create).await?;
    ensure!(report(&masters, first, &create).await?["joinCode"] == started["joinCode"], "a second restore started");
    report(&masters, second, started["joinCommand"].as_str().context("no join command")?).await?;
    // The third node is forgotten.
    for node in [first, second] {
        enter(&masters, node, "lifeboat restore cancel").await?.done()?;
        ensure!(!node.path(RECORD).exists() && !masters.files(node)?.iter().any(|name| name.starts_with("restore")));
    }
    ensure!(masters.see_equal().await? == old_cluster);
    masters.wait_leader(first).await?;
    ensure!(masters.created().await? == ["after", "before"]);

    for node in [first, second] {
        node.stop_pod("etcd").await?;
    }
    masters.run(third, &["etcd", "backup", "--without-leader", "--file", "/root/own.db"]).await?.done()?;
    let create = format!("lifeboat restore create --file /root/own.db --yes --lost {}", first.name);
    enter(&masters, third, &format!("{create} --lost typo")).await?.refused(&["typo", &second.name])?;
    let restored = report(&masters, third, &format!("{create} --lost {}", second.name)).await?;
    ensure!(restored["state"] == "Restored" && restored["joinCommand"].is_null(), "{restored:#}");
    let mut client = connect(third).await?;
    ensure!(client.get("/test/after", None).await?.kvs().len() == 1, "the survivor lost a write");
    client.put("/test/later", "x", None).await?;
    masters.bed.shutdown().await
}

#[tokio::test]
async fn a_restore_from_a_file_continues_after_a_kill_at_every_step() -> Result<()> {
    let masters = TestMasters::start_supervised(etcd_only("file-killed", 1, LINE)?, BuildKind::WithCrashPoints).await?;
    let node = &masters.nodes()[0];
    masters.create("before").await?;
    masters.back_up_to_all(FILE).await?;
    masters.create("after").await?;
    let (old_cluster, original) = (masters.see_equal().await?, manifests(node)?);
    let create = format!("lifeboat restore create --file {FILE} --yes");
    let kill_at = async |point: &str| {
        masters.crash_at(node, &[point])?;
        enter(&masters, node, &create).await?.ended(-1, &[]).with_context(|| point.to_owned())?;
        ensure!(masters.crashes_left(node).is_empty(), "{point} was not reached");
        anyhow::Ok(())
    };

    // The last moment before the swap: the supervisor must not find the staged file afterwards.
    kill_at("After(TakeLocks)").await?;
    enter(&masters, node, "lifeboat restore cancel").await?.done()?;
    masters.wait_leader(node).await?;
    ensure!(masters.see_equal().await? == old_cluster && masters.created().await? == ["after", "before"]);

    let etcd = node.pod_pid("etcd");
    for point in ["FileIsUnpacked", "DataIsPrepared"] {
        kill_at(point).await?;
        ensure!(node.pod_pid("etcd") == etcd, "etcd was stopped before {point}");
    }
    for point in ["PodsAreHeld", "Before(TakeLocks)", "After(Exchange { tree: Member, to: New })"] {
        kill_at(point).await?;
    }
    enter(&masters, node, "lifeboat restore cancel").await?.refused(&[])?;
    for point in ["FileIsGone", "EtcdIsStarted", "PodsAreStarted"] {
        kill_at(point).await?;
    }
    ensure!(report(&masters, node, &create).await?["state"] == "Restored");
    ensure!(masters.see_equal().await? != old_cluster && masters.created().await? == ["before"]);
    ensure!(manifests(node)? == original && !node.path(RECORD).exists());
    masters.bed.shutdown().await
}
