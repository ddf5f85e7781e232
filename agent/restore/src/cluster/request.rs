//! What was asked for, kept beside a restore: an API server that was put back does not know it any more.

use std::io;

use lifeboat_crds::finding::without_approval;
use lifeboat_crds::order::{Order, OrderedSafety};
use lifeboat_crds::restore::{ArchiveReference, ClusterRestore, RestoreSource, RestoreTimeouts, SafetyBackup};
use lifeboat_crds::{EtcdRestoreSpec, ObjectName};
use lifeboat_executor::RestoreDirectory;
use lifeboat_master::host::crashsafe::{self, FileWriteError};
use lifeboat_master::host::optional_file::none_if_missing;

const FILE: &str = "request.json";
/// More than the schema of EtcdMember takes is not read.
const LARGEST: usize = 16_384;

/// Keeps the spec of a request, without its approval, unless one is kept: a restore is of one request.
pub fn keep_request(directory: &RestoreDirectory, spec: &EtcdRestoreSpec) -> Result<(), FileWriteError> {
    let path = directory.root().join(FILE);
    if path.exists() {
        return Ok(());
    }
    let text = serde_json::to_vec(&without_approval(spec)).unwrap_or_default();
    crashsafe::replace_file(&path, &text, 0o600)
}

pub fn request_of_host(order: &Order, location: &str) -> EtcdRestoreSpec {
    let archive = ArchiveReference {
        location_ref: ObjectName { name: location.to_owned() },
        backup_id: order.backup.backup_id.as_str().to_owned(),
    };
    let Order { lost, hold_before_release, restart_kubelets, timeouts, safety, .. } = order;
    let request = ClusterRestore {
        from: RestoreSource { archive: Some(archive), ..RestoreSource::default() },
        lost: lost.iter().map(|member| member.node_name.clone()).collect(),
        coordination_ref: None,
        hold_before_release: *hold_before_release,
        safety_backup: match safety {
            OrderedSafety::Required => SafetyBackup::Required,
            OrderedSafety::BestEffort => SafetyBackup::BestEffort,
            OrderedSafety::Skipped => SafetyBackup::Skip,
        },
        decryption: None,
        restart_kubelets: *restart_kubelets,
        timeouts: RestoreTimeouts { stage_seconds: timeouts.stage_seconds, outage_seconds: timeouts.outage_seconds },
    };
    spec_of(request, 1)
}

/// Not approved yet.
pub fn spec_of(request: ClusterRestore, attempt: i32) -> EtcdRestoreSpec {
    EtcdRestoreSpec {
        cluster: Some(request),
        member: None,
        approval: String::new(),
        attempt,
        cancel: false,
        allow_unreadable_data: false,
    }
}

/// The spec that was kept, as JSON; nothing where none was, or it is too large to be told.
pub fn read_request(directory: &RestoreDirectory) -> io::Result<Option<String>> {
    let text = none_if_missing(std::fs::read_to_string(directory.root().join(FILE)))?;
    Ok(text.filter(|text| text.len() <= LARGEST))
}
