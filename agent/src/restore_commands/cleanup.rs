//! `restore cleanup`: removes what restores that are over left on this master, the old data above all.

use std::io::Write;
use std::path::Path;

use lifeboat_crds::order::RestoreId;
use lifeboat_master::data_volume::layout::FileRestoreId;
use lifeboat_master::data_volume::member_run::parse_run_name;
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

const NO_SUCH_NAME: &str =
    "this node has no old data with that ID: run `lifeboat restore cleanup` to list the old data";

/// Flags of `restore cleanup`.
#[derive(Debug, clap::Args)]
pub struct CleanupArguments {
    /// ID of the restore whose old data to remove. Without this flag, the old data is only listed.
    #[arg(long, value_name = "ID", value_parser = parse_name)]
    restore: Option<String>,
    /// Stop trying to write this node's result to the location of the restore. Use it if the location is permanently
    /// lost.
    #[arg(long, requires = "restore")]
    location_lost: bool,
    #[command(flatten)]
    site: NodeArguments,
}

/// Fails while the restore is not over, or the others do not know yet that it is.
pub async fn run(arguments: CleanupArguments, out: &mut (dyn Write + Send)) -> Result<(), HostRestoreError> {
    let CleanupArguments { restore, location_lost, site } = arguments;
    let site = discover_restore_host(site).await?;
    let Some(name) = restore else {
        let kept = find_kept_data(&site.place)?;
        for (name, path) in &kept {
            writeln!(out, "restore {name}: {}", path.display())?;
        }
        let words = if kept.is_empty() {
            "no restore has left old data on this node"
        } else {
            "nothing was removed; pass --restore ID to remove the old data of one restore"
        };
        return Ok(writeln!(out, "{words}")?);
    };
    let refused = |words: &str| HostRestoreError::Refused(format!("restore {name}: {words}"));
    if let Some(standing) = local_restores(&site)?.iter().find(|standing| standing.restore_id.as_str() == name) {
        if let Some(words) = cleanup_obstacle(standing, location_lost) {
            return Err(refused(words));
        }
        dismiss(standing.directory.root()).await?;
        ExecutorFiles::of(&site.node.state_dir, &standing.restore_id).forget()?;
    }
    let ended = find_ended_changes(&site.place)?.into_iter().find(|(found, _)| *found == name);
    let (_, area) = ended.ok_or_else(|| refused(NO_SUCH_NAME))?;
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
             no new restore can start in it until you run `lifeboat restore join --location FILE` on this node"
        )?;
    }
    Ok(())
}

/// The name of a restore of all masters, of one from a file, or of a member's run.
fn parse_name(text: &str) -> Result<String, String> {
    let is_name =
        text.parse::<RestoreId>().is_ok() || FileRestoreId::parse(text).is_some() || parse_run_name(text).is_some();
    if is_name { Ok(text.to_owned()) } else { Err(NO_SUCH_NAME.to_owned()) }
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
