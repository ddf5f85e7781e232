//! The task Backup: from an assigned EtcdBackup to an archive with a manifest, or to the reason why there is none.
//!
//! The manifest comes last and is created only where none is, so a backup exists if and only if its manifest does. An
//! attempt that finds a manifest of its backup adopts it; one that loses deletes its own data and nothing else. After
//! the first calls the API server is not needed any more.

mod bounds;
mod comparison;
mod control_plane;
mod database;
mod error;
mod manifest;
mod members;
mod opener;
mod proof;
mod publisher;
mod recipients;
mod rehearsal;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use lifeboat_crds::backup::{ArchiveFacts, EtcdBackupSpec, VerificationLevel};
use lifeboat_crds::location::{AccessMode, EtcdBackupLocationSpec};
use lifeboat_crds::manifest::{Manifest, ManifestObject};
use lifeboat_crds::member::{MemberAgreement, MemberDivergence};
use lifeboat_crds::rehearsal::RehearsalPreparation;
use lifeboat_crds::{BackupId, EtcdBackupLocation, NodeName, Time};
use lifeboat_etcd::client::{EtcdEndpoint, MemberClient};
use lifeboat_etcd::snapshot::{SnapshotLimits, SnapshotRequest};
use lifeboat_etcd::status::fetch_member;
use lifeboat_master::host::crash_point::{CrashPoint, crash_point};
use lifeboat_master::host::files::{HostOptions, HostView, read_host};
use lifeboat_master::host::fingerprint::read_fingerprints;
use lifeboat_master::host::identity::HostId;
use lifeboat_master::host::last_comparison::{ComparisonFinding, LastComparison};
use lifeboat_master::node::disused::disused_etcd_message;
use lifeboat_snapshot::{CheckDepth, ContentCheck, HashKv, HashKvError};
use lifeboat_storage::{ObjectKey, ObjectStore};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use self::bounds::BackupBounds;
use self::comparison::DivergedMembers;
use self::database::find_database;
pub use self::error::BackupError;
pub use self::manifest::archive_facts;
use self::manifest::{ManifestInput, build_manifest, member_name};
use self::members::ComparisonRequest;
pub use self::opener::{BackupLocationOpener, OpenedLocation};
use self::proof::{BackupProof, UnpublishedArchive, prove_content, prove_members};
use self::publisher::{BackupPublisher, WritableLocation};
use self::recipients::fetch_held_recipients;
use self::rehearsal::fetch_object_counts;
use crate::archive::encode::PackingOptions;
use crate::archive::encryption::{AgeRecipients, parse_recipients};
use crate::archive::progress::{TaskProgress, TaskStage};
use crate::archive::spool_space::spool_reserve;
use crate::archive::transfer::{
    SnapshotTransfer, StartedUpload, TransferError, TransferredSnapshot, begin_upload, run_transfer,
};
use crate::keyring::Keyring;
use crate::location::mark::check_directory;
use crate::location::ownership::{OwnershipChecker, OwnershipClaim, OwnershipError};
use crate::location::settings::SettingsFile;
use crate::location::{LocationError, is_conditional};

/// Silence of etcd after which a stream is given up.
const NO_PROGRESS: Duration = Duration::from_secs(20);
/// For how long a store that does not say whose prefix it is is asked again.
const OWNER_PATIENCE: Duration = Duration::from_secs(120);

/// What every backup of this agent needs.
#[derive(Clone, Debug)]
pub struct BackupRunner {
    /// Opens locations.
    pub opener: BackupLocationOpener,
    /// Signs manifests.
    pub keyring: Arc<Keyring>,
    /// How the host is read.
    pub host: HostOptions,
    pub node: NodeName,
    /// UID of the kube-system namespace.
    pub cluster_uid: String,
    /// Identity of this host: whether it may write.
    pub host_id: HostId,
    /// Directory below which each run spools.
    pub spool_dir: PathBuf,
    /// Version of this program.
    pub version: &'static str,
    /// Whether archives hold the master's keys and settings; `None` leaves it to the installation.
    pub control_plane_files: Option<bool>,
    /// What the last comparison of members by this agent found.
    pub comparison: Arc<LastComparison>,
    /// One database is read at a time: each read holds parts in memory. Held from when the store has agreed to take an
    /// archive until it has every part of it: a location that is away keeps nobody waiting.
    pub turn: Arc<Semaphore>,
    /// One archive is read back at a time, beside a database at most.
    pub reading: Arc<Semaphore>,
}

