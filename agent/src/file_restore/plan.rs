//! Checks everything that can be checked without a change, and works out what the restore will do.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use lifeboat_archives::archives::read_manifest_beside;
use lifeboat_archives::manifest::alarms::file_alarm_warning;
use lifeboat_etcd::status::{Member, fetch_member};
use lifeboat_master::control_plane::kubelet::find_kubelet_obstacle;
use lifeboat_master::data_volume::directories::check_data_movable;
use lifeboat_master::data_volume::identity::read_placed_cluster;
use lifeboat_master::data_volume::layout::MemberAddress;
use lifeboat_master::host::shell_words::shell_word;
use lifeboat_master::host::stop_flag::StopFlag;
use lifeboat_master::host::tools::{EtcdMinorVersion, find_restore_tool};
use lifeboat_master::waits::ANSWERS_WITHIN;
use lifeboat_restore::file::error::FileRestoreError;
use lifeboat_restore::file::members::StoredMembership;
use lifeboat_restore::file::order::{FileOrder, OrderError, OrderSnapshot, short_code};
use lifeboat_restore::file::proof::ProvenSnapshot;
use lifeboat_restore::host_restores::under_way::refuse_while_busy;
use lifeboat_restore::peer_url::{is_among, is_same_host_and_port};
use sha2::{Digest, Sha256};
use tokio_util::sync::CancellationToken;

use super::host::Host;
use super::join_code::{Allowances, JoinCode};
use super::peers::{PeerState, PeerStates};
use super::record::{Phase, Record};
use super::report::join_command;
use super::{FileRestoreRequest, blocking, failed, refused};
use crate::etcd_commands::CommandError;
use crate::etcd_commands::file_check::{check_cluster, check_contents, check_kind};
use crate::etcd_commands::staging::{CurrentData, check_order, check_size, draft_order, read_live, verify_file};

#[derive(Debug)]
pub struct Plan {
    pub record: Record,
    pub current_revision: Option<i64>,
    pub peers: PeerStates,
    pub remarks: Vec<String>,
    /// This node already has the data of this restore.
    pub is_done: bool,
}

/// Plans a new restore, or this node's part in the restore of `code`.
pub async fn make_plan(
    host: &Arc<Host>,
    request: &Arc<FileRestoreRequest>,
    (file, code): (PathBuf, Option<JoinCode>),
    cancel: &CancellationToken,
) -> Result<Plan, CommandError> {
    check_kind(&file)?;
    check_node(host).await?;
    let (current, version) = fetch_current(host).await.unzip();
    let (node, request, stop) = (Arc::clone(host), Arc::clone(request), StopFlag::of(cancel));
    let mut plan = blocking(move || {
        let planner = Planner { host: &node, request: &request, file: &file, stop: stop.as_ref() };
        planner.plan(code, current, version.flatten())
    })
    .await?;
    plan.peers = PeerStates::fetch(host, &plan.record).await;
    let is_member = |name: &String| plan.record.order.members.iter().any(|member| member.name == *name);
    if let Some(name) = plan.peers.names(PeerState::Old).iter().find(|name| !plan.is_done && !is_member(name)) {
        return Err(refused(format!(
            "{name} is left out of this restore, but its etcd is running, so there would be two clusters. Nothing was \
             changed. Either include {name} in the restore, or shut it down first"
        )));
    }
    Ok(plan)
}

async fn check_node(host: &Host) -> Result<(), CommandError> {
    let (site, found) = (&host.site, host.site.node.discovery());
    if host.record.is_none() {
        refuse_while_busy(host.place())?;
        site.need_followed_manifests()?;
    }
    // Neither would keep the data from being replaced, but the control plane would not start afterwards.
    if let Some(problem) = found.twice.first().or(found.ended_certificates.as_ref()) {
        return Err(refused(problem));
    }
    if site.node.view.endpoint.is_none() {
        return Err(refused(found.problems.join("; ")));
    }
    if site.node.options.root.is_host()
        && let Some(obstacle) = find_kubelet_obstacle(&site.node.options.root).await.map_err(failed)?
    {
        return Err(refused(obstacle));
    }
    Ok(check_data_movable(host.place())?)
}

/// Asks the running etcd, because its database cannot be read reliably while it is being written.
async fn fetch_current(host: &Host) -> Option<(CurrentData, Option<EtcdMinorVersion>)> {
    let ask = async { fetch_member(&host.site.node.client().await.ok()?).await.ok() };
    let status = tokio::time::timeout(5 * ANSWERS_WITHIN, ask).await.ok()??;
    let members = |is_learner: bool| {
        let address =
            |member: &Member| MemberAddress { name: member.name.clone(), peer_urls: member.peer_urls.clone() };
        status.members.iter().filter(|member| member.is_learner == is_learner).map(address).collect()
    };
    let members = StoredMembership { voters: members(false), others: members(true), is_sure: true };
    Some((CurrentData { revision: status.revision, members }, EtcdMinorVersion::of_version(&status.version)))
}

