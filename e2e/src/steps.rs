//! Steps that many scenarios have in common: changing an object, backing up, and waiting for the result.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use crate::cluster::{BUCKET, TestCluster, condition, is_condition, is_terminal};
use crate::manifests::{backup, schedule};
use crate::requests::reason;
use crate::stock_tools::run;
use crate::wait::eventually;
use crate::wording::assert_wording_with;

/// Timeout for what takes seconds on an idle machine. It is below the five minutes between periodic probes of a
/// location, so that one of those cannot satisfy a test that expects a prompt reaction.
pub const LIMIT: Duration = Duration::from_secs(180);

/// `object` with `value` at a dotted path.
pub fn with(mut object: Value, path: &str, value: Value) -> Value {
    *path.split('.').fold(&mut object, |target, part| &mut target[part]) = value;
    object
}

/// The string at a JSON pointer; empty if there is none.
pub fn text<'o>(object: &'o Value, pointer: &str) -> &'o str {
    object.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
}

/// The message of a condition; empty if there is none.
pub fn message<'o>(object: &'o Value, type_: &str) -> &'o str {
    condition(object, type_).map_or("", |condition| text(condition, "/message"))
}

/// Checks that a message names these objects, fields, flags or paths. Wording belongs in [`crate::wording`].
pub fn ensure_names(message: &str, names: &[&str]) -> Result<()> {
    for name in names {
        ensure!(message.contains(name), "{name:?} is not in: {message}");
    }
    Ok(())
}

/// Compares a message with a snapshot, whichever node did the work and at whichever revision.
pub fn assert_message(snapshot: &str, message: &str) {
    let variable = [
        (r"master-\d", "[NODE]"),
        (r"snapshot-\d+-[0-9a-f]+", "snapshot-[ID]"),
        (r"revision \d+", "revision [N]"),
        (r"\b\d+[KMG]i\b", "[SIZE]"),
    ];
    assert_wording_with(snapshot, message, &variable);
}

/// The one line of `output` that contains `name`.
pub fn line_naming<'o>(output: &'o str, name: &str) -> Result<&'o str> {
    let lines: Vec<&str> = output.lines().filter(|line| line.contains(name)).collect();
    ensure!(lines.len() == 1, "{name:?} is in {} lines of: {output}", lines.len());
    Ok(lines[0])
}

/// The policy's own message in a refusal by a ValidatingAdmissionPolicy.
pub fn policy_message(refusal: &str) -> Result<&str> {
    Ok(refusal.split_once("denied request: ").with_context(|| format!("no policy refused: {refusal}"))?.1)
}

/// A schedule that runs only on request, and keeps its last `keep_last` backups.
pub fn manual_schedule(name: &str, location: &str, keep_last: i64) -> Value {
    let retention =
        json!({"keepLast": keep_last, "keepDaily": 0, "keepWeekly": 0, "keepMonthly": 0, "minimumHealthy": 1});
    with(with(schedule(name, "@yearly", location), "spec.suspend", json!(true)), "spec.retention", retention)
}

/// Writes a new age identity to `file`, and returns its recipient.
pub async fn make_age_key(file: &Path) -> Result<String> {
    run("age-keygen", &["-o", &file.to_string_lossy()]).await?;
    Ok(run("age-keygen", &["-y", &file.to_string_lossy()]).await?.trim().to_owned())
}

/// The sorted names in a directory, which may be missing.
pub fn file_names(dir: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    let mut names: Vec<String> = entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
    names.sort();
    names
}

/// The snapshot file in the directory of a backup.
pub fn data_file(place: &Path) -> Result<PathBuf> {
    let name = file_names(place).into_iter().find(|name| name.starts_with("snapshot-"));
    Ok(place.join(name.with_context(|| format!("no snapshot in {}", place.display()))?))
}

/// Flips one bit in the middle of a file.
pub fn flip_bit(file: &Path) -> Result<()> {
    let mut bytes = std::fs::read(file)?;
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    Ok(std::fs::write(file, bytes)?)
}

impl TestCluster {
    /// Applies a JSON merge patch, and returns the patched object.
    pub async fn patch(&self, resource: &str, name: &str, patch: &Value) -> Result<Value> {
        self.api.patch(resource, name, patch).await
    }

    /// Sets the annotation `etcd.lifeboat.dev/KEY`, or removes it.
    pub async fn annotate(&self, resource: &str, name: &str, key: &str, value: Option<&str>) -> Result<()> {
        let patch = json!({"metadata": {"annotations": {format!("etcd.lifeboat.dev/{key}"): value}}});
        self.patch(resource, name, &patch).await.map(drop)
    }

    /// Deletes an object, and waits until it is gone or has been replaced.
    pub async fn delete(&self, resource: &str, name: &str) -> Result<()> {
        let uid = self.object(resource, name).await?["metadata"]["uid"].take();
        self.api.delete(resource, name).await?;
        eventually(&format!("{resource}/{name} to be deleted"), LIMIT, async || {
            anyhow::Ok(self.get(resource, name).await?.is_none_or(|left| left["metadata"]["uid"] != uid).then_some(()))
        })
        .await
    }

    /// An object that must exist.
    pub async fn object(&self, resource: &str, name: &str) -> Result<Value> {
        self.get(resource, name).await?.with_context(|| format!("{resource}/{name} does not exist"))
    }

