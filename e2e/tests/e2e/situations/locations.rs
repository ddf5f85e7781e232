//! Situations of locations, and of the schedules and backups that use them.

use anyhow::{Result, ensure};
use lifeboat_e2e::cluster::{OWN, SHARED, TestCluster};
use lifeboat_e2e::manifests::{backup, own_directory, schedule};
use lifeboat_e2e::shared::SharedCluster::Plain;
use lifeboat_e2e::steps::{assert_message, ensure_names, file_names, message, text, with};
use serde_json::{Value, json};

use super::see;

/// The shared cluster with an S3 location in which one field differs from what works.
async fn location_with(name: &str, field: &str, value: Value) -> Result<TestCluster> {
    let cluster = Plain.attach(name).await?;
    let mut objects = cluster.s3_objects(name, name).all();
    objects["items"][2] = with(objects["items"][2].take(), field, value);
    cluster.apply(&objects).await?;
    Ok(cluster)
}

/// A schedule repeats the problem of its location, and names the location.
async fn see_schedule(cluster: &TestCluster, location: &str, situation: &str, names: &[&str]) -> Result<()> {
    let name = format!("{location}-schedule");
    cluster.apply(&schedule(&name, "@yearly", location)).await?;
    see(cluster, "etcdbs", &name, situation, &[names, &[location]].concat()).await.map(drop)
}

