//! What a decision asks for: one durable thing at a time, and what to tell. Pure.

use std::fmt;

use lifeboat_crds::journal::JournalRecord;
use lifeboat_crds::mark::{CompletedStep, Outcome, Reason, RestoreVerdict};

use crate::member_index::MemberSet;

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
    pub mark: Option<CompletedStep>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum NextStep {
    /// Append to the journal, with fsync.
    Record(JournalRecord),
    /// Do this on the host. Doing it twice does no harm.
    Carry(Effect),
    /// Create `decision.json`, only where none is. Whatever the answer, only reading back counts.
    Propose {
        verdict: RestoreVerdict,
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
    Staged(MemberSet),
    Safety,
    Prepared(MemberSet),
    Etcd,
    Served(MemberSet),
    Verified(MemberSet),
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
            Self::Staged(seats) => write!(f, "waiting for {seats} to stage the backup"),
            Self::Safety => f.write_str("waiting for the safety backup"),
            Self::Prepared(seats) => {
                write!(f, "control plane stopped; waiting for {seats} to put the restored data in place")
            }
            Self::Etcd => f.write_str("waiting for the restored etcd on this node to respond"),
            Self::Served(seats) => write!(f, "waiting for the restored etcd on {seats} to respond"),
            Self::Verified(seats) => {
                write!(f, "restored data verified on this node; waiting for {seats} to verify theirs")
            }
            Self::Store => {
                f.write_str("the store is not responding; if it stays unreachable, the restore is rolled back")
            }
            Self::Doubt => f.write_str(
                "IN DOUBT: this node has verified the restored data, but the store is not responding, so the node \
                 cannot find out whether to commit or roll back. The restored etcd is running without an API server. \
                 Make the store reachable again, or run: lifeboat restore decide",
            ),
            Self::Refused => f.write_str(
                "IN DOUBT: the decision to commit or roll back cannot be saved, because the store allows reads but \
                 refuses the write. The restored etcd is running without an API server. Allow Lifeboat's credentials \
                 to create objects under restores/ again, or run: lifeboat restore decide",
            ),
            Self::Shown => {
                f.write_str("the decision to commit or roll back is known; waiting for the store to confirm it")
            }
            Self::Whole => f.write_str("the control plane was started; waiting until all its components are running"),
            Self::Owes => f.write_str(
                "the restore has finished on this node, but the other nodes cannot be informed yet because the store \
                 does not accept writes. Keep this service running",
            ),
            Self::Order => f.write_str(
                "the restore's order.json in the store is missing or was replaced; the restore can neither commit nor \
                 roll back until you put the original file back",
            ),
            Self::ForgedDecision => f.write_str(
                "decision.json in the store was not written by a node that takes part in this restore: find out who \
                 wrote it. Do not simply delete the file. If the bucket has versioning, recover the previous version; \
                 otherwise run: lifeboat restore decide",
            ),
            Self::Hand => f.write_str("waiting for a manual decision: complete it with `lifeboat restore decide`"),
            Self::Release => f.write_str(
                "the restore is committed; restore your persistent volumes now, then run on every control-plane node: \
                 lifeboat restore release",
            ),
            Self::Contradiction => f.write_str(
                "the restore's journal, the data on disk and the store contradict each other, so Lifeboat makes no \
                 further changes. See \"Damage\" in docs/restore-protocol.md",
            ),
        }
    }
}

impl fmt::Display for Effect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let words = match self {
            Self::Stage => "staging the backup",
            Self::DiscardStaging => "deleting the restored data",
            Self::TakeSafetyBackup => "taking the safety backup",
            Self::SaveManifests => "saving the static pod manifests",
            Self::Hold => "keeping the control plane from restarting automatically",
            Self::StopControlPlane => "stopping the API server, controller manager and scheduler",
            Self::StopEtcd => "stopping etcd",
            Self::EndStrangers => "stopping processes that have etcd's data open",
            Self::TakeLocks => "locking the old and the restored database",
            Self::LockOld => "locking the old database",
            Self::Exchange { tree: ExchangedTree::Member, to: DataSide::New } => "putting the restored data in place",
            Self::Exchange { tree: ExchangedTree::Member, to: DataSide::Old } => "putting the old data back",
            Self::Exchange { tree: ExchangedTree::Wal, to: DataSide::New } => "putting the restored WAL in place",
            Self::Exchange { tree: ExchangedTree::Wal, to: DataSide::Old } => "putting the old WAL back",
            Self::StartAlone { clients: EtcdClients::Loopback } => {
                "starting the restored etcd, for clients on loopback only"
            }
            Self::StartAlone { clients: EtcdClients::Configured } => "starting the restored etcd",
            Self::Tidy => "clearing alarms and stale leases",
            Self::StartAll => "starting the control plane",
            Self::RestartKubelet => "restarting the kubelet",
        };
        f.write_str(words)
    }
}
