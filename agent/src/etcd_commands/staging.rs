//! Brings a file and its order into etcd's data volume, proven, so that the next start of etcd restores. Blocking I/O;
//! nothing is restored here.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;

use jiff::Timestamp;
use lifeboat_archives::archives::read_manifest_beside;
use lifeboat_archives::manifest::alarms::file_alarm_warning;
use lifeboat_archives::partial_file::PartialFile;
use lifeboat_archives::snapshot_file::SaveError;
use lifeboat_etcd::quota::quota_warning;
use lifeboat_master::data_volume::directories::check_exchangeable;
use lifeboat_master::data_volume::exclusive_access::{
    FileLock, check_no_open_files, find_listening_address, lock_database,
};
use lifeboat_master::data_volume::layout::{EtcdDirectories, MemberAddress, PRIVATE};
use lifeboat_master::data_volume::new_data::{DataOwner, check_space_with_snapshot};
use lifeboat_master::host::crashsafe::{self, sync_directory};
use lifeboat_master::host::shell_words::shell_path;
use lifeboat_master::host::tools::{EtcdMinorVersion, find_restore_tool};
use lifeboat_master::node::LocalMaster;
use lifeboat_restore::file::error::FileRestoreError;
use lifeboat_restore::file::members::{MemberSources, StoredMembership};
use lifeboat_restore::file::order::{FileOrder, FileOrderDocument, FileOrderInput, create_order};
use lifeboat_restore::file::perform::digest_of;
use lifeboat_restore::file::proof::{ProvenSnapshot, prove_database, prove_kept_file};
use lifeboat_restore::file::tool_version::decide_tool;
use lifeboat_restore::host_restores::highest_served::highest_served;
use rustix::fs::{Access, AtFlags, CWD, accessat};

use super::CommandError;
use super::backup::timestamped_name;
use super::file_check::{check_cluster, check_contents, check_kind};
use super::followed_manifests::check_not_followed;
use super::order_file::{OrderFile, read_named_order, was_followed};
use super::output::ProgressLine;

#[derive(Debug)]
pub struct StagingRequest<'w> {
    pub file: &'w Path,
    pub skip_hash_check: bool,
    /// The order, where another master minted it.
    pub order: Option<&'w Path>,
    pub members: &'w [MemberAddress],
    /// Members of the file that are gone, by name or peer URL.
    pub lost: &'w [String],
    pub replace_order: bool,
    /// UID of another cluster whose file this may be; `none` for one without Kubernetes in it.
    pub other_cluster: Option<&'w str>,
    pub allows_unreadable_data: bool,
    /// Version of etcd on this node, where the administrator tells.
    pub server: Option<EtcdMinorVersion>,
    pub is_done_at_once: bool,
}

#[derive(Debug)]
pub struct StagedRestore {
    pub order: FileOrder,
    /// What `restore.db` holds.
    pub proven: ProvenSnapshot,
    pub digest: String,
    /// Where the order lies for the other masters; nothing where it came from one.
    pub order_file: Option<PathBuf>,
    pub remarks: Vec<String>,
}

/// Proves that nothing of etcd and no API server runs on this node, and keeps etcd from starting meanwhile.
pub fn prove_stopped(node: &LocalMaster, place: &EtcdDirectories) -> Result<Option<FileLock>, CommandError> {
    check_not_followed(node)?;
    let lock = lock_database(&place.database())?;
    check_no_open_files(place)?;
    if let Some(address) = find_listening_address(&node.addresses()) {
        return Err(CommandError::Refused(format!(
            "a process is listening on {address}: stop etcd and the API server on this node first, and keep them \
             stopped until every control-plane node is ready"
        )));
    }
    Ok(lock)
}

/// An order is written beside the file, for the other masters to take: where that cannot be, it is said before the file
/// is copied.
fn check_order_fits(file: &Path) -> Result<(), CommandError> {
    let directory = file.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    if file.with_added_extension("order").exists() {
        return Ok(());
    }
    accessat(CWD, directory, Access::WRITE_OK, AtFlags::EACCESS).map_err(|error| {
        CommandError::Refused(format!(
            "{} is not writable ({}), but the restore request for the other nodes must be saved there, next to the \
             file: copy the file to another directory first",
            directory.display(),
            std::io::Error::from(error),
        ))
    })
}