/// The part of planning that reads files.
struct Planner<'p> {
    host: &'p Host,
    request: &'p FileRestoreRequest,
    file: &'p Path,
    stop: &'p AtomicBool,
}

impl Planner<'_> {
    fn plan(
        &self,
        code: Option<JoinCode>,
        current: Option<CurrentData>,
        version: Option<EtcdMinorVersion>,
    ) -> Result<Plan, CommandError> {
        let Self { host, request, file, stop } = *self;
        let (node, place) = (&host.site.node, host.place());
        let mut remarks = check_size(node, place, file)?;
        // A join code identifies the file by its SHA-256, so the file needs no checksum of its own.
        let proven =
            verify_file(file, request.options.skip_hash_check || code.is_some(), None, stop).map_err(|error| {
                match error {
                    FileRestoreError::Interrupted => failed("interrupted; nothing was changed"),
                    FileRestoreError::Unsound { .. } if code.is_some() => {
                        refused(format!("{error}. Copy the file from the first node again, and repeat this command"))
                    }
                    error => error.into(),
                }
            })?;
        let current = current.or_else(|| read_live(place, stop, &mut remarks));
        let mut listed = StoredMembership::read(&proven.database, None).voters;
        listed.sort_by(|one, other| one.name.cmp(&other.name));
        let (code, accepted) = match code {
            Some(code) => (code.clone(), code.allowances),
            None => (self.new_code(&proven, &listed, current.as_ref(), &mut remarks)?, Allowances::default()),
        };
        let snapshot = OrderSnapshot::of(&proven.sha256, proven.size, &proven.database);
        let order = code.order(snapshot, &listed).map_err(|error| refused(format!("{}: {error}", file.display())))?;
        let old_cluster = read_placed_cluster(place)?;
        let is_done = old_cluster == Some(order.cluster_id());
        let etcd_version = request.options.etcd_version.or(version).or_else(|| node.version_of_stopped_etcd());
        if !is_done {
            self.check_revision(&order, current.as_ref())?;
            let tool = check_order(node, place, &order, (file, &proven), etcd_version)?;
            find_restore_tool(&node.tools_dir, tool).map_err(FileRestoreError::NoTool)?;
            if !accepted.other_cluster {
                check_cluster(file, place, request.allow_other_cluster.as_deref())?;
            }
            remarks.extend(check_contents(file, node, accepted.unreadable_data || request.allow_unreadable_data)?);
            remarks.extend(file_alarm_warning(&proven.database));
        }
        // The members of another cluster may keep running.
        let in_file = if code.allowances.other_cluster { &[] } else { listed.as_slice() };
        let here = current.as_ref().map(|current| current.members.voters.as_slice()).unwrap_or_default();
        let record = Record {
            phase: Phase::Staging,
            // The old cluster's ID is included so that the code does not approve a second restore.
            approval_code: short_code(&hex::encode(Sha256::digest(
                format!("{} {} {:?}", order.snapshot.sha256, order.initial_cluster(), old_cluster.map(|id| id.0))
                    .as_bytes(),
            ))),
            join_code: code.to_string(),
            join_command: join_command(request, file, &code),
            file: file.to_owned(),
            cluster_members: request.cluster_members.clone(),
            lost: request.lost.clone(),
            peers: peers_of(&order.members, &place.own, [here, in_file]),
            order,
            old_cluster,
            etcd_version,
            data_dir: place.data_dir.clone(),
            manifest_dir: host.record.as_ref().map_or(&host.site.followed, |record| &record.manifest_dir).clone(),
            holds_pods: host.record.as_ref().is_some_and(|record| record.holds_pods),
        };
        let current_revision = current.map(|current| current.revision);
        Ok(Plan { record, current_revision, peers: PeerStates::default(), remarks, is_done })
    }

    fn new_code(
        &self,
        proven: &ProvenSnapshot,
        listed: &[MemberAddress],
        current: Option<&CurrentData>,
        remarks: &mut Vec<String>,
    ) -> Result<JoinCode, CommandError> {
        let Self { host, request, file, stop: _ } = *self;
        self.check_not_repeated(proven)?;
        self.check_lost(proven, current)?;
        let members = (request.cluster_members.as_slice(), request.lost.as_slice());
        let draft = draft_order(&host.site.node, host.place(), (file, proven), members, current, remarks);
        let draft = draft.map_err(|error| match error {
            FileRestoreError::Order(OrderError::NotTheFirst { first }) => refused(format!(
                "start this restore on {first}, the first member by name, so that two nodes cannot start different \
                 restores. It prints the command for this node. If {first} is permanently lost, add --lost {}",
                shell_word(&first)
            )),
            error => error.into(),
        })?;
        let allowances = Allowances {
            other_cluster: request.allow_other_cluster.is_some(),
            unreadable_data: request.allow_unreadable_data,
        };
        Ok(JoinCode::new(&draft, listed, rand::random(), allowances))
    }

    /// A command that is repeated from the shell's history must not discard the writes since the restore.
    fn check_not_repeated(&self, proven: &ProvenSnapshot) -> Result<(), CommandError> {
        let Some(last) = self.host.directory.read_finished() else { return Ok(()) };
        if self.request.options.replace_order
            || last.order.snapshot.sha256 != hex::encode(proven.sha256)
            || read_placed_cluster(self.host.place())? != Some(last.order.cluster_id())
        {
            return Ok(());
        }
        let mut message = format!(
            "this node was already restored from this file (restore {}), so nothing was changed. To restore it again \
             and lose the changes since then, add --replace-order",
            last.id()
        );
        if last.order.members.len() > 1 {
            message += &format!(". If another node has not joined yet, run there: {}", last.join_command);
        }
        Err(refused(message))
    }

    /// After a typo in `--lost`, the restored cluster would wait for a member that never comes.
    fn check_lost(&self, proven: &ProvenSnapshot, current: Option<&CurrentData>) -> Result<(), CommandError> {
        let manifest = read_manifest_beside(self.file, &proven.sha256).ok().flatten();
        let of_file = StoredMembership::read(&proven.database, manifest.as_ref());
        let lists = std::iter::once(&of_file).chain(current.map(|current| &current.members));
        let known: Vec<&MemberAddress> = lists.flat_map(|list| list.voters.iter().chain(&list.others)).collect();
        let is_known = |name: &&String| known.iter().any(|one| one.name == **name || is_among(name, &one.peer_urls));
        let Some(unknown) = self.request.lost.iter().find(|name| !is_known(name)) else { return Ok(()) };
        let label = |one: &&MemberAddress| if one.name.is_empty() { one.peer_urls.join(",") } else { one.name.clone() };
        let mut names: Vec<String> = known.iter().map(label).collect();
        names.sort();
        names.dedup();
        Err(refused(format!("--lost {unknown}: there is no such etcd member. The members are {}", names.join(", "))))
    }

    /// The first node chooses the revision alone, and may have missed an earlier restore.
    fn check_revision(&self, order: &FileOrder, current: Option<&CurrentData>) -> Result<(), CommandError> {
        let Some(CurrentData { revision, .. }) = current.filter(|current| current.revision > order.bump_to) else {
            return Ok(());
        };
        Err(refused(format!(
            "this node's etcd is at revision {revision}, but the restored cluster would start at {}, so clients would \
             miss changes. Nothing was changed on this node. Check that the join code is not from an earlier restore. \
             If it is current, run `echo {revision} > {}` on the first node, then cancel the restore and start it \
             again",
            order.bump_to,
            shell_word(self.host.site.node.state_dir.join("highest-revision")),
        )))
    }
}

