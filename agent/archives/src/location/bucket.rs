//! The one place that tells kinds of buckets apart: what a location says of its bucket, what opens it, and the client
//! for it.
//!
//! Reads nothing but what it is given.

use std::sync::Arc;

use k8s_openapi::api::core::v1::Secret;
use lifeboat_crds::location::{
    AzureAccessTier, AzureCloud, AzureLocation, EtcdBackupLocationSpec, GcsLocation, S3Location,
};
use lifeboat_crds::reference::{KeySelector, ObjectName};
use lifeboat_storage::{
    AzureConfig, AzureEnvironment, AzureKeys, AzureStore, GcsConfig, GcsKey, GcsStore, ObjectStore, S3Credentials,
    S3Store, StoreError,
};
use zeroize::Zeroizing;

use super::credentials::entries_of;
use super::key_file::quote_value;
use super::spec_check::check_spec;
use super::{LocationError, credentials_of, lock_of, s3_config};

/// A bucket, as a location describes it.
#[derive(Clone, Copy, Debug)]
pub enum LocationBucket<'a> {
    /// Of an S3 store.
    S3(&'a S3Location),
    /// Of Azure, which calls it a container.
    Azure(&'a AzureLocation),
    /// Of Google.
    Gcs(&'a GcsLocation),
}

/// What opens a bucket.
#[derive(Clone, Debug)]
pub enum BucketKeys {
    /// Of an S3 store.
    S3(S3Credentials),
    Azure(AzureKeys),
    /// Of Google.
    Gcs(GcsKey),
}

impl BucketKeys {
    /// The text of a file of keys, as a host keeps it.
    pub fn to_text(&self) -> Zeroizing<String> {
        Zeroizing::new(match self {
            Self::S3(S3Credentials { access_key_id, secret_access_key, session_token }) => {
                let [access_key_id, secret_access_key] = [access_key_id, secret_access_key].map(|key| quote_value(key));
                let token = session_token.as_ref().map(|token| format!("AWS_SESSION_TOKEN={}\n", quote_value(token)));
                format!(
                    "AWS_ACCESS_KEY_ID={access_key_id}\nAWS_SECRET_ACCESS_KEY={secret_access_key}\n{}",
                    token.unwrap_or_default()
                )
            }
            Self::Azure(keys) => keys.to_lines(),
            Self::Gcs(key) => format!("{}\n", key.as_json()),
        })
    }
}

impl<'a> LocationBucket<'a> {
    /// The bucket that a location describes; none where that is a directory, or not understood.
    pub const fn of(spec: &'a EtcdBackupLocationSpec) -> Option<Self> {
        let EtcdBackupLocationSpec { s3, azure, gcs, directory, access_mode: _, encryption: _ } = spec;
        match (s3, azure, gcs, directory) {
            (Some(s3), None, None, None) => Some(Self::S3(s3)),
            (None, Some(azure), None, None) => Some(Self::Azure(azure)),
            (None, None, Some(gcs), None) => Some(Self::Gcs(gcs)),
            (_, _, _, _) => None,
        }
    }

    /// The field of the spec that describes it.
    pub const fn field(&self) -> &'static str {
        match self {
            Self::S3(_) => "s3",
            Self::Azure(_) => "azure",
            Self::Gcs(_) => "gcs",
        }
    }

    /// The Secret that opens it.
    pub const fn credentials_secret_ref(&self) -> Option<&'a ObjectName> {
        match self {
            Self::S3(s3) => s3.credentials_secret_ref.as_ref(),
            Self::Azure(azure) => azure.credentials_secret_ref.as_ref(),
            Self::Gcs(gcs) => gcs.credentials_secret_ref.as_ref(),
        }
    }

    /// The ConfigMap with the certificates that it is known by.
    pub const fn ca_bundle_ref(&self) -> Option<&'a KeySelector> {
        match self {
            Self::S3(s3) => s3.ca_bundle_ref.as_ref(),
            Self::Azure(azure) => azure.ca_bundle_ref.as_ref(),
            Self::Gcs(gcs) => gcs.ca_bundle_ref.as_ref(),
        }
    }

    /// Variables of a process that gets its keys without a Secret in a way that a host does not know.
    pub const fn pod_identity(&self) -> &'static [&'static str] {
        match self {
            Self::S3(_) => &["AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_CREDENTIALS_FULL_URI"],
            Self::Azure(_) => &["AZURE_FEDERATED_TOKEN_FILE"],
            Self::Gcs(_) => &["GOOGLE_APPLICATION_CREDENTIALS"],
        }
    }

    /// Where the store is, if the location says.
    pub fn endpoint(&self) -> Option<&'a str> {
        match self {
            Self::S3(s3) => s3.endpoint.as_deref(),
            Self::Azure(azure) => azure.endpoint.as_deref(),
            Self::Gcs(gcs) => gcs.endpoint.as_deref(),
        }
    }

    /// What everything lies below.
    pub fn prefix(&self) -> &'a str {
        match self {
            Self::S3(s3) => &s3.prefix,
            Self::Azure(azure) => &azure.prefix,
            Self::Gcs(gcs) => &gcs.prefix,
        }
    }

    /// Which bucket of which store, whatever opens it.
    pub fn place(&self) -> [Option<&'a str>; 5] {
        let (account, name) = match self {
            Self::S3(s3) => (None, &s3.bucket),
            Self::Azure(azure) => (azure.account.as_deref(), &azure.container),
            Self::Gcs(gcs) => (None, &gcs.bucket),
        };
        [Some(self.field()), self.endpoint(), account, Some(name), Some(self.prefix())]
    }

    /// What its own tools read of the environment.
    pub const fn variables(&self) -> &'static str {
        match self {
            Self::S3(_) => "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
            Self::Azure(_) => "AZURE_STORAGE_ACCOUNT and AZURE_STORAGE_KEY",
            Self::Gcs(_) => "GOOGLE_APPLICATION_CREDENTIALS (a file with the JSON of a service account)",
        }
    }

    /// Some names of keys that its Secret may have.
    pub const fn key_names(&self) -> &'static str {
        match self {
            Self::S3(_) => "the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
            Self::Azure(_) => "the keys AZURE_STORAGE_ACCOUNT and AZURE_STORAGE_KEY",
            Self::Gcs(_) => "the JSON of a service account",
        }
    }

    /// The keys of its Secret, from an API server or as people write it.
    pub fn read_secret(&self, name: &str, secret: &Secret) -> Result<BucketKeys, LocationError> {
        let entries = entries_of(secret);
        let entries = entries.iter().map(|(key, value)| (key.as_str(), value.as_str()));
        let named = |error: StoreError| match error {
            StoreError::CredentialsMissing { words } => LocationError::CredentialsMissing(format!(
                "Secret {name:?} (spec.{}.credentialsSecretRef) cannot be used for the store: {words}",
                self.field()
            )),
            error => error.into(),
        };
        match self {
            Self::S3(_) => credentials_of(name, secret).map(BucketKeys::S3),
            Self::Azure(_) => AzureKeys::read(entries).map(BucketKeys::Azure).map_err(named),
            Self::Gcs(_) => GcsKey::read(entries).map(BucketKeys::Gcs).map_err(named),
        }
    }

    /// A client for it. Asks nothing of the store yet.
    pub async fn connect(
        &self,
        keys: Option<BucketKeys>,
        ca: Option<String>,
    ) -> Result<Arc<dyn ObjectStore>, StoreError> {
        check_spec(self)?;
        let ca_bundle_pem = ca.map(String::into_bytes);
        let other = || StoreError::InvalidConfiguration {
            words: "these credentials are for a different type of store".to_owned(),
        };
        Ok(match (self, keys) {
            (Self::S3(s3), None) => Arc::new(S3Store::connect(s3_config(s3, None, ca_bundle_pem)).await?),
            (Self::S3(s3), Some(BucketKeys::S3(keys))) => {
                Arc::new(S3Store::connect(s3_config(s3, Some(keys), ca_bundle_pem)).await?)
            }
            (Self::Azure(azure), None) => {
                Arc::new(AzureStore::connect(azure_config(azure, AzureKeys::default(), ca_bundle_pem))?)
            }
            (Self::Azure(azure), Some(BucketKeys::Azure(keys))) => {
                Arc::new(AzureStore::connect(azure_config(azure, keys, ca_bundle_pem))?)
            }
            (Self::Gcs(gcs), None) => Arc::new(GcsStore::connect(gcs_config(gcs, None, ca_bundle_pem))?),
            (Self::Gcs(gcs), Some(BucketKeys::Gcs(key))) => {
                Arc::new(GcsStore::connect(gcs_config(gcs, Some(key), ca_bundle_pem))?)
            }
            (Self::S3(_) | Self::Azure(_) | Self::Gcs(_), Some(_)) => return Err(other()),
        })
    }
}

