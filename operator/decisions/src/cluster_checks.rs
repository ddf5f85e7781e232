//! Whether a cluster works: after a restore or a rebuild, and for `kubectl lifeboat doctor`. Pure: observations in,
//! checks out. `lifeboat_recovery::cluster_probe` makes the observations.

mod evaluation;
pub mod observed;
#[cfg(test)]
mod tests;

use jiff::SignedDuration;
use lifeboat_crds::cluster_check::{ClusterCheck, ClusterCheckResult};

pub use self::evaluation::{CheckTimes, evaluate_cluster};
use crate::screen::ScreenText;

/// How long after a restore components may still be starting. A controller waits 15 s for the restored lease to
/// expire, a kubelet reconnects within 30 s, and the operator restarts before it probes the locations.
pub const STARTUP_TIME: SignedDuration = SignedDuration::from_secs(90);
/// How long after a restore the agents repeat checks that have not passed.
pub const CHECKED_FOR: SignedDuration = SignedDuration::from_hours(24);

/// Without any check, nothing has passed.
pub fn worst_result(checks: &[ClusterCheck]) -> ClusterCheckResult {
    checks.iter().map(ClusterCheck::outcome).max().unwrap_or(ClusterCheckResult::NotChecked)
}

/// Whether waiting may change a result.
pub fn is_pending(checks: &[ClusterCheck]) -> bool {
    checks.iter().any(|check| check.outcome() == ClusterCheckResult::Pending)
}

/// One check of each name: the first with the worst result.
pub fn worst_of_each<'c>(checks: impl IntoIterator<Item = &'c ClusterCheck>) -> Vec<ClusterCheck> {
    let mut worst: Vec<ClusterCheck> = Vec::new();
    for check in checks {
        match worst.iter_mut().find(|known| known.name == check.name) {
            Some(known) if known.outcome() < check.outcome() => known.clone_from(check),
            Some(_) => {}
            None => worst.push(check.clone()),
        }
    }
    worst
}

const fn label(result: ClusterCheckResult) -> &'static str {
    match result {
        ClusterCheckResult::Passed => "ok",
        ClusterCheckResult::NotChecked => "not checked",
        ClusterCheckResult::Pending => "pending",
        ClusterCheckResult::Failed => "FAILED",
    }
}

/// One check with its fix, for the message of a condition.
pub fn describe_check(check: &ClusterCheck) -> String {
    let fix = check.fix.as_ref().map(|fix| format!(" {fix}")).unwrap_or_default();
    format!("{} {}: {}.{fix}", check.name, label(check.outcome()).to_lowercase(), check.message)
}

/// The last lines of a command. They are not wrapped, so that the commands in a fix can be copied.
pub fn checks_text(checks: &[ClusterCheck]) -> String {
    let mut screen = ScreenText::new(usize::MAX);
    screen.paragraph(match worst_result(checks) {
        ClusterCheckResult::Passed => "The cluster passed all checks:",
        ClusterCheckResult::NotChecked | ClusterCheckResult::Pending => "No check failed, but some are incomplete:",
        ClusterCheckResult::Failed => "The cluster FAILED some checks:",
    });
    for check in checks {
        screen.item(&format!("  {:<12}", label(check.outcome())), &format!("{}: {}", check.name, check.message));
        if let Some(fix) = &check.fix {
            screen.item(&format!("  {:<12}-> ", ""), fix);
        }
    }
    screen.into_text()
}
