//! `restore run-member`: the executor of a re-initialisation on a master whose etcd has no supervisor. Started by a
//! unit.

use lifeboat_master::data_volume::member_run::MemberRunDirectory;
use lifeboat_process::logging::{LogArguments, start_logging};
use lifeboat_restore::host_restores::HostRestoreError;
use lifeboat_restore::host_restores::executor_files::ExecutorFiles;
use lifeboat_restore::host_restores::launch::{ExecutorKind, notify_ready, remove_unit};
use lifeboat_restore::host_restores::restore_host::discover_restore_host;
use lifeboat_restore::host_restores::runtimes::runtime_for_member;
use lifeboat_restore::member::MemberRun;
use tokio_util::sync::CancellationToken;

use super::run::RestoreRunArguments;

/// After an error the journal cannot be used any more in this process: start it again.
pub async fn run(arguments: RestoreRunArguments, cancel: &CancellationToken) -> Result<(), HostRestoreError> {
    let RestoreRunArguments { restore: id, site } = arguments;
    lifeboat_process::signals::require_orderly_stop();
    let _ = start_logging(&LogArguments::standard());
    let site = discover_restore_host(site).await?;
    let directory = MemberRunDirectory::of(&site.lifeboat(), &id);
    let mut runtime = runtime_for_member(&site, &directory)?;
    let unknown = || HostRestoreError::Refused(format!("no member repair with ID {id} was started on this node"));
    let asked = directory.asked()?.ok_or_else(unknown)?;
    if directory.end()?.is_some() {
        notify_ready();
    } else {
        let problems = || HostRestoreError::Refused(site.node.discovery().problems.join("; "));
        let own = site.node.view.endpoint.as_ref().ok_or_else(problems)?;
        let mut member_run = MemberRun::open(&site.place, &directory, asked, own, &mut runtime)?;
        notify_ready();
        let Some(end) = member_run.carry_out(cancel).await? else { return Ok(()) };
        directory.write_end(&end)?;
    }
    ExecutorFiles::of(&site.node.state_dir, &id).forget()?;
    Ok(remove_unit(ExecutorKind::Member.unit()).await?)
}
