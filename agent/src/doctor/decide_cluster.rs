//! The decision if some member has quorum. A backup is never the fix for that, unless the cluster is empty. Pure.

use lifeboat_crds::Quantity;
use lifeboat_etcd::quota::is_full;
use lifeboat_etcd::status::MemberStatus;

use super::decide::{ONE_MEMBER, OVERVIEW, RESTORE, move_back};
use super::decide_quorum::{decide_without_quorum, restore_backup, save_command};
use super::diagnosis::Effect::{KeepsData, RemovesPeer, RepairsMember, SavesData};
use super::diagnosis::{Diagnosis, DiagnosisName as Name};
use super::observation::{ApiServer, Database, MemberState, Observation, Peer, Wal, describe_state, list};

const ALARMS: &str = "how-to/alarms.md";

pub(super) fn decide_cluster(seen: &Observation) -> Diagnosis {
    if let Some(diagnosis) = two_clusters(seen) {
        return diagnosis;
    }
    // A learner has no member list.
    let voter = seen.local.serving().or_else(|| Some(seen.serving_peer(false)?.1));
    let learner = seen.local.status().filter(|status| status.has_leader());
    let Some(cluster) = voter.or(learner) else { return decide_without_quorum(seen) };
    alarm(seen, cluster)
        .or_else(|| broken_member(seen, cluster))
        .or_else(|| empty_cluster(seen, cluster))
        .or_else(|| api_server(seen))
        .or_else(|| unhealthy_peers(seen))
        .or_else(|| almost_full(seen, cluster))
        .unwrap_or_else(|| healthy(seen))
}

/// Revisions tell which of two clusters is the real one: a restore raises them, and an empty member starts at 1.
fn two_clusters(seen: &Observation) -> Option<Diagnosis> {
    if seen.own_cluster().is_none() {
        let (peer, cluster) = seen.serving_peer(false)?;
        let mut clusters = seen.peers.iter().filter_map(|peer| peer.state.cluster());
        return clusters.any(|id| id != cluster.cluster_id).then(|| split_cluster(peer, cluster));
    }
    let (peer, other) = seen.serving_peer(true)?;
    let is_alone = seen.local.serving().is_some_and(|own| own.members.len() == 1);
    if !is_alone && (seen.local.serving().is_some() || seen.serving_peer(false).is_some()) {
        // This node's cluster has quorum, so the fault is on the peer.
        return None;
    }
    let own_peers = seen.peers.iter().filter(|peer| !seen.is_foreign(peer));
    let revisions = own_peers.filter_map(|peer| Some(peer.state.status()?.revision)).chain(seen.own_revision());
    let is_behind = match revisions.max() {
        Some(revision) => revision < other.revision && (seen.own_revision().is_some() || !seen.data.has_database()),
        None => !seen.data.has_database() && other.members.len() > 1,
    };
    if is_behind && (!is_alone || seen.is_listed_by(other)) {
        let finding = format!("This node's etcd belongs to a different cluster than {}, which is serving.", peer.name);
        let diagnosis = Diagnosis::new(Name::MemberInOtherCluster, ONE_MEMBER, finding)
            .say("This node started with an empty data directory or missed a restore. Keep clients away from it.");
        return Some(repair(seen, other, diagnosis));
    }
    // A peer that was wiped and now runs alone counts as lost.
    let is_wiped_peer = !is_alone && other.members.len() == 1 && seen.own_revision().is_some();
    (!is_wiped_peer).then(|| split_cluster(peer, other))
}

fn split_cluster(peer: &Peer, other: &MemberStatus) -> Diagnosis {
    let finding = "The control-plane nodes belong to different etcd clusters.";
    Diagnosis::new(Name::SplitCluster, "how-to/after-a-restore.md", finding)
        .say(format!("{} serves cluster {} at revision {}.", peer.name, other.cluster_id, other.revision))
        .say("This node cannot tell which cluster has the right data. Do not repair or restore this node yet.")
        .run("Run on every control-plane node", KeepsData, "lifeboat status")
        .say("The right cluster normally has the highest revision. Check its objects with kubectl.")
        .say("Then use `lifeboat member repair` on each node outside the right cluster. That node's data is lost.")
}

