//! The life of a guard: looks, holds or gives back, and looks again. The first look comes before the kubelet.

use std::time::Duration;

use jiff::Timestamp;
use lifeboat_crds::order::Order;
use lifeboat_master::control_plane::services::PATIENCE;
use lifeboat_master::host::guard_directory::{GuardDirectory, GuardHold, GuardRequest, GuardRequester};
use lifeboat_master::node::NodeArguments;
use lifeboat_process::logging::LastLogged;
use lifeboat_protocol::guard::{GuardVerdict, HoldReason};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::evidence::{GuardEvidence, KnownStores, find_active_operation, gather_evidence};
use super::hold::{ManifestReturn, hold_control_plane, return_etcd_manifest, return_manifests};
use crate::cluster::sealing::fetch_serving_status;
use crate::file::waiting::is_rejoining;
use crate::host_restores::HostRestoreError;
use crate::host_restores::launch::notify_ready;
use crate::host_restores::restore_host::{RestoreHost, discover_restore_host};

const EVERY: Duration = Duration::from_secs(60);
/// The same, where somebody waits for what the next one brings: a master that is held, or where others are at work.
const SOON: Duration = Duration::from_secs(5);
/// A first look that takes longer must not keep the kubelet waiting: stores are silent after 10 s, peers after 3 s
/// more.
const FIRST_LOOK: Duration = Duration::from_secs(30);
/// Whoever starts this unit waits for that look.
const _: () = assert!(FIRST_LOOK.as_secs() < PATIENCE.as_secs());
/// Without a sign of life from the agent for so long, while etcd serves, Lifeboat was taken off this cluster.
const FORSAKEN_AFTER: Duration = Duration::from_secs(3600);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GuardState {
    Free,
    Held,
    /// Somebody else decides what runs.
    Theirs,
    /// No etcd of Lifeboat's is to be guarded here.
    Nothing,
    Unwanted,
}

#[derive(Debug)]
pub struct GuardWatch {
    given: NodeArguments,
    directory: GuardDirectory,
    stores: KnownStores,
    /// The agent's last sign of life, and when this process saw it change.
    beat: (Option<String>, Instant),
    trouble: LastLogged,
}

impl GuardWatch {
    pub fn new(given: NodeArguments) -> Self {
        let directory = GuardDirectory::below(&given.state_dir);
        Self {
            given,
            directory,
            stores: KnownStores::default(),
            beat: (None, Instant::now()),
            trouble: LastLogged::default(),
        }
    }

    pub async fn run(mut self, stop: &CancellationToken) -> GuardState {
        let mut look = tokio::time::timeout(FIRST_LOOK, self.look()).await.unwrap_or_else(|_| {
            Err(HostRestoreError::Failed(format!(
                "the guard's first check did not finish within {} s, so the control plane is allowed to start",
                FIRST_LOOK.as_secs()
            )))
        });
        notify_ready();
        loop {
            let pause = match &look {
                Ok(GuardState::Unwanted) => return GuardState::Unwanted,
                Ok(GuardState::Held | GuardState::Theirs) => SOON,
                Ok(GuardState::Free | GuardState::Nothing) => EVERY,
                Err(error) => {
                    if self.trouble.is_news(error) {
                        tracing::warn!(%error, "the guard cannot determine whether this node's etcd data is up to \
                            date, so it changes nothing");
                    }
                    EVERY
                }
            };
            tokio::select! {
                () = stop.cancelled() => return GuardState::Nothing,
                () = tokio::time::sleep(pause) => {}
            }
            look = self.look().await;
        }
    }

    /// After an error all stays as it is.
    pub async fn look(&mut self) -> Result<GuardState, HostRestoreError> {
        let Some(wanted) = self.directory.wanted()? else { return Ok(GuardState::Unwanted) };
        let held = self.directory.held()?;
        let found = discover_restore_host(self.given.clone()).await;
        let site = match found.and_then(|site| site.need_static_pods().map(|()| site)) {
            Ok(site) => site,
            Err(error) if error.exit_code() == 4 => {
                tracing::debug!(%error, "this node has no etcd for the guard to protect");
                return Ok(GuardState::Nothing);
            }
            Err(error) => return Err(error),
        };
        if held.is_some() && site.node.reads_control_files() && is_rejoining(&site.place) {
            return_etcd_manifest(&site, &self.directory)?;
        }
        if let Some(who) = find_active_operation(&site)? {
            tracing::debug!(who, "the guard is idle while another operation controls this node");
            return Ok(GuardState::Theirs);
        }
        let found = gather_evidence(&site, &self.directory, &mut self.stores, &wanted.cluster).await?;
        if find_active_operation(&site)?.is_some() {
            return Ok(GuardState::Theirs);
        }
        self.trouble = LastLogged::default();
        match found.guard {
            GuardVerdict::Hold(reason) => self.hold(site, held, &found, reason).await,
            GuardVerdict::Start => match held {
                Some(held) => self.return_manifests(site, &held, &found).await,
                None => self.stay(&site, &wanted).await,
            },
        }
    }

