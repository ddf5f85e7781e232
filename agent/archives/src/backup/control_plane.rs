//! The master's keys and settings for an archive, and whether they open its snapshot. Reads the host, etcd and the API.
//!
//! Never fails a backup: what is missing or wrong becomes a shortfall. Without recipients no key is even read.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use etcd_client::GetOptions;
use lifeboat_crds::control_plane::{ControlPlaneFacts, ManifestControlPlane};
use lifeboat_crds::{Reason, TaskError};
use lifeboat_etcd::client::MemberClient;
use lifeboat_master::data_volume::at_rest::{AtRestKeys, DecryptError};
use lifeboat_master::data_volume::stored_object::{decode_object, is_encrypted};
use lifeboat_master::host::kubelet::kubelet_arguments;
use lifeboat_master::kubeadm::files::{CollectedFiles, HostFiles, collect_files, essential_files};
use lifeboat_master::kubeadm::keys::{check_authorities, signing_key_id};
use lifeboat_master::kubeadm::master::{AUTHORITIES, KubeadmMaster};
use lifeboat_master::kubeadm::stored::{KUBEADM_CONFIG, StoredConfigMap};
use serde_json::Value;

use super::{BackupLocationOpener, BackupRunner, on_thread};
use crate::archive::encryption::AgeRecipients;
use crate::archive::sealed_files::seal_files;

/// Secrets among which the oldest and the newest are tried. etcd reads each of them to list it.
const LISTED_SECRETS: i64 = 200;
/// A message has room for some, and for the advice after them.
const NAMED_FILES: usize = 10;
const API_DEADLINE: Duration = Duration::from_secs(5);

const AUTHORITIES_FIT: &str = "each CA's key fits its certificate";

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
            TaskError::new(reason, format!("the control plane's keys and settings are not in the backup: {why}"))
        };
        let host = self.host.clone();
        let master = on_thread("reading static pods", move || KubeadmMaster::read(&host)).await;
        let master = master.map_err(|error| left_out(Reason::HostFailed, &error))?;
        let master =
            master.map_err(|words| left_out(Reason::NotSupported, &format!("{words}. Keep your own copy of them")))?;
        let unencrypted = "they are included only in encrypted backups. To enable encryption, set \
            spec.encryption.recipients of the location";
        let recipients = recipients.ok_or_else(|| left_out(Reason::EncryptionKeyMissing, &unencrypted))?;
        let root = self.host.root.clone();
        let collected = on_thread("reading this node's files", move || {
            (collect_files(&master, &root, &kubelet_arguments(&root)), master)
        })
        .await;
        let (mut collected, master) = collected.map_err(|error| left_out(Reason::HostFailed, &error))?;
        let data = seal_what_fits(&mut collected, &essential_files(&master), |files| seal_files(files, recipients));
        let data = data.map_err(|error| left_out(Reason::FilesMissing, &error))?;
        let external = take_external_keys(&mut collected, &master.pki);
        let CollectedFiles { files, missing } = collected;

        let at_rest = master.at_rest_keys(&files).map_err(wrong);
        let checks = [
            check_completeness(&missing),
            match external.is_empty() {
                true => check_authorities(&master, &files).map(|()| Some(AUTHORITIES_FIT)).map_err(wrong),
                false => Ok(None),
            },
            async { self.check_signing_key(&signing_key_id(&master, &files).map_err(wrong)?).await }.await,
            async { check_secrets(etcd, &master.registry(), revision, at_rest.as_ref().map_err(Clone::clone)?).await }
                .await,
            check_kubeadm_config(etcd, &master.registry(), at_rest.as_ref().ok()).await,
            master.rebuild_obstacle().map_or(Ok(None), |obstacle| Err(TaskError::new(Reason::NotSupported, obstacle))),
            // Last: it never ends, and must not hide a shortfall that can be mended.
            check_external_keys(&external),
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
                "the API server does not use the service-account key on this node's disk, so existing tokens would be \
                 invalid after a rebuild. Put the same key on all control-plane nodes, and restart their API servers",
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
    let (named, more) = missing.split_at(missing.len().min(NAMED_FILES));
    let more = if more.is_empty() { String::new() } else { format!(" and {} more", more.len()) };
    let words = format!(
        "the backup does not include {}{more}. Keep your own copy for a rebuild. If a file exists on the node and is \
         listed here without a cause, the agent cannot access it: add its directory to agent.host.directories in the \
         chart's values",
        named.join(", ")
    );
    Err(TaskError::new(Reason::FilesMissing, words))
}

