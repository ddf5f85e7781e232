//! A release's own program is killed after each record of its journals, and today's takes over: a restore of all nodes, one
//! from a file, a member under the supervisor and one without. Each ends as it would have. Within a test, every round
//! begins with the release again, on what today's program has left.

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::etcd::{connect, leave_dead_api_server};
use lifeboat_e2e::masters::{
    BuildKind, CRASH_FILE, LIFEBOAT, TestMasters, VOLUME, empty_volume, put_program, with_api,
};
use lifeboat_e2e::restores::{ENDS, HostRestores, OrderedRestore};
use lifeboat_e2e::wait::eventually;
use lifeboat_testbed::{EtcdLine, TestbedNode, TestbedOptions};
use serde_json::Value;

const FILE: &str = "/var/lib/lifeboat/etcd.db";
const ORDER: &str = "/var/lib/lifeboat/etcd.db.order";
/// A key that no backup holds.
const LATER: &str = "written-later";

const ATTEMPTED: &str = "Recorded(Attempted { verdict: Commit, reason: AllVerified })";
const IN_DOUBT: &str = "Recorded(IntendVerified)";
const TIDY: &str = "Before(Tidy)";
/// A restore a row, a master a column. A record that names inodes or hashes is told by the effect that follows it. What
/// one master does for all stands in every column, and one of them meets it.
const COMMITTED: [[&str; 3]; 7] = [
    ["Recorded(Safety { taken: true })", "Before(Stage)", "Recorded(Staged)"],
    [
        "Recorded(IntendQuiesced)",
        "Before(Exchange { tree: Member, to: New })",
        "After(Exchange { tree: Member, to: New })",
    ],
    ["Recorded(IntendServed)", IN_DOUBT, "Recorded(Learned { verdict: Commit, from: Store })"],
    [TIDY; 3],
    [ATTEMPTED; 3],
    ["Recorded(IntendObeyed)", "Recorded(Released)", "Recorded(Settled)"],
    ["Before(StartAll)", "After(StartAll)", r#"Recorded(Ended { restore_id: RestoreId("ID"), outcome: Committed })"#],
];
/// The second master calls the restore off while the third is dead.
const ROLLED_BACK: [[&str; 3]; 2] = [
    [
        "Recorded(Left { reason: PeerLeft })",
        "Recorded(Left { reason: Cancelled })",
        "Before(StartAlone { clients: Loopback })",
    ],
    [
        "Recorded(Learned { verdict: Rollback, from: Store })",
        "Recorded(Attempted { verdict: Rollback, reason: Cancelled })",
        IN_DOUBT,
    ],
];
/// A restore a row, a node a column. The last one meets a node without data.
const FROM_A_FILE_0_1: [[&str; 3]; 4] = [
    ["FileIsProven", "FileIsUnpacked", "StagingIsProven"],
    ["BeforeSwapIsWritten", "SwapIsWritten", "WalIsSwapped"],
    ["MemberIsSwapped", "OldIsKept", "SwapIsDone"],
    ["ResultIsWritten", "FileIsGone", "WalIsSwapped"],
];
const WAL_IS_EXCHANGED: &str = "After(Exchange { tree: Wal, to: New })";
const FROM_A_FILE_0_2: [[&str; 3]; 4] = [
    ["FileIsProven", "FileIsUnpacked", "After(Stage)"],
    ["After(TakeLocks)", "Before(Exchange { tree: Wal, to: New })", WAL_IS_EXCHANGED],
    ["Before(Exchange { tree: Member, to: New })", "After(Exchange { tree: Member, to: New })", "Before(TidyUp)"],
    ["ResultIsWritten", "FileIsGone", WAL_IS_EXCHANGED],
];
const SUPERVISED_MEMBER_0_1: [&str; 9] = [
    "RejoinIsLocked",
    "RejoinIsWritten",
    "RejoinStopped",
    "RejoinRemoved",
    "RejoinAdded",
    "RejoinMovedAside",
    "RejoinStarted",
    "RejoinPromoted",
    "RejoinDone",
];
const SUPERVISED_MEMBER_0_2: [&str; 9] = [
    "After(TakeLock)",
    "Before(TakeSnapshot)",
    "After(Stop)",
    "After(Remove)",
    "After(AddLearner)",
    "After(MoveAside)",
    "After(Start)",
    "After(Promote)",
    "Before(DropLock)",
];
/// The first effect after each record, and the one that moves the data.
const MEMBER: [&str; 6] = [
    "Before(TakeSnapshot)",
    "Before(Stop)",
    "Before(Remove)",
    "After(MoveAside)",
    "Before(Promote)",
    "Before(DropLock)",
];

/// A release, with the crash points whose names differ between releases.
struct Release {
    build: BuildKind,
    from_a_file: [[&'static str; 3]; 4],
    supervised_member: [&'static str; 9],
}

fn put_on_all(masters: &TestMasters, build: BuildKind) -> Result<()> {
    masters.nodes().iter().try_for_each(|node| put_program(node, &build.program("lifeboat")?))
}

/// Writes something that a restore loses; gives the cluster.
async fn write_later(masters: &TestMasters) -> Result<u64> {
    connect(&masters.nodes()[0]).await?.put(LATER, "", None).await?;
    masters.see_equal().await
}

async fn is_restored(masters: &TestMasters, before: u64) -> Result<bool> {
    let is_new = masters.see_equal().await? != before;
    let has_later = connect(&masters.nodes()[0]).await?.get(LATER, None).await?.count() > 0;
    ensure!(is_new != has_later, "neither the old data nor the new");
    Ok(is_new)
}

/// Has today's program remove the old data that it lists; gives how many directories that were.
async fn clean_up(masters: &TestMasters, node: &TestbedNode) -> Result<usize> {
    let listed = masters.run(node, &["restore", "cleanup"]).await?.done()?.out;
    let kept: Vec<_> = listed.lines().filter_map(|line| line.strip_prefix("restore ")?.split_once(": ")).collect();
    for (name, path) in &kept {
        masters.run(node, &["restore", "cleanup", "--restore", name]).await?.done()?;
        ensure!(!node.path(path).exists(), "{path} of {} stays", node.name);
    }
    Ok(kept.len())
}

/// Upgrades the node if its executor has died, and starts that again. Returns whether the restore is over on the node.
async fn upgrade_if_dead(restores: &HostRestores<'_>, ordered: &OrderedRestore, node: &TestbedNode) -> Result<bool> {
    let standing = restores.standing(node, &ordered.id).await?;
    let is_open = standing["outcome"].is_null() || standing["owes"] == true;
    if is_open && standing["isRunning"] == false && restores.crashes_left(node).is_empty() {
        put_program(node, &BuildKind::Release.program("lifeboat")?)?;
        restores.join(node, &ordered.code).await?.done()?;
    }
    Ok(!is_open && standing["isRunning"] == false)
}

async fn upgrade_the_dead(restores: &HostRestores<'_>, ordered: &OrderedRestore) -> Result<()> {
    eventually("the end on all masters", ENDS, async || {
        let mut is_over = true;
        for node in restores.masters.nodes() {
            is_over &= upgrade_if_dead(restores, ordered, node).await?;
        }
        anyhow::Ok(is_over.then_some(()))
    })
    .await
    .with_context(|| restores.log(&restores.masters.nodes()[0], &ordered.id))
}

async fn all_masters(release: &Release, restores: &HostRestores<'_>, moments: [&str; 3]) -> Result<()> {
    let masters = restores.masters;
    let [first, second, third] = masters.nodes() else { unreachable!("three masters") };
    let before = write_later(masters).await?;
    put_on_all(masters, release.build)?;
    restores.crash_at(first, &[moments[0].to_owned()])?;
    let ordered = restores.order(first, &[]).await?;
    for (node, moment) in [(second, moments[1]), (third, moments[2])] {
        restores.crash_at(node, &[moment.replace("ID", &ordered.id)])?;
        restores.join(node, &ordered.code).await?.done()?;
    }
    let is_called_off = ROLLED_BACK.contains(&moments);
    if is_called_off {
        let is_dead = |standing: &Value| restores.crashes_left(third).is_empty() && standing["isRunning"] == false;
        restores.wait_until(third, &ordered.id, "a dead executor", ENDS, is_dead).await?;
        if moments[2] == IN_DOUBT {
            restores.wait_in_doubt(second, &ordered.id).await?;
        }
        restores.lifeboat(second, &["restore", "cancel"]).await?.done()?;
        // If the third node came back before the cancellation is in the store, the first could still commit.
        eventually("the first node to learn of the cancellation", ENDS, async || {
            upgrade_if_dead(restores, &ordered, second).await?;
            anyhow::Ok(restores.crashes_left(first).is_empty().then_some(()))
        })
        .await?;
    }
    upgrade_the_dead(restores, &ordered).await?;
    let missed: Vec<String> = masters.nodes().iter().flat_map(|node| restores.crashes_left(node)).collect();
    ensure!(missed.is_empty() || (missed.len() < 3 && moments == [moments[0]; 3]), "never reached: {missed:?}");
    ensure!(is_restored(masters, before).await? != is_called_off);
    masters.bed.api_ready(ENDS).await?;
    put_on_all(masters, BuildKind::Release)?;
    for node in masters.nodes() {
        restores.calm(node);
        ensure!(clean_up(masters, node).await? == usize::from(!is_called_off), "old data on {}", node.name);
    }
    Ok(())
}

async fn one_member(release: &Release, masters: &TestMasters, node: &TestbedNode, moment: &str) -> Result<()> {
    let (cluster, old) = (masters.see_equal().await?, masters.told(node).await?.member);
    put_program(node, &release.build.program("lifeboat")?)?;
    masters.crash_at(node, &[moment])?;
    let crash = format!("LIFEBOAT_CRASH_FILE={CRASH_FILE}");
    masters.run_program(node, "env", &[&crash, LIFEBOAT, "etcd", "reinitialize", "--again"]).await?.done()?;
    eventually("the kill", ENDS, async || anyhow::Ok(masters.crashes_left(node).is_empty().then_some(()))).await?;
    put_program(node, &BuildKind::Release.program("lifeboat")?)?;
    reinitialize(masters, node, &[]).await?;
    see_back(masters, node, cluster, old).await
}

async fn reinitialize(masters: &TestMasters, node: &TestbedNode, flags: &[&str]) -> Result<()> {
    let command = [&["etcd", "reinitialize", "--wait", "-o", "json"], flags].concat();
    let result = masters.run(node, &command).await?.done()?.json()?;
    ensure!(result["outcome"] == "Done", "{result:#}");
    Ok(())
}

async fn see_back(masters: &TestMasters, node: &TestbedNode, cluster: u64, old: u64) -> Result<()> {
    ensure!(masters.see_equal().await? == cluster, "another cluster was born");
    ensure!(masters.told(node).await?.member != old, "the member has its old identity");
    let find = [VOLUME, "-name", "old", "-o", "-name", "before.db", "-o", "-name", ".wal.lifeboat-*"];
    let left = masters.run_program(node, "find", &find).await?.done()?.out;
    ensure!(left.is_empty(), "left behind: {left}");
    Ok(())
}

/// Today's supervisor goes on at etcd's next start, or somebody types `--perform` before that.
async fn from_a_file(release: &Release, masters: &TestMasters, moments: [&str; 3], is_typed: bool) -> Result<()> {
    let [first, _, third] = masters.nodes() else { unreachable!("three masters") };
    let before = write_later(masters).await?;
    masters.stop_all().await?;
    let emptied = Some(third).filter(|_| Some(&moments) == release.from_a_file.last());
    emptied.map(empty_volume).transpose()?;
    put_on_all(masters, release.build)?;
    for (node, moment) in masters.nodes().iter().zip(moments) {
        masters.crash_at(node, &[moment])?;
        let order: &[&str] = if node.name == first.name { &[] } else { &["--order", ORDER] };
        masters.restore_until_crash(node, &[&["--file", FILE, "--perform"], order].concat()).await?.ended(-1, &[])?;
        masters.copy_to_others(first, ORDER)?;
    }
    put_on_all(masters, BuildKind::Release)?;
    for node in masters.nodes().iter().filter(|_| is_typed) {
        let output = masters.restore(node, &["--perform"]).await?;
        if output.code != 0 {
            output.refused_as("file-restore-already-done")?;
        }
    }
    masters.start_etcd().await?;
    ensure!(is_restored(masters, before).await?);
    for node in masters.nodes() {
        let (result, files) = (masters.read_json(node, "restore-result")?, masters.files(node)?);
        ensure!(result["state"] == "Restored", "{result:#}");
        ensure!(!files.iter().any(|name| name.starts_with("restore.db")), "{files:?}");
        let had_data = emptied.is_none_or(|emptied| emptied.name != node.name);
        let old = result["oldData"].as_str().map(|old| node.path(VOLUME).join(old).join("member/snap/db"));
        ensure!(old.is_some_and(|old| old.exists()) == had_data, "{result:#}");
        // The data and its WAL.
        ensure!(clean_up(masters, node).await? == if had_data { 2 } else { 0 }, "old data on {}", node.name);
    }
    Ok(std::fs::remove_file(first.path(ORDER))?)
}

/// The program is replaced beneath the running supervisor, as an upgrade does; the kubelet starts the new one.
async fn supervised_member(release: &Release, masters: &TestMasters, node: &TestbedNode, moment: &str) -> Result<()> {
    node.stop_pod("etcd").await?;
    put_program(node, &release.build.program("lifeboat")?)?;
    node.start_pod("etcd").await?;
    let (cluster, old) = (masters.see_equal().await?, masters.told(node).await?.member);
    put_program(node, &BuildKind::Release.program("lifeboat")?)?;
    masters.crash_at(node, &[moment])?;
    reinitialize(masters, node, &["--again"]).await?;
    ensure!(masters.crashes_left(node).is_empty(), "it was never met");
    see_back(masters, node, cluster, old).await
}

async fn restores_of_all_nodes(release: &Release, rounds: &[[&str; 3]]) -> Result<()> {
    let masters = TestMasters::start_on(with_api("upgrade-all", 3, EtcdLine::V3_6)?, release.build).await?;
    // Comes back with the snapshot, so that every restore has something to tidy.
    leave_dead_api_server(&masters.nodes()[0]).await?;
    let restores = HostRestores::back_up(&masters).await?;
    for moments in rounds {
        all_masters(release, &restores, *moments).await.with_context(|| format!("{moments:?}"))?;
    }
    masters.bed.shutdown().await
}

async fn repairs_by_an_executor(release: &Release) -> Result<()> {
    let masters = TestMasters::start_on(with_api("upgrade-member", 3, EtcdLine::V3_6)?, release.build).await?;
    for moment in MEMBER {
        one_member(release, &masters, &masters.nodes()[1], moment).await.context(moment)?;
    }
    masters.bed.shutdown().await
}

/// Nodes under the release's supervisor, with the WAL in a directory of its own.
async fn start_supervised(release: &Release, name: &str) -> Result<TestMasters> {
    let etcd_args = vec![("wal-dir".to_owned(), format!("{VOLUME}/wal"))];
    TestMasters::start_supervised(TestbedOptions { etcd_args, ..with_api(name, 3, EtcdLine::V3_5)? }, release.build)
        .await
}

async fn restores_from_a_file(release: &Release, is_typed: bool) -> Result<()> {
    let masters = start_supervised(release, "upgrade-file").await?;
    masters.back_up_to_all(FILE).await?;
    for moments in release.from_a_file {
        from_a_file(release, &masters, moments, is_typed).await.with_context(|| format!("{moments:?}"))?;
    }
    masters.bed.shutdown().await
}

async fn repairs_by_the_supervisor(release: &Release) -> Result<()> {
    let masters = start_supervised(release, "upgrade-supervisor").await?;
    // With an empty directory, the manifest of the first node would start a cluster of its own.
    for moment in release.supervised_member {
        supervised_member(release, &masters, &masters.nodes()[0], moment).await.context(moment)?;
    }
    masters.bed.shutdown().await
}

/// A module with every test for one release.
macro_rules! upgrades {
    ($module:ident, $build:ident, $from_a_file:ident, $supervised_member:ident) => {
        mod $module {
            use super::*;

            const RELEASE: Release =
                Release { build: BuildKind::$build, from_a_file: $from_a_file, supervised_member: $supervised_member };

            #[tokio::test]
            async fn a_restore_of_all_nodes_is_committed() -> Result<()> {
                restores_of_all_nodes(&RELEASE, &COMMITTED).await
            }

            #[tokio::test]
            async fn a_cancelled_restore_of_all_nodes_is_rolled_back() -> Result<()> {
                restores_of_all_nodes(&RELEASE, &ROLLED_BACK).await
            }

            #[tokio::test]
            async fn a_restore_from_a_file_is_finished_by_the_supervisor() -> Result<()> {
                restores_from_a_file(&RELEASE, false).await
            }

            #[tokio::test]
            async fn a_restore_from_a_file_is_finished_by_perform() -> Result<()> {
                restores_from_a_file(&RELEASE, true).await
            }

            #[tokio::test]
            async fn a_member_repair_by_an_executor_is_finished() -> Result<()> {
                repairs_by_an_executor(&RELEASE).await
            }

            #[tokio::test]
            async fn a_member_repair_by_the_supervisor_is_finished() -> Result<()> {
                repairs_by_the_supervisor(&RELEASE).await
            }
        }
    };
}

upgrades!(from_0_1, Release0_1, FROM_A_FILE_0_1, SUPERVISED_MEMBER_0_1);
upgrades!(from_0_2, Release0_2, FROM_A_FILE_0_2, SUPERVISED_MEMBER_0_2);