fn azure_config(location: &AzureLocation, keys: AzureKeys, ca_bundle_pem: Option<Vec<u8>>) -> AzureConfig {
    let AzureLocation {
        account,
        container,
        prefix,
        cloud,
        endpoint,
        ca_bundle_ref: _,
        credentials_secret_ref: _,
        access_tier,
        object_lock,
    } = location;
    let cloud = cloud.map(|cloud| match cloud {
        AzureCloud::AzurePublicCloud => AzureEnvironment::Public,
        AzureCloud::AzureUSGovernmentCloud => AzureEnvironment::UsGovernment,
        AzureCloud::AzureChinaCloud => AzureEnvironment::China,
    });
    let tier = |tier: &AzureAccessTier| match tier {
        AzureAccessTier::Hot => "Hot",
        AzureAccessTier::Cool => "Cool",
        AzureAccessTier::Cold => "Cold",
    };
    AzureConfig {
        account: account.clone(),
        container: container.clone(),
        prefix: prefix.clone(),
        cloud,
        endpoint: endpoint.clone(),
        ca_bundle_pem,
        keys,
        access_tier: access_tier.as_ref().map(tier).map(str::to_owned),
        object_lock: object_lock.as_ref().map(lock_of),
        ..AzureConfig::default()
    }
}

