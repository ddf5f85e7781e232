//! The work of EtcdRestores: the plan and the order. One at a time, but for the order of one member, which takes as
//! long as that does.

use std::sync::Arc;

use lifeboat_archives::archive::progress::{TaskProgress, TaskStage};
use lifeboat_archives::report::StatusReporter;
use lifeboat_crds::restore::RestoreResult;
use lifeboat_crds::{EtcdRestore, Reason, Task, TaskError};
use lifeboat_restore::cluster::order::PlannedRequest;
use lifeboat_restore::objects::{RestoreAgent, RestoreTaskError};
use tokio::sync::Mutex;
use tokio_util::sync::CancellationToken;

use crate::daemon::assigned::AssignedObject;
use crate::daemon::readiness::ReadinessNeed;
use crate::daemon::watch::{AssignableResource, AssignmentWorker};
use crate::daemon::worker::{AssignedWork, carry_out};

impl AssignableResource for EtcdRestore {
    const NEED: ReadinessNeed = ReadinessNeed::Restores;

    fn seen<'o>(&'o self, uid: &'o str) -> AssignedObject<'o> {
        let Some(status) = &self.status else { return AssignedObject::of::<()>(uid, None, None, false) };
        AssignedObject::of(uid, status.assignment.as_ref(), status.execution.as_ref(), false)
    }
}

/// Carries out the work of EtcdRestores.
pub struct RestoreWorker {
    reporter: StatusReporter,
    restorer: RestoreAgent,
    /// Why this agent may restore nothing.
    disabled: Option<String>,
    turn: Mutex<()>,
}

impl RestoreWorker {
    /// Nothing is carried yet.
    pub fn new(reporter: StatusReporter, restorer: RestoreAgent, disabled: Option<String>) -> Self {
        Self { reporter, restorer, disabled, turn: Mutex::new(()) }
    }

    async fn work_on_member(
        &self,
        restore: &EtcdRestore,
        task: Task,
        cancel: &CancellationToken,
    ) -> Result<RestoreResult, RestoreTaskError> {
        match task {
            Task::Order => {
                let end = self.restorer.rejoin(restore, cancel).await?;
                Ok(RestoreResult { ended: Some(end), ..RestoreResult::default() })
            }
            Task::Plan => {
                let report = self.restorer.inspect_member().await?;
                Ok(RestoreResult { member: Some(report), ..RestoreResult::default() })
            }
            task => Err(unknown(task)),
        }
    }

    async fn work(&self, restore: &EtcdRestore, order: &AssignedWork, cancel: &CancellationToken) -> RestoreResult {
        let done = match &self.disabled {
            Some(words) => {
                Err(RestoreTaskError::Because(Reason::PlanRefused, format!("{words}, or {}", by_hand(restore))))
            }
            None if restore.spec.member.is_some() => self.work_on_member(restore, order.assignment.task, cancel).await,
            None => self.work_on_cluster(restore, order.assignment.task, cancel).await,
        };
        done.unwrap_or_else(|error| {
            tracing::warn!(restore = order.name, task = ?order.assignment.task, %error, "the task failed");
            let error: TaskError = error.to_task_error();
            RestoreResult { error: Some(error), ..RestoreResult::default() }
        })
    }

    async fn work_on_cluster(
        &self,
        restore: &EtcdRestore,
        task: Task,
        cancel: &CancellationToken,
    ) -> Result<RestoreResult, RestoreTaskError> {
        let _turn = self.turn.lock().await;
        match (task, PlannedRequest::of(restore)) {
            (Task::Plan, Some(request)) => self
                .restorer
                .inspect(&request, cancel)
                .await
                .map(|report| RestoreResult { plan: Some(report), ..RestoreResult::default() }),
            (Task::Order, Some(request)) => self
                .restorer
                .order(&request)
                .await
                .map(|report| RestoreResult { order: Some(report), ..RestoreResult::default() }),
            (task, None) => Err(RestoreTaskError::Because(
                Reason::PlanRefused,
                format!(
                    "the EtcdRestore specifies no backup for task {task:?}: this agent does not support the request"
                ),
            )),
            (task, Some(_)) => Err(unknown(task)),
        }
    }
}

/// What people type on a master instead. `lifeboat restore` takes back all of them, which nobody wants for the sake of
/// one member.
fn by_hand(restore: &EtcdRestore) -> &'static str {
    if restore.spec.member.is_some() {
        "run `lifeboat member repair` on this member's node, which repairs only that member"
    } else {
        "run `lifeboat restore create` on a control-plane node"
    }
}

fn unknown(task: Task) -> RestoreTaskError {
    RestoreTaskError::Because(
        Reason::NotSupported,
        format!("this agent does not support the task {task:?}: upgrade the agent"),
    )
}

impl AssignmentWorker<EtcdRestore> for RestoreWorker {
    async fn carry(self: Arc<Self>, restore: EtcdRestore, order: AssignedWork, cancel: CancellationToken) {
        let progress = Arc::new(TaskProgress::default());
        progress.enter(TaskStage::Preparing);
        let work = async {
            // An order that is being written is not torn off: it would be written by halves.
            let result = self.work(&restore, &order, &cancel).await;
            (!cancel.is_cancelled()).then_some(result)
        };
        carry_out::<EtcdRestore, _>(&self.reporter, &order, &progress, &cancel, work).await;
    }
}
