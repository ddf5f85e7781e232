//! `restore list` and `restore describe`: the restores of this node, from its own files.

use std::cmp::Reverse;
use std::io::Write;

use lifeboat_archives::archives::print_remark;
use lifeboat_cli::output::{OutputArguments, print_report, printable_lines, screen_width};
use lifeboat_cli::rows::{Described, RestoreRow, describe, restore_table};
use lifeboat_cli::time::format_time;
use lifeboat_crds::mark::{Outcome, RestoreVerdict};
use lifeboat_master::data_volume::layout::FileRestoreId;
use lifeboat_master::host::guard_directory::GuardDirectory;
use lifeboat_master::node::NodeArguments;
use lifeboat_protocol::ProtocolPhase;
use lifeboat_restore::file::outcome::{FileRestorePhase, FileRestoreResult};
use lifeboat_restore::file::waiting::FILE_RESTORE_IN_PROGRESS;
use lifeboat_restore::host_restores::HostRestoreError;
use lifeboat_restore::host_restores::kept_data::find_kept_data;
use lifeboat_restore::host_restores::local_status::{LocalRestoreStatus, local_restores};
use lifeboat_restore::host_restores::restore_host::{RestoreHost, discover_restore_host};
use lifeboat_restore::host_restores::safety_record::SafetyRecord;
use serde::Serialize;

use super::restore_selector::{RestoreSelector, no_such_restore};
use super::status::{RestoreStatusArguments, executor_warning};
use crate::file_restore;

#[derive(Debug, clap::Args)]
pub struct DescribeArguments {
    #[command(flatten)]
    which: RestoreSelector,
    #[command(flatten)]
    output: OutputArguments,
    #[command(flatten)]
    node: NodeArguments,
}

#[derive(Debug, Serialize)]
#[serde(untagged)]
pub enum NodeRestore {
    FromLocation(Box<LocalRestoreStatus>),
    /// A node records only the last one.
    FromFile(Box<FileRestoreResult>),
}

pub async fn run_list(arguments: RestoreStatusArguments, out: &mut (dyn Write + Send)) -> Result<(), HostRestoreError> {
    print_notices(&arguments.site)?;
    let host = discover_restore_host(arguments.site).await?;
    let rows: Vec<RestoreRow> = node_restores(&host)?.iter().map(NodeRestore::row).collect();
    Ok(print_report(out, arguments.output.output, &restore_table(&rows), &rows)?)
}

pub async fn run_describe(arguments: DescribeArguments, out: &mut (dyn Write + Send)) -> Result<(), HostRestoreError> {
    let DescribeArguments { which, output, node } = arguments;
    print_notices(&node)?;
    let host = discover_restore_host(node).await?;
    let restore = choose_restore(&host, which.name())?.ok_or_else(|| no_such_restore(which.name()))?;
    let row = restore.row();
    let kept = find_kept_data(&host.place).unwrap_or_default();
    let kept = kept.iter().find(|(name, _)| row.restore_id.as_ref() == Some(name));
    let mut fields = vec![
        ("ID", row.restore_id.clone()),
        ("Phase", Some(row.phase.clone())),
        ("Backup", row.backup.clone()),
        ("Started", row.start_time.map(format_time)),
        ("Message", row.message.clone()),
    ];
    if let NodeRestore::FromLocation(status) = &restore {
        let progress = status.progress.as_ref().filter(|_| status.outcome.is_none());
        fields.extend([
            (
                "Progress",
                progress.map(|progress| format!("{} (since {})", progress.words(), format_time(progress.time))),
            ),
            ("Members", Some(status.members.join(", "))),
            ("Safety backup", SafetyRecord::read(status.directory.root()).map(|safety| safety.backup_id)),
            ("API downtime", status.outage_seconds.map(|seconds| format!("{seconds}s"))),
            ("etcd", status.after_start.clone()),
            ("Warning", executor_warning(status).map(str::to_owned)),
        ]);
    }
    let removal = |(name, path): &(String, std::path::PathBuf)| {
        format!("{}. To remove it, run `lifeboat restore cleanup {name}`", path.display())
    };
    fields.push(("Old data", kept.map(removal)));
    Ok(print_report(out, output.output, &describe(&fields, screen_width()), &Described { row, details: restore })?)
}

/// What keeps this node's control plane down without being one of the listed restores.
fn print_notices(node: &NodeArguments) -> Result<(), HostRestoreError> {
    if let Some(held) = GuardDirectory::below(&node.state_dir).held()? {
        print_remark(&format!("{} (since {})", printable_lines(&held.words), format_time(held.since)));
    }
    if file_restore::is_in_progress(node) {
        print_remark(FILE_RESTORE_IN_PROGRESS);
    }
    Ok(())
}

