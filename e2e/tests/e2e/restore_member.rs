//! One member of three leaves and comes back by an EtcdRestore: its data damaged, its executor killed in the middle,
//! the others never stopped. Refused with the arithmetic while the others cannot spare it, called off before anything
//! is touched, and begun by one command on a master.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::cluster::{ClusterSetup, TestCluster, condition, is_condition};
use lifeboat_e2e::masters::{BuildKind, LIFEBOAT, TestMasters, VOLUME, equip, member_runs, with_api};
use lifeboat_e2e::steps::{assert_message, ensure_names};
use lifeboat_e2e::stock_tools::run;
use lifeboat_e2e::wait::eventually;
use lifeboat_e2e::wording::assert_wording;
use lifeboat_testbed::{EtcdLine, Testbed, TestbedNode};
use serde_json::{Value, json};

const MINUTE: Duration = Duration::from_secs(60);
/// The key by which members keep each other from leaving at once.
const LOCK: &str = "lifeboat/reinitialize";

/// Three nodes whose agents may restore. Only the first has an API server.
async fn start(name: &str) -> Result<TestCluster> {
    let bed = with_api(name, 3, EtcdLine::V3_6)?;
    let mut cluster =
        TestCluster::start(ClusterSetup { etcd_line: bed.etcd_line, bed, ..ClusterSetup::named(name) }).await?;
    equip(&cluster.bed, &cluster.binary("lifeboat"))?;
    for node in cluster.node_names() {
        cluster.start_agent_with(&node, &["--restore"]).await?;
    }
    Ok(cluster)
}

fn message(object: &Value) -> &str {
    condition(object, "Ready").and_then(|ready| ready["message"].as_str()).unwrap_or_default()
}

async fn create(cluster: &TestCluster, name: &str, node: &TestbedNode) -> Result<()> {
    let restore = json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdRestore", "metadata": {"name": name},
        "spec": {"member": {"nodeName": node.name}}});
    cluster.apply(&restore).await.map(drop)
}

/// Waits for the plan, and approves it.
async fn approve(cluster: &TestCluster, name: &str) -> Result<Value> {
    let planned = cluster.wait_for("etcdr", name, MINUTE, |r| is_condition(r, "PlanReady", "True")).await?;
    let code = planned.pointer("/status/plan/approvalCode").and_then(Value::as_str).context("no code")?;
    let patch = json!({"spec": {"approval": code}}).to_string();
    cluster.kubectl(&["patch", "etcdr", name, "--type=merge", "-p", &patch]).await?;
    Ok(planned)
}

/// Members by name, as a master's own lists them.
async fn members(cluster: &TestCluster, node: &TestbedNode) -> Result<BTreeMap<String, u64>> {
    let endpoint = format!("--endpoints=https://{}:2379", node.ip);
    let text = cluster.bed.etcdctl(node, &["member", "list", "-w", "json", &endpoint]).await?;
    let value: Value = serde_json::from_str(&text)?;
    let members = value["members"].as_array().context("no members")?;
    let entry = |member: &Value| Some((member["name"].as_str()?.to_owned(), member["ID"].as_u64()?));
    members.iter().map(|member| entry(member).with_context(|| format!("{member}"))).collect()
}

/// Waits until all members hash their keys alike at one revision.
async fn see_equal(cluster: &TestCluster) -> Result<()> {
    let endpoints: Vec<String> = cluster.bed.nodes().iter().map(|node| format!("https://{}:2379", node.ip)).collect();
    let endpoints = format!("--endpoints={}", endpoints.join(","));
    let node = &cluster.bed.nodes()[0];
    eventually("all members to be equal", MINUTE, async || {
        let text = cluster.bed.etcdctl(node, &["endpoint", "status", "-w", "json", &endpoints]).await?;
        let told: Vec<Value> = serde_json::from_str(&text)?;
        let revisions = told.iter().filter_map(|one| one.pointer("/Status/header/revision")?.as_u64());
        let revision = revisions.min().context("no revision")?.to_string();
        let text =
            cluster.bed.etcdctl(node, &["endpoint", "hashkv", "--rev", &revision, "-w", "json", &endpoints]).await?;
        let hashes: Vec<Value> = serde_json::from_str(&text)?;
        let hash =
            |one: &Value| (one.pointer("/HashKV/hash").cloned(), one.pointer("/HashKV/compact_revision").cloned());
        ensure!(hashes.len() == 3 && hashes.iter().all(|one| hash(one) == hash(&hashes[0])), "{hashes:#?}");
        anyhow::Ok(Some(()))
    })
    .await
}

fn manifest(node: &TestbedNode) -> Result<String> {
    Ok(std::fs::read_to_string(node.path("/etc/kubernetes/manifests/etcd.yaml"))?)
}

