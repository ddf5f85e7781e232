//! `lifeboat restore plan|approve|join --file` and `lifeboat restore cancel`: restores a cluster from a snapshot file,
//! with one command per node (docs/adr/069).
//!
//! The data is replaced by the same code as in `lifeboat etcd restore`. This module does what that command leaves to
//! the user: it stops the pods, waits until every node has stopped its old etcd, and starts the pods again.

mod activity;
mod cancel;
mod host;
mod join_code;
mod peers;
mod plan;
mod record;
mod report;
mod start;
mod steps;
mod worker;

use std::fmt::Display;
use std::io::Write;
use std::path::PathBuf;
use std::sync::Arc;

use lifeboat_cli::confirm::Confirmation;
use lifeboat_cli::output::{OutputFormat, print_report};
use lifeboat_master::data_volume::layout::MemberAddress;
use lifeboat_master::host::tools::EtcdMinorVersion;
use lifeboat_master::node::NodeArguments;
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;

pub use self::activity::RestoreActivity;
use self::record::RecordDirectory;
use crate::etcd_commands::CommandError;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileRestoreAction {
    Plan,
    Approve,
    Join,
    Cancel,
}

/// Flags that apply only to a restore from a file.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct FileRestoreOptions {
    /// Accept a file without a valid checksum at its end. A copy of member/snap/db needs this. The database is still
    /// verified.
    #[arg(long, requires = "file")]
    pub skip_hash_check: bool,
    /// Version of etcd on this node, such as 3.6 [default: detected].
    #[arg(long, value_name = "MINOR", requires = "file")]
    pub etcd_version: Option<EtcdMinorVersion>,
    /// Discard the earlier restore request (the "order") and start again. Use it to restore the same file twice, or if
    /// a restore is stuck and can no longer be cancelled.
    #[arg(long, requires = "file")]
    pub replace_order: bool,
}

#[derive(Debug)]
pub struct FileRestoreRequest {
    pub action: FileRestoreAction,
    pub file: Option<PathBuf>,
    /// The approval code of a plan, or the join code.
    pub code: Option<String>,
    /// The restore to cancel, if the user named one.
    pub restore_name: Option<String>,
    pub cluster_members: Vec<MemberAddress>,
    pub lost: Vec<String>,
    pub allow_other_cluster: Option<String>,
    pub allow_unreadable_data: bool,
    pub options: FileRestoreOptions,
    pub confirmation: Confirmation,
    pub node: NodeArguments,
    pub output: OutputFormat,
}

pub async fn run(
    request: FileRestoreRequest,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), CommandError> {
    let format = request.output;
    let report = match request.action {
        FileRestoreAction::Join if worker::is_worker() => return worker::run(&request.node, cancel).await,
        FileRestoreAction::Cancel => cancel::run(&request, cancel).await?,
        FileRestoreAction::Plan | FileRestoreAction::Approve | FileRestoreAction::Join => {
            start::run(Arc::new(request), out, cancel).await?
        }
    };
    Ok(print_report(out, format, &report.text, &report)?)
}

/// Whether a restore from a file was started on this node, and has neither finished nor been cancelled.
pub fn is_in_progress(node: &NodeArguments) -> bool {
    RecordDirectory::of(node).record().exists()
}

/// A lost SSH session must not leave the node half stopped. The handler stays installed until the process exits.
fn ignore_hangup() -> Result<(), CommandError> {
    signal(SignalKind::hangup()).map(drop).map_err(failed)
}

fn refused(message: impl Display) -> CommandError {
    CommandError::Refused(message.to_string())
}

fn failed(message: impl Display) -> CommandError {
    CommandError::Failed(message.to_string())
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, CommandError> + Send + 'static,
) -> Result<T, CommandError> {
    tokio::task::spawn_blocking(work).await.map_err(failed)?
}

/// Runs `work` until Ctrl-C or SIGTERM. Every step tolerates a kill, so it also tolerates being dropped.
async fn interruptible<T>(
    cancel: &CancellationToken,
    work: impl Future<Output = Result<T, CommandError>>,
) -> Result<T, CommandError> {
    tokio::select! {
        biased;
        () = cancel.cancelled() => Err(failed("interrupted")),
        result = work => result,
    }
}
