//! `etcd status` and `etcd validate`: what is known of this master, and from where. Reads; changes nothing.

use std::collections::BTreeMap;
use std::io::Write;
use std::path::PathBuf;

use jiff::Timestamp;
use lifeboat_etcd::error::EtcdError;
use lifeboat_etcd::status::{MemberStatus, fetch_member};
use lifeboat_master::data_volume::command_result::CommandResult;
use lifeboat_master::host::discovery::{EtcdDiscovery, restore_obstacle};
use lifeboat_master::host::guard_directory::GuardDirectory;
use lifeboat_master::host::space::read_space;
use lifeboat_master::host::tools::read_tool_versions;
use lifeboat_master::node::{LocalMaster, NodeArguments};
use lifeboat_restore::file::outcome::FileRestoreResult;
use serde::Serialize;

use super::CommandError;
use super::output::{OutputFormat, print_report};
use crate::doctor::diagnose;
use crate::doctor::diagnosis::{Diagnosis, DiagnosisName};

/// Flags of both.
#[derive(Debug, clap::Args)]
pub struct EtcdStatusArguments {
    /// Output format.
    #[arg(short, long, value_enum, default_value_t)]
    output: OutputFormat,
    #[command(flatten)]
    node: NodeArguments,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StatusDepth {
    Files,
    Whole,
}

#[derive(Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "Shown")]
pub(super) struct EtcdStatusReport<'s> {
    host: &'s EtcdDiscovery,
    /// When the etcd client certificate expires.
    #[schemars(with = "Option<String>")]
    certificate_ends: Option<Timestamp>,
    /// Free space on the data volume, in bytes.
    free_bytes: Option<u64>,
    /// Version of etcdutl by minor version.
    tools: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    etcd: Option<EtcdReport>,
    /// Pending control files in the data volume: restore.db, restore.db.failed, command.
    waiting: Vec<PathBuf>,
    last_restore: Option<FileRestoreResult>,
    last_command: Option<CommandResult>,
    /// Why this node cannot take part in a restore of all control-plane nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    restore_obstacle: Option<String>,
    /// Problems that prevent backups or restores on this node. Empty if there are none.
    incomplete: Vec<String>,
    /// What `lifeboat doctor` finds. Absent for `etcd validate`.
    #[serde(skip_serializing_if = "Option::is_none")]
    diagnosis: Option<DiagnosisName>,
    /// The commands that `lifeboat doctor` suggests. Some have a condition, which only its text states.
    #[serde(skip_serializing_if = "Option::is_none")]
    commands: Option<Vec<String>>,
}

#[derive(Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "Etcd")]
pub(super) struct EtcdReport {
    version: String,
    cluster_id: String,
    member_id: String,
    is_leader: bool,
    is_learner: bool,
    has_leader: bool,
    revision: i64,
    db_size_bytes: u64,
    db_size_in_use_bytes: u64,
    alarms: Vec<String>,
    members: Vec<MemberJson>,
}

#[derive(Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "EtcdMember")]
pub(super) struct MemberJson {
    id: String,
    name: String,
    peer_urls: Vec<String>,
    client_urls: Vec<String>,
    is_learner: bool,
}

