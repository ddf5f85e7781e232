//! `restore undo`: a restore of the safety backup that this node recorded for a restore.

use std::io::Write;

use lifeboat_archives::archives::ArchiveLocationArguments;
use lifeboat_cli::selector::WantedBackup;
use lifeboat_crds::mark::Outcome;
use lifeboat_crds::order::{OrderedSafety, RestoreId};
use lifeboat_restore::file::outcome::FileRestoreResult;
use lifeboat_restore::host_restores::HostRestoreError;
use lifeboat_restore::host_restores::local_status::local_restores;
use lifeboat_restore::host_restores::restore_host::{RestoreHost, discover_restore_host};
use lifeboat_restore::host_restores::safety_record::SafetyRecord;
use tokio_util::sync::CancellationToken;

use super::arguments::{Approval, RestoreOptions};
use super::restore_selector::RestoreSelector;
use super::start::{self, LocationRestore};

#[derive(Debug, clap::Args)]
pub struct UndoArguments {
    #[command(flatten)]
    which: RestoreSelector,
    /// The same as `latest`, as in `restore start`.
    #[arg(long = "latest", hide = true, conflicts_with_all = ["restore_name", "restore"])]
    _latest: bool,
    #[command(flatten)]
    approval: Approval,
    #[command(flatten)]
    options: RestoreOptions,
}

pub async fn run(
    arguments: UndoArguments,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), HostRestoreError> {
    let UndoArguments { which, approval, mut options, .. } = arguments;
    let host = discover_restore_host(options.site.clone()).await?;
    let id = find_restore(&host, which.id()?.as_ref().map(RestoreId::as_str))?;
    let safety = find_safety_backup(&host, &id).map_err(HostRestoreError::Refused)?;
    options.trust = options.trust.or(safety.sha256);
    if let Some(name) = &safety.location {
        options.place.use_state_dir(&options.site.state_dir);
        options.place.default_to_saved(name);
    }
    if let Ok(order) = host.restore(&id).read_order_alone() {
        options.place.default_to_cluster(&order.cluster);
        if order.cluster != order.backup.cluster {
            options.allow_other_cluster.get_or_insert(order.cluster);
        }
    }
    let wanted = WantedBackup::Named(safety.backup_id);
    start::run(LocationRestore { wanted, undoes: Some(id), options, approval: Some(approval) }, out, cancel).await
}

/// How to undo a restore that has just ended.
pub fn undo_text(host: &RestoreHost, id: &RestoreId, location: &ArchiveLocationArguments) -> String {
    match find_safety_backup(host, id) {
        Ok(SafetyRecord { backup_id, encrypted, .. }) => {
            let identity = if encrypted { " --identity KEYFILE" } else { "" };
            format!(
                "The previous state is in safety backup {backup_id}. To undo this restore, run on this node:\n\n  \
                 lifeboat restore undo {id} {}{identity}\n",
                location.command_line()
            )
        }
        Err(why) => format!("Undo: {why}.\n"),
    }
}

fn find_restore(host: &RestoreHost, wanted: Option<&str>) -> Result<RestoreId, HostRestoreError> {
    let mut restores = local_restores(host)?.into_iter();
    let found = restores.find(|restore| match wanted {
        Some(id) => restore.restore_id.as_str() == id,
        None => restore.outcome == Some(Outcome::Committed),
    });
    let is_latest = |file: &FileRestoreResult| found.as_ref().is_none_or(|found| found.time <= Some(file.start_time));
    // A failed one counts too: its result has replaced that of any earlier restore from a file.
    if let Some(file) = FileRestoreResult::last(&host.place).filter(|file| wanted.is_none() && is_latest(file)) {
        let old_data = file.old_data.map(|path| host.place.data_dir.join(path)).filter(|path| path.exists());
        let kept = old_data.map(|path| format!(" The old data is kept in {}.", path.display())).unwrap_or_default();
        return Err(HostRestoreError::Refused(format!(
            "the latest restore on this node was from a file, so it has no safety backup to restore.{kept} To undo an \
             earlier restore and lose all changes since then, specify its ID from `lifeboat restore list`"
        )));
    }
    let Some(restore) = found else {
        let which = wanted.map_or_else(|| "no completed restore".to_owned(), |id| format!("no restore {id}"));
        return Err(HostRestoreError::Refused(format!(
            "this node has {which}. `lifeboat restore list` shows the IDs of its restores"
        )));
    };
    let id = restore.restore_id;
    match restore.outcome {
        Some(Outcome::Committed) => Ok(id),
        Some(Outcome::RolledBack) => {
            Err(HostRestoreError::Refused(format!("restore {id} was rolled back, so there is nothing to undo")))
        }
        None => Err(HostRestoreError::Refused(format!(
            "restore {id} is still in progress. To stop it, run `lifeboat restore cancel`"
        ))),
    }
}

/// The error says where else the previous state may be.
fn find_safety_backup(host: &RestoreHost, id: &RestoreId) -> Result<SafetyRecord, String> {
    let directory = host.restore(id);
    SafetyRecord::read(directory.root()).ok_or_else(|| match directory.read_order_alone() {
        Ok(order) if order.author != host.name && order.safety != OrderedSafety::Skipped => format!(
            "only node {0} knows the safety backup of restore {id}. Run `lifeboat restore undo {id}` \
             on {0}, or pass the safety backup from `lifeboat backup list` to `lifeboat restore plan`",
            order.author
        ),
        Ok(_) | Err(_) => format!(
            "restore {id} took no safety backup, so it cannot be undone. `lifeboat backup list` shows the backups \
             that you can restore instead"
        ),
    })
}
