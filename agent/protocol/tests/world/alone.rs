//! What a node must do for its own safety while the store does not answer.

use lifeboat_protocol::journal_summary::ProtocolPhase;
use lifeboat_protocol::observed::{ControlPlane, DatabaseLocks, HostState};

use super::action::WorldAction;
use super::cluster::ModelWorld;
use super::model::RestoreModel;
use super::node::ModelNode;

/// Looks within which a node is to be safe: one for each thing that can be missing.
const LOOKS: usize = 6;

const fn is_safe(node: &ModelNode) -> bool {
    let HostState { control_plane, held, strangers, locks: DatabaseLocks { old, new: _ }, .. } = node.host;
    // Without old data there is none to lock.
    matches!(control_plane, ControlPlane::None) && held && !strangers && (old || node.bare)
}

impl RestoreModel {
    /// Whether every node in doubt that cannot reach the store stops what runs beside undecided data and locks the old,
    /// if nothing else happens.
    pub fn is_safe_alone(&self, world: &ModelWorld) -> bool {
        (0..self.setting.members).all(|index| {
            let is_left = |world: &ModelWorld| {
                let node = &world.nodes[index];
                node.is_awake() && node.ledger.phase() == ProtocolPhase::InDoubt && !is_safe(node)
            };
            if world.reaches_store(index) || world.nodes[index].stray_holds || !is_left(world) {
                return true;
            }
            let mut alone = world.clone();
            for _ in 0..LOOKS {
                self.apply(&mut alone, WorldAction::Look { node: index as u8, late: false });
            }
            !is_left(&alone)
        })
    }
}
