use lifeboat_snapshot::ConfState;

use super::*;

fn listed(id: u64, name: &str, url: &str) -> SnapshotMember {
    SnapshotMember { id, name: name.into(), peer_urls: vec![url.into()], client_urls: vec![], is_learner: false }
}

fn learner(id: u64, name: &str, url: &str) -> SnapshotMember {
    SnapshotMember { is_learner: true, ..listed(id, name, url) }
}

fn database(members: &[SnapshotMember], voters: Option<&[u64]>) -> SnapshotDatabase {
    let conf_state = voters.map(|voters| ConfState { voters: voters.to_vec(), learners: vec![] });
    SnapshotDatabase { members: members.to_vec(), conf_state, ..SnapshotDatabase::default() }
}

fn member(name: &str, url: &str) -> MemberAddress {
    MemberAddress { name: name.into(), peer_urls: vec![url.into()] }
}

const A: &str = "https://a:2380";
const B: &str = "https://b:2380";
const C: &str = "https://c:2380";

/// What is decided on m0 at A, as `name=url` in order, or the words of the refusal.
fn chosen(
    file: &SnapshotDatabase,
    here: Option<&SnapshotDatabase>,
    named: &[MemberAddress],
    lost: &[&str],
) -> Result<String, String> {
    let (file, here) = (StoredMembership::read(file, None), here.map(|here| StoredMembership::read(here, None)));
    let own = MemberAddress { name: "m0".into(), peer_urls: vec![A.into()] };
    let lost: Vec<String> = lost.iter().map(|name| (*name).to_owned()).collect();
    let sources =
        MemberSources { file: &file, here: here.as_ref(), named, lost: &lost, own: &own, begins_alone: false };
    let members = choose_members(&sources).map_err(|error| error.to_string())?;
    Ok(members
        .iter()
        .map(|member| format!("{}={}", member.name, member.peer_urls.join(",")))
        .collect::<Vec<_>>()
        .join(" "))
}

#[track_caller]
fn is_refused(chosen: Result<String, String>, words: &[&str]) {
    let said = chosen.unwrap_err();
    assert!(words.iter().all(|word| said.contains(word)), "{words:?} in: {said}");
}

#[test]
fn voters_are_those_of_conf_state_whatever_their_entries_say() {
    // As etcd 3.5.16 leaves masters that joined.
    let joined = database(&[listed(1, "m0", A), learner(2, "", B), learner(3, "", C)], Some(&[1, 2, 3]));
    is_refused(
        chosen(&joined, None, &[], &[]),
        &[B, C, "--cluster-member m0=https://a:2380", "--cluster-member NAME=https://b:2380"],
    );
    let all = [member("m0", A), member("m1", B), member("m2", C)];
    assert_eq!(chosen(&joined, None, &all, &[]).unwrap(), "m0=https://a:2380 m1=https://b:2380 m2=https://c:2380");
    is_refused(chosen(&joined, None, &all[..2], &[]), &[C, "second cluster"]);
    assert!(chosen(&joined, None, &all[..2], &[C]).is_ok());
    // A later etcd mended the list; this master's data has it.
    let mended = database(&[listed(1, "m0", A), listed(2, "m1", B), listed(3, "m2", C)], Some(&[1, 2, 3]));
    assert_eq!(chosen(&joined, Some(&mended), &[], &[]), chosen(&mended, None, &[], &[]));
}

#[test]
fn who_is_listed_and_has_no_vote_is_asked_about() {
    let gone = database(&[listed(99, "zz-gone", C), listed(1, "m0", A)], Some(&[1]));
    is_refused(
        chosen(&gone, Some(&gone), &[], &[]),
        &["zz-gone", "non-voting", "member name: --cluster-member m0=https://a:2380"],
    );
    for answer in [chosen(&gone, None, &[member("m0", A)], &[]), chosen(&gone, None, &[], &["zz-gone"])] {
        assert_eq!(answer.unwrap(), "m0=https://a:2380");
    }
    // The same machine twice: it left and came back.
    let back = database(&[listed(9, "m1", B), listed(1, "m0", A), listed(2, "m1", B)], Some(&[1, 2]));
    assert_eq!(chosen(&back, None, &[], &[]).unwrap(), "m0=https://a:2380 m1=https://b:2380");
}

