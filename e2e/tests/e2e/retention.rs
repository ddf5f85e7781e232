//! What becomes of finished backups: a policy deletes them, pins hold, interrupted deletions are finished, and nothing
//! else in the bucket is touched.

mod command_line;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use jiff::{SignedDuration, Timestamp};
use lifeboat_e2e::cluster::{BUCKET, ClusterSetup, SHARED, TestCluster, condition, is_condition, is_terminal};
use lifeboat_e2e::manifests::{backup, own_directory};
use lifeboat_e2e::shared::SharedCluster::Plain;
use lifeboat_e2e::steps::{
    LIMIT, assert_message, data_file, ensure_names, file_names, flip_bit, manual_schedule, message, text, with,
};
use lifeboat_e2e::stock_tools::{run, s3_request};
use lifeboat_e2e::wait::eventually;
use serde_json::{Value, json};

const DELETE: &str = "delete-archive";

/// A Complete backup.
struct Archive {
    name: String,
    id: String,
    /// Its directory in the store.
    place: PathBuf,
}

impl Archive {
    fn of(cluster: &TestCluster, backup: &Value) -> Self {
        let (name, id) = (text(backup, "/metadata/name").to_owned(), text(backup, "/status/backupId").to_owned());
        Self { name, id, place: cluster.place_of(backup) }
    }

    async fn of_run(cluster: &TestCluster, schedule: &str, value: &str) -> Result<Self> {
        Ok(Self::of(cluster, &cluster.run_now(schedule, value).await?))
    }

    /// A backup without a schedule, in the location of the same name.
    async fn manual(cluster: &TestCluster, name: &str) -> Result<Self> {
        Ok(Self::of(cluster, &cluster.back_up(name, name).await?))
    }

    /// Checks that manifest and data are there, and beside them only these files.
    fn ensure_intact(&self, markers: &[&str]) -> Result<()> {
        let files = file_names(&self.place);
        let mut expected = markers.iter().chain(&["manifest.json"]);
        ensure!(files.len() == markers.len() + 2 && expected.all(|file| self.place.join(file).exists()), "{files:?}");
        data_file(&self.place).map(drop)
    }

    fn ensure_deleted(&self) -> Result<()> {
        let files = file_names(&self.place);
        ensure!(files == ["expired.json"], "{files:?}");
        Ok(())
    }

    /// Waits until the record is gone, and checks that the archive is too.
    async fn wait_deleted(&self, cluster: &TestCluster) -> Result<()> {
        let is_gone = async || match cluster.get("etcdb", &self.name).await? {
            Some(found) => anyhow::bail!("{:#}", found["status"]),
            None => Ok(Some(())),
        };
        let what = format!("{} to be deleted", self.name);
        eventually(&what, Duration::from_secs(240), is_gone).await.with_context(|| cluster.log_tails())?;
        self.ensure_deleted()
    }

    /// Waits until retention keeps it.
    async fn wait_kept(&self, cluster: &TestCluster) -> Result<Value> {
        cluster.wait_until("etcdb", &self.name, |b| b["status"]["expiry"]["decision"] == "Keep").await
    }
}

/// Why retention keeps or deletes a backup.
fn expiry_reasons(backup: &Value) -> String {
    let reasons = backup["status"]["expiry"]["reasons"].as_array().into_iter().flatten();
    reasons.filter_map(Value::as_str).collect::<Vec<_>>().join("\n")
}

/// Creates a location and a schedule, both called `name`.
async fn create_schedule(cluster: &TestCluster, name: &str, keep_last: i64) -> Result<()> {
    cluster.create_location(name).await?;
    cluster.apply(&manual_schedule(name, name, keep_last)).await?;
    // Retention waits for the first full listing.
    cluster.wait_until("etcdbl", name, |l| l["status"]["catalog"]["fullPassTime"].is_string()).await.map(drop)
}

