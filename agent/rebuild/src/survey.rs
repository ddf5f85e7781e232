//! From the backup and this machine to a plan, or to the reason why there is none. Writes only scratch files.

use std::net::{IpAddr, SocketAddr};

use jiff::{SignedDuration, Timestamp};
use lifeboat_crds::order::BUMP;
use lifeboat_decisions::screen::age;
use lifeboat_master::data_volume::layout::MemberAddress;
use lifeboat_master::data_volume::new_data::check_space;
use lifeboat_master::host::encoding::decode_text;
use lifeboat_master::host::endpoint::host_and_port;
use lifeboat_master::host::files::HostRoot;
use lifeboat_master::kubeadm::master::KubeadmMaster;
use lifeboat_master::kubeadm::stored::{
    CLUSTER_INFO, KUBEADM_CONFIG, KUBELET_CONFIG, NODE_LEASES, ROOT_CA, StoredNode,
};
use lifeboat_restore::file::order::{FileOrder, OrderSnapshot};
use lifeboat_restore::file::proof::ProvenSnapshot;
use lifeboat_restore::host_restores::highest_served::highest_served;
use tokio_util::sync::CancellationToken;

use crate::arguments::{RebuildArguments, endpoint_with_port};
use crate::error::RebuildError;
use crate::journal::RebuildDirectory;
use crate::kubeadm_config::KubeadmConfig;
use crate::master_files::{ChosenFiles, SavedMaster};
use crate::node_settings::{CONTROL_PLANE, common_settings};
use crate::old_masters::{address_in, sockets_of_masters};
use crate::plan::{FirstMaster, MachineIdentity, MasterRole, RebuildPlan};
use crate::source::{LaterHistory, SourceArchive, copy_snapshot};
use crate::static_pods::{move_manifests, own_addresses, replace_addresses, url_at};
use crate::stored_cluster::{DEFAULT_REGISTRY, KUBE_SYSTEM, StoredCluster};
use crate::{etcd_member, kubeadm, machine};

/// A kubelet renews its lease every ten seconds.
const LEASE_ENDS_AFTER: SignedDuration = SignedDuration::from_secs(60);
/// Hardly anybody has new machines sooner after a real loss.
const SUSPICIOUSLY_YOUNG: SignedDuration = SignedDuration::from_mins(30);

struct RebuildSurvey<'s> {
    arguments: &'s RebuildArguments,
    directory: &'s RebuildDirectory,
    kubeadm_version: String,
    archive: Option<SourceArchive>,
    saved: SavedMaster,
}

/// What first and further masters get alike.
struct PreparedMaster {
    machine: MachineIdentity,
    kubeadm: KubeadmConfig,
    pods: KubeadmMaster,
    node: StoredNode,
}

pub async fn make_plan(
    arguments: &RebuildArguments,
    directory: &RebuildDirectory,
    cancel: &CancellationToken,
) -> Result<RebuildPlan, RebuildError> {
    machine::refuse_used_machine()?;
    let kubeadm_version = kubeadm::fetch_version().await?;
    let archive = match &arguments.location.0 {
        Some(location) => Some(SourceArchive::find(location, arguments, cancel).await?),
        None => None,
    };
    let carried = archive.as_ref().map(SourceArchive::files).transpose()?.unwrap_or_default();
    let saved = SavedMaster::read(carried, arguments)?;
    let survey = RebuildSurvey { arguments, directory, kubeadm_version, archive, saved };
    match arguments.join {
        None => survey.plan_first(cancel).await,
        Some(first) => survey.plan_join(first).await,
    }
}

