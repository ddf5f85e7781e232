//! What has changed outside etcd since a backup: the version of Kubernetes, the certificate authorities, and the
//! permissions that the current components need. Pure, except for [`ControlPlane::read`].

use lifeboat_crds::finding::FindingKind;
use lifeboat_crds::restore::Finding;
use lifeboat_master::data_volume::stored_kinds::{StoredBinding, StoredPod, StoredRoleRef, StoredSubject};
use lifeboat_master::data_volume::stored_object::decode_object;
use lifeboat_master::host::api_server::LocalApiServer;
use lifeboat_master::host::certificate::CertificateSubject;
use lifeboat_master::host::shell_words::shell_word;
use lifeboat_master::kubeadm::keys::certified_keys;
use lifeboat_master::kubeadm::kubelet_binding::{
    BINDING as KUBELET_CLIENT_BINDING, ROLE, depends_on_binding, read_kubelet_client,
};
use lifeboat_master::kubeadm::stored::KUBEADM_CONFIG;

use super::objects::{API_SERVER_PODS, AUTHENTICATION, BINDINGS, StoredObjects};

/// The API server's flags for certificate authorities, which are also their names in [`AUTHENTICATION`], and what
/// still refers to the old one after a restore.
const AUTHORITIES: [(&str, &str); 2] = [
    (
        "client-ca-file",
        "Afterwards, update the ConfigMap kube-public/cluster-info and every Secret or caBundle that contains the old \
         CA, and restart the pods that call the API",
    ),
    ("requestheader-client-ca-file", "Afterwards, restart aggregated API servers such as metrics-server"),
];
const ADMINS_BINDING: &str = "kubeadm:cluster-admins";

/// What this node's API server will start with.
#[derive(Default)]
pub struct ControlPlane {
    version: Option<KubernetesVersion>,
    /// The public keys in each file of [`AUTHORITIES`].
    authorities: [Vec<Vec<u8>>; 2],
    /// Who the API server is for kubelets, if RBAC decides what it may do.
    kubelet_client: Option<CertificateSubject>,
}

impl ControlPlane {
    /// Leaves out what cannot be read. Blocking.
    pub fn read(api_server: &LocalApiServer) -> Self {
        let file = |flag| api_server.read_file(flag).ok().flatten();
        Self {
            version: api_server.manifest.container.image.as_deref().and_then(KubernetesVersion::of_image),
            authorities: AUTHORITIES.map(|(flag, _)| file(flag).map(|pem| certified_keys(&pem)).unwrap_or_default()),
            kubelet_client: read_kubelet_client(api_server),
        }
    }
}

pub fn control_plane_findings(
    restored: &StoredObjects,
    current: Option<&StoredObjects>,
    control_plane: &ControlPlane,
) -> Vec<Finding> {
    let mut findings = Vec::from_iter(compare_versions(restored, current, control_plane));
    for ((flag, advice), keys) in AUTHORITIES.iter().zip(&control_plane.authorities) {
        // The ConfigMap also keeps earlier authorities until they expire, so only a key that it lacks is a change.
        let known = restored.config_map_entry(AUTHENTICATION, flag).map(|pem| certified_keys(pem.as_bytes()));
        if known.is_some_and(|known| !keys.iter().all(|key| known.contains(key))) {
            let message = format!(
                "the API server's --{flag} contains a certificate authority that is newer than the backup. The restore \
                 does not change certificates on the nodes. {advice}"
            );
            findings.push(Finding::new(FindingKind::CertificatesDiffer, message));
        }
    }
    findings.extend(missing_bindings(restored, current, control_plane.kubelet_client.as_ref()));
    findings
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct KubernetesVersion {
    minor: u32,
    patch: u32,
}

impl KubernetesVersion {
    /// Such as `v1.34.3` or `v1.34.3+vendor.1`.
    fn parse(text: &str) -> Option<Self> {
        let mut parts = text.trim_start_matches('v').strip_prefix("1.")?.split(['.', '-', '+', '_']);
        Some(Self { minor: parts.next()?.parse().ok()?, patch: parts.next()?.parse().ok()? })
    }

    fn of_image(image: &str) -> Option<Self> {
        Self::parse(image.split('@').next()?.rsplit_once(':')?.1)
    }

    /// By kubeadm's configuration, or else by the mirror pods of the API servers.
    fn of_cluster(objects: &StoredObjects) -> Option<Self> {
        let configured = objects.config_map_entry(KUBEADM_CONFIG, "ClusterConfiguration").and_then(|text| {
            let (_, rest) = text.split_once("kubernetesVersion")?;
            Self::parse(rest.split([':', ' ', '"', '\'', ',', '}', '\r', '\n']).find(|word| !word.is_empty())?)
        });
        let pods = objects.below(API_SERVER_PODS).filter_map(|(_, value)| decode_object::<StoredPod>(value));
        configured.or_else(|| pods.filter_map(|pod| Self::of_image(&pod.spec.containers.first()?.image)).max())
    }
}

impl std::fmt::Display for KubernetesVersion {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "v1.{}.{}", self.minor, self.patch)
    }
}

