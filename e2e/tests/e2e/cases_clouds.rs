//! A whole control plane is put back by an EtcdRestore whose masters meet in a container of Azure Blob, or in a bucket
//! of Google: three masters with an API server each, real etcd with TLS, agents that know the store by its objects and
//! executors that know it by a file of their host. Azurite and fake-gcs-server (`hack/clouds.sh`) are the stores.

#[path = "../../../agent/storage/tests/support/emulators.rs"]
mod emulators;

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow, ensure};
use emulators::{ACCOUNT, ACCOUNT_KEY, ACCOUNTS, CONTAINER};
use lifeboat_e2e::cluster::{ClusterSetup, TestCluster, is_condition};
use lifeboat_e2e::requests::{approve, planned, restore};
use lifeboat_e2e::stock_tools::run;
use lifeboat_e2e::wait::eventually;
use lifeboat_testbed::ManagedProcess;
use serde_json::{Value, json};
use tokio::net::TcpStream;

const MINUTE: Duration = Duration::from_secs(60);
/// Within which a restore of a small cluster ends, whatever becomes of it.
const ENDS: Duration = Duration::from_secs(240);
const AZURE_PORT: u16 = 10_000;
const GOOGLE_PORT: u16 = 4443;

fn workspace() -> &'static Path {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/.."))
}

async fn wait_for_port(cluster: &TestCluster, port: u16) -> Result<()> {
    let address = (cluster.bed.hub_address(), port);
    eventually("the store", MINUTE, async || anyhow::Ok(TcpStream::connect(address).await.is_ok().then_some(()))).await
}

/// Azurite on the machine that all masters reach, and the `spec` of a location in it.
async fn start_azurite(cluster: &TestCluster) -> Result<(ManagedProcess, Value)> {
    let (host, data) = (cluster.bed.hub_address().to_string(), cluster.bed.dir().join("azurite"));
    std::fs::create_dir(&data)?;
    let line = emulators::azurite(&emulators::directory(workspace()), &host, AZURE_PORT, &data);
    let node = run("sh", &["-c", "command -v node"]).await?;
    let server = cluster.bed.spawn_in(None, node.trim(), &line[1..], &[ACCOUNTS], "azurite")?;
    wait_for_port(cluster, AZURE_PORT).await?;
    let endpoint = format!("http://{host}:{AZURE_PORT}/{ACCOUNT}");
    emulators::make_container(&endpoint).map_err(|error| anyhow!(error))?;
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "azure"},
        "stringData": {"AZURE_STORAGE_ACCOUNT": ACCOUNT, "AZURE_STORAGE_KEY": ACCOUNT_KEY}});
    cluster.apply(&secret).await?;
    let spec = json!({"azure": {"container": CONTAINER, "prefix": "prod", "endpoint": endpoint,
        "credentialsSecretRef": {"name": "azure"}}});
    Ok((server, spec))
}

/// The same with fake-gcs-server, which asks for no keys.
async fn start_google(cluster: &TestCluster) -> Result<(ManagedProcess, Value)> {
    let host = cluster.bed.hub_address().to_string();
    let line = emulators::google(&emulators::directory(workspace()), &host, GOOGLE_PORT);
    let server = cluster.bed.spawn_in(None, &line[0], &line[1..], &[], "google")?;
    wait_for_port(cluster, GOOGLE_PORT).await?;
    let endpoint = format!("http://{host}:{GOOGLE_PORT}");
    emulators::make_bucket(&endpoint).map_err(|error| anyhow!(error))?;
    Ok((server, json!({"gcs": {"bucket": CONTAINER, "prefix": "prod", "endpoint": endpoint}})))
}

/// Backs up into the location, and goes back to that.
async fn go_back_through(cluster: &mut TestCluster, spec: Value, provider: &str) -> Result<()> {
    let location = json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdBackupLocation",
        "metadata": {"name": "cloud"}, "spec": spec});
    cluster.apply(&location).await?;
    let location = cluster.wait_true("etcdbl", "cloud", "Ready").await?;
    let status = &location["status"];
    ensure!(status["provider"] == provider && status["conditionalWrites"] == true, "{status:#}");

    cluster.create_marker("before").await?;
    cluster.back_up("good", "cloud").await?;
    cluster.create_marker("after").await?;

    cluster.apply(&restore("back", &json!({"backupRef": {"name": "good"}}))).await?;
    let (plan, code) = planned(cluster, "back").await?;
    ensure!(plan["status"]["plan"]["blockers"].is_null(), "{plan:#}");
    let begun = Instant::now();
    approve(cluster, "back", &code).await?;
    let is_done = |r: &Value| is_condition(r, "Complete", "True") || is_condition(r, "Failed", "True");
    let done = cluster.wait_for_while_restarting("etcdr", "back", ENDS, is_done).await?;
    ensure!(is_condition(&done, "Complete", "True"), "{done:#}");
    println!("restored in {:.1} s", begun.elapsed().as_secs_f32());
    ensure!(cluster.markers().await? == ["before"], "{:?}", cluster.markers().await?);
    Ok(())
}

#[tokio::test]
async fn a_control_plane_is_put_back_through_azure() -> Result<()> {
    let mut cluster = TestCluster::start(ClusterSetup::restorable("through-azure", 3)).await?;
    let (_azurite, spec) = start_azurite(&cluster).await?;
    go_back_through(&mut cluster, spec, "Azure").await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_control_plane_is_put_back_through_google() -> Result<()> {
    let mut cluster = TestCluster::start(ClusterSetup::restorable("through-google", 3)).await?;
    let (_server, spec) = start_google(&cluster).await?;
    go_back_through(&mut cluster, spec, "GCS").await?;
    cluster.shutdown().await
}
