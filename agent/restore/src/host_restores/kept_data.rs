//! The old data that changes which are over have left on this master, whichever they were. Only people remove it.
//! Reads this host.

use std::path::PathBuf;

use lifeboat_executor::find_restores;
use lifeboat_master::data_volume::error::DataVolumeError;
use lifeboat_master::data_volume::layout::{EtcdDirectories, StagingArea};
use lifeboat_master::data_volume::member_run::{all_runs, run_name};
use lifeboat_master::data_volume::new_data::find_old_data;

use crate::file::journal::{find_file_restores, was_restored};

/// The changes that need their old data no more, by the name that `restore cleanup --restore` takes. One whose
/// journal cannot be read may need it still, and hides no other.
pub fn find_ended_changes(place: &EtcdDirectories) -> Result<Vec<(String, StagingArea)>, DataVolumeError> {
    let mut ended = Vec::new();
    for (id, directory) in find_restores(&place.own_directory())? {
        if directory.summary().ok().flatten().is_some_and(|summary| summary.ended.is_some()) {
            ended.push((id.to_string(), place.directory(id.as_str())));
        }
    }
    for id in find_file_restores(place)? {
        // Until its old data has its name, it is not tidied up.
        if was_restored(place, &id).unwrap_or(false) && !place.restore(&id).staging().exists() {
            ended.push((id.as_str().to_owned(), place.restore(&id)));
        }
    }
    // A member that came back has removed its own; not so where a restore from a file took the place of its run.
    let void = all_runs(&place.own_directory())?.into_iter().filter(|run| run.is_void());
    ended.extend(void.map(|run| (run_name(run.id()), run.staging_area(place))));
    Ok(ended)
}

/// Every directory of old data, with the name of its change.
pub fn find_kept_data(place: &EtcdDirectories) -> Result<Vec<(String, PathBuf)>, DataVolumeError> {
    let ended = find_ended_changes(place)?.into_iter();
    Ok(ended.flat_map(|(name, area)| find_old_data(&area).into_iter().map(move |path| (name.clone(), path))).collect())
}

pub fn kept_paths(place: &EtcdDirectories) -> Result<Vec<PathBuf>, DataVolumeError> {
    Ok(find_kept_data(place)?.into_iter().map(|(_, path)| path).collect())
}
