//! `etcd reinitialize`: writes `command`, which etcd's supervisor obeys, or begins a run of this host's own where there
//! is none; with `--wait` shows what became of it.

use std::io::Write;
use std::path::PathBuf;
use std::time::Duration;

use jiff::Timestamp;
use lifeboat_cli::time::parse_seconds;
use lifeboat_crds::order::RestoreId;
use lifeboat_master::data_volume::command_result::{CommandOutcome, CommandResult, REINITIALIZE};
use lifeboat_master::data_volume::layout::EtcdDirectories;
use lifeboat_master::data_volume::member_run::{HOST, MemberRunDirectory, open_runs};
use lifeboat_master::node::{LocalMaster, NodeArguments};
use lifeboat_protocol::file::PendingRestore;
use lifeboat_restore::file::perform::read_pending;
use lifeboat_restore::file::prepared::record_link;
use lifeboat_restore::file::waiting::FILE_RESTORE_IN_PROGRESS;
use lifeboat_restore::host_restores::restore_host::discover_restore_host;
use lifeboat_restore::member::beginning::{MemberRunAuthor, begin_member_run};
use lifeboat_restore::member::command::{
    answer_to_command, find_recent_result, is_given, wait_a_moment, wait_until_voting, write_command,
};
use lifeboat_restore::member::survey::survey_member;
use serde::Serialize;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::CommandError;
use super::output::{OutputFormat, print_report};
use super::restore::describe_pending_restore;
use crate::doctor::advice;

/// Flags of `etcd reinitialize`.
#[derive(Debug, clap::Args)]
pub struct ReinitializeArguments {
    /// Wait for the result.
    #[arg(long)]
    wait: bool,
    /// How long to wait, in seconds. After that, the command exits with code 3 and the repair continues in the
    /// background.
    #[arg(long, default_value_t = 900, value_name = "SECONDS", value_parser = parse_seconds)]
    timeout: u64,
    #[command(flatten)]
    repair: RepairOptions,
}

/// Flags that `member repair` and `etcd reinitialize` share.
#[derive(Debug, clap::Args)]
pub struct RepairOptions {
    /// Client URL of another etcd member. Use it if this node has lost its member list. Can be repeated.
    #[arg(long = "endpoint", value_name = "URL")]
    pub endpoints: Vec<String>,
    /// Only for Kublr's own etcd pod: continue even if this node cannot reach any other member, for example because it
    /// cannot resolve their names. Use this only if you know that all other members are healthy. With kubeadm or
    /// Lifeboat's supervisor, the repair always checks the other members.
    #[arg(long)]
    pub no_quorum_check: bool,
    /// Repair the member again, even if it was repaired within the last 15 minutes and is a voting member. Without this
    /// flag, the earlier result is shown.
    #[arg(long)]
    pub again: bool,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t)]
    pub output: OutputFormat,
    #[command(flatten)]
    pub node: NodeArguments,
}

/// The output if the command does not wait. If it waits, the output is the content of `command-result`.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[schemars(rename = "Written")]
pub(super) struct ReinitializeReceipt {
    /// `Written` if etcd's pod performs the repair, or `Begun` if a service on the host does.
    outcome: &'static str,
    /// Path of the command file, or of the repair's directory.
    command: PathBuf,
}

pub async fn run(
    arguments: ReinitializeArguments,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), CommandError> {
    let ReinitializeArguments { wait, timeout, repair: options } = arguments;
    match repair(&options, wait.then_some(timeout), out, cancel).await {
        Err(error) if error.exit_code() == 4 => {
            Err(error.with_advice(cancel.run_until_cancelled(advice(&options.node)).await.flatten()))
        }
        result => result,
    }
}

/// Prints the result of a repair that has just finished, so that a repeated command does not start another one.
/// Returns whether there was such a result.
pub async fn print_recent_result(
    node: &LocalMaster,
    options: &RepairOptions,
    out: &mut (dyn Write + Send),
) -> Result<bool, CommandError> {
    if !options.again
        && let Ok(place) = node.place()
        && !is_under_way(&place)?
        && let Some(done) = find_recent_result(node, &place).await
    {
        let words = format!(
            "{} (this is the result of an earlier repair; pass --again to repeat the repair)\n",
            in_words(&done)
        );
        print_report(out, options.output, &words, &done)?;
        return Ok(true);
    }
    Ok(false)
}

