//! Masters as people have them: manifests of etcd written by hand and changed over the years, a second etcd for events
//! beside it. A restore of all puts them back, or it is refused before anything stops.

use crate::restore_matrix::manifests;
use crate::restore_plan::findings;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::masters::{BuildKind, TestMasters, etcd_only, with_api};
use lifeboat_e2e::restores::{HostRestores, OrderedRestore};
use lifeboat_testbed::{EtcdLine, TestbedNode, TestbedOptions};
use serde_json::{Value, json};

use self::manifests::{EVENTS, MANIFESTS, SERVES, by_ipv6_loopback, change, keep_events_apart};

fn all_manifests(node: &TestbedNode) -> Result<BTreeMap<PathBuf, Vec<u8>>> {
    let entries = std::fs::read_dir(node.path(MANIFESTS))?.map(|entry| entry.map(|entry| entry.path()));
    entries.map(|path| path.and_then(|path| Ok((path.clone(), std::fs::read(path)?))).map_err(Into::into)).collect()
}

/// An old line stands as a comment above the real one, and the image's tag tells no version.
async fn commented(node: &TestbedNode) -> Result<()> {
    change(node, "etcd", |text| {
        let told = format!("    - --listen-client-urls=https://127.0.0.1:2379,https://{}:2379\n", node.ip);
        let new =
            "    # - --listen-client-urls=https://127.0.0.1:2379\n    - --listen-client-urls=https://0.0.0.0:2379\n";
        let text = text.replace(&told, new);
        let image = text.lines().find(|line| line.contains("image: ")).unwrap_or_default().to_owned();
        text.replace(&image, "    image: registry.corp/etcd:latest")
    })
    .await
}

/// JSON, with arguments apart from the command, a flag that is given twice, and the URLs in a variable.
async fn in_json(node: &TestbedNode) -> Result<()> {
    change(node, "etcd", |text| {
        let mut pod: Value = serde_norway::from_str(&text).expect("kubeadm writes YAML");
        let container = &mut pod["spec"]["containers"][0];
        let words: Vec<String> = serde_json::from_value(container["command"].take()).expect("a command");
        let (urls, mut others): (Vec<String>, Vec<String>) =
            words.into_iter().partition(|word| word.starts_with("--listen-client-urls="));
        let url = urls[0].split_once('=').expect("a value").1;
        container["env"] = json!([{"name": "ETCD_LISTEN_CLIENT_URLS", "value": url}]);
        container["command"] = json!([others.remove(0)]);
        let twice = ["--quota-backend-bytes=1", "--quota-backend-bytes", "-1"].map(str::to_owned);
        let args = [&twice[..], &others].concat();
        container["args"] = json!(args);
        serde_json::to_string(&pod).expect("JSON")
    })
    .await
}

async fn go_back(restore: &HostRestores<'_>) -> Result<()> {
    let masters = restore.masters;
    masters.create("after").await?;
    let cluster = masters.see_equal().await?;
    let before = masters.nodes().iter().map(all_manifests).collect::<Result<Vec<_>>>()?;
    let events: Vec<_> = masters.nodes().iter().map(|node| node.pod_pid("etcd-events")).collect();
    ensure!(events.iter().all(Option::is_some), "{events:?}");
    let OrderedRestore { plan, id, .. } = restore.order_on_all(&[]).await?;
    let warnings = findings(&plan["warnings"], "NotCompared");
    ensure!(warnings.iter().any(|warning| warning.contains("etcd-events.yaml")), "{plan:#}");
    println!("restored, the API was away for {} s", restore.see_ended(&id, "Committed").await?);
    ensure!(masters.see_equal().await? != cluster, "the old cluster still runs");
    masters.bed.api_ready(SERVES).await?;
    ensure!(masters.created().await? == ["before"], "{:?}", masters.created().await?);
    let after = masters.nodes().iter().map(all_manifests).collect::<Result<Vec<_>>>()?;
    ensure!(before == after, "manifests are not as they were");
    let still: Vec<_> = masters.nodes().iter().map(|node| node.pod_pid("etcd-events")).collect();
    ensure!(events == still, "the etcd for events was ended: {events:?}, {still:?}");
    Ok(())
}

#[tokio::test]
async fn a_restore_is_refused_if_etcd_does_not_listen_where_the_api_server_connects() -> Result<()> {
    let options = TestbedOptions { api_servers: 2, ..with_api("changed-listen", 3, EtcdLine::V3_6)? };
    let masters = TestMasters::start_on(options, BuildKind::Release).await?;
    let node = &masters.nodes()[1];
    let restore = HostRestores::back_up(&masters).await?;
    by_ipv6_loopback(node).await?;
    change(node, "etcd", |text| text.replace("https://[::1]:2379,", "")).await?;
    restore.start(node, &[]).await?.refused(&["127.0.0.1", "--listen-client-urls"])?;
    masters.bed.shutdown().await
}

