//! What speaks against a restore, whoever plans it: the operator, which sees every master, or a human on one of them.
//! The master that looked at the backup finds the rest.
//!
//! The words may hold figures, but none that moves while nobody does anything: they are shown as they were when the
//! plan was made.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use lifeboat_crds::condition::find;
use lifeboat_crds::finding::FindingKind;
use lifeboat_crds::location::AccessMode;
use lifeboat_crds::order::{WAL_ROOM, room_needed};
use lifeboat_crds::restore::{AffectedVolumes, ClusterRestore, Finding, PlanReport, RestartKubelets, SafetyBackup};
use lifeboat_crds::{ConditionType, EtcdBackup, EtcdRestore, Quantity};

use super::ObservedRestore;
use super::lifetime::is_over;
use super::masters::{ListedMaster, RestoreParticipants, answering_member};
use super::settings::settings_finding;
use super::undo::is_safety_backup;
use super::versions::EtcdRelease;
use crate::assignment::has_fresh_agent;
use crate::conditions::{human_duration, is_true};
use crate::{TrackedAgent, after};

/// From this age on a backup is remarked upon.
pub(super) const OLD: SignedDuration = SignedDuration::from_hours(24);

/// What a plan rests on.
#[derive(Clone, Copy, Debug)]
pub struct PlanInput<'o> {
    pub request: &'o ClusterRestore,
    /// What one master found out.
    pub report: &'o PlanReport,
    /// What is known of each master.
    pub members: &'o [TrackedAgent],
    pub planner: PlanAuthor<'o>,
    pub now: Timestamp,
}

/// Who makes a plan, and so what else can be known.
#[derive(Clone, Copy, Debug)]
pub enum PlanAuthor<'o> {
    /// The operator, by all that the API tells.
    Operator(&'o ObservedRestore<'o>),
    /// A human on a master, without the API.
    Master {
        /// The masters called lost may be a quorum.
        lost_quorum_acknowledged: bool,
        /// The backup is a safety backup. The settings that it replaces are those that the undone restore reverted.
        is_undo: bool,
    },
}

impl PlanAuthor<'_> {
    /// Whether no approval helps against a finding. Without the API a restore may be the only way out: room and
    /// versions are left to the human there, for what does not fit is found as masters stage, or put back.
    pub(super) fn is_blocked_by(self, finding: &Finding) -> bool {
        let is_left_to_people = match self {
            Self::Operator(_) => false,
            Self::Master { .. } => {
                [FindingKind::NoRoom, FindingKind::VersionMismatch].map(FindingKind::as_str).contains(&&*finding.kind)
            }
        };
        finding.blocks() && !is_left_to_people
    }
}

/// Everything that was found.
pub(super) fn collect_findings(grounds: &PlanInput<'_>, masters: &RestoreParticipants<'_>) -> Vec<Finding> {
    let PlanInput { request, report, members, planner, now: _ } = grounds;
    let RestoreParticipants { taking_part, lost, findings } = masters;
    let mut all = report.findings.clone();
    all.extend(findings.iter().cloned());
    all.extend(nobody(taking_part));
    all.extend(unsettled(report, lost));
    all.extend(versions(&report.etcd_version, taking_part));
    all.extend(taking_part.iter().filter_map(|master| no_room(master, report.size_bytes)));
    all.extend(old_backup(grounds));
    all.extend(taking_part.iter().filter_map(|master| near_quota(master, report.size_bytes)));
    all.extend(no_safety(request));
    all.push(volumes(report.persistent_volumes.as_ref()));
    let lost_quorum = lost_quorum(taking_part.len(), lost.len());
    match planner {
        PlanAuthor::Operator(observed) => {
            if observed.restore.spec.allow_unreadable_data {
                all = all.into_iter().map(Finding::allowing_unreadable_data).collect();
            }
            let name = observed.restore.metadata.name.as_deref().unwrap_or_default();
            if !is_safety_backup(&observed.members, &report.backup.backup_id) {
                let reapply = format!("kubectl lifeboat restore reapply {name}");
                all.extend(settings_finding(&report.reverted_settings, &reapply));
            }
            all.extend(lost_quorum);
            all.extend(taking_part.iter().filter_map(unable));
            all.extend(lost.iter().filter_map(|lost| answering(lost, members)));
            all.extend(coordination(grounds, observed));
            all.extend(observed.others.iter().filter_map(other_restore_finding));
            all.extend(safety_backup(grounds, observed));
            all.extend(workers_by_hand(request, observed));
            all.extend(taking_part.iter().flat_map(|master| out_of_reach(master, grounds)));
        }
        PlanAuthor::Master { lost_quorum_acknowledged, is_undo } => {
            all.extend(lost_quorum.filter(|_| !lost_quorum_acknowledged));
            all.extend(settings_finding(&report.reverted_settings, "lifeboat restore reapply").filter(|_| !is_undo));
            all.push(unknown(taking_part));
        }
    }
    all
}

