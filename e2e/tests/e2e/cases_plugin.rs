//! `kubectl lifeboat` as people type it, on a real API server with operator and agents at work: with an administrator's
//! rights, with those of somebody who may only look, and with none.

use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::cluster::{ClusterSetup, TestCluster, is_condition};
use lifeboat_e2e::manifests::schedule;
use lifeboat_e2e::plugin_user::{PluginUser, register_agents};
use lifeboat_e2e::stock_tools::run;
use lifeboat_e2e::wait::eventually;
use lifeboat_testbed::TestbedOptions;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Child;

const MINUTE: Duration = Duration::from_secs(60);

async fn an_administrator_backs_up_and_keeps(cluster: &TestCluster, admin: &PluginUser<'_>) -> Result<String> {
    admin.lifeboat("status", 1, &["NOT WELL", "there is no schedule", "there is no location"]).await?;
    cluster.create_location("offsite").await?;
    cluster.apply(&schedule("nightly", "0 3 * * *", "offsite")).await?;
    cluster.wait_for("etcdbs", "nightly", MINUTE, |s| is_condition(s, "Ready", "True")).await?;
    admin.lifeboat("backup --wait", 0, &["is complete", "verified: Content"]).await?;
    admin.lifeboat("status", 0, &["all is well", "nightly", "offsite"]).await?;
    let listed = admin.lifeboat("list nightly -o json", 0, &[]).await?.json()?;
    let name = listed.pointer("/items/0/metadata/name").and_then(Value::as_str).context("no backup")?.to_owned();
    ensure!(listed["kind"] == "List" && listed["items"].as_array().is_some_and(|items| items.len() == 1), "{listed:#}");
    admin.lifeboat("list", 0, &[&name, "nightly"]).await?;

    admin.lifeboat(&format!("pin {name} --reason audit"), 0, &["kept for ever"]).await?;
    let pinned = cluster.get("etcdb", &name).await?.context("gone")?;
    ensure!(is_condition(&pinned, "Pinned", "True"), "{pinned:#}");
    admin.lifeboat("list", 0, &["for ever: audit"]).await?;
    admin.lifeboat(&format!("unpin {name}"), 0, &["no longer pinned"]).await?;
    let unpinned = cluster.get("etcdb", &name).await?.context("gone")?;
    ensure!(!is_condition(&unpinned, "Pinned", "True"), "{unpinned:#}");

    cluster.apply(&schedule("weekly", "0 3 * * 0", "offsite")).await?;
    admin.lifeboat("backup", 2, &["nightly, weekly"]).await?;
    admin.lifeboat("backup monthly", 1, &["no EtcdBackupSchedule monthly"]).await?;
    admin.lifeboat("backup weekly", 0, &["was asked for"]).await?;
    cluster.kubectl(&["delete", "etcdbs", "weekly"]).await?;
    admin.lifeboat("doctor", 0, &["you may see backups, back up now", "approve restores", "an operator leads"]).await?;
    let health = admin.lifeboat("status -o json", 0, &[]).await?.json()?;
    ensure!(health["isWell"] == true && health["namespace"] == cluster.namespace.as_str(), "{health:#}");
    Ok(name)
}

async fn kubectl_completes_names(admin: &PluginUser<'_>) -> Result<()> {
    for (words, expected) in [(vec!["backup", ""], "nightly"), (vec!["restore", ""], "approve"), (vec!["st"], "status")]
    {
        let all: Vec<&str> = ["__complete", "lifeboat"].into_iter().chain(words).collect();
        admin.kubectl(&all).await?.ended(0, &[expected, ":4"])?;
    }
    Ok(())
}

/// Every value of every Secret, as it is and as the API has it.
async fn secrets(cluster: &TestCluster) -> Result<Vec<String>> {
    let text = cluster.bed.kubectl(&["get", "secrets", "--all-namespaces", "-o", "json"]).await?;
    let list: Value = serde_json::from_str(&text)?;
    let mut all = Vec::new();
    for secret in list["items"].as_array().context("no secrets")? {
        for (key, value) in secret["data"].as_object().into_iter().flatten() {
            let encoded = value.as_str().unwrap_or_default().to_owned();
            let file = cluster.bed.dir().join("secret");
            std::fs::write(&file, &encoded)?;
            let plain = run("base64", &["--decode", &file.to_string_lossy()]).await?.trim().to_owned();
            // Words such as `true` or a namespace are no secrets, and keys that anybody may know are none either.
            if plain.len() >= 8 && !["namespace", "ca.crt", "signing.pub"].contains(&key.as_str()) {
                all.extend([plain, encoded]);
            }
        }
    }
    Ok(all)
}

