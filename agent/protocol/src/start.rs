//! The beginning: who may write an order, and which order a node seals. Pure.
//!
//! Two may start at the same moment, on two masters or from two objects. An order is created only where none is; the
//! slot after the highest that counts is created only where none is; and everybody, its author too, seals what the slot
//! reads back as. A slot counts only if it is authentic and the order that it names is: what somebody else left there
//! stands in nobody's way.

use lifeboat_crds::NodeName;
use lifeboat_crds::mark::RestoreVerdict;
use lifeboat_crds::order::{ActiveSlot, EtcdClusterId, Order, OrderDigest, RestoreId};

use crate::member_index::MOST_MEMBERS;
use crate::observed::DecisionInStore;

// The names of release 0.1.0.
#[doc(hidden)]
pub use self::{
    ObservedSeal as SealSeen, ObservedSlot as SlotSeen, ObservedStart as StartSeen, PlanApproval as Approved,
    SealRefusal as Ignored, SealStep as Seal, StartRefusal as Refusal, StartStep as Start,
    StoredOrderState as OrderThere, StoredProgress as Progress,
};

/// What was approved: an order made from another approval is another order, also under the same id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlanApproval {
    pub nonce: String,
    pub code: String,
}

#[derive(Clone, Copy, Debug)]
pub struct ObservedStart<'a> {
    pub id: &'a RestoreId,
    pub approved: &'a PlanApproval,
    pub order: StoredOrderState<'a>,
    pub slots: &'a [ObservedSlot<'a>],
    /// This request, by namespace, name and attempt, has an outcome, or a journal on this node.
    pub already_ran: bool,
}

/// `restores/<id>/order.json` before it is slotted.
#[derive(Clone, Copy, Debug)]
pub enum StoredOrderState<'a> {
    None,
    /// Something lies there that nobody of this installation wrote.
    Forged,
    Authentic {
        digest: &'a OrderDigest,
        approved: &'a PlanApproval,
    },
}

#[derive(Clone, Copy, Debug)]
pub struct ObservedSlot<'a> {
    pub number: u64,
    pub restore_id: &'a RestoreId,
    pub state: SlotState,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SlotState {
    Active,
    /// It is not decided, and everybody who has not ended is gone for good.
    Deserted,
    /// Every member of its order has ended.
    Over,
    /// Nobody of this installation wrote it, or there is no authentic order that it names: it counts for nothing.
    Void,
    /// Its author's key is not known here, so nothing can be said of it.
    Unverifiable,
}

#[derive(Clone, Copy, Debug)]
pub enum SlotProof<'a> {
    /// It is forged or unsigned, or its order is missing, forged, or not the one that it names.
    None,
    /// Slot or order are signed by a key that is not known here.
    UnknownKey,
    Authentic {
        slot: &'a ActiveSlot,
        order: (&'a Order, &'a OrderDigest),
    },
}

#[derive(Clone, Copy, Debug)]
pub struct StoredProgress<'a> {
    /// Nodes with an authentic mark of any step.
    pub begun: &'a [NodeName],
    /// Nodes with an authentic mark Ended.
    pub ended: &'a [NodeName],
    pub decision: Option<RestoreVerdict>,
}

pub fn slot_state(number: u64, proof: SlotProof<'_>, progress: StoredProgress<'_>) -> SlotState {
    match proof {
        SlotProof::None => SlotState::Void,
        SlotProof::UnknownKey => SlotState::Unverifiable,
        SlotProof::Authentic { slot, order: (order, digest) } => {
            let fits = slot.number == number && slot.restore_id == order.restore_id && slot.order_digest == *digest;
            match (fits, slot_is_over(order, progress)) {
                (false, _) => SlotState::Void,
                (true, true) => SlotState::Over,
                (true, false) => SlotState::Active,
            }
        }
    }
}

/// Whether every member of an order has ended; lost ones never do.
pub fn slot_is_over(order: &Order, progress: StoredProgress<'_>) -> bool {
    all_done(order, progress, &[])
}

