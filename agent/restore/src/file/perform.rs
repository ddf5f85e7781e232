//! One restore of this node from beginning to end: what `etcd-pod` does at etcd's start, and `etcd restore --perform`.
//! Looks, has `lifeboat_protocol::file` decide, does that one thing, and looks again. Blocking I/O.

use std::io;
use std::path::Path;
use std::sync::atomic::AtomicBool;

use jiff::Timestamp;
use lifeboat_crds::journal::{ExchangedInodes, JournalRecord};
use lifeboat_crds::mark::Outcome;
use lifeboat_master::data_volume::directories::check_exchangeable;
use lifeboat_master::data_volume::error::DataVolumeError;
use lifeboat_master::data_volume::exclusive_access::{FileLock, check_no_open_files, lock_node};
use lifeboat_master::data_volume::identity::read_placed_cluster;
use lifeboat_master::data_volume::journal::{JournalFile, begin_journal};
use lifeboat_master::data_volume::layout::{EtcdDirectories, FileRestoreId, PRIVATE, StagingArea};
use lifeboat_master::data_volume::new_data::{name_old_data, remove_stand_ins};
use lifeboat_master::host::crash_point::{CrashPoint, crash_point};
use lifeboat_master::host::crashsafe::{self, sync_directory};
use lifeboat_master::host::optional_file::none_if_missing;
use lifeboat_master::host::tools::find_restore_tool;
use lifeboat_protocol::JournalSummary;
use lifeboat_protocol::file::{
    DataVolumeState, FileEffect, FileRestoreStep, ObservedFileRestore, PendingRestore, decide_file, pending_restore,
};
use lifeboat_protocol::next_step::DataSide;

use super::error::FileRestoreError;
use super::journal::{ended, find_unfinished_exchange, remove_unused_staging, was_restored};
use super::order::{FileOrder, FileOrderDocument, short_code};
use super::outcome::{FileRestorePhase, FileRestoreResult};
use super::proof::{ProvenSnapshot, prove_snapshot};
use super::released_journal::adopt_released_journals;
use super::stage::{RestoreTools, StagingJob, stage_data};
use super::tool_version::decide_tool;
use super::void_rejoin::void_rejoin;
use crate::data_trees::{DataLayout, DataTrees};

#[derive(Debug)]
pub struct FileRestoreJob<'j> {
    pub place: &'j EtcdDirectories,
    pub tools: &'j RestoreTools,
    /// What `restore.db` holds, where that was proven just now.
    pub proven: Option<ProvenSnapshot>,
    /// Set to give up, as long as that is possible.
    pub stop: &'j AtomicBool,
}

#[derive(Debug)]
pub enum FileRestoreOutcome {
    Nothing,
    Held,
    Restored {
        result: Box<FileRestoreResult>,
        /// The lock of the old data, which nothing must start on.
        old: Option<FileLock>,
    },
}

pub fn read_order(path: &Path) -> Result<FileOrder, FileRestoreError> {
    let bytes = none_if_missing(std::fs::read(path)).map_err(FileRestoreError::disk("read", path))?;
    let bytes = bytes.ok_or_else(|| FileRestoreError::NoOrder(path.with_extension("")))?;
    parse_order(&bytes, path)
}

pub fn parse_order(bytes: &[u8], path: &Path) -> Result<FileOrder, FileRestoreError> {
    let bad = |source| FileRestoreError::BadOrder { path: path.to_owned(), source };
    Ok(FileOrderDocument::from_bytes(bytes).map_err(bad)?.payload)
}

pub fn digest_of(order: &FileOrder, path: &Path) -> Result<String, FileRestoreError> {
    order.digest().map_err(|source| FileRestoreError::BadOrder { path: path.to_owned(), source })
}

/// The restore that counts here: the one whose exchange was begun, else the one that is staged.
pub struct FollowedRestore {
    id: Option<FileRestoreId>,
    summary: JournalSummary,
    pub order: Result<FileOrder, FileRestoreError>,
}

impl FollowedRestore {
    /// When a journal cannot be read, nothing may be started.
    pub fn read(place: &EtcdDirectories) -> Result<Self, DataVolumeError> {
        let (id, summary) = find_unfinished_exchange(place)?.unzip();
        let order = read_order(&id.as_ref().map_or_else(|| place.order(), |id| place.restore(id).order()));
        Ok(Self { id, summary: summary.unwrap_or_default(), order })
    }
}

