//! The demo: a cluster of the process tier with Lifeboat at work, until it is told to end. Run by hack/demo.sh.
#![allow(clippy::print_stdout, clippy::unwrap_used, clippy::expect_used)]

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;
use clap::Parser;
use lifeboat_e2e::cluster::{ClusterSetup, TestCluster, is_condition};
use lifeboat_e2e::manifests::schedule;
use lifeboat_e2e::plugin_user::register_agents;
use lifeboat_e2e::requests::restore;
use lifeboat_testbed::TestbedOptions;
use serde_json::json;
use tokio::signal::unix::{SignalKind, signal};

/// What people delete and bring back.
const NAMESPACE: &str = "shop";

/// Brings up a control plane with Lifeboat and a schedule of one backup a minute.
#[derive(Parser)]
struct DemoArguments {
    /// Directory for everything of the demo; `kubeconfig` and, once all is up, `ready` appear in it.
    #[arg(long)]
    dir: PathBuf,
    /// Directory with `location.yaml` and `schedule.yaml` as applied, for people to read, and `restore.yaml` for them
    /// to apply.
    #[arg(long)]
    manifests: PathBuf,
}

#[tokio::main]
async fn main() -> Result<()> {
    tracing_subscriber::fmt().with_writer(std::io::stderr).init();
    let DemoArguments { dir, manifests } = DemoArguments::parse();
    std::fs::create_dir_all(&manifests)?;
    let setup = ClusterSetup {
        dir: Some(dir.join("testbed")),
        namespace: "lifeboat".into(),
        restores: true,
        // Any node may be asked to open a backup, and does so with its own API server's program.
        bed: TestbedOptions { api_servers: 3, node_dirs: vec!["/root".into()], ..TestbedOptions::default() },
        ..ClusterSetup::named("demo")
    };
    println!("starting three control-plane nodes and an S3 server");
    let mut cluster = TestCluster::start(setup).await?;
    // No kubelets run here, and the plugin reaches an agent through its pod.
    let _kubelets = register_agents(&cluster).await?;
    println!("operator and agents are at work");
    let kubeconfig = dir.join("kubeconfig");
    std::fs::copy(cluster.bed.kubeconfig(), &kubeconfig)?;
    cluster
        .bed
        .kubectl(&[
            "config",
            "set-context",
            "--current",
            "--namespace=lifeboat",
            "--kubeconfig",
            &kubeconfig.to_string_lossy(),
        ])
        .await?;
    let location = cluster.s3_objects("offsite", "demo").all();
    std::fs::write(manifests.join("location.yaml"), serde_norway::to_string(&location)?)?;
    let mut every_minute = schedule("every-minute", "* * * * *", "offsite");
    every_minute["spec"]["runOnCreate"] = json!(true);
    std::fs::write(manifests.join("schedule.yaml"), serde_norway::to_string(&every_minute)?)?;
    cluster.apply(&location).await?;
    let is_ready = |location: &serde_json::Value| is_condition(location, "Ready", "True");
    cluster.bed.while_starting(|limit| cluster.wait_for("etcdbl", "offsite", limit, is_ready)).await?;
    cluster.bed.kubectl(&["create", "namespace", NAMESPACE]).await?;
    for name in ["orders", "prices"] {
        cluster.bed.kubectl(&["-n", NAMESPACE, "create", "configmap", name, "--from-literal=currency=EUR"]).await?;
    }
    cluster.apply(&every_minute).await?;
    println!("applied a location and a schedule");
    let latest = json!({"latest": {"scheduleRef": {"name": "every-minute"}, "notAfter": "TIME"}});
    std::fs::write(manifests.join("restore.yaml"), serde_norway::to_string(&restore("back", &latest))?)?;
    let has_succeeded = |s: &serde_json::Value| is_condition(s, "LastBackupSucceeded", "True");
    cluster.bed.while_starting(|limit| cluster.wait_for("etcdbs", "every-minute", limit, has_succeeded)).await?;
    println!("the first backup is complete and verified");
    std::fs::write(dir.join("ready"), &cluster.bed.s3().endpoint)?;
    let (mut terminate, mut interrupt) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    let mut look = tokio::time::interval(Duration::from_secs(1));
    loop {
        tokio::select! {
            _ = terminate.recv() => break,
            _ = interrupt.recv() => break,
            _ = look.tick() => cluster.restart_ended().await?,
        }
    }
    cluster.shutdown().await
}
