//! Carries out the steps of a plan. Each looks at what is there first, so it may be cut off anywhere and run again.

use std::net::SocketAddr;
use std::path::Path;

use k8s_openapi::api::core::v1::Namespace;
use kube::{Api, Client, ResourceExt};
use lifeboat_archives::archives::{ArchiveLocationArguments, ClusterArchives};
use lifeboat_crds::marker::RebuildRecord;
use lifeboat_master::control_plane::services::systemctl;
use lifeboat_master::data_volume::directories::rename_durably;
use lifeboat_master::data_volume::identity::read_wal_head;
use lifeboat_master::data_volume::layout::EtcdDirectories;
use lifeboat_master::data_volume::new_data::DataOwner;
use lifeboat_master::host::crash_point::crash_point;
use lifeboat_master::host::identity::{HostId, read_or_mint_host_id, renew_host_id};
use lifeboat_master::host::stop_flag::StopFlag;
use lifeboat_master::host::tools::EtcdMinorVersion;
use lifeboat_master::host::{crashsafe, kubelet};
use lifeboat_master::kubeadm::files::HostFile;
use lifeboat_master::kubeadm::master::{KubeadmMaster, kubeconfig_path};
use lifeboat_restore::file::order::FileOrder;
use lifeboat_restore::file::proof::prove_snapshot;
use lifeboat_restore::file::stage::{StagingJob, hand_to_owner, stage_data};
use rustix::fs::RenameFlags;
use tokio_util::sync::CancellationToken;

use crate::arguments::RebuildArguments;
use crate::error::RebuildError;
use crate::etcd_tools::fetch_restore_tool;
use crate::journal::RebuildDirectory;
use crate::locations::{LocationTakeOver, fetch_last_rebuild, join_owners};
use crate::plan::{FirstMaster, MasterRole, RebuildPlan, RebuildStep};
use crate::static_pods::url_at;
use crate::waiting::wait_for;
use crate::{cluster_api, etcd_member, kubeadm, kubeconfig, machine};

const STAGING: &str = "rebuild";

pub struct RebuildRun<'r> {
    plan: &'r RebuildPlan,
    master: KubeadmMaster,
    arguments: &'r RebuildArguments,
    directory: &'r RebuildDirectory,
    cancel: &'r CancellationToken,
}

impl<'r> RebuildRun<'r> {
    pub fn new(
        plan: &'r RebuildPlan,
        arguments: &'r RebuildArguments,
        directory: &'r RebuildDirectory,
        cancel: &'r CancellationToken,
    ) -> Result<Self, RebuildError> {
        let master = KubeadmMaster::of_manifests(plan.manifests.clone()).map_err(RebuildError::Failed)?;
        Ok(Self { plan, master, arguments, directory, cancel })
    }

    pub async fn carry_out(&self, step: RebuildStep) -> Result<(), RebuildError> {
        let Self { plan, master, .. } = self;
        match step {
            RebuildStep::WriteFiles => self.write_files()?,
            RebuildStep::IssueCertificates => self.issue_certificates().await?,
            RebuildStep::RemoveOldNodes => {
                etcd_member::remove_objects(master, &self.etcd_url(), &plan.removed_objects()).await?
            }
            RebuildStep::StartKubelet => self.start_kubelet().await?,
            RebuildStep::RestoreData => self.restore_data(&self.first()?.order).await?,
            RebuildStep::TakeLocation => self.take_location().await?,
            RebuildStep::JoinOwners => {
                if let MasterRole::Joining { first_url, .. } = &plan.role {
                    join_owners(self.location()?, &self.host_id()?, first_url, self.cancel).await?
                }
            }
            RebuildStep::StartEtcd => match &plan.role {
                MasterRole::First(first) => etcd_member::start_alone(master, &self.etcd_url(), &first.order).await?,
                MasterRole::Joining { etcd_url, .. } => etcd_member::join(master, etcd_url).await?,
            },
            RebuildStep::StartControlPlane => self.start_control_plane().await?,
            RebuildStep::MoveEndpoint => self.move_endpoint().await?,
            RebuildStep::RegisterNode => self.register_node().await?,
            RebuildStep::TakeOtherLocations => self.take_other_locations().await?,
        }
        crash_point(step);
        Ok(())
    }

    fn write_files(&self) -> Result<(), RebuildError> {
        self.plan.files.iter().try_for_each(|(path, file)| machine::add_file(path, file))?;
        renew_host_id(&self.arguments.state_dir).map_err(RebuildError::failed)?;
        // From here on the journal counts on the snapshot.
        machine::sync_file_system(&self.directory.scratch(""))
    }

