//! One member from the others: asked of the agent beside it, which also carries it out and tells how it ended. Its API
//! server is away meanwhile, and those of the other masters go on.

use lifeboat_crds::event::EventReason;
use lifeboat_crds::finding::{FindingKind, kind_of};
use lifeboat_crds::restore::{Finding, MemberEnd, MemberPlan, MemberReport, MemberRestore, RestorePlan};
use lifeboat_crds::{Assignment, ConditionType, NodeName, Reason};

use super::composing::{code_of, finding_lines, nonce};
use super::findings::other_restore_finding;
use super::{ConditionsUpdate, RestoreEvaluation};
use crate::SILENCE;
use crate::conditions::{ConditionDraft, ReadyReason, ReadyState};
use crate::event::EventDraft;

/// A plan for one member in words: what it would do, and how to start it.
pub(super) fn member_advice(plan: &RestorePlan, member: &MemberPlan) -> String {
    let MemberPlan { node_name, state, quorum, database_size, member_id: _, free: _ } = member;
    let size = database_size.as_ref().map(|size| format!(" ({size})")).unwrap_or_default();
    let kinds: Vec<&str> = plan.warnings.iter().map(|line| kind_of(line)).collect();
    let warnings = if kinds.is_empty() { String::new() } else { format!(" Note the warnings: {}.", kinds.join(", ")) };
    format!(
        "the etcd member on {node_name} ({state}) would leave the cluster, rejoin without data, and then copy the data \
         from the other members{size}. The API server on {node_name} would be down during that time. \
         {quorum}.{warnings} Review status.plan. To start, copy status.plan.approvalCode ({}) into spec.approval",
        plan.approval_code.as_deref().unwrap_or_default()
    )
}

impl RestoreEvaluation<'_> {
    /// The agent beside the member, however that is: nobody else can stop and start it.
    pub(super) fn choose_own(&self, request: &MemberRestore) -> Result<NodeName, String> {
        let node = &request.node_name;
        if self.is_fresh(node) {
            return Ok(node.clone());
        }
        Err(silent_words(node))
    }

    pub(super) fn plan_member(&mut self, request: &MemberRestore) -> ConditionsUpdate {
        let member = MemberPlan::named(request.node_name.clone());
        let draft = RestorePlan { member: Some(member), ..RestorePlan::default() };
        self.plan_from_report(&draft, |run, assignment, result| {
            Some(run.compose_member(assignment, result.member.as_ref()?))
        })
    }

    /// The plan as it is by what the agent found and what is seen of all masters now.
    fn compose_member(&self, assignment: &Assignment, report: &MemberReport) -> RestorePlan {
        let MemberReport { master, member, findings } = report;
        let mut findings = findings.clone();
        findings.extend(self.observed.others.iter().filter_map(other_restore_finding));
        if !self.is_fresh(&member.node_name) {
            findings.push(Finding::new(FindingKind::AgentSilent, silent_words(&member.node_name)));
        }
        let uid = self.observed.restore.metadata.uid.as_deref().unwrap_or_default();
        let mut plan = RestorePlan {
            nonce: Some(nonce(uid, assignment)),
            members: vec![master.clone()],
            member: Some(member.clone()),
            warnings: finding_lines(findings.iter().filter(|finding| !finding.blocks())),
            blockers: finding_lines(findings.iter().filter(|finding| finding.blocks())),
            ..RestorePlan::default()
        };
        plan.approval_code = code_of(&self.observed.restore, &plan);
        plan
    }

    /// Goes on with what was approved, until its master tells how it ended. However long that takes: a member that was
    /// removed waits for the others.
    pub(super) fn run_member(&mut self) -> ConditionsUpdate {
        let result = self.own_result().cloned().unwrap_or_default();
        let is_cancelled = self.spec().cancel;
        if let Some(error) = result.error {
            return self.left_as_it_was(&error.message);
        }
        if let Some(end) = result.ended {
            return self.end_member(&end);
        }
        let nodes = self.progress();
        self.status.nodes_ready = Some("0/1".to_owned());
        let node = self.assignment().map(|assignment| assignment.node_name.clone());
        let mut words = match (&self.status.step, nodes.first().and_then(|node| node.message.as_ref())) {
            (Some(step), Some(message)) => format!("step {step}: {message}"),
            (Some(step), None) => format!("step {step}"),
            (None, _) => "the agent on the node is re-initialising the member".to_owned(),
        };
        if let Some(node) = node.filter(|_| self.observed.execution_unchanged_for >= SILENCE) {
            words += &format!(
                "; {}. If the node is running, the re-initialisation continues there without the agent. If the node is \
                 lost, delete this EtcdRestore and remove the node's member from etcd",
                silent_words(&node)
            );
        }
        if is_cancelled {
            words += "; cancellation requested, which has no effect if the member has already been removed from etcd";
        }
        ConditionsUpdate::Shown { shown: self.shown_running(words), look_again: Some(SILENCE) }
    }

    fn end_member(&mut self, end: &MemberEnd) -> ConditionsUpdate {
        let MemberEnd { restore_id, rejoined, message } = end;
        self.status.restore_id = Some(restore_id.clone());
        self.status.step = None;
        if *rejoined {
            self.status.nodes_ready = Some("1/1".to_owned());
            self.events.push(EventDraft::new(EventReason::RestoreSucceeded, message.clone()));
            let mut shown = ReadyState::current(ReadyReason::Restored, message).shown();
            shown.push(ConditionDraft::new(ConditionType::Complete, true, Reason::Restored, message));
            shown.extend(self.shown_before());
            return ConditionsUpdate::Shown { shown, look_again: None };
        }
        self.left_as_it_was(message)
    }

    /// Nothing became of it, and nothing was lost by it.
    fn left_as_it_was(&mut self, why: &str) -> ConditionsUpdate {
        let words = format!("the member is unchanged; increase spec.attempt to try again. {why}");
        self.put_back(words, false)
    }
}

fn silent_words(node: &NodeName) -> String {
    format!(
        "the agent on {node} is not reporting: check that the node is up, that it is a control-plane node of this \
         cluster, and that its agent pod is running. To repair the member without an agent, run `lifeboat member \
         repair` on {node}"
    )
}
