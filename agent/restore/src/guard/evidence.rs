//! What the guard goes by: orders in the locations that this host knows, journals and data here, and what the other
//! masters run where the orders do not tell. Reads stores, this host, and peers; changes nothing.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::SystemTime;

use futures::future::join_all;
use lifeboat_archives::archives::file::{LocationFile, StoreKeyArguments};
use lifeboat_crds::journal::DecisionSource;
use lifeboat_crds::order::{EtcdClusterId, Order};
use lifeboat_etcd::peer::fetch_peer_cluster;
use lifeboat_executor::{OrderProof, PublishedOrder, PublishedOrders, RestoreDirectory, find_restores};
use lifeboat_master::data_volume::identity::read_placed_cluster;
use lifeboat_master::data_volume::journal::read_journal;
use lifeboat_master::host::guard_directory::{GuardDirectory, GuardOverrule};
use lifeboat_master::waits::LOOK_AGAIN;
use lifeboat_protocol::guard::{
    BootVerdict, GuardVerdict, LocalJournalState, ObservedGuardState, ObservedOrders, OrderSummary, STORE_PATIENCE,
    decide_guard, may_boot,
};
use tokio::time::{Instant, timeout_at};

use crate::cluster::keys::HostRestoreKeys;
use crate::cluster::locations::cached_locations;
use crate::cluster::sealing::fetch_serving_status;
use crate::file::waiting::{is_rejoining, is_staging_abandoned};
use crate::host_restores::HostRestoreError;
use crate::host_restores::launch::is_running;
use crate::host_restores::local_status::newest_first;
use crate::host_restores::restore_host::RestoreHost;
use crate::host_restores::under_way::refuse_while_something_waits;
use crate::peer_url::is_among;

#[derive(Clone, Debug)]
pub struct GuardEvidence {
    pub guard: GuardVerdict,
    /// The order because of which it may not; none where the other masters told.
    pub because: Option<Order>,
    pub cluster: Option<EtcdClusterId>,
    /// Somebody said so: every store, or another master. Without that everything may start, but what is held stays so.
    pub is_told: bool,
}

#[derive(Debug, Default)]
pub struct KnownStores(BTreeMap<PathBuf, PublishedOrders>);

struct ReadOrders {
    orders: Vec<PublishedOrder>,
    /// A store did not answer: there may be more.
    is_silent: bool,
}

impl KnownStores {
    /// Reads every store at once, each until it answers or was silent for long enough.
    async fn read(&mut self, site: &RestoreHost, cluster: &str) -> ReadOrders {
        let here = cached_locations(&site.node.state_dir);
        self.0.retain(|path, _| here.contains(path));
        for path in here {
            self.0.entry(path).or_default();
        }
        let keys = HostRestoreKeys::of(site, None).await;
        let silent_at = Instant::now() + STORE_PATIENCE;
        let reading = self.0.iter_mut().map(async |(path, orders)| {
            loop {
                let read = async {
                    let store = LocationFile::read(path)?.open(&StoreKeyArguments::none()).await?;
                    let read = orders.read((&store, cluster), keys.trust(), &site.name).await;
                    read.map_err(|error| HostRestoreError::Failed(error.to_string()))
                };
                match timeout_at(silent_at, read).await {
                    Ok(Ok(found)) => return Some(found),
                    Ok(Err(error)) => {
                        tracing::debug!(location = %path.display(), %error, "restore requests cannot be read");
                        if Instant::now() + LOOK_AGAIN >= silent_at {
                            return None;
                        }
                        tokio::time::sleep(LOOK_AGAIN).await;
                    }
                    Err(_elapsed) => return None,
                }
            }
        });
        let read: Vec<Option<Vec<PublishedOrder>>> = join_all(reading).await;
        ReadOrders {
            is_silent: read.iter().any(Option::is_none),
            orders: read.into_iter().flatten().flatten().collect(),
        }
    }
}

/// Who else decides what runs here, in words; then the guard has no say.
pub fn find_active_operation(site: &RestoreHost) -> Result<Option<String>, HostRestoreError> {
    if is_rejoining(&site.place) {
        return Ok(Some("a repair of this member".to_owned()));
    }
    if refuse_while_something_waits(&site.place).is_err() && !is_staging_abandoned(&site.place) {
        return Ok(Some("a restore from a file".to_owned()));
    }
    for (id, directory) in find_restores(&site.lifeboat())? {
        // One that has ended may still have to tell the location so, and decides nothing here any more.
        let is_at_work = match directory.summary()? {
            Some(summary) => {
                summary.ended.is_none() && (may_boot(&summary) == BootVerdict::HoldAll || is_running(directory.root())?)
            }
            None => is_running(directory.root())?,
        };
        if is_at_work {
            return Ok(Some(format!("the executor of restore {id}")));
        }
    }
    Ok(None)
}