fn lists_all(testbed: &Testbed, node: &TestbedNode) -> Result<()> {
    let text = manifest(node)?;
    let line = text.lines().find(|line| line.contains("--initial-cluster=")).context("no members")?;
    ensure!(testbed.nodes().iter().all(|one| line.contains(&format!("{}=https://", one.name))), "{text}");
    ensure!(text.contains("--initial-cluster-state=existing"), "{text}");
    Ok(())
}

/// Kills the executor of the run of a master as soon as its journal says so.
async fn kill_executor_at(node: &TestbedNode, record: &str) -> Result<()> {
    let begun = Instant::now();
    loop {
        ensure!(begun.elapsed() < MINUTE, "no executor to be killed at {record}");
        for run_dir in member_runs(node) {
            let journal = std::fs::read_to_string(run_dir.join("journal")).unwrap_or_default();
            let id = run_dir.file_name().unwrap_or_default().to_string_lossy().replace("member-", "");
            if !journal.contains(record) {
                continue;
            }
            if let Some(pid) = executor_of(&id) {
                run("kill", &["-9", &pid]).await?;
                println!("executor {pid} was killed at {record}");
                return Ok(());
            }
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

fn executor_of(id: &str) -> Option<String> {
    let processes = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    let mut ids = processes.filter_map(|process| process.file_name().into_string().ok());
    ids.find(|pid| {
        let line = std::fs::read_to_string(format!("/proc/{pid}/cmdline")).unwrap_or_default();
        line.contains("run-member") && line.contains(id)
    })
}

#[tokio::test]
async fn a_damaged_member_comes_back_although_its_executor_is_killed() -> Result<()> {
    let cluster = start("member-object").await?;
    let [first, damaged, third] = cluster.bed.nodes() else { unreachable!("three masters") };
    let before = members(&cluster, first).await?;
    damaged.stop_pod("etcd").await?;
    let database = damaged.path(VOLUME).join("member/snap/db");
    let mut bytes = std::fs::read(&database)?;
    bytes[..16384].fill(0xff);
    std::fs::write(&database, bytes)?;
    damaged.start_pod("etcd").await?;
    let untouched = || [first, third].map(|node| node.pod_pid("etcd"));
    let pids = untouched();

    create(&cluster, "back", damaged).await?;
    let begun = Instant::now();
    let plan = approve(&cluster, "back").await?;
    ensure!(plan["status"]["plan"]["blockers"].is_null(), "{plan:#}");
    let quorum = plan["status"]["plan"]["member"]["quorum"].as_str().context("no quorum")?;
    assert_wording("member-plan-quorum", quorum);
    ensure!(message(&plan).contains(quorum), "{plan:#}");
    ensure!(plan["status"]["plan"]["member"]["databaseSize"].is_string(), "{plan:#}");
    kill_executor_at(damaged, "IntendStopped").await?;
    kill_executor_at(damaged, "IntendRemoved").await?;
    let done = cluster.wait_for("etcdr", "back", 2 * MINUTE, |r| is_condition(r, "Complete", "True")).await?;
    println!("back in {:.1} s: {}", begun.elapsed().as_secs_f32(), message(&done));
    ensure!(done["status"]["nodesReady"] == "1/1", "{done:#}");
    let shown = cluster.kubectl(&["get", "etcdr", "back"]).await?;
    ensure!(shown.contains("Member") && shown.contains("Restored"), "{shown}");

    let after = members(&cluster, first).await?;
    ensure!(after.len() == 3 && after[&damaged.name] != before[&damaged.name], "{before:?} {after:?}");
    ensure!(message(&done).contains(&format!("{:016x}", after[&damaged.name])), "{done:#}");
    ensure!(untouched() == pids, "the others were restarted");
    see_equal(&cluster).await?;
    lists_all(&cluster.bed, damaged)?;
    let runs = member_runs(damaged);
    ensure!(!runs.is_empty() && runs.iter().all(|run| !run.join("old").exists()), "old data is left in {runs:?}");
    cluster.shutdown().await
}

#[tokio::test]
async fn the_plan_is_blocked_unless_the_other_members_are_a_quorum() -> Result<()> {
    let cluster = start("member-blocked").await?;
    let [_, second, third] = cluster.bed.nodes() else { unreachable!("three masters") };
    third.stop_pod("etcd").await?;
    create(&cluster, "refused", second).await?;
    let refused = cluster.wait_for("etcdr", "refused", MINUTE, |r| is_condition(r, "PlanReady", "False")).await?;
    // Three voting members, of which two are a quorum.
    ensure_names(message(&refused), &["NoQuorum: ", " 3 ", " 2 ", &third.name])?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_repair_that_waits_for_the_lock_can_be_cancelled() -> Result<()> {
    let cluster = start("member-waits").await?;
    let [first, second, _] = cluster.bed.nodes() else { unreachable!("three masters") };
    let pid = second.pod_pid("etcd");
    cluster.bed.etcdctl(first, &["put", LOCK, "another-master 0123456789abcdef"]).await?;
    create(&cluster, "off", second).await?;
    approve(&cluster, "off").await?;
    // No field tells this wait from the step that it is part of.
    cluster
        .wait_for("etcdr", "off", MINUTE, |r| message(r).contains("waiting for the repair of another member"))
        .await?;
    cluster.kubectl(&["patch", "etcdr", "off", "--type=merge", "-p", r#"{"spec":{"cancel":true}}"#]).await?;
    let ended = cluster.wait_for("etcdr", "off", MINUTE, |r| is_condition(r, "Failed", "True")).await?;
    assert_message("member-cancelled-while-waiting", message(&ended));
    ensure!(second.pod_pid("etcd") == pid, "etcd was restarted");
    cluster.shutdown().await
}

/// The manifest of the first master lists that one alone; no supervisor is there.
#[tokio::test]
async fn one_command_repairs_the_first_member_without_a_supervisor() -> Result<()> {
    let masters = TestMasters::start_on(with_api("member-command", 3, EtcdLine::V3_6)?, BuildKind::Release).await?;
    let first = &masters.nodes()[0];
    let before = masters.members().await?;
    ensure!(!manifest(first)?.contains("--initial-cluster-state=existing"));
    let result = masters.run(first, &["etcd", "reinitialize", "--wait", "-o", "json"]).await?.done()?.json()?;
    ensure!(result["outcome"] == "Done", "{result:#}");
    masters.see_equal().await?;
    ensure!(masters.members().await?[&first.name] != before[&first.name]);
    lists_all(&masters.bed, first)?;
    masters.bed.api_ready(2 * MINUTE).await?;
    masters.bed.shutdown().await
}

/// The run of an object, by the supervisor in etcd's pod: told step by step, and called off.
#[tokio::test]
async fn a_supervised_repair_reports_its_step_and_succeeds_after_a_cancelled_one() -> Result<()> {
    let cluster = start("member-supervised").await?;
    let [first, _, third] = cluster.bed.nodes() else { unreachable!("three masters") };
    let installed = third.command(LIFEBOAT).args(["etcd-pod", "install"]).output().await?;
    ensure!(installed.status.success(), "{}", String::from_utf8_lossy(&installed.stderr));
    let pid = eventually("etcd under the supervisor", MINUTE, async || {
        let pid = third.pod_pid("etcd").context("no pod")?;
        let line = std::fs::read_to_string(format!("/proc/{pid}/cmdline"))?;
        ensure!(line.contains("etcd-pod"), "{line}");
        anyhow::Ok(Some(pid.to_string()))
    })
    .await?;
    cluster.bed.etcd_healthy(MINUTE).await?;
    let before = members(&cluster, first).await?;
    create(&cluster, "supervised", third).await?;
    approve(&cluster, "supervised").await?;
    let journal = async |record: &str| {
        eventually(&format!("the record {record}"), MINUTE, async || {
            let stands =
                |path: &PathBuf| std::fs::read_to_string(path.join("journal")).is_ok_and(|text| text.contains(record));
            anyhow::Ok(member_runs(third).into_iter().find(|path| !path.join("end.json").exists() && stands(path)))
        })
        .await
    };
    // Held here, it can be seen and called off however slow this machine is.
    let run_dir = journal("IntendStopped").await?;
    run("kill", &["-STOP", &pid]).await?;
    let told = cluster.wait_for("etcdr", "supervised", MINUTE, |r| r["status"]["step"] == "3/6 Stop").await;
    let cancel = r#"{"spec":{"cancel":true}}"#;
    cluster.kubectl(&["patch", "etcdr", "supervised", "--type=merge", "-p", cancel]).await?;
    let heard =
        eventually("the wish", MINUTE, async || anyhow::Ok(run_dir.join("wish-cancel").exists().then_some(()))).await;
    run("kill", &["-CONT", &pid]).await?;
    told.and(heard.map(|()| Value::Null))?;
    let ended = cluster.wait_for("etcdr", "supervised", MINUTE, |r| is_condition(r, "Failed", "True")).await?;
    assert_message("member-cancelled-while-stopping", message(&ended));
    cluster.bed.etcd_healthy(MINUTE).await?;
    ensure!(members(&cluster, first).await? == before, "a member was changed");

    create(&cluster, "supervised-again", third).await?;
    approve(&cluster, "supervised-again").await?;
    let done =
        cluster.wait_for("etcdr", "supervised-again", 2 * MINUTE, |r| is_condition(r, "Complete", "True")).await?;
    println!("{}", message(&done));
    ensure!(members(&cluster, first).await?[&third.name] != before[&third.name]);
    see_equal(&cluster).await?;
    cluster.shutdown().await
}
