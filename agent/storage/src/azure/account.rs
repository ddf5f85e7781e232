//! From a described container to an account that can be asked: where it is, and what opens it, by the names that people
//! have from other tools. Of the environment it reads how a workload identity is given to a pod, as Azure's own tools
//! do. Asks nothing.

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use object_store::azure::{AzureAuthorizer, AzureCredentialProvider, MicrosoftAzureBuilder};
use object_store::client::HttpRequest;

use crate::address::{check_endpoint, check_prefix, connect_http};
use crate::causes::describe_causes;
use crate::cloud::{CloudService, RequestAuthorizer, TokenCheck, TokenHttp, token_failure, token_retries};
use crate::error::StoreError;
use crate::http::StoreTimeouts;
use crate::lock::ObjectLock;

const KIND: &str = "azure";

/// A container and how to reach it. What of it cannot work is refused by [`super::AzureStore::connect`].
#[derive(Debug, Clone, Default)]
pub struct AzureConfig {
    /// The storage account; that of the keys if absent.
    pub account: Option<String>,
    /// Name of the container.
    pub container: String,
    /// Everything lies below this; empty for the whole container.
    pub prefix: String,
    /// Which of Microsoft's clouds; that of the keys if absent, and else the public one.
    pub cloud: Option<AzureEnvironment>,
    /// `https://host[:port][/account]`; the account's own address in its cloud if absent.
    pub endpoint: Option<String>,
    /// PEM certificates trusted besides the system's.
    pub ca_bundle_pem: Option<Vec<u8>>,
    /// What opens the account. Without any it is the workload identity of this process, else the identity of this
    /// machine.
    pub keys: AzureKeys,
    /// `Hot`, `Cool` or `Cold`; that of the account if absent.
    pub access_tier: Option<String>,
    /// An immutability policy on some of what is written.
    pub object_lock: Option<ObjectLock>,
    /// Limits of single calls.
    pub timeouts: StoreTimeouts,
}

/// Clouds of Microsoft, each with its own addresses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AzureEnvironment {
    /// The one that everybody means.
    Public,
    /// Of the government of the United States.
    UsGovernment,
    /// Operated by 21Vianet.
    China,
}

impl AzureEnvironment {
    fn parse(name: &str) -> Option<Self> {
        match plain(name).as_str() {
            "azurepubliccloud" | "azurecloud" => Some(Self::Public),
            "azureusgovernmentcloud" | "azureusgovernment" => Some(Self::UsGovernment),
            "azurechinacloud" => Some(Self::China),
            _ => None,
        }
    }

    const fn suffix(self) -> &'static str {
        match self {
            Self::Public => "core.windows.net",
            Self::UsGovernment => "core.usgovcloudapi.net",
            Self::China => "core.chinacloudapi.cn",
        }
    }

    const fn authority(self) -> &'static str {
        match self {
            Self::Public => "https://login.microsoftonline.com",
            Self::UsGovernment => "https://login.microsoftonline.us",
            Self::China => "https://login.chinacloudapi.cn",
        }
    }
}

/// What opens an account.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct AzureKeys(Vec<(AzureKeyName, String)>);

impl fmt::Debug for AzureKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("AzureKeys(redacted)")
    }
}

/// What a key is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum AzureKeyName {
    Account,
    AccountKey,
    SasToken,
    ConnectionString,
    TenantId,
    ClientId,
    ClientSecret,
    Cloud,
    AuthorityHost,
}

