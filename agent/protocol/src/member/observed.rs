//! What the second machine sees: the cluster as the others answer, and this node. Pure; plain data.

use std::time::Duration;

use lifeboat_crds::order::EtcdMemberId;

use super::journal_summary::MemberJournalSummary;
use super::next_step::MemberEffect;

#[derive(Clone, Copy, Debug)]
pub struct ObservedMemberRun<'a> {
    pub journal: MemberJournalSummary,
    /// The cluster as the *other* members answer, linearizable, read just now.
    pub cluster: ObservedPeers<'a>,
    /// The lock: an etcd key with a lease, taken through the other members.
    pub lock: MemberLock,
    pub host: MemberHostState,
    /// Time since etcd of this node was seen to stop; zero while it runs.
    pub stopped_for: Duration,
    /// Time since etcd was started as the new member, or since the executor began where that was later.
    pub joining_for: Duration,
    /// The effect that was tried last and failed for good, if one did.
    pub failed: Option<MemberEffect>,
    pub cancel: bool,
}

#[derive(Clone, Copy, Debug)]
pub enum ObservedPeers<'a> {
    Silent,
    Answers {
        /// All that answered agree on cluster id and leader, and none raised CORRUPT.
        agree: bool,
        own: OwnMembership,
        others: &'a [PeerHealth],
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum OwnMembership {
    Absent,
    Listed { id: EtcdMemberId, learner: bool, leads: bool },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct PeerHealth {
    pub healthy: bool,
    pub learner: bool,
    /// It has a name, that is, it was started once.
    pub started: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum MemberLock {
    Free,
    /// This node does, and its lease was renewed just now.
    Mine,
    Other,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct MemberHostState {
    pub etcd: EtcdProcessState,
    pub placed: MemberDirectoryState,
    /// etcd would be started with exactly the members and `existing`.
    pub manifest_joins: bool,
    /// A fresh snapshot of the cluster lies on this node, verified.
    pub snapshot: bool,
    /// HashKV of this member against another's; `None` while it cannot be compared.
    pub hash_equal: Option<bool>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum EtcdProcessState {
    /// Not at all, and it cannot come back by itself.
    Stopped,
    Runs,
}

/// The `member` directory that etcd starts from, told by the head of its WAL.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum MemberDirectoryState {
    Nothing,
    Of(EtcdMemberId),
    /// There is one, and whose it is cannot be read.
    Unreadable,
}
