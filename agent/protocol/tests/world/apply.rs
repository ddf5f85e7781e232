//! What an action does to the world.

use lifeboat_crds::mark::{MarkStep, RestoreVerdict};
use lifeboat_protocol::NextStep;
use lifeboat_protocol::journal_summary::{JournalSummary, ProtocolPhase};
use lifeboat_protocol::observed::{ControlPlane, EtcdState, MarkFreshness};

use super::action::WorldAction;
use super::broken::BrokenVariant;
use super::cluster::ModelWorld;
use super::fault::ModelFault;
use super::model::RestoreModel;

impl RestoreModel {
    /// Applies an action; false where it changes nothing.
    pub fn apply(&self, world: &mut ModelWorld, action: WorldAction) -> bool {
        let awake = |world: &ModelWorld, node: u8| world.nodes[usize::from(node)].is_awake();
        let reaches =
            |world: &ModelWorld, node: u8| world.nodes[usize::from(node)].up && world.reaches_store(node.into());
        match action {
            WorldAction::WriteOrder(node) => reaches(world, node) && self.write_order(world, node.into(), false),
            WorldAction::WriteOrderAndErr(node) => {
                reaches(world, node) && self.write_order(world, node.into(), true) && world.spend(ModelFault::LateWrite)
            }
            WorldAction::LandOrder(draft) => {
                let flies = std::mem::take(&mut world.bucket.flying.orders[usize::from(draft)]);
                world.bucket.order = world.bucket.order.or(Some(draft).filter(|_| flies));
                flies
            }
            WorldAction::LandSlot => {
                let flying = world.bucket.flying.slot.take();
                world.bucket.slot = world.bucket.slot.or(flying);
                flying.is_some()
            }
            WorldAction::SealOrder(node) => {
                let is_new = world.nodes[usize::from(node)].sealed.is_none();
                is_new && reaches(world, node) && self.seal_slot(world, node.into(), false)
            }
            WorldAction::Reapply(node) => {
                let is_over = matches!(world.nodes[usize::from(node)].ledger.phase(), ProtocolPhase::Over(_));
                let forgets = self.is(BrokenVariant::RunsAgain);
                is_over
                    && reaches(world, node)
                    && self.seal_slot(world, node.into(), forgets)
                    && world.spend(ModelFault::Reapply)
            }
            WorldAction::Look { node, late } => awake(world, node) && self.act(world, node.into(), late, false),
            WorldAction::LookAndErr { node, late } => {
                awake(world, node)
                    && self.writes_decision(world, node, late)
                    && world.spend(ModelFault::LateWrite)
                    && self.act(world, node.into(), late, true)
            }
            WorldAction::LookRefused(node) => {
                let refused = awake(world, node) && self.writes_decision(world, node, false);
                world.nodes[usize::from(node)].refused |= refused;
                refused && world.spend(ModelFault::Refuse)
            }
            WorldAction::LookFails { node, for_good } => awake(world, node) && self.fails(world, node.into(), for_good),
            WorldAction::DieHalfway(node) => awake(world, node) && self.die_halfway(world, node.into()),
            WorldAction::StartNow(node) => {
                let starting = world.nodes[usize::from(node)].starting.take();
                starting.is_some_and(|effect| self.carry(world, node.into(), effect))
            }
            WorldAction::Publish(node) => awake(world, node) && self.publish(world, node.into(), false),
            WorldAction::PublishAndErr(node) => {
                awake(world, node)
                    && world.bucket.flying.mark.is_none()
                    && world.spend(ModelFault::LateWrite)
                    && self.publish(world, node.into(), true)
            }
            WorldAction::PublishRefused(node) => {
                let refused = awake(world, node) && self.look(world, node.into(), false).0.mark.is_some();
                world.nodes[usize::from(node)].refused |= refused;
                refused && world.spend(ModelFault::Refuse)
            }
            WorldAction::LandMark => match world.bucket.flying.mark.take() {
                Some((node, claim)) => {
                    world.land(node.into(), claim);
                    true
                }
                None => false,
            },
            WorldAction::LandDecision(verdict) => {
                let flying = &mut world.bucket.flying;
                let flies = match verdict {
                    RestoreVerdict::Commit => std::mem::take(&mut flying.commit),
                    RestoreVerdict::Rollback => std::mem::take(&mut flying.rollback),
                };
                if flies {
                    world.decide(verdict);
                }
                flies
            }
            WorldAction::PowerOff(node) => self.fail(world, node, |world, node| world.crash(node, false)),
            WorldAction::KillExecutor(node) => {
                !world.nodes[usize::from(node)].gone && self.fail(world, node, |world, node| world.crash(node, true))
            }
            WorldAction::Boot(node) => self.boot(world, node.into(), false),
            WorldAction::BootWithNewRootDisk(node) => self.boot(world, node.into(), true),
            WorldAction::Drain(node) => world.drain(node.into()),
            WorldAction::StoreAway => !std::mem::replace(&mut world.bucket.away, true) && world.spend(ModelFault::Away),
            WorldAction::StoreBack => std::mem::take(&mut world.bucket.away),
            WorldAction::Cut(node) => {
                !std::mem::replace(&mut world.nodes[usize::from(node)].cut, true) && world.spend(ModelFault::Away)
            }
            WorldAction::Uncut(node) => std::mem::take(&mut world.nodes[usize::from(node)].cut),
            WorldAction::GoStale(node) => {
                world.bucket.marks[usize::from(node)].staged = Some(MarkFreshness::Stale);
                true
            }
            WorldAction::LoseDecision => {
                world.bucket.has_lost = true;
                world.bucket.decision.take().is_some() && world.spend(ModelFault::Loss)
            }
            WorldAction::SpoilDecision => {
                world.bucket.has_lost = true;
                world.bucket.decision = None;
                !std::mem::replace(&mut world.bucket.garbage, true) && world.spend(ModelFault::Loss)
            }
            WorldAction::ClearGarbage => std::mem::take(&mut world.bucket.garbage),
            WorldAction::LoseOrder => {
                world.bucket.has_lost = true;
                world.bucket.deleted_order = world.bucket.order.take();
                world.bucket.deleted_order.is_some() && world.spend(ModelFault::Loss)
            }
            WorldAction::PutOrderBack => {
                let back = world.bucket.deleted_order.take();
                world.bucket.order = world.bucket.order.or(back);
                back.is_some()
            }
            WorldAction::LoseMark { node, step } => {
                world.bucket.has_lost = true;
                world.lose_mark(node.into(), MarkStep::ALL[usize::from(step)]) && world.spend(ModelFault::Loss)
            }
            WorldAction::Cancel(node) => {
                let is_new = !std::mem::replace(&mut world.nodes[usize::from(node)].cancel, true);
                is_new && awake(world, node) && world.spend(ModelFault::Cancel)
            }
            WorldAction::Release(node) => !std::mem::replace(&mut world.nodes[usize::from(node)].release, true),
            WorldAction::AskByHand => Self::ask_by_hand(world),
            WorldAction::Ask { human, node } => self.ask(world, human, node.into()),
            WorldAction::Testify { human, node } => self.testify(world, human, node.into()),
            WorldAction::Judge(human) => self.judge(world, human),
            WorldAction::GiveBack(human) => Self::give_back(world, human),
            WorldAction::TellWord { human, node } => Self::tell_word(world, human, node.into()),
            WorldAction::TurnOnLost(node) => {
                let node = &mut world.nodes[usize::from(node)];
                let is_new = !std::mem::replace(&mut node.powered, true);
                node.up = true;
                is_new && world.spend(ModelFault::PowerOn)
            }
            WorldAction::Guard(node) => world.nodes[usize::from(node)].up && self.obey_guard(world, node.into()),
            WorldAction::Rejoin(node) => world.nodes[usize::from(node)].up && self.rejoin(world, node.into()),
            WorldAction::StrayWaits(node) => world.stray(node.into(), false),
            WorldAction::StrayGetsLock(node) => world.stray(node.into(), true),
            WorldAction::ApiComesUp(node) => Self::meddle(world, node.into(), true),
            WorldAction::HoldGoes(node) => Self::meddle(world, node.into(), false),
            WorldAction::ReplaceDisk(node) => {
                let may = world.nodes[usize::from(node)].sealed.is_some() && world.spend(ModelFault::NewDisk);
                world.replace_disk(node.into());
                may
            }
        }
    }