fn alarm(seen: &Observation, cluster: &MemberStatus) -> Option<Diagnosis> {
    let is_raised = |kind: &str| cluster.alarms.iter().any(|alarm| alarm.kind == kind);
    let is_corrupt = is_raised("CORRUPT");
    let diagnosis = if is_corrupt {
        Diagnosis::new(
            Name::CorruptAlarm,
            ALARMS,
            "etcd has raised the CORRUPT alarm: its members have different data.",
        )
        .say("etcd rejects writes. The alarm does not reliably name the wrong member, so compare the members first.")
    } else if is_raised("NOSPACE") {
        Diagnosis::new(Name::NoSpaceAlarm, ALARMS, "etcd has raised the NOSPACE alarm: the database reached its quota.")
            .say("etcd rejects writes until the alarm is cleared. No data is lost, and you do not need a restore.")
    } else {
        return None;
    };
    if seen.local.serving().is_none() {
        let peer = seen.serving_peer(false).map_or("another node", |(peer, _)| peer.name.as_str());
        let state = describe_state(&seen.local);
        return Some(diagnosis.say(format!("This node's member {state}. Run `lifeboat doctor` on {peer} first.")));
    }
    Some(if is_corrupt {
        let compare = format!("etcdctl endpoint hashkv --cluster --rev {} -w table", cluster.revision);
        with_etcdctl(seen, diagnosis)
            .run("Then", KeepsData, compare)
            .say("If exactly one member differs, follow the manual to clear the alarm and repair that member.")
    } else {
        reclaim_space(seen, cluster, diagnosis)
            .run("Then", KeepsData, "etcdctl alarm disarm")
            .say("If the alarm returns, delete objects that you do not need, or increase --quota-backend-bytes.")
    })
}

fn with_etcdctl(seen: &Observation, diagnosis: Diagnosis) -> Diagnosis {
    diagnosis.run("Run", KeepsData, format!("etcdctl() {{ {} \"$@\"; }}", seen.node.etcdctl))
}

fn reclaim_space(seen: &Observation, cluster: &MemberStatus, diagnosis: Diagnosis) -> Diagnosis {
    with_etcdctl(seen, diagnosis)
        .run(
            "Then (ignore \"has been compacted\")",
            KeepsData,
            format!("etcdctl compact --physical {}", cluster.revision),
        )
        .run("Then (pauses each member in turn)", KeepsData, "etcdctl defrag --cluster")
}

/// The name and the sentence for data that etcd cannot start from.
pub(super) fn data_problem(seen: &Observation) -> Option<(Name, String)> {
    let directory = seen.node.data_dir.display();
    Some(match (&seen.data.database, seen.data.wal) {
        (Database::Damaged(_), _) => (Name::DatabaseDamaged, "This node's etcd database is damaged.".to_owned()),
        (Database::Missing, _) => (Name::DataMissing, format!("This node's etcd data is missing from {directory}.")),
        (_, Wal::Missing) => (Name::WalDamaged, "This node's etcd write-ahead log (WAL) is missing.".to_owned()),
        (_, Wal::Damaged) => (Name::WalDamaged, "This node's etcd write-ahead log (WAL) is damaged.".to_owned()),
        (_, Wal::Present) => return None,
    })
}

pub(super) fn check_mount(seen: &Observation, diagnosis: Diagnosis) -> Diagnosis {
    let is_missing = seen.data.database == Database::Missing || seen.data.wal == Wal::Missing;
    diagnosis.say_if(is_missing, "If etcd's data or WAL is on a separate disk, first check that the disk is mounted.")
}

