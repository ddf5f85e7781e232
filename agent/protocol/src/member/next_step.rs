//! What the second machine asks for, what it waits for, and why it refuses. Pure.

use lifeboat_crds::journal::MemberRecord;
use lifeboat_crds::mark::Outcome;
use lifeboat_crds::order::EtcdMemberId;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberStep {
    /// Append to the journal, with fsync.
    Record(MemberRecord),
    /// Do this. Doing it twice does no harm.
    Carry(MemberEffect),
    Wait(MemberWait),
    /// Nothing was changed, and nothing will be.
    Refuse(QuorumRefusal),
    Rest(Outcome),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum MemberEffect {
    /// Create the lock key with a lease.
    TakeLock,
    DropLock,
    /// Take and verify a snapshot of the cluster.
    TakeSnapshot,
    MoveLeader,
    /// Stop etcd of this node, and what uses it, held.
    Stop,
    /// Start the old data again, with the old manifest.
    StartOld,
    Remove(EtcdMemberId),
    /// MemberAdd as learner, same peer URL.
    AddLearner,
    /// Move the `member` directory in place aside, under a name of its own.
    MoveAside,
    /// Have etcd started with exactly the list and `existing`.
    WriteManifest,
    Start,
    Promote(EtcdMemberId),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
pub enum MemberWait {
    #[error("waiting for the repair of another member to finish")]
    Lock,
    #[error("etcd is stopped; waiting a few seconds for its last messages to reach the other members")]
    AfterStop,
    #[error("this member cannot be removed safely while other members are unhealthy; waiting for them to recover")]
    Quorum,
    #[error("the member is catching up with the leader")]
    CatchUp,
    #[error(
        "the member has not caught up with the leader within 30 minutes. The repair lock was released, and \
         the old data is kept. Check etcd's log and the disk on this node. To retry, restart lifeboat-member.service, \
         or restart the etcd pod if the supervisor runs the repair"
    )]
    Behind,
    #[error(
        "etcd cannot start with the old data, and this member cannot be removed safely while other members are \
         unhealthy; waiting for them to recover"
    )]
    OldUnusable,
    #[error(
        "etcd's data directory cannot be read. The member may already have voted with that data, so Lifeboat neither \
         starts etcd nor moves the data. Repair the disk, or remove this member (`etcdctl member remove`) and \
         repair it again"
    )]
    Unreadable,
    #[error(
        "this member's data differs from that of the other members; the old data is kept. Compare the members with \
         `etcdctl endpoint hashkv --cluster`"
    )]
    HashDiffers,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
pub enum QuorumRefusal {
    #[error("no other member responds, so there is no quorum to copy the data from")]
    Silent,
    #[error(
        "the other members disagree on the cluster ID or the leader, or one of them reports the CORRUPT alarm: fix \
         that first"
    )]
    Disagree,
    #[error(
        "{healthy} of the {others} other voting members are healthy, but {quorum} are needed for quorum in a cluster \
         of {voters}{}",
        if *voters < 3 {
            "; a cluster of one or two members always loses quorum when one is removed"
        } else {
            ""
        }
    )]
    TooFew { voters: usize, quorum: usize, others: usize, healthy: usize },
    #[error(
        "{healthy} of the {others} other voting members are healthy. All of them must be healthy, or etcd may refuse \
         to add this member again. Fix the unhealthy members first, or remove those that are permanently lost \
         (`etcdctl member remove`)"
    )]
    NotAll { others: usize, healthy: usize },
    #[error(
        "another member is a learner or was never started, and etcd allows only one membership change at a time: wait \
         until that member has joined, or remove it"
    )]
    ChangeUnderWay,
    #[error("cancelled")]
    Cancelled,
}