/// People put credentials where they do not belong, and stores repeat them in their answers.
async fn a_report_holds_no_secret(cluster: &TestCluster, admin: &PluginUser<'_>) -> Result<()> {
    let mut leaky = cluster.s3_objects("leaky", "leaky");
    leaky.access_key = "misplaced-access-key";
    leaky.secret_key = "misplaced-secret-key";
    cluster.apply(&leaky.all()).await?;
    let endpoint = leaky.endpoint.replace("https://", "https://jo:misplaced-secret-key@");
    let spelled = json!({"metadata": {"annotations": {"example.org/note": "misplaced-secret-key"}},
        "spec": {"s3": {"endpoint": endpoint}}});
    let shown = |location: &Value| is_condition(location, "Ready", "False");
    cluster.wait_for("etcdbl", "leaky", 2 * MINUTE, shown).await?;
    cluster.kubectl(&["patch", "etcdbl", "leaky", "--type=merge", "-p", &spelled.to_string()]).await?;
    admin.lifeboat("report --file report.tar.gz", 0, &["is written"]).await?;
    admin.lifeboat("report --file report.tar.gz", 1, &["cannot write"]).await?;
    let file = cluster.bed.dir().join("report.tar.gz");
    let all = run("tar", &["--extract", "--to-stdout", "--gzip", "--file", &file.to_string_lossy()]).await?;
    for kept in ["kind: EtcdBackupSchedule", "example.org/note", "kind: EtcdMember", "Lifeboat in namespace"] {
        ensure!(all.contains(kept), "{kept} is missing");
    }
    let secrets = secrets(cluster).await?;
    ensure!(secrets.iter().any(|secret| secret == "misplaced-secret-key") && secrets.len() > 6, "{}", secrets.len());
    for secret in &secrets {
        let place = all.find(secret.as_str()).map(|at| &all[at.saturating_sub(200)..at + secret.len()]);
        ensure!(place.is_none(), "{place:?}");
    }
    cluster.kubectl(&["delete", "etcdbl", "leaky"]).await.map(drop)
}

async fn a_missing_right_is_named(cluster: &TestCluster, backup: &str) -> Result<()> {
    let nobody = PluginUser::account(cluster, "nobody", None).await?;
    let namespace = &cluster.namespace;
    for (line, right) in [
        ("status", "list etcdbackupschedules.etcd.lifeboat.dev"),
        ("doctor", "list etcdmembers.etcd.lifeboat.dev"),
        ("backup nightly --wait", "get etcdbackupschedules.etcd.lifeboat.dev"),
        ("backup", "list etcdbackupschedules.etcd.lifeboat.dev"),
        ("list", "list etcdbackups.etcd.lifeboat.dev"),
        ("pin b --reason r", "patch etcdbackups.etcd.lifeboat.dev"),
        ("unpin b", "patch etcdbackups.etcd.lifeboat.dev"),
        ("restore plan --from-backup b", "create etcdrestores.etcd.lifeboat.dev"),
        ("restore plan r", "get etcdrestores.etcd.lifeboat.dev"),
        ("restore approve r", "get etcdrestores.etcd.lifeboat.dev"),
        ("restore watch", "list etcdrestores.etcd.lifeboat.dev"),
        ("restore cancel r", "get etcdrestores.etcd.lifeboat.dev"),
        ("report", "list etcdbackups.etcd.lifeboat.dev"),
    ] {
        let right = format!("missing right: {right} in namespace {namespace}");
        nobody.lifeboat(&format!("-n {namespace} {line}"), 1, &[&right]).await?;
    }
    nobody.lifeboat("list", 1, &["list etcdmembers.etcd.lifeboat.dev in the whole cluster", "-n"]).await?;

    let viewer = PluginUser::account(cluster, "viewer", Some("lifeboat-view")).await?;
    let here = format!("-n {namespace}");
    viewer.lifeboat(&format!("{here} status"), 0, &["all is well"]).await?;
    viewer.lifeboat(&format!("{here} doctor"), 0, &["you may not back up now", "--clusterrole=lifeboat-edit"]).await?;
    for line in [format!("{here} backup nightly"), format!("{here} pin {backup} --reason r")] {
        viewer.lifeboat(&line, 1, &["missing right: patch", "lifeboat-edit has it"]).await?;
    }
    Ok(())
}