fn broken_member(seen: &Observation, cluster: &MemberStatus) -> Option<Diagnosis> {
    let begin = |name, finding: &str| Diagnosis::new(name, ONE_MEMBER, format!("{finding} {}", seen.describe_peers()));
    let is_serving = seen.local.serving().is_some();
    if let Some((name, finding)) = data_problem(seen) {
        let diagnosis = check_mount(seen, begin(name, &finding));
        if seen.serving_peer(false).is_none() || (is_serving && cluster.members.len() < 3) {
            let warning = "etcd still runs, but cannot start again, and too few other members serve to repair it.";
            return Some(diagnosis.say(warning).run("Do not restart etcd. Run now", SavesData, save_command(seen)));
        }
        return Some(repair(seen, cluster, diagnosis));
    }
    if is_serving {
        return None;
    }
    let log = seen.log_command("etcd");
    Some(match seen.local.status() {
        Some(own) if own.has_leader() => {
            begin(Name::MemberCatchingUp, "This node's etcd member is a learner: it copies data and has no vote yet.")
                .say("Wait for the command that added it. If that command was interrupted, run it again.")
                .run("If this does not finish, run", KeepsData, log)
        }
        _ if !seen.is_listed_by(cluster) => {
            repair(seen, cluster, begin(Name::MemberRemoved, "The etcd cluster does not list this node as a member."))
        }
        Some(_) => begin(Name::MemberIsolated, "This node's etcd member has no leader, but the cluster has quorum.")
            .say("Do not restore a backup. Check the network, firewall and peer certificates between the nodes.")
            .say(format!("The other members must be able to reach {}.", seen.node.peer_urls.join(" or ")))
            .run("Run", KeepsData, log),
        None => {
            let finding = format!("This node's etcd member {}.", describe_state(&seen.local));
            let diagnosis = begin(Name::MemberDown, &finding)
                .say("No damage was found in its data. It may be starting, or it may be misconfigured.")
                .run("Run", KeepsData, log);
            if !seen.unhealthy_members(cluster).is_empty() {
                return Some(diagnosis);
            }
            diagnosis.run("Only if the log shows a panic or damaged data, run", RepairsMember, seen.repair_command())
        }
    })
}

/// Adds the repair from `cluster`, or what must be fixed before it.
fn repair(seen: &Observation, cluster: &MemberStatus, diagnosis: Diagnosis) -> Diagnosis {
    let unhealthy = seen.unhealthy_members(cluster);
    if !unhealthy.is_empty() {
        return diagnosis.say("The cluster has quorum, so do not restore a backup.").say(format!(
            "A repair needs all other members. First run `lifeboat doctor` on {}. If a machine is permanently lost, \
             remove its member: see docs/how-to/one-machine.md.",
            list(unhealthy)
        ));
    }
    let is_other_cluster = seen.own_cluster().is_some_and(|own| own != cluster.cluster_id);
    let diagnosis = if seen.is_listed_by(cluster) && !is_other_cluster {
        diagnosis.say("A repair copies the data from the other members. Nothing is lost.")
    } else {
        let members = list(cluster.members.iter().map(|member| member.name.as_str()));
        let revision = cluster.revision;
        diagnosis.say(format!(
            "A repair replaces this node's data with that of the cluster of {members} (revision {revision})."
        ))
    };
    if is_other_cluster && seen.data.has_database() {
        let diagnosis = diagnosis.run("To keep a copy, run", SavesData, save_command(seen));
        return diagnosis.run("Then", RepairsMember, seen.repair_command());
    }
    diagnosis.run("Run", RepairsMember, seen.repair_command())
}

/// On the node that `kubeadm init` created, etcd starts a new cluster in an empty directory without any error.
fn empty_cluster(seen: &Observation, cluster: &MemberStatus) -> Option<Diagnosis> {
    (seen.has_no_nodes && cluster.members.len() == 1).then(|| {
        let finding =
            "This node's etcd runs alone and has no Node objects. It probably started with an empty directory.";
        let diagnosis = Diagnosis::new(Name::EmptyCluster, RESTORE, finding)
            .say("If etcd's data is on a separate disk, first check that the disk is mounted.")
            .run("If there are other control-plane nodes, run", KeepsData, doctor_with_endpoint(seen));
        restore_backup(seen, diagnosis, true)
    })
}

pub(super) fn doctor_with_endpoint(seen: &Observation) -> String {
    seen.lifeboat("doctor --endpoint https://OTHER-NODE:2379")
}

