//! Whose signatures a command believes: the keys of this host, and those that a human names.
//!
//! Reads files; asks nobody. A host whose keys cannot be read (not root) has none, and says so beside what is unknown.

use std::path::PathBuf;

use lifeboat_crds::signing::{KnownKeys, SignatureState};
use lifeboat_master::host::keys::{FoundKeys, HostKeysError, KeyDirectory, read_public_keys};

/// The signing keys to trust.
#[derive(Debug, clap::Args)]
pub struct TrustArguments {
    /// Public keys to trust in addition to this machine's keys: a PEM file, or a directory with *.pub files. Can be
    /// repeated.
    #[arg(long = "trust-keys", value_name = "DIR|FILE", env = "LIFEBOAT_TRUST_KEYS", value_delimiter = ',')]
    pub(super) trust_keys: Vec<PathBuf>,
    /// Directory of this machine's own signing keys, which are trusted.
    #[arg(long, value_name = "DIR", env = "LIFEBOAT_HOST_KEYS", default_value = "/var/lib/lifeboat/keys")]
    host_keys: PathBuf,
}

/// Whom to believe.
#[derive(Debug, Default)]
pub struct TrustedKeys {
    pub known: KnownKeys,
    /// What could not be read, in words.
    pub remarks: Vec<String>,
}

impl TrustArguments {
    /// Reads the keys.
    ///
    /// # Errors
    /// What a human named is no key. Keys of the host that cannot be read are remarked.
    pub fn read(&self) -> Result<TrustedKeys, HostKeysError> {
        let Self { trust_keys, host_keys } = self;
        let mut trusted = match KeyDirectory::at(host_keys).read() {
            Ok(FoundKeys { keys, remarks, own: _ }) => TrustedKeys { known: keys.known, remarks },
            Err(error) => TrustedKeys { known: KnownKeys::default(), remarks: vec![error.to_string()] },
        };
        for path in trust_keys {
            trusted.known.extend(read_public_keys(path)?);
        }
        Ok(trusted)
    }
}

/// One word for a column.
pub const fn signature_label(state: &SignatureState) -> &'static str {
    match state {
        SignatureState::Valid(_) => "known",
        SignatureState::Unknown(_) => "unknown",
        SignatureState::Unsigned => "unsigned",
        SignatureState::Invalid => "INVALID",
    }
}

/// What a signature is worth, in a sentence.
pub fn describe_signature(state: &SignatureState) -> String {
    match state {
        SignatureState::Valid(key) => format!("signed by {key}, a key known on this machine"),
        SignatureState::Unknown(key) => {
            format!("signed by {key}, a key not known on this machine: pass its public key with --trust-keys")
        }
        SignatureState::Unsigned => "unsigned: the author of its manifest.json cannot be verified".to_owned(),
        SignatureState::Invalid => "INVALID signature: its manifest.json was altered after it was written".to_owned(),
    }
}
