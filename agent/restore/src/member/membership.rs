//! The other members: what they see, the lock among them, and the changes of membership. Network, by way of `quorum`.

use std::time::{Duration, Instant};

use etcd_client::MemberAddOptions;
use lifeboat_etcd::client::{EtcdEndpoint, MemberClient};
use lifeboat_etcd::status::{EtcdMemberId, Member, fetch_member};
use lifeboat_master::data_volume::layout::MemberAddress;
use lifeboat_master::waits::LOOK_AGAIN;
use lifeboat_protocol::member::{MemberLock, ObservedPeers, OwnMembership, PeerHealth};

use crate::member::decision::{ClusterReport, check_alarms, check_leaving, check_quorum, others_of, own_entry};
use crate::member::quorum::{self, QuorumClient, RejoinLock, RejoinNonce};

/// A third of the lock's lease.
const RENEW_EVERY: Duration = Duration::from_secs(40);

#[derive(Clone, Debug, Default)]
pub struct MembershipReport {
    members: Vec<Member>,
    own: Option<OwnMembership>,
    others: Vec<PeerHealth>,
    agree: bool,
    pub db_size: u64,
    pub complaint: Option<String>,
}

impl MembershipReport {
    fn of(cluster: ClusterReport, began_in: &str, own: &MemberAddress, leads: bool, is_leaving: bool) -> Self {
        let entry = own_entry(&cluster.members, &own.peer_urls);
        let own_id = entry.map(|member| member.id);
        let others = others_of(&cluster, own_id);
        let own = entry.map_or(OwnMembership::Absent, |member| OwnMembership::Listed {
            id: member.id,
            learner: member.is_learner,
            leads,
        });
        let is_same = if cluster.id.to_string() == began_in {
            Ok(())
        } else {
            Err(format!(
                "the other members now belong to cluster {}, but the re-initialisation began in cluster {began_in}: \
                 were they restored? If so, restore this master too",
                cluster.id
            ))
        };
        let agree = is_same.and_then(|()| check_alarms(&cluster, own_id));
        let is_agreed = agree.is_ok();
        // Once it may have left, the others need no more than a quorum to take it back.
        let check = if is_leaving { check_quorum } else { check_leaving };
        let complaint = agree.and_then(|()| check(&cluster, own_id)).err();
        Self { members: cluster.members, own: Some(own), others, agree: is_agreed, db_size: cluster.db_size, complaint }
    }

    pub fn seen(&self) -> ObservedPeers<'_> {
        match self.own {
            Some(own) => ObservedPeers::Answers { agree: self.agree, own, others: &self.others },
            None => ObservedPeers::Silent,
        }
    }

    pub fn entry(&self) -> Option<(EtcdMemberId, bool)> {
        match self.own? {
            OwnMembership::Listed { id, learner, leads: _ } => Some((id, learner)),
            OwnMembership::Absent => None,
        }
    }

    pub fn initial_cluster(&self, name: &str) -> Option<String> {
        let (id, _) = self.entry()?;
        Some(crate::member::decision::initial_cluster(&self.members, id, name))
    }
}

pub struct MembershipClient {
    quorum: QuorumClient,
    own: MemberAddress,
    nonce: RejoinNonce,
    /// When the lock was taken or renewed last; nothing while it is not ours.
    renewed: Option<Instant>,
    /// Who else was found to hold it, and when.
    refused: Option<(Instant, String)>,
}

impl MembershipClient {
    /// No lock is held yet. One that an executor held which was killed is taken over: it has this member's name.
    pub fn new(endpoint: &EtcdEndpoint, endpoints: Vec<String>, own: &MemberAddress) -> Self {
        let nonce = RejoinNonce::new(&own.name, rand::random());
        Self { quorum: QuorumClient::new(endpoint, endpoints), own: own.clone(), nonce, renewed: None, refused: None }
    }

    /// A client of one of them with a quorum behind it.
    pub async fn any(&self) -> Result<MemberClient, String> {
        self.quorum.any(&self.own.peer_urls).await
    }

    /// Asks what they see. `is_leaving` once this member may have been removed; until then an election among them must
    /// not make it give up.
    pub async fn look(&self, began_in: &str, leads: bool, is_leaving: bool) -> MembershipReport {
        let urls = &self.own.peer_urls;
        let seen = if is_leaving { self.quorum.observe(urls).await } else { self.quorum.observe_settled(urls).await };
        match seen {
            Ok(cluster) => MembershipReport::of(cluster, began_in, &self.own, leads, is_leaving),
            Err(words) => MembershipReport { complaint: Some(words), ..MembershipReport::default() },
        }
    }