fn read_volume(
    place: &EtcdDirectories,
    journal: JournalSummary,
    order: Option<&FileOrder>,
) -> Result<DataVolumeState, FileRestoreError> {
    let live = read_placed_cluster(place)?;
    Ok(DataVolumeState {
        has_file: exists(&place.restore_db())?,
        has_failed: exists(&place.failed())?,
        journal,
        is_ordered: live.is_some() && live == order.map(FileOrder::cluster_id),
    })
}

fn exists(path: &Path) -> Result<bool, FileRestoreError> {
    Ok(none_if_missing(path.symlink_metadata()).map_err(FileRestoreError::disk("inspected", path))?.is_some())
}

/// When something cannot be read, nothing may be started.
pub fn read_pending(place: &EtcdDirectories) -> Result<PendingRestore, FileRestoreError> {
    let FollowedRestore { id: _, summary, order } = FollowedRestore::read(place)?;
    Ok(pending_restore(&read_volume(place, summary, order.as_ref().ok())?))
}

pub fn perform_restore(
    job: &FileRestoreJob<'_>,
    say: &mut dyn FnMut(&str),
) -> Result<FileRestoreOutcome, FileRestoreError> {
    // Most starts have nothing to do, and need no lock that could fail them.
    if read_pending(job.place)? == PendingRestore::Nothing {
        forget_order(job.place)?;
        return Ok(FileRestoreOutcome::Nothing);
    }
    let node = lock_node(job.place)?;
    perform_locked(job, &node, say)
}

/// The same for who holds the lock of this node.
/// After an error, unless the exchange was begun, the old data is untouched and `restore.db` is renamed, except
/// where it was only interrupted.
pub fn perform_locked(
    job: &FileRestoreJob<'_>,
    _node: &FileLock,
    say: &mut dyn FnMut(&str),
) -> Result<FileRestoreOutcome, FileRestoreError> {
    lifeboat_process::signals::require_orderly_stop();
    let place = job.place;
    adopt_released_journals(place)?;
    // Under the lock: whoever held it before may have taken back what was there.
    match read_pending(place)? {
        PendingRestore::Nothing => return Ok(FileRestoreOutcome::Nothing),
        PendingRestore::Held => return Ok(FileRestoreOutcome::Held),
        PendingRestore::Staged | PendingRestore::Exchanging => {}
    }
    let done = FileRestoreRun::begin(job).and_then(|run| run.run(say));
    if let Err(error) = &done
        && !matches!(error, FileRestoreError::Interrupted)
        && read_pending(place)? != PendingRestore::Exchanging
    {
        give_up(place, error);
    }
    done
}

/// A kill between removing the file and its order leaves the order; one that is being staged is another's.
fn forget_order(place: &EtcdDirectories) -> Result<(), FileRestoreError> {
    match read_order(&place.order()) {
        Ok(order) if read_placed_cluster(place)? == Some(order.cluster_id()) => {
            Ok(crashsafe::remove_file(&place.order())?)
        }
        Ok(_) | Err(_) => Ok(()),
    }
}

/// One run, which remembers nothing but its locks and a refusal of the file system: everything else lies on the disk.
struct FileRestoreRun<'r> {
    job: &'r FileRestoreJob<'r>,
    id: FileRestoreId,
    order: FileOrder,
    digest: String,
    trees: DataTrees,
    /// There is none before the exchange is begun: a supervisor of release 0.1 would start no etcd beside it.
    journal: Option<JournalFile>,
    is_locked: bool,
    refused: Option<FileRestoreError>,
}

impl<'r> FileRestoreRun<'r> {
    fn begin(job: &'r FileRestoreJob<'r>) -> Result<Self, FileRestoreError> {
        let FollowedRestore { id, summary: _, order } = FollowedRestore::read(job.place)?;
        let journal = id.as_ref().map(|id| JournalFile::open(&job.place.restore(id).root)).transpose()?;
        let order = order?;
        let digest = digest_of(&order, &job.place.order())?;
        let id = id.unwrap_or_else(|| FileRestoreId::of_digest(&digest));
        let trees = DataTrees::new(job.place.clone(), job.place.restore(&id));
        Ok(Self { job, id, order, digest, trees, journal, is_locked: false, refused: None })
    }

