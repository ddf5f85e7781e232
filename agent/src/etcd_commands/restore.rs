//! `etcd restore`: stages a file, says what will happen; or takes it back, or shows how far it is; or does it now.

use std::fmt::Write as _;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;

use lifeboat_master::data_volume::exclusive_access::{FileLock, lock_node};
use lifeboat_master::data_volume::layout::{EtcdDirectories, MemberAddress};
use lifeboat_master::host::discovery::Platform;
use lifeboat_master::host::shell_words::{shell_path, shell_word};
use lifeboat_master::host::stop_flag::StopFlag;
use lifeboat_master::host::tools::EtcdMinorVersion;
use lifeboat_master::node::{LocalMaster, NodeArguments};
use lifeboat_protocol::file::PendingRestore;
use lifeboat_restore::file::order::{FileOrder, short_code};
use lifeboat_restore::file::outcome::FileRestoreResult;
use lifeboat_restore::file::perform::{
    FileRestoreJob, FileRestoreOutcome, FollowedRestore, abort_restore, digest_of, perform_locked, read_pending,
};
use lifeboat_restore::file::proof::{ProvenSnapshot, prove_kept_file};
use lifeboat_restore::file::stage::RestoreTools;
use lifeboat_restore::file::waiting::FILE_RESTORE_IN_PROGRESS;
use lifeboat_restore::host_restores::kept_data::kept_paths;
use lifeboat_restore::host_restores::under_way::refuse_while_order_waits;
use lifeboat_restore::peer_url::parse_peer_url;
use serde::Serialize;
use tokio_util::sync::CancellationToken;

use super::CommandError;
use super::kublr_result::record_kublr_restore;
use super::order_file::read_named_order;
use super::output::{OutputFormat, print_report};
use super::staging::{StagedRestore, StagingRequest, prove_stopped, stage_file};
use crate::etcd_pod::after_start::settle_after_start;
use crate::file_restore::is_in_progress;

/// Flags of `etcd restore`.
#[derive(Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("what").required(true).multiple(true)
    .args(["file", "perform", "abort", "status", "after_start"]))]
pub struct EtcdRestoreArguments {
    /// The snapshot file to restore. Use the same file on every control-plane node.
    #[arg(long, alias = "from-file")]
    file: Option<PathBuf>,
    /// Path of the restore request, such as /root/etcd.db.order. Begin on the node whose name comes first
    /// alphabetically: the restore on that node creates this file. Required on every other control-plane node.
    #[arg(long, requires = "file")]
    order: Option<PathBuf>,
    /// Restore now. etcd and the API server must be stopped. Without this flag, the restore is only prepared (staged)
    /// for the next start of etcd. If you use this flag without --file, it runs the prepared restore, or finishes an
    /// interrupted one.
    #[arg(long)]
    perform: bool,
    /// Cancel the staged restore, or let etcd start again after a restore that failed.
    #[arg(long, conflicts_with_all = ["file", "perform", "status"])]
    abort: bool,
    /// Show the staged restore, the result of the last restore, and the old data that is kept.
    #[arg(long, conflicts_with_all = ["file", "perform"])]
    status: bool,
    /// Clear the alarms that were restored with the snapshot, and free space in a database that is near its quota. Run
    /// this on every control-plane node once the restored etcd is up. etcd's supervisor does this automatically.
    #[arg(long, conflicts_with_all = ["file", "perform", "abort", "status"])]
    after_start: bool,
    /// A member of the restored cluster. Use it if the member list in the file is outdated. Repeat the flag for each
    /// control-plane node.
    #[arg(long = "cluster-member", alias = "member", value_name = "NAME=PEERURL", requires = "file",
        conflicts_with = "order", value_parser = parse_member)]
    members: Vec<MemberAddress>,
    /// A member in the file that is permanently lost or was renamed. If it has no name, specify its peer URL. Can be
    /// repeated.
    #[arg(long, value_name = "NAME", requires = "file", conflicts_with = "order")]
    lost: Vec<String>,
    /// Create a new restore request, even if FILE.order exists or this node was restored with it. The old request is
    /// kept under another name. Every control-plane node needs the new request before you start etcd on any node.
    #[arg(long, requires = "file", conflicts_with = "order")]
    replace_order: bool,
    /// Accept a file whose final SHA-256 is wrong or missing, as in a copy of member/snap/db. Every page in use is
    /// still verified.
    #[arg(long, requires = "file")]
    skip_hash_check: bool,
    /// Accept a file from another cluster. Specify the UID of that cluster's kube-system namespace, or `none` if that
    /// namespace is missing or encrypted in the file.
    #[arg(long, value_name = "UID", requires = "file")]
    allow_other_cluster: Option<String>,
    /// Restore even if this node's encryption configuration cannot read the file's Secrets or other objects.
    #[arg(long, requires = "file")]
    allow_unreadable_data: bool,
    /// Version of etcd on this node, if neither its image tag nor its data shows it.
    #[arg(long, value_name = "MINOR")]
    etcd_version: Option<EtcdMinorVersion>,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t)]
    output: OutputFormat,
    #[command(flatten)]
    node: NodeArguments,
}