    async fn issue_certificates(&self) -> Result<(), RebuildError> {
        // kubeadm would keep what is there: half a file, or a certificate for an old master's address.
        self.master.issued_files().iter().try_for_each(|path| crashsafe::remove_file(path))?;
        self.run_phase("certs all").await?;
        self.run_phase("kubeconfig all").await?;
        // As kubeadm does from 1.33 on. The endpoint may lead nowhere yet.
        kubeconfig::edit_kubelets(|text| kubeconfig::with_server(text, &self.api_server().to_string()))?;
        machine::sync_file_system(&self.master.pki)?;
        machine::sync_file_system(&kubeconfig_path("admin"))
    }

    async fn start_kubelet(&self) -> Result<(), RebuildError> {
        // The kubelet watches a directory only if it is there when it starts.
        crashsafe::make_directory(Path::new(kubelet::DEFAULT_MANIFEST_DIR), 0o700)?;
        systemctl(&["enable", "kubelet"]).await.map_err(RebuildError::failed)?;
        self.run_phase("kubelet-start").await?;
        if let Some(copy) = &self.plan.details.kubelet_config_copy {
            let config = Path::new(kubelet::CONFIG);
            machine::add_file(
                copy,
                &HostFile::private(std::fs::read(config).map_err(RebuildError::unreadable(config))?),
            )?;
            systemctl(&["restart", "kubelet"]).await.map_err(RebuildError::failed)?;
        }
        machine::sync_file_system(Path::new(kubelet::CONFIG))
    }

    /// The WAL at its place, with this order's cluster in its head, says that proven data is being moved in.
    async fn restore_data(&self, order: &FileOrder) -> Result<(), RebuildError> {
        let etcd = machine::etcd_directories(&self.master)?;
        // A directory of root's, whoever owns etcd's: the tool runs as its owner, and only root reads the snapshot.
        let workplace = EtcdDirectories { data_dir: etcd.data_dir.join("lifeboat-rebuild"), ..etcd.clone() };
        let staged = workplace.directory(STAGING);
        let head = read_wal_head(&etcd.wal()).map_err(RebuildError::unreadable(&etcd.wal()))?;
        if head.is_none_or(|head| head.cluster_id != order.cluster_id().0) {
            machine::refuse_old_data(&etcd)?;
            self.stage_snapshot(&workplace, order).await?;
        }
        let wal = staged.staged_wal.clone().zip(etcd.wal_dir.clone());
        for (from, to) in
            wal.into_iter().chain([(staged.staged_member(), etcd.member())]).filter(|(from, _)| from.exists())
        {
            hand_to_owner(&from, DataOwner::of(&etcd)?, None)?;
            // Replaces an empty directory, and no other.
            rename_durably(&from, &to, RenameFlags::empty())?;
        }
        Ok(crashsafe::remove_tree(&workplace.data_dir)?)
    }

    async fn stage_snapshot(&self, place: &EtcdDirectories, order: &FileOrder) -> Result<(), RebuildError> {
        let found = &self.master.discovery;
        let minor = found.version_hint.as_deref().and_then(EtcdMinorVersion::of_version).or(order.snapshot.etcd);
        let (image, minor) = (found.image.as_deref().unwrap_or_default(), minor.unwrap_or(EtcdMinorVersion::OLDEST));
        let tool = &fetch_restore_tool(
            image,
            minor,
            &order.token,
            &self.arguments.tools_dir,
            &self.directory.scratch("tools"),
        )
        .await?;
        let (file, stop) = (&self.directory.snapshot(), StopFlag::of(self.cancel));
        let proven = &prove_snapshot(file, stop.as_ref(), |_| Ok(()))?;
        crashsafe::make_directory(&place.data_dir, 0o700)?;
        std::os::unix::fs::chown(&place.data_dir, Some(0), Some(0)).map_err(RebuildError::failed)?;
        let job =
            StagingJob { place, directory: &place.directory(STAGING), file, proven, order, tool, stop: stop.as_ref() };
        Ok(stage_data(&job, &mut |_| {})?)
    }

    async fn start_control_plane(&self) -> Result<(), RebuildError> {
        self.refuse_rival().await?;
        self.plan.manifests.iter().try_for_each(|(file, manifest)| machine::add_static_pod(file, manifest))?;
        self.connect().await.map(drop)
    }

    async fn move_endpoint(&self) -> Result<(), RebuildError> {
        let client = self.connect().await?;
        kubeadm::upload_config(&self.plan.kubeadm, self.directory).await?;
        wait_for("the API server to accept the new endpoint", async || {
            cluster_api::publish_endpoint(&client, &self.plan.endpoint).await
        })
        .await
    }

