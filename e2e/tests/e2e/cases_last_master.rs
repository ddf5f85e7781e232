//! Two of three masters are destroyed, and the last one goes on alone with all that it holds, as the pages say it: its
//! data is saved though it sees no leader, and restored with the others called lost.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::masters::{BuildKind, TestMasters, kill_removed_pod, with_api};
use lifeboat_e2e::pages::{commands, type_commands};
use lifeboat_testbed::{EtcdLine, TestbedOptions};

const PAGE: &str = include_str!("../../../docs/how-to/restore-all-masters.md");
const KUBEADM: &str = include_str!("../../../docs/how-to/kubeadm-by-hand.md");
const SERVES: Duration = Duration::from_secs(120);

#[tokio::test]
async fn the_last_master_goes_on_with_all_that_it_holds() -> Result<()> {
    let options =
        TestbedOptions { controller_manager: true, scheduler: true, ..with_api("last-master", 3, EtcdLine::V3_6)? };
    let masters = TestMasters::start_on(options, BuildKind::Release).await?;
    let [last, others @ ..] = masters.nodes() else { unreachable!("three masters") };
    masters.create("just-made").await?;
    for node in others {
        node.power_off().await?;
    }
    type_commands(&masters, last, &commands(PAGE, "save, last master")).await?;

    type_commands(&masters, last, &commands(KUBEADM, "stop, every master")).await?;
    for pod in ["kube-apiserver", "kube-controller-manager", "kube-scheduler", "etcd"] {
        kill_removed_pod(last, pod).await?;
    }
    let mut restore = commands(KUBEADM, "restore, first master");
    let line = restore.first_mut().context("no line")?;
    for node in others {
        *line += &format!(" --lost {}", node.name);
    }
    type_commands(&masters, last, &restore).await?;
    type_commands(&masters, last, &commands(KUBEADM, "start etcd, every master")).await?;
    masters.wait_leader(last).await?;
    let health = type_commands(&masters, last, &commands(KUBEADM, "ask etcd, one master")).await?;
    ensure!(health.matches("is healthy").count() == 1, "{health}");
    type_commands(&masters, last, &commands(KUBEADM, "start the rest, every master")).await?;
    masters.bed.api_ready(SERVES).await?;
    ensure!(masters.created().await? == ["just-made"]);
    masters.bed.shutdown().await
}
