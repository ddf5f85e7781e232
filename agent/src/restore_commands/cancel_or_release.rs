//! `restore cancel` and `restore release`: wishes that the executor of this master reads.

use std::io::Write;

use lifeboat_master::node::NodeArguments;
use lifeboat_restore::host_restores::HostRestoreError;
use lifeboat_restore::host_restores::administrator::{CANCEL, RELEASE, write_administrator_request};
use lifeboat_restore::host_restores::local_status::{LocalRestoreStatus, only_open};
use lifeboat_restore::host_restores::restore_host::discover_restore_host;
use tokio_util::sync::CancellationToken;

use super::RestoreCommandError;
use super::restore_selector::RestoreSelector;
use super::source::file_request;
use crate::file_restore::{self, FileRestoreAction, FileRestoreRequest};

/// Flags of `restore cancel` and `restore release`.
#[derive(Debug, clap::Args)]
pub struct RestoreRequestArguments {
    #[command(flatten)]
    which: RestoreSelector,
    #[command(flatten)]
    site: NodeArguments,
}

impl RestoreRequestArguments {
    async fn find_running(self) -> Result<LocalRestoreStatus, HostRestoreError> {
        only_open(&discover_restore_host(self.site).await?, self.which.id()?.as_ref())
    }
}

pub async fn run_cancel(
    arguments: RestoreRequestArguments,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), RestoreCommandError> {
    let is_from_location = matches!(arguments.which.id(), Ok(Some(_)));
    if !is_from_location && file_restore::is_in_progress(&arguments.site) {
        let restore_name = arguments.which.name().map(str::to_owned);
        let request =
            FileRestoreRequest { restore_name, ..file_request(FileRestoreAction::Cancel, None, arguments.site) };
        return Ok(file_restore::run(request, out, cancel).await?);
    }
    Ok(request_cancellation(&arguments.find_running().await?, out)?)
}

fn request_cancellation(restore: &LocalRestoreStatus, out: &mut (dyn Write + Send)) -> Result<(), HostRestoreError> {
    write_administrator_request(restore.directory.root(), CANCEL)?;
    Ok(writeln!(
        out,
        "cancellation requested. All nodes roll back to the old data, unless they have already committed the restore. \
         To see the result, run `lifeboat restore watch {}`",
        restore.restore_id
    )?)
}

pub async fn run_release(
    arguments: RestoreRequestArguments,
    out: &mut (dyn Write + Send),
) -> Result<(), HostRestoreError> {
    let restore = arguments.find_running().await?;
    if !restore.holds_before_release {
        return Err(HostRestoreError::Refused(
            "this restore was started without holdBeforeRelease (--hold), so it does not need to be released"
                .to_owned(),
        ));
    }
    write_administrator_request(restore.directory.root(), RELEASE)?;
    Ok(writeln!(
        out,
        "this node starts its control plane as soon as the restore is committed. Run this command on every other \
         control-plane node too"
    )?)
}
