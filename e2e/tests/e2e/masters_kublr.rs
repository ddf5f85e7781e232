//! The page "Kublr, by hand", tried from its text on three masters that imitate Kublr's as its manual describes them
//! (`kublr/`): names, peer URLs, certificates, data volume, manifests, services and the entry point of etcd's image are
//! stand-ins; etcd, API server and the tool are real. Then all masters at once by `lifeboat restore`.

use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::masters::{BUMP, BuildKind, EtcdStatusAnswer, LIFEBOAT, TestMasters, with_api};
use lifeboat_e2e::pages::{commands, enter_on_all, stop_by, type_commands};
use lifeboat_e2e::restores::{ENDS, HostRestores};
use lifeboat_e2e::wait::eventually;
use lifeboat_testbed::{EtcdLine, Signal, TestbedNode, TestbedOptions};
use serde_json::Value;

const PAGE: &str = include_str!("../../../docs/how-to/kublr-by-hand.md");
const MASTER: &str = include_str!("kublr/master.sh");
const PROGRAMS: [(&str, &str); 3] = [
    ("service", include_str!("kublr/service")),
    ("systemctl", include_str!("kublr/systemctl")),
    ("kublr-etcd", include_str!("kublr/kublr-etcd")),
];
/// Where every program of a master finds them before the real ones.
const BIN: &str = "/usr/local/sbin";
const UNITS: &str = "/etc/systemd/system";
/// Services that run, as their stand-in has it: a file each.
const RUNNING: &str = "/root/services";
/// Keeps a master's services from being stopped.
const STUCK: &str = "/root/stuck";
const VOLUME: &str = "/mnt/master-pd/etcd";
/// What is restored, where the page has it.
const FILE: &str = "/root/etcd.db";
const POD: &str = "k8s-etcd";
const SERVES: Duration = Duration::from_secs(120);

/// kubeadm's masters made into Kublr's, with the data that kubeadm's had.
async fn build(name: &str) -> Result<TestMasters> {
    let dirs = ["/etc/kublr", "/mnt/backups", "/mnt/master-pd", "/opt/kublr/bin", "/srv/kubernetes", BIN, UNITS];
    let node_dirs = dirs.map(PathBuf::from).to_vec();
    let options = TestbedOptions { node_dirs, ..with_api(name, 3, EtcdLine::V3_6)? };
    let masters = TestMasters::start_on(options, BuildKind::Release).await?;
    let first = &masters.nodes()[0];
    let seed = "/root/seed.db";
    masters.run(first, &["etcd", "backup", "--file", seed]).await?.done()?;
    masters.stop_all().await?;
    let addresses: Vec<String> = masters.nodes().iter().map(|node| node.ip.to_string()).collect();
    for (ordinal, node) in masters.nodes().iter().enumerate() {
        if node.name != first.name {
            std::fs::copy(first.path(seed), node.path(seed))?;
        }
        for (name, text) in PROGRAMS {
            let path = node.path(BIN).join(name);
            std::fs::write(&path, text)?;
            std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755))?;
        }
        std::fs::write(node.path("/root/master.sh"), MASTER)?;
        let ordinal = ordinal.to_string();
        let mut args = vec!["/root/master.sh", &ordinal];
        args.extend(addresses.iter().map(String::as_str));
        masters.run_program(node, "bash", &args).await?.done().with_context(|| node.name.clone())?;
    }
    start(&masters).await?;
    masters.create("before").await?;
    Ok(masters)
}

/// Backs up as the page says, copies the file to every node, and creates `after`. Returns etcd's status after that.
async fn back_up(masters: &TestMasters) -> Result<EtcdStatusAnswer> {
    let second = &masters.nodes()[1];
    type_commands(masters, second, &commands(PAGE, "one master")).await?;
    let made = std::fs::read_dir(second.path("/mnt/backups"))?.next().context("no backup was made")??.path();
    for node in masters.nodes() {
        std::fs::copy(&made, node.path(FILE))?;
    }
    masters.create("after").await?;
    masters.told(&masters.nodes()[0]).await
}

/// The last step, and what it leads to.
async fn start(masters: &TestMasters) -> Result<()> {
    enter_on_all(masters, PAGE, "start, every master").await?;
    masters.bed.etcd_healthy(SERVES).await.with_context(|| logs(masters))?;
    masters.bed.api_ready(SERVES).await
}

fn logs(masters: &TestMasters) -> String {
    masters.nodes().iter().map(|node| node.pod_log_tail(POD)).collect::<Vec<_>>().join("\n")
}

