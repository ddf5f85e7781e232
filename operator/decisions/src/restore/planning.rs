//! From the request to the approval: the backup, the agent's report, the plan, and whether it is approved as it is now.
//!
//! A plan is frozen: its figures stay as they were when it was made. What it rests on is looked at again each time, and
//! where that is no longer so the plan is another one. One that can be approved is always made upon a report of its
//! own, so that a code never comes back: what was approved while something else was shown starts nothing later.

use std::time::Duration;

use jiff::SignedDuration;
use lifeboat_crds::event::EventReason;
use lifeboat_crds::finding::kind_of;
use lifeboat_crds::restore::{ClusterRestore, PlannedBackup, RestorePlan, RestoreResult};
use lifeboat_crds::{Assignment, ConditionStatus, ConditionType, NodeName, Reason, Task, TaskError, label};

use super::latest::LatestRequest;
use super::member::member_advice;
use super::source::{RestoreSourceLookup, resolve_source};
use super::{ConditionsUpdate, RestoreEvaluation, RestoreTarget};
use crate::backup::is_permanent;
use crate::conditions::{ConditionDraft, ReadyState, condition_since, end_of_grace, human_duration, unready_since};
use crate::event::EventDraft;
use crate::retention::last_reported_restore;
use crate::{SILENCE, until};

/// Until something that makes no event, as silence, is looked for again.
const RECHECK: Duration = Duration::from_secs(15);
/// Until a plan that failed is tried again.
const RETRY: Duration = Duration::from_secs(30);
/// Until a plan with blockers is made again: at first, and at last.
const REPLAN: (Duration, Duration) = (Duration::from_secs(60), Duration::from_secs(600));

