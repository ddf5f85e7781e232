//! Takes etcd and what uses it out of the kubelet's sight, and gives it back. Manifests, their copies, processes;
//! blocking.
//!
//! The copies lie in the host's state, not in etcd's data volume as those of a restore do: they belong to this machine,
//! and the volume may move on to another one.

use std::time::Duration;

use lifeboat_master::control_plane::pods::StaticPodFiles;
use lifeboat_master::control_plane::processes;
use lifeboat_master::host::guard_directory::{GuardDirectory, GuardHold};
use lifeboat_protocol::next_step::EtcdClients;

use crate::host_restores::HostRestoreError;
use crate::host_restores::restore_host::RestoreHost;

/// etcd ends within a second or two; an API server that drains its connections is not waited for.
const ENDS_WITHIN: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ManifestReturn {
    All,
    /// Others lie there: this master was set up anew since, and what was held is gone with the old one.
    SetUpAnew,
}

fn pods(site: &RestoreHost, guard: &GuardDirectory) -> StaticPodFiles {
    StaticPodFiles::new(site.followed.clone(), guard.root())
}

/// Holds etcd and what uses it, and ends what of it runs. Safe to repeat: what came back meanwhile is taken away again.
pub fn hold_control_plane(
    site: &RestoreHost,
    guard: &GuardDirectory,
    held: &GuardHold,
) -> Result<(), HostRestoreError> {
    let pods = pods(site, guard);
    if !pods.is_saved() {
        pods.save()?;
    }
    // First the words: whoever finds no manifests finds out why.
    guard.note_held(held)?;
    pods.hold()?;
    if !site.node.options.root.is_host() {
        // What runs in another place than this host is not seen from here.
        return Ok(());
    }
    let placed = [Some(site.place.member()), site.place.wal_dir.clone()].into_iter().flatten().collect();
    let running = processes::find_programs([placed, Vec::new()])?;
    let all: Vec<_> = running.clients.into_values().flatten().chain(running.etcd).collect();
    processes::end_processes(&all, ENDS_WITHIN, |_| false).map_err(HostRestoreError::Failed)
}

/// Has the kubelet start etcd's pod and no other, for its supervisor: that one has the member join the others before it
/// starts any etcd.
pub fn return_etcd_manifest(site: &RestoreHost, guard: &GuardDirectory) -> Result<(), HostRestoreError> {
    let pods = pods(site, guard);
    if pods.followed()?.etcd {
        return Ok(());
    }
    Ok(pods.start_alone(EtcdClients::Configured)?)
}

/// After an error it is still held, or part of it.
pub fn return_manifests(site: &RestoreHost, guard: &GuardDirectory) -> Result<ManifestReturn, HostRestoreError> {
    let pods = pods(site, guard);
    let is_back = !pods.is_saved() || pods.return_manifests()?;
    pods.forget()?;
    guard.forget_held()?;
    Ok(if is_back { ManifestReturn::All } else { ManifestReturn::SetUpAnew })
}
