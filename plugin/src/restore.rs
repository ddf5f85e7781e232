//! `restore`: a request, its plan, its approval, its end. All of it lies in an EtcdRestore; nothing is decided here.

mod outcome;
mod plan_screen;
mod reapply;
mod request;
mod undo;
mod watch;

use std::io::{BufRead, IsTerminal, Write};
use std::time::{Duration, Instant};

use kube::api::DynamicObject;
use lifeboat_crds::condition::find;
use lifeboat_crds::finding::{FindingKind, kind_of};
use lifeboat_crds::restore::RestorePlan;
use lifeboat_crds::{ConditionType, EtcdRestore, Reason};
use lifeboat_decisions::restore::has_ended;
use serde_json::json;

use crate::cli::{PlanRestoreArguments, PluginRestoreCommand};
use crate::cluster::{ClusterConnection, parse};
use crate::failure::CommandFailure;
use crate::output::{CommandAnswer, document, without_managers};
use lifeboat_cli::progress::{ProgressMoment, ProgressPrinter};
use plan_screen::plan_screen;
use request::request;

/// Between two looks.
const PAUSE: Duration = Duration::from_secs(1);
/// An operator looks within seconds.
const PATIENCE: Duration = Duration::from_secs(60);

/// Carries out a step of a restore.
pub async fn run_restore(
    cluster: &ClusterConnection,
    command: &PluginRestoreCommand,
    width: usize,
) -> Result<CommandAnswer, CommandFailure> {
    match command {
        PluginRestoreCommand::Plan(arguments) => run_plan(cluster, arguments, width).await,
        PluginRestoreCommand::Approve { restore, code } => run_approve(cluster, restore, code.as_deref(), width).await,
        PluginRestoreCommand::Watch { restore } => watch::run_watch(cluster, restore.as_deref()).await,
        PluginRestoreCommand::Reapply { restore, dry_run } => reapply::run_reapply(cluster, restore, *dry_run).await,
        PluginRestoreCommand::Cancel { restore } => run_cancel(cluster, restore).await,
        PluginRestoreCommand::Undo(arguments) => undo::run_undo(cluster, arguments, width).await,
    }
}

/// The words of `Ready`.
fn ready_words(restore: &EtcdRestore) -> Option<(Option<Reason>, &str)> {
    let ready = find(&restore.status.as_ref()?.conditions, ConditionType::Ready)?;
    Some((Reason::parse(&ready.reason), &ready.message))
}

fn is_true(restore: &EtcdRestore, type_: ConditionType) -> bool {
    restore.status.as_ref().is_some_and(|status| lifeboat_crds::condition::is_true(&status.conditions, type_))
}

/// How far a plan is.
#[derive(Clone, Debug, PartialEq, Eq)]
enum PlanState {
    /// Nobody has looked at the request as it is now.
    Unseen,
    /// Somebody works at it.
    Awaited(String),
    /// It can be read; `true` where it can be approved, or was.
    Readable(bool),
    /// There will be none before somebody does something.
    Stuck(String),
}

fn plan_state(restore: &EtcdRestore) -> PlanState {
    let Some((reason, words)) = ready_words(restore) else {
        return PlanState::Unseen;
    };
    let is_seen = restore.status.as_ref().and_then(|status| status.observed_generation) == restore.metadata.generation;
    match reason {
        _ if !is_seen => PlanState::Unseen,
        Some(Reason::AwaitingApproval | Reason::Running | Reason::Restored) => PlanState::Readable(true),
        Some(Reason::PlanRefused) if has_overridden_blocker(restore) => {
            PlanState::Awaited("the plan is being updated".into())
        }
        Some(Reason::PlanRefused) => PlanState::Readable(false),
        _ if has_ended(restore) || is_true(restore, ConditionType::Stalled) => PlanState::Stuck(words.to_owned()),
        _ => PlanState::Awaited(words.to_owned()),
    }
}

/// A plan with blockers is shown until the next one is ready, also after the request has overridden them.
fn has_overridden_blocker(restore: &EtcdRestore) -> bool {
    let mut blockers = plan_of(restore).into_iter().flat_map(|plan| &plan.blockers);
    restore.spec.allow_unreadable_data && blockers.any(|line| kind_of(line) == FindingKind::UnreadableData.as_str())
}

