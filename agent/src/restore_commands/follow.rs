//! Watches the executor of this master until its restore is over, and says what it does.

use std::io::Write;
use std::time::Duration;

use lifeboat_crds::mark::Outcome;
use lifeboat_crds::order::RestoreId;
use lifeboat_master::waits::LOOK_OFTEN;
use lifeboat_restore::host_restores::HostRestoreError;
use lifeboat_restore::host_restores::launch::{is_running, log_of};
use lifeboat_restore::host_restores::local_status::read_local_status;
use lifeboat_restore::host_restores::progress::ExecutorProgress;
use lifeboat_restore::host_restores::restore_host::RestoreHost;
use tokio_util::sync::CancellationToken;

/// An executor that was just asked for may need so long to take its lock.
const STARTS: Duration = Duration::from_secs(10);

/// Fails where the old data was put back, nobody waits any more, or the executor is gone before the end.
pub async fn follow_restore(
    site: &RestoreHost,
    id: &RestoreId,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), HostRestoreError> {
    let directory = site.restore(id);
    let mut shown = None;
    let mut away = Duration::ZERO;
    loop {
        let progress = ExecutorProgress::read(directory.root());
        if progress != shown {
            if let Some(progress) = &progress {
                writeln!(out, "{}: {}", site.name, progress.words())?;
            }
            shown = progress;
        }
        let standing = read_local_status(&directory, id)?;
        match standing.outcome {
            Some(Outcome::Committed) => {
                writeln!(out, "{}: restored", site.name)?;
                writeln!(
                    out,
                    "The old data is kept on this node. To remove it, run `lifeboat restore cleanup --restore {id}`. \
                     Do this before the next `kubeadm upgrade`, which copies etcd's whole data directory to the root \
                     disk"
                )?;
                return Ok(());
            }
            Some(Outcome::RolledBack) => {
                let why = standing.why.map(|why| format!(": {why}")).unwrap_or_default();
                return Err(HostRestoreError::Failed(format!(
                    "the restore was rolled back, and the old data is in place{why}"
                )));
            }
            None => {}
        }
        away = if is_running(directory.root())? { Duration::ZERO } else { away + LOOK_OFTEN };
        if away > STARTS {
            return Err(HostRestoreError::Failed(format!(
                "the restore's executor on this node has stopped. For its log, see {}. To continue the restore, run \
                 `lifeboat restore join --location FILE`",
                log_of(&directory)
            )));
        }
        tokio::select! {
            () = cancel.cancelled() => {
                return Err(HostRestoreError::GoesOn(
                    "the restore continues in the background; see `lifeboat restore list`, or cancel it with `lifeboat \
                     restore cancel`".to_owned(),
                ));
            }
            () = tokio::time::sleep(LOOK_OFTEN) => {}
        }
    }
}
