//! Every order in the store, as the guard of a master reads them that takes no part: what was ordered, and what was
//! decided. Reads the store only, and what was decided but once.

use std::collections::BTreeMap;
use std::sync::Arc;

use lifeboat_crds::NodeName;
use lifeboat_crds::document::Envelope;
use lifeboat_crds::mac::open_decision;
use lifeboat_crds::mark::{RestoreVerdict, decision_key};
use lifeboat_crds::order::Order;
use lifeboat_crds::signing::KnownKeys;
use lifeboat_storage::ObjectStore;
use serde_json::Value;

use crate::slots::{KnownRestoreKeys, OrderAuthorship, SlotError, SlotReader, SlotWithOrder};

/// A decision has a few hundred bytes.
const LARGEST_DECISION: usize = 64 << 10;

/// An order that has, or had, a slot.
#[derive(Clone, Debug, PartialEq)]
pub struct PublishedOrder {
    pub order: Order,
    /// What this host can prove of it.
    pub proof: OrderProof,
}

/// What a host can prove of an order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OrderProof {
    /// It is authentic, and so is its decision, where there is one.
    Authentic(Option<RestoreVerdict>),
    /// Its author or its key is not known here: it may be authentic all the same.
    Unknown,
}

/// The orders of one store, read again and again.
#[derive(Debug, Default)]
pub struct PublishedOrders {
    /// By slot; what is decided stays so.
    decided: BTreeMap<u64, PublishedOrder>,
}

impl PublishedOrders {
    /// Reads the newest orders that ever had a slot. Forged ones are none.
    ///
    /// # Errors
    /// Something could not be read. Then nothing is known.
    pub async fn read(
        &mut self,
        (store, place): (&Arc<dyn ObjectStore>, &str),
        (known, keys): (&KnownKeys, &dyn KnownRestoreKeys),
        node: &NodeName,
    ) -> Result<Vec<PublishedOrder>, SlotError> {
        let reader = SlotReader { store, place, known, keys, node };
        let numbers = reader.numbers().await?;
        self.decided.retain(|number, _| numbers.contains(number));
        let mut found = Vec::new();
        for number in numbers {
            if let Some(decided) = self.decided.get(&number) {
                found.push(decided.clone());
                continue;
            }
            let Some(ordered) = reader.receive(number).await? else { continue };
            let Some(order) = read_order(&reader, number, &ordered).await? else { continue };
            if matches!(order.proof, OrderProof::Authentic(Some(_))) {
                self.decided.insert(number, order.clone());
            }
            found.push(order);
        }
        Ok(found)
    }
}

async fn read_order(
    reader: &SlotReader<'_>,
    number: u64,
    ordered: &SlotWithOrder,
) -> Result<Option<PublishedOrder>, SlotError> {
    let SlotWithOrder { slot, received, .. } = ordered;
    let order = &received.order;
    let fits = slot.number == number && slot.restore_id == order.restore_id && slot.order_digest == received.digest;
    // One that was copied here from elsewhere is of another cluster.
    if !fits || order.coordination != reader.place {
        return Ok(None);
    }
    let proof = match reader.authorship(ordered) {
        OrderAuthorship::Forged => return Ok(None),
        OrderAuthorship::UnknownKey | OrderAuthorship::Unsigned => OrderProof::Unknown,
        OrderAuthorship::Proven => {
            let key = reader.keys.key_of(order, &received.digest).filter(|key| received.check_key(key).is_ok());
            match key {
                None => OrderProof::Unknown,
                Some(key) => {
                    let name = decision_key(reader.place, &order.restore_id);
                    let bytes = reader.get(&name, LARGEST_DECISION).await?;
                    let decision = bytes.and_then(|bytes| {
                        let envelope = Envelope::<Value>::from_bytes(&bytes).ok()?;
                        open_decision(&key, order, &received.digest, envelope).ok()
                    });
                    OrderProof::Authentic(decision.map(|decision| decision.verdict))
                }
            }
        }
    };
    Ok(Some(PublishedOrder { order: order.clone(), proof }))
}
