//! The master's keys and settings for an archive, and whether they open its snapshot. Reads the host, etcd and the API.
//!
//! Never fails a backup: what is missing or wrong becomes a shortfall. Without recipients no key is even read.

use std::time::Duration;

use etcd_client::GetOptions;
use lifeboat_crds::control_plane::{ControlPlaneFacts, ManifestControlPlane};
use lifeboat_crds::{Reason, TaskError};
use lifeboat_etcd::client::MemberClient;
use lifeboat_master::data_volume::at_rest::{AtRestKeys, DecryptError};
use lifeboat_master::data_volume::stored_object::is_encrypted;
use lifeboat_master::kubeadm::files::{CollectedFiles, collect_files};
use lifeboat_master::kubeadm::keys::{check_authorities, signing_key_id};
use lifeboat_master::kubeadm::master::KubeadmMaster;
use lifeboat_master::kubeadm::stored::KUBEADM_CONFIG;
use serde_json::Value;

use super::{BackupLocationOpener, BackupRunner, on_thread};
use crate::archive::encryption::AgeRecipients;
use crate::archive::sealed_files::seal_files;

/// Secrets among which the oldest and the newest are tried. etcd reads each of them to list it.
const LISTED_SECRETS: i64 = 200;
const API_DEADLINE: Duration = Duration::from_secs(5);

/// What was proven, if anything could be.
type KeyCheck = Result<Option<&'static str>, TaskError>;

impl BackupRunner {
    /// Nothing where it is switched off. `revision` is the snapshot's.
    pub(super) async fn gather_control_plane(
        &self,
        etcd: &MemberClient,
        revision: i64,
        recipients: Option<&AgeRecipients>,
    ) -> Option<ManifestControlPlane> {
        let is_wanted = match self.control_plane_files {
            Some(told) => told,
            None => self.keyring.wants_control_plane_files().await,
        };
        if !is_wanted {
            return None;
        }
        Some(self.seal_control_plane(etcd, revision, recipients).await.unwrap_or_else(|shortfall| {
            let facts = ControlPlaneFacts { shortfall: Some(shortfall), ..ControlPlaneFacts::default() };
            ManifestControlPlane { facts, data: None }
        }))
    }

    async fn seal_control_plane(
        &self,
        etcd: &MemberClient,
        revision: i64,
        recipients: Option<&AgeRecipients>,
    ) -> Result<ManifestControlPlane, TaskError> {
        let left_out = |reason, why: &dyn std::fmt::Display| {
            TaskError::new(reason, format!("the masters' keys and settings are not in the backup: {why}"))
        };
        let host = self.host.clone();
        let master = on_thread("reading static pods", move || KubeadmMaster::read(&host)).await;
        let master = master.map_err(|error| left_out(Reason::HostFailed, &error))?;
        let master =
            master.map_err(|words| left_out(Reason::NotSupported, &format!("{words}. Keep a copy yourself")))?;
        let unencrypted = "they are only stored encrypted. Set spec.encryption.recipients of the location";
        let recipients = recipients.ok_or_else(|| left_out(Reason::EncryptionKeyMissing, &unencrypted))?;
        let root = self.host.root.clone();
        let collected = on_thread("reading the master's files", move || (collect_files(&master, &root), master)).await;
        let (CollectedFiles { files, missing }, master) =
            collected.map_err(|error| left_out(Reason::HostFailed, &error))?;
        let data = seal_files(&files, recipients).map_err(|error| left_out(Reason::FilesMissing, &error))?;

        let at_rest = master.at_rest_keys(&files).map_err(wrong);
        let checks = [
            check_completeness(&missing),
            check_authorities(&master, &files).map(|()| Some("each CA's key fits its certificate")).map_err(wrong),
            async { self.check_signing_key(&signing_key_id(&master, &files).map_err(wrong)?).await }.await,
            async { check_secrets(etcd, &master.registry(), revision, &at_rest?).await }.await,
            check_kubeadm_config(etcd, &master.registry()).await,
        ];
        let facts = ControlPlaneFacts {
            files: i32::try_from(files.len()).unwrap_or(i32::MAX),
            proven: checks.iter().flatten().flatten().map(|words| (*words).to_owned()).collect(),
            shortfall: checks.into_iter().find_map(Result::err),
        };
        Ok(ManifestControlPlane { facts, data: Some(data) })
    }

