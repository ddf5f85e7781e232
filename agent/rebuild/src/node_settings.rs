//! Labels and taints of a new master: those that all masters have in common. Pure.

use std::collections::BTreeSet;

use lifeboat_master::kubeadm::stored::{StoredNode, StoredTaint};

pub const CONTROL_PLANE: &str = "node-role.kubernetes.io/control-plane";
const EXCLUDED_FROM_BALANCERS: &str = "node.kubernetes.io/exclude-from-external-load-balancers";
/// Older versions of `kubeadm upgrade` find the container runtime by it.
const CRI_SOCKET: &str = "kubeadm.alpha.kubernetes.io/cri-socket";

/// As kubeadm marks a master where none is known.
pub fn common_settings(masters: &[StoredNode]) -> StoredNode {
    let mut common = masters.first().cloned().unwrap_or_else(|| {
        let mut node = StoredNode::default();
        node.metadata.labels.insert(EXCLUDED_FROM_BALANCERS.to_owned(), String::new());
        node.spec.taints.push(StoredTaint {
            key: CONTROL_PLANE.into(),
            value: String::new(),
            effect: "NoSchedule".into(),
        });
        node
    });
    let StoredNode { metadata, spec, status: _ } = &mut common;
    metadata.labels.retain(|key, value| {
        is_chosen(key) && masters.iter().all(|node| node.metadata.labels.get(key) == Some(&*value))
    });
    metadata.labels.entry(CONTROL_PLANE.to_owned()).or_default();
    metadata.annotations.retain(|key, _| key == CRI_SOCKET);
    spec.taints.retain(|taint| is_chosen(&taint.key) && masters.iter().all(|node| node.spec.taints.contains(taint)));
    common
}

/// Labels and taints that only some of the old nodes had, for the plan.
pub fn dropped_settings(old: &[StoredNode], common: &StoredNode) -> Vec<String> {
    let mut dropped = BTreeSet::new();
    for StoredNode { metadata, spec, status: _ } in old {
        let labels =
            metadata.labels.iter().filter(|(key, _)| is_chosen(key) && !common.metadata.labels.contains_key(*key));
        dropped.extend(labels.map(|(key, value)| format!("label {key}={value}")));
        let taints = spec.taints.iter().filter(|taint| is_chosen(&taint.key) && !common.spec.taints.contains(taint));
        dropped.extend(taints.map(|taint| format!("taint {}:{}", taint.key, taint.effect)));
    }
    dropped.into_iter().map(|setting| format!("{setting} is not set: only some of the old nodes had it")).collect()
}

/// Whether people or kubeadm set this key. Kubernetes' own keys describe a machine, or the state that it is in.
fn is_chosen(key: &str) -> bool {
    let domain = key.split_once('/').map_or("", |(domain, _)| domain);
    let is_reserved = domain == "kubernetes.io" || domain.ends_with(".kubernetes.io");
    !is_reserved
        || key == EXCLUDED_FROM_BALANCERS
        || domain == "node-role.kubernetes.io"
        || domain.ends_with("node-restriction.kubernetes.io")
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn node(labels: Value, taints: &[&str]) -> StoredNode {
        let taints: Vec<Value> = taints.iter().map(|key| json!({"key": key, "effect": "NoSchedule"})).collect();
        serde_json::from_value(json!({"metadata": {"labels": labels}, "spec": {"taints": taints}})).unwrap()
    }

    #[test]
    fn a_new_master_gets_what_people_gave_to_all_old_ones() {
        let masters = [
            node(json!({"ingress": "yes", "rack": "1"}), &[CONTROL_PLANE, "repair"]),
            node(json!({"ingress": "yes", "rack": "2"}), &[CONTROL_PLANE]),
        ];
        assert_eq!(common_settings(&masters), node(json!({"ingress": "yes", CONTROL_PLANE: ""}), &[CONTROL_PLANE]));
        let dropped = dropped_settings(&masters, &common_settings(&masters));
        let names: Vec<_> = dropped.iter().filter_map(|line| line.split(' ').nth(1)).collect();
        assert_eq!(names, ["rack=1", "rack=2", "repair:NoSchedule"]);
    }

    #[test]
    fn a_single_master_that_ran_workloads_runs_them_again() {
        let old = node(json!({"kubernetes.io/hostname": "old"}), &["node.kubernetes.io/unschedulable"]);
        assert_eq!(common_settings(&[old]), node(json!({CONTROL_PLANE: ""}), &[]));
        assert_eq!(common_settings(&[]).spec, node(json!({}), &[CONTROL_PLANE]).spec);
    }
}
