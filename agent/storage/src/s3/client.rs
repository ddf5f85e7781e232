//! From a described location to a client: what is checked before anything is sent, which trust and credentials apply,
//! and how long each kind of call may take. Reads the SDK's own credential chain (environment, files, instance
//! metadata) when no credentials are given; of the environment else what [`ENVIRONMENT`] names.

use std::fmt;
use std::sync::Arc;

use aws_config::BehaviorVersion;
use aws_sdk_s3::config::retry::RetryConfig;
use aws_sdk_s3::config::timeout::{TimeoutConfig, TimeoutConfigBuilder};
use aws_sdk_s3::config::{Builder, Region, SharedCredentialsProvider, SharedHttpClient, StalledStreamProtectionConfig};
use aws_sdk_s3::primitives::DateTime;
use aws_sdk_s3::types::{ObjectLockMode as SdkLockMode, ServerSideEncryption as SdkEncryption, StorageClass};
use jiff::Timestamp;

use super::answers::PartLevelChecksums;
use super::call_options::{self, CallOptions, LearnedCallOptions};
use super::errors::StoreDescription;
use super::features::{NoteFeatures, ObservedFeatures};
use super::http::for_sdk;
use crate::address::{check_endpoint, check_prefix, connect_http};
use crate::error::StoreError;
use crate::http::StoreTimeouts;
use crate::key::ObjectKey;
use crate::lock::{ObjectLock, ObjectLockMode, ObjectLockUntil};

/// What custom endpoints are signed for when nobody says otherwise; self-hosted stores ignore it.
const DEFAULT_REGION: &str = "us-east-1";
/// The SDK's own quick retries; outages longer than that are for [`crate::retry`].
const SDK_ATTEMPTS: u32 = 3;

/// Variables of the environment that say how stores are reached. Whoever starts a process that goes on with a store
/// hands them on.
pub const ENVIRONMENT: [&str; 10] = [
    "HTTPS_PROXY",
    "https_proxy",
    "HTTP_PROXY",
    "http_proxy",
    "ALL_PROXY",
    "all_proxy",
    "NO_PROXY",
    "no_proxy",
    call_options::CALCULATION,
    call_options::VALIDATION,
];

/// A bucket and how to reach it. What of it cannot work is refused by [`super::S3Store::connect`].
#[derive(Debug, Clone, Default)]
pub struct S3Config {
    /// Name of the bucket.
    pub bucket: String,
    /// Everything lies below this; empty for the whole bucket.
    pub prefix: String,
    /// Default: `us-east-1` with an endpoint, else whatever the SDK's chain finds.
    pub region: Option<String>,
    /// `https://host[:port]`; AWS itself if absent.
    pub endpoint: Option<String>,
    /// `endpoint/bucket/key` instead of `bucket.endpoint/key`.
    pub force_path_style: bool,
    /// PEM certificates trusted besides the system's.
    pub ca_bundle_pem: Option<Vec<u8>>,
    /// Default: the SDK's chain (instance role, web identity, …).
    pub credentials: Option<S3Credentials>,
    /// Not supported; refused when set.
    pub insecure_skip_tls_verify: bool,
    /// How the store encrypts at rest.
    pub server_side_encryption: ServerSideEncryption,
    /// Storage class of archives, which are what is uploaded in parts: everything else is read again and again.
    pub storage_class: Option<String>,
    /// Object lock on some of what is written.
    pub object_lock: Option<ObjectLock>,
    /// Whether to begin with checksum headers; a store that refuses them is spoken to without.
    pub checksums: S3ChecksumMode,
    /// Limits of single calls.
    pub timeouts: StoreTimeouts,
}

/// The lock of one object, as the SDK has it.
pub(super) struct SdkLock {
    pub(super) mode: SdkLockMode,
    pub(super) until: DateTime,
}

/// Keys of an account.
#[derive(Clone)]
pub struct S3Credentials {
    /// `AWS_ACCESS_KEY_ID`.
    pub access_key_id: String,
    /// `AWS_SECRET_ACCESS_KEY`.
    pub secret_access_key: String,
    /// `AWS_SESSION_TOKEN`.
    pub session_token: Option<String>,
}

impl fmt::Debug for S3Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Credentials(redacted)")
    }
}

/// Encryption at rest by the store.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum ServerSideEncryption {
    /// Whatever the bucket does by default.
    #[default]
    BucketDefault,
    /// The store's own keys.
    Aes256,
    /// A key management service.
    Kms {
        /// Default: the account's key for S3.
        key_id: Option<String>,
    },
}

