//! The position in etcd's raft log. It only grows, until a snapshot is restored: that starts a new log, whichever tool
//! did it and whether or not the revision was bumped.

use etcd_client::GetOptions;

use crate::client::MemberClient;
use crate::error::EtcdError;

/// The committed index as this member knows it. A member that is catching up reports less than the cluster has.
pub async fn fetch_raft_index(client: &MemberClient) -> Result<u64, EtcdError> {
    Ok(client.bounded(client.inner().status()).await?.raft_index())
}

/// The same after a linearizable read, which the member answers only once it has caught up. Needs a quorum.
pub async fn fetch_current_raft_index(client: &MemberClient) -> Result<u64, EtcdError> {
    client.bounded(client.inner().get("health", Some(GetOptions::new().with_count_only()))).await?;
    fetch_raft_index(client).await
}