/// Each name first as Azure's own command line has it, then as others do: CloudNativePG, Velero, restic, Longhorn,
/// Percona, Gardener, the CSI driver. Written without case and signs.
const NAMES: [(AzureKeyName, &str, &[&str]); 9] = [
    (
        AzureKeyName::Account,
        "AZURE_STORAGE_ACCOUNT",
        &["azurestorageaccountname", "azureaccountname", "storageaccount", "storageaccountname", "azblobaccountname"],
    ),
    (
        AzureKeyName::AccountKey,
        "AZURE_STORAGE_KEY",
        &[
            "azurestorageaccountkey",
            "azurestorageaccesskey",
            "azurestorageaccountaccesskey",
            "azureaccountkey",
            "storagekey",
            "storageaccountkey",
            "azblobaccountkey",
        ],
    ),
    (
        AzureKeyName::SasToken,
        "AZURE_STORAGE_SAS_TOKEN",
        &["azurestoragesaskey", "azureaccountsas", "storagesastoken", "sastoken"],
    ),
    (AzureKeyName::ConnectionString, "AZURE_STORAGE_CONNECTION_STRING", &["azureconnectionstring", "connectionstring"]),
    (AzureKeyName::TenantId, "AZURE_TENANT_ID", &["tenantid"]),
    (AzureKeyName::ClientId, "AZURE_CLIENT_ID", &["clientid"]),
    (AzureKeyName::ClientSecret, "AZURE_CLIENT_SECRET", &["clientsecret"]),
    (AzureKeyName::Cloud, "AZURE_CLOUD_NAME", &["azureenvironment", "azurecloud"]),
    (AzureKeyName::AuthorityHost, "AZURE_AUTHORITY_HOST", &[]),
];

/// A name without what people write differently.
fn plain(name: &str) -> String {
    name.chars().filter(char::is_ascii_alphanumeric).map(|c| c.to_ascii_lowercase()).collect()
}

/// What an entry is for, and how it is called here.
fn find_name(name: &str) -> Option<(AzureKeyName, &'static str)> {
    let name = plain(name);
    let is_it =
        |(_, own, others): &&(AzureKeyName, &str, &[&str])| plain(own) == name || others.contains(&name.as_str());
    NAMES.iter().find(is_it).map(|(name, own, _)| (*name, *own))
}

impl AzureKeys {
    /// Takes those that are known of a Secret's or a file's entries. One of many lines, as Velero's Secret has it, is
    /// read as such a file.
    ///
    /// # Errors
    /// Nothing of it opens an account, or a value has a blank in it; in words without any value.
    pub fn read<'a>(entries: impl IntoIterator<Item = (&'a str, &'a str)>) -> Result<Self, StoreError> {
        let mut keys = Self::default();
        for (name, value) in entries {
            if let Some(known) = find_name(name) {
                keys.take(known, value)?;
                continue;
            }
            for (name, value) in value.lines().filter_map(parse_line) {
                if let Some(known) = find_name(name) {
                    keys.take(known, value)?;
                }
            }
        }
        let opens = [
            AzureKeyName::AccountKey,
            AzureKeyName::SasToken,
            AzureKeyName::ConnectionString,
            AzureKeyName::ClientSecret,
            AzureKeyName::ClientId,
        ];
        if opens.iter().any(|name| keys.get(*name).is_some()) {
            return Ok(keys);
        }
        Err(StoreError::CredentialsMissing {
            words: "the Secret or credentials file has none of AZURE_STORAGE_KEY, AZURE_STORAGE_SAS_TOKEN, \
                 AZURE_STORAGE_CONNECTION_STRING, AZURE_CLIENT_SECRET (with AZURE_TENANT_ID and AZURE_CLIENT_ID), \
                 and AZURE_CLIENT_ID"
                .to_owned(),
        })
    }

    /// The same of a file of lines NAME=VALUE.
    ///
    /// # Errors
    /// As [`Self::read`].
    pub fn parse(text: &str) -> Result<Self, StoreError> {
        Self::read(text.lines().filter_map(parse_line))
    }

    /// Lines that [`Self::parse`] reads.
    #[must_use]
    pub fn to_lines(&self) -> String {
        let line = |(name, value): &(AzureKeyName, String)| {
            let (_, own, _) = NAMES.iter().find(|(known, ..)| known == name)?;
            Some(format!("{own}={value}\n"))
        };
        self.0.iter().filter_map(line).collect()
    }

    /// Whether they open nothing, so that an identity of process or machine is asked for.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn take(&mut self, (name, own): (AzureKeyName, &str), value: &str) -> Result<(), StoreError> {
        // As `echo key | base64` leaves it.
        let value = value.trim();
        if value.chars().any(|c| c.is_whitespace() || c.is_control()) {
            let words =
                format!("{own} in the Secret or credentials file contains white space or a line break: remove it");
            return Err(StoreError::InvalidConfiguration { words });
        }
        if !value.is_empty() && self.get(name).is_none() {
            self.0.push((name, value.to_owned()));
        }
        Ok(())
    }

    fn get(&self, name: AzureKeyName) -> Option<&str> {
        self.0.iter().find(|(known, _)| *known == name).map(|(_, value)| value.as_str())
    }
}

