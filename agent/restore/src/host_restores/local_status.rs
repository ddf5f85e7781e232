//! How the restores of this master stand, from their journals. Reads this host; asks nobody.

use std::cmp::Reverse;
use std::path::Path;
use std::time::SystemTime;

use jiff::Timestamp;
use lifeboat_crds::journal::Journal;
use lifeboat_crds::mark::{Outcome, Reason, RestoreVerdict};
use lifeboat_crds::order::RestoreId;
use lifeboat_executor::{RestoreDirectory, find_restores};
use lifeboat_master::data_volume::journal::read_journal;
use lifeboat_master::data_volume::outage::outage_of;
use lifeboat_protocol::{JournalSummary, ProtocolPhase};
use serde::Serialize;

use super::HostRestoreError;
use super::executor_files::ExecutorFiles;
use super::launch::is_running;
use super::progress::{ExecutorProgress, read_give_up_reason};
use super::restore_host::RestoreHost;
use crate::host_control::master::read_after_start;

/// The status of a restore on this control-plane node.
#[derive(Clone, Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "Standing")]
pub struct LocalRestoreStatus {
    /// ID of the restore.
    #[schemars(with = "String")]
    pub restore_id: RestoreId,
    /// Where it is.
    #[serde(skip)]
    pub directory: RestoreDirectory,
    /// The phase that the restore has reached on this node.
    pub phase: String,
    /// The same, where the journal could be read.
    #[serde(skip)]
    pub step: Option<ProtocolPhase>,
    /// Revision that the restored cluster served first.
    #[serde(skip)]
    pub revision: Option<i64>,
    /// The result of the restore: `Committed` or `RolledBack`.
    #[schemars(with = "Option<String>")]
    pub outcome: Option<Outcome>,
    /// Why the restore was not committed.
    pub why: Option<String>,
    /// What was done about alarms or a full database after the restored etcd started, and what you still need to do.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub after_start: Option<String>,
    /// How long the Kubernetes API was down on this node, in seconds. Null if there was no outage.
    pub outage_seconds: Option<u64>,
    /// The progress that the executor last reported.
    pub progress: Option<ExecutorProgress>,
    /// Whether an executor is running for this restore.
    pub is_running: bool,
    /// Whether the restore has finished on this node, but its outcome has not been written to the location yet.
    pub owes: bool,
    /// Whether the restore waits for `lifeboat restore release` before it starts the control plane.
    pub holds_before_release: bool,
    /// When the restore was started, according to the clock of the node that started it.
    #[schemars(with = "Option<String>")]
    pub time: Option<Timestamp>,
    /// ID of the backup that is restored.
    pub backup_id: Option<String>,
    /// The members that take part in the restore.
    pub members: Vec<String>,
}

pub fn local_restores(site: &RestoreHost) -> Result<Vec<LocalRestoreStatus>, HostRestoreError> {
    let here = find_restores(&site.lifeboat())?;
    let standings = here.iter().map(|(id, directory)| {
        let standing = read_local_status(directory, id)?;
        let owes = standing.outcome.is_some() && ExecutorFiles::of(&site.node.state_dir, id).is_kept();
        Ok(LocalRestoreStatus { owes, ..standing })
    });
    let mut standings: Vec<LocalRestoreStatus> = standings.collect::<Result<_, HostRestoreError>>()?;
    standings.sort_by_key(|standing| Reverse(sealed_at(&standing.directory)));
    Ok(standings)
}

pub fn find_open(lifeboat: &Path) -> Result<Option<RestoreId>, HostRestoreError> {
    Ok(open_restores(lifeboat)?.next().transpose()?.map(|status| status.restore_id))
}

/// Restores of all masters that are not over on this one.
pub fn open_restores(
    lifeboat: &Path,
) -> Result<impl Iterator<Item = Result<LocalRestoreStatus, HostRestoreError>>, HostRestoreError> {
    let statuses = find_restores(lifeboat)?.into_iter().map(|(id, directory)| read_local_status(&directory, &id));
    Ok(statuses.filter(|status| !matches!(status, Ok(status) if status.outcome.is_some())))
}

/// When this master took part in a restore; names tell nothing of that. Its order is written once, while every executor
/// that is started writes the journal anew.
fn sealed_at(directory: &RestoreDirectory) -> Option<SystemTime> {
    std::fs::metadata(directory.order()).and_then(|metadata| metadata.modified()).ok()
}

