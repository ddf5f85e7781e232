//! The whole control plane is put back by an EtcdRestore, which survives its own rewind: operator, agents, an API
//! server on each of three masters, real etcd with TLS, a real S3 server. A GitOps loop applies the object all the
//! while.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use jiff::Timestamp;
use lifeboat_e2e::bucket::files_below;
use lifeboat_e2e::cluster::{BUCKET, ClusterSetup, POD_ONLY, SHARED, TestCluster, is_condition};
use lifeboat_e2e::manifests::{backup, directory, schedule};
use lifeboat_e2e::masters::{BUMP, line_or};
use lifeboat_e2e::requests::{approve, planned, reason, restore};
use lifeboat_e2e::stock_tools::run;
use lifeboat_e2e::wait::eventually;
use lifeboat_testbed::{EtcdLine, TestbedOptions};
use serde_json::{Value, json};

const MINUTE: Duration = Duration::from_secs(60);
/// Within which a restore of a small cluster ends, whatever becomes of it.
const ENDS: Duration = Duration::from_secs(240);

async fn revision(cluster: &TestCluster) -> Result<i64> {
    let node = &cluster.bed.nodes()[0];
    let endpoint = format!("--endpoints=https://{}:2379", node.ip);
    let text = cluster.bed.etcdctl(node, &["endpoint", "status", "-w", "json", &endpoint]).await?;
    let value: Value = serde_json::from_str(&text)?;
    value.pointer("/0/Status/header/revision").and_then(Value::as_i64).context("no revision")
}

async fn config_maps(cluster: &TestCluster) -> Result<Vec<String>> {
    let args = ["-n", "default", "get", "configmaps", "-o", "jsonpath={.items[*].metadata.name}"];
    let names = cluster.bed.kubectl(&args).await?;
    Ok(names.split_whitespace().filter(|name| *name != "kube-root-ca.crt").map(str::to_owned).collect())
}

async fn create_config_map(cluster: &TestCluster, name: &str) -> Result<()> {
    cluster.bed.kubectl(&["-n", "default", "create", "configmap", name, "--from-literal=a=b"]).await.map(drop)
}

