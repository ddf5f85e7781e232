//! The reader of the pages for a cluster with Lifeboat installed.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;
use lifeboat_e2e::cluster::{ClusterSetup, TestCluster, is_condition};
use lifeboat_e2e::masters::{BuildKind, with_api};
use lifeboat_e2e::pages::commands;
use lifeboat_e2e::wait::eventually;
use lifeboat_testbed::{EtcdLine, TestbedOptions};
use serde_json::{Value, json};
use tokio::process::Command;

use super::{LIMIT, Terminal, applied, filled, line, text_at};

const SCHEDULE: &str = include_str!("../../../../docs/how-to/schedule.md");

pub fn testbed(name: &str, nodes: usize) -> Result<TestbedOptions> {
    with_api(&format!("manual-{name}"), nodes, EtcdLine::V3_6)
}

/// Somebody with a laptop and root on the masters of a cluster like the demo's.
pub struct Administrator {
    pub cluster: TestCluster,
    pub home: PathBuf,
}

impl Administrator {
    pub async fn start(options: TestbedOptions) -> Result<Self> {
        let named = ClusterSetup::named(&options.name);
        let (etcd_line, bed) = (options.etcd_line, TestbedOptions { node_dirs: vec!["/root".into()], ..options });
        let setup = ClusterSetup { namespace: "lifeboat".into(), restores: true, etcd_line, bed, ..named };
        let cluster = TestCluster::start(setup).await?;
        let home = cluster.bed.dir().join("administrator");
        fs::create_dir_all(home.join(".kube"))?;
        fs::copy(cluster.bed.kubeconfig(), home.join(".kube/config"))?;
        Ok(Self { cluster, home })
    }

    /// With the location of the page on schedules, also as `offsite.yaml` on the laptop and the first node.
    pub async fn with_location(options: TestbedOptions) -> Result<Self> {
        let mut admin = Self::start(options).await?;
        admin.apply_location().await?;
        Ok(admin)
    }

    /// Applies the page's schedule, and waits for its first backup.
    pub async fn apply_schedule(&mut self) -> Result<Value> {
        self.enter(applied(SCHEDULE, "schedule")).await?;
        Ok(self.scheduled(1).await?.remove(0))
    }

    /// Runs the schedule as the page says, and returns its three backups, the oldest first.
    pub async fn run_schedule(&mut self) -> Result<Vec<Value>> {
        self.apply_schedule().await?;
        self.enter(commands(SCHEDULE, "now")).await?;
        self.scheduled(3).await
    }

    pub fn laptop(&self, lines: &[String]) -> Result<Terminal> {
        let tools = ["kubectl", "etcdutl"].map(|tool| self.cluster.bed.binaries().program(tool).with_file_name(""));
        // The plugin is not among what is built for masters.
        let ours = [BuildKind::Release.directory(), BuildKind::WithCrashPoints.directory()];
        let path = std::env::join_paths(tools.into_iter().chain(ours).chain(["/usr/bin".into(), "/bin".into()]))?;
        let mut bash = Command::new("bash");
        bash.env_clear().env("PATH", path).env("HOME", &self.home).current_dir(&self.home);
        Terminal::open(&self.cluster.bed, bash, lines)
    }

    /// Meanwhile an operator that has lost its lease is started again, as by a kubelet.
    pub async fn wait(&mut self, terminal: Terminal, code: i32) -> Result<String> {
        let mut ended = Box::pin(terminal.ended(code));
        loop {
            tokio::select! {
                shown = &mut ended => return shown,
                () = tokio::time::sleep(Duration::from_millis(500)) => self.cluster.restart_ended().await?,
            }
        }
    }

    pub async fn enter(&mut self, lines: Vec<String>) -> Result<String> {
        self.wait(self.laptop(&lines)?, 0).await
    }

    pub async fn enter_on(&mut self, master: &str, lines: Vec<String>) -> Result<String> {
        self.wait(Terminal::on_master(&self.cluster.bed, self.cluster.node(master)?, &lines)?, 0).await
    }

    pub async fn wait_true(&mut self, resource: &str, name: &str, type_: &str) -> Result<Value> {
        self.cluster.wait_for_while_restarting(resource, name, LIMIT, |one| is_condition(one, type_, "True")).await
    }

    /// A restore is complete by the first master's word; people type more slowly than the others tell.
    pub async fn wait_restored(&mut self, name: &str) -> Result<()> {
        let all = format!("{0}/{0}", self.cluster.bed.nodes().len());
        let all_told = |one: &Value| is_condition(one, "Complete", "True") && one["status"]["nodesReady"] == all;
        self.cluster.wait_for_while_restarting("etcdr", name, LIMIT, all_told).await.map(drop)
    }

    /// The schedule's complete backups, once there are so many; the oldest first.
    async fn scheduled(&self, count: usize) -> Result<Vec<Value>> {
        eventually(&format!("{count} backups of the schedule"), LIMIT, async || {
            let mut all = self.cluster.list("etcdb").await?;
            all.retain(|one| {
                text_at(one, "/metadata/name").is_ok_and(|name| name.starts_with("every-six-hours-"))
                    && is_condition(one, "Complete", "True")
            });
            all.sort_by_key(|one| one["status"]["startTime"].to_string());
            anyhow::Ok((all.len() >= count).then_some(all))
        })
        .await
    }

    /// A new backup with the spec of a block of YAML, or the plain one.
    pub async fn back_up(&mut self, name: &str, spec: Option<String>) -> Result<Value> {
        let mut backup: Value = serde_norway::from_str(spec.as_deref().unwrap_or("spec: {}"))?;
        backup["apiVersion"] = json!("etcd.lifeboat.dev/v1alpha1");
        backup["kind"] = json!("EtcdBackup");
        backup["metadata"] = json!({"name": name});
        backup["spec"]["locationRef"] = json!({"name": "offsite"});
        self.cluster.apply(&backup).await?;
        self.wait_true("etcdb", name, "Complete").await
    }

    async fn apply_location(&mut self) -> Result<()> {
        let s3 = self.cluster.bed.s3();
        let keys = format!("AWS_ACCESS_KEY_ID: {}, AWS_SECRET_ACCESS_KEY: {}", s3.access_key, s3.secret_key);
        let values = [
            ("AWS_ACCESS_KEY_ID: …, AWS_SECRET_ACCESS_KEY: …", keys.as_str()),
            ("eu-central-1", &s3.region),
            ("https://minio.example.org", &s3.endpoint),
            ("credentialsSecretRef:", "caBundleRef: {name: offsite, key: ca.crt}\n    credentialsSecretRef:"),
        ];
        let location = filled(applied(SCHEDULE, "location"), &values);
        self.cluster.apply(&self.cluster.s3_objects("offsite", "prod").ca()).await?;
        self.enter(location).await?;
        self.wait_true("etcdbl", "offsite", "Ready").await?;
        let export = "kubectl -n lifeboat get etcdbl/offsite secret/offsite configmap/offsite -o yaml > offsite.yaml";
        self.enter(line(export)).await?;
        self.enter_on("master-0", line(export)).await.map(drop)
    }
}