pub fn parse_member(text: &str) -> Result<MemberAddress, String> {
    let how = || "use the format NAME=https://HOST:2380, once for each control-plane node".to_owned();
    let (name, urls) = text.split_once('=').filter(|(name, _)| !name.is_empty()).ok_or_else(how)?;
    let peer_urls = urls.split(',').map(parse_peer_url).collect::<Result<_, _>>().map_err(|_| how())?;
    Ok(MemberAddress { name: name.to_owned(), peer_urls })
}

/// The state of a restore from a file on this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, schemars::JsonSchema)]
#[schemars(rename = "Stand")]
enum FileRestoreState {
    /// Nothing is staged.
    Nothing,
    /// A restore is staged. It runs at the next start of etcd.
    Staged,
    /// A restore failed, and etcd stays stopped.
    Held,
    /// The restored data is replacing the old data. This must finish before etcd can start.
    Swapping,
    /// This command completed the restore.
    Restored,
}

/// The status or result of a restore from a file.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "Report")]
pub(super) struct FileRestoreReport {
    state: FileRestoreState,
    code: Option<String>,
    order_digest: Option<String>,
    /// Path of the restore request file, if this command created the request.
    order_file: Option<PathBuf>,
    volume: PathBuf,
    members: Vec<MemberAddress>,
    cluster_id: Option<String>,
    revision: Option<i64>,
    remarks: Vec<String>,
    /// Old data that restores replaced, and that has not been removed yet.
    kept: Vec<PathBuf>,
    last_result: Option<FileRestoreResult>,
}

pub async fn run(
    arguments: EtcdRestoreArguments,
    out: &mut (dyn Write + Send),
    cancel: &CancellationToken,
) -> Result<(), CommandError> {
    // That restore has moved the manifests, and would not notice what this command changes.
    if is_in_progress(&arguments.node) && !arguments.status && !arguments.after_start {
        return Err(CommandError::Refused(FILE_RESTORE_IN_PROGRESS.to_owned()));
    }
    let stop = StopFlag::of(cancel);
    let node = LocalMaster::discover(arguments.node.clone()).await?;
    let output = arguments.output;
    if arguments.after_start {
        let place = node.place()?;
        if node.discovery().platform == Platform::Kublr && !node.discovery().is_supervised {
            record_kublr_restore(&place)?;
        }
        let (result, room) = settle_after_start(&node.client().await?, node.discovery().quota, &place).await?;
        let words = result.after_start.unwrap_or_default() + "\n";
        print_report(out, output, &words, &report(FileRestoreState::Nothing, &place, None))?;
        let is_full = "etcd will soon refuse writes, because the data in use fills its quota. Increase \
                       --quota-backend-bytes in the etcd manifest";
        return if room.is_full { Err(CommandError::Failed(is_full.to_owned())) } else { Ok(()) };
    }
    let done = tokio::task::spawn_blocking(move || run_blocking(&arguments, &node, stop.as_ref())).await;
    let FileRestoreAnswer { words, report, failed } =
        done.map_err(|error| CommandError::Failed(error.to_string()))??;
    print_report(out, output, &words, &report)?;
    failed.map_or(Ok(()), Err)
}

