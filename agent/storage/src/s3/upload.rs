//! Multipart uploads. The checksum of each part goes along for the store to verify; what the store then has is read
//! back and compared before anybody may call it an object. Network I/O.

use std::sync::atomic::{AtomicBool, Ordering};

use async_trait::async_trait;
use aws_sdk_s3::primitives::ByteStream;
use aws_sdk_s3::types::{
    ChecksumAlgorithm, CompletedMultipartUpload, CompletedPart, ObjectLockRetention, ObjectLockRetentionMode,
};
use jiff::Timestamp;

use super::S3Store;
use super::answers::{encode_crc32, encode_md5};
use super::errors::is_code;
use crate::cloud::read_crc32;
use crate::error::StoreError;
use crate::key::ObjectKey;
use crate::object::ObjectMeta;
use crate::store::ObjectStore as _;
use crate::upload::{ObjectUpload, Part, PartReceipt, PendingUpload, WholeObject, plan_whole};

#[derive(Debug)]
pub(super) struct S3Upload {
    store: S3Store,
    pending: PendingUpload,
    /// Whether a part was taken without a word about its checksum: stores that do not know the header ignore it, as
    /// Ceph did before ceph#55076.
    is_unproven: AtomicBool,
}

impl S3Upload {
    pub(super) async fn begin(store: S3Store, key: &ObjectKey) -> Result<Self, StoreError> {
        let client = &store.client;
        let lock = client.lock_of(key);
        let answer = client.manners.ask(|manner| {
            let call = client
                .s3
                .create_multipart_upload()
                .bucket(&client.bucket)
                .key(client.full_key(key))
                .set_checksum_algorithm(manner.proves_writes.then_some(ChecksumAlgorithm::Crc32))
                .set_server_side_encryption(client.encryption.sdk_kind())
                .set_ssekms_key_id(client.encryption.kms_key_id())
                .set_storage_class(client.storage_class.clone())
                .set_object_lock_mode(lock.as_ref().map(|lock| lock.mode.clone()))
                .set_object_lock_retain_until_date(lock.as_ref().map(|lock| lock.until));
            call.customize().config_override(client.small_call(manner)).send()
        });
        let answer =
            answer.await.map_err(|error| match (client.told.outcome(error, Some(key)), &client.storage_class) {
                (StoreError::InvalidConfiguration { words }, Some(class)) => StoreError::InvalidConfiguration {
                    words: format!(
                        "{words}; check that the store supports the class {:?} in spec.s3.storageClass",
                        class.as_str()
                    ),
                },
                (error, _) => error,
            })?;
        let Some(upload_id) = answer.upload_id().map(str::to_owned) else {
            return Err(client.told.unavailable("the store started an upload but returned no upload ID".to_owned()));
        };
        let pending = PendingUpload { key: key.clone(), upload_id, initiated: Some(Timestamp::now()) };
        Ok(Self { store, pending, is_unproven: AtomicBool::new(false) })
    }

    /// Compares what the store has with what was sent: by its checksums, or where it told none by all the bytes.
    async fn read_back(&self, whole: &WholeObject) -> Result<ObjectMeta, StoreError> {
        let (client, key) = (&self.store.client, &self.pending.key);
        let meta = self.store.head(key).await?;
        whole.check(&meta).map_err(|words| client.told.corrupt(key, words))?;
        if client.manners.current().proves_writes && !self.is_unproven.load(Ordering::Relaxed) {
            return Ok(meta);
        }
        let read = match read_crc32(&self.store, key).await {
            // It would have to be retrieved first; each part went with its MD5.
            Err(StoreError::NotSupported { .. }) if client.storage_class.is_some() => return Ok(meta),
            read => read?,
        };
        if read == whole.crc32 {
            return Ok(meta);
        }
        Err(client
            .told
            .corrupt(key, format!("its content has CRC32 {read:08x}, but the uploaded data had {:08x}", whole.crc32)))
    }

