//! A control plane that Kublr keeps running: its services start docker and a kubelet, and those the pods. They are
//! stopped and held together; etcd alone is run by the executor itself.

use std::path::PathBuf;
use std::time::Duration;

use crate::control_plane::pods::{API_SERVER, StaticPodFiles};
use crate::control_plane::processes::{HostProcess, RunningPrograms};
use crate::control_plane::services::{fetch_units, systemctl};
use crate::control_plane::units::KublrUnits;
use crate::data_volume::exclusive_access::find_listening_address;
use crate::data_volume::layout::EtcdDirectories;
use crate::host::tools::{EtcdMinorVersion, find_server};
use async_trait::async_trait;
use lifeboat_protocol::next_step::{DataSide, EtcdClients};
use lifeboat_protocol::observed::{ControlPlane, EtcdState};

use super::error::{EffectResult, HostControlError, copy_error, permanent_error, transient_error};
use super::hold::ServiceHold;
use super::programs::{ProgramFinder, control_plane};
use super::standalone_etcd::{StandaloneEtcd, etcd_command};
use super::start_turn::{StartTurn, address_of};
use super::{ControlPlaneRuntime, ControlPlaneState, note_kubelet};
use crate::waits::{LOOK_AGAIN, STARTS_WITHIN, wait_until};

/// Within which Kublr starts everything. What is begun again sooner is stopped again first, and would never be there.
const KUBLR_STARTS_WITHIN: Duration = Duration::from_secs(300);
/// A host that knows a name says so at once.
const NAME_WITHIN: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub struct KublrRuntime {
    /// The manifests; only copied here.
    pub pods: StaticPodFiles,
    /// What the services are called.
    pub names: String,
    pub hold: ServiceHold,
    pub programs: ProgramFinder,
    pub turn: StartTurn,
    /// The directory of the change.
    pub directory: PathBuf,
    pub place: EtcdDirectories,
    pub peer_urls: Vec<String>,
    pub tools_dir: PathBuf,
    pub server: Option<EtcdMinorVersion>,
    pub alone: Option<StandaloneEtcd>,
}

/// How etcd runs, where `own` is the process that the executor started. Pure.
fn how_etcd_runs(running: &[HostProcess], own: Option<u32>) -> EtcdState {
    match own {
        _ if running.iter().any(|process| Some(process.id) != own) => EtcdState::Full,
        Some(_) => EtcdState::Alone,
        None => EtcdState::Stopped,
    }
}

impl KublrRuntime {
    async fn program(&self) -> Result<PathBuf, HostControlError> {
        let unknown = || {
            permanent_error("cannot determine the etcd version on this node: the image tag does not contain a version")
        };
        let (tools_dir, minor) = (self.tools_dir.clone(), self.server.ok_or_else(unknown)?);
        let found = tokio::task::spawn_blocking(move || find_server(&tools_dir, minor)).await;
        found.map_err(transient_error)?.map_err(permanent_error)
    }

    /// An API server that is not known by its process could not be ended, and would serve what is not decided yet.
    fn check_api_server(&self) -> EffectResult {
        let address = self.programs.api_server;
        let is_known = self.programs.look()?.clients.get(API_SERVER).is_some_and(|found| !found.is_empty());
        if is_known || find_listening_address(&[address]).is_none() {
            return Ok(());
        }
        Err(permanent_error(format!(
            "a process is listening at {address} on this node, but no {API_SERVER} process was found. Lifeboat cannot \
             restore this setup safely: see docs/how-to/kublr-by-hand.md"
        )))
    }

    fn state_with(&self, running: &RunningPrograms) -> Result<ControlPlaneState, HostControlError> {
        let own = self.alone.as_ref().filter(|own| own.runs()).map(StandaloneEtcd::id);
        let etcd = how_etcd_runs(&running.etcd, own);
        let is_on = self.hold.is_on().map_err(transient_error)?;
        let has_conditions = self.hold.has_conditions().map_err(transient_error)?;
        let held = is_on && has_conditions;
        let seen = control_plane(&self.pods.programs().map_err(transient_error)?, running, etcd, held);
        Ok(ControlPlaneState {
            etcd,
            etcd_process: running.etcd.first().map(|process| process.id),
            strangers: !running.strangers.is_empty(),
            control_plane: match seen {
                // Containers go on for a while without the services that keep them running, as after a stop that was
                // cut off.
                ControlPlane::All if has_conditions && !held => ControlPlane::Some,
                ControlPlane::All | ControlPlane::Some | ControlPlane::None => seen,
            },
            held,
            etcd_held: held,
            given_back: !is_on && !has_conditions,
            manifests_saved: self.pods.is_saved(),
        })
    }

    async fn end_own(&mut self) {
        if let Some(own) = self.alone.take() {
            own.end(self.programs.grace.etcd).await;
        }
    }
}

