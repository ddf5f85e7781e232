//! Looks, has `decide_member` say the one next thing, does it, and looks again: in a unit of the host, or in the
//! supervisor of etcd's pod.

use std::time::{Duration, Instant};

use lifeboat_crds::journal::MemberRecord;
use lifeboat_crds::mark::Outcome;
use lifeboat_crds::restore::MemberEnd;
use lifeboat_etcd::client::EtcdEndpoint;
use lifeboat_etcd::status::fetch_member;
use lifeboat_master::data_volume::command_result::{CommandOutcome, REINITIALIZE, answer_command};
use lifeboat_master::data_volume::journal::JournalFile;
use lifeboat_master::data_volume::layout::EtcdDirectories;
use lifeboat_master::data_volume::member_run::{MemberRunDirectory, MemberRunRequest};
use lifeboat_master::data_volume::new_data::remove_old_data;
use lifeboat_master::host::crash_point::crash_point;
use lifeboat_master::runtime::ControlPlaneRuntime;
use lifeboat_master::runtime::error::{EffectResult, HostControlError, transient_error};
use lifeboat_master::waits::LOOK_AGAIN;
use lifeboat_protocol::member::{
    EtcdProcessState, MemberDirectoryState, MemberEffect, MemberHostState, MemberJournalSummary, MemberLock,
    MemberStep, ObservedMemberRun, decide_member,
};
use lifeboat_protocol::next_step::{DataSide, EtcdClients};
use lifeboat_protocol::observed::EtcdState;
use tokio_util::sync::CancellationToken;

use super::lock::RejoinLock;
use super::membership::MembershipReport;
use super::quorum::QuorumClient;
use super::safety_snapshot::take_snapshot;
use crate::data_trees::DataTrees;
use crate::host_restores::HostRestoreError;
use crate::host_restores::administrator::CANCEL;
use crate::host_restores::local_status::find_open;
use crate::host_restores::progress::{ProgressWriter, read_give_up_reason};

/// Longest from the beginning to the removal of the member; then everything is left as it was.
const PREPARE_WITHIN: Duration = Duration::from_secs(15 * 60);

pub struct MemberRun<'r> {
    directory: MemberRunDirectory,
    asked: MemberRunRequest,
    trees: DataTrees,
    runtime: &'r mut dyn ControlPlaneRuntime,
    quorum: QuorumClient,
    lock: RejoinLock,
    journal: JournalFile<MemberRecord>,
    stopped: Option<Instant>,
    /// When etcd was started as the new member, or this executor began.
    joining: Instant,
    /// The lead was handed on, as far as it could be: a failure costs an election, no more.
    handed_on: bool,
    progress: ProgressWriter,
}

struct MemberObservation {
    peers: MembershipReport,
    lock: MemberLock,
    host: MemberHostState,
    called_off: Option<String>,
}

impl MemberObservation {
    fn why(&self) -> String {
        let why = self.called_off.as_ref().or(self.peers.complaint.as_ref());
        why.cloned().unwrap_or_else(|| "another member is being repaired".to_owned())
    }
}

impl<'r> MemberRun<'r> {
    /// Nobody else works on the run from here on. `own` is this master's etcd.
    pub fn open(
        place: &EtcdDirectories,
        directory: &MemberRunDirectory,
        asked: MemberRunRequest,
        own: &EtcdEndpoint,
        runtime: &'r mut dyn ControlPlaneRuntime,
    ) -> Result<Self, HostRestoreError> {
        Ok(Self {
            journal: JournalFile::open(directory.root())?,
            trees: DataTrees::new(place.clone(), directory.staging_area(place)),
            quorum: QuorumClient::new(own, &place.own.peer_urls, &asked.endpoints),
            lock: RejoinLock::new(&place.own.name),
            progress: ProgressWriter::new(directory.root()),
            directory: directory.clone(),
            runtime,
            asked,
            stopped: None,
            joining: Instant::now(),
            handed_on: false,
        })
    }

