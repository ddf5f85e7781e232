//! Two of three members are asked to be re-initialised at once, while health, lock and executors fail: the shipped
//! `decide_member`, explored to the end.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, clippy::print_stdout)]

use std::time::Duration;

use lifeboat_crds::mark::Outcome;
use lifeboat_crds::order::EtcdMemberId;
use lifeboat_protocol::member::{
    AFTER_STOP, EtcdProcessState, MemberDirectoryState, MemberEffect, MemberHostState, MemberJournalSummary,
    MemberLock, MemberStep, MemberWait, ObservedMemberRun, ObservedPeers, OwnMembership, PeerHealth, decide_member,
};
use stateright::{Checker, HasDiscoveries, Model, Property};

const NODES: usize = 3;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct ModelMember {
    /// Its entry in the member list: id, learner, started.
    listed: Option<(EtcdMemberId, bool, bool)>,
    sick: bool,
    wants: bool,
    journal: MemberJournalSummary,
    host: MemberHostState,
    ran_as: EtcdMemberId,
    /// Members that it was added as.
    added: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct MemberWorld {
    nodes: [ModelMember; NODES],
    leader: usize,
    lock: Option<usize>,
    /// Decided to stop etcd and has not yet.
    about_to_stop: [bool; NODES],
    sicknesses: u8,
    lost_leases: u8,
    cancels: u8,
    crashes: u8,
    pods: u8,
    disks: u8,
    forgot: bool,
    promoted_unlocked: bool,
    old_started_after_removal: bool,
    two_away: bool,
    quorum_taken: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum BrokenMemberVariant {
    TakesNoLock,
    StartsOldAfterRemoval,
    AsksNobody,
    /// Whatever lies in place after the removal is taken for the old data.
    MovesNewDataAside,
    /// A learner is promoted whoever holds the lock and however the others are.
    PromotesBlindly,
}

struct ReinitialiseModel {
    broken: Option<BrokenMemberVariant>,
    /// A stop that was decided is done later, when the world has moved on; no lease is lost then.
    slow_stops: bool,
    faults: MemberFaults,
}

#[derive(Clone, Copy, Debug)]
struct MemberFaults {
    sicknesses: u8,
    lost_leases: u8,
    crashes: u8,
    pods: u8,
    disks: u8,
}

const SICK: MemberFaults = MemberFaults { sicknesses: 2, lost_leases: 2, crashes: 0, pods: 0, disks: 0 };
const CRASH: MemberFaults = MemberFaults { sicknesses: 1, lost_leases: 0, crashes: 1, pods: 0, disks: 0 };
const DISK: MemberFaults = MemberFaults { sicknesses: 1, lost_leases: 0, crashes: 0, pods: 0, disks: 1 };
const POD: MemberFaults = MemberFaults { sicknesses: 1, lost_leases: 0, crashes: 0, pods: 1, disks: 0 };

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum MemberAction {
    Look {
        node: usize,
        cancel: bool,
    },
    StopNow(usize),
    FallSick(usize),
    Recover(usize),
    LoseLease,
    /// The executor dies; what it had decided is not done, and its lease ends or does not.
    Crash {
        node: usize,
        lease: bool,
    },
    /// The supervisor dies, and its etcd with it; the next one holds etcd until it knows how to start it.
    PodDies(usize),
    /// etcd of a member that joins stops, with its data or without.
    EtcdDies {
        node: usize,
        data: bool,
    },
}

impl MemberWorld {
    fn is_healthy(&self, node: usize) -> bool {
        let node = &self.nodes[node];
        node.host.etcd == EtcdProcessState::Runs && !node.sick && node.listed.is_some_and(|(_, _, started)| started)
    }

    fn has_quorum(&self) -> bool {
        let is_voter = |node: &usize| self.nodes[*node].listed.is_some_and(|(_, learner, _)| !learner);
        let voters: Vec<_> = (0..NODES).filter(is_voter).collect();
        voters.iter().filter(|node| self.is_healthy(**node)).count() > voters.len() / 2
    }

    /// Whether a quorum serves and nobody is sick: what is lost now is lost by re-initialising.
    fn is_well(&self) -> bool {
        // Stopped without having been about to: its pod died.
        let is_up =
            |node: &ModelMember| !node.sick && (node.host.etcd == EtcdProcessState::Runs || node.journal.stopping);
        self.nodes.iter().all(is_up) && self.has_quorum()
    }

    /// Whether a member that is being re-initialised does not serve as a voter. Once it does it may be counted on
    /// again, whether its journal says so yet or not.
    fn is_away(node: &ModelMember) -> bool {
        let is_voter = node.listed.is_some_and(|(_, learner, started)| started && !learner);
        node.journal.stopping && node.journal.ended.is_none() && !(is_voter && node.host.etcd == EtcdProcessState::Runs)
    }

    fn carry(&mut self, index: usize, effect: MemberEffect) -> bool {
        let serves = self.has_quorum();
        let node = &mut self.nodes[index];
        match effect {
            MemberEffect::TakeLock
            | MemberEffect::DropLock
            | MemberEffect::TakeSnapshot
            | MemberEffect::MoveLeader
            | MemberEffect::Remove(_)
            | MemberEffect::AddLearner
            | MemberEffect::Promote(_)
                if !serves =>
            {
                return false;
            }
            MemberEffect::TakeLock => self.lock = self.lock.or(Some(index)),
            MemberEffect::DropLock => self.lock = self.lock.filter(|holder| *holder != index),
            MemberEffect::TakeSnapshot => node.host.snapshot = true,
            MemberEffect::MoveLeader => {
                let other = (0..NODES).find(|other| *other != index && self.is_healthy(*other));
                self.leader = other.unwrap_or(self.leader);
            }
            MemberEffect::Stop => node.host.etcd = EtcdProcessState::Stopped,
            MemberEffect::StartOld => {
                node.host.etcd = EtcdProcessState::Runs;
                self.old_started_after_removal |= node.journal.removing;
            }
            MemberEffect::Remove(_) => node.listed = None,
            MemberEffect::AddLearner => {
                node.added += 1;
                node.listed = Some((EtcdMemberId(10 * (1 + index as u64) + node.added), true, false));
                node.host.manifest_joins = false;
            }
            MemberEffect::MoveAside => node.host.placed = MemberDirectoryState::Nothing,
            MemberEffect::WriteManifest => node.host.manifest_joins = true,
            MemberEffect::Start => {
                node.host.etcd = EtcdProcessState::Runs;
                node.host.hash_equal = node.listed.and_then(|(_, learner, _)| (!learner).then_some(true));
                node.listed = node.listed.map(|(id, learner, _)| (id, learner, true));
                if let Some((id, _, _)) = node.listed {
                    // Started again as the same member, without what it voted for.
                    self.forgot |= node.ran_as == id && node.host.placed != MemberDirectoryState::Of(id);
                    (node.ran_as, node.host.placed) = (id, MemberDirectoryState::Of(id));
                }
            }
            MemberEffect::Promote(id) => {
                self.promoted_unlocked |= self.lock != Some(index);
                node.listed = Some((id, false, true));
                node.host.hash_equal = Some(true);
            }
        }
        true
    }
}

impl ReinitialiseModel {
    fn look(&self, world: &MemberWorld, index: usize, cancel: bool) -> MemberStep {
        let node = &world.nodes[index];
        let others: Vec<_> = (0..NODES)
            .filter(|other| *other != index)
            .filter_map(|other| {
                let (_, learner, started) = world.nodes[other].listed?;
                Some(PeerHealth {
                    healthy: world.is_healthy(other) || self.broken == Some(BrokenMemberVariant::AsksNobody),
                    learner,
                    started,
                })
            })
            .collect();
        let own = node.listed.map_or(OwnMembership::Absent, |(id, learner, _)| OwnMembership::Listed {
            id,
            learner,
            leads: world.leader == index,
        });
        let lock = match world.lock {
            _ if self.broken == Some(BrokenMemberVariant::TakesNoLock) => MemberLock::Mine,
            None => MemberLock::Free,
            Some(holder) if holder == index => MemberLock::Mine,
            Some(_) => MemberLock::Other,
        };
        let anybody = (0..NODES).any(|other| other != index && world.is_healthy(other));
        let cluster =
            if anybody { ObservedPeers::Answers { agree: true, own, others: &others } } else { ObservedPeers::Silent };
        let (mut journal, mut host) = (node.journal, node.host);
        if self.broken == Some(BrokenMemberVariant::MovesNewDataAside) && host.etcd == EtcdProcessState::Stopped {
            journal.started = None;
            let is_there = host.placed != MemberDirectoryState::Nothing;
            host.placed = if is_there { MemberDirectoryState::Unreadable } else { MemberDirectoryState::Nothing };
        }
        let seen = ObservedMemberRun {
            journal,
            cluster,
            lock,
            host,
            stopped_for: AFTER_STOP,
            joining_for: Duration::ZERO,
            failed: None,
            cancel,
        };
        match decide_member(&seen) {
            MemberStep::Wait(MemberWait::Quorum | MemberWait::Lock) | MemberStep::Carry(MemberEffect::TakeLock)
                if self.broken == Some(BrokenMemberVariant::PromotesBlindly)
                    && node.host.etcd == EtcdProcessState::Runs
                    && node.journal.removing =>
            {
                node.listed.map_or(MemberStep::Wait(MemberWait::Quorum), |(id, _, _)| {
                    MemberStep::Carry(MemberEffect::Promote(id))
                })
            }
            MemberStep::Wait(_)
                if self.broken == Some(BrokenMemberVariant::StartsOldAfterRemoval)
                    && node.journal.removing
                    && node.host.etcd == EtcdProcessState::Stopped =>
            {
                MemberStep::Carry(MemberEffect::StartOld)
            }
            next => next,
        }
    }
}

impl Model for ReinitialiseModel {
    type State = MemberWorld;
    type Action = MemberAction;

    fn init_states(&self) -> Vec<MemberWorld> {
        let node = |index: usize| ModelMember {
            listed: Some((EtcdMemberId(index as u64), false, true)),
            sick: false,
            wants: index < 2,
            journal: MemberJournalSummary::default(),
            ran_as: EtcdMemberId(index as u64),
            added: 0,
            host: MemberHostState {
                etcd: EtcdProcessState::Runs,
                placed: MemberDirectoryState::Of(EtcdMemberId(index as u64)),
                manifest_joins: false,
                snapshot: false,
                hash_equal: None,
            },
        };
        vec![MemberWorld {
            nodes: [node(0), node(1), node(2)],
            leader: 0,
            lock: None,
            about_to_stop: [false; NODES],
            sicknesses: self.faults.sicknesses,
            lost_leases: if self.slow_stops { 0 } else { self.faults.lost_leases },
            cancels: 1,
            crashes: self.faults.crashes,
            pods: self.faults.pods,
            disks: self.faults.disks,
            forgot: false,
            promoted_unlocked: false,
            old_started_after_removal: false,
            two_away: false,
            quorum_taken: false,
        }]
    }

    fn actions(&self, world: &MemberWorld, actions: &mut Vec<MemberAction>) {
        for node in 0..NODES {
            if world.about_to_stop[node] {
                actions.push(MemberAction::StopNow(node));
            } else if world.nodes[node].wants {
                actions.push(MemberAction::Look { node, cancel: false });
                if world.cancels > 0 {
                    actions.push(MemberAction::Look { node, cancel: true });
                }
            }
            if world.nodes[node].sick {
                actions.push(MemberAction::Recover(node));
            } else if world.sicknesses > 0 {
                actions.push(MemberAction::FallSick(node));
            }
        }
        for node in 0..NODES {
            let own = &world.nodes[node];
            if world.crashes > 0 && own.wants {
                actions.extend([true, false].map(|lease| MemberAction::Crash { node, lease }));
            }
            let has_new_data = own.journal.started.is_some_and(|id| own.host.placed == MemberDirectoryState::Of(id));
            let is_held = own.wants && own.journal.ended.is_none() && !has_new_data;
            if world.pods > 0 && is_held && own.host.etcd == EtcdProcessState::Runs {
                actions.push(MemberAction::PodDies(node));
            }
            let joins = own.journal.started.is_some() && !own.journal.rejoined;
            if world.disks > 0 && joins && own.host.etcd == EtcdProcessState::Runs {
                actions.extend([true, false].map(|data| MemberAction::EtcdDies { node, data }));
            }
        }
        if world.lost_leases > 0 && world.lock.is_some() {
            actions.push(MemberAction::LoseLease);
        }
    }

    fn next_state(&self, world: &MemberWorld, action: MemberAction) -> Option<MemberWorld> {
        let mut next = world.clone();
        match action {
            MemberAction::Look { node, cancel } => {
                let decided = self.look(world, node, cancel);
                if cancel && decided == self.look(world, node, false) {
                    return None;
                }
                next.cancels -= u8::from(cancel);
                match decided {
                    MemberStep::Record(record) => next.nodes[node].journal = world.nodes[node].journal.with(record),
                    MemberStep::Carry(MemberEffect::Stop) if self.slow_stops => next.about_to_stop[node] = true,
                    MemberStep::Carry(effect) => {
                        if !next.carry(node, effect) || next == *world {
                            return None;
                        }
                        next.quorum_taken |= world.is_well() && !next.has_quorum();
                    }
                    // Whoever carries it out has everything run again at the end.
                    MemberStep::Refuse(_) | MemberStep::Rest(Outcome::RolledBack)
                        if world.nodes[node].host.etcd == EtcdProcessState::Stopped =>
                    {
                        next.carry(node, MemberEffect::StartOld);
                        next.nodes[node].journal.ended = Some(Outcome::RolledBack);
                    }
                    MemberStep::Wait(_) | MemberStep::Refuse(_) | MemberStep::Rest(_) => return None,
                }
            }
            MemberAction::StopNow(node) => {
                next.about_to_stop[node] = false;
                next.carry(node, MemberEffect::Stop);
                next.quorum_taken |= world.is_well() && !next.has_quorum();
            }
            MemberAction::FallSick(node) => {
                next.sicknesses -= 1;
                next.nodes[node].sick = true;
            }
            MemberAction::Recover(node) => next.nodes[node].sick = false,
            MemberAction::Crash { node, lease } => {
                next.crashes -= 1;
                next.about_to_stop[node] = false;
                next.lock = next.lock.filter(|holder| !lease || *holder != node);
            }
            MemberAction::PodDies(node) => {
                next.pods -= 1;
                next.about_to_stop[node] = false;
                next.nodes[node].host.etcd = EtcdProcessState::Stopped;
                next.nodes[node].host.hash_equal = None;
                next.nodes[node].host.manifest_joins = false;
            }
            MemberAction::EtcdDies { node, data } => {
                next.disks -= 1;
                next.nodes[node].host.etcd = EtcdProcessState::Stopped;
                next.nodes[node].host.hash_equal = None;
                if !data {
                    next.nodes[node].host.placed = MemberDirectoryState::Nothing;
                }
            }
            MemberAction::LoseLease => {
                next.lost_leases -= 1;
                next.lock = None;
            }
        }
        next.two_away |= next.nodes.iter().filter(|node| MemberWorld::is_away(node)).count() > 1;
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("never two members away at once", |_, world: &MemberWorld| !world.two_away),
            Property::always("re-initialising takes no quorum away", |_, world: &MemberWorld| !world.quorum_taken),
            Property::always("data of a removed member is never started", |_, world: &MemberWorld| {
                !world.old_started_after_removal
            }),
            Property::always("no member is started again without its data", |_, world: &MemberWorld| !world.forgot),
            Property::always("no promotion while another may change the members", |_, world: &MemberWorld| {
                !world.promoted_unlocked
            }),
            Property::always("it ends, with three voters", |model: &Self, world: &MemberWorld| {
                let mut actions = Vec::new();
                model.actions(world, &mut actions);
                actions.retain(|action| {
                    matches!(
                        action,
                        MemberAction::Look { cancel: false, .. } | MemberAction::StopNow(_) | MemberAction::Recover(_)
                    )
                });
                let moves = actions.into_iter().any(|action| model.next_state(world, action).is_some());
                let ended = |node: &ModelMember| node.journal.begun.is_none() || node.journal.ended.is_some();
                let voters = (0..NODES).filter(|node| world.is_healthy(*node)).count();
                moves || (world.nodes.iter().all(ended) && voters == NODES && world.lock.is_none())
            }),
            Property::sometimes("both are re-initialised", |_, world: &MemberWorld| {
                world.nodes[..2].iter().all(|node| node.journal.ended == Some(Outcome::Committed))
            }),
        ]
    }
}

#[test]
fn two_members_at_once_never_cost_the_quorum() {
    for (faults, slow_stops) in
        [(SICK, false), (SICK, true), (CRASH, false), (CRASH, true), (POD, false), (POD, true), (DISK, false)]
    {
        let checker = ReinitialiseModel { broken: None, slow_stops, faults }.checker().threads(2).spawn_bfs().join();
        println!("two of three, {faults:?}, slow stops {slow_stops}: {} distinct states", checker.unique_state_count());
        checker.assert_properties();
    }
}

#[test]
fn every_broken_variant_is_caught_by_the_property_that_is_there_for_it() {
    for (broken, slow_stops, faults, by) in [
        (BrokenMemberVariant::TakesNoLock, true, SICK, "never two members away at once"),
        (BrokenMemberVariant::StartsOldAfterRemoval, false, SICK, "data of a removed member is never started"),
        (BrokenMemberVariant::AsksNobody, false, SICK, "never two members away at once"),
        (BrokenMemberVariant::MovesNewDataAside, false, DISK, "no member is started again without its data"),
        (BrokenMemberVariant::PromotesBlindly, false, SICK, "no promotion while another may change the members"),
    ] {
        let checker = ReinitialiseModel { broken: Some(broken), slow_stops, faults }
            .checker()
            .finish_when(HasDiscoveries::AllOf([by].into()))
            .timeout(Duration::from_secs(60))
            .spawn_bfs()
            .join();
        let path = checker.discovery(by).unwrap_or_else(|| panic!("{broken:?} was not caught by: {by}"));
        println!("{broken:?} is caught by: {by}\n{:?}", path.into_actions());
    }
}
