//! What the real API server accepts and refuses, and what it allows users, agents and the operator to do.

use std::fs;

use anyhow::{Context, Result, bail, ensure};
use lifeboat_e2e::cluster::TestCluster;
use lifeboat_e2e::manifests::{backup, schedule};
use lifeboat_e2e::shared::SharedCluster::Plain;
use lifeboat_e2e::steps::{LIMIT, assert_message, ensure_names, message, policy_message, with};
use lifeboat_e2e::wait::eventually;
use lifeboat_e2e::wording::assert_wording_with;
use serde_json::{Value, json};

/// What Kubernetes puts before the message of a validation rule; it differs between versions.
const INVALID_VALUE: (&str, &str) = (r#"Invalid value: ("[^"]*": |\d+: |\{.*\}: )?"#, "");

async fn validation_error(cluster: &TestCluster, object: &Value) -> Result<String> {
    match cluster.apply(object).await {
        Ok(said) => bail!("accepted: {said}\n{object:#}"),
        Err(error) => Ok(error.root_cause().to_string()),
    }
}

async fn expect_invalid(cluster: &TestCluster, object: &Value, snapshot: &str) -> Result<()> {
    assert_wording_with(snapshot, &validation_error(cluster, object).await?, &[INVALID_VALUE]);
    Ok(())
}

/// The scenario of an object that cannot be created.
async fn is_invalid(object: Value, snapshot: &str) -> Result<()> {
    let cluster = Plain.attach(&snapshot.replace('_', "")).await?;
    expect_invalid(&cluster, &object, snapshot).await
}

fn restore(name: &str, spec: Value) -> Value {
    json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdRestore", "metadata": {"name": name}, "spec": spec})
}

fn member_restore(name: &str, node: &str, attempt: i64) -> Value {
    restore(name, json!({"member": {"nodeName": node}, "attempt": attempt}))
}

fn location(spec: Value) -> Value {
    json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdBackupLocation", "metadata": {"name": "l"},
        "spec": spec})
}

#[tokio::test]
async fn a_location_needs_a_store() -> Result<()> {
    is_invalid(location(json!({})), "invalid_location_without_store").await
}

#[tokio::test]
async fn a_prefix_cannot_start_with_a_slash() -> Result<()> {
    is_invalid(location(json!({"s3": {"bucket": "etcd", "prefix": "/x"}})), "invalid_prefix_with_slash").await
}

#[tokio::test]
async fn a_prefix_cannot_end_with_a_space() -> Result<()> {
    is_invalid(location(json!({"s3": {"bucket": "etcd", "prefix": "demo "}})), "invalid_prefix_with_space").await
}

#[tokio::test]
async fn an_endpoint_must_be_a_url() -> Result<()> {
    is_invalid(location(json!({"s3": {"bucket": "etcd", "endpoint": "minio:9000"}})), "invalid_endpoint").await
}

#[tokio::test]
async fn a_restore_needs_a_target() -> Result<()> {
    is_invalid(restore("r", json!({})), "invalid_restore_without_target").await
}

#[tokio::test]
async fn a_cluster_restore_needs_a_source() -> Result<()> {
    is_invalid(restore("r", json!({"cluster": {"from": {}}})), "invalid_restore_without_source").await
}

#[tokio::test]
async fn a_size_must_be_a_quantity() -> Result<()> {
    is_invalid(with(backup("b", "nowhere"), "spec.limits.spool", json!("8 GB")), "invalid_size").await
}

#[tokio::test]
async fn a_rate_cannot_be_in_thousandths() -> Result<()> {
    is_invalid(with(backup("b", "nowhere"), "spec.limits.bytesPerSecond", json!("10m")), "invalid_rate").await
}

#[tokio::test]
async fn an_unknown_verification_level_is_refused() -> Result<()> {
    let cluster = Plain.attach("level").await?;
    let misspelt = with(backup("level", "nowhere"), "spec.verification", json!("Everything"));
    ensure_names(&validation_error(&cluster, &misspelt).await?, &["spec.verification: Unsupported value"])
}

