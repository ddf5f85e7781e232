//! The decision: a table of situations, and the safety rules for arbitrary observations.

use std::path::Path;

use jiff::Timestamp;
use lifeboat_cli::health::is_well;
use lifeboat_etcd::status::{EtcdAlarm, EtcdClusterId, EtcdMemberId, Member, MemberStatus};
use lifeboat_protocol::file::PendingRestore;
use proptest::prelude::*;
use proptest::sample::select;

use super::decide;
use super::diagnosis::{DiagnosisName as Name, Effect};
use super::observation::MemberState::{Down, Starting, Unreachable};
use super::observation::*;
use super::report::{checks, status_screen};

const CLUSTER: EtcdClusterId = EtcdClusterId(7);

fn member(index: u64) -> Member {
    Member {
        id: EtcdMemberId(index + 1),
        name: format!("m{index}"),
        peer_urls: vec![format!("https://m{index}:2380")],
        client_urls: vec![format!("https://m{index}:2379")],
        is_learner: false,
    }
}

fn responds(index: u64, size: u64, change: impl FnOnce(&mut MemberStatus)) -> MemberState {
    let mut status = MemberStatus {
        version: "3.6.6".into(),
        storage_version: None,
        cluster_id: CLUSTER,
        member_id: member(index).id,
        leader_id: Some(EtcdMemberId(2)),
        is_learner: false,
        revision: 100,
        db_size: 1 << 20,
        db_size_in_use: 1 << 19,
        quota: None,
        alarms: vec![],
        errors: vec![],
        members: (0..size).map(member).collect(),
    };
    change(&mut status);
    MemberState::Responds(Box::new(status))
}

/// Member `index` of a cluster of `size`, at revision 100.
pub fn serving(index: u64, size: u64) -> MemberState {
    responds(index, size, |_| {})
}

pub fn leaderless(index: u64, size: u64, revision: i64) -> MemberState {
    responds(index, size, |status| (status.leader_id, status.revision) = (None, revision))
}

/// A member that serves a cluster of its own.
pub fn alone(index: u64, revision: i64) -> MemberState {
    responds(index, 0, |status| {
        (status.cluster_id, status.revision, status.members) =
            (EtcdClusterId(100 + index), revision, vec![member(index)]);
    })
}

fn restored(index: u64, size: u64) -> MemberState {
    responds(index, size, |status| (status.cluster_id, status.revision) = (EtcdClusterId(8), 1_000_000_100))
}

fn alarmed(index: u64, size: u64, kind: &str) -> MemberState {
    responds(index, size, |status| status.alarms = vec![EtcdAlarm { member_id: EtcdMemberId(1), kind: kind.into() }])
}

/// The node m0 with intact data. `states` are those of m0, m1 and so on.
pub fn node(mut states: Vec<MemberState>) -> Observation {
    let local = states.remove(0);
    let peer = |(index, state)| {
        let Member { id, name, client_urls, .. } = member(index);
        Peer { name, id: Some(id), is_learner: false, client_url: client_urls.concat(), state }
    };
    let database = if local.status().is_some() { Database::Unverified } else { Database::Intact { revision: 100 } };
    Observation {
        time: Timestamp::from_second(1000).unwrap(),
        node: NodeFacts {
            name: "m0".into(),
            peer_urls: member(0).peer_urls,
            data_dir: "/var/lib/etcd".into(),
            rescue_file: "/root/F".into(),
            etcdctl: "command etcdctl".into(),
            ..NodeFacts::default()
        },
        data: LocalData { database, wal: Wal::Present, cluster: Some(local.cluster().unwrap_or(CLUSTER)) },
        local,
        peers: (1..).zip(states).map(peer).collect(),
        ..Observation::default()
    }
}

fn with(states: Vec<MemberState>, change: impl FnOnce(&mut Observation)) -> Observation {
    let mut seen = node(states);
    change(&mut seen);
    seen
}

fn damage(seen: &mut Observation) {
    seen.data.database = Database::Damaged("page 3".into());
}

fn lose_certificate(seen: &mut Observation) {
    seen.unreadable_certificate = Some("/etc/kubernetes/pki/apiserver-etcd-client.crt".into());
}

fn wipe(seen: &mut Observation) {
    seen.data = LocalData { database: Database::Missing, wal: Wal::Missing, cluster: None };
}

fn moved() -> Option<MovedManifests> {
    Some(MovedManifests { files: vec!["/root/my pods/etcd.yaml".into()], directory: "/m".into(), are_copies: false })
}

fn restore(state: RestoreState) -> Option<Operation> {
    Some(Operation::Restore { id: "r".into(), state, progress: "two\nlines".into() })
}

