//! `backup pin` and `backup unpin`.

use std::time::Duration;

use kube::ResourceExt;
use lifeboat_cli::selector::BackupSelector;
use lifeboat_crds::condition::find;
use lifeboat_crds::{ConditionType, EtcdBackup, label};
use lifeboat_decisions::screen::printable;
use serde_json::json;

use super::selection::{BackupPurpose, connect_to_backup_name};
use crate::cli::{ConnectionArguments, PinBackupArguments, Spelling};
use crate::cluster::ClusterConnection;
use crate::failure::CommandFailure;
use crate::output::CommandAnswer;

/// An agent writes a pin within seconds.
const PIN_LOOKS: u32 = 60;

/// Pins a backup, and waits until the pin lies beside the archive: only then it holds.
pub async fn run_pin(
    connection: &ConnectionArguments,
    arguments: &PinBackupArguments,
    spelling: Spelling,
) -> Result<CommandAnswer, CommandFailure> {
    let (cluster, backup) =
        &connect_to_backup_name(connection, &arguments.selector, spelling, BackupPurpose::Use).await?;
    let reason = match &arguments.reason {
        Some(reason) => reason.clone(),
        None => default_reason(cluster, backup).await?,
    };
    write_pin(cluster, backup, &reason).await?;
    let is_held = |found: &EtcdBackup| pin_of(found).is_some_and(|held| reason.starts_with(held));
    let said = format!(
        "{backup} is pinned ({}).\nIt is kept until you run: kubectl lifeboat backup unpin {backup}\n",
        printable(&reason)
    );
    settled(cluster, backup, said, is_held).await
}

/// Pinning again without a reason keeps the reason that somebody else gave.
async fn default_reason(cluster: &ClusterConnection, name: &str) -> Result<String, CommandFailure> {
    if let Some(reason) = pin_reason(&cluster.get_as(name).await?) {
        return Ok(reason.to_owned());
    }
    let date = cluster.time().await?.strftime("%Y-%m-%d");
    Ok(match cluster.user_name().await {
        Ok(user) if !user.is_empty() => format!("by {user} on {date}"),
        _ => format!("on {date}"),
    })
}

/// Takes a pin away, whoever set it.
pub async fn run_unpin(
    connection: &ConnectionArguments,
    selector: &BackupSelector,
    spelling: Spelling,
) -> Result<CommandAnswer, CommandFailure> {
    let (cluster, backup) = &connect_to_backup_name(connection, selector, spelling, BackupPurpose::Remove).await?;
    // The empty annotation also removes one that was found in the bucket.
    write_pin(cluster, backup, "").await?;
    let said = format!(
        "{backup} is no longer pinned. If it belongs to a schedule, that schedule's retention applies again.\n"
    );
    settled(cluster, backup, said, |found| pin_of(found).is_none()).await
}

/// Asks for a pin with these words, or for none. From then on nothing is deleted.
pub async fn write_pin(cluster: &ClusterConnection, backup: &str, words: &str) -> Result<(), CommandFailure> {
    cluster.patch::<EtcdBackup>(backup, json!({"metadata": {"annotations": {label::PIN: words}}})).await
}

/// The words of the pin that lies beside an archive.
fn pin_of(backup: &EtcdBackup) -> Option<&str> {
    let pin = find(&backup.status.as_ref()?.conditions, ConditionType::Pinned)?;
    (pin.status == "True").then_some(pin.message.as_str())
}

/// Why a backup is pinned, even if no agent has stored the pin yet.
pub fn pin_reason(backup: &EtcdBackup) -> Option<&str> {
    let requested = backup.annotations().get(label::PIN).map(String::as_str).filter(|reason| !reason.is_empty());
    requested.or_else(|| pin_of(backup))
}

async fn settled(
    cluster: &ClusterConnection,
    name: &str,
    said: String,
    is_settled: impl Fn(&EtcdBackup) -> bool,
) -> Result<CommandAnswer, CommandFailure> {
    let mut last = None;
    for _look in 0..PIN_LOOKS {
        let backup = cluster.get_as::<EtcdBackup>(name).await?;
        if is_settled(&backup) {
            return Ok(CommandAnswer::well(said));
        }
        let status = backup.status.unwrap_or_default();
        last = find(&status.conditions, ConditionType::Ready).map(|ready| ready.message.clone());
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    let last = last.unwrap_or_else(|| "no status yet".to_owned());
    Err(CommandFailure::NotDone(format!(
        "the change was requested, but no agent has applied it yet. It will be applied as soon as an agent is able to. \
         Status of {name}: {last}"
    )))
}
