//! `etcd backup`: a snapshot of this master's etcd in a file, as `etcdctl snapshot save` makes it, or in a location.

use std::ffi::OsStr;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use lifeboat_archives::archive::progress::TaskProgress;
use lifeboat_archives::backup::BackupError;
use lifeboat_archives::manifest::alarms::{alarm_kinds, alarms_in};
use lifeboat_archives::partial_file;
use lifeboat_archives::snapshot_file::{SaveError, SaveOptions, save_snapshot};
use lifeboat_cli::time::parse_seconds;
use lifeboat_crds::BackupId;
use lifeboat_crds::backup::VerificationLevel;
use lifeboat_crds::manifest::ManifestObject;
use lifeboat_etcd::error::{EtcdError, EtcdErrorClass};
use lifeboat_master::data_volume::identity::{ClusterEvidence, read_cluster_marks};
use lifeboat_master::host::dated_name::{TIME, has_time, insert_time, matches_dated_name};
use lifeboat_master::host::shell_words::shell_path;
use lifeboat_master::node::disused::disused_etcd_message;
use lifeboat_master::node::{LocalMaster, NodeArguments};
use lifeboat_snapshot::{CheckedSnapshot, ContentCheck};
use tokio_util::sync::CancellationToken;

use super::CommandError;
use super::backup_report::BackupReport;
use super::output::{OutputFormat, ProgressLine, print_report};
use super::upload::{BackupLocationArguments, upload_backup};
use crate::doctor::advice;

const LOOK_EVERY: Duration = Duration::from_millis(100);

/// Flags of `etcd backup`.
#[derive(Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("to").required(true).multiple(true).args(["file", "location"]))]
pub struct EtcdBackupArguments {
    /// The file to write. An existing file is never overwritten. `{time}` in the name is replaced by the time in UTC,
    /// such as 20261124-020304.
    #[arg(long)]
    file: Option<PathBuf>,
    /// After a successful backup, keep only the newest N files with the same name pattern. Requires `{time}` in the
    /// file name.
    #[arg(long, value_name = "N", requires = "file", value_parser = clap::value_parser!(u16).range(1..))]
    keep_last: Option<u16>,
    #[command(flatten)]
    pub location: BackupLocationArguments,
    /// Take the snapshot even if the member has no leader. Its data may be outdated, so use this only as a last resort
    /// when quorum is lost. Requires --file.
    #[arg(long, requires = "file")]
    without_leader: bool,
    /// Timeout for reading the snapshot from etcd, such as 5m (default 90s). Keep it short: etcd's database can grow
    /// while etcd sends a snapshot. With --file, it also covers writing to the disk.
    #[arg(long, alias = "transfer-seconds", value_name = "DURATION", value_parser = parse_timeout)]
    transfer_timeout: Option<u64>,
    /// Print nothing on success. Useful with cron, which sends all output by mail.
    #[arg(short, long)]
    quiet: bool,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t)]
    output: OutputFormat,
    #[command(flatten)]
    node: NodeArguments,
}

/// Longest that etcd is read where nobody says it.
const TRANSFER: u64 = 90;

fn parse_timeout(text: &str) -> Result<u64, String> {
    let seconds = parse_seconds(text).ok().filter(|&seconds| seconds > 0);
    seconds.ok_or_else(|| "specify a duration of at least one second, such as 90s or 5m".to_owned())
}

pub async fn run(
    arguments: EtcdBackupArguments,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), CommandError> {
    let EtcdBackupArguments { file, keep_last, location, without_leader, transfer_timeout, quiet, output, node: given } =
        arguments;
    if file.is_some() && location.is_typed() {
        return Err(CommandError::Refused("pass --file or --location, not both".to_owned()));
    }
    let target = file.map(|file| SnapshotFileTarget::new(file, keep_last.map(usize::from))).transpose()?;
    let node = tokio::select! {
        biased;
        () = cancel.cancelled() => return Err(SaveError::Stopped.into()),
        node = LocalMaster::discover(given.clone()) => node?,
    };
    let progress = Arc::new(TaskProgress::default());
    let shown = tokio::spawn(show(Arc::clone(&progress)));
    let taken = match target {
        Some(target) => {
            let transfer = Duration::from_secs(transfer_timeout.unwrap_or(TRANSFER));
            let save = SaveOptions { transfer, require_leader: !without_leader };
            let saved = save_file(&node, target, save, &progress, cancel);
            match transfer_timeout {
                Some(_) => {
                    tokio::time::timeout(transfer, saved).await.unwrap_or_else(|_| Err(late(&progress, transfer)))
                }
                None => saved.await.map_err(|error| match error {
                    CommandError::Save(SaveError::Etcd(EtcdError::TooSlow { .. })) => late(&progress, transfer),
                    error => error,
                }),
            }
        }
        None => {
            let seconds = i64::try_from(transfer_timeout.unwrap_or(TRANSFER)).unwrap_or(i64::MAX);
            let limits = |_: &BackupId, object: &mut ManifestObject| object.spec.limits.transfer_seconds = seconds;
            upload_backup(&node, &location, limits, &progress, cancel).await
        }
    };
    shown.abort();
    // Its line is gone then.
    let _ = shown.await;
    let taken = match taken {
        Err(error) if is_member_at_fault(&error) || node.view.endpoint.is_none() => {
            return Err(error.with_advice(cancel.run_until_cancelled(advice(&given)).await.flatten()));
        }
        taken => taken?,
    };
    if !quiet {
        return Ok(print_report(out, output, &taken.words(), &taken)?);
    }
    if let Some(words) = taken.alarm_warning() {
        let _ = writeln!(std::io::stderr(), "lifeboat: {words}");
    }
    Ok(())
}

