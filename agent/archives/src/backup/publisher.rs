//! The place of one backup in its store: who wins among attempts, what is adopted, what may be deleted.
//!
//! A request that a store has already taken may land after the process that sent it is gone, so nothing that a manifest
//! might still name is deleted before there is a manifest; and no manifest is believed whose data is not there.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use lifeboat_crds::backup::PinFacts;
use lifeboat_crds::manifest::{Manifest, SealedManifest};
use lifeboat_crds::signing::{SignatureDomain, SignatureState};
use lifeboat_crds::{BackupId, Time, layout};
use lifeboat_master::host::crash_point::{CrashPoint, crash_point};
use lifeboat_master::host::keys::HostKeys;
use lifeboat_storage::{
    CreateOutcome, ErrorClass, ListedObject, ObjectKey, ObjectStore, PutMode, RetryPolicy, StoreError, create_once,
    retry as ask_store,
};
use tokio_util::sync::CancellationToken;

use super::error::BackupError;
use crate::archive_tasks::{ArchiveHandle, abort_uploads, is_named, remove_data};
use crate::catalog::{LARGEST_MARK, pin_facts};
use crate::manifest::{ClusterManifests, FoundManifest, ManifestError};

/// Longest for a small question to the store, its retries included.
const SMALL_PATIENCE: Duration = Duration::from_secs(120);
/// Longest for taking back what nobody will publish.
const CLEAN_UP: Duration = Duration::from_secs(15);

/// A location that may be written.
pub struct WritableLocation {
    pub store: Arc<dyn ObjectStore>,
    /// Whether a probe proved that it creates an object only where none is.
    pub is_conditional: bool,
}

/// The place of one backup.
pub struct BackupPublisher<'s> {
    pub store: Arc<dyn ObjectStore>,
    is_conditional: bool,
    cluster: &'s str,
    backup: &'s BackupId,
    keys: &'s HostKeys,
    cancel: &'s CancellationToken,
}

impl<'s> BackupPublisher<'s> {
    /// The place of a backup of this cluster.
    pub fn new(
        location: &WritableLocation,
        cluster: &'s str,
        backup: &'s BackupId,
        keys: &'s HostKeys,
        cancel: &'s CancellationToken,
    ) -> Self {
        let WritableLocation { store, is_conditional } = location;
        Self { store: Arc::clone(store), is_conditional: *is_conditional, cluster, backup, keys, cancel }
    }

    /// Where the manifest is, for other tools.
    pub fn manifest_uri(&self) -> Result<String, BackupError> {
        Ok(self.store.uri(&self.manifest_key()?))
    }

    /// A key that no other attempt uses, and its file name.
    pub fn new_data_key(&self, attempt: i32, is_encrypted: bool) -> Result<(ObjectKey, String), BackupError> {
        let name = layout::data_name(attempt, &format!("{:08x}", rand::random::<u32>()), is_encrypted);
        Ok((self.data_key(&name)?, name))
    }

    /// The backup as an earlier attempt made it, if it exists: its manifest, whose data is there in the size it says.
    ///
    /// # Errors
    /// The store fails, or the manifest is not of this backup, was altered, or names data that is not there.
    pub async fn adopt(&self) -> Result<Option<Manifest>, BackupError> {
        let Some(manifest) = self.fetch_manifest().await? else { return Ok(None) };
        let key = self.data_key(&manifest.data)?;
        let head = self.ask("checking the archive", || self.store.head(&key)).await;
        let uri = self.store.uri(&key);
        match head {
            Ok(meta) if i64::try_from(meta.size) == Ok(manifest.archive.size_bytes) => Ok(Some(manifest)),
            Ok(meta) => {
                let expected = manifest.archive.size_bytes;
                Err(BackupError::DataDiffers { uri, found: meta.size, expected })
            }
            Err(StoreError::NotFound { .. }) => Err(BackupError::DataMissing { uri }),
            Err(error) => Err(error.into()),
        }
    }

