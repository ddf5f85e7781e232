//! What is well and what is not, each finding with its cure. Pure: the same observation gives the same checks.

mod agents;
mod archives;
mod cluster;
mod operator;
mod restores;
mod rights;
mod schedules;
mod stores;

pub use lifeboat_cli::health::{CheckArea, CheckResult, HealthCheck, is_well};
use lifeboat_crds::condition::{find, is_true};
use lifeboat_crds::{Condition, ConditionType, Reason};

use crate::cluster::ReadableObjects;
use crate::freshness::{Staleness, operator_staleness};
use crate::observed::{ObservedInstallation, ObservedResult};

/// A page of the manual, where somebody at a laptop finds it.
macro_rules! page {
    ($path:literal) => {
        concat!(env!("CARGO_PKG_REPOSITORY"), "/blob/v", env!("CARGO_PKG_VERSION"), "/", $path)
    };
}
pub(crate) use page;

/// Judges everything that was read.
pub fn examine(observed: &ObservedInstallation) -> Vec<HealthCheck> {
    let mut checks = operator::examine(observed);
    checks.extend(agents::examine(observed));
    checks.extend(schedules::examine(observed));
    checks.extend(stores::examine(observed));
    checks.extend(archives::examine(observed));
    checks.extend(restores::examine(observed));
    checks.extend(cluster::examine(observed));
    checks.extend(observed.details.iter().flat_map(|details| rights::examine(&details.rights)));
    if operator_staleness(observed).is_some() {
        // These findings repeat conditions that the operator wrote.
        let areas = [CheckArea::Etcd, CheckArea::Schedules, CheckArea::Stores, CheckArea::Backups];
        for check in checks.iter_mut().filter(|check| check.verdict == CheckResult::Well && areas.contains(&check.area))
        {
            check.verdict = CheckResult::Unknown;
            check.finding.insert_str(0, "stale, and may no longer be true: ");
        }
    }
    checks.sort_by_key(|check| check.area);
    checks
}

fn stale_check(area: CheckArea, Staleness { message, is_certain }: Staleness, consequence: &str) -> HealthCheck {
    let verdict = if is_certain { CheckResult::NotWell } else { CheckResult::Unknown };
    HealthCheck::new(area, verdict, format!("{message}: {consequence}"))
}

/// The objects of a kind; says why where they could not be read.
fn seen<'o, K>(
    reading: &'o ObservedResult<ReadableObjects<K>>,
    area: CheckArea,
    checks: &mut Vec<HealthCheck>,
) -> Option<&'o [K]> {
    match reading {
        Ok(ReadableObjects { items, unreadable }) => {
            if !unreadable.is_empty() {
                let finding = format!("written by another version of Lifeboat: {}", unreadable.join(", "));
                checks.push(
                    HealthCheck::new(area, CheckResult::Unknown, finding).cured_by("use the plugin of that version"),
                );
            }
            Some(items)
        }
        Err(failure) => {
            checks.push(HealthCheck::new(area, CheckResult::Unknown, failure.to_string()));
            None
        }
    }
}

/// How an object stands by its own conditions.
#[derive(Clone, Debug, PartialEq, Eq)]
enum ObjectHealth<'o> {
    /// Nobody has looked at it yet.
    Unseen,
    /// As its spec says.
    Ready,
    Starting(&'o str),
    /// Something is wrong.
    Troubled(Option<Reason>, &'o str),
}

fn standing(conditions: &[Condition]) -> ObjectHealth<'_> {
    let Some(Condition { status, reason, message, .. }) = find(conditions, ConditionType::Ready) else {
        return ObjectHealth::Unseen;
    };
    let reason = Reason::parse(reason);
    let is_trouble = matches!(reason, Some(Reason::AgentUnavailable | Reason::NoHealthyMember | Reason::Retrying));
    match status.as_str() {
        "True" => ObjectHealth::Ready,
        "Unknown" if !is_trouble && !is_true(conditions, ConditionType::Stalled) => ObjectHealth::Starting(message),
        _ => ObjectHealth::Troubled(reason, message),
    }
}

/// Names in one line; of many, the first few.
fn listed(names: &[&str]) -> String {
    const SHOWN: usize = 5;
    let mut words = names.iter().take(SHOWN).copied().collect::<Vec<_>>().join(", ");
    if names.len() > SHOWN {
        words += &format!(" and {} more", names.len() - SHOWN);
    }
    words
}

#[cfg(test)]
#[path = "checks_tests.rs"]
pub mod tests;
