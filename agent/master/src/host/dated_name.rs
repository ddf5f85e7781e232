//! File names with `{time}` in them, as the bytes that they are: not every name is UTF-8. Pure.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::{OsStrExt, OsStringExt};

pub const TIME: &str = "{time}";
/// Bytes of a time, such as `20261124-020304`.
const LENGTH: usize = 15;

pub fn has_time(pattern: &OsStr) -> bool {
    memchr::memmem::find(pattern.as_bytes(), TIME.as_bytes()).is_some()
}

pub fn insert_time(pattern: &OsStr, time: &str) -> OsString {
    let (mut name, mut rest) = (Vec::new(), pattern.as_bytes());
    while let Some(at) = memchr::memmem::find(rest, TIME.as_bytes()) {
        name.extend_from_slice(&rest[..at]);
        name.extend_from_slice(time.as_bytes());
        rest = &rest[at + TIME.len()..];
    }
    name.extend_from_slice(rest);
    OsString::from_vec(name)
}

pub fn matches_dated_name(name: &OsStr, pattern: &OsStr) -> bool {
    let Some(at) = memchr::memmem::find(pattern.as_bytes(), TIME.as_bytes()) else { return name == pattern };
    let time = name.as_bytes().get(at..at + LENGTH).and_then(|time| std::str::from_utf8(time).ok());
    time.is_some_and(|time| {
        let is_time =
            time.bytes().enumerate().all(|(at, byte)| if at == 8 { byte == b'-' } else { byte.is_ascii_digit() });
        is_time && insert_time(pattern, time) == name
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_byte_of_a_name_stays_but_the_time() {
        // Größe, in Latin-1.
        let pattern = OsStr::from_bytes(b"gr\xf6\xdfe-{time}.db");
        let name = insert_time(pattern, "20261124-020304");
        assert_eq!(name.as_bytes(), b"gr\xf6\xdfe-20261124-020304.db");
        assert!(has_time(pattern) && !has_time(&name) && matches_dated_name(&name, pattern));
        for other in [&b"gr\xf6se-20261124-020304.db"[..], b"gr\xf6\xdfe-20261124.db", b"gr\xf6\xdfe-{time}.db", b""] {
            assert!(!matches_dated_name(OsStr::from_bytes(other), pattern), "{other:?}");
        }
        let twice = OsStr::new("{time}/{time}");
        assert!(matches_dated_name(&insert_time(twice, "20261124-020304"), twice));
        assert!(!matches_dated_name(OsStr::new("20261124-020304/20261124-020305"), twice));
    }
}
