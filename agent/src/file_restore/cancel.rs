//! `restore cancel` for a restore from a file: starts the control plane again, as long as the old data is in place.

use lifeboat_master::runtime::ControlPlaneRuntime;
use lifeboat_protocol::next_step::DataSide;
use lifeboat_restore::file::prepared::discard_prepared;
use tokio_util::sync::CancellationToken;

use super::host::{DataState, Host};
use super::peers::{PeerState, PeerStates};
use super::record::{Phase, Record};
use super::report::Report;
use super::{FileRestoreRequest, failed, ignore_hangup, interruptible, refused};
use crate::etcd_commands::CommandError;

pub async fn run(request: &FileRestoreRequest, cancel: &CancellationToken) -> Result<Report, CommandError> {
    let host = interruptible(cancel, Host::lock(&request.node)).await?;
    let mut record =
        host.record.clone().ok_or_else(|| refused("no restore from a file is in progress on this node"))?;
    if let Some(name) = request.restore_name.as_deref().filter(|name| !record.has_name(name)) {
        return Err(refused(format!(
            "restore {name} is not in progress on this node, so nothing was cancelled. Restore {0} is in progress. To \
             cancel that one, run `lifeboat restore cancel {0}`",
            record.id()
        )));
    }
    let restored = PeerStates::fetch(&host, &record).await.names(PeerState::Restored);
    let has_stopped_pods = match record.phase {
        Phase::Stopping | Phase::Waiting => true,
        // The data is staged again after a failure.
        Phase::Staging => record.holds_pods,
        Phase::Cancelling => false,
    };
    let too_late = match host.data_state(&record)? {
        DataState::Swapping => Some("it is replacing the data on this node".to_owned()),
        DataState::Replaced => Some("it has replaced the data on this node, and has kept the old data".to_owned()),
        DataState::Prepared | DataState::Unprepared if has_stopped_pods && !restored.is_empty() => {
            Some(format!("the restored cluster already runs on {}", restored.join(", ")))
        }
        DataState::Prepared | DataState::Unprepared => None,
    };
    if let Some(reason) = too_late {
        return Err(refused(format!(
            "restore {} can no longer be cancelled, because {reason}. To finish it, run this on every node that is not \
             restored yet, and on this one: {}",
            record.id(),
            record.join_command
        )));
    }
    if request.confirmation.dry_run {
        return Ok(Report::in_progress(&host, &record));
    }
    ignore_hangup()?;
    record.phase = Phase::Cancelling;
    let result = interruptible(cancel, revert(&host, &record)).await;
    result
        .map_err(|error| failed(format!("{error}. To finish the cancellation, run `lifeboat restore cancel` again")))?;
    Ok(Report::cancelled(&record, &restored))
}

async fn revert(host: &Host, record: &Record) -> Result<(), CommandError> {
    host.save(record)?;
    // Before etcd starts: its supervisor would restore a staged file.
    discard_prepared(host.place())?;
    let mut runtime = host.runtime(record)?;
    if record.holds_pods && runtime.pods.is_saved() {
        host.say(&format!("Cancelling restore {}: starting the control plane with its old data", record.id()));
        runtime.start_all(DataSide::Old).await.map_err(failed)?;
    }
    runtime.pods.forget().map_err(failed)?;
    host.directory.remove(host.place())
}
