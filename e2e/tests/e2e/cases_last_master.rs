//! Two of three masters are destroyed, and the last one goes on alone with all that it holds, as the pages say it: its
//! data is saved though it sees no leader, and restored with the others called lost.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::masters::{BuildKind, TestMasters, line_or};
use lifeboat_e2e::pages::{commands, type_commands};
use lifeboat_testbed::{EtcdLine, Signal, TestbedOptions};

const PAGE: &str = include_str!("../../../docs/how-to/restore-all-masters.md");
const KUBEADM: &str = include_str!("../../../docs/how-to/kubeadm-by-hand.md");
const SERVES: Duration = Duration::from_secs(120);

#[tokio::test]
async fn the_last_master_goes_on_with_all_that_it_holds() -> Result<()> {
    let options =
        TestbedOptions { etcd_line: line_or(EtcdLine::V3_6)?, scheduler: true, ..TestbedOptions::named("last-master") };
    let masters = TestMasters::start_on(options, BuildKind::Release).await?;
    let [last, others @ ..] = masters.nodes() else { unreachable!("three masters") };
    masters.create("just-made").await?;
    for node in others {
        node.power_off().await?;
    }
    type_commands(&masters, last, &commands(PAGE, "save, last master")).await?;

    type_commands(&masters, last, &commands(KUBEADM, "stop, every master")).await?;
    for pod in ["kube-apiserver", "kube-controller-manager", "kube-scheduler", "etcd"] {
        // An API server would drain its connections for half a minute.
        let _ = last.kill_pod(pod, Signal::KILL);
        last.pod_gone(pod, Duration::from_secs(40)).await?;
    }
    let mut restore = commands(KUBEADM, "restore, first master");
    let line = restore.first_mut().context("no line")?;
    for node in others {
        *line += &format!(" --lost {}", node.name);
    }
    type_commands(&masters, last, &restore).await?;
    for mark in ["start etcd, every master", "ask etcd, one master", "start the rest, every master"] {
        if mark.starts_with("ask") {
            last.pod_running("etcd", Duration::from_secs(40)).await?;
            tokio::time::sleep(Duration::from_secs(5)).await;
        }
        let said = type_commands(&masters, last, &commands(KUBEADM, mark)).await?;
        ensure!(!mark.starts_with("ask") || said.matches("is healthy").count() == 1, "{said}");
    }
    masters.bed.api_ready(SERVES).await?;
    ensure!(masters.created().await? == ["just-made"]);
    masters.bed.shutdown().await
}
