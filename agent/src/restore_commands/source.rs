//! Sends a restore to the code for its source: a backup in a location, or a snapshot file.

use std::io::Write;
use std::path::PathBuf;

use jiff::Timestamp;
use lifeboat_archives::archives::{ArchiveError, ArchiveLocationArguments, IdentityArguments, is_typed};
use lifeboat_cli::confirm::Confirmation;
use lifeboat_cli::output::OutputFormat;
use lifeboat_master::node::NodeArguments;
use lifeboat_restore::host_restores::HostRestoreError;
use tokio_util::sync::CancellationToken;

use super::RestoreCommandError;
use super::arguments::{PlanArguments, RestoreRequest};
use super::start::{self, LocationRestore};
use crate::file_restore::{self, FileRestoreAction, FileRestoreOptions, FileRestoreRequest};

pub async fn run(
    request: RestoreRequest,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), RestoreCommandError> {
    let RestoreRequest { plan: PlanArguments { backup, file, options, file_options }, approval } = request;
    if file.is_none() {
        refuse_file_options(&file_options)?;
        let wanted = backup.wanted(Timestamp::now()).map_err(usage)?;
        return Ok(start::run(LocationRestore { wanted, undoes: None, options, approval }, out, cancel).await?);
    }
    refuse_location_flags(&options.place, &options.unlock)?;
    let action = if approval.is_some() { FileRestoreAction::Approve } else { FileRestoreAction::Plan };
    let (code, confirmation) = approval.map(|approval| (approval.code, approval.confirmation)).unwrap_or_default();
    let request = FileRestoreRequest {
        code,
        confirmation,
        cluster_members: options.members,
        lost: options.lost,
        allow_other_cluster: options.allow_other_cluster,
        allow_unreadable_data: options.allow_unreadable_data,
        options: file_options,
        output: options.output.output,
        ..file_request(action, file, options.site)
    };
    Ok(file_restore::run(request, out, cancel).await?)
}

/// A request without any options.
pub fn file_request(action: FileRestoreAction, file: Option<PathBuf>, node: NodeArguments) -> FileRestoreRequest {
    FileRestoreRequest {
        action,
        file,
        code: None,
        restore_name: None,
        cluster_members: Vec::new(),
        lost: Vec::new(),
        allow_other_cluster: None,
        allow_unreadable_data: false,
        options: FileRestoreOptions::default(),
        confirmation: Confirmation::default(),
        node,
        output: OutputFormat::Text,
    }
}

/// Refuses the flags that mean nothing for a file. Their environment variables may be set.
pub fn refuse_location_flags(
    place: &ArchiveLocationArguments,
    unlock: &IdentityArguments,
) -> Result<(), HostRestoreError> {
    if is_typed(unlock.path(), "LIFEBOAT_IDENTITY") {
        return Err(usage("--identity cannot be used with --file, because a snapshot file is not encrypted"));
    }
    Ok(place.refuse_with_file()?)
}

/// The parser waives `requires = "file"` if a backup is named, because `--file` conflicts with that.
pub fn refuse_file_options(options: &FileRestoreOptions) -> Result<(), HostRestoreError> {
    if options.skip_hash_check || options.replace_order || options.etcd_version.is_some() {
        return Err(usage("--skip-hash-check, --etcd-version and --replace-order can be used only with --file"));
    }
    Ok(())
}

fn usage(message: impl Into<String>) -> HostRestoreError {
    ArchiveError::Usage(message.into()).into()
}