impl ServerSideEncryption {
    pub(super) fn sdk_kind(&self) -> Option<SdkEncryption> {
        match self {
            Self::BucketDefault => None,
            Self::Aes256 => Some(SdkEncryption::Aes256),
            Self::Kms { key_id: _ } => Some(SdkEncryption::AwsKms),
        }
    }

    pub(super) fn kms_key_id(&self) -> Option<String> {
        match self {
            Self::BucketDefault | Self::Aes256 => None,
            Self::Kms { key_id } => key_id.clone(),
        }
    }
}

/// Whether CRC32 checksums go along with what is written, for the store to verify. What goes without is read back
/// whole.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum S3ChecksumMode {
    /// Send them and have them checked on reads.
    #[default]
    WhenSupported,
    /// Only where the protocol demands one.
    WhenRequired,
}

/// A checked configuration with its connections.
#[derive(Debug)]
pub(super) struct S3Client {
    pub(super) s3: aws_sdk_s3::Client,
    pub(super) bucket: String,
    /// Empty, or ends in `/`.
    prefix: String,
    pub(super) encryption: ServerSideEncryption,
    pub(super) storage_class: Option<StorageClass>,
    object_lock: Option<ObjectLock>,
    pub(super) manners: LearnedCallOptions,
    pub(super) features: Arc<ObservedFeatures>,
    pub(super) told: StoreDescription,
    pub(super) timeouts: StoreTimeouts,
}

impl S3Client {
    pub(super) fn full_name(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    pub(super) fn full_key(&self, key: &ObjectKey) -> String {
        self.full_name(key.as_str())
    }

    /// The lock that an object written now gets.
    pub(super) fn lock_of(&self, key: &ObjectKey) -> Option<SdkLock> {
        let ObjectLockUntil { mode, until } = self.object_lock?.of(key, Timestamp::now())?;
        let mode = match mode {
            ObjectLockMode::Governance => SdkLockMode::Governance,
            ObjectLockMode::Compliance => SdkLockMode::Compliance,
        };
        Some(SdkLock { mode, until: DateTime::from_secs(until.as_second()) })
    }

    /// Whether anything is locked.
    pub(super) fn has_lock(&self) -> bool {
        self.object_lock.is_some()
    }

    pub(super) fn own_name<'a>(&self, full: &'a str) -> Option<&'a str> {
        full.strip_prefix(&self.prefix)
    }

    pub(super) fn own_key(&self, full: &str) -> Option<ObjectKey> {
        ObjectKey::parse(self.own_name(full)?).ok()
    }

    /// Settings of a call without a large body.
    pub(super) fn small_call(&self, manner: CallOptions) -> Builder {
        self.call(manner, TimeoutConfig::builder().operation_attempt_timeout(self.timeouts.small), SDK_ATTEMPTS)
    }

    /// Settings of a call that sends `bytes`.
    pub(super) fn data_call(&self, manner: CallOptions, bytes: u64) -> Builder {
        self.call(manner, TimeoutConfig::builder().read_timeout(self.timeouts.silence(bytes)), SDK_ATTEMPTS)
    }

    /// Settings of the call that makes an object of its parts: some stores copy them all before they answer.
    pub(super) fn completing_call(&self, manner: CallOptions) -> Builder {
        self.call(manner, TimeoutConfig::builder().operation_attempt_timeout(self.timeouts.data * 3), SDK_ATTEMPTS)
    }

    /// Settings of a call that sends `bytes` and must not be repeated behind the caller's back.
    pub(super) fn single_call(&self, manner: CallOptions, bytes: u64) -> Builder {
        self.call(manner, TimeoutConfig::builder().read_timeout(self.timeouts.silence(bytes)), 1)
    }

    fn call(&self, manner: CallOptions, limits: TimeoutConfigBuilder, attempts: u32) -> Builder {
        let limits = limits.connect_timeout(self.timeouts.connect).build();
        let retries = RetryConfig::standard().with_max_attempts(attempts);
        manner.apply(Builder::new().timeout_config(limits).retry_config(retries))
    }
}

