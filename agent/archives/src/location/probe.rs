//! Tries a location out: can it be listed, can it be written, does it create only where nothing is, what time is it
//! there, and whose it is.
//!
//! Speaks to the store, and asks the API server which masters are alive. Writes one small object and takes it away
//! again, and `owner.json` of this cluster where that has to change. Asks for one page of names, however many archives
//! there are: counting them is the catalog's business.

use std::time::Duration;

use bytes::Bytes;
use jiff::Timestamp;
use lifeboat_crds::location::{AccessMode, LocationResult, take_over};
use lifeboat_crds::{EtcdBackupLocation, NodeName, Reason, TaskError, Time, layout};
use lifeboat_storage::{
    ListRequest, ObjectKey, ObjectStore, PutMode, StoreError, probe_conditional_create, probe_racing_creates,
};

use super::mark::read_mark;
use super::ownership::{OwnershipChecker, OwnershipClaim, OwnershipError, live_hosts};
use super::{LocationError, LocationOpener, store_reason};
use crate::archive::encryption::parse_recipients;
use lifeboat_master::host::identity::HostId;
use tokio_util::sync::CancellationToken;

/// Longest for a whole probe; the operator asks another agent after that.
const PROBE_LIMIT: Duration = Duration::from_secs(40);

/// For how long `owner.json` is asked for again where the store answers the rest.
const OWNER_PATIENCE: Duration = Duration::from_secs(20);

/// Who probes.
#[derive(Clone, Debug)]
pub struct LocationProber {
    /// Opens locations.
    pub opener: LocationOpener,
    /// UID of the kube-system namespace.
    pub cluster_uid: String,
    /// Identity of this host; names the object it writes, so that two hosts never probe with the same one.
    pub host_id: HostId,
    pub node: NodeName,
}

impl LocationProber {
    /// Probes a location. Everything that goes wrong is in the result.
    pub async fn probe(&self, location: &EtcdBackupLocation, now: Timestamp) -> LocationResult {
        let mut result = LocationResult {
            observed_generation: location.metadata.generation.unwrap_or_default(),
            take_over: take_over(location),
            provider: Some(location.spec.provider().to_owned()),
            time: Some(Time(now)),
            ..LocationResult::default()
        };
        match tokio::time::timeout(PROBE_LIMIT, self.try_out(location, &mut result)).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => result.error = Some(TaskError::new(error.reason(), error.to_string())),
            Err(_elapsed) => {
                let words = format!(
                    "the store did not respond to all requests of the probe within {} s",
                    PROBE_LIMIT.as_secs()
                );
                result.error = Some(TaskError::new(Reason::LocationUnavailable, words));
            }
        }
        result
    }

    async fn try_out(&self, location: &EtcdBackupLocation, result: &mut LocationResult) -> Result<(), LocationError> {
        let store = self.opener.open(&location.spec).await?;
        let store = store.as_ref();
        store.list(&ListRequest::under(layout::backups_prefix(&self.cluster_uid))).await?;
        let before = Timestamp::now();
        if let Some(theirs) = store.server_time().await? {
            result.clock_skew_seconds = Some(theirs.as_second() - before.as_second());
        }
        // A mark that cannot be left says nothing: trying to write does.
        result.directory_id = read_mark(store, location, &self.node).await?;
        match location.spec.access_mode {
            AccessMode::ReadOnly => {}
            AccessMode::ReadWrite => {
                match try_writing(store, &self.host_id, has_turn(location, before)).await {
                    Ok(conditional) => {
                        result.conditional_writes = Some(conditional);
                        result.keeps_versions = store.keeps_versions();
                        self.settle_owner(store, conditional, result).await;
                    }
                    Err(error) => result.write_error = Some(TaskError::new(store_reason(&error), error.to_string())),
                }
                // Nothing is written in the clear where encryption is asked for, so without a key there is no writing.
                if let Some(Err(error)) = location.spec.encryption.as_ref().map(parse_recipients) {
                    result.write_error = Some(TaskError::new(Reason::EncryptionKeyMissing, error.to_string()));
                }
            }
        }
        Ok(())
    }

    /// Whose prefix it is; claims it, adds other masters, or takes it over, as the annotation says.
    async fn settle_owner(&self, store: &dyn ObjectStore, is_conditional: bool, result: &mut LocationResult) {
        let now = Timestamp::now();
        let masters = match self.opener.fetch_members().await {
            Ok(members) => live_hosts(&members, now),
            Err(error) => {
                tracing::warn!(
                    %error,
                    "the EtcdMembers could not be listed, so new control-plane nodes are not added to owner.json"
                );
                Vec::new()
            }
        };
        let claim = OwnershipClaim { masters, take_over: result.take_over.clone() };
        let cancel = CancellationToken::new();
        let (cluster, me) = (self.cluster_uid.as_str(), &self.host_id);
        let ownership = OwnershipChecker { store, cluster, me, patience: OWNER_PATIENCE, cancel: &cancel };
        match ownership.settle(&claim, is_conditional, now).await {
            Ok(record) => result.owner = Some(record.owner),
            Err(error) => {
                result.write_error = Some(TaskError::new(error.reason(), error.to_string()));
                if let OwnershipError::OwnedByAnother(others) = error {
                    result.owner = Some(others.owner);
                }
            }
        }
    }
}

