//! Reads what an API server encrypted at rest, with the keys of its EncryptionConfiguration. Pure.
//!
//! A value is `k8s:enc:PROVIDER:VERSION:KEY-NAME:`, a nonce, and the ciphertext (apiserver, storage/value/encrypt).
//! No error repeats a key.

use aes::cipher::block_padding::Pkcs7;
use aes::cipher::consts::U12;
use aes::cipher::{BlockModeDecrypt, KeyInit, KeyIvInit, StreamCipher};
use aes::{Aes128, Aes192, Aes256};
use aes_gcm::AesGcm;
use aes_gcm::aead::{Aead, Payload};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use lifeboat_crds::member::EncryptionRule;
use serde_norway::Value;
use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

use super::at_rest_rules::{IDENTITY, StoredResource};
use super::stored_object::{is_encrypted, read_object};
use crate::host::encoding::decode_text;
use crate::host::yaml::yaml_documents;

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecryptError {
    #[error("it is encrypted by the KMS plugin {0}")]
    Kms(String),
    #[error(
        "it is encrypted with the key {0}, which is missing or has a different value in the encryption configuration"
    )]
    NoKey(String),
}

/// From the secret, the object's key in etcd and the stored bytes to the object.
type Decryption = fn(&[u8], &[u8], &[u8]) -> Option<Vec<u8>>;

const PROVIDERS: [(&str, Decryption); 3] =
    [("aescbc", decrypt_aescbc), ("aesgcm", decrypt_aesgcm), ("secretbox", decrypt_secretbox)];

struct AtRestKey {
    prefix: String,
    /// Its name in an [`EncryptionRule`].
    provider: String,
    secret: Zeroizing<Vec<u8>>,
    decrypt: Decryption,
}

/// The default has no keys, and reads what is not encrypted.
#[derive(Default)]
pub struct AtRestKeys {
    keys: Vec<AtRestKey>,
    kms_names: Vec<String>,
    rules: Vec<EncryptionRule>,
}

impl AtRestKeys {
    pub fn parse(configuration: &[u8]) -> Result<Self, String> {
        let unreadable =
            || "the encryption configuration is not a valid EncryptionConfiguration in YAML format".to_owned();
        let text = Zeroizing::new(decode_text(configuration.to_vec()).map_err(|_| unreadable())?);
        // Only the first document counts, as for the API server.
        let first = yaml_documents(&text)
            .map_err(|error| format!("{}: {error}", unreadable()))?
            .next()
            .ok_or_else(unreadable)?;
        let document: Value = serde::Deserialize::deserialize(first).map_err(|_| unreadable())?;
        let resources = document["resources"].as_sequence().ok_or_else(unreadable)?;
        let mut parsed = Self::default();
        for entry in resources {
            let resources = items(&entry["resources"]).filter_map(Value::as_str).map(str::to_lowercase).collect();
            let providers = items(&entry["providers"]).flat_map(|provider| parsed.add_provider(provider)).collect();
            parsed.rules.push(EncryptionRule { resources, providers });
        }
        Ok(parsed)
    }

    /// Keeps the keys of a provider, and returns their names for an [`EncryptionRule`].
    fn add_provider(&mut self, provider: &Value) -> Vec<String> {
        let mut names = Vec::new();
        if provider[IDENTITY].is_mapping() {
            names.push(IDENTITY.to_owned());
        }
        if let Some(name) = provider["kms"]["name"].as_str() {
            self.kms_names.push(name.to_owned());
            names.push(format!("kms:{}:{name}", provider["kms"]["apiVersion"].as_str().unwrap_or("v1")));
        }
        for (kind, decrypt) in PROVIDERS {
            for key in items(&provider[kind]["keys"]) {
                // Go's base64 skips the ends of lines.
                let secret =
                    key["secret"].as_str().and_then(|text| STANDARD.decode(text.replace(['\r', '\n'], "")).ok());
                let (Some(name), Some(secret)) = (key["name"].as_str(), secret.map(Zeroizing::new)) else { continue };
                // Enough to tell two keys apart, and too little to recover one from.
                let digest = Sha256::new().chain_update("lifeboat at rest").chain_update(secret.as_slice()).finalize();
                let provider = format!("{kind}:v1:{name}#{}", hex::encode(&digest[..4]));
                names.push(provider.clone());
                self.keys.push(AtRestKey { prefix: format!("k8s:enc:{kind}:v1:{name}:"), provider, secret, decrypt });
            }
        }
        names
    }

    /// The configuration without its keys.
    pub fn rules(&self) -> &[EncryptionRule] {
        &self.rules
    }

