//! Approves a plan: by its code, after a question, or with `--yes`. A plan with blockers has no code to approve.

use std::io::{IsTerminal, Write};
use std::time::Duration;

use kube::ResourceExt;
use lifeboat_cli::confirm::{Confirmation, Consent, ask_user};
use lifeboat_cli::progress::notice;
use lifeboat_crds::EtcdRestore;
use serde_json::json;

use super::plan_screen::{plan_screen, plan_text};
use super::{code_to_approve, wait_for_plan, watch};
use crate::cli::{ApproveRestoreArguments, FollowArguments};
use crate::cluster::{ClusterConnection, parse};
use crate::failure::CommandFailure;
use crate::interruption::Interruption;
use crate::output::{CommandAnswer, print_now, unconfirmed};

pub async fn run_approve(
    cluster: &ClusterConnection,
    arguments: &ApproveRestoreArguments,
    width: usize,
) -> Result<CommandAnswer, CommandFailure> {
    let ApproveRestoreArguments { restore: name, code: typed, confirmation } = arguments;
    let restore: EtcdRestore = cluster.get_as(name).await?;
    let code = code_to_approve(name, &restore)?;
    let consent = match (typed, confirmation.decided()) {
        (Some(typed), _) if typed != code => return Err(plan_changed(name)),
        (Some(_), decided) if decided != Some(Consent::DryRun) => Consent::Given,
        // As in release 0.2, which asked on standard error even if the output was redirected.
        (None, Some(Consent::NoTerminal)) if std::io::stdin().is_terminal() => {
            let _ = writeln!(std::io::stderr(), "{}", plan_text(&restore, cluster.time().await?, width));
            ask_user(&question(&restore)).await
        }
        (None, Some(Consent::NoTerminal)) => {
            return Err(CommandFailure::Usage(format!(
                "specify the plan to approve with --code: `kubectl lifeboat restore plan {name}` shows the plan and \
                 its code. To approve the current plan without reviewing it, add --yes"
            )));
        }
        _ => show_and_ask(cluster, &restore, *confirmation, width).await?,
    };
    if consent != Consent::Given {
        return unconfirmed(consent);
    }
    approve(cluster, name, code).await?;
    Ok(approved(name))
}

/// Fails before an EtcdRestore is created that the user could neither start nor, after a dry run, remove. `plan` is
/// what follows `restore plan` to request the same.
pub async fn check_permission(
    cluster: &ClusterConnection,
    confirmation: Confirmation,
    plan: &str,
) -> Result<(), CommandFailure> {
    let right = cluster.right::<EtcdRestore>(if confirmation.dry_run { "delete" } else { "approve" });
    if cluster.may(&right).await? {
        return Ok(());
    }
    Err(CommandFailure::NotDone(format!(
        "{}. To request a plan that somebody else approves: kubectl lifeboat restore plan {plan}",
        CommandFailure::MissingRight(right)
    )))
}

/// What became of a plan that was shown.
enum PlanReview {
    /// With the code to approve, unless it has been approved already.
    Confirmed(Option<String>),
    /// The restore stays, so that it can be approved after the blockers are fixed.
    Blocked(CommandAnswer),
    DryRun(CommandAnswer),
}

/// Waits for the plan, shows it, asks, and follows the restore. If `is_new`, this command created the EtcdRestore, and
/// removes it again if it is not confirmed.
pub async fn confirm_and_follow(
    cluster: &ClusterConnection,
    name: &str,
    is_new: bool,
    confirmation: Confirmation,
    follow: FollowArguments,
    width: usize,
) -> Result<CommandAnswer, CommandFailure> {
    let mut interruption = Interruption::listen()
        .map_err(|error| CommandFailure::NotDone(format!("cannot install the signal handlers: {error}")))?;
    let reviewed = tokio::select! {
        biased;
        () = interruption.wait() => Err(CommandFailure::NotDone(format!("interrupted before {name} was approved"))),
        reviewed = Box::pin(review(cluster, name, confirmation, follow.timeout, width)) => reviewed,
    };
    // The handlers cannot be removed, so the rest has to react to the signals too.
    tokio::select! {
        biased;
        () = interruption.wait() => Err(stopped_waiting("interrupted", name)),
        answer = Box::pin(conclude(cluster, name, is_new, reviewed, follow)) => answer,
    }
}