/// Leaves out the largest files that are not `essential` until the rest can be sealed, and notes them as missing.
fn seal_what_fits(
    CollectedFiles { files, missing }: &mut CollectedFiles,
    essential: &[PathBuf],
    seal: impl Fn(&HostFiles) -> io::Result<String>,
) -> io::Result<String> {
    let optional = files.iter().filter(|(path, _)| !essential.contains(path));
    let mut optional: Vec<_> = optional.map(|(path, file)| (file.content.len() + 1, path.clone())).collect();
    optional.sort();
    loop {
        match seal(files) {
            Err(_) if !optional.is_empty() => {}
            sealed => return sealed,
        }
        // A quarter of the bytes at a time: one round for each of thousands of files would take minutes.
        let mut excess = optional.iter().map(|(size, _)| size).sum::<usize>().div_ceil(4);
        while excess > 0
            && let Some((size, path)) = optional.pop()
        {
            excess = excess.saturating_sub(size);
            files.remove(&path);
            missing.push(format!("{} (exceeds the size limit for files in a backup)", path.display()));
        }
    }
}

/// Takes the keys of external CAs out of what is missing. As for kubeadm, that is a CA's certificate without its key.
fn take_external_keys(CollectedFiles { files, missing }: &mut CollectedFiles, pki: &Path) -> Vec<String> {
    let certified = AUTHORITIES.iter().filter(|name| files.contains_key(&pki.join(format!("{name}.crt"))));
    let keys: Vec<String> = certified.map(|name| pki.join(format!("{name}.key")).display().to_string()).collect();
    missing.extract_if(.., |path| keys.contains(path)).collect()
}

fn check_external_keys(keys: &[String]) -> KeyCheck {
    if keys.is_empty() {
        return Ok(None);
    }
    let words = format!(
        "the backup includes the other files, but not {}. If that file is a symbolic link on the node, add the \
         directory of its target to agent.host.directories in the chart's values. If the cluster has an external CA, \
         `lifeboat rebuild` works only if you provide the key with --pki DIR. If this is intended, silence the alert \
         LifeboatNotRebuildable for reason=NotSupported",
        keys.join(" or ")
    );
    Err(TaskError::new(Reason::NotSupported, words))
}

async fn check_kubeadm_config(etcd: &MemberClient, registry: &str, keys: Option<&AtRestKeys>) -> KeyCheck {
    let words = "the cluster has no ConfigMap kubeadm-config. Keep your own copy of the cluster's ClusterConfiguration \
        for `lifeboat rebuild --kubeadm-config`";
    let Ok(found) = etcd.bounded(etcd.inner().get(format!("{registry}{KUBEADM_CONFIG}"), None)).await else {
        return Ok(None);
    };
    let stored = found.kvs().first().ok_or_else(|| TaskError::new(Reason::FilesMissing, words))?;
    // Unusable keys are a shortfall of their own.
    let Some(keys) = keys else { return Ok(None) };
    let config_map =
        keys.decrypt(stored.key(), stored.value()).ok().and_then(|plain| decode_object::<StoredConfigMap>(&plain));
    check_cluster_configuration(
        config_map.as_ref().and_then(|map| map.data.get("ClusterConfiguration")).map(String::as_str),
    )
}

fn check_cluster_configuration(text: Option<&str>) -> KeyCheck {
    let config: Value = text.and_then(|text| serde_norway::from_str(text).ok()).unwrap_or_default();
    if config["kind"] != "ClusterConfiguration" {
        let message = "a rebuild would not be able to read the ClusterConfiguration in the ConfigMap kubeadm-config: \
            it is invalid, or encrypted with a KMS. Keep a copy for `lifeboat rebuild --kubeadm-config`";
        return Err(TaskError::new(Reason::FilesMissing, message));
    }
    if config["etcd"]["external"].is_object() {
        let message = "kubeadm-config sets etcd.external, and `lifeboat rebuild` supports only an etcd that kubeadm \
            manages. To replace lost nodes, you will need to set them up manually and restore with --without-data";
        return Err(TaskError::new(Reason::NotSupported, message));
    }
    Ok(None)
}

