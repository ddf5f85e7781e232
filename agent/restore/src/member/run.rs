//! Looks, has `decide_member` say the one next thing, does it, and looks again: as a unit of the host (`restore
//! run-member`), or within the supervisor of etcd's pod.

use std::time::{Duration, Instant};

use jiff::Timestamp;
use lifeboat_crds::journal::MemberRecord;
use lifeboat_crds::mark::Outcome;
use lifeboat_crds::order::RestoreId;
use lifeboat_crds::restore::MemberEnd;
use lifeboat_etcd::client::{EtcdEndpoint, MemberClient};
use lifeboat_etcd::status::fetch_member;
use lifeboat_executor::JournalFile;
use lifeboat_master::data_volume::layout::PRIVATE;
use lifeboat_master::data_volume::member_run::{MemberRunDirectory, MemberRunRequest, summarize_journal};
use lifeboat_master::host::crash_point::crash_point;
use lifeboat_master::host::crashsafe;
use lifeboat_master::node::NodeArguments;
use lifeboat_process::logging::{LogArguments, start_logging};
use lifeboat_protocol::member::{
    EtcdProcessState, MemberDirectoryState, MemberEffect, MemberHostState, MemberJournalSummary, MemberLock,
    MemberStep, ObservedMemberRun, decide_member,
};
use tokio_util::sync::CancellationToken;

use super::control::EtcdControl;
use super::membership::{MembershipClient, MembershipReport};
use super::placed_data::PlacedData;
use super::quorum::transfer_leadership;
use super::safety_snapshot::take_snapshot;
use super::static_pods::StaticPodControl;
use crate::host_restores::HostRestoreError;
use crate::host_restores::administrator::{CANCEL, ExecutorProgress};
use crate::host_restores::executor_files::ExecutorFiles;
use crate::host_restores::launch::{ExecutorKind, launch_executor, notify_ready, remove_unit};
use crate::host_restores::local_status::find_open;
use crate::host_restores::restore_host::discover_restore_host;

const LOOK_AGAIN: Duration = Duration::from_millis(500);
const TRY_AGAIN: Duration = Duration::from_secs(2);
/// How often the others are asked before it is believed that they cannot spare the member: an election takes a second
/// or two.
const ASKED: usize = 4;
/// Longest from the beginning to the removal of the member; then everything is left as it was.
const PREPARE_WITHIN: Duration = Duration::from_secs(15 * 60);

/// Flags of `restore run-member`.
#[derive(Debug, clap::Args)]
pub struct RunMemberArguments {
    /// ID of the re-initialisation that was started on this master.
    #[arg(long, value_name = "ID")]
    restore: RestoreId,
    #[command(flatten)]
    site: NodeArguments,
}

/// After an error the journal cannot be used any more in this process: start it again.
pub async fn run(arguments: RunMemberArguments, cancel: &CancellationToken) -> Result<(), HostRestoreError> {
    let RunMemberArguments { restore: id, site } = arguments;
    let _ = start_logging(&LogArguments { log_format: None, log_level: "info".to_owned() });
    let site = discover_restore_host(site).await?;
    site.need_static_pods()?;
    let data = PlacedData::of(&site.place, &id);
    let directory = data.directory.clone();
    let asked = directory.asked()?;
    let asked = asked.ok_or_else(|| {
        HostRestoreError::Refused(format!("no re-initialisation with ID {id} was started on this master"))
    })?;
    let journal = JournalFile::open(&directory.journal(), &directory.lock())?;
    notify_ready();
    if directory.end()?.is_none() {
        let problems = || HostRestoreError::Refused(site.node.discovery().problems.join("; "));
        let own = site.node.view.endpoint.as_ref().ok_or_else(problems)?;
        let mut member_run = MemberRun::new(&id, asked, own, StaticPodControl::of(&site, data), journal);
        let Some(end) = member_run.carry_out(cancel).await? else { return Ok(()) };
        directory.write_end(&end)?;
    }
    ExecutorFiles::of(&site.node.state_dir, &id).forget()?;
    Ok(remove_unit(ExecutorKind::Member.unit()).await?)
}

pub async fn launch_here(arguments: RunMemberArguments) -> Result<(), HostRestoreError> {
    let RunMemberArguments { restore, site } = arguments;
    launch_executor(&discover_restore_host(site).await?, ExecutorKind::Member, &restore).await
}

