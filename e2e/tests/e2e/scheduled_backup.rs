//! The main job on real components: a schedule makes verified backups that stock tools can restore.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::cluster::{BUCKET, ClusterSetup, ServingProcess, TestCluster};
use lifeboat_e2e::command_line::{CommandLine, expect_corrupt};
use lifeboat_e2e::kstatus::{Kstatus, kstatus};
use lifeboat_e2e::manifests::schedule;
use lifeboat_e2e::shared::SharedCluster::Plain;
use lifeboat_e2e::steps::{
    LIMIT, assert_message, data_file, ensure_names, file_names, flip_bit, manual_schedule, text, with,
};
use lifeboat_e2e::stock_tools::{run, s3cmd};
use lifeboat_e2e::wait::eventually;
use lifeboat_ports::free_port;
use lifeboat_testbed::EtcdLine;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use tokio::process::Command;

/// etcd's keys of the objects that [`create_config_maps`] makes.
const KEYS: &str = "/registry/configmaps/default/stock-";

async fn create_config_maps(cluster: &TestCluster) -> Result<()> {
    for index in 0..20 {
        let metadata = json!({"name": format!("stock-{index}"), "namespace": "default"});
        let data = json!({"value": "x".repeat(index * 500)});
        cluster.apply(&json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data})).await?;
    }
    Ok(())
}

/// Fetches a backup's archive with stock tools and unpacks it: path of the snapshot file.
async fn fetch(cluster: &TestCluster, backup: &Value) -> Result<PathBuf> {
    let dir = cluster.bed.dir().join(text(backup, "/metadata/name"));
    std::fs::create_dir_all(&dir)?;
    let url = backup["status"]["archive"].as_str().context("no archive")?;
    let manifest_path = dir.join("manifest.json");
    s3cmd(cluster, &["get", url, &manifest_path.to_string_lossy()]).await?;
    let manifest: Value = serde_json::from_slice(&std::fs::read(&manifest_path)?)?;
    let data = manifest["payload"]["data"].as_str().context("manifest names no data")?;
    let stored = dir.join("snapshot.db.zst");
    s3cmd(cluster, &["get", &url.replace("manifest.json", data), &stored.to_string_lossy()]).await?;
    ensure!(
        manifest["payload"]["archive"]["sha256"] == hex::encode(Sha256::digest(std::fs::read(&stored)?)),
        "the manifest's SHA-256 of the archive is wrong"
    );
    let snapshot = dir.join("snapshot.db");
    run("zstd", &["-d", "-f", "-q", &stored.to_string_lossy(), "-o", &snapshot.to_string_lossy()]).await?;
    Ok(snapshot)
}

/// Keys, values and revisions in etcdctl's JSON.
fn entries(listing: &str) -> Result<Vec<Value>> {
    let found: Value = serde_json::from_str(listing)?;
    let entry = |kv: &Value| json!([kv["key"], kv["value"], kv["mod_revision"]]);
    Ok(found["kvs"].as_array().context("no keys")?.iter().map(entry).collect())
}

/// Restores a snapshot with the line's own etcdutl, starts an etcd on it, and gives the config maps it serves.
async fn served_after_restore(cluster: &TestCluster, snapshot: &Path, line: EtcdLine) -> Result<Vec<Value>> {
    let tool = |name: &str| cluster.bed.binaries().of_line(line, name);
    let data = snapshot.with_file_name("restored");
    run(tool("etcdutl"), &["snapshot", "restore", &snapshot.to_string_lossy(), "--data-dir", &data.to_string_lossy()])
        .await?;
    let (client, peer) = (free_port(), free_port());
    let endpoint = format!("http://127.0.0.1:{client}");
    let mut etcd = Command::new(tool("etcd"))
        .args([
            "--data-dir",
            &data.to_string_lossy(),
            "--listen-client-urls",
            &endpoint,
            "--advertise-client-urls",
            &endpoint,
        ])
        .args(["--listen-peer-urls", &format!("http://127.0.0.1:{peer}"), "--log-level", "error"])
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .kill_on_drop(true)
        .spawn()?;
    let etcdctl = tool("etcdctl");
    let served = eventually("the restored etcd", LIMIT, || async {
        entries(&run(&etcdctl, &["--endpoints", &endpoint, "get", "--prefix", KEYS, "-w", "json"]).await?).map(Some)
    })
    .await;
    etcd.kill().await?;
    served
}