    /// [`Self::wait_for`] with the usual timeout.
    pub async fn wait_until(&self, resource: &str, name: &str, good: impl Fn(&Value) -> bool) -> Result<Value> {
        self.wait_for(resource, name, LIMIT, good).await
    }

    /// Waits until a condition is True.
    pub async fn wait_true(&self, resource: &str, name: &str, type_: &str) -> Result<Value> {
        self.wait_until(resource, name, |object| is_condition(object, type_, "True")).await
    }

    /// Waits until the Ready condition has this reason.
    pub async fn wait_reason(&self, resource: &str, name: &str, expected: &str) -> Result<Value> {
        self.wait_until(resource, name, |object| reason(object, "Ready") == expected).await
    }

    /// Waits for an event with this reason that contains all of `names`, in its message or as its object.
    pub async fn wait_event(&self, reason: &str, names: &[&str]) -> Result<Value> {
        eventually(&format!("an event {reason} about {names:?}"), LIMIT, async || {
            let events = self.api.list("event", &format!("reason={reason}")).await?;
            let is_about = |event: &&Value| {
                let said = format!("{} {}", event["involvedObject"]["name"], text(event, "/message"));
                ensure_names(&said, names).is_ok()
            };
            events.iter().find(is_about).cloned().map(Some).with_context(|| format!("{events:#?}"))
        })
        .await
    }

    /// Waits until a backup has finished, and checks that it is Complete.
    pub async fn wait_complete(&self, name: &str) -> Result<Value> {
        let done = self.wait_until("etcdb", name, is_terminal).await?;
        ensure!(is_condition(&done, "Complete", "True"), "{done:#}\n{}", self.log_tails());
        Ok(done)
    }

    /// Creates a backup, and returns it when it is Complete.
    pub async fn back_up(&self, name: &str, location: &str) -> Result<Value> {
        self.apply(&backup(name, location)).await?;
        self.wait_complete(name).await
    }

    /// The Complete backups of a schedule, sorted by name.
    pub async fn complete_runs(&self, schedule: &str) -> Result<Vec<Value>> {
        let mut backups = self.list("etcdb").await?;
        backups.retain(|backup| backup["metadata"]["labels"]["etcd.lifeboat.dev/schedule"] == schedule);
        backups.retain(|backup| is_condition(backup, "Complete", "True"));
        Ok(backups)
    }

    /// Waits until a schedule has at least `count` Complete backups.
    pub async fn wait_runs(&self, schedule: &str, count: usize) -> Result<Vec<Value>> {
        eventually(&format!("{count} complete runs of {schedule}"), LIMIT, async || {
            anyhow::Ok(Some(self.complete_runs(schedule).await?).filter(|runs| runs.len() >= count))
        })
        .await
        .with_context(|| self.log_tails())
    }

    /// Requests a run of a schedule with a value that was not used before, and returns it when it is Complete.
    pub async fn run_now(&self, schedule: &str, value: &str) -> Result<Value> {
        self.annotate("etcdbs", schedule, "run-now", Some(value)).await?;
        eventually(&format!("run {value} of {schedule}"), LIMIT, async || {
            let is_requested = |run: &Value| run["metadata"]["annotations"]["etcd.lifeboat.dev/run-now"] == value;
            anyhow::Ok(self.complete_runs(schedule).await?.into_iter().find(is_requested))
        })
        .await
        .with_context(|| self.log_tails())
    }

    /// Creates a location whose archives are encrypted for `recipients`, and waits until it is Ready.
    pub async fn create_encrypted_location(&self, name: &str, recipients: &[&str]) -> Result<()> {
        let mut objects = self.s3_objects(name, name).all();
        objects["items"][2]["spec"]["encryption"] = json!({"recipients": recipients});
        self.apply(&objects).await?;
        self.wait_true("etcdbl", name, "Ready").await.map(drop)
    }

    /// Creates a location whose owner.json lists another host, as after a restore from another cluster's backup.
    /// Returns the directory that holds that file.
    pub async fn create_location_of_other_hosts(&self, name: &str) -> Result<PathBuf> {
        let uid = self.cluster_uid().await?;
        let prefix = self.bed.s3().bucket_dir(BUCKET).join(name).join(&uid);
        std::fs::create_dir_all(&prefix)?;
        let payload = json!({"uid": uid, "hosts": ["0123456789abcdef0123456789abcdef"]});
        std::fs::write(prefix.join("owner.json"), json!({"formatVersion": "1.0", "payload": payload}).to_string())?;
        self.apply(&self.s3_objects(name, name).all()).await?;
        Ok(prefix)
    }

    /// The UID of kube-system, which identifies the cluster in a location.
    pub async fn cluster_uid(&self) -> Result<String> {
        self.bed.kubectl(&["get", "namespace", "kube-system", "-o", "jsonpath={.metadata.uid}"]).await
    }

    /// Creates a ConfigMap in `default`, by which a test tells the states of a cluster apart.
    pub async fn create_marker(&self, name: &str) -> Result<()> {
        let metadata = json!({"name": name, "namespace": "default"});
        let marker = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"a": "b"}});
        self.apply(&marker).await.map(drop)
    }

    /// The sorted names of the markers that exist.
    pub async fn markers(&self) -> Result<Vec<String>> {
        let args = ["-n", "default", "get", "configmaps", "-o", "jsonpath={.items[*].metadata.name}"];
        let names = self.bed.kubectl(&args).await?;
        Ok(names.split_whitespace().filter(|name| *name != "kube-root-ca.crt").map(str::to_owned).collect())
    }
}