    async fn register_node(&self) -> Result<(), RebuildError> {
        let client = self.connect().await?;
        wait_for("the kubelet to register", async || cluster_api::mark_node(&client, self.plan).await).await?;
        cluster_api::allow_kubelet_access(&client).await;
        if !self.plan.kubeadm.kubelet_rotates_certificates() {
            return Ok(());
        }
        // The certificate that kubeadm put into the kubeconfig ends in a year; this one the kubelet renews.
        let flags = kubelet::kubelet_arguments(&Default::default());
        let own = Path::new(flags.get("cert-dir").unwrap_or("/var/lib/kubelet/pki")).join("kubelet-client-current.pem");
        wait_for("the kubelet's client certificate", async || own.metadata().map_err(RebuildError::unreadable(&own)))
            .await?;
        kubeconfig::edit_kubelets(|text| kubeconfig::with_client_file(text, &own))?;
        systemctl(&["restart", "kubelet"]).await.map_err(RebuildError::failed)
    }

    /// Of machines that were all told to be the first, only the one that the location names goes on.
    async fn refuse_rival(&self) -> Result<(), RebuildError> {
        let first = self.plan.first().filter(|first| !first.leaves_locations && !self.arguments.old_masters_gone);
        let (Some(first), Some(location)) = (first, &self.arguments.location.0) else { return Ok(()) };
        // A store that has gone away meanwhile must not keep the cluster from coming back.
        let Ok(archives) = ClusterArchives::open(location, self.cancel).await else { return Ok(()) };
        let is_rival = |last: &RebuildRecord| {
            Some(last) != first.last_rebuild.as_ref() && last.api_server != self.api_server().to_string()
        };
        match fetch_last_rebuild(&archives, &self.arguments.state_dir).await?.filter(is_rival) {
            None => Ok(()),
            Some(RebuildRecord { api_server, .. }) => Err(RebuildError::Failed(format!(
                "in the meantime, this cluster was rebuilt on another machine, at {api_server}. If that node no longer \
                 exists, add --old-nodes-gone. Otherwise, start over and join that node with --join. {}",
                self.plan.how_to_start_over()
            ))),
        }
    }

    async fn take_location(&self) -> Result<(), RebuildError> {
        self.refuse_rival().await?;
        self.take_over()?.take_named(self.location()?).await
    }

    async fn take_other_locations(&self) -> Result<(), RebuildError> {
        let client = self.connect().await?;
        let cluster = Api::<Namespace>::all(client.clone()).get("kube-system").await?.uid().unwrap_or_default();
        self.take_over()?.take_others(&client, &cluster).await
    }

    fn take_over(&self) -> Result<LocationTakeOver<'r>, RebuildError> {
        let FirstMaster { order, old_hosts, .. } = self.first()?;
        let api_server = self.api_server().to_string();
        Ok(LocationTakeOver {
            me: self.host_id()?,
            rebuild: RebuildRecord { api_server, revision: order.bump_to, replaced_hosts: old_hosts.clone() },
            cancel: self.cancel,
        })
    }

    fn location(&self) -> Result<&'r ArchiveLocationArguments, RebuildError> {
        self.arguments.location.0.as_ref().ok_or_else(|| RebuildError::failed("this step needs --location"))
    }

    fn host_id(&self) -> Result<HostId, RebuildError> {
        read_or_mint_host_id(&self.arguments.state_dir).map_err(RebuildError::failed)
    }

    fn first(&self) -> Result<&'r FirstMaster, RebuildError> {
        self.plan.first().ok_or_else(|| RebuildError::failed("this step applies only to the first control-plane node"))
    }

    /// Of the member that has the data.
    fn etcd_url(&self) -> String {
        match &self.plan.role {
            MasterRole::First(_) => {
                url_at(&self.master.discovery.advertise_client_urls, self.plan.machine.address, 2379)
            }
            MasterRole::Joining { etcd_url, .. } => etcd_url.clone(),
        }
    }

    fn api_server(&self) -> SocketAddr {
        SocketAddr::new(self.plan.machine.address, self.master.discovery.api_server_socket().port())
    }

    async fn connect(&self) -> Result<Client, RebuildError> {
        cluster_api::connect(self.api_server(), self.directory).await
    }

    async fn run_phase(&self, phase: &str) -> Result<(), RebuildError> {
        kubeadm::run_phase(phase, &self.plan.kubeadm, self.directory).await
    }
}
