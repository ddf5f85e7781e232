//! One cluster with Lifeboat at work.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use lifeboat_testbed::{EtcdLine, ManagedProcess, S3Front, Testbed, TestbedNode, TestbedOptions};
use serde_json::{Value, json};

use crate::api::AdminApi;
use crate::manifests::S3Objects;
use crate::masters::{BuildKind, CRASH_FILE, equip};
use crate::shared::SharedLease;
use crate::steps::LIMIT;
use crate::wait::eventually;

/// Namespace that Lifeboat is installed in. Not its default, so that nothing depends on the name.
pub const NAMESPACE: &str = "backup-system";
/// Bucket of the testbed's S3 server that the tests use.
pub const BUCKET: &str = "etcd-backups";

/// Name of a directory that every agent mounts.
pub const SHARED: &str = "shared";
/// A mount that every agent has, each with a directory of its own: what a location must not be.
pub const OWN: &str = "own";

/// Name of a directory that agents mount which run as in pods, and their masters do not.
pub const POD_ONLY: &str = "pod-only";
const POD_MOUNT: &str = "/mnt/pod-only";
/// Becomes a program with mounts of its own, as a container's: the directory in the first argument among them.
const POD: &str =
    r#"mount -t tmpfs pod /mnt && mkdir /mnt/pod-only && mount --bind "$1" /mnt/pod-only && shift && exec "$@""#;

/// Port of the first operator's metrics and probes.
const OPERATOR_PORT: usize = 9080;

/// Port of an agent's metrics and probes.
const AGENT_PORT: u16 = 8081;

/// Whose probes and metrics are asked for.
#[derive(Clone, Copy)]
pub enum ServingProcess<'c> {
    Operator,
    Agent(&'c str),
}

/// How a cluster is made.
pub struct ClusterSetup {
    pub name: String,
    pub etcd_line: EtcdLine,
    pub operators: usize,
    pub dir: Option<PathBuf>,
    pub namespace: String,
    /// Masters have program and tools, and agents may restore: each with mounts of its own, as in its pod.
    pub restores: bool,
    /// Which operators and agents are run.
    pub build: BuildKind,
    /// All else of the testbed.
    pub bed: TestbedOptions,
}

impl ClusterSetup {
    pub fn named(name: &str) -> Self {
        let (etcd_line, namespace, bed) = (EtcdLine::V3_6, NAMESPACE.into(), TestbedOptions::default());
        let (name, build) = (name.into(), BuildKind::Release);
        Self { name, etcd_line, operators: 1, dir: None, namespace, restores: false, build, bed }
    }

    /// Three nodes without a controller manager, which only namespace deletion, workloads and aggregated roles need.
    pub fn three_nodes(name: &str) -> Self {
        let bed = TestbedOptions { controller_manager: false, start_timeout: LIMIT, ..TestbedOptions::default() };
        Self { bed, ..Self::named(name) }
    }

    /// As [`Self::three_nodes`], if one other node is enough.
    pub fn two_nodes(name: &str) -> Self {
        let mut setup = Self::three_nodes(name);
        setup.bed.masters = 2;
        setup
    }

    /// The cheapest cluster: one node, without a controller manager.
    pub fn one_node(name: &str) -> Self {
        let mut setup = Self::three_nodes(name);
        setup.bed.masters = 1;
        setup
    }

    /// A complete control plane on every node, with agents that may restore it and open backups.
    pub fn restorable(name: &str, nodes: usize) -> Self {
        let bed = TestbedOptions { masters: nodes, api_servers: nodes, start_timeout: LIMIT, ..Default::default() };
        Self { restores: true, bed, ..Self::named(name) }
    }
}

/// A cluster with Lifeboat at work. Everything ends with [`TestCluster::shutdown`], or when it is dropped.
pub struct TestCluster {
    pub bed: Testbed,
    pub namespace: String,
    pub operators: Vec<ManagedProcess>,
    pub agents: BTreeMap<String, ManagedProcess>,
    binaries: PathBuf,
    restores: bool,
    pub(crate) api: AdminApi,
    /// Set if other tests use this cluster too.
    pub(crate) lease: Option<SharedLease>,
}