    fn run(mut self, say: &mut dyn FnMut(&str)) -> Result<FileRestoreOutcome, FileRestoreError> {
        loop {
            let seen = self.look()?;
            match decide_file(&seen) {
                FileRestoreStep::Start => return Ok(FileRestoreOutcome::Nothing),
                FileRestoreStep::Hold => return Ok(FileRestoreOutcome::Held),
                FileRestoreStep::Contradiction => {
                    return Err(DataVolumeError::Layout(format!(
                        "neither the old data nor the restored data is in place in {}: the directories were moved by \
                         something other than this restore. Move them back manually",
                        self.job.place.data_dir.display()
                    ))
                    .into());
                }
                FileRestoreStep::Record(record) => self.record(record)?,
                FileRestoreStep::End(Outcome::Committed) => {
                    // An exchange that a kill cut off may be seen and not last.
                    self.trees.directories().iter().flatten().try_for_each(|path| crashsafe::sync_parent(path))?;
                    self.record(ended(&self.id, Outcome::Committed))?;
                }
                FileRestoreStep::End(Outcome::RolledBack) => {
                    self.record(ended(&self.id, Outcome::RolledBack))?;
                    return Err(self.refused.unwrap_or(FileRestoreError::DidNotLast));
                }
                FileRestoreStep::Carry(effect) => {
                    crash_point(format_args!("Before({effect:?})"));
                    match effect {
                        FileEffect::Stage => self.stage(say)?,
                        FileEffect::TakeLocks => self.take_locks(seen.volume.journal.inodes)?,
                        FileEffect::Exchange { tree, to } => {
                            match self.trees.exchange(tree, to, seen.volume.journal.inodes) {
                                Err(error) if to == DataSide::New => self.refused = Some(error.into()),
                                exchanged => exchanged?,
                            }
                        }
                        FileEffect::TidyUp => return self.tidy_up(),
                    }
                    crash_point(format_args!("After({effect:?})"));
                }
            }
        }
    }

    fn look(&self) -> Result<ObservedFileRestore, FileRestoreError> {
        let journal = self.journal.as_ref().map(|journal| *journal.summary()).unwrap_or_default();
        let volume = read_volume(self.job.place, journal, Some(&self.order))?;
        let DataLayout { placed, cluster: _, staging, inodes } = self.trees.look(journal.inodes)?;
        let (is_locked, is_refused) = (self.is_locked, self.refused.is_some());
        Ok(ObservedFileRestore { volume, placed, staging, inodes, is_locked, is_refused })
    }

    fn record(&mut self, record: JournalRecord) -> Result<(), FileRestoreError> {
        if let Some(journal) = &mut self.journal {
            return Ok(journal.append(record)?);
        }
        let words = "replacing the old data with the restored data";
        self.result(FileRestorePhase::Swapping, words).write(&self.job.place.result())?;
        let root = &self.trees.directory().root;
        begin_journal(root, &[record])?;
        self.journal = Some(JournalFile::open(root)?);
        Ok(())
    }

    fn stage(&self, say: &mut dyn FnMut(&str)) -> Result<(), FileRestoreError> {
        let Self { job: FileRestoreJob { place, tools: _, proven, stop }, id, order, digest, trees, .. } = self;
        let file = place.restore_db();
        if !file.symlink_metadata().map_err(FileRestoreError::disk("inspected", &file))?.is_file() {
            return Err(DataVolumeError::Layout(format!("{} is not a regular file", file.display())).into());
        }
        if was_restored(place, id)? {
            return Err(FileRestoreError::DoneBefore);
        }
        say(&format!("restoring {} (order file code {})", file.display(), short_code(digest)));
        self.result(FileRestorePhase::Staging, "verifying and unpacking the snapshot file").write(&place.result())?;
        check_exchangeable(place)?;
        let proven = match proven {
            Some(proven) => proven.clone(),
            None => prove_snapshot(&file, stop, |_| Ok(()))?,
        };
        order.check(&place.own, &proven.sha256)?;
        say(&format!("the snapshot file is complete and intact: revision {}", proven.database.revision));
        crash_point(CrashPoint::FileIsProven);
        build_data(self.job, trees.directory(), (&file, &proven), order, say)?;
        trees.stand_in()?;
        Ok(trees.mark_proven()?)
    }

    fn take_locks(&mut self, known: Option<ExchangedInodes>) -> Result<(), FileRestoreError> {
        self.trees.lock_both(known)?;
        check_no_open_files(self.job.place)?;
        self.is_locked = true;
        Ok(())
    }

