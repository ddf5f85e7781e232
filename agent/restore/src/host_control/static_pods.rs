//! A control plane of static pods alone: the kubelet runs what has a manifest, so manifests are taken away and put
//! back.

use std::path::PathBuf;
use std::time::Duration;

use async_trait::async_trait;
use lifeboat_etcd::quota::is_near_quota;
use lifeboat_executor::{EffectResult, HostControlError};
use lifeboat_master::control_plane::kubelet::find_kubelet_obstacle;
use lifeboat_master::control_plane::pods::{API_SERVER, PresentManifests, StaticPodFiles};
use lifeboat_master::control_plane::processes::RunningPrograms;
use lifeboat_master::control_plane::services::ServiceManager;
use lifeboat_master::host::files::HostRoot;
use lifeboat_protocol::next_step::{DataSide, EtcdClients};
use lifeboat_protocol::observed::EtcdState;

use super::api_server::wait_ready;
use super::error::{copy_error, permanent_error, transient_error};
use super::programs::{ProgramFinder, control_plane};
use super::runtime::{ControlPlaneRuntime, ControlPlaneState, note_kubelet};
use super::start_turn::StartTurn;

/// Within which a kubelet starts what it is given; what is not there then is looked for again.
pub const KUBELET_STARTS_WITHIN: Duration = Duration::from_secs(20);

#[derive(Debug)]
pub struct StaticPodRuntime {
    pub pods: StaticPodFiles,
    pub services: ServiceManager,
    pub programs: ProgramFinder,
    pub turn: StartTurn,
    pub restore: PathBuf,
    pub database: PathBuf,
    pub quota: Option<i64>,
}

/// Whether nothing can come back by itself. An etcd that was to run alone and does not is one that the kubelet may
/// still start, on whatever data lies in place by then. Pure.
fn is_held(followed: PresentManifests, etcd: EtcdState) -> bool {
    !followed.clients && (!followed.etcd || etcd == EtcdState::Alone)
}

impl StaticPodRuntime {
    /// Ends what has lost its manifest and runs still, as after a restore that was called off in this very moment: a
    /// kubelet that gets a manifest back while it ends that pod takes more than a minute to start it again.
    async fn end_what_ends(&self) -> EffectResult {
        self.programs.end_clients().await?;
        self.programs.end_etcd().await
    }
}

#[async_trait]
impl ControlPlaneRuntime for StaticPodRuntime {
    async fn check(&self) -> EffectResult {
        // The executor runs on the host itself.
        if let Some(words) = find_kubelet_obstacle(&HostRoot::default()).await.map_err(transient_error)? {
            return Err(permanent_error(words));
        }
        self.pods.check_removable().map_err(copy_error)?;
        self.pods.check_copyable().map_err(copy_error)
    }

    fn log_of_etcd(&self) -> &'static str {
        "`crictl logs`, /var/log/pods"
    }

    fn look(&self, running: &RunningPrograms) -> Result<ControlPlaneState, HostControlError> {
        let (is_alone, followed) = (self.pods.is_alone(), self.pods.followed().map_err(transient_error)?);
        let etcd = match running.etcd.first() {
            None => EtcdState::Stopped,
            Some(_) if is_alone => EtcdState::Alone,
            Some(_) => EtcdState::Full,
        };
        let held = is_held(followed, etcd);
        Ok(ControlPlaneState {
            etcd,
            control_plane: control_plane(&self.pods.programs().map_err(transient_error)?, running, etcd, held),
            held,
            given_back: self.pods.are_manifests_back().map_err(transient_error)?,
            manifests_saved: self.pods.is_saved(),
        })
    }

    fn save(&self) -> EffectResult {
        self.pods.save().map_err(copy_error)
    }

    async fn hold(&mut self) -> EffectResult {
        self.pods.hold().map_err(transient_error)
    }

    async fn stop_etcd(&mut self) -> EffectResult {
        self.pods.hold().map_err(transient_error)?;
        self.programs.end_etcd().await
    }

    async fn start_alone(&mut self, clients: EtcdClients) -> Result<bool, HostControlError> {
        // A kubelet that was told of a manifest while it stops that very pod waits long before it starts it anew. No
        // API server runs on any master: what this one sees first is the new data, so it need not be restarted again.
        self.restart_kubelet().await?;
        self.turn.wait_for_turn(DataSide::New).await;
        // A database near its quota is defragmented while etcd runs alone. Its own manifest would have it ended
        // meanwhile, so it is started again with that one afterwards.
        let size = std::fs::metadata(&self.database).map(|metadata| metadata.len()).unwrap_or(0);
        let clients = if is_near_quota(size, self.quota) { EtcdClients::Loopback } else { clients };
        self.pods.start_alone(clients).map_err(copy_error)?;
        self.programs.wait_until(KUBELET_STARTS_WITHIN, |running| Ok(!running.etcd.is_empty())).await
    }

    async fn start_all(&mut self, data: DataSide) -> EffectResult {
        if self.pods.has_other_etcd().map_err(transient_error)? {
            // The one that the kubelet is given next listens at the same addresses: started beside this one it fails,
            // and a kubelet tries again ten seconds later.
            self.stop_etcd().await?;
        }
        if !self.pods.has_own_etcd().map_err(transient_error)? {
            self.end_what_ends().await?;
            // As for an etcd that is started alone.
            self.restart_kubelet().await?;
            match data {
                DataSide::Old => self.turn.wait_for_turn(data).await,
                // It ran alone until a moment ago, on every master.
                DataSide::New => self.turn.wait_for_restart_turn(data).await,
            }
        }
        self.pods.start_first().map_err(transient_error)?;
        // The others end themselves where no API server answers, and a kubelet starts them again ten seconds later.
        // Until then they would only take processors from it.
        if self.pods.programs().map_err(transient_error)?.iter().any(|program| program == API_SERVER)
            && !wait_ready(self.programs.api_server, KUBELET_STARTS_WITHIN).await
        {
            tracing::info!("the API server does not answer yet; starting the other components anyway");
        }
        self.pods.start_all().map_err(transient_error)?;
        self.programs
            .wait_until(KUBELET_STARTS_WITHIN, |running| Ok(self.look(running)?.is_all_there()))
            .await
            .map(drop)
    }

    async fn restart_kubelet(&mut self) -> EffectResult {
        self.services.restart_kubelet().await.map_err(transient_error)?;
        note_kubelet(&self.restore)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_manifest_that_the_kubelet_has_not_obeyed_yet_is_held_by_nobody() {
        let is = |etcd, clients, runs| is_held(PresentManifests { etcd, clients }, runs);
        assert!(is(false, false, EtcdState::Stopped) && is(true, false, EtcdState::Alone));
        assert!(!is(true, false, EtcdState::Stopped), "an emptied master would begin a cluster of its own");
        assert!(
            !is(true, false, EtcdState::Full)
                && !is(false, true, EtcdState::Stopped)
                && !is(true, true, EtcdState::Alone)
        );
    }
}
