//! Runs a schedule now, by its annotation, and follows the run.

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use kube::api::ObjectMeta;
use lifeboat_crds::condition::{find, is_true};
use lifeboat_crds::{ConditionType, EtcdBackup, EtcdBackupSchedule, label};
use serde_json::json;

use crate::cluster::ClusterConnection;
use crate::failure::CommandFailure;
use crate::output::CommandAnswer;
use lifeboat_cli::progress::{ProgressMoment, ProgressPrinter, bar};

/// Between two looks.
pub const PAUSE: Duration = Duration::from_secs(1);
/// An operator begins within seconds; a schedule that it cannot follow is given up sooner.
pub const PATIENCE: SignedDuration = SignedDuration::from_mins(3);
const PATIENCE_WITH_TROUBLE: SignedDuration = SignedDuration::from_secs(30);
pub const NOT_STARTED: &str =
    "The backup has not started. Run `kubectl lifeboat doctor` to check that the operator is running.\n";

#[derive(Clone, Debug)]
struct ObservedRun {
    schedule: EtcdBackupSchedule,
    /// Backups of the schedule.
    backups: Vec<EtcdBackup>,
    /// The value of the annotation that asked for it.
    asked: String,
    /// When that was, by the API server's clock.
    asked_at: Timestamp,
    now: Timestamp,
}

/// How far a run is.
#[derive(Clone, Debug, PartialEq, Eq)]
enum RunState {
    Going(ProgressMoment),
    Ended(CommandAnswer),
}

pub async fn run_schedule(
    cluster: &ClusterConnection,
    name: &str,
    wait: bool,
) -> Result<CommandAnswer, CommandFailure> {
    let asked_at = cluster.time().await?;
    // One that names a moment is asked once, and read back as it was written.
    let asked = Timestamp::now().to_string();
    cluster.patch::<EtcdBackupSchedule>(name, json!({"metadata": {"annotations": {label::RUN_NOW: asked}}})).await?;
    if !wait {
        let text = format!("Requested a backup from schedule {name}. To see it: kubectl lifeboat backup list\n");
        return Ok(CommandAnswer::well(text));
    }
    let mut progress = ProgressPrinter::new();
    loop {
        let run = fetch_run(cluster, name, &asked, asked_at).await?;
        match follow(&run) {
            RunState::Going(moment) => progress.show(&moment),
            RunState::Ended(answer) => {
                progress.clear();
                return Ok(answer);
            }
        }
        tokio::time::sleep(PAUSE).await;
    }
}

async fn fetch_run(
    cluster: &ClusterConnection,
    name: &str,
    asked: &str,
    asked_at: Timestamp,
) -> Result<ObservedRun, CommandFailure> {
    let labels = format!("{}={name}", label::SCHEDULE);
    let (schedule, backups, now) =
        tokio::join!(cluster.get_as::<EtcdBackupSchedule>(name), cluster.read::<EtcdBackup>(&labels), cluster.time(),);
    Ok(ObservedRun { schedule: schedule?, backups: backups?.items, asked: asked.to_owned(), asked_at, now: now? })
}

fn follow(run: &ObservedRun) -> RunState {
    let own = runs(run);
    let copies = usize::try_from(run.schedule.spec.copies).unwrap_or(1);
    match own.iter().find(|backup| !backup.has_ended()) {
        _ if own.is_empty() => awaited(run),
        Some(going) => RunState::Going(moment(going)),
        None if own.len() >= copies || is_obeyed(run) => RunState::Ended(outcome(&own)),
        None => RunState::Going(ProgressMoment::of("waiting for the remaining copies")),
    }
}

fn is_obeyed(run: &ObservedRun) -> bool {
    run.schedule.status.as_ref().is_some_and(|status| status.last_run_now.as_ref() == Some(&run.asked))
}

