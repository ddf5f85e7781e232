//! Which archives of a schedule stay and which go, and why.
//!
//! Pure, and shared by the operator and `lifeboat backup retention`. What is not known to be good is never counted and,
//! as long as there is nothing better, never let go; in doubt everything stays. Deletes nothing.

mod buckets;
mod objects;
mod reasons;
mod unit;

use std::cmp::Reverse;
use std::collections::BTreeMap;

use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use lifeboat_crds::backup::ExpiryDecision;
use lifeboat_crds::schedule::Retention;

pub use objects::{
    ExpiryUpdate, ObservedRetention, PastRestore, ScheduledRun, decide_retention, is_covered, is_deletion_requested,
    is_from_earlier_schedule, is_remaining, is_void, last_reported_restore, last_restore, past_restores, scheduled_run,
};
pub use reasons::{RetentionReason, describe_policy};

use crate::after;
use buckets::{KeepReasonsBySlot, kept_by_rules};
use reasons::describe_rules;

/// Most archives that are looked at before another goes.
const MOST_REMAINING: usize = 16;

/// One archive as retention sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RetentionCandidate {
    pub name: String,
    /// The run it is of: the copies of one run share it and count as one.
    pub slot: Timestamp,
    pub worth: ArchiveHealth,
    /// Why it is kept for ever, where somebody said so.
    pub pin: Option<String>,
    /// Why nothing may be deleted at present where it lies.
    pub hold: Option<String>,
}

/// What an archive is worth to the policy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ArchiveHealth {
    /// It is there and proven.
    Good,
    /// It may be of use, but nobody may count on it; in words why.
    NotCounted(String),
}

/// How the newest run of the schedule that is over ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NewestRun {
    Failed,
    /// It succeeded, or there is none.
    NotFailed,
}

/// What is known when archives are judged.
#[derive(Clone, Debug)]
pub struct RetentionInput<'a> {
    /// Every archive of the schedule, in any order.
    pub holdings: &'a [RetentionCandidate],
    pub policy: &'a Retention,
    /// Where hours, days, weeks, months and years begin.
    pub zone: &'a TimeZone,
    /// How the newest run ended.
    pub newest_run: NewestRun,
}

/// What is to become of an archive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RetentionDecision {
    /// Whether it stays.
    pub decision: ExpiryDecision,
    /// Why; never empty.
    pub reasons: Vec<RetentionReason>,
}

impl RetentionDecision {
    fn keep(reasons: Vec<RetentionReason>) -> Self {
        Self { decision: ExpiryDecision::Keep, reasons }
    }

    fn expire(why: RetentionReason) -> Self {
        Self { decision: ExpiryDecision::Expire, reasons: vec![why] }
    }

    /// Whether it stays.
    pub fn is_keep(&self) -> bool {
        match self.decision {
            ExpiryDecision::Keep => true,
            ExpiryDecision::Expire => false,
        }
    }
}

/// Judges every archive; the verdicts are in the order of the holdings.
///
/// Of the runs with a good archive, the newest of each hour, day, week, month and year stay, as many as the policy
/// says, and the newest `keepLast`. `maxAgeDays` lets go whatever is older, except the newest `minimumHealthy` runs;
/// while the newest run failed, except the newest `keepLast` too.
pub fn judge_archives(judged: &RetentionInput<'_>, now: Timestamp) -> Vec<RetentionDecision> {
    let RetentionInput { holdings, policy, zone, newest_run: _ } = judged;
    let mut good: Vec<Timestamp> =
        holdings.iter().filter(|holding| holding.worth == ArchiveHealth::Good).map(|holding| holding.slot).collect();
    good.sort_unstable_by(|one, other| other.cmp(one));
    good.dedup();
    let kept = kept_by_rules(&good, policy, zone);
    let ranks: BTreeMap<Timestamp, usize> = good.iter().enumerate().map(|(rank, slot)| (*slot, rank)).collect();
    let floor = MinimumHealthyRuns::of(judged, good.len());
    let oldest = policy.max_age_days.map(|days| {
        let age = SignedDuration::from_hours(i64::from(days).saturating_mul(24));
        (days, after(now, -age))
    });
    holdings.iter().map(|holding| judge_one(holding, &kept, ranks.get(&holding.slot), &floor, oldest, policy)).collect()
}

