use std::sync::LazyLock;

use lifeboat_crds::member::FreeBytes;
use lifeboat_crds::order::{BUMP, Order};
use lifeboat_crds::signing::SignatureState;
use lifeboat_etcd::status::{EtcdClusterId, EtcdMemberId};
use serde_json::json;

use super::*;
use crate::cluster::findings::refused_safety;
use crate::cluster::order::{OrderInput, PlannedRequest, compose_order};

pub fn manifest() -> Manifest {
    serde_json::from_value(json!({
        "backupId": "20261124-020304-00000001", "data": "data", "attempt": 1,
        "object": {"namespace": "n", "name": "b", "spec": {"locationRef": {"name": "l"}}},
        "cluster": {"uid": "uid", "etcdClusterId": "1", "members": [
            {"id": "1", "name": "m1", "peerURLs": ["https://10.0.0.2:2380"]},
            {"id": "2", "name": "m0", "peerURLs": ["https://10.0.0.1:2380/"]},
            {"id": "3", "name": "m2", "peerURLs": ["https://10.0.0.3:2380"]}]},
        "snapshot": {"nodeName": "m1", "member": "m1", "etcdVersion": "3.6.0", "sizeBytes": 1, "sha256": "ab",
            "revision": 40, "contentHash": "00", "highestRevisionSeen": 70},
        "archive": {"sizeBytes": 1, "sha256": "", "compression": "zstd"},
        "verification": {"level": "Content", "time": "2026-11-24T02:03:04Z"},
        "startTime": "2026-11-24T02:03:04Z", "completionTime": "2026-11-24T02:03:05Z", "tools": {},
    }))
    .unwrap()
}

/// What the master m0 finds out where etcd does not serve; a test changes what it is about.
struct HostPlanScenario {
    request: ClusterRestore,
    said: HostAcknowledgements,
    found: FoundManifest,
    facts: HostPlanFacts,
}

impl HostPlanScenario {
    fn new() -> Self {
        let signature = SignatureState::Valid("0123456789abcdef".parse().unwrap());
        let own = json!({"name": "m0", "version": "3.6.0", "toolVersions": {"3.6": "3.6.0"}, "heartbeatTime": *NOW});
        Self {
            request: serde_json::from_value(json!({"from": {"latest": {}}, "safetyBackup": "Skip"})).unwrap(),
            said: HostAcknowledgements::default(),
            found: FoundManifest { manifest: manifest(), signature },
            facts: HostPlanFacts {
                own: serde_json::from_value(own).unwrap(),
                live: None,
                placed_cluster: Some(EtcdClusterId(9)),
                cluster_uids: vec!["uid".to_owned()],
                given_up_uids: Vec::new(),
                fingerprints: ConfigFingerprints::default(),
                guarded_uid: None,
                inspection: None,
                now: *NOW,
            },
        }
    }

    fn plan(&self) -> RestorePlan {
        plan_restore(&self.request, &self.said, &self.facts, (&self.found, "offsite"), Vec::new())
    }

    fn lose(&mut self, names: &[&str]) {
        self.request.lost = names.iter().map(|&name| name.into()).collect();
    }

    fn name_members(&mut self, members: &[(&str, &[&str])]) {
        let member = |(name, urls): &(&str, &[&str])| MemberAddress {
            name: (*name).to_owned(),
            peer_urls: urls.iter().map(|&url| url.to_owned()).collect(),
        };
        self.said.members = members.iter().map(member).collect();
    }
}

static NOW: LazyLock<Timestamp> = LazyLock::new(|| "2026-11-24T03:03:05Z".parse().unwrap());

fn planned(change: impl FnOnce(&mut HostPlanScenario)) -> RestorePlan {
    let mut scenario = HostPlanScenario::new();
    change(&mut scenario);
    scenario.plan()
}

pub fn ordered(lost: &[&str]) -> Order {
    ordered_after(|scenario| scenario.lose(lost))
}

pub fn ordered_with(name: &str, peer_url: &str) -> Order {
    ordered_after(|scenario| {
        let member = &mut scenario.found.manifest.cluster.members[0];
        (member.name, member.peer_urls) = (name.into(), vec![peer_url.to_owned()]);
    })
}

fn ordered_after(change: impl FnOnce(&mut HostPlanScenario)) -> Order {
    let mut scenario = HostPlanScenario::new();
    change(&mut scenario);
    let restore = approved_request(&"m0".into(), 1, &scenario.request, &scenario.plan());
    let input = OrderInput {
        namespace: NAMESPACE,
        cluster: "uid",
        old_cluster_id: EtcdClusterId(9),
        highest: 80,
        loopback_api_servers: false,
        lost_quorum_acknowledged: false,
        author: "m0",
        token: "t",
        now: *NOW,
    };
    compose_order(&PlannedRequest::of(&restore).unwrap(), &input).unwrap()
}

fn has(lines: &[String], kind: &str, words: &str) -> bool {
    lines.iter().any(|line| line.starts_with(&format!("{kind}: ")) && line.contains(words))
}