/// The runs that serve the question.
fn runs(run: &ObservedRun) -> Vec<&EtcdBackup> {
    let annotation = |metadata: &ObjectMeta| metadata.annotations.as_ref()?.get(label::RUN_NOW).cloned();
    let is_own = |backup: &&EtcdBackup| annotation(&backup.metadata).as_ref() == Some(&run.asked);
    let mut own: Vec<&EtcdBackup> = run.backups.iter().filter(is_own).collect();
    let is_replaced = annotation(&run.schedule.metadata).as_ref() != Some(&run.asked);
    if own.is_empty() && (is_obeyed(run) || is_replaced) {
        // A run whose time had come just then serves the question too, and so does that of somebody who asked a moment
        // later.
        let created = |backup: &EtcdBackup| backup.metadata.creation_timestamp.as_ref().map(|time| time.0);
        let since = run.asked_at.checked_sub(SignedDuration::from_secs(5)).unwrap_or(run.asked_at);
        own = run.backups.iter().filter(|backup| created(backup) >= Some(since)).collect();
    }
    own.sort_by_key(|backup| name_of(backup));
    own
}

/// Nothing has begun yet.
fn awaited(run: &ObservedRun) -> RunState {
    let status = run.schedule.status.clone().unwrap_or_default();
    let waited = run.now.duration_since(run.asked_at);
    if let Some(running) = status.active.first() {
        return RunState::Going(ProgressMoment::of(format!("waiting for backup {} to finish first", running.name)));
    }
    let ready = find(&status.conditions, ConditionType::Ready).filter(|ready| ready.status == "False");
    match ready {
        Some(ready) if waited > PATIENCE_WITH_TROUBLE => {
            let words = format!(
                "The backup has not started: {} It starts automatically after you fix the problem.\n",
                sentence(&ready.message)
            );
            RunState::Ended(CommandAnswer { text: words, is_well: false })
        }
        None if waited > PATIENCE => RunState::Ended(CommandAnswer { text: NOT_STARTED.to_owned(), is_well: false }),
        Some(_) | None => RunState::Going(ProgressMoment::of("waiting for the operator")),
    }
}

fn sentence(words: &str) -> String {
    format!("{}.", words.trim_end_matches('.'))
}

fn name_of(backup: &EtcdBackup) -> &str {
    backup.metadata.name.as_deref().unwrap_or_default()
}

pub fn moment(backup: &EtcdBackup) -> ProgressMoment {
    let name = name_of(backup);
    let status = backup.status.clone().unwrap_or_default();
    let execution = status.execution.filter(|execution| execution.result.is_none());
    match execution {
        Some(execution) => ProgressMoment {
            stage: format!("{name}: {} on {}", execution.stage.as_deref().unwrap_or("Running"), execution.node_name),
            figures: bar(execution.bytes_done, execution.bytes_total),
        },
        None => {
            let words = find(&status.conditions, ConditionType::Ready).map(|ready| ready.message.clone());
            ProgressMoment::of(format!(
                "{name}: {}",
                words.unwrap_or_else(|| "waiting for a control-plane node".to_owned())
            ))
        }
    }
}

