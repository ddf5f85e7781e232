//! How a store wants to be spoken to, where stores differ and nobody says it: whether it takes checksum headers,
//! whether bodies must be signed, and whether the bucket stands in the path or in the host's name. Found out by the
//! first call that is refused for it, kept as long as the store is open.

use std::sync::{Mutex, PoisonError};

use aws_sdk_s3::config::http::HttpResponse;
use aws_sdk_s3::config::{Builder, RequestChecksumCalculation, ResponseChecksumValidation};
use aws_sdk_s3::error::{ProvideErrorMetadata, SdkError};

use super::client::S3ChecksumMode;

/// `when_required` for stores that refuse checksums with what is written, by the name that all SDKs of AWS read.
pub(super) const CALCULATION: &str = "AWS_REQUEST_CHECKSUM_CALCULATION";
/// The same for what is read.
pub(super) const VALIDATION: &str = "AWS_RESPONSE_CHECKSUM_VALIDATION";

/// Codes of stores that take the bucket in the host's name alone: Aliyun's, Tencent's, Huawei's.
pub(super) const WANT_BUCKET_IN_HOST: [&str; 3] =
    ["SecondLevelDomainForbidden", "PathStyleDomainForbidden", "VirtualHostDomainRequired"];

/// Refusals of status 400 and 501 that have another cause than a header.
const OTHER_CAUSES: [&str; 11] = [
    // Bytes that changed on the way: never a reason to do without what found it.
    "BadDigest",
    "XAmzContentChecksumMismatch",
    "XAmzContentSHA256Mismatch",
    "IncompleteBody",
    "RequestTimeout",
    "ExpiredToken",
    "AuthorizationHeaderMalformed",
    "EntityTooLarge",
    "EntityTooSmall",
    "InvalidPart",
    "InvalidPartOrder",
];

/// How a call is made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct CallOptions {
    /// Whether checksums go along with what is written.
    pub(super) proves_writes: bool,
    /// Whether they are asked for with what is read.
    pub(super) proves_reads: bool,
    /// Whether the signature covers the body of what is written.
    pub(super) signs_bodies: bool,
    /// `endpoint/bucket/key` instead of `bucket.endpoint/key`.
    is_path_style: bool,
}

/// What a refusal may be about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RefusalCause {
    Checksums,
    /// The store took the word that stands for the signature of a body for one.
    Body,
    /// Something on the way, or the store itself, does not sign what we do.
    Signature,
    /// The host's name does not lead to the bucket.
    Address,
    /// The bucket must not stand in the path.
    Path,
}

impl CallOptions {
    pub(super) fn apply(self, settings: Builder) -> Builder {
        let Self { proves_writes, proves_reads, signs_bodies: _, is_path_style } = self;
        let (calculate, validate) = (
            if proves_writes {
                RequestChecksumCalculation::WhenSupported
            } else {
                RequestChecksumCalculation::WhenRequired
            },
            if proves_reads {
                ResponseChecksumValidation::WhenSupported
            } else {
                ResponseChecksumValidation::WhenRequired
            },
        );
        settings
            .force_path_style(is_path_style)
            .request_checksum_calculation(calculate)
            .response_checksum_validation(validate)
    }

    /// Another manner that may help against a refusal.
    fn instead(self, complaint: RefusalCause) -> Option<Self> {
        let other = match complaint {
            RefusalCause::Checksums => Self { proves_writes: false, proves_reads: false, ..self },
            RefusalCause::Body => Self { signs_bodies: true, ..self },
            RefusalCause::Signature => Self { signs_bodies: true, proves_writes: false, proves_reads: false, ..self },
            RefusalCause::Address => Self { is_path_style: true, ..self },
            RefusalCause::Path => Self { is_path_style: false, ..self },
        };
        (other != self).then_some(other)
    }
}

/// The manner of one store, as far as it is known.
#[derive(Debug)]
pub(super) struct LearnedCallOptions {
    known: Mutex<KnownCallOptions>,
}

#[derive(Debug, Clone, Copy)]
struct KnownCallOptions {
    manner: CallOptions,
    /// Whether the bucket is known to be reached so, or cannot be reached otherwise.
    is_address_known: bool,
}

impl LearnedCallOptions {
    /// What is known before anything was asked.
    pub(super) fn begin(
        is_path_style: bool,
        signs_bodies: bool,
        endpoint: Option<&str>,
        checksums: S3ChecksumMode,
    ) -> Self {
        let wants = |variable: &str| {
            let asked = std::env::var(variable).is_ok_and(|value| value.eq_ignore_ascii_case("when_required"));
            checksums == S3ChecksumMode::WhenSupported && !asked
        };
        let (proves_writes, proves_reads) = (wants(CALCULATION), wants(VALIDATION));
        let manner = CallOptions { proves_writes, proves_reads, signs_bodies, is_path_style };
        Self { known: Mutex::new(KnownCallOptions { manner, is_address_known: is_path_style || endpoint.is_none() }) }
    }

