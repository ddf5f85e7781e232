//! An opened backup beside the cluster that lives, or beside another backup: what is meant in it, and what is read of
//! both. Reads only.

use std::collections::BTreeSet;

use kube::Client;
use serde_json::Value;

use crate::cluster_objects::{ClusterObjects, FoundObjects, NamespaceScope, ReadScope};
use crate::comparison::comparable;
use crate::exclusion::{exclusion_of, is_of_api_server, is_of_the_moment};
use crate::failure::CommandFailure;
use crate::identity::{ObjectIdentity, ObjectKind};
use crate::manifest::{older_versions, stored_version};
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
    /// Objects that are meant.
    pub wanted: BTreeSet<ObjectIdentity>,
    /// What a person should know before anything of this is believed.
    pub remarks: Vec<String>,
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
        // A kind may have come after the backup.
        let parse = |text: &String| {
            let later = |words| parse_object(text, default, &living.kinds).map_err(|_unknown| words);
            parse_object(text, default, &backup.kinds).or_else(later).and_then(refuse_unread_kind)
        };
        let named = objects.iter().map(parse);
        let named: BTreeSet<ObjectIdentity> = named.collect::<Result<_, _>>().map_err(CommandFailure::Usage)?;
        let of_named =
            named.iter().map(|identity| &identity.namespace).find(|namespace| !namespace.is_empty()).cloned();
        let namespace = namespace.or(of_named);
        Ok(Self { backup, living, namespace, named })
    }

    /// Reads what is to come back, and with it what is the whole cluster's.
    pub async fn read_for_recovery(&self, selector: Option<&str>) -> Result<FoundInBoth, CommandFailure> {
        let mut found = self.read(selector).await?;
        let missing = self.named.iter().find(|identity| !found.backup.objects.contains_key(identity));
        if missing.is_some() || found.wanted.is_empty() {
            let what = missing.map_or("matching objects".to_owned(), ToString::to_string);
            return Err(CommandFailure::NotFound(format!(
                "the backup contains no {what}: check the names and the namespace, or choose another backup from \
                 `kubectl lifeboat backup list`"
            )));
        }
        let comes_back = |identity: &ObjectIdentity| {
            let object = found.backup.objects.get(identity);
            object.is_some_and(|object| exclusion_of(object, self.named.contains(identity)).is_none())
        };
        let kinds = found.unseen().filter(|identity| comes_back(identity)).map(|identity| identity.kind.clone());
        let remarks = found.remarks_on(&kinds.collect());
        found.remarks.extend(remarks);
        Ok(found)
    }

    /// Reads what is meant on either side.
    pub async fn read_for_comparison(&self, selector: Option<&str>) -> Result<FoundInBoth, CommandFailure> {
        let mut found = self.read(selector).await?;
        match selector {
            Some(labels) => found.wanted.extend(self.living.read(&self.labelled(labels)).await?.objects.into_keys()),
            None => found.wanted.extend(self.meant_of(&found.living)),
        }
        let is_known = |identity: &&ObjectIdentity| {
            found.wanted.contains(*identity) || found.living.unread.contains_key(&identity.kind)
        };
        if let Some(missing) = self.named.iter().find(|identity| !is_known(identity)) {
            return Err(CommandFailure::NotFound(format!(
                "{missing} exists neither in the backup nor in the state that it is compared with: check its name and \
                 namespace"
            )));
        }
        let is_nowhere = found.wanted.is_empty() && selector.is_none() && found.living.unread.is_empty();
        if let Some(namespace) = self.namespace.as_ref().filter(|_| is_nowhere) {
            return Err(CommandFailure::NotFound(format!(
                "namespace {namespace} exists neither in the backup nor in the state that it is compared with: check \
                 its name"
            )));
        }
        let is_searched = |kind: &&ObjectKind| {
            let is_namespaced = self.living.served(kind).is_some_and(|served| served.is_namespaced);
            self.named.is_empty() && (self.namespace.is_none() || is_namespaced)
        };
        let searched = found.living.unread.keys().filter(is_searched);
        let kinds = found.unseen().chain(&self.named).map(|identity| &identity.kind).chain(searched).cloned();
        let remarks = found.remarks_on(&kinds.collect());
        found.remarks.extend(remarks);
        let altered = self.named.iter().filter(|identity| is_of_api_server(identity));
        found.remarks.extend(altered.map(|identity| {
            format!("{identity} may differ only because opening a backup modifies it in the opened copy")
        }));
        Ok(found)
    }

    fn scope(&self) -> ReadScope {
        let namespaces = match &self.namespace {
            Some(namespace) => NamespaceScope::One(namespace.clone()),
            None if self.named.is_empty() => NamespaceScope::All,
            None => NamespaceScope::No,
        };
        ReadScope { namespaces, with_cluster: true, labels: String::new() }
    }

    /// Reads both; wanted is what is meant in the backup.
    async fn read(&self, selector: Option<&str>) -> Result<FoundInBoth, CommandFailure> {
        let backup = self.backup.read(&self.scope()).await?;
        if let Some((kind, failure)) = backup.unread.first_key_value() {
            return Err(CommandFailure::NotDone(format!(
                "cannot read objects of kind {} from the backup: {failure}",
                kind.kind
            )));
        }
        let wanted = match selector {
            Some(labels) => {
                let found = self.backup.read(&self.labelled(labels)).await?;
                if let Some((_, failure)) = found.unread.first_key_value() {
                    return Err(CommandFailure::NotDone(format!("cannot apply the label selector: {failure}")));
                }
                found.objects.into_keys().collect()
            }
            None => self.meant_of(&backup),
        };
        let mut living = self.living.read(&self.scope()).await?;
        living.objects.extend(self.read_namespace().await.map(|object| (ObjectIdentity::of(&object), object)));
        let mut found = FoundInBoth { backup, living, wanted, remarks: Vec::new() };
        let older: Vec<_> = found.backup.objects.values().flat_map(older_versions).collect();
        for (kind, version) in older {
            if found.wanted.iter().any(|identity| identity.kind == kind) {
                self.read_older_version(&mut found, &kind, &version).await?;
            }
        }
        Ok(found)
    }

    /// Without its webhook an API server serves a custom resource in any version, less the fields that this version
    /// does not know. So an object lies in the version that shows most of it; the other side is asked for the same.
    async fn read_older_version(
        &self,
        found: &mut FoundInBoth,
        kind: &ObjectKind,
        version: &str,
    ) -> Result<(), CommandFailure> {
        let [backup, living] = [&self.backup, &self.living].map(|cluster| cluster.narrowed_to(kind, version));
        let mut older = match &backup {
            Some(backup) => backup.read(&self.scope()).await?,
            None => FoundObjects::default(),
        };
        let size = |object: &Value| comparable(object, true).to_string().len();
        let known = &mut found.backup.objects;
        older.objects.retain(|identity, object| known.get(identity).is_some_and(|known| size(object) > size(known)));
        let mut is_whole = backup.is_some() && older.unread.is_empty();
        if !older.objects.is_empty() && self.living.served(kind).is_some() {
            let mut today = match &living {
                Some(living) => living.read(&self.scope()).await?,
                None => FoundObjects::default(),
            };
            is_whole &= living.is_some();
            today.objects.retain(|identity, _| older.objects.contains_key(identity));
            found.living.objects.extend(today.objects);
            found.living.unread.extend(today.unread);
        }
        known.extend(older.objects);
        if !is_whole {
            found.remarks.push(format!(
                "objects of kind {} that were stored as {version} may be MISSING FIELDS: that version is no longer \
                 served, and conversion webhooks do not run for an opened backup",
                kind.kind
            ));
        }
        Ok(())
    }

    fn labelled(&self, labels: &str) -> ReadScope {
        ReadScope { labels: labels.to_owned(), with_cluster: self.namespace.is_none(), ..self.scope() }
    }

    fn meant_of(&self, found: &FoundObjects) -> BTreeSet<ObjectIdentity> {
        found.objects.keys().filter(|identity| self.is_meant(identity)).cloned().collect()
    }

    /// The namespace that is meant, if it lives: its administrator may get it, but list none.
    async fn read_namespace(&self) -> Option<Value> {
        let namespaces = self.living.api(self.living.served(&ObjectKind::new("", "Namespace"))?, "");
        serde_json::to_value(namespaces.get(self.namespace.as_deref()?).await.ok()?).ok()
    }

    /// What a plan is made of.
    pub async fn plan_input(&self, found: FoundInBoth, options: RecoveryOptions) -> RecoveryInput {
        let FoundInBoth { backup, mut living, wanted, remarks: _ } = found;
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

    /// Whether an object is one of those that are meant where there is no selector.
    fn is_meant(&self, identity: &ObjectIdentity) -> bool {
        if !self.named.is_empty() {
            return self.named.contains(identity);
        }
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

    /// Wanted objects that were not seen to live.
    fn unseen(&self) -> impl Iterator<Item = &ObjectIdentity> {
        self.wanted.iter().filter(|identity| !self.living.objects.contains_key(identity))
    }

    /// Only what concerns these kinds: an account with few rights cannot read most others.
    fn remarks_on(&self, kinds: &BTreeSet<ObjectKind>) -> Vec<String> {
        let (mut remarks, mut forbidden) = (Vec::new(), Vec::new());
        if self.is_of_another_cluster() {
            remarks.push(
                "the backup is from ANOTHER CLUSTER: make sure that you chose the right backup and the right cluster"
                    .to_owned(),
            );
        }
        for (kind, failure) in self.living.unread.iter().filter(|(kind, _)| kinds.contains(kind)) {
            if let CommandFailure::MissingRight(right) = failure {
                forbidden.push(format!("{}.{}", right.resource, right.group).trim_end_matches('.').to_owned());
            } else {
                remarks.push(format!("cannot determine which objects of kind {} exist now: {failure}", kind.kind));
            }
        }
        if !forbidden.is_empty() {
            let kinds = forbidden.join(", ");
            remarks.push(format!(
                "missing permission: list {kinds}. Lifeboat cannot determine which of these objects exist now"
            ));
        }
        remarks
    }
}

/// Some kinds are never read; to say that the backup lacks such an object would be wrong.
fn refuse_unread_kind(identity: ObjectIdentity) -> Result<ObjectIdentity, String> {
    if !is_of_the_moment(&identity.kind) {
        return Ok(identity);
    }
    // An opened copy has none that leads to a Service.
    let is_removed = identity.kind.is("apiregistration.k8s.io", "APIService");
    let instead = if is_removed {
        "reinstall the API server that provides it"
    } else {
        "read it with `kubectl lifeboat backup open`"
    };
    Err(format!("{identity}: this kind describes the running cluster, and cannot be compared or recovered: {instead}"))
}

/// What an opened backup serves; custom resources are read in the version that they were stored in.
pub async fn discover_backup(client: Client) -> Result<ClusterObjects, CommandFailure> {
    let closed = |failure| match failure {
        CommandFailure::Unreachable(words) => CommandFailure::NotDone(format!(
            "the opened backup does not respond, and may have been closed: open it again ({words})"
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
    use crate::failure::AccessRight;

    fn both(backup: FoundObjects, living: FoundObjects) -> FoundInBoth {
        FoundInBoth { backup, living, wanted: BTreeSet::new(), remarks: Vec::new() }
    }

    #[test]
    fn a_backup_of_another_cluster_is_told_from_one_of_this() {
        let cluster = |uid: &str| {
            let namespace =
                json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "kube-system", "uid": uid}});
            let objects = [(ObjectIdentity::of(&namespace), namespace)].into();
            FoundObjects { objects, ..FoundObjects::default() }
        };
        let remarks = |living| both(cluster("a"), living).remarks_on(&BTreeSet::new());
        assert!(remarks(cluster("b"))[0].contains("ANOTHER CLUSTER"));
        assert_eq!((remarks(cluster("a")), remarks(FoundObjects::default())), (Vec::new(), Vec::new()));
    }

    #[test]
    fn rights_that_matter_are_missed_in_one_line() {
        let unread = ["a", "b", "c"].map(|name| {
            let right = AccessRight { verb: "list", resource: name.into(), group: String::new(), namespace: None };
            (ObjectKind::new("", name), CommandFailure::MissingRight(right))
        });
        let found = both(FoundObjects::default(), FoundObjects { unread: unread.into(), ..FoundObjects::default() });
        let remarks = found.remarks_on(&["a", "c"].map(|name| ObjectKind::new("", name)).into());
        assert!(remarks.len() == 1 && remarks[0].starts_with("missing permission: list a, c. "), "{remarks:?}");
    }

    #[test]
    fn a_kind_that_is_never_read_is_not_said_to_be_missing() {
        let named = |kind| refuse_unread_kind(ObjectIdentity::of_cluster("", kind, "a"));
        assert!(named("Node").unwrap_err().contains("cannot be compared or recovered") && named("Namespace").is_ok());
    }
}
