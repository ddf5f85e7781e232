//! EtcdRecoveries, beginning with the example: who may write one, what its account may do, and that it writes only what
//! was approved, once.

mod admission;

use anyhow::{Context, Result, ensure};
use lifeboat_e2e::cluster::{ClusterSetup, TestCluster, condition};
use lifeboat_e2e::kstatus::{Kstatus, kstatus};
use lifeboat_e2e::requests::reason;
use lifeboat_e2e::shared::SharedCluster::{Exclusive, Plain};
use lifeboat_e2e::steps::{
    LIMIT, assert_message, ensure_names, file_names, line_naming, make_age_key, message, policy_message, text,
};
use lifeboat_e2e::wait::eventually;
use lifeboat_e2e::wording::leading_parts;
use serde_json::{Value, json};

const EXAMPLE: &str = include_str!("../../../examples/recovery.yaml");

async fn kubectl(cluster: &TestCluster, line: &str) -> Result<String> {
    cluster.kubectl(&line.split(' ').collect::<Vec<_>>()).await
}

async fn exists(cluster: &TestCluster, namespace: &str, object: &str) -> Result<bool> {
    Ok(!kubectl(cluster, &format!("-n {namespace} get {object} --ignore-not-found -o name")).await?.trim().is_empty())
}

async fn delete_namespace(cluster: &TestCluster, name: &str) -> Result<()> {
    kubectl(cluster, &format!("delete namespace {name} --wait=false")).await?;
    let is_gone = async || anyhow::Ok((!exists(cluster, name, &format!("ns/{name}")).await?).then_some(()));
    eventually("the namespace to be deleted", LIMIT, is_gone).await
}

/// The example, with one name for its namespace, its backup and its EtcdRecovery.
struct ExampleRecovery<'c> {
    cluster: &'c TestCluster,
    name: &'c str,
}

impl<'c> ExampleRecovery<'c> {
    /// Fills the namespace, and backs it up into the location of the same name.
    async fn back_up(cluster: &'c TestCluster, name: &'c str) -> Result<Self> {
        for line in [
            "create namespace NAME",
            "-n NAME create secret generic payment --from-literal=key=secret",
            "-n NAME create configmap settings --from-literal=a=1",
            "-n NAME create deployment web --image=nginx",
            "-n NAME create ingress web --rule=/=web:80",
        ] {
            kubectl(cluster, &line.replace("NAME", name)).await?;
        }
        cluster.back_up(name, name).await?;
        Ok(Self { cluster, name })
    }

    /// Lets the agent use the example's account, as the chart's `recovery.serviceAccounts` does.
    async fn allow_account(&self) -> Result<()> {
        let value = format!("recovery.serviceAccounts={{{}-recovery}}", self.name);
        let chart = self.cluster.render(&["--set", &value]).await?;
        let role = chart.iter().find(|found| found["kind"] == "Role" && found["metadata"]["name"] == "lifeboat-agent");
        self.cluster.apply(role.context("no role")?).await.map(drop)
    }

    /// Makes the account an administrator of the namespace, as the example advises if the namespace still exists.
    async fn bind_admin(&self) -> Result<()> {
        let Self { cluster, name } = self;
        let account = format!("--serviceaccount={}:{name}-recovery", cluster.namespace);
        kubectl(cluster, &format!("-n {name} create rolebinding r --clusterrole=admin {account}")).await?;
        self.allow_account().await
    }

    /// Applies the example, without its ClusterRoleBinding unless `cluster_wide`.
    async fn apply(&self, approval: &str, cluster_wide: bool) -> Result<()> {
        let all = EXAMPLE
            .replace("# approval: plan-0123456789", &format!("approval: {approval:?}"))
            .replace("namespace: lifeboat", &format!("namespace: {}", self.cluster.namespace))
            .replace("every-six-hours-20261124060000", self.name)
            .replace("shop", self.name);
        let wanted: Vec<&str> =
            all.split("---\n").filter(|object| cluster_wide || !object.contains("kind: ClusterRoleBinding")).collect();
        self.cluster.bed.kubectl_with_input(&["apply", "-f", "-"], &wanted.join("---\n")).await.map(drop)
    }

    async fn change(&self, spec: Value) -> Result<()> {
        self.cluster.patch("etcdrec", self.name, &json!({"spec": spec})).await.map(drop)
    }

    async fn approve(&self, planned: &Value) -> Result<()> {
        self.change(json!({"approval": planned["status"]["approvalCode"]})).await
    }

    /// Waits until nobody works on the EtcdRecovery, and checks its reason.
    async fn expect(&self, expected: &str) -> Result<Value> {
        let is_at_rest = |found: &Value| {
            found["status"]["observedGeneration"] == found["metadata"]["generation"]
                && found["status"]["assignment"].is_null()
                && condition(found, "Ready").is_some_and(|ready| ready["reason"] != "Pending")
        };
        let found = self.cluster.wait_until("etcdrec", self.name, is_at_rest).await?;
        let health = match expected {
            "Succeeded" => Kstatus::Current,
            "AwaitingApproval" => Kstatus::InProgress,
            _ => Kstatus::Failed,
        };
        ensure!(reason(&found, "Ready") == expected && kstatus(&found) == health, "{:#}", found["status"]);
        ensure!(!found["status"].to_string().contains("c2VjcmV0"), "the status shows a Secret");
        Ok(found)
    }