/// Stock tools agree with the backup's status, and restore what the cluster holds.
async fn check_with_stock_tools(cluster: &TestCluster, backup: &Value, line: EtcdLine) -> Result<()> {
    let snapshot = fetch(cluster, backup).await?;
    let status_by = async |line: EtcdLine| -> Result<Value> {
        let etcdutl = cluster.bed.binaries().of_line(line, "etcdutl");
        let said = run(etcdutl, &["snapshot", "status", &snapshot.to_string_lossy(), "-w", "json"]).await?;
        Ok(serde_json::from_str(&said)?)
    };
    let (status, shown) = (status_by(line).await?, &backup["status"]);
    ensure!(status["revision"] == shown["revision"], "revision: etcdutl {status}, status {shown:#}");
    // The etcdutl of 3.5 counts every entry; later ones count user keys that are alive.
    let counted = status_by(EtcdLine::V3_5).await?;
    ensure!(counted["totalKey"] == shown["keys"], "keys: etcdutl {counted}, status {shown:#}");
    ensure!(shown["sizeBytes"] == std::fs::metadata(&snapshot)?.len(), "size: {shown:#}");
    ensure!(shown["sha256"] == hex::encode(Sha256::digest(std::fs::read(&snapshot)?)), "sha256: {shown:#}");
    let live = entries(&cluster.bed.etcdctl(&cluster.bed.nodes()[0], &["get", "--prefix", KEYS, "-w", "json"]).await?)?;
    let served = served_after_restore(cluster, &snapshot, line).await?;
    ensure!(served == live && served.len() == 20, "the restored etcd serves other keys");
    Ok(())
}

/// The test that waits for real cron times.
#[tokio::test]
async fn a_schedule_on_etcd_3_6_makes_backups_that_stock_tools_restore() -> Result<()> {
    let name = "cron";
    let cluster = Plain.attach(name).await?;
    create_config_maps(&cluster).await?;
    cluster.create_location(name).await?;
    cluster.apply(&schedule(name, "*/1 * * * *", name)).await?;
    cluster.wait_runs(name, 1).await?;
    let runs = cluster.wait_runs(name, 2).await?;
    ensure!(runs.iter().all(|run| kstatus(run) == Kstatus::Current), "kstatus: {runs:#?}");
    check_with_stock_tools(&cluster, runs.last().unwrap(), EtcdLine::V3_6).await?;
    cluster.shutdown().await
}

