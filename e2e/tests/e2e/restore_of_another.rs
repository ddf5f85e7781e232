//! A backup of another cluster is restored by an EtcdRestore, once somebody says whose it is; what comes back is that
//! cluster, and its archives stay untouched until they are taken over.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::cluster::{ClusterSetup, TestCluster, condition, is_condition, is_terminal};
use lifeboat_e2e::fill::connect;
use lifeboat_e2e::manifests::backup;
use lifeboat_e2e::plugin_user::PluginUser;
use lifeboat_e2e::requests::{approve, planned, reason, restore};
use lifeboat_e2e::wait::eventually;
use serde_json::{Value, json};

const MINUTE: Duration = Duration::from_secs(60);
/// Where the API server keeps the object by whose UID a cluster is known.
const KUBE_SYSTEM: &str = "/registry/namespaces/kube-system";
const LOCATION: &str = "/var/lib/lifeboat/locations/bucket/location.yaml";
/// State of a host that is none of this cluster's.
const STRANGER: &str = "/run/lifeboat-of-another";

/// Another cluster's archive: taken by a host that nobody here knows, while kube-system has another UID.
async fn archive_of(cluster: &TestCluster, own: &str, other: &str) -> Result<Value> {
    let node = &cluster.bed.nodes()[0];
    let kept = node.path(LOCATION);
    eventually("the location to be kept on the master", 2 * MINUTE, async || anyhow::Ok(kept.exists().then_some(())))
        .await?;
    let mut etcd = connect(cluster).await?;
    let found = etcd.get(KUBE_SYSTEM, None).await?;
    let object = found.kvs().first().context("no kube-system")?.value().to_vec();
    let at = object.windows(own.len()).position(|part| part == own.as_bytes()).context("no UID in it")?;
    let mut theirs = object.clone();
    theirs[at..at + own.len()].copy_from_slice(other.as_bytes());
    etcd.put(KUBE_SYSTEM, theirs, None).await?;
    let args = ["etcd", "backup", "--location", LOCATION, "--state-dir", STRANGER, "-o", "json"];
    let output = node.command("/opt/lifeboat/bin/lifeboat").args(args).output().await?;
    etcd.put(KUBE_SYSTEM, object, None).await?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(serde_json::from_slice(&output.stdout)?)
}

/// Restores the other cluster's archive by the EtcdRestore `theirs`. Returns the UIDs of this cluster and the other one.
async fn restore_the_other(cluster: &mut TestCluster) -> Result<(String, String)> {
    cluster.create_location("bucket").await?;
    let own = cluster.cluster_uid().await?;
    let last = if own.ends_with('0') { '1' } else { '0' };
    let other = format!("{}{last}", &own[..own.len() - 1]);
    let taken = archive_of(cluster, &own, &other).await?;
    let (id, sha256) = (taken["backupId"].as_str().context("no ID")?, taken["sha256"].as_str().context("no digest")?);
    cluster.create_marker("after").await?;

    let mut wanted = restore("theirs", &json!({"archive": {"locationRef": {"name": "bucket"}, "backupId": id}}));
    cluster.apply(&wanted).await?;
    let refused = cluster.wait_reason("etcdr", "theirs", "ArchiveMissing").await?;
    let words = condition(&refused, "Ready").unwrap()["message"].as_str().unwrap();
    ensure!(words.contains("etcd.lifeboat.dev/allow-other-cluster"), "{words}");
    wanted["metadata"]["annotations"] =
        json!({"etcd.lifeboat.dev/allow-other-cluster": other, "etcd.lifeboat.dev/trust": sha256});
    cluster.apply(&wanted).await?;
    let (plan, code) = planned(cluster, "theirs").await?;
    let warnings = plan["status"]["plan"]["warnings"].to_string();
    ensure!(warnings.contains("AllowedOtherCluster: ") && warnings.contains("TrustedByHand: "), "{warnings}");
    approve(cluster, "theirs", &code).await?;
    cluster
        .wait_for_while_restarting("etcdr", "theirs", 4 * MINUTE, |r| reason(r, "Ready") == "Restored")
        .await
        .context("restored")?;
    ensure!(cluster.cluster_uid().await? == other, "this is not the other cluster");
    ensure!(cluster.markers().await?.is_empty(), "a later object is still there");

    // A kubelet ends pods that the restored API does not know; their successors find out whose archives these are.
    for node in cluster.node_names() {
        cluster.agents.get_mut(&node).unwrap().kill9().await?;
        cluster.start_agent(&node).await?;
    }
    Ok((own, other))
}