    fn known(&self) -> KnownCallOptions {
        *self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn current(&self) -> CallOptions {
        self.known().manner
    }

    fn keep(&self, manner: CallOptions, is_address_known: bool) {
        *self.known.lock().unwrap_or_else(PoisonError::into_inner) = KnownCallOptions { manner, is_address_known };
    }

    /// Asks a question, and again in another manner where the store refuses the one it was asked in. An answer other
    /// than that refusal is kept, and so is the manner that it came to.
    pub(super) async fn ask<T, E, Answer>(
        &self,
        question: impl Fn(CallOptions) -> Answer,
    ) -> Result<T, SdkError<E, HttpResponse>>
    where
        E: ProvideErrorMetadata,
        Answer: Future<Output = Result<T, SdkError<E, HttpResponse>>>,
    {
        let KnownCallOptions { mut manner, mut is_address_known } = self.known();
        let mut outcome = question(manner).await;
        while let Err(refusal) = &outcome
            && let Some(complaint) = complaint_of(refusal, is_address_known)
            && let Some(other) = manner.instead(complaint)
        {
            let next = question(other).await;
            if next.as_ref().is_err_and(|refusal| !is_better(refusal, complaint)) {
                // Where nothing answered, whatever came to the other question says more.
                return if answer_of(refusal).is_none() { next } else { outcome };
            }
            tracing::info!(?complaint, "the store rejected the request's options; retrying with different options");
            (manner, outcome) = (other, next);
            is_address_known |= matches!(complaint, RefusalCause::Address | RefusalCause::Path);
            self.keep(manner, is_address_known);
        }
        if outcome.is_ok() && !is_address_known {
            self.keep(manner, true);
        }
        outcome
    }
}

/// Status and code of a refusal; nothing where there was no answer.
fn answer_of<E: ProvideErrorMetadata>(refusal: &SdkError<E, HttpResponse>) -> Option<(u16, &str)> {
    let status = refusal.raw_response()?.status().as_u16();
    Some((status, refusal.as_service_error().and_then(ProvideErrorMetadata::code).unwrap_or_default()))
}

fn complaint_of<E: ProvideErrorMetadata>(
    refusal: &SdkError<E, HttpResponse>,
    is_address_known: bool,
) -> Option<RefusalCause> {
    match answer_of(refusal) {
        Some((_, code)) if WANT_BUCKET_IN_HOST.contains(&code) => Some(RefusalCause::Path),
        // The first part of a name was taken for the bucket.
        Some((_, "NoSuchBucket" | "InvalidBucketName")) if !is_address_known => Some(RefusalCause::Address),
        Some((_, "SignatureDoesNotMatch")) => Some(RefusalCause::Signature),
        Some((_, "XAmzContentSHA256Mismatch")) => Some(RefusalCause::Body),
        Some((400 | 501, code)) if !OTHER_CAUSES.contains(&code) => Some(RefusalCause::Checksums),
        // Where every name below that of the host leads to it, the root of a store or some page may answer.
        Some((_, "")) if !is_address_known => Some(RefusalCause::Address),
        Some(_) => None,
        // The bucket's name before that of the host has no address, or no certificate. A host that says nothing at all
        // has both.
        None => {
            let is_silent = match refusal {
                SdkError::DispatchFailure(failure) => failure.is_timeout(),
                _ => true,
            };
            (!is_address_known && !is_silent).then_some(RefusalCause::Address)
        }
    }
}

/// Whether what came to another manner is an answer to the question.
fn is_better<E: ProvideErrorMetadata>(refusal: &SdkError<E, HttpResponse>, complaint: RefusalCause) -> bool {
    match (complaint, answer_of(refusal)) {
        (RefusalCause::Checksums | RefusalCause::Body, Some((status, _))) => !matches!(status, 400 | 500..),
        (RefusalCause::Signature, Some((status, code))) => !matches!(status, 400 | 403 | 500..) && !code.is_empty(),
        // Some stores take the bucket in the host's name alone, and say so with a redirection or a code of their own.
        (RefusalCause::Address, Some((status, code))) => {
            matches!(status, 400 | 401 | 404 | 412 | 416 | 501)
                && !matches!(code, "NoSuchBucket" | "InvalidBucketName" | "")
                || matches!(code, "AccessDenied" | "InvalidAccessKeyId" | "SignatureDoesNotMatch")
        }
        (RefusalCause::Path, Some((status, code))) => status < 500 && !WANT_BUCKET_IN_HOST.contains(&code),
        (_, None) => false,
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, clippy::result_large_err)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use aws_sdk_s3::error::ErrorMetadata;
    use aws_sdk_s3::operation::put_object::PutObjectError;
    use aws_sdk_s3::primitives::SdkBody;

    use super::*;

    type Answer = Result<(), SdkError<PutObjectError, HttpResponse>>;

    fn refuse(status: u16, code: &str) -> Answer {
        let told = PutObjectError::generic(ErrorMetadata::builder().code(code).build());
        Err(SdkError::service_error(told, HttpResponse::new(status.try_into().unwrap(), SdkBody::empty())))
    }

    /// How a store that answers so is spoken to in the end, whether it answers then, and how often it was asked.
    async fn settle(store: impl Fn(CallOptions) -> Answer) -> (CallOptions, bool, u32) {
        settle_from(LearnedCallOptions::begin(true, false, None, S3ChecksumMode::WhenSupported), store).await
    }

    async fn settle_from(
        manners: LearnedCallOptions,
        store: impl Fn(CallOptions) -> Answer,
    ) -> (CallOptions, bool, u32) {
        let asked = AtomicU32::new(0);
        let outcome = manners.ask(|manner| {
            asked.fetch_add(1, Ordering::Relaxed);
            std::future::ready(store(manner))
        });
        let is_answered = outcome.await.is_ok();
        (manners.current(), is_answered, asked.into_inner())
    }

    #[tokio::test]
    async fn a_store_is_spoken_to_as_it_wants() {
        let first = CallOptions { proves_writes: true, proves_reads: true, signs_bodies: false, is_path_style: true };
        let plain = CallOptions { proves_writes: false, proves_reads: false, ..first };
        let signs = |manner: CallOptions| manner.signs_bodies;
        let proves = |manner: CallOptions| manner.proves_writes;
        let wants_bodies =
            settle(|manner| if signs(manner) { Ok(()) } else { refuse(400, "XAmzContentSHA256Mismatch") });
        assert_eq!(wants_bodies.await, (CallOptions { signs_bodies: true, ..first }, true, 2));
        let drops_headers = settle(|manner| if proves(manner) { refuse(403, "SignatureDoesNotMatch") } else { Ok(()) });
        assert_eq!(drops_headers.await, (CallOptions { signs_bodies: true, ..plain }, true, 2));
        for (status, code) in [(400, "InvalidArgument"), (501, "NotImplemented"), (400, "InvalidDigest")] {
            let refuses = settle(|manner| if proves(manner) { refuse(status, code) } else { Ok(()) });
            assert_eq!(refuses.await, (plain, true, 2), "{code}");
        }
    }

    #[tokio::test]
    async fn a_store_that_wants_the_bucket_in_the_hosts_name_gets_it_there() {
        let first = LearnedCallOptions::begin(true, false, None, S3ChecksumMode::WhenSupported).current();
        for code in WANT_BUCKET_IN_HOST {
            let asked = settle(|manner| if manner.is_path_style { refuse(403, code) } else { Ok(()) });
            assert_eq!(asked.await, (CallOptions { is_path_style: false, ..first }, true, 2), "{code}");
            assert_eq!(settle(|_| refuse(403, code)).await, (first, false, 2), "{code}");
        }
    }

    /// As nip.io and dnsmasq lead every name to MinIO, which then lists its buckets, or to the page of an ingress.
    #[tokio::test]
    async fn a_page_under_the_buckets_name_is_no_answer_of_the_bucket() {
        let begin =
            || LearnedCallOptions::begin(false, false, Some("http://s3.example"), S3ChecksumMode::WhenSupported);
        let first = begin().current();
        for status in [200, 403, 404, 503] {
            let wants_path = |manner: CallOptions| if manner.is_path_style { Ok(()) } else { refuse(status, "") };
            let found = (CallOptions { is_path_style: true, ..first }, true, 2);
            assert_eq!(settle_from(begin(), wants_path).await, found, "{status}");
            assert_eq!(settle_from(begin(), |_| refuse(status, "")).await, (first, false, 2), "{status}");
        }
    }

    #[tokio::test]
    async fn a_refusal_that_another_manner_does_not_mend_changes_nothing() {
        let first = LearnedCallOptions::begin(true, false, None, S3ChecksumMode::WhenSupported).current();
        for (status, code, asked) in [
            (403, "SignatureDoesNotMatch", 2),
            (400, "XAmzContentSHA256Mismatch", 2),
            (400, "InvalidArgument", 2),
            (403, "AccessDenied", 1),
            (400, "BadDigest", 1),
            (503, "SlowDown", 1),
        ] {
            assert_eq!(settle(|_| refuse(status, code)).await, (first, false, asked), "{code}");
        }
    }
}
