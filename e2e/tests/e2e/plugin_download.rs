//! `kubectl lifeboat backup verify` and `backup download`, with nothing but a kubeconfig.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::cluster::TestCluster;
use lifeboat_e2e::plugin_user::PluginUser;
use lifeboat_e2e::shared::SharedCluster::Exclusive;
use lifeboat_e2e::steps::{LIMIT, data_file, file_names, flip_bit, make_age_key, text};
use lifeboat_e2e::stock_tools::run;
use lifeboat_e2e::wait::eventually;
use lifeboat_testbed::EtcdLine;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

const PERMIT: &str = "etcd.lifeboat.dev/open";

/// An empty directory for downloads. The plugin runs in its parent.
fn download_dir(cluster: &TestCluster, name: &str) -> Result<PathBuf> {
    let dir = cluster.bed.dir().join(format!("{name}-downloads"));
    std::fs::create_dir(&dir)?;
    Ok(dir)
}

/// The arguments of `kubectl lifeboat` for a backup, without the options of the verb.
fn command(cluster: &TestCluster, verb: &str, backup: &str) -> String {
    format!("backup {verb} {backup} -n {}", cluster.namespace)
}

/// Checks that a file is private, is the one that the report describes, and is accepted by etcd's own tool.
async fn check_snapshot(cluster: &TestCluster, file: &Path, report: &Value) -> Result<()> {
    ensure!(file.metadata()?.permissions().mode() & 0o777 == 0o600);
    let bytes = std::fs::read(file)?;
    ensure!(report["sizeBytes"] == bytes.len() && report["sha256"] == hex::encode(Sha256::digest(&bytes)), "{report}");
    let etcdutl = cluster.bed.binaries().of_line(EtcdLine::V3_6, "etcdutl");
    let data_dir = file.with_extension("restored");
    // Unlike `snapshot status`, a restore checks the hash at the end of the file.
    run(etcdutl, &["snapshot", "restore", &file.to_string_lossy(), "--data-dir", &data_dir.to_string_lossy()]).await?;
    Ok(std::fs::remove_dir_all(data_dir)?)
}

