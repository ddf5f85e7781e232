//! The author of an order: draws it once, keeps it on this disk, publishes it, and takes the slot that makes it count.
//!
//! Killed anywhere and run again, it goes on with the same draft: a second draft under the same id would be a second
//! order, and the key of the first would be gone.

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use lifeboat_crds::NodeName;
use lifeboat_crds::document::Envelope;
use lifeboat_crds::mac::{MacError, RestoreKey};
use lifeboat_crds::mark::{Reason, RestoreVerdict, order_key, slot_key};
use lifeboat_crds::order::{ActiveSlot, Order, OrderDigest, ReceivedOrder, RestoreId};
use lifeboat_crds::signing::{KnownKeys, SigningKey};
use lifeboat_protocol::start::{
    ObservedStart, PlanApproval, SlotState, StartRefusal, StartStep, StoredOrderState, decide_start,
};
use lifeboat_storage::{ErrorClass, ObjectKey, ObjectStore, PutMode, StoreError};
use serde_json::Value;

use crate::coordination::{CoordinationError, CoordinationStore, LARGEST_ORDER};
use crate::directory::{OrderDraft, RestoreDirectoryError, find_restores, keep_draft, read_draft};
use crate::slots::{FoundSlot, KnownRestoreKeys, ProvenSlot, SlotError, SlotReader};

/// Two authors at once need a round or two; more means that the store does not keep its promises.
const ROUNDS: usize = 8;

/// An order that counts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StartedRestore {
    pub restore_id: RestoreId,
    /// The order in the slot. Another author's, where it was first.
    pub digest: OrderDigest,
    pub slot: u64,
    /// The key of the draft that was published, which may be that of an earlier try.
    pub key: RestoreKey,
}

