//! Members that are ill, or behind a lock, as people have them: alarms that come back with a backup, an etcd with
//! users, a member that leaves while another one is away. Real etcd with TLS and real API servers on three and five
//! masters.

use crate::restore_matrix::states;

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::masters::{BuildKind, LIFEBOAT, TestMasters, line_or};
use lifeboat_e2e::restores::{DIRECTORY, ENDS, HostRestores, LOCATION, OrderedRestore};
use lifeboat_e2e::wait::eventually;
use lifeboat_testbed::{EtcdLine, TestbedNode, TestbedOptions};
use serde_json::Value;

use self::states::{enable_users, let_back_up, while_corrupt, while_first_is_doubted};

const SOON: Duration = Duration::from_secs(90);
/// Five members and an API server on a machine that does other things besides.
const START: Duration = Duration::from_secs(300);

/// After a restore: no alarm, and writes.
async fn see_writable(masters: &TestMasters) -> Result<()> {
    let alarms = masters.bed.etcdctl(&masters.nodes()[0], &["alarm", "list"]).await?;
    ensure!(alarms.trim().is_empty(), "{alarms}");
    masters.bed.api_ready(SOON).await?;
    ensure!(masters.created().await? == ["before"], "{:?}", masters.created().await?);
    masters.create("after").await.context("etcd takes no write")
}

