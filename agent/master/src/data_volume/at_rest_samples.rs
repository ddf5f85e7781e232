//! Whether an encryption configuration can read the objects of a snapshot, tried on a few of them. Pure.

use std::collections::BTreeMap;

use lifeboat_crds::member::EncryptionRule;

use super::at_rest::{AtRestKeys, key_label, label_of_provider};
use super::at_rest_rules::{IDENTITY, StoredResource};

/// These expire by themselves, so a key that cannot read them does no lasting harm.
const EXPIRING: [&str; 3] = ["events", "masterleases", "peerserverleases"];

/// A key in etcd and its value.
type Sample = (Vec<u8>, Vec<u8>);

/// The oldest and the newest object for each resource and encryption key. Two, because a key may have been replaced
/// under the same name.
#[derive(Default)]
pub struct EncryptionSamples {
    groups: BTreeMap<(StoredResource, String), [Sample; 2]>,
    /// The label of the newest Secret, which the API servers were writing with.
    current_label: Option<String>,
}

/// Objects of one resource that are stored with one key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredGroup {
    pub resource: StoredResource,
    /// Such as `aescbc:v1:key1`, `kms:v2:vault` or `identity`.
    pub label: String,
    /// Key in etcd of one of the objects.
    pub example: String,
    /// Whether the newest Secret is one of them.
    pub is_current: bool,
    pub readability: Readability,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Readability {
    /// With these providers, as an [`EncryptionRule`] names them.
    Readable(Vec<String>),
    /// The configuration names the KMS plugin. Whether the plugin still has the key is not known.
    Kms,
    /// The configuration has no provider of this name for the resource.
    NoProvider,
    /// The configuration has a key of this name, with other key material.
    OtherKey,
}

impl StoredGroup {
    pub const fn is_unreadable(&self) -> bool {
        matches!(self.readability, Readability::NoProvider | Readability::OtherKey)
    }

    /// The same objects under the configuration of another node, whose keys are known only by their fingerprints. A key
    /// that could not be tried here is accepted by its name.
    #[must_use]
    pub fn under(&self, rules: &[EncryptionRule]) -> Self {
        let lists = |needed: &String| self.resource.has_provider(rules, |provider| provider == needed);
        let readability = match &self.readability {
            _ if !has_label(&self.resource, &self.label, rules) => Readability::NoProvider,
            Readability::Readable(needed) if !needed.iter().all(lists) => Readability::OtherKey,
            Readability::Readable(_) | Readability::Kms => self.readability.clone(),
            Readability::NoProvider | Readability::OtherKey => Readability::Readable(Vec::new()),
        };
        Self { readability, ..self.clone() }
    }

    /// Why the objects cannot be read; nothing if they can.
    pub fn problem(&self) -> Option<String> {
        let Self { resource, label, .. } = self;
        Some(match self.readability {
            Readability::Readable(_) | Readability::Kms => return None,
            Readability::NoProvider if label == IDENTITY => {
                format!("{resource} are stored unencrypted, but their encryption providers do not include `identity`")
            }
            Readability::NoProvider => format!("{resource} need the key {label}, which is not configured for them"),
            Readability::OtherKey => {
                format!("{resource} need the key {label}, but the configured key with that name has a different value")
            }
        })
    }
}

impl EncryptionSamples {
    /// Takes the live objects in the order of their revisions. `registry` is the API server's prefix.
    pub fn take(&mut self, registry: &str, key: &[u8], value: &[u8]) {
        let name = std::str::from_utf8(key).ok().and_then(|key| key.strip_prefix(registry));
        let Some(resource) = name.and_then(StoredResource::of_key) else { return };
        if EXPIRING.contains(&resource.name.as_str()) {
            return;
        }
        let label = key_label(value);
        // What is not encrypted needs no trial.
        let sample = (key.to_vec(), if label.is_some() { value.to_vec() } else { Vec::new() });
        let label = label.unwrap_or_else(|| IDENTITY.to_owned());
        if resource.is_secrets() {
            self.current_label = Some(label.clone());
        }
        let [_oldest, newest] =
            self.groups.entry((resource, label)).or_insert_with(|| [sample.clone(), sample.clone()]);
        *newest = sample;
    }