async fn run_plan(
    cluster: &ClusterConnection,
    arguments: &PlanRestoreArguments,
    width: usize,
) -> Result<CommandAnswer, CommandFailure> {
    let name = match request(arguments, &cluster.namespace, cluster.time().await?) {
        Some((name, object)) => {
            cluster.create::<EtcdRestore>(object).await?;
            name
        }
        None => {
            let name = arguments.restore.clone().unwrap_or_default();
            if arguments.allow_unreadable_data {
                cluster.patch::<EtcdRestore>(&name, json!({"spec": {"allowUnreadableData": true}})).await?;
            }
            name
        }
    };
    let (object, is_good) = wait_for_plan(cluster, &name).await?;
    let text = match arguments.output.output {
        Some(format) => document(format, &without_managers(object))?,
        None => plan_screen(&parse(object)?, cluster.time().await?, width),
    };
    Ok(CommandAnswer { text, is_well: is_good })
}

/// The restore once its plan can be read, and whether the plan is free of blockers.
async fn wait_for_plan(cluster: &ClusterConnection, name: &str) -> Result<(DynamicObject, bool), CommandFailure> {
    let mut progress = ProgressPrinter::new();
    let begun = Instant::now();
    let (object, is_good) = loop {
        let object = cluster.get::<EtcdRestore>(name).await?;
        match plan_state(&parse(object.clone())?) {
            PlanState::Unseen if begun.elapsed() > PATIENCE => {
                progress.clear();
                let words = "the operator has not processed it yet. Run `kubectl lifeboat doctor` to check that the \
                             operator is running";
                return Err(CommandFailure::NotDone(format!("restore {name} has no plan: {words}")));
            }
            PlanState::Unseen => progress.show(&ProgressMoment::of(format!("{name}: waiting for the operator"))),
            PlanState::Awaited(words) => progress.show(&ProgressMoment::of(format!("{name}: {words}"))),
            PlanState::Readable(is_good) => break (object, is_good),
            PlanState::Stuck(words) => {
                progress.clear();
                return Err(CommandFailure::NotDone(format!("restore {name} has no plan: {words}")));
            }
        }
        tokio::time::sleep(PAUSE).await;
    };
    progress.clear();
    Ok((object, is_good))
}

fn plan_of(restore: &EtcdRestore) -> Option<&RestorePlan> {
    restore.status.as_ref()?.plan.as_ref()
}

/// The code of the plan as it is now, where it can be approved.
fn code_to_approve<'o>(name: &str, restore: &'o EtcdRestore) -> Result<&'o str, CommandFailure> {
    let refused = |words: &str| Err(CommandFailure::NotDone(format!("restore {name} cannot be approved: {words}")));
    match ready_words(restore) {
        Some((Some(Reason::AwaitingApproval), _)) => {
            let code = plan_of(restore).and_then(|plan| plan.approval_code.as_deref()).filter(|code| !code.is_empty());
            code.map_or_else(|| refused("its plan has no code yet"), Ok)
        }
        Some((_, words)) => refused(words),
        None => refused("there is no plan yet"),
    }
}

async fn run_approve(
    cluster: &ClusterConnection,
    name: &str,
    read: Option<&str>,
    width: usize,
) -> Result<CommandAnswer, CommandFailure> {
    let restore: EtcdRestore = cluster.get_as(name).await?;
    let code = code_to_approve(name, &restore)?;
    match read {
        Some(read) if read == code => {}
        Some(_) => {
            return Err(CommandFailure::NotDone(format!(
                "the code does not match the current plan of restore {name}, which may have changed. Review the plan \
                 again: kubectl lifeboat restore plan {name}"
            )));
        }
        None => confirm(name, &plan_screen(&restore, cluster.time().await?, width))?,
    }
    // A plan that changes meanwhile has another code: this one starts nothing then.
    cluster.patch::<EtcdRestore>(name, json!({"spec": {"approval": code}})).await?;
    Ok(CommandAnswer::well(format!(
        "Restore {name} is approved. To follow it: kubectl lifeboat restore watch {name}\n"
    )))
}

/// Shows the plan, and has the person type its name.
fn confirm(name: &str, plan: &str) -> Result<(), CommandFailure> {
    if !std::io::stdin().is_terminal() {
        let words = format!(
            "specify the plan to approve with --code: `kubectl lifeboat restore plan {name}` shows the plan and its \
             code"
        );
        return Err(CommandFailure::Usage(words));
    }
    let gone = |error: std::io::Error| CommandFailure::NotDone(format!("cannot ask for confirmation: {error}"));
    let mut err = std::io::stderr();
    write!(err, "{plan}\nTo approve this plan, type the name of the restore ({name}): ").map_err(gone)?;
    err.flush().map_err(gone)?;
    let mut typed = String::new();
    std::io::stdin().lock().read_line(&mut typed).map_err(gone)?;
    if typed.trim() == name {
        Ok(())
    } else {
        Err(CommandFailure::NotDone("not approved; nothing was changed".to_owned()))
    }
}

