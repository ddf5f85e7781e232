//! Restores of all masters with something going wrong at every step: each ends with the new data on all or the old on
//! all.
//!
//! A part of it in every run of the tests; the whole by `make restore-matrix`, which also writes its part of
//! docs/verification.md. Executors of the build under test kill themselves at moments named here; whoever runs the
//! masters then types `lifeboat restore join`, which needs no code where an order is sealed. The store stands behind a
//! front that can be made ill.

mod archives;
mod away;
mod by_hand;
mod called_off;
mod full_disk;
mod killed;
mod lost_answers;
pub(crate) mod manifests;
mod peculiar;
mod staged;
pub(crate) mod states;
mod upgraded;
mod wal_apart;
mod writers;

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::etcd::leave_dead_api_server;
use lifeboat_e2e::masters::{BuildKind, TestMasters, line_or};
use lifeboat_e2e::restores::{ENDS, HostRestores, LOCATION, OrderedRestore};
use lifeboat_e2e::wait::eventually;
use lifeboat_testbed::{EtcdLine, RequestKind, S3Front, TestbedNode, TestbedOptions};
use serde::Serialize;
use serde_json::Value;

use self::archives::ArchiveTampering;
use self::away::BrokenLink;
use self::called_off::{CALLED_OFF, IN_DOUBT, START_ALONE};
use self::writers::ClientWriters;

/// Bounds on time where one is to pass, seconds: the shortest that there are.
const SHORTEST: [&str; 4] = ["--stage-seconds", "60", "--outage-seconds", "60"];
/// And where none is, whatever else uses the processors.
const PATIENT: [&str; 4] = ["--stage-seconds", "120", "--outage-seconds", "240"];
/// How often is looked whether an executor is to be started again.
const LOOK: Duration = Duration::from_millis(300);
/// Before the new data takes the place of the old.
const MEMBER_NEW: &str = "Before(Exchange { tree: Member, to: New })";

/// How a restore ended, and for how many seconds the API was away.
type RestoreOutcome = (&'static str, u64);

/// One thing that went wrong, and the end.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct MatrixRow {
    fault: String,
    step: String,
    outcome: &'static str,
    as_expected: bool,
    outage_seconds: u64,
}

struct RestoreMatrix<'m> {
    restores: HostRestores<'m>,
    /// What masters take for the store; healthy unless a fault makes it ill.
    front: S3Front,
    line: EtcdLine,
    rows: Vec<MatrixRow>,
    /// Moments at which somebody had to be killed, and nobody came by.
    never_met: Vec<String>,
    made: usize,
    /// Those in the backup.
    names: Vec<String>,
}

struct StateBefore {
    cluster: u64,
    names: Vec<String>,
    revision: i64,
    /// What all data up to that revision comes to.
    hash: (u64, u64),
}