    /// The file may have been replaced after the API server read it. Every service account may ask for the public
    /// keys (ClusterRoleBinding `system:service-account-issuer-discovery`).
    async fn check_signing_key(&self, id: &str) -> KeyCheck {
        let asking = async {
            let BackupLocationOpener::Api(opener) = &self.opener else { return None };
            let request = http::Request::get("/openid/v1/jwks").body(Vec::new()).ok()?;
            let answer: Value = opener.client().request(request).await.ok()?;
            Some(answer.get("keys")?.as_array()?.iter().any(|key| key["kid"] == id))
        };
        match tokio::time::timeout(API_DEADLINE, asking).await.ok().flatten() {
            Some(true) => Ok(Some("the API server accepts tokens of the service-account key")),
            Some(false) => Err(wrong(
                "the API server does not know the service-account key on this master's disk, so tokens would be void \
                 after a rebuild. Give all masters the same key, and restart their API servers",
            )),
            None => Ok(None),
        }
    }
}

fn wrong(words: impl AsRef<str>) -> TaskError {
    TaskError::new(Reason::VerificationFailed, words)
}

fn check_completeness(missing: &[String]) -> KeyCheck {
    if missing.is_empty() {
        return Ok(None);
    }
    let words = format!(
        "the backup lacks {}. If the master has them, add their directories to agent.host.directories in the chart's \
         values",
        missing.join(", ")
    );
    Err(TaskError::new(Reason::FilesMissing, words))
}

async fn check_kubeadm_config(etcd: &MemberClient, registry: &str) -> KeyCheck {
    let words = "the cluster has no ConfigMap kubeadm-config. Keep its ClusterConfiguration yourself, for `lifeboat \
                 rebuild --kubeadm-config`";
    match etcd.bounded(etcd.inner().get(format!("{registry}{KUBEADM_CONFIG}"), None)).await {
        Ok(found) if found.kvs().is_empty() => Err(TaskError::new(Reason::FilesMissing, words)),
        Ok(_) | Err(_) => Ok(None),
    }
}

/// Decrypts Secrets that have not changed after `revision`, and so are in the snapshot byte for byte: the oldest, which
/// a rotation of keys may have left behind, and the newest.
async fn check_secrets(etcd: &MemberClient, registry: &str, revision: i64, keys: &AtRestKeys) -> KeyCheck {
    let get = async |key: Vec<u8>, options| {
        let answer = etcd.bounded(etcd.inner().get(key, options)).await;
        let mut found = answer.map_err(|error| wrong(format!("no Secret could be tried: {error}")))?.take_kvs();
        found.retain(|secret| secret.mod_revision() <= revision);
        found.sort_by_key(etcd_client::KeyValue::mod_revision);
        Ok::<_, TaskError>(found)
    };
    let names = GetOptions::new().with_prefix().with_keys_only().with_limit(LISTED_SECRETS);
    let listed = get(format!("{registry}/secrets/").into(), Some(names)).await?;
    let mut proven = None;
    for listed in [listed.first(), listed.last()].into_iter().flatten() {
        let Some(secret) = get(listed.key().to_vec(), None).await?.pop() else { continue };
        proven = match keys.decrypt(secret.key(), secret.value()) {
            Ok(_) if is_encrypted(secret.value()) => Some("the encryption configuration reads Secrets of the snapshot"),
            Ok(_) => proven.or(Some("Secrets of the snapshot are read without a key")),
            Err(DecryptError::Kms(_)) => Some("the encryption configuration names the KMS of the snapshot's Secrets"),
            Err(error @ DecryptError::NoKey(_)) => {
                return Err(wrong(format!(
                    "a Secret of the backup could not be read after a rebuild: {error}. Put that key back into the \
                     file on all masters"
                )));
            }
        };
    }
    Ok(proven)
}
