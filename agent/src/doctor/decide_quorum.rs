//! The decision if this node sees no quorum. It may be the node that is cut off, so every restore has a condition that
//! the administrator must check on the other nodes. Pure.

use std::cmp::Reverse;

use lifeboat_master::data_volume::layout::database_in;
use lifeboat_master::host::shell_words::shell_word;

use super::decide::{OVERVIEW, RESTORE, certificate_rejected};
use super::decide_cluster::{check_mount, data_problem, doctor_with_endpoint};
use super::diagnosis::Effect::{KeepsData, RestoresBackup, RestoresOwnData, SavesData};
use super::diagnosis::{Diagnosis, DiagnosisName as Name};
use super::observation::{Database, MemberState, Observation, Peer, describe_state, list};

const QUORUM_IS_LOST: &str = "how-to/restore-all-masters.md#quorum-is-lost";

pub(super) fn decide_without_quorum(seen: &Observation) -> Diagnosis {
    for peer in &seen.peers {
        if let MemberState::Rejected(reason) = &peer.state {
            return certificate_rejected(seen, &format!("the member {}", peer.name), reason)
                .say("Also run `lifeboat doctor` on that node: one of its certificates may have expired.");
        }
    }
    let (survivors, lost): (Vec<&Peer>, Vec<&Peer>) =
        seen.peers.iter().partition(|peer| peer.state.cluster().is_some() && !seen.is_foreign(peer));
    // A running etcd can still send a snapshot of a file that was deleted.
    if !seen.data.has_database() && seen.local.status().is_none() {
        return without_data(seen, &survivors);
    }
    let is_running = seen.local != MemberState::Down;
    let voters = |peers: &[&Peer]| peers.iter().filter(|peer| !peer.is_learner).count();
    let could_elect = !seen.data.is_broken() && 1 + voters(&survivors) > voters(&lost);
    let own = data_problem(seen)
        .map_or_else(|| format!("This node's etcd member {}.", describe_state(&seen.local)), |(_, finding)| finding);
    let finding = format!("{own} {}", seen.describe_peers());
    let log = seen.log_command("etcd");
    if could_elect && is_running {
        return Diagnosis::new(Name::NoLeader, OVERVIEW, finding)
            .say("Enough members are running for quorum, so do not restore. They may still be starting.")
            .say("If this lasts, check the disks, and the network and peer certificates between the nodes.")
            .run("Run", KeepsData, log);
    }
    let diagnosis = if is_running {
        Diagnosis::new(Name::QuorumLost, QUORUM_IS_LOST, finding)
            .say("Quorum is lost, or this node is cut off from the others. It has data: do not use an older backup.")
    } else {
        let diagnosis = Diagnosis::new(Name::EtcdDown, QUORUM_IS_LOST, finding)
            .say("No member that this node can reach has quorum. This node has data: do not use an older backup.");
        check_mount(seen, diagnosis).run("To find out why etcd does not start, run", KeepsData, log)
    };
    let lost_names = list(lost.iter().map(|peer| peer.name.as_str()));
    let diagnosis = diagnosis.say_if(
        !lost.is_empty(),
        format!("First start or reconnect {lost_names}, and run `lifeboat doctor` there. That loses nothing."),
    );
    if let Some(better) = better_survivor(seen, &survivors) {
        return diagnosis
            .say(format!("If that fails, run `lifeboat doctor` on {better} to restore from that node's data."));
    }
    let condition = if lost.is_empty() {
        "Only if etcd cannot be started, restore from this node's data.".to_owned()
    } else {
        format!("Only if {lost_names} will never come back, keep them powered off and restore from this node's data.")
    };
    let unknown = survivors.iter().filter(|peer| peer.state.status().is_none() || seen.own_revision().is_none());
    let unknown = list(unknown.map(|peer| peer.name.as_str()));
    let wal = if seen.local.cluster().is_none() {
        " After a crash, a copy of its database may lack the last writes until etcd has started once and replayed its WAL."
    } else {
        ""
    };
    let mut diagnosis = diagnosis.say(condition + wal).say_if(
        !unknown.is_empty(),
        format!(
            "Compare `lifeboat status` here and on {unknown}: continue only on the node with the highest revision."
        ),
    );
    let (lead, command) = if seen.node.is_kublr {
        diagnosis.page = "how-to/kublr-by-hand.md#restore-from-a-file";
        ("Then stop Kublr's services as the manual describes, and run", "etcd restore --perform")
    } else {
        ("Then", "restore create")
    };
    let mut restore = format!("{command} --file {}", shell_word(&seen.node.rescue_file));
    if seen.local.status().is_none() {
        restore += " --skip-hash-check";
    }
    restore.extend(lost.iter().map(|peer| format!(" --lost {}", shell_word(&peer.name))));
    diagnosis.run("Run", SavesData, save_command(seen)).run(lead, RestoresOwnData, seen.lifeboat(&restore))
}