/// Backs up now, and gives the name of what was made.
async fn back_up(admin: &PluginUser<'_>) -> Result<String> {
    admin.lifeboat("backup nightly --wait", 0, &["is complete"]).await?;
    let listed = admin.lifeboat("list nightly -o json", 0, &[]).await?.json()?;
    let backups = listed["items"].as_array().into_iter().flatten();
    let newest = backups.max_by_key(|backup| backup["status"]["completionTime"].as_str()).context("no backup")?;
    newest["metadata"]["name"].as_str().map(str::to_owned).context("no name")
}

/// Nobody goes to a master: agents open the backups.
async fn a_deleted_namespace_comes_back(cluster: &TestCluster, admin: &PluginUser<'_>, before: &str) -> Result<()> {
    let _kubelets = register_agents(cluster).await?;
    cluster.bed.kubectl(&["create", "namespace", "shop"]).await?;
    cluster.bed.kubectl(&["-n", "shop", "create", "secret", "generic", "payment", "--from-literal=key=secret"]).await?;
    let backup = back_up(admin).await?;
    cluster.bed.kubectl(&["delete", "namespace", "shop"]).await?;
    admin.lifeboat(&format!("diff {before} {backup} -n shop"), 0, &["added    Secret shop/payment"]).await?;
    admin.lifeboat(&format!("diff {backup} -n shop"), 0, &["deleted  Secret shop/payment"]).await?;
    let recover = format!("recover {backup} -n shop");
    admin
        .lifeboat(&recover, 0, &["create   Secret shop/payment", &format!("{backup} is pinned now"), "--approve"])
        .await?;
    admin.lifeboat(&format!("{recover} --approve"), 0, &["as in the backup"]).await?;
    cluster.bed.kubectl(&["-n", "shop", "get", "secret", "payment"]).await?;
    admin.lifeboat(&recover, 0, &["There is nothing to do"]).await?;
    admin.lifeboat(&format!("unpin {backup}"), 0, &["no longer pinned"]).await?;
    admin.lifeboat("recover cm/a", 2, &["say which backup"]).await?;
    admin.lifeboat("open nothing", 1, &["there is no EtcdBackup nothing"]).await?;
    only_who_may_opens_a_backup(cluster, &backup).await
}

async fn only_who_may_opens_a_backup(cluster: &TestCluster, backup: &str) -> Result<()> {
    let here = format!("-n {} open {backup}", cluster.namespace);
    let editor = PluginUser::account(cluster, "editor", Some("lifeboat-edit")).await?;
    let right = "missing right: open etcdbackups.etcd.lifeboat.dev";
    editor.lifeboat(&here, 1, &[right, "lifeboat-backup-opener has it"]).await?;
    let account = |name: &str| format!("system:serviceaccount:{}:{name}", cluster.namespace);
    let permit = format!("etcd.lifeboat.dev/open={} 2026-11-24T12:00:00Z {}", "0".repeat(64), account("editor"));
    let forge = ["-n", &cluster.namespace, "annotate", "--overwrite", "etcdb", backup, &permit];
    editor.kubectl(&forge).await?.ended(1, &["needs verb \"open\""])?;
    let opener = PluginUser::account(cluster, "opener", Some("lifeboat-backup-opener")).await?;
    opener.kubectl(&forge).await?.ended(1, &["must be of whoever writes it"])?;
    let delete = ["-n", &cluster.namespace, "annotate", "etcdb", backup, "etcd.lifeboat.dev/delete-archive=x"];
    opener.kubectl(&delete).await?.ended(1, &["all else needs \"update\""])?;

    let mut open = start(&opener, &format!("{here} --for 5m"))?;
    let mut lines = BufReader::new(open.stdout.take().context("no output")?).lines();
    let kubeconfig = loop {
        let line = lines.next_line().await?.context("it was not opened")?;
        if let Some((_, path)) = line.split_once("LIFEBOAT_OPENED=") {
            break path.to_owned();
        }
    };
    let read = ["--kubeconfig", &kubeconfig, "-n", "shop", "get", "secret", "payment", "-o", "jsonpath={.data.key}"];
    opener.kubectl(&read).await?.ended(0, &["c2VjcmV0"])?;
    let events = cluster.kubectl(&["get", "events", "-o", "jsonpath={.items[?(@.reason==\"BackupOpened\")].message}"]);
    ensure!(events.await?.contains(&account("opener")), "nobody was told");
    // As a laptop that is closed.
    open.kill().await?;
    for node in cluster.bed.nodes() {
        eventually("nothing to be left", MINUTE, async || {
            let left = std::fs::read_dir(node.path("/var/lib/lifeboat/opened")).map_or(0, Iterator::count);
            anyhow::Ok((left == 0).then_some(()))
        })
        .await?;
    }
    Ok(())
}

