//! Makes the new data from a proven file, beside the old, with etcd's own tool, and proves what the tool made.
//! Blocking. The old data is not touched here, and may be in use.

use std::collections::{BTreeSet, VecDeque};
use std::io::{BufRead, BufReader};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use lifeboat_master::data_volume::identity::read_wal_ids;
use lifeboat_master::data_volume::layout::{EtcdDirectories, StagingArea};
use lifeboat_master::data_volume::new_data::{DataOwner, check_space, clear_staging};
use lifeboat_master::host::child::child_command;
use lifeboat_master::host::crash_point::{CrashPoint, crash_point};
use lifeboat_master::host::crashsafe::{self, sync_directory};
use lifeboat_snapshot::ContentHash;

use super::error::FileRestoreError;
use super::order::FileOrder;
use super::proof::{ProvenSnapshot, prove_database};

/// A tool that needs longer than this and a second for each MiB hangs; a slow disk writes many times as fast.
const TOOL_PATIENCE: Duration = Duration::from_secs(300);
/// So often the tool is run on a file that was proven: it may have been killed, or have found no memory.
const TOOL_TRIES: u32 = 3;
/// How many of its last lines are shown when the tool fails.
const TOOL_LINES: usize = 100;
/// The most operations of one transaction that are tried when the tool's own record is looked for.
const MOST_SUBS: u64 = 1 << 16;

#[derive(Debug)]
pub struct StagingJob<'s> {
    pub place: &'s EtcdDirectories,
    pub directory: &'s StagingArea,
    pub file: &'s Path,
    pub proven: &'s ProvenSnapshot,
    pub order: &'s FileOrder,
    pub tool: &'s Path,
    pub stop: &'s AtomicBool,
}

/// After an error the old data is untouched.
pub fn stage_data(staging: &StagingJob<'_>, say: &mut dyn FnMut(&str)) -> Result<(), FileRestoreError> {
    for _ in 1..TOOL_TRIES {
        match try_staging(staging, say) {
            Err(error) if error.is_tool_failure() => say(&format!("{error}; trying again")),
            staged => return staged,
        }
    }
    try_staging(staging, say)
}

fn try_staging(staging: &StagingJob<'_>, say: &mut dyn FnMut(&str)) -> Result<(), FileRestoreError> {
    let StagingJob { place, directory, file, proven, order: _, tool, stop } = staging;
    // First what an earlier try left, which may be all that is missing.
    clear_staging(directory)?;
    check_space(place, proven.size)?;
    let owner = DataOwner::of(place)?;
    for path in [&directory.root, &directory.staging()] {
        crashsafe::make_directory(path, 0o700)?;
        owner.apply_to(path)?;
    }
    // The tool runs as the data's owner, who must get through to it, and read the file.
    owner.apply_to(&place.own_directory())?;
    owner.apply_to(file)?;
    let begun = Instant::now();
    say(&format!("{} is unpacking {}", tool.display(), file.display()));
    run_tool(staging, owner, say)?;
    crash_point(CrashPoint::FileIsUnpacked);
    if stop.load(Ordering::Relaxed) {
        return Err(FileRestoreError::Interrupted);
    }
    let label = read_label(&place.member());
    hand_to_owner(&directory.staged_member(), owner, label.as_deref())?;
    if let Some(wal) = &directory.staged_wal {
        hand_to_owner(wal, owner, label.as_deref())?;
    }
    sync_directory(&directory.staging())?;
    sync_directory(&directory.root)?;
    check_result(staging)?;
    say(&format!("the restored data is complete and verified (took {:.1} s)", begun.elapsed().as_secs_f32()));
    Ok(())
}

