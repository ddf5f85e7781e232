//! `restore list` and `restore describe`.

use std::cmp::Reverse;

use kube::ResourceExt;
use lifeboat_cli::rows::{Described, RestoreRow, describe, restore_table, table};
use lifeboat_crds::condition::find;
use lifeboat_crds::restore::NodeProgress;
use lifeboat_crds::{ConditionType, EtcdRestore};
use lifeboat_decisions::restore::has_ended;
use serde_json::json;

use super::outcome::outcome_text;
use super::plan_screen::plan_screen;
use super::{is_true, plan_of};
use crate::cli::OutputArguments;
use crate::cluster::ClusterConnection;
use crate::description::{ObjectHistory, readable, ready_message, time_and_age};
use crate::failure::CommandFailure;
use crate::output::{CommandAnswer, render};

/// All restores, newest first, or those with this name or ID.
async fn fetch_restores(cluster: &ClusterConnection, name: Option<&str>) -> Result<Vec<EtcdRestore>, CommandFailure> {
    let mut restores = readable(cluster.read::<EtcdRestore>("").await?);
    restores.sort_by_key(|restore| Reverse(restore.creation_timestamp().map(|time| time.0)));
    let Some(name) = name else { return Ok(restores) };
    restores.retain(|restore| restore.name_any() == name || restore_row(restore).restore_id.as_deref() == Some(name));
    if restores.is_empty() {
        return Err(CommandFailure::NotFound(format!(
            "there is no restore with the name or ID {name}. To see the restores: kubectl lifeboat restore list"
        )));
    }
    Ok(restores)
}

pub async fn run_list(
    cluster: &ClusterConnection,
    name: Option<&str>,
    output: OutputArguments,
) -> Result<CommandAnswer, CommandFailure> {
    let rows: Vec<RestoreRow> = fetch_restores(cluster, name).await?.iter().map(restore_row).collect();
    Ok(CommandAnswer::well(render(output.output, &restore_table(&rows), &rows)?))
}

fn restore_row(restore: &EtcdRestore) -> RestoreRow {
    let status = restore.status.clone().unwrap_or_default();
    let named = restore.spec.cluster.as_ref().and_then(|request| request.from.backup_ref.as_ref());
    let planned = plan_of(restore).and_then(|plan| plan.backup.as_ref()).map(|backup| backup.backup_id.clone());
    let approved = find(&status.conditions, ConditionType::Approved).filter(|approved| approved.status == "True");
    RestoreRow {
        name: Some(restore.name_any()),
        start_time: approved.map(|approved| approved.last_transition_time.0),
        message: ready_message(&status.conditions),
        restore_id: status.restore_id,
        phase: status.phase.unwrap_or_else(|| "Pending".to_owned()),
        backup: named.map(|backup| backup.name.clone()).or(status.backup_id).or(planned),
    }
}

pub async fn run_describe(
    cluster: &ClusterConnection,
    name: Option<&str>,
    output: OutputArguments,
    width: usize,
) -> Result<CommandAnswer, CommandFailure> {
    let restore = fetch_restores(cluster, name).await?.into_iter().next();
    let restore = restore.ok_or_else(|| CommandFailure::NotFound("there are no restores".to_owned()))?;
    let (row, status, now) = (restore_row(&restore), restore.status.clone().unwrap_or_default(), cluster.time().await?);
    let history = ObjectHistory::fetch(cluster, &restore, &status.conditions).await;
    let fields = [
        ("Name", row.name.clone()),
        ("ID", row.restore_id.clone()),
        ("Phase", Some(row.phase.clone())),
        ("Step", status.step.clone()),
        ("Backup", row.backup.clone()),
        ("Repairs", restore.spec.member.as_ref().map(|member| format!("the etcd member on {}", member.node_name))),
        ("Started", row.start_time.map(|time| time_and_age(time, now))),
        ("Outage", status.outage_seconds.map(|seconds| format!("{seconds} s"))),
        ("Message", row.message.clone()),
    ];
    let mut text = describe(&fields, width);
    if !status.nodes.is_empty() {
        let row = |node: &NodeProgress| [Some(node.node_name.to_string()), node.step.clone(), node.message.clone()];
        text += &format!("\n{}", table("nodes", ["NODE", "STEP", "MESSAGE"], status.nodes.iter().map(row)));
    }
    if has_ended(&restore) {
        text += &outcome_text(&restore);
    } else if status.plan.is_some() && !is_true(&restore, ConditionType::Approved) {
        text += &format!("\n{}", plan_screen(&restore, now, width));
    }
    text += &history.text();
    let details = history.details(json!({"spec": restore.spec, "plan": status.plan, "nodes": status.nodes,
        "checks": status.checks, "safetyBackup": status.safety_backup, "outageSeconds": status.outage_seconds}));
    Ok(CommandAnswer::well(render(output.output, &text, &Described { row, details })?))
}
