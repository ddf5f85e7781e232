//! Schedules, locations and other objects as people type them, and what becomes of them over months, on real
//! components.

use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context, Result, ensure};
use jiff::{SignedDuration, Timestamp};
use lifeboat_e2e::bucket::add_scheduled_archive;
use lifeboat_e2e::cluster::{ClusterSetup, ServingProcess, TestCluster, condition, is_condition, is_terminal};
use lifeboat_e2e::manifests::{backup, schedule};
use lifeboat_e2e::wait::eventually;
use serde_json::{Value, json};

const MINUTE: Duration = Duration::from_secs(60);
const RUN_NOW: &str = "etcd.lifeboat.dev/run-now";

fn with(mut object: Value, path: &str, value: Value) -> Value {
    *path.split('.').fold(&mut object, |target, part| &mut target[part]) = value;
    object
}

fn ready(object: &Value) -> (&str, &str) {
    let words = |key: &str| condition(object, "Ready").and_then(|ready| ready[key].as_str()).unwrap_or_default();
    (words("reason"), words("message"))
}

/// Backups of a schedule that ended well.
async fn good_runs(cluster: &TestCluster, schedule: &str) -> Result<Vec<Value>> {
    let mut backups = cluster.list("etcdb").await?;
    backups.retain(|b| b["metadata"]["labels"]["etcd.lifeboat.dev/schedule"] == schedule);
    backups.retain(|b| is_condition(b, "Complete", "True"));
    Ok(backups)
}

async fn wait_runs(cluster: &TestCluster, schedule: &str, number: usize, limit: Duration) -> Result<Vec<Value>> {
    eventually(&format!("{number} good runs of {schedule}"), limit, async || {
        let good = good_runs(cluster, schedule).await?;
        anyhow::Ok((good.len() >= number).then_some(good))
    })
    .await
    .with_context(|| cluster.log_tails())
}

async fn run_now(cluster: &TestCluster, schedule: &str, value: &str) -> Result<()> {
    let asked = format!("{RUN_NOW}={value}");
    cluster.kubectl(&["annotate", "--overwrite", "etcdbs", schedule, &asked]).await.map(drop)
}

/// A schedule that runs when it is asked to, and keeps so many.
fn by_hand(name: &str, last: i32) -> Value {
    let mut object = schedule(name, "@yearly", "offsite");
    object["spec"]["suspend"] = json!(true);
    object["spec"]["retention"] =
        json!({"keepLast": last, "keepDaily": 0, "keepWeekly": 0, "keepMonthly": 0, "minimumHealthy": 1});
    object
}

async fn expressions_mean_what_cron_makes_of_them(cluster: &TestCluster) -> Result<()> {
    for (name, cron, says) in [
        ("ninety", "*/90 * * * *", "minute 0 past every hour"),
        ("sunday", "0 3 * * Sunday", "Sunday"),
        ("from-five", "5/20 * * * *", "minute 5, 25, and 45"),
    ] {
        cluster.apply(&schedule(name, cron, "offsite")).await?;
        let seen = cluster.wait_for("etcdbs", name, MINUTE, |s| is_condition(s, "Ready", "True")).await?;
        ensure!(seen["status"]["description"].as_str().unwrap().contains(says), "{cron}: {:#}", seen["status"]);
    }
    for (name, cron, zone, says) in [
        ("as-cnpg", "0 0 3 * * *", "Etc/UTC", "\"0 3 * * *\""),
        ("every", "@every 6h", "Etc/UTC", "\"0 */6 * * *\""),
        ("zoned", "TZ=Europe/Berlin 0 6 * * *", "Etc/UTC", "spec.timeZone: Europe/Berlin"),
        ("city", "0 6 * * *", "Berlin", "Europe/Berlin"),
    ] {
        cluster.apply(&with(schedule(name, cron, "offsite"), "spec.timeZone", json!(zone))).await?;
        let seen = cluster.wait_for("etcdbs", name, MINUTE, |s| is_condition(s, "Stalled", "True")).await?;
        ensure!(ready(&seen).1.contains(says), "{cron}: {:?}", ready(&seen));
    }
    cluster.kubectl(&["delete", "etcdbs", "--all"]).await.map(drop)
}