    /// The lock as it stands, renewed where it is ours and due, and asked for again where somebody else had it.
    pub async fn lock(&mut self) -> MemberLock {
        match (self.renewed, &self.refused) {
            (Some(at), _) if at.elapsed() < RENEW_EVERY => MemberLock::Mine,
            (None, Some((at, _))) if at.elapsed() < LOOK_AGAIN => MemberLock::Other,
            (None, None) => MemberLock::Free,
            // Due, or asked for before.
            (Some(_), _) | (None, Some(_)) => self.take_lock().await.unwrap_or(MemberLock::Free),
        }
    }

    pub fn holder(&self) -> &str {
        self.refused.as_ref().map_or("another member", |(_, holder)| holder)
    }

    pub async fn take_lock(&mut self) -> Result<MemberLock, String> {
        (self.renewed, self.refused) = (None, None);
        let client = self.any().await?;
        match self.quorum.lock(&client, &self.nonce).await.map_err(|error| error.to_string())? {
            RejoinLock::Ours => {
                (self.renewed, self.refused) = (Some(Instant::now()), None);
                Ok(MemberLock::Mine)
            }
            RejoinLock::Theirs(holder) => {
                self.refused = Some((Instant::now(), holder));
                Ok(MemberLock::Other)
            }
        }
    }

    pub async fn drop_lock(&mut self) {
        if self.renewed.take().is_some()
            && let Ok(client) = self.any().await
        {
            self.quorum.unlock(&client, &self.nonce).await;
        }
    }

    pub async fn remove(&self, id: EtcdMemberId) -> Result<(), String> {
        let client = self.any().await?;
        client.bounded(client.inner().member_remove(id.0)).await.map(drop).map_err(|error| error.to_string())
    }

    pub async fn add(&self) -> Result<(), String> {
        let client = self.any().await?;
        let urls: Vec<String> = self.own.peer_urls.iter().map(|url| url.trim_end_matches('/').to_owned()).collect();
        let options = MemberAddOptions::new().with_is_learner();
        let added = client.bounded(client.inner().member_add(urls, Some(options))).await;
        added.map(drop).map_err(|error| error.to_string())
    }

    /// Refused until it has caught up.
    pub async fn promote(&self, id: EtcdMemberId) -> Result<(), String> {
        let client = self.any().await?;
        client.bounded(client.inner().member_promote(id.0)).await.map(drop).map_err(|error| error.words())
    }

    /// Whether this node's member holds what another one holds; nothing while they cannot be compared.
    pub async fn is_equal(&self, own: &MemberClient) -> Option<bool> {
        let here = fetch_member(own).await.ok().filter(|status| !status.is_learner)?;
        let other = self.any().await.ok()?;
        quorum::is_equal(own, &here, &other).await.ok()?
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::member::decision::tests::{cluster, member};

    #[test]
    fn the_others_are_told_apart_from_this_one_and_a_restored_cluster_from_the_one_it_began_in() {
        let mut cluster = cluster(3, &[]);
        cluster.members[0] = member(1, "", true);
        let own = MemberAddress { name: "m1".into(), peer_urls: vec!["https://10.0.0.1:2380".into()] };
        let began_in = cluster.id.to_string();
        let sight = MembershipReport::of(cluster.clone(), &began_in, &own, false, false);
        let well = PeerHealth { healthy: true, learner: false, started: true };
        assert_eq!(
            (sight.entry(), &sight.others[..], sight.agree),
            (Some((EtcdMemberId(1), true)), &[well, well][..], true)
        );
        let expected = "m1=https://10.0.0.1:2380,m2=https://10.0.0.2:2380,m3=https://10.0.0.3:2380";
        assert_eq!((sight.complaint.clone(), sight.initial_cluster("m1").as_deref()), (None, Some(expected)));
        let restored = MembershipReport::of(cluster.clone(), "another", &own, false, false);
        assert!(!restored.agree && restored.complaint.unwrap().contains("were they restored"));
        cluster.others[0].complaint = Some("no answer".to_owned());
        let sick = MembershipReport::of(cluster, &began_in, &own, false, false);
        assert!(sick.agree && !sick.others[0].healthy && sick.complaint.unwrap().contains("m2: no answer"));
        assert!(matches!(MembershipReport::default().seen(), ObservedPeers::Silent));
    }
}
