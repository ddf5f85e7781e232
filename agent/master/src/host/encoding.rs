//! The text of files that people write on many systems.

use std::io;
use std::path::Path;

use lifeboat_cli::input::{MAX_INPUT_BYTES, read_regular_file};
use zeroize::Zeroizing;

/// The text of bytes as YAML's readers take them: UTF-8, or UTF-16 that begins with its mark, as some editors on
/// Windows save it.
pub fn decode_text(bytes: Vec<u8>) -> io::Result<String> {
    // The bytes may be a key.
    let bytes = Zeroizing::new(bytes);
    let text = decode_utf16(&bytes).unwrap_or_else(|| std::str::from_utf8(&bytes).ok().map(str::to_owned));
    text.ok_or_else(|| {
        io::Error::new(io::ErrorKind::InvalidData, "it is not UTF-8 text, which the kubelet requires: save it as UTF-8")
    })
}

/// Reads a configuration file of the node, within the limit for input files.
pub fn read_text_file(path: &Path) -> io::Result<String> {
    decode_text(std::mem::take(&mut *read_regular_file(path, MAX_INPUT_BYTES)?))
}

/// The text of bytes that begin with the mark of UTF-16; `Some(None)` where they are none all the same.
pub fn decode_utf16(bytes: &[u8]) -> Option<Option<String>> {
    match bytes {
        [0xff, 0xfe, rest @ ..] => Some(utf16(rest, u16::from_le_bytes)),
        [0xfe, 0xff, rest @ ..] => Some(utf16(rest, u16::from_be_bytes)),
        _ => None,
    }
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Option<String> {
    let (units, []) = bytes.as_chunks::<2>() else { return None };
    // Large enough from the start, so that no copy of a key stays in freed memory.
    let mut text = Zeroizing::new(String::with_capacity(units.len() * 3));
    for character in char::decode_utf16(units.iter().copied().map(unit)) {
        text.push(character.ok()?);
    }
    Some(std::mem::take(&mut *text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_read_however_it_was_saved_and_nothing_is_made_up() {
        let text = "name: Größe\n";
        let little: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = text.encode_utf16().flat_map(u16::to_be_bytes).collect();
        for bytes in
            [text.as_bytes().to_vec(), [&[0xff, 0xfe], &little[..]].concat(), [&[0xfe, 0xff], &big[..]].concat()]
        {
            assert_eq!(decode_text(bytes).unwrap(), text);
        }
        let latin = text.chars().map(|letter| u8::try_from(u32::from(letter)).unwrap()).collect();
        for bytes in [latin, vec![0xff, 0xfe, b'a'], vec![0xff, 0xfe, 0, 0xd8]] {
            assert!(decode_text(bytes).unwrap_err().to_string().contains("UTF-8"));
        }
    }
}
