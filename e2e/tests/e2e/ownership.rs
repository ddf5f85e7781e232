//! Whose archives they are, and who vouches for them, on real components: masters that were rebuilt (or a cluster that
//! was restored from another's backup) write nothing until somebody says so.

use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::cluster::{ClusterSetup, TestCluster, is_condition, is_terminal};
use lifeboat_e2e::command_line::CommandLine;
use lifeboat_e2e::manifests::{backup, schedule};
use lifeboat_e2e::requests::reason;
use lifeboat_e2e::shared::SharedCluster::Plain;
use lifeboat_e2e::steps::{LIMIT, assert_message, ensure_names, line_naming, message, text};
use lifeboat_e2e::wait::eventually;
use serde_json::{Value, json};

const TAKE_OVER: &str = "etcd.lifeboat.dev/take-over";

/// The directory of this cluster in the location of a backup.
fn prefix(cluster: &TestCluster, backup: &Value) -> PathBuf {
    cluster.place_of(backup).ancestors().nth(2).unwrap().to_owned()
}

/// The payload of owner.json, and its hosts.
fn owner(prefix: &Path) -> Result<(Value, BTreeSet<String>)> {
    let mut document: Value = serde_json::from_slice(&std::fs::read(prefix.join("owner.json"))?)?;
    let hosts = serde_json::from_value(document["payload"]["hosts"].clone())?;
    Ok((document["payload"].take(), hosts))
}

/// Everything below a directory, with its content.
fn files(dir: &Path) -> Result<BTreeMap<PathBuf, Vec<u8>>> {
    let mut found = BTreeMap::new();
    for entry in std::fs::read_dir(dir)? {
        let path = entry?.path();
        if path.is_dir() {
            found.append(&mut files(&path)?);
        } else {
            found.insert(path.clone(), std::fs::read(&path)?);
        }
    }
    Ok(found)
}

/// Ids that the hosts have on their disks, by node.
fn host_ids(cluster: &TestCluster) -> Result<BTreeMap<String, String>> {
    let id = |name: &String| -> Result<String> {
        Ok(std::fs::read_to_string(cluster.node(name)?.path("/var/lib/lifeboat/host-id"))?.trim().to_owned())
    };
    cluster.node_names().iter().map(|name| Ok((name.clone(), id(name)?))).collect()
}

/// Gives the hosts these identities, or new ones, and starts their agents anew. All at once: an owner that is still
/// there would add a master that is new.
async fn rebuild(cluster: &mut TestCluster, ids: Option<&BTreeMap<String, String>>) -> Result<()> {
    for agent in cluster.agents.values_mut() {
        agent.terminate(Duration::from_secs(20)).await?;
    }
    for name in cluster.node_names() {
        let file = cluster.node(&name)?.path("/var/lib/lifeboat/host-id");
        match ids {
            Some(ids) => std::fs::write(&file, format!("{}\n", ids[&name]))?,
            None => std::fs::remove_file(&file)?,
        }
        cluster.start_agent(&name).await?;
    }
    let ids = eventually("new host ids", LIMIT, async || anyhow::Ok(host_ids(cluster).ok())).await?;
    for (name, id) in ids {
        cluster.wait_until("etcdm", &name, |m| m["status"]["hostId"] == id.as_str()).await?;
    }
    Ok(())
}

/// Puts data of an attempt that lost beside an archive, old enough for the daily clean-up.
fn leave_behind(cluster: &TestCluster, done: &Value) -> Result<PathBuf> {
    let left = cluster.place_of(done).join("snapshot-9-00000000.db.zst");
    std::fs::write(&left, "lost")?;
    std::fs::File::open(&left)?.set_modified(SystemTime::now() - Duration::from_secs(25 * 3_600))?;
    Ok(left)
}

async fn wait_refused(cluster: &TestCluster, location: &str) -> Result<Value> {
    let is_refused = |l: &Value| is_condition(l, "Stalled", "True") && reason(l, "Writable") == "OwnedByAnother";
    cluster.wait_until("etcdbl", location, is_refused).await
}