    async fn hold(
        &self,
        site: RestoreHost,
        before: Option<GuardHold>,
        found: &GuardEvidence,
        reason: HoldReason,
    ) -> Result<GuardState, HostRestoreError> {
        let restore = found.because.as_ref().map(|order| order.restore_id.clone());
        let words = words_of(reason, found.because.as_ref());
        let is_news = before.as_ref().is_none_or(|before| before.words != words);
        let since = before.map_or_else(Timestamp::now, |before| before.since);
        let held = GuardHold { words, restore, cluster: found.cluster, since };
        if is_news {
            tracing::error!("{}", held.words);
        }
        let directory = self.directory.clone();
        blocking(move || hold_control_plane(&site, &directory, &held)).await?;
        Ok(GuardState::Held)
    }

    async fn return_manifests(
        &self,
        site: RestoreHost,
        held: &GuardHold,
        found: &GuardEvidence,
    ) -> Result<GuardState, HostRestoreError> {
        // Emptied to join anew: whoever does that knows how etcd is to be started; as it was, it might begin a cluster
        // of its own. And what was once told is not forgotten because nobody answers now.
        if found.cluster.is_none() || (found.cluster == held.cluster && !found.is_told) {
            return Ok(GuardState::Held);
        }
        let directory = self.directory.clone();
        match blocking(move || return_manifests(&site, &directory)).await? {
            ManifestReturn::All => {
                tracing::info!(since = %held.since, "the guard has released etcd and the API server")
            }
            ManifestReturn::SetUpAnew => {
                tracing::info!("this node was reinstalled, so the guard no longer holds its etcd and API server")
            }
        }
        Ok(GuardState::Free)
    }

    /// Everything runs: notes whom to ask on another day, and whether anybody still wants a guard here.
    async fn stay(&mut self, site: &RestoreHost, wanted: &GuardRequest) -> Result<GuardState, HostRestoreError> {
        if wanted.by == GuardRequester::Nobody {
            return Ok(GuardState::Unwanted);
        }
        let Some(status) = fetch_serving_status(site).await else { return Ok(GuardState::Free) };
        let others = status.members.into_iter().filter(|member| member.id != status.member_id);
        let peers: Vec<String> = others.flat_map(|member| member.peer_urls).collect();
        self.directory.note_peers(&peers)?;
        let beat = self.directory.last_beat();
        if wanted.by == GuardRequester::Hand || beat != self.beat.0 {
            self.beat = (beat, Instant::now());
        }
        if self.beat.1.elapsed() < FORSAKEN_AFTER {
            return Ok(GuardState::Free);
        }
        tracing::info!(
            "no agent heartbeat for an hour: the guard removes itself, and the next agent installs it again"
        );
        self.directory.release()?;
        Ok(GuardState::Unwanted)
    }
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, HostRestoreError> + Send + 'static,
) -> Result<T, HostRestoreError> {
    tokio::task::spawn_blocking(work).await.map_err(|error| HostRestoreError::Failed(error.to_string()))?
}

fn words_of(reason: HoldReason, order: Option<&Order>) -> String {
    let held = "etcd and the API server on this node are HELD by lifeboat-guard";
    let restore =
        order.map(|order| format!("restore {}, started at {}", order.restore_id, order.time)).unwrap_or_default();
    let rejoin = "To rejoin this node to the cluster, run `lifeboat etcd-pod install --endpoint \
                  https://OTHER-NODE:2379` (skip this if the supervisor is already installed), then `lifeboat member \
                  repair`; see docs/how-to/after-a-restore.md";
    let overrule = "Only if the other control-plane nodes were reverted to the same data as this node, start it with \
                    `lifeboat restore guard overrule` instead";
    match reason {
        HoldReason::Sleeper => format!(
            "{held}: the cluster was restored while this node was down ({restore}), so this node's data is outdated. \
             {rejoin}. {overrule}"
        ),
        HoldReason::LostUndecided => format!(
            "{held}: a restore that declares this node as lost is in progress ({restore}). The guard checks every few \
             seconds. When the restore has finished, either this node starts, or `lifeboat restore describe` shows what to \
             do"
        ),
        HoldReason::PeersElsewhere | HoldReason::Asking => format!(
            "{held}: the other control-plane nodes run a different etcd cluster from the one in this node's data \
             directory. This indicates that they were restored while this node was down, although the location could \
             not confirm it. {rejoin}. {overrule}"
        ),
    }
}

#[cfg(test)]
#[path = "watch_tests.rs"]
mod tests;