/// The other masters need the file and the order beside it: what lies in etcd's data goes aside with that.
fn check_outlasts(file: &Path, place: &EtcdDirectories) -> Result<(), CommandError> {
    let real = |path: &Path| path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let found = real(file);
    if ![place.member(), place.wal()].iter().any(|directory| found.starts_with(real(directory))) {
        return Ok(());
    }
    Err(CommandError::Refused(format!(
        "{} is inside etcd's data directory, which this restore moves aside, and the other nodes need the file too: \
         run `cp {} /root/etcd-{}.db` first, and restore from that copy",
        file.display(),
        shell_path(file),
        timestamped_name(),
    )))
}

/// Stages a file where nothing is pending, for who holds the lock of this node.
/// After an error nothing was changed.
pub fn stage_file(
    node: &LocalMaster,
    place: &EtcdDirectories,
    _held: &FileLock,
    wanted: &StagingRequest<'_>,
    stop: &AtomicBool,
) -> Result<StagedRestore, CommandError> {
    let StagingRequest {
        file,
        skip_hash_check,
        order,
        members,
        lost,
        replace_order,
        other_cluster,
        allows_unreadable_data,
        server,
        is_done_at_once,
    } = wanted;
    // What is wrong with the file is said first: to stop the control plane for it would be in vain.
    check_kind(file)?;
    if order.is_none() {
        check_order_fits(file)?;
    }
    let _stopped = prove_stopped(node, place)?;
    check_exchangeable(place)?;
    let mut remarks = check_size(node, place, file)?;
    let partial = PartialFile::make(&place.restore_db()).map_err(SaveError::File)?;
    // An order holds the SHA-256 of the snapshot that was made of the file elsewhere.
    let is_unproven_taken = *skip_hash_check || order.is_some();
    let proven = verify_file(file, is_unproven_taken, Some(&partial), stop).map_err(|error| match error {
        // The file was sound where its order was made, and other masters may be restored by now.
        FileRestoreError::Unsound { .. } if order.is_some() => CommandError::Refused(format!(
            "{error}. Nothing was changed here: copy the file from the first node again and repeat this command, \
             before you start etcd anywhere"
        )),
        error => error.into(),
    })?;
    check_cluster(file, place, *other_cluster)?;
    remarks.extend(check_contents(file, node, *allows_unreadable_data)?);
    remarks.extend(file_alarm_warning(&proven.database));
    let beside = match order {
        Some(path) if !path.exists() => {
            return Err(CommandError::Refused(format!("{} cannot be read: there is no such file", path.display())));
        }
        Some(path) => OrderFile::brought(read_named_order(path)?),
        None => {
            let live = read_live(place, stop, &mut remarks);
            let order = draft_order(node, place, (file, &proven), (members, lost), live.as_ref(), &mut remarks)?;
            OrderFile::minted(place, file, order, *replace_order)?
        }
    };
    let order = &beside.order;
    if *is_done_at_once && beside.path.is_some() && order.members.len() > 1 {
        check_outlasts(file, place)?;
    }
    let known = server.or_else(|| node.version_of_stopped_etcd());
    let etcd = check_order(node, place, order, (file, &proven), known)?;
    let digest = digest_of(order, file)?;
    if !node.reads_control_files() {
        find_restore_tool(&node.tools_dir, etcd).map_err(FileRestoreError::NoTool)?;
    }
    let bytes = FileOrderDocument::unsigned(order.clone())
        .to_bytes()
        .map_err(|source| FileRestoreError::BadOrder { path: file.to_path_buf(), source })?;
    // An etcd that was started meanwhile waits for the lock, and would run on the old data.
    check_no_open_files(place)?;
    publish(place, partial, &bytes, &beside)?;
    remarks.extend(beside.remark());
    let OrderFile { order, path: order_file, .. } = beside;
    Ok(StagedRestore { order, proven, digest, order_file, remarks })
}

