//! Checks the cluster from a control-plane node, with that node's admin kubeconfig (docs/adr/068). Writes and deletes
//! one test object in a location that is given as a file. The only change to the cluster is [`KubeletAccessRepair`].

use std::io::{self, Write};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use jiff::Timestamp;
use kube::Client;
use lifeboat_archives::archives::{ArchiveLocationArguments, ClusterArchives};
use lifeboat_crds::NodeName;
use lifeboat_crds::cluster_check::ClusterCheck;
use lifeboat_crds::location::AccessMode;
use lifeboat_decisions::cluster_checks::observed::{ObservedCluster, ObservedLocation, Unobserved};
use lifeboat_decisions::cluster_checks::{CheckTimes, checks_text, evaluate_cluster};
use lifeboat_master::host::api_server::LocalApiServer;
use lifeboat_master::host::discovery::EtcdDiscovery;
use lifeboat_master::host::files::HostRoot;
use lifeboat_master::kubeadm::kubelet_binding::{BINDING, depends_on_binding, read_kubelet_client};
use lifeboat_master::kubeadm::master::kubeconfig_path;
use lifeboat_process::connection::read_config;
use lifeboat_recovery::cluster_probe::{ClusterProbe, client_at};
use lifeboat_recovery::failure::with_causes;
use lifeboat_restore::cluster::safety::{BackupPurpose, find_refusal_of_location};
use lifeboat_restore::cluster::sealing::check_store_can_coordinate;
use lifeboat_restore::host_restores::restore_host::RestoreHost;
use lifeboat_restore::kubelet_access::restore_kubelet_access;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

const POLL_INTERVAL: Duration = Duration::from_secs(2);
const REPAIR_TIMEOUT: Duration = Duration::from_secs(10);

/// How a node reaches its cluster.
#[derive(Clone, Debug)]
pub struct NodeAccess {
    pub node: String,
    pub kubeconfig: PathBuf,
    /// The node's own API server. The kubeconfig's endpoint may be a load balancer that leads nowhere yet.
    pub api_server: Option<SocketAddr>,
    root: HostRoot,
    discovery: EtcdDiscovery,
}

impl NodeAccess {
    pub fn new(node: &str, root: &HostRoot, discovery: &EtcdDiscovery) -> Self {
        let api_server = discovery.api_server_port.map(|_| discovery.api_server_socket());
        let kubeconfig = root.resolve(&kubeconfig_path("admin"));
        Self { node: node.to_owned(), kubeconfig, api_server, root: root.clone(), discovery: discovery.clone() }
    }

    pub fn of(host: &RestoreHost) -> Self {
        Self::new(host.name.as_str(), &host.node.options.root, host.node.discovery())
    }

    /// `namespace` is that of the locations, if it is known.
    pub async fn probe(&self, namespace: Option<&str>) -> Result<ClusterProbe, Unobserved> {
        let mut config = read_config(Some(&self.kubeconfig)).await.map_err(|_| unusable(&self.kubeconfig))?;
        // HTTPS_PROXY is meant for stores, and retries would hide the status codes that are evaluated.
        config.proxy_url = None;
        config.default_retry = false;
        let client = match self.api_server {
            Some(address) => client_at(&config, address)?,
            None => Client::try_from(config.clone()).map_err(|error| Unobserved::Denied(with_causes(&error)))?,
        };
        let server_name = if self.api_server.is_some() { self.node.clone() } else { config.cluster_url.to_string() };
        let (node, namespace) = (Some(self.node.clone()), namespace.map(str::to_owned));
        Ok(ClusterProbe { client, server_name, direct: Some(config), node, namespace })
    }
}

fn unusable(kubeconfig: &Path) -> Unobserved {
    Unobserved::Denied(format!(
        "{} is not a usable kubeconfig; run `lifeboat restore check --kubeconfig FILE`",
        kubeconfig.display()
    ))
}

/// Gives the API server its access to kubelets back, once after a restore. It precedes the checks, because kubelets
/// cache a refusal.
#[derive(Clone, Copy, Default)]
pub struct KubeletAccessRepair {
    is_due: bool,
}

impl KubeletAccessRepair {
    /// Only for the certificate that kubeadm issues together with the binding.
    pub fn after_restore(access: &NodeAccess) -> Self {
        let client = LocalApiServer::find(&access.root, &access.discovery).as_ref().and_then(read_kubelet_client);
        Self { is_due: client.as_ref().is_some_and(depends_on_binding) }
    }