impl<'m> RestoreMatrix<'m> {
    fn masters(&self) -> &'m TestMasters {
        self.restores.masters
    }

    fn all(&self) -> Vec<&'m TestbedNode> {
        self.restores.masters.nodes().iter().collect()
    }

    /// Something to lose.
    async fn before(&mut self) -> Result<StateBefore> {
        self.made += 1;
        let masters = self.masters();
        masters.create(&format!("later-{}", self.made)).await?;
        let cluster = masters.see_equal().await?;
        let names = masters.created().await?;
        let first = &masters.nodes()[0];
        let revision = masters.told(first).await?.revision;
        Ok(StateBefore { cluster, names, revision, hash: masters.hash(first, revision).await? })
    }

    /// Looks which data all masters have, whatever they say of it themselves. Old data is that to the last revision of
    /// before.
    async fn outcome(&self, before: &StateBefore) -> Result<&'static str> {
        let masters = self.masters();
        let cluster = masters.see_equal().await?;
        masters.bed.api_ready(Duration::from_secs(90)).await?;
        let names = masters.created().await?;
        match (cluster == before.cluster, names == before.names, names == self.names) {
            (true, true, _) => {}
            (false, false, true) => return Ok("AllNew"),
            _ => anyhow::bail!("neither old nor new: cluster {cluster:x}, {names:?}"),
        }
        for node in masters.nodes() {
            let hash = masters.hash(node, before.revision).await?;
            ensure!(hash == before.hash, "{} has {hash:?} at {}, it had {:?}", node.name, before.revision, before.hash);
        }
        Ok("AllOld")
    }

    fn row(&mut self, fault: &str, step: &str, outcome: (&'static str, &'static str), outage_seconds: u64) {
        let (outcome, expected) = outcome;
        let as_expected = outcome == expected;
        println!(
            "{fault} | {step} | {outcome} | {outage_seconds} s{}",
            if as_expected { "" } else { " | NOT AS EXPECTED" }
        );
        self.rows.push(MatrixRow {
            fault: fault.to_owned(),
            step: step.to_owned(),
            outcome,
            as_expected,
            outage_seconds,
        });
    }

    /// Starts executors again until the restore has ended on all, as a unit would.
    async fn tend(&self, nodes: &[&TestbedNode], ordered: &OrderedRestore, limit: Duration) -> Result<(String, u64)> {
        let is_over = |_: &TestbedNode, standing: &Value| !is_open(standing) && standing["isRunning"] == false;
        self.tend_until(nodes, ordered, limit, is_over).await?;
        self.restores.wait_ended(nodes, &ordered.id, Duration::from_secs(5)).await
    }

    /// The end of it on these masters, and what all have then.
    async fn end(
        &self,
        nodes: &[&TestbedNode],
        ordered: &OrderedRestore,
        before: &StateBefore,
    ) -> Result<RestoreOutcome> {
        let (_, outage) = self.tend(nodes, ordered, ENDS).await?;
        Ok((self.outcome(before).await?, outage))
    }

    /// A restore in which the last master's executor has killed itself at this moment.
    async fn order_killed(&self, moment: &str, bounds: &[&str]) -> Result<OrderedRestore> {
        let third = &self.masters().nodes()[2];
        self.restores.crash_at(third, &[moment.to_owned()])?;
        let ordered = self.restores.order_on_all(bounds).await?;
        self.wait_killed(third, &ordered).await?;
        Ok(ordered)
    }

    /// Starts executors again until every master stands as `is_good` wants it.
    async fn tend_until(
        &self,
        nodes: &[&TestbedNode],
        ordered: &OrderedRestore,
        limit: Duration,
        is_good: impl Fn(&TestbedNode, &Value) -> bool,
    ) -> Result<()> {
        let begun = Instant::now();
        loop {
            let mut are_good = true;
            for node in nodes {
                let standing = self.restores.standing(node, &ordered.id).await?;
                if is_open(&standing) && standing["isRunning"] == false {
                    // Refused where it has just ended: the next look tells, and the limit whatever else it may be.
                    self.restores.join(node, &ordered.code).await?;
                }
                are_good &= is_good(node, &standing);
            }
            if are_good {
                return Ok(());
            }
            ensure!(begun.elapsed() < limit, "no end: {}", self.restores.log(nodes[0], &ordered.id));
            tokio::time::sleep(LOOK).await;
        }
    }

    /// Waits until an executor has killed itself where it was told to.
    async fn wait_killed(&self, node: &TestbedNode, ordered: &OrderedRestore) -> Result<()> {
        eventually(&format!("an executor that died on {}", node.name), ENDS, async || {
            let left = self.restores.crashes_left(node);
            ensure!(left.is_empty(), "{left:?}");
            let standing = self.restores.standing(node, &ordered.id).await?;
            ensure!(standing["isRunning"] == false, "{standing:#}");
            Ok(Some(()))
        })
        .await
        .with_context(|| self.restores.log(node, &ordered.id))
    }

    async fn one_missing(&mut self) -> Result<()> {
        let before = self.before().await?;
        let all = self.all();
        let ordered = self.restores.order(all[0], &SHORTEST).await?;
        self.restores.join(all[1], &ordered.code).await?.done()?;
        let (outcome, outage) = self.end(&all[..2], &ordered, &before).await?;
        self.row("a master never joins", "Stage", (outcome, "AllOld"), outage);
        ensure!(outage == 0, "something was stopped for a restore that could not be");
        Ok(())
    }

    async fn two_at_once(&mut self) -> Result<()> {
        let before = self.before().await?;
        let all = self.all();
        let ordered = self.restores.order(all[0], &SHORTEST).await?;
        self.restores.join(all[1], &ordered.code).await?.done()?;
        let second = self.restores.order(all[1], &SHORTEST).await;
        let words = second.err().map(|error| format!("{error:#}")).unwrap_or_default();
        ensure!(words.contains("is under way on this master"), "{words}");
        self.restores.lifeboat(all[0], &["restore", "cancel"]).await?.done()?;
        let (outcome, outage) = self.end(&all[..2], &ordered, &before).await?;
        ensure!(outcome == "AllOld", "{outcome}");
        self.row("another restore is started meanwhile", "Stage", ("Refused", "Refused"), outage);
        Ok(())
    }

    async fn short_rows(&mut self) -> Result<()> {
        // Besides, nobody ever hears that a decision was written: that takes no time of its own.
        self.lose_answers(RequestKind::WriteDecision);
        let ended = self.killed_everywhere().await.context("killed")?;
        self.see_answers_lost("the decision, while executors are killed", ended)?;
        self.tampered(ArchiveTampering::Flipped).await.context("altered")?;
        let writers = ClientWriters::start(&self.masters().bed).await?;
        self.killed_on_the_way_back(writers).await.context("called off, and killed on the way back")
    }

    /// What takes long: by `make restore-matrix` alone.
    async fn long_rows(&mut self) -> Result<()> {
        for moment in CALLED_OFF {
            self.called_off(moment).await.with_context(|| format!("called off: {moment}"))?;
        }
        self.two_at_once().await.context("two at once")?;
        self.one_missing().await.context("one missing")?;
        self.tool_killed().await.context("the tool killed")?;
        // These want a backup besides: each restore that comes as far as that backs up what it replaces.
        for how in [ArchiveTampering::Truncated, ArchiveTampering::Swapped, ArchiveTampering::SignedByAnother] {
            self.tampered(how).await.with_context(|| format!("{how:?}"))?;
        }
        self.other_data().await.context("other data on one master")?;
        self.killed_after_what_is_drawn().await.context("killed after what is drawn")?;
        for moment in ["Before(SaveManifests)", MEMBER_NEW, START_ALONE] {
            let ran = self.broken(BrokenLink::Store, moment, ("AllOld", 0..3)).await;
            ran.with_context(|| format!("no store: {moment}"))?;
        }
        // The others may not have heard of the decision yet.
        self.broken(BrokenLink::Store, "Before(StartAll)", ("AllNew", 2..3)).await.context("no store at the end")?;
        self.decided_by_hand().await.context("decided by hand")?;
        for moment in ["Before(Hold)", MEMBER_NEW, START_ALONE] {
            let ran = self.broken(BrokenLink::Master, moment, ("AllOld", 0..2)).await;
            ran.with_context(|| format!("cut off: {moment}"))?;
        }
        self.broken(BrokenLink::Way, MEMBER_NEW, ("AllOld", 0..3)).await.context("no way to the store")?;
        self.broken(BrokenLink::Way, IN_DOUBT, ("AllOld", 0..2)).await.context("no way to the store, in doubt")?;
        self.nobody_hears().await.context("answers lost")?;
        self.wal_apart().await.context("WAL apart")?;
        self.older_snapshot().await.context("an older snapshot")?;
        // The last one: that master's data stays on the small disk.
        self.no_room().await.context("no room")
    }
}