/// What only agents and the comparison that they make would tell.
fn unknown(taking_part: &[ListedMaster<'_>]) -> Finding {
    let others = taking_part.iter().filter(|master| !master.seen.is_some_and(has_fresh_agent));
    let others: Vec<&str> = others.map(|master| master.node.as_str()).collect();
    let mut words =
        "without the Kubernetes API, Lifeboat cannot determine which objects changed since the backup".to_owned();
    if !others.is_empty() {
        words += &format!(
            "; also unknown for {}: free disk space, etcd's quota and version, and whether anything prevents the node \
             from taking part in the restore",
            others.join(", ")
        );
    }
    Finding::new(FindingKind::Unknown, words)
}

fn nobody(taking_part: &[ListedMaster<'_>]) -> Option<Finding> {
    let words = "none of etcd's members can take part in the restore: check that etcd responds, and that the agents \
                 are running on the control-plane nodes";
    taking_part.is_empty().then(|| Finding::new(FindingKind::UnknownMember, words))
}

fn unable(master: &ListedMaster<'_>) -> Option<Finding> {
    let node = &master.node;
    if !master.seen.is_some_and(has_fresh_agent) {
        let words = format!(
            "the agent on {node} is not reporting: check that the node is up and that its agent pod is running. If the \
             node is destroyed, create the EtcdRestore again with {node} in spec.cluster.lost"
        );
        return Some(Finding::new(FindingKind::AgentSilent, words));
    }
    let obstacle = master.facts()?.restore_obstacle.as_ref()?;
    Some(Finding::new(FindingKind::MasterUnable, format!("{node}: {obstacle}")))
}

fn answering(lost: &ListedMaster<'_>, members: &[TrackedAgent]) -> Option<Finding> {
    answering_member(lost, members).map(|_| {
        let node = &lost.node;
        let words = format!(
            "{node} is listed in spec.cluster.lost, but an agent still reports for its member {}: create the \
             EtcdRestore again without this node in the list, or power off the node and wipe it",
            lost.listed.name
        );
        Finding::new(FindingKind::LostMasterAnswers, words)
    })
}

fn unsettled(report: &PlanReport, lost: &[ListedMaster<'_>]) -> Vec<Finding> {
    let is_lost = |name: &str| lost.iter().any(|lost| lost.listed.name == name);
    let staying = report.members.iter().filter(|listed| listed.name.is_empty() || !is_lost(&listed.name));
    let words = staying.filter_map(|listed| {
        let urls = listed.peer_urls.join(", ");
        let name = &listed.name;
        if name.is_empty() {
            return Some(format!(
                "a member with peer URL {urls} was added to etcd but never started: start the member, or remove it"
            ));
        }
        if listed.is_learner {
            return Some(format!(
                "member {name} is a learner: promote it, or remove it. If etcd is not serving, run `lifeboat restore \
                 plan` on a control-plane node with --cluster-member NAME=PEERURL for each member"
            ));
        }
        (listed.peer_urls.len() != 1).then(|| {
            format!(
                "member {name} has {} peer URLs ({urls}), but this kind of restore supports only one per member. \
                 Reduce them to one with `etcdctl member update`, or run `lifeboat etcd restore --file` on every \
                 control-plane node: that command accepts several (--member {name}=URL,URL)",
                listed.peer_urls.len()
            )
        })
    });
    words.map(|words| Finding::new(FindingKind::MemberNotSettled, words)).collect()
}

fn lost_quorum(taking_part: usize, lost: usize) -> Option<Finding> {
    let all = taking_part + lost;
    (lost > all / 2).then(|| {
        let words = format!(
            "{lost} of {all} members are listed as lost, which is enough for a quorum: if they start again with their \
             data, two separate etcd clusters will run. You can start such a restore only on a control-plane node: \
             begin with `lifeboat restore plan --acknowledge-lost-quorum`"
        );
        Finding::new(FindingKind::LostQuorum, words)
    })
}

fn versions(backup: &str, taking_part: &[ListedMaster<'_>]) -> Vec<Finding> {
    let mut words = Vec::new();
    let mut lines = BTreeSet::new();
    for master in taking_part.iter().filter(|master| master.seen.is_some_and(has_fresh_agent)) {
        let Some(facts) = master.facts() else { continue };
        let Some(line) = facts.version.as_deref().and_then(EtcdRelease::of) else {
            words.push(format!("the etcd version on {} is unknown", master.node));
            continue;
        };
        lines.insert(line);
        if !facts.tool_versions.contains_key(&line.to_string()) {
            words.push(format!(
                "{} runs etcd {line} but has no etcdutl of that minor version: run `lifeboat install` on that node, or \
                 set agent.hostTools in the chart's values",
                master.node
            ));
        }
    }
    if lines.len() > 1 {
        let list: Vec<String> = lines.iter().map(ToString::to_string).collect();
        words.push(format!(
            "the control-plane nodes run different minor versions of etcd ({}): finish the upgrade first",
            list.join(", ")
        ));
    }
    match EtcdRelease::of(backup) {
        Some(data) => words.extend(lines.iter().filter(|line| !line.reads(data)).map(|line| {
            format!(
                "the backup was taken with etcd {backup}, but the control-plane nodes run {line}: etcd can only read \
                 data from the same or the previous minor version"
            )
        })),
        None => words.push(format!("the backup's etcd version ({backup:?}) is not a valid version number")),
    }
    words.into_iter().map(|words| Finding::new(FindingKind::VersionMismatch, words)).collect()
}

fn no_room(master: &ListedMaster<'_>, size: i64) -> Option<Finding> {
    let free = master.facts()?.free_bytes.as_ref()?.data_dir?;
    let [size, free] = [size, free].map(|bytes| u64::try_from(bytes).unwrap_or(0));
    (free < room_needed(size)).then(|| {
        let [needed, size, wal, free] = [room_needed(size), size, WAL_ROOM, free].map(Quantity::human);
        let words = format!(
            "{}: etcd's data volume needs {needed} of free space (twice the snapshot size of {size}, plus {wal}), but \
             only {free} is free. Run `lifeboat restore cleanup` on that node to see the old data that earlier \
             restores left there",
            master.node,
        );
        Finding::new(FindingKind::NoRoom, words)
    })
}

/// Whether order, marks and decision can lie where they are to.
fn coordination(grounds: &PlanInput<'_>, observed: &ObservedRestore<'_>) -> Option<Finding> {
    let named = grounds.request.coordination_ref.as_ref().map(|named| &named.name);
    let name = named.unwrap_or(&grounds.report.backup.location);
    let Some(location) = observed.locations.get(name) else {
        let words = format!(
            "location {name}, through which the nodes coordinate the restore, does not exist: create the \
             EtcdBackupLocation"
        );
        return Some(Finding::new(FindingKind::CannotCoordinate, words));
    };
    let status = location.status.as_ref();
    let is_writable = status.is_some_and(|status| is_true(&status.conditions, ConditionType::Writable));
    let why = match location.spec.access_mode {
        AccessMode::ReadOnly => "is ReadOnly",
        AccessMode::ReadWrite if !is_writable => "is not writable right now",
        AccessMode::ReadWrite if status.and_then(|status| status.conditional_writes) != Some(true) => {
            "is not verified to support conditional writes (create only if absent, even with concurrent requests)"
        }
        AccessMode::ReadWrite => return None,
    };
    let refusal = status.and_then(|status| find(&status.conditions, ConditionType::Writable));
    let refusal = refusal.filter(|_| !is_writable && location.spec.access_mode == AccessMode::ReadWrite);
    let cause = refusal.map(|refusal| format!(", or fix the location: {}", refusal.message)).unwrap_or_default();
    let words = format!(
        "location {name} {why}, so the nodes cannot coordinate the restore through it: specify another location in \
         spec.cluster.coordinationRef{cause}"
    );
    Some(Finding::new(FindingKind::CannotCoordinate, words))
}

pub(super) fn other_restore_finding(other: &EtcdRestore) -> Option<Finding> {
    let conditions = &other.status.as_ref()?.conditions;
    let is_under_way = is_true(conditions, ConditionType::Approved) && !is_over(conditions);
    let name = other.metadata.name.as_deref().unwrap_or_default();
    is_under_way.then(|| Finding::new(FindingKind::AnotherRestore, format!("restore {name} is in progress")))
}

fn old_backup(grounds: &PlanInput<'_>) -> Option<Finding> {
    let taken = grounds.report.backup.time.as_ref()?.0;
    (after(taken, OLD) <= grounds.now).then(|| {
        let age = human_duration(grounds.now.duration_since(taken));
        Finding::new(FindingKind::OldBackup, format!("the backup is {age} old"))
    })
}

fn safety_backup(grounds: &PlanInput<'_>, observed: &ObservedRestore<'_>) -> Option<Finding> {
    let backup = &grounds.report.backup;
    let status = |record: &EtcdBackup| record.status.clone().unwrap_or_default();
    let is_planned = |record: &EtcdBackup| {
        status(record).backup_id.as_ref() == Some(&backup.backup_id) && record.spec.location_ref.name == backup.location
    };
    let time = |record: &EtcdBackup| status(record).start_time.map(|time| time.0);
    let safety = || observed.backups.iter().filter(|record| record.is_safety());
    let newest = safety().max_by_key(|record| time(record));
    let newer = newest.filter(|newest| time(newest) > backup.time.as_ref().map(|time| time.0));
    let newer = newer.and_then(|newer| newer.metadata.name.as_deref());
    safety_backup_finding(safety().any(|record| is_planned(record)), newer)
}

/// What a restore saved of the state that it replaced: that it is restored, or that one is newer than what is.
pub fn safety_backup_finding(is_planned: bool, newer: Option<&str>) -> Option<Finding> {
    let words = if is_planned {
        "this is the safety backup of an earlier restore: it brings back the state from just before that restore"
            .to_owned()
    } else {
        let newer = newer?;
        format!(
            "{newer} is newer: it is the safety backup of the state that an earlier restore replaced. To return to \
             that state, specify that backup instead"
        )
    };
    Some(Finding::new(FindingKind::SafetyBackup, words))
}

/// From this part of its quota on a restored database is defragmented, and may be full all the same.
const NEAR_QUOTA_PERCENT: u64 = 80;

/// What is to be known before a database of this size is restored below this quota; nothing where it is far from it.
pub fn near_quota_warning(size: u64, quota: u64) -> Option<String> {
    (size > quota / 100 * NEAR_QUOTA_PERCENT).then(|| {
        format!(
            "the backup's database size is {}, and etcd's quota is {}: if the restored data fills the quota, etcd \
             accepts no writes. Before you restore, increase --quota-backend-bytes in etcd's manifest on every \
             control-plane node",
            Quantity::human(size),
            Quantity::human(quota)
        )
    })
}

fn near_quota(master: &ListedMaster<'_>, size: i64) -> Option<Finding> {
    let quota = master.facts()?.quota.as_ref()?.bytes().filter(|quota| *quota > 0)?;
    let words = near_quota_warning(u64::try_from(size).unwrap_or(0), quota)?;
    Some(Finding::new(FindingKind::NearQuota, format!("{}: {words}", master.node)))
}

fn no_safety(request: &ClusterRestore) -> Option<Finding> {
    match request.safety_backup {
        SafetyBackup::Skip => {
            let words = "no safety backup of the current state will be taken: after the restore, only the old data \
                         that is kept on each control-plane node can bring that state back";
            Some(Finding::new(FindingKind::NoSafetyBackup, words))
        }
        SafetyBackup::Required | SafetyBackup::BestEffort => None,
    }
}

fn workers_by_hand(request: &ClusterRestore, observed: &ObservedRestore<'_>) -> Option<Finding> {
    match request.restart_kubelets {
        RestartKubelets::All if !observed.may_restart_workers => {
            let words = "spec.cluster.restartKubelets is All, but the operator is not allowed to restart kubelets on \
                         worker nodes: set workers.restart.enabled in the chart's values, or restart them manually \
                         after the restore, one at a time. status.workers shows which workers have reconnected";
            Some(Finding::new(FindingKind::WorkersByHand, words))
        }
        RestartKubelets::All | RestartKubelets::ControlPlane | RestartKubelets::None => None,
    }
}

/// Locations of this restore that the executor on a master would not reach.
fn out_of_reach(master: &ListedMaster<'_>, grounds: &PlanInput<'_>) -> Vec<Finding> {
    let meeting = grounds.request.coordination_ref.as_ref().map(|named| &named.name);
    let is_used = |name: &String| *name == grounds.report.backup.location || Some(name) == meeting;
    let locations = master.facts().into_iter().flat_map(|facts| &facts.unreachable_locations);
    let used = locations.filter(|location| is_used(&location.name));
    used.map(|location| Finding::new(FindingKind::NeedsApi, format!("{}: {}", master.node, location.message))).collect()
}

fn volumes(volumes: Option<&AffectedVolumes>) -> Finding {
    let words = "persistent volumes are not restored: their contents stay as they are now";
    let more = volumes.map(|AffectedVolumes { missing_after, reappear }| {
        format!(
            "; {} created since the backup will be unknown to Kubernetes, and {} deleted since the backup will come \
             back as objects only (see plan.persistentVolumes)",
            missing_after.len(),
            reappear.len()
        )
    });
    Finding::new(FindingKind::Volumes, format!("{words}{}", more.unwrap_or_default()))
}
