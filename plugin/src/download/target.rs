//! The file of a download. It gets its name only after it was checked and synced, and never replaces another file.

use std::io;
use std::path::{Path, PathBuf};

use lifeboat_cli::progress::notice;
use lifeboat_cli::transfer::{VerificationReport, manifest_path};
use sha2::{Digest, Sha256};
use tempfile::TempPath;
use tokio::io::AsyncWriteExt;

use crate::failure::CommandFailure;

/// A backup's ID starts with its time, such as `20261124-020304`.
const TIME_LENGTH: usize = 15;

/// The path that `--file` means, or the default.
pub fn target_path(file: Option<&Path>, backup: &str, backup_id: &str) -> Result<PathBuf, CommandFailure> {
    let Some(file) = file else { return Ok(PathBuf::from(format!("{backup}.db"))) };
    let text = file.to_string_lossy();
    if text == "-" {
        return Err(CommandFailure::Usage(
            "a snapshot cannot be written to standard output, because it is verified only at the end: pass --file FILE"
                .to_owned(),
        ));
    }
    if file.is_dir() || text.ends_with(std::path::is_separator) {
        return Err(CommandFailure::Usage(format!(
            "--file must name a file, not a directory: for example, {}",
            file.join(format!("{backup}.db")).display()
        )));
    }
    let time: String = backup_id.chars().take(TIME_LENGTH).collect();
    Ok(file.to_str().map_or_else(|| file.to_owned(), |text| text.replace("{time}", &time).into()))
}

/// A temporary file next to the target, which only its owner can read (mode 0600). It is removed when dropped.
pub struct PartialDownload {
    target: PathBuf,
    file: tokio::fs::File,
    /// `None` once the download is complete.
    temporary: Option<TempPath>,
    size: u64,
    hash: Sha256,
    /// Is written beside the snapshot, where a restore on a node looks for it.
    pub manifest: Option<String>,
}

impl PartialDownload {
    pub fn create(target: &Path) -> Result<Self, CommandFailure> {
        match target.symlink_metadata() {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(unwritable(target, &error)),
            Ok(_) => {
                return Err(CommandFailure::NotDone(format!(
                    "{} already exists, and is not overwritten: remove it, or choose another name with --file",
                    target.display()
                )));
            }
        }
        let created = tempfile::Builder::new().prefix("lifeboat-").suffix(".partial").tempfile_in(directory_of(target));
        // The full error names the temporary file, which the user does not know.
        let (file, temporary) = created.map_err(|error| unwritable(target, &error.kind().into()))?.into_parts();
        let (target, file) = (target.to_owned(), tokio::fs::File::from_std(file));
        Ok(Self { target, file, temporary: Some(temporary), size: 0, hash: Sha256::new(), manifest: None })
    }

    pub const fn size(&self) -> u64 {
        self.size
    }

    pub async fn write(&mut self, data: &[u8]) -> Result<(), CommandFailure> {
        self.hash.update(data);
        self.size += data.len() as u64;
        self.file.write_all(data).await.map_err(|error| unwritable(&self.target, &error))
    }

    /// Checks that the file holds what the agent verified, and gives it its name.
    pub async fn finish(&mut self, report: &VerificationReport) -> Result<(), CommandFailure> {
        let sha256 = hex::encode(self.hash.finalize_reset());
        if self.size != report.size_bytes || sha256 != report.sha256 {
            return Err(CommandFailure::NotDone(format!(
                "the download was damaged in transit: received {} bytes with SHA-256 {sha256}, but the agent verified \
                 {} bytes with SHA-256 {}. Run the command again",
                self.size, report.size_bytes, report.sha256
            )));
        }
        // Only `flush` reports the failure of the last write.
        self.file.flush().await.map_err(|error| unwritable(&self.target, &error))?;
        self.file.sync_all().await.map_err(|error| unwritable(&self.target, &error))?;
        if let Some(Err(refusal)) = self.temporary.take().map(|path| path.persist_noclobber(&self.target)) {
            // The download may have taken hours, and is intact.
            let kept = refusal.path.keep().map_err(|error| unwritable(&self.target, &error.error))?;
            return Err(CommandFailure::NotDone(format!(
                "the snapshot was downloaded and verified, but cannot be named {}: {}. It was kept as {}",
                self.target.display(),
                refusal.error,
                kept.display()
            )));
        }
        let beside = manifest_path(&self.target);
        if let Some(Err(error)) = self.manifest.as_deref().map(|text| write_manifest(&beside, text)) {
            notice(&format!("Warning: the snapshot is complete, but {} was not written: {error}", beside.display()));
        }
        // Makes the name survive a power failure, on the systems that can sync a directory.
        let _ = std::fs::File::open(directory_of(&self.target)).and_then(|directory| directory.sync_all());
        Ok(())
    }
}

/// Replaces an existing manifest, as on a node: it belongs to an earlier snapshot of this name.
fn write_manifest(path: &Path, text: &str) -> io::Result<()> {
    let mut file = tempfile::NamedTempFile::new_in(directory_of(path))?;
    io::Write::write_all(&mut file, text.as_bytes())?;
    file.as_file().sync_all()?;
    file.persist(path).map(drop).map_err(|refusal| refusal.error)
}

fn directory_of(file: &Path) -> &Path {
    file.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

fn unwritable(target: &Path, error: &io::Error) -> CommandFailure {
    let cause = match error.kind() {
        io::ErrorKind::NotFound => "its directory does not exist".to_owned(),
        _ => error.to_string(),
    };
    CommandFailure::NotDone(format!("cannot write {}: {cause}. Choose another path with --file", target.display()))
}

#[cfg(test)]
mod tests {
    use super::super::report::tests::report_of;
    use super::*;

    #[test]
    fn the_name_is_that_of_the_backup_unless_a_file_is_given() {
        let path = |file: Option<&str>| target_path(file.map(Path::new), "daily.1", "20261124-020304-00000001");
        assert_eq!(path(None), Ok("daily.1.db".into()));
        assert_eq!(path(Some("a/{time}.db")), Ok("a/20261124-020304.db".into()));
        for file in ["-", ".", "missing/"] {
            assert!(matches!(path(Some(file)), Err(CommandFailure::Usage(_))), "{file}");
        }
    }

    #[tokio::test]
    async fn a_file_is_never_overwritten_even_if_it_appears_during_the_download() {
        let dir = tempfile::tempdir().unwrap();
        let target = dir.path().join("b.db");
        let mut download = PartialDownload::create(&target).unwrap();
        download.write(b"snapshot").await.unwrap();
        std::fs::write(&target, "other").unwrap();
        assert!(PartialDownload::create(&target).is_err());
        let error = download.finish(&report_of(b"snapshot")).await.unwrap_err().to_string();
        drop(download);
        assert_eq!(std::fs::read(&target).unwrap(), b"other");
        assert_eq!(std::fs::read(error.rsplit_once("kept as ").unwrap().1).unwrap(), b"snapshot");
    }

    #[cfg(unix)]
    #[tokio::test]
    async fn only_the_owner_can_read_the_file_and_a_dangling_link_is_not_followed() {
        use std::os::unix::fs::{PermissionsExt, symlink};

        let dir = tempfile::tempdir().unwrap();
        let (target, link) = (dir.path().join("b.db"), dir.path().join("link.db"));
        symlink(&target, &link).unwrap();
        assert!(PartialDownload::create(&link).is_err());
        PartialDownload::create(&target).unwrap().finish(&report_of(b"")).await.unwrap();
        assert_eq!(target.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    }
}
