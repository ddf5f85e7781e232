//! What the plan of a restore finds inside a backup and in the control plane that will run on it, and how Lifeboat's own
//! settings are re-applied afterwards.

mod control_plane;
mod disk_space;
mod encryption;
mod settings;

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::cluster::{ClusterSetup, TestCluster, is_condition};
use lifeboat_e2e::manifests::backup;
use lifeboat_e2e::masters::{BuildKind, MasterCommandOutput, TestMasters};
use lifeboat_e2e::wait::eventually;
use lifeboat_testbed::{Signal, Testbed, TestbedNode, TestbedOptions};
use serde_json::{Value, json};

const LIMIT: Duration = Duration::from_secs(300);
const API_SERVER_MANIFEST: &str = "/etc/kubernetes/manifests/kube-apiserver.yaml";
const ENCRYPTION_FILE: &str = "/etc/kubernetes/pki/encryption.yaml";
const ENCRYPTION_FLAG: &str = "--encryption-provider-config=/etc/kubernetes/pki/encryption.yaml";

const KEY_1: &str = "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=";
const KEY_2: &str = "ZmVkY2JhOTg3NjU0MzIxMGZlZGNiYTk4NzY1NDMyMTA=";

fn options(name: &str, nodes: usize) -> TestbedOptions {
    let defaults = TestbedOptions::named(name);
    TestbedOptions { masters: nodes, api_servers: nodes, controller_manager: false, start_timeout: LIMIT, ..defaults }
}

/// One control-plane node with the `lifeboat` command and nothing else of Lifeboat.
async fn start_node(name: &str) -> Result<TestMasters> {
    TestMasters::start_on(options(name, 1), BuildKind::Release).await
}

/// A cluster with the operator, and agents that may restore.
async fn start_cluster(name: &str, nodes: usize) -> Result<TestCluster> {
    TestCluster::start(ClusterSetup { restores: true, bed: options(name, nodes), ..ClusterSetup::named(name) }).await
}

/// Creates the location `bucket`. The operator may have lost its lease while the API server restarted.
async fn create_bucket(cluster: &mut TestCluster) -> Result<()> {
    cluster.apply(&cluster.s3_objects("bucket", "bucket").all()).await?;
    let is_ready = |location: &Value| is_condition(location, "Ready", "True");
    cluster.wait_for_while_restarting("etcdbl", "bucket", LIMIT, is_ready).await.map(drop)
}

async fn back_up(cluster: &mut TestCluster, name: &str, location: &str) -> Result<()> {
    cluster.apply(&backup(name, location)).await?;
    let is_complete = |backup: &Value| is_condition(backup, "Complete", "True");
    cluster.wait_for_while_restarting("etcdb", name, LIMIT, is_complete).await.map(drop)
}

fn aescbc(name: &str, secret: &str) -> Value {
    json!({"aescbc": {"keys": [{"name": name, "secret": secret}]}})
}

fn identity() -> Value {
    json!({"identity": {}})
}

/// Changes the file only: a running API server keeps the keys that it started with.
fn write_providers(node: &TestbedNode, providers: &[Value]) -> Result<()> {
    let config = json!({"apiVersion": "apiserver.config.k8s.io/v1", "kind": "EncryptionConfiguration",
        "resources": [{"resources": ["secrets"], "providers": providers}]});
    Ok(std::fs::write(node.path(ENCRYPTION_FILE), config.to_string())?)
}

/// Restarts the API servers so that they encrypt with `k1`, and creates the Secret `default/password`.
async fn encrypt_at_rest(testbed: &Testbed) -> Result<()> {
    for node in testbed.nodes() {
        write_providers(node, &[aescbc("k1", KEY_1), identity()])?;
        let (manifest, command) = (node.path(API_SERVER_MANIFEST), "    - kube-apiserver\n");
        let text = std::fs::read_to_string(&manifest)?;
        ensure!(text.contains(command), "{text}");
        std::fs::write(manifest, text.replace(command, &format!("{command}    - {ENCRYPTION_FLAG}\n")))?;
        // It would drain its connections for a minute, unless it has exited already.
        let _ = node.kill_pod("kube-apiserver", Signal::KILL);
        eventually("the API server to restart", LIMIT, async || {
            let pid = node.pod_pid("kube-apiserver").context("no pod")?;
            anyhow::Ok(std::fs::read_to_string(format!("/proc/{pid}/cmdline"))?.contains(ENCRYPTION_FLAG).then_some(()))
        })
        .await?;
    }
    testbed.api_ready(LIMIT).await?;
    testbed.kubectl(&["-n", "default", "create", "secret", "generic", "password", "--from-literal=a=b"]).await.map(drop)
}

/// The blockers or warnings of a plan that are of one kind.
pub(crate) fn findings<'p>(lines: &'p Value, kind: &str) -> Vec<&'p str> {
    let lines = lines.as_array().into_iter().flatten().filter_map(Value::as_str);
    lines.filter(|line| line.starts_with(&format!("{kind}: "))).collect()
}

/// Whether a plan has no blocker, and no warning but those that every plan of these tests has.
fn is_quiet(plan: &Value) -> bool {
    let count = |lines: &Value| lines.as_array().map_or(0, Vec::len);
    let usual = ["Volumes", "TrustedByHand", "Unknown"].map(|kind| findings(&plan["warnings"], kind).len());
    count(&plan["blockers"]) == 0 && count(&plan["warnings"]) == usual.iter().sum::<usize>()
}

/// Runs a shell command as root on a node, with the administrator's kubeconfig.
async fn shell(node: &TestbedNode, line: &str) -> Result<MasterCommandOutput> {
    let line = format!("export PATH=/opt/lifeboat/bin:$PATH KUBECONFIG=/etc/kubernetes/super-admin.conf; {line}");
    let output = node.command("bash").args(["-eo", "pipefail", "-c", &line]).output().await?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    Ok(MasterCommandOutput {
        code: output.status.code().unwrap_or(-1),
        out: text(&output.stdout),
        err: text(&output.stderr),
    })
}
