//! The guard: whether etcd and API server of this node may start at all, at boot before the kubelet and every minute
//! after. Pure.
//!
//! It looks at nodes that take no part: sleepers, which wake with the old cluster's data after a Commit, and nodes that
//! an order calls lost. What the executor of a restore under way holds is its own matter ([`may_boot`]).

use std::time::Duration;

use lifeboat_crds::journal::{Journal, JournalError};
use lifeboat_crds::mark::{Outcome, RestoreVerdict};
use lifeboat_crds::order::EtcdClusterId;

use crate::journal_summary::{JournalSummary, ProtocolPhase};

// The names of release 0.1.0.
#[doc(hidden)]
pub use self::{
    BootVerdict as Boot, GuardVerdict as Guard, LocalJournalState as JournalSeen, ObservedGuardState as GuardSeen,
    ObservedOrders as OrdersSeen, OrderSummary as OrderFacts,
};

/// How long the store may be silent before the peers are asked instead.
pub const STORE_PATIENCE: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug)]
pub struct ObservedGuardState<'a> {
    /// Cluster id in the data directory; `None` where there is no data.
    pub own_cluster: Option<EtcdClusterId>,
    /// An empty directory becomes a new cluster of this member alone, without any error: `--initial-cluster` names
    /// nobody else and the state is not `existing`, as on the master that `kubeadm init` made. One that `kubeadm join`
    /// made asks the others first.
    pub begins_cluster: bool,
    /// Orders in the store: all of them, not only the newest.
    pub orders: ObservedOrders<'a>,
    pub peers: &'a [EtcdClusterId],
    /// The newest journal of this node ended by a human's word.
    pub ended_by_hand: bool,
}

#[derive(Clone, Copy, Debug)]
pub enum ObservedOrders<'a> {
    Silent(Duration),
    /// The authentic ones.
    Answers(&'a [OrderSummary]),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OrderSummary {
    pub old_cluster: EtcdClusterId,
    pub names_me_lost: bool,
    pub decision: Option<RestoreVerdict>,
    pub journal: LocalJournalState,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LocalJournalState {
    None,
    /// It is damaged, or of a later version that has not ended.
    Unreadable,
    At(ProtocolPhase),
}

impl LocalJournalState {
    pub fn of(journal: &Result<Journal, JournalError>) -> Self {
        match journal {
            Ok(journal) => Self::At(JournalSummary::from(journal).phase()),
            Err(_) => Self::Unreadable,
        }
    }

    /// Whether this node may hold what a Commit is about: then its executor knows better than the guard.
    const fn takes_part_in_a_commit(self) -> bool {
        match self {
            Self::At(ProtocolPhase::InDoubt | ProtocolPhase::Obeying(_) | ProtocolPhase::Over(Outcome::Committed)) => {
                true
            }
            Self::At(
                ProtocolPhase::Staging
                | ProtocolPhase::Gathering
                | ProtocolPhase::Stopping
                | ProtocolPhase::Exchanging
                | ProtocolPhase::Serving
                | ProtocolPhase::Leaving
                | ProtocolPhase::Over(Outcome::RolledBack),
            )
            | Self::None
            | Self::Unreadable => false,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GuardVerdict {
    Start,
    Hold(HoldReason),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HoldReason {
    /// A restore was committed while this node was away: re-initialise its member from the quorum.
    Sleeper,
    /// An order that is not decided calls this node lost.
    LostUndecided,
    /// The store is silent, and the peers run another cluster than the one here, or than the one that would begin here.
    PeersElsewhere,
    /// The store has been silent for a few seconds only.
    Asking,
}

pub fn decide_guard(seen: &ObservedGuardState<'_>) -> GuardVerdict {
    let ObservedGuardState { own_cluster, begins_cluster, orders, peers, ended_by_hand } = *seen;
    let is_elsewhere = match own_cluster {
        Some(own) => peers.iter().any(|peer| *peer != own),
        // A master without data that joins is what the peers wait for; only an empty cluster beside theirs must not be.
        None => begins_cluster && !peers.is_empty(),
    };
    match orders {
        ObservedOrders::Answers(orders) => {
            let reason = orders.iter().find_map(|order| reason_to_hold(*order, own_cluster, begins_cluster));
            reason.map_or(GuardVerdict::Start, GuardVerdict::Hold)
        }
        ObservedOrders::Silent(_) if ended_by_hand => GuardVerdict::Start,
        ObservedOrders::Silent(since) if since < STORE_PATIENCE => GuardVerdict::Hold(HoldReason::Asking),
        ObservedOrders::Silent(_) if is_elsewhere => GuardVerdict::Hold(HoldReason::PeersElsewhere),
        ObservedOrders::Silent(_) => GuardVerdict::Start,
    }
}

fn reason_to_hold(order: OrderSummary, own_cluster: Option<EtcdClusterId>, begins_cluster: bool) -> Option<HoldReason> {
    let OrderSummary { old_cluster, names_me_lost, decision, journal } = order;
    if journal.takes_part_in_a_commit() {
        return None;
    }
    let has_old_data = own_cluster == Some(old_cluster);
    let has_none = names_me_lost && own_cluster.is_none();
    match decision {
        // A lost master that was wiped joins the restored cluster; it must not begin one of its own.
        Some(RestoreVerdict::Commit) if has_old_data || (has_none && begins_cluster) => Some(HoldReason::Sleeper),
        None if names_me_lost && (has_old_data || has_none) => Some(HoldReason::LostUndecided),
        Some(RestoreVerdict::Commit | RestoreVerdict::Rollback) | None => None,
    }
}

/// What may run at boot, before the kubelet, on a node with this journal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BootVerdict {
    Clear,
    /// Nothing: take the manifests away, an etcd-alone one too; the executor goes on from the journal.
    HoldAll,
}

pub fn may_boot(journal: &JournalSummary) -> BootVerdict {
    let runs_as_configured = journal.quiesced_at.is_none() || journal.released || journal.given_back_at.is_some();
    if runs_as_configured {
        return BootVerdict::Clear;
    }
    match journal.phase() {
        ProtocolPhase::Over(_) => BootVerdict::Clear,
        ProtocolPhase::Staging
        | ProtocolPhase::Gathering
        | ProtocolPhase::Stopping
        | ProtocolPhase::Exchanging
        | ProtocolPhase::Serving
        | ProtocolPhase::InDoubt
        | ProtocolPhase::Leaving
        | ProtocolPhase::Obeying(_) => BootVerdict::HoldAll,
    }
}

#[cfg(test)]
#[path = "guard_tests.rs"]
mod tests;
