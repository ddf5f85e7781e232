//! Members that are ill, or behind a lock, as people have them: alarms that come back with a backup, an etcd with
//! users, a member that leaves while another one is away.

use crate::restore_matrix::states;
use crate::restore_plan::findings;

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::masters::{BuildKind, LIFEBOAT, TestMasters, etcd_only, with_api};
use lifeboat_e2e::restores::{HostRestores, LOCATION, OrderedRestore};
use lifeboat_e2e::steps::{assert_message, line_naming, text};
use lifeboat_e2e::wait::eventually;
use lifeboat_testbed::{EtcdLine, TestbedOptions};
use serde_json::Value;

use self::states::{enable_users, let_back_up, raise_corrupt, while_corrupt, while_first_is_doubted};

const SOON: Duration = Duration::from_secs(90);
const FILE: &str = "/var/lib/lifeboat/etcd.db";

async fn start(options: TestbedOptions) -> Result<TestMasters> {
    let masters = TestMasters::start_on(options, BuildKind::Release).await?;
    masters.create("before").await?;
    Ok(masters)
}

/// After a restore: no alarm, and writes.
async fn see_writable(masters: &TestMasters) -> Result<()> {
    let alarms = masters.bed.etcdctl(&masters.nodes()[0], &["alarm", "list"]).await?;
    ensure!(alarms.trim().is_empty(), "{alarms}");
    masters.bed.api_ready(SOON).await?;
    ensure!(masters.created().await? == ["before"], "{:?}", masters.created().await?);
    masters.create("after").await.context("etcd takes no write")
}

/// The one warning of a plan about the alarm CORRUPT.
fn alarm_warning(plan: &serde_json::Value) -> Result<String> {
    let warnings = findings(&plan["warnings"], "NotCompared").join("\n");
    line_naming(&warnings, "CORRUPT").map(str::to_owned)
}

#[tokio::test]
async fn the_plan_warns_of_a_backup_from_the_member_that_etcd_doubts() -> Result<()> {
    let masters = start(with_api("corrupt-source", 3, EtcdLine::V3_5)?).await?;
    let doubted = while_first_is_doubted(&masters, HostRestores::back_up(&masters)).await?;
    let plan = doubted.start(&masters.nodes()[0], &["-o", "json"]).await?.done()?.json()?;
    assert_message("plan_backup_of_corrupt_member", &alarm_warning(&plan)?);
    masters.bed.shutdown().await
}

/// The steps of docs/how-to/alarms.md.
#[tokio::test]
async fn a_member_is_repaired_after_the_alarm_corrupt_is_cleared() -> Result<()> {
    let masters = start(with_api("corrupt-member", 3, EtcdLine::V3_6)?).await?;
    let [corrupt, healthy, _] = masters.nodes() else { unreachable!("three masters") };
    let old = masters.told(corrupt).await?.member;
    raise_corrupt(healthy, old).await?;
    let repair = ["etcd", "reinitialize", "--wait"];
    masters.run(corrupt, &repair).await?.refused(&["CORRUPT", "etcdctl alarm disarm"])?;

    corrupt.stop_pod("kube-apiserver").await?;
    masters.bed.etcdctl(healthy, &["alarm", "disarm"]).await?;
    masters.run(corrupt, &repair).await?.done()?;
    corrupt.start_pod("kube-apiserver").await?;
    ensure!(masters.told(corrupt).await?.member != old, "the member was not replaced");
    see_writable(&masters).await?;
    masters.bed.shutdown().await
}

#[tokio::test]
async fn a_restore_of_all_nodes_clears_the_alarm_corrupt() -> Result<()> {
    let masters = start(with_api("corrupt-all", 3, EtcdLine::V3_5)?).await?;
    let intact = HostRestores::back_up(&masters).await?.backup;
    let restore = while_corrupt(&masters, HostRestores::back_up(&masters)).await?;
    let OrderedRestore { plan, id, .. } = restore.order_on_all(&[]).await?;
    let warning = alarm_warning(&plan)?;
    assert_message("plan_backup_of_corrupt_cluster", &warning);
    ensure!(warning.contains(&intact), "the intact backup is not named: {plan:#}");
    restore.see_ended(&id, "Committed").await?;
    see_writable(&masters).await?;
    // The node that comes first clears the alarms, and reports it.
    let mut reports = Vec::new();
    for node in masters.nodes() {
        let status = restore.standing(node, &id).await?;
        let report = text(&status, "/afterStart").to_owned();
        masters.run(node, &["restore", "status"]).await?.ended(0, &[&report])?;
        reports.push(report);
    }
    let report = reports.iter().find(|report| report.contains("CORRUPT")).with_context(|| format!("{reports:?}"))?;
    assert_message("restore_cleared_alarm", report);
    masters.bed.shutdown().await
}

