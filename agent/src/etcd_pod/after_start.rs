//! What is left of a restore from a file once etcd serves again: the alarms of its snapshot, and a database near its
//! quota. Writes to this node's etcd, and what was done into `restore-result`.

use lifeboat_etcd::client::MemberClient;
use lifeboat_etcd::error::EtcdError;
use lifeboat_etcd::quota::{ReclaimedSpace, is_inherited_alarm, reclaim_space};
use lifeboat_etcd::status::{EtcdAlarm, fetch_member};
use lifeboat_master::data_volume::layout::EtcdDirectories;
use lifeboat_master::host::crashsafe::FileWriteError;
use lifeboat_restore::file::outcome::FileRestoreResult;

#[derive(Debug, thiserror::Error)]
pub enum AfterStartError {
    #[error("no restore from a file was performed on this node: see `lifeboat etcd restore --status`")]
    NotRestored,
    #[error(
        "this node's etcd belongs to cluster {found}, but the restore created cluster {restored}: check that the \
         restore was performed on this node"
    )]
    OtherCluster { found: String, restored: String },
    #[error(
        "etcd has raised the alarm CORRUPT again after the snapshot's alarm was cleared: its members have different \
         data, and would diverge further. Compare them first: `etcdctl endpoint hashkv --cluster`"
    )]
    RaisedSince,
    #[error(transparent)]
    Etcd(#[from] EtcdError),
    #[error(transparent)]
    Write(#[from] FileWriteError),
}

/// Whether the last restore from a file was done, and etcd not looked after since.
pub fn is_unsettled(place: &EtcdDirectories) -> bool {
    FileRestoreResult::last_done(place).is_some_and(|result| result.after_start.is_none())
}

/// Has the restored etcd take writes, and says in the result what that took; also whether it will go on to do so. Doing
/// it twice does no harm.
pub async fn settle_after_start(
    client: &MemberClient,
    quota: Option<i64>,
    place: &EtcdDirectories,
) -> Result<(FileRestoreResult, ReclaimedSpace), AfterStartError> {
    let mut result = FileRestoreResult::last_done(place).ok_or(AfterStartError::NotRestored)?;
    let status = fetch_member(client).await?;
    if !status.has_leader() {
        return Err(EtcdError::NoLeader { url: client.url().to_owned() }.into());
    }
    let found = status.cluster_id.to_string();
    if let Some(restored) = result.cluster_id.clone().filter(|restored| *restored != found) {
        return Err(AfterStartError::OtherCluster { found, restored });
    }
    // etcd names no member where it cannot tell whose data is wrong, so this one looks like the snapshot's, which went
    // the first time.
    let is_corrupt = |alarm: &EtcdAlarm| alarm.kind == "CORRUPT" && is_inherited_alarm(alarm, &status.members);
    if result.after_start.is_some() && status.alarms.iter().any(is_corrupt) {
        return Err(AfterStartError::RaisedSince);
    }
    let room = reclaim_space(client, quota).await?;
    result.after_start = Some(format!("etcd is running; {}", room.words()));
    result.write(&place.result())?;
    Ok((result, room))
}

#[cfg(test)]
mod tests {
    use etcd_client::AlarmType;
    use jiff::Timestamp;
    use lifeboat_etcd::server::RealEtcd;
    use lifeboat_etcd::status::EtcdMemberId;
    use lifeboat_restore::file::outcome::FileRestorePhase;

    use super::*;

    #[tokio::test]
    async fn a_restored_etcd_takes_writes_again_and_the_result_says_what_that_took() {
        let mut server = RealEtcd::start("3.5", &[]).await;
        let own = server.status().await.member_id;
        server.raise(AlarmType::Corrupt, own).await;
        server.restore_own_snapshot().await;
        let place = EtcdDirectories::in_directory(server.data_dir.path());
        let client = server.client().await;
        assert!(matches!(settle_after_start(&client, None, &place).await, Err(AfterStartError::NotRestored)));
        let of = |cluster: &str| FileRestoreResult {
            cluster_id: Some(cluster.to_owned()),
            ..FileRestoreResult::begun(FileRestorePhase::Restored, "the data was restored".to_owned(), Timestamp::now())
        };
        of("0123456789abcdef").write(&place.result()).unwrap();
        assert!(matches!(settle_after_start(&client, None, &place).await, Err(AfterStartError::OtherCluster { .. })));
        assert!(!server.fill(1, 1_000).await, "another's data is left alone");
        of(&server.status().await.cluster_id.to_string()).write(&place.result()).unwrap();
        assert!(is_unsettled(&place));
        let after = settle_after_start(&client, None, &place).await.unwrap().0.after_start.unwrap();
        assert!(after.contains("CORRUPT") && !is_unsettled(&place), "{after}");
        assert!(server.fill(1, 1_000).await);
        settle_after_start(&client, None, &place).await.unwrap();
        // The members of the new cluster differ, and etcd cannot tell which is right.
        server.raise(AlarmType::Corrupt, EtcdMemberId(0)).await;
        assert!(matches!(settle_after_start(&client, None, &place).await, Err(AfterStartError::RaisedSince)));
        assert!(!server.fill(1, 1_000).await, "it is still raised");
    }
}
