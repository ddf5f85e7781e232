//! `restore cleanup`: removes what restores that are over left on this master, the old data above all.

use std::io::Write;
use std::path::Path;

use lifeboat_cli::confirm::{Confirmation, Consent};
use lifeboat_master::data_volume::new_data::{find_old_data, remove_old_data};
use lifeboat_master::node::NodeArguments;
use lifeboat_master::waits::{EXECUTOR_ANSWERS_WITHIN, wait_until};
use lifeboat_restore::host_restores::HostRestoreError;
use lifeboat_restore::host_restores::administrator::{DISMISS, write_administrator_request};
use lifeboat_restore::host_restores::executor_files::ExecutorFiles;
use lifeboat_restore::host_restores::kept_data::{find_ended_changes, find_kept_data};
use lifeboat_restore::host_restores::launch::is_running;
use lifeboat_restore::host_restores::local_status::{cleanup_obstacle, local_restores};
use lifeboat_restore::host_restores::restore_host::discover_restore_host;
use tokio_util::sync::CancellationToken;

use super::restore_selector::is_restore_name;

const NO_SUCH_NAME: &str =
    "this node has no old data with that ID: run `lifeboat restore cleanup` to list the old data";

/// Flags of `restore cleanup`.
#[derive(Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("which").args(["restore_name", "restore"]))]
pub struct CleanupArguments {
    /// ID of the restore whose old data to remove. Without an ID, the old data is only listed.
    #[arg(value_name = "RESTORE", value_parser = parse_name)]
    restore_name: Option<String>,
    /// The spelling of releases 0.1 and 0.2, which does not ask for confirmation.
    #[arg(long, hide = true, value_name = "ID", value_parser = parse_name)]
    restore: Option<String>,
    #[command(flatten)]
    confirmation: Confirmation,
    /// Stop trying to write this node's result to the location of the restore. Use it if the location is permanently
    /// lost.
    #[arg(long, requires = "which")]
    location_lost: bool,
    #[command(flatten)]
    site: NodeArguments,
}

/// Fails while the restore is not over, or the others do not know yet that it is.
pub async fn run(
    arguments: CleanupArguments,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), HostRestoreError> {
    let CleanupArguments { restore_name, restore, mut confirmation, location_lost, site } = arguments;
    confirmation.yes |= restore.is_some();
    let site = discover_restore_host(site).await?;
    let Some(name) = restore_name.or(restore) else {
        let kept = find_kept_data(&site.place)?;
        for (name, path) in &kept {
            writeln!(out, "restore {name}: {}", path.display())?;
        }
        let words = if kept.is_empty() {
            "no restore has left old data on this node"
        } else {
            "nothing was removed; to remove the old data of one restore, run `lifeboat restore cleanup RESTORE`"
        };
        return Ok(writeln!(out, "{words}")?);
    };
    let refused = |words: &str| HostRestoreError::Refused(format!("restore {name}: {words}"));
    let restores = local_restores(&site)?;
    let standing = restores.iter().find(|standing| standing.restore_id.as_str() == name);
    if let Some(words) = standing.and_then(|standing| cleanup_obstacle(standing, location_lost)) {
        return Err(refused(words));
    }
    let ended = find_ended_changes(&site.place)?.into_iter().find(|(found, _)| *found == name);
    let (_, area) = ended.ok_or_else(|| refused(NO_SUCH_NAME))?;
    if !confirmation.yes || confirmation.dry_run {
        for path in find_old_data(&area) {
            writeln!(out, "to be removed: {}", path.display())?;
        }
    }
    match cancel
        .run_until_cancelled(confirmation.ask(&format!("Permanently remove the old data of restore {name}?")))
        .await
    {
        Some(Consent::Given) => {}
        Some(Consent::DryRun) => return Ok(writeln!(out, "{}", Consent::DryRun.explanation())?),
        other => return Err(refused(other.unwrap_or(Consent::Declined).explanation())),
    }
    if let Some(standing) = standing {
        dismiss(standing.directory.root()).await?;
        ExecutorFiles::of(&site.node.state_dir, &standing.restore_id).forget()?;
    }
    // The order and the journal stay: by them this restore never runs here again.
    let had_data = !find_old_data(&area).is_empty();
    remove_old_data(&area)?;
    writeln!(
        out,
        "the old data of restore {name} {}",
        if had_data { "was removed" } else { "had already been removed" }
    )?;
    if location_lost {
        writeln!(
            out,
            "this node no longer tries to report the result of the restore. If the location becomes available again, \
             no new restore can start in it until you run `lifeboat restore join` on this node"
        )?;
    }
    Ok(())
}

/// The name of a restore of all masters, of one from a file, or of a member's run.
fn parse_name(text: &str) -> Result<String, String> {
    if is_restore_name(text) { Ok(text.to_owned()) } else { Err(NO_SUCH_NAME.to_owned()) }
}

/// Ends the executor of a restore that is over, if one still runs.
async fn dismiss(directory: &Path) -> Result<(), HostRestoreError> {
    if !is_running(directory)? {
        return Ok(());
    }
    write_administrator_request(directory, DISMISS)?;
    if !wait_until(EXECUTOR_ANSWERS_WITHIN, || is_running(directory).map(|runs| !runs)).await? {
        return Err(HostRestoreError::GoesOn(
            "the restore's executor has not stopped yet: repeat this command".to_owned(),
        ));
    }
    Ok(std::fs::remove_file(directory.join(DISMISS))?)
}
