//! What opens a bucket of Google's: the JSON of a service account, or of a federation with whoever knows this process,
//! or the machine's own service account. `object_store` knows the first and the last. Reads the files that the JSON or
//! Google's own variable names; asks the services that give tokens.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::error::Error;
use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use async_trait::async_trait;
use aws_smithy_types::body::SdkBody;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{HeaderValue, Method, Request};
use http_body_util::{BodyExt as _, Limited};
use object_store::client::HttpRequest;
use object_store::gcp::{GcpCredentialProvider, GoogleCloudStorageBuilder};
use serde::Deserialize;
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

use crate::causes::{describe_causes, shorten};
use crate::cloud::{RequestAuthorizer, TokenCheck, TokenHttp, encode, token_failure, token_retries};
use crate::error::StoreError;

/// A token is renewed when it is good for less than this.
const RENEWED_BEFORE: Duration = Duration::from_secs(300);
const SCOPE: &str = "https://www.googleapis.com/auth/cloud-platform";
const LARGEST_TOKEN: usize = 1 << 20;
const CHECK: &str = "the JSON in the Secret or credentials file";
const CHECK_MACHINE: &str =
    "spec.gcs.credentialsSecretRef, or that this machine has a service account with the scope cloud-platform";

/// The JSON that Google gives out for a service account or for workload identity federation.
#[derive(Clone, PartialEq, Eq)]
pub struct GcsKey(String);

impl fmt::Debug for GcsKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("GcsKey(redacted)")
    }
}

/// What of the JSON is looked at whatever its type.
#[derive(Deserialize)]
struct CredentialDocument {
    #[serde(rename = "type")]
    type_: String,
    #[serde(default)]
    universe_domain: Option<String>,
}

impl GcsKey {
    /// Finds it among the entries of a Secret, whatever its key is called.
    ///
    /// # Errors
    /// There is none, or there are several; in words without any value.
    pub fn read<'a>(entries: impl IntoIterator<Item = (&'a str, &'a str)>) -> Result<Self, StoreError> {
        let mut found = entries.into_iter().filter_map(|(_, value)| Self::parse(value).ok());
        match (found.next(), found.next()) {
            (Some(key), None) => Ok(key),
            (Some(_), Some(_)) => Err(StoreError::InvalidConfiguration {
                words: "the Secret contains JSON credentials for several Google accounts: keep only one".to_owned(),
            }),
            (None, _) => Err(missing("the Secret")),
        }
    }

    /// Takes the text of the file.
    ///
    /// # Errors
    /// It is none.
    pub fn parse(text: &str) -> Result<Self, StoreError> {
        let text = as_given_out(text.trim().trim_start_matches('\u{feff}'));
        let document: CredentialDocument = serde_json::from_str(&text).map_err(|_| missing("the credentials file"))?;
        match document.type_.as_str() {
            "service_account" | "external_account" => Ok(Self(text.into_owned())),
            other => Err(StoreError::NotSupported {
                what: format!("Google credentials of the type {:?}: use a service account", shorten(other)),
            }),
        }
    }

    /// The JSON.
    #[must_use]
    pub fn as_json(&self) -> &str {
        &self.0
    }

    /// Whether it opens nothing by itself, but by a token that somebody else gives to this process.
    #[must_use]
    pub fn is_federated(&self) -> bool {
        serde_json::from_str::<CredentialDocument>(&self.0).is_ok_and(|document| document.type_ == "external_account")
    }

    /// Where its cloud answers, where that is not the public one.
    pub(super) fn universe(&self) -> Option<String> {
        serde_json::from_str::<CredentialDocument>(&self.0).ok()?.universe_domain.filter(|domain| !domain.is_empty())
    }
}

/// The JSON as Google gives it out, from what pasting makes of it: base64 once more, as Terraform's `private_key` is;
/// real line breaks in its key, which JSON does not allow; `\\n` in their place. Any other text as it is.
fn as_given_out(text: &str) -> Cow<'_, str> {
    let bare: String = text.split_whitespace().collect();
    let decoded = BASE64.decode(bare).ok().and_then(|bytes| String::from_utf8(bytes).ok());
    let text = decoded.map_or(Cow::Borrowed(text), Cow::Owned);
    // Every other piece between quotes is a value.
    let escape = |(at, piece): (usize, &str)| match at % 2 {
        1 => piece.replace('\r', "").replace('\n', "\\n"),
        _ => piece.to_owned(),
    };
    let parsed = serde_json::from_str::<serde_json::Value>(&text);
    let is_whole = parsed.is_ok();
    let mended = || text.split('"').enumerate().map(escape).collect::<Vec<_>>().join("\"");
    let Ok(mut document) = parsed.or_else(|_| serde_json::from_str(&mended())) else { return text };
    if let Some(key) = document.get_mut("private_key")
        && let Some(pem) = key.as_str()
    {
        let lines = pem.replace("\\n", "\n");
        let lines = lines.lines().map(str::trim).filter(|line| !line.is_empty());
        let plain: String = lines.flat_map(|line| [line, "\n"]).collect();
        if is_whole && plain.trim_end() == pem.trim_end() {
            return text;
        }
        *key = plain.into();
    }
    Cow::Owned(document.to_string())
}

