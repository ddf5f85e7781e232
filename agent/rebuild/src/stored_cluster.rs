//! The few objects that say how the cluster was set up, read from a snapshot or from the etcd that was rebuilt first.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use etcd_client::{GetOptions, SortOrder, SortTarget};
use lifeboat_crds::EtcdBackup;
use lifeboat_etcd::client::MemberClient;
use lifeboat_master::data_volume::at_rest::{AtRestKeys, DecryptError};
use lifeboat_master::data_volume::at_rest_rules::IDENTITY;
use lifeboat_master::data_volume::at_rest_samples::{EncryptionSamples, Readability};
use lifeboat_master::data_volume::stored_database::StoredDatabase;
use lifeboat_master::data_volume::stored_object::{StoredFields, StoredObject, decode_object, read_object};
use lifeboat_master::kubeadm::stored::{
    CLUSTER_INFO, KUBEADM_CONFIG, KUBELET_CONFIG, NODE_LEASES, NODES, ROOT_CA, StoredConfigMap, StoredNode,
};
use lifeboat_master::kubeadm::stored_admission::{DAEMON_SETS, MUTATING_WEBHOOKS, NAMESPACES, VALIDATING_WEBHOOKS};
use serde_json::Value;

use crate::error::RebuildError;

pub const KUBE_SYSTEM: &str = "/namespaces/kube-system";
pub const DEFAULT_REGISTRY: &str = "/registry";
pub const KUBE_PROXY_CONFIG: &str = "/configmaps/kube-system/kube-proxy";
pub const ADMIN_BINDING: &str = "/clusterrolebindings/kubeadm:cluster-admins";
pub const ROTATION_BINDING: &str = "/clusterrolebindings/kubeadm:node-autoapprove-certificate-rotation";
pub const KUBELET_CLIENT_BINDING: &str = "/clusterrolebindings/kubeadm:apiserver-kubelet-client";
/// How the keys of Kubespray's local proxies begin. Only their presence is noted, under this name.
pub const LOCAL_PROXY_PODS: &str = "/pods/kube-system/nginx-proxy-";
const SECRETS: &str = "/secrets/";
const ETCD_BACKUPS: &str = "/etcd.lifeboat.dev/etcdbackups/";
const ETCD_MEMBERS: &str = "/etcd.lifeboat.dev/etcdmembers/";
/// Read completely, but only from a snapshot.
const LISTED: [&str; 6] = [ETCD_MEMBERS, ETCD_BACKUPS, VALIDATING_WEBHOOKS, MUTATING_WEBHOOKS, DAEMON_SETS, NAMESPACES];

pub struct StoredCluster {
    registry: String,
    /// As etcd holds them, by their keys below `registry`.
    values: BTreeMap<String, Vec<u8>>,
    samples: EncryptionSamples,
    keys: AtRestKeys,
}

impl StoredCluster {
    /// Blocking.
    pub fn read_snapshot(path: &Path, nodes: &[&str], keys: AtRestKeys) -> Result<Self, RebuildError> {
        let database = StoredDatabase::open(path, None).map_err(RebuildError::failed)?;
        let database = database.ok_or_else(|| RebuildError::refused("the snapshot contains no Kubernetes objects"))?;
        let (wanted, mut values) = (wanted_keys(nodes), BTreeMap::new());
        let read = database.visit(|name, value| {
            if wanted.contains(name) || LISTED.iter().any(|prefix| name.starts_with(prefix)) {
                values.insert(name.to_owned(), value.to_vec());
            } else if name.starts_with(LOCAL_PROXY_PODS) {
                values.insert(LOCAL_PROXY_PODS.to_owned(), Vec::new());
            }
        });
        read.map_err(RebuildError::failed)?;
        let samples = database.samples().map_err(RebuildError::failed)?;
        Ok(Self { registry: database.registry, values, samples, keys })
    }

    pub async fn fetch(
        etcd: &MemberClient,
        registry: String,
        nodes: &[&str],
        keys: AtRestKeys,
    ) -> Result<Self, RebuildError> {
        let mut values = BTreeMap::new();
        for name in wanted_keys(nodes) {
            let mut found = etcd.bounded(etcd.inner().get(format!("{registry}{name}"), None)).await?;
            values.extend(found.take_kvs().pop().map(|object| (name, object.into_key_value().1)));
        }
        let newest = GetOptions::new().with_prefix().with_sort(SortTarget::Mod, SortOrder::Descend).with_limit(1);
        let secret =
            etcd.bounded(etcd.inner().get(format!("{registry}{SECRETS}"), Some(newest))).await?.take_kvs().pop();
        let mut samples = EncryptionSamples::default();
        if let Some(secret) = secret {
            samples.take(&registry, secret.key(), secret.value());
        }
        Ok(Self { registry, values, samples, keys })
    }

