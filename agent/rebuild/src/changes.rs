//! The differences between a document of the backup and what the rebuild writes, for the plan. Pure.
//!
//! They are computed from the results, so that no rewrite can be left out of the plan.

use std::collections::{BTreeMap, BTreeSet};

use lifeboat_master::host::pod_document::PodDocument;
use serde::{Deserialize, Serialize};
use serde_json::Value;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlannedChange {
    /// A file or an object.
    pub subject: String,
    pub lines: Vec<String>,
}

impl PlannedChange {
    pub fn new(subject: impl Into<String>, lines: Vec<String>) -> Option<Self> {
        (!lines.is_empty()).then(|| Self { subject: subject.into(), lines })
    }
}

pub fn manifest_changes(old: &BTreeMap<String, String>, new: &BTreeMap<String, String>) -> Vec<PlannedChange> {
    let read = |text: &str| serde_json::to_value(PodDocument::parse(text).ok()?.value()).ok();
    let changes = old.iter().filter_map(|(file, text)| {
        let lines = match new.get(file) {
            Some(new) => field_changes(&read(text)?, &read(new)?),
            None => vec!["not written: it is a copy of another manifest".to_owned()],
        };
        PlannedChange::new(file, lines)
    });
    changes.collect()
}

/// One line for each field or flag that differs.
pub fn field_changes(old: &Value, new: &Value) -> Vec<String> {
    let (old, new) = (flatten(old), flatten(new));
    let only_in = |one: &Fields, other: &Fields, field: &String| {
        let values = one.get(field).into_iter().flatten();
        let values = values.filter(|value| other.get(field).is_none_or(|others| !others.contains(value)));
        Some(values.map(String::as_str).collect::<Vec<_>>())
            .filter(|values| !values.is_empty())
            .map(|values| values.join(", "))
    };
    let fields: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
    let lines = fields.into_iter().filter_map(|field| match (only_in(&old, &new, field), only_in(&new, &old, field)) {
        (Some(before), Some(after)) => Some(format!("{field}: {before} -> {after}")),
        (Some(before), None) => Some(format!("{field}: {before} is removed")),
        (None, Some(after)) => Some(format!("{field}: {after} is added")),
        (None, None) => None,
    });
    lines.collect()
}

pub type Fields = BTreeMap<String, Vec<String>>;

/// All values by their paths. Flags are named by themselves, and list items by their `name` or `key`.
pub fn flatten(document: &Value) -> Fields {
    let mut fields = Fields::new();
    add_fields(document, "", &mut fields);
    fields
}

fn add_fields(value: &Value, path: &str, fields: &mut Fields) {
    let below = |name: &str| if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") };
    match value {
        Value::Null => {}
        Value::Object(entries) => entries.iter().for_each(|(name, value)| add_fields(value, &below(name), fields)),
        Value::Array(items) => {
            for item in items {
                let flag = item.as_str().filter(|word| word.starts_with("--"));
                match (flag, item["name"].as_str(), item["key"].as_str()) {
                    (Some(flag), _, _) => {
                        let (name, value) = flag.split_once('=').unwrap_or((flag, "true"));
                        fields.entry(name.to_owned()).or_default().push(value.to_owned());
                    }
                    // The plan names the file, and most pods have one container.
                    (None, Some(_), _) if path == "spec.containers" => add_fields(item, "", fields),
                    (None, Some(name), _) if item["value"].is_string() => {
                        add_fields(&item["value"], &below(name), fields)
                    }
                    (None, Some(name), _) => add_fields(item, &below(name), fields),
                    (None, None, Some(key)) if item["effect"].is_string() => {
                        let taint = format!("{key}:{}", item["effect"].as_str().unwrap_or_default());
                        fields.entry(path.to_owned()).or_default().push(taint);
                    }
                    (None, None, _) => add_fields(item, path, fields),
                }
            }
        }
        Value::String(text) => fields.entry(path.to_owned()).or_default().push(text.clone()),
        Value::Bool(_) | Value::Number(_) => fields.entry(path.to_owned()).or_default().push(value.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn changed_added_and_removed_values_are_listed_and_reordering_is_not() {
        let pod = |command: Value, address: &str| {
            let container = json!({"name": "a", "command": command, "env": [{"name": "IP", "value": address}]});
            json!({"spec": {"containers": [container]}})
        };
        let old = pod(json!(["etcd", "--name=a", "--same=1", "--force-new-cluster"]), "192.0.2.1");
        let new = pod(json!(["etcd", "--same=1", "--state=existing", "--name=b"]), "192.0.2.2");
        assert_eq!(
            field_changes(&old, &new),
            [
                "--force-new-cluster: true is removed",
                "--name: a -> b",
                "--state: existing is added",
                "env.IP: 192.0.2.1 -> 192.0.2.2"
            ]
        );
    }

    #[test]
    fn a_manifest_that_is_left_out_is_listed() {
        let old = BTreeMap::from([("etcd.yaml.bak".to_owned(), String::new())]);
        assert_eq!(manifest_changes(&old, &BTreeMap::new())[0].subject, "etcd.yaml.bak");
    }
}
