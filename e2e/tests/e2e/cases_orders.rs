//! Restores from a file by the commands that Lifeboat prints, on real masters: files with names as people give them, a
//! second order after the first, images whose tag tells nothing, a watcher that lives through two restores.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures::StreamExt;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::runtime::{WatchStreamExt, watcher};
use kube::{Api, ResourceExt};
use lifeboat_e2e::api::admin_client;
use lifeboat_e2e::masters::{BuildKind, MANIFESTS_OFF, TestMasters, VOLUME, etcd_only, with_api};
use lifeboat_e2e::pages::type_commands;
use lifeboat_testbed::{EtcdLine, TestbedNode};
use tokio::sync::mpsc;

const DIRECTORY: &str = "/root/usb disk";
const NAME: &str = "-it's $HOME.db";

async fn back_up_to_all(masters: &TestMasters) -> Result<()> {
    let first = &masters.nodes()[0];
    for node in masters.nodes() {
        std::fs::create_dir_all(node.path(DIRECTORY))?;
    }
    let backup = format!("lifeboat etcd backup --file={}", quoted());
    type_commands(masters, first, &[format!("cd '{DIRECTORY}'"), backup]).await?;
    for node in &masters.nodes()[1..] {
        std::fs::copy(file(first, ""), file(node, ""))?;
    }
    Ok(())
}

/// Restores on the first master, from the directory of the file, and by the command that it prints on all others. Gives
/// the order's code.
async fn restore_all(masters: &TestMasters, flags: &str) -> Result<String> {
    let [first, others @ ..] = masters.nodes() else { unreachable!("three masters") };
    let command = format!("lifeboat etcd restore --manifest-dir {MANIFESTS_OFF} --perform {flags} --file={}", quoted());
    let said = type_commands(masters, first, &[format!("cd '{DIRECTORY}'"), command]).await?;
    let is_command = |line: &&str| line.trim_start().starts_with("lifeboat etcd restore --file");
    let printed = said.lines().find(is_command).context("no command")?;
    let code = masters.restore_code(first, &["--manifest-dir", MANIFESTS_OFF]).await?;
    ensure!(said.contains(&code), "{code} is not shown: {said}");
    for node in others {
        std::fs::copy(file(first, ".order"), file(node, ".order"))?;
        let said = type_commands(masters, node, &[printed.to_owned()]).await?;
        ensure!(said.contains(&code), "{code} is not shown by {}: {said}", node.name);
    }
    Ok(code)
}

/// The file's name as people type it.
fn quoted() -> String {
    format!("'{}'", NAME.replace('\'', r"'\''"))
}

fn file(node: &TestbedNode, kind: &str) -> std::path::PathBuf {
    node.path(DIRECTORY).join(format!("{NAME}{kind}"))
}

#[tokio::test]
async fn what_is_printed_on_the_first_master_restores_the_others_and_a_second_order_all_of_them() -> Result<()> {
    let masters = TestMasters::start_on(etcd_only("orders", 3, EtcdLine::V3_5)?, BuildKind::Release).await?;
    let first = &masters.nodes()[0];
    masters.create("before").await?;
    back_up_to_all(&masters).await?;
    masters.create("after").await?;
    masters.stop_all().await?;
    for node in masters.nodes() {
        let manifest = node.path(MANIFESTS_OFF).join("etcd.yaml");
        let text = std::fs::read_to_string(&manifest)?;
        let image = text.lines().find(|line| line.trim_start().starts_with("image: ")).context("no image")?;
        std::fs::write(&manifest, text.replace(image, "    image: registry.k8s.io/etcd:latest"))?;
    }
    let old = restore_all(&masters, "").await?;
    let again = ["--perform", "--file", &format!("{DIRECTORY}/{NAME}")];
    masters.restore(first, &again).await?.refused(&["--replace-order"])?.with_error("file-restore-order-was-used")?;
    let new = restore_all(&masters, "--replace-order").await?;
    ensure!(new != old, "{new} once more");
    masters.start_etcd().await?;
    ensure!(masters.created().await? == ["before"]);
    masters.see_equal().await?;
    masters.bed.shutdown().await
}

/// Every ConfigMap that one watcher sees from now on. It resumes from its last revision, as controllers do.
async fn watch_config_maps(masters: &TestMasters) -> Result<mpsc::UnboundedReceiver<ConfigMap>> {
    let api: Api<ConfigMap> = Api::namespaced(admin_client(&masters.bed).await?, "default");
    let (sender, receiver) = mpsc::unbounded_channel();
    tokio::spawn(async move {
        let mut objects = Box::pin(watcher(api, watcher::Config::default()).applied_objects());
        while let Some(object) = objects.next().await {
            match object {
                Ok(object) => drop(sender.send(object)),
                // The API is down.
                Err(_) => tokio::time::sleep(Duration::from_millis(200)).await,
            }
        }
    });
    Ok(receiver)
}

async fn wait_for_revision_of(watched: &mut mpsc::UnboundedReceiver<ConfigMap>, name: &str) -> Result<i64> {
    loop {
        let next = tokio::time::timeout(Duration::from_secs(90), watched.recv()).await;
        let object = next.ok().flatten().with_context(|| format!("the watcher never saw {name}"))?;
        if object.name_any() == name {
            return Ok(object.resource_version().context("no resourceVersion")?.parse()?);
        }
    }
}

/// No agent runs and the databases are damaged, so only `restore-result` knows where the first restore went on from.
#[tokio::test]
async fn a_watcher_sees_no_revision_twice_when_one_file_is_restored_twice() -> Result<()> {
    let masters = TestMasters::start_on(with_api("twice", 2, EtcdLine::V3_5)?, BuildKind::Release).await?;
    let mut watched = watch_config_maps(&masters).await?;
    back_up_to_all(&masters).await?;
    masters.create("at-first").await?;
    let mut highest = wait_for_revision_of(&mut watched, "at-first").await?;
    for (name, flags) in [("after-one", ""), ("after-two", "--replace-order")] {
        masters.stop_all().await?;
        for node in masters.nodes() {
            std::fs::write(node.path(VOLUME).join("member/snap/db"), vec![0xff; 32768])?;
        }
        restore_all(&masters, flags).await?;
        let result = masters.read_json(&masters.nodes()[0], "restore-result")?;
        let restored = result["revision"].as_i64().context("no revision")?;
        ensure!(restored > highest, "etcd goes on from {restored}, and the watcher has seen {highest}");
        masters.start_etcd().await?;
        masters.start_api().await?;
        masters.create(name).await?;
        highest = wait_for_revision_of(&mut watched, name).await?;
        println!("{name}: restored to {restored}, seen at {highest}");
        ensure!(highest > restored && masters.created().await? == [name]);
    }
    masters.bed.shutdown().await
}
