//! The part of a plan that is the same for the first node and for further ones: kubeadm's configuration, static pods
//! and files for this machine, with every difference from the backup. Reads the machine; writes only scratch files.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use lifeboat_cli::input::{MAX_INPUT_BYTES, read_input};
use lifeboat_master::host::encoding::decode_text;
use lifeboat_master::host::files::HostRoot;
use lifeboat_master::host::kubelet;
use lifeboat_master::kubeadm::kubelet_binding;
use lifeboat_master::kubeadm::master::KubeadmMaster;
use lifeboat_master::kubeadm::stored::{KUBEADM_CONFIG, KUBELET_CONFIG, ROOT_CA, StoredNode};

use crate::addresses::{
    AddressEvidence, OldAddresses, classify_addresses, etcd_addresses, kube_vip_interfaces, managed_addresses,
};
use crate::arguments::endpoint_with_port;
use crate::changes::{PlannedChange, field_changes, manifest_changes};
use crate::endpoint::published_endpoint;
use crate::error::RebuildError;
use crate::kubeadm_config::KubeadmConfig;
use crate::master_files::ChosenFiles;
use crate::node_settings::{common_settings, dropped_settings};
use crate::old_masters::address_in;
use crate::plan::{MachineIdentity, MasterRole, PlanDetails, RebuildPlan};
use crate::source::SourceArchive;
use crate::static_pods::move_manifests;
use crate::stored_cluster::{KUBELET_CLIENT_BINDING, StoredCluster};
use crate::survey::RebuildSurvey;
use crate::{kubeadm, machine, review};

pub struct PreparedNode {
    pub machine: MachineIdentity,
    pub kubeadm: KubeadmConfig,
    pub pods: KubeadmMaster,
    pub node: StoredNode,
    /// Addresses of the old nodes that no new node is known to have.
    pub lost: Vec<IpAddr>,
    /// The configuration before it was adapted to this machine.
    original: KubeadmConfig,
    details: PlanDetails,
    warnings: Vec<String>,
}

