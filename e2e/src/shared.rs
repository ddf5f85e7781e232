//! Clusters that tests share, because starting one costs more than most scenarios do.
//!
//! Each test is a process, so a shared cluster belongs to a holder process, which the first test that needs it starts.
//! Tests hold a shared lock on a file while they use the cluster. The holder exits when the test runner has exited,
//! however that happened, or when no test has held the lock for [`IDLE_LIMIT`]; a later test starts another.

use std::fs::{self, File};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use lifeboat_testbed::{KubeletFront, TestRunner, Testbed};
use serde_json::Value;

use crate::cluster::{ClusterSetup, NAMESPACE, TestCluster, workspace};
use crate::fill::fill;
use crate::masters::BuildKind;
use crate::plugin_user::register_agents;
use crate::runs::SPOOL;
use crate::steps::{LIMIT, text};
use crate::wait::eventually;

/// Idling for longer costs more than starting again.
const IDLE_LIMIT: Duration = Duration::from_secs(600);
const POLL: Duration = Duration::from_millis(250);
/// Holds the path of the testbed, once tests may attach.
const READY: &str = "ready";
const USERS_LOCK: &str = "users.lock";

/// The clusters that can be shared. A test that stops, restarts or fills anything starts a cluster of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum SharedCluster {
    /// Three nodes without a controller manager, used by several tests at once.
    Plain,
    /// One node with 64 MiB of objects, so that an archive has several parts. Used by several tests at once.
    Filled,
    /// One complete node whose agent opens backups and plans restores. Tests take turns, and each finds no objects of
    /// Lifeboat but its own.
    Exclusive,
}

impl SharedCluster {
    const fn name(self) -> &'static str {
        match self {
            Self::Plain => "plain",
            Self::Filled => "filled",
            Self::Exclusive => "exclusive",
        }
    }

    fn setup(self) -> ClusterSetup {
        let name = format!("shared-{}", self.name());
        match self {
            Self::Plain => ClusterSetup::three_nodes(&name),
            Self::Filled => ClusterSetup::one_node(&name),
            Self::Exclusive => ClusterSetup::restorable(&name, 1),
        }
    }

    /// Where its locks and the holder's log are.
    fn state_dir(self, runner: TestRunner) -> PathBuf {
        runs_dir().join(runner.to_string()).join(self.name())
    }

    /// Attaches to the cluster, and starts it if necessary. `name` is one word that no other test uses; the test's
    /// objects are named `name` or `name-…`.
    pub async fn attach(self, name: &str) -> Result<TestCluster> {
        ensure!(name.chars().all(|c| c.is_ascii_alphanumeric()), "{name:?} must be one word");
        let (bed, locks) = tokio::task::spawn_blocking(move || self.find_or_start()).await??;
        File::create_new(bed.dir().join(format!("test-{name}")))
            .with_context(|| format!("another test has used the name {name:?} on this cluster"))?;
        let mut cluster =
            TestCluster::on_testbed(bed, NAMESPACE.into(), BuildKind::Release.directory(), self.setup().restores);
        if self == Self::Exclusive {
            // A test that failed has left its objects.
            cluster.delete_own_objects().await?;
        }
        cluster.lease = Some(SharedLease { name: name.to_owned(), _locks: locks });
        Ok(cluster)
    }

    fn find_or_start(self) -> Result<(Testbed, Vec<File>)> {
        remove_finished_runs();
        let runner = TestRunner::current()?;
        let dir = self.state_dir(runner);
        fs::create_dir_all(&dir)?;
        let users = File::create(dir.join(USERS_LOCK))?;
        users.lock_shared()?;
        let turn = File::create(dir.join("turn.lock"))?;
        turn.lock()?;
        let bed = attach_if_ready(&dir).or_else(|_| self.start_holder(runner))?;
        Ok((bed, if self == Self::Exclusive { vec![users, turn] } else { vec![users] }))
    }

    fn start_holder(self, runner: TestRunner) -> Result<Testbed> {
        let dir = self.state_dir(runner);
        let log = File::create(dir.join("holder.log"))?;
        let mut holder = Command::new(BuildKind::WithCrashPoints.program("lifeboat-shared-cluster")?)
            .args([self.name(), &runner.to_string()])
            // The runner waits for the pipes of a test, and kills its process group after a timeout.
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .process_group(0)
            .spawn()?;
        // Every step of the holder's start has a timeout.
        while holder.try_wait()?.is_none() {
            if let Ok(bed) = attach_if_ready(&dir) {
                return Ok(bed);
            }
            std::thread::sleep(POLL);
        }
        bail!("the shared cluster did not start: {}", fs::read_to_string(dir.join("holder.log"))?)
    }

    async fn start(self) -> Result<(TestCluster, Vec<KubeletFront>)> {
        let mut cluster = TestCluster::start(self.setup()).await?;
        let mut kubelets = vec![];
        match self {
            Self::Plain => {}
            Self::Filled => fill(&cluster, 64).await?,
            Self::Exclusive => {
                // Rehearsals keep snapshots in the spool, however full this machine's disk is.
                let node = cluster.node_names().remove(0);
                cluster.node(&node)?.mount_tmpfs(SPOOL, "256m").await?;
                cluster.start_agent(&node).await?;
                kubelets = register_agents(&cluster).await?;
            }
        }
        Ok((cluster, kubelets))
    }
}

