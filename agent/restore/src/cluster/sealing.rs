//! This master seals the order that counts.

use std::sync::Arc;

use lifeboat_crds::order::{EtcdClusterId, RestoreId};
use lifeboat_crds::{NodeName, layout};
use lifeboat_etcd::status::{MemberStatus, fetch_member};
use lifeboat_executor::{JoinableOrder, NodeData, OrderLookup, SealOutcome, find_newest, has_unproven, seal_offered};
use lifeboat_master::data_volume::identity::read_placed_cluster;
use lifeboat_master::data_volume::layout::MemberAddress;
use lifeboat_master::host::discovery::restore_obstacle;
use lifeboat_master::host::endpoint::{address_of, host_and_port};
use lifeboat_protocol::start::SealRefusal;
use lifeboat_storage::{ErrorClass, ObjectKey, ObjectStore, probe_racing_creates};

use super::code::JoinCode;
use super::keys::HostRestoreKeys;
use crate::file::waiting::is_rejoining;
use crate::host_restores::HostRestoreError;
use crate::host_restores::restore_host::RestoreHost;
use crate::host_restores::under_way::refuse_while_something_waits;
use crate::peer_url::is_same_host_and_port;

/// What keeps this master from taking part, whatever it is asked for: found out later, the API would be away already.
pub fn check_can_take_part(site: &RestoreHost) -> Result<(), HostRestoreError> {
    site.need_followed_manifests()?;
    restore_obstacle(site.node.discovery()).map_or(Ok(()), |words| Err(HostRestoreError::Refused(words)))
}

/// Nobody would find this master's etcd where the restore says that it is.
pub fn check_peer_url(site: &RestoreHost, ordered: Option<&str>, serves: bool) -> Result<(), HostRestoreError> {
    // What etcd itself lists counts more than a manifest, which it reads at its first start only.
    let ordered = ordered.filter(|_| !serves);
    let moved = ordered.and_then(|url| find_moved(&site.place.own, &site.node.discovery().listen_peer_urls, url));
    moved.map_or(Ok(()), |words| Err(HostRestoreError::Refused(words)))
}

/// Pure. One that listens everywhere, or at another address than it tells its peers, may be found at any; what a name
/// leads to is not known here.
fn find_moved(own: &MemberAddress, listens: &[String], ordered: &str) -> Option<String> {
    let is_listed = |url: &str| listens.iter().any(|listens| is_same_host_and_port(listens, url));
    let is_address = |url: &str| {
        host_and_port(url).and_then(|(host, _)| address_of(host)).is_some_and(|address| !address.is_unspecified())
    };
    let is_known = listens.iter().map(String::as_str).chain([ordered]).all(is_address)
        && own.peer_urls.iter().all(|url| is_listed(url));
    if !is_known || is_listed(ordered) {
        return None;
    }
    let (name, url) = (&own.name, own.peer_urls.first()?);
    Some(format!(
        "{name} would be restored with peer URL {ordered}, but its etcd manifest specifies {url}. If the control-plane \
         nodes have new addresses, run `lifeboat restore plan` with --cluster-member {name}={url}, and with \
         --cluster-member NAME=PEERURL for each of the other nodes. If the manifest is wrong, correct it"
    ))
}

/// The masters tell each other through the store how far they are, and decide by who creates an object first: one that
/// takes no writes from this master would have all others wait for it, and one that lets two create the same would let
/// each have its way.
pub async fn check_store_can_coordinate(store: &dyn ObjectStore, own: &NodeName) -> Result<(), HostRestoreError> {
    let failed = |error: &dyn std::fmt::Display| HostRestoreError::Failed(error.to_string());
    // Agents try the store by keys of their own.
    let key = ObjectKey::parse(format!("{}-start-{own}", layout::PROBE)).map_err(|error| failed(&error))?;
    match probe_racing_creates(store, &key).await {
        Ok(true) => Ok(()),
        Ok(false) => Err(HostRestoreError::Refused(
            "this store allows the same object to be created twice (it ignores If-None-Match, or accepts all \
             concurrent requests), so the control-plane nodes cannot use it to coordinate a restore. Copy the backup \
             to another location, and start the restore from there. Nothing was changed"
                .to_owned(),
        )),
        Err(error) if error.class() == ErrorClass::Refused => Err(HostRestoreError::Refused(format!(
            "this node is not allowed to write to the location, and the nodes need write access to coordinate the \
             restore: {error}. Nothing was changed"
        ))),
        Err(error) => Err(failed(&error)),
    }
}

