//! The fields of stored admission webhooks, DaemonSets and Namespaces that show which webhook sees which pod. Tags are
//! those of `generated.proto` in `k8s.io/api`.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::stored::StoredNodeMetadata;

pub const VALIDATING_WEBHOOKS: &str = "/validatingwebhookconfigurations/";
pub const MUTATING_WEBHOOKS: &str = "/mutatingwebhookconfigurations/";
pub const DAEMON_SETS: &str = "/daemonsets/";
pub const NAMESPACES: &str = "/namespaces/";

#[derive(Clone, PartialEq, prost::Message, Deserialize)]
#[serde(default)]
pub struct StoredValidatingWebhooks {
    #[prost(message, repeated, tag = "2")]
    pub webhooks: Vec<StoredWebhook>,
}

#[derive(Clone, PartialEq, prost::Message, Deserialize)]
#[serde(default)]
pub struct StoredMutatingWebhooks {
    #[prost(message, repeated, tag = "2")]
    pub webhooks: Vec<StoredMutatingWebhook>,
}

/// With the tags of a validating webhook.
#[derive(Clone, PartialEq, prost::Message, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct StoredWebhook {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(message, required, tag = "2")]
    pub client_config: StoredWebhookClient,
    #[prost(message, repeated, tag = "3")]
    pub rules: Vec<StoredWebhookRule>,
    #[prost(string, tag = "4")]
    pub failure_policy: String,
    #[prost(message, required, tag = "5")]
    pub namespace_selector: StoredSelector,
    #[prost(message, required, tag = "10")]
    pub object_selector: StoredSelector,
}

/// Its object selector has another tag.
#[derive(Clone, PartialEq, prost::Message, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct StoredMutatingWebhook {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(message, required, tag = "2")]
    client_config: StoredWebhookClient,
    #[prost(message, repeated, tag = "3")]
    rules: Vec<StoredWebhookRule>,
    #[prost(string, tag = "4")]
    failure_policy: String,
    #[prost(message, required, tag = "5")]
    namespace_selector: StoredSelector,
    #[prost(message, required, tag = "11")]
    object_selector: StoredSelector,
}

impl From<StoredMutatingWebhook> for StoredWebhook {
    fn from(webhook: StoredMutatingWebhook) -> Self {
        let StoredMutatingWebhook { name, client_config, rules, failure_policy, namespace_selector, object_selector } =
            webhook;
        Self { name, client_config, rules, failure_policy, namespace_selector, object_selector }
    }
}

#[derive(Clone, PartialEq, prost::Message, Deserialize)]
#[serde(default)]
pub struct StoredWebhookClient {
    /// Empty if the webhook is a Service.
    #[prost(string, tag = "3")]
    pub url: String,
}

#[derive(Clone, PartialEq, prost::Message, Deserialize)]
#[serde(default)]
pub struct StoredWebhookRule {
    #[prost(string, repeated, tag = "1")]
    pub operations: Vec<String>,
    #[prost(message, required, tag = "2")]
    #[serde(flatten)]
    pub rule: StoredResourceRule,
}

#[derive(Clone, PartialEq, prost::Message, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct StoredResourceRule {
    #[prost(string, repeated, tag = "1")]
    pub api_groups: Vec<String>,
    #[prost(string, repeated, tag = "3")]
    pub resources: Vec<String>,
    #[prost(string, tag = "4")]
    pub scope: String,
}

#[derive(Clone, PartialEq, prost::Message, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct StoredSelector {
    #[prost(btree_map = "string, string", tag = "1")]
    pub match_labels: BTreeMap<String, String>,
    #[prost(message, repeated, tag = "2")]
    pub match_expressions: Vec<StoredRequirement>,
}

#[derive(Clone, PartialEq, prost::Message, Deserialize)]
#[serde(default)]
pub struct StoredRequirement {
    #[prost(string, tag = "1")]
    pub key: String,
    #[prost(string, tag = "2")]
    pub operator: String,
    #[prost(string, repeated, tag = "3")]
    pub values: Vec<String>,
}

#[derive(Clone, PartialEq, prost::Message, Deserialize)]
#[serde(default)]
pub struct StoredNamespace {
    #[prost(message, required, tag = "1")]
    pub metadata: StoredNodeMetadata,
}

#[derive(Clone, PartialEq, prost::Message, Deserialize)]
#[serde(default)]
pub struct StoredDaemonSet {
    #[prost(message, required, tag = "2")]
    pub spec: StoredDaemonSetSpec,
}

#[derive(Clone, PartialEq, prost::Message, Deserialize)]
#[serde(default)]
pub struct StoredDaemonSetSpec {
    #[prost(message, required, tag = "2")]
    pub template: StoredPodTemplate,
}

#[derive(Clone, PartialEq, prost::Message, Deserialize)]
#[serde(default)]
pub struct StoredPodTemplate {
    #[prost(message, required, tag = "1")]
    pub metadata: StoredNodeMetadata,
    #[prost(message, required, tag = "2")]
    pub spec: StoredPodSpec,
}

#[derive(Clone, PartialEq, prost::Message, Deserialize)]
#[serde(default)]
pub struct StoredPodSpec {
    #[prost(message, repeated, tag = "1")]
    pub volumes: Vec<StoredVolume>,
}

#[derive(Clone, PartialEq, prost::Message, Deserialize)]
#[serde(default)]
pub struct StoredVolume {
    #[prost(message, required, tag = "2")]
    #[serde(flatten)]
    pub source: StoredVolumeSource,
}

#[derive(Clone, PartialEq, prost::Message, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct StoredVolumeSource {
    #[prost(message, required, tag = "1")]
    pub host_path: StoredHostPath,
}

#[derive(Clone, PartialEq, prost::Message, Deserialize)]
#[serde(default)]
pub struct StoredHostPath {
    #[prost(string, tag = "1")]
    pub path: String,
}
