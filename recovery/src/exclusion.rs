//! What is not taken back, and why: what a controller makes by itself, what would run or begin anew, what is worth
//! nothing later. No I/O.

use serde_json::Value;

use super::fields::{has_condition, list_at, text_at};
use super::identity::{ObjectIdentity, ObjectKind};

/// Kinds that describe the cluster itself, or a moment of it.
const OF_THE_MOMENT: [(&str, &str); 15] = [
    ("", "Event"),
    ("events.k8s.io", "Event"),
    ("coordination.k8s.io", "Lease"),
    ("coordination.k8s.io", "LeaseCandidate"),
    ("", "Node"),
    ("", "ComponentStatus"),
    ("storage.k8s.io", "CSINode"),
    ("storage.k8s.io", "CSIStorageCapacity"),
    ("storage.k8s.io", "VolumeAttachment"),
    ("certificates.k8s.io", "CertificateSigningRequest"),
    ("networking.k8s.io", "IPAddress"),
    ("internal.apiserver.k8s.io", "StorageVersion"),
    ("apiregistration.k8s.io", "APIService"),
    ("metrics.k8s.io", "PodMetrics"),
    ("metrics.k8s.io", "NodeMetrics"),
];
/// Those of Lifeboat that agents write, or that would begin a restore.
const OF_LIFEBOAT: [&str; 4] = ["EtcdBackup", "EtcdMember", "EtcdRecovery", "EtcdRestore"];
/// Kinds that hold something of their own also where a controller made them, such as a password.
const WITH_DATA: [&str; 5] = ["Secret", "ConfigMap", "PersistentVolumeClaim", "ServiceAccount", "Namespace"];

/// Why an object is not taken back.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "camelCase")]
pub enum ExclusionReason {
    /// It tells of a moment that is over.
    OfTheMoment,
    /// Agents find the archives themselves, and a restore would begin anew.
    OfLifeboat,
    /// It was being deleted when the backup was made.
    Deleted,
    /// A Job or pod that had ended.
    Ended,
    /// The token in it is good no more.
    Token,
    /// The kubelet makes it of a file.
    StaticPod,
    /// Kubernetes has it in every namespace.
    Always,
    /// A Job or pod of its name exists, and Kubernetes does not let the difference be changed.
    Immutable,
    /// Another object's controller makes it.
    MadeBy(String),
}

impl std::fmt::Display for ExclusionReason {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::OfTheMoment => "it describes the running cluster, and is out of date",
            Self::OfLifeboat => "Lifeboat discovers its backups automatically, and old restores must not run again",
            Self::Deleted => "it was already being deleted when the backup was taken",
            Self::Ended => "it had already finished, and would run again",
            Self::Token => "its token is no longer valid; create a new one",
            Self::StaticPod => "it is a static pod, which its kubelet creates",
            Self::Always => "Kubernetes creates it in every namespace",
            Self::Immutable => "it exists, and differs in fields that cannot be replaced; delete it first",
            Self::MadeBy(owner) => return write!(f, "{owner} creates it"),
        })
    }
}

/// Why an object is not taken back, if it is not. One that a person named is, though a controller makes such objects.
pub fn exclusion_of(object: &Value, is_named: bool) -> Option<ExclusionReason> {
    let identity = ObjectIdentity::of(object);
    let ObjectKind { group, kind } = &identity.kind;
    let is_kind = |group: &str, kind: &str| identity.kind.is(group, kind);
    if is_of_the_moment(&identity.kind) {
        return Some(ExclusionReason::OfTheMoment);
    }
    if group == lifeboat_crds::GROUP && OF_LIFEBOAT.contains(&kind.as_str()) {
        return Some(ExclusionReason::OfLifeboat);
    }
    if !object["metadata"]["deletionTimestamp"].is_null() {
        return Some(ExclusionReason::Deleted);
    }
    let phase = text_at(object, &["status", "phase"]);
    let has_ended = is_kind("", "Pod") && ["Succeeded", "Failed"].contains(&phase)
        || is_kind("batch", "Job") && (has_condition(object, "Complete") || has_condition(object, "Failed"));
    if has_ended {
        return Some(ExclusionReason::Ended);
    }
    if is_kind("", "Secret") && text_at(object, &["type"]) == "kubernetes.io/service-account-token" {
        return Some(ExclusionReason::Token);
    }
    let annotation = |name: &str| !text_at(object, &["metadata", "annotations", name]).is_empty();
    if is_kind("", "Pod") && annotation("kubernetes.io/config.mirror") {
        return Some(ExclusionReason::StaticPod);
    }
    if is_kind("", "ConfigMap") && identity.name == "kube-root-ca.crt" {
        return Some(ExclusionReason::Always);
    }
    if is_of_api_server(&identity) {
        return Some(ExclusionReason::MadeBy("the API server".to_owned()));
    }
    maker_of(object, &identity.kind).filter(|_| !is_named).map(ExclusionReason::MadeBy)
}

