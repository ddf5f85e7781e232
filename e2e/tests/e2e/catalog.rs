//! The records in the API follow what lies in the bucket: found anew, missed, altered, put back.

use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context, Result, ensure};
use jiff::{SignedDuration, Timestamp};
use lifeboat_e2e::bucket::{add_scheduled_archive, files_below};
use lifeboat_e2e::cluster::{BUCKET, ClusterSetup, SHARED, TestCluster, is_condition};
use lifeboat_e2e::kstatus::{Kstatus, kstatus};
use lifeboat_e2e::manifests::{backup, directory, schedule};
use lifeboat_e2e::requests::reason;
use lifeboat_e2e::shared::SharedCluster::Plain;
use lifeboat_e2e::steps::{data_file, ensure_names, message, text, with};
use lifeboat_e2e::stock_tools::s3_request;
use lifeboat_e2e::wording::assert_wording;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

const MINUTE: Duration = Duration::from_secs(60);
const IMPORTED: &str = "ImportedFromCatalog";

/// The shared cluster with a location and a backup in it, both called `name`.
async fn one_backup(name: &str) -> Result<(TestCluster, Value)> {
    let cluster = Plain.attach(name).await?;
    cluster.create_location(name).await?;
    let done = cluster.back_up(name, name).await?;
    Ok((cluster, done))
}

/// What describes an archive, without what is of the object alone.
fn facts(backup: &Value) -> Value {
    let status = &backup["status"];
    let names = [
        "archive",
        "backupId",
        "member",
        "etcdVersion",
        "storageVersion",
        "clusterId",
        "revision",
        "contentHash",
        "compactRevision",
        "keys",
        "size",
        "storedSize",
        "sizeBytes",
        "storedSizeBytes",
        "sha256",
        "startTime",
        "completionTime",
        "durationSeconds",
        "duration",
        "verification",
        "phase",
    ];
    names.iter().map(|name| ((*name).to_owned(), status[*name].clone())).collect::<serde_json::Map<_, _>>().into()
}

