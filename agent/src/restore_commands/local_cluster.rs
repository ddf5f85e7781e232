//! Which Kubernetes cluster this master's data is of: by its etcd, its database, or the restore that it came from.
//! Reads these.

use std::path::PathBuf;

use lifeboat_crds::order::EtcdClusterId;
use lifeboat_executor::{RestoreDirectory, find_restores};
use lifeboat_master::data_volume::identity::read_cluster_uids;
use lifeboat_restore::host_restores::restore_host::RestoreHost;

use crate::etcd_commands::fetch_cluster_uid;

/// UIDs of kube-system that this master's data tells, as etcd says where it serves; none where all is encrypted at
/// rest.
pub(super) async fn cluster_uids(site: &RestoreHost, serves: bool) -> Vec<String> {
    if serves
        && let Ok(client) = site.node.client().await
        && let Ok(uid) = fetch_cluster_uid(&client, &site.node).await
    {
        return vec![uid];
    }
    let database: PathBuf = site.place.database();
    let read = tokio::task::spawn_blocking(move || read_cluster_uids(&database)).await;
    read.ok().and_then(Result::ok).map(|uids| uids.into_iter().collect()).unwrap_or_default()
}

/// The same; where nothing can be read, that of the backup which an earlier restore made these very data from.
pub(super) async fn cluster_uids_of(site: &RestoreHost, serves: bool, placed: EtcdClusterId) -> Vec<String> {
    let uids = cluster_uids(site, serves).await;
    if !uids.is_empty() {
        return uids;
    }
    let restores = find_restores(&site.lifeboat()).unwrap_or_default();
    restores.iter().find_map(|(_, directory)| restored_cluster(directory, placed)).into_iter().collect()
}

/// The cluster whose backup a restore put in place, if what it served then is what lies here now.
fn restored_cluster(directory: &RestoreDirectory, placed: EtcdClusterId) -> Option<String> {
    let served = directory.summary().ok()??.served?;
    (served.cluster_id == placed).then(|| directory.read_order_alone().ok()).flatten().map(|order| order.backup.cluster)
}
