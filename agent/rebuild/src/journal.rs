//! The rebuild's directory on this machine: the approved plan, the steps that are done, and files for the time being.
//!
//! Only root may enter it. Keys and the snapshot lie there only while a rebuild is unfinished.

use std::fs::File;
use std::path::{Path, PathBuf};

use lifeboat_master::data_volume::layout::PRIVATE;
use lifeboat_master::host::crashsafe;
use lifeboat_master::host::optional_file::read_json;
use lifeboat_master::kubeadm::master::{KubeadmMaster, kubeconfig_path};
use serde::{Deserialize, Serialize};

use crate::error::RebuildError;
use crate::plan::{RebuildPlan, RebuildStep};

#[derive(Clone, Serialize, Deserialize)]
pub struct RebuildJournal {
    pub plan: RebuildPlan,
    pub done: Vec<RebuildStep>,
}

impl RebuildJournal {
    pub fn next_step(&self) -> Option<RebuildStep> {
        self.plan.steps().into_iter().find(|step| !self.done.contains(step))
    }

    /// Whether the machine still has what the journal says. `kubeadm reset` removes these files.
    fn is_current(&self) -> bool {
        if self.done.contains(&RebuildStep::IssueCertificates) {
            return kubeconfig_path("kubelet").exists();
        }
        let master = KubeadmMaster::of_manifests(self.plan.manifests.clone());
        master.is_ok_and(|master| master.shared_keys().iter().all(|path| path.exists()))
    }
}

pub struct RebuildDirectory {
    path: PathBuf,
    /// The kernel drops the lock with the process.
    _lock: File,
}

impl RebuildDirectory {
    pub fn lock(state_dir: &Path) -> Result<Self, RebuildError> {
        let path = std::path::absolute(state_dir.join("rebuild")).map_err(RebuildError::unreadable(state_dir))?;
        crashsafe::make_private_directory(&path)?;
        let lock = File::open(&path).map_err(RebuildError::unreadable(&path))?;
        lock.try_lock().map_err(|_| {
            RebuildError::refused("another `lifeboat rebuild` is running on this machine: wait for it to finish")
        })?;
        let directory = Self { path, _lock: lock };
        directory.tidy()?;
        crashsafe::make_private_directory(&directory.scratch(""))?;
        Ok(directory)
    }

    pub fn scratch(&self, name: &str) -> PathBuf {
        self.path.join("scratch").join(name)
    }

    pub fn snapshot(&self) -> PathBuf {
        self.scratch("snapshot.db")
    }

    /// What a joining machine asks the running etcd with, before it has certificates of its own.
    pub fn joining_pki(&self) -> PathBuf {
        self.scratch("pki")
    }

    /// `admin.conf`, for this machine's own API server.
    pub fn kubeconfig(&self) -> PathBuf {
        self.scratch("admin.conf")
    }

    pub fn read_journal(&self) -> Result<Option<RebuildJournal>, RebuildError> {
        let path = self.journal();
        Ok(read_json(&path).map_err(RebuildError::unreadable(&path))?.filter(RebuildJournal::is_current))
    }

    pub fn write_journal(&self, journal: &RebuildJournal) -> Result<(), RebuildError> {
        let bytes = serde_json::to_vec(journal).map_err(RebuildError::failed)?;
        Ok(crashsafe::replace_file(&self.journal(), &bytes, PRIVATE)?)
    }

    /// Removes what no unfinished rebuild needs.
    pub fn tidy(&self) -> Result<(), RebuildError> {
        let journal = self.read_journal()?;
        if journal.is_none() {
            crashsafe::remove_file(&self.journal())?;
        }
        if journal.is_none_or(|journal| journal.next_step().is_none()) {
            crashsafe::remove_tree(&self.scratch(""))?;
        }
        Ok(())
    }

    fn journal(&self) -> PathBuf {
        self.path.join("journal.json")
    }
}
