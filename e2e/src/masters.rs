//! Three masters with the administrator's tools and nothing else of Lifeboat: no operator, no agents, etcd under the
//! supervisor. What a person would type on them, and what they would look at afterwards.

mod output;
mod setup;

use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use lifeboat_testbed::{EtcdLine, Signal, Testbed, TestbedNode, TestbedOptions};
use serde_json::Value;

pub use self::output::MasterCommandOutput;
pub use self::setup::{BuildKind, etcd_only, line_or, whole_control_plane, with_api};
use crate::schema;
use crate::wait::eventually;

/// etcd's data volume on every master.
pub const VOLUME: &str = "/var/lib/etcd";
/// Where manifests lie that nobody follows.
pub const MANIFESTS_OFF: &str = "/etc/kubernetes/manifests-off";
pub const LIFEBOAT: &str = "/opt/lifeboat/bin/lifeboat";
/// What a debug build reads the points from at which it kills itself.
pub const CRASH_FILE: &str = "/run/lifeboat/crash";
/// Pods that use etcd, in the order in which they are stopped.
const CLIENTS: [&str; 3] = ["kube-apiserver", "kube-controller-manager", "kube-scheduler"];
/// Revisions by which a restore goes beyond the highest seen.
pub const BUMP: i64 = 1_000_000_000;
/// Prefix of the keys that stand for objects on a testbed without an API server.
const MARKERS: &str = "/test/";
/// Longer than any command of the tools takes here.
const COMMAND: Duration = Duration::from_secs(180);
/// Within which a cluster serves again after its members were started.
const SERVES: Duration = Duration::from_secs(90);

/// The directories of the re-initialisations of a master's member.
pub fn member_runs(node: &TestbedNode) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(node.path(VOLUME).join("lifeboat")).into_iter().flatten().flatten();
    entries
        .filter(|entry| entry.file_name().to_string_lossy().starts_with("member-"))
        .map(|entry| entry.path())
        .collect()
}

/// Puts program and tools on every master, where `lifeboat install` would put them: of each line of etcd that was
/// built.
pub fn equip(bed: &Testbed, program: &Path) -> Result<()> {
    for node in bed.nodes() {
        put_program(node, program)?;
        for line in EtcdLine::ALL.into_iter().filter(|line| bed.binaries().of_line(*line, "etcd").exists()) {
            let tools = node.path("/opt/lifeboat/tools").join(line.name());
            std::fs::create_dir_all(&tools)?;
            for tool in ["etcd", "etcdutl"] {
                let built = bed.binaries().of_line(line, tool);
                // They are built in a directory of root's own, and etcd may be another user here.
                let store = built.canonicalize()?.parent().context("a program lies in a directory")?.to_owned();
                std::fs::set_permissions(store, std::fs::Permissions::from_mode(0o755))?;
                std::os::unix::fs::symlink(built, tools.join(tool))?;
            }
        }
    }
    Ok(())
}

