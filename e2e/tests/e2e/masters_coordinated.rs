//! A restore of all masters at once by `lifeboat restore`, with nothing but the masters and a bucket: no operator, no
//! supervisor in etcd's pod, the API down in between.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::etcd::{knows_dead_api_server, leave_dead_api_server, raise_nospace};
use lifeboat_e2e::masters::{BUMP, BuildKind, LIFEBOAT, TestMasters, empty_volume, with_api};
use lifeboat_e2e::restores::{DIRECTORY, ENDS, HostRestores, LOCATION, OrderedRestore};
use lifeboat_e2e::wait::eventually;
use lifeboat_e2e::wording::assert_wording;
use lifeboat_testbed::{EtcdLine, TestbedOptions};
use serde_json::{Value, json};

/// Describes a location for archives that only a key opens.
const SEALED: &str = "/var/lib/lifeboat/sealed.yaml";
/// The key, on masters that have it.
const KEY: &str = "/var/lib/lifeboat/age.txt";

/// Nodes with API servers on the first of them, and a ConfigMap `before`.
async fn start(name: &str, nodes: usize, api_servers: usize) -> Result<TestMasters> {
    let options = TestbedOptions { api_servers, ..with_api(name, nodes, EtcdLine::V3_6)? };
    let masters = TestMasters::start_on(options, BuildKind::Release).await?;
    masters.create("before").await?;
    Ok(masters)
}

/// A backup of a day on which etcd was full and an API server had died: both come back with it, for every restore here
/// to clear away.
async fn back_up(masters: &TestMasters) -> Result<HostRestores<'_>> {
    let [first, ..] = masters.nodes() else { unreachable!("three masters") };
    leave_dead_api_server(first).await?;
    raise_nospace(first).await?;
    let taken = HostRestores::back_up(masters).await;
    masters.bed.etcdctl(first, &["alarm", "disarm"]).await?;
    taken
}

#[tokio::test]
async fn wrong_codes_and_untrusted_backups_are_refused_and_leave_nothing() -> Result<()> {
    let masters = start("all-refused", 2, 1).await?;
    let (restore, node) = (back_up(&masters).await?, &masters.nodes()[1]);
    let run = async |args: &[&str]| masters.run(node, args).await;
    restore.start(node, &["--approve", "0000-0000"]).await?.refused_as("restore-wrong-approval-code")?;
    run(&["restore", "start", "--latest", "--location", LOCATION]).await?.refused(&["--trust"])?;
    restore.join(node, "lifeboat-join-nonsense").await?.refused_as("restore-wrong-join-code")?;
    run(&["restore", "cancel"]).await?.refused_as("restore-none-in-progress")?;
    run(&["restore", "release"]).await?.refused_as("restore-none-in-progress")?;
    ensure!(run(&["restore", "status", "-o", "json"]).await?.done()?.json()? == json!([]));
    assert_wording("restore-status-none", &run(&["restore", "status"]).await?.done()?.out);
    ensure!(!node.path("/var/lib/etcd/lifeboat").join("restores").exists());
    masters.bed.shutdown().await
}

/// Revisions continue above everything that was ever served.
#[tokio::test]
async fn three_nodes_are_restored_together_by_one_command_each() -> Result<()> {
    let masters = start("all-restored", 3, 3).await?;
    let restore = back_up(&masters).await?;
    let first = &masters.nodes()[0];
    masters.create("after").await?;
    let before = masters.see_equal().await?;
    let highest = masters.told(first).await?.revision;
    let begun = Instant::now();
    let OrderedRestore { plan, id, code } = restore.order_on_all(&["--hold-before-release"]).await?;
    ensure!(plan["lostRevisions"].as_i64() > Some(0) && plan["blockers"] == json!([]), "{plan:#}");
    let holds = |standing: &Value| standing["phase"].as_str().is_some_and(|phase| phase.starts_with("committed"));
    for node in masters.nodes() {
        restore.wait_until(node, &id, "a decision", ENDS, holds).await?;
    }
    // Too late: it is decided.
    masters.run_program(first, LIFEBOAT, &["restore", "cancel"]).await?.done()?;
    // Now volumes would be restored: nothing that uses them runs before it was said on that very master.
    for node in masters.nodes() {
        ensure!(node.pod_pid("kube-apiserver").is_none(), "an API server runs on {}", node.name);
        masters.run_program(node, LIFEBOAT, &["restore", "release"]).await?.done()?;
    }
    restore.see_ended(&id, "Committed").await?;
    println!("restored in {:.1} s", begun.elapsed().as_secs_f32());
    let after = masters.see_equal().await?;
    ensure!(after != before, "the old cluster still runs");
    ensure!(masters.told(first).await?.revision >= highest + BUMP);
    masters.bed.api_ready(Duration::from_secs(60)).await?;
    ensure!(masters.created().await? == ["before"], "{:?}", masters.created().await?);
    ensure!(!knows_dead_api_server(first).await?, "an API server of the past still counts as one");
    masters.create("writes").await.context("the alarm of the snapshot is still raised")?;
    masters.bed.kubectl(&["-n", "default", "delete", "configmap", "writes"]).await?;
    // The state that was replaced was backed up first.
    let args = ["backup", "list", "--location", LOCATION, "-o", "json"];
    let listed = masters.run_program(first, LIFEBOAT, &args).await?.done()?.json()?;
    ensure!(listed.as_array().is_some_and(|all| all.len() == 2), "{listed:#}");
    // How the store was reached is forgotten, private keys above all.
    for node in masters.nodes() {
        ensure!(!node.path(DIRECTORY).join("restores").join(&id).exists());
    }
    // A restore runs once: who joins it again takes no part.
    restore.join(first, &code).await?.refused(&[])?;
    // The old data stays until people remove it.
    let old = format!("/var/lib/etcd/lifeboat/{id}/old");
    let kept = masters.run_program(first, LIFEBOAT, &["restore", "cleanup"]).await?.done()?;
    ensure!(kept.out.contains(&old) && first.path(&old).exists(), "{}", kept.out);
    masters.run_program(first, LIFEBOAT, &["restore", "cleanup", "--restore", &id]).await?.done()?;
    ensure!(!first.path(&old).exists(), "{old} is still there");
    masters.bed.shutdown().await
}