impl RestoreEvaluation<'_> {
    /// Makes the plan, step by step.
    pub(super) fn plan(&mut self) -> ConditionsUpdate {
        match self.asked {
            RestoreTarget::Cluster(request) => self.plan_cluster(request),
            RestoreTarget::Member(request) => self.plan_member(request),
        }
    }

    /// Finds the backup first.
    fn plan_cluster(&mut self, request: &ClusterRestore) -> ConditionsUpdate {
        let planned = self.status.plan.as_ref().and_then(|plan| plan.backup.as_ref());
        let annotations = self.observed.restore.metadata.annotations.as_ref();
        let other_cluster = annotations.and_then(|all| all.get(label::ALLOW_OTHER_CLUSTER)).map(String::as_str);
        let last_restore = last_reported_restore(self.observed.members.iter().map(|seen| &seen.member));
        let latest = LatestRequest::of(&self.observed.restore, &self.observed.backups, last_restore, self.now);
        // A choice from before the last restore is made again.
        let planned = planned.filter(|_| latest.is_none());
        let source = match latest.and_then(|latest| latest.awaited(&self.observed.locations, self.now)) {
            Some(message) => RestoreSourceLookup::Unfinished(message),
            None => resolve_source(request, other_cluster, &self.observed.backups, &self.observed.locations, planned),
        };
        match self.unlisted_safety_backup(request).map_or(source, RestoreSourceLookup::Found) {
            RestoreSourceLookup::Found(backup) => self.plan_with(request, &backup),
            RestoreSourceLookup::Unfinished(words) => {
                self.status.plan = None;
                let outcome = ReadyState::waiting(Reason::Pending, words);
                self.waits(&outcome, RECHECK)
            }
            RestoreSourceLookup::Missing(reason, words) => self.missing(reason, words),
        }
    }

    fn missing(&mut self, reason: Reason, words: String) -> ConditionsUpdate {
        self.status.plan = None;
        // Counted from when this was first shown; something else may have been the matter before.
        let since = unready_since(&self.status.conditions, self.now);
        let outcome = ReadyState::missing(reason, words, since, self.now);
        let look_again = end_of_grace(since, self.now).map_or(REPLAN.0, |end| until(end, self.now));
        self.waits(&outcome, look_again)
    }

    fn plan_with(&mut self, request: &ClusterRestore, backup: &PlannedBackup) -> ConditionsUpdate {
        let named = self.status.plan.as_ref().and_then(|plan| plan.backup.as_ref());
        // What only a manifest tells is not known yet of an archive without a record, nor its cluster of one with.
        let is_of = |named: &PlannedBackup| [named.cluster.as_str(), ""].contains(&backup.cluster.as_str());
        let is_named = named.is_some_and(|named| {
            named.backup_id == backup.backup_id && named.location == backup.location && is_of(named)
        });
        if !is_named {
            self.status.plan = None;
        }
        let draft = RestorePlan { backup: Some(backup.clone()), ..RestorePlan::default() };
        self.plan_from_report(&draft, |run, assignment, result| {
            let report = result.plan.as_ref().filter(|report| report.backup.backup_id == backup.backup_id)?;
            Some(run.compose(request, assignment, report, backup))
        })
    }

    /// Has an agent look, and makes the plan of what it reports. `draft` names what the plan is to be about; `compose`
    /// gives nothing where the report is about something else.
    pub(super) fn plan_from_report(
        &mut self,
        draft: &RestorePlan,
        compose: impl Fn(&Self, &Assignment, &RestoreResult) -> Option<RestorePlan>,
    ) -> ConditionsUpdate {
        let Some(assignment) = self.assignment().filter(|assignment| assignment.task == Task::Plan).cloned() else {
            self.status.plan = None;
            return self.ask(draft, None);
        };
        let is_silent = self.observed.execution_unchanged_for >= SILENCE;
        match self.own_result() {
            Some(RestoreResult { error: Some(error), .. }) => {
                let error = error.clone();
                self.failed(&assignment, &error)
            }
            Some(result) => match compose(self, &assignment, result) {
                Some(plan) => self.planned(draft, &assignment, plan),
                None => {
                    let words =
                        format!("the agent on {} returned no plan for the requested restore", assignment.node_name);
                    self.failed(&assignment, &TaskError::new(Reason::SnapshotFailed, words))
                }
            },
            None if is_silent => self.ask(draft, Some(&assignment.node_name)),
            None => self.under_way(&assignment.node_name),
        }
    }

    /// Asks an agent for a report, and names what it is to be about.
    fn ask(&mut self, draft: &RestorePlan, failed_last: Option<&NodeName>) -> ConditionsUpdate {
        let node = match self.choose(failed_last) {
            Ok(node) => node,
            Err(words) => {
                let outcome = ReadyState::waiting(Reason::NoHealthyMember, words);
                return self.waits(&outcome, RECHECK);
            }
        };
        if self.status.plan.is_none() {
            self.status.plan = Some(draft.clone());
        }
        self.assign(node.clone(), Task::Plan);
        self.under_way(&node)
    }

    /// Nothing is known yet, or what was known is looked at again: a plan with blockers is shown until then.
    fn under_way(&mut self, node: &NodeName) -> ConditionsUpdate {
        let left = SILENCE.saturating_sub(self.observed.execution_unchanged_for);
        if let Some(plan) = self.status.plan.clone().filter(|plan| !plan.blockers.is_empty()) {
            return self.refused(&plan, left);
        }
        let words = match self.status.plan.as_ref().and_then(|plan| plan.nonce.as_ref()) {
            Some(_) => {
                format!("the plan is out of date: the agent on {node} is checking the backup and the cluster again")
            }
            None => format!("the agent on {node} is checking the backup and the cluster; nothing has been changed"),
        };
        let outcome = ReadyState::waiting(Reason::Planning, words);
        self.waits(&outcome, left)
    }

    fn failed(&mut self, assignment: &Assignment, error: &TaskError) -> ConditionsUpdate {
        let (reason, node) = (error.reason(), &assignment.node_name);
        let pause = if is_permanent(reason) { REPLAN.0 } else { RETRY };
        let waited = self.observed.execution_unchanged_for;
        if waited >= pause
            && let Ok(next) = self.choose(Some(node))
        {
            self.assign(next.clone(), Task::Plan);
            return self.under_way(&next);
        }
        let words = format!("planning failed on {node}: {}", error.message);
        let outcome = if is_permanent(reason) {
            ReadyState::failed(reason, words)
        } else {
            ReadyState::failing_for_now(reason, words)
        };
        self.waits(&outcome, pause.saturating_sub(waited).max(RECHECK))
    }

    /// Without a plan that could be approved.
    fn waits(&self, outcome: &ReadyState, look_again: Duration) -> ConditionsUpdate {
        let mut shown = outcome.shown();
        shown.push(ConditionDraft::new(
            ConditionType::PlanReady,
            ConditionStatus::Unknown,
            Reason::Planning,
            "there is no plan yet",
        ));
        shown.push(ConditionDraft::new(ConditionType::Approved, false, Reason::Planning, "there is no plan yet"));
        ConditionsUpdate::Shown { shown, look_again: Some(look_again) }
    }

    /// The report is there, and `now` the plan it gives by what is known of all masters now.
    fn planned(&mut self, draft: &RestorePlan, assignment: &Assignment, now: RestorePlan) -> ConditionsUpdate {
        let stored = self.status.plan.clone().unwrap_or_default();
        let plan = if stored.nonce != now.nonce {
            self.replace(&stored, now)
        } else if stored.approval_code == now.approval_code {
            stored
        } else if now.blockers.is_empty() {
            return self.ask(draft, None);
        } else {
            self.replace(&stored, now)
        };
        if plan.blockers.is_empty() { self.await_approval(&plan, assignment) } else { self.await_mending(&plan, draft) }
    }

    fn replace(&mut self, stored: &RestorePlan, plan: RestorePlan) -> RestorePlan {
        if plan.blockers.is_empty() {
            self.events.push(EventDraft::new(EventReason::PlanReady, advice(&plan)));
        } else if !stored.blockers.iter().map(|line| kind_of(line)).eq(plan.blockers.iter().map(|line| kind_of(line))) {
            self.events.push(EventDraft::new(EventReason::PlanRefused, refusal(&plan)));
        }
        self.status.plan = Some(plan.clone());
        plan
    }

    /// A plan with blockers is made again, ever more seldom: each time an agent reads every key of etcd.
    fn await_mending(&mut self, plan: &RestorePlan, draft: &RestorePlan) -> ConditionsUpdate {
        let (first, last) = REPLAN;
        let refused = condition_since(&self.status.conditions, ConditionType::Failed, ConditionStatus::True);
        let lasted = refused.map_or(SignedDuration::ZERO, |condition_since| self.now.duration_since(condition_since));
        let pause = Duration::from_secs(lasted.as_secs().max(0).unsigned_abs() / 4).clamp(first, last);
        let waited = self.observed.execution_unchanged_for;
        if waited >= pause && self.choose(None).is_ok() {
            return self.ask(draft, None);
        }
        self.refused(plan, pause.saturating_sub(waited).min(RECHECK))
    }

    fn refused(&self, plan: &RestorePlan, look_again: Duration) -> ConditionsUpdate {
        let words = refusal(plan);
        let mut shown = ReadyState::failed(Reason::PlanRefused, &words).shown();
        shown.push(ConditionDraft::new(ConditionType::Failed, true, Reason::PlanRefused, &words));
        shown.push(ConditionDraft::new(ConditionType::PlanReady, false, Reason::PlanRefused, &words));
        let approved = "a plan with blockers cannot be approved";
        shown.push(ConditionDraft::new(ConditionType::Approved, false, Reason::PlanRefused, approved));
        ConditionsUpdate::Shown { shown, look_again: Some(look_again) }
    }

    fn await_approval(&mut self, plan: &RestorePlan, assignment: &Assignment) -> ConditionsUpdate {
        let code = plan.approval_code.as_deref().unwrap_or_default();
        let approval = self.spec().approval.as_str();
        if !code.is_empty() && approval == code {
            return self.order(plan, assignment);
        }
        let (reason, words) = if approval.is_empty() {
            (Reason::AwaitingApproval, advice(plan))
        } else {
            let words = format!(
                "spec.approval is {approval:?}, but the code of the current plan is {code}, so the restore does not \
                 start. {}",
                advice(plan)
            );
            (Reason::ApprovalMismatch, words)
        };
        let mut shown = ReadyState::waiting(Reason::AwaitingApproval, &words).shown();
        shown.push(ConditionDraft::new(
            ConditionType::PlanReady,
            true,
            Reason::AwaitingApproval,
            "the plan can be approved",
        ));
        shown.push(ConditionDraft::new(ConditionType::Approved, false, reason, words));
        ConditionsUpdate::Shown { shown, look_again: Some(RECHECK) }
    }

    /// Approved as it is at this moment: the one order.
    fn order(&mut self, plan: &RestorePlan, assignment: &Assignment) -> ConditionsUpdate {
        if !self.is_heard() {
            let words = "the plan was approved; waiting for a new heartbeat from an agent, to confirm that the cluster \
                         was not restored in the meantime. If this message persists, compare the clocks of the \
                         operator and the control-plane nodes";
            return Self::held_back(Reason::AgentUnavailable, words);
        }
        let bound = Some(&assignment.node_name).filter(|node| self.is_fresh(node)).cloned();
        let node = match bound.map_or_else(|| self.choose(None), Ok) {
            Ok(node) => node,
            Err(words) => return Self::held_back(Reason::NoHealthyMember, &words),
        };
        let code = plan.approval_code.as_deref().unwrap_or_default();
        let words = format!("the plan {code} was approved; the agent on {node} is starting the restore");
        self.events.push(EventDraft::new(EventReason::RestoreApproved, words));
        self.assign(node, Task::Order);
        self.run()
    }

    /// Approved, and yet not ordered for now.
    fn held_back(reason: Reason, words: &str) -> ConditionsUpdate {
        let mut shown = ReadyState::waiting(reason, words).shown();
        shown.push(ConditionDraft::new(
            ConditionType::PlanReady,
            true,
            Reason::AwaitingApproval,
            "the plan can be approved",
        ));
        shown.push(ConditionDraft::new(ConditionType::Approved, false, reason, words));
        ConditionsUpdate::Shown { shown, look_again: Some(RECHECK) }
    }
}

