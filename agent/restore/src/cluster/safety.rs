//! Whether the backup of the state that a restore is about to replace would be refused: asked for the plan, because
//! once all masters have staged they would wait for it. Reads the location and the first bytes of etcd's snapshot;
//! writes nothing but this host's id, where it has none.

use std::path::Path;
use std::time::Duration;

use lifeboat_archives::archive::encryption::parse_recipients;
use lifeboat_archives::location::ownership::{OwnershipChecker, OwnershipError};
use lifeboat_archives::location::settings::SettingsFile;
use lifeboat_crds::EtcdBackupLocation;
use lifeboat_crds::location::AccessMode;
use lifeboat_decisions::restore_hold::{EncryptionInForce, encryption_in_force};
use lifeboat_etcd::error::{EtcdError, EtcdErrorClass};
use lifeboat_etcd::snapshot::{SnapshotLimits, SnapshotRequest, open_snapshot};
use lifeboat_etcd::status::fetch_member;
use lifeboat_master::host::identity::read_or_mint_host_id;
use lifeboat_master::host::keys::KeyDirectory;
use lifeboat_master::waits::STORE_ANSWERS_WITHIN;
use lifeboat_storage::{ErrorClass, ObjectStore};
use tokio_util::sync::CancellationToken;

use crate::host_restores::restore_host::RestoreHost;

/// Within which etcd begins to send its snapshot, or refuses.
const BEGINS_WITHIN: Duration = Duration::from_secs(10);

/// Which backup a location is asked to take.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BackupPurpose {
    /// Of `lifeboat backup create`, which uses the recipients of its file unless a restore has caused a hold.
    Manual,
    /// Of a restore, which never uses a recipient that had been removed.
    Safety,
}

/// Why the location would refuse this node's backup. `None` if it would accept it, or if that cannot be known.
pub async fn find_refusal_of_location(
    state_dir: &Path,
    (location, store): (&EtcdBackupLocation, &dyn ObjectStore),
    cluster: &str,
    purpose: BackupPurpose,
) -> Option<String> {
    let spec = &location.spec;
    if spec.access_mode == AccessMode::ReadOnly {
        return Some("the location is ReadOnly, but a restore must write to it".to_owned());
    }
    if let Some(Err(error)) = spec.encryption.as_ref().map(parse_recipients) {
        return Some(error.to_string());
    }
    let me = match read_or_mint_host_id(state_dir) {
        Ok(me) => me,
        Err(error) => return Some(error.to_string()),
    };
    let cancel = CancellationToken::new();
    let ownership = OwnershipChecker { store, cluster, me: &me, patience: STORE_ANSWERS_WITHIN, cancel: &cancel };
    match ownership.check().await {
        // One that nobody owns is claimed by the backup itself.
        Err(OwnershipError::Unclaimed { .. }) => None,
        Ok(()) => find_reverted_encryption(state_dir, location, ownership, purpose).await,
        Err(OwnershipError::OwnedByAnother(others)) if others.owner.uid == cluster => Some(format!(
            "the location is owned by other control-plane nodes of this cluster, according to {}. Start the restore on \
             one of those nodes, or make this node an owner with `lifeboat backup create --location FILE \
             --join-owners`, which also takes a new backup",
            others.uri
        )),
        Err(OwnershipError::Store(error)) if error.class() != ErrorClass::Refused => None,
        Err(error) => Some(error.to_string()),
    }
}

async fn find_reverted_encryption(
    state_dir: &Path,
    location: &EtcdBackupLocation,
    ownership: OwnershipChecker<'_>,
    purpose: BackupPurpose,
) -> Option<String> {
    let keys = KeyDirectory::below(state_dir).read().unwrap_or_default().keys;
    let record = SettingsFile { ownership, keys: &keys }.fetch().await.ok()??;
    let recorded = record.encryption.get(location.metadata.name.as_ref()?);
    let recorded = recorded.filter(|recorded| recorded.hold.is_some() || purpose == BackupPurpose::Safety)?;
    match encryption_in_force(recorded, location) {
        EncryptionInForce::AsConfigured | EncryptionInForce::Earlier(_) => None,
        EncryptionInForce::Blocked(_) => Some(
            "the location's spec.encryption specifies a recipient that was removed earlier, and there is no other \
             recipient to use. Set spec.encryption to the current recipients, or remove it"
                .to_owned(),
        ),
    }
}

/// Why etcd would not give this master its snapshot, in words; nothing where it would, or does not serve.
pub async fn find_refusal_of_etcd(site: &RestoreHost) -> Option<String> {
    let asked = async {
        let client = site.node.client().await.ok()?;
        if let Err(error) = fetch_member(&client).await {
            return Some(error);
        }
        let limits = SnapshotLimits { transfer: BEGINS_WITHIN, no_progress: BEGINS_WITHIN };
        let request = SnapshotRequest { limits, bytes_per_second: None, require_leader: false };
        // Its first bytes tell; the rest is not read.
        open_snapshot(&client, request).await.err()
    };
    asked.await.filter(is_refusal).map(|error| error.to_string())
}

fn is_refusal(error: &EtcdError) -> bool {
    match error.class() {
        EtcdErrorClass::Access | EtcdErrorClass::Denied => true,
        EtcdErrorClass::Unavailable | EtcdErrorClass::Transfer | EtcdErrorClass::Request => false,
    }
}
