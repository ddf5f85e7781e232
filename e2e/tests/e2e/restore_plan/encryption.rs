//! Backups whose Secrets are encrypted at rest, and encryption configurations that have changed since.

use anyhow::{Result, ensure};
use lifeboat_e2e::cluster::is_condition;
use lifeboat_e2e::etcd::connect;
use lifeboat_e2e::plugin_user::{PluginUser, register_agents};
use lifeboat_e2e::restores::HostRestores;
use lifeboat_e2e::stock_tools::run;
use lifeboat_e2e::wording::assert_wording;
use serde_json::{Value, json};

use super::{
    API_SERVER_MANIFEST, ENCRYPTION_FLAG, KEY_1, KEY_2, LIMIT, aescbc, back_up, create_bucket, encrypt_at_rest,
    findings, identity, is_quiet, shell, start_cluster, start_node, write_providers,
};

#[tokio::test]
async fn a_node_that_lacks_the_key_blocks_an_etcdrestore_until_it_is_overridden() -> Result<()> {
    let mut cluster = start_cluster("plan-key", 2).await?;
    encrypt_at_rest(&cluster.bed).await?;
    create_bucket(&mut cluster).await?;
    back_up(&mut cluster, "old", "bucket").await?;
    let admin = PluginUser::new(&cluster, cluster.bed.kubeconfig())?;
    let rotated = [aescbc("k2", KEY_2), aescbc("k1", KEY_1), identity()];
    let replaced = [aescbc("k2", KEY_2), aescbc("k1", KEY_2), identity()];
    let configure = async |providers: [&[Value]; 2]| {
        for (node, providers) in cluster.bed.nodes().iter().zip(providers) {
            let rules = |member: &Value| member["status"]["encryptionAtRest"].clone();
            let before = cluster.wait_for("etcdm", &node.name, LIMIT, |member| !rules(member).is_null()).await?;
            write_providers(node, providers)?;
            let has_changed =
                |member: &Value| rules(member) != rules(&before) && rules(member).to_string().contains("k2");
            let member = cluster.wait_for("etcdm", &node.name, LIMIT, has_changed).await?.to_string();
            ensure!(!member.contains(KEY_1) && !member.contains(KEY_2), "{member}");
        }
        anyhow::Ok(())
    };
    // One of the two is not the node that makes the plan.
    for (name, providers, lacking) in
        [("first", [&replaced[..], &rotated], 0), ("second", [&rotated[..], &replaced], 1)]
    {
        configure(providers).await?;
        let plan = admin.lifeboat(&format!("restore plan {name} --from-backup old -o json"), 1, &[]).await?.json()?;
        let blockers = findings(&plan["status"]["plan"]["blockers"], "UnreadableData");
        ensure!(blockers.len() == 1, "{plan:#}");
        for (index, node) in cluster.bed.nodes().iter().enumerate() {
            ensure!(blockers[0].contains(&node.name) == (index == lacking), "{plan:#}");
        }
    }
    let allowed = admin.lifeboat("restore plan second --allow-unreadable-data -o json", 0, &[]).await?.json()?;
    ensure!(is_condition(&allowed, "PlanReady", "True"), "{allowed:#}");
    ensure!(findings(&allowed["status"]["plan"]["warnings"], "AllowedUnreadableData").len() == 1, "{allowed:#}");

    write_providers(&cluster.bed.nodes()[1], &rotated)?;
    let fixed = cluster.wait_for("etcdr", "first", LIMIT, |restore| is_condition(restore, "PlanReady", "True")).await?;
    ensure!(is_quiet(&fixed["status"]["plan"]), "{fixed:#}");
    cluster.shutdown().await
}

#[tokio::test]
async fn restore_start_is_blocked_by_every_configuration_that_cannot_read_the_backup() -> Result<()> {
    let nodes = start_node("plan-keys").await?;
    let node = &nodes.nodes()[0];
    nodes.bed.kubectl(&["-n", "default", "create", "secret", "generic", "unencrypted"]).await?;
    encrypt_at_rest(&nodes.bed).await?;
    let restores = HostRestores::back_up(&nodes).await?;
    let plan = async |code, more: &[&str]| {
        restores.start(node, &[more, &["-o", "json"]].concat()).await?.ended(code, &[])?.json()
    };

    write_providers(node, &[aescbc("k2", KEY_2), aescbc("k1", KEY_1), identity()])?;
    let readable = plan(0, &[]).await?;
    ensure!(is_quiet(&readable), "{readable:#}");

    let mut messages = Vec::new();
    for providers in
        [&[aescbc("k2", KEY_2), identity()][..], &[aescbc("k1", KEY_2), identity()], &[aescbc("k1", KEY_1)]]
    {
        write_providers(node, providers)?;
        messages.push(findings(&plan(4, &[]).await?["blockers"], "UnreadableData").join("\n"));
    }
    let stale_code = readable["approvalCode"].as_str().unwrap();
    restores.start(node, &["--approve", stale_code]).await?.refused(&[])?;
    let allowed = plan(0, &["--allow-unreadable-data"]).await?;
    ensure!(findings(&allowed["warnings"], "AllowedUnreadableData").len() == 1, "{allowed:#}");
    let skipped = plan(0, &["--skip-inspection"]).await?;
    ensure!(findings(&skipped["warnings"], "NotCompared").join("\n").contains("--skip-inspection"), "{skipped:#}");

    let manifest = std::fs::read_to_string(node.path(API_SERVER_MANIFEST))?;
    std::fs::write(node.path(API_SERVER_MANIFEST), manifest.replace(&format!("    - {ENCRYPTION_FLAG}\n"), ""))?;
    messages.push(findings(&plan(4, &[]).await?["blockers"], "UnreadableData").join("\n"));
    assert_wording("plan_unreadable", &messages.join("\n\n"));
    ensure!(!node.path("/var/lib/lifeboat/planned.db").exists(), "the copy of the snapshot is left");
    nodes.bed.shutdown().await
}

