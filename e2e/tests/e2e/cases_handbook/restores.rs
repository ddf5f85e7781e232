//! The tutorial, and the pages on restores and repairs in a cluster with Lifeboat installed.

use anyhow::{Result, ensure};
use lifeboat_e2e::cluster::condition;
use lifeboat_e2e::etcd::raise_nospace;
use lifeboat_e2e::pages::{commands, marked_text};
use lifeboat_e2e::wait::eventually;
use lifeboat_testbed::TestbedOptions;

use super::administrator::{Administrator, testbed};
use super::{
    EXEC, LIMIT, Terminal, confirmed, filled, line, rows_with, see, see_quoted, text_at, with_etcdctl, word_after,
};

const README: &str = include_str!("../../../../README.md");
const TUTORIAL: &str = include_str!("../../../../docs/tutorial.md");
const ALARMS: &str = include_str!("../../../../docs/how-to/alarms.md");
const ONE_MEMBER: &str = include_str!("../../../../docs/how-to/one-member.md");
const BY_OBJECT: &str = include_str!("../../../../docs/how-to/restore-by-object.md");

/// The name of a backup in the page on restores.
const SAMPLE: &str = "every-six-hours-20261123060000";

#[tokio::test]
async fn the_alarm_nospace_is_found_and_cleared() -> Result<()> {
    let mut admin = Administrator::start(testbed("alarms", 3)?).await?;
    raise_nospace(admin.cluster.node("master-0")?).await?;
    let write = line("kubectl -n default create configmap written");
    see(&admin.wait(admin.laptop(&write)?, 1).await?, &["mvcc: database space exceeded"])?;
    see(&admin.enter_on("master-0", [line(EXEC), commands(ALARMS, "which")].concat()).await?, &["alarm:NOSPACE"])?;
    let shown = admin.enter_on("master-0", with_etcdctl(commands(ALARMS, "which"), commands(ALARMS, "clear"))).await?;
    ensure!(shown.contains("compacted revision") && shown.matches("Finished defragmenting").count() == 3, "{shown}");
    admin.enter(write).await?;
    admin.cluster.shutdown().await
}

#[tokio::test]
async fn the_tutorial_restores_a_deleted_namespace() -> Result<()> {
    // Without the controller manager, a namespace is never deleted.
    let options = TestbedOptions { controller_manager: true, ..testbed("tutorial", 3)? };
    let mut admin = Administrator::with_location(options).await?;
    admin.apply_schedule().await?;
    // As `make demo` leaves it.
    let demo = ["kubectl config set-context --current --namespace=lifeboat", "kubectl create namespace shop"];
    admin.enter([line(demo[0]), line(demo[1]), line("kubectl -n shop create configmap orders")].concat()).await?;
    see(&admin.enter(commands(README, "look")).await?, &["LAST SUCCESS", "Succeeded", "VERIFIED", "Content"])?;
    let shown = admin.enter(commands(TUTORIAL, "look")).await?;
    let is_ready_member = |row: &&str| row.starts_with("etcdmember") && rows_with(row, &["True"]) == 1;
    ensure!(shown.lines().filter(is_ready_member).count() == 3 && rows_with(&shown, &["orders"]) == 1, "{shown}");
    let shown = admin.enter(commands(TUTORIAL, "back up")).await?;
    ensure!(rows_with(&shown, &["VERIFIED"]) == 1 && rows_with(&shown, &["with-shop", "Content"]) == 1, "{shown}");
    let id = admin.enter(line("kubectl get etcdb with-shop -o jsonpath={.status.backupId}")).await?;
    admin.enter(commands(TUTORIAL, "lose")).await?;
    let plan = admin.enter(commands(TUTORIAL, "plan")).await?;
    for text in ["Objects that the restore will change:", "BROUGHT BACK", "namespaces", "configmaps"] {
        see_quoted(TUTORIAL, &plan, text)?;
    }
    let approve = filled(commands(TUTORIAL, "approve"), &[("3f9a-0c71", word_after(&plan, "--code ")?)]);
    see(&plan, &[&approve[0]])?;
    see(&admin.enter(approve).await?, &["kubectl lifeboat restore undo shop-again"])?;
    admin.wait_restored("shop-again").await?;

    let [shop, later, restores] = &commands(TUTORIAL, "check")[..] else { panic!("three commands") };
    see(&admin.enter(line(shop)).await?, &["orders"])?;
    let shown = admin.wait(admin.laptop(&line(later))?, 1).await? + &admin.enter(line(restores)).await?;
    let samples = marked_text(TUTORIAL, "check").replace("20261124-020304-5c1e9a07", id.trim());
    for sample in samples.lines().filter(|line| !line.starts_with('$')) {
        let cells: Vec<&str> = sample.split_whitespace().filter(|cell| *cell != "6s").collect();
        ensure!(rows_with(&shown, &cells) == 1, "{sample:?} is not in: {shown}");
    }
    admin.cluster.shutdown().await
}

