//! A store in an S3 bucket, or anything that speaks its protocol. Every answer, and every missing answer, becomes one
//! of the outcomes of [`StoreError`] in [`errors`]; this file only asks. Network I/O.

mod answers;
mod call_options;
mod client;
mod errors;
mod features;
mod http;
mod upload;

use std::sync::{Arc, Mutex, PoisonError};

use async_trait::async_trait;
use aws_sdk_s3::operation::get_object::GetObjectError;
use aws_sdk_s3::primitives::ByteStream;
use aws_sdk_s3::types::ChecksumMode;
use bytes::Bytes;
use futures::{StreamExt as _, TryStreamExt as _};
use jiff::Timestamp;

pub use self::client::{ENVIRONMENT, S3ChecksumMode, S3Config, S3Credentials, ServerSideEncryption};

use self::answers::{ServerClock, encode_crc32, encode_md5, parse_checksum, parse_total_size, to_size, to_timestamp};
use self::client::{S3Client, connect};
use self::errors::is_code;
use self::upload::S3Upload;
use crate::body::read_body;
use crate::cloud::empty_rest;
use crate::error::StoreError;
use crate::key::ObjectKey;
use crate::object::{ObjectMeta, ObjectStream};
use crate::store::{ListCursor, ListPage, ListRequest, ListedObject, ObjectStore, PutMode, PutReceipt};
use crate::upload::{ObjectUpload, PendingUpload};

/// Bound on [`ObjectStore::list_uploads`].
const MAX_LISTED_UPLOADS: usize = 10_000;
/// Between a token and the last name of its page; no name and no token has it.
const AND_LAST: char = '\n';
/// Versions of one object that are removed at a time, and at once. The next time finds the rest.
const MOST_VERSIONS: i32 = 64;
const VERSIONS_AT_ONCE: usize = 8;

/// A bucket, or a prefix of one. Cheap to clone; clones share connections.
#[derive(Debug, Clone)]
pub struct S3Store {
    client: Arc<S3Client>,
}

impl S3Store {
    /// Checks the configuration and prepares a client. Asks nothing of the bucket yet; without explicit credentials the
    /// SDK's default chain may look for a region on the network.
    ///
    /// # Errors
    /// [`StoreError::InvalidConfiguration`] and [`StoreError::NotSupported`], with the field to change.
    pub async fn connect(config: S3Config) -> Result<Self, StoreError> {
        Ok(Self { client: Arc::new(connect(config).await?) })
    }

    /// Why a HEAD failed: its answer has no body, so the same question is asked by a GET of at most one byte, which the
    /// store answers with a code and words. `None` if that GET succeeds.
    async fn explain(&self, key: &ObjectKey) -> Option<StoreError> {
        let client = &self.client;
        let asked = client.manners.ask(|manner| {
            let call = client.s3.get_object().bucket(&client.bucket).key(client.full_key(key)).range("bytes=0-0");
            call.customize().config_override(client.small_call(manner)).send()
        });
        match asked.await {
            // The object exists and is empty: no first byte to give.
            Err(error) if is_code(&error, "InvalidRange") => None,
            Err(error) => Some(client.told.outcome(error, Some(key))),
            Ok(_) => None,
        }
    }

    /// A refusal to read an object, or that there is none: Ceph before ceph#68577 refuses whoever may list a part of
    /// the bucket alone.
    async fn absence_or(&self, refusal: StoreError, key: &ObjectKey) -> StoreError {
        if !matches!(refusal, StoreError::AccessDenied { .. }) {
            return refusal;
        }
        let (client, name) = (&self.client, self.client.full_key(key));
        let listed = client.manners.ask(|manner| {
            let call = client.s3.list_objects_v2().bucket(&client.bucket).prefix(&name).max_keys(1);
            call.customize().config_override(client.small_call(manner)).send()
        });
        match listed.await {
            // Others whose names begin with this one sort behind it.
            Ok(page) if page.contents().first().and_then(|object| object.key()) != Some(name.as_str()) => {
                StoreError::NotFound { store: self.describe(), key: key.clone() }
            }
            Ok(_) | Err(_) => refusal,
        }
    }

