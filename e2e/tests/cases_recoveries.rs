//! EtcdRecoveries on real components, beginning with the example: who may write one, what its account may do, and that
//! it writes only what was approved, once.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, clippy::print_stdout)]

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::cluster::{ClusterSetup, TestCluster, condition, is_condition};
use lifeboat_e2e::kstatus::{Kstatus, kstatus};
use lifeboat_e2e::manifests::backup;
use lifeboat_e2e::stock_tools::run;
use lifeboat_e2e::wait::eventually;
use lifeboat_testbed::TestbedOptions;
use serde_json::{Value, json};

const EXAMPLE: &str = include_str!("../../examples/recovery.yaml");
/// The one that the example names.
const BACKUP: &str = "every-six-hours-20261124060000";
const LIMIT: Duration = Duration::from_secs(240);

async fn kubectl(cluster: &TestCluster, line: &str) -> Result<String> {
    cluster.kubectl(&line.split(' ').collect::<Vec<_>>()).await
}

async fn apply_example(cluster: &TestCluster, approval: &Value) -> Result<String> {
    let text = EXAMPLE.replace("# approval: plan-0123456789", &format!("approval: {approval}"));
    cluster.bed.kubectl_with_input(&["apply", "-f", "-"], &text).await
}

async fn change(cluster: &TestCluster, spec: Value) -> Result<String> {
    cluster.kubectl(&["patch", "etcdrec", "shop", "--type=merge", "-p", &json!({"spec": spec}).to_string()]).await
}

/// Waits until nobody works on it, and gives its code. `words` are somewhere in its status.
async fn expect(cluster: &TestCluster, reason: &str, words: &str) -> Result<Value> {
    let is_at_rest = |found: &Value| {
        found["status"]["observedGeneration"] == found["metadata"]["generation"]
            && found["status"]["assignment"].is_null()
            && condition(found, "Ready").is_some_and(|ready| ready["reason"] != "Pending")
    };
    let found = cluster.wait_for("etcdrec", "shop", LIMIT, is_at_rest).await?;
    let (ready, status) = (condition(&found, "Ready").unwrap(), &found["status"]);
    println!("{}\n  {}\n  {}", ready["message"], status["plan"]["lines"], status["outcome"]["lines"]);
    let health = match reason {
        "Succeeded" => Kstatus::Current,
        "AwaitingApproval" => Kstatus::InProgress,
        _ => Kstatus::Failed,
    };
    let text = status.to_string();
    ensure!(ready["reason"] == reason && kstatus(&found) == health && text.contains(words), "{status:#}");
    ensure!(!text.contains("c2VjcmV0"), "the status shows a Secret");
    Ok(status["approvalCode"].clone())
}

async fn exists(cluster: &TestCluster, object: &str) -> Result<bool> {
    Ok(!kubectl(cluster, &format!("-n shop get {object} --ignore-not-found -o name")).await?.trim().is_empty())
}

/// A shop, a backup of it, and one that the Secret `key` opens.
async fn back_up_shop(cluster: &TestCluster) -> Result<()> {
    let key = run("age-keygen", &[]).await?;
    let word = |start: &str| key.split_whitespace().find(|word| word.starts_with(start)).context("no key");
    for line in [
        "create namespace shop",
        "-n shop create secret generic payment --from-literal=key=secret",
        "-n shop create configmap settings --from-literal=a=1",
        "-n shop create deployment web --image=nginx",
        "-n shop create ingress web --rule=/=web:80",
        &format!("create secret generic key --from-literal=age={}", word("AGE-SECRET-KEY-")?),
    ] {
        kubectl(cluster, line).await?;
    }
    let mut objects = cluster.s3_objects("sealed", "sealed").all();
    objects["items"][2]["spec"]["encryption"] = json!({"recipients": [word("age1")?]});
    cluster.apply(&objects).await?;
    cluster.create_location("plain").await?;
    for (name, location) in [(BACKUP, "plain"), ("sealed", "sealed")] {
        cluster.apply(&backup(name, location)).await?;
        cluster.wait_for("etcdb", name, LIMIT, |found| is_condition(found, "Complete", "True")).await?;
    }
    Ok(())
}

#[tokio::test]
async fn objects_come_back_once_with_the_rights_of_the_account() -> Result<()> {
    let (bed, namespace) = (TestbedOptions { masters: 1, ..TestbedOptions::default() }, "lifeboat".to_owned());
    let setup = ClusterSetup { restores: true, bed, namespace, ..ClusterSetup::named("recovery") };
    let mut cluster = TestCluster::start(setup).await?;
    back_up_shop(&cluster).await?;
    a_namespace_comes_back_as_far_as_the_account_may(&cluster).await?;
    only_the_approved_plan_runs_and_only_once(&mut cluster).await?;
    an_encrypted_backup_needs_its_key(&cluster).await?;
    whoever_writes_it_needs_every_right_that_it_uses(&cluster).await?;
    cluster.shutdown().await
}