#[tokio::test]
async fn the_name_of_a_schedule_has_at_most_40_characters() -> Result<()> {
    let longest = "s".repeat(40);
    let cluster = Plain.attach(&longest).await?;
    expect_invalid(&cluster, &schedule(&"s".repeat(41), "@daily", "nowhere"), "invalid_schedule_name").await?;
    cluster.apply(&schedule(&longest, "@daily", "nowhere")).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn a_template_can_change_but_a_backup_cannot() -> Result<()> {
    let cluster = Plain.attach("record").await?;
    cluster.apply(&schedule("record", "@daily", "nowhere")).await?;
    cluster.apply(&schedule("record", "@daily", "other")).await?;
    cluster.apply(&backup("record", "nowhere")).await?;
    expect_invalid(&cluster, &backup("record", "other"), "invalid_change_of_backup").await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn the_member_of_a_restore_cannot_change() -> Result<()> {
    let cluster = Plain.attach("fixedmember").await?;
    cluster.apply(&member_restore("fixedmember", "m0", 1)).await?;
    expect_invalid(&cluster, &member_restore("fixedmember", "m1", 1), "invalid_change_of_member").await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn the_attempt_of_a_restore_cannot_decrease() -> Result<()> {
    let cluster = Plain.attach("attempt").await?;
    cluster.apply(&member_restore("attempt", "m0", 2)).await?;
    expect_invalid(&cluster, &member_restore("attempt", "m0", 1), "invalid_lower_attempt").await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn defaults_are_filled_in() -> Result<()> {
    let cluster = Plain.attach("defaults").await?;
    cluster.apply(&backup("defaults", "nowhere")).await?;
    let record = cluster.object("etcdb", "defaults").await?;
    ensure!(
        record["spec"]
            == json!({"locationRef": {"name": "nowhere"}, "source": {"memberPolicy": "PreferFollower"},
                "compression": {"zstdLevel": 1}, "verification": "Content", "backoffLimit": 3,
                "limits": {"transferSeconds": 300, "timeoutSeconds": 1800, "spool": "8Gi"}}),
        "{record:#}"
    );
    cluster.apply(&schedule("defaults", "@daily", "nowhere")).await?;
    let nightly = cluster.object("etcdbs", "defaults").await?;
    ensure!(
        nightly["spec"]["retention"]
            == json!({"keepLast": 7, "keepHourly": 0, "keepDaily": 7, "keepWeekly": 4, "keepMonthly": 6,
                "keepYearly": 0, "minimumHealthy": 3}),
        "{nightly:#}"
    );
    cluster.shutdown().await
}

#[tokio::test]
async fn kubectl_delete_all_does_not_reach_backups() -> Result<()> {
    let cluster = Plain.attach("notall").await?;
    cluster.apply(&backup("notall", "nowhere")).await?;
    let everything = cluster.kubectl(&["get", "all"]).await?;
    ensure!(!everything.contains("etcdbackup"), "{everything}");
    cluster.shutdown().await
}

/// kubectl as the agent of a node: what its token would say, by impersonation.
struct Agent<'c> {
    cluster: &'c TestCluster,
    flag: String,
}

impl<'c> Agent<'c> {
    /// In a kubeconfig, because kubectl before 1.35 has no flag for a user's extras.
    fn of(cluster: &'c TestCluster, node: &str) -> Result<Self> {
        let mut kubeconfig: Value = serde_norway::from_slice(&fs::read(cluster.bed.kubeconfig())?)?;
        let user = &mut kubeconfig["users"][0]["user"];
        user["as"] = json!(format!("system:serviceaccount:{}:lifeboat-agent", cluster.namespace));
        if !node.is_empty() {
            user["as-user-extra"] = json!({"authentication.kubernetes.io/node-name": [node]});
        }
        let path = cluster.bed.dir().join(format!("as-agent-{}.kubeconfig", rand::random::<u64>()));
        fs::write(&path, kubeconfig.to_string())?;
        Ok(Self { cluster, flag: format!("--kubeconfig={}", path.display()) })
    }

    async fn kubectl(&self, args: &[&str]) -> Result<String> {
        self.cluster.kubectl(&[&[self.flag.as_str()], args].concat()).await
    }

    async fn write_status(&self, resource: &str, name: &str, status: Value) -> Result<String> {
        let patch = json!({"status": status}).to_string();
        self.kubectl(&["patch", resource, name, "--subresource=status", "--type=merge", "-p", &patch]).await
    }

    async fn create_backup(&self, name: &str, annotations: Value) -> Result<String> {
        let object = with(backup(name, name), "metadata.annotations", annotations);
        let args = ["-n", &self.cluster.namespace, &self.flag, "create", "--validate=false", "-f", "-"];
        self.cluster.bed.kubectl_with_input(&args, &object.to_string()).await
    }
}

const MINE: &str = "master-0";
const OTHER: &str = "master-1";

fn refusal(outcome: Result<String>) -> Result<String> {
    match outcome {
        Ok(said) => bail!("allowed: {said}"),
        Err(error) => Ok(format!("{error:#}")),
    }
}

/// Expects that one of the chart's admission policies refused.
fn denied(outcome: Result<String>, snapshot: &str) -> Result<()> {
    assert_message(snapshot, policy_message(&refusal(outcome)?)?);
    Ok(())
}

/// Expects that a validation rule of a CRD refused.
fn invalid(outcome: Result<String>, snapshot: &str) -> Result<()> {
    let said = refusal(outcome)?;
    assert_wording_with(snapshot, said.split_once(" is invalid: ").context(said.clone())?.1, &[INVALID_VALUE]);
    Ok(())
}

/// Expects that RBAC refused.
fn forbidden(outcome: Result<String>) -> Result<()> {
    ensure_names(&refusal(outcome)?, &["(Forbidden)", " cannot "])
}

#[tokio::test]
async fn an_agent_writes_only_its_own_part_of_its_own_member() -> Result<()> {
    let cluster = Plain.attach("ownmember").await?;
    let agent = Agent::of(&cluster, MINE)?;
    agent.write_status("etcdm", MINE, json!({"platform": "StaticPods"})).await?;
    denied(agent.write_status("etcdm", OTHER, json!({"platform": "x"})).await, "denied_member_of_other_node")?;
    let conditions = json!({"conditions": [{"type": "Ready", "status": "True", "reason": "Accepted", "message": "",
        "lastTransitionTime": "2026-01-01T00:00:00Z"}]});
    denied(agent.write_status("etcdm", MINE, conditions).await, "denied_member_conditions")
}

#[tokio::test]
async fn an_agent_whose_token_names_no_node_writes_nothing() -> Result<()> {
    let cluster = Plain.attach("nonode").await?;
    denied(Agent::of(&cluster, "")?.write_status("etcdm", MINE, json!({"platform": "x"})).await, "denied_without_node")
}

fn execution(node: &str, task: &str, attempt: i64) -> Value {
    json!({"execution": {"nodeName": node, "attempt": attempt, "task": task,
        "startTime": "2026-01-01T00:00:00Z", "heartbeatTime": "2026-01-01T00:00:00Z"}})
}

#[tokio::test]
async fn an_agent_writes_only_the_execution_of_its_current_assignment() -> Result<()> {
    let name = "assigned";
    let cluster = Plain.attach(name).await?;
    let (mine, other) = (Agent::of(&cluster, MINE)?, Agent::of(&cluster, OTHER)?);
    cluster.create_location(name).await?;
    cluster.apply(&with(backup(name, name), "spec.source.nodeName", json!(MINE))).await?;
    let attempt = cluster.wait_complete(name).await?["status"]["assignment"]["attempt"].as_i64().unwrap();
    denied(other.write_status("etcdb", name, execution(MINE, "Backup", attempt)).await, "denied_backup_of_other_node")?;
    let ahead = execution(MINE, "Backup", attempt + 1);
    invalid(mine.write_status("etcdb", name, ahead).await, "invalid_execution_without_assignment")?;
    let import = execution(OTHER, "Import", 0);
    invalid(other.write_status("etcdb", name, import).await, "invalid_import_over_execution")?;
    denied(mine.write_status("etcdb", name, json!({"phase": "Complete!"})).await, "denied_backup_status")?;
    cluster.shutdown().await
}

const ARCHIVE: &str = "20260101-000000-0123abcd";

fn imported(value: &str) -> Value {
    json!({"etcd.lifeboat.dev/imported": value})
}

#[tokio::test]
async fn an_agent_creates_only_records_of_archives() -> Result<()> {
    let name = "onlyrecords";
    let cluster = Plain.attach(name).await?;
    let agent = Agent::of(&cluster, MINE)?;
    for annotations in [json!({}), imported("yes"), imported(&format!("{ARCHIVE}/../x"))] {
        denied(agent.create_backup(name, annotations).await, "denied_backup_by_agent")?;
    }
    let mut asking = imported(ARCHIVE);
    asking["etcd.lifeboat.dev/delete-archive"] = json!(ARCHIVE);
    denied(agent.create_backup(name, asking).await, "denied_record_with_request")?;
    agent.create_backup(name, imported(ARCHIVE)).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn an_agent_fills_in_a_record_only_as_its_own_import() -> Result<()> {
    let name = "filledin";
    let cluster = Plain.attach(name).await?;
    cluster.create_location(name).await?;
    // A listing would report the archive as missing.
    cluster.wait_until("etcdbl", name, |location| location["status"]["catalog"]["fullPassTime"].is_string()).await?;
    let agent = Agent::of(&cluster, MINE)?;
    agent.create_backup(name, imported(ARCHIVE)).await?;
    let fill = async |node: &str, task: &str, attempt: i64| {
        let error = json!({"reason": "ArchiveCorrupt", "message": "filled in by a test"});
        agent.write_status("etcdb", name, with(execution(node, task, attempt), "execution.result.error", error)).await
    };
    denied(fill(OTHER, "Import", 0).await, "denied_import_of_other_node")?;
    invalid(fill(MINE, "Import", 1).await, "invalid_execution_without_assignment")?;
    invalid(fill(MINE, "Backup", 0).await, "invalid_execution_without_assignment")?;
    fill(MINE, "Import", 0).await?;
    let failed = cluster.wait_true("etcdb", name, "Failed").await?;
    ensure!(message(&failed, "Ready") == "filled in by a test", "{failed:#}");
    cluster.shutdown().await
}

#[tokio::test]
async fn an_agent_reports_only_its_own_progress_in_a_restore() -> Result<()> {
    let name = "progress";
    let cluster = Plain.attach(name).await?;
    cluster.apply(&member_restore(name, "m0", 1)).await?;
    let (mine, other) = (Agent::of(&cluster, MINE)?, Agent::of(&cluster, OTHER)?);
    let nodes = |nodes: &[&str]| {
        let entries: Vec<Value> = nodes.iter().map(|node| json!({"nodeName": node, "step": "1/10 Stage"})).collect();
        json!({"nodes": entries})
    };
    mine.write_status("etcdr", name, nodes(&[MINE])).await?;
    other.write_status("etcdr", name, nodes(&[MINE, OTHER])).await?;
    for foreign in [nodes(&[OTHER]), nodes(&[]), nodes(&[MINE, "m9", OTHER])] {
        denied(other.write_status("etcdr", name, foreign).await, "denied_progress_of_other_node")?;
    }
    denied(mine.write_status("etcdr", name, json!({"decision": "Commit"})).await, "denied_restore_status")?;
    cluster.shutdown().await
}

#[tokio::test]
async fn an_agent_cannot_delete_cancel_or_list_secrets() -> Result<()> {
    let name = "agentrbac";
    let cluster = Plain.attach(name).await?;
    cluster.apply(&backup(name, "nowhere")).await?;
    cluster.apply(&member_restore(name, "m0", 1)).await?;
    let agent = Agent::of(&cluster, MINE)?;
    for args in [
        &["delete", "etcdb", name][..],
        &["get", "secrets"],
        &["delete", "etcdr", name],
        &["patch", "etcdr", name, "--type=merge", "-p", r#"{"spec":{"cancel":true}}"#],
        &["create", "configmap", name],
    ] {
        ensure_names(&refusal(agent.kubectl(args).await)?, &["is forbidden: User"])?;
    }
    cluster.shutdown().await
}

fn as_operator(cluster: &TestCluster) -> String {
    format!("--as=system:serviceaccount:{}:lifeboat-operator", cluster.namespace)
}

#[tokio::test]
async fn the_operator_cannot_read_secrets() -> Result<()> {
    let cluster = Plain.attach("operatorrbac").await?;
    let secret = "secret/lifeboat-installation";
    for args in [["get", "secrets"], ["get", secret], ["delete", secret], ["get", "configmaps"], ["get", "nodes"]] {
        forbidden(cluster.kubectl(&[&as_operator(&cluster), args[0], args[1]]).await)?;
    }
    Ok(())
}

/// With `workers.restart.enabled` the operator may create privileged pods.
#[tokio::test]
async fn the_operator_creates_only_the_pod_that_the_chart_describes() -> Result<()> {
    let cluster = Plain.attach("workerpod").await?;
    // There is no controller manager to create it.
    cluster.kubectl(&["create", "serviceaccount", "default"]).await?;
    let show = async |template: &str| -> Result<Vec<Value>> {
        cluster.render(&["--set", "workers.restart.enabled=true", "--show-only", template]).await
    };
    cluster.apply(&json!({"apiVersion": "v1", "kind": "List", "items": show("templates/workers.yaml").await?})).await?;
    let rendered = show("templates/operator.yaml").await?;
    let deployment = rendered.iter().find(|object| object["kind"] == "Deployment").context("no operator")?;
    let env = deployment["spec"]["template"]["spec"]["containers"][0]["env"].as_array().context("no environment")?;
    let described = env.iter().find(|variable| variable["name"] == "LIFEBOAT_WORKER_POD").context("no pod")?;
    let mut spec: Value = serde_json::from_str(described["value"].as_str().unwrap_or_default())?;
    spec["nodeName"] = json!("worker");
    spec["containers"][0]["args"] = json!(["restart-kubelet", "--unless-since", "2026-01-01T00:00:00Z"]);

    let user = as_operator(&cluster);
    let make = async |spec: &Value| -> Result<String> {
        let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p"}, "spec": spec});
        let args = ["-n", &cluster.namespace, &user, "create", "--dry-run=server", "--validate=false", "-f", "-"];
        cluster.bed.kubectl_with_input(&args, &pod.to_string()).await
    };
    let changed = |key: &str, value: Value| {
        let mut other = spec.clone();
        other["containers"][0][key] = value;
        other
    };
    let shell = changed("command", json!(["/bin/sh"]));
    eventually("the policy to be in force", LIMIT, async || {
        policy_message(&refusal(make(&shell).await)?).map(|_message| Some(()))
    })
    .await?;
    make(&spec).await.context("the pod that the chart describes")?;
    for other in [
        shell,
        changed("image", json!("busybox")),
        changed("args", json!(["enter-host", "--", "/bin/sh"])),
        with(spec.clone(), "volumes", json!([{"name": "root", "hostPath": {"path": "/"}}])),
    ] {
        denied(make(&other).await, "denied_other_pod")?;
    }
    Ok(())
}

/// Lets the user `name` write restores, and returns the flag to act as that user.
async fn restore_writer(cluster: &TestCluster, name: &str) -> Result<String> {
    let rbac = "rbac.authorization.k8s.io";
    let role = json!({"apiVersion": "v1", "kind": "List", "items": [
        {"apiVersion": format!("{rbac}/v1"), "kind": "Role", "metadata": {"name": name},
         "rules": [{"apiGroups": ["etcd.lifeboat.dev"], "resources": ["etcdrestores"],
             "verbs": ["get", "create", "patch", "update"]}]},
        {"apiVersion": format!("{rbac}/v1"), "kind": "RoleBinding", "metadata": {"name": name},
         "roleRef": {"apiGroup": rbac, "kind": "Role", "name": name},
         "subjects": [{"apiGroup": rbac, "kind": "User", "name": name}]}]});
    cluster.apply(&role).await?;
    Ok(format!("--as={name}"))
}

#[tokio::test]
async fn approving_a_restore_needs_its_own_permission_and_cancelling_does_not() -> Result<()> {
    let name = "approver";
    let cluster = Plain.attach(name).await?;
    cluster.apply(&member_restore(name, "m0", 1)).await?;
    let user = restore_writer(&cluster, name).await?;
    let patch =
        async |patch: &str| cluster.kubectl(&[&user, "patch", "etcdr", name, "--type=merge", "-p", patch]).await;
    denied(patch(r#"{"spec":{"approval":"ab12-cd34"}}"#).await, "denied_approval")?;
    patch(r#"{"spec":{"cancel":true}}"#).await?;
    cluster.shutdown().await
}

#[tokio::test]
async fn naming_the_source_of_a_restore_needs_permission_to_use_it() -> Result<()> {
    let name = "creator";
    let cluster = Plain.attach(name).await?;
    let user = restore_writer(&cluster, name).await?;
    for (snapshot, from) in [
        ("denied_use_of_backup", json!({"backupRef": {"name": "audit"}})),
        ("denied_use_of_schedule", json!({"latest": {"scheduleRef": {"name": "nightly"}}})),
        (
            "denied_use_of_location",
            json!({"archive": {"locationRef": {"name": "offsite"}, "backupId": "20261124-020304-00000001"}}),
        ),
    ] {
        let object = restore(name, json!({"cluster": {"from": from}}));
        let args = ["-n", cluster.namespace.as_str(), &user, "create", "-f", "-"];
        denied(cluster.bed.kubectl_with_input(&args, &object.to_string()).await, snapshot)?;
    }
    Ok(())
}