/// A line of a file of keys; `export`, quotes and comments as people write them.
fn parse_line(line: &str) -> Option<(&str, &str)> {
    let line = line.trim().trim_start_matches("export ");
    let (name, value) = line.split_once('=').filter(|_| !line.starts_with('#'))?;
    Some((name.trim(), value.trim().trim_matches(['"', '\''])))
}

/// `AccountName=…;AccountKey=…`: what of it counts here.
fn of_connection_string<'a>(keys: &'a AzureKeys, field: &str) -> Option<&'a str> {
    let fields = keys.get(AzureKeyName::ConnectionString)?.split(';').filter_map(|part| part.split_once('='));
    fields.filter(|(_, value)| !value.is_empty()).find(|(name, _)| name.eq_ignore_ascii_case(field)).map(|(_, v)| v)
}

/// An account with its container, ready to be asked.
#[derive(Debug)]
pub(super) struct AzureAccount {
    pub(super) service: Arc<CloudService>,
    /// `https://account.blob.core.windows.net/container`.
    pub(super) url: String,
    pub(super) container: String,
    /// Empty, or ends in `/`.
    pub(super) prefix: String,
    pub(super) access_tier: Option<String>,
    pub(super) object_lock: Option<ObjectLock>,
}

fn wrong(words: String) -> StoreError {
    StoreError::InvalidConfiguration { words }
}

/// Checks a configuration and finds out what opens the account.
pub(super) fn connect(config: AzureConfig) -> Result<AzureAccount, StoreError> {
    let AzureConfig {
        account,
        container,
        prefix,
        cloud,
        endpoint,
        ca_bundle_pem,
        keys,
        access_tier,
        object_lock,
        timeouts,
    } = config;
    check_container(&container)?;
    let prefix = check_prefix(KIND, &prefix)?;
    let cloud = match (cloud, keys.get(AzureKeyName::Cloud)) {
        (Some(cloud), _) => cloud,
        (None, Some(name)) => AzureEnvironment::parse(name)
            .ok_or_else(|| wrong(format!("AZURE_CLOUD_NAME {name:?} is not a known cloud: set spec.azure.cloud")))?,
        (None, None) => AzureEnvironment::Public,
    };
    let endpoint = endpoint.or_else(|| of_connection_string(&keys, "BlobEndpoint").map(str::to_owned));
    let account = account
        .or_else(|| of_connection_string(&keys, "AccountName").map(str::to_owned))
        .or_else(|| keys.get(AzureKeyName::Account).map(str::to_owned))
        .or_else(|| account_of(endpoint.as_deref()?))
        .ok_or_else(|| wrong("no storage account: set spec.azure.account".to_owned()))?;
    let is_account = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    if !(3..=24).contains(&account.len()) || !account.chars().all(is_account) {
        let words = format!(
            "spec.azure.account: {account:?} is not a storage account name (3 to 24 lower-case letters and digits)"
        );
        return Err(wrong(words));
    }
    let endpoint = endpoint.unwrap_or_else(|| {
        let suffix = of_connection_string(&keys, "EndpointSuffix").unwrap_or(cloud.suffix());
        format!("https://{account}.blob.{suffix}")
    });
    let endpoint = endpoint.trim_end_matches('/').to_owned();
    let is_encrypted = check_endpoint(KIND, &endpoint)?;
    let http = connect_http(KIND, ca_bundle_pem.as_deref(), timeouts.connect)?;
    let url = format!("{endpoint}/{container}");
    let store = format!("{url}/{prefix}").trim_end_matches('/').to_owned();
    let token_http = TokenHttp { http: http.clone(), patience: timeouts.small };
    let environment = |name: &str| std::env::var(name).ok();
    let provider = open(&keys, (&account, &container, cloud), token_http, environment)?;
    if !is_encrypted && provider.is_by_token {
        let words = "spec.azure.endpoint is http://, which would send tokens unencrypted: use https://, or an \
             account key in spec.azure.credentialsSecretRef";
        return Err(wrong(words.to_owned()));
    }
    let (provider, has_keys) = (provider.credentials, !keys.is_empty());
    let identity = Box::new(AzureIdentity { provider, account, store: store.clone(), has_keys });
    let service = Arc::new(CloudService { kind: KIND, store, endpoint, http, timeouts, identity });
    Ok(AzureAccount { service, url, container, prefix, access_tier, object_lock })
}

