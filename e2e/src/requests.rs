//! An EtcdRestore as people go through it: asked for, planned, approved.

use std::time::Duration;

use anyhow::{Context, Result};
use serde_json::{Value, json};

use crate::cluster::{TestCluster, condition, is_condition};

/// Within which there is a plan.
const PLANNED_WITHIN: Duration = Duration::from_secs(180);

/// Asks for the whole cluster from a backup.
pub fn restore(name: &str, from: &Value) -> Value {
    json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdRestore", "metadata": {"name": name},
        "spec": {"cluster": {"from": from}}})
}

/// The reason of a condition; empty where it is not there.
pub fn reason<'o>(object: &'o Value, type_: &str) -> &'o str {
    condition(object, type_).and_then(|condition| condition["reason"].as_str()).unwrap_or_default()
}

/// Waits for a plan that can be approved; the object, and the plan's code.
pub async fn planned(cluster: &TestCluster, name: &str) -> Result<(Value, String)> {
    let planned = cluster.wait_for("etcdr", name, PLANNED_WITHIN, |r| is_condition(r, "PlanReady", "True")).await?;
    let code = planned.pointer("/status/plan/approvalCode").and_then(Value::as_str).context("no code")?.to_owned();
    Ok((planned, code))
}

/// Approves the plan of this code.
pub async fn approve(cluster: &TestCluster, name: &str, code: &str) -> Result<()> {
    let patch = json!({"spec": {"approval": code}}).to_string();
    cluster.kubectl(&["patch", "etcdr", name, "--type=merge", "-p", &patch]).await.map(drop)
}