#[derive(Clone, Debug)]
pub struct BackupAttempt {
    /// Identity in the bucket.
    pub backup_id: BackupId,
    pub attempt: i32,
    pub object: ManifestObject,
    /// Highest revision this host ever saw.
    pub highest_revision_seen: Option<i64>,
    /// What it does for a later rehearsal.
    pub rehearsal: Option<RehearsalPreparation>,
    /// When the cluster was last restored, if an agent makes the attempt.
    pub last_restore: Option<Timestamp>,
}

impl BackupRunner {
    /// Carries out one attempt.
    pub async fn run(
        &self,
        order: &BackupAttempt,
        progress: &Arc<TaskProgress>,
        cancel: &CancellationToken,
    ) -> Result<ArchiveFacts, BackupError> {
        let seconds = u64::try_from(order.object.spec.limits.timeout_seconds).unwrap_or(0);
        let bounds = BackupBounds { deadline: Instant::now() + Duration::from_secs(seconds), cancel };
        progress.enter(TaskStage::Preparing);
        let object = bounds.within(self.opener.fetch(&order.object.spec.location_ref.name)).await??;
        let (location, recipients) = bounds.within(self.open_location(order, &object)).await??;
        let keys = bounds.within(self.keyring.current()).await?;
        let shelf = BackupPublisher::new(&location, &self.cluster_uid, &order.backup_id, &keys, cancel);
        if let Some(manifest) = bounds.within(shelf.adopt()).await?? {
            tracing::info!(backup = %order.backup_id, "the backup already exists in the location");
            let pin = bounds.within(shelf.fetch_pin()).await??;
            return Ok(ArchiveFacts { pin, ..archive_facts(&manifest, &shelf.manifest_uri()?) });
        }
        bounds.within(self.check_ownership(&location, cancel)).await??;
        let (store, cluster, me) = (location.store.as_ref(), self.cluster_uid.as_str(), &self.host_id);
        let ownership = OwnershipChecker { store, cluster, me, patience: OWNER_PATIENCE, cancel };
        let held = fetch_held_recipients(&self.opener, SettingsFile { ownership, keys: &keys }, &object, order);
        let recipients = bounds.within(Box::pin(held)).await??.or(recipients);
        // On the heap: one within the other they are too much for the stack of a thread.
        Box::pin(self.fill(order, &shelf, recipients.as_ref(), progress, bounds)).await
    }

    /// From a place without this backup to one with it. Until there is a manifest, whatever ends the attempt takes the
    /// archive along.
    async fn fill(
        &self,
        order: &BackupAttempt,
        shelf: &BackupPublisher<'_>,
        recipients: Option<&AgeRecipients>,
        progress: &Arc<TaskProgress>,
        bounds: BackupBounds<'_>,
    ) -> Result<ArchiveFacts, BackupError> {
        let manifest = match self.write(order, shelf, recipients, progress, bounds, SnapshotOrigin::File).await {
            // A follower that is far behind gets a database from its leader: for a moment another one lies behind the
            // path than etcd sends.
            Err(BackupError::UnsoundFile(error)) => {
                tracing::warn!(
                    %error,
                    "the data read from etcd's database file failed verification; streaming the snapshot from etcd \
                     instead"
                );
                self.write(order, shelf, recipients, progress, bounds, SnapshotOrigin::Stream).await?
            }
            written => written?,
        };
        crash_point(CrashPoint::ArchiveIsProven);
        progress.enter(TaskStage::Publishing);
        let published = shelf.publish(manifest).await?;
        crash_point(CrashPoint::BackupIsPublished);
        Ok(archive_facts(&published, &shelf.manifest_uri()?))
    }

