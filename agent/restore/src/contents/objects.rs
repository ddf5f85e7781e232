//! The few objects that a plan looks at, read from a database file or from the etcd that serves.

use std::collections::{BTreeMap, BTreeSet};

use etcd_client::GetOptions;
use jiff::{SignedDuration, Timestamp};
use lifeboat_crds::member::EncryptionRule;
use lifeboat_crds::settings::{RevertedSetting, SettingsKind, SettingsObject};
use lifeboat_crds::{EtcdMember, NodeName};
use lifeboat_decisions::restore::settings::compare_settings;
use lifeboat_etcd::client::MemberClient;
use lifeboat_etcd::error::EtcdError;
use lifeboat_master::data_volume::at_rest::AtRestKeys;
use lifeboat_master::data_volume::stored_database::StoredDatabase;
use lifeboat_master::data_volume::stored_kinds::{StoredMetadata, StoredSecret, metadata_of};
use lifeboat_master::data_volume::stored_object::decode_object;
use lifeboat_master::kubeadm::stored::{KUBEADM_CONFIG, StoredConfigMap};
use lifeboat_snapshot::KeysError;
use serde_json::{Value, json};

/// The API server publishes its certificate authorities here.
pub const AUTHENTICATION: &str = "/configmaps/kube-system/extension-apiserver-authentication";
pub const API_SERVER_PODS: &str = "/pods/kube-system/kube-apiserver-";
pub const BINDINGS: &str = "/clusterrolebindings/";
const MEMBERS: &str = "/etcd.lifeboat.dev/etcdmembers/";
const LOCATIONS: &str = "/etcd.lifeboat.dev/etcdbackuplocations/";
const SCHEDULES: &str = "/etcd.lifeboat.dev/etcdbackupschedules/";
const SECRETS: &str = "/secrets/";
const CONFIG_MAPS: &str = "/configmaps/";
/// The beginnings of the keys that are always read.
const WANTED: [&str; 7] = [KUBEADM_CONFIG, AUTHENTICATION, API_SERVER_PODS, BINDINGS, MEMBERS, LOCATIONS, SCHEDULES];

/// An agent reports at least every 45 s. Clocks may differ.
const RECENT: SignedDuration = SignedDuration::from_mins(3);

/// By their keys below the API server's prefix. Holds Secrets, so it has no `Debug`.
#[derive(Default)]
pub struct StoredObjects {
    plain: BTreeMap<String, Vec<u8>>,
    /// Objects that exist, and that this node's keys do not decrypt.
    undecrypted: BTreeSet<String>,
}

impl StoredObjects {
    /// Reads the Secrets and ConfigMaps that the locations of `named_by` name, or else those of its own. Blocking.
    pub fn read(database: &StoredDatabase, keys: &AtRestKeys, named_by: Option<&Self>) -> Result<Self, KeysError> {
        let mut objects = Self::default();
        let mut named = named_by.map(Self::references).unwrap_or_default();
        database.visit(|name, value| {
            if WANTED.iter().any(|wanted| name.starts_with(wanted)) || named.contains(name) {
                objects.insert(keys, (&database.registry, name), value);
            }
        })?;
        if named_by.is_none() {
            named = objects.references();
            database.visit(|name, value| {
                if named.contains(name) {
                    objects.insert(keys, (&database.registry, name), value);
                }
            })?;
        }
        Ok(objects)
    }

    pub async fn fetch(etcd: &MemberClient, registry: &str, keys: &AtRestKeys) -> Result<Self, EtcdError> {
        let mut objects = Self::default();
        for wanted in WANTED {
            objects.fetch_some(etcd, keys, (registry, wanted), GetOptions::new().with_prefix()).await?;
        }
        for name in objects.references() {
            objects.fetch_some(etcd, keys, (registry, &name), GetOptions::new()).await?;
        }
        Ok(objects)
    }

    async fn fetch_some(
        &mut self,
        etcd: &MemberClient,
        keys: &AtRestKeys,
        (registry, name): (&str, &str),
        options: GetOptions,
    ) -> Result<(), EtcdError> {
        // Serializable, so that a member without quorum answers too.
        let found =
            etcd.bounded(etcd.inner().get(format!("{registry}{name}"), Some(options.with_serializable()))).await?;
        for object in found.kvs() {
            if let Some(name) = object.key_str().ok().and_then(|key| key.strip_prefix(registry)) {
                self.insert(keys, (registry, name), object.value());
            }
        }
        Ok(())
    }

    pub(super) fn insert(&mut self, keys: &AtRestKeys, (registry, name): (&str, &str), value: &[u8]) {
        match keys.decrypt(format!("{registry}{name}").as_bytes(), value) {
            Ok(plain) => drop(self.plain.insert(name.to_owned(), plain)),
            Err(_) => drop(self.undecrypted.insert(name.to_owned())),
        }
    }

