//! etcd as the supervisor's child, while its member leaves and comes back: orders to the loop that owns the child.

use std::ffi::OsString;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use async_trait::async_trait;
use lifeboat_master::runtime::error::{EffectResult, HostControlError, transient_error};
use lifeboat_master::runtime::{ControlPlaneRuntime, ControlPlaneState};
use lifeboat_protocol::next_step::{DataSide, EtcdClients};
use lifeboat_protocol::observed::{ControlPlane, EtcdState};
use tokio::sync::{mpsc, oneshot};

use super::settings::SupervisorSettings;
use super::work::may_start;

#[derive(Debug)]
pub enum ChildCommand {
    Stop,
    Start(Vec<OsString>),
}

/// An order, and who waits until it is carried out.
pub type PendingChildCommand = (ChildCommand, oneshot::Sender<()>);

#[derive(Clone, Debug)]
pub struct ChildHandle {
    pub runs: Arc<AtomicBool>,
    pub orders: mpsc::Sender<PendingChildCommand>,
}

impl ChildHandle {
    async fn order(&self, order: ChildCommand) -> EffectResult {
        let ended = || transient_error("the supervisor is shutting down");
        let (done, carried_out) = oneshot::channel();
        self.orders.send((order, done)).await.map_err(|_| ended())?;
        carried_out.await.map_err(|_| ended())
    }
}

/// The runtime within etcd's pod. It has etcd alone: the kubelet runs its clients, whatever happens here.
pub struct SupervisedRuntime<'s> {
    pub settings: &'s SupervisorSettings,
    pub child: &'s ChildHandle,
    /// Whom etcd is to join.
    pub members: Option<String>,
}

#[async_trait]
impl ControlPlaneRuntime for SupervisedRuntime<'_> {
    fn look(&self) -> Result<ControlPlaneState, HostControlError> {
        let runs = self.child.runs.load(Ordering::Relaxed);
        Ok(ControlPlaneState {
            etcd: if runs { EtcdState::Full } else { EtcdState::Stopped },
            etcd_process: None,
            control_plane: if runs { ControlPlane::All } else { ControlPlane::None },
            strangers: false,
            held: !runs,
            etcd_held: !runs,
            given_back: runs,
            manifests_saved: true,
        })
    }

    async fn stop_etcd(&mut self) -> EffectResult {
        self.child.order(ChildCommand::Stop).await
    }

    fn joins(&self, initial_cluster: &str) -> bool {
        self.members.as_deref() == Some(initial_cluster)
    }

    fn set_members(&mut self, initial_cluster: &str) -> EffectResult {
        self.members = Some(initial_cluster.to_owned());
        Ok(())
    }

    async fn start_alone(&mut self, _clients: EtcdClients) -> Result<bool, HostControlError> {
        let members = self.members.as_ref().ok_or_else(|| transient_error("the list of etcd members is not known"))?;
        self.child.order(ChildCommand::Start(self.settings.joining(members))).await.map(|()| true)
    }

    /// An emptied one is left to the supervisor, which says what can be done.
    async fn start_all(&mut self, _data: DataSide) -> EffectResult {
        if self.look()?.given_back || !may_start(self.settings) {
            return Ok(());
        }
        self.child.order(ChildCommand::Start(self.settings.line.clone())).await
    }
}