pub(crate) fn workspace() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("e2e lies in the workspace").to_owned()
}

impl TestCluster {
    /// Starts a testbed, installs the chart's API objects, starts operators and agents, and waits until all are ready.
    pub async fn start(setup: ClusterSetup) -> Result<Self> {
        let ClusterSetup { name, etcd_line, operators, dir, namespace, restores, build, bed } = setup;
        for program in ["lifeboat", "lifeboat-operator"] {
            build.program(program)?;
        }
        let binaries = build.directory();
        let buckets = vec![BUCKET.to_owned()];
        let bed = Testbed::start(TestbedOptions { name, etcd_line, dir, buckets, ..bed }).await?;
        let mut cluster = Self::on_testbed(bed, namespace, binaries, restores);
        std::fs::create_dir(cluster.shared_dir())?;
        std::fs::create_dir(cluster.pod_only_dir())?;
        if restores {
            equip(&cluster.bed, &cluster.binary("lifeboat"))?;
        }
        cluster.install().await.context("installing the chart")?;
        for index in 0..operators {
            cluster.start_operator(index).await?;
        }
        for node in cluster.node_names() {
            cluster.start_agent(&node).await?;
        }
        cluster.wait_members_ready().await?;
        Ok(cluster)
    }

    pub(crate) fn on_testbed(bed: Testbed, namespace: String, binaries: PathBuf, restores: bool) -> Self {
        let api = AdminApi::new(&bed, &namespace);
        Self { bed, namespace, operators: vec![], agents: BTreeMap::new(), binaries, restores, api, lease: None }
    }

    pub fn node_names(&self) -> Vec<String> {
        self.bed.nodes().iter().map(|node| node.name.clone()).collect()
    }

    pub fn node(&self, name: &str) -> Result<&TestbedNode> {
        self.bed.nodes().iter().find(|node| node.name == name).with_context(|| format!("no node {name}"))
    }

    /// What the chart renders; `more` are arguments of `helm template`.
    pub async fn render(&self, more: &[&str]) -> Result<Vec<Value>> {
        let chart = workspace().join("charts/lifeboat");
        let chart = chart.to_string_lossy();
        let mut args = vec!["template", "lifeboat", &chart, "-n", &self.namespace];
        args.extend(more);
        let rendered = self.bed.helm(&args).await?;
        let mut objects = vec![];
        for document in serde_norway::Deserializer::from_str(&rendered) {
            objects.push(<Value as serde::Deserialize>::deserialize(document)?);
        }
        objects.retain(|object| !object.is_null());
        Ok(objects)
    }

    /// Applies what the chart renders, but for the workloads: there is no kubelet here to run pods.
    async fn install(&self) -> Result<()> {
        let mut kept = self.render(&[]).await?;
        kept.retain(|object| !matches!(object["kind"].as_str(), Some("Deployment" | "DaemonSet")));
        self.bed.kubectl(&["create", "namespace", &self.namespace]).await?;
        let (definitions, rest): (Vec<_>, Vec<_>) =
            kept.into_iter().partition(|object| object["kind"] == "CustomResourceDefinition");
        self.apply_list(definitions).await?;
        self.bed.kubectl(&["wait", "--for=condition=Established", "crd", "--all", "--timeout=100s"]).await?;
        self.apply_list(rest).await
    }

    /// A warning of the API server about an object of the chart is a defect.
    async fn apply_list(&self, items: Vec<Value>) -> Result<()> {
        let list = serde_json::json!({"apiVersion": "v1", "kind": "List", "items": items});
        let args = ["apply", "--server-side", "--warnings-as-errors", "-f", "-"];
        self.bed.kubectl_with_input(&args, &list.to_string()).await.map(drop)
    }

    /// `kubectl apply` of an object; a default namespace is Lifeboat's.
    pub async fn apply(&self, object: &Value) -> Result<String> {
        if let Some(applied) = self.api.apply(object).await? {
            return Ok(applied);
        }
        let args = ["-n", &self.namespace, "apply", "--server-side", "--force-conflicts", "-f", "-"];
        self.bed.kubectl_with_input(&args, &object.to_string()).await
    }

