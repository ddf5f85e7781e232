//! `lifeboat backup delete|pin|unpin`: one archive is changed, by a human who said so.

use std::io::Write;

use jiff::Timestamp;
use lifeboat_cli::confirm::Confirmation;
use lifeboat_cli::output::OutputFormat;
use tokio_util::sync::CancellationToken;

use super::cluster_archives::ClusterArchives;
use super::output::write_description;
use super::ownership_check::{OwnershipArguments, confirm_deletion};
use super::{ArchiveError, ArchiveSelector};
use crate::archive_tasks::{ArchiveDeletion, delete_archive, remove_pin, write_pin};
use crate::manifest::FoundManifest;

/// The backup to delete.
#[derive(Debug, clap::Args)]
pub struct DeleteArguments {
    /// The backup.
    #[command(flatten)]
    which: ArchiveSelector,
    /// The ownership check.
    #[command(flatten)]
    right: OwnershipArguments,
    #[command(flatten)]
    confirmation: Confirmation,
}

/// The backup to pin.
#[derive(Debug, clap::Args)]
pub struct PinArguments {
    /// The backup.
    #[command(flatten)]
    which: ArchiveSelector,
    /// Reason for keeping the backup. It is stored with the pin.
    #[arg(short, long, value_name = "TEXT", default_value = "pinned manually")]
    reason: String,
    /// The ownership check.
    #[command(flatten)]
    right: OwnershipArguments,
}

/// The backup to unpin.
#[derive(Debug, clap::Args)]
pub struct UnpinArguments {
    /// The backup.
    #[command(flatten)]
    which: ArchiveSelector,
    /// The ownership check.
    #[command(flatten)]
    right: OwnershipArguments,
}

/// Deletes an archive.
pub async fn run_delete(
    arguments: DeleteArguments,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), ArchiveError> {
    let DeleteArguments { mut which, right, confirmation } = arguments;
    which.place.use_state_dir(&right.state.state_dir);
    let (shelf, found) = ClusterArchives::open_one(&which, cancel).await?;
    let found = shelf.with_listing(found).await?;
    let manifest = &found.manifest.manifest;
    let place = shelf.archive_handle(&manifest.backup_id);
    if let Some(pin) = place.pin().await? {
        return Err(crate::archive_tasks::ArchiveTaskError::Pinned(pin.reason).into());
    }
    right.check(&shelf).await?;
    write_description(out, OutputFormat::Text, &found)?;
    let question = format!("Permanently delete {} from {}?", manifest.backup_id, shelf.store.describe());
    if !confirm_deletion(confirmation, &question, cancel).await? {
        return Ok(());
    }
    let deletion =
        ArchiveDeletion { by: "lifeboat backup delete".to_owned(), reasons: Vec::new(), now: Timestamp::now() };
    delete_archive(&place, &deletion).await?;
    Ok(writeln!(out, "{} was deleted", manifest.backup_id)?)
}

/// Pins an archive.
pub async fn run_pin(
    arguments: PinArguments,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), ArchiveError> {
    let PinArguments { mut which, reason, right } = arguments;
    which.place.use_state_dir(&right.state.state_dir);
    let (shelf, FoundManifest { manifest, signature: _ }) = ClusterArchives::open_one(&which, cancel).await?;
    right.check(&shelf).await?;
    let pin = write_pin(&shelf.archive_handle(&manifest.backup_id), &reason, Timestamp::now()).await?;
    Ok(writeln!(out, "{} is pinned, and cannot be deleted until you unpin it: {}", manifest.backup_id, pin.reason)?)
}

/// Unpins an archive.
pub async fn run_unpin(
    arguments: UnpinArguments,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), ArchiveError> {
    let UnpinArguments { mut which, right } = arguments;
    which.place.use_state_dir(&right.state.state_dir);
    let (shelf, FoundManifest { manifest, signature: _ }) = ClusterArchives::open_one(&which, cancel).await?;
    right.check(&shelf).await?;
    remove_pin(&shelf.archive_handle(&manifest.backup_id)).await?;
    Ok(writeln!(out, "{} is no longer pinned", manifest.backup_id)?)
}