/// Until then, no backup is written among the other cluster's archives.
async fn take_over(cluster: &TestCluster, other: &str) -> Result<()> {
    cluster.apply(&backup("meanwhile", "bucket")).await?;
    let failed = cluster.wait_for("etcdb", "meanwhile", 3 * MINUTE, is_terminal).await?;
    ensure!(failed["status"]["failure"]["reason"] == "OwnedByAnother", "{failed:#}");
    let is_refused = |l: &Value| reason(l, "Writable") == "OwnedByAnother";
    cluster.wait_for("etcdbl", "bucket", 3 * MINUTE, is_refused).await.context("whose archives these are")?;
    cluster.kubectl(&["annotate", "etcdbl", "bucket", &format!("etcd.lifeboat.dev/take-over={other}")]).await?;
    cluster.wait_for("etcdbl", "bucket", 2 * MINUTE, |l| is_condition(l, "Writable", "True")).await?;
    Ok(())
}

#[tokio::test]
async fn a_restore_of_another_cluster_is_undone() -> Result<()> {
    let mut cluster = TestCluster::start(ClusterSetup::restorable("undo-another", 1)).await?;
    let (own, other) = restore_the_other(&mut cluster).await?;
    take_over(&cluster, &other).await?;

    PluginUser::new(&cluster, cluster.bed.kubeconfig())?.lifeboat("restore undo theirs", 0, &[]).await?;
    let (_, code) = planned(&cluster, "undo-theirs").await?;
    approve(&cluster, "undo-theirs", &code).await?;
    cluster.wait_for_while_restarting("etcdr", "undo-theirs", 4 * MINUTE, |r| reason(r, "Ready") == "Restored").await?;
    ensure!(cluster.cluster_uid().await? == own && cluster.markers().await? == ["after"]);
    cluster.shutdown().await
}

#[tokio::test]
async fn a_restore_of_another_cluster_is_undone_on_a_node() -> Result<()> {
    let mut cluster = TestCluster::start(ClusterSetup::restorable("undo-other-node", 1)).await?;
    let (own, _) = restore_the_other(&mut cluster).await?;
    let undo = async |more: &[&str]| {
        let mut command = cluster.bed.nodes()[0].command("/opt/lifeboat/bin/lifeboat");
        let output = command.args(["restore", "undo", "--latest", "--location", LOCATION]).args(more).output().await?;
        println!("{}", String::from_utf8_lossy(&output.stderr));
        anyhow::Ok((output.status.code(), output.stdout))
    };
    let (code, blocked) = undo(&["--dry-run", "-o", "json"]).await?;
    let blockers = serde_json::from_slice::<Value>(&blocked)?["blockers"].to_string();
    ensure!(
        code == Some(4) && blockers.contains("OtherCluster: ") && blockers.contains("--without-data"),
        "{blockers}"
    );

    let plan: Value = serde_json::from_slice(&undo(&["--without-data", "--dry-run", "-o", "json"]).await?.1)?;
    let (code, _) = undo(&["--without-data", "--approve", plan["approvalCode"].as_str().context("no code")?]).await?;
    ensure!(code == Some(0), "{plan:#}");
    ensure!(cluster.cluster_uid().await? == own && cluster.markers().await? == ["after"]);
    cluster.shutdown().await
}

#[tokio::test]
async fn a_backup_of_another_cluster_is_restored_where_allowed_and_its_archives_are_taken_over_first() -> Result<()> {
    let mut cluster = TestCluster::start(ClusterSetup::restorable("of-another", 1)).await?;
    let (_, other) = restore_the_other(&mut cluster).await?;
    take_over(&cluster, &other).await?;
    cluster.apply(&backup("own", "bucket")).await?;
    let done = cluster.wait_for("etcdb", "own", 2 * MINUTE, is_terminal).await?;
    ensure!(is_condition(&done, "Complete", "True"), "{done:#}");
    cluster.shutdown().await
}
