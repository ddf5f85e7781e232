//! What is under way on this master, or waits there, so that nothing else is begun meanwhile. Reads this host.

use lifeboat_master::data_volume::layout::EtcdDirectories;
use lifeboat_protocol::ProtocolPhase;

use super::HostRestoreError;
use super::local_status::{LocalRestoreStatus, find_open, open_restores};
use crate::file::waiting::{REPAIR_IN_PROGRESS, find_pending_operation, is_rejoining};

/// A restore by file, or a re-initialisation, that is not over on this master.
pub fn refuse_while_something_waits(place: &EtcdDirectories) -> Result<(), HostRestoreError> {
    match find_pending_operation(place) {
        Ok(None) => Ok(()),
        Ok(Some(words)) => Err(HostRestoreError::Refused(words)),
        Err(error) => Err(HostRestoreError::Failed(error.to_string())),
    }
}

/// The same, and a restore of all masters: for what has to do with this one alone.
pub fn refuse_while_busy(place: &EtcdDirectories) -> Result<(), HostRestoreError> {
    refuse_while_something_waits(place)?;
    refuse_during_repair_or_cluster_restore(place)
}

/// For a restore from a file that has already written its record, which [`refuse_while_busy`] would refuse.
pub fn refuse_during_repair_or_cluster_restore(place: &EtcdDirectories) -> Result<(), HostRestoreError> {
    if is_rejoining(place) {
        return Err(HostRestoreError::Refused(REPAIR_IN_PROGRESS.to_owned()));
    }
    match find_open(&place.own_directory())? {
        None => Ok(()),
        Some(id) => Err(HostRestoreError::Refused(format!(
            "cluster restore {id} is in progress on this node: see `lifeboat restore describe {id}`"
        ))),
    }
}

/// A restore of all masters that waits for the others: it would take down whatever serves here once they have come.
pub fn refuse_while_order_waits(place: &EtcdDirectories) -> Result<(), HostRestoreError> {
    for status in open_restores(&place.own_directory())? {
        let LocalRestoreStatus { restore_id: id, step, is_running, .. } = status?;
        if matches!(step, Some(ProtocolPhase::Staging | ProtocolPhase::Gathering)) {
            let way_out = if is_running {
                ""
            } else {
                ". Its executor is not running on this node, so afterwards run `lifeboat restore join` \
                 to process the cancellation"
            };
            return Err(HostRestoreError::Refused(format!(
                "cluster restore {id} is waiting on this node for the other nodes to join, and would stop this cluster \
                 when they do. Cancel it first with `lifeboat restore cancel`{way_out}"
            )));
        }
    }
    Ok(())
}
