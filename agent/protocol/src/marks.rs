//! Marks: what this node should be showing. Pure.
//!
//! A mark is written only after the journal or the disk holds what it claims, and never taken back; a decision that was
//! learnt and not yet carried out may be replaced by the one in the store.

use lifeboat_crds::mark::CompletedStep;

use crate::barrier;
use crate::next_step::DataSide;
use crate::observed::{MemberMarks, Observed, StagingState, StoreView};

/// The first mark that is due and not in the store; else the one whose counter tells that this node lives.
pub(crate) fn due_mark(seen: &Observed<'_>) -> Option<CompletedStep> {
    let own = match seen.store {
        StoreView::Answers(reading) => barrier::own_marks(reading.marks, seen.terms.seat),
        StoreView::Silent => return None,
    };
    let journal = seen.journal;
    let left = journal.left.filter(|_| !own.left).map(|reason| CompletedStep::Left { reason });
    match (journal.ended, journal.learned) {
        (Some(outcome), _) if own.ended != Some(outcome) => Some(CompletedStep::Ended { outcome }),
        (Some(_), _) => left,
        (None, Some((verdict, _))) => (own.learned != Some(verdict)).then_some(CompletedStep::Learned { verdict }),
        (None, None) if journal.left.is_some() => left,
        (None, None) => under_way(seen, own),
    }
}

fn under_way(seen: &Observed<'_>, own: MemberMarks) -> Option<CompletedStep> {
    let journal = seen.journal;
    let is_prepared = journal.inodes.is_some() && seen.host.placed.is(DataSide::New);
    let is_staged = journal.staged && seen.host.staging == StagingState::Proven;
    let served = journal.served.map(|facts| CompletedStep::Served { facts });
    let due = [
        (is_staged && own.staged.is_none()).then_some(CompletedStep::Staged),
        journal.safety.filter(|_| !own.safety).map(|taken| CompletedStep::Safety { taken }),
        (is_prepared && !own.prepared).then_some(CompletedStep::Prepared),
        served.filter(|_| own.served.is_none()),
        (journal.in_doubt && !own.verified).then_some(CompletedStep::Verified),
    ];
    let renewed = (is_staged && !is_prepared).then_some(CompletedStep::Staged);
    due.into_iter().flatten().next().or(renewed)
}
