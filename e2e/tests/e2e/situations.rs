//! Every row of docs/situations.md, on real components. A test fails if an object is not as its row says.

mod backups;
mod locations;
mod schedules;

use std::path::Path;

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::bucket::files_below;
use lifeboat_e2e::cluster::{ClusterSetup, TestCluster, condition, is_condition};
use lifeboat_e2e::kstatus::kstatus;
use lifeboat_e2e::manifests::schedule;
use lifeboat_e2e::requests::reason;
use lifeboat_e2e::steps::{ensure_names, message};
use serde_json::{Value, json};

const DOCUMENTED: &str = include_str!("../../../docs/situations.md");

/// The cells of each row: situation, Ready, marker, kstatus, what to do.
fn rows() -> impl Iterator<Item = Vec<&'static str>> {
    let rows = DOCUMENTED.lines().filter(|line| line.starts_with("| ") && !line.starts_with("| situation"));
    rows.map(|line| line.split('|').skip(1).map(str::trim).collect())
}

fn row(situation: &str) -> Result<Vec<&'static str>> {
    rows().find(|row| row[0] == situation).with_context(|| format!("docs/situations.md has no row {situation:?}"))
}

/// Waits until an object is as the row of `situation` says, and checks that its message contains `names`.
pub async fn see(cluster: &TestCluster, resource: &str, name: &str, situation: &str, names: &[&str]) -> Result<Value> {
    let row = row(situation)?;
    let ((ready, ready_reason), marker, health) = (row[1].split_once('/').context("no reason")?, row[2], row[3]);
    let is_as_documented = |object: &Value| {
        is_condition(object, "Ready", ready)
            && reason(object, "Ready") == ready_reason
            && (marker == "–" || is_condition(object, marker, "True"))
            && format!("{:?}", kstatus(object)) == health
    };
    let object = cluster.wait_until(resource, name, is_as_documented).await.with_context(|| format!("{row:?}"))?;
    let present: Vec<&Value> =
        ["Reconciling", "Stalled"].iter().filter_map(|type_| condition(&object, type_)).collect();
    ensure!(present.len() < 2, "{situation}: Reconciling and Stalled at once");
    ensure!(present.iter().all(|found| found["status"] == "True"), "{situation}: present but not True: {present:?}");
    ensure_names(message(&object, "Ready"), names).context(situation.to_owned())?;
    Ok(object)
}

#[test]
fn every_documented_situation_is_named_by_a_test() {
    let files = files_below(&Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/e2e"));
    let sources = files.iter().filter(|file| file.extension().is_some_and(|extension| extension == "rs"));
    let code: String = sources.map(|file| std::fs::read_to_string(file).unwrap()).collect();
    let untested: Vec<&str> = rows().map(|row| row[0]).filter(|name| !code.contains(&format!("{name:?}"))).collect();
    assert!(rows().count() >= 48 && untested.is_empty(), "{untested:?}");
}

#[tokio::test]
async fn without_an_operator_a_new_object_does_not_look_finished() -> Result<()> {
    let mut cluster = TestCluster::start(ClusterSetup::one_node("no-operator")).await?;
    cluster.operators[0].kill9().await?;
    cluster.apply(&schedule("unseen", "@daily", "good")).await?;
    let unseen = cluster.object("etcdbs", "unseen").await?;
    ensure!(unseen["status"] == json!({"observedGeneration": -1}), "{unseen:#}");
    ensure!(
        row("The object was just created, and the operator is down")?[1..4]
            == ["–", "–", &format!("{:?}", kstatus(&unseen))]
    );
    cluster.shutdown().await
}
