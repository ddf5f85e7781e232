//! `location`: lists and describes the locations.

use kube::ResourceExt;
use lifeboat_cli::rows::{Described, LocationRow, describe, location_table, yes_no};
use lifeboat_crds::{EtcdBackupLocation, EtcdBackupLocationSpec, Quantity};
use serde_json::json;

use crate::cli::LocationCommand;
use crate::cluster::ClusterConnection;
use crate::description::{ObjectHistory, all_or_one, only_one, readable, readiness, time_and_age};
use crate::failure::CommandFailure;
use crate::freshness::{location_staleness, operator_staleness};
use crate::observed::{ObservedInstallation, fetch_observed};
use crate::output::{CommandAnswer, render};

pub async fn run_location_command(
    cluster: &ClusterConnection,
    command: LocationCommand,
    width: usize,
) -> Result<CommandAnswer, CommandFailure> {
    let observed = fetch_observed(cluster).await?;
    let locations = readable(observed.locations.clone()?);
    let text = match command {
        LocationCommand::List { location, output } => {
            let locations = all_or_one(locations, location.as_deref(), "location")?;
            let rows: Vec<LocationRow> = locations.iter().map(|location| location_row(location, &observed)).collect();
            render(output.output, &location_table(&rows), &rows)?
        }
        LocationCommand::Describe { location, output } => {
            let location = only_one(locations, location.as_deref(), "location")?;
            let (row, status) = (location_row(&location, &observed), location.status.clone().unwrap_or_default());
            let history = ObjectHistory::fetch(cluster, &location, &status.conditions).await;
            let text = describe(&fields(&location, &row, &observed), width) + &history.text();
            let details = history.details(json!({"spec": location.spec, "backups": status.backups,
                "lastProbeTime": status.last_probe_time, "owner": status.owner}));
            render(output.output, &text, &Described { row, details })?
        }
    };
    Ok(CommandAnswer::well(text))
}

fn location_row(location: &EtcdBackupLocation, observed: &ObservedInstallation) -> LocationRow {
    let conditions = location.status.as_ref().map_or(&[][..], |status| &status.conditions);
    let staleness = operator_staleness(observed).map(|stale| stale.message);
    let (is_available, message) =
        readiness(conditions, staleness.or_else(|| location_staleness(location, observed.now)));
    let is_encrypted = location.spec.encryption.is_some();
    LocationRow { name: location.name_any(), store: store(&location.spec), is_encrypted, is_available, message }
}

fn store(spec: &EtcdBackupLocationSpec) -> Option<String> {
    let s3 = spec.s3.as_ref().map(|s3| format!("s3://{}/{}", s3.bucket, s3.prefix));
    let azure = spec.azure.as_ref().map(|azure| format!("az://{}/{}", azure.container, azure.prefix));
    let gcs = spec.gcs.as_ref().map(|gcs| format!("gs://{}/{}", gcs.bucket, gcs.prefix));
    let directory =
        spec.directory.as_ref().map(|directory| format!("mount {}/{}", directory.mount, directory.sub_path));
    s3.or(azure).or(gcs).or(directory).map(|store| store.trim_end_matches('/').to_owned())
}

fn fields(
    location: &EtcdBackupLocation,
    row: &LocationRow,
    observed: &ObservedInstallation,
) -> [(&'static str, Option<String>); 10] {
    let status = location.status.clone().unwrap_or_default();
    let size = |bytes: i64| Quantity::human(u64::try_from(bytes).unwrap_or(0));
    let recipients = location.spec.encryption.as_ref().map(|encryption| encryption.recipients.join(", "));
    let listed = status.catalog.and_then(|listing| listing.time);
    [
        ("Name", Some(row.name.clone())),
        ("Store", row.store.clone()),
        ("Endpoint", status.endpoint),
        ("Access", Some(format!("{:?}", location.spec.access_mode))),
        ("Encryption", Some(recipients.unwrap_or_else(|| "none".to_owned()))),
        ("Available", Some(row.is_available.map_or_else(|| "unknown".to_owned(), yes_no))),
        ("Last checked", status.last_probe_time.map(|time| time_and_age(time.0, observed.now))),
        ("Last listed", listed.map(|time| time_and_age(time.0, observed.now))),
        ("Backups listed", status.backups.map(|backups| format!("{} ({})", backups.count, size(backups.bytes)))),
        ("Message", row.message.clone()),
    ]
}