/// Whether the backup failed because of etcd, and not because of the file or the location.
fn is_member_at_fault(error: &CommandError) -> bool {
    let of_etcd = |error: &EtcdError| matches!(error.class(), EtcdErrorClass::Unavailable | EtcdErrorClass::Access);
    match error {
        CommandError::Etcd(error) | CommandError::Save(SaveError::Etcd(error)) => of_etcd(error),
        CommandError::Backup(error) => match &**error {
            BackupError::Etcd(error) => of_etcd(error),
            error => matches!(error, BackupError::NoMember(_) | BackupError::UnsoundFile(_)),
        },
        _ => false,
    }
}

fn late(progress: &TaskProgress, limit: Duration) -> CommandError {
    let seconds = limit.as_secs();
    let read = match progress.bytes() {
        Some((done, total)) if done < total => format!("etcd had sent {} of {} MiB", done >> 20, total >> 20),
        Some(_) => "etcd had sent the whole snapshot, but the disk was still writing it".to_owned(),
        None => "etcd had sent nothing".to_owned(),
    };
    CommandError::Failed(format!(
        "the backup did not finish within {seconds} s, and no file was created: {read}. Increase --transfer-timeout, \
         or find out why etcd or the disk is slow"
    ))
}

pub(super) fn timestamped_name() -> String {
    Timestamp::now().strftime("%Y%m%d-%H%M%S").to_string()
}

struct SnapshotFileTarget {
    /// Its name, perhaps with `{time}`.
    pattern: PathBuf,
    /// How many of the same pattern are left afterwards.
    keep_last: Option<usize>,
}

impl SnapshotFileTarget {
    fn new(pattern: PathBuf, keep_last: Option<usize>) -> Result<Self, CommandError> {
        let refused = |words: String| Err(CommandError::Refused(words));
        let shown = pattern.display();
        // A snapshot counts once it is proven, and until then it has another name.
        let is_pipe = pattern.metadata().is_ok_and(|found| !found.is_file() && !found.is_dir());
        if is_pipe || pattern.as_os_str() == "-" {
            return refused(format!(
                "a backup cannot be written to a pipe or a device: specify a file, such as --file 'etcd-{TIME}.db', \
                 and compress it afterwards"
            ));
        }
        if pattern.starts_with("~") {
            return refused(format!(
                "the shell did not expand ~ in {shown}: use the full path, or \"$HOME/…\" in double quotes"
            ));
        }
        let is_dated = pattern.file_name().is_some_and(has_time);
        if pattern.is_dir() || shown.to_string().ends_with('/') {
            let example = shell_path(&pattern.join(format!("etcd-{TIME}.db")));
            return refused(format!("{shown} is a directory: specify a file in it, such as --file {example}"));
        }
        if let Some(above) = directory_of(&pattern).filter(|above| has_time(above.as_os_str())) {
            return refused(format!(
                "{TIME} is replaced only in the file name, not in the directory {}",
                above.display()
            ));
        }
        if let Some(above) = directory_of(&pattern).filter(|above| !above.is_dir()) {
            let (above, typed) = (above.display(), shell_path(above));
            return refused(format!("the directory {above} does not exist: create it with `mkdir -m 700 -p {typed}`"));
        }
        if keep_last.is_some() && !is_dated {
            return refused(format!("--keep-last needs {TIME} in the file name: {}", with_time(&pattern)));
        }
        if !is_dated && pattern.symlink_metadata().is_ok() {
            return refused(format!(
                "{shown} already exists and is not overwritten. To write a new file for each backup, put {TIME} in the \
                 name: {}; --keep-last 14 then keeps only the newest 14 files",
                with_time(&pattern)
            ));
        }
        Ok(Self { pattern, keep_last })
    }

    fn directory(&self) -> &Path {
        directory_of(&self.pattern).unwrap_or(Path::new("."))
    }

