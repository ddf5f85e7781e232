//! The order of a restore, written under the first attempt of this master that is free.

use std::sync::Arc;

use lifeboat_crds::EtcdRestore;
use lifeboat_crds::order::RestoreId;
use lifeboat_executor::{RestoreStartError, StartedRestore, find_restores};
use lifeboat_protocol::start::StartRefusal;
use lifeboat_restore::cluster::keys::HostRestoreKeys;
use lifeboat_restore::cluster::order::{OrderInput, PlannedRequest, compose_order};
use lifeboat_restore::cluster::plan::NAMESPACE;
use lifeboat_restore::host_restores::HostRestoreError;
use lifeboat_restore::host_restores::restore_host::RestoreHost;
use lifeboat_storage::ObjectStore;

const MOST_ATTEMPTS: i32 = 10_000;

/// Writes the order that a restore makes; `again` makes the restore of another attempt.
pub async fn publish_order(
    store: &Arc<dyn ObjectStore>,
    keys: &HostRestoreKeys,
    input: &OrderInput<'_>,
    mut restore: EtcdRestore,
    again: impl Fn(i32) -> EtcdRestore,
) -> Result<StartedRestore, HostRestoreError> {
    lifeboat_process::signals::require_orderly_stop();
    loop {
        let planned = PlannedRequest::of(&restore)
            .ok_or_else(|| HostRestoreError::Failed("the plan specifies no backup".to_owned()))?;
        let order = compose_order(&planned, input).map_err(|refusal| HostRestoreError::Refused(refusal.to_string()))?;
        let attempt = restore.spec.attempt;
        match keys.publish(store, order).await {
            // The same numbers were used on a master whose disk is gone, and perhaps the only key with it.
            // Or an order was written once and never begun.
            Err(RestoreStartError::Refused(
                StartRefusal::AlreadyRan | StartRefusal::ForgedOrder | StartRefusal::StaleOrder,
            )) => {
                // The advice of these refusals is for an EtcdRestore, whose attempt the user can change.
                if attempt >= MOST_ATTEMPTS {
                    return Err(HostRestoreError::Refused(
                        "this node has used up all restore IDs for this backup. Start the restore on another \
                         control-plane node"
                            .to_owned(),
                    ));
                }
                restore = again(attempt + 1);
            }
            begun => return Ok(begun?),
        }
    }
}

pub fn next_free_attempt(site: &RestoreHost, sha256: &str) -> Result<i32, HostRestoreError> {
    let here = find_restores(&site.lifeboat())?;
    let is_free = |attempt: &i32| {
        let id = RestoreId::new(NAMESPACE, site.name.as_str(), *attempt, sha256);
        here.iter().all(|(known, _)| *known != id)
    };
    let free = (1..MOST_ATTEMPTS).find(is_free);
    free.ok_or_else(|| HostRestoreError::Refused("this node has used up all restore IDs for this backup".to_owned()))
}