#[async_trait]
impl ControlPlaneRuntime for KublrRuntime {
    async fn check(&self) -> EffectResult {
        fetch_units(&self.names).await.map_err(|error| permanent_error(error.words))?;
        self.program().await?;
        self.check_api_server()?;
        self.pods.check_copyable().map_err(copy_error)?;
        for url in &self.peer_urls {
            check_name(url).await?;
        }
        Ok(())
    }

    fn look(&self) -> Result<ControlPlaneState, HostControlError> {
        self.state_with(&self.programs.look()?)
    }

    fn save(&self) -> EffectResult {
        self.pods.save().map_err(copy_error)
    }

    async fn hold(&mut self) -> EffectResult {
        let units = fetch_units(&self.names).await?;
        self.hold.add_unit_conditions(&units.all()).map_err(transient_error)?;
        systemctl(&["daemon-reload"]).await.map_err(transient_error)?;
        stop(&units).await?;
        self.hold.turn_on().map_err(transient_error)?;
        // Again, for what came back before that.
        stop(&units).await
    }

    async fn stop_clients(&mut self) -> EffectResult {
        self.programs.end_clients().await
    }

    async fn stop_etcd(&mut self) -> EffectResult {
        self.end_own().await;
        // Also one whose container outlives docker.
        self.programs.end_etcd().await
    }

    async fn end_strangers(&mut self) -> EffectResult {
        self.programs.end_strangers().await
    }

    fn joins(&self, _initial_cluster: &str) -> bool {
        false
    }

    /// Kublr writes its manifests anew at every start.
    fn set_members(&mut self, _initial_cluster: &str) -> EffectResult {
        Err(permanent_error("on Kublr, the etcd pod repairs its own member: run `lifeboat member repair`"))
    }

    async fn start_alone(&mut self, clients: EtcdClients) -> Result<bool, HostControlError> {
        self.end_own().await;
        let program = self.program().await?;
        let manifest = self.pods.etcd().map_err(transient_error)?;
        self.turn.wait_for_turn(DataSide::New).await;
        let own =
            StandaloneEtcd::start(etcd_command(&program, &manifest, &self.place, clients).map_err(permanent_error)?)
                .map_err(transient_error)?;
        wait_until(STARTS_WITHIN, || self.programs.look().map(|running| !running.etcd.is_empty() || !own.runs()))
            .await?;
        if !own.runs() {
            let how = own.end(Duration::ZERO).await;
            tracing::warn!("etcd exited right after its start ({how}); its log is above");
            tokio::time::sleep(LOOK_AGAIN).await;
            return Ok(true);
        }
        self.alone = Some(own);
        Ok(true)
    }

    async fn start_all(&mut self, _data: DataSide) -> EffectResult {
        // It listens where the one in the pod will.
        self.end_own().await;
        let units = fetch_units(&self.names).await?;
        // After a boot Kublr's own service may run all the same, where it was started before the data was mounted; the
        // others do not.
        let verb = if self.hold.is_on().map_err(transient_error)? { "restart" } else { "start" };
        self.hold.turn_off().map_err(transient_error)?;
        start(&units, verb).await?;
        self.hold.remove_unit_conditions().map_err(transient_error)?;
        systemctl(&["daemon-reload"]).await.map_err(transient_error)?;
        note_kubelet(&self.directory)?;
        wait_until(KUBLR_STARTS_WITHIN, || self.look().map(|state| state.is_all_there())).await.map(drop)
    }

    async fn restart_kubelet(&mut self) -> EffectResult {
        let units = fetch_units(&self.names).await?;
        systemctl(&["restart", &units.kubelet]).await.map_err(transient_error)?;
        note_kubelet(&self.directory)
    }
}

/// Stops the services: first what would start the others again.
async fn stop(units: &KublrUnits) -> EffectResult {
    for service in [&units.kublr, &units.kubelet] {
        systemctl(&["stop", service]).await.map_err(transient_error)?;
    }
    // It gives every container of this host time to end. Those that matter here are ended meanwhile.
    systemctl(&[&["--no-block", "stop"][..], units.with_socket().as_slice()].concat()).await.map_err(transient_error)
}

/// Starts them. Kublr's own starts the others, and takes its time.
async fn start(units: &KublrUnits, verb: &str) -> EffectResult {
    // What ended badly, or was asked for too often while it was held, would be refused. One that has nothing to reset
    // is no error.
    if let Err(error) = systemctl(&[&["reset-failed"][..], units.all().as_slice()].concat()).await {
        tracing::debug!(%error, "nothing to reset");
    }
    if let Some(socket) = units.socket.as_ref().filter(|socket| socket.is_enabled) {
        systemctl(&["--no-block", "start", &socket.name]).await.map_err(transient_error)?;
    }
    systemctl(&["--no-block", verb, &units.kublr]).await.map_err(transient_error)
}

