//! Deliberately broken variants: each bends what a node sees or does around the shipped `decide`, which knows nothing
//! of them.

use std::time::Duration;

use super::cluster::ModelWorld;
use super::model::RestoreModel;
use super::setting::NODES;
use lifeboat_crds::journal::JournalRecord;
use lifeboat_crds::mark::Reason;
use lifeboat_protocol::journal_summary::{JournalSummary, ProtocolPhase};
use lifeboat_protocol::next_step::{Effect, EtcdClients, WaitReason};
use lifeboat_protocol::observed::{ControlPlane, HostState, MemberMarks};
use lifeboat_protocol::{NextStep, Observed, StepDecision, decide, is_time_due};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BrokenVariant {
    CommitByQuorum,
    LeavesInDoubt,
    ReleasesBothLocks,
    ObeysBeforeJournal,
    NoNodeKnows,
    TwoAuthors,
    GuardIgnoresUndecided,
    JournalOnRootDisk,
    BelievesItsWrite,
    AttemptNotJournaled,
    HandWithoutSurrender,
    BelievesForgedMarks,
    OpenWhileUndecided,
    ServesBeforeAllPrepared,
    ComparesNothing,
    RunsAgain,
    /// Any process of the control plane is taken for all of it, and the hold is not looked at.
    EndsOnAnyProcess,
    /// The executor goes as soon as its own journal has ended.
    RestsOwing,
    /// A decision is obeyed as soon as it was read, and looked for in `decision.json` only.
    TrustsOneObject,
    /// A human gives journals back whenever they like.
    ResumesAtWill,
    /// Everything is started without a look at strays and locks.
    StartsUnquiet,
    /// The decision goes before what runs beside the data.
    ProposesFirst,
    /// An order is sealed whatever this node did under it before.
    SealsBlindly,
    /// Time that passed is journaled in the place of what is to be done.
    KeepsTimeFirst,
    /// A rollback ends only where everything runs on the old data.
    WaitsForTheRotten,
    /// A cancel takes back an attempted Commit.
    ChangesItsMind,
    /// A master without old data is started as any other when it rolls back.
    BeginsEmpty,
}

impl RestoreModel {
    /// What the node decides, bent where a broken variant says so; and the ledger it was decided by.
    pub fn look(&self, world: &ModelWorld, index: usize, late: bool) -> (StepDecision, JournalSummary) {
        let ledger = self.bend_ledger(world, index);
        let marks = self.bend_marks(world, index);
        let decide_by = |ledger: &JournalSummary| {
            let seen = world.observe(&self.setting, index, ledger, &marks, late);
            decide(&Observed { host: self.bend_host(ledger, seen.host), ..seen })
        };
        let mut decision = decide_by(&ledger);
        match (self.broken, &decision.next) {
            (
                Some(BrokenVariant::KeepsTimeFirst),
                NextStep::Carry(_) | NextStep::Wait(_) | NextStep::Propose { verdict: _, reason: _ },
            ) if is_time_due(&world.observe(&self.setting, index, &ledger, &marks, late)) => {
                decision.next = NextStep::Record(JournalRecord::Waited);
            }
            (Some(BrokenVariant::WaitsForTheRotten), NextStep::Record(JournalRecord::GivenBack)) => {
                decision.next = NextStep::Carry(Effect::StartAll);
            }
            (Some(BrokenVariant::LeavesInDoubt), NextStep::Wait(_))
                if late && ledger.phase() == ProtocolPhase::InDoubt =>
            {
                decision.next = NextStep::Record(JournalRecord::Left { reason: Reason::DeadlineExceeded });
            }
            (
                Some(BrokenVariant::ObeysBeforeJournal),
                NextStep::Record(record @ JournalRecord::Learned { verdict: _, from: _ }),
            ) => {
                let virtual_ledger = JournalSummary { obeys: true, ..ledger.with(record, Duration::ZERO) };
                return (decide_by(&virtual_ledger), virtual_ledger);
            }
            (
                Some(BrokenVariant::AttemptNotJournaled),
                NextStep::Record(JournalRecord::Attempted { verdict, reason }),
            ) => {
                decision.next = NextStep::Propose { verdict: *verdict, reason: *reason };
            }
            (Some(BrokenVariant::OpenWhileUndecided), NextStep::Carry(Effect::StartAlone { clients: _ })) => {
                decision.next = NextStep::Carry(Effect::StartAlone { clients: EtcdClients::Configured });
            }
            (Some(BrokenVariant::RestsOwing), NextStep::Wait(WaitReason::Owes)) => {
                if let Some(outcome) = ledger.ended {
                    decision.next = NextStep::Rest(outcome);
                }
            }
            _ => {}
        }
        (decision, ledger)
    }

    fn bend_ledger(&self, world: &ModelWorld, index: usize) -> JournalSummary {
        let node = &world.nodes[index];
        let mut ledger = node.ledger;
        match self.broken {
            Some(BrokenVariant::TrustsOneObject) => ledger.obeys |= ledger.learned.is_some(),
            Some(BrokenVariant::HandWithoutSurrender) => ledger.surrendered |= node.word.is_some(),
            Some(BrokenVariant::ChangesItsMind) => ledger.attempted.commit &= !node.cancel,
            Some(BrokenVariant::BeginsEmpty) => ledger.no_old_data = false,
            _ => {}
        }
        ledger
    }

    fn bend_host(&self, ledger: &JournalSummary, host: HostState) -> HostState {
        let runs = host.control_plane != ControlPlane::None;
        let obeys = matches!(ledger.phase(), ProtocolPhase::Leaving | ProtocolPhase::Obeying(_));
        let quiet = HostState {
            strangers: false,
            locks: lifeboat_protocol::observed::DatabaseLocks { old: true, new: true },
            ..host
        };
        match self.broken {
            Some(BrokenVariant::EndsOnAnyProcess) if obeys && runs => {
                HostState { control_plane: ControlPlane::All, held: false, ..host }
            }
            Some(BrokenVariant::StartsUnquiet) if obeys => quiet,
            Some(BrokenVariant::ProposesFirst) if ledger.phase() == ProtocolPhase::InDoubt => {
                HostState { control_plane: ControlPlane::None, held: true, ..quiet }
            }
            _ => host,
        }
    }

    fn bend_marks(&self, world: &ModelWorld, index: usize) -> [MemberMarks; NODES] {
        let mut marks = world.marks(index);
        let members = &mut marks[..self.setting.members];
        let quorum = members.len() / 2 + 1;
        match self.broken {
            Some(BrokenVariant::BelievesForgedMarks) if world.bucket.forged => {
                members.iter_mut().for_each(|marks| marks.verified = true);
            }
            Some(BrokenVariant::CommitByQuorum) if members.iter().filter(|marks| marks.verified).count() >= quorum => {
                members.iter_mut().for_each(|marks| marks.verified = true);
            }
            Some(BrokenVariant::ServesBeforeAllPrepared)
                if members.iter().filter(|marks| marks.prepared).count() >= quorum =>
            {
                members.iter_mut().for_each(|marks| marks.prepared = true);
            }
            Some(BrokenVariant::ComparesNothing) => {
                let own = world.facts(&self.setting, index);
                members.iter_mut().filter(|marks| marks.served.is_some()).for_each(|marks| marks.served = Some(own));
            }
            Some(BrokenVariant::TrustsOneObject) => {
                let own = members[index].ended;
                members.iter_mut().for_each(|marks| (marks.learned, marks.ended) = (None, None));
                members[index].ended = own;
            }
            _ => {}
        }
        marks
    }
}
