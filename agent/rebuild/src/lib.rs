//! `lifeboat rebuild`: a master of a kubeadm cluster on a bare machine, from a backup.
//!
//! `survey` reads the backup and the machine and makes a `plan`; `steps` carries that out and notes each step in the
//! `journal`. It only adds to a machine: one that has etcd's data or a control plane is refused.
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod addresses;
mod arguments;
mod changes;
mod cluster_api;
mod endpoint;
mod error;
mod etcd_member;
mod etcd_tools;
mod journal;
mod kubeadm;
mod kubeadm_config;
mod kubeconfig;
mod locations;
mod machine;
mod master_files;
mod node_settings;
mod old_masters;
mod plan;
mod preflight;
mod prepared_node;
mod review;
mod screen;
mod source;
mod static_pods;
mod steps;
mod stored_cluster;
mod survey;
mod waiting;
mod webhooks;

use std::io::Write;

use jiff::Timestamp;
use lifeboat_cli::confirm::{Consent, ask_user};
use tokio_util::sync::CancellationToken;

pub use self::arguments::RebuildArguments;
pub use self::error::RebuildError;
use self::journal::{RebuildDirectory, RebuildJournal};
use self::old_masters::refuse_living_masters;
use self::plan::RebuildStep;
use self::steps::RebuildRun;

/// Shows the plan, and after a confirmation carries it out, or what is left of it. Returns the name of the node once
/// it is rebuilt.
pub async fn run_rebuild(
    arguments: &RebuildArguments,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<Option<String>, RebuildError> {
    arguments.wanted_backup()?;
    let directory = RebuildDirectory::lock(&arguments.state_dir)?;
    // A terminal that goes away must not end the rebuild.
    let mut show = |text: &str| drop(out.write_all(text.as_bytes()).and_then(|()| out.flush()));
    let ran = cancel.run_until_cancelled(Box::pin(rebuild(arguments, &directory, &mut show, cancel))).await;
    let tidied = directory.tidy();
    let node = ran.unwrap_or_else(|| {
        Err(RebuildError::failed("the rebuild was interrupted. Run the same command again to continue"))
    })?;
    tidied.map(|()| node)
}

async fn rebuild(
    arguments: &RebuildArguments,
    directory: &RebuildDirectory,
    show: &mut dyn FnMut(&str),
    cancel: &CancellationToken,
) -> Result<Option<String>, RebuildError> {
    let typed: Vec<_> = std::env::args_os().collect();
    // One that has ended is told again only to the same command while the master runs. To any other this is a machine
    // in use.
    let is_repeated = |plan| arguments.check_same(plan).is_ok() && machine::runs_control_plane();
    let begun = directory.read_journal()?;
    let begun = begun.as_ref().filter(|journal| journal.next_step().is_some() || is_repeated(&journal.plan));
    let mut journal = match begun {
        Some(journal) => journal.clone(),
        None => RebuildJournal { plan: survey::make_plan(arguments, directory, cancel).await?, done: Vec::new() },
    };
    if journal.next_step().is_some() {
        if let Some(address) = arguments.join {
            etcd_member::redirect_join(&mut journal.plan, address, &directory.joining_pki()).await?;
        }
        show(&screen::plan_text(&journal, Timestamp::now()));
        arguments.check_same(&journal.plan)?;
        // Once etcd runs here, what answers at the endpoint may be this machine.
        let must_be_silent = !journal.done.contains(&RebuildStep::StartEtcd) && !arguments.old_masters_gone;
        if must_be_silent {
            refuse_living_masters(&journal.plan.must_be_silent).await?;
        }
        let consent = match arguments.confirmation().decided() {
            Some(consent) => consent,
            None if !journal.plan.details.blockers.is_empty() => Consent::DryRun,
            None => {
                let answer = cancel.run_until_cancelled(ask_user("Rebuild the control plane on this machine?")).await;
                // The question may have been open for a long time.
                if answer == Some(Consent::Given) && must_be_silent {
                    refuse_living_masters(&journal.plan.must_be_silent).await?;
                }
                answer.ok_or_else(|| RebuildError::refused("interrupted; nothing was changed"))?
            }
        };
        match consent {
            Consent::Given => {}
            // Release 0.2 only showed the plan here, and exited with 0.
            Consent::Declined | Consent::DryRun | Consent::NoTerminal => {
                show(&screen::approval_text(&journal.plan, &typed));
                return Ok(None);
            }
        }
    }
    if begun.is_none() {
        if !journal.plan.details.blockers.is_empty() {
            return Err(RebuildError::Refused(journal.plan.details.blockers.join("\n")));
        }
        show("Running kubeadm's preflight checks and pulling the images\n");
        let warnings = kubeadm::run_preflight(&journal.plan, directory, &arguments.ignore_preflight_errors).await?;
        show(&screen::warnings_text(warnings.iter().filter(|warning| !journal.plan.warnings.contains(warning))));
    }
    while let Some(step) = journal.next_step() {
        show(&format!("[{}/{}] {}\n", journal.done.len() + 1, journal.plan.steps().len(), step.words()));
        let run = RebuildRun::new(&journal.plan, arguments, directory, cancel)?;
        run.carry_out(step).await.map_err(|error| {
            RebuildError::Failed(format!(
                "{error}\nFix the problem, then run the same command again. The rebuild continues from this step."
            ))
        })?;
        journal.done.push(step);
        directory.write_journal(&journal)?;
    }
    show(&screen::outcome_text(&journal.plan, &typed));
    Ok(Some(journal.plan.machine.name))
}