pub async fn gather_evidence(
    site: &RestoreHost,
    directory: &GuardDirectory,
    stores: &mut KnownStores,
    cluster: &str,
) -> Result<GuardEvidence, HostRestoreError> {
    let ReadOrders { orders, is_silent } = stores.read(site, cluster).await;
    // After the stores: meanwhile the restored data may have come into place, and a Commit been written because of
    // that.
    let own_cluster = read_placed_cluster(&site.place)?;
    let born = site.place.member().metadata().and_then(|meta| meta.created()).ok();
    let overruled = directory.overruled()?;
    let mut facts = Vec::new();
    let mut is_dark = is_silent;
    for PublishedOrder { order, proof } in orders {
        if overruled.restores.contains(&order.restore_id) {
            continue;
        }
        let seen = facts_of(site, &order, proof)?;
        // Made since: no sleeper's data. Cluster IDs come again where a master is set up anew with the same addresses
        // and token.
        if born.is_some_and(|born| born > SystemTime::from(order.time)) {
            is_dark = true;
            continue;
        }
        match proof {
            OrderProof::Authentic(_) => facts.push((order, seen)),
            // Whoever wrote it: it says nothing to a master that it does not concern.
            OrderProof::Unknown => {
                is_dark |= own_cluster == Some(order.old_cluster_id) || (own_cluster.is_none() && seen.names_me_lost);
            }
        }
    }
    let seen = ObservedGuardState {
        own_cluster,
        begins_cluster: site.node.discovery().initial_cluster.len() <= 1,
        orders: ObservedOrders::Answers(&[]),
        peers: &[],
        ended_by_hand: false,
    };
    for (order, facts) in facts {
        let guard = decide_guard(&ObservedGuardState { orders: ObservedOrders::Answers(&[facts]), ..seen });
        if guard != GuardVerdict::Start {
            return Ok(GuardEvidence { guard, because: Some(order), cluster: own_cluster, is_told: true });
        }
    }
    if !is_dark {
        return Ok(GuardEvidence { guard: GuardVerdict::Start, because: None, cluster: own_cluster, is_told: true });
    }
    let peers = ask_peers(site, directory).await;
    // Hearsay stops no member that has a leader beside others of its cluster: one master gone astray must not take all
    // the rest down.
    let serves = peers.iter().any(|peer| Some(*peer) == own_cluster) && fetch_serving_status(site).await.is_some();
    let ended_by_hand = serves || is_overruled(&overruled, own_cluster) || has_ended_by_hand(site)?;
    let silent =
        ObservedGuardState { orders: ObservedOrders::Silent(STORE_PATIENCE), peers: &peers, ended_by_hand, ..seen };
    Ok(GuardEvidence { guard: decide_guard(&silent), because: None, cluster: own_cluster, is_told: !peers.is_empty() })
}

fn facts_of(site: &RestoreHost, order: &Order, proof: OrderProof) -> Result<OrderSummary, HostRestoreError> {
    let journal = RestoreDirectory::of(&site.lifeboat(), &order.restore_id).journal();
    Ok(OrderSummary {
        old_cluster: order.old_cluster_id,
        names_me_lost: order
            .lost
            .iter()
            .any(|member| member.node_name == site.name || member.name == site.name.as_str()),
        decision: match proof {
            OrderProof::Authentic(decision) => decision,
            OrderProof::Unknown => None,
        },
        journal: read_journal(&journal)?.map_or(LocalJournalState::None, |journal| LocalJournalState::of(&journal)),
    })
}

fn is_overruled(overruled: &GuardOverrule, own: Option<EtcdClusterId>) -> bool {
    own.is_some() && overruled.cluster == own
}

fn has_ended_by_hand(site: &RestoreHost) -> Result<bool, HostRestoreError> {
    let Some((_, directory)) = newest_first(&site.lifeboat())?.into_iter().next() else { return Ok(false) };
    Ok(directory.summary()?.is_some_and(|summary| matches!(summary.learned, Some((_, DecisionSource::Hand)))))
}

/// What the other masters run, those that answer: as etcd listed them last, else as its manifest names them.
async fn ask_peers(site: &RestoreHost, directory: &GuardDirectory) -> Vec<EtcdClusterId> {
    let mut peers = directory.peers();
    if peers.is_empty() {
        let named = site.node.discovery().initial_cluster.iter().filter_map(|entry| entry.split_once('='));
        peers = named.map(|(_, url)| url.to_owned()).filter(|url| !is_among(url, &site.place.own.peer_urls)).collect();
    }
    let answers = join_all(peers.iter().map(|url| fetch_peer_cluster(url, site.node.tls()))).await;
    answers
        .into_iter()
        .filter_map(|answer| {
            answer.inspect_err(|error| tracing::debug!(%error, "the cluster ID of a peer could not be read")).ok()
        })
        .collect()
}
