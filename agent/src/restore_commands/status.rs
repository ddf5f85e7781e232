//! `restore status`: the restores of this master, from their journals. Asks nobody.

use std::fmt::Write as _;
use std::io::Write;

use lifeboat_cli::output::{OutputArguments, print_report};
use lifeboat_master::host::guard_directory::GuardDirectory;
use lifeboat_master::node::NodeArguments;
use lifeboat_restore::file::outcome::FileRestoreResult;
use lifeboat_restore::host_restores::HostRestoreError;
use lifeboat_restore::host_restores::kept_data::find_kept_data;
use lifeboat_restore::host_restores::local_status::{LocalRestoreStatus, local_restores};
use lifeboat_restore::host_restores::progress::ExecutorProgress;
use lifeboat_restore::host_restores::restore_host::discover_restore_host;
use lifeboat_restore::host_restores::safety_record::SafetyRecord;

/// Flags of `restore list` and `restore status`.
#[derive(Debug, clap::Args)]
pub struct RestoreStatusArguments {
    #[command(flatten)]
    pub output: OutputArguments,
    #[command(flatten)]
    pub site: NodeArguments,
}

pub async fn run(arguments: RestoreStatusArguments, out: &mut (dyn Write + Send)) -> Result<(), HostRestoreError> {
    let RestoreStatusArguments { output, site } = arguments;
    let site = discover_restore_host(site).await?;
    let all = local_restores(&site)?;
    let mut words = String::new();
    if let Some(held) = GuardDirectory::below(&site.node.state_dir).held()? {
        let _ = writeln!(words, "{} (since {})", held.words, held.since);
    }
    // What cannot be read of other changes must not hide how these stand.
    let from_file = FileRestoreResult::last(&site.place);
    if let Some(FileRestoreResult { start_time, message, .. }) = &from_file {
        let _ = writeln!(words, "last restore from a file, started {start_time:.0}: {message}");
    }
    for standing in &all {
        let LocalRestoreStatus {
            restore_id, time, phase, why, after_start, progress, backup_id, members, outcome, ..
        } = standing;
        let ordered = time.map(|time| format!(", started {time:.0}")).unwrap_or_default();
        let _ = writeln!(words, "restore {restore_id}{ordered}: {phase}");
        if let Some(backup) = backup_id {
            let _ = writeln!(words, "  backup:  {backup}");
        }
        if let Some(safety) = SafetyRecord::read(standing.directory.root()) {
            let _ = writeln!(words, "  safety:  {}", safety.backup_id);
        }
        let _ = writeln!(words, "  members: {}", members.join(", "));
        if let Some(ExecutorProgress { doing, trouble, time }) = progress.as_ref().filter(|_| outcome.is_none()) {
            let _ = writeln!(words, "  now:     {doing} (since {time:.0})");
            if let Some(trouble) = trouble {
                let _ = writeln!(words, "  problem: {trouble}");
            }
        }
        if let Some(why) = why {
            let _ = writeln!(words, "  reason:  {why}");
        }
        if let Some(after_start) = after_start {
            let _ = writeln!(words, "  etcd:    {after_start}");
        }
        if let Some(warning) = executor_warning(standing) {
            let _ = writeln!(words, "  {warning}");
        }
    }
    let kept = find_kept_data(&site.place).unwrap_or_default();
    for (name, path) in &kept {
        let _ = writeln!(words, "kept: {} (`lifeboat restore cleanup {name}` removes it after asking)", path.display());
    }
    if all.is_empty() && kept.is_empty() && from_file.is_none() {
        words.push_str("this node has not taken part in any restore\n");
    }
    Ok(print_report(out, output.output, &words, &all)?)
}

/// What is wrong with the executor of a restore, or with the report of its result.
pub fn executor_warning(restore: &LocalRestoreStatus) -> Option<&'static str> {
    match (restore.outcome.is_none(), restore.owes, restore.is_running) {
        (true, _, false) => Some(
            "THE EXECUTOR IS NOT RUNNING: start it with `lifeboat restore join`; add --identity \
             KEYFILE if the backup is encrypted",
        ),
        (false, true, false) => Some(
            "THE EXECUTOR IS NOT RUNNING, so it cannot report this node's result to the other nodes: start it again \
             with `lifeboat restore join`",
        ),
        (false, true, true) => Some(
            "the other nodes do not know this result yet, because it has not been written to the location. If this \
             takes more than a few minutes, check that the location is reachable",
        ),
        (true, _, true) | (false, false, _) => None,
    }
}
