//! Which of Lifeboat's own settings a restore reverts. Pure; no value of a Secret or a ConfigMap is in the result.

use std::collections::{BTreeMap, BTreeSet};

use lifeboat_crds::finding::FindingKind;
use lifeboat_crds::restore::Finding;
use lifeboat_crds::settings::{RevertedSetting, SettingsKind, SettingsObject};
use lifeboat_crds::{EtcdBackupLocationSpec, EtcdBackupScheduleSpec};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// The limits of the schema.
const MOST_SETTINGS: usize = 200;
const LONGEST_TEXT: usize = 300;
/// Enough for an ordinary age recipient; a post-quantum one has 2000 characters.
const LONGEST_ITEM: usize = 80;
/// A finding has room for so many names.
const NAMED_OBJECTS: usize = 8;

const PRESENT: &str = "(exists)";
const ABSENT: &str = "(does not exist)";
const UNSET: &str = "(not set)";

/// Every difference between the settings of the cluster and those of the backup.
pub fn compare_settings(current: &[SettingsObject], restored: &[SettingsObject]) -> Vec<RevertedSetting> {
    let mut pairs: BTreeMap<_, [Option<&SettingsObject>; 2]> = BTreeMap::new();
    for (side, objects) in [current, restored].into_iter().enumerate() {
        for object in objects {
            pairs.entry((object.kind, &object.namespace, &object.name)).or_default()[side] = Some(object);
        }
    }
    let whole = |object: &SettingsObject, current: &str, restored: &str| {
        vec![RevertedSetting {
            object: object.title(),
            field: None,
            current: current.into(),
            restored: restored.into(),
        }]
    };
    let differences = pairs.into_values().flat_map(|pair| match pair {
        [Some(current), Some(restored)] => compare_object(current, restored),
        [Some(current), None] => whole(current, PRESENT, ABSENT),
        [None, Some(restored)] => whole(restored, ABSENT, PRESENT),
        [None, None] => Vec::new(),
    });
    differences.take(MOST_SETTINGS).collect()
}

/// The fields in which two versions of one object differ.
pub fn compare_object(current: &SettingsObject, restored: &SettingsObject) -> Vec<RevertedSetting> {
    let [now, then] = [current, restored].map(fields_of);
    let show = |value: Option<&Value>, hidden: &str| match (value, current.kind) {
        (None, _) => UNSET.to_owned(),
        (Some(_), SettingsKind::Secret | SettingsKind::ConfigMap) => hidden.to_owned(),
        (Some(value), SettingsKind::EtcdBackupLocation | SettingsKind::EtcdBackupSchedule) => {
            shorten(&show_value(value), LONGEST_TEXT)
        }
    };
    let paths: BTreeSet<&String> = now.keys().chain(then.keys()).collect();
    let changed = paths.into_iter().filter(|path| now.get(*path) != then.get(*path));
    changed
        .map(|path| RevertedSetting {
            object: current.title(),
            field: Some(shorten(path, LONGEST_TEXT)),
            current: show(now.get(path), "(new value)"),
            restored: show(then.get(path), "(old value)"),
        })
        .collect()
}

/// One line for people.
pub fn describe_setting(RevertedSetting { object, field, current, restored }: &RevertedSetting) -> String {
    let field = field.as_ref().map(|field| format!(" {field}")).unwrap_or_default();
    format!("{object}{field}: {current} -> {restored}")
}

/// The warning that makes the list a part of what is approved.
pub fn settings_finding(settings: &[RevertedSetting], command: &str) -> Option<Finding> {
    let objects: BTreeSet<&str> = settings.iter().map(|setting| setting.object.as_str()).collect();
    let named: Vec<String> = objects.iter().take(NAMED_OBJECTS).map(|name| shorten(name, LONGEST_ITEM)).collect();
    let more = if objects.len() > named.len() { " and more" } else { "" };
    let message = format!(
        "the restore also reverts Lifeboat's own settings in {}{more}. To keep the current settings, run `{command}` \
         after the restore",
        named.join(", ")
    );
    (!settings.is_empty()).then(|| Finding::new(FindingKind::SettingsReverted, message))
}