fn check_container(container: &str) -> Result<(), StoreError> {
    let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    if (3..=63).contains(&container.len()) && container.chars().all(is_plain) {
        return Ok(());
    }
    let words = format!(
        "spec.azure.container: {container:?} is not a container name (3 to 63 lower-case letters, digits and \
         hyphens, no slash)"
    );
    Err(wrong(words))
}

/// The account in `https://account.blob.…`, or as emulators have it in `http://127.0.0.1:10000/account`.
fn account_of(endpoint: &str) -> Option<String> {
    let uri: http::Uri = endpoint.parse().ok()?;
    let first = uri.host()?.split_once(".blob.").map(|(account, _)| account);
    first.or_else(|| uri.path().split('/').find(|part| !part.is_empty())).map(str::to_owned)
}

/// Where credentials come from.
struct AzureCredentialSource {
    credentials: AzureCredentialProvider,
    /// Whether what is sent would open the account for whoever reads it.
    is_by_token: bool,
}

fn open(
    keys: &AzureKeys,
    (account, container, cloud): (&str, &str, AzureEnvironment),
    http: TokenHttp,
    environment: impl Fn(&str) -> Option<String>,
) -> Result<AzureCredentialSource, StoreError> {
    let variable = |name: &str| environment(name).filter(|value| !value.is_empty());
    let authority =
        keys.get(AzureKeyName::AuthorityHost).map(str::to_owned).or_else(|| variable("AZURE_AUTHORITY_HOST"));
    let authority = authority.unwrap_or_else(|| cloud.authority().to_owned());
    let builder = MicrosoftAzureBuilder::new()
        .with_account(account)
        .with_container_name(container)
        .with_authority_host(authority.trim_end_matches('/'))
        .with_retry(token_retries())
        .with_http_connector(http);
    let account_key = of_connection_string(keys, "AccountKey").or_else(|| keys.get(AzureKeyName::AccountKey));
    let sas_token = of_connection_string(keys, "SharedAccessSignature").or_else(|| keys.get(AzureKeyName::SasToken));
    let (tenant, client) = (keys.get(AzureKeyName::TenantId), keys.get(AzureKeyName::ClientId));
    let (builder, is_by_token) = if let Some(key) = account_key {
        (builder.with_access_key(key).with_credential_type("access_key"), false)
    } else if let Some(secret) = keys.get(AzureKeyName::ClientSecret) {
        let (Some(tenant), Some(client)) = (tenant, client) else {
            let words = "AZURE_CLIENT_SECRET also requires AZURE_TENANT_ID and AZURE_CLIENT_ID".to_owned();
            return Err(StoreError::CredentialsMissing { words });
        };
        let builder = builder.with_client_secret_authorization(client, secret, tenant);
        (builder.with_credential_type("client_secret"), true)
    } else if let Some(token) = sas_token {
        // A whole URL is what the portal gives beside the token.
        let token = token.rsplit_once('?').map_or(token, |(_, token)| token);
        let builder = builder.with_config(object_store::azure::AzureConfigKey::SasKey, token);
        (builder.with_credential_type("sas_token"), true)
    } else if let (Some(client), Some(tenant), Some(file)) = (
        client.map(str::to_owned).or_else(|| variable("AZURE_CLIENT_ID")),
        tenant.map(str::to_owned).or_else(|| variable("AZURE_TENANT_ID")),
        variable("AZURE_FEDERATED_TOKEN_FILE"),
    ) {
        let builder = builder.with_client_id(client).with_tenant_id(tenant).with_federated_token_file(file);
        (builder.with_credential_type("workload_identity"), true)
    } else {
        let mut builder = builder.with_credential_type("managed_identity");
        if let Some(client) = client.map(str::to_owned).or_else(|| variable("AZURE_CLIENT_ID")) {
            builder = builder.with_client_id(client);
        }
        if let Some(endpoint) = variable("IDENTITY_ENDPOINT") {
            builder = builder.with_msi_endpoint(endpoint);
        }
        (builder, true)
    };
    let built = builder.build().map_err(|error| {
        wrong(format!("the keys in the Secret or credentials file cannot be used: {}", describe_causes(&error)))
    })?;
    Ok(AzureCredentialSource { credentials: built.credentials().clone(), is_by_token })
}

