//! The whole control plane is put back by an EtcdRestore, which survives its own rewind: operator, agents, an API
//! server on each of three masters, real etcd with TLS, a real S3 server. A GitOps loop applies the object all the
//! while.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use jiff::Timestamp;
use lifeboat_e2e::bucket::files_below;
use lifeboat_e2e::cluster::{BUCKET, ClusterSetup, POD_ONLY, SHARED, TestCluster, is_condition, is_terminal};
use lifeboat_e2e::manifests::{directory, schedule};
use lifeboat_e2e::masters::{BUMP, LIFEBOAT, line_or};
use lifeboat_e2e::requests::{approve, planned, reason, restore};
use lifeboat_e2e::shared::SharedCluster::Exclusive;
use lifeboat_e2e::steps::{LIMIT, make_age_key, manual_schedule, text, with};
use lifeboat_e2e::wait::eventually;
use lifeboat_testbed::{EtcdLine, TestbedNode};
use serde_json::{Value, json};

/// Within which a restore of a small cluster ends, whatever becomes of it.
const ENDS: Duration = Duration::from_secs(360);

async fn revision(cluster: &TestCluster) -> Result<i64> {
    let node = &cluster.bed.nodes()[0];
    let endpoint = format!("--endpoints=https://{}:2379", node.ip);
    let text = cluster.bed.etcdctl(node, &["endpoint", "status", "-w", "json", &endpoint]).await?;
    let value: Value = serde_json::from_str(&text)?;
    value.pointer("/0/Status/header/revision").and_then(Value::as_i64).context("no revision")
}

async fn start(name: &str, nodes: usize) -> Result<TestCluster> {
    let setup = ClusterSetup { etcd_line: line_or(EtcdLine::V3_6)?, ..ClusterSetup::restorable(name, nodes) };
    let cluster = TestCluster::start(setup).await?;
    cluster.create_location("bucket").await?;
    Ok(cluster)
}

async fn ensure_markers(cluster: &TestCluster, expected: &[&str]) -> Result<()> {
    let found = cluster.markers().await?;
    ensure!(found == expected, "{found:?}");
    Ok(())
}

/// Approves a plan, and waits until the cluster is restored.
async fn approve_and_wait(cluster: &mut TestCluster, name: &str, code: &str) -> Result<Value> {
    approve(cluster, name, code).await?;
    let done = cluster.wait_for_while_restarting("etcdr", name, ENDS, is_terminal).await?;
    ensure!(reason(&done, "Ready") == "Restored", "{done:#}\n{}", cluster.log_tails());
    Ok(done)
}

async fn renew_lease(cluster: &TestCluster, worker: &str, time: &str) -> Result<()> {
    let lease = json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
        "metadata": {"name": worker, "namespace": "kube-node-lease"}, "spec": {"holderIdentity": worker,
            "renewTime": time}});
    let args = ["apply", "--server-side", "--force-conflicts", "-f", "-"];
    cluster.bed.kubectl_with_input(&args, &lease.to_string()).await.map(drop)
}

/// Limits, which no controller touches, and volumes, which people must restore by themselves.
fn limits_and_volumes(limits: &[(&str, &str)], volume: &str) -> Value {
    let limit = |(name, memory): &(&str, &str)| {
        json!({"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": name},
            "spec": {"limits": [{"type": "Container", "max": {"memory": memory}}]}})
    };
    let volume = json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": volume},
        "spec": {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/srv"}}});
    let items: Vec<Value> = limits.iter().map(limit).chain([volume]).collect();
    json!({"apiVersion": "v1", "kind": "List", "items": items})
}