    async fn expect_plan(&self, objects: i64) -> Result<Value> {
        let found = self.expect("AwaitingApproval").await?;
        ensure!(found["status"]["plan"]["objects"] == objects, "{:#}", found["status"]);
        Ok(found)
    }

    async fn expect_recovered(&self, objects: i64) -> Result<()> {
        let found = self.expect("Succeeded").await?;
        ensure!(found["status"]["outcome"]["objects"] == objects, "{:#}", found["status"]);
        Ok(())
    }

    async fn delete(&self, objects: &str) -> Result<()> {
        kubectl(self.cluster, &format!("-n {} delete {objects}", self.name)).await.map(drop)
    }

    async fn exists(&self, object: &str) -> Result<bool> {
        exists(self.cluster, self.name, object).await
    }
}

/// The lines of the plan or the outcome.
fn report(recovery: &Value, which: &str) -> String {
    let lines = recovery["status"][which]["lines"].as_array().into_iter().flatten();
    lines.filter_map(Value::as_str).collect::<Vec<_>>().join("\n")
}

#[tokio::test]
async fn the_example_recovers_a_namespace_as_far_as_its_account_may() -> Result<()> {
    let name = "example";
    let cluster = Exclusive.attach(name).await?;
    cluster.create_location(name).await?;
    let recovery = ExampleRecovery::back_up(&cluster, name).await?;
    delete_namespace(&cluster, name).await?;
    recovery.apply("", true).await?;
    ensure_names(message(&recovery.expect("CredentialsMissing").await?, "Ready"), &["recovery.serviceAccounts"])?;
    cluster.wait_true("etcdb", name, "Pinned").await?;
    recovery.allow_account().await?;
    recovery.change(json!({"attempt": 2})).await?;
    let planned = recovery.expect("AwaitingApproval").await?;
    assert_message("recovery_plans_to_create", line_naming(&report(&planned, "plan"), "Secret example/payment")?);
    ensure!(!recovery.exists("ns/example").await?, "a plan changed something");
    recovery.apply(text(&planned, "/status/approvalCode"), true).await?;
    let failed = recovery.expect("RecoveryFailed").await?;
    ensure_names(line_naming(&report(&failed, "outcome"), "Ingress example/web")?, &["create ingresses"])?;
    ensure!(recovery.exists("deploy/web").await? && !recovery.exists("ingress/web").await?);
    ensure!(kubectl(&cluster, "-n example get secret payment -o jsonpath={.data.key}").await? == "c2VjcmV0");
    cluster.wait_event("BackupOpened", &["EtcdRecovery example"]).await?;

    // With the missing permission, another attempt recovers the rest.
    recovery.bind_admin().await?;
    recovery.change(json!({"attempt": 3})).await?;
    recovery.expect_plan(1).await?;
    cluster.shutdown().await
}

/// A recovery, by an administrator of the namespace, that plans to recover the deleted Ingress.
async fn plan_ingress<'c>(cluster: &'c TestCluster, name: &'c str) -> Result<(ExampleRecovery<'c>, Value)> {
    cluster.create_location(name).await?;
    let recovery = ExampleRecovery::back_up(cluster, name).await?;
    recovery.delete("ingress/web").await?;
    recovery.bind_admin().await?;
    recovery.apply("", false).await?;
    let planned = recovery.expect_plan(1).await?;
    Ok((recovery, planned))
}

#[tokio::test]
async fn a_plan_that_changed_after_its_approval_does_not_run() -> Result<()> {
    let cluster = Exclusive.attach("changed").await?;
    let (recovery, planned) = plan_ingress(&cluster, "changed").await?;
    recovery.delete("configmap/settings").await?;
    recovery.approve(&planned).await?;
    recovery.expect_plan(2).await?;
    ensure!(!recovery.exists("ingress/web").await?, "a plan ran that nobody approved");
    cluster.shutdown().await
}

#[tokio::test]
async fn an_approved_recovery_runs_once_even_if_it_is_applied_or_created_again() -> Result<()> {
    let cluster = Exclusive.attach("once").await?;
    let (recovery, planned) = plan_ingress(&cluster, "once").await?;
    let code = text(&planned, "/status/approvalCode");
    recovery.apply(code, false).await?;
    recovery.expect_recovered(1).await?;
    recovery.delete("ingress/web").await?;
    recovery.apply(code, false).await?;
    recovery.expect_recovered(1).await?;
    cluster.delete("etcdrec", "once").await?;
    recovery.apply(code, false).await?;
    let planned_again = recovery.expect_plan(1).await?;
    // The sentences after the first describe the new plan.
    assert_message(
        "recovery_approval_of_other_plan",
        message(&planned_again, "Ready").split(". ").next().unwrap_or_default(),
    );
    ensure!(!recovery.exists("ingress/web").await?, "it ran again");
    cluster.shutdown().await
}