fn missing(place: &str) -> StoreError {
    StoreError::CredentialsMissing {
        words: format!("{place} contains no JSON key for a Google service account (\"type\": \"service_account\")"),
    }
}

fn wrong(words: String) -> StoreError {
    StoreError::InvalidConfiguration { words }
}

/// Who asks.
pub(super) struct GcsIdentity {
    pub(super) store: String,
    pub(super) tokens: TokenSource,
}

/// Where tokens come from.
pub(super) enum TokenSource {
    /// Nothing is proven: emulators want nothing, and by http:// everybody on the way could read a token.
    None,
    Google(GcpCredentialProvider),
    /// No key was given: the machine's own service account.
    Machine(GcpCredentialProvider),
    Federation(Box<WorkloadFederation>),
}

/// A provider would print its token.
impl fmt::Debug for GcsIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Identity(redacted)")
    }
}

#[async_trait]
impl RequestAuthorizer for GcsIdentity {
    async fn authorize(&self, request: &mut HttpRequest) -> Result<(), StoreError> {
        let token = match &self.tokens {
            TokenSource::None => return Ok(()),
            TokenSource::Google(provider) => {
                let credential = provider.get_credential().await;
                credential.map_err(|error| token_failure(&self.store, &error, TokenCheck::Keys(CHECK)))?.bearer.clone()
            }
            TokenSource::Machine(provider) => {
                let credential = provider.get_credential().await;
                let check = TokenCheck::NoKeys(CHECK_MACHINE);
                credential.map_err(|error| token_failure(&self.store, &error, check))?.bearer.clone()
            }
            TokenSource::Federation(federation) => {
                let token = federation.token().await;
                token.map_err(|error| token_failure(&self.store, error.as_ref(), TokenCheck::Keys(CHECK)))?
            }
        };
        request.headers_mut().insert(AUTHORIZATION, bearer(&token).map_err(|error| wrong(error.to_string()))?);
        Ok(())
    }
}

fn bearer(token: &str) -> Result<HeaderValue, http::header::InvalidHeaderValue> {
    let mut value = HeaderValue::from_str(&format!("Bearer {token}"))?;
    value.set_sensitive(true);
    Ok(value)
}

/// Refuses pipes, devices and large files (docs/reference/input-files.md).
fn read_credentials_file(path: &Path) -> io::Result<String> {
    let metadata = std::fs::metadata(path)?;
    if !metadata.is_file() || metadata.len() > 1 << 20 {
        return Err(io::Error::other("it is not a regular file of at most 1 MiB"));
    }
    std::fs::read_to_string(path)
}

/// Finds out where tokens come from. Asks nobody yet.
pub(super) fn open(key: Option<GcsKey>, bucket: &str, http: TokenHttp) -> Result<TokenSource, StoreError> {
    let key = match (key, std::env::var_os("GOOGLE_APPLICATION_CREDENTIALS").filter(|path| !path.is_empty())) {
        (Some(key), _) => Some(key),
        (None, Some(path)) => {
            let text = read_credentials_file(Path::new(&path)).map_err(|error| {
                let path = PathBuf::from(&path);
                let words = format!("{} (GOOGLE_APPLICATION_CREDENTIALS) cannot be read: {error}", path.display());
                StoreError::CredentialsMissing { words }
            })?;
            Some(GcsKey::parse(&text)?)
        }
        (None, None) => None,
    };
    if let Some(key) = key.as_ref().filter(|key| key.is_federated()) {
        return Ok(TokenSource::Federation(Box::new(WorkloadFederation::new(key, http)?)));
    }
    let mut builder =
        GoogleCloudStorageBuilder::new().with_bucket_name(bucket).with_retry(token_retries()).with_http_connector(http);
    let has_key = key.is_some();
    if let Some(key) = key {
        builder = builder.with_service_account_key(key.0);
    }
    let built = builder.build().map_err(|error| {
        wrong(format!("the JSON key of the Google service account cannot be used: {}", describe_causes(&error)))
    })?;
    let provider = built.credentials().clone();
    Ok(if has_key { TokenSource::Google(provider) } else { TokenSource::Machine(provider) })
}