/// Who asks.
struct AzureIdentity {
    provider: AzureCredentialProvider,
    account: String,
    store: String,
    has_keys: bool,
}

/// The provider would print its key.
impl fmt::Debug for AzureIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Identity(redacted)")
    }
}

#[async_trait]
impl RequestAuthorizer for AzureIdentity {
    async fn authorize(&self, request: &mut HttpRequest) -> Result<(), StoreError> {
        let check = if self.has_keys {
            TokenCheck::Keys("the keys in the Secret or credentials file")
        } else {
            TokenCheck::NoKeys("spec.azure.credentialsSecretRef, or that this machine or pod has an identity")
        };
        let credential = self.provider.get_credential().await;
        let credential = credential.map_err(|error| token_failure(&self.store, &error, check))?;
        AzureAuthorizer::new(&credential, &self.account)
            .try_authorize(request)
            .map_err(|error| wrong(format!("{}: a request cannot be signed: {}", self.store, describe_causes(&error))))
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::cloud::tests::{give_tokens, token_http};

    /// base64 of "hush".
    const KEY: &str = "aHVzaA==";

    fn config(keys: AzureKeys) -> AzureConfig {
        AzureConfig { container: "backups".into(), keys, ..AzureConfig::default() }
    }

    #[test]
    fn keys_are_known_by_the_names_of_other_tools() {
        let velero = format!("AZURE_STORAGE_ACCOUNT_ACCESS_KEY={KEY}\nAZURE_CLOUD_NAME=AzurePublicCloud\n");
        let string = format!(
            "DefaultEndpointsProtocol=https;AccountName=backups;AccountKey={KEY};EndpointSuffix=core.windows.net"
        );
        for entries in [
            vec![("AZURE_STORAGE_ACCOUNT", "backups"), ("AZURE_STORAGE_KEY", KEY)],
            vec![("storageAccount", "backups\n"), ("storageKey", KEY)],
            vec![("AZBLOB_ACCOUNT_NAME", "backups"), ("AZBLOB_ACCOUNT_KEY", KEY)],
            vec![("azurestorageaccountname", "backups"), ("azurestorageaccountkey", KEY)],
            vec![("AZURE_ACCOUNT_NAME", "backups"), ("AZURE_ACCOUNT_SAS", "?sv=2022-11-02&sig=hu%2Fsh%3D")],
            vec![("AZURE_STORAGE_CONNECTION_STRING", string.as_str())],
            vec![("storageAccount", "backups"), ("cloud", velero.as_str())],
        ] {
            let keys = AzureKeys::read(entries.clone()).unwrap();
            let again = AzureKeys::parse(&keys.to_lines()).unwrap();
            assert_eq!(keys, again, "they go through a file");
            let account = connect(config(again)).unwrap();
            assert_eq!(account.url, "https://backups.blob.core.windows.net/backups", "{entries:?}");
        }
        assert!(matches!(AzureKeys::read([("AWS_ACCESS_KEY_ID", "x")]), Err(StoreError::CredentialsMissing { .. })));
    }

    #[test]
    fn what_cannot_work_is_refused_with_the_field_to_change_and_without_a_secret() {
        let keys = AzureKeys::parse(&format!("AZURE_STORAGE_ACCOUNT=backups\nAZURE_STORAGE_KEY={KEY}")).unwrap();
        let good = config(keys);
        let no_account = AzureKeys::parse(&format!("AZURE_STORAGE_KEY={KEY}")).unwrap();
        let no_key = AzureKeys::parse("AZURE_STORAGE_KEY=hush!").unwrap();
        for (broken, field) in [
            (AzureConfig { container: "a/b".into(), ..good.clone() }, "spec.azure.container"),
            (AzureConfig { prefix: "a/../b".into(), ..good.clone() }, "spec.azure.prefix"),
            (AzureConfig { endpoint: Some("blob.example".into()), ..good.clone() }, "spec.azure.endpoint"),
            (
                AzureConfig {
                    endpoint: Some("https://backups.blob.core.windows.net/etcd?sp=rwdl&sig=hush%3D".into()),
                    ..good.clone()
                },
                "AZURE_STORAGE_SAS_TOKEN",
            ),
            (AzureConfig { account: Some("my-account".into()), ..good.clone() }, "spec.azure.account"),
            (AzureConfig { ca_bundle_pem: Some(b"nonsense".to_vec()), ..good.clone() }, "spec.azure.caBundleRef"),
            (AzureConfig { keys: no_account, ..good.clone() }, "spec.azure.account"),
            (AzureConfig { keys: no_key, account: Some("backups".into()), ..good.clone() }, "keys"),
            (
                AzureConfig {
                    keys: AzureKeys::default(),
                    endpoint: Some("http://127.0.0.1:1/me1".into()),
                    ..good.clone()
                },
                "https://",
            ),
        ] {
            let error = connect(broken).unwrap_err();
            assert!(error.to_string().contains(field) && !error.is_worth_retrying(), "{error} does not name {field}");
            assert!(!error.to_string().contains("hush"), "{error}");
        }
        let shown = format!("{good:?} {:?}", connect(good.clone()).unwrap());
        assert!(!shown.contains("hush") && !shown.contains(KEY) && !shown.contains("104, 117"), "{shown}");
        let error = AzureKeys::read([("AZURE_STORAGE_KEY", "hu sh")]).unwrap_err().to_string();
        assert!(error.contains("AZURE_STORAGE_KEY") && !error.contains("hu sh"), "{error}");
    }

    /// What each identity asks for its token, and how.
    #[tokio::test]
    async fn tokens_come_from_the_service_of_each_identity() {
        const TOKEN: &str = r#"{"access_token": "TOKEN", "expires_in": 3600, "expires_on": "4102444800"}"#;
        let (url, asked) = give_tokens(&[("/tenant/oauth2/v2.0/token", TOKEN), ("/identity", TOKEN)]).await;
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), "of-the-pod").unwrap();
        let (file, identity) = (file.path().to_str().unwrap().to_owned(), format!("{url}/identity"));
        let principal = "AZURE_TENANT_ID=tenant\nAZURE_CLIENT_ID=me\nAZURE_CLIENT_SECRET=hush";
        let pod =
            [("AZURE_TENANT_ID", "tenant"), ("AZURE_CLIENT_ID", "me"), ("AZURE_FEDERATED_TOKEN_FILE", file.as_str())];
        for (keys, environment, sign) in [
            (AzureKeys::parse(principal).unwrap(), vec![], "client_secret=hush"),
            (AzureKeys::default(), pod.to_vec(), "client_assertion=of-the-pod"),
            (
                AzureKeys::default(),
                vec![("IDENTITY_ENDPOINT", identity.as_str())],
                "resource=https%3A%2F%2Fstorage.azure.com",
            ),
            (
                AzureKeys::parse("AZURE_CLIENT_ID=me").unwrap(),
                vec![("IDENTITY_ENDPOINT", identity.as_str())],
                "client_id=me",
            ),
        ] {
            let variable = |name: &str| {
                let known = environment.iter().find(|(known, _)| *known == name).map(|(_, value)| (*value).to_owned());
                known.or_else(|| (name == "AZURE_AUTHORITY_HOST").then(|| format!("{url}/")))
            };
            let opened = open(&keys, ("backups", "etcd", AzureEnvironment::Public), token_http(), variable).unwrap();
            assert!(opened.is_by_token);
            let credential = opened.credentials.get_credential().await.unwrap();
            assert_eq!(*credential, object_store::azure::AzureCredential::BearerToken("TOKEN".to_owned()));
            let request = asked.lock().unwrap().pop().unwrap();
            assert!(request.contains(sign), "{request}");
        }
        let keys = AzureKeys::parse(&principal.replace("=tenant", "=other")).unwrap();
        let authority = |name: &str| (name == "AZURE_AUTHORITY_HOST").then(|| url.clone());
        let opened = open(&keys, ("backups", "etcd", AzureEnvironment::Public), token_http(), authority).unwrap();
        let identity =
            |provider, has_keys| AzureIdentity { provider, account: "backups".into(), store: "s".into(), has_keys };
        let mut request = HttpRequest::new(object_store::client::HttpRequestBody::empty());
        let error = identity(opened.credentials, true).authorize(&mut request).await.unwrap_err();
        assert!(matches!(error, StoreError::AccessDenied { .. }) && !error.to_string().contains("hush"), "{error}");
        // Where the machine has no identity nobody listens.
        let nobody = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap().local_addr().unwrap();
        let machine = |name: &str| (name == "IDENTITY_ENDPOINT").then(|| format!("http://{nobody}/identity"));
        let opened =
            open(&AzureKeys::default(), ("backups", "etcd", AzureEnvironment::Public), token_http(), machine).unwrap();
        let error = identity(opened.credentials, false).authorize(&mut request).await.unwrap_err();
        assert!(error.is_worth_retrying() && error.to_string().contains("spec.azure.credentialsSecretRef"), "{error}");
    }

    #[test]
    fn clouds_and_emulators_have_their_own_addresses() {
        let keys = AzureKeys::parse(&format!("AZURE_STORAGE_KEY={KEY}\nAZURE_CLOUD_NAME=AzureChinaCloud")).unwrap();
        let named = AzureConfig { account: Some("backups".into()), ..config(keys) };
        let url = |config: AzureConfig| connect(config).unwrap().url;
        assert_eq!(url(named.clone()), "https://backups.blob.core.chinacloudapi.cn/backups");
        let government = AzureConfig { cloud: Some(AzureEnvironment::UsGovernment), ..named.clone() };
        assert_eq!(url(government), "https://backups.blob.core.usgovcloudapi.net/backups");
        let emulator = "http://127.0.0.1:10000/devstoreaccount1";
        let emulated = AzureConfig { account: None, endpoint: Some(emulator.into()), ..named };
        assert_eq!(url(emulated), format!("{emulator}/backups"));
    }
}
