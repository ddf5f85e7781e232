//! The pages on backups and locations.

use std::fs;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::cluster::{BUCKET, condition, is_condition};
use lifeboat_e2e::pages::{commands, marked_text};
use lifeboat_e2e::wait::eventually;
use serde_json::{Value, json};

use super::administrator::{Administrator, testbed};
use super::{LIMIT, confirmed, filled, line, rows_with, see, see_quoted, text_at, with_etcdctl, word_after};

const ALL_LOST: &str = include_str!("../../../../docs/how-to/all-masters-lost.md");
const COMPARE: &str = include_str!("../../../../docs/how-to/compare-members.md");
const ENCRYPT: &str = include_str!("../../../../docs/how-to/encrypt.md");
const FIND_AGAIN: &str = include_str!("../../../../docs/how-to/find-backups-again.md");
const ON_A_MASTER: &str = include_str!("../../../../docs/how-to/on-a-master.md");
const ONE_MACHINE: &str = include_str!("../../../../docs/how-to/one-machine.md");
const ONE_OBJECT: &str = include_str!("../../../../docs/how-to/one-object.md");
const STOCK_TOOLS: &str = include_str!("../../../../docs/how-to/restore-by-hand.md");
const RETENTION: &str = include_str!("../../../../docs/how-to/retention.md");
const SCHEDULE: &str = include_str!("../../../../docs/how-to/schedule.md");
const TAKE_OVER: &str = include_str!("../../../../docs/how-to/take-over.md");

#[tokio::test]
async fn a_schedule_makes_backups_that_can_be_found_again() -> Result<()> {
    let mut admin = Administrator::with_location(testbed("schedule", 1)?).await?;
    admin.run_schedule().await?;
    see(&admin.enter(commands(SCHEDULE, "pipeline")).await?, &["before-upgrade-", "condition met"])?;
    admin.enter(commands(SCHEDULE, "named")).await?;
    let shown = admin.enter(commands(FIND_AGAIN, "records")).await?;
    ensure!(rows_with(&shown, &["Content"]) >= 5 && rows_with(&shown, &["before-upgrade"]) == 1, "{shown}");
    see(&shown, &["offsite"])?;
    for (command, is_paused) in commands(SCHEDULE, "pause").iter().zip([true, false]) {
        admin.enter(line(command)).await?;
        let schedule = admin.cluster.get("etcdbs", "every-six-hours").await?.context("no schedule")?;
        ensure!((schedule["spec"]["suspend"] == true) == is_paused, "{schedule:#}");
    }
    admin.cluster.shutdown().await
}

#[tokio::test]
async fn backups_are_pinned_and_deleted_with_and_without_the_api() -> Result<()> {
    let mut admin = Administrator::with_location(testbed("retention", 1)?).await?;
    let scheduled = admin.run_schedule().await?;
    let policy = |mark| format!("kubectl -n lifeboat patch etcdbs every-six-hours --type=merge -p '{mark}'");
    for mark in ["policy", "adopt"] {
        admin.enter(line(&policy(marked_text(RETENTION, mark)))).await?;
    }
    let pin = [("nightly-20261124000000", text_at(&scheduled[0], "/metadata/name")?)];
    admin.enter(filled(commands(RETENTION, "pin"), &pin)).await?;

    let doomed = admin.back_up("doomed", None).await?;
    admin.enter(confirmed(filled(commands(RETENTION, "delete"), &[("nightly-20261124000000", "doomed")]))).await?;
    eventually("the record to go", LIMIT, async || {
        anyhow::Ok(admin.cluster.get("etcdb", "doomed").await?.is_none().then_some(()))
    })
    .await?;
    let is_deleted = |place: PathBuf| place.join("expired.json").exists() && !place.join("manifest.json").exists();
    ensure!(is_deleted(admin.cluster.place_of(&doomed)));

    let doomed = admin.back_up("doomed-too", None).await?;
    let kept = text_at(&scheduled[1], "/status/backupId")?;
    let ids = [
        ("20261124-000000-5d3f2a10", kept),
        ("20261109-000000-01a2b3c4", text_at(&doomed, "/status/backupId")?),
        // Restores are not enabled, so the agent has saved no location.
        ("lifeboat backup", "LIFEBOAT_LOCATION=offsite.yaml lifeboat backup"),
    ];
    let shown = admin.enter_on("master-0", confirmed(filled(commands(RETENTION, "without an API"), &ids))).await?;
    see(&shown, &[text_at(&scheduled[2], "/status/backupId")?])?;
    ensure!(admin.cluster.place_of(&scheduled[1]).join("pin.json").exists());
    ensure!(is_deleted(admin.cluster.place_of(&doomed)));
    admin.cluster.shutdown().await
}

