//! What a rebuild cannot carry over or correct by itself, as warnings for the plan. Pure.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::Path;

use lifeboat_master::host::arguments::ServerArguments;
use lifeboat_master::kubeadm::files::HostFiles;
use lifeboat_master::kubeadm::master::KubeadmMaster;
use lifeboat_master::kubeadm::mounts::{HostMount, MountContent, host_mounts};
use serde_json::Value;

use crate::addresses::{addresses_in, is_flag_of_tokens};
use crate::changes::flatten;
use crate::plan::Advice;
use crate::stored_cluster::{ADMIN_BINDING, ROTATION_BINDING, StoredCluster};

/// Flags of the kubelet that kubeadm and its packages set for each machine.
const KUBEADM_FLAGS: [&str; 7] = [
    "bootstrap-kubeconfig",
    "config",
    "container-runtime-endpoint",
    "hostname-override",
    "kubeconfig",
    "node-ip",
    "pod-infra-container-image",
];

/// `exists` is true for what the machine has or gets.
pub fn missing_mounts(pods: &KubeadmMaster, exists: impl Fn(&Path) -> bool) -> Vec<String> {
    let mounts = pods
        .manifests
        .iter()
        .flat_map(|(file, text)| host_mounts(pods, text).into_iter().map(move |mount| (file, mount)));
    let warnings =
        mounts.filter(|(_, mount)| !exists(&mount.path)).filter_map(|(file, HostMount { path, content })| {
            let path = path.display();
            match content {
                MountContent::RequiredFile | MountContent::Settings => Some(format!(
                    "{file} mounts {path}, which is neither in the backup nor on this machine. The pod may not start \
                     until you copy that path to this machine"
                )),
                MountContent::Data => {
                    Some(format!("{file} stores data in {path}, which is not backed up and will be empty"))
                }
                MountContent::NamedByFlags => None,
            }
        });
    warnings.collect()
}

/// Such as the backends in haproxy.cfg. Which new node replaces which old one is not known, so they are not rewritten.
pub fn files_with_lost_addresses(pods: &KubeadmMaster, files: &HostFiles, lost: &[IpAddr]) -> Vec<String> {
    let files = files.iter().map(|(path, file)| (path.display().to_string(), String::from_utf8_lossy(&file.content)));
    let texts = pods.manifests.iter().map(|(name, text)| (name.clone(), text.into())).chain(files);
    let warnings = texts.filter_map(|(name, text)| {
        let found = lost_in(&text, lost)?;
        Some(format!(
            "{name} still contains addresses of the old nodes ({found}). Update the file, unless new nodes will have \
             these addresses"
        ))
    });
    warnings.collect()
}

/// The ClusterConfiguration is the same for all nodes, so no new node's address would be right in it either.
pub fn config_with_lost_addresses(cluster_config: &Value, lost: &[IpAddr]) -> Option<Advice> {
    let fields = flatten(cluster_config).into_iter().filter(|(field, _)| {
        let name = field.rsplit('.').next().unwrap_or_default();
        (field.contains(".extraArgs.") || field.contains(".extraEnvs.")) && !is_flag_of_tokens(name)
    });
    let found = fields.filter_map(|(field, values)| Some(format!("{field} ({})", lost_in(&values.join(" "), lost)?)));
    let found: Vec<String> = found.collect();
    (!found.is_empty()).then(|| Advice {
        text: format!(
            "kubeadm-config contains addresses of the old nodes in {}. The next `kubeadm upgrade` or `kubeadm join` \
             would write them into the static pods. After the rebuild, correct or remove these settings:",
            found.join(", ")
        ),
        command: "kubectl -n kube-system edit configmap kubeadm-config".to_owned(),
    })
}

fn lost_in(text: &str, lost: &[IpAddr]) -> Option<String> {
    let found = addresses_in(text).into_iter().filter(|address| lost.contains(address));
    Some(found.map(|address| address.to_string()).collect::<Vec<_>>().join(", ")).filter(|found| !found.is_empty())
}