    /// kubectl in Lifeboat's namespace: what it prints on both streams; an error where it fails.
    pub async fn kubectl(&self, args: &[&str]) -> Result<String> {
        let mut all = vec!["-n", self.namespace.as_str()];
        all.extend_from_slice(args);
        self.bed.kubectl(&all).await
    }

    /// One object as JSON; `None` where it does not exist.
    pub async fn get(&self, resource: &str, name: &str) -> Result<Option<Value>> {
        self.api.get(resource, name).await
    }

    /// Every object of a resource; on a shared cluster, those of this test.
    pub async fn list(&self, resource: &str) -> Result<Vec<Value>> {
        let mut objects = self.api.list(resource, "").await?;
        objects.retain(|object| resource == "etcdm" || self.lease.as_ref().is_none_or(|lease| lease.covers(object)));
        Ok(objects)
    }

    /// Waits until an object is as `good` wants it, and gives it.
    pub async fn wait_for(
        &self,
        resource: &str,
        name: &str,
        limit: Duration,
        good: impl Fn(&Value) -> bool,
    ) -> Result<Value> {
        let last = std::cell::RefCell::new(Value::Null);
        let waited = eventually(&format!("{resource}/{name}"), limit, || async {
            let object = self.get(resource, name).await?;
            if let Some(object) = &object {
                last.replace(object["status"].clone());
            }
            anyhow::Ok(object.filter(|object| good(object)))
        })
        .await;
        waited.with_context(|| format!("last status: {:#}\n{}", last.borrow(), self.log_tails()))
    }

