//! Uploads in blocks. The service compares the checksum of each with what arrived; their names hold it too, so that the
//! list of blocks that a blob was made of proves what is in it. Network I/O.

use std::sync::atomic::{AtomicBool, Ordering};

use async_trait::async_trait;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use http::Method;
use jiff::Timestamp;
use serde::Deserialize;

use super::{AzureStore, encode_crc64};
use crate::cloud::{CloudRequest, ResponseTimeout, encode, read_crc32, text_of};
use crate::error::StoreError;
use crate::key::ObjectKey;
use crate::object::ObjectMeta;
use crate::store::ObjectStore as _;
use crate::upload::{ObjectUpload, Part, PartReceipt, PendingUpload, WholeObject, plan_whole};

#[derive(Debug)]
pub(super) struct AzureUpload {
    store: AzureStore,
    pending: PendingUpload,
    is_aborted: AtomicBool,
    /// Whether a block was taken without a word about its checksum.
    is_unproven: AtomicBool,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct BlockList {
    #[serde(default)]
    committed_blocks: CommittedBlocks,
}

#[derive(Default, Deserialize)]
struct CommittedBlocks {
    #[serde(default, rename = "Block")]
    blocks: Vec<CommittedBlock>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct CommittedBlock {
    name: String,
    size: u64,
}

impl AzureUpload {
    pub(super) fn begin(store: AzureStore, key: &ObjectKey) -> Self {
        let upload_id = format!("{:016x}", rand::random::<u64>());
        let pending = PendingUpload { key: key.clone(), upload_id, initiated: Some(Timestamp::now()) };
        Self { store, pending, is_aborted: AtomicBool::new(false), is_unproven: AtomicBool::new(false) }
    }

    /// The name of a block: all of a blob must be equally long.
    fn block_id(&self, number: u32, crc32: u32) -> String {
        BASE64.encode(format!("{}-{number:05}-{crc32:08x}", self.pending.upload_id))
    }

    async fn commit(&self, whole: &WholeObject) -> Result<(), StoreError> {
        let key = &self.pending.key;
        let blocks: String = whole.parts.iter().map(|part| format!("<Latest>{}</Latest>", part.etag)).collect();
        let list = format!("<?xml version=\"1.0\" encoding=\"utf-8\"?><BlockList>{blocks}</BlockList>");
        let question = CloudRequest::new(Method::PUT, format!("{}?comp=blocklist", self.store.url_of(key)))
            .header("x-ms-content-crc64", encode_crc64(list.as_bytes()))
            .header("if-none-match", "*")
            .once();
        let question = self.store.with_settings(question, key);
        let question = CloudRequest { body: vec![Bytes::from(list)], wait: ResponseTimeout::Completing, ..question };
        let answer = self.store.account.service.ask(&question).await;
        answer.map(drop).map_err(|refusal| self.store.outcome(refusal, Some(key)))
    }

    /// Compares the blocks that the blob was made of with those that were sent.
    async fn read_back(&self, whole: &WholeObject) -> Result<ObjectMeta, StoreError> {
        let (service, key) = (&self.store.account.service, &self.pending.key);
        let meta = self.store.head(key).await?;
        whole.check(&meta).map_err(|words| service.corrupt(key, words))?;
        let url = format!("{}?comp=blocklist&blocklisttype=committed", self.store.url_of(key));
        let answer = service.ask_whole(&CloudRequest::new(Method::GET, url)).await;
        let (_, body) = answer.map_err(|refusal| self.store.outcome(refusal, Some(key)))?;
        let list: BlockList = quick_xml::de::from_str(&String::from_utf8_lossy(&body))
            .map_err(|error| service.unavailable(format!("a list of blocks cannot be read: {error}")))?;
        let there = list.committed_blocks.blocks.iter().map(|block| (block.name.as_str(), block.size));
        if !there.eq(whole.parts.iter().map(|part| (part.etag.as_str(), part.size))) {
            return Err(service.corrupt(key, "its blocks differ from the blocks that were uploaded".to_owned()));
        }
        if self.is_unproven.load(Ordering::Relaxed) && read_crc32(&self.store, key).await? != whole.crc32 {
            return Err(service.corrupt(key, "its content differs from what was uploaded".to_owned()));
        }
        Ok(meta)
    }
}

#[async_trait]
impl ObjectUpload for AzureUpload {
    fn pending(&self) -> PendingUpload {
        self.pending.clone()
    }

    async fn put_part(&self, part: Part) -> Result<PartReceipt, StoreError> {
        let Part { number, offset, body } = part;
        let key = &self.pending.key;
        let (size, crc32) = (body.len() as u64, crc32fast::hash(&body));
        let block = self.block_id(number, crc32);
        let url = format!("{}?comp=block&blockid={}", self.store.url_of(key), encode(&block));
        let question = CloudRequest::new(Method::PUT, url).header("x-ms-content-crc64", encode_crc64(&body));
        let answer = self
            .store
            .account
            .service
            .ask(&CloudRequest { body: vec![body], wait: ResponseTimeout::Data, ..question })
            .await;
        let answer = answer.map_err(|refusal| self.store.outcome(refusal, Some(key)))?;
        if text_of(answer.headers(), "x-ms-content-crc64").is_none() {
            self.is_unproven.store(true, Ordering::Relaxed);
        }
        Ok(PartReceipt { number, offset, size, crc32, etag: block })
    }

    async fn complete(&self, parts: Vec<PartReceipt>) -> Result<ObjectMeta, StoreError> {
        let (service, key) = (&self.store.account.service, &self.pending.key);
        let whole = plan_whole(parts).map_err(|words| service.corrupt(key, words))?;
        if self.is_aborted.load(Ordering::Relaxed) {
            return Err(StoreError::NotFound { store: service.store.clone(), key: key.clone() });
        }
        match self.commit(&whole).await {
            Ok(()) => self.read_back(&whole).await,
            // There is a blob: perhaps ours, of a try whose answer was lost.
            Err(taken @ StoreError::AlreadyExists { .. }) => match self.read_back(&whole).await {
                Err(StoreError::NotFound { .. } | StoreError::Corrupt { .. }) => Err(taken),
                outcome => outcome,
            },
            Err(error) => Err(error),
        }
    }

    /// Its blocks stay with the service until that throws them away, a week after the last.
    async fn abort(&self) -> Result<(), StoreError> {
        self.is_aborted.store(true, Ordering::Relaxed);
        Ok(())
    }
}