pub struct MemberRun<'s, C> {
    id: &'s RestoreId,
    asked: MemberRunRequest,
    control: C,
    own: EtcdEndpoint,
    others: MembershipClient,
    journal: JournalFile<MemberRecord>,
    ledger: MemberJournalSummary,
    /// Time that the run had taken when this executor began, and when that was.
    spent: (Duration, Instant),
    stopped: Option<Instant>,
    /// When etcd was started as the new member, or this executor began.
    joining: Instant,
    /// The lead was handed on, as far as it could be: a failure costs an election, no more.
    handed_on: bool,
    progress: ExecutorProgress,
}

struct MemberObservation {
    sight: MembershipReport,
    lock: MemberLock,
    host: MemberHostState,
    called_off: Option<String>,
}

impl MemberObservation {
    fn why(&self) -> String {
        let why = self.called_off.as_ref().or(self.sight.complaint.as_ref());
        why.cloned().unwrap_or_else(|| "another member is being re-initialised".to_owned())
    }
}

impl<'s, C: EtcdControl> MemberRun<'s, C> {
    pub fn new(
        id: &'s RestoreId,
        asked: MemberRunRequest,
        own: &EtcdEndpoint,
        control: C,
        journal: JournalFile<MemberRecord>,
    ) -> Self {
        let spent = journal.entries().last().map_or(0, |entry| entry.elapsed_millis);
        Self {
            id,
            others: MembershipClient::new(own, asked.endpoints.clone(), &control.data().place.own),
            own: own.clone(),
            control,
            asked,
            ledger: summarize_journal(journal.entries()),
            journal,
            spent: (Duration::from_millis(spent), Instant::now()),
            stopped: None,
            joining: Instant::now(),
            handed_on: false,
            progress: ExecutorProgress::default(),
        }
    }

    /// Does all of it but to write the end down; nothing where this process is to stop before.
    /// After an error carry it out anew.
    pub async fn carry_out(&mut self, cancel: &CancellationToken) -> Result<Option<MemberEnd>, HostRestoreError> {
        match self.run(cancel).await? {
            Some(outcome) => self.finish(outcome).await.map(Some),
            None if self.directory().is_void() => self.give_way().await.map(Some),
            None => Ok(None),
        }
    }

    fn directory(&self) -> &MemberRunDirectory {
        &self.control.data().directory
    }

    fn name(&self) -> &str {
        &self.control.data().place.own.name
    }

    async fn own_client(&self) -> Option<MemberClient> {
        MemberClient::connect(&self.own).await.ok()
    }

    /// To the end; nothing where this process is to stop before, or the cluster is no more.
    async fn run(&mut self, cancel: &CancellationToken) -> Result<Option<Outcome>, HostRestoreError> {
        while !cancel.is_cancelled() && !self.directory().is_void() {
            let look = match self.look().await {
                Ok(look) => look,
                Err(words) => {
                    self.trouble(words).await;
                    continue;
                }
            };
            let next = decide_member(&self.seen(&look));
            match next {
                MemberStep::Record(record) => {
                    if record == (MemberRecord::Ended { outcome: Outcome::RolledBack }) {
                        self.remember(&look.why())?;
                    }
                    self.record(record)?;
                }
                MemberStep::Refuse(_) => {
                    self.remember(&look.why())?;
                    self.record(MemberRecord::Ended { outcome: Outcome::RolledBack })?;
                }
                MemberStep::Carry(effect) => {
                    self.tell(doing(effect).to_owned());
                    crash_point(format_args!("Before({})", name(effect)));
                    match self.carry(effect, &look).await {
                        Ok(()) => crash_point(format_args!("After({})", name(effect))),
                        Err(words) => self.trouble(words).await,
                    }
                }
                MemberStep::Wait(wait) => {
                    let more = look.sight.complaint.map(|words| format!(" ({words})")).unwrap_or_default();
                    self.tell(format!("{wait}{more}"));
                    tokio::time::sleep(LOOK_AGAIN).await;
                }
                MemberStep::Rest(outcome) => return Ok(Some(outcome)),
            }
        }
        Ok(None)
    }

    fn elapsed(&self) -> Duration {
        self.spent.0 + self.spent.1.elapsed()
    }

    fn record(&mut self, record: MemberRecord) -> Result<(), HostRestoreError> {
        self.journal.append(record, self.elapsed())?;
        self.ledger = self.ledger.with(record);
        tracing::info!(?record, "recorded");
        Ok(())
    }

