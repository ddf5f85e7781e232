//! The store's refusals, and its silences, as outcomes. Everything a location's condition later says about a bad
//! bucket, key, certificate or line is decided here. The store's own words are kept; nothing else of a request ever is.
//! Pure.

use std::error::Error;
use std::io;
use std::sync::Arc;

use aws_credential_types::provider::error::CredentialsError;
use aws_sdk_s3::config::http::HttpResponse;
use aws_sdk_s3::error::{ProvideErrorMetadata, SdkError};

use super::call_options::WANT_BUCKET_IN_HOST;
use super::features::ObservedFeatures;
use crate::causes::{describe_causes, find, proxy_refusal, shorten, tls_refusal};
use crate::cloud::CloudService;
use crate::error::StoreError;
use crate::http::ProxyError;
use crate::key::ObjectKey;

/// Said of a store that is full.
const KEEPS_VERSIONS: &str =
    "; the bucket keeps versions, so deletions free no space until a lifecycle rule removes the old ones";

/// What messages need to know of the store.
#[derive(Debug, Clone)]
pub(super) struct StoreDescription {
    pub(super) store: String,
    pub(super) bucket: String,
    pub(super) endpoint: String,
    /// What stands before the endpoint and may answer in its place.
    pub(super) proxy: Option<String>,
    pub(super) features: Arc<ObservedFeatures>,
}

/// An answer that was a refusal.
#[derive(Debug, Clone, Copy, Default)]
struct RefusedAnswer<'a> {
    status: u16,
    code: &'a str,
    message: &'a str,
    is_html: bool,
    /// A server of TLS was spoken to without.
    wants_tls: bool,
    /// The region that the store says it is in.
    region: Option<&'a str>,
    /// Where it says that the bucket is.
    endpoint: Option<&'a str>,
}

/// Whether the store refused with this code.
pub(super) fn is_code<E: ProvideErrorMetadata>(error: &SdkError<E, HttpResponse>, code: &str) -> bool {
    error.as_service_error().and_then(ProvideErrorMetadata::code) == Some(code)
}

impl StoreDescription {
    pub(super) fn unavailable(&self, words: String) -> StoreError {
        StoreError::Unavailable { store: self.store.clone(), words }
    }

    pub(super) fn corrupt(&self, key: &ObjectKey, words: String) -> StoreError {
        StoreError::Corrupt { store: self.store.clone(), key: key.clone(), words }
    }

    /// What a failed call means. `key` is the object it was about.
    pub(super) fn outcome<E>(&self, error: SdkError<E, HttpResponse>, key: Option<&ObjectKey>) -> StoreError
    where
        E: ProvideErrorMetadata + Error + Send + Sync + 'static,
    {
        match &error {
            SdkError::ServiceError(refusal) => {
                let (raw, told) = (refusal.raw(), refusal.err());
                let (code, message) = (told.code().unwrap_or_default(), told.message().unwrap_or_default());
                self.refusal(RefusedAnswer { code, message, ..self.answer(raw) }, key)
            }
            SdkError::ResponseError(unread) => self.refusal(self.answer(unread.raw()), key),
            SdkError::TimeoutError(_) => self.unavailable(format!("{} did not answer in time", self.endpoint)),
            SdkError::ConstructionFailure(_) => {
                self.silence(&error).unwrap_or_else(|| StoreError::InvalidConfiguration {
                    words: format!("{}: {}; check spec.s3", self.store, describe_causes(&error)),
                })
            }
            SdkError::DispatchFailure(_) => self
                .silence(&error)
                .unwrap_or_else(|| self.unavailable(format!("{}: {}", self.endpoint, describe_causes(&error)))),
            // The SDK's enum is open; whatever it adds is at least no proof of a permanent fault.
            _ => self.unavailable(describe_causes(&error)),
        }
    }