    /// Removes versions of an object, and marks that it was deleted; whether those were all.
    async fn remove_versions(&self, key: &ObjectKey) -> Result<bool, StoreError> {
        let (client, name) = (&self.client, self.client.full_key(key));
        let listed = client.manners.ask(|manner| {
            let call = client.s3.list_object_versions().bucket(&client.bucket).prefix(&name).max_keys(MOST_VERSIONS);
            call.customize().config_override(client.small_call(manner)).send()
        });
        let listed = listed.await.map_err(|error| client.told.outcome(error, None))?;
        let versions = listed.versions().iter().map(|version| (version.key(), version.version_id()));
        let marks = listed.delete_markers().iter().map(|mark| (mark.key(), mark.version_id()));
        // The names of others may begin with this one.
        let own = versions.chain(marks).filter(|(key, _)| *key == Some(name.as_str()));
        let own: Vec<String> = own.filter_map(|(_, id)| id.map(str::to_owned)).collect();
        let removed = futures::stream::iter(own).map(|version| async move {
            let removed = client.manners.ask(|manner| {
                let call = client.s3.delete_object().bucket(&client.bucket).key(client.full_key(key));
                call.version_id(&version).customize().config_override(client.small_call(manner)).send()
            });
            removed.await.map(drop).map_err(|error| client.told.outcome(error, Some(key)))
        });
        removed.buffer_unordered(VERSIONS_AT_ONCE).try_collect::<()>().await?;
        Ok(listed.is_truncated() != Some(true))
    }

    /// One page, from where a token or a name says.
    async fn list_page(
        &self,
        request: &ListRequest,
        token: Option<&str>,
        after: Option<String>,
    ) -> Result<ListPage, StoreError> {
        let client = &self.client;
        let answer = client.manners.ask(|manner| {
            let call = client
                .s3
                .list_objects_v2()
                .bucket(&client.bucket)
                .prefix(client.full_name(&request.prefix))
                .set_start_after(after.clone())
                .set_delimiter(request.delimiter.then(|| "/".to_owned()))
                .set_continuation_token(token.map(str::to_owned))
                .max_keys(1000);
            call.customize().config_override(client.small_call(manner)).send()
        });
        let answer = answer.await.map_err(|error| client.told.outcome(error, None))?;
        let next = match (answer.is_truncated(), answer.next_continuation_token()) {
            (Some(true), Some(token)) => {
                let object = answer.contents().last().and_then(|object| object.key()).map(str::to_owned);
                // Everything in a group sorts before this.
                let group = answer.common_prefixes().last().and_then(|group| group.prefix());
                let last = object.max(group.map(|group| format!("{group}{}", char::MAX))).unwrap_or_default();
                Some(ListCursor(format!("{token}{AND_LAST}{last}")))
            }
            (Some(true), None) => {
                // Half a listing taken for a whole one would make archives look lost.
                let words = "a listing was truncated, but has no continuation token".to_owned();
                return Err(StoreError::Unavailable { store: self.describe(), words });
            }
            (Some(false) | None, _) => None,
        };
        let mut page = ListPage { next, ..ListPage::default() };
        for object in answer.contents() {
            match object.key().and_then(|name| client.own_key(name)) {
                Some(key) => page.objects.push(ListedObject {
                    key,
                    size: to_size(object.size()),
                    last_modified: object.last_modified().and_then(to_timestamp),
                }),
                None => page.foreign += 1,
            }
        }
        for group in answer.common_prefixes() {
            match group.prefix().and_then(|name| client.own_name(name)) {
                Some(name) => page.prefixes.push(name.to_owned()),
                None => page.foreign += 1,
            }
        }
        Ok(page)
    }
}

#[async_trait]
impl ObjectStore for S3Store {
    fn describe(&self) -> String {
        self.client.told.store.clone()
    }

    fn uri(&self, key: &ObjectKey) -> String {
        format!("s3://{}/{}", self.client.bucket, self.client.full_key(key))
    }

    async fn head(&self, key: &ObjectKey) -> Result<ObjectMeta, StoreError> {
        let client = &self.client;
        let before = client.manners.current();
        let answer = client.manners.ask(|manner| {
            let call = client.s3.head_object().bucket(&client.bucket).key(client.full_key(key));
            let call = call.set_checksum_mode(manner.proves_reads.then_some(ChecksumMode::Enabled));
            call.customize().config_override(client.small_call(manner)).send()
        });
        match answer.await {
            Ok(head) => Ok(ObjectMeta {
                size: to_size(head.content_length()),
                etag: head.e_tag().map(str::to_owned),
                checksum: head.checksum_crc32().and_then(parse_checksum),
                last_modified: head.last_modified().and_then(to_timestamp),
            }),
            Err(error) => {
                let answered = error.raw_response().is_some_and(|answer| answer.status().as_u16() < 500);
                let explained = if answered { self.explain(key).await } else { None };
                // What has no body does not say either what the store wants otherwise.
                if client.manners.current() != before {
                    return self.head(key).await;
                }
                let refusal = explained.unwrap_or_else(|| client.told.outcome(error, Some(key)));
                Err(self.absence_or(refusal, key).await)
            }
        }
    }

