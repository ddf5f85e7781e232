//! One member of three leaves the cluster and comes back without data: while it runs, where its data is gone, in a
//! crash loop, after an upgrade in the middle; refused where the others cannot do without it, and for all but one of
//! two that want it at once.

use std::os::unix::fs::MetadataExt;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::masters::{
    BuildKind, TestMasters, VOLUME, empty_volume, ensure_etcd_is_held, etcd_only, member_runs, with_api,
};
use lifeboat_e2e::wording::assert_wording;
use lifeboat_testbed::{EtcdLine, TestbedNode, TestbedOptions};
use serde_json::{Value, json};

const SOON: Duration = Duration::from_secs(60);
const LINE: EtcdLine = EtcdLine::V3_7;
const REINITIALIZE: [&str; 5] = ["etcd", "reinitialize", "--wait", "-o", "json"];

/// Supervised nodes that hold `kept`, and the ID of their cluster.
async fn start(options: TestbedOptions) -> Result<(TestMasters, u64)> {
    let masters = TestMasters::start_on(options, BuildKind::Release).await?;
    masters.create("kept").await?;
    masters.supervise(BuildKind::Release).await?;
    let cluster = masters.see_equal().await?;
    Ok((masters, cluster))
}

/// What is true of a member that came back.
async fn see_back(masters: &TestMasters, node: &TestbedNode, cluster: u64, old: u64, result: &Value) -> Result<()> {
    ensure!(result["outcome"] == "Done" && result["command"] == "reinitialize", "{result:#}");
    ensure!(masters.see_equal().await? == cluster, "it came back as another cluster");
    let member = masters.members().await?[&node.name];
    ensure!(member != old, "the member has its old identity");
    ensure!(result["message"].as_str().unwrap().contains(&format!("{member:016x}")), "{result:#}");
    let names = masters.files(node)?;
    ensure!(!names.contains(&"command".to_owned()), "{names:?}");
    let runs = member_runs(node);
    ensure!(!runs.is_empty(), "no directory of a run");
    for run in runs {
        let left = ["old", "before.db"].map(|name| run.join(name)).into_iter().find(|path| path.exists());
        ensure!(left.is_none() && run.join("end.json").exists(), "left behind: {left:?}");
    }
    masters.bed.api_ready(2 * SOON).await?;
    ensure!(masters.created().await? == ["kept"]);
    Ok(())
}

#[tokio::test]
async fn unknown_commands_are_refused() -> Result<()> {
    let (masters, _) = start(etcd_only("member-unknown", 1, LINE)?).await?;
    let node = &masters.nodes()[0];
    let pid = node.pod_pid("etcd");
    for (content, word) in [("defragment\n", "defragment"), ("reinitialize; reboot", "reinitialize; reboot")] {
        let seen = Instant::now();
        std::fs::write(node.path(VOLUME).join("command"), content)?;
        let result =
            masters.wait_json(node, "command-result", Duration::from_secs(6), |result| result["command"] == word);
        let result = result.await?;
        ensure!(seen.elapsed() < Duration::from_secs(5), "seen after {:?}", seen.elapsed());
        ensure!(result["outcome"] == "Refused", "{result:#}");
        ensure!(!node.path(VOLUME).join("command").exists());
    }
    ensure!(node.pod_pid("etcd") == pid, "etcd's pod was restarted");
    masters.bed.shutdown().await
}

#[tokio::test]
async fn the_leader_comes_back_and_a_repeated_command_changes_nothing() -> Result<()> {
    let (masters, cluster) = start(etcd_only("member-leader", 3, LINE)?).await?;
    let leader = masters.told(&masters.nodes()[0]).await?.leader;
    let mut leads = &masters.nodes()[0];
    for node in masters.nodes() {
        if masters.told(node).await?.member == leader {
            leads = node;
        }
    }
    let result = masters.run(leads, &REINITIALIZE).await?.done()?.json()?;
    see_back(&masters, leads, cluster, leader, &result).await?;
    // Whoever did not hear of it and asks again hears it now, and the member stays.
    let (member, said) = (masters.told(leads).await?.member, masters.run(leads, &REINITIALIZE).await?.done()?.json()?);
    ensure!(said == result, "{said:#}");
    ensure!(masters.told(leads).await?.member == member, "it was sent away again");
    masters.bed.shutdown().await
}