/// Writes a copy of etcd's manifest with another flag into a directory of the node.
fn copy_manifest_with(node: &TestbedNode, directory: &str, flag: &str) -> Result<()> {
    let text = std::fs::read_to_string(node.path(MANIFESTS).join("etcd.yaml"))?;
    std::fs::create_dir_all(node.path(directory))?;
    let text = text.replace("    - etcd\n", &format!("    - etcd\n    - {flag}\n"));
    Ok(std::fs::write(node.path(directory).join("etcd.yaml"), text)?)
}

#[tokio::test]
async fn manifests_of_rke2_or_with_force_new_cluster_are_refused() -> Result<()> {
    let masters = TestMasters::start_on(etcd_only("changed-refused", 1, EtcdLine::V3_6)?, BuildKind::Release).await?;
    let node = &masters.nodes()[0];
    let rke2 = "/var/lib/lifeboat/rke2/agent/pod-manifests";
    copy_manifest_with(node, rke2, "--config-file=/var/lib/rancher/rke2/server/db/etcd/config")?;
    let restore = ["etcd", "restore", "--perform", "--file", "/etc/hostname", "--data-dir", "/var/lib/etcd"];
    let refusal = masters.run(node, &[&restore[..], &["--manifest-dir", rke2]].concat()).await?;
    refusal.refused(&["rke2 server --cluster-reset"])?;
    copy_manifest_with(node, "/root/rescued", "--force-new-cluster")?;
    let refusal = masters.run(node, &["etcd", "validate", "--manifest-dir", "/root/rescued"]).await?;
    refusal.refused(&["force-new-cluster"])?.with_error("validate-force-new-cluster")?;
    masters.bed.shutdown().await
}

/// etcd exits at once if a variable and a flag both set the members, and the supervisor adds that flag.
#[tokio::test]
async fn a_member_whose_initial_cluster_is_a_variable_is_reinitialized() -> Result<()> {
    let masters = TestMasters::start_on(etcd_only("changed-variable", 3, EtcdLine::V3_6)?, BuildKind::Release).await?;
    let node = &masters.nodes()[1];
    change(node, "etcd", |text| {
        let flag = text.lines().find(|line| line.contains("--initial-cluster=")).unwrap_or_default().to_owned();
        let value = flag.split_once("--initial-cluster=").unwrap_or_default().1.to_owned();
        let variable = format!("    env:\n    - name: ETCD_INITIAL_CLUSTER\n      value: {value}\n    image: ");
        let text = text.replace("https://127.0.0.1:2379", "https://[::1]:2379");
        text.replace(&format!("{flag}\n"), "").replace("    image: ", &variable)
    })
    .await?;
    masters.bed.etcd_healthy(SERVES).await?;
    masters.run(node, &["etcd-pod", "install"]).await?.done()?;
    masters.wait_supervised(node, BuildKind::Release).await?;
    masters.bed.etcd_healthy(SERVES).await?;
    let joined = masters.run(node, &["etcd", "reinitialize", "--wait"]).await?.done();
    joined.with_context(|| node.pod_log_tail("etcd"))?;
    masters.see_equal().await?;
    masters.bed.shutdown().await
}

#[tokio::test]
async fn nodes_with_hand_written_manifests_and_a_second_etcd_are_restored() -> Result<()> {
    let options = TestbedOptions {
        api_servers: 3,
        node_dirs: vec![Path::new(EVENTS).to_owned()],
        ..with_api("changed-restored", 3, EtcdLine::V3_6)?
    };
    let masters = TestMasters::start_on(options, BuildKind::Release).await?;
    for node in masters.nodes() {
        keep_events_apart(node).await?;
    }
    let [first, second, third] = masters.nodes() else { unreachable!("three masters") };
    commented(first).await?;
    masters.bed.etcd_healthy(SERVES).await?;
    by_ipv6_loopback(second).await?;
    masters.bed.etcd_healthy(SERVES).await?;
    in_json(third).await?;
    masters.bed.etcd_healthy(SERVES).await?;
    masters.bed.api_ready(SERVES).await?;
    for (node, endpoint) in masters.nodes().iter().zip(["127.0.0.1", "[::1]", "127.0.0.1"]) {
        let seen = masters.run(node, &["etcd", "status", "-o", "json"]).await?.done()?.json()?;
        ensure!(seen["host"]["endpoint"] == format!("https://{endpoint}:2379"), "{seen:#}");
    }
    masters.create("before").await?;
    let restore = HostRestores::back_up(&masters).await?;
    go_back(&restore).await?;
    masters.bed.shutdown().await
}