/// Checks that the file fits on the disk. Returns the warnings that need no look into the file.
pub fn check_size(node: &LocalMaster, place: &EtcdDirectories, file: &Path) -> Result<Vec<String>, CommandError> {
    let size = std::fs::metadata(file).map_err(FileRestoreError::disk("opened", file))?.len();
    check_space_with_snapshot(place, size)?;
    let found = node.discovery();
    Ok(found.not_covered.iter().cloned().chain(quota_warning(size, found.quota)).collect())
}

/// Verifies a file, and writes the snapshot that it contains to `copy`.
pub fn verify_file(
    file: &Path,
    skip_hash_check: bool,
    copy: Option<&PartialFile>,
    stop: &AtomicBool,
) -> Result<ProvenSnapshot, FileRestoreError> {
    let size = std::fs::metadata(file).map_err(FileRestoreError::disk("opened", file))?.len();
    let (mut line, mut done) = (ProgressLine::default(), 0);
    let kept = prove_kept_file(file, skip_hash_check, stop, |bytes| {
        done += bytes.len() as u64;
        line.show(done, size);
        Ok(copy.map_or(Ok(()), |copy| copy.write(bytes))?)
    })?;
    if !kept.has_checksum && !skip_hash_check {
        return Err(FileRestoreError::NoChecksum(file.to_owned()));
    }
    Ok(kept.proven)
}

/// Checks that this node can follow the order. `server` is its etcd version. Returns the version of etcdutl to use.
pub fn check_order(
    node: &LocalMaster,
    place: &EtcdDirectories,
    order: &FileOrder,
    (file, proven): (&Path, &ProvenSnapshot),
    server: Option<EtcdMinorVersion>,
) -> Result<EtcdMinorVersion, CommandError> {
    if let Some(words) = node.discovery().forces_new_cluster.as_ref().filter(|_| order.members.len() > 1) {
        return Err(CommandError::Refused(words.clone()));
    }
    order.check(&place.own, &proven.sha256).map_err(FileRestoreError::from)?;
    if was_followed(place, order, file)? {
        return Err(FileRestoreError::DoneBefore.into());
    }
    let known = server.ok_or_else(|| {
        CommandError::Refused(
            "neither the image tag nor the data shows this node's etcd version: specify it with --etcd-version, such \
             as 3.6"
                .to_owned(),
        )
    })?;
    Ok(decide_tool(order.snapshot.etcd, Some(known)).map_err(FileRestoreError::Version)?)
}

/// What this node's etcd data contains before the restore.
#[derive(Clone, Debug)]
pub struct CurrentData {
    pub revision: i64,
    pub members: StoredMembership,
}

/// Creates an order for a verified file, without saving it. `named` and `lost` are the members that the user specified.
pub fn draft_order(
    node: &LocalMaster,
    place: &EtcdDirectories,
    (file, proven): (&Path, &ProvenSnapshot),
    (named, lost): (&[MemberAddress], &[String]),
    current: Option<&CurrentData>,
    remarks: &mut Vec<String>,
) -> Result<FileOrder, FileRestoreError> {
    let manifest = read_manifest_beside(file, &proven.sha256).unwrap_or_else(|words| {
        remarks.push(words);
        None
    });
    let highest = highest_served((&node.state_dir, place), &manifest, current.map(|current| current.revision))?;
    let of_file = StoredMembership::read(&proven.database, manifest.as_ref());
    let here = current.map(|current| &current.members);
    let begins_alone = node.discovery().initial_cluster.len() <= 1;
    let sources = MemberSources { file: &of_file, here, named, lost, own: &place.own, begins_alone };
    Ok(create_order(&FileOrderInput {
        sha256: proven.sha256,
        size: proven.size,
        database: &proven.database,
        sources,
        highest_seen: Some(highest),
        token: hex::encode(rand::random::<[u8; 16]>()),
        now: Timestamp::now(),
    })?)
}

