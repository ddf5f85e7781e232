//! One master, seen and acted upon. It remembers nothing but the locks that it holds, an etcd that it runs itself, and
//! what an etcd that still runs has said before: everything else lies on the disk.

use std::path::{Path, PathBuf};
use std::time::Duration;

use async_trait::async_trait;
use lifeboat_crds::journal::ExchangedInodes;
use lifeboat_crds::mark::ServedFacts;
use lifeboat_crds::order::Order;
use lifeboat_etcd::client::MemberClient;
use lifeboat_etcd::quota::{ReclaimedSpace, is_near_quota};
use lifeboat_executor::HostControl;
use lifeboat_master::data_volume::directories::check_exchangeable;
use lifeboat_master::host::crash_point::crash_point;
use lifeboat_master::host::crashsafe;
use lifeboat_master::runtime::error::{EffectResult, HostControlError, permanent_error, transient_error};
use lifeboat_master::runtime::start_turn::is_listening;
use lifeboat_master::runtime::{ControlPlaneRuntime, ControlPlaneState, KUBELET_RESTARTED};
use lifeboat_process::logging::LastLogged;
use lifeboat_protocol::next_step::{DataSide, EtcdClients};
use lifeboat_protocol::observed::{EtcdState, HostState};
use lifeboat_protocol::{Effect, JournalSummary, ProtocolPhase};
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::served_etcd::{ExpectedService, clean_up_restored_etcd, fetch_served_facts, is_tidy};
use super::staging::{BackupSource, stage_order};
use crate::data_trees::DataTrees;
use crate::file::waiting::find_pending_operation;
use crate::host_restores::HostRestoreError;
use crate::host_restores::restore_host::RestoreHost;
use crate::host_restores::runtimes::runtime_for_order;
use crate::host_restores::safety_record::{SAFETY_ID, SafetyRecord};

/// So often an etcd may end by itself on undecided data: a minute's worth. The others need not wait out their time for
/// it.
const MOST_FALLS: u32 = 4;
/// So long an etcd that reads all that it holds is waited for at a time: with a large database on a slow disk that
/// takes minutes, in which the others may have given up.
const HEARD_WITHIN: Duration = Duration::from_secs(5);
/// What was done about alarms and a full database once the restored etcd served, for people.
const AFTER_START: &str = "after-start";

pub fn read_after_start(restore: &Path) -> Option<String> {
    std::fs::read_to_string(restore.join(AFTER_START)).ok()
}

/// An etcd that is being asked what it holds, and by which client: the users of its data may be others than those of
/// before.
type ServedFactsTask = JoinHandle<Result<(MemberClient, ServedFacts), String>>;

#[async_trait]
pub trait SafetyBackupTaker: Send + Sync {
    async fn take(&self, stop: &CancellationToken) -> Result<SafetyRecord, HostControlError>;
}

pub struct MasterHostControl {
    order: Order,
    trees: DataTrees,
    runtime: Box<dyn ControlPlaneRuntime>,
    /// A client of this node's etcd, whichever data it serves.
    client: MemberClient,
    quota: Option<i64>,
    /// What the keys of API servers begin with.
    registry: String,
    supply: BackupSource,
    /// The safety backup; on the author's node only.
    safety: Option<Box<dyn SafetyBackupTaker>>,
    /// What the etcd with this process id said of itself, and whether it was tidy.
    told: Option<(u32, ServedFacts, bool)>,
    /// The same while it is being asked.
    hearing: Option<(u32, ServedFactsTask)>,
    /// Why it says nothing.
    silence: LastLogged,
    /// Whether it was seen to run since it was started: then whoever starts it again has found that it ended.
    has_run: bool,
    /// How often it ended by itself since it last said something.
    falls: u32,
}

impl std::fmt::Debug for MasterHostControl {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("MasterHostControl").field("trees", &self.trees).finish_non_exhaustive()
    }
}

impl MasterHostControl {
    pub async fn new(
        site: &RestoreHost,
        order: Order,
        supply: BackupSource,
        safety: Option<Box<dyn SafetyBackupTaker>>,
    ) -> Result<Self, HostRestoreError> {
        let trees = DataTrees::new(site.place.clone(), site.place.directory(order.restore_id.as_str()));
        Ok(Self {
            runtime: runtime_for_order(site, &order, &trees, supply.server)?,
            order,
            trees,
            client: site.node.client().await?,
            quota: site.node.discovery().quota,
            registry: site.node.discovery().registry(),
            supply,
            safety,
            told: None,
            hearing: None,
            silence: LastLogged::default(),
            has_run: false,
            falls: 0,
        })
    }

    fn file(&self, name: &str) -> PathBuf {
        self.trees.directory().root.join(name)
    }

    fn safety_file(&self) -> PathBuf {
        self.file(SAFETY_ID)
    }

