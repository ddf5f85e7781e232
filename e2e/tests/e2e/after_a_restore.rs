//! What follows a restore: the checks of the cluster, and the undo. Each test has one control-plane node.

mod kubelet;

use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use jiff::Timestamp;
use lifeboat_e2e::cluster::{ClusterSetup, TestCluster, is_condition};
use lifeboat_e2e::manifests::backup;
use lifeboat_e2e::masters::{BuildKind, LIFEBOAT, MasterCommandOutput, TestMasters};
use lifeboat_e2e::pages::commands;
use lifeboat_e2e::plugin_user::PluginUser;
use lifeboat_e2e::requests::{approve, reason, restore};
use lifeboat_e2e::restores::HostRestores;
use lifeboat_e2e::steps::{message, text};
use lifeboat_e2e::wait::eventually;
use lifeboat_e2e::wording::{assert_wording, leading_parts};
use lifeboat_testbed::{Signal, Testbed, TestbedOptions};
use serde_json::{Value, json};
use tokio::io::AsyncWriteExt;
use tokio::process::Command;

use self::kubelet::{API_SERVER_USER, StandInKubelet};

const PAGE: &str = include_str!("../../../docs/how-to/after-a-restore.md");
const LIMIT: Duration = Duration::from_secs(400);
const ENCRYPTION_CONFIG: &str = "/etc/kubernetes/pki/encryption.yaml";

fn one_node(name: &str, scheduler: bool) -> TestbedOptions {
    TestbedOptions { masters: 1, scheduler, start_timeout: LIMIT, ..TestbedOptions::named(name) }
}

async fn start_cluster(name: &str, scheduler: bool) -> Result<TestCluster> {
    TestCluster::start(ClusterSetup { restores: true, bed: one_node(name, scheduler), ..ClusterSetup::named(name) })
        .await
}

/// Takes a backup, creates the ConfigMap `newer`, and approves the restore `back` of that backup.
async fn start_restore(cluster: &mut TestCluster, hold: bool) -> Result<()> {
    cluster.apply(&cluster.s3_objects("bucket", "bucket").all()).await?;
    wait_for_condition(cluster, "etcdbl", "bucket", "Ready").await?;
    cluster.apply(&backup("good", "bucket")).await?;
    wait_for_condition(cluster, "etcdb", "good", "Complete").await?;
    cluster.kubectl(&["create", "configmap", "newer"]).await?;
    let mut request = restore("back", &json!({"backupRef": {"name": "good"}}));
    request["spec"]["cluster"]["holdBeforeRelease"] = hold.into();
    cluster.apply(&request).await?;
    let planned = wait_for_condition(cluster, "etcdr", "back", "PlanReady").await?;
    approve(cluster, "back", planned["status"]["plan"]["approvalCode"].as_str().context("no code")?).await
}

/// On a slow machine the operator can lose its lease and exit at any time.
async fn wait_for_condition(cluster: &mut TestCluster, resource: &str, name: &str, type_: &str) -> Result<Value> {
    cluster.wait_for_while_restarting(resource, name, LIMIT, |object| is_condition(object, type_, "True")).await
}

async fn has_newer_config_map(cluster: &TestCluster) -> Result<bool> {
    Ok(cluster.kubectl(&["get", "configmaps", "-o", "name"]).await?.contains("configmap/newer"))
}

fn plugin(cluster: &TestCluster, line: &str) -> Result<Command> {
    let words: Vec<&str> = line.split_whitespace().skip(1).collect();
    Ok(PluginUser::new(cluster, cluster.bed.kubeconfig())?.command(&words))
}

/// Runs a command to its end. Meanwhile the operator is restarted when it exits, as a kubelet would do.
async fn run_with_input(cluster: &mut TestCluster, mut command: Command, input: &str) -> Result<MasterCommandOutput> {
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
    let mut stdin = child.stdin.take().context("no stdin")?;
    stdin.write_all(input.as_bytes()).await?;
    let mut finished = std::pin::pin!(tokio::time::timeout(LIMIT, child.wait_with_output()));
    let output = loop {
        tokio::select! {
            output = &mut finished => break output.with_context(|| cluster.log_tails())??,
            () = tokio::time::sleep(Duration::from_millis(500)) => cluster.restart_ended().await?,
        }
    };
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let (code, out, err) = (output.status.code().unwrap_or(-1), text(&output.stdout), text(&output.stderr));
    println!("{err}{out}[{code}]");
    Ok(MasterCommandOutput { code, out, err })
}

