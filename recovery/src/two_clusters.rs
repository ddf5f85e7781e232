//! An opened backup beside the cluster that lives, or beside another backup: what is meant in it, and what is read of
//! both. Reads only.

use std::collections::BTreeSet;

use kube::Client;

use crate::cluster_objects::{ClusterObjects, FoundObjects, NamespaceScope, ReadScope};
use crate::exclusion::exclusion_of;
use crate::failure::CommandFailure;
use crate::identity::{ObjectIdentity, ObjectKind};
use crate::manifest::stored_version;
use crate::plan::{RecoveryInput, RecoveryOptions};
use crate::selection::parse_object;

/// A backup, and the cluster that it is compared with.
pub struct TwoClusters {
    pub backup: ClusterObjects,
    /// The one that lives, or that of the second backup.
    pub living: ClusterObjects,
    /// Namespace that is meant; of all where there is none.
    pub namespace: Option<String>,
    /// Objects that a person named.
    pub named: BTreeSet<ObjectIdentity>,
}

/// What was read of both.
pub struct FoundInBoth {
    pub backup: FoundObjects,
    pub living: FoundObjects,
    /// Objects of the backup that are meant.
    pub wanted: BTreeSet<ObjectIdentity>,
}

impl TwoClusters {
    /// `objects` are KIND/NAME, in `namespace` or else in `default`.
    pub fn new(
        backup: ClusterObjects,
        mut living: ClusterObjects,
        namespace: Option<String>,
        default: &str,
        objects: &[String],
    ) -> Result<Self, CommandFailure> {
        living.read_as(&backup);
        let default = namespace.as_deref().unwrap_or(default);
        let named = objects.iter().map(|text| parse_object(text, default, &backup.kinds));
        let named: BTreeSet<ObjectIdentity> = named.collect::<Result<_, _>>().map_err(CommandFailure::Usage)?;
        let of_named =
            named.iter().map(|identity| &identity.namespace).find(|namespace| !namespace.is_empty()).cloned();
        let namespace = namespace.or(of_named);
        Ok(Self { backup, living, namespace, named })
    }

    /// Reads what is meant in both, and with it what is the whole cluster's.
    pub async fn read(&self, selector: Option<&str>) -> Result<FoundInBoth, CommandFailure> {
        let namespaces = match &self.namespace {
            Some(namespace) => NamespaceScope::One(namespace.clone()),
            None if self.named.is_empty() => NamespaceScope::All,
            None => NamespaceScope::No,
        };
        let scope = ReadScope { namespaces, with_cluster: true, labels: String::new() };
        let backup = self.backup.read(&scope).await?;
        if let Some((_, words)) = backup.unread.first_key_value() {
            return Err(CommandFailure::NotDone(format!("the backup cannot be read: {words}")));
        }
        let wanted = match (selector, self.named.is_empty()) {
            (Some(labels), _) => {
                let labelled =
                    ReadScope { labels: labels.to_owned(), with_cluster: self.namespace.is_none(), ..scope.clone() };
                let found = self.backup.read(&labelled).await?;
                if let Some((_, words)) = found.unread.first_key_value() {
                    return Err(CommandFailure::NotDone(format!("the selector cannot be used: {words}")));
                }
                found.objects.into_keys().collect()
            }
            (None, false) => self.named.clone(),
            (None, true) => backup.objects.keys().filter(|identity| self.is_meant(identity)).cloned().collect(),
        };
        if let Some(missing) = self.named.iter().find(|identity| !backup.objects.contains_key(identity)) {
            return Err(CommandFailure::NotFound(format!("the backup holds no {missing}")));
        }
        let mut living = self.living.read(&scope).await?;
        living.objects.extend(self.read_namespace().await.map(|object| (ObjectIdentity::of(&object), object)));
        Ok(FoundInBoth { backup, living, wanted })
    }

    /// The namespace that is meant, if it lives: its administrator may get it, but list none.
    async fn read_namespace(&self) -> Option<serde_json::Value> {
        let namespaces = self.living.api(self.living.served(&ObjectKind::new("", "Namespace"))?, "");
        serde_json::to_value(namespaces.get(self.namespace.as_deref()?).await.ok()?).ok()
    }

