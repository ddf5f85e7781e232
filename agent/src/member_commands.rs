//! `lifeboat member list` and `lifeboat member repair`.

mod plan;

use std::io::Write;

use lifeboat_cli::confirm::{Confirmation, Consent};
use lifeboat_cli::grammar::aliases;
use lifeboat_cli::output::{print_report, printable_lines};
use lifeboat_cli::progress::notice;
use lifeboat_cli::rows::member_table;
use lifeboat_cli::time::parse_seconds;
use lifeboat_master::node::LocalMaster;
use lifeboat_restore::member::survey::survey_member;
use tokio_util::sync::CancellationToken;

use self::plan::{RepairPlan, check_node_name, plan_repair};
use crate::doctor::diagnosis::Effect;
use crate::doctor::observation::{Observation, Setup};
use crate::doctor::report::member_rows;
use crate::doctor::{DoctorArguments, decide, observe};
use crate::etcd_commands::reinitialize::{RepairOptions, print_recent_result, repair};
use crate::etcd_commands::{self, CommandError, OutputFormat};

#[derive(Debug, clap::Subcommand)]
pub enum MemberCommand {
    /// List the etcd members and their health, as seen from this node.
    #[command(aliases = aliases::LIST)]
    List(Box<DoctorArguments>),
    /// Repair this node's etcd member: replace its data with a copy from the other members.
    ///
    /// The member leaves the cluster and joins it again. All other members must be healthy. No backup is needed.
    #[command(alias = "reinitialize")]
    Repair(Box<RepairArguments>),
}

#[derive(Debug, clap::Args)]
pub struct RepairArguments {
    /// Name of this node. If you specify another node, the command refuses.
    #[arg(value_name = "NODE")]
    node_name: Option<String>,
    #[command(flatten)]
    confirmation: Confirmation,
    /// Start the repair in the background, and do not wait for it.
    #[arg(long)]
    detach: bool,
    /// Has no effect: the command waits unless you pass --detach.
    #[arg(long = "wait", hide = true, conflicts_with = "detach")]
    _wait: bool,
    /// How long to wait. After that, the command exits with code 3 and the repair continues in the background.
    #[arg(long, default_value = "10m", value_name = "DURATION", value_parser = parse_seconds)]
    timeout: u64,
    #[command(flatten)]
    options: RepairOptions,
}

pub async fn run_member_command(
    command: MemberCommand,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), CommandError> {
    match command {
        MemberCommand::List(arguments) => {
            let listed = cancel.run_until_cancelled(run_list(*arguments, out)).await;
            listed.unwrap_or_else(|| Err(CommandError::Failed("interrupted".to_owned())))
        }
        MemberCommand::Repair(arguments) => run_repair(*arguments, out, cancel).await,
    }
}

async fn run_list(arguments: DoctorArguments, out: &mut (dyn Write + Send)) -> Result<(), CommandError> {
    let seen = observe(&arguments.node, &arguments.endpoints).await;
    require_etcd(&seen)?;
    let rows = member_rows(&seen);
    Ok(print_report(out, arguments.output.output, &member_table(&rows), &rows)?)
}

fn require_etcd(seen: &Observation) -> Result<(), CommandError> {
    if seen.setup == Setup::Found {
        Ok(())
    } else {
        Err(CommandError::Refused(decide(seen).text().trim_end().to_owned()))
    }
}

async fn run_repair(
    mut arguments: RepairArguments,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), CommandError> {
    let confirmed = cancel.run_until_cancelled(plan_and_confirm(&arguments, out)).await;
    let confirmed = confirmed.ok_or_else(|| CommandError::Refused("interrupted; nothing was changed".to_owned()))?;
    let Some(plan) = confirmed? else { return Ok(()) };
    // The repair asks the first address that responds, which must be in the cluster of the plan.
    arguments.options.endpoints.splice(..0, plan.endpoints);
    if !arguments.detach {
        notice("Repairing the member. If you interrupt this command, the repair continues in the background.");
    }
    let RepairArguments { detach, timeout, options, .. } = arguments;
    match repair(&options, (!detach).then_some(timeout), out, cancel).await {
        Err(error) if error.exit_code() == 4 => {
            let seen = cancel.run_until_cancelled(observe(&options.node, &options.endpoints)).await;
            Err(error.with_advice(seen.as_ref().and_then(other_advice)))
        }
        result => result,
    }
}

/// The doctor's advice, unless it is the repair that was just refused.
fn other_advice(seen: &Observation) -> Option<String> {
    let diagnosis = decide(seen);
    diagnosis.advice().filter(|_| !diagnosis.has_effect(Effect::RepairsMember))
}

/// Returns the plan if it was confirmed, and `None` if there is nothing to do.
async fn plan_and_confirm(
    arguments: &RepairArguments,
    out: &mut (dyn Write + Send),
) -> Result<Option<RepairPlan>, CommandError> {
    let RepairArguments { node_name, confirmation, options, .. } = arguments;
    let seen = observe(&options.node, &options.endpoints).await;
    require_etcd(&seen)?;
    if let Some(name) = node_name {
        let host_name = rustix::system::uname().nodename().to_string_lossy().into_owned();
        check_node_name(name, &seen.node.name, &host_name).map_err(CommandError::Refused)?;
    }
    let node = LocalMaster::discover(options.node.clone()).await?;
    if print_recent_result(&node, options, out).await? {
        return Ok(None);
    }
    let refuse = |reason: String| CommandError::Refused(reason).with_advice(other_advice(&seen));
    let plan = plan_repair(&seen, options.no_quorum_check).map_err(refuse)?;
    if !plan.is_in_progress && !options.no_quorum_check {
        // The repair checks this again, but nobody should confirm a plan that is then refused.
        let place = node.place().map_err(|error| refuse(error.to_string()))?;
        let objections = survey_member(&node, &place, plan.endpoints.clone()).await.objections(&place, false);
        if !objections.is_empty() {
            return Err(refuse(objections.join("; ")));
        }
    }
    if options.output == OutputFormat::Text || confirmation.dry_run {
        etcd_commands::print_report(out, options.output, &plan.text(), &plan)?;
    } else {
        // Standard output is reserved for the result.
        let _ = std::io::stderr().write_all(printable_lines(&plan.text()).as_bytes());
    }
    match confirmation.ask(&format!("Repair the member {}?", plan.member)).await {
        Consent::Given => Ok(Some(plan)),
        Consent::DryRun => {
            notice(Consent::DryRun.explanation());
            Ok(None)
        }
        consent @ (Consent::Declined | Consent::NoTerminal) => {
            Err(CommandError::Refused(consent.explanation().to_owned()))
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::{CommandFactory, Parser};

    use super::*;

    #[derive(Parser)]
    struct Cli {
        #[command(subcommand)]
        command: MemberCommand,
    }

    fn parse(line: &str) -> Result<MemberCommand, clap::Error> {
        Cli::try_parse_from(line.split(' ')).map(|cli| cli.command)
    }

    #[test]
    fn a_repair_waits_ten_minutes_and_asks_by_default() {
        Cli::command().debug_assert();
        let Ok(MemberCommand::Repair(repair)) = parse("member repair") else { panic!() };
        assert!(repair.timeout == 600 && !repair.detach && !repair.confirmation.yes);
        for line in ["member ls -o json", "member get", "member repair m1 -y --timeout 1h", "member repair --wait"] {
            assert!(parse(line).is_ok(), "{line}");
        }
        assert!(parse("member repair --wait --detach").is_err());
    }
}
