//! A restore reverts Lifeboat's own objects, but not what they protect: backups, store keys and encryption.

mod scenario;

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::cluster::{condition, is_condition};
use lifeboat_e2e::plugin_user::PluginUser;
use lifeboat_e2e::requests::restore;
use lifeboat_e2e::wait::eventually;
use serde_json::{Value, json};

use self::scenario::{LOCATION, SCHEDULE, Scenario, TIMEOUT, name_of};

#[tokio::test]
async fn a_restore_does_not_delete_what_raised_retention_keeps() -> Result<()> {
    let mut scenario = Scenario::start("raised").await?;
    let mut backups = vec![scenario.run_schedule().await?];
    scenario.keep_last(100).await?;
    for _ in 0..3 {
        backups.push(scenario.run_schedule().await?);
    }

    scenario.restore(&backups[0]).await?;
    let hold = scenario.wait_for_hold().await?;
    backups.push(scenario.run_schedule().await?);
    scenario.wait_until_spared(&backups[1]).await?;
    ensure!(scenario.stored(&backups) == backups.len(), "a backup was deleted");
    let events = scenario.cluster.kubectl(&["get", "events", "--field-selector=reason=HeldAfterRestore"]).await?;
    ensure!(events.contains("Warning") && events.contains(&hold), "{events}");
    let user = PluginUser::new(&scenario.cluster, scenario.cluster.bed.kubeconfig())?;
    let status =
        user.kubectl(&["lifeboat", "status", "-n", &scenario.cluster.namespace, "-o", "json"]).await?.json()?;
    let checks = status["checks"].as_array().context("no checks")?;
    let check = checks.iter().find(|check| check["cure"].to_string().contains(&hold)).context("no hold in status")?;
    let shown = format!("{}\n{}\n{}", check["verdict"], check["finding"], check["cure"]).replace(&hold, "ID");
    insta::assert_snapshot!("hold_in_status", shown);

    scenario.accept(&hold).await?;
    scenario.wait_until_deleted(&backups[1]).await?;
    scenario.cluster.shutdown().await
}

#[tokio::test]
async fn a_restore_with_stock_etcdutl_is_held_until_retention_is_raised_again() -> Result<()> {
    let mut scenario = Scenario::start("stock").await?;
    let mut backups = vec![scenario.run_schedule().await?];
    scenario.save_snapshot().await?;
    scenario.keep_last(100).await?;
    for _ in 0..2 {
        backups.push(scenario.run_schedule().await?);
    }

    scenario.stop_lifeboat().await?;
    scenario.restore_with_etcdutl(&[]).await?;
    // Unrelated edits take the generation past the recorded one before any agent runs.
    for seconds in 1..4 {
        scenario.patch("etcdbs", SCHEDULE, json!({"jitterSeconds": seconds})).await?;
    }
    scenario.start_lifeboat().await?;
    scenario.wait_for_hold().await?;
    scenario.wait_until_spared(&backups[1]).await?;

    scenario.keep_last(100).await?;
    scenario.wait_for_end_of_hold().await?;
    ensure!(scenario.stored(&backups) == backups.len(), "a backup was deleted");
    scenario.keep_last(1).await?;
    scenario.wait_until_deleted(&backups[1]).await?;
    scenario.cluster.shutdown().await
}

#[tokio::test]
async fn a_deleted_schedule_that_comes_back_with_a_revision_bump_deletes_nothing() -> Result<()> {
    let mut scenario = Scenario::start("deleted").await?;
    scenario.keep_last(2).await?;
    let mut backups = vec![scenario.run_schedule().await?, scenario.run_schedule().await?];
    scenario.save_snapshot().await?;
    scenario.cluster.kubectl(&["delete", "etcdbs", SCHEDULE]).await?;
    scenario.back_up("after-deletion").await?;

    scenario.restore_with_etcdutl(&["--bump-revision=1000000000", "--mark-compacted"]).await?;
    scenario.wait_for_hold().await?;
    backups.push(scenario.run_schedule().await?);
    scenario.wait_until_spared(&backups[0]).await?;
    ensure!(scenario.stored(&backups) == backups.len(), "a backup was deleted");
    scenario.cluster.shutdown().await
}

#[tokio::test]
async fn a_hold_survives_a_second_restore_and_is_not_ended_by_a_restored_annotation() -> Result<()> {
    let mut scenario = Scenario::start("twice").await?;
    let first = scenario.back_up("first").await?;
    scenario.keep_last(100).await?;
    scenario.run_schedule().await?;
    scenario.restore(&first).await?;
    let accepted = scenario.wait_for_hold().await?;
    scenario.accept(&accepted).await?;
    let annotated = scenario.back_up("annotated").await?;
    scenario.keep_last(100).await?;
    let backups = [scenario.run_schedule().await?, scenario.run_schedule().await?];

    for _ in 0..2 {
        scenario.restore(&annotated).await?;
        ensure!(scenario.wait_for_hold().await? != accepted, "the ID of a hold was used again");
        scenario.wait_until_spared(&backups[0]).await?;
    }
    ensure!(scenario.stored(&backups) == backups.len(), "a backup was deleted");
    scenario.cluster.shutdown().await
}

