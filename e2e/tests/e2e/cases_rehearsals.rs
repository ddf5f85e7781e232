//! Rehearsals on real components: of an archive, of a damaged one, of a snapshot that is encrypted afterwards, on a
//! full disk; and an installation whose CRDs know nothing of them.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::cluster::{ClusterSetup, ServingProcess, TestCluster, condition, is_condition};
use lifeboat_e2e::manifests::schedule;
use lifeboat_e2e::stock_tools::run;
use lifeboat_e2e::wait::eventually;
use lifeboat_testbed::TestbedOptions;
use serde_json::{Value, json};

const LIMIT: Duration = Duration::from_secs(240);

/// Applies a schedule that backs up once.
async fn apply_schedule(cluster: &TestCluster, name: &str, location: &str, rehearsal: Option<&str>) -> Result<()> {
    let mut object = schedule(name, "@yearly", location);
    object["spec"]["runOnCreate"] = json!(true);
    if let Some(cron) = rehearsal {
        object["spec"]["rehearsal"] = json!({"schedule": cron});
    }
    cluster.apply(&object).await.map(drop)
}

/// Waits for the condition Rehearsed, which takes nothing from the schedule's health; gives its newest backup.
async fn expect_rehearsed(cluster: &TestCluster, name: &str, status: &str, words: &str) -> Result<Value> {
    let has_ended = |found: &Value| {
        is_condition(found, "LastBackupSucceeded", "True")
            && found["status"]["observedGeneration"] == found["metadata"]["generation"]
            && condition(found, "Rehearsed").is_some_and(|rehearsed| rehearsed["status"] != "Unknown")
    };
    let found = cluster.wait_for("etcdbs", name, LIMIT, has_ended).await?;
    let message = condition(&found, "Rehearsed").unwrap()["message"].as_str().unwrap();
    println!("{name}: {message}");
    ensure!(is_condition(&found, "Rehearsed", status) && is_condition(&found, "Ready", "True"), "{found:#}");
    ensure!(message.contains(words) && !message.contains("except for"), "{message}");
    for directory in ["/var/lib/lifeboat/opened", "/var/lib/lifeboat/spool/rehearsal"] {
        let left = std::fs::read_dir(cluster.bed.nodes()[0].path(directory)).map_or(0, Iterator::count);
        ensure!(left == 0, "something is left in {directory}");
    }
    cluster.get("etcdb", found["status"]["lastBackupRef"]["name"].as_str().unwrap()).await?.context("no backup")
}

/// As the runbook says it.
async fn rehearse_again(cluster: &TestCluster) -> Result<()> {
    apply_schedule(cluster, "plain", "plain", None).await?;
    cluster.wait_for("etcdbs", "plain", LIMIT, |found| condition(found, "Rehearsed").is_none()).await?;
    apply_schedule(cluster, "plain", "plain", Some("@yearly")).await
}

async fn expect_metric(cluster: &TestCluster, start: &str) -> Result<()> {
    eventually(start, LIMIT, async || {
        anyhow::Ok(cluster.http(ServingProcess::Operator, "/metrics").await?.contains(start).then_some(()))
    })
    .await
}

#[tokio::test]
async fn backups_are_rehearsed_and_go_on_whatever_becomes_of_that() -> Result<()> {
    let bed = TestbedOptions { masters: 1, ..TestbedOptions::default() };
    let mut cluster =
        TestCluster::start(ClusterSetup { restores: true, bed, ..ClusterSetup::named("rehearse") }).await?;
    // However full the disk of this machine is.
    mount_spool(&mut cluster, "256m").await?;
    archives_are_rehearsed(&cluster).await?;
    snapshots_are_rehearsed_before_encryption(&cluster).await?;
    a_full_disk_costs_only_the_rehearsal(&mut cluster).await?;
    backups_go_on_with_older_crds(&mut cluster).await?;
    cluster.shutdown().await
}

