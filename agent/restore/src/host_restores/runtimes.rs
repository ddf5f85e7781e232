//! Which runtime stops and starts this master's etcd for an executor of the host.

use std::path::Path;

use lifeboat_crds::order::Order;
use lifeboat_master::control_plane::pods::StaticPodFiles;
use lifeboat_master::control_plane::services::ServiceManager;
use lifeboat_master::data_volume::member_run::MemberRunDirectory;
use lifeboat_master::host::tools::EtcdMinorVersion;
use lifeboat_master::runtime::ControlPlaneRuntime;
use lifeboat_master::runtime::hold::ServiceHold;
use lifeboat_master::runtime::kublr::KublrRuntime;
use lifeboat_master::runtime::programs::ProgramFinder;
use lifeboat_master::runtime::start_turn::StartTurn;
use lifeboat_master::runtime::static_pods::StaticPodRuntime;
use lifeboat_master::waits::StopGrace;

use super::HostRestoreError;
use super::restore_host::{ManifestCopies, RestoreHost};
use crate::data_trees::DataTrees;

/// For a restore of all masters. `server` is the version of this master's etcd, where it is known.
pub fn runtime_for_order(
    site: &RestoreHost,
    order: &Order,
    trees: &DataTrees,
    server: Option<EtcdMinorVersion>,
) -> Result<Box<dyn ControlPlaneRuntime>, HostRestoreError> {
    let directory = site.restore(&order.restore_id);
    let pods = site.pods(&directory);
    if let Some(ManifestCopies::Held(copies)) = site.copies.as_ref().filter(|_| !pods.is_saved()) {
        pods.adopt(copies)?;
    }
    let programs = ProgramFinder {
        directories: trees.directories(),
        api_server: site.node.api_server(),
        grace: StopGrace::ALL_MASTERS,
    };
    let own = &site.place.own.name;
    let turn = StartTurn::of(order, own, site.node.tls().cloned());
    if site.has_static_pods() {
        return Ok(Box::new(static_pods(site, directory.root(), programs, turn)));
    }
    let planned = order.members.iter().find(|member| member.name == *own);
    Ok(Box::new(KublrRuntime {
        pods,
        names: site.given.kublr_services().to_owned(),
        hold: ServiceHold::of(&site.lifeboat()),
        programs,
        turn,
        directory: directory.root().to_owned(),
        place: site.place.clone(),
        peer_urls: order.members.iter().map(|member| member.peer_url.clone()).collect(),
        tools_dir: site.node.tools_dir.clone(),
        server: server.or_else(|| EtcdMinorVersion::of_version(&planned?.version)),
        alone: None,
    }))
}

/// For one member, which waits for no other to start.
pub fn runtime_for_member(site: &RestoreHost, run: &MemberRunDirectory) -> Result<StaticPodRuntime, HostRestoreError> {
    site.need_static_pods()?;
    let directories = [vec![site.place.member(), site.place.wal()], vec![run.staging_area(&site.place).old()]];
    let programs = ProgramFinder { directories, api_server: site.node.api_server(), grace: StopGrace::ONE_MASTER };
    Ok(static_pods(site, run.root(), programs, StartTurn::default()))
}

fn static_pods(site: &RestoreHost, directory: &Path, programs: ProgramFinder, turn: StartTurn) -> StaticPodRuntime {
    StaticPodRuntime {
        pods: StaticPodFiles::new(site.followed.clone(), directory),
        services: ServiceManager::find(),
        programs,
        turn,
        directory: directory.to_owned(),
        member: site.place.member(),
    }
}
