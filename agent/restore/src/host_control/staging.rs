//! Brings the backup of an order onto this disk: downloaded, decrypted, proven, made into new data beside the old, read
//! back. The old etcd may serve meanwhile.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use lifeboat_crds::layout;
use lifeboat_crds::order::Order;
use lifeboat_crds::signing::KnownKeys;
use lifeboat_storage::{ErrorClass, ObjectKey, ObjectStore};
use tokio_util::sync::CancellationToken;

use crate::file::order::{FileOrder, OrderSnapshot, minor_of};
use crate::file::proof::{ProvenSnapshot, proven_snapshot};
use crate::file::stage::{StagingJob, stage_data};
use crate::file::tool_version::decide_tool;
use lifeboat_archives::archive::encryption::AgeIdentities;
use lifeboat_archives::archive::read::ArchiveReadError;
use lifeboat_archives::archives::{FetchError, FetchOptions, FetchTarget, prove_archive};
use lifeboat_archives::manifest::{ClusterManifests, ManifestError};
use lifeboat_archives::partial_file::PartialFileError;
use lifeboat_master::data_volume::layout::{EtcdDirectories, MemberAddress, StagingArea};
use lifeboat_master::host::crashsafe;
use lifeboat_master::host::stop_flag::StopFlag;
use lifeboat_master::host::tools::{EtcdMinorVersion, find_restore_tool};
use lifeboat_master::runtime::error::{HostControlError, permanent_error, transient_error};
use lifeboat_master::waits::STORE_ANSWERS_WITHIN;

#[derive(Clone, Debug)]
pub struct BackupSource {
    pub store: Arc<dyn ObjectStore>,
    pub known: KnownKeys,
    pub identities: Option<Arc<AgeIdentities>>,
    pub tools_dir: PathBuf,
    pub server: Option<EtcdMinorVersion>,
}

/// After an error nothing of it counts.
pub async fn stage_order(
    supply: &BackupSource,
    order: &Order,
    (place, directory): (&EtcdDirectories, &StagingArea),
    stop: &CancellationToken,
) -> Result<(), HostControlError> {
    let file = directory.snapshot();
    crashsafe::remove_file(&file).map_err(transient_error)?;
    let proven = fetch(supply, order, &file, stop).await?;
    let wanted = file_order(order, &proven);
    let minor = decide_tool(wanted.snapshot.etcd, supply.server).map_err(permanent_error)?;
    let tool = find_restore_tool(&supply.tools_dir, minor).map_err(permanent_error)?;
    let (place, directory, path) = (place.clone(), directory.clone(), file.clone());
    let flag = StopFlag::of(stop);
    let staged = tokio::task::spawn_blocking(move || {
        let staging = StagingJob {
            place: &place,
            directory: &directory,
            file: &path,
            proven: &proven,
            order: &wanted,
            tool: &tool,
            stop: flag.as_ref(),
        };
        stage_data(&staging, &mut |line| tracing::info!("{line}"))
    })
    .await;
    // Whatever came of it: the file holds every secret of the cluster, and takes room that may be what was missing.
    let removed = crashsafe::remove_file(&file).map_err(transient_error);
    match staged {
        Ok(Ok(())) => removed,
        Ok(Err(error)) => Err(HostControlError {
            is_permanent: error.is_refusal() || error.is_tool_failure(),
            words: error.to_string(),
        }),
        Err(error) => Err(transient_error(error)),
    }
}

