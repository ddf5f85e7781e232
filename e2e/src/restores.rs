//! `lifeboat restore` on three masters, as people type it, and what they look at while it goes on.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use lifeboat_testbed::TestbedNode;
use serde_json::{Value, json};

use crate::masters::{LIFEBOAT, MasterCommandOutput, TestMasters};
use crate::stock_tools::run;
use crate::wait::eventually;

pub const DIRECTORY: &str = "/var/lib/lifeboat";
pub const LOCATION: &str = "/var/lib/lifeboat/offsite.yaml";
/// Names of points at which executors of a build for tests kill themselves.
const CRASH_FILE: &str = "/run/lifeboat/crash-restore";
/// Within which a restore of a small cluster ends, whatever becomes of it.
pub const ENDS: Duration = Duration::from_secs(240);

/// A backup in a location that every master knows.
pub struct HostRestores<'m> {
    pub masters: &'m TestMasters,
    pub backup: String,
    pub sha256: String,
    location: &'static str,
    /// The file with the key that opens it, where it needs one.
    key: Option<&'static str>,
}

pub struct OrderedRestore {
    pub plan: Value,
    pub id: String,
    pub code: String,
}

impl<'m> HostRestores<'m> {
    /// Describes the location to every master, and backs the first up.
    pub async fn back_up(masters: &'m TestMasters) -> Result<Self> {
        Self::back_up_to(masters, LOCATION, "restores", &masters.bed.s3().endpoint).await
    }

    /// The same with another file, for another place in the store, by whatever way leads there.
    pub async fn back_up_to(
        masters: &'m TestMasters,
        location: &'static str,
        prefix: &str,
        endpoint: &str,
    ) -> Result<Self> {
        let spec = json!({"s3": place(masters, prefix, endpoint)});
        Self::back_up_as(masters, location, prefix, &spec).await
    }

    /// The same, encrypted. The first master has the key in a file; whoever restores needs a copy of it.
    pub async fn back_up_sealed(masters: &'m TestMasters, location: &'static str, key: &'static str) -> Result<Self> {
        let file = masters.nodes()[0].path(key).to_string_lossy().into_owned();
        run("age-keygen", &["-o", &file]).await?;
        let recipient = run("age-keygen", &["-y", &file]).await?;
        let s3 = place(masters, "sealed", &masters.bed.s3().endpoint);
        let spec = json!({"s3": s3, "encryption": {"recipients": [recipient.trim()]}});
        Ok(Self { key: Some(key), ..Self::back_up_as(masters, location, "sealed", &spec).await? })
    }

    async fn back_up_as(masters: &'m TestMasters, location: &'static str, name: &str, spec: &Value) -> Result<Self> {
        describe(masters, location, name, spec)?;
        let first = &masters.nodes()[0];
        let args = ["etcd", "backup", "--location", location, "-o", "json"];
        let report = masters.run(first, &args).await?.done()?.json()?;
        let text = |name: &str| report[name].as_str().map(str::to_owned).with_context(|| format!("{report:#}"));
        Ok(Self { masters, backup: text("backupId")?, sha256: text("sha256")?, location, key: None })
    }

    /// Runs `lifeboat` on a master; an executor that it starts kills itself where [`Self::crash_at`] says.
    pub async fn lifeboat(&self, node: &TestbedNode, args: &[&str]) -> Result<MasterCommandOutput> {
        let crash = format!("LIFEBOAT_CRASH_FILE={CRASH_FILE}");
        self.masters.run_program(node, "env", &[&[crash.as_str(), LIFEBOAT], args].concat()).await
    }

    pub async fn start(&self, node: &TestbedNode, more: &[&str]) -> Result<MasterCommandOutput> {
        let args = ["restore", "start", &self.backup, "--location", self.location, "--trust", &self.sha256];
        self.lifeboat(node, &[&args[..], &self.unlocked()[..], more].concat()).await
    }

    /// What is said besides where the backup is encrypted.
    fn unlocked(&self) -> Vec<&str> {
        self.key.iter().flat_map(|file| ["--identity", *file]).collect()
    }

    /// Orders it, approved as its plan is shown.
    pub async fn order(&self, node: &TestbedNode, more: &[&str]) -> Result<OrderedRestore> {
        let plan = self.start(node, &[more, &["-o", "json"]].concat()).await?.done()?.json()?;
        let code = plan["approvalCode"].as_str().context("no code")?;
        let said = self.start(node, &[more, &["--approve", code, "--detach"]].concat()).await?.done()?;
        let code = said.out.split("--code ").nth(1).and_then(|rest| rest.split_whitespace().next());
        let code = code.with_context(|| said.out.clone())?.to_owned();
        let id = self.newest(node).await?;
        ensure!(said.out.contains(&id), "{id} is not shown: {}", said.out);
        Ok(OrderedRestore { plan, id, code })
    }

    /// The ID of the restore that was requested last, of those that a node knows.
    async fn newest(&self, node: &TestbedNode) -> Result<String> {
        let all = self.lifeboat(node, &["restore", "status", "-o", "json"]).await?.done()?.json()?;
        let time = |status: &&Value| status["time"].as_str().and_then(|time| time.parse::<jiff::Timestamp>().ok());
        // Of two with the same time, the one that is listed first.
        let newest = all.as_array().into_iter().flatten().rev().max_by_key(time);
        newest.and_then(|status| status["restoreId"].as_str()).map(str::to_owned).with_context(|| format!("{all:#}"))
    }

    /// Orders it on the first master, and has all others join.
    pub async fn order_on_all(&self, more: &[&str]) -> Result<OrderedRestore> {
        let [first, others @ ..] = self.masters.nodes() else { unreachable!("three masters") };
        let ordered = self.order(first, more).await?;
        for node in others {
            self.join(node, &ordered.code).await?.done()?;
        }
        Ok(ordered)
    }