    /// As far as it is known without its code and words.
    fn answer<'a>(&self, raw: &'a HttpResponse) -> RefusedAnswer<'a> {
        RefusedAnswer {
            status: raw.status().as_u16(),
            code: "",
            message: "",
            is_html: raw.headers().get("content-type").is_some_and(|kind| kind.starts_with("text/html")),
            wants_tls: self.endpoint.starts_with("http://") && wants_tls(raw),
            region: region_of(raw),
            endpoint: element(raw, "Endpoint"),
        }
    }

    fn refusal(&self, answer: RefusedAnswer<'_>, key: Option<&ObjectKey>) -> StoreError {
        let RefusedAnswer { status, code, message, is_html, wants_tls, region, endpoint } = answer;
        let store = self.store.clone();
        let words = CloudService::quote(status, code, message);
        let denied = |check| StoreError::AccessDenied { store: store.clone(), words: words.clone(), check };
        let misfit = |advice: &str| StoreError::InvalidConfiguration { words: format!("{store}: {words}; {advice}") };
        let about = |key: Option<&ObjectKey>| key.map_or_else(|| store.clone(), ToString::to_string);
        let full = || {
            let versions = if self.features.is_versioned() { KEEPS_VERSIONS } else { "" };
            StoreError::Full { store: store.clone(), words: format!("{words}{versions}") }
        };
        let place = match (region, endpoint) {
            (Some(region), _) => format!("; the store reports that its region is {region:?}"),
            (None, Some(endpoint)) => format!("; the store reports that the bucket is at {:?}", shorten(endpoint)),
            (None, None) => String::new(),
        };
        let elsewhere = || {
            let (words, check) = (format!("{words}{place}"), "spec.s3.region and spec.s3.endpoint");
            StoreError::AccessDenied { store: store.clone(), words, check }
        };

        if wants_tls {
            return misfit("the server requires TLS: use https:// in spec.s3.endpoint");
        }
        if let Some(proxy) = self.proxy.as_ref().filter(|_| code.is_empty())
            && let Some(error) = proxy_refusal(proxy, &store, (status, is_html))
        {
            return error;
        }
        if let Some(key) = key
            && is_lock(status, code, message)
        {
            return StoreError::RetentionHeld { key: key.clone(), words };
        }
        match (code, status, key) {
            ("NoSuchBucket", _, _) => {
                StoreError::NoSuchBucket { bucket: self.bucket.clone(), endpoint: self.endpoint.clone(), words }
            }
            ("NoSuchKey" | "NoSuchUpload" | "NotFound", _, Some(key)) => {
                StoreError::NotFound { store, key: key.clone() }
            }
            ("PreconditionFailed", _, Some(key)) | (_, 412, Some(key)) => {
                StoreError::AlreadyExists { store, key: key.clone() }
            }

            // versitygw answers an unknown key id with 404 and this code of its own.
            ("InvalidAccessKeyId" | "InvalidClientTokenId" | "XAdminUserNotFound", _, _) => {
                denied(
"AWS_ACCESS_KEY_ID in the Secret or credentials file, and that spec.s3.endpoint is the right \
                     store")
            }
            ("SignatureDoesNotMatch", _, _) => {
                denied("AWS_SECRET_ACCESS_KEY in the Secret or credentials file, spec.s3.region, and that no proxy \
                     rewrites requests")
            }
            ("ExpiredToken" | "InvalidToken" | "TokenRefreshRequired", _, _) => {
                denied("AWS_SESSION_TOKEN in the Secret or credentials file")
            }
            (
                "PermanentRedirect" | "AuthorizationHeaderMalformed" | "IllegalLocationConstraintException"
                | "InvalidRegion" | "AuthorizationQueryParametersError",
                _,
                _,
            ) => elsewhere(),
            (code, _, _) if WANT_BUCKET_IN_HOST.contains(&code) => {
                misfit("the store expects the bucket in the host name: remove spec.s3.forcePathStyle")
            }
            (code, _, _) if code.starts_with("KMS.") => {
                denied("spec.s3.serverSideEncryption.kmsKeyId and the key's policy")
            }
            ("InvalidBucketName", _, _) => misfit("check spec.s3.bucket"),

            // A wrong clock is mended from outside while we wait; the SDK also corrects for it.
            ("RequestTimeTooSkewed" | "RequestExpired", _, _) => {
                self.unavailable(format!("{words}; synchronize the clocks of the control-plane nodes and the store \
                                          (NTP)"))
            }
            (
                "XMinioStorageFull" | "InsufficientStorage" | "QuotaExceeded" | "XMinioAdminBucketQuotaExceeded"
                | "StorageFull",
                _,
                _,
            )
            | (_, 507, _) => full(),
            // MinIO, where an upload in parts is begun.
            (_, 500..=599, _) if message.to_ascii_lowercase().contains("no space left on device") => full(),
            // Garage says so of a bucket's quota, and B2 of an account's cap, with the code of a right that is missing.
            (_, 403, _) if ["quota", "cap exceeded"].iter().any(|sign| message.to_ascii_lowercase().contains(sign)) => {
                full()
            }
            ("EntityTooLarge" | "MaxMessageLengthExceeded", _, _) | (_, 413, _) => {
                let limit = format!(
                    "set by the store, or by a proxy in front of it, such as nginx's client_max_body_size ({words})"
                );
                StoreError::TooLarge { what: about(key), limit }
            }
            ("NotImplemented" | "MethodNotAllowed", _, _) | (_, 501, _) => {
                StoreError::NotSupported { what: format!("{store} responded with {words}") }
            }
            ("InvalidObjectState", _, _) => StoreError::NotSupported {
                what: format!(
                    "{} is in an archive storage class and must be retrieved from that class first ({words})",
                    about(key)
                ),
            },

            // A new bucket of AWS, until its name is known everywhere.
            ("TemporaryRedirect", _, _) if !place.is_empty() => {
                self.unavailable(format!("{words}{place}: set spec.s3.region and remove spec.s3.endpoint"))
            }

            // The bytes changed on the way; sent again they may arrive whole.
            (
                "BadDigest" | "InvalidDigest" | "XAmzContentSHA256Mismatch" | "XAmzContentChecksumMismatch"
                | "IncompleteBody",
                _,
                _,
            )
            // Two conditional writes met; the loser is told to ask again.
            | ("ConditionalRequestConflict" | "OperationAborted", _, _)
            | ("SlowDown" | "RequestTimeout" | "Throttling" | "ThrottlingException" | "TemporaryRedirect", _, _)
            | (_, 408 | 409 | 425 | 429 | 500..=599, _) => self.unavailable(words),

            ("AccessDenied", _, _) | (_, 401 | 403, _) if !is_html => {
                denied("the permissions of these credentials on the bucket and its prefix")
            }
            (_, 301 | 302 | 307 | 308, _) => elsewhere(),
            (_, _, _) if is_html => misfit(
                "the response is a web page, not an S3 response: check that spec.s3.endpoint is the address of the S3 \
                 API, not of a web console",
            ),
            (_, 200..=299, _) => self.unavailable(format!("the response could not be read ({words})")),
            (_, 404, _) => misfit(
                "this is not an S3 response: check that spec.s3.endpoint is only the store's address, without the \
                 bucket, and check spec.s3.forcePathStyle",
            ),
            (_, _, _) => misfit("check spec.s3"),
        }
    }

    /// No answer, for a reason that is known: credentials or TLS somewhere in the chain of causes.
    fn silence(&self, error: &(dyn Error + 'static)) -> Option<StoreError> {
        if let Some(missing) = find::<CredentialsError>(error) {
            return Some(self.no_credentials(missing));
        }
        // What a proxy does says nothing of the store.
        if find::<ProxyError>(error).is_some() {
            return tls_refusal("s3", (&self.store, &self.endpoint), error);
        }
        if find::<hyper::Error>(error).is_some_and(hyper::Error::is_parse) {
            let (endpoint, words) = (&self.endpoint, describe_causes(error));
            return Some(self.unavailable(format!(
                "{endpoint} did not send a valid HTTP response ({words}): if it uses TLS, change the endpoint to \
                 https://"
            )));
        }
        if self.endpoint.starts_with("http://") && is_cut_off(error) {
            let (endpoint, words) = (&self.endpoint, describe_causes(error));
            return Some(self.unavailable(format!(
                "{endpoint} closed the connection ({words}): the store may have restarted. If it never responds, try \
                 https://"
            )));
        }
        tls_refusal("s3", (&self.store, &self.endpoint), error)
    }

    fn no_credentials(&self, error: &CredentialsError) -> StoreError {
        let words = describe_causes(error);
        match error {
            CredentialsError::CredentialsNotLoaded(_) => StoreError::CredentialsMissing {
                words: format!("set spec.s3.credentialsSecretRef, or give the agent's pod a role ({words})"),
            },
            CredentialsError::InvalidConfiguration(_) => StoreError::InvalidConfiguration { words },
            // The instance's or the token service did not answer: it may, next time.
            CredentialsError::ProviderTimedOut(_) | CredentialsError::ProviderError(_) => {
                self.unavailable(format!("no credentials could be obtained: {words}"))
            }
            _ => StoreError::CredentialsMissing { words },
        }
    }
}