#[test]
fn each_situation_has_its_diagnosis_and_last_command() {
    const REPAIR: &str = "lifeboat member repair";
    let all = || vec![serving(0, 3), serving(1, 3), serving(2, 3)];
    let one_down = || vec![Down, serving(1, 3), serving(2, 3)];
    let five = |own, other| node(vec![leaderless(0, 5, own), leaderless(1, 5, other), Down, Down, Down]);
    let damaged_and = |change: fn(&mut Observation)| {
        with(one_down(), |seen| {
            damage(seen);
            change(seen);
        })
    };
    let table = [
        (node(all()), Name::Healthy, ""),
        (with(all(), |seen| seen.setup = Setup::NotRoot), Name::NotRoot, "sudo "),
        (with(all(), |seen| seen.setup = Setup::Bare("/m".into())), Name::BareMachine, "lifeboat rebuild"),
        (with(all(), |seen| seen.api_server = ApiServer::Down), Name::ApiServerDown, "tail -n 30"),
        (with(all(), |seen| seen.moved_others = moved()), Name::ManifestMoved, "mv "),
        (node(vec![alarmed(0, 1, "NOSPACE")]), Name::NoSpaceAlarm, "etcdctl alarm disarm"),
        (node(vec![alarmed(0, 1, "CORRUPT")]), Name::CorruptAlarm, "etcdctl endpoint hashkv"),
        (node(vec![responds(0, 1, |own| own.db_size = 2 << 30)]), Name::DatabaseAlmostFull, "etcdctl defrag"),
        (node(vec![serving(0, 3), serving(1, 3), Down]), Name::PeerUnhealthy, "etcdctl member remove 0000000000000003"),
        (node(vec![serving(0, 3), serving(1, 3), alone(2, 1)]), Name::PeerUnhealthy, ""),
        // One broken member.
        (with(one_down(), damage), Name::DatabaseDamaged, REPAIR),
        (with(one_down(), wipe), Name::DataMissing, REPAIR),
        (with(one_down(), |seen| seen.data.wal = Wal::Damaged), Name::WalDamaged, REPAIR),
        (node(one_down()), Name::MemberDown, REPAIR),
        (node(vec![leaderless(0, 3, 90), serving(1, 3), serving(2, 3)]), Name::MemberIsolated, "tail -n 30"),
        (with(vec![Down, serving(1, 5), serving(2, 5), serving(3, 5), Down], damage), Name::DatabaseDamaged, ""),
        (with(vec![serving(0, 1)], damage), Name::DatabaseDamaged, "lifeboat etcd backup"),
        // Causes come first.
        (damaged_and(|seen| seen.disk = Some(Disk::default())), Name::DiskFull, "lifeboat restore cleanup"),
        (damaged_and(|seen| seen.stopped_kubelet = Some("kubelet".into())), Name::KubeletStopped, "journalctl"),
        (damaged_and(|seen| seen.moved_etcd = moved()), Name::ManifestMoved, "mv '/root/my pods/etcd.yaml' /m/"),
        (damaged_and(|seen| seen.certificates = vec![Default::default()]), Name::CertificateExpired, "pkill -x"),
        (
            damaged_and(|seen| (seen.certificates, seen.node.has_crictl) = (vec![Default::default()], true)),
            Name::CertificateExpired,
            "crictl stop",
        ),
        (damaged_and(lose_certificate), Name::CertificateUnreadable, "kubeadm init phase certs apiserver-etcd-client"),
        (with(all(), lose_certificate), Name::Healthy, ""),
        (
            damaged_and(|seen| seen.operation = restore(RestoreState::InDoubt)),
            Name::RestoreInDoubt,
            "lifeboat restore watch",
        ),
        (damaged_and(|seen| seen.node.unsupported = Some("k3s".into())), Name::DatabaseDamaged, ""),
        // Two clusters.
        (node(vec![alone(0, 1), serving(1, 3), serving(2, 3)]), Name::MemberInOtherCluster, REPAIR),
        (node(vec![Starting(CLUSTER), restored(1, 3), restored(2, 3)]), Name::MemberInOtherCluster, REPAIR),
        (node(vec![alone(0, 1_000_000_100), serving(1, 3), serving(2, 3)]), Name::SplitCluster, "lifeboat status"),
        (with(vec![Down, alone(1, 1), leaderless(2, 3, 100)], wipe), Name::SplitCluster, "lifeboat status"),
        (
            with(vec![alone(0, 9)], |seen| seen.has_no_nodes = true),
            Name::EmptyCluster,
            "lifeboat restore create latest",
        ),
        (
            with(vec![Down, restored(1, 3), restored(2, 3)], |seen| seen.guard_hold = Some("HELD".into())),
            Name::HeldByGuard,
            "lifeboat member repair --endpoint",
        ),
        (
            with(all(), |seen| {
                let restore = FileRestoreFacts { log: "/log".into(), resume_command: None };
                seen.setup = Setup::RestoringFile(Box::new(restore), None);
            }),
            Name::RestoreInProgress,
            "tail /log",
        ),
        (
            with(all(), |seen| {
                let resume_command = Some("lifeboat restore join --file /f --code c".to_owned());
                seen.staging = Some(FileRestoreFacts { log: "/log".into(), resume_command });
            }),
            Name::RestoreInterrupted,
            "lifeboat restore join --file /f",
        ),
        (
            with(all(), |seen| seen.setup = Setup::RestoringFile(Box::default(), Some(Disk::default()))),
            Name::DiskFull,
            "lifeboat restore cleanup",
        ),
        // No quorum.
        (
            with(vec![leaderless(0, 2, 100), Down], |seen| seen.node.is_kublr = true),
            Name::QuorumLost,
            "lifeboat etcd restore --perform --file /root/F --lost m1",
        ),
        (
            node(vec![leaderless(0, 3, 100), Down, Unreachable]),
            Name::QuorumLost,
            "lifeboat restore create --file /root/F --lost m1 --lost m2",
        ),
        (
            node(vec![leaderless(0, 3, 100), alone(1, 1), Down]),
            Name::QuorumLost,
            "lifeboat restore create --file /root/F --lost m1 --lost m2",
        ),
        (
            node(vec![Starting(CLUSTER), Down, Down]),
            Name::QuorumLost,
            "lifeboat restore create --file /root/F --skip-hash-check --lost m1 --lost m2",
        ),
        (five(100, 100), Name::QuorumLost, "lifeboat restore create --file /root/F --lost m2 --lost m3 --lost m4"),
        (five(100, 101), Name::QuorumLost, ""),
        (node(vec![leaderless(0, 3, 100), Starting(CLUSTER), Down]), Name::NoLeader, "tail -n 30"),
        (node(vec![Down]), Name::EtcdDown, "lifeboat restore create --file /root/F --skip-hash-check"),
        (with(vec![Down, leaderless(1, 3, 100), Down], damage), Name::DataOnOtherNode, ""),
        (with(vec![Down, Down, Down], damage), Name::NoUsableData, "lifeboat restore create latest --location FILE"),
        (
            with(vec![Down], |seen| {
                wipe(seen);
                seen.node.saved_locations = vec!["offsite".into()];
            }),
            Name::NoUsableData,
            "lifeboat restore create latest --without-data",
        ),
    ];
    for (row, (seen, name, command)) in table.into_iter().enumerate() {
        let diagnosis = decide(&seen);
        let last = diagnosis.commands().pop().unwrap_or_default();
        let is_expected = last.starts_with(command) && last.is_empty() == command.is_empty();
        assert!(diagnosis.name == name && is_expected, "row {row}: {:?}\n{}", diagnosis.name, diagnosis.text());
    }
}