async fn a_namespace_comes_back_as_far_as_the_account_may(cluster: &TestCluster) -> Result<()> {
    kubectl(cluster, "delete namespace shop --wait=false").await?;
    eventually("the namespace to go", LIMIT, async || anyhow::Ok((!exists(cluster, "ns/shop").await?).then_some(())))
        .await?;
    apply_example(cluster, &json!("")).await?;
    expect(cluster, "CredentialsMissing", "recovery.serviceAccounts").await?;
    cluster.wait_for("etcdb", BACKUP, LIMIT, |found| is_condition(found, "Pinned", "True")).await?;
    let chart = cluster.render(&["--set", "recovery.serviceAccounts={shop-recovery}"]).await?;
    let role = chart.iter().find(|object| object["kind"] == "Role" && object["metadata"]["name"] == "lifeboat-agent");
    cluster.apply(role.context("no role")?).await?;
    change(cluster, json!({"attempt": 2})).await?;
    let code = expect(cluster, "AwaitingApproval", "create   Secret shop/payment").await?;
    ensure!(!exists(cluster, "ns/shop").await?, "a plan changed something");
    apply_example(cluster, &code).await?;
    expect(cluster, "RecoveryFailed", "Ingress shop/web: missing right: create ingresses").await?;
    ensure!(exists(cluster, "deploy/web").await? && !exists(cluster, "ingress/web").await?);
    ensure!(kubectl(cluster, "-n shop get secret payment -o jsonpath={.data.key}").await? == "c2VjcmV0");
    let events = kubectl(cluster, "get events --field-selector reason=BackupOpened").await?;
    ensure!(events.contains("EtcdRecovery shop reads it"), "{events}");
    Ok(())
}

async fn only_the_approved_plan_runs_and_only_once(cluster: &mut TestCluster) -> Result<()> {
    kubectl(cluster, "delete clusterrolebinding shop-recovery").await?;
    kubectl(cluster, "-n shop create rolebinding r --clusterrole=admin --serviceaccount=lifeboat:shop-recovery")
        .await?;
    change(cluster, json!({"attempt": 3})).await?;
    let code = expect(cluster, "AwaitingApproval", "1 object would come back").await?;
    kubectl(cluster, "-n shop delete configmap settings").await?;
    change(cluster, json!({"approval": code})).await?;
    let code = expect(cluster, "AwaitingApproval", "2 objects would come back").await?;
    ensure!(!exists(cluster, "ingress/web").await?, "a plan ran that nobody approved");

    // The agent is replaced in the middle.
    change(cluster, json!({"approval": code})).await?;
    cluster.wait_for("etcdrec", "shop", LIMIT, |found| found["status"]["execution"]["result"].is_null()).await?;
    cluster.start_agent(&cluster.node_names()[0]).await?;
    expect(cluster, "Succeeded", "2 objects came back").await?;

    kubectl(cluster, "-n shop delete configmap/settings ingress/web").await?;
    apply_example(cluster, &code).await?;
    expect(cluster, "Succeeded", "2 objects came back").await?;
    kubectl(cluster, "delete etcdrec shop").await?;
    apply_example(cluster, &code).await?;
    expect(cluster, "AwaitingApproval", "not the code of this plan").await?;
    ensure!(!exists(cluster, "configmap/settings").await?, "it ran again");
    Ok(())
}

async fn an_encrypted_backup_needs_its_key(cluster: &TestCluster) -> Result<()> {
    change(cluster, json!({"backupRef": {"name": "sealed"}, "selector": "a b"})).await?;
    expect(cluster, "CredentialsMissing", "spec.identitySecretRef").await?;
    change(cluster, json!({"identitySecretRef": {"name": "key", "key": "age"}})).await?;
    expect(cluster, "RecoveryFailed", "the selector cannot be used").await?;
    change(cluster, json!({"selector": null, "objects": ["cm/settings"]})).await?;
    let code = expect(cluster, "AwaitingApproval", "create   ConfigMap shop/settings").await?;
    change(cluster, json!({"approval": code})).await?;
    expect(cluster, "Succeeded", "1 object came back").await?;
    let left = std::fs::read_dir(cluster.bed.nodes()[0].path("/var/lib/lifeboat/opened"))?.count();
    ensure!(left == 0 && exists(cluster, "configmap/settings").await?);
    Ok(())
}

async fn whoever_writes_it_needs_every_right_that_it_uses(cluster: &TestCluster) -> Result<()> {
    let spec = cluster.get("etcdrec", "shop").await?.context("no recovery")?["spec"].take();
    let copy = json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdRecovery",
        "metadata": {"name": "copy", "namespace": "lifeboat"}, "spec": spec});
    let create = ["create", "--as=jo", "--dry-run=server", "-f", "-"];
    let approve = r#"patch etcdrec shop --as=jo --dry-run=server --type=merge -p {"spec":{"approval":"x"}}"#;
    kubectl(cluster, "create role write --verb=get,create,patch --resource=etcdrecoveries").await?;
    kubectl(cluster, "create role act --verb=impersonate --resource=sa --resource-name=shop-recovery").await?;
    kubectl(cluster, "create role key --verb=get --resource=secrets --resource-name=key").await?;
    let grants = [
        ("--role=write", Some("needs verb \"open\"")),
        ("--clusterrole=lifeboat-backup-opener", Some("needs verb \"impersonate\"")),
        ("--role=act", Some("needs verb \"get\"")),
        ("--role=key", None),
    ];
    for (number, (role, refusal)) in grants.into_iter().enumerate() {
        kubectl(cluster, &format!("create rolebinding jo-{number} {role} --user=jo")).await?;
        eventually(role, Duration::from_secs(30), async || {
            let created = cluster.bed.kubectl_with_input(&create, &copy.to_string()).await;
            for answer in [created, kubectl(cluster, approve).await] {
                match (answer, refusal) {
                    (Err(error), Some(words)) if format!("{error:#}").contains(words) => {}
                    (Ok(_), None) => {}
                    (answer, _) => anyhow::bail!("{answer:?}"),
                }
            }
            Ok(Some(()))
        })
        .await?;
    }
    Ok(())
}