/// Whether the server ended the connection without a word.
fn is_cut_off(error: &(dyn Error + 'static)) -> bool {
    find::<hyper::Error>(error).is_some_and(hyper::Error::is_incomplete_message)
        || find::<io::Error>(error).is_some_and(|error| error.kind() == io::ErrorKind::ConnectionReset)
}

/// Servers of TLS say so to whoever speaks without: Go's, nginx, Apache. Others send them on.
fn wants_tls(raw: &HttpResponse) -> bool {
    match raw.status().as_u16() {
        400 => {
            let text = String::from_utf8_lossy(raw.body().bytes().unwrap_or_default()).to_ascii_lowercase();
            ["to an https server", "sent to https port", "ssl-enabled server"].iter().any(|sign| text.contains(sign))
        }
        301 | 302 | 307 | 308 => raw.headers().get("location").is_some_and(|to| to.starts_with("https://")),
        _ => false,
    }
}

/// Text of an element of a refusal that the SDK does not hand on.
fn element<'a>(raw: &'a HttpResponse, name: &str) -> Option<&'a str> {
    let body = std::str::from_utf8(raw.body().bytes()?).ok()?;
    let (_, rest) = body.split_once(&format!("<{name}>"))?;
    Some(rest.split_once(&format!("</{name}>"))?.0)
}