impl RebuildSurvey<'_> {
    async fn plan_first(&self, cancel: &CancellationToken) -> Result<RebuildPlan, RebuildError> {
        let path = self.directory.snapshot();
        let (snapshot, later) = match (&self.archive, &self.arguments.file) {
            (Some(archive), _) => {
                (archive.fetch_snapshot(&path).await?, archive.fetch_history(&self.arguments.state_dir).await?)
            }
            (None, Some(file)) => (copy_snapshot(file, &path, cancel)?, LaterHistory::default()),
            (None, None) => return Err(RebuildError::refused("say where the backup is: --location or --file")),
        };
        let members = &snapshot.database.members;
        let mut names: Vec<&str> =
            members.iter().map(|member| member.name.as_str()).filter(|name| !name.is_empty()).collect();
        names.sort_unstable();
        let peers: Vec<String> =
            members.iter().flat_map(|member| &member.peer_urls).chain(&later.peer_urls).cloned().collect();
        let addresses: Vec<IpAddr> = peers.iter().filter_map(|url| address_in(url)).collect();
        let machine = machine::find_identity(self.arguments, &addresses)?;
        let nodes = [&names[..], &[machine.name.as_str()]].concat();
        let cluster = StoredCluster::read_snapshot(&path, &nodes, self.saved.at_rest_keys()?)?;
        refuse_worker_name(&cluster, &machine.name, "")?;
        let mut master = self.prepare(machine, &cluster, &names).await?;
        let etcd = machine::etcd_directories(&master.pods)?;
        check_space(&etcd, snapshot.size).map_err(RebuildError::refused)?;

        let old_endpoint = published_endpoint(&cluster).map_or_else(|| master.endpoint(), Ok)?;
        if let Some(new) = &self.arguments.endpoint {
            master.kubeadm.set_endpoint(new);
        }
        // So that the old name can be pointed at the new masters later.
        master.kubeadm.certify(host_and_port(&old_endpoint).map(|(host, _)| host.trim_matches(['[', ']'])));
        let rebuilt = later.last_rebuild.as_ref().map(|rebuild| rebuild.api_server.clone());
        let api_servers = [old_endpoint.clone(), master.endpoint()?].into_iter().chain(rebuilt);
        let must_be_silent = sockets_of_masters(&peers, api_servers, master.api_server());
        let doubt = doubt_endpoint(&master.endpoint()?, master.api_server(), &addresses);
        let heard = later.last_rebuild.as_ref().map(|rebuild| rebuild.revision);
        let highest = highest_served((&self.arguments.state_dir, &etcd), &later.backups, heard);
        let first = FirstMaster {
            cluster: cluster.object(KUBE_SYSTEM).and_then(|namespace| namespace.uid),
            order: order_alone(&snapshot, etcd.own, highest.map_err(RebuildError::failed)?),
            old_endpoint,
            old_nodes: names.into_iter().map(str::to_owned).collect(),
            old_hosts: cluster.host_ids(),
            running_backups: cluster.running_backups(),
            last_rebuild: later.last_rebuild,
            leaves_locations: self.arguments.leave_location,
        };
        let mut plan = self.complete(master, &cluster, MasterRole::First(Box::new(first)))?;
        plan.warnings.extend(doubt);
        let newest = later.newest_backup.filter(|_| !self.arguments.leave_location);
        plan.warnings.extend(newest.and_then(|newest| doubt_loss(newest, Timestamp::now())));
        Ok(RebuildPlan { must_be_silent, ..plan })
    }

    async fn plan_join(&self, first: IpAddr) -> Result<RebuildPlan, RebuildError> {
        let machine = machine::find_identity(self.arguments, &[first])?;
        let pki = self.directory.joining_pki();
        for name in ["etcd/ca.crt", "etcd/ca.key"] {
            machine::add_file(&pki.join(name), self.saved.pki_file(name)?)?;
        }
        kubeadm::issue_etcd_client(&pki, &self.kubeadm_version).await?;
        let old = self.saved.pods.as_ref();
        let etcd_url = url_at(old.map_or(&[], |old| &old.discovery.advertise_client_urls), first, 2379);
        let (etcd, status) = etcd_member::fetch_joined(&etcd_url, &pki).await?;
        let names: Vec<&str> = status.members.iter().map(|member| member.name.as_str()).collect();
        let registry = old.map_or_else(|| DEFAULT_REGISTRY.to_owned(), KubeadmMaster::registry);
        let nodes = [&names[..], &[machine.name.as_str()]].concat();
        let cluster = StoredCluster::fetch(&etcd, registry, &nodes, self.saved.at_rest_keys()?).await?;
        let master = self.prepare(machine, &cluster, &names).await?;
        etcd_member::refuse_known_member(&status, &machine::etcd_directories(&master.pods)?.own)?;
        refuse_living_node(&cluster, &master.machine.name)?;
        // A worker that has not reached the new masters yet runs, however old its lease is.
        let if_gone = ". If it is this very machine, or one that is gone, first remove it with `kubectl delete node`";
        refuse_worker_name(&cluster, &master.machine.name, if_gone)?;
        let role = MasterRole::Joining { first_url: etcd_url.clone(), etcd_url, cluster_id: status.cluster_id.0 };
        self.complete(master, &cluster, role)
    }

    async fn prepare(
        &self,
        machine: MachineIdentity,
        cluster: &StoredCluster,
        masters: &[&str],
    ) -> Result<PreparedMaster, RebuildError> {
        let Self { arguments, directory, kubeadm_version, archive: _, saved } = self;
        let read_text = |path| std::fs::read(path).and_then(decode_text).map_err(RebuildError::unreadable(path));
        let old_addresses = saved.pods.as_ref().map(own_addresses).unwrap_or_default();
        let texts = [
            arguments.kubeadm_config.as_deref().map(read_text).transpose()?,
            saved.kubelet_config.as_ref().map(|text| replace_addresses(text, &old_addresses, machine.address)),
            cluster.config_map_entry(KUBEADM_CONFIG, "ClusterConfiguration"),
            cluster.config_map_entry(KUBELET_CONFIG, "kubelet"),
        ];
        let mut kubeadm =
            KubeadmConfig::parse(texts.iter().flatten().map(String::as_str)).map_err(RebuildError::Refused)?;
        kubeadm::check_version(kubeadm_version, kubeadm.version())?;
        let masters: Vec<StoredNode> = masters.iter().filter_map(|name| cluster.node(name)).collect();
        // The first master removes these Nodes, and may well be one of their machines.
        let running = masters.iter().filter(|_| arguments.join.is_some());
        let taken_ids: Vec<&str> = running.map(|node| node.spec.provider_id.as_str()).collect();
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
            Some(old) => Ok(old.clone()),
            None => KubeadmMaster::of_manifests(kubeadm::generate_manifests(&kubeadm, directory).await?),
        };
        let moved = model.and_then(|model| move_manifests(&saved.with_encryption(model)?, &machine));
        let pods = moved.and_then(KubeadmMaster::of_manifests).map_err(RebuildError::Refused)?;
        machine::refuse_old_data(&machine::etcd_directories(&pods)?)?;
        Ok(PreparedMaster { machine, kubeadm, pods, node })
    }

    /// Adds the files, once they are seen to open this cluster.
    fn complete(
        &self,
        master: PreparedMaster,
        cluster: &StoredCluster,
        role: MasterRole,
    ) -> Result<RebuildPlan, RebuildError> {
        let endpoint = master.endpoint()?;
        let PreparedMaster { machine, mut kubeadm, pods, node } = master;
        let ChosenFiles { new, kept, at_rest } = self.saved.choose_files(&pods, &HostRoot::default())?;
        let mut warnings = Vec::new();
        if let Some(trusted) = cluster.config_map_entry(ROOT_CA, "ca.crt") {
            warnings.extend(self.saved.check_cluster_ca(&trusted)?);
        }
        warnings.extend(cluster.check_readable(&at_rest)?);
        warnings.extend(self.archive.iter().flat_map(|archive| archive.warnings.clone()));
        warnings
            .extend(kept.iter().map(|path| format!("this machine keeps its own {}, not the backup's", path.display())));
        warnings.extend(kubeadm.drop_missing_kubelet_files(|path| path.exists() || new.contains_key(path)));
        warnings.extend(pods.discovery.not_covered);
        if self.saved.pods.is_none() {
            warnings
                .push("the backup has no static pods, so kubeadm writes new ones, without your changes by hand".into());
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
        })
    }
}

