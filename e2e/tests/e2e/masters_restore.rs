//! Backups to a file and restores from it, with etcd under the supervisor: refusals, aborts, and restores that fail.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures::StreamExt;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::Api;
use kube::runtime::watcher::{self, Event, watcher};
use lifeboat_e2e::api::admin_client;
use lifeboat_e2e::masters::{
    BUMP, BuildKind, EtcdStatusAnswer, LIFEBOAT, MANIFESTS_OFF, TestMasters, VOLUME, ensure_etcd_is_held, etcd_only,
    with_api,
};
use lifeboat_e2e::restores::{DIRECTORY, describe, place};
use lifeboat_e2e::schema;
use lifeboat_e2e::wait::eventually;
use lifeboat_e2e::wording::{assert_wording, assert_wording_with};
use lifeboat_testbed::{EtcdLine, Signal, TestbedNode};
use serde_json::json;

const SOON: Duration = Duration::from_secs(60);
const LINE: EtcdLine = EtcdLine::V3_6;
const FILE: &str = "/var/lib/lifeboat/etcd.db";
const ORDER: &str = "/var/lib/lifeboat/etcd.db.order";

/// A reflector as every controller has one, which lives through the restore.
struct TestReflector {
    /// How often it listed everything.
    lists: Arc<Mutex<usize>>,
    task: tokio::task::JoinHandle<()>,
}

impl TestReflector {
    async fn start(masters: &TestMasters) -> Result<Self> {
        let api: Api<ConfigMap> = Api::namespaced(admin_client(&masters.bed).await?, "default");
        let lists = Arc::new(Mutex::new(0));
        let counted = Arc::clone(&lists);
        let task = tokio::spawn(async move {
            let mut events = Box::pin(watcher(api, watcher::Config::default()));
            while let Some(event) = events.next().await {
                match event {
                    Ok(Event::InitDone) => *counted.lock().unwrap() += 1,
                    Ok(_) => {}
                    // The API is away.
                    Err(_) => tokio::time::sleep(Duration::from_millis(200)).await,
                }
            }
        });
        let follower = Self { lists, task };
        follower.wait_list(1).await?;
        Ok(follower)
    }

    fn lists(&self) -> usize {
        *self.lists.lock().unwrap()
    }

    async fn wait_list(&self, at_least: usize) -> Result<()> {
        eventually("a controller to list everything again", Duration::from_secs(60), async || {
            anyhow::Ok((self.lists() >= at_least).then_some(()))
        })
        .await
    }
}

