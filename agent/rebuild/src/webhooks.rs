//! Admission webhooks that would keep the first node from becoming Ready. Pure.
//!
//! The API server reaches a webhook's Service only once its node has a network plugin and kube-proxy. A webhook that
//! must admit those very pods therefore never becomes reachable.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use lifeboat_master::host::shell_words::shell_word;
use lifeboat_master::kubeadm::stored_admission::{
    DAEMON_SETS, MUTATING_WEBHOOKS, NAMESPACES, StoredDaemonSet, StoredMutatingWebhooks, StoredNamespace,
    StoredPodTemplate, StoredSelector, StoredValidatingWebhooks, StoredWebhook, VALIDATING_WEBHOOKS,
};

use crate::plan::Advice;
use crate::stored_cluster::StoredCluster;

/// Parts of the names of DaemonSets that a node's network depends on. Others are recognized by their CNI volumes.
const NETWORK_NAMES: [&str; 9] =
    ["kube-proxy", "kube-router", "calico", "canal", "cilium", "flannel", "weave-net", "antrea", "kindnet"];

type Labels = BTreeMap<String, String>;

/// A request that must be admitted before the node is Ready.
#[derive(Default)]
struct NeededRequest {
    description: String,
    group: &'static str,
    resource: &'static str,
    operations: &'static [&'static str],
    /// Absent for a cluster-scoped resource.
    namespace_labels: Option<Labels>,
    labels: Labels,
}

/// `api_server` is this machine's, because the endpoint may lead nowhere yet.
pub fn blocking_webhooks(cluster: &StoredCluster, node: &Labels, api_server: SocketAddr) -> Vec<Advice> {
    let validating = cluster.list::<StoredValidatingWebhooks>(VALIDATING_WEBHOOKS);
    let validating = validating.map(|(name, stored)| ("validatingwebhookconfiguration", name, stored.webhooks));
    let mutating = cluster.list::<StoredMutatingWebhooks>(MUTATING_WEBHOOKS).map(|(name, stored)| {
        ("mutatingwebhookconfiguration", name, stored.webhooks.into_iter().map(StoredWebhook::from).collect())
    });
    let (needed, mut advice) = (needed_requests(cluster, node), Vec::new());
    for (kind, name, webhooks) in validating.chain(mutating) {
        for (index, webhook) in webhooks.iter().enumerate() {
            let blocked = needed.iter().filter(|request| blocks(webhook, request));
            let blocked: Vec<&str> = blocked.map(|request| request.description.as_str()).collect();
            if blocked.is_empty() {
                continue;
            }
            let text = format!(
                "the webhook {} has failurePolicy: Fail and applies to {}. It is unreachable until this node has a pod \
                 network, so the node may never become Ready. When the API server is up, run the following command in \
                 a second terminal to set the policy to Ignore. Set it back to Fail when the node is Ready:",
                webhook.name,
                blocked.join(", ")
            );
            let command = format!(
                "kubectl --kubeconfig /etc/kubernetes/admin.conf --server https://{api_server} patch {kind} {} --type \
                 json -p '[{{\"op\":\"add\",\"path\":\"/webhooks/{index}/failurePolicy\",\"value\":\"Ignore\"}}]'",
                shell_word(name)
            );
            advice.push(Advice { text, command });
        }
    }
    advice
}

fn needed_requests(cluster: &StoredCluster, node: &Labels) -> Vec<NeededRequest> {
    let namespaces: BTreeMap<&str, StoredNamespace> = cluster.list(NAMESPACES).collect();
    let labels_of =
        |name: &str| Some(namespaces.get(name).map(|found| found.metadata.labels.clone()).unwrap_or_default());
    let request = |description: &str, group, resource, operations| NeededRequest {
        description: description.to_owned(),
        group,
        resource,
        operations,
        ..NeededRequest::default()
    };
    let pods = |description: &str, namespace: &str, labels| NeededRequest {
        namespace_labels: labels_of(namespace),
        labels,
        ..request(description, "", "pods", &["CREATE"])
    };
    let mut needed = Vec::new();
    for (key, daemon_set) in cluster.list::<StoredDaemonSet>(DAEMON_SETS) {
        let (template, (namespace, name)) = (daemon_set.spec.template, key.split_once('/').unwrap_or_default());
        if is_for_network(name, &template) {
            needed.push(pods(&format!("the pods of DaemonSet {key}"), namespace, template.metadata.labels));
        }
    }
    if needed.is_empty() {
        needed.push(pods("pods in kube-system, where network plugins usually run", "kube-system", Labels::new()));
    }
    needed.extend([
        NeededRequest { labels: node.clone(), ..request("Nodes", "", "nodes", &["CREATE", "UPDATE"]) },
        NeededRequest {
            namespace_labels: labels_of("kube-system"),
            ..request("the controllers' Leases", "coordination.k8s.io", "leases", &["UPDATE"])
        },
        request("the kubelet's certificate request", "certificates.k8s.io", "certificatesigningrequests", &["CREATE"]),
    ]);
    needed
}