async fn archives_are_rehearsed(cluster: &TestCluster) -> Result<()> {
    // More than a page of one kind, and a kind whose directory has another name.
    let ranges = (0..210).map(
        |number| json!({"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": format!("range-{number}")}}),
    );
    cluster.apply(&json!({"apiVersion": "v1", "kind": "List", "items": ranges.collect::<Vec<_>>()})).await?;
    cluster.kubectl(&["create", "ingress", "web", "--rule=/=web:80"]).await?;
    cluster.create_location("plain").await?;
    apply_schedule(cluster, "plain", "plain", Some("sundays")).await?;
    expect_rehearsed(cluster, "plain", "False", "spec.rehearsal: ").await?;
    apply_schedule(cluster, "plain", "plain", Some("@yearly")).await?;
    let backup = expect_rehearsed(cluster, "plain", "True", "the counts are those of the snapshot").await?;
    expect_metric(cluster, "lifeboat_schedule_last_rehearsal_success_timestamp_seconds{schedule=\"plain\"} 1").await?;

    let place = cluster.place_of(&backup);
    let manifest: Value = serde_json::from_slice(&std::fs::read(place.join("manifest.json"))?)?;
    let counts = &manifest["payload"]["snapshot"]["objectCounts"];
    ensure!(manifest["formatVersion"] == "1.0" && counts["limitranges"] == 210, "{manifest:#}");
    ensure!(counts["etcd.lifeboat.dev/etcdbackuplocations"] == 1, "{counts:#}");

    let data = place.join(manifest["payload"]["data"].as_str().unwrap());
    let mut bytes = std::fs::read(&data)?;
    bytes[1_000] ^= 1;
    std::fs::write(data, bytes)?;
    rehearse_again(cluster).await?;
    expect_rehearsed(cluster, "plain", "False", "").await?;
    expect_metric(cluster, "lifeboat_schedule_rehearsed{schedule=\"plain\"} 0").await?;

    // The cron line comes to a newer backup.
    cluster.kubectl(&["annotate", "etcdbs", "plain", "etcd.lifeboat.dev/run-now=1"]).await?;
    apply_schedule(cluster, "plain", "plain", Some("* * * * *")).await?;
    cluster.wait_for("etcdbs", "plain", LIMIT, |found| is_condition(found, "Rehearsed", "True")).await?;
    apply_schedule(cluster, "plain", "plain", None).await
}

async fn snapshots_are_rehearsed_before_encryption(cluster: &TestCluster) -> Result<()> {
    let key = run("age-keygen", &[]).await?;
    let recipient = key.split_whitespace().find(|word| word.starts_with("age1")).context("no recipient")?;
    let mut objects = cluster.s3_objects("sealed", "sealed").all();
    objects["items"][2]["spec"]["encryption"] = json!({"recipients": [recipient]});
    cluster.apply(&objects).await?;
    cluster.wait_for("etcdbl", "sealed", LIMIT, |found| is_condition(found, "Ready", "True")).await?;
    apply_schedule(cluster, "sealed", "sealed", Some("@yearly")).await?;
    let words = "those of the snapshot. This was the snapshot before it was encrypted";
    expect_rehearsed(cluster, "sealed", "True", words).await.map(drop)
}

async fn mount_spool(cluster: &mut TestCluster, size: &str) -> Result<()> {
    let node = cluster.node_names().remove(0);
    cluster.node(&node)?.mount_tmpfs("/var/lib/lifeboat/spool", size).await?;
    cluster.start_agent(&node).await
}

async fn a_full_disk_costs_only_the_rehearsal(cluster: &mut TestCluster) -> Result<()> {
    mount_spool(cluster, "1m").await?;
    apply_schedule(cluster, "cramped", "sealed", Some("@yearly")).await?;
    let backup = expect_rehearsed(cluster, "cramped", "False", "make room").await?;
    ensure!(backup["status"]["attempts"].is_null(), "{backup:#}");
    Ok(())
}

async fn backups_go_on_with_older_crds(cluster: &mut TestCluster) -> Result<()> {
    cluster.kubectl(&["delete", "etcdbs", "--all"]).await?;
    cluster.kubectl(&["delete", "crd", "etcdrecoveries.etcd.lifeboat.dev"]).await?;
    let fields = ["rehearsal", "assignment", "execution"].map(|field| format!("status/properties/{field}"));
    let parts =
        fields.iter().map(String::as_str).chain(["status/x-kubernetes-validations", "spec/properties/rehearsal"]);
    let paths =
        parts.map(|part| format!("schema/openAPIV3Schema/properties/{part}")).chain(["selectableFields".into()]);
    let patch: Value = paths.map(|path| json!({"op": "remove", "path": format!("/spec/versions/0/{path}")})).collect();
    let name = "etcdbackupschedules.etcd.lifeboat.dev";
    cluster.kubectl(&["patch", "crd", name, "--type=json", "-p", &patch.to_string()]).await?;
    let node = cluster.node_names().remove(0);
    cluster.operators[0].terminate(Duration::from_secs(10)).await?;
    cluster.start_operator(0).await?;
    cluster.start_agent(&node).await?;
    apply_schedule(cluster, "older", "plain", None).await?;
    cluster.wait_for("etcdbs", "older", LIMIT, |found| is_condition(found, "LastBackupSucceeded", "True")).await?;
    for process in [ServingProcess::Operator, ServingProcess::Agent(&node)] {
        let said = cluster.http(process, "/readyz").await?;
        ensure!(!said.contains("Etcd"), "{said}");
    }
    Ok(())
}