    async fn get_from(&self, key: &ObjectKey, offset: u64) -> Result<ObjectStream, StoreError> {
        let client = &self.client;
        let answer = client.manners.ask(|manner| {
            let call = client.s3.get_object().bucket(&client.bucket).key(client.full_key(key));
            let call = call.set_range((offset > 0).then(|| format!("bytes={offset}-")));
            call.customize().config_override(client.small_call(manner)).send()
        });
        let answer = match answer.await {
            Ok(answer) => answer,
            Err(error) if is_code::<GetObjectError>(&error, "InvalidRange") => {
                return empty_rest(self, key, offset).await;
            }
            Err(error) => return Err(self.absence_or(client.told.outcome(error, Some(key)), key).await),
        };
        // A proxy that hands on what comes as it comes leaves the length out.
        let length = match answer.content_length() {
            Some(length) => to_size(Some(length)),
            None => self.head(key).await?.size.saturating_sub(offset),
        };
        let size = match (offset, answer.content_range().and_then(parse_total_size)) {
            (0, _) => length,
            (_, Some(total)) => total,
            (_, None) => {
                return Err(StoreError::NotSupported { what: format!("{} ignores range requests", self.describe()) });
            }
        };
        let meta = ObjectMeta {
            size,
            etag: answer.e_tag().map(str::to_owned),
            checksum: answer.checksum_crc32().and_then(parse_checksum),
            last_modified: answer.last_modified().and_then(to_timestamp),
        };
        let body = read_body(answer.body.into_inner(), length, client.timeouts.stall, (&client.told.store, key));
        Ok(ObjectStream { meta, body })
    }

    async fn put(&self, key: &ObjectKey, body: Bytes, mode: PutMode) -> Result<PutReceipt, StoreError> {
        let client = &self.client;
        let size = body.len() as u64;
        let crc32 = crc32fast::hash(&body);
        let lock = client.lock_of(key);
        let answer = client.manners.ask(|manner| {
            // A create is asked once: repeated inside the SDK after a lost answer, our own first try would come back as
            // "already exists" and the caller could not tell. `create_once` can.
            let (condition, settings) = match mode {
                PutMode::CreateNew => (Some("*"), client.single_call(manner, size)),
                PutMode::Overwrite => (None, client.data_call(manner, size)),
            };
            let mut call = client
                .s3
                .put_object()
                .bucket(&client.bucket)
                .key(client.full_key(key))
                .set_if_none_match(condition.map(str::to_owned))
                .set_checksum_crc32(manner.proves_writes.then(|| encode_crc32(crc32)))
                // A bucket that locks by itself wants one or the other.
                .set_content_md5((lock.is_some() || !manner.proves_writes).then(|| encode_md5(&body)))
                .set_server_side_encryption(client.encryption.sdk_kind())
                .set_ssekms_key_id(client.encryption.kms_key_id())
                .set_object_lock_mode(lock.as_ref().map(|lock| lock.mode.clone()))
                .set_object_lock_retain_until_date(lock.as_ref().map(|lock| lock.until))
                .body(ByteStream::from(body.clone()))
                .customize()
                .config_override(settings);
            if !manner.signs_bodies {
                call = call.disable_payload_signing();
            }
            call.send()
        });
        let answer = answer.await.map_err(|error| client.told.outcome(error, Some(key)))?;
        Ok(PutReceipt { etag: answer.e_tag().map(str::to_owned), size })
    }

    async fn begin_upload(&self, key: &ObjectKey) -> Result<Box<dyn ObjectUpload>, StoreError> {
        Ok(Box::new(S3Upload::begin(self.clone(), key).await?))
    }

    async fn list(&self, request: &ListRequest) -> Result<ListPage, StoreError> {
        let cursor = request
            .cursor
            .as_ref()
            .map(|ListCursor(cursor)| cursor.split_once(AND_LAST).unwrap_or((cursor.as_str(), "")));
        let after = request.start_after.as_deref().map(|after| self.client.full_name(after));
        let page = self.list_page(request, cursor.map(|(token, _)| token), after).await?;
        let is_empty = page.objects.is_empty() && page.prefixes.is_empty() && page.foreign == 0;
        match cursor {
            // Tokens of SeaweedFS may lead nowhere (seen with 4.09): half a listing would make archives look lost.
            Some((_, last)) if is_empty && !last.is_empty() => {
                self.list_page(request, None, Some(last.to_owned())).await
            }
            _ => Ok(page),
        }
    }

    async fn delete(&self, key: &ObjectKey) -> Result<(), StoreError> {
        let client = &self.client;
        let answer = client.manners.ask(|manner| {
            let call = client.s3.delete_object().bucket(&client.bucket).key(client.full_key(key));
            call.customize().config_override(client.small_call(manner)).send()
        });
        match answer.await.map_err(|error| client.told.outcome(error, Some(key))) {
            Ok(_) | Err(StoreError::NotFound { .. }) => Ok(()),
            Err(error) => Err(error),
        }
    }