/// A member that had not begun when the others rolled back never will: it seals nothing that is decided.
fn all_done(order: &Order, progress: StoredProgress<'_>, gone: &[NodeName]) -> bool {
    let StoredProgress { begun, ended, decision } = progress;
    let rolled_back = decision == Some(RestoreVerdict::Rollback);
    let is_done =
        |node: &NodeName| ended.contains(node) || (rolled_back && !begun.contains(node)) || gone.contains(node);
    order.members.iter().all(|member| is_done(&member.node_name))
}

/// What an active slot is to the author of the next order, who knows of masters that are gone for good: without that,
/// one that dies in the middle of a restore would keep every later one away.
///
/// If it comes back all the same, it ends what it began by the decision that lies there, alone and without a quorum,
/// and the guard goes by the later order that calls it lost.
pub fn slot_without(order: &Order, progress: StoredProgress<'_>, gone: &[NodeName]) -> SlotState {
    match (all_done(order, progress, gone), progress.decision) {
        (false, _) => SlotState::Active,
        (true, None) if progress.ended.is_empty() => SlotState::Deserted,
        (true, Some(_) | None) => SlotState::Over,
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StartStep {
    /// Create `order.json` from the draft, only where none is.
    CreateOrder,
    /// Create this slot, only where none is.
    CreateSlot(ActiveSlot),
    /// Write a Rollback for the order in this slot, which nobody is left to decide: a member of it that comes back must
    /// not find it open.
    RollBack(u64),
    /// The slot is there: seal by it, as every other node.
    Follow,
    Refuse(StartRefusal),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StartRefusal {
    #[error("this restore has already run; to run the same request again, increase spec.attempt")]
    AlreadyRan,
    #[error(
        "another restore is in progress: wait until it has finished on every control-plane node, or cancel it. If one \
         of its nodes is permanently lost, declare that node as lost in the new restore"
    )]
    AnotherActive,
    #[error(
        "the newest restore in the location was signed with a key that this node does not know: add the signer's \
         public key, or wait until that restore has finished"
    )]
    UnknownAuthor,
    #[error(
        "the location contains a restore request from an earlier approval, which never ran: increase spec.attempt and \
         approve the new plan"
    )]
    StaleOrder,
    #[error(
        "the location already contains an order.json for this restore, and this Lifeboat installation did not write \
         it: find out who wrote it, then increase spec.attempt and approve the new plan"
    )]
    ForgedOrder,
    #[error(
        "the location has no free slot (a numbered object under restores/active/ that marks a restore as active): \
         delete the slots that this Lifeboat installation did not write"
    )]
    NoSlot,
}

pub fn decide_start(seen: &ObservedStart<'_>) -> StartStep {
    let ObservedStart { id, approved, order, slots, already_ran } = *seen;
    if already_ran {
        return StartStep::Refuse(StartRefusal::AlreadyRan);
    }
    let newest = slots.iter().filter(|slot| slot.state != SlotState::Void).max_by_key(|slot| slot.number);
    match newest.map(|slot| (slot.state, slot.restore_id == id)) {
        Some((SlotState::Active, true)) => return StartStep::Follow,
        Some((SlotState::Active, false)) => return StartStep::Refuse(StartRefusal::AnotherActive),
        Some((SlotState::Deserted, false)) => return StartStep::RollBack(newest.map_or(0, |slot| slot.number)),
        Some((SlotState::Unverifiable, _)) => return StartStep::Refuse(StartRefusal::UnknownAuthor),
        Some((SlotState::Over | SlotState::Deserted, true)) => return StartStep::Refuse(StartRefusal::AlreadyRan),
        Some((SlotState::Over, false) | (SlotState::Void, _)) | None => {}
    }
    match order {
        StoredOrderState::None => StartStep::CreateOrder,
        StoredOrderState::Forged => StartStep::Refuse(StartRefusal::ForgedOrder),
        StoredOrderState::Authentic { digest: _, approved: found } if found != approved => {
            StartStep::Refuse(StartRefusal::StaleOrder)
        }
        StoredOrderState::Authentic { digest, approved: _ } => match free_slot(newest.map(|slot| slot.number), slots) {
            Some(number) => {
                let (restore_id, order_digest) = (id.clone(), digest.clone());
                StartStep::CreateSlot(ActiveSlot { number, restore_id, order_digest })
            }
            None => StartStep::Refuse(StartRefusal::NoSlot),
        },
    }
}

