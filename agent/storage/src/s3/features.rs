//! What a store tells of itself by the way, in the headers of whatever it answers: whether the bucket keeps versions,
//! and whether it is one in which two who create one object at once may both succeed. Kept as long as the store is
//! open. Pure.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use aws_sdk_s3::config::interceptors::BeforeDeserializationInterceptorContextRef;
use aws_sdk_s3::config::{ConfigBag, Intercept, RuntimeComponents};
use aws_sdk_s3::error::BoxError;

/// The last version of SeaweedFS that looks first and writes then (seaweedfs#8800).
const RACING_SEAWEEDFS: (u32, u32) = (4, 16);

/// What was seen so far.
#[derive(Debug, Default)]
pub(super) struct ObservedFeatures {
    is_versioned: AtomicBool,
    is_ceph: AtomicBool,
    is_racing_seaweedfs: AtomicBool,
}

impl ObservedFeatures {
    /// Whether a deletion leaves the old version in the bucket.
    pub(super) fn is_versioned(&self) -> bool {
        self.is_versioned.load(Ordering::Relaxed)
    }

    /// Ceph creates exclusively, but in a bucket with versions each create is an object of its own (`_do_write_meta` in
    /// rgw_rados.cc).
    pub(super) fn has_racing_creates(&self) -> bool {
        self.is_racing_seaweedfs.load(Ordering::Relaxed)
            || (self.is_ceph.load(Ordering::Relaxed) && self.is_versioned())
    }

    pub(super) fn note<'h>(&self, header: impl Fn(&str) -> Option<&'h str>) {
        for (seen, is_so) in [
            (&self.is_versioned, header("x-amz-version-id").is_some_and(|id| !matches!(id, "" | "null"))),
            (&self.is_ceph, header("x-amz-request-id").is_some_and(is_of_ceph)),
            (&self.is_racing_seaweedfs, header("server").is_some_and(is_racing_seaweedfs)),
        ] {
            if is_so {
                seen.store(true, Ordering::Relaxed);
            }
        }
    }
}

/// `tx000…0a1b2-0065…-1234-default`: a number of 21 hex digits, a time of 10, and the zone.
fn is_of_ceph(request_id: &str) -> bool {
    let is_hex = |text: &str| text.bytes().all(|byte| byte.is_ascii_hexdigit());
    let mut parts = request_id.strip_prefix("tx").unwrap_or_default().split('-');
    matches!((parts.next(), parts.next()), (Some(number), Some(time))
        if number.len() == 21 && time.len() == 10 && is_hex(number) && is_hex(time))
}

/// `SeaweedFS 30GB 4.09`.
fn is_racing_seaweedfs(server: &str) -> bool {
    let version = server.strip_prefix("SeaweedFS ").and_then(|rest| rest.split_whitespace().last()?.split_once('.'));
    let version = version.and_then(|(major, minor)| Some((major.parse().ok()?, minor.parse().ok()?)));
    version.is_some_and(|version: (u32, u32)| version <= RACING_SEAWEEDFS)
}

/// Notes them from every answer, refusals included.
#[derive(Debug)]
pub(super) struct NoteFeatures(pub(super) Arc<ObservedFeatures>);

impl Intercept for NoteFeatures {
    fn name(&self) -> &'static str {
        "lifeboat-features"
    }

    fn read_before_deserialization(
        &self,
        context: &BeforeDeserializationInterceptorContextRef<'_>,
        _components: &RuntimeComponents,
        _settings: &mut ConfigBag,
    ) -> Result<(), BoxError> {
        let headers = context.response().headers();
        self.0.note(|name| headers.get(name));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn races(answers: &[&[(&str, &str)]]) -> bool {
        let features = ObservedFeatures::default();
        for answer in answers {
            features.note(|name| answer.iter().find(|(header, _)| *header == name).map(|(_, value)| *value));
        }
        features.has_racing_creates()
    }

    #[test]
    fn stores_that_are_known_to_race_are_known_by_their_answers() {
        let ceph = ("x-amz-request-id", "tx000003f1d7f2c8a9e4b06-00676a1c2d-5a3f1-default");
        let version = ("x-amz-version-id", "cQnBxTfvPhDNyB9sZkzfcZ1Wq2H0oZC");
        assert!(races(&[&[ceph, version]]));
        assert!(races(&[&[ceph], &[version]]), "each in an answer of its own");
        for server in ["SeaweedFS 30GB 4.09", "SeaweedFS 8000GB 3.80", "SeaweedFS 30GB 4.16"] {
            assert!(races(&[&[("server", server)]]), "{server}");
        }
    }

    #[test]
    fn others_are_left_to_the_probe() {
        let aws = ("x-amz-request-id", "5CXWRF8B9TBSJ3H6");
        let ceph = ("x-amz-request-id", "tx000003f1d7f2c8a9e4b06-00676a1c2d-5a3f1-default");
        for answer in [
            &[ceph][..],
            &[ceph, ("x-amz-version-id", "null")],
            &[aws, ("x-amz-version-id", "cQnBxTfvPhDNyB9sZkzfcZ1Wq2H0oZC"), ("server", "AmazonS3")],
            &[("server", "SeaweedFS 30GB 4.17")],
            &[("server", "SeaweedFS")],
            &[("server", "MinIO")],
            &[("x-amz-request-id", "txt-1")],
        ] {
            assert!(!races(&[answer]), "{answer:?}");
        }
    }
}