#[tokio::test]
async fn an_opener_verifies_and_downloads_a_backup_and_no_file_is_overwritten() -> Result<()> {
    let name = "dlplain";
    let cluster = Exclusive.attach(name).await?;
    cluster.create_location(name).await?;
    let backup = cluster.back_up(name, name).await?;
    let opener = PluginUser::account(&cluster, name, Some("lifeboat-backup-opener")).await?;
    let (verify, download) = (command(&cluster, "verify", name), command(&cluster, "download", name));

    let mut report = opener.lifeboat(&format!("{verify} -o json"), 0, &[]).await?.json()?;
    ensure!(report["backupId"] == backup["status"]["backupId"] && report["verified"] == "Content", "{report}");
    ensure!(report["signature"]["state"] == "Valid" && report["file"].is_null(), "{report}");

    let node = cluster.node_names().remove(0);
    let downloaded = opener.lifeboat(&format!("{download} --node {node} -o json"), 0, &[]).await?.json()?;
    report["file"] = json!("dlplain.db");
    ensure!(downloaded == report, "{downloaded} differs from {report}");
    let file = cluster.bed.dir().join("dlplain.db");
    check_snapshot(&cluster, &file, &report).await?;
    let manifest: Value = serde_json::from_slice(&std::fs::read(file.with_added_extension("manifest"))?)?;
    ensure!(manifest["payload"]["snapshot"]["sha256"] == report["sha256"], "{manifest}");
    let user = format!("system:serviceaccount:{}:{name}", cluster.namespace);
    cluster.wait_event("BackupOpened", &[&user, "download"]).await?;
    ensure!(cluster.object("etcdb", name).await?["metadata"]["annotations"][PERMIT].is_null(), "the permit is left");

    std::fs::write(&file, "mine")?;
    opener.lifeboat(&download, 1, &["dlplain.db", "--file"]).await?;
    ensure!(std::fs::read(&file)? == b"mine");
    opener.lifeboat(&format!("{verify} --master nowhere"), 1, &[&format!("--node {node}")]).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn an_encrypted_backup_needs_its_identity_which_reaches_no_disk_of_the_node() -> Result<()> {
    let name = "dlsealed";
    let cluster = Exclusive.attach(name).await?;
    let (key, dir) = (cluster.bed.dir().join("dlsealed.key"), download_dir(&cluster, name)?);
    cluster.create_encrypted_location(name, &[&make_age_key(&key).await?]).await?;
    make_age_key(&cluster.bed.dir().join("dlsealed-other.key")).await?;
    cluster.back_up(name, name).await?;
    let admin = PluginUser::new(&cluster, cluster.bed.kubeconfig())?;
    let verify = command(&cluster, "verify", name);
    let download = command(&cluster, "download", name) + " --file dlsealed-downloads/etcd.db";

    for line in [&verify, &download] {
        admin.lifeboat(line, 1, &["--identity"]).await?;
        admin.lifeboat(&format!("{line} --identity dlsealed-other.key"), 1, &["--identity"]).await?;
        admin.lifeboat(&format!("{line} --identity /dev/zero"), 2, &["/dev/zero"]).await?;
    }
    ensure!(file_names(&dir).is_empty(), "{:?}", file_names(&dir));

    admin.lifeboat(&format!("{verify} --identity dlsealed.key"), 0, &[]).await?;
    let report = admin.lifeboat(&format!("{download} --identity dlsealed.key -o json"), 0, &[]).await?.json()?;
    check_snapshot(&cluster, &dir.join("etcd.db"), &report).await?;
    let (node, identity) = (&cluster.bed.nodes()[0], std::fs::read_to_string(key)?);
    let log = cluster.bed.dir().join("logs").join(&node.name).join("agent.log");
    let mut search = node.command("grep");
    search.args(["-rlF", identity.lines().last().context("no key")?, "/var/lib/lifeboat", "/var/lib/etcd"]).arg(log);
    let found = search.output().await?;
    ensure!(found.stdout.is_empty(), "the key is on a disk: {found:?}");
    cluster.shutdown().await
}

#[tokio::test]
async fn an_altered_archive_or_manifest_is_refused_and_leaves_no_file() -> Result<()> {
    let name = "dlaltered";
    let cluster = Exclusive.attach(name).await?;
    cluster.create_location(name).await?;
    let place = cluster.place_of(&cluster.back_up(name, name).await?);
    let (admin, dir) = (PluginUser::new(&cluster, cluster.bed.kubeconfig())?, download_dir(&cluster, name)?);
    let download = command(&cluster, "download", name) + " --file dlaltered-downloads/etcd.db";
    let lines = [command(&cluster, "verify", name), download];

    flip_bit(&data_file(&place)?)?;
    for line in &lines {
        admin.lifeboat(line, 1, &["kubectl lifeboat backup list"]).await?;
    }
    flip_bit(&data_file(&place)?)?;
    admin.lifeboat(&lines[0], 0, &[]).await?;

    let mut manifest: Value = serde_json::from_slice(&std::fs::read(place.join("manifest.json"))?)?;
    manifest["payload"]["snapshot"]["member"] = json!("altered");
    // The store keeps a checksum with the old file, and would refuse to serve it.
    std::fs::remove_file(place.join("manifest.json"))?;
    std::fs::write(place.join("manifest.json"), manifest.to_string())?;
    for line in &lines {
        admin.lifeboat(line, 1, &["INVALID", text(&manifest, "/payload/backupId")]).await?;
    }
    ensure!(file_names(&dir).is_empty(), "{:?}", file_names(&dir));
    cluster.shutdown().await
}

#[tokio::test]
async fn a_user_who_may_not_open_backups_can_neither_verify_nor_download() -> Result<()> {
    let name = "dleditor";
    let cluster = Exclusive.attach(name).await?;
    cluster.create_location(name).await?;
    cluster.back_up(name, name).await?;
    let (editor, dir) =
        (PluginUser::account(&cluster, name, Some("lifeboat-edit")).await?, download_dir(&cluster, name)?);
    let missing = ["open etcdbackups.etcd.lifeboat.dev", "lifeboat-backup-opener"];
    editor.lifeboat(&command(&cluster, "verify", name), 1, &missing).await?;
    editor.lifeboat(&(command(&cluster, "download", name) + " --file dleditor-downloads/etcd.db"), 1, &missing).await?;
    ensure!(file_names(&dir).is_empty(), "{:?}", file_names(&dir));
    cluster.shutdown().await
}

#[tokio::test]
async fn a_signal_stops_a_download_and_removes_its_partial_file() -> Result<()> {
    let name = "dlsignal";
    let cluster = Exclusive.attach(name).await?;
    let store = cluster.create_sick_location(name).await?;
    cluster.back_up(name, name).await?;
    // The agent keeps retrying a store that is down, so the download is still running when the signal arrives.
    drop(store);
    let (admin, dir) = (PluginUser::new(&cluster, cluster.bed.kubeconfig())?, download_dir(&cluster, name)?);
    let line = format!("lifeboat {} --file dlsignal-downloads/etcd.db", command(&cluster, "download", name));
    for signal in ["-INT", "-TERM"] {
        // kubectl replaces itself with the plugin, so this is the plugin's process.
        let mut download = admin.command(&line.split(' ').collect::<Vec<_>>()).spawn()?;
        eventually("the partial file", LIMIT, async || anyhow::Ok(file_names(&dir).pop())).await?;
        run("kill", &[signal, &download.id().context("the download has exited")?.to_string()]).await?;
        let status = tokio::time::timeout(LIMIT, download.wait()).await??;
        ensure!(status.code() == Some(1) && file_names(&dir).is_empty(), "{status}: {:?}", file_names(&dir));
    }
    cluster.shutdown().await
}