    /// Does all of it but to write the end down; nothing where this process is to stop before.
    /// After an error carry it out anew.
    pub async fn carry_out(&mut self, cancel: &CancellationToken) -> Result<Option<MemberEnd>, HostRestoreError> {
        lifeboat_process::signals::require_orderly_stop();
        while !self.directory.is_void() {
            if cancel.is_cancelled() {
                return Ok(None);
            }
            let look = match self.look().await {
                Ok(look) => look,
                Err(error) => {
                    self.trouble(&error).await;
                    continue;
                }
            };
            match decide_member(&self.observed(&look)) {
                MemberStep::Refuse(_) | MemberStep::Record(MemberRecord::Ended { outcome: Outcome::RolledBack }) => {
                    self.progress.gives_up(&look.why());
                    self.record(MemberRecord::Ended { outcome: Outcome::RolledBack })?;
                }
                MemberStep::Record(record) => self.record(record)?,
                MemberStep::Carry(effect) => {
                    self.tell(doing(effect));
                    crash_point(format_args!("Before({})", name(effect)));
                    match self.carry(effect, &look.peers).await {
                        Ok(()) => crash_point(format_args!("After({})", name(effect))),
                        Err(error) => self.trouble(&error).await,
                    }
                }
                MemberStep::Wait(wait) => {
                    let more = look.peers.complaint.map(|words| format!(" ({words})")).unwrap_or_default();
                    self.tell(&format!("{wait}{more}"));
                    tokio::time::sleep(LOOK_AGAIN).await;
                }
                MemberStep::Rest(outcome) => return self.finish(outcome).await.map(Some),
            }
        }
        self.give_way().await.map(Some)
    }

    fn name(&self) -> &str {
        &self.trees.place().own.name
    }

    fn record(&mut self, record: MemberRecord) -> Result<(), HostRestoreError> {
        self.journal.append(record)?;
        tracing::info!(?record, "recorded in the repair journal");
        Ok(())
    }

    fn tell(&mut self, doing: &str) {
        if self.progress.doing(doing) {
            self.write_command_result();
        }
    }

    async fn trouble(&mut self, error: &HostControlError) {
        if self.progress.trouble(&error.words) {
            self.write_command_result();
        }
        tokio::time::sleep(LOOK_AGAIN).await;
    }

    /// Whoever gave a command reads in `command-result` how far it is; unless a restore took its place, and answered.
    fn write_command_result(&self) {
        if !self.asked.by_command || self.directory.is_void() {
            return;
        }
        let words = self.progress.last().words();
        answer_command(self.trees.place(), REINITIALIZE, CommandOutcome::Running, words, self.asked.time);
    }

    async fn look(&mut self) -> Result<MemberObservation, HostControlError> {
        let MemberJournalSummary { begun, removing, .. } = *self.journal.summary();
        let state = self.runtime.look()?;
        // One that something would start again is not stopped.
        let is_stopped = state.etcd == EtcdState::Stopped && state.etcd_held;
        let etcd = if is_stopped { EtcdProcessState::Stopped } else { EtcdProcessState::Runs };
        self.stopped = is_stopped.then(|| self.stopped.unwrap_or_else(Instant::now));
        let leads = begun.is_some() && !removing && !is_stopped && !self.handed_on && self.leads().await;
        // Until the member may have been removed, an election among the others must not make it give up.
        let seen = if removing { self.quorum.observe().await } else { self.quorum.observe_settled().await };
        let peers = seen.map_or_else(MembershipReport::silent, |cluster| {
            MembershipReport::of(cluster, &self.asked.cluster_id, &self.trees.place().own, leads, removing)
        });
        let lock = if peers.complaint.is_none() { self.lock.look(&self.quorum).await } else { MemberLock::Free };
        let placed = self.trees.placed_member().map_err(transient_error)?;
        let area = self.trees.directory();
        let host = MemberHostState {
            etcd,
            placed,
            manifest_joins: peers.initial_cluster(self.name()).is_some_and(|list| self.runtime.joins(&list)),
            snapshot: area.snapshot_before().exists() || area.proven().exists(),
            hash_equal: if is_stopped { None } else { self.compare(&peers, placed).await },
        };
        let called_off = if removing { None } else { self.called_off(lock)? };
        Ok(MemberObservation { peers, lock, host, called_off })
    }

