//! `kubectl lifeboat` as people type it: with an administrator's permissions, with read-only ones, and with none.

use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::cluster::{ClusterSetup, NAMESPACE, TestCluster, is_condition};
use lifeboat_e2e::manifests::{S3Objects, backup, schedule};
use lifeboat_e2e::plugin_user::PluginUser;
use lifeboat_e2e::requests::reason;
use lifeboat_e2e::shared::SharedCluster::{Exclusive, Plain};
use lifeboat_e2e::steps::{
    LIMIT, assert_message, ensure_names, file_names, line_naming, message, policy_message, text,
};
use lifeboat_e2e::stock_tools::run;
use lifeboat_e2e::wait::eventually;
use serde_json::{Value, json};

fn admin(cluster: &TestCluster) -> Result<PluginUser<'_>> {
    PluginUser::new(cluster, cluster.bed.kubeconfig())
}

/// A location and a schedule, both called `name`.
async fn create_schedule(cluster: &TestCluster, name: &str) -> Result<()> {
    cluster.create_location(name).await?;
    cluster.apply(&schedule(name, "@yearly", name)).await?;
    cluster.wait_true("etcdbs", name, "Ready").await.map(drop)
}

/// Runs a schedule, and returns the name of the backup.
async fn back_up(cluster: &TestCluster, schedule: &str, value: &str) -> Result<String> {
    Ok(text(&cluster.run_now(schedule, value).await?, "/metadata/name").to_owned())
}

/// The checks of an area in the JSON of `status` or `doctor`.
fn checks<'h>(health: &'h Value, area: &str, verdict: &str) -> Vec<&'h Value> {
    let all = health["checks"].as_array().into_iter().flatten();
    all.filter(|check| check["area"] == area && check["verdict"] == verdict).collect()
}

#[tokio::test]
async fn status_fails_without_a_schedule_and_a_location() -> Result<()> {
    let cluster = Exclusive.attach("empty").await?;
    let admin = admin(&cluster)?;
    let screen = admin.lifeboat("status", 1, &[]).await?.out;
    let health = admin.lifeboat("status -o json", 1, &[]).await?.json()?;
    ensure!(health["isWell"] == false, "{health:#}");
    for area in ["schedules", "stores"] {
        let [check] = checks(&health, area, "notWell")[..] else { anyhow::bail!("{area}: {health:#}") };
        ensure_names(&screen, &[text(check, "/finding")])?;
        assert_message(&format!("plugin_status_without_{area}"), text(check, "/finding"));
    }
    cluster.shutdown().await
}

#[tokio::test]
async fn after_a_backup_status_list_and_doctor_report_a_healthy_installation() -> Result<()> {
    let name = "healthy";
    let cluster = Exclusive.attach(name).await?;
    let admin = admin(&cluster)?;
    create_schedule(&cluster, name).await?;
    let said = admin.lifeboat("backup --wait", 0, &["Content"]).await?;
    let [done] = &cluster.complete_runs(name).await?[..] else { anyhow::bail!("it did not wait: {said:?}") };
    let backup = text(done, "/metadata/name");
    let listed = admin.lifeboat("list healthy -o json", 0, &[]).await?.json()?;
    ensure!(listed["kind"] == "List" && listed["items"].as_array().map(Vec::len) == Some(1), "{listed:#}");
    ensure!(text(&listed, "/items/0/metadata/name") == backup, "{listed:#}");
    admin.lifeboat("list", 0, &[backup]).await?;
    admin.lifeboat("status", 0, &["SCHEDULE", "LOCATION", name]).await?;
    let health = admin.lifeboat("status -o json", 0, &[]).await?.json()?;
    ensure!(health["isWell"] == true && health["namespace"] == cluster.namespace.as_str(), "{health:#}");
    let health = admin.lifeboat("doctor -o json", 0, &[]).await?.json()?;
    ensure!(checks(&health, "rights", "notice").is_empty(), "{health:#}");
    let screen = admin.lifeboat("doctor", 0, &[]).await?.out;
    for area in ["rights", "operator"] {
        let check = *checks(&health, area, "well").first().with_context(|| format!("{area}: {health:#}"))?;
        ensure_names(&screen, &[text(check, "/finding")])?;
    }
    cluster.shutdown().await
}

