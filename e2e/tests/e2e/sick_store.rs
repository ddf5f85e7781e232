//! A store that is ill while backups run: a sick front stands before the real S3 server. Every run ends in one state,
//! etcd is never held up, nothing half-made is listed or left, and people are told what to do. Rows of docs/faults.md.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::bucket::look_into;
use lifeboat_e2e::cluster::{TestCluster, is_condition};
use lifeboat_e2e::command_line::{CommandLine, expect_corrupt};
use lifeboat_e2e::manifests::{S3Objects, backup, schedule};
use lifeboat_e2e::requests::reason;
use lifeboat_e2e::runs::see_complete;
use lifeboat_e2e::shared::SharedCluster::{self, Filled, Plain};
use lifeboat_e2e::steps::{LIMIT, assert_message, ensure_names, file_names, message};
use lifeboat_e2e::wait::eventually;
use lifeboat_e2e::wording::last_line;
use lifeboat_testbed::{FaultPlan, RequestKind, S3Front, StoreFault};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

const MIB: u64 = 1 << 20;

/// A location and a bucket of one name, behind a front.
struct SickStore {
    cluster: TestCluster,
    front: S3Front,
    name: &'static str,
}

impl SickStore {
    async fn on(shared: SharedCluster, name: &'static str) -> Result<Self> {
        let cluster = shared.attach(name).await?;
        Ok(Self { front: cluster.create_sick_location(name).await?, cluster, name })
    }

    /// Backs up, and checks that the bucket holds one archive and nothing else.
    async fn back_up(&self) -> Result<Value> {
        see_complete(&self.cluster, &backup(self.name, self.name), self.name).await
    }

    async fn back_up_in_one_attempt_despite(&self, fault: impl Into<FaultPlan>) -> Result<()> {
        self.front.set(fault);
        let done = self.back_up().await?;
        ensure!(no_attempt_failed(&done), "the whole backup was repeated, not the request: {done:#}");
        Ok(())
    }

    fn objects<'a>(&'a self, prefix: &'a str) -> S3Objects<'a> {
        S3Objects { endpoint: &self.front.endpoint, bucket: self.name, ..self.cluster.s3_objects(self.name, prefix) }
    }

    /// The next probe would come within minutes; a change of the spec requests it at once.
    async fn probe(&self) -> Result<()> {
        self.cluster.apply(&self.objects("moved").location()).await.map(drop)
    }

    fn command_line(&self) -> Result<CommandLine> {
        CommandLine::set_up(&self.cluster, &self.objects(self.name))
    }

    fn ensure_no_file_is_left(&self) -> Result<()> {
        let left = file_names(&self.command_line()?.dir);
        ensure!(left == ["keys", "location.yaml"], "{left:?}");
        Ok(())
    }
}