/// The stand-in for the kubelet looks at its manifests when a service is started.
async fn wait_supervised(masters: &TestMasters, node: &TestbedNode) -> Result<()> {
    type_commands(masters, node, &["service kublr-kubelet start".to_owned()]).await?;
    eventually(&format!("etcd of {} under the supervisor", node.name), SERVES, async || {
        let pid = node.pod_pid(POD).context("no pod")?;
        let line = std::fs::read_to_string(format!("/proc/{pid}/cmdline"))?;
        ensure!(line.starts_with(LIFEBOAT) && line.contains("etcd-pod"), "{line}");
        masters.told(node).await.map(Some)
    })
    .await
    .map(drop)
    .with_context(|| node.pod_log_tail(POD))
}

/// The steps between, as two blocks of the page have them, and all that starts with the last one.
async fn restore(masters: &TestMasters, on_first: &str, on_others: &str) -> Result<EtcdStatusAnswer> {
    let [first, others @ ..] = masters.nodes() else { unreachable!("three masters") };
    stop_by(masters, PAGE, POD).await?;
    let said = type_commands(masters, first, &commands(PAGE, on_first)).await?;
    let code = masters.restore_code(first, &[]).await?;
    ensure!(said.contains(&code), "{code} is not shown: {said}");
    for node in others {
        std::fs::copy(first.path(format!("{FILE}.order")), node.path(format!("{FILE}.order")))?;
        let other = type_commands(masters, node, &commands(PAGE, on_others)).await?;
        ensure!(other.contains(&code), "{code} is not shown by {}: {other}", node.name);
    }
    start(masters).await?;
    ensure!(masters.created().await? == ["before"]);
    masters.see_equal().await?;
    for node in masters.nodes() {
        std::fs::remove_file(node.path(format!("{FILE}.order")))?;
    }
    masters.told(first).await
}

/// Who says where the data volume is.
async fn source(masters: &TestMasters, node: &TestbedNode) -> Result<String> {
    let status = masters.run(node, &["etcd", "status", "-o", "json"]).await?.done()?.json()?;
    let found = &status["host"];
    ensure!(found["platform"] == "Kublr" && found["volume"] == VOLUME, "{status:#}");
    Ok(found["sources"]["volume"].as_str().context("no source")?.to_owned())
}

/// A host that does not know the names of the others hears none of them: nothing is asked of its pod then.
async fn see_unheard(masters: &TestMasters, node: &TestbedNode) -> Result<()> {
    // For this command alone: etcd's pod goes on knowing them.
    let nameless = "grep -v kublr.local /etc/hosts > /root/hosts && mount --bind /root/hosts /etc/hosts && exec \"$@\"";
    let reinitialize = ["--mount", "sh", "-c", nameless, "sh", LIFEBOAT, "etcd", "reinitialize"];
    let said = masters.run_program(node, "unshare", &reinitialize).await?;
    said.refused(&["/etc/hosts", "--no-quorum-check"])?;
    ensure!(!node.path(VOLUME).join("command").exists());
    Ok(())
}

fn names(node: &TestbedNode, directory: &str) -> Result<Vec<String>> {
    let entries = std::fs::read_dir(node.path(directory)).with_context(|| format!("{directory} of {}", node.name))?;
    let mut names: Vec<String> =
        entries.flatten().map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
    names.sort();
    Ok(names)
}

/// All services run on every master, and nothing is left of what kept them from it.
fn see_services(masters: &TestMasters) -> Result<()> {
    for node in masters.nodes() {
        let (running, units) = (names(node, RUNNING)?, names(node, UNITS)?);
        let expected = ["docker", "docker.socket", "kublr", "kublr-kubelet"];
        ensure!(running == expected && units.is_empty(), "{}: {running:?} run, {units:?} is left", node.name);
        ensure!(!node.path(VOLUME).join("lifeboat/hold").exists(), "{} is held", node.name);
    }
    Ok(())
}

/// One master cannot stop its services. The others have, and hold them; once it is called off all have their old data
/// back.
#[tokio::test]
async fn a_restore_cancelled_while_a_node_cannot_stop_its_services_is_rolled_back() -> Result<()> {
    let masters = build("kublr-cancelled").await?;
    let restore = HostRestores::back_up(&masters).await?;
    masters.create("after").await?;
    let [first, second, third] = masters.nodes() else { unreachable!("three masters") };
    let before = masters.see_equal().await?;
    std::fs::write(third.path(STUCK), "")?;
    let id = restore.order_on_all(&[]).await?.id;
    for node in [first, second] {
        let is_stopped = |standing: &Value| standing["phase"] == "putting the new data in place";
        restore.wait_until(node, &id, "stopped services", ENDS, is_stopped).await?;
        // As a boot would, or somebody who knows of nothing.
        type_commands(&masters, node, &["service kublr start".to_owned(), "systemctl start docker".to_owned()]).await?;
        ensure!(names(node, RUNNING)?.is_empty(), "{} run on {}", names(node, RUNNING)?.join(", "), node.name);
    }
    masters.run_program(first, LIFEBOAT, &["restore", "cancel"]).await?.done()?;
    restore.see_ended(&id, "RolledBack").await?;
    std::fs::remove_file(third.path(STUCK))?;
    see_services(&masters)?;
    ensure!(masters.see_equal().await? == before, "another cluster");
    masters.bed.api_ready(SERVES).await?;
    ensure!(masters.created().await? == ["after", "before"], "{:?}", masters.created().await?);
    masters.bed.shutdown().await
}

