//! A store that is slower than etcd, or silent: etcd is read at its own pace and let go, the spool takes what the store
//! does not, and goes when the run ends. Rows of docs/faults.md.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::bucket::look_into;
use lifeboat_e2e::cluster::{ClusterSetup, TestCluster, is_condition, is_terminal};
use lifeboat_e2e::fill::fill_with_noise;
use lifeboat_e2e::runs::{SPOOL, backup_on, see_complete, see_failed, see_no_spool, spooled, spooled_for};
use lifeboat_e2e::steps::{assert_message, ensure_names};
use lifeboat_testbed::StoreFault;
use serde_json::{Value, json};

const MINUTE: Duration = Duration::from_secs(60);
const MIB: u64 = 1 << 20;
/// MiB of noise: an archive that is several times what an agent holds in memory, from a database that even a busy
/// machine reads much sooner than a slow store takes it.
const DATABASE: u64 = 96;

const NODE: &str = "master-0";

/// A cluster of the test's own, because a slow backup occupies its agent.
async fn start(name: &str, spool_size: &str) -> Result<TestCluster> {
    let cluster = TestCluster::start(ClusterSetup::one_node(name)).await?;
    // The reserve of a fifth is of the whole file system: on a fuller disk nothing would be spooled at all.
    cluster.node(NODE)?.mount_tmpfs(SPOOL, spool_size).await?;
    fill_with_noise(&cluster, DATABASE).await?;
    Ok(cluster)
}

/// Waits until the agent says that etcd was read and the store takes the rest, or that the run is over: how long that
/// took. Told by heartbeats, so up to ten seconds late.
async fn see_read(cluster: &TestCluster, name: &str) -> Result<Duration> {
    let begun = Instant::now();
    let is_read = |b: &Value| is_terminal(b) || b.pointer("/status/execution/stage") == Some(&json!("Uploading"));
    cluster.wait_for("etcdb", name, 3 * MINUTE, is_read).await?;
    Ok(begun.elapsed())
}

/// 1 MiB a second: etcd is let go long before the upload ends; what waits lies in the spool, and nothing afterwards.
#[tokio::test(flavor = "multi_thread")]
async fn etcd_is_released_long_before_a_slow_upload_ends() -> Result<()> {
    let cluster = start("slow", "512m").await?;
    let front = cluster.create_sick_location("slow").await?;
    front.set(StoreFault::Limit { bytes_per_second: MIB });
    let object = backup_on("slow", "slow", None, &json!({}));
    let begun = Instant::now();
    let watching = async {
        see_read(&cluster, "slow").await?;
        let uploaded = front.seen().bytes_up;
        let waiting = spooled_for(&cluster, "slow").await?;
        anyhow::Ok((uploaded, waiting))
    };
    let (done, watched) = tokio::join!(see_complete(&cluster, &object, "slow"), watching);
    let ((uploaded, waiting), done, took) = (watched?, done?, begun.elapsed());
    println!("1 MiB/s: etcd was let go with {} MiB uploaded and {} MiB spooled", uploaded / MIB, waiting / MIB);
    let stored = done["status"]["storedSizeBytes"].as_u64().unwrap();
    ensure!(stored >= DATABASE * MIB, "{done:#}");
    ensure!(took.as_secs() >= stored / MIB * 9 / 10, "the front limits nothing: {took:?} for {stored} bytes");
    ensure!(uploaded < stored / 2, "etcd was held while {uploaded} of {stored} bytes went up");
    ensure!(waiting > 8 * MIB, "no spool was needed: {waiting}");
    ensure!(done["status"]["attempts"].is_null(), "{done:#}");
    cluster.shutdown().await
}

/// The store falls silent in the middle of a part and comes back: etcd is let go meanwhile, the run goes on.
#[tokio::test(flavor = "multi_thread")]
async fn etcd_is_released_while_the_store_is_silent() -> Result<()> {
    let cluster = start("stall", "512m").await?;
    let front = cluster.create_sick_location("stall").await?;
    front.set(StoreFault::Stall { after_bytes: 4 * MIB });
    let object = backup_on("stall", "stall", None, &json!({"transferSeconds": 120}));
    let watching = async {
        let held = see_read(&cluster, "stall").await?;
        ensure!(front.happened() > 0, "nothing stalled");
        ensure!(front.seen().bytes_up < 8 * MIB, "{:?}", front.seen());
        let waiting = spooled_for(&cluster, "stall").await?;
        let during = cluster.get("etcdb", "stall").await?.context("gone")?;
        ensure!(!is_terminal(&during), "{during:#}");
        front.set(StoreFault::Healthy);
        anyhow::Ok((held, waiting))
    };
    let (done, watched) = tokio::join!(see_complete(&cluster, &object, "stall"), watching);
    let (held, waiting) = watched?;
    println!("silent store: etcd held {held:?}, {} MiB spooled when it was let go", waiting / MIB);
    ensure!(held < Duration::from_secs(120) && waiting > 16 * MIB, "held {held:?}, spooled {waiting}");
    ensure!(done?["status"]["attempts"].is_null());
    cluster.shutdown().await
}

