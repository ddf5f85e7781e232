//! The background process that finishes this node's restore once the other nodes have joined, so that the user's
//! command can return. It holds the node's lock only while it acts, so `restore cancel` needs no way to signal it.

use std::ffi::OsString;
use std::process::Stdio;
use std::sync::Arc;
use std::time::{Duration, Instant};

use lifeboat_master::control_plane::services::ServiceManager;
use lifeboat_master::data_volume::error::DataVolumeError;
use lifeboat_master::data_volume::exclusive_access::{FileLock, lock_file};
use lifeboat_master::node::NodeArguments;
use lifeboat_master::runtime::ControlPlaneRuntime;
use lifeboat_master::waits::{LOOK_AGAIN, wait_until};
use tokio::process::Command;
use tokio_util::sync::CancellationToken;

use super::host::{DataState, Host};
use super::record::{Phase, Record, RecordDirectory};
use super::steps::{Progress, advance};
use super::{failed, ignore_hangup, interruptible, is_in_progress};
use crate::etcd_commands::CommandError;

/// Turns `restore join --file` into the background process.
const VARIABLE: &str = "LIFEBOAT_FILE_RESTORE_WORKER";
const START_TIMEOUT: Duration = Duration::from_secs(10);
/// A restore that was abandoned must not resume by itself when the other nodes happen to be down weeks later.
const LIFETIME: Duration = Duration::from_secs(24 * 3600);

pub fn is_worker() -> bool {
    std::env::var_os(VARIABLE).is_some()
}

fn lock_worker(directory: &RecordDirectory) -> Result<FileLock, DataVolumeError> {
    lock_file(&directory.worker_lock(), "the restore is already continuing in the background")
}

fn is_running(host: &Host) -> Result<bool, CommandError> {
    match lock_worker(&host.directory) {
        Ok(_) => Ok(false),
        Err(DataVolumeError::InUse(_)) => Ok(true),
        Err(error) => Err(error.into()),
    }
}

/// Starts the background process, unless it is running.
pub async fn launch(host: &Host, record: &Record) -> Result<(), CommandError> {
    if is_running(host)? {
        return Ok(());
    }
    let cannot = |error: std::io::Error| failed(format!("the background process cannot be started: {error}"));
    let program = std::env::current_exe().map_err(cannot)?;
    let mut file = OsString::from("--file=");
    file.push(&record.file);
    let arguments = ["restore".into(), "join".into(), file, format!("--code={}", record.join_code).into()];
    let mut variables = host.given.environment();
    variables.retain(|(name, _)| name.starts_with("LIFEBOAT_"));
    variables.push((VARIABLE, "1".to_owned()));
    // systemd may kill all processes of a login session when it ends, so a unit is preferred.
    if ServiceManager::find() == ServiceManager::Systemd {
        let mut unit = Command::new("systemd-run");
        unit.args(["--quiet", "--collect", "--description=Lifeboat restore from a file"]);
        unit.args(variables.iter().map(|(name, value)| format!("--setenv={name}={value}")));
        unit.arg("--").arg(&program).args(&arguments).stdin(Stdio::null()).kill_on_drop(true);
        let output = tokio::time::timeout(START_TIMEOUT, unit.output()).await;
        if matches!(output, Ok(Ok(output)) if output.status.success())
            && wait_until(START_TIMEOUT, || is_running(host)).await?
        {
            return Ok(());
        }
    }
    let mut child = Command::new(&program);
    child.args(&arguments).envs(variables).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    child.spawn().map_err(cannot)?;
    if wait_until(START_TIMEOUT, || is_running(host)).await? {
        return Ok(());
    }
    Err(failed("the background process did not start"))
}

pub async fn run(given: &NodeArguments, cancel: &CancellationToken) -> Result<(), CommandError> {
    // Fails under systemd, which has already started a new session.
    let _ = rustix::process::setsid();
    ignore_hangup()?;
    let directory = RecordDirectory::of(given);
    let _lock = lock_worker(&directory)?;
    let (started, mut logged) = (Instant::now(), String::new());
    while is_in_progress(given) && !cancel.is_cancelled() {
        if started.elapsed() > LIFETIME {
            directory.say("Stopped waiting after 24 hours. Repeat the command, or run `lifeboat restore cancel`");
            break;
        }
        let (message, pause) =
            match interruptible(cancel, async { step(&Host::lock(given).await?, cancel).await }).await {
                Ok(None) => break,
                Ok(Some(message)) => (message, LOOK_AGAIN),
                Err(error) => (format!("The restore could not continue: {error}"), 5 * LOOK_AGAIN),
            };
        if message != logged {
            directory.say(&message);
            logged = message;
        }
        let _ = tokio::time::timeout(pause, cancel.cancelled()).await;
    }
    Ok(())
}

/// Returns what the restore is waiting for, or nothing if this process has no more to do.
async fn step(host: &Arc<Host>, cancel: &CancellationToken) -> Result<Option<String>, CommandError> {
    let Some(mut record) = host.record.clone().filter(|record| record.phase == Phase::Waiting) else { return Ok(None) };
    let obstacle = match host.data_state(&record)? {
        DataState::Unprepared => Some("The staged data no longer exists"),
        // Only the user may stop pods that somebody has started again.
        DataState::Prepared if !host.runtime(&record)?.look().map_err(failed)?.held => {
            Some("The manifests of the control plane were put back")
        }
        DataState::Prepared | DataState::Swapping | DataState::Replaced => None,
    };
    if let Some(obstacle) = obstacle {
        host.say(&format!("{obstacle}. Repeat the command, or run `lifeboat restore cancel`"));
        return Ok(None);
    }
    Ok(match advance(host, &mut record, Duration::ZERO, cancel).await? {
        Progress::OldClusterRuns(nodes) => Some(format!("Waiting: the old etcd still runs on {}", nodes.join(", "))),
        Progress::NoLeader(_) => Some("Waiting for the restored etcd to have quorum".to_owned()),
        Progress::Finished(_) => {
            host.say(&format!("Restore {} is complete on this node", record.id()));
            None
        }
    })
}