    fn matches_dated_name(&self, name: &OsStr) -> bool {
        matches_dated_name(name, self.pattern.file_name().unwrap_or_default())
    }

    /// Removes the oldest, by the times in their names, and never the one that was just made: a clock may have been
    /// wrong. Those of another cluster stay: on a master that was set up anew, or whose etcd came up empty, they are
    /// all that is left of the old one.
    fn remove_oldest(&self, made: &Path) -> Result<Vec<PathBuf>, CommandError> {
        let Some(keep) = self.keep_last else { return Ok(Vec::new()) };
        let failed = |path: &Path, error: std::io::Error| {
            let (made, path) = (made.display(), path.display());
            CommandError::Failed(format!(
                "{made} is complete, but --keep-last cannot remove the older file {path}: {error}"
            ))
        };
        let listed = std::fs::read_dir(self.directory()).map_err(|error| failed(self.directory(), error))?;
        let mut others: Vec<PathBuf> = listed
            .flatten()
            .filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_file()))
            .filter(|entry| Some(entry.file_name().as_os_str()) != made.file_name())
            .filter(|entry| self.matches_dated_name(&entry.file_name()))
            .map(|entry| entry.path())
            .collect();
        others.sort_unstable();
        others.truncate((others.len() + 1).saturating_sub(keep));
        if others.is_empty() {
            return Ok(others);
        }
        let own = read_cluster_marks(made).map_err(|error| failed(made, error))?;
        let mut removed = Vec::new();
        for path in others {
            if is_of_another(&read_cluster_marks(&path).map_err(|error| failed(&path, error))?, &own) {
                let (path, made) = (path.display(), made.display());
                let _ = writeln!(
                    std::io::stderr(),
                    "lifeboat: {path} was not removed because it is from a different cluster than {made}. Move it to \
                     another directory"
                );
                continue;
            }
            std::fs::remove_file(&path).map_err(|error| failed(&path, error))?;
            removed.push(path);
        }
        Ok(removed)
    }
}

/// Whether an older file is surely of another cluster than the one that was just made, or that one of none. Pure.
fn is_of_another(older: &ClusterEvidence, made: &ClusterEvidence) -> bool {
    let are_both_read = !older.uids.is_empty() && !made.uids.is_empty();
    (made.is_empty() && !older.is_empty()) || (are_both_read && !older.is_same(made))
}

fn directory_of(file: &Path) -> Option<&Path> {
    file.parent().filter(|parent| !parent.as_os_str().is_empty())
}

fn with_time(file: &Path) -> String {
    let mut name = file.file_stem().unwrap_or_default().to_owned();
    name.push(format!("-{TIME}"));
    if let Some(end) = file.extension() {
        name.push(".");
        name.push(end);
    }
    format!("--file {}", shell_path(&file.with_file_name(name)))
}

/// Each backup that was killed has left a part of another name, full of the cluster's secrets: whoever makes the next
/// one takes them away.
fn remove_remnants_like(target: &SnapshotFileTarget) -> Result<(), CommandError> {
    Ok(partial_file::remove_remnants(target.directory(), |name| target.matches_dated_name(name))
        .map_err(SaveError::File)?)
}

async fn save_file(
    node: &LocalMaster,
    target: SnapshotFileTarget,
    save: SaveOptions,
    progress: &TaskProgress,
    cancel: &CancellationToken,
) -> Result<BackupReport, CommandError> {
    remove_remnants_like(&target)?;
    let file = PathBuf::from(insert_time(target.pattern.as_os_str(), &timestamped_name()));
    let client = node.client().await?;
    if let Some(words) = disused_etcd_message(&client, node.discovery()).await {
        return Err(CommandError::Refused(words));
    }
    let CheckedSnapshot { size, file_sha256, content } = save_snapshot(&client, save, &file, progress, cancel).await?;
    let database = match &content {
        ContentCheck::Verified(database) => Some(database),
        ContentCheck::Unverified { reason: _ } => None,
    };
    let removed = target.remove_oldest(&file)?;
    Ok(BackupReport {
        file: Some(file),
        removed,
        archive: None,
        backup_id: None,
        stored_size_bytes: None,
        size_bytes: size,
        sha256: hex::encode(file_sha256),
        is_encrypted: false,
        verified: if database.is_some() { VerificationLevel::Content } else { VerificationLevel::Checksum },
        revision: database.map(|database| database.revision),
        content_hash: database.map(|database| database.content_hash.to_string()),
        keys: database.map(|database| database.total_keys),
        members: database.map(|database| database.members.iter().map(|member| member.name.clone()).collect()),
        alarms: database.map(|database| alarm_kinds(&alarms_in(database))).unwrap_or_default(),
    })
}

async fn show(progress: Arc<TaskProgress>) {
    let mut line = ProgressLine::default();
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        if let Some((done, total)) = progress.bytes() {
            line.show(done, total);
        }
    }
}