    /// How an API server with this configuration would fare with each group; Secrets come first.
    pub fn check(&self, keys: &AtRestKeys) -> Vec<StoredGroup> {
        let groups = self.groups.iter().map(|((resource, label), samples)| {
            let readability = if !has_label(resource, label, keys.rules()) {
                Readability::NoProvider
            } else if label == IDENTITY {
                Readability::Readable(Vec::new())
            } else if label.starts_with("kms:") {
                Readability::Kms
            } else {
                let providers = samples.iter().map(|(key, value)| keys.find_provider(resource, key, value));
                providers.collect::<Option<_>>().map_or(Readability::OtherKey, Readability::Readable)
            };
            let is_current = resource.is_secrets() && self.current_label.as_ref() == Some(label);
            let example = String::from_utf8_lossy(&samples[1].0).into_owned();
            StoredGroup { resource: resource.clone(), label: label.clone(), example, is_current, readability }
        });
        let mut groups: Vec<StoredGroup> = groups.collect();
        groups.sort_by_key(|group| !group.resource.is_secrets());
        groups
    }
}

fn has_label(resource: &StoredResource, label: &str, rules: &[EncryptionRule]) -> bool {
    resource.has_provider(rules, |provider| label_of_provider(provider) == label)
}

#[cfg(test)]
mod tests {
    use base64::Engine;
    use base64::engine::general_purpose::STANDARD;

    use super::*;

    const CONFIGURATION: &str = include_str!("../../../tests/data/at-rest/encryption.yaml");

    /// What a real API server stored with that configuration, and these values besides.
    fn samples(more: &[(&str, &str)]) -> EncryptionSamples {
        let mut samples = EncryptionSamples::default();
        for line in include_str!("../../../tests/data/at-rest/values.txt").lines() {
            let words: Vec<&str> = line.split(' ').collect();
            samples.take("/registry", words[0].as_bytes(), &STANDARD.decode(words[2]).unwrap());
        }
        more.iter().for_each(|(key, value)| samples.take("/registry", key.as_bytes(), value.as_bytes()));
        samples
    }

    fn keys(configuration: &str) -> AtRestKeys {
        AtRestKeys::parse(configuration.as_bytes()).unwrap()
    }

    fn unreadable(groups: impl IntoIterator<Item = StoredGroup>) -> Vec<String> {
        let groups = groups.into_iter().filter(StoredGroup::is_unreadable);
        groups.map(|group| format!("{} {:?}", group.resource, group.readability)).collect()
    }

    #[test]
    fn a_key_that_is_missing_replaced_or_listed_for_another_resource_is_found_here_and_on_other_nodes() {
        let (samples, own) = (samples(&[("/registry/pods/a/b", "{}")]), keys(CONFIGURATION));
        for (from, to, expected) in [
            ("# What", "# Only a comment differs", &[][..]),
            ("aescbc: {keys: [{name: key1", "aescbc: {keys: [{name: key2", &["secrets NoProvider"]),
            ("aescbc: {keys: [{name: key1, secret: M", "aescbc: {keys: [{name: key1, secret: N", &["secrets OtherKey"]),
            ("[configmaps]", "[limitranges]", &["configmaps NoProvider"]),
            ("[configmaps]", "['*.']", &["pods NoProvider"]),
        ] {
            let changed = keys(&CONFIGURATION.replace(from, to));
            assert_eq!(unreadable(samples.check(&changed)), expected, "{to}");
            assert_eq!(unreadable(samples.check(&own).iter().map(|group| group.under(changed.rules()))), expected);
        }
        assert_eq!(unreadable(samples.check(&AtRestKeys::default())).len(), 3);
    }

    #[test]
    fn a_kms_is_known_by_its_name_and_version() {
        let samples = samples(&[("/registry/x.org/toys/a", "k8s:enc:kms:v2:vault:x")]);
        let toys = |provider: &str| {
            let keys = keys(&format!("resources: [{{resources: [toys.x.org], providers: [{provider}]}}]"));
            samples.check(&keys).into_iter().find(|group| group.resource.name == "toys").unwrap().readability
        };
        assert_eq!(toys("{kms: {apiVersion: v2, name: vault}}"), Readability::Kms);
        assert_eq!(toys("{kms: {apiVersion: v2, name: other}}"), Readability::NoProvider);
        assert_eq!(toys("{kms: {name: vault}}"), Readability::NoProvider);
    }
}
