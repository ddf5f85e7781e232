//! Lifeboat's own settings: listed in the plan, reverted by the restore, and re-applied with one command.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::cluster::{TestCluster, condition, is_condition};
use lifeboat_e2e::manifests::{S3Objects, schedule};
use lifeboat_e2e::masters::BUMP;
use lifeboat_e2e::plugin_user::{PluginUser, register_agents};
use lifeboat_e2e::requests::{approve, restore};
use lifeboat_e2e::stock_tools::run;
use lifeboat_e2e::wait::eventually;
use lifeboat_e2e::wording::assert_wording;
use serde_json::{Value, json};

use super::{LIMIT, back_up, create_bucket, encrypt_at_rest, findings, shell, start_cluster};

const OLD_KEY: &str = "the-revoked-key";
const NEW_KEY: &str = "the-working-key";

async fn new_recipient() -> Result<String> {
    let key = run("age-keygen", &[]).await?;
    key.split_whitespace().find(|word| word.starts_with("age1")).map(str::to_owned).context("no recipient")
}

/// A second location, in the same store.
fn offsite(cluster: &TestCluster, prefix: &str, secret_key: &str, recipient: &str) -> Value {
    let mut objects = S3Objects { secret_key, ..cluster.s3_objects("offsite", prefix) }.all();
    objects["items"][2]["spec"]["encryption"] = json!({"recipients": [recipient]});
    objects
}

/// Takes the backup `old`, and then changes every kind of setting. Returns the old and the new recipient.
async fn back_up_and_change_settings(cluster: &mut TestCluster) -> Result<[String; 2]> {
    let recipients = [new_recipient().await?, new_recipient().await?];
    create_bucket(cluster).await?;
    cluster.apply(&offsite(cluster, "old-place", OLD_KEY, &recipients[0])).await?;
    cluster.apply(&cluster.s3_objects("retired", "retired").all()).await?;
    let mut yearly = schedule("yearly", "0 0 1 7 *", "bucket");
    yearly["spec"]["retention"] = json!({"keepLast": 1, "maxAgeDays": 30});
    cluster.apply(&yearly).await?;
    cluster.apply(&schedule("retired", "0 0 1 7 *", "retired")).await?;
    back_up(cluster, "old", "bucket").await?;

    cluster.apply(&offsite(cluster, "new-place", NEW_KEY, &recipients[1])).await?;
    yearly["spec"]["retention"] = json!({"keepLast": 100});
    yearly["spec"]["schedule"] = json!("0 0 2 7 *");
    yearly["spec"]["suspend"] = json!(true);
    cluster.apply(&yearly).await?;
    cluster.kubectl(&["delete", "etcdbs/retired", "etcdbl/retired"]).await?;
    cluster.apply(&cluster.s3_objects("added", "added").all()).await?;
    cluster.apply(&schedule("added", "0 0 1 7 *", "added")).await?;
    Ok(recipients)
}

async fn read_settings(cluster: &TestCluster) -> Result<BTreeMap<String, Value>> {
    let mut settings = BTreeMap::new();
    for (resource, field) in [("etcdbs", "spec"), ("etcdbl", "spec"), ("secrets", "data"), ("configmaps", "data")] {
        let list: Value = serde_json::from_str(&cluster.kubectl(&["get", resource, "-o", "json"]).await?)?;
        for object in list["items"].as_array().context("no items")? {
            settings.insert(format!("{resource}/{}", object["metadata"]["name"]), object[field].clone());
        }
    }
    Ok(settings)
}

/// Restores the backup `old` as the EtcdRestore `back`, and returns that.
async fn restore_old(cluster: &mut TestCluster) -> Result<Value> {
    cluster.apply(&restore("back", &json!({"backupRef": {"name": "old"}}))).await?;
    let is_planned = |restore: &Value| is_condition(restore, "PlanReady", "True");
    let planned = cluster.wait_for_while_restarting("etcdr", "back", LIMIT, is_planned).await?;
    approve(cluster, "back", planned["status"]["plan"]["approvalCode"].as_str().context("no code")?).await?;
    cluster.wait_for_while_restarting("etcdr", "back", LIMIT, |restore| is_condition(restore, "Complete", "True")).await
}

#[tokio::test]
async fn both_plans_list_every_reverted_setting_and_no_key() -> Result<()> {
    let mut cluster = start_cluster("plan-settings", 1).await?;
    let [old, new] = back_up_and_change_settings(&mut cluster).await?;
    let admin = PluginUser::new(&cluster, cluster.bed.kubeconfig())?;
    let screen = admin.lifeboat("restore plan back --from-backup old", 0, &[]).await?.out;
    let listed = screen.split("\n\n").find(|part| part.contains("- Secret/added")).context("no settings")?;
    assert_wording("plan_settings", &listed.replace(&old, "age1old").replace(&new, "age1new"));
    let object = cluster.get("etcdr", "back").await?.context("no restore")?;
    let plan = &object["status"]["plan"];
    let warnings = findings(&plan["warnings"], "SettingsReverted");
    ensure!(warnings.len() == 1 && warnings[0].contains("kubectl lifeboat restore reapply back"), "{plan:#}");
    let secret = cluster.kubectl(&["get", "secret", "offsite", "-o", "jsonpath={.data.AWS_SECRET_ACCESS_KEY}"]).await?;
    for key in [OLD_KEY, NEW_KEY, secret.trim()] {
        ensure!(!object.to_string().contains(key), "{object:#}");
    }

    let start = "lifeboat restore start --latest --location /var/lib/lifeboat/locations/bucket/location.yaml -o json";
    let on_node = shell(&cluster.bed.nodes()[0], start).await?.done()?.json()?;
    ensure!(on_node["revertedSettings"] == plan["revertedSettings"], "{on_node:#}");
    cluster.shutdown().await
}

