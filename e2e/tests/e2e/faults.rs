//! Things that break while a backup runs, on real components: every run ends in one terminal state, and nothing
//! half-made is listed.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use jiff::Timestamp;
use lifeboat_e2e::bucket::look_into;
use lifeboat_e2e::cluster::{BUCKET, ClusterSetup, TestCluster, condition, is_condition, is_terminal};
use lifeboat_e2e::fill::fill;
use lifeboat_e2e::kstatus::{Kstatus, kstatus};
use lifeboat_e2e::manifests::{backup, schedule};
use lifeboat_e2e::masters::{BuildKind, CRASH_FILE};
use lifeboat_e2e::runs::{backup_on, see_no_spool};
use lifeboat_e2e::wait::eventually;
use serde_json::{Value, json};

const MINUTE: Duration = Duration::from_secs(60);

/// Where an agent dies in a backup, and what the store holds then: uploads, archives without a manifest, manifests.
const DEATHS: [(&str, [usize; 3]); 4] = [
    ("PartsAreSent", [1, 0, 0]),
    ("ArchiveIsProven", [0, 1, 0]),
    ("ManifestIsWritten", [0, 0, 1]),
    ("BackupIsPublished", [0, 0, 1]),
];

/// A backup slowed down so that there is time to break something while it runs.
fn slow(name: &str, bytes_per_second: &str) -> Value {
    let mut object = backup(name, "offsite");
    object["spec"]["limits"] = json!({"bytesPerSecond": bytes_per_second});
    object
}

async fn wait_running(cluster: &TestCluster, name: &str) -> Result<Value> {
    cluster.wait_for("etcdb", name, MINUTE, |b| b.pointer("/status/execution/stage").is_some()).await
}

#[tokio::test]
async fn with_one_member_stopped_the_next_run_succeeds_on_another() -> Result<()> {
    let cluster = TestCluster::start(ClusterSetup::named("onedown")).await?;
    cluster.create_location("offsite").await?;
    let down = cluster.node_names()[1].clone();
    cluster.node(&down)?.stop_pod("etcd").await?;
    for index in 0..3 {
        let name = format!("b{index}");
        cluster.apply(&backup(&name, "offsite")).await?;
        let done = cluster.wait_for("etcdb", &name, 3 * MINUTE, is_terminal).await?;
        ensure!(is_condition(&done, "Complete", "True"), "{done:#}");
        ensure!(done["status"]["assignment"]["nodeName"] != down.as_str(), "{done:#}");
    }
    let member = cluster.wait_for("etcdm", &down, MINUTE, |m| is_condition(m, "Ready", "False")).await?;
    let words = condition(&member, "Ready").unwrap()["message"].as_str().unwrap().to_owned();
    ensure!(words.contains("etcd"), "words for people: {words}");
    cluster.shutdown().await
}

#[tokio::test]
async fn with_the_agents_cut_off_from_etcd_a_run_fails_with_words_within_its_deadline() -> Result<()> {
    let cluster = TestCluster::start(ClusterSetup::named("cutoff")).await?;
    cluster.create_location("offsite").await?;
    for node in cluster.node_names() {
        cluster.node(&node)?.block_agent_etcd().await?;
    }
    let mut object = backup("b", "offsite");
    object["spec"]["limits"] = json!({"timeoutSeconds": 60});
    cluster.apply(&object).await?;
    let done = cluster.wait_for("etcdb", "b", 2 * MINUTE, is_terminal).await?;
    ensure!(is_condition(&done, "Failed", "True") && kstatus(&done) == Kstatus::Failed, "{done:#}");
    let words = condition(&done, "Ready").unwrap()["message"].as_str().unwrap().to_owned();
    ensure!(words.contains("etcd"), "words for people: {words}");
    for node in cluster.node_names() {
        cluster.node(&node)?.unblock_agent_etcd().await?;
    }
    cluster.wait_members_ready().await?;
    cluster.apply(&backup("after", "offsite")).await?;
    let done = cluster.wait_for("etcdb", "after", 2 * MINUTE, is_terminal).await?;
    ensure!(is_condition(&done, "Complete", "True"), "{done:#}");
    cluster.shutdown().await
}

#[tokio::test]
async fn with_etcd_gone_altogether_a_run_is_terminal_after_its_return_and_the_next_succeeds() -> Result<()> {
    let mut cluster = TestCluster::start(ClusterSetup::named("etcdgone")).await?;
    cluster.create_location("offsite").await?;
    fill(&cluster, 8).await?;
    let mut object = slow("during", "1Mi");
    object["spec"]["limits"]["timeoutSeconds"] = json!(120);
    cluster.apply(&object).await?;
    wait_running(&cluster, "during").await?;
    for node in cluster.node_names() {
        cluster.node(&node)?.stop_pod("etcd").await?;
    }
    eventually("the API to be gone", MINUTE, || async {
        anyhow::Ok(cluster.list("etcdb").await.is_err().then_some(()))
    })
    .await?;
    for node in cluster.node_names() {
        cluster.node(&node)?.start_pod("etcd").await?;
    }
    let done = cluster.wait_for_while_restarting("etcdb", "during", 4 * MINUTE, is_terminal).await?;
    println!("during: {:#}", done["status"]["conditions"]);
    cluster.apply(&backup("after", "offsite")).await?;
    let done = cluster.wait_for_while_restarting("etcdb", "after", 4 * MINUTE, is_terminal).await?;
    ensure!(is_condition(&done, "Complete", "True"), "{done:#}");
    cluster.shutdown().await
}