    /// The provider that is configured for `resource` and decrypts the value that etcd holds under `path`.
    pub(super) fn find_provider(&self, resource: &StoredResource, path: &[u8], value: &[u8]) -> Option<String> {
        let mut listed = self.keys.iter().filter(|key| resource.has_provider(&self.rules, |name| name == key.provider));
        listed.find(|key| key.open(path, value).is_some()).map(|key| key.provider.clone())
    }

    /// The object that etcd holds under `path`.
    pub fn decrypt(&self, path: &[u8], value: &[u8]) -> Result<Vec<u8>, DecryptError> {
        let Some(label) = key_label(value) else { return Ok(value.to_vec()) };
        let is_of = |name: &&String| ["v1", "v2"].iter().any(|version| label == format!("kms:{version}:{name}"));
        if let Some(name) = self.kms_names.iter().find(is_of) {
            return Err(DecryptError::Kms(name.clone()));
        }
        self.keys.iter().find_map(|key| key.open(path, value)).ok_or(DecryptError::NoKey(label))
    }
}

impl AtRestKey {
    fn open(&self, path: &[u8], value: &[u8]) -> Option<Vec<u8>> {
        (self.decrypt)(&self.secret, path, value.strip_prefix(self.prefix.as_bytes())?)
    }
}

/// The [`key_label`] of the values that a provider of an [`EncryptionRule`] writes.
pub(super) fn label_of_provider(provider: &str) -> &str {
    let name = provider.rsplit_once('#').map_or(provider, |(name, _fingerprint)| name);
    // The name of a key may contain a colon, and a label ends there.
    name.match_indices(':').nth(2).and_then(|(end, _)| name.get(..end)).unwrap_or(name)
}

/// Which key a value is encrypted with, such as `aescbc:v1:key1`; nothing for one in the clear.
pub fn key_label(value: &[u8]) -> Option<String> {
    let parts = value.split(|byte| *byte == b':').skip(2).take(3).map(String::from_utf8_lossy);
    is_encrypted(value).then(|| parts.collect::<Vec<_>>().join(":"))
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_sequence().into_iter().flatten()
}

fn decrypt_aescbc(secret: &[u8], _path: &[u8], stored: &[u8]) -> Option<Vec<u8>> {
    fn with<C: KeyIvInit + BlockModeDecrypt>(secret: &[u8], stored: &[u8]) -> Option<Vec<u8>> {
        let (iv, ciphertext) = stored.split_at_checked(16)?;
        C::new_from_slices(secret, iv).ok()?.decrypt_padded_vec::<Pkcs7>(ciphertext).ok()
    }
    let sizes = [with::<cbc::Decryptor<Aes256>>, with::<cbc::Decryptor<Aes192>>, with::<cbc::Decryptor<Aes128>>];
    // CBC is not authenticated: one wrong key in 256 leaves a valid padding.
    let is_object = |plain: &Vec<u8>| read_object(plain).is_some() || plain.starts_with(CBOR);
    sizes.iter().find_map(|decrypt| decrypt(secret, stored)).filter(is_object)
}

/// How custom resources begin under the feature gate CBORServingAndStorage (RFC 8949, tag 55799).
const CBOR: &[u8] = b"\xd9\xd9\xf7";

fn decrypt_aesgcm(secret: &[u8], path: &[u8], stored: &[u8]) -> Option<Vec<u8>> {
    fn with<C: KeyInit + Aead>(secret: &[u8], path: &[u8], stored: &[u8]) -> Option<Vec<u8>> {
        let (nonce, msg) = stored.split_at_checked(12)?;
        C::new_from_slice(secret).ok()?.decrypt(nonce.try_into().ok()?, Payload { msg, aad: path }).ok()
    }
    let sizes = [with::<AesGcm<Aes256, U12>>, with::<AesGcm<Aes192, U12>>, with::<AesGcm<Aes128, U12>>];
    sizes.iter().find_map(|decrypt| decrypt(secret, path, stored))
}

/// NaCl's secretbox, from the ciphers that age brings: the first 32 bytes of the key stream are the key of the tag.
fn decrypt_secretbox(secret: &[u8], _path: &[u8], stored: &[u8]) -> Option<Vec<u8>> {
    let (nonce, sealed) = stored.split_at_checked(24)?;
    let (tag, ciphertext) = sealed.split_at_checked(16)?;
    let mut opened = [&[0; 32], ciphertext].concat();
    salsa20::XSalsa20::new_from_slices(secret, nonce).ok()?.apply_keystream(&mut opened);
    let plain = opened.split_off(32);
    (poly1305::Poly1305::new_from_slice(&opened).ok()?.compute_unpadded(ciphertext)[..] == *tag).then_some(plain)
}

#[cfg(test)]
#[path = "at_rest_tests.rs"]
mod tests;
