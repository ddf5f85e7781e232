//! The disk space that must stay free.

use anyhow::{Result, ensure};
use lifeboat_e2e::cluster::{condition, is_condition};
use lifeboat_e2e::manifests::schedule;
use lifeboat_e2e::runs::SPOOL;
use serde_json::{Value, json};

use super::{LIMIT, create_bucket, shell, start_cluster};

#[tokio::test]
async fn a_small_backup_is_rehearsed_on_a_disk_that_is_17_percent_free() -> Result<()> {
    let mut cluster = start_cluster("plan-space", 1).await?;
    let node = &cluster.bed.nodes()[0];
    node.mount_tmpfs(SPOOL, "100m").await?;
    let name = node.name.clone();
    // So that the agent's own mount namespace has the new file system.
    cluster.start_agent(&name).await?;
    create_bucket(&mut cluster).await?;
    shell(cluster.node(&name)?, &format!("fallocate -l 83M {SPOOL}/filler")).await?.done()?;
    let mut rehearsed = schedule("rehearsed", "@yearly", "bucket");
    rehearsed["spec"]["runOnCreate"] = json!(true);
    rehearsed["spec"]["rehearsal"] = json!({"schedule": "@yearly"});
    cluster.apply(&rehearsed).await?;
    let has_ended =
        |found: &Value| condition(found, "Rehearsed").is_some_and(|rehearsed| rehearsed["status"] != "Unknown");
    let found = cluster.wait_for("etcdbs", "rehearsed", LIMIT, has_ended).await?;
    ensure!(is_condition(&found, "Rehearsed", "True"), "{found:#}");
    shell(cluster.node(&name)?, &format!("df --output=pcent {SPOOL}")).await?.ended(0, &["83%"])?;
    cluster.shutdown().await
}
