//! etcd as the supervisor's child, while its member leaves and comes back: orders to the loop that owns the child.

use std::cell::{Cell, RefCell};
use std::ffi::OsString;
use std::rc::Rc;

use jiff::Timestamp;
use lifeboat_master::data_volume::command_result::CommandOutcome;
use lifeboat_protocol::member::EtcdProcessState;
use lifeboat_restore::member::control::EtcdControl;
use lifeboat_restore::member::placed_data::PlacedData;
use tokio::sync::{mpsc, oneshot};

use super::settings::SupervisorSettings;
use super::work::{REINITIALIZE, may_start, write_command_result};

#[derive(Debug)]
pub enum ChildCommand {
    Stop,
    Start(Vec<OsString>),
}

/// An order, and who waits until it is carried out.
pub type PendingChildCommand = (ChildCommand, oneshot::Sender<()>);

#[derive(Clone, Debug)]
pub struct ChildHandle {
    pub runs: Rc<Cell<bool>>,
    pub orders: mpsc::Sender<PendingChildCommand>,
}

impl ChildHandle {
    async fn order(&self, order: ChildCommand) -> Result<(), String> {
        let ended = |()| "the supervisor is shutting down".to_owned();
        let (done, carried_out) = oneshot::channel();
        self.orders.send((order, done)).await.map_err(|_| ended(()))?;
        carried_out.await.map_err(|_| ended(()))
    }
}

pub struct SupervisedEtcd<'s> {
    pub settings: &'s SupervisorSettings,
    pub data: PlacedData,
    pub child: ChildHandle,
    pub members: RefCell<Option<String>>,
    pub begun: Timestamp,
}

impl EtcdControl for SupervisedEtcd<'_> {
    /// Whoever gave the command waits for the answer.
    const WAITS_FOR_TURN: bool = false;

    fn data(&self) -> &PlacedData {
        &self.data
    }

    fn etcd(&self) -> Result<EtcdProcessState, String> {
        Ok(if self.child.runs.get() { EtcdProcessState::Runs } else { EtcdProcessState::Stopped })
    }

    fn joins(&self, initial_cluster: &str) -> bool {
        self.members.borrow().as_deref() == Some(initial_cluster)
    }

    fn set_members(&self, initial_cluster: &str) -> Result<(), String> {
        self.members.replace(Some(initial_cluster.to_owned()));
        Ok(())
    }

    async fn stop(&self) -> Result<(), String> {
        self.child.order(ChildCommand::Stop).await
    }

    async fn start_etcd(&self) -> Result<(), String> {
        let members = self.members.borrow().clone().ok_or("the list of etcd members is not known")?;
        self.child.order(ChildCommand::Start(self.settings.joining(&members))).await
    }

    /// The kubelet does.
    async fn start_clients(&self) -> Result<(), String> {
        Ok(())
    }

    /// An emptied one is left to the supervisor, which says what can be done.
    async fn put_back(&self) -> Result<(), String> {
        if self.child.runs.get() || !may_start(self.settings) {
            return Ok(());
        }
        self.child.order(ChildCommand::Start(self.settings.line.clone())).await
    }

    fn tell(&self, words: &str) {
        write_command_result(self.settings, REINITIALIZE, CommandOutcome::Running, words.to_owned(), self.begun);
    }
}