impl Drop for TestReflector {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Supervised nodes without an API server. Each has a backup in [`FILE`] that holds `before`, but not `after`.
async fn start_with_backup(name: &str, nodes: usize) -> Result<TestMasters> {
    let masters = TestMasters::start_supervised(etcd_only(name, nodes, LINE)?, BuildKind::Release).await?;
    masters.create("before").await?;
    masters.back_up_to_all(FILE).await?;
    masters.create("after").await?;
    Ok(masters)
}

/// Stages [`FILE`] on every node; the first writes the order file.
async fn stage_on_all(masters: &TestMasters) -> Result<()> {
    let [first, others @ ..] = masters.nodes() else { unreachable!("at least one node") };
    let staged = masters.restore(first, &["--file", FILE, "-o", "json"]).await?.done()?.json()?;
    ensure!(staged["state"] == "Staged" && staged["orderFile"] == ORDER, "{staged:#}");
    masters.read_json(first, "restore.db.order")?;
    masters.copy_to_others(first, ORDER)?;
    let code = staged["code"].as_str().context("no code")?;
    for node in others {
        masters.restore(node, &["--file", FILE, "--order", ORDER]).await?.ended(0, &[code, "--abort"])?;
    }
    Ok(())
}

fn ensure_nothing_is_staged(masters: &TestMasters, node: &TestbedNode) -> Result<()> {
    let names = masters.files(node)?;
    ensure!(!names.iter().any(|name| name.contains("restore")), "a refusal left something: {names:?}");
    Ok(())
}

/// Waits until a node has finished its restore, and returns the directory of the old data.
async fn wait_restored(masters: &TestMasters, node: &TestbedNode, cluster: u64) -> Result<String> {
    let result = masters.wait_json(node, "restore-result", SOON, |result| result["afterStart"].is_string()).await?;
    ensure!(result["state"] == "Restored" && result["clusterId"] == format!("{cluster:016x}"), "{result:#}");
    let old_data = result["oldData"].as_str().context("no old data")?;
    let old = node.path(VOLUME).join(old_data);
    let order = std::fs::read(old.with_file_name("order"))?;
    schema::check("files", "lifeboat/restore-ID/order", &serde_json::from_slice(&order)?)?;
    ensure!(old.join("member/snap/db").exists(), "{} is gone", old.display());
    let names = masters.files(node)?;
    ensure!(!names.iter().any(|name| name.starts_with("restore.db")), "{names:?}");
    Ok(old_data.to_owned())
}

/// An old watch ends as compacted, in etcd and in Kubernetes, and a controller lists everything again.
async fn see_old_watches_end(
    masters: &TestMasters,
    before: EtcdStatusAnswer,
    follower: &TestReflector,
    lists: usize,
) -> Result<()> {
    let node = &masters.nodes()[1];
    let revision = before.revision.to_string();
    let said = masters
        .run_program(
            node,
            "etcdctl",
            &[
                "--endpoints=https://127.0.0.1:2379",
                "--cacert=/etc/kubernetes/pki/etcd/ca.crt",
                "--cert=/etc/kubernetes/pki/etcd/healthcheck-client.crt",
                "--key=/etc/kubernetes/pki/etcd/healthcheck-client.key",
                "watch",
                "--prefix",
                "--rev",
                &revision,
                "/registry/configmaps",
            ],
        )
        .await?;
    ensure!(format!("{}{}", said.out, said.err).contains("compacted"), "{said:?}");
    let path = format!("/api/v1/namespaces/default/configmaps?watch=1&timeoutSeconds=5&resourceVersion={revision}");
    let answer = match masters.bed.kubectl(&["get", "--raw", &path]).await {
        Ok(answer) => answer,
        Err(error) => format!("{error:#}"),
    };
    ensure!(answer.contains("too old resource version") || answer.contains("410"), "{answer}");
    follower.wait_list(lists + 1).await
}

#[tokio::test]
async fn three_nodes_are_restored_from_a_file_and_old_watches_end() -> Result<()> {
    let masters = TestMasters::start_supervised(with_api("file-restore", 3, LINE)?, BuildKind::Release).await?;
    let first = &masters.nodes()[0];
    for node in masters.nodes() {
        let status = masters.run(node, &["etcd", "status", "-o", "json"]).await?.done()?.json()?;
        ensure!(status["incomplete"].as_array().is_some_and(Vec::is_empty), "{status:#}");
        masters.run(node, &["etcd", "validate"]).await?.done()?;
    }
    masters.bed.api_ready(SOON).await?;
    masters.create("before").await?;
    masters.back_up_to_all(FILE).await?;
    masters.create("after").await?;
    let before = masters.told(first).await?;
    let reflector = TestReflector::start(&masters).await?;

    masters.stop_all().await?;
    let lists = reflector.lists();
    stage_on_all(&masters).await?;
    let from = masters.log_end(first);
    masters.start_etcd().await?;
    masters.start_api().await?;

    ensure!(masters.created().await? == ["before"]);
    let cluster = masters.see_equal().await?;
    ensure!(cluster != before.cluster, "the cluster has its old ID");
    let old_data = wait_restored(&masters, first, cluster).await?;
    for node in &masters.nodes()[1..] {
        wait_restored(&masters, node, cluster).await?;
    }
    let log = masters.log_from(first, from)?;
    let (reported, served) = (log.find(&old_data), log.find("ready to serve client requests"));
    ensure!(reported.is_some() && reported < served, "the restore is not at the top of the log:\n{log}");
    let after = masters.told(first).await?;
    ensure!(after.revision >= before.revision + BUMP, "{after:?} after {before:?}");
    see_old_watches_end(&masters, before, &reflector, lists).await?;
    masters.create("later").await?;
    masters.bed.shutdown().await
}

#[tokio::test]
async fn a_backup_file_is_verified_private_and_never_overwritten() -> Result<()> {
    let masters = TestMasters::start_on(etcd_only("file-backup", 1, LINE)?, BuildKind::Release).await?;
    let node = &masters.nodes()[0];
    masters.create("before").await?;
    let pattern = format!("{DIRECTORY}/etcd-{{time}}.db");
    let report = masters.run(node, &["etcd", "backup", "--file", &pattern, "-o", "json"]).await?.done()?.json()?;
    let file = report["file"].as_str().context("no file")?;
    ensure!(report["verified"] == "Content" && !file.contains('{'), "{report:#}");
    let mode = std::os::unix::fs::PermissionsExt::mode(&std::fs::metadata(node.path(file))?.permissions());
    ensure!(mode & 0o777 == 0o600, "{mode:o}");
    masters.bed.etcdutl(Some(node), &["snapshot", "status", file]).await?;

    std::fs::rename(node.path(file), node.path(FILE))?;
    let content = std::fs::read(node.path(FILE))?;
    masters.create("after").await?;
    let refusal = masters.run(node, &["etcd", "backup", "--file", FILE]).await?;
    refusal.refused(&["--file '/var/lib/lifeboat/etcd-{time}.db'", "--keep-last"])?.with_error("backup-file-exists")?;
    ensure!(std::fs::read(node.path(FILE))? == content, "the file was overwritten");
    masters.bed.shutdown().await
}

#[tokio::test]
async fn a_backup_in_a_location_is_fetched_by_another_node_and_restored() -> Result<()> {
    let masters = TestMasters::start_on(with_api("file-fetch", 2, LINE)?, BuildKind::Release).await?;
    let [from, to] = masters.nodes() else { unreachable!("two nodes") };
    masters.create("before").await?;
    let location = format!("{DIRECTORY}/offsite.yaml");
    describe(&masters, &location, "offsite", &json!({"s3": place(&masters, "by-hand", &masters.bed.s3().endpoint)}))?;
    let report = masters.run(from, &["etcd", "backup", "--location", &location, "-o", "json"]).await?.done()?.json()?;
    ensure!(report["verified"] == "Content" && report["storedSizeBytes"].as_u64() < report["sizeBytes"].as_u64());
    let id = report["backupId"].as_str().context("no id")?;
    ensure!(report["archive"].as_str().is_some_and(|url| url.starts_with("s3://backups/by-hand/")), "{report:#}");
    let spool = from.path(DIRECTORY).join("spool-by-hand");
    ensure!(!std::fs::read_dir(spool).is_ok_and(|mut entries| entries.next().is_some()), "the spool is not empty");
    masters.create("after").await?;

    masters.run(to, &["backup", "list", "--location", &location]).await?.ended(0, &[id])?;
    masters.run(from, &["backup", "verify", id, "--location", &location]).await?.done()?;
    masters.run(to, &["backup", "fetch", id, "--location", &location, "--file", FILE]).await?.done()?;
    masters.copy_to_others(to, FILE)?;
    masters.stop_all().await?;
    masters.restore_on_all(FILE, &["--perform"]).await?;
    masters.start_etcd().await?;
    masters.start_api().await?;
    ensure!(masters.created().await? == ["before"]);
    masters.bed.shutdown().await
}

#[tokio::test]
async fn only_owners_write_to_a_location_and_nobody_to_a_read_only_one() -> Result<()> {
    let masters = TestMasters::start_on(with_api("file-owners", 2, LINE)?, BuildKind::Release).await?;
    let [owner, other] = masters.nodes() else { unreachable!("two nodes") };
    let location = format!("{DIRECTORY}/offsite.yaml");
    let mut spec = json!({"s3": place(&masters, "by-hand", &masters.bed.s3().endpoint)});
    describe(&masters, &location, "offsite", &spec)?;
    let backup = ["etcd", "backup", "--location", &location, "-o", "json"];
    masters.run(owner, &backup).await?.done()?;
    masters.run(other, &backup).await?.refused(&["--join-owners"])?;
    masters.run(other, &[&backup[..], &["--join-owners"]].concat()).await?.done()?;
    masters.run(owner, &backup).await?.done()?;
    spec["accessMode"] = "ReadOnly".into();
    describe(&masters, &location, "offsite", &spec)?;
    masters.run(owner, &backup).await?.refused(&["ReadOnly"])?;
    masters.bed.shutdown().await
}

#[tokio::test]
async fn a_restore_is_refused_while_etcd_or_the_api_server_runs() -> Result<()> {
    let masters = TestMasters::start_supervised(with_api("file-running", 1, LINE)?, BuildKind::Release).await?;
    let node = &masters.nodes()[0];
    masters.back_up_to_all(FILE).await?;
    masters.run(node, &["etcd", "restore", "--file", FILE]).await?.refused_as("file-restore-etcd-runs")?;
    masters.run(node, &["etcd", "restore", "--abort"]).await?.refused_as("file-restore-nothing-to-abort")?;
    masters.run(node, &["etcd", "restore"]).await?.ended(2, &["--file"])?;
    node.stop_pod("etcd").await?;
    masters.restore(node, &["--file", FILE]).await?.refused_as("file-restore-api-server-runs")?;
    ensure_nothing_is_staged(&masters, node)?;
    masters.bed.shutdown().await
}

#[tokio::test]
async fn only_the_first_node_writes_an_order_and_the_others_need_the_same_file() -> Result<()> {
    const OTHER: &str = "/var/lib/lifeboat/other.db";
    const DAMAGED: &str = "/var/lib/lifeboat/damaged.db";
    let masters = start_with_backup("file-order", 2).await?;
    let [first, second] = masters.nodes() else { unreachable!("two nodes") };
    masters.back_up_to_all(OTHER).await?;
    masters.stop_all().await?;
    masters.restore(second, &["--file", FILE]).await?.refused(&[&first.name, "--order"])?;
    // On a terminal it shows its progress.
    let typed = format!("{LIFEBOAT} etcd restore --manifest-dir {MANIFESTS_OFF} --file {FILE}");
    let staged = masters.run_program(first, "script", &["-qec", &typed, "/dev/null"]).await?;
    staged.ended(0, &[" %", &masters.restore_code(first, &["--manifest-dir", MANIFESTS_OFF]).await?])?;
    masters.restore(first, &["--file", FILE]).await?.refused(&["--abort"])?;
    masters.copy_to_others(first, ORDER)?;

    let stage = async |file: &str| masters.restore(second, &["--file", file, "--order", ORDER]).await;
    stage(OTHER).await?.refused_as("file-restore-other-file")?;
    let mut bytes = std::fs::read(second.path(FILE))?;
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    std::fs::write(second.path(DAMAGED), &bytes)?;
    // The message depends on what the byte belongs to.
    stage(DAMAGED).await?.refused(&[])?;
    std::fs::write(second.path(DAMAGED), &bytes[..middle])?;
    let refusal = stage(DAMAGED).await?.refused(&[])?;
    assert_wording_with("file-restore-truncated-file", refusal.error()?, &[(r"\b\d+\b", "[NUMBER]")]);
    ensure_nothing_is_staged(&masters, second)?;

    stage(FILE).await?.done()?;
    let status = masters.restore(second, &["--status", "-o", "json"]).await?.done()?.json()?;
    ensure!(status["state"] == "Staged" && status["members"].as_array().map(Vec::len) == Some(2), "{status:#}");
    masters.bed.shutdown().await
}

#[tokio::test]
async fn an_aborted_restore_keeps_all_data_and_its_order_is_used_again() -> Result<()> {
    let masters = start_with_backup("file-abort", 2).await?;
    let first = &masters.nodes()[0];
    let before = masters.told(first).await?;
    masters.stop_all().await?;
    stage_on_all(&masters).await?;
    for node in masters.nodes() {
        masters.restore(node, &["--abort"]).await?.done()?;
        masters.restore(node, &["--abort"]).await?.refused_as("file-restore-nothing-to-abort")?;
        ensure!(masters.read_json(node, "restore-result")?["state"] == "Aborted");
    }
    masters.start_etcd().await?;
    ensure!(masters.created().await? == ["after", "before"]);
    let now = masters.told(first).await?;
    ensure!((now.cluster, now.member) == (before.cluster, before.member) && now.revision >= before.revision);

    masters.stop_all().await?;
    let order = std::fs::read(first.path(ORDER))?;
    stage_on_all(&masters).await?;
    ensure!(std::fs::read(first.path(ORDER))? == order, "a second order was written");
    masters.start_etcd().await?;
    ensure!(masters.created().await? == ["before"]);
    masters.bed.shutdown().await
}

#[tokio::test]
async fn the_old_data_is_kept_until_it_is_cleaned_up() -> Result<()> {
    let masters = start_with_backup("file-cleanup", 1).await?;
    let node = &masters.nodes()[0];
    masters.stop_all().await?;
    stage_on_all(&masters).await?;
    masters.start_etcd().await?;
    let old_data = wait_restored(&masters, node, masters.see_equal().await?).await?;
    let (old, id) = (node.path(VOLUME).join(&old_data), old_data.split('/').nth(1).context("no id")?);
    let command = format!("lifeboat restore cleanup {id}");
    let status = masters.run(node, &["restore", "status"]).await?.ended(0, &[&old_data, &command])?;
    assert_wording("file-restore-status", status.out.lines().next().context("no output")?);

    let clean_up = async |name| masters.run(node, &["restore", "cleanup", "--restore", name]).await;
    clean_up("restore-mistyped").await?.refused_as("cleanup-unknown-name")?;
    ensure!(old.exists());
    assert_wording("cleanup-removed", &clean_up(id).await?.done()?.out.replace(id, "[ID]"));
    ensure!(!old.exists() && old.with_file_name("order").exists(), "{} is not cleaned up", old.display());
    assert_wording("cleanup-repeated", &clean_up(id).await?.done()?.out.replace(id, "[ID]"));
    masters.bed.shutdown().await
}

/// etcd stays stopped through any number of restarts, until somebody supplies a good file or aborts the restore.
#[tokio::test]
async fn a_failed_restore_holds_etcd_until_somebody_acts() -> Result<()> {
    let masters = start_with_backup("file-held", 3).await?;
    let [first, second, last] = masters.nodes() else { unreachable!("three nodes") };
    let before = masters.told(first).await?;
    masters.stop_all().await?;
    stage_on_all(&masters).await?;
    // Bits rot between staging and start.
    for node in [second, last] {
        let staged = node.path(VOLUME).join("restore.db");
        let mut bytes = std::fs::read(&staged)?;
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
        std::fs::write(&staged, bytes)?;
    }
    let old = inode(last)?;
    let from = masters.log_end(last);
    for node in masters.nodes() {
        node.start_pod("etcd").await?;
    }
    for node in [second, last] {
        masters.wait_json(node, "restore-result", SOON, |result| result["state"] == "Failed").await?;
    }
    for _ in 0..3 {
        let pid = last.pod_pid("etcd").context("the pod does not run")?;
        let from = masters.log_end(last);
        last.kill_pod("etcd", Signal::KILL)?;
        let restarted = async || anyhow::Ok(last.pod_pid("etcd").filter(|new| *new != pid));
        eventually("the pod to restart", SOON, restarted).await?;
        masters.wait_log(last, from, "lifeboat etcd restore --abort", SOON).await?;
        ensure_etcd_is_held(last)?;
    }
    ensure!(!masters.log_from(last, from)?.contains("ready to serve client requests"), "etcd was started");
    ensure!(inode(last)? == old, "the old data was touched");
    let status = masters.run(last, &["etcd", "restore", "--status", "-o", "json"]).await?.done()?.json()?;
    ensure!(status["state"] == "Held" && status["lastResult"]["state"] == "Failed", "{status:#}");

    // The waiting pod takes a good file without a restart.
    let code = masters.restore_code(first, &[]).await?;
    masters.run(second, &["etcd", "restore", "--file", FILE, "--order", ORDER]).await?.ended(0, &[&code])?;
    eventually("two restored members with a leader", SOON, async || {
        let told = futures::future::try_join_all([first, second].map(|node| masters.told(node))).await?;
        anyhow::Ok((told[0].cluster == told[1].cluster && told.iter().all(|one| one.leader != 0)).then_some(()))
    })
    .await?;
    abort_and_join_the_others(&masters, last).await?;
    let after = masters.told(first).await?;
    ensure!(after.cluster != before.cluster && after.revision >= before.revision + BUMP, "{after:?} after {before:?}");
    ensure!(masters.created().await? == ["before"]);
    masters.bed.shutdown().await
}

/// The node's old data belongs to a cluster that no longer exists, so it gets the data of the others.
async fn abort_and_join_the_others(masters: &TestMasters, node: &TestbedNode) -> Result<()> {
    let reinitialize = ["etcd", "reinitialize", "--wait"];
    let refusal = masters.run(node, &reinitialize).await?.refused(&["--abort"])?;
    // Without the doctor's advice, which depends on how far the other nodes are.
    assert_wording("reinitialize-restore-is-held", refusal.error()?.split("\n\n").next().unwrap_or_default());
    // A command file is refused too: left in place, it would be obeyed when the hold ends.
    std::fs::write(node.path(VOLUME).join("command"), "reinitialize\n")?;
    masters.wait_json(node, "command-result", SOON, |result| result["outcome"] == "Refused").await?;
    masters.run(node, &["etcd", "restore", "--abort"]).await?.ended(0, &["lifeboat member repair"])?;
    masters.run(node, &reinitialize).await?.done()?;
    masters.see_equal().await.map(drop)
}

fn inode(node: &TestbedNode) -> Result<u64> {
    use std::os::unix::fs::MetadataExt;
    Ok(std::fs::metadata(node.path(VOLUME).join("member"))?.ino())
}
