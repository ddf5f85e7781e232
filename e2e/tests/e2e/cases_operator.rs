//! Schedules, locations and other objects as people write them, and what becomes of them over months.

use std::collections::BTreeMap;
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context, Result, ensure};
use jiff::{SignedDuration, Timestamp};
use lifeboat_e2e::bucket::add_scheduled_archive;
use lifeboat_e2e::cluster::{ClusterSetup, ServingProcess, TestCluster, is_condition, is_terminal};
use lifeboat_e2e::manifests::{backup, schedule};
use lifeboat_e2e::requests::reason;
use lifeboat_e2e::shared::SharedCluster::Plain;
use lifeboat_e2e::steps::{
    LIMIT, assert_message, ensure_names, file_names, line_naming, manual_schedule, message, text, with,
};
use lifeboat_e2e::wait::eventually;
use lifeboat_e2e::wording::leading_parts;
use serde_json::{Value, json};

const MINUTE: Duration = Duration::from_secs(60);
const RUN_NOW: &str = "/metadata/annotations/etcd.lifeboat.dev~1run-now";

#[tokio::test]
async fn cron_expressions_are_described_as_cron_reads_them() -> Result<()> {
    let name = "described";
    let cluster = Plain.attach(name).await?;
    cluster.create_location(name).await?;
    let mut descriptions = String::new();
    for (index, cron) in ["*/90 * * * *", "0 3 * * Sunday", "5/20 * * * *"].into_iter().enumerate() {
        let own = format!("{name}-{index}");
        cluster.apply(&schedule(&own, cron, name)).await?;
        let seen = cluster.wait_true("etcdbs", &own, "Ready").await?;
        descriptions += &format!("{cron}: {}\n", text(&seen, "/status/description"));
    }
    assert_message("cron_descriptions", &descriptions);
    cluster.shutdown().await
}

#[tokio::test]
async fn the_syntax_of_other_schedulers_is_refused_with_a_replacement() -> Result<()> {
    let name = "dialects";
    let cluster = Plain.attach(name).await?;
    cluster.create_location(name).await?;
    for (case, cron, zone, replacement) in [
        ("cnpg", "0 0 3 * * *", "Etc/UTC", "\"0 3 * * *\""),
        ("every", "@every 6h", "Etc/UTC", "\"0 */6 * * *\""),
        ("zoned", "TZ=Europe/Berlin 0 6 * * *", "Etc/UTC", "spec.timeZone: Europe/Berlin"),
        ("city", "0 6 * * *", "Berlin", "Europe/Berlin"),
    ] {
        let own = format!("{name}-{case}");
        cluster.apply(&with(schedule(&own, cron, name), "spec.timeZone", json!(zone))).await?;
        let seen = cluster.wait_true("etcdbs", &own, "Stalled").await?;
        ensure!(reason(&seen, "Ready") == "InvalidSchedule", "{seen:#}");
        ensure_names(message(&seen, "Ready"), &[replacement])?;
    }
    cluster.shutdown().await
}

#[tokio::test]
async fn an_object_in_another_namespace_gets_a_warning() -> Result<()> {
    let cluster = Plain.attach("misplaced").await?;
    let object = schedule("misplaced", "@daily", "offsite").to_string();
    // A warning is returned only if it makes the command fail.
    let create = async |namespace: &str| {
        let args = ["-n", namespace, "create", "--dry-run=server", "--warnings-as-errors", "-f", "-"];
        cluster.bed.kubectl_with_input(&args, &object).await
    };
    let warning = eventually("a warning", LIMIT, async || {
        let said = create("default").await.err().map(|error| format!("{error:#}")).unwrap_or_default();
        anyhow::Ok(said.lines().find_map(|line| Some(line.split_once("': ")?.1.to_owned())))
    })
    .await?;
    assert_message("object_in_another_namespace", &warning);
    create(&cluster.namespace).await.map(drop)
}

