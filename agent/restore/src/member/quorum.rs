//! The other members, asked and told through their own client ports: who they are, how they are, changes of the
//! members. Network; what it changes is decided elsewhere.

use std::collections::BTreeSet;

use etcd_client::MemberAddOptions;
use lifeboat_etcd::client::{EtcdEndpoint, MemberClient};
use lifeboat_etcd::error::EtcdError;
use lifeboat_etcd::hash_kv::{fetch_hash, time_to_hash};
use lifeboat_etcd::status::{EtcdMemberId, Member, MemberStatus, fetch_member};
use lifeboat_master::waits::LOOK_AGAIN;

use super::decision::{ClusterReport, PeerHealthReport, is_own};
use super::lock::LOCK;
use crate::peer_url::is_among;

/// Etcd elects a leader within two of its election timeouts, a second each unless set, and members learn of it one
/// after the other.
const LOOKS_DURING_ELECTION: usize = 4;

pub struct QuorumClient {
    own: EtcdEndpoint,
    own_urls: Vec<String>,
    endpoints: Vec<String>,
}

impl QuorumClient {
    /// Ways to the others, in any order; this node's own member is told among them by its peer URLs. `own` is asked
    /// only who the members are, where nobody else says.
    pub fn new(own: &EtcdEndpoint, own_urls: &[String], endpoints: &[String]) -> Self {
        Self { own: own.clone(), own_urls: own_urls.to_vec(), endpoints: endpoints.to_vec() }
    }

    pub async fn own_client(&self) -> Option<MemberClient> {
        MemberClient::connect(&self.own).await.ok()
    }

    fn is_own_answer(&self, status: &MemberStatus) -> bool {
        status.own().is_some_and(|member| is_own(member, &self.own_urls))
    }

    async fn client(&self, url: &str) -> Result<MemberClient, EtcdError> {
        let tls = self.own.tls.clone().filter(|_| url.starts_with("https://"));
        MemberClient::connect(&EtcdEndpoint { url: url.to_owned(), tls }).await
    }

    /// A client of the first other member that answers linearizably, so that a quorum is behind it.
    pub async fn any(&self) -> Result<MemberClient, String> {
        let mut complaints = Vec::new();
        for url in &self.endpoints {
            match self.linearizable(url).await {
                Ok((client, status)) if !self.is_own_answer(&status) => return Ok(client),
                Ok(_) => {}
                Err(error) => complaints.push(error.to_string()),
            }
        }
        if complaints.is_empty() {
            return Err(
                "no other member of the cluster is known: specify the client URLs of the other members with `lifeboat \
                 member repair --endpoint URL`, or with the supervisor's --endpoint flag"
                    .to_owned(),
            );
        }
        Err(format!("no other member is reachable and has quorum: {}", complaints.join("; ")))
    }

    async fn linearizable(&self, url: &str) -> Result<(MemberClient, MemberStatus), EtcdError> {
        let client = self.client(url).await?;
        // Whoever answers this has caught up with a quorum, so the list of members it gives then is no older.
        client.bounded(client.inner().get(LOCK, None)).await?;
        let status = fetch_member(&client).await?;
        Ok((client, status))
    }

    /// As [`Self::observe`], but an election refuses nobody: while one of the others is found wanting, they are asked
    /// again until it would have ended.
    pub async fn observe_settled(&self) -> Result<ClusterReport, String> {
        for _ in 1..LOOKS_DURING_ELECTION {
            let seen = self.observe().await;
            if seen.as_ref().is_ok_and(|cluster| cluster.others.iter().all(|other| other.complaint.is_none())) {
                return seen;
            }
            tokio::time::sleep(LOOK_AGAIN).await;
        }
        self.observe().await
    }