async fn run(cluster: &mut TestCluster, line: &str) -> Result<MasterCommandOutput> {
    run_with_input(cluster, plugin(cluster, line)?, "").await
}

async fn watch(cluster: &mut TestCluster) -> Result<MasterCommandOutput> {
    run(cluster, "kubectl lifeboat restore watch back").await?.done()
}

/// The command in an output that starts with these words.
fn printed<'o>(output: &'o str, start: &str) -> Result<&'o str> {
    output.lines().map(str::trim).find(|line| line.starts_with(start)).with_context(|| format!("no {start}: {output}"))
}

/// The checks, which must be the last lines.
fn last_lines(output: &str) -> &str {
    output.rsplit("\n\n").next().unwrap_or_default()
}

fn check<'r>(restore: &'r Value, name: &str) -> &'r Value {
    let mut checks = restore["status"]["checks"].as_array().into_iter().flatten();
    checks.find(|check| check["name"] == name).unwrap_or(&Value::Null)
}

async fn restart_api_server(testbed: &Testbed) -> Result<()> {
    let node = &testbed.nodes()[0];
    let old = node.pod_pid("kube-apiserver");
    node.kill_pod("kube-apiserver", Signal::KILL)?;
    let is_new = async || anyhow::Ok(node.pod_pid("kube-apiserver").filter(|pid| Some(*pid) != old));
    eventually("a new API server", LIMIT, is_new).await?;
    testbed.api_ready(LIMIT).await
}

/// The API server reads the file when it starts. `key` is one character, repeated to 32 bytes in base64.
fn write_encryption_key(testbed: &Testbed, key: &str) -> Result<()> {
    let keys = json!([{"name": key, "secret": format!("{}A=", key.repeat(42))}]);
    let config = json!({"apiVersion": "apiserver.config.k8s.io/v1", "kind": "EncryptionConfiguration",
        "resources": [{"resources": ["secrets"], "providers": [{"secretbox": {"keys": keys}}, {"identity": {}}]}]});
    Ok(std::fs::write(testbed.nodes()[0].path(ENCRYPTION_CONFIG), config.to_string())?)
}

async fn enable_encryption(testbed: &Testbed, key: &str) -> Result<()> {
    write_encryption_key(testbed, key)?;
    let node = &testbed.nodes()[0];
    let (manifest, old) = (node.path("/etc/kubernetes/manifests/kube-apiserver.yaml"), node.pod_pid("kube-apiserver"));
    let flag = format!("    - kube-apiserver\n    - --encryption-provider-config={ENCRYPTION_CONFIG}\n");
    std::fs::write(&manifest, std::fs::read_to_string(&manifest)?.replacen("    - kube-apiserver\n", &flag, 1))?;
    let is_new = async || anyhow::Ok(node.pod_pid("kube-apiserver").filter(|pid| Some(*pid) != old));
    eventually("an API server that encrypts", LIMIT, is_new).await?;
    testbed.api_ready(LIMIT).await
}

#[tokio::test]
async fn a_working_cluster_passes_every_check_after_a_restore() -> Result<()> {
    let mut cluster = start_cluster("checks-pass", true).await?;
    let _kubelet = StandInKubelet::start(&cluster.bed).await?;
    start_restore(&mut cluster, false).await?;

    let watched = watch(&mut cluster).await?;
    insta::assert_snapshot!(last_lines(&watched.out));
    let restored = cluster.get("etcdr", "back").await?.context("no restore")?;
    ensure!(is_condition(&restored, "ClusterHealthy", "True"), "{restored:#}");
    for command in commands(PAGE, "check") {
        let doctor = run(&mut cluster, &format!("{command} -o json")).await?.json()?;
        let checks = doctor["checks"].as_array().context("no checks")?.iter();
        let verdicts: Vec<&Value> = checks.filter(|it| it["area"] == "cluster").map(|it| &it["verdict"]).collect();
        ensure!(verdicts == ["well"; 5], "{doctor:#}");
    }
    cluster.shutdown().await
}