impl RebuildSurvey<'_> {
    /// `masters` are the names of etcd's members, and `old_peers` the addresses of those in the backup.
    pub async fn prepare(
        &self,
        machine: MachineIdentity,
        cluster: &StoredCluster,
        masters: &[&str],
        old_peers: &[IpAddr],
    ) -> Result<PreparedNode, RebuildError> {
        let Self { arguments, directory, saved, .. } = self;
        let (mut kubeadm, version_warning) = self.read_config(cluster)?;
        let original = kubeadm.clone();
        let masters: Vec<StoredNode> = masters.iter().filter_map(|name| cluster.node(name)).collect();
        // The first master removes these Nodes, and may well be one of their machines.
        let (running, old) = masters.split_at(if arguments.join.is_some() { masters.len() } else { 0 });
        let taken_ids: Vec<&str> = running.iter().map(|node| node.spec.provider_id.as_str()).collect();
        kubeadm.check_machine(&machine.name, machine::is_own, &taken_ids).map_err(RebuildError::Refused)?;
        let node = common_settings(&masters);
        kubeadm.set_machine(
            &machine,
            saved.pods.as_ref().and_then(|old| old.discovery.api_server_port),
            &node.spec.taints,
        );
        kubeadm.set_node_address(&machine);
        kubeadm.certify(saved.api_names.lines());
        let model = match &saved.pods {
            Some(old) => old.clone(),
            None => KubeadmMaster::of_manifests(kubeadm::generate_manifests(&kubeadm, directory).await?)
                .map_err(RebuildError::Refused)?,
        };

        let evidence =
            self.address_evidence(cluster, &kubeadm, old_peers.iter().copied().chain(node_addresses(old)).collect());
        let mut addresses = classify_addresses(&model, saved.carried(), &evidence);
        let managed = managed_addresses(&model, saved.carried());
        let (in_use, own) = (node_addresses(running).collect::<Vec<_>>(), machine.address);
        let mut lost = [&evidence.lost[..], &addresses.replaced].concat();
        lost.retain(|address| {
            let stays = addresses.kept.contains(address) || managed.contains(address) || in_use.contains(address);
            !stays && !machine::is_own(address)
        });
        let details = PlanDetails {
            virtual_addresses: addresses.kept.clone(),
            replaced_addresses: addresses.replaced.clone(),
            join_flags: self.join_flags(&model, &addresses),
            ..PlanDetails::default()
        };
        if saved.pods.is_none() {
            // kubeadm has copied them from extraArgs, and no component could listen on them.
            addresses.replaced.extend(lost.iter().filter(|address| address.is_ipv4() == own.is_ipv4()));
        }
        kubeadm.replace_kubelet_addresses(&addresses.replaced, own);
        let moved = saved.with_encryption(model.clone()).and_then(|model| move_manifests(&model, &machine, &addresses));
        let pods = moved.and_then(KubeadmMaster::of_manifests).map_err(RebuildError::Refused)?;
        machine::refuse_old_data(&machine::etcd_directories(&pods)?)?;

        let mut changes = manifest_changes(&model.manifests, &pods.manifests);
        changes.extend(PlannedChange::new(format!("Node {}", machine.name), dropped_settings(old, &node)));
        let (details, warnings) = (PlanDetails { changes, ..details }, Vec::from_iter(version_warning));
        Ok(PreparedNode { machine, kubeadm, pods, node, lost, original, details, warnings })
    }

    /// Also gives a warning if the cluster's versions disagree.
    fn read_config(&self, cluster: &StoredCluster) -> Result<(KubeadmConfig, Option<String>), RebuildError> {
        let read_text = |path| {
            read_input(path, MAX_INPUT_BYTES)
                .and_then(|bytes| decode_text(bytes.to_vec()))
                .map_err(RebuildError::unreadable(path))
        };
        let texts = [
            self.arguments.kubeadm_config.as_deref().map(read_text).transpose()?,
            self.saved.kubelet_config.clone(),
            cluster.config_map_entry(KUBEADM_CONFIG, "ClusterConfiguration"),
            cluster.config_map_entry(KUBELET_CONFIG, "kubelet"),
        ];
        let mut config =
            KubeadmConfig::parse(texts.iter().flatten().map(String::as_str)).map_err(RebuildError::Refused)?;
        let image = self.saved.pods.as_ref().and_then(|old| old.api_server.container.image.as_deref());
        let warning = config.settle_version(&self.kubeadm_version, image).map_err(RebuildError::Refused)?;
        Ok((config, warning))
    }

    fn address_evidence(
        &self,
        cluster: &StoredCluster,
        config: &KubeadmConfig,
        mut lost: Vec<IpAddr>,
    ) -> AddressEvidence {
        let old_endpoint = published_endpoint(cluster).as_deref().and_then(address_in);
        let endpoint = self.arguments.endpoint.as_deref().map_or(old_endpoint, address_in);
        // `--endpoint` says that the old one could not be kept.
        lost.extend(old_endpoint.filter(|_| endpoint != old_endpoint));
        AddressEvidence {
            lost,
            shared: endpoint.into_iter().chain(config.shared_advertise_address()).collect(),
            keep: self.arguments.keep_address.clone(),
            replace: self.arguments.replace_address.clone(),
        }
    }

    /// Further nodes no longer find the old Nodes, from which this one knew that an address was not virtual.
    fn join_flags(&self, model: &KubeadmMaster, addresses: &OldAddresses) -> Vec<String> {
        let obvious = [etcd_addresses(model), self.arguments.replace_address.clone()].concat();
        let others = addresses.replaced.iter().filter(|address| !obvious.contains(address));
        others.map(|address| format!("--replace-address {address}")).collect()
    }

    /// Adds the files, once they are seen to open this cluster.
    pub fn complete(
        &self,
        node: PreparedNode,
        cluster: &StoredCluster,
        role: MasterRole,
    ) -> Result<RebuildPlan, RebuildError> {
        let endpoint = node.endpoint()?;
        let PreparedNode { machine, mut kubeadm, pods, node, lost, original, mut details, mut warnings } = node;
        let ChosenFiles { new, kept, at_rest } = self.saved.choose_files(&pods, &HostRoot::default())?;
        if let Some(trusted) = cluster.config_map_entry(ROOT_CA, "ca.crt") {
            warnings.extend(self.saved.check_cluster_ca(&trusted)?);
        }
        warnings.extend(cluster.check_readable(&at_rest, self.arguments.allow_unreadable_data)?);
        warnings.extend(self.archive.iter().flat_map(|archive| archive.warnings.clone()));
        warnings.extend(kept.iter().map(|path| {
            format!(
                "{} already exists on this machine and differs from the backup. It is not overwritten",
                path.display()
            )
        }));
        let exists = |path: &Path| path.exists() || new.keys().any(|file| file.starts_with(path));
        warnings.extend(kubeadm.drop_missing_kubelet_files(exists));
        warnings.extend(pods.discovery.not_covered.clone());
        if self.saved.pods.is_none() {
            warnings.push(
                "the backup has no static pod manifests, so kubeadm generates new ones. Manual changes to the old \
                 manifests are not restored"
                    .into(),
            );
        }
        warnings.extend(review::missing_mounts(&pods, exists));
        warnings.extend(review::files_with_lost_addresses(&pods, &new, &lost));
        warnings.extend(review::missing_bindings(
            cluster,
            kubeadm.has_super_admin(),
            kubeadm.kubelet_rotates_certificates(),
        ));
        for name in kube_vip_interfaces(&pods).iter().filter(|name| !machine::has_interface(name)) {
            warnings.push(format!(
                "kube-vip is configured for the interface {name}, which does not exist on this machine. Correct \
                 vip_interface in the kube-vip manifest after the rebuild has written it"
            ));
        }
        details.advice.extend(review::config_with_lost_addresses(original.cluster(), &lost));
        details
            .changes
            .extend(PlannedChange::new(kubelet::CONFIG, field_changes(original.kubelet(), kubeadm.kubelet())));
        self.review_kubelet(&kubeadm, &mut details, &mut warnings);
        if !cluster.has(KUBELET_CLIENT_BINDING) {
            let reason = "created, because newer kubeadm needs it for logs, exec and port-forward".to_owned();
            details
                .changes
                .extend(PlannedChange::new(format!("ClusterRoleBinding {}", kubelet_binding::BINDING), vec![reason]));
        }
        Ok(RebuildPlan {
            backup: self.archive.as_ref().map(SourceArchive::describe),
            machine,
            role,
            endpoint,
            must_be_silent: Vec::new(),
            kubeadm,
            files: new,
            manifests: pods.manifests,
            node: node.metadata,
            warnings,
            details,
        })
    }

    fn review_kubelet(&self, config: &KubeadmConfig, details: &mut PlanDetails, warnings: &mut Vec<String>) {
        let here = kubelet::kubelet_arguments(&HostRoot::default());
        details.knows_kubelet_flags = self.saved.kubelet_flags.is_some();
        let is_set_here = |flag: &str| here.get(flag).or(config.kubelet_flag(flag)).is_some();
        warnings
            .extend(self.saved.kubelet_flags.as_ref().and_then(|old| review::dropped_kubelet_flags(old, is_set_here)));
        // kubeadm writes only to its own path.
        match config.kubelet_flag("config").or(here.get("config")).filter(|path| *path != kubelet::CONFIG) {
            None => {}
            Some(path) if Path::new(path).exists() => {
                warnings.push(format!(
                    "the kubelet on this machine uses its existing configuration {path}, not the configuration in the \
                     backup"
                ));
            }
            Some(path) => {
                let line = format!(
                    "created as a copy of {}, because the kubelet on this machine reads its configuration from this \
                     path",
                    kubelet::CONFIG
                );
                details.changes.extend(PlannedChange::new(path, vec![line]));
                details.kubelet_config_copy = Some(path.into());
            }
        }
    }
}

impl PreparedNode {
    pub fn api_server(&self) -> SocketAddr {
        SocketAddr::new(self.machine.address, self.pods.discovery.api_server_socket().port())
    }

    pub fn endpoint(&self) -> Result<String, RebuildError> {
        let own = self.api_server();
        let shared = self.kubeadm.endpoint().map(|endpoint| endpoint_with_port(endpoint, own.port()));
        shared
            .unwrap_or_else(|| Ok(own.to_string()))
            .map_err(|words| RebuildError::Refused(format!("controlPlaneEndpoint: {words}")))
    }
}

fn node_addresses(nodes: &[StoredNode]) -> impl Iterator<Item = IpAddr> {
    nodes.iter().flat_map(|node| &node.status.addresses).filter_map(|entry| entry.address.parse().ok())
}