/// The third master never joins.
async fn wait_staged(restore: &HostRestores<'_>, id: &str) -> Result<()> {
    let is_staged = |standing: &Value| standing["phase"].as_str().is_some_and(|phase| phase.starts_with("staged"));
    for node in &restore.masters.nodes()[..2] {
        restore.wait_until(node, id, "staged data", ENDS, is_staged).await?;
    }
    Ok(())
}

/// The location of a restore is lost for good: its masters end it by themselves, and owe the others a word that nobody
/// will hear. Gives the restore.
async fn location_lost(masters: &TestMasters) -> Result<String> {
    let [first, second, _] = masters.nodes() else { unreachable!("three masters") };
    let before = masters.see_equal().await?;
    let front = masters.bed.s3_front().await?;
    let lost = HostRestores::back_up_to(masters, "/var/lib/lifeboat/lost.yaml", "lost", &front.endpoint).await?;
    let OrderedRestore { id, code, .. } = lost.order(first, &[]).await?;
    lost.join(second, &code).await?.done()?;
    wait_staged(&lost, &id).await?;
    drop(front);
    for node in [first, second] {
        masters.run_program(node, LIFEBOAT, &["restore", "cancel"]).await?.done()?;
    }
    ensure!(lost.wait_ended(&[first, second], &id, ENDS).await?.0 == "RolledBack");
    ensure!(masters.see_equal().await? == before, "another cluster");
    Ok(id)
}

/// People give the word up that is owed; the executor that tried to say it ends.
async fn word_given_up(restore: &HostRestores<'_>, id: &str) -> Result<()> {
    let node = &restore.masters.nodes()[1];
    let owing = restore.standing(node, id).await?;
    ensure!(owing["owes"] == true && owing["isRunning"] == true, "{owing:#}");
    let cleanup = ["restore", "cleanup", "--restore", id];
    restore.masters.run_program(node, LIFEBOAT, &cleanup).await?.refused(&["--location-lost"])?;
    let args = [&cleanup[..], &["--location-lost"]].concat();
    restore.masters.run_program(node, LIFEBOAT, &args).await?.done()?;
    let over = restore.standing(node, id).await?;
    ensure!(over["owes"] == false && over["isRunning"] == false, "{over:#}");
    Ok(())
}

#[tokio::test]
async fn a_restore_whose_location_is_lost_does_not_block_the_next() -> Result<()> {
    let masters = start("all-location-lost", 3, 1).await?;
    let restore = back_up(&masters).await?;
    masters.create("after").await?;
    let unreported = location_lost(&masters).await?;
    let id = restore.order_on_all(&[]).await?.id;
    restore.see_ended(&id, "Committed").await?;
    masters.bed.api_ready(ENDS).await?;
    ensure!(masters.created().await? == ["before"], "{:?}", masters.created().await?);
    word_given_up(&restore, &unreported).await?;
    masters.bed.shutdown().await
}

