//! What a decision asks for: one durable thing at a time, and what to tell. Pure.

use std::fmt;

use lifeboat_crds::journal::Record;
use lifeboat_crds::mark::{Claim, Outcome, Reason, Verdict};

use crate::seat::Seats;

// The names of release 0.1.0.
#[doc(hidden)]
pub use self::{
    DataSide as Side, EtcdClients as Clients, ExchangedTree as Tree, NextStep as Next, StepDecision as Decision,
    WaitReason as Wait,
};

#[derive(Clone, Debug, PartialEq)]
pub struct StepDecision {
    pub next: NextStep,
    /// The mark that this node should show. Written where the store does not have it; where it does, its counter is
    /// renewed every 10 s.
    pub mark: Option<Claim>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum NextStep {
    /// Append to the journal, with fsync.
    Record(Record),
    /// Do this on the host. Doing it twice does no harm.
    Carry(Effect),
    /// Create `decision.json`, only where none is. Whatever the answer, only reading back counts.
    Propose {
        verdict: Verdict,
        reason: Reason,
    },
    /// Look again when something changed, at the latest in a second.
    Wait(WaitReason),
    Rest(Outcome),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Effect {
    /// Download, verify, restore into the staging directory, read back.
    Stage,
    DiscardStaging,
    /// Take, upload and verify a backup of the running etcd.
    TakeSafetyBackup,
    /// Copy the manifests beside the journal.
    SaveManifests,
    /// See to it that services cannot come back by themselves.
    Hold,
    /// Stop API server, controller-manager, scheduler.
    StopControlPlane,
    StopEtcd,
    /// End processes that have files below a data directory open.
    EndStrangers,
    /// Lock `member/snap/db` of both data, or of the one that is left.
    TakeLocks,
    /// Lock `member/snap/db` of the old data alone, while an etcd runs on the new.
    LockOld,
    /// Exchange one pair of directories, restore owner, mode and label, fsync.
    Exchange {
        tree: ExchangedTree,
        to: DataSide,
    },
    /// Give up the lock of the new data, and of no other; start etcd, and nothing else.
    StartAlone {
        clients: EtcdClients,
    },
    /// Disarm NOSPACE, remove stale masterleases.
    Tidy,
    /// Give up the lock of the data in place, take the hold away, start everything as it was configured: etcd first.
    /// Done when all processes run; one that was cut off is begun again.
    StartAll,
    RestartKubelet,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ExchangedTree {
    Member,
    /// The WAL directory, where it lies apart.
    Wal,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum DataSide {
    Old,
    New,
}

/// Who may connect to etcd while it runs alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum EtcdClients {
    /// This host only: API servers elsewhere that list all etcds must not reach undecided data.
    Loopback,
    Configured,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum WaitReason {
    Staged(Seats),
    Safety,
    Prepared(Seats),
    Etcd,
    Served(Seats),
    Verified(Seats),
    Store,
    Doubt,
    Refused,
    Shown,
    Whole,
    Owes,
    Order,
    ForgedDecision,
    Hand,
    Release,
    Contradiction,
}

impl fmt::Display for WaitReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Staged(seats) => write!(f, "waits until members {seats} have staged the backup"),
            Self::Safety => f.write_str("waits for the safety backup"),
            Self::Prepared(seats) => write!(f, "stopped; waits until members {seats} are prepared"),
            Self::Etcd => f.write_str("waits until the restored etcd of this node answers"),
            Self::Served(seats) => write!(f, "waits until the restored etcd of members {seats} answers"),
            Self::Verified(seats) => write!(f, "verified; waits for members {seats}"),
            Self::Store => f.write_str("the store does not answer; if it stays so, the old data is put back"),
            Self::Doubt => f.write_str(
                "IN DOUBT: verified, but the store does not answer, so the decision is not known. The restored etcd \
                 runs without API server. Bring the store back, or run: lifeboat restore decide",
            ),
            Self::Refused => f.write_str(
                "IN DOUBT: the store can be read but refuses to take the decision. The restored etcd runs without \
                 API server. Allow this installation to create objects below restores/ again, or run: lifeboat \
                 restore decide",
            ),
            Self::Shown => f.write_str("the decision is known; waiting for the store to confirm it"),
            Self::Whole => f.write_str("everything was started; waits until all of it runs"),
            Self::Owes => f.write_str(
                "finished on this master; the others learn that once the store accepts writes again. Keep this \
                 service running",
            ),
            Self::Order => f.write_str(
                "the order in the store is missing or is another one; nothing is decided until it is put back",
            ),
            Self::ForgedDecision => f.write_str(
                "decision.json was written by no member of this restore: find out who did. Put its previous version \
                 back if the bucket keeps versions; else run: lifeboat restore decide. Do not just delete it",
            ),
            Self::Hand => f.write_str("waits for the rest of: lifeboat restore decide"),
            Self::Release => f.write_str("committed; restore your volumes now, then run: lifeboat restore release"),
            Self::Contradiction => f.write_str(
                "journal, disk and store contradict each other; nothing is touched. See docs/restore-protocol.md, \
                 Damage",
            ),
        }
    }
}

impl fmt::Display for Effect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let words = match self {
            Self::Stage => "stages the backup",
            Self::DiscardStaging => "deletes the restored data",
            Self::TakeSafetyBackup => "takes the safety backup",
            Self::SaveManifests => "saves the manifests",
            Self::Hold => "holds the services",
            Self::StopControlPlane => "stops API server, controller-manager and scheduler",
            Self::StopEtcd => "stops etcd",
            Self::EndStrangers => "ends processes that use the data",
            Self::TakeLocks => "locks old and new data",
            Self::LockOld => "locks the old data",
            Self::Exchange { tree: ExchangedTree::Member, to: DataSide::New } => "puts the new data in place",
            Self::Exchange { tree: ExchangedTree::Member, to: DataSide::Old } => "puts the old data back",
            Self::Exchange { tree: ExchangedTree::Wal, to: DataSide::New } => "puts the new WAL in place",
            Self::Exchange { tree: ExchangedTree::Wal, to: DataSide::Old } => "puts the old WAL back",
            Self::StartAlone { clients: EtcdClients::Loopback } => "starts the new etcd, on loopback",
            Self::StartAlone { clients: EtcdClients::Configured } => "starts the new etcd",
            Self::Tidy => "clears alarms and stale leases",
            Self::StartAll => "starts everything",
            Self::RestartKubelet => "restarts the kubelet",
        };
        f.write_str(words)
    }
}