/// The objects are gone, as in a cluster whose etcd was re-created; the bucket stays.
#[tokio::test]
async fn a_new_api_server_finds_its_backups() -> Result<()> {
    let name = "refound";
    let (cluster, _) = one_backup(name).await?;
    let nightly = with(schedule(name, "@yearly", name), "spec.copies", json!(2));
    cluster.apply(&nightly).await?;
    cluster.annotate("etcdbs", name, "run-now", Some("1")).await?;
    cluster.wait_runs(name, 2).await?;
    let before = cluster.list("etcdb").await?;
    let counted = cluster.wait_until("etcdbs", name, |s| s["status"]["retained"]["count"] == 2).await?;
    let last = &counted["status"]["lastSuccessTime"];
    ensure!(before.len() == 3 && last.is_string(), "{counted:#}");
    cluster.delete("etcdbs", name).await?;
    cluster.delete("etcdbl", name).await?;
    for old in &before {
        cluster.delete("etcdb", text(old, "/metadata/name")).await?;
    }

    cluster.create_location(name).await?;
    cluster.apply(&nightly).await?;
    for old in &before {
        let new = cluster.wait_complete(text(old, "/metadata/name")).await?;
        ensure!(facts(&new) == facts(old), "{:#}\nwas {:#}", facts(&new), facts(old));
        for part in ["/spec", "/metadata/labels", "/metadata/annotations/etcd.lifeboat.dev~1slot"] {
            ensure!(new.pointer(part) == old.pointer(part), "{part}: {new:#}");
        }
        ensure!(reason(&new, "Ready") == IMPORTED, "{new:#}");
        ensure!(is_condition(&new, "Verified", "True") && kstatus(&new) == Kstatus::Current, "{new:#}");
        ensure!(new["status"]["assignment"].is_null(), "a run was started for it: {new:#}");
    }
    let is_found = |s: &Value| s["status"]["lastSuccessTime"] == *last && s["status"]["retained"]["count"] == 2;
    cluster.wait_until("etcdbs", name, is_found).await?;
    ensure!(cluster.list("etcdb").await?.len() == 3, "an import is no missed run, and none is repeated");
    let location = cluster.wait_until("etcdbl", name, |l| l["status"]["backups"]["count"] == 3).await?;
    ensure!(location["status"]["backups"]["bytes"].as_i64() > Some(0), "{location:#}");
    cluster.wait_event("BackupImported", &[name, " 3 "]).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_deleted_record_comes_back() -> Result<()> {
    let name = "comesback";
    let (cluster, before) = one_backup(name).await?;
    cluster.delete("etcdb", name).await?;
    cluster.relist(name).await?;
    let after = cluster.wait_complete(name).await?;
    ensure!(facts(&after) == facts(&before) && after["metadata"]["uid"] != before["metadata"]["uid"], "{after:#}");
    cluster.shutdown().await
}

/// The next listing reports damage with this reason; returns the message.
async fn see_damage(cluster: &TestCluster, name: &str, reason: &str) -> Result<String> {
    cluster.relist(name).await?;
    let object = cluster.wait_reason("etcdb", name, reason).await?;
    ensure!(kstatus(&object) == Kstatus::Failed && is_condition(&object, "Complete", "True"), "{object:#}");
    Ok(message(&object, "Ready").to_owned())
}

/// Checks the message of a backup whose archive is missing, which names the archive and the location.
fn assert_missing(report: &str, backup: &Value, location: &str) {
    let report = report.replace(text(backup, "/status/archive"), "[ARCHIVE]").replace(location, "[LOCATION]");
    assert_wording("archive_is_missing", &report);
}

/// The next listing finds the archive intact again.
async fn see_repair(cluster: &TestCluster, name: &str) -> Result<()> {
    cluster.relist(name).await?;
    let object = cluster.wait_true("etcdb", name, "Ready").await?;
    ensure!(reason(&object, "Ready") == "Succeeded", "{object:#}");
    ensure!(kstatus(&object) == Kstatus::Current && is_condition(&object, "Complete", "True"), "{object:#}");
    ensure_names(message(&object, "Ready"), &[&object["status"]["revision"].to_string()])
}

#[tokio::test]
async fn the_lost_manifest_of_an_imported_backup_is_reported_until_it_is_put_back() -> Result<()> {
    let name = "lostmanifest";
    let (cluster, done) = one_backup(name).await?;
    cluster.delete("etcdb", name).await?;
    cluster.relist(name).await?;
    cluster.wait_reason("etcdb", name, IMPORTED).await?;
    let (manifest, aside) = (cluster.place_of(&done).join("manifest.json"), cluster.bed.dir().join(name));
    std::fs::rename(&manifest, &aside)?;
    let report = see_damage(&cluster, name, "ArchiveMissing").await?;
    assert_missing(&report, &done, name);
    cluster.wait_event("ArchiveMissing", &[name]).await?;
    std::fs::rename(&aside, &manifest)?;
    cluster.relist(name).await?;
    ensure!(kstatus(&cluster.wait_reason("etcdb", name, IMPORTED).await?) == Kstatus::Current);
    cluster.shutdown().await
}

#[tokio::test]
async fn lost_data_is_reported_until_it_is_put_back() -> Result<()> {
    let name = "lostdata";
    let (cluster, done) = one_backup(name).await?;
    let (data, aside) = (data_file(&cluster.place_of(&done))?, cluster.bed.dir().join(name));
    std::fs::rename(&data, &aside)?;
    let report = see_damage(&cluster, name, "ArchiveMissing").await?;
    assert_missing(&report, &done, name);
    std::fs::rename(&aside, &data)?;
    see_repair(&cluster, name).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn truncated_data_is_reported_until_it_is_put_back() -> Result<()> {
    let name = "shortdata";
    let (cluster, done) = one_backup(name).await?;
    let data = data_file(&cluster.place_of(&done))?;
    let whole = std::fs::read(&data)?;
    std::fs::write(&data, &whole[..whole.len() - 7])?;
    let said = see_damage(&cluster, name, "ArchiveCorrupt").await?;
    ensure_names(&said, &[&whole.len().to_string(), &(whole.len() - 7).to_string()])?;
    std::fs::write(&data, &whole)?;
    see_repair(&cluster, name).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn an_altered_manifest_is_reported_until_it_is_put_back() -> Result<()> {
    let name = "badmanifest";
    let (cluster, done) = one_backup(name).await?;
    let manifest = cluster.place_of(&done).join("manifest.json");
    let text = std::fs::read(&manifest)?;
    std::fs::write(&manifest, b"{}")?;
    // Whoever alters a manifest later leaves a later time; the test cannot wait for it.
    std::fs::File::options().write(true).open(&manifest)?.set_modified(SystemTime::now() + 60 * MINUTE)?;
    ensure_names(&see_damage(&cluster, name, "ArchiveCorrupt").await?, &["manifest.json"])?;
    std::fs::write(&manifest, &text)?;
    see_repair(&cluster, name).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn archives_of_another_cluster_in_the_same_prefix_are_not_imported() -> Result<()> {
    const OTHER: &str = "11111111-2222-3333-4444-555555555555";
    let name = "twoclusters";
    let (cluster, done) = one_backup(name).await?;
    let place = cluster.place_of(&done);
    let mine = place.parent().unwrap().parent().unwrap();
    let theirs = mine.with_file_name(OTHER).join("backups/20200101-000000-0123abcd");
    std::fs::create_dir_all(&theirs)?;
    let mut manifest: Value = serde_json::from_slice(&std::fs::read(place.join("manifest.json"))?)?;
    manifest["payload"]["backupId"] = json!("20200101-000000-0123abcd");
    manifest["payload"]["object"]["name"] = json!("twoclusters-theirs");
    std::fs::write(theirs.join("manifest.json"), manifest.to_string())?;
    // And one that somebody copied into this cluster's directory.
    let copied = mine.join("backups/20200101-000000-0123abce");
    std::fs::create_dir_all(&copied)?;
    manifest["payload"]["backupId"] = json!("20200101-000000-0123abce");
    manifest["payload"]["cluster"]["uid"] = json!(OTHER);
    // Its own key is not known here; altered as it is, ours would not fit.
    for field in ["keyId", "signature"] {
        manifest.as_object_mut().unwrap().remove(field);
    }
    std::fs::write(copied.join("manifest.json"), manifest.to_string())?;
    std::fs::write(mine.join("backups/notes.txt"), "x")?;
    cluster.relist(name).await?;
    let location = cluster.object("etcdbl", name).await?;
    ensure!(cluster.list("etcdb").await?.len() == 1, "an archive of the other cluster was imported");
    ensure_names(
        message(&location, "Ready"),
        &["20200101-000000-0123abce", "notes.txt", &cluster.cluster_uid().await?],
    )?;
    ensure_names(message(&location, "Ready"), &[OTHER])?;
    ensure!(location["status"]["catalog"]["orphans"] == 1, "{location:#}");
    ensure!(mine.join("backups/notes.txt").exists() && theirs.join("manifest.json").exists());
    ensure!(is_condition(&location, "Available", "True"), "{location:#}");
    ensure!(reason(&location, "Available") == "ArchiveOrphaned", "{location:#}");
    let event = cluster.wait_event("ArchiveOrphaned", &[name, "notes.txt"]).await?;
    ensure!(event["involvedObject"]["kind"] == "EtcdBackupLocation", "{event:#}");
    cluster.shutdown().await
}

/// The daily clean-up. An upload is as old as its directory below the server's root.
#[tokio::test]
async fn uploads_that_nobody_completes_are_removed_after_a_day() -> Result<()> {
    let name = "staleupload";
    let (cluster, done) = one_backup(name).await?;
    let bucket = cluster.bed.s3().bucket_dir(BUCKET);
    let place = cluster.place_of(&done).strip_prefix(&bucket)?.to_string_lossy().into_owned();
    let begin = async |file: &str, hours_ago: u32| {
        let key = format!("{place}/{file}");
        s3_request(&cluster, "POST", &format!("{BUCKET}/{key}?uploads="), &[]).await?;
        let uploads = bucket.join(".sgwtmp/multipart").join(hex::encode(Sha256::digest(&key)));
        let upload = std::fs::read_dir(&uploads)?.next().context("no upload")??.path();
        std::fs::File::open(&upload)?.set_modified(SystemTime::now() - hours_ago * 60 * MINUTE)?;
        anyhow::Ok(upload)
    };
    let (stale, young) = (begin("snapshot-8-aa.db.zst", 25).await?, begin("snapshot-9-bb.db.zst", 23).await?);
    cluster.relist(name).await?;
    ensure!(!stale.exists() && young.exists(), "stale: {}, young: {}", stale.exists(), young.exists());
    ensure!(is_condition(&cluster.object("etcdb", name).await?, "Ready", "True"));
    cluster.shutdown().await
}

#[tokio::test]
async fn a_read_only_location_lists_its_archives_and_a_second_location_does_not_double_them() -> Result<()> {
    let (name, mirror) = ("readonly", "readonly-mirror");
    let (cluster, _) = one_backup(name).await?;
    cluster.delete("etcdbl", name).await?;
    cluster.delete("etcdb", name).await?;
    let mut objects = cluster.s3_objects(mirror, name).all();
    objects["items"][2]["spec"]["accessMode"] = json!("ReadOnly");
    let files = || files_below(&cluster.bed.s3().bucket_dir(BUCKET).join(name));
    let before = files();
    cluster.apply(&objects).await?;
    let found = cluster.wait_complete(name).await?;
    ensure!(found["spec"]["locationRef"]["name"] == mirror, "{found:#}");
    cluster.wait_until("etcdbl", mirror, |l| l["status"]["backups"]["count"] == 1).await?;
    ensure!(files() == before, "something was written or deleted");
    cluster.create_location(name).await?;
    cluster.relist(name).await?;
    ensure!(cluster.list("etcdb").await?.len() == 1, "the archive has two records");
    cluster.shutdown().await
}

#[tokio::test]
async fn a_record_without_an_archive_waits_for_the_next_listing_and_then_fails() -> Result<()> {
    let name = "noarchive";
    let cluster = Plain.attach(name).await?;
    cluster.create_location(name).await?;
    cluster.relist(name).await?;
    let imported = json!({"etcd.lifeboat.dev/imported": "20200101-000000-0123abcd"});
    cluster.apply(&with(backup(name, name), "metadata.annotations", imported)).await?;
    let waits = cluster.wait_until("etcdb", name, |b| !reason(b, "Ready").is_empty()).await?;
    ensure!(kstatus(&waits) == Kstatus::InProgress, "{waits:#}");
    cluster.relist(name).await?;
    let failed = cluster.wait_true("etcdb", name, "Failed").await?;
    ensure!(reason(&failed, "Ready") == "ArchiveMissing", "{failed:#}");
    cluster.shutdown().await
}

#[tokio::test]
async fn more_than_a_thousand_archives_are_found() -> Result<()> {
    let cluster = TestCluster::start(ClusterSetup::one_node("thousand")).await?;
    many_archives_are_found(&cluster, 1_100).await?;
    cluster.shutdown().await
}

/// Resident memory of a process, MiB.
fn resident(pid: u32) -> Result<u64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status"))?;
    let line = status.lines().find(|line| line.starts_with("VmRSS:")).context("no VmRSS")?;
    Ok(line.split_whitespace().nth(1).context("no number")?.parse::<u64>()? / 1_024)
}

/// More archives than are listed whole every ten minutes, and than one listing makes records of.
async fn many_archives_are_found(cluster: &TestCluster, count: i64) -> Result<()> {
    cluster.apply(&directory("shelf", SHARED)).await?;
    let first = cluster.back_up("first", "shelf").await?;
    let start: Timestamp = "2025-01-01T00:00:00Z".parse()?;
    for hour in 0..count {
        let time = start + SignedDuration::from_hours(hour);
        add_scheduled_archive(&cluster.place_of(&first), "hourly", time, hour)?;
    }
    let mut hourly = schedule("hourly", "0 * * * *", "shelf");
    hourly["spec"]["retention"] = json!({"keepLast": 10_000});
    cluster.apply(&hourly).await?;
    let begun = Instant::now();
    let before = cluster.get("etcdbl", "shelf").await?.unwrap();
    cluster.patch("etcdbl", "shelf", &json!({"spec": {"directory": {"subPath": "etcd/"}}})).await?;
    let mut peak = 0;
    let done = loop {
        for agent in cluster.agents.values() {
            peak = peak.max(resident(agent.pid().context("no agent")?)?);
        }
        let location = cluster.get("etcdbl", "shelf").await?.unwrap();
        let pass = &location["status"]["catalog"];
        if pass["fullPassTime"].is_string() && pass["passId"] != before["status"]["catalog"]["passId"] {
            break location;
        }
        ensure!(begun.elapsed() < 20 * MINUTE, "{:#}\n{}", location["status"], cluster.log_tails());
        tokio::time::sleep(Duration::from_secs(1)).await;
    };
    println!("{count} archives imported in {:?}; agents' peak {peak} MiB", begun.elapsed());
    ensure!(done["status"]["backups"]["count"].as_i64().unwrap() > count, "{:#}", done["status"]);
    // The schedule counts Complete records, which is much cheaper to poll than a list of them.
    let is_counted = |s: &Value| s["status"]["retained"]["count"].as_i64() >= Some(count);
    let kept = cluster.wait_for("etcdbs", "hourly", 12 * MINUTE, is_counted).await?;
    let complete = ["get", "etcdb", "--field-selector", "status.phase=Complete", "-o", "name", "--chunk-size=500"];
    let all = cluster.kubectl(&complete).await?.lines().count();
    ensure!(i64::try_from(all)? > count, "only {all} records are complete");
    println!("{all} records complete after {:?}", begun.elapsed());
    println!("schedule: {}", kept["status"]["retained"]);
    Ok(())
}

#[tokio::test]
#[ignore = "ten thousand records; run by hand: it takes minutes, and measures. The test above has 1,100"]
async fn ten_thousand_archives_are_found() -> Result<()> {
    let count: i64 = std::env::var("LIFEBOAT_ARCHIVES").ok().and_then(|text| text.parse().ok()).unwrap_or(10_000);
    let cluster = TestCluster::start(ClusterSetup::named("thousands")).await?;
    let operator = cluster.operators[0].pid().context("no operator")?;
    println!("operator before: {} MiB", resident(operator)?);
    many_archives_are_found(&cluster, count).await?;
    tokio::time::sleep(Duration::from_secs(30)).await;
    println!("operator with all records: {} MiB", resident(operator)?);
    for (node, agent) in &cluster.agents {
        println!("agent {node} at rest: {} MiB", resident(agent.pid().context("no agent")?)?);
    }
    // A listing of everything with nothing to do.
    let begun = Instant::now();
    cluster.relist("shelf").await?;
    println!("a listing of everything with nothing to import: {:?}", begun.elapsed());
    cluster.shutdown().await
}
