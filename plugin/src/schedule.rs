//! `schedule`: lists, describes, pauses, resumes and runs schedules.

use jiff::Timestamp;
use kube::ResourceExt;
use lifeboat_cli::output::printable_lines;
use lifeboat_cli::rows::{Described, describe, table, yes_no};
use lifeboat_cli::time::format_time;
use lifeboat_crds::{EtcdBackupSchedule, Quantity};
use lifeboat_decisions::retention::describe_policy;
use serde::Serialize;
use serde_json::json;

use crate::backup::run::run_schedule;
use crate::cli::{OutputArguments, RunScheduleArguments, ScheduleCommand};
use crate::cluster::ClusterConnection;
use crate::description::{ObjectHistory, all_or_one, only_one, readable, readiness, time_and_age};
use crate::failure::CommandFailure;
use crate::freshness::{next_run, next_run_text, operator_staleness};
use crate::observed::{ObservedInstallation, fetch_observed};
use crate::output::{CommandAnswer, render};

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct ScheduleRow {
    name: String,
    schedule: String,
    time_zone: String,
    location: String,
    is_paused: bool,
    last_success_time: Option<Timestamp>,
    next_run_time: Option<Timestamp>,
    /// Absent if it is not known, or the status is stale.
    is_ready: Option<bool>,
    message: Option<String>,
}

pub async fn run_schedule_command(
    cluster: &ClusterConnection,
    command: ScheduleCommand,
    width: usize,
) -> Result<CommandAnswer, CommandFailure> {
    match command {
        ScheduleCommand::List { schedule, output } => run_list(cluster, schedule.as_deref(), output).await,
        ScheduleCommand::Describe { schedule, output } => {
            run_describe(cluster, schedule.as_deref(), output, width).await
        }
        ScheduleCommand::Pause { schedule } => set_paused(cluster, schedule.as_deref(), true).await,
        ScheduleCommand::Resume { schedule } => set_paused(cluster, schedule.as_deref(), false).await,
        ScheduleCommand::Run(RunScheduleArguments { schedule, wait, is_backup_spelling }) => {
            let found = find_schedule(cluster, schedule.as_deref()).await.map_err(|failure| match failure {
                CommandFailure::NotFound(missing) if is_backup_spelling && schedule.is_some() => {
                    CommandFailure::NotFound(format!("{missing}. To see the commands: kubectl lifeboat backup --help"))
                }
                other => other,
            });
            run_schedule(cluster, &found?.name_any(), wait).await
        }
    }
}

async fn find_schedule(cluster: &ClusterConnection, name: Option<&str>) -> Result<EtcdBackupSchedule, CommandFailure> {
    match name {
        Some(name) => cluster.get_as(name).await,
        None => only_one(readable(cluster.read("").await?), None, "schedule"),
    }
}

fn schedule_row(schedule: &EtcdBackupSchedule, observed: &ObservedInstallation) -> ScheduleRow {
    let status = schedule.status.clone().unwrap_or_default();
    let (is_ready, message) = readiness(&status.conditions, operator_staleness(observed).map(|stale| stale.message));
    ScheduleRow {
        name: schedule.name_any(),
        schedule: schedule.spec.schedule.clone(),
        time_zone: schedule.spec.time_zone.clone(),
        location: schedule.spec.template.spec.location_ref.name.clone(),
        is_paused: schedule.spec.suspend,
        last_success_time: status.last_success_time.map(|time| time.0),
        next_run_time: next_run(schedule),
        is_ready,
        message,
    }
}

async fn run_list(
    cluster: &ClusterConnection,
    name: Option<&str>,
    output: OutputArguments,
) -> Result<CommandAnswer, CommandFailure> {
    let observed = fetch_observed(cluster).await?;
    let schedules = all_or_one(readable(observed.schedules.clone()?), name, "schedule")?;
    let rows: Vec<ScheduleRow> = schedules.iter().map(|schedule| schedule_row(schedule, &observed)).collect();
    let cells = rows.iter().zip(&schedules).map(|(row, schedule)| {
        [
            Some(row.name.clone()),
            Some(row.schedule.clone()),
            Some(row.location.clone()),
            row.last_success_time.map(format_time),
            next_run_text(schedule, observed.now),
            row.is_ready.map(yes_no),
            row.message.clone().filter(|_| row.is_ready != Some(true)),
        ]
    });
    let text = table("schedules", ["NAME", "SCHEDULE", "LOCATION", "LAST SUCCESS", "NEXT", "READY", "MESSAGE"], cells);
    Ok(CommandAnswer::well(render(output.output, &text, &rows)?))
}

async fn run_describe(
    cluster: &ClusterConnection,
    name: Option<&str>,
    output: OutputArguments,
    width: usize,
) -> Result<CommandAnswer, CommandFailure> {
    let observed = fetch_observed(cluster).await?;
    let schedule = only_one(readable(observed.schedules.clone()?), name, "schedule")?;
    let (row, status) = (schedule_row(&schedule, &observed), schedule.status.clone().unwrap_or_default());
    let history = ObjectHistory::fetch(cluster, &schedule, &status.conditions).await;
    let size = |bytes: i64| Quantity::human(u64::try_from(bytes).unwrap_or(0));
    let fields = [
        ("Name", Some(row.name.clone())),
        ("Schedule", Some(format!("{} ({})", row.schedule, row.time_zone))),
        ("Runs", status.description.clone()),
        ("Location", Some(row.location.clone())),
        ("Retention", Some(describe_policy(&schedule.spec.retention))),
        ("Backups kept", status.retained.as_ref().map(|kept| format!("{} ({})", kept.count, size(kept.bytes)))),
        ("Last backup", status.last_backup_ref.as_ref().map(|backup| backup.name.clone())),
        ("Last success", row.last_success_time.map(|time| time_and_age(time, observed.now))),
        ("Failures in a row", status.consecutive_failures.filter(|count| *count > 0).map(|count| count.to_string())),
        ("Next run", next_run_text(&schedule, observed.now)),
        ("Ready", Some(row.is_ready.map_or_else(|| "unknown".to_owned(), yes_no))),
        ("Message", row.message.clone()),
    ];
    let text = describe(&fields, width) + &history.text();
    let details = history.details(json!({"spec": schedule.spec, "retained": status.retained,
        "upcomingRuns": status.upcoming_runs, "rehearsal": status.rehearsal}));
    Ok(CommandAnswer::well(render(output.output, &text, &Described { row, details })?))
}

async fn set_paused(
    cluster: &ClusterConnection,
    name: Option<&str>,
    is_paused: bool,
) -> Result<CommandAnswer, CommandFailure> {
    let schedule = find_schedule(cluster, name).await?;
    let name = schedule.name_any();
    cluster.patch::<EtcdBackupSchedule>(&name, json!({"spec": {"suspend": is_paused}})).await?;
    let mut text = if is_paused {
        format!(
            "Schedule {name} is paused, and starts no backups. To resume it: kubectl lifeboat schedule resume {name}\n"
        )
    } else {
        format!("Schedule {name} is active. Runs that were due while it was paused are skipped.\n")
    };
    if let Some(tool) = schedule.labels().get("app.kubernetes.io/managed-by") {
        text += &format!("This schedule is managed by {tool}, which may revert the change.\n");
    }
    Ok(CommandAnswer::well(printable_lines(&text)))
}
