//! Three masters with a database, each with an API server, and what is done to them: put back to a backup, stopped and
//! started, given data by hand.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use etcd_client::{CompactionOptions, DeleteOptions};
use futures::future::try_join_all;
use lifeboat_crds::journal::{Journal, JournalRecord};
use lifeboat_crds::mark::Outcome;
use lifeboat_e2e::masters::{BuildKind, LIFEBOAT, TestMasters, VOLUME};
use lifeboat_e2e::restores::{ENDS, HostRestores, OrderedRestore};
use lifeboat_master::data_volume::journal::read_journal;
use lifeboat_master::data_volume::outage::outage_of;
use lifeboat_testbed::{TestbedNode, TestbedOptions};
use serde_json::Value;

use super::figures::RestoreRun;
use super::outage::ApiClients;
use crate::database::{PlainSnapshot, QUOTA_BYTES, connect};
use crate::kubernetes::{NAMESPACED, TEAMS};
use crate::machine::{peak_of, versions};

/// Static pods of each master.
const PODS: [&str; 3] = ["kube-apiserver", "kube-controller-manager", "etcd"];
/// Where data is made by hand: on the file system that restores stage on.
const BY_HAND: &str = "/var/lib/etcd/by-hand";
/// Teams whose objects are deleted at once: a larger transaction would take etcd longer than it gives itself.
const AT_ONCE: u32 = 50;
/// Longest for all API servers to be ready.
const READY: Duration = Duration::from_secs(300);
/// Longest for a restore of a large database on a slow disk.
const RESTORED: Duration = Duration::from_secs(1200);
/// How often is looked how far a restore is.
const LOOK: Duration = Duration::from_millis(250);

/// Three masters.
pub struct BenchMasters {
    masters: TestMasters,
    /// The large database as somebody with the stock tools has it at hand.
    snapshot: PlainSnapshot,
}

/// What the journal of one master tells of a restore that is over.
struct JournalTimes {
    staging: Duration,
    outage: Duration,
    /// Records from the stop of services on.
    steps: Vec<(String, f64)>,
}

impl BenchMasters {
    /// Brings them up on a kept database.
    pub async fn start(kept: &Path) -> Result<Self> {
        let snapshot = PlainSnapshot::of(kept).await?;
        let flag = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        let options = TestbedOptions {
            api_servers: 3,
            // As on a master.
            fsync: true,
            etcd_args: vec![flag("quota-backend-bytes", &QUOTA_BYTES.to_string())],
            api_server_args: vec![flag("etcd-compaction-interval", "0")],
            database: Some(snapshot.path().to_owned()),
            start_timeout: READY,
            ..TestbedOptions::named("restores")
        };
        Ok(Self { masters: TestMasters::start_on(options, BuildKind::Release).await?, snapshot })
    }

    /// Ends everything.
    pub async fn shutdown(self) -> Result<()> {
        self.masters.bed.shutdown().await
    }

    /// Versions of the programs.
    pub async fn versions(&self) -> Result<Vec<String>> {
        versions(&self.masters.bed, &self.first()?.path(LIFEBOAT)).await
    }

    fn first(&self) -> Result<&TestbedNode> {
        self.masters.nodes().first().context("no masters")
    }

    /// Size of the database in its file.
    pub async fn size_mib(&self) -> Result<f64> {
        Ok(connect(self.first()?).await?.status().await?.db_size() as f64 / 1048576.0)
    }

