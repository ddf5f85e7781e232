//! The steps of a restore on this node. Each reads its state from the disk, so it can be repeated after a kill. The
//! caller holds the lock of this node.

use std::sync::Arc;
use std::time::{Duration, Instant};

use lifeboat_archives::partial_file::PartialFile;
use lifeboat_archives::snapshot_file::SaveError;
use lifeboat_etcd::quota::is_near_quota;
use lifeboat_etcd::status::fetch_member;
use lifeboat_master::data_volume::directories::check_exchangeable;
use lifeboat_master::data_volume::exclusive_access::find_listening_address;
use lifeboat_master::host::crash_point::crash_point;
use lifeboat_master::host::stop_flag::StopFlag;
use lifeboat_master::runtime::ControlPlaneRuntime;
use lifeboat_master::runtime::static_pods::StaticPodRuntime;
use lifeboat_master::waits::{ANSWERS_WITHIN, LOOK_AGAIN, STARTS_WITHIN};
use lifeboat_protocol::next_step::{DataSide, EtcdClients};
use lifeboat_protocol::observed::EtcdState;
use lifeboat_restore::file::error::FileRestoreError;
use lifeboat_restore::file::perform::{FileRestoreJob, FileRestoreOutcome, perform_locked};
use lifeboat_restore::file::prepared::{discard_prepared, prepare_data, prepared_file, submit_prepared};
use lifeboat_restore::host_restores::restore_host::ManifestCopies;
use lifeboat_restore::host_restores::under_way::refuse_during_repair_or_cluster_restore;
use tokio_util::sync::CancellationToken;

use super::host::{DataState, Host};
use super::peers::{PeerState, PeerStates, find_old_members};
use super::record::{Phase, Record};
use super::{blocking, failed, refused};
use crate::etcd_commands::CommandError;
use crate::etcd_commands::staging::verify_file;
use crate::etcd_pod::after_start::{is_unsettled, settle_after_start};

/// How far this node has come, with the nodes that have not done their part.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Progress {
    OldClusterRuns(Vec<String>),
    NoLeader(Vec<String>),
    Finished(Vec<String>),
}

/// Builds and verifies the restored data, and checks that the pods can be stopped. After an error, nothing is left.
pub async fn stage(host: &Arc<Host>, record: &mut Record, cancel: &CancellationToken) -> Result<(), CommandError> {
    record.phase = Phase::Staging;
    host.save(record)?;
    if let Err(error) = try_stage(host, record, cancel).await {
        discard_prepared(host.place())?;
        match &host.record {
            Some(previous) => host.save(previous)?,
            None => host.directory.remove(host.place())?,
        }
        return Err(match error {
            CommandError::Restore(FileRestoreError::Interrupted) => failed("interrupted; nothing was changed"),
            error => error,
        });
    }
    crash_point(format_args!("DataIsPrepared"));
    Ok(())
}

async fn try_stage(host: &Arc<Host>, record: &Record, cancel: &CancellationToken) -> Result<(), CommandError> {
    let runtime = host.runtime(record)?;
    if !record.holds_pods {
        // These do not take the node's lock, and were not kept away until the record was written.
        refuse_during_repair_or_cluster_restore(host.place())?;
        // Copies that an interrupted check left behind may be outdated.
        runtime.pods.forget().map_err(failed)?;
        if let Some(ManifestCopies::Held(copies)) = &host.site.copies {
            runtime.pods.adopt(copies).map_err(failed)?;
        }
    }
    runtime.check().await.map_err(refused)?;
    host.say(&format!("Restore {}: building the restored data next to the current data", record.id()));
    let (host, record, stop) = (Arc::clone(host), record.clone(), StopFlag::of(cancel));
    blocking(move || {
        let (place, stop) = (host.place(), stop.as_ref());
        discard_prepared(place)?;
        check_exchangeable(place)?;
        let copy = PartialFile::make(&prepared_file(place)).map_err(SaveError::File)?;
        // `prepare_data` compares the SHA-256 of this copy with the plan.
        let proven = verify_file(&record.file, true, Some(&copy), stop)?;
        copy.place().map_err(SaveError::File)?;
        let job = FileRestoreJob { place, tools: &host.tools(&record), proven: None, stop };
        Ok(prepare_data(&job, &proven, &record.order, &mut |message| host.say(message))?)
    })
    .await
}

/// Continues a staged restore until it is finished or needs the other nodes.
pub async fn advance(
    host: &Arc<Host>,
    record: &mut Record,
    leader_timeout: Duration,
    cancel: &CancellationToken,
) -> Result<Progress, CommandError> {
    let mut runtime = host.runtime(record)?;
    let state = host.data_state(record)?;
    if record.phase == Phase::Stopping {
        if state != DataState::Replaced {
            record.holds_pods |= host.site.copies.is_none();
            host.save(record)?;
            host.say("Stopping the control plane on this node");
            stop_pods(host, &mut runtime).await?;
        }
        record.phase = Phase::Waiting;
        host.save(record)?;
    }
    if state != DataState::Replaced {
        let old = if state == DataState::Swapping { Vec::new() } else { find_old_members(host, record).await };
        if !old.is_empty() {
            return Ok(Progress::OldClusterRuns(old));
        }
        // The kubelet may have restarted a container before it noticed that the manifest was gone.
        stop_pods(host, &mut runtime).await?;
        replace_data(host, record, cancel).await?;
    }
    // The copies are removed only after all pods have been started.
    if runtime.pods.is_saved()
        && let Some(waiting) = start_pods(host, record, &mut runtime, leader_timeout).await?
    {
        return Ok(waiting);
    }
    runtime.pods.forget().map_err(failed)?;
    crash_point(format_args!("PodsAreStarted"));
    host.directory.finish(host.place())?;
    Ok(Progress::Finished(PeerStates::fetch(host, record).await.missing(record)))
}