#[tokio::test]
async fn a_kms_is_reported_as_not_checked() -> Result<()> {
    let nodes = start_node("plan-kms").await?;
    let node = &nodes.nodes()[0];
    encrypt_at_rest(&nodes.bed).await?;
    // No KMS plugin runs here, so the value is written past the API server.
    connect(node).await?.put("/registry/secrets/default/password", "k8s:enc:kms:v2:vault:ciphertext", None).await?;
    let restores = HostRestores::back_up(&nodes).await?;
    restores.start(node, &[]).await?.refused(&["UnreadableData", "kms:v2:vault"])?;
    let kms = json!({"kms": {"apiVersion": "v2", "name": "vault", "endpoint": "unix:///run/vault.sock"}});
    write_providers(node, &[kms, identity()])?;
    let plan = restores.start(node, &["-o", "json"]).await?.done()?.json()?;
    assert_wording("plan_kms", &findings(&plan["warnings"], "EncryptionNotChecked").join("\n"));
    nodes.bed.shutdown().await
}

#[tokio::test]
async fn a_file_that_the_keys_cannot_read_is_refused_until_it_is_overridden() -> Result<()> {
    let nodes = start_node("plan-file").await?;
    let node = &nodes.nodes()[0];
    encrypt_at_rest(&nodes.bed).await?;
    nodes.run(node, &["etcd", "backup", "--file", "/root/etcd.db"]).await?.done()?;
    write_providers(node, &[aescbc("k2", KEY_2), identity()])?;
    nodes.stop_all().await?;
    let restore = ["--file", "/root/etcd.db", "--perform"];
    nodes.restore(node, &restore).await?.refused(&["aescbc:v1:k1", "--allow-unreadable-data"])?;
    ensure!(!node.path("/var/lib/etcd/restore.db").exists() && !node.path("/root/etcd.db.order").exists());
    nodes
        .restore(node, &[&restore[..], &["--allow-unreadable-data"]].concat())
        .await?
        .ended(0, &["AllowedUnreadableData"])?;
    nodes.bed.shutdown().await
}

#[tokio::test]
async fn a_backup_is_opened_with_the_configuration_in_its_archive() -> Result<()> {
    let mut cluster = start_cluster("plan-open", 1).await?;
    encrypt_at_rest(&cluster.bed).await?;
    let key = cluster.bed.dir().join("age.txt").to_string_lossy().into_owned();
    run("age-keygen", &["-o", &key]).await?;
    let mut sealed = cluster.s3_objects("sealed", "sealed").all();
    sealed["items"][2]["spec"]["encryption"] = json!({"recipients": [run("age-keygen", &["-y", &key]).await?.trim()]});
    cluster.apply(&sealed).await?;
    back_up(&mut cluster, "with-files", "sealed").await?;
    cluster.kubectl(&["create", "serviceaccount", "default"]).await?;
    let _kubelets = register_agents(&cluster).await?;
    let node = &cluster.bed.nodes()[0];
    shell(node, "lifeboat etcd backup --file /var/lib/lifeboat/without-files.db").await?.done()?;
    cluster.bed.kubectl(&["-n", "default", "delete", "secret", "password"]).await?;
    write_providers(node, &[aescbc("k2", KEY_2), identity()])?;

    let admin = PluginUser::new(&cluster, cluster.bed.kubeconfig())?;
    admin.lifeboat("recover with-files secret/password -n default --identity age.txt --approve", 0, &[]).await?;
    let value =
        cluster.bed.kubectl(&["-n", "default", "get", "secret", "password", "-o", "jsonpath={.data.a}"]).await?;
    ensure!(value.trim() == "Yg==", "{value}");
    let without_files = shell(node, "lifeboat backup open --file /var/lib/lifeboat/without-files.db").await?;
    without_files.ended(1, &["aescbc:v1:k1", "--encryption-provider-config"])?;
    cluster.shutdown().await
}

/// A restore of an older backup brings the CRDs of its time back, and the agents must still report its outcome.
#[tokio::test]
async fn an_agent_keeps_reporting_if_the_crd_lacks_the_field_for_encryption() -> Result<()> {
    let mut cluster = start_cluster("plan-old-crd", 1).await?;
    let path = "/spec/versions/0/schema/openAPIV3Schema/properties/status/properties/encryptionAtRest";
    let patch = json!([{"op": "remove", "path": path}]).to_string();
    cluster.kubectl(&["patch", "crd", "etcdmembers.etcd.lifeboat.dev", "--type=json", "-p", &patch]).await?;
    let node = cluster.node_names().remove(0);
    let has_no_field = |member: &Value| member["status"]["encryptionAtRest"].is_null();
    let before = cluster.wait_for("etcdm", &node, LIMIT, has_no_field).await?;
    cluster.start_agent(&node).await?;
    let has_reported = |member: &Value| member["status"]["heartbeatTime"] != before["status"]["heartbeatTime"];
    cluster.wait_for("etcdm", &node, LIMIT, has_reported).await?;
    cluster.shutdown().await
}