#[tokio::test]
async fn a_policy_deletes_what_no_rule_keeps_and_nothing_of_other_clusters() -> Result<()> {
    let name = "keeplast";
    let cluster = Plain.attach(name).await?;
    let foreign = cluster.bed.s3().bucket_dir(BUCKET).join("keeplast/another-cluster/backups/20200101-000000-00000001");
    std::fs::create_dir_all(&foreign)?;
    std::fs::write(foreign.join("manifest.json"), "{}")?;
    std::fs::write(foreign.join("snapshot-1-aa.db.zst"), "x")?;
    create_schedule(&cluster, name, 2).await?;
    let mut runs = vec![];
    for value in ["1", "2", "3"] {
        runs.push(Archive::of_run(&cluster, name, value).await?);
    }
    runs[0].wait_deleted(&cluster).await?;
    let marker: Value = serde_json::from_slice(&std::fs::read(runs[0].place.join("expired.json"))?)?;
    assert_message("marker_of_expired_archive", &marker.to_string());
    for kept in &runs[1..] {
        kept.wait_kept(&cluster).await?;
        kept.ensure_intact(&[])?;
    }
    assert_message("kept_as_last", &expiry_reasons(&runs[1].wait_kept(&cluster).await?));
    cluster.wait_event("BackupExpired", &[&runs[0].name]).await?;
    cluster.wait_until("etcdbs", name, |s| s["status"]["retained"]["count"] == 2).await?;
    ensure!(file_names(&foreign) == ["manifest.json", "snapshot-1-aa.db.zst"], "a foreign archive was touched");
    cluster.shutdown().await
}

