//! What each release stored still opens. `e2e/tests/data/releases/COMMIT` holds a directory location that the binary of
//! that release wrote: one plain and one encrypted backup of a cluster with the ConfigMap `released`.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::masters::{BuildKind, LIFEBOAT, TestMasters};
use lifeboat_e2e::stock_tools::run;
use lifeboat_testbed::TestbedOptions;
use serde_json::json;

/// Where the locations and the age identity are on the node.
const STORED: &str = "/var/lib/lifeboat/released";
const LOCATIONS: [&str; 2] = ["plain", "encrypted"];

fn workspace() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

fn fixture(commit: &str) -> PathBuf {
    workspace().join("e2e/tests/data/releases").join(commit)
}

async fn one_node(name: &str) -> Result<TestMasters> {
    let options = TestbedOptions { masters: 1, controller_manager: false, ..TestbedOptions::named(name) };
    TestMasters::start_on(options, BuildKind::Release).await
}

async fn copy(from: &Path, to: &Path) -> Result<()> {
    let paths = [from, to].map(|path| path.to_string_lossy().into_owned());
    run("cp", &["--recursive", "--no-target-directory", &paths[0], &paths[1]]).await.map(drop)
}

/// Has the binary of a release write both locations.
async fn store(masters: &TestMasters, commit: &str) -> Result<()> {
    let node = &masters.nodes()[0];
    let binary = workspace().join("target/released").join(commit).join("bin/lifeboat");
    ensure!(binary.exists(), "{} does not exist: run hack/released.sh", binary.display());
    masters.create("released").await?;
    // A directory location refuses backups on a disk that is more than 80 % full.
    node.mount_tmpfs(STORED, "64m").await?;
    let identity = node.live_path(STORED).join("identity.txt").to_string_lossy().into_owned();
    run("age-keygen", &["-o", &identity]).await?;
    let recipient = run("age-keygen", &["-y", &identity]).await?;
    for name in LOCATIONS {
        std::fs::create_dir(node.live_path(STORED).join(name))?;
        let mut spec = json!({"directory": {"mount": name, "path": format!("{STORED}/{name}")}});
        if name == "encrypted" {
            spec["encryption"] = json!({"recipients": [recipient.trim()]});
        }
        let location = json!({
            "apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdBackupLocation",
            "metadata": {"name": name}, "spec": spec,
        });
        let file = format!("{STORED}/{name}.yaml");
        std::fs::write(node.live_path(&file), serde_norway::to_string(&location)?)?;
        masters.run_program(node, &binary.to_string_lossy(), &["etcd", "backup", "--location", &file]).await?.done()?;
    }
    Ok(())
}

/// Lists and verifies both backups with today's binary, and restores the encrypted one.
async fn restore(masters: &TestMasters) -> Result<()> {
    let node = &masters.nodes()[0];
    let identity = format!("{STORED}/identity.txt");
    let file = "/var/lib/lifeboat/fetched.db";
    for name in LOCATIONS {
        let location = format!("{STORED}/{name}.yaml");
        let backup = async |arguments: &[&str]| {
            masters
                .run_program(node, LIFEBOAT, &[&["backup"], arguments, &["--location", &location]].concat())
                .await?
                .done()
        };
        let listed = backup(&["list", "-o", "json"]).await?.json()?;
        ensure!(listed.as_array().map(Vec::len) == Some(1), "{listed:#}");
        let id = listed[0]["backupId"].as_str().with_context(|| format!("{listed:#}"))?;
        backup(&["verify", id, "--identity", &identity]).await?;
        if name == "encrypted" {
            backup(&["fetch", id, "--identity", &identity, "--file", file]).await?;
        }
    }
    masters.create("today").await?;
    masters.stop_all().await?;
    // The location has one directory, named after the cluster that the release backed up.
    let cluster = std::fs::read_dir(node.path(STORED).join("plain"))?.next().context("no cluster")??.file_name();
    let cluster = cluster.to_string_lossy();
    let member = format!("{}=https://{}:2380", node.name, node.ip);
    masters
        .restore(node, &["--perform", "--file", file, "--allow-other-cluster", &cluster, "--member", &member])
        .await?
        .done()?;
    masters.start_etcd().await?;
    masters.start_api().await?;
    ensure!(masters.created().await? == ["released"]);
    Ok(())
}

async fn stored_archives_are_restored(commit: &str) -> Result<()> {
    let masters = one_node("released").await?;
    copy(&fixture(commit), &masters.nodes()[0].path(STORED)).await?;
    restore(&masters).await?;
    masters.bed.shutdown().await
}

#[tokio::test]
async fn archives_of_release_0_1_0_are_restored() -> Result<()> {
    stored_archives_are_restored("49af19c").await
}

#[tokio::test]
async fn archives_of_release_0_2_0_are_restored() -> Result<()> {
    stored_archives_are_restored("20bbcf83").await
}

/// For a new release, add its commit to hack/project.sh and a test above, run this, and commit the new directory.
#[tokio::test]
#[ignore = "writes the fixtures that are missing; needs the binaries of hack/released.sh"]
async fn every_release_has_a_fixture() -> Result<()> {
    for commit in run(workspace().join("hack/project.sh"), &["releases"]).await?.lines() {
        if !fixture(commit).exists() {
            let masters = one_node("release").await?;
            store(&masters, commit).await?;
            std::fs::create_dir_all(fixture(commit))?;
            copy(&masters.nodes()[0].live_path(STORED), &fixture(commit)).await?;
            masters.bed.shutdown().await?;
        }
        ensure!(LOCATIONS.iter().all(|name| fixture(commit).join(name).is_dir()), "{commit}");
    }
    Ok(())
}