/// Whether an executor is needed yet, if only to tell the others.
fn is_open(standing: &Value) -> bool {
    standing["outcome"].is_null() || standing["owes"] == true
}

/// Puts the rows into the matrix that the cluster tier writes to as well, in the place of those that this journey wrote
/// last.
fn publish(journey: &str, rows: &[MatrixRow]) -> Result<()> {
    let lines: Vec<String> = rows.iter().map(serde_json::to_string).collect::<Result<_, _>>()?;
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../hack/verification.sh");
    let run = |arguments: &[&str], input: &str| -> Result<()> {
        let mut child = Command::new(&script).args(arguments).stdin(Stdio::piped()).spawn()?;
        child.stdin.take().context("no standard input")?.write_all(input.as_bytes())?;
        ensure!(child.wait()?.success(), "{} {arguments:?} failed", script.display());
        Ok(())
    };
    run(&["add", journey], &lines.join("\n"))?;
    run(&["page"], "")
}

// The front before the store is served by this process.
#[tokio::test(flavor = "multi_thread")]
async fn every_restore_ends_with_the_new_data_on_all_or_the_old_on_all() -> Result<()> {
    let wanted = std::env::var("LIFEBOAT_MATRIX").unwrap_or_default();
    // `long` is for work on the long rows.
    let is_short = !matches!(wanted.as_str(), "long" | "peculiar");
    let line = line_or(EtcdLine::V3_6)?;
    let node_dirs = vec![PathBuf::from(manifests::EVENTS)];
    let options = TestbedOptions { etcd_line: line, api_servers: 3, node_dirs, ..TestbedOptions::named("matrix") };
    let masters = TestMasters::start_on(options, BuildKind::WithCrashPoints).await?;
    masters.create("before").await?;
    // Comes back with the snapshot, so that every restore has something to tidy.
    leave_dead_api_server(&masters.nodes()[0]).await?;
    let front = masters.bed.s3_front().await?;
    let restores = HostRestores::back_up_to(&masters, LOCATION, "restores", &front.endpoint).await?;
    let names = vec!["before".to_owned()];
    let mut matrix = RestoreMatrix { restores, front, line, rows: Vec::new(), never_met: Vec::new(), made: 0, names };
    if is_short {
        matrix.short_rows().await?;
    }
    match wanted.as_str() {
        "whole" | "long" => matrix.long_rows().await?,
        "peculiar" => {
            matrix.peculiar().await?;
            matrix.crowded().await?;
        }
        _ => {}
    }
    let RestoreMatrix { rows, never_met, .. } = matrix;
    match wanted.as_str() {
        "whole" => publish("host", &rows)?,
        "peculiar" => publish("peculiar", &rows)?,
        _ => {}
    }
    let wrong: Vec<&MatrixRow> = rows.iter().filter(|row| !row.as_expected).collect();
    ensure!(wrong.is_empty(), "{wrong:#?}");
    ensure!(never_met.is_empty(), "nobody was killed at {never_met:#?}");
    ensure!(rows.len() >= if wanted == "peculiar" { 6 } else { 20 }, "only {} rows", rows.len());
    Ok(())
}