fn runs_dir() -> PathBuf {
    workspace().join("target/testbed/shared")
}

fn attach_if_ready(state_dir: &Path) -> Result<Testbed> {
    Testbed::attach(Path::new(&fs::read_to_string(state_dir.join(READY))?))
}

fn remove_finished_runs() {
    for run in fs::read_dir(runs_dir()).into_iter().flatten().flatten() {
        if run.file_name().to_string_lossy().parse().is_ok_and(|runner: TestRunner| !runner.is_alive()) {
            // Another test may be removing it too.
            let _ = fs::remove_dir_all(run.path());
        }
    }
}

/// The holder: owns a cluster for as long as tests need it.
pub async fn hold(shared: SharedCluster, runner: TestRunner) -> Result<()> {
    let runner_exits = async {
        while runner.is_alive() {
            tokio::time::sleep(POLL).await;
        }
    };
    let dir = shared.state_dir(runner);
    // Dropping the cluster stops all of it.
    tokio::select! {
        () = runner_exits => Ok(()),
        result = hold_until_idle(shared, &dir) => result,
    }
}

async fn hold_until_idle(shared: SharedCluster, state_dir: &Path) -> Result<()> {
    let (mut cluster, _kubelets) = shared.start().await?;
    fs::write(state_dir.join(READY), cluster.bed.dir().as_os_str().as_encoded_bytes())?;
    let users = File::open(state_dir.join(USERS_LOCK))?;
    let mut last_used = Instant::now();
    loop {
        if users.try_lock().is_err() {
            last_used = Instant::now();
        } else if last_used.elapsed() > IDLE_LIMIT {
            // Under the lock, so that no test attaches meanwhile.
            return Ok(fs::remove_file(state_dir.join(READY))?);
        } else {
            users.unlock()?;
        }
        cluster.restart_ended().await?;
        tokio::time::sleep(POLL).await;
    }
}

/// One test's use of a shared cluster.
pub(crate) struct SharedLease {
    name: String,
    _locks: Vec<File>,
}

impl SharedLease {
    /// Whether an object belongs to this test.
    pub(crate) fn covers(&self, object: &Value) -> bool {
        text(object, "/metadata/name").split('-').next() == Some(&self.name)
    }
}

impl TestCluster {
    /// Deletes what would keep the operator and the agents busy. Without a lease that is every such object.
    pub(crate) async fn delete_own_objects(&self) -> Result<()> {
        // Schedules and locations create backups, so backups go last.
        for resource in ["etcdrec", "etcdr", "etcdbs", "etcdbl", "etcdb"] {
            eventually(&format!("every {resource} to be deleted"), LIMIT, async || {
                for object in self.list(resource).await? {
                    self.api.delete(resource, text(&object, "/metadata/name")).await?;
                }
                anyhow::Ok(self.list(resource).await?.is_empty().then_some(()))
            })
            .await?;
        }
        Ok(())
    }

    /// The last lines that the operator and the agents logged about this test's objects.
    pub(crate) fn shared_log_lines(&self) -> String {
        let name = self.lease.as_ref().map_or("", |lease| &lease.name);
        let agents = self.node_names().into_iter().map(|node| format!("{node}/agent.log"));
        let last_lines = |log: String| {
            let all = fs::read_to_string(self.bed.dir().join("logs").join(&log)).unwrap_or_default();
            let lines: Vec<&str> = all.lines().filter(|line| line.contains(name)).collect();
            format!("--- {log}\n{}\n", lines[lines.len().saturating_sub(15)..].join("\n"))
        };
        agents.chain(["hub/operator-0.log".to_owned()]).map(last_lines).collect()
    }
}
