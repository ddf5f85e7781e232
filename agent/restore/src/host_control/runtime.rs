//! What keeps the control plane of a master running, as far as a restore has to do with it: how it is stopped and held,
//! how etcd runs alone, and how all is given back. A kubelet that follows manifests (`static_pods`), or Kublr's
//! services (`kublr`).

use std::path::Path;

use async_trait::async_trait;
use lifeboat_executor::{EffectResult, HostControlError};
use lifeboat_master::control_plane::processes::RunningPrograms;
use lifeboat_master::host::crashsafe;
use lifeboat_protocol::next_step::{DataSide, EtcdClients};
use lifeboat_protocol::observed::{ControlPlane, EtcdState};

use super::error::transient_error;

/// Exists beside the journal once the kubelet was restarted since the old API servers were stopped.
pub const KUBELET_RESTARTED: &str = "kubelet-restarted";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ControlPlaneState {
    pub etcd: EtcdState,
    pub control_plane: ControlPlane,
    /// Nothing can come back by itself, a reboot included; all but an etcd that runs alone.
    pub held: bool,
    pub given_back: bool,
    pub manifests_saved: bool,
}

impl ControlPlaneState {
    pub fn is_all_there(&self) -> bool {
        (self.etcd, self.control_plane) == (EtcdState::Full, ControlPlane::All)
    }
}

/// What keeps the control plane running. As with the machine, doing a thing twice does no harm.
#[async_trait]
pub trait ControlPlaneRuntime: Send + Sync {
    /// Looks for what could only be found out once the API is away.
    async fn check(&self) -> EffectResult;

    fn log_of_etcd(&self) -> &'static str;

    fn look(&self, running: &RunningPrograms) -> Result<ControlPlaneState, HostControlError>;

    fn save(&self) -> EffectResult;

    /// Sees to it that nothing comes back by itself.
    async fn hold(&mut self) -> EffectResult;

    async fn stop_etcd(&mut self) -> EffectResult;

    /// Starts etcd and nothing else; whether it was seen to run, if only for a moment. Its data is free to be opened.
    async fn start_alone(&mut self, clients: EtcdClients) -> Result<bool, HostControlError>;

    /// Starts everything as it was on the data that lies in place, and gives it time to come. That data is free to be
    /// opened.
    async fn start_all(&mut self, data: DataSide) -> EffectResult;

    async fn restart_kubelet(&mut self) -> EffectResult;
}

pub fn note_kubelet(restore: &Path) -> EffectResult {
    crashsafe::replace_file(&restore.join(KUBELET_RESTARTED), b"", 0o600).map_err(transient_error)
}
