//! Restores and member repair where etcd is not as kubeadm sets it up: the WAL is on a mount of its own, and etcd does not
//! run as root.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::masters::{BuildKind, MANIFESTS_OFF, TestMasters, VOLUME, etcd_only, with_api};
use lifeboat_e2e::restores::HostRestores;
use lifeboat_testbed::{EtcdLine, TestbedNode, TestbedOptions};

/// A directory of the host that etcd's container has as a volume of its own.
const WAL_VOLUME: &str = "/var/lib/etcd-wal";
/// Not the volume's root, which nothing can take the place of.
const WAL: &str = "/var/lib/etcd-wal/wal";
/// Who etcd runs as.
const USER: u32 = 4200;
const FILE: &str = "/var/lib/lifeboat/etcd.db";
const ORDER: &str = "/var/lib/lifeboat/etcd.db.order";
const LINE: EtcdLine = EtcdLine::V3_7;
const SERVES: Duration = Duration::from_secs(120);

/// Gives etcd's files to its user, while it is stopped, and tells so in its manifest, with the volume of the WAL.
async fn make_rootless(masters: &TestMasters, node: &TestbedNode) -> Result<()> {
    let mine = format!(
        "chown -R {USER}:{USER} {VOLUME} {WAL_VOLUME} && chmod 700 {VOLUME} {WAL_VOLUME} && chown -R {USER} \
         /etc/kubernetes/pki/etcd"
    );
    masters.run_program(node, "sh", &["-c", &mine]).await?.done()?;
    let path = node.path(MANIFESTS_OFF).join("etcd.yaml");
    let mut text = std::fs::read_to_string(&path)?;
    for (place, more) in [
        ("\n  securityContext:\n", format!("    runAsUser: {USER}\n    runAsGroup: {USER}\n")),
        ("\n    volumeMounts:\n", format!("    - mountPath: {WAL_VOLUME}\n      name: etcd-wal\n")),
        ("\n  volumes:\n", format!("  - hostPath: {{path: {WAL_VOLUME}, type: Directory}}\n    name: etcd-wal\n")),
    ] {
        ensure!(text.matches(place).count() == 1, "{place:?}: {text}");
        text = text.replace(place, &format!("{place}{more}"));
    }
    Ok(std::fs::write(path, text)?)
}

/// Everything that etcd writes is its user's.
fn see_owned(node: &TestbedNode) -> Result<()> {
    for path in ["member", "member/snap", "member/snap/db"].map(|name| Path::new(VOLUME).join(name)) {
        see_owner(&node.path(path))?;
    }
    for entry in std::fs::read_dir(node.path(WAL))?.flatten() {
        see_owner(&entry.path())?;
    }
    see_owner(&node.path(WAL))
}

fn see_owner(path: &Path) -> Result<()> {
    let metadata = std::fs::metadata(path).with_context(|| path.display().to_string())?;
    ensure!((metadata.uid(), metadata.gid()) == (USER, USER), "{} is {}'s", path.display(), metadata.uid());
    Ok(())
}

/// Starts etcd as [`USER`] with a WAL volume. Every node has a backup in [`FILE`] that holds `before`.
async fn start(options: TestbedOptions) -> Result<TestMasters> {
    let etcd_args = vec![("wal-dir".to_owned(), WAL.to_owned())];
    let options = TestbedOptions { etcd_args, node_dirs: vec![PathBuf::from(WAL_VOLUME)], ..options };
    let masters = TestMasters::start_on(options, BuildKind::WithCrashPoints).await?;
    masters.create("before").await?;
    masters.stop_all().await?;
    for node in masters.nodes() {
        make_rootless(&masters, node).await?;
    }
    masters.start_etcd().await?;
    masters.start_api().await?;
    masters.back_up_to_all(FILE).await?;
    Ok(masters)
}