    /// Locks what was made where the store has forgotten the lock that it took as the upload began, as Ceph did before
    /// ceph#54767.
    async fn see_locked(&self) -> Result<(), StoreError> {
        let (client, key) = (&self.store.client, &self.pending.key);
        let Some(lock) = client.lock_of(key) else { return Ok(()) };
        let head = client.manners.ask(|manner| {
            let call = client.s3.head_object().bucket(&client.bucket).key(client.full_key(key));
            call.customize().config_override(client.small_call(manner)).send()
        });
        // Who may not read locks is told of none, and asks for the same once more.
        if head.await.is_ok_and(|head| head.object_lock_mode().is_some()) {
            return Ok(());
        }
        let mode = ObjectLockRetentionMode::from(lock.mode.as_str());
        let retention = ObjectLockRetention::builder().mode(mode).retain_until_date(lock.until).build();
        let locked = client.manners.ask(|manner| {
            let call = client.s3.put_object_retention().bucket(&client.bucket).key(client.full_key(key));
            call.retention(retention.clone()).customize().config_override(client.small_call(manner)).send()
        });
        locked.await.map(drop).map_err(|error| client.told.outcome(error, Some(key)))
    }
}

#[async_trait]
impl ObjectUpload for S3Upload {
    fn pending(&self) -> PendingUpload {
        self.pending.clone()
    }

    async fn put_part(&self, part: Part) -> Result<PartReceipt, StoreError> {
        let Part { number, offset, body } = part;
        let client = &self.store.client;
        let key = &self.pending.key;
        let size = body.len() as u64;
        let crc32 = crc32fast::hash(&body);
        let encoded = encode_crc32(crc32);
        let is_locked = client.lock_of(key).is_some();
        // What lies in some classes cannot be read back.
        let is_classed = client.storage_class.is_some();
        let Ok(part_number) = i32::try_from(number) else {
            return Err(client.told.corrupt(key, format!("{number} is not a valid part number")));
        };
        let answer = client.manners.ask(|manner| {
            let mut call = client
                .s3
                .upload_part()
                .bucket(&client.bucket)
                .key(client.full_key(key))
                .upload_id(&self.pending.upload_id)
                .part_number(part_number)
                .set_checksum_crc32(manner.proves_writes.then(|| encoded.clone()))
                .set_content_md5((is_locked || is_classed || !manner.proves_writes).then(|| encode_md5(&body)))
                .body(ByteStream::from(body.clone()))
                .customize()
                .config_override(client.data_call(manner, size));
            if !manner.signs_bodies {
                call = call.disable_payload_signing();
            }
            call.send()
        });
        let answer = answer.await.map_err(|error| client.told.outcome(error, Some(key)))?;
        match answer.checksum_crc32() {
            Some(kept) if kept != encoded => {
                // Sending it again replaces it, so this is no verdict about the object.
                let words = format!(
                    "part {number} was corrupted in transit (the store has CRC32 {kept}, but {encoded} was sent)"
                );
                return Err(client.told.unavailable(words));
            }
            Some(_) => {}
            None => self.is_unproven.store(true, Ordering::Relaxed),
        }
        let Some(etag) = answer.e_tag().map(str::to_owned) else {
            return Err(client.told.unavailable(format!("part {number} was accepted without an ETag")));
        };
        Ok(PartReceipt { number, offset, size, crc32, etag })
    }

    async fn complete(&self, parts: Vec<PartReceipt>) -> Result<ObjectMeta, StoreError> {
        let client = &self.store.client;
        let key = &self.pending.key;
        let whole = plan_whole(parts).map_err(|words| client.told.corrupt(key, words))?;
        let answer = client.manners.ask(|manner| {
            let parts = whole.parts.iter().map(|PartReceipt { number, offset: _, size: _, crc32, etag }| {
                CompletedPart::builder()
                    .set_part_number(i32::try_from(*number).ok())
                    .e_tag(etag)
                    .set_checksum_crc32(manner.proves_writes.then(|| encode_crc32(*crc32)))
                    .build()
            });
            let completed = CompletedMultipartUpload::builder().set_parts(Some(parts.collect()));
            let call = client
                .s3
                .complete_multipart_upload()
                .bucket(&client.bucket)
                .key(client.full_key(key))
                .upload_id(&self.pending.upload_id)
                .multipart_upload(completed.build());
            call.customize().config_override(client.completing_call(manner)).send()
        });
        let made = match answer.await {
            Ok(_) => self.read_back(&whole).await,
            // Gone is what an upload is, too, after a complete whose answer was lost; then the object is there.
            Err(error) if is_code(&error, "NoSuchUpload") => match self.read_back(&whole).await {
                Err(StoreError::NotFound { .. } | StoreError::Corrupt { .. }) => {
                    Err(client.told.outcome(error, Some(key)))
                }
                outcome => outcome,
            },
            Err(error) => Err(client.told.outcome(error, Some(key))),
        }?;
        self.see_locked().await?;
        Ok(made)
    }

    async fn abort(&self) -> Result<(), StoreError> {
        self.store.abort_upload(&self.pending).await
    }
}
