//! What this master finds out for the plan of a restore: its etcd, the data in place, its keys, and how far anybody may
//! have counted revisions.

use std::sync::Arc;

use jiff::Timestamp;
use lifeboat_crds::manifest::Manifest;
use lifeboat_crds::member::{FreeBytes, MemberFacts};
use lifeboat_crds::{Quantity, Time};
use lifeboat_etcd::quota::quota_in_force;
use lifeboat_etcd::status::MemberStatus;
use lifeboat_executor::PublishedOrders;
use lifeboat_master::host::fingerprint::read_fingerprints;
use lifeboat_master::host::guard_directory::{GuardDirectory, GuardRequester};
use lifeboat_master::host::space::read_space;
use lifeboat_master::host::tools::{EtcdMinorVersion, find_restore_tool};
use lifeboat_restore::cluster::keys::HostRestoreKeys;
use lifeboat_restore::cluster::plan::HostPlanFacts;
use lifeboat_restore::cluster::sealing::{fetch_serving_status, placed_cluster};
use lifeboat_restore::host_restores::HostRestoreError;
use lifeboat_restore::host_restores::highest_served::highest_served;
use lifeboat_restore::host_restores::restore_host::RestoreHost;
use lifeboat_storage::ObjectStore;

use crate::restore_commands::local_cluster;

/// Half a million restores do not come to it.
const LARGEST_REVISION: i64 = 1 << 49;

pub struct StartSurvey {
    pub facts: HostPlanFacts,
    /// The highest revision that somebody may have seen.
    pub highest: i64,
}

impl StartSurvey {
    /// Looks at this master, and for revisions into the location of the backup too; `newest` is the newest backup
    /// there.
    pub async fn read(
        site: &RestoreHost,
        (store, backup): (&Arc<dyn ObjectStore>, &Manifest),
        newest: Option<&Manifest>,
        keys: &HostRestoreKeys,
    ) -> Result<Self, HostRestoreError> {
        let live = fetch_serving_status(site).await;
        let placed_cluster = placed_cluster(site)?;
        let cluster_uids = match placed_cluster {
            Some(placed) => local_cluster::cluster_uids_of(site, live.is_some(), placed).await,
            None => Vec::new(),
        };
        let given_up_uids = if site.without_data { local_cluster::cluster_uids(site, false).await } else { Vec::new() };
        // A guard that somebody installed by hand has its UID from a location, so maybe from the wrong one.
        let guard = GuardDirectory::below(&site.node.state_dir).wanted()?;
        let guarded_uid = guard.filter(|guard| guard.by != GuardRequester::Hand).map(|guard| guard.cluster);
        let ordered = fetch_ordered_revisions(site, (store, &backup.cluster.uid), keys).await?;
        let heard = ordered.into_iter().chain(live.as_ref().map(|live| live.revision));
        let highest = highest_served((&site.node.state_dir, &site.place), newest.into_iter().chain([backup]), heard)?;
        let facts = HostPlanFacts {
            own: facts_of(site, live.as_ref()),
            live,
            placed_cluster,
            cluster_uids,
            given_up_uids,
            guarded_uid,
            inspection: None,
            fingerprints: read_fingerprints(&site.node.options.root, &site.node.discovery().api_server),
            now: Timestamp::now(),
        };
        Ok(Self { facts, highest })
    }
}

fn facts_of(site: &RestoreHost, live: Option<&MemberStatus>) -> MemberFacts {
    let stopped = || site.node.version_of_stopped_etcd().map(|minor| minor.to_string());
    let version = live.map(|live| live.version.clone()).or_else(stopped);
    let minor = version.as_deref().and_then(EtcdMinorVersion::of_version);
    // Where an executor looks for it.
    let tool = minor.filter(|minor| find_restore_tool(&site.node.tools_dir, *minor).is_ok());
    let quota = quota_in_force(live.and_then(|live| live.quota).or(site.node.discovery().quota));
    let free = read_space(&site.place.data_dir).ok().and_then(|space| i64::try_from(space.usable()).ok());
    MemberFacts {
        name: Some(site.name.to_string()),
        version,
        quota: quota.map(Quantity::human),
        tool_versions: tool.map(|minor| (minor.to_string(), minor.to_string())).into_iter().collect(),
        free_bytes: Some(FreeBytes { data_dir: free, spool: None }),
        platform: Some(site.node.discovery().platform.as_str().to_owned()),
        heartbeat_time: Some(Time(Timestamp::now())),
        ..MemberFacts::default()
    }
}

/// Where the orders in the location had etcd go on from.
async fn fetch_ordered_revisions(
    site: &RestoreHost,
    place: (&Arc<dyn ObjectStore>, &str),
    keys: &HostRestoreKeys,
) -> Result<Vec<i64>, HostRestoreError> {
    let ordered = PublishedOrders::default().read(place, keys.trust(), &site.name).await;
    let ordered = ordered.map_err(|error| HostRestoreError::Failed(error.to_string()))?;
    // Not every order there can be proven by this host: one that says more than restores can come to is no order.
    Ok(ordered.into_iter().map(|found| found.order.bump_to).filter(|revision| *revision < LARGEST_REVISION).collect())
}
