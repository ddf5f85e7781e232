//! Which file on this master is the database of the member that is read. Reads the head of a WAL; decides by it.

use std::path::PathBuf;

use lifeboat_etcd::status::MemberStatus;
use lifeboat_master::data_volume::identity::read_wal_ids;
use lifeboat_master::data_volume::layout::{database_in, wal_in};
use lifeboat_master::host::discovery::EtcdDiscovery;
use lifeboat_master::host::files::HostOptions;

/// The database of the member that answered, as this process sees it; nothing where the files of this host are not that
/// member's, or cannot be seen: several members may run on one master. Blocking.
pub fn find_database(host: &HostOptions, found: &EtcdDiscovery, status: &MemberStatus) -> Option<PathBuf> {
    let HostOptions { root, manifest_dir: _, overrides } = host;
    // Behind an address that somebody gave there may be a proxy, which can take a whole database in advance.
    overrides.endpoint.is_none().then_some(())?;
    let data_dir = found.data_dir.as_deref()?;
    let ids = read_wal_ids(&root.resolve(&wal_in(data_dir, found.wal_dir.as_deref()))).ok()??;
    (ids == (status.cluster_id, status.member_id)).then(|| root.resolve(&database_in(data_dir)))
}

#[cfg(test)]
mod tests {
    use lifeboat_etcd::server::RealEtcd;

    use super::*;

    #[tokio::test]
    async fn a_database_is_that_of_the_member_whose_wal_lies_beside_it() {
        let members = RealEtcd::start_two("3.6").await;
        let found =
            EtcdDiscovery { data_dir: Some(members[0].data_dir.path().join("data")), ..EtcdDiscovery::default() };
        let database = |status| find_database(&HostOptions::default(), &found, &status);
        assert_eq!(database(members[0].status().await), Some(members[0].database()));
        assert_eq!(database(members[1].status().await), None);
    }
}
