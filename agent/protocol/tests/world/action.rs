//! What can happen: by itself, by humans, by fault.

use lifeboat_crds::mark::{MarkStep, RestoreVerdict};
use lifeboat_protocol::journal_summary::ProtocolPhase;
use lifeboat_protocol::observed::MarkFreshness;

use super::broken::BrokenVariant;
use super::cluster::ModelWorld;
use super::fault::ModelFault;
use super::model::RestoreModel;
use super::setting::NODES;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum WorldAction {
    WriteOrder(u8),
    WriteOrderAndErr(u8),
    LandOrder(u8),
    LandSlot,
    SealOrder(u8),
    /// A node looks and does what `decide` says; late: after every deadline.
    Look {
        node: u8,
        late: bool,
    },
    /// The same, and the decision it writes errs and may land later.
    LookAndErr {
        node: u8,
        late: bool,
    },
    /// The same, and the decision it writes is refused.
    LookRefused(u8),
    /// The same, and the effect fails.
    LookFails {
        node: u8,
        for_good: bool,
    },
    /// The same, and the executor dies in the middle of it.
    DieHalfway(u8),
    StartNow(u8),
    Publish(u8),
    /// The mark it writes errs and may land later.
    PublishAndErr(u8),
    PublishRefused(u8),
    LandMark,
    LandDecision(RestoreVerdict),
    PowerOff(u8),
    KillExecutor(u8),
    Boot(u8),
    BootWithNewRootDisk(u8),
    Drain(u8),
    StoreAway,
    StoreBack,
    Cut(u8),
    Uncut(u8),
    /// Others have not heard of this node lately.
    GoStale(u8),
    LoseDecision,
    SpoilDecision,
    ClearGarbage,
    LoseOrder,
    PutOrderBack,
    LoseMark {
        node: u8,
        step: u8,
    },
    Cancel(u8),
    Release(u8),
    AskByHand,
    Ask {
        human: u8,
        node: u8,
    },
    Testify {
        human: u8,
        node: u8,
    },
    Judge(u8),
    GiveBack(u8),
    TellWord {
        human: u8,
        node: u8,
    },
    TurnOnLost(u8),
    Guard(u8),
    Rejoin(u8),
    StrayWaits(u8),
    StrayGetsLock(u8),
    ApiComesUp(u8),
    HoldGoes(u8),
    ReplaceDisk(u8),
    Reapply(u8),
}

impl RestoreModel {
    pub fn by_node(&self, world: &ModelWorld, index: u8, actions: &mut Vec<WorldAction>) {
        let node = &world.nodes[usize::from(index)];
        if node.is_awake() {
            actions.push(WorldAction::Look { node: index, late: false });
            actions.push(WorldAction::Publish(index));
            actions.push(WorldAction::Look { node: index, late: true });
        }
        if usize::from(index) >= self.setting.members {
            actions.push(WorldAction::Guard(index));
            actions.push(WorldAction::Rejoin(index));
        } else if node.up && node.sealed.is_none() {
            actions.push(WorldAction::SealOrder(index));
        } else if !node.up {
            actions.push(WorldAction::Boot(index));
        }
        let may_release = node.ledger.phase() == ProtocolPhase::Obeying(RestoreVerdict::Commit) && !node.release;
        if may_release && self.setting.terms[usize::from(index).min(self.setting.members - 1)].hold_before_release {
            actions.push(WorldAction::Release(index));
        }
        if node.starting.is_some() {
            actions.push(WorldAction::StartNow(index));
        }
        if self.two_starters && index < 2 {
            actions.push(WorldAction::WriteOrder(index));
        }
    }

    pub fn repairs(&self, world: &ModelWorld, actions: &mut Vec<WorldAction>) {
        let bucket = &world.bucket;
        let mends = [
            (bucket.away, WorldAction::StoreBack),
            (bucket.garbage, WorldAction::ClearGarbage),
            (bucket.deleted_order.is_some(), WorldAction::PutOrderBack),
        ];
        actions.extend(mends.into_iter().filter_map(|(may, action)| may.then_some(action)));
        let cut = |node: &u8| world.nodes[usize::from(*node)].cut;
        actions.extend((0..NODES as u8).filter(cut).map(WorldAction::Uncut));
    }

