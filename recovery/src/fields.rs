//! Fields of objects by their paths. No I/O.

use serde_json::{Map, Value};

/// The mapping at a path, where there is one.
pub fn mapping_at<'v>(value: &'v mut Value, path: &[&str]) -> Option<&'v mut Map<String, Value>> {
    path.iter().try_fold(value, |value, field| value.get_mut(*field))?.as_object_mut()
}

/// Removes a field; the last word of the path is its name.
pub fn remove_field(value: &mut Value, path: &[&str]) {
    if let Some((field, parents)) = path.split_last()
        && let Some(mapping) = mapping_at(value, parents)
    {
        mapping.remove(*field);
    }
}

/// Sets a field, and makes the mappings that lead to it.
pub fn set_field(value: &mut Value, path: &[&str], new: Value) {
    let field = path.iter().fold(value, |value, field| {
        if !value.is_object() {
            *value = Value::Object(Map::new());
        }
        &mut value[*field]
    });
    *field = new;
}

/// Removes a mapping of which nothing is left.
pub fn remove_empty(value: &mut Value, path: &[&str]) {
    if mapping_at(value, path).is_some_and(|mapping| mapping.is_empty()) {
        remove_field(value, path);
    }
}

/// The text at a path, or nothing.
pub fn text_at<'v>(value: &'v Value, path: &[&str]) -> &'v str {
    path.iter().try_fold(value, |value, field| value.get(*field)).and_then(Value::as_str).unwrap_or_default()
}

/// The list at a path; an empty one where there is none.
pub fn list_at<'v>(value: &'v Value, path: &[&str]) -> &'v [Value] {
    let found = path.iter().try_fold(value, |value, field| value.get(*field));
    found.and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

/// Whether a condition of an object is true.
pub fn has_condition(object: &Value, kind: &str) -> bool {
    list_at(object, &["status", "conditions"])
        .iter()
        .any(|condition| condition["type"] == kind && condition["status"] == "True")
}