/// The trap: the manifest of the first master lists that master alone, so emptied it would boot as a cluster of its
/// own.
#[tokio::test]
async fn an_emptied_first_node_starts_no_etcd_until_it_is_reinitialized() -> Result<()> {
    let (masters, cluster) = start(with_api("member-emptied", 3, LINE)?).await?;
    let first = &masters.nodes()[0];
    let old = masters.told(first).await?.member;
    let manifest = std::fs::read_to_string(first.path("/etc/kubernetes/manifests/etcd.yaml"))?;
    ensure!(manifest.contains(&format!("--initial-cluster={}=https://{}:2380\n", first.name, first.ip)), "{manifest}");
    ensure!(!manifest.contains("--initial-cluster-state=existing"), "{manifest}");
    first.stop_pod("etcd").await?;
    empty_volume(first)?;
    let from = masters.log_end(first);
    first.start_pod("etcd").await?;
    masters.wait_log(first, from, "lifeboat member repair", SOON).await?;
    // An answer to a command shows that the supervisor has checked again, and still holds etcd.
    std::fs::write(first.path(VOLUME).join("command"), "defragment\n")?;
    masters.wait_json(first, "command-result", SOON, |result| result["outcome"] == "Refused").await?;
    ensure_etcd_is_held(first)?;
    ensure!(!first.path(VOLUME).join("member").exists(), "an empty cluster was born");
    ensure!(masters.bed.etcdctl(first, &["endpoint", "status", "--command-timeout=1s"]).await.is_err());
    let result = masters.run(first, &REINITIALIZE).await?.done()?.json()?;
    see_back(&masters, first, cluster, old, &result).await?;
    masters.bed.shutdown().await
}

#[tokio::test]
async fn a_member_in_a_crash_loop_comes_back() -> Result<()> {
    let (masters, cluster) = start(etcd_only("member-damaged", 3, LINE)?).await?;
    let node = &masters.nodes()[1];
    let old = masters.told(node).await?.member;
    masters.damage(node).await?;
    let result = masters.run(node, &REINITIALIZE).await?.done()?.json()?;
    see_back(&masters, node, cluster, old, &result).await?;
    masters.bed.shutdown().await
}

/// The supervisor of release 0.1 was killed after one of its records, and today's is started in its place.
#[tokio::test]
async fn a_repair_that_the_supervisor_of_release_0_1_began_is_finished() -> Result<()> {
    let (masters, cluster) = start(etcd_only("member-upgraded", 3, LINE)?).await?;
    let node = &masters.nodes()[2];
    let others: Vec<String> = masters
        .nodes()
        .iter()
        .filter(|one| one.name != node.name)
        .map(|one| format!("https://{}:2379", one.ip))
        .collect();
    for (is_leaving, is_done, begun) in [(false, false, "08:00"), (true, false, "09:00"), (true, true, "10:00")] {
        let old = masters.told(node).await?.member;
        node.stop_pod("etcd").await?;
        let volume = node.path(VOLUME);
        let left = volume.join("lifeboat/reinitialize");
        std::fs::create_dir_all(left.join("old"))?;
        let inode = std::fs::metadata(volume.join("member"))?.ino();
        if is_leaving && !is_done {
            masters.bed.etcdctl(&masters.nodes()[0], &["member", "remove", &format!("{old:016x}")]).await?;
            std::fs::rename(volume.join("member"), left.join("old/member"))?;
        }
        let journal = json!({"formatVersion": 1, "nonce": format!("{} 0123456789abcdef", node.name),
            "clusterId": format!("{cluster:016x}"), "oldMember": format!("{:016x}", if is_done { 1 } else { old }),
            "oldInode": if is_done { 1 } else { inode }, "oldWalInode": null, "isLeaving": is_leaving,
            "done": is_done.then(|| format!("{old:016x}")), "endpoints": others,
                "begun": format!("2026-01-01T{begun}:00Z")});
        std::fs::write(left.join("journal"), journal.to_string())?;
        std::fs::write(volume.join("command"), "reinitialize\n")?;
        if volume.join("command-result").exists() {
            std::fs::remove_file(volume.join("command-result"))?;
        }
        node.start_pod("etcd").await?;
        let result = masters.wait_json(node, "command-result", SOON, |result| result["outcome"] == "Done").await?;
        see_back(&masters, node, cluster, if is_done { 1 } else { old }, &result).await?;
        ensure!(!left.join("journal").exists() && !left.join("old").exists());
    }
    masters.bed.shutdown().await
}

