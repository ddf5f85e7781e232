//! What the commands print: the plan, the result, and the commands to run next.

use std::path::{Path, PathBuf};

use lifeboat_crds::Quantity;
use lifeboat_master::data_volume::layout::MemberAddress;
use lifeboat_master::host::shell_words::{shell_path, shell_word};
use lifeboat_restore::file::outcome::FileRestoreResult;
use serde::Serialize;

use super::FileRestoreRequest;
use super::host::{DataState, Host};
use super::join_code::JoinCode;
use super::peers::PeerState;
use super::plan::Plan;
use super::record::Record;
use super::steps::Progress;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum RestoreState {
    Planned,
    /// Started earlier. This command has changed nothing.
    InProgress,
    /// This node continues in the background when the other nodes have joined.
    Waiting,
    Restored,
    Cancelled,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    #[serde(skip)]
    pub text: String,
    state: RestoreState,
    /// Null in a plan, because the restore does not exist yet.
    restore_id: Option<String>,
    file: PathBuf,
    sha256: String,
    snapshot_revision: i64,
    members: Vec<MemberAddress>,
    approval_code: Option<String>,
    approve_command: Option<String>,
    join_code: Option<String>,
    join_command: Option<String>,
    /// The nodes that this node is waiting for, or that do not run the restored cluster yet.
    waiting_for: Vec<String>,
    old_data: Option<PathBuf>,
    remarks: Vec<String>,
}

impl Report {
    fn new(state: RestoreState, record: &Record, lines: &[String]) -> Self {
        let is_started = state != RestoreState::Planned;
        let can_join = is_started && state != RestoreState::Cancelled && record.order.members.len() > 1;
        Self {
            text: lines.join("\n") + "\n",
            state,
            restore_id: is_started.then(|| record.id()),
            file: record.file.clone(),
            sha256: record.order.snapshot.sha256.clone(),
            snapshot_revision: record.order.snapshot.revision,
            members: record.order.members.clone(),
            approval_code: None,
            approve_command: None,
            join_code: can_join.then(|| record.join_code.clone()),
            join_command: can_join.then(|| record.join_command.clone()),
            waiting_for: Vec::new(),
            old_data: None,
            remarks: Vec::new(),
        }
    }

    /// A plan that is not carried out. A node that joins needs no approval.
    pub fn planned(request: &FileRestoreRequest, plan: &Plan, needs_approval: bool) -> Self {
        let command = needs_approval.then(|| approve_command(request, &plan.record));
        let next = command.as_ref().map(|command| format!(" To start this restore, run:\n\n  {command}"));
        let lines = [plan_text(plan), format!("Nothing was changed.{}", next.unwrap_or_default())];
        Self {
            approval_code: needs_approval.then(|| plan.record.approval_code.clone()),
            approve_command: command,
            remarks: plan.remarks.clone(),
            ..Self::new(RestoreState::Planned, &plan.record, &lines)
        }
    }

    pub fn in_progress(host: &Host, record: &Record) -> Self {
        let mut lines = vec![format!(
            "Restore {} is in progress on this node, and this command has changed nothing. Its log is {}.\nTo continue \
             the restore, repeat the command that started it. To cancel it, run `lifeboat restore cancel`.",
            record.id(),
            host.directory.log().display()
        )];
        if record.order.members.len() > 1 {
            lines.push(format!("The command for the other nodes is:\n\n  {}", record.join_command));
        }
        Self::new(RestoreState::InProgress, record, &lines)
    }

    pub fn of(host: &Host, record: &Record, progress: Progress, remarks: Vec<String>) -> Self {
        let id = record.id();
        let result = FileRestoreResult::last_done(host.place()).filter(|result| result.code.as_ref() == Some(&id));
        let old_data = result.and_then(|result| result.old_data).map(|path| host.place().data_dir.join(path));
        let (state, nodes, summary) = match progress {
            Progress::OldClusterRuns(nodes) => (
                RestoreState::Waiting,
                nodes,
                format!(
                    "Restore {id}: this node is ready, and its API server is stopped. The restored cluster starts when \
                     no node runs the old etcd any more."
                ),
            ),
            Progress::NoLeader(nodes) => (
                RestoreState::Waiting,
                nodes,
                format!(
                    "Restore {id}: this node has the restored data. Its API server starts when the restored etcd has \
                     quorum."
                ),
            ),
            Progress::Finished(nodes) => {
                (RestoreState::Restored, nodes, format!("Restore {id} is complete on this node."))
            }
        };
        let mut lines = vec![summary];
        lines.extend(old_data.iter().map(|path| format!("The old data is kept in {}.", path.display())));
        if !nodes.is_empty() {
            lines.push(format!(
                "\nStill needed now: {}. Copy {} to each node that has not joined yet, and run there:\n\n  {}\n",
                nodes.join(", "),
                shell_path(&record.file),
                record.join_command
            ));
        }
        if state == RestoreState::Waiting {
            lines.push(format!(
                "This node continues in the background, and logs to {}. If it reboots, repeat this command.",
                host.directory.log().display()
            ));
            if host.data_state(record).is_ok_and(|state| state == DataState::Prepared) {
                lines.push(
                    "Until the last node joins, you can go back: run `lifeboat restore cancel` on each node that has \
                     joined."
                        .to_owned(),
                );
            }
        }
        lines.push("When all nodes are restored, check the cluster with `lifeboat restore check`.".to_owned());
        Self { waiting_for: nodes, old_data, remarks, ..Self::new(state, record, &lines) }
    }

