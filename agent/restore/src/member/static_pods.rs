//! etcd as a static pod of the host, while its member leaves and comes back: manifests and processes. Remembers
//! nothing: everything is told by the disk and by what runs.

use std::time::Duration;

use lifeboat_master::control_plane::pods::StaticPodFiles;
use lifeboat_master::control_plane::processes::{RunningPrograms, end_on_thread};
use lifeboat_master::control_plane::services::ServiceManager;
use lifeboat_master::data_volume::layout::PRIVATE;
use lifeboat_master::host::crashsafe;
use lifeboat_protocol::member::{EtcdProcessState, MemberDirectoryState};
use lifeboat_protocol::next_step::EtcdClients;

use super::control::EtcdControl;
use super::manifest::{joining_manifest, with_existing_cluster_state};
use super::placed_data::PlacedData;
use crate::host_control::programs::ProgramFinder;
use crate::host_control::static_pods::KUBELET_STARTS_WITHIN;
use crate::host_restores::restore_host::RestoreHost;

/// An API server drains its connections for half a minute; one that does not listen any more serves nobody.
const REJOIN_CLIENT_STOP_GRACE: Duration = Duration::from_secs(40);
/// etcd ends within a second or two.
const REJOIN_ETCD_STOP_GRACE: Duration = Duration::from_secs(15);

pub struct StaticPodControl {
    data: PlacedData,
    pods: StaticPodFiles,
    programs: ProgramFinder,
    services: ServiceManager,
}

fn words(error: impl std::fmt::Display) -> String {
    error.to_string()
}

impl StaticPodControl {
    pub fn of(site: &RestoreHost, data: PlacedData) -> Self {
        Self {
            pods: StaticPodFiles::new(site.followed.clone(), data.directory.root()),
            programs: ProgramFinder { directories: data.directories(), api_server: site.node.api_server() },
            services: ServiceManager::find(),
            data,
        }
    }

    async fn wait_until(&self, is_there: impl Fn(&RunningPrograms) -> bool + Send) -> Result<bool, String> {
        self.programs.wait_until(KUBELET_STARTS_WITHIN, move |running| Ok(is_there(running))).await.map_err(words)
    }
}

impl EtcdControl for StaticPodControl {
    const WAITS_FOR_TURN: bool = true;

    fn data(&self) -> &PlacedData {
        &self.data
    }

    fn etcd(&self) -> Result<EtcdProcessState, String> {
        let is_followed = self.pods.followed().map_err(words)?.etcd;
        let runs = is_followed || !self.programs.look().map_err(words)?.etcd.is_empty();
        Ok(if runs { EtcdProcessState::Runs } else { EtcdProcessState::Stopped })
    }

    fn joins(&self, initial_cluster: &str) -> bool {
        self.pods.etcd().is_ok_and(|text| joining_manifest(&text, initial_cluster).as_ref() == Ok(&text))
    }

    /// In the copy of its manifest. What that was stays beside it, for people.
    fn set_members(&self, initial_cluster: &str) -> Result<(), String> {
        let text = self.pods.etcd().map_err(words)?;
        let before = self.data.directory.root().join("etcd-before.yaml");
        if !before.exists() {
            crashsafe::replace_file(&before, text.as_bytes(), PRIVATE).map_err(words)?;
        }
        self.pods.put_etcd(&joining_manifest(&text, initial_cluster)?).map_err(words)
    }

    /// Takes the manifests of the control plane out of the kubelet's sight, and ends what runs of it.
    async fn stop(&self) -> Result<(), String> {
        if !self.pods.is_saved() {
            self.pods.save().map_err(words)?;
        }
        self.pods.hold().map_err(words)?;
        let clients = self.programs.look().map_err(words)?.clients.into_values().flatten().collect();
        end_on_thread(clients, REJOIN_CLIENT_STOP_GRACE, Some(self.programs.api_server)).await?;
        end_on_thread(self.programs.look().map_err(words)?.etcd, REJOIN_ETCD_STOP_GRACE, None).await
    }

