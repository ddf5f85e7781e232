//! The place of one archive in its store, and the small documents beside it.
//!
//! That something is absent is believed only from a store that says so; anything else is an error.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use lifeboat_crds::document::Envelope;
use lifeboat_crds::manifest::Manifest;
use lifeboat_crds::marker::{DeletionRecord, ExpiredDocument, Pin, PinDocument};
use lifeboat_crds::signing::KnownKeys;
use lifeboat_crds::{BackupId, layout};
use lifeboat_storage::{ObjectKey, ObjectStore, PutMode, RetryPolicy, StoreError, retry};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio_util::sync::CancellationToken;

use super::ArchiveTaskError;
use crate::manifest::{ClusterManifests, FoundManifest, ManifestError};

/// Longest for a small question to the store, its retries included.
const PATIENCE: Duration = Duration::from_secs(60);
/// Longest for a write that may be done without.
const BRIEFLY: Duration = Duration::from_secs(10);
/// Marks are some hundred bytes.
const LARGEST_MARK: usize = 64 << 10;

/// The place of one archive.
#[derive(Clone, Debug)]
pub struct ArchiveHandle {
    pub store: Arc<dyn ObjectStore>,
    /// UID of the cluster's kube-system namespace.
    pub cluster: String,
    pub backup: BackupId,
    /// Whose signatures are believed.
    pub known: KnownKeys,
    /// Ends whatever goes on.
    pub cancel: CancellationToken,
}

impl ArchiveHandle {
    /// Where the manifest is, for people.
    pub fn manifest_uri(&self) -> Result<String, ArchiveTaskError> {
        Ok(self.store.uri(&self.manifest_key()?))
    }

    /// That there is no such archive.
    pub(super) fn missing_archive_error(&self) -> ArchiveTaskError {
        self.manifest_uri().map_or_else(|error| error, |uri| ArchiveTaskError::Gone { uri })
    }

    pub(super) fn manifest_key(&self) -> Result<ObjectKey, ArchiveTaskError> {
        key(layout::manifest(&self.cluster, &self.backup))
    }

    pub(super) fn pin_key(&self) -> Result<ObjectKey, ArchiveTaskError> {
        key(layout::pin(&self.cluster, &self.backup))
    }

    pub(super) fn expired_key(&self) -> Result<ObjectKey, ArchiveTaskError> {
        key(layout::expired(&self.cluster, &self.backup))
    }

    pub(super) fn data_key(&self, name: &str) -> Result<ObjectKey, ArchiveTaskError> {
        key(layout::data(&self.cluster, &self.backup, name))
    }

    pub async fn manifest(&self) -> Result<Manifest, ArchiveTaskError> {
        let Self { store, cluster, backup, known, cancel } = self;
        let manifests = ClusterManifests { store: store.as_ref(), cluster, known, patience: PATIENCE, cancel };
        match manifests.fetch_unaltered(backup).await {
            Ok(FoundManifest { manifest, signature: _ }) => Ok(manifest),
            Err(ManifestError::Store(StoreError::NotFound { .. })) => Err(self.missing_archive_error()),
            Err(error) => Err(error.into()),
        }
    }

    /// Whether the backup exists.
    pub async fn has_manifest(&self) -> Result<bool, ArchiveTaskError> {
        let key = self.manifest_key()?;
        match self.ask("checking for manifest.json", || self.store.head(&key)).await {
            Ok(_) => Ok(true),
            Err(StoreError::NotFound { .. }) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    /// What `pin.json` says; `None` where there is none. One that cannot be read is an error: it is a pin all the same.
    pub async fn pin(&self) -> Result<Option<Pin>, ArchiveTaskError> {
        self.read::<PinDocument>(&self.pin_key()?).await.map(|found| found.map(|document| document.payload))
    }

    pub(super) async fn read_deletion_record(&self) -> Result<Option<DeletionRecord>, ArchiveTaskError> {
        self.read::<ExpiredDocument>(&self.expired_key()?).await.map(|found| found.map(|document| document.payload))
    }

    async fn read<T: EnvelopeDocument>(&self, key: &ObjectKey) -> Result<Option<T>, ArchiveTaskError> {
        match self.ask("reading a marker file", || self.store.get_small(key, LARGEST_MARK)).await {
            Ok(bytes) => {
                let read = T::parse(&bytes);
                read.map(Some).map_err(|source| ArchiveTaskError::Document { uri: self.store.uri(key), source })
            }
            Err(StoreError::NotFound { .. }) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    pub(super) async fn write<T>(&self, key: &ObjectKey, mark: T) -> Result<(), ArchiveTaskError>
    where
        T: Serialize + DeserializeOwned,
    {
        self.write_within(RetryPolicy::until(PATIENCE), key, mark).await
    }

    /// The same, asked once and not for long.
    pub(super) async fn write_once<T>(&self, key: &ObjectKey, mark: T) -> Result<(), ArchiveTaskError>
    where
        T: Serialize + DeserializeOwned,
    {
        let once = RetryPolicy { first_pause: BRIEFLY, longest_pause: BRIEFLY, deadline: BRIEFLY };
        self.write_within(once, key, mark).await
    }

    async fn write_within<T>(&self, policy: RetryPolicy, key: &ObjectKey, mark: T) -> Result<(), ArchiveTaskError>
    where
        T: Serialize + DeserializeOwned,
    {
        let wrong = |source| ArchiveTaskError::Document { uri: self.store.uri(key), source };
        let bytes = Bytes::from(Envelope::unsigned(mark).to_bytes().map_err(wrong)?);
        let put = || self.store.put(key, bytes.clone(), PutMode::Overwrite);
        retry("writing a marker file", policy, &self.cancel, put).await?;
        Ok(())
    }

    pub(super) async fn remove(&self, key: &ObjectKey) -> Result<(), ArchiveTaskError> {
        Ok(self.ask("deleting", || self.store.delete(key)).await?)
    }

    pub(super) async fn ask<T, F, Fut>(&self, doing: &str, question: F) -> Result<T, StoreError>
    where
        F: FnMut() -> Fut,
        Fut: Future<Output = Result<T, StoreError>>,
    {
        retry(doing, RetryPolicy::until(PATIENCE), &self.cancel, question).await
    }
}

trait EnvelopeDocument: Sized {
    fn parse(bytes: &[u8]) -> Result<Self, lifeboat_crds::document::DocumentError>;
}

impl<T: Serialize + DeserializeOwned> EnvelopeDocument for Envelope<T> {
    fn parse(bytes: &[u8]) -> Result<Self, lifeboat_crds::document::DocumentError> {
        Self::from_bytes(bytes)
    }
}

fn key(text: String) -> Result<ObjectKey, ArchiveTaskError> {
    Ok(ObjectKey::parse(text).map_err(StoreError::from)?)
}