async fn wait_all_listed(cluster: &TestCluster, prefix: &Path) -> Result<()> {
    let ids: BTreeSet<String> = host_ids(cluster)?.into_values().collect();
    eventually("every node in owner.json", LIMIT, async || anyhow::Ok((owner(prefix)?.1 == ids).then_some(()))).await
}

#[tokio::test]
async fn every_node_is_listed_as_an_owner() -> Result<()> {
    let name = "owners";
    let cluster = Plain.attach(name).await?;
    cluster.create_location(name).await?;
    wait_all_listed(&cluster, &prefix(&cluster, &cluster.back_up(name, name).await?)).await?;
    cluster.shutdown().await
}

/// Whatever is requested fails with the reason.
async fn nothing_is_written_or_deleted(cluster: &TestCluster, done: &Value) -> Result<()> {
    let before = files(&prefix(cluster, done))?;
    // Others' archives may be read, so listings continue; only the daily clean-up that follows one does not.
    cluster.relist("offsite").await?;
    cluster.apply(&schedule("held", "@yearly", "offsite")).await?;
    cluster.wait_true("etcdbs", "held", "Stalled").await?;
    cluster.apply(&backup("meanwhile", "offsite")).await?;
    let failed = cluster.wait_until("etcdb", "meanwhile", is_terminal).await?;
    ensure!(failed["status"]["failure"]["reason"] == "OwnedByAnother", "{failed:#}");
    cluster.annotate("etcdb", "before", "delete-archive", Some(text(done, "/status/backupId"))).await?;
    let is_refused = |b: &Value| text(b, "/status/execution/result/error/reason") == "OwnedByAnother";
    cluster.wait_until("etcdb", "before", is_refused).await.context("the agent refuses the deletion")?;
    cluster.annotate("etcdb", "before", "delete-archive", None).await?;
    ensure!(files(&prefix(cluster, done))? == before, "something was written or deleted in another's prefix");
    Ok(())
}

#[tokio::test]
async fn rebuilt_nodes_write_nothing_until_they_have_taken_the_prefix_over() -> Result<()> {
    let mut cluster = TestCluster::start(ClusterSetup::two_nodes("owner")).await?;
    cluster.create_location("offsite").await?;
    let done = cluster.back_up("before", "offsite").await?;
    let (uid, prefix, former) = (cluster.cluster_uid().await?, prefix(&cluster, &done), host_ids(&cluster)?);
    wait_all_listed(&cluster, &prefix).await?;

    rebuild(&mut cluster, None).await?;
    let left = leave_behind(&cluster, &done)?;
    let refused = wait_refused(&cluster, "offsite").await?;
    ensure_names(message(&refused, "Ready"), &[&format!("{TAKE_OVER}={uid}"), "prefix"])?;
    nothing_is_written_or_deleted(&cluster, &done).await?;

    cluster.annotate("etcdbl", "offsite", "take-over", Some(&uid)).await?;
    let is_ready = |l: &Value| is_condition(l, "Writable", "True") && is_condition(l, "Ready", "True");
    let taken = cluster.wait_until("etcdbl", "offsite", is_ready).await?;
    ensure_names(message(&taken, "Writable"), &[TAKE_OVER])?;
    let (rebuilt, (document, hosts)) = (host_ids(&cluster)?, owner(&prefix)?);
    ensure!(hosts.iter().all(|host| rebuilt.values().any(|id| id == host)), "{document}");
    ensure!(rebuilt.values().any(|id| document["takenOver"]["by"] == id.as_str()), "{document}");
    cluster.annotate("etcdbl", "offsite", "take-over", None).await?;
    cluster.wait_until("etcdbl", "offsite", |l| is_ready(l) && !message(l, "Writable").contains(TAKE_OVER)).await?;
    cluster.back_up("after", "offsite").await?;
    cluster.relist("offsite").await?;
    ensure!(!left.exists(), "the owners do not remove it either, so that others did not shows nothing");
    cluster.wait_true("etcdbs", "held", "Ready").await?;

    // The former owners come back, and are no longer owners.
    rebuild(&mut cluster, Some(&former)).await?;
    wait_refused(&cluster, "offsite").await?;
    let (document, hosts) = owner(&prefix)?;
    ensure!(former.values().all(|id| !hosts.contains(id)), "{document}");
    cluster.shutdown().await
}

