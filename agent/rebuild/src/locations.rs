//! Hands the cluster's locations from the old masters to the new ones.
//!
//! A location that cannot be written stops no rebuild: people are told, and backups wait.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use jiff::Timestamp;
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt};
use lifeboat_archives::archives::{ArchiveLocationArguments, ClusterArchives, print_remark};
use lifeboat_archives::location::LocationOpener;
use lifeboat_archives::location::ownership::OwnershipChecker;
use lifeboat_crds::EtcdBackupLocation;
use lifeboat_crds::location::AccessMode;
use lifeboat_crds::marker::{OwnerRecord, RebuildRecord};
use lifeboat_decisions::screen::printable;
use lifeboat_master::host::identity::{HostId, read_or_mint_host_id};
use lifeboat_storage::ObjectStore;
use tokio_util::sync::CancellationToken;

use crate::error::RebuildError;
use crate::old_masters::address_in;

const PATIENCE: Duration = Duration::from_secs(30);

pub async fn fetch_last_rebuild(
    archives: &ClusterArchives,
    state_dir: &Path,
) -> Result<Option<RebuildRecord>, RebuildError> {
    let me = &read_or_mint_host_id(state_dir).map_err(RebuildError::failed)?;
    let ClusterArchives { store, cluster, cancel, .. } = archives;
    let record = OwnershipChecker { store: store.as_ref(), cluster, me, patience: PATIENCE, cancel }.fetch().await;
    let record = record.inspect_err(|error| {
        print_remark(&printable(&format!("cannot check whether this cluster was rebuilt before: {error}")))
    });
    Ok(record.ok().flatten().and_then(|record| record.taken_over?.rebuild))
}

/// Only where the master at `first_url` has taken the location over, which it has not in a drill. Its agent would add
/// this one too, a minute later.
pub async fn join_owners(
    location: &ArchiveLocationArguments,
    me: &HostId,
    first_url: &str,
    cancel: &CancellationToken,
) -> Result<(), RebuildError> {
    let joining = async {
        let ClusterArchives { store, cluster, .. } =
            &ClusterArchives::open(location, cancel).await.map_err(RebuildError::archive)?;
        let ownership = OwnershipChecker { store: store.as_ref(), cluster, me, patience: PATIENCE, cancel };
        let is_firsts = |record: &OwnerRecord| {
            record.rebuild().is_some_and(|rebuild| address_in(&rebuild.api_server) == address_in(first_url))
        };
        ownership.join(is_firsts).await.map_err(RebuildError::failed)
    };
    remark_failure(&location.read_location_file().map_err(RebuildError::archive)?.location(), joining.await);
    Ok(())
}

pub struct LocationTakeOver<'t> {
    pub me: HostId,
    pub rebuild: RebuildRecord,
    pub cancel: &'t CancellationToken,
}

impl LocationTakeOver<'_> {
    /// The one that the backup came from.
    pub async fn take_named(&self, location: &ArchiveLocationArguments) -> Result<(), RebuildError> {
        let described = location.read_location_file().map_err(RebuildError::archive)?.location();
        if described.spec.access_mode == AccessMode::ReadWrite {
            let taking = async {
                let archives = ClusterArchives::open(location, self.cancel).await.map_err(RebuildError::archive)?;
                self.replace_owners(self.ownership(archives.store.as_ref(), &archives.cluster)).await
            };
            remark_failure(&described, taking.await);
        }
        Ok(())
    }

    /// Those of the restored cluster, where an old master is among the owners.
    pub async fn take_others(&self, client: &Client, cluster: &str) -> Result<(), RebuildError> {
        let locations = match Api::<EtcdBackupLocation>::all(client.clone()).list(&ListParams::default()).await {
            // Lifeboat is not installed there.
            Err(kube::Error::Api(status)) if status.code == 404 => return Ok(()),
            listed => listed?,
        };
        for location in locations.iter().filter(|location| location.spec.access_mode == AccessMode::ReadWrite) {
            let taking = async {
                let opener =
                    LocationOpener::new(client.clone(), &location.namespace().unwrap_or_default(), BTreeMap::new());
                let store = opener.open(&location.spec).await.map_err(RebuildError::failed)?;
                let ownership = self.ownership(store.as_ref(), cluster);
                let Some(record) = ownership.fetch().await.map_err(RebuildError::failed)? else { return Ok(()) };
                let was_owner = |host: &String| record.owner.hosts.contains(host) || record.has_replaced(host);
                let is_taken = record.rebuild().is_some_and(|rebuild| rebuild.revision == self.rebuild.revision)
                    && record.owner.hosts.contains(&self.me.to_string());
                if is_taken || !self.rebuild.replaced_hosts.iter().any(was_owner) {
                    return Ok(());
                }
                self.replace_owners(ownership).await
            };
            remark_failure(location, taking.await);
        }
        Ok(())
    }

    async fn replace_owners(&self, ownership: OwnershipChecker<'_>) -> Result<(), RebuildError> {
        ownership.replace_owners(self.rebuild.clone(), Timestamp::now()).await.map_err(RebuildError::failed)
    }

    fn ownership<'o>(&'o self, store: &'o dyn ObjectStore, cluster: &'o str) -> OwnershipChecker<'o> {
        OwnershipChecker { store, cluster, me: &self.me, patience: PATIENCE, cancel: self.cancel }
    }
}

fn remark_failure(location: &EtcdBackupLocation, outcome: Result<(), RebuildError>) {
    if let Err(error) = outcome {
        print_remark(&printable(&format!(
            "this machine cannot write to location {}: {error}. If `kubectl get etcdbl -A -o wide` later shows that \
             the location belongs to other hosts, see docs/how-to/take-over.md",
            location.name_any()
        )));
    }
}