async fn review(
    cluster: &ClusterConnection,
    name: &str,
    confirmation: Confirmation,
    timeout: Option<Duration>,
    width: usize,
) -> Result<PlanReview, CommandFailure> {
    let late = || CommandFailure::NotDone(format!("restore {name} got no plan within the time set with --timeout"));
    let (object, is_well) = within(timeout, wait_for_plan(cluster, name)).await.ok_or_else(late)??;
    let restore: EtcdRestore = parse(object)?;
    if confirmation.dry_run {
        print_now(&(plan_text(&restore, cluster.time().await?, width) + "\n"))?;
        return unconfirmed(Consent::DryRun).map(|answer| PlanReview::DryRun(CommandAnswer { is_well, ..answer }));
    }
    if !is_well {
        let next = format!(
            "To see the updated plan: kubectl lifeboat restore plan {name}\nTo give up: kubectl lifeboat restore \
             cancel {name}\n"
        );
        let text = plan_screen(&restore, cluster.time().await?, width) + &next;
        return Ok(PlanReview::Blocked(CommandAnswer { text, is_well }));
    }
    let Ok(code) = code_to_approve(name, &restore) else { return Ok(PlanReview::Confirmed(None)) };
    match show_and_ask(cluster, &restore, confirmation, width).await? {
        Consent::Given => Ok(PlanReview::Confirmed(Some(code.to_owned()))),
        consent => Err(CommandFailure::NotDone(consent.explanation().to_owned())),
    }
}

async fn conclude(
    cluster: &ClusterConnection,
    name: &str,
    is_new: bool,
    reviewed: Result<PlanReview, CommandFailure>,
    follow: FollowArguments,
) -> Result<CommandAnswer, CommandFailure> {
    let unapproved = match reviewed {
        Ok(PlanReview::Blocked(answer)) => return Ok(answer),
        Ok(PlanReview::Confirmed(None)) => return follow_approved(cluster, name, follow).await,
        Ok(PlanReview::Confirmed(Some(code))) => match approve(cluster, name, &code).await {
            Ok(()) => return follow_approved(cluster, name, follow).await,
            Err(failure @ (CommandFailure::MissingRight(_) | CommandFailure::Refused(_))) => Err(failure),
            // The plan has changed and can be reviewed again, or the approval may have arrived.
            Err(failure) => return Err(failure),
        },
        Ok(PlanReview::DryRun(answer)) => Ok(answer),
        Err(failure) => Err(failure),
    };
    if is_new && let Err(failure) = delete_unapproved(cluster, name).await {
        notice(&format!(
            "EtcdRestore {name} was not removed ({failure}). To cancel it: kubectl lifeboat restore cancel {name}"
        ));
    }
    unapproved
}

async fn follow_approved(
    cluster: &ClusterConnection,
    name: &str,
    follow: FollowArguments,
) -> Result<CommandAnswer, CommandFailure> {
    if follow.detach {
        return Ok(approved(name));
    }
    notice(&format!("Restore {name} is approved. It continues even if you press Ctrl-C."));
    let outcome = within(follow.timeout, watch::run_watch(cluster, Some(name))).await;
    outcome.ok_or_else(|| stopped_waiting("the time set with --timeout has passed", name))?
}

/// `None` if the time has passed.
async fn within<T>(timeout: Option<Duration>, work: impl Future<Output = T>) -> Option<T> {
    match timeout {
        Some(timeout) => tokio::time::timeout(timeout, work).await.ok(),
        None => Some(work.await),
    }
}

fn approved(name: &str) -> CommandAnswer {
    CommandAnswer::well(format!("Restore {name} is approved. To follow it: kubectl lifeboat restore watch {name}\n"))
}

fn stopped_waiting(why: &str, name: &str) -> CommandFailure {
    CommandFailure::NotDone(format!(
        "{why}. An approved restore continues. To follow it: kubectl lifeboat restore watch {name}"
    ))
}

async fn show_and_ask(
    cluster: &ClusterConnection,
    restore: &EtcdRestore,
    confirmation: Confirmation,
    width: usize,
) -> Result<Consent, CommandFailure> {
    print_now(&(plan_text(restore, cluster.time().await?, width) + "\n"))?;
    Ok(confirmation.ask(&question(restore)).await)
}

fn question(restore: &EtcdRestore) -> String {
    match &restore.spec.member {
        Some(member) => format!("Replace the data of the etcd member on {}?", member.node_name),
        None => format!("Start restore {}, and replace all data in etcd?", restore.name_any()),
    }
}

/// The operator ignores the code of an outdated plan, so the plan is compared again after the question.
async fn approve(cluster: &ClusterConnection, name: &str, code: &str) -> Result<(), CommandFailure> {
    if code_to_approve(name, &cluster.get_as(name).await?)? != code {
        return Err(plan_changed(name));
    }
    cluster.patch::<EtcdRestore>(name, json!({"spec": {"approval": code}})).await
}

fn plan_changed(name: &str) -> CommandFailure {
    CommandFailure::NotDone(format!(
        "the code does not match the current plan of restore {name}, which may have changed. Review the plan again: \
         kubectl lifeboat restore plan {name}"
    ))
}

/// The deletion is rejected if the object changes in between, which the operator's status updates also cause.
async fn delete_unapproved(cluster: &ClusterConnection, name: &str) -> Result<(), CommandFailure> {
    let mut retries = 0..3;
    loop {
        let restore: EtcdRestore = cluster.get_as(name).await?;
        if !restore.spec.approval.is_empty() {
            return Err(CommandFailure::NotDone("somebody else has approved it".to_owned()));
        }
        match cluster.delete(&restore).await {
            Err(CommandFailure::Refused(_)) if retries.next().is_some() => {}
            deleted => return deleted,
        }
    }
}
