//! Situations of schedules.

use anyhow::{Result, ensure};
use lifeboat_e2e::cluster::is_condition;
use lifeboat_e2e::manifests::schedule;
use lifeboat_e2e::shared::SharedCluster::Plain;
use lifeboat_e2e::steps::with;
use serde_json::json;

use super::see;

/// The situation has the form "The schedule is `CRON` in ZONE".
async fn is_stalled(name: &str, situation: &str, names: &[&str]) -> Result<()> {
    let (cron, zone) = situation.trim_start_matches("The schedule is `").split_once("` in ").unwrap();
    let cluster = Plain.attach(name).await?;
    cluster.create_location(name).await?;
    cluster.apply(&with(schedule(name, cron, name), "spec.timeZone", json!(zone))).await?;
    see(&cluster, "etcdbs", name, situation, names).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn six_fields_stall_a_schedule() -> Result<()> {
    is_stalled("sixfields", "The schedule is `0 0 * * * *` in Etc/UTC", &["\"0 * * * *\""]).await
}

#[tokio::test]
async fn an_interval_stalls_a_schedule() -> Result<()> {
    is_stalled("interval", "The schedule is `@every 1h` in Etc/UTC", &["@every"]).await
}

#[tokio::test]
async fn a_time_zone_prefix_stalls_a_schedule() -> Result<()> {
    is_stalled("tzprefix", "The schedule is `TZ=Europe/Berlin 0 6 * * *` in Etc/UTC", &["timeZone"]).await
}

#[tokio::test]
async fn a_minute_out_of_range_stalls_a_schedule() -> Result<()> {
    is_stalled("badminute", "The schedule is `61 * * * *` in Etc/UTC", &["61"]).await
}

#[tokio::test]
async fn an_unknown_time_zone_stalls_a_schedule() -> Result<()> {
    is_stalled("badzone", "The schedule is `0 6 * * *` in Europe/Atlantis", &["Europe/Atlantis"]).await
}

#[tokio::test]
async fn a_date_that_never_comes_stalls_a_schedule() -> Result<()> {
    is_stalled("never", "The schedule is `30 2 30 2 *` in Etc/UTC", &["30 2 30 2 *"]).await
}

#[tokio::test]
async fn a_missing_location_stalls_a_schedule_after_a_minute() -> Result<()> {
    let (name, location) = ("homeless", "no-such-location");
    let cluster = Plain.attach(name).await?;
    cluster.apply(&schedule(name, "@yearly", location)).await?;
    see(&cluster, "etcdbs", name, "The schedule's location is missing (first minute)", &[location]).await?;
    see(&cluster, "etcdbs", name, "The schedule's location is missing (after a minute)", &[location]).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_suspended_schedule_is_current() -> Result<()> {
    let name = "asleep";
    let cluster = Plain.attach(name).await?;
    cluster.create_location(name).await?;
    cluster.apply(&with(schedule(name, "@daily", name), "spec.suspend", json!(true))).await?;
    see(&cluster, "etcdbs", name, "The schedule is suspended", &[]).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_schedule_whose_last_run_failed_is_current() -> Result<()> {
    let name = "failing";
    let cluster = Plain.attach(name).await?;
    cluster.create_location(name).await?;
    let failing = with(schedule(name, "@yearly", name), "spec.template.spec.source.nodeName", json!("no-such-node"));
    let failing = with(failing, "spec.template.spec.limits.timeoutSeconds", json!(10));
    cluster.apply(&with(failing, "spec.runOnCreate", json!(true))).await?;
    let object = cluster.wait_until("etcdbs", name, |s| is_condition(s, "LastBackupSucceeded", "False")).await?;
    ensure!(object["status"]["consecutiveFailures"] == 1, "{object:#}");
    see(&cluster, "etcdbs", name, "The last run failed", &[]).await?;
    cluster.kubectl(&["wait", "--for=condition=LastBackupSucceeded=false", "etcdbs/failing", "--timeout=30s"]).await?;
    cluster.shutdown().await
}
