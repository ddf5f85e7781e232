//! The how-to pages, tried from their text: each block of commands that is marked `<!-- try: … -->` is typed on the
//! masters that its mark names, with real etcd. Only what the prose asks a person to
//! do between them (copy a file, wait) is done here.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::masters::{
    BuildKind, LIFEBOAT, MasterCommandOutput, TestMasters, VOLUME, empty_volume, etcd_only, whole_control_plane,
};
use lifeboat_e2e::pages::{commands, enter_on_all, stop_by, type_commands};
use lifeboat_testbed::{EtcdLine, TestbedNode};

const KUBEADM: &str = include_str!("../../../docs/how-to/kubeadm-by-hand.md");
const ONE_MEMBER: &str = include_str!("../../../docs/how-to/one-member.md");
const FILE: &str = "/root/etcd.db";
const LINE: EtcdLine = EtcdLine::V3_6;
/// Where the page moves the manifests.
const MOVED: [&str; 2] = ["--manifest-dir", "/root/manifests"];
const SERVES: Duration = Duration::from_secs(120);

/// Restores on a master beside a process that is called as the kubelet is.
async fn restore_beside_a_kubelet(
    masters: &TestMasters,
    node: &TestbedNode,
    flags: &str,
) -> Result<MasterCommandOutput> {
    let line = format!(
        "(exec -a kubelet sleep 600) > /dev/null 2>&1 &\n\
         until grep -qa ^kubelet /proc/$!/cmdline; do sleep 0.05; done\n\
         {LIFEBOAT} etcd restore {flags} --perform; code=$?\n\
         kill $!; exit $code"
    );
    masters.run_program(node, "bash", &["-c", &line]).await
}

/// Backs up as the page says, between `before` and `after`, and copies the file to every node.
async fn start_with_backup(name: &str, nodes: usize) -> Result<TestMasters> {
    let masters = TestMasters::start_on(whole_control_plane(name, nodes, LINE)?, BuildKind::Release).await?;
    let last = &masters.nodes()[nodes - 1];
    masters.create("before").await?;
    type_commands(&masters, last, &commands(KUBEADM, "one master")).await?;
    masters.create("after").await?;
    let made = std::fs::read_dir(last.path("/var/backups"))?.next().context("no backup was made")??.path();
    for node in masters.nodes() {
        std::fs::copy(&made, node.path(FILE))?;
    }
    Ok(masters)
}

/// The steps of the restore; the first master types what it is given.
async fn restore(masters: &TestMasters, on_first: &[String]) -> Result<()> {
    let [first, others @ ..] = masters.nodes() else { unreachable!("three masters") };
    let output = type_commands(masters, first, on_first).await?;
    let code = masters.restore_code(first, &MOVED).await?;
    ensure!(output.contains(&code), "{code} is not shown: {output}");
    for node in others {
        std::fs::copy(first.path(format!("{FILE}.order")), node.path(format!("{FILE}.order")))?;
        let said = type_commands(masters, node, &commands(KUBEADM, "restore, other masters")).await?;
        ensure!(said.contains(&code), "{code} is not shown by {}: {said}", node.name);
    }
    enter_on_all(masters, KUBEADM, "start etcd, every master").await?;
    masters.bed.etcd_healthy(SERVES).await?;
    let healthy = type_commands(masters, first, &commands(KUBEADM, "ask etcd, one master")).await?;
    ensure!(healthy.matches("is healthy").count() == masters.nodes().len(), "{healthy}");
    enter_on_all(masters, KUBEADM, "start the rest, every master").await?;
    masters.bed.api_ready(SERVES).await?;
    ensure!(masters.created().await? == ["before"]);
    masters.see_equal().await.map(drop)
}

#[tokio::test]
async fn three_nodes_are_backed_up_and_restored_as_the_page_says() -> Result<()> {
    let masters = start_with_backup("by-hand", 3).await?;
    stop_by(&masters, KUBEADM, "etcd").await?;
    restore(&masters, &commands(KUBEADM, "restore, first master")).await?;
    masters.bed.shutdown().await
}