/// The other members of the restored cluster, and the members of the `old` lists that it leaves out.
fn peers_of(members: &[MemberAddress], own: &MemberAddress, old: [&[MemberAddress]; 2]) -> Vec<MemberAddress> {
    let mut peers = members.to_vec();
    // The only member of a cluster is this node, even if it is listed under another name and address.
    for candidate in old.into_iter().filter(|list| list.len() > 1).flatten() {
        let has_address = |url: &String| candidate.peer_urls.iter().any(|other| is_same_host_and_port(url, other));
        let has_name = |peer: &MemberAddress| !peer.name.is_empty() && peer.name == candidate.name;
        if !peers.iter().any(|peer| has_name(peer) || peer.peer_urls.iter().any(has_address)) {
            peers.push(candidate.clone());
        }
    }
    peers.retain(|peer| peer.name != own.name);
    peers
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(name: &str, host: &str) -> MemberAddress {
        MemberAddress { name: name.to_owned(), peer_urls: vec![format!("https://{host}:2380")] }
    }

    #[test]
    fn lost_members_are_watched_once_and_this_node_never() {
        let all = [member("m0", "a"), member("m1", "b"), member("m2", "c")];
        let nameless = [member("old-name", "a"), member("", "b"), member("", "c")];
        assert_eq!(peers_of(&all, &all[0], [&all, &nameless]), all[1..]);
        assert_eq!(peers_of(&all[..1], &all[0], [&all, &nameless]), all[1..]);
        assert_eq!(peers_of(&all[..1], &all[0], [&[], &nameless]), nameless[1..]);
        assert!(peers_of(&all[..1], &all[0], [&[member("default", "localhost")], &[]]).is_empty());
    }
}
