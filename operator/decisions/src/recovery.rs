//! One EtcdRecovery: pin the backup, have a plan made, wait for its code, have it carried out.
//!
//! A code fits one plan of one object. So a manifest that is applied again, here or in a rebuilt cluster, writes
//! nothing a second time.

use std::time::Duration;

use jiff::Timestamp;
use lifeboat_crds::condition::find;
use lifeboat_crds::document::digest;
use lifeboat_crds::event::EventReason;
use lifeboat_crds::recovery::{RecoveryReport, RecoveryResult};
use lifeboat_crds::{
    Assignment, ConditionType, EtcdBackup, EtcdRecovery, EtcdRecoveryStatus, Reason, Task, TaskError, Time,
};

use crate::assignment::{NO_OPENING_AGENT, choose_opening_agent, next_attempt, result_of};
use crate::conditions::{ConditionDraft, ReadyReason, ReadyState, merge_conditions, unready_since};
use crate::event::EventDraft;
use crate::pin::pin_of;
use crate::{SILENCE, TrackedAgent};

/// Nothing wakes a recovery when an agent falls silent, or a grace ends.
const LOOK_AGAIN: Duration = Duration::from_secs(15);
const OTHER_PLAN: &str = "spec.approval does not match the code of this plan. If you approved an earlier plan, the \
    cluster has changed since then or the recovery was interrupted, and some objects may already be recovered. ";

/// What is known around a recovery.
#[derive(Clone, Debug, PartialEq)]
pub struct ObservedRecovery {
    pub recovery: EtcdRecovery,
    pub backup: Option<EtcdBackup>,
    pub members: Vec<TrackedAgent>,
    /// How long assignment and execution were seen unchanged.
    pub execution_unchanged_for: Duration,
}

/// What is to become of a recovery.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RecoveryDecision {
    /// The operator's part of it.
    pub status: EtcdRecoveryStatus,
    /// The backup is to be pinned, with these words.
    pub pin: Option<String>,
    pub events: Vec<EventDraft>,
    /// When to look again if nothing happens; never once it has ended.
    pub requeue_after: Option<Duration>,
}

/// Decides upon a recovery.
pub fn decide_recovery(observed: &ObservedRecovery, now: Timestamp) -> RecoveryDecision {
    let recovery = &observed.recovery;
    let before = recovery.status.clone().unwrap_or_default();
    let mut decision = RecoveryDecision { status: take_result(observed, &before), ..RecoveryDecision::default() };
    let ending = ending_of(recovery, &decision.status);
    let ready = ending.clone().unwrap_or_else(|| advance(observed, &before, &mut decision, now));
    let mut shown = ready.shown();
    let news = match ending {
        Some(ReadyState::Current { reason, message }) => {
            Some((ConditionType::Complete, reason.into(), EventReason::RecoverySucceeded, message))
        }
        Some(ReadyState::Failed { reason, message }) => {
            Some((ConditionType::Failed, reason, EventReason::RecoveryFailed, message))
        }
        Some(ReadyState::InProgress { .. }) | None => {
            decision.requeue_after = Some(LOOK_AGAIN);
            plan_words(&decision.status)
                .map(|words| (ConditionType::PlanReady, Reason::Succeeded, EventReason::PlanReady, words))
        }
    };
    if let Some((type_, reason, event, words)) = news {
        if find(&before.conditions, type_).is_none_or(|known| !words.starts_with(&known.message)) {
            decision.events.push(EventDraft::new(event, &words));
        }
        shown.push(ConditionDraft::new(type_, true, reason, words));
    }
    let generation = recovery.metadata.generation.unwrap_or(0);
    decision.status.observed_generation = Some(generation);
    decision.status.conditions = merge_conditions(&before.conditions, &shown, generation, now);
    decision
}

/// The status with what the assigned agent found; an empty one where the request is a new one.
fn take_result(observed: &ObservedRecovery, before: &EtcdRecoveryStatus) -> EtcdRecoveryStatus {
    let request_digest = Some(observed.recovery.spec.request_digest());
    if before.request_digest != request_digest {
        return EtcdRecoveryStatus { request_digest, ..EtcdRecoveryStatus::default() };
    }
    let mut status = EtcdRecoveryStatus { execution: None, ..before.clone() };
    let Some(assigned) = status.assignment.take() else { return status };
    match result_of(&assigned, before.execution.as_ref()).cloned() {
        Some(RecoveryResult { plan: Some(plan), outcome: _, error: _ }) => {
            let code = digest(&(&observed.recovery.metadata.uid, assigned.attempt, &request_digest, &plan.digest));
            // With letters in front: YAML would take digits alone for a number.
            status.approval_code = code.ok().filter(|_| plan.objects > 0).map(|code| format!("plan-{code:.10}"));
            status.plan = Some(plan);
        }
        Some(RecoveryResult { plan: None, outcome, error }) => (status.outcome, status.failure) = (outcome, error),
        None if observed.execution_unchanged_for >= SILENCE => {
            let words = format!("the agent on {} stopped reporting: check its pod", assigned.node_name);
            status.failure = Some(TaskError::new(Reason::AgentUnavailable, words));
        }
        None => status.assignment = Some(assigned),
    }
    status
}