#[tokio::test]
async fn one_command_reapplies_the_settings_after_a_restore() -> Result<()> {
    let mut cluster = start_cluster("plan-reapply", 1).await?;
    encrypt_at_rest(&cluster.bed).await?;
    cluster.kubectl(&["create", "serviceaccount", "default"]).await?;
    let _kubelets = register_agents(&cluster).await?;
    back_up_and_change_settings(&mut cluster).await?;
    let before = read_settings(&cluster).await?;
    let restored = restore_old(&mut cluster).await?;
    let outcome = condition(&restored, "Complete").context("no outcome")?["message"].to_string();
    ensure!(outcome.contains("kubectl lifeboat restore reapply back"), "{outcome}");
    let reverted = read_settings(&cluster).await?;
    ensure!(reverted != before);

    let viewer = PluginUser::account(&cluster, "viewer", Some("lifeboat-view")).await?;
    viewer.lifeboat(&format!("restore reapply back -n {}", cluster.namespace), 1, &["get secrets"]).await?;
    let admin = PluginUser::new(&cluster, cluster.bed.kubeconfig())?;
    let dry_run = admin.lifeboat("restore reapply back --dry-run", 0, &[]).await?.out;
    let on_node = "lifeboat restore reapply --kubeconfig /etc/kubernetes/super-admin.conf";
    let node = &cluster.bed.nodes()[0];
    ensure!(shell(node, &format!("{on_node} --dry-run")).await?.done()?.out == dry_run);
    ensure!(read_settings(&cluster).await? == reverted, "a dry run changed something");

    admin.lifeboat("restore reapply back", 0, &[]).await?;
    eventually("the earlier settings", LIMIT, async || {
        let now = read_settings(&cluster).await?;
        ensure!(now == before, "{now:#?}");
        anyhow::Ok(Some(()))
    })
    .await?;
    cluster.apply(&schedule("created-afterwards", "0 0 1 7 *", "bucket")).await?;
    assert_wording("reapply_nothing_to_do", &shell(node, on_node).await?.done()?.out);
    ensure!(cluster.get("etcdbs", "created-afterwards").await?.is_some());

    let id = restored["status"]["restoreId"].as_str().context("no ID")?;
    let cleanup = format!("lifeboat restore cleanup --restore {id}");
    eventually("the cleanup", LIMIT, async || shell(node, &cleanup).await?.done().map(Some)).await?;
    admin.lifeboat("restore reapply back", 1, &[id, "restore cleanup", "kubectl lifeboat recover"]).await?;
    cluster.shutdown().await
}

/// After an undo, `restore reapply` would write the settings that the undone restore had brought back.
#[tokio::test]
async fn the_plan_of_an_undo_on_a_node_does_not_suggest_reapply() -> Result<()> {
    let mut cluster = start_cluster("plan-undo", 1).await?;
    back_up_and_change_settings(&mut cluster).await?;
    restore_old(&mut cluster).await?;
    let undo =
        "lifeboat restore undo --latest --location /var/lib/lifeboat/locations/bucket/location.yaml --dry-run -o json";
    let node = &cluster.bed.nodes()[0];
    let plan = eventually("the plan", LIMIT, async || shell(node, undo).await?.done()?.json().map(Some)).await?;
    ensure!(plan["revertedSettings"].as_array().is_some_and(|settings| !settings.is_empty()), "{plan:#}");
    ensure!(findings(&plan["warnings"], "SettingsReverted").is_empty(), "{plan:#}");
    cluster.shutdown().await
}

#[tokio::test]
async fn a_plan_after_a_restore_counts_revisions_without_the_bump() -> Result<()> {
    let mut cluster = start_cluster("plan-bump", 1).await?;
    create_bucket(&mut cluster).await?;
    back_up(&mut cluster, "old", "bucket").await?;
    let backup_id = restore_old(&mut cluster).await?["status"]["backupId"].clone();
    let from = json!({"archive": {"locationRef": {"name": "bucket"}, "backupId": backup_id}});
    cluster.apply(&restore("again", &from)).await?;
    let is_planned = |restore: &Value| is_condition(restore, "PlanReady", "True");
    let again = cluster.wait_for_while_restarting("etcdr", "again", LIMIT, is_planned).await?;
    let revisions = again["status"]["plan"]["dataLoss"]["revisions"].as_i64().context("no count")?;
    let current = again["status"]["execution"]["result"]["plan"]["revision"].as_i64().context("no revision")?;
    ensure!(current > BUMP && (1..10_000).contains(&revisions), "{again:#}");
    let message = condition(&again, "Ready").context("no condition")?["message"].to_string();
    ensure!(message.contains(&format!(" {revisions} ")), "{message}");
    cluster.shutdown().await
}
