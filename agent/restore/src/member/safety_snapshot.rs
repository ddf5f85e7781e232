//! A fresh snapshot of the cluster, proven, before a member leaves it: with one member away, a second failure costs the
//! quorum. Reads another member, writes beside this one's data.

use lifeboat_archives::archive::progress::TaskProgress;
use lifeboat_archives::partial_file::PartialFileError;
use lifeboat_archives::snapshot_file::{SaveError, SaveOptions, prove_member, save_snapshot};
use lifeboat_etcd::client::MemberClient;
use lifeboat_master::data_volume::error::DataVolumeError;
use lifeboat_master::data_volume::layout::{EtcdDirectories, PRIVATE, StagingArea};
use lifeboat_master::data_volume::new_data::{check_space, check_space_with_snapshot};
use lifeboat_master::host::crashsafe;
use tokio_util::sync::CancellationToken;

const WITHIN: std::time::Duration = std::time::Duration::from_secs(100);

/// Takes it, and keeps it where there is room for it beside the data that the member gets from the others.
pub async fn take_snapshot(
    place: &EtcdDirectories,
    directory: &StagingArea,
    client: &MemberClient,
    db_size: u64,
) -> Result<(), String> {
    let words = |error: DataVolumeError| error.to_string();
    let save = SaveOptions { transfer: WITHIN, require_leader: true };
    let file = directory.snapshot_before();
    if may_keep_snapshot(place, db_size).map_err(words)? {
        match save_snapshot(client, save, &file, &TaskProgress::default(), &CancellationToken::new()).await {
            // Whoever else writes here may have been quicker; once the member has left it would be too late.
            Ok(_) if check_space(place, db_size).is_ok() => return Ok(()),
            Ok(_) => crashsafe::remove_file(&file).map_err(|error| error.to_string())?,
            Err(SaveError::File(PartialFileError::NoSpace { .. })) => {}
            Err(error) => return Err(error.to_string()),
        }
    }
    prove_member(client, save).await.map_err(|error| error.to_string())?;
    check_space(place, db_size).map_err(words)?;
    crashsafe::replace_file(&directory.proven(), b"", PRIVATE).map_err(|error| error.to_string())
}

/// Whether a snapshot has room beside the data to come.
/// Fails where not even that data has room: a member that has left and cannot come back for want of it could neither
/// go on nor go back.
fn may_keep_snapshot(place: &EtcdDirectories, db_size: u64) -> Result<bool, DataVolumeError> {
    check_space(place, db_size)?;
    Ok(check_space_with_snapshot(place, db_size).is_ok())
}

#[cfg(test)]
mod tests {
    use lifeboat_master::host::space::read_space;

    use super::*;

    #[test]
    fn a_snapshot_is_kept_only_where_the_data_to_come_has_room_beside_it() {
        let data = tempfile::tempdir().unwrap();
        let place = EtcdDirectories::in_directory(data.path());
        let space = read_space(data.path()).unwrap();
        // Two preallocated files of the WAL come on top.
        let free = space.available - space.needed_for(128 << 20);
        assert!(may_keep_snapshot(&place, free / 4).unwrap());
        assert!(!may_keep_snapshot(&place, free / 4 * 3).unwrap());
        assert!(may_keep_snapshot(&place, free / 4 * 5).unwrap_err().to_string().contains("free"), "{space:?}");
    }
}