/// Workload identity federation: a token that somebody else gave to this process is exchanged for one of Google's.
pub(super) struct WorkloadFederation {
    account: ExternalAccount,
    http: TokenHttp,
    current: Mutex<Option<(String, Instant)>>,
}

#[derive(Deserialize)]
struct ExternalAccount {
    audience: String,
    subject_token_type: String,
    token_url: String,
    credential_source: SubjectTokenSource,
    #[serde(default)]
    service_account_impersonation_url: Option<String>,
}

/// Where the other's token is.
#[derive(Deserialize)]
struct SubjectTokenSource {
    #[serde(default)]
    file: Option<PathBuf>,
    #[serde(default)]
    url: Option<String>,
    #[serde(default)]
    headers: BTreeMap<String, String>,
    #[serde(default)]
    format: SubjectTokenFormat,
}

#[derive(Default, Deserialize)]
struct SubjectTokenFormat {
    /// The field of a JSON document that has the token; the whole text without it.
    #[serde(default)]
    subject_token_field_name: Option<String>,
}

#[derive(Deserialize)]
struct ExchangedToken {
    access_token: String,
    #[serde(default)]
    expires_in: Option<u64>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ImpersonatedToken {
    access_token: String,
}

type TokenError = Box<dyn Error + Send + Sync>;

impl WorkloadFederation {
    fn new(key: &GcsKey, http: TokenHttp) -> Result<Self, StoreError> {
        let account: ExternalAccount = serde_json::from_str(key.as_json()).map_err(|error| {
            wrong(format!("the JSON configuration for workload identity federation cannot be used: {error}"))
        })?;
        if account.credential_source.file.is_none() && account.credential_source.url.is_none() {
            let what = "workload identity federation with a credential_source other than a file or a URL".to_owned();
            return Err(StoreError::NotSupported { what });
        }
        Ok(Self { account, http, current: Mutex::new(None) })
    }

    async fn token(&self) -> Result<String, TokenError> {
        let mut current = self.current.lock().await;
        if let Some((token, until)) = current.as_ref()
            && until.saturating_duration_since(Instant::now()) > RENEWED_BEFORE
        {
            return Ok(token.clone());
        }
        let (token, lifetime) = self.exchange().await?;
        *current = Some((token.clone(), Instant::now() + lifetime));
        Ok(token)
    }

    async fn exchange(&self) -> Result<(String, Duration), TokenError> {
        let ExternalAccount { audience, subject_token_type, token_url, .. } = &self.account;
        let subject = self.subject_token().await?;
        let form: Vec<String> = [
            ("grant_type", "urn:ietf:params:oauth:grant-type:token-exchange"),
            ("requested_token_type", "urn:ietf:params:oauth:token-type:access_token"),
            ("audience", audience),
            ("scope", SCOPE),
            ("subject_token_type", subject_token_type),
            ("subject_token", subject.trim()),
        ]
        .iter()
        .map(|(name, value)| format!("{name}={}", encode(value)))
        .collect();
        let request = Request::builder().method(Method::POST).uri(token_url);
        let request = request.header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        let exchanged: ExchangedToken = serde_json::from_slice(&self.ask(request.body(form.join("&"))?).await?)?;
        let Some(url) = &self.account.service_account_impersonation_url else {
            let lifetime = Duration::from_secs(exchanged.expires_in.unwrap_or(3600));
            return Ok((exchanged.access_token, lifetime));
        };
        let request = Request::builder().method(Method::POST).uri(url).header(CONTENT_TYPE, "application/json");
        let request = request.header(AUTHORIZATION, bearer(&exchanged.access_token)?);
        let wanted = serde_json::json!({"scope": [SCOPE], "lifetime": "3600s"});
        let given: ImpersonatedToken = serde_json::from_slice(&self.ask(request.body(wanted.to_string())?).await?)?;
        Ok((given.access_token, Duration::from_secs(3600)))
    }

    async fn subject_token(&self) -> Result<String, TokenError> {
        let SubjectTokenSource { file, url, headers, format } = &self.account.credential_source;
        let text = match (file, url) {
            (Some(file), _) => {
                let path = file.clone();
                tokio::task::spawn_blocking(move || read_credentials_file(&path))
                    .await?
                    .map_err(|error| format!("{} (credential_source.file) cannot be read: {error}", file.display()))?
            }
            (None, Some(url)) => {
                let mut request = Request::builder().method(Method::GET).uri(url);
                for (name, value) in headers {
                    request = request.header(name, value);
                }
                String::from_utf8(self.ask(request.body(String::new())?).await?)?
            }
            (None, None) => return Err("credential_source specifies neither a file nor a URL".into()),
        };
        let Some(field) = &format.subject_token_field_name else { return Ok(text) };
        let document: serde_json::Value = serde_json::from_str(&text)?;
        let token = document.get(field).and_then(serde_json::Value::as_str);
        Ok(token.ok_or_else(|| format!("the JSON from credential_source has no field {field:?}"))?.to_owned())
    }

