//! The findings of `status` and `doctor`, as both binaries print them in JSON.

use serde::Serialize;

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
    pub fn new(area: CheckArea, verdict: CheckResult, finding: impl Into<String>) -> Self {
        Self { area, verdict, finding: finding.into(), cure: None }
    }

    pub fn well(area: CheckArea, finding: impl Into<String>) -> Self {
        Self::new(area, CheckResult::Well, finding)
    }

    pub fn notice(area: CheckArea, finding: impl Into<String>) -> Self {
        Self::new(area, CheckResult::Notice, finding)
    }

    pub fn not_well(area: CheckArea, finding: impl Into<String>, cure: impl Into<String>) -> Self {
        Self::new(area, CheckResult::NotWell, finding).cured_by(cure)
    }

    pub fn cured_by(self, cure: impl Into<String>) -> Self {
        Self { cure: Some(cure.into()), ..self }
    }
}

/// Whether nothing is to be done, as far as all could be looked at.
pub fn is_well(checks: &[HealthCheck]) -> bool {
    checks.iter().all(|check| matches!(check.verdict, CheckResult::Well | CheckResult::Notice))
}