#[tokio::test]
async fn a_recovery_finishes_although_its_agent_is_replaced() -> Result<()> {
    let name = "replaced";
    let mut cluster = TestCluster::start(ClusterSetup::restorable(name, 1)).await?;
    let (recovery, planned) = plan_ingress(&cluster, name).await?;
    recovery.approve(&planned).await?;
    cluster.wait_until("etcdrec", name, |found| found["status"]["execution"]["result"].is_null()).await?;
    cluster.start_agent("master-0").await?;
    let recovery = ExampleRecovery { cluster: &cluster, name };
    recovery.expect_recovered(1).await?;
    ensure!(recovery.exists("ingress/web").await?);
    cluster.shutdown().await
}

#[tokio::test]
async fn an_encrypted_backup_is_recovered_only_with_its_key() -> Result<()> {
    let name = "withkey";
    let cluster = Exclusive.attach(name).await?;
    let key = cluster.bed.dir().join(name);
    cluster.create_encrypted_location(name, &[&make_age_key(&key).await?]).await?;
    kubectl(&cluster, &format!("create secret generic {name}-age --from-file=age={}", key.display())).await?;
    let recovery = ExampleRecovery::back_up(&cluster, name).await?;
    recovery.delete("configmap/settings ingress/web").await?;
    recovery.bind_admin().await?;
    recovery.apply("", false).await?;
    ensure_names(message(&recovery.expect("CredentialsMissing").await?, "Ready"), &["spec.identitySecretRef"])?;
    let identity = json!({"name": "withkey-age", "key": "age"});
    recovery.change(json!({"identitySecretRef": identity, "objects": ["cm/settings"]})).await?;
    recovery.approve(&recovery.expect_plan(1).await?).await?;
    recovery.expect_recovered(1).await?;
    ensure!(recovery.exists("configmap/settings").await?);
    ensure!(
        file_names(&cluster.bed.nodes()[0].path("/var/lib/lifeboat/opened")).is_empty(),
        "a decrypted copy is left"
    );
    cluster.shutdown().await
}

#[tokio::test]
async fn an_invalid_selector_fails_the_recovery() -> Result<()> {
    let name = "selector";
    let cluster = Exclusive.attach(name).await?;
    let (recovery, _) = plan_ingress(&cluster, name).await?;
    recovery.change(json!({"selector": "a b"})).await?;
    let failed = recovery.expect("RecoveryFailed").await?;
    assert_message("recovery_invalid_selector", &leading_parts(message(&failed, "Ready"), 1));
    cluster.shutdown().await
}

#[tokio::test]
async fn whoever_writes_a_recovery_needs_every_permission_that_it_uses() -> Result<()> {
    let cluster = Plain.attach("writer").await?;
    let recovery = |name: &str| {
        json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdRecovery",
            "metadata": {"name": name, "namespace": cluster.namespace},
            "spec": {"backupRef": {"name": "writer"}, "serviceAccountName": "writer", "targetNamespace": "shop",
                "identitySecretRef": {"name": "writer", "key": "age"}}})
    };
    cluster.apply(&recovery("writer")).await?;
    let create = ["create", "--as=writer", "--dry-run=server", "-f", "-"];
    let approve = r#"patch etcdrec writer --as=writer --dry-run=server --type=merge -p {"spec":{"approval":"x"}}"#;
    kubectl(&cluster, "create role writer-write --verb=get,create,patch --resource=etcdrecoveries").await?;
    kubectl(&cluster, "create role writer-act --verb=impersonate --resource=sa --resource-name=writer").await?;
    kubectl(&cluster, "create role writer-key --verb=get --resource=secrets --resource-name=writer").await?;
    let grants = [
        ("--role=writer-write", Some("\"open\"")),
        ("--clusterrole=lifeboat-backup-opener", Some("\"impersonate\"")),
        ("--role=writer-act", Some("\"get\"")),
        ("--role=writer-key", None),
    ];
    for (number, (role, missing_verb)) in grants.into_iter().enumerate() {
        kubectl(&cluster, &format!("create rolebinding writer-{number} {role} --user=writer")).await?;
        eventually(role, LIMIT, async || {
            let created = cluster.bed.kubectl_with_input(&create, &recovery("writer-2").to_string()).await;
            for answer in [created, kubectl(&cluster, approve).await] {
                match (answer, missing_verb) {
                    (Err(error), Some(verb)) => ensure_names(policy_message(&format!("{error:#}"))?, &[verb])?,
                    (Ok(_), None) => {}
                    (answer, _) => anyhow::bail!("{answer:?}"),
                }
            }
            Ok(Some(()))
        })
        .await?;
    }
    cluster.shutdown().await
}