    async fn ask(&self, request: Request<String>) -> Result<Vec<u8>, TokenError> {
        let host = request.uri().host().unwrap_or_default().to_owned();
        let asked = async {
            let answer = self.http.http.send(request.map(SdkBody::from), None).await?;
            let status = answer.status();
            let body = Limited::new(answer.into_body(), LARGEST_TOKEN).collect().await?.to_bytes();
            if status.is_success() {
                return Ok(body.to_vec());
            }
            Err(format!("{host}: status code: {status}: {}", shorten(&String::from_utf8_lossy(&body))).into())
        };
        timeout(self.http.patience, asked).await?
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::cloud::tests::{give_tokens, token_http};

    #[tokio::test]
    async fn a_token_of_the_pod_is_exchanged_for_one_of_the_service_account() {
        let (url, asked) = give_tokens(&[
            ("/sts", r#"{"access_token": "FIRST", "expires_in": 3600}"#),
            ("/impersonate", r#"{"accessToken": "SECOND", "expireTime": "2100-01-01T00:00:00Z"}"#),
        ])
        .await;
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), r#"{"token": "of the pod"}"#).unwrap();
        let document = serde_json::json!({"type": "external_account", "audience": "//iam", "subject_token_type": "jwt",
            "token_url": format!("{url}/sts"), "service_account_impersonation_url": format!("{url}/impersonate"),
            "credential_source": {"file": file.path(), "format": {"type": "json",
                "subject_token_field_name": "token"}}});
        let key = GcsKey::read([("other", "text"), ("config.json", document.to_string().as_str())]).unwrap();
        let TokenSource::Federation(federation) = open(Some(key), "backups", token_http()).unwrap() else {
            unreachable!("it is federated")
        };
        for _ in 0..2 {
            assert_eq!(federation.token().await.unwrap(), "SECOND");
        }
        let asked = asked.lock().unwrap();
        assert_eq!(asked.len(), 2, "a token is asked for once");
        assert!(
            asked[0].contains("subject_token=of%20the%20pod") && asked[0].contains("audience=%2F%2Fiam"),
            "{asked:?}"
        );
        assert!(asked[1].to_lowercase().contains("authorization: bearer first"), "{asked:?}");
    }

    /// It signs its tokens itself, and asks nobody.
    #[tokio::test]
    async fn a_service_account_signs_for_itself() {
        let made = std::process::Command::new("openssl").args(["genpkey", "-algorithm", "RSA"]).output().unwrap();
        let pem = String::from_utf8(made.stdout).unwrap();
        let document = serde_json::json!({"type": "service_account", "private_key": pem, "private_key_id": "1",
            "client_email": "etcd@example.iam.gserviceaccount.com"});
        let key = GcsKey::parse(&document.to_string()).unwrap();
        let tokens = open(Some(key), "backups", token_http()).unwrap();
        let identity = GcsIdentity { store: "gs://backups".into(), tokens };
        let mut request = HttpRequest::new(object_store::client::HttpRequestBody::empty());
        identity.authorize(&mut request).await.unwrap();
        let token = request.headers()[AUTHORIZATION].to_str().unwrap();
        assert_eq!(token.split('.').count(), 3, "{token}");
        assert!(!format!("{identity:?} {request:?}").contains(token));
        let error = GcsKey::parse(&document.to_string().replace("service_account", "authorized_user")).unwrap_err();
        assert!(!error.to_string().contains("PRIVATE"), "{error}");
    }

    #[test]
    fn a_key_is_taken_as_people_paste_it() {
        let pem = "-----BEGIN PRIVATE KEY-----\nTUlJ\nRXZR\n-----END PRIVATE KEY-----\n";
        let given_out = serde_json::json!({"type": "service_account", "private_key": pem}).to_string();
        assert_eq!(GcsKey::parse(&given_out).unwrap().as_json(), given_out, "nothing is changed without need");
        let encoded = BASE64.encode(&given_out);
        let (start, end) = encoded.split_at(60);
        for (pasted, how) in [
            (given_out.replace("\\n", "\n"), "with real line breaks"),
            (given_out.replace("\\n", "\r\n    "), "indented, from Windows"),
            (given_out.replace("\\n", "\\\\n"), "escaped twice"),
            (format!("{start}\n{end}\n"), "base64-encoded"),
        ] {
            let key = GcsKey::read([("key.json", pasted.as_str())]).unwrap();
            let document: serde_json::Value = serde_json::from_str(key.as_json()).unwrap();
            assert_eq!(document["private_key"], pem, "{how}");
        }
    }
}