async fn manual_backup_restores(line: EtcdLine, name: &str) -> Result<()> {
    let cluster = TestCluster::start(ClusterSetup { etcd_line: line, ..ClusterSetup::one_node(name) }).await?;
    create_config_maps(&cluster).await?;
    cluster.create_location("offsite").await?;
    check_with_stock_tools(&cluster, &cluster.back_up("manual", "offsite").await?, line).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_manual_backup_of_etcd_3_5_restores_with_its_own_tools() -> Result<()> {
    manual_backup_restores(EtcdLine::V3_5, "manual35").await
}

#[tokio::test]
async fn a_manual_backup_of_etcd_3_7_restores_with_its_own_tools() -> Result<()> {
    manual_backup_restores(EtcdLine::V3_7, "manual37").await
}

#[tokio::test]
async fn kubectl_prints_selects_and_waits_for_backups() -> Result<()> {
    let name = "columns";
    let cluster = Plain.attach(name).await?;
    cluster.create_location(name).await?;
    cluster.apply(&schedule(name, "@yearly", name)).await?;
    let done = cluster.run_now(name, "1").await?;
    cluster.wait_true("etcdbs", name, "LastBackupSucceeded").await?;
    let run = format!("etcdb/{}", text(&done, "/metadata/name"));
    let get = ["get", "etcdbs/columns", &run, "etcdbl/columns", "etcdm/master-0"];
    for format in ["--output=", "--output=wide"] {
        let printed = cluster.kubectl(&[&get[..], &[format]].concat()).await?;
        ensure!(!printed.contains("<invalid>") && !printed.contains("<unknown>"), "{printed}");
        ensure_names(&printed, &["SCHEDULE", "LAST SUCCESS", "NEXT", "REVISION", "VERIFIED", "DURATION", "PROVIDER"])?;
        ensure_names(&printed, &["LAST CHECKED", "DB SIZE", "LEADER", "Content", "S3", "Complete"])?;
    }
    for condition in ["--for=condition=Complete", "--for=condition=Ready"] {
        cluster.kubectl(&["wait", condition, &run, "--timeout=30s"]).await?;
    }
    let selected =
        cluster.kubectl(&["get", "etcdb", "--field-selector", "status.phase=Complete", "-o", "name"]).await?;
    ensure_names(&selected, &[text(&done, "/metadata/name")])?;
    cluster.shutdown().await
}

/// A backup in a new location, and `lifeboat backup` for that location, which asks no API server.
async fn backup_and_command_line(cluster: &TestCluster, name: &str) -> Result<(Value, CommandLine)> {
    cluster.create_location(name).await?;
    Ok((cluster.back_up(name, name).await?, CommandLine::set_up(cluster, &cluster.s3_objects(name, name))?))
}

#[tokio::test]
async fn the_command_line_lists_describes_and_verifies_a_backup() -> Result<()> {
    let cluster = Plain.attach("listed").await?;
    let (done, lifeboat) = backup_and_command_line(&cluster, "listed").await?;
    let id = text(&done, "/status/backupId");
    let (code, listed) = lifeboat.backup(&["list"]).await?;
    ensure!(code == Some(0) && listed.contains(id) && listed.starts_with("NAME"), "{code:?} {listed}");
    let (_, described) = lifeboat.backup(&["describe", id, "-o", "json"]).await?;
    let described: Value = serde_json::from_str(&described)?;
    ensure!(described["snapshot"]["revision"] == done["status"]["revision"], "{described:#}");
    let (code, verified) = lifeboat.backup(&["verify", id]).await?;
    ensure!(code == Some(0) && verified.contains(id), "{code:?} {verified}");
    cluster.shutdown().await
}

#[tokio::test]
async fn the_command_line_fetches_what_stock_tools_do_and_overwrites_no_file() -> Result<()> {
    let cluster = Plain.attach("fetched").await?;
    let (done, lifeboat) = backup_and_command_line(&cluster, "fetched").await?;
    let id = text(&done, "/status/backupId");
    let command = ["fetch", id, "--file", "etcd-{time}.db"];
    let (code, said) = lifeboat.backup(&command).await?;
    ensure!(code == Some(0), "{code:?} {said}");
    let fetched = lifeboat.dir.join(format!("etcd-{}.db", &id[..15]));
    ensure!(std::fs::read(fetched)? == std::fs::read(fetch(&cluster, &done).await?)?);
    let (code, said) = lifeboat.backup(&command).await?;
    ensure!(code == Some(4), "{code:?} {said}");
    assert_message("fetch_file_exists", &said);
    cluster.shutdown().await
}

#[tokio::test]
async fn the_command_line_refuses_a_backup_id_that_does_not_exist() -> Result<()> {
    let cluster = Plain.attach("unknownid").await?;
    let (_, lifeboat) = backup_and_command_line(&cluster, "unknownid").await?;
    let (code, said) = lifeboat.backup(&["verify", "20200101-000000-00000000"]).await?;
    ensure!(code == Some(4), "{code:?} {said}");
    ensure_names(&said, &["20200101-000000-00000000", "lifeboat backup list"])?;
    cluster.shutdown().await
}

#[tokio::test]
async fn an_archive_with_a_flipped_bit_is_neither_verified_nor_fetched() -> Result<()> {
    let cluster = Plain.attach("flipped").await?;
    let (done, lifeboat) = backup_and_command_line(&cluster, "flipped").await?;
    flip_bit(&data_file(&cluster.place_of(&done))?)?;
    for command in [&["verify", "latest"][..], &["fetch", "latest", "--file", "damaged.db"]] {
        expect_corrupt(lifeboat.backup(command).await?)?;
    }
    ensure!(file_names(&lifeboat.dir) == ["keys", "location.yaml"], "{:?}", file_names(&lifeboat.dir));
    cluster.shutdown().await
}

#[tokio::test]
async fn probes_and_metrics_report_a_healthy_installation() -> Result<()> {
    let cluster = TestCluster::start(ClusterSetup::one_node("probes")).await?;
    cluster.create_location("offsite").await?;
    cluster.back_up("manual", "offsite").await?;
    let agent = ServingProcess::Agent("master-0");
    for of in [ServingProcess::Operator, agent] {
        for path in ["/healthz", "/readyz"] {
            let said = cluster.http(of, path).await?;
            ensure!(said == "ok\n", "{path}: {said}");
        }
    }
    let of_operator = [
        "lifeboat_operator_leader 1",
        r#"lifeboat_location_available{location="offsite"} 1"#,
        r#"lifeboat_member_ready{node="master-0"} 1"#,
    ];
    ensure_names(&cluster.http(ServingProcess::Operator, "/metrics").await?, &of_operator)?;
    let of_agent = [r#"lifeboat_agent_backup_attempts_total{outcome="Succeeded"} 1"#, "lifeboat_agent_member_usable 1"];
    ensure_names(&cluster.http(agent, "/metrics").await?, &of_agent)?;
    cluster.shutdown().await
}

#[tokio::test]
async fn run_now_makes_every_copy_even_if_the_schedule_is_suspended() -> Result<()> {
    let name = "runnow";
    let cluster = Plain.attach(name).await?;
    cluster.create_location(name).await?;
    cluster.apply(&with(manual_schedule(name, name, 9), "spec.copies", json!(2))).await?;
    cluster.wait_true("etcdbs", name, "Suspended").await?;
    for (value, count) in [("one", 2), ("two", 4)] {
        cluster.annotate("etcdbs", name, "run-now", Some(value)).await?;
        ensure!(cluster.wait_runs(name, count).await?.len() == count);
    }
    let nodes: BTreeSet<String> =
        cluster.list("etcdb").await?.iter().map(|b| b["status"]["assignment"]["nodeName"].to_string()).collect();
    ensure!(nodes.len() >= 2, "copies of one slot went to one member: {nodes:?}");
    let listed = s3cmd(&cluster, &["ls", "--recursive", &format!("s3://{BUCKET}/{name}/")]).await?;
    ensure!(listed.matches("manifest.json").count() == 4 && listed.matches(".db.zst").count() == 4, "{listed}");
    cluster.shutdown().await
}

/// Every gauge about the schedule and the location, as alerts read them.
async fn gauges(cluster: &TestCluster) -> Result<Vec<String>> {
    let said = cluster.http(ServingProcess::Operator, "/metrics").await?;
    // Not what probes and listings change by themselves.
    let names =
        ["lifeboat_schedule_", "lifeboat_last_backup_", "lifeboat_location_available", "lifeboat_location_writable"];
    let is_theirs = |line: &&str| names.iter().any(|name| line.starts_with(name));
    Ok(said.lines().filter(is_theirs).map(str::to_owned).collect())
}

/// Waits until the gauges are as `holds` wants them.
async fn wait_gauges(cluster: &TestCluster, holds: impl Fn(&[String]) -> bool) -> Result<Vec<String>> {
    eventually("the gauges", LIMIT, || async {
        let now = gauges(cluster).await?;
        ensure!(holds(&now), "{now:#?}");
        anyhow::Ok(Some(now))
    })
    .await
}

#[tokio::test]
async fn metrics_outlive_the_operator_and_go_with_their_object() -> Result<()> {
    let mut cluster = TestCluster::start(ClusterSetup::one_node("gauges")).await?;
    cluster.create_location("offsite").await?;
    cluster.apply(&manual_schedule("nightly", "offsite", 9)).await?;
    cluster.run_now("nightly", "1").await?;
    let retained = r#"lifeboat_schedule_retained_backups{schedule="nightly"} 1"#;
    let before = wait_gauges(&cluster, |now| now.iter().any(|line| line.starts_with(retained))).await?;
    for name in ["schedule_last_success_timestamp_seconds", "last_backup_size_bytes", "location_available"] {
        ensure!(before.iter().any(|line| line.starts_with(&format!("lifeboat_{name}{{"))), "no {name}: {before:#?}");
    }
    cluster.operators[0].terminate(Duration::from_secs(20)).await?;
    cluster.operators[0].restart().await?;
    wait_gauges(&cluster, |now| now == before).await.with_context(|| format!("before: {before:#?}"))?;
    cluster.kubectl(&["delete", "etcdbs/nightly", "etcdbl/offsite"]).await?;
    // The backups are still there, and so is what is said of them.
    let is_of_backups = |line: &String| line.starts_with("lifeboat_last_backup_");
    wait_gauges(&cluster, |now| !now.is_empty() && now.iter().all(is_of_backups)).await?;
    cluster.shutdown().await
}