    pub fn by_itself(&self, world: &ModelWorld, actions: &mut Vec<WorldAction>) {
        for node in 0..NODES as u8 {
            self.by_node(world, node, actions);
            let held = self.drains && world.nodes[usize::from(node)].host.held;
            actions.extend(held.then_some(WorldAction::Drain(node)));
        }
        self.repairs(world, actions);
    }

    pub fn by_fault_of(&self, world: &ModelWorld, node: u8, actions: &mut Vec<WorldAction>) {
        let host = &world.nodes[usize::from(node)].host;
        let of_kind =
            |fault: ModelFault, faults: &[WorldAction]| if world.left(fault) { faults.to_vec() } else { vec![] };
        actions.extend(of_kind(
            ModelFault::Crash,
            &[WorldAction::PowerOff(node), WorldAction::KillExecutor(node), WorldAction::DieHalfway(node)],
        ));
        actions.extend(of_kind(ModelFault::Away, &[WorldAction::Cut(node)]));
        let late = [
            WorldAction::LookAndErr { node, late: false },
            WorldAction::LookAndErr { node, late: true },
            WorldAction::PublishAndErr(node),
        ];
        actions.extend(of_kind(ModelFault::LateWrite, &late));
        if self.two_starters && node < 2 {
            actions.extend(of_kind(ModelFault::LateWrite, &[WorldAction::WriteOrderAndErr(node)]));
        }
        actions
            .extend(of_kind(ModelFault::Refuse, &[WorldAction::LookRefused(node), WorldAction::PublishRefused(node)]));
        let fails = [false, true].map(|for_good| WorldAction::LookFails { node, for_good });
        actions.extend(of_kind(ModelFault::Fail, &fails));
        actions.extend(of_kind(ModelFault::Cancel, &[WorldAction::Cancel(node)]));
        actions.extend(of_kind(ModelFault::Meddle, &[WorldAction::ApiComesUp(node), WorldAction::HoldGoes(node)]));
        actions.extend(of_kind(ModelFault::NewDisk, &[WorldAction::ReplaceDisk(node)]));
        actions.extend(of_kind(ModelFault::Reapply, &[WorldAction::Reapply(node)]));
        actions.extend(of_kind(ModelFault::Stray, &[WorldAction::StrayWaits(node)]));
        if host.strangers {
            actions.push(WorldAction::StrayGetsLock(node));
        }
        if self.is(BrokenVariant::JournalOnRootDisk) {
            actions.push(WorldAction::BootWithNewRootDisk(node));
        }
        let is_silent = !world.nodes[usize::from(node)].up || world.nodes[usize::from(node)].cut;
        if is_silent && world.bucket.marks[usize::from(node)].staged == Some(MarkFreshness::Fresh) {
            actions.push(WorldAction::GoStale(node));
        }
    }

    pub fn by_fault(&self, world: &ModelWorld, actions: &mut Vec<WorldAction>) {
        for node in 0..self.setting.members as u8 {
            self.by_fault_of(world, node, actions);
        }
        for lost in self.setting.members as u8..NODES as u8 {
            if world.left(ModelFault::PowerOn) {
                actions.push(WorldAction::TurnOnLost(lost));
            }
            if world.left(ModelFault::Away) {
                actions.push(WorldAction::Cut(lost));
            }
        }
        if world.left(ModelFault::Away) {
            actions.push(WorldAction::StoreAway);
        }
        if world.left(ModelFault::Hand) {
            actions.push(WorldAction::AskByHand);
        }
        if world.left(ModelFault::Loss) {
            actions.extend([WorldAction::LoseDecision, WorldAction::SpoilDecision, WorldAction::LoseOrder]);
            for node in 0..self.setting.members as u8 {
                actions.extend((0..MarkStep::ALL.len() as u8).map(|step| WorldAction::LoseMark { node, step }));
            }
        }
        let flying = &world.bucket.flying;
        let lands = [
            (flying.mark.is_some(), WorldAction::LandMark),
            (flying.commit, WorldAction::LandDecision(RestoreVerdict::Commit)),
            (flying.rollback, WorldAction::LandDecision(RestoreVerdict::Rollback)),
            (flying.orders[0], WorldAction::LandOrder(0)),
            (flying.orders[1], WorldAction::LandOrder(1)),
            (flying.slot.is_some(), WorldAction::LandSlot),
        ];
        actions.extend(lands.into_iter().filter_map(|(flies, action)| flies.then_some(action)));
    }
}