/// Every restore below `<dataDir>/lifeboat`, the one that was sealed last first.
/// A restore without an order is left out.
pub fn newest_first(lifeboat: &Path) -> Result<Vec<(RestoreId, RestoreDirectory)>, HostRestoreError> {
    let here = find_restores(lifeboat)?.into_iter();
    let mut here: Vec<_> = here.filter_map(|(id, directory)| Some((sealed_at(&directory)?, id, directory))).collect();
    here.sort_by_key(|(time, ..)| Reverse(*time));
    Ok(here.into_iter().map(|(_, id, directory)| (id, directory)).collect())
}

pub fn only_open(site: &RestoreHost, wanted: Option<&RestoreId>) -> Result<LocalRestoreStatus, HostRestoreError> {
    let mut open: Vec<LocalRestoreStatus> = local_restores(site)?
        .into_iter()
        .filter(|standing| standing.outcome.is_none() && wanted.is_none_or(|id| *id == standing.restore_id))
        .collect();
    match (open.pop(), open.is_empty()) {
        (Some(only), true) => Ok(only),
        (None, _) => Err(HostRestoreError::Refused("no matching restore is in progress on this node".to_owned())),
        (Some(_), false) => Err(HostRestoreError::Refused(
            "several restores are in progress on this node: specify one of the IDs that `lifeboat restore list` shows"
                .to_owned(),
        )),
    }
}

pub fn read_local_status(directory: &RestoreDirectory, id: &RestoreId) -> Result<LocalRestoreStatus, HostRestoreError> {
    // Before the journal: one that ends in this moment must not look like one that died.
    let is_running = is_running(directory.root())?;
    let order = directory.read_order_alone().ok();
    let (mut outage_seconds, mut step, mut revision) = (None, None, None);
    let (phase, outcome, why) = match read_journal(&directory.journal())? {
        Some(Ok(Journal::Entries { entries, good: _ })) => {
            let summary = JournalSummary::sum(&entries);
            let outcome = summary.ended;
            step = Some(summary.phase());
            revision = summary.served.map(|served| served.revision);
            outage_seconds = outage_of(&entries).map(|outage| outage.as_secs());
            let reason = summary.left.or(summary.attempted.rollback);
            let learned = summary.learned.filter(|(verdict, _)| *verdict == RestoreVerdict::Rollback);
            let told = || learned.and_then(|_| read_give_up_reason(directory.root()));
            let why = reason.map(|reason| words_of(reason, directory)).or_else(told);
            let why = why.map(|why| why + &what_is_left(&summary));
            (phase_of(&summary), outcome, why.filter(|_| outcome != Some(Outcome::Committed)))
        }
        Some(Ok(Journal::EndedElsewhere { restore_id: _, outcome })) => {
            ("ended, by a newer version of lifeboat".to_owned(), Some(outcome), None)
        }
        Some(Err(error)) => (format!("its journal cannot be used: {error}"), None, None),
        None => ("it has no journal".to_owned(), None, None),
    };
    Ok(LocalRestoreStatus {
        restore_id: id.clone(),
        phase,
        step,
        revision,
        outcome,
        why,
        after_start: read_after_start(directory.root()),
        outage_seconds,
        progress: ExecutorProgress::read(directory.root()),
        is_running,
        owes: false,
        holds_before_release: order.as_ref().is_some_and(|order| order.hold_before_release),
        time: order.as_ref().map(|order| order.time),
        backup_id: order.as_ref().map(|order| order.backup.backup_id.to_string()),
        members: order
            .map(|order| order.members.iter().map(|member| member.node_name.as_str().to_owned()).collect())
            .unwrap_or_default(),
        directory: directory.clone(),
    })
}

fn words_of(reason: Reason, directory: &RestoreDirectory) -> String {
    let has_more = matches!(reason, Reason::StepFailed | Reason::PeerLeft | Reason::DeadlineExceeded);
    match read_give_up_reason(directory.root()).filter(|_| has_more) {
        Some(words) => format!("{reason}: {words}"),
        None => reason.to_string(),
    }
}

fn what_is_left(summary: &JournalSummary) -> String {
    match (summary.left_down, summary.no_old_data && summary.quiesced_at.is_some()) {
        (Some(down), _) => format!("; the old data is back, but {down}"),
        (None, true) => {
            "; this node had no data to roll back to, so its control plane stays down until another restore succeeds"
                .to_owned()
        }
        (None, false) => String::new(),
    }
}