pub fn outcome(backups: &[&EtcdBackup]) -> CommandAnswer {
    let is_good = |backup: &EtcdBackup| backup.is(ConditionType::Complete);
    let line = |backup: &&EtcdBackup| {
        let status = backup.status.clone().unwrap_or_default();
        let shown = |value: Option<String>| value.unwrap_or_else(|| "?".to_owned());
        if is_true(&status.conditions, ConditionType::Complete) {
            let verified = status.verification.as_ref().map_or("nothing", |verification| verification.level.as_str());
            return format!(
                "{} is complete: {} at revision {}, verified: {verified}, in {}\n",
                name_of(backup),
                shown(status.size.as_ref().map(ToString::to_string)),
                shown(status.revision.map(|revision| revision.to_string())),
                shown(status.duration.clone()),
            );
        }
        let why = status.failure.as_ref().map(|failure| failure.message.clone());
        let ready = || find(&status.conditions, ConditionType::Ready).map(|ready| ready.message.clone());
        format!("{} has failed: {}\n", name_of(backup), shown(why.or_else(ready)))
    };
    CommandAnswer { text: backups.iter().map(line).collect(), is_well: backups.iter().all(|backup| is_good(backup)) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Value;

    const ASKED: &str = "2026-11-24T12:00:00.123Z";

    fn at(seconds: i64) -> Timestamp {
        "2026-11-24T12:00:00Z".parse::<Timestamp>().unwrap() + SignedDuration::from_secs(seconds)
    }

    fn condition(type_: &str, status: &str, message: &str) -> Value {
        json!({"type": type_, "status": status, "reason": "Running", "message": message, "lastTransitionTime": at(0)})
    }

    fn run(schedule_status: Value, backups: &[Value], waited: i64) -> ObservedRun {
        let schedule = json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdBackupSchedule",
            "metadata": {"name": "s", "annotations": {label::RUN_NOW: ASKED}},
            "spec": {"schedule": "@daily", "template": {"spec": {"locationRef": {"name": "l"}}}},
                "status": schedule_status});
        let backup = |(number, status): (usize, &Value)| {
            let metadata = json!({"name": format!("s-{number}"), "annotations": {label::RUN_NOW: ASKED},
                "creationTimestamp": at(1)});
            let backup = json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdBackup", "metadata": metadata,
                "spec": {"locationRef": {"name": "l"}}, "status": status});
            serde_json::from_value(backup).unwrap()
        };
        ObservedRun {
            schedule: serde_json::from_value(schedule).unwrap(),
            backups: backups.iter().enumerate().map(backup).collect(),
            asked: ASKED.to_owned(),
            asked_at: at(0),
            now: at(waited),
        }
    }

    fn said(run: &ObservedRun) -> (Option<bool>, String) {
        match follow(run) {
            RunState::Going(ProgressMoment { stage, figures }) => (None, figures + &stage),
            RunState::Ended(CommandAnswer { text, is_well }) => (Some(is_well), text),
        }
    }

    #[test]
    fn a_run_is_followed_from_the_question_to_its_end() {
        let obeyed = || json!({"lastRunNow": ASKED});
        let going = json!({"execution": {"nodeName": "m1", "attempt": 1, "task": "Backup", "stage": "Uploading",
            "bytesDone": 50, "bytesTotal": 100, "startTime": at(1), "heartbeatTime": at(1)}});
        let good = json!({"conditions": [condition("Complete", "True", "")], "size": "24Mi", "revision": 7,
            "duration": "3s", "verification": {"level": "Content", "time": at(3)}});
        let bad = json!({"conditions": [condition("Failed", "True", "")], "failure": {"reason": "AccessDenied",
            "message": "no key"}});
        let missing = json!({"conditions": [condition("Ready", "False", "location l does not exist")]});
        let busy = json!({"active": [{"name": "s-0"}]});
        for (status, backups, waited, is_well, words) in [
            (json!({}), vec![], 1, None, "waiting for the operator"),
            (json!({}), vec![], 181, Some(false), "check that the operator is running"),
            (busy, vec![], 500, None, "waiting for backup s-0 to finish"),
            (missing.clone(), vec![], 1, None, "waiting"),
            (missing, vec![], 31, Some(false), "location l does not exist. It starts"),
            (obeyed(), vec![json!({})], 2, None, "s-0: waiting for a control-plane node"),
            (obeyed(), vec![going.clone()], 2, None, "  50 % s-0: Uploading on m1"),
            (obeyed(), vec![good.clone(), going], 2, None, "s-1: Uploading"),
            (json!({}), vec![good.clone()], 2, Some(true), "s-0 is complete"),
            (
                obeyed(),
                vec![good.clone()],
                2,
                Some(true),
                "s-0 is complete: 24Mi at revision 7, verified: Content, in 3s",
            ),
            (obeyed(), vec![good, bad], 2, Some(false), "s-1 has failed: no key"),
        ] {
            let (ended, said) = said(&run(status, &backups, waited));
            assert_eq!(ended, is_well, "{words}: {said}");
            assert!(said.contains(words), "{words}: {said}");
        }
    }

    #[test]
    fn a_run_whose_time_had_come_serves_the_question_too() {
        let mut run =
            run(json!({"lastRunNow": ASKED}), &[json!({"conditions": [condition("Complete", "True", "")]})], 2);
        run.backups[0].metadata.annotations = None;
        assert_eq!(said(&run).0, Some(true));
        run.backups[0].metadata.creation_timestamp = Some(lifeboat_crds::Time(at(-60)));
        assert_eq!(said(&run).0, None, "a run of before is none that was asked for");
    }

    #[test]
    fn whoever_asks_a_moment_later_is_served_by_the_same_run() {
        let mut run = run(json!({"lastRunNow": "another"}), &[json!({})], 2);
        run.schedule.metadata.annotations = Some([(label::RUN_NOW.to_owned(), "another".to_owned())].into());
        run.backups[0].metadata.annotations.clone_from(&run.schedule.metadata.annotations);
        assert!(said(&run).1.starts_with("s-0"), "{:?}", said(&run));
    }
}
