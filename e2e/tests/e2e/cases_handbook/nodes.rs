//! The pages for nodes that have only the `lifeboat` command: no operator, and no agents.

use std::fs;

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::cluster::BUCKET;
use lifeboat_e2e::masters::{BuildKind, LIFEBOAT, TestMasters};
use lifeboat_e2e::pages::{commands, marked_text};
use lifeboat_e2e::wait::eventually;
use lifeboat_testbed::{TestbedNode, TestbedOptions};
use serde_json::Value;

use super::administrator::testbed;
use super::{EXEC, LIMIT, Terminal, confirmed, filled, line, rows_with, see, see_quoted, with_etcdctl, word_after};

const AFTER_A_RESTORE: &str = include_str!("../../../../docs/how-to/after-a-restore.md");
const INSPECT: &str = include_str!("../../../../docs/how-to/inspect-a-file.md");
const KUBEADM: &str = include_str!("../../../../docs/how-to/kubeadm-by-hand.md");
const ON_A_MASTER: &str = include_str!("../../../../docs/how-to/on-a-master.md");
const ONE_MACHINE: &str = include_str!("../../../../docs/how-to/one-machine.md");
const ALL_MASTERS: &str = include_str!("../../../../docs/how-to/restore-all-masters.md");

async fn enter(masters: &TestMasters, node: &TestbedNode, lines: Vec<String>) -> Result<String> {
    Terminal::on_master(&masters.bed, node, &lines)?.ended(0).await
}

/// Nodes with `offsite.yaml`, and a backup in that location that holds `before`.
async fn start_with_location(name: &str, nodes: usize) -> Result<TestMasters> {
    let masters = TestMasters::start_on(testbed(name, nodes)?, BuildKind::Release).await?;
    let (s3, first) = (masters.bed.s3(), &masters.nodes()[0]);
    s3.create_bucket(BUCKET)?;
    let file = filled(line(&marked_text(ON_A_MASTER, "location file")), &[("https://minio.example.org", &s3.endpoint)]);
    let keys = format!("AWS_ACCESS_KEY_ID={}\nAWS_SECRET_ACCESS_KEY={}\n", s3.access_key, s3.secret_key);
    for node in masters.nodes() {
        for (name, text) in [("offsite.yaml", &file[0]), ("keys", &keys), ("ca.pem", &s3.ca_pem)] {
            fs::write(node.path("/root").join(name), text)?;
        }
    }
    masters.create("before").await?;
    enter(&masters, first, [line("lifeboat keygen"), commands(KUBEADM, "into a location")].concat()).await?;
    Ok(masters)
}

#[tokio::test]
async fn a_node_is_validated_and_lists_the_backups_of_a_location() -> Result<()> {
    let masters = start_with_location("node", 1).await?;
    let first = &masters.nodes()[0];
    Terminal::open(&masters.bed, first.command("bash"), &commands(ON_A_MASTER, "validate"))?.ended(0).await?;
    let list = commands(ON_A_MASTER, "list");
    let listed: Value = serde_json::from_str(&enter(&masters, first, line(&format!("{} -o json", list[0]))).await?)?;
    ensure!(listed.as_array().is_some_and(|all| all.len() == 1), "{listed:#}");
    let shown = enter(&masters, first, list).await?;
    ensure!(shown.split_whitespace().any(|word| word.len() > 20 && listed.to_string().contains(word)), "{shown}");
    masters.bed.shutdown().await
}

#[tokio::test]
async fn inspecting_a_file_shows_every_line_that_the_page_explains() -> Result<()> {
    let masters = start_with_location("inspect", 1).await?;
    let first = &masters.nodes()[0];
    enter(&masters, first, line("lifeboat backup download latest --location offsite.yaml --file /root/etcd.db"))
        .await?;
    let shown = enter(&masters, first, commands(INSPECT, "inspect")).await?;
    let named = INSPECT.lines().filter_map(|row| row.strip_prefix("| `")?.split(" | ").next());
    for name in named.flat_map(|cell| cell.split('`').step_by(2)).filter(|name| !["", "alarm"].contains(name)) {
        ensure!(shown.lines().any(|line| line.starts_with(&format!("{name} "))), "no line {name:?} in: {shown}");
    }
    masters.bed.shutdown().await
}

