//! Archives that only the holder of a private key can read: age, whose stock tool decrypts them without Lifeboat.
//!
//! For backups masters know public keys alone. A private key comes from a file that an administrator names at a
//! terminal and is in no message; only executors of a restore keep a copy, until they have ended
//! (`restore::host_restores::executor_files`). Opens nothing.
#![allow(deprecated, reason = "age advises against keys of X25519 alone, and people have them")]

use std::io::{self, Read, Write};

use age::stream::{StreamReader, StreamWriter};
use age::{pq, x25519};
use lifeboat_cli::input::{is_invisible, is_pasted_decoration, is_smart_quote};
use lifeboat_crds::location::EncryptionSpec;
use lifeboat_master::host::encoding::decode_text;
use zeroize::Zeroizing;

/// How every recipient begins.
const RECIPIENT: &str = "age1";
/// What age-keygen prints before one, in small letters.
const PUBLIC_KEY: &str = "public key:";
/// How post-quantum recipients begin, the kind that age makes by default since 1.4.
const POST_QUANTUM: &str = "age1pq1";
/// Characters of a recipient that are shown; those of X25519 are shorter.
const SHOWN: usize = 64;

/// Why there is nobody to encrypt to. The location's field must be mended.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecipientError {
    /// A text that is no recipient.
    #[error(
        "spec.encryption.recipients[{index}] ({shown}) is not an age recipient ({words}): use the public key that \
         age-keygen prints (age1…)"
    )]
    NotOne {
        /// Which, from 0.
        index: usize,
        /// Its beginning, or nothing of it where it might be a private key.
        shown: String,
        /// Why not.
        words: &'static str,
    },
    /// age lets nobody weaken a file for recipients who want more.
    #[error(
        "spec.encryption.recipients mixes post-quantum keys (age1pq1…) and classic keys (age1…), but a backup cannot \
         be encrypted to both kinds: use keys of one kind; `age-keygen -pq` creates an age1pq1… key"
    )]
    Mixed,
    #[error("spec.encryption.recipients is empty: add at least one age recipient, or remove spec.encryption")]
    None,
}

/// Why there is no private key.
#[derive(Debug, thiserror::Error)]
pub enum AgeIdentityError {
    /// A line that is no key. The line is not repeated.
    #[error(
        "line {line} is not an age identity (AGE-SECRET-KEY-1… or AGE-SECRET-KEY-PQ-1…): use the file that age-keygen \
         wrote. Passphrase-protected keys and plugin keys work only with the age tool itself"
    )]
    NotOne {
        /// Which, from 1.
        line: usize,
    },
    /// Neither UTF-8 nor UTF-16.
    #[error("it is not a text file: use the file that age-keygen wrote")]
    NoText,
    /// No line at all.
    #[error(
        "it contains no age identity: use the file that age-keygen wrote, which has a line that starts with \
         AGE-SECRET-KEY-…"
    )]
    None,
}

/// To whom an archive is encrypted, at least one, and all of one kind.
#[derive(Clone, Debug)]
pub enum AgeRecipients {
    /// `age1…`.
    X25519(Vec<x25519::Recipient>),
    /// `age1pq1…`.
    PostQuantum(Vec<pq::Recipient>),
}

/// Reads the recipients of a location.
pub fn parse_recipients(encryption: &EncryptionSpec) -> Result<AgeRecipients, RecipientError> {
    let EncryptionSpec { recipients } = encryption;
    let (mut x25519, mut post_quantum) = (Vec::new(), Vec::new());
    for (index, text) in recipients.iter().enumerate() {
        let refuse = |words| RecipientError::NotOne { index, shown: show(text), words: explain(text, words) };
        for key in split_keys(text) {
            if key.starts_with(POST_QUANTUM) {
                post_quantum.push(key.parse().map_err(refuse)?);
            } else {
                x25519.push(key.parse().map_err(refuse)?);
            }
        }
    }
    match (x25519.is_empty(), post_quantum.is_empty()) {
        (false, true) => Ok(AgeRecipients::X25519(x25519)),
        (true, false) => Ok(AgeRecipients::PostQuantum(post_quantum)),
        (false, false) => Err(RecipientError::Mixed),
        (true, true) => Err(RecipientError::None),
    }
}