/// Flags of the old kubelet are not copied, because many describe the old machine.
pub fn dropped_kubelet_flags(old: &ServerArguments, is_set_here: impl Fn(&str) -> bool) -> Option<String> {
    let dropped = old.pairs().filter(|(flag, _)| !KUBEADM_FLAGS.contains(flag) && !is_set_here(flag));
    let dropped: BTreeSet<String> = dropped.map(|(flag, value)| format!("--{flag}={value}")).collect();
    (!dropped.is_empty()).then(|| {
        format!(
            "these flags of the old kubelet are not restored: {}. If you need them, set them in /etc/default/kubelet, \
             or in an InitConfiguration that you pass with --kubeadm-config",
            Vec::from_iter(dropped).join(" ")
        )
    })
}

/// These bindings of kubeadm are not re-created: deleting them is a way to revoke access.
pub fn missing_bindings(cluster: &StoredCluster, has_super_admin: bool, rotates_certificates: bool) -> Vec<String> {
    let admin = (has_super_admin && !cluster.has(ADMIN_BINDING)).then_some(
        "the cluster has no ClusterRoleBinding kubeadm:cluster-admins, so the new admin.conf has no permissions. Use \
         /etc/kubernetes/super-admin.conf instead",
    );
    let rotation = (rotates_certificates && !cluster.has(ROTATION_BINDING)).then_some(
        "the cluster has no ClusterRoleBinding kubeadm:node-autoapprove-certificate-rotation. If the rebuild waits \
         for the kubelet's certificate, approve its request with `kubectl certificate approve`",
    );
    admin.into_iter().chain(rotation).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use lifeboat_master::kubeadm::files::HostFile;
    use serde_json::json;

    use super::*;
    use crate::addresses::tests::{NODE, VIP, node_advertising};

    #[test]
    fn old_addresses_in_extra_args_are_named_in_both_formats_and_the_token_issuer_is_not() {
        let url = format!("https://{NODE}:2381");
        for arguments in [json!({"listen-metrics-urls": url}), json!([{"name": "listen-metrics-urls", "value": url}])] {
            let api_server = json!({"certSANs": [NODE], "extraArgs": {"service-account-issuer": url}});
            let config = json!({"etcd": {"local": {"extraArgs": arguments}}, "apiServer": api_server});
            let text = config_with_lost_addresses(&config, &[NODE]).unwrap().text;
            assert!(text.contains("in etcd.local.extraArgs.listen-metrics-urls (10.0.0.11). "), "{text}");
            assert!(config_with_lost_addresses(&config, &[VIP]).is_none());
        }
    }

    #[test]
    fn a_load_balancers_list_of_old_nodes_is_named() {
        let other: IpAddr = [10, 0, 0, 12].into();
        let files = HostFiles::from([("/etc/haproxy.cfg".into(), HostFile::private(format!("server b {other}:6443")))]);
        let warnings = files_with_lost_addresses(&node_advertising(NODE, "a", ""), &files, &[other]);
        assert!(matches!(&warnings[..], [one] if one.starts_with("/etc/haproxy.cfg")), "{warnings:?}");
    }

    #[test]
    fn a_mount_that_the_machine_will_lack_is_named() {
        let mut manifests = node_advertising(NODE, "a", "").manifests;
        manifests.get_mut("other.yaml").unwrap().push_str("  volumes: [{name: a, hostPath: {path: /opt/a.cfg}}]\n");
        let pods = KubeadmMaster::of_manifests(manifests).unwrap();
        let warnings = missing_mounts(&pods, |_| false);
        assert!(matches!(&warnings[..], [one] if one.starts_with("other.yaml mounts /opt/a.cfg")), "{warnings:?}");
        assert!(missing_mounts(&pods, |_| true).is_empty());
    }

    #[test]
    fn only_kubelet_flags_that_nobody_sets_again_are_named() {
        let old = ServerArguments::of_line(["--config=/a", "--cloud-provider=external", "--v=2"].map(str::to_owned));
        assert!(dropped_kubelet_flags(&old, |flag| flag == "v").unwrap().contains(": --cloud-provider=external. "));
        assert_eq!(dropped_kubelet_flags(&old, |_| true), None);
    }

    #[test]
    fn deleted_bindings_are_named_only_if_they_matter() {
        let (none, both) = ([], [(ADMIN_BINDING, json!({})), (ROTATION_BINDING, json!({}))]);
        assert_eq!(missing_bindings(&StoredCluster::of_objects(none.clone()), true, true).len(), 2);
        assert!(missing_bindings(&StoredCluster::of_objects(none), false, false).is_empty());
        assert!(missing_bindings(&StoredCluster::of_objects(both), true, true).is_empty());
    }
}