/// The API server of an opened backup adds its own CA to this ConfigMap. Taken back, that would be trusted by the
/// cluster's aggregated APIs.
pub fn is_of_api_server(ObjectIdentity { kind, namespace, name }: &ObjectIdentity) -> bool {
    kind.is("", "ConfigMap") && namespace == "kube-system" && name == "extension-apiserver-authentication"
}

/// Whether objects of a kind are of no interest later, so that nobody need read them.
pub fn is_of_the_moment(kind: &ObjectKind) -> bool {
    OF_THE_MOMENT.iter().any(|(group, name)| kind.is(group, name))
}

/// Whose controller makes an object anew. A custom resource, or what holds data, may be more than its maker knows.
pub fn maker_of(object: &Value, kind: &ObjectKind) -> Option<String> {
    if !kind.is_built_in() {
        return None;
    }
    if kind.is("", "Endpoints") && is_of_pods(object) {
        return Some(format!("Service {}", text_at(object, &["metadata", "name"])));
    }
    let owner = list_at(object, &["metadata", "ownerReferences"]).iter().find(|owner| owner["controller"] == true)?;
    // An ephemeral volume is its pod's alone: the next pod of that name refuses a claim that it did not make.
    let is_ephemeral = kind.is("", "PersistentVolumeClaim") && owner["kind"] == "Pod";
    if WITH_DATA.contains(&kind.kind.as_str()) && !is_ephemeral {
        return None;
    }
    Some(format!("{} {}", text_at(owner, &["kind"]), text_at(owner, &["name"])))
}

/// Whether a Service's controller keeps these Endpoints; those that people write name addresses alone.
fn is_of_pods(endpoints: &Value) -> bool {
    let subsets = list_at(endpoints, &["subsets"]);
    let addresses = subsets
        .iter()
        .flat_map(|subset| list_at(subset, &["addresses"]).iter().chain(list_at(subset, &["notReadyAddresses"])));
    let is_changed_by_it =
        !text_at(endpoints, &["metadata", "annotations", "endpoints.kubernetes.io/last-change-trigger-time"])
            .is_empty();
    subsets.is_empty() || is_changed_by_it || addresses.into_iter().any(|address| address["targetRef"]["kind"] == "Pod")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_copys_own_ca_stays_away_even_if_it_is_named() {
        let metadata = serde_json::json!({"namespace": "kube-system", "name": "extension-apiserver-authentication"});
        let object = serde_json::json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata});
        assert_eq!(exclusion_of(&object, true).unwrap().to_string(), "the API server creates it");
    }

    #[test]
    fn what_would_run_again_or_comes_by_itself_is_left_out() {
        let controlled = json!([{"kind": "Deployment", "name": "web", "controller": true}]);
        let done = json!([{"type": "Complete", "status": "True"}]);
        let cases = [
            (
                json!({"apiVersion": "batch/v1", "kind": "Job", "status": {"conditions": done}}),
                Some(ExclusionReason::Ended),
            ),
            (json!({"apiVersion": "batch/v1", "kind": "Job"}), None),
            (json!({"apiVersion": "v1", "kind": "Pod", "status": {"phase": "Failed"}}), Some(ExclusionReason::Ended)),
            (
                json!({"apiVersion": "apps/v1", "kind": "ReplicaSet", "metadata": {"ownerReferences": controlled}}),
                Some(ExclusionReason::MadeBy("Deployment web".into())),
            ),
            (json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"ownerReferences": controlled}}), None),
            (json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"ownerReferences": controlled}}), None),
            (
                json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim",
                    "metadata": {"ownerReferences": controlled}}),
                None,
            ),
            (
                json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim",
                    "metadata": {"ownerReferences": [{"kind": "Pod", "name": "web-0", "controller": true}]}}),
                Some(ExclusionReason::MadeBy("Pod web-0".into())),
            ),
            (
                json!({"apiVersion": "v1", "kind": "Endpoints", "metadata": {"name": "web"},
                    "subsets": [{"addresses": [{"ip": "10.0.0.1", "targetRef": {"kind": "Pod"}}]}]}),
                Some(ExclusionReason::MadeBy("Service web".into())),
            ),
            (json!({"apiVersion": "v1", "kind": "Endpoints", "subsets": [{"addresses": [{"ip": "10.9.0.1"}]}]}), None),
            (
                json!({"apiVersion": "shop.example.org/v1", "kind": "Toy",
                    "metadata": {"ownerReferences": controlled}}),
                None,
            ),
            (
                json!({"apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/service-account-token"}),
                Some(ExclusionReason::Token),
            ),
            (
                json!({"apiVersion": "v1", "kind": "ConfigMap",
                    "metadata": {"deletionTimestamp": "2026-11-24T02:03:04Z"}}),
                Some(ExclusionReason::Deleted),
            ),
            (
                json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "kube-root-ca.crt"}}),
                Some(ExclusionReason::Always),
            ),
            (
                json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdRestore"}),
                Some(ExclusionReason::OfLifeboat),
            ),
            (json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdBackupSchedule"}), None),
        ];
        for (object, expected) in cases {
            assert_eq!(exclusion_of(&object, false), expected, "{object}");
        }
        let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"ownerReferences": controlled}});
        assert_eq!(exclusion_of(&pod, true), None);
    }
}
