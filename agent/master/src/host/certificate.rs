//! When a certificate ends, and whom it names. Reads one file; judges nothing else of it, TLS does.

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use lifeboat_cli::input::{MAX_INPUT_BYTES, read_regular_file};
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;
use x509_parser::pem::Pem;

#[derive(Debug, thiserror::Error)]
pub enum CertificateError {
    #[error("certificate {path} cannot be read: {source}")]
    Unreadable { path: PathBuf, source: std::io::Error },
    #[error("{path} does not contain a PEM-encoded certificate: {words}")]
    NotPem { path: PathBuf, words: String },
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CertificateNames {
    addresses: Vec<IpAddr>,
    names: Vec<String>,
}

impl CertificateNames {
    pub fn all(&self) -> impl Iterator<Item = String> {
        self.names.iter().cloned().chain(self.addresses.iter().map(IpAddr::to_string))
    }

    pub fn contains(&self, host: &str) -> bool {
        let bare = host.trim_start_matches('[').trim_end_matches(']');
        match bare.parse::<IpAddr>() {
            Ok(address) => self.addresses.contains(&address),
            Err(_) => self.names.iter().any(|name| {
                let below = name.strip_prefix("*.").and_then(|above| Some((bare.split_once('.')?.1, above)));
                name.eq_ignore_ascii_case(bare) || below.is_some_and(|(own, above)| own.eq_ignore_ascii_case(above))
            }),
        }
    }
}

/// The end of the first certificate in a PEM file, which is the one shown to the other side.
pub fn read_not_after(path: &Path) -> Result<Timestamp, CertificateError> {
    read_first(path, not_after)
}

pub fn parse_not_after(bytes: &[u8]) -> Result<Timestamp, String> {
    parse_first(bytes, not_after)
}

fn not_after(certificate: &X509Certificate<'_>) -> Result<Timestamp, String> {
    Timestamp::from_second(certificate.validity().not_after.timestamp()).map_err(|error| error.to_string())
}

pub fn read_names(path: &Path) -> Result<CertificateNames, CertificateError> {
    read_first(path, |certificate| {
        let names = certificate.subject_alternative_name().map_err(|error| error.to_string())?;
        let mut found = CertificateNames::default();
        for name in names.iter().flat_map(|names| &names.value.general_names) {
            match name {
                GeneralName::DNSName(name) => found.names.push((*name).to_owned()),
                GeneralName::IPAddress(bytes) => found.addresses.extend(address_of(bytes)),
                _ => {}
            }
        }
        Ok(found)
    })
}

/// Who a client is for Kubernetes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificateSubject {
    pub user: String,
    pub groups: Vec<String>,
}

pub fn parse_subject(bytes: &[u8]) -> Result<CertificateSubject, String> {
    parse_first(bytes, |certificate| {
        let subject = certificate.subject();
        let user = subject.iter_common_name().find_map(|name| name.as_str().ok()).ok_or("it has no common name")?;
        let groups = subject.iter_organization().filter_map(|name| name.as_str().ok()).map(str::to_owned).collect();
        Ok(CertificateSubject { user: user.to_owned(), groups })
    })
}

fn address_of(bytes: &[u8]) -> Option<IpAddr> {
    let four = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    four.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()
}

fn read_first<T>(
    path: &Path,
    read: impl FnOnce(&X509Certificate<'_>) -> Result<T, String>,
) -> Result<T, CertificateError> {
    let bytes = read_regular_file(path, MAX_INPUT_BYTES)
        .map_err(|source| CertificateError::Unreadable { path: path.to_owned(), source })?;
    parse_first(&bytes, read).map_err(|words| CertificateError::NotPem { path: path.to_owned(), words })
}

fn parse_first<T>(bytes: &[u8], read: impl FnOnce(&X509Certificate<'_>) -> Result<T, String>) -> Result<T, String> {
    for pem in Pem::iter_from_buffer(bytes) {
        let pem = pem.map_err(|error| error.to_string())?;
        if pem.label == "CERTIFICATE" {
            return read(&pem.parse_x509().map_err(|error| error.to_string())?);
        }
    }
    Err("it has no BEGIN CERTIFICATE block".to_owned())
}

#[cfg(any(test, feature = "fixtures"))]
pub mod fixtures {
    /// Good for the year 2020.
    pub const ENDED: &str = "-----BEGIN CERTIFICATE-----\n\
        MIIBBjCBrgIBATAKBggqhkjOPQQDAjAQMQ4wDAYDVQQDDAVlbmRlZDAeFw0yMDAx\n\
        MDEwMDAwMDBaFw0yMTAxMDEwMDAwMDBaMBAxDjAMBgNVBAMMBWVuZGVkMFkwEwYH\n\
        KoZIzj0CAQYIKoZIzj0DAQcDQgAEK0gK/8RyhLkZ5MF/gL9HBLZLD1htyqG24+oB\n\
        n4UTymZnd7fiB/9cv6aWkiACOTS+9AQJqkA7UPwleeLT75/bHDAKBggqhkjOPQQD\n\
        AgNHADBEAiAnndN23esVfy50ZHI7fHTumcCZHc+gsUbRKxAA42cPmQIgFCCWtIMo\n\
        0uKq1hQACGlcSutU1EZpLQ7wDWgoEZltFVI=\n\
        -----END CERTIFICATE-----\n";
}

#[cfg(test)]
mod tests {
    use lifeboat_etcd::server::TestPki;

    use super::*;

    #[test]
    fn files_without_a_certificate_say_so() {
        for text in ["", "hello", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"] {
            assert!(parse_first(text.as_bytes(), |_| Ok(())).is_err(), "{text:?}");
        }
        let words = read_not_after(Path::new("/nonexistent/client.crt")).unwrap_err().to_string();
        assert!(words.contains("/nonexistent/client.crt"), "{words}");
    }

    #[test]
    fn a_host_is_named_by_its_address_its_name_or_the_domain_above() {
        let names = CertificateNames {
            addresses: vec!["10.0.0.11".parse().unwrap(), "::1".parse().unwrap()],
            names: vec!["master-1".into(), "*.etcd.corp".into()],
        };
        for host in ["10.0.0.11", "[::1]", "Master-1", "a.etcd.corp"] {
            assert!(names.contains(host), "{host}");
        }
        for host in ["127.0.0.1", "localhost", "etcd.corp", "b.a.etcd.corp"] {
            assert!(!names.contains(host), "{host}");
        }
    }

    #[test]
    fn kubeadms_client_certificate_ends_in_a_year() {
        let days =
            read_not_after(&TestPki::by_kubeadm().client().cert).unwrap().duration_since(Timestamp::now()).as_hours()
                / 24;
        assert!((364..=366).contains(&days), "{days} days");
    }
}