#[tokio::test]
async fn the_plan_counts_what_changed_since_the_backup_and_names_the_volumes() -> Result<()> {
    let name = "counted";
    let cluster = Exclusive.attach(name).await?;
    cluster.create_location(name).await?;
    let limits = [("same", "1Gi"), ("changed", "1Gi"), ("deleted", "1Gi")];
    cluster.apply(&limits_and_volumes(&limits, "deleted-since")).await?;
    cluster.back_up(name, name).await?;
    cluster.kubectl(&["delete", "limitrange/deleted", "persistentvolume/deleted-since"]).await?;
    let limits = [("changed", "2Gi"), ("made", "1Gi"), ("also-made", "1Gi")];
    cluster.apply(&limits_and_volumes(&limits, "made-since")).await?;
    cluster.apply(&restore(name, &json!({"backupRef": {"name": name}}))).await?;
    let (plan, _) = planned(&cluster, name).await?;
    let changes = plan.pointer("/status/plan/changes").and_then(Value::as_array).context("no changes")?;
    let limits = changes.iter().find(|change| change["resource"] == "limitranges");
    let expected = json!({"resource": "limitranges", "created": 2, "deleted": 1, "modified": 1});
    ensure!(limits == Some(&expected), "{changes:#?}");
    let volumes = &plan["status"]["plan"]["persistentVolumes"];
    ensure!(*volumes == json!({"missingAfter": ["made-since"], "reappear": ["deleted-since"]}), "{volumes:#}");
    cluster.shutdown().await
}

/// No executor would find a directory that only the agents' pods have.
#[tokio::test]
async fn a_directory_that_the_hosts_cannot_reach_blocks_the_plan() -> Result<()> {
    let name = "podonly";
    let cluster = Exclusive.attach(name).await?;
    cluster.create_location(name).await?;
    cluster.back_up(name, name).await?;
    cluster.apply(&directory("podonly-pods", POD_ONLY)).await?;
    cluster.wait_true("etcdbl", "podonly-pods", "Ready").await?;
    let wanted = restore(name, &json!({"backupRef": {"name": name}}));
    cluster.apply(&with(wanted, "spec.cluster.coordinationRef.name", json!("podonly-pods"))).await?;
    let refused = cluster.wait_until("etcdr", name, |r| reason(r, "PlanReady") == "PlanRefused").await?;
    let blockers = refused["status"]["plan"]["blockers"].to_string();
    ensure!(blockers.contains("NeedsApi: ") && blockers.contains("/mnt/pod-only"), "{blockers}");
    cluster.shutdown().await
}

