//! An object as an API server keeps it in etcd: protobuf, JSON, YAML, or encrypted at rest. Pure.

use bytes::Bytes;
use jiff::Timestamp;
use prost::Message;
use serde::Deserialize;

/// How a value begins that is encrypted at rest (apiserver, storage/value/encrypt).
const ENCRYPTED: &[u8] = b"k8s:enc:";
/// How one in protobuf begins (apimachinery, runtime/serializer/protobuf).
const PROTOBUF: &[u8] = b"k8s\0";
const LEASE: &str = "Lease";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StoredObject {
    pub uid: Option<String>,
    /// The newest time that stands in it: made, changed, renewed.
    pub newest_time: Option<Timestamp>,
}

pub fn is_encrypted(value: &[u8]) -> bool {
    value.starts_with(ENCRYPTED)
}

pub fn read_object(value: &[u8]) -> Option<StoredObject> {
    if let Some(message) = value.strip_prefix(PROTOBUF) {
        return read_protobuf(message);
    }
    let text = std::str::from_utf8(value).ok()?;
    if text.trim_start().starts_with('{') {
        read_text(|| serde_json::from_str(text).ok(), || serde_json::from_str(text).ok())
    } else if text.contains("metadata:") {
        read_text(|| serde_norway::from_str(text).ok(), || serde_norway::from_str(text).ok())
    } else {
        None
    }
}

/// A type that `decode_object` can read.
pub trait StoredFields: Message + Default + serde::de::DeserializeOwned {}

impl<T: Message + Default + serde::de::DeserializeOwned> StoredFields for T {}

/// Reads the fields that `T` has, from whichever encoding.
pub fn decode_object<T: Message + Default + serde::de::DeserializeOwned>(value: &[u8]) -> Option<T> {
    match value.strip_prefix(PROTOBUF) {
        Some(message) => T::decode(RuntimeUnknown::decode(message).ok()?.raw).ok(),
        None => serde_json::from_slice(value).ok().or_else(|| serde_norway::from_slice(value).ok()),
    }
}

fn read_text(
    object: impl FnOnce() -> Option<TextObject>,
    lease: impl FnOnce() -> Option<TextLease>,
) -> Option<StoredObject> {
    let TextObject { kind, metadata } = object()?;
    let renewed = (kind == LEASE).then(lease).flatten().and_then(|lease| lease.spec.renew_time);
    let changed = metadata.managed_fields.unwrap_or_default().into_iter().filter_map(|entry| entry.time);
    let newest_time = changed.chain(metadata.creation_timestamp).chain(renewed).max();
    Some(StoredObject { uid: metadata.uid, newest_time })
}

