//! What the sealed order says, as far as this node needs it to decide. Pure; computed once, from the order alone.

use std::time::Duration;

use lifeboat_crds::NodeName;
use lifeboat_crds::order::{EtcdClusterId, Order, OrderDigest, OrderedSafety, RestoreId};
use lifeboat_crds::restore::RestartKubelets;

use crate::member_index::{MOST_MEMBERS, MemberIndex};

// The names of release 0.1.0.
#[doc(hidden)]
pub use self::{OrderTerms as Terms, OrderTermsError as TermsError};

/// Longest time from Quiesce until all members are Prepared: everything is on every disk by then, so whoever is not
/// there soon is not coming (docs/restore-protocol.md).
pub const PREPARE_DEADLINE: Duration = Duration::from_secs(120);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OrderTerms {
    pub restore_id: RestoreId,
    pub order_digest: OrderDigest,
    pub seat: MemberIndex,
    pub members: usize,
    pub old_cluster_id: EtcdClusterId,
    pub bump_to: i64,
    /// What is said of the safety backup, to the node that takes it; `None` for the others.
    pub safety: Option<OrderedSafety>,
    pub hold_before_release: bool,
    /// Every API server uses the etcd of its own node only.
    pub loopback_api_servers: bool,
    pub restart_kubelet: bool,
    /// Longest time until all members are stopped, from sealing.
    pub stage: Duration,
    /// Longest time from stopping until all are Prepared.
    pub prepare: Duration,
    /// Longest time without API, from stopping, before a Rollback is asked for.
    pub outage: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OrderTermsError {
    #[error("this node is not one of the members in the restore request")]
    NoPart,
    #[error("the restore request has more than nine members, which is not supported")]
    TooMany,
}

impl OrderTerms {
    pub fn of(order: &Order, digest: &OrderDigest, node: &NodeName) -> Result<Self, OrderTermsError> {
        if order.members.len() > MOST_MEMBERS {
            return Err(OrderTermsError::TooMany);
        }
        let seat_of = |name: &NodeName| order.members.iter().position(|member| member.node_name == *name);
        let seat = seat_of(node).ok_or(OrderTermsError::NoPart)?;
        // An author that is no member itself leaves the safety backup to the first.
        let takes_safety = seat_of(&order.author).unwrap_or(0) == seat;
        let seconds = |seconds: i64| Duration::from_secs(u64::try_from(seconds).unwrap_or(0));
        Ok(Self {
            restore_id: order.restore_id.clone(),
            order_digest: digest.clone(),
            seat: MemberIndex(u8::try_from(seat).map_err(|_| OrderTermsError::TooMany)?),
            members: order.members.len(),
            old_cluster_id: order.old_cluster_id,
            bump_to: order.bump_to,
            safety: takes_safety.then_some(order.safety),
            hold_before_release: order.hold_before_release,
            loopback_api_servers: order.loopback_api_servers,
            restart_kubelet: match order.restart_kubelets {
                RestartKubelets::ControlPlane | RestartKubelets::All => true,
                RestartKubelets::None => false,
            },
            stage: seconds(order.timeouts.stage_seconds),
            prepare: PREPARE_DEADLINE,
            outage: seconds(order.timeouts.outage_seconds),
        })
    }
}
