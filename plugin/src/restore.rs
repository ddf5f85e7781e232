//! `restore`: a request, its plan, its approval, its end. All of it lies in an EtcdRestore; nothing is decided here.

mod approval;
mod list;
mod outcome;
mod plan_screen;
mod reapply;
mod request;
mod undo;
mod watch;

use std::time::{Duration, Instant};

use kube::api::DynamicObject;
use lifeboat_crds::condition::find;
use lifeboat_crds::finding::{FindingKind, kind_of};
use lifeboat_crds::restore::RestorePlan;
use lifeboat_crds::{ConditionType, EtcdMember, EtcdRestore, Reason};
use lifeboat_decisions::restore::has_ended;
use serde_json::json;

use crate::cli::{
    ConnectionArguments, FollowArguments, LONGEST_REQUEST, PlanRestoreArguments, PluginRestoreCommand, Spelling,
    backup_words,
};
use crate::cluster::{ClusterConnection, parse};
use crate::failure::CommandFailure;
use crate::freshness::operator_outage;
use crate::observed::fetch_observed;
use crate::output::{CommandAnswer, render, without_managers};
use lifeboat_cli::confirm::Confirmation;
use lifeboat_cli::progress::{ProgressMoment, ProgressPrinter};
use plan_screen::plan_screen;
use request::{ClusterRequest, create_repair};

/// Between two looks.
const PAUSE: Duration = Duration::from_secs(1);
/// An operator looks within seconds.
const PATIENCE: Duration = Duration::from_secs(60);

/// Carries out a step of a restore.
pub async fn run_restore(
    connection: &ConnectionArguments,
    command: &PluginRestoreCommand,
    width: usize,
) -> Result<CommandAnswer, CommandFailure> {
    let installed = async || ClusterConnection::connect(connection).await;
    match command {
        PluginRestoreCommand::Plan(arguments) => run_plan(connection, arguments, width).await,
        PluginRestoreCommand::Approve(arguments) => approval::run_approve(&installed().await?, arguments, width).await,
        PluginRestoreCommand::Create(arguments) => {
            let request = ClusterRequest::of(&arguments.request, Spelling::Current)?;
            let cluster = request.connect(connection).await?;
            approval::check_permission(&cluster, arguments.confirmation, &backup_words(&arguments.request)).await?;
            let name = request.create(&cluster).await?;
            approval::confirm_and_follow(&cluster, &name, true, arguments.confirmation, arguments.follow, width).await
        }
        PluginRestoreCommand::Watch { restore } => {
            // The API server is expected to hang for a while during a restore.
            let request_timeout = connection.request_timeout.or(Some(LONGEST_REQUEST));
            let cluster =
                ClusterConnection::connect(&ConnectionArguments { request_timeout, ..connection.clone() }).await?;
            watch::run_watch(&cluster, restore.as_deref()).await
        }
        PluginRestoreCommand::List { restore, output } => {
            list::run_list(&installed().await?, restore.as_deref(), *output).await
        }
        PluginRestoreCommand::Describe { restore, output } => {
            list::run_describe(&installed().await?, restore.as_deref(), *output, width).await
        }
        PluginRestoreCommand::Reapply { restore, dry_run } => {
            reapply::run_reapply(&installed().await?, restore, *dry_run).await
        }
        PluginRestoreCommand::Cancel { restore } => run_cancel(&installed().await?, restore).await,
        PluginRestoreCommand::Undo(arguments) => undo::run_undo(&installed().await?, arguments, width).await,
    }
}

/// `member repair`.
pub async fn run_repair(
    cluster: &ClusterConnection,
    node: &str,
    confirmation: Confirmation,
    follow: FollowArguments,
    width: usize,
) -> Result<CommandAnswer, CommandFailure> {
    cluster.get::<EtcdMember>(node).await.map_err(|failure| match failure {
        CommandFailure::NotFound(_) => CommandFailure::NotFound(format!(
            "no agent has reported from a node named {node}. To see the nodes: kubectl lifeboat member list"
        )),
        other => other,
    })?;
    approval::check_permission(cluster, confirmation, &format!("--member {node}")).await?;
    let name = create_repair(cluster, None, node).await?;
    approval::confirm_and_follow(cluster, &name, true, confirmation, follow, width).await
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
    connection: &ConnectionArguments,
    arguments: &PlanRestoreArguments,
    width: usize,
) -> Result<CommandAnswer, CommandFailure> {
    let PlanRestoreArguments { request, member, output } = arguments;
    let (cluster, name) = if let Some(node) = member {
        let cluster = ClusterConnection::connect(connection).await?;
        let name = create_repair(&cluster, request.name.as_deref().or(request.backup.as_deref()), node).await?;
        (cluster, name)
    } else {
        let wanted = ClusterRequest::of(request, Spelling::Released)?;
        let cluster = wanted.connect(connection).await?;
        let name = find_or_create(&cluster, &wanted, request.allow_unreadable_data).await?;
        (cluster, name)
    };
    let (object, is_well) = wait_for_plan(&cluster, &name).await?;
    let screen = plan_screen(&parse(object.clone())?, cluster.time().await?, width);
    Ok(CommandAnswer { text: render(output.output, &screen, &without_managers(object))?, is_well })
}

/// The name of the restore that `restore plan` shows: an existing one, or else a new one from a backup.
async fn find_or_create(
    cluster: &ClusterConnection,
    request: &ClusterRequest<'_>,
    allow_unreadable_data: bool,
) -> Result<String, CommandFailure> {
    let Some(word) = request.lone_word() else { return request.create(cluster).await };
    match cluster.get::<EtcdRestore>(word).await {
        Ok(_) if request.has_immutable_flags() => Err(CommandFailure::Usage(format!(
            "restore {word} exists, and --lost, --hold and the identity cannot be changed. To plan another restore: \
             kubectl lifeboat restore plan BACKUP --name NAME"
        ))),
        Ok(_) => {
            if allow_unreadable_data {
                cluster.patch::<EtcdRestore>(word, json!({"spec": {"allowUnreadableData": true}})).await?;
            }
            Ok(word.to_owned())
        }
        Err(CommandFailure::NotFound(_)) => request.create(cluster).await.map_err(|failure| match failure {
            CommandFailure::NotFound(why) => CommandFailure::NotFound(format!("there is no EtcdRestore {word}; {why}")),
            other => other,
        }),
        Err(failure) => Err(failure),
    }
}

/// The restore once its plan can be read, and whether the plan is free of blockers.
async fn wait_for_plan(cluster: &ClusterConnection, name: &str) -> Result<(DynamicObject, bool), CommandFailure> {
    let mut progress = ProgressPrinter::new();
    let begun = Instant::now();
    let mut operator_checked = begun;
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
            PlanState::Awaited(_) if operator_checked.elapsed() > PATIENCE => {
                operator_checked = Instant::now();
                if let Some(why) = fetch_observed(cluster).await.ok().as_ref().and_then(operator_outage) {
                    progress.clear();
                    return Err(CommandFailure::NotDone(format!(
                        "restore {name} has no plan: {why}. Run `kubectl lifeboat doctor` to check that the operator \
                         is running"
                    )));
                }
            }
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
