//! One restore, from the request to its outcome: what plan, whether it is approved, how far it is, how it ended. Of the
//! whole cluster from a backup, or of one member from the others (`member`); what people go through is the same.
//!
//! Two things are never done twice. An order is assigned once, upon an approval of the plan as it is at that moment;
//! and an object that has an outcome is never planned or ordered again, however often GitOps applies it. What ended on
//! the masters is read from what they tell of themselves: the API may have been rewound to before the request was
//! there.

mod assigning;
mod composing;
mod findings;
mod health;
mod history;
pub mod kubelets;
pub mod latest;
pub mod leases;
mod lifetime;
mod masters;
mod member;
mod ordered;
mod outcome;
pub mod plan_screen;
mod planning;
pub mod recreation;
pub mod settings;
mod source;
pub mod undo;
mod versions;
pub mod workers;

pub use composing::compose_plan;
pub use findings::{PlanAuthor, PlanInput, near_quota_warning, safety_backup_finding};
pub use lifetime::{has_ended, pinned_backup};
pub use source::is_candidate;

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use lifeboat_crds::condition::find;
use lifeboat_crds::restore::{ClusterRestore, MemberRestore, RestorePlan, RestoreResult};
use lifeboat_crds::{
    Assignment, Condition, ConditionType, EtcdBackup, EtcdBackupLocation, EtcdRestore, EtcdRestoreSpec,
    EtcdRestoreStatus, Execution, NodeName, Reason,
};

use self::kubelets::{KubeletPodChanges, ObservedWorker};
use self::leases::NodeLease;
use crate::TrackedAgent;
use crate::conditions::{ConditionDraft, ReadyState, merge_conditions};
use crate::event::EventDraft;

/// What is known around a restore.
#[derive(Clone, Debug)]
pub struct ObservedRestore<'o> {
    pub restore: EtcdRestore,
    /// The backups that it could mean ([`is_candidate`]); borrowed, for there may be thousands.
    pub backups: Vec<&'o EtcdBackup>,
    /// Every location, by name.
    pub locations: BTreeMap<String, EtcdBackupLocation>,
    pub members: Vec<TrackedAgent>,
    /// Every other restore.
    pub others: Vec<EtcdRestore>,
    /// How long assignment and execution were seen unchanged.
    pub execution_unchanged_for: Duration,
    /// Leases of the nodes, where they were read ([`workers::next_lease_check`]).
    pub leases: Option<Vec<NodeLease>>,
    /// Whether the operator may restart the kubelets of workers.
    pub may_restart_workers: bool,
    /// The worker whose turn it is to have its kubelet restarted, where it was looked at
    /// ([`kubelets::worker_to_observe`]).
    pub turn: Option<ObservedWorker>,
}

/// What is to become of a restore.
#[derive(Clone, Debug, PartialEq)]
pub struct RestoreDecision {
    /// The operator's part of the status.
    pub status: EtcdRestoreStatus,
    pub events: Vec<EventDraft>,
    /// What to do, once the status is written, with the pods that restart kubelets.
    pub pods: KubeletPodChanges,
    /// When to look again if nothing happens; `None` where only a change can bring anything new.
    pub requeue_after: Option<Duration>,
}

/// Decides upon a restore.
pub fn decide_restore(observed: &ObservedRestore<'_>, now: Timestamp) -> RestoreDecision {
    let EtcdRestoreSpec { cluster, member, approval: _, attempt: _, cancel: _, allow_unreadable_data: _ } =
        &observed.restore.spec;
    match (cluster, member) {
        (Some(request), _) => RestoreEvaluation::of(observed, RestoreTarget::Cluster(request), now).decide(),
        (None, Some(request)) => RestoreEvaluation::of(observed, RestoreTarget::Member(request), now).decide(),
        (None, None) => refuse(&observed.restore, now),
    }
}

#[derive(Clone, Copy, Debug)]
enum RestoreTarget<'o> {
    /// All members from a backup.
    Cluster(&'o ClusterRestore),
    /// One member from the others.
    Member(&'o MemberRestore),
}

impl RestoreTarget<'_> {
    /// Whether a master is to take part, as far as the request says.
    fn wants(self, node: &NodeName) -> bool {
        match self {
            Self::Cluster(request) => !request.lost.contains(node),
            Self::Member(request) => request.node_name == *node,
        }
    }

    /// As the column shows it.
    const fn kind(self) -> &'static str {
        match self {
            Self::Cluster(_) => "Cluster",
            Self::Member(_) => "Member",
        }
    }
}

/// Something that a later version can do: not `Failed`, so that it finds it as it was asked for, to be planned and
/// approved.
fn refuse(restore: &EtcdRestore, now: Timestamp) -> RestoreDecision {
    let words = "this version of Lifeboat does not support the kind of restore that this EtcdRestore requests: upgrade \
                 the operator";
    let generation = restore.metadata.generation.unwrap_or(0);
    let before = restore.status.clone().unwrap_or_default();
    let outcome = ReadyState::failed(Reason::NotSupported, words);
    let status = EtcdRestoreStatus {
        observed_generation: Some(generation),
        phase: Some(Reason::NotSupported.as_str().to_owned()),
        conditions: merge_conditions(&before.conditions, &outcome.shown(), generation, now),
        // The agents' parts.
        execution: None,
        nodes: Vec::new(),
        ..before
    };
    RestoreDecision { status, events: Vec::new(), pods: KubeletPodChanges::default(), requeue_after: None }
}

