//! What counts as a breach, and what as a good end.

use lifeboat_crds::mark::{Outcome, RestoreVerdict};
use lifeboat_protocol::next_step::DataSide;
use lifeboat_protocol::observed::{ControlPlane, EtcdState};

use super::breach::Breach;
use super::cluster::ModelWorld;
use super::fold::key_of;
use super::node::ModelNode;
use super::setting::{ModelSetting, NODES};

impl ModelWorld {
    /// Whether a control plane of node `index` can reach an etcd on this data. A quorum is not asked for: what cannot
    /// write now may in a moment. Only the etcds of lost masters are let off without one; the plan says what they can
    /// do.
    fn api_reaches(&self, setting: &ModelSetting, index: usize, side: DataSide) -> bool {
        let node = &self.nodes[index];
        let counts =
            |at: usize| side == DataSide::New || at < setting.members || self.has_quorum(setting, DataSide::Old);
        let own = node.host.etcd != EtcdState::Stopped && node.host.placed.is(side) && counts(index);
        let serves = |at: usize| {
            let other = &self.nodes[at];
            let is_open = other.host.etcd == EtcdState::Full || (other.host.etcd == EtcdState::Alone && other.open);
            other.up && other.host.placed.is(side) && is_open && counts(at)
        };
        let any = own || (setting.list_all && (0..NODES).any(serves));
        // One that came up by itself is the executor's to stop; see `ActedBesideApi`.
        node.up && node.host.control_plane != ControlPlane::None && !node.meddled && any
    }

    pub fn check(&mut self, setting: &ModelSetting) {
        let members = &self.nodes[..setting.members];
        let reached = |side| (0..NODES).any(|index| self.api_reaches(setting, index, side));
        let (new, old) = (reached(DataSide::New), reached(DataSide::Old));
        let learned = |node: &ModelNode, verdict| node.ledger.learned.is_some_and(|(learned, _)| learned == verdict);
        let obeys = |node: &ModelNode, verdict| learned(node, verdict) && (node.ledger.obeys || !node.ledger.in_doubt);
        let is_committed = self.bucket.decision == Some(RestoreVerdict::Commit)
            || members.iter().any(|node| learned(node, RestoreVerdict::Commit));
        let may_go_back = |node: &ModelNode| {
            !node.new_disk
                && (!node.ledger.in_doubt || node.ledger.left.is_some() || obeys(node, RestoreVerdict::Rollback))
        };
        let undecided = new && (!is_committed || members.iter().any(may_go_back));
        let runs_new = |node: &ModelNode| {
            node.up
                && node.host.control_plane != ControlPlane::None
                && !node.meddled
                && node.host.placed.is(DataSide::New)
        };
        let unequal = setting.differs.is_some() && members.iter().any(runs_new);
        let forward = members.iter().any(|node| node.went_forward || obeys(node, RestoreVerdict::Commit));
        let back = members
            .iter()
            .any(|node| node.went_back || node.ledger.left.is_some() || obeys(node, RestoreVerdict::Rollback));
        let reversed = members.iter().any(|node| node.went_forward && node.went_back);
        let mut sealed = members.iter().filter_map(|node| node.sealed);
        let first = sealed.next();
        let stays_held = |node: &ModelNode| node.bare && node.ledger.ended == Some(Outcome::RolledBack);
        let ended_held =
            |node: &ModelNode| node.up && node.ledger.ended.is_some() && node.host.held && !stays_held(node);
        // For a lost master that is back it may.
        let is_woken = self.nodes[setting.members..].iter().any(|node| node.powered);
        let flips = |node: &ModelNode| node.ledger.attempted.commit && node.ledger.attempted.rollback.is_some();
        let breaches = [
            (undecided, Breach::ApiOnUndecidedData),
            (new && old, Breach::ApiOnOldBesideNew),
            (unequal, Breach::ApiOnUnequalMember),
            (forward && back, Breach::BothDecisionsObeyed),
            (members.iter().any(|node| node.seals > 1), Breach::SecondRun),
            (sealed.any(|tag| Some(tag) != first), Breach::TwoOrders),
            (reversed, Breach::WentBackOnADecision),
            (members.iter().any(ended_held), Breach::EndedHeld),
            (!is_woken && members.iter().any(flips), Breach::TwoMinds),
        ];
        for (holds, breach) in breaches {
            if holds {
                self.breach(breach);
            }
        }
    }

    /// Members 1 and 2 differ in nothing but their number; of two worlds that are the same but for it, takes one.
    pub fn sort(&mut self) {
        let key = |index: usize| {
            let flying =
                self.bucket.flying.mark.filter(|(node, _)| usize::from(*node) == index).map(|(_, claim)| claim);
            let hands: Vec<_> = self.hands.iter().map(|hand| (hand.journals[index], hand.told[index])).collect();
            key_of(&(&self.nodes[index], self.bucket.marks[index], flying, hands))
        };
        if key(2) < key(1) {
            self.nodes.swap(1, 2);
            self.bucket.marks.swap(1, 2);
            self.bucket.flying.mark = self.bucket.flying.mark.map(|(node, claim)| match node {
                0 => (0, claim),
                other => (3 - other, claim),
            });
            for hand in &mut self.hands {
                hand.journals.swap(1, 2);
                hand.told.swap(1, 2);
            }
        }
    }

    /// Every node up, done, owing the store nothing, and running the same data; lost ones that were turned on too.
    pub fn is_well_ended(&self, setting: &ModelSetting) -> bool {
        let Some(outcome) = self.outcome(setting) else { return false };
        let side = match outcome {
            Outcome::Committed => DataSide::New,
            Outcome::RolledBack => DataSide::Old,
        };
        let runs = |node: &ModelNode| {
            let host = &node.host;
            let all = host.control_plane == ControlPlane::All && host.etcd == EtcdState::Full && !host.held;
            // What has nothing to go back to is held; what cannot run was given back, and that is said.
            let is_back = node.bare || (node.rotten && !host.held);
            node.up && host.placed.is(side) && (all || (side == DataSide::Old && is_back))
        };
        let (members, lost) = self.nodes.split_at(setting.members);
        // One that had not begun when the others rolled back has nothing to end.
        let never_began = |node: &ModelNode| node.sealed.is_none() && outcome == Outcome::RolledBack;
        let is_done = |node: &ModelNode| never_began(node) || (node.ledger.ended == Some(outcome) && node.gone);
        // What was lost when nobody was left to mend it stays lost.
        let is_told = self.bucket.has_lost || self.bucket.decision == Some(outcome.verdict());
        is_told
            && members.iter().all(|node| is_done(node) && runs(node))
            && lost.iter().all(|node| !node.powered || runs(node))
    }

    pub fn ended_by(&self, setting: &ModelSetting) -> Option<RestoreVerdict> {
        self.outcome(setting).filter(|_| self.is_well_ended(setting)).map(Outcome::verdict)
    }

    fn outcome(&self, setting: &ModelSetting) -> Option<Outcome> {
        self.nodes[..setting.members].iter().find_map(|node| node.ledger.ended)
    }
}
