//! The other members, asked and told through their own client ports: members, health, the lock, changes of the members.
//!
//! Network. What it writes to etcd is decided elsewhere.

use std::collections::BTreeSet;

use etcd_client::{Compare, CompareOp, GetOptions, PutOptions, Txn, TxnOp, TxnOpResponse};
use lifeboat_etcd::client::{EtcdEndpoint, MemberClient, TlsFiles};
use lifeboat_etcd::error::EtcdError;
use lifeboat_etcd::hash_kv::{MemberHashError, fetch_hash, time_to_hash};
use lifeboat_etcd::status::{Member, MemberStatus, fetch_member};
use lifeboat_master::waits::LOOK_AGAIN;

use super::decision::{ClusterReport, PeerHealthReport};

/// The key of the lock: beside Kubernetes' own prefix, gone with its lease.
const LOCK: &str = "lifeboat/reinitialize";
/// Longer than any single step; a run that died is not waited for longer.
const LOCK_SECONDS: i64 = 120;
/// Etcd elects a leader within two of its election timeouts, a second each unless set, and members learn of it one
/// after the other.
const LOOKS_DURING_ELECTION: usize = 4;

/// What a run writes into the lock: the member's name, and what tells its runs apart.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RejoinNonce(String);

impl RejoinNonce {
    pub fn new(member: &str, random: u64) -> Self {
        Self(format!("{member} {random:016x}"))
    }

    fn member(&self) -> &str {
        self.0.rsplit_once(' ').map_or(&self.0, |(member, _)| member)
    }
}

pub struct QuorumClient {
    tls: Option<TlsFiles>,
    own: String,
    endpoints: Vec<String>,
}

#[derive(Debug)]
pub enum RejoinLock {
    Ours,
    Theirs(String),
}

impl QuorumClient {
    /// Ways to the others, in any order; addresses of this node's own member are left out by who answers. `own` is
    /// asked only who the members are, where nobody else says.
    pub fn new(own: &EtcdEndpoint, endpoints: Vec<String>) -> Self {
        Self { tls: own.tls.clone(), own: own.url.clone(), endpoints }
    }

    async fn client(&self, url: &str) -> Result<MemberClient, EtcdError> {
        let tls = self.tls.clone().filter(|_| url.starts_with("https://"));
        MemberClient::connect(&EtcdEndpoint { url: url.to_owned(), tls }).await
    }

    /// A client of the first other member that answers linearizably, so that a quorum is behind it.
    pub async fn any(&self, own_urls: &[String]) -> Result<MemberClient, String> {
        let mut complaints = Vec::new();
        for url in &self.endpoints {
            match self.linearizable(url).await {
                Ok((client, status)) if !is_own(status.own(), own_urls) => return Ok(client),
                Ok(_) => {}
                Err(error) => complaints.push(error.to_string()),
            }
        }
        if complaints.is_empty() {
            return Err(
                "no other member of the cluster is known: give their client URLs with `lifeboat etcd reinitialize \
                        --endpoint URL` or with the supervisor's --endpoint"
                    .to_owned(),
            );
        }
        Err(format!("no other member answers and has a quorum: {}", complaints.join("; ")))
    }

    async fn linearizable(&self, url: &str) -> Result<(MemberClient, MemberStatus), EtcdError> {
        let client = self.client(url).await?;
        // Whoever answers this has caught up with a quorum, so the list of members it gives then is no older.
        client.bounded(client.inner().get(LOCK, Some(GetOptions::new()))).await?;
        let status = fetch_member(&client).await?;
        Ok((client, status))
    }

    /// As [`Self::observe`], but an election refuses nobody: while one of the others is found wanting, they are asked
    /// again until it would have ended.
    pub async fn observe_settled(&self, own_urls: &[String]) -> Result<ClusterReport, String> {
        for _ in 1..LOOKS_DURING_ELECTION {
            let seen = self.observe(own_urls).await;
            if seen.as_ref().is_ok_and(|cluster| cluster.others.iter().all(|other| other.complaint.is_none())) {
                return seen;
            }
            tokio::time::sleep(LOOK_AGAIN).await;
        }
        self.observe(own_urls).await
    }