async fn run_cancel(cluster: &ClusterConnection, name: &str) -> Result<CommandAnswer, CommandFailure> {
    let restore: EtcdRestore = cluster.get_as(name).await?;
    if has_ended(&restore) {
        let words = ready_words(&restore).map(|(_, words)| words.to_owned()).unwrap_or_default();
        return Err(CommandFailure::NotDone(format!("restore {name} has already finished: {words}")));
    }
    cluster.patch::<EtcdRestore>(name, json!({"spec": {"cancel": true}})).await?;
    Ok(CommandAnswer::well(format!(
        "Cancellation of restore {name} requested. It has no effect if the nodes have already committed. To see the \
         outcome: kubectl lifeboat restore watch {name}\n"
    )))
}

/// The newest restore, by when it was asked for.
fn newest(objects: &[DynamicObject]) -> Option<&str> {
    let created =
        |object: &&DynamicObject| object.metadata.creation_timestamp.as_ref().map(|time: &lifeboat_crds::Time| time.0);
    objects.iter().max_by_key(created).and_then(|object| object.metadata.name.as_deref())
}

#[cfg(test)]
mod tests {
    use super::*;
    use jiff::Timestamp;
    use serde_json::Value;

    pub(super) fn restore(reason: &str, message: &str, more: &[(&str, &str)], status: Value) -> EtcdRestore {
        let time = Timestamp::UNIX_EPOCH;
        let condition = |type_: &str, status: &str, reason: &str| {
            json!({"type": type_, "status": status,
            "reason": reason, "message": message, "lastTransitionTime": time})
        };
        let mut conditions = vec![condition("Ready", "Unknown", reason)];
        conditions.extend(more.iter().map(|(type_, reason)| condition(type_, "True", reason)));
        let mut object = json!({"apiVersion": "etcd.lifeboat.dev/v1alpha1", "kind": "EtcdRestore",
            "metadata": {"name": "back", "namespace": "lifeboat", "generation": 1},
            "spec": {"cluster": {"from": {"backupRef": {"name": "b"}}}}, "status": status});
        object["status"]["conditions"] = conditions.into();
        object["status"]["attempt"] = 1.into();
        object["status"]["observedGeneration"] = 1.into();
        serde_json::from_value(object).unwrap()
    }

    #[test]
    fn a_plan_is_waited_for_until_it_can_be_read_or_never_will() {
        let state = |reason: &str, more: &[(&str, &str)]| plan_state(&restore(reason, "words", more, json!({})));
        assert_eq!(state("Planning", &[]), PlanState::Awaited("words".into()));
        assert_eq!(state("AwaitingApproval", &[]), PlanState::Readable(true));
        assert_eq!(state("PlanRefused", &[("Failed", "PlanRefused")]), PlanState::Readable(false));
        assert_eq!(state("ArchiveMissing", &[("Reconciling", "ArchiveMissing")]), PlanState::Awaited("words".into()));
        assert_eq!(state("ArchiveMissing", &[("Stalled", "ArchiveMissing")]), PlanState::Stuck("words".into()));
        assert_eq!(state("Cancelled", &[("Failed", "Cancelled")]), PlanState::Stuck("words".into()));
        let mut changed = restore("AwaitingApproval", "", &[], json!({}));
        changed.metadata.generation = Some(2);
        assert_eq!(plan_state(&changed), PlanState::Unseen, "a plan of before counts for nothing");
    }

    #[test]
    fn only_a_plan_that_awaits_approval_has_a_code_to_approve() {
        let plan = json!({"plan": {"approvalCode": "1234-abcd"}});
        let code = |reason: &str| {
            let restore = restore(reason, "words", &[], plan.clone());
            code_to_approve("back", &restore).map(str::to_owned)
        };
        assert_eq!(code("AwaitingApproval"), Ok("1234-abcd".to_owned()));
        assert!(code("PlanRefused").unwrap_err().to_string().contains("cannot be approved: words"));
        assert!(code("Running").is_err());
    }
}