/// What is shown, and why it is not what was asked for, where it is not.
struct FileRestoreAnswer {
    words: String,
    report: FileRestoreReport,
    failed: Option<CommandError>,
}

impl FileRestoreAnswer {
    const fn done(words: String, report: FileRestoreReport) -> Self {
        Self { words, report, failed: None }
    }
}

fn run_blocking(
    arguments: &EtcdRestoreArguments,
    node: &LocalMaster,
    stop: &AtomicBool,
) -> Result<FileRestoreAnswer, CommandError> {
    let place = node.place()?;
    if arguments.status {
        return show(node, &place);
    }
    if !place.volume.is_dir() {
        return Err(CommandError::Refused(format!(
            "etcd's data volume {} does not exist: check that its disk is mounted",
            place.volume.display()
        )));
    }
    let lock = lock_node(&place)?;
    let next = read_pending(&place)?;
    if arguments.abort {
        return abort(node, &place, next);
    }
    match (&arguments.file, goes_on(next)) {
        (Some(file), false) => {
            refuse_while_order_waits(&place).map_err(|error| CommandError::Refused(error.to_string()))?;
            begin(arguments, node, &place, &lock, file, stop)
        }
        (Some(file), true) if arguments.perform && !arguments.replace_order => {
            let proven = check_same(arguments, file, node, &place, stop)?;
            go_on(arguments, node, &place, &lock, Some(proven), stop)
        }
        (Some(_), true) => Err(CommandError::Refused(format!(
            "this command did not stage the file: {}",
            describe_pending_restore(node, &place, next)
        ))),
        (None, true) => go_on(arguments, node, &place, &lock, None, stop),
        (None, false) => Err(CommandError::Refused(describe_pending_restore(node, &place, next))),
    }
}

const fn goes_on(pending: PendingRestore) -> bool {
    matches!(pending, PendingRestore::Exchanging | PendingRestore::Staged)
}

const fn stand_of(next: PendingRestore) -> FileRestoreState {
    match next {
        PendingRestore::Nothing => FileRestoreState::Nothing,
        PendingRestore::Held => FileRestoreState::Held,
        PendingRestore::Exchanging => FileRestoreState::Swapping,
        PendingRestore::Staged => FileRestoreState::Staged,
    }
}

fn followed_order(place: &EtcdDirectories) -> Option<FileOrder> {
    FollowedRestore::read(place).ok()?.order.ok()
}

pub(super) fn describe_pending_restore(node: &LocalMaster, place: &EtcdDirectories, next: PendingRestore) -> String {
    let order = followed_order(place).and_then(|order| order.digest().ok());
    let code = order.map(|digest| format!(", restore request {}", short_code(&digest))).unwrap_or_default();
    let (perform, abort) = (node.restore_command("--perform"), node.restore_command("--abort"));
    let is_supervised = node.discovery().is_supervised;
    match next {
        PendingRestore::Nothing => format!("nothing is staged in {}{}", place.volume.display(), last_words(place)),
        PendingRestore::Held if is_supervised => {
            format!(
                "a restore failed, and etcd stays stopped on this node until you run `{abort}` or restore again with \
                 --file"
            )
        }
        PendingRestore::Held => format!(
            "a restore failed; do not start etcd on this node until you have run `{abort}` or restored again with \
             --file"
        ),
        PendingRestore::Staged if node.reads_control_files() => format!(
            "a restore is staged{code}. It runs at the next start of etcd, or immediately if etcd's pod is already \
             waiting. To restore now, run `{perform}`. To cancel, run `{abort}`"
        ),
        PendingRestore::Staged => {
            format!("a restore is staged{code}. To restore now, run `{perform}`. To cancel, run `{abort}`")
        }
        PendingRestore::Exchanging => format!(
            "the restored data is replacing the old data{code}, and this can no longer be cancelled; {}`{perform}` \
             finishes it. The old data is kept",
            if is_supervised { "the next start of etcd or " } else { "do not start etcd on this node until " }
        ),
    }
}

