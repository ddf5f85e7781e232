//! A cluster of one node with a location and a schedule, and the steps that the tests take on it.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::bucket::look_into;
use lifeboat_e2e::cluster::{BUCKET, ClusterSetup, TestCluster, condition, is_condition};
use lifeboat_e2e::manifests::{backup, schedule};
use lifeboat_e2e::masters::BuildKind;
use lifeboat_e2e::requests::{approve, restore};
use lifeboat_e2e::stock_tools::run;
use lifeboat_e2e::wait::eventually;
use lifeboat_testbed::TestbedOptions;
use serde_json::{Value, json};

pub const LOCATION: &str = "offsite";
pub const SCHEDULE: &str = "nightly";
pub const TIMEOUT: Duration = Duration::from_secs(240);
/// On the node.
const SNAPSHOT: &str = "/var/lib/etcd/stock.db";
const PODS: [&str; 2] = ["kube-apiserver", "etcd"];

pub struct Scenario {
    pub cluster: TestCluster,
    /// Numbers runs and restores.
    counter: u32,
}

pub fn name_of(object: &Value) -> &str {
    object["metadata"]["name"].as_str().unwrap_or_default()
}

impl Scenario {
    /// The schedule keeps one backup, and runs only on request.
    pub async fn start(name: &str) -> Result<Self> {
        let bed = TestbedOptions { masters: 1, controller_manager: false, ..TestbedOptions::default() };
        let setup =
            ClusterSetup { restores: true, build: BuildKind::WithCrashPoints, bed, ..ClusterSetup::named(name) };
        let cluster = TestCluster::start(setup).await?;
        let mut nightly = schedule(SCHEDULE, "@yearly", LOCATION);
        nightly["spec"]["suspend"] = json!(true);
        nightly["spec"]["retention"] =
            json!({"keepLast": 1, "keepDaily": 0, "keepWeekly": 0, "keepMonthly": 0, "minimumHealthy": 1});
        cluster.create_location(LOCATION).await?;
        cluster.apply(&nightly).await?;
        Ok(Self { cluster, counter: 0 })
    }

    pub async fn wait_for(&mut self, resource: &str, name: &str, good: impl Fn(&Value) -> bool) -> Result<Value> {
        self.cluster.wait_for_while_restarting(resource, name, TIMEOUT, good).await
    }

    pub async fn patch(&self, resource: &str, name: &str, spec: Value) -> Result<()> {
        let patch = json!({"spec": spec}).to_string();
        self.cluster.kubectl(&["patch", resource, name, "--type=merge", "-p", &patch]).await.map(drop)
    }

    pub async fn annotate(&self, resource: &str, name: &str, annotation: &str) -> Result<()> {
        let annotation = format!("etcd.lifeboat.dev/{annotation}");
        self.cluster.kubectl(&["annotate", "--overwrite", resource, name, &annotation]).await.map(drop)
    }

    pub async fn keep_last(&self, count: i32) -> Result<()> {
        self.patch("etcdbs", SCHEDULE, json!({"retention": {"keepLast": count}})).await
    }

    /// Returns the location's new `spec.encryption`.
    pub async fn encrypt_to_new_key(&self, name: &str) -> Result<Value> {
        let file = self.cluster.bed.dir().join(name).to_string_lossy().into_owned();
        run("age-keygen", &["-o", &file]).await?;
        let encryption = json!({"recipients": [run("age-keygen", &["-y", &file]).await?.trim()]});
        self.patch("etcdbl", LOCATION, json!({"encryption": encryption})).await?;
        Ok(encryption)
    }

    /// A backup that belongs to no schedule.
    pub async fn back_up(&mut self, name: &str) -> Result<Value> {
        self.cluster.apply(&backup(name, LOCATION)).await?;
        self.wait_for("etcdb", name, |backup| is_condition(backup, "Complete", "True")).await
    }

    pub async fn run_schedule(&mut self) -> Result<Value> {
        self.counter += 1;
        let request = format!("run-{}", self.counter);
        self.annotate("etcdbs", SCHEDULE, &format!("run-now={request}")).await?;
        let is_requested = |backup: &Value| backup["metadata"]["annotations"]["etcd.lifeboat.dev/run-now"] == request;
        let begun = Instant::now();
        loop {
            if let Some(run) = self.cluster.list("etcdb").await?.into_iter().find(is_requested) {
                return self.wait_for("etcdb", name_of(&run), |run| is_condition(run, "Complete", "True")).await;
            }
            ensure!(begun.elapsed() < TIMEOUT, "{request} did not start\n{}", self.cluster.log_tails());
            self.cluster.restart_ended().await?;
            tokio::time::sleep(Duration::from_millis(250)).await;
        }
    }