#[tokio::test]
async fn secrets_that_cannot_be_decrypted_fail_the_checks_until_the_key_is_back() -> Result<()> {
    let mut cluster = start_cluster("checks-secrets", false).await?;
    enable_encryption(&cluster.bed, "a").await?;
    cluster.restart_ended().await?;
    start_restore(&mut cluster, true).await?;
    let node = &cluster.bed.nodes()[0];
    eventually("the restore to commit", LIMIT, async || {
        let status = node.command(LIFEBOAT).args(["restore", "status", "-o", "json"]).output().await?;
        let restores: Vec<Value> = serde_json::from_slice(&status.stdout)?;
        anyhow::Ok(restores.iter().any(|restore| text(restore, "/phase").starts_with("committed")).then_some(()))
    })
    .await?;
    write_encryption_key(&cluster.bed, "b")?;
    ensure!(node.command(LIFEBOAT).args(["restore", "release"]).status().await?.success());

    let is_reported = |restore: &Value| is_condition(restore, "ClusterHealthy", "False");
    let restored = cluster.wait_for_while_restarting("etcdr", "back", LIMIT, is_reported).await?;
    ensure!(reason(&restored, "Ready") == "Restored" && is_condition(&restored, "Complete", "True"), "{restored:#}");
    for name in ["Secrets", "ApiServers"] {
        ensure!(check(&restored, name)["result"] == "Failed", "{restored:#}");
    }
    let watched = watch(&mut cluster).await?;
    ensure!(last_lines(&watched.out).contains(check(&restored, "Secrets")["fix"].as_str().context("no fix")?));
    let status = run(&mut cluster, "kubectl lifeboat status -o json").await?.ended(1, &[])?.json()?;
    let mut checks = status["checks"].as_array().context("no checks")?.iter();
    let secrets = checks.find(|it| it["area"] == "cluster" && text(it, "/finding").starts_with("Secrets"));
    let secrets = secrets.filter(|it| it["verdict"] == "notWell").with_context(|| format!("{status:#}"))?;
    assert_wording("status_check_after_restore", &leading_parts(text(secrets, "/finding"), 2));

    write_encryption_key(&cluster.bed, "a")?;
    restart_api_server(&cluster.bed).await?;
    let is_fixed =
        |restore: &Value| ["Secrets", "ApiServers"].iter().all(|it| check(restore, it)["result"] == "Passed");
    cluster.wait_for_while_restarting("etcdr", "back", LIMIT, is_fixed).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_restore_is_undone_by_the_printed_command() -> Result<()> {
    let mut cluster = start_cluster("undo", false).await?;
    start_restore(&mut cluster, false).await?;
    let watched = watch(&mut cluster).await?;
    ensure!(!has_newer_config_map(&cluster).await?);
    // Neither a kubelet nor a scheduler runs here.
    let is_checked = |restore: &Value| reason(restore, "ClusterHealthy") == "ChecksIncomplete";
    let restored = cluster.wait_for_while_restarting("etcdr", "back", LIMIT, is_checked).await?;
    let safety = restored["status"]["safetyBackup"]["backupId"].as_str().context("no safety backup")?;
    let undo = printed(&watched.out, "kubectl lifeboat restore undo")?;
    ensure!(watched.out.contains(safety) && commands(PAGE, "undo") == [undo]);

    // Without a terminal it only shows the plan, and leaves no EtcdRestore.
    run(&mut cluster, undo).await?.ended(1, &[safety, "--yes"])?;
    let mut terminal = Command::new("/usr/bin/script");
    let environment = plugin(&cluster, undo)?;
    terminal.envs(environment.as_std().get_envs().filter_map(|(name, value)| Some((name, value?))));
    terminal.env("SHELL", "/bin/sh").args(["--quiet", "--return", "--command", undo, "/dev/null"]).kill_on_drop(true);
    let undoing = run_with_input(&mut cluster, terminal, "yes\n").await?;
    let undoing = undoing.ended(0, &["undo-back"])?;
    ensure!(!undoing.out.contains("restore reapply"), "it would bring back the settings that were just undone");

    ensure!(has_newer_config_map(&cluster).await?);
    let undo_back = wait_for_condition(&mut cluster, "etcdr", "undo-back", "Complete").await?;
    ensure!(reason(&undo_back, "Ready") == "Restored", "{undo_back:#}");
    // Only the start of the outcome, because the terminal wraps the rest.
    let outcome: String = message(&undo_back, "Complete").chars().take(16).collect();
    ensure!(!outcome.is_empty() && undoing.out.contains(&outcome), "{outcome:?} is not in: {}", undoing.out);
    let undone = wait_for_condition(&mut cluster, "etcdr", "back", "Undone").await?;
    ensure!(undone["status"]["phase"] == "Undone" && undone["status"]["step"].is_null(), "{undone:#}");
    ensure!(is_condition(&undone, "Complete", "True"), "{undone:#}");
    ensure!(undone["status"]["restoreId"] == restored["status"]["restoreId"], "{undone:#}");
    let undone_by = message(&undone, "Undone");
    ensure!(!undone_by.is_empty(), "{undone:#}");
    run(&mut cluster, undo).await?.ended(1, &[undone_by])?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_safety_backup_is_found_by_its_id_without_an_etcdbackup() -> Result<()> {
    let mut cluster = start_cluster("undo-unlisted", false).await?;
    start_restore(&mut cluster, false).await?;
    let has_safety = |restore: &Value| restore["status"]["safetyBackup"].is_object();
    let restored = cluster.wait_for_while_restarting("etcdr", "back", LIMIT, has_safety).await?;
    let id = restored["status"]["safetyBackup"]["backupId"].as_str().context("no ID")?;
    let name = format!("safety-{id}");
    wait_for_condition(&mut cluster, "etcdb", &name, "Ready").await?;
    let plan = |name: &str| format!("kubectl lifeboat restore plan {name} --from-backup {id} -o json");
    let listed = run(&mut cluster, &plan("listed")).await?.done()?.json()?;

    cluster.kubectl(&["delete", "etcdr/listed", &format!("etcdb/{name}")]).await?;
    let unlisted = run(&mut cluster, &plan("unlisted")).await?.done()?.json()?;
    ensure!(unlisted["status"]["plan"]["backup"] == listed["status"]["plan"]["backup"], "{unlisted:#}");
    cluster.shutdown().await
}

/// Runs a printed `restore start` or `restore undo`: first for its plan, then approved.
async fn plan_and_approve(masters: &TestMasters, arguments: &[&str]) -> Result<MasterCommandOutput> {
    let run =
        async |more: &[&str]| masters.run_program(&masters.nodes()[0], LIFEBOAT, &[arguments, more].concat()).await;
    // `restore start` only shows the plan anyway, and has no such flag.
    let dry_run: &[&str] = if arguments.contains(&"undo") { &["--dry-run"] } else { &[] };
    let plan = run(&[dry_run, &["-o", "json"]].concat()).await?.done()?.json()?;
    let ended = run(&["--approve", plan["approvalCode"].as_str().context("no code")?]).await?;
    println!("{}{}", ended.out, ended.err);
    ended.done()
}

async fn restore_on_node(masters: &TestMasters) -> Result<MasterCommandOutput> {
    let HostRestores { backup, sha256, .. } = HostRestores::back_up(masters).await?;
    masters.create("newer").await?;
    let location = lifeboat_e2e::restores::LOCATION;
    plan_and_approve(masters, &["restore", "start", &backup, "--location", location, "--trust", &sha256]).await
}

#[tokio::test]
async fn a_restore_on_a_node_is_undone_by_the_printed_command() -> Result<()> {
    let masters = TestMasters::start_on(one_node("undo-node", false), BuildKind::Release).await?;
    let restored = restore_on_node(&masters).await?;
    insta::assert_snapshot!(last_lines(&restored.out));
    ensure!(masters.created().await?.is_empty());

    let undo: Vec<&str> = printed(&restored.out, "lifeboat restore undo")?.split_whitespace().skip(1).collect();
    plan_and_approve(&masters, &undo).await?;
    ensure!(masters.created().await? == ["newer"]);
    let unknown = [&["restore", "undo", "0123456789abcdef0123"], &undo[3..]].concat();
    masters.run(&masters.nodes()[0], &unknown).await?.refused(&["0123456789abcdef0123", "lifeboat restore list"])?;
    masters.bed.shutdown().await
}

#[tokio::test]
async fn leases_that_were_only_restored_fail_the_checks() -> Result<()> {
    let masters = TestMasters::start_on(one_node("checks-leases", false), BuildKind::Release).await?;
    for (namespace, name) in [("kube-system", "kube-scheduler"), ("kube-node-lease", masters.nodes()[0].name.as_str())]
    {
        let lease = json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
            "metadata": {"name": name, "namespace": namespace},
            "spec": {"holderIdentity": name, "renewTime": format!("{:.6}", Timestamp::now())}});
        masters.bed.kubectl_with_input(&["create", "-f", "-"], &lease.to_string()).await?;
    }
    let restored = restore_on_node(&masters).await?;
    insta::assert_snapshot!(last_lines(&restored.out));
    masters.bed.shutdown().await
}

