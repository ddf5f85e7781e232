//! The installation's key: read from its Secret, kept on this host, used from here when the Secret is gone.
//!
//! Reads one Secret through the API and files of this host; writes only the latter. The Secret may be missing (an older
//! etcd was restored, the operator is down): then the newest key that this host has seen signs.

use std::fmt;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use k8s_openapi::api::core::v1::Secret;
use kube::{Api, Client, ResourceExt};
use lifeboat_crds::label;
use lifeboat_crds::signing::{INSTALLATION_SECRET, SIGNING_KEY, SigningKey};
use lifeboat_master::host::keys::{FoundKeys, HostKeys, KeyDirectory};
use lifeboat_process::api_error::describe_api_error;

/// Longest wait for the API server.
const ASK_DEADLINE: Duration = Duration::from_secs(10);
/// Between looks at a Secret that is there.
const LOOK_EVERY: Duration = Duration::from_secs(600);
/// Between looks for one that is not: the operator makes it as soon as it leads.
const LOOK_AGAIN: Duration = Duration::from_secs(30);

/// What a look at the Secret brought.
enum SigningKeyLookup {
    Key(SigningKey),
    Missing,
    Unusable(String),
}

/// The keys of this agent.
pub struct Keyring {
    /// None where there is no API server to ask.
    secrets: Option<Api<Secret>>,
    directory: KeyDirectory,
    keys: Mutex<HostKeys>,
    wants_control_plane_files: Mutex<Option<bool>>,
}

impl fmt::Debug for Keyring {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Keyring")
    }
}

impl Keyring {
    /// What this host knows from before. Blocking. Files that cannot be used are warned of: they must not keep backups
    /// from being taken.
    pub fn open(client: Client, namespace: &str, state_dir: &Path) -> Self {
        Self { secrets: Some(Api::namespaced(client, namespace)), ..Self::of_host(state_dir) }
    }

    /// What this host knows, and nothing more: where there is no API server. Blocking.
    pub fn of_host(state_dir: &Path) -> Self {
        Self::read(state_dir, |found| found.keys)
    }

    /// The same for backups that people take: signed with this host's own key (`lifeboat keygen`) where no installation
    /// has one.
    pub fn by_hand(state_dir: &Path) -> Self {
        Self::read(state_dir, |found| HostKeys { signer: found.keys.signer.or(found.own), ..found.keys })
    }

    fn read(state_dir: &Path, keys_of: impl FnOnce(FoundKeys) -> HostKeys) -> Self {
        let directory = KeyDirectory::below(state_dir);
        let found = directory.read().unwrap_or_else(|error| {
            tracing::warn!(%error, "this node's signing keys could not be read");
            FoundKeys::default()
        });
        for words in &found.remarks {
            tracing::warn!(words, "a signing key on this node cannot be used");
        }
        Self { secrets: None, directory, keys: Mutex::new(keys_of(found)), wants_control_plane_files: Mutex::default() }
    }

    /// The keys for a piece of work. An agent that has never seen a key looks for it once more.
    pub async fn current(&self) -> HostKeys {
        if self.lock().signer.is_none() {
            self.take(self.look().await).await;
        }
        self.lock().clone()
    }

    /// What the installation's Secret says, for agents that are not told.
    pub async fn wants_control_plane_files(&self) -> bool {
        if self.files_mark().is_none() {
            self.take(self.look().await).await;
        }
        self.files_mark().unwrap_or(false)
    }

    fn files_mark(&self) -> std::sync::MutexGuard<'_, Option<bool>> {
        self.wants_control_plane_files.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Keeps looking for as long as the process lives, so that every host gains every key.
    pub async fn keep(self: Arc<Self>) {
        let mut was_there = true;
        loop {
            let look = self.look().await;
            let is_there = matches!(look, SigningKeyLookup::Key(_));
            match &look {
                SigningKeyLookup::Key(_) => {}
                SigningKeyLookup::Missing if was_there => {
                    let signer = self.lock().signer.as_ref().map(|key| key.public().id().to_string());
                    tracing::warn!(
                        signer,
                        "there is no Secret {INSTALLATION_SECRET}; the operator creates it once it holds its lease"
                    );
                }
                SigningKeyLookup::Missing => {}
                SigningKeyLookup::Unusable(words) => {
                    tracing::warn!(words, "the Secret {INSTALLATION_SECRET} cannot be used")
                }
            }
            self.take(look).await;
            was_there = is_there;
            tokio::time::sleep(if is_there { LOOK_EVERY } else { LOOK_AGAIN }).await;
        }
    }