/// Steps 1 to 3, with more flags for the first node, and these nodes joining. No agent has saved the location.
async fn restore_together(masters: &TestMasters, flags: &str, joining: &[TestbedNode]) -> Result<()> {
    let first = &masters.nodes()[0];
    let start = |mark| line(&format!("{} --location offsite.yaml{flags}", commands(ALL_MASTERS, mark)[0]));
    let plan = enter(masters, first, start("plan, one master")).await?;
    let sample = marked_text(ALL_MASTERS, "plan, one master");
    for label in sample.lines().filter_map(|line| line.strip_prefix("  ")?.split(' ').next()).filter(|one| *one != "…")
    {
        ensure!(rows_with(&plan, &[label]) > 0, "no line {label:?} in: {plan}");
    }
    let (id, code) = (word_after(&plan, "restore approve ")?, word_after(&plan, "--code ")?);
    let approve = filled(start("approve, one master"), &[("20261124-020304-1a2b3c4d", id), ("3f9a-0c71", code)]);
    let mut terminals = vec![Terminal::on_master(&masters.bed, first, &approve)?];
    let join = eventually("the command for the other masters", LIMIT, async || {
        let shown = terminals[0].shown()?;
        let join = shown.lines().map(str::trim).find(|line| line.starts_with("lifeboat restore join"));
        join.map(|join| Some(join.to_owned())).with_context(|| shown.clone())
    })
    .await?;
    for node in joining {
        terminals.push(Terminal::on_master(&masters.bed, node, &line(&join))?);
    }
    for terminal in terminals {
        see_quoted(ALL_MASTERS, &terminal.ended(0).await?, "restored")?;
    }
    masters.bed.api_ready(LIMIT).await?;
    ensure!(masters.created().await? == ["before"]);
    Ok(())
}

#[tokio::test]
async fn all_nodes_are_restored_and_the_old_data_is_removed() -> Result<()> {
    let masters = start_with_location("all-nodes", 3).await?;
    let first = &masters.nodes()[0];
    masters.create("after").await?;
    restore_together(&masters, "", &masters.nodes()[1..]).await?;
    let mut lines = commands(AFTER_A_RESTORE, "old data");
    let shown = enter(&masters, first, vec![lines.remove(0)]).await?;
    let id = word_after(&shown, "/var/lib/etcd/lifeboat/")?.trim_end_matches("/old");
    let old = first.path(format!("/var/lib/etcd/lifeboat/{id}/old"));
    ensure!(old.exists(), "{shown}");
    let name = shown.lines().find_map(|row| row.strip_prefix("restore ")?.split(':').next()).context("no restore")?;
    enter(&masters, first, confirmed(filled(lines, &[("ID", name)]))).await?;
    ensure!(!old.exists());
    masters.bed.shutdown().await
}

#[tokio::test]
async fn a_node_that_missed_a_restore_is_held_and_joins_again() -> Result<()> {
    let masters = start_with_location("missed", 3).await?;
    let [first, _, away] = masters.nodes() else { unreachable!("three masters") };
    let keys = "/var/lib/lifeboat/keys";
    fs::create_dir_all(away.path(keys))?;
    for file in fs::read_dir(first.path(keys))?.flatten().filter(|file| file.path().extension() == Some("pub".as_ref()))
    {
        fs::copy(file.path(), away.path(keys).join(file.file_name()))?;
    }
    enter(&masters, away, commands(AFTER_A_RESTORE, "guard")).await?;
    away.power_off().await?;
    restore_together(&masters, &format!(" --lost {}", away.name), &masters.nodes()[1..2]).await?;
    // What systemd does at a boot: the guard's first look comes before the kubelet.
    masters.run(away, &["restore", "guard", "run", "--once"]).await?.refused(&[])?;
    let _guard = masters.bed.spawn_in(Some(away), LIFEBOAT, &["restore", "guard", "run"], &[], "guard")?;
    away.power_on();
    let advice = Terminal::on_master(&masters.bed, away, &line("lifeboat doctor"))?.ended(1).await?;
    see_quoted(AFTER_A_RESTORE, &advice, "HELD by lifeboat-guard")?;
    let rejoin = confirmed(filled(commands(AFTER_A_RESTORE, "rejoin"), &[("OTHER-NODE", &first.ip.to_string())]));
    see_quoted(AFTER_A_RESTORE, &enter(&masters, away, rejoin).await?, "Done")?;
    masters.see_equal().await?;
    masters.bed.shutdown().await
}

