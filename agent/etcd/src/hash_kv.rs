//! A member's own hash of its keys (`Maintenance.HashKV`), to compare with what a snapshot holds. Network; a read that
//! needs no quorum, but one over all keys: seconds on a large database, so it is asked rarely.

use std::time::Duration;

use super::client::MemberClient;
use super::error::EtcdError;
use super::status::EtcdMemberId;

/// Bound of an answer about a database that lies in memory.
const ANSWER_DEADLINE: Duration = Duration::from_secs(30);
/// Bytes a second of a slow disk: every key is read for a hash, and a large database may have to come from there.
const SLOW_DISK: u64 = 15 << 20;

/// What two answers must have in common before their hashes can be compared (mvcc/hash.go).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct HashedRevisions {
    /// Up to which revision it was hashed.
    pub revision: i64,
    /// Up to which the member had compacted; -1 where it never did.
    pub compact_revision: i64,
}

/// An answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemberHash {
    pub pair: HashedRevisions,
    pub hash: u32,
}

/// Why there is no answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MemberHashError {
    /// The revision is gone.
    #[error("it has already compacted revision {0}")]
    Compacted(i64),
    /// The revision is not there yet.
    #[error("it has not reached revision {0} yet")]
    Behind(i64),
    /// Another member answered: a load balancer, or a list of members that changed.
    #[error("a different member, {0}, responds at its client URL")]
    Another(EtcdMemberId),
    /// It did not answer.
    #[error(transparent)]
    Etcd(#[from] EtcdError),
}

/// How long a member may take to hash a database of so many bytes.
pub const fn time_to_hash(db_size: u64) -> Duration {
    ANSWER_DEADLINE.saturating_add(Duration::from_secs(db_size / SLOW_DISK))
}

/// Asks a member for its hash up to a revision; up to its newest one with 0.
pub async fn fetch_hash(
    client: &MemberClient,
    member: EtcdMemberId,
    revision: i64,
    within: Duration,
) -> Result<MemberHash, MemberHashError> {
    let mut inner = client.inner();
    let asked = tokio::time::timeout(within, inner.hash_kv(revision)).await;
    let answer = match asked {
        Ok(Ok(answer)) => answer,
        Ok(Err(error)) => return Err(explain(client, &error, revision)),
        Err(_) => return Err(EtcdError::NoAnswer { url: client.url().to_owned(), within }.into()),
    };
    let from = answer.header().map_or(member, |header| EtcdMemberId(header.member_id()));
    if from != member {
        return Err(MemberHashError::Another(from));
    }
    // etcd 3.5 does not say which revision it hashed: it is the one asked for, else its newest one, which stands in
    // the header.
    let newest = answer.header().map_or(0, etcd_client::ResponseHeader::revision);
    let hashed = [answer.hash_revision(), revision].into_iter().find(|&told| told > 0).unwrap_or(newest);
    let pair = HashedRevisions { revision: hashed, compact_revision: answer.compact_version() };
    Ok(MemberHash { pair, hash: answer.hash() })
}

fn explain(client: &MemberClient, error: &etcd_client::Error, revision: i64) -> MemberHashError {
    if let etcd_client::Error::GRpcStatus(status) = error {
        // server/etcdserver/api/v3rpc/rpctypes/error.go
        if status.message().contains("required revision has been compacted") {
            return MemberHashError::Compacted(revision);
        }
        if status.message().contains("required revision is a future revision") {
            return MemberHashError::Behind(revision);
        }
    }
    client.explain(error).into()
}