/// The lowest number above the newest slot that counts, and that nothing lies at.
fn free_slot(newest: Option<u64>, slots: &[ObservedSlot<'_>]) -> Option<u64> {
    let first = newest.map_or(Some(0), |number| number.checked_add(1))?;
    (first..=u64::MAX).find(|number| slots.iter().all(|slot| slot.number != *number))
}

#[derive(Clone, Copy, Debug)]
pub struct ObservedSeal<'a> {
    pub slot: &'a ActiveSlot,
    pub order: Option<(&'a Order, &'a OrderDigest)>,
    pub node: &'a NodeName,
    /// Restores that this node has a journal of.
    pub known: &'a [RestoreId],
    /// One of those has not ended, or its journal cannot be read.
    pub is_busy: bool,
    /// A member is being re-initialised on this node, or waits to be.
    pub rejoins: bool,
    /// Cluster id in the data in place; `None` for a master without data that etcd could run, which takes part all the
    /// same.
    pub placed_cluster: Option<EtcdClusterId>,
    /// Peer URLs of the members that this node knows of, from its etcd or its data; empty where neither says.
    pub peers: &'a [String],
    pub decision: DecisionInStore,
    /// Marks of this node under that order lie in the store.
    pub has_marks: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SealStep {
    /// Write the order beside a new journal, byte for byte as it was read, and the first record.
    Seal,
    Ignore(SealRefusal),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SealRefusal {
    #[error("this restore has already run on this node")]
    Known,
    #[error(
        "the restore request in the location is missing or forged, or is not the one that was registered for the \
         active restore"
    )]
    NotTheOrder,
    #[error("this node is not one of the members in the restore request")]
    NoPart,
    #[error("the restore request has more than nine members, which is not supported")]
    TooMany,
    #[error("the restore request differs from the plan that was approved")]
    NotApproved,
    #[error(
        "the nodes declared as lost form a quorum of the old cluster, and --acknowledge-lost-quorum was not specified"
    )]
    LostQuorum,
    #[error(
        "the restore request omits a member of this cluster: every member must either take part or be declared as lost"
    )]
    LeavesOut,
    #[error("the restore was committed or rolled back before this node joined it")]
    Decided,
    #[error("this node joined the restore earlier, but has since lost its restore journal, so it cannot join again")]
    HasMarks,
    #[error("another restore is still in progress on this node")]
    Busy,
    #[error("this node's etcd member is being repaired")]
    Rejoins,
    #[error("this node's etcd data does not belong to the cluster that is being restored")]
    OtherCluster,
}

/// Whether a node seals the order of the newest slot. Each question is one that a safe restore needs answered yes.
pub fn decide_seal(seen: &ObservedSeal<'_>) -> SealStep {
    let ObservedSeal { slot, order, node, known, is_busy, rejoins, placed_cluster, peers, decision, has_marks } = *seen;
    if known.contains(&slot.restore_id) {
        return SealStep::Ignore(SealRefusal::Known);
    }
    let Some((order, _)) = order.filter(|(_, digest)| **digest == slot.order_digest) else {
        return SealStep::Ignore(SealRefusal::NotTheOrder);
    };
    let takes_part = order.members.iter().any(|member| member.node_name == *node);
    let named = |peer: &String| order.members.iter().chain(&order.lost).any(|member| member.peer_url == *peer);
    let reasons = [
        (!takes_part, SealRefusal::NoPart),
        (order.members.len() > MOST_MEMBERS, SealRefusal::TooMany),
        (!order.is_as_approved(), SealRefusal::NotApproved),
        (order.loses_quorum() && !order.lost_quorum_acknowledged, SealRefusal::LostQuorum),
        (!peers.iter().all(named), SealRefusal::LeavesOut),
        (decision != DecisionInStore::Absent, SealRefusal::Decided),
        (has_marks, SealRefusal::HasMarks),
        (is_busy, SealRefusal::Busy),
        (rejoins, SealRefusal::Rejoins),
        (placed_cluster.is_some_and(|cluster| cluster != order.old_cluster_id), SealRefusal::OtherCluster),
    ];
    reasons.into_iter().find_map(|(holds, reason)| holds.then_some(SealStep::Ignore(reason))).unwrap_or(SealStep::Seal)
}

#[cfg(test)]
#[path = "start_tests.rs"]
mod tests;
