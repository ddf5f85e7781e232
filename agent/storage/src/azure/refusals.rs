//! What Azure refuses, as outcomes. The service's own words are kept; nothing else of a request ever is. Pure.

use super::account::AzureAccount;
use crate::causes::shorten;
use crate::cloud::{CloudService, RequestFailure, is_html, text_of};
use crate::error::StoreError;
use crate::key::ObjectKey;

/// What a failed call means. `key` is the object it was about.
pub(super) fn outcome(account: &AzureAccount, refusal: RequestFailure, key: Option<&ObjectKey>) -> StoreError {
    let (status, headers, body) = match refusal {
        RequestFailure::Answer { status, headers, body } => (status, headers, body),
        RequestFailure::Silence(StoreError::Unavailable { store, words }) if words.contains("dns error") => {
            let words = format!("{words}; check spec.azure.account, spec.azure.cloud and spec.azure.endpoint");
            return StoreError::Unavailable { store, words };
        }
        RequestFailure::Silence(error) => return error,
    };
    // A HEAD has no body, but always this header.
    let code = text_of(&headers, "x-ms-error-code").or_else(|| element(&body, "Code")).unwrap_or_default();
    let message = element(&body, "Message").and_then(|text| text.lines().next()).unwrap_or_default();
    let detail = element(&body, "AuthenticationErrorDetail").map(first_sentence);
    let message = detail.as_deref().unwrap_or(message);
    refuse(account, AzureRefusal { status, code, message, is_html: is_html(&headers) }, key)
}

#[derive(Clone, Copy)]
struct AzureRefusal<'a> {
    status: u16,
    code: &'a str,
    message: &'a str,
    is_html: bool,
}

fn element<'a>(xml: &'a str, name: &str) -> Option<&'a str> {
    let (_, rest) = xml.split_once(&format!("<{name}>"))?;
    Some(rest.split_once(&format!("</{name}>"))?.0)
}

/// What the service has against a signature, without the signature: others quote what was signed.
fn first_sentence(detail: &str) -> String {
    let sentence = detail.lines().next().unwrap_or_default();
    let sentence = sentence.split_once(". ").map_or(sentence, |(first, _)| first);
    match (sentence.split_once('\''), sentence.rsplit_once('\'')) {
        (Some((before, _)), Some((_, behind))) if before.contains("signature") => before.trim_end().to_owned() + behind,
        (_, _) => sentence.to_owned(),
    }
}