impl PreparedMaster {
    fn api_server(&self) -> SocketAddr {
        SocketAddr::new(self.machine.address, self.pods.discovery.api_server_socket().port())
    }

    fn endpoint(&self) -> Result<String, RebuildError> {
        let own = self.api_server();
        let shared = self.kubeadm.endpoint().map(|endpoint| endpoint_with_port(endpoint, own.port()));
        shared
            .unwrap_or_else(|| Ok(own.to_string()))
            .map_err(|words| RebuildError::Refused(format!("controlPlaneEndpoint: {words}")))
    }
}

/// A new cluster of etcd with this member alone.
fn order_alone(snapshot: &ProvenSnapshot, member: MemberAddress, highest_revision: i64) -> FileOrder {
    FileOrder {
        snapshot: OrderSnapshot::of(&snapshot.sha256, snapshot.size, &snapshot.database),
        token: format!("lifeboat-{}", hex::encode(rand::random::<[u8; 8]>())),
        bump_to: highest_revision.max(snapshot.database.revision).saturating_add(BUMP),
        members: vec![member],
        minted: Timestamp::now(),
    }
}

fn doubt_endpoint(endpoint: &str, own: SocketAddr, old_masters: &[IpAddr]) -> Option<String> {
    let endpoint: SocketAddr = endpoint.parse().ok()?;
    if endpoint == own {
        Some("the endpoint is this machine: workers lose the API whenever it is down, however many masters join".into())
    } else if endpoint.ip() == own.ip() {
        Some(format!("the endpoint has port {}, and this API server listens at {own}", endpoint.port()))
    } else {
        let words = format!("the endpoint is an old master's address. If no new one gets it, give --endpoint {own}");
        old_masters.contains(&endpoint.ip()).then_some(words)
    }
}

