//! The life of the process: caches first, then the lease, then the controllers, until it is told to stop.
//!
//! The only place that starts and ends tasks. Leadership lost is an error: the process ends and starts afresh.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use lifeboat_crds::OPERATOR_FIELD_MANAGER;
use lifeboat_process::connection::{ConnectionError, connect};
use lifeboat_process::health::serve_health;
use lifeboat_process::signals::stop_on_signal;
use lifeboat_process::version::VERSION;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use crate::apply::ObjectWriter;
use crate::assignments::RecentAssignments;
use crate::backups::BackupController;
use crate::config::OperatorConfig;
use crate::controller::{ControllerContext, run_controller};
use crate::events::event_queue;
use crate::health::OperatorHealth;
use crate::installation::keep_installation_key;
use crate::leadership::{LeaderElection, LeadershipLost};
use crate::locations::LocationController;
use crate::members::MemberController;
use crate::metrics::OperatorMetrics;
use crate::readiness::OperatorReadiness;
use crate::recoveries::RecoveryController;
use crate::restores::RestoreController;
use crate::schedules::{ScheduleController, tell_leaderless};
use crate::stores::{ObjectCaches, WatchObservers};

/// Longest wait for reconciles to end at shutdown, below the pod's 30 s of grace.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(12);
/// Longest wait for the last events.
const FAREWELL_TIMEOUT: Duration = Duration::from_secs(3);

/// Why the operator ended other than by being told to.
#[derive(Debug, thiserror::Error)]
pub enum OperatorError {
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
    /// Another operator leads, or the API server is away.
    #[error(transparent)]
    LeadershipLost(#[from] LeadershipLost),
    /// A task that must run for ever ended.
    #[error("{0} stopped unexpectedly")]
    TaskEnded(&'static str),
}

/// Runs the operator until SIGTERM or SIGINT.
pub async fn run(config: OperatorConfig) -> Result<(), OperatorError> {
    let stop = stop_on_signal().map_err(OperatorError::Signals)?;
    let (client, home) = connect(config.kubeconfig.as_deref(), OPERATOR_FIELD_MANAGER).await?;
    let namespace = config.namespace.clone().unwrap_or(home);
    tracing::info!(version = VERSION, namespace, "starting");

    let (stores, writers) = ObjectCaches::new(&namespace);
    let observers = WatchObservers { liveness: Arc::default(), readiness: Arc::new(OperatorReadiness::default()) };
    let (election, gate) = LeaderElection::new(client.clone(), &namespace, &config.pod_name);
    let mut election = election.with_readiness(observers.readiness.clone());
    let metrics = Arc::new(OperatorMetrics::new(stores.clone(), gate.clone()));

    let listener = TcpListener::bind(config.listen)
        .await
        .map_err(|source| OperatorError::Listen { address: config.listen, source })?;
    let health = OperatorHealth { readiness: observers.readiness.clone(), metrics: metrics.clone() };
    // Lives as long as the process, beyond `stop`: probes and scrapes are answered while it drains.
    let mut server = JoinSet::new();
    server.spawn(serve_health(listener, Arc::new(health), CancellationToken::new()));
    let mut watches = writers.watch(&client, &stores, &observers);

    tokio::select! {
        () = stop.cancelled() => return Ok(()),
        () = async {
            stores.wait_until_synced().await;
            election.campaign(async |words: &str| tell_leaderless(&client, &stores, words).await).await;
        } => {}
        _ = watches.join_next() => return Err(OperatorError::TaskEnded("a watch")),
        _ = server.join_next() => return Err(OperatorError::TaskEnded("the health server")),
    }

    let (events, publisher) = event_queue(client.clone(), &config.pod_name);
    let publisher = tokio::spawn(publisher.run());
    let context = Arc::new(ControllerContext {
        stores,
        liveness: observers.liveness,
        writer: ObjectWriter::new(client.clone(), &namespace, gate.clone()).with_readiness(observers.readiness),
        events,
        metrics,
        assignments: RecentAssignments::default(),
        worker_pod: config.worker_pod,
    });
    let drain = CancellationToken::new();
    let is_new = context.stores.backups.is_empty();
    let mut controllers = start_controllers(&context, &drain);
    controllers.spawn(keep_installation_key(client, namespace, is_new, gate, drain.clone()));

    tokio::select! {
        () = stop.cancelled() => {}
        lost = election.hold() => return Err(lost.into()),
        _ = controllers.join_next() => return Err(OperatorError::TaskEnded("a controller")),
        _ = watches.join_next() => return Err(OperatorError::TaskEnded("a watch")),
        _ = server.join_next() => return Err(OperatorError::TaskEnded("the health server")),
    }

    tracing::info!("stopping");
    drain.cancel();
    let drained = async { while controllers.join_next().await.is_some() {} };
    if timeout(DRAIN_TIMEOUT, drained).await.is_err() {
        tracing::warn!("a reconcile did not finish in time, and was aborted");
        controllers.shutdown().await;
    }
    election.release().await;
    // With the last sink the publisher ends, once it has told what is left.
    drop(context);
    if timeout(FAREWELL_TIMEOUT, publisher).await.is_err() {
        tracing::warn!("some events were not published");
    }
    Ok(())
}

fn start_controllers(context: &Arc<ControllerContext>, drain: &CancellationToken) -> JoinSet<()> {
    let mut controllers = JoinSet::new();
    controllers.spawn(run_controller::<LocationController>(context.clone(), drain.clone()));
    controllers.spawn(run_controller::<MemberController>(context.clone(), drain.clone()));
    controllers.spawn(run_controller::<ScheduleController>(context.clone(), drain.clone()));
    controllers.spawn(run_controller::<BackupController>(context.clone(), drain.clone()));
    controllers.spawn(run_controller::<RestoreController>(context.clone(), drain.clone()));
    controllers.spawn(run_controller::<RecoveryController>(context.clone(), drain.clone()));
    controllers
}
