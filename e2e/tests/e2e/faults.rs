//! Things that break while a backup runs, on real components: every run ends in one terminal state, and nothing
//! half-made is listed.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use jiff::Timestamp;
use lifeboat_e2e::bucket::look_into;
use lifeboat_e2e::cluster::{BUCKET, ClusterSetup, TestCluster, is_condition, is_terminal};
use lifeboat_e2e::fill::fill;
use lifeboat_e2e::kstatus::{Kstatus, kstatus};
use lifeboat_e2e::manifests::{backup, schedule};
use lifeboat_e2e::masters::{BuildKind, CRASH_FILE};
use lifeboat_e2e::runs::{backup_on, see_no_spool};
use lifeboat_e2e::steps::{LIMIT, ensure_names, message, text};
use lifeboat_e2e::wait::eventually;
use serde_json::{Value, json};

const MINUTE: Duration = Duration::from_secs(60);

/// A cluster with the location `offsite`.
async fn start(setup: ClusterSetup) -> Result<TestCluster> {
    let cluster = TestCluster::start(setup).await?;
    cluster.create_location("offsite").await?;
    Ok(cluster)
}

/// Starts the backup `b`, slowly enough to break something while it runs. Returns its node.
async fn start_slow_backup(cluster: &TestCluster) -> Result<String> {
    fill(cluster, 8).await?;
    cluster.apply(&backup_on("b", "offsite", None, &json!({"bytesPerSecond": "1Mi"}))).await?;
    let running = cluster.wait_until("etcdb", "b", |b| b.pointer("/status/execution/stage").is_some()).await?;
    Ok(text(&running, "/status/assignment/nodeName").to_owned())
}

fn ensure_one_archive(cluster: &TestCluster) -> Result<()> {
    let contents = look_into(cluster, BUCKET, "offsite")?;
    ensure!(contents.is_one_backup(), "{contents:#?}");
    Ok(())
}

#[tokio::test]
async fn with_one_member_stopped_the_next_run_succeeds_on_another() -> Result<()> {
    let cluster = start(ClusterSetup::three_nodes("onedown")).await?;
    let down = "master-1";
    cluster.node(down)?.stop_pod("etcd").await?;
    for index in 0..3 {
        let done = cluster.back_up(&format!("b{index}"), "offsite").await?;
        ensure!(done["status"]["assignment"]["nodeName"] != down, "{done:#}");
    }
    let member = cluster.wait_until("etcdm", down, |m| is_condition(m, "Ready", "False")).await?;
    ensure_names(message(&member, "Ready"), &["etcd"])?;
    cluster.shutdown().await
}