/// In a drill the real masters do not answer this machine, and only their backups show that they live.
fn doubt_loss(newest_backup: Timestamp, now: Timestamp) -> Option<String> {
    (now.duration_since(newest_backup) < SUSPICIOUSLY_YOUNG).then(|| {
        format!(
            "the newest backup was taken only {} ago, so the old masters may still be running. If this is a drill, add \
             --leave-location, or their backups will stop",
            age(newest_backup, now)
        )
    })
}

/// Where nodes were told to find the API when they joined.
fn published_endpoint(cluster: &StoredCluster) -> Option<String> {
    let kubeconfig: serde_json::Value =
        serde_norway::from_str(&cluster.config_map_entry(CLUSTER_INFO, "kubeconfig")?).ok()?;
    endpoint_with_port(kubeconfig["clusters"][0]["cluster"]["server"].as_str()?, 443).ok()
}

/// Machines that are cloned from one image often have one name.
fn refuse_worker_name(cluster: &StoredCluster, name: &str, more: &str) -> Result<(), RebuildError> {
    if cluster.node(name).is_none_or(|node| node.metadata.labels.contains_key(CONTROL_PLANE)) {
        return Ok(());
    }
    Err(RebuildError::Refused(format!(
        "{name} is the name of a worker of this cluster: give another --node-name{more}"
    )))
}

fn refuse_living_node(cluster: &StoredCluster, name: &str) -> Result<(), RebuildError> {
    let renewed = cluster.node(name).and_then(|_| cluster.object(&format!("{NODE_LEASES}{name}"))?.newest_time);
    if renewed.is_none_or(|time| Timestamp::now().duration_since(time) > LEASE_ENDS_AFTER) {
        return Ok(());
    }
    Err(RebuildError::Refused(format!(
        "a running machine is the Node {name} already: give another --node-name, or switch that one off and \
         wait a minute"
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backup_of_minutes_ago_suggests_a_drill() {
        let doubt = |minutes: i64| doubt_loss(Timestamp::UNIX_EPOCH, Timestamp::from_second(60 * minutes).unwrap());
        assert!(doubt(4).unwrap().contains("--leave-location"));
        assert_eq!(doubt(30), None);
    }
}