pub async fn seal_here(
    site: &RestoreHost,
    place: (&Arc<dyn ObjectStore>, &str),
    code: Option<JoinCode>,
) -> Result<RestoreId, HostRestoreError> {
    sealed(look_for_order(site, place, &HostRestoreKeys::of(site, code).await).await?)
}

/// As [`seal_here`]; asks for a join code only where none was given, an order lies there, and its key is not known
/// without.
pub async fn seal_or_ask(
    site: &RestoreHost,
    place: (&Arc<dyn ObjectStore>, &str),
    given: Option<JoinCode>,
    ask: impl AsyncFnOnce() -> Result<JoinCode, HostRestoreError>,
) -> Result<RestoreId, HostRestoreError> {
    let is_given = given.is_some();
    let keys = HostRestoreKeys::of(site, given).await;
    match look_for_order(site, place, &keys).await? {
        SealOutcome::Nothing if !is_given && !has_unproven(place, keys.trust(), &site.name).await? => {
            Err(HostRestoreError::Refused(
                "no restore is in progress in this location. First start the restore on one control-plane node, with \
                 `lifeboat restore plan` and then `lifeboat restore approve`, which prints the command to run on this \
                 node"
                    .to_owned(),
            ))
        }
        SealOutcome::WantsJoinCode(_) | SealOutcome::Nothing if !is_given => {
            seal_here(site, place, Some(ask().await?)).await
        }
        outcome => sealed(outcome),
    }
}

/// Looks for the newest order in the location, and seals it where this master takes part.
pub async fn look_for_order(
    site: &RestoreHost,
    place: (&Arc<dyn ObjectStore>, &str),
    keys: &HostRestoreKeys,
) -> Result<SealOutcome, HostRestoreError> {
    match find_newest(place, keys.trust(), &site.name).await? {
        OrderLookup::Order(offer) => seal_order(site, &offer).await,
        OrderLookup::Nothing => Ok(SealOutcome::Nothing),
        OrderLookup::WantsJoinCode(id) => Ok(SealOutcome::WantsJoinCode(id)),
    }
}

/// After an error nothing was sealed.
pub async fn seal_order(site: &RestoreHost, offer: &JoinableOrder) -> Result<SealOutcome, HostRestoreError> {
    let live = fetch_serving_status(site).await;
    let members = &offer.order().members;
    if members.iter().any(|member| member.node_name == site.name)
        && !site.restore(&offer.order().restore_id).root().exists()
    {
        refuse_while_something_waits(&site.place)?;
        check_can_take_part(site)?;
        let own = members.iter().find(|member| member.name == site.place.own.name);
        check_peer_url(site, own.map(|member| member.peer_url.as_str()), live.is_some())?;
    }
    let peers = live.map(|status| status.members.into_iter().flat_map(|member| member.peer_urls).collect());
    let volume = NodeData {
        node: site.name.clone(),
        placed_cluster: placed_cluster(site)?,
        peers: peers.unwrap_or_default(),
        rejoins: is_rejoining(&site.place),
    };
    Ok(seal_offered(&site.lifeboat(), offer, &volume)?)
}

fn sealed(outcome: SealOutcome) -> Result<RestoreId, HostRestoreError> {
    match outcome {
        SealOutcome::Sealed(id, _) | SealOutcome::Ignored(id, SealRefusal::Known) => Ok(id),
        SealOutcome::Nothing => Err(HostRestoreError::Refused(
            "no restore is in progress in this location, or the join code belongs to another restore".to_owned(),
        )),
        SealOutcome::WantsJoinCode(id) => Err(HostRestoreError::Refused(format!(
            "the join code does not belong to restore {id}, which is in progress in this location"
        ))),
        SealOutcome::Ignored(id, reason) => Err(HostRestoreError::Refused(format!("restore {id}: {reason}"))),
    }
}

/// What this master's etcd says, where it serves what is to be kept.
pub async fn fetch_serving_status(site: &RestoreHost) -> Option<MemberStatus> {
    if site.without_data {
        return None;
    }
    let client = site.node.client().await.ok()?;
    let status = fetch_member(&client).await.ok()?;
    status.has_leader().then_some(status)
}

/// Cluster id in the data in place; nothing where there is none that etcd could run, or that is to be kept.
pub fn placed_cluster(site: &RestoreHost) -> Result<Option<EtcdClusterId>, HostRestoreError> {
    Ok(if site.without_data { None } else { read_placed_cluster(&site.place)? })
}

#[cfg(test)]
#[path = "sealing_tests.rs"]
mod tests;
