//! Rehearsals: of an archive, of a damaged one, of a snapshot that is encrypted afterwards, on a full disk; and an
//! installation whose CRDs know nothing of them.

use std::time::Duration;

use anyhow::{Result, ensure};
use lifeboat_e2e::cluster::{ClusterSetup, ServingProcess, TestCluster, condition, is_condition};
use lifeboat_e2e::manifests::schedule;
use lifeboat_e2e::requests::reason;
use lifeboat_e2e::runs::SPOOL;
use lifeboat_e2e::shared::SharedCluster::Exclusive;
use lifeboat_e2e::steps::{LIMIT, data_file, ensure_names, file_names, flip_bit, make_age_key, message, text, with};
use lifeboat_e2e::wait::eventually;
use lifeboat_e2e::wording::assert_wording_with;
use serde_json::{Value, json};

/// Applies a schedule that backs up once, into the location of the same name.
async fn apply_schedule(cluster: &TestCluster, name: &str, rehearsal: Option<&str>) -> Result<()> {
    let mut object = with(schedule(name, "@yearly", name), "spec.runOnCreate", json!(true));
    if let Some(cron) = rehearsal {
        object["spec"]["rehearsal"] = json!({"schedule": cron});
    }
    cluster.apply(&object).await.map(drop)
}

/// Waits for the condition Rehearsed, which must not affect Ready. Returns the schedule and its newest backup.
async fn expect_rehearsed(cluster: &TestCluster, name: &str, expected: &str) -> Result<(Value, Value)> {
    let has_ended = |found: &Value| {
        is_condition(found, "LastBackupSucceeded", "True")
            && found["status"]["observedGeneration"] == found["metadata"]["generation"]
            && condition(found, "Rehearsed").is_some_and(|rehearsed| rehearsed["status"] != "Unknown")
    };
    let found = cluster.wait_until("etcdbs", name, has_ended).await?;
    ensure!(reason(&found, "Rehearsed") == expected && is_condition(&found, "Ready", "True"), "{found:#}");
    ensure!(is_condition(&found, "Rehearsed", "True") == (expected == "Succeeded"), "{found:#}");
    for directory in ["/var/lib/lifeboat/opened", "/var/lib/lifeboat/spool/rehearsal"] {
        let left = file_names(&cluster.bed.nodes()[0].live_path(directory));
        ensure!(left.is_empty(), "{left:?} is left in {directory}");
    }
    let backup = cluster.object("etcdb", text(&found, "/status/lastBackupRef/name")).await?;
    Ok((found, backup))
}

/// Compares the result of a rehearsal with a snapshot, without the names of backup and node before it.
fn assert_summary(snapshot: &str, schedule: &Value) {
    let summary = message(schedule, "Rehearsed");
    let result = summary.split_once(": ").map_or(summary, |(_, result)| result);
    assert_wording_with(snapshot, result, &[(r" \d+ ", " [N] ")]);
}

async fn expect_metric(cluster: &TestCluster, start: &str) -> Result<()> {
    eventually(start, LIMIT, async || {
        anyhow::Ok(cluster.http(ServingProcess::Operator, "/metrics").await?.contains(start).then_some(()))
    })
    .await
}

async fn create_encrypted_location(cluster: &TestCluster, name: &str) -> Result<()> {
    cluster.create_encrypted_location(name, &[&make_age_key(&cluster.bed.dir().join(name)).await?]).await
}

#[tokio::test]
async fn a_rehearsal_finds_every_object_that_the_backup_counted() -> Result<()> {
    let name = "rehearsed";
    let cluster = Exclusive.attach(name).await?;
    // More than a page of one kind, and a kind whose directory has another name.
    let range =
        |number| json!({"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": format!("{name}-{number}")}});
    cluster.bed.kubectl(&["create", "namespace", name]).await?;
    let ranges = json!({"apiVersion": "v1", "kind": "List", "items": (0..210).map(range).collect::<Vec<_>>()});
    cluster.bed.kubectl_with_input(&["-n", name, "create", "--validate=false", "-f", "-"], &ranges.to_string()).await?;
    cluster.bed.kubectl(&["-n", name, "create", "ingress", "web", "--rule=/=web:80"]).await?;
    let existing =
        cluster.bed.kubectl(&["get", "limitranges", "--all-namespaces", "-o", "name"]).await?.lines().count();
    cluster.create_location(name).await?;
    apply_schedule(&cluster, name, Some("@yearly")).await?;
    let (schedule, backup) = expect_rehearsed(&cluster, name, "Succeeded").await?;
    assert_summary("rehearsal_succeeded", &schedule);
    expect_metric(&cluster, r#"lifeboat_schedule_last_rehearsal_success_timestamp_seconds{schedule="rehearsed"} 1"#)
        .await?;
    let manifest: Value = serde_json::from_slice(&std::fs::read(cluster.place_of(&backup).join("manifest.json"))?)?;
    let counts = &manifest["payload"]["snapshot"]["objectCounts"];
    ensure!(manifest["formatVersion"] == "1.0" && counts["limitranges"] == existing, "{manifest:#}");
    ensure!(counts["etcd.lifeboat.dev/etcdbackuplocations"] == 1, "{counts:#}");
    cluster.shutdown().await
}