/// A survivor whose data is at least as new as this node's. Of equal survivors, all choose the first by name.
fn better_survivor<'s>(seen: &Observation, survivors: &[&'s Peer]) -> Option<&'s str> {
    let responding = survivors.iter().filter_map(|peer| {
        let status = peer.state.status().filter(|status| !status.is_learner)?;
        Some((status.revision, Reverse(peer.name.as_str())))
    });
    let (revision, Reverse(name)) = responding.max()?;
    let own = seen.own_revision()?;
    // A survivor that cannot ask this member for its revision does not defer to it.
    let wins_tie = seen.local.status().is_none() || name < seen.node.name.as_str();
    (revision > own || (revision == own && wins_tie)).then_some(name)
}

/// An etcd that started without quorum sends no snapshot, but it does not write to its database either.
pub(super) fn save_command(seen: &Observation) -> String {
    let file = shell_word(&seen.node.rescue_file);
    match seen.local.status() {
        Some(_) => seen.lifeboat(&format!("etcd backup --without-leader --file {file}")),
        None => format!("install -m 600 {} {file}", shell_word(database_in(&seen.node.data_dir))),
    }
}

fn without_data(seen: &Observation, survivors: &[&Peer]) -> Diagnosis {
    let own = data_problem(seen).map(|(_, finding)| finding).unwrap_or_default();
    let finding = format!("{own} {}", seen.describe_peers());
    let best = survivors.iter().max_by_key(|peer| (peer.state.status().map(|own| own.revision), Reverse(&peer.name)));
    if let Some(peer) = best {
        return check_mount(seen, Diagnosis::new(Name::DataOnOtherNode, QUORUM_IS_LOST, finding))
            .say("No member that this node can reach has quorum, so this member cannot be repaired yet.")
            .say(format!(
                "Do not restore a backup: {0} may have newer data. Run `lifeboat doctor` on {0}.",
                peer.name
            ));
    }
    let diagnosis = check_mount(seen, Diagnosis::new(Name::NoUsableData, RESTORE, finding));
    let diagnosis = if seen.peers.is_empty() {
        diagnosis.run("If there are other control-plane nodes, run", KeepsData, doctor_with_endpoint(seen))
    } else {
        let names = list(seen.peers.iter().map(|peer| peer.name.as_str()));
        diagnosis
            .say(format!("First run `lifeboat doctor` on {names}: this node cannot see whether their data is intact."))
    };
    let has_no_data = seen.data.cluster.is_none() || seen.data.database == Database::Missing;
    restore_backup(seen, diagnosis, has_no_data).say_if(
        !seen.peers.is_empty(),
        "Add --lost NAME for each destroyed node, and --acknowledge-lost-quorum if half or more are destroyed.",
    )
}

pub(super) fn restore_backup(seen: &Observation, diagnosis: Diagnosis, has_no_data: bool) -> Diagnosis {
    let without_data = if has_no_data { " --without-data" } else { "" };
    let diagnosis = diagnosis.say("Only if no node has intact data, restore a backup. All later changes are lost.");
    seen.with_location(diagnosis, |diagnosis, location| {
        diagnosis.run("Run", RestoresBackup, seen.lifeboat(&format!("restore create latest{location}{without_data}")))
    })
}