/// The value must be the UID, which somebody has looked up.
#[tokio::test]
async fn a_take_over_with_another_value_is_refused() -> Result<()> {
    let name = "takeoveryes";
    let cluster = Plain.attach(name).await?;
    let prefix = cluster.create_location_of_other_hosts(name).await?;
    wait_refused(&cluster, name).await?;
    let before = files(&prefix)?;
    cluster.annotate("etcdbl", name, "take-over", Some("yes")).await?;
    let refused = cluster.wait_until("etcdbl", name, |l| message(l, "Ready").contains("\"yes\"")).await?;
    ensure!(reason(&refused, "Writable") == "OwnedByAnother" && files(&prefix)? == before, "{refused:#}");
    cluster.shutdown().await
}

/// A backup, the key that signed it, and the command line for its location.
struct SignedBackup {
    id: String,
    manifest: PathBuf,
    key: String,
    /// The keys of the node that made it.
    host_keys: String,
    lifeboat: CommandLine,
}

impl SignedBackup {
    async fn make(cluster: &TestCluster, name: &str) -> Result<Self> {
        cluster.create_location(name).await?;
        let done = cluster.back_up(name, name).await?;
        let manifest = cluster.place_of(&done).join("manifest.json");
        let envelope: Value = serde_json::from_slice(&std::fs::read(&manifest)?)?;
        let host_keys = cluster.node(text(&done, "/status/assignment/nodeName"))?.path("/var/lib/lifeboat/keys");
        Ok(Self {
            id: text(&done, "/status/backupId").to_owned(),
            manifest,
            key: envelope["keyId"].as_str().context("the manifest names no key")?.to_owned(),
            host_keys: host_keys.to_string_lossy().into_owned(),
            lifeboat: CommandLine::set_up(cluster, &cluster.s3_objects(name, name))?,
        })
    }

    /// The signature's state, by the JSON of `describe`.
    async fn signature(&self, keys: &[&str]) -> Result<Value> {
        let (code, said) = self.lifeboat.run(&[&["backup", "describe", &self.id, "-o", "json"], keys].concat()).await?;
        ensure!(code == Some(0), "{code:?} {said}");
        Ok(serde_json::from_str::<Value>(&said)?["signature"].take())
    }
}

#[tokio::test]
async fn every_node_keeps_the_signing_key_where_only_root_reads_it() -> Result<()> {
    let cluster = Plain.attach("hostkeys").await?;
    let key = SignedBackup::make(&cluster, "hostkeys").await?.key;
    let secret = cluster.object("secret", "lifeboat-installation").await?;
    ensure!(secret["immutable"] == json!(true) && secret["data"]["signing.pub"].is_string(), "the Secret's shape");
    let mode = |path: &Path| std::fs::metadata(path).unwrap().permissions().mode() & 0o777;
    for node in cluster.bed.nodes() {
        let keys = node.path("/var/lib/lifeboat/keys");
        let file = keys.join(format!("installation-{key}.key"));
        eventually("the key on every node", LIMIT, async || anyhow::Ok(file.exists().then_some(()))).await?;
        ensure!(mode(&keys) == 0o700);
        ensure!(std::fs::read_dir(&keys)?.all(|entry| mode(&entry.unwrap().path()) == 0o600));
    }
    cluster.shutdown().await
}

/// As after the restore of an older etcd.
#[tokio::test]
async fn without_the_secret_the_cached_key_signs() -> Result<()> {
    let cluster = TestCluster::start(ClusterSetup::one_node("cachedkey")).await?;
    let first = SignedBackup::make(&cluster, "first").await?;
    cluster.delete("secret", "lifeboat-installation").await?;
    ensure!(SignedBackup::make(&cluster, "second").await?.key == first.key);
    cluster.shutdown().await
}