#[tokio::test]
async fn all_nodes_are_restored_together_and_their_services_run_again() -> Result<()> {
    let masters = build("kublr-together").await?;
    let restore = HostRestores::back_up(&masters).await?;
    masters.create("after").await?;
    let before = masters.told(&masters.nodes()[0]).await?;
    let id = restore.order_on_all(&[]).await?.id;
    println!("the API was away for {} s", restore.see_ended(&id, "Committed").await?);
    see_services(&masters)?;
    ensure!(masters.see_equal().await? != before.cluster, "the old cluster still runs");
    ensure!(masters.told(&masters.nodes()[0]).await?.revision >= before.revision + BUMP);
    masters.bed.api_ready(SERVES).await?;
    ensure!(masters.created().await? == ["before"], "{:?}", masters.created().await?);
    masters.bed.shutdown().await
}

#[tokio::test]
async fn three_nodes_are_restored_from_a_file_as_the_page_says() -> Result<()> {
    let masters = build("kublr-perform").await?;
    ensure!(source(&masters, &masters.nodes()[0]).await? == "/etc/kublr/daemon.yaml");
    ensure!(source(&masters, &masters.nodes()[2]).await? == "kublr validate");
    let before = back_up(&masters).await?;
    let after = restore(&masters, "restore, first master", "restore, other masters").await?;
    ensure!(after.cluster != before.cluster && after.revision >= before.revision + BUMP, "{after:?} after {before:?}");
    masters.bed.shutdown().await
}

#[tokio::test]
async fn kublrs_pod_restores_a_staged_file_and_leaves_no_obstacle_to_the_next_restore() -> Result<()> {
    let masters = build("kublr-pod").await?;
    let before = back_up(&masters).await?;
    // Kublr's pod sets no new cluster token, and does not bump the revision.
    let stock = restore(&masters, "stage, first master", "stage, other masters").await?;
    ensure!(stock.cluster == before.cluster && stock.revision < before.revision + BUMP, "{stock:?} after {before:?}");
    for node in masters.nodes() {
        ensure!(!node.path(VOLUME).join("restore.db").exists(), "restore.db is left on {}", node.name);
    }
    masters.create("after").await?;
    let after = restore(&masters, "restore, first master", "restore, other masters").await?;
    ensure!(after.cluster != stock.cluster && after.revision >= stock.revision + BUMP, "{after:?} after {stock:?}");
    masters.bed.shutdown().await
}

/// The supervisor replaces the image's entry point, and follows the order.
#[tokio::test]
async fn the_supervisor_in_kublrs_pod_restores_a_staged_file() -> Result<()> {
    let masters = build("kublr-supervisor").await?;
    let before = back_up(&masters).await?;
    for node in masters.nodes() {
        type_commands(&masters, node, &commands(PAGE, "supervise, every master")).await?;
        wait_supervised(&masters, node).await?;
    }
    let after = restore(&masters, "stage, first master", "stage, other masters").await?;
    ensure!(after.cluster != before.cluster && after.revision >= before.revision + BUMP, "{after:?} after {before:?}");
    masters.bed.shutdown().await
}

#[tokio::test]
async fn kublrs_pod_reinitializes_a_damaged_member() -> Result<()> {
    let masters = build("kublr-member").await?;
    let third = &masters.nodes()[2];
    let before = masters.told(third).await?;
    // With damaged data it is in a crash loop. Without any data it could start again under its old ID, if the others took
    // longer than a second to say that they know it.
    let database = third.path(VOLUME).join("member/snap/db");
    std::fs::remove_file(&database)?;
    std::fs::write(&database, "no database")?;
    third.kill_pod(POD, Signal::KILL)?;
    masters.wait_leader(&masters.nodes()[0]).await?;
    see_unheard(&masters, third).await?;
    let output = type_commands(&masters, third, &commands(PAGE, "damaged master")).await;
    let output = output.with_context(|| third.pod_log_tail(POD))?;
    // The answer of Kublr's pod is passed on.
    ensure!(output.contains("reinitialized"), "{output}");
    ensure!(masters.see_equal().await? == before.cluster && masters.told(third).await?.member != before.member);
    masters.bed.shutdown().await
}
