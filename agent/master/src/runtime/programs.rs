//! The programs of this master's control plane, for whoever keeps them running: seen, ended, waited for. Reads `/proc`,
//! ends processes.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use crate::control_plane::pods::ETCD;
use crate::control_plane::processes::{self, RunningPrograms, end_on_thread};
use lifeboat_protocol::observed::{ControlPlane, EtcdState};

use super::error::{EffectResult, HostControlError, transient_error};
use crate::waits::{StopGrace, wait_until};

/// Within which a reader of the data lets go of it by itself.
const LETS_GO_WITHIN: Duration = Duration::from_millis(500);
const STRANGER_PATIENCE: Duration = Duration::from_secs(5);

#[derive(Clone, Debug)]
pub struct ProgramFinder {
    /// Of the data in place, and of that aside.
    pub directories: [Vec<PathBuf>; 2],
    pub api_server: SocketAddr,
    pub grace: StopGrace,
}

impl ProgramFinder {
    pub fn look(&self) -> Result<RunningPrograms, HostControlError> {
        processes::find_programs(self.directories.clone()).map_err(transient_error)
    }

    /// Ends API server, controller-manager and scheduler.
    pub async fn end_clients(&self) -> EffectResult {
        let clients = self.look()?.clients.into_values().flatten().collect();
        end_on_thread(clients, self.grace.clients, Some(self.api_server)).await.map_err(transient_error)
    }

    pub async fn end_etcd(&self) -> EffectResult {
        end_on_thread(self.look()?.etcd, self.grace.etcd, None).await.map_err(transient_error)
    }

    pub async fn end_strangers(&self) -> EffectResult {
        // A backup that reads the database lets go of it as soon as etcd has ended.
        wait_until(LETS_GO_WITHIN, || self.look().map(|running| running.strangers.is_empty())).await?;
        end_on_thread(self.look()?.strangers, STRANGER_PATIENCE, None).await.map_err(transient_error)
    }
}

/// What runs of the programs that use etcd. `programs` are those that have a manifest here, etcd's among them. Pure.
pub(super) fn control_plane(
    programs: &[String],
    running: &RunningPrograms,
    etcd: EtcdState,
    held: bool,
) -> ControlPlane {
    let mut clients = programs.iter().filter(|program| *program != ETCD).peekable();
    if clients.peek().is_none() {
        // Nothing of it belongs to this master: all of it is there while etcd is, until that is to go.
        return if etcd == EtcdState::Full && !held { ControlPlane::All } else { ControlPlane::None };
    }
    if running.clients.values().all(Vec::is_empty) {
        return ControlPlane::None;
    }
    let all = clients.all(|program| running.clients.get(program).is_some_and(|found| !found.is_empty()));
    if all { ControlPlane::All } else { ControlPlane::Some }
}

#[cfg(test)]
mod tests {
    use crate::control_plane::processes::HostProcess;

    use super::*;

    fn running(programs: &[&str]) -> RunningPrograms {
        let process = |program: &str| HostProcess { id: 1, program: program.to_owned() };
        let clients = programs.iter().map(|program| ((*program).to_owned(), vec![process(program)]));
        RunningPrograms { clients: clients.collect(), ..RunningPrograms::default() }
    }

    #[test]
    fn all_is_what_has_a_manifest() {
        let programs = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
        let both = programs(&["etcd", "kube-apiserver", "kube-scheduler"]);
        for (there, expected) in [
            (&[][..], ControlPlane::None),
            (&["kube-apiserver"][..], ControlPlane::Some),
            (&["kube-apiserver", "kube-scheduler"][..], ControlPlane::All),
        ] {
            assert_eq!(control_plane(&both, &running(there), EtcdState::Stopped, true), expected, "{there:?}");
        }
        // Where none belongs to the master, etcd alone says whether it runs.
        let etcd_only = |etcd, held| control_plane(&programs(&["etcd"]), &running(&[]), etcd, held);
        assert_eq!(etcd_only(EtcdState::Full, false), ControlPlane::All);
        assert_eq!(
            etcd_only(EtcdState::Full, true),
            ControlPlane::None,
            "nothing is to be waited for before etcd is stopped"
        );
        assert_eq!(etcd_only(EtcdState::Alone, true), ControlPlane::None);
    }
}