/// Repeats `restore check` until it has a line that starts with these words.
async fn wait_for_check(masters: &TestMasters, start: &str) -> Result<MasterCommandOutput> {
    eventually(start, LIMIT, async || {
        let checked = masters.run(&masters.nodes()[0], &["restore", "check"]).await?;
        printed(&checked.out, start)?;
        anyhow::Ok(Some(checked))
    })
    .await
}

#[tokio::test]
async fn a_kubelet_that_forbids_the_api_server_is_reported_with_the_binding_that_fixes_it() -> Result<()> {
    let masters = TestMasters::start_on(one_node("checks-kubelet", false), BuildKind::Release).await?;
    let kubelet = StandInKubelet::start(&masters.bed).await?;
    kubelet.forbid()?;
    let checked = wait_for_check(&masters, "FAILED      KubeletAccess").await?.ended(1, &[])?;

    let fix = checked.out.split('`').find(|part| part.starts_with("kubectl create")).context("no fix")?;
    let may_proxy = ["auth", "can-i", "get", "nodes", "--subresource=proxy", "--as", API_SERVER_USER];
    ensure!(masters.bed.kubectl(&may_proxy).await.is_err());
    masters.bed.kubectl(&fix.split_whitespace().skip(1).collect::<Vec<_>>()).await?;
    eventually("the permission", LIMIT, async || masters.bed.kubectl(&may_proxy).await.map(Some)).await?;
    kubelet.allow()?;
    wait_for_check(&masters, "ok          KubeletAccess").await?;
    masters.bed.shutdown().await
}

