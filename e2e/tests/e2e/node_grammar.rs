//! `lifeboat` on a node, typed as docs/reference/command-line.md describes it, with a location that is saved there.

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::masters::{BuildKind, LIFEBOAT, MasterCommandOutput, TestMasters, with_api};
use lifeboat_e2e::restores::{DIRECTORY, LOCATION, describe, place};
use lifeboat_testbed::EtcdLine;
use serde_json::{Value, json};

/// One node with a signing key and the saved location `offsite`.
async fn start(name: &str) -> Result<TestMasters> {
    let masters = TestMasters::start_on(with_api(name, 1, EtcdLine::V3_6)?, BuildKind::Release).await?;
    save_location(&masters, "offsite")?;
    lifeboat(&masters, "keygen").await?.done()?;
    Ok(masters)
}

/// Saves a location where the agent does.
fn save_location(masters: &TestMasters, name: &str) -> Result<()> {
    describe(masters, LOCATION, name, &json!({"s3": place(masters, name, &masters.bed.s3().endpoint)}))?;
    let state = masters.nodes()[0].path(DIRECTORY);
    let saved = state.join("locations").join(name);
    std::fs::create_dir_all(&saved)?;
    for (from, to) in [("offsite.yaml", "location.yaml"), ("store.keys", "store.keys"), ("store.crt", "store.crt")] {
        std::fs::copy(state.join(from), saved.join(to))?;
    }
    Ok(())
}

async fn shell(masters: &TestMasters, line: &str) -> Result<MasterCommandOutput> {
    masters.run_program(&masters.nodes()[0], "bash", &["-c", &format!("cd /root && {line}")]).await
}

async fn lifeboat(masters: &TestMasters, arguments: &str) -> Result<MasterCommandOutput> {
    shell(masters, &format!("{LIFEBOAT} {arguments}")).await
}

async fn json_of(masters: &TestMasters, arguments: &str) -> Result<Value> {
    lifeboat(masters, &format!("{arguments} -o json")).await?.done()?.json()
}

async fn backup_names(masters: &TestMasters) -> Result<Value> {
    let listed = json_of(masters, "get backups").await?;
    Ok(listed.as_array().context("not a list")?.iter().map(|backup| backup["object"]["name"].clone()).collect())
}

#[tokio::test]
async fn backups_are_managed_by_name_in_the_saved_location() -> Result<()> {
    let masters = start("node-backups").await?;
    let run = async |arguments: &str| lifeboat(&masters, arguments).await;
    let first = json_of(&masters, "backup create first").await?;
    run("backup create first").await?.refused(&["first"])?;
    masters.create("later").await?;
    run("create backup second").await?.done()?;
    ensure!(backup_names(&masters).await? == json!(["second", "first"]));

    let described: Value = serde_norway::from_str(&run("backup describe first").await?.done()?.out)?;
    ensure!(described["backupId"] == first["backupId"] && described["status"] == "Complete", "{described:#}");
    ensure!(json_of(&masters, "backup describe --at now").await?["object"]["name"] == "second");
    run("backup verify --at 7d").await?.refused(&[])?;
    run("backup verify").await?.ended(2, &["latest"])?;
    run("backup download first").await?.done()?;
    let verify_file = format!("LIFEBOAT_LOCATION=offsite {LIFEBOAT} backup verify --file first.db -o json");
    ensure!(shell(&masters, &verify_file).await?.done()?.json()?["sha256"] == first["sha256"]);

    run("backup pin first").await?.done()?;
    run("backup delete first --yes").await?.refused(&[])?;
    run("backup unpin first").await?.done()?;
    run("backup delete first").await?.refused(&["--yes"])?;
    run("backup delete first --dry-run").await?.done()?;
    let retention = "backup retention --by-hand --keep-last 1 --minimum-healthy 1";
    run(retention).await?.done()?;
    run(&format!("{retention} --apply")).await?.refused(&["--yes"])?;
    run(&format!("{retention} --yes")).await?.ended(2, &["--apply"])?;
    ensure!(backup_names(&masters).await? == json!(["second", "first"]));
    run(&format!("{retention} --apply --yes")).await?.done()?;
    ensure!(backup_names(&masters).await? == json!(["second"]));

    // This node owns the backups of two clusters now, so it cannot tell which one is its own.
    run("backup create foreign --cluster 6d3f2a10-1111-2222-3333-444455556666").await?.done()?;
    ensure!(json_of(&masters, "location describe").await?["isAvailable"] == true);
    run("backup list").await?.refused(&["--cluster"])?;
    save_location(&masters, "other")?;
    run("backup list").await?.refused(&["offsite, other"])?;
    ensure!(json_of(&masters, "location list").await?[1]["name"] == "other");
    run("schedule pause daily").await?.ended(2, &["kubectl lifeboat schedule pause daily"])?;
    masters.bed.shutdown().await
}

#[tokio::test]
async fn a_restore_starts_with_the_printed_command_and_is_undone_with_yes() -> Result<()> {
    let masters = start("node-restore").await?;
    let run = async |arguments: &str| lifeboat(&masters, arguments).await;
    masters.create("before").await?;
    let backup = json_of(&masters, "backup create good").await?;
    masters.create("after").await?;

    run("restore create good").await?.refused(&["--yes"])?;
    run("restore create good --dry-run").await?.done()?;
    let plan = run("restore plan latest --outage-timeout 10m").await?.done()?.out;
    ensure!(json_of(&masters, "restore list").await? == json!([]));

    // The printed command restores the backup that was planned, although `latest` is now another one.
    run("backup create newer").await?.done()?;
    let approve = plan.lines().find(|line| line.contains("restore approve")).with_context(|| plan.clone())?;
    shell(&masters, &format!("{approve} --detach")).await?.done()?;
    run("restore watch").await?.done()?;
    masters.bed.api_ready(lifeboat_e2e::restores::ENDS).await?;
    ensure!(masters.created().await? == ["before"]);
    let restore = json_of(&masters, "restore describe").await?;
    ensure!(restore["phase"] == "Restored" && restore["backup"] == backup["backupId"], "{restore:#}");
    ensure!(json_of(&masters, "restore status").await?[0]["phase"] == "restored");

    let id = restore["restoreId"].as_str().context("no ID")?;
    run("restore undo").await?.refused(&[&format!("restore undo {id}")])?;
    let undone = run("restore undo latest --yes").await?.done()?;
    ensure!(!undone.out.contains("restore reapply"), "{}", undone.out);
    ensure!(masters.created().await?.contains(&"after".to_owned()));
    run(&format!("restore cleanup {id}")).await?.refused(&["--yes"])?;
    run(&format!("restore cleanup {id} --yes")).await?.done()?;
    masters.bed.shutdown().await
}
