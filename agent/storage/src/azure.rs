//! A store in a container of Azure Blob Storage, or an emulator of it. Every refusal becomes one of the outcomes of
//! [`StoreError`] in [`refusals`]; this file only asks. Network I/O.

mod account;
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

pub use self::account::{AzureConfig, AzureEnvironment, AzureKeys};

use self::account::AzureAccount;
use self::upload::AzureUpload;
use crate::cloud::{
    CloudRequest, ListedNames, RequestFailure, ResponseTimeout, encode, encode_path, first_group, format_http_date,
    page_entries, parse_http_date, text_of,
};
use crate::error::StoreError;
use crate::key::ObjectKey;
use crate::lock::{ObjectLockMode, ObjectLockUntil};
use crate::object::{ObjectMeta, ObjectStream};
use crate::store::{ListCursor, ListPage, ListRequest, ObjectStore, PutMode, PutReceipt};
use crate::upload::{ObjectUpload, PendingUpload};

/// The header that tells one content of a blob from another.
const VERSION: &str = "etag";
/// The header that tells whether blobs of a container can be locked.
const SUPPORTS_LOCKS: &str = "x-ms-immutable-storage-with-versioning-enabled";

/// A container, or a prefix of one. Cheap to clone; clones share connections.
#[derive(Debug, Clone)]
pub struct AzureStore {
    account: Arc<AzureAccount>,
}

/// `x-ms-content-crc64`, which the service compares with what arrives.
fn encode_crc64(body: &[u8]) -> String {
    BASE64.encode(crc_fast::checksum(crc_fast::CrcAlgorithm::Crc64Nvme, body).to_le_bytes())
}

impl AzureStore {
    /// Checks the configuration and prepares a client. Asks nothing yet.
    ///
    /// # Errors
    /// [`StoreError::InvalidConfiguration`] and [`StoreError::CredentialsMissing`], with the field to change.
    pub fn connect(config: AzureConfig) -> Result<Self, StoreError> {
        Ok(Self { account: Arc::new(account::connect(config)?) })
    }

    fn url_of(&self, key: &ObjectKey) -> String {
        format!("{}/{}{}", self.account.url, encode_path(&self.account.prefix), encode_path(key.as_str()))
    }

    /// Adds the tier of a blob that is made now, and its lock.
    fn with_settings(&self, question: CloudRequest, key: &ObjectKey) -> CloudRequest {
        let AzureAccount { access_tier, object_lock, .. } = self.account.as_ref();
        let question = match access_tier {
            Some(tier) => question.header("x-ms-access-tier", tier),
            None => question,
        };
        match object_lock.and_then(|lock| lock.of(key, Timestamp::now())) {
            Some(ObjectLockUntil { mode, until }) => {
                let mode = match mode {
                    ObjectLockMode::Governance => "Unlocked",
                    ObjectLockMode::Compliance => "Locked",
                };
                question
                    .header("x-ms-immutability-policy-until-date", format_http_date(until))
                    .header("x-ms-immutability-policy-mode", mode)
            }
            None => question,
        }
    }

    fn outcome(&self, refusal: RequestFailure, key: Option<&ObjectKey>) -> StoreError {
        refusals::outcome(&self.account, refusal, key)
    }

