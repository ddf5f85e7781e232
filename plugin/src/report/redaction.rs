//! What must not leave a cluster is taken out of texts and objects. Pure. Too much is taken rather than too little.

use regex::{Captures, Regex};
use serde_json::Value;

/// Stands in the place of what was taken out.
pub const REMOVED: &str = "(removed)";

/// What credentials look like, wherever they stand. Group 1 stays, the rest of the match goes.
const PATTERNS: [&str; 8] = [
    // Private keys, also where a line feed is written as \n, or the end is missing.
    r"(?s)()-----BEGIN [A-Z0-9 ]*PRIVATE KEY-----.*?(?:-----END [A-Z0-9 ]*PRIVATE KEY-----|\z)",
    // User and password of a URL, and everything behind its question mark: signatures, tokens.
    r#"([A-Za-z][A-Za-z0-9+.-]*://)[^\s"'<>`]*@"#,
    r#"([A-Za-z][A-Za-z0-9+.-]*://[^\s"'<>`?]*\?)[^\s"'<>`]+"#,
    // NAME=value, "name": "value", <Name>value, name: value.
    concat!(
        r#"(?i)((?:passw(?:or)?d|passphrase|secret|token|credential|signature|(?:access|api|private|"#,
        r#"secret|client|session|account|encryption)[ _-]?key(?:[ _-]?id)?)\\?["']?[ \t]*(?:[:=>]|"#,
        r#"=>)[ \t]*\\?["']?)[^\s"'<>,;&\\{}\[\]]+"#
    ),
    // Headers.
    r"(?i)(\b(?:bearer|basic)[ \t]+)[A-Za-z0-9+/=._~-]{8,}",
    // JSON web tokens.
    r"()\beyJ[A-Za-z0-9_-]+\.[A-Za-z0-9_-]+(?:\.[A-Za-z0-9_-]*)?",
    // Keys of age and of AWS.
    r"()AGE-(?:SECRET-KEY|PLUGIN)-[0-9A-Z-]+",
    r"()\b(?:AKIA|ASIA)[0-9A-Z]{12,}",
];

/// Takes credentials out of texts.
#[derive(Debug)]
pub struct CredentialRedaction {
    patterns: Vec<Regex>,
}

impl CredentialRedaction {
    /// Ready to work.
    pub fn new() -> Result<Self, regex::Error> {
        Ok(Self { patterns: PATTERNS.iter().map(|pattern| Regex::new(pattern)).collect::<Result<_, _>>()? })
    }

    /// The text without credentials.
    pub fn text(&self, text: &str) -> String {
        let replaced = |text: String, pattern: &Regex| {
            pattern.replace_all(&text, |found: &Captures<'_>| format!("{}{REMOVED}", &found[1])).into_owned()
        };
        self.patterns.iter().fold(text.to_owned(), replaced)
    }
}

/// Takes out of objects what may hold anything: annotations that are not Lifeboat's own, and values of variables.
pub fn strip(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            for (key, field) in fields.iter_mut() {
                match (key.as_str(), &mut *field) {
                    ("annotations", Value::Object(annotations)) => annotations.iter_mut().for_each(strip_annotation),
                    ("env", Value::Array(variables)) => variables.iter_mut().for_each(strip_variable),
                    (_, field) => strip(field),
                }
            }
        }
        Value::Array(items) => items.iter_mut().for_each(strip),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

fn strip_annotation((key, value): (&String, &mut Value)) {
    if !key.starts_with("etcd.lifeboat.dev/") {
        *value = REMOVED.into();
    }
}

fn strip_variable(variable: &mut Value) {
    if let Some(value) = variable.get_mut("value") {
        *value = REMOVED.into();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use serde_json::json;

    #[test]
    fn credentials_go_and_the_text_around_them_stays() {
        let redaction = CredentialRedaction::new().unwrap();
        for (text, redacted) in [
            ("proxy http://jo:pa%40ss@proxy:3128 refused", "proxy http://(removed)proxy:3128 refused"),
            ("GET https://s3/b/k?X-Amz-Signature=0a1b&x=1 403", "GET https://s3/b/k?(removed) 403"),
            ("AWS_SECRET_ACCESS_KEY=wJalr/XUt", "AWS_SECRET_ACCESS_KEY=(removed)"),
            (r#"{"password": "hunter2", "user": "jo"}"#, r#"{"password": "(removed)", "user": "jo"}"#),
            (r#"{\"password\": \"hunter2\", \"user\""#, r#"{\"password\": \"(removed)\", \"user\""#),
            ("<AWSAccessKeyId>abcdef</AWSAccessKeyId>", "<AWSAccessKeyId>(removed)</AWSAccessKeyId>"),
            ("Authorization: Bearer abcdefghij", "Authorization: Bearer (removed)"),
            ("eyJhbGciOi.eyJzdWIi.c2ln expired", "(removed) expired"),
            ("AGE-SECRET-KEY-1QQQQ", "(removed)"),
            ("key AKIAIOSFODNN7EXAMPLE unknown", "key (removed) unknown"),
            ("a\n-----BEGIN EC PRIVATE KEY-----\nMHc\n-----END EC PRIVATE KEY-----\nb", "a\n(removed)\nb"),
            ("-----BEGIN PRIVATE KEY-----\\nMHc", "(removed)"),
            // What helps stays.
            ("credentialsSecretRef:\n  name: offsite", "credentialsSecretRef:\n  name: offsite"),
            ("endpoint: https://minio.example.org:9000/bucket", "endpoint: https://minio.example.org:9000/bucket"),
            ("CredentialsMissing: Secret offsite is missing", "CredentialsMissing: Secret offsite is missing"),
        ] {
            assert_eq!(redaction.text(text), redacted, "{text}");
        }
    }

    #[test]
    fn objects_keep_names_of_variables_and_annotations_and_no_values() {
        let mut object = json!({"metadata": {"annotations": {
            "kubectl.kubernetes.io/last-applied-configuration": "{hunter2}",
            "etcd.lifeboat.dev/pin": "audit"}}, "spec": {"containers": [{"env": [{"name": "HTTPS_PROXY",
                "value": "hunter2"},
            {"name": "KEY", "valueFrom": {"secretKeyRef": {"name": "s", "key": "k"}}}]}]}});
        strip(&mut object);
        let text = object.to_string();
        assert!(!text.contains("hunter2"), "{text}");
        assert!(["audit", "HTTPS_PROXY", "secretKeyRef"].iter().all(|kept| text.contains(kept)), "{text}");
    }

    proptest! {
        #[test]
        fn a_password_never_survives_the_ways_in_which_it_is_written(
            secret in "[A-Za-z0-9/+._~-]{12,40}",
            before in "[ -~]{0,20}",
            after in "[ -~]{0,20}",
            form in 0..6usize,
        ) {
            let written = match form {
                0 => format!("https://user:{secret}@host/"),
                1 => format!("https://host/path?sig={secret}"),
                2 => format!("password={secret}"),
                3 => format!("secretKey: \"{secret}\""),
                4 => format!("\"token\":\"{secret}\""),
                _ => format!("Bearer {secret}"),
            };
            let redacted = CredentialRedaction::new().unwrap().text(&format!("{before} {written} {after}"));
            prop_assert!(!redacted.contains(&secret), "{}", redacted);
        }
    }
}