#[tokio::test]
async fn a_file_is_restored_with_one_command_on_each_node() -> Result<()> {
    let masters = TestMasters::start_on(testbed("file", 3)?, BuildKind::Release).await?;
    let [first, second, third] = masters.nodes() else { unreachable!("three nodes") };
    masters.create("before").await?;
    masters.back_up_to_all("/root/etcd.db").await?;
    masters.create("after").await?;
    let started = enter(&masters, first, confirmed(commands(KUBEADM, "create, first node"))).await?;
    see_quoted(KUBEADM, &started, "Still needed now")?;
    let join = filled(commands(KUBEADM, "join, other nodes"), &[("file1…", word_after(&started, "--code ")?)]);
    see(&started, &[&join[0]])?;
    enter(&masters, second, join.clone()).await?;
    see_quoted(KUBEADM, &enter(&masters, third, join).await?, "is complete on this node")?;
    eventually("all nodes to finish", LIMIT, async || {
        let is_busy = |node: &TestbedNode| node.path("/var/lib/lifeboat/file-restore/record.json").exists();
        anyhow::Ok((!masters.nodes().iter().any(is_busy)).then_some(()))
    })
    .await?;
    masters.bed.api_ready(LIMIT).await?;
    ensure!(masters.created().await? == ["before"]);
    masters.see_equal().await?;
    masters.bed.shutdown().await
}

#[tokio::test]
async fn the_last_node_continues_alone() -> Result<()> {
    let options = TestbedOptions { controller_manager: true, scheduler: true, ..testbed("last-node", 3)? };
    let masters = TestMasters::start_on(options, BuildKind::Release).await?;
    let [last, second, third] = masters.nodes() else { unreachable!("three masters") };
    masters.create("just-made").await?;
    second.power_off().await?;
    third.power_off().await?;
    eventually("the doctor to advise a restore", LIMIT, async || {
        let advice = Terminal::on_master(&masters.bed, last, &commands(ON_A_MASTER, "doctor"))?.ended(1).await?;
        see_quoted(ALL_MASTERS, &advice, "lifeboat restore create --file").map(Some)
    })
    .await?;
    enter(&masters, last, commands(ALL_MASTERS, "save, last master")).await?;
    let names = [("m1", second.name.as_str()), ("m2", &third.name)];
    let restore = confirmed(filled(commands(ALL_MASTERS, "restore, last master"), &names));
    see_quoted(ALL_MASTERS, &enter(&masters, last, restore).await?, "is complete on this node")?;
    masters.bed.api_ready(LIMIT).await?;
    see(&masters.created().await?.join(" "), &["just-made"])?;
    masters.bed.shutdown().await
}

#[tokio::test]
async fn the_member_of_a_lost_machine_is_removed() -> Result<()> {
    let masters = TestMasters::start_on(testbed("one-machine", 3)?, BuildKind::Release).await?;
    let [first, lost, _] = masters.nodes() else { unreachable!("three nodes") };
    lost.power_off().await?;
    masters.wait_leader(first).await?;
    let list = || commands(ONE_MACHINE, "member list");
    let shown = enter(&masters, first, [line(EXEC), list()].concat()).await?;
    let row = shown.lines().find(|row| row.contains(", started, master-1, ")).context("master-1 is not listed")?;
    let id = row.split(',').next().unwrap();
    let remove = with_etcdctl(list(), filled(commands(ONE_MACHINE, "member remove"), &[("6f3a01c2d94be871", id)]));
    // etcd refuses a removal until the remaining members have been connected for five seconds.
    let removed = async || enter(&masters, first, remove.clone()).await.map(Some);
    let shown = eventually("the member to be removed", LIMIT, removed).await?;
    see(&shown, &[&format!("{id} removed from cluster"), "\"master-1\" deleted"])?;
    masters.bed.shutdown().await
}