#[test]
fn where_nobody_knows_who_votes_the_list_is_asked_about() {
    let old = database(&[listed(1, "m0", A), listed(2, "m1", B)], None);
    is_refused(
        chosen(&old, None, &[], &[]),
        &["which members vote", "--cluster-member m0=https://a:2380 --cluster-member m1=https://b:2380"],
    );
    assert!(chosen(&old, None, &[member("m0", A), member("m1", B)], &[]).is_ok());
    is_refused(chosen(&old, None, &[member("m0", A)], &[]), &["m1 would be left out"]);
}

#[test]
fn what_this_masters_etcd_knew_last_is_held_against_the_file() {
    let two = database(&[listed(1, "m0", A), listed(2, "m1", B)], Some(&[1, 2]));
    let three = database(&[listed(1, "m0", A), listed(2, "m1", B), listed(3, "m2", C)], Some(&[1, 2, 3]));
    let moved = database(&[listed(1, "m0", A), listed(2, "m1", C)], Some(&[1, 2]));
    is_refused(chosen(&two, Some(&three), &[], &[]), &["--cluster-member m2=https://c:2380"]);
    is_refused(chosen(&two, Some(&three), &[member("m0", A), member("m1", B)], &[]), &["m2 would be left out"]);
    is_refused(chosen(&three, Some(&two), &[], &[]), &["lists different members"]);
    assert_eq!(chosen(&three, Some(&two), &[], &["m2"]), chosen(&two, None, &[], &[]));
    is_refused(
        chosen(&two, Some(&moved), &[], &[]),
        &["member name: --cluster-member m0=https://a:2380 --cluster-member m1=https://c:2380"],
    );
    // Restored since: other ids, the same members. And an etcd without data tells nothing.
    let again = database(&[listed(7, "m1", B), listed(8, "m0", A)], Some(&[7, 8]));
    assert_eq!(chosen(&two, Some(&again), &[], &[]), chosen(&two, None, &[], &[]));
    assert_eq!(chosen(&two, Some(&SnapshotDatabase::default()), &[], &[]), chosen(&two, None, &[], &[]));
}

#[test]
fn an_archives_manifest_knows_names_and_votes_that_its_file_does_not() {
    let mut manifest = lifeboat_archives::archives::fetched_manifest();
    manifest.cluster.members = [("1", "m0", A), ("2", "m1", B)]
        .map(|(id, name, url)| ManifestMember {
            id: format!("{id:0>16}"),
            name: name.into(),
            peer_urls: vec![url.into()],
            is_learner: false,
        })
        .to_vec();
    for voters in [None, Some(&[1, 2][..])] {
        let file = database(&[listed(1, "m0", A), learner(2, "", B), listed(9, "gone", C)], voters);
        let list = StoredMembership::read(&file, Some(&manifest));
        assert_eq!(
            list,
            StoredMembership { voters: vec![member("m0", A), member("m1", B)], others: vec![], is_sure: true }
        );
    }
}

/// What etcd's tool would say only once all masters are stopped.
#[test]
fn members_that_etcd_would_not_take_are_refused_at_once() {
    let file = database(&[listed(1, "m0", A)], Some(&[1]));
    let with = |other: MemberAddress| chosen(&file, None, &[member("m0", A), other], &[]);
    is_refused(with(member("m0", B)), &["two members are named m0"]);
    is_refused(with(member("m1", "https://A:2380/")), &["two members have the same peer URL"]);
    is_refused(with(member("a=b", B)), &["a name that contains no \"=\" or \",\""]);
    is_refused(with(member("m1", "https://b:2380/path")), &["not a valid peer URL"]);
    let several = MemberAddress { name: "m1".into(), peer_urls: vec![C.into(), "HTTPS://b:2380/".into(), B.into()] };
    assert_eq!(with(several).unwrap(), "m0=https://a:2380 m1=https://b:2380,https://c:2380");
}

#[test]
fn a_cluster_of_one_that_was_restored_without_flags_is_listed_where_it_is() {
    let left = database(&[listed(1, "default", "http://localhost:2380")], Some(&[1]));
    let (file, own) =
        (StoredMembership::read(&left, None), MemberAddress { name: "m0".into(), peer_urls: vec![A.into()] });
    let sources =
        MemberSources { file: &file, here: Some(&file), named: &[], lost: &[], own: &own, begins_alone: true };
    assert_eq!(choose_members(&sources).unwrap(), [member("m0", A)]);
    // Three masters that were restored like that would each begin a cluster of one.
    for sources in [MemberSources { begins_alone: false, ..sources }, MemberSources { here: None, ..sources }] {
        assert_eq!(choose_members(&sources).unwrap(), [member("default", "http://localhost:2380")]);
    }
}
