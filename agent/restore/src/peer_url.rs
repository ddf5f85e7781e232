//! Peer URLs as etcd reads them (its client/pkg/types/urls.go): the id of a member is made of these very characters.
//! Pure.

use std::net::IpAddr;

/// Reads one as people type it: a slash at its end is no part of it, nor is the scheme's case.
pub fn parse_peer_url(text: &str) -> Result<String, String> {
    let wrong = || format!("{text:?} is not a valid peer URL: write it as https://HOST:2380");
    let (scheme, rest) = text.trim().split_once("://").ok_or_else(wrong)?;
    let scheme = scheme.to_ascii_lowercase();
    let place = rest.trim_end_matches('/');
    let (host, port) = place.rsplit_once(':').ok_or_else(wrong)?;
    let is_host = match host.strip_prefix('[').and_then(|host| host.strip_suffix(']')) {
        Some(address) => address.split('%').next().is_some_and(|address| address.parse::<IpAddr>().is_ok()),
        None => !host.is_empty() && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte)),
    };
    if !["http", "https"].contains(&scheme.as_str()) || !is_host || port.parse::<u16>().is_err() {
        return Err(wrong());
    }
    Ok(format!("{scheme}://{place}"))
}

/// Whether two are the same to etcd, however they are written.
fn is_same_url(one: &str, other: &str) -> bool {
    scheme_of(one).eq_ignore_ascii_case(scheme_of(other)) && is_same_host_and_port(one, other)
}

pub fn is_among(url: &str, urls: &[String]) -> bool {
    urls.iter().any(|other| is_same_url(url, other))
}

pub fn are_same_urls(one: &[String], other: &[String]) -> bool {
    one.iter().all(|url| is_among(url, other)) && other.iter().all(|url| is_among(url, one))
}

/// Whether two lead to the same host and port, by whatever scheme: peers that took up TLS are who they were.
pub fn is_same_host_and_port(one: &str, other: &str) -> bool {
    place_of(one) == place_of(other)
}

fn scheme_of(url: &str) -> &str {
    url.trim().split_once("://").map_or("", |(scheme, _)| scheme)
}

fn place_of(url: &str) -> (String, &str) {
    let rest = url.trim().split_once("://").map_or(url, |(_, rest)| rest).trim_end_matches('/');
    let (host, port) = rest.rsplit_once(':').unwrap_or((rest, ""));
    let host = host.trim_matches(['[', ']']);
    // An address of IPv6 has many spellings.
    (host.parse::<IpAddr>().map_or_else(|_| host.to_ascii_lowercase(), |address| address.to_string()), port)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_are_read_as_etcd_reads_them() {
        for (typed, read) in [
            ("https://10.0.0.1:2380", "https://10.0.0.1:2380"),
            (" HTTPS://Master-0.example:2380/ ", "https://Master-0.example:2380"),
            ("http://[fd00::1]:2380", "http://[fd00::1]:2380"),
        ] {
            assert_eq!(parse_peer_url(typed).as_deref(), Ok(read));
        }
        for typed in [
            "10.0.0.1:2380",
            "https://10.0.0.1",
            "https://10.0.0.1:2380/etcd",
            "https://fd00::1:2380",
            "https://:2380",
            "https://a:b",
            "ftp://a:1",
            "m1=https://a:2380",
            "https://a:2380,https://b:2380",
            "",
        ] {
            assert!(parse_peer_url(typed).unwrap_err().contains("https://HOST:2380"), "{typed}");
        }
    }

    #[test]
    fn one_place_has_many_spellings() {
        assert!(is_same_url("https://Master-0:2380/", "HTTPS://master-0:2380"));
        assert!(is_same_url("https://[fd00:0:0::1]:2380", "https://[FD00::1]:2380"));
        assert!(
            !is_same_url("http://a:2380", "https://a:2380") && is_same_host_and_port("http://a:2380", "https://a:2380")
        );
        assert!(
            !is_same_host_and_port("https://a:2380", "https://a:2381")
                && !is_same_host_and_port("https://a:2380", "https://b:2380")
        );
    }
}
