//! The work of EtcdRecoveries: opens the backup, and has a process of the host plan or recover with a token of the
//! named ServiceAccount. The agent's own rights never touch an object that comes back.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::authentication::v1::{TokenRequest, TokenRequestSpec};
use k8s_openapi::api::core::v1::ServiceAccount;
use kube::api::PostParams;
use kube::{Api, ResourceExt};
use lifeboat_archives::archive::progress::{TaskProgress, TaskStage};
use lifeboat_archives::report::StatusReporter;
use lifeboat_crds::recovery::RecoveryResult;
use lifeboat_crds::reference::KeySelector;
use lifeboat_crds::{EtcdRecovery, Reason, Task, TaskError};
use lifeboat_process::api_error::describe_api_error;
use lifeboat_process::connection::read_config;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use zeroize::Zeroizing;

use crate::daemon::assigned::AssignedObject;
use crate::daemon::opening::BackupOpener;
use crate::daemon::readiness::ReadinessNeed;
use crate::daemon::watch::{AssignableResource, AssignmentWorker};
use crate::daemon::worker::{AssignedWork, carry_out};
use crate::recover_objects::{AccountConnection, RECOVER_OBJECTS, RecoveryRequest};

/// Longest time for a task, and the life of its token.
const TASK_SECONDS: u32 = 3_600;

impl AssignableResource for EtcdRecovery {
    const NEED: ReadinessNeed = ReadinessNeed::Recoveries;

    fn seen<'o>(&'o self, uid: &'o str) -> AssignedObject<'o> {
        let Some(status) = &self.status else { return AssignedObject::of::<()>(uid, None, None, false) };
        // The spec may have changed while no operator looks.
        let is_withdrawn = status.request_digest != Some(self.spec.request_digest())
            || status.approval_code.as_ref().is_some_and(|code| *code != self.spec.approval);
        AssignedObject::of(uid, status.assignment.as_ref(), status.execution.as_ref(), is_withdrawn)
    }
}

/// Carries out the work of EtcdRecoveries.
pub struct RecoveryWorker {
    pub reporter: StatusReporter,
    pub backups: Arc<BackupOpener>,
    /// The agent's own, if not in a pod: it says where the API server is.
    pub kubeconfig: Option<PathBuf>,
}

impl RecoveryWorker {
    async fn work(&self, recovery: &EtcdRecovery, task: Task) -> Result<RecoveryResult, TaskError> {
        let (spec, backups, seconds) = (&recovery.spec, &self.backups, u64::from(TASK_SECONDS));
        let cluster = self.connect_account(recovery).await?;
        let identity = self.fetch_identity(spec.identity_secret_ref.as_ref()).await?;
        let backup = &backups.fetch_backup(&spec.backup_ref.name).await.map_err(failed)?;
        let plan = recovery.status.as_ref().and_then(|status| status.plan.as_ref());
        let approved = plan.filter(|_| task == Task::Recover).map(|plan| plan.digest.clone());
        let start = backups.program.start(backup, seconds, identity.as_deref().map(String::as_str));
        let recover = |opened| async move {
            backups.announce(backup, &format!("EtcdRecovery {}", recovery.name_any()), seconds).await;
            let request = RecoveryRequest { opened, cluster, spec: spec.clone(), approved };
            backups.program.ask(backup, RECOVER_OBJECTS, &request).await
        };
        backups.read_opened(start, recover).await.map_err(failed)
    }

    async fn connect_account(&self, recovery: &EtcdRecovery) -> Result<AccountConnection, TaskError> {
        let (name, namespace) = (&recovery.spec.service_account_name, recovery.namespace().unwrap_or_default());
        let accounts: Api<ServiceAccount> = Api::namespaced(self.backups.client.clone(), &namespace);
        let spec = TokenRequestSpec { expiration_seconds: Some(TASK_SECONDS.into()), ..TokenRequestSpec::default() };
        let request = TokenRequest { spec, ..TokenRequest::default() };
        let issued = accounts.create_token_request(name, &PostParams::default(), &request).await.map_err(|error| {
            let words = format!(
                "cannot get a token for ServiceAccount {name}: it must exist in namespace {namespace}, and be listed \
                 in the chart's recovery.serviceAccounts ({})",
                describe_api_error(&error)
            );
            TaskError::new(Reason::CredentialsMissing, words)
        })?;
        let own = read_config(self.kubeconfig.as_deref()).await.map_err(failed)?;
        Ok(AccountConnection {
            server: own.cluster_url.to_string(),
            server_name: own.tls_server_name,
            authorities: own.root_cert,
            token: issued.status.ok_or_else(|| failed("the API server issued no token"))?.token,
        })
    }

    async fn fetch_identity(&self, named: Option<&KeySelector>) -> Result<Option<Zeroizing<String>>, TaskError> {
        let Some(KeySelector { name, key }) = named else { return Ok(None) };
        let secret = self.backups.opener.fetch_secret(name).await.map_err(failed)?;
        let text = secret.and_then(|secret| String::from_utf8(secret.data?.remove(key)?.0).ok()).ok_or_else(|| {
            let words = format!("Secret {name:?} has no age identity in key {key:?} (spec.identitySecretRef)");
            TaskError::new(Reason::CredentialsMissing, words)
        })?;
        Ok(Some(Zeroizing::new(text)))
    }
}

fn failed(error: impl std::fmt::Display) -> TaskError {
    TaskError::new(Reason::RecoveryFailed, error.to_string())
}

impl AssignmentWorker<EtcdRecovery> for RecoveryWorker {
    async fn carry(self: Arc<Self>, recovery: EtcdRecovery, order: AssignedWork, cancel: CancellationToken) {
        let progress = Arc::new(TaskProgress::default());
        progress.enter(TaskStage::Reading);
        let work = cancel.run_until_cancelled(async {
            let working = Box::pin(self.work(&recovery, order.assignment.task));
            let done = timeout(Duration::from_secs(TASK_SECONDS.into()), working).await;
            let late = |_elapsed| Err(TaskError::new(Reason::DeadlineExceeded, "the task timed out after one hour"));
            done.unwrap_or_else(late).unwrap_or_else(|error| {
                tracing::warn!(recovery = order.name, error = error.message, "the recovery task failed");
                RecoveryResult { error: Some(error), ..RecoveryResult::default() }
            })
        });
        carry_out::<EtcdRecovery, _>(&self.reporter, &order, &progress, &cancel, work).await;
    }
}