async fn an_object_in_another_namespace_is_warned_of(cluster: &TestCluster) -> Result<()> {
    let object = schedule("lost", "@daily", "offsite").to_string();
    // Its words are seen only where it makes the command fail.
    let create = async |namespace: &str| {
        let args = ["-n", namespace, "create", "--dry-run=server", "--warnings-as-errors", "-f", "-"];
        cluster.bed.kubectl_with_input(&args, &object).await
    };
    eventually("a warning", MINUTE, async || {
        let said = create("default").await.err().map(|error| format!("{error:#}")).unwrap_or_default();
        anyhow::Ok(said.contains("looks at no other namespace").then(|| println!("{said}")))
    })
    .await?;
    create(&cluster.namespace).await.map(drop)
}

/// Where agents may not restore, the words name the command for this one master.
async fn a_member_is_brought_back_by_hand_where_agents_may_not(cluster: &TestCluster) -> Result<()> {
    let node = &cluster.node_names()[1];
    let wanted = json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdRestore", "metadata": {"name": "one"},
        "spec": {"member": {"nodeName": node}}});
    cluster.apply(&wanted).await?;
    let says = |r: &Value| ready(r).1.contains("lifeboat etcd reinitialize");
    let seen = cluster.wait_for("etcdr", "one", MINUTE, says).await?;
    ensure!(!ready(&seen).1.contains("lifeboat restore"), "{:?}", ready(&seen));
    cluster.kubectl(&["delete", "etcdr", "one"]).await.map(drop)
}

/// A policy by age says the age.
async fn an_age_is_said(cluster: &TestCluster) -> Result<()> {
    let aged = with(by_hand("aged", 1), "spec.retention.maxAgeDays", json!(1));
    cluster.apply(&aged).await?;
    run_now(cluster, "aged", "once").await?;
    wait_runs(cluster, "aged", 1, MINUTE).await?;
    let is_said = |s: &Value| s["status"].to_string().contains("1 day");
    cluster.wait_for("etcdbs", "aged", MINUTE, is_said).await.map(drop)
}

async fn the_same_word_asks_twice(cluster: &TestCluster) -> Result<()> {
    cluster.apply(&by_hand("asked", 9)).await?;
    run_now(cluster, "asked", "true").await?;
    wait_runs(cluster, "asked", 1, MINUTE).await?;
    run_now(cluster, "asked", "true").await?;
    wait_runs(cluster, "asked", 2, MINUTE).await?;
    // A moment is read back by whoever wrote it.
    let moment = Timestamp::now().as_second().to_string();
    run_now(cluster, "asked", &moment).await?;
    wait_runs(cluster, "asked", 3, MINUTE).await?;
    let seen = cluster.get("etcdbs", "asked").await?.context("no schedule")?;
    ensure!(seen["metadata"]["annotations"][RUN_NOW] == moment && seen["status"]["lastRunNow"] == moment, "{seen:#}");
    Ok(())
}

