//! The keys on this host's disk: what it signs with and whom it believes. A host only ever gains keys.
//!
//! One file a key below `keys/`: `installation-<id>.key` as the API server gave it, `host-<id>.key` as `lifeboat
//! keygen` made it, each with its public part in `….pub`; a `.pub` that a human put there is believed too. Nothing is
//! ever replaced or removed, because an older backup may be signed by an older key. Blocking; a private key is never
//! printed.

use std::io;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use lifeboat_cli::input::{MAX_INPUT_BYTES, read_input, read_regular_file};
use lifeboat_crds::signing::{KeyId, KnownKeys, PublicKey, SigningKey, SigningKeyError};
use rand::TryRngCore;
use zeroize::Zeroizing;

use super::crashsafe::{self, FileWriteError};
use super::encoding::decode_text;
use super::optional_file::none_if_missing;

const INSTALLATION: &str = "installation";
const HOST: &str = "host";
/// A key in PEM has about 120 bytes.
const LARGEST_KEY: u64 = 16 << 10;
const BEGIN: &str = "-----BEGIN PUBLIC KEY-----";
const END: &str = "-----END PUBLIC KEY-----";

#[derive(Clone, Debug, Default)]
pub struct HostKeys {
    /// What manifests are signed with; without it they are written unsigned.
    pub signer: Option<SigningKey>,
    pub known: KnownKeys,
    /// The installation keys that `signer` has replaced.
    pub earlier: Vec<SigningKey>,
}

#[derive(Debug, Default)]
pub struct FoundKeys {
    /// The newest key of an installation, and everybody's public part.
    pub keys: HostKeys,
    /// This host's own key, which signs where no installation has one.
    pub own: Option<SigningKey>,
    pub remarks: Vec<String>,
}

#[derive(Debug, thiserror::Error)]
pub enum HostKeysError {
    #[error("{path} cannot be read: {source}", path = .path.display())]
    Unreadable { path: PathBuf, source: io::Error },
    #[error("{path}: {source}", path = .path.display())]
    NotAKey { path: PathBuf, source: SigningKeyError },
    #[error(transparent)]
    Write(#[from] FileWriteError),
    #[error("this machine already has a key, which will not be overwritten: {path}", path = .0.display())]
    Exists(PathBuf),
    #[error("the system's random number generator failed: {0}")]
    Randomness(String),
}

#[derive(Clone, Debug)]
pub struct KeyDirectory(PathBuf);

impl KeyDirectory {
    pub fn below(state_dir: &Path) -> Self {
        Self(state_dir.join("keys"))
    }

    pub fn at(path: &Path) -> Self {
        Self(path.to_owned())
    }

    /// Everything that is there. A file that is no key is remarked and does not hide the others.
    pub fn read(&self) -> Result<FoundKeys, HostKeysError> {
        let mut found = FoundKeys::default();
        let mut of_installations = Vec::new();
        for path in files(&self.0)? {
            match read_key(&path) {
                Ok(None) => {}
                Ok(Some(ParsedKey::Public(public))) => found.keys.known.insert(public),
                Ok(Some(ParsedKey::Private(key))) => {
                    found.keys.known.insert(key.public());
                    if is_of(&path, HOST) {
                        found.own = Some(key);
                    } else if is_of(&path, INSTALLATION) {
                        let time = std::fs::metadata(&path).and_then(|meta| meta.modified());
                        of_installations.push(((time.unwrap_or(SystemTime::UNIX_EPOCH), path), key));
                    }
                }
                Err(error) => found.remarks.push(error.to_string()),
            }
        }
        of_installations.sort_by(|(a, _), (b, _)| a.cmp(b));
        found.keys.earlier = of_installations.into_iter().map(|(_, key)| key).collect();
        found.keys.signer = found.keys.earlier.pop();
        Ok(found)
    }

    /// Keeps the key of an installation; one that is there stays as it is.
    pub fn keep(&self, key: &SigningKey) -> Result<(), HostKeysError> {
        self.write(INSTALLATION, key).map(drop)
    }

    /// Makes a key of this host's own, for use without an API server; gives its name and the file with its public part.
    pub fn generate(&self) -> Result<(KeyId, PathBuf), HostKeysError> {
        if let Some(path) = files(&self.0)?.into_iter().find(|path| is_of(path, HOST)) {
            return Err(HostKeysError::Exists(path));
        }
        let key = SigningKey::from_seed(random_seed()?);
        Ok((key.public().id(), self.write(HOST, &key)?))
    }

