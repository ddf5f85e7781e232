//! The noun-verb commands of `kubectl lifeboat`, the released spellings that overlap with them, and what the plugin
//! says when the API server or the operator is down.

use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::cluster::{ClusterSetup, TestCluster};
use lifeboat_e2e::manifests::schedule;
use lifeboat_e2e::masters::BuildKind;
use lifeboat_e2e::plugin_user::PluginUser;
use lifeboat_e2e::requests::reason;
use lifeboat_e2e::shared::SharedCluster::{Exclusive, Plain};
use lifeboat_e2e::steps::{LIMIT, text};
use lifeboat_e2e::wait::eventually;
use serde_json::{Value, json};
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpSocket};
use tokio::process::Command;

fn admin(cluster: &TestCluster) -> Result<PluginUser<'_>> {
    PluginUser::new(cluster, cluster.bed.kubeconfig())
}

async fn json_of(user: &PluginUser<'_>, line: &str) -> Result<Value> {
    user.lifeboat(&format!("{line} -o json"), 0, &[]).await?.json()
}

async fn create_schedule(cluster: &TestCluster, name: &str, location: &str) -> Result<()> {
    cluster.create_location(location).await?;
    cluster.apply(&schedule(name, "@yearly", location)).await?;
    cluster.wait_true("etcdbs", name, "Ready").await.map(drop)
}

#[tokio::test]
async fn a_backup_is_created_described_pinned_and_deleted() -> Result<()> {
    let cluster = Exclusive.attach("verbs").await?;
    let admin = admin(&cluster)?;
    create_schedule(&cluster, "verbs", "verbs").await?;
    admin.lifeboat("backup create --wait", 0, &[]).await?;
    ensure!(cluster.complete_runs("verbs").await?.len() == 1);
    admin.lifeboat("create backup verbs-named --wait", 0, &[]).await?;
    let named = cluster.object("etcdb", "verbs-named").await?;
    let (id, manifest) = (text(&named, "/status/backupId"), cluster.place_of(&named).join("manifest.json"));

    let rows = json_of(&admin, "get backups").await?;
    ensure!(rows[0]["backupId"] == id && rows[0]["object"] == json!({"name": "verbs-named"}), "{rows:#}");
    ensure!(rows[1]["object"]["schedule"] == "verbs" && rows[2].is_null(), "{rows:#}");
    let described = json_of(&admin, &format!("backup logs {id}")).await?;
    ensure!(described["status"] == "Complete" && described["details"]["events"].is_array(), "{described:#}");
    ensure!(json_of(&admin, "backup describe latest --schedule verbs").await?["backupId"] == rows[1]["backupId"]);

    admin.lifeboat("backup pin latest", 0, &["verbs-named"]).await?;
    admin.lifeboat("backup delete verbs-named --yes", 1, &["kubectl lifeboat backup unpin verbs-named"]).await?;
    // A request that was refused because of the pin must not block the next one.
    cluster.annotate("etcdb", "verbs-named", "delete-archive", Some(id)).await?;
    cluster.wait_until("etcdb", "verbs-named", |backup| backup["status"]["deletionRefused"] == id).await?;
    admin.lifeboat(&format!("backup unpin {id}"), 0, &[]).await?;
    admin.lifeboat("backup delete latest", 1, &["backup delete verbs-named --yes"]).await?;
    admin.lifeboat("backup delete latest --yes", 2, &["backup delete verbs-named --yes"]).await?;
    admin.lifeboat("backup delete verbs-named --dry-run", 0, &[id]).await?;
    ensure!(manifest.exists(), "deleted without confirmation");
    admin.lifeboat("backup rm verbs-named --confirm", 0, &[]).await?;
    ensure!(!manifest.exists() && cluster.get("etcdb", "verbs-named").await?.is_none(), "it did not wait");
    cluster.shutdown().await
}

