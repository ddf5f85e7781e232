//! Everything that is judged, as it was read at one moment. Reads; decides nothing.

use jiff::Timestamp;
use k8s_openapi::api::apps::v1::DaemonSet;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{Node, Pod};
use kube::ResourceExt;
use lifeboat_crds::{EtcdBackup, EtcdBackupLocation, EtcdBackupSchedule, EtcdMember, EtcdRestore, GROUP};
use lifeboat_decisions::cluster_checks::observed::ObservedCluster;

use crate::cluster::{ClusterConnection, ReadableObjects, parse_all};
use crate::failure::{AccessRight, CommandFailure};

/// Labels of everything that the chart makes.
pub const PARTS: &str = "app.kubernetes.io/part-of=lifeboat";
/// The operator's lease.
const LEASE: &str = "lifeboat-operator";

/// What was read, or why it was not.
pub type ObservedResult<T> = Result<T, CommandFailure>;

#[derive(Clone, Debug)]
pub struct ObservedInstallation {
    pub namespace: String,
    /// The time by the API server's clock.
    pub now: Timestamp,
    /// The same moment by the clock of this machine.
    pub local_time: Timestamp,
    pub schedules: ObservedResult<ReadableObjects<EtcdBackupSchedule>>,
    pub locations: ObservedResult<ReadableObjects<EtcdBackupLocation>>,
    /// The masters, as their agents see them.
    pub members: ObservedResult<ReadableObjects<EtcdMember>>,
    pub backups: ObservedResult<ReadableObjects<EtcdBackup>>,
    pub restores: ObservedResult<ReadableObjects<EtcdRestore>>,
    /// The operator's lease; only administrators may read it.
    pub lease: ObservedResult<Lease>,
    /// The members whose Node was deleted, as far as the user can read Nodes.
    pub deleted_nodes: Vec<String>,
    /// What a closer look shows.
    pub details: Option<InstallationDetails>,
}

/// What a closer look shows, as far as the person may look.
#[derive(Clone, Debug)]
pub struct InstallationDetails {
    /// Pods of operator and agents.
    pub pods: ObservedResult<ReadableObjects<Pod>>,
    /// The agents' DaemonSet.
    pub daemon_sets: ObservedResult<ReadableObjects<DaemonSet>>,
    /// The masters among the nodes.
    pub masters: ObservedResult<ReadableObjects<Node>>,
    /// What the person may do.
    pub rights: Vec<AskedRight>,
    /// Whether the cluster itself works.
    pub cluster: Option<ObservedCluster>,
}

/// A right that a command needs.
#[derive(Clone, Debug)]
pub struct AskedRight {
    /// What cannot be done without it.
    pub purpose: &'static str,
    pub right: AccessRight,
    /// Whether the person has it.
    pub is_given: ObservedResult<bool>,
}

/// Reads what every judgement needs.
pub async fn fetch_observed(cluster: &ClusterConnection) -> Result<ObservedInstallation, CommandFailure> {
    let now = cluster.time().await?;
    let local_time = Timestamp::now();
    let (schedules, locations, members, backups, restores, lease) = tokio::join!(
        cluster.read::<EtcdBackupSchedule>(""),
        cluster.read::<EtcdBackupLocation>(""),
        cluster.read::<EtcdMember>(""),
        cluster.read::<EtcdBackup>(""),
        cluster.read::<EtcdRestore>(""),
        cluster.get_as::<Lease>(LEASE),
    );
    if let (Err(down @ CommandFailure::Unreachable(_)), Err(_)) = (&members, &schedules) {
        return Err(down.clone());
    }
    let mut deleted_nodes = Vec::new();
    for member in members.iter().flat_map(|members| &members.items) {
        // An agent also works on a machine that never had a Node. Its EtcdMember then has no owner.
        let had_node = member.owner_references().iter().any(|owner| owner.kind == "Node");
        if had_node && cluster.is_node_missing(&member.name_any()).await {
            deleted_nodes.push(member.name_any());
        }
    }
    let namespace = cluster.namespace.clone();
    Ok(ObservedInstallation {
        namespace,
        now,
        local_time,
        schedules,
        locations,
        members,
        backups,
        restores,
        lease,
        deleted_nodes,
        details: None,
    })
}

/// Looks closer.
pub async fn fetch_details(cluster: &ClusterConnection) -> InstallationDetails {
    let probe = cluster.probe();
    let (observed, pods, daemon_sets, masters) = tokio::join!(
        probe.observe(),
        cluster.read::<Pod>(PARTS),
        cluster.read::<DaemonSet>(PARTS),
        cluster.list_everywhere::<Node>("node-role.kubernetes.io/control-plane"),
    );
    let mut rights = Vec::new();
    for (purpose, verb, resource, group) in [
        ("list backups", "list", "etcdbackups", GROUP),
        ("run schedules", "patch", "etcdbackupschedules", GROUP),
        ("pin backups", "patch", "etcdbackups", GROUP),
        ("request restores", "create", "etcdrestores", GROUP),
        ("approve restores", "approve", "etcdrestores", GROUP),
        ("open backups", "open", "etcdbackups", GROUP),
        ("include logs in a report", "get", "pods/log", ""),
    ] {
        let namespace = Some(cluster.namespace.clone());
        let right = AccessRight { verb, resource: resource.to_owned(), group: group.to_owned(), namespace };
        rights.push(AskedRight { purpose, is_given: cluster.may(&right).await, right });
    }
    InstallationDetails { pods, daemon_sets, masters: masters.map(parse_all), rights, cluster: Some(observed) }
}
