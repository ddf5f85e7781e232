//! Members start their etcds one after the other, in the order of their seats. Network: asks the member before, and
//! changes nothing.
//!
//! kubeadm has etcd compare itself with its peers before it serves (the initial corruption check). One whose peer does
//! not listen goes on at once; one whose peer listens and compares itself too waits seven seconds for it, and that one
//! for this. So nobody starts before all members before it are done comparing.

use std::time::{Duration, Instant};

use futures::future::join_all;
use lifeboat_crds::order::{EtcdClusterId, Order, OrderedMember};
use lifeboat_etcd::client::TlsFiles;
use lifeboat_etcd::peer::fetch_peer_cluster;
use lifeboat_protocol::next_step::DataSide;
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::waits::{ANSWERS_WITHIN, LOOK_OFTEN, STARTS_WITHIN};

/// Within which the etcd of a member whose turn it is listens, if it is started at all.
const LISTENS_WITHIN: Duration = Duration::from_secs(5);
/// Between two members whose etcds are restarted: until the one before has ended its own, that one looks as if it
/// served already.
const APART: Duration = Duration::from_millis(500);

#[derive(Clone, Debug, Default)]
pub struct StartTurn {
    before: Vec<String>,
    tls: Option<TlsFiles>,
    /// The cluster that runs on the old data.
    old: Option<EtcdClusterId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PredecessorState {
    /// Nobody listens there, or an etcd that is about to end.
    Away,
    /// It listens and does not answer yet.
    Starts,
    /// It is done comparing itself.
    Serves,
}

/// Whether this member starts, `unchanged` after something was seen to happen with those before. Pure.
fn is_come(before: &[PredecessorState], unchanged: Duration) -> bool {
    if before.contains(&PredecessorState::Starts) {
        // Whoever comes between waits for that one too; unless its database is so large that waiting seven seconds for
        // each peer takes no longer.
        return unchanged >= STARTS_WITHIN;
    }
    !before.contains(&PredecessorState::Away) || unchanged >= LISTENS_WITHIN
}

/// Peer URLs of the members before the one of this name; a node may be called otherwise.
fn before(members: &[OrderedMember], own: &str) -> Vec<String> {
    let seat = members.iter().position(|member| member.name == own).unwrap_or(0);
    members.iter().take(seat).map(|member| member.peer_url.clone()).collect()
}

impl StartTurn {
    pub fn of(order: &Order, own: &str, tls: Option<TlsFiles>) -> Self {
        Self { before: before(&order.members, own), tls, old: Some(order.old_cluster_id) }
    }

    /// For a restore from a file. `before` are the peer URLs of the members that start before this one.
    pub const fn after(before: Vec<String>, tls: Option<TlsFiles>, old: Option<EtcdClusterId>) -> Self {
        Self { before, tls, old }
    }

    /// Waits until the members before this one serve that data, or are late.
    pub async fn wait_for_turn(&self, data: DataSide) {
        let (mut seen, mut changed) = (Vec::new(), Instant::now());
        loop {
            let sights = join_all(self.before.iter().map(|member| self.look(member, data))).await;
            if sights != seen {
                (seen, changed) = (sights, Instant::now());
            }
            if is_come(&seen, changed.elapsed()) {
                return;
            }
            tokio::time::sleep(LOOK_OFTEN).await;
        }
    }

    /// The same where every member's etcd serves that data and is started again.
    pub async fn wait_for_restart_turn(&self, data: DataSide) {
        tokio::time::sleep(APART * self.before.len() as u32).await;
        self.wait_for_turn(data).await;
    }

    async fn look(&self, member: &str, data: DataSide) -> PredecessorState {
        match timeout(ANSWERS_WITHIN, fetch_peer_cluster(member, self.tls.as_ref())).await {
            Ok(Ok(cluster)) if (Some(cluster) == self.old) == (data == DataSide::Old) => PredecessorState::Serves,
            Ok(Ok(_other)) => PredecessorState::Away,
            _ if !is_listening(member).await => PredecessorState::Away,
            // One that wants other certificates from its peers: that it listens is all that can be known.
            Ok(Err(_)) => PredecessorState::Serves,
            Err(_elapsed) => PredecessorState::Starts,
        }
    }
}

pub async fn is_listening(peer_url: &str) -> bool {
    let Some(address) = address_of(peer_url) else { return false };
    matches!(timeout(ANSWERS_WITHIN, TcpStream::connect(address.to_owned())).await, Ok(Ok(_)))
}

pub fn address_of(url: &str) -> Option<&str> {
    url.split_once("://").map(|(_, address)| address.trim_end_matches('/'))
}

#[cfg(test)]
mod tests {
    use lifeboat_crds::NodeName;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    use super::*;

    #[test]
    fn nobody_waits_for_ever() {
        let is = |before: &[PredecessorState], seconds| is_come(before, Duration::from_secs(seconds));
        use PredecessorState::{Away, Serves, Starts};
        assert!(is(&[], 0) && is(&[Serves, Serves], 0));
        assert!(!is(&[Serves, Away], 4) && is(&[Serves, Away], 5));
        // With a large database the one between waits long before it is started.
        assert!(!is(&[Starts, Away], 19) && is(&[Starts, Away], 20));
    }

    #[test]
    fn a_member_is_known_by_its_own_name_and_not_by_that_of_its_node() {
        let member = |seat: usize| OrderedMember {
            node_name: NodeName(format!("ip-10-0-0-{seat}")),
            name: format!("etcd{seat}"),
            peer_url: format!("https://etcd{seat}:2380"),
            version: "3.5.16".to_owned(),
        };
        let members = [0, 1, 2].map(member);
        assert_eq!(before(&members, "etcd0"), [""; 0]);
        assert_eq!(before(&members, "etcd2"), ["https://etcd0:2380", "https://etcd1:2380"]);
        assert_eq!(before(&members, "nobody"), [""; 0]);
    }

    #[tokio::test]
    async fn the_member_before_is_waited_for_until_it_answers_as_the_cluster_that_is_started() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let turn = StartTurn { before: vec![url.clone()], tls: None, old: Some(EtcdClusterId(0xa)) };
        // As an etcd that compares itself: connected by the kernel, and nobody reads.
        assert_eq!(turn.look(&url, DataSide::New).await, PredecessorState::Starts);
        let serving = tokio::spawn(async move {
            loop {
                let (mut stream, _) = listener.accept().await.unwrap();
                let mut request = [0; 1024];
                if stream.read(&mut request).await.is_ok_and(|read| read > 0) {
                    let answer = b"HTTP/1.1 200 OK\r\nX-Etcd-Cluster-ID: b\r\nContent-Length: 0\r\n\r\n";
                    // Whoever asked before has gone.
                    let _ = stream.write_all(answer).await;
                }
            }
        });
        assert_eq!(turn.look(&url, DataSide::New).await, PredecessorState::Serves);
        assert_eq!(turn.look(&url, DataSide::Old).await, PredecessorState::Away, "it is about to end");
        serving.abort();
        let _ = serving.await;
        assert_eq!(turn.look(&url, DataSide::New).await, PredecessorState::Away);
    }
}