    /// What a plan is made of.
    pub async fn plan_input(&self, found: FoundInBoth, options: RecoveryOptions) -> RecoveryInput {
        let FoundInBoth { backup, mut living, wanted } = found;
        // Their addresses are one set for all namespaces. Whoever may not read them learns at the creation what is
        // taken.
        let services = self.living.read_kind("", "Service").await.unwrap_or_default();
        living.objects.extend(services.into_iter().map(|service| (ObjectIdentity::of(&service), service)));
        RecoveryInput {
            backup: backup.objects,
            living: living.objects,
            unread: living.unread.into_keys().collect(),
            wanted,
            named: self.named.clone(),
            options,
        }
    }

    /// Whether an object is one of those that are meant where none is named.
    pub fn is_meant(&self, identity: &ObjectIdentity) -> bool {
        let Some(namespace) = &self.namespace else { return true };
        identity.namespace == *namespace || *identity == ObjectIdentity::of_cluster("", "Namespace", namespace)
    }
}

impl FoundInBoth {
    /// Whether the backup is known to be of another cluster than the one that lives.
    pub fn is_of_another_cluster(&self) -> bool {
        let cluster = ObjectIdentity::of_cluster("", "Namespace", "kube-system");
        let [then, now] =
            [&self.backup, &self.living].map(|found| Some(found.objects.get(&cluster)?["metadata"]["uid"].clone()));
        then.is_some() && now.is_some() && then != now
    }

    /// What a person should know before anything of this is believed.
    pub fn remarks(&self) -> Vec<String> {
        let is_other = self.is_of_another_cluster();
        let other = "the backup is of ANOTHER CLUSTER than what it is compared with: look at --context".to_owned();
        let unread = self.living.unread.values().map(|words| format!("it is not known what exists: {words}"));
        is_other.then_some(other).into_iter().chain(unread).collect()
    }

    /// Only what concerns the wanted objects: an account with few rights cannot read most kinds.
    pub fn remarks_on_wanted(&self) -> Vec<String> {
        let comes_back = |identity: &&ObjectIdentity| {
            self.backup.objects.get(*identity).is_some_and(|object| exclusion_of(object, false).is_none())
        };
        let unseen =
            self.wanted.iter().filter(comes_back).filter(|identity| !self.living.objects.contains_key(identity));
        let mut kinds: BTreeSet<ObjectKind> = unseen.map(|identity| identity.kind.clone()).collect();
        if kinds.contains(&ObjectKind::new("", "PersistentVolumeClaim")) {
            kinds.insert(ObjectKind::new("", "PersistentVolume"));
        }
        let unread = kinds.iter().filter_map(|kind| self.living.unread.get(kind));
        let other = self.is_of_another_cluster().then(|| "the backup is of ANOTHER CLUSTER than this one".to_owned());
        other.into_iter().chain(unread.map(|words| format!("it is not known what exists: {words}"))).collect()
    }
}

/// What an opened backup serves; custom resources are read in the version that they were stored in.
pub async fn discover_backup(client: Client) -> Result<ClusterObjects, CommandFailure> {
    let closed = |failure| match failure {
        CommandFailure::Unreachable(words) => CommandFailure::Unreachable(format!(
            "that of the opened backup does not answer: open it again with `lifeboat backup open` ({words})"
        )),
        other => other,
    };
    let mut backup = ClusterObjects::discover(client).await.map_err(closed)?;
    let definitions = backup.read_kind("apiextensions.k8s.io", "CustomResourceDefinition").await?;
    for (kind, version) in definitions.iter().filter_map(stored_version) {
        for served in backup.kinds.iter_mut().filter(|served| served.kind == kind) {
            served.read_in(version);
        }
    }
    Ok(backup)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_backup_of_another_cluster_is_told_from_one_of_this() {
        let cluster = |uid: &str| {
            let namespace =
                json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "kube-system", "uid": uid}});
            let objects = [(ObjectIdentity::of(&namespace), namespace)].into();
            FoundObjects { objects, ..FoundObjects::default() }
        };
        let remarks = |living| FoundInBoth { backup: cluster("a"), living, wanted: BTreeSet::new() }.remarks();
        assert!(remarks(cluster("b"))[0].contains("ANOTHER CLUSTER"));
        assert_eq!((remarks(cluster("a")), remarks(FoundObjects::default())), (Vec::new(), Vec::new()));
    }
}