/// What the snapshot holds of Lifeboat's own: a request that nobody approved, a schedule whose one slot comes only
/// later, workers whose kubelets write no more, and a location for archives that only a key opens, in a directory.
async fn prepare(cluster: &TestCluster) -> Result<()> {
    let key = cluster.bed.dir().join("age.txt");
    run("age-keygen", &["-o", &key.to_string_lossy()]).await?;
    let recipient = run("age-keygen", &["-y", &key.to_string_lossy()]).await?;
    cluster.kubectl(&["create", "secret", "generic", "age", &format!("--from-file=key={}", key.display())]).await?;
    let mut sealed = directory("sealed", SHARED);
    sealed["spec"]["encryption"] = json!({"recipients": [recipient.trim()]});
    cluster.apply(&sealed).await?;
    cluster.wait_for("etcdbl", "sealed", MINUTE, |l| is_condition(l, "Ready", "True")).await?;
    cluster.apply(&restore("idle", &json!({"backupRef": {"name": "nowhere"}}))).await?;
    for worker in ["w1", "w2"] {
        renew_lease(cluster, worker, "2026-01-01T00:00:00.000000Z").await?;
    }
    // The first full minute for which the backup will be there.
    let slot = Timestamp::now().as_second() + 20;
    let (minute, hour) = ((slot / 60 + 1) % 60, (slot / 60 + 1) / 60 % 24);
    cluster.apply(&schedule("daily", &format!("{minute} {hour} * * *"), "sealed")).await.map(drop)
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

/// The plan counts what was made, deleted and changed since the backup, and names the volumes.
fn see_changes(plan: &Value) -> Result<()> {
    let changes = plan.pointer("/status/plan/changes").and_then(Value::as_array).context("no changes")?;
    let limits = changes.iter().find(|change| change["resource"] == "limitranges");
    let expected = json!({"resource": "limitranges", "created": 2, "deleted": 1, "modified": 1});
    ensure!(limits == Some(&expected), "{changes:#?}");
    let volumes = &plan["status"]["plan"]["persistentVolumes"];
    ensure!(*volumes == json!({"missingAfter": ["made-since"], "reappear": ["deleted-since"]}), "{volumes:#}");
    Ok(())
}

/// Archives that the schedule's runs left.
fn runs(cluster: &TestCluster) -> usize {
    let manifests = files_below(&cluster.shared_dir()).into_iter().filter(|path| path.ends_with("manifest.json"));
    let read = manifests.filter_map(|path| serde_json::from_slice::<Value>(&std::fs::read(path).ok()?).ok());
    read.filter(|manifest| manifest["payload"]["object"]["schedule"] == "daily").count()
}

/// A directory that only the agents' pods have, and no host: no executor would find it, so nothing can be approved.
async fn out_of_reach(cluster: &TestCluster) -> Result<()> {
    cluster.apply(&directory("pods", POD_ONLY)).await?;
    cluster.wait_for("etcdbl", "pods", MINUTE, |l| is_condition(l, "Ready", "True")).await?;
    let mut wanted = restore("nowhere", &json!({"backupRef": {"name": "good"}}));
    wanted["spec"]["cluster"]["coordinationRef"] = json!({"name": "pods"});
    cluster.apply(&wanted).await?;
    let refused = cluster.wait_for("etcdr", "nowhere", MINUTE, |r| reason(r, "PlanReady") == "PlanRefused").await?;
    let blockers = refused["status"]["plan"]["blockers"].to_string();
    ensure!(blockers.contains("NeedsApi: ") && blockers.contains("/mnt/pod-only"), "{blockers}");
    cluster.kubectl(&["delete", "etcdr/nowhere", "etcdbl/pods"]).await.map(drop)
}

/// Restored, while a GitOps loop applies the approved object all the time.
async fn restored_under_gitops(cluster: &mut TestCluster) -> Result<i64> {
    create_config_map(cluster, "before").await?;
    prepare(cluster).await?;
    let limits = [("same", "1Gi"), ("changed", "1Gi"), ("deleted", "1Gi")];
    cluster.apply(&limits_and_volumes(&limits, "deleted-since")).await?;
    cluster.apply(&backup("good", "bucket")).await?;
    cluster.wait_for("etcdb", "good", 2 * MINUTE, |b| is_condition(b, "Complete", "True")).await?;
    ensure!(runs(cluster) == 0, "the slot came before the backup");
    create_config_map(cluster, "after").await?;
    cluster.kubectl(&["delete", "limitrange/deleted", "persistentvolume/deleted-since"]).await?;
    let limits = [("changed", "2Gi"), ("made", "1Gi"), ("also-made", "1Gi")];
    cluster.apply(&limits_and_volumes(&limits, "made-since")).await?;
    cluster.kubectl(&["annotate", "etcdb", "good", "etcd.lifeboat.dev/pin=for the auditors"]).await?;
    out_of_reach(cluster).await.context("out of reach")?;
    cluster.wait_for("etcdb", "good", MINUTE, |b| is_condition(b, "Pinned", "True")).await?;
    eventually("the schedule's run", 2 * MINUTE, async || anyhow::Ok((runs(cluster) == 1).then_some(()))).await?;
    let highest = revision(cluster).await?;

    let wanted = restore("back", &json!({"backupRef": {"name": "good"}}));
    cluster.apply(&wanted).await?;
    let (plan, code) = planned(cluster, "back").await?;
    let members = plan.pointer("/status/plan/members").and_then(Value::as_array).map_or(0, Vec::len);
    ensure!(members == 3 && plan["status"]["plan"]["blockers"].is_null(), "{plan:#}");
    ensure!(plan.pointer("/status/plan/dataLoss/revisions").and_then(Value::as_i64) > Some(0), "{plan:#}");
    see_changes(&plan)?;
    ensure!(reason(&plan, "Ready") == "AwaitingApproval", "{plan:#}");
    approve(cluster, "back", "0000-0000").await?;
    cluster.wait_for("etcdr", "back", MINUTE, |r| reason(r, "Approved") == "ApprovalMismatch").await?;

    // From now on a GitOps tool wants it, approved, whatever there is.
    let mut approved = wanted.clone();
    approved["spec"]["approval"] = code.clone().into();
    let begun = Instant::now();
    let restored = loop {
        cluster.restart_ended().await?;
        let _ = cluster.apply(&approved).await;
        let found = cluster.get("etcdr", "back").await.ok().flatten().unwrap_or_default();
        if is_condition(&found, "Complete", "True") {
            break found;
        }
        ensure!(!is_condition(&found, "Failed", "True"), "{found:#}\n{}", cluster.log_tails());
        ensure!(begun.elapsed() < ENDS, "{found:#}\n{}", cluster.log_tails());
        tokio::time::sleep(Duration::from_millis(500)).await;
    };
    println!("restored in {:.1} s; outage {} s", begun.elapsed().as_secs_f32(), restored["status"]["outageSeconds"]);
    ensure!(reason(&restored, "Ready") == "Restored" && is_condition(&restored, "Ready", "True"), "{restored:#}");
    ensure!(config_maps(cluster).await? == ["before"], "{:?}", config_maps(cluster).await?);
    ensure!(revision(cluster).await? >= highest + BUMP);
    let all = cluster
        .wait_for("etcdr", "back", MINUTE, |r| {
            r["status"]["nodesReady"] == "3/3" && r["status"]["outageSeconds"].is_i64()
        })
        .await?;
    ensure!(all["status"]["restoredRevision"].as_i64() > Some(BUMP), "{all:#}");
    // Applied again and again, it is done once.
    for _ in 0..5 {
        cluster.apply(&approved).await?;
        let now = cluster.get("etcdr", "back").await?.context("gone")?;
        ensure!(reason(&now, "Ready") == "Restored", "{now:#}");
    }
    ensure!(slots(cluster) == 1, "{} restores were ordered", slots(cluster));
    cluster.wait_for("etcdr", "idle", MINUTE, |r| reason(r, "Ready") == "Superseded").await?;
    renew_lease(cluster, "w1", &format!("{:.6}", Timestamp::now())).await?;
    let heard = json!({"total": 2, "back": 1, "silent": ["w2"]});
    cluster.wait_for("etcdr", "back", MINUTE, |r| r["status"]["workers"] == heard).await?;
    all["status"]["restoredRevision"].as_i64().context("no revision")
}

fn slots(cluster: &TestCluster) -> usize {
    let active = files_below(&cluster.bed.s3().bucket_dir(BUCKET));
    active.iter().filter(|path| path.to_string_lossy().contains("/restores/active/")).count()
}

/// Called off while a master is missing, so that everything stays as it is; then asked for once more, from an archive
/// that only a key opens, in a directory. Nobody keeps the object in Git: it is not in the older etcd, and is made
/// again with its outcome; who deletes it then is not contradicted.
async fn asked_twice(cluster: &mut TestCluster, restored: i64) -> Result<()> {
    // What was put back does not know the schedule's run; its location does.
    let of_schedule = "--selector=etcd.lifeboat.dev/schedule=daily";
    eventually("the run's archive to be listed again", 2 * MINUTE, async || {
        let listed: Value =
            serde_json::from_str(&cluster.kubectl(&["get", "etcdb", of_schedule, "-o", "json"]).await?)?;
        let items = listed["items"].as_array().cloned().unwrap_or_default();
        ensure!(items.iter().any(|backup| is_condition(backup, "Ready", "True")), "{listed:#}");
        anyhow::Ok(Some(()))
    })
    .await?;
    create_config_map(cluster, "kept").await?;
    let names = config_maps(cluster).await?;
    let mut wanted = restore("again", &json!({"latest": {"scheduleRef": {"name": "daily"}}}));
    wanted["spec"]["cluster"]["decryption"] = json!({"identitySecretRef": {"name": "age", "key": "key"}});
    // It would go into the same directory, which wants a fifth of this machine's disk to be free.
    wanted["spec"]["cluster"]["safetyBackup"] = "Skip".into();
    cluster.apply(&wanted).await?;
    let (_, code) = planned(cluster, "again").await?;
    let absent = cluster.node_names().pop().context("no nodes")?;
    let mut stopped = cluster.agents.remove(&absent).context("no agent")?;
    stopped.kill9().await?;
    approve(cluster, "again", &code).await?;
    let is_staged = |r: &Value| {
        let nodes = r["status"]["nodes"].as_array().cloned().unwrap_or_default();
        nodes.iter().filter(|node| node["step"] == "2/10 Safety").count() == 2
    };
    cluster.wait_for("etcdr", "again", 2 * MINUTE, is_staged).await?;
    let patch = json!({"spec": {"cancel": true}}).to_string();
    cluster.kubectl(&["patch", "etcdr", "again", "--type=merge", "-p", &patch]).await?;
    let ended = cluster.wait_for("etcdr", "again", 2 * MINUTE, |r| is_condition(r, "Failed", "True")).await?;
    ensure!(reason(&ended, "Ready") == "RolledBack" && is_condition(&ended, "RolledBack", "True"), "{ended:#}");
    ensure!(config_maps(cluster).await? == names, "{:?}", config_maps(cluster).await?);
    cluster.start_agent(&absent).await?;

    let patch = json!({"spec": {"attempt": 2, "cancel": false, "approval": ""}}).to_string();
    cluster.kubectl(&["patch", "etcdr", "again", "--type=merge", "-p", &patch]).await?;
    cluster.wait_for("etcdr", "again", MINUTE, |r| r["status"]["attempt"] == 2).await?;
    let (_, second) = planned(cluster, "again").await?;
    ensure!(second != code, "the code of the first attempt");
    approve(cluster, "again", &second).await?;
    let is_done = |r: &Value| is_condition(r, "Complete", "True");
    let done = cluster.wait_for_while_restarting("etcdr", "again", ENDS, is_done).await?;
    let annotations = &done["metadata"]["annotations"];
    ensure!(annotations["etcd.lifeboat.dev/recreated"] == done["status"]["restoreId"], "{done:#}");
    ensure!(done["status"]["backupId"].is_string(), "{done:#}");
    ensure!(done["spec"]["attempt"] == 2, "{done:#}");
    ensure!(done["spec"]["approval"].as_str().unwrap_or_default().is_empty(), "{done:#}");
    ensure!(config_maps(cluster).await? == ["after", "before"], "{:?}", config_maps(cluster).await?);
    ensure!(revision(cluster).await? >= restored + BUMP, "the second restore goes on below the first");
    eventually("the members to be told of", MINUTE, async || {
        let told = cluster.list("etcdm").await?;
        let is_told = |member: &Value| {
            member["metadata"]["annotations"]["etcd.lifeboat.dev/told-restore"] == done["status"]["restoreId"]
                // By that its source stays for a week.
                && member["status"]["lastRestore"]["backupId"].is_string()
        };
        anyhow::Ok(told.iter().all(is_told).then_some(()))
    })
    .await?;
    cluster.kubectl(&["delete", "etcdr", "again"]).await?;
    Ok(())
}

/// Begun on a host, as on a day without API: the agents of the other masters join by themselves, and afterwards an
/// object tells.
async fn joined_unasked(cluster: &mut TestCluster) -> Result<()> {
    create_config_map(cluster, "unasked").await?;
    let node = &cluster.bed.nodes()[0];
    let kept = node.path("/var/lib/lifeboat/locations/bucket/location.yaml");
    eventually("the location to be kept on the master", 2 * MINUTE, async || anyhow::Ok(kept.exists().then_some(())))
        .await?;
    let program = "/opt/lifeboat/bin/lifeboat";
    let location = "/var/lib/lifeboat/locations/bucket/location.yaml";
    let run = async |more: &[&str]| -> Result<String> {
        let args = [&["restore", "start", "--latest", "--location", location], more].concat();
        let output = node.command(program).args(args).output().await?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    };
    // A machine that knows no key believes the disaster kit of one that does.
    let kit = "/run/lifeboat/kit.txt";
    let made = node.command(program).args(["kit", "--file", kit]).output().await?;
    ensure!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    let stranger = ["--host-keys", "/nowhere", "-o", "json"];
    ensure!(run(&stranger).await.is_err(), "an unknown signature was believed");
    run(&[&stranger[..], &["--trust-keys", kit]].concat()).await.context("with the kit")?;
    let plan: Value = serde_json::from_str(&run(&["-o", "json"]).await?)?;
    let code = plan["approvalCode"].as_str().context("no code")?;
    let said = run(&["--approve", code, "--detach"]).await?;
    let id = said.split_whitespace().nth(1).context("no id")?.to_owned();
    let name = format!("api-less-{id}");
    let told = cluster.wait_for_while_restarting("etcdr", &name, ENDS, |r| is_condition(r, "Complete", "True")).await?;
    ensure!(reason(&told, "Ready") == "Restored" && told["status"]["restoreId"] == id.as_str(), "{told:#}");
    ensure!(!config_maps(cluster).await?.contains(&"unasked".to_owned()));
    Ok(())
}

#[tokio::test]
async fn a_control_plane_is_put_back_by_an_object_that_survives_it() -> Result<()> {
    let line = line_or(EtcdLine::V3_6)?;
    let bed = TestbedOptions { api_servers: 3, ..TestbedOptions::default() };
    let begun = Instant::now();
    let passed = |what: &str| println!("{:6.1} s  {what}", begun.elapsed().as_secs_f32());
    let mut cluster =
        TestCluster::start(ClusterSetup { etcd_line: line, restores: true, bed, ..ClusterSetup::named("by-object") })
            .await?;
    cluster.create_location("bucket").await?;
    passed("a cluster");
    let restored = restored_under_gitops(&mut cluster).await.context("under GitOps")?;
    passed("restored under GitOps");
    asked_twice(&mut cluster, restored).await.context("asked twice")?;
    passed("called off, and asked for again");
    joined_unasked(&mut cluster).await.context("joined unasked")?;
    passed("begun on a host");
    // Meanwhile agents have written, and the operator has looked at each of them again.
    ensure!(cluster.get("etcdr", "again").await?.is_none(), "made again though it was deleted");
    ensure!(runs(&cluster) == 1, "the schedule's one slot was served {} times", runs(&cluster));
    // Its annotation went with the first rewind, and nobody took that for a wish.
    let bucket = cluster.bed.s3().bucket_dir(BUCKET);
    let pins = files_below(&bucket).iter().filter(|path| path.ends_with("pin.json")).count();
    ensure!(pins == 1, "the pin was undone");
    cluster.shutdown().await
}
