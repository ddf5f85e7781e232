//! What differs between two states of an object, without what changes by itself. No I/O.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::fields::{mapping_at, remove_empty, remove_field};
use super::identity::ObjectKind;
use super::manifest::restore_conversion;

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
/// Annotation that repeats the object.
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// A field that differs.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct ChangedField {
    /// Such as `spec.containers[web].image`.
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
    restore_conversion(&mut object);
    for field in OF_THE_SERVER {
        remove_field(&mut object, &["metadata", field]);
    }
    if let Some(annotations) = mapping_at(&mut object, &["metadata", "annotations"]) {
        annotations.retain(|name, _| name != LAST_APPLIED && !OF_CONTROLLERS.contains(&name.as_str()));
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
        // Tools keep copies of a whole Secret in its annotations.
        let is_secret = |path: &str| !path.starts_with("metadata.") || path.starts_with("metadata.annotations");
        for field in changed.iter_mut().filter(|field| is_secret(&field.path)) {
            (field.before, field.after) = (None, None);
        }
    }
    changed
}

fn collect_changes(path: &str, before: &Value, after: &Value, changed: &mut Vec<ChangedField>) {
    match (before, after) {
        _ if before == after => {}
        (Value::Object(old), Value::Object(new)) => {
            for name in old.keys().chain(new.keys().filter(|name| !old.contains_key(*name))) {
                collect_changes(&join(path, name), &before[name], &after[name], changed);
            }
        }
        (Value::Array(old), Value::Array(new)) => collect_list_changes(path, old, new, changed),
        _ => changed.push(whole_change(path, before, after)),
    }
}

/// Items are matched by their names; those without by their places, as long as none came or went.
fn collect_list_changes(path: &str, old: &[Value], new: &[Value], changed: &mut Vec<ChangedField>) {
    if let (Some(old_names), Some(new_names)) = (names_of(old), names_of(new)) {
        let item = |items: &[Value], name: &str| items.iter().find(|item| item["name"] == name).cloned();
        for name in old_names.iter().chain(new_names.iter().filter(|name| !old_names.contains(name))) {
            let [before, after] = [old, new].map(|items| item(items, name).unwrap_or_default());
            collect_changes(&format!("{path}[{name}]"), &before, &after, changed);
        }
        // Init containers run in their order, and variables refer to earlier ones.
        let old_order = old_names.iter().filter(|name| new_names.contains(name));
        if !old_order.eq(new_names.iter().filter(|name| old_names.contains(name))) {
            changed.push(whole_change(&format!("{path}[*].name"), &json!(old_names), &json!(new_names)));
        }
    } else if old.len() == new.len() {
        for (place, (before, after)) in old.iter().zip(new).enumerate() {
            collect_changes(&format!("{path}[{place}]"), before, after, changed);
        }
    } else {
        changed.push(whole_change(path, &json!(old), &json!(new)));
    }
}

/// The names of a list's items, if each has one of its own.
fn names_of(items: &[Value]) -> Option<Vec<&str>> {
    let names: Vec<&str> = items.iter().map(|item| item["name"].as_str()).collect::<Option<_>>()?;
    (names.iter().collect::<BTreeSet<_>>().len() == names.len()).then_some(names)
}

fn whole_change(path: &str, before: &Value, after: &Value) -> ChangedField {
    let [before, after] = [before, after].map(|value| (!value.is_null()).then(|| value.to_string()));
    ChangedField { path: path.to_owned(), before, after }
}

/// Names with dots of their own stand in brackets, as in `metadata.labels[app.kubernetes.io/name]`.
fn join(path: &str, name: &str) -> String {
    match (path, name.contains(['.', '/', '[']) || name.is_empty()) {
        ("", false) => name.to_owned(),
        (path, true) => format!("{path}[{name}]"),
        (path, false) => format!("{path}.{name}"),
    }
}

#[cfg(test)]
mod tests {
    use lifeboat_crds::label::CONVERSION;
    use proptest::prelude::*;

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

    #[test]
    fn items_of_lists_are_matched_by_name_and_values_are_whole() {
        let pod = |containers: Value| json!({"spec": {"containers": containers}});
        let image = |tag: u8| format!("{}:{tag}", "registry/".repeat(20));
        let before = pod(json!([{"name": "web", "image": image(1), "args": ["a", "b"], "command": ["sh"]}]));
        let after = pod(json!([{"name": "proxy"}, {"name": "web", "image": image(2), "args": ["a", "c"],
            "command": ["sh", "-x"]}]));
        let mut changed = changed_fields(&ObjectKind::new("", "Pod"), &before, &after, false);
        changed.sort_by(|one, other| one.path.cmp(&other.path));
        let found: Vec<&str> = changed.iter().map(|field| field.path.trim_start_matches("spec.containers")).collect();
        assert_eq!(found, ["[proxy]", "[web].args[1]", "[web].command", "[web].image"]);
        assert_eq!(changed[3].after, Some(json!(image(2)).to_string()));
        let order = |first: &str, second: &str| pod(json!([{"name": first}, {"name": second}]));
        assert_eq!(paths(&order("a", "b"), &order("b", "a")), ["spec.containers[*].name"]);
        assert_eq!(paths(&order("a", "a"), &order("a", "b")), ["spec.containers[1].name"]);
    }

    #[test]
    fn a_definition_is_compared_with_the_webhook_that_it_had() {
        let webhook = |url: &str| json!({"strategy": "Webhook", "webhook": {"url": url}});
        let copy = json!({"kind": "CustomResourceDefinition", "spec": {"conversion": {"strategy": "None"}},
            "metadata": {"annotations": {CONVERSION: webhook("a").to_string()}}});
        let living =
            |url| json!({"kind": "CustomResourceDefinition", "metadata": {}, "spec": {"conversion": webhook(url)}});
        assert!(paths(&copy, &living("a")).is_empty());
        assert_eq!(paths(&copy, &living("b")), ["spec.conversion.webhook.url"]);
    }

    proptest! {
        #[test]
        fn no_value_of_a_secret_is_shown(old in "[a-z]{12}", new in "[A-Z]{12}", key in "[a-z.]{1,8}") {
            let secret = |value: &str| json!({"metadata": {"name": "s", "annotations": {
                "kubectl.kubernetes.io/last-applied-configuration": value, "kapp.k14s.io/original": value}},
                    "data": {key.clone(): value},
                    "stringData": value});
            let changed = changed_fields(&ObjectKind::new("", "Secret"), &secret(&old), &secret(&new), true);
            let text = serde_json::to_string(&changed).unwrap();
            prop_assert!(!changed.is_empty() && !text.contains(&old) && !text.contains(&new), "{}", text);
        }
    }
}