/// Downloads and proves the snapshot; it is the ordered one, to the last bit, or there is none.
async fn fetch(
    supply: &BackupSource,
    order: &Order,
    file: &Path,
    stop: &CancellationToken,
) -> Result<ProvenSnapshot, HostControlError> {
    let BackupSource { store, known, identities, .. } = supply;
    let backup = &order.backup;
    let manifests = ClusterManifests {
        store: store.as_ref(),
        cluster: &backup.cluster,
        known,
        patience: STORE_ANSWERS_WITHIN,
        cancel: stop,
    };
    let found = manifests.fetch(&backup.backup_id).await.map_err(of_manifest)?.manifest;
    if found.snapshot.sha256 != backup.sha256 {
        return Err(permanent_error(format!(
            "the manifest.json of backup {} describes a different snapshot from the one in the restore request: check \
             who has write access to the location",
            backup.backup_id
        )));
    }
    let key = layout::data(&backup.cluster, &backup.backup_id, &found.data);
    let key = ObjectKey::parse(key).map_err(|error| permanent_error(error.to_string()))?;
    let target = FetchTarget::new(file, &found).map_err(of_fetch)?.temporary();
    let wanted = FetchOptions { target: Some(target), identities: identities.clone() };
    let facts = prove_archive(store.as_ref(), &key, &found, wanted, stop).await.map_err(of_fetch)?;
    let proven = proven_snapshot(file, facts).map_err(|error| permanent_error(error.to_string()))?;
    let is_ordered = hex::encode(proven.sha256) == backup.sha256
        && proven.database.content_hash.to_string() == backup.content_hash
        && proven.database.revision == backup.revision;
    if !is_ordered {
        return Err(permanent_error(format!(
            "the object {key} is not the snapshot that the restore request specifies"
        )));
    }
    Ok(proven)
}

fn file_order(order: &Order, proven: &ProvenSnapshot) -> FileOrder {
    let mut members: Vec<MemberAddress> = order
        .members
        .iter()
        .map(|member| MemberAddress { name: member.name.clone(), peer_urls: vec![member.peer_url.clone()] })
        .collect();
    members.sort_by(|one, other| one.name.cmp(&other.name));
    FileOrder {
        snapshot: OrderSnapshot {
            sha256: order.backup.sha256.clone(),
            size_bytes: proven.size,
            revision: order.backup.revision,
            content_hash: order.backup.content_hash.clone(),
            etcd: minor_of(&proven.database),
            alarms: proven.database.alarms,
        },
        token: order.token.clone(),
        bump_to: order.bump_to,
        members,
        minted: order.time,
    }
}

fn of_manifest(error: ManifestError) -> HostControlError {
    let is_permanent = match &error {
        ManifestError::Store(error) => is_lasting(error.class()),
        ManifestError::Document { .. }
        | ManifestError::Foreign { .. }
        | ManifestError::OtherCluster { .. }
        | ManifestError::Altered { .. } => true,
    };
    HostControlError { words: error.to_string(), is_permanent }
}

fn of_fetch(error: FetchError) -> HostControlError {
    let is_permanent = match &error {
        FetchError::Read(ArchiveReadError::Store(error)) => is_lasting(error.class()),
        FetchError::File(PartialFileError::NoSpace { .. })
        | FetchError::Read(
            ArchiveReadError::Corrupt(_)
            | ArchiveReadError::Snapshot(_)
            | ArchiveReadError::Mismatch(_)
            | ArchiveReadError::NotSupported(_)
            | ArchiveReadError::Encrypted { .. },
        ) => true,
        FetchError::File(_)
        | FetchError::IdentityFile { .. }
        | FetchError::Identity { .. }
        | FetchError::Read(ArchiveReadError::Write(_) | ArchiveReadError::Stopped) => false,
    };
    HostControlError { words: error.to_string(), is_permanent }
}

const fn is_lasting(class: ErrorClass) -> bool {
    match class {
        ErrorClass::Missing
        | ErrorClass::Corrupt
        | ErrorClass::Misconfigured
        | ErrorClass::NotSupported
        | ErrorClass::TooLarge => true,
        ErrorClass::Unavailable
        | ErrorClass::Cancelled
        | ErrorClass::CredentialsMissing
        | ErrorClass::Refused
        | ErrorClass::Held
        | ErrorClass::Conflict
        | ErrorClass::Full => false,
    }
}