#[tokio::test]
async fn of_two_members_that_ask_at_once_one_is_refused() -> Result<()> {
    let (masters, cluster) = start(etcd_only("member-two", 3, LINE)?).await?;
    let [_, one, other] = masters.nodes() else { unreachable!("three nodes") };
    let before = masters.members().await?;
    let again = [&REINITIALIZE[..], &["--again"]].concat();
    let (first, second) = tokio::join!(masters.run(one, &again), masters.run(other, &again));
    let ended = [(one, first?), (other, second?)];
    let codes: Vec<i32> = ended.iter().map(|(_, said)| said.code).collect();
    ensure!(codes == [0, 4] || codes == [4, 0], "{ended:?}");
    for (node, said) in ended {
        let result = said.json()?;
        if said.code == 0 {
            see_back(&masters, node, cluster, before[&node.name], &result).await?;
        } else {
            let message = result["message"].as_str().context("no message")?;
            // Timing decides why: the lock, the learner among the members, or the other member being down.
            let reasons = ["is being re-initialised", "is being repaired", "one membership change", "but there is 1"];
            ensure!(reasons.iter().any(|reason| message.contains(reason)), "{message}");
            ensure!(masters.members().await?[&node.name] == before[&node.name]);
        }
    }
    masters.bed.shutdown().await
}

/// Runs the command, which must be refused, and returns the message.
async fn refusal(masters: &TestMasters, node: &TestbedNode) -> Result<String> {
    let result = masters.run(node, &REINITIALIZE).await?.refused(&[])?.json()?;
    ensure!(result["outcome"] == "Refused", "{result:#}");
    result["message"].as_str().map(str::to_owned).context("no message")
}

#[tokio::test]
async fn a_repair_is_refused_while_another_node_holds_the_lock() -> Result<()> {
    let (masters, _) = start(etcd_only("member-locked", 3, LINE)?).await?;
    let (node, before) = (&masters.nodes()[1], masters.members().await?);
    masters.bed.etcdctl(node, &["put", "lifeboat/reinitialize", "another-master 0123456789abcdef"]).await?;
    assert_wording("reinitialize-locked", &refusal(&masters, node).await?);
    ensure!(masters.members().await? == before);
    masters.bed.shutdown().await
}

#[tokio::test]
async fn a_repair_is_refused_unless_the_other_members_are_a_quorum() -> Result<()> {
    let (masters, cluster) = start(etcd_only("member-quorum", 3, LINE)?).await?;
    let [first, second, third] = masters.nodes() else { unreachable!("three nodes") };
    let before = masters.members().await?;
    let pid = second.pod_pid("etcd");
    third.stop_pod("etcd").await?;
    masters.wait_leader(second).await?;
    assert_wording("reinitialize-one-other-is-down", &refusal(&masters, second).await?);
    first.stop_pod("etcd").await?;
    assert_wording("reinitialize-both-others-are-down", &refusal(&masters, second).await?);
    ensure!(second.pod_pid("etcd") == pid, "etcd's pod was restarted");
    for node in [first, third] {
        node.start_pod("etcd").await?;
    }
    masters.bed.etcd_healthy(SOON).await?;
    ensure!(masters.see_equal().await? == cluster && masters.members().await? == before);
    masters.bed.shutdown().await
}
