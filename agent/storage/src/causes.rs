//! What lies behind an error of the network: its causes, as words, and what TLS had against a store. Pure.

use std::error::Error;
use std::io;

use crate::error::StoreError;
use crate::http::ProxyError;

/// Longest quotation of a store's words.
const MAX_WORDS: usize = 400;

/// What it means where a certificate is refused in the words of a library.
const CERTIFICATE_FAULTS: [(&str, &str); 3] = [
    ("UnsupportedCertVersion", NAMELESS),
    ("not valid for any names", NAMELESS),
    (
        "CaUsedAsEndEntity",
        "it is a CA certificate, which is accepted as a server certificate only if it is in the CA bundle",
    ),
];
const NAMELESS: &str = "it has no subjectAltName; issue a new certificate, for example with `openssl req -x509` and \
                        `-addext subjectAltName=DNS:HOST` (or IP:ADDRESS)";

/// The refusal of a certificate, or of TLS altogether, wherever it is among the causes. `kind` is the field of the
/// location's spec. Where it is that of a proxy, the proxy is named.
pub(crate) fn tls_refusal(
    kind: &str,
    (store, endpoint): (&str, &str),
    error: &(dyn Error + 'static),
) -> Option<StoreError> {
    let proxy = find::<ProxyError>(error);
    let endpoint = match proxy {
        Some(ProxyError { proxy, variable, .. }) => format!("the proxy {proxy} set in {variable}"),
        None => endpoint.to_owned(),
    };
    let untrusted = |words: String| {
        let meant = CERTIFICATE_FAULTS.iter().find(|(told, _)| words.contains(told));
        let words = meant.map_or(words.clone(), |(_, meant)| format!("{words}: {meant}"));
        StoreError::UntrustedCertificate { endpoint: endpoint.clone(), words }
    };
    let Some(error) = find::<rustls::Error>(error) else {
        // TLS of another version of rustls than ours would still say so in words.
        let words = describe_causes(error);
        return words.contains("invalid peer certificate").then(|| untrusted(words));
    };
    Some(match error {
        rustls::Error::InvalidCertificate(_) | rustls::Error::NoCertificatesPresented => untrusted(error.to_string()),
        rustls::Error::InvalidMessage(_) => {
            let advice = match proxy {
                Some(ProxyError { variable, .. }) => {
                    format!("use http:// in {variable}; the connection to the store still uses TLS")
                }
                None => format!("check whether spec.{kind}.endpoint should be http://"),
            };
            StoreError::InvalidConfiguration { words: format!("{endpoint} does not speak TLS ({error}): {advice}") }
        }
        rustls::Error::PeerIncompatible(_) | rustls::Error::AlertReceived(_) => StoreError::InvalidConfiguration {
            words: format!(
                "{endpoint} and Lifeboat have no TLS version or cipher in common ({error}): check its TLS settings"
            ),
        },
        _ => StoreError::Unavailable { store: store.to_owned(), words: format!("{endpoint}: {error}") },
    })
}

/// What a proxy that reads the requests answered in place of the store: its own pages, and that it wants a password.
pub(crate) fn proxy_refusal(proxy: &str, store: &str, (status, is_html): (u16, bool)) -> Option<StoreError> {
    let words = format!("HTTP {status} from {proxy} (to bypass the proxy, add the store to NO_PROXY)");
    match (status, is_html) {
        (407, _) | (403, true) => Some(StoreError::InvalidConfiguration { words: format!("{store}: {words}") }),
        (500..=599, true) => Some(StoreError::Unavailable { store: store.to_owned(), words }),
        (_, _) => None,
    }
}

pub(crate) fn shorten(text: &str) -> String {
    let clean = text.trim().trim_end_matches('.').chars().map(|c| if c.is_control() { ' ' } else { c });
    clean.take(MAX_WORDS).collect()
}

/// An error and its causes, also those that `io::Error` hides from `source()`.
fn causes<'a>(error: &'a (dyn Error + 'static)) -> Vec<&'a (dyn Error + 'static)> {
    let mut all = vec![error];
    let mut current = error;
    while let Some(cause) = match current.downcast_ref::<io::Error>().and_then(io::Error::get_ref) {
        Some(inner) => Some(inner as &(dyn Error + 'static)),
        None => current.source(),
    } {
        all.push(cause);
        current = cause;
    }
    all
}

pub(crate) fn find<'a, E: Error + 'static>(error: &'a (dyn Error + 'static)) -> Option<&'a E> {
    causes(error).into_iter().find_map(|cause| cause.downcast_ref::<E>())
}

/// The causes as one line, without layers that only repeat or announce the next.
pub(crate) fn describe_causes(error: &(dyn Error + 'static)) -> String {
    const ANNOUNCEMENTS: [&str; 5] =
        ["dispatch failure", "io error", "client error (Connect)", "other", "streaming error"];
    let mut words: Vec<String> = Vec::new();
    for text in causes(error).into_iter().map(ToString::to_string) {
        if ANNOUNCEMENTS.contains(&text.as_str()) || words.last().is_some_and(|last| last.contains(&text)) {
            continue;
        }
        words.push(text);
    }
    if words.is_empty() {
        return shorten(&error.to_string());
    }
    shorten(&words.join(": "))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn causes_hidden_in_io_errors_are_found() {
        let tls = rustls::Error::InvalidCertificate(rustls::CertificateError::UnknownIssuer);
        let hidden = io::Error::new(io::ErrorKind::InvalidData, tls);
        assert!(find::<rustls::Error>(&hidden).is_some());
        let error = tls_refusal("s3", ("s3://b", "https://s3.example"), &hidden).unwrap();
        assert!(matches!(error, StoreError::UntrustedCertificate { .. }), "{error}");
        assert!(error.to_string().contains("UnknownIssuer") && error.to_string().contains("caBundleRef"), "{error}");
    }
}