    /// The objects whose keys begin with `prefix`, each with the rest of its key.
    pub fn below<'s>(&'s self, prefix: &'s str) -> impl Iterator<Item = (&'s str, &'s [u8])> {
        self.plain.iter().filter_map(move |(key, value)| Some((key.strip_prefix(prefix)?, value.as_slice())))
    }

    pub fn has_undecrypted(&self, prefix: &str) -> bool {
        self.undecrypted.iter().any(|key| key.starts_with(prefix))
    }

    pub fn config_map_entry(&self, key: &str, entry: &str) -> Option<String> {
        decode_object::<StoredConfigMap>(self.plain.get(key)?)?.data.remove(entry)
    }

    /// The keys of the Secrets and ConfigMaps that the locations name.
    fn references(&self) -> BTreeSet<String> {
        let mut references = BTreeSet::new();
        for (name, value) in self.below(LOCATIONS) {
            let namespace = name.split('/').next().unwrap_or_default();
            let location: Value = serde_json::from_slice(value).unwrap_or_default();
            for store in location["spec"].as_object().into_iter().flat_map(|spec| spec.values()) {
                for (prefix, field) in [(SECRETS, "credentialsSecretRef"), (CONFIG_MAPS, "caBundleRef")] {
                    references.extend(store[field]["name"].as_str().map(|name| format!("{prefix}{namespace}/{name}")));
                }
            }
        }
        references
    }

    /// The keys of all objects that hold settings, decrypted or not.
    fn settings_keys(&self) -> BTreeSet<String> {
        let all = self.plain.keys().chain(&self.undecrypted);
        let own = all.filter(|key| key.starts_with(LOCATIONS) || key.starts_with(SCHEDULES));
        own.cloned().chain(self.references()).collect()
    }

    /// All settings, or the key of an object that cannot be read.
    pub fn settings(&self) -> Result<Vec<SettingsObject>, String> {
        let existing = self.settings_keys().into_iter();
        let existing = existing.filter(|key| self.plain.contains_key(key) || self.undecrypted.contains(key));
        existing.map(|key| self.settings_object(&key).ok_or(key)).collect()
    }

    /// How these settings change if `restored` replaces them. An object that cannot be decrypted is not compared.
    pub fn reverted_by(&self, restored: &Self) -> Vec<RevertedSetting> {
        let mut keys = self.settings_keys();
        keys.extend(
            restored.settings_keys().into_iter().filter(|key| key.starts_with(LOCATIONS) || key.starts_with(SCHEDULES)),
        );
        keys.retain(|key| !self.undecrypted.contains(key) && !restored.undecrypted.contains(key));
        let objects = |side: &Self| keys.iter().filter_map(|key| side.settings_object(key)).collect::<Vec<_>>();
        compare_settings(&objects(self), &objects(restored))
    }

    fn settings_object(&self, key: &str) -> Option<SettingsObject> {
        let kinds = [
            (SECRETS, SettingsKind::Secret),
            (CONFIG_MAPS, SettingsKind::ConfigMap),
            (LOCATIONS, SettingsKind::EtcdBackupLocation),
            (SCHEDULES, SettingsKind::EtcdBackupSchedule),
        ];
        let (rest, kind) = kinds.into_iter().find_map(|(prefix, kind)| Some((key.strip_prefix(prefix)?, kind)))?;
        let ((namespace, name), value) = (rest.split_once('/')?, self.plain.get(key)?);
        let content = match kind {
            SettingsKind::Secret => json!(decode_object::<StoredSecret>(value)?.encoded_data()),
            SettingsKind::ConfigMap => json!(decode_object::<StoredConfigMap>(value)?.data),
            SettingsKind::EtcdBackupLocation | SettingsKind::EtcdBackupSchedule => {
                serde_json::from_slice::<Value>(value).ok()?.get_mut("spec")?.take()
            }
        };
        let StoredMetadata { labels, annotations } = metadata_of(value)?;
        Some(SettingsObject { kind, namespace: namespace.into(), name: name.into(), labels, annotations, content })
    }

    /// The encryption configuration that the agents of the other nodes have reported recently, by node.
    pub fn encryption_of_others(
        &self,
        own_member: &str,
        lost: &[NodeName],
        now: Timestamp,
    ) -> Vec<(String, Vec<EncryptionRule>)> {
        let reported = |member: EtcdMember| {
            let (node, facts) = (member.metadata.name?, member.status?.facts);
            let is_named = |name: &str| name == node || Some(name) == facts.name.as_deref();
            let is_other = !is_named(own_member) && !lost.iter().any(|lost| is_named(lost.as_str()));
            let is_recent = now.duration_since(facts.heartbeat_time?.0) < RECENT;
            (is_other && is_recent).then_some((node, facts.encryption_at_rest?))
        };
        self.below(MEMBERS).filter_map(|(_, value)| reported(serde_json::from_slice(value).ok()?)).collect()
    }
}
