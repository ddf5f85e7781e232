//! The fields that a restore plan reads of built-in objects in etcd. Tags are those of `generated.proto` in `k8s.io/api`.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Deserializer};

use super::stored_object::decode_object;

#[derive(Clone, PartialEq, prost::Message, Deserialize)]
#[serde(default)]
pub struct StoredMetadata {
    #[prost(btree_map = "string, string", tag = "11")]
    pub labels: BTreeMap<String, String>,
    #[prost(btree_map = "string, string", tag = "12")]
    pub annotations: BTreeMap<String, String>,
}

#[derive(Clone, PartialEq, prost::Message, Deserialize)]
#[serde(default)]
struct AnyObject {
    #[prost(message, required, tag = "1")]
    metadata: StoredMetadata,
}

pub fn metadata_of(value: &[u8]) -> Option<StoredMetadata> {
    decode_object::<AnyObject>(value).map(|object| object.metadata)
}

#[derive(Clone, PartialEq, prost::Message, Deserialize)]
#[serde(default)]
pub struct StoredSecret {
    #[prost(btree_map = "string, bytes", tag = "2")]
    #[serde(deserialize_with = "from_base64")]
    data: BTreeMap<String, Vec<u8>>,
}

impl StoredSecret {
    /// As the API shows it.
    pub fn encoded_data(self) -> BTreeMap<String, String> {
        self.data.into_iter().map(|(key, value)| (key, STANDARD.encode(value))).collect()
    }
}

fn from_base64<'de, D: Deserializer<'de>>(deserializer: D) -> Result<BTreeMap<String, Vec<u8>>, D::Error> {
    let encoded = BTreeMap::<String, String>::deserialize(deserializer)?.into_iter();
    encoded.map(|(key, value)| Ok((key, STANDARD.decode(value).map_err(serde::de::Error::custom)?))).collect()
}

#[derive(Clone, PartialEq, prost::Message, Deserialize)]
#[serde(default)]
pub struct StoredPod {
    #[prost(message, required, tag = "2")]
    pub spec: StoredPodSpec,
}

#[derive(Clone, PartialEq, prost::Message, Deserialize)]
#[serde(default)]
pub struct StoredPodSpec {
    #[prost(message, repeated, tag = "2")]
    pub containers: Vec<StoredContainer>,
}

#[derive(Clone, PartialEq, prost::Message, Deserialize)]
#[serde(default)]
pub struct StoredContainer {
    #[prost(string, tag = "2")]
    pub image: String,
}

/// A ClusterRoleBinding.
#[derive(Clone, PartialEq, prost::Message, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct StoredBinding {
    #[prost(message, repeated, tag = "2")]
    pub subjects: Vec<StoredSubject>,
    #[prost(message, required, tag = "3")]
    pub role_ref: StoredRoleRef,
}

#[derive(Clone, PartialEq, prost::Message, Deserialize)]
#[serde(default)]
pub struct StoredSubject {
    #[prost(string, tag = "1")]
    pub kind: String,
    #[prost(string, tag = "3")]
    pub name: String,
    #[prost(string, tag = "4")]
    pub namespace: String,
}

#[derive(Clone, PartialEq, prost::Message, Deserialize)]
#[serde(default)]
pub struct StoredRoleRef {
    #[prost(string, tag = "3")]
    pub name: String,
}
