//! The life of the agent: the host's lock, who this host and cluster are, then the watches, until it is told to stop.
//!
//! The only place that starts and ends tasks.

mod archive_tasks;
mod backups;
mod location_settings;
mod locations;
mod recoveries;
mod rehearsals;
mod restores;

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::Namespace;
use kube::{Api, Client, ResourceExt};
use lifeboat_master::host::optional_file::none_if_missing;
use lifeboat_open::directory::remove_remnants;
use lifeboat_process::api_error::describe_api_error;
use lifeboat_process::connection::{ConnectionError, connect};
use lifeboat_process::health::serve_health;
use lifeboat_process::signals::stop_on_signal;
use tokio::net::TcpListener;
use tokio::sync::{Mutex, Semaphore};
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use self::backups::BackupWorker;
use self::locations::LocationWorker;
use self::recoveries::RecoveryWorker;
use self::rehearsals::RehearsalWorker;
use self::restores::RestoreWorker;
use super::config::AgentConfig;
use super::host_opening::HostOpening;
use super::member::MemberKeeper;
use super::metrics::{AgentHealth, AgentMetrics};
use super::opening::{BackupOpener, OpeningPort};
use super::readiness::{AgentReadiness, ReadinessNeed};
use super::restore_checks::RestoreChecker;
use super::restore_detector::RestoreDetector;
use super::transfer::MAX_TRANSFERS;
use super::watch::watch_assigned;
use lifeboat_archives::backup::{BackupLocationOpener, BackupRunner};
use lifeboat_archives::catalog::LocationLister;
use lifeboat_archives::keyring::Keyring;
use lifeboat_archives::location::LocationOpener;
use lifeboat_archives::location::probe::LocationProber;
use lifeboat_archives::report::StatusReporter;
use lifeboat_master::host::enter;
use lifeboat_master::host::guard_directory::GuardDirectory;
use lifeboat_master::host::highest_revision::HighestRevision;
use lifeboat_master::host::identity::{HostId, HostIdentityError, read_or_mint_host_id};
use lifeboat_master::host::last_comparison::LastComparison;
use lifeboat_master::host::lock::{HostLock, HostLockError};
use lifeboat_master::node::NodeArguments;
use lifeboat_process::version::VERSION;
use lifeboat_restore::objects::RestoreAgent;
use lifeboat_restore::objects::follow::RestoreFollower;
use lifeboat_restore::objects::unreachable::UnreachableLocations;

/// Until the API server is asked again for what the agent cannot work without.
const ASK_AGAIN: Duration = Duration::from_secs(3);

/// Why an agent without the flag carries out no restore.
const RESTORE_DISABLED: &str = "restores are disabled for the agent: set agent.restore.enabled in the chart's values";

/// Longest wait for an answer.
const ASK_DEADLINE: Duration = Duration::from_secs(15);