/// As GitOps tools do it.
async fn a_schedule_applied_again_leaves_the_archives_of_the_old_one(cluster: &TestCluster) -> Result<()> {
    cluster.apply(&by_hand("again", 9)).await?;
    for number in 1..=3 {
        run_now(cluster, "again", &format!("old-{number}")).await?;
        wait_runs(cluster, "again", number, MINUTE).await?;
    }
    cluster.relist("offsite").await?;
    // Runs that follow each other within a second are named after the next ones, and seconds tell two schedules apart.
    eventually("a second later than any run", MINUTE, async || {
        let now = format!("again-{}", Timestamp::now().strftime("%Y%m%d%H%M%S"));
        let runs = good_runs(cluster, "again").await?;
        anyhow::Ok(
            runs.iter().all(|run| run["metadata"]["name"].as_str().unwrap_or_default() < now.as_str()).then_some(()),
        )
    })
    .await?;
    cluster.kubectl(&["delete", "etcdbs", "again"]).await?;
    cluster.apply(&by_hand("again", 1)).await?;
    let says = |s: &Value| ready(s).1.contains("3 archives of an earlier schedule");
    cluster.wait_for("etcdbs", "again", MINUTE, says).await?;
    for number in 1..=2 {
        run_now(cluster, "again", &format!("new-{number}")).await?;
        eventually("the new run", MINUTE, async || {
            let runs = good_runs(cluster, "again").await?;
            let asked = format!("new-{number}");
            anyhow::Ok(runs.iter().any(|b| b["metadata"]["annotations"][RUN_NOW] == asked.as_str()).then_some(()))
        })
        .await?;
    }
    // Its own policy is at work, and goes by its own runs.
    let left = eventually("the first new run to go", 2 * MINUTE, async || {
        let runs = good_runs(cluster, "again").await?;
        let asked = |b: &Value| b["metadata"]["annotations"][RUN_NOW].as_str().unwrap_or_default().to_owned();
        let mut asked: Vec<String> = runs.iter().map(asked).collect();
        asked.sort();
        anyhow::Ok((!asked.contains(&"new-1".to_owned())).then_some(asked))
    })
    .await
    .with_context(|| cluster.log_tails())?;
    ensure!(left == ["new-2", "old-1", "old-2", "old-3"], "{left:?}");
    cluster.apply(&with(by_hand("again", 1), "spec.adoptArchives", json!(true))).await?;
    eventually("adopted archives to go", 2 * MINUTE, async || {
        anyhow::Ok((good_runs(cluster, "again").await?.len() == 1).then_some(()))
    })
    .await
    .with_context(|| cluster.log_tails())
}

async fn a_location_that_leads_elsewhere_says_so(cluster: &TestCluster) -> Result<()> {
    cluster.create_location("moved").await?;
    cluster.apply(&backup("there", "moved")).await?;
    cluster.wait_for("etcdb", "there", MINUTE, |b| is_condition(b, "Complete", "True")).await?;
    cluster.relist("moved").await?;
    let lead = async |prefix: &str| {
        let patch = json!({"spec": {"s3": {"prefix": prefix}}}).to_string();
        cluster.kubectl(&["patch", "etcdbl", "moved", "--type=merge", "-p", &patch]).await
    };
    lead("elsewhere").await?;
    let moved = cluster.wait_for("etcdb", "there", 2 * MINUTE, |b| ready(b).0 == "ArchiveMissing").await?;
    println!("{}", ready(&moved).1);
    ensure!(ready(&moved).1.contains("leads elsewhere now") && !ready(&moved).1.contains("is gone"), "{moved:#}");
    lead("moved").await?;
    cluster.wait_for("etcdb", "there", 3 * MINUTE, |b| is_condition(b, "Ready", "True")).await.map(drop)
}

async fn a_first_run_that_a_wrong_key_failed_is_made_up_for(cluster: &TestCluster) -> Result<()> {
    let objects = cluster.s3_objects("mended", "mended");
    cluster.apply(&objects.all()).await?;
    cluster.apply(&with(objects.secret(), "stringData.AWS_SECRET_ACCESS_KEY", json!("wrong"))).await?;
    // Tried with the wrong key from the first moment of its spec on.
    cluster.apply(&with(objects.location(), "spec.s3.storageClass", json!("STANDARD"))).await?;
    cluster.wait_for("etcdbl", "mended", 2 * MINUTE, |l| ready(l).0 == "AccessDenied").await?;
    cluster.apply(&with(schedule("first", "@weekly", "mended"), "spec.runOnCreate", json!(true))).await?;
    let failed = |s: &Value| is_condition(s, "LastBackupSucceeded", "False");
    cluster.wait_for("etcdbs", "first", 3 * MINUTE, failed).await?;
    cluster.apply(&objects.secret()).await?;
    wait_runs(cluster, "first", 1, 4 * MINUTE).await?;
    let seen = cluster.wait_for("etcdbs", "first", MINUTE, |s| !failed(s)).await?;
    ensure!(seen["status"]["consecutiveFailures"] == 0, "{:#}", seen["status"]);
    cluster.kubectl(&["delete", "etcdbs", "first"]).await.map(drop)
}

