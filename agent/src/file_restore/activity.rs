//! The restore from a file that is in progress, for commands that only observe it: `doctor` and `restore watch`.

use std::io::Write;
use std::path::PathBuf;
use std::time::Duration;

use lifeboat_cli::output::printable_lines;
use lifeboat_master::data_volume::layout::EtcdDirectories;
use lifeboat_master::node::NodeArguments;
use lifeboat_master::waits::LOOK_OFTEN;
use lifeboat_restore::file::waiting::{has_only_staged, is_locked};
use lifeboat_restore::host_restores::HostRestoreError;
use tokio_util::sync::CancellationToken;

use super::host::Host;
use super::record::{Phase, Record, RecordDirectory};

/// For how long no process may work on the restore before `watch` reports it as interrupted.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub struct RestoreActivity {
    directory: RecordDirectory,
    record: Record,
    /// Absent if etcd's data cannot be found.
    pub place: Option<EtcdDirectories>,
}

impl RestoreActivity {
    pub async fn read(node: &NodeArguments) -> Result<Option<Self>, HostRestoreError> {
        let directory = RecordDirectory::of(node);
        let record = directory.read().map_err(|error| HostRestoreError::Failed(error.to_string()))?;
        let Some(record) = record else { return Ok(None) };
        let place = Host::discover(node).await.ok().map(|host| host.place().clone());
        Ok(Some(Self { directory, record, place }))
    }

    pub fn has_name(&self, name: &str) -> bool {
        self.record.has_name(name)
    }

    pub fn log(&self) -> PathBuf {
        self.directory.log()
    }

    /// Whether the control plane has not been touched yet.
    pub fn has_only_staged(&self) -> bool {
        has_only_staged(&self.directory.record())
    }

    /// The user's command holds the node's lock, and the background process holds its own.
    pub fn is_running(&self) -> bool {
        is_locked(&self.directory.worker_lock()) || self.place.as_ref().is_some_and(|place| is_locked(&place.lock()))
    }

    /// The command that continues after an interruption.
    pub fn resume_command(&self) -> &str {
        if self.record.phase == Phase::Cancelling { "lifeboat restore cancel" } else { &self.record.join_command }
    }

    /// Prints the log, from its last line on, until the restore has ended on this node.
    pub async fn watch(
        &self,
        out: &mut (dyn Write + Send),
        cancel: &CancellationToken,
    ) -> Result<(), HostRestoreError> {
        let id = self.record.id();
        let read_log = || std::fs::read_to_string(self.log()).unwrap_or_default();
        let (mut shown, mut idle) = (read_log().lines().count().saturating_sub(1), Duration::ZERO);
        loop {
            let is_current = self.directory.read().is_ok_and(|record| record.is_some_and(|record| record.id() == id));
            for line in read_log().split_inclusive('\n').skip(shown).filter(|line| line.ends_with('\n')) {
                writeln!(out, "{}", printable_lines(line.trim_end()))?;
                shown += 1;
            }
            if !is_current {
                break;
            }
            idle = if self.is_running() { Duration::ZERO } else { idle + LOOK_OFTEN };
            if idle > IDLE_TIMEOUT {
                return Err(HostRestoreError::Failed(format!(
                    "restore {id} was interrupted on this node. To continue, run: {}",
                    self.resume_command()
                )));
            }
            if cancel.run_until_cancelled(tokio::time::sleep(LOOK_OFTEN)).await.is_none() {
                return Err(HostRestoreError::GoesOn(format!(
                    "restore {id} continues; follow it with `lifeboat restore watch`"
                )));
            }
        }
        if self.directory.read_finished().is_some_and(|finished| finished.id() == id) {
            return Ok(writeln!(out, "Restore {id}: this node was restored from a file")?);
        }
        Err(HostRestoreError::Failed(format!(
            "restore {id} was cancelled, failed or was replaced by another restore. See `lifeboat restore list`"
        )))
    }
}