fn gcs_config(location: &GcsLocation, key: Option<GcsKey>, ca_bundle_pem: Option<Vec<u8>>) -> GcsConfig {
    let GcsLocation { bucket, prefix, endpoint, ca_bundle_ref: _, credentials_secret_ref: _, object_lock } = location;
    GcsConfig {
        bucket: bucket.clone(),
        prefix: prefix.clone(),
        endpoint: endpoint.clone(),
        ca_bundle_pem,
        key,
        object_lock: object_lock.as_ref().map(lock_of),
        ..GcsConfig::default()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::location::tests::secret;

    fn spec(value: serde_json::Value) -> EtcdBackupLocationSpec {
        serde_json::from_value(value).unwrap()
    }

    #[tokio::test]
    async fn each_kind_is_opened_with_the_keys_of_its_secret() {
        let google = r#"{"type": "external_account", "audience": "a", "subject_token_type": "t",
            "token_url": "https://sts.example",
            "credential_source": {"file": "/nowhere"}}"#;
        for (described, keys, place) in [
            (
                json!({"s3": {"bucket": "etcd-backups", "endpoint": "https://s3.example"}}),
                vec![("AWS_ACCESS_KEY_ID", "a"), ("AWS_SECRET_ACCESS_KEY", "b")],
                "s3://etcd-backups",
            ),
            (
                json!({"azure": {"container": "etcd", "prefix": "prod"}}),
                vec![("AZURE_STORAGE_ACCOUNT", "backups"), ("AZURE_STORAGE_KEY", "aHVzaA==")],
                "https://backups.blob.core.windows.net/etcd/prod",
            ),
            (json!({"gcs": {"bucket": "etcd-backups"}}), vec![("key.json", google)], "gs://etcd-backups"),
        ] {
            let spec = spec(described);
            let bucket = LocationBucket::of(&spec).unwrap();
            let keys = bucket.read_secret("offsite", &secret(&keys)).unwrap();
            assert!(!format!("{keys:?}").contains("aHVzaA"));
            assert_eq!(bucket.connect(Some(keys), None).await.unwrap().describe(), place);
            let error = bucket.read_secret("offsite", &secret(&[("password", "hush")])).unwrap_err();
            assert!(error.to_string().contains("offsite") && !error.to_string().contains("hush"), "{error}");
            assert_eq!(error.reason(), lifeboat_crds::Reason::CredentialsMissing);
        }
        assert!(LocationBucket::of(&spec(json!({"directory": {"mount": "nfs"}}))).is_none());
        assert!(LocationBucket::of(&spec(json!({}))).is_none(), "a kind that only later versions know");
    }
}