/// A plan without blockers in words: what it would do, and how to start it.
fn advice(plan: &RestorePlan) -> String {
    if let Some(member) = &plan.member {
        return member_advice(plan, member);
    }
    let backup = plan.backup.clone().unwrap_or_default();
    let loss = plan.data_loss.clone().unwrap_or_default();
    let span = match (&loss.from, &loss.to) {
        (Some(from), Some(to)) => {
            format!(" ({} before the plan was created)", human_duration(to.0.duration_since(from.0)))
        }
        (Some(_) | None, Some(_) | None) => String::new(),
    };
    let taken = loss.from.as_ref().map(|from| format!(", taken at {}{span}", from.0)).unwrap_or_default();
    let kinds: Vec<&str> = plan.warnings.iter().map(|line| kind_of(line)).collect();
    let warnings = if kinds.is_empty() { String::new() } else { format!(" Note the warnings: {}.", kinds.join(", ")) };
    let lost =
        if plan.lost.is_empty() { String::new() } else { format!(" (lost nodes left out: {})", plan.lost.len()) };
    format!(
        "all data in etcd would be reverted to backup {}{taken}: {} revisions of changes would be lost. {} \
         control-plane nodes would be restored together{lost}, and the Kubernetes API would be down for about {} \
         s.{warnings} Review status.plan. To start, copy status.plan.approvalCode ({}) into spec.approval",
        backup.backup_id,
        loss.revisions,
        plan.members.len(),
        plan.estimated_outage_seconds.unwrap_or_default(),
        plan.approval_code.as_deref().unwrap_or_default(),
    )
}

/// A plan with blockers in words.
fn refusal(plan: &RestorePlan) -> String {
    format!("the plan has blockers, and is updated automatically after you fix them. {}", plan.blockers.join("; "))
}
