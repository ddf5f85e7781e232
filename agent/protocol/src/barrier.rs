//! Barriers: which members have not shown yet what all must show. Pure.
//!
//! A later mark counts for an earlier one: a node that is Prepared was Staged, whatever became of that mark.

use lifeboat_crds::mark::{Outcome, RestoreVerdict, ServedFacts};

use crate::member_index::{MemberIndex, MemberSet};
use crate::observed::{MarkFreshness, MemberMarks};

fn missing(marks: &[MemberMarks], members: usize, shown: fn(&MemberMarks) -> bool) -> MemberSet {
    let there = |seat: MemberIndex| marks.get(usize::from(seat.0)).is_some_and(shown);
    (0..members).filter_map(|seat| u8::try_from(seat).ok().map(MemberIndex)).filter(|seat| !there(*seat)).collect()
}

fn was_prepared(marks: &MemberMarks) -> bool {
    marks.prepared || marks.served.is_some() || marks.verified
}

/// Members that were not seen Staged, or were, but not lately.
pub(crate) fn not_staged(marks: &[MemberMarks], members: usize) -> MemberSet {
    missing(marks, members, |marks| marks.staged == Some(MarkFreshness::Fresh) || was_prepared(marks))
}

/// Whether the node that takes the safety backup is through with it. Nobody stops anything before, so a member that
/// stopped proves it too.
pub(crate) fn is_safe(marks: &[MemberMarks]) -> bool {
    marks.iter().any(|marks| marks.safety || was_prepared(marks))
}

pub(crate) fn not_prepared(marks: &[MemberMarks], members: usize) -> MemberSet {
    missing(marks, members, was_prepared)
}

pub(crate) fn not_served(marks: &[MemberMarks], members: usize) -> MemberSet {
    missing(marks, members, |marks| marks.served.is_some())
}

pub(crate) fn not_verified(marks: &[MemberMarks], members: usize) -> MemberSet {
    missing(marks, members, |marks| marks.verified)
}

/// Whether every member that serves, serves the same as this node.
pub(crate) fn all_equal(marks: &[MemberMarks], own: ServedFacts) -> bool {
    marks.iter().filter_map(|marks| marks.served).all(|facts| facts == own)
}

pub(crate) fn own_marks(marks: &[MemberMarks], seat: MemberIndex) -> MemberMarks {
    marks.get(usize::from(seat.0)).copied().unwrap_or_default()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MarkedDecision {
    Nothing,
    One(RestoreVerdict),
    /// Both; no member that keeps to the protocol wrote that.
    Both,
}

/// What the marks say was decided. A member that ended was certain; one that had learnt it only may have learnt another
/// since.
pub(crate) fn decision_in_marks(marks: &[MemberMarks]) -> MarkedDecision {
    let says = |shown: fn(&MemberMarks) -> Option<RestoreVerdict>| {
        let has = |verdict| marks.iter().any(|marks| shown(marks) == Some(verdict));
        match (has(RestoreVerdict::Commit), has(RestoreVerdict::Rollback)) {
            (false, false) => MarkedDecision::Nothing,
            (true, false) => MarkedDecision::One(RestoreVerdict::Commit),
            (false, true) => MarkedDecision::One(RestoreVerdict::Rollback),
            (true, true) => MarkedDecision::Both,
        }
    };
    match says(|marks| marks.ended.map(Outcome::verdict)) {
        MarkedDecision::Nothing => says(|marks| marks.learned),
        told @ (MarkedDecision::One(_) | MarkedDecision::Both) => told,
    }
}

pub(crate) fn has_ended_by(marks: &[MemberMarks], verdict: RestoreVerdict) -> bool {
    marks.iter().any(|marks| marks.ended == Some(verdict.outcome()))
}

/// Whether a member gave up. It was not Verified then and never will be, so no Commit can exist.
pub(crate) fn has_left(marks: &[MemberMarks]) -> bool {
    marks.iter().any(|marks| marks.left)
}
