//! `list`, `pin` and `unpin`: the backups, and which of them stay for ever.

use std::time::Duration;

use jiff::Timestamp;
use lifeboat_crds::backup::ExpiryDecision;
use lifeboat_crds::condition::find;
use lifeboat_crds::{ConditionType, EtcdBackup, label};
use serde_json::json;

use crate::cli::{ListArguments, PinBackupArguments};
use crate::cluster::{ClusterConnection, ReadableObjects, parse_all};
use crate::failure::CommandFailure;
use crate::output::{CommandAnswer, document, object_list};
use lifeboat_decisions::screen::{ScreenText, age};

/// An agent writes a pin within seconds.
const PIN_LOOKS: u32 = 60;

/// Lists backups.
pub async fn run_list(
    cluster: &ClusterConnection,
    arguments: &ListArguments,
    width: usize,
) -> Result<CommandAnswer, CommandFailure> {
    let labels = arguments.schedule.as_ref().map(|name| format!("{}={name}", label::SCHEDULE)).unwrap_or_default();
    let objects = cluster.list::<EtcdBackup>(&labels).await?;
    if let Some(format) = arguments.output.output {
        return Ok(CommandAnswer::well(document(format, &object_list(objects))?));
    }
    let now = cluster.time().await?;
    Ok(CommandAnswer::well(list_screen(parse_all(objects), now, width)))
}

fn time_of(backup: &EtcdBackup) -> Option<Timestamp> {
    let completed = backup.status.as_ref().and_then(|status| status.completion_time.as_ref());
    completed.or(backup.metadata.creation_timestamp.as_ref()).map(|time| time.0)
}

fn list_screen(backups: ReadableObjects<EtcdBackup>, now: Timestamp, width: usize) -> String {
    let ReadableObjects { mut items, unreadable } = backups;
    items.sort_by_key(|backup| std::cmp::Reverse(time_of(backup)));
    let mut screen = ScreenText::new(width);
    if items.is_empty() {
        screen.paragraph("There are no backups.");
    } else {
        let rows: Vec<[String; 7]> = items.iter().map(|backup| row(backup, now)).collect();
        screen.table(["BACKUP", "STATUS", "AGE", "SIZE", "VERIFIED", "SCHEDULE", "KEPT"], &rows);
    }
    if !unreadable.is_empty() {
        screen.paragraph(&format!(
            "Not shown, because another version of Lifeboat wrote them: {}",
            unreadable.join(", ")
        ));
    }
    screen.into_text()
}

fn row(backup: &EtcdBackup, now: Timestamp) -> [String; 7] {
    let status = backup.status.clone().unwrap_or_default();
    let or_dash = |value: Option<String>| value.unwrap_or_else(|| "-".to_owned());
    let schedule = backup.metadata.labels.as_ref().and_then(|labels| labels.get(label::SCHEDULE).cloned());
    [
        or_dash(backup.metadata.name.clone()),
        or_dash(status.phase.clone()),
        or_dash(time_of(backup).map(|time| age(time, now))),
        or_dash(status.size.as_ref().map(ToString::to_string)),
        or_dash(status.verification.as_ref().map(|verification| verification.level.as_str().to_owned())),
        schedule.or(status.purpose.clone()).unwrap_or_else(|| "manual".to_owned()),
        or_dash(keeping(backup)),
    ]
}

/// Why it stays, or that it goes.
fn keeping(backup: &EtcdBackup) -> Option<String> {
    let status = backup.status.as_ref()?;
    let pin = find(&status.conditions, ConditionType::Pinned).filter(|pin| pin.status == "True");
    if let Some(pin) = pin {
        return Some(format!("pinned: {}", pin.message));
    }
    let expiry = status.expiry.as_ref()?;
    let reasons = expiry.reasons.join(", ");
    Some(match expiry.decision {
        ExpiryDecision::Keep => reasons,
        ExpiryDecision::Expire => format!("to be deleted: {reasons}"),
    })
}

/// Pins a backup, and waits until the pin lies beside the archive: only then it holds.
pub async fn run_pin(
    cluster: &ClusterConnection,
    arguments: &PinBackupArguments,
) -> Result<CommandAnswer, CommandFailure> {
    let PinBackupArguments { backup, reason } = arguments;
    write_pin(cluster, backup, reason).await?;
    let is_held = |found: &EtcdBackup| pin_of(found).is_some_and(|held| reason.starts_with(held));
    let said = format!("{backup} is pinned, and is kept until you unpin it: {reason}\n");
    settled(cluster, backup, said, is_held).await
}

/// Takes a pin away, whoever set it.
pub async fn run_unpin(cluster: &ClusterConnection, backup: &str) -> Result<CommandAnswer, CommandFailure> {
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
pub fn pin_of(backup: &EtcdBackup) -> Option<&str> {
    let pin = find(&backup.status.as_ref()?.conditions, ConditionType::Pinned)?;
    (pin.status == "True").then_some(pin.message.as_str())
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_stands_first_and_each_says_why_it_stays() {
        let now = "2026-11-24T12:00:00Z".parse().unwrap();
        let backup = |name: &str, schedule: Option<&str>, status: serde_json::Value| -> EtcdBackup {
            let labels = schedule.map(|schedule| json!({label::SCHEDULE: schedule}));
            serde_json::from_value(json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdBackup",
                "metadata": {"name": name, "labels": labels}, "spec": {"locationRef": {"name": "l"}},
                    "status": status}))
            .unwrap()
        };
        let pinned = json!([{"type": "Pinned", "status": "True", "reason": "Pinned", "message": "audit \u{1b}[31m",
            "lastTransitionTime": now}]);
        let expiry = json!({"decision": "Keep", "reasons": ["last 7", "daily"], "policyGeneration": 1, "passId": ""});
        let items = vec![
            backup("old", None, json!({"completionTime": "2026-11-23T12:00:00Z", "conditions": pinned})),
            backup(
                "new",
                Some("nightly"),
                json!({"completionTime": "2026-11-24T11:00:00Z", "phase": "Complete", "expiry": expiry}),
            ),
            backup("before-upgrade", None, json!({"completionTime": "2026-11-22T12:00:00Z", "purpose": "Safety"})),
        ];
        assert_eq!(
            list_screen(ReadableObjects { items, unreadable: vec!["odd".into()] }, now, 100),
            "\
BACKUP           STATUS     AGE   SIZE   VERIFIED   SCHEDULE   KEPT
new              Complete   1h    -      -          nightly    last 7, daily
old              -          24h   -      -          manual     pinned: audit \\u{1b}[31m
before-upgrade   -          2d    -      -          Safety     -
Not shown, because another version of Lifeboat wrote them: odd
"
        );
        assert_eq!(list_screen(ReadableObjects::default(), now, 100), "There are no backups.\n");
    }
}