#[tokio::test]
async fn pin_and_unpin_return_when_they_have_taken_effect() -> Result<()> {
    let name = "pluginpin";
    let cluster = Plain.attach(name).await?;
    let admin = admin(&cluster)?;
    cluster.create_location(name).await?;
    cluster.back_up(name, name).await?;
    admin.lifeboat("pin pluginpin --reason audit", 0, &[name]).await?;
    let pinned = cluster.object("etcdb", name).await?;
    ensure!(is_condition(&pinned, "Pinned", "True") && message(&pinned, "Pinned") == "audit", "{pinned:#}");
    ensure_names(line_naming(&admin.lifeboat("list", 0, &[]).await?.out, name)?, &["audit"])?;
    admin.lifeboat("unpin pluginpin", 0, &[name]).await?;
    let unpinned = cluster.object("etcdb", name).await?;
    ensure!(!is_condition(&unpinned, "Pinned", "True"), "{unpinned:#}");
    cluster.shutdown().await
}

#[tokio::test]
async fn with_several_schedules_backup_needs_the_name_of_one() -> Result<()> {
    let cluster = Exclusive.attach("several").await?;
    let admin = admin(&cluster)?;
    create_schedule(&cluster, "several").await?;
    cluster.apply(&schedule("several-2", "@yearly", "several")).await?;
    admin.lifeboat("backup", 2, &["several, several-2"]).await?;
    assert_message("plugin_unknown_schedule", &admin.lifeboat("backup monthly", 1, &[]).await?.err);
    admin.lifeboat("backup several-2", 0, &[]).await?;
    cluster.wait_runs("several-2", 1).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn kubectl_completes_commands_and_names() -> Result<()> {
    let name = "completed";
    let cluster = Plain.attach(name).await?;
    cluster.apply(&schedule(name, "@yearly", "nowhere")).await?;
    for (typed, expected) in [
        (&["schedule", "run", ""][..], name),
        (&["backup", ""], "describe"),
        (&["restore", ""], "approve"),
        (&["st"], "status"),
    ] {
        admin(&cluster)?.kubectl(&[&["__complete", "lifeboat"], typed].concat()).await?.ended(0, &[expected, ":4"])?;
    }
    cluster.shutdown().await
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
#[tokio::test]
async fn a_report_holds_no_secret_and_overwrites_no_file() -> Result<()> {
    let cluster = Exclusive.attach("report").await?;
    let admin = admin(&cluster)?;
    create_schedule(&cluster, "report").await?;
    back_up(&cluster, "report", "1").await?;
    let (access_key, secret_key) = ("misplaced-access-key", "misplaced-secret-key");
    let leaky = S3Objects { access_key, secret_key, ..cluster.s3_objects("report-leaky", "leaky") };
    cluster.apply(&leaky.all()).await?;
    cluster.wait_until("etcdbl", leaky.name, |location| is_condition(location, "Ready", "False")).await?;
    let endpoint = leaky.endpoint.replace("https://", &format!("https://jo:{secret_key}@"));
    let spelled = json!({"metadata": {"annotations": {"example.org/note": secret_key}},
        "spec": {"s3": {"endpoint": endpoint}}});
    cluster.patch("etcdbl", leaky.name, &spelled).await?;
    admin.lifeboat("report --file report.tar.gz", 0, &["report.tar.gz"]).await?;
    assert_message("plugin_report_exists", &admin.lifeboat("report --file report.tar.gz", 1, &[]).await?.err);
    let file = cluster.bed.dir().join("report.tar.gz");
    let all = run("tar", &["--extract", "--to-stdout", "--gzip", "--file", &file.to_string_lossy()]).await?;
    // The last is a heading of the doctor screen.
    for kept in ["kind: EtcdBackupSchedule", "example.org/note", "kind: EtcdMember", "\nLocations\n"] {
        ensure!(all.contains(kept), "{kept} is missing");
    }
    let secrets = secrets(&cluster).await?;
    ensure!(secrets.iter().any(|secret| secret == secret_key) && secrets.len() > 6, "{}", secrets.len());
    for secret in &secrets {
        let place = all.find(secret.as_str()).map(|at| &all[at.saturating_sub(200)..at + secret.len()]);
        ensure!(place.is_none(), "{place:?}");
    }
    cluster.shutdown().await
}

#[tokio::test]
async fn every_command_names_the_permission_that_is_missing() -> Result<()> {
    let cluster = Plain.attach("nobody").await?;
    let nobody = PluginUser::account(&cluster, "nobody", None).await?;
    let namespace = &cluster.namespace;
    for (line, permission) in [
        ("status", "list etcdbackupschedules"),
        ("doctor", "list etcdmembers"),
        ("backup nightly --wait", "get etcdbackupschedules"),
        ("backup", "list etcdbackupschedules"),
        ("list", "list etcdbackups"),
        ("backup list", "list etcdbackups"),
        ("backup delete b --yes", "get etcdbackups"),
        ("schedule list", "list etcdbackupschedules"),
        ("restore list", "list etcdrestores"),
        ("pin b --reason r", "patch etcdbackups"),
        ("unpin b", "patch etcdbackups"),
        ("restore plan --from-backup b", "create etcdrestores"),
        ("restore plan r", "get etcdrestores"),
        ("restore approve r", "get etcdrestores"),
        ("restore watch", "list etcdrestores"),
        ("restore cancel r", "get etcdrestores"),
        ("report", "list etcdbackups"),
    ] {
        let permission = format!("{permission}.etcd.lifeboat.dev");
        let said = nobody.lifeboat(&format!("-n {namespace} {line}"), 1, &[]).await?;
        let both = said.out + &said.err;
        ensure!(both.lines().any(|line| line.contains(&permission) && line.contains(namespace)), "{line}: {both}");
    }
    let in_namespace = nobody.lifeboat(&format!("-n {namespace} list"), 1, &[]).await?;
    assert_message("plugin_missing_permission", &in_namespace.err);
    assert_message("plugin_cannot_find_namespace", &nobody.lifeboat("list", 1, &[]).await?.err);
    Ok(())
}

#[tokio::test]
async fn a_viewer_sees_the_status_and_learns_which_role_could_do_more() -> Result<()> {
    let name = "viewer";
    let cluster = Exclusive.attach(name).await?;
    create_schedule(&cluster, name).await?;
    let backup = back_up(&cluster, name, "1").await?;
    let viewer = PluginUser::account(&cluster, name, Some("lifeboat-view")).await?;
    let here = format!("-n {}", cluster.namespace);
    ensure!(viewer.lifeboat(&format!("{here} status -o json"), 0, &[]).await?.json()?["isWell"] == true);
    let health = viewer.lifeboat(&format!("{here} doctor -o json"), 0, &[]).await?.json()?;
    let is_about_backups = |check: &&Value| {
        text(check, "/finding").contains("patch etcdbackupschedules")
            && text(check, "/cure").contains("--clusterrole=lifeboat-daily")
    };
    ensure!(checks(&health, "rights", "notice").iter().any(is_about_backups), "{health:#}");
    for line in [format!("{here} backup {name}"), format!("{here} pin {backup} --reason r")] {
        viewer.lifeboat(&line, 1, &["patch etcdbackup", "lifeboat-daily"]).await?;
    }
    cluster.shutdown().await
}

async fn create_namespace_with_secret(cluster: &TestCluster, name: &str) -> Result<()> {
    cluster.bed.kubectl(&["create", "namespace", name]).await?;
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "payment", "namespace": name},
        "stringData": {"key": "secret"}});
    cluster.apply(&secret).await.map(drop)
}