/// Whether this host knows where a member is: etcd runs on the host itself for a while, and Kublr's names may be known
/// in its pods only.
async fn check_name(peer_url: &str) -> EffectResult {
    let Some(address) = address_of(peer_url) else { return Ok(()) };
    let found = tokio::time::timeout(NAME_WITHIN, tokio::net::lookup_host(address.to_owned())).await;
    let is_known = match found {
        Ok(Ok(mut addresses)) => addresses.next().is_some(),
        Ok(Err(_)) | Err(_) => false,
    };
    if is_known {
        return Ok(());
    }
    Err(permanent_error(format!(
        "this node cannot resolve {address}, the address of an etcd member. A restore temporarily runs etcd outside \
         its pod: add the names and addresses of all members to /etc/hosts on every control-plane node"
    )))
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;
    use std::path::Path;
    use std::process::Command;

    use super::*;
    use crate::runtime::hold::tests::below;
    use crate::waits::StopGrace;

    fn runtime(root: &Path) -> KublrRuntime {
        let followed = root.join("followed");
        std::fs::create_dir_all(&followed).unwrap();
        std::fs::write(followed.join("etcd.manifest"), include_str!("../../../tests/data/kublr/etcd.manifest"))
            .unwrap();
        let api_server = SocketAddr::from(([127, 0, 0, 1], 1));
        KublrRuntime {
            pods: StaticPodFiles::new(followed, root),
            names: String::new(),
            hold: below(root),
            programs: ProgramFinder { directories: [vec![], vec![]], api_server, grace: StopGrace::ALL_MASTERS },
            turn: StartTurn::default(),
            directory: root.to_owned(),
            place: EtcdDirectories::in_directory(root),
            peer_urls: vec![],
            tools_dir: root.to_owned(),
            server: None,
            alone: None,
        }
    }

    fn etcds(ids: &[u32]) -> RunningPrograms {
        let etcd = ids.iter().map(|id| HostProcess { id: *id, program: "etcd".to_owned() });
        RunningPrograms { etcd: etcd.collect(), ..RunningPrograms::default() }
    }

    #[test]
    fn what_was_cut_off_is_neither_stopped_nor_started() {
        let root = tempfile::tempdir().unwrap();
        let runtime = runtime(root.path());
        let stands = |ids: &[u32]| {
            let ControlPlaneState { etcd, control_plane, held, given_back, .. } =
                runtime.state_with(&etcds(ids)).unwrap();
            (etcd, control_plane, held, given_back)
        };
        assert_eq!(stands(&[7]), (EtcdState::Full, ControlPlane::All, false, true));
        // Services were about to be stopped.
        runtime.hold.add_unit_conditions(&["kublr.service"]).unwrap();
        assert_eq!(stands(&[7]), (EtcdState::Full, ControlPlane::Some, false, false));
        runtime.hold.turn_on().unwrap();
        assert_eq!(stands(&[7]), (EtcdState::Full, ControlPlane::None, true, false));
        assert_eq!(stands(&[]), (EtcdState::Stopped, ControlPlane::None, true, false));
        // They were about to be started.
        runtime.hold.turn_off().unwrap();
        assert_eq!(stands(&[]), (EtcdState::Stopped, ControlPlane::None, false, false));
        runtime.hold.remove_unit_conditions().unwrap();
        assert_eq!(stands(&[7]), (EtcdState::Full, ControlPlane::All, false, true));
    }

    #[tokio::test]
    async fn only_the_etcd_that_this_executor_started_runs_alone() {
        let root = tempfile::tempdir().unwrap();
        let mut runtime = runtime(root.path());
        let mut sleep = Command::new("sleep");
        sleep.arg("60");
        let own = StandaloneEtcd::start(sleep).unwrap();
        let id = own.id();
        runtime.alone = Some(own);
        let etcd = |runtime: &KublrRuntime, ids: &[u32]| runtime.state_with(&etcds(ids)).unwrap().etcd;
        assert_eq!(etcd(&runtime, &[]), EtcdState::Alone, "it has yet to open its data");
        assert_eq!(etcd(&runtime, &[id]), EtcdState::Alone);
        assert_eq!(etcd(&runtime, &[id, id + 1]), EtcdState::Full, "docker started one beside it");
        runtime.end_own().await;
        assert_eq!(etcd(&runtime, &[id]), EtcdState::Full, "of an executor that was killed");
        assert_eq!(etcd(&runtime, &[]), EtcdState::Stopped);
    }

    #[tokio::test]
    async fn a_member_that_only_pods_know_is_found_out_in_time() {
        check_name("https://127.0.0.1:2380").await.unwrap();
        let error = check_name("https://etcd1.kublr.invalid:2380/").await.unwrap_err();
        assert!(error.is_permanent && error.words.contains("etcd1.kublr.invalid:2380"), "{error}");
    }
}