#[tokio::test]
async fn restored_annotations_neither_delete_a_backup_nor_remove_a_later_pin() -> Result<()> {
    let mut scenario = Scenario::start("annotated").await?;
    let (withdrawn, pinned) = (scenario.back_up("withdrawn").await?, scenario.run_schedule().await?);
    let id = withdrawn["status"]["backupId"].as_str().context("no backupId")?;
    scenario.stop_lifeboat().await?;
    scenario.annotate("etcdb", "withdrawn", &format!("delete-archive={id}")).await?;
    scenario.annotate("etcdb", name_of(&pinned), "pin=").await?;
    scenario.save_snapshot().await?;
    scenario.annotate("etcdb", "withdrawn", "delete-archive-").await?;
    scenario.start_lifeboat().await?;
    scenario.annotate("etcdb", name_of(&pinned), "pin=audit").await?;
    scenario.wait_for("etcdb", name_of(&pinned), |backup| is_condition(backup, "Pinned", "True")).await?;
    scenario.run_schedule().await?;

    scenario.restore_with_etcdutl(&["--bump-revision=1000000000", "--mark-compacted"]).await?;
    let is_refused = |backup: &Value| backup["status"]["execution"]["result"]["error"]["reason"] == "RevertedByRestore";
    scenario.wait_for("etcdb", "withdrawn", is_refused).await?;
    scenario.wait_for("etcdb", name_of(&pinned), is_refused).await?;
    ensure!(scenario.cluster.place_of(&pinned).join("pin.json").exists(), "the pin was removed");
    ensure!(scenario.stored(&[withdrawn.clone(), pinned]) == 2, "a backup was deleted");

    scenario.annotate("etcdb", "withdrawn", "delete-archive-").await?;
    scenario.annotate("etcdb", "withdrawn", &format!("delete-archive={id}")).await?;
    scenario.wait_until_deleted(&withdrawn).await?;
    scenario.cluster.shutdown().await
}

#[tokio::test]
async fn a_removed_recipient_is_not_used_again_until_it_is_accepted() -> Result<()> {
    let mut scenario = Scenario::start("leaked").await?;
    let leaked = scenario.encrypt_to_new_key("leaked").await?;
    scenario.back_up("before-leak").await?;
    scenario.save_snapshot().await?;
    let replacement = scenario.encrypt_to_new_key("replacement").await?;
    scenario.back_up("after-leak").await?;

    scenario.restore_with_etcdutl(&["--bump-revision=1000000000", "--mark-compacted"]).await?;
    let held = scenario.back_up("held").await?;
    ensure!(held["status"]["encryption"] == replacement, "{held:#}");
    let hold = scenario.wait_for_hold().await?;
    scenario.accept(&hold).await?;
    let accepted = scenario.back_up("accepted").await?;
    ensure!(accepted["status"]["encryption"] == leaked, "{accepted:#}");
    scenario.cluster.shutdown().await
}

#[tokio::test]
async fn encryption_stays_on_after_a_restore_and_in_the_next_safety_backup() -> Result<()> {
    let mut scenario = Scenario::start("turned-on").await?;
    let unencrypted = scenario.back_up("unencrypted").await?;
    let encryption = scenario.encrypt_to_new_key("key").await?;
    scenario.back_up("encrypted").await?;

    scenario.restore(&unencrypted).await?;
    scenario.restore(&unencrypted).await?;
    scenario.wait_for("etcdr", "restore-2", |restore| restore["status"]["safetyBackup"]["encrypted"] == true).await?;
    scenario.back_up("held").await?;
    let mut recipients = scenario.recipients_of_archives()?;
    ensure!(recipients.remove(0).is_null(), "the first backup is not encrypted");
    ensure!(recipients == vec![encryption["recipients"].clone(); 4], "{recipients:?}");

    scenario.wait_for_hold().await?;
    scenario.patch("etcdbl", LOCATION, json!({"encryption": encryption})).await?;
    scenario.wait_for_end_of_hold().await?;
    scenario.cluster.shutdown().await
}

