//! The backup that a rebuild starts from: its manifest, the master's files in it, and its snapshot, proven.
//!
//! Reads the location or the file; writes the snapshot alone.

use std::path::Path;
use std::sync::Arc;

use jiff::Timestamp;
use lifeboat_archives::archive::encryption::{AgeIdentities, shorten_recipients};
use lifeboat_archives::archive::sealed_files::unseal_files;
use lifeboat_archives::archives::{
    ArchiveError, ArchiveLocationArguments, ClusterArchives, FetchOptions, FetchTarget, describe_signature,
    prove_archive, read_identities,
};
use lifeboat_archives::manifest::FoundManifest;
use lifeboat_archives::partial_file::PartialFile;
use lifeboat_crds::manifest::Manifest;
use lifeboat_crds::marker::RebuildRecord;
use lifeboat_crds::signing::SignatureState;
use lifeboat_master::host::stop_flag::StopFlag;
use lifeboat_master::kubeadm::files::HostFiles;
use lifeboat_restore::file::proof::{ProvenSnapshot, prove_kept_file, proven_snapshot};
use tokio_util::sync::CancellationToken;

use crate::arguments::RebuildArguments;
use crate::error::RebuildError;
use crate::locations::fetch_last_rebuild;
use crate::plan::SourceBackup;

pub struct SourceArchive {
    pub archives: ClusterArchives,
    pub manifest: Manifest,
    pub warnings: Vec<String>,
    identities: Option<Arc<AgeIdentities>>,
}

/// What the location tells of the time after the backup.
#[derive(Default)]
pub struct LaterHistory {
    /// The newest and the chosen one: they note revisions that workers may have seen.
    pub backups: Vec<Manifest>,
    /// Of the masters in the newest backup.
    pub peer_urls: Vec<String>,
    pub newest_backup: Option<Timestamp>,
    pub last_rebuild: Option<RebuildRecord>,
}

impl SourceArchive {
    pub async fn find(
        location: &ArchiveLocationArguments,
        arguments: &RebuildArguments,
        cancel: &CancellationToken,
    ) -> Result<Self, RebuildError> {
        let identities = read_identities(arguments.identity.path()).map_err(RebuildError::archive)?;
        let wanted = arguments.wanted_backup()?;
        let (archives, found) =
            ClusterArchives::open_wanted(location, &wanted, cancel).await.map_err(RebuildError::archive)?;
        let whole = archives.manifests().fetch_with_files(&found.manifest.backup_id).await;
        let FoundManifest { manifest, signature } = whole.map_err(RebuildError::archive)?;
        let mut warnings = archives.left_out();
        let signed = format!("the backup is {}", describe_signature(&signature));
        match signature {
            SignatureState::Valid(_) => {}
            SignatureState::Invalid => return Err(RebuildError::archive(ArchiveError::Altered(manifest.backup_id))),
            SignatureState::Unknown(_) | SignatureState::Unsigned if location.names_trusted_keys() => {
                return Err(RebuildError::Refused(format!(
                    "{signed}. To use a different backup, specify its name or ID"
                )));
            }
            SignatureState::Unknown(_) | SignatureState::Unsigned => warnings.push(format!(
                "{signed}. Anyone with write access to the location could have created this backup, and its static \
                 pods will run as root on this machine"
            )),
        }
        warnings.extend(archives.alarms_in(&manifest).await.map_err(RebuildError::archive)?);
        let shortfall = manifest.control_plane.as_ref().and_then(|files| files.facts.shortfall.as_ref());
        warnings
            .extend(shortfall.map(|shortfall| format!("reported when the backup was taken: {}", shortfall.message)));
        Ok(Self { archives, manifest, warnings, identities })
    }

    pub fn describe(&self) -> SourceBackup {
        let Manifest { backup_id, object, start_time, .. } = &self.manifest;
        SourceBackup {
            id: backup_id.clone(),
            name: object.name.clone(),
            schedule: object.schedule.clone(),
            time: *start_time,
        }
    }

    /// None in an archive that was made without them.
    pub fn files(&self) -> Result<HostFiles, RebuildError> {
        let Some(sealed) = self.manifest.control_plane.as_ref().and_then(|files| files.data.as_ref()) else {
            return Ok(HostFiles::new());
        };
        let recipients = &self.manifest.archive.recipients;
        let identities =
            self.identities.as_ref().filter(|identities| identities.open(recipients)).ok_or_else(|| {
                let recipients = shorten_recipients(recipients).join(" or ");
                RebuildError::Refused(format!(
                    "the backup is encrypted: add --identity with the private key for {recipients}"
                ))
            })?;
        unseal_files(sealed, identities).map_err(|error| {
            RebuildError::Failed(format!(
                "the control-plane files in the backup are damaged ({error}): specify the name or ID of a different backup"
            ))
        })
    }

    pub async fn fetch_snapshot(&self, to: &Path) -> Result<ProvenSnapshot, RebuildError> {
        let Self { archives, manifest, warnings: _, identities } = self;
        let target = Some(FetchTarget::new(to, manifest).map_err(RebuildError::archive)?.temporary());
        let key = archives.data_key(manifest).map_err(RebuildError::archive)?;
        let options = FetchOptions { target, identities: identities.clone() };
        let facts = prove_archive(archives.store.as_ref(), &key, manifest, options, &archives.cancel).await;
        Ok(proven_snapshot(to, facts.map_err(RebuildError::archive)?)?)
    }

    pub async fn fetch_history(&self, state_dir: &Path) -> Result<LaterHistory, RebuildError> {
        let last_rebuild = fetch_last_rebuild(&self.archives, state_dir).await?;
        let newest = self.archives.newest_of_all().await.map_err(RebuildError::archive)?;
        let newest = newest.as_ref().map_or(&self.manifest, |found| &found.manifest);
        Ok(LaterHistory {
            backups: vec![newest.clone(), self.manifest.clone()],
            peer_urls: newest.cluster.members.iter().flat_map(|member| member.peer_urls.clone()).collect(),
            newest_backup: Some(newest.start_time),
            last_rebuild,
        })
    }
}

/// Blocking.
pub fn copy_snapshot(file: &Path, to: &Path, cancel: &CancellationToken) -> Result<ProvenSnapshot, RebuildError> {
    let partial = PartialFile::make(to).map_err(RebuildError::failed)?;
    let kept = prove_kept_file(file, false, StopFlag::of(cancel).as_ref(), |bytes| Ok(partial.write(bytes)?))?;
    partial.place_unsynced().map_err(RebuildError::failed)?;
    Ok(kept.proven)
}