    /// An archive that lacks its manifest. Nothing stays of one that fails.
    async fn write(
        &self,
        order: &BackupAttempt,
        shelf: &BackupPublisher<'_>,
        recipients: Option<&AgeRecipients>,
        progress: &Arc<TaskProgress>,
        bounds: BackupBounds<'_>,
        origin: SnapshotOrigin,
    ) -> Result<Manifest, BackupError> {
        let (key, data) = shelf.new_data_key(order.attempt, recipients.is_some())?;
        let upload = begin_upload(&shelf.store, &key, bounds.deadline, bounds.cancel).await?;
        let making = async {
            let place = ArchiveDestination { store: &shelf.store, key: &key, data, upload: &upload, origin };
            let manifest = Box::pin(self.make(order, place, recipients, progress, bounds)).await?;
            // Proofs end early where they are cancelled, and count as far as they came.
            if bounds.cancel.is_cancelled() { Err(BackupError::Interrupted) } else { Ok(manifest) }
        };
        upload.abort_on_error(making).await
    }

    /// Reads etcd into the place and proves what lies there then.
    async fn make(
        &self,
        order: &BackupAttempt,
        ArchiveDestination { store, key, data, upload, origin }: ArchiveDestination<'_>,
        recipients: Option<&AgeRecipients>,
        progress: &Arc<TaskProgress>,
        bounds: BackupBounds<'_>,
    ) -> Result<Manifest, BackupError> {
        let turn = match Arc::clone(&self.turn).try_acquire_owned() {
            Ok(turn) => turn,
            Err(_taken) => {
                progress.enter(TaskStage::Waiting);
                let turn = bounds.within(Arc::clone(&self.turn).acquire_owned()).await?;
                turn.map_err(|_closed| BackupError::Interrupted)?
            }
        };
        // Waiting for another backup of this master is no part of how long this one took.
        let begun = Timestamp::now();
        progress.enter(TaskStage::Preparing);
        let mut source = bounds.within(self.find_source()).await??;
        source.database = source.database.filter(|_| origin == SnapshotOrigin::File);
        let transfer = self.plan_transfer(order, &source, recipients.cloned(), turn, bounds.deadline);
        let transferred = Box::pin(run_transfer(transfer, upload, progress, bounds.cancel)).await;
        let transferred = transferred.map_err(|error| match error {
            TransferError::Snapshot(error) if source.database.is_some() => BackupError::UnsoundFile(error),
            error => error.into(),
        })?;
        let TransferredSnapshot { facts, encoded, hash_kv } = transferred;
        let proof = BackupProof::of_stream(&facts);
        let made = ManifestInput {
            runner: self,
            order,
            source: &source,
            facts: &facts,
            encoded,
            proof: &proof,
            recipients,
            data,
            begun,
            now: Timestamp::now(),
        };
        progress.enter(TaskStage::Verifying);
        let unproven = build_manifest(&made);
        let reading = self.reading.as_ref();
        let archive = UnpublishedArchive { store: store.as_ref(), key, manifest: &unproven, progress, reading };
        let proof = Box::pin(self.prove(&archive, &source, proof.clone(), hash_kv, bounds)).await?;
        let mut manifest = build_manifest(&ManifestInput { proof: &proof, now: Timestamp::now(), ..made });
        if let Some(revision) = order.rehearsal.and(manifest.snapshot.revision) {
            manifest.snapshot.object_counts = Box::pin(fetch_object_counts(&source, revision, bounds)).await;
        }
        let revision = manifest.snapshot.revision.unwrap_or(source.status.revision);
        manifest.control_plane = Box::pin(self.gather_control_plane(&source.client, revision, recipients)).await;
        Ok(manifest)
    }

    fn plan_transfer(
        &self,
        order: &BackupAttempt,
        source: &BackupSourceConnection,
        recipients: Option<AgeRecipients>,
        turn: OwnedSemaphorePermit,
        deadline: Instant,
    ) -> SnapshotTransfer {
        let spec = &order.object.spec;
        SnapshotTransfer {
            client: source.client.clone(),
            snapshot: snapshot_request(spec),
            database: source.database.clone(),
            level: snapshot_level(spec.verification),
            wants_hash_kv: spec.verification == VerificationLevel::Members,
            packing: PackingOptions {
                zstd_level: spec.compression.zstd_level,
                recipients,
                plain_copy: self.plain_copy_target(order),
            },
            turn,
            spool_directory: self.spool_dir.join(format!("{}-{}", order.backup_id, order.attempt)),
            spool_reserve_bytes: spool_reserve(&self.spool_dir),
            spool_bytes: spec.limits.spool.bytes().unwrap_or(0),
            deadline,
        }
    }

