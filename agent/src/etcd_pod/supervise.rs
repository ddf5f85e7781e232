//! The supervisor's loop: before etcd, etcd, and what happens while it runs. Starts and ends processes; decides nothing
//! about data.

use std::ffi::OsString;
use std::os::unix::process::ExitStatusExt;
use std::process::{ExitCode, ExitStatus};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::future::OptionFuture;
use lifeboat_master::data_volume::exclusive_access::FileLock;
use lifeboat_master::data_volume::released_run::adopt_released_run;
use lifeboat_master::host::arguments::variable_of;
use lifeboat_master::host::child::child_command;
use lifeboat_master::waits::{LOOK_AGAIN, StopGrace};
use lifeboat_protocol::file::PendingRestore;
use lifeboat_restore::file::perform::{FileRestoreOutcome, read_pending};
use rustix::process::{Pid, Signal, WaitOptions, getpid, kill_process, set_child_subreaper, waitpid};
use tokio::process::Child;
use tokio::signal::unix::{Signal as Stream, SignalKind, signal};
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::child::{ChildCommand, ChildHandle};
use super::reinitialize::{find_run, has_new_data, reinitialize};
use super::settings::SupervisorSettings;
use super::work::{self, UnremovableCommand};

const REPEAT_EVERY: Duration = Duration::from_secs(60);

const PASSED: [(SignalKind, Signal); 6] = [
    (SignalKind::terminate(), Signal::TERM),
    (SignalKind::interrupt(), Signal::INT),
    (SignalKind::quit(), Signal::QUIT),
    (SignalKind::hangup(), Signal::HUP),
    (SignalKind::user_defined1(), Signal::USR1),
    (SignalKind::user_defined2(), Signal::USR2),
];

pub async fn supervise(settings: SupervisorSettings) -> Result<ExitCode, String> {
    let mut signals = SignalStreams::new().map_err(|error| format!("cannot install signal handlers: {error}"))?;
    // Orphans of etcd's come here, also where the pod's containers share their processes and this one is not the first.
    let _ = set_child_subreaper(Some(getpid()));
    let mut stuck = UnremovableCommand::default();
    // The lock of replaced data: a stray etcd that waits for it must not run on it.
    let mut _old: Option<FileLock> = None;
    loop {
        if let Some(code) = before_start(&settings, &mut signals, &mut _old, &mut stuck).await {
            return Ok(code);
        }
        if let Some(code) = serve(&settings, &mut signals, &mut stuck).await? {
            return Ok(code);
        }
    }
}

/// Everything that comes before etcd, until it may start or its member be re-initialised; the exit code where the
/// supervisor was asked to end.
async fn before_start(
    settings: &SupervisorSettings,
    signals: &mut SignalStreams,
    old: &mut Option<FileLock>,
    stuck: &mut UnremovableCommand,
) -> Option<ExitCode> {
    let mut said: Option<(String, Instant)> = None;
    loop {
        let stop = Arc::new(AtomicBool::new(false));
        let restored = tokio::select! {
            restored = work::restore_staged_file(settings, &stop) => restored,
            ended = signals.end() => {
                // It stops where it does no harm; the next start begins anew.
                stop.store(true, Ordering::Relaxed);
                return Some(ended);
            }
        };
        let hold = match restored {
            Ok(FileRestoreOutcome::Nothing) => None,
            Ok(FileRestoreOutcome::Restored { result, old: lock }) => {
                *old = lock;
                let kept = result.old_data.as_ref().map(|path| format!("; the old data is kept in {}", path.display()));
                tracing::info!("{}{}", result.message, kept.unwrap_or_default());
                None
            }
            Ok(FileRestoreOutcome::Held) => {
                work::refuse_beside_hold(settings, stuck);
                Some(
                    "a restore failed; see the file restore-result. The other control-plane nodes may already be \
                     restored, so etcd stays stopped until you run `lifeboat etcd restore --abort`, or restore again \
                     with `lifeboat etcd restore --file FILE`"
                        .to_owned(),
                )
            }
            Err(error) => {
                tracing::error!(%error, "the restore did not complete");
                Some(format!("the restore did not complete: {error}"))
            }
        };
        let words = hold.or_else(|| why_not_to_start(settings, stuck))?;
        let is_new = said.as_ref().is_none_or(|(last, at)| *last != words || at.elapsed() > REPEAT_EVERY);
        if is_new {
            tracing::warn!("etcd is not started: {words}");
            said = Some((words, Instant::now()));
        }
        tokio::select! {
            () = tokio::time::sleep(LOOK_AGAIN) => {}
            ended = signals.end() => return Some(ended),
        }
    }
}

fn why_not_to_start(settings: &SupervisorSettings, stuck: &mut UnremovableCommand) -> Option<String> {
    let begun = adopt_released_run(&settings.place).and_then(|()| find_run(&settings.place));
    match begun {
        Err(error) => Some(error.to_string()),
        Ok(Some(_)) => None,
        Ok(None) if work::take_command(settings, stuck) || work::may_start(settings) => None,
        Ok(None) => Some(
            "its data directory is empty, and with this manifest etcd would start a new, empty cluster. If the other \
             members are still running, use `lifeboat member repair`. If all members have lost their data, use \
             `lifeboat etcd restore`. To create a new cluster, pass --allow-new-cluster to the supervisor"
                .to_owned(),
        ),
    }
}

fn spawn(line: &[OsString]) -> Result<Child, String> {
    let [program, arguments @ ..] = line else { return Err("no command to run".to_owned()) };
    let mut command = tokio::process::Command::from(child_command(program));
    // etcd ends where a variable says what a flag says too; flags are added for a member that joins.
    for flag in arguments.iter().filter_map(|word| word.to_str()?.strip_prefix("--")?.split('=').next()) {
        command.env_remove(variable_of(flag));
    }
    let started = command.args(arguments).spawn();
    started.map_err(|error| format!("{} cannot be started: {error}", program.display()))
}

