//! `backup describe`. It is also `backup logs`, so it shows the failed attempts and the events.

use kube::ResourceExt;
use lifeboat_cli::rows::{Described, describe, table};
use lifeboat_cli::time::format_time;
use lifeboat_crds::backup::FailedAttempt;
use lifeboat_crds::{EtcdBackup, label};
use serde_json::json;

use super::list::backup_row;
use crate::cli::OutputArguments;
use crate::cluster::ClusterConnection;
use crate::description::{ObjectHistory, ready_message};
use crate::failure::CommandFailure;
use crate::output::{CommandAnswer, render};

pub async fn run_describe(
    cluster: &ClusterConnection,
    backup: &EtcdBackup,
    output: OutputArguments,
    width: usize,
) -> Result<CommandAnswer, CommandFailure> {
    let (row, status) = (backup_row(backup), backup.status.clone().unwrap_or_default());
    let history = ObjectHistory::fetch(cluster, backup, &status.conditions).await;
    let retention = match backup.labels().get(label::SCHEDULE) {
        Some(schedule) => format!("that of schedule {schedule}"),
        None => "none; the backup is kept until you delete it".to_owned(),
    };
    let mut fields = row.fields(cluster.time().await?);
    fields.extend([
        ("Location", Some(backup.spec.location_ref.name.clone())),
        ("Manifest", status.archive.clone()),
        ("Duration", status.duration.clone()),
        ("Retention", Some(retention)),
        ("Message", ready_message(&status.conditions)),
    ]);
    let mut text = describe(&fields, width);
    if !status.attempts.is_empty() {
        let header = ["ATTEMPT", "TIME", "NODE", "REASON", "MESSAGE"];
        text += &format!("\nFailed attempts:\n{}", table("attempts", header, status.attempts.iter().map(attempt_row)));
    }
    text += &history.text();
    let details = history.details(json!({"location": backup.spec.location_ref.name, "manifest": status.archive,
        "attempts": status.attempts, "failure": status.failure, "expiry": status.expiry}));
    Ok(CommandAnswer::well(render(output.output, &text, &Described { row, details })?))
}

fn attempt_row(FailedAttempt { attempt, node_name, error, time }: &FailedAttempt) -> [Option<String>; 5] {
    [attempt.to_string(), format_time(time.0), node_name.to_string(), error.reason.clone(), error.message.clone()]
        .map(Some)
}
