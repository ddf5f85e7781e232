//! The objects in etcd that tell how kubeadm set a cluster up: their keys below the API server's prefix, and the fields
//! that are read of them. Tags are those of `k8s.io/api/core/v1/generated.proto`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

pub const KUBEADM_CONFIG: &str = "/configmaps/kube-system/kubeadm-config";
pub const KUBELET_CONFIG: &str = "/configmaps/kube-system/kubelet-config";
pub const ROOT_CA: &str = "/configmaps/kube-system/kube-root-ca.crt";
pub const CLUSTER_INFO: &str = "/configmaps/kube-public/cluster-info";
pub const NODES: &str = "/minions/";
pub const NODE_LEASES: &str = "/leases/kube-node-lease/";

#[derive(Clone, PartialEq, prost::Message, Deserialize)]
#[serde(default)]
pub struct StoredConfigMap {
    #[prost(btree_map = "string, string", tag = "2")]
    pub data: BTreeMap<String, String>,
}

#[derive(Clone, PartialEq, prost::Message, Deserialize)]
#[serde(default)]
pub struct StoredNode {
    #[prost(message, required, tag = "1")]
    pub metadata: StoredNodeMetadata,
    #[prost(message, required, tag = "2")]
    pub spec: StoredNodeSpec,
    #[prost(message, required, tag = "3")]
    pub status: StoredNodeStatus,
}

#[derive(Clone, PartialEq, prost::Message, Deserialize)]
#[serde(default)]
pub struct StoredNodeStatus {
    #[prost(message, repeated, tag = "5")]
    pub addresses: Vec<StoredNodeAddress>,
}

#[derive(Clone, PartialEq, prost::Message, Deserialize)]
#[serde(default)]
pub struct StoredNodeAddress {
    #[prost(string, tag = "2")]
    pub address: String,
}

#[derive(Clone, PartialEq, prost::Message, Serialize, Deserialize)]
#[serde(default)]
pub struct StoredNodeMetadata {
    #[prost(btree_map = "string, string", tag = "11")]
    pub labels: BTreeMap<String, String>,
    #[prost(btree_map = "string, string", tag = "12")]
    pub annotations: BTreeMap<String, String>,
}

#[derive(Clone, PartialEq, prost::Message, Deserialize)]
#[serde(default)]
pub struct StoredNodeSpec {
    #[prost(string, tag = "3")]
    #[serde(rename = "providerID")]
    pub provider_id: String,
    #[prost(message, repeated, tag = "5")]
    pub taints: Vec<StoredTaint>,
}

#[derive(Clone, PartialEq, prost::Message, Serialize, Deserialize)]
#[serde(default)]
pub struct StoredTaint {
    #[prost(string, tag = "1")]
    pub key: String,
    #[prost(string, tag = "2")]
    pub value: String,
    #[prost(string, tag = "3")]
    pub effect: String,
}
