//! `lifeboat doctor` for each row of "What is broken?" in the manual. Rows that follow each other share a testbed.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::etcd::raise_nospace;
use lifeboat_e2e::masters::{
    BuildKind, LIFEBOAT, MANIFESTS_OFF, TestMasters, VOLUME, empty_volume, etcd_only, kill_removed_pod, with_api,
};
use lifeboat_e2e::pages::type_commands;
use lifeboat_e2e::wait::eventually;
use lifeboat_testbed::{EtcdLine, TestbedNode, TestbedOptions};
use serde_json::Value;

const SOON: Duration = Duration::from_secs(90);
/// Ten seconds, and a margin for a busy machine.
const RESPONDS_WITHIN: Duration = Duration::from_secs(15);

/// Starts nodes that have the marker `kept`.
async fn start(options: TestbedOptions) -> Result<TestMasters> {
    let masters = TestMasters::start_on(options, BuildKind::Release).await?;
    for node in masters.nodes() {
        // The doctor would report the pods that this testbed omits as moved.
        for entry in std::fs::read_dir(node.path(MANIFESTS_OFF))? {
            std::fs::remove_file(entry?.path())?;
        }
    }
    masters.create("kept").await?;
    masters.see_equal().await?;
    Ok(masters)
}

/// The inode, size and modification time of every file, except those that a running etcd writes.
fn files(node: &TestbedNode) -> Result<BTreeMap<PathBuf, (u64, u64, i64, i64)>> {
    let member = node.pod_pid("etcd").is_some().then(|| node.path(VOLUME).join("member"));
    let directories = [VOLUME, "/etc/kubernetes", "/var/lib/lifeboat", "/run/lifeboat", "/root"];
    let (mut queue, mut found) = (directories.map(|path| node.path(path)).to_vec(), BTreeMap::new());
    while let Some(path) = queue.pop() {
        if Some(&path) == member.as_ref() {
            continue;
        }
        let file = path.symlink_metadata()?;
        if file.is_dir() {
            queue.extend(std::fs::read_dir(&path)?.flatten().map(|entry| entry.path()));
        }
        found.insert(path, (file.ino(), file.len(), file.mtime(), file.mtime_nsec()));
    }
    Ok(found)
}