#[tokio::test]
async fn members_are_compared_by_a_backup_and_by_etcdctl() -> Result<()> {
    let mut admin = Administrator::with_location(testbed("compare", 3)?).await?;
    let backup = admin.back_up("compared", Some(marked_text(COMPARE, "members"))).await?;
    ensure!(is_condition(&backup, "Verified", "True"), "{backup:#}");
    let lines = with_etcdctl(commands(ONE_MACHINE, "member list"), commands(COMPARE, "hashes"));
    let shown = admin.enter_on("master-0", lines).await?;
    for field in ["\"hash\"", "\"hash_revision\"", "\"compact_revision\""] {
        ensure!(shown.matches(field).count() == 3, "{field}: {shown}");
    }
    admin.cluster.shutdown().await
}

#[tokio::test]
async fn a_backup_is_fetched_and_checked_with_stock_tools() -> Result<()> {
    let mut admin = Administrator::with_location(testbed("stock-tools", 1)?).await?;
    let backup = admin.back_up("plain", None).await?;
    let manifest: Value = serde_json::from_slice(&fs::read(admin.cluster.place_of(&backup).join("manifest.json"))?)?;
    let s3 = admin.cluster.bed.s3();
    let host = s3.endpoint.trim_start_matches("https://");
    let settings = format!(
        "[default]\naccess_key = {}\nsecret_key = {}\nhost_base = {host}\nhost_bucket = {host}\n\
         bucket_location = {}\nca_certs_file = {}\ncheck_ssl_hostname = False\n",
        s3.access_key,
        s3.secret_key,
        s3.region,
        s3.ca_file.display()
    );
    fs::write(admin.home.join(".s3cfg"), settings)?;
    let uid = admin.cluster.kubectl(&["get", "namespace", "kube-system", "-o", "jsonpath={.metadata.uid}"]).await?;
    let values = [
        ("BUCKET", BUCKET),
        ("PREFIX", "prod"),
        ("UID", uid.trim()),
        ("ID", text_at(&backup, "/status/backupId")?),
        ("snapshot-1-….db.zst", text_at(&manifest, "/payload/data")?),
    ];
    let shown = admin.enter(filled(commands(STOCK_TOOLS, "fetch"), &values)).await?;
    let sums = [text_at(&manifest, "/payload/archive/sha256")?, text_at(&manifest, "/payload/snapshot/sha256")?];
    see(&shown, &[sums[0], sums[1], "REVISION"])?;
    admin.cluster.shutdown().await
}

#[tokio::test]
async fn an_encrypted_backup_is_verified_with_either_key() -> Result<()> {
    let mut admin = Administrator::with_location(testbed("encrypt", 1)?).await?;
    const UNKNOWN_KEY: &str = "not known on this machine";
    see(ON_A_MASTER, &[UNKNOWN_KEY])?;
    let shown = admin.enter(commands(ENCRYPT, "keys")).await?;
    let keys: Vec<&str> = shown.lines().filter_map(|line| line.strip_prefix("Public key: ")).collect();
    ensure!(keys.len() == 2, "{shown}");
    let recipients = filled(line(&marked_text(ENCRYPT, "recipients")), &[("KEY1", keys[0]), ("KEY2", keys[1])]);
    let patch = |text: &str| line(&format!("kubectl -n lifeboat patch etcdbl offsite --type=merge -p '{text}'"));
    admin.enter(patch(&recipients[0])).await?;
    let backup = admin.back_up("encrypted", None).await?;
    admin.enter(patch("spec: {encryption: null}")).await?;
    let manifest = fs::read_to_string(admin.cluster.place_of(&backup).join("manifest.json"))?;
    see(&manifest, &[".db.zst.age"])?;
    let id = text_at(&backup, "/status/backupId")?;
    see(&admin.enter(commands(ENCRYPT, "verify")).await?, &[id, UNKNOWN_KEY])?;

    admin.enter(commands(ON_A_MASTER, "signing key")).await?;
    let trusting = "--identity lifeboat-2.txt --trust-keys prod.pub";
    let shown = admin.enter(filled(commands(ENCRYPT, "verify"), &[("--identity lifeboat-1.txt", trusting)])).await?;
    ensure!(!shown.contains(UNKNOWN_KEY), "{shown}");
    admin.cluster.shutdown().await
}

