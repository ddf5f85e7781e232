//! `etcd reinitialize`: writes `command`, which etcd's supervisor obeys, or begins a run of this host's own where there
//! is none; with `--wait` shows what became of it.

use std::io::Write;
use std::path::PathBuf;
use std::time::Duration;

use jiff::Timestamp;
use lifeboat_crds::order::RestoreId;
use lifeboat_master::data_volume::command_result::{CommandOutcome, CommandResult, REINITIALIZE};
use lifeboat_master::data_volume::layout::EtcdDirectories;
use lifeboat_master::data_volume::member_run::{HOST, open_runs};
use lifeboat_master::node::{LocalMaster, NodeArguments};
use lifeboat_protocol::file::PendingRestore;
use lifeboat_restore::file::perform::read_pending;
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

/// Flags of `etcd reinitialize`.
#[derive(Debug, clap::Args)]
pub struct ReinitializeArguments {
    /// Wait for the result.
    #[arg(long)]
    wait: bool,
    /// How long to wait, in seconds; after that the work continues in the background (exit 3).
    #[arg(long, default_value_t = 900, value_name = "SECONDS")]
    timeout: u64,
    /// Client URL of another member, if this master has lost its list of members; may be given several times.
    #[arg(long = "endpoint", value_name = "URL")]
    endpoints: Vec<String>,
    /// Continue even if no other member answers this master (it has no network, or cannot resolve their names). Use it
    /// only if you know that all of them serve. For Kublr's own etcd pod; Lifeboat's supervisor checks the others
    /// itself.
    #[arg(long)]
    no_quorum_check: bool,
    /// Re-initialise even if that was done within the last 15 minutes and the member votes. Without it, the earlier
    /// result is shown.
    #[arg(long)]
    again: bool,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t)]
    output: OutputFormat,
    #[command(flatten)]
    node: NodeArguments,
}

/// What is printed for programs without `--wait`; with it, what `command-result` holds is.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[schemars(rename = "Written")]
pub(super) struct ReinitializeReceipt {
    /// `Written`, or `Begun` where no supervisor does it.
    outcome: &'static str,
    /// The file, or the directory of the run.
    command: PathBuf,
}

pub async fn run(
    arguments: ReinitializeArguments,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), CommandError> {
    let ReinitializeArguments { wait, timeout, endpoints, no_quorum_check, again, output, node } = arguments;
    let given = node;
    let node = LocalMaster::discover(given.clone()).await?;
    if !again
        && let Ok(place) = node.place()
        && !is_under_way(&place)?
        && let Some(done) = find_recent_result(&node, &place).await
    {
        let words = format!("{} (nothing was done now; --again repeats it)\n", in_words(&done));
        return Ok(print_report(out, output, &words, &done)?);
    }
    if !node.reads_control_files() {
        let deadline = wait.then(|| Instant::now() + Duration::from_secs(timeout));
        return without_supervisor(given, endpoints, deadline, (output, out), cancel).await;
    }
    let place = node.place()?;
    // It would wait behind the restore, and be obeyed in the moment in which somebody takes that back.
    let next = read_pending(&place)?;
    if next != PendingRestore::Nothing {
        return Err(CommandError::Refused(format!(
            "a restore comes first: {}",
            describe_pending_restore(&node, &place, next)
        )));
    }
    let path = place.command();
    let busy = || {
        CommandError::Refused(format!(
            "{} is there already: an earlier command has not finished; see `lifeboat etcd status`",
            path.display()
        ))
    };
    let is_supervised = node.discovery().is_supervised;
    if !is_supervised && !is_given(&place) {
        // Lifeboat's supervisor asks the others itself, and refuses; whether another pod does, nobody knows.
        let objections = survey_member(&node, &place, endpoints.clone()).await.objections(&place, no_quorum_check);
        if !objections.is_empty() {
            return Err(CommandError::Refused(objections.join("; ")));
        }
    }
    let begun = Timestamp::now();
    // Given again, it is waited for further.
    if !write_command(&place, &endpoints)? && !wait {
        return Err(busy());
    }
    if !wait {
        let who = if is_supervised { "etcd's supervisor" } else { "etcd's pod" };
        let words = format!(
            "{} is written; {who} runs it within seconds, or at its next start. The result will be in {}\n",
            path.display(),
            place.command_result().display()
        );
        return Ok(print_report(
            out,
            output,
            &words,
            &ReinitializeReceipt { outcome: "Written", command: path.clone() },
        )?);
    }
    let deadline = Instant::now() + Duration::from_secs(timeout);
    let result = loop {
        if let Some(result) = answer_to_command(&place, begun) {
            break result;
        }
        wait_a_moment(deadline, cancel, || {
            if path.exists() {
                return format!(
                    "{} was not taken yet, or the command has not finished: check that etcd's pod runs, and read its \
                     log",
                    path.display()
                );
            }
            format!(
                "still running in the background; the same command waits for it again. Progress: {}",
                place.command_result().display()
            )
        })
        .await?;
    };
    print_report(out, output, &format!("{}\n", in_words(&result)), &result)?;
    match result.outcome {
        CommandOutcome::Done | CommandOutcome::Running => Ok(()),
        CommandOutcome::Refused => Err(CommandError::Refused(result.message)),
        CommandOutcome::Failed => Err(CommandError::Failed(result.message)),
        CommandOutcome::Answered => Ok(wait_until_voting(&node, deadline, cancel).await?),
    }
}

fn in_words(result: &CommandResult) -> String {
    format!("{:?}: {}", result.outcome, result.message)
}

fn is_under_way(place: &EtcdDirectories) -> Result<bool, CommandError> {
    Ok(is_given(place) || !open_runs(&place.own_directory())?.is_empty())
}

/// Begins a run of this host's own, or goes on with the one that is under way.
async fn without_supervisor(
    given: NodeArguments,
    endpoints: Vec<String>,
    deadline: Option<Instant>,
    (output, out): (OutputFormat, &mut (dyn Write + Send)),
    cancel: &CancellationToken,
) -> Result<(), CommandError> {
    let site = discover_restore_host(given).await?;
    let name = site.name.as_str();
    let begun = Timestamp::now();
    let open = open_runs(&site.lifeboat())?.into_iter().next();
    let id = open.map_or_else(|| RestoreId::new(HOST, name, 1, &begun.to_string()), |run| run.id().clone());
    let run = begin_member_run(&site, &id, MemberRunAuthor { namespace: HOST, name, attempt: 1 }, endpoints).await?;
    let Some(deadline) = deadline else {
        let words = format!("started in the background. Progress: {}\n", run.root().display());
        return Ok(print_report(
            out,
            output,
            &words,
            &ReinitializeReceipt { outcome: "Begun", command: run.root().to_owned() },
        )?);
    };
    let end = loop {
        if let Some(end) = run.end()? {
            break end;
        }
        wait_a_moment(deadline, cancel, || {
            format!(
                "still running in the background; the same command waits for it again. Progress: {}",
                run.root().display()
            )
        })
        .await?;
    };
    let outcome = if end.rejoined { CommandOutcome::Done } else { CommandOutcome::Failed };
    let result = CommandResult::new(REINITIALIZE, outcome, end.message, begun, Timestamp::now());
    print_report(out, output, &format!("{}\n", in_words(&result)), &result)?;
    if end.rejoined { Ok(()) } else { Err(CommandError::Failed(result.message)) }
}
