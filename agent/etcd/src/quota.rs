//! What keeps a restored etcd from taking writes: the alarms that its snapshot brought along, and a database near its
//! quota. The only file of this room that changes an etcd.
//!
//! Taking NOSPACE back is in vain while the database's *file* is at the quota: the next write raises it again. The
//! alarm is the cluster's and the file each member's own, so every member makes room for itself, whoever took the
//! alarm back.

use std::time::Duration;

use etcd_client::{AlarmAction, AlarmMember, AlarmOptions, AlarmType, CompactionOptions, Error};

use lifeboat_decisions::restore::near_quota_warning;

use super::client::MemberClient;
use super::error::EtcdError;
use super::status::{EtcdAlarm, EtcdMemberId, Member, MemberStatus, fetch_member};

/// etcd's own where none is set (server/storage/quota.go, DefaultQuotaBytes).
const DEFAULT_QUOTA: i64 = 2 << 30;
/// 8 GiB are written anew in this on a disk of 15 MB/s. etcd does not stop where nobody waits any more.
const REWRITTEN_WITHIN: Duration = Duration::from_secs(600);

/// What was done about it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReclaimedSpace {
    /// Alarms CORRUPT that were taken back.
    pub corrupt: u64,
    /// Alarms NOSPACE that were taken back.
    pub nospace: u64,
    /// Whether the database was defragmented.
    pub is_defragmented: bool,
    /// Whether it is nearly as large as before: what is in use fills it.
    pub is_full: bool,
}

impl ReclaimedSpace {
    /// For people.
    pub fn words(self) -> String {
        let Self { corrupt, nospace, is_defragmented, is_full } = self;
        let alarms = match (corrupt, nospace) {
            (0, 0) => "no alarm is active",
            (0, _) => "the NOSPACE alarm from the snapshot was cleared",
            (_, 0) => "the CORRUPT alarm from the snapshot was cleared",
            (_, _) => "the CORRUPT and NOSPACE alarms from the snapshot were cleared",
        };
        let how = if is_defragmented { "; the database was near its quota and was defragmented" } else { "" };
        let full = if is_full { ", but it is still almost full: increase --quota-backend-bytes" } else { "" };
        format!("{alarms}{how}{full}")
    }
}

/// Whether a member's database is so near its quota that an alarm taken back would soon be raised again. `told` is the
/// quota as etcd's arguments set it; etcd itself tells from 3.6 on.
pub fn is_full(status: &MemberStatus, told: Option<i64>) -> bool {
    is_near_quota(status.db_size, status.quota.or(told))
}

/// Whether a database of this size is so near this quota.
pub fn is_near_quota(size: u64, quota: Option<i64>) -> bool {
    quota_warning(size, quota).is_some()
}

/// What is to be known before a database of this size is restored; nothing where it is far from this quota.
pub fn quota_warning(size: u64, quota: Option<i64>) -> Option<String> {
    near_quota_warning(size, quota_in_force(quota)?)
}

/// The quota that etcd keeps to, bytes. A negative one is none: there is nothing to make room below.
pub fn quota_in_force(quota: Option<i64>) -> Option<u64> {
    u64::try_from(quota.unwrap_or(DEFAULT_QUOTA)).ok()
}

/// Whether an alarm of a restored cluster is to be taken back. Its members have other ids than those of the snapshot:
/// CORRUPT about one of them was raised since, and is for people to look into.
pub fn is_inherited_alarm(alarm: &EtcdAlarm, members: &[Member]) -> bool {
    let is_of_today = members.iter().any(|member| member.id == alarm.member_id);
    match alarm.kind.as_str() {
        "NOSPACE" => true,
        "CORRUPT" => !is_of_today,
        _ => false,
    }
}

/// Takes back every alarm that a restored member has from its snapshot, and makes room in its database where that is
/// near its quota. To be done once in each life of an etcd: while it is defragmented it answers nobody.
pub async fn reclaim_space(client: &MemberClient, told: Option<i64>) -> Result<ReclaimedSpace, EtcdError> {
    let status = fetch_member(client).await?;
    // First: until then it refuses to compact as well (server/etcdserver/apply, applierV3Corrupt).
    let corrupt = disarm(client, AlarmType::Corrupt, &status.members).await?;
    let is_defragmented = is_full(&status, told);
    if is_defragmented {
        wait_for_compaction(client).await?;
        let mut inner = client.inner();
        patiently(client, inner.defragment()).await?.map_err(|error| client.explain(&error))?;
    }
    let nospace = disarm(client, AlarmType::Nospace, &status.members).await?;
    let is_full = is_defragmented && is_full(&fetch_member(client).await?, told);
    Ok(ReclaimedSpace { corrupt, nospace, is_defragmented, is_full })
}

/// What a restore marked as compacted is removed after etcd's start, bit by bit, and only then a defragmentation gives
/// its room back. Compacting up to a revision that is compacted already does nothing but answer once that is over
/// (server/storage/mvcc, compactBarrier).
async fn wait_for_compaction(client: &MemberClient) -> Result<(), EtcdError> {
    let mut inner = client.inner();
    match patiently(client, inner.compact(1, Some(CompactionOptions::new().with_physical()))).await? {
        Err(Error::GRpcStatus(status)) if status.message().contains("has been compacted") => Ok(()),
        Ok(_) => Ok(()),
        Err(error) => Err(client.explain(&error)),
    }
}

