//! The keys of an S3 store, by the names that people and their other tools give them. Pure.
//!
//! Named as AWS' tools name them, as k3s, Longhorn and MinIO do, or in one value that is a whole file: Velero's
//! `cloud`, rclone's configuration.

use std::borrow::Cow;
use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Secret;
use lifeboat_cli::input::{is_invisible, is_smart_quote};
use lifeboat_storage::S3Credentials;

use super::LocationError;
use super::key_file::{choose_keys, parse_keys};

/// A value without the byte order mark of an editor, and the quotes that `kubectl create secret --from-env-file` keeps.
fn bare(value: &str) -> &str {
    let value = value.trim_matches(|c: char| c.is_whitespace() || is_invisible(c));
    let within = |quote| value.strip_prefix(quote)?.strip_suffix(quote);
    let typographic = || value.strip_prefix(is_smart_quote)?.strip_suffix(is_smart_quote);
    within('"').or_else(|| within('\'')).or_else(typographic).unwrap_or(value)
}

/// What a Secret has; an API server lets `stringData` win.
pub(super) fn entries_of(secret: &Secret) -> BTreeMap<String, String> {
    let bytes = secret.data.iter().flatten().map(|(key, bytes)| (key, String::from_utf8_lossy(&bytes.0)));
    let texts = secret.string_data.iter().flatten().map(|(key, text)| (key, Cow::from(text)));
    bytes.chain(texts).map(|(key, value)| (key.clone(), bare(&value).to_owned())).collect()
}

/// The keys of a Secret, from an API server or as people write it. A line break at the end, as `echo KEY | base64`
/// leaves it, is no part of a key.
pub fn credentials_of(name: &str, secret: &Secret) -> Result<S3Credentials, LocationError> {
    let values = entries_of(secret);
    choose_keys(&values).or_else(|missing| {
        let within = values.values().find_map(|text| parse_keys(text).ok());
        within.ok_or_else(|| {
            let keys = values.keys().map(String::as_str).collect::<Vec<_>>().join(", ");
            let there = if keys.is_empty() { "it is empty".to_owned() } else { format!("it has {keys}") };
            LocationError::CredentialsMissing(format!(
                "Secret {name:?} (spec.s3.credentialsSecretRef) has no key {missing}: add it ({there})"
            ))
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::location::tests::secret;

    fn read(credentials: S3Credentials) -> (String, String, Option<String>) {
        (credentials.access_key_id, credentials.secret_access_key, credentials.session_token)
    }

    #[test]
    fn keys_are_found_by_the_names_that_other_tools_give_them() {
        for (id, secret_key) in [
            ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"),
            ("aws_access_key_id", "aws_secret_access_key"),
            ("accessKeyId", "secretAccessKey"),
            ("accesskey", "secretkey"),
            ("access-key", "secret-key"),
            ("ACCESS_KEY_ID", "ACCESS_SECRET_KEY"),
            ("etcd-s3-access-key", "etcd-s3-secret-key"),
        ] {
            let found = credentials_of("s", &secret(&[(id, "a\n"), (secret_key, " b\r\n"), ("bucket", "x")]));
            assert_eq!(read(found.unwrap()), ("a".into(), "b".into(), None), "{id}");
        }
        let quoted = [("AWS_ACCESS_KEY_ID", "\u{feff}\"a\""), ("AWS_SECRET_ACCESS_KEY", "'b'\n")];
        assert_eq!(read(credentials_of("s", &secret(&quoted)).unwrap()), ("a".into(), "b".into(), None));
        // Those of AWS count, whatever else lies there.
        let both = [("accesskey", "x"), ("AWS_ACCESS_KEY_ID", "a"), ("AWS_SECRET_ACCESS_KEY", "b")];
        assert_eq!(read(credentials_of("s", &secret(&both)).unwrap()).0, "a");
        let two = [("old-access-key", "x"), ("access-key", "a"), ("secret-key", "b")];
        let error = credentials_of("s", &secret(&two)).unwrap_err().to_string();
        assert!(error.contains("no key AWS_ACCESS_KEY_ID") && error.contains("old-access-key"), "{error}");
    }

    #[test]
    fn a_secret_may_hold_the_whole_file_of_another_tool() {
        for (key, text) in [
            ("cloud", "[default]\naws_access_key_id=a\naws_secret_access_key=b\n"),
            ("rclone.conf", "[offsite]\ntype = s3\nprovider = Minio\naccess_key_id = a\nsecret_access_key = b\n"),
            (
                "credentials",
                "# mine\n[other]\naws_access_key_id=x\naws_secret_access_key=y\n[default]\naws_access_key_id = \
                 a\naws_secret_access_key = b",
            ),
            ("one line.json", "{\"accessKey\":\"a\",\"secretKey\":\"b\",\"expires\":1}"),
            ("keys.json", "{\n  \"accessKey\": \"a\",\n  \"secretKey\": \"b\",\n  \"api\": \"s3v4\"\n}"),
            ("env", "export AWS_ACCESS_KEY_ID='a'\r\nexport AWS_SECRET_ACCESS_KEY=\"b\"\r\n"),
        ] {
            let found = credentials_of("s", &secret(&[(key, text)]));
            assert_eq!(read(found.unwrap()), ("a".into(), "b".into(), None), "{key}");
        }
    }

    #[test]
    fn a_missing_key_is_named_and_no_value_is_shown() {
        for keys in [&[("AWS_ACCESS_KEY_ID", "hush")][..], &[("user", "hush"), ("password", "hush")], &[]] {
            let error = credentials_of("offsite", &secret(keys)).unwrap_err();
            assert_eq!(error.reason(), lifeboat_crds::Reason::CredentialsMissing);
            let words = error.to_string();
            assert!(
                words.contains("offsite") && words.contains("has no key AWS_") && !words.contains("hush"),
                "{words}"
            );
            assert!(keys.iter().all(|(key, _)| words.contains(key)), "{words}");
        }
    }

    #[test]
    fn an_empty_session_token_is_none() {
        let keys = [("AWS_ACCESS_KEY_ID", "a"), ("AWS_SECRET_ACCESS_KEY", "b"), ("AWS_SESSION_TOKEN", "")];
        assert!(credentials_of("s", &secret(&keys)).unwrap().session_token.is_none());
        let keys = [("AWS_ACCESS_KEY_ID", "a"), ("AWS_SECRET_ACCESS_KEY", "b"), ("AWS_SESSION_TOKEN", "c\n")];
        assert_eq!(credentials_of("s", &secret(&keys)).unwrap().session_token.as_deref(), Some("c"));
    }
}
