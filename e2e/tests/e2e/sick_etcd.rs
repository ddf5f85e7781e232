//! Members of etcd that are ill while they are read: a front before each breaks the snapshot off as a real member
//! would, and one really dies. The next member gives the backup. And an API server that is away while a run goes on.
//! Rows of docs/faults.md.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::bucket::look_into;
use lifeboat_e2e::cluster::{BUCKET, ClusterSetup, TestCluster, is_condition, is_terminal};
use lifeboat_e2e::fill::fill;
use lifeboat_e2e::manifests::backup;
use lifeboat_e2e::runs::{backup_on, see_no_spool};
use lifeboat_e2e::steps::{LIMIT, ensure_names, text};
use lifeboat_e2e::wait::eventually;
use lifeboat_e2e::wording::{assert_wording, assert_wording_with, leading_parts};
use lifeboat_testbed::EtcdFault;
use serde_json::{Value, json};

/// Far into a snapshot, far beyond any short call.
const AFTER: u64 = 4 << 20;

/// Whichever member is read first has this fault; the backup is Complete from the other. Returns the message of the
/// failed attempt.
async fn first_member_fails(fault: EtcdFault, reason: &str) -> Result<String> {
    let mut cluster = TestCluster::start(ClusterSetup::two_nodes("sicketcd")).await?;
    fill(&cluster, 12).await?;
    let mut fronts = vec![];
    for node in cluster.node_names() {
        let front = cluster.bed.etcd_front(cluster.node(&node)?).await?;
        front.set(fault);
        cluster.start_agent_with(&node, &["--etcd-endpoint", &front.endpoint]).await?;
        fronts.push(front);
    }
    cluster.create_location("good").await?;
    cluster.wait_members_ready().await?;
    cluster.apply(&backup("b", "good")).await?;
    let has_happened = async || anyhow::Ok(fronts.iter().any(|front| front.happened() > 0).then_some(()));
    eventually("the fault to happen", LIMIT, has_happened).await.with_context(|| cluster.log_tails())?;
    // The next attempt begins seconds later.
    fronts.iter().for_each(|front| front.set(EtcdFault::Healthy));
    let message = see_next_member(&cluster, reason).await?;
    ensure!(fronts.iter().any(|front| front.longest_call() > AFTER), "no snapshot went through a front");
    let contents = look_into(&cluster, BUCKET, "good")?;
    ensure!(contents.is_one_backup(), "{contents:#?}");
    cluster.shutdown().await?;
    Ok(message)
}

/// A member that keeps the stream open without sending data is given up after 20 seconds.
async fn first_member_stalls(fault: EtcdFault) -> Result<()> {
    let message = first_member_fails(fault, "SnapshotFailed").await?;
    assert_wording("snapshot_stalled", &message);
    ensure_names(&message, &[" 20 s"])
}

