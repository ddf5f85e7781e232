//! Fingerprints of what must be unchanged for a restore to be of use: encryption-at-rest configuration, service-account
//! keys. Reads files and hashes them; a key never leaves this function. Blocking.

use std::path::PathBuf;

use lifeboat_cli::input::{MAX_INPUT_BYTES, read_regular_file};
use sha2::{Digest, Sha256};

use super::discovery::ApiServerFiles;
use super::files::HostRoot;

/// Fingerprints for the manifest of a backup, 64 hex digits each.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConfigFingerprints {
    pub encryption_config: Option<String>,
    /// Of the service-account public key; of several, of their contents in the order they are given.
    pub service_account_key: Option<String>,
    pub unreadable: Vec<String>,
}

pub fn read_fingerprints(root: &HostRoot, files: &ApiServerFiles) -> ConfigFingerprints {
    let ApiServerFiles { encryption_config, service_account_keys } = files;
    let mut unreadable = Vec::new();
    ConfigFingerprints {
        encryption_config: hash_files(root, encryption_config.as_slice(), &mut unreadable),
        service_account_key: hash_files(root, service_account_keys, &mut unreadable),
        unreadable,
    }
}

/// One hash over all files; none where there is no file or one cannot be read, because half a hash would mislead.
fn hash_files(root: &HostRoot, paths: &[PathBuf], unreadable: &mut Vec<String>) -> Option<String> {
    let mut hash = Sha256::new();
    for path in paths {
        match read_regular_file(&root.resolve(path), MAX_INPUT_BYTES) {
            Ok(content) => hash.update(content.as_slice()),
            Err(error) => {
                unreadable.push(format!("{} cannot be read to compute its fingerprint: {error}", path.display()));
                return None;
            }
        }
    }
    (!paths.is_empty()).then(|| hex::encode(hash.finalize()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fingerprint_is_that_of_the_file_and_of_several_in_order() {
        let dir = tempfile::tempdir().unwrap();
        let root = HostRoot::new(dir.path());
        std::fs::write(dir.path().join("one"), "ab").unwrap();
        std::fs::write(dir.path().join("two"), "c").unwrap();
        let files = ApiServerFiles {
            encryption_config: Some("/missing".into()),
            service_account_keys: vec!["/one".into(), "/two".into()],
        };
        let read = read_fingerprints(&root, &files);
        // SHA-256 of "abc", FIPS 180-2 appendix B.1.
        let abc = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
        assert_eq!(read.service_account_key.as_deref(), Some(abc));
        assert_eq!(read.encryption_config, None);
        assert!(read.unreadable[0].contains("/missing"), "{:?}", read.unreadable);
        assert_eq!(read_fingerprints(&root, &ApiServerFiles::default()), ConfigFingerprints::default());
    }
}
