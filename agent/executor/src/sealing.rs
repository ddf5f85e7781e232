//! A node joins a restore: reads the newest slot that counts and seals its order, or says why not.

use std::path::Path;
use std::sync::Arc;

use lifeboat_crds::NodeName;
use lifeboat_crds::mac::RestoreKey;
use lifeboat_crds::order::{EtcdClusterId, Order, RestoreId};
use lifeboat_crds::signing::KnownKeys;
use lifeboat_master::data_volume::error::DataVolumeError;
use lifeboat_protocol::observed::MemberMarks;
use lifeboat_protocol::start::{ObservedSeal, SealRefusal, SealStep, SlotState, decide_seal};
use lifeboat_storage::ObjectStore;

use crate::directory::{RestoreDirectory, RestoreDirectoryError, find_restores, lock_for_sealing, seal_order};
use crate::slots::{KnownRestoreKeys, ProvenSlot, SlotError, SlotReader};

/// What a node knows of its own data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeData {
    pub node: NodeName,
    /// Cluster id in the data in place; `None` where there is none that etcd could run.
    pub placed_cluster: Option<EtcdClusterId>,
    /// Peer URLs of the members that this node knows of; empty where neither its etcd nor its data says.
    pub peers: Vec<String>,
    /// A member is being re-initialised here, or waits to be.
    pub rejoins: bool,
}

/// What came of looking for an order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SealOutcome {
    /// This node takes part from now on.
    Sealed(RestoreId, RestoreDirectory),
    /// No restore is under way, as far as this node can tell.
    Nothing,
    /// One is, and its key is not known here: it wants the join code.
    WantsJoinCode(RestoreId),
    /// One is, and this node does not take part.
    Ignored(RestoreId, SealRefusal),
}

/// Why it is not known.
#[derive(Debug, thiserror::Error)]
pub enum SealError {
    #[error(transparent)]
    Slots(#[from] SlotError),
    #[error(transparent)]
    Directory(#[from] RestoreDirectoryError),
    #[error(transparent)]
    Volume(#[from] DataVolumeError),
}

/// An order that counts, before this node takes part in it.
#[derive(Debug)]
pub struct JoinableOrder {
    proven: ProvenSlot,
    key: RestoreKey,
}

impl JoinableOrder {
    pub const fn order(&self) -> &Order {
        &self.proven.received.order
    }
}

/// What came of looking for an order.
#[derive(Debug)]
pub enum OrderLookup {
    Order(Box<JoinableOrder>),
    /// No restore is under way, as far as this node can tell.
    Nothing,
    /// One is, and its key is not known here: it wants the join code.
    WantsJoinCode(RestoreId),
}

/// Looks for the order that counts. Seals nothing.
pub async fn find_newest(
    (store, place): (&Arc<dyn ObjectStore>, &str),
    (known, keys): (&KnownKeys, &dyn KnownRestoreKeys),
    node: &NodeName,
) -> Result<OrderLookup, SealError> {
    let reader = SlotReader { store, place, known, keys, node };
    let newest = reader.read().await?.into_iter().rev().find(|slot| slot.state != SlotState::Void);
    let active = newest.filter(|slot| slot.state == SlotState::Active);
    let Some(mut proven) = active.and_then(|slot| slot.proven) else { return Ok(OrderLookup::Nothing) };
    Ok(match proven.key.take() {
        Some(key) => OrderLookup::Order(Box::new(JoinableOrder { proven, key })),
        None => OrderLookup::WantsJoinCode(proven.slot.restore_id),
    })
}

/// Whether something lies there that only a join code could make count: an order that nobody known here signed.
pub async fn has_unproven(
    (store, place): (&Arc<dyn ObjectStore>, &str),
    (known, keys): (&KnownKeys, &dyn KnownRestoreKeys),
    node: &NodeName,
) -> Result<bool, SealError> {
    let slots = SlotReader { store, place, known, keys, node }.read().await?;
    Ok(slots.iter().any(|slot| matches!(slot.state, SlotState::Void | SlotState::Unverifiable)))
}

/// Looks for an order that counts, and seals it where this node is to take part.
///
/// # Errors
/// The store or the disk; nothing was sealed.
pub async fn seal_newest(
    lifeboat: &Path,
    place: (&Arc<dyn ObjectStore>, &str),
    keys: (&KnownKeys, &dyn KnownRestoreKeys),
    volume: &NodeData,
) -> Result<SealOutcome, SealError> {
    match find_newest(place, keys, &volume.node).await? {
        OrderLookup::Order(offer) => seal_offered(lifeboat, &offer, volume),
        OrderLookup::Nothing => Ok(SealOutcome::Nothing),
        OrderLookup::WantsJoinCode(id) => Ok(SealOutcome::WantsJoinCode(id)),
    }
}

/// Seals an order where this node is to take part.
///
/// # Errors
/// The disk; nothing was sealed.
pub fn seal_offered(lifeboat: &Path, offer: &JoinableOrder, volume: &NodeData) -> Result<SealOutcome, SealError> {
    let NodeData { node, placed_cluster, peers, rejoins } = volume;
    let JoinableOrder { proven, key } = offer;
    let id = proven.slot.restore_id.clone();
    let _turn = lock_for_sealing(lifeboat)?;
    let here = find_restores(lifeboat)?;
    let known_ids: Vec<RestoreId> = here.iter().map(|(id, _)| id.clone()).collect();
    let mut is_busy = false;
    for (_, directory) in &here {
        is_busy |= directory.summary()?.is_none_or(|summary| summary.ended.is_none());
    }
    let order = &proven.received.order;
    let seat = order.members.iter().position(|member| member.node_name == *node);
    let own = seat.and_then(|seat| proven.marks.get(seat));
    let seen = ObservedSeal {
        slot: &proven.slot,
        order: Some((order, &proven.received.digest)),
        node,
        known: &known_ids,
        is_busy,
        rejoins: *rejoins,
        placed_cluster: *placed_cluster,
        peers,
        decision: proven.decision,
        has_marks: own.is_some_and(|marks| *marks != MemberMarks::default()),
    };
    match decide_seal(&seen) {
        SealStep::Seal => {
            let sealed = seal_order(lifeboat, &proven.received, &proven.bytes, key, placed_cluster.is_some())?;
            Ok(SealOutcome::Sealed(id, sealed))
        }
        SealStep::Ignore(reason) => Ok(SealOutcome::Ignored(id, reason)),
    }
}
