//! What an executor does with what `decide` says: whole, half, failing, or with a write that errs.

use lifeboat_crds::journal::{DecisionSource, JournalRecord};
use lifeboat_crds::mark::{Reason, RestoreVerdict};
use lifeboat_protocol::NextStep;
use lifeboat_protocol::next_step::{DataSide, Effect, ExchangedTree};
use lifeboat_protocol::observed::FailedEffect;
use std::time::Duration;

use super::breach::Breach;
use super::broken::BrokenVariant;
use super::cluster::ModelWorld;
use super::fault::ModelFault;
use super::model::RestoreModel;

impl RestoreModel {
    pub fn act(&self, world: &mut ModelWorld, index: usize, late: bool, errs: bool) -> bool {
        if late && self.look(world, index, false) == self.look(world, index, true) {
            return false;
        }
        let (decision, _) = self.look(world, index, late);
        let acts = matches!(
            decision.next,
            NextStep::Propose { verdict: _, reason: _ }
                | NextStep::Record(JournalRecord::Attempted { verdict: _, reason: _ } | JournalRecord::IntendVerified)
        );
        if acts && world.nodes[index].meddled && world.nodes[index].ledger.ended.is_none() {
            world.breach(Breach::ActedBesideApi);
        }
        let before = world.nodes[index].clone();
        let node = &mut world.nodes[index];
        match decision.next {
            NextStep::Record(record) if !errs => {
                node.ledger = node.ledger.with(&plain(record.clone()), Duration::ZERO);
                (node.failure, node.refused) = (None, false);
                match record {
                    JournalRecord::Surrendered => node.asked = false,
                    JournalRecord::Resumed => node.word = None,
                    _ => {}
                }
                *node != before
            }
            NextStep::Carry(effect) if !errs => {
                if node.never == Some(effect) {
                    node.refused = false;
                    node.failure = Some(FailedEffect { effect, permanent: true });
                    return *node != before;
                }
                let is_start = matches!(effect, Effect::StartAlone { clients: _ } | Effect::StartAll);
                if self.slow_starts && is_start {
                    (node.starting, node.failure) = (Some(effect), None);
                    return true;
                }
                self.carry(world, index, effect)
            }
            NextStep::Propose { verdict, reason: _ } => {
                self.propose(world, index, verdict, errs);
                true
            }
            NextStep::Wait(_) if !errs => {
                node.refused = false;
                *node != before
            }
            NextStep::Rest(_) if !errs => {
                node.gone = true;
                *node != before
            }
            NextStep::Record(_) | NextStep::Carry(_) | NextStep::Wait(_) | NextStep::Rest(_) => false,
        }
    }

    pub fn carry(&self, world: &mut ModelWorld, index: usize, effect: Effect) -> bool {
        let done = world.carry(&self.setting, index, effect);
        if done {
            (world.nodes[index].failure, world.nodes[index].refused) = (None, false);
        }
        let alone = matches!(effect, Effect::StartAlone { clients: _ });
        if alone && self.is(BrokenVariant::ReleasesBothLocks) {
            world.nodes[index].host.locks.old = false;
        }
        done
    }

    pub fn propose(&self, world: &mut ModelWorld, index: usize, verdict: RestoreVerdict, errs: bool) {
        if errs {
            match verdict {
                RestoreVerdict::Commit => world.bucket.flying.commit = true,
                RestoreVerdict::Rollback => world.bucket.flying.rollback = true,
            }
        } else {
            world.decide(verdict);
        }
        world.nodes[index].refused = errs;
        if self.is(BrokenVariant::BelievesItsWrite) {
            let learned = JournalRecord::Learned { verdict, from: DecisionSource::Store };
            let node = &mut world.nodes[index];
            node.ledger = node.ledger.with(&learned, Duration::ZERO).with(&JournalRecord::IntendObeyed, Duration::ZERO);
        }
    }

    pub fn publish(&self, world: &mut ModelWorld, index: usize, errs: bool) -> bool {
        let (decision, _) = self.look(world, index, false);
        let Some(claim) = decision.mark else { return false };
        let before = world.bucket.marks;
        if errs {
            world.bucket.flying.mark = Some((index as u8, claim));
            world.nodes[index].refused = true;
            return true;
        }
        world.land(index, claim);
        let was_refused = std::mem::take(&mut world.nodes[index].refused);
        world.bucket.marks != before || was_refused
    }

    pub fn fails(&self, world: &mut ModelWorld, index: usize, for_good: bool) -> bool {
        let (decision, _) = self.look(world, index, false);
        let NextStep::Carry(effect) = decision.next else { return false };
        // Only what is on the way forward may fail for good: nothing could end well where the old data cannot be put
        // back.
        let forward = matches!(
            effect,
            Effect::Stage
                | Effect::TakeSafetyBackup
                | Effect::StartAlone { clients: _ }
                | Effect::Exchange { tree: ExchangedTree::Member | ExchangedTree::Wal, to: DataSide::New }
                | Effect::Tidy
        );
        if for_good && !forward {
            return false;
        }
        let node = &mut world.nodes[index];
        node.refused = false;
        node.failure = Some(FailedEffect { effect, permanent: for_good });
        node.never = if for_good { Some(effect) } else { node.never };
        world.spend(ModelFault::Fail)
    }

    pub fn die_halfway(&self, world: &mut ModelWorld, index: usize) -> bool {
        let (decision, _) = self.look(world, index, false);
        let NextStep::Carry(effect) = decision.next else { return false };
        let died = world.carry_half(&self.setting, index, effect);
        world.crash(index, true);
        died && world.spend(ModelFault::Crash)
    }
}

/// A record without what tells stories apart that are the same.
pub fn plain(record: JournalRecord) -> JournalRecord {
    match record {
        JournalRecord::Left { reason: _ } => JournalRecord::Left { reason: Reason::DeadlineExceeded },
        JournalRecord::Attempted { verdict, reason: _ } => {
            JournalRecord::Attempted { verdict, reason: Reason::DeadlineExceeded }
        }
        record => record,
    }
}
