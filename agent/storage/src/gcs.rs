//! A store in a bucket of Google Cloud Storage, or an emulator of it, by its JSON interface: that of S3 has no
//! conditions for uploads in parts. Every refusal becomes one of the outcomes of [`StoreError`] in [`refusals`]; this
//! file only asks. Network I/O.

mod credentials;
mod refusals;
mod upload;

use std::sync::Arc;

use async_trait::async_trait;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use http::Method;
use jiff::Timestamp;
use serde::Deserialize;
use serde_json::{Value, json};

pub use self::credentials::GcsKey;

use self::credentials::{GcsIdentity, TokenSource};
use self::upload::GcsUpload;
use crate::address::{check_endpoint, check_prefix, connect_http};
use crate::cloud::{
    CloudRequest, CloudService, ListedNames, RequestFailure, ResponseTimeout, TokenHttp, encode, first_group,
    page_entries,
};
use crate::error::StoreError;
use crate::http::StoreTimeouts;
use crate::key::{ObjectKey, RESERVED_SEGMENT};
use crate::listing::PAGE_ENTRIES;
use crate::lock::{ObjectLock, ObjectLockMode, ObjectLockUntil};
use crate::object::{ObjectMeta, ObjectStream};
use crate::store::{ListCursor, ListPage, ListRequest, ObjectStore, PutMode, PutReceipt};
use crate::upload::{ObjectUpload, PendingUpload};

const KIND: &str = "gcs";

/// A bucket and how to reach it. What of it cannot work is refused by [`GcsStore::connect`].
#[derive(Debug, Clone, Default)]
pub struct GcsConfig {
    /// Name of the bucket.
    pub bucket: String,
    /// Everything lies below this; empty for the whole bucket.
    pub prefix: String,
    /// `https://host[:port]`; Google's own, or that of the key's cloud, if absent. By `http://` no credentials are
    /// sent.
    pub endpoint: Option<String>,
    /// PEM certificates trusted besides the system's.
    pub ca_bundle_pem: Option<Vec<u8>>,
    /// Default: what `GOOGLE_APPLICATION_CREDENTIALS` names, else the machine's service account.
    pub key: Option<GcsKey>,
    /// A retention configuration on some of what is written.
    pub object_lock: Option<ObjectLock>,
    /// Limits of single calls.
    pub timeouts: StoreTimeouts,
}

/// A bucket, or a prefix of one. Cheap to clone; clones share connections.
#[derive(Debug, Clone)]
pub struct GcsStore {
    bucket: Arc<GcsBucket>,
}

#[derive(Debug)]
struct GcsBucket {
    service: Arc<CloudService>,
    name: String,
    /// Empty, or ends in `/`.
    prefix: String,
    object_lock: Option<ObjectLock>,
}

/// What the service tells of an object; numbers are texts there.
#[derive(Debug, Deserialize)]
struct GcsObject {
    name: String,
    #[serde(default)]
    size: String,
    #[serde(default)]
    generation: String,
    #[serde(default)]
    crc32c: String,
    #[serde(default)]
    updated: Option<Timestamp>,
}

impl GcsObject {
    fn size(&self) -> u64 {
        self.size.parse().unwrap_or(0)
    }