/// The keys in an item as age writes them: people paste several into one, or the whole line `Public key: age1…`; some
/// YAML folds two thousand characters into lines, and QR codes have none but capitals. An item that holds anything else
/// comes back whole.
fn split_keys(text: &str) -> Vec<String> {
    let plain = text.to_ascii_lowercase().replace(PUBLIC_KEY, ",");
    let plain: String = plain.split_whitespace().collect();
    let is_separator = |c: char| !c.is_ascii_alphanumeric();
    // No key has a 1 in it but behind its kind.
    let starts: Vec<usize> = plain.match_indices(RECIPIENT).map(|(at, _)| at).collect();
    match starts.first() {
        Some(&first) if plain[..first].chars().all(is_separator) => {
            let ends = starts.iter().skip(1).copied().chain([plain.len()]);
            starts
                .iter()
                .zip(ends)
                .map(|(&start, end)| plain[start..end].trim_end_matches(is_separator).into())
                .collect()
        }
        Some(_) | None => vec![plain],
    }
}

/// Enough to find it again. Whoever put a private key there must not read it in every status.
fn show(text: &str) -> String {
    match text.get(..4) {
        Some(start) if start.eq_ignore_ascii_case("age1") => text.chars().take(16).collect::<String>() + "…",
        Some(_) | None => "not shown".to_owned(),
    }
}

fn explain(text: &str, words: &'static str) -> &'static str {
    let starts = |with: &str| text.get(..with.len()).is_some_and(|start| start.eq_ignore_ascii_case(with));
    if starts("AGE-SECRET-KEY-") {
        "it is a PRIVATE key: treat it as leaked, and generate a new key pair"
    } else if starts("ssh-") {
        "SSH keys are not supported"
    } else if !starts(POST_QUANTUM) && text.get(4..).is_some_and(|rest| starts("age1") && rest.contains('1')) {
        "plugin and hardware keys are not supported"
    } else {
        words
    }
}

/// Recipients as people recognise them: post-quantum ones have two thousand characters.
pub fn shorten_recipients(recipients: &[String]) -> Vec<String> {
    let shorten = |text: &String| match text.char_indices().nth(SHOWN) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.clone(),
    };
    recipients.iter().map(shorten).collect()
}

impl AgeRecipients {
    /// As they were given.
    pub fn to_strings(&self) -> Vec<String> {
        match self {
            Self::X25519(keys) => keys.iter().map(ToString::to_string).collect(),
            Self::PostQuantum(keys) => keys.iter().map(ToString::to_string).collect(),
        }
    }

    fn encryptor(&self) -> Result<age::Encryptor, age::EncryptError> {
        match self {
            Self::X25519(keys) => age::Encryptor::with_recipients(keys.iter().map(|key| key as &dyn age::Recipient)),
            Self::PostQuantum(keys) => {
                age::Encryptor::with_recipients(keys.iter().map(|key| key as &dyn age::Recipient))
            }
        }
    }
}

/// Private keys.
#[derive(Default)]
pub struct AgeIdentities {
    x25519: Vec<x25519::Identity>,
    post_quantum: Vec<pq::Identity>,
}

impl std::fmt::Debug for AgeIdentities {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Identities({})", self.x25519.len() + self.post_quantum.len())
    }
}

/// Reads an age identity file, in whichever encoding an editor or Windows' shell left it.
pub fn parse_identity_file(bytes: &[u8]) -> Result<AgeIdentities, AgeIdentityError> {
    let text = decode_text(bytes.to_vec()).map_err(|_| AgeIdentityError::NoText)?;
    parse_identities(&Zeroizing::new(text))
}