/// Checks a configuration and makes its client.
pub(super) async fn connect(config: S3Config) -> Result<S3Client, StoreError> {
    let S3Config {
        bucket,
        prefix,
        region,
        endpoint,
        force_path_style,
        ca_bundle_pem,
        credentials,
        insecure_skip_tls_verify,
        server_side_encryption,
        storage_class,
        object_lock,
        checksums,
        timeouts,
    } = config;
    if insecure_skip_tls_verify {
        let what = "spec.s3.insecureSkipTLSVerify; provide the endpoint's CA in spec.s3.caBundleRef instead".to_owned();
        return Err(StoreError::NotSupported { what });
    }
    check_bucket(&bucket)?;
    let prefix = check_prefix("s3", &prefix)?;
    let is_encrypted_transport = endpoint.as_deref().map_or(Ok(true), |endpoint| check_endpoint("s3", endpoint))?;
    let http = connect_http("s3", ca_bundle_pem.as_deref(), timeouts.connect)?;
    let proxy = endpoint.as_deref().and_then(|endpoint| http.reading_proxy(endpoint));
    let http = for_sdk(http);

    let provider = match credentials {
        Some(credentials) => Some(check_credentials(credentials)?),
        None => None,
    };
    let (provider, region) = match (provider, region, &endpoint) {
        (Some(provider), Some(region), _) => (provider, region),
        (Some(provider), None, Some(_)) => (provider, DEFAULT_REGION.to_owned()),
        (provider, region, _) => search_chain(provider, region, endpoint.is_some(), http.clone()).await?,
    };

    // Under TLS the body's own signature (a SHA-256 of every part) buys nothing that TLS and CRC32 do not give.
    let signs_bodies = !is_encrypted_transport;
    let manners = LearnedCallOptions::begin(force_path_style, signs_bodies, endpoint.as_deref(), checksums);
    let features = Arc::<ObservedFeatures>::default();
    let told = StoreDescription {
        store: format!("s3://{bucket}/{}", prefix.trim_end_matches('/')).trim_end_matches('/').to_owned(),
        bucket: bucket.clone(),
        endpoint: endpoint.clone().unwrap_or_else(|| format!("AWS S3 in {region}")),
        proxy,
        features: Arc::clone(&features),
    };
    let mut builder = Builder::new()
        .behavior_version(BehaviorVersion::latest())
        .http_client(http)
        .credentials_provider(provider)
        .region(Region::new(region))
        .interceptor(PartLevelChecksums)
        .interceptor(NoteFeatures(Arc::clone(&features)))
        .stalled_stream_protection(StalledStreamProtectionConfig::enabled().grace_period(timeouts.stall).build());
    if let Some(endpoint) = endpoint {
        builder = builder.endpoint_url(endpoint);
    }
    Ok(S3Client {
        s3: aws_sdk_s3::Client::from_conf(builder.build()),
        bucket,
        prefix,
        encryption: server_side_encryption,
        storage_class: storage_class.as_deref().map(StorageClass::from),
        object_lock,
        manners,
        features,
        told,
        timeouts,
    })
}

/// What was not given, from the SDK's default chain.
async fn search_chain(
    provider: Option<SharedCredentialsProvider>,
    region: Option<String>,
    has_endpoint: bool,
    http: SharedHttpClient,
) -> Result<(SharedCredentialsProvider, String), StoreError> {
    let mut loader = aws_config::defaults(BehaviorVersion::latest()).http_client(http);
    if let Some(provider) = provider {
        loader = loader.credentials_provider(provider);
    }
    let asked = region.or_else(|| has_endpoint.then(|| DEFAULT_REGION.to_owned()));
    if let Some(region) = asked {
        loader = loader.region(Region::new(region));
    }
    let found = loader.load().await;
    let region = found.region().map(ToString::to_string).ok_or_else(|| StoreError::InvalidConfiguration {
        words: "no region: set spec.s3.region (none is configured on this machine)".to_owned(),
    })?;
    let provider = found.credentials_provider().ok_or_else(|| StoreError::CredentialsMissing {
        words: "set spec.s3.credentialsSecretRef, or give the agent's pod a role".to_owned(),
    })?;
    Ok((provider, region))
}

fn check_credentials(credentials: S3Credentials) -> Result<SharedCredentialsProvider, StoreError> {
    let S3Credentials { access_key_id, secret_access_key, session_token } = credentials;
    let keys = [("AWS_ACCESS_KEY_ID", &access_key_id), ("AWS_SECRET_ACCESS_KEY", &secret_access_key)];
    for (name, value) in keys {
        if value.is_empty() {
            return Err(StoreError::CredentialsMissing {
                words: format!("{name} is empty in the Secret or credentials file"),
            });
        }
    }
    let token = session_token.iter().map(|token| ("AWS_SESSION_TOKEN", token));
    for (name, value) in keys.into_iter().chain(token) {
        // The usual slip: `echo key | base64`. In a header it would fail with worse words.
        if value.chars().any(|c| c.is_whitespace() || c.is_control()) {
            let words =
                format!("{name} in the Secret or credentials file contains white space or a line break: remove it");
            return Err(StoreError::InvalidConfiguration { words });
        }
    }
    let keys = aws_sdk_s3::config::Credentials::new(access_key_id, secret_access_key, session_token, None, "lifeboat");
    Ok(SharedCredentialsProvider::new(keys))
}