#[tokio::test]
async fn a_pinned_backup_outlives_its_policy_until_the_pin_is_removed() -> Result<()> {
    let name = "pinned";
    let cluster = Plain.attach(name).await?;
    create_schedule(&cluster, name, 1).await?;
    let first = Archive::of_run(&cluster, name, "1").await?;
    cluster.annotate("etcdb", &first.name, "pin", Some("audit 2026")).await?;
    let pinned = cluster.wait_true("etcdb", &first.name, "Pinned").await?;
    ensure!(message(&pinned, "Pinned") == "audit 2026", "{pinned:#}");
    let second = Archive::of_run(&cluster, name, "2").await?;
    Archive::of_run(&cluster, name, "3").await?;
    second.wait_deleted(&cluster).await?;
    ensure_names(&expiry_reasons(&first.wait_kept(&cluster).await?), &["audit 2026"])?;
    first.ensure_intact(&["pin.json"])?;
    cluster.wait_until("etcdbs", name, |s| s["status"]["retained"]["count"] == 2).await?;
    cluster.annotate("etcdb", &first.name, "pin", None).await?;
    first.wait_deleted(&cluster).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn the_delete_annotation_deletes_only_with_the_backup_id() -> Result<()> {
    let name = "deletebyid";
    let cluster = Plain.attach(name).await?;
    create_schedule(&cluster, name, 9).await?;
    let archive = Archive::of_run(&cluster, name, "1").await?;
    cluster.annotate("etcdb", &archive.name, DELETE, Some("yes")).await?;
    let refused = cluster.wait_until("etcdb", &archive.name, |b| message(b, "Ready").contains("\"yes\"")).await?;
    ensure_names(message(&refused, "Ready"), &[&archive.id])?;
    ensure!(is_condition(&refused, "Ready", "True"), "{refused:#}");
    archive.ensure_intact(&[])?;
    cluster.annotate("etcdb", &archive.name, DELETE, Some(&archive.id)).await?;
    archive.wait_deleted(&cluster).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_manual_backup_has_no_policy_and_is_deleted_on_request() -> Result<()> {
    let name = "nopolicy";
    let cluster = Plain.attach(name).await?;
    create_schedule(&cluster, name, 1).await?;
    let archive = Archive::manual(&cluster, name).await?;
    ensure!(cluster.object("etcdb", name).await?["status"]["expiry"].is_null());
    cluster.annotate("etcdb", name, DELETE, Some(&archive.id)).await?;
    archive.wait_deleted(&cluster).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn while_the_newest_run_failed_age_deletes_nothing_that_keep_last_keeps() -> Result<()> {
    let name = "aged";
    let cluster = Plain.attach(name).await?;
    cluster.create_location(name).await?;
    let aged = with(manual_schedule(name, name, 2), "spec.retention.maxAgeDays", json!(1));
    // Its runs here are of days before it was created.
    cluster.apply(&with(aged, "spec.adoptArchives", json!(true))).await?;
    let run_of = |own: &str, slot: Timestamp| {
        let run = with(backup(own, name), "metadata.labels", json!({"etcd.lifeboat.dev/schedule": name}));
        with(run, "metadata.annotations", json!({"etcd.lifeboat.dev/slot": slot}))
    };
    let now = Timestamp::now();
    let failing = with(run_of("aged-failed", now), "spec.source.nodeName", json!("no-such-node"));
    cluster.apply(&with(failing, "spec.limits.timeoutSeconds", json!(10))).await?;
    cluster.wait_true("etcdb", "aged-failed", "Failed").await?;
    let mut old = vec![];
    for days in [5, 4, 3] {
        let own = format!("aged-{days}");
        cluster.apply(&run_of(&own, now - SignedDuration::from_hours(24 * days))).await?;
        old.push(Archive::of(&cluster, &cluster.wait_complete(&own).await?));
    }
    old[0].wait_deleted(&cluster).await?;
    for (kept, why) in [(&old[1], "the newest run failed, so the last 2 are kept"), (&old[2], "minimum healthy 1")] {
        cluster.wait_until("etcdb", &kept.name, |b| expiry_reasons(b).contains(why)).await?;
    }
    cluster.apply(&run_of("aged-newest", now + SignedDuration::from_secs(1))).await?;
    let newest = Archive::of(&cluster, &cluster.wait_complete("aged-newest").await?);
    old[1].wait_deleted(&cluster).await?;
    old[2].wait_deleted(&cluster).await?;
    newest.wait_kept(&cluster).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_deletion_whose_agent_was_killed_is_finished_by_another() -> Result<()> {
    let mut cluster = TestCluster::start(ClusterSetup::two_nodes("delkill")).await?;
    cluster.create_location("b").await?;
    let archive = Archive::manual(&cluster, "b").await?;
    let data = data_file(&archive.place)?;
    // The store cannot delete the data: the agent gets as far as that and tries again.
    run("chattr", &["+i", &data.to_string_lossy()]).await?;
    let killed = async {
        cluster.annotate("etcdb", "b", DELETE, Some(&archive.id)).await?;
        let is_gone = async || anyhow::Ok((!archive.place.join("manifest.json").exists()).then_some(()));
        eventually("the manifest to be gone", LIMIT, is_gone).await.with_context(|| cluster.log_tails())?;
        let assigned = cluster.object("etcdb", "b").await.context("the record was deleted before its data")?;
        cluster.agents.get_mut(text(&assigned, "/status/assignment/nodeName")).context("no agent")?.kill9().await
    }
    .await;
    // Also after a failure, or the testbed cannot be removed.
    run("chattr", &["-i", &data.to_string_lossy()]).await?;
    killed?;
    let left = file_names(&archive.place);
    ensure!(left.len() == 2 && left[0] == "expired.json" && data.exists(), "{left:?}");
    archive.wait_deleted(&cluster).await?;
    cluster.shutdown().await
}

/// Writes what `lifeboat etcd restore` leaves on a node once it is done, and waits until the member reports it.
async fn note_restore(cluster: &TestCluster, done: Timestamp) -> Result<Value> {
    let result = json!({"formatVersion": "1.0", "state": "Restored", "message": "the data was restored", "revision": 9,
        "orderDigest": "0123456789abcdef0123456789abcdef", "startTime": done, "completionTime": done});
    std::fs::write(cluster.node("master-0")?.path("/var/lib/etcd/restore-result"), result.to_string())?;
    let is_reported = |m: &Value| {
        text(m, "/status/lastRestore/time").parse::<Timestamp>().is_ok_and(|time| time <= done)
            && m["status"]["lastRestore"]["outcome"] == "Restored"
    };
    cluster.wait_until("etcdm", "master-0", is_reported).await
}

#[tokio::test]
async fn after_a_restore_nothing_is_deleted_before_another_listing() -> Result<()> {
    let name = "rewound";
    let cluster = TestCluster::start(ClusterSetup::one_node(name)).await?;
    create_schedule(&cluster, name, 2).await?;
    let first = Archive::of_run(&cluster, name, "1").await?;
    Archive::of_run(&cluster, name, "2").await?;
    // By a clock that is ahead, so that no listing within this test is later.
    let member = note_restore(&cluster, Timestamp::now() + SignedDuration::from_mins(30)).await?;
    ensure!(member["status"]["lastRestore"]["ref"] == "api-less-restore-0123456789abcdef", "{member:#}");
    first.wait_kept(&cluster).await?;
    cluster.apply(&manual_schedule(name, name, 1)).await?;
    let is_held = |b: &Value| expiry_reasons(b).contains("has not been fully listed since the cluster was restored");
    cluster.wait_until("etcdb", &first.name, is_held).await?;
    cluster.relist(name).await?;
    first.ensure_intact(&[])?;
    note_restore(&cluster, Timestamp::now()).await?;
    cluster.relist(name).await?;
    first.wait_deleted(&cluster).await?;
    cluster.shutdown().await
}

/// By the records there are two newer backups; in the bucket there is one, and the next listing is minutes away.
#[tokio::test]
async fn archives_that_nobody_misses_yet_cost_no_other() -> Result<()> {
    let name = "lossy";
    let cluster = Plain.attach(name).await?;
    create_schedule(&cluster, name, 2).await?;
    cluster.patch("etcdbs", name, &json!({"spec": {"retention": {"minimumHealthy": 2}}})).await?;
    let oldest = Archive::of_run(&cluster, name, "1").await?;
    let lost = Archive::of_run(&cluster, name, "2").await?;
    lost.wait_kept(&cluster).await?;
    std::fs::remove_dir_all(&lost.place)?;
    Archive::of_run(&cluster, name, "3").await?;
    cluster.wait_reason("etcdb", &lost.name, "ArchiveMissing").await?;
    oldest.wait_kept(&cluster).await?;
    oldest.ensure_intact(&[])?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_deletion_that_a_pin_refused_must_be_requested_again_in_a_directory_too() -> Result<()> {
    let name = "dirpin";
    let cluster = Plain.attach(name).await?;
    cluster.apply(&own_directory(name, SHARED)).await?;
    cluster.wait_true("etcdbl", name, "Ready").await?;
    let archive = Archive::manual(&cluster, name).await?;
    cluster.annotate("etcdb", name, "pin", Some("why")).await?;
    cluster.wait_true("etcdb", name, "Pinned").await?;
    cluster.annotate("etcdb", name, DELETE, Some(&archive.id)).await?;
    let refused = cluster.wait_until("etcdb", name, |b| b["status"]["deletionRefused"] == archive.id).await?;
    assert_message("deletion_refused_by_pin", message(&refused, "Ready"));
    cluster.annotate("etcdb", name, "pin", Some("")).await?;
    let unpinned = cluster.wait_until("etcdb", name, |b| !is_condition(b, "Pinned", "True")).await?;
    assert_message("deletion_still_refused_after_unpin", message(&unpinned, "Ready"));
    archive.ensure_intact(&[])?;
    cluster.annotate("etcdb", name, DELETE, None).await?;
    let is_forgotten = |b: &Value| b["status"]["deletionRefused"].is_null() && !message(b, "Ready").contains(DELETE);
    cluster.wait_until("etcdb", name, is_forgotten).await?;
    cluster.annotate("etcdb", name, DELETE, Some(&archive.id)).await?;
    archive.wait_deleted(&cluster).await?;
    cluster.shutdown().await
}

/// A node whose agent started before its NFS was mounted sees an empty directory of its own disk.
#[tokio::test]
async fn a_directory_that_is_not_mounted_takes_no_backup() -> Result<()> {
    let name = "unmounted";
    let cluster = TestCluster::start(ClusterSetup::three_nodes(name)).await?;
    cluster.apply(&own_directory(name, SHARED)).await?;
    cluster.wait_true("etcdbl", name, "Ready").await?;
    cluster.back_up(name, name).await?;
    // It has probed the directory, so the next probe is another node's.
    let node = cluster.node(text(&cluster.object("etcdbl", name).await?, "/status/sights/0/nodeName"))?;
    let mount = cluster.shared_dir().to_string_lossy().into_owned();
    node.mount_tmpfs(&mount, "64m").await?;
    let astray = with(backup("astray", name), "spec.source.nodeName", json!(node.name));
    cluster.apply(&with(astray, "spec.backoffLimit", json!(0))).await?;
    let failed = cluster.wait_until("etcdb", "astray", is_terminal).await?;
    ensure!(is_condition(&failed, "Failed", "True"), "{failed:#}");
    assert_message("directory_is_not_mounted", message(&failed, "Ready"));
    let found = node.command("find").args([mount.as_str(), "-name", "snapshot-*"]).output().await?;
    ensure!(found.status.success() && found.stdout.is_empty(), "{found:?}");
    cluster.shutdown().await
}

/// Makes a backup look as if only its checksum had been verified, two days ago.
async fn downgrade_verification(cluster: &TestCluster, name: &str) -> Result<()> {
    let time = Timestamp::now() - SignedDuration::from_hours(48);
    let patch = json!({"status": {"verification": {"level": "Checksum", "time": time}}}).to_string();
    cluster.kubectl(&["patch", "etcdb", name, "--subresource=status", "--type=merge", "-p", &patch]).await.map(drop)
}

#[tokio::test]
async fn an_archive_verified_less_than_requested_is_read_again() -> Result<()> {
    let name = "reverified";
    let cluster = Plain.attach(name).await?;
    cluster.create_location(name).await?;
    let archive = Archive::manual(&cluster, name).await?;
    downgrade_verification(&cluster, name).await?;
    let is_verified = |b: &Value| {
        b["status"]["assignment"]["task"] == "Verify"
            && b["status"]["verification"]["level"] == "Content"
            && is_condition(b, "Verified", "True")
    };
    cluster.wait_until("etcdb", name, is_verified).await?;
    archive.ensure_intact(&[])?;
    cluster.shutdown().await
}

#[tokio::test]
async fn reading_an_archive_again_finds_damage() -> Result<()> {
    let name = "bitrot";
    let cluster = Plain.attach(name).await?;
    cluster.create_location(name).await?;
    flip_bit(&data_file(&Archive::manual(&cluster, name).await?.place)?)?;
    downgrade_verification(&cluster, name).await?;
    let corrupt = cluster.wait_reason("etcdb", name, "ArchiveCorrupt").await?;
    ensure!(is_condition(&corrupt, "Stalled", "True") && is_condition(&corrupt, "Verified", "False"), "{corrupt:#}");
    ensure!(is_condition(&corrupt, "Complete", "True"), "the run was good: {corrupt:#}");
    cluster.shutdown().await
}

#[tokio::test]
async fn an_archive_that_the_store_locks_stays_and_is_reported_as_held() -> Result<()> {
    let name = "vault";
    let cluster = Plain.attach(name).await?;
    s3_request(&cluster, "PUT", name, &["x-amz-bucket-object-lock-enabled: true"]).await?;
    let mut objects = cluster.s3_objects(name, name).all();
    objects["items"][2]["spec"]["s3"]["bucket"] = json!(name);
    objects["items"][2]["spec"]["s3"]["objectLock"] = json!({"mode": "Governance", "days": 1});
    cluster.apply(&objects).await?;
    cluster.wait_true("etcdbl", name, "Ready").await?;
    let done = cluster.back_up(name, name).await?;
    cluster.annotate("etcdb", name, "pin", Some("markers are not locked")).await?;
    cluster.wait_true("etcdb", name, "Pinned").await?;
    cluster.annotate("etcdb", name, "pin", None).await?;
    cluster.wait_until("etcdb", name, |b| condition(b, "Pinned").is_none()).await?;
    cluster.annotate("etcdb", name, DELETE, Some(text(&done, "/status/backupId"))).await?;
    let is_held = |b: &Value| {
        text(b, "/status/execution/result/error/reason") == "RetentionHeld"
            && message(b, "Ready").contains(text(b, "/status/execution/result/error/message"))
    };
    let held = cluster.wait_until("etcdb", name, is_held).await?;
    ensure!(is_condition(&held, "Ready", "True"), "{held:#}");
    ensure!(cluster.wait_event("RetentionHeld", &[name]).await?["type"] == "Warning");
    let manifest = cluster.bed.s3().bucket_dir(name).join(text(&held, "/status/archive").replace("s3://vault/", ""));
    let left = file_names(manifest.parent().unwrap());
    ensure!(manifest.exists() && left.len() == 3, "the archive is not whole: {left:?}");
    cluster.shutdown().await
}