    /// Nothing is written where others own the prefix. One that nobody owns is claimed, as a probe would.
    async fn check_ownership(
        &self,
        location: &WritableLocation,
        cancel: &CancellationToken,
    ) -> Result<(), OwnershipError> {
        let WritableLocation { store, is_conditional } = location;
        let (store, cluster, me) = (store.as_ref(), self.cluster_uid.as_str(), &self.host_id);
        let ownership = OwnershipChecker { store, cluster, me, patience: OWNER_PATIENCE, cancel };
        match ownership.check().await {
            Err(OwnershipError::Unclaimed { .. }) => {
                // For all masters: the next backup may be another one's, before any probe.
                let claim = OwnershipClaim { masters: self.opener.fetch_live_hosts().await, take_over: None };
                ownership.settle(&claim, *is_conditional, Timestamp::now()).await.map(drop)
            }
            checked => checked,
        }
    }

    /// As much as was asked for, and as can be known.
    async fn prove(
        &self,
        archive: &UnpublishedArchive<'_>,
        source: &BackupSourceConnection,
        proof: BackupProof,
        hash_kv: Option<Result<HashKv, HashKvError>>,
        bounds: BackupBounds<'_>,
    ) -> Result<BackupProof, BackupError> {
        let asked = archive.manifest.object.spec.verification;
        let proof = match asked {
            VerificationLevel::Checksum => return Ok(proof),
            VerificationLevel::Content | VerificationLevel::Members => prove_content(proof, archive, bounds).await?,
        };
        let ContentCheck::Verified(database) = &proof.content else { return Ok(proof) };
        let question = ComparisonRequest {
            endpoint: &source.endpoint,
            status: &source.status,
            revision: database.revision,
            is_thorough: matches!(self.comparison.get(), Some(ComparisonFinding::Divergence(_))),
            bounds,
        };
        let proven = prove_members(proof, hash_kv, &question).await;
        self.note_comparison(source, question.revision, &proven);
        proven
    }

    /// Keeps in mind what a comparison found; one that found nothing changes nothing.
    fn note_comparison(
        &self,
        source: &BackupSourceConnection,
        revision: i64,
        proven: &Result<BackupProof, BackupError>,
    ) {
        let time = Time(Timestamp::now());
        let found = match proven {
            Ok(BackupProof { level: VerificationLevel::Members, content: _, shortfall: _, agreeing }) => {
                let read = member_name(&source.status, source.name.as_deref());
                let members = std::iter::once(read).chain(agreeing.iter().cloned()).collect();
                ComparisonFinding::Agreement(MemberAgreement { revision, members, time })
            }
            Err(BackupError::Diverged { diverged: DivergedMembers { revision, members }, words: _ }) => {
                let members = members.iter().map(|(name, hash)| format!("{name} ({hash:08x})")).collect();
                ComparisonFinding::Divergence(MemberDivergence { revision: *revision, members, time })
            }
            Ok(_) | Err(_) => return,
        };
        self.comparison.note(found);
        let comparison = Arc::clone(&self.comparison);
        // The disk is etcd's own: nobody waits for it.
        tokio::task::spawn_blocking(move || {
            if let Err(error) = comparison.keep() {
                tracing::warn!(
                    %error,
                    "the result of comparing the members could not be saved, and will be lost if this agent restarts"
                );
            }
        });
    }

