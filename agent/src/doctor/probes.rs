//! Asks the local member and its peers for their status, all at once and within one deadline.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use lifeboat_etcd::client::{EtcdEndpoint, MemberClient};
use lifeboat_etcd::error::EtcdError;
use lifeboat_etcd::peer::fetch_peer_cluster;
use lifeboat_etcd::status::{EtcdClusterId, EtcdMemberId, Member, MemberStatus, fetch_member};
use lifeboat_master::host::endpoint::{host_and_port, loopback_urls};
use lifeboat_restore::member::decision::is_own;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::observation::{MemberState, Peer};

const DEADLINE: Duration = Duration::from_millis(5500);
const ATTEMPT: Duration = Duration::from_secs(4);
/// Within this time, an election finishes and a leader without quorum steps down.
const ELECTION: Duration = Duration::from_secs(3);
const RETRY_DELAY: Duration = Duration::from_millis(300);
const READ: Duration = Duration::from_secs(1);
const MAX_TARGETS: usize = 32;

/// An address at which another member may run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    pub name: String,
    pub client_url: String,
    pub peer_url: Option<String>,
    /// Found in raw bytes, which include whatever users have stored in etcd.
    pub is_unverified: bool,
}

impl Target {
    pub fn of_client_url(url: &str) -> Self {
        let name = host_and_port(url).map_or(url, |(host, _)| host).to_owned();
        Self { name, client_url: url.to_owned(), peer_url: None, is_unverified: false }
    }

    /// Assumes that the peer has the same client scheme and port as the local member.
    pub fn of_peer_url(name: &str, peer_url: &str, own: &EtcdEndpoint) -> Option<Self> {
        let ((host, _), (_, port)) = (host_and_port(peer_url)?, host_and_port(&own.url)?);
        let client_url = format!("{}://{host}:{port}", own.url.split_once("://")?.0);
        let name = if name.is_empty() { host } else { name }.to_owned();
        Some(Self { name, client_url, peer_url: Some(peer_url.to_owned()), is_unverified: false })
    }

    pub fn of_member(member: &Member, own: &EtcdEndpoint) -> Option<Self> {
        let mut target = Self::of_peer_url(&member.name, member.peer_urls.first()?, own)?;
        // An advertised loopback or wildcard address would lead to the local member.
        let is_remote = |url: &&String| loopback_urls(&[(*url).clone()]).is_empty();
        let is_local_peer = target.peer_url.as_ref().is_some_and(|url| !is_remote(&url));
        if let Some(url) = member.client_urls.iter().find(|url| is_local_peer || is_remote(url)) {
            target.client_url.clone_from(url);
        }
        Some(target)
    }
}

pub struct Prober<'p> {
    pub own: &'p EtcdEndpoint,
    pub own_peer_urls: &'p [String],
}

/// By client URL.
pub type Responses = BTreeMap<String, (Target, MemberState)>;

