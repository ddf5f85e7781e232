//! From the backup and this machine to a plan, or to the reason why there is none. Writes only scratch files.

use std::net::IpAddr;

use jiff::{SignedDuration, Timestamp};
use lifeboat_crds::order::BUMP;
use lifeboat_decisions::screen::age;
use lifeboat_master::data_volume::layout::MemberAddress;
use lifeboat_master::data_volume::new_data::check_space;
use lifeboat_master::host::endpoint::host_and_port;
use lifeboat_master::host::yaml::parse_yaml;
use lifeboat_master::kubeadm::master::KubeadmMaster;
use lifeboat_master::kubeadm::stored::{KUBEADM_CONFIG, NODE_LEASES};
use lifeboat_restore::file::order::{FileOrder, OrderSnapshot};
use lifeboat_restore::file::proof::ProvenSnapshot;
use lifeboat_restore::host_restores::highest_served::highest_served;
use tokio_util::sync::CancellationToken;

use crate::arguments::RebuildArguments;
use crate::changes::{PlannedChange, field_changes};
use crate::endpoint::{doubt_endpoint, published_endpoint, uses_local_proxy};
use crate::error::RebuildError;
use crate::journal::RebuildDirectory;
use crate::kubeadm_config::KubeadmConfig;
use crate::master_files::SavedMaster;
use crate::node_settings::CONTROL_PLANE;
use crate::old_masters::{address_in, sockets_of_masters};
use crate::plan::{FirstMaster, MasterRole, RebuildPlan};
use crate::preflight::PreflightReport;
use crate::source::{LaterHistory, SourceArchive, copy_snapshot};
use crate::static_pods::url_at;
use crate::stored_cluster::{DEFAULT_REGISTRY, KUBE_SYSTEM, StoredCluster};
use crate::webhooks::blocking_webhooks;
use crate::{etcd_member, kubeadm, machine};

/// A kubelet renews its lease every ten seconds.
const LEASE_ENDS_AFTER: SignedDuration = SignedDuration::from_secs(60);
/// Hardly anybody has new machines sooner after a real loss.
const SUSPICIOUSLY_YOUNG: SignedDuration = SignedDuration::from_mins(30);

pub struct RebuildSurvey<'s> {
    pub arguments: &'s RebuildArguments,
    pub directory: &'s RebuildDirectory,
    pub kubeadm_version: String,
    pub archive: Option<SourceArchive>,
    pub saved: SavedMaster,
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
    let mut plan = match arguments.join {
        None => survey.plan_first(cancel).await?,
        Some(first) => survey.plan_join(first).await?,
    };
    let PreflightReport { blockers, warnings } =
        kubeadm::check_machine(&plan, directory, &arguments.ignore_preflight_errors).await?;
    plan.details.blockers = blockers;
    plan.warnings.extend(warnings);
    Ok(plan)
}