#[tokio::test]
async fn with_the_store_killed_during_an_upload_and_back_the_run_completes() -> Result<()> {
    let cluster = TestCluster::start(ClusterSetup::named("storekill")).await?;
    cluster.create_location("offsite").await?;
    fill(&cluster, 16).await?;
    cluster.apply(&slow("b", "2Mi")).await?;
    wait_running(&cluster, "b").await?;
    cluster.bed.s3().kill().await?;
    tokio::time::sleep(Duration::from_secs(20)).await; // the outage itself, not a wait for something
    let during = cluster.get("etcdb", "b").await?.context("the backup is gone")?;
    ensure!(!is_condition(&during, "Complete", "True"), "complete without a store: {during:#}");
    cluster.bed.s3().start().await?;
    let done = cluster.wait_for("etcdb", "b", 4 * MINUTE, is_terminal).await?;
    ensure!(is_condition(&done, "Complete", "True"), "{done:#}");
    ensure!(
        look_into(&cluster, BUCKET, "offsite")?.is_one_backup(),
        "half-made things: {:?}",
        look_into(&cluster, BUCKET, "offsite")?
    );
    cluster.shutdown().await
}

#[tokio::test]
async fn an_agent_killed_in_the_middle_of_a_run_ends_in_one_terminal_state() -> Result<()> {
    let mut cluster = TestCluster::start(ClusterSetup::named("agentkill")).await?;
    cluster.create_location("offsite").await?;
    fill(&cluster, 8).await?;
    cluster.apply(&slow("b", "1Mi")).await?;
    let running = wait_running(&cluster, "b").await?;
    let node = running["status"]["assignment"]["nodeName"].as_str().unwrap().to_owned();
    cluster.agents.get_mut(&node).unwrap().kill9().await?;
    cluster.start_agent(&node).await?;
    let done = cluster.wait_for("etcdb", "b", 4 * MINUTE, is_terminal).await?;
    ensure!(is_condition(&done, "Complete", "True") != is_condition(&done, "Failed", "True"), "{done:#}");
    ensure!(is_condition(&done, "Complete", "True"), "{done:#}");
    ensure!(
        look_into(&cluster, BUCKET, "offsite")?.is_one_backup(),
        "leftovers: {:?}",
        look_into(&cluster, BUCKET, "offsite")?
    );
    cluster.shutdown().await
}

/// The agent of a master kills itself at a step of a backup; started again, it ends what it had begun.
async fn dies_and_comes_back(cluster: &mut TestCluster, node: &str, point: &str, left: [usize; 3]) -> Result<()> {
    let name = point.to_lowercase();
    cluster.create_location(&name).await?;
    std::fs::write(cluster.node(node)?.path(CRASH_FILE), point)?;
    cluster.apply(&backup_on(&name, &name, Some(node), &json!({}))).await?;
    let agent = cluster.agents.get_mut(node).context("no agent")?;
    let ended = tokio::time::timeout(2 * MINUTE, agent.wait()).await;
    ensure!(ended.is_ok(), "it lives on\n{}", cluster.log_tails());
    let found = look_into(cluster, BUCKET, &name)?;
    ensure!([found.uploads.len(), found.orphans.len(), found.manifests.len()] == left, "{found:#?}");

    cluster.start_agent(node).await?;
    let done = cluster.wait_for("etcdb", &name, 3 * MINUTE, is_terminal).await?;
    ensure!(is_condition(&done, "Complete", "True"), "{done:#}");
    ensure!(done["status"]["assignment"]["attempt"] == 1, "it cost an attempt: {done:#}");
    let whole = look_into(cluster, BUCKET, &name)?;
    ensure!(whole.is_one_backup(), "leftovers: {whole:#?}");
    ensure!(found.named.is_empty() || found.named == whole.named, "what was a backup was made again: {whole:#?}");
    see_no_spool(cluster, &done).await
}

#[tokio::test]
async fn an_agent_killed_between_the_steps_of_a_backup_leaves_one_whole_archive() -> Result<()> {
    let mut cluster =
        TestCluster::start(ClusterSetup { build: BuildKind::WithCrashPoints, ..ClusterSetup::named("agentdies") })
            .await?;
    let node = cluster.node_names()[0].clone();
    for (point, left) in DEATHS {
        dies_and_comes_back(&mut cluster, &node, point, left).await.context(point)?;
    }
    cluster.shutdown().await
}