/// Reads the text of an age identity file: a key a line, comments and empty lines between them, and the public key as
/// age-keygen prints it.
pub fn parse_identities(text: &str) -> Result<AgeIdentities, AgeIdentityError> {
    let lines = text.trim_start_matches('\u{feff}').lines().map(str::trim).enumerate();
    let mut identities = AgeIdentities::default();
    for (number, line) in lines {
        let is_noise = |c: char| c.is_whitespace() || is_invisible(c) || is_smart_quote(c) || "\"'`".contains(c);
        let mut plain = Zeroizing::new(String::with_capacity(line.len()));
        plain.extend(line.chars().filter(|c| !is_noise(*c)).map(|c| c.to_ascii_uppercase()));
        if plain.is_empty() || plain.starts_with('#') || plain.starts_with("PUBLICKEY:") || is_pasted_decoration(line) {
            continue;
        }
        if let Ok(key) = plain.parse() {
            identities.x25519.push(key);
        } else if let Ok(key) = plain.parse() {
            identities.post_quantum.push(key);
        } else {
            return Err(AgeIdentityError::NotOne { line: number + 1 });
        }
    }
    let is_empty = identities.x25519.is_empty() && identities.post_quantum.is_empty();
    if is_empty { Err(AgeIdentityError::None) } else { Ok(identities) }
}

impl AgeIdentities {
    /// Whether one of them is among the recipients that a manifest names.
    pub fn open(&self, recipients: &[String]) -> bool {
        let Self { x25519, post_quantum } = self;
        let mut public = x25519.iter().map(|key| key.to_public().to_string());
        public.any(|key| recipients.contains(&key))
            || post_quantum.iter().any(|key| recipients.contains(&key.to_public().to_string()))
    }

    fn all(&self) -> impl Iterator<Item = &dyn age::Identity> {
        let Self { x25519, post_quantum } = self;
        let post_quantum = post_quantum.iter().map(|key| key as &dyn age::Identity);
        x25519.iter().map(|key| key as &dyn age::Identity).chain(post_quantum)
    }
}

/// Bytes on their way out, encrypted where there are recipients.
pub enum MaybeEncryptingWriter<W> {
    Plain(W),
    /// For recipients only.
    Encrypted(StreamWriter<W>),
}

impl<W: Write> MaybeEncryptingWriter<W> {
    /// Everything written into it goes to `sink`, encrypted to the recipients if there are any.
    pub fn new(sink: W, recipients: Option<&AgeRecipients>) -> io::Result<Self> {
        let Some(recipients) = recipients else { return Ok(Self::Plain(sink)) };
        recipients.encryptor().map_err(io::Error::other)?.wrap_output(sink).map(Self::Encrypted)
    }

    /// Writes what is still held back and gives the sink.
    pub fn finish(self) -> io::Result<W> {
        match self {
            Self::Plain(sink) => Ok(sink),
            Self::Encrypted(writer) => writer.finish(),
        }
    }
}

impl<W: Write> Write for MaybeEncryptingWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Self::Plain(sink) => sink.write(bytes),
            Self::Encrypted(writer) => writer.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match self {
            Self::Plain(sink) => sink.flush(),
            Self::Encrypted(writer) => writer.flush(),
        }
    }
}

/// Bytes on their way in, decrypted where there are identities.
pub enum MaybeDecryptingReader<R> {
    Plain(R),
    /// For one of the identities.
    Decrypted(Box<StreamReader<R>>),
}

impl<R: Read> MaybeDecryptingReader<R> {
    /// Reads `source`, which is encrypted if and only if there are identities.
    pub fn new(source: R, identities: Option<&AgeIdentities>) -> Result<Self, age::DecryptError> {
        let Some(identities) = identities else { return Ok(Self::Plain(source)) };
        let reader = age::Decryptor::new(source)?.decrypt(identities.all())?;
        Ok(Self::Decrypted(Box::new(reader)))
    }
}