impl RebuildSurvey<'_> {
    async fn plan_first(&self, cancel: &CancellationToken) -> Result<RebuildPlan, RebuildError> {
        let path = self.directory.snapshot();
        let (snapshot, later) = match (&self.archive, &self.arguments.file) {
            (Some(archive), _) => {
                (archive.fetch_snapshot(&path).await?, archive.fetch_history(&self.arguments.state_dir).await?)
            }
            (None, Some(file)) if file.metadata().is_ok_and(|metadata| !metadata.is_file()) => {
                let file = file.display();
                return Err(RebuildError::Refused(format!(
                    "{file} is not a regular file: pass a snapshot file with --file"
                )));
            }
            (None, Some(file)) => (copy_snapshot(file, &path, cancel)?, LaterHistory::default()),
            (None, None) => return Err(RebuildError::refused("specify the backup with --location or --file")),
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
        let mut master = self.prepare(machine, &cluster, &names, &addresses).await?;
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
        let has_proxy = uses_local_proxy(&cluster, &old_endpoint);
        let doubt = doubt_endpoint(&master.endpoint()?, master.api_server(), &master.lost);
        let webhooks = blocking_webhooks(&cluster, &master.node.metadata.labels, master.api_server());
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
        plan.details.uses_local_proxy = has_proxy;
        plan.details.advice.extend(webhooks);
        plan.details.changes.extend(cluster_changes(&plan, &cluster));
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
        let config = KubeadmConfig::for_certificates(&pki, &machine, &self.kubeadm_version);
        kubeadm::run_phase("certs etcd-healthcheck-client", &config, self.directory).await?;
        let old = self.saved.pods.as_ref();
        let etcd_url = url_at(old.map_or(&[], |old| &old.discovery.advertise_client_urls), first, 2379);
        let (etcd, status) = etcd_member::fetch_joined(&etcd_url, &pki).await?;
        let names: Vec<&str> = status.members.iter().map(|member| member.name.as_str()).collect();
        let registry = old.map_or_else(|| DEFAULT_REGISTRY.to_owned(), KubeadmMaster::registry);
        let nodes = [&names[..], &[machine.name.as_str()]].concat();
        let cluster = StoredCluster::fetch(&etcd, registry, &nodes, self.saved.at_rest_keys()?).await?;
        let old_members = self.archive.iter().flat_map(|archive| &archive.manifest.cluster.members);
        let old_peers: Vec<IpAddr> =
            old_members.flat_map(|member| &member.peer_urls).filter_map(|url| address_in(url)).collect();
        let master = self.prepare(machine, &cluster, &names, &old_peers).await?;
        etcd_member::refuse_known_member(&status, &machine::etcd_directories(&master.pods)?.own)?;
        refuse_living_node(&cluster, &master.machine.name)?;
        // A worker that has not reached the new masters yet runs, however old its lease is.
        let if_gone =
            ". If that worker is this machine, or no longer exists, first remove it with `kubectl delete node`";
        refuse_worker_name(&cluster, &master.machine.name, if_gone)?;
        let role = MasterRole::Joining { first_url: etcd_url.clone(), etcd_url, cluster_id: status.cluster_id.0 };
        self.complete(master, &cluster, role)
    }
}

/// What the first node changes in the restored cluster besides the Nodes.
fn cluster_changes(plan: &RebuildPlan, cluster: &StoredCluster) -> Vec<PlannedChange> {
    let running = plan.first().into_iter().flat_map(|first| &first.running_backups);
    let removed = running.filter_map(|key| key.rsplit('/').next());
    let removed = removed.map(|name| {
        format!("{name} is removed, because it was still running. Its files in the location are not deleted")
    });
    let stored = cluster.config_map_entry(KUBEADM_CONFIG, "ClusterConfiguration").filter(|_| plan.has_new_endpoint());
    let stored: Option<serde_json::Value> = stored.and_then(|text| parse_yaml(&text).ok());
    let uploaded = stored.map(|stored| field_changes(&stored, plan.kubeadm.cluster())).unwrap_or_default();
    let changes = [
        PlannedChange::new("ConfigMap kubeadm-config", uploaded),
        PlannedChange::new("EtcdBackups", removed.collect()),
    ];
    changes.into_iter().flatten().collect()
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

/// In a drill the real masters do not answer this machine, and only their backups show that they live.
fn doubt_loss(newest_backup: Timestamp, now: Timestamp) -> Option<String> {
    (now.duration_since(newest_backup) < SUSPICIOUSLY_YOUNG).then(|| {
        format!(
            "the newest backup was taken only {} ago, so the old control-plane nodes may still be running. If this is \
             a drill, add --leave-location. Otherwise the old nodes can no longer write backups",
            age(newest_backup, now)
        )
    })
}

/// Machines that are cloned from one image often have one name.
fn refuse_worker_name(cluster: &StoredCluster, name: &str, more: &str) -> Result<(), RebuildError> {
    if cluster.node(name).is_none_or(|node| node.metadata.labels.contains_key(CONTROL_PLANE)) {
        return Ok(());
    }
    Err(RebuildError::Refused(format!(
        "{name} is the name of a worker node in this cluster: choose a different --node-name{more}"
    )))
}

fn refuse_living_node(cluster: &StoredCluster, name: &str) -> Result<(), RebuildError> {
    let renewed = cluster.node(name).and_then(|_| cluster.object(&format!("{NODE_LEASES}{name}"))?.newest_time);
    if renewed.is_none_or(|time| Timestamp::now().duration_since(time) > LEASE_ENDS_AFTER) {
        return Ok(());
    }
    Err(RebuildError::Refused(format!(
        "a running machine is already registered as the Node {name}: choose a different --node-name, or power that \
         machine off and wait one minute"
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
