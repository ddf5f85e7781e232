//! A restore from a file takes the place of a re-initialisation that waited on this master. Blocking I/O.

use std::path::Path;

use jiff::Timestamp;
use lifeboat_master::data_volume::command_result::{CommandOutcome, CommandResult, REINITIALIZE};
use lifeboat_master::data_volume::directories::rename_durably;
use lifeboat_master::data_volume::layout::{EtcdDirectories, StagingArea};
use lifeboat_master::data_volume::member_run::open_runs;
use lifeboat_master::data_volume::released_run::{adopt_released_run, released_wal};
use lifeboat_master::host::crashsafe::{self, sync_directory};
use rustix::fs::RenameFlags;

use super::error::FileRestoreError;

/// What was begun in the old cluster is void in the new one, and answered. What it has put aside stays, because it may
/// be this member's last data.
pub(super) fn void_rejoin(place: &EtcdDirectories, directory: &StagingArea) -> Result<(), FileRestoreError> {
    if let Err(error) = adopt_released_run(place) {
        tracing::warn!(%error, "the files of an unfinished re-initialisation could not be converted to the current \
            format; they are moved aside unchanged");
        set_aside(&place.rejoin_directory(), &directory.old_rejoin())?;
        if let (Some(from), Some(to)) = (released_wal(place), &directory.old_rejoin_wal) {
            set_aside(&from, to)?;
        }
    }
    let now = Timestamp::now();
    let mut begun = place.command().symlink_metadata().is_ok().then_some(now);
    for run in open_runs(&place.own_directory())? {
        run.make_void()?;
        begun = run.asked()?.filter(|asked| asked.by_command).map(|asked| asked.time).or(begun);
    }
    if let Some(begun) = begun {
        let words =
            "all members, including this one, were restored from a file, so the re-initialisation is no longer needed"
                .to_owned();
        let result = CommandResult::new(REINITIALIZE, CommandOutcome::Failed, words, begun, now);
        result.write(&place.command_result())?;
        if let Err(error) = crashsafe::remove_file(&place.command()) {
            tracing::warn!(%error, "the command file could not be removed");
        }
        sync_directory(&place.volume)?;
    }
    Ok(())
}

fn set_aside(from: &Path, to: &Path) -> Result<(), FileRestoreError> {
    if !from.exists() {
        return Ok(());
    }
    crashsafe::make_directory(to.parent().unwrap_or(Path::new("/")), 0o700)?;
    Ok(rename_durably(from, to, RenameFlags::empty())?)
}