#[test]
fn without_etcd_the_members_are_the_backups_and_what_was_lost_is_not_counted() {
    let plan = planned(|_| {});
    assert_eq!(plan.blockers, Vec::<String>::new());
    let names: Vec<&str> = plan.members.iter().map(|member| member.name.as_str()).collect();
    assert_eq!((names, plan.data_loss), (vec!["m0", "m1", "m2"], None));
    assert!(has(&plan.warnings, "Unknown", "the list of members from the backup"), "{:?}", plan.warnings);
    let order = ordered(&[]);
    assert_eq!(order.members[0].peer_url, "https://10.0.0.1:2380");
    assert_eq!((order.bump_to, order.members[1].version.as_str()), (80 + BUMP, "3.6.0"));
    assert!(order.is_as_approved());
}

#[test]
fn people_on_a_master_are_warned_of_what_an_object_warns_of() {
    let plan = planned(|scenario| {
        let manifest = &mut scenario.found.manifest;
        manifest.cluster.encryption_config_sha256 = Some("then".into());
        manifest.cluster.service_account_key_sha256 = Some("then".into());
        manifest.snapshot.etcd_version = "3.7.0".into();
        manifest.snapshot.size_bytes = 1 << 30;
        manifest.start_time = "2026-11-20T00:00:00Z".parse().unwrap();
        scenario.facts.fingerprints.encryption_config = Some("now".into());
        scenario.facts.fingerprints.service_account_key = Some("now".into());
        scenario.facts.own.free_bytes = Some(FreeBytes { data_dir: Some(1 << 30), spool: None });
        scenario.facts.own.quota = Some(lifeboat_crds::Quantity::human(1 << 30));
    });
    for (kind, words) in [
        ("KeysDiffer", "encryption configuration"),
        ("KeysDiffer", "service-account keys"),
        ("VersionMismatch", "taken with etcd 3.7.0, but the control-plane nodes run 3.6"),
        ("NoRoom", "m0: "),
        ("OldBackup", "4d3h old"),
        ("NearQuota", "--quota-backend-bytes"),
        ("Volumes", "not restored"),
        ("NoSafetyBackup", "only the old data"),
        ("Unknown", "which objects changed since the backup; also unknown for m1, m2: free disk space"),
    ] {
        assert!(has(&plan.warnings, kind, words), "{kind} {words}: {:#?}", plan.warnings);
    }
    assert_eq!(plan.blockers, Vec::<String>::new(), "no restore that went on before is refused");
}

#[test]
fn a_master_without_data_restores_the_cluster_that_the_backup_names() {
    let plan = planned(|scenario| scenario.facts.placed_cluster = None);
    assert_eq!((plan.blockers, plan.members.len()), (Vec::new(), 3));
    assert!(has(&plan.warnings, "NoSafetyBackup", "no etcd data to roll back to"), "{:?}", plan.warnings);
    assert_eq!(cluster_of(&manifest().cluster), EtcdClusterId(1));
}

#[test]
fn a_master_that_was_not_emptied_keeps_its_data() {
    let blockers = |uid: &str| {
        planned(|scenario| (scenario.facts.placed_cluster, scenario.facts.given_up_uids) = (None, vec![uid.to_owned()]))
            .blockers
    };
    assert!(has(&blockers("uid"), "MasterUnable", "omit --without-data"));
    assert_eq!(blockers("began-since"), Vec::<String>::new());
}

#[test]
fn where_the_data_does_not_tell_its_cluster_people_are_asked_by_that_of_the_backup() {
    // Clusters made from one template share etcd's cluster id: only the same service-account key proves anything.
    for (placed, key, guarded, named, is_asked) in [
        (1, Some("then"), None, None, false),
        (1, Some("then"), Some("uid"), None, false),
        (1, Some("then"), Some("another"), None, true),
        (1, Some("now"), None, None, true),
        (1, None, None, None, true),
        (1, None, None, Some("uid"), false),
        (9, Some("then"), None, None, true),
        (9, None, None, Some("other"), true),
        (9, None, None, Some("uid"), false),
    ] {
        let blockers = planned(|scenario| {
            scenario.facts.cluster_uids.clear();
            scenario.found.manifest.cluster.service_account_key_sha256 = Some("then".into());
            scenario.facts.fingerprints.service_account_key = key.map(str::to_owned);
            scenario.facts.guarded_uid = guarded.map(str::to_owned);
            scenario.facts.placed_cluster = Some(EtcdClusterId(placed));
            scenario.said.cluster = named.map(str::to_owned);
        })
        .blockers;
        let asks = blockers.iter().any(|words| words.ends_with("--allow-other-cluster uid"));
        assert_eq!(
            (asks, blockers.len()),
            (is_asked, usize::from(is_asked)),
            "{placed} {key:?} {guarded:?} {named:?}: {blockers:?}"
        );
    }
}