/// Which archives are to be seen, whole, before any that a policy lets go is deleted, as places among the holdings: of
/// the newest good runs one each, as many as `minimumHealthy` says. They stay by every policy ([`judge_archives`]), and
/// what is known of them may be as old as the last listing. Never empty where anything goes.
pub fn remaining_archives(judged: &RetentionInput<'_>) -> Vec<usize> {
    let RetentionInput { holdings, policy, zone: _, newest_run: _ } = judged;
    let good = holdings.iter().enumerate().filter(|(_, holding)| holding.worth == ArchiveHealth::Good);
    // The copies of a run count as one.
    let newest: BTreeMap<Reverse<Timestamp>, usize> =
        good.map(|(place, holding)| (Reverse(holding.slot), place)).collect();
    newest.into_values().take(count(policy.minimum_healthy).clamp(1, MOST_REMAINING)).collect()
}

/// The newest good runs that never go.
struct MinimumHealthyRuns {
    minimum: usize,
    while_failing: usize,
    is_reached: bool,
}

impl MinimumHealthyRuns {
    fn of(judged: &RetentionInput<'_>, good: usize) -> Self {
        let RetentionInput { holdings: _, policy, zone: _, newest_run } = judged;
        // Never the last good one, whatever the policy says.
        let minimum = count(policy.minimum_healthy).max(1);
        let while_failing = match newest_run {
            NewestRun::Failed => count(policy.keep_last),
            NewestRun::NotFailed => 0,
        };
        Self { minimum, while_failing, is_reached: good >= minimum.max(while_failing) }
    }

    fn reason(&self, rank: usize) -> Option<RetentionReason> {
        let Self { minimum, while_failing, is_reached: _ } = self;
        if rank < *minimum {
            return Some(RetentionReason::MinimumHealthy { of: *minimum });
        }
        (rank < *while_failing).then_some(RetentionReason::NewestRunFailed { of: *while_failing })
    }
}

fn judge_one(
    holding: &RetentionCandidate,
    kept: &KeepReasonsBySlot,
    rank: Option<&usize>,
    floor: &MinimumHealthyRuns,
    oldest: Option<(i32, Timestamp)>,
    policy: &Retention,
) -> RetentionDecision {
    let RetentionCandidate { name: _, slot, worth, pin, hold } = holding;
    if let Some(words) = pin {
        return RetentionDecision::keep(vec![RetentionReason::Pinned(words.clone())]);
    }
    let outlived = oldest.filter(|(_, oldest)| slot < oldest).map(|(days, _)| RetentionReason::OlderThan { days });
    let verdict = match worth {
        ArchiveHealth::NotCounted(words) => match outlived {
            // While there are too few good ones, these may be all there is.
            Some(why) if floor.is_reached => RetentionDecision::expire(why),
            Some(_) | None => RetentionDecision::keep(vec![RetentionReason::NotCounted(words.clone())]),
        },
        ArchiveHealth::Good => {
            let rules = kept.get(slot).cloned().unwrap_or_default();
            let protected = rank.and_then(|rank| floor.reason(*rank));
            match (outlived, rules.is_empty(), protected) {
                (None, false, _) => RetentionDecision::keep(rules),
                (None, true, Some(why)) | (Some(_), _, Some(why)) => RetentionDecision::keep(vec![why]),
                (None, true, None) => match policy.max_age_days {
                    Some(days) if !has_rules(policy) => {
                        RetentionDecision::keep(vec![RetentionReason::YoungEnough { days }])
                    }
                    Some(_) | None => {
                        RetentionDecision::expire(RetentionReason::NoRule { policy: describe_rules(policy) })
                    }
                },
                (Some(why), _, None) => RetentionDecision::expire(why),
            }
        }
    };
    match hold {
        Some(words) if !verdict.is_keep() => RetentionDecision::keep(vec![RetentionReason::Paused(words.clone())]),
        Some(_) | None => verdict,
    }
}

/// Whether anything but age lets archives go: whoever names an age alone wants to keep what is younger.
pub(crate) const fn has_rules(policy: &Retention) -> bool {
    let Retention { keep_last, keep_hourly, keep_daily, keep_weekly, keep_monthly, keep_yearly, .. } = policy;
    *keep_last > 0 || *keep_hourly > 0 || *keep_daily > 0 || *keep_weekly > 0 || *keep_monthly > 0 || *keep_yearly > 0
}

fn count(number: i32) -> usize {
    usize::try_from(number).unwrap_or(0)
}

#[cfg(test)]
#[path = "retention_tests.rs"]
mod tests;
