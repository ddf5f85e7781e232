//! When an annotation was set, so that one that a restore brought back is not mistaken for a new request. Pure.

use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

/// The latest time at which an annotation can have been set, according to the API server's `managedFields`.
pub fn annotation_time(metadata: &ObjectMeta, key: &str) -> Option<Timestamp> {
    let field = format!("f:{key}");
    let owners = metadata.managed_fields.iter().flatten().filter(|entry| {
        entry.fields_v1.as_ref().is_some_and(|fields| fields.0["f:metadata"]["f:annotations"].get(&field).is_some())
    });
    owners.filter_map(|entry| Some(entry.time.as_ref()?.0)).max()
}