/// Waits for a diagnosis, checks what holds for every diagnosis, and returns the commands and the text.
async fn diagnose(
    masters: &TestMasters,
    node: &TestbedNode,
    flags: &[&str],
    name: &str,
) -> Result<(Vec<String>, String)> {
    let report = eventually(&format!("the diagnosis {name} on {}", node.name), SOON, async || {
        let output = masters.run_program(node, LIFEBOAT, &[&["doctor", "-o", "json"], flags].concat()).await?;
        let report = output.json()?;
        ensure!(report["diagnosis"] == name, "{report:#}");
        anyhow::Ok(Some(report))
    })
    .await?;
    let is_healthy = name == "Healthy";
    ensure!(report["isWell"] == is_healthy && report["time"].is_string(), "{report:#}");
    let commands: Vec<String> = serde_json::from_value(report["commands"].clone())?;
    let (before, start) = (files(node)?, Instant::now());
    let output = masters.run(node, &[&["doctor"], flags].concat()).await?;
    ensure!(start.elapsed() < RESPONDS_WITHIN, "the doctor took {:?}", start.elapsed());
    let after = files(node)?;
    let is_unchanged = |(path, file): (&PathBuf, _)| before.get(path).is_none_or(|old| old == file);
    // A pod in a crash loop can appear or disappear between the two listings.
    let is_new = |path: &&PathBuf| !before.contains_key(*path) && !path.starts_with(node.path(VOLUME).join("member"));
    ensure!(after.iter().all(is_unchanged) && after.keys().find(is_new).is_none(), "{before:#?}\n{after:#?}");
    let text = output.ended(i32::from(!is_healthy), &[])?.out;
    ensure!(text.lines().count() <= 10, "{text}");
    let page = text.trim_end().rsplit_once("/docs/").context("no page")?.1.split('#').next().unwrap();
    ensure!(Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs").join(page).exists(), "{page}");
    Ok((commands, text))
}

/// Runs printed commands, and confirms the last one.
async fn run_confirmed(masters: &TestMasters, node: &TestbedNode, mut commands: Vec<String>) -> Result<()> {
    commands.last_mut().context("no command")?.push_str(" --yes");
    type_commands(masters, node, &commands).await.map(drop)
}

async fn expect_recovered(masters: &TestMasters, node: &TestbedNode) -> Result<()> {
    diagnose(masters, node, &[], "Healthy").await?;
    masters.create("later").await?;
    ensure!(masters.created().await? == ["kept", "later"]);
    Ok(())
}

/// The rows "an object was deleted", "the cluster must return to an earlier state" and "kubectl does not respond".
#[tokio::test]
async fn a_healthy_node_names_the_plugin_and_a_moved_manifest_is_found() -> Result<()> {
    let masters = start(with_api("doctor-api", 1, EtcdLine::V3_6)?).await?;
    let node = &masters.nodes()[0];
    let (commands, text) = diagnose(&masters, node, &[], "Healthy").await?;
    ensure!(commands.is_empty(), "{commands:?}");
    ensure!(text.contains("kubectl lifeboat recover") && text.contains("kubectl lifeboat restore create"), "{text}");
    masters.run(node, &["status"]).await?.ended(0, &[&node.name])?;

    let as_nobody = ["--reuid=65534", "--regid=65534", "--clear-groups", LIFEBOAT, "doctor", "-o", "json"];
    let report = masters.run_program(node, "setpriv", &as_nobody).await?.ended(1, &[])?.json()?;
    ensure!(report["diagnosis"] == "NotRoot", "{report:#}");

    let manifest = "/etc/kubernetes/manifests/kube-apiserver.yaml";
    std::fs::rename(node.path(manifest), node.path("/root/kube-apiserver.yaml"))?;
    kill_removed_pod(node, "kube-apiserver").await?;
    let (commands, _) = diagnose(&masters, node, &[], "ManifestMoved").await?;
    type_commands(&masters, node, &commands).await?;
    masters.bed.api_ready(SOON).await?;
    expect_recovered(&masters, node).await?;

    node.pause_pod("kube-apiserver")?;
    diagnose(&masters, node, &[], "ApiServerDown").await?;
    node.resume_pod("kube-apiserver")?;
    masters.bed.shutdown().await
}

#[tokio::test]
async fn the_printed_commands_clear_a_nospace_alarm() -> Result<()> {
    let masters = start(etcd_only("doctor-alarm", 1, EtcdLine::V3_6)?).await?;
    let node = &masters.nodes()[0];
    raise_nospace(node).await?;
    let (commands, _) = diagnose(&masters, node, &[], "NoSpaceAlarm").await?;
    type_commands(&masters, node, &commands).await?;
    expect_recovered(&masters, node).await?;
    masters.bed.shutdown().await
}

/// The manifest of the first node lists no other member, so the doctor must find them in the damaged database.
#[tokio::test]
async fn a_damaged_member_and_a_wiped_member_are_repaired() -> Result<()> {
    let masters = start(etcd_only("doctor-member", 3, EtcdLine::V3_6)?).await?;
    let [first, second, _] = masters.nodes() else { unreachable!("three nodes") };
    let (cluster, members) = (masters.see_equal().await?, masters.members().await?);
    masters.damage(first).await?;
    let (commands, text) = diagnose(&masters, first, &[], "DatabaseDamaged").await?;
    ensure!(commands == ["lifeboat member repair"], "{commands:?}");
    masters.run(first, &["etcd", "backup", "--file", "/root/etcd.db"]).await?.ended(1, &[text.trim_end()])?;
    let status = masters.run(first, &["etcd", "status"]).await?.refused(&[])?;
    ensure!(status.out.starts_with(&format!("# {}", text.lines().next().unwrap())), "{}", status.out);

    masters.run(first, &["member", "repair"]).await?.refused(&["--yes", &second.name])?;
    masters.run(first, &["member", "repair", "--dry-run"]).await?.done()?;
    masters.run(first, &["member", "repair", &second.name, "--yes"]).await?.refused(&[&first.name])?;
    ensure!(masters.members().await? == members);
    run_confirmed(&masters, first, commands).await?;
    ensure!(masters.see_equal().await? == cluster);

    second.stop_pod("etcd").await?;
    empty_volume(second)?;
    let (commands, _) = diagnose(&masters, second, &[], "ManifestMoved").await?;
    type_commands(&masters, second, &commands).await?;
    // etcd creates an empty database before it exits, so the diagnosis depends on how far it got.
    eventually("the advice to repair the wiped member", SOON, async || {
        let report = masters.run_program(second, LIFEBOAT, &["doctor", "-o", "json"]).await?.json()?;
        ensure!(report["commands"] == serde_json::json!(["lifeboat member repair"]), "{report:#}");
        anyhow::Ok(Some(()))
    })
    .await?;
    masters.run(second, &["member", "repair", &second.name, "--yes"]).await?.done()?;
    ensure!(masters.see_equal().await? == cluster);
    expect_recovered(&masters, second).await?;
    masters.bed.shutdown().await
}

#[tokio::test]
async fn a_wiped_first_node_that_started_its_own_cluster_is_repaired() -> Result<()> {
    let masters = start(etcd_only("doctor-wiped", 3, EtcdLine::V3_6)?).await?;
    let [first, second, _] = masters.nodes() else { unreachable!("three nodes") };
    let cluster = masters.see_equal().await?;
    first.stop_pod("etcd").await?;
    empty_volume(first)?;
    first.start_pod("etcd").await?;
    masters.wait_leader(first).await?;
    let (commands, _) = diagnose(&masters, second, &[], "PeerUnhealthy").await?;
    ensure!(commands.is_empty(), "{commands:?}");
    let endpoint = format!("https://{}:2379", second.ip);
    let (commands, _) = diagnose(&masters, first, &["--endpoint", &endpoint], "MemberInOtherCluster").await?;
    run_confirmed(&masters, first, commands).await?;
    ensure!(masters.see_equal().await? == cluster);
    expect_recovered(&masters, first).await?;
    masters.bed.shutdown().await
}

#[tokio::test]
async fn the_member_of_a_lost_machine_is_removed() -> Result<()> {
    let masters = start(etcd_only("doctor-machine", 3, EtcdLine::V3_6)?).await?;
    let [first, _, lost] = masters.nodes() else { unreachable!("three nodes") };
    masters.bed.disconnect(lost)?;
    // From its own view, the node cannot tell this from the loss of the other two.
    diagnose(&masters, lost, &[], "QuorumLost").await?;
    lost.power_off().await?;
    let (commands, _) = diagnose(&masters, first, &[], "PeerUnhealthy").await?;
    let rows = masters.run_program(first, LIFEBOAT, &["member", "list", "-o", "json"]).await?.done()?.json()?;
    let health: Vec<&Value> = rows.as_array().context("no rows")?.iter().map(|row| &row["isHealthy"]).collect();
    ensure!(health == [true, true, false], "{rows:#}");
    type_commands(&masters, first, &commands).await?;
    expect_recovered(&masters, first).await?;
    masters.bed.shutdown().await
}

#[tokio::test]
async fn without_quorum_every_command_leads_to_the_procedure_that_loses_nothing() -> Result<()> {
    let masters = start(with_api("doctor-quorum", 3, EtcdLine::V3_6)?).await?;
    let [last, second, third] = masters.nodes() else { unreachable!("three nodes") };
    for node in [second, third] {
        node.power_off().await?;
    }
    let (commands, text) = diagnose(&masters, last, &[], "QuorumLost").await?;
    let file = "/root/etcd-rescue-1.db";
    let restore = format!("lifeboat restore create --file {file} --lost {} --lost {}", second.name, third.name);
    ensure!(commands == [format!("lifeboat etcd backup --without-leader --file {file}"), restore], "{commands:?}");
    masters.run(last, &["etcd", "reinitialize"]).await?.refused(&[text.trim_end()])?;
    masters.run(last, &["member", "repair", "--yes"]).await?.refused(&[text.trim_end()])?;
    masters.run(last, &["etcd", "backup", "--file", "/root/etcd.db"]).await?.ended(1, &[text.trim_end()])?;
    masters.run(last, &["etcd", "status"]).await?.ended(0, &[&commands[0], &commands[1]])?;
    run_confirmed(&masters, last, commands).await?;
    masters.bed.api_ready(SOON).await?;
    expect_recovered(&masters, last).await?;
    masters.bed.shutdown().await
}

/// The rows "etcd no longer starts on any node" and "all control-plane nodes are lost".
#[tokio::test]
async fn a_backup_is_advised_only_without_data_and_a_rebuild_only_on_a_bare_machine() -> Result<()> {
    let masters = start(etcd_only("doctor-all", 3, EtcdLine::V3_6)?).await?;
    let node = &masters.nodes()[0];
    // Without this, the marker may be only in the WAL.
    node.stop_pod("etcd").await?;
    node.start_pod("etcd").await?;
    masters.see_equal().await?;
    for node in masters.nodes() {
        node.power_off().await?;
    }
    let (commands, text) = diagnose(&masters, node, &[], "EtcdDown").await?;
    ensure!(commands.iter().all(|command| !command.contains("latest --location")), "{text}");

    let database = node.path(VOLUME).join("member/snap/db");
    let mut bytes = std::fs::read(&database)?;
    bytes[..16384].fill(0xff);
    std::fs::write(&database, bytes)?;
    let (commands, _) = diagnose(&masters, node, &[], "NoUsableData").await?;
    ensure!(commands == ["lifeboat restore create latest --location FILE"], "{commands:?}");

    empty_volume(node)?;
    std::fs::remove_file(node.path("/etc/kubernetes/manifests/etcd.yaml"))?;
    let (commands, _) = diagnose(&masters, node, &[], "BareMachine").await?;
    ensure!(matches!(&commands[..], [command] if command.starts_with("lifeboat rebuild ")), "{commands:?}");
    masters.bed.shutdown().await
}
