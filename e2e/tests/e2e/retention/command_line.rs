//! `lifeboat backup retention|pin|unpin|delete`, which ask no API server.

use anyhow::{Result, ensure};
use lifeboat_e2e::cluster::TestCluster;
use lifeboat_e2e::command_line::CommandLine;
use lifeboat_e2e::requests::reason;
use lifeboat_e2e::shared::SharedCluster::Plain;
use lifeboat_e2e::steps::{assert_message, ensure_names, line_naming, manual_schedule};
use serde_json::Value;

use super::{Archive, create_schedule};

const POLICY: &str = "retention --keep-last 1 --minimum-healthy 1";

/// Two runs of a schedule that keeps both, and the command line on a machine that does not own their location.
struct TwoRuns {
    cluster: TestCluster,
    older: Archive,
    newer: Archive,
    lifeboat: CommandLine,
}

impl TwoRuns {
    async fn make(name: &str) -> Result<Self> {
        let cluster = Plain.attach(name).await?;
        create_schedule(&cluster, name, 2).await?;
        let (older, newer) = (Archive::of_run(&cluster, name, "1").await?, Archive::of_run(&cluster, name, "2").await?);
        let lifeboat = CommandLine::set_up(&cluster, &cluster.s3_objects(name, name))?;
        Ok(Self { lifeboat: lifeboat.of_cluster(&cluster.cluster_uid().await?), cluster, older, newer })
    }

    /// Runs `lifeboat backup`, with OLDER for that backup's ID, and checks the exit code.
    async fn run(&self, line: &str, expected: i32) -> Result<String> {
        let line = line.replace("OLDER", &self.older.id);
        let (code, said) = self.lifeboat.backup(&line.split(' ').collect::<Vec<_>>()).await?;
        ensure!(code == Some(expected), "{line}: {code:?} {said}");
        Ok(said)
    }

    async fn apply_policy(&self) -> Result<String> {
        self.run(&format!("{POLICY} --apply --yes --although-not-owner"), 0).await
    }
}

#[tokio::test]
async fn retention_shows_its_decisions_and_deletes_only_with_apply() -> Result<()> {
    let runs = TwoRuns::make("clipolicy").await?;
    let screen = runs.run(POLICY, 0).await?;
    let rows: Value = serde_json::from_str(&runs.run(&format!("{POLICY} -o json"), 0).await?)?;
    for (row, archive, decision) in [(&rows[0], &runs.newer, "Keep"), (&rows[1], &runs.older, "Expire")] {
        ensure!(row["backupId"] == archive.id && row["decision"] == decision, "{rows:#}");
        ensure_names(line_naming(&screen, &archive.id)?, &[row["reasons"][0].as_str().unwrap()])?;
        archive.ensure_intact(&[])?;
    }
    ensure_names(&runs.apply_policy().await?, &[&runs.older.id])?;
    runs.older.ensure_deleted()?;
    runs.newer.ensure_intact(&[])?;
    runs.cluster.shutdown().await
}

#[tokio::test]
async fn a_machine_that_is_no_owner_deletes_nothing_by_default() -> Result<()> {
    let runs = TwoRuns::make("clinotowner").await?;
    let said = runs.run(&format!("{POLICY} --apply --yes --state-dir /nonexistent"), 4).await?;
    ensure_names(&said, &["--although-not-owner"])?;
    runs.older.ensure_intact(&[])?;
    runs.cluster.shutdown().await
}

#[tokio::test]
async fn a_pin_stops_delete_and_retention_until_it_is_removed() -> Result<()> {
    let runs = TwoRuns::make("clipin").await?;
    runs.run("pin OLDER --reason court --although-not-owner", 0).await?;
    assert_message("delete_pinned_archive", &runs.run("delete OLDER --yes --although-not-owner", 4).await?);
    ensure_names(line_naming(&runs.apply_policy().await?, &runs.older.id)?, &["court"])?;
    runs.older.ensure_intact(&["pin.json"])?;
    runs.run("unpin OLDER --although-not-owner", 0).await?;
    runs.apply_policy().await?;
    runs.older.ensure_deleted()?;
    runs.cluster.shutdown().await
}

#[tokio::test]
async fn an_agent_honours_a_pin_that_the_operator_has_not_heard_of() -> Result<()> {
    let name = "foundpin";
    let runs = TwoRuns::make(name).await?;
    runs.run("pin OLDER --reason court --although-not-owner", 0).await?;
    runs.cluster.apply(&manual_schedule(name, name, 1)).await?;
    let stays = runs.cluster.wait_true("etcdb", &runs.older.name, "Pinned").await?;
    ensure!(reason(&stays, "Pinned") == "ImportedFromCatalog", "{stays:#}");
    runs.older.ensure_intact(&["pin.json"])?;
    runs.cluster.shutdown().await
}

#[tokio::test]
async fn delete_needs_confirmation_and_takes_the_name_of_a_backup() -> Result<()> {
    let runs = TwoRuns::make("clidelete").await?;
    ensure_names(&runs.run("delete OLDER --although-not-owner", 4).await?, &["--yes"])?;
    runs.older.ensure_intact(&[])?;
    runs.run(&format!("delete {} --yes --although-not-owner", runs.newer.name), 0).await?;
    runs.newer.ensure_deleted()?;
    runs.cluster.shutdown().await
}
