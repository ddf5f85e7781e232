//! Reads the journals of restores and repairs on this node. Blocking.

use lifeboat_cli::time::format_time;
use lifeboat_crds::mark::RestoreVerdict;
use lifeboat_master::data_volume::layout::EtcdDirectories;
use lifeboat_master::data_volume::member_run::{open_runs, step_of};
use lifeboat_protocol::ProtocolPhase;
use lifeboat_protocol::file::PendingRestore;
use lifeboat_restore::file::outcome::FileRestoreResult;
use lifeboat_restore::file::perform::read_pending;
use lifeboat_restore::file::waiting::is_rejoining;
use lifeboat_restore::host_restores::HostRestoreError;
use lifeboat_restore::host_restores::local_status::{newest_first, open_restores, read_local_status};
use lifeboat_restore::host_restores::progress::ExecutorProgress;

use super::observation::{Operation, RestoreState};

pub fn find_operation(place: &EtcdDirectories) -> Option<Operation> {
    read_operation(place).unwrap_or_else(|error| Some(Operation::Unreadable(error.to_string())))
}

fn read_operation(place: &EtcdDirectories) -> Result<Option<Operation>, HostRestoreError> {
    if let Some(restore) = open_restores(&place.own_directory())?.next().transpose()? {
        let id = restore.restore_id.to_string();
        let state = match restore.step {
            None => return Ok(Some(Operation::Unreadable(format!("restore {id}: {}", restore.phase)))),
            Some(_) if !restore.is_running => RestoreState::Interrupted,
            Some(ProtocolPhase::InDoubt) => RestoreState::InDoubt,
            Some(ProtocolPhase::Obeying(RestoreVerdict::Commit)) if restore.holds_before_release => RestoreState::Held,
            Some(_) => RestoreState::Running,
        };
        let progress = restore.progress.map(|progress| progress.words()).unwrap_or_default();
        return Ok(Some(Operation::Restore { id, state, progress }));
    }
    let pending = read_pending(place).map_err(|error| HostRestoreError::Failed(error.to_string()))?;
    if pending != PendingRestore::Nothing {
        return Ok(Some(Operation::FileRestore(pending)));
    }
    let runs = open_runs(&place.own_directory())?;
    Ok(is_rejoining(place).then(|| {
        let progress = runs.first().map(|run| {
            let detail = ExecutorProgress::read(run.root()).map(|progress| format!(", {}", progress.words()));
            format!("{}{}", step_of(&run.summary()), detail.unwrap_or_default())
        });
        Operation::Repair { progress: progress.unwrap_or_else(|| "waiting for etcd's pod".to_owned()) }
    }))
}

pub fn describe_last_restore(place: &EtcdDirectories) -> Option<String> {
    let of_cluster = newest_first(&place.own_directory()).ok().and_then(|restores| {
        let (id, directory) = restores.first()?;
        let status = read_local_status(directory, id).ok()?;
        Some((status.time?, format!("backup {}: {}", status.backup_id?, status.phase)))
    });
    let from_file =
        FileRestoreResult::last(place).map(|last| (last.start_time, format!("from a file: {:?}", last.state)));
    of_cluster.into_iter().chain(from_file).max().map(|(time, text)| format!("{}, {text}", format_time(time)))
}