    fn meta(&self) -> ObjectMeta {
        let etag = Some(self.generation.clone());
        ObjectMeta { size: self.size(), etag, checksum: None, last_modified: self.updated }
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct GcsListing {
    #[serde(default)]
    items: Vec<GcsObject>,
    #[serde(default)]
    prefixes: Vec<String>,
    #[serde(default)]
    next_page_token: Option<String>,
}

/// What the service tells of a bucket.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct BucketDocument {
    #[serde(default)]
    object_retention: Option<BucketRetention>,
}

#[derive(Deserialize)]
struct BucketRetention {
    #[serde(default)]
    mode: String,
}

/// CRC32C as the service writes it: base64 of its four bytes, big end first.
fn encode_crc32c(crc32c: u32) -> String {
    BASE64.encode(crc32c.to_be_bytes())
}

fn crc32c_of(body: &[u8]) -> u32 {
    crc_fast::crc32_iscsi(body)
}

impl GcsStore {
    /// Checks the configuration and prepares a client. Asks nothing yet.
    ///
    /// # Errors
    /// [`StoreError::InvalidConfiguration`] and [`StoreError::CredentialsMissing`], with the field to change.
    pub fn connect(config: GcsConfig) -> Result<Self, StoreError> {
        let GcsConfig { bucket, prefix, endpoint, ca_bundle_pem, key, object_lock, timeouts } = config;
        let is_plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_');
        if !(3..=222).contains(&bucket.len()) || !bucket.chars().all(is_plain) {
            let words = format!(
                "spec.gcs.bucket: {bucket:?} is not a bucket name (letters, digits, dots and hyphens, no slash)"
            );
            return Err(StoreError::InvalidConfiguration { words });
        }
        let prefix = check_prefix(KIND, &prefix)?;
        let universe = key.as_ref().and_then(GcsKey::universe).unwrap_or_else(|| "googleapis.com".to_owned());
        let endpoint = endpoint.unwrap_or_else(|| format!("https://storage.{universe}"));
        let endpoint = endpoint.trim_end_matches('/').to_owned();
        let is_encrypted = check_endpoint(KIND, &endpoint)?;
        let http = connect_http(KIND, ca_bundle_pem.as_deref(), timeouts.connect)?;
        let token_http = TokenHttp { http: http.clone(), patience: timeouts.small };
        let tokens = if is_encrypted { credentials::open(key, &bucket, token_http)? } else { TokenSource::None };
        let store = format!("gs://{bucket}/{prefix}").trim_end_matches('/').to_owned();
        let identity = Box::new(GcsIdentity { store: store.clone(), tokens });
        let service = Arc::new(CloudService { kind: KIND, store, endpoint, http, timeouts, identity });
        Ok(Self { bucket: Arc::new(GcsBucket { service, name: bucket, prefix, object_lock }) })
    }

    fn service(&self) -> &Arc<CloudService> {
        &self.bucket.service
    }

    fn full_name(&self, key: &ObjectKey) -> String {
        format!("{}{key}", self.bucket.prefix)
    }

    fn bucket_url(&self) -> String {
        format!("{}/storage/v1/b/{}", self.bucket.service.endpoint, self.bucket.name)
    }

    /// The objects of the bucket, or one of them.
    fn url_of(&self, name: Option<&str>) -> String {
        let one = name.map(|name| format!("/{}", encode(name))).unwrap_or_default();
        format!("{}/o{one}", self.bucket_url())
    }

    /// What is said of an object that is made now under its full name: its lock, if it gets one. Parts of an upload get
    /// none.
    fn settings_of(&self, name: &str, key: &ObjectKey) -> Value {
        let lock = self.bucket.object_lock.filter(|_| name == self.full_name(key));
        match lock.and_then(|lock| lock.of(key, Timestamp::now())) {
            Some(ObjectLockUntil { mode, until }) => {
                let mode = match mode {
                    ObjectLockMode::Governance => "Unlocked",
                    ObjectLockMode::Compliance => "Locked",
                };
                json!({"retention": {"mode": mode, "retainUntilTime": until}})
            }
            None => json!({}),
        }
    }

    fn outcome(&self, refusal: RequestFailure, key: Option<&ObjectKey>) -> StoreError {
        refusals::outcome(&self.bucket, refusal, key)
    }

    fn parse<'a, T: Deserialize<'a>>(&self, body: &'a [u8]) -> Result<T, StoreError> {
        serde_json::from_slice(body)
            .map_err(|error| self.service().unavailable(format!("the response cannot be parsed: {error}")))
    }

    async fn fetch(&self, name: &str, key: &ObjectKey) -> Result<GcsObject, StoreError> {
        let answer = self.service().ask_whole(&CloudRequest::new(Method::GET, self.url_of(Some(name)))).await;
        let (_, body) = answer.map_err(|refusal| self.outcome(refusal, Some(key)))?;
        self.parse(&body)
    }

