//! What is told of a restore: how far this master is, while there is an API server, and how it ended, afterwards.

use std::path::Path;

use jiff::Timestamp;
use lifeboat_crds::mark::{Outcome, RestoreVerdict};
use lifeboat_crds::member::LastRestore;
use lifeboat_crds::order::Order;
use lifeboat_crds::restore::{NodeProgress, SafetyBackupReference};
use lifeboat_crds::{NodeName, Time, status_message, whole_seconds};
use lifeboat_executor::RestoreDirectory;
use lifeboat_protocol::ProtocolPhase;

use crate::cluster::plan::NAMESPACE as HOST;
use crate::cluster::request::read_request;
use crate::host_restores::local_status::{LocalRestoreStatus, newest_first, read_local_status};
use crate::host_restores::progress::ExecutorProgress;
use crate::host_restores::safety_record::SafetyRecord;

/// How many restores before the last one are reported.
const MOST_EARLIER: usize = 5;

/// How far a master is, for `status.nodes`. Times are those of what the executor said, so that nothing new is nothing
/// to write.
pub fn progress_of(node: &NodeName, standing: &LocalRestoreStatus) -> NodeProgress {
    progress_at(node, standing.step.map(step_of), standing.why.clone(), standing.progress.as_ref())
}

pub fn progress_at(
    node: &NodeName,
    step: Option<&str>,
    why: Option<String>,
    told: Option<&ExecutorProgress>,
) -> NodeProgress {
    let message = why.or_else(|| told.map(ExecutorProgress::words));
    NodeProgress {
        node_name: node.clone(),
        step: step.map(str::to_owned),
        message: message.as_deref().map(status_message),
        time: told.map(|told| Time(whole_seconds(told.time))),
    }
}

/// The step that people count by (docs/restore-protocol.md).
const fn step_of(phase: ProtocolPhase) -> &'static str {
    match phase {
        ProtocolPhase::Staging => "1/10 Stage",
        ProtocolPhase::Gathering => "2/10 Safety",
        ProtocolPhase::Stopping => "3/10 Quiesce",
        ProtocolPhase::Exchanging => "4/10 Prepare",
        ProtocolPhase::Serving => "5/10 Serve",
        ProtocolPhase::InDoubt => "6/10 Verify",
        ProtocolPhase::Obeying(RestoreVerdict::Commit) => "8/10 Release",
        ProtocolPhase::Over(Outcome::Committed) => "10/10 Complete",
        ProtocolPhase::Leaving | ProtocolPhase::Obeying(RestoreVerdict::Rollback) => "Rollback",
        ProtocolPhase::Over(Outcome::RolledBack) => "RolledBack",
    }
}

#[derive(Default)]
pub struct RestoreHistory {
    pub last_ended: Option<LastRestore>,
    /// Those that ended before it, newest first.
    pub earlier: Vec<LastRestore>,
    /// Whether one has put the data of an older time in place and has not ended yet.
    pub is_rewinding: bool,
}

/// Reads the restores below `<dataDir>/lifeboat`; one that cannot be read is left out. Blocking.
///
/// While a later one is under way it is told without what was asked for: an API server that this later one has just put
/// back knows neither of them, and would have the earlier made again in the place of the later.
pub fn read_history(lifeboat: &Path) -> RestoreHistory {
    let (mut is_followed, mut is_rewinding) = (false, false);
    let mut ended: Vec<LastRestore> = Vec::new();
    // Called at every poll of the host, so only the newest are read.
    for (id, directory) in newest_first(lifeboat).unwrap_or_default() {
        let Ok(status) = read_local_status(&directory, &id) else { continue };
        if ended.is_empty() {
            is_followed |= status.outcome.is_none();
            is_rewinding |= status.step.is_some_and(rewinds);
        }
        ended.extend(read_report(&status));
        if ended.len() > MOST_EARLIER {
            break;
        }
    }
    let mut ended = ended.into_iter();
    let last_ended = ended.next().map(|last| LastRestore { spec: last.spec.filter(|_| !is_followed), ..last });
    RestoreHistory { last_ended, earlier: ended.map(as_earlier).collect(), is_rewinding }
}

/// A report without its long texts, for the list of earlier restores.
pub fn as_earlier(report: LastRestore) -> LastRestore {
    LastRestore { spec: None, message: String::new(), ..report }
}

const fn rewinds(phase: ProtocolPhase) -> bool {
    matches!(phase, ProtocolPhase::Serving | ProtocolPhase::InDoubt | ProtocolPhase::Obeying(RestoreVerdict::Commit))
}

