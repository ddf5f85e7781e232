//! `backup create`: runs a schedule, or creates an EtcdBackup that belongs to none.
//!
//! A named backup is usually taken before something risky, and is expected to be there afterwards. So it never joins a
//! schedule, whose retention could delete it within the hour.

use kube::ResourceExt;
use lifeboat_cli::progress::{ProgressPrinter, notice};
use lifeboat_cli::selector::LATEST;
use lifeboat_crds::location::AccessMode;
use lifeboat_crds::{API_VERSION, EtcdBackup, EtcdBackupLocation, EtcdBackupSchedule, EtcdBackupSpec, ObjectName};
use serde_json::json;

use super::run::{NOT_STARTED, PATIENCE, PAUSE, moment, outcome, run_schedule};
use crate::cli::CreateBackupArguments;
use crate::cluster::ClusterConnection;
use crate::description::only_one;
use crate::failure::CommandFailure;
use crate::output::CommandAnswer;

/// How the admission policy of the role lifeboat-daily refuses a second run.
const RUN_LIMIT: &str = "only once between two scheduled runs";

pub async fn run_create(
    cluster: &ClusterConnection,
    arguments: &CreateBackupArguments,
) -> Result<CommandAnswer, CommandFailure> {
    let CreateBackupArguments { name, schedule, location, wait } = arguments;
    if name.as_deref() == Some(LATEST) {
        let message = "other commands read `latest` as the newest backup. Choose another name, or omit the name";
        return Err(CommandFailure::Usage(message.to_owned()));
    }
    let schedule: Option<EtcdBackupSchedule> = match (schedule, location) {
        (Some(name), _) => Some(cluster.get_as(name).await?),
        (None, Some(_)) => None,
        (None, None) => {
            let mut all = cluster.read::<EtcdBackupSchedule>("").await?;
            all.items.pop().filter(|_| all.items.is_empty() && all.unreadable.is_empty())
        }
    };
    if let (None, None, Some(schedule)) = (name, location, &schedule) {
        notice(&format!("Running schedule {}, whose retention applies to this backup.", schedule.name_any()));
        match run_schedule(cluster, &schedule.name_any(), *wait).await {
            Err(CommandFailure::Refused(why)) if why.contains(RUN_LIMIT) => {
                notice("Your role may not run the schedule again yet, so this backup will not belong to it.");
            }
            answer => return answer,
        }
    }
    let template = schedule.map(|schedule| schedule.spec.template.spec.in_whole_bytes());
    let location = location.as_deref().or(template.as_ref().map(|spec| spec.location_ref.name.as_str()));
    let location = writable_location(cluster.read::<EtcdBackupLocation>("").await?.items, location)?;
    let location_ref = ObjectName { name: location.clone() };
    let spec = match template {
        Some(template) => EtcdBackupSpec { location_ref, ..template },
        None => EtcdBackupSpec::to(location_ref),
    };
    let name = match name {
        Some(name) => name.clone(),
        None => format!("manual-{}", cluster.time().await?.strftime("%Y%m%d-%H%M%S")),
    };
    let metadata = json!({"name": name, "namespace": cluster.namespace});
    let object = json!({"apiVersion": API_VERSION, "kind": "EtcdBackup", "metadata": metadata, "spec": spec});
    cluster.create::<EtcdBackup>(object).await?;
    let requested = format!(
        "Requested backup {name} in location {location}. No retention applies to it: it is kept until you delete it."
    );
    if !wait {
        let text = format!("{requested}\nTo see its status: kubectl lifeboat backup describe {name}\n");
        return Ok(CommandAnswer::well(text));
    }
    notice(&requested);
    wait_for_backup(cluster, &name).await
}

fn writable_location(mut locations: Vec<EtcdBackupLocation>, name: Option<&str>) -> Result<String, CommandFailure> {
    let is_writable = |location: &EtcdBackupLocation| location.spec.access_mode == AccessMode::ReadWrite;
    if name.is_none() && locations.iter().any(is_writable) {
        locations.retain(is_writable);
    }
    let location = only_one(locations, name, "location").map_err(|failure| match failure {
        CommandFailure::Usage(several) => CommandFailure::Usage(format!("{several}. Add --location or --schedule")),
        other => other,
    })?;
    if !is_writable(&location) {
        let name = location.name_any();
        return Err(CommandFailure::NotDone(format!("location {name} is read-only. Choose another with --location")));
    }
    Ok(location.name_any())
}

/// Once the operator has seen the backup, it ends it within the backup's own timeout.
async fn wait_for_backup(cluster: &ClusterConnection, name: &str) -> Result<CommandAnswer, CommandFailure> {
    let (mut progress, started) = (ProgressPrinter::new(), std::time::Instant::now());
    let answer = loop {
        let backup = match cluster.get_as::<EtcdBackup>(name).await {
            Ok(backup) if backup.has_ended() => break Ok(outcome(&[&backup])),
            Ok(backup) => backup,
            Err(failure) => break Err(failure),
        };
        let is_seen = backup.status.as_ref().is_some_and(|status| !status.conditions.is_empty());
        if !is_seen && started.elapsed() > PATIENCE.unsigned_abs() {
            break Ok(CommandAnswer { text: NOT_STARTED.to_owned(), is_well: false });
        }
        progress.show(&moment(&backup));
        tokio::time::sleep(PAUSE).await;
    };
    progress.clear();
    answer
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_chart_refuses_a_second_run_with_the_expected_words() {
        assert!(include_str!("../../../charts/lifeboat/templates/daily-policy.yaml").contains(RUN_LIMIT));
    }

    #[test]
    fn the_only_location_that_can_be_written_is_the_default() {
        let location = |name: &str, mode: &str| -> EtcdBackupLocation {
            serde_json::from_value(json!({"apiVersion": API_VERSION, "kind": "EtcdBackupLocation",
                "metadata": {"name": name}, "spec": {"s3": {"bucket": "abc"}, "accessMode": mode}}))
            .unwrap()
        };
        let all = [location("old", "ReadOnly"), location("a", "ReadWrite"), location("b", "ReadWrite")];
        let chosen = |count: usize, name| writable_location(all[..count].to_vec(), name).map_err(|e| e.exit_code());
        assert_eq!((chosen(2, None), chosen(3, Some("b"))), (Ok("a".to_owned()), Ok("b".to_owned())));
        assert_eq!(chosen(3, None), Err(2));
        for (count, name) in [(0, None), (1, None), (3, Some("old")), (3, Some("c"))] {
            assert_eq!(chosen(count, name), Err(1), "{count} {name:?}");
        }
    }
}