#[cfg(test)]
mod tests {
    use lifeboat_master::data_volume::identity::fixtures::namespace;

    use super::*;

    #[test]
    fn what_killed_backups_of_the_same_pattern_left_is_taken_away() {
        let dir = tempfile::tempdir().unwrap();
        let left = ["etcd-20261124-020304.db.part", "etcd-20261125-020304.db.part"];
        let others = [
            "etcd-20261124-020304.db",
            "etcd-20261124.db.part",
            "other-20261124-020304.db.part",
            "etcd-{time}.db.part",
        ];
        for name in left.iter().chain(&others) {
            std::fs::write(dir.path().join(name), "secrets").unwrap();
        }
        // One of them is being written.
        let file = std::fs::File::open(dir.path().join(left[1])).unwrap();
        file.lock().unwrap();
        remove_remnants_like(&SnapshotFileTarget::new(dir.path().join("etcd-{time}.db"), None).unwrap()).unwrap();
        assert!(!dir.path().join(left[0]).exists());
        assert!(others.iter().chain([&left[1]]).all(|name| dir.path().join(name).exists()));
    }

    #[test]
    fn the_oldest_files_of_a_pattern_go_and_nothing_else() {
        let dir = tempfile::tempdir().unwrap();
        let own = ["etcd-20261121-020304.db", "etcd-20261122-020304.db", "etcd-20261123-020304.db"];
        let others =
            ["etcd-20261101.db", "etcd-20261101-020304.db.order", "a-20261101-020304.db", "etcd-before-020304.db"];
        for name in own.iter().chain(&others) {
            std::fs::write(dir.path().join(name), "x").unwrap();
        }
        std::fs::create_dir(dir.path().join("etcd-20261001-020304.db")).unwrap();
        let keep = |number, made: &str| {
            let target = SnapshotFileTarget::new(dir.path().join("etcd-{time}.db"), Some(number)).unwrap();
            target.remove_oldest(&dir.path().join(made)).unwrap().len()
        };
        assert_eq!((keep(4, own[2]), keep(3, own[2]), keep(2, own[2])), (0, 0, 1));
        assert!(!dir.path().join(own[0]).exists() && dir.path().join(own[1]).exists());
        // The clock was wrong when the other one was made.
        assert_eq!(keep(1, own[1]), 1);
        assert!(dir.path().join(own[1]).exists() && others.iter().all(|name| dir.path().join(name).exists()));
    }

    /// A master was set up anew, or its etcd came up empty, and cron goes on.
    #[test]
    fn files_of_the_cluster_of_before_stay() {
        let uids = ["0f8fad5b-d9cb-469f-a165-70867728950e", "7c9e6679-7425-40de-944b-e07fc1f90ae7"];
        let [old, new] = uids.map(namespace);
        for new in [new, b"no Kubernetes".to_vec()] {
            let dir = tempfile::tempdir().unwrap();
            let path = |day: u8| dir.path().join(format!("etcd-202611{day}-020304.db"));
            for (day, content) in [(21, &old), (22, &old), (23, &new), (24, &new)] {
                std::fs::write(path(day), content).unwrap();
            }
            let target = SnapshotFileTarget::new(dir.path().join("etcd-{time}.db"), Some(1)).unwrap();
            assert_eq!(target.remove_oldest(&path(24)).unwrap(), [path(23)]);
            assert!(path(21).exists() && path(22).exists());
        }
    }

    #[test]
    fn what_cannot_become_a_file_each_night_is_refused_with_a_name_that_can() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("etcd.db"), "x").unwrap();
        for (name, keep, expected) in [
            ("etcd.db", None, "etcd-{time}.db'; --keep-last 14"),
            ("", None, "is a directory: specify a file in it, such as --file '"),
            ("missing/etcd.db", None, "mkdir -m 700 -p /"),
            // As a shell takes it.
            ("it's/etcd.db", None, r"/it'\''s'`"),
            ("other.db", Some(7), "needs {time} in the file name: --file '"),
            ("{time}/etcd.db", None, "only in the file name"),
        ] {
            let error = SnapshotFileTarget::new(dir.path().join(name), keep).err().unwrap();
            assert!(error.to_string().contains(expected) && error.exit_code() == 4, "{error}");
        }
        for (name, expected) in [
            ("-", "cannot be written to a pipe"),
            ("/dev/null", "cannot be written to a pipe"),
            ("~/etcd.db", "did not expand ~"),
        ] {
            let error = SnapshotFileTarget::new(name.into(), None).err().unwrap();
            assert!(error.to_string().contains(expected) && error.exit_code() == 4, "{error}");
        }
        assert!(SnapshotFileTarget::new("etcd-{time}.db".into(), Some(7)).is_ok());
    }
}
