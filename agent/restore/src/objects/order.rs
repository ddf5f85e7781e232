//! The task Order: writes the order of an approved plan, seals it here, and starts this master's executor.
//!
//! Safe to repeat: what is sealed here is not ordered again, and a draft that was published is published again.

use jiff::Timestamp;
use lifeboat_crds::order::Order;
use lifeboat_crds::restore::OrderReport;
use lifeboat_crds::{EtcdMember, Reason, whole_seconds};
use lifeboat_etcd::api_servers::count_api_servers;

use super::{PlannedRequest, RestoreAgent, RestoreTaskError};
use crate::cluster::begin::{ExecutorInputs, start_executor};
use crate::cluster::keys::HostRestoreKeys;
use crate::cluster::order::{OrderInput, compose_order};
use crate::cluster::sealing::{fetch_serving_status, placed_cluster, seal_here};
use crate::host_restores::HostRestoreError;
use crate::host_restores::highest_served::highest_served;
use crate::host_restores::local_status::read_local_status;
use crate::host_restores::restore_host::RestoreHost;
use crate::host_restores::under_way::refuse_while_something_waits;

impl RestoreAgent {
    pub async fn order(&self, request: &PlannedRequest<'_>) -> Result<OrderReport, RestoreTaskError> {
        let site = self.site().await?;
        let id = request.id(&self.namespace);
        let directory = site.restore(&id);
        if directory.root().exists() {
            // This process, or another one before it, was here: what is sealed goes on.
            let order = directory.read_order_alone().map_err(HostRestoreError::from)?;
            let locations = self.locations(request).await?;
            self.start_executor(&site, request, &locations).await?;
            return Ok(report(&order));
        }
        refuse_while_something_waits(&site.place)?;
        let locations = self.locations(request).await?;
        let store = self.meet(&locations).await?;
        let live = fetch_serving_status(&site).await;
        let members = self.opener.fetch_members().await?;
        let heard = members.iter().filter_map(highest_seen).chain(live.map(|status| status.revision));
        let highest = highest_served((&site.node.state_dir, &site.place), [], heard).map_err(HostRestoreError::from)?;
        let token = hex::encode(rand::random::<[u8; 16]>());
        let placed = placed_cluster(&site)?;
        let no_data = || HostRestoreError::Refused("there is no etcd data on this node".to_owned());
        let facts = OrderInput {
            namespace: &self.namespace,
            cluster: &self.cluster_uid,
            old_cluster_id: placed.ok_or_else(no_data)?,
            highest,
            // A master that takes no part has no API server either: one more than those of the plan runs elsewhere.
            loopback_api_servers: are_loopback(
                &members,
                fetch_api_servers(&site).await.filter(|running| *running <= request.plan.members.len()),
            ),
            // A lost quorum has no API server, so no object could ask.
            lost_quorum_acknowledged: false,
            author: site.name.as_str(),
            token: &token,
            now: whole_seconds(Timestamp::now()),
        };
        let order = compose_order(request, &facts)?;
        let keys =
            HostRestoreKeys { lifeboat: site.lifeboat(), entered: None, installation: self.keyring.current().await };
        if keys.installation.signer.is_none() {
            return Err(RestoreTaskError::Because(
                Reason::PlanRefused,
                "the installation key is not available on this node, so the restore request cannot be signed. Check \
                 that the operator is running: it creates the key (Secret lifeboat-installation)"
                    .to_owned(),
            ));
        }
        let restore_id = keys.publish(&store, order.clone()).await.map_err(HostRestoreError::from)?.restore_id;
        tracing::info!(restore = request.name(), %restore_id, "published the restore request");
        // From here on it counts, and every master joins: what fails now is no reason to call it failed. The follower
        // beside this goes on.
        match seal_here(&site, (&store, &self.cluster_uid), None).await {
            Ok(sealed) if sealed != restore_id => {
                return Err(RestoreTaskError::Because(
                    Reason::AnotherRestoreActive,
                    format!("restore {sealed} started first, so this one was not started"),
                ));
            }
            Ok(_) => {
                if let Err(error) = self.start_executor(&site, request, &locations).await {
                    tracing::warn!(%error, "the executor could not be started; the agent will try again");
                }
            }
            Err(error) => {
                tracing::warn!(%error, "the restore request could not be saved on this node; the agent will try again")
            }
        }
        Ok(report(&directory.read_order_alone().unwrap_or(order)))
    }

    /// Starts the executor of what is sealed here, with everything that it needs; nothing where it is over.
    /// After an error nothing was stopped.
    pub async fn start_executor(
        &self,
        site: &RestoreHost,
        request: &PlannedRequest<'_>,
        locations: &super::RestoreLocations,
    ) -> Result<(), RestoreTaskError> {
        let _turn = self.turn.lock().await;
        let id = request.id(&self.namespace);
        if read_local_status(&site.restore(&id), &id)?.outcome.is_some() {
            return Ok(());
        }
        let meeting = self.portable_files(&locations.meeting).await?;
        let source = match &locations.source {
            Some(source) => Some(self.portable_files(source).await?),
            None => None,
        };
        let identity = match self.identity(request.cluster.decryption.as_ref()).await {
            // The executor finds out that it cannot stage, and all give up at once instead of waiting for this master.
            Err(RestoreTaskError::Because(Reason::EncryptionKeyMissing, words)) => {
                tracing::warn!("{words}");
                None
            }
            identity => identity?,
        };
        let (request, source) = (Some(&request.restore.spec), source.as_deref());
        Ok(start_executor(site, &id, ExecutorInputs { request, meeting: &meeting, source, identity }).await?)
    }
}

fn report(order: &Order) -> OrderReport {
    OrderReport { restore_id: order.restore_id.as_str().to_owned(), bump_to: order.bump_to }
}

/// Whether every API server of the cluster is one of these masters and uses its own etcd alone. `running` is how many
/// say in etcd that they are alive: one that runs elsewhere could read what is not decided yet.
fn are_loopback(members: &[EtcdMember], running: Option<usize>) -> bool {
    let is_loopback = |member: &EtcdMember| {
        member.status.as_ref().is_some_and(|status| status.facts.loopback_api_server == Some(true))
    };
    running.is_some_and(|running| (1..=members.len()).contains(&running)) && members.iter().all(is_loopback)
}

/// How many API servers say in etcd that they are alive; nothing where etcd does not tell.
async fn fetch_api_servers(site: &RestoreHost) -> Option<usize> {
    let client = site.node.client().await.ok()?;
    count_api_servers(&client, &site.node.discovery().registry()).await.ok()
}

fn highest_seen(member: &EtcdMember) -> Option<i64> {
    let facts = &member.status.as_ref()?.facts;
    facts.highest_revision_seen.max(facts.revision)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn one_api_server_that_uses_other_etcds_or_is_not_known_keeps_clients_off() {
        let master = |is_loopback: Option<bool>| -> EtcdMember {
            serde_json::from_value(json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdMember",
                "metadata": {"name": "a"}, "status": {"loopbackApiServer": is_loopback}}))
            .unwrap()
        };
        let all = |third| [master(Some(true)), master(Some(true)), master(third)];
        assert!(are_loopback(&all(Some(true)), Some(3)) && are_loopback(&all(Some(true)), Some(2)));
        assert!(!are_loopback(&all(Some(false)), Some(3)) && !are_loopback(&all(None), Some(3)));
        assert!(!are_loopback(&all(Some(true)), Some(4)), "one runs elsewhere");
        assert!(!are_loopback(&all(Some(true)), Some(0)) && !are_loopback(&all(Some(true)), None));
    }
}
