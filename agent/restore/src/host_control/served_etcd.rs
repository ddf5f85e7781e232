//! The restored etcd while it runs alone: what it holds, and what of the past it still carries. Network; writes to etcd
//! only what [`clean_up_restored_etcd`] says.

use std::time::Duration;

use etcd_client::DeleteOptions;
use lifeboat_crds::mark::ServedFacts;
use lifeboat_etcd::api_servers::{MASTER_LEASES, count_api_servers};
use lifeboat_etcd::client::MemberClient;
use lifeboat_etcd::error::EtcdError;
use lifeboat_etcd::hash_kv::fetch_hash;
use lifeboat_etcd::quota::{ReclaimedSpace, is_full, is_inherited_alarm, reclaim_space};
use lifeboat_etcd::status::fetch_member;
use lifeboat_master::waits::ANSWERS_WITHIN;

#[derive(Clone, Copy, Debug)]
pub struct ExpectedService {
    /// Its newest revision, as long as nobody writes.
    pub revision: i64,
    pub members: usize,
    pub before: Option<ServedFacts>,
    /// How long it may take to read all that it holds.
    pub within: Duration,
}

/// What this member holds, at the revision that all were restored to.
///
/// Everything up to that revision is compacted, and before etcd 3.5.10 a hash at the compacted revision is refused
/// (server/mvcc/kvstore.go, hashByRev). So it is asked for its newest one first.
pub async fn fetch_served_facts(client: &MemberClient, expected: ExpectedService) -> Result<ServedFacts, String> {
    let ExpectedService { revision, members, before, within } = expected;
    let asked = tokio::time::timeout(ANSWERS_WITHIN, fetch_member(client)).await;
    let status = asked.map_err(|_| "etcd is not responding yet".to_owned())?.map_err(|error| error.to_string())?;
    if !status.has_leader() {
        return Err("etcd has no leader yet".to_owned());
    }
    if status.is_learner || status.members.len() != members {
        return Err(format!("etcd lists {} members instead of {members}", status.members.len()));
    }
    let ask = async |revision| {
        fetch_hash(client, status.member_id, revision, within).await.map_err(|error| error.to_string())
    };
    let mut answer = ask(0).await?;
    if answer.pair.revision != revision {
        // Leases of the past end, and whoever is ahead has tidied up.
        match before {
            Some(before) if answer.pair.compact_revision == before.compact_revision => return Ok(before),
            Some(_) | None => answer = ask(revision).await?,
        }
    }
    Ok(ServedFacts {
        cluster_id: status.cluster_id,
        revision: answer.pair.revision,
        compact_revision: answer.pair.compact_revision,
        hash: answer.hash,
    })
}

/// Whether no alarm stops writes or soon would, and no API server of the past seems alive. `quota` is etcd's, where its
/// arguments set it, and `registry` what the keys of API servers begin with.
pub async fn is_tidy(client: &MemberClient, quota: Option<i64>, registry: &str) -> Result<bool, EtcdError> {
    let status = fetch_member(client).await?;
    if is_full(&status, quota) || status.alarms.iter().any(|alarm| is_inherited_alarm(alarm, &status.members)) {
        return Ok(false);
    }
    Ok(count_api_servers(client, registry).await? == 0)
}

/// Makes room below the quota, takes back the alarms that a snapshot brings along, and removes leases of API servers
/// of the past. Every member does it: its room is its own.
pub async fn clean_up_restored_etcd(
    client: &MemberClient,
    quota: Option<i64>,
    registry: &str,
) -> Result<ReclaimedSpace, EtcdError> {
    let room = reclaim_space(client, quota).await?;
    let options = DeleteOptions::new().with_prefix();
    client.bounded(client.inner().delete(format!("{registry}{MASTER_LEASES}"), Some(options))).await?;
    Ok(room)
}

#[cfg(test)]
mod tests {
    use lifeboat_etcd::server::{LINES, RealEtcd};

    use super::*;

    #[tokio::test]
    async fn api_servers_of_the_past_are_found_below_any_prefix() {
        let server = RealEtcd::start("3.6", &[]).await;
        let client = server.client().await;
        for registry in ["/registry", "/clusters/one"] {
            client.inner().put(format!("{registry}/masterleases/10.0.0.1"), "x", None).await.unwrap();
            assert_eq!(count_api_servers(&client, registry).await.unwrap(), 1);
            assert!(!is_tidy(&client, None, registry).await.unwrap());
            clean_up_restored_etcd(&client, None, registry).await.unwrap();
            assert!(is_tidy(&client, None, registry).await.unwrap());
        }
    }

    #[tokio::test]
    async fn a_restored_member_says_what_it_holds_before_and_after_somebody_writes() {
        for line in LINES {
            let mut server = RealEtcd::start(line, &[]).await;
            assert!(server.fill(3, 100).await);
            server.restore_own_snapshot().await;
            let revision = server.status().await.revision;
            let client = server.client().await;
            let expected = ExpectedService { revision, members: 1, before: None, within: Duration::from_secs(30) };
            let served = fetch_served_facts(&client, expected).await.unwrap();
            assert_eq!((served.revision, served.compact_revision), (revision, revision), "{line}");
            assert!(server.fill(1, 100).await);
            // An executor that was started anew, and one that comes late.
            for before in [Some(served), None] {
                let again = fetch_served_facts(&client, ExpectedService { before, ..expected }).await;
                assert_eq!(again, Ok(served), "{line}, said before: {}", before.is_some());
            }
        }
    }
}