    /// The pin of an adopted backup. A restore brings back the EtcdBackup as it was before anybody could pin it.
    pub async fn fetch_pin(&self) -> Result<Option<PinFacts>, BackupError> {
        let key = ObjectKey::parse(layout::pin(self.cluster, self.backup)).map_err(StoreError::from)?;
        match self.ask("reading the pin", || self.store.get_small(&key, LARGEST_MARK)).await {
            Ok(bytes) => Ok(Some(pin_facts(&bytes, Time(jiff::Timestamp::now())))),
            Err(StoreError::NotFound { .. }) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Writes the manifest; where another attempt was first, its manifest counts. Data of those who lost goes, as far
    /// as that is safe.
    ///
    /// # Errors
    /// Whether the manifest landed is not known, or the one that is there is not sound. The data stays: with a manifest
    /// it is a backup, without one an orphan. Or the archive was deleted meanwhile; then the data goes too.
    pub async fn publish(&self, manifest: Manifest) -> Result<Manifest, BackupError> {
        let key = self.manifest_key()?;
        match self.look_before_publishing().await {
            Ok(None) => {}
            Ok(Some(first)) => return Ok(first),
            Err(error) => {
                self.discard(&manifest).await;
                return Err(error);
            }
        }
        let bytes = Bytes::from(self.seal(manifest.clone())?.to_bytes()?);
        if !self.is_conditional {
            return self.publish_unconditionally(&key, &manifest, bytes).await;
        }
        let doubt = UncertainWrite::default();
        let created = || doubt.note(create_once(self.store.as_ref(), &key, bytes.clone()));
        match self.ask("writing manifest.json", created).await {
            Ok(CreateOutcome::Created(_) | CreateOutcome::AlreadySame) | Err(StoreError::AlreadyExists { .. }) => {}
            Err(error) => return Err(self.unpublished(&manifest, error, &doubt).await),
        }
        crash_point(CrashPoint::ManifestIsWritten);
        let published = self.adopt().await?.ok_or_else(|| self.vanished(&key))?;
        if published.attempt != manifest.attempt {
            tracing::info!(
                backup = %self.backup,
                attempt = published.attempt,
                "another attempt completed this backup first"
            );
        }
        // Their manifest can never be created any more.
        self.clear(|object| !is_named(object, &published.data)).await;
        Ok(published)
    }

    /// Another attempt's manifest, where the store would let ours replace it.
    async fn look_before_publishing(&self) -> Result<Option<Manifest>, BackupError> {
        self.refuse_given_up().await?;
        if self.is_conditional { Ok(None) } else { self.adopt().await }
    }

    /// Removes data whose manifest was never sent: nobody will ever name it.
    async fn discard(&self, manifest: &Manifest) {
        let Ok(data) = self.data_key(&manifest.data) else { return };
        let removed = tokio::time::timeout(CLEAN_UP, self.ask("removing the data", || self.store.delete(&data)));
        if !matches!(removed.await, Ok(Ok(()))) {
            tracing::warn!(
                backup = %self.backup,
                %data,
                "uploaded data that has no manifest.json could not be removed from the store"
            );
        }
    }

    /// An agent that was cut off from the API server may come to its end when the archive was deleted long ago, and
    /// must not bring it back.
    async fn refuse_given_up(&self) -> Result<(), BackupError> {
        let mark = key(layout::expired(self.cluster, self.backup))?;
        match self.ask("checking for a deletion record", || self.store.head(&mark)).await {
            Ok(_) => {}
            Err(StoreError::NotFound { .. }) => return Ok(()),
            Err(error) => return Err(error.into()),
        }
        // As long as there is a manifest there is an archive, whatever lies beside it.
        if self.fetch_manifest().await?.is_some() {
            return Ok(());
        }
        self.clear(|_| true).await;
        Err(BackupError::GivenUp { uri: self.store.uri(&mark) })
    }

    /// Without conditional create two attempts may both write: whoever reads back later is right, and nobody deletes
    /// another's.
    async fn publish_unconditionally(
        &self,
        key: &ObjectKey,
        manifest: &Manifest,
        bytes: Bytes,
    ) -> Result<Manifest, BackupError> {
        let doubt = UncertainWrite::default();
        let put = || doubt.note(self.store.put(key, bytes.clone(), PutMode::Overwrite));
        if let Err(error) = self.ask("writing manifest.json", put).await {
            return Err(self.unpublished(manifest, error, &doubt).await);
        }
        self.adopt().await?.ok_or_else(|| self.vanished(key))
    }

    /// A manifest that the store refused each time will never be there, so its data goes.
    async fn unpublished(&self, manifest: &Manifest, error: StoreError, doubt: &UncertainWrite) -> BackupError {
        if !doubt.is_there()
            && !matches!(error.class(), ErrorClass::Unavailable | ErrorClass::Cancelled)
            && let Err(error) = self.remove_unpublished(manifest).await
        {
            tracing::warn!(
                backup = %self.backup,
                %error,
                "uploaded data that has no manifest.json could not be removed from the store"
            );
        }
        error.into()
    }

    /// The manifest is looked for first: a full disk may give a file its name, and say that it is full when the
    /// directory is synced.
    async fn remove_unpublished(&self, manifest: &Manifest) -> Result<(), BackupError> {
        let (key, data) = (self.manifest_key()?, self.data_key(&manifest.data)?);
        match self.ask("checking for manifest.json", || self.store.head(&key)).await {
            Ok(_) => Ok(()),
            Err(StoreError::NotFound { .. }) => Ok(self.ask("removing the data", || self.store.delete(&data)).await?),
            Err(error) => Err(error.into()),
        }
    }

    fn vanished(&self, key: &ObjectKey) -> BackupError {
        StoreError::NotFound { store: self.store.describe(), key: key.clone() }.into()
    }

    /// Signed, where there is a key: a backup that nobody can vouch for is better than none.
    fn seal(&self, manifest: Manifest) -> Result<SealedManifest, BackupError> {
        match &self.keys.signer {
            Some(key) => Ok(SealedManifest::sign(manifest, SignatureDomain::MANIFEST, key)?),
            None => {
                tracing::error!(
                    backup = %self.backup,
                    "the backup is UNSIGNED, because this node has never read the signing key from Secret {}: check \
                     that the operator is running and holds its lease",
                    lifeboat_crds::signing::INSTALLATION_SECRET
                );
                Ok(SealedManifest::unsigned(manifest))
            }
        }
    }

    /// The manifest, if the backup exists and nobody altered it.
    async fn fetch_manifest(&self) -> Result<Option<Manifest>, BackupError> {
        let Self { store, is_conditional: _, cluster, backup, keys, cancel } = self;
        let (store, known) = (store.as_ref(), &keys.known);
        let manifests = ClusterManifests { store, cluster, known, patience: SMALL_PATIENCE, cancel };
        let FoundManifest { manifest, signature } = match manifests.fetch_unaltered(backup).await {
            Ok(found) => found,
            Err(ManifestError::Store(StoreError::NotFound { .. })) => return Ok(None),
            Err(error) => return Err(error.into()),
        };
        if let SignatureState::Unknown(key) = signature {
            tracing::warn!(%backup, %key, "the backup is signed by a key that this node does not know");
        }
        Ok(Some(manifest))
    }

    /// Removes the data that `goes`, and uploads that were not completed. What stays is reported.
    async fn clear(&self, goes: impl Fn(&ListedObject) -> bool) {
        let place = self.place();
        let clearing = async {
            remove_data(&place, goes).await?;
            abort_uploads(&place).await
        };
        let words = match tokio::time::timeout(SMALL_PATIENCE, clearing).await {
            Ok(Ok(())) => return,
            Ok(Err(error)) => error.to_string(),
            Err(_elapsed) => format!("did not finish within {} s", SMALL_PATIENCE.as_secs()),
        };
        tracing::warn!(
            backup = %self.backup,
            error = words,
            "leftovers of failed attempts could not be removed from the store"
        );
    }

    fn place(&self) -> ArchiveHandle {
        let Self { store, is_conditional: _, cluster, backup, keys, cancel } = self;
        ArchiveHandle {
            store: Arc::clone(store),
            cluster: (*cluster).to_owned(),
            backup: (*backup).clone(),
            known: keys.known.clone(),
            cancel: (*cancel).clone(),
        }
    }

    fn manifest_key(&self) -> Result<ObjectKey, BackupError> {
        key(layout::manifest(self.cluster, self.backup))
    }

    fn data_key(&self, name: &str) -> Result<ObjectKey, BackupError> {
        key(layout::data(self.cluster, self.backup, name))
    }

    async fn ask<T, F, Fut>(&self, doing: &str, question: F) -> Result<T, StoreError>
    where
        F: FnMut() -> Fut,
        Fut: Future<Output = Result<T, StoreError>>,
    {
        ask_store(doing, RetryPolicy::until(SMALL_PATIENCE), self.cancel, question).await
    }
}

/// Whether a write may have landed though nobody said so.
#[derive(Default)]
struct UncertainWrite(AtomicBool);

impl UncertainWrite {
    async fn note<T>(&self, writing: impl Future<Output = Result<T, StoreError>>) -> Result<T, StoreError> {
        // Also where nobody waits for the end of it.
        let before = self.0.swap(true, Ordering::Relaxed);
        let outcome = writing.await;
        let is_lost = outcome.as_ref().is_err_and(|error| error.class() == ErrorClass::Unavailable);
        self.0.store(before || is_lost, Ordering::Relaxed);
        outcome
    }

    fn is_there(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

fn key(text: String) -> Result<ObjectKey, BackupError> {
    Ok(ObjectKey::parse(text).map_err(StoreError::from)?)
}

#[cfg(test)]
mod tests;
