//! Three masters and a store, as small as they can be and still go wrong as real ones do.
//!
//! Nothing here decides: nodes ask the shipped `decide` and carry out what it says.

use lifeboat_crds::mark::ServedFacts;
use lifeboat_crds::order::EtcdClusterId;
use lifeboat_protocol::KEEP_TIME_EVERY;
use lifeboat_protocol::journal_summary::JournalSummary;
use lifeboat_protocol::next_step::DataSide;
use lifeboat_protocol::observed::{
    AdministratorRequests, ControlPlane, EtcdState, HostState, MemberMarks, Observed, PlacedTree,
};
use std::time::Duration;

use super::fault::FAULTS;
use super::human::ModelAdministrator;
use super::node::ModelNode;
use super::setting::{BUMP_TO, LATE, ModelSetting, NEW_CLUSTER, NODES, OLD_CLUSTER};
use super::store::ModelBucket;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ModelWorld {
    pub nodes: [ModelNode; NODES],
    pub bucket: ModelBucket,
    pub hands: Vec<ModelAdministrator>,
    pub budget: [u8; FAULTS],
    pub breaches: u16,
}

impl ModelWorld {
    /// A healthy cluster of three, an order in the active slot, nobody has seen it yet.
    pub fn new(setting: &ModelSetting) -> Self {
        let node = |index: usize| {
            let mut node = ModelNode::new(index < setting.members, setting.separate_wal);
            node.bare = (setting.members - setting.bare..setting.members).contains(&index);
            if setting.rotten && index == 0 {
                (node.rotten, node.host.etcd, node.host.control_plane) = (true, EtcdState::Stopped, ControlPlane::Some);
            }
            node
        };
        let bucket = ModelBucket { order: Some(0), slot: Some(0), ..ModelBucket::default() };
        Self { nodes: [node(0), node(1), node(2)], bucket, hands: vec![], budget: [0; FAULTS], breaches: 0 }
    }

    pub fn running(&self, side: DataSide) -> usize {
        let runs = |node: &&ModelNode| node.up && node.host.etcd != EtcdState::Stopped && node.host.placed.is(side);
        self.nodes.iter().filter(runs).count()
    }

    pub fn has_quorum(&self, setting: &ModelSetting, side: DataSide) -> bool {
        let voters = match side {
            DataSide::Old => NODES,
            DataSide::New => setting.members,
        };
        self.running(side) > voters / 2
    }

    pub fn facts(&self, setting: &ModelSetting, index: usize) -> ServedFacts {
        let hash = if setting.differs == Some(index) { 8 } else { 7 };
        ServedFacts { cluster_id: NEW_CLUSTER, revision: BUMP_TO, compact_revision: BUMP_TO, hash }
    }

    pub fn placed_cluster(&self, index: usize) -> Option<EtcdClusterId> {
        let node = &self.nodes[index];
        match node.host.placed.member {
            PlacedTree::Old if node.new_disk || node.bare => None,
            PlacedTree::Old => Some(OLD_CLUSTER),
            PlacedTree::New => Some(NEW_CLUSTER),
            PlacedTree::Unknown => None,
        }
    }

    pub fn host(&self, setting: &ModelSetting, index: usize) -> HostState {
        let host = self.nodes[index].host;
        let serves = host.etcd == EtcdState::Alone && self.has_quorum(setting, DataSide::New);
        // While WAL and member are of two clusters there is no saying which it is.
        let is_one = host.placed.is(DataSide::Old) || host.placed.is(DataSide::New);
        let placed_cluster = self.placed_cluster(index).filter(|_| is_one);
        let served = serves.then(|| self.facts(setting, index));
        HostState { served, placed_cluster, given_back: !host.held, ..host }
    }

    pub fn wishes(&self, index: usize) -> AdministratorRequests {
        let node = &self.nodes[index];
        AdministratorRequests { cancel: node.cancel, release: node.release, surrender: node.asked, hand: node.word }
    }

    pub fn lost_answers(&self, setting: &ModelSetting) -> bool {
        self.nodes[setting.members..].iter().any(|node| node.up && node.host.etcd != EtcdState::Stopped)
    }

    /// Time that a look takes: a store that is away does not refuse, it hangs.
    fn elapsed(&self, index: usize, late: bool) -> Duration {
        match (late, self.reaches_store(index)) {
            (true, _) => LATE,
            (false, false) => KEEP_TIME_EVERY,
            (false, true) => Duration::ZERO,
        }
    }

    pub fn observe<'a>(
        &self,
        setting: &'a ModelSetting,
        index: usize,
        ledger: &'a JournalSummary,
        marks: &'a [MemberMarks],
        late: bool,
    ) -> Observed<'a> {
        Observed {
            terms: &setting.terms[index],
            journal: ledger,
            host: self.host(setting, index),
            store: self.reading(index, marks),
            lost_answers: self.lost_answers(setting),
            elapsed: self.elapsed(index, late),
            wishes: self.wishes(index),
            failure: self.nodes[index].failure,
            refused: self.nodes[index].refused,
        }
    }
}
