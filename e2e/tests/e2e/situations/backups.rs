//! Situations of backups.

use anyhow::{Result, ensure};
use lifeboat_e2e::cluster::{ClusterSetup, TestCluster};
use lifeboat_e2e::fill::fill;
use lifeboat_e2e::manifests::{backup, schedule};
use lifeboat_e2e::runs::backup_on;
use lifeboat_e2e::shared::SharedCluster::Plain;
use lifeboat_e2e::steps::{LIMIT, ensure_names, message, text, with};
use lifeboat_e2e::wait::eventually;
use lifeboat_e2e::wording::{assert_wording, leading_parts};
use lifeboat_testbed::Signal;
use serde_json::json;

use super::see;

/// The shared cluster with a location called `name`.
async fn with_location(name: &str) -> Result<TestCluster> {
    let cluster = Plain.attach(name).await?;
    cluster.create_location(name).await?;
    Ok(cluster)
}

#[tokio::test]
async fn a_backup_is_in_progress_and_then_current() -> Result<()> {
    let name = "running";
    let cluster = with_location(name).await?;
    cluster.apply(&backup_on(name, name, None, &json!({"bytesPerSecond": "400Ki"}))).await?;
    see(&cluster, "etcdb", name, "The backup is running", &[]).await?;
    see(&cluster, "etcdb", name, "The backup succeeded", &[]).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_delete_annotation_with_a_wrong_value_leaves_the_backup_current() -> Result<()> {
    let name = "deleteyes";
    let cluster = with_location(name).await?;
    let done = cluster.back_up(name, name).await?;
    cluster.annotate("etcdb", name, "delete-archive", Some("yes")).await?;
    cluster.wait_until("etcdb", name, |b| message(b, "Ready").contains("\"yes\"")).await?;
    let seen = see(&cluster, "etcdb", name, "`delete-archive` has a wrong value", &[]).await?;
    ensure_names(message(&seen, "Ready"), &["etcd.lifeboat.dev/delete-archive", text(&done, "/status/backupId")])?;
    ensure!(cluster.place_of(&done).join("manifest.json").exists(), "the archive was deleted");
    cluster.shutdown().await
}

#[tokio::test]
async fn a_delete_annotation_leaves_a_pinned_backup_current() -> Result<()> {
    let name = "deletepinned";
    let cluster = with_location(name).await?;
    let done = cluster.back_up(name, name).await?;
    cluster.annotate("etcdb", name, "pin", Some("audit")).await?;
    cluster.annotate("etcdb", name, "delete-archive", Some(text(&done, "/status/backupId"))).await?;
    cluster.wait_until("etcdb", name, |b| b["status"]["deletionRefused"].is_string()).await?;
    see(&cluster, "etcdb", name, "`delete-archive` is set on a pinned backup", &["audit", "etcd.lifeboat.dev/pin"])
        .await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn an_imported_backup_follows_its_archive() -> Result<()> {
    let name = "found";
    let cluster = with_location(name).await?;
    let manifest = cluster.place_of(&cluster.back_up(name, name).await?).join("manifest.json");
    cluster.delete("etcdb", name).await?;
    cluster.relist(name).await?;
    see(&cluster, "etcdb", name, "The backup was imported from the location", &[]).await?;
    std::fs::remove_file(&manifest)?;
    cluster.relist(name).await?;
    see(&cluster, "etcdb", name, "The archive is missing from the location", &["manifest.json", name]).await?;
    std::fs::write(&manifest, b"{}")?;
    cluster.relist(name).await?;
    let altered = see(&cluster, "etcdb", name, "The archive was modified in the location", &["manifest.json"]).await?;
    let report = message(&altered, "Ready").replace(text(&altered, "/status/archive"), "[ARCHIVE]");
    assert_wording("archive_was_altered", &leading_parts(&report, 1));
    cluster.shutdown().await
}

#[tokio::test]
async fn a_record_of_an_archive_that_is_not_there_fails() -> Result<()> {
    let (name, id) = ("nothing", "20200101-000000-0123abcd");
    let cluster = with_location(name).await?;
    cluster.apply(&with(backup(name, name), "metadata.annotations", json!({"etcd.lifeboat.dev/imported": id}))).await?;
    cluster.wait_until("etcdb", name, |b| !message(b, "Ready").is_empty()).await?;
    cluster.relist(name).await?;
    see(&cluster, "etcdb", name, "The archive to import does not exist", &[id]).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_missing_location_fails_a_backup_after_a_minute() -> Result<()> {
    let (name, location) = ("astray", "no-such-location");
    let cluster = Plain.attach(name).await?;
    cluster.apply(&backup(name, location)).await?;
    see(&cluster, "etcdb", name, "The backup's location is missing (first minute)", &[location]).await?;
    see(&cluster, "etcdb", name, "The backup's location is missing (after a minute)", &[location]).await?;
    cluster.kubectl(&["wait", "--for=condition=Failed", "etcdb/astray", "--timeout=30s"]).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn without_a_healthy_member_a_backup_waits_until_its_deadline() -> Result<()> {
    let (name, node) = ("nomember", "no-such-node");
    let cluster = with_location(name).await?;
    cluster.apply(&backup_on(name, name, Some(node), &json!({"timeoutSeconds": 15}))).await?;
    see(&cluster, "etcdb", name, "No etcd member is healthy", &[node]).await?;
    see(&cluster, "etcdb", name, "No etcd member became healthy before the timeout", &[node]).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_newer_run_replaces_one_that_is_still_running() -> Result<()> {
    let name = "replace";
    let cluster = with_location(name).await?;
    let replacing = with(schedule(name, "@yearly", name), "spec.concurrencyPolicy", json!("Replace"));
    let limits = json!({"bytesPerSecond": "50Ki", "transferSeconds": 1200});
    cluster.apply(&with(replacing, "spec.template.spec.limits", limits)).await?;
    cluster.annotate("etcdbs", name, "run-now", Some("1")).await?;
    let first = eventually("the first run", LIMIT, async || anyhow::Ok(cluster.list("etcdb").await?.pop())).await?;
    let first = text(&first, "/metadata/name");
    cluster.wait_until("etcdb", first, |b| b.pointer("/status/execution/stage").is_some()).await?;
    cluster.annotate("etcdbs", name, "run-now", Some("2")).await?;
    see(&cluster, "etcdb", first, "A newer backup replaced this backup", &["replace-"]).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn limits_that_cannot_be_kept_fail_a_backup_at_once() -> Result<()> {
    let name = "hopeless";
    let cluster = with_location(name).await?;
    cluster.apply(&backup_on(name, name, None, &json!({"bytesPerSecond": "1Ki", "transferSeconds": 10}))).await?;
    let names = ["limits.bytesPerSecond", "transferSeconds"];
    see(&cluster, "etcdb", name, "The backup's limits are too low", &names).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_backup_whose_member_is_killed_is_retried() -> Result<()> {
    let name = "unlucky";
    let cluster = TestCluster::start(ClusterSetup::three_nodes(name)).await?;
    cluster.create_location(name).await?;
    // More than what is under way between etcd and the agent by the time that progress is reported.
    fill(&cluster, 20).await?;
    // Not the member that the only API server needs.
    cluster.apply(&backup_on(name, name, Some("master-1"), &json!({"bytesPerSecond": "200Ki"}))).await?;
    cluster.wait_until("etcdb", name, |b| b.pointer("/status/execution/bytesDone").is_some()).await?;
    cluster.node("master-1")?.kill_pod("etcd", Signal::KILL)?;
    let seen = see(&cluster, "etcdb", name, "The backup is being retried", &[]).await?;
    let error = &seen["status"]["attempts"][0]["error"];
    ensure!(error["reason"] == "SnapshotFailed", "{seen:#}");
    ensure_names(message(&seen, "Ready"), &[text(error, "/message")])?;
    cluster.shutdown().await
}