/// Why no order of this author counts.
#[derive(Debug, thiserror::Error)]
pub enum RestoreStartError {
    /// It is not to be.
    #[error(transparent)]
    Refused(#[from] StartRefusal),
    #[error(transparent)]
    Slots(#[from] SlotError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Directory(#[from] RestoreDirectoryError),
    /// The order cannot be written; has not been seen.
    #[error(transparent)]
    Document(#[from] MacError),
    /// The store does not keep what it was given.
    #[error(
        "the store does not return what was just written to it, so the control-plane nodes cannot use it to coordinate \
         a restore: use another location"
    )]
    Unreliable,
}

/// Publishes an order and takes a slot for it. Safe to repeat: the draft of the first time is used again.
///
/// # Errors
/// Why the order does not count.
pub async fn start_restore(
    lifeboat: &Path,
    store: &Arc<dyn ObjectStore>,
    draft: &OrderDraft,
    author: Option<&SigningKey>,
    (known, keys): (&KnownKeys, &dyn KnownRestoreKeys),
) -> Result<StartedRestore, RestoreStartError> {
    let (draft, bytes) = settle_draft(lifeboat, draft, author)?;
    let own = ReceivedOrder::read(&bytes, known).map_err(MacError::from)?;
    let OrderDraft { order, key } = &draft;
    let trust = KeysWithDraft { keys, key, digest: &own.digest };
    let place = order.coordination.as_str();
    let reader = SlotReader { store, place, known, keys: &trust, node: &order.author };
    let approved = approval(order);
    let here: Vec<RestoreId> =
        find_restores(lifeboat).map_err(RestoreDirectoryError::from)?.into_iter().map(|(id, _)| id).collect();
    for _ in 0..ROUNDS {
        let slots = reader.read().await?;
        let found = reader.get(&order_key(place, &order.restore_id), LARGEST_ORDER).await?;
        let there = found.map(|bytes| ReceivedOrder::read(&bytes, known).ok());
        let there_approved = there.as_ref().and_then(Option::as_ref).map(|received| approval(&received.order));
        let seen = ObservedStart {
            id: &order.restore_id,
            approved: &approved,
            order: match (&there, &there_approved) {
                (None, _) => StoredOrderState::None,
                (Some(Some(received)), Some(approved))
                    if received.is_authored(Some(&received.digest).filter(|digest| trust.believes(digest))) =>
                {
                    StoredOrderState::Authentic { digest: &received.digest, approved }
                }
                (Some(_), _) => StoredOrderState::Forged,
            },
            slots: &slots.iter().map(|slot| slot.without(&gone(slot, order, &here))).collect::<Vec<_>>(),
            already_ran: here.contains(&order.restore_id) || has_run(&slots, order),
        };
        match decide_start(&seen) {
            StartStep::CreateOrder => create(store, &order_key(place, &order.restore_id), bytes.clone()).await?,
            StartStep::CreateSlot(slot) => {
                let document = slot.publish(author).map_err(MacError::from)?;
                let bytes = document.to_bytes().map_err(MacError::from)?;
                create(store, &slot_key(place, slot.number), bytes.into()).await?;
            }
            StartStep::RollBack(number) => {
                let deserted = slots.iter().find(|slot| slot.number == number).and_then(|slot| slot.proven.as_ref());
                roll_back(store, deserted.ok_or(RestoreStartError::Unreliable)?, order).await?;
            }
            StartStep::Follow => return following(&slots, &order.restore_id, key),
            StartStep::Refuse(refusal) => return Err(refusal.into()),
        }
    }
    Err(RestoreStartError::Unreliable)
}

/// Nodes that will never end what this slot names: those that the new order calls lost, and its author where the
/// journal is gone with the disk.
fn gone(slot: &FoundSlot, order: &Order, here: &[RestoreId]) -> Vec<NodeName> {
    let has_begun = slot.proven.as_ref().is_some_and(|proven| proven.has_begun(&order.author));
    let is_wiped = has_begun && !here.contains(&slot.restore_id);
    let lost = order.lost.iter().map(|member| member.node_name.clone());
    lost.chain(is_wiped.then(|| order.author.clone())).collect()
}

/// Decides an order whose members are all gone, in the name of one of them.
async fn roll_back(store: &Arc<dyn ObjectStore>, deserted: &ProvenSlot, next: &Order) -> Result<(), RestoreStartError> {
    let ReceivedOrder { order, digest, .. } = &deserted.received;
    let (Some(key), Some(member)) = (&deserted.key, order.members.first()) else {
        return Err(RestoreStartError::Unreliable);
    };
    let board =
        CoordinationStore::new(Arc::clone(store), (order.clone(), digest.clone()), key.clone(), &member.node_name);
    let message = format!("restore {} declared all members of this restore as permanently lost", next.restore_id);
    let written = board.propose(RestoreVerdict::Rollback, Reason::Cancelled, message).await;
    Ok(written.map_err(SlotError::from)?)
}

/// Creates an object; one that is there already is read in the next round.
async fn create(store: &Arc<dyn ObjectStore>, key: &str, bytes: Bytes) -> Result<(), RestoreStartError> {
    let key = ObjectKey::parse(key).map_err(|_| SlotError::from(CoordinationError::Name(key.to_owned())))?;
    match store.put(&key, bytes, PutMode::CreateNew).await {
        Err(error) if error.class() != ErrorClass::Conflict => Err(error.into()),
        Ok(_) | Err(_) => Ok(()),
    }
}

fn following(slots: &[FoundSlot], id: &RestoreId, key: &RestoreKey) -> Result<StartedRestore, RestoreStartError> {
    let newest = slots.iter().rev().find(|slot| slot.state == SlotState::Active);
    let proven = newest.and_then(|slot| Some((slot.number, slot.proven.as_ref()?)));
    let ActiveSlot { number: _, restore_id, order_digest } = proven
        .map(|(_, proven)| &proven.slot)
        .filter(|slot| slot.restore_id == *id)
        .ok_or(RestoreStartError::Unreliable)?;
    let slot = proven.map_or(0, |(number, _)| number);
    Ok(StartedRestore { restore_id: restore_id.clone(), digest: order_digest.clone(), slot, key: key.clone() })
}

/// Whether the request was ordered before, under whatever id: its attempt names it.
fn has_run(slots: &[FoundSlot], order: &Order) -> bool {
    let is_same = |other: &Order| {
        let (one, two) = (&order.request, &other.request);
        (&one.namespace, &one.name, one.attempt) == (&two.namespace, &two.name, two.attempt)
    };
    let over = slots.iter().filter(|slot| slot.state == SlotState::Over);
    over.filter_map(|slot| slot.proven.as_ref()).any(|proven| is_same(&proven.received.order))
}

fn approval(order: &Order) -> PlanApproval {
    PlanApproval { nonce: order.request.nonce.clone(), code: order.request.approval_code.clone() }
}

/// The draft that lies here already, of the same approval, or this one, kept before anybody can see it.
fn settle_draft(
    lifeboat: &Path,
    draft: &OrderDraft,
    author: Option<&SigningKey>,
) -> Result<(OrderDraft, Bytes), RestoreStartError> {
    if let Some((kept, bytes)) = read_draft(lifeboat, &draft.order.restore_id)?
        && approval(&kept.order) == approval(&draft.order)
    {
        let (old, new) = (&kept.order, &draft.order);
        // The approval covers neither: by the one masters would take the order for another cluster's and leave its slot
        // taken for ever, by the other etcd would listen for API servers that must not see it yet.
        if old.old_cluster_id != new.old_cluster_id || (old.loopback_api_servers && !new.loopback_api_servers) {
            return Err(StartRefusal::AlreadyRan.into());
        }
        return Ok((kept, bytes));
    }
    let document: Envelope<Value> = draft.order.publish(author, &draft.key)?;
    let bytes = Bytes::from(document.to_bytes().map_err(MacError::from)?);
    keep_draft(lifeboat, draft, &bytes)?;
    Ok((draft.clone(), bytes))
}

/// What the author knows besides: its own order.
struct KeysWithDraft<'a> {
    keys: &'a dyn KnownRestoreKeys,
    key: &'a RestoreKey,
    digest: &'a OrderDigest,
}

impl KnownRestoreKeys for KeysWithDraft<'_> {
    fn key_of(&self, order: &Order, digest: &OrderDigest) -> Option<RestoreKey> {
        if digest == self.digest { Some(self.key.clone()) } else { self.keys.key_of(order, digest) }
    }

    fn earlier_keys_of(&self, order: &Order) -> Vec<RestoreKey> {
        self.keys.earlier_keys_of(order)
    }

    fn believes(&self, digest: &OrderDigest) -> bool {
        digest == self.digest || self.keys.believes(digest)
    }
}
