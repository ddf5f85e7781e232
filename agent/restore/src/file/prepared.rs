//! Builds the restored data while etcd is still running, so that every failure comes before the outage. Blocking I/O.
//!
//! The copy of the snapshot is not named `restore.db` yet: etcd's supervisor would restore that at its next start,
//! without waiting for the other nodes. The caller holds the lock of this node.

use std::path::PathBuf;

use lifeboat_archives::partial_file::partial_path;
use lifeboat_master::data_volume::directories::rename_durably;
use lifeboat_master::data_volume::layout::{EtcdDirectories, FileRestoreId};
use lifeboat_master::data_volume::new_data::DataOwner;
use lifeboat_master::host::crashsafe::{self, sync_directory};
use lifeboat_protocol::file::PendingRestore;
use rustix::fs::RenameFlags;

use super::error::FileRestoreError;
use super::journal::remove_unused_staging;
use super::order::FileOrder;
use super::perform::{FileRestoreJob, abort_restore, build_data, digest_of, read_pending, write_order};
use super::proof::ProvenSnapshot;
use crate::data_trees::DataTrees;

pub fn prepared_file(place: &EtcdDirectories) -> PathBuf {
    place.volume.join("restore.db.prepared")
}

/// A symbolic link to the record of a `lifeboat restore` from a file. It keeps other operations away while that record
/// exists, and means nothing if the volume moves to another machine.
pub fn record_link(place: &EtcdDirectories) -> PathBuf {
    place.own_directory().join("file-restore")
}

/// Whether the copy of the snapshot exists, submitted or not.
pub fn is_prepared(place: &EtcdDirectories) -> bool {
    prepared_file(place).exists() || place.restore_db().exists()
}

fn trees_of(place: &EtcdDirectories, order: &FileOrder) -> Result<DataTrees, FileRestoreError> {
    let id = FileRestoreId::of_digest(&digest_of(order, &place.order())?);
    Ok(DataTrees::new(place.clone(), place.restore(&id)))
}

/// Builds and verifies the restored data from [`prepared_file`], whose content is `proven`.
pub fn prepare_data(
    job: &FileRestoreJob<'_>,
    proven: &ProvenSnapshot,
    order: &FileOrder,
    say: &mut dyn FnMut(&str),
) -> Result<(), FileRestoreError> {
    order.check(&job.place.own, &proven.sha256)?;
    let trees = trees_of(job.place, order)?;
    build_data(job, trees.directory(), (&prepared_file(job.place), proven), order, say)?;
    Ok(trees.mark_proven()?)
}

/// Turns the prepared restore into a staged one, for which only the swap is left. etcd must be stopped.
pub fn submit_prepared(place: &EtcdDirectories, order: &FileOrder) -> Result<(), FileRestoreError> {
    if read_pending(place)? != PendingRestore::Nothing {
        return Ok(());
    }
    trees_of(place, order)?.stand_in()?;
    write_order(&place.order(), order)?;
    DataOwner::of(place)?.apply_to(&place.order())?;
    Ok(rename_durably(&prepared_file(place), &place.restore_db(), RenameFlags::NOREPLACE)?)
}

/// Removes everything that was prepared or submitted. A swap that has begun is left alone.
pub fn discard_prepared(place: &EtcdDirectories) -> Result<(), FileRestoreError> {
    match read_pending(place)? {
        PendingRestore::Exchanging => return Ok(()),
        PendingRestore::Staged | PendingRestore::Held => abort_restore(place)?,
        PendingRestore::Nothing => {}
    }
    for path in [partial_path(&prepared_file(place)), prepared_file(place), place.order()] {
        crashsafe::remove_file(&path)?;
    }
    sync_directory(&place.volume)?;
    Ok(remove_unused_staging(place)?)
}