/// Adds or replaces one condition, and leaves the others as they are.
fn set_condition(status: &mut EtcdRestoreStatus, draft: ConditionDraft, now: Timestamp) {
    let type_ = draft.type_;
    let merged = merge_conditions(&status.conditions, &[draft], status.observed_generation.unwrap_or(0), now);
    status.conditions.retain(|condition| condition.type_ != type_.as_str());
    status.conditions.extend(merged);
    status.conditions.sort_by_key(|condition| ConditionType::parse(&condition.type_));
}

/// How a restore is to be shown.
#[derive(Clone, Debug, PartialEq)]
enum ConditionsUpdate {
    /// As it is shown already.
    Kept,
    Shown {
        shown: Vec<ConditionDraft>,
        /// When to look again if nothing happens.
        look_again: Option<Duration>,
    },
}

/// A restore while it is decided upon.
struct RestoreEvaluation<'o> {
    observed: &'o ObservedRestore<'o>,
    asked: RestoreTarget<'o>,
    status: EtcdRestoreStatus,
    /// The agents' part: what the assigned one says.
    execution: Option<Execution<RestoreResult>>,
    events: Vec<EventDraft>,
    pods: KubeletPodChanges,
    now: Timestamp,
}

impl<'o> RestoreEvaluation<'o> {
    fn of(observed: &'o ObservedRestore<'o>, asked: RestoreTarget<'o>, now: Timestamp) -> Self {
        let mut status = observed.restore.status.clone().unwrap_or_default();
        let execution = status.execution.take();
        Self { observed, asked, status, execution, events: Vec::new(), pods: KubeletPodChanges::default(), now }
    }

    fn decide(mut self) -> RestoreDecision {
        let standing = self.stand();
        self.note_safety_backup();
        let health = self.evaluate_health();
        let undone = self.undone();
        let now = self.now;
        let mut decision = self.finish(standing);
        health::show_health(&mut decision, health, now);
        undo::show_undone(&mut decision.status, undone, now);
        decision
    }

    fn spec(&self) -> &'o EtcdRestoreSpec {
        &self.observed.restore.spec
    }

    fn name(&self) -> &'o str {
        self.observed.restore.metadata.name.as_deref().unwrap_or_default()
    }

    /// The assignment, as far as it is of this attempt: the plan, which names what it is about, is written together
    /// with it.
    fn assignment(&self) -> Option<&Assignment> {
        let is_current = self.status.plan.as_ref().is_some_and(RestorePlan::is_named);
        self.status.assignment.as_ref().filter(|_| is_current)
    }

    /// What the agent says of the assignment.
    fn own_execution(&self) -> Option<&Execution<RestoreResult>> {
        let assignment = self.assignment()?;
        self.execution.as_ref().filter(|execution| execution.is_of(assignment))
    }

    fn own_result(&self) -> Option<&RestoreResult> {
        self.own_execution()?.result.as_ref()
    }

    fn finish(self, standing: ConditionsUpdate) -> RestoreDecision {
        let Self { observed, asked, mut status, execution: _, events, pods, now } = self;
        let generation = observed.restore.metadata.generation.unwrap_or(0);
        let requeue_after = match standing {
            ConditionsUpdate::Kept => {
                status.conditions.iter_mut().for_each(|condition| condition.observed_generation = Some(generation));
                None
            }
            ConditionsUpdate::Shown { shown, look_again } => {
                let before: Vec<Condition> = std::mem::take(&mut status.conditions);
                status.conditions = merge_conditions(&before, &shown, generation, now);
                // These describe what followed the restore, and are updated separately.
                let later = [ConditionType::ClusterHealthy, ConditionType::Undone];
                status.conditions.extend(later.into_iter().filter_map(|type_| find(&before, type_).cloned()));
                let ready = shown.iter().find(|shown| shown.type_ == ConditionType::Ready);
                status.phase = ready.map(|ready| ready.reason.as_str().to_owned());
                look_again
            }
        };
        status.observed_generation = Some(generation);
        status.kind = Some(asked.kind().to_owned());
        // Once the masters have decided, theirs is the word on it.
        if status.decision.is_none() || status.backup_id.is_none() {
            status.backup_id = status.plan.as_ref().and_then(|plan| Some(plan.backup.as_ref()?.backup_id.clone()));
        }
        // The agents' part.
        status.nodes = Vec::new();
        let requeue_after = requeue_after.or_else(|| workers::next_lease_check(&status, now));
        RestoreDecision { status, events, pods, requeue_after }
    }
}

#[cfg(test)]
#[path = "restore_tests.rs"]
mod tests;
