//! This node during a restore from a file: its layout, its record, its lock and its pods.

use std::io::Write;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use lifeboat_master::control_plane::pods::StaticPodFiles;
use lifeboat_master::control_plane::services::ServiceManager;
use lifeboat_master::data_volume::error::DataVolumeError;
use lifeboat_master::data_volume::exclusive_access::{FileLock, lock_node};
use lifeboat_master::data_volume::identity::read_placed_cluster;
use lifeboat_master::data_volume::layout::{EtcdDirectories, FileRestoreId};
use lifeboat_master::node::NodeArguments;
use lifeboat_master::runtime::programs::ProgramFinder;
use lifeboat_master::runtime::start_turn::StartTurn;
use lifeboat_master::runtime::static_pods::StaticPodRuntime;
use lifeboat_master::waits::StopGrace;
use lifeboat_protocol::file::PendingRestore;
use lifeboat_restore::data_trees::DataTrees;
use lifeboat_restore::file::perform::{digest_of, read_pending};
use lifeboat_restore::file::prepared::is_prepared;
use lifeboat_restore::file::stage::RestoreTools;
use lifeboat_restore::host_restores::restore_host::{RestoreHost, discover_restore_host};

use super::record::{Phase, Record, RecordDirectory};
use super::{blocking, refused};
use crate::etcd_commands::CommandError;

/// The background process holds the lock for as long as it takes to start the control plane.
const LOCK_TIMEOUT: Duration = Duration::from_secs(120);

/// Whether the old data is still in place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DataState {
    /// The restored data has to be built, or built again after a failure.
    Unprepared,
    Prepared,
    Swapping,
    Replaced,
}

#[derive(Debug)]
pub struct Host {
    pub site: RestoreHost,
    /// The flags as the user gave them.
    pub given: NodeArguments,
    pub directory: RecordDirectory,
    /// The restore that was in progress when this node was inspected.
    pub record: Option<Record>,
    pub lock: Option<FileLock>,
}

impl Host {
    pub async fn discover(given: &NodeArguments) -> Result<Self, CommandError> {
        let directory = RecordDirectory::of(given);
        let record = directory.read()?;
        let copies = StaticPodFiles::new(PathBuf::new(), directory.root());
        let is_held = record.as_ref().is_some_and(|record| record.holds_pods) && copies.is_saved();
        let site =
            discover_restore_host(if is_held { given.with_manifests(copies.saved()) } else { given.clone() }).await?;
        if !site.has_static_pods() {
            return Err(refused(format!(
                "this command can stop and start only a control plane of static pods, and this node's platform is {}. \
                 Nothing was changed. Stop the control plane yourself, and run `lifeboat etcd restore --file FILE`. \
                 For Kublr, see docs/how-to/kublr-by-hand.md",
                site.node.discovery().platform.as_str()
            )));
        }
        if !site.place.volume.is_dir() {
            let volume = site.place.volume.display();
            return Err(refused(format!("etcd's data volume {volume} does not exist: check that its disk is mounted")));
        }
        if let Some(record) = record.as_ref().filter(|record| record.data_dir != site.place.data_dir) {
            return Err(refused(format!(
                "restore {} is in progress for the data in {}, but this command found {}. Add the same --data-dir as \
                 when you started the restore",
                record.id(),
                record.data_dir.display(),
                site.place.data_dir.display()
            )));
        }
        Ok(Self { site, given: given.clone(), directory, record, lock: None })
    }

    /// The same, with the lock that keeps other lifeboat processes away from etcd's data.
    pub async fn lock(given: &NodeArguments) -> Result<Arc<Self>, CommandError> {
        let host = Self::discover(given).await?;
        if !host.site.node.options.root.is_host() {
            return Err(refused("this command stops and starts pods: run it on the node itself, not in a container"));
        }
        let (started, mut is_announced) = (Instant::now(), false);
        let lock = loop {
            let place = host.place().clone();
            match blocking(move || Ok(lock_node(&place))).await? {
                Err(DataVolumeError::InUse(_)) if started.elapsed() < LOCK_TIMEOUT => {}
                result => break result?,
            }
            if !std::mem::replace(&mut is_announced, true) {
                let _ = writeln!(std::io::stderr(), "Waiting for another lifeboat process on this node");
            }
        };
        // The previous owner of the lock may have finished or cancelled the restore.
        Ok(Arc::new(Self { lock: Some(lock), ..Self::discover(given).await? }))
    }

    pub fn place(&self) -> &EtcdDirectories {
        &self.site.place
    }

    pub fn save(&self, record: &Record) -> Result<(), CommandError> {
        self.directory.write(self.place(), record)
    }

    pub fn data_state(&self, record: &Record) -> Result<DataState, CommandError> {
        let place = self.place();
        Ok(match read_pending(place)? {
            PendingRestore::Exchanging => DataState::Swapping,
            _ if read_placed_cluster(place)? == Some(record.order.cluster_id()) => DataState::Replaced,
            _ if record.phase != Phase::Staging && is_prepared(place) => DataState::Prepared,
            _ => DataState::Unprepared,
        })
    }

    pub fn tools(&self, record: &Record) -> RestoreTools {
        RestoreTools { directory: self.site.node.tools_dir.clone(), server: record.etcd_version }
    }

    pub fn runtime(&self, record: &Record) -> Result<StaticPodRuntime, CommandError> {
        let (place, node) = (self.place(), &self.site.node);
        let id = FileRestoreId::of_digest(&digest_of(&record.order, &record.file)?);
        let directories = DataTrees::new(place.clone(), place.restore(&id)).directories();
        let before = record.order.members.iter().take_while(|member| member.name != place.own.name);
        let before = before.filter_map(|member| member.peer_urls.first().cloned()).collect();
        Ok(StaticPodRuntime {
            pods: StaticPodFiles::new(record.manifest_dir.clone(), self.directory.root()),
            services: ServiceManager::find(),
            programs: ProgramFinder { directories, api_server: node.api_server(), grace: StopGrace::ALL_MASTERS },
            turn: StartTurn::after(before, node.tls().cloned(), record.old_cluster),
            directory: self.directory.root().to_owned(),
            member: place.member(),
        })
    }

    pub fn say(&self, message: &str) {
        self.directory.say(message);
    }
}