/// How the Secret has changed, by the JSON of `diff`.
async fn change_of_secret(admin: &PluginUser<'_>, arguments: &str) -> Result<Value> {
    let differences = admin.lifeboat(&format!("diff {arguments} -o json"), 0, &[]).await?.json()?;
    let is_secret = |entry: &&Value| entry["kind"] == "Secret" && entry["name"] == "payment";
    Ok(differences.as_array().into_iter().flatten().find(is_secret).context(differences.to_string())?["change"].clone())
}

#[tokio::test]
async fn diff_compares_two_backups() -> Result<()> {
    let name = "twobackups";
    let cluster = Exclusive.attach(name).await?;
    create_schedule(&cluster, name).await?;
    let before = back_up(&cluster, name, "before").await?;
    create_namespace_with_secret(&cluster, name).await?;
    let after = back_up(&cluster, name, "after").await?;
    ensure!(change_of_secret(&admin(&cluster)?, &format!("{before} {after} -n {name}")).await? == "Added");
    cluster.shutdown().await
}

/// Nobody logs in to a node: an agent opens the backup.
#[tokio::test]
async fn a_deleted_namespace_is_recovered() -> Result<()> {
    let name = "deleted";
    let cluster = Exclusive.attach(name).await?;
    let admin = admin(&cluster)?;
    create_namespace_with_secret(&cluster, name).await?;
    create_schedule(&cluster, name).await?;
    let backup = back_up(&cluster, name, "1").await?;
    cluster.bed.kubectl(&["delete", "namespace", name]).await?;
    ensure!(change_of_secret(&admin, &format!("{backup} -n {name}")).await? == "Deleted");
    let recover = format!("recover {backup} -n {name}");
    let plan = admin.lifeboat(&recover, 0, &["--yes"]).await?;
    assert_message("recover_plans_to_create", line_naming(&plan.out, "Secret deleted/payment")?);
    cluster.wait_true("etcdb", &backup, "Pinned").await?;
    let read = ["-n", name, "get", "secret", "payment", "--ignore-not-found", "-o", "jsonpath={.data.key}"];
    ensure!(cluster.bed.kubectl(&read).await?.is_empty(), "the plan changed something");
    admin.lifeboat(&format!("{recover} --approve"), 0, &[]).await?;
    ensure!(cluster.bed.kubectl(&read).await? == "c2VjcmV0");
    let again = admin.lifeboat(&format!("{recover} -o json"), 0, &[]).await?.json()?;
    ensure!(again["items"] == json!([]), "{again:#}");
    cluster.shutdown().await
}