    async fn look(&self) -> SigningKeyLookup {
        let Some(secrets) = &self.secrets else { return SigningKeyLookup::Missing };
        match tokio::time::timeout(ASK_DEADLINE, secrets.get_opt(INSTALLATION_SECRET)).await {
            Ok(Ok(Some(secret))) => {
                let mark = secret.annotations().get(label::CONTROL_PLANE_FILES);
                *self.files_mark() = Some(mark.is_some_and(|mark| mark == "true"));
                key_of(&secret)
            }
            Ok(Ok(None)) => SigningKeyLookup::Missing,
            Ok(Err(error)) => SigningKeyLookup::Unusable(describe_api_error(&error)),
            Err(_elapsed) => SigningKeyLookup::Unusable(format!("no response within {} s", ASK_DEADLINE.as_secs())),
        }
    }

    /// Kept on the disk before anything is signed with it: no host signs with a key that it could lose.
    async fn take(&self, look: SigningKeyLookup) {
        let SigningKeyLookup::Key(key) = look else { return };
        let id = key.public().id();
        if self.lock().signer.as_ref().is_some_and(|signer| signer.public().id() == id) {
            return;
        }
        let (directory, kept) = (self.directory.clone(), key.clone());
        match tokio::task::spawn_blocking(move || directory.keep(&kept)).await {
            Ok(Ok(())) => tracing::info!(key = %id, "backups are signed with this installation's key"),
            Ok(Err(error)) => {
                tracing::warn!(key = %id, %error, "the signing key is in use, but could not be saved on this node")
            }
            Err(error) => {
                tracing::warn!(key = %id, %error, "the signing key is in use, but could not be saved on this node")
            }
        }
        let mut keys = self.lock();
        keys.known.insert(key.public());
        let replaced = keys.signer.replace(key);
        keys.earlier.extend(replaced);
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, HostKeys> {
        self.keys.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn key_of(secret: &Secret) -> SigningKeyLookup {
    let Some(bytes) = secret.data.as_ref().and_then(|data| data.get(SIGNING_KEY)) else {
        return SigningKeyLookup::Unusable(format!(
            "it has no key {SIGNING_KEY}: delete the Secret, and the operator will create a new one"
        ));
    };
    match SigningKey::from_pem(&String::from_utf8_lossy(&bytes.0)) {
        Ok(key) => SigningKeyLookup::Key(key),
        Err(error) => SigningKeyLookup::Unusable(format!(
            "{SIGNING_KEY} is {error}: delete the Secret, and the operator will create a new one"
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::location::tests::secret;

    #[tokio::test]
    async fn a_hosts_own_key_signs_by_hand_until_there_is_an_installations() {
        let dir = tempfile::tempdir().unwrap();
        let (directory, key) = (KeyDirectory::below(dir.path()), SigningKey::from_seed([1; 32]));
        let (id, _) = directory.generate().unwrap();
        let signs = async || Keyring::by_hand(dir.path()).current().await.signer.map(|key| key.public().id());
        assert_eq!(signs().await, Some(id));
        directory.keep(&key).unwrap();
        assert_eq!(signs().await, Some(key.public().id()), "an installation's comes first");
    }

    #[test]
    fn a_secret_gives_its_key_or_words_without_it() {
        let key = SigningKey::from_seed([1; 32]);
        let pem = key.to_pem().unwrap();
        assert!(matches!(key_of(&secret(&[(SIGNING_KEY, &pem)])),
                SigningKeyLookup::Key(found) if found.public() == key.public()));
        for wrong in [secret(&[]), secret(&[(SIGNING_KEY, "hush")]), Secret::default()] {
            let SigningKeyLookup::Unusable(words) = key_of(&wrong) else { panic!("a key from {wrong:?}") };
            assert!(words.contains(SIGNING_KEY) && words.contains("delete") && !words.contains("hush"), "{words}");
        }
    }
}
