//! What is said of a store that can only be a slip of the pen, and would fail with worse words. Pure.

use lifeboat_crds::location::{AzureLocation, GcsLocation, S3Location};
use lifeboat_storage::StoreError;

use super::bucket::LocationBucket;

/// Refuses an endpoint that holds the bucket, as consoles and URLs show it, and a region by its name for people.
pub fn check_spec(location: &LocationBucket<'_>) -> Result<(), StoreError> {
    let refuse = |words: String| Err(StoreError::InvalidConfiguration { words });
    let kind = location.field();
    if let LocationBucket::S3(S3Location { region: Some(region), .. }) = location
        && region.contains(|c: char| !c.is_ascii_graphic())
    {
        return refuse(format!(
            "spec.s3.region {region:?} is not a valid region: use the region code, such as eu-central-1"
        ));
    }
    // One with a password or a signature is refused later, without repeating it.
    let Some(endpoint) = location.endpoint().filter(|endpoint| !endpoint.contains(['@', '?'])) else { return Ok(()) };
    let (field, other) = match location {
        LocationBucket::S3(S3Location { bucket, .. }) | LocationBucket::Gcs(GcsLocation { bucket, .. }) => {
            ("bucket", without_bucket(endpoint, bucket))
        }
        LocationBucket::Azure(AzureLocation { container, .. }) => ("container", without_container(endpoint, container)),
    };
    match other {
        Some(other) => refuse(format!(
            "spec.{kind}.endpoint {endpoint:?} includes the {field}, which belongs in spec.{kind}.{field} only: set \
             the endpoint to {other:?}, and put any path after the {field} into spec.{kind}.prefix"
        )),
        None => Ok(()),
    }
}

/// The endpoint without the container, where it follows the account or is all that an address of Azure's own has for a
/// path.
fn without_container(endpoint: &str, container: &str) -> Option<String> {
    let (before, last) = endpoint.trim_end_matches('/').rsplit_once('/')?;
    let follows_account = before.split_once("://")?.1.contains('/');
    let has_account = before.contains(".blob.");
    (last == container && (follows_account || has_account)).then(|| before.to_owned())
}

/// The endpoint without the bucket, where it is in its path or, as with the names that AWS and others give buckets, its
/// host.
fn without_bucket(endpoint: &str, bucket: &str) -> Option<String> {
    let (scheme, rest) = endpoint.split_once("://")?;
    let (host, path) = rest.split_once('/').unwrap_or((rest, ""));
    if path.split('/').any(|part| part == bucket) {
        let before: Vec<&str> = path.split('/').take_while(|part| *part != bucket).collect();
        let path = before.iter().map(|part| format!("/{part}")).collect::<String>();
        return Some(format!("{scheme}://{host}{path}"));
    }
    let other = host.strip_prefix(bucket)?.strip_prefix('.')?;
    let is_of_buckets = other.starts_with("s3.") || other.starts_with("s3-") || other.contains("digitaloceanspaces.");
    is_of_buckets.then(|| format!("{scheme}://{other}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(endpoint: Option<&str>, region: Option<&str>) -> String {
        let spec = serde_json::json!({"bucket": "etcd", "endpoint": endpoint, "region": region});
        check_spec(&LocationBucket::S3(&serde_json::from_value(spec).unwrap()))
            .map_or_else(|error| error.to_string(), |()| "ok".to_owned())
    }

    #[test]
    fn an_endpoint_that_holds_the_bucket_is_told_without() {
        for (endpoint, expected) in [
            ("https://minio.example.org:9000/etcd", "\"https://minio.example.org:9000\""),
            ("https://minio.example.org:9000/etcd/prod/", "\"https://minio.example.org:9000\""),
            ("https://gateway.example.org/storage/v1/s3/etcd", "\"https://gateway.example.org/storage/v1/s3\""),
            ("https://etcd.s3.eu-central-1.amazonaws.com", "\"https://s3.eu-central-1.amazonaws.com\""),
            ("https://etcd.fra1.digitaloceanspaces.com/", "\"https://fra1.digitaloceanspaces.com\""),
            ("https://etcd.example.org", "ok"),
            ("https://etcd", "ok"),
            ("https://minio.example.org:9000/", "ok"),
            ("https://gateway.example.org/storage/v1/s3", "ok"),
        ] {
            let words = check(Some(endpoint), None);
            assert!(words.contains(expected), "{endpoint}: {words}");
        }
    }

    #[test]
    fn a_signature_in_an_endpoint_is_not_repeated() {
        let words = check(Some("https://s3.example.org/etcd/key?X-Amz-Signature=hush"), None);
        assert!(!words.contains("hush"), "{words}");
    }

    #[test]
    fn an_endpoint_of_azure_ends_in_the_account() {
        for (endpoint, expected) in [
            ("http://azurite:10000/account/etcd", "\"http://azurite:10000/account\""),
            ("https://account.blob.core.windows.net/etcd/", "\"https://account.blob.core.windows.net\""),
            ("http://azurite:10000/account", "ok"),
            // An account may be called as the container is.
            ("http://azurite:10000/etcd", "ok"),
        ] {
            let spec = serde_json::json!({"container": "etcd", "endpoint": endpoint});
            let outcome = check_spec(&LocationBucket::Azure(&serde_json::from_value(spec).unwrap()));
            let words = outcome.map_or_else(|error| error.to_string(), |()| "ok".to_owned());
            assert!(words.contains(expected), "{endpoint}: {words}");
        }
    }

    #[test]
    fn a_region_is_a_code() {
        assert!(check(None, Some("EU (Frankfurt)")).contains("spec.s3.region"));
        assert!(check(None, Some("eu-central-1 ")).contains("such as eu-central-1"));
        assert_eq!(check(None, Some("eu-central-1")), "ok");
    }
}