#[tokio::test]
async fn recover_and_open_need_a_backup_that_exists() -> Result<()> {
    let cluster = Exclusive.attach("nobackup").await?;
    let admin = admin(&cluster)?;
    assert_message("recover_without_backup", &admin.lifeboat("recover cm/a", 2, &[]).await?.err);
    admin.lifeboat("open nothing", 1, &["EtcdBackup nothing"]).await?;
    Ok(())
}

fn account(cluster: &TestCluster, name: &str) -> String {
    format!("system:serviceaccount:{}:{name}", cluster.namespace)
}

/// Expects that an admission policy refuses a user's annotation of a backup.
async fn annotation_is_denied(user: &PluginUser<'_>, backup: &str, annotation: &str, snapshot: &str) -> Result<()> {
    let said = user.kubectl(&["-n", NAMESPACE, "annotate", "etcdb", backup, annotation]).await?;
    assert_message(snapshot, policy_message(&said.ended(1, &[])?.err)?);
    Ok(())
}

fn permit(cluster: &TestCluster, user: &str) -> String {
    format!("etcd.lifeboat.dev/open={} 2026-11-24T12:00:00Z {}", "0".repeat(64), account(cluster, user))
}

#[tokio::test]
async fn an_editor_cannot_open_a_backup() -> Result<()> {
    let name = "editor";
    let cluster = Exclusive.attach(name).await?;
    cluster.create_location(name).await?;
    cluster.back_up(name, name).await?;
    let editor = PluginUser::account(&cluster, name, Some("lifeboat-edit")).await?;
    let missing = ["open etcdbackups.etcd.lifeboat.dev", "lifeboat-backup-opener"];
    editor.lifeboat(&format!("-n {} open {name}", cluster.namespace), 1, &missing).await?;
    annotation_is_denied(&editor, name, &permit(&cluster, name), "denied_permit_without_verb").await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn an_opener_cannot_act_for_others_or_delete_an_archive() -> Result<()> {
    let name = "opener";
    let cluster = Plain.attach(name).await?;
    cluster.apply(&backup(name, "nowhere")).await?;
    let opener = PluginUser::account(&cluster, name, Some("lifeboat-backup-opener")).await?;
    annotation_is_denied(&opener, name, &permit(&cluster, "other"), "denied_permit_of_other_user").await?;
    annotation_is_denied(&opener, name, "etcd.lifeboat.dev/delete-archive=x", "denied_deletion_by_opener").await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn an_opened_backup_is_readable_is_reported_and_closes_with_its_command() -> Result<()> {
    let name = "reader";
    let cluster = Exclusive.attach(name).await?;
    create_namespace_with_secret(&cluster, name).await?;
    cluster.create_location(name).await?;
    cluster.back_up(name, name).await?;
    let opener = PluginUser::account(&cluster, name, Some("lifeboat-backup-opener")).await?;
    let (mut open, kubeconfig) = opener.open(&["-n", &cluster.namespace, name, "--for", "5m"]).await?;
    let read = ["--kubeconfig", &kubeconfig, "-n", name, "get", "secret", "payment", "-o", "jsonpath={.data.key}"];
    opener.kubectl(&read).await?.ended(0, &["c2VjcmV0"])?;
    cluster.wait_event("BackupOpened", &[&account(&cluster, name)]).await?;
    // As when a laptop is closed.
    open.kill().await?;
    let opened = cluster.bed.nodes()[0].path("/var/lib/lifeboat/opened");
    eventually("nothing to be left", LIMIT, async || anyhow::Ok(file_names(&opened).is_empty().then_some(()))).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_planned_restore_is_cancelled_and_does_not_block_the_next() -> Result<()> {
    let name = "cancelled";
    let cluster = Exclusive.attach(name).await?;
    let admin = admin(&cluster)?;
    cluster.create_location(name).await?;
    cluster.back_up(name, name).await?;
    admin.lifeboat("restore plan cancelled --from-backup cancelled", 0, &["restore approve cancelled"]).await?;
    admin.lifeboat("restore cancel cancelled", 0, &[name]).await?;
    ensure!(cluster.object("etcdr", name).await?["spec"]["cancel"] == true);
    admin.lifeboat("restore watch cancelled", 1, &[name]).await?;
    assert_message("plugin_cancel_finished_restore", &admin.lifeboat("restore cancel cancelled", 1, &[]).await?.err);
    admin.lifeboat("restore plan cancelled-2 --from-backup cancelled", 0, &["restore approve cancelled-2"]).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_restore_is_not_approved_without_the_code_of_its_plan() -> Result<()> {
    let name = "wrongcode";
    let cluster = Exclusive.attach(name).await?;
    let admin = admin(&cluster)?;
    cluster.create_location(name).await?;
    cluster.back_up(name, name).await?;
    admin.lifeboat("restore plan wrongcode --from-backup wrongcode", 0, &[]).await?;
    admin.lifeboat("restore approve wrongcode", 2, &["--code"]).await?;
    let refused = admin.lifeboat("restore approve wrongcode --code 0000-0000", 1, &[]).await?;
    assert_message("plugin_wrong_approval_code", &refused.err);
    ensure!(text(&cluster.object("etcdr", name).await?, "/spec/approval").is_empty());
    cluster.shutdown().await
}

#[tokio::test]
async fn a_restore_is_planned_approved_and_watched() -> Result<()> {
    let mut cluster = TestCluster::start(ClusterSetup::restorable("plugin-restore", 1)).await?;
    create_schedule(&cluster, "nightly").await?;
    back_up(&cluster, "nightly", "1").await?;
    cluster.create_marker("unwanted").await?;
    let watch = {
        let admin = admin(&cluster)?;
        admin.lifeboat("restore plan back --from-schedule nightly", 0, &["configmaps", "restore approve back"]).await?;
        let plan = admin.lifeboat("restore plan back -o json", 0, &[]).await?.json()?;
        let code = text(&plan, "/status/plan/approvalCode");
        admin.lifeboat(&format!("restore approve back --code {code}"), 0, &[]).await?;
        admin.command(&["lifeboat", "restore", "watch", "back"]).stdout(Stdio::piped()).spawn()?
    };
    let mut watch = Box::pin(watch.wait_with_output());
    let ended = loop {
        tokio::select! {
            ended = &mut watch => break ended?,
            // As a kubelet does.
            () = tokio::time::sleep(Duration::from_millis(500)) => cluster.restart_ended().await?,
        }
    };
    let said = String::from_utf8_lossy(&ended.stdout);
    ensure!(ended.status.success(), "{said}\n{}", cluster.log_tails());
    let restored = cluster.object("etcdr", "back").await?;
    ensure!(reason(&restored, "Ready") == "Restored", "{restored:#}");
    ensure_names(&said, &[text(&restored, "/status/backupId")])?;
    ensure!(cluster.markers().await?.is_empty(), "the later object is still there");
    cluster.shutdown().await
}
