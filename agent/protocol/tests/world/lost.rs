//! What becomes of masters that take no part: the guard, and joining again.

use lifeboat_protocol::guard::{GuardVerdict, HoldReason};
use lifeboat_protocol::next_step::DataSide;
use lifeboat_protocol::observed::{ControlPlane, EtcdState, PlacedTree, PlacedTrees};

use super::broken::BrokenVariant;
use super::cluster::ModelWorld;
use super::model::RestoreModel;

impl RestoreModel {
    pub fn obey_guard(&self, world: &mut ModelWorld, index: usize) -> bool {
        let guard = match world.guard(&self.setting, index) {
            GuardVerdict::Hold(HoldReason::LostUndecided) if self.is(BrokenVariant::GuardIgnoresUndecided) => {
                GuardVerdict::Start
            }
            guard => guard,
        };
        let runs = world.nodes[index].host.control_plane != ControlPlane::None;
        match guard {
            GuardVerdict::Start if !runs => world.start_everything(&self.setting, index),
            GuardVerdict::Hold(_) if runs => {
                world.nodes[index].host.control_plane = ControlPlane::None;
                world.nodes[index].host.etcd = EtcdState::Stopped;
            }
            GuardVerdict::Start | GuardVerdict::Hold(_) => return false,
        }
        true
    }

    /// A sleeper is re-initialised by the second machine, as soon as the restored cluster serves.
    pub fn rejoin(&self, world: &mut ModelWorld, index: usize) -> bool {
        let is_sleeper = world.guard(&self.setting, index) == GuardVerdict::Hold(HoldReason::Sleeper);
        if !is_sleeper || world.running(DataSide::New) <= self.setting.members / 2 {
            return false;
        }
        let node = &mut world.nodes[index];
        node.rejoined = true;
        node.host.placed = PlacedTrees { member: PlacedTree::New, wal: node.host.placed.wal.map(|_| PlacedTree::New) };
        true
    }
}