/// Makes a program `lifeboat` on a master, in one step; what runs goes on as what it was.
pub fn put_program(node: &TestbedNode, program: &Path) -> Result<()> {
    let new = node.path(LIFEBOAT).with_extension("new");
    std::fs::create_dir_all(node.path("/opt/lifeboat/bin"))?;
    std::os::unix::fs::symlink(program, &new)?;
    Ok(std::fs::rename(new, node.path(LIFEBOAT))?)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EtcdStatusAnswer {
    pub cluster: u64,
    pub member: u64,
    pub leader: u64,
    pub revision: i64,
    pub is_learner: bool,
}

pub struct TestMasters {
    pub bed: Testbed,
}

impl TestMasters {
    /// Starts the masters and puts program and tools on them; etcd runs as kubeadm left it.
    pub async fn start(name: &str, line: EtcdLine, build: BuildKind) -> Result<Self> {
        Self::start_on(TestbedOptions { etcd_line: line, ..TestbedOptions::named(name) }, build).await
    }

    /// As [`Self::start`], on a bed of one's own wishes.
    pub async fn start_on(options: TestbedOptions, build: BuildKind) -> Result<Self> {
        let program = build.program("lifeboat")?;
        // What people call their own there.
        let own = ["/root", "/var/backups"].map(PathBuf::from);
        let node_dirs = own.into_iter().chain(options.node_dirs.iter().cloned()).collect();
        let bed = Testbed::start(TestbedOptions { node_dirs, ..options }).await?;
        equip(&bed, &program)?;
        Ok(Self { bed })
    }

    /// As [`Self::start_on`], with etcd under the supervisor on every master.
    pub async fn start_supervised(options: TestbedOptions, build: BuildKind) -> Result<Self> {
        let masters = Self::start_on(options, build).await?;
        masters.supervise(build).await?;
        Ok(masters)
    }

    /// Puts etcd under the supervisor on every master.
    pub async fn supervise(&self, build: BuildKind) -> Result<()> {
        for node in self.nodes() {
            self.run(node, &["etcd-pod", "install"]).await?.done()?;
            if build != BuildKind::Release {
                let manifest = node.path("/etc/kubernetes/manifests/etcd.yaml");
                let text = std::fs::read_to_string(&manifest)?;
                let env =
                    format!("\n    env:\n    - name: LIFEBOAT_CRASH_FILE\n      value: {CRASH_FILE}\n    image: ");
                ensure!(text.matches("\n    image: ").count() == 1, "{text}");
                std::fs::write(&manifest, text.replace("\n    image: ", &env))?;
            }
            self.wait_supervised(node, build).await?;
        }
        self.bed.etcd_healthy(SERVES).await
    }

    pub async fn wait_supervised(&self, node: &TestbedNode, build: BuildKind) -> Result<()> {
        eventually(&format!("etcd of {} under the supervisor", node.name), SERVES, async || {
            let pid = node.pod_pid("etcd").context("no pod")?;
            let line = std::fs::read_to_string(format!("/proc/{pid}/cmdline"))?;
            ensure!(line.starts_with(LIFEBOAT) && line.contains("etcd-pod"), "{line}");
            let environment = std::fs::read_to_string(format!("/proc/{pid}/environ"))?;
            ensure!(environment.contains(CRASH_FILE) == (build != BuildKind::Release), "not yet as it is to be");
            self.told(node).await.map(Some)
        })
        .await
        .with_context(|| node.pod_log_tail("etcd"))?;
        Ok(())
    }

    pub fn nodes(&self) -> &[TestbedNode] {
        self.bed.nodes()
    }

    /// Runs `lifeboat` on a master; what it prints for programs must be as its schema says.
    pub async fn run(&self, node: &TestbedNode, args: &[&str]) -> Result<MasterCommandOutput> {
        let said = self.run_program(node, LIFEBOAT, args).await?;
        if args.windows(2).any(|pair| pair == ["-o", "json"]) && !said.out.is_empty() {
            let wait = if args.contains(&"--wait") { " --wait" } else { "" };
            schema::check("output", &format!("{} {}{wait}", args[0], args[1]), &said.json()?)?;
        }
        Ok(said)
    }

    /// Runs `lifeboat etcd restore` on a master whose manifests were moved out of the kubelet's sight.
    pub async fn restore(&self, node: &TestbedNode, args: &[&str]) -> Result<MasterCommandOutput> {
        let mut all = vec!["etcd", "restore", "--manifest-dir", MANIFESTS_OFF];
        all.extend(args);
        self.run(node, &all).await
    }

    /// As [`Self::restore`], by a build that kills itself where [`Self::crash_at`] says; then the exit code is -1.
    pub async fn restore_until_crash(&self, node: &TestbedNode, args: &[&str]) -> Result<MasterCommandOutput> {
        let crash = format!("LIFEBOAT_CRASH_FILE={CRASH_FILE}");
        let mut all = vec![&crash, LIFEBOAT, "etcd", "restore", "--manifest-dir", MANIFESTS_OFF];
        all.extend(args);
        self.run_program(node, "env", &all).await
    }

    pub async fn run_program(&self, node: &TestbedNode, program: &str, args: &[&str]) -> Result<MasterCommandOutput> {
        let mut command = node.command(program);
        command.args(args).stdin(Stdio::null()).kill_on_drop(true);
        let ended = tokio::time::timeout(COMMAND, command.output()).await;
        let output = ended.with_context(|| format!("{program} {args:?} hangs on {}", node.name))??;
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let code = output.status.code().unwrap_or(-1);
        Ok(MasterCommandOutput { code, out: text(&output.stdout), err: text(&output.stderr) })
    }

    /// Stops everything on every master: what uses etcd first.
    pub async fn stop_all(&self) -> Result<()> {
        for pod in CLIENTS {
            futures::future::try_join_all(self.nodes().iter().map(|node| stop_now(node, pod))).await?;
        }
        futures::future::try_join_all(self.nodes().iter().map(|node| node.stop_pod("etcd"))).await?;
        Ok(())
    }

    pub async fn start_etcd(&self) -> Result<()> {
        for node in self.nodes() {
            node.start_pod("etcd").await?;
        }
        self.bed.etcd_healthy(SERVES).await
    }

    /// Starts the API servers and controller managers that the testbed has, if any, and waits until the API is ready.
    pub async fn start_api(&self) -> Result<()> {
        let options = self.bed.options();
        for node in &self.nodes()[..options.api_servers] {
            node.start_pod("kube-apiserver").await?;
            if options.controller_manager {
                node.start_pod("kube-controller-manager").await?;
            }
        }
        self.bed.api_ready(SERVES).await
    }

    /// Backs up the first node's etcd to a file, and copies that to the other nodes.
    pub async fn back_up_to_all(&self, file: &str) -> Result<()> {
        let first = &self.nodes()[0];
        self.run(first, &["etcd", "backup", "--file", file]).await?.done()?;
        self.copy_to_others(first, file)
    }

    /// Runs [`Self::restore`] for a file on the first node, then on the others with its order file. Returns the output
    /// of the first.
    pub async fn restore_on_all(&self, file: &str, flags: &[&str]) -> Result<MasterCommandOutput> {
        let (first, order) = (&self.nodes()[0], format!("{file}.order"));
        let output = self.restore(first, &[&["--file", file], flags].concat()).await?.done()?;
        self.copy_to_others(first, &order)?;
        for node in &self.nodes()[1..] {
            self.restore(node, &[&["--file", file, "--order", &order], flags].concat()).await?.done()?;
        }
        Ok(output)
    }

    /// The code of the restore from a file that is staged on a node, or else of the last one.
    pub async fn restore_code(&self, node: &TestbedNode, flags: &[&str]) -> Result<String> {
        let args = [&["etcd", "restore", "--status", "-o", "json"], flags].concat();
        let status = self.run(node, &args).await?.done()?.json()?;
        let code = status["code"].as_str().or(status["lastResult"]["code"].as_str());
        code.map(str::to_owned).with_context(|| format!("no code in {status:#}"))
    }

    /// Damages a master's database, so that its etcd ends at every start, and waits until it does.
    pub async fn damage(&self, node: &TestbedNode) -> Result<()> {
        node.stop_pod("etcd").await?;
        let database = node.path(VOLUME).join("member/snap/db");
        let mut bytes = std::fs::read(&database)?;
        bytes[..16384].fill(0xff);
        std::fs::write(&database, bytes)?;
        let from = self.log_end(node);
        node.start_pod("etcd").await?;
        // Two starts of the container at least.
        eventually("a crash loop", SERVES, async || {
            anyhow::Ok((self.log_from(node, from)?.matches("--- testbed starts").count() > 2).then_some(()))
        })
        .await
        .with_context(|| node.pod_log_tail("etcd"))
    }

    /// Creates a ConfigMap, or a key in etcd if the testbed has no API server.
    pub async fn create(&self, name: &str) -> Result<()> {
        if self.bed.options().api_servers == 0 {
            return self.bed.etcdctl(&self.nodes()[0], &["put", &format!("{MARKERS}{name}"), "a=b"]).await.map(drop);
        }
        self.bed.kubectl(&["-n", "default", "create", "configmap", name, "--from-literal=a=b"]).await.map(drop)
    }

    /// The names from [`Self::create`] that exist now, sorted.
    pub async fn created(&self) -> Result<Vec<String>> {
        if self.bed.options().api_servers == 0 {
            let keys = self.bed.etcdctl(&self.nodes()[0], &["get", "--prefix", "--keys-only", MARKERS]).await?;
            return Ok(keys.lines().filter_map(|key| key.strip_prefix(MARKERS)).map(str::to_owned).collect());
        }
        let args = ["-n", "default", "get", "configmaps", "-o", "jsonpath={.items[*].metadata.name}"];
        let names = self.bed.kubectl(&args).await?;
        Ok(names.split_whitespace().filter(|name| *name != "kube-root-ca.crt").map(str::to_owned).collect())
    }

    pub async fn told(&self, node: &TestbedNode) -> Result<EtcdStatusAnswer> {
        let endpoint = format!("--endpoints=https://{}:2379", node.ip);
        let args = ["endpoint", "status", "--command-timeout=3s", "-w", "json", &endpoint];
        let text = self.bed.etcdctl(node, &args).await?;
        let value: Value = serde_json::from_str(&text)?;
        let status = value.pointer("/0/Status").context("no status")?;
        let number = |path: &str| status.pointer(path).and_then(Value::as_u64).with_context(|| format!("no {path}"));
        Ok(EtcdStatusAnswer {
            cluster: number("/header/cluster_id")?,
            member: number("/header/member_id")?,
            leader: number("/leader").unwrap_or_default(),
            revision: i64::try_from(number("/header/revision")?)?,
            is_learner: status["isLearner"].as_bool().unwrap_or(false),
        })
    }

    /// Waits until a node's member serves linearizable reads, for which it needs a leader.
    pub async fn wait_leader(&self, node: &TestbedNode) -> Result<()> {
        eventually(&format!("a leader for {}", node.name), SERVES, async || {
            self.bed.etcdctl(node, &["endpoint", "health", "--command-timeout=3s"]).await.map(|_| Some(()))
        })
        .await
    }

    /// Waits until all members are voters of one cluster with the same content, and gives the cluster.
    pub async fn see_equal(&self) -> Result<u64> {
        eventually("all members to be equal", SERVES, async || {
            let told = futures::future::try_join_all(self.nodes().iter().map(|node| self.told(node))).await?;
            let first = told[0];
            ensure!(told.iter().all(|one| one.cluster == first.cluster && !one.is_learner), "{told:?}");
            let revision = told.iter().map(|one| one.revision).min().unwrap_or_default();
            let hashes = self.nodes().iter().map(|node| self.hash(node, revision));
            let hashes = futures::future::try_join_all(hashes).await?;
            ensure!(hashes.iter().all(|hash| *hash == hashes[0]), "at revision {revision}: {hashes:?}");
            let members = self.members().await?;
            ensure!(members.len() == self.nodes().len(), "{members:?}");
            anyhow::Ok(Some(first.cluster))
        })
        .await
        .with_context(|| self.log_tails())
    }

    /// HashKV of a master's member at a revision, and the revision up to which it has forgotten what was changed since:
    /// of two members with the same content both are equal.
    pub async fn hash(&self, node: &TestbedNode, revision: i64) -> Result<(u64, u64)> {
        let (endpoint, revision) = (format!("--endpoints=https://{}:2379", node.ip), revision.to_string());
        let text = self.bed.etcdctl(node, &["endpoint", "hashkv", "--rev", &revision, "-w", "json", &endpoint]).await?;
        let value: Value = serde_json::from_str(&text)?;
        let number = |name: &str| value.pointer(&format!("/0/HashKV/{name}")).and_then(Value::as_u64);
        Ok((number("hash").context("no hash")?, number("compact_revision").unwrap_or_default()))
    }

    /// Members by name, as the first member that answers lists them.
    pub async fn members(&self) -> Result<BTreeMap<String, u64>> {
        let endpoints: Vec<String> = self.nodes().iter().map(|node| format!("https://{}:2379", node.ip)).collect();
        let endpoints = format!("--endpoints={}", endpoints.join(","));
        let text = self.bed.etcdctl(&self.nodes()[0], &["member", "list", "-w", "json", &endpoints]).await?;
        let value: Value = serde_json::from_str(&text)?;
        let members = value["members"].as_array().context("no members")?;
        let entry = |member: &Value| Some((member["name"].as_str()?.to_owned(), member["ID"].as_u64()?));
        members.iter().map(|member| entry(member).with_context(|| format!("{member}"))).collect()
    }

    /// Brings a file from one master to all others, as a person would with scp.
    pub fn copy_to_others(&self, from: &TestbedNode, path: &str) -> Result<()> {
        for node in self.nodes().iter().filter(|node| node.name != from.name) {
            std::fs::copy(from.path(path), node.path(path))?;
        }
        Ok(())
    }

    pub fn read_json(&self, node: &TestbedNode, file: &str) -> Result<Value> {
        let path = node.path(VOLUME).join(file);
        let bytes = std::fs::read(&path).with_context(|| path.display().to_string())?;
        let value = serde_json::from_slice(&bytes)?;
        schema::check("files", file, &value)?;
        Ok(value)
    }

    pub fn files(&self, node: &TestbedNode) -> Result<Vec<String>> {
        let entries = std::fs::read_dir(node.path(VOLUME))?;
        let mut names: Vec<String> =
            entries.flatten().map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
        names.sort();
        Ok(names)
    }

    /// Waits until a file in a master's data volume is JSON that is as `good` wants it, and gives it.
    pub async fn wait_json(
        &self,
        node: &TestbedNode,
        file: &str,
        limit: Duration,
        good: impl Fn(&Value) -> bool,
    ) -> Result<Value> {
        eventually(&format!("{file} of {}", node.name), limit, async || {
            let value = self.read_json(node, file)?;
            if good(&value) { Ok(Some(value)) } else { bail!("{value:#}") }
        })
        .await
        .with_context(|| node.pod_log_tail("etcd"))
    }

    /// Waits until a master's etcd log holds a text, beyond what it held at `from`, and returns that line.
    pub async fn wait_log(&self, node: &TestbedNode, from: u64, text: &str, limit: Duration) -> Result<String> {
        eventually(&format!("{text:?} in the log of {}", node.name), limit, async || {
            let log = self.log_from(node, from)?;
            anyhow::Ok(log.lines().find(|line| line.contains(text)).map(str::to_owned))
        })
        .await
        .with_context(|| node.pod_log_tail("etcd"))
    }

    pub fn log_from(&self, node: &TestbedNode, from: u64) -> Result<String> {
        let bytes = std::fs::read(node.pod_log("etcd"))?;
        let from = usize::try_from(from)?.min(bytes.len());
        Ok(String::from_utf8_lossy(&bytes[from..]).into_owned())
    }

    pub fn log_end(&self, node: &TestbedNode) -> u64 {
        std::fs::metadata(node.pod_log("etcd")).map(|metadata| metadata.len()).unwrap_or_default()
    }

    /// Has the supervisor of a master, or its tool, kill itself at these steps, one after the other.
    pub fn crash_at(&self, node: &TestbedNode, points: &[&str]) -> Result<()> {
        Ok(std::fs::write(node.path(CRASH_FILE), points.join("\n") + "\n")?)
    }

    pub fn crashes_left(&self, node: &TestbedNode) -> Vec<String> {
        let text = std::fs::read_to_string(node.path(CRASH_FILE)).unwrap_or_default();
        text.lines().map(str::to_owned).collect()
    }

    pub fn log_tails(&self) -> String {
        self.nodes().iter().map(|node| node.pod_log_tail("etcd")).collect::<Vec<_>>().join("\n")
    }
}

/// Leaves nothing of a master's data; etcd is stopped.
pub fn empty_volume(node: &TestbedNode) -> Result<()> {
    for entry in std::fs::read_dir(node.path(VOLUME))?.flatten() {
        let path = entry.path();
        if path.is_dir() { std::fs::remove_dir_all(path)? } else { std::fs::remove_file(path)? }
    }
    Ok(())
}

/// Checks that the supervisor in a node's etcd pod has not started etcd.
pub fn ensure_etcd_is_held(node: &TestbedNode) -> Result<()> {
    let pid = node.pod_pid("etcd").context("the pod does not run")?;
    for thread in std::fs::read_dir(format!("/proc/{pid}/task"))?.flatten() {
        // A thread may have exited since it was listed.
        let children = std::fs::read_to_string(thread.path().join("children")).unwrap_or_default();
        ensure!(children.trim().is_empty(), "the supervisor has children: {children}");
    }
    Ok(())
}

/// Kills a pod whose manifest was removed, and waits until it is gone. Left alone, an API server would drain its
/// connections for half a minute.
pub async fn kill_removed_pod(node: &TestbedNode, pod: &str) -> Result<()> {
    eventually(&format!("{pod} of {} to be gone", node.name), SERVES, async || {
        // It may have exited already.
        let _ = node.kill_pod(pod, Signal::KILL);
        node.pod_gone(pod, Duration::from_millis(200)).await.map(Some)
    })
    .await
}

/// Stops a pod at once, if it runs.
async fn stop_now(node: &TestbedNode, pod: &str) -> Result<()> {
    let manifest = format!("{pod}.yaml");
    let followed = node.path("/etc/kubernetes/manifests").join(&manifest);
    if !followed.exists() {
        return Ok(());
    }
    std::fs::rename(followed, node.path(MANIFESTS_OFF).join(manifest))?;
    kill_removed_pod(node, pod).await
}