#[test]
fn a_damaged_member_is_explained_in_four_lines() {
    let text = decide(&with(vec![Down, serving(1, 3), serving(2, 3)], damage)).text();
    let lines: Vec<&str> = text.lines().collect();
    assert_eq!(lines[0], "This node's etcd database is damaged. The other two members are serving.");
    assert_eq!((lines[2], lines.len()), ("Run: lifeboat member repair", 4));
}

fn any_state(index: u64, size: u64) -> impl Strategy<Value = MemberState> {
    let learner = responds(index, 0, |status| status.is_learner = true);
    let common = [serving(index, size), leaderless(index, size, 100), Down];
    let rare = vec![
        leaderless(index, size, 90),
        leaderless(index, size, 110),
        alone(index, 1),
        restored(index, size),
        alarmed(index, size, "NOSPACE"),
        alarmed(index, size, "CORRUPT"),
        learner,
        Starting(CLUSTER),
        Unreachable,
        MemberState::Rejected("bad\ncertificate".into()),
    ];
    prop_oneof![2 => select(common.to_vec()), 1 => select(rare)]
}

fn any_observation() -> impl Strategy<Value = Observation> {
    let states = (1..=5_u64).prop_flat_map(|size| (0..size).map(|index| any_state(index, size)).collect::<Vec<_>>());
    let changes: Vec<fn(&mut Observation)> = vec![
        damage,
        damage,
        wipe,
        |seen| seen.data.database = Database::Unverified,
        |seen| seen.data.wal = Wal::Missing,
        |seen| seen.data.wal = Wal::Damaged,
        |seen| seen.node.saved_locations = vec!["a".into(), "b".into()],
        |seen| seen.node.is_kublr = true,
        |seen| seen.node.flags = " --data-dir '/a\nb'".into(),
        |seen| seen.has_no_nodes = true,
        |seen| seen.api_server = ApiServer::NotReady,
        |seen| seen.disk = Some(Disk::default()),
        |seen| seen.certificates = vec![Default::default(); 2],
        |seen| seen.stopped_kubelet = Some("kubelet".into()),
        lose_certificate,
        |seen| seen.moved_etcd = moved(),
        |seen| seen.guard_hold = Some("HELD".into()),
        |seen| seen.operation = restore(RestoreState::Interrupted),
        |seen| seen.operation = Some(Operation::FileRestore(PendingRestore::Held)),
        |seen| seen.operation = Some(Operation::Repair { progress: "3/6 Stop".into() }),
    ];
    (states, prop::collection::vec(select(changes), 0..4))
        .prop_map(|(states, changes)| with(states, |seen| changes.iter().for_each(|change| change(seen))))
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: prop::test_runner::RngSeed::Fixed(70),
        cases: 5000,
        ..Default::default()
    })]

    #[test]
    fn the_text_is_short_and_agrees_with_the_checks(seen in any_observation()) {
        let diagnosis = decide(&seen);
        prop_assert!(diagnosis.text().lines().count() <= 10, "{}", diagnosis.text());
        prop_assert!(status_screen(&seen, &diagnosis, usize::MAX).lines().count() <= 25);
        prop_assert_eq!(is_well(&checks(&seen, &diagnosis)), diagnosis.is_healthy());
        prop_assert!(!diagnosis.is_healthy() || diagnosis.commands().is_empty());
        let page = diagnosis.page.split('#').next().unwrap();
        prop_assert!(Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs").join(page).exists(), "{page}");
    }

    #[test]
    fn advice_never_discards_data_that_a_node_still_has(seen in any_observation()) {
        let diagnosis = decide(&seen);
        let has = |effect| diagnosis.has_effect(effect);
        let own_peers = || seen.peers.iter().filter(|peer| !seen.is_foreign(peer));
        let has_quorum = seen.local.serving().is_some() || own_peers().any(|peer| peer.state.serving().is_some());
        if has(Effect::RestoresBackup) && diagnosis.name != Name::EmptyCluster {
            prop_assert!(!seen.data.has_database() && seen.local.status().is_none());
            prop_assert!(own_peers().all(|peer| peer.state.cluster().is_none()));
        }
        if has(Effect::RestoresOwnData) {
            prop_assert!(!has_quorum && has(Effect::SavesData));
            let revisions = own_peers().filter_map(|peer| peer.state.status()).filter(|status| !status.is_learner);
            let newest = revisions.map(|status| status.revision).max();
            prop_assert!(seen.own_revision().is_none() || newest <= seen.own_revision());
        }
        if has(Effect::RepairsMember) {
            let (peer, cluster) = seen.repair_source().unwrap();
            prop_assert!(seen.unhealthy_members(cluster).is_empty());
            if seen.is_foreign(peer) && seen.data.has_database() && seen.guard_hold.is_none() {
                prop_assert!(has(Effect::SavesData) && seen.own_revision().is_some_and(|own| own < cluster.revision));
            }
        }
        prop_assert!(!has(Effect::RemovesPeer) || seen.local.serving().is_some());
    }

    #[test]
    fn a_cause_is_fixed_before_any_data_is_replaced(seen in any_observation()) {
        let has_cause = seen.disk.is_some()
            || !seen.certificates.is_empty()
            || seen.stopped_kubelet.is_some()
            || seen.operation.is_some();
        let diagnosis = decide(&seen);
        let effects = [Effect::RepairsMember, Effect::RestoresOwnData, Effect::RestoresBackup, Effect::RemovesPeer];
        prop_assert!(!has_cause || !effects.into_iter().any(|effect| diagnosis.has_effect(effect)));
    }

    #[test]
    fn of_two_survivors_exactly_one_restores(one in 1..4_i64, other in 1..4_i64) {
        let restores = |name: &str, own, peer| {
            let states = vec![leaderless(0, 5, own), leaderless(1, 5, peer), Down, Down, Down];
            decide(&with(states, |seen| seen.node.name = name.into())).has_effect(Effect::RestoresOwnData)
        };
        // The peer is always m1, so the node is called m0 as the first of the two, and m9 as the second.
        prop_assert_ne!(restores("m0", one, other), restores("m9", other, one));
    }
}
