//! Archives that only the holder of a private key can read: written by the agent, read by age, zstd and etcdutl, and by
//! `lifeboat backup` with the same key.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::bucket::look_into;
use lifeboat_e2e::cluster::{BUCKET, TestCluster, is_condition, is_terminal};
use lifeboat_e2e::command_line::CommandLine;
use lifeboat_e2e::manifests::backup;
use lifeboat_e2e::shared::SharedCluster::Plain;
use lifeboat_e2e::steps::{assert_message, ensure_names, file_names, make_age_key, message, text};
use lifeboat_e2e::stock_tools::{run, s3cmd};
use lifeboat_testbed::EtcdLine;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

/// A value that no other object holds.
const SECRET: &str = "a-value-that-only-the-holder-of-the-key-may-see";

fn path(dir: &Path, name: &str) -> String {
    dir.join(name).to_string_lossy().into_owned()
}

/// A backup for the keys `mine` and `spare`, and the directory that holds those and the key `other`.
async fn encrypted_backup(cluster: &TestCluster, name: &str) -> Result<(Value, PathBuf)> {
    let dir = cluster.bed.dir().join(name);
    std::fs::create_dir(&dir)?;
    let (mine, spare) = (make_age_key(&dir.join("mine")).await?, make_age_key(&dir.join("spare")).await?);
    make_age_key(&dir.join("other")).await?;
    cluster.create_encrypted_location(name, &[&mine, &spare]).await?;
    let done = cluster.back_up(name, name).await?;
    ensure!(done["status"]["encryption"]["recipients"] == json!([mine, spare]), "{done:#}");
    Ok((done, dir))
}

#[tokio::test]
async fn stock_tools_read_an_encrypted_backup_with_the_key_of_either_recipient() -> Result<()> {
    let name = "stockage";
    let cluster = Plain.attach(name).await?;
    cluster.kubectl(&["create", "configmap", name, &format!("--from-literal=value={SECRET}")]).await?;
    let (done, dir) = encrypted_backup(&cluster, name).await?;
    let url = text(&done, "/status/archive");
    s3cmd(&cluster, &["get", url, &path(&dir, "manifest.json")]).await?;
    let manifest: Value = serde_json::from_slice(&std::fs::read(dir.join("manifest.json"))?)?;
    let data = manifest["payload"]["data"].as_str().context("manifest names no data")?;
    ensure!(data.ends_with(".db.zst.age"), "{data}");
    let stored = path(&dir, "snapshot.db.zst.age");
    s3cmd(&cluster, &["get", &url.replace("manifest.json", data), &stored]).await?;
    for key in ["mine", "spare"] {
        let (packed, snapshot) = (path(&dir, "snapshot.db.zst"), path(&dir, "snapshot.db"));
        run("age", &["-d", "-i", &path(&dir, key), "-o", &packed, &stored]).await?;
        run("zstd", &["-d", "-f", "-q", &packed, "-o", &snapshot]).await?;
        let etcdutl = cluster.bed.binaries().of_line(EtcdLine::V3_6, "etcdutl");
        let status: Value =
            serde_json::from_str(&run(etcdutl, &["snapshot", "status", &snapshot, "-w", "json"]).await?)?;
        ensure!(status["revision"] == done["status"]["revision"], "{status} {done:#}");
        let bytes = std::fs::read(&snapshot)?;
        ensure!(bytes.windows(SECRET.len()).any(|window| window == SECRET.as_bytes()));
        ensure!(done["status"]["sha256"] == hex::encode(Sha256::digest(bytes)), "{done:#}");
    }
    let denied = run("age", &["-d", "-i", &path(&dir, "other"), "-o", &path(&dir, "no"), &stored]).await;
    ensure!(denied.is_err(), "another key opens it");
    cluster.shutdown().await
}

#[tokio::test]
async fn the_command_line_fetches_an_encrypted_backup_with_its_key() -> Result<()> {
    let name = "fetchage";
    let cluster = Plain.attach(name).await?;
    let (done, dir) = encrypted_backup(&cluster, name).await?;
    let lifeboat = CommandLine::set_up(&cluster, &cluster.s3_objects(name, name))?;
    let (file, key) = (path(&dir, "fetched.db"), path(&dir, "mine"));
    let (code, said) = lifeboat.backup(&["fetch", "latest", "--file", &file, "--identity", &key]).await?;
    ensure!(code == Some(0), "{code:?} {said}");
    ensure!(done["status"]["sha256"] == hex::encode(Sha256::digest(std::fs::read(file)?)), "{done:#}");
    cluster.shutdown().await
}

#[tokio::test]
async fn without_the_right_key_the_command_line_refuses_and_leaves_no_file() -> Result<()> {
    let name = "wrongage";
    let cluster = Plain.attach(name).await?;
    let (_, dir) = encrypted_backup(&cluster, name).await?;
    let lifeboat = CommandLine::set_up(&cluster, &cluster.s3_objects(name, name))?;
    let (other, credentials) = (path(&dir, "other"), lifeboat.path("keys"));
    for (arguments, snapshot) in [
        (&["verify", "latest"][..], "identity_not_given"),
        (&["verify", "latest", "--identity", &other], "identity_does_not_match"),
        (&["verify", "latest", "--identity", &credentials], "identity_file_holds_no_key"),
        (&["verify", "latest", "--identity", "/nonexistent"], "identity_file_is_missing"),
        (&["fetch", "latest", "--file", "denied.db"], "identity_not_given"),
        (&["fetch", "latest", "--file", "denied.db", "--identity", &other], "identity_does_not_match"),
    ] {
        let (code, said) = lifeboat.backup(arguments).await?;
        ensure!(code == Some(4), "{arguments:?}: {code:?} {said}");
        ensure!(!said.contains(&cluster.bed.s3().secret_key), "a line of the file was repeated");
        assert_message(snapshot, &said);
    }
    ensure!(file_names(&lifeboat.dir) == ["keys", "location.yaml"], "{:?}", file_names(&lifeboat.dir));
    cluster.shutdown().await
}

#[tokio::test]
async fn without_a_usable_recipient_nothing_is_written() -> Result<()> {
    let name = "norecipient";
    let cluster = Plain.attach(name).await?;
    let mut objects = cluster.s3_objects(name, name).all();
    objects["items"][2]["spec"]["encryption"] = json!({"recipients": ["age1qqqq"]});
    cluster.apply(&objects).await?;
    cluster.apply(&backup(name, name)).await?;
    let location = cluster.wait_reason("etcdbl", name, "EncryptionKeyMissing").await?;
    ensure_names(message(&location, "Ready"), &["recipients[0]"])?;
    let failed = cluster.wait_until("etcdb", name, is_terminal).await?;
    ensure!(is_condition(&failed, "Failed", "True"), "{failed:#}");
    let contents = look_into(&cluster, BUCKET, name)?;
    ensure!(contents.manifests.is_empty() && contents.orphans.is_empty(), "{contents:#?}");
    cluster.shutdown().await
}