/// Starts the repair without asking, or continues the one in progress. Without `wait_seconds`, it returns at once.
pub async fn repair(
    options: &RepairOptions,
    wait_seconds: Option<u64>,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), CommandError> {
    let node = LocalMaster::discover(options.node.clone()).await?;
    if print_recent_result(&node, options, out).await? {
        return Ok(());
    }
    let (endpoints, output) = (options.endpoints.clone(), options.output);
    let begun = Timestamp::now();
    let work = if node.reads_control_files() {
        BegunWork::Command(give_command(&node, endpoints, options.no_quorum_check, wait_seconds.is_some()).await?)
    } else {
        BegunWork::Run(begin_run(options.node.clone(), endpoints, begun).await?)
    };
    let Some(timeout) = wait_seconds else {
        let (words, receipt) = work.receipt(node.discovery().is_supervised);
        return Ok(print_report(out, output, &words, &receipt)?);
    };
    // A larger value would overflow the clock.
    let deadline = Instant::now() + Duration::from_secs(timeout.min(u32::MAX.into()));
    let result = loop {
        if let Some(result) = work.result(begun)? {
            break result;
        }
        wait_a_moment(deadline, cancel, || work.unfinished()).await?;
    };
    print_report(out, output, &format!("{}\n", in_words(&result)), &result)?;
    match result.outcome {
        CommandOutcome::Done | CommandOutcome::Running => Ok(()),
        CommandOutcome::Refused => Err(CommandError::Refused(result.message)),
        CommandOutcome::Failed => Err(CommandError::Failed(result.message)),
        CommandOutcome::Answered => Ok(wait_until_voting(&node, deadline, cancel).await?),
    }
}

enum BegunWork {
    /// etcd's pod has the command, in these directories.
    Command(EtcdDirectories),
    /// An executor of this host has a run.
    Run(MemberRunDirectory),
}

impl BegunWork {
    fn receipt(&self, is_supervised: bool) -> (String, ReinitializeReceipt) {
        match self {
            Self::Command(place) => {
                let who = if is_supervised { "etcd's supervisor" } else { "etcd's pod" };
                let words = format!(
                    "{} was written; {who} runs it within seconds, or at its next start. The result will be in {}\n",
                    place.command().display(),
                    place.command_result().display()
                );
                (words, ReinitializeReceipt { outcome: "Written", command: place.command() })
            }
            Self::Run(run) => (
                format!("the repair was started in the background. Progress: {}\n", run.root().display()),
                ReinitializeReceipt { outcome: "Begun", command: run.root().to_owned() },
            ),
        }
    }

    fn result(&self, begun: Timestamp) -> Result<Option<CommandResult>, CommandError> {
        Ok(match self {
            Self::Command(place) => answer_to_command(place, begun),
            Self::Run(run) => run.end()?.map(|end| {
                let outcome = if end.rejoined { CommandOutcome::Done } else { CommandOutcome::Failed };
                CommandResult::new(REINITIALIZE, outcome, end.message, begun, Timestamp::now())
            }),
        })
    }

    fn unfinished(&self) -> String {
        let progress = match self {
            Self::Command(place) if place.command().exists() => {
                return format!(
                    "{} has not been picked up yet, or the repair has not finished: check that etcd's pod is running, \
                     and read its log",
                    place.command().display()
                );
            }
            Self::Command(place) => place.command_result(),
            Self::Run(run) => run.root().to_owned(),
        };
        format!(
            "the repair is still running in the background; run the same command again to wait for it. Progress: {}",
            progress.display()
        )
    }
}

fn in_words(result: &CommandResult) -> String {
    format!("{:?}: {}", result.outcome, result.message)
}

fn is_under_way(place: &EtcdDirectories) -> Result<bool, CommandError> {
    Ok(is_given(place) || !open_runs(&place.own_directory())?.is_empty())
}

/// One that is there already is waited for further by who `waits`.
async fn give_command(
    node: &LocalMaster,
    endpoints: Vec<String>,
    is_vouched_for: bool,
    waits: bool,
) -> Result<EtcdDirectories, CommandError> {
    let place = node.place()?;
    if record_link(&place).exists() {
        return Err(CommandError::Refused(FILE_RESTORE_IN_PROGRESS.to_owned()));
    }
    // It would wait behind the restore, and be obeyed in the moment in which somebody takes that back.
    let next = read_pending(&place)?;
    if next != PendingRestore::Nothing {
        let words = describe_pending_restore(node, &place, next);
        return Err(CommandError::Refused(format!(
            "the member cannot be repaired while a restore is pending: {words}"
        )));
    }
    if !node.discovery().is_supervised && !is_given(&place) {
        // Lifeboat's supervisor asks the others itself, and refuses; whether another pod does, nobody knows.
        let objections = survey_member(node, &place, endpoints.clone()).await.objections(&place, is_vouched_for);
        if !objections.is_empty() {
            return Err(CommandError::Refused(objections.join("; ")));
        }
    }
    if !write_command(&place, &endpoints)? && !waits {
        return Err(CommandError::Refused(format!(
            "{} already exists: an earlier command has not finished; see `lifeboat doctor`",
            place.command().display()
        )));
    }
    Ok(place)
}

/// Begins a run of this host's own, or goes on with the one that is under way.
async fn begin_run(
    given: NodeArguments,
    endpoints: Vec<String>,
    now: Timestamp,
) -> Result<MemberRunDirectory, CommandError> {
    let site = discover_restore_host(given).await?;
    let name = site.name.as_str();
    let open = open_runs(&site.lifeboat())?.into_iter().next();
    let id = open.map_or_else(|| RestoreId::new(HOST, name, 1, &now.to_string()), |run| run.id().clone());
    Ok(begin_member_run(&site, &id, MemberRunAuthor { namespace: HOST, name, attempt: 1 }, endpoints).await?)
}