fn run_tool(staging: &StagingJob<'_>, owner: DataOwner, say: &mut dyn FnMut(&str)) -> Result<(), FileRestoreError> {
    let StagingJob { place, directory, file, proven, order, tool, stop } = staging;
    let mut command = child_command(tool.as_os_str());
    command
        // What the file holds was proven, and what the tool makes of it is proven afterwards.
        .args(["snapshot", "restore", "--skip-hash-check"])
        .arg(file)
        .arg("--data-dir")
        .arg(directory.staging())
        .args(["--name", &place.own.name])
        .args(["--initial-cluster", &order.initial_cluster()])
        .args(["--initial-advertise-peer-urls", &order.advertised(&place.own.name)])
        .args(["--initial-cluster-token", &order.token])
        .args(["--bump-revision", &order.bump_from(proven.database.newest_entry).to_string(), "--mark-compacted"]);
    if let Some(wal) = &directory.staged_wal {
        command.arg("--wal-dir").arg(wal);
    }
    owner.run(&mut command);
    command.env_clear().env("ETCDCTL_API", "3").stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().map_err(FileRestoreError::disk("started", tool))?;
    let limit = TOOL_PATIENCE + Duration::from_secs(proven.size >> 20);
    watch(&mut child, limit, stop, say)
}

/// Waits for the tool, and shows its output only if it fails.
fn watch(
    child: &mut Child,
    limit: Duration,
    stop: &AtomicBool,
    say: &mut dyn FnMut(&str),
) -> Result<(), FileRestoreError> {
    let mut output = VecDeque::new();
    let result = wait_for_tool(child, limit, stop, &mut |line| {
        if output.len() == TOOL_LINES {
            output.pop_front();
        }
        output.push_back(line.to_owned());
    });
    if result.as_ref().is_err_and(FileRestoreError::is_tool_failure) {
        output.iter().for_each(|line| say(line));
    }
    result
}

/// Passes each line of the tool's output to `say`. The last line becomes part of the error.
fn wait_for_tool(
    child: &mut Child,
    limit: Duration,
    stop: &AtomicBool,
    say: &mut dyn FnMut(&str),
) -> Result<(), FileRestoreError> {
    let (sender, lines) = std::sync::mpsc::channel();
    let outputs: [Option<Box<dyn std::io::Read + Send>>; 2] =
        [child.stdout.take().map(|pipe| Box::new(pipe) as _), child.stderr.take().map(|pipe| Box::new(pipe) as _)];
    for output in outputs.into_iter().flatten() {
        let sender = sender.clone();
        std::thread::spawn(move || {
            for line in BufReader::new(output).lines().map_while(Result::ok) {
                if sender.send(line).is_err() {
                    return;
                }
            }
        });
    }
    drop(sender);
    let begun = Instant::now();
    let mut last = String::new();
    let mut pass = |line: String, last: &mut String| {
        say(&line);
        *last = line;
    };
    let status = loop {
        while let Ok(line) = lines.recv_timeout(Duration::from_millis(20)) {
            pass(line, &mut last);
        }
        if let Some(status) = child.try_wait().map_err(|error| FileRestoreError::Tool(error.to_string()))? {
            break status;
        }
        if stop.load(Ordering::Relaxed) || begun.elapsed() > limit {
            let _ = child.kill();
            let _ = child.wait();
            if stop.load(Ordering::Relaxed) {
                return Err(FileRestoreError::Interrupted);
            }
            return Err(FileRestoreError::Tool(format!("it did not finish within {} s", limit.as_secs())));
        }
    };
    while let Ok(line) = lines.recv_timeout(Duration::from_millis(200)) {
        pass(line, &mut last);
    }
    if !status.success() {
        return Err(FileRestoreError::Tool(format!("{status}: {last}")));
    }
    Ok(())
}

fn read_label(path: &Path) -> Option<Vec<u8>> {
    let mut label = vec![0; 256];
    let size = rustix::fs::getxattr(path, "security.selinux", label.as_mut_slice()).ok()?;
    label.truncate(size);
    Some(label)
}