/// Runs etcd until it ends, and re-initialises its member if that is asked for or was begun. Nothing comes back where
/// etcd is held and it has to be seen anew whether it may start.
async fn serve(
    settings: &SupervisorSettings,
    signals: &mut SignalStreams,
    stuck: &mut UnremovableCommand,
) -> Result<Option<ExitCode>, String> {
    let failed = |error: std::io::Error| format!("cannot wait for the etcd process: {error}");
    let (orders, mut placed) = mpsc::channel(1);
    let handle = ChildHandle { runs: Arc::default(), orders };
    let mut is_rejoining = !matches!(find_run(&settings.place), Ok(None)) || work::take_command(settings, stuck);
    let rejoin = || OptionFuture::from(Some(Box::pin(reinitialize(settings, handle.clone()))));
    let mut rejoined = if is_rejoining { rejoin() } else { OptionFuture::from(None) };
    // Where it crashes again and again, nothing could be asked beside it.
    let is_held = is_rejoining && !has_new_data(&settings.place);
    let mut child = if is_held { None } else { Some(spawn(&settings.line)?) };
    handle.runs.store(!is_held, Ordering::Relaxed);
    let after_restore = work::settle_restore(settings);
    tokio::pin!(after_restore);
    let mut is_settled = false;
    let mut look = tokio::time::interval(LOOK_AGAIN);
    loop {
        tokio::select! {
            status = wait(&mut child) => return status.map(|status| Some(exit_code(status))).map_err(failed),
            passed = signals.next() => match &child {
                Some(child) => {
                    send(child, passed);
                    reap_orphans(child);
                }
                None => if let Some(code) = code_of_end(passed) {
                    return Ok(Some(code));
                },
            },
            () = &mut after_restore, if !is_settled => is_settled = true,
            Some((order, done)) = placed.recv() => {
                if let Some(mut running) = child.take() {
                    stop(&mut running).await.map_err(failed)?;
                }
                if let ChildCommand::Start(line) = order {
                    child = Some(spawn(&line)?);
                }
                handle.runs.store(child.is_some(), Ordering::Relaxed);
                let _ = done.send(());
            }
            _ = &mut rejoined, if is_rejoining => {
                is_rejoining = false;
                if child.is_none() {
                    return Ok(None);
                }
            }
            _ = look.tick() => match &child {
                Some(child) => {
                    reap_orphans(child);
                    if !is_rejoining && work::take_command(settings, stuck) {
                        is_rejoining = true;
                        rejoined = rejoin();
                    }
                }
                // A restore takes the place of whatever waits here.
                None => if !matches!(read_pending(&settings.place), Ok(PendingRestore::Nothing)) {
                    return Ok(None);
                },
            },
        }
    }
}

/// Waits for the end of etcd, for ever where it does not run.
async fn wait(child: &mut Option<Child>) -> std::io::Result<ExitStatus> {
    match child {
        Some(child) => child.wait().await,
        None => std::future::pending().await,
    }
}

async fn stop(child: &mut Child) -> std::io::Result<ExitStatus> {
    send(child, Signal::TERM);
    match tokio::time::timeout(StopGrace::ONE_MASTER.etcd, child.wait()).await {
        Ok(status) => status,
        Err(_elapsed) => {
            child.start_kill()?;
            child.wait().await
        }
    }
}

fn send(child: &Child, signal: Signal) {
    let pid = child.id().and_then(|id| i32::try_from(id).ok()).and_then(Pid::from_raw);
    if let Some(pid) = pid {
        // It may have ended this moment; its status tells.
        let _ = kill_process(pid, signal);
    }
}

/// This process inherits every orphan below it; etcd itself is left to its own wait.
fn reap_orphans(child: &Child) {
    let own = std::process::id();
    let children = std::fs::read_to_string(format!("/proc/{own}/task/{own}/children")).unwrap_or_default();
    for pid in children.split_whitespace().filter_map(|pid| pid.parse::<u32>().ok()) {
        if Some(pid) == child.id() {
            continue;
        }
        if let Some(pid) = i32::try_from(pid).ok().and_then(Pid::from_raw) {
            let _ = waitpid(Some(pid), WaitOptions::NOHANG);
        }
    }
}

/// The code a shell would show: etcd's own, or 128 and the signal that ended it.
fn exit_code(status: ExitStatus) -> ExitCode {
    let code = status.code().or_else(|| status.signal().map(|signal| 128 + signal)).unwrap_or(1);
    ExitCode::from(u8::try_from(code).unwrap_or(1))
}

struct SignalStreams(Vec<(Stream, Signal)>);

impl SignalStreams {
    fn new() -> std::io::Result<Self> {
        PASSED.into_iter().map(|(kind, passed)| Ok((signal(kind)?, passed))).collect::<std::io::Result<_>>().map(Self)
    }

    async fn next(&mut self) -> Signal {
        std::future::poll_fn(|context| {
            for (stream, passed) in &mut self.0 {
                if stream.poll_recv(context).is_ready() {
                    return std::task::Poll::Ready(*passed);
                }
            }
            std::task::Poll::Pending
        })
        .await
    }

    /// The first signal that asks to end, where there is no etcd to pass others on to.
    async fn end(&mut self) -> ExitCode {
        loop {
            if let Some(code) = code_of_end(self.next().await) {
                return code;
            }
        }
    }
}

fn code_of_end(signal: Signal) -> Option<ExitCode> {
    match signal {
        Signal::TERM => Some(143),
        Signal::INT => Some(130),
        Signal::QUIT => Some(131),
        _ => None,
    }
    .map(ExitCode::from)
}