/// Checks that the keys of a store allow what a restore needs: listing, and writing unless the location is ReadOnly.
pub async fn probe_access(
    store: &dyn ObjectStore,
    access_mode: AccessMode,
    cluster_uid: &str,
) -> Result<(), StoreError> {
    store.list(&ListRequest::under(layout::backups_prefix(cluster_uid))).await?;
    if access_mode == AccessMode::ReadOnly {
        return Ok(());
    }
    // Not the object of this node's regular probe, which may be running. This one is never read, so nodes can share it.
    let key = ObjectKey::parse(format!("{}-keys", layout::PROBE))?;
    match store.put(&key, Bytes::from_static(b"probe"), PutMode::Overwrite).await {
        Ok(_) => store.delete(&key).await,
        // The keys were accepted.
        Err(StoreError::Full { .. }) => Ok(()),
        Err(error) => Err(error),
    }
}

/// Writes, reads back, and finds out whether objects are created only where none is; with more pains if `is_thorough`.
async fn try_writing(store: &dyn ObjectStore, host: &HostId, is_thorough: bool) -> Result<bool, StoreError> {
    store.check_lock().await?;
    let key = probe_key(host)?;
    let written = Bytes::from(format!("{:016x}", rand::random::<u64>()));
    store.put(&key, written.clone(), PutMode::Overwrite).await?;
    let read = store.get_small(&key, written.len()).await?;
    if read != written {
        let words = "the test object that was read back differs from what was just written".to_owned();
        return Err(StoreError::Corrupt { store: store.describe(), key, words });
    }
    // What is wanted for archives alone, such as their storage class, is refused as one is begun.
    match store.begin_upload(&key).await {
        Ok(upload) => {
            if let Err(error) = upload.abort().await {
                tracing::debug!(%error, "a test upload could not be aborted; a lifecycle rule can remove it");
            }
        }
        // That is for the next backup to say: there may be room by then.
        Err(StoreError::Full { .. }) => {}
        Err(error) => return Err(error),
    }
    if is_thorough { probe_racing_creates(store, &key).await } else { probe_conditional_create(store, &key).await }
}

/// Whether this probe has many create one name at once: for a location that is new, or was changed, and once a day or
/// twice, for each leaves versions in a versioned bucket.
fn has_turn(location: &EtcdBackupLocation, now: Timestamp) -> bool {
    // Forgotten by the operator when the location changes.
    let is_known = location.status.as_ref().is_some_and(|status| status.conditional_writes.is_some());
    // Probes are five minutes apart.
    !is_known || now.as_second().rem_euclid(86_400) < 600
}

fn probe_key(host: &HostId) -> Result<ObjectKey, StoreError> {
    let tail: String = host.as_str().chars().take(8).collect();
    Ok(ObjectKey::parse(format!("{}-{tail}", layout::PROBE))?)
}

#[cfg(test)]
mod tests {
    use lifeboat_storage::{Fault, FaultyStore, MemoryStore, Operation};

    use super::*;

    #[tokio::test]
    async fn what_is_refused_for_archives_alone_is_found_before_the_first() {
        let (store, host) = (FaultyStore::new(MemoryStore::new()), HostId::fixed('a'));
        assert!(try_writing(&store, &host, true).await.unwrap());
        assert!(store.list_uploads("").await.unwrap().is_empty() && store.list_all("", 9).await.unwrap().is_empty());
        let refused = StoreError::InvalidConfiguration { words: "InvalidStorageClass".into() };
        store.plan_next(Operation::BeginUpload, Fault::Fail(refused.clone()));
        assert_eq!(try_writing(&store, &host, true).await, Err(refused));
    }
}