/// That the last restore is over, for whoever saw it cut off in its last moment and asks to go on.
fn last_words(place: &EtcdDirectories) -> String {
    let Some(result) = FileRestoreResult::last_done(place) else { return String::new() };
    let code = result.code.map(|code| format!(", restore request {code}")).unwrap_or_default();
    let when = result.completion_time.map(|time| format!(" at {time:.0}")).unwrap_or_default();
    format!("; the last restore finished{when}{code}")
}

fn begin(
    arguments: &EtcdRestoreArguments,
    node: &LocalMaster,
    place: &EtcdDirectories,
    lock: &FileLock,
    file: &Path,
    stop: &AtomicBool,
) -> Result<FileRestoreAnswer, CommandError> {
    check_obeyed(node, arguments.perform)?;
    // What holds etcd's pod now looks for the file every second.
    let is_awaited = node.discovery().is_supervised && (place.failed().exists() || !place.database().exists());
    let wanted = StagingRequest {
        file,
        skip_hash_check: arguments.skip_hash_check,
        order: arguments.order.as_deref(),
        members: &arguments.members,
        lost: &arguments.lost,
        replace_order: arguments.replace_order,
        other_cluster: arguments.allow_other_cluster.as_deref(),
        allows_unreadable_data: arguments.allow_unreadable_data,
        server: arguments.etcd_version,
        is_done_at_once: arguments.perform || is_awaited,
    };
    let staged = stage_file(node, place, lock, &wanted, stop)?;
    let words = words_of(arguments, node, place, (file, &staged), is_awaited);
    if !arguments.perform {
        let mut report = report(FileRestoreState::Staged, place, Some(&staged.order));
        report.order_file = staged.order_file;
        report.remarks = staged.remarks;
        return Ok(FileRestoreAnswer::done(words, report));
    }
    // Minted orders must be seen even where what follows fails.
    let _ = std::io::stderr().write_all(words.as_bytes());
    // What is refused from here on is no refusal any more: the file is staged.
    let gone_on = go_on(arguments, node, place, lock, Some(staged.proven), stop);
    let mut answer = gone_on.map_err(|error| CommandError::Failed(error.to_string()))?;
    answer.report.order_file = staged.order_file;
    answer.report.remarks = staged.remarks;
    Ok(answer)
}

/// The same command once more goes on; another file, order or list of members does not. Gives what the file holds, and
/// so the one that is staged.
fn check_same(
    arguments: &EtcdRestoreArguments,
    file: &Path,
    node: &LocalMaster,
    place: &EtcdDirectories,
    stop: &AtomicBool,
) -> Result<ProvenSnapshot, CommandError> {
    let other = |what: &str| {
        CommandError::Refused(format!(
            "a restore with a different {what} was started on this node: run `{}` to continue that restore, or `{}` to \
             see its progress",
            node.restore_command("--perform"),
            node.restore_command("--status"),
        ))
    };
    let pending = followed_order(place).ok_or_else(|| other("restore request, which cannot be read,"))?;
    if let Some(path) = &arguments.order
        && digest_of(&read_named_order(path)?, path)? != digest_of(&pending, path)?
    {
        return Err(other("restore request"));
    }
    let is_member = |member: &MemberAddress| pending.members.iter().any(|other| other.name == member.name);
    if !arguments.members.is_empty()
        && (arguments.members.len() != pending.members.len() || !arguments.members.iter().all(is_member))
    {
        return Err(other("list of members"));
    }
    let kept = prove_kept_file(file, true, stop, |_| Ok(()))?;
    if pending.check(&place.own, &kept.proven.sha256).is_err() {
        return Err(other("file"));
    }
    Ok(kept.proven)
}