    fn observed<'a>(&self, look: &'a MemberObservation) -> ObservedMemberRun<'a> {
        ObservedMemberRun {
            journal: *self.journal.summary(),
            cluster: look.peers.seen(),
            lock: look.lock,
            host: look.host,
            stopped_for: self.stopped.map(|at| at.elapsed()).unwrap_or_default(),
            joining_for: self.joining.elapsed(),
            // Data that cannot be started was so before: putting it back is all that can be done with it.
            failed: None,
            cancel: look.called_off.is_some(),
        }
    }

    async fn leads(&self) -> bool {
        let Some(client) = self.quorum.own_client().await else { return false };
        let status = fetch_member(&client).await;
        status.is_ok_and(|status| status.is_leader() && status.cluster_id.to_string() == self.asked.cluster_id)
    }

    async fn compare(&self, peers: &MembershipReport, placed: MemberDirectoryState) -> Option<bool> {
        let MemberJournalSummary { started, rejoined, .. } = *self.journal.summary();
        let (_, is_learner) = peers.entry()?;
        if placed != MemberDirectoryState::Of(started?) || is_learner || rejoined {
            return None;
        }
        self.quorum.is_equal().await
    }

    fn called_off(&self, lock: MemberLock) -> Result<Option<String>, HostControlError> {
        if self.directory.root().join(CANCEL).try_exists().map_err(transient_error)? {
            return Ok(Some("it was cancelled".to_owned()));
        }
        let open = match find_open(&self.trees.place().own_directory()) {
            // etcd's pod may run as a user that may not look there; whoever gave the command did.
            Err(_) if self.asked.by_command => None,
            found => found.map_err(transient_error)?,
        };
        if let Some(id) = open {
            return Ok(Some(format!("cluster restore {id} is in progress on this node")));
        }
        // Whoever gave a command waits for the answer; an executor of the host waits for its turn.
        if self.asked.by_command && lock == MemberLock::Other {
            return Ok(Some(format!(
                "{} is being re-initialised, and only one member can be re-initialised at a time: try again when that \
                 has finished",
                self.lock.holder()
            )));
        }
        let last = self.progress.last();
        let trouble = last.trouble.as_ref().unwrap_or(&last.doing);
        let is_late = self.journal.elapsed() > PREPARE_WITHIN;
        Ok(is_late.then(|| format!("it could not start within {} minutes: {trouble}", PREPARE_WITHIN.as_secs() / 60)))
    }

    async fn carry(&mut self, effect: MemberEffect, peers: &MembershipReport) -> EffectResult {
        match effect {
            MemberEffect::TakeLock => _ = self.lock.take(&self.quorum).await.map_err(transient_error)?,
            MemberEffect::DropLock => self.lock.release(&self.quorum).await,
            MemberEffect::TakeSnapshot => {
                let client = self.quorum.any().await.map_err(transient_error)?;
                let taken = take_snapshot(self.trees.place(), self.trees.directory(), &client, peers.db_size).await;
                taken.map_err(transient_error)?;
            }
            MemberEffect::MoveLeader => {
                self.handed_on = true;
                self.quorum.transfer_leadership().await;
            }
            MemberEffect::Stop => {
                if !self.runtime.look()?.manifests_saved {
                    self.runtime.save()?;
                }
                self.runtime.hold().await?;
                self.runtime.stop_clients().await?;
                self.runtime.stop_etcd().await?;
            }
            MemberEffect::StartOld => self.runtime.start_all(DataSide::Old).await?,
            MemberEffect::Remove(id) => self.quorum.remove(id).await.map_err(transient_error)?,
            MemberEffect::AddLearner => self.quorum.add_learner().await.map_err(transient_error)?,
            MemberEffect::MoveAside => self.trees.move_aside().map_err(transient_error)?,
            MemberEffect::WriteManifest => {
                let unknown = || transient_error("the list of etcd members is not known");
                self.runtime.set_members(&peers.initial_cluster(&self.trees.place().own.name).ok_or_else(unknown)?)?;
            }
            // An API server on a learner would only fail, and be started ever more seldom.
            MemberEffect::Start => {
                self.joining = Instant::now();
                self.runtime.start_alone(EtcdClients::Configured).await?;
            }
            MemberEffect::Promote(id) => self.quorum.promote(id).await.map_err(transient_error)?,
        }
        Ok(())
    }

    /// Starts what is still away, if anything is.
    async fn give_back(&mut self, data: DataSide) -> EffectResult {
        if self.runtime.look()?.given_back {
            return Ok(());
        }
        self.runtime.start_all(data).await?;
        if data == DataSide::New && !self.runtime.look()?.is_all_there() {
            self.runtime.restart_kubelet().await?;
        }
        Ok(())
    }

    /// Starts what is still away, removes what is no longer needed, and says how it ended, in this order.
    async fn finish(&mut self, outcome: Outcome) -> Result<MemberEnd, HostRestoreError> {
        let rejoined = outcome == Outcome::Committed;
        self.give_back(if rejoined { DataSide::New } else { DataSide::Old }).await?;
        remove_old_data(self.trees.directory())?;
        let name = self.name();
        let message = if rejoined {
            let member = self.journal.summary().started.map(|id| id.to_string()).unwrap_or_default();
            let away = self.away().map(|away| format!("; it was down for {} s", away.as_secs())).unwrap_or_default();
            format!(
                "{name} has rejoined the cluster as voting member {member}, with the same data as the other \
                 members{away}"
            )
        } else {
            format!("{name} was not repaired: {}", read_give_up_reason(self.directory.root()).unwrap_or_default())
        };
        Ok(self.end(rejoined, &message))
    }

    /// All members were restored from a file meanwhile: what runs here belongs to the new cluster, and what was taken
    /// out of the kubelet's sight is given back. The old data stays: it may be the last of its kind.
    async fn give_way(&mut self) -> Result<MemberEnd, HostRestoreError> {
        self.give_back(DataSide::Old).await?;
        let old = self.trees.directory().old();
        let kept = if old.exists() { format!("; its old data is kept in {}", old.display()) } else { String::new() };
        Ok(self.end(false, &format!("all members, including this one, were restored from a file{kept}")))
    }

    fn end(&mut self, rejoined: bool, message: &str) -> MemberEnd {
        self.tell(message);
        self.directory.ending(rejoined, message)
    }

    fn away(&self) -> Option<Duration> {
        let at = |wanted: MemberRecord| {
            let entry = self.journal.entries().iter().find(|entry| entry.record == wanted)?;
            Some(Duration::from_millis(entry.elapsed_millis))
        };
        Some(at(MemberRecord::Rejoined)?.saturating_sub(at(MemberRecord::IntendStopped)?))
    }
}