    /// Waits until all masters have ended it like this; the longest time without API, seconds.
    pub async fn see_ended(&self, id: &str, expected: &str) -> Result<u64> {
        let all: Vec<&TestbedNode> = self.masters.nodes().iter().collect();
        let (outcome, outage) = self.wait_ended(&all, id, ENDS).await?;
        ensure!(outcome == expected, "{outcome}: {}", self.log(all[0], id));
        Ok(outage)
    }

    /// `restore join`, which also starts an executor again.
    pub async fn join(&self, node: &TestbedNode, code: &str) -> Result<MasterCommandOutput> {
        let args = ["restore", "join", "--location", self.location, "--detach", "--code", code];
        self.lifeboat(node, &[&args[..], &self.unlocked()[..]].concat()).await
    }

    pub async fn standing(&self, node: &TestbedNode, id: &str) -> Result<Value> {
        let said = self.lifeboat(node, &["restore", "status", "-o", "json"]).await?.done()?.json()?;
        let all = said.as_array().context("no list")?;
        all.iter().find(|one| one["restoreId"] == id).cloned().with_context(|| format!("{said:#}"))
    }

    /// Waits until a restore stands on a master as `good` wants it.
    pub async fn wait_until(
        &self,
        node: &TestbedNode,
        id: &str,
        what: &str,
        limit: Duration,
        good: impl Fn(&Value) -> bool,
    ) -> Result<Value> {
        let what = format!("{what} on {}", node.name);
        let waited = eventually(&what, limit, async || {
            let standing = self.standing(node, id).await?;
            if good(&standing) { Ok(Some(standing)) } else { bail!("{standing:#}") }
        });
        waited.await.with_context(|| self.log(node, id))
    }

    /// Waits until a master has verified what it restored, and must not act without the decision.
    pub async fn wait_in_doubt(&self, node: &TestbedNode, id: &str) -> Result<()> {
        let is_in_doubt =
            |standing: &Value| standing["phase"].as_str().is_some_and(|phase| phase.starts_with("verified"));
        self.wait_until(node, id, "a master in doubt", ENDS, is_in_doubt).await.map(drop)
    }

    /// Waits until a restore has ended on these masters, alike; gives the outcome and the longest time without API,
    /// seconds.
    pub async fn wait_ended(&self, nodes: &[&TestbedNode], id: &str, limit: Duration) -> Result<(String, u64)> {
        let mut ends: Vec<(String, u64)> = Vec::new();
        for node in nodes {
            let standing =
                self.wait_until(node, id, "an end", limit, |standing| standing["outcome"].is_string()).await?;
            let outcome = standing["outcome"].as_str().unwrap_or_default().to_owned();
            ends.push((outcome, standing["outageSeconds"].as_u64().unwrap_or_default()));
        }
        let outage = ends.iter().map(|(_, outage)| *outage).max().unwrap_or_default();
        match ends.as_slice() {
            [(first, _), rest @ ..] if rest.iter().all(|(outcome, _)| outcome == first) => Ok((first.clone(), outage)),
            _ => bail!("masters ended differently: {ends:?}"),
        }
    }

    /// Has executors of a master kill themselves at these moments, one after the other: `Before(Hold)`, `After(Stage)`.
    pub fn crash_at(&self, node: &TestbedNode, moments: &[String]) -> Result<()> {
        let path = node.path(CRASH_FILE);
        if let Some(parent) = path.parent() {
            std::fs::create_dir_all(parent)?;
        }
        Ok(std::fs::write(path, moments.join("\n") + "\n")?)
    }

    pub fn crashes_left(&self, node: &TestbedNode) -> Vec<String> {
        let text = std::fs::read_to_string(node.path(CRASH_FILE)).unwrap_or_default();
        text.lines().filter(|line| !line.is_empty()).map(str::to_owned).collect()
    }

    pub fn calm(&self, node: &TestbedNode) {
        let _ = std::fs::remove_file(node.path(CRASH_FILE));
    }

    /// The end of what the executor of a master wrote.
    pub fn log(&self, node: &TestbedNode, id: &str) -> String {
        // Kublr's data is mounted there.
        let path = node.live_path("/var/lib/etcd/lifeboat").join(id).join("executor.log");
        tail_of(&path)
    }
}

/// Describes a location to every master, with the keys of the store.
pub fn describe(masters: &TestMasters, location: &str, name: &str, spec: &Value) -> Result<()> {
    let s3 = masters.bed.s3();
    let text = json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdBackupLocation",
        "metadata": {"name": name}, "spec": spec});
    for node in masters.nodes() {
        std::fs::write(node.path(location), text.to_string())?;
        let keys = format!("AWS_ACCESS_KEY_ID={}\nAWS_SECRET_ACCESS_KEY={}\n", s3.access_key, s3.secret_key);
        std::fs::write(node.path(DIRECTORY).join("store.keys"), keys)?;
        std::fs::write(node.path(DIRECTORY).join("store.crt"), &s3.ca_pem)?;
    }
    Ok(())
}

/// A place in the testbed's store, as a location describes it.
pub fn place(masters: &TestMasters, prefix: &str, endpoint: &str) -> Value {
    json!({"bucket": "backups", "prefix": prefix, "region": masters.bed.s3().region, "endpoint": endpoint,
        "forcePathStyle": true, "credentialsFile": "store.keys", "caBundleFile": "store.crt"})
}

fn tail_of(path: &Path) -> String {
    let text = std::fs::read_to_string(path).unwrap_or_default();
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(60)..].join("\n")
}