/// A spool too small for a store that does not take anything: said before etcd's own limit, nothing listed.
#[tokio::test(flavor = "multi_thread")]
async fn a_silent_store_with_a_small_spool_fails_the_backup() -> Result<()> {
    let cluster = start("small", "512m").await?;
    let front = cluster.create_sick_location("small").await?;
    front.set(StoreFault::Stall { after_bytes: MIB });
    let mut object = backup_on("small", "small", None, &json!({"transferSeconds": 40, "spool": "8Mi"}));
    object["spec"]["backoffLimit"] = json!(0);
    let healing = async {
        let held = see_read(&cluster, "small").await?;
        let most = spooled_for(&cluster, "small").await?;
        anyhow::Ok((held, most))
    };
    let failing = see_failed(&cluster, &object, "small", "InsufficientSpool");
    let (contents, held) = tokio::join!(failing, healing);
    let ((message, contents), (held, most)) = (contents?, held?);
    ensure_names(&message, &["limits.spool"])?;
    assert_message("spool_limit_is_reached", &message);
    println!("small spool: etcd held {held:?}, {most} bytes spooled");
    ensure!(most <= 8 * MIB, "spooled {most}");
    ensure!(contents.orphans.is_empty(), "{contents:#?}");
    ensure!(front.happened() > 0);
    cluster.shutdown().await
}

/// A store that never comes back: the run ends at its own limit with words; what was begun cannot be thrown away.
#[tokio::test(flavor = "multi_thread")]
async fn a_store_that_stays_silent_fails_the_backup_at_its_deadline() -> Result<()> {
    let cluster = start("never", "512m").await?;
    let front = cluster.create_sick_location("never").await?;
    front.set(StoreFault::Stall { after_bytes: MIB });
    let object = backup_on("never", "never", None, &json!({"timeoutSeconds": 75}));
    let (message, contents) = see_failed(&cluster, &object, "never", "DeadlineExceeded").await?;
    ensure_names(&message, &["timeoutSeconds"])?;
    ensure!(contents.orphans.is_empty(), "{contents:#?}");
    // The store could not be told; once it hears again, whoever succeeds next clears up (see docs/limitations.md).
    ensure!(contents.uploads.len() == 1, "{contents:#?}");
    cluster.shutdown().await
}

/// The spool's file system is full: the run fails with words, a fifth stays free, nothing else on the host is touched.
#[tokio::test(flavor = "multi_thread")]
async fn a_full_spool_disk_fails_the_backup_and_keeps_a_fifth_free() -> Result<()> {
    let cluster = start("full", "24m").await?;
    let machine = cluster.node(NODE)?;
    let inside = async |program: &str, args: &[&str]| -> Result<String> {
        let output = machine.command(program).args(args).output().await?;
        ensure!(output.status.success(), "{program} {args:?}: {}", String::from_utf8_lossy(&output.stderr));
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    };
    let front = cluster.create_sick_location("full").await?;
    front.set(StoreFault::Stall { after_bytes: MIB });
    let used = async || -> Result<u64> {
        let said = inside("df", &["--output=pcent", SPOOL]).await?;
        Ok(said.lines().nth(1).context("df")?.trim().trim_end_matches('%').parse()?)
    };
    let mut object = backup_on("full", "full", None, &json!({"transferSeconds": 30}));
    object["spec"]["backoffLimit"] = json!(0);
    let watching = async {
        let mut most = 0;
        loop {
            most = most.max(used().await?);
            if cluster.get("etcdb", "full").await?.is_some_and(|b| is_terminal(&b)) {
                return anyhow::Ok(most);
            }
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
    };
    let failing = see_failed(&cluster, &object, "full", "InsufficientSpool");
    let (contents, most) = tokio::join!(failing, watching);
    let ((message, contents), most) = (contents?, most?);
    assert_message("spool_file_system_is_full", &message);
    println!("full disk: at most {most} % used");
    ensure!(most > 30 && most <= 80, "{most} % of the spool's file system used");
    ensure!(contents.orphans.is_empty(), "{contents:#?}");
    // With a store that takes parts, the same small disk is enough. In a bucket of its own: the silent one could not be
    // told to throw away what was begun.
    let _healthy = cluster.create_sick_location("after").await?;
    let done = see_complete(&cluster, &backup_on("after", "after", None, &json!({})), "after").await?;
    see_no_spool(&cluster, &done).await?;
    cluster.shutdown().await
}

/// An agent dies while the store is silent: its successor takes the run up, and clears away what was begun.
#[tokio::test(flavor = "multi_thread")]
async fn an_agent_killed_while_the_store_is_silent_leaves_one_archive() -> Result<()> {
    let mut cluster = start("orphaned", "512m").await?;
    let front = cluster.create_sick_location("orphaned").await?;
    front.set(StoreFault::Stall { after_bytes: 4 * MIB });
    cluster.apply(&backup_on("orphaned", "orphaned", None, &json!({}))).await?;
    see_read(&cluster, "orphaned").await?;
    let begun = look_into(&cluster, "orphaned", "orphaned")?.uploads;
    ensure!(begun.len() == 1, "{begun:?}");
    cluster.agents.get_mut(NODE).unwrap().kill9().await?;
    front.set(StoreFault::Healthy);
    cluster.start_agent(NODE).await?;
    let done = cluster.wait_for("etcdb", "orphaned", 4 * MINUTE, is_terminal).await?;
    ensure!(is_condition(&done, "Complete", "True"), "{done:#}");
    let contents = look_into(&cluster, "orphaned", "orphaned")?;
    ensure!(contents.is_one_backup(), "{contents:#?}");
    ensure!(spooled(&cluster).is_empty(), "{:?}", spooled(&cluster));
    cluster.shutdown().await
}