#[tokio::test]
async fn a_missing_bucket_stalls_the_location_its_schedule_and_its_backup() -> Result<()> {
    let (name, bucket) = ("nobucket", &["no-such-bucket"]);
    let cluster = location_with(name, "spec.s3.bucket", json!("no-such-bucket")).await?;
    see(&cluster, "etcdbl", name, "The bucket does not exist", bucket).await?;
    see_schedule(&cluster, name, "The location's bucket does not exist", bucket).await?;
    cluster.apply(&backup(name, name)).await?;
    see(&cluster, "etcdb", name, "The backup failed permanently", bucket).await?;
    cluster.wait_event("BackupFailed", &[name, bucket[0]]).await?;
    ensure_names(&cluster.kubectl(&["describe", "etcdb", name]).await?, &["BackupFailed", bucket[0]])?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_wrong_secret_key_stalls_the_location_and_its_schedule() -> Result<()> {
    let (name, answer) = ("wrongkey", &["SignatureDoesNotMatch"]);
    let cluster = Plain.attach(name).await?;
    let mut objects = cluster.s3_objects(name, name);
    objects.secret_key = "wrong";
    cluster.apply(&objects.all()).await?;
    see(&cluster, "etcdbl", name, "The secret access key is wrong", answer).await?;
    see_schedule(&cluster, name, "The location's secret access key is wrong", answer).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_certificate_of_an_unknown_ca_stalls_the_location() -> Result<()> {
    let name = "untrusted";
    let cluster = Plain.attach(name).await?;
    let mut objects = cluster.s3_objects(name, name).all();
    objects["items"][2]["spec"]["s3"].as_object_mut().unwrap().remove("caBundleRef");
    cluster.apply(&objects).await?;
    see(&cluster, "etcdbl", name, "The store's certificate is from an unknown CA", &["certificate", "caBundleRef"])
        .await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_missing_secret_stalls_the_location_after_a_minute_until_it_is_added() -> Result<()> {
    let name = "nosecret";
    let cluster = Plain.attach(name).await?;
    let objects = cluster.s3_objects(name, name);
    cluster.apply(&objects.ca()).await?;
    cluster.apply(&objects.location()).await?;
    see(&cluster, "etcdbl", name, "The Secret is missing (first minute)", &["Secret", name]).await?;
    see(&cluster, "etcdbl", name, "The Secret is missing (after a minute)", &["Secret", name]).await?;
    see_schedule(&cluster, name, "The location's Secret is missing", &["Secret"]).await?;
    cluster.apply(&objects.secret()).await?;
    see(&cluster, "etcdbl", name, "The missing Secret was created", &[]).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn an_unreachable_store_keeps_the_location_and_its_schedule_in_progress() -> Result<()> {
    let name = "unreachable";
    // In the node's own network namespace.
    let cluster = location_with(name, "spec.s3.endpoint", json!("https://127.0.0.1:9")).await?;
    see(&cluster, "etcdbl", name, "The store is unreachable", &["127.0.0.1:9"]).await?;
    see_schedule(&cluster, name, "The location is unreachable", &[]).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn object_lock_on_a_bucket_without_it_stalls_the_location() -> Result<()> {
    let name = "nolock";
    let cluster = location_with(name, "spec.s3.objectLock", json!({"mode": "Governance", "days": 1})).await?;
    let seen =
        see(&cluster, "etcdbl", name, "The bucket does not have object lock enabled", &["spec.s3.objectLock"]).await?;
    assert_message("bucket_without_object_lock", message(&seen, "Ready"));
    cluster.shutdown().await
}

#[tokio::test]
async fn skipping_tls_verification_is_not_supported() -> Result<()> {
    let name = "insecure";
    let cluster = location_with(name, "spec.s3.insecureSkipTLSVerify", json!(true)).await?;
    see(&cluster, "etcdbl", name, "`insecureSkipTLSVerify` is set", &["insecureSkipTLSVerify"]).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_location_of_other_hosts_is_not_written_to_until_it_is_taken_over() -> Result<()> {
    let (name, names) = ("theirs", &["01234567", "etcd.lifeboat.dev/take-over"]);
    let cluster = Plain.attach(name).await?;
    let prefix = cluster.create_location_of_other_hosts(name).await?;
    see(&cluster, "etcdbl", name, "The backups belong to other nodes", names).await?;
    see_schedule(&cluster, name, "The schedule's location belongs to other nodes", names).await?;
    cluster.apply(&backup(name, name)).await?;
    see(&cluster, "etcdb", name, "The backup's location belongs to other nodes", names).await?;
    ensure!(file_names(&prefix) == ["owner.json"], "something was written beside owner.json");
    cluster.annotate("etcdbl", name, "take-over", Some(&cluster.cluster_uid().await?)).await?;
    see(&cluster, "etcdbl", name, "The take-over succeeded, and its annotation is still set", &names[1..]).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn an_unknown_mount_stalls_the_location() -> Result<()> {
    let name = "nomount";
    let cluster = Plain.attach(name).await?;
    cluster.apply(&own_directory(name, "usb")).await?;
    see(&cluster, "etcdbl", name, "The mount does not exist", &["usb", SHARED, "agent.directories"]).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_recipient_that_is_no_key_is_named() -> Result<()> {
    let name = "badrecipient";
    let cluster = Plain.attach(name).await?;
    cluster.apply(&with(own_directory(name, SHARED), "spec.encryption.recipients", json!(["age1qqqq"]))).await?;
    let names = ["recipients[0]", "age-keygen"];
    see(&cluster, "etcdbl", name, "A recipient is invalid (first minute)", &names).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_directory_that_differs_between_nodes_stalls_the_location() -> Result<()> {
    let name = "scattered";
    let cluster = Plain.attach(name).await?;
    cluster.apply(&own_directory(name, OWN)).await?;
    let seen = see(&cluster, "etcdbl", name, "The nodes do not share the directory", &[]).await?;
    let nodes = cluster.node_names();
    ensure!(nodes.iter().filter(|node| message(&seen, "Ready").contains(*node)).count() >= 2, "{seen:#}");
    ensure_names(message(&seen, "Ready"), &["agent.directories"])?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_shared_directory_takes_backups() -> Result<()> {
    let name = "shelf";
    let cluster = Plain.attach(name).await?;
    cluster.apply(&own_directory(name, SHARED)).await?;
    see(&cluster, "etcdbl", name, "All nodes share the directory", &[]).await?;
    let place = cluster.place_of(&cluster.back_up(name, name).await?);
    let manifest: Value = serde_json::from_slice(&std::fs::read(place.join("manifest.json"))?)?;
    let size = std::fs::metadata(place.join(text(&manifest, "/payload/data")))?.len();
    ensure!(manifest["payload"]["archive"]["sizeBytes"] == size, "{manifest:#}");
    cluster.shutdown().await
}