fn api_server(seen: &Observation) -> Option<Diagnosis> {
    if let Some(moved) = &seen.moved_others {
        let names = list(moved.files.iter().filter_map(|file| file.file_stem()?.to_str()));
        let finding = format!("etcd is serving, but {} has no manifest for {names}.", moved.directory.display());
        let diagnosis = Diagnosis::new(Name::ManifestMoved, OVERVIEW, finding)
            .say("If you stopped these pods for a restore or a repair, finish that procedure first.");
        return Some(move_back(diagnosis, moved));
    }
    let state = match seen.api_server {
        ApiServer::Absent | ApiServer::Ready => return None,
        ApiServer::NotReady => "is not ready",
        ApiServer::Down => "is not running",
    };
    let diagnosis = Diagnosis::new(Name::ApiServerDown, OVERVIEW, format!("The API server on this node {state}."))
        .say(format!("etcd is serving, so do not restore a backup. {}", seen.describe_peers()))
        .say("If you have just fixed or restarted this node, wait a few minutes and run `lifeboat doctor` again.")
        .run("Otherwise, read the API server's log", KeepsData, seen.log_command("kube-apiserver"));
    Some(diagnosis)
}

fn unhealthy_peers(seen: &Observation) -> Option<Diagnosis> {
    let is_unhealthy = |peer: &&Peer| peer.state.serving().is_none() || seen.is_foreign(peer);
    let unhealthy: Vec<&Peer> = seen.peers.iter().filter(is_unhealthy).collect();
    if unhealthy.is_empty() {
        return None;
    }
    let finding = format!("This node's etcd member is serving, and etcd has quorum. {}", seen.describe_peers());
    let names = list(unhealthy.iter().map(|peer| peer.name.as_str()));
    let diagnosis = Diagnosis::new(Name::PeerUnhealthy, "how-to/one-machine.md", finding)
        .say(format!("Do not restore a backup. Run `lifeboat doctor` on {names}; start the machine if it is off."));
    Some(match unhealthy[..] {
        [Peer { name, id: Some(id), state: MemberState::Down | MemberState::Unreachable, .. }] => {
            let condition = format!("Only if {name} is permanently lost, remove its member and join a new machine.");
            with_etcdctl(seen, diagnosis.say(condition)).run("Then", RemovesPeer, format!("etcdctl member remove {id}"))
        }
        _ => diagnosis.say("If a machine is permanently lost, replace it as the manual describes."),
    })
}

fn almost_full(seen: &Observation, own: &MemberStatus) -> Option<Diagnosis> {
    is_full(own, seen.node.quota).then(|| {
        let (size, used) = (Quantity::human(own.db_size), Quantity::human(own.db_size_in_use));
        let finding = format!("etcd's database is close to its quota: {size}, of which {used} is in use.");
        let diagnosis = Diagnosis::new(Name::DatabaseAlmostFull, ALARMS, finding)
            .say("etcd rejects writes when the database reaches the quota.");
        reclaim_space(seen, own, diagnosis)
            .say("If that is not enough, delete objects that you do not need, or increase --quota-backend-bytes.")
    })
}

fn healthy(seen: &Observation) -> Diagnosis {
    let api_server = if seen.api_server == ApiServer::Ready { "is ready" } else { "is not configured on this node" };
    let finding = format!("This node is healthy: etcd is serving. {}", seen.describe_peers());
    let alone = format!("If other members should be running, check with `{}`.", doctor_with_endpoint(seen));
    Diagnosis::new(Name::Healthy, OVERVIEW, finding)
        .say_if(seen.peers.is_empty(), "etcd has no redundancy. To add nodes, see docs/how-to/one-machine.md.")
        .say_if(seen.peers.is_empty(), alone)
        .say(format!("The API server {api_server}. To check Lifeboat and its backups, use `kubectl lifeboat doctor`."))
        .say("To recover a deleted object or namespace, use `kubectl lifeboat recover`.")
        .say("To return the whole cluster to an earlier state, use `kubectl lifeboat restore create`.")
}