    /// The objects for a location in the testbed's S3 server.
    pub fn s3_objects<'a>(&'a self, name: &'a str, prefix: &'a str) -> S3Objects<'a> {
        let s3 = self.bed.s3();
        S3Objects {
            name,
            prefix,
            endpoint: &s3.endpoint,
            bucket: BUCKET,
            ca_pem: &s3.ca_pem,
            access_key: &s3.access_key,
            secret_key: &s3.secret_key,
        }
    }

    /// Applies a working location and waits until it is Ready.
    pub async fn create_location(&self, name: &str) -> Result<()> {
        self.apply(&self.s3_objects(name, name).all()).await?;
        self.wait_for("etcdbl", name, LIMIT, |l| is_condition(l, "Ready", "True")).await?;
        Ok(())
    }

    /// A working location in a bucket of its own, behind a front of its own that can be made ill.
    pub async fn create_sick_location(&self, name: &str) -> Result<S3Front> {
        let front = self.bed.s3_front().await?;
        self.bed.s3().create_bucket(name)?;
        let objects = S3Objects { endpoint: &front.endpoint, bucket: name, ..self.s3_objects(name, name) };
        self.apply(&objects.all()).await?;
        self.wait_for("etcdbl", name, LIMIT, |l| is_condition(l, "Ready", "True")).await?;
        Ok(front)
    }

    /// Has a location listed whole at once, by a change of its spec that changes nothing, and waits for that.
    pub async fn relist(&self, name: &str) -> Result<()> {
        let before = self.get("etcdbl", name).await?.context("no such location")?;
        let spec = &before["spec"];
        let patch = if spec["s3"].is_null() {
            // The same directory, written otherwise.
            let path = spec["directory"]["subPath"].as_str().unwrap_or_default();
            let other = path.strip_suffix('/').map_or_else(|| format!("{path}/"), str::to_owned);
            json!({"spec": {"directory": {"subPath": other}}})
        } else {
            let class = if spec["s3"]["storageClass"].is_null() { json!("STANDARD") } else { Value::Null };
            json!({"spec": {"s3": {"storageClass": class}}})
        };
        let generation = self.patch("etcdbl", name, &patch).await?["metadata"]["generation"].take();
        self.wait_for("etcdbl", name, LIMIT, |location| {
            let pass = &location["status"]["catalog"];
            location["status"]["observedGeneration"] == generation
                && pass["fullPassTime"].is_string()
                && pass["passId"] != before["status"]["catalog"]["passId"]
        })
        .await
        .map(drop)
    }

    /// The directory in which the store keeps a backup.
    pub fn place_of(&self, backup: &Value) -> PathBuf {
        let archive = backup["status"]["archive"].as_str().unwrap_or_default();
        let manifest = match archive.strip_prefix(&format!("s3://{BUCKET}/")) {
            Some(key) => self.bed.s3().bucket_dir(BUCKET).join(key),
            None => PathBuf::from(archive),
        };
        manifest.parent().map(Path::to_owned).unwrap_or_default()
    }

    async fn kubeconfig(&self, account: &str, node: Option<&TestbedNode>, file: &Path) -> Result<()> {
        let token = self.bed.token(account, &self.namespace, node).await?;
        self.bed.write_kubeconfig(&token, file, None)
    }

    /// Starts the operator once more; `index` names its log and port.
    pub async fn start_operator(&mut self, index: usize) -> Result<()> {
        let kubeconfig = self.bed.dir().join(format!("operator-{index}.kubeconfig"));
        self.kubeconfig("lifeboat-operator", None, &kubeconfig).await?;
        let process = self.bed.spawn_in(
            None,
            self.binaries.join("lifeboat-operator"),
            &["--listen", &format!("0.0.0.0:{}", OPERATOR_PORT + index), "--log-format", "text"],
            &[
                ("KUBECONFIG", kubeconfig.to_string_lossy().as_ref()),
                ("POD_NAMESPACE", &self.namespace),
                ("POD_NAME", &format!("lifeboat-operator-{index}")),
                ("RUST_LOG", "info"),
            ],
            &format!("operator-{index}"),
        )?;
        if index < self.operators.len() {
            self.operators[index] = process;
        } else {
            self.operators.push(process);
        }
        Ok(())
    }

    /// Starts the agent of a node, within the node's namespaces.
    pub async fn start_agent(&mut self, node: &str) -> Result<()> {
        self.start_agent_with(node, &[]).await
    }

    /// Starts the agent of a node with more arguments; one that runs ends first.
    pub async fn start_agent_with(&mut self, node: &str, more: &[&str]) -> Result<()> {
        if let Some(mut running) = self.agents.remove(node) {
            running.terminate(Duration::from_secs(10)).await?;
        }
        let process = self.spawn_agent(node, "agent", AGENT_PORT, more).await?;
        self.agents.insert(node.to_owned(), process);
        Ok(())
    }

    /// Starts an agent of a node under another log name and port.
    pub async fn spawn_agent(&self, node: &str, log: &str, port: u16, more: &[&str]) -> Result<ManagedProcess> {
        let kubeconfig = self.bed.dir().join(format!("agent-{node}.kubeconfig"));
        let machine = self.node(node)?;
        self.kubeconfig("lifeboat-agent", Some(machine), &kubeconfig).await?;
        let own = self.bed.dir().join("own").join(node);
        std::fs::create_dir_all(&own)?;
        let directory = format!("{SHARED}={},{OWN}={}", self.shared_dir().display(), own.display());
        let listen = format!("0.0.0.0:{port}");
        let mut arguments = vec!["agent", "--listen", &listen, "--log-format", "text", "--directory", &directory];
        // However full the disk of this machine is: the directory stands for another machine's.
        arguments.extend(["--directory-reserve-percent", "0"]);
        arguments.extend(more);
        let (program, pod_only) = (self.binary("lifeboat"), self.pod_only_dir());
        let mount = format!("{POD_ONLY}={POD_MOUNT}");
        let (program, pod_only) = (program.to_string_lossy(), pod_only.to_string_lossy());
        let mut line: Vec<&str> = vec![&program];
        if self.restores {
            line =
                ["unshare", "--mount", "--propagation", "private", "sh", "-c", POD, "sh", &pod_only, &program].to_vec();
            arguments.extend(["--restore", "--host-root", "/proc/1/root", "--directory", &mount]);
        }
        line.extend(arguments);
        self.bed.spawn_in(
            Some(machine),
            line[0],
            &line[1..],
            &[
                ("KUBECONFIG", kubeconfig.to_string_lossy().as_ref()),
                ("POD_NAMESPACE", &self.namespace),
                ("NODE_NAME", node),
                ("RUST_LOG", "info"),
                // What ships does not look at it.
                ("LIFEBOAT_CRASH_FILE", CRASH_FILE),
            ],
            log,
        )
    }

    /// Starts what has ended again, as a kubelet does: an operator that lost its lease ends on purpose.
    pub async fn restart_ended(&mut self) -> Result<()> {
        for process in self.operators.iter_mut().chain(self.agents.values_mut()) {
            if !process.is_running() {
                process.restart().await?;
            }
        }
        Ok(())
    }

    /// Waits until an object is as `good` wants it, while what ends is started again; the API may be away meanwhile.
    pub async fn wait_for_while_restarting(
        &mut self,
        resource: &str,
        name: &str,
        limit: Duration,
        good: impl Fn(&Value) -> bool,
    ) -> Result<Value> {
        let begun = std::time::Instant::now();
        loop {
            self.restart_ended().await?;
            let object = self.get(resource, name).await;
            match object {
                Ok(Some(object)) if good(&object) => return Ok(object),
                other if begun.elapsed() > limit => {
                    bail!("waited {limit:?} for {resource}/{name}: {other:#?}\n{}", self.log_tails())
                }
                _ => tokio::time::sleep(Duration::from_millis(500)).await,
            }
        }
    }

    /// A program under test.
    pub fn binary(&self, name: &str) -> PathBuf {
        self.binaries.join(name)
    }

    /// A directory that every agent sees under the name [`SHARED`], as an NFS mount would be.
    pub fn shared_dir(&self) -> PathBuf {
        self.bed.dir().join("shared")
    }

    /// A directory that agents see under the name [`POD_ONLY`].
    fn pod_only_dir(&self) -> PathBuf {
        self.bed.dir().join("pod-only")
    }

    /// What a process answers over HTTP, asked from a master: the first operator, or that master's agent.
    pub async fn http(&self, of: ServingProcess<'_>, path: &str) -> Result<String> {
        let (node, url) = match of {
            ServingProcess::Operator => {
                (&self.bed.nodes()[0], format!("http://{}:{OPERATOR_PORT}{path}", self.bed.hub_address()))
            }
            ServingProcess::Agent(node) => (self.node(node)?, format!("http://127.0.0.1:{AGENT_PORT}{path}")),
        };
        let output = node.command("curl").args(["--silent", "--show-error", "--max-time", "10", &url]).output().await?;
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        if !output.status.success() {
            bail!("{url}: {}", String::from_utf8_lossy(&output.stderr));
        }
        Ok(text)
    }

    /// Waits until the operator calls every member ready.
    pub async fn wait_members_ready(&self) -> Result<()> {
        for node in self.node_names() {
            self.wait_for("etcdm", &node, LIMIT, |m| is_condition(m, "Ready", "True")).await?;
        }
        Ok(())
    }

    /// The ends of the logs of everything of ours, for an error message.
    pub fn log_tails(&self) -> String {
        if self.lease.is_some() {
            return self.shared_log_lines();
        }
        self.operators
            .iter()
            .chain(self.agents.values())
            .map(|process| format!("--- {}\n{}\n", process.log().display(), process.log_tail()))
            .collect()
    }

    /// Ends everything; on a shared cluster, deletes the objects of this test.
    pub async fn shutdown(mut self) -> Result<()> {
        if self.lease.is_some() {
            return self.delete_own_objects().await;
        }
        for process in self.operators.iter_mut().chain(self.agents.values_mut()) {
            process.terminate(Duration::from_secs(10)).await?;
        }
        self.bed.shutdown().await
    }
}

/// Status of a condition of an object.
pub fn condition<'o>(object: &'o Value, type_: &str) -> Option<&'o Value> {
    object.pointer("/status/conditions")?.as_array()?.iter().find(|condition| condition["type"] == type_)
}

/// Whether a condition has a status.
pub fn is_condition(object: &Value, type_: &str, status: &str) -> bool {
    condition(object, type_).is_some_and(|condition| condition["status"] == status)
}

/// Whether a run is over.
pub fn is_terminal(object: &Value) -> bool {
    is_condition(object, "Complete", "True") || is_condition(object, "Failed", "True")
}