    /// What an etcd that runs alone says. Asked once of each process: its hash at one revision does not change, and
    /// what is tidy stays so while nobody writes. Asked again it would not answer once the masters that are ahead have
    /// ended theirs, which takes the quorum.
    async fn served(&mut self, id: u32, before: Option<ServedFacts>) -> Option<(ServedFacts, bool)> {
        let answer = self.ask(id, before).await;
        match &answer {
            Ok(_) => self.falls = 0,
            Err(words) if self.silence.is_news(words) => tracing::info!("the restored etcd: {words}"),
            Err(_) => {}
        }
        answer.ok()
    }

    async fn ask(&mut self, id: u32, before: Option<ServedFacts>) -> Result<(ServedFacts, bool), String> {
        let (facts, was_tidy) = match self.told {
            Some((known, facts, was_tidy)) if known == id => (facts, was_tidy),
            Some(_) | None => (self.hear(id, before).await?, false),
        };
        self.told = Some((id, facts, was_tidy));
        let is_tidy =
            was_tidy || is_tidy(&self.client, self.quota, &self.registry).await.map_err(|error| error.to_string())?;
        self.told = Some((id, facts, is_tidy));
        Ok((facts, is_tidy))
    }

    async fn hear(&mut self, id: u32, before: Option<ServedFacts>) -> Result<ServedFacts, String> {
        let mut hearing = match self.hearing.take() {
            Some((asked, hearing)) if asked == id => hearing,
            // One that asks an etcd which has ended ends with it.
            Some(_) | None => {
                let Order { bump_to, members, timeouts, .. } = &self.order;
                let within = Duration::from_secs(timeouts.outage_seconds.unsigned_abs());
                let expected = ExpectedService { revision: *bump_to, members: members.len(), before, within };
                let client = self.client.clone();
                tokio::spawn(async move {
                    let client = client.connect_again().await.map_err(|error| error.to_string())?;
                    let facts = fetch_served_facts(&client, expected).await?;
                    Ok((client, facts))
                })
            }
        };
        match timeout(HEARD_WITHIN, &mut hearing).await {
            Ok(heard) => {
                let (client, facts) = heard.map_err(|error| error.to_string())??;
                self.client = client;
                Ok(facts)
            }
            Err(_elapsed) => {
                self.hearing = Some((id, hearing));
                Err("etcd is hashing its data, to compare it with the other members".to_owned())
            }
        }
    }

    /// Once in the life of an etcd: one that its live data fills would be defragmented again and again.
    async fn tidy(&mut self) -> EffectResult {
        let room = clean_up_restored_etcd(&self.client, self.quota, &self.registry).await.map_err(transient_error)?;
        tracing::info!("the restored etcd: {}", room.words());
        if room != ReclaimedSpace::default() {
            crashsafe::replace_file(&self.file(AFTER_START), room.words().as_bytes(), 0o600)
                .map_err(transient_error)?;
        }
        if let Some((_, _, is_tidy)) = &mut self.told {
            *is_tidy = true;
        }
        Ok(())
    }

    async fn take_safety(&self, stop: &CancellationToken) -> EffectResult {
        let Some(safety) = &self.safety else {
            return Err(permanent_error("only the node that started the restore takes the safety backup"));
        };
        let taken = safety.take(stop).await?;
        taken.write(&self.trees.directory().root).map_err(transient_error)?;
        crashsafe::replace_file(&self.safety_file(), taken.backup_id.as_bytes(), 0o600).map_err(transient_error)
    }

    async fn stage(&self, stop: &CancellationToken) -> EffectResult {
        check_exchangeable(self.trees.place()).map_err(|error| permanent_error(error.to_string()))?;
        // Begun since this master joined: it would keep the restored etcd from starting, or overwrite its data.
        if let Some(words) = find_pending_operation(self.trees.place()).map_err(transient_error)? {
            return Err(permanent_error(words));
        }
        self.runtime.check().await?;
        stage_order(&self.supply, &self.order, (self.trees.place(), self.trees.directory()), stop).await?;
        if stop.is_cancelled() {
            return Ok(());
        }
        self.trees.mark_proven().map_err(transient_error)
    }
}

