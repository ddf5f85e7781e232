//! Lifeboat's settings as they were just before a restore, read from the old data that the restore left on this node.
//! Blocking; changes nothing.

use std::path::{Path, PathBuf};

use jiff::Timestamp;
use lifeboat_crds::settings::ReplacedSettings;
use lifeboat_master::data_volume::layout::{EtcdDirectories, database_in};
use lifeboat_master::data_volume::stored_database::StoredDatabase;
use lifeboat_master::node::LocalMaster;

use super::objects::StoredObjects;
use super::{find_api_server, read_keys};
use crate::host_restores::HostRestoreError;
use crate::host_restores::kept_data::find_ended_changes;

/// Of the restore with this ID.
pub fn read_replaced_settings(node: &LocalMaster, restore: &str) -> Result<ReplacedSettings, HostRestoreError> {
    let Some((time, path)) = find_old_database(&node.place()?, restore)? else {
        return Err(HostRestoreError::Refused(format!(
            "this node has no old data from restore {restore}: the restore was rolled back, the node had no data, or \
             `lifeboat restore cleanup` removed the data. The safety backup also contains the earlier settings: see \
             `kubectl lifeboat recover --help`"
        )));
    };
    let unreadable = |why: &dyn std::fmt::Display| {
        HostRestoreError::Refused(format!("the earlier settings cannot be read from {}: {why}", path.display()))
    };
    let database =
        StoredDatabase::open(&path, Some(&node.discovery().registry())).map_err(|error| unreadable(&error))?;
    let database = database.ok_or_else(|| unreadable(&"it contains no Kubernetes objects"))?;
    let keys = read_keys(find_api_server(node).as_ref()).unwrap_or_default();
    let objects = StoredObjects::read(&database, &keys, None).map_err(|error| unreadable(&error))?.settings();
    let objects = objects.map_err(|key| unreadable(&format!("this node's encryption keys do not decrypt {key}")))?;
    Ok(ReplacedSettings { revision: database.revision, time, objects })
}

/// The database, and when it was last written.
fn find_old_database(place: &EtcdDirectories, restore: &str) -> Result<Option<(Timestamp, PathBuf)>, HostRestoreError> {
    let written = |path: &Path| Timestamp::try_from(path.metadata().ok()?.modified().ok()?).ok();
    let area = find_ended_changes(place)?.into_iter().find(|(id, _)| id == restore);
    Ok(area.map(|(_, area)| database_in(&area.old())).and_then(|path| Some((written(&path)?, path))))
}