    /// The location that is written to, and to whom archives in it are encrypted.
    async fn open_location(
        &self,
        order: &BackupAttempt,
        location: &EtcdBackupLocation,
    ) -> Result<(WritableLocation, Option<AgeRecipients>), BackupError> {
        let EtcdBackupLocationSpec { access_mode, encryption, s3: _, azure: _, gcs: _, directory: _ } = &location.spec;
        // Before anything else: where encryption is asked for, nothing leaves this host in the clear.
        let recipients = encryption.as_ref().map(parse_recipients).transpose()?;
        match access_mode {
            AccessMode::ReadWrite => {
                let (store, is_conditional) = (self.opener.open(&location.spec).await?, is_conditional(location));
                check_directory(store.as_ref(), location, &self.node).await?;
                Ok((WritableLocation { store, is_conditional }, recipients))
            }
            AccessMode::ReadOnly => Err(BackupError::ReadOnly(order.object.spec.location_ref.name.clone())),
        }
    }

    /// This node's member, as its files and the member itself describe it.
    async fn find_source(&self) -> Result<BackupSourceConnection, BackupError> {
        let options = self.host.clone();
        let view = on_thread("reading this node's files", move || read_host(&options)).await?;
        let HostView { discovery, endpoint, not_after: _ } = view;
        let Some(endpoint) = endpoint else { return Err(BackupError::NoMember(discovery.problems.join("; "))) };
        let client = MemberClient::connect(&endpoint).await?;
        let status = fetch_member(&client).await?;
        if status.is_learner {
            let words = "the etcd member on this node is a learner, and a learner cannot list the members: wait until \
                it is a voting member";
            return Err(BackupError::NoMember(words.to_owned()));
        }
        if let Some(words) = disused_etcd_message(&client, &discovery).await {
            return Err(BackupError::Disused(words));
        }
        let registry = discovery.registry();
        let (host, name, told) = (self.host.clone(), discovery.name.clone(), status.clone());
        let (fingerprints, database) = on_thread("computing configuration fingerprints", move || {
            (read_fingerprints(&host.root, &discovery.api_server), find_database(&host, &discovery, &told))
        })
        .await?;
        for words in &fingerprints.unreadable {
            tracing::warn!(words, "a configuration fingerprint will be missing from manifest.json");
        }
        Ok(BackupSourceConnection { endpoint, client, database, status, name, registry, fingerprints })
    }
}

/// Where an archive goes.
struct ArchiveDestination<'p> {
    store: &'p Arc<dyn ObjectStore>,
    key: &'p ObjectKey,
    /// File name of the data.
    data: String,
    upload: &'p StartedUpload,
    origin: SnapshotOrigin,
}

/// Where the bytes of a snapshot are read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SnapshotOrigin {
    /// In etcd's own file, where it can be seen.
    File,
    /// From etcd.
    Stream,
}

struct BackupSourceConnection {
    endpoint: EtcdEndpoint,
    client: MemberClient,
    /// Its database file.
    database: Option<PathBuf>,
    status: lifeboat_etcd::status::MemberStatus,
    name: Option<String>,
    /// The API server's `--etcd-prefix`.
    registry: String,
    fingerprints: lifeboat_master::host::fingerprint::ConfigFingerprints,
}

fn snapshot_request(spec: &EtcdBackupSpec) -> SnapshotRequest {
    let seconds = u64::try_from(spec.limits.transfer_seconds).unwrap_or(0);
    SnapshotRequest {
        limits: SnapshotLimits { transfer: Duration::from_secs(seconds), no_progress: NO_PROGRESS },
        bytes_per_second: spec.limits.bytes_per_second.as_ref().and_then(lifeboat_crds::Quantity::bytes),
        require_leader: true,
    }
}

fn snapshot_level(level: VerificationLevel) -> CheckDepth {
    match level {
        VerificationLevel::Checksum => CheckDepth::Checksum,
        VerificationLevel::Content | VerificationLevel::Members => CheckDepth::Content,
    }
}

/// Work that blocks.
async fn on_thread<T: Send + 'static>(
    doing: &'static str,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, BackupError> {
    tokio::task::spawn_blocking(work).await.map_err(|error| match error.is_cancelled() {
        true => BackupError::Interrupted,
        false => BackupError::Died(doing),
    })
}

impl From<LocationError> for BackupError {
    fn from(error: LocationError) -> Self {
        Self::Location(error)
    }
}

#[cfg(test)]
mod tests;