/// Each is started again by the command that people would type.
#[tokio::test]
async fn a_restore_succeeds_although_its_executors_are_killed_in_every_phase() -> Result<()> {
    let masters = start("all-killed", 3, 1).await?;
    let restore = back_up(&masters).await?;
    masters.create("doomed").await?;
    let before = masters.see_equal().await?;
    let OrderedRestore { id, code, .. } = restore.order_on_all(&[]).await?;
    let mut kills = 0;
    let begun = Instant::now();
    let mut seen = std::collections::BTreeSet::new();
    loop {
        let mut open = 0;
        for node in masters.nodes() {
            let standing = restore.standing(node, &id).await?;
            if !standing["outcome"].is_null() {
                continue;
            }
            open += 1;
            let phase = standing["phase"].as_str().unwrap_or_default().to_owned();
            // Once in each state of each master, so that it gets somewhere in between.
            if standing["isRunning"] == true && seen.insert((node.name.clone(), phase)) {
                let pattern = format!("restore run --restore {id}");
                masters.run_program(node, "pkill", &["-KILL", "-f", &pattern]).await?;
                kills += 1;
            } else if standing["isRunning"] == false {
                // As a unit would. Refused where it has just ended; the next look tells.
                restore.join(node, &code).await?;
            }
        }
        if open == 0 {
            break;
        }
        ensure!(begun.elapsed() < ENDS, "{}", restore.log(&masters.nodes()[0], &id));
    }
    println!("{kills} kills: {seen:?}");
    ensure!(kills >= 6, "only {seen:?}");
    restore.see_ended(&id, "Committed").await?;
    ensure!(masters.see_equal().await? != before, "the old cluster still runs");
    masters.bed.api_ready(Duration::from_secs(60)).await?;
    ensure!(masters.created().await? == ["before"], "{:?}", masters.created().await?);
    masters.bed.shutdown().await
}

#[tokio::test]
async fn a_restore_cancelled_while_a_node_is_missing_changes_nothing() -> Result<()> {
    let masters = start("all-cancelled", 3, 1).await?;
    let restore = back_up(&masters).await?;
    let [first, second, _] = masters.nodes() else { unreachable!("three masters") };
    masters.create("kept").await?;
    let before = masters.see_equal().await?;
    let OrderedRestore { id, code, .. } = restore.order(first, &[]).await?;
    restore.join(second, &code).await?.done()?;
    wait_staged(&restore, &id).await?;
    masters.run_program(second, LIFEBOAT, &["restore", "cancel"]).await?.done()?;
    ensure!(restore.wait_ended(&[first, second], &id, ENDS).await?.0 == "RolledBack");
    ensure!(masters.see_equal().await? == before, "another cluster");
    ensure!(masters.created().await? == ["before", "kept"]);
    masters.bed.shutdown().await
}

#[tokio::test]
async fn nothing_is_stopped_if_one_node_lacks_the_key_of_the_backup() -> Result<()> {
    let masters = start("all-no-key", 3, 1).await?;
    let sealed = HostRestores::back_up_sealed(&masters, SEALED, KEY).await?;
    let [first, second, third] = masters.nodes() else { unreachable!("three masters") };
    masters.create("kept").await?;
    let before = masters.see_equal().await?;
    std::fs::copy(first.path(KEY), second.path(KEY))?;
    let OrderedRestore { id, code, .. } = sealed.order(first, &[]).await?;
    sealed.join(second, &code).await?.done()?;
    let without_key = ["restore", "join", "--location", SEALED, "--detach", "--code", &code];
    masters.run_program(third, LIFEBOAT, &without_key).await?.done()?;
    let (outcome, outage) = sealed.wait_ended(&[first, second, third], &id, ENDS).await?;
    ensure!(outcome == "RolledBack" && outage == 0, "{outcome}, the API was away for {outage} s");
    // All have told each other, so that the next restore may begin.
    let is_over = |standing: &Value| standing["owes"] == false && standing["isRunning"] == false;
    for node in masters.nodes() {
        sealed.wait_until(node, &id, "an executor that is gone", ENDS, is_over).await?;
    }
    let standing = sealed.standing(third, &id).await?;
    ensure!(standing["why"].as_str().is_some_and(|why| why.contains("--identity")), "{standing:#}");
    ensure!(masters.see_equal().await? == before, "another cluster");
    ensure!(masters.created().await? == ["before", "kept"]);
    masters.bed.shutdown().await
}

