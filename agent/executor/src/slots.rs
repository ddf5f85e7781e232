//! The slots in the bucket, read and proven: which order counts, and how far it is. Reads the store only.

use std::sync::Arc;

use bytes::Bytes;
use lifeboat_crds::NodeName;
use lifeboat_crds::mac::RestoreKey;
use lifeboat_crds::mark::{RestoreVerdict, order_key, slot_of_key, slots_prefix};
use lifeboat_crds::order::{ActiveSlot, Order, OrderDigest, ReceivedOrder, RestoreId};
use lifeboat_crds::signing::{KnownKeys, SignatureState};
use lifeboat_protocol::observed::{DecisionInStore, MemberMarks};
use lifeboat_protocol::start::{ObservedSlot, SlotProof, SlotState, StoredProgress, slot_state, slot_without};
use lifeboat_storage::{ErrorClass, ObjectKey, ObjectStore, StoreError};

use crate::coordination::{CoordinationError, CoordinationStore, LARGEST_ORDER};

/// A slot has a few hundred bytes.
const LARGEST_SLOT: usize = 64 << 10;
/// Restores that one cluster ever had; more is not a list of ours.
const MOST_SLOTS: usize = 10_000;
/// The newest of them that are read.
const READ_SLOTS: usize = 64;

/// Why the slots are not known.
#[derive(Debug, thiserror::Error)]
pub enum SlotError {
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The board of a slot's order could not be read.
    #[error(transparent)]
    Board(#[from] CoordinationError),
}

/// Keys of restores that this node has, and whose orders it believes without a signature.
pub trait KnownRestoreKeys: Send + Sync {
    /// The key of this order: from its directory here, from what was sealed to this host in it, or from a join code.
    fn key_of(&self, order: &Order, digest: &OrderDigest) -> Option<RestoreKey>;

    /// The keys that this order would have under the installation's earlier keys. They only show that a restore has
    /// ended: a key that was replaced must not make this node take part in one.
    fn earlier_keys_of(&self, _order: &Order) -> Vec<RestoreKey> {
        Vec::new()
    }

    /// Whether the order with this digest is believed whoever signed it: a human entered it with a join code, or it was
    /// sealed here.
    fn believes(&self, digest: &OrderDigest) -> bool;
}

/// What a slot in the bucket is.
#[derive(Debug)]
pub(crate) struct FoundSlot {
    pub number: u64,
    /// The restore that it names, proven or not; where it cannot be read, one that is nobody's.
    pub restore_id: RestoreId,
    pub state: SlotState,
    /// Slot and order, where both are authentic.
    pub proven: Option<ProvenSlot>,
}

/// A slot whose order is authentic.
#[derive(Debug)]
pub(crate) struct ProvenSlot {
    pub slot: ActiveSlot,
    pub received: ReceivedOrder,
    /// The order byte for byte.
    pub bytes: Bytes,
    /// Its key, where this node has it.
    pub key: Option<RestoreKey>,
    /// What lies on its board; nothing without the key.
    pub marks: Vec<MemberMarks>,
    pub decision: DecisionInStore,
}

impl FoundSlot {
    /// As the author of the next order sees it, who knows these nodes to be gone for good.
    pub(crate) fn without(&self, gone: &[NodeName]) -> ObservedSlot<'_> {
        let state = match (&self.proven, self.state) {
            // Without the key nothing is known of how far it is.
            (Some(proven), SlotState::Active) if proven.key.is_some() => {
                slot_without(&proven.received.order, proven.standing().progress(), gone)
            }
            (Some(_) | None, state) => state,
        };
        ObservedSlot { number: self.number, restore_id: &self.restore_id, state }
    }
}

impl ProvenSlot {
    fn standing(&self) -> OrderProgress {
        OrderProgress::of(&self.received.order, &self.marks, self.decision)
    }

    /// Whether a node has shown anything under this order.
    pub(crate) fn has_begun(&self, node: &NodeName) -> bool {
        self.standing().begun.contains(node)
    }
}

