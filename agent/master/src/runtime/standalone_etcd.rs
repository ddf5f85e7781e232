//! An etcd that the executor runs by itself, for as long as it lives: whatever ends the executor ends that etcd too,
//! and no other process is taken for it.

use std::io;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use crate::control_plane::pods::ETCD;
use crate::data_volume::layout::EtcdDirectories;
use crate::data_volume::new_data::DataOwner;
use crate::host::child::child_command;
use crate::host::host_launch::host_launch_of;
use crate::host::static_pod::parse_static_pod;
use crate::waits::LOOK_OFTEN;
use lifeboat_protocol::next_step::EtcdClients;
use rustix::process::{Pid, Signal, kill_process};

/// How etcd is started: as its manifest says, but on the data of `place` and without its container, by the data's
/// owner.
pub fn etcd_command(
    program: &Path,
    manifest: &str,
    place: &EtcdDirectories,
    clients: EtcdClients,
) -> Result<Command, String> {
    let pod = parse_static_pod(manifest).map_err(|error| error.to_string())?;
    let container = pod.container_running(ETCD).ok_or("no container in etcd's manifest runs etcd")?;
    let mut line = host_launch_of(&pod, container)?;
    // Whatever is mounted where: the data that was put in place, and no other.
    line.overrule("data-dir", &place.data_dir.to_string_lossy());
    if let Some(wal_dir) = &place.wal_dir {
        line.overrule("wal-dir", &wal_dir.to_string_lossy());
    }
    if clients == EtcdClients::Loopback {
        let url = line.loopback.clone();
        line.overrule("listen-client-urls", &url);
    }
    let mut command = child_command(program);
    // Nothing of the executor's own, above all not where systemd hears that a service is ready.
    command.args(line.arguments).env_clear().envs(line.environment).current_dir("/").stdin(Stdio::null());
    DataOwner::of(place).map_err(|error| error.to_string())?.run(&mut command);
    Ok(command)
}

/// A process that ends with this one, or when this is dropped.
#[derive(Debug)]
pub struct StandaloneEtcd {
    id: u32,
    /// Asks it to end, and says how long it has.
    ask: Sender<Duration>,
    /// Started it, and waits for it: the kernel ends the process with the thread that started it.
    thread: JoinHandle<String>,
}

impl StandaloneEtcd {
    /// Starts it. Its words go where this process's own go.
    pub fn start(command: Command) -> io::Result<Self> {
        let (ask, asked) = channel();
        let (tell, told) = channel();
        let thread = std::thread::Builder::new().name(ETCD.to_owned()).spawn(move || run(command, &tell, &asked))?;
        let id = told.recv().map_err(io::Error::other)??;
        Ok(Self { id, ask, thread })
    }

    pub const fn id(&self) -> u32 {
        self.id
    }

    pub fn runs(&self) -> bool {
        !self.thread.is_finished()
    }

    /// Ends it: politely, and for good after `patience`. Says how it ended.
    pub async fn end(self, patience: Duration) -> String {
        // One that has ended hears nothing any more.
        let _ = self.ask.send(patience);
        let joined = tokio::task::spawn_blocking(move || self.thread.join()).await;
        joined.ok().and_then(Result::ok).unwrap_or_default()
    }
}

fn run(mut command: Command, tell: &Sender<io::Result<u32>>, asked: &Receiver<Duration>) -> String {
    let started = command.spawn();
    let _ = tell.send(started.as_ref().map(Child::id).map_err(|error| io::Error::new(error.kind(), error.to_string())));
    let Ok(mut child) = started else { return String::new() };
    let mut kill_at: Option<Instant> = None;
    loop {
        match child.try_wait() {
            Ok(Some(status)) => return status.to_string(),
            Ok(None) => {}
            Err(error) => return error.to_string(),
        }
        if kill_at.is_some_and(|at| Instant::now() >= at) {
            let _ = child.kill();
        }
        match asked.recv_timeout(LOOK_OFTEN) {
            Ok(patience) => {
                terminate(&child);
                kill_at = Some(Instant::now() + patience);
            }
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => {
                // Nobody holds it any more.
                kill_at = kill_at.or(Some(Instant::now()));
                std::thread::sleep(LOOK_OFTEN);
            }
        }
    }
}

fn terminate(child: &Child) {
    if let Some(pid) = i32::try_from(child.id()).ok().and_then(Pid::from_raw) {
        // Nobody else waits for it, so the number is still its own.
        let _ = kill_process(pid, Signal::TERM);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sleeping() -> StandaloneEtcd {
        let mut command = Command::new("sleep");
        command.arg("60");
        StandaloneEtcd::start(command).unwrap()
    }

    #[tokio::test]
    async fn it_runs_until_it_is_ended_or_nobody_wants_it() {
        let own = sleeping();
        assert!(own.runs() && Path::new(&format!("/proc/{}", own.id())).exists());
        assert!(own.end(Duration::from_secs(30)).await.contains("signal: 15"));
        let forgotten = sleeping();
        let process = format!("/proc/{}", forgotten.id());
        drop(forgotten);
        let begun = Instant::now();
        while Path::new(&process).exists() {
            assert!(begun.elapsed() < Duration::from_secs(10), "{process} goes on");
            tokio::time::sleep(LOOK_OFTEN).await;
        }
        assert!(StandaloneEtcd::start(Command::new("/nonexistent/etcd")).is_err());
    }

    #[tokio::test]
    async fn one_that_ends_by_itself_says_how() {
        let mut command = Command::new("sh");
        command.args(["-c", "exit 7"]);
        let own = StandaloneEtcd::start(command).unwrap();
        while own.runs() {
            tokio::time::sleep(LOOK_OFTEN).await;
        }
        assert!(own.end(Duration::ZERO).await.contains('7'));
    }

    #[test]
    fn it_is_told_where_the_data_lies_and_to_keep_to_this_host() {
        let manifest = include_str!("../../../tests/data/kublr/etcd.manifest");
        let home = tempfile::tempdir().unwrap();
        let place = EtcdDirectories::in_directory(home.path());
        let of = |clients| {
            let command = etcd_command(Path::new("/tools/3.5/etcd"), manifest, &place, clients).unwrap();
            let words: Vec<String> = command.get_args().map(|word| word.to_string_lossy().into_owned()).collect();
            words.join(" ")
        };
        let data_dir = format!("--data-dir={}", home.path().display());
        assert!(of(EtcdClients::Configured).contains("--listen-client-urls https://0.0.0.0:2379"));
        let alone = of(EtcdClients::Loopback);
        assert!(alone.ends_with("--listen-client-urls=https://127.0.0.1:2379") && !alone.contains("0.0.0.0:2379"));
        assert!(alone.contains(&data_dir) && !alone.contains("/mnt/master-pd"));
    }
}
