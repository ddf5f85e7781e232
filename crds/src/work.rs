//! Work: what the operator assigns to a node, and what the node's agent says of it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::identifier::NodeName;
use crate::{Reason, Time};

/// A task that the operator assigns to an agent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum Task {
    /// Take a backup.
    Backup,
    /// Fill in a backup's status from its `manifest.json` in the location (attempt 0).
    Import,
    /// Read a backup and verify its content again.
    Verify,
    /// Write or remove `pin.json`.
    Pin,
    /// Delete a backup from its location.
    Delete,
    /// Probe a location: check that it can be read and written.
    Probe,
    /// List the backups in a location.
    Catalog,
    /// Contribute to the plan of a restore, or plan a recovery.
    Plan,
    /// Write the restore request that starts a restore.
    Order,
    /// Open a backup and list everything in it.
    Rehearse,
    /// Apply the plan of a recovery.
    Recover,
}

/// A task and the node that it is assigned to, written by the operator. `attempt` is used to reject reports on earlier
/// assignments.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-map-type" = "atomic"))]
pub struct Assignment {
    /// The control-plane node whose agent must perform the task.
    pub node_name: NodeName,
    /// Sequence number of this assignment for the object, starting at 1.
    #[schemars(range(min = 0))]
    pub attempt: i32,
    /// The task that the agent must perform.
    pub task: Task,
    /// When the task was assigned.
    pub time: Time,
}

/// Why a task failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TaskError {
    /// A machine-readable reason. The conditions reference lists all values.
    #[schemars(length(max = 64))]
    pub reason: String,
    /// What happened and what to do about it.
    #[schemars(length(max = 4096))]
    pub message: String,
}

impl TaskError {
    /// An error with its words, cut at the schema's 4,096 characters.
    pub fn new(reason: Reason, message: impl AsRef<str>) -> Self {
        Self { reason: reason.as_str().to_owned(), message: crate::status_message(message.as_ref()) }
    }

    /// The reason as a value; one from a newer agent counts as a failed snapshot.
    pub fn reason(&self) -> Reason {
        Reason::parse(&self.reason).unwrap_or(Reason::SnapshotFailed)
    }
}

/// Progress and result of the assigned task, written by the agent. `R` is the result type of the kind's tasks.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-map-type" = "atomic", "x-kubernetes-validations" = [{
    "rule": "self.attempt >= oldSelf.attempt",
    "message": "attempt must not decrease",
}]))]
pub struct Execution<R> {
    /// The control-plane node whose agent wrote this report.
    pub node_name: NodeName,
    /// The assignment's attempt.
    #[schemars(range(min = 0))]
    pub attempt: i32,
    /// The assignment's task.
    pub task: Task,
    /// What the agent is currently doing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub stage: Option<String>,
    /// Bytes read from etcd so far.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bytes_done: Option<i64>,
    /// Total number of bytes expected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bytes_total: Option<i64>,
    /// When the agent started the task.
    pub start_time: Time,
    /// When the agent last reported. The operator checks how long this value stays unchanged, and does not compare it
    /// with its own clock.
    pub heartbeat_time: Time,
    /// The result. Set once the task has finished.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub result: Option<R>,
}

impl<R> Execution<R> {
    /// Whether this execution is of that assignment.
    pub fn is_of(&self, assignment: &Assignment) -> bool {
        let Assignment { node_name, attempt, task, time: _ } = assignment;
        self.node_name == *node_name && self.attempt == *attempt && self.task == *task
    }
}

/// CEL rule at the status of every kind with work: an execution must be that of the assignment.
///
/// Tried on a real API server (design, examples): late, unassigned and forged attempts get 422.
pub(crate) const EXECUTION_IS_ASSIGNED: &str = "!has(self.execution) || (has(oldSelf.execution) && self.execution == \
oldSelf.execution) || (self.execution.task == 'Import' && self.execution.attempt == 0) || (has(self.assignment) && \
self.execution.nodeName == self.assignment.nodeName && self.execution.attempt == self.assignment.attempt && \
self.execution.task == self.assignment.task)";
/// Words of [`EXECUTION_IS_ASSIGNED`].
pub(crate) const EXECUTION_IS_ASSIGNED_MESSAGE: &str =
    "execution must match the node, attempt and task of the current assignment";