#[tokio::test]
async fn a_node_that_is_not_ready_fails_the_checks() -> Result<()> {
    let masters = TestMasters::start_on(one_node("checks-node", false), BuildKind::Release).await?;
    let _kubelet = StandInKubelet::start(&masters.bed).await?;
    wait_for_check(&masters, "ok          Nodes").await?;
    masters.bed.set_node_ready(&masters.nodes()[0], false).await?;
    wait_for_check(&masters, "FAILED      Nodes").await?.ended(1, &[])?;
    masters.bed.shutdown().await
}

#[tokio::test]
async fn status_waits_for_an_api_server_that_has_just_started() -> Result<()> {
    let bed = TestbedOptions { controller_manager: false, ..one_node("status-early", false) };
    let mut cluster = TestCluster::start(ClusterSetup { bed, ..ClusterSetup::named("status-early") }).await?;
    // The first request for a custom resource finds its cache empty. Nothing else may make it.
    for process in cluster.operators.iter_mut().chain(cluster.agents.values_mut()) {
        process.kill9().await?;
    }
    restart_api_server(&cluster.bed).await?;
    let user = PluginUser::new(&cluster, cluster.bed.kubeconfig())?;
    let status = user.kubectl(&["lifeboat", "status", "-o", "json"]).await?.json()?;
    let checks = status["checks"].as_array().context("no checks")?;
    // If the restart was slow, the killed operator's lease is stale by now. Such findings were read all the same.
    let was_read = |check: &Value| check["verdict"] != "unknown" || text(check, "/finding").starts_with("stale, ");
    ensure!(!checks.is_empty() && checks.iter().all(was_read), "{status:#}");
    cluster.shutdown().await
}