fn compare_versions(
    restored: &StoredObjects,
    current: Option<&StoredObjects>,
    control_plane: &ControlPlane,
) -> Option<Finding> {
    let then = KubernetesVersion::of_cluster(restored)?;
    // In the middle of an upgrade only one of the two has changed.
    let candidates = [control_plane.version, current.and_then(KubernetesVersion::of_cluster)];
    let now = candidates.into_iter().flatten().find(|now| *now != then)?;
    let advice = if then.minor > now.minor {
        format!(
            "An older API server may fail to start on newer data, or may drop fields. Upgrade the control plane to \
             {then} first"
        )
    } else if then.minor + 1 < now.minor {
        format!(
            "Kubernetes does not support skipping a minor version. Use a newer backup, or first downgrade the control \
             plane to {then}"
        )
    } else {
        format!(
            "The nodes keep their version, but kubeadm-config, kube-proxy and CoreDNS are reverted. After the restore, \
             run `kubeadm upgrade apply {now}` on one control-plane node (or your installer's upgrade procedure), and \
             take a new backup"
        )
    };
    let message = format!("the backup is from Kubernetes {then}, but the cluster now runs {now}. {advice}");
    Some(Finding::new(FindingKind::KubernetesVersionDiffers, message))
}

/// What kubeadm has created since the backup, and what the API server's certificate needs whoever issued it.
fn missing_bindings(
    restored: &StoredObjects,
    current: Option<&StoredObjects>,
    kubelet_client: Option<&CertificateSubject>,
) -> Vec<Finding> {
    if restored.has_undecrypted(BINDINGS) {
        return Vec::new();
    }
    let bindings = |objects: &StoredObjects| -> Vec<(String, StoredBinding)> {
        objects.below(BINDINGS).filter_map(|(name, value)| Some((name.to_owned(), decode_object(value)?))).collect()
    };
    let then = bindings(restored);
    let mut missing = current.map(bindings).unwrap_or_default();
    missing.retain(|(name, _)| name.starts_with("kubeadm:") && then.iter().all(|(known, _)| known != name));
    let mut is_bound = false;
    if let Some(CertificateSubject { user, groups }) = kubelet_client {
        let is_client = |subject: &StoredSubject| match subject.kind.as_str() {
            "User" => subject.name == *user,
            "Group" => groups.contains(&subject.name),
            _ => false,
        };
        // Members of system:masters need no binding.
        is_bound = groups.iter().any(|group| group == "system:masters")
            || then.iter().any(|(_, binding)| binding.subjects.iter().any(is_client));
        if !is_bound && missing.iter().all(|(name, _)| name != KUBELET_CLIENT_BINDING) {
            let subjects = vec![StoredSubject { kind: "User".into(), name: user.clone(), namespace: String::new() }];
            let role_ref = StoredRoleRef { name: ROLE.into() };
            missing.push((KUBELET_CLIENT_BINDING.to_owned(), StoredBinding { subjects, role_ref }));
        }
    }
    let is_created = !is_bound && kubelet_client.is_some_and(depends_on_binding);
    missing.iter().map(|(name, binding)| binding_finding(name, binding, is_bound, is_created)).collect()
}

