//! Keeps this node's EtcdMember: looks at host and member every few seconds, writes what changed, and a heartbeat.
//!
//! Sizes and revision change all the time and alone are no reason to write; the heartbeat brings them along.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Node;
use kube::{Api, Client, ResourceExt};
use lifeboat_archives::report::{ReportError, ReportOutcome, StatusReporter};
use lifeboat_crds::member::{EncryptionRule, FreeBytes, MemberFacts};
use lifeboat_crds::{API_VERSION, EtcdMember, NodeName, whole_seconds};
use lifeboat_etcd::client::{EtcdEndpoint, MemberClient};
use lifeboat_etcd::error::EtcdError;
use lifeboat_etcd::status::{MemberStatus, fetch_member};
use lifeboat_master::host::api_server::LocalApiServer;
use lifeboat_master::host::discovery::EtcdDiscovery;
use lifeboat_master::host::files::{HostOptions, HostView, read_host};
use lifeboat_master::host::guard_directory::GuardDirectory;
use lifeboat_master::host::highest_revision::HighestRevision;
use lifeboat_master::host::identity::HostId;
use lifeboat_master::host::last_comparison::LastComparison;
use lifeboat_master::host::space::{FileSystemSpace, read_space};
use lifeboat_master::host::tools::{EtcdMinorVersion, read_tool_versions};
use lifeboat_master::node::{directories_of, version_of_stopped};
use lifeboat_process::api_error::describe_api_error;
use lifeboat_restore::file::outcome::read_last_restore;
use lifeboat_restore::file::waiting::find_pending_operation;
use lifeboat_restore::objects::reports::{RestoreHistory, as_earlier, read_history};
use lifeboat_restore::objects::unreachable::UnreachableLocations;
use serde_json::json;
use tokio::time::Instant;

use super::heartbeat::SELDOM;
use super::metrics::AgentMetrics;
use super::readiness::{AgentReadiness, ReadinessNeed};
use super::restore_checks::RestoreChecker;
use super::restore_detector::{RestoreDetector, journaled_restore};
use crate::cluster_checks::NodeAccess;
use crate::daemon::facts::{MemberFactsInput, certificate_warning, collect_facts};

/// How often host and member are looked at.
const LOOK_EVERY: Duration = Duration::from_secs(10);
/// A heartbeat without news, as seldom as those of work that goes on.
const HEARTBEAT: Duration = SELDOM;
/// Longest wait for the Node.
const NODE_DEADLINE: Duration = Duration::from_secs(10);
/// Certificates are read again this often, so that renewed ones are taken up.
const RECONNECT: Duration = Duration::from_secs(300);
/// Tools change with the agent's image.
const TOOLS_EVERY: Duration = Duration::from_secs(600);

/// Keeps the EtcdMember of one node.
pub struct MemberKeeper {
    pub node: NodeName,
    /// Reads the Node, whose UID owns the EtcdMember.
    pub client: Client,
    /// Writes.
    pub reporter: StatusReporter,
    /// How the host is read.
    pub host: HostOptions,
    /// Directory of etcd's tools.
    pub tools_dir: PathBuf,
    /// Where backups spool; it may be a file system of its own.
    pub spool_dir: PathBuf,
    /// Identity of the host.
    pub host_id: HostId,
    /// Highest revision ever seen.
    pub highest: Arc<HighestRevision>,
    pub comparison: Arc<LastComparison>,
    pub restores: Arc<RestoreDetector>,
    /// What the guard of this master holds.
    pub guard: GuardDirectory,
    /// Why this agent carries out no restore of all.
    pub restore_disabled: Option<String>,
    /// Where this agent opens backups, if it may.
    pub opening_port: Option<u16>,
    /// Locations that an executor on this host would not reach.
    pub out_of_reach: UnreachableLocations,
    pub metrics: Arc<AgentMetrics>,
    pub readiness: Arc<AgentReadiness>,
    /// Version of this program.
    pub version: &'static str,
}

