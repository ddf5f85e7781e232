//! What waits on a data volume, or is done to it, so that no other restore may begin there. Reads the volume.

use lifeboat_master::data_volume::layout::EtcdDirectories;
use lifeboat_master::data_volume::member_run::open_runs;
use lifeboat_master::data_volume::released_run::is_released_run_open;
use lifeboat_protocol::file::PendingRestore;

use super::error::FileRestoreError;
use super::perform::read_pending;
use super::prepared::record_link;

pub const FILE_RESTORE_IN_PROGRESS: &str = "a restore from a file is in progress on this node. To follow it, run \
    `lifeboat restore watch`. If it was interrupted, repeat the command that started it. To cancel it, run `lifeboat \
    restore cancel`";
pub const REPAIR_IN_PROGRESS: &str = "this node's etcd member is being repaired: wait until that has finished (check \
    with `lifeboat status`). If it is waiting for another member that is permanently lost, restore all control-plane \
    nodes from a file with `lifeboat etcd restore`, which replaces the repair";

/// A restore by file, or a re-initialisation, that is not over on this volume, in words.
pub fn find_pending_operation(place: &EtcdDirectories) -> Result<Option<String>, FileRestoreError> {
    if record_link(place).exists() {
        return Ok(Some(FILE_RESTORE_IN_PROGRESS.to_owned()));
    }
    if is_rejoining(place) {
        return Ok(Some(REPAIR_IN_PROGRESS.to_owned()));
    }
    Ok(match read_pending(place)? {
        PendingRestore::Nothing => None,
        PendingRestore::Staged | PendingRestore::Held | PendingRestore::Exchanging => Some(
            "a restore from a file is pending on this node: see `lifeboat etcd restore --status`, or cancel it with \
             `lifeboat etcd restore --abort`"
                .to_owned(),
        ),
    })
}

pub fn is_rejoining(place: &EtcdDirectories) -> bool {
    place.command().exists()
        || is_released_run_open(place)
        || open_runs(&place.own_directory())
            .map_or(true, |open| open.iter().any(|run| !run.is_by_command() || run.has_begun()))
}