/// `None` if the restore has not ended.
fn read_report(status: &LocalRestoreStatus) -> Option<LastRestore> {
    let directory = &status.directory;
    // The journal was last written when the restore ended.
    let written = std::fs::metadata(directory.journal()).and_then(|meta| meta.modified()).ok()?;
    let time = whole_seconds(Timestamp::try_from(written).ok()?);
    Some(told(status.outcome?, status, &directory.read_order_alone().ok()?, directory, time))
}

fn told(
    outcome: Outcome,
    standing: &LocalRestoreStatus,
    order: &Order,
    directory: &RestoreDirectory,
    time: Timestamp,
) -> LastRestore {
    let request = &order.request;
    let id = &standing.restore_id;
    let message = match outcome {
        Outcome::Committed => format!(
            "The cluster was restored to backup {}, revision {}; new revisions start from {}. Persistent volumes were \
             not restored. The old data is kept on the control-plane nodes. Before the next `kubeadm upgrade`, remove \
             it on each node with `lifeboat restore cleanup {id}`{}",
            order.backup.backup_id,
            order.backup.revision,
            order.bump_to,
            standing.after_start.as_ref().map(|words| format!("; etcd on this node: {words}")).unwrap_or_default()
        ),
        Outcome::RolledBack => {
            format!("The restore was rolled back: {}", standing.why.as_deref().unwrap_or("it was cancelled"))
        }
    };
    let is_of_host = request.namespace == HOST;
    LastRestore {
        restore_id: id.as_str().to_owned(),
        ref_: if is_of_host { format!("api-less-{id}") } else { request.name.clone() },
        attempt: if is_of_host { 1 } else { request.attempt },
        outcome: match outcome {
            Outcome::Committed => LastRestore::RESTORED,
            Outcome::RolledBack => LastRestore::ROLLED_BACK,
        }
        .to_owned(),
        message: status_message(&message),
        backup_id: Some(order.backup.backup_id.to_string()),
        revision: standing.revision,
        outage_seconds: standing.outage_seconds.and_then(|seconds| i64::try_from(seconds).ok()),
        time: Some(Time(time)),
        spec: read_request(directory).ok().flatten(),
        safety_backup: SafetyRecord::read(directory.root()).map(|record| {
            let SafetyRecord { backup_id, location, sha256: _, encrypted } = record;
            let replaced_cluster = (order.cluster != order.backup.cluster).then(|| order.cluster.clone());
            SafetyBackupReference { backup_id, location, encrypted, replaced_cluster, node_name: order.author.clone() }
        }),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use lifeboat_crds::journal::JournalRecord;
    use lifeboat_master::data_volume::journal::JournalFile;

    use super::*;
    use crate::cluster::fixture::masters;
    use crate::cluster::request::{keep_request, request_of_host};

    /// A second attempt had put the API back and was not over yet: the operator made the object again from the first.
    #[tokio::test]
    async fn what_was_asked_for_is_told_once_no_later_restore_is_under_way() {
        let dir = tempfile::tempdir().unwrap();
        let master = masters(dir.path()).await.swap_remove(0);
        let lifeboat = master.directory.root().parent().unwrap();
        assert_eq!(read_history(lifeboat).last_ended, None, "it is under way");
        assert!(!read_history(lifeboat).is_rewinding, "the old data still serves");
        keep_request(&master.directory, &request_of_host(&master.sealed.order, "bucket")).unwrap();
        let id = master.sealed.order.restore_id.clone();
        let mut journal = JournalFile::open(master.directory.root()).unwrap();
        journal.append(JournalRecord::IntendServed).unwrap();
        assert!(read_history(lifeboat).is_rewinding);
        let ended = JournalRecord::Ended { restore_id: id, outcome: Outcome::RolledBack };
        journal.append(ended).unwrap();
        assert!(!read_history(lifeboat).is_rewinding);
        let asked_for = || read_history(lifeboat).last_ended.unwrap().spec;
        assert!(asked_for().is_some());

        let later = lifeboat.join("0123456789abcdef0123");
        std::fs::create_dir(&later).unwrap();
        let sealed = std::fs::read_to_string(master.directory.journal()).unwrap();
        std::fs::write(later.join("journal"), sealed.lines().next().unwrap().to_owned() + "\n").unwrap();
        let tomorrow = std::time::SystemTime::now() + Duration::from_secs(86_400);
        std::fs::File::create(later.join("order.json")).unwrap().set_modified(tomorrow).unwrap();
        assert_eq!(read_history(lifeboat).last_ended.unwrap().outcome, LastRestore::ROLLED_BACK);
        assert_eq!(asked_for(), None);
    }
}