impl<R: Read> Read for MaybeDecryptingReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self {
            Self::Plain(source) => source.read(buffer),
            Self::Decrypted(reader) => reader.read(buffer),
        }
    }
}

#[cfg(test)]
mod tests {
    use age::secrecy::ExposeSecret;

    use super::*;

    fn encryption(recipients: &[&str]) -> EncryptionSpec {
        EncryptionSpec { recipients: recipients.iter().map(ToString::to_string).collect() }
    }

    /// Two pairs of a kind: the private and the public half.
    fn make_pairs() -> [[(String, String); 2]; 2] {
        let (old, new) = (|_| x25519::Identity::generate(), |_| pq::Identity::generate());
        let text = |secret: age::secrecy::SecretString| secret.expose_secret().to_owned();
        [
            [0, 1].map(old).map(|key| (text(key.to_string()), key.to_public().to_string())),
            [0, 1].map(new).map(|key| (text(key.to_string()), key.to_public().to_string())),
        ]
    }

    fn read(stored: &[u8], identities: &str) -> Result<Vec<u8>, age::DecryptError> {
        let mut read = Vec::new();
        let identities = parse_identities(identities).unwrap();
        MaybeDecryptingReader::new(stored, Some(&identities))?.read_to_end(&mut read)?;
        Ok(read)
    }

    #[test]
    fn what_is_encrypted_is_read_by_each_recipient_and_by_nobody_else() {
        let kinds = make_pairs();
        let strangers = make_pairs();
        for (pairs, strangers) in kinds.iter().zip(&strangers) {
            let texts = pairs.each_ref().map(|(_, public)| public.as_str());
            let recipients = parse_recipients(&encryption(&texts)).unwrap();
            assert_eq!(recipients.to_strings(), texts);
            let plain: Vec<u8> = (0..200_000_u32).map(|number| (number % 251) as u8).collect();
            let mut sealed = MaybeEncryptingWriter::new(Vec::new(), Some(&recipients)).unwrap();
            sealed.write_all(&plain).unwrap();
            let stored = sealed.finish().unwrap();
            assert!(!stored.windows(64).any(|window| window == &plain[..64]));
            for (secret, public) in pairs {
                let file = format!("# created: today\n\n{secret}\n");
                assert_eq!(read(&stored, &file).unwrap(), plain);
                let identities = parse_identities(&file).unwrap();
                assert!(identities.open(std::slice::from_ref(public)) && !identities.open(&[strangers[0].1.clone()]));
            }
            assert!(matches!(read(&stored, &strangers[0].0), Err(age::DecryptError::NoMatchingKeys)));
            // A stream that was cut off never reads as a whole one.
            assert!(read(&stored[..stored.len() - 1000], &pairs[0].0).is_err());
        }
    }

    /// Written by age 1.1.1 and by age 1.3.1.
    #[test]
    fn what_the_tool_age_encrypted_is_read() {
        let old = include_bytes!("../../../tests/data/age/x25519.age");
        let new = include_bytes!("../../../tests/data/age/post-quantum.age");
        let keys = "AGE-SECRET-KEY-1YXPZW56TUECJPA2AGY5VY8Q099KN6RHYCT255XQ2WY64RSCGZAZQ0KH6YJ\n\
                    AGE-SECRET-KEY-PQ-10CEJFS67R59F2Q6JZ2LKSYMUKJRKPVF4NWAKX4VSWD4ZQFHNVKMSP6V95Z\n";
        for stored in [&old[..], &new[..]] {
            assert_eq!(read(stored, keys).unwrap(), b"read by whoever has the key\n");
        }
    }

    #[test]
    fn recipients_of_two_kinds_are_refused_in_words() {
        let [[(_, old), _], [(_, new), _]] = make_pairs();
        let error = parse_recipients(&encryption(&[&old, &new])).unwrap_err();
        assert_eq!(error, RecipientError::Mixed);
        assert!(error.to_string().contains("age1pq1"), "{error}");
    }