    /// Restores a backup with an EtcdRestore.
    pub async fn restore(&mut self, backup: &Value) -> Result<()> {
        self.counter += 1;
        let name = format!("restore-{}", self.counter);
        let archive = json!({"locationRef": {"name": LOCATION}, "backupId": backup["status"]["backupId"]});
        self.cluster.apply(&restore(&name, &json!({"archive": archive}))).await?;
        let planned = self.wait_for("etcdr", &name, |restore| is_condition(restore, "PlanReady", "True")).await?;
        approve(&self.cluster, &name, planned["status"]["plan"]["approvalCode"].as_str().context("no code")?).await?;
        self.wait_for("etcdr", &name, |restore| is_condition(restore, "Complete", "True")).await.map(drop)
    }

    /// Saves the snapshot for [`Self::restore_with_etcdutl`].
    pub async fn save_snapshot(&self) -> Result<()> {
        let node = &self.cluster.bed.nodes()[0];
        let endpoint = format!("--endpoints=https://{}:2379", node.ip);
        self.cluster.bed.etcdctl(node, &["snapshot", "save", SNAPSHOT, &endpoint]).await.map(drop)
    }

    /// Restores the snapshot as etcd's documentation describes it, without Lifeboat.
    pub async fn restore_with_etcdutl(&self, flags: &[&str]) -> Result<()> {
        let node = &self.cluster.bed.nodes()[0];
        for pod in PODS {
            node.stop_pod(pod).await?;
        }
        let peer = format!("https://{}:2380", node.ip);
        let mut etcdutl = node.command("etcdutl");
        etcdutl.args(["snapshot", "restore", SNAPSHOT, "--data-dir", "/var/lib/etcd/restored", "--name", &node.name]);
        etcdutl.args(["--initial-cluster", &format!("{}={peer}", node.name), "--initial-advertise-peer-urls", &peer]);
        let output = etcdutl.args(flags).output().await?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        std::fs::remove_dir_all(node.path("/var/lib/etcd/member"))?;
        std::fs::rename(node.path("/var/lib/etcd/restored/member"), node.path("/var/lib/etcd/member"))?;
        for pod in PODS.into_iter().rev() {
            node.start_pod(pod).await?;
        }
        self.cluster.bed.api_ready(TIMEOUT).await
    }

    pub async fn stop_lifeboat(&mut self) -> Result<()> {
        for process in self.cluster.operators.iter_mut().chain(self.cluster.agents.values_mut()) {
            process.terminate(Duration::from_secs(10)).await?;
        }
        Ok(())
    }

    pub async fn start_lifeboat(&mut self) -> Result<()> {
        self.cluster.restart_ended().await
    }

    /// Returns the ID of the hold.
    pub async fn wait_for_hold(&mut self) -> Result<String> {
        let held = self.wait_for("etcdbl", LOCATION, |location| is_condition(location, "HeldAfterRestore", "True"));
        Ok(held.await?["status"]["settings"]["holds"][0]["id"].as_str().context("no hold")?.to_owned())
    }

    pub async fn wait_for_end_of_hold(&mut self) -> Result<()> {
        self.wait_for("etcdbl", LOCATION, |location| condition(location, "HeldAfterRestore").is_none()).await.map(drop)
    }

    pub async fn accept(&mut self, hold: &str) -> Result<()> {
        self.annotate("etcdbl", LOCATION, &format!("accept-restored={hold}")).await?;
        self.wait_for_end_of_hold().await
    }

    /// Waits until retention has evaluated a backup that it would delete but for the hold.
    pub async fn wait_until_spared(&mut self, backup: &Value) -> Result<()> {
        let is_spared = |backup: &Value| backup["status"]["expiry"]["reasons"].to_string().contains("HeldAfterRestore");
        self.wait_for("etcdb", name_of(backup), is_spared).await.map(drop)
    }

    pub async fn wait_until_deleted(&self, backup: &Value) -> Result<()> {
        let is_deleted = async || anyhow::Ok((self.stored(std::slice::from_ref(backup)) == 0).then_some(()));
        eventually("the deletion", TIMEOUT, is_deleted).await.with_context(|| self.cluster.log_tails())
    }

    /// How many of these backups are in the store.
    pub fn stored(&self, backups: &[Value]) -> usize {
        backups.iter().filter(|backup| self.cluster.place_of(backup).join("manifest.json").exists()).count()
    }

    /// The recipients of every archive in the store, oldest first.
    pub fn recipients_of_archives(&self) -> Result<Vec<Value>> {
        let mut manifests = Vec::new();
        for path in look_into(&self.cluster, BUCKET, LOCATION)?.manifests {
            manifests.push(serde_json::from_slice::<Value>(&std::fs::read(path)?)?["payload"].take());
        }
        manifests.sort_by_key(|manifest| manifest["startTime"].to_string());
        Ok(manifests.iter().map(|manifest| manifest["archive"]["recipients"].clone()).collect())
    }
}