    /// Asks for the members, and each of the others for its health. Without a quorum, whoever answers tells who the
    /// members are, so that it can be said how many are missing; none of the others is healthy then.
    pub async fn observe(&self) -> Result<ClusterReport, String> {
        let (status, mut is_heard) = match self.any().await {
            Ok(client) => (fetch_member(&client).await.map_err(|error| error.to_string())?, true),
            Err(words) => {
                let status = self.listed().await.ok_or(words)?;
                let is_heard = !self.is_own_answer(&status);
                (status, is_heard)
            }
        };
        let mut others = Vec::new();
        let mut db_size = status.db_size;
        for member in status.members.iter().filter(|member| !is_own(member, &self.own_urls)) {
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
    async fn listed(&self) -> Option<MemberStatus> {
        let mut own = None;
        for url in self.endpoints.iter().chain([&self.own.url]) {
            let Ok(client) = self.client(url).await else { continue };
            match fetch_member(&client).await {
                // It does not tell who the members are.
                Ok(status) if status.is_learner => {}
                Ok(status) if self.is_own_answer(&status) => own = Some(status),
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
                Ok((_, status)) if status.member_id != member.id => {
                    words = format!("{url} responds as a different member")
                }
                Ok((_, status)) if status.cluster_id != seen.cluster_id => {
                    words = "it belongs to another cluster".to_owned()
                }
                Ok((_, status)) if status.leader_id != seen.leader_id => {
                    words = "it reports a different leader".to_owned()
                }
                Ok((_, status)) if status.own_alarms().any(|alarm| alarm == "CORRUPT") => {
                    words = "etcd raised the alarm CORRUPT for it".to_owned();
                }
                Ok((_, status)) => return Ok(status.db_size),
                Err(error) => words = error.to_string(),
            }
        }
        Err(words)
    }

    pub async fn remove(&self, id: EtcdMemberId) -> Result<(), String> {
        let client = self.any().await?;
        client.bounded(client.inner().member_remove(id.0)).await.map(drop).map_err(|error| error.to_string())
    }

    pub async fn add_learner(&self) -> Result<(), String> {
        let client = self.any().await?;
        let urls: Vec<String> = self.own_urls.iter().map(|url| url.trim_end_matches('/').to_owned()).collect();
        let added =
            client.bounded(client.inner().member_add(urls, Some(MemberAddOptions::new().with_is_learner()))).await;
        added.map(drop).map_err(|error| error.to_string())
    }

    /// Refused until it has caught up.
    pub async fn promote(&self, id: EtcdMemberId) -> Result<(), String> {
        let client = self.any().await?;
        client.bounded(client.inner().member_promote(id.0)).await.map(drop).map_err(|error| error.words())
    }

    /// Hands the lead to another member, where this one has it. A failure costs an election, no more.
    pub async fn transfer_leadership(&self) {
        let Some(own) = self.own_client().await else { return };
        let Ok(status) = fetch_member(&own).await else { return };
        let next = status.members.iter().find(|member| member.id != status.member_id && !member.is_learner);
        if let (true, Some(next)) = (status.is_leader(), next) {
            let _ = own.bounded(own.inner().move_leader(next.id.0)).await;
        }
    }

    /// Whether this member holds what another one holds, up to its own revision; nothing while they cannot be compared.
    /// One is asked after the other: a member that hashes applies nothing meanwhile, and two of three that stand still
    /// are no quorum.
    pub async fn is_equal(&self) -> Option<bool> {
        let own = self.own_client().await?;
        let here = fetch_member(&own).await.ok().filter(|status| !status.is_learner)?;
        let other = self.any().await.ok()?;
        let there = fetch_member(&other).await.ok()?;
        let ask = async |client: &MemberClient, status: &MemberStatus| {
            fetch_hash(client, status.member_id, here.revision, time_to_hash(status.db_size)).await.ok()
        };
        let (here, there) = (ask(&own, &here).await?, ask(&other, &there).await?);
        (here.pair == there.pair).then_some(here.hash == there.hash)
    }
}

pub fn client_urls(members: &[Member], own_urls: &[String]) -> BTreeSet<String> {
    members.iter().filter(|member| !is_own(member, own_urls)).flat_map(|member| member.client_urls.clone()).collect()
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
        (!is_among(url, own_urls)).then(|| format!("{scheme}://{host}:{port}"))
    });
    hosts.collect()
}