    /// Writes an object under its full name. The service compares the checksum with what arrives.
    async fn upload(&self, name: &str, key: &ObjectKey, body: Bytes, mode: PutMode) -> Result<GcsObject, StoreError> {
        let GcsBucket { service, name: bucket, .. } = self.bucket.as_ref();
        let mut url =
            format!("{}/upload/storage/v1/b/{bucket}/o?uploadType=multipart&name={}", service.endpoint, encode(name));
        if mode == PutMode::CreateNew {
            url += "&ifGenerationMatch=0";
        }
        let boundary = format!("{:032x}", rand::random::<u128>());
        let mut about = self.settings_of(name, key);
        about["name"] = name.into();
        about["crc32c"] = encode_crc32c(crc32c_of(&body)).into();
        let head = format!(
            "--{boundary}\r\nContent-Type: application/json; charset=UTF-8\r\n\r\n{about}\r\n\
             --{boundary}\r\nContent-Type: application/octet-stream\r\n\r\n"
        );
        let tail = format!("\r\n--{boundary}--\r\n");
        let question = CloudRequest::new(Method::POST, url)
            .header("content-type", format!("multipart/related; boundary={boundary}"));
        let body = vec![Bytes::from(head), body, Bytes::from(tail)];
        let question =
            CloudRequest { body, wait: ResponseTimeout::Data, is_repeatable: mode == PutMode::Overwrite, ..question };
        let answer = service.ask_whole(&question).await;
        let (_, answer) = answer.map_err(|refusal| match self.outcome(refusal, Some(key)) {
            // What is held is there, whichever of both the service looks at first.
            StoreError::RetentionHeld { key, words: _ } if mode == PutMode::CreateNew => {
                StoreError::AlreadyExists { store: service.store.clone(), key }
            }
            error => error,
        })?;
        self.parse(&answer)
    }

