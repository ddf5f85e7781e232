//! Restores of all masters with something going wrong at every step: each ends with the new data on all or the old on
//! all.
//!
//! The tests are in [`short`] and [`long`], one for each group of rows. Each adds its rows to `target/verification.json`,
//! from which `hack/verification.sh page` writes docs/verification.md.
//!
//! Executors of the build under test kill themselves at moments named here; whoever runs the
//! masters then types `lifeboat restore join`, which needs no code where an order is sealed. The store stands behind a
//! front that can be made ill.

mod archives;
mod away;
mod by_hand;
mod called_off;
mod full_disk;
mod killed;
mod long;
mod lost_answers;
pub(crate) mod manifests;
mod peculiar;
mod short;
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
use lifeboat_e2e::masters::{BuildKind, TestMasters, with_api};
use lifeboat_e2e::restores::{ENDS, HostRestores, LOCATION, OrderedRestore};
use lifeboat_e2e::wait::eventually;
use lifeboat_testbed::{EtcdLine, S3Front, TestbedNode, TestbedOptions};
use serde::Serialize;
use serde_json::Value;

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
        // An executor that is killed at every step starts some twenty times.
        let (_, outage) = self.tend(nodes, ordered, 2 * ENDS).await?;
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
        let describe = format!("lifeboat restore describe {}", ordered.id);
        self.restores.start(all[1], &SHORTEST).await?.refused(&[&describe])?;
        self.restores.lifeboat(all[0], &["restore", "cancel"]).await?.done()?;
        let (outcome, outage) = self.end(&all[..2], &ordered, &before).await?;
        ensure!(outcome == "AllOld", "{outcome}");
        self.row("another restore is started meanwhile", "Stage", ("Refused", "Refused"), outage);
        Ok(())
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
    let mut child = Command::new(&script).args(["add", journey]).stdin(Stdio::piped()).spawn()?;
    child.stdin.take().context("no standard input")?.write_all(lines.join("\n").as_bytes())?;
    ensure!(child.wait()?.success(), "{} failed", script.display());
    Ok(())
}

/// Three nodes, with API servers on the first of them.
fn testbed(group: &str, api_servers: usize) -> Result<TestbedOptions> {
    let node_dirs = vec![PathBuf::from(manifests::EVENTS)];
    Ok(TestbedOptions { api_servers, node_dirs, ..with_api(group, 3, EtcdLine::V3_6)? })
}

/// Runs a group of rows on a testbed of its own, and publishes them under the testbed's name. This process serves the front
/// before the store, so the test needs a runtime with several threads.
async fn run(options: TestbedOptions, group: impl AsyncFnOnce(&mut RestoreMatrix<'_>) -> Result<()>) -> Result<()> {
    let (journey, line) = (format!("process/{}", options.name), options.etcd_line);
    let masters = TestMasters::start_on(options, BuildKind::WithCrashPoints).await?;
    masters.create("before").await?;
    // Comes back with the snapshot, so that every restore has something to tidy.
    leave_dead_api_server(&masters.nodes()[0]).await?;
    let front = masters.bed.s3_front().await?;
    let restores = HostRestores::back_up_to(&masters, LOCATION, "restores", &front.endpoint).await?;
    let names = vec!["before".to_owned()];
    let mut matrix = RestoreMatrix { restores, front, line, rows: Vec::new(), never_met: Vec::new(), made: 0, names };
    group(&mut matrix).await?;
    let RestoreMatrix { rows, never_met, .. } = matrix;
    publish(&journey, &rows)?;
    let wrong: Vec<&MatrixRow> = rows.iter().filter(|row| !row.as_expected).collect();
    ensure!(wrong.is_empty(), "{wrong:#?}");
    ensure!(never_met.is_empty(), "nobody was killed at {never_met:#?}");
    ensure!(!rows.is_empty(), "no rows");
    Ok(())
}