    pub fn cancelled(record: &Record, restored: &[String]) -> Self {
        let mut lines = vec![format!("Restore {} is cancelled on this node. Its data is unchanged.", record.id())];
        if !restored.is_empty() {
            lines.push(format!(
                "The restored cluster already runs on {}, without this node. To add this node, run:\n\n  {}",
                restored.join(", "),
                record.join_command
            ));
        } else if record.order.members.len() > 1 {
            lines.push("Run `lifeboat restore cancel` on every other node that has joined this restore.".to_owned());
        }
        Self::new(RestoreState::Cancelled, record, &lines)
    }
}

pub fn plan_text(plan: &Plan) -> String {
    let Plan { record, current_revision, peers, remarks, is_done: _ } = plan;
    let (snapshot, members) = (&record.order.snapshot, &record.order.members);
    let now = current_revision.map(|revision| format!(" (this node is at {revision})")).unwrap_or_default();
    let mut lines = vec![
        format!("File:      {} ({}, verified)", record.file.display(), Quantity::human(snapshot.size_bytes)),
        format!("Revision:  {}{now}", snapshot.revision),
        "Members:".to_owned(),
    ];
    for member in members {
        let state = match peers.0.iter().find(|(name, _)| *name == member.name).map(|(_, state)| state) {
            None => "this node",
            Some(PeerState::Old) => "etcd is running",
            Some(PeerState::Restored) => "already restored",
            Some(PeerState::Unknown) => "etcd does not answer",
            Some(PeerState::Down) => "etcd is stopped or unreachable",
        };
        lines.push(format!("  {}  {}  {state}", member.name, member.peer_urls.join(",")));
    }
    let names = peers.0.iter().map(|(name, _)| name.as_str());
    let lost: Vec<&str> = names.filter(|name| !members.iter().any(|member| member.name == *name)).collect();
    if !lost.is_empty() {
        lines.push(format!("Lost:      {}", lost.join(", ")));
        lines.push("           Wipe their etcd data before they start again, or they may run a second cluster.".into());
    }
    lines.push(format!("\nAll changes after revision {} are lost. The old data is kept on disk.", snapshot.revision));
    lines.push(if members.len() > 1 {
        "Each member needs the file and one command, which stops the control plane on that node. When no node runs the \
         old etcd any more, the nodes replace their data and start again. You can cancel until then."
            .to_owned()
    } else {
        "The control plane on this node is stopped, and started again with the restored data.".to_owned()
    });
    let is_member = |name: &String| !lost.contains(&name.as_str());
    if peers.names(PeerState::Down).iter().any(is_member) {
        lines.push(
            "The restored cluster needs a majority of its members. If a node is permanently lost, add --lost NAME on \
             the first node."
                .to_owned(),
        );
    }
    lines.extend(remarks.iter().cloned());
    lines.join("\n") + "\n"
}

fn approve_command(request: &FileRestoreRequest, record: &Record) -> String {
    let mut words = vec![format!("lifeboat restore approve --file {}", shell_path(&record.file))];
    for member in &request.cluster_members {
        let member = format!("{}={}", member.name, member.peer_urls.join(","));
        words.push(format!("--cluster-member {}", shell_word(member)));
    }
    words.extend(request.lost.iter().map(|name| format!("--lost {}", shell_word(name))));
    words.extend(request.allow_other_cluster.iter().map(|uid| format!("--allow-other-cluster {}", shell_word(uid))));
    words.extend(request.allow_unreadable_data.then(|| "--allow-unreadable-data".to_owned()));
    words.extend(request.options.skip_hash_check.then(|| "--skip-hash-check".to_owned()));
    words.extend(node_flags(request));
    words.push(format!("--code {}", record.approval_code));
    words.join(" ")
}

pub fn join_command(request: &FileRestoreRequest, file: &Path, code: &JoinCode) -> String {
    let mut words = vec![format!("lifeboat restore join --file {}", shell_path(file))];
    words.extend(node_flags(request));
    words.push(format!("--code {code}"));
    words.join(" ")
}

/// The flags that every node is likely to need if this one does.
fn node_flags(request: &FileRestoreRequest) -> Vec<String> {
    let options = request.node.options();
    let paths = [("--manifest-dir", options.manifest_dir), ("--data-dir", options.overrides.data_dir)];
    let paths = paths.into_iter().filter_map(|(flag, path)| Some(format!("{flag} {}", shell_path(&path?))));
    let version = request.options.etcd_version.map(|version| format!("--etcd-version {version}"));
    paths.chain(version).chain(request.options.replace_order.then(|| "--replace-order".to_owned())).collect()
}
