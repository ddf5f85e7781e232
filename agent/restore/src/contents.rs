//! What a backup holds, compared with the control plane that will run on it: the same for an EtcdRestore, for `lifeboat
//! restore start` and for a restore from a file. Reads the snapshot, etcd and this host; changes nothing.

mod control_plane;
mod encryption;
pub mod fetched_snapshot;
mod objects;
pub mod replaced_settings;

use std::path::Path;

use jiff::Timestamp;
use lifeboat_crds::NodeName;
use lifeboat_crds::finding::FindingKind;
use lifeboat_crds::manifest::Manifest;
use lifeboat_crds::restore::Finding;
use lifeboat_crds::settings::RevertedSetting;
use lifeboat_master::data_volume::at_rest::AtRestKeys;
use lifeboat_master::data_volume::stored_database::StoredDatabase;
use lifeboat_master::host::api_server::LocalApiServer;
use lifeboat_master::node::LocalMaster;
use lifeboat_snapshot::KeysError;

use self::control_plane::{ControlPlane, control_plane_findings};
use self::encryption::{EncryptionCheck, encryption_findings};
use self::objects::StoredObjects;
use crate::cluster::findings::RequestForm;

#[derive(Clone, Debug)]
pub struct InspectionRequest {
    pub form: RequestForm,
    /// Nodes that will not run on the restored data.
    pub lost: Vec<NodeName>,
    /// Whether the archive holds the control plane's files, and so the encryption configuration of its time.
    pub has_files: bool,
}

impl InspectionRequest {
    pub fn of(form: RequestForm, lost: &[NodeName], manifest: &Manifest) -> Self {
        let has_files = manifest.control_plane.as_ref().is_some_and(|files| files.facts.files > 0);
        Self { form, lost: lost.to_vec(), has_files }
    }
}

/// The warning for a snapshot that could not be fetched or read. The restore may be the only way out, so it goes on.
pub fn not_inspected(why: &str) -> Finding {
    let message =
        format!("the backup's encryption keys, Kubernetes version and Lifeboat settings were not checked: {why}");
    Finding::new(FindingKind::NotCompared, message)
}

#[derive(Clone, Debug, Default)]
pub struct BackupInspection {
    pub findings: Vec<Finding>,
    pub reverted_settings: Vec<RevertedSetting>,
    /// Whether this node's API server has an encryption configuration.
    pub has_encryption: bool,
}

/// Inspects a snapshot beside an etcd that may or may not serve.
pub async fn inspect_backup(
    snapshot: &Path,
    node: &LocalMaster,
    serves: bool,
    request: InspectionRequest,
) -> Result<BackupInspection, String> {
    let mut current = None;
    if serves {
        let client = node.client().await.map_err(|error| error.to_string())?;
        let keys = read_keys(find_api_server(node).as_ref()).unwrap_or_default();
        let fetched = StoredObjects::fetch(&client, &node.discovery().registry(), &keys).await;
        current = fetched.inspect_err(|error| tracing::warn!(%error, "etcd did not return the current settings")).ok();
    }
    let (snapshot, node) = (snapshot.to_owned(), node.clone());
    let inspected = tokio::task::spawn_blocking(move || inspect(&snapshot, &node, current, &request)).await;
    inspected.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
}

/// Inspects a snapshot beside an etcd that is stopped. Blocking.
pub fn inspect_file(
    snapshot: &Path,
    node: &LocalMaster,
    request: &InspectionRequest,
) -> Result<BackupInspection, KeysError> {
    inspect(snapshot, node, None, request)
}

fn inspect(
    snapshot: &Path,
    node: &LocalMaster,
    served: Option<StoredObjects>,
    request: &InspectionRequest,
) -> Result<BackupInspection, KeysError> {
    let registry = node.discovery().registry();
    let Some(database) = StoredDatabase::open(snapshot, Some(&registry))? else {
        return Ok(BackupInspection::default());
    };
    let api_server = find_api_server(node);
    let (own_keys, no_keys) = (read_keys(api_server.as_ref()), AtRestKeys::default());
    let keys = own_keys.as_ref().unwrap_or(&no_keys);
    let own_name = node.discovery().name.as_deref().unwrap_or("this node");
    // Without a serving etcd the agents cannot report, so what they said last may have been fixed since.
    let others = served.as_ref().map(|served| served.encryption_of_others(own_name, &request.lost, Timestamp::now()));
    let mut findings = encryption_findings(&EncryptionCheck {
        samples: &database.samples()?,
        own: (own_name, own_keys.as_ref().map_err(String::as_str)),
        others: &others.unwrap_or_default(),
        request,
    });
    // The data in place may be missing or damaged: that is a reason to restore, not an error.
    let current = served.or_else(|| {
        let placed = StoredDatabase::open(&node.place().ok()?.database(), Some(&registry)).ok()??;
        StoredObjects::read(&placed, keys, None).ok()
    });
    let restored = StoredObjects::read(&database, keys, current.as_ref())?;
    let control_plane = api_server.as_ref().map(ControlPlane::read).unwrap_or_default();
    findings.extend(control_plane_findings(&restored, current.as_ref(), &control_plane));
    let reverted_settings = current.map(|current| current.reverted_by(&restored)).unwrap_or_default();
    Ok(BackupInspection { findings, reverted_settings, has_encryption: !keys.rules().is_empty() })
}

fn find_api_server(node: &LocalMaster) -> Option<LocalApiServer> {
    LocalApiServer::find(&node.options.root, node.discovery())
}

fn read_keys(api_server: Option<&LocalApiServer>) -> Result<AtRestKeys, String> {
    api_server.ok_or("no API server manifest was found on that node")?.at_rest_keys()
}
