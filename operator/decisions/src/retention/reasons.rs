//! Why an archive stays or goes, in words. In objects they are such that one more run alters few of them: a rank would
//! alter all.

use lifeboat_crds::schedule::Retention;

use super::unit::CalendarUnit;

/// Longest reason in an object, characters.
const LONGEST: usize = 256;

/// A reason to keep an archive or to let it go.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RetentionReason {
    /// Somebody pinned it.
    Pinned(String),
    /// It counts for nothing, so no rule can let it go.
    NotCounted(String),
    /// One of the newest.
    Last {
        /// Which of them, from 1.
        rank: usize,
        /// How many are kept.
        of: usize,
    },
    /// The newest of its hour, day, week, month or year.
    Bucket {
        /// Of which length.
        unit: CalendarUnit,
        bucket: String,
        /// Which of those kept, from 1 as the newest.
        rank: usize,
        /// How many are kept.
        of: usize,
    },
    /// One of the verified ones that are never let go.
    MinimumHealthy {
        /// How many there must be.
        of: usize,
    },
    /// The newest run failed, and there would be too few.
    NewestRunFailed {
        /// How many there must be.
        of: usize,
    },
    /// It would go, but nothing is deleted at present.
    Paused(String),
    /// It is too old.
    OlderThan {
        /// The greatest age, days.
        days: i32,
    },
    /// There is no rule but the greatest age.
    YoungEnough { days: i32 },
    /// No rule keeps it.
    NoRule {
        /// The rules.
        policy: String,
    },
}

impl RetentionReason {
    /// As it stands in an object.
    pub fn status_text(&self) -> String {
        let words = match self {
            Self::Pinned(words) => format!("pinned: {words}"),
            Self::NotCounted(words) => format!("not counted: {words}"),
            Self::Last { rank: _, of } => format!("last {of}"),
            Self::Bucket { unit, bucket, rank: _, of: _ } => format!("{} {bucket}", unit.as_str()),
            Self::MinimumHealthy { of } => format!("minimum healthy {of}"),
            Self::NewestRunFailed { of } => format!("the newest run failed, so the last {of} are kept"),
            Self::Paused(words) => format!("would expire, but nothing is deleted while {words}"),
            Self::OlderThan { days } => format!("older than {}", days_words(*days)),
            Self::YoungEnough { days } => format!("not older than {}", days_words(*days)),
            Self::NoRule { policy } => format!("kept by no rule ({policy})"),
        };
        words.chars().take(LONGEST).collect()
    }

    /// As a table shows it, with the rank.
    pub fn table_text(&self) -> String {
        match self {
            Self::Last { rank, of } => format!("last {rank} of {of}"),
            Self::Bucket { unit, bucket: _, rank, of } => format!("{} {rank} of {of}", unit.as_str()),
            Self::Pinned(_)
            | Self::NotCounted(_)
            | Self::MinimumHealthy { .. }
            | Self::NewestRunFailed { .. }
            | Self::Paused(_)
            | Self::OlderThan { .. }
            | Self::YoungEnough { .. }
            | Self::NoRule { .. } => self.status_text(),
        }
    }
}

fn days_words(days: i32) -> String {
    if days == 1 { "1 day".to_owned() } else { format!("{days} days") }
}

/// A policy in words: `last 7, daily 7, weekly 4, monthly 6; none older than 30 days, but for the newest 3`.
pub fn describe_policy(policy: &Retention) -> String {
    let rules = describe_rules(policy);
    match policy.max_age_days {
        Some(days) => {
            format!("{rules}; none older than {}, except the newest {}", days_words(days), policy.minimum_healthy)
        }
        // Of a run a day, or of an hour, the rules may keep fewer than there must be.
        None if most_kept(policy) < policy.minimum_healthy => {
            format!("{rules}, and never fewer than {}", policy.minimum_healthy)
        }
        None => rules,
    }
}

const fn most_kept(policy: &Retention) -> i32 {
    let Retention { keep_last, keep_hourly, keep_daily, keep_weekly, keep_monthly, keep_yearly, .. } = policy;
    let (short, long) = (keep_last.saturating_add(*keep_hourly), keep_daily.saturating_add(*keep_weekly));
    short.saturating_add(long).saturating_add(*keep_monthly).saturating_add(*keep_yearly)
}

/// What keeps archives in words: `last 7, daily 7, weekly 4, monthly 6`; without any rule, what stays all the same.
pub(super) fn describe_rules(policy: &Retention) -> String {
    let Retention {
        keep_last,
        keep_hourly,
        keep_daily,
        keep_weekly,
        keep_monthly,
        keep_yearly,
        max_age_days: _,
        minimum_healthy,
    } = policy;
    let rules = [
        ("last", keep_last),
        ("hourly", keep_hourly),
        ("daily", keep_daily),
        ("weekly", keep_weekly),
        ("monthly", keep_monthly),
        ("yearly", keep_yearly),
    ];
    let words: Vec<String> =
        rules.iter().filter(|(_, number)| **number > 0).map(|(rule, number)| format!("{rule} {number}")).collect();
    if words.is_empty() { format!("minimum healthy {minimum_healthy}") } else { words.join(", ") }
}
