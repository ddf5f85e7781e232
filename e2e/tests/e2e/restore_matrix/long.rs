//! The other rows. Many of them wait for a timeout of a minute.

use anyhow::{Context, Result};
use lifeboat_testbed::{EtcdLine, TestbedOptions};

use super::archives::ArchiveTampering;
use super::away::BrokenLink;
use super::called_off::{CALLED_OFF, IN_DOUBT, START_ALONE};
use super::{MEMBER_NEW, run, testbed};

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_cancelled_at_any_step_is_rolled_back() -> Result<()> {
    run(testbed("cancelled", 3)?, async |matrix| {
        for moment in CALLED_OFF {
            matrix.called_off(moment).await.context(moment)?;
        }
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_restore_is_refused_while_one_is_in_progress() -> Result<()> {
    run(testbed("second-restore", 3)?, async |matrix| matrix.two_at_once().await).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_never_joins_stops_nothing() -> Result<()> {
    run(testbed("node-missing", 3)?, async |matrix| matrix.one_missing().await).await
}

#[tokio::test(flavor = "multi_thread")]
async fn staging_is_repeated_if_etcdutl_is_killed() -> Result<()> {
    run(testbed("killed-etcdutl", 3)?, async |matrix| matrix.tool_killed().await).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_truncated_or_replaced_archive_stops_nothing() -> Result<()> {
    run(testbed("archive-replaced", 3)?, async |matrix| {
        // The other backup, whose archive and manifest are put in their place.
        matrix.back_up().await?;
        for how in [ArchiveTampering::Truncated, ArchiveTampering::Swapped, ArchiveTampering::SignedByAnother] {
            matrix.tampered(how).await.with_context(|| format!("{how:?}"))?;
        }
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_is_rolled_back_if_one_node_staged_other_data() -> Result<()> {
    run(testbed("other-data", 3)?, async |matrix| matrix.other_data().await).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_is_committed_after_kills_at_records_with_inodes_and_hashes() -> Result<()> {
    run(testbed("killed-at-records", 3)?, async |matrix| matrix.killed_after_what_is_drawn().await).await
}

#[tokio::test(flavor = "multi_thread")]
async fn all_nodes_roll_back_if_the_store_is_down_before_the_decision() -> Result<()> {
    run(testbed("store-down", 3)?, async |matrix| {
        for moment in ["Before(SaveManifests)", MEMBER_NEW, START_ALONE] {
            matrix.broken(BrokenLink::Store, moment, ("AllOld", 0..3)).await.context(moment)?;
        }
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_knows_the_decision_commits_without_the_store() -> Result<()> {
    run(testbed("store-down-after-decision", 3)?, async |matrix| {
        // The others may not have heard of the decision yet.
        matrix.broken(BrokenLink::Store, "Before(StartAll)", ("AllNew", 2..3)).await
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_administrator_decides_from_the_journals_if_the_store_is_lost() -> Result<()> {
    run(testbed("store-lost", 3)?, async |matrix| matrix.decided_by_hand().await).await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_others_roll_back_if_one_node_is_cut_off() -> Result<()> {
    run(testbed("node-cut-off", 3)?, async |matrix| {
        for moment in ["Before(Hold)", MEMBER_NEW, START_ALONE] {
            matrix.broken(BrokenLink::Master, moment, ("AllOld", 0..2)).await.context(moment)?;
        }
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_is_rolled_back_if_one_node_cannot_reach_the_store() -> Result<()> {
    run(testbed("store-down-for-one", 3)?, async |matrix| {
        matrix.broken(BrokenLink::Way, MEMBER_NEW, ("AllOld", 0..3)).await.context(MEMBER_NEW)?;
        matrix.broken(BrokenLink::Way, IN_DOUBT, ("AllOld", 0..2)).await.context(IN_DOUBT)
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_is_committed_although_answers_to_its_writes_are_lost() -> Result<()> {
    run(testbed("answers-lost", 3)?, async |matrix| matrix.nobody_hears().await).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_separate_wal_moves_with_the_data_although_executors_are_killed() -> Result<()> {
    run(testbed("killed-with-wal", 3)?, async |matrix| matrix.wal_apart().await).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_of_the_previous_minor_version_is_restored() -> Result<()> {
    let options = testbed("older-snapshot", 3)?;
    // There must be a newer version to upgrade to.
    let etcd_line = if options.etcd_line == EtcdLine::V3_7 { EtcdLine::V3_6 } else { options.etcd_line };
    run(TestbedOptions { etcd_line, ..options }, async |matrix| matrix.older_snapshot().await).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_without_disk_space_stops_nothing() -> Result<()> {
    run(testbed("disk-full", 3)?, async |matrix| matrix.no_room().await).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_step_that_always_fails_ends_the_restore_at_once() -> Result<()> {
    run(testbed("step-fails", 3)?, async |matrix| matrix.always_fails().await).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_whose_etcd_listens_on_ipv6_loopback_is_restored() -> Result<()> {
    run(testbed("with-ipv6", 3)?, async |matrix| matrix.ipv6().await).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_with_the_alarm_corrupt_is_restored() -> Result<()> {
    run(testbed("with-alarm", 3)?, async |matrix| matrix.alarmed().await).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_of_an_etcd_with_users_is_restored() -> Result<()> {
    run(testbed("with-users", 3)?, async |matrix| matrix.with_users().await).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_that_fills_the_quota_is_restored() -> Result<()> {
    run(testbed("with-full-quota", 3)?, async |matrix| matrix.filled().await).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_etcd_for_events_runs_throughout_a_restore() -> Result<()> {
    run(testbed("with-second-etcd", 3)?, async |matrix| matrix.events_apart().await).await
}
