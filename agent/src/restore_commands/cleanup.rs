//! `restore cleanup`: removes what restores that are over left on this master, the old data above all.

use std::io::Write;
use std::time::{Duration, Instant};

use lifeboat_crds::order::RestoreId;
use lifeboat_master::data_volume::new_data::find_old_data;
use lifeboat_master::host::crashsafe;
use lifeboat_master::node::NodeArguments;
use lifeboat_restore::host_restores::HostRestoreError;
use lifeboat_restore::host_restores::administrator::{DISMISS, write_administrator_request};
use lifeboat_restore::host_restores::executor_files::ExecutorFiles;
use lifeboat_restore::host_restores::launch::is_running;
use lifeboat_restore::host_restores::local_status::{LocalRestoreStatus, cleanup_obstacle, local_restores};
use lifeboat_restore::host_restores::restore_host::discover_restore_host;

const ENDS: Duration = Duration::from_secs(30);
const LOOK: Duration = Duration::from_millis(200);

/// Flags of `restore cleanup`.
#[derive(Debug, clap::Args)]
pub struct CleanupArguments {
    /// The restore whose old data is removed. Without it, the old data is only listed.
    #[arg(long, value_name = "ID")]
    restore: Option<RestoreId>,
    /// The location of that restore is lost for good: stop trying to write this master's outcome there.
    #[arg(long, requires = "restore")]
    location_lost: bool,
    #[command(flatten)]
    site: NodeArguments,
}

/// Fails while the restore is not over, or the others do not know yet that it is.
pub async fn run(arguments: CleanupArguments, out: &mut (dyn Write + Send)) -> Result<(), HostRestoreError> {
    let CleanupArguments { restore, location_lost, site } = arguments;
    let site = discover_restore_host(site).await?;
    let all = local_restores(&site)?;
    let Some(id) = restore else {
        let mut is_any = false;
        for standing in all.iter().filter(|standing| standing.outcome.is_some()) {
            let kept = site.place.directory(standing.restore_id.as_str());
            for path in find_old_data(&kept) {
                is_any = true;
                writeln!(out, "restore {}: {}", standing.restore_id, path.display())?;
            }
        }
        let words = if is_any {
            "nothing was removed; pass --restore ID to remove the old data of one restore"
        } else {
            "no restore of all masters has left old data on this master; for restores from a file, see `lifeboat etcd \
             restore --status`"
        };
        writeln!(out, "{words}")?;
        return Ok(());
    };
    let standing = all.iter().find(|standing| standing.restore_id == id);
    if let Some(words) = cleanup_obstacle(standing, location_lost) {
        return Err(HostRestoreError::Refused(format!("restore {id}: {words}")));
    }
    dismiss(standing).await?;
    let kept = site.place.directory(id.as_str());
    // The order and the journal stay: by them this restore never runs here again.
    find_old_data(&kept).iter().try_for_each(|path| crashsafe::remove_tree(path))?;
    ExecutorFiles::of(&site.node.state_dir, &id).forget()?;
    writeln!(out, "the data that restore {id} kept is removed")?;
    if location_lost {
        writeln!(
            out,
            "this master no longer reports how the restore ended. If the location comes back, no new restore can \
             start in it until you run `lifeboat restore join --location FILE` here"
        )?;
    }
    Ok(())
}

async fn dismiss(standing: Option<&LocalRestoreStatus>) -> Result<(), HostRestoreError> {
    let Some(LocalRestoreStatus { directory, .. }) = standing.filter(|standing| standing.is_running) else {
        return Ok(());
    };
    write_administrator_request(directory.root(), DISMISS)?;
    let begun = Instant::now();
    while is_running(directory)? {
        if begun.elapsed() > ENDS {
            return Err(HostRestoreError::GoesOn(
                "the restore's executor has not stopped yet: repeat this command".to_owned(),
            ));
        }
        tokio::time::sleep(LOOK).await;
    }
    Ok(std::fs::remove_file(directory.root().join(DISMISS))?)
}