#[tokio::test]
async fn with_the_agents_cut_off_from_etcd_a_run_fails_within_its_deadline() -> Result<()> {
    let cluster = start(ClusterSetup::one_node("cutoff")).await?;
    let node = cluster.node("master-0")?;
    node.block_agent_etcd().await?;
    cluster.apply(&backup_on("b", "offsite", None, &json!({"timeoutSeconds": 60}))).await?;
    let done = cluster.wait_for("etcdb", "b", 2 * MINUTE, is_terminal).await?;
    ensure!(is_condition(&done, "Failed", "True") && kstatus(&done) == Kstatus::Failed, "{done:#}");
    ensure_names(message(&done, "Ready"), &["etcd"])?;
    node.unblock_agent_etcd().await?;
    cluster.wait_members_ready().await?;
    cluster.back_up("after", "offsite").await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn with_etcd_gone_altogether_a_run_is_terminal_after_its_return_and_the_next_succeeds() -> Result<()> {
    let mut cluster = start(ClusterSetup::one_node("etcdgone")).await?;
    let node = start_slow_backup(&cluster).await?;
    cluster.node(&node)?.stop_pod("etcd").await?;
    let is_gone = async || anyhow::Ok(cluster.kubectl(&["get", "--raw", "/readyz/etcd"]).await.err().map(drop));
    eventually("the API server to miss etcd", LIMIT, is_gone).await?;
    cluster.node(&node)?.start_pod("etcd").await?;
    cluster.wait_for_while_restarting("etcdb", "b", 4 * MINUTE, is_terminal).await?;
    cluster.apply(&backup("after", "offsite")).await?;
    let done = cluster.wait_for_while_restarting("etcdb", "after", 4 * MINUTE, is_terminal).await?;
    ensure!(is_condition(&done, "Complete", "True"), "{done:#}");
    cluster.shutdown().await
}

#[tokio::test]
async fn with_the_store_killed_during_an_upload_and_back_the_run_completes() -> Result<()> {
    let cluster = start(ClusterSetup::one_node("storekill")).await?;
    start_slow_backup(&cluster).await?;
    cluster.bed.s3().kill().await?;
    // etcd has been read, so only the store is missing.
    let is_stuck = |b: &Value| is_terminal(b) || text(b, "/status/execution/stage") == "Uploading";
    let during = cluster.wait_until("etcdb", "b", is_stuck).await?;
    ensure!(!is_terminal(&during), "{during:#}");
    cluster.bed.s3().start().await?;
    cluster.wait_complete("b").await?;
    ensure_one_archive(&cluster)?;
    cluster.shutdown().await
}

#[tokio::test]
async fn an_agent_killed_in_the_middle_of_a_run_ends_in_one_terminal_state() -> Result<()> {
    let mut cluster = start(ClusterSetup::one_node("agentkill")).await?;
    let node = start_slow_backup(&cluster).await?;
    cluster.agents.get_mut(&node).unwrap().kill9().await?;
    cluster.start_agent(&node).await?;
    let done = cluster.wait_complete("b").await?;
    ensure!(!is_condition(&done, "Failed", "True"), "{done:#}");
    ensure_one_archive(&cluster)?;
    cluster.shutdown().await
}

/// An agent kills itself at a step of a backup, and finishes the backup when it is started again. `left` is what the
/// store holds in between: uploads, archives without a manifest, manifests.
async fn dies_and_comes_back(point: &str, left: [usize; 3]) -> Result<()> {
    let mut cluster =
        start(ClusterSetup { build: BuildKind::WithCrashPoints, ..ClusterSetup::one_node(point) }).await?;
    let node = "master-0";
    std::fs::write(cluster.node(node)?.path(CRASH_FILE), point)?;
    cluster.apply(&backup("b", "offsite")).await?;
    let ended = tokio::time::timeout(LIMIT, cluster.agents.get_mut(node).context("no agent")?.wait()).await;
    ensure!(ended.is_ok(), "the agent is still running\n{}", cluster.log_tails());
    let found = look_into(&cluster, BUCKET, "offsite")?;
    ensure!([found.uploads.len(), found.orphans.len(), found.manifests.len()] == left, "{found:#?}");

    cluster.start_agent(node).await?;
    let done = cluster.wait_complete("b").await?;
    ensure!(done["status"]["assignment"]["attempt"] == 1, "it cost an attempt: {done:#}");
    let whole = look_into(&cluster, BUCKET, "offsite")?;
    ensure!(whole.is_one_backup(), "leftovers: {whole:#?}");
    ensure!(found.named.is_empty() || found.named == whole.named, "a finished backup was made again: {whole:#?}");
    see_no_spool(&cluster, &done).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn an_agent_killed_after_sending_the_parts_leaves_one_archive() -> Result<()> {
    dies_and_comes_back("PartsAreSent", [1, 0, 0]).await
}

#[tokio::test]
async fn an_agent_killed_after_verifying_the_archive_leaves_one_archive() -> Result<()> {
    dies_and_comes_back("ArchiveIsProven", [0, 1, 0]).await
}

#[tokio::test]
async fn an_agent_killed_after_writing_the_manifest_leaves_one_archive() -> Result<()> {
    dies_and_comes_back("ManifestIsWritten", [0, 0, 1]).await
}

#[tokio::test]
async fn an_agent_killed_before_reporting_the_backup_leaves_one_archive() -> Result<()> {
    dies_and_comes_back("BackupIsPublished", [0, 0, 1]).await
}

#[tokio::test]
async fn an_agent_that_never_comes_back_is_replaced_by_another() -> Result<()> {
    let mut cluster = start(ClusterSetup::two_nodes("agentgone")).await?;
    let node = start_slow_backup(&cluster).await?;
    cluster.agents.get_mut(&node).unwrap().kill9().await?;
    let done = cluster.wait_for("etcdb", "b", 5 * MINUTE, is_terminal).await?;
    ensure!(is_condition(&done, "Complete", "True"), "{done:#}");
    ensure!(done["status"]["assignment"]["nodeName"] != node.as_str(), "{done:#}");
    ensure!(done["status"]["attempts"][0]["error"]["reason"] == "AgentUnavailable", "{done:#}");
    cluster.shutdown().await
}

/// Whichever leads is among the two: kills both, one after the other, each back at once.
async fn kill_operators(cluster: &mut TestCluster) -> Result<()> {
    for index in 0..2 {
        cluster.operators[index].kill9().await?;
        cluster.start_operator(index).await?;
    }
    Ok(())
}

/// Waits until so many slots of a schedule have a run; gives the slot of each run in seconds, in order.
async fn see_slots(cluster: &TestCluster, count: usize) -> Result<Vec<i64>> {
    let slot_of = |run: &Value| {
        let slot = run["metadata"]["annotations"]["etcd.lifeboat.dev/slot"].as_str()?;
        Some(slot.parse::<Timestamp>().ok()?.as_second())
    };
    eventually("slots with a run", LIMIT, || async {
        let mut slots: Vec<i64> = cluster.list("etcdb").await?.iter().filter_map(slot_of).collect();
        slots.sort_unstable();
        anyhow::Ok((slots.len() >= count).then_some(slots))
    })
    .await
    .with_context(|| cluster.log_tails())
}

/// Leaders die as soon as a slot has its run, when its schedule may not say yet that it was served.
#[tokio::test]
async fn operators_killed_and_doubled_run_every_slot_once() -> Result<()> {
    let mut cluster = start(ClusterSetup { operators: 2, ..ClusterSetup::one_node("slots") }).await?;
    cluster.apply(&schedule("every-minute", "*/1 * * * *", "offsite")).await?;
    for count in 1..=2 {
        see_slots(&cluster, count).await?;
        kill_operators(&mut cluster).await?;
    }
    // The last leader goes on from there: by now it has judged what the dead ones left.
    see_slots(&cluster, 3).await?;
    cluster.patch("etcdbs", "every-minute", &json!({"spec": {"suspend": true}})).await?;
    cluster.wait_true("etcdbs", "every-minute", "Suspended").await?;
    let slots = see_slots(&cluster, 3).await?;
    ensure!(slots.windows(2).all(|pair| pair[1] - pair[0] == 60), "not one run for every slot: {slots:?}");
    for run in cluster.list("etcdb").await? {
        let done = cluster.wait_complete(text(&run, "/metadata/name")).await?;
        ensure!(done["status"]["assignment"]["attempt"] == 1, "a new operator started it again: {done:#}");
    }
    let contents = look_into(&cluster, BUCKET, "offsite")?;
    let is_tidy = contents.orphans.is_empty() && contents.uploads.is_empty();
    ensure!(contents.manifests.len() == slots.len() && is_tidy, "{slots:?}: {contents:#?}");
    cluster.shutdown().await
}

#[tokio::test]
async fn operators_killed_during_a_backup_do_not_start_it_again() -> Result<()> {
    let mut cluster = start(ClusterSetup { operators: 2, ..ClusterSetup::one_node("twoops") }).await?;
    start_slow_backup(&cluster).await?;
    kill_operators(&mut cluster).await?;
    let done = cluster.wait_complete("b").await?;
    ensure!(done["status"]["assignment"]["attempt"] == 1, "a new operator started it again: {done:#}");
    ensure_one_archive(&cluster)?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_second_agent_of_a_node_waits_for_the_first() -> Result<()> {
    let mut cluster = start(ClusterSetup::one_node("twoagents")).await?;
    let _second = cluster.spawn_agent("master-0", "second-agent", 8082, &[]).await?;
    cluster.back_up("b", "offsite").await?;
    ensure_one_archive(&cluster)?;
    cluster.agents.get_mut("master-0").unwrap().kill9().await?;
    cluster.back_up("after", "offsite").await?;
    cluster.shutdown().await
}
