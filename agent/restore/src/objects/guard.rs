//! The guard of this master, for as long as an agent restores here: installed, and told that the agent lives.

use std::path::Path;

use jiff::Timestamp;
use lifeboat_master::host::guard_directory::{GuardDirectory, GuardRequest, GuardRequester};

use super::RestoreAgent;
use crate::guard::unit::install_guard;
use crate::host_restores::HostRestoreError;
use crate::host_restores::launch::run_on_host;

impl RestoreAgent {
    /// Installs the guard as this version has it, and has it wanted. One that an administrator installed stays his.
    pub async fn install_guard(&self, state_dir: &Path) -> Result<(), HostRestoreError> {
        let directory = GuardDirectory::below(state_dir);
        let is_theirs = directory.wanted()?.is_some_and(|wanted| wanted.by == GuardRequester::Hand);
        if !is_theirs {
            directory.write_request(&GuardRequest { cluster: self.cluster_uid.clone(), by: GuardRequester::Agent })?;
        }
        directory.beat(Timestamp::now())?;
        if self.host.host_program().is_some() {
            return run_on_host(&self.host, &["restore", "guard", "launch"]).await;
        }
        install_guard(&self.host).await.map(drop)
    }
}
