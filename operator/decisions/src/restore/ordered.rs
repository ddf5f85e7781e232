//! An order that was assigned: how far it is, and what becomes of it if nobody tells.
//!
//! It is assigned once. Whether one that seems to have failed was written all the same only the store knows, so there
//! is never a second.

use jiff::SignedDuration;
use lifeboat_crds::event::EventReason;
use lifeboat_crds::restore::{ClusterRestore, NodeProgress, OrderReport, RestoreTimeouts};
use lifeboat_crds::{ConditionType, Reason, Task};

use super::{ConditionsUpdate, RestoreEvaluation, RestoreTarget};
use crate::conditions::{ConditionDraft, ReadyState};
use crate::event::EventDraft;
use crate::{LARGEST_SKEW, after, until};

/// Beyond the time-outs of a restore, its masters have told how it ended.
const TO_BE_TOLD: SignedDuration = SignedDuration::from_secs(300);

/// As agents tell it. At the second step a master has staged, and waits until all have.
const FIRST_STEP: &str = "1/10 Stage";

/// The number that a step begins with, such as `4/10 Quiesce`.
fn number(step: &str) -> u32 {
    let digits = step.split(|c: char| !c.is_ascii_digit()).next();
    digits.and_then(|digits| digits.parse().ok()).unwrap_or(0)
}

impl RestoreEvaluation<'_> {
    /// Goes on with what was ordered.
    pub(super) fn run(&mut self) -> ConditionsUpdate {
        match self.asked {
            RestoreTarget::Cluster(request) => self.run_cluster(request),
            RestoreTarget::Member(_) => self.run_member(),
        }
    }

    fn run_cluster(&mut self, request: &ClusterRestore) -> ConditionsUpdate {
        let is_cancelled = self.spec().cancel;
        if let Some(error) = self.own_result().and_then(|result| result.error.clone()) {
            let reason = if is_cancelled { Reason::Cancelled } else { error.reason() };
            return self.fail(reason, format!("the restore request could not be written: {}", error.message));
        }
        if let Some(OrderReport { restore_id, bump_to }) = self.own_result().and_then(|result| result.order.clone()) {
            self.status.restore_id = Some(restore_id);
            if let Some(plan) = &mut self.status.plan {
                plan.bump_to = Some(bump_to);
            }
        }
        let Some(assignment) = self.status.assignment.clone() else { return ConditionsUpdate::Kept };
        let RestoreTimeouts { stage_seconds, outage_seconds } = request.timeouts;
        let bounds = SignedDuration::from_secs(stage_seconds.saturating_add(outage_seconds));
        let deadline = after(after(assignment.time.0, bounds), TO_BE_TOLD);
        if self.now >= deadline {
            let words = "the deadline has passed, and no node has reported the outcome of the restore: run `lifeboat \
                         restore describe` on the control-plane nodes";
            return self.fail(Reason::DeadlineExceeded, words.to_owned());
        }
        let progress = self.progress();
        let words = self.words(&progress, is_cancelled);
        ConditionsUpdate::Shown { shown: self.shown_running(words), look_again: Some(until(deadline, self.now)) }
    }

    /// Under way, upon an approval.
    pub(super) fn shown_running(&self, words: String) -> Vec<ConditionDraft> {
        let mut shown = ReadyState::waiting(Reason::Running, words).shown();
        shown.push(ConditionDraft::new(ConditionType::PlanReady, true, Reason::Approved, "the plan was approved"));
        let code = self.status.plan.as_ref().and_then(|plan| plan.approval_code.as_deref()).unwrap_or_default();
        let approved = format!("the plan {code} was approved");
        shown.push(ConditionDraft::new(ConditionType::Approved, true, Reason::Approved, approved));
        shown
    }

    /// Fills in how far the masters are; gives those that have told.
    pub(super) fn progress(&mut self) -> Vec<NodeProgress> {
        let nodes = self.own_nodes();
        let total = self.status.plan.as_ref().map_or(0, |plan| plan.members.len());
        self.status.nodes_ready = Some(format!("{}/{total}", nodes.len()));
        let step = self.step();
        if let Some(step) = step.clone().filter(|step| self.status.step.as_ref() != Some(step)) {
            self.events.push(EventDraft::new(EventReason::RestoreStep, step));
        }
        self.status.step = step.or(self.status.step.take());
        nodes
    }

    /// The step of the least advanced master. One that has not told has yet to stage, as long as the others wait for
    /// that.
    fn step(&self) -> Option<String> {
        let steps = self.own_nodes().into_iter().filter_map(|node| node.step);
        let least = steps.min_by_key(|step| number(step))?;
        Some(if number(&least) == 2 && !self.silent_nodes().is_empty() { FIRST_STEP.to_owned() } else { least })
    }

    /// The planned masters that have told no step of this order.
    fn silent_nodes(&self) -> Vec<&str> {
        let (told, planned) = (self.own_nodes(), self.status.plan.iter().flat_map(|plan| &plan.members));
        let silent = planned.filter(|member| told.iter().all(|node| node.node_name != member.node_name));
        silent.map(|member| member.node_name.as_str()).collect()
    }

    /// What the planned masters have told of this order; of an attempt before, their words are older.
    fn own_nodes(&self) -> Vec<NodeProgress> {
        let Some(plan) = &self.status.plan else { return Vec::new() };
        let ordered = self.assignment().filter(|assignment| assignment.task == Task::Order).map(|order| order.time.0);
        let Some(since) = ordered.map(|ordered| after(ordered, -LARGEST_SKEW)) else { return Vec::new() };
        let is_planned = |node: &NodeProgress| plan.members.iter().any(|member| member.node_name == node.node_name);
        let told = self.status.nodes.iter().filter(|node| is_planned(node) && node.step.is_some());
        told.filter(|node| node.time.as_ref().is_none_or(|time| time.0 >= since)).cloned().collect()
    }

    fn words(&self, nodes: &[NodeProgress], is_cancelled: bool) -> String {
        let node = self.assignment().map(|assignment| assignment.node_name.to_string()).unwrap_or_default();
        let mut words = match &self.status.step {
            None => format!("the agent on {node} is writing the restore request; nothing has been changed yet"),
            Some(step) => {
                let at = |node: &NodeProgress| node.step.as_ref() == Some(step);
                let mut last: Vec<&str> =
                    nodes.iter().filter(|node| at(node)).map(|node| node.node_name.as_str()).collect();
                if step == FIRST_STEP {
                    last.extend(self.silent_nodes());
                }
                last.sort_unstable();
                format!("step {step}; waiting for: {}", last.join(", "))
            }
        };
        // Who was lost since may have told why in an attempt before.
        let members = self.status.plan.as_ref().map_or(&[][..], |plan| &plan.members);
        let is_planned = |node: &&NodeProgress| members.iter().any(|member| member.node_name == node.node_name);
        let outside = self.status.nodes.iter().filter(|node| node.step.is_none()).filter(is_planned);
        for (node, why) in outside.filter_map(|node| Some((&node.node_name, node.message.as_ref()?))) {
            words += &format!("; {node} has not joined: {why}");
        }
        if is_cancelled {
            words += "; cancellation requested, which has no effect if the nodes have already committed (if the \
                      Kubernetes API is down, run `lifeboat restore cancel` on a control-plane node)";
        }
        if self.status.attempt != Some(self.spec().attempt) {
            words += "; the new spec.attempt starts when the current attempt has finished";
        }
        words
    }
}