async fn stop_pods(host: &Host, runtime: &mut StaticPodRuntime) -> Result<(), CommandError> {
    if !runtime.pods.is_saved() {
        runtime.save().map_err(failed)?;
    }
    runtime.hold().await.map_err(failed)?;
    crash_point(format_args!("PodsAreHeld"));
    let started = Instant::now();
    loop {
        runtime.stop_clients().await.map_err(failed)?;
        runtime.stop_etcd().await.map_err(failed)?;
        runtime.end_strangers().await.map_err(failed)?;
        let state = runtime.look().map_err(failed)?;
        let problem = match find_listening_address(&host.site.node.addresses()) {
            Some(address) => format!("a process is still listening on {address}"),
            None if state.etcd == EtcdState::Stopped && !state.strangers => return Ok(()),
            None => "a process still has etcd's data open".to_owned(),
        };
        if started.elapsed() > STARTS_WITHIN {
            return Err(failed(format!("the control plane did not stop: {problem}")));
        }
        tokio::time::sleep(LOOK_AGAIN / 2).await;
    }
}

async fn replace_data(host: &Arc<Host>, record: &Record, cancel: &CancellationToken) -> Result<(), CommandError> {
    host.say("No node runs the old etcd any more. Replacing the data");
    let (host, record, stop) = (Arc::clone(host), record.clone(), StopFlag::of(cancel));
    blocking(move || {
        let lock = host.lock.as_ref().ok_or_else(|| failed("the data cannot be replaced without the node's lock"))?;
        submit_prepared(host.place(), &record.order)?;
        let job =
            FileRestoreJob { place: host.place(), tools: &host.tools(&record), proven: None, stop: stop.as_ref() };
        match perform_locked(&job, lock, &mut |message| host.say(message))? {
            FileRestoreOutcome::Restored { .. } => Ok(()),
            FileRestoreOutcome::Nothing | FileRestoreOutcome::Held => Err(failed("the staged data no longer exists")),
        }
    })
    .await
}

/// Starts etcd, and the other pods once etcd accepts writes. Returns what it is waiting for, if anything.
async fn start_pods(
    host: &Host,
    record: &Record,
    runtime: &mut StaticPodRuntime,
    leader_timeout: Duration,
) -> Result<Option<Progress>, CommandError> {
    let (node, place) = (&host.site.node, host.place());
    let found = node.discovery();
    if runtime.look().map_err(failed)?.etcd_held {
        host.say("Restarting the kubelet and starting etcd");
        // A database near its quota is defragmented, which only the probes of the loopback manifest allow time for.
        let is_large = is_near_quota(record.order.snapshot.size_bytes, found.quota) && found.alone_problem.is_none();
        let clients = if is_large { EtcdClients::Loopback } else { EtcdClients::Configured };
        runtime.start_alone(clients).await.map_err(failed)?;
        crash_point(format_args!("EtcdIsStarted"));
    }
    if !leader_timeout.is_zero() {
        host.say(&format!("Waiting up to {} s for the restored etcd to have quorum", leader_timeout.as_secs()));
    }
    let started = Instant::now();
    loop {
        let (is_ready, peers) = tokio::join!(has_leader(host, record), PeerStates::fetch(host, record));
        // An old member may have come back. Its API server would serve the old data from its cache.
        let old = peers.names(PeerState::Old);
        if !old.is_empty() {
            return Ok(Some(Progress::OldClusterRuns(old)));
        }
        if is_ready {
            break;
        }
        if started.elapsed() >= leader_timeout {
            return Ok(Some(Progress::NoLeader(peers.missing(record))));
        }
        tokio::time::sleep(LOOK_AGAIN / 2).await;
    }
    if is_unsettled(place) {
        let (result, space) = settle_after_start(&node.client().await?, found.quota, place).await?;
        host.say(&result.after_start.unwrap_or_default());
        if space.is_full {
            host.say(
                "Warning: the data in use fills etcd's quota. Increase --quota-backend-bytes in the etcd manifest",
            );
        }
    }
    host.say("Starting the rest of the control plane");
    runtime.start_all(DataSide::New).await.map_err(failed)?;
    Ok(None)
}

async fn has_leader(host: &Host, record: &Record) -> bool {
    let ask = async { fetch_member(&host.site.node.client().await.ok()?).await.ok() };
    let status = tokio::time::timeout(3 * ANSWERS_WITHIN, ask).await.ok().flatten();
    status.is_some_and(|status| status.has_leader() && status.cluster_id == record.order.cluster_id())
}