fn region_of(raw: &HttpResponse) -> Option<&str> {
    // AWS.
    let region = element(raw, "Region").or_else(|| raw.headers().get("x-amz-bucket-region"));
    region.filter(|region| !region.is_empty() && region.len() < 64)
}

/// Whether an object is held. A store that wants another header, or a right, before it locks an object speaks of locks
/// as well.
fn is_lock(status: u16, code: &str, message: &str) -> bool {
    let message = message.to_ascii_lowercase();
    let asks_for_more = ["required", "not authorized", "missing", "must "].iter().any(|sign| message.contains(sign));
    let is_told = ["worm protected", "object is locked", "legal hold", "retention period"];
    matches!(code, "ObjectLocked" | "ObjectLockConfigurationActive")
        || (!asks_for_more && is_told.iter().any(|sign| message.contains(sign)))
        || (status == 403 && !asks_for_more && message.contains("object lock"))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::error::ErrorClass;

    fn told() -> StoreDescription {
        StoreDescription {
            store: "s3://b/p".into(),
            bucket: "b".into(),
            endpoint: "https://s3.example".into(),
            proxy: None,
            features: Arc::default(),
        }
    }

    fn refuse(status: u16, code: &str, message: &str) -> StoreError {
        let key = ObjectKey::parse("k").unwrap();
        told().refusal(RefusedAnswer { status, code, message, ..RefusedAnswer::default() }, Some(&key))
    }

    #[test]
    fn every_refusal_has_the_class_that_its_reader_must_act_on() {
        use ErrorClass as C;
        for (status, code, message, class) in [
            (404, "NoSuchBucket", "The specified bucket does not exist", C::Refused),
            (404, "NoSuchKey", "", C::Missing),
            (404, "", "", C::Misconfigured),
            (403, "AccessDenied", "Access Denied.", C::Refused),
            (403, "InvalidAccessKeyId", "The key id does not exist", C::Refused),
            (404, "XAdminUserNotFound", "No user exists with the provided access key ID", C::Refused),
            (403, "SignatureDoesNotMatch", "", C::Refused),
            (400, "ExpiredToken", "The provided token has expired.", C::Refused),
            (403, "", "", C::Refused),
            (301, "PermanentRedirect", "", C::Refused),
            (400, "AuthorizationHeaderMalformed", "the region 'us-east-1' is wrong", C::Refused),
            (403, "RequestTimeTooSkewed", "", C::Unavailable),
            (412, "PreconditionFailed", "", C::Conflict),
            (409, "ConditionalRequestConflict", "", C::Unavailable),
            (503, "SlowDown", "Please reduce your request rate.", C::Unavailable),
            (500, "InternalError", "", C::Unavailable),
            (502, "", "", C::Unavailable),
            (429, "", "", C::Unavailable),
            (501, "NotImplemented", "", C::NotSupported),
            (507, "XMinioStorageFull", "", C::Full),
            (500, "InternalError", "We encountered an internal error: cause(no space left on device)", C::Full),
            (400, "BadDigest", "", C::Unavailable),
            (413, "EntityTooLarge", "", C::TooLarge),
            (400, "InvalidRequest", "Object is WORM protected and cannot be overwritten", C::Held),
            (403, "AccessDenied", "Access Denied because object protected by object lock.", C::Held),
            (
                400,
                "InvalidRequest",
                "Content-MD5 OR x-amz-checksum- HTTP header is required for Put Object requests with Object Lock \
                 parameters",
                C::Misconfigured,
            ),
            (
                403,
                "AccessDenied",
                "User x is not authorized to perform: s3:PutObjectRetention (object lock)",
                C::Refused,
            ),
            (403, "AccessDenied", "Forbidden: Bucket size quota is reached", C::Full),
            (403, "AccessDenied", "Cannot upload files, storage cap exceeded.", C::Full),
            (403, "PathStyleDomainForbidden", "", C::Misconfigured),
            (400, "InvalidArgument", "whatever", C::Misconfigured),
            (200, "", "", C::Unavailable),
        ] {
            let error = refuse(status, code, message);
            assert_eq!(error.class(), class, "{status} {code}: {error}");
            assert!(error.to_string().contains(code) || matches!(class, C::Missing | C::Conflict), "{error}");
        }
    }

    #[test]
    fn the_region_that_a_store_tells_is_handed_on() {
        let garage = "<Error><Code>AuthorizationHeaderMalformed</Code><Region>garage</Region></Error>";
        let raw = HttpResponse::new(400_u16.try_into().unwrap(), garage.into());
        let (code, region) = ("AuthorizationHeaderMalformed", region_of(&raw));
        let answer = RefusedAnswer { status: 400, code, region, ..RefusedAnswer::default() };
        let error = told().refusal(answer, None).to_string();
        assert!(error.contains("\"garage\"") && error.contains("spec.s3.region"), "{error}");
    }

    #[test]
    fn the_region_of_a_redirection_stands_in_its_head() {
        let mut raw = HttpResponse::new(301_u16.try_into().unwrap(), "".into());
        raw.headers_mut().insert("x-amz-bucket-region", "eu-west-1");
        let error = told().refusal(told().answer(&raw), None).to_string();
        assert!(error.contains("\"eu-west-1\"") && error.contains("spec.s3.region"), "{error}");
    }

    #[test]
    fn where_a_redirection_tells_no_region_its_address_is_handed_on() {
        let body = "<Error><Code>PermanentRedirect</Code><Endpoint>b.s3-eu-west-1.amazonaws.com</Endpoint></Error>";
        let raw = HttpResponse::new(301_u16.try_into().unwrap(), body.into());
        let error = told().refusal(told().answer(&raw), None).to_string();
        assert!(error.contains("at \"b.s3-eu-west-1.amazonaws.com\""), "{error}");
    }

    #[test]
    fn a_new_bucket_behind_the_global_endpoint_is_waited_for_and_its_region_told() {
        let mut raw = HttpResponse::new(307_u16.try_into().unwrap(), "".into());
        raw.headers_mut().insert("x-amz-bucket-region", "eu-west-1");
        let answer = RefusedAnswer { code: "TemporaryRedirect", ..told().answer(&raw) };
        let error = told().refusal(answer, None);
        assert_eq!(error.class(), ErrorClass::Unavailable);
        let words = error.to_string();
        assert!(words.contains("\"eu-west-1\": set spec.s3.region and remove spec.s3.endpoint"), "{words}");
        let untold = RefusedAnswer { status: 307, code: "TemporaryRedirect", ..RefusedAnswer::default() };
        assert_eq!(told().refusal(untold, None).class(), ErrorClass::Unavailable);
    }

    #[test]
    fn a_full_bucket_with_versions_is_told_what_makes_room() {
        let versioned = told();
        versioned.features.note(|name| (name == "x-amz-version-id").then_some("cQnBxTfvPhDN"));
        let answer = RefusedAnswer { status: 507, code: "XMinioStorageFull", ..RefusedAnswer::default() };
        assert!(versioned.refusal(answer, None).to_string().contains("keeps versions"));
        assert!(!told().refusal(answer, None).to_string().contains("versions"));
    }

    #[test]
    fn a_console_in_place_of_the_api_is_called_one() {
        for status in [200, 403, 404] {
            let answer = RefusedAnswer { status, is_html: true, ..RefusedAnswer::default() };
            let error = told().refusal(answer, None);
            assert_eq!(error.class(), ErrorClass::Misconfigured);
            assert!(error.to_string().contains("console"), "{error}");
        }
        let sick_proxy = RefusedAnswer { status: 502, is_html: true, ..RefusedAnswer::default() };
        assert_eq!(told().refusal(sick_proxy, None).class(), ErrorClass::Unavailable);
    }

    #[test]
    fn credentials_that_are_absent_differ_from_a_service_that_is_down() {
        let absent = told().silence(&CredentialsError::not_loaded("no providers in chain")).unwrap();
        assert!(matches!(absent, StoreError::CredentialsMissing { .. }), "{absent}");
        let down = told().silence(&CredentialsError::provider_error("connection refused")).unwrap();
        assert!(down.is_worth_retrying(), "{down}");
    }

    #[test]
    fn long_and_unprintable_words_are_tamed() {
        let error = refuse(403, "AccessDenied", &format!("a\nb\u{1b}[31m{}", "x".repeat(1000))).to_string();
        assert!(error.len() < 600 && !error.chars().any(char::is_control), "{error}");
    }
}