    /// An API server on a learner would only fail, and be started ever more seldom.
    async fn start_etcd(&self) -> Result<(), String> {
        self.pods.start_alone(EtcdClients::Configured).map_err(words)?;
        // A kubelet that was told of a manifest while it stops that very pod waits long before it starts it anew.
        self.services.restart_kubelet().await.map_err(words)?;
        self.wait_until(|running| !running.etcd.is_empty()).await.map(drop)
    }

    async fn start_clients(&self) -> Result<(), String> {
        self.pods.start_all().map_err(words)?;
        let wanted = self.pods.programs().map_err(words)?.len().saturating_sub(1);
        let is_there =
            |running: &RunningPrograms| running.clients.values().filter(|found| !found.is_empty()).count() >= wanted;
        if !self.wait_until(is_there).await? {
            self.services.restart_kubelet().await.map_err(words)?;
        }
        Ok(())
    }

    async fn put_back(&self) -> Result<(), String> {
        if !self.pods.is_saved() {
            return Ok(());
        }
        if self.data.member().map_err(words)? == MemberDirectoryState::Nothing {
            let text = self.pods.etcd().map_err(words)?;
            self.pods.put_etcd(&with_existing_cluster_state(&text)?).map_err(words)?;
        }
        let had_etcd = self.pods.has_own_etcd().map_err(words)?;
        self.pods.start_all().map_err(words)?;
        if !had_etcd {
            self.services.restart_kubelet().await.map_err(words)?;
        }
        self.wait_until(|running| !running.etcd.is_empty()).await.map(drop)
    }

    fn tell(&self, _words: &str) {}
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;
    use std::path::Path;

    use lifeboat_crds::order::RestoreId;
    use lifeboat_master::data_volume::layout::EtcdDirectories;

    use super::*;

    #[tokio::test]
    async fn an_emptied_master_that_is_given_up_gets_no_manifest_that_begins_a_cluster() {
        let root = tempfile::tempdir().unwrap();
        let followed = root.path().join("manifests/etcd.yaml");
        let data = PlacedData::of(
            &EtcdDirectories::in_directory(&root.path().join("data")),
            &RestoreId::new("a", "b", 1, "c"),
        );
        for directory in [&data.place.member(), data.directory.root(), followed.parent().unwrap()] {
            std::fs::create_dir_all(directory).unwrap();
        }
        let etcd = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/data/kubeadm/v1.35/etcd.yaml");
        std::fs::copy(etcd, &followed).unwrap();
        let host = StaticPodControl {
            pods: StaticPodFiles::new(root.path().join("manifests"), data.directory.root()),
            programs: ProgramFinder {
                directories: data.directories(),
                api_server: SocketAddr::from(([127, 0, 0, 1], 1)),
            },
            services: ServiceManager::None,
            data,
        };
        let before = std::fs::read_to_string(&followed).unwrap();
        assert_eq!(host.etcd().unwrap(), EtcdProcessState::Runs, "the kubelet would start it");
        host.pods.save().unwrap();
        host.pods.hold().unwrap();
        assert!(!followed.exists());
        assert_eq!(host.etcd().unwrap(), EtcdProcessState::Stopped);
        std::fs::remove_dir_all(host.data.place.member()).unwrap();
        // Nothing follows manifests here, so nothing starts.
        let _ = tokio::time::timeout(Duration::from_millis(300), host.put_back()).await;
        let after = std::fs::read_to_string(&followed).unwrap();
        assert!(after.contains("--initial-cluster-state=existing") && !before.contains("existing"));
        assert!(host.joins("master-1=https://10.0.0.11:2380"));
        host.set_members("a=b,c=d").unwrap();
        assert!(host.joins("a=b,c=d") && !host.joins("a=b"));
    }
}