#[tokio::test]
async fn the_disaster_kit_names_the_command_to_rebuild() -> Result<()> {
    let mut admin = Administrator::with_location(testbed("kit", 1)?).await?;
    admin.back_up("first", None).await?;
    let lines = filled(commands(ALL_LOST, "kit"), &[("secret/offsite", "secret/offsite configmap/offsite")]);
    let kit = admin.enter_on("master-0", [lines, line("cat kit-prod.txt")].concat()).await?;
    see(&kit, &["lifeboat rebuild --location offsite.yaml", "--trust-keys kit-prod.txt"])?;
    admin.cluster.shutdown().await
}

#[tokio::test]
async fn a_role_binding_allows_a_user_to_open_backups() -> Result<()> {
    let mut admin = Administrator::start(testbed("opener", 1)?).await?;
    let ask = "kubectl -n lifeboat auth can-i open etcdbackups.etcd.lifeboat.dev --as jo";
    admin.wait(admin.laptop(&line(ask))?, 1).await?;
    admin.enter(commands(ONE_OBJECT, "who may")).await?;
    admin.enter(line(&format!("until {ask}; do sleep 0.2; done"))).await?;
    admin.cluster.shutdown().await
}

#[tokio::test]
async fn a_location_is_taken_over_from_other_nodes_and_from_a_drill() -> Result<()> {
    let mut admin = Administrator::with_location(testbed("take-over", 1)?).await?;
    let backup = admin.back_up("first", None).await?;
    let place = admin.cluster.place_of(&backup);
    let file =
        place.ancestors().map(|above| above.join("owner.json")).find(|file| file.exists()).context("no owner")?;
    for is_drill in [false, true] {
        let (mut owner, other): (Value, _) = (serde_json::from_slice(&fs::read(&file)?)?, "0".repeat(32));
        let replaced = std::mem::replace(&mut owner["payload"]["hosts"], json!([other]));
        let rebuild =
            is_drill.then(|| json!({"apiServer": "192.0.2.1:6443", "revision": 1, "replacedHosts": replaced}));
        owner["payload"]["takenOver"] = json!({"by": other, "time": "2026-11-24T06:00:00Z", "rebuild": rebuild});
        // A new file: the store keeps the checksum of the old one in its attributes.
        fs::remove_file(&file)?;
        fs::write(&file, owner.to_string())?;
        admin.cluster.relist("offsite").await?;
        let location =
            admin.cluster.wait_for("etcdbl", "offsite", LIMIT, |one| is_condition(one, "Writable", "False")).await?;
        let message = text_at(condition(&location, "Writable").context("no condition")?, "/message")?;

        let shown = admin.enter(commands(TAKE_OVER, "look")).await?;
        see(&shown, &[message])?;
        let quoted = if is_drill { "rebuilt on other machines" } else { "these backups belong to the hosts" };
        see_quoted(TAKE_OVER, &shown, quoted)?;
        let value = if is_drill { word_after(&shown, "take-over=")? } else { "$uid" };
        admin.enter(filled(commands(TAKE_OVER, "take over"), &[("$uid", value)])).await?;
        admin.back_up(&format!("taken-over-{is_drill}"), None).await?;
    }
    admin.cluster.shutdown().await
}