/// A file that nobody will look for must not wait in the volume, nor one whose data the pod cannot put in place.
fn check_obeyed(node: &LocalMaster, is_performed: bool) -> Result<(), CommandError> {
    if is_performed {
        return Ok(());
    }
    if !node.reads_control_files() {
        return Err(CommandError::Refused(
            "etcd's pod on this node does not look for restore.db: run `lifeboat restore create --file FILE`, which \
             stops and starts the pods for you. Alternatively, restore now with --perform, or run `lifeboat etcd-pod \
             install` first"
                .to_owned(),
        ));
    }
    if node.discovery().is_wal_volume {
        return Err(CommandError::Refused(
            "the WAL directory is the root of a volume in etcd's pod, so it cannot be swapped from inside the pod: \
             restore now with --perform"
                .to_owned(),
        ));
    }
    Ok(())
}

fn words_of(
    arguments: &EtcdRestoreArguments,
    node: &LocalMaster,
    place: &EtcdDirectories,
    (file, staged): (&Path, &StagedRestore),
    is_awaited: bool,
) -> String {
    let StagedRestore { order, proven: _, digest, order_file, remarks } = staged;
    let is_performed = arguments.perform;
    let mut words = format!("restore request {}\n", short_code(digest));
    let mut line = |text: String| {
        let _ = writeln!(words, "{text}");
    };
    let members: Vec<&str> = order.members.iter().map(|member| member.name.as_str()).collect();
    let is_alone = members.len() < 2;
    if let Some(path) = order_file.as_ref().filter(|_| !is_alone) {
        let mut flags = format!("--file {} --order {}", shell_path(file), shell_path(path));
        // What was asked here is asked there too.
        if let Some(uid) = &arguments.allow_other_cluster {
            flags += &format!(" --allow-other-cluster {}", shell_word(uid));
        }
        flags += if arguments.allow_unreadable_data { " --allow-unreadable-data" } else { "" };
        if let Some(version) = arguments.etcd_version {
            flags += &format!(" --etcd-version {version}");
        }
        flags += if is_performed { " --perform" } else { "" };
        line(format!(
            "Copy {} and the backup file to every other control-plane node, and run this command there:\n\n  {}\n",
            shell_path(path),
            node.restore_command(&flags),
        ));
    }
    if !is_alone {
        line(format!(
            "Every control-plane node ({}) needs the same backup file and the same restore request: check that all \
             nodes show the same request code as above. Do not start etcd on any node before all nodes are ready.",
            members.join(", ")
        ));
    }
    if is_performed {
        line("Restoring now; etcd stays stopped.".to_owned());
    } else {
        let file = place.restore_db();
        line(if is_awaited {
            format!(
                "etcd is currently prevented from starting on this node. If its pod is running, the restore from {} \
                 starts within seconds. Otherwise it starts when the pod starts.",
                file.display()
            )
        } else {
            format!("At its next start etcd's pod restores from {}.", file.display())
        });
        line(format!("Until then `{}` cancels the restore.", node.restore_command("--abort")));
        line(format!(
            "Progress is at the top of the etcd container's log; the result will be in {}.",
            place.result().display()
        ));
    }
    line(format!("The restore undoes all changes after revision {}; the old data is kept.", order.snapshot.revision));
    line("When the control plane runs again, check the cluster with `lifeboat restore check`.".to_owned());
    if node.discovery().platform == Platform::Kublr && !node.discovery().is_supervised {
        line(
            "Kublr's own etcd pod does the restore. It uses the file but ignores the restore request, so it sets no \
             new cluster token and does not increase the revision. Restart all kubelets and controllers afterwards, or \
             run `lifeboat etcd-pod install` first."
                .to_owned(),
        );
    }
    if order.snapshot.alarms > 0 {
        let what = if node.discovery().is_supervised {
            "etcd's supervisor clears them after the start, and reports that in restore-result."
        } else {
            "etcd refuses writes until they are cleared. Once etcd is up again, run `lifeboat etcd restore \
             --after-start` on every control-plane node."
        };
        line(format!("The snapshot contains alarms, which are restored with it: {what}"));
    }
    for remark in remarks {
        line(remark.clone());
    }
    words
}