/// The values by their paths. Defaults are filled in: an object that an older release wrote lacks the newer ones.
fn fields_of(object: &SettingsObject) -> BTreeMap<String, Value> {
    fn with_defaults<Spec: DeserializeOwned + Serialize>(spec: &Value) -> Option<Value> {
        serde_json::to_value(Spec::deserialize(spec).ok()?).ok()
    }
    let complete = match object.kind {
        SettingsKind::EtcdBackupLocation => with_defaults::<EtcdBackupLocationSpec>(&object.content),
        SettingsKind::EtcdBackupSchedule => with_defaults::<EtcdBackupScheduleSpec>(&object.content),
        SettingsKind::Secret | SettingsKind::ConfigMap => None,
    };
    let mut fields = BTreeMap::new();
    flatten(object.kind.content_field(), complete.as_ref().unwrap_or(&object.content), &mut fields);
    fields
}

fn flatten(path: &str, value: &Value, fields: &mut BTreeMap<String, Value>) {
    match value {
        Value::Null => {}
        Value::Object(inner) => {
            inner.iter().for_each(|(name, value)| flatten(&format!("{path}.{name}"), value, fields))
        }
        Value::Bool(_) | Value::Number(_) | Value::String(_) | Value::Array(_) => {
            fields.insert(path.to_owned(), value.clone());
        }
    }
}

fn show_value(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(items) => {
            items.iter().map(|item| shorten(&show_value(item), LONGEST_ITEM)).collect::<Vec<_>>().join(", ")
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::Object(_) => value.to_string(),
    }
}

fn shorten(text: &str, longest: usize) -> String {
    if text.chars().count() <= longest {
        text.to_owned()
    } else {
        text.chars().take(longest - 1).chain(['…']).collect()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    fn object(kind: SettingsKind, name: &str, content: Value) -> SettingsObject {
        let (labels, annotations) = Default::default();
        SettingsObject { kind, namespace: "lifeboat".into(), name: name.into(), labels, annotations, content }
    }

    fn schedule(name: &str, more: &Value) -> SettingsObject {
        let mut spec = json!({"schedule": "@daily", "template": {"spec": {"locationRef": {"name": "l"}}}});
        spec.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        object(SettingsKind::EtcdBackupSchedule, name, spec)
    }

    fn rows(current: &[SettingsObject], restored: &[SettingsObject]) -> Vec<String> {
        compare_settings(current, restored).iter().map(describe_setting).collect()
    }

    #[test]
    fn changed_fields_and_objects_that_vanish_or_come_back_are_listed() {
        let current =
            [schedule("a", &json!({"suspend": true, "retention": {"keepLast": 100}})), schedule("b", &json!({}))];
        let restored = [schedule("a", &json!({"retention": {"keepLast": 1}})), schedule("c", &json!({}))];
        assert_eq!(
            rows(&current, &restored),
            [
                "EtcdBackupSchedule/a spec.retention.keepLast: 100 -> 1",
                "EtcdBackupSchedule/a spec.suspend: true -> false",
                "EtcdBackupSchedule/b: (exists) -> (does not exist)",
                "EtcdBackupSchedule/c: (does not exist) -> (exists)",
            ]
        );
    }

    #[test]
    fn a_default_that_an_older_release_did_not_store_is_no_change() {
        assert_eq!(rows(&[schedule("a", &json!({"copies": 1}))], &[schedule("a", &json!({}))]), [""; 0]);
        assert_eq!(settings_finding(&[], "command"), None);
    }

    proptest! {
        #[test]
        fn no_value_of_a_secret_is_shown(now in "[A-Z]{12,400}", then in "[A-Z]{11}") {
            let secret = |value: &str| [object(SettingsKind::Secret, "s", json!({"key": value}))];
            prop_assert_eq!(rows(&secret(&now), &secret(&then)), ["Secret/s data.key: (new value) -> (old value)"]);
        }

        #[test]
        fn every_value_fits_the_schema(recipients in prop::collection::vec(".{0,2048}", 1..16)) {
            let location = |spec| [object(SettingsKind::EtcdBackupLocation, "l", spec)];
            let current = location(json!({"encryption": {"recipients": recipients}}));
            let settings = compare_settings(&current, &location(json!({})));
            prop_assert!(settings.len() == 1 && settings[0].current.chars().count() <= LONGEST_TEXT);
        }
    }
}