fn is_for_network(name: &str, template: &StoredPodTemplate) -> bool {
    NETWORK_NAMES.iter().any(|known| name.contains(known))
        || template.spec.volumes.iter().any(|volume| volume.source.host_path.path.split('/').any(|part| part == "cni"))
}

/// `matchConditions` are not evaluated: a webhook that has some is reported as if they held.
fn blocks(webhook: &StoredWebhook, request: &NeededRequest) -> bool {
    let lists = |list: &[String], wanted: &str| list.iter().any(|item| item == wanted || item == "*" || item == "*/*");
    let other_scope = if request.namespace_labels.is_some() { "Cluster" } else { "Namespaced" };
    let has_rule = webhook.rules.iter().any(|stored| {
        request.operations.iter().any(|operation| lists(&stored.operations, operation))
            && lists(&stored.rule.api_groups, request.group)
            && (lists(&stored.rule.resources, request.resource)
                || stored.rule.resources.contains(&format!("{}/*", request.resource)))
            && stored.rule.scope != other_scope
    });
    has_rule
        && webhook.failure_policy != "Ignore"
        && webhook.client_config.url.is_empty()
        && request.namespace_labels.as_ref().is_none_or(|labels| selects(&webhook.namespace_selector, labels))
        && selects(&webhook.object_selector, &request.labels)
}

fn selects(selector: &StoredSelector, labels: &Labels) -> bool {
    selector.match_labels.iter().all(|(key, value)| labels.get(key) == Some(value))
        && selector.match_expressions.iter().all(|requirement| {
            let value = labels.get(&requirement.key);
            let is_listed = value.is_some_and(|value| requirement.values.contains(value));
            match requirement.operator.as_str() {
                "In" => is_listed,
                "NotIn" => !is_listed,
                "Exists" => value.is_some(),
                _ => value.is_none(),
            }
        })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// What is reported of a webhook on new pods, with these further fields, in a cluster with one network plugin.
    fn reported(fields: &Value) -> Vec<Advice> {
        let rule = json!({"operations": ["CREATE"], "apiGroups": [""], "resources": ["pods"]});
        let mut webhook = json!({"name": "policy.example.org", "failurePolicy": "Fail", "rules": [rule]});
        webhook.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
        let daemon_set = |path: &str| {
            let template =
                json!({"metadata": {"labels": {"app": "net"}}, "spec": {"volumes": [{"hostPath": {"path": path}}]}});
            json!({"spec": {"template": template}})
        };
        let cluster = StoredCluster::of_objects([
            ("/mutatingwebhookconfigurations/policy", json!({"webhooks": [{"name": "idle"}, webhook]})),
            ("/namespaces/network", json!({"metadata": {"labels": {"team": "net"}}})),
            ("/daemonsets/network/agent", daemon_set("/etc/cni/net.d")),
            ("/daemonsets/logging/agent", daemon_set("/var/log")),
        ]);
        blocking_webhooks(&cluster, &Labels::new(), ([192, 0, 2, 1], 6443).into())
    }

    #[test]
    fn a_failing_webhook_on_the_network_plugins_pods_is_reported_with_its_patch() {
        let [Advice { text, command }] = &reported(&json!({}))[..] else { panic!("not one") };
        assert!(text.contains("network/agent") && !text.contains("logging"), "{text}");
        assert!(
            command.contains("mutatingwebhookconfiguration policy") && command.contains("/webhooks/1/"),
            "{command}"
        );
    }

    #[test]
    fn a_webhook_that_lets_the_network_plugin_pass_is_not_reported() {
        let rules = |operation: &str, resource: &str| json!([{"operations": [operation], "apiGroups": ["*"], "resources": [resource]}]);
        for fields in [
            json!({"failurePolicy": "Ignore"}),
            json!({"clientConfig": {"url": "https://policy.example.org"}}),
            json!({"namespaceSelector": {"matchExpressions": [{"key": "team", "operator": "NotIn", "values": ["net"]}]}}),
            json!({"namespaceSelector": {"matchExpressions": [{"key": "team", "operator": "DoesNotExist"}]}}),
            json!({"objectSelector": {"matchLabels": {"inject": "yes"}}}),
            json!({"rules": rules("DELETE", "pods")}),
            json!({"rules": rules("*", "pods/exec")}),
        ] {
            assert!(reported(&fields).is_empty(), "{fields}");
        }
    }

    #[test]
    fn a_namespace_selector_does_not_exempt_nodes() {
        let rules = json!([{"operations": ["*"], "apiGroups": ["*"], "resources": ["*"]}]);
        let advice = reported(&json!({"rules": rules, "namespaceSelector": {"matchLabels": {"team": "shop"}}}));
        assert!(advice[0].text.contains("applies to Nodes, the kubelet's certificate request."), "{}", advice[0].text);
    }
}
