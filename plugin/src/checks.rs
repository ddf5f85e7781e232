//! What is well and what is not, each finding with its cure. Pure: the same observation gives the same checks.

mod agents;
mod archives;
mod cluster;
mod operator;
mod restores;
mod rights;
mod schedules;
mod stores;

use lifeboat_crds::condition::{find, is_true};
use lifeboat_crds::{Condition, ConditionType, Reason};
use serde::Serialize;

use crate::cluster::ReadableObjects;
use crate::observed::{ObservedInstallation, ObservedResult};

/// A page of the manual, where somebody at a laptop finds it.
macro_rules! page {
    ($path:literal) => {
        concat!(env!("CARGO_PKG_REPOSITORY"), "/blob/v", env!("CARGO_PKG_VERSION"), "/", $path)
    };
}
use page;

/// What a check is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum CheckArea {
    /// The program that decides.
    Operator,
    /// The programs on the masters.
    Agents,
    /// etcd's members.
    Etcd,
    /// Certificates for etcd.
    Certificates,
    /// Clocks of machines and stores.
    Clocks,
    /// Room on disks and in etcd's quota.
    Room,
    /// When backups are taken.
    Schedules,
    /// Where they go.
    Stores,
    /// The archives.
    Backups,
    /// Restores that are not over.
    Restores,
    /// API servers, Secrets, controllers and nodes.
    Cluster,
    /// What the person may do.
    Rights,
}

/// How something stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum CheckResult {
    /// As it should be.
    Well,
    /// To be known; nothing is wrong.
    Notice,
    /// Something is to be done.
    NotWell,
    /// It could not be looked at.
    Unknown,
}

/// One finding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct HealthCheck {
    /// What it is about.
    pub area: CheckArea,
    /// How it stands.
    pub verdict: CheckResult,
    /// In words.
    pub finding: String,
    /// What to do.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cure: Option<String>,
}

impl HealthCheck {
    fn new(area: CheckArea, verdict: CheckResult, finding: impl Into<String>) -> Self {
        Self { area, verdict, finding: finding.into(), cure: None }
    }

    fn well(area: CheckArea, finding: impl Into<String>) -> Self {
        Self::new(area, CheckResult::Well, finding)
    }

    fn notice(area: CheckArea, finding: impl Into<String>) -> Self {
        Self::new(area, CheckResult::Notice, finding)
    }

    fn not_well(area: CheckArea, finding: impl Into<String>, cure: impl Into<String>) -> Self {
        Self::new(area, CheckResult::NotWell, finding).cured_by(cure)
    }

    fn cured_by(self, cure: impl Into<String>) -> Self {
        Self { cure: Some(cure.into()), ..self }
    }
}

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
    checks.sort_by_key(|check| check.area);
    checks
}

/// Whether nothing is to be done, as far as all could be looked at.
pub fn is_well(checks: &[HealthCheck]) -> bool {
    checks.iter().all(|check| matches!(check.verdict, CheckResult::Well | CheckResult::Notice))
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