/// All data is gone and the manifests are there: the first master even begins an empty cluster of its own meanwhile.
#[tokio::test]
async fn nodes_without_data_are_restored_from_an_encrypted_backup() -> Result<()> {
    let masters = start("all-emptied", 3, 1).await?;
    let restore = HostRestores::back_up_sealed(&masters, SEALED, KEY).await?;
    let first = &masters.nodes()[0];
    masters.copy_to_others(first, KEY)?;
    masters.stop_all().await?;
    masters.nodes().iter().try_for_each(empty_volume)?;
    for node in masters.nodes() {
        node.start_pod("etcd").await?;
    }
    first.start_pod("kube-apiserver").await?;
    let began = async || anyhow::Ok(masters.told(first).await.is_ok().then_some(()));
    eventually("an empty cluster", ENDS, began).await?;
    let OrderedRestore { plan, id, .. } = restore.order_on_all(&["--without-data"]).await?;
    ensure!(plan["members"].as_array().is_some_and(|members| members.len() == 3), "{plan:#}");
    restore.see_ended(&id, "Committed").await?;
    masters.see_equal().await?;
    masters.bed.api_ready(Duration::from_secs(60)).await?;
    ensure!(masters.created().await? == ["before"], "{:?}", masters.created().await?);
    masters.bed.shutdown().await
}

/// Gives every master the same key, as agents of one installation do: orders are signed with it, and believed by who
/// takes no part.
async fn share_key(masters: &TestMasters) -> Result<()> {
    let [first, ..] = masters.nodes() else { unreachable!("three masters") };
    masters.run_program(first, LIFEBOAT, &["keygen"]).await?.done()?;
    let keys = Path::new(DIRECTORY).join("keys");
    for entry in std::fs::read_dir(first.path(&keys))?.collect::<Result<Vec<_>, _>>()? {
        let name = entry.file_name().to_string_lossy().replace("host-", "installation-");
        for node in masters.nodes() {
            std::fs::create_dir_all(node.path(&keys))?;
            std::fs::copy(entry.path(), node.path(&keys).join(&name))?;
        }
    }
    Ok(())
}

/// A master is off and called lost, the others go back without it, and it wakes as it was. Its guard keeps it from
/// running with the old data, whether the store answers or only the others do; then it becomes a member again.
#[tokio::test]
async fn the_guard_holds_a_node_that_missed_a_restore_until_it_is_reinitialized() -> Result<()> {
    let masters = start("all-guard", 3, 3).await?;
    let restore = back_up(&masters).await?;
    let [first, second, sleeper] = masters.nodes() else { unreachable!("three masters") };
    share_key(&masters).await?;
    masters.run(sleeper, &["etcd-pod", "install"]).await?.done()?;
    masters.wait_supervised(sleeper, BuildKind::Release).await?;
    masters.bed.etcd_healthy(ENDS).await?;
    let guard =
        async |args: &[&str]| masters.run_program(sleeper, LIFEBOAT, &[&["restore", "guard"][..], args].concat()).await;
    guard(&["install", "--location", LOCATION]).await?.done()?;
    guard(&["run", "--once"]).await?.done().context("a healthy master")?;
    masters.create("gone").await?;
    let before = masters.told(first).await?.cluster;
    sleeper.power_off().await?;

    let OrderedRestore { id, code, .. } = restore.order(first, &["--lost", &sleeper.name]).await?;
    // It boots at the worst moment, the guard before the kubelet.
    guard(&["run", "--once"]).await?.refused(&[&id])?.with_error("guard-restore-in-progress")?;
    sleeper.power_on();
    restore.join(second, &code).await?.done()?;
    ensure!(restore.wait_ended(&[first, second], &id, ENDS).await?.0 == "Committed");
    ensure!(masters.told(first).await?.cluster != before, "the old cluster still runs");

    let begun = Instant::now();
    masters.bed.disconnect_s3()?;
    guard(&["run", "--once"]).await?.refused_as("guard-peers-in-other-cluster")?;
    masters.bed.reconnect_s3()?;
    guard(&["run", "--once"]).await?.refused(&[&id, "lifeboat member repair"])?;
    let guarding = masters.bed.spawn_in(Some(sleeper), LIFEBOAT, &["restore", "guard", "run"], &[], "guard")?;
    masters.run(sleeper, &["etcd", "status"]).await?.refused(&["HELD"])?;
    guard(&["uninstall"]).await?.refused(&["HELD"])?;
    ensure!(sleeper.pod_pid("etcd").is_none() && sleeper.pod_pid("kube-apiserver").is_none(), "it runs");
    ensure!(masters.members().await?.len() == 2, "{:?}", masters.members().await?);

    masters
        .run(sleeper, &["etcd", "reinitialize", "--wait"])
        .await?
        .done()
        .with_context(|| sleeper.pod_log_tail("etcd"))?;
    masters.see_equal().await?;
    masters.bed.api_ready(Duration::from_secs(60)).await?;
    ensure!(masters.created().await? == ["before"], "{:?}", masters.created().await?);
    println!("held, and a member again, in {:.1} s", begun.elapsed().as_secs_f32());
    drop(guarding);
    guard(&["uninstall"]).await?.done()?;
    ensure!(!sleeper.path(DIRECTORY).join("guard").exists());
    masters.bed.shutdown().await
}