#[tokio::test]
async fn nodes_keep_the_store_keys_that_work() -> Result<()> {
    let mut scenario = Scenario::start("keys").await?;
    // The store has only one key, so the backup goes to another location while this one has a key that is refused.
    let working = scenario.cluster.s3_objects("rotated", "rotated").secret();
    let mut revoked = scenario.cluster.s3_objects("rotated", "rotated").all();
    revoked["items"][0]["stringData"]["AWS_SECRET_ACCESS_KEY"] = json!("revoked");
    scenario.cluster.apply(&revoked).await?;
    let backup = scenario.back_up("with-revoked-key").await?;
    scenario.cluster.apply(&working).await?;
    scenario.cluster.create_location("later").await?;
    let working_key = scenario.cluster.bed.s3().secret_key.clone();

    scenario.restore(&backup).await?;
    // Once the node has the keys of this location, it has also read the restored Secret.
    scenario.cluster.create_location("after-restore").await?;
    scenario.stop_lifeboat().await?;
    scenario.start_lifeboat().await?;
    let directory = scenario.cluster.bed.nodes()[0].live_path("/var/lib/lifeboat/locations");
    let keys = |location: &str| std::fs::read_to_string(directory.join(location).join("keys"));
    eventually("the keys of a new location", TIMEOUT, async || keys("after-restore").map(Some)).await?;
    let location = scenario.wait_for("etcdbl", "rotated", |location| is_condition(location, "Ready", "False")).await?;
    ensure!(condition(&location, "Ready").is_some_and(|ready| ready["reason"] == "AccessDenied"), "{location:#}");
    ensure!(keys("rotated")?.contains(&working_key), "the revoked key replaced the working one");
    ensure!(keys("later")?.contains(&working_key), "the location that the restore removed has no keys");
    scenario.cluster.shutdown().await
}

#[tokio::test]
async fn nodes_keep_a_location_that_a_restore_with_stock_etcdutl_removed() -> Result<()> {
    let mut scenario = Scenario::start("kept").await?;
    let directory = scenario.cluster.bed.nodes()[0].live_path("/var/lib/lifeboat/locations");
    let keys = |location: &str| std::fs::read_to_string(directory.join(location).join("keys"));
    scenario.save_snapshot().await?;
    scenario.cluster.create_location("later").await?;
    scenario.stop_lifeboat().await?;
    scenario.start_lifeboat().await?;
    eventually("the keys of the later location", TIMEOUT, async || keys("later").map(Some)).await?;
    scenario.back_up("seen").await?;

    scenario.restore_with_etcdutl(&["--bump-revision=1000000000", "--mark-compacted"]).await?;
    scenario.back_up("noticed").await?;
    scenario.cluster.create_location("after-restore").await?;
    scenario.stop_lifeboat().await?;
    scenario.start_lifeboat().await?;
    eventually("the keys of a new location", TIMEOUT, async || keys("after-restore").map(Some)).await?;
    ensure!(keys("later")?.contains(&scenario.cluster.bed.s3().secret_key));
    scenario.cluster.shutdown().await
}

#[tokio::test]
async fn the_plan_is_blocked_if_a_hold_would_refuse_the_safety_backup() -> Result<()> {
    let mut scenario = Scenario::start("refused").await?;
    let plain = scenario.back_up("plain").await?;
    scenario.encrypt_to_new_key("lost").await?;
    scenario.back_up("encrypted").await?;
    scenario.save_snapshot().await?;
    scenario.patch("etcdbl", LOCATION, json!({"encryption": null})).await?;
    scenario.back_up("plain-again").await?;
    scenario.restore_with_etcdutl(&["--bump-revision=1000000000", "--mark-compacted"]).await?;
    scenario.wait_for_hold().await?;

    scenario.cluster.apply(&restore("back", &json!({"backupRef": {"name": name_of(&plain)}}))).await?;
    let planned = scenario.wait_for("etcdr", "back", |restore| restore["status"]["plan"]["members"].is_array()).await?;
    ensure!(planned["status"]["plan"]["blockers"].to_string().contains("SafetyRefused: "), "{planned:#}");
    scenario.cluster.shutdown().await
}

#[tokio::test]
async fn latest_is_the_newest_backup_in_the_store_right_after_a_restore() -> Result<()> {
    let mut scenario = Scenario::start("latest").await?;
    scenario.keep_last(100).await?;
    scenario.run_schedule().await?;
    let restored = scenario.run_schedule().await?;
    let newest = scenario.run_schedule().await?;

    scenario.restore(&restored).await?;
    scenario.cluster.apply(&restore("newest", &json!({"latest": {"scheduleRef": {"name": SCHEDULE}}}))).await?;
    let planned = scenario.wait_for("etcdr", "newest", |restore| restore["status"]["plan"].is_object()).await?;
    ensure!(planned["status"]["plan"]["backup"]["backupId"] == newest["status"]["backupId"], "{planned:#}");
    let location = scenario.cluster.get("etcdbl", LOCATION).await?.context("no location")?;
    ensure!(condition(&location, "HeldAfterRestore").is_none(), "nothing was reverted: {location:#}");
    scenario.cluster.shutdown().await
}