/// All masters together: the plan says what etcd doubted, and which backup is free of it.
async fn all_at_once(masters: &TestMasters) -> Result<()> {
    let [first, others @ ..] = masters.nodes() else { unreachable!("three masters") };
    let sound = HostRestores::back_up(masters).await?.backup;
    // Taken from the very member that etcd doubts.
    let doubted = while_first_is_doubted(masters, HostRestores::back_up(masters)).await?;
    let plan = doubted.start(first, &["-o", "json"]).await?.done()?.json()?;
    ensure!(plan["warnings"].to_string().contains("its data may be wrong"), "{plan:#}");
    let restore = while_corrupt(masters, HostRestores::back_up(masters)).await?;
    let OrderedRestore { plan, id, code } = restore.order(first, &[]).await?;
    let warnings = plan["warnings"].to_string();
    ensure!(warnings.contains("CORRUPT for all members") && warnings.contains(&sound), "{warnings}");
    for node in others {
        restore.join(node, &code).await?.done()?;
    }
    let all: Vec<&TestbedNode> = masters.nodes().iter().collect();
    let (outcome, outage) = restore.wait_ended(&all, &id, ENDS).await?;
    println!("{outcome}, the API was away for {outage} s");
    ensure!(outcome == "Committed", "{}", restore.log(first, &id));
    see_writable(masters).await?;
    // Whoever came first took them back, and says so.
    let mut told = Vec::new();
    for node in masters.nodes() {
        let status = masters.run_program(node, LIFEBOAT, &["restore", "status"]).await?.done()?;
        told.push(status.out);
    }
    ensure!(told.iter().any(|words| words.contains("the alarm CORRUPT of the snapshot was cleared")), "{told:?}");
    Ok(())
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

/// From a file on every master, by hand or by the supervisor, as the commands say it.
async fn from_a_file(masters: &TestMasters, is_supervised: bool) -> Result<()> {
    let [first, others @ ..] = masters.nodes() else { unreachable!("three masters") };
    let file = format!("{DIRECTORY}/corrupt-{is_supervised}.db");
    let save = async { masters.run(first, &["etcd", "backup", "--file", &file]).await?.done() };
    while_corrupt(masters, save).await?;
    let order = format!("{file}.order");
    masters.stop_all().await?;
    let perform: &[&str] = if is_supervised { &[] } else { &["--perform"] };
    let unsaid = format!("{DIRECTORY}/unsaid-{is_supervised}.db");
    forget_voters(&first.path(&file), &first.path(&unsaid))?;
    let asked = masters.restore(first, &[&["--file", &unsaid, "--skip-hash-check"], perform].concat()).await?;
    asked.refused(&["does not say who votes", "--member"])?;
    let said = masters.restore(first, &[&["--file", &file], perform].concat()).await?.done()?;
    for node in others {
        for path in [&file, &order] {
            std::fs::copy(first.path(path), node.path(path))?;
        }
        masters.restore(node, &[&["--file", &file, "--order", &order], perform].concat()).await?.done()?;
    }
    for node in masters.nodes() {
        node.start_pod("etcd").await?;
    }
    let typed = ["etcd", "restore", "--after-start"];
    let printed = format!("{}{}", said.out, said.err);
    ensure!(printed.contains(&format!("lifeboat {}", typed.join(" "))) != is_supervised, "{printed}");
    for node in masters.nodes() {
        eventually("the end of the restore", SOON, async || {
            if !is_supervised {
                // Until etcd serves it says that it does not.
                masters.run(node, &typed).await?.done()?;
            }
            let status = masters.run(node, &["etcd", "restore", "--status"]).await?.done()?;
            anyhow::Ok(status.out.contains("etcd serves;").then_some(()))
        })
        .await?;
    }
    masters.bed.etcd_healthy(SOON).await?;
    masters.start_api().await?;
    see_writable(masters).await
}

#[tokio::test]
async fn a_backup_with_the_alarm_corrupt_comes_back_by_every_way_and_takes_writes() -> Result<()> {
    let options = TestbedOptions {
        etcd_line: line_or(EtcdLine::V3_5)?,
        start_timeout: START,
        ..TestbedOptions::named("corrupt")
    };
    let masters = TestMasters::start_on(options, BuildKind::Release).await?;
    masters.create("before").await?;
    all_at_once(&masters).await.context("all at once")?;
    masters.bed.kubectl(&["-n", "default", "delete", "configmap", "after"]).await?;
    from_a_file(&masters, false).await.context("by hand")?;
    masters.bed.kubectl(&["-n", "default", "delete", "configmap", "after"]).await?;
    masters.supervise(BuildKind::Release).await?;
    from_a_file(&masters, true).await.context("by the supervisor")
}

#[tokio::test]
async fn an_etcd_with_users_is_backed_up_by_the_certificate_that_it_lets_in() -> Result<()> {
    let options =
        TestbedOptions { etcd_line: line_or(EtcdLine::V3_6)?, start_timeout: START, ..TestbedOptions::named("users") };
    let masters = TestMasters::start_on(options, BuildKind::Release).await?;
    let first = &masters.nodes()[0];
    enable_users(&masters).await?;
    let file = format!("{DIRECTORY}/users.db");
    // The API server's user may write every key, and take no snapshot: that is said, with what to grant to whom.
    let expected = ["kube-apiserver-etcd-client", "healthcheck-client.crt", "grant-role"];
    masters.run(first, &["etcd", "backup", "--file", &file]).await?.refused(&expected)?;
    ensure!(!first.path(&file).exists());
    let_back_up(&masters).await?;
    masters.run(first, &["etcd", "backup", "--file", &file]).await?.done()?;
    masters.create("before").await?;
    let restore = HostRestores::back_up(&masters).await?;
    // The restored etcd has those users as well.
    let OrderedRestore { id, code, .. } = restore.order(first, &[]).await?;
    for node in &masters.nodes()[1..] {
        restore.join(node, &code).await?.done()?;
    }
    let all: Vec<&TestbedNode> = masters.nodes().iter().collect();
    let (outcome, outage) = restore.wait_ended(&all, &id, ENDS).await?;
    println!("{outcome}, the API was away for {outage} s");
    ensure!(outcome == "Committed", "{}", restore.log(first, &id));
    let listed =
        masters.run_program(first, LIFEBOAT, &["backup", "list", "--location", LOCATION, "-o", "json"]).await?;
    ensure!(listed.done()?.json()?.as_array().map(Vec::len) == Some(2), "the safety backup is missing");
    Ok(())
}

#[tokio::test]
async fn of_five_members_none_leaves_while_another_one_is_away() -> Result<()> {
    let options = TestbedOptions {
        etcd_line: line_or(EtcdLine::V3_5)?,
        masters: 5,
        start_timeout: START,
        ..TestbedOptions::named("five")
    };
    let masters = TestMasters::start_on(options, BuildKind::Release).await?;
    let [.., away, leaving] = masters.nodes() else { unreachable!("five masters") };
    away.stop_pod("etcd").await?;
    let command = ["etcd", "reinitialize", "--wait"];
    masters.run(leaving, &command).await?.refused(&[&away.name, "member remove"])?;
    let listed: Value = serde_json::from_str(&masters.bed.etcdctl(leaving, &["member", "list", "-w", "json"]).await?)?;
    ensure!(listed["members"].as_array().map(Vec::len) == Some(5), "{listed:#}");
    away.start_pod("etcd").await?;
    masters.bed.etcd_healthy(SOON).await?;
    masters.run(leaving, &command).await?.done()?;
    masters.see_equal().await.map(drop)
}
