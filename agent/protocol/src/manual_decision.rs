//! The decision by hand: what a human may conclude from the journals when the store does not come back. Pure.
//!
//! The journals must stand still while the human looks: a node whose journal was read and that then writes a Commit
//! would be told Rollback. So a node first *surrenders* its journal, durably, and attempts nothing from then on; only a
//! surrendered journal is evidence that something was not attempted. It is given back only where the journals prove
//! that nobody can know: attempts are never taken back, so every later judgement comes to the same, also one by
//! somebody else who still holds older copies. A judgement by two humans at once is one judgement, for the journals
//! stand still.

use lifeboat_crds::mark::{Outcome, RestoreVerdict};

use crate::journal_summary::JournalSummary;
use crate::member_index::{MemberIndex, MemberSet};

// The names of release 0.1.0.
#[doc(hidden)]
pub use self::{JournalJudgement as Judgement, ManualVerdict as Word, judge_journals as judge};

/// What a human brings to a node. Only [`judge`] and an authentic decision make one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ManualVerdict(pub(crate) ManualVerdictContent);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum ManualVerdictContent {
    /// This was decided, and here is the proof.
    Proven(RestoreVerdict),
    /// Nothing else can have been decided, as all the journals say together.
    Judged(RestoreVerdict),
    /// Either may have been decided: go on with the store.
    Resume,
}

impl ManualVerdict {
    /// The word of an authentic `decision.json`, copied from another node or from the bucket.
    pub const fn decision(verdict: RestoreVerdict) -> Self {
        Self(ManualVerdictContent::Proven(verdict))
    }

    /// What to obey; `None` to go on with the store.
    pub const fn verdict(self) -> Option<RestoreVerdict> {
        match self.0 {
            ManualVerdictContent::Proven(verdict) | ManualVerdictContent::Judged(verdict) => Some(verdict),
            ManualVerdictContent::Resume => None,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JournalJudgement {
    /// This, to every node. Where both decisions were attempted it tells them to go on with the store.
    Tell(ManualVerdict),
    Missing(MemberSet),
    /// These may still write a decision: `lifeboat restore decide --surrender` there first.
    NotSurrendered(MemberSet),
    /// One journal proves Commit, another Rollback. No node that keeps to the protocol wrote that: compare the journals
    /// with docs/restore-protocol.md, Damage, before anything is started.
    Contradiction,
}

/// Judges the journals of all members, by seat; `None` for one that is not at hand.
pub fn judge_journals(journals: &[Option<JournalSummary>]) -> JournalJudgement {
    let proves = |verdict| journals.iter().flatten().any(|journal| proven(journal) == Some(verdict));
    match (proves(RestoreVerdict::Commit), proves(RestoreVerdict::Rollback)) {
        (true, true) => return JournalJudgement::Contradiction,
        (true, false) => {
            return JournalJudgement::Tell(ManualVerdict(ManualVerdictContent::Proven(RestoreVerdict::Commit)));
        }
        (false, true) => {
            return JournalJudgement::Tell(ManualVerdict(ManualVerdictContent::Proven(RestoreVerdict::Rollback)));
        }
        (false, false) => {}
    }
    let missing = seats(journals, |journal| journal.is_none());
    if !missing.is_empty() {
        return JournalJudgement::Missing(missing);
    }
    let moving = seats(journals, |journal| journal.is_some_and(|journal| !journal.surrendered));
    if !moving.is_empty() {
        return JournalJudgement::NotSurrendered(moving);
    }
    let attempted = |verdict| journals.iter().flatten().any(|journal| journal.attempted.of(verdict));
    JournalJudgement::Tell(ManualVerdict(
        match (attempted(RestoreVerdict::Commit), attempted(RestoreVerdict::Rollback)) {
            (false, _) => ManualVerdictContent::Judged(RestoreVerdict::Rollback),
            (true, false) => ManualVerdictContent::Judged(RestoreVerdict::Commit),
            (true, true) => ManualVerdictContent::Resume,
        },
    ))
}

fn proven(journal: &JournalSummary) -> Option<RestoreVerdict> {
    let learned = journal.learned.map(|(verdict, _)| verdict);
    // It was never Verified, so nobody can ever have seen all Verified.
    let left = journal.left.map(|_| RestoreVerdict::Rollback);
    journal.ended.map(Outcome::verdict).or(learned).or(left)
}

fn seats(journals: &[Option<JournalSummary>], holds: fn(&Option<JournalSummary>) -> bool) -> MemberSet {
    let numbered = journals.iter().zip(0..);
    numbered.filter(|(journal, _)| holds(journal)).map(|(_, seat)| MemberIndex(seat)).collect()
}