/// Ends with exit 4 where something is missing, after all is shown.
pub async fn run(
    arguments: EtcdStatusArguments,
    depth: StatusDepth,
    out: &mut (dyn Write + Send),
) -> Result<(), CommandError> {
    let EtcdStatusArguments { output, node: given } = arguments;
    let node = LocalMaster::discover(given.clone()).await?;
    let found = node.discovery();
    let held = GuardDirectory::below(&node.state_dir).held().ok().flatten().map(|held| held.words);
    let problems = found.problems.iter().chain(&found.restore_problems).cloned();
    let mut incomplete: Vec<String> = held.into_iter().chain(problems).collect();
    incomplete.extend(super::pod::is_missing(&node));
    incomplete.extend(found.forces_new_cluster.clone());
    let (asked, diagnosis) = match depth {
        StatusDepth::Files => (Err(None), None),
        StatusDepth::Whole => tokio::join!(ask(&node), async { Some(diagnose(&given).await) }),
    };
    let etcd = match asked {
        Ok((status, denied)) => {
            incomplete.extend(denied.map(|error| error.to_string()));
            Some(shown(&status))
        }
        Err(error) => {
            incomplete.extend(error.map(|error| error.to_string()));
            None
        }
    };
    let volume = found.volume.as_ref().map(|path| node.options.root.resolve(path));
    let place = node.place().ok();
    let waiting = place.as_ref().map(|place| vec![place.restore_db(), place.failed(), place.command()]);
    let shown = EtcdStatusReport {
        host: found,
        certificate_ends: node.view.not_after,
        free_bytes: volume.as_deref().and_then(|path| read_space(path).ok()).map(|space| space.available),
        tools: read_tool_versions(&node.tools_dir).await,
        etcd,
        waiting: waiting.into_iter().flatten().filter(|path| path.symlink_metadata().is_ok()).collect(),
        last_restore: place.as_ref().and_then(FileRestoreResult::last),
        last_command: place.as_ref().and_then(|place| CommandResult::read(&place.command_result()).ok().flatten()),
        restore_obstacle: restore_obstacle(found),
        incomplete: incomplete.clone(),
        diagnosis: diagnosis.as_ref().map(|diagnosis| diagnosis.name),
        commands: diagnosis.as_ref().map(Diagnosis::commands),
    };
    let mut text = diagnosis.as_ref().map(as_comments).unwrap_or_default();
    text += &serde_norway::to_string(&shown).map_err(std::io::Error::other)?;
    if depth == StatusDepth::Whole {
        text += &format!("{}\n", summary(shown.etcd.as_ref(), node.view.endpoint.is_some()));
    }
    print_report(out, output, &text, &shown)?;
    if incomplete.is_empty() { Ok(()) } else { Err(CommandError::Refused(incomplete.join("; "))) }
}

/// The doctor's verdict and advice as YAML comments.
fn as_comments(diagnosis: &Diagnosis) -> String {
    let text = diagnosis.advice().unwrap_or_else(|| diagnosis.finding.clone());
    text.lines().map(|line| format!("# {line}\n")).collect()
}

/// Whether etcd is alive: what most people ask. A comment, so that all of it is YAML.
fn summary(etcd: Option<&EtcdReport>, was_asked: bool) -> String {
    match etcd {
        None if was_asked => "# etcd does not answer on this node".to_owned(),
        None => "# etcd was not contacted: see `incomplete` for the reason".to_owned(),
        Some(etcd) if !etcd.has_leader => {
            "# etcd is running on this node, but has no leader: a majority of its members is unreachable".to_owned()
        }
        Some(etcd) if !etcd.alarms.is_empty() => format!(
            "# etcd is alive, but refuses writes until its alarms are cleared ({}). You do not need a restore for this",
            etcd.alarms.join(", ")
        ),
        Some(etcd) if etcd.is_learner => "# etcd is alive; this member is a learner and has no vote yet".to_owned(),
        Some(_) => "# etcd is alive".to_owned(),
    }
}

/// What etcd says, and why it says no more than that; nothing to say where there is no way to ask, because the
/// discovery says why.
async fn ask(node: &LocalMaster) -> Result<(MemberStatus, Option<EtcdError>), Option<EtcdError>> {
    let Some(endpoint) = &node.view.endpoint else { return Err(None) };
    let client = lifeboat_etcd::client::MemberClient::connect(endpoint).await?;
    Ok((fetch_member(&client).await?, client.denied().cloned()))
}

fn shown(status: &MemberStatus) -> EtcdReport {
    EtcdReport {
        version: status.version.clone(),
        cluster_id: status.cluster_id.to_string(),
        member_id: status.member_id.to_string(),
        is_leader: status.is_leader(),
        is_learner: status.is_learner,
        has_leader: status.has_leader(),
        revision: status.revision,
        db_size_bytes: status.db_size,
        db_size_in_use_bytes: status.db_size_in_use,
        alarms: status.alarms.iter().map(ToString::to_string).collect(),
        members: status
            .members
            .iter()
            .map(|member| MemberJson {
                id: member.id.to_string(),
                name: member.name.clone(),
                peer_urls: member.peer_urls.clone(),
                client_urls: member.client_urls.clone(),
                is_learner: member.is_learner,
            })
            .collect(),
    }
}
