//! The condition ClusterHealthy, from the checks that the agents report after a restore. Pure.
//!
//! The operator makes no check itself: it may read neither Secrets nor nodes. No other condition depends on this one.

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use lifeboat_crds::cluster_check::{ClusterCheck, ClusterCheckName, ClusterCheckResult};
use lifeboat_crds::condition::find;
use lifeboat_crds::{ConditionStatus, ConditionType, Reason};

use super::{RestoreDecision, RestoreEvaluation, set_condition};
use crate::assignment::node_of;
use crate::cluster_checks::{CHECKED_FOR, describe_check, worst_of_each, worst_result};
use crate::conditions::ConditionDraft;
use crate::{after, until};

/// How long after a restore the condition waits for the agents' results.
const REPORTED_WITHIN: SignedDuration = SignedDuration::from_mins(5);

pub(super) struct HealthUpdate {
    condition: ConditionDraft,
    recheck_after: Option<Duration>,
}

pub(super) fn show_health(decision: &mut RestoreDecision, update: Option<HealthUpdate>, now: Timestamp) {
    let Some(HealthUpdate { condition, recheck_after }) = update else { return };
    set_condition(&mut decision.status, condition, now);
    decision.requeue_after = decision.requeue_after.into_iter().chain(recheck_after).min();
}

impl RestoreEvaluation<'_> {
    /// Updates `status.checks`. Returns `None` if the condition stays as it is.
    pub(super) fn evaluate_health(&mut self) -> Option<HealthUpdate> {
        self.status.decision.as_ref().filter(|decision| *decision == "Commit")?;
        let shown = find(&self.status.conditions, ConditionType::ClusterHealthy);
        let shown = shown.and_then(|condition| Reason::parse(&condition.reason));
        let Some(ended) = self.told().filter(|told| told.is_restored()).and_then(|told| told.ended_at()) else {
            let message = "another restore ran before the checks finished";
            let condition = unknown(Reason::ChecksIncomplete, message.to_owned());
            return (shown == Some(Reason::Pending)).then_some(HealthUpdate { condition, recheck_after: None });
        };
        // The condition describes the restore, not what happens to the cluster later.
        let is_old = self.now >= after(ended, CHECKED_FOR);
        if shown == Some(Reason::Succeeded) || is_old && shown != Some(Reason::Pending) {
            return None;
        }
        let (reported, silent) = self.reported_checks();
        let deadline = after(ended, REPORTED_WITHIN);
        let is_waiting = self.now < deadline;
        let mut checks = worst_of_each(reported);
        if checks.is_empty() && !self.status.checks.is_empty() && shown != Some(Reason::Pending) {
            // The agents are restarting.
            return None;
        }
        if !is_waiting {
            let overdue = checks.iter_mut().filter(|check| check.outcome() == ClusterCheckResult::Pending);
            overdue.for_each(|check| check.result = ClusterCheckResult::NotChecked.to_string());
        }
        let missing = (!silent.is_empty()).then(|| missing_reports(&silent, is_waiting));
        let all = worst_of_each(checks.iter().chain(&missing));
        // A restore may have reverted the CRD to a version without this field. Then no agent can report either.
        self.status.checks = if checks.is_empty() { Vec::new() } else { all.clone() };
        let condition = condition_of(&all);
        let recheck_after = (condition.reason == Reason::Pending).then(|| until(deadline, self.now));
        Some(HealthUpdate { condition, recheck_after })
    }

    /// The checks that agents report for this restore, and the nodes whose agents report none.
    fn reported_checks(&self) -> (Vec<&ClusterCheck>, Vec<String>) {
        let (mut checks, mut silent) = (Vec::new(), Vec::new());
        let mut members: Vec<_> = self.observed.members.iter().map(|seen| (node_of(seen), seen)).collect();
        members.sort_by(|(one, _), (other, _)| one.cmp(other));
        for (node, seen) in members.into_iter().filter(|(node, _)| self.asked.wants(node)) {
            let report = seen.member.status.as_ref().and_then(|status| status.facts.cluster_checks.as_ref());
            match report.filter(|report| self.status.restore_id.as_ref() == Some(&report.restore_id)) {
                Some(report) => checks.extend(&report.checks),
                None => silent.push(node.to_string()),
            }
        }
        (checks, silent)
    }
}

/// Each agent checks the API server of its own node, so that check is incomplete without it.
fn missing_reports(nodes: &[String], is_waiting: bool) -> ClusterCheck {
    let result = if is_waiting { ClusterCheckResult::Pending } else { ClusterCheckResult::NotChecked };
    let message = format!("no checks were reported by the agent on {}", nodes.join(", "));
    let fix = "Run `lifeboat restore check` on those nodes, or `kubectl lifeboat doctor`.";
    ClusterCheck::new(ClusterCheckName::ApiServers, result, &message, Some(fix))
}

fn unknown(reason: Reason, message: String) -> ConditionDraft {
    ConditionDraft::new(ConditionType::ClusterHealthy, ConditionStatus::Unknown, reason, message)
}

fn condition_of(checks: &[ClusterCheck]) -> ConditionDraft {
    let mut open: Vec<&ClusterCheck> =
        checks.iter().filter(|check| check.outcome() != ClusterCheckResult::Passed).collect();
    open.sort_by_key(|check| std::cmp::Reverse(check.outcome()));
    let message = open.into_iter().map(describe_check).collect::<Vec<_>>().join(" ");
    match worst_result(checks) {
        ClusterCheckResult::Passed => {
            ConditionDraft::new(ConditionType::ClusterHealthy, true, Reason::Succeeded, "all checks passed")
        }
        ClusterCheckResult::Failed => {
            ConditionDraft::new(ConditionType::ClusterHealthy, false, Reason::ChecksFailed, message)
        }
        ClusterCheckResult::Pending => unknown(Reason::Pending, message),
        ClusterCheckResult::NotChecked => unknown(Reason::ChecksIncomplete, message),
    }
}