/// The snapshot as it would be of a cluster that began with etcd 3.4: who votes does not stand in it.
fn forget_voters(file: &Path, other: &Path) -> Result<()> {
    const VOTERS: &[u8] = b"confState";
    let mut bytes = std::fs::read(file)?;
    let places: Vec<usize> =
        bytes.windows(VOTERS.len()).enumerate().filter(|(_, part)| *part == VOTERS).map(|(at, _)| at).collect();
    ensure!(!places.is_empty(), "{} does not say who votes", file.display());
    for at in places {
        bytes[at..at + VOTERS.len()].copy_from_slice(b"confStatX");
    }
    Ok(std::fs::write(other, bytes)?)
}

#[tokio::test]
async fn a_snapshot_that_does_not_list_its_voters_needs_the_members_as_flags() -> Result<()> {
    const OLD: &str = "/var/lib/lifeboat/old.db";
    let masters = start(etcd_only("no-voters", 3, EtcdLine::V3_5)?).await?;
    let first = &masters.nodes()[0];
    masters.back_up_to_all(FILE).await?;
    masters.stop_all().await?;
    forget_voters(&first.path(FILE), &first.path(OLD))?;
    let refusal = masters.restore(first, &["--file", OLD, "--skip-hash-check", "--perform"]).await?;
    assert_message("file-restore-without-voters", refusal.refused(&["--cluster-member"])?.error()?);
    masters.bed.shutdown().await
}

/// Restores a file that was made under the alarm CORRUPT, following what the commands print.
async fn from_a_file(name: &str, is_supervised: bool) -> Result<()> {
    let masters = start(with_api(name, 3, EtcdLine::V3_5)?).await?;
    if is_supervised {
        masters.supervise(BuildKind::Release).await?;
    }
    while_corrupt(&masters, masters.back_up_to_all(FILE)).await?;
    masters.stop_all().await?;
    let output = masters.restore_on_all(FILE, if is_supervised { &[] } else { &["--perform"] }).await?;
    for node in masters.nodes() {
        node.start_pod("etcd").await?;
    }
    let after_start = ["etcd", "restore", "--after-start"];
    let printed = output.out + &output.err;
    ensure!(printed.contains(&format!("lifeboat {}", after_start.join(" "))) != is_supervised, "{printed}");
    for node in masters.nodes() {
        eventually("the end of the restore", SOON, async || {
            if !is_supervised {
                // It fails until etcd serves.
                masters.run(node, &after_start).await?.done()?;
            }
            let status = masters.run(node, &["etcd", "restore", "--status", "-o", "json"]).await?.done()?.json()?;
            anyhow::Ok(status["lastResult"]["afterStart"].is_string().then_some(()))
        })
        .await?;
    }
    masters.bed.etcd_healthy(SOON).await?;
    masters.start_api().await?;
    see_writable(&masters).await?;
    masters.bed.shutdown().await
}

#[tokio::test]
async fn after_start_clears_the_alarm_corrupt_of_a_restored_file() -> Result<()> {
    from_a_file("corrupt-perform", false).await
}

#[tokio::test]
async fn the_supervisor_clears_the_alarm_corrupt_of_a_restored_file() -> Result<()> {
    from_a_file("corrupt-supervisor", true).await
}

#[tokio::test]
async fn an_etcd_with_users_is_backed_up_and_restored_once_a_role_is_granted() -> Result<()> {
    let masters = start(with_api("users", 3, EtcdLine::V3_6)?).await?;
    let first = &masters.nodes()[0];
    enable_users(&masters).await?;
    // The API server's user may write every key, but not take a snapshot. The refusal says what to grant to whom.
    let expected = ["kube-apiserver-etcd-client", "healthcheck-client.crt", "grant-role"];
    masters.run(first, &["etcd", "backup", "--file", FILE]).await?.refused(&expected)?;
    ensure!(!first.path(FILE).exists());
    let_back_up(&masters).await?;
    masters.run(first, &["etcd", "backup", "--file", FILE]).await?.done()?;
    let restore = HostRestores::back_up(&masters).await?;
    // The restored etcd has those users as well.
    let id = restore.order_on_all(&[]).await?.id;
    restore.see_ended(&id, "Committed").await?;
    let listed =
        masters.run_program(first, LIFEBOAT, &["backup", "list", "--location", LOCATION, "-o", "json"]).await?;
    ensure!(listed.done()?.json()?.as_array().map(Vec::len) == Some(2), "the safety backup is missing");
    masters.bed.shutdown().await
}

#[tokio::test]
async fn of_five_members_none_leaves_while_another_one_is_away() -> Result<()> {
    let masters = start(etcd_only("five", 5, EtcdLine::V3_5)?).await?;
    let [.., away, leaving] = masters.nodes() else { unreachable!("five masters") };
    away.stop_pod("etcd").await?;
    let command = ["etcd", "reinitialize", "--wait"];
    masters.run(leaving, &command).await?.refused(&[&away.name, "member remove"])?;
    let listed: Value = serde_json::from_str(&masters.bed.etcdctl(leaving, &["member", "list", "-w", "json"]).await?)?;
    ensure!(listed["members"].as_array().map(Vec::len) == Some(5), "{listed:#}");
    away.start_pod("etcd").await?;
    masters.bed.etcd_healthy(SOON).await?;
    masters.run(leaving, &command).await?.done()?;
    masters.see_equal().await?;
    masters.bed.shutdown().await
}
