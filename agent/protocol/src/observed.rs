//! Everything that a decision is made from: plain data, read by the executor. Pure.

use std::time::Duration;

use lifeboat_crds::journal::ExchangedInodes;
use lifeboat_crds::mark::{CompletedStep, Outcome, RestoreVerdict, ServedFacts};
use lifeboat_crds::order::EtcdClusterId;

use crate::journal_summary::JournalSummary;
use crate::manual_decision::ManualVerdict;
use crate::next_step::{DataSide, Effect};
use crate::order_terms::OrderTerms;

// The names of release 0.1.0.
#[doc(hidden)]
pub use self::{
    AdministratorRequests as Wishes, DatabaseLocks as Locks, DecisionInStore as DecisionSeen, EtcdState as Etcd,
    FailedEffect as Failure, HostState as Host, MarkFreshness as Freshness, MemberMarks as Marks,
    OrderInStore as OrderSeen, PlacedTree as Lies, PlacedTrees as Placed, StagingState as Staging,
    StoreReading as Reading, StoreView as Store,
};

#[derive(Clone, Copy, Debug)]
pub struct Observed<'a> {
    pub terms: &'a OrderTerms,
    pub journal: &'a JournalSummary,
    pub host: HostState,
    pub store: StoreView<'a>,
    /// A member that the order calls lost answers on its peer URL.
    pub lost_answers: bool,
    /// Time that this restore has taken on this node: the journal's plus the monotonic clock since. Time while the node
    /// was off does not count.
    pub elapsed: Duration,
    pub wishes: AdministratorRequests,
    /// The effect that was tried last and failed, if one did.
    pub failure: Option<FailedEffect>,
    /// The write to the store that was tried last was refused or erred, and nothing else was tried or waited for since.
    pub refused: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct HostState {
    pub control_plane: ControlPlane,
    pub etcd: EtcdState,
    /// Services cannot come back by themselves, a reboot included; all but an etcd that the executor started alone.
    pub held: bool,
    /// The kubelet has every manifest as it was.
    pub given_back: bool,
    /// Copies of the manifests lie beside the journal.
    pub manifests_saved: bool,
    /// Exclusive locks that this executor holds; they go when it dies.
    pub locks: DatabaseLocks,
    /// A process that neither the executor nor the configuration started has a file below a data directory open.
    pub strangers: bool,
    /// Which data is in place, told by inode.
    pub placed: PlacedTrees,
    /// Cluster id in the data in place, where it can be read. It only confirms what the inodes say.
    pub placed_cluster: Option<EtcdClusterId>,
    pub staging: StagingState,
    /// Inodes of the directories to exchange; `None` until both are there.
    pub inodes: Option<ExchangedInodes>,
    pub safety_taken: bool,
    /// What etcd, alone, answers of itself; `None` while it does not.
    pub served: Option<ServedFacts>,
    /// NOSPACE is disarmed, stale masterleases are gone.
    pub tidy: bool,
    /// The kubelet was restarted since the old API servers were stopped.
    pub kubelet_restarted: bool,
}

/// API server, controller-manager and scheduler. The difference between the last two is a node that drains, or whose
/// start was cut off: it neither is stopped nor was it started.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ControlPlane {
    None,
    Some,
    All,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum EtcdState {
    Stopped,
    /// Started by the executor, for itself.
    Alone,
    /// As the manifests say.
    Full,
}

/// Exclusive locks on `member/snap/db`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct DatabaseLocks {
    pub old: bool,
    pub new: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct PlacedTrees {
    pub member: PlacedTree,
    pub wal: Option<PlacedTree>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum PlacedTree {
    Old,
    New,
    /// Neither, or there is none: somebody moved it.
    Unknown,
}

impl From<DataSide> for PlacedTree {
    fn from(side: DataSide) -> Self {
        match side {
            DataSide::Old => Self::Old,
            DataSide::New => Self::New,
        }
    }
}

impl PlacedTrees {
    pub fn is(self, side: DataSide) -> bool {
        self.member == side.into() && self.wal.is_none_or(|wal| wal == side.into())
    }

    /// Whether every directory in place is one of those that the journal names.
    pub fn is_known(self) -> bool {
        self.member != PlacedTree::Unknown && self.wal != Some(PlacedTree::Unknown)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum StagingState {
    Absent,
    /// There, not proven.
    Partial,
    /// Read back and proven equal to what the manifest says.
    Proven,
}

#[derive(Clone, Copy, Debug)]
pub enum StoreView<'a> {
    /// Something needed could not be read.
    Silent,
    Answers(StoreReading<'a>),
}

/// What was read from the store. Only what is authentic is in here.
#[derive(Clone, Copy, Debug)]
pub struct StoreReading<'a> {
    pub order: OrderInStore,
    pub decision: DecisionInStore,
    pub marks: &'a [MemberMarks],
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum OrderInStore {
    /// With the sealed digest.
    Sealed,
    Missing,
    Other,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum DecisionInStore {
    Absent,
    Made(RestoreVerdict),
    /// Something lies there that no member wrote. Nobody can decide until it is taken away.
    Forged,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct MemberMarks {
    /// Staged, and whether its counter was seen to change lately.
    pub staged: Option<MarkFreshness>,
    pub safety: bool,
    pub prepared: bool,
    pub served: Option<ServedFacts>,
    pub verified: bool,
    pub learned: Option<RestoreVerdict>,
    pub left: bool,
    pub ended: Option<Outcome>,
}

impl MemberMarks {
    /// Takes a mark in. `freshness` is asked of the one by which a member shows that it lives.
    pub fn take_in(&mut self, claim: CompletedStep, freshness: impl FnOnce() -> MarkFreshness) {
        match claim {
            CompletedStep::Staged => self.staged = Some(freshness()),
            CompletedStep::Safety { taken: _ } => self.safety = true,
            CompletedStep::Prepared => self.prepared = true,
            CompletedStep::Served { facts } => self.served = Some(facts),
            CompletedStep::Verified => self.verified = true,
            CompletedStep::Learned { verdict } => self.learned = Some(verdict),
            CompletedStep::Left { reason: _ } => self.left = true,
            CompletedStep::Ended { outcome } => self.ended = Some(outcome),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum MarkFreshness {
    /// This node saw the counter change within 60 s of its own monotonic clock.
    Fresh,
    Stale,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct AdministratorRequests {
    pub cancel: bool,
    pub release: bool,
    /// `lifeboat restore decide` asks for this journal.
    pub surrender: bool,
    /// What `lifeboat restore decide` found.
    pub hand: Option<ManualVerdict>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct FailedEffect {
    pub effect: Effect,
    /// Trying again cannot help.
    pub permanent: bool,
}