fn check_bucket(bucket: &str) -> Result<(), StoreError> {
    // Ceph takes `tenant:bucket`, and old buckets of AWS have up to 255 characters.
    let is_plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_' | ':');
    if (3..=255).contains(&bucket.len()) && bucket.chars().all(is_plain) {
        return Ok(());
    }
    let words =
        format!("spec.s3.bucket: {bucket:?} is not a bucket name (letters, digits, dots and hyphens, no slash)");
    Err(StoreError::InvalidConfiguration { words })
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    fn config() -> S3Config {
        S3Config {
            bucket: "backups".into(),
            endpoint: Some("https://s3.example:9000".into()),
            credentials: Some(S3Credentials {
                access_key_id: "id".into(),
                secret_access_key: "hush".into(),
                session_token: Some("hush-as-well".into()),
            }),
            ..S3Config::default()
        }
    }

    async fn refused(config: S3Config) -> StoreError {
        let error = connect(config).await.unwrap_err();
        assert!(!error.is_worth_retrying(), "{error}");
        error
    }

    #[tokio::test]
    async fn what_cannot_work_is_refused_with_the_field_to_change() {
        for (broken, field) in [
            (S3Config { bucket: "a/b".into(), ..config() }, "spec.s3.bucket"),
            (S3Config { prefix: "a/../b".into(), ..config() }, "spec.s3.prefix"),
            (S3Config { endpoint: Some("s3.example:9000".into()), ..config() }, "spec.s3.endpoint"),
            (S3Config { endpoint: Some("ftp://s3.example".into()), ..config() }, "spec.s3.endpoint"),
            (S3Config { endpoint: Some("https://".into()), ..config() }, "spec.s3.endpoint"),
            (S3Config { ca_bundle_pem: Some(b"nonsense".to_vec()), ..config() }, "spec.s3.caBundleRef"),
            (
                S3Config {
                    ca_bundle_pem: Some(b"-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n".to_vec()),
                    ..config()
                },
                "spec.s3.caBundleRef",
            ),
            (S3Config { insecure_skip_tls_verify: true, ..config() }, "spec.s3.insecureSkipTLSVerify"),
        ] {
            let error = refused(broken).await;
            assert!(error.to_string().contains(field), "{error} does not name {field}");
        }
    }

    #[tokio::test]
    async fn no_secret_is_ever_shown() {
        let shown = format!("{:?} {:?}", config(), connect(config()).await.unwrap());
        assert!(!shown.contains("hush"), "{shown}");
        let with_password = S3Config { endpoint: Some("https://me:hush@s3.example".into()), ..config() };
        assert!(!refused(with_password).await.to_string().contains("hush"));
        let mut with_newline = config();
        with_newline.credentials.as_mut().unwrap().secret_access_key = "hush\n".into();
        let error = refused(with_newline).await.to_string();
        assert!(error.contains("AWS_SECRET_ACCESS_KEY") && !error.contains("hush"), "{error}");
        let mut with_broken_token = config();
        with_broken_token.credentials.as_mut().unwrap().session_token = Some("also\nhush".into());
        let error = refused(with_broken_token).await.to_string();
        assert!(error.contains("AWS_SESSION_TOKEN") && !error.contains("hush"), "{error}");
    }

    #[tokio::test]
    async fn names_are_put_below_the_prefix_and_back() {
        let client = connect(S3Config { prefix: "/clusters/eu/".into(), ..config() }).await.unwrap();
        let key = ObjectKey::parse("uid/owner.json").unwrap();
        assert_eq!(client.full_key(&key), "clusters/eu/uid/owner.json");
        assert_eq!(client.own_key("clusters/eu/uid/owner.json"), Some(key));
        assert_eq!(client.own_key("clusters/us/uid/owner.json"), None);
        assert_eq!(client.told.store, "s3://backups/clusters/eu");
        assert_eq!(connect(config()).await.unwrap().told.store, "s3://backups");
    }
}
