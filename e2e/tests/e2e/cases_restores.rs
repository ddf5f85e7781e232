//! Restores of all masters asked for again by the same words, and safety backups that are refused.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::bucket::files_below;
use lifeboat_e2e::masters::{BuildKind, LIFEBOAT, TestMasters, with_api};
use lifeboat_e2e::restores::{ENDS, HostRestores, LOCATION, OrderedRestore};
use lifeboat_testbed::{EtcdLine, TestbedNode};
use serde_json::Value;

async fn start(name: &str, nodes: usize) -> Result<TestMasters> {
    let masters = TestMasters::start_on(with_api(name, nodes, EtcdLine::V3_6)?, BuildKind::Release).await?;
    masters.create("before").await?;
    Ok(masters)
}

/// Files of this name below a directory.
fn find(dir: &Path, name: &str) -> Vec<PathBuf> {
    files_below(dir).into_iter().filter(|path| path.ends_with(name)).collect()
}

fn bucket(masters: &TestMasters) -> PathBuf {
    masters.bed.s3().bucket_dir("backups")
}

/// Writes a document of the bucket anew. A new file: beside the old one the store keeps its checksum, and would refuse
/// to give it out.
fn rewrite(file: &Path, text: &str) -> Result<()> {
    std::fs::remove_file(file)?;
    Ok(std::fs::write(file, text)?)
}

/// Only the master that made the backups may write beside them, and another one says so before anything is ordered.
#[tokio::test]
async fn the_plan_is_blocked_on_a_node_that_may_not_write_the_safety_backup() -> Result<()> {
    let masters = start("safety-blocked", 2).await?;
    let restore = HostRestores::back_up(&masters).await?;
    let second = &masters.nodes()[1];
    restore.start(second, &[]).await?.refused(&["SafetyRefused", "owner.json", "--join-owners"])?;
    restore.start(second, &["--safety", "skipped"]).await?.done()?;
    ensure!(find(&bucket(&masters), "order.json").is_empty(), "something was ordered");
    masters.bed.shutdown().await
}

/// What is refused only once all have staged ends the restore at once, and every master says why.
#[tokio::test]
async fn a_safety_backup_that_is_refused_after_staging_ends_the_restore_at_once() -> Result<()> {
    let masters = start("safety-refused", 3).await?;
    let restore = HostRestores::back_up(&masters).await?;
    let [first, others @ ..] = masters.nodes() else { unreachable!("three masters") };
    let before = masters.see_equal().await?;
    let OrderedRestore { id, code, .. } = restore.order(first, &[]).await?;
    let owner = find(&bucket(&masters), "owner.json").pop().context("no owner.json")?;
    let text = std::fs::read_to_string(&owner)?;
    let document: Value = serde_json::from_str(&text)?;
    let host = document["payload"]["hosts"][0].as_str().context("no host")?;
    rewrite(&owner, &text.replace(host, &"f".repeat(host.len())))?;
    let begun = Instant::now();
    for node in others {
        restore.join(node, &code).await?.done()?;
    }
    let all: Vec<&TestbedNode> = masters.nodes().iter().collect();
    let (outcome, outage) = restore.wait_ended(&all, &id, ENDS).await?;
    ensure!(outcome == "RolledBack" && outage == 0, "{outcome}, the API was away for {outage} s");
    ensure!(begun.elapsed() < Duration::from_secs(120), "{:?}", begun.elapsed());
    for node in &all {
        let standing = restore.standing(node, &id).await?;
        println!("{}: {}", node.name, standing["why"]);
        ensure!(standing["why"].as_str().is_some_and(|why| why.contains("owner.json")), "{standing:#}");
    }
    ensure!(masters.see_equal().await? == before, "another cluster");
    masters.bed.shutdown().await
}

/// The same command after a restore means the same backup, not what that restore saved of the state that it replaced.
#[tokio::test]
async fn latest_never_means_the_safety_backup_of_the_last_restore() -> Result<()> {
    let masters = start("safety-latest", 1).await?;
    let restore = HostRestores::back_up(&masters).await?;
    masters.create("unwanted").await?;
    let id = restore.order_on_all(&[]).await?.id;
    restore.see_ended(&id, "Committed").await?;
    masters.bed.api_ready(Duration::from_secs(60)).await?;
    ensure!(masters.created().await? == ["before"], "{:?}", masters.created().await?);
    let saved = see_latest(&restore).await?;
    // Version 0.1 gave it another name.
    let manifests = find(&bucket(&masters), "manifest.json");
    let manifest = manifests.iter().find(|path| path.to_string_lossy().contains(&saved)).context("no manifest")?;
    let text = std::fs::read_to_string(manifest)?;
    let of_before = text.replace("\"safety-", "\"by-hand-").replace("\"backoffLimit\":0", "\"backoffLimit\":3");
    ensure!(text != of_before && !of_before.contains("\"backoffLimit\":0"), "{text}");
    rewrite(manifest, &of_before)?;
    ensure!(see_latest(&restore).await? == saved);
    masters.bed.shutdown().await
}

/// Sees what `--latest` means, and the safety backup marked; gives the id of that one.
async fn see_latest(restore: &HostRestores<'_>) -> Result<String> {
    let first = &restore.masters.nodes()[0];
    let run = async |args: &[&str]| restore.masters.run_program(first, LIFEBOAT, args).await?.done();
    let latest = ["restore", "start", "--latest", "--location", LOCATION, "--trust", &restore.sha256, "-o", "json"];
    let plan = run(&latest).await?.json()?;
    ensure!(plan["backupId"] == restore.backup.as_str(), "{plan:#}");
    let listed = run(&["backup", "list", "--location", LOCATION, "-o", "json"]).await?.json()?;
    let listed = listed.as_array().context("no list")?;
    let safety: Vec<&Value> = listed.iter().filter(|archive| archive["isSafety"] == true).collect();
    let [only] = safety.as_slice() else { anyhow::bail!("{listed:#?}") };
    let id = only["backupId"].as_str().context("no id")?;
    ensure!(listed.len() == 2 && plan["warnings"].to_string().contains(id), "{plan:#}");
    let table = run(&["backup", "list", "--location", LOCATION]).await?.out;
    ensure!(table.lines().any(|line| line.contains(id) && line.contains("safety backup")), "{table}");
    Ok(id.to_owned())
}