/// How it ended, if it has.
fn ending_of(recovery: &EtcdRecovery, status: &EtcdRecoveryStatus) -> Option<ReadyState> {
    const AGAIN: &str = "Fix the cause, then increase spec.attempt to try again";
    if let Some(failure) = &status.failure {
        return Some(ReadyState::failed(failure.reason(), format!("{}. {AGAIN}", failure.message)));
    }
    let (field, RecoveryReport { objects, blocked, lines: _, digest: _ }) = match &status.outcome {
        Some(outcome) => ("status.outcome", outcome),
        None => ("status.plan", status.plan.as_ref().filter(|plan| plan.objects == 0)?),
    };
    let done = format!("{} recovered", object_count(*objects));
    Some(if *blocked == 0 {
        let backup = &recovery.spec.backup_ref.name;
        let words = format!(
            "{done}: see {field}. The backup stays pinned until you run `kubectl lifeboat backup unpin {backup}`"
        );
        ReadyState::current(ReadyReason::Succeeded, words)
    } else {
        ReadyState::failed(
            Reason::RecoveryFailed,
            format!("{done}, {blocked} not recovered: see {field} for the reasons. {AGAIN}"),
        )
    })
}

fn object_count(objects: i64) -> String {
    if objects == 1 { "1 object".to_owned() } else { format!("{objects} objects") }
}

fn plan_words(status: &EtcdRecoveryStatus) -> Option<String> {
    let (plan, code) = status.plan.as_ref().zip(status.approval_code.as_ref())?;
    Some(format!(
        "{} would be recovered: review status.plan, then set spec.approval to {code}",
        object_count(plan.objects)
    ))
}

/// Takes the next step of one that has not ended.
fn advance(
    observed: &ObservedRecovery,
    before: &EtcdRecoveryStatus,
    decision: &mut RecoveryDecision,
    now: Timestamp,
) -> ReadyState {
    let (spec, status) = (&observed.recovery.spec, &mut decision.status);
    let (task, reason, doing) = match plan_words(status) {
        None => (Task::Plan, Reason::Planning, "is creating the plan"),
        Some(_) if status.approval_code.as_ref() == Some(&spec.approval) => {
            (Task::Recover, Reason::Running, "is recovering the objects")
        }
        Some(words) => {
            // An approval that is withdrawn stops the agent.
            status.assignment = None;
            let other = if spec.approval.is_empty() { "" } else { OTHER_PLAN };
            return ReadyState::waiting(Reason::AwaitingApproval, format!("{other}{words}"));
        }
    };
    let running =
        |assigned: &Assignment| ReadyState::waiting(reason, format!("the agent on {} {doing}", assigned.node_name));
    if let Some(assigned) = &status.assignment {
        return running(assigned);
    }
    let missing = |reason, words: &str| ReadyState::missing(reason, words, unready_since(&before.conditions, now), now);
    let name = &spec.backup_ref.name;
    let Some(backup) = observed.backup.as_ref().filter(|backup| backup.is(ConditionType::Complete)) else {
        let words = format!(
            "EtcdBackup {name} does not exist or is not complete: choose a backup from `kubectl lifeboat backup list`"
        );
        return missing(Reason::ArchiveMissing, &words);
    };
    if pin_of(backup).is_none() {
        let own = observed.recovery.metadata.name.as_deref().unwrap_or_default();
        decision.pin = Some(format!("EtcdRecovery {own} recovers objects from this backup"));
        return ReadyState::waiting(Reason::Pending, format!("backup {name} is being pinned"));
    }
    if backup.status.as_ref().is_some_and(|status| status.encryption.is_some()) && spec.identity_secret_ref.is_none() {
        let words = format!(
            "backup {name} is encrypted: set spec.identitySecretRef to a Secret that contains its age identity"
        );
        return ReadyState::failed(Reason::CredentialsMissing, words);
    }
    let previous = before.execution.as_ref().map(|execution| &execution.node_name);
    let Some(node_name) = choose_opening_agent(&observed.members, previous) else {
        return missing(Reason::AgentUnavailable, NO_OPENING_AGENT);
    };
    let attempt = next_attempt(before.assignment.as_ref(), before.execution.as_ref());
    running(status.assignment.insert(Assignment { node_name, attempt, task, time: Time(now) }))
}

#[cfg(test)]
#[path = "recovery_tests.rs"]
mod tests;