async fn patiently<T>(client: &MemberClient, call: impl Future<Output = T>) -> Result<T, EtcdError> {
    let late = |_| EtcdError::NoAnswer { url: client.url().to_owned(), within: REWRITTEN_WITHIN };
    tokio::time::timeout(REWRITTEN_WITHIN, call).await.map_err(late)
}

/// Takes back the alarms of a kind that the snapshot brought; how many.
async fn disarm(client: &MemberClient, kind: AlarmType, members: &[Member]) -> Result<u64, EtcdError> {
    let listed = client.bounded(client.inner().alarm(AlarmAction::Get, AlarmType::None, None)).await?;
    let is_meant = |found: &&AlarmMember| {
        let alarm =
            EtcdAlarm { member_id: EtcdMemberId(found.member_id()), kind: found.alarm().as_str_name().to_owned() };
        found.alarm() == kind && is_inherited_alarm(&alarm, members)
    };
    let mut taken = 0;
    for alarm in listed.alarms().iter().filter(is_meant) {
        let mut options = AlarmOptions::new();
        options.with_member(alarm.member_id());
        client.bounded(client.inner().alarm(AlarmAction::Deactivate, kind, Some(options))).await?;
        taken += 1;
    }
    Ok(taken)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::server::{LINES, RealEtcd};

    /// The smallest with which the alarm is not raised by etcd's own beginnings.
    const QUOTA: i64 = 16 << 20;

    #[test]
    fn without_a_quota_there_is_nothing_to_be_near_to() {
        let gib = |count: u64| count << 30;
        assert!(is_near_quota(gib(2), None) && !is_near_quota(gib(1), None));
        assert!(!is_near_quota(gib(100), Some(-1)));
        assert!(is_near_quota(gib(7), Some(8 << 30)) && !is_near_quota(gib(6), Some(8 << 30)));
    }

    #[tokio::test]
    async fn after_a_restore_an_etcd_that_was_full_takes_writes_for_long() {
        for line in LINES {
            let mut server = RealEtcd::start(line, &["--quota-backend-bytes", &QUOTA.to_string()]).await;
            // One key, written over and over: its history fills the file.
            while server.fill(1, 200_000).await {}
            server.wait_for("alarm", |status| !status.alarms.is_empty()).await;
            server.restore_own_snapshot().await;
            assert!(!server.fill(1, 1_000).await, "{line}: the snapshot brought no alarm along");
            let room = reclaim_space(&server.client().await, Some(QUOTA)).await.unwrap();
            // That of the snapshot, and perhaps one that the write has raised.
            assert!(room.nospace > 0, "{line}: {room:?}");
            assert_eq!(
                room,
                ReclaimedSpace { nospace: room.nospace, is_defragmented: true, ..ReclaimedSpace::default() },
                "{line}"
            );
            for _ in 0..20 {
                assert!(server.fill(1, 200_000).await, "{line}: the alarm was raised again");
            }
            let again = reclaim_space(&server.client().await, Some(QUOTA)).await.unwrap();
            assert_eq!(again, ReclaimedSpace::default(), "{line}");
        }
    }

    #[tokio::test]
    async fn an_etcd_without_a_quota_is_not_defragmented() {
        for line in LINES {
            let server = RealEtcd::start(line, &["--quota-backend-bytes=-1"]).await;
            let room = reclaim_space(&server.client().await, Some(-1)).await.unwrap();
            assert!(!room.is_defragmented, "{line}: {room:?}");
            assert!(server.status().await.quota.is_none_or(|quota| quota < 0), "{line}");
        }
    }

    #[tokio::test]
    async fn a_database_that_live_data_fills_is_said_to_be_full() {
        let server = RealEtcd::start("3.5", &["--quota-backend-bytes", &QUOTA.to_string()]).await;
        assert!(!server.fill(200, 200_000).await);
        server.wait_for("alarm", |status| !status.alarms.is_empty()).await;
        let room = reclaim_space(&server.client().await, Some(QUOTA)).await.unwrap();
        assert!(room.is_full && room.words().contains("--quota-backend-bytes"), "{room:?}");
    }

    #[tokio::test]
    async fn alarms_of_the_snapshot_are_taken_back_and_one_that_was_raised_since_is_not() {
        for line in LINES {
            let mut server = RealEtcd::start(line, &[]).await;
            // Of the member itself, and of all: then etcd could not tell whose data is wrong.
            let own = server.status().await.member_id;
            for member in [own, EtcdMemberId(0)] {
                server.raise(AlarmType::Corrupt, member).await;
            }
            server.raise(AlarmType::Nospace, own).await;
            server.restore_own_snapshot().await;
            let status = server.wait_for("alarms", |status| status.alarms.len() == 3).await;
            assert_eq!(status.own_alarms().collect::<Vec<_>>(), ["CORRUPT"], "{line}: {status:?}");
            assert!(!server.fill(1, 1_000).await, "{line}: it takes writes all the same");
            let room = reclaim_space(&server.client().await, None).await.unwrap();
            assert_eq!(room, ReclaimedSpace { corrupt: 2, nospace: 1, ..ReclaimedSpace::default() }, "{line}");
            assert!(server.fill(1, 1_000).await, "{line}: an alarm is left");
            server.raise(AlarmType::Corrupt, status.member_id).await;
            assert_eq!(reclaim_space(&server.client().await, None).await.unwrap(), ReclaimedSpace::default(), "{line}");
            assert_eq!(server.status().await.alarms.len(), 1, "{line}: the new cluster's own alarm");
        }
    }
}