impl Prober<'_> {
    /// The local member's status, if it responds at once.
    pub async fn ask_local(&self, limit: Duration) -> Option<MemberStatus> {
        let ask = async { fetch_member(&MemberClient::connect(self.own).await.ok()?).await.ok() };
        timeout(limit, ask).await.ok().flatten()
    }

    /// Probes the local member, the `targets`, and every member that one of them lists.
    pub async fn probe_all(&self, targets: Vec<Target>) -> (MemberState, Responses) {
        let start = Instant::now();
        let local = Target { peer_url: self.own_peer_urls.first().cloned(), ..Target::of_client_url(&self.own.url) };
        let mut queue: Vec<Target> = std::iter::once(local).chain(targets).collect();
        let (mut responses, mut pending) = (Responses::new(), FuturesUnordered::new());
        loop {
            for target in queue.drain(..) {
                if responses.len() < MAX_TARGETS && !responses.contains_key(&target.client_url) {
                    responses.insert(target.client_url.clone(), (target.clone(), MemberState::Unreachable));
                    pending.push(self.probe(target, Duration::ZERO));
                }
            }
            let Ok(Some((target, state, is_final))) = timeout_at(start + DEADLINE, pending.next()).await else { break };
            let listed = state.status().into_iter().flat_map(|status| &status.members);
            let others = listed.filter(|member| !is_own(member, self.own_peer_urls));
            let others = others.filter_map(|member| Target::of_member(member, self.own));
            queue.extend(others.map(|other| Target { is_unverified: target.is_unverified, ..other }));
            if !is_final && start.elapsed() < ELECTION {
                pending.push(self.probe(target.clone(), RETRY_DELAY));
            }
            responses.insert(target.client_url.clone(), (target, state));
        }
        (responses.remove(&self.own.url).map(|(_, state)| state).unwrap_or_default(), responses)
    }

    /// The last value is false if the state may not last, as during an election.
    async fn probe(&self, target: Target, delay: Duration) -> (Target, MemberState, bool) {
        sleep(delay).await;
        let tls = self.own.tls.clone().filter(|_| target.client_url.starts_with("https://"));
        let endpoint = EtcdEndpoint { url: target.client_url.clone(), tls };
        let (client, cluster) = {
            let client = timeout(ATTEMPT, ask_status(&endpoint));
            let cluster = async { fetch_peer_cluster(target.peer_url.as_ref()?, self.own.tls.as_ref()).await.ok() };
            tokio::pin!(client, cluster);
            tokio::select! {
                asked = &mut client => {
                    let cluster = if matches!(asked, Ok(Ok(_))) { None } else { cluster.await };
                    (asked, cluster)
                }
                cluster = &mut cluster => (client.await, cluster),
            }
        };
        let state = match (client, cluster) {
            (Ok(Ok((status, is_final))), _) => return (target, MemberState::Responds(Box::new(status)), is_final),
            (
                Ok(Err(
                    error @ (EtcdError::Untrusted { .. } | EtcdError::Credentials { .. } | EtcdError::Denied { .. }),
                )),
                _,
            ) => MemberState::Rejected(error.to_string()),
            (_, Some(cluster)) => MemberState::Starting(cluster),
            (Ok(Err(EtcdError::Unreachable { words, .. })), None) if words.contains("refused") => MemberState::Down,
            // An etcd that exits soon after its start closes the connection.
            (Ok(Err(_)), None) => return (target, MemberState::Unreachable, false),
            (Err(_), None) => MemberState::Unreachable,
        };
        (target, state, true)
    }

    /// Chooses the peers: the members in the best list of this node's cluster, and whoever else responded.
    /// `stored` is the list in the local database.
    pub fn peers(
        &self,
        local: &MemberState,
        cluster: Option<EtcdClusterId>,
        stored: &[Member],
        mut responses: Responses,
    ) -> Vec<Peer> {
        let cluster = local.cluster().or(cluster);
        let lists_this_node = |status: &MemberStatus| status.members.iter().any(|one| is_own(one, self.own_peer_urls));
        responses.retain(|_, (target, state)| {
            let Some(status) = state.status() else { return true };
            let is_local = status.own().is_some_and(|member| is_own(member, self.own_peer_urls));
            !is_local && (!target.is_unverified || Some(status.cluster_id) == cluster || lists_this_node(status))
        });
        let statuses = responses.values().filter_map(|(_, state)| state.status()).chain(local.status());
        let best = statuses
            .filter(|status| !status.members.is_empty() && cluster.is_none_or(|own| own == status.cluster_id))
            .max_by_key(|status| (status.has_leader(), status.revision));
        let listed = best.map_or(stored, |status| &status.members);
        let mut peers: Vec<Peer> = Vec::new();
        for member in listed.iter().filter(|member| !is_own(member, self.own_peer_urls)) {
            let Some(Target { name, client_url, .. }) = Target::of_member(member, self.own) else { continue };
            let responds_as = |state: &MemberState| state.status().is_some_and(|status| status.member_id == member.id);
            let found = responses.values().find(|(_, state)| responds_as(state)).or_else(|| responses.get(&client_url));
            let (client_url, state) = found
                .map_or((client_url, MemberState::Unreachable), |(at, state)| (at.client_url.clone(), state.clone()));
            peers.push(Peer { name, id: Some(member.id), is_learner: member.is_learner, client_url, state });
        }
        let identity = |state: &MemberState| -> Option<(EtcdClusterId, EtcdMemberId)> {
            state.status().map(|status| (status.cluster_id, status.member_id))
        };
        for (target, state) in responses.values() {
            let name = state.status().and_then(MemberStatus::own).map_or(&target.name, |member| &member.name);
            let is_known = peers.iter().any(|peer| match identity(state) {
                Some(found) => identity(&peer.state) == Some(found),
                None => peer.client_url == target.client_url || peer.name == *name,
            });
            // A silent address outside the member list belongs to a former member.
            if !is_known && (listed.is_empty() || state.status().is_some()) {
                let is_learner = state.status().is_some_and(|status| status.is_learner);
                let client_url = target.client_url.clone();
                peers.push(Peer { name: name.clone(), id: None, is_learner, client_url, state: state.clone() });
            }
        }
        peers.sort_by(|one, other| one.name.cmp(&other.name));
        peers
    }
}

/// Also returns whether a linearizable read confirmed the leader, which a member reports for a while after it is gone.
async fn ask_status(endpoint: &EtcdEndpoint) -> Result<(MemberStatus, bool), EtcdError> {
    let client = MemberClient::connect(endpoint).await?;
    let status = fetch_member(&client).await?;
    // An error is a response too: etcd checks permissions and alarms after it has confirmed the leader.
    let is_confirmed = status.has_leader() && timeout(READ, client.inner().get("health", None)).await.is_ok();
    Ok((status, is_confirmed))
}

/// Whether etcd certainly has no Node object.
pub async fn has_no_nodes(own: &EtcdEndpoint, registry: &str) -> bool {
    let count = async {
        let mut client = MemberClient::connect(own).await.ok()?.inner();
        let options = etcd_client::GetOptions::new().with_prefix().with_count_only().with_serializable();
        client.get(format!("{registry}/minions/"), Some(options)).await.ok().map(|found| found.count())
    };
    timeout(ATTEMPT, count).await == Ok(Some(0))
}