async fn config_maps(cluster: &TestCluster) -> Result<String> {
    cluster.bed.kubectl(&["-n", "default", "get", "configmaps", "-o", "name"]).await
}

/// Starts a command that goes on while the API server is away.
fn start(admin: &PluginUser<'_>, line: &str) -> Result<Child> {
    let words: Vec<&str> = std::iter::once("lifeboat").chain(line.split_whitespace()).collect();
    Ok(admin.command(&words).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?)
}

async fn a_restore_is_planned_approved_and_watched(cluster: &mut TestCluster, backup: &str) -> Result<()> {
    cluster.bed.kubectl(&["-n", "default", "create", "configmap", "unwanted"]).await?;
    let kubeconfig = cluster.bed.kubeconfig().to_owned();
    let watching = {
        let admin = PluginUser::new(cluster, &kubeconfig)?;
        // One that is called off, and leaves the way free.
        admin.lifeboat(&format!("restore plan not-yet --from-backup {backup}"), 0, &["To start exactly this"]).await?;
        admin.lifeboat("restore cancel not-yet", 0, &["to be called off"]).await?;
        admin.lifeboat("restore watch not-yet", 1, &["not-yet"]).await?;
        admin.lifeboat("restore cancel not-yet", 1, &["over already"]).await?;
        let line = "restore plan back --from-schedule nightly";
        admin.lifeboat(line, 0, &["configmaps", "To start exactly this"]).await?;
        let plan = admin.lifeboat("restore plan back -o json", 0, &[]).await?.json()?;
        let code = plan.pointer("/status/plan/approvalCode").and_then(Value::as_str).context("no code")?;
        admin.lifeboat("restore approve back", 2, &["--code"]).await?;
        admin.lifeboat("restore approve back --code 0000-0000", 1, &["not the one that you have read"]).await?;
        admin.lifeboat(&format!("restore approve back --code {code}"), 0, &["is approved"]).await?;
        start(&admin, "restore watch back")?
    };
    let mut watching = Box::pin(watching.wait_with_output());
    let ended = loop {
        tokio::select! {
            ended = &mut watching => break ended?,
            // As a kubelet does.
            () = tokio::time::sleep(Duration::from_millis(500)) => cluster.restart_ended().await?,
        }
    };
    let said = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    println!("{}{}", said(&ended.stderr), said(&ended.stdout));
    ensure!(ended.status.success() && said(&ended.stdout).contains("etcd was restored"), "{}", cluster.log_tails());
    ensure!(!config_maps(cluster).await?.contains("unwanted"), "it is still there");
    Ok(())
}

#[tokio::test]
async fn people_use_lifeboat_from_their_laptops() -> Result<()> {
    let bed = TestbedOptions { api_servers: 3, ..TestbedOptions::default() };
    let mut cluster =
        TestCluster::start(ClusterSetup { restores: true, bed, ..ClusterSetup::named("cases-plugin") }).await?;
    let kubeconfig = cluster.bed.kubeconfig().to_owned();
    let admin = PluginUser::new(&cluster, &kubeconfig)?;
    let backup = an_administrator_backs_up_and_keeps(&cluster, &admin).await?;
    kubectl_completes_names(&admin).await?;
    a_missing_right_is_named(&cluster, &backup).await?;
    a_report_holds_no_secret(&cluster, &admin).await?;
    a_deleted_namespace_comes_back(&cluster, &admin, &backup).await?;
    a_restore_is_planned_approved_and_watched(&mut cluster, &backup).await?;
    cluster.shutdown().await
}