    /// Asks for the members, and each of the others for its health. Without a quorum, whoever answers tells who the
    /// members are, so that it can be said how many are missing; none of the others is healthy then.
    pub async fn observe(&self, own_urls: &[String]) -> Result<ClusterReport, String> {
        let (status, mut is_heard) = match self.any(own_urls).await {
            Ok(client) => (fetch_member(&client).await.map_err(|error| error.to_string())?, true),
            Err(words) => {
                let status = self.listed(own_urls).await.ok_or(words)?;
                let is_heard = !is_own(status.own(), own_urls);
                (status, is_heard)
            }
        };
        let mut others = Vec::new();
        let mut db_size = status.db_size;
        for member in status.members.iter().filter(|member| !is_own(Some(member), own_urls)) {
            let examined = self.examine(member, &status).await;
            db_size = db_size.max(examined.as_ref().copied().unwrap_or(0));
            is_heard |= examined.is_ok();
            others.push(PeerHealthReport { id: member.id, name: member.name.clone(), complaint: examined.err() });
        }
        Ok(ClusterReport {
            id: status.cluster_id,
            members: status.members,
            others,
            alarms: status.alarms,
            db_size,
            is_heard,
        })
    }

    /// What the first of the others that answers at all says, a quorum behind it or not; where none does, this node's
    /// own member.
    async fn listed(&self, own_urls: &[String]) -> Option<MemberStatus> {
        let mut own = None;
        for url in self.endpoints.iter().chain([&self.own]) {
            let Ok(client) = self.client(url).await else { continue };
            match fetch_member(&client).await {
                // It does not tell who the members are.
                Ok(status) if status.is_learner => {}
                Ok(status) if is_own(status.own(), own_urls) => own = Some(status),
                Ok(status) => return Some(status),
                Err(_) => {}
            }
        }
        own
    }

    /// The size of a member's database, if it is healthy in the same cluster under the same leader.
    async fn examine(&self, member: &Member, seen: &MemberStatus) -> Result<u64, String> {
        let mut words = "it advertises no client URL".to_owned();
        for url in &member.client_urls {
            match self.linearizable(url).await {
                Ok((_, status)) if status.member_id != member.id => words = format!("{url} answers as another member"),
                Ok((_, status)) if status.cluster_id != seen.cluster_id => {
                    words = "it belongs to another cluster".to_owned()
                }
                Ok((_, status)) if status.leader_id != seen.leader_id => words = "it sees another leader".to_owned(),
                Ok((_, status)) if status.own_alarms().any(|alarm| alarm == "CORRUPT") => {
                    words = "etcd raised the alarm CORRUPT for it".to_owned();
                }
                Ok((_, status)) => return Ok(status.db_size),
                Err(error) => words = error.to_string(),
            }
        }
        Err(words)
    }

    /// Takes the lock, or renews it. One of the same member is of an earlier run of it that was killed, and is taken
    /// over: there is one supervisor a member.
    pub async fn lock(&self, client: &MemberClient, nonce: &RejoinNonce) -> Result<RejoinLock, EtcdError> {
        let lease = client.bounded(client.inner().lease_grant(LOCK_SECONDS, None)).await?.id();
        let put = || TxnOp::put(LOCK, nonce.0.as_str(), Some(PutOptions::new().with_lease(lease)));
        let free = Compare::version(LOCK, CompareOp::Equal, 0);
        let txn = Txn::new().when([free]).and_then([put()]).or_else([TxnOp::get(LOCK, None)]);
        let answer = client.bounded(client.inner().txn(txn)).await?;
        if answer.succeeded() {
            return Ok(RejoinLock::Ours);
        }
        let holder = answer.op_responses().into_iter().find_map(|response| match response {
            TxnOpResponse::Get(found) => found.kvs().first().and_then(|kv| kv.value_str().ok().map(str::to_owned)),
            TxnOpResponse::Put(_) | TxnOpResponse::Delete(_) | TxnOpResponse::Txn(_) => None,
        });
        let Some(holder) = holder.map(RejoinNonce) else { return Ok(RejoinLock::Theirs("another master".to_owned())) };
        if holder.member() == nonce.member() {
            let unchanged = Compare::value(LOCK, CompareOp::Equal, holder.0.as_str());
            let txn = Txn::new().when([unchanged]).and_then([put()]);
            if client.bounded(client.inner().txn(txn)).await?.succeeded() {
                return Ok(RejoinLock::Ours);
            }
        }
        Ok(RejoinLock::Theirs(holder.member().to_owned()))
    }

