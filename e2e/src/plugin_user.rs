//! `kubectl lifeboat` as people type it, and what it needs of a cluster that runs no pods.

use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use anyhow::{Context, Result};
use lifeboat_testbed::{Binaries, EtcdLine, KubeletFront};
use serde_json::json;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};

use crate::cluster::TestCluster;
use crate::masters::{BuildKind, MasterCommandOutput};

/// Somebody at a laptop, with kubectl and the plugin in the search path.
pub struct PluginUser<'c> {
    cluster: &'c TestCluster,
    kubeconfig: PathBuf,
    programs: PathBuf,
}

impl<'c> PluginUser<'c> {
    pub fn new(cluster: &'c TestCluster, kubeconfig: &Path) -> Result<Self> {
        // Tests in other processes may share the cluster.
        let programs = cluster.bed.dir().join(format!("laptop-{}", std::process::id()));
        if !programs.exists() {
            std::fs::create_dir(&programs)?;
            // It is for laptops, and not among what is put on masters.
            let plugin = BuildKind::WithCrashPoints.program("kubectl-lifeboat")?;
            symlink(&plugin, programs.join("kubectl-lifeboat"))?;
            symlink(&plugin, programs.join("kubectl_complete-lifeboat"))?;
            symlink(Binaries::locate(EtcdLine::V3_6)?.program("kubectl"), programs.join("kubectl"))?;
        }
        Ok(Self { cluster, kubeconfig: kubeconfig.to_owned(), programs })
    }

    /// An account with the rights of a role in Lifeboat's namespace, or with none.
    pub async fn account(cluster: &'c TestCluster, name: &str, role: Option<&str>) -> Result<Self> {
        cluster.kubectl(&["create", "serviceaccount", name]).await?;
        if let Some(role) = role {
            let (role, account) =
                (format!("--clusterrole={role}"), format!("--serviceaccount={}:{name}", cluster.namespace));
            cluster.kubectl(&["create", "rolebinding", name, &role, &account]).await?;
        }
        let token = cluster.bed.token(name, &cluster.namespace, None).await?;
        let kubeconfig = cluster.bed.dir().join(format!("{name}.kubeconfig"));
        cluster.bed.write_kubeconfig(&token, &kubeconfig, None)?;
        Self::new(cluster, &kubeconfig)
    }

    pub fn command(&self, words: &[&str]) -> Command {
        let mut command = Command::new(self.programs.join("kubectl"));
        command.args(words).env("PATH", &self.programs).env("KUBECONFIG", &self.kubeconfig);
        command.current_dir(self.cluster.bed.dir()).stdin(Stdio::null()).kill_on_drop(true);
        command
    }

    pub async fn kubectl(&self, words: &[&str]) -> Result<MasterCommandOutput> {
        let output = self.command(words).output().await?;
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let said = MasterCommandOutput {
            code: output.status.code().unwrap_or(-1),
            out: text(&output.stdout),
            err: text(&output.stderr),
        };
        println!("$ kubectl {}\n{}{}[{}]", words.join(" "), said.out, said.err, said.code);
        Ok(said)
    }

    /// Starts `kubectl lifeboat open`. Returns the command, which keeps the backup open, and the backup's kubeconfig.
    pub async fn open(&self, arguments: &[&str]) -> Result<(Child, String)> {
        let mut open = self.command(&[&["lifeboat", "open"], arguments].concat()).stdout(Stdio::piped()).spawn()?;
        let mut lines = BufReader::new(open.stdout.as_mut().context("no output")?).lines();
        let kubeconfig = loop {
            let line = lines.next_line().await?.context("the backup was not opened")?;
            if let Some((_, path)) = line.split_once("LIFEBOAT_OPENED=") {
                break path.to_owned();
            }
        };
        Ok((open, kubeconfig))
    }

    /// `kubectl lifeboat …`, which must end with this code and say these words.
    pub async fn lifeboat(&self, line: &str, code: i32, words: &[&str]) -> Result<MasterCommandOutput> {
        let all: Vec<&str> = std::iter::once("lifeboat").chain(line.split_whitespace()).collect();
        self.kubectl(&all).await?.ended(code, words).with_context(|| line.to_owned())
    }
}

/// What the chart's DaemonSet makes of an agent that runs without one here.
pub async fn register_agents(cluster: &TestCluster) -> Result<Vec<KubeletFront>> {
    let mut kubelets = Vec::new();
    for node in cluster.bed.nodes() {
        let name = format!("lifeboat-agent-{}", node.name);
        let labels = json!({"app.kubernetes.io/part-of": "lifeboat", "app.kubernetes.io/component": "agent"});
        cluster
            .apply(&json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": labels},
                "spec": {"nodeName": node.name, "hostNetwork": true, "containers": [{"name": "agent",
                    "image": "agent"}]}}))
            .await?;
        let runs = r#"{"status": {"phase": "Running"}}"#;
        cluster.kubectl(&["patch", "pod", &name, "--subresource=status", "--type=merge", "-p", runs]).await?;
        kubelets.push(cluster.bed.kubelet_front(node).await?);
    }
    Ok(kubelets)
}