    /// Deletes by the full name; succeeds if there is none.
    async fn remove(&self, name: &str, key: &ObjectKey) -> Result<(), StoreError> {
        let answer = self.service().ask(&CloudRequest::new(Method::DELETE, self.url_of(Some(name)))).await;
        match answer.map_err(|refusal| self.outcome(refusal, Some(key))) {
            Ok(_) | Err(StoreError::NotFound { .. }) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// What is listed from `begin` on, and where the rest begins. Of the service's own pages only the first that is not
    /// empty is taken: an emulator does not page groups, so places are our own.
    async fn fetch_names(
        &self,
        prefix: &str,
        is_grouped: bool,
        begin: Option<&str>,
    ) -> Result<(ListedNames, Option<String>), StoreError> {
        let mut url = format!("{}?maxResults={}&prefix={}", self.url_of(None), page_entries(), encode(prefix));
        url += "&fields=items(name,size,generation,updated),prefixes,nextPageToken";
        if is_grouped {
            url += "&delimiter=%2F";
        }
        if let Some(begin) = begin {
            url += &format!("&startOffset={}", encode(begin));
        }
        let mut token = None;
        loop {
            let page = token.as_deref().map(|token| format!("&pageToken={}", encode(token))).unwrap_or_default();
            let answer = self.service().ask_whole(&CloudRequest::new(Method::GET, format!("{url}{page}"))).await;
            let (_, body) = answer.map_err(|refusal| self.outcome(refusal, None))?;
            let GcsListing { items, prefixes, next_page_token } = self.parse(&body)?;
            token = next_page_token.filter(|token| !token.is_empty());
            if items.is_empty() && prefixes.is_empty() && token.is_some() {
                continue;
            }
            let objects =
                items.into_iter().map(|item| (item.size(), item)).map(|(size, item)| (item.name, size, item.updated));
            let mut names = ListedNames { objects: objects.collect(), groups: prefixes };
            let next = names.cut(PAGE_ENTRIES, token.is_some());
            return Ok((names, next));
        }
    }
}

#[async_trait]
impl ObjectStore for GcsStore {
    fn describe(&self) -> String {
        self.service().store.clone()
    }

    fn uri(&self, key: &ObjectKey) -> String {
        format!("gs://{}/{}", self.bucket.name, self.full_name(key))
    }

    async fn head(&self, key: &ObjectKey) -> Result<ObjectMeta, StoreError> {
        Ok(self.fetch(&self.full_name(key), key).await?.meta())
    }

    async fn get_from(&self, key: &ObjectKey, offset: u64) -> Result<ObjectStream, StoreError> {
        let url = format!("{}?alt=media", self.url_of(Some(&self.full_name(key))));
        let outcome = |refusal| self.outcome(refusal, Some(key));
        let question = CloudRequest::new(Method::GET, url);
        self.service().get_from(self, question, (key, offset), "x-goog-generation", outcome).await
    }

    async fn put(&self, key: &ObjectKey, body: Bytes, mode: PutMode) -> Result<PutReceipt, StoreError> {
        let size = body.len() as u64;
        let made = self.upload(&self.full_name(key), key, body, mode).await?;
        Ok(PutReceipt { etag: Some(made.generation), size })
    }

    async fn begin_upload(&self, key: &ObjectKey) -> Result<Box<dyn ObjectUpload>, StoreError> {
        Ok(Box::new(GcsUpload::begin(self.clone(), key)))
    }

    async fn list(&self, request: &ListRequest) -> Result<ListPage, StoreError> {
        let prefix = &self.bucket.prefix;
        let first = first_group(self, request).await?;
        let after = request.start_after.as_deref().map(|after| format!("{prefix}{after}"));
        let mut begin = request.cursor.as_ref().map(|ListCursor(begin)| begin.clone()).or(after);
        loop {
            let below = format!("{prefix}{}", request.prefix);
            let (mut names, next) = self.fetch_names(&below, request.delimiter, begin.as_deref()).await?;
            names.drop_below(&format!("{prefix}{RESERVED_SEGMENT}/"));
            let mut page = names.into_page(prefix, request);
            page.next = next.clone().map(ListCursor);
            if let Some(group) = &first {
                page.prefixes.insert(0, group.clone());
            }
            if next.is_none() || !page.objects.is_empty() || !page.prefixes.is_empty() {
                return Ok(page);
            }
            begin = next;
        }
    }

    async fn delete(&self, key: &ObjectKey) -> Result<(), StoreError> {
        self.remove(&self.full_name(key), key).await
    }

    async fn list_uploads(&self, prefix: &str) -> Result<Vec<PendingUpload>, StoreError> {
        upload::list_pending(self, prefix).await
    }

    async fn abort_upload(&self, upload: &PendingUpload) -> Result<(), StoreError> {
        upload::remove_parts(self, upload).await
    }

    async fn check_lock(&self) -> Result<(), StoreError> {
        if self.bucket.object_lock.is_none() {
            return Ok(());
        }
        let question = CloudRequest::new(Method::GET, format!("{}?fields=objectRetention", self.bucket_url()));
        let answer = self.service().ask_whole(&question).await;
        let (_, body) = answer.map_err(|refusal| self.outcome(refusal, None))?;
        let BucketDocument { object_retention } = self.parse(&body)?;
        if object_retention.is_some_and(|retention| retention.mode == "Enabled") {
            return Ok(());
        }
        Err(StoreError::InvalidConfiguration {
            words: format!(
                "bucket {:?} does not have object retention enabled: enable it on the bucket, or remove \
                 spec.gcs.objectLock",
                self.bucket.name
            ),
        })
    }

    async fn server_time(&self) -> Result<Option<Timestamp>, StoreError> {
        let url = format!("{}?maxResults=1&prefix={}", self.url_of(None), encode(&self.bucket.prefix));
        self.service().ask_time(url).await.map_err(|refusal| self.outcome(refusal, None))
    }
}
