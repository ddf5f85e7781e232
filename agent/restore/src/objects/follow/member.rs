//! Runs of this master's own member: kept going, told of, called off with their object.

use lifeboat_crds::NodeName;
use lifeboat_crds::restore::NodeProgress;
use lifeboat_master::data_volume::member_run::{MemberRunDirectory, open_runs, step_of};

use super::{RestoreFollower, is_called_off};
use crate::host_restores::HostRestoreError;
use crate::host_restores::administrator::{CANCEL, write_administrator_request};
use crate::host_restores::launch::{ExecutorKind, is_running, launch_executor};
use crate::host_restores::progress::ExecutorProgress;
use crate::host_restores::restore_host::RestoreHost;
use crate::objects::RestoreTaskError;
use crate::objects::reports::progress_at;

impl RestoreFollower {
    /// Tells whether something goes on.
    pub(super) async fn follow_members(&mut self, site: &RestoreHost) -> Result<bool, RestoreTaskError> {
        let open = open_runs(&site.lifeboat()).map_err(HostRestoreError::from)?;
        for run in &open {
            let id = run.id();
            let Some(asked) = run.asked().map_err(HostRestoreError::from)? else { continue };
            if !asked.by_command && !is_running(run.root()).map_err(HostRestoreError::from)? {
                launch_executor(site, ExecutorKind::Member, id).await?;
            }
            let Some(seen) = self.seen.as_ref().filter(|_| asked.namespace == self.restorer.namespace) else {
                continue;
            };
            let found = seen.get(&asked.name).cloned();
            if let Some(restore) = &found {
                self.followed.insert(id.clone());
                self.tell(restore, progress_of(&self.restorer.node, run)).await;
            }
            let is_wished = run.root().join(CANCEL).exists();
            if !is_wished && is_called_off(found.as_ref(), asked.attempt, self.followed.contains(id)) {
                tracing::info!(restore = asked.name, "cancellation of the repair was requested");
                write_administrator_request(run.root(), CANCEL).map_err(HostRestoreError::from)?;
            }
        }
        Ok(!open.is_empty())
    }
}

fn progress_of(node: &NodeName, run: &MemberRunDirectory) -> NodeProgress {
    let told = ExecutorProgress::read(run.root());
    progress_at(node, Some(step_of(&run.summary())), None, told.as_ref())
}