/// Gives a tree its owner, modes and SELinux label, and syncs it.
pub fn hand_to_owner(path: &Path, owner: DataOwner, label: Option<&[u8]>) -> Result<(), FileRestoreError> {
    let metadata = path.symlink_metadata().map_err(FileRestoreError::disk("inspected", path))?;
    if metadata.is_dir() {
        for entry in std::fs::read_dir(path).map_err(FileRestoreError::disk("read", path))? {
            hand_to_owner(&entry.map_err(FileRestoreError::disk("read", path))?.path(), owner, label)?;
        }
        let mode = std::fs::Permissions::from_mode(0o700);
        std::fs::set_permissions(path, mode).map_err(FileRestoreError::disk("assigned its permissions", path))?;
    }
    owner.apply_to(path)?;
    if let Some(label) = label {
        rustix::fs::setxattr(path, "security.selinux", label, rustix::fs::XattrFlags::empty())
            .map_err(|error| FileRestoreError::disk("assigned its SELinux label", path)(error.into()))?;
    }
    Ok(sync_directory(path)?)
}

fn check_result(staging: &StagingJob<'_>) -> Result<(), FileRestoreError> {
    let StagingJob { place, directory, file: _, proven, order, tool: _, stop } = staging;
    let differs = |words: String| Err(FileRestoreError::ReadBack(words));
    let Some((cluster, member)) = read_wal_ids(&directory.staged_wal())? else {
        return differs("its WAL has no header".to_owned());
    };
    if cluster != order.cluster_id() || Some(member) != order.member_id(&place.own.name) {
        return differs(format!(
            "it is member {member} of cluster {cluster}, but the order file is for cluster {}",
            order.cluster_id()
        ));
    }
    let made = prove_database(&directory.staged_member().join("snap/db"), stop)?;
    let listed: BTreeSet<&str> = made.members.iter().map(|member| member.name.as_str()).collect();
    if listed != order.members.iter().map(|member| member.name.as_str()).collect() {
        return differs("its members differ from those in the order file".to_owned());
    }
    if made.revision != order.bump_to {
        return differs(format!("its revision is {}, but the order file specifies {}", made.revision, order.bump_to));
    }
    let rest = made.content_hash.minus(proven.database.content_hash);
    if made.revisions != proven.database.revisions + 1 || !is_bump(rest, made.revision) {
        return differs("its keys or values differ".to_owned());
    }
    Ok(())
}

/// Whether a hash is that of the one record the tool adds: an empty value at the bumped revision, whose sub-revision
/// and tombstone mark are those of the last record before.
fn is_bump(hash: ContentHash, revision: i64) -> bool {
    let head = [&revision.to_be_bytes()[..], b"_"].concat();
    (0..MOST_SUBS).any(|sub| {
        let key = [&head[..], &sub.to_be_bytes()[..]].concat();
        ContentHash::of_entry(&key, &[]) == hash || ContentHash::of_entry(&[&key[..], b"t"].concat(), &[]) == hash
    })
}

#[derive(Clone, Debug)]
pub struct RestoreTools {
    pub directory: PathBuf,
    /// The version of etcd that will run the data, where it is known.
    pub server: Option<lifeboat_master::host::tools::EtcdMinorVersion>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_output_of_the_tool_is_shown_only_if_it_fails() {
        for (code, expected) in [(0, &[][..]), (1, &["first", "last"])] {
            let mut command = std::process::Command::new("sh");
            command.args(["-c", &format!("echo first; echo last; exit {code}")]).stdout(Stdio::piped());
            let (mut child, mut shown) = (command.spawn().unwrap(), Vec::new());
            let stop = AtomicBool::new(false);
            let result = watch(&mut child, TOOL_PATIENCE, &stop, &mut |line| shown.push(line.to_owned()));
            child.wait().unwrap();
            assert_eq!(result.is_ok(), code == 0);
            assert_eq!(shown, expected);
        }
    }
}