/// A webhook that was not removed with its service, as policy engines leave them.
fn forgotten_webhook(groups: &[&str], namespace: &str) -> Value {
    json!({"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration",
        "metadata": {"name": "forgotten"}, "webhooks": [{"name": "forgotten.example.org", "sideEffects": "None",
            "admissionReviewVersions": ["v1"], "failurePolicy": "Fail",
            "clientConfig": {"service": {"namespace": "policy-engine", "name": "removed"}},
            "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": namespace}},
            "rules": [{"apiGroups": groups, "apiVersions": ["*"], "operations": ["*"], "resources": ["*"]}]}]})
}

async fn a_webhook_that_refuses_writes_is_told_where_people_look(cluster: &mut TestCluster) -> Result<()> {
    cluster.apply(&schedule("minutely", "* * * * *", "offsite")).await?;
    let mut number = wait_runs(cluster, "minutely", 1, 2 * MINUTE).await?.len();
    for (groups, says, waits_for) in [
        (["etcd.lifeboat.dev"], "no backup can be made", "new objects are refused"),
        // Leases too.
        (["*"], "no operator can lead", "the lease is refused"),
    ] {
        cluster
            .bed
            .kubectl_with_input(&["apply", "-f", "-"], &forgotten_webhook(&groups, &cluster.namespace).to_string())
            .await?;
        let refused = |s: &Value| ready(s).0 == "WriteRefused" && ready(s).1.contains(says);
        let seen = cluster.wait_for_while_restarting("etcdbs", "minutely", 3 * MINUTE, refused).await?;
        println!("{}", ready(&seen).1);
        ensure!(ready(&seen).1.contains("forgotten.example.org"), "{seen:#}");
        let readyz = cluster.http(ServingProcess::Operator, "/readyz").await?;
        ensure!(readyz.contains(waits_for), "{readyz}");
        cluster.bed.kubectl(&["delete", "validatingwebhookconfiguration", "forgotten"]).await?;
        let good = |s: &Value| is_condition(s, "Ready", "True");
        cluster.wait_for_while_restarting("etcdbs", "minutely", 2 * MINUTE, good).await?;
        number = wait_runs(cluster, "minutely", number + 1, 3 * MINUTE).await?.len();
    }
    eventually("an operator that is ready", MINUTE, async || {
        anyhow::Ok((cluster.http(ServingProcess::Operator, "/readyz").await? == "ok\n").then_some(()))
    })
    .await
}

/// Longer than the pause that Kubernetes' clients come to between two tries.
const OUTAGE: Duration = Duration::from_secs(150);

