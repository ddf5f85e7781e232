use lifeboat_snapshot::{ConfState, SnapshotMember};

use super::super::members::StoredMembership;
use super::*;

fn member(id: u64, name: &str, url: &str) -> SnapshotMember {
    SnapshotMember { id, name: name.into(), peer_urls: vec![url.into()], client_urls: vec![], is_learner: false }
}

fn own(name: &str, url: &str) -> MemberAddress {
    MemberAddress { name: name.into(), peer_urls: vec![url.into()] }
}

fn database() -> SnapshotDatabase {
    SnapshotDatabase {
        revision: 50,
        cluster_version: Some("3.6.0".into()),
        members: vec![member(1, "m1", "https://b:2380"), member(0, "m0", "https://a:2380")],
        conf_state: Some(ConfState { voters: vec![0, 1], learners: vec![] }),
        ..SnapshotDatabase::default()
    }
}

fn minted(own: &MemberAddress, named: &[MemberAddress], highest_seen: Option<i64>) -> Result<FileOrder, OrderError> {
    minted_of(&database(), own, (named, &[]), highest_seen)
}

fn minted_of(
    database: &SnapshotDatabase,
    own: &MemberAddress,
    (named, lost): (&[MemberAddress], &[String]),
    highest_seen: Option<i64>,
) -> Result<FileOrder, OrderError> {
    let file = StoredMembership::read(database, None);
    create_order(&FileOrderInput {
        sha256: [7; 32],
        size: 9,
        database,
        sources: MemberSources { file: &file, here: None, named, lost, own, begins_alone: false },
        highest_seen,
        token: "t".into(),
        now: Timestamp::UNIX_EPOCH,
    })
}

#[test]
fn only_the_first_member_mints_so_there_is_one_order() {
    let order = minted(&own("m0", "https://a:2380/"), &[], Some(70)).unwrap();
    assert_eq!((order.bump_to, order.bump_from(49)), (70 + BUMP, 21 + BUMP));
    assert_eq!(order.initial_cluster(), "m0=https://a:2380,m1=https://b:2380");
    assert_eq!(order.snapshot.etcd, EtcdMinorVersion::parse("3.6"));
    let second = minted(&own("m1", "https://b:2380"), &[], None).unwrap_err();
    assert_eq!(second, OrderError::NotTheFirst { first: "m0".into() });
}

#[test]
fn a_node_that_is_no_member_is_refused_unless_the_administrator_names_the_members() {
    for stranger in [own("m0", "https://elsewhere:2380"), own("m9", "https://a:2380")] {
        let words = minted(&stranger, &[], None).unwrap_err().to_string();
        assert!(words.contains("m0=https://a:2380") && words.contains("--cluster-member"), "{words}");
    }
    let given = [MemberAddress { name: "n0".into(), peer_urls: vec!["https://new:2380".into()] }];
    let lost = ["m0", "m1"].map(str::to_owned);
    let minted = minted_of(&database(), &own("n0", "https://new:2380"), (&given, &lost), None);
    assert_eq!(minted.unwrap().members, given);
}

/// One that still has its data would go on as a cluster of its own.
#[test]
fn no_member_of_the_file_is_left_out_unseen() {
    let given = [MemberAddress { name: "m0".into(), peer_urls: vec!["https://a:2380".into()] }];
    let own = own("m0", "https://a:2380");
    assert_eq!(minted(&own, &given, None).unwrap_err(), OrderError::LeftOut("m1".into()));
    let without = minted_of(&database(), &own, (&given, &["m1".to_owned()]), None);
    assert_eq!(without.unwrap().members, given);
}

#[test]
fn an_order_is_for_its_file_and_its_members() {
    let order = minted(&own("m0", "https://a:2380"), &[], None).unwrap();
    assert_eq!(order.check(&own("m1", "https://b:2380"), &[7; 32]), Ok(()));
    assert!(matches!(order.check(&own("m1", "https://b:2380"), &[8; 32]), Err(OrderError::OtherFile { .. })));
    assert!(matches!(order.check(&own("m2", "https://b:2380"), &[7; 32]), Err(OrderError::NotAMember { .. })));
}

#[test]
fn an_order_reads_back_and_one_with_unknown_fields_is_refused() {
    let order = minted(&own("m0", "https://a:2380"), &[], None).unwrap();
    let bytes = FileOrderDocument::unsigned(order.clone()).to_bytes().unwrap();
    assert_eq!(FileOrderDocument::from_bytes(&bytes).unwrap().payload, order);
    let text = String::from_utf8(bytes).unwrap().replace("\"token\"", "\"tokem\":1,\"token\"");
    assert!(FileOrderDocument::from_bytes(text.as_bytes()).is_err());
}

#[test]
fn the_short_code_is_the_beginning_of_the_digest() {
    assert_eq!(short_code("1a2b3c4d5e6f"), "1a2b-3c4d");
    assert_eq!(short_code(""), "-");
}

#[test]
fn a_snapshot_without_members_is_refused() {
    let empty = SnapshotDatabase { members: vec![], ..database() };
    let own = own("m0", "https://a:2380");
    assert_eq!(minted_of(&empty, &own, (&[], &[]), None).unwrap_err(), OrderError::NoMembers);
    let unwritten = SnapshotDatabase { revision: 1, ..database() };
    assert_eq!(minted_of(&unwritten, &own, (&[], &[]), None).unwrap_err(), OrderError::Empty);
    assert!(matches!(minted(&own, &[], Some(i64::MAX - 5)), Err(OrderError::RevisionTooHigh(_))));
}