/// Decrypts Secrets that have not changed after `revision`, and so are in the snapshot byte for byte: the oldest, which
/// a rotation of keys may have left behind, and the newest.
async fn check_secrets(etcd: &MemberClient, registry: &str, revision: i64, keys: &AtRestKeys) -> KeyCheck {
    let get = async |key: Vec<u8>, options| {
        let answer = etcd.bounded(etcd.inner().get(key, options)).await;
        let mut found = answer
            .map_err(|error| wrong(format!("could not read a Secret from etcd to test the encryption keys: {error}")))?
            .take_kvs();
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
                    "a Secret in the backup would be unreadable after a rebuild: {error}. Add that key back to the \
                     encryption configuration file on all control-plane nodes"
                )));
            }
        };
    }
    Ok(proven)
}

#[cfg(test)]
mod tests {
    use lifeboat_master::kubeadm::files::HostFile;

    use super::*;

    fn collected(sizes: &[(&str, usize)], missing: &[&str]) -> CollectedFiles {
        let files = sizes.iter().map(|(path, size)| (PathBuf::from(path), HostFile::private(vec![0; *size])));
        CollectedFiles { files: files.collect(), missing: missing.iter().map(|path| (*path).to_owned()).collect() }
    }

    #[test]
    fn the_largest_settings_make_room_and_keys_never_do() {
        let seal_within = |room: usize| {
            let mut found = collected(&[("/ca.key", 500), ("/audit", 10), ("/geo", 400), ("/map", 300)], &[]);
            let sealed = seal_what_fits(&mut found, &["/ca.key".into()], |files| {
                let fits = files.values().map(|file| file.content.len()).sum::<usize>() <= room;
                fits.then(|| format!("{:?}", files.keys())).ok_or(io::Error::other("too large"))
            });
            (sealed.ok(), found.missing)
        };
        assert_eq!(seal_within(1210).1, [""; 0]);
        let (sealed, missing) = seal_within(600);
        assert_eq!(sealed.as_deref(), Some(r#"["/audit", "/ca.key"]"#));
        assert_eq!(
            missing,
            [
                "/geo (exceeds the size limit for files in a backup)",
                "/map (exceeds the size limit for files in a backup)"
            ]
        );
        assert_eq!(seal_within(499).0, None);
    }

    #[test]
    fn a_kubeadm_config_that_a_rebuild_would_refuse_is_a_shortfall() {
        let reason = |text| check_cluster_configuration(text).err().map(|shortfall| shortfall.reason());
        assert_eq!(reason(Some("kind: ClusterConfiguration\netcd: {local: {}}")), None);
        assert_eq!(reason(Some("kind: ClusterConfiguration\netcd: {external: {}}")), Some(Reason::NotSupported));
        assert_eq!(reason(Some("a: [")), Some(Reason::FilesMissing));
        assert_eq!(reason(None), Some(Reason::FilesMissing));
    }

    #[test]
    fn the_advice_survives_a_long_list_of_files() {
        let words = check_completeness(&vec!["/etc/haproxy/a-map".to_owned(); 900]).unwrap_err().message;
        assert!(words.contains("and 890 more") && words.contains("agent.host.directories"), "{words}");
    }

    #[test]
    fn a_ca_without_its_key_is_external_and_one_without_both_files_is_missing() {
        let mut found = collected(&[("/pki/ca.crt", 1)], &["/pki/ca.key", "/pki/etcd/ca.crt", "/pki/etcd/ca.key"]);
        let shortfall = check_external_keys(&take_external_keys(&mut found, Path::new("/pki"))).unwrap_err();
        assert_eq!(shortfall.reason(), Reason::NotSupported);
        assert!(shortfall.message.contains("not /pki/ca.key.") && shortfall.message.contains("--pki"), "{shortfall:?}");
        assert_eq!(found.missing, ["/pki/etcd/ca.crt", "/pki/etcd/ca.key"]);
    }
}