/// What is kept from one look to the next.
#[derive(Default)]
struct MemberKeeperState {
    connection: Option<(EtcdEndpoint, MemberClient, Instant)>,
    tools: Option<(BTreeMap<String, String>, Instant)>,
    written: Option<(MemberFacts, Instant)>,
    is_made: bool,
    warned: Option<String>,
    /// The version that etcd told last.
    last_version: Option<String>,
    /// Whether it was said that the API server takes nothing.
    is_refused: bool,
    /// Whether a restore has put older data in place and goes on.
    is_rewinding: bool,
}

impl MemberKeeper {
    /// Keeps it for as long as the process lives.
    pub async fn run(self, mut checker: RestoreChecker) {
        let mut kept = MemberKeeperState::default();
        loop {
            let facts = self.look(&mut kept, &mut checker).await;
            self.metrics.set_member_usable(facts.problem.is_none());
            // The first write after a restore tells of it. One before would look like life after it, and schedules
            // would serve slots again that the older data does not know to be served.
            if !kept.is_rewinding && is_news(kept.written.as_ref(), &facts, Instant::now()) {
                match self.publish(&mut kept, &facts).await {
                    Ok(()) => {
                        kept.written = Some((facts, Instant::now()));
                        kept.is_refused = false;
                        self.readiness.mark_met(ReadinessNeed::Member);
                    }
                    Err(error) => {
                        if !std::mem::replace(&mut kept.is_refused, true) {
                            tracing::warn!(%error, "the EtcdMember could not be written; retrying");
                        }
                        self.readiness.mark_failing(ReadinessNeed::Member, &error.to_string());
                    }
                }
            }
            let _ = tokio::time::timeout(LOOK_EVERY, checker.changed()).await;
        }
    }

    async fn look(&self, kept: &mut MemberKeeperState, checker: &mut RestoreChecker) -> MemberFacts {
        let options = self.host.clone();
        let read = tokio::task::spawn_blocking(move || {
            let view = read_host(&options);
            let history = restore_history_of(&options, &view);
            // Planned all the same, a restore of all masters would wait in vain for this one.
            let place = directories_of(&options.root, &view.discovery).ok();
            let waiting = place.and_then(|place| find_pending_operation(&place).ok().flatten());
            (view, history, waiting)
        });
        let (view, history, waiting) = read.await.unwrap_or_else(|_| {
            let discovery = EtcdDiscovery::default();
            (HostView { discovery, endpoint: None, not_after: None }, RestoreHistory::default(), None)
        });
        let journaled = journaled_restore(&history);
        let RestoreHistory { last_ended: last_restore, earlier: earlier_restores, is_rewinding } = history;
        kept.is_rewinding = is_rewinding;
        let HostView { discovery, endpoint, not_after } = view;
        let status = match endpoint {
            Some(endpoint) => Some(ask(&mut kept.connection, endpoint).await),
            None => None,
        };
        if let Some((_, client, _)) = &kept.connection
            && let Err(error) = self.restores.check_raft_index(client, journaled).await
        {
            tracing::debug!(%error, "etcd did not report its raft index");
        }
        let silent_version = if let Some(Ok(status)) = &status {
            self.note_revision(status.revision);
            kept.last_version = Some(status.version.clone());
            None
        } else {
            silent_version(&self.host, &discovery, kept.last_version.as_deref()).await
        };
        let now = whole_seconds(Timestamp::now());
        let warning = certificate_warning(not_after, now);
        if warning != kept.warned {
            if let Some(words) = &warning {
                tracing::warn!("{words}");
            }
            kept.warned = warning;
        }
        let data_dir = discovery.data_dir.as_deref().map(|dir| self.host.root.resolve(dir));
        let free = free_bytes(data_dir.as_deref(), &self.spool_dir);
        let comparison = self.comparison.get();
        let held = self.guard.held().ok().flatten();
        let access = || NodeAccess::new(self.node.as_str(), &self.host.root, &discovery);
        let cluster_checks = checker.report(last_restore.as_ref(), access);
        let facts = collect_facts(&MemberFactsInput {
            discovery: &discovery,
            status: status.as_ref(),
            silent_version,
            not_after,
            free,
            tool_versions: tool_versions(&mut kept.tools, &self.tools_dir).await,
            highest_revision_seen: self.highest.get(),
            comparison: comparison.as_ref(),
            last_restore: last_restore.as_ref(),
            detected_restore: self.restores.detected(),
            held: held.as_ref().map(|held| held.words.as_str()),
            restore_disabled: self.restore_disabled.as_deref().or(waiting.as_deref()),
            opening_port: self.opening_port,
            unreachable: self.out_of_reach.list(),
            encryption_at_rest: encryption_rules(&self.host, &discovery).await,
            host_id: Some(&self.host_id),
            agent_version: self.version,
            now,
        });
        MemberFacts { earlier_restores, cluster_checks, ..facts }
    }