/// How far an order is, by node.
struct OrderProgress {
    begun: Vec<NodeName>,
    ended: Vec<NodeName>,
    decision: Option<RestoreVerdict>,
}

impl OrderProgress {
    fn of(order: &Order, marks: &[MemberMarks], decision: DecisionInStore) -> Self {
        let nodes = |has: fn(&MemberMarks) -> bool| -> Vec<NodeName> {
            let seats = order.members.iter().zip(marks);
            seats.filter(|(_, marks)| has(marks)).map(|(member, _)| member.node_name.clone()).collect()
        };
        let decision = match decision {
            DecisionInStore::Made(verdict) => Some(verdict),
            DecisionInStore::Absent | DecisionInStore::Forged => None,
        };
        let begun = nodes(|marks| *marks != MemberMarks::default());
        Self { begun, ended: nodes(|marks| marks.ended.is_some()), decision }
    }

    fn progress(&self) -> StoredProgress<'_> {
        StoredProgress { begun: &self.begun, ended: &self.ended, decision: self.decision }
    }
}

/// A slot and its order as they were read.
#[derive(Debug)]
pub(crate) struct SlotWithOrder {
    pub slot: ActiveSlot,
    signature: SignatureState,
    pub received: ReceivedOrder,
    pub bytes: Bytes,
}

/// Who wrote a slot and its order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OrderAuthorship {
    /// This installation, or whom a human told of.
    Proven,
    /// Who has a key that is not known here.
    UnknownKey,
    /// A host without a key, or anybody.
    Unsigned,
    /// Not whom they name.
    Forged,
}

/// Where slots are read from, and whom is believed.
#[derive(Clone, Copy)]
pub(crate) struct SlotReader<'a> {
    pub store: &'a Arc<dyn ObjectStore>,
    /// What [`Order::coordination`] says.
    pub place: &'a str,
    pub known: &'a KnownKeys,
    pub keys: &'a dyn KnownRestoreKeys,
    pub node: &'a NodeName,
}

