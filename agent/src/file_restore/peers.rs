//! Which cluster the other nodes run. Without a shared store, their peer URLs are the only source. Changes nothing.

use std::time::{Duration, Instant};

use futures::future::join_all;
use lifeboat_crds::order::EtcdClusterId;
use lifeboat_etcd::client::TlsFiles;
use lifeboat_etcd::peer::fetch_peer_cluster;
use lifeboat_master::data_volume::layout::MemberAddress;
use lifeboat_master::runtime::start_turn::is_listening;
use lifeboat_master::waits::LOOK_AGAIN;

use super::host::Host;
use super::record::Record;

/// An etcd that is unreachable for less than this may only be restarting.
const DOWN_FOR: Duration = Duration::from_secs(5);
/// A frozen etcd, or one that rejects this node's certificate, must not block the restore indefinitely.
const UNKNOWN_FOR: Duration = Duration::from_secs(30);

/// If a member has several URLs, the greatest state counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PeerState {
    Down,
    /// It accepts connections, but does not say which cluster it runs.
    Unknown,
    Restored,
    /// It runs any cluster other than the restored one.
    Old,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PeerStates(pub Vec<(String, PeerState)>);

impl PeerStates {
    pub async fn fetch(host: &Host, record: &Record) -> Self {
        let (restored, tls) = (record.order.cluster_id(), host.site.node.tls());
        Self(join_all(record.peers.iter().map(|peer| fetch_peer(peer, restored, tls))).await)
    }

    pub fn names(&self, wanted: PeerState) -> Vec<String> {
        self.0.iter().filter(|(_, state)| *state == wanted).map(|(name, _)| name.clone()).collect()
    }

    /// The members of the restored cluster that do not run it yet.
    pub fn missing(&self, record: &Record) -> Vec<String> {
        let is_member = |name: &String| record.order.members.iter().any(|member| member.name == *name);
        let missing = self.0.iter().filter(|(name, state)| *state != PeerState::Restored && is_member(name));
        missing.map(|(name, _)| name.clone()).collect()
    }

    /// For how long these states must last before the old cluster counts as stopped. `None` while it runs.
    fn required_silence(&self) -> Option<Duration> {
        let has = |wanted| self.0.iter().any(|(_, state)| *state == wanted);
        if has(PeerState::Old) {
            None
        } else if self.0.is_empty() || has(PeerState::Restored) {
            // A node that runs the restored cluster has already waited.
            Some(Duration::ZERO)
        } else if has(PeerState::Unknown) {
            Some(UNKNOWN_FOR)
        } else {
            Some(DOWN_FOR)
        }
    }
}

/// The nodes that run the old cluster. It reports none only after all nodes have been silent for long enough.
pub async fn find_old_members(host: &Host, record: &Record) -> Vec<String> {
    let started = Instant::now();
    loop {
        let states = PeerStates::fetch(host, record).await;
        if states.required_silence().is_none_or(|silence| started.elapsed() >= silence) {
            return states.names(PeerState::Old);
        }
        tokio::time::sleep(LOOK_AGAIN / 2).await;
    }
}

async fn fetch_peer(peer: &MemberAddress, restored: EtcdClusterId, tls: Option<&TlsFiles>) -> (String, PeerState) {
    let mut state = PeerState::Down;
    for url in &peer.peer_urls {
        state = state.max(match fetch_peer_cluster(url, tls).await {
            Ok(cluster) if cluster == restored => PeerState::Restored,
            Ok(_) => PeerState::Old,
            Err(_) if is_listening(url).await => PeerState::Unknown,
            Err(_) => PeerState::Down,
        });
    }
    (if peer.name.is_empty() { peer.peer_urls.join(",") } else { peer.name.clone() }, state)
}

#[cfg(test)]
mod tests {
    use super::PeerState::{Down, Old, Restored, Unknown};
    use super::*;

    fn silence(states: &[PeerState]) -> Option<Duration> {
        PeerStates(states.iter().map(|state| (String::new(), *state)).collect()).required_silence()
    }

    #[test]
    fn only_an_old_member_blocks_indefinitely_and_it_always_does() {
        let all = [Down, Unknown, Restored, Old];
        for number in 0..256_usize {
            let states = [0, 2, 4, 6].map(|shift| all[(number >> shift) & 3]);
            assert_eq!(silence(&states).is_none(), states.contains(&Old), "{states:?}");
        }
    }

    #[test]
    fn silence_must_last_unless_another_node_has_already_waited() {
        assert_eq!(silence(&[]), Some(Duration::ZERO));
        assert_eq!(silence(&[Down, Restored]), Some(Duration::ZERO));
        assert_eq!(silence(&[Down, Down]), Some(DOWN_FOR));
        assert_eq!(silence(&[Down, Unknown]), Some(UNKNOWN_FOR));
    }
}
