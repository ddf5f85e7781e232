//! The how-to pages, tried from their text: each block of commands that is marked `<!-- try: … -->` is typed on the
//! masters that its mark names, with real etcd and an API server on every master. Only what the prose asks a person to
//! do between them (copy a file, wait) is done here.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::masters::{BuildKind, LIFEBOAT, MasterCommandOutput, TestMasters, VOLUME, empty_volume, line_or};
use lifeboat_e2e::pages::{commands, enter_on_all, stop_by, type_commands};
use lifeboat_testbed::{EtcdLine, TestbedNode, TestbedOptions};

const KUBEADM: &str = include_str!("../../../docs/how-to/kubeadm-by-hand.md");
const ONE_MEMBER: &str = include_str!("../../../docs/how-to/one-member.md");
const FILE: &str = "/root/etcd.db";
const SERVES: Duration = Duration::from_secs(120);

/// Restores on a master beside a process that is called as the kubelet is.
async fn restore_beside_a_kubelet(
    masters: &TestMasters,
    node: &TestbedNode,
    flags: &str,
) -> Result<MasterCommandOutput> {
    let line = format!(
        "(exec -a kubelet sleep 60) > /dev/null 2>&1 & sleep 0.5\n\
         {LIFEBOAT} etcd restore {flags} --perform; code=$?\n\
         kill $!; exit $code"
    );
    masters.run_program(node, "bash", &["-c", &line]).await
}

/// What keeps a restore from being done is refused with a command, and that helps.
async fn restore_in_vain(masters: &TestMasters, node: &TestbedNode) -> Result<()> {
    let paste = async |said: MasterCommandOutput| {
        let command = said.err.split('`').nth(1).with_context(|| format!("nothing to paste: {said:?}"))?.to_owned();
        type_commands(masters, node, &[command]).await
    };
    // As an editor leaves it, or a careful person.
    let copy = "cp /root/manifests/etcd.yaml /etc/kubernetes/manifests/etcd.yaml.backup";
    type_commands(masters, node, &[copy.to_owned()]).await?;
    node.pod_running("etcd", SERVES).await?;
    let moved = format!("--file {FILE} --manifest-dir /root/manifests");
    let said = restore_beside_a_kubelet(masters, node, &moved).await?;
    paste(said.refused(&["the kubelet still watches /etc/kubernetes/manifests/etcd.yaml.backup"])?).await?;
    node.pod_gone("etcd", SERVES).await?;

    let wal = format!("{VOLUME}/member/wal");
    node.mount_tmpfs(&wal, "1m").await?;
    let said = restore_beside_a_kubelet(masters, node, &moved).await?;
    said.refused(&[&format!("{wal} is a mount point within etcd's data")])?;
    type_commands(masters, node, &[format!("umount {wal}")]).await?;

    let own = format!("--file {VOLUME}/member/snap/db --skip-hash-check --manifest-dir /root/manifests");
    let said = restore_beside_a_kubelet(masters, node, &own).await?;
    paste(said.refused(&["lies in etcd's own data", "`cp /var/lib/etcd/member/snap/db /root/etcd-"])?).await?;
    ensure!(!node.path(VOLUME).join("restore.db").exists() && !node.path(VOLUME).join("member/snap/db.order").exists());
    Ok(())
}

/// Steps 2 to 4; the first master types what it is given.
async fn restore(masters: &TestMasters, on_first: &[String]) -> Result<()> {
    let [first, others @ ..] = masters.nodes() else { unreachable!("three masters") };
    let mut code = type_commands(masters, first, on_first).await?;
    code = code.lines().find(|line| line.starts_with("order ")).context("no code is shown")?.to_owned();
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
async fn the_pages_for_administrators_do_what_they_say() -> Result<()> {
    let etcd_line = line_or(EtcdLine::V3_6)?;
    let options = TestbedOptions { etcd_line, api_servers: 3, scheduler: true, ..TestbedOptions::named("by-hand") };
    let masters = TestMasters::start_on(options, BuildKind::Release).await?;
    let [first, second, third] = masters.nodes() else { unreachable!("three masters") };
    masters.create("before").await?;
    type_commands(&masters, second, &commands(KUBEADM, "one master")).await?;
    masters.create("after").await?;
    let made = std::fs::read_dir(second.path("/var/backups"))?.next().context("no backup was made")??.path();
    for node in masters.nodes() {
        std::fs::copy(&made, node.path(FILE))?;
    }

    // Whoever leaves step 1 out would restore between two starts of etcd.
    let forgotten = restore_beside_a_kubelet(&masters, first, &format!("--file {FILE}")).await?;
    let all = "mv /etc/kubernetes/manifests/etcd.yaml /etc/kubernetes/manifests/kube-apiserver.yaml /etc/";
    forgotten.refused(&["the kubelet watches", all, "--manifest-dir"])?;
    stop_by(&masters, KUBEADM, "etcd").await?;
    restore_in_vain(&masters, first).await?;
    restore(&masters, &commands(KUBEADM, "restore, first master")).await?;

    // The supervisor comes too late on this one: its etcd ends at every start, and tells nothing any more.
    masters.damage(second).await?;
    let said = type_commands(&masters, second, &commands(KUBEADM, "supervise, every master")).await?;
    ensure!(said.contains(&format!("look for the other members at https://{}:2379", first.ip)), "{said}");
    type_commands(&masters, second, &commands(ONE_MEMBER, "damaged master")).await?;
    masters.see_equal().await?;
    for node in [first, third] {
        type_commands(&masters, node, &commands(KUBEADM, "supervise, every master")).await?;
        masters.wait_supervised(node, BuildKind::Release).await?;
    }
    masters.bed.etcd_healthy(SERVES).await?;

    // All is lost but the file, the manifests and the PKI.
    stop_by(&masters, KUBEADM, "etcd").await?;
    for node in masters.nodes() {
        std::fs::remove_file(node.path(format!("{FILE}.order")))?;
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
    ensure!(!masters.told(first).await?.is_learner);
    masters.bed.shutdown().await
}