const fn doing(effect: MemberEffect) -> &'static str {
    match effect {
        MemberEffect::TakeLock => "taking the lock that prevents two members from being repaired at once",
        MemberEffect::DropLock => "releasing the lock",
        MemberEffect::TakeSnapshot => "taking and verifying a snapshot of the cluster",
        MemberEffect::MoveLeader => "transferring leadership to another member",
        MemberEffect::Stop => "stopping etcd on this node",
        MemberEffect::StartOld => "starting etcd with the old data again",
        MemberEffect::Remove(_) => "removing the member from the cluster",
        MemberEffect::AddLearner => "adding the member again, as a learner",
        MemberEffect::MoveAside => "moving the old data aside",
        MemberEffect::WriteManifest => "configuring etcd to join the existing members",
        MemberEffect::Start => "starting etcd, which copies the data from the other members",
        MemberEffect::Promote(_) => "promoting the member to a voting member once it has caught up",
    }
}

/// Without the member that it is about, as crash points are named.
fn name(effect: MemberEffect) -> String {
    format!("{effect:?}").split('(').take(1).collect()
}

#[cfg(test)]
mod tests {
    use async_trait::async_trait;
    use jiff::Timestamp;
    use lifeboat_master::data_volume::command_result::CommandResult;
    use lifeboat_master::runtime::ControlPlaneState;
    use lifeboat_protocol::observed::ControlPlane;

    use super::*;

    /// A control plane that serves, and must be left alone.
    struct Serving;

    #[async_trait]
    impl ControlPlaneRuntime for Serving {
        fn look(&self) -> Result<ControlPlaneState, HostControlError> {
            Ok(ControlPlaneState {
                etcd: EtcdState::Full,
                etcd_process: None,
                control_plane: ControlPlane::All,
                strangers: false,
                held: false,
                etcd_held: false,
                given_back: true,
                manifests_saved: true,
            })
        }

        async fn stop_etcd(&mut self) -> EffectResult {
            Err(transient_error("stopped"))
        }

        fn joins(&self, _initial_cluster: &str) -> bool {
            false
        }

        fn set_members(&mut self, _initial_cluster: &str) -> EffectResult {
            Err(transient_error("changed"))
        }

        async fn start_alone(&mut self, _clients: EtcdClients) -> Result<bool, HostControlError> {
            Err(transient_error("started"))
        }

        async fn start_all(&mut self, _data: DataSide) -> EffectResult {
            Err(transient_error("started"))
        }
    }

    #[tokio::test]
    async fn a_run_that_a_restore_has_replaced_leaves_its_answer_and_the_old_data() {
        let dir = tempfile::tempdir().unwrap();
        let (place, now) = (EtcdDirectories::in_directory(dir.path()), Timestamp::now());
        let (id, asked) = MemberRunRequest::of_command(&place, "09".into(), vec![], now);
        let run = MemberRunDirectory::of(&place.own_directory(), &id);
        run.make(&asked, &[]).unwrap();
        let old = run.staging_area(&place).old();
        std::fs::create_dir(&old).unwrap();
        run.make_void().unwrap();
        answer_command(&place, REINITIALIZE, CommandOutcome::Failed, "restored from a file".into(), now);

        let (own, mut runtime) = (EtcdEndpoint { url: "http://127.0.0.1:1".into(), tls: None }, Serving);
        let mut member_run = MemberRun::open(&place, &run, asked, &own, &mut runtime).unwrap();
        let end = member_run.carry_out(&CancellationToken::new()).await.unwrap().unwrap();
        assert!(!end.rejoined && old.exists() && end.message.contains(old.to_str().unwrap()), "{end:?}");
        assert_eq!(CommandResult::read(&place.command_result()).unwrap().unwrap().outcome, CommandOutcome::Failed);
    }
}