impl SlotReader<'_> {
    /// The newest slots, lowest number first.
    pub(crate) async fn read(&self) -> Result<Vec<FoundSlot>, SlotError> {
        let mut found = Vec::new();
        for number in self.numbers().await? {
            found.push(self.read_one(number).await?);
        }
        Ok(found)
    }

    /// Numbers of the newest slots, lowest first.
    pub(crate) async fn numbers(&self) -> Result<Vec<u64>, SlotError> {
        let prefix = slots_prefix(self.place);
        let listed = self.store.list_all(&prefix, MOST_SLOTS).await?;
        let mut numbers: Vec<u64> =
            listed.iter().filter_map(|object| slot_of_key(self.place, object.key.as_str())).collect();
        numbers.sort_unstable();
        Ok(numbers.split_off(numbers.len().saturating_sub(READ_SLOTS)))
    }

    async fn read_one(&self, number: u64) -> Result<FoundSlot, SlotError> {
        let not_proven = |state, restore_id| Ok(FoundSlot { number, restore_id, state, proven: None });
        let nobodys = RestoreId::new("", "", 0, "");
        let Some(ordered) = self.receive(number).await? else { return not_proven(SlotState::Void, nobodys) };
        match self.authorship(&ordered) {
            OrderAuthorship::Proven => self.prove(number, ordered).await,
            OrderAuthorship::UnknownKey => {
                not_proven(slot_state(number, SlotProof::UnknownKey, NOTHING), ordered.slot.restore_id)
            }
            OrderAuthorship::Unsigned | OrderAuthorship::Forged => not_proven(SlotState::Void, nobodys),
        }
    }

    /// A slot and the order that it names, whoever wrote them; nothing where one of them is missing or is none.
    pub(crate) async fn receive(&self, number: u64) -> Result<Option<SlotWithOrder>, SlotError> {
        let key = lifeboat_crds::mark::slot_key(self.place, number);
        let Some(bytes) = self.get(&key, LARGEST_SLOT).await? else { return Ok(None) };
        let Ok((slot, signature)) = ActiveSlot::read(&bytes, self.known) else { return Ok(None) };
        let Some(bytes) = self.get(&order_key(self.place, &slot.restore_id), LARGEST_ORDER).await? else {
            return Ok(None);
        };
        let received = ReceivedOrder::read(&bytes, self.known).ok();
        Ok(received.map(|received| SlotWithOrder { slot, signature, received, bytes }))
    }

    /// Who wrote a slot and its order.
    pub(crate) fn authorship(&self, ordered: &SlotWithOrder) -> OrderAuthorship {
        let SlotWithOrder { slot, signature, received, bytes: _ } = ordered;
        let believed = Some(&slot.order_digest).filter(|digest| self.keys.believes(digest));
        match (signature, &received.signature) {
            (SignatureState::Valid(_), SignatureState::Valid(_)) => OrderAuthorship::Proven,
            _ if believed.is_some() && received.is_authored(believed) => OrderAuthorship::Proven,
            (SignatureState::Unknown(_), SignatureState::Valid(_) | SignatureState::Unknown(_))
            | (SignatureState::Valid(_), SignatureState::Unknown(_)) => OrderAuthorship::UnknownKey,
            (SignatureState::Unsigned, SignatureState::Unsigned) => OrderAuthorship::Unsigned,
            _ => OrderAuthorship::Forged,
        }
    }

    async fn prove(&self, number: u64, ordered: SlotWithOrder) -> Result<FoundSlot, SlotError> {
        let SlotWithOrder { slot, signature: _, received, bytes } = ordered;
        let ReceivedOrder { order, digest, .. } = &received;
        let key = self.keys.key_of(order, digest).filter(|key| received.check_key(key).is_ok());
        let state_of = |(marks, decision): &(Vec<MemberMarks>, DecisionInStore)| {
            let proof = SlotProof::Authentic { slot: &slot, order: (order, digest) };
            slot_state(number, proof, OrderProgress::of(order, marks, *decision).progress())
        };
        let board = self.read_board(&received, key.as_ref()).await?;
        let mut state = state_of(&board);
        if key.is_none() {
            let earlier = self.keys.earlier_keys_of(order).into_iter().find(|key| received.check_key(key).is_ok());
            state = state_of(&self.read_board(&received, earlier.as_ref()).await?);
        }
        let (marks, decision) = board;
        let restore_id = slot.restore_id.clone();
        Ok(FoundSlot {
            number,
            restore_id,
            state,
            proven: Some(ProvenSlot { slot, received, bytes, key, marks, decision }),
        })
    }

    /// The marks and the decision of an order. Without its key, none can be verified.
    async fn read_board(
        &self,
        received: &ReceivedOrder,
        key: Option<&RestoreKey>,
    ) -> Result<(Vec<MemberMarks>, DecisionInStore), SlotError> {
        let Some(key) = key else { return Ok((Vec::new(), DecisionInStore::Absent)) };
        let order = (received.order.clone(), received.digest.clone());
        let sight = CoordinationStore::new(Arc::clone(self.store), order, key.clone(), self.node).read().await?;
        Ok((sight.marks, sight.decision))
    }

    pub(crate) async fn get(&self, key: &str, largest: usize) -> Result<Option<Bytes>, SlotError> {
        let key = ObjectKey::parse(key).map_err(|_| CoordinationError::Name(key.to_owned()))?;
        match self.store.get_small(&key, largest).await {
            Ok(bytes) => Ok(Some(bytes)),
            Err(error) => match error.class() {
                ErrorClass::Missing => Ok(None),
                ErrorClass::TooLarge => Ok(Some(Bytes::new())),
                _ => Err(error.into()),
            },
        }
    }
}

const NOTHING: StoredProgress<'static> = StoredProgress { begun: &[], ended: &[], decision: None };