#[tokio::test]
async fn the_tutorial_breaks_a_member_and_repairs_it() -> Result<()> {
    let mut admin = Administrator::start(testbed("break", 3)?).await?;
    // This bed's masters, and never those of a demo that runs beside it.
    let bed = format!("{}/", admin.cluster.bed.dir().display());
    let ruin = filled(commands(TUTORIAL, "break"), &[("/demo/testbed", &bed)]);
    ensure!(admin.enter([&ruin[..1], &line("master 1 hostname")].concat()).await?.trim() == "master-1");
    let before = admin.cluster.node("master-1")?.pod_pid("etcd");
    admin.enter(ruin).await?;
    eventually("etcd to crash", LIMIT, async || {
        anyhow::Ok((admin.cluster.node("master-1")?.pod_pid("etcd") != before).then_some(()))
    })
    .await?;
    // The other members may have to elect a leader first.
    eventually("the doctor to advise a repair", LIMIT, async || {
        let (bed, node) = (&admin.cluster.bed, admin.cluster.node("master-1")?);
        let shown = Terminal::on_master(bed, node, &commands(ONE_MEMBER, "doctor"))?.ended(1).await?;
        see_quoted(ONE_MEMBER, &shown, "Run: lifeboat member repair").map(Some)
    })
    .await?;
    see_quoted(ONE_MEMBER, &admin.enter_on("master-1", confirmed(commands(ONE_MEMBER, "repair"))).await?, "Done")?;
    admin.cluster.wait_members_ready().await?;
    admin.cluster.shutdown().await
}

#[tokio::test]
async fn an_etcd_restore_is_planned_and_approved_with_kubectl() -> Result<()> {
    let mut admin = Administrator::with_location(testbed("restore", 3)?).await?;
    let backup = admin.apply_schedule().await?;
    admin.enter(line("kubectl create namespace shop")).await?;
    admin.enter(filled(commands(BY_OBJECT, "request"), &[(SAMPLE, text_at(&backup, "/metadata/name")?)])).await?;
    let plan = admin.enter(commands(BY_OBJECT, "read")).await?;
    see(&plan, &["Plan:", "Resource:", "Created:", "Warnings:"])?;
    admin.enter(commands(BY_OBJECT, "approve")).await?;
    admin.wait_restored("back-to-monday").await?;
    let shown = admin.enter(line("kubectl -n lifeboat get etcdr -o wide")).await?;
    ensure!(rows_with(&shown, &["back-to-monday", "Restored"]) == 1, "{shown}");
    see(&admin.wait(admin.laptop(&line("kubectl get namespace shop"))?, 1).await?, &["NotFound"])?;
    admin.cluster.shutdown().await
}

#[tokio::test]
async fn an_etcd_restore_is_planned_approved_and_watched_with_the_plugin() -> Result<()> {
    let mut admin = Administrator::with_location(testbed("plugin", 1)?).await?;
    let backup = admin.apply_schedule().await?;
    let mut lines = filled(commands(BY_OBJECT, "plugin"), &[(SAMPLE, text_at(&backup, "/metadata/name")?)]);
    let plan = admin.enter(vec![lines.remove(0)]).await?;
    admin.enter(filled(lines, &[("CODE", word_after(&plan, "--code ")?)])).await?;
    admin.wait_true("etcdr", "back-to-monday", "Complete").await?;
    admin.cluster.shutdown().await
}

/// Up to its plan; `restore_member.rs` carries such restores out.
#[tokio::test]
async fn the_repair_of_a_member_is_planned_by_an_object() -> Result<()> {
    let mut admin = Administrator::start(testbed("member", 3)?).await?;
    admin.enter(commands(ONE_MEMBER, "by object")).await?;
    let restore = admin.wait_true("etcdr", "master-2-again", "PlanReady").await?;
    ensure!(condition(&restore, "Failed").is_none_or(|failed| failed["status"] != "True"), "{restore:#}");
    text_at(&restore, "/status/plan/approvalCode")?;
    admin.enter(line("kubectl -n lifeboat delete etcdr master-2-again")).await?;
    admin.cluster.shutdown().await
}