fn no_attempt_failed(done: &Value) -> bool {
    done["status"]["attempts"].as_array().is_none_or(Vec::is_empty)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_succeeds_although_every_third_request_is_refused() -> Result<()> {
    let store = SickStore::on(Filled, "busy").await?;
    store.back_up_in_one_attempt_despite(StoreFault::SlowDown { every: 3 }).await?;
    ensure!(store.front.happened() >= 3, "only {} requests were refused", store.front.happened());
    store.cluster.shutdown().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_succeeds_although_connections_are_reset_during_parts() -> Result<()> {
    let store = SickStore::on(Filled, "resets").await?;
    store.back_up_in_one_attempt_despite(StoreFault::Reset { after_bytes: 3 * MIB }.times(4)).await?;
    ensure!(store.front.happened() == 4, "{} resets", store.front.happened());
    store.cluster.shutdown().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_succeeds_although_the_answer_to_its_completion_is_lost() -> Result<()> {
    let store = SickStore::on(Filled, "complete").await?;
    store.back_up_in_one_attempt_despite(StoreFault::ErrButLand.on(RequestKind::Complete).times(1)).await?;
    let front = &store.front;
    ensure!(front.happened() == 1 && front.requests(RequestKind::Complete) >= 2, "{:?}", front.seen());
    store.cluster.shutdown().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_succeeds_although_the_answer_to_its_manifest_is_lost() -> Result<()> {
    let store = SickStore::on(Plain, "manifest").await?;
    store.front.set(StoreFault::ErrButLand.on(RequestKind::WriteManifest).times(1));
    store.back_up().await?;
    ensure!(store.front.happened() == 1, "{:?}", store.front.seen());
    store.cluster.shutdown().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_is_intact_although_parts_arrive_altered() -> Result<()> {
    let store = SickStore::on(Filled, "changed").await?;
    store.back_up_in_one_attempt_despite(StoreFault::CorruptUpload.on(RequestKind::Part).times(2)).await?;
    ensure!(store.front.happened() == 2, "{:?}", store.front.seen());
    let (code, said) = store.command_line()?.backup(&["verify", "latest"]).await?;
    ensure!(code == Some(0), "{code:?} {said}");
    store.cluster.shutdown().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_location_reports_by_how_much_the_clock_of_its_store_is_off() -> Result<()> {
    let store = SickStore::on(Plain, "clock").await?;
    store.front.set(StoreFault::Skew { seconds: 600 });
    store.probe().await?;
    let is_off = |l: &Value| l["status"]["clockSkewSeconds"].as_i64().is_some_and(|skew| (590..=610).contains(&skew));
    store.cluster.wait_until("etcdbl", store.name, is_off).await?;
    ensure!(store.front.happened() > 0);
    store.cluster.shutdown().await
}

fn is_unavailable(object: &Value) -> bool {
    is_condition(object, "Ready", "False")
        && reason(object, "Ready") == "LocationUnavailable"
        && is_condition(object, "Reconciling", "True")
}

/// The location and its schedule report the fault, and recover by themselves. Returns the location's message.
async fn unavailable_and_back(name: &'static str, fault: StoreFault) -> Result<String> {
    let store = SickStore::on(Plain, name).await?;
    let cluster = &store.cluster;
    store.front.set(fault);
    cluster.apply(&schedule(name, "@yearly", name)).await?;
    store.probe().await?;
    let location = cluster.wait_until("etcdbl", name, is_unavailable).await?;
    cluster.wait_until("etcdbs", name, is_unavailable).await?;
    ensure!(store.front.happened() > 0);
    store.front.set(StoreFault::Healthy);
    cluster.wait_true("etcdbl", name, "Ready").await?;
    cluster.wait_true("etcdbs", name, "Ready").await?;
    store.cluster.shutdown().await?;
    Ok(message(&location, "Ready").to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_store_that_refuses_connections_is_unavailable_until_it_is_back() -> Result<()> {
    ensure_names(&unavailable_and_back("refuses", StoreFault::Refuse).await?, &["Connection refused"])
}

#[tokio::test(flavor = "multi_thread")]
async fn a_silent_store_is_unavailable_until_it_is_back() -> Result<()> {
    ensure_names(&unavailable_and_back("silent", StoreFault::Stall { after_bytes: 0 }).await?, &["timed out"])
}

#[tokio::test(flavor = "multi_thread")]
async fn a_store_that_answers_503_is_unavailable_until_it_is_back() -> Result<()> {
    ensure_names(&unavailable_and_back("overloaded", StoreFault::SlowDown { every: 1 }).await?, &["SlowDown"])
}

#[tokio::test(flavor = "multi_thread")]
async fn a_store_that_refuses_the_time_of_requests_is_unavailable_until_it_is_back() -> Result<()> {
    let message = unavailable_and_back("skewed", StoreFault::TimeTooSkewed).await?;
    ensure_names(&message, &["RequestTimeTooSkewed", "NTP"])
}

#[tokio::test(flavor = "multi_thread")]
async fn a_store_that_is_down_for_minutes_costs_one_attempt() -> Result<()> {
    let store = SickStore::on(Plain, "gone").await?;
    let (cluster, front) = (&store.cluster, &store.front);
    // With every part sent, this one waits for the store without holding up other backups of its node.
    front.set(StoreFault::SlowDown { every: 1 }.on(RequestKind::Complete));
    cluster.apply(&backup("gone", "gone")).await?;
    eventually("every part to be sent", LIMIT, async || anyhow::Ok((front.happened() > 0).then_some(())))
        .await
        .with_context(|| cluster.log_tails())?;
    front.set(StoreFault::Refuse);
    cluster.wait_for("etcdb", "gone", Duration::from_secs(300), |b| !no_attempt_failed(b)).await?;
    front.set(StoreFault::Healthy);
    // What the first attempt could not remove is gone as well.
    let done = store.back_up().await?;
    let attempts = done["status"]["attempts"].as_array().unwrap();
    ensure!(attempts.len() == 1 && attempts[0]["error"]["reason"] == "UploadFailed", "{done:#}");
    ensure!(done["status"]["assignment"]["nodeName"] != attempts[0]["nodeName"], "the same node again: {done:#}");
    store.cluster.shutdown().await
}

#[tokio::test]
async fn a_wrong_region_is_reported_with_its_field() -> Result<()> {
    let name = "region";
    let cluster = Plain.attach(name).await?;
    let mut objects = cluster.s3_objects(name, name).all();
    objects["items"][2]["spec"]["s3"]["region"] = json!("mars-north-1");
    cluster.apply(&objects).await?;
    let location = cluster.wait_reason("etcdbl", name, "AccessDenied").await?;
    ensure!(is_condition(&location, "Stalled", "True"), "{location:#}");
    ensure_names(message(&location, "Ready"), &["spec.s3.region"])?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_key_that_is_missing_from_the_secret_is_named() -> Result<()> {
    let name = "half";
    let cluster = Plain.attach(name).await?;
    let mut objects = cluster.s3_objects(name, name).all();
    objects["items"][0]["stringData"].as_object_mut().unwrap().remove("AWS_SECRET_ACCESS_KEY");
    cluster.apply(&objects).await?;
    let location = cluster.wait_reason("etcdbl", name, "CredentialsMissing").await?;
    ensure_names(message(&location, "Ready"), &["AWS_SECRET_ACCESS_KEY", name])?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_host_name_that_does_not_resolve_is_named() -> Result<()> {
    let name = "unresolvable";
    let cluster = Plain.attach(name).await?;
    cluster.apply(&S3Objects { endpoint: "https://store.invalid", ..cluster.s3_objects(name, name) }.all()).await?;
    let location = cluster.wait_until("etcdbl", name, is_unavailable).await?;
    ensure_names(message(&location, "Ready"), &["store.invalid"])?;
    cluster.shutdown().await
}

/// A download that breaks off three times in this way delivers the whole snapshot.
async fn download_resumes(name: &'static str, fault: FaultPlan) -> Result<()> {
    let store = SickStore::on(Filled, name).await?;
    let (done, lifeboat) = (store.back_up().await?, store.command_line()?);
    store.front.set(fault.times(3));
    let (code, said) = lifeboat.backup(&["fetch", "latest", "--file", "whole.db"]).await?;
    ensure!(code == Some(0) && store.front.happened() == 3, "{code:?} {said} {:?}", store.front.seen());
    let fetched = std::fs::read(lifeboat.dir.join("whole.db"))?;
    ensure!(done["status"]["sha256"] == hex::encode(Sha256::digest(fetched)), "{:#}", done["status"]);
    let files = file_names(&lifeboat.dir);
    ensure!(files == ["keys", "location.yaml", "whole.db", "whole.db.manifest"], "{files:?}");
    store.cluster.shutdown().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_download_resumes_after_truncated_responses() -> Result<()> {
    download_resumes("truncated", StoreFault::Truncate { after_bytes: MIB }.on(RequestKind::ReadArchive)).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_download_resumes_after_connection_resets() -> Result<()> {
    download_resumes("resumed", StoreFault::Reset { after_bytes: 3 * MIB }.into()).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_download_that_arrives_altered_fails_and_leaves_no_file() -> Result<()> {
    let store = SickStore::on(Plain, "garbled").await?;
    store.back_up().await?;
    store.front.set(StoreFault::CorruptDownload.on(RequestKind::ReadArchive));
    expect_corrupt(store.command_line()?.backup(&["fetch", "latest", "--file", "changed.db"]).await?)?;
    ensure!(store.front.happened() > 0);
    store.ensure_no_file_is_left()?;
    store.cluster.shutdown().await
}

#[tokio::test(flavor = "multi_thread")]
async fn ctrl_c_ends_a_download_from_a_silent_store_and_leaves_no_file() -> Result<()> {
    let store = SickStore::on(Filled, "interrupted").await?;
    store.back_up().await?;
    let lifeboat = store.command_line()?;
    store.front.set(StoreFault::Limit { bytes_per_second: MIB });
    let has_begun = || {
        let is_there = std::fs::metadata(lifeboat.dir.join("left.db.part")).is_ok_and(|part| part.len() > 0);
        if is_there {
            // As good as silent: the next bytes take hours.
            store.front.set(StoreFault::Limit { bytes_per_second: 1 });
        }
        is_there
    };
    let (code, said) = lifeboat.interrupted(&["fetch", "latest", "--file", "left.db"], has_begun).await?;
    ensure!(code == Some(1), "{code:?} {said}");
    assert_message("fetch_interrupted", last_line(&said));
    store.ensure_no_file_is_left()?;
    store.cluster.shutdown().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_truncated_archive_is_not_fetched() -> Result<()> {
    let store = SickStore::on(Plain, "halved").await?;
    store.back_up().await?;
    let archive = look_into(&store.cluster, store.name, store.name)?.named.remove(0);
    let bytes = std::fs::read(&archive)?;
    std::fs::write(&archive, &bytes[..bytes.len() / 2])?;
    expect_corrupt(store.command_line()?.backup(&["fetch", "latest", "--file", "short.db"]).await?)?;
    store.ensure_no_file_is_left()?;
    store.cluster.shutdown().await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_archive_that_is_gone_is_reported_as_missing_not_as_corrupt() -> Result<()> {
    let store = SickStore::on(Plain, "vanished").await?;
    store.back_up().await?;
    std::fs::remove_file(look_into(&store.cluster, store.name, store.name)?.named.remove(0))?;
    let (code, said) = store.command_line()?.backup(&["verify", "latest"]).await?;
    ensure!(code == Some(1), "{code:?} {said}");
    assert_message("verify_archive_is_missing", &said);
    store.cluster.shutdown().await
}