fn refuse(account: &AzureAccount, answer: AzureRefusal<'_>, key: Option<&ObjectKey>) -> StoreError {
    let AzureRefusal { status, code, message, is_html } = answer;
    let CloudService { store, endpoint, .. } = account.service.as_ref();
    let words = CloudService::quote(status, code, message);
    let denied = |check| StoreError::AccessDenied { store: store.clone(), words: words.clone(), check };
    let misfit = |advice: &str| StoreError::InvalidConfiguration { words: format!("{store}: {words}; {advice}") };
    let about = || key.map_or_else(|| store.clone(), ToString::to_string);
    if let Some(key) = key {
        match (code, status) {
            ("BlobNotFound" | "ResourceNotFound", _) | ("", 404) => {
                return StoreError::NotFound { store: store.clone(), key: key.clone() };
            }
            // A policy of the container, a legal hold, or a lease that somebody took.
            (code, _) if code.starts_with("BlobImmutableDueTo") || code.contains("LeaseId") => {
                return StoreError::RetentionHeld { key: key.clone(), words };
            }
            ("BlobAlreadyExists" | "ConditionNotMet" | "TargetConditionNotMet", _) | (_, 412) => {
                return StoreError::AlreadyExists { store: store.clone(), key: key.clone() };
            }
            _ => {}
        }
    }
    match (code, status) {
        ("ContainerNotFound", _) => StoreError::InvalidConfiguration {
            words: format!(
                "container {:?} does not exist at {endpoint} ({}): create it, or correct spec.azure.container",
                account.container,
                shorten(code)
            ),
        },
        // A wrong clock is mended from outside while we wait.
        ("AuthenticationFailed", _) if message.to_ascii_lowercase().contains("date header") => {
            account.service.unavailable(format!("{words}; synchronize the clocks of the control-plane nodes (NTP)"))
        }
        ("AuthenticationFailed" | "InvalidAuthenticationInfo" | "NoAuthenticationInformation", _) => {
            denied("the keys in the Secret or credentials file, and that a SAS token has not expired")
        }
        ("KeyBasedAuthenticationNotPermitted", _) => {
            denied("that the account allows access by key, or use a service principal or an identity")
        }
        ("AuthorizationPermissionMismatch" | "InsufficientAccountPermissions", _) => denied(
            "that this identity has the role Storage Blob Data Contributor, or that the SAS token has the permissions \
             racwdl; spec.azure.objectLock needs Storage Blob Data Owner, or racwdli",
        ),
        // A lock that the container does not know.
        (code, _) if code.contains("Immutab") => {
            misfit("spec.azure.objectLock needs a container with version-level immutability")
        }
        ("AuthorizationFailure" | "AuthorizationSourceIPMismatch", _) => {
            denied("the firewall and network rules of the storage account")
        }
        (code, _) if code.contains("QuotaExceeded") => StoreError::Full { store: store.clone(), words },
        (_, 507) => StoreError::Full { store: store.clone(), words },
        (_, 413) => StoreError::TooLarge { what: about(), limit: format!("set by the store ({words})") },
        ("BlobArchived" | "BlobBeingRehydrated", _) => StoreError::NotSupported {
            what: format!("{} is in the archive tier and must be rehydrated first ({words})", about()),
        },
        (_, 501) => StoreError::NotSupported { what: format!("{store} responded with {words}") },
        // The bytes changed on the way; sent again they may arrive whole.
        ("Md5Mismatch" | "Crc64Mismatch", _) | (_, 408 | 409 | 425 | 429 | 500..=599) => {
            account.service.unavailable(words)
        }
        (_, _) if is_html => {
            misfit("the response is a web page, not an Azure Blob Storage response: check spec.azure.endpoint")
        }
        (_, 401 | 403) => denied("the permissions of these keys or this identity on the container"),
        (_, _) => misfit("check spec.azure"),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use http::HeaderMap;

    use super::*;
    use crate::azure::{AzureConfig, AzureKeys};
    use crate::error::ErrorClass;

    #[test]
    fn every_refusal_has_the_class_that_its_reader_must_act_on() {
        use ErrorClass as C;
        let keys = AzureKeys::parse("AZURE_STORAGE_ACCOUNT=backups\nAZURE_STORAGE_KEY=aHVzaA==").unwrap();
        let config = AzureConfig { container: "etcd".into(), keys, ..AzureConfig::default() };
        let account = super::super::account::connect(config).unwrap();
        let key = ObjectKey::parse("k").unwrap();
        for (status, code, message, class) in [
            (404, "BlobNotFound", "", C::Missing),
            (404, "ContainerNotFound", "The specified container does not exist.", C::Misconfigured),
            (409, "BlobAlreadyExists", "", C::Conflict),
            (412, "ConditionNotMet", "", C::Conflict),
            (409, "BlobImmutableDueToPolicy", "This operation is not permitted as the blob is immutable", C::Held),
            (409, "BlobImmutableDueToLegalHold", "", C::Held),
            (409, "ImmutableStorageWithVersioningNotEnabled", "", C::Misconfigured),
            (412, "LeaseIdMissing", "There is currently a lease on the blob", C::Held),
            (403, "AuthenticationFailed", "Server failed to authenticate the request.", C::Refused),
            (403, "AuthorizationPermissionMismatch", "", C::Refused),
            (403, "AuthorizationFailure", "", C::Refused),
            (409, "BlobArchived", "", C::NotSupported),
            (400, "Crc64Mismatch", "", C::Unavailable),
            (503, "ServerBusy", "", C::Unavailable),
            (413, "RequestBodyTooLarge", "", C::TooLarge),
            (400, "InvalidHeaderValue", "", C::Misconfigured),
        ] {
            let body = format!(
                "<?xml version=\"1.0\"?><Error><Code>{code}</Code><Message>{message}\nRequestId:1</Message></Error>"
            );
            let error =
                outcome(&account, RequestFailure::Answer { status, headers: HeaderMap::new(), body }, Some(&key));
            assert_eq!(error.class(), class, "{status} {code}: {error}");
            assert!(!error.to_string().contains("RequestId"), "{error}");
        }
        for (detail, words, class) in [
            ("Request date header too old: 'Wed, 23 Dec 2026 18:00:00 GMT'", "too old: 'Wed, 23 Dec", C::Unavailable),
            (
                "Signature not valid in the specified time frame: Start [Tue, 01 Dec 2026 00:00:00 GMT] - Expiry \
                 [Wed, 02 Dec 2026 00:00:00 GMT] - Current [Wed, 23 Dec 2026 18:00:00 GMT]",
                "Expiry [Wed, 02 Dec",
                C::Refused,
            ),
            (
                "The MAC signature found in the HTTP request 'hush=' is not the same as any computed signature. \
                 Server used following string to sign: 'GET\n\nhush'.",
                "request is not the same as any computed signature",
                C::Refused,
            ),
            ("Signature did not match. String to sign used was hush", "Signature did not match", C::Refused),
        ] {
            let body = format!(
                "<Error><Code>AuthenticationFailed</Code><Message>Server failed to authenticate the \
                 request.\nRequestId:1</Message><AuthenticationErrorDetail>{detail}</AuthenticationErrorDetail></Error>"
            );
            let error =
                outcome(&account, RequestFailure::Answer { status: 403, headers: HeaderMap::new(), body }, None);
            assert_eq!(error.class(), class, "{error}");
            assert!(error.to_string().contains(words) && !error.to_string().contains("hush"), "{error}");
        }
        let mut headers = HeaderMap::new();
        headers.insert("x-ms-error-code", "ContainerNotFound".parse().unwrap());
        let error = outcome(&account, RequestFailure::Answer { status: 404, headers, body: String::new() }, Some(&key));
        assert!(error.to_string().contains("spec.azure.container"), "a HEAD has no body: {error}");
    }
}
