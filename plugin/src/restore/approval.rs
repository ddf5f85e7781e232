//! Approves a plan: by its code, after a question, or with `--yes`. A plan with blockers has no code to approve.

use std::io::{IsTerminal, Write};

use kube::ResourceExt;
use lifeboat_cli::confirm::{Confirmation, Consent, ask_user};
use lifeboat_cli::progress::notice;
use lifeboat_crds::EtcdRestore;
use serde_json::json;

use super::plan_screen::{plan_screen, plan_text};
use super::{code_to_approve, wait_for_plan, watch};
use crate::cli::ApproveRestoreArguments;
use crate::cluster::{ClusterConnection, parse};
use crate::failure::CommandFailure;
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
    Ok(CommandAnswer::well(format!(
        "Restore {name} is approved. To follow it: kubectl lifeboat restore watch {name}\n"
    )))
}

/// Waits for the plan, shows it, asks, and follows the restore. If `is_new`, this command created the EtcdRestore, and
/// removes it again if it is not confirmed.
pub async fn confirm_and_follow(
    cluster: &ClusterConnection,
    name: &str,
    is_new: bool,
    confirmation: Confirmation,
    width: usize,
) -> Result<CommandAnswer, CommandFailure> {
    let withdraw = async || {
        if is_new && let Err(failure) = delete_unapproved(cluster, name).await {
            notice(&format!(
                "EtcdRestore {name} was not removed ({failure}). To cancel it: kubectl lifeboat restore cancel {name}"
            ));
        }
    };
    let planned = wait_for_plan(cluster, name).await;
    if confirmation.dry_run || planned.is_err() {
        withdraw().await;
    }
    let (object, is_well) = planned?;
    let restore: EtcdRestore = parse(object)?;
    if confirmation.dry_run {
        print_now(&(plan_text(&restore, cluster.time().await?, width) + "\n"))?;
        return unconfirmed(Consent::DryRun).map(|answer| CommandAnswer { is_well, ..answer });
    }
    if !is_well {
        // It stays, so that it can be approved after the blockers are fixed.
        let next = format!(
            "To see the updated plan: kubectl lifeboat restore plan {name}\nTo give up: kubectl lifeboat restore \
             cancel {name}\n"
        );
        return Ok(CommandAnswer { text: plan_screen(&restore, cluster.time().await?, width) + &next, is_well });
    }
    // Without a code it has been approved already.
    if let Ok(code) = code_to_approve(name, &restore) {
        let consent = show_and_ask(cluster, &restore, confirmation, width).await?;
        if consent != Consent::Given {
            withdraw().await;
            return unconfirmed(consent);
        }
        approve(cluster, name, code).await?;
        notice(&format!("Restore {name} is approved. It continues even if you press Ctrl-C."));
    }
    watch::run_watch(cluster, Some(name)).await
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