/// Leaves the order for the other masters, where it was minted here, and stages; or leaves nothing.
fn publish(
    place: &EtcdDirectories,
    partial: PartialFile,
    order: &[u8],
    beside: &OrderFile,
) -> Result<(), CommandError> {
    beside.write(order)?;
    let own = partial.path().metadata().map(|metadata| metadata.ino()).ok();
    let staged = put(place, partial, order);
    let is_staged = place.restore_db().metadata().map(|metadata| metadata.ino()).ok() == own;
    if staged.is_err() && !is_staged {
        beside.withdraw()?;
    }
    staged
}

/// This node's own data: a restore must go beyond its revision, and it knows the masters and their etcd.
pub fn read_live(place: &EtcdDirectories, stop: &AtomicBool, remarks: &mut Vec<String>) -> Option<CurrentData> {
    let database = place.database();
    if !database.exists() {
        return None;
    }
    match prove_database(&database, stop) {
        Ok(found) => Some(CurrentData { revision: found.revision, members: StoredMembership::read(&found, None) }),
        Err(error) => {
            remarks.push(format!("the revision and the members in this node's current data cannot be read: {error}"));
            None
        }
    }
}

/// Gives file and order their names; the file last, because its name is what starts the restore.
fn put(place: &EtcdDirectories, partial: PartialFile, order: &[u8]) -> Result<(), CommandError> {
    let owner = DataOwner::of(place)?;
    owner.apply_to(partial.path())?;
    crashsafe::replace_file(&place.order(), order, PRIVATE)?;
    owner.apply_to(&place.order())?;
    partial.place().map_err(SaveError::File)?;
    crashsafe::remove_file(&place.failed())?;
    Ok(sync_directory(&place.volume)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_within_etcds_data_is_to_be_copied_out_of_it() {
        let dir = tempfile::tempdir().unwrap();
        let place = EtcdDirectories::in_directory(&dir.path().join("etcd"));
        std::fs::create_dir_all(place.wal()).unwrap();
        std::fs::create_dir_all(place.member().join("snap")).unwrap();
        let link = dir.path().join("link.db");
        std::os::unix::fs::symlink(place.database(), &link).unwrap();
        for path in [place.database(), place.wal().join("etcd.db"), place.volume.join("etcd.db")] {
            std::fs::write(path, "x").unwrap();
        }
        for path in [place.database(), link, place.wal().join("etcd.db")] {
            let words = check_outlasts(&path, &place).unwrap_err().to_string();
            assert!(words.contains(&format!("`cp {} /root/etcd-2", path.display())), "{words}");
        }
        check_outlasts(&place.volume.join("etcd.db"), &place).unwrap();
    }

    #[test]
    fn an_order_is_left_for_others_only_where_its_file_is_staged() {
        let dir = tempfile::tempdir().unwrap();
        let place = EtcdDirectories::in_directory(dir.path());
        let path = dir.path().join("etcd.db.order");
        let order: FileOrder = serde_json::from_value(serde_json::json!({
            "snapshot": {"sha256": "", "sizeBytes": 1, "revision": 1, "contentHash": "", "alarms": 0},
            "token": "t", "bumpTo": 2, "members": [], "minted": "2026-11-24T02:03:04Z",
        }))
        .unwrap();
        let publish = |bytes: &[u8], partial| {
            let beside = OrderFile::minted(&place, &dir.path().join("etcd.db"), order.clone(), true).unwrap();
            publish(&place, partial, bytes, &beside)
        };
        // Somebody is quicker by hand.
        let too_late = || {
            let partial = PartialFile::make(&place.restore_db()).unwrap();
            std::fs::write(place.restore_db(), "another").unwrap();
            assert!(publish(b"late", partial).is_err());
            std::fs::remove_file(place.restore_db()).unwrap();
        };
        too_late();
        assert!(!path.exists());
        publish(b"first", PartialFile::make(&place.restore_db()).unwrap()).unwrap();
        assert!(place.restore_db().exists());
        std::fs::remove_file(place.restore_db()).unwrap();
        too_late();
        assert_eq!(std::fs::read(&path).unwrap(), b"first");
    }
}