#[tokio::test]
async fn an_agent_that_never_comes_back_is_replaced_by_another() -> Result<()> {
    let mut cluster = TestCluster::start(ClusterSetup::named("agentgone")).await?;
    cluster.create_location("offsite").await?;
    fill(&cluster, 8).await?;
    cluster.apply(&slow("b", "1Mi")).await?;
    let running = wait_running(&cluster, "b").await?;
    let node = running["status"]["assignment"]["nodeName"].as_str().unwrap().to_owned();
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
    eventually("slots with a run", 2 * MINUTE, || async {
        let mut slots: Vec<i64> = cluster.list("etcdb").await?.iter().filter_map(slot_of).collect();
        slots.sort_unstable();
        anyhow::Ok((slots.len() >= count).then_some(slots))
    })
    .await
    .with_context(|| cluster.log_tails())
}

/// Leaders die as soon as a slot has its run, when its schedule may not say yet that it was served.
async fn every_slot_is_served_once(cluster: &mut TestCluster) -> Result<()> {
    cluster.apply(&schedule("every-minute", "*/1 * * * *", "offsite")).await?;
    for count in 1..=2 {
        see_slots(cluster, count).await?;
        kill_operators(cluster).await?;
    }
    // The last leader goes on from there: by now it has judged what the dead ones left.
    see_slots(cluster, 3).await?;
    let suspended = r#"{"spec":{"suspend":true}}"#;
    cluster.kubectl(&["patch", "etcdbs", "every-minute", "--type=merge", "-p", suspended]).await?;
    cluster.wait_for("etcdbs", "every-minute", MINUTE, |s| is_condition(s, "Suspended", "True")).await?;
    let slots = see_slots(cluster, 3).await?;
    ensure!(slots.windows(2).all(|pair| pair[1] - pair[0] == 60), "not one run for every slot: {slots:?}");
    for run in cluster.list("etcdb").await? {
        let name = run["metadata"]["name"].as_str().unwrap();
        let done = cluster.wait_for("etcdb", name, 2 * MINUTE, is_terminal).await?;
        ensure!(is_condition(&done, "Complete", "True"), "{done:#}");
        ensure!(done["status"]["assignment"]["attempt"] == 1, "a new operator started it again: {done:#}");
    }
    let contents = look_into(cluster, BUCKET, "offsite")?;
    let is_tidy = contents.orphans.is_empty() && contents.uploads.is_empty();
    // One of them was made by hand.
    ensure!(contents.manifests.len() == slots.len() + 1 && is_tidy, "{slots:?}: {contents:#?}");
    Ok(())
}

#[tokio::test]
async fn operators_killed_and_doubled_run_every_slot_once() -> Result<()> {
    let mut cluster = TestCluster::start(ClusterSetup { operators: 2, ..ClusterSetup::named("twoops") }).await?;
    cluster.create_location("offsite").await?;
    fill(&cluster, 8).await?;
    cluster.apply(&slow("b", "1Mi")).await?;
    wait_running(&cluster, "b").await?;
    kill_operators(&mut cluster).await?;
    let done = cluster.wait_for("etcdb", "b", 3 * MINUTE, is_terminal).await?;
    ensure!(is_condition(&done, "Complete", "True"), "{done:#}");
    ensure!(done["status"]["assignment"]["attempt"] == 1, "a new operator started it again: {done:#}");
    ensure!(look_into(&cluster, BUCKET, "offsite")?.is_one_backup(), "{:?}", look_into(&cluster, BUCKET, "offsite")?);
    every_slot_is_served_once(&mut cluster).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_second_agent_of_a_node_waits_for_the_first() -> Result<()> {
    let mut cluster = TestCluster::start(ClusterSetup::named("twoagents")).await?;
    cluster.create_location("offsite").await?;
    let node = cluster.node_names()[0].clone();
    let mut second = cluster.spawn_agent(&node, "second-agent", 8082, &[]).await?;
    let mut pinned = backup("b", "offsite");
    pinned["spec"]["source"] = json!({"nodeName": node});
    cluster.apply(&pinned).await?;
    let done = cluster.wait_for("etcdb", "b", 2 * MINUTE, is_terminal).await?;
    ensure!(is_condition(&done, "Complete", "True"), "{done:#}");
    ensure!(look_into(&cluster, BUCKET, "offsite")?.is_one_backup(), "{:?}", look_into(&cluster, BUCKET, "offsite")?);
    // The first one ends: the second takes over.
    cluster.agents.get_mut(&node).unwrap().kill9().await?;
    pinned["metadata"]["name"] = json!("after");
    cluster.apply(&pinned).await?;
    let done = cluster.wait_for("etcdb", "after", 3 * MINUTE, is_terminal).await?;
    ensure!(is_condition(&done, "Complete", "True"), "{done:#}");
    second.terminate(Duration::from_secs(10)).await?;
    cluster.shutdown().await
}