fn phase_of(summary: &JournalSummary) -> String {
    let words = phase_words(summary.phase());
    match summary.left_down.filter(|_| summary.ended == Some(Outcome::Committed)) {
        Some(program) => format!("{words}, but {program}"),
        None => words.to_owned(),
    }
}

/// Also `phase` in the JSON output, which scripts compare: these words stay.
const fn phase_words(phase: ProtocolPhase) -> &'static str {
    match phase {
        ProtocolPhase::Staging => "staging; etcd serves",
        ProtocolPhase::Gathering => "staged; waits for the others, etcd serves",
        ProtocolPhase::Stopping => "stopping",
        ProtocolPhase::Exchanging => "putting the new data in place",
        ProtocolPhase::Serving => "the restored etcd runs alone, not decided",
        ProtocolPhase::InDoubt => "verified; the decision is not known here",
        ProtocolPhase::Leaving => "putting the old data back",
        ProtocolPhase::Obeying(RestoreVerdict::Commit) => "committed; starting everything",
        ProtocolPhase::Obeying(RestoreVerdict::Rollback) => "rolled back; putting the old data back",
        ProtocolPhase::Over(Outcome::Committed) => "restored",
        ProtocolPhase::Over(Outcome::RolledBack) => "not restored; the old data is in place",
    }
}

/// The restore of this master that `join` goes on with: one that is not over, else one that has yet to say in this very
/// location that it is. In another location that one is no matter: what is under way there is joined. Pure.
pub fn restore_to_resume(
    here: &[LocalRestoreStatus],
    is_in_location: impl Fn(&LocalRestoreStatus) -> bool,
) -> Option<&LocalRestoreStatus> {
    let open = here.iter().find(|standing| standing.outcome.is_none());
    open.or_else(|| here.iter().find(|standing| standing.owes && is_in_location(standing)))
}

pub fn cleanup_obstacle(standing: &LocalRestoreStatus, location_lost: bool) -> Option<&'static str> {
    match standing.outcome {
        None => Some("it has not finished, and the data that it keeps may still be needed"),
        Some(_) if standing.owes && !location_lost => Some(
            "it has finished on this node, but its outcome has not been written to its location yet. Until then, the \
             other nodes cannot read the outcome, and no new restore can start in that location. Wait until the \
             location is reachable. If the location is permanently lost, repeat this command with --location-lost",
        ),
        Some(_) => None,
    }
}

#[cfg(test)]
pub mod tests {
    use super::*;
    use crate::cluster::fixture::masters;

    pub async fn open() -> LocalRestoreStatus {
        let home = tempfile::tempdir().unwrap();
        let master = masters(home.path()).await.swap_remove(0);
        read_local_status(&master.directory, &master.sealed.order.restore_id).unwrap()
    }

    #[tokio::test]
    async fn what_is_open_comes_before_a_word_that_is_owed_elsewhere() {
        let open = open().await;
        let owing = LocalRestoreStatus { outcome: Some(Outcome::RolledBack), owes: true, ..open.clone() };
        let over = LocalRestoreStatus { owes: false, ..owing.clone() };
        let outcome = |here: &[LocalRestoreStatus], is_here: bool| {
            restore_to_resume(here, |_| is_here).map(|standing| standing.outcome)
        };
        assert_eq!(outcome(&[owing.clone(), open], false), Some(None));
        assert_eq!(outcome(&[over.clone(), owing.clone()], true), Some(Some(Outcome::RolledBack)));
        assert_eq!(outcome(&[over, owing], false), None);
    }

    #[tokio::test]
    async fn a_word_that_is_owed_is_given_up_only_where_people_say_so() {
        let open = open().await;
        let over = LocalRestoreStatus { outcome: Some(Outcome::RolledBack), ..open.clone() };
        let owing = LocalRestoreStatus { owes: true, is_running: true, ..over.clone() };
        for location_lost in [false, true] {
            assert!(cleanup_obstacle(&open, location_lost).is_some());
            assert_eq!(cleanup_obstacle(&over, location_lost), None);
        }
        assert!(cleanup_obstacle(&owing, false).unwrap().contains("--location-lost"));
        assert_eq!(cleanup_obstacle(&owing, true), None);
    }
}