#[derive(Deserialize)]
struct TextObject {
    #[serde(default)]
    kind: String,
    metadata: TextMetadata,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct TextMetadata {
    uid: Option<String>,
    creation_timestamp: Option<Timestamp>,
    managed_fields: Option<Vec<TextChange>>,
}

#[derive(Deserialize)]
struct TextChange {
    time: Option<Timestamp>,
}

#[derive(Deserialize)]
struct TextLease {
    spec: TextLeaseSpec,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct TextLeaseSpec {
    renew_time: Option<Timestamp>,
}

fn read_protobuf(message: &[u8]) -> Option<StoredObject> {
    let RuntimeUnknown { type_meta, raw } = RuntimeUnknown::decode(message).ok()?;
    let metadata = ProtobufObject::decode(raw.clone()).ok()?.metadata?;
    let is_lease = type_meta.is_some_and(|meta| meta.kind == LEASE);
    let lease = is_lease.then(|| ProtobufLease::decode(raw).ok()).flatten();
    let renewed = lease.and_then(|lease| lease.spec).and_then(|spec| spec.renewed);
    let changed = metadata.changes.into_iter().filter_map(|change| change.time);
    let times = changed.chain(metadata.created).chain(renewed);
    // A time that was never set is written as one without numbers.
    let times = times.filter(|time| time.seconds > 0);
    let newest_time = times.filter_map(|time| Timestamp::new(time.seconds, time.nanos).ok()).max();
    Some(StoredObject { uid: Some(metadata.uid).filter(|uid| !uid.is_empty()), newest_time })
}

/// `runtime.Unknown`, which is around every object.
#[derive(Clone, PartialEq, prost::Message)]
struct RuntimeUnknown {
    #[prost(message, optional, tag = "1")]
    type_meta: Option<TypeMeta>,
    #[prost(bytes = "bytes", tag = "2")]
    raw: Bytes,
}

#[derive(Clone, PartialEq, prost::Message)]
struct TypeMeta {
    #[prost(string, tag = "2")]
    kind: String,
}

#[derive(Clone, PartialEq, prost::Message)]
struct ProtobufObject {
    #[prost(message, optional, tag = "1")]
    metadata: Option<ProtobufObjectMeta>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct ProtobufObjectMeta {
    #[prost(string, tag = "5")]
    uid: String,
    #[prost(message, optional, tag = "8")]
    created: Option<ProtobufTime>,
    #[prost(message, repeated, tag = "17")]
    changes: Vec<ManagedFieldsEntry>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct ManagedFieldsEntry {
    #[prost(message, optional, tag = "4")]
    time: Option<ProtobufTime>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct ProtobufLease {
    #[prost(message, optional, tag = "2")]
    spec: Option<ProtobufLeaseSpec>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct ProtobufLeaseSpec {
    #[prost(message, optional, tag = "4")]
    renewed: Option<ProtobufTime>,
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
struct ProtobufTime {
    #[prost(int64, tag = "1")]
    seconds: i64,
    #[prost(int32, tag = "2")]
    nanos: i32,
}

#[cfg(any(test, feature = "fixtures"))]
pub mod fixtures {
    use super::*;

    pub fn protobuf(kind: &str, uid: &str, seconds: i64) -> Vec<u8> {
        let created = Some(ProtobufTime { seconds, nanos: 0 });
        let metadata = Some(ProtobufObjectMeta { uid: uid.to_owned(), created, changes: Vec::new() });
        let raw = Bytes::from(ProtobufObject { metadata }.encode_to_vec());
        let type_meta = Some(TypeMeta { kind: kind.to_owned() });
        [PROTOBUF, &RuntimeUnknown { type_meta, raw }.encode_to_vec()].concat()
    }
}

#[cfg(test)]
mod tests {
    use super::fixtures::protobuf;
    use super::*;

    const UID: &str = "0f8fad5b-d9cb-469f-a165-70867728950e";

    #[test]
    fn uid_and_newest_time_are_read_in_every_form_of_storage() {
        let json = format!(
            r#"{{"kind":"Lease","metadata":{{"uid":"{UID}","creationTimestamp":"2026-01-01T00:00:00Z",
            "managedFields":[{{"time":"2026-01-02T00:00:00Z"}}]}},
            "spec":{{"renewTime":"2026-01-03T00:00:00.5Z"}}}}"#
        );
        let yaml = format!(
            "apiVersion: v1\nkind: Namespace\nmetadata:\n  creationTimestamp: \"2026-01-01T00:00:00Z\"\n  name: x\n  \
             uid: {UID}\nspec:\n  renewTime: [1]\n"
        );
        for (value, time) in [
            (protobuf("Namespace", UID, 1_767_225_600), "2026-01-01T00:00:00Z"),
            (json.into_bytes(), "2026-01-03T00:00:00.5Z"),
            (yaml.into_bytes(), "2026-01-01T00:00:00Z"),
        ] {
            let expected = StoredObject { uid: Some(UID.to_owned()), newest_time: Some(time.parse().unwrap()) };
            assert_eq!(read_object(&value), Some(expected), "{}", String::from_utf8_lossy(&value));
        }
    }

    #[test]
    fn what_is_encrypted_or_no_object_is_not_read() {
        for value in [&b"k8s:enc:aescbc:v1:key1:\x91\x02"[..], b"", b"1234", b"k8s\0\xff", b"{", b"[1]"] {
            assert_eq!(read_object(value), None);
        }
        assert!(is_encrypted(b"k8s:enc:kms:v2:x:y") && !is_encrypted(b"k8s\0"));
    }
}
