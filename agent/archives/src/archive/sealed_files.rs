//! A master's files as `manifest.json` holds them: tar, zstd, age and base64, so that stock tools unpack them too.
//!
//! All in memory. There is no way to pack them without recipients.

use std::io::{self, Read};
use std::path::{Component, Path};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use lifeboat_master::kubeadm::files::{HostFile, HostFiles, LARGEST_TOTAL};

use super::encryption::{AgeIdentities, AgeRecipients, MaybeDecryptingReader, MaybeEncryptingWriter};
use crate::manifest::LARGEST_MANIFEST;

/// With more, the manifest might outgrow what agents of every version read, and the backup would be lost.
const LARGEST_SEALED: usize = LARGEST_MANIFEST / 2;

pub fn seal_files(files: &HostFiles, recipients: &AgeRecipients) -> io::Result<String> {
    let encrypted = MaybeEncryptingWriter::new(Vec::new(), Some(recipients))?;
    let mut archive = tar::Builder::new(zstd::Encoder::new(encrypted, 1)?);
    for (path, HostFile { mode, content }) in files {
        let mut header = tar::Header::new_gnu();
        header.set_mode(*mode);
        header.set_uid(0);
        header.set_gid(0);
        header.set_size(content.len() as u64);
        archive.append_data(&mut header, path.strip_prefix("/").unwrap_or(path), content.as_slice())?;
    }
    let sealed = STANDARD.encode(archive.into_inner()?.finish()?.finish()?);
    if sealed.len() > LARGEST_SEALED {
        let (size, limit) = (sealed.len() >> 10, LARGEST_SEALED >> 10);
        return Err(io::Error::other(format!("the compressed files take {size} KiB, but the limit is {limit} KiB")));
    }
    Ok(sealed)
}

pub fn unseal_files(sealed: &str, identities: &AgeIdentities) -> io::Result<HostFiles> {
    let encrypted = STANDARD.decode(sealed).map_err(io::Error::other)?;
    let compressed = MaybeDecryptingReader::new(encrypted.as_slice(), Some(identities)).map_err(io::Error::other)?;
    // Twice: tar adds headers and padding.
    let mut archive = tar::Archive::new(zstd::Decoder::new(compressed)?.take(2 * LARGEST_TOTAL));
    let mut files = HostFiles::new();
    for entry in archive.entries()? {
        let mut entry = entry?;
        let name = entry.path()?.into_owned();
        if !entry.header().entry_type().is_file() || !name.components().all(|part| matches!(part, Component::Normal(_)))
        {
            return Err(io::Error::other(format!("{} is not a regular file", name.display())));
        }
        let mut content = Vec::new();
        entry.read_to_end(&mut content)?;
        files.insert(Path::new("/").join(name), HostFile { mode: entry.header().mode()? & 0o755, content });
    }
    Ok(files)
}

#[cfg(test)]
#[allow(deprecated, reason = "people have keys of X25519")]
mod tests {
    use age::secrecy::ExposeSecret;
    use rand::{RngCore, SeedableRng};

    use super::*;
    use crate::archive::encryption::parse_identities;

    fn pair() -> (AgeRecipients, AgeIdentities) {
        let key = age::x25519::Identity::generate();
        (AgeRecipients::X25519(vec![key.to_public()]), parse_identities(key.to_string().expose_secret()).unwrap())
    }

    #[test]
    fn files_come_back_for_a_recipient_alone() {
        let long = format!("/etc/{}/a b\n.yaml", "x".repeat(200));
        let files = HostFiles::from([
            ("/etc/kubernetes/pki/ca.key".into(), HostFile::private("key")),
            (long.into(), HostFile { mode: 0o644, content: Vec::new() }),
        ]);
        let (recipients, identities) = pair();
        let sealed = seal_files(&files, &recipients).unwrap();
        assert!(unseal_files(&sealed, &identities).unwrap() == files);
        assert!(unseal_files(&sealed, &pair().1).is_err());
        assert!(unseal_files(&sealed[..sealed.len() - 8], &identities).is_err());
    }

    #[test]
    fn files_that_would_make_the_manifest_unreadable_are_refused() {
        let mut noise = vec![0; LARGEST_SEALED];
        rand::rngs::StdRng::seed_from_u64(1).fill_bytes(&mut noise);
        let files = HostFiles::from([("/etc/noise".into(), HostFile::private(noise))]);
        assert!(seal_files(&files, &pair().0).unwrap_err().to_string().contains("the limit is 512 KiB"));
    }
}
