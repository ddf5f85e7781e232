//! A whole control plane that is put back by an EtcdRestore through a store that people have: MinIO, started as its
//! quick start says.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::cluster::{BUCKET, ClusterSetup, TestCluster, is_condition, is_terminal};
use lifeboat_e2e::requests::{approve, planned, reason, restore};
use lifeboat_e2e::stock_tools::{mend_tools, wear_out_tools};
use lifeboat_testbed::ManagedProcess;
use serde_json::json;

const MINUTE: Duration = Duration::from_secs(60);
const KEY_ID: &str = "lifeboat-test";
const SECRET: &str = "a-secret-nobody-may-see";

/// The newest one that `hack/stores.sh install` brought.
fn find_minio() -> Result<PathBuf> {
    let stores = std::env::var_os("LIFEBOAT_STORES")
        .map_or_else(|| Path::new(env!("CARGO_MANIFEST_DIR")).join("../target/stores"), PathBuf::from);
    let found = std::fs::read_dir(&stores).into_iter().flatten().flatten().map(|entry| entry.path());
    let newest = found.filter(|path| path.file_name().is_some_and(|name| name.to_string_lossy().starts_with("minio-")));
    let newest =
        newest.max().with_context(|| format!("no MinIO in {}: run hack/stores.sh install", stores.display()))?;
    Ok(newest.join("bin/minio"))
}

/// MinIO beside the masters, and a location in it that says no more than it must.
async fn start_minio(cluster: &TestCluster) -> Result<ManagedProcess> {
    let (hub, data) = (cluster.bed.hub_address(), cluster.bed.dir().join("minio"));
    std::fs::create_dir_all(data.join(BUCKET))?;
    let (address, console) = (format!("{hub}:9000"), format!("{hub}:9001"));
    let data = data.to_string_lossy();
    let server = cluster.bed.spawn_in(
        None,
        find_minio()?,
        &["server", "--address", &address, "--console-address", &console, &data],
        &[("MINIO_ROOT_USER", KEY_ID), ("MINIO_ROOT_PASSWORD", SECRET)],
        "minio",
    )?;
    let location = json!({"apiVersion": "v1", "kind": "List", "items": [
        {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "minio"},
            "stringData": {"AWS_ACCESS_KEY_ID": KEY_ID, "AWS_SECRET_ACCESS_KEY": SECRET}},
        {"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdBackupLocation", "metadata": {"name": "minio"},
            "spec": {"s3": {"bucket": BUCKET, "endpoint": format!("http://{address}"),
                "credentialsSecretRef": {"name": "minio"}}}},
    ]});
    cluster.apply(&location).await?;
    let ready = cluster.wait_for("etcdbl", "minio", 2 * MINUTE, |l| is_condition(l, "Ready", "True")).await?;
    ensure!(ready["status"]["conditionalWrites"] == true, "{ready:#}");
    Ok(server)
}

#[tokio::test]
async fn a_step_that_keeps_failing_on_one_node_ends_the_restore_before_anything_stops() -> Result<()> {
    let mut cluster = TestCluster::start(ClusterSetup::restorable("minio-fails", 3)).await?;
    let _server = start_minio(&cluster).await?;
    cluster.back_up("good", "minio").await?;
    wear_out_tools(&cluster.bed.nodes()[2])?;
    cluster.apply(&restore("vain", &json!({"backupRef": {"name": "good"}}))).await?;
    let (_, code) = planned(&cluster, "vain").await?;
    approve(&cluster, "vain", &code).await?;
    let over = cluster.wait_for("etcdr", "vain", 4 * MINUTE, |r| is_condition(r, "Failed", "True")).await?;
    // The tool's own error message.
    ensure!(over["status"].to_string().contains("worn out"), "{over:#}");
    ensure!(over["status"]["outageSeconds"].as_i64().unwrap_or(0) == 0, "{over:#}");

    // The failed restore does not block the next one.
    mend_tools(&cluster.bed.nodes()[2])?;
    cluster.apply(&restore("next", &json!({"backupRef": {"name": "good"}}))).await?;
    let (_, code) = planned(&cluster, "next").await?;
    approve(&cluster, "next", &code).await?;
    let over = cluster.wait_for_while_restarting("etcdr", "next", 4 * MINUTE, is_terminal).await?;
    ensure!(reason(&over, "Ready") == "Restored", "{over:#}\n{}", cluster.log_tails());
    cluster.shutdown().await
}

#[tokio::test]
async fn a_control_plane_is_put_back_through_minio() -> Result<()> {
    let mut cluster = TestCluster::start(ClusterSetup::restorable("minio", 3)).await?;
    let _server = start_minio(&cluster).await?;
    cluster.create_marker("before").await?;
    cluster.back_up("good", "minio").await?;
    cluster.create_marker("after").await?;

    cluster.apply(&restore("back", &json!({"backupRef": {"name": "good"}}))).await?;
    let (plan, code) = planned(&cluster, "back").await?;
    ensure!(plan["status"]["plan"]["blockers"].is_null(), "{plan:#}");
    approve(&cluster, "back", &code).await?;
    let over = cluster.wait_for_while_restarting("etcdr", "back", 4 * MINUTE, is_terminal).await?;
    ensure!(reason(&over, "Ready") == "Restored", "{over:#}\n{}", cluster.log_tails());
    ensure!(cluster.markers().await? == ["before"], "{:?}", cluster.markers().await?);

    // A restore leaves an entry with an empty value, which later backups hold too: their plans count all the same.
    cluster.back_up("again", "minio").await?;
    cluster.create_marker("later").await?;
    cluster.apply(&restore("forth", &json!({"backupRef": {"name": "again"}}))).await?;
    let (plan, _) = planned(&cluster, "forth").await?;
    let changes = plan["status"]["plan"]["changes"].as_array().context("no changes")?;
    let of_maps = changes.iter().find(|change| change["resource"] == "configmaps");
    ensure!(of_maps.is_some_and(|change| change["created"] == 1), "{plan:#}");
    cluster.shutdown().await
}
