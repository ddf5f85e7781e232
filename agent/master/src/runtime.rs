//! "Stop it, hold it, start it": whatever keeps etcd and its clients running on a master, as every change of etcd's
//! data needs it. A kubelet that follows manifests (`static_pods`), Kublr's services (`kublr`), or the supervisor in
//! etcd's pod, which implements it for its child. Never decides when.

pub mod api_server;
pub mod error;
pub mod hold;
pub mod joining_manifest;
pub mod kublr;
pub mod programs;
pub mod standalone_etcd;
pub mod start_turn;
pub mod static_pods;

use std::path::Path;

use async_trait::async_trait;
use lifeboat_protocol::next_step::{DataSide, EtcdClients};
use lifeboat_protocol::observed::{ControlPlane, EtcdState};

use self::error::{EffectResult, HostControlError, transient_error};
use crate::data_volume::layout::PRIVATE;
use crate::host::crashsafe;

/// Exists beside the journal once the kubelet was restarted since the old API servers were stopped.
pub const KUBELET_RESTARTED: &str = "kubelet-restarted";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ControlPlaneState {
    pub etcd: EtcdState,
    /// Its process, where one has the data in place open.
    pub etcd_process: Option<u32>,
    pub control_plane: ControlPlane,
    /// Others have files of the data open.
    pub strangers: bool,
    /// Nothing can come back by itself, a reboot included; all but an etcd that runs alone.
    pub held: bool,
    /// Nothing would start etcd again, whatever becomes of its clients.
    pub etcd_held: bool,
    pub given_back: bool,
    pub manifests_saved: bool,
}

impl ControlPlaneState {
    pub fn is_all_there(&self) -> bool {
        (self.etcd, self.control_plane) == (EtcdState::Full, ControlPlane::All)
    }
}

/// What keeps the control plane running. Doing a thing twice does no harm. The steps with a body here are those that
/// have nothing to do where there is only etcd, and nobody else starts it.
#[async_trait]
pub trait ControlPlaneRuntime: Send + Sync {
    /// Looks for what could only be found out once the API is away.
    async fn check(&self) -> EffectResult {
        Ok(())
    }

    fn look(&self) -> Result<ControlPlaneState, HostControlError>;

    /// Copies what it takes to start everything again.
    fn save(&self) -> EffectResult {
        Ok(())
    }

    /// Sees to it that nothing comes back by itself.
    async fn hold(&mut self) -> EffectResult {
        Ok(())
    }

    /// Ends API server, controller-manager and scheduler.
    async fn stop_clients(&mut self) -> EffectResult {
        Ok(())
    }

    async fn stop_etcd(&mut self) -> EffectResult;

    /// Ends whatever else has files of the data open.
    async fn end_strangers(&mut self) -> EffectResult {
        Ok(())
    }

    /// Whether etcd would be started to join exactly these members.
    fn joins(&self, initial_cluster: &str) -> bool;

    fn set_members(&mut self, initial_cluster: &str) -> EffectResult;

    /// Starts etcd and nothing else; whether it was seen to run, if only for a moment. Its data is free to be opened.
    async fn start_alone(&mut self, clients: EtcdClients) -> Result<bool, HostControlError>;

    /// Starts everything as it was on the data that lies in place, and gives it time to come. That data is free to be
    /// opened. Where there is none, no new cluster comes up.
    async fn start_all(&mut self, data: DataSide) -> EffectResult;

    async fn restart_kubelet(&mut self) -> EffectResult {
        Ok(())
    }
}

fn note_kubelet(directory: &Path) -> EffectResult {
    crashsafe::replace_file(&directory.join(KUBELET_RESTARTED), b"", PRIVATE).map_err(transient_error)
}