/// Applies an approved restore again and again, as a GitOps tool does, until it is Complete.
async fn apply_until_complete(cluster: &mut TestCluster, approved: &Value) -> Result<Value> {
    let begun = Instant::now();
    loop {
        cluster.restart_ended().await?;
        let _ = cluster.apply(approved).await;
        let found = cluster.get("etcdr", "back").await.ok().flatten().unwrap_or_default();
        if is_condition(&found, "Complete", "True") {
            return Ok(found);
        }
        ensure!(!is_condition(&found, "Failed", "True"), "{found:#}\n{}", cluster.log_tails());
        ensure!(begun.elapsed() < ENDS, "{found:#}\n{}", cluster.log_tails());
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

#[tokio::test]
async fn a_control_plane_is_restored_once_while_gitops_applies_the_object() -> Result<()> {
    let mut cluster = start("by-object", 3).await?;
    cluster.create_marker("before").await?;
    // The backup holds a restore that nobody approved, and workers whose kubelets no longer write.
    cluster.apply(&restore("idle", &json!({"backupRef": {"name": "nowhere"}}))).await?;
    for worker in ["w1", "w2"] {
        renew_lease(&cluster, worker, "2026-01-01T00:00:00.000000Z").await?;
    }
    cluster.back_up("good", "bucket").await?;
    cluster.create_marker("after").await?;
    let highest = revision(&cluster).await?;

    let wanted = restore("back", &json!({"backupRef": {"name": "good"}}));
    cluster.apply(&wanted).await?;
    let (plan, code) = planned(&cluster, "back").await?;
    let members = plan.pointer("/status/plan/members").and_then(Value::as_array).map_or(0, Vec::len);
    ensure!(members == 3 && plan["status"]["plan"]["blockers"].is_null(), "{plan:#}");
    ensure!(plan.pointer("/status/plan/dataLoss/revisions").and_then(Value::as_i64) > Some(0), "{plan:#}");
    ensure!(reason(&plan, "Ready") == "AwaitingApproval", "{plan:#}");
    approve(&cluster, "back", "0000-0000").await?;
    cluster.wait_until("etcdr", "back", |r| reason(r, "Approved") == "ApprovalMismatch").await?;

    let approved = with(wanted, "spec.approval", json!(code));
    let restored = apply_until_complete(&mut cluster, &approved).await?;
    ensure!(reason(&restored, "Ready") == "Restored" && is_condition(&restored, "Ready", "True"), "{restored:#}");
    ensure_markers(&cluster, &["before"]).await?;
    ensure!(revision(&cluster).await? >= highest + BUMP);
    let all_report = |r: &Value| r["status"]["nodesReady"] == "3/3" && r["status"]["outageSeconds"].is_i64();
    let all = cluster.wait_until("etcdr", "back", all_report).await?;
    ensure!(all["status"]["restoredRevision"].as_i64() > Some(BUMP), "{all:#}");
    for _ in 0..5 {
        cluster.apply(&approved).await?;
        let now = cluster.object("etcdr", "back").await?;
        ensure!(reason(&now, "Ready") == "Restored", "{now:#}");
    }
    cluster.wait_reason("etcdr", "idle", "Superseded").await?;
    renew_lease(&cluster, "w1", &format!("{:.6}", Timestamp::now())).await?;
    let heard = json!({"total": 2, "back": 1, "silent": ["w2"]});
    cluster.wait_until("etcdr", "back", |r| r["status"]["workers"] == heard).await?;
    let stored = files_below(&cluster.bed.s3().bucket_dir(BUCKET));
    let started = stored.iter().filter(|path| path.to_string_lossy().contains("/restores/active/")).count();
    ensure!(started == 1, "{started} restores were started");
    cluster.shutdown().await
}

/// How many archives the schedule `daily` has written.
fn runs(cluster: &TestCluster) -> usize {
    let manifests = files_below(&cluster.shared_dir()).into_iter().filter(|path| path.ends_with("manifest.json"));
    let read = manifests.filter_map(|path| serde_json::from_slice::<Value>(&std::fs::read(path).ok()?).ok());
    read.filter(|manifest| manifest["payload"]["object"]["schedule"] == "daily").count()
}

/// The restored etcd knows neither the pin nor the run; the locations do.
#[tokio::test]
async fn a_restore_loses_no_pin_and_no_later_backup_and_repeats_no_run() -> Result<()> {
    let mut cluster = start("rewind", 1).await?;
    cluster.apply(&directory("shelf", SHARED)).await?;
    cluster.wait_true("etcdbl", "shelf", "Ready").await?;
    // The first full minute by which the snapshot will have been taken.
    let slot = (Timestamp::now().as_second() + 20) / 60 + 1;
    cluster.apply(&schedule("daily", &format!("{} {} * * *", slot % 60, slot / 60 % 24), "shelf")).await?;
    cluster.back_up("good", "bucket").await?;
    ensure!(runs(&cluster) == 0, "the slot came before the backup");
    cluster.create_marker("after").await?;
    cluster.annotate("etcdb", "good", "pin", Some("for the auditors")).await?;
    cluster.wait_true("etcdb", "good", "Pinned").await?;
    cluster.wait_runs("daily", 1).await?;

    cluster.apply(&restore("back", &json!({"backupRef": {"name": "good"}}))).await?;
    let (_, code) = planned(&cluster, "back").await?;
    approve_and_wait(&mut cluster, "back", &code).await?;
    ensure_markers(&cluster, &[]).await?;
    let restored = revision(&cluster).await?;
    let found = cluster.wait_runs("daily", 1).await?;
    ensure!(is_condition(&found[0], "Ready", "True"), "{found:#?}");
    cluster.wait_true("etcdb", "good", "Pinned").await?;

    // The later backup can be restored, and the revision rises again although its own is lower.
    let forth = restore("forth", &json!({"latest": {"scheduleRef": {"name": "daily"}}}));
    // It would go into the directory, which wants a fifth of this machine's disk to be free.
    cluster.apply(&with(forth, "spec.cluster.safetyBackup", json!("Skip"))).await?;
    let (_, code) = planned(&cluster, "forth").await?;
    approve_and_wait(&mut cluster, "forth", &code).await?;
    ensure_markers(&cluster, &["after"]).await?;
    ensure!(revision(&cluster).await? >= restored + BUMP, "the second restore continues below the first");
    cluster.back_up("afterwards", "bucket").await?;
    ensure!(runs(&cluster) == 1, "the schedule's one slot was served {} times", runs(&cluster));
    let stored = files_below(&cluster.bed.s3().bucket_dir(BUCKET));
    ensure!(stored.iter().filter(|path| path.ends_with("pin.json")).count() == 1, "the pin was removed");
    cluster.shutdown().await
}

/// Backs up into an encrypted directory, and returns a restore of that backup.
async fn encrypted_restore(cluster: &TestCluster) -> Result<Value> {
    let key = cluster.bed.dir().join("age.txt");
    let recipients = json!([make_age_key(&key).await?]);
    cluster.kubectl(&["create", "secret", "generic", "age", &format!("--from-file=key={}", key.display())]).await?;
    cluster.apply(&with(directory("sealed", SHARED), "spec.encryption.recipients", recipients)).await?;
    cluster.wait_true("etcdbl", "sealed", "Ready").await?;
    cluster.apply(&manual_schedule("daily", "sealed", 9)).await?;
    cluster.run_now("daily", "1").await?;
    let mut wanted = restore("again", &json!({"latest": {"scheduleRef": {"name": "daily"}}}));
    wanted["spec"]["cluster"]["decryption"] = json!({"identitySecretRef": {"name": "age", "key": "key"}});
    // It would go into the same directory, which wants a fifth of this machine's disk to be free.
    Ok(with(wanted, "spec.cluster.safetyBackup", json!("Skip")))
}

/// Cancels the restore while the other nodes wait for one whose agent is down.
async fn cancel_while_a_node_is_missing(cluster: &mut TestCluster, code: &str) -> Result<()> {
    cluster.agents.remove("master-2").context("no agent")?.kill9().await?;
    approve(cluster, "again", code).await?;
    let is_staged = |r: &Value| {
        r["status"]["nodes"].as_array().into_iter().flatten().filter(|node| node["step"] == "2/10 Safety").count() == 2
    };
    cluster.wait_until("etcdr", "again", is_staged).await?;
    cluster.patch("etcdr", "again", &json!({"spec": {"cancel": true}})).await?;
    let ended = cluster.wait_true("etcdr", "again", "Failed").await?;
    ensure!(reason(&ended, "Ready") == "RolledBack" && is_condition(&ended, "RolledBack", "True"), "{ended:#}");
    cluster.start_agent("master-2").await
}

/// Nobody keeps this object in Git: it is not in the older etcd, so the operator re-creates it with its outcome.
#[tokio::test]
async fn a_cancelled_restore_changes_nothing_and_its_second_attempt_succeeds() -> Result<()> {
    let mut cluster = start("two-attempts", 3).await?;
    cluster.create_marker("before").await?;
    let wanted = encrypted_restore(&cluster).await?;
    cluster.create_marker("after").await?;
    cluster.apply(&wanted).await?;
    let (_, first) = planned(&cluster, "again").await?;
    cancel_while_a_node_is_missing(&mut cluster, &first).await?;
    ensure_markers(&cluster, &["after", "before"]).await?;

    cluster.patch("etcdr", "again", &json!({"spec": {"attempt": 2, "cancel": false, "approval": ""}})).await?;
    cluster.wait_until("etcdr", "again", |r| r["status"]["attempt"] == 2).await?;
    let (_, second) = planned(&cluster, "again").await?;
    ensure!(second != first, "the code of the first attempt");
    let done = approve_and_wait(&mut cluster, "again", &second).await?;
    let id = &done["status"]["restoreId"];
    ensure!(done["metadata"]["annotations"]["etcd.lifeboat.dev/recreated"] == *id, "{done:#}");
    ensure!(done["status"]["backupId"].is_string() && done["spec"]["attempt"] == 2, "{done:#}");
    ensure!(text(&done, "/spec/approval").is_empty(), "{done:#}");
    ensure_markers(&cluster, &["before"]).await?;
    for node in cluster.node_names() {
        let is_told = |member: &Value| {
            member["metadata"]["annotations"]["etcd.lifeboat.dev/told-restore"] == *id
                // This keeps its source for a week.
                && member["status"]["lastRestore"]["backupId"].is_string()
        };
        cluster.wait_until("etcdm", &node, is_told).await?;
    }

    // Once deleted, it stays deleted, even when a new operator reconciles every member.
    cluster.delete("etcdr", "again").await?;
    cluster.operators[0].terminate(Duration::from_secs(20)).await?;
    cluster.operators[0].restart().await?;
    cluster.back_up("afterwards", "bucket").await?;
    ensure!(cluster.get("etcdr", "again").await?.is_none(), "it was re-created although it was deleted");
    cluster.shutdown().await
}

/// Runs `lifeboat restore start --latest` on a node, with the location file that the agent keeps there.
async fn restore_start(node: &TestbedNode, location: &str, more: &[&str]) -> Result<String> {
    let file = format!("/var/lib/lifeboat/locations/{location}/location.yaml");
    eventually("the location file on the node", LIMIT, async || anyhow::Ok(node.path(&file).exists().then_some(())))
        .await?;
    let output = node.command(LIFEBOAT).args(["restore", "start", "--latest", "--location", &file]).args(more).output();
    let output = output.await?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

#[tokio::test]
async fn a_node_that_knows_no_key_trusts_the_disaster_kit() -> Result<()> {
    let name = "kit";
    let cluster = Exclusive.attach(name).await?;
    cluster.create_location(name).await?;
    cluster.back_up(name, name).await?;
    let (node, kit) = (&cluster.bed.nodes()[0], "/run/lifeboat/kit.txt");
    let without_keys = ["--host-keys", "/nowhere", "-o", "json"];
    ensure!(restore_start(node, name, &without_keys).await.is_err(), "an unknown signature was trusted");
    let made = node.command(LIFEBOAT).args(["kit", "--file", kit]).output().await?;
    ensure!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    restore_start(node, name, &[&without_keys[..], &["--trust-keys", kit]].concat()).await?;
    cluster.shutdown().await
}

/// As on a day without the API.
#[tokio::test]
async fn agents_join_a_restore_that_was_started_on_a_node_and_an_object_reports_it() -> Result<()> {
    let mut cluster = start("from-host", 3).await?;
    cluster.back_up("good", "bucket").await?;
    cluster.create_marker("after").await?;
    for node in cluster.bed.nodes() {
        let file = node.path("/var/lib/lifeboat/locations/bucket/location.yaml");
        eventually("the location file on every node", LIMIT, async || anyhow::Ok(file.exists().then_some(()))).await?;
    }
    let node = &cluster.bed.nodes()[0];
    let plan: Value = serde_json::from_str(&restore_start(node, "bucket", &["-o", "json"]).await?)?;
    let said = restore_start(node, "bucket", &["--approve", text(&plan, "/approvalCode"), "--detach"]).await?;
    let id = said.split_whitespace().nth(1).context("no id")?;
    let told = cluster.wait_for_while_restarting("etcdr", &format!("api-less-{id}"), ENDS, is_terminal).await?;
    ensure!(reason(&told, "Ready") == "Restored" && told["status"]["restoreId"] == id, "{told:#}");
    ensure_markers(&cluster, &[]).await?;
    cluster.shutdown().await
}