    /// Returns whether it created the binding. After a failure the next call tries again, and the checks name the fix.
    pub async fn attempt(&mut self, probe: &Result<ClusterProbe, Unobserved>) -> bool {
        let (true, Ok(probe)) = (self.is_due, probe) else { return false };
        let result = tokio::time::timeout(REPAIR_TIMEOUT, restore_kubelet_access(&probe.client)).await;
        self.is_due = !matches!(result, Ok(Ok(_)));
        matches!(result, Ok(Ok(true)))
    }
}

/// The checks at the end of a command.
pub struct CommandChecks {
    pub access: NodeAccess,
    /// When the restore or rebuild ended, if there was one.
    pub restored: Option<Timestamp>,
    /// The longest wait for components that are starting.
    pub timeout: Duration,
    /// The location that the command was given, as this node found it.
    pub location: Option<ObservedLocation>,
    pub repair: KubeletAccessRepair,
}

impl CommandChecks {
    /// Repeats the checks while `should_wait` holds, then prints them. An interrupt ends only the waiting.
    pub async fn run(
        &self,
        should_wait: impl Fn(&ObservedCluster, &[ClusterCheck]) -> bool,
        out: &mut (dyn Write + Send),
        cancel: &CancellationToken,
    ) -> io::Result<(ObservedCluster, Vec<ClusterCheck>)> {
        let deadline = Instant::now() + self.timeout;
        let probe = self.access.probe(None).await;
        let mut observed = ObservedCluster::unobserved(&Unobserved::Unavailable("interrupted".to_owned()));
        let mut has_waited = false;
        let mut repair = self.repair;
        loop {
            if cancel.run_until_cancelled(Box::pin(repair.attempt(&probe))).await == Some(true) {
                writeln!(out, "\nCreated the ClusterRoleBinding {BINDING}, which was missing from the backup.")?;
            }
            let Some(latest) = cancel.run_until_cancelled(Box::pin(self.observe(&probe))).await else { break };
            observed = latest;
            if Instant::now() >= deadline || !should_wait(&observed, &self.evaluate(&observed, true)) {
                break;
            }
            if !std::mem::replace(&mut has_waited, true) {
                let seconds = self.timeout.as_secs();
                writeln!(out, "\nChecking the cluster, for up to {seconds} s. Press Ctrl-C to stop waiting.")?;
                out.flush()?;
            }
            cancel.run_until_cancelled(tokio::time::sleep(POLL_INTERVAL)).await;
        }
        // What was still pending when the waiting ended early is not known to have failed.
        let checks = self.evaluate(&observed, Instant::now() < deadline);
        write!(out, "\n{}", checks_text(&checks))?;
        Ok((observed, checks))
    }

    async fn observe(&self, probe: &Result<ClusterProbe, Unobserved>) -> ObservedCluster {
        let mut observed = match probe {
            Ok(probe) => probe.observe().await,
            Err(why) => ObservedCluster::unobserved(why),
        };
        if let Ok(locations) = &mut observed.locations {
            locations.extend(self.location.clone());
        }
        observed
    }

    fn evaluate(&self, observed: &ObservedCluster, is_starting: bool) -> Vec<ClusterCheck> {
        evaluate_cluster(observed, &CheckTimes { restored: self.restored, is_starting, now: Timestamp::now() })
    }
}

/// Whether this node can write a backup to the location of a file. A cluster without the operator has no other.
/// Returns `None` for a read-only location, and after an interrupt.
///
/// With `state_dir`, this node must also be an owner. Not every node need be one: a single node may take all backups.
pub async fn probe_location(
    node: &NodeName,
    state_dir: Option<&Path>,
    location: &ArchiveLocationArguments,
    cancel: &CancellationToken,
) -> Option<ObservedLocation> {
    let observed = |name, problem| ObservedLocation { name, probed: Some(Timestamp::now()), problem };
    let file = match location.read_location_file() {
        Ok(file) => file,
        Err(error) => return Some(observed("given with --location".to_owned(), Some(error.to_string()))),
    };
    let object = file.location();
    if object.spec.access_mode == AccessMode::ReadOnly {
        return None;
    }
    let find_problem = async {
        let archives = match ClusterArchives::open(location, cancel).await {
            Ok(archives) => archives,
            Err(error) => return Some(error.to_string()),
        };
        let store = archives.store.as_ref();
        let refusal = match state_dir {
            Some(state_dir) => {
                find_refusal_of_location(state_dir, (&object, store), &archives.cluster, BackupPurpose::Manual).await
            }
            None => None,
        };
        match refusal {
            Some(refusal) => Some(refusal),
            None => check_store_can_coordinate(store, node).await.err().map(|error| error.to_string()),
        }
    };
    let problem = cancel.run_until_cancelled(Box::pin(find_problem)).await?;
    Some(observed(file.name(), problem))
}
