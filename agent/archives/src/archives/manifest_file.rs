//! The manifest of an archive beside the file that was fetched of it: it has the names of members that the file itself
//! may lack. Reads and writes one small file.

use std::io;
use std::path::Path;

use lifeboat_cli::input::read_regular_file;
use lifeboat_cli::transfer::manifest_path;
use lifeboat_crds::manifest::{Manifest, SealedManifest};
use lifeboat_master::host::crashsafe::{FileWriteError, replace_file};

/// As a location takes them.
const LARGEST: u64 = 1 << 20;
/// As the file beside it.
const MODE: u32 = 0o600;

/// Leaves the manifest beside a file; one that is there is of a file that is no more.
pub fn write_manifest_beside(file: &Path, manifest: &Manifest) -> Result<(), FileWriteError> {
    let path = manifest_path(file);
    let unwritten = |error| FileWriteError { step: "written", path: path.clone(), source: io::Error::other(error) };
    replace_file(&path, &SealedManifest::unsigned(manifest.clone()).to_bytes().map_err(unwritten)?, MODE)
}

/// The manifest beside a file of this digest; nothing where there is none.
pub fn read_manifest_beside(file: &Path, sha256: &[u8; 32]) -> Result<Option<Manifest>, String> {
    let path = manifest_path(file);
    let unread = |why: String| format!("{} was ignored: {why}", path.display());
    let bytes = match read_regular_file(&path, LARGEST) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(unread(error.to_string())),
    };
    let manifest = SealedManifest::from_bytes(&bytes).map_err(|error| unread(error.to_string()))?.payload;
    if manifest.snapshot.sha256 != hex::encode(sha256) {
        return Err(unread("it describes another file".to_owned()));
    }
    Ok(Some(manifest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_manifest_is_believed_beside_its_own_file_alone() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("etcd.db");
        assert_eq!(read_manifest_beside(&file, &[7; 32]), Ok(None));
        let mut manifest = super::super::fetch::fetched_manifest();
        (manifest.snapshot.sha256, manifest.snapshot.size_bytes) = (hex::encode([7; 32]), 9);
        write_manifest_beside(&file, &manifest).unwrap();
        assert_eq!(read_manifest_beside(&file, &[7; 32]), Ok(Some(manifest)));
        assert!(read_manifest_beside(&file, &[8; 32]).unwrap_err().contains("describes another file"));
        std::fs::write(manifest_path(&file), "{}").unwrap();
        assert!(read_manifest_beside(&file, &[7; 32]).unwrap_err().contains("etcd.db.manifest was ignored"));
    }
}