    pub async fn unlock(&self, client: &MemberClient, nonce: &RejoinNonce) {
        let ours = Compare::value(LOCK, CompareOp::Equal, nonce.0.as_str());
        let txn = Txn::new().when([ours]).and_then([TxnOp::delete(LOCK, None)]);
        // Its lease ends it otherwise.
        let _ = client.bounded(client.inner().txn(txn)).await;
    }
}

fn is_own(member: Option<&Member>, own_urls: &[String]) -> bool {
    member.is_some_and(|member| super::decision::own_entry(std::slice::from_ref(member), own_urls).is_some())
}

/// Hands the lead of the cluster to another member, where this one has it. Asked while it still runs; a failure costs
/// an election, no more.
pub async fn transfer_leadership(own: &MemberClient) {
    let Ok(status) = fetch_member(own).await else { return };
    let next = status.members.iter().find(|member| member.id != status.member_id && !member.is_learner);
    if let (true, Some(next)) = (status.is_leader(), next) {
        let _ = own.bounded(own.inner().move_leader(next.id.0)).await;
    }
}

/// Whether this member holds what another one holds, up to its own revision; nothing where they cannot be compared now.
/// One is asked after the other: a member that hashes applies nothing meanwhile, and two of three that stand still are
/// no quorum.
pub async fn is_equal(
    own: &MemberClient,
    here: &MemberStatus,
    other: &MemberClient,
) -> Result<Option<bool>, MemberHashError> {
    let there = fetch_member(other).await?;
    let ask = async |client: &MemberClient, status: &MemberStatus| {
        fetch_hash(client, status.member_id, here.revision, time_to_hash(status.db_size)).await
    };
    let (here, there) = (ask(own, here).await?, ask(other, &there).await?);
    Ok((here.pair == there.pair).then_some(here.hash == there.hash))
}

pub fn client_urls(members: &[Member], own_urls: &[String]) -> Vec<String> {
    let others = members.iter().filter(|member| !is_own(Some(member), own_urls));
    let urls: BTreeSet<&String> = others.flat_map(|member| &member.client_urls).collect();
    urls.into_iter().cloned().collect()
}

/// Client URLs of the other members: those that are known, those that this node's own member lists, and what its
/// manifest lets be guessed.
pub async fn find_endpoints(
    own: Option<&EtcdEndpoint>,
    initial_cluster: &[String],
    own_urls: &[String],
    mut urls: Vec<String>,
) -> Vec<String> {
    if let Some(own) = own {
        if let Ok(client) = MemberClient::connect(own).await
            && let Ok(status) = fetch_member(&client).await
        {
            urls.extend(client_urls(&status.members, own_urls));
        }
        urls.extend(guess_client_urls(initial_cluster, own_urls, &own.url));
    }
    let mut seen = BTreeSet::new();
    urls.retain(|url| seen.insert(url.clone()));
    urls
}

/// Client URLs of the other members as a manifest at rest lets them be guessed: the hosts of `--initial-cluster`, with
/// this node's own client port. Guesses do no harm: who answers there says who it is.
pub fn guess_client_urls(initial_cluster: &[String], own_urls: &[String], own_client_url: &str) -> Vec<String> {
    let Some((scheme, rest)) = own_client_url.split_once("://") else { return Vec::new() };
    let Some((_, port)) = rest.rsplit_once(':') else { return Vec::new() };
    let hosts = initial_cluster.iter().filter_map(|entry| {
        let (_, url) = entry.split_once('=')?;
        let (host, _) = url.split_once("://")?.1.rsplit_once(':')?;
        (!own_urls.iter().any(|own| own == url)).then(|| format!("{scheme}://{host}:{port}"))
    });
    hosts.collect()
}
