//! What the descriptions of all stores have: a prefix, an endpoint, certificates. Checked before anything is sent;
//! `kind` is the field of the location's spec that the words name. No I/O but for the certificates that this machine
//! trusts.

use std::time::Duration;

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::{self, PemObject as _};

use crate::error::StoreError;
use crate::http::HttpClient;
use crate::key::{MAX_KEY_BYTES, ObjectKey};

/// How `-----BEGIN` begins in base64.
const PEM_IN_BASE64: &str = "LS0tLS1CRUdJ";

/// The prefix as it stands before every key: empty, or ending in one slash.
pub(crate) fn check_prefix(kind: &str, prefix: &str) -> Result<String, StoreError> {
    let prefix = prefix.trim_matches('/');
    if prefix.is_empty() {
        return Ok(String::new());
    }
    // Half of S3's limit stays for our own keys, the longest of which is far below that.
    if prefix.len() > MAX_KEY_BYTES / 2 {
        let words =
            format!("spec.{kind}.prefix is {} bytes long, at most {} are allowed", prefix.len(), MAX_KEY_BYTES / 2);
        return Err(StoreError::InvalidConfiguration { words });
    }
    match ObjectKey::parse(prefix) {
        Ok(prefix) => Ok(format!("{prefix}/")),
        Err(error) => Err(StoreError::InvalidConfiguration { words: format!("spec.{kind}.prefix: {error}") }),
    }
}

/// Whether the endpoint is reached by TLS.
pub(crate) fn check_endpoint(kind: &str, endpoint: &str) -> Result<bool, StoreError> {
    let refuse = |why: &str| {
        // Nothing is repeated that may be a password, or as behind a `?` a signature.
        let shown = if endpoint.contains('@') { "(hidden)" } else { endpoint.split('?').next().unwrap_or_default() };
        StoreError::InvalidConfiguration { words: format!("spec.{kind}.endpoint {shown:?} {why}") }
    };
    if endpoint.contains('@') {
        return Err(refuse("must not contain a user or password"));
    }
    if endpoint.contains('?') {
        return Err(refuse(match kind {
            "azure" => {
                "must not have a query string: put the part after `?` into AZURE_STORAGE_SAS_TOKEN, in the Secret or \
                 credentials file"
            }
            _ => "must not have a query string: remove the part after `?`",
        }));
    }
    let uri: http::Uri = endpoint.parse().map_err(|_| refuse("is not a URL: use https://host or https://host:port"))?;
    match (uri.scheme_str(), uri.host()) {
        (Some("https"), Some(_)) => Ok(true),
        (Some("http"), Some(_)) => Ok(false),
        (_, _) => Err(refuse("must start with https:// or http://")),
    }
}

/// A client that also trusts the certificates of `ca_bundle_pem`.
pub(crate) fn connect_http(
    kind: &str,
    ca_bundle_pem: Option<&[u8]>,
    connect: Duration,
) -> Result<HttpClient, StoreError> {
    let refuse = |why: String| StoreError::InvalidConfiguration { words: format!("spec.{kind}.caBundleRef: {why}") };
    let bundle = match ca_bundle_pem {
        None => Vec::new(),
        Some(pem) => {
            // Indented, as it is pasted from other YAML.
            let lines =
                String::from_utf8_lossy(pem).lines().map(|line| format!("{}\n", line.trim())).collect::<String>();
            if lines.starts_with(PEM_IN_BASE64) {
                return Err(refuse(
                    "the CA bundle has an extra layer of base64 encoding: decode it with `base64 -d`".to_owned(),
                ));
            }
            let parsed: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(lines.as_bytes()).collect();
            let bundle = parsed.map_err(|error| match error {
                pem::Error::MissingSectionEnd { .. } => {
                    refuse("a certificate in the CA bundle is truncated, or has lost its line breaks".to_owned())
                }
                error => refuse(format!("the CA bundle is not valid PEM: {error}")),
            })?;
            if bundle.is_empty() {
                let why = "the CA bundle contains no certificate (expected \"-----BEGIN CERTIFICATE-----\")";
                return Err(refuse(why.to_owned()));
            }
            bundle
        }
    };
    HttpClient::new(bundle, connect).map_err(|error| refuse(format!("not a CA certificate: {error}")))
}