    fn writes_decision(&self, world: &ModelWorld, node: u8, late: bool) -> bool {
        let (decision, _) = self.look(world, node.into(), late);
        let is_new = !late || decision != self.look(world, node.into(), false).0;
        is_new && matches!(decision.next, NextStep::Propose { verdict: _, reason: _ })
    }

    fn fail(&self, world: &mut ModelWorld, node: u8, fault: fn(&mut ModelWorld, usize)) -> bool {
        let before = world.nodes[usize::from(node)].clone();
        if !before.up || !world.spend(ModelFault::Crash) {
            return false;
        }
        fault(world, node.into());
        world.nodes[usize::from(node)] != before
    }

    fn boot(&self, world: &mut ModelWorld, index: usize, new_root: bool) -> bool {
        if index >= self.setting.members || world.nodes[index].up {
            return false;
        }
        if new_root {
            let node = &mut world.nodes[index];
            node.host.held = false;
            if self.is(BrokenVariant::JournalOnRootDisk) {
                node.ledger = JournalSummary::default();
                node.sealed = None;
            }
        }
        world.boot(&self.setting, index);
        true
    }

    fn meddle(world: &mut ModelWorld, index: usize, api: bool) -> bool {
        let node = &mut world.nodes[index];
        let undecided = node.up && node.ledger.quiesced_at.is_some() && node.ledger.ended.is_none();
        let goes = undecided && node.host.etcd == EtcdState::Alone && node.starting.is_none();
        if api {
            let may = goes && node.host.control_plane == ControlPlane::None;
            (node.host.control_plane, node.meddled) = (ControlPlane::Some, true);
            may && world.spend(ModelFault::Meddle)
        } else {
            let may = goes && node.host.held;
            node.host.held = false;
            may && world.spend(ModelFault::Meddle)
        }
    }
}