/// Why the agent ended other than by being told to.
#[derive(Debug, thiserror::Error)]
pub enum AgentError {
    /// No client for the API server.
    #[error(transparent)]
    Connection(#[from] ConnectionError),
    /// The address of the health server is taken.
    #[error("cannot listen on {address}: {source}")]
    Listen {
        address: SocketAddr,
        /// Why not.
        source: std::io::Error,
    },
    /// Signals cannot be received.
    #[error("cannot install signal handlers: {0}")]
    Signals(#[source] std::io::Error),
    /// The host's lock cannot be tried.
    #[error(transparent)]
    Lock(#[from] HostLockError),
    /// The host has no usable identity.
    #[error(transparent)]
    Identity(#[from] HostIdentityError),
    /// The spool of an earlier process cannot be removed.
    #[error("cannot empty the spool directory {path}: {source}", path = .path.display())]
    Spool {
        /// Its directory.
        path: PathBuf,
        /// Why not.
        source: std::io::Error,
    },
    /// A task that must run for ever ended.
    #[error("{0} stopped unexpectedly")]
    TaskEnded(&'static str),
}

/// Runs the agent until SIGTERM or SIGINT.
pub async fn run(config: AgentConfig) -> Result<(), AgentError> {
    let stop = stop_on_signal().map_err(AgentError::Signals)?;
    let (client, home) = connect(config.kubeconfig.as_deref(), "lifeboat-agent").await?;
    let namespace = config.namespace.clone().unwrap_or(home);
    tracing::info!(version = VERSION, node = %config.node, namespace, "starting");
    let readiness = Arc::new(AgentReadiness::default());
    let metrics = Arc::new(AgentMetrics::new(VERSION));
    let health = Arc::new(AgentHealth { readiness: Arc::clone(&readiness), metrics: Arc::clone(&metrics) });
    let mut server = JoinSet::new();
    if let Some(listener) = listen(config.listen).await? {
        server.spawn(serve_health(listener, Arc::clone(&health), CancellationToken::new()));
    }

    // One agent acts on a host. During a rollout the new one waits here, and begins where the old one ended.
    let lock = tokio::select! {
        () = stop.cancelled() => return Ok(()),
        lock = HostLock::acquire(&config.state_dir) => lock?,
    };
    readiness.mark_met(ReadinessNeed::HostLock);
    if server.is_empty() {
        // Whoever had the port had the lock too.
        let taken = || AgentError::Listen { address: config.listen, source: io::ErrorKind::AddrInUse.into() };
        let listener = listen(config.listen).await?.ok_or_else(taken)?;
        server.spawn(serve_health(listener, health, CancellationToken::new()));
    }
    let spool_dir = config.state_dir.join("spool");
    empty_spool(&spool_dir)?;
    if let Err(error) = none_if_missing(remove_remnants(&config.state_dir.join(crate::open_command::DIRECTORY))) {
        tracing::warn!(%error, "leftover copies of opened backups could not be removed from this node");
    }
    let host_id = read_or_mint_host_id(&config.state_dir)?;
    let cluster_uid = tokio::select! {
        () = stop.cancelled() => return Ok(()),
        uid = fetch_cluster_uid(&client, &readiness) => uid,
    };
    readiness.mark_met(ReadinessNeed::ClusterId);

    let parts = AgentParts { config, client, namespace, readiness, metrics, host_id, cluster_uid, spool_dir };
    let mut tasks = parts.start(&stop);
    let ended = tokio::select! {
        () = stop.cancelled() => Ok(()),
        _ = tasks.watches.join_next() => Err(AgentError::TaskEnded("a watch")),
        _ = tasks.keepers.join_next() => {
            Err(AgentError::TaskEnded("a background task (such as updating the EtcdMember or the keys)"))
        }
        _ = server.join_next() => Err(AgentError::TaskEnded("the health server")),
    };
    tracing::info!("stopping");
    stop.cancel();
    // Each watch waits for its own work to clear up, within bounds.
    while tasks.watches.join_next().await.is_some() {}
    drop(lock);
    ended
}

/// What everything is made of.
struct AgentParts {
    config: AgentConfig,
    client: Client,
    namespace: String,
    readiness: Arc<AgentReadiness>,
    metrics: Arc<AgentMetrics>,
    host_id: HostId,
    cluster_uid: String,
    spool_dir: PathBuf,
}

struct AgentTasks {
    watches: JoinSet<()>,
    keepers: JoinSet<()>,
}

impl AgentParts {
    fn start(self, stop: &CancellationToken) -> AgentTasks {
        let Self { config, client, namespace, readiness, metrics, host_id, cluster_uid, spool_dir } = self;
        let AgentConfig {
            node,
            namespace: _,
            kubeconfig,
            listen: _,
            state_dir,
            tools_dir,
            directories,
            directory_reserve_percent,
            restore,
            control_plane_files,
            host_arguments,
            host,
        } = config;
        let reporter = StatusReporter::new(client.clone(), &namespace, &node);
        let opener = LocationOpener::new(client.clone(), &namespace, directories)
            .with_directory_reserve_percent(directory_reserve_percent);
        let keyring = Arc::new(Keyring::open(client.clone(), &namespace, &state_dir));
        let highest = Arc::new(load_highest(&state_dir));
        let comparison = Arc::new(LastComparison::load(&state_dir));
        let detector = RestoreDetector::load(host.clone(), &state_dir);
        let guard = GuardDirectory::below(&state_dir);
        let runner = BackupRunner {
            opener: BackupLocationOpener::Api(opener.clone()),
            keyring: Arc::clone(&keyring),
            host: host.clone(),
            node: node.clone(),
            cluster_uid: cluster_uid.clone(),
            host_id: host_id.clone(),
            spool_dir: spool_dir.clone(),
            version: VERSION,
            control_plane_files,
            comparison: Arc::clone(&comparison),
            turn: Arc::new(Semaphore::new(1)),
            reading: Arc::new(Semaphore::new(1)),
        };
        let backups = BackupWorker::new(
            reporter.clone(),
            runner.clone(),
            opener.clone(),
            Arc::clone(&highest),
            Arc::clone(&detector),
            Arc::clone(&metrics),
        );
        let restore_disabled = if restore {
            host_arguments.host_program().and_then(enter::entry_obstacle)
        } else {
            Some(RESTORE_DISABLED.to_owned())
        };
        let opening = restore_disabled.is_none().then(OpeningPort::bind).transpose().unwrap_or_else(|error| {
            tracing::warn!(%error, "this agent cannot open backups");
            None
        });
        let out_of_reach = UnreachableLocations::default();
        let restorer = RestoreAgent {
            opener: opener.clone(),
            keyring: Arc::clone(&keyring),
            node: node.clone(),
            namespace: namespace.clone(),
            cluster_uid: cluster_uid.clone(),
            turn: Arc::default(),
            out_of_reach: out_of_reach.clone(),
            last_restore: detector.lookup(opener.clone()),
            host: NodeArguments::of(host_arguments, state_dir, tools_dir.clone()),
        };
        let backup_opener = Arc::new(BackupOpener {
            opener: opener.clone(),
            client: client.clone(),
            node: node.clone(),
            program: HostOpening {
                node: node.clone(),
                cluster_uid: cluster_uid.clone(),
                host: restorer.host.clone(),
                unreachable: out_of_reach.clone(),
            },
            opening: Mutex::default(),
            own_turn: Mutex::default(),
            transfers: Semaphore::new(MAX_TRANSFERS),
        });
        let prober = LocationProber {
            opener: opener.clone(),
            cluster_uid: cluster_uid.clone(),
            host_id: host_id.clone(),
            node: node.clone(),
        };
        let cataloger = LocationLister {
            opener,
            client: client.clone(),
            reporter: reporter.clone(),
            namespace: namespace.clone(),
            node: node.clone(),
            cluster_uid,
            host_id: host_id.clone(),
            keyring: Arc::clone(&keyring),
        };
        let locations = LocationWorker::new(reporter.clone(), prober, cataloger, Arc::clone(&detector));
        let mut watches = JoinSet::new();
        watches.spawn(watch_assigned(
            client.clone(),
            namespace.clone(),
            node.clone(),
            Arc::clone(&readiness),
            Arc::new(backups),
            stop.clone(),
        ));
        watches.spawn(watch_assigned(
            client.clone(),
            namespace.clone(),
            node.clone(),
            Arc::clone(&readiness),
            Arc::new(locations),
            stop.clone(),
        ));
        let mut keepers = JoinSet::new();
        // One that may not restore says so when it is asked.
        let restores = RestoreWorker::new(reporter.clone(), restorer.clone(), restore_disabled.clone());
        watches.spawn(watch_assigned(
            client.clone(),
            namespace.clone(),
            node.clone(),
            Arc::clone(&readiness),
            Arc::new(restores),
            stop.clone(),
        ));
        if restore {
            keepers.spawn(RestoreFollower::new(restorer, client.clone(), &reporter).run());
        } else if let Err(error) = guard.release() {
            tracing::warn!(%error, "restores are disabled, but the guard could not be removed from this node");
        }
        keepers.spawn(keyring.keep());
        let checker = RestoreChecker::new(client.clone(), namespace.clone());
        let opening_port = opening.as_ref().map(|port| port.number);
        if let Some(port) = opening {
            let rehearsals = RehearsalWorker {
                reporter: reporter.clone(),
                backups: Arc::clone(&backup_opener),
                runner,
                restores: Arc::clone(&detector),
            };
            let recoveries =
                RecoveryWorker { reporter: reporter.clone(), backups: Arc::clone(&backup_opener), kubeconfig };
            watches.spawn(watch_assigned(
                client.clone(),
                namespace.clone(),
                node.clone(),
                Arc::clone(&readiness),
                Arc::new(rehearsals),
                stop.clone(),
            ));
            watches.spawn(watch_assigned(
                client.clone(),
                namespace,
                node.clone(),
                Arc::clone(&readiness),
                Arc::new(recoveries),
                stop.clone(),
            ));
            keepers.spawn(backup_opener.run(port));
        }
        let member = MemberKeeper {
            node,
            client,
            reporter,
            host,
            tools_dir,
            spool_dir,
            host_id,
            highest,
            comparison,
            restores: detector,
            guard,
            restore_disabled: restore_disabled
                .map(|words| format!("{words}, or run `lifeboat restore create` on a control-plane node")),
            opening_port,
            out_of_reach,
            metrics,
            readiness,
            version: VERSION,
        };
        keepers.spawn(member.run(checker));
        AgentTasks { watches, keepers }
    }
}

/// The port for probes, unless another process has it: on the host's network that is the agent that is to end first.
async fn listen(address: SocketAddr) -> Result<Option<TcpListener>, AgentError> {
    match TcpListener::bind(address).await {
        Ok(listener) => Ok(Some(listener)),
        Err(error) if error.kind() == io::ErrorKind::AddrInUse => Ok(None),
        Err(source) => Err(AgentError::Listen { address, source }),
    }
}

/// Whoever spooled before has ended: the host's lock is ours. A spool that is a file system of its own stays, emptied.
fn empty_spool(path: &Path) -> Result<(), AgentError> {
    match std::fs::remove_dir_all(path) {
        Ok(()) => Ok(()),
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::ResourceBusy) => Ok(()),
        Err(source) => Err(AgentError::Spool { path: path.to_owned(), source }),
    }
}

/// A damaged file must not keep backups from being taken; the next heartbeat writes it anew.
fn load_highest(state_dir: &Path) -> HighestRevision {
    HighestRevision::load(state_dir).unwrap_or_else(|error| {
        tracing::warn!(%error, "the highest observed revision could not be read");
        HighestRevision::unknown(state_dir)
    })
}

/// The UID of kube-system: what a cluster is known by in a bucket.
async fn fetch_cluster_uid(client: &Client, readiness: &AgentReadiness) -> String {
    let namespaces: Api<Namespace> = Api::all(client.clone());
    loop {
        let words = match timeout(ASK_DEADLINE, namespaces.get("kube-system")).await {
            Ok(Ok(namespace)) => match namespace.uid() {
                Some(uid) => return uid,
                None => "the namespace has no UID".to_owned(),
            },
            Ok(Err(error)) => describe_api_error(&error),
            Err(_elapsed) => "the request to the API server timed out".to_owned(),
        };
        tracing::warn!(error = words, "waiting for namespace kube-system");
        readiness.mark_failing(ReadinessNeed::ClusterId, &words);
        tokio::time::sleep(ASK_AGAIN).await;
    }
}