async fn after_an_outage_of_the_api_server_work_begins_within_seconds(cluster: &mut TestCluster) -> Result<()> {
    let strict = with(schedule("minutely", "* * * * *", "offsite"), "spec.startingDeadlineSeconds", json!(10));
    cluster.apply(&strict).await?;
    let lines = |cluster: &TestCluster| -> Result<usize> {
        Ok(std::fs::read_to_string(cluster.operators[0].log())?.lines().count())
    };
    let before = lines(cluster)?;
    let first = cluster.node_names()[0].clone();
    cluster.node(&first)?.stop_pod("kube-apiserver").await?;
    let begun = Instant::now();
    while begun.elapsed() < OUTAGE {
        cluster.restart_ended().await?;
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    let said = lines(cluster)? - before;
    println!("{said} lines of the operator in {OUTAGE:?}");
    ensure!(said < 60, "{}", cluster.log_tails());
    cluster.node(&first)?.start_pod("kube-apiserver").await?;
    cluster.bed.api_ready(MINUTE).await?;
    let back = Instant::now();
    cluster.apply(&backup("after", "offsite")).await?;
    let has_begun = |b: &Value| b.pointer("/status/execution").is_some() || is_terminal(b);
    cluster.wait_for_while_restarting("etcdb", "after", 2 * MINUTE, has_begun).await?;
    println!("an agent began {:?} after the API server was back", back.elapsed());
    ensure!(back.elapsed() < Duration::from_secs(30), "{:?}\n{}", back.elapsed(), cluster.log_tails());
    // Slots went by; the event of that is gone after an hour.
    let missed = |s: &Value| s["status"]["missedRuns"]["count"].as_i64().is_some_and(|count| count > 0);
    let seen = cluster.wait_for_while_restarting("etcdbs", "minutely", 2 * MINUTE, missed).await?;
    println!("{}", seen["status"]["missedRuns"]);
    let metrics = cluster.http(ServingProcess::Operator, "/metrics").await?;
    ensure!(metrics.contains(r#"lifeboat_schedule_missed_runs{schedule="minutely"}"#), "{metrics}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn schedules_and_objects_as_people_type_them() -> Result<()> {
    let mut cluster = TestCluster::start(ClusterSetup::named("casesop")).await?;
    cluster.create_location("offsite").await?;
    expressions_mean_what_cron_makes_of_them(&cluster).await?;
    an_object_in_another_namespace_is_warned_of(&cluster).await?;
    a_member_is_brought_back_by_hand_where_agents_may_not(&cluster).await.context("a member")?;
    an_age_is_said(&cluster).await.context("an age")?;
    the_same_word_asks_twice(&cluster).await?;
    a_schedule_applied_again_leaves_the_archives_of_the_old_one(&cluster).await?;
    a_location_that_leads_elsewhere_says_so(&cluster).await?;
    a_first_run_that_a_wrong_key_failed_is_made_up_for(&cluster).await?;
    a_webhook_that_refuses_writes_is_told_where_people_look(&mut cluster).await?;
    after_an_outage_of_the_api_server_work_begins_within_seconds(&mut cluster).await?;
    cluster.shutdown().await
}

/// As `echo KEY | base64`, k3s and Velero leave keys, and as Windows leaves certificates.
async fn keys_are_taken_as_other_tools_name_them(cluster: &TestCluster) -> Result<()> {
    let objects = cluster.s3_objects("keys", "keys");
    let (id, key) = (objects.access_key, objects.secret_key);
    let cloud = format!("[default]\naws_access_key_id={id}\naws_secret_access_key={key}\n");
    for (case, data) in [
        ("short", json!({"accesskey": format!("{id}\n"), "secretkey": format!("{key}\r\n")})),
        ("k3s", json!({"etcd-s3-access-key": id, "etcd-s3-secret-key": key, "etcd-s3-bucket": "x"})),
        ("velero", json!({"cloud": cloud})),
    ] {
        let mut all = serde_json::to_string(&objects.all())?;
        all = all.replace("\"keys\"", &format!("\"keys-{case}\""));
        let mut all: Value = serde_json::from_str(&all)?;
        all["items"][0]["stringData"] = data;
        all["items"][1]["data"]["ca.crt"] = json!(objects.ca_pem.replace('\n', "\r\n"));
        cluster.apply(&all).await?;
        let name = format!("keys-{case}");
        cluster.wait_for("etcdbl", &name, MINUTE, |l| is_condition(l, "Ready", "True")).await.context(case)?;
    }
    let mut none = objects.all();
    none["items"][0]["stringData"] = json!({"user": id, "password": key});
    cluster.apply(&none).await?;
    let seen = cluster.wait_for("etcdbl", "keys", MINUTE, |l| ready(l).0 == "CredentialsMissing").await?;
    ensure!(ready(&seen).1.contains("it has password, user") && !ready(&seen).1.contains(key), "{:?}", ready(&seen));
    Ok(())
}

/// By a lifecycle rule that keeps nothing for more than a month.
async fn an_owner_record_that_went_is_made_anew_with_all_masters(cluster: &TestCluster) -> Result<()> {
    let run_on = async |name: &str, node: &str| {
        cluster.apply(&with(backup(name, "offsite"), "spec.source", json!({"nodeName": node}))).await?;
        cluster.wait_for("etcdb", name, 2 * MINUTE, is_terminal).await
    };
    let nodes = cluster.node_names();
    let first = run_on("owned", &nodes[0]).await?;
    let owner = cluster.place_of(&first).join("../../owner.json");
    std::fs::remove_file(&owner)?;
    let second = run_on("claims", &nodes[1]).await?;
    let document: Value = serde_json::from_slice(&std::fs::read(&owner)?)?;
    let hosts = document["payload"]["hosts"].as_array().context("no hosts")?;
    ensure!(is_condition(&second, "Complete", "True") && hosts.len() == nodes.len(), "{document}\n{second:#}");
    let third = run_on("another", &nodes[2]).await?;
    ensure!(is_condition(&third, "Complete", "True"), "{third:#}");
    Ok(())
}

/// And applied again, as GitOps tools do it that prune first.
async fn a_location_that_is_deleted_is_missed_and_taken_up_again(cluster: &TestCluster) -> Result<()> {
    cluster.create_location("pruned").await?;
    cluster.apply(&with(by_hand("pruned", 9), "spec.template.spec.locationRef.name", json!("pruned"))).await?;
    run_now(cluster, "pruned", "first").await?;
    wait_runs(cluster, "pruned", 1, MINUTE).await?;
    cluster.kubectl(&["delete", "etcdbl", "pruned"]).await?;
    let seen = cluster.wait_for("etcdbs", "pruned", MINUTE, |s| ready(s).0 == "LocationMissing").await?;
    ensure!(ready(&seen).1.contains("location pruned does not exist"), "{:?}", ready(&seen));
    run_now(cluster, "pruned", "second").await?;
    cluster.create_location("pruned").await?;
    wait_runs(cluster, "pruned", 2, 2 * MINUTE).await?;
    cluster.wait_for("etcdbs", "pruned", MINUTE, |s| is_condition(s, "Ready", "True")).await.map(drop)
}

/// `count/etcdbackups.etcd.lifeboat.dev` of a ResourceQuota, and a namespace full of records.
async fn a_quota_that_is_reached_is_told_where_people_look(cluster: &TestCluster) -> Result<()> {
    let quota = json!({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "records"},
        "spec": {"hard": {"count/etcdbackups.etcd.lifeboat.dev": "0"}}});
    cluster.apply(&by_hand("limited", 9)).await?;
    cluster.apply(&quota).await?;
    // Objects of kinds that are new to its controller are counted by the next pass over all, every five minutes.
    let counted = |q: &Value| q["status"]["used"]["count/etcdbackups.etcd.lifeboat.dev"].is_string();
    cluster.wait_for("resourcequota", "records", 6 * MINUTE, counted).await?;
    run_now(cluster, "limited", "please").await?;
    let is_told = |s: &Value| ready(s).0 == "WriteRefused" && ready(s).1.contains("exceeded quota: records");
    let seen = cluster.wait_for("etcdbs", "limited", 2 * MINUTE, is_told).await?;
    println!("{}", ready(&seen).1);
    cluster.kubectl(&["delete", "resourcequota", "records"]).await?;
    wait_runs(cluster, "limited", 1, 2 * MINUTE).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn objects_as_other_tools_keep_them() -> Result<()> {
    let cluster = TestCluster::start(ClusterSetup::named("caseskept")).await?;
    cluster.create_location("offsite").await?;
    keys_are_taken_as_other_tools_name_them(&cluster).await?;
    an_owner_record_that_went_is_made_anew_with_all_masters(&cluster).await?;
    cluster.shutdown().await
}

#[tokio::test(flavor = "multi_thread")]
async fn objects_that_are_pruned_or_limited() -> Result<()> {
    let cluster = TestCluster::start(ClusterSetup::named("caseslimit")).await?;
    cluster.create_location("offsite").await?;
    a_quota_that_is_reached_is_told_where_people_look(&cluster).await?;
    a_location_that_is_deleted_is_missed_and_taken_up_again(&cluster).await?;
    cluster.shutdown().await
}

/// Archives of other hours that look as if `busy` had made them.
const ARCHIVES: i64 = 200;

fn make_archives(cluster: &TestCluster, pattern: &Value) -> Result<()> {
    let place = cluster.place_of(pattern);
    let add =
        |number| add_scheduled_archive(&place, "busy", Timestamp::now() - SignedDuration::from_hours(number), number);
    (1..=ARCHIVES).try_for_each(add)
}

/// A day of which nothing else is there.
const LONG_AGO: &str = "20260101-";

/// What deletions of months ago left: the word that each archive was given up.
fn make_marks(cluster: &TestCluster, pattern: &Value) -> Result<()> {
    let place = cluster.place_of(pattern);
    for number in 0..ARCHIVES {
        let other = place.with_file_name(format!("{LONG_AGO}{:06}-{number:08x}", number % 60));
        std::fs::create_dir(&other)?;
        let mark = std::fs::File::create(other.join("expired.json"))?;
        mark.set_modified(SystemTime::now() - 60 * 24 * 60 * MINUTE)?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn runs_begin_on_time_while_hundreds_of_archives_are_let_go() -> Result<()> {
    let cluster = TestCluster::start(ClusterSetup::named("busy")).await?;
    cluster.create_location("offsite").await?;
    cluster.apply(&backup("pattern", "offsite")).await?;
    let pattern = cluster.wait_for("etcdb", "pattern", MINUTE, |b| is_condition(b, "Complete", "True")).await?;
    make_archives(&cluster, &pattern)?;
    make_marks(&cluster, &pattern)?;
    let keeping = |last: i64| {
        let mut busy = with(by_hand("busy", 1), "spec.retention.keepLast", json!(last));
        busy["spec"]["schedule"] = json!("* * * * *");
        busy["spec"]["suspend"] = json!(false);
        with(busy, "spec.adoptArchives", json!(true))
    };
    cluster.apply(&keeping(1_000)).await?;
    // It may take longer to make all records than that waits.
    let _ = cluster.relist("offsite").await;
    wait_runs(&cluster, "busy", usize::try_from(ARCHIVES)?, 5 * MINUTE).await?;
    let begun = Timestamp::now();
    cluster.apply(&keeping(5)).await?;
    let clock = Instant::now();
    let late = |b: &Value| {
        let time = |pointer: &str| b.pointer(pointer)?.as_str()?.parse::<Timestamp>().ok();
        let slot = time("/metadata/annotations/etcd.lifeboat.dev~1slot").filter(|slot| *slot > begun)?;
        let start = time("/status/execution/startTime").unwrap_or_else(Timestamp::now);
        Some(start.duration_since(slot).as_secs())
    };
    let mut latest = std::collections::BTreeMap::new();
    let mut left = usize::MAX;
    while left > 10 || latest.is_empty() {
        ensure!(clock.elapsed() < 8 * MINUTE, "{left} are left\n{}", cluster.log_tails());
        let runs = cluster.list("etcdb").await?;
        left = runs.len();
        latest.extend(runs.iter().filter_map(|b| Some((b["metadata"]["name"].to_string(), late(b)?))));
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    println!("{ARCHIVES} archives went in {:?}; seconds late: {latest:?}", clock.elapsed());
    ensure!(!latest.is_empty() && latest.values().all(|late| *late < 30), "{latest:?}\n{}", cluster.log_tails());
    let seen = cluster.get("etcdbs", "busy").await?.context("no schedule")?;
    ensure!(!seen["status"]["missedRuns"].to_string().contains("has not begun"), "{:#}", seen["status"]);
    eventually("words about archives that went long ago to go", 5 * MINUTE, async || {
        let left = std::fs::read_dir(cluster.place_of(&pattern).join(".."))?.flatten();
        let left = left.filter(|entry| entry.file_name().to_string_lossy().starts_with(LONG_AGO)).count();
        anyhow::Ok((left == 0).then_some(()))
    })
    .await?;
    for agent in cluster.agents.values() {
        let deleted = std::fs::read_to_string(agent.log())?.matches("the archive was deleted").count();
        println!("{}: {deleted}", agent.log().display());
        ensure!(deleted > usize::try_from(ARCHIVES)? / 10, "one agent did the work of all");
    }
    cluster.shutdown().await
}
