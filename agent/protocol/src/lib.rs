//! The restore protocol: what one member does next, decided from what it sees. The same machine on every member, no
//! leader.
//!
//! Pure: no I/O, no clock, no memory but the journal. [`decide`] is total and answers with *one* durable thing at a
//! time; after it, everything is read again. So a crash before or after any effect is no special case. The tests
//! explore this very code with three nodes and every fault of docs/restore-protocol.md; it must never grow a switch for
//! them.
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod after_end;
mod barrier;
pub mod file;
mod fully_running;
mod fully_stopped;
mod give_up;
pub mod guard;
mod in_doubt;
pub mod journal_summary;
mod learn_decision;
pub mod manual_decision;
mod marks;
pub mod member;
pub mod member_index;
pub mod next_step;
pub mod observed;
pub mod order_terms;
mod prepare;
mod quiesce;
mod release;
mod roll_back;
mod serve;
mod stage;
pub mod start;
mod without_data;

use std::time::Duration;

use lifeboat_crds::mark::RestoreVerdict;

use crate::next_step::DataSide;

pub use journal_summary::{JournalSummary, ProtocolPhase};
pub use member_index::{MemberIndex, MemberSet};
pub use next_step::{Effect, NextStep, StepDecision, WaitReason};
pub use observed::Observed;
pub use order_terms::OrderTerms;

// The names of release 0.1.0.
#[doc(hidden)]
pub use self::{
    journal_summary as ledger,
    journal_summary::{Ledger, Phase},
    manual_decision as hand, member_index as seat,
    member_index::{Seat, Seats},
    next_step as next,
    next_step::{Decision, Next, Wait},
    order_terms as terms,
    order_terms::Terms,
};

/// Longest time on this node that is not in its journal: what a deadline may grow by each time the executor dies.
pub const KEEP_TIME_EVERY: Duration = Duration::from_secs(10);

pub fn decide(seen: &Observed<'_>) -> StepDecision {
    let seen = &without_data::without_old(*seen);
    let next = if contradicts(seen) { NextStep::Wait(WaitReason::Contradiction) } else { step(seen) };
    StepDecision { next, mark: marks::due_mark(seen) }
}

/// Whether `Record::Waited` must be written before anything is done. Deadlines run on time kept in the journal, so an
/// executor that is killed again and again does not begin them anew; one that has passed need not be kept.
///
/// No step of [`decide`]: a store that hangs makes every look so long that time is always due, and what must be done
/// about this node's own safety would wait for ever.
pub fn is_time_due(seen: &Observed<'_>) -> bool {
    let runs = match seen.journal.phase() {
        ProtocolPhase::Staging
        | ProtocolPhase::Gathering
        | ProtocolPhase::Stopping
        | ProtocolPhase::Exchanging
        | ProtocolPhase::Serving
        | ProtocolPhase::InDoubt => !give_up::is_late(seen),
        ProtocolPhase::Leaving | ProtocolPhase::Obeying(RestoreVerdict::Rollback) => {
            fully_running::is_waited_for(seen, roll_back::OLD_RUNS_WITHIN)
        }
        ProtocolPhase::Obeying(RestoreVerdict::Commit) => {
            fully_running::is_waited_for(seen, release::RESTORED_RUNS_WITHIN)
        }
        ProtocolPhase::Over(_) => false,
    };
    runs && seen.elapsed.saturating_sub(seen.journal.elapsed) >= KEEP_TIME_EVERY
}

fn step(seen: &Observed<'_>) -> NextStep {
    match seen.journal.phase() {
        ProtocolPhase::Staging => give_up::leave_or(seen, stage::stage),
        ProtocolPhase::Gathering => give_up::leave_or(seen, stage::gather),
        ProtocolPhase::Stopping => give_up::leave_or(seen, quiesce::stop),
        ProtocolPhase::Exchanging => give_up::leave_or(seen, prepare::exchange),
        ProtocolPhase::Serving => give_up::leave_or(seen, serve::serve),
        ProtocolPhase::InDoubt => in_doubt::await_decision(seen),
        // One that was never Verified need not ask: no Commit can exist.
        ProtocolPhase::Obeying(verdict) if seen.journal.in_doubt && !seen.journal.obeys => {
            in_doubt::next_safety_step(seen).unwrap_or_else(|| learn_decision::confirm(seen, verdict))
        }
        ProtocolPhase::Leaving | ProtocolPhase::Obeying(RestoreVerdict::Rollback) => roll_back::put_back(seen),
        ProtocolPhase::Obeying(RestoreVerdict::Commit) => release::release(seen),
        ProtocolPhase::Over(outcome) => after_end::finish(seen, outcome),
    }
}

/// Whether the disk is not what the journal says: somebody moved directories, or attached another volume.
fn contradicts(seen: &Observed<'_>) -> bool {
    let (journal, host) = (seen.journal, &seen.host);
    if journal.inodes.is_none() || journal.ended.is_some() {
        return false;
    }
    let is_old = host.placed_cluster.map(|cluster| cluster == seen.terms.old_cluster_id);
    let confirmed = match is_old {
        Some(true) => !host.placed.is(DataSide::New),
        Some(false) => !host.placed.is(DataSide::Old),
        None => true,
    };
    let undecided = journal.learned.is_none() && journal.left.is_none();
    let is_missing = journal.serving && undecided && !host.placed.is(DataSide::New);
    !host.placed.is_known() || !confirmed || is_missing
}

#[cfg(test)]
mod tests;