fn report(state: FileRestoreState, place: &EtcdDirectories, order: Option<&FileOrder>) -> FileRestoreReport {
    let digest = order.and_then(|order| order.digest().ok());
    FileRestoreReport {
        state,
        code: digest.as_deref().map(short_code),
        order_digest: digest,
        order_file: None,
        volume: place.volume.clone(),
        members: order.map(|order| order.members.clone()).unwrap_or_default(),
        cluster_id: order.map(|order| order.cluster_id().to_string()),
        revision: order.map(|order| order.bump_to),
        remarks: Vec::new(),
        kept: kept_paths(place).unwrap_or_default(),
        last_result: FileRestoreResult::last(place),
    }
}

fn go_on(
    arguments: &EtcdRestoreArguments,
    node: &LocalMaster,
    place: &EtcdDirectories,
    lock: &FileLock,
    proven: Option<ProvenSnapshot>,
    stop: &AtomicBool,
) -> Result<FileRestoreAnswer, CommandError> {
    // `perform` locks the databases itself; what it cannot see is who answers.
    drop(prove_stopped(node, place)?);
    let order = followed_order(place);
    let server = arguments.etcd_version.or_else(|| node.version_of_stopped_etcd());
    let tools = RestoreTools { directory: node.tools_dir.clone(), server };
    let mut say = |words: &str| {
        let _ = writeln!(std::io::stderr(), "{words}");
    };
    let words = match perform_locked(&FileRestoreJob { place, tools: &tools, proven, stop }, lock, &mut say) {
        Ok(FileRestoreOutcome::Restored { result, old: _ }) => {
            // Again, because etcd's tool has said much since.
            let code = result.code.map(|code| format!(" with restore request {code}")).unwrap_or_default();
            let words =
                format!("restored; start etcd and the API servers once every control-plane node is restored{code}\n");
            return Ok(FileRestoreAnswer::done(words, report(FileRestoreState::Restored, place, order.as_ref())));
        }
        Ok(FileRestoreOutcome::Nothing | FileRestoreOutcome::Held) => {
            "the staged restore no longer exists: see `lifeboat etcd restore --status`".to_owned()
        }
        Err(error) => error.to_string(),
    };
    // Whatever it was, something was changed or begun by now: this is no refusal.
    let next = read_pending(place)?;
    let stands = format!("{}\n", describe_pending_restore(node, place, next));
    Ok(FileRestoreAnswer {
        words: stands,
        report: report(stand_of(next), place, order.as_ref()),
        failed: Some(CommandError::Failed(words)),
    })
}

fn abort(node: &LocalMaster, place: &EtcdDirectories, next: PendingRestore) -> Result<FileRestoreAnswer, CommandError> {
    match next {
        PendingRestore::Nothing | PendingRestore::Exchanging => {
            return Err(CommandError::Refused(describe_pending_restore(node, place, next)));
        }
        PendingRestore::Held | PendingRestore::Staged => {}
    }
    let was_failed = place.failed().exists();
    abort_restore(place)?;
    let warning = if was_failed {
        "\nThe restore had failed on this node. If other nodes were restored, this node no longer belongs to their \
         cluster: restore it too, or run `lifeboat member repair` to rejoin them."
    } else {
        ""
    };
    let words = format!("restore cancelled: etcd starts with its old data{warning}\n");
    Ok(FileRestoreAnswer::done(words, report(FileRestoreState::Nothing, place, None)))
}

fn show(node: &LocalMaster, place: &EtcdDirectories) -> Result<FileRestoreAnswer, CommandError> {
    let next = read_pending(place)?;
    let order = if next == PendingRestore::Nothing { None } else { followed_order(place) };
    let report = report(stand_of(next), place, order.as_ref());
    let mut words = describe_pending_restore(node, place, next) + "\n";
    if let Some(result) = &report.last_result {
        let code = result.code.as_ref().map(|code| format!(" (restore request {code})")).unwrap_or_default();
        let _ = writeln!(words, "last: {:?}{code}, {}: {}", result.state, result.start_time, result.message);
        if let Some(after) = &result.after_start {
            let _ = writeln!(words, "      {after}");
        }
    }
    for path in &report.kept {
        let _ = writeln!(words, "kept: {}", path.display());
    }
    if !report.kept.is_empty() {
        words.push_str("`lifeboat restore cleanup` removes old data that you no longer need\n");
    }
    Ok(FileRestoreAnswer::done(words, report))
}