    async fn erase(&self, key: &ObjectKey) -> Result<(), StoreError> {
        let features = &self.client.features;
        if !features.is_versioned() {
            self.delete(key).await?;
        }
        // The answer may have told it.
        if !features.is_versioned() {
            return Ok(());
        }
        match self.remove_versions(key).await {
            Ok(true) => return Ok(()),
            Ok(false) => {}
            Err(error) => {
                tracing::debug!(
                    %key,
                    %error,
                    "old versions could not be deleted, and are left to the bucket's lifecycle rules"
                )
            }
        }
        self.delete(key).await
    }

    fn keeps_versions(&self) -> Option<bool> {
        Some(self.client.features.is_versioned())
    }

    async fn has_racing_creates(&self) -> Result<bool, StoreError> {
        Ok(self.client.features.has_racing_creates())
    }

    async fn list_uploads(&self, prefix: &str) -> Result<Vec<PendingUpload>, StoreError> {
        let client = &self.client;
        let mut pending = Vec::new();
        let (mut key_marker, mut upload_marker) = (None, None);
        loop {
            let answer = client.manners.ask(|manner| {
                let call = client
                    .s3
                    .list_multipart_uploads()
                    .bucket(&client.bucket)
                    .prefix(client.full_name(prefix))
                    .set_key_marker(key_marker.clone())
                    .set_upload_id_marker(upload_marker.clone());
                call.customize().config_override(client.small_call(manner)).send()
            });
            let answer = answer.await.map_err(|error| client.told.outcome(error, None))?;
            for upload in answer.uploads() {
                let key = upload.key().and_then(|name| client.own_key(name));
                if let (Some(key), Some(upload_id)) = (key, upload.upload_id()) {
                    let initiated = upload.initiated().and_then(to_timestamp);
                    pending.push(PendingUpload { key, upload_id: upload_id.to_owned(), initiated });
                }
            }
            let more = answer.is_truncated() == Some(true) && answer.next_key_marker().is_some();
            if !more || pending.len() >= MAX_LISTED_UPLOADS {
                pending.truncate(MAX_LISTED_UPLOADS);
                return Ok(pending);
            }
            key_marker = answer.next_key_marker().map(str::to_owned);
            upload_marker = answer.next_upload_id_marker().map(str::to_owned);
        }
    }

    async fn abort_upload(&self, upload: &PendingUpload) -> Result<(), StoreError> {
        let client = &self.client;
        let answer = client.manners.ask(|manner| {
            let call = client.s3.abort_multipart_upload().bucket(&client.bucket).key(client.full_key(&upload.key));
            call.upload_id(&upload.upload_id).customize().config_override(client.small_call(manner)).send()
        });
        match answer.await.map_err(|error| client.told.outcome(error, Some(&upload.key))) {
            Ok(_) | Err(StoreError::NotFound { .. }) => Ok(()),
            Err(error) => Err(error),
        }
    }

    async fn check_lock(&self) -> Result<(), StoreError> {
        let client = &self.client;
        if !client.has_lock() {
            return Ok(());
        }
        let asked = client.manners.ask(|manner| {
            let call = client.s3.get_object_lock_configuration().bucket(&client.bucket);
            call.customize().config_override(client.small_call(manner)).send()
        });
        match asked.await {
            Ok(_) => Ok(()),
            Err(error) if is_code(&error, "ObjectLockConfigurationNotFoundError") => {
                Err(StoreError::InvalidConfiguration {
                    words: format!(
                        "bucket {:?} was created without object lock: create a bucket with object lock enabled, or \
                         remove spec.s3.objectLock",
                        client.bucket
                    ),
                })
            }
            Err(error) => Err(client.told.outcome(error, None)),
        }
    }

    async fn server_time(&self) -> Result<Option<Timestamp>, StoreError> {
        let client = &self.client;
        let seen = Arc::new(Mutex::new(None));
        let answer = client.manners.ask(|manner| {
            let call = client.s3.list_objects_v2().bucket(&client.bucket).prefix(client.full_name("")).max_keys(1);
            let call = call.customize().config_override(client.small_call(manner));
            call.interceptor(ServerClock(Arc::clone(&seen))).send()
        });
        let answer = answer.await;
        let time = *seen.lock().unwrap_or_else(PoisonError::into_inner);
        match (time, answer) {
            // A refusal has a date too, and a wrong clock is a likely reason of it.
            (Some(time), _) => Ok(Some(time)),
            (None, Ok(_)) => Ok(None),
            (None, Err(error)) => Err(client.told.outcome(error, None)),
        }
    }
}