    /// The public part first: a power cut in between leaves a key that is believed and not one that nobody can check.
    fn write(&self, of: &str, key: &SigningKey) -> Result<PathBuf, HostKeysError> {
        crashsafe::make_private_directory(&self.0)?;
        let id = key.public().id();
        let public = self.0.join(format!("{of}-{id}.pub"));
        let private = self.0.join(format!("{of}-{id}.key"));
        let not_a_key = |source| HostKeysError::NotAKey { path: private.clone(), source };
        crashsafe::create_new(&public, key.public().to_pem().map_err(not_a_key)?.as_bytes(), 0o600)?;
        crashsafe::create_new(&private, key.to_pem().map_err(not_a_key)?.as_bytes(), 0o600)?;
        Ok(public)
    }
}

/// Public keys that a human names: a file with one or several among other text, as the disaster kit is, or a directory
/// with `.pub` files.
/// Fails where something there is no key, or there is none: whoever names keys wants them believed.
pub fn read_public_keys(path: &Path) -> Result<Vec<PublicKey>, HostKeysError> {
    let unreadable = |source| HostKeysError::Unreadable { path: path.to_owned(), source };
    if !std::fs::metadata(path).map_err(unreadable)?.is_dir() {
        return read_publics(path);
    }
    let public = files(path)?.into_iter().filter(|path| has_extension(path, "pub"));
    let keys: Vec<PublicKey> = public.map(|path| read_public(&path)).collect::<Result<_, _>>()?;
    if keys.is_empty() {
        return Err(unreadable(io::Error::new(io::ErrorKind::NotFound, "it contains no *.pub file")));
    }
    Ok(keys)
}

fn random_seed() -> Result<[u8; 32], HostKeysError> {
    let mut seed = [0; 32];
    rand::rngs::OsRng.try_fill_bytes(&mut seed).map_err(|error| HostKeysError::Randomness(error.to_string()))?;
    Ok(seed)
}

enum ParsedKey {
    Public(PublicKey),
    Private(SigningKey),
}

fn read_key(path: &Path) -> Result<Option<ParsedKey>, HostKeysError> {
    if has_extension(path, "pub") {
        return read_public(path).map(ParsedKey::Public).map(Some);
    }
    if !has_extension(path, "key") {
        return Ok(None);
    }
    let key = SigningKey::from_pem(&read_key_text(path)?);
    key.map(ParsedKey::Private).map(Some).map_err(|source| HostKeysError::NotAKey { path: path.to_owned(), source })
}

/// Every key in a file; in JSON its lines end otherwise.
fn read_publics(path: &Path) -> Result<Vec<PublicKey>, HostKeysError> {
    let text = text_of(path, read_input(path, MAX_INPUT_BYTES))?.replace("\\n", "\n");
    let blocks = text.split_inclusive(END).filter_map(|part| part.find(BEGIN).and_then(|at| part.get(at..)));
    let keys: Result<Vec<_>, _> = blocks.map(PublicKey::from_pem).collect();
    match keys {
        Ok(keys) if !keys.is_empty() => Ok(keys),
        Ok(_) => Err(HostKeysError::NotAKey { path: path.to_owned(), source: SigningKeyError::NotAPublicKey }),
        Err(source) => Err(HostKeysError::NotAKey { path: path.to_owned(), source }),
    }
}

fn read_public(path: &Path) -> Result<PublicKey, HostKeysError> {
    PublicKey::from_pem(&read_key_text(path)?)
        .map_err(|source| HostKeysError::NotAKey { path: path.to_owned(), source })
}

fn read_key_text(path: &Path) -> Result<Zeroizing<String>, HostKeysError> {
    text_of(path, read_regular_file(path, LARGEST_KEY))
}

fn text_of(path: &Path, read: io::Result<Zeroizing<Vec<u8>>>) -> Result<Zeroizing<String>, HostKeysError> {
    let not_text = |_| io::Error::new(io::ErrorKind::InvalidData, "it is not a text file");
    let text = read.and_then(|bytes| decode_text(bytes.to_vec()).map_err(not_text));
    text.map(Zeroizing::new).map_err(|source| HostKeysError::Unreadable { path: path.to_owned(), source })
}

/// Files of a directory in the order of their names, without those that are being written; none where there is none.
fn files(directory: &Path) -> Result<Vec<PathBuf>, HostKeysError> {
    let unreadable = |source| HostKeysError::Unreadable { path: directory.to_owned(), source };
    let entries = none_if_missing(std::fs::read_dir(directory)).map_err(unreadable)?.into_iter().flatten();
    let mut paths: Vec<PathBuf> =
        entries.map(|entry| entry.map(|entry| entry.path())).collect::<Result<_, _>>().map_err(unreadable)?;
    paths.retain(|path| !name(path).starts_with('.'));
    paths.sort();
    Ok(paths)
}

fn name(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

fn has_extension(path: &Path, extension: &str) -> bool {
    path.extension().is_some_and(|found| found == extension)
}

fn is_of(path: &Path, origin: &str) -> bool {
    has_extension(path, "key") && name(path).starts_with(&format!("{origin}-"))
}

#[cfg(test)]
#[path = "keys_tests.rs"]
mod tests;