#[test]
fn what_must_not_be_is_blocked_with_the_way_out() {
    type HostPlanChange = fn(&mut HostPlanScenario);
    let rows: [(HostPlanChange, &str); 10] = [
        (|scenario| scenario.found.manifest.archive.recipients = vec!["age1".to_owned()], "--identity"),
        (|scenario| scenario.found.manifest.cluster.uid = "other".to_owned(), "from cluster other"),
        (|scenario| scenario.found.signature = SignatureState::Unsigned, "--trust ab"),
        (|scenario| scenario.found.manifest.snapshot.content_hash = None, "without verification"),
        (|scenario| scenario.found.manifest.cluster.members[1].is_learner = true, "learner"),
        (|scenario| scenario.lose(&["m1", "m2"]), "--acknowledge-lost-quorum"),
        (|scenario| scenario.lose(&["m9"]), "m9"),
        (|scenario| scenario.lose(&["m0"]), "this node, m0"),
        (|scenario| scenario.name_members(&[("m1", &["https://x:1"])]), "this node, m0"),
        (|scenario| scenario.name_members(&[("m0", &["https://x:1", "https://y:1"])]), "--member m0=URL,URL"),
    ];
    for (change, words) in rows {
        let blockers = planned(change).blockers;
        assert!(blockers.iter().any(|blocker| blocker.contains(words)), "{words}: {blockers:?}");
    }
}

#[test]
fn what_was_acknowledged_or_trusted_is_not_blocked() {
    let plan = planned(|scenario| {
        scenario.found.signature = SignatureState::Unsigned;
        scenario.said.trusted = Some("ab".to_owned());
        scenario.lose(&["m1", "m2"]);
        scenario.said.lost_quorum = true;
    });
    assert_eq!((plan.blockers, plan.lost.len()), (Vec::new(), 2));
    assert!(has(&plan.warnings, "TrustedByHand", "you specified its SHA-256"));
}

/// Every master refuses such an order, and it would lie in the location and keep all others away.
#[test]
fn an_order_that_leaves_out_a_living_member_is_blocked_before_it_is_written() {
    let living = |(id, name): (u64, &str)| Member {
        id: EtcdMemberId(id),
        name: name.to_owned(),
        peer_urls: vec![format!("https://10.0.0.{id}:2380")],
        client_urls: vec![],
        is_learner: false,
    };
    let status = MemberStatus {
        version: "3.6.0".to_owned(),
        storage_version: None,
        cluster_id: EtcdClusterId(9),
        member_id: EtcdMemberId(1),
        leader_id: Some(EtcdMemberId(1)),
        is_learner: false,
        revision: 90,
        db_size: 1,
        db_size_in_use: 1,
        quota: None,
        alarms: vec![],
        errors: vec![],
        members: [(1, "m0"), (2, "m1"), (3, "m2")].map(living).to_vec(),
    };
    let plan = |members: &[(&str, &[&str])], lost: &[&str]| {
        planned(|scenario| {
            scenario.facts.live = Some(status.clone());
            scenario.name_members(members);
            scenario.lose(lost);
        })
    };
    let m0 = ("m0", &["https://10.0.0.1:2380"][..]);
    let m1 = ("m1", &["https://10.0.0.2:2380/"][..]);
    let m2 = ("m2", &["https://10.0.0.3:2380"][..]);
    assert_eq!(plan(&[], &[]).data_loss.map(|loss| loss.revisions), Some(50));
    for lost in [&[][..], &["m2"]] {
        assert_eq!(plan(&[m0, m1, m2], lost).blockers, Vec::<String>::new());
    }
    for given in [&[m0, m1, ("m2", &["https://10.0.0.33:2380"][..])][..], &[m0, m1]] {
        let found = plan(given, &[]).blockers;
        assert!(found.len() == 1 && found[0].contains("m2 (https://10.0.0.3:2380)"), "{found:?}");
    }
}

#[test]
fn nobody_goes_without_a_safety_backup_who_has_not_said_so() {
    let denied = || Some("permission denied".to_owned());
    let decided = |chosen, serves, refusal| {
        let (wanted, refusal) = decide_safety(chosen, serves, refusal);
        let finding = refusal.and_then(|words| refused_safety(wanted, "m0", &words, RequestForm::Command));
        (wanted, finding.map(|finding| (finding.blocks(), finding.message)))
    };
    let blocks = |(wanted, finding): (SafetyBackup, Option<(bool, String)>)| (wanted, finding.map(|found| found.0));
    assert_eq!(decided(None, true, None), (SafetyBackup::Required, None));
    assert_eq!(decided(None, false, None), (SafetyBackup::Skip, None));
    assert_eq!(blocks(decided(None, false, denied())), (SafetyBackup::Required, Some(true)));
    assert_eq!(
        blocks(decided(Some(SafetyBackup::BestEffort), true, denied())),
        (SafetyBackup::BestEffort, Some(false))
    );
    assert_eq!(decided(Some(SafetyBackup::Skip), true, denied()), (SafetyBackup::Skip, None));
    let (_, finding) = decided(Some(SafetyBackup::Required), false, None);
    assert!(finding.is_some_and(|(blocks, words)| blocks && words.contains("--safety skipped")));
}