    fn remember(&self, why: &str) -> Result<(), HostRestoreError> {
        Ok(crashsafe::replace_file(&self.directory().why(), why.as_bytes(), PRIVATE)?)
    }

    fn tell(&mut self, doing: String) {
        if self.progress.doing != doing || self.progress.trouble.is_some() {
            tracing::info!("{doing}");
            self.control.tell(&doing);
            self.progress = ExecutorProgress { doing, trouble: None, time: Timestamp::now() };
            self.progress.write(self.directory().root());
        }
    }

    async fn trouble(&mut self, words: String) {
        if self.progress.trouble.as_ref() != Some(&words) {
            tracing::warn!("{words}");
            self.progress = ExecutorProgress { trouble: Some(words), time: Timestamp::now(), ..self.progress.clone() };
            self.control.tell(&self.progress.words());
            self.progress.write(self.directory().root());
        }
        tokio::time::sleep(TRY_AGAIN).await;
    }

    async fn look(&mut self) -> Result<MemberObservation, String> {
        let etcd = self.control.etcd()?;
        self.stopped = match etcd {
            EtcdProcessState::Runs => None,
            EtcdProcessState::Stopped => self.stopped.or_else(|| Some(Instant::now())),
        };
        let may_lead = self.ledger.begun.is_some() && !self.ledger.removing && etcd == EtcdProcessState::Runs;
        let leads = may_lead && !self.handed_on && self.leads().await;
        let mut sight = self.others.look(&self.asked.cluster_id, leads, self.ledger.removing).await;
        for _ in 1..ASKED {
            if self.ledger.removing || sight.complaint.is_none() {
                break;
            }
            tokio::time::sleep(LOOK_AGAIN).await;
            sight = self.others.look(&self.asked.cluster_id, leads, self.ledger.removing).await;
        }
        let lock = if sight.complaint.is_none() { self.others.lock().await } else { MemberLock::Free };
        let placed = self.control.data().member().map_err(|error| error.to_string())?;
        let initial_cluster = sight.initial_cluster(self.name());
        let host = MemberHostState {
            etcd,
            placed,
            manifest_joins: initial_cluster.is_some_and(|list| self.control.joins(&list)),
            snapshot: self.directory().snapshot().exists() || self.directory().proven().exists(),
            hash_equal: self.compare(&sight, etcd, placed).await,
        };
        let called_off = if self.ledger.removing { None } else { self.called_off(lock)? };
        Ok(MemberObservation { sight, lock, host, called_off })
    }

