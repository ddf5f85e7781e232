//! What this node remembers about a restore from a file, so that the same command can continue it. Small files.
//!
//! It is stored in the state directory, because etcd's data volume cannot be found while the manifests are moved away.

use std::fs::OpenOptions;
use std::io::Write;
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use lifeboat_cli::output::printable_lines;
use lifeboat_crds::order::EtcdClusterId;
use lifeboat_master::data_volume::directories::rename_durably;
use lifeboat_master::data_volume::layout::{EtcdDirectories, FileRestoreId, MemberAddress, PRIVATE};
use lifeboat_master::host::crashsafe;
use lifeboat_master::host::optional_file::read_json;
use lifeboat_master::host::tools::EtcdMinorVersion;
use lifeboat_master::node::NodeArguments;
use lifeboat_restore::file::order::{FileOrder, short_code};
use lifeboat_restore::file::prepared::record_link;
use rustix::fs::RenameFlags;
use serde::{Deserialize, Serialize};

use super::failed;
use crate::etcd_commands::CommandError;

/// Only the journal and the data say whether the data has been replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    /// The restored data is being built.
    Staging,
    /// The restored data is verified, and the pods are being stopped.
    Stopping,
    /// The pods were stopped. What is left depends on the other nodes.
    Waiting,
    Cancelling,
}

/// `has_only_staged` also reads `phase` and `holdsPods`, for the guard.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Record {
    pub phase: Phase,
    pub order: FileOrder,
    pub approval_code: String,
    pub join_code: String,
    pub join_command: String,
    /// `--file`, `--cluster-member` and `--lost`, to recognize the same command.
    pub file: PathBuf,
    pub cluster_members: Vec<MemberAddress>,
    pub lost: Vec<String>,
    /// The other members, and the old members that are left out. None of them may run the old cluster.
    pub peers: Vec<MemberAddress>,
    pub old_cluster: Option<EtcdClusterId>,
    pub etcd_version: Option<EtcdMinorVersion>,
    pub data_dir: PathBuf,
    /// The directory that the kubelet watches.
    pub manifest_dir: PathBuf,
    /// Whether this restore has taken the manifests from the kubelet. False if they were already held, as by the guard.
    pub holds_pods: bool,
}

impl Record {
    /// The same on every node, and the same as in `restore-result`.
    pub fn id(&self) -> String {
        short_code(&self.order.digest().unwrap_or_default())
    }

    /// Whether `name` is the ID, or the longer one that `restore list` shows.
    pub fn has_name(&self, name: &str) -> bool {
        name == self.id() || name == FileRestoreId::of_digest(&self.order.digest().unwrap_or_default()).as_str()
    }
}

#[derive(Clone, Debug)]
pub struct RecordDirectory(PathBuf);

impl RecordDirectory {
    pub fn of(node: &NodeArguments) -> Self {
        let path = node.state_dir.join("file-restore");
        Self(std::path::absolute(&path).unwrap_or(path))
    }

    pub fn root(&self) -> &Path {
        &self.0
    }

    /// Exists while the restore is in progress.
    pub fn record(&self) -> PathBuf {
        self.0.join("record.json")
    }

    fn finished(&self) -> PathBuf {
        self.0.join("finished.json")
    }

    pub fn log(&self) -> PathBuf {
        self.0.join("log")
    }

    pub fn worker_lock(&self) -> PathBuf {
        self.0.join("worker.lock")
    }

    pub fn read(&self) -> Result<Option<Record>, CommandError> {
        let path = self.record();
        read_json(&path).map_err(|error| failed(format!("{} cannot be read: {error}", path.display())))
    }

    /// The last restore that finished on this node.
    pub fn read_finished(&self) -> Option<Record> {
        read_json(&self.finished()).ok().flatten()
    }

    pub fn write(&self, place: &EtcdDirectories, record: &Record) -> Result<(), CommandError> {
        crashsafe::make_directory(&self.0, 0o700)?;
        crashsafe::replace_link(&record_link(place), &self.record())?;
        Ok(crashsafe::replace_json(&self.record(), record, PRIVATE)?)
    }

    pub fn finish(&self, place: &EtcdDirectories) -> Result<(), CommandError> {
        rename_durably(&self.record(), &self.finished(), RenameFlags::empty())?;
        Ok(crashsafe::remove_file(&record_link(place))?)
    }

    pub fn remove(&self, place: &EtcdDirectories) -> Result<(), CommandError> {
        crashsafe::remove_file(&self.record())?;
        crashsafe::sync_directory(&self.0)?;
        Ok(crashsafe::remove_file(&record_link(place))?)
    }

    /// Reports progress on standard error and in the log. Neither may stop the restore.
    pub fn say(&self, message: &str) {
        let message = printable_lines(message);
        let _ = writeln!(std::io::stderr(), "{message}");
        if let Ok(mut log) = OpenOptions::new().create(true).append(true).open(self.log()) {
            let _ = writeln!(log, "{:.0} {message}", Timestamp::now());
        }
    }
}
