//! Uploads in parts. Each part is an object of its own, beside those that are listed, and the service composes the
//! whole of at most 32 at a time: that keeps conditions, which its uploads in parts do not, and tells the checksum of
//! what was made. Network I/O.

use async_trait::async_trait;
use bytes::Bytes;
use crc_fast::{CrcAlgorithm, checksum_combine};
use http::Method;
use jiff::Timestamp;
use serde_json::json;

use super::{GcsObject, GcsStore, crc32c_of, encode_crc32c};
use crate::cloud::{CloudRequest, ResponseTimeout};
use crate::error::StoreError;
use crate::key::{ObjectKey, RESERVED_SEGMENT};
use crate::object::ObjectMeta;
use crate::store::PutMode;
use crate::upload::{ObjectUpload, Part, PartReceipt, PendingUpload, plan_whole};

/// Most objects that one call composes.
const MOST_COMPOSED: usize = 32;
/// As [`crate::ObjectStore::list_uploads`] promises.
const MAX_LISTED_UPLOADS: usize = 10_000;

#[derive(Debug)]
pub(super) struct GcsUpload {
    store: GcsStore,
    pending: PendingUpload,
}

/// A part, or several that were composed.
#[derive(Debug, Clone, PartialEq, Eq)]
struct ComposedPart {
    name: String,
    size: u64,
    crc32c: u32,
}

impl ComposedPart {
    fn is_whole_in(&self, there: &GcsObject) -> bool {
        there.size() == self.size && there.crc32c == encode_crc32c(self.crc32c)
    }
}

/// What pieces make together.
fn join(name: String, pieces: &[ComposedPart]) -> ComposedPart {
    pieces.iter().fold(ComposedPart { name, size: 0, crc32c: 0 }, |whole, ComposedPart { name: _, size, crc32c }| {
        let both = checksum_combine(CrcAlgorithm::Crc32Iscsi, whole.crc32c.into(), (*crc32c).into(), *size);
        ComposedPart { crc32c: u32::try_from(both).unwrap_or_default(), size: whole.size + size, ..whole }
    })
}

/// Where the parts of an upload lie: `.lifeboat-uploads/KEY/ID/`.
fn directory_of(store: &GcsStore, PendingUpload { key, upload_id, initiated: _ }: &PendingUpload) -> String {
    format!("{}{RESERVED_SEGMENT}/{key}/{upload_id}/", store.bucket.prefix)
}

/// Uploads of which there are parts.
pub(super) async fn list_pending(store: &GcsStore, prefix: &str) -> Result<Vec<PendingUpload>, StoreError> {
    let root = format!("{}{RESERVED_SEGMENT}/", store.bucket.prefix);
    let mut pending: Vec<PendingUpload> = Vec::new();
    let mut begin = None;
    loop {
        let (names, next) = store.fetch_names(&format!("{root}{prefix}"), false, begin.as_deref()).await?;
        for (name, _, initiated) in names.objects {
            let Some((place, _)) = name.strip_prefix(&root).and_then(|own| own.rsplit_once('/')) else { continue };
            let Some((key, upload_id)) = place.rsplit_once('/') else { continue };
            let Ok(key) = ObjectKey::parse(key) else { continue };
            if pending.last().is_none_or(|last| last.key != key || last.upload_id != upload_id) {
                pending.push(PendingUpload { key, upload_id: upload_id.to_owned(), initiated });
            }
        }
        begin = next;
        if begin.is_none() || pending.len() >= MAX_LISTED_UPLOADS {
            pending.truncate(MAX_LISTED_UPLOADS);
            return Ok(pending);
        }
    }
}

/// Throws the parts of an upload away.
pub(super) async fn remove_parts(store: &GcsStore, upload: &PendingUpload) -> Result<(), StoreError> {
    let directory = directory_of(store, upload);
    let mut begin = None;
    loop {
        let (names, next) = store.fetch_names(&directory, false, begin.as_deref()).await?;
        for (name, ..) in &names.objects {
            match store.remove(name, &upload.key).await {
                // A policy of the bucket: it goes when its time is over.
                Ok(()) | Err(StoreError::RetentionHeld { .. }) => {}
                Err(error) => return Err(error),
            }
        }
        begin = next;
        if begin.is_none() {
            return Ok(());
        }
    }
}

impl GcsUpload {
    pub(super) fn begin(store: GcsStore, key: &ObjectKey) -> Self {
        let upload_id = format!("{:016x}", rand::random::<u64>());
        let pending = PendingUpload { key: key.clone(), upload_id, initiated: Some(Timestamp::now()) };
        Self { store, pending }
    }

    /// Makes one object of several, only where none is.
    async fn compose(&self, whole: &ComposedPart, pieces: &[ComposedPart]) -> Result<(), StoreError> {
        match self.ask_to_compose(whole, pieces, true).await {
            // A bucket that holds what is in it composes, but deletes nothing.
            Err(
                StoreError::RetentionHeld { .. }
                | StoreError::AccessDenied { .. }
                | StoreError::InvalidConfiguration { .. },
            ) => self.ask_to_compose(whole, pieces, false).await,
            outcome => outcome,
        }
    }