/// Starts etcd after a restore from [`FILE`], and checks the new data and the old.
async fn see_restored(masters: &TestMasters, before: u64) -> Result<()> {
    masters.start_etcd().await?;
    ensure!(masters.see_equal().await? != before, "the cluster has its old ID");
    for node in masters.nodes() {
        see_owned(node)?;
        let result = masters.read_json(node, "restore-result")?;
        ensure!(result["state"] == "Restored", "{result:#}");
        let old = result["oldData"].as_str().context("no old data")?;
        ensure!(node.path(VOLUME).join(old).join("member/snap/db").exists(), "{old} of {} is gone", node.name);
        let old = result["oldWal"].as_str().context("no old WAL")?;
        let kept = node.path(WAL_VOLUME).join(old);
        ensure!(std::fs::read_dir(&kept)?.next().is_some(), "{} is empty", kept.display());
    }
    ensure!(masters.created().await? == ["before"]);
    Ok(())
}

#[tokio::test]
async fn a_killed_restore_from_a_file_moves_the_wal_with_the_data() -> Result<()> {
    let masters = start(etcd_only("apart-perform", 2, LINE)?).await?;
    let [first, second] = masters.nodes() else { unreachable!("two nodes") };
    masters.create("after").await?;
    let before = masters.see_equal().await?;
    masters.stop_all().await?;
    masters.crash_at(first, &["After(Exchange { tree: Member, to: New })"])?;
    let killed = masters.restore_until_crash(first, &["--file", FILE, "--perform"]).await?;
    killed.ended(-1, &[&masters.restore_code(first, &["--manifest-dir", MANIFESTS_OFF]).await?])?;
    ensure!(masters.crashes_left(first).is_empty(), "the crash point was never reached");
    masters.restore(first, &["--abort"]).await?.refused_as("file-restore-too-late-to-abort")?;
    masters.restore(first, &["--perform"]).await?.done()?;
    masters.copy_to_others(first, ORDER)?;
    masters.restore(second, &["--file", FILE, "--order", ORDER, "--perform"]).await?.done()?;
    see_restored(&masters, before).await?;
    masters.bed.shutdown().await
}

#[tokio::test]
async fn the_supervisor_restores_data_and_wal_as_etcds_user() -> Result<()> {
    let masters = start(etcd_only("apart-supervisor", 2, LINE)?).await?;
    masters.supervise(BuildKind::Release).await?;
    masters.create("after").await?;
    let before = masters.see_equal().await?;
    masters.stop_all().await?;
    masters.restore_on_all(FILE, &[]).await?;
    see_restored(&masters, before).await?;
    masters.bed.shutdown().await
}

#[tokio::test]
async fn a_restore_of_all_nodes_gives_data_and_wal_to_etcds_user() -> Result<()> {
    let masters = start(with_api("apart-together", 3, LINE)?).await?;
    let before = masters.see_equal().await?;
    let restore = HostRestores::back_up(&masters).await?;
    masters.create("after").await?;
    let id = restore.order_on_all(&[]).await?.id;
    restore.see_ended(&id, "Committed").await?;
    ensure!(masters.see_equal().await? != before, "the cluster has its old ID");
    masters.nodes().iter().try_for_each(see_owned)?;
    masters.bed.api_ready(SERVES).await?;
    ensure!(masters.created().await? == ["before"]);
    masters.bed.shutdown().await
}

#[tokio::test]
async fn a_reinitialized_member_has_data_and_wal_of_etcds_user() -> Result<()> {
    let masters = start(etcd_only("apart-member", 3, LINE)?).await?;
    masters.supervise(BuildKind::Release).await?;
    let node = &masters.nodes()[1];
    let (cluster, old) = (masters.see_equal().await?, masters.told(node).await?.member);
    let output = masters.run(node, &["etcd", "reinitialize", "--wait", "-o", "json"]).await?.done()?;
    ensure!(output.json()?["outcome"] == "Done", "{output:?}");
    ensure!(masters.see_equal().await? == cluster && masters.told(node).await?.member != old);
    see_owned(node)?;
    masters.bed.shutdown().await
}
