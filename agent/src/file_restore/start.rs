//! `plan`, `approve` and `join`: starts a restore on this node, or continues the one that the same command started.

use std::io::Write;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use lifeboat_cli::confirm::Consent;
use lifeboat_cli::output::{OutputFormat, print_report, printable_lines};
use lifeboat_master::host::stop_flag::StopFlag;
use lifeboat_restore::file::prepared::discard_prepared;
use tokio_util::sync::CancellationToken;

use super::host::{DataState, Host};
use super::join_code::JoinCode;
use super::plan::{Plan, make_plan};
use super::record::{Phase, Record};
use super::report::{Report, plan_text};
use super::steps::{Progress, advance, stage};
use super::{FileRestoreAction, FileRestoreRequest, blocking, failed, ignore_hangup, interruptible, refused, worker};
use crate::etcd_commands::staging::verify_file;
use crate::etcd_commands::{CommandError, check_kind};

/// For how long the command waits for the other nodes to start etcd, before it leaves that to the background process.
const LEADER_TIMEOUT: Duration = Duration::from_secs(60);

pub async fn run(
    request: Arc<FileRestoreRequest>,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<Report, CommandError> {
    let file = request.file.as_deref().ok_or_else(|| refused("specify the snapshot with --file FILE"))?;
    let file = std::path::absolute(file).map_err(|error| refused(format!("--file: {error}")))?;
    let code = match request.action {
        FileRestoreAction::Join => {
            let missing = || refused("specify the join code that the first node printed, with --code CODE");
            Some(request.code.as_deref().ok_or_else(missing)?.parse::<JoinCode>().map_err(refused)?)
        }
        FileRestoreAction::Plan | FileRestoreAction::Approve | FileRestoreAction::Cancel => None,
    };
    let is_join = code.is_some();
    let is_preview = request.action == FileRestoreAction::Plan || request.confirmation.dry_run;
    let host = if is_preview {
        Arc::new(Host::discover(&request.node).await?)
    } else {
        interruptible(cancel, Host::lock(&request.node)).await?
    };
    if let Some(record) = find_resumed(&host, &request, (&file, code.as_ref()), cancel).await? {
        if is_preview {
            return Ok(Report::in_progress(&host, &record));
        }
        confirm(&request, &record, &format!("Continue restore {}?", record.id()), cancel).await?;
        ignore_hangup()?;
        let mut record = Record { file: file.clone(), ..record };
        if host.data_state(&record)? == DataState::Unprepared {
            // The remains of the first attempt would count against the free space.
            discard_prepared(host.place())?;
            let code = record.join_code.parse().map_err(failed)?;
            make_plan(&host, &request, (file, Some(code)), cancel).await?;
            stage(&host, &mut record, cancel).await?;
        }
        return carry_out(&host, record, LEADER_TIMEOUT, Vec::new(), cancel).await;
    }
    let mut plan = make_plan(&host, &request, (file.clone(), code), cancel).await?;
    if plan.is_done {
        return Ok(Report::of(&host, &plan.record, Progress::Finished(plan.peers.missing(&plan.record)), Vec::new()));
    }
    if is_preview {
        return Ok(Report::planned(&request, &plan, !is_join));
    }
    show_plan(&request, &plan, out)?;
    confirm(&request, &plan.record, "Stop the control plane on this node and restore the file?", cancel).await?;
    if request.code.is_none() && !request.confirmation.yes {
        // The question may have been open for hours. The answer counts only if the plan is still the same.
        let confirmed = plan.record.approval_code;
        plan = make_plan(&host, &request, (file, None), cancel).await?;
        if plan.record.approval_code != confirmed {
            return Err(refused(
                "the file, the members or the cluster have changed since the plan was shown. Nothing was changed. Run \
                 the command again to review the new plan",
            ));
        }
    }
    ignore_hangup()?;
    let Plan { mut record, remarks, .. } = plan;
    stage(&host, &mut record, cancel).await?;
    // No other node can have joined before the first node has printed the code.
    let timeout = if is_join || record.order.members.len() == 1 { LEADER_TIMEOUT } else { Duration::ZERO };
    carry_out(&host, record, timeout, remarks, cancel).await
}

/// The restore in progress, if this is the command that started it. Refuses any other command, unless it may replace
/// that restore.
async fn find_resumed(
    host: &Host,
    request: &FileRestoreRequest,
    (file, code): (&Path, Option<&JoinCode>),
    cancel: &CancellationToken,
) -> Result<Option<Record>, CommandError> {
    let Some(record) = &host.record else { return Ok(None) };
    if record.phase == Phase::Cancelling {
        return Err(refused(format!(
            "the cancellation of restore {} was interrupted. Run `lifeboat restore cancel` again first",
            record.id()
        )));
    }
    let is_same = match code {
        Some(code) => code.to_string() == record.join_code,
        None if request.cluster_members != record.cluster_members || request.lost != record.lost => false,
        // The restore has its own copy, so it can continue after a reboot has emptied /tmp.
        None if !file.exists() => file == record.file,
        None => {
            check_kind(file)?;
            let (file, stop) = (file.to_owned(), StopFlag::of(cancel));
            let proven = blocking(move || Ok(verify_file(&file, true, None, stop.as_ref())?)).await?;
            hex::encode(proven.sha256) == record.order.snapshot.sha256
        }
    };
    if is_same {
        return Ok(Some(record.clone()));
    }
    let alternative = match host.data_state(record)? {
        DataState::Replaced if request.options.replace_order => return Ok(None),
        DataState::Replaced => "To start a new restore instead, add --replace-order to this command",
        DataState::Swapping => "It is replacing the data, which must finish first",
        DataState::Unprepared | DataState::Prepared => "To cancel it, run `lifeboat restore cancel`",
    };
    Err(refused(format!(
        "a different restore, {}, is in progress on this node. {alternative}. To continue it, run: {}",
        record.id(),
        record.join_command
    )))
}

/// Standard output is for one document only if the user asks for JSON or YAML.
fn show_plan(request: &FileRestoreRequest, plan: &Plan, out: &mut (dyn Write + Send)) -> Result<(), CommandError> {
    if request.action == FileRestoreAction::Approve
        && request.code.is_none()
        && request.confirmation.decided() == Some(Consent::NoTerminal)
    {
        let report = Report::planned(request, plan, true);
        return Ok(print_report(out, request.output, &report.text, &report)?);
    }
    let text = printable_lines(&plan_text(plan));
    match request.output {
        OutputFormat::Text => writeln!(out, "{text}")?,
        OutputFormat::Json | OutputFormat::Yaml => writeln!(std::io::stderr(), "{text}")?,
    }
    Ok(())
}

async fn confirm(
    request: &FileRestoreRequest,
    record: &Record,
    question: &str,
    cancel: &CancellationToken,
) -> Result<(), CommandError> {
    match &request.code {
        // The join code is the result of the confirmation on the first node.
        Some(_) if request.action == FileRestoreAction::Join => Ok(()),
        Some(code) if code.trim().eq_ignore_ascii_case(&record.approval_code) => Ok(()),
        Some(_) => Err(refused(
            "the code does not match this plan: the file, the members or the cluster are not the ones that were \
             planned. Nothing was changed. Run `lifeboat restore plan` again, and use the command that it prints",
        )),
        None => match interruptible(cancel, async { Ok(request.confirmation.ask(question).await) }).await? {
            Consent::Given => Ok(()),
            other => Err(refused(other.explanation())),
        },
    }
}

/// Does all that is possible now, and leaves the rest to the background process.
async fn carry_out(
    host: &Arc<Host>,
    mut record: Record,
    leader_timeout: Duration,
    remarks: Vec<String>,
    cancel: &CancellationToken,
) -> Result<Report, CommandError> {
    record.phase = Phase::Stopping;
    let work = async {
        let progress = advance(host, &mut record, leader_timeout, cancel).await?;
        if !matches!(progress, Progress::Finished(_)) {
            worker::launch(host, &record).await?;
        }
        Ok(progress)
    };
    let result = interruptible(cancel, work).await;
    let progress = result.map_err(|error| {
        let can_cancel = matches!(host.data_state(&record), Ok(DataState::Unprepared | DataState::Prepared));
        let mut message =
            format!("{error}\nThe control plane on this node may be stopped. To continue, repeat this command");
        if can_cancel {
            message += ". If no other node has been restored yet, `lifeboat restore cancel` returns to the old data";
        }
        if record.order.members.len() > 1 {
            message += &format!(".\nThe command for the other nodes is: {}", record.join_command);
        }
        failed(message)
    })?;
    if matches!(&progress, Progress::NoLeader(missing) if missing.is_empty()) {
        return Err(CommandError::TimedOut(format!(
            "this node has the restored data, but its etcd is not serving yet. Check the log of the etcd container. \
             The restore continues in the background, and logs to {}",
            host.directory.log().display()
        )));
    }
    Ok(Report::of(host, &record, progress, remarks))
}