#[tokio::test]
async fn each_obstacle_to_a_restore_is_refused_with_a_command_that_removes_it() -> Result<()> {
    let masters = start_with_backup("by-hand-refused", 2).await?;
    let node = &masters.nodes()[0];
    let restore = async |flags: &str| restore_beside_a_kubelet(&masters, node, flags).await;
    let paste = async |refusal: MasterCommandOutput| {
        let command = refusal.err.split('`').nth(1).with_context(|| format!("nothing to paste: {refusal:?}"))?;
        type_commands(&masters, node, &[command.to_owned()]).await
    };
    // Without step 1, the restore would run between two starts of etcd.
    let all = "mv /etc/kubernetes/manifests/etcd.yaml /etc/kubernetes/manifests/kube-apiserver.yaml /etc/";
    let refusal = restore(&format!("--file {FILE}")).await?.refused(&[all, "--manifest-dir"])?;
    refusal.with_error("file-restore-manifests-are-watched")?;
    stop_by(&masters, KUBEADM, "etcd").await?;

    // As an editor leaves it, or a careful person.
    let copy = "/etc/kubernetes/manifests/etcd.yaml.backup";
    type_commands(&masters, node, &[format!("cp /root/manifests/etcd.yaml {copy}")]).await?;
    node.pod_running("etcd", SERVES).await?;
    let moved = format!("--file {FILE} {}", MOVED.join(" "));
    paste(restore(&moved).await?.refused(&[copy])?.with_error("file-restore-manifest-copy-is-watched")?).await?;
    node.pod_gone("etcd", SERVES).await?;

    let wal = format!("{VOLUME}/member/wal");
    node.mount_tmpfs(&wal, "1m").await?;
    restore(&moved).await?.refused(&[&wal])?.with_error("file-restore-mount-point-in-data")?;
    type_commands(&masters, node, &[format!("umount {wal}")]).await?;

    let own = format!("--file {VOLUME}/member/snap/db --skip-hash-check {}", MOVED.join(" "));
    let refusal = restore(&own).await?.refused(&["`cp /var/lib/etcd/member/snap/db /root/etcd-"])?;
    paste(refusal.with_error("file-restore-file-in-data")?).await?;
    ensure!(!node.path(VOLUME).join("restore.db").exists() && !node.path(VOLUME).join("member/snap/db.order").exists());
    restore(&moved).await?.done()?;
    masters.bed.shutdown().await
}

/// Its etcd exits at every start, so it cannot list the other members.
#[tokio::test]
async fn a_supervisor_installed_after_the_damage_repairs_the_member() -> Result<()> {
    let masters = TestMasters::start_on(etcd_only("by-hand-late", 3, LINE)?, BuildKind::Release).await?;
    let [first, second, _] = masters.nodes() else { unreachable!("three nodes") };
    masters.damage(second).await?;
    let output = type_commands(&masters, second, &commands(KUBEADM, "supervise, every master")).await?;
    ensure!(output.contains(&format!("https://{}:2379", first.ip)), "{output}");
    type_commands(&masters, second, &commands(ONE_MEMBER, "damaged master")).await?;
    masters.see_equal().await?;
    masters.bed.shutdown().await
}

/// Only the file, the manifests and the PKI are left.
#[tokio::test]
async fn supervised_nodes_without_data_are_restored_as_the_page_says() -> Result<()> {
    let masters = start_with_backup("by-hand-lost", 3).await?;
    for node in masters.nodes() {
        type_commands(&masters, node, &commands(KUBEADM, "supervise, every master")).await?;
        masters.wait_supervised(node, BuildKind::Release).await?;
    }
    masters.bed.etcd_healthy(SERVES).await?;
    stop_by(&masters, KUBEADM, "etcd").await?;
    for node in masters.nodes() {
        empty_volume(node)?;
    }
    let mut lost = commands(KUBEADM, "lost, first master");
    for (number, node) in masters.nodes().iter().enumerate() {
        let (from, to) =
            (format!("m{number}=https://10.0.1.1{number}:"), format!("{}=https://{}:", node.name, node.ip));
        ensure!(lost[0].contains(&from), "{lost:?}");
        lost[0] = lost[0].replace(&from, &to);
    }
    restore(&masters, &lost).await?;
    ensure!(!masters.told(&masters.nodes()[0]).await?.is_learner);
    masters.bed.shutdown().await
}
