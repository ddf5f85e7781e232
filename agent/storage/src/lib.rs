//! Where archives go: one trait, [`ObjectStore`], and the stores behind it.
//!
//! S3, Azure Blob, Google Cloud Storage and directories for production, memory and a faulty wrapper for tests;
//! [`conformance`] holds all of them to the same behaviour. This crate does I/O to the store only: it never reads
//! Kubernetes objects, the environment (apart from what the clouds' own tools read of it for credentials) or etcd, and
//! no error or description it makes may carry one.
#![warn(missing_docs)]

mod address;
mod azure;
mod body;
mod causes;
mod cloud;
pub mod conformance;
mod directory;
mod error;
mod faulty;
mod gcs;
mod http;
mod key;
mod listing;
mod lock;
mod memory;
mod object;
mod probe;
mod retry;
mod s3;
mod store;
mod upload;

pub use azure::{AzureConfig, AzureEnvironment, AzureKeys, AzureStore};
pub use directory::{DIRECTORY_RESERVE_PERCENT, DirectoryStore};
pub use error::{ErrorClass, StoreError};
pub use faulty::{Fault, FaultyStore, Operation};
pub use gcs::{GcsConfig, GcsKey, GcsStore};
pub use http::StoreTimeouts;
pub use key::{KeyError, ObjectKey};
pub use lock::{ObjectLock, ObjectLockMode};
pub use memory::MemoryStore;
pub use object::{Checksum, ObjectBody, ObjectMeta, ObjectStream};
pub use probe::{CreateOutcome, create_once, probe_conditional_create, probe_racing_creates};
pub use retry::{RetryPolicy, retry, retry_through_outage};
pub use s3::{ENVIRONMENT, S3ChecksumMode, S3Config, S3Credentials, S3Store, ServerSideEncryption};
pub use store::{ListCursor, ListPage, ListRequest, ListedObject, ObjectStore, PutMode, PutReceipt};
pub use upload::{ObjectUpload, Part, PartReceipt, PendingUpload};

// The names of release 0.1.0.
#[doc(hidden)]
pub use self::{
    CreateOutcome as Creation, ObjectUpload as Upload, PutReceipt as Put, S3ChecksumMode as Checksums,
    S3Credentials as Credentials, StoreTimeouts as Timeouts,
};