    pub async fn back_up(&self) -> Result<HostRestores<'_>> {
        HostRestores::back_up(&self.masters).await
    }

    /// Deletes objects of so many teams that about this much of the database is left, and gives their room back on
    /// every master.
    pub async fn shrink(&self, mib: u64) -> Result<()> {
        let mut client = connect(self.first()?).await?;
        let status = client.status().await?;
        let in_use = status.raft_used_db_size() as f64 / 1048576.0;
        let kept = (f64::from(TEAMS) * mib as f64 / in_use.max(1.0)).ceil() as u32;
        let mut revision = status.header().map_or(0, |header| header.revision());
        for resource in NAMESPACED {
            let key = |team: u32| format!("/registry/bench/{resource}/team-{team:03}");
            for from in (kept..TEAMS).step_by(AT_ONCE as usize) {
                let until = DeleteOptions::new().with_range(key(TEAMS.min(from + AT_ONCE)));
                let deleted = client.delete(key(from), Some(until)).await?;
                revision = deleted.header().map_or(revision, |header| header.revision());
            }
        }
        client.compact(revision, Some(CompactionOptions::new().with_physical())).await?;
        for node in self.masters.nodes() {
            connect(node).await?.defragment().await?;
        }
        Ok(())
    }

    /// Puts all masters back to a backup, as `lifeboat restore` does it, and throws away what they had.
    pub async fn restore(&self, backup: &HostRestores<'_>) -> Result<RestoreRun> {
        let [first, others @ ..] = self.masters.nodes() else { bail!("no masters") };
        let clients = ApiClients::start(&self.masters.bed).await?;
        // What an EtcdRestore finds out by itself: kubeadm's API servers use the etcd of their own master.
        let OrderedRestore { id, code, .. } = backup.order(first, &["--loopback-api-servers"]).await?;
        for node in others {
            backup.join(node, &code).await?.done()?;
        }
        let (ends, executor_peak_rss_mib) = self.look_on(&id).await.with_context(|| backup.log(first, &id))?;
        self.masters.bed.api_ready(READY).await?;
        let outage_seen = clients.silence().await?;
        let is_gone = |standing: &Value| standing["owes"] == false && standing["isRunning"] == false;
        for node in self.masters.nodes() {
            backup.wait_until(node, &id, "an executor that is gone", ENDS, is_gone).await?;
            self.masters.run_program(node, LIFEBOAT, &["restore", "cleanup", "--restore", &id]).await?.done()?;
        }
        let staging = ends.iter().map(|end| end.staging).max().unwrap_or_default().as_secs_f64();
        let last = ends.into_iter().max_by_key(|end| end.outage).context("no masters")?;
        Ok(RestoreRun {
            outage_seen,
            outage_told: last.outage.as_secs_f64(),
            steps: last.steps,
            staging,
            executor_peak_rss_mib,
        })
    }

    /// Looks on until a restore is over on all masters: what their journals tell, and the most memory that an executor
    /// held.
    async fn look_on(&self, id: &str) -> Result<(Vec<JournalTimes>, f64)> {
        let (begun, mut peak) = (Instant::now(), 0.0_f64);
        loop {
            peak = peak_of(&["restore", "run", "--restore", id]).map_or(peak, |held| held.max(peak));
            let journals = self.masters.nodes().iter().map(|node| {
                let directory = node.path(VOLUME).join("lifeboat").join(id);
                read_end(&directory.join("journal")).with_context(|| node.name.clone())
            });
            if let Some(ends) = journals.collect::<Result<Option<Vec<_>>>>()? {
                return Ok((ends, peak));
            }
            ensure!(begun.elapsed() < RESTORED, "the restore does not end");
            tokio::time::sleep(LOOK).await;
        }
    }

    /// Seconds without API when the pods are stopped and started and nothing is restored: manifests out on all masters
    /// at once, and back when the last process is gone.
    pub async fn restart(&self) -> Result<f64> {
        let clients = ApiClients::start(&self.masters.bed).await?;
        let pods: Vec<(&TestbedNode, &str)> =
            self.masters.nodes().iter().flat_map(|node| PODS.map(|pod| (node, pod))).collect();
        try_join_all(pods.iter().map(|(node, pod)| node.stop_pod(pod))).await?;
        try_join_all(pods.iter().map(|(node, pod)| node.start_pod(pod))).await?;
        self.masters.bed.api_ready(READY).await?;
        clients.silence().await
    }

    /// Seconds until every master has data made of the large database, all at once: `cp` of the snapshot, then etcd's
    /// own tool.
    pub async fn stage_by_hand(&self) -> Result<f64> {
        let nodes = self.masters.nodes();
        let members: Vec<String> = nodes.iter().map(|node| format!("{}={}", node.name, peer_url(node))).collect();
        let members = members.join(",");
        for node in nodes {
            fs::create_dir_all(node.path(BY_HAND))?;
        }
        let begun = Instant::now();
        let staged = try_join_all(nodes.iter().map(|node| self.stage_on(node, &members))).await;
        let seconds = begun.elapsed().as_secs_f64();
        for node in nodes {
            fs::remove_dir_all(node.path(BY_HAND))?;
        }
        staged?;
        Ok(seconds)
    }

    async fn stage_on(&self, node: &TestbedNode, members: &str) -> Result<()> {
        let (snapshot, copy) = (self.snapshot.path().to_string_lossy(), format!("{BY_HAND}/snapshot.db"));
        self.masters.run_program(node, "cp", &[&snapshot, &copy]).await?.done()?;
        let (data, url) = (format!("{BY_HAND}/new"), peer_url(node));
        let place = ["snapshot", "restore", &copy, "--data-dir", &data, "--name", &node.name];
        let member = ["--initial-cluster", members, "--initial-advertise-peer-urls", &url];
        // As etcd's documentation asks for where Kubernetes uses it.
        let bump = ["--bump-revision", "1000000000", "--mark-compacted"];
        self.masters.run_program(node, "etcdutl", &[&place[..], &member, &bump].concat()).await?.done()?;
        Ok(())
    }
}

fn peer_url(node: &TestbedNode) -> String {
    format!("https://{}:2380", node.ip)
}

/// What a journal tells once its restore is over; nothing before.
fn read_end(journal: &Path) -> Result<Option<JournalTimes>> {
    let Some(read) = read_journal::<JournalRecord>(journal)? else { return Ok(None) };
    let Journal::Entries { entries, good: _ } = read? else { bail!("another version wrote its journal") };
    let ended = entries.iter().find_map(|entry| match &entry.record {
        JournalRecord::Ended { restore_id: _, outcome } => Some(*outcome),
        _ => None,
    });
    let Some(outcome) = ended else { return Ok(None) };
    ensure!(outcome == Outcome::Committed, "the old data was put back");
    let staged = entries.iter().find(|entry| entry.record == JournalRecord::Staged).context("nothing was staged")?;
    let outage = outage_of(&entries).context("nothing was stopped")?;
    let stopped = entries.iter().skip_while(|entry| entry.record != JournalRecord::IntendQuiesced);
    let begun = stopped.clone().next().map_or(0, |entry| entry.elapsed_millis);
    let steps = stopped.map(|entry| (kind(&entry.record), (entry.elapsed_millis - begun) as f64 / 1000.0)).collect();
    Ok(Some(JournalTimes { staging: Duration::from_millis(staged.elapsed_millis), outage, steps }))
}

/// The record's name, as it stands in the journal.
fn kind(record: &JournalRecord) -> String {
    serde_json::to_value(record).ok().and_then(|value| value["kind"].as_str().map(str::to_owned)).unwrap_or_default()
}
