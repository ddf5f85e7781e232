//! What an object cannot do without, and what is the whole cluster's: its kind, its namespace, its classes, a role, a
//! volume that outlived its claim. No I/O.

use serde_json::Value;

use super::fields::text_at;
use super::identity::{ObjectIdentity, ObjectKind};

/// Objects of the whole cluster that an object needs. `definition_of` knows the definitions of custom resources.
pub fn needs_of(object: &Value, definition_of: impl Fn(&ObjectKind) -> Option<ObjectIdentity>) -> Vec<ObjectIdentity> {
    let identity = ObjectIdentity::of(object);
    let named =
        |group: &str, kind: &str, name: &str| (!name.is_empty()).then(|| ObjectIdentity::of_cluster(group, kind, name));
    let spec = |field: &str| text_at(object, &["spec", field]);
    let mut needs = vec![definition_of(&identity.kind), named("", "Namespace", &identity.namespace)];
    match (identity.kind.group.as_str(), identity.kind.kind.as_str()) {
        ("rbac.authorization.k8s.io", "RoleBinding" | "ClusterRoleBinding")
            if text_at(object, &["roleRef", "kind"]) == "ClusterRole" =>
        {
            needs.push(named("rbac.authorization.k8s.io", "ClusterRole", text_at(object, &["roleRef", "name"])));
        }
        ("", "PersistentVolumeClaim") => {
            needs.push(named("storage.k8s.io", "StorageClass", spec("storageClassName")));
            needs.push(named("", "PersistentVolume", spec("volumeName")));
        }
        ("networking.k8s.io", "Ingress") => {
            needs.push(named("networking.k8s.io", "IngressClass", spec("ingressClassName")));
        }
        _ => {}
    }
    for pod in pod_specs(object) {
        needs.push(named("scheduling.k8s.io", "PriorityClass", text_at(pod, &["priorityClassName"])));
        needs.push(named("node.k8s.io", "RuntimeClass", text_at(pod, &["runtimeClassName"])));
    }
    needs.into_iter().flatten().collect()
}

/// Specifications of pods in an object: its own, that of its template, that of its jobs.
fn pod_specs(object: &Value) -> impl Iterator<Item = &Value> {
    ["/spec", "/spec/template/spec", "/spec/jobTemplate/spec/template/spec"]
        .into_iter()
        .filter_map(|path| object.pointer(path))
        .filter(|spec| spec["containers"].is_array())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_object_names_what_it_needs() {
        let definition = |kind: &ObjectKind| {
            (kind.kind == "Toy")
                .then(|| ObjectIdentity::of_cluster("apiextensions.k8s.io", "CustomResourceDefinition", "toys"))
        };
        let needs =
            |object: Value| -> Vec<String> { needs_of(&object, definition).iter().map(ToString::to_string).collect() };
        let toy = json!({"apiVersion": "shop.example.org/v1", "kind": "Toy", "metadata": {"namespace": "shop"}});
        assert_eq!(needs(toy), ["CustomResourceDefinition toys", "Namespace shop"]);
        let pod = json!({"containers": [], "priorityClassName": "high"});
        let cron = json!({"apiVersion": "batch/v1", "kind": "CronJob",
            "spec": {"jobTemplate": {"spec": {"template": {"spec": pod}}}}});
        assert_eq!(needs(cron), ["PriorityClass high"]);
    }
}