    #[cfg(test)]
    pub fn of_objects<const N: usize>(objects: [(&str, Value); N]) -> Self {
        let values = objects.map(|(name, object)| (name.to_owned(), object.to_string().into_bytes())).into();
        let (registry, keys) = (DEFAULT_REGISTRY.to_owned(), AtRestKeys::default());
        Self { registry, values, samples: EncryptionSamples::default(), keys }
    }

    pub fn has(&self, name: &str) -> bool {
        self.values.contains_key(name)
    }

    /// The readable objects below one of the `LISTED` prefixes, by the rest of their keys.
    pub fn list<T: StoredFields>(&self, prefix: &str) -> impl Iterator<Item = (&str, T)> {
        self.values.keys().filter_map(move |key| Some((key.strip_prefix(prefix)?, decode_object(&self.plain(key)?)?)))
    }

    /// Nothing also where the object cannot be decrypted, here and below.
    pub fn config_map_entry(&self, name: &str, entry: &str) -> Option<String> {
        decode_object::<StoredConfigMap>(&self.plain(name)?)?.data.remove(entry)
    }

    pub fn node(&self, name: &str) -> Option<StoredNode> {
        decode_object(&self.plain(&format!("{NODES}{name}"))?)
    }

    pub fn object(&self, name: &str) -> Option<StoredObject> {
        read_object(&self.plain(name)?)
    }

    /// The ids by which locations know the masters.
    pub fn host_ids(&self) -> Vec<String> {
        let members = self.values.keys().filter(|name| name.starts_with(ETCD_MEMBERS));
        let members = members.filter_map(|name| serde_json::from_slice::<Value>(&self.plain(name)?).ok());
        members.filter_map(|member| Some(member["status"]["hostId"].as_str()?.to_owned())).collect()
    }

    /// Keys of the schedules' runs that were under way, as the one that took this very snapshot.
    pub fn running_backups(&self) -> Vec<String> {
        let is_running = |name: &&String| {
            let backup = self.plain(name).and_then(|object| serde_json::from_slice::<EtcdBackup>(&object).ok());
            backup.is_some_and(|backup| backup.slot().is_some() && !backup.is_imported() && !backup.has_ended())
        };
        self.values.keys().filter(|name| name.starts_with(ETCD_BACKUPS)).filter(is_running).cloned().collect()
    }

    /// Refuses keys that cannot read the newest Secret; gives warnings for the rest. What a rotation left behind was
    /// unreadable in the old cluster too, and must not keep it from coming back.
    pub fn check_readable(&self, keys: &AtRestKeys, allows_unreadable: bool) -> Result<Vec<String>, RebuildError> {
        let mut warnings = Vec::new();
        for group in self.samples.check(keys) {
            let warning = match group.problem() {
                Some(problem) if group.label == IDENTITY => format!("{} cannot be read: {problem}", group.example),
                Some(_) => format!("{} cannot be read: {}", group.example, DecryptError::NoKey(group.label.clone())),
                None if group.readability == Readability::Kms => {
                    let name = group.label.rsplit(':').next().unwrap_or_default();
                    format!("the KMS plugin {name} must run on this machine")
                }
                None => continue,
            };
            if group.is_current && group.is_unreadable() && !allows_unreadable {
                let advice = "Provide the encryption configuration of the old control-plane nodes with \
                              --encryption-provider-config. To continue without these objects, add \
                              --allow-unreadable-data";
                return Err(RebuildError::Refused(format!("{warning}. {advice}")));
            }
            if !warnings.contains(&warning) {
                warnings.push(warning);
            }
        }
        Ok(warnings)
    }

    fn plain(&self, name: &str) -> Option<Vec<u8>> {
        self.keys.decrypt(format!("{}{name}", self.registry).as_bytes(), self.values.get(name)?).ok()
    }
}

fn wanted_keys(nodes: &[&str]) -> BTreeSet<String> {
    let of_nodes = nodes.iter().flat_map(|name| [format!("{NODES}{name}"), format!("{NODE_LEASES}{name}")]);
    let settings = [KUBEADM_CONFIG, KUBELET_CONFIG, KUBE_PROXY_CONFIG, ROOT_CA, CLUSTER_INFO, KUBE_SYSTEM];
    let bindings = [ADMIN_BINDING, ROTATION_BINDING, KUBELET_CLIENT_BINDING];
    of_nodes.chain(settings.into_iter().chain(bindings).map(str::to_owned)).collect()
}
