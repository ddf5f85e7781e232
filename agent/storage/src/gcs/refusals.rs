//! What Google refuses, as outcomes. The service's own words are kept; nothing else of a request ever is. Pure.

use serde::Deserialize;

use super::GcsBucket;
use crate::cloud::{CloudService, RequestFailure, is_html};
use crate::error::StoreError;
use crate::key::ObjectKey;

#[derive(Default, Deserialize)]
struct ErrorDocument {
    #[serde(default)]
    error: ErrorContent,
}

#[derive(Default, Deserialize)]
struct ErrorContent {
    #[serde(default)]
    message: String,
    #[serde(default)]
    errors: Vec<ErrorDetail>,
}

#[derive(Default, Deserialize)]
struct ErrorDetail {
    #[serde(default)]
    reason: String,
}

/// What a failed call means. `key` is the object it was about.
pub(super) fn outcome(bucket: &GcsBucket, refusal: RequestFailure, key: Option<&ObjectKey>) -> StoreError {
    let (status, headers, body) = match refusal {
        RequestFailure::Answer { status, headers, body } => (status, headers, body),
        RequestFailure::Silence(error) => return error,
    };
    let ErrorDocument { error: ErrorContent { message, errors } } = serde_json::from_str(&body).unwrap_or_default();
    let reason = errors.into_iter().next().unwrap_or_default().reason;
    let is_html = is_html(&headers);
    // Some answers, such as those with an object's bytes, have words alone.
    let message = if message.is_empty() && !is_html { body } else { message };
    refuse(bucket, GcsRefusal { status, reason: &reason, message: &message, is_html }, key)
}

#[derive(Clone, Copy)]
struct GcsRefusal<'a> {
    status: u16,
    reason: &'a str,
    message: &'a str,
    is_html: bool,
}

fn refuse(bucket: &GcsBucket, answer: GcsRefusal<'_>, key: Option<&ObjectKey>) -> StoreError {
    let GcsRefusal { status, reason, message, is_html } = answer;
    let CloudService { store, endpoint, .. } = bucket.service.as_ref();
    let words = CloudService::quote(status, reason, message);
    let denied = |check| StoreError::AccessDenied { store: store.clone(), words: words.clone(), check };
    let misfit = |advice: &str| StoreError::InvalidConfiguration { words: format!("{store}: {words}; {advice}") };
    let about = || key.map_or_else(|| store.clone(), ToString::to_string);
    let lower = message.to_ascii_lowercase();
    if let Some(key) = key {
        match status {
            // A policy or a hold of the bucket or of the object. Who may not change one is told of holds, too.
            _ if is_held(reason) || (status == 403 && lower.contains("cannot be deleted or overwritten")) => {
                return StoreError::RetentionHeld { key: key.clone(), words };
            }
            404 if !lower.contains("bucket does not exist") => {
                return StoreError::NotFound { store: store.clone(), key: key.clone() };
            }
            412 => return StoreError::AlreadyExists { store: store.clone(), key: key.clone() },
            _ => {}
        }
    }
    match (reason, status) {
        ("rateLimitExceeded" | "userRateLimitExceeded" | "backendError", _) => bucket.service.unavailable(words),
        // The bytes changed on the way; sent again they may arrive whole.
        (_, 400) if lower.contains("crc32c") => bucket.service.unavailable(words),
        (_, 408 | 409 | 425 | 429 | 500 | 502..=506 | 508..=599) => bucket.service.unavailable(words),
        (reason, _) if reason.to_ascii_lowercase().contains("quota") => {
            StoreError::Full { store: store.clone(), words }
        }
        (_, 507) => StoreError::Full { store: store.clone(), words },
        (_, 413) => StoreError::TooLarge { what: about(), limit: format!("set by the store ({words})") },
        (_, 501) => StoreError::NotSupported { what: format!("{store} responded with {words}") },
        (_, _) if is_html => {
            misfit("the response is a web page, not a Google Cloud Storage response: check spec.gcs.endpoint")
        }
        (_, 404) => StoreError::InvalidConfiguration {
            words: format!(
                "bucket {:?} does not exist at {endpoint} ({words}): create it, or correct spec.gcs.bucket",
                bucket.name
            ),
        },
        (_, 401) => denied("the JSON in the Secret or credentials file"),
        (_, 403) => denied(
            "that this service account has the role Storage Object User on the bucket; spec.gcs.objectLock also needs \
             Storage Legacy Bucket Writer",
        ),
        (_, _) => misfit("check spec.gcs"),
    }
}

fn is_held(reason: &str) -> bool {
    ["retentionPolicyNotMet", "retentionPolicyNotExpired", "objectUnderActiveHold", "objectHasActiveHold"]
        .contains(&reason)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use http::HeaderMap;

    use super::*;
    use crate::error::ErrorClass;
    use crate::gcs::{GcsConfig, GcsStore};

    #[test]
    fn every_refusal_has_the_class_that_its_reader_must_act_on() {
        use ErrorClass as C;
        // By http:// nobody is asked for a token.
        let endpoint = Some("http://127.0.0.1:1".to_owned());
        let store = GcsStore::connect(GcsConfig { bucket: "etcd".into(), endpoint, ..GcsConfig::default() }).unwrap();
        let key = ObjectKey::parse("k").unwrap();
        for (status, reason, message, class) in [
            (404, "notFound", "No such object: etcd/k", C::Missing),
            (404, "notFound", "The specified bucket does not exist.", C::Misconfigured),
            (412, "conditionNotMet", "At least one of the pre-conditions you specified did not hold.", C::Conflict),
            (
                403,
                "retentionPolicyNotMet",
                "Object 'etcd/k' is subject to bucket's retention policy or object retention and cannot be deleted \
                 or overwritten until 2027-01-01",
                C::Held,
            ),
            (403, "forbidden", "x@y.iam.gserviceaccount.com does not have storage.objects.create access", C::Refused),
            (401, "authError", "Invalid Credentials", C::Refused),
            (
                429,
                "rateLimitExceeded",
                "The object etcd/k exceeded the rate limit for object mutation operations",
                C::Unavailable,
            ),
            (503, "backendError", "", C::Unavailable),
            (
                400,
                "invalid",
                "Provided CRC32C \"AAAAAA==\" doesn't match calculated CRC32C \"BBBBBB==\".",
                C::Unavailable,
            ),
            (400, "invalid", "", C::Misconfigured),
        ] {
            let body =
                serde_json::json!({"error": {"code": status, "message": message, "errors": [{"reason": reason}]}});
            let refusal = RequestFailure::Answer { status, headers: HeaderMap::new(), body: body.to_string() };
            let error = outcome(&store.bucket, refusal, Some(&key));
            assert_eq!(error.class(), class, "{status} {reason}: {error}");
        }
    }
}
