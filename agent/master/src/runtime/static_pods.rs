//! A control plane of static pods alone: the kubelet runs what has a manifest, so manifests are taken away and put
//! back.

use std::path::PathBuf;

use crate::control_plane::kubelet::find_kubelet_obstacle;
use crate::control_plane::pods::{API_SERVER, PresentManifests, StaticPodFiles};
use crate::control_plane::services::ServiceManager;
use crate::host::files::HostRoot;
use async_trait::async_trait;
use lifeboat_protocol::next_step::{DataSide, EtcdClients};
use lifeboat_protocol::observed::EtcdState;

use super::api_server::wait_ready;
use super::error::{EffectResult, HostControlError, copy_error, permanent_error, transient_error};
use super::joining_manifest::{joining_manifest, with_existing_cluster_state};
use super::programs::{ProgramFinder, control_plane};
use super::start_turn::StartTurn;
use super::{ControlPlaneRuntime, ControlPlaneState, note_kubelet};
use crate::data_volume::layout::PRIVATE;
use crate::host::crashsafe;
use crate::waits::{STARTS_WITHIN, wait_until};

#[derive(Debug)]
pub struct StaticPodRuntime {
    pub pods: StaticPodFiles,
    pub services: ServiceManager,
    pub programs: ProgramFinder,
    pub turn: StartTurn,
    /// The directory of the change.
    pub directory: PathBuf,
    /// etcd's `member` directory.
    pub member: PathBuf,
}

/// Whether nothing can come back by itself. An etcd that was to run alone and does not is one that the kubelet may
/// still start, on whatever data lies in place by then. Pure.
fn is_held(followed: PresentManifests, etcd: EtcdState) -> bool {
    !followed.clients && (!followed.etcd || etcd == EtcdState::Alone)
}

impl StaticPodRuntime {
    /// The manifest of a first master lists that one alone: with an emptied data directory it would begin a cluster.
    fn keep_from_beginning(&self) -> EffectResult {
        if self.member.try_exists().map_err(transient_error)? {
            return Ok(());
        }
        let text = with_existing_cluster_state(&self.pods.etcd().map_err(copy_error)?).map_err(permanent_error)?;
        self.pods.put_etcd(&text).map_err(copy_error)
    }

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

    fn look(&self) -> Result<ControlPlaneState, HostControlError> {
        let running = &self.programs.look()?;
        let (is_alone, followed) = (self.pods.is_alone(), self.pods.followed().map_err(transient_error)?);
        let etcd = match running.etcd.first() {
            None => EtcdState::Stopped,
            Some(_) if is_alone => EtcdState::Alone,
            Some(_) => EtcdState::Full,
        };
        let held = is_held(followed, etcd);
        Ok(ControlPlaneState {
            etcd,
            etcd_process: running.etcd.first().map(|process| process.id),
            strangers: !running.strangers.is_empty(),
            control_plane: control_plane(&self.pods.programs().map_err(transient_error)?, running, etcd, held),
            held,
            etcd_held: !followed.etcd,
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

    async fn stop_clients(&mut self) -> EffectResult {
        self.programs.end_clients().await
    }

    async fn stop_etcd(&mut self) -> EffectResult {
        self.pods.hold().map_err(transient_error)?;
        self.programs.end_etcd().await
    }

    async fn end_strangers(&mut self) -> EffectResult {
        self.programs.end_strangers().await
    }

    fn joins(&self, initial_cluster: &str) -> bool {
        self.pods.etcd().is_ok_and(|text| joining_manifest(&text, initial_cluster).as_ref() == Ok(&text))
    }

    /// In the copy of its manifest. What that was stays beside it, for people.
    fn set_members(&mut self, initial_cluster: &str) -> EffectResult {
        let text = self.pods.etcd().map_err(copy_error)?;
        crashsafe::create_new(&self.directory.join("etcd-before.yaml"), text.as_bytes(), PRIVATE)
            .map_err(transient_error)?;
        self.pods.put_etcd(&joining_manifest(&text, initial_cluster).map_err(permanent_error)?).map_err(copy_error)
    }

    async fn start_alone(&mut self, clients: EtcdClients) -> Result<bool, HostControlError> {
        // A kubelet that was told of a manifest while it stops that very pod waits long before it starts it anew.
        // Where all masters are restored, what this one sees first is the new data: it need not be restarted again.
        self.restart_kubelet().await?;
        self.turn.wait_for_turn(DataSide::New).await;
        self.pods.start_alone(clients).map_err(copy_error)?;
        wait_until(STARTS_WITHIN, || self.programs.look().map(|running| !running.etcd.is_empty())).await
    }

    async fn start_all(&mut self, data: DataSide) -> EffectResult {
        if self.pods.has_other_etcd().map_err(transient_error)? {
            // The one that the kubelet is given next listens at the same addresses: started beside this one it fails,
            // and a kubelet tries again ten seconds later.
            self.stop_etcd().await?;
        }
        self.keep_from_beginning()?;
        if !self.pods.has_own_etcd().map_err(transient_error)? {
            self.end_what_ends().await?;
            // As for an etcd that is started alone.
            match self.restart_kubelet().await {
                // The way back depends on nothing but the manifests.
                Err(error) if data == DataSide::Old => tracing::warn!(%error, "the kubelet was not restarted"),
                restarted => restarted?,
            }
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
            && !wait_ready(self.programs.api_server, STARTS_WITHIN).await
        {
            tracing::info!("the API server is not ready yet; starting the other components anyway");
        }
        self.pods.start_all().map_err(transient_error)?;
        wait_until(STARTS_WITHIN, || self.look().map(|state| state.is_all_there())).await.map(drop)
    }

    async fn restart_kubelet(&mut self) -> EffectResult {
        self.services.restart_kubelet().await.map_err(transient_error)?;
        note_kubelet(&self.directory)
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::waits::StopGrace;

    #[tokio::test]
    async fn an_emptied_master_that_is_given_up_gets_no_manifest_that_begins_a_cluster() {
        let root = tempfile::tempdir().unwrap();
        let followed = root.path().join("manifests/etcd.yaml");
        std::fs::create_dir(root.path().join("manifests")).unwrap();
        let etcd = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/data/kubeadm/v1.35/etcd.yaml");
        std::fs::copy(etcd, &followed).unwrap();
        let (directory, api_server) = (root.path().join("change"), ([127, 0, 0, 1], 1).into());
        let mut runtime = StaticPodRuntime {
            pods: StaticPodFiles::new(root.path().join("manifests"), &directory),
            services: ServiceManager::None,
            programs: ProgramFinder { directories: [vec![], vec![]], api_server, grace: StopGrace::ONE_MASTER },
            turn: StartTurn::default(),
            directory,
            member: root.path().join("member"),
        };
        let before = std::fs::read_to_string(&followed).unwrap();
        assert!(!runtime.look().unwrap().held, "the kubelet would start it");
        runtime.save().unwrap();
        runtime.hold().await.unwrap();
        assert!(!followed.exists() && runtime.look().unwrap().held);
        runtime.keep_from_beginning().unwrap();
        runtime.pods.start_all().unwrap();
        let after = std::fs::read_to_string(&followed).unwrap();
        assert!(after.contains("--initial-cluster-state=existing") && !before.contains("existing"));
        assert!(runtime.joins("master-1=https://10.0.0.11:2380"));
        runtime.set_members("a=b,c=d").unwrap();
        assert!(runtime.joins("a=b,c=d") && !runtime.joins("a=b"));
    }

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