/// `is_bound`: this node's API server reaches kubelets anyway. `is_created`: Lifeboat will create the binding for that.
fn binding_finding(name: &str, binding: &StoredBinding, is_bound: bool, is_created: bool) -> Finding {
    let when = if name == KUBELET_CLIENT_BINDING && is_created {
        "The agents or `lifeboat restore approve` create it after the restore. If it is still missing"
    } else {
        "After the restore"
    };
    let (effect, kubeconfig) = match name {
        // `kubeadm upgrade` creates the binding, but renews the certificate with its old group.
        KUBELET_CLIENT_BINDING if is_bound => {
            ("Nodes that join with a newer kubeadm need it for kubectl logs and exec", "")
        }
        KUBELET_CLIENT_BINDING => ("Without it, kubectl logs, exec and port-forward are forbidden", ""),
        ADMINS_BINDING => {
            ("Without it, admin.conf has no permissions", " --kubeconfig /etc/kubernetes/super-admin.conf")
        }
        _ => ("kubeadm created it after the backup was taken", ""),
    };
    let subjects = binding.subjects.iter().map(|StoredSubject { kind, name, namespace }| match kind.as_str() {
        "ServiceAccount" => format!(" --serviceaccount={}", shell_word(format!("{namespace}:{name}"))),
        "Group" => format!(" --group={}", shell_word(name)),
        _ => format!(" --user={}", shell_word(name)),
    });
    let message = format!(
        "the backup does not contain the ClusterRoleBinding {name}. {effect}. {when}, run `kubectl{kubeconfig} create \
         clusterrolebinding {} --clusterrole={}{}`",
        shell_word(name),
        shell_word(&binding.role_ref.name),
        subjects.collect::<String>(),
    );
    Finding::new(FindingKind::MissingPermissions, message)
}

#[cfg(test)]
mod tests {
    use lifeboat_master::data_volume::at_rest::AtRestKeys;
    use serde_json::{Value, json};

    use super::*;

    fn objects(values: &[(&str, Value)]) -> StoredObjects {
        let mut objects = StoredObjects::default();
        for (key, value) in values {
            objects.insert(&AtRestKeys::default(), ("/registry", key), value.to_string().as_bytes());
        }
        objects
    }

    #[test]
    fn the_advice_depends_on_the_direction_and_the_distance_of_the_versions() {
        let control_plane = ControlPlane {
            version: KubernetesVersion::of_image("example.org:5000/kube-apiserver:v1.34.3_vendor.1@sha256:ab"),
            ..ControlPlane::default()
        };
        for (then, advice) in [
            ("v1.34.3", None),
            ("stable-1", None),
            ("v1.34.1", Some("kubeadm upgrade apply v1.34.3")),
            ("\"v1.33.9\"", Some("kubeadm upgrade apply v1.34.3")),
            ("v1.32.0", Some("downgrade the control plane to v1.32.0")),
            ("v1.35.0", Some("to v1.35.0 first")),
        ] {
            let config = json!({"data": {"ClusterConfiguration": format!("kind: x\nkubernetesVersion: {then}\n")}});
            let pod =
                json!({"spec": {"containers": [{"image": format!("kube-apiserver:{}", then.trim_matches('"'))}]}});
            for stored in [(KUBEADM_CONFIG, config), ("/pods/kube-system/kube-apiserver-m0", pod)] {
                let found = compare_versions(&objects(&[stored]), None, &control_plane);
                assert_eq!(
                    found.map(|found| advice.is_some_and(|advice| found.message.contains(advice))),
                    advice.map(|_| true),
                    "{then}"
                );
            }
        }
    }

    #[test]
    fn a_kubelet_client_needs_a_binding_for_its_user_or_one_of_its_groups() {
        let restored =
            objects(&[("/clusterrolebindings/a", json!({"subjects": [{"kind": "Group", "name": "bound"}]}))]);
        for (groups, missing) in [(&[][..], 1), (&["other"], 1), (&["bound"], 0), (&["system:masters"], 0)] {
            let client =
                CertificateSubject { user: "api".into(), groups: groups.iter().map(|&group| group.into()).collect() };
            assert_eq!(missing_bindings(&restored, None, Some(&client)).len(), missing, "{groups:?}");
        }
    }
}