#[tokio::test]
async fn if_agents_may_not_restore_a_member_restore_names_the_command_for_that_node() -> Result<()> {
    let name = "onemember";
    let cluster = Plain.attach(name).await?;
    let wanted = json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdRestore", "metadata": {"name": name},
        "spec": {"member": {"nodeName": "master-1"}}});
    cluster.apply(&wanted).await?;
    let seen = cluster.wait_until("etcdr", name, |r| message(r, "Ready").contains("lifeboat member repair")).await?;
    ensure!(!message(&seen, "Ready").contains("lifeboat restore"), "{seen:#}");
    cluster.shutdown().await
}

#[tokio::test]
async fn the_status_describes_a_retention_by_age() -> Result<()> {
    let name = "maxage";
    let cluster = Plain.attach(name).await?;
    cluster.create_location(name).await?;
    cluster.apply(&with(manual_schedule(name, name, 1), "spec.retention.maxAgeDays", json!(1))).await?;
    cluster.run_now(name, "once").await?;
    cluster.wait_until("etcdbs", name, |s| s["status"].to_string().contains("1 day")).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn the_same_run_now_value_requests_another_run() -> Result<()> {
    let name = "twice";
    let cluster = Plain.attach(name).await?;
    cluster.create_location(name).await?;
    cluster.apply(&manual_schedule(name, name, 9)).await?;
    for count in 1..=2 {
        cluster.annotate("etcdbs", name, "run-now", Some("true")).await?;
        cluster.wait_runs(name, count).await?;
    }
    cluster.shutdown().await
}

#[tokio::test]
async fn a_timestamp_as_run_now_value_can_be_read_back() -> Result<()> {
    let name = "timestamp";
    let cluster = Plain.attach(name).await?;
    cluster.create_location(name).await?;
    cluster.apply(&manual_schedule(name, name, 9)).await?;
    let moment = Timestamp::now().as_second().to_string();
    cluster.run_now(name, &moment).await?;
    let seen = cluster.object("etcdbs", name).await?;
    ensure!(text(&seen, RUN_NOW) == moment && seen["status"]["lastRunNow"] == moment, "{seen:#}");
    cluster.shutdown().await
}

/// As GitOps tools do it.
#[tokio::test]
async fn a_recreated_schedule_keeps_the_archives_of_the_old_one_until_it_adopts_them() -> Result<()> {
    let name = "recreated";
    let cluster = Plain.attach(name).await?;
    cluster.create_location(name).await?;
    cluster.apply(&manual_schedule(name, name, 9)).await?;
    for value in ["old-1", "old-2", "old-3"] {
        cluster.run_now(name, value).await?;
    }
    cluster.relist(name).await?;
    // Runs that follow each other within a second are named after the next ones, and seconds tell two schedules apart.
    eventually("a second later than any run", LIMIT, async || {
        let now = format!("{name}-{}", Timestamp::now().strftime("%Y%m%d%H%M%S"));
        let runs = cluster.complete_runs(name).await?;
        anyhow::Ok(runs.iter().all(|run| text(run, "/metadata/name") < now.as_str()).then_some(()))
    })
    .await?;
    cluster.delete("etcdbs", name).await?;
    cluster.apply(&manual_schedule(name, name, 1)).await?;
    let told = cluster.wait_until("etcdbs", name, |s| message(s, "Ready").contains("spec.adoptArchives")).await?;
    assert_message("archives_of_earlier_schedule", message(&told, "Ready"));
    for value in ["new-1", "new-2"] {
        cluster.run_now(name, value).await?;
    }
    let wait_left = async |expected: &[&str]| {
        let is_left = async || {
            let runs = cluster.complete_runs(name).await?;
            let left: Vec<&str> = runs.iter().map(|run| text(run, RUN_NOW)).collect();
            ensure!(left == expected, "{left:?}");
            Ok(Some(()))
        };
        eventually("retention", LIMIT, is_left).await.with_context(|| cluster.log_tails())
    };
    wait_left(&["old-1", "old-2", "old-3", "new-2"]).await?;
    cluster.apply(&with(manual_schedule(name, name, 1), "spec.adoptArchives", json!(true))).await?;
    wait_left(&["new-2"]).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_location_that_leads_elsewhere_says_so() -> Result<()> {
    let name = "moved";
    let cluster = Plain.attach(name).await?;
    cluster.create_location(name).await?;
    cluster.back_up(name, name).await?;
    cluster.relist(name).await?;
    cluster.patch("etcdbl", name, &json!({"spec": {"s3": {"prefix": "moved-elsewhere"}}})).await?;
    let missing = cluster.wait_reason("etcdb", name, "ArchiveMissing").await?;
    assert_message("location_leads_elsewhere", message(&missing, "Ready"));
    cluster.patch("etcdbl", name, &json!({"spec": {"s3": {"prefix": name}}})).await?;
    cluster.wait_true("etcdb", name, "Ready").await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_first_run_that_failed_on_a_wrong_key_is_repeated_once_the_key_is_fixed() -> Result<()> {
    let name = "fixedkey";
    let cluster = Plain.attach(name).await?;
    let objects = cluster.s3_objects(name, name);
    for object in [with(objects.secret(), "stringData.AWS_SECRET_ACCESS_KEY", json!("wrong")), objects.ca()] {
        cluster.apply(&object).await?;
    }
    cluster.apply(&objects.location()).await?;
    cluster.wait_reason("etcdbl", name, "AccessDenied").await?;
    cluster.apply(&with(schedule(name, "@yearly", name), "spec.runOnCreate", json!(true))).await?;
    let has_failed = |s: &Value| is_condition(s, "LastBackupSucceeded", "False");
    cluster.wait_until("etcdbs", name, has_failed).await?;
    cluster.apply(&objects.secret()).await?;
    cluster.wait_true("etcdbl", name, "Ready").await?;
    cluster.wait_runs(name, 1).await?;
    let seen = cluster.wait_until("etcdbs", name, |s| !has_failed(s)).await?;
    ensure!(seen["status"]["consecutiveFailures"] == 0, "{:#}", seen["status"]);
    cluster.shutdown().await
}

/// One node with a location and the schedule `manual`.
async fn start_with_schedule(name: &str) -> Result<TestCluster> {
    let cluster = TestCluster::start(ClusterSetup::one_node(name)).await?;
    cluster.create_location("offsite").await?;
    cluster.apply(&manual_schedule("manual", "offsite", 9)).await?;
    cluster.wait_true("etcdbs", "manual", "Ready").await?;
    Ok(cluster)
}

/// Registers a webhook whose service was removed, as policy engines leave them, and waits until it is in force.
async fn forget_webhook(cluster: &TestCluster, group: &str) -> Result<()> {
    let webhook = json!({"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration",
        "metadata": {"name": "forgotten"}, "webhooks": [{"name": "forgotten.example.org", "sideEffects": "None",
            "admissionReviewVersions": ["v1"], "failurePolicy": "Fail",
            "clientConfig": {"service": {"namespace": "policy-engine", "name": "removed"}},
            "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": cluster.namespace}},
            "rules": [{"apiGroups": [group], "apiVersions": ["*"], "operations": ["*"], "resources": ["*"]}]}]});
    cluster.apply(&webhook).await?;
    eventually("the webhook to refuse", LIMIT, async || {
        anyhow::Ok(cluster.annotate("etcdbl", "offsite", "probe", Some("x")).await.err().map(drop))
    })
    .await
}

/// The schedule and the readiness probe name the webhook until it is removed. `snapshot` holds what they report
/// before the message of the API server.
async fn expect_refusal_until_webhook_is_removed(cluster: &mut TestCluster, snapshot: &str) -> Result<()> {
    let is_refused = |s: &Value| reason(s, "Ready") == "WriteRefused";
    let seen = cluster.wait_for_while_restarting("etcdbs", "manual", LIMIT, is_refused).await?;
    let readyz = cluster.http(ServingProcess::Operator, "/readyz").await?;
    ensure_names(message(&seen, "Ready"), &["forgotten.example.org"])?;
    let reports = [message(&seen, "Ready"), line_naming(&readyz, "forgotten.example.org")?];
    assert_message(snapshot, &reports.map(|report| leading_parts(report, 1)).join("\n"));
    cluster.bed.kubectl(&["delete", "validatingwebhookconfiguration", "forgotten"]).await?;
    cluster.wait_for_while_restarting("etcdbs", "manual", LIMIT, |s| is_condition(s, "Ready", "True")).await?;
    eventually("the operator to be ready", LIMIT, async || {
        anyhow::Ok((cluster.http(ServingProcess::Operator, "/readyz").await? == "ok\n").then_some(()))
    })
    .await
}

#[tokio::test]
async fn a_webhook_that_refuses_backups_is_reported_and_the_run_follows_later() -> Result<()> {
    let mut cluster = start_with_schedule("webhook").await?;
    // The run must be due when the webhook is there, and the webhook would refuse the request for it.
    cluster.operators[0].terminate(Duration::from_secs(20)).await?;
    cluster.annotate("etcdbs", "manual", "run-now", Some(&Timestamp::now().as_second().to_string())).await?;
    forget_webhook(&cluster, "etcd.lifeboat.dev").await?;
    expect_refusal_until_webhook_is_removed(&mut cluster, "webhook_refuses_backups").await?;
    cluster.wait_runs("manual", 1).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_webhook_that_refuses_the_leader_lease_is_reported() -> Result<()> {
    let mut cluster = start_with_schedule("leaseless").await?;
    forget_webhook(&cluster, "*").await?;
    expect_refusal_until_webhook_is_removed(&mut cluster, "webhook_refuses_lease").await?;
    cluster.run_now("manual", "after").await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn an_exhausted_quota_is_reported_and_the_run_follows_later() -> Result<()> {
    let cluster = start_with_schedule("quota").await?;
    let none = json!({"count/etcdbackups.etcd.lifeboat.dev": "0"});
    let quota = json!({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "records"},
        "spec": {"hard": none}});
    cluster.apply(&quota).await?;
    // What the controller manager writes, up to five minutes after it has learned of a new kind.
    let counted = json!({"status": {"hard": none, "used": none}}).to_string();
    cluster.kubectl(&["patch", "quota", "records", "--subresource=status", "--type=merge", "-p", &counted]).await?;
    cluster.annotate("etcdbs", "manual", "run-now", Some("please")).await?;
    let seen = cluster.wait_reason("etcdbs", "manual", "WriteRefused").await?;
    ensure_names(message(&seen, "Ready"), &["exceeded quota: records"])?;
    cluster.delete("resourcequota", "records").await?;
    cluster.wait_runs("manual", 1).await?;
    cluster.shutdown().await
}

/// Longer than the longest backoff of Kubernetes clients.
const OUTAGE: Duration = Duration::from_secs(150);

#[tokio::test]
async fn after_an_outage_of_the_api_server_work_begins_within_seconds() -> Result<()> {
    let mut cluster = TestCluster::start(ClusterSetup::one_node("outage")).await?;
    cluster.create_location("offsite").await?;
    let strict = with(schedule("minutely", "* * * * *", "offsite"), "spec.startingDeadlineSeconds", json!(10));
    cluster.apply(&strict).await?;
    cluster.wait_true("etcdbs", "minutely", "Ready").await?;
    let log = cluster.operators[0].log().to_owned();
    let lines = || std::fs::read_to_string(&log).map(|text| text.lines().count());
    let before = lines()?;
    cluster.node("master-0")?.stop_pod("kube-apiserver").await?;
    let begun = Instant::now();
    while begun.elapsed() < OUTAGE {
        cluster.restart_ended().await?;
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    ensure!(lines()? - before < 60, "the operator floods its log: {}", cluster.log_tails());
    cluster.node("master-0")?.start_pod("kube-apiserver").await?;
    cluster.bed.api_ready(LIMIT).await?;
    let back = Instant::now();
    cluster.apply(&backup("after", "offsite")).await?;
    let has_begun = |b: &Value| b.pointer("/status/execution").is_some() || is_terminal(b);
    cluster.wait_for_while_restarting("etcdb", "after", LIMIT, has_begun).await?;
    ensure!(back.elapsed() < Duration::from_secs(30), "{:?}\n{}", back.elapsed(), cluster.log_tails());
    // The event about the missed slots is gone after an hour.
    let has_missed = |s: &Value| s["status"]["missedRuns"]["count"].as_i64() > Some(0);
    cluster.wait_for_while_restarting("etcdbs", "minutely", LIMIT, has_missed).await?;
    let metrics = cluster.http(ServingProcess::Operator, "/metrics").await?;
    ensure_names(&metrics, &[r#"lifeboat_schedule_missed_runs{schedule="minutely"}"#])?;
    cluster.shutdown().await
}

/// A location whose Secret holds what `data` makes of the key ID and the key, and whose CA has Windows line endings.
async fn location_with_secret(name: &str, data: impl Fn(&str, &str) -> Value) -> Result<TestCluster> {
    let cluster = Plain.attach(name).await?;
    let objects = cluster.s3_objects(name, name);
    let mut all = objects.all();
    all["items"][0]["stringData"] = data(objects.access_key, objects.secret_key);
    all["items"][1]["data"]["ca.crt"] = json!(objects.ca_pem.replace('\n', "\r\n"));
    cluster.apply(&all).await?;
    Ok(cluster)
}

async fn secret_is_accepted(name: &str, data: impl Fn(&str, &str) -> Value) -> Result<()> {
    let cluster = location_with_secret(name, data).await?;
    cluster.wait_true("etcdbl", name, "Ready").await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn keys_with_short_names_and_line_endings_are_accepted() -> Result<()> {
    secret_is_accepted("echoed", |id, key| json!({"accesskey": format!("{id}\n"), "secretkey": format!("{key}\r\n")}))
        .await
}

#[tokio::test]
async fn a_secret_of_k3s_is_accepted() -> Result<()> {
    secret_is_accepted(
        "k3s",
        |id, key| json!({"etcd-s3-access-key": id, "etcd-s3-secret-key": key, "etcd-s3-bucket": "x"}),
    )
    .await
}

#[tokio::test]
async fn a_secret_of_velero_is_accepted() -> Result<()> {
    secret_is_accepted(
        "velero",
        |id, key| json!({"cloud": format!("[default]\naws_access_key_id={id}\naws_secret_access_key={key}\n")}),
    )
    .await
}

#[tokio::test]
async fn a_secret_with_unknown_keys_is_reported_without_its_values() -> Result<()> {
    let cluster = location_with_secret("unknownkeys", |id, key| json!({"user": id, "password": key})).await?;
    let seen = cluster.wait_reason("etcdbl", "unknownkeys", "CredentialsMissing").await?;
    ensure_names(message(&seen, "Ready"), &["password, user"])?;
    ensure!(!seen.to_string().contains(&cluster.bed.s3().secret_key), "the status shows the key");
    cluster.shutdown().await
}

/// As a lifecycle rule does that keeps nothing for more than a month.
#[tokio::test]
async fn a_deleted_owner_record_is_recreated_with_all_nodes() -> Result<()> {
    let name = "lifecycle";
    let cluster = Plain.attach(name).await?;
    cluster.create_location(name).await?;
    let back_up_on = async |node: &str| {
        let own = format!("{name}-{node}");
        cluster.apply(&with(backup(&own, name), "spec.source.nodeName", json!(node))).await?;
        cluster.wait_complete(&own).await
    };
    let owner = cluster.place_of(&back_up_on("master-0").await?).join("../../owner.json");
    std::fs::remove_file(&owner)?;
    back_up_on("master-1").await?;
    let document: Value = serde_json::from_slice(&std::fs::read(&owner)?)?;
    ensure!(document["payload"]["hosts"].as_array().map(Vec::len) == Some(3), "{document}");
    back_up_on("master-2").await?;
    cluster.shutdown().await
}

/// As GitOps tools do that prune first.
#[tokio::test]
async fn a_schedule_continues_when_its_deleted_location_is_recreated() -> Result<()> {
    let name = "pruned";
    let cluster = Plain.attach(name).await?;
    cluster.create_location(name).await?;
    cluster.apply(&manual_schedule(name, name, 9)).await?;
    cluster.run_now(name, "first").await?;
    cluster.delete("etcdbl", name).await?;
    let seen = cluster.wait_reason("etcdbs", name, "LocationMissing").await?;
    ensure_names(message(&seen, "Ready"), &[name])?;
    cluster.annotate("etcdbs", name, "run-now", Some("second")).await?;
    cluster.create_location(name).await?;
    cluster.wait_runs(name, 2).await?;
    cluster.wait_true("etcdbs", name, "Ready").await?;
    cluster.shutdown().await
}

const ARCHIVES: i64 = 200;

#[tokio::test]
async fn markers_of_archives_that_were_deleted_months_ago_are_removed() -> Result<()> {
    let name = "oldmarkers";
    let cluster = Plain.attach(name).await?;
    cluster.create_location(name).await?;
    let place = cluster.place_of(&cluster.back_up(name, name).await?);
    for number in 0..ARCHIVES {
        let other = place.with_file_name(format!("20260101-{:06}-{number:08x}", number % 60));
        std::fs::create_dir(&other)?;
        std::fs::File::create(other.join("expired.json"))?.set_modified(SystemTime::now() - 60 * 24 * 60 * MINUTE)?;
    }
    cluster.relist(name).await?;
    eventually("only the backup to be left", 5 * MINUTE, async || {
        anyhow::Ok((file_names(place.parent().unwrap()).len() == 1 && place.exists()).then_some(()))
    })
    .await?;
    cluster.shutdown().await
}

#[tokio::test(flavor = "multi_thread")]
async fn runs_begin_on_time_while_hundreds_of_archives_expire() -> Result<()> {
    let cluster = TestCluster::start(ClusterSetup::three_nodes("busy")).await?;
    cluster.create_location("offsite").await?;
    let place = cluster.place_of(&cluster.back_up("pattern", "offsite").await?);
    for number in 1..=ARCHIVES {
        add_scheduled_archive(&place, "busy", Timestamp::now() - SignedDuration::from_hours(number), number)?;
    }
    let keeping = |last: i64| {
        let mut busy = manual_schedule("busy", "offsite", last);
        busy["spec"]["schedule"] = json!("* * * * *");
        busy["spec"]["suspend"] = json!(false);
        with(busy, "spec.adoptArchives", json!(true))
    };
    cluster.apply(&keeping(1_000)).await?;
    // Creating all records may take longer than this waits.
    let _ = cluster.relist("offsite").await;
    cluster.wait_runs("busy", usize::try_from(ARCHIVES)?).await?;
    let (begun, clock) = (Timestamp::now(), Instant::now());
    cluster.apply(&keeping(5)).await?;
    let delay = |b: &Value| {
        let time = |pointer: &str| text(b, pointer).parse::<Timestamp>().ok();
        let slot = time("/metadata/annotations/etcd.lifeboat.dev~1slot").filter(|slot| *slot > begun)?;
        let start = time("/status/execution/startTime").unwrap_or_else(Timestamp::now);
        Some(start.duration_since(slot).as_secs())
    };
    let mut delays = BTreeMap::new();
    let mut left = usize::MAX;
    while left > 10 || delays.is_empty() {
        ensure!(clock.elapsed() < 8 * MINUTE, "{left} are left\n{}", cluster.log_tails());
        let runs = cluster.list("etcdb").await?;
        left = runs.len();
        delays.extend(runs.iter().filter_map(|b| Some((b["metadata"]["name"].to_string(), delay(b)?))));
        tokio::time::sleep(Duration::from_secs(2)).await;
    }
    println!("{ARCHIVES} archives were deleted in {:?}; delays in seconds: {delays:?}", clock.elapsed());
    ensure!(delays.values().all(|delay| *delay < 30), "{delays:?}\n{}", cluster.log_tails());
    let seen = cluster.object("etcdbs", "busy").await?;
    let last_missed = text(&seen, "/status/missedRuns/time").parse::<Timestamp>().ok();
    ensure!(last_missed < Some(begun), "{:#}", seen["status"]);
    for agent in cluster.agents.values() {
        // The fields of the line that an agent logs for each deletion.
        let is_deletion = |line: &&str| line.contains(" by=") && line.contains(" reasons=");
        let deleted = std::fs::read_to_string(agent.log())?.lines().filter(is_deletion).count();
        ensure!(deleted > usize::try_from(ARCHIVES)? / 10, "{} deleted only {deleted}", agent.log().display());
    }
    cluster.shutdown().await
}