    #[test]
    fn a_key_in_lines_or_in_capitals_is_the_same_key() {
        for [(secret, public), _] in make_pairs() {
            let (start, end) = public.split_at(50);
            for written in [format!("{start}\n  {end}\n"), public.to_ascii_uppercase()] {
                assert_eq!(parse_recipients(&encryption(&[&written])).unwrap().to_strings(), [public.as_str()]);
            }
            assert!(parse_identities(&secret.to_ascii_lowercase()).unwrap().open(&[public]));
        }
    }

    #[test]
    fn keys_are_found_in_what_people_paste() {
        for [(secret, one), (_, two)] in make_pairs() {
            for written in [
                format!("{one} {two}"),
                format!("{one},{two}\n"),
                format!("- {one}\n- {two}\n"),
                format!("Public key: {one}\nPublic key: {two}\n"),
            ] {
                let found = parse_recipients(&encryption(&[&written])).unwrap().to_strings();
                assert_eq!(found, [one.as_str(), two.as_str()], "{written}");
            }
            // Nobody may believe that he can read what he cannot.
            for written in [format!("{one} ssh-ed25519 AAAA"), format!("ssh-ed25519 AAAA {one}")] {
                parse_recipients(&encryption(&[&written])).unwrap_err();
            }
            let file = format!("Public key: {one}\r\n# created: today\r\n{secret}\r\n");
            let utf16: Vec<u8> = file.encode_utf16().flat_map(u16::to_le_bytes).collect();
            for saved in [[&[0xff, 0xfe], &utf16[..]].concat(), [&[0xef, 0xbb, 0xbf], file.as_bytes()].concat()] {
                assert!(parse_identity_file(&saved).unwrap().open(std::slice::from_ref(&one)));
            }
        }
        assert!(matches!(parse_identity_file(&[0xff, 0xfe, 0]), Err(AgeIdentityError::NoText)));
    }

    #[test]
    fn long_recipients_are_shown_by_their_beginning() {
        let [[(_, old), _], [(_, new), _]] = make_pairs();
        let shown = shorten_recipients(&[old.clone(), new.clone()]);
        assert_eq!(shown[0], old);
        assert!(shown[1].len() < 80 && new.starts_with(shown[1].trim_end_matches('…')), "{shown:?}");
    }

    #[test]
    fn a_recipient_that_is_none_is_named_and_no_secret_shown() {
        let [[(private, good), _], [(private_too, _), _]] = make_pairs();
        let error = parse_recipients(&encryption(&[&good, "age1qqqq"])).unwrap_err().to_string();
        assert!(error.contains("recipients[1]") && error.contains("age1qqqq"), "{error}");
        for private in [private, private_too] {
            let error = parse_recipients(&encryption(&[&private])).unwrap_err().to_string();
            assert!(error.contains("PRIVATE"), "{error}");
            assert!(!error.to_lowercase().contains(&private.to_lowercase()[20..35]), "{error}");
        }
        for (text, words) in [
            ("ssh-ed25519 AAAA", "SSH"),
            ("age1yubikey1qwt50d05nh5vutpdzmlg5wn80xq5negm4uj9ghv0snvdd3yysf5yw3rhl3t", "plugin"),
        ] {
            let error = parse_recipients(&encryption(&[text])).unwrap_err().to_string();
            assert!(error.contains(words), "{error}");
        }
        assert_eq!(parse_recipients(&encryption(&[])).unwrap_err(), RecipientError::None);
    }

    #[test]
    fn a_file_without_identity_is_told_without_its_lines() {
        let error = parse_identities("# key\n\nhunter2\n").unwrap_err().to_string();
        assert!(error.contains("line 3") && !error.contains("hunter2"), "{error}");
        assert!(matches!(parse_identities("# nothing\n").unwrap_err(), AgeIdentityError::None));
    }
}