    fn seen<'a>(&self, look: &'a MemberObservation) -> ObservedMemberRun<'a> {
        ObservedMemberRun {
            journal: self.ledger,
            cluster: look.sight.seen(),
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
        let Some(client) = self.own_client().await else { return false };
        let status = fetch_member(&client).await;
        status.is_ok_and(|status| status.is_leader() && status.cluster_id.to_string() == self.asked.cluster_id)
    }

    async fn compare(
        &self,
        sight: &MembershipReport,
        etcd: EtcdProcessState,
        placed: MemberDirectoryState,
    ) -> Option<bool> {
        let is_new = self.ledger.started.is_some() && placed == MemberDirectoryState::Of(self.ledger.started?);
        let (_, is_learner) = sight.entry()?;
        if !is_new || is_learner || self.ledger.rejoined || etcd == EtcdProcessState::Stopped {
            return None;
        }
        self.others.is_equal(&self.own_client().await?).await
    }

    fn called_off(&self, lock: MemberLock) -> Result<Option<String>, String> {
        let wished = self.directory().root().join(CANCEL).try_exists().map_err(|error| error.to_string())?;
        if wished {
            return Ok(Some("it was called off".to_owned()));
        }
        let lifeboat = self.control.data().place.own_directory();
        let open = match find_open(&lifeboat) {
            // etcd's pod may run as a user that may not look there; whoever gave the command did.
            Err(_) if !C::WAITS_FOR_TURN => None,
            found => found.map_err(|error| error.to_string())?,
        };
        if let Some(id) = open {
            return Ok(Some(format!("restore {id} of all masters is under way on this master")));
        }
        if !C::WAITS_FOR_TURN && lock == MemberLock::Other {
            return Ok(Some(format!(
                "{} is being re-initialised now: one member at a time; try again when that is done",
                self.others.holder()
            )));
        }
        let trouble = self.progress.trouble.as_ref().unwrap_or(&self.progress.doing);
        let is_late = self.elapsed() > PREPARE_WITHIN;
        Ok(is_late.then(|| format!("it could not start within {} minutes: {trouble}", PREPARE_WITHIN.as_secs() / 60)))
    }

    async fn carry(&mut self, effect: MemberEffect, look: &MemberObservation) -> Result<(), String> {
        match effect {
            MemberEffect::TakeLock => self.others.take_lock().await.map(drop),
            MemberEffect::DropLock => {
                self.others.drop_lock().await;
                Ok(())
            }
            MemberEffect::TakeSnapshot => {
                let client = self.others.any().await?;
                take_snapshot(&self.control.data().place, self.directory(), &client, look.sight.db_size).await
            }
            MemberEffect::MoveLeader => {
                self.handed_on = true;
                if let Some(own) = self.own_client().await {
                    transfer_leadership(&own).await;
                }
                Ok(())
            }
            MemberEffect::Stop => self.control.stop().await,
            MemberEffect::StartOld => self.control.put_back().await,
            MemberEffect::Remove(id) => self.others.remove(id).await,
            MemberEffect::AddLearner => self.others.add().await,
            MemberEffect::MoveAside => self.control.data().move_aside().map_err(|error| error.to_string()),
            MemberEffect::WriteManifest => {
                let list = look.sight.initial_cluster(self.name());
                self.control.set_members(&list.ok_or("the list of etcd members is not known")?)
            }
            MemberEffect::Start => {
                self.joining = Instant::now();
                self.control.start_etcd().await
            }
            // Refused until it has caught up.
            MemberEffect::Promote(id) => self.others.promote(id).await,
        }
    }

    /// Starts what is still away, removes what is no longer needed, and says how it ended, in this order.
    async fn finish(&mut self, outcome: Outcome) -> Result<MemberEnd, HostRestoreError> {
        let name = self.name();
        let failed = HostRestoreError::Failed;
        let (rejoined, message) = match outcome {
            Outcome::Committed => {
                self.control.start_clients().await.map_err(failed)?;
                let member = self.ledger.started.map(|id| id.to_string()).unwrap_or_default();
                let away =
                    self.away().map(|away| format!("; it was away for {} s", away.as_secs())).unwrap_or_default();
                let words = format!("{name} votes again, as member {member}, with the content of the others{away}");
                (true, words)
            }
            Outcome::RolledBack => {
                self.control.put_back().await.map_err(failed)?;
                let why = std::fs::read_to_string(self.directory().why()).unwrap_or_default();
                (false, format!("{name} was not re-initialised: {why}"))
            }
        };
        self.control.data().tidy_up()?;
        self.tell(message.clone());
        Ok(MemberEnd { restore_id: self.id.to_string(), rejoined, message: message.chars().take(4_096).collect() })
    }

    /// All members were restored from a file meanwhile: what runs here belongs to the new cluster, and what was taken
    /// out of the kubelet's sight is given back. The old data stays: it may be the last of its kind.
    async fn give_way(&mut self) -> Result<MemberEnd, HostRestoreError> {
        self.control.put_back().await.map_err(HostRestoreError::Failed)?;
        let old = self.directory().old();
        let kept = if old.exists() { format!("; its old data lies in {}", old.display()) } else { String::new() };
        let message = format!("all members were restored from a file, this one too{kept}");
        self.tell(message.clone());
        Ok(MemberEnd { restore_id: self.id.to_string(), rejoined: false, message })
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
        MemberEffect::TakeLock => "taking the lock that keeps two members from leaving at once",
        MemberEffect::DropLock => "releasing the lock",
        MemberEffect::TakeSnapshot => "taking and verifying a snapshot of the cluster",
        MemberEffect::MoveLeader => "moving the leadership to another member",
        MemberEffect::Stop => "stopping etcd on this master",
        MemberEffect::StartOld => "starting etcd with the old data again",
        MemberEffect::Remove(_) => "removing the member from the cluster",
        MemberEffect::AddLearner => "adding the member again, as a learner",
        MemberEffect::MoveAside => "moving the old data aside",
        MemberEffect::WriteManifest => "configuring etcd to join the existing members",
        MemberEffect::Start => "starting etcd, which copies the data from the other members",
        MemberEffect::Promote(_) => "promoting the member to a voter once it has caught up",
    }
}

/// Without the member that it is about, as crash points are named.
fn name(effect: MemberEffect) -> String {
    format!("{effect:?}").split('(').take(1).collect()
}