#[tokio::test]
async fn a_signature_is_valid_only_with_a_key_that_is_known_or_trusted() -> Result<()> {
    let cluster = Plain.attach("signed").await?;
    let signed = SignedBackup::make(&cluster, "signed").await?;
    let valid = json!({"state": "Valid", "keyId": signed.key});
    ensure!(signed.signature(&["--host-keys", &signed.host_keys]).await? == valid);
    let public = format!("{}/installation-{}.pub", signed.host_keys, signed.key);
    ensure!(signed.signature(&["--host-keys", "/nowhere", "--trust-keys", &public]).await? == valid);
    ensure!(signed.signature(&["--host-keys", "/nowhere"]).await?["state"] != "Valid");
    for (keys, is_known) in [(signed.host_keys.as_str(), true), ("/nowhere", false)] {
        let (code, said) = signed.lifeboat.run(&["backup", "verify", &signed.id, "--host-keys", keys]).await?;
        ensure!(code == Some(0) && said.contains(&signed.key), "{code:?} {said}");
        ensure!(said.contains("--trust-keys") != is_known, "{said}");
    }
    cluster.shutdown().await
}

#[tokio::test]
async fn keygen_makes_a_host_key_and_does_not_replace_it() -> Result<()> {
    let cluster = Plain.attach("keygen").await?;
    let lifeboat = CommandLine::set_up(&cluster, &cluster.s3_objects("keygen", "keygen"))?;
    let state = lifeboat.path("state");
    let (code, said) = lifeboat.run(&["keygen", "--state-dir", &state]).await?;
    ensure!(code == Some(0) && said.contains("/keys/host-"), "{code:?} {said}");
    let before = files(Path::new(&state))?;
    let (code, said) = lifeboat.run(&["keygen", "--state-dir", &state]).await?;
    ensure!(code == Some(4) && files(Path::new(&state))? == before, "{code:?} {said}");
    assert_message("keygen_with_existing_key", &said);
    Ok(())
}

#[tokio::test]
async fn an_altered_manifest_is_refused() -> Result<()> {
    let cluster = Plain.attach("altered").await?;
    let SignedBackup { id, manifest, host_keys, lifeboat, .. } = SignedBackup::make(&cluster, "altered").await?;
    let intact = cluster.back_up("altered-not", "altered").await?;
    let altered = std::fs::read_to_string(&manifest)?.replace("\"level\":\"Content\"", "\"level\":\"Members\"");
    // A new file: beside the old one the store keeps its checksum, and would refuse to give it out.
    std::fs::remove_file(&manifest)?;
    std::fs::write(&manifest, altered)?;
    for command in ["verify", "describe"] {
        let (code, said) = lifeboat.run(&["backup", command, &id, "--host-keys", &host_keys]).await?;
        ensure!(code == Some(1), "{command}: {code:?} {said}");
        assert_message("signature_is_invalid", said.lines().last().unwrap_or_default());
    }
    let (code, said) = lifeboat.run(&["backup", "list", "--host-keys", &host_keys]).await?;
    ensure!(code == Some(0), "{code:?} {said}");
    ensure_names(line_naming(&said, &id)?, &["signature: INVALID"])?;
    let intact_id = text(&intact, "/status/backupId");
    ensure!(!line_naming(&said, intact_id)?.contains("signature:"), "{said}");
    let (code, said) = lifeboat.run(&["backup", "list", "--host-keys", &host_keys, "-o", "json"]).await?;
    ensure!(code == Some(0), "{code:?} {said}");
    let listed: Vec<Value> = serde_json::from_str(&said)?;
    let row = listed.iter().find(|row| row["backupId"] == intact_id).context("the intact backup is not listed")?;
    ensure!(row["signature"]["state"] == "Valid", "{row:#}");
    cluster.shutdown().await
}