#[tokio::test]
async fn an_invalid_rehearsal_schedule_stops_no_backup_and_can_be_corrected() -> Result<()> {
    let name = "sundays";
    let cluster = Exclusive.attach(name).await?;
    cluster.create_location(name).await?;
    apply_schedule(&cluster, name, Some("sundays")).await?;
    let (schedule, _) = expect_rehearsed(&cluster, name, "InvalidSchedule").await?;
    ensure_names(message(&schedule, "Rehearsed"), &["spec.rehearsal"])?;
    apply_schedule(&cluster, name, Some("@yearly")).await?;
    expect_rehearsed(&cluster, name, "Succeeded").await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_damaged_archive_fails_its_rehearsal_until_a_newer_backup_passes() -> Result<()> {
    let name = "damaged";
    let cluster = Exclusive.attach(name).await?;
    cluster.create_location(name).await?;
    apply_schedule(&cluster, name, Some("@yearly")).await?;
    let (_, backup) = expect_rehearsed(&cluster, name, "Succeeded").await?;
    flip_bit(&data_file(&cluster.place_of(&backup))?)?;
    // Rehearses again, as the runbook describes it.
    apply_schedule(&cluster, name, None).await?;
    cluster.wait_until("etcdbs", name, |found| condition(found, "Rehearsed").is_none()).await?;
    apply_schedule(&cluster, name, Some("@yearly")).await?;
    expect_rehearsed(&cluster, name, "RehearsalFailed").await?;
    expect_metric(&cluster, r#"lifeboat_schedule_rehearsed{schedule="damaged"} 0"#).await?;

    cluster.run_now(name, "newer").await?;
    apply_schedule(&cluster, name, Some("* * * * *")).await?;
    cluster.wait_true("etcdbs", name, "Rehearsed").await?;
    // The next rehearsal would run into the next test.
    apply_schedule(&cluster, name, None).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_snapshot_is_rehearsed_before_it_is_encrypted() -> Result<()> {
    let name = "encrypted";
    let cluster = Exclusive.attach(name).await?;
    create_encrypted_location(&cluster, name).await?;
    apply_schedule(&cluster, name, Some("@yearly")).await?;
    let (schedule, _) = expect_rehearsed(&cluster, name, "Succeeded").await?;
    assert_summary("rehearsal_before_encryption", &schedule);
    cluster.shutdown().await
}

#[tokio::test]
async fn a_full_disk_fails_the_rehearsal_but_not_the_backup() -> Result<()> {
    let name = "cramped";
    let mut cluster = TestCluster::start(ClusterSetup { restores: true, ..ClusterSetup::one_node(name) }).await?;
    cluster.node("master-0")?.mount_tmpfs(SPOOL, "1m").await?;
    cluster.start_agent("master-0").await?;
    create_encrypted_location(&cluster, name).await?;
    apply_schedule(&cluster, name, Some("@yearly")).await?;
    let (schedule, backup) = expect_rehearsed(&cluster, name, "RehearsalFailed").await?;
    assert_summary("rehearsal_without_disk_space", &schedule);
    ensure!(backup["status"]["attempts"].is_null(), "{backup:#}");
    cluster.shutdown().await
}

#[tokio::test]
async fn backups_continue_with_the_crds_of_an_older_release() -> Result<()> {
    let name = "older";
    let mut cluster = TestCluster::start(ClusterSetup { restores: true, ..ClusterSetup::one_node(name) }).await?;
    cluster.create_location(name).await?;
    cluster.kubectl(&["delete", "crd", "etcdrecoveries.etcd.lifeboat.dev"]).await?;
    let fields = ["rehearsal", "assignment", "execution"].map(|field| format!("status/properties/{field}"));
    let parts =
        fields.iter().map(String::as_str).chain(["status/x-kubernetes-validations", "spec/properties/rehearsal"]);
    let paths =
        parts.map(|part| format!("schema/openAPIV3Schema/properties/{part}")).chain(["selectableFields".into()]);
    let patch: Value = paths.map(|path| json!({"op": "remove", "path": format!("/spec/versions/0/{path}")})).collect();
    let crd = "etcdbackupschedules.etcd.lifeboat.dev";
    cluster.kubectl(&["patch", "crd", crd, "--type=json", "-p", &patch.to_string()]).await?;
    cluster.operators[0].terminate(Duration::from_secs(10)).await?;
    cluster.start_operator(0).await?;
    cluster.start_agent("master-0").await?;
    apply_schedule(&cluster, name, None).await?;
    cluster.wait_true("etcdbs", name, "LastBackupSucceeded").await?;
    for process in [ServingProcess::Operator, ServingProcess::Agent("master-0")] {
        let said = cluster.http(process, "/readyz").await?;
        ensure!(!said.contains("Etcd"), "it waits for a kind: {said}");
    }
    cluster.shutdown().await
}
