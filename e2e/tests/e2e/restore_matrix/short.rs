//! The rows that wait for no timeout.

use anyhow::{Result, ensure};
use lifeboat_testbed::RequestKind;

use super::archives::ArchiveTampering;
use super::writers::ClientWriters;
use super::{run, testbed};

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_is_committed_although_its_executors_are_killed_at_every_step() -> Result<()> {
    run(testbed("killed", 3)?, async |matrix| {
        // Besides, no node ever hears that the decision was written: that takes no extra time.
        matrix.lose_answers(RequestKind::WriteDecision);
        let ended = matrix.killed_everywhere().await?;
        ensure!(matrix.rows.len() >= 20, "only {} rows", matrix.rows.len());
        matrix.see_answers_lost("the decision, while executors are killed", ended)
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_archive_with_an_altered_byte_stops_nothing() -> Result<()> {
    run(testbed("archive-altered", 1)?, async |matrix| matrix.tampered(ArchiveTampering::Flipped).await).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_keeps_every_acknowledged_write_although_its_executors_are_killed() -> Result<()> {
    run(testbed("killed-in-rollback", 3)?, async |matrix| {
        let writers = ClientWriters::start(&matrix.masters().bed).await?;
        matrix.killed_on_the_way_back(writers).await
    })
    .await
}
