//! How an order comes into the store, and who seals it: by the shipped `decide_start` and `decide_seal`.

use lifeboat_crds::order::ActiveSlot;
use lifeboat_protocol::journal_summary::JournalSummary;
use lifeboat_protocol::observed::{DecisionInStore, MemberMarks};
use lifeboat_protocol::start;
use lifeboat_protocol::start::{
    ObservedSeal, ObservedSlot, ObservedStart, PlanApproval, SealStep, SlotState, StartStep, StoredOrderState,
};

use super::broken::BrokenVariant;
use super::cluster::ModelWorld;
use super::model::RestoreModel;
use super::setting::OLD_CLUSTER;
use super::setting::digest;

impl RestoreModel {
    pub fn write_order(&self, world: &mut ModelWorld, index: usize, errs: bool) -> bool {
        let own = index as u8;
        if self.is(BrokenVariant::TwoAuthors) {
            if world.nodes[index].sealed.is_some() {
                return false;
            }
            world.bucket.order = world.bucket.order.or(Some(own));
            world.bucket.slot = world.bucket.slot.or(Some(own));
            return self.seal(world, index, own);
        }
        let request = &self.setting.order.request;
        let approved = PlanApproval { nonce: request.nonce.clone(), code: request.approval_code.clone() };
        let found = world.bucket.order.map(digest);
        let slots: Vec<_> = world
            .bucket
            .slot
            .map(|_| ObservedSlot { number: 0, restore_id: &self.setting.order.restore_id, state: SlotState::Active })
            .into_iter()
            .collect();
        let next = start::decide_start(&ObservedStart {
            id: &self.setting.order.restore_id,
            approved: &approved,
            order: match &found {
                None => StoredOrderState::None,
                Some(digest) => StoredOrderState::Authentic { digest, approved: &approved },
            },
            slots: &slots,
            already_ran: world.nodes[index].sealed.is_some(),
        });
        let bucket = &mut world.bucket;
        match next {
            StartStep::CreateOrder if errs => bucket.flying.orders[index] = true,
            StartStep::CreateOrder => bucket.order = Some(own),
            StartStep::CreateSlot(_) if errs => bucket.flying.slot = bucket.order,
            StartStep::CreateSlot(_) => bucket.slot = bucket.order,
            StartStep::Follow | StartStep::Refuse(_) | StartStep::RollBack(_) => return false,
        }
        true
    }

    pub fn seal_slot(&self, world: &mut ModelWorld, index: usize, forgets: bool) -> bool {
        let Some(draft) = world.bucket.slot else { return false };
        let order = world.bucket.order.map(digest);
        let known = [self.setting.order.restore_id.clone()];
        let knows = world.nodes[index].sealed.is_some() && !forgets;
        let blind = self.is(BrokenVariant::SealsBlindly) || forgets;
        let seal = start::decide_seal(&ObservedSeal {
            slot: &self.slot(draft),
            order: order.as_ref().map(|digest| (&self.setting.order, digest)),
            node: &self.setting.order.members[index].node_name,
            known: if knows { &known } else { &[] },
            is_busy: false,
            rejoins: false,
            placed_cluster: if blind { Some(OLD_CLUSTER) } else { world.placed_cluster(index) },
            peers: &[],
            decision: if blind { DecisionInStore::Absent } else { world.decision_seen() },
            has_marks: !blind && world.bucket.marks[index] != MemberMarks::default(),
        });
        seal == SealStep::Seal && self.seal(world, index, draft)
    }

    pub fn seal(&self, world: &mut ModelWorld, index: usize, draft: u8) -> bool {
        let has_data = world.placed_cluster(index).is_some();
        let node = &mut world.nodes[index];
        node.bare |= std::mem::take(&mut node.new_disk);
        node.sealed = Some(draft);
        node.ledger = JournalSummary { no_old_data: !has_data, ..JournalSummary::default() };
        node.seals += 1;
        true
    }

    fn slot(&self, draft: u8) -> ActiveSlot {
        ActiveSlot { number: 0, restore_id: self.setting.order.restore_id.clone(), order_digest: digest(draft) }
    }
}
