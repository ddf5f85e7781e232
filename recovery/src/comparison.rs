//! What differs between two states of an object, without what changes by itself. No I/O.

use lifeboat_crds::label::CONVERSION;
use serde_json::Value;

use super::fields::{mapping_at, remove_empty, remove_field};
use super::identity::ObjectKind;

/// Longer values are cut: whoever needs the whole reads the object.
const LONGEST_VALUE: usize = 60;
/// Metadata that the API server or a controller sets.
pub const OF_THE_SERVER: [&str; 7] = [
    "managedFields",
    "resourceVersion",
    "uid",
    "creationTimestamp",
    "generation",
    "selfLink",
    "deletionGracePeriodSeconds",
];
/// Annotations that controllers keep.
pub const OF_CONTROLLERS: [&str; 5] = [
    "deployment.kubernetes.io/revision",
    "deprecated.daemonset.template.generation",
    "endpoints.kubernetes.io/last-change-trigger-time",
    "pv.kubernetes.io/bind-completed",
    "pv.kubernetes.io/bound-by-controller",
];
/// Annotations that repeat the object.
const REPEATING: [&str; 2] = ["kubectl.kubernetes.io/last-applied-configuration", CONVERSION];

/// A field that differs.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct ChangedField {
    /// Such as `spec.replicas`.
    pub path: String,
    /// Before and after, as JSON; nothing for a field that is not there, or that holds a secret.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub before: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub after: Option<String>,
}

/// An object as it is compared.
pub fn comparable(object: &Value, with_status: bool) -> Value {
    let mut object = object.clone();
    for field in OF_THE_SERVER {
        remove_field(&mut object, &["metadata", field]);
    }
    if let Some(annotations) = mapping_at(&mut object, &["metadata", "annotations"]) {
        annotations.retain(|name, _| ![&OF_CONTROLLERS[..], &REPEATING].concat().contains(&name.as_str()));
    }
    remove_empty(&mut object, &["metadata", "annotations"]);
    for owner in object["metadata"].get_mut("ownerReferences").and_then(Value::as_array_mut).into_iter().flatten() {
        remove_field(owner, &["uid"]);
    }
    // A volume names the claim that has it as owners are named.
    for field in ["uid", "resourceVersion"] {
        remove_field(&mut object, &["spec", "claimRef", field]);
    }
    // Two clusters may prefer different versions of a kind.
    remove_field(&mut object, &["apiVersion"]);
    if !with_status {
        remove_field(&mut object, &["status"]);
    }
    object
}

/// Fields that differ between two states of an object of a kind.
pub fn changed_fields(kind: &ObjectKind, before: &Value, after: &Value, with_status: bool) -> Vec<ChangedField> {
    let mut changed = Vec::new();
    collect_changes("", &comparable(before, with_status), &comparable(after, with_status), &mut changed);
    if kind.is("", "Secret") {
        for field in changed.iter_mut().filter(|field| !field.path.starts_with("metadata.")) {
            (field.before, field.after) = (None, None);
        }
    }
    changed
}

fn collect_changes(path: &str, before: &Value, after: &Value, changed: &mut Vec<ChangedField>) {
    if before == after {
        return;
    }
    let (Value::Object(old), Value::Object(new)) = (before, after) else {
        changed.push(ChangedField { path: path.to_owned(), before: shown(before), after: shown(after) });
        return;
    };
    let added = new.keys().filter(|name| !old.contains_key(*name));
    for name in old.keys().chain(added) {
        let field = |object: &serde_json::Map<String, Value>| object.get(name).cloned().unwrap_or(Value::Null);
        collect_changes(&join(path, name), &field(old), &field(new), changed);
    }
}

/// Names with dots of their own stand in brackets, as in `metadata.labels[app.kubernetes.io/name]`.
fn join(path: &str, name: &str) -> String {
    match (path, name.contains(['.', '/', '[']) || name.is_empty()) {
        ("", false) => name.to_owned(),
        (path, true) => format!("{path}[{name}]"),
        (path, false) => format!("{path}.{name}"),
    }
}

fn shown(value: &Value) -> Option<String> {
    if value.is_null() {
        return None;
    }
    let text = value.to_string();
    let mut shown: String = text.chars().take(LONGEST_VALUE).collect();
    if shown.len() < text.len() {
        shown.push('…');
    }
    Some(shown)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    fn paths(before: &Value, after: &Value) -> Vec<String> {
        changed_fields(&ObjectKind::new("", "ConfigMap"), before, after, false).into_iter().map(|f| f.path).collect()
    }

    #[test]
    fn what_changes_by_itself_is_no_difference() {
        let before = json!({"metadata": {"name": "a", "uid": "1",
            "annotations": {"deployment.kubernetes.io/revision": "1"},
            "ownerReferences": [{"name": "o", "uid": "1"}]}, "spec": {"replicas": 3}, "status": {"x": 1}});
        let after = json!({"metadata": {"name": "a", "uid": "2", "resourceVersion": "9", "managedFields": [],
            "ownerReferences": [{"name": "o", "uid": "2"}]}, "spec": {"replicas": 1}, "status": {"x": 2}});
        assert_eq!(paths(&before, &after), ["spec.replicas"]);
        assert_eq!(changed_fields(&ObjectKind::new("", "Pod"), &before, &after, true).len(), 2);
    }

    #[test]
    fn names_with_dots_are_told_from_paths() {
        let labelled = |value: &str| json!({"metadata": {"labels": {"app.kubernetes.io/name": value}}});
        assert_eq!(paths(&labelled("a"), &labelled("b")), ["metadata.labels[app.kubernetes.io/name]"]);
    }

    proptest! {
        #[test]
        fn no_value_of_a_secret_is_shown(old in "[a-z]{12}", new in "[A-Z]{12}", key in "[a-z.]{1,8}") {
            let secret = |value: &str| json!({"metadata": {"name": "s", "annotations": {
                "kubectl.kubernetes.io/last-applied-configuration": value}}, "data": {key.clone(): value},
                    "stringData": value});
            let changed = changed_fields(&ObjectKind::new("", "Secret"), &secret(&old), &secret(&new), true);
            let text = serde_json::to_string(&changed).unwrap();
            prop_assert!(!changed.is_empty() && !text.contains(&old) && !text.contains(&new), "{}", text);
        }
    }
}
