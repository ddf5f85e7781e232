//! The lock in etcd that keeps two members from leaving at once. Network.

use std::time::{Duration, Instant};

use etcd_client::{Compare, CompareOp, PutOptions, Txn, TxnOp, TxnOpResponse};
use lifeboat_etcd::client::MemberClient;
use lifeboat_etcd::error::EtcdError;
use lifeboat_master::waits::LOOK_AGAIN;
use lifeboat_protocol::member::MemberLock;

use super::quorum::QuorumClient;

/// Beside Kubernetes' own prefix, gone with its lease.
pub(super) const LOCK: &str = "lifeboat/reinitialize";
/// Longer than any single step; a run that died is not waited for longer.
const LEASE_SECONDS: i64 = 120;
/// A third of the lease.
const RENEW_EVERY: Duration = Duration::from_secs(40);

enum LockState {
    Unknown,
    /// Taken or renewed then.
    Ours(Instant),
    /// Found then to be held by this member.
    Theirs(Instant, String),
}

pub struct RejoinLock {
    /// What this run writes into it: the member's name, and what tells its runs apart.
    value: String,
    state: LockState,
}

fn member_of(value: &str) -> &str {
    value.rsplit_once(' ').map_or(value, |(member, _)| member)
}

impl RejoinLock {
    pub fn new(member: &str) -> Self {
        Self { value: format!("{member} {:016x}", rand::random::<u64>()), state: LockState::Unknown }
    }

    /// As it stands: renewed where it is ours and due, and asked for again where somebody else had it.
    pub async fn look(&mut self, others: &QuorumClient) -> MemberLock {
        match &self.state {
            LockState::Unknown => MemberLock::Free,
            LockState::Ours(at) if at.elapsed() < RENEW_EVERY => MemberLock::Mine,
            LockState::Theirs(at, _) if at.elapsed() < LOOK_AGAIN => MemberLock::Other,
            LockState::Ours(_) | LockState::Theirs(..) => self.take(others).await.unwrap_or(MemberLock::Free),
        }
    }

    pub fn holder(&self) -> &str {
        match &self.state {
            LockState::Theirs(_, holder) => holder,
            LockState::Unknown | LockState::Ours(_) => "another member",
        }
    }

    /// Takes it, or renews it.
    pub async fn take(&mut self, others: &QuorumClient) -> Result<MemberLock, String> {
        self.state = LockState::Unknown;
        self.state = self.put(&others.any().await?).await.map_err(|error| error.to_string())?;
        Ok(if matches!(self.state, LockState::Ours(_)) { MemberLock::Mine } else { MemberLock::Other })
    }

    /// One of the same member is of an earlier run of it that was killed, and is taken over: a member has one run at a
    /// time.
    async fn put(&self, client: &MemberClient) -> Result<LockState, EtcdError> {
        let lease = client.bounded(client.inner().lease_grant(LEASE_SECONDS, None)).await?.id();
        let put_if = async |compare: Compare| {
            let put = TxnOp::put(LOCK, self.value.as_str(), Some(PutOptions::new().with_lease(lease)));
            let txn = Txn::new().when([compare]).and_then([put]).or_else([TxnOp::get(LOCK, None)]);
            client.bounded(client.inner().txn(txn)).await
        };
        let answer = put_if(Compare::version(LOCK, CompareOp::Equal, 0)).await?;
        if answer.succeeded() {
            return Ok(LockState::Ours(Instant::now()));
        }
        let found = answer.op_responses().into_iter().find_map(|response| match response {
            TxnOpResponse::Get(found) => found.kvs().first().and_then(|kv| kv.value_str().ok().map(str::to_owned)),
            TxnOpResponse::Put(_) | TxnOpResponse::Delete(_) | TxnOpResponse::Txn(_) => None,
        });
        if let Some(value) = found.as_deref().filter(|value| member_of(value) == member_of(&self.value))
            && put_if(Compare::value(LOCK, CompareOp::Equal, value)).await?.succeeded()
        {
            return Ok(LockState::Ours(Instant::now()));
        }
        Ok(LockState::Theirs(Instant::now(), found.as_deref().map_or("another member", member_of).to_owned()))
    }

    pub async fn release(&mut self, others: &QuorumClient) {
        if let LockState::Ours(_) = std::mem::replace(&mut self.state, LockState::Unknown)
            && let Ok(client) = others.any().await
        {
            let ours = Compare::value(LOCK, CompareOp::Equal, self.value.as_str());
            let txn = Txn::new().when([ours]).and_then([TxnOp::delete(LOCK, None)]);
            // Its lease ends it otherwise.
            let _ = client.bounded(client.inner().txn(txn)).await;
        }
    }
}