#[tokio::test]
async fn schedules_locations_members_and_versions_are_shown() -> Result<()> {
    let cluster = Exclusive.attach("nouns").await?;
    let admin = admin(&cluster)?;
    create_schedule(&cluster, "nouns", "nouns").await?;
    for (line, is_paused) in [("schedule pause nouns", true), ("schedules unpause", false)] {
        admin.lifeboat(line, 0, &[]).await?;
        ensure!(cluster.object("etcdbs", "nouns").await?["spec"]["suspend"] == is_paused, "{line}");
        ensure!(json_of(&admin, "schedule list").await?[0]["isPaused"] == is_paused, "{line}");
    }
    admin.lifeboat("describe schedule nouns", 0, &["@yearly"]).await?;
    admin.lifeboat("list schedules", 0, &["nouns"]).await?;
    let location = json_of(&admin, "backup-location describe").await?;
    ensure!(location["isAvailable"] == true && location["store"] == "s3://etcd-backups/nouns", "{location:#}");
    let members = json_of(&admin, "member list").await?;
    ensure!(members[0]["isHealthy"] == true && members[0]["role"] == "Leader", "{members:#}");
    let versions = json_of(&admin, "version").await?;
    ensure!(versions["client"].is_string() && versions["agents"][0]["version"].is_string(), "{versions:#}");
    admin.lifeboat("schedule delete nouns", 2, &["delete etcdbackupschedule nouns"]).await?;
    admin.lifeboat("member repair nowhere --yes", 1, &["kubectl lifeboat member list"]).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_schedule_named_list_and_a_backup_named_latest_work_as_released() -> Result<()> {
    let cluster = Exclusive.attach("released").await?;
    let admin = admin(&cluster)?;
    create_schedule(&cluster, "list", "released").await?;
    cluster.back_up("latest", "released").await?;
    admin.lifeboat("backups list", 0, &["latest"]).await?;
    ensure!(cluster.object("etcdbs", "list").await?["metadata"]["annotations"]["etcd.lifeboat.dev/run-now"].is_null());
    let ran = admin.lifeboat("backup --wait list", 0, &[]).await?;
    ensure!(ran.err.contains("kubectl lifeboat backups list"), "{ran:?}");
    ensure!(json_of(&admin, "backup describe latest").await?["object"]["schedule"] == "list");
    admin.lifeboat("pin latest --reason audit", 0, &[]).await?;
    ensure!(cluster.object("etcdb", "latest").await?["metadata"]["annotations"]["etcd.lifeboat.dev/pin"] == "audit");
    // These two are not named after the test.
    cluster.delete("etcdbs", "list").await?;
    cluster.delete("etcdb", "latest").await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_restore_that_has_no_backup_or_no_confirmation_leaves_nothing_behind() -> Result<()> {
    let cluster = Exclusive.attach("when").await?;
    let admin = admin(&cluster)?;
    create_schedule(&cluster, "when", "when").await?;
    let backup = cluster.run_now("when", "1").await?;
    let (name, id) = (text(&backup, "/metadata/name"), text(&backup, "/status/backupId"));
    for (line, code) in [
        ("restore create --at 1h --yes", 1),
        ("restore plan --from-schedule when --not-after 2020-01-01T00:00:00Z", 1),
        ("restore plan when-mistyped", 1),
        ("restore create latest", 1),
        ("restore create latest --namespace default --yes", 2),
        ("restore create latest --include-namespaces default --yes", 2),
        (format!("restore create {name} --from-schedule when --yes").as_str(), 2),
        ("restore create when-dry --from-backup latest --dry-run", 0),
    ] {
        admin.lifeboat(line, code, &[]).await?;
        ensure!(json_of(&admin, "restore list").await? == json!([]), "{line}");
    }
    let planned = json_of(&admin, "restore plan when-back --from-schedule when").await?;
    ensure!(planned["spec"]["cluster"]["from"] == json!({"latest": {"scheduleRef": {"name": "when"}}}), "{planned:#}");
    admin.lifeboat("restore approve when-back --dry-run", 0, &[id]).await?;
    let described = json_of(&admin, "restore describe when-back").await?;
    ensure!(described["backup"] == id && text(&described, "/details/spec/approval").is_empty(), "{described:#}");
    admin.lifeboat(&format!("backup delete {name} --yes"), 1, &["kubectl lifeboat restore cancel when-back"]).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn one_command_restores_and_status_turns_stale_without_an_operator() -> Result<()> {
    let mut cluster = TestCluster::start(ClusterSetup::restorable("plugin-create", 1)).await?;
    create_schedule(&cluster, "nightly", "nightly").await?;
    cluster.run_now("nightly", "1").await?;
    cluster.create_marker("unwanted").await?;
    let line = ["lifeboat", "restore", "create", "latest", "--name", "back", "--yes"];
    let mut create = Box::pin(admin(&cluster)?.command(&line).stdout(Stdio::piped()).spawn()?.wait_with_output());
    let ended = loop {
        tokio::select! {
            ended = &mut create => break ended?,
            // As a kubelet does.
            () = tokio::time::sleep(Duration::from_millis(500)) => cluster.restart_ended().await?,
        }
    };
    ensure!(ended.status.success(), "{}\n{}", String::from_utf8_lossy(&ended.stdout), cluster.log_tails());
    ensure!(reason(&cluster.object("etcdr", "back").await?, "Ready") == "Restored");
    ensure!(cluster.markers().await?.is_empty(), "the later object is still there");

    cluster.operators[0].kill9().await?;
    let admin = admin(&cluster)?;
    eventually("the schedule's status to be stale", LIMIT, async || {
        let rows = json_of(&admin, "schedule list").await?;
        anyhow::Ok((rows[0]["isReady"].is_null() && text(&rows, "/0/message").starts_with("stale")).then_some(()))
    })
    .await?;
    ensure!(json_of(&admin, "member list").await?[0]["isHealthy"].is_null());
    let health = admin.lifeboat("status -o json", 1, &[]).await?.json()?;
    let mut checks = health["checks"].as_array().context("no checks")?.iter();
    ensure!(!checks.any(|check| check["area"] == "schedules" && check["verdict"] == "well"), "{health:#}");
    cluster.shutdown().await
}

#[tokio::test]
async fn a_slow_credential_plugin_is_waited_for() -> Result<()> {
    let name = "slowlogin";
    let cluster = Plain.attach(name).await?;
    let viewer = PluginUser::account(&cluster, name, Some("lifeboat-view")).await?;
    let file = cluster.bed.dir().join(format!("{name}.kubeconfig"));
    let mut kubeconfig: Value = serde_json::from_slice(&std::fs::read(&file)?)?;
    let (version, user) = ("client.authentication.k8s.io/v1", &mut kubeconfig["users"][0]["user"]);
    let credential = json!({"apiVersion": version, "kind": "ExecCredential", "status": {"token": user["token"]}});
    *user = json!({"exec": {"apiVersion": version, "interactiveMode": "Never", "command": "/bin/sh",
        "args": ["-c", format!("/bin/sleep 5; echo '{credential}'")]}});
    std::fs::write(&file, kubeconfig.to_string())?;
    ensure!(json_of(&viewer, &format!("-n {} member list", cluster.namespace)).await?[0]["name"].is_string());
    cluster.shutdown().await
}

/// The kubeconfig comes through a pipe, which can be read only once.
async fn run_against(server: &str, line: &str) -> Result<(std::process::Output, Duration)> {
    let kubeconfig = json!({"current-context": "c", "contexts": [{"name": "c", "context": {"cluster": "c"}}],
        "clusters": [{"name": "c", "cluster": {"server": server, "insecure-skip-tls-verify": true}}]});
    let mut command = Command::new(BuildKind::WithCrashPoints.program("kubectl-lifeboat")?);
    command.args(["--kubeconfig", "/dev/stdin"]).args(line.split_whitespace()).env_clear().kill_on_drop(true);
    let started = Instant::now();
    let mut plugin = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
    plugin.stdin.take().context("no input")?.write_all(kubeconfig.to_string().as_bytes()).await?;
    Ok((plugin.wait_with_output().await?, started.elapsed()))
}

#[tokio::test]
async fn commands_give_up_within_seconds_on_an_api_server_that_is_down() -> Result<()> {
    // The kernel accepts connections for the first, and refuses them for the second.
    let (silent, refusing) = (TcpListener::bind("127.0.0.1:0").await?, TcpSocket::new_v4()?);
    refusing.bind("127.0.0.1:0".parse()?)?;
    let (silent_at, refusing_at) = (silent.local_addr()?, refusing.local_addr()?);
    for server in [format!("https://{silent_at}"), format!("http://{silent_at}"), format!("https://{refusing_at}")] {
        let lines = ["status", "-n x doctor", "backup list", "recover latest -n shop", "version -o json"];
        let ended = futures::future::try_join_all(lines.map(|line| run_against(&server, line))).await?;
        for (line, (output, elapsed)) in lines.into_iter().zip(ended) {
            let error = String::from_utf8_lossy(&output.stderr);
            ensure!(output.status.code() == Some(1) && error.contains("lifeboat doctor"), "{server} {line}: {error}");
            // The limit is four seconds. The margin is for a busy machine, and less than a second wait would take.
            ensure!(elapsed < Duration::from_secs(8), "{server} {line}: {elapsed:?}");
            if line.starts_with("version") {
                ensure!(serde_json::from_slice::<Value>(&output.stdout)?["client"].is_string());
            }
        }
    }
    Ok(())
}
