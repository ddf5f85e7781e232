//! A living object as the backup has it, as far as Kubernetes lets it be changed. No I/O.

use serde_json::Value;

use super::comparison::OF_CONTROLLERS;
use super::fields::{remove_empty, remove_field, set_field, text_at};
use super::identity::ObjectIdentity;
use super::manifest::{LABELS_OF_JOBS, TakenByServices, manifest_of};
use super::owners::AWAITED_OWNERS;

type FieldPath = &'static [&'static str];

const LABELS: FieldPath = &["metadata", "labels"];
const ANNOTATIONS: FieldPath = &["metadata", "annotations"];
pub const RECLAIM_POLICY: FieldPath = &["spec", "persistentVolumeReclaimPolicy"];
/// By these an object stays itself: with the owners, address and volume that it has today.
const OF_TODAY: [FieldPath; 8] = [
    &["metadata", "uid"],
    &["metadata", "resourceVersion"],
    &["metadata", "ownerReferences"],
    &["spec", "clusterIP"],
    &["spec", "clusterIPs"],
    &["spec", "volumeName"],
    &["secrets"],
    &["apiVersion"],
];

/// The fields that can be given back, of kinds of which most cannot.
fn changeable_fields(identity: &ObjectIdentity) -> Option<&'static [FieldPath]> {
    Some(match (identity.kind.group.as_str(), identity.kind.kind.as_str()) {
        ("", "Namespace") => &[LABELS, ANNOTATIONS],
        // Network plugins keep a pod's address of today in its annotations.
        ("", "Pod") => &[LABELS],
        ("", "PersistentVolume") => &[LABELS, ANNOTATIONS, RECLAIM_POLICY, &["spec", "mountOptions"]],
        ("batch", "Job") => &[
            LABELS,
            ANNOTATIONS,
            &["spec", "suspend"],
            &["spec", "parallelism"],
            &["spec", "backoffLimit"],
            &["spec", "activeDeadlineSeconds"],
            &["spec", "ttlSecondsAfterFinished"],
        ],
        _ => return None,
    })
}

/// What is written in place of a living object.
pub fn replacement(object: &Value, living: &Value) -> Value {
    let identity = ObjectIdentity::of(object);
    let mut body = manifest_of(object, &TakenByServices::default());
    if let Some(fields) = changeable_fields(&identity) {
        let before = std::mem::replace(&mut body, living.clone());
        fields.iter().for_each(|path| copy_field(&mut body, &before, path));
    }
    OF_TODAY.iter().for_each(|path| copy_field(&mut body, living, path));
    for name in OF_CONTROLLERS.into_iter().chain([AWAITED_OWNERS]) {
        copy_field(&mut body, living, &["metadata", "annotations", name]);
    }
    if identity.kind.is("batch", "Job") {
        LABELS_OF_JOBS.into_iter().for_each(|name| copy_field(&mut body, living, &["metadata", "labels", name]));
    }
    if would_lose_data(object, living) {
        copy_field(&mut body, living, RECLAIM_POLICY);
    }
    remove_empty(&mut body, LABELS);
    body
}

/// Whether somebody has set `Retain` on a volume since. Also a bound one may be saved by that: its claim may be about
/// to go.
pub fn would_lose_data(object: &Value, living: &Value) -> bool {
    ObjectIdentity::of(object).kind.is("", "PersistentVolume")
        && text_at(living, RECLAIM_POLICY) == "Retain"
        && text_at(object, RECLAIM_POLICY) != "Retain"
}

/// Whether a Job or pod is another than that of the backup even after its replacement.
pub fn differs_for_good(object: &Value, replaced: &Value) -> bool {
    let kind = ObjectIdentity::of(object).kind;
    let spec = |object| manifest_of(object, &TakenByServices::default())["spec"].take();
    (kind.is("batch", "Job") || kind.is("", "Pod")) && spec(object) != spec(replaced)
}

fn copy_field(to: &mut Value, from: &Value, path: &[&str]) {
    match path.iter().try_fold(from, |value, field| value.get(*field)) {
        Some(value) => set_field(to, path, value.clone()),
        None => remove_field(to, path),
    }
}
