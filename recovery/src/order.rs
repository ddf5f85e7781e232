//! In which order objects come back: each after what it needs. No I/O.

use super::identity::ObjectKind;

/// Kinds from first to last; all others, such as custom resources, stand where `OTHERS` is.
const ORDER: [&[(&str, &str)]; 12] = [
    &[("apiextensions.k8s.io", "CustomResourceDefinition")],
    &[("", "Namespace")],
    &[
        ("storage.k8s.io", "StorageClass"),
        ("scheduling.k8s.io", "PriorityClass"),
        ("node.k8s.io", "RuntimeClass"),
        ("networking.k8s.io", "IngressClass"),
    ],
    &[("", "PersistentVolume")],
    &[("", "LimitRange"), ("", "ServiceAccount")],
    &[("", "Secret"), ("", "ConfigMap")],
    &[("rbac.authorization.k8s.io", "ClusterRole"), ("rbac.authorization.k8s.io", "Role")],
    &[("rbac.authorization.k8s.io", "ClusterRoleBinding"), ("rbac.authorization.k8s.io", "RoleBinding")],
    // Before any pod: what may reach it, what it mounts, what finds it.
    &[("networking.k8s.io", "NetworkPolicy"), ("", "PersistentVolumeClaim"), ("", "Service")],
    OTHERS,
    &[
        ("", "Pod"),
        ("", "ReplicationController"),
        ("apps", "DaemonSet"),
        ("apps", "Deployment"),
        ("apps", "ReplicaSet"),
        ("apps", "StatefulSet"),
        ("batch", "Job"),
        ("batch", "CronJob"),
    ],
    // A new quota refuses pods until it is counted, and a webhook refuses everything until what it calls runs.
    &[
        ("", "ResourceQuota"),
        ("admissionregistration.k8s.io", "MutatingWebhookConfiguration"),
        ("admissionregistration.k8s.io", "ValidatingWebhookConfiguration"),
        ("admissionregistration.k8s.io", "ValidatingAdmissionPolicy"),
        ("admissionregistration.k8s.io", "ValidatingAdmissionPolicyBinding"),
    ],
];
const OTHERS: &[(&str, &str)] = &[];

/// The place of a kind in the order.
pub fn rank_of(kind: &ObjectKind) -> usize {
    let named = ORDER.iter().position(|kinds| kinds.iter().any(|(group, name)| kind.is(group, name)));
    named.or_else(|| ORDER.iter().position(|kinds| kinds.is_empty())).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn definitions_come_first_and_what_refuses_others_last() {
        let kinds = [
            ("apiextensions.k8s.io", "CustomResourceDefinition"),
            ("", "Namespace"),
            ("", "ServiceAccount"),
            ("", "Secret"),
            ("", "PersistentVolumeClaim"),
            ("shop.example.org", "Toy"),
            ("apps", "Deployment"),
            ("", "ResourceQuota"),
        ];
        let ranks = kinds.map(|(group, kind)| rank_of(&ObjectKind::new(group, kind)));
        assert!(ranks.is_sorted_by(|before, after| before < after), "{ranks:?}");
    }
}