    /// One page as the service has it, and where the next begins.
    async fn fetch_names(
        &self,
        request: &ListRequest,
        marker: Option<&str>,
    ) -> Result<(ListedNames, Option<String>), StoreError> {
        let AzureAccount { service, url, prefix, .. } = self.account.as_ref();
        let mut url = format!("{url}?restype=container&comp=list&maxresults={}", page_entries());
        url += &format!("&prefix={}", encode(&format!("{prefix}{}", request.prefix)));
        if request.delimiter {
            url += "&delimiter=%2F";
        }
        if let Some(marker) = marker {
            url += &format!("&marker={}", encode(marker));
        }
        let asked = service.ask_whole(&CloudRequest::new(Method::GET, url)).await;
        let (_, body) = asked.map_err(|refusal| self.outcome(refusal, None))?;
        let listed: AzureListing = quick_xml::de::from_str(&String::from_utf8_lossy(&body))
            .map_err(|error| service.unavailable(format!("a listing cannot be read: {error}")))?;
        let objects = listed.blobs.blobs.into_iter().filter(|blob| !blob.properties.is_directory());
        let objects = objects.map(|blob| {
            let AzureBlobProperties { content_length, last_modified, resource_type: _ } = blob.properties;
            (blob.name, content_length, last_modified.as_deref().and_then(parse_http_date))
        });
        let names = ListedNames {
            objects: objects.collect(),
            groups: listed.blobs.prefixes.into_iter().map(|group| group.name).collect(),
        };
        Ok((names, listed.next_marker.filter(|marker| !marker.is_empty())))
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct AzureListing {
    #[serde(default)]
    next_marker: Option<String>,
    #[serde(default)]
    blobs: AzureBlobs,
}

#[derive(Default, Deserialize)]
struct AzureBlobs {
    #[serde(default, rename = "Blob")]
    blobs: Vec<AzureBlob>,
    #[serde(default, rename = "BlobPrefix")]
    prefixes: Vec<AzureBlobPrefix>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct AzureBlob {
    name: String,
    properties: AzureBlobProperties,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct AzureBlobPrefix {
    name: String,
}

#[derive(Deserialize)]
struct AzureBlobProperties {
    #[serde(default, rename = "Content-Length")]
    content_length: u64,
    #[serde(default, rename = "Last-Modified")]
    last_modified: Option<String>,
    #[serde(default, rename = "ResourceType")]
    resource_type: Option<String>,
}

impl AzureBlobProperties {
    /// Accounts with a hierarchical namespace list directories among their files.
    fn is_directory(&self) -> bool {
        self.resource_type.as_deref() == Some("directory")
    }
}

#[async_trait]
impl ObjectStore for AzureStore {
    fn describe(&self) -> String {
        self.account.service.store.clone()
    }

    fn uri(&self, key: &ObjectKey) -> String {
        format!("{}/{}{key}", self.account.url, self.account.prefix)
    }

    async fn head(&self, key: &ObjectKey) -> Result<ObjectMeta, StoreError> {
        let answer = self.account.service.ask(&CloudRequest::new(Method::HEAD, self.url_of(key))).await;
        let answer = answer.map_err(|refusal| self.outcome(refusal, Some(key)))?;
        Ok(self.account.service.meta_of(answer.headers(), VERSION)?.1)
    }

    async fn get_from(&self, key: &ObjectKey, offset: u64) -> Result<ObjectStream, StoreError> {
        let question = CloudRequest::new(Method::GET, self.url_of(key));
        let outcome = |refusal| self.outcome(refusal, Some(key));
        self.account.service.get_from(self, question, (key, offset), VERSION, outcome).await
    }

    async fn put(&self, key: &ObjectKey, body: Bytes, mode: PutMode) -> Result<PutReceipt, StoreError> {
        let size = body.len() as u64;
        let mut question = CloudRequest::new(Method::PUT, self.url_of(key))
            .header("x-ms-blob-type", "BlockBlob")
            .header("x-ms-content-crc64", encode_crc64(&body));
        question = self.with_settings(question, key);
        if mode == PutMode::CreateNew {
            question = question.header("if-none-match", "*").once();
        }
        let question = CloudRequest { body: vec![body], wait: ResponseTimeout::Data, ..question };
        let answer = self.account.service.ask(&question).await;
        let answer = answer.map_err(|refusal| self.outcome(refusal, Some(key)))?;
        Ok(PutReceipt { etag: text_of(answer.headers(), VERSION).map(str::to_owned), size })
    }

    async fn begin_upload(&self, key: &ObjectKey) -> Result<Box<dyn ObjectUpload>, StoreError> {
        Ok(Box::new(AzureUpload::begin(self.clone(), key)))
    }

    async fn list(&self, request: &ListRequest) -> Result<ListPage, StoreError> {
        let mut marker = request.cursor.as_ref().map(|ListCursor(marker)| marker.clone());
        let first = first_group(self, request).await?;
        loop {
            let (names, next) = self.fetch_names(request, marker.as_deref()).await?;
            let mut page = names.into_page(&self.account.prefix, request);
            page.next = next.clone().map(ListCursor);
            if let Some(group) = &first {
                page.prefixes.insert(0, group.clone());
            }
            // What lies before the text that a listing starts after fills pages too.
            if next.is_none() || !page.objects.is_empty() || !page.prefixes.is_empty() {
                return Ok(page);
            }
            marker = next;
        }
    }

    async fn delete(&self, key: &ObjectKey) -> Result<(), StoreError> {
        let question = CloudRequest::new(Method::DELETE, self.url_of(key)).header("x-ms-delete-snapshots", "include");
        match self.account.service.ask(&question).await.map_err(|refusal| self.outcome(refusal, Some(key))) {
            Ok(_) | Err(StoreError::NotFound { .. }) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// None: the service throws blocks away that nobody made a blob of for a week, and has no call for it.
    async fn list_uploads(&self, _prefix: &str) -> Result<Vec<PendingUpload>, StoreError> {
        Ok(Vec::new())
    }

    async fn abort_upload(&self, _upload: &PendingUpload) -> Result<(), StoreError> {
        Ok(())
    }

    /// Blobs can be locked only where versions are kept.
    fn keeps_versions(&self) -> Option<bool> {
        self.account.object_lock.map(|_| true)
    }

    async fn check_lock(&self) -> Result<(), StoreError> {
        let AzureAccount { service, url, container, object_lock, .. } = self.account.as_ref();
        if object_lock.is_none() {
            return Ok(());
        }
        let asked = service.ask(&CloudRequest::new(Method::HEAD, format!("{url}?restype=container"))).await;
        match asked.map_err(|refusal| self.outcome(refusal, None)) {
            Ok(answer) if text_of(answer.headers(), SUPPORTS_LOCKS) == Some("true") => Ok(()),
            Ok(_) => Err(StoreError::InvalidConfiguration {
                words: format!(
                    "container {container:?} does not have version-level immutability enabled: enable it on the \
                     container, or remove spec.azure.objectLock"
                ),
            }),
            // A SAS token of a container may write what is locked, but not read what the container supports.
            Err(StoreError::AccessDenied { .. }) => Ok(()),
            Err(error) => Err(error),
        }
    }

    async fn server_time(&self) -> Result<Option<Timestamp>, StoreError> {
        let AzureAccount { service, url, prefix, .. } = self.account.as_ref();
        let url = format!("{url}?restype=container&comp=list&maxresults=1&prefix={}", encode(prefix));
        service.ask_time(url).await.map_err(|refusal| self.outcome(refusal, None))
    }
}