/// The backup `b` is Complete on its second attempt, from another member, and says why the first failed.
/// Returns that message.
async fn see_next_member(cluster: &TestCluster, reason: &str) -> Result<String> {
    let done = cluster.wait_complete("b").await?;
    let Some([first]) = done["status"]["attempts"].as_array().map(Vec::as_slice) else { anyhow::bail!("{done:#}") };
    ensure!(done["status"]["assignment"]["nodeName"] != first["nodeName"], "the same member again: {done:#}");
    ensure!(first["error"]["reason"] == reason, "{first:#}");
    see_no_spool(cluster, &done).await?;
    Ok(text(first, "/error/message").to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_stops_sending_data_is_replaced_by_the_next() -> Result<()> {
    first_member_stalls(EtcdFault::NoData { after_bytes: AFTER }).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_sends_empty_chunks_is_replaced_by_the_next() -> Result<()> {
    first_member_stalls(EtcdFault::EmptyBlobs { after_bytes: AFTER }).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_whose_connection_falls_silent_is_replaced_by_the_next() -> Result<()> {
    let message = first_member_fails(EtcdFault::Silent { after_bytes: AFTER }, "SnapshotFailed").await?;
    // Whichever timeout expires first, the message names the endpoint.
    ensure_names(&message, &["https://"])
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_resets_the_connection_is_replaced_by_the_next() -> Result<()> {
    let message = first_member_fails(EtcdFault::Reset { after_bytes: AFTER }, "SnapshotFailed").await?;
    assert_wording("snapshot_connection_reset", &leading_parts(&message, 1));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_ends_its_snapshot_early_is_replaced_by_the_next() -> Result<()> {
    let message = first_member_fails(EtcdFault::EndsEarly { after_bytes: AFTER }, "VerificationFailed").await?;
    assert_wording_with("snapshot_ended_early", &message, &[(r"\d+", "[N]")]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_sends_a_flipped_bit_is_replaced_by_the_next() -> Result<()> {
    let message = first_member_fails(EtcdFault::Flip { after_bytes: AFTER }, "VerificationFailed").await?;
    assert_wording("snapshot_is_corrupt", &leading_parts(&message, 1));
    Ok(())
}

/// Without a front between them, an agent reads its member's file.
#[tokio::test]
async fn a_member_that_dies_while_its_file_is_read_is_replaced_by_the_next() -> Result<()> {
    let cluster = TestCluster::start(ClusterSetup::three_nodes("memberdies")).await?;
    fill(&cluster, 24).await?;
    cluster.create_location("good").await?;
    // The only API server needs the member of the first node: the one that was just read is not the next.
    cluster.apply(&backup_on("just-read", "good", Some("master-0"), &json!({}))).await?;
    cluster.wait_complete("just-read").await?;

    cluster.apply(&backup_on("b", "good", None, &json!({"bytesPerSecond": "1Mi"}))).await?;
    let is_in_file = |b: &Value| b["status"]["execution"]["bytesDone"].as_u64() > Some(AFTER);
    let running = cluster.wait_until("etcdb", "b", is_in_file).await?;
    let node = text(&running, "/status/assignment/nodeName");
    ensure!(node != "master-0", "{running:#}");
    cluster.node(node)?.power_off().await?;
    let message = see_next_member(&cluster, "SnapshotFailed").await?;
    assert_wording("snapshot_file_unreadable", &leading_parts(&message, 2));
    cluster.shutdown().await
}

#[tokio::test]
async fn without_the_api_server_an_agent_finishes_its_backup_and_reports_later() -> Result<()> {
    let mut cluster = TestCluster::start(ClusterSetup::one_node("apidown")).await?;
    // Long enough for the agent to report its progress, which it does every 10 seconds.
    fill(&cluster, 24).await?;
    cluster.create_location("good").await?;
    cluster.apply(&backup_on("b", "good", None, &json!({"bytesPerSecond": "1Mi"}))).await?;
    // While it prepares, the agent still reads the location and its Secret from the API server.
    let is_reading = |b: &Value| b.pointer("/status/execution/stage") == Some(&json!("Reading"));
    cluster.wait_until("etcdb", "b", is_reading).await?;
    cluster.node("master-0")?.stop_pod("kube-apiserver").await?;
    let is_written = async || anyhow::Ok(look_into(&cluster, BUCKET, "good")?.is_one_backup().then_some(()));
    eventually("the archive", LIMIT, is_written).await.with_context(|| cluster.log_tails())?;
    ensure!(cluster.list("etcdb").await.is_err(), "the API server was there all the time");
    cluster.node("master-0")?.start_pod("kube-apiserver").await?;
    let done = cluster.wait_for_while_restarting("etcdb", "b", Duration::from_secs(240), is_terminal).await?;
    ensure!(is_condition(&done, "Complete", "True"), "{done:#}");
    ensure!(done["status"]["assignment"]["attempt"] == 1, "it was run again: {done:#}");
    cluster.shutdown().await
}