/// The restore with this name, or else the latest.
pub fn choose_restore(host: &RestoreHost, name: Option<&str>) -> Result<Option<NodeRestore>, HostRestoreError> {
    let is_meant = |restore: &NodeRestore| {
        let has_short_id = matches!(restore, NodeRestore::FromFile(result) if result.code.as_deref() == name);
        name.is_none() || has_short_id || restore.row().restore_id.as_deref() == name
    };
    Ok(node_restores(host)?.into_iter().find(is_meant))
}

/// A restore that is in progress first, then the newest.
fn node_restores(host: &RestoreHost) -> Result<Vec<NodeRestore>, HostRestoreError> {
    let mut restores = local_restores(host)?;
    restores.sort_by_key(|status| Reverse(status.outcome.is_none()));
    let from_file = FileRestoreResult::last(&host.place);
    let is_newer = |status: &&LocalRestoreStatus| {
        status.outcome.is_none() || status.time > from_file.as_ref().map(|result| result.start_time)
    };
    let position = restores.iter().take_while(is_newer).count();
    let mut all: Vec<NodeRestore> = restores.into_iter().map(Box::new).map(NodeRestore::FromLocation).collect();
    if let Some(result) = from_file {
        all.insert(position, NodeRestore::FromFile(Box::new(result)));
    }
    Ok(all)
}

impl NodeRestore {
    fn row(&self) -> RestoreRow {
        match self {
            Self::FromLocation(status) => RestoreRow {
                name: None,
                restore_id: Some(status.restore_id.to_string()),
                phase: phase_of(status).0.to_owned(),
                backup: status.backup_id.clone(),
                start_time: status.time,
                message: Some(message_of(status)),
            },
            Self::FromFile(result) => RestoreRow {
                restore_id: result.order_digest.as_ref().map(|digest| FileRestoreId::of_digest(digest).as_str().into()),
                phase: match result.state {
                    FileRestorePhase::Staging => "Staging",
                    FileRestorePhase::Swapping => "Replacing",
                    FileRestorePhase::Restored => "Restored",
                    FileRestorePhase::Failed => "Failed",
                    FileRestorePhase::Aborted => "Cancelled",
                }
                .to_owned(),
                start_time: Some(result.start_time),
                message: Some(format!("from a file: {}", result.message)),
                ..RestoreRow::default()
            },
        }
    }
}

fn message_of(status: &LocalRestoreStatus) -> String {
    let mut message = phase_of(status).1.to_owned();
    // `phase` names a component that did not start again after the commit.
    message.extend(status.phase.strip_prefix("restored").filter(|_| status.step.is_some()));
    message.extend(status.why.as_ref().map(|why| format!(": {why}")));
    if status.outcome.is_none() && !status.is_running {
        message += "; the executor is not running";
    }
    message
}

/// The phase in one word, and what it means. `phase` in the status has phrases that only scripts still need.
fn phase_of(status: &LocalRestoreStatus) -> (&'static str, &str) {
    match status.step.or(status.outcome.map(ProtocolPhase::Over)) {
        Some(ProtocolPhase::Staging) => ("Staging", "downloading the backup; etcd is still running"),
        Some(ProtocolPhase::Gathering) => ("Waiting", "waiting for the other nodes; etcd is still running"),
        Some(ProtocolPhase::Stopping) => ("Stopping", "stopping the control plane"),
        Some(ProtocolPhase::Exchanging) => ("Replacing", "replacing etcd's data"),
        Some(ProtocolPhase::Serving) => ("Verifying", "verifying the restored etcd; the API server is stopped"),
        Some(ProtocolPhase::InDoubt) => ("InDoubt", "waiting for the decision to commit or to roll back"),
        Some(ProtocolPhase::Obeying(RestoreVerdict::Commit)) => ("Starting", "committed; starting the control plane"),
        Some(ProtocolPhase::Leaving | ProtocolPhase::Obeying(RestoreVerdict::Rollback)) => {
            ("RollingBack", "returning to the old data")
        }
        Some(ProtocolPhase::Over(Outcome::Committed)) => ("Restored", "the backup was restored"),
        Some(ProtocolPhase::Over(Outcome::RolledBack)) => ("RolledBack", "not restored; the old data is in place"),
        None => ("Unknown", &status.phase),
    }
}