    /// Says what was done and takes the control files away, in an order that a kill at any place does no harm to.
    fn tidy_up(self) -> Result<FileRestoreOutcome, FileRestoreError> {
        let (place, directory) = (self.job.place, self.trees.directory());
        remove_stand_ins(directory);
        let mut result = self.result(FileRestorePhase::Restored, "the data was restored");
        // It gets these names last.
        let (old, old_wal) = (directory.old(), directory.old_wal.as_ref());
        if old.exists() || directory.staging().exists() {
            result.old_data = Some(old.strip_prefix(&place.data_dir).unwrap_or(&old).to_owned());
        }
        if old_wal.into_iter().chain(&directory.staged_wal).any(|wal| wal.exists()) {
            result.old_wal = old_wal.and_then(|wal| wal.file_name()).map(Into::into);
        }
        let earlier = FileRestoreResult::last(place);
        if let Some(earlier) = earlier.filter(|earlier| earlier.order_digest == result.order_digest) {
            result.start_time = earlier.start_time;
        }
        result.completion_time = Some(Timestamp::now());
        result.write(&place.result())?;
        crash_point(CrashPoint::ResultIsWritten);
        void_rejoin(place, directory)?;
        for path in [place.restore_db(), place.failed()] {
            crashsafe::remove_file(&path)?;
        }
        crash_point(CrashPoint::FileIsGone);
        crashsafe::remove_file(&place.order())?;
        sync_directory(&place.volume)?;
        name_old_data(directory)?;
        forget_staging(place);
        Ok(FileRestoreOutcome::Restored { result: Box::new(result), old: self.trees.into_old_lock() })
    }

    fn result(&self, state: FileRestorePhase, message: &str) -> FileRestoreResult {
        FileRestoreResult {
            order_digest: Some(self.digest.clone()),
            code: Some(short_code(&self.digest)),
            cluster_id: Some(self.order.cluster_id().to_string()),
            revision: Some(self.order.bump_to),
            ..FileRestoreResult::begun(state, message.to_owned(), Timestamp::now())
        }
    }
}

/// Builds and verifies the restored data in `directory`. The old data may be in use.
pub(super) fn build_data(
    job: &FileRestoreJob<'_>,
    directory: &StagingArea,
    (file, proven): (&Path, &ProvenSnapshot),
    order: &FileOrder,
    say: &mut dyn FnMut(&str),
) -> Result<(), FileRestoreError> {
    let FileRestoreJob { place, tools, proven: _, stop } = job;
    let minor = decide_tool(order.snapshot.etcd, tools.server).map_err(FileRestoreError::Version)?;
    let tool = find_restore_tool(&tools.directory, minor).map_err(FileRestoreError::NoTool)?;
    stage_data(&StagingJob { place, directory, file, proven, order, tool: &tool, stop }, say)?;
    write_order(&directory.order(), order)
}

/// Cancels a restore that is staged or has failed. The caller holds the lock of this node.
pub fn abort_restore(place: &EtcdDirectories) -> Result<(), FileRestoreError> {
    for path in [place.restore_db(), place.failed(), place.order()] {
        crashsafe::remove_file(&path)?;
    }
    sync_directory(&place.volume)?;
    let message = "the restore was cancelled; the old data is unchanged".to_owned();
    let now = Timestamp::now();
    let result = FileRestoreResult {
        completion_time: Some(now),
        ..FileRestoreResult::begun(FileRestorePhase::Aborted, message, now)
    };
    result.write(&place.result())?;
    Ok(remove_unused_staging(place)?)
}

/// Room that could not be made changes nothing about how a restore went.
fn forget_staging(place: &EtcdDirectories) {
    if let Err(error) = remove_unused_staging(place) {
        tracing::warn!(%error, "the data staged by a restore could not be removed");
    }
}

pub(super) fn write_order(path: &Path, order: &FileOrder) -> Result<(), FileRestoreError> {
    let bytes = FileOrderDocument::unsigned(order.clone())
        .to_bytes()
        .map_err(|source| FileRestoreError::BadOrder { path: path.to_owned(), source })?;
    Ok(crashsafe::replace_file(path, &bytes, PRIVATE)?)
}

/// Leaves the old data alone, and a file that holds etcd. The hold comes first and needs no room: a full disk may be
/// why.
fn give_up(place: &EtcdDirectories, error: &FileRestoreError) {
    let hold = std::fs::rename(place.restore_db(), place.failed())
        .and_then(|()| sync_directory(&place.volume).map_err(io::Error::other));
    if let Err(error) = hold {
        tracing::error!(%error, "restore.db cannot be renamed, so the restore is tried again at the next start");
    }
    let earlier = FileRestoreResult::last(place);
    let now = Timestamp::now();
    let mut result = earlier
        .filter(|earlier| earlier.state == FileRestorePhase::Staging || earlier.state == FileRestorePhase::Swapping)
        .unwrap_or_else(|| FileRestoreResult::begun(FileRestorePhase::Failed, String::new(), now));
    result.state = FileRestorePhase::Failed;
    result.message = error.to_string();
    result.completion_time = Some(now);
    forget_staging(place);
    if let Err(error) = result.write(&place.result()) {
        tracing::error!(%error, "restore-result cannot be written");
    }
}

#[cfg(test)]
mod tests;
