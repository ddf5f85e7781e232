//! Owners of objects that come back: Kubernetes deletes an object whose owner is gone, and an owner that came back has
//! another uid. No I/O.

use serde_json::{Value, json};

use super::fields::{list_at, text_at};
use super::identity::{ObjectIdentity, ObjectKind};

/// Annotation of an object whose owner is yet to come back: its references, without uid.
pub const AWAITED_OWNERS: &str = "etcd.lifeboat.dev/awaited-owners";

/// What becomes of the owner references of an object.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ResolvedOwners {
    /// References to owners that live, with their uids of today.
    pub living: Vec<Value>,
    /// References to owners that come back with the object, without uid.
    pub awaited: Vec<Value>,
    /// Owners that are gone for good, in words.
    pub gone: Vec<String>,
}

/// Whom a reference of an object in a namespace may mean: owners are in the same namespace, or the whole cluster's.
pub fn owner_candidates(reference: &Value, namespace: &str) -> [ObjectIdentity; 2] {
    [namespace, ""].map(|namespace| ObjectIdentity {
        kind: ObjectKind::of_version(text_at(reference, &["apiVersion"]), text_at(reference, &["kind"])),
        namespace: namespace.to_owned(),
        name: text_at(reference, &["name"]).to_owned(),
    })
}

/// Sorts the owners of an object. `uid_of` knows those that live, `comes_back` those that will.
pub fn resolve_owners<'u>(
    object: &Value,
    uid_of: impl Fn(&ObjectIdentity) -> Option<&'u str>,
    comes_back: impl Fn(&ObjectIdentity) -> bool,
) -> ResolvedOwners {
    let namespace = text_at(object, &["metadata", "namespace"]);
    let mut resolved = ResolvedOwners::default();
    for reference in list_at(object, &["metadata", "ownerReferences"]) {
        let candidates = owner_candidates(reference, namespace);
        if let Some(uid) = candidates.iter().find_map(&uid_of) {
            resolved.living.push(with_uid(reference, Some(uid)));
        } else if candidates.iter().any(&comes_back) {
            resolved.awaited.push(with_uid(reference, None));
        } else {
            resolved.gone.push(format!("{} {}", candidates[0].kind.kind, candidates[0].name));
        }
    }
    resolved
}

fn with_uid(reference: &Value, uid: Option<&str>) -> Value {
    let mut reference = reference.clone();
    if let Some(fields) = reference.as_object_mut() {
        fields.remove("uid");
        fields.extend(uid.map(|uid| ("uid".to_owned(), json!(uid))));
    }
    reference
}

/// Owners that a living object still awaits.
pub fn awaited_owners(object: &Value) -> Vec<Value> {
    serde_json::from_str(text_at(object, &["metadata", "annotations", AWAITED_OWNERS])).unwrap_or_default()
}

/// The change that gives a living object the owners that it awaited; nothing while none of them lives.
pub fn adoption<'u>(object: &Value, uid_of: impl Fn(&ObjectIdentity) -> Option<&'u str>) -> Option<Value> {
    let awaited = json!({"metadata": {
        "namespace": text_at(object, &["metadata", "namespace"]),
        "ownerReferences": awaited_owners(object),
    }});
    let resolved = resolve_owners(&awaited, uid_of, |_| true);
    if resolved.living.is_empty() {
        return None;
    }
    let present = list_at(object, &["metadata", "ownerReferences"]);
    // A controller may have taken its object back by itself.
    let new = resolved.living.into_iter().filter(|owner| present.iter().all(|known| known["uid"] != owner["uid"]));
    let owners: Vec<Value> = present.iter().cloned().chain(new).collect();
    let left = (!resolved.awaited.is_empty()).then(|| Value::Array(resolved.awaited).to_string());
    Some(json!({"metadata": {
        // Whoever changed them meanwhile is not overruled.
        "resourceVersion": object["metadata"]["resourceVersion"],
        "ownerReferences": owners,
        "annotations": {AWAITED_OWNERS: left},
    }}))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn owned() -> Value {
        let owner = |kind: &str, name: &str| json!({"apiVersion": "apps/v1", "kind": kind, "name": name, "uid": "old"});
        json!({"metadata": {"namespace": "shop", "ownerReferences": [owner("A", "lives"), owner("A", "comes"),
            owner("A", "gone")]}})
    }

    #[test]
    fn an_owner_is_kept_awaited_or_dropped() {
        let uid_of = |owner: &ObjectIdentity| (owner.name == "lives" && owner.namespace == "shop").then_some("new");
        let resolved = resolve_owners(&owned(), uid_of, |owner| owner.name == "comes");
        assert_eq!((resolved.living[0]["uid"].as_str(), resolved.living.len()), (Some("new"), 1));
        assert!(resolved.awaited.len() == 1 && resolved.awaited[0]["uid"].is_null());
        assert_eq!(resolved.gone, ["A gone"]);
    }

    #[test]
    fn awaited_owners_are_given_once_they_live() {
        let reference = json!([{"apiVersion": "apps/v1", "kind": "A", "name": "comes"}]).to_string();
        let object = json!({"metadata": {"namespace": "shop", "resourceVersion": "7",
            "annotations": {AWAITED_OWNERS: reference}, "ownerReferences": [{"name": "other", "uid": "1"}]}});
        assert_eq!(adoption(&object, |_| None), None);
        let patch = adoption(&object, |owner| (owner.namespace == "shop").then_some("new")).unwrap();
        assert_eq!(patch["metadata"]["ownerReferences"][1]["uid"], "new");
        assert_eq!(patch["metadata"]["ownerReferences"][0]["name"], "other");
        assert!(patch["metadata"]["annotations"][AWAITED_OWNERS].is_null());
        let patch = adoption(&object, |_| Some("1")).unwrap();
        assert_eq!(list_at(&patch, &["metadata", "ownerReferences"]).len(), 1, "an owner is named twice");
    }
}