    /// The pieces go with the same call, if asked: deleted by themselves they would stay for the days that buckets keep
    /// what was deleted.
    async fn ask_to_compose(
        &self,
        whole: &ComposedPart,
        pieces: &[ComposedPart],
        deletes: bool,
    ) -> Result<(), StoreError> {
        let key = &self.pending.key;
        let sources: Vec<_> = pieces.iter().map(|piece| json!({"name": piece.name})).collect();
        let mut destination = self.store.settings_of(&whole.name, key);
        destination["contentType"] = "application/octet-stream".into();
        let mut wanted = json!({"sourceObjects": sources, "destination": destination});
        if deletes {
            wanted["deleteSourceObjects"] = true.into();
        }
        let url = format!("{}/compose?ifGenerationMatch=0", self.store.url_of(Some(&whole.name)));
        let question = CloudRequest::new(Method::POST, url).header("content-type", "application/json").once();
        let question =
            CloudRequest { body: vec![Bytes::from(wanted.to_string())], wait: ResponseTimeout::Completing, ..question };
        let answer = self.store.service().ask_whole(&question).await;
        answer.map(drop).map_err(|refusal| self.store.outcome(refusal, Some(key)))
    }

    /// Composes as often as it takes.
    async fn assemble(&self, whole: &ComposedPart, mut pieces: Vec<ComposedPart>) -> Result<(), StoreError> {
        let directory = directory_of(&self.store, &self.pending);
        let mut round = 0;
        while pieces.len() > MOST_COMPOSED {
            round += 1;
            let mut larger = Vec::new();
            for (index, group) in pieces.chunks(MOST_COMPOSED).enumerate() {
                let piece = join(format!("{directory}composed-{round}-{index:05}"), group);
                if let Err(error) = self.compose(&piece, group).await {
                    self.find_made(&piece, error).await?;
                }
                larger.push(piece);
            }
            pieces = larger;
        }
        self.compose(whole, &pieces).await
    }

    /// After a failure: whether what was to be made is there, because an answer was lost, or a try before it did it.
    async fn find_made(&self, piece: &ComposedPart, error: StoreError) -> Result<GcsObject, StoreError> {
        match self.store.fetch(&piece.name, &self.pending.key).await {
            Ok(there) if piece.is_whole_in(&there) => Ok(there),
            Ok(_) | Err(_) => Err(error),
        }
    }
}

#[async_trait]
impl ObjectUpload for GcsUpload {
    fn pending(&self) -> PendingUpload {
        self.pending.clone()
    }

    async fn put_part(&self, part: Part) -> Result<PartReceipt, StoreError> {
        let Part { number, offset, body } = part;
        let (size, crc32, crc32c) = (body.len() as u64, crc32fast::hash(&body), crc32c_of(&body));
        let name = format!("{}{number:05}", directory_of(&self.store, &self.pending));
        self.store.upload(&name, &self.pending.key, body, PutMode::Overwrite).await?;
        Ok(PartReceipt { number, offset, size, crc32, etag: crc32c.to_string() })
    }

    async fn complete(&self, parts: Vec<PartReceipt>) -> Result<ObjectMeta, StoreError> {
        let (service, key) = (self.store.service(), &self.pending.key);
        let planned = plan_whole(parts).map_err(|words| service.corrupt(key, words))?;
        let directory = directory_of(&self.store, &self.pending);
        let pieces: Vec<ComposedPart> = planned
            .parts
            .iter()
            .map(|part| ComposedPart {
                name: format!("{directory}{:05}", part.number),
                size: part.size,
                crc32c: part.etag.parse().unwrap_or_default(),
            })
            .collect();
        let whole = join(self.store.full_name(key), &pieces);
        let there = match self.assemble(&whole, pieces).await {
            Ok(()) => self.store.fetch(&whole.name, key).await?,
            Err(error) => self.find_made(&whole, error).await?,
        };
        if !whole.is_whole_in(&there) {
            let words = format!(
                "the store has {} bytes with CRC32C {}, but {} bytes with {} were sent",
                there.size,
                there.crc32c,
                whole.size,
                encode_crc32c(whole.crc32c)
            );
            return Err(service.corrupt(key, words));
        }
        if let Err(error) = remove_parts(&self.store, &self.pending).await {
            tracing::debug!(%error, "the parts of an upload could not be removed; the next cleanup removes them");
        }
        Ok(there.meta())
    }

    async fn abort(&self) -> Result<(), StoreError> {
        remove_parts(&self.store, &self.pending).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_checksum_of_the_whole_follows_from_its_pieces() {
        let piece = |name: &str, bytes: &[u8]| ComposedPart {
            name: name.to_owned(),
            size: bytes.len() as u64,
            crc32c: crc32c_of(bytes),
        };
        let whole = join("k".to_owned(), &[piece("1", b"hello"), piece("2", b", mast"), piece("3", b"er")]);
        assert_eq!(whole, piece("k", b"hello, master"));
        assert_eq!(encode_crc32c(crc32c_of(b"123456789")), "4waSgw==");
    }
}