    /// On a thread that nobody waits for: the disk is etcd's own, and a heartbeat must not hang with it.
    fn note_revision(&self, revision: i64) {
        let now = std::time::Instant::now();
        if !self.highest.observe(revision, now) {
            return;
        }
        let highest = Arc::clone(&self.highest);
        tokio::task::spawn_blocking(move || {
            if let Err(error) = highest.keep(now) {
                tracing::warn!(%error, "the highest observed revision could not be saved to disk");
            }
        });
    }

    async fn publish(&self, kept: &mut MemberKeeperState, facts: &MemberFacts) -> Result<(), ReportError> {
        let status = json!({"apiVersion": API_VERSION, "kind": "EtcdMember", "metadata": {"name": self.node.as_str()},
            "status": facts});
        for _ in 0..2 {
            if !kept.is_made {
                self.reporter.apply::<EtcdMember>(self.node.as_str(), &self.object().await).await?;
                kept.is_made = true;
            }
            match self.reporter.apply_status::<EtcdMember>(self.node.as_str(), &status).await? {
                ReportOutcome::Landed => return Ok(()),
                // Deleted by somebody: made again.
                ReportOutcome::Gone => kept.is_made = false,
                ReportOutcome::NotOurs(words) => {
                    tracing::warn!(words, "the API server refused this node's EtcdMember");
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    /// The object itself: owned by the Node, so that it goes with it.
    async fn object(&self) -> serde_json::Value {
        let name = self.node.as_str();
        let mut object = json!({"apiVersion": API_VERSION, "kind": "EtcdMember", "metadata": {"name": name}});
        let nodes: Api<Node> = Api::all(self.client.clone());
        let node = match tokio::time::timeout(NODE_DEADLINE, nodes.get_opt(name)).await {
            Ok(Ok(Some(node))) => Ok(node),
            Ok(Ok(None)) => Err("no Node with this name exists".to_owned()),
            Ok(Err(error)) => Err(describe_api_error(&error)),
            Err(_elapsed) => Err("the request to the API server timed out".to_owned()),
        };
        match node {
            Ok(node) => {
                let uid = node.uid().unwrap_or_default();
                object["metadata"]["ownerReferences"] =
                    json!([{"apiVersion": "v1", "kind": "Node", "name": name, "uid": uid}]);
            }
            Err(words) => tracing::warn!(
                node = name,
                words,
                "the EtcdMember gets no owner reference, so it will not be deleted with its Node"
            ),
        }
        object
    }
}

/// What the API server of this node can decrypt, so that a plan that is made on another node can check it.
async fn encryption_rules(host: &HostOptions, discovery: &EtcdDiscovery) -> Option<Vec<EncryptionRule>> {
    let (root, discovery) = (host.root.clone(), discovery.clone());
    let read = move || Some(LocalApiServer::find(&root, &discovery)?.at_rest_keys().ok()?.rules().to_vec());
    tokio::task::spawn_blocking(read).await.ok()?
}

/// The version of an etcd that does not answer: the one that it told last, else the line that its data is of. A plan's
/// approval holds only while the versions in it stay as they were.
async fn silent_version(host: &HostOptions, discovery: &EtcdDiscovery, last: Option<&str>) -> Option<String> {
    let (root, discovery) = (host.root.clone(), discovery.clone());
    let minor = tokio::task::spawn_blocking(move || version_of_stopped(&root, &discovery)).await.ok()??;
    let last = last.filter(|version| EtcdMinorVersion::of_version(version) == Some(minor));
    Some(last.map_or_else(|| minor.to_string(), str::to_owned))
}

/// The member's answer, over a connection that is kept while it works.
async fn ask(
    connection: &mut Option<(EtcdEndpoint, MemberClient, Instant)>,
    endpoint: EtcdEndpoint,
) -> Result<MemberStatus, EtcdError> {
    let kept = connection.take().filter(|(to, _, since)| *to == endpoint && since.elapsed() < RECONNECT);
    let (client, since) = match kept {
        Some((_, client, since)) => (client, since),
        None => (MemberClient::connect(&endpoint).await?, Instant::now()),
    };
    let status = fetch_member(&client).await?;
    // It tells anybody how it is, and gives a snapshot to those alone whom it lets in.
    if let Some(error) = client.denied() {
        return Err(error.clone());
    }
    *connection = Some((endpoint, client, since));
    Ok(status)
}

async fn tool_versions<'k>(
    kept: &'k mut Option<(BTreeMap<String, String>, Instant)>,
    tools_dir: &Path,
) -> &'k BTreeMap<String, String> {
    let known = kept.take().filter(|(_, since)| since.elapsed() < TOOLS_EVERY);
    let read = match known {
        Some(known) => known,
        None => (read_tool_versions(tools_dir).await, Instant::now()),
    };
    &kept.insert(read).0
}

/// What the restores of a host tell, those from a file too; nothing where its data volume is not known, and so cannot
/// be restored into. Blocking.
pub fn restore_history_of(options: &HostOptions, view: &HostView) -> RestoreHistory {
    let places = view.discovery.volume.as_deref().zip(view.discovery.data_dir.as_deref());
    let Some((volume, data_dir)) = places else { return RestoreHistory::default() };
    let from_file = read_last_restore(&options.root.resolve(volume));
    let RestoreHistory { last_ended, mut earlier, is_rewinding } =
        read_history(&options.root.resolve(data_dir).join("lifeboat"));
    let from_journal = last_ended.clone();
    // A result that cannot be read has no time, and must not be hidden by one that can.
    let is_unknown = from_file.as_ref().is_some_and(|last| last.time.is_none());
    let last_ended = if is_unknown {
        from_file
    } else {
        from_file.into_iter().chain(last_ended).max_by_key(|last| last.time.clone())
    };
    if let Some(before) = from_journal.filter(|report| last_ended.as_ref() != Some(report)) {
        earlier.insert(0, as_earlier(before));
    }
    RestoreHistory { last_ended, earlier, is_rewinding }
}

fn free_bytes(data_dir: Option<&Path>, spool: &Path) -> FreeBytes {
    let free = |path: &Path, of: fn(FileSystemSpace) -> u64| i64::try_from(of(read_space(path).ok()?)).ok();
    // A restore that is planned by this must not be refused for want of what it leaves free.
    FreeBytes {
        data_dir: data_dir.and_then(|path| free(path, FileSystemSpace::usable)),
        spool: free(spool, |space| space.available),
    }
}

/// Whether facts are worth a write: something a person or the operator acts on changed, or a heartbeat is due.
fn is_news(written: Option<&(MemberFacts, Instant)>, facts: &MemberFacts, now: Instant) -> bool {
    match written {
        None => true,
        Some((before, at)) => now.duration_since(*at) >= HEARTBEAT || comparable(before) != comparable(facts),
    }
}

/// The facts without what changes all the time.
fn comparable(facts: &MemberFacts) -> MemberFacts {
    MemberFacts {
        revision: None,
        db_size: None,
        db_size_in_use: None,
        db_size_bytes: None,
        db_size_in_use_bytes: None,
        free_bytes: None,
        heartbeat_time: None,
        highest_revision_seen: None,
        ..facts.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_moving_revision_waits_for_the_heartbeat_and_a_problem_does_not() {
        let start = Instant::now();
        let facts = |revision, problem: Option<&str>| MemberFacts {
            revision: Some(revision),
            problem: problem.map(str::to_owned),
            ..MemberFacts::default()
        };
        let written = (facts(1, None), start);
        let later = start + Duration::from_secs(30);
        assert!(is_news(None, &facts(1, None), start));
        assert!(!is_news(Some(&written), &facts(9, None), later));
        assert!(is_news(Some(&written), &facts(1, Some("no leader")), later));
        assert!(is_news(Some(&written), &facts(1, None), start + HEARTBEAT));
    }
}