#[async_trait]
impl HostControl for MasterHostControl {
    async fn look(&mut self, journal: &JournalSummary) -> Result<HostState, HostControlError> {
        if journal.no_old_data && journal.inodes.is_none() {
            self.trees.stand_in().map_err(transient_error)?;
        }
        let laid = self.trees.look(journal.inodes).map_err(transient_error)?;
        let ControlPlaneState {
            etcd, etcd_process, control_plane, strangers, held, given_back, manifests_saved, ..
        } = self.runtime.look()?;
        if etcd == EtcdState::Alone && journal.phase() == ProtocolPhase::Serving {
            self.has_run = true;
            if self.trees.locks().new {
                // A kubelet that was slow started it after the data was locked again for the next try.
                self.trees.release_placed(journal.inodes).map_err(transient_error)?;
            }
        }
        let served = match etcd_process {
            Some(id) if etcd == EtcdState::Alone => self.served(id, journal.served).await,
            Some(_) | None => None,
        };
        Ok(HostState {
            control_plane,
            etcd,
            held,
            given_back,
            manifests_saved,
            locks: self.trees.locks(),
            strangers,
            placed: laid.placed,
            placed_cluster: laid.cluster,
            staging: laid.staging,
            inodes: laid.inodes,
            safety_taken: self.safety_file().try_exists().map_err(transient_error)?,
            served: served.map(|(facts, _)| facts),
            tidy: served.is_some_and(|(_, is_tidy)| is_tidy),
            kubelet_restarted: self.file(KUBELET_RESTARTED).try_exists().map_err(transient_error)?,
        })
    }

    async fn carry(&mut self, effect: Effect, journal: &JournalSummary, stop: &CancellationToken) -> EffectResult {
        crash_point(format_args!("Before({effect:?})"));
        if matches!(effect, Effect::StartAlone { .. }) {
            self.falls += u32::from(std::mem::take(&mut self.has_run));
            // Once it may have been decided that this data stays, it is started for as long as it takes.
            if journal.phase() == ProtocolPhase::Serving && self.falls >= MOST_FALLS {
                return Err(permanent_error(format!(
                    "the restored etcd exited {MOST_FALLS} times: check its log for the cause (`crictl logs`; on \
                     Kublr, `journalctl -u lifeboat-restore`)"
                )));
            }
        }
        // A master that was emptied may have begun any cluster since.
        if effect == Effect::SaveManifests && !journal.no_old_data {
            self.refuse_restored_meanwhile()?;
        }
        let carried = self.carry_out(effect, journal.inodes, stop).await;
        if carried.is_ok() {
            crash_point(format_args!("After({effect:?})"));
        }
        carried
    }

    async fn lost_answers(&mut self) -> bool {
        let asked = self.order.lost.iter().map(|member| is_listening(&member.peer_url));
        futures::future::join_all(asked).await.into_iter().any(|is_listening| is_listening)
    }
}

impl MasterHostControl {
    /// Somebody may have restored this master by hand while the order waited for the others. Asked before anything
    /// stops: the living cluster must not be taken down for an order that is about another one.
    fn refuse_restored_meanwhile(&self) -> EffectResult {
        let placed = self.trees.look(None).map_err(transient_error)?.cluster;
        match placed.filter(|placed| *placed != self.order.old_cluster_id) {
            None => Ok(()),
            Some(placed) => Err(permanent_error(format!(
                "this node's data now belongs to etcd cluster {placed}, not to the cluster that this restore replaces: \
                 it was restored by other means in the meantime"
            ))),
        }
    }

    async fn carry_out(
        &mut self,
        effect: Effect,
        known: Option<ExchangedInodes>,
        stop: &CancellationToken,
    ) -> EffectResult {
        match effect {
            Effect::Stage => self.stage(stop).await,
            Effect::DiscardStaging => self.trees.discard(known).map_err(transient_error),
            Effect::TakeSafetyBackup => self.take_safety(stop).await,
            Effect::SaveManifests => self.runtime.save(),
            Effect::Hold => self.runtime.hold().await,
            Effect::StopControlPlane => self.runtime.stop_clients().await,
            Effect::StopEtcd => {
                self.told = None;
                self.runtime.stop_etcd().await
            }
            Effect::EndStrangers => self.runtime.end_strangers().await,
            Effect::TakeLocks => self.trees.lock_both(known).map_err(transient_error),
            Effect::LockOld => self.trees.lock_old(known).map_err(transient_error),
            Effect::Exchange { tree, to } => self.trees.exchange(tree, to, known).map_err(transient_error),
            Effect::StartAlone { clients } => {
                self.trees.release_placed(known).map_err(transient_error)?;
                // A database near its quota is defragmented while etcd runs alone. Its own manifest would have it ended
                // meanwhile, so it is started again with that one afterwards.
                let size = std::fs::metadata(self.trees.place().database()).map_or(0, |metadata| metadata.len());
                let clients = if is_near_quota(size, self.quota) { EtcdClients::Loopback } else { clients };
                self.has_run = self.runtime.start_alone(clients).await?;
                Ok(())
            }
            Effect::Tidy => self.tidy().await,
            Effect::StartAll => {
                self.told = None;
                self.trees.release_placed(known).map_err(transient_error)?;
                let is_new = self.trees.look(known).map_err(transient_error)?.placed.is(DataSide::New);
                self.runtime.start_all(if is_new { DataSide::New } else { DataSide::Old }).await
            }
            Effect::RestartKubelet => self.runtime.restart_kubelet().await,
        }
    }
}
